"""Makes JWTs and their keys with the openssl command, and plays the providers that publish keys."""
import base64
import functools
import hashlib
import hmac
import json
import subprocess
import tempfile

import hook
import receiver


def openssl(*args, text=b""):
    return subprocess.run(["openssl", *args], input=text, capture_output=True, check=True).stdout


def b64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def der_items(der):
    """The contents of the elements of a DER sequence."""
    def element(data):
        size = data[1] & 0x7f if data[1] & 0x80 else 0
        length = int.from_bytes(data[2:2 + size], "big") if size else data[1]
        return data[2 + size:2 + size + length], data[2 + size + length:]
    rest, items = element(der)[0], []
    while rest:
        item, rest = element(rest)
        items.append(item)
    return items


class Key:
    """A key pair: .private and .public in PEM, and .jwk."""

    def __init__(self, algorithm, name, private):
        self.algorithm, self.name, self.private = algorithm, name, private
        self.public = openssl("pkey", "-pubout", text=private).decode()
        bits = der_items(base64.b64decode("".join(self.public.splitlines()[1:-1])))[1][1:]
        if algorithm == "RS256":
            numbers = {"kty": "RSA", **{member: b64url(number.lstrip(b"\0")) for member, number in zip("ne", der_items(bits))}}
        else:
            numbers = {"kty": "EC", "crv": "P-256", "x": b64url(bits[1:len(bits) // 2 + 1]), "y": b64url(bits[len(bits) // 2 + 1:])}
        self.jwk = {**numbers, "kid": name, "alg": algorithm, "use": "sig"}

    def openssl(self, *args, text=b""):
        """Runs openssl with the private key's file as the last argument."""
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(self.private)
            return openssl(*args, file.name, text=text)

    def sign(self, text):
        signature = self.openssl("dgst", "-sha256", "-sign", text=text)
        return signature if self.algorithm == "RS256" else b"".join(n.lstrip(b"\0").rjust(32, b"\0") for n in der_items(signature))


@functools.lru_cache(None)
def key(algorithm, name="its own", option=None):
    """option: for a key of another size or curve."""
    if algorithm == "RS256" and option is None:
        return Key(algorithm, name, hook.rsa_key(name))
    kind = "RSA" if algorithm == "RS256" else "EC"
    return Key(algorithm, name, openssl("genpkey", "-algorithm", kind, "-pkeyopt", option or "ec_paramgen_curve:P-256"))


def make(signer, claims, header=None, **members):
    """signer: a Key, or the secret for HS256. claims and header: objects, or their text. A member of None is left out."""
    if header is None:
        header = {"alg": signer.algorithm, "kid": signer.name} if isinstance(signer, Key) else {"alg": "HS256"}
        header = {**header, "typ": "JWT", **members}
    parts = [part if isinstance(part, str) else json.dumps({k: v for k, v in part.items() if v is not None}, separators=(",", ":"))
             for part in (header, claims)]
    text = ".".join(b64url(part.encode()) for part in parts).encode()
    signature = signer.sign(text) if isinstance(signer, Key) else hmac.digest(signer.encode(), text, "sha256")
    return "%s.%s" % (text.decode(), b64url(signature))


def claims_of(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))


def sha256(body):
    return hashlib.sha256(body).hexdigest()


class KeyServer(receiver.Receiver):
    """Serves .keys, a list of JWKs: as a JWKS for a GET, and as Plaid does for a POST. .failure replaces the response."""
    PLAID_SECRET = "a-client:a-secret"

    def __init__(self, *keys):
        self.keys, self.headers, self.failure = [key.jwk for key in keys], {}, None
        super().__init__(self.respond)

    def respond(self, call):
        if self.failure is not None:
            return self.failure(call) if callable(self.failure) else self.failure
        if call.command == "GET":
            return 200, self.headers, json.dumps({"keys": self.keys}).encode()
        asked = json.loads(call.body)
        found = [jwk for jwk in self.keys if jwk["kid"] == asked["key_id"]]
        if (call.path, call.headers["Content-Type"]) != ("/webhook_verification_key/get", "application/json"):
            return 404
        if "%(client_id)s:%(secret)s" % asked != self.PLAID_SECRET:
            return 400, {}, b'{"error_type": "INVALID_INPUT", "error_code": "INVALID_API_KEYS"}'
        if not found:
            return 400, {}, b'{"error_type": "INVALID_INPUT", "error_code": "INVALID_WEBHOOK_VERIFICATION_KEY_ID"}'
        return 200, {}, json.dumps({"key": {"created_at": 1560466150, "expired_at": None, **found[0]}, "request_id": "r"}).encode()
