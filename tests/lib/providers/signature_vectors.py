"""Fixed requests with made-up values, for signatures that a provider sends only in some configurations.

Twilio's were signed by its Node library 6.3.1, and Mailgun's by the command openssl dgst."""
import os
import tempfile

import hook

SIGNED_AT = "2026-03-04 05:06:07"
TWILIO_URL = "https://example.com/webhooks/twilio"
CONF = """[endpoint twilio]
path = /webhooks/twilio
provider = twilio
url = %s
secret = made-up-shared-key
[endpoint mailgun]
path = /webhooks/mailgun
provider = mailgun
secret = made-up-primary-key
""" % TWILIO_URL

TWILIO = b"MessageSid=SM0001&SmsStatus=received&Body=Zo%C3%AB"
TWILIO_SHA256 = "AdeLK4QuGr9Oni8g05xczEYWvhNBa7AB3dEj1Dm7Riw="
MAILGUN = (b'{"signature": {"token": "made-up-token", "timestamp": "1772600767", "signature": "73aae78b31cc45ebbd51cd1b275b31cbe31e820188ed65a3aa029ee0e1561005",'
           b' "parent-signature": "39e50bcf873c67a7c71bf5eb3968a288ac77bdefc921be4cfbf077b05793e055"}, "event-data": {"id": "e1", "event": "failed"}}')


def twilio(body=TWILIO, signature=TWILIO_SHA256, **more):
    return hook.variables(body, path="/webhooks/twilio", CONTENT_TYPE="application/x-www-form-urlencoded", HTTP_X_TWILIO_SIGNATURE=signature, **more), body


def mailgun(old=b"", new=b""):
    body = MAILGUN.replace(old, new)
    return hook.variables(body, path="/webhooks/mailgun"), body


VECTORS = {
    "Twilio with SHA-256": (twilio(), "spooled"),
    "Twilio, another field": (twilio(body=TWILIO.replace(b"0001", b"0002")), "signature_mismatch"),
    "Twilio, another URL": (twilio(QUERY_STRING="a=1"), "signature_mismatch"),
    "Twilio, cut to the length of SHA-1": (twilio(signature="AdeLK4QuGr9Oni8g05xczEYWvhM="), "signature_mismatch"),
    "Mailgun's parent-signature": (mailgun(), "spooled"),
    "Mailgun, another token": (mailgun(b"made-up-token", b"made-up-tokem"), "signature_mismatch"),
    "Mailgun, another time": (mailgun(b"1772600767", b"1772600768"), "signature_mismatch"),
    "Mailgun, only the subaccount's signature": (mailgun(b"parent-signature", b"other"), "signature_mismatch"),
}


def check(case, program):
    """Sends each vector to a responder that has a spool and no database."""
    with tempfile.TemporaryDirectory() as spool, tempfile.NamedTemporaryFile("w") as conf:
        conf.write("database = host=%s dbname=none\nspool = %s\n%s" % (hook.NOWHERE, spool, CONF))
        conf.flush()
        env = {"HOOKONCE_CONF": conf.name, "PATH": os.environ["PATH"], "TZ": "UTC", "TMPDIR": spool,
               "ASAN_OPTIONS": "verify_asan_link_order=0"}  # faketime preloads its library
        words = {name: hook.cgi(env, *request, argv=(SIGNED_AT, program), program="faketime").word for name, (request, _) in VECTORS.items()}
    case.assertEqual(words, {name: word for name, (_, word) in VECTORS.items()})
