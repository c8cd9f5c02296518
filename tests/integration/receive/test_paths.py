"""Every form of a path, in every key that takes one."""
import hashlib
import json
import time

import hook
import tokens
from scheme_case import Shape, b64, mac

LONG = "n" * 900  # retry_changes and decode take 1024 bytes
# The path, the members that hold a value there, and whether the path passes each list by an index from 0.
FORMS = (
    ("v", lambda v: {"v": v}, True),
    ("a.b.v", lambda v: {"a": {"b": {"v": v}}, "v": "other"}, True),
    (r"@odata\.id", lambda v: {"@odata.id": v, "@odata": {"id": "other"}}, True),
    (r"a.b\.c.v", lambda v: {"a": {"b.c": {"v": v}}}, True),
    ("é[x]\\y", lambda v: {"é[x]\\y": v}, True),
    ("a." + LONG, lambda v: {"a": {LONG: v}}, True),
    ("a.1", lambda v: {"a": {"1": v}}, True),
    ("a.1.v", lambda v: {"a": [{"v": "other"}, {"v": v}]}, True),
    (r"a.0.0.b\.c", lambda v: {"a": [[{"b.c": v}]]}, True),
    ("a.-1.v", lambda v: {"a": [{"v": "other"}, {"v": v}]}, False),
    ("a.v", lambda v: {"a": [{"v": v}]}, False),
    (r"a.b.c\.d", lambda v: {"a": [7, {"b": [{"c.d": v}, {}]}, {"b": {"c.d": v}}]}, False),
)
SIGNED = "header = X-Sig\n"
NAMED = "id = body:id\ntype = is:t\n"
SINK = "forward = {name}\n[sink {name}]\ntype = exec\ncommand = true\n"


class Case(Shape):
    def section(self, name, keys):
        return "[endpoint %s]\npath = /%s\nprovider = hmac\nsecret = k3y\nmode = async\n%s\n" % (name, name, keys.replace("{name}", name))

    def post(self, endpoint, members, signs=None, **variables):
        body = json.dumps(members).encode()
        return self.r.post("/" + endpoint, body, {"HTTP_X_SIG": mac("k3y", signs(body) if signs else body).hex(), **variables})

    def stored(self, endpoint, column="event_id"):
        return [row[0] for row in self.db.sql("SELECT %s FROM webhook_inbox WHERE endpoint = '%s' ORDER BY received_at, 1" % (column, endpoint))]


class Table(Case):
    """Each method key_NAME sends what shows whether the endpoint NAME follows the path, and returns that."""

    # The lines of each key, and whether it follows a path that passes a list without an index from 0.
    KEYS = {
        "id": (SIGNED + "id = body:PATH\ntype = is:t", True),
        "previous_id": (SIGNED + NAMED + "previous_id = body:PATH", True),
        "type": (SIGNED + "id = body:id\ntype = body:PATH", True),
        "when": (SIGNED + NAMED + SINK + "when = body:PATH X", True),
        "order": (SIGNED + NAMED + SINK + "order = body:PATH", True),
        "retry_changes": (SIGNED + NAMED + "retry_changes = PATH", True),
        "content": (SIGNED + "id = content\ntype = is:t\nretry_changes = PATH", True),
        "each": (SIGNED + NAMED + "each = body:PATH", False),
        "decode": (SIGNED + NAMED + "decode = base64:PATH", False),
        "signature": (NAMED + "signed = none\nsignature = body:PATH", False),
        "timestamp": (SIGNED + NAMED + "signed = {time}.{body}\ntimestamp = body:PATH", False),
        "signed": (SIGNED + NAMED + "signed = {body:PATH}.{body}", False),
        "challenge": (SIGNED + NAMED + "challenge = body:PATH", False),
        "claim": (SIGNED + NAMED + "algorithm = HS256\nclaim = PATH X", False),
    }

    def key_id(self, at):
        self.assertAnswer(self.post("id", at("X")), 200)
        return self.stored("id") == ["X"]

    def key_previous_id(self, at):
        event = {"id": "e", **at("X")}
        self.assertAnswer(self.post("previous_id", event), 200)
        self.db.sql("UPDATE webhook_inbox SET event_id = 'X' WHERE endpoint = 'previous_id'")
        return self.post("previous_id", event).word == "duplicate"

    def key_type(self, at):
        self.assertAnswer(self.post("type", {"id": "e", **at("X")}), 200)
        return self.stored("type", "event_type") == ["X"]

    def forwarded(self, sink, at):
        for value in "X", "Y":
            self.assertAnswer(self.post(sink, {"id": "e" + value, **at(value)}), 200)
        return [row[0] for row in self.db.sql("SELECT aggregate_id FROM outbox WHERE sink = '%s' ORDER BY id" % sink)]

    def key_when(self, at):
        return self.forwarded("when", at) == ["event:eX"]

    def key_order(self, at):
        return self.forwarded("order", at) == ["X", "Y"]

    def key_retry_changes(self, at):
        for attempt in 1, 2:
            self.assertAnswer(self.post("retry_changes", {"id": "e", **at(attempt)}), 200)
        return self.db.count("webhook_variants", "endpoint = 'retry_changes' AND kind = 'retry'") == 1

    def key_content(self, at):
        return [self.post("content", {"id": "e", **at(attempt)}).word for attempt in (1, 2)] == ["accepted", "duplicate"]

    def key_each(self, at):
        self.assertAnswer(self.post("each", at([{"id": "1"}, {"id": "2"}])), 200)
        return self.stored("each") == ["1", "2"]

    def key_decode(self, at):
        self.assertAnswer(self.post("decode", {"id": "e", **at(b64(b"text"))}), 200)
        return json.loads(self.stored("decode", "payload::text")[0]) == {"id": "e", **at("text")}

    def key_signature(self, at):
        return self.post("signature", {"id": "e", **at("k3y")}).status == 200

    def key_timestamp(self, at):
        now = int(time.time())
        return self.post("timestamp", {"id": "e", **at(now)}, lambda body: b"%d.%s" % (now, body)).status == 200

    def key_signed(self, at):
        return self.post("signed", {"id": "e", **at("X")}, lambda body: b"X." + body).status == 200

    def key_challenge(self, at):
        return list(json.loads(self.post("challenge", at("X")).body).values()) == ["X"]

    def key_claim(self, at):
        return self.post("claim", {"id": "e"}, HTTP_X_SIG=tokens.make("k3y", {"exp": int(time.time()) + 600, **at("X")})).status == 200

    def configuration(self, path, keys):
        return "".join(self.section(key, self.KEYS[key][0].replace("PATH", path)) for key in keys)

    @hook.long
    def test_every_form_in_every_key(self):
        for path, at, by_index in FORMS:
            self.db.sql("DELETE FROM outbox; DELETE FROM webhook_variants; DELETE FROM webhook_reviews; DELETE FROM webhook_inbox")
            self.r = self.start(self.configuration(path, self.KEYS))
            self.assertEqual({key: getattr(self, "key_" + key)(at) for key in self.KEYS},
                             {key: by_index or follows for key, (_, follows) in self.KEYS.items()}, path)
            self.r.stop()

    @hook.slow
    def test_a_malformed_path_is_an_error(self):
        for key in self.KEYS:
            text = self.configuration("n" * 4097, [key])
            line = text[:text.index("nnn")].count("\n") + 2
            self.assertRegex(self.refused(text), r"hookonce\.conf:%d: .*a path has at most 4096 bytes" % line, key)

    @hook.slow
    def test_the_longest_path_and_a_control_character(self):
        for name, keys in ("n" * 4096, set(self.KEYS) - {"retry_changes", "content", "decode"}), ("a\x7fb", self.KEYS):
            self.db.sql("DELETE FROM outbox; DELETE FROM webhook_variants; DELETE FROM webhook_reviews; DELETE FROM webhook_inbox")
            self.r = self.start(self.configuration(name, keys))
            self.assertEqual([key for key in keys if not getattr(self, "key_" + key)(lambda v, name=name: {name: v})], [])
            self.r.stop()
        self.assertEqual(self.hookonce("config", code=None).stdout.count("control character"), len(self.KEYS))


class Keys(Case):
    """Guarantee 2: an event that 1.1.0 stored, because it could not follow a path, stays a duplicate."""

    def assertKnown(self, former, current, first, again):
        """former: keys that give the id of 1.1.0, because they find nothing either."""
        for keys, members, word in (former, first, "accepted"), (current, again, "duplicate"):
            self.r = self.start(self.section("own", SIGNED + keys))
            self.assertAnswer(self.post("own", members), 200, word)

    def test_a_digest_for_want_of_an_id(self):
        keys = "type = is:t\nretry_changes = attempt\nid = body:"
        for path, sku in ("items.sku", "A"), ("items.-1.sku", "B"):
            event = {"items": [{"sku": sku}]}
            self.assertKnown(keys + "none", keys + path, {**event, "attempt": 1}, {**event, "attempt": 2})
        self.assertEqual([len(key) for key in self.stored("own")], [64, 64])

    def test_a_digest_that_covered_a_changing_member(self):
        keys = "type = is:t\nid = body:n + content\nretry_changes = attempt"
        self.assertKnown(keys, keys + r" @odata\.etag", {"n": 1, "@odata.etag": 1, "attempt": 1}, {"n": 1, "@odata.etag": 1, "attempt": 2})

    def test_a_digest_without_a_member_named_by_a_number(self):
        """1.1.0 removed such a member from an object, but took no element by it from a list."""
        event = {"sku": "A", "items": [{"sku": "A"}], "a.b": 1, "m": {"12345678": 1, "-1": 1, "v": 1}}
        digest = hashlib.sha256(b'{"sku":"A","items":[{"sku":"A"}],"a.b":1,"m":{"v":1}}').hexdigest()
        self.r = self.start(self.section("own", SIGNED + "id = body:sku\ntype = is:t"))
        self.assertAnswer(self.post("own", event), 200, "accepted")
        self.db.sql("UPDATE webhook_inbox SET event_id = '%s'" % digest)
        for place in "content", "body:items.sku", "content\nprevious_id = body:sku":
            self.r = self.start(self.section("own", SIGNED + "type = is:t\nretry_changes = m.12345678 m.-1 items.-1.sku a\\.b\nid = " + place))
            self.assertAnswer(self.post("own", event), 200, "duplicate")

    def test_another_line_goes_first(self):
        self.r = self.start(self.section("own", SIGNED + "id = body:items.sku\nid = body:id\ntype = body:items.sku\ntype = is:t"))
        self.post("own", {"id": "e", "items": [{"sku": "A"}]})
        self.assertEqual((self.stored("own"), self.stored("own", "event_type")), (["e"], ["t"]))

    def test_different_values_are_no_id(self):
        self.r = self.start(self.section("own", SIGNED + "id = body:items.sku\ntype = body:items.sku"))
        for other in "B", "C":
            self.assertAnswer(self.post("own", {"items": [{"sku": "A"}, {"sku": other}]}), 200, "accepted")
        self.assertEqual(self.stored("own", "event_type"), ["unknown", "unknown"])
