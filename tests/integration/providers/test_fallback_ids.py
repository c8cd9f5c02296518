"""Guarantees 1 and 2 for every preset: an id never depends on what changes between attempts, with or without the
member or header that the preset prefers."""
import copy
import json
import pathlib
import re
import time

import hook
import presets
import scheme_case
import simulated_time

# The headers of an id that the provider draws anew for each attempt. All others identify the event.
PER_ATTEMPT = {"supabase", "wise", "sentry"}
# Further events: of types with a rule of their own, and without the preferred id.
MORE = {"wise": [{"event_type": "transfers#state-change"}, {"event_type": "balances#credit", "data": {"occurred_at": "10:00"}}],
        "zoom": [{"event": kind} for kind in ("recording.completed", "recording.transcript_completed", "session.recording_completed")]}
# Where the tests' usual event cannot show a retry: see the preset.
ONLY_MORE = {"wise", "zoom"}
# The built-in schemes with a shared secret, and the headers of their fallback ids, which several events can share.
BUILT_IN = {"github": [{}], "gitlab": [{}, {"X-Gitlab-Event-UUID": "u"}], "shopify": [{}, {"X-Shopify-Event-Id": "u"}], "slack": [{}],
            "razorpay": [{}], "lemonsqueezy": [{}], "woocommerce": [{}, {"X-WC-Webhook-Delivery-ID": "u"}]}


def sign(name, body, now):
    plain = scheme_case.mac("k", body)
    return {"github": {"X-Hub-Signature-256": "sha256=" + plain.hex(), "X-GitHub-Event": "push"},
            "gitlab": {"X-Gitlab-Token": "k", "X-Gitlab-Event": "Push Hook"},
            "shopify": {"X-Shopify-Hmac-SHA256": scheme_case.b64(plain), "X-Shopify-Topic": "orders/paid"},
            "slack": {"X-Slack-Request-Timestamp": str(now), "X-Slack-Signature": "v0=" + scheme_case.mac("k", b"v0:%d:%s" % (now, body)).hex()},
            "razorpay": {"X-Razorpay-Signature": plain.hex()}, "lemonsqueezy": {"X-Signature": plain.hex()},
            "woocommerce": {"X-WC-Webhook-Signature": scheme_case.b64(plain), "X-WC-Webhook-Topic": "order.created"}}[name]


def values(name, key):
    text = pathlib.Path(hook.ROOT, "src/conf/presets", name + ".conf").read_text().replace("\n    ", " ")
    return " ".join(re.findall(r"^%s = (.*)" % key, text, re.M))


def holders(value, path, create=False):
    """The objects that hold the last member of a path, in which a list stands for its elements."""
    if isinstance(value, list):
        return [found for item in value for found in holders(item, path, create)]
    if not isinstance(value, dict) or len(path) == 1:
        return [value] if isinstance(value, dict) else []
    return holders(value.setdefault(path[0], {}) if create else value.get(path[0]), path[1:], create)


def parts(path):
    return [part for part in path.split(".") if not part.isdigit()]


class FallbackIds(scheme_case.Shape):
    def events_in(self, name, body):
        each = values(name, "each").partition(":")[2]
        return holders(body, [*parts(each), ""] if each else [""])

    def without_id(self, name, body):
        body = copy.deepcopy(body)
        for path in set(re.findall(r"body:(\S+)", values(name, "id"))) - set(re.findall(r"body:(\S+)", values(name, "type"))):
            for holder in holders(self.events_in(name, body), parts(path)):
                holder.pop(parts(path)[-1], None)
        return body

    def deliver(self, name, body, tag, attempt, drops_headers=False):
        """Returns whether the event got a receipt."""
        body = json.loads(re.sub(r'(?i)(id": )(\d)', r"\g<1>%d\2" % int(tag, 16), json.dumps(body).replace("{tag}", tag)))
        for event in self.events_in(name, body):
            event["tag"] = tag
            for path in set(values(name, "retry_changes").split()) - {"signature", values(name, "recipient").removeprefix("body:")}:
                for holder in holders(event, parts(path), create=True):
                    holder[parts(path)[-1]] = "attempt %d" % attempt
        body = json.dumps(body).encode()
        made = presets.ROWS[name][0](presets.secret_of(name), name, body, tag + str(attempt) * (name in PER_ATTEMPT))
        dropped = set(re.findall(r"header:(\S+)", values(name, "id"))) if drops_headers else ()
        before = self.db.count("webhook_inbox")
        response = self.server.request(*presets.request(name, body, {k: v for k, v in made.items() if k not in dropped}))
        self.assertEqual(response.status // 100, 2, response)
        return self.db.count("webhook_inbox") > before

    def check(self, name):
        self.server = self.start(presets.section(name))
        usual = presets.ROWS[name][1]
        cases = [] if name in ONLY_MORE else [(usual, False)]
        if cases and name != "adyen":  # which signs the members of its id
            cases.append((self.without_id(name, usual), "{id}" not in values(name, "signed")))
        for n, (body, drops) in enumerate(cases + [(body, False) for body in MORE.get(name, ())]):
            attempts = [("a%d" % n, 1), ("a%d" % n, 2), ("b%d" % n, 1)]
            got = [self.deliver(name, body, tag, attempt, drops) for tag, attempt in attempts]
            self.assertEqual(got, [True, False, True], (name, body))
        self.server.stop()

    @hook.slow
    def test_every_preset(self):
        for name in presets.ROWS:
            self.check(name)

    @hook.slow
    def test_built_in_schemes(self):
        """An event without its preferred id, or without any, is still recognized by its body."""
        for name, fallbacks in BUILT_IN.items():
            self.server = self.start("[endpoint %s]\npath = /hook\nprovider = %s\nsecret = k\n" % (name, name))
            for n, fallback in enumerate(fallbacks):
                got = []
                for attempt, event in enumerate("aab"):
                    body = json.dumps({"event": "%s%d" % (event, n)}).encode()
                    headers = {**sign(name, body, int(time.time()) - 2 + attempt), **fallback}
                    before = self.db.count("webhook_inbox")
                    self.assertAnswer(self.server.request(hook.variables(body, path="/hook", headers=headers), body), 200)
                    got.append(self.db.count("webhook_inbox") > before)
                self.assertEqual(got, [True, False, True], (name, fallback))
            self.server.stop()

    @hook.slow
    def test_supabase_body_returns_as_a_new_event(self):
        self.server = self.start(presets.section("supabase", more="duplicate_window = 1h\n"))
        bodies = {"valid": False}, {"metadata": {"uuid": None}}, {"metadata": {"uuid": "u"}}
        self.assertEqual([self.deliver("supabase", body, "a", n) for n in (1, 2) for body in bodies], [True] * 3 + [False] * 3)
        simulated_time.advance(2 * 3600, self.db, self.dir)
        self.assertEqual([self.deliver("supabase", body, "a", 3) for body in bodies], [True, True, False])

    @hook.slow
    def test_receipts_under_the_former_fallback(self):
        for name, former, body in (("supabase", "id = header:webhook-id\nrecurring = off\n", {"user": {}}),
                                   ("wise", "id = header:X-Delivery-Id\n", MORE["wise"][0]), ("zoom", "id = digest\n", MORE["zoom"][1])):
            for more, new in (former, True), ("", False):
                self.server = self.start(presets.section(name, more=more))
                self.assertEqual(self.deliver(name, body, "a", 1), new, name)
                simulated_time.advance(3600, self.db, self.dir)
