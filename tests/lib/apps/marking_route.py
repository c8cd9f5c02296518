"""An application's route that follows src/sdk/protocol.md, written from that page alone, and the ways to get it wrong."""
import hashlib
import hmac
import json
import pathlib
import threading
import time

import hook


def key_is_signed(request, secret):
    elements = [element.split("=", 1) for element in request.headers.get("Hookonce-Signature", "t=0").split(",")]
    given, digest = dict(elements), hashlib.sha256(request.body).hexdigest()
    text = "hookonce:%s:%s:%s:%s" % (request.headers["Hookonce-Key"], given["t"], digest, request.headers.get("Hookonce-Trial", ""))
    mac = hmac.new(secret.encode(), text.encode(), hashlib.sha256).hexdigest()
    return ["v1", mac] in elements and given["sha256"] == digest and abs(time.time() - int(given["t"])) <= 300


def stripe_signed(request):
    elements = [element.split("=", 1) for element in request.headers["Stripe-Signature"].split(",")]
    return ["v1", hmac.new(hook.SECRET.encode(), b"%s.%s" % (dict(elements)["t"].encode(), request.body), hashlib.sha256).hexdigest()] in elements


class Route:
    """An answer for receiver.Receiver. Each effect is a line in the file self.effects. Subclasses replace one step."""
    secret = hook.SECRET
    library = "test/1.2.0; middleware; signed"
    provider_signed = staticmethod(stripe_signed)

    def __init__(self, effects):
        self.effects, self.marks, self.lock = pathlib.Path(effects), set(), threading.Lock()
        self.effects.write_text("")

    def __call__(self, request):
        if not self.accepts_key(request):
            return 403, {}, b"the key is not signed"
        if not self.provider_signed(request):
            return self.reject(request)
        with self.lock:
            return self.transaction(request, request.headers["Hookonce-Key"])

    def accepts_key(self, request):
        return self.secret is None or key_is_signed(request, self.secret)

    def reject(self, request):
        return 400

    def transaction(self, request, key):
        if key in self.marks:
            return self.duplicate(request, key)
        if "Hookonce-Trial" in request.headers:
            return self.trial(request, key)
        self.marks.add(key)
        self.work(request)
        return self.confirm(key)

    def duplicate(self, request, key):
        return self.confirm(key)

    def trial(self, request, key):
        return 200, {"Hookonce-Trial": "rolled-back", "Hookonce-Library": self.library}, b""

    def work(self, request):
        with self.effects.open("a") as file:
            print(json.loads(request.body).get("id"), file=file)

    def confirm(self, key):
        return 200, {"Hookonce-Applied": key, "Hookonce-Library": self.library}, b""
