"""Guarantees 1, 2, 7 and 9 for a body with too many values, or a list with too many events: it is stored as bytes and forwarded."""
import json
import re
import unittest
import urllib.parse

import hook
import releases
from forward_case import Forward
from graph_case import ONE, notification
from scheme_case import FORM, mac

VALUES, EVENTS, FIELDS = 1000000, 50000, 1000
SECRET = "a secret that the sender repeats"
SIGNED = "provider = hmac\nheader = X-Sig\nid = body:id\ntype = body:type\n"
LIST = SIGNED + "each = body:events\n"


def compact(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def event(values: int = VALUES + 1, filler: object = 0, **members: object) -> dict[str, object]:
    """An event with exactly so many values, if its members are scalars."""
    members = {"id": "e1", "type": "order.paid", **members}
    return {**members, "items": [filler] * (values - len(members) - 2)}


def events(count: int = EVENTS + 1, first: int = 0) -> bytes:
    return compact({"events": [{"id": "e%d" % n, "type": "order.paid"} for n in range(first, first + count)]})


class Case(Forward):
    def configure(self, keys: str = SIGNED, top: str = "", forwards: bool = True, secret: str = SECRET, mode: str = "auto", **more: str) -> None:
        self.write_conf(top, "[endpoint e]\npath = /e\nmode = %s\nmax_body = 25M\nsecret = %s" % (mode, secret), keys,
                        "forward = %s/app" % self.app.url if forwards else "", **more)

    def request(self, body: bytes, **more: str) -> tuple[dict[str, str], bytes]:
        return hook.variables(body, path="/e", **{"HTTP_X_SIG": mac(SECRET, body).hex(), **more}), body

    def post(self, body: bytes, word: str, **more: str) -> None:
        self.assertAnswer(hook.cgi(self.env, *self.request(body, **more)), 200, word)

    def assertForwarded(self, *bodies: bytes) -> None:
        """Compares digests, because the difference of two such bodies would take minutes to print."""
        self.assertEqual([mac(SECRET, request.body) for request in self.dispatch()], [mac(SECRET, body) for body in bodies])

    def assertParked(self, reason: str) -> None:
        findings = json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"]
        self.assertEqual([(f["severity"], reason in str(f)) for f in findings if f["code"] == "events_dead"], [("warning", True)])


class Values(Case):
    def test_the_limit(self) -> None:
        self.configure()
        within, past = compact(event(VALUES, id="within")), compact(event(id="past"))
        for word in "accepted", "duplicate":
            self.post(within, word)
            self.post(past, word)
        self.assertEqual(self.db.sql("SELECT event_id, event_type, payload ? 'items', payload ->> 'data' = convert_from(raw_body, 'UTF8') IS TRUE"
                                     " FROM webhook_inbox ORDER BY 1"), [("past", "order.paid", "f", "t"), ("within", "order.paid", "t", "f")])
        self.assertForwarded(within, past)
        self.assertEqual(self.app.requests[-1].headers["X-Sig"], mac(SECRET, past).hex())
        self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, 0])

    def test_no_handler_gets_it_even_after_a_retry(self) -> None:
        self.db.sql("CREATE TABLE seen (id text); CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (1)';"
                    "INSERT INTO webhook_handlers VALUES ('hmac', '*', 'f(jsonb)')")
        self.configure()
        body = compact(event())
        self.post(body, "parked")
        self.assertForwarded(body)
        self.cli("retry", "e1", "--yes")
        self.drain_queue()
        self.assertParked("too many values")
        self.assertEqual((self.db.count("seen"), len(self.app.requests)), (0, 1))

    def test_without_a_forward_it_is_parked(self) -> None:
        self.configure(forwards=False)
        self.post(compact(event()), "parked")
        self.assertParked("too many values")

    def test_in_every_mode(self) -> None:
        self.db.sql("CREATE TABLE seen (id text); CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (1)';"
                    "INSERT INTO webhook_handlers VALUES ('hmac', '*', 'f(jsonb)')")
        for mode in "sync", "both", "async":
            self.configure(forwards=False, mode=mode)
            for word in "parked", "duplicate":
                self.post(compact(event(id=mode)), word)
        self.drain_queue()
        self.assertEqual((self.db.count("seen"), self.db.count("webhook_inbox", "is_parked")), (0, 3))

    def test_it_is_parked_if_a_filter_cannot_read_it(self) -> None:
        self.configure(SIGNED + "forward = all\nforward = paid\n[forward all]\nurl = {0}/all\n"
                       "[forward paid]\nurl = {0}/paid\nwhen = body:status paid".format(self.app.url), forwards=False)
        self.post(compact(event(10, id="small", status="paid")), "accepted")
        self.post(compact(event(status="paid")), "parked")
        self.assertParked("too many values")

    def test_a_state_that_returns_is_new(self) -> None:
        self.configure(SIGNED.replace("body:id", "digest") + "recurring = *\nobject = body:id")
        on, off = compact(event(state="on")), compact({"id": "e1", "type": "order.paid", "state": "off"})
        for body, word in (on, "accepted"), (on, "duplicate"), (off, "accepted"), (on, "accepted"):
            self.post(body, word)

    def test_stripes_fields_and_the_reply_are_read(self) -> None:
        self.configure("provider = stripe\nreply = got {body:id}")
        body = compact(event(livemode=True, account="acct_1"))
        answer = hook.cgi(self.env, hook.signed(body, SECRET, path="/e"), body)
        self.assertEqual((answer.status, answer.body.strip()), (200, b"got e1"))
        self.assertEqual(self.db.sql("SELECT livemode, account FROM webhook_inbox"), [("t", "acct_1")])
        self.assertForwarded(body)

    def test_a_secret_in_the_body_is_masked_and_restored(self) -> None:
        self.configure("provider = hmac\nid = body:id\ntype = body:type\nsigned = none\nsignature = body:token")
        body = compact(event(token=SECRET))
        self.post(body, "accepted")
        self.assertEqual(self.db.count("webhook_inbox", "concat(payload, request, encode(raw_body, 'escape')) LIKE '%%%s%%'" % SECRET), 0)
        self.assertForwarded(body)

    def test_json_in_a_form_and_in_an_encoded_member(self) -> None:
        self.configure(SIGNED + "form = payload\ndecode = json:inner")
        form = b"payload=" + urllib.parse.quote_from_bytes(compact(event()), ",").encode()
        encoded = compact({"id": "e2", "type": "order.paid", "inner": compact(event()).decode()})
        self.post(form, "accepted", CONTENT_TYPE=FORM)
        self.post(encoded, "accepted")
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE payload ? 'datacontenttype' ORDER BY 1"), [("e1",), ("e2",)])
        self.assertForwarded(form, encoded)

    def test_a_form_with_too_many_fields(self) -> None:
        self.configure(SIGNED + "form = fields")
        form = b"id=e1&type=order.paid" + b"&a=1" * (FIELDS - 1)
        multipart = b'--x\r\nContent-Disposition: form-data; name="a"\r\n\r\n1\r\n' * (FIELDS + 1) + b"--x--\r\n"
        for word in "parked", "duplicate":
            self.post(form, word, CONTENT_TYPE=FORM)
            self.post(multipart, word, CONTENT_TYPE="multipart/form-data; boundary=x")
        self.assertForwarded(form, multipart)
        self.assertParked("too many values")

    def test_the_spool(self) -> None:
        spool, body = "spool = %s/spool" % self.dir, compact(event())
        self.configure(top=spool, database="host=" + hook.NOWHERE)
        self.post(body, "spooled")
        self.configure(top=spool)
        self.drain_queue()
        self.assertEqual(self.db.sql("SELECT event_id, payload ? 'items' FROM webhook_inbox"), [("e1", "f")])
        self.post(body, "duplicate")
        self.assertEqual(([request.body == body for request in self.app.requests], self.db.count("webhook_variants")), ([True], 0))

    def test_commands_read_it(self) -> None:
        self.configure()
        self.post(compact(event(customer="cus_123", email="zoe@example.com")), "accepted")
        self.drain_queue()
        self.assertIn("cus_123", self.cli("show", "e1"))
        self.assertIn("cus_123", json.loads(self.cli("export", "--payloads"))["payload"]["data"])
        for word in "cus_123", "zoe@example.com":
            self.assertEqual([row["event_id"] for row in json.loads(self.cli("find", word, "--json"))], ["e1"])
        self.cli("erase", "--yes", "zoe@example.com")
        self.assertEqual(self.db.sql("SELECT payload, raw_body IS NULL FROM webhook_inbox"), [("{}", "t")])

    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer has its own allocator")
    def test_memory_follows_the_size(self) -> None:
        """As jsonb, this body would take PostgreSQL over 200 times its size."""
        self.configure()
        responder, body = self.responder(), compact(event(2 * VALUES, filler={}))
        self.assertAnswer(responder.request(*self.request(body)), 200, "accepted")
        backends = self.db.sql("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
        self.assertNotEqual(backends, [])
        for pid in responder.pid, *(int(row[0]) for row in backends):
            with open("/proc/%d/status" % pid) as status:
                self.assertLess(int(re.findall(r"VmHWM:\s*(\d+)", status.read())[0]) << 10, 40 * len(body))


class Lists(Case):
    def test_too_many_events(self) -> None:
        """The second list has the same id of its own, and nearly the same events."""
        self.configure(LIST)
        bodies = [b'{"id":"batch","type":"batch",' + events(first=first)[1:] for first in (0, 1)]
        for word in "parked", "duplicate":
            for body in bodies:
                self.post(body, word)
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_variants"), [2, 0])
        self.assertForwarded(*bodies)
        self.assertParked("too many events")

    @hook.slow
    def test_the_longest_list_is_split(self) -> None:
        self.configure(LIST, forwards=False)
        self.post(events(EVENTS), "ignored")
        self.assertEqual(self.db.count("webhook_inbox"), EVENTS)

    def test_the_values_of_all_events_count(self) -> None:
        self.configure(LIST + "decode = json:inner")
        half = event(VALUES // 2)
        bodies = [compact({"events": [half, {**half, "id": "e2"}]}),
                  compact({"events": [{"id": name, "inner": compact(half).decode()} for name in "ab"]})]
        for body in bodies:
            self.post(body, "parked")
        self.assertEqual(self.db.count("webhook_inbox", "park_reason LIKE '%stored whole%'"), 2)
        self.assertForwarded(*bodies)

    def test_a_single_event_keeps_its_id(self) -> None:
        self.configure(LIST)
        body = compact({"events": [event()], "more": False})
        for word in "accepted", "duplicate":
            self.post(body, word)
        self.assertEqual(self.receipts(), [("e1", "order.paid", "2")])
        self.assertForwarded(body)

    def test_a_list_that_begins_with_a_known_event_is_new(self) -> None:
        self.configure(LIST)
        self.post(events(1), "accepted")
        self.post(events(), "parked")
        self.assertForwarded(events(1), events())

    def test_a_list_whose_first_and_last_events_are_known_is_a_duplicate(self) -> None:
        self.configure(LIST)
        self.post(events(2), "accepted")
        self.post(compact({"events": [event(VALUES // 2, id=name) for name in ("e0", "e1")]}), "duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "outbox"), [2, 2])

    def test_elements_with_secrets_of_their_own(self) -> None:
        """The list goes through the spool, because a busy machine cannot store it within a request's five seconds."""
        keys, spool = "provider = microsoft-graph\nspool = on", "spool = %s/spool" % self.dir
        self.configure(keys, spool, secret=ONE, database="host=" + hook.NOWHERE)
        good = [notification(n) for n in range(EVENTS + 1)]
        self.post(compact({"value": [notification("intruder", "forged"), *good]}), "spooled")
        self.configure(keys, spool, secret=ONE)
        self.drain_queue()
        self.assertEqual(self.db.count("webhook_inbox", "is_parked AND payload::text NOT LIKE ALL ('{%%intruder%%,%%%s%%}')" % ONE), 1)
        self.assertEqual([json.loads(request.body) == {"value": good} for request in self.app.requests], [True])


@hook.slow
class Upgrade(Case):
    """Guarantee 10: release 1.11.0 had no limits, and what it has stored stays a duplicate."""

    def post_old(self, body: bytes, word: str) -> None:
        self.assertAnswer(releases.Release(self, "v50-1.11.0", part=word).cgi(*self.request(body)), 200, word)

    def post_before_upgrade(self, keys: str, body: bytes) -> None:
        self.db = releases.database(self, 50)
        self.configure(keys)
        self.post_old(body, "accepted")
        self.hookonce("migrate")

    def test_an_event(self) -> None:
        body = compact(event())
        self.post_before_upgrade(SIGNED, body)
        self.post(body, "duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_variants", "webhook_reviews"), [1, 0, 0])
        self.assertForwarded(body)

    def test_an_event_under_its_previous_id(self) -> None:
        body = compact(event(number="n1"))
        self.post_before_upgrade(SIGNED, body)
        self.configure(SIGNED.replace("id = body:id", "id = body:number\nprevious_id = body:id"))
        self.post(body, "duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_variants"), [1, 0])

    def test_an_event_that_it_has_spooled(self) -> None:
        spool, body = "spool = %s/spool" % self.dir, compact(event())
        self.configure(top=spool, database="host=" + hook.NOWHERE)
        self.post_old(body, "spooled")
        self.configure(top=spool)
        self.drain_queue()
        self.assertEqual(self.db.sql("SELECT event_id, payload ? 'items' FROM webhook_inbox"), [("e1", "f")])
        self.assertEqual([request.body == body for request in self.app.requests], [True])

    def test_a_list_also_through_the_spool(self) -> None:
        body = compact({"events": [event(VALUES // 2, id=name) for name in "ab"]})
        self.post_before_upgrade(LIST, body)
        self.post(body, "duplicate")
        spool = "spool = %s/spool" % self.dir
        self.configure(LIST, spool, database="host=" + hook.NOWHERE)
        self.post(body, "spooled")
        self.configure(LIST, spool)
        self.drain_queue()
        self.assertEqual((self.receipts(), len(self.app.requests)), ([("a", "order.paid", "3"), ("b", "order.paid", "1")], 2))
        self.assertEqual(self.db.sql("SELECT deliveries FROM webhook_variants"), [("2",)])
