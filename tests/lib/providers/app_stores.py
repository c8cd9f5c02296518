"""Notifications of Apple, Google Play and Wix, and a base class with an endpoint for each."""
import json

import chains
import hook
import presets
import tokens
from chains import DAY, NOW
from forward_case import Forward

APP, APP_APPLE_ID = "com.example.app", 1234567890
APPLE = "[endpoint apple]\npath = /webhooks/apple\nprovider = apple\nsecret = com.example.app\ncertificate = file:%s\n%s"
WIX = "[endpoint wix]\npath = /webhooks/wix\nprovider = wix\nsecret = %s\npatience = 60s\n"  # or a stall would fail a test
APPLE_CLAIMS = "claim = appAppleId %d\nclaim = environment Production\n" % APP_APPLE_ID


def present(members):
    return {name: value for name, value in members.items() if value is not None}


def transaction(**changes):
    return present({"transactionId": "1002", "originalTransactionId": "1001", "bundleId": APP, "productId": "monthly",
                    "type": "Auto-Renewable Subscription", "purchaseDate": (NOW - DAY) * 1000, "expiresDate": (NOW + 29 * DAY) * 1000,
                    "environment": "Production", "signedDate": NOW * 1000, **changes})


def renewal(**changes):
    return present({"originalTransactionId": "1001", "autoRenewStatus": 1, "environment": "Production", "signedDate": NOW * 1000, **changes})


def subject(**changes):
    return present({"appAppleId": APP_APPLE_ID, "bundleId": APP, "environment": "Production", **changes})


def notification(uuid="n1", kind="DID_RENEW", **changes):
    data = subject(signedTransactionInfo=chains.token(transaction()), signedRenewalInfo=chains.token(renewal()))
    return present({"notificationType": kind, "notificationUUID": uuid, "version": "2.0", "signedDate": NOW * 1000, "data": data, **changes})


def apple_body(claims, **signing):
    return json.dumps({"signedPayload": chains.token(claims, **signing)}).encode()


def pubsub_body(message_id, data, **more):
    """data: bytes, or an object."""
    data = presets.b64(data if isinstance(data, bytes) else json.dumps(data).encode())
    return json.dumps({"message": {"data": data, "messageId": message_id}, "subscription": "projects/p/subscriptions/s", **more}).encode()


def play_notification(number=2, token="purchase", at=NOW, **changes):
    return present({"version": "1.0", "packageName": APP, "eventTimeMillis": str(at * 1000),
                    "subscriptionNotification": {"version": "1.0", "notificationType": number, "purchaseToken": token}, **changes})


def google_token(name, signer=None, **changes):
    return tokens.make(signer or tokens.key("RS256"), {**presets.google_claims(presets.SERVICE_ACCOUNT, name), **changes})


def wix_claims(data, kind="wix.ecom.v1.order_created", **changes):
    event = {"data": json.dumps(data), "instanceId": "site-1", "eventType": kind, "identity": json.dumps({"identityType": "APP"})}
    return {"data": json.dumps(event), "iat": NOW, "exp": NOW + 60 * DAY, **changes}


def wix_body(*args, **changes):
    return tokens.make(tokens.key("RS256"), wix_claims(*args, **changes), kid=None).encode()


class Case(Forward):
    def file(self, name, text):
        with open("%s/%s" % (self.dir, name), "w") as f:
            f.write(text)
        hook.os.chmod(f.name, 0o600)
        return f.name

    def apple(self, more=APPLE_CLAIMS):
        return APPLE % (self.file("apple.pem", chains.pem(chains.CHAIN[2])), more)

    def wix(self, more=""):
        return WIX % ("file:" + self.file("wix.pem", tokens.key("RS256").public)) + more

    def post(self, responder, name, body, token=None):
        """Google's endpoints get a valid token by default."""
        if token is None and name.startswith("google"):
            token = google_token(name)
        return responder.post("/webhooks/" + name, body, {"HTTP_AUTHORIZATION": token and "Bearer " + token,
                                                          "CONTENT_TYPE": "text/plain" if name == "wix" else "application/json"})

    def payload(self, event_id):
        return json.loads(self.db.one("SELECT payload FROM webhook_inbox WHERE event_id = '%s'" % event_id))
