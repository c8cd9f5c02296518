#!/usr/bin/env python3
"""The inputs that the fuzz targets begin with.

    seeds.py DIR          writes them below DIR: the tests' own requests and files, and what
                          is kept in tests/fuzz/NAME.inputs
    seeds.py --keep DIR   puts the smallest inputs below DIR into tests/fuzz/NAME.inputs, each
                          a line of base64
"""
import base64
import glob
import hashlib
import json
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../lib"))
sys.dont_write_bytecode = True
import hook  # noqa: E402
import key_files  # noqa: E402
import chains  # noqa: E402
import tokens  # noqa: E402

KEPT_BYTES = 4000  # longer ones are left out


def files(pattern):
    for name in sorted(glob.glob(os.path.join(hook.ROOT, pattern), recursive=True)):
        with open(name, "rb") as f:
            yield f.read()


def seeds():
    for response in (b"<title>Error</title><style>b {}</style><!-- a --><p id='>'>s3cret&#x2f;<b>T0ken</b><![CDATA[&lt;]]>",
                     b'{"trace": "%s", "errors": ["caf\\u00e9 s3cret\\/T0ken"]}' % (b"at x " * 50),
                     b"https://me:p%40ss@h/aZ09bY18?key=s3cret%2FT0ken\nX-Key: t=1,v1=abcdef"):
        yield "excerpt", response
    """(target, input) pairs."""
    for text in files("httpd-conf/hookonce.conf.example"):
        yield "conf", text
    for path in b"/w/{tenant}", b"/{tenant}/x/{secret}/":
        yield "conf", (b"database = d\n[endpoint t]\npath = %s\nprovider = twilio\nurl = https://h/{tenant}\nsecret = file:/t/{tenant}\n"
                       b"api_key = file:/t/{tenant}.key\n[endpoint u]\npath = /w/{secret}\n" % path)
    bodies = [*files("tests/data/fixtures/**/*.json"), *files("tests/data/reports/r*.json")]
    signed = {"PATH_INFO": "/stripe", "REQUEST_METHOD": "POST", "SIGN": "1"}
    for body in bodies:
        yield "event", body
        yield "request", request({**signed, "CONTENT_LENGTH": str(len(body))}, body)
    for provider in ("github", "shopify", "slack", "twilio", "standard-webhooks", "gitlab", "square", "woocommerce"):
        for kind, body in (("application/json", b'{"id":1,"type":"t","event_id":"e"}'), ("application/x-www-form-urlencoded", b"a=1&payload=%7B%7D")):
            yield "request", request({**signed, "PATH_INFO": "/" + provider, "CONTENT_TYPE": kind, "CONTENT_LENGTH": str(len(body))}, body)
    yield "request", request({"REQUEST_METHOD": "GET", "PATH_INFO": "/healthz"}, b"")
    for row in range(15):
        yield "scheme", bytes([row]) + request({"HTTP_STRIPE_SIGNATURE": "t=1767225600,v1=" + 64 * "a"}, b"{}")
    asks = {"HTTP_X_ASK": "a", "HTTP_X_NONCE": "n", "QUERY_STRING": "hub.challenge=1&hub.verify_token=word&data.id=7"}
    whole = (b'{"id": "a", "ask": "b", "data": {"events": [{"id": 1}, {"id": "\\u0000"}]}, "items": [{"id": 2}],'
             b' "sign": {"mark": "c2VjcmV0", "time": "2026-01-01T00:00:00Z"}}')
    for row in range(9):
        yield "shape", bytes([row]) + request(asks, whole)
        yield "shape", bytes([row]) + request({}, b'[{"id": "a", "t": [1, "]"]}, {}]')
    for kind in (b'{"sign": {"mark": "c2VjcmV0"}}', b"data=%7B%22sign%22%3A%7B%22mark%22%3A%22c2VjcmV0%22%7D%7D"):
        yield "shape", b"\x03" + request({"CONTENT_TYPE": "application/x-www-form-urlencoded"}, kind)
    for kind in b"application/json", b"text/plain", b"image/png":
        for value in b'"a\\"b"', b"%e2%82%AC%25", b"\xe9\t%":
            yield "cloudevents", b"CONTENT_TYPE %s\nHTTP_CE_ID %s\nHTTP_CE_SOURCE /%s\nHTTP_CE_TYPE t\n\n[1]" % (kind, value, value)
    yield "cloudevents", b'CONTENT_TYPE application/cloudevents-batch+json\n\n[{"source": "/a%2520", "id": 1, "type": "t"}, {}]'
    spooled = b"2\ni\x000\n2\nt\x000\n0\n0\n0\n1\n3\n{}\x002\nr\x00"
    for is_list, count in ((0, 1), (1, 0), (1, 3)):
        yield "spool", b"hookonce-spool 1\n2\np\x002\ne\x001767225600000000\n3\n{}\x00%d\n%d\n" % (is_list, count) + spooled * count
    claims = '{"aud": ["a", "us"], "app": {"id": 7}, "iat": 1767225600, "exp": 1.7672256e9, "d": "%s"}' % tokens.sha256(b"{}")
    for text in (claims, '{"aud": "us", "\\u0061ud": "x"}', tokens.make("secret", claims), tokens.make("secret", claims, crit=["b64"])):
        yield "token", text.encode()
    for member in tokens.b64url(b'[{"a": "\\u0000"}]'), tokens.b64url(b"\xff text"), '["e30="]':
        yield "token", json.dumps({"d": member, "aud": tokens.make("secret", claims), "app": {"id": "{}"},
                                   "message": {"data": {"subscriptionNotification": {"notificationType": 2}}}}).encode()
    yield "token", json.dumps({"alg": "ES256", "x5c": [base64.b64encode(one).decode() for one in chains.CHAIN], "signedDate": 1e12}).encode()
    for key in tokens.key("RS256"), tokens.key("ES256"):
        yield "token", tokens.make(key, claims).encode()
        for text in key.public, key.private, json.dumps({"keys": [{**key.jwk, "key_ops": ["verify"], "expired_at": None}]}):
            yield "keyfile", key_files.as_bytes(text)
    for form in key_files.FORMS.values():
        yield "keyfile", key_files.as_bytes(form(*map(chains.pem, chains.CHAIN[:2])))
    for text in key_files.pkcs1("its own"), "whpk_%s=\n%s\n" % ("A1" * 21 + "A", "a1" * 32):
        yield "keyfile", text.encode()
    for path in rb"a\.b", b"items.0.sku", b"items.-1.sku", b"items.sku", b"0..\\", b"items." + 30 * b"9", 250 * b"x":
        yield "path", path + b'\n{"a.b": 1, "0": {"": {"\\\\": null}}, "items": [{"sku": "A"}, [[ ], {"sku": "A"}], 7, {"s\\u006bu": "A"}]}'
    yield "form", b"a=1&b=%C3%A9&a=2&payload=%7B%22x%22%3A1%7D"
    for vector in json.loads(next(files("tests/data/gateways.json")))["accepted"]:
        yield "gateway", vector["body"].encode()
    yield "gateway", b'--b\r\nContent-Disposition: form-data; name="notify_id"\r\n\r\nalgorithm=SHA-256\r\n--b--\r\n'
    small = hook.paid("evt_1")
    yield "fcgi", hook.fcgi_begin() + hook.fcgi_params(hook.signed(small)) + hook.fcgi_stdin(small)
    yield "fcgi", hook.fcgi_record(9, hook.fcgi_pairs({"FCGI_MAX_CONNS": ""}), 0)
    for name in glob.glob(os.path.join(HERE, "*.inputs")):
        with open(name, encoding="ascii") as f:
            for line in f:
                yield os.path.basename(name)[:-7], base64.b64decode(line)


def request(variables, body):
    return "".join("%s %s\n" % kv for kv in variables.items()).encode() + b"\n" + body


def unpack(folder):
    for target, data in seeds():
        os.makedirs(os.path.join(folder, target), exist_ok=True)
        with open(os.path.join(folder, target, hashlib.sha1(data).hexdigest()), "wb") as f:
            f.write(data)


def keep(folder):
    for target in sorted(os.listdir(folder)):
        lines = sorted({base64.b64encode(d).decode() for d in (open(f, "rb").read() for f in glob.glob(os.path.join(folder, target, "*")))
                        if len(d) <= KEPT_BYTES}, key=lambda line: (len(line), line))
        with open(os.path.join(HERE, target + ".inputs"), "w", encoding="ascii") as f:
            f.writelines(line + "\n" for line in lines)


if __name__ == "__main__":
    keep(sys.argv[2]) if sys.argv[1] == "--keep" else unpack(sys.argv[1])
