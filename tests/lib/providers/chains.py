"""Certificate chains and ES256 tokens, made without OpenSSL so that any date, extension or issuer is possible."""
import base64
import functools
import hashlib
import json
import time

# The curve P-256.
P = 2**256 - 2**224 + 2**192 + 2**96 - 1
N = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551
G = (0x6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296,
     0x4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5)
DAY = 86400
NOW = int(time.time())
APPLE_LEAF, APPLE_INTERMEDIATE = "1.2.840.113635.100.6.11.1", "1.2.840.113635.100.6.2.1"


def add(a, b):
    slope = (3 * a[0] ** 2 - 3) * pow(2 * a[1], -1, P) if a == b else (b[1] - a[1]) * pow(b[0] - a[0], -1, P)
    x = (slope ** 2 - a[0] - b[0]) % P
    return x, (slope * (a[0] - x) - a[1]) % P


@functools.lru_cache(None)
def point(k):
    """k times the generator."""
    if k == 1:
        return G
    return add(point(k - 1), G) if k % 2 else add(point(k // 2), point(k // 2))


def private_key(name):
    """Short, because speed matters here and secrecy does not. The same goes for the nonce."""
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:3], "big") + 2


def ecdsa(name, data, nonce=2):
    r = point(nonce)[0] % N
    return r, (int.from_bytes(hashlib.sha256(data).digest(), "big") + r * private_key(name)) * pow(nonce, -1, N) % N


def der(tag, *parts):
    content = b"".join(parts)
    return bytes([tag]) + (bytes([len(content)]) if len(content) < 128 else bytes([0x81, len(content)]) if len(content) < 256
                           else b"\x82" + len(content).to_bytes(2, "big")) + content


def integer(n):
    return der(2, n.to_bytes(n.bit_length() // 8 + 1, "big"))


def oid(text):
    first, second, *rest = map(int, text.split("."))
    return der(6, *(bytes((n >> shift & 127) | (128 if shift else 0) for shift in range(max(n.bit_length() - 1, 0) // 7 * 7, -1, -7))
                    for n in (40 * first + second, *rest)))


def certificate(name, issuer, ca=False, marker=None, start=NOW - 400 * DAY, end=NOW + 400 * DAY, signer=None):
    """In DER. A name stands for its key; signer is the key that signs, if that is not the issuer's."""
    def subject(text):
        return der(0x30, der(0x31, der(0x30, oid("2.5.4.3"), der(12, text.encode()))))

    algorithm = der(0x30, oid("1.2.840.10045.4.3.2"))
    extensions = [der(0x30, oid("2.5.29.19"), der(1, b"\xff"), der(4, der(0x30, der(1, b"\xff") * ca)))]
    extensions += [der(0x30, oid(marker), der(4, der(5)))] if marker else []
    key = b"\0\4" + b"".join(n.to_bytes(32, "big") for n in point(private_key(name)))
    content = der(0x30, der(0xa0, integer(2)), integer(private_key(name)), algorithm, subject(issuer),
                  der(0x30, *(der(0x17, time.strftime("%y%m%d%H%M%SZ", time.gmtime(t)).encode()) for t in (start, end))), subject(name),
                  der(0x30, der(0x30, oid("1.2.840.10045.2.1"), oid("1.2.840.10045.3.1.7")), der(3, key)), der(0xa3, der(0x30, *extensions)))
    return der(0x30, content, algorithm, der(3, b"\0", der(0x30, *map(integer, ecdsa(signer or issuer, content)))))


def pem(certificate):
    return "-----BEGIN CERTIFICATE-----\n%s-----END CERTIFICATE-----\n" % base64.encodebytes(certificate).decode()


def leaf(**changes):
    return certificate(**{"name": "leaf", "issuer": "intermediate", "marker": APPLE_LEAF, **changes})


def intermediate(**changes):
    return certificate(**{"name": "intermediate", "issuer": "root", "ca": True, "marker": APPLE_INTERMEDIATE, **changes})


def root(**changes):
    return certificate(**{"name": "root", "issuer": "root", "ca": True, **changes})


CHAIN = (leaf(), intermediate(), root())


def b64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token(claims, chain=CHAIN, key="leaf", nonce=2, **header):
    """claims: an object, or its JSON as bytes. A header member that is None is left out."""
    header = {"alg": "ES256", "x5c": [base64.b64encode(one).decode() for one in chain], **header}
    signed = "%s.%s" % (b64url(json.dumps({k: v for k, v in header.items() if v is not None}).encode()),
                        b64url(claims if isinstance(claims, bytes) else json.dumps(claims).encode()))
    return "%s.%s" % (signed, b64url(b"".join(n.to_bytes(32, "big") for n in ecdsa(key, signed.encode(), nonce))))
