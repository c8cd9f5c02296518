"""Base classes and signing helpers for endpoints with provider = hmac."""
import base64
import hmac
import json
import os
import subprocess

import hook

FORM = "application/x-www-form-urlencoded"


def mac(secret, text, hash="sha256"):
    return hmac.new(secret.encode(), text, hash).digest()


def b64(data):
    return base64.b64encode(data).decode()


class Shape(hook.Case):
    """Endpoints that a test describes."""

    def setUp(self):
        super().setUp()
        self.dir = hook.tempfile.mkdtemp(prefix="shapes")
        self.addCleanup(hook.shutil.rmtree, self.dir, True)
        self.conf = os.path.join(self.dir, "hookonce.conf")
        self.env = hook.environment(HOOKONCE_CONF=self.conf)

    def start(self, text):
        self.write_conf(text)
        return self.responder()

    def receipts(self):
        return self.db.sql("SELECT event_id, event_type, deliveries FROM webhook_inbox ORDER BY received_at, event_id")

    def refused(self, text):
        """The message about a configuration."""
        self.write_conf(text)
        return self.hookonce("config", code=3).stderr


def openssl(*args, text=b"", wrap=()):
    return subprocess.run([*wrap, "openssl", *args], input=text, capture_output=True, check=True).stdout


class ListCase(Shape):
    """An endpoint that receives lists of events."""
    SECTION = ("[endpoint crm]\npath = /c\nprovider = hmac\nsender = crm\nsecret = k\nheader = X-Sign\neach = %s\n"
               "id = body:eventId\ntype = body:kind\n")

    def post(self, r, events):
        body = events if isinstance(events, bytes) else json.dumps(events).encode()
        return r.post("/c", body, {"HTTP_X_SIGN": mac("k", body).hex()})


PAYPAL_CERT_PATH = "/v1/notifications/certs/CERT-360caa42-fca2a594-1d93a270"
PAYPAL_CERT_NAME = "messageverificationcerts.paypal.com"
