"""Plays Amazon SNS: signs messages with a key of its own."""
import functools
import json
import pathlib
import ssl
import tempfile

import presets
from scheme_case import b64, openssl

TOPIC = "arn:aws:sns:eu-west-1:123456789012:mail"
CERT_PATH = "/SimpleNotificationService-0123456789abcdef0123456789abcdef.pem"
SIGNED = ("Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type")


def with_key(*args, **more):
    """Runs openssl with the key's file as the last argument."""
    with tempfile.NamedTemporaryFile(buffering=0) as key:
        key.write(presets.pair("rsa", "its own")[0])
        return openssl(*args, key.name, **more)


@functools.lru_cache(None)
def certificate(name="sns.amazonaws.com"):
    return with_key("req", "-x509", "-subj", "/CN=" + name, "-key")


def signed_text(members):
    return "".join("%s\n%s\n" % (name, members[name]) for name in SIGNED if members.get(name) is not None)


def message(host, **members):
    members = {"Type": "Notification", "MessageId": "m1", "TopicArn": TOPIC, "Message": "Hello", "SignatureVersion": "1",
               "Timestamp": "2026-01-02T03:04:05.678Z", "SigningCertURL": host + CERT_PATH, **members}
    digest = "-sha1" if members["SignatureVersion"] == "1" else "-sha256"
    return {**members, "Signature": b64(with_key("dgst", digest, "-sign", text=signed_text(members).encode()))}


def request(members):
    """CGI variables and body."""
    return {"CONTENT_TYPE": "text/plain; charset=UTF-8"}, json.dumps(members).encode()


def section(host):
    return "[endpoint sns]\npath = /webhooks/sns\nprovider = sns\nsecret = %s\napi = %s\n" % (TOPIC, host)


def tls(directory):
    """A server context for 127.0.0.1, and its certificate."""
    pem = with_key("req", "-x509", "-subj", "/CN=loopback", "-addext", "subjectAltName=IP:127.0.0.1", "-key")
    both = pathlib.Path(directory, "tls.pem")
    both.write_bytes(presets.pair("rsa", "its own")[0] + pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(both)
    return context, pem
