"""Events of the providers that keep an order, and a base class that sends them to a forward."""
import json

import every_sender
import hook
import presets
import simulated_time
from forward_case import Forward

# Each makes the event with a number, about an object. Without an object, the event lacks the preset's path, or has an empty value there.
EVENTS = {
    "adyen": lambda n, key: adyen("CAPTURE", str(n), key or "", key or ""),
    "alertmanager": lambda n, key: {"status": "firing" if n == 1 else "resolved", **member("groupKey", key)},
    "customerio": lambda n, key: {"event_id": str(n), "object_type": "customer", "metric": "subscribed",
                                  "data": {"customer_id": None, "identifiers": {"id": None, **member("cio_id", key)}}},
    "docker-registry": lambda n, key: {"events": [{"id": str(n), "action": "push", "target": member("repository", key)}]},
    "google-pubsub": lambda n, key: {"message": {"messageId": str(n), "data": presets.b64(b'{"a": 1}'), **member("orderingKey", key)}},
    "minio": lambda n, key: {"EventName": "s3:ObjectCreated:Put", **member("Key", key)},
    "pagerduty": lambda n, key: pagerduty(n, "incident.triggered", member("id", key)),
    "patreon": lambda n, key: {"data": {"type": "member", **member("id", key)}},
    "telegram": lambda n, key: {"update_id": n, "message" if key else "my_chat_member": {"chat": {"id": key or "a"}}},
    "xero": lambda n, key: {"events": [{"eventCategory": "INVOICE", "eventType": "UPDATE", "number": n, **member("resourceId", key)}]},
}


def adyen(code, reference, original, merchants):
    return {"notificationItems": [{"NotificationRequestItem": {
        "pspReference": reference, "merchantAccountCode": "Shop", "eventCode": code, "success": "true",
        "amount": {"value": 1130, "currency": "EUR"}, "merchantReference": merchants, **member("originalReference", original)}}]}


def pagerduty(number, event_type, data):
    return {"event": {"id": str(number), "event_type": event_type, "data": data}}


def member(name, value):
    return {} if value is None else {name: value}


class OrderCase(Forward):
    """The route applies each event, unless its number is in self.failing. It then responds with self.status."""
    status = 500

    def setUp(self):
        super().setUp()
        self.hold_retries()
        self.applied, self.failing = [], set()
        self.app.answer = self.route

    def route(self, request):
        number = int(request.headers["X-Number"])
        if number in self.failing:
            return self.status
        self.applied.append(number)
        return 200

    def endpoint(self, provider, *lines):
        self.provider = provider
        self.write_conf(presets.section(provider, more="\n".join(("forward = " + self.app.url, *lines))))

    def post(self, number, event, tenant="", release=None, **headers):
        """release: a releases.Release that receives the event instead of the current responder."""
        variables, body = every_sender.preset_sender(self.provider).sign(json.dumps({**event, "number": number}).encode(), str(number))
        request = {**hook.variables(body, path="/webhooks/" + self.provider + tenant), **variables, **headers, "HTTP_X_NUMBER": str(number)}
        self.assertAnswer(release.cgi(request, body) if release else hook.cgi(self.env, request, body), 200)

    def arrive(self, number, key, **options):
        self.post(number, EVENTS[self.provider](number, key), **options)

    def repair(self):
        self.failing.clear()
        self.cli("forward", "retry", "--yes")
        self.dispatch()

    def after(self, seconds):
        """Returns all that the route has applied when that time has passed."""
        simulated_time.age(self.db, seconds)
        self.dispatch()
        return self.applied
