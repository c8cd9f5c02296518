"""Requests of the providers that send one event several times, and a base class that forwards them."""
import json
import os
import time

import hook
import presets
import senders
from forward_case import Forward
from scheme_case import b64, mac


def request(event, signature, encode, secret="k", **headers):
    body = json.dumps(event).encode()
    return hook.variables(body, path="/in", headers={signature: encode(mac(secret, body)), **headers}), body


def linear(delivery, n=1, sent=1767225600000):
    event = {"type": "Issue", "createdAt": "2026-01-01T00:00:00.%03dZ" % n, "webhookTimestamp": sent}
    return request(event, "Linear-Signature", bytes.hex, Linear_Delivery=delivery)


def github(delivery, installation=None, **more):
    event = {"action": "opened", **more, **({"installation": {"id": installation}} if installation else {})}
    return request(event, "X-Hub-Signature-256", lambda mac: "sha256=" + mac.hex(), X_GitHub_Delivery=delivery, X_GitHub_Event="issues")


def shopify(webhook, event="e", topic="orders/create", secret="k", **more):
    return request({"id": 1, **more}, "X-Shopify-Hmac-Sha256", b64, secret, X_Shopify_Webhook_Id=webhook, X_Shopify_Event_Id=event,
                   X_Shopify_Topic=topic)


class Case(Forward):
    provider = ""

    def setUp(self):
        super().setUp()
        self.spool = os.path.join(self.dir, "spool")
        self.endpoint()

    def endpoint(self, *keys, is_down=False):
        self.write_conf("spool = " + self.spool, "[endpoint in]\npath = /in\nsecret = k\nforward = app", "provider = " + self.provider, *keys,
                        self.sink("app"), database="host=%s dbname=none" % hook.NOWHERE if is_down else None)

    def expect(self, word, *requests, program=hook.FCGI):
        for each in requests:
            self.assertAnswer(hook.cgi(self.env, *each, program=program), 200, word)

    def ids(self):
        return sorted(row[0] for row in self.receipts())

    def purge_payloads(self):
        self.dispatch()
        self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL,"
                    " purged_digest = substr(sha256(convert_to(payload::text, 'UTF8')), 1, 16) WHERE purged_digest IS NULL")


class Recipients(Case):
    """A provider whose copies have one id, shared_id, and name their recipient in the body."""
    shared_id = ""
    names = "1", "2"  # of two recipients

    def event(self, recipient: str, attempt: int) -> dict | list:
        """Returns a copy's body, which has whatever changes with each attempt."""
        raise NotImplementedError

    def copy(self, n: int, attempt: int = 0) -> tuple[dict, bytes]:
        body = json.dumps(self.event(self.names[n], attempt)).encode()
        if self.provider == "slack":
            return hook.variables(body, path="/webhooks/slack", **senders.slack("a secret", body, int(time.time()), "")), body
        return presets.request(self.provider, body, presets.ROWS[self.provider][0](presets.secret_of(self.provider), self.provider, body, ""))

    def id_of(self, n: int) -> str:
        return self.shared_id + ":" + self.names[n]

    def endpoint(self, *keys: str, is_down: bool = False) -> None:
        self.write_conf("spool = " + self.spool, presets.section(self.provider), "forward = app", *keys, self.sink("app"),
                        database="host=%s dbname=none" % hook.NOWHERE if is_down else None)


class Trello(Recipients):
    provider, shared_id = "trello", "a1"

    def event(self, recipient: str, attempt: int) -> dict:
        return {"action": {"id": "a1", "type": "commentCard"}, "model": {"id": "board", "name": "Plan %d" % attempt},
                "webhook": {"id": recipient, "consecutiveFailures": attempt}}


class Slack(Recipients):
    provider, shared_id = "slack", "Ev1"

    def event(self, recipient: str, attempt: int) -> dict:
        return {"event_id": "Ev1", "api_app_id": recipient, "event": {"type": "app_mention"}}


class PubSub(Recipients):
    provider, shared_id = "google-pubsub", "m1"
    names = tuple("projects/books/subscriptions/" + "eventarc-" * 10 + name for name in "ab")

    def event(self, recipient: str, attempt: int) -> dict:
        return {"message": {"messageId": "m1", "data": b64(b"{}")}, "subscription": recipient, "deliveryAttempt": attempt + 1}


class HubSpot(Recipients):
    """It sends lists, and this event's previous_id differs from the shared id."""
    provider, shared_id = "hubspot", "1:deal.propertyChange:2:3:amount"

    def event(self, recipient: str, attempt: int) -> list:
        return [{"eventId": 1, "subscriptionType": "deal.propertyChange", "objectId": 2, "occurredAt": 3, "propertyName": "amount",
                 "appId": int(recipient), "attemptNumber": attempt}]


class DocuSign(Recipients):
    """This event's previous_id differs from the shared id."""
    provider, shared_id = "docusign", "envelope-resent:e1:noon"

    def event(self, recipient: str, attempt: int) -> dict:
        return {"event": "envelope-resent", "generatedDateTime": "noon", "data": {"envelopeId": "e1"}, "configurationId": int(recipient),
                "retryCount": attempt}
