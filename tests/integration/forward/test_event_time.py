"""latest = on never discards the newer state: the provider's time decides, and equal times prove nothing."""
import itertools
import json
import shutil
import tempfile
import time

import guides
import hook
import presets
import releases
import simulated_time
from forward_case import STRIPE, Forward, event
from receiver import Receiver
from scheme_case import b64, mac

LATEST = "order = all", "latest = on"
NOW = int(time.time())


class Case(Forward):
    def arrive(self, name, seconds_ago=None, **members):
        self.deliver(event(name, **members, **({} if seconds_ago is None else {"created": NOW - seconds_ago})))

    def store(self, name, created, arrived=None, **rule):
        """Stores and forwards an event as a responder does."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, request)"
                    " VALUES ('stripe', 'billing', '{0}', 't', '{1}', now(), '{2}');"
                    "SELECT hookonce_forward('stripe', 'billing', '{{{0}}}', '{3}')".format(
                        name, json.dumps({"created": created, "object": name[0]}), json.dumps({"arrived_us": arrived * 10 ** 6} if arrived else {}),
                        json.dumps([{"sink": "app", "order": "body:object", "latest": True, **rule}])))

    def unsent(self):
        self.db.place()
        return self.forwards("published_at IS NULL")


class Rule(Case):
    def test_any_order_of_storing_and_arrival(self):
        """Each object gets three events, of which the last two share the newest time."""
        times, expected = (NOW - 30, NOW - 20, NOW - 20), []
        orders = list(itertools.permutations(range(3)))
        for n, (stored, arrivals) in enumerate(itertools.product(orders, orders)):
            name = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJ"[n] + "%d"
            for i in stored:
                self.store(name % i, times[i], NOW - 10 + arrivals[i], time="body:created")
            expected.append([name % i for i in sorted((1, 2), key=arrivals.__getitem__)])
        self.assertCountEqual(self.unsent(), sum(expected, []))
        self.forward("order = body:object", "latest = on")
        sent = self.sent()
        self.assertEqual([[name for name in sent if name[0] == names[0][0]] for names in expected], expected, "ties go by arrival")

    def test_resend_of_a_tie_goes_by_arrival(self):
        self.forward(*LATEST)
        for name in "first", "second":
            self.arrive(name, 60)
        self.assertEqual(self.sent(), ["first", "second"])
        self.assertIn("1 requeued", self.cli("forward", "replay", "--forward", "app", "--since", "1h", "--yes"))
        self.assertEqual(self.sent(), ["second"])

    def test_an_earlier_event_goes_first_after_a_crash(self):
        for retried in False, True:
            name = "ab"[retried] + "%d"
            self.store(name % 2, NOW, NOW - 5, latest=False)
            self.db.place()
            self.db.set_state("sending")
            self.store(name % 1, NOW, NOW - 10, latest=False)
            self.db.place()
            self.db.sql("UPDATE hookonce_queue SET available_at = now()")
            self.forward("order = body:object")
            if retried:
                self.cli("retry", "--yes", name % 2)
            self.assertEqual(self.sent(), [name % 1, name % 2])

    def test_replay_by_sql_keeps_the_rule(self):
        self.forward(*LATEST)
        for name, seconds_ago in ("older", 120), ("newer", 60):
            self.arrive(name, seconds_ago)
            self.assertEqual(self.sent(), [name])
        self.db.sql("UPDATE outbox SET published_at = NULL, delivered_to = NULL")
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), (["newer"], ["older"]))

    def test_forwards_of_version_44_come_under_the_next_rule(self):
        self.forward("order = all")
        self.arrive("old", 90)
        self.db.sql("UPDATE hookonce_arrivals SET order_place = NULL")
        self.arrive("plain", 80)
        self.forward(*LATEST)
        self.arrive("new", 70)
        self.assertEqual(self.sent(), ["old", "plain", "new"])

    def test_another_order_discards_nothing(self):
        """Neither in the backlog nor in a resend, and not even if the two keys have the same value."""
        self.forward("order = all")
        for name in "12":
            self.arrive(name, 90 - int(name), thing=name)
        self.forward("order = body:customer", "latest = on")
        self.arrive("3", 60, customer=7)
        self.arrive("4", 20, customer=8)
        self.forward("order = body:thing", "latest = on")
        self.arrive("5", 30, thing=7)
        self.arrive("6", 30, thing=8)  # older than 4, whose key was 8 under the other order
        self.assertCountEqual(self.sent(), "123456")
        self.cli("forward", "replay", "--forward", "app", "--since", "1h", "--yes")
        self.assertCountEqual(self.sent(), "123456")

    @hook.long
    def test_removing_the_key_stops_discarding(self):
        self.forward(*LATEST)
        self.arrive("1", 120)
        self.forward("order = all")
        self.arrive("2", 60)
        self.assertEqual(self.sent(), ["1", "2"])
        self.cli("forward", "replay", "--forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.sent(), ["1", "2"])

    @hook.long
    def test_waiting_time_is_inherited(self):
        self.forward(*LATEST)
        self.app.answer = lambda request: 500
        for n in range(4):
            self.arrive(str(n), 60 - n)
            self.dispatch("--max-attempts", "1" if n == 1 else "100")
            simulated_time.age(self.db, 4 * simulated_time.MINUTE)
        for name in "last", "tie":
            self.arrive(name, 0)
        self.assertEqual(self.unsent(), ["last", "tie"])
        self.assertGreaterEqual(float(self.db.one("SELECT extract(epoch FROM now() - waits_since) FROM hookonce_unsent WHERE event_id = 'last'")), 16 * 60)
        self.assertNotEqual(self.hookonce("status", "--check", code=None).returncode, 0)

    def test_older_event_after_the_newer_one_was_delivered(self):
        self.forward(*LATEST)
        self.arrive("newer", 60)
        self.assertEqual(self.sent(), ["newer"])
        self.arrive("older", 120)
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), ([], ["older"]))

    @hook.long
    def test_only_a_typed_id_overrules(self):
        self.forward(*LATEST)
        self.arrive("newer", 60)
        for name, command in ("older", ("retry", "--ignored")), ("oldest", ("forward", "retry", "--state", "skipped")):
            self.arrive(name, 120)
            self.dispatch()
            given = name if command[0] == "retry" else self.db.message("idempotency_key", "source_event_id = '%s'" % name)
            piped = self.hookonce(*command, "--yes", "-", code=None, input=given)
            self.assertEqual((self.sent(), "1 excluded: superseded" in piped.stderr), ([], True), piped)
            typed = self.hookonce(*command, "--yes", given, code=None)
            self.assertEqual((self.sent(), "1 superseded by a newer event, and sent all the same" in typed.stderr), ([name], True), typed)

    def test_event_without_a_usable_time_supersedes_only_its_like(self):
        for created, name in zip((None, "soon", 0, NOW + 3600, [NOW]), "abcde"):
            for i, value in enumerate((NOW - 20, created, created, NOW - 10)):
                self.store(name + str(i), value, time="body:created")
        self.assertEqual(self.unsent(), [name + i for name in "abcde" for i in "23"])
        self.store("a4", None, time="body:created")
        self.forward("order = body:object", "latest = on")
        self.assertEqual([name for name in self.sent() if name[0] == "a"], ["a3", "a4"])

    def test_forwards_whose_rule_was_not_stored(self):
        """1.3.0 has noted no rule for these. Migration 047 gives them that of the next event of their object."""
        self.db = releases.database(self, 46)
        for name, seconds_ago in ("a1", 20), ("b0", 30), ("c0", 30), ("c1", 20):
            self.store(name, NOW - seconds_ago, latest=False)
        self.db.sql("UPDATE hookonce_arrivals SET order_place = NULL")
        self.store("a0", NOW - 30, time="body:created")
        self.store("b1", NOW - 20, time="body:created")
        self.store("d0", NOW - 30, latest=False)  # its rule is known: off
        self.store("d1", NOW - 20, time="body:created")
        self.assertIn("upgraded from version 46", self.cli("migrate", "--database", self.db.url))
        self.assertEqual(self.unsent(), ["a1", "c0", "c1", "b1", "d0", "d1"])

    def test_event_that_was_superseded_by_arrival_supersedes_nothing(self):
        """The route would otherwise get none of them."""
        self.store("a2", NOW - 10, time="off")
        self.store("a1", NOW - 30, time="off")
        self.assertEqual(self.unsent(), ["a1"])
        self.store("a0", NOW - 20, time="body:created")
        self.assertIn("a0", self.unsent())

    @hook.slow
    def test_turned_on_with_a_backlog(self):
        """The backlog is kept, but counts against an older event."""
        self.forward("order = all")
        for name, seconds_ago in ("0", 180), ("2", 60):
            self.arrive(name, seconds_ago)
        self.forward(*LATEST)
        self.arrive("1", 120)
        self.assertEqual(self.sent(), ["0", "2"])

    @hook.slow
    def test_changed_key(self):
        """Times from two places are never compared, and each forward keeps its rule."""
        self.forward(*LATEST, endpoint="event_time = body:sent")
        self.arrive("1", 300, sent=NOW)
        self.forward(*LATEST)
        self.arrive("2", 200, sent=NOW - 100)
        self.arrive("0", 400, sent=NOW)
        self.assertEqual(self.unsent(), ["1", "2"])
        self.forward(*LATEST, endpoint="event_time = off")
        self.arrive("last", 500)
        self.assertEqual(self.sent(), ["1", "2", "last"])

    @hook.slow
    def test_order_alone_goes_by_arrival(self):
        self.forward("order = all")
        self.arrive("newer", 60)
        self.arrive("older", 120)
        self.assertEqual(self.sent(), ["newer", "older"])


@hook.slow
class Sources(Case):
    def test_reconcile_after_a_retry_of_an_older_event(self):
        missed = json.loads(event("cancelled", object="event", created=NOW - 1800))
        api = Receiver(lambda r: (200, {}, json.dumps({"data": [missed], "has_more": False}).encode()) if "/v1/" in r.path else 403)
        self.addCleanup(api.close)
        self.forward(*LATEST, endpoint="api = %s\napi_key = rk_live_1" % api.url)
        self.arrive("active", 3600)
        self.cli("reconcile", "billing", "--since", "1d", "--type", "order.paid")
        self.assertEqual(self.sent(), ["cancelled"])

    def test_spool(self):
        directory = tempfile.mkdtemp(dir="/var/tmp")
        self.addCleanup(shutil.rmtree, directory, True)
        url, self.db.url = self.db.url, "host=%s dbname=none" % hook.NOWHERE
        self.forward(*LATEST, top="spool = " + directory)
        self.deliver(event("newer", created=NOW - 60), "spooled")
        self.db.url = url
        self.forward(*LATEST)
        self.arrive("older", 120)
        self.forward(*LATEST, top="spool = " + directory)
        self.drain_queue()
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests], ["newer"])

    def test_backfill(self):
        self.write_conf(STRIPE)
        for name, members in ("newer", {"created": NOW - 60}), ("older", {"created": NOW - 120}), ("timeless", {}):
            self.deliver(event(name, **members), "ignored")
        self.forward(*LATEST)
        self.assertIn("1 excluded: superseded", self.cli("forward", "app", "--since", "1h", "--yes"))
        self.assertEqual(self.sent(), ["newer", "timeless"])

    def test_resend(self):
        self.forward(*LATEST, endpoint="event_time = off")
        for name, seconds_ago in ("1", 60), ("0", 120):
            self.arrive(name, seconds_ago)
            self.assertEqual(self.sent(), [name])
        self.forward(*LATEST)
        self.cli("forward", "replay", "--forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.sent(), ["1"])

    def test_header_is_kept_without_context(self):
        self.write_conf("[endpoint shop]\npath = /shop\nprovider = shopify\nsecret = k\ncontext = off\nforward = %s\n%s\n"
                        % (self.app.url, "\n".join(LATEST)))
        for name, fraction in ("newer", "200000000"), ("older", "100000000"):
            body = json.dumps({"note": name}).encode()
            headers = {"X-Shopify-Hmac-Sha256": b64(mac("k", body)), "X-Shopify-Topic": "orders/updated", "X-Shopify-Webhook-Id": name,
                       "X-Shopify-Triggered-At": "2025-01-01T00:00:00.%sZ" % fraction}
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/shop", headers=headers), body), 200, "accepted")
        self.assertEqual([json.loads(request.body)["note"] for request in self.dispatch()], ["newer"])

    def test_elements_of_a_list(self):
        self.write_conf("[endpoint crm]\npath = /c\nprovider = hmac\nsecret = k\nheader = X-Sign\neach = body:events\nid = body:id\n"
                        "type = is:change\nevent_time = body:at\nforward = %s\n%s\n" % (self.app.url, "\n".join(LATEST)))
        body = json.dumps({"events": [{"id": str(n), "at": NOW * 1000 - n} for n in (*range(30, 0, -1), *range(31, 60))]}).encode()
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/c", headers={"X-Sign": mac("k", body).hex()}), body), 200)
        self.assertEqual(self.sent(), ["1"])


class Operator(Case):
    def test_send_a_superseded_event(self):
        self.forward(*LATEST)
        self.arrive("newer", 60)
        self.arrive("older", 120)
        self.db.place()
        self.assertIn("hookonce retry --ignored older", self.cli("show", "older"))
        self.cli("forward", "replay", "--state", "skipped", "--forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.unsent(), ["newer"])
        self.cli("retry", "--ignored", "older", "--yes")
        self.arrive("oldest", 180)
        self.assertEqual(self.sent(), ["older", "newer"])

    @hook.slow
    def test_by_message_id_after_the_newer_one(self):
        """A failure does not end the operator's choice, but a newer event does."""
        self.forward(*LATEST)
        self.arrive("older", 120)
        self.arrive("newer", 60)
        self.assertEqual(self.sent(), ["newer"])
        self.cli("forward", "replay", "--state", "skipped", "webhook:older:stripe:billing:to:app", "--yes")
        self.app.answer = lambda request: 500
        self.assertEqual((self.sent(), self.unsent()), (["older"], ["older"]))
        self.arrive("newest", 30)
        self.assertEqual(self.unsent(), ["newest"])


class Times(Case):
    def read(self, place, payload, request=None):
        return self.db.one("SELECT coalesce(hookonce_event_time('%s', $json$%s$json$, '%s', now()), -1)"
                           % (place, json.dumps(payload), json.dumps(request)))

    def test_forms(self):
        at = 1735689600 * 10 ** 6
        readable = [(1735689600, 0), ("1735689600", 0), (1735689600.25, 250000), (1735689600250, 250000), (1735689600000007, 7),
                    (1735689600000007000, 7), ("2025-01-01T00:00:00Z", 0), ("2025-01-01t00:00:00.000007000z", 7),
                    ("2025-01-01T05:30:00+05:30", 0), ("2024-12-31T19:00:00.250-0500", 250000), ("2025-01-01 00:00:00 UTC", 0),
                    ("2025-01-01 01:00:00 +0100", 0), ("2025-01-01 00:00:00+00", 0), ("Wed, 01 Jan 2025 00:00:00 GMT", 0)]
        unreadable = [None, True, "", 0, 7, -1735689600, 17356896000, 9999999999, 1e300, "1" * 5000, "NaN", "now", "infinity", {}, [1735689600],
                      "2025-01-01", "2025-01-01T00:00:00", "2025-02-30T00:00:00Z", "2025-01-01T00:00:00+99:00", "01 Abc 2025 00:00:00 GMT",
                      "0001-01-01T00:00:00Z", "0000-00-00T00:00:00Z", "1970-01-01T00:00:00Z", "9999-12-31T23:59:59Z", "2025-01-01T00:00:00 EST"]
        self.db.sql("SET timezone = 'Asia/Tokyo'; SET datestyle = 'German, DMY'")
        for value, expected in [(value, at + us) for value, us in readable] + [(value, -1) for value in unreadable]:
            with self.subTest(value):
                self.assertEqual(int(self.read("body:at", {"at": value})), expected)
        self.assertEqual(int(self.read("body:atUtc", {"atUtc": "2025-01-01T00:00:00"})), at)

    @hook.slow
    def test_every_sample_has_the_time_that_its_preset_names(self):
        rows = [row for row in guides.providers() if row.get("event_time")]
        self.assertLessEqual({"stripe", "shopify", "paddle"}, {row["provider"] for row in rows})
        for row in rows:
            provider, place = row["provider"], row["event_time"].lower() if row["event_time"].startswith("header:") else row["event_time"]
            for kind in presets.run("trigger", provider)[1].splitlines():
                with self.subTest((provider, kind)):
                    began, payload, request = int(time.time()), *self.sample(row, kind)
                    if (provider, kind[:3]) != ("wix", "App"):  # Wix's older events have no time
                        self.assertGreaterEqual(int(self.read(place, payload, request)), (began - 1) * 10 ** 6)

    def sample(self, row, kind):
        """Returns the payload and the request context of a sample's receipt."""
        if row["event_time"].startswith("header:"):
            presets.run("trigger", row["provider"], kind, "--secret", "k", "--url", self.app.url)
            return {}, {"headers": {name.lower(): value for name, value in self.app.requests[-1].headers.items()}}
        return json.loads(presets.run("trigger", "--print", row["provider"], kind)[1]), None

    @hook.slow
    def test_path_without_a_readable_time_is_reported(self):
        self.forward(*LATEST, endpoint="event_time = body:local")
        for name in "123":
            self.arrive(name, 60, local="2025-01-01 12:00:00")
        self.dispatch()
        self.assertIn("local of the key event_time has found no readable time", self.hookonce("causes", code=None).stdout)
        self.forward(*LATEST, endpoint="event_time = body:created")
        self.assertNotIn("event_time", self.hookonce("causes", code=None).stdout)


class Warnings(Case):
    def warnings(self, provider, *keys):
        self.write_conf("[endpoint e]\npath = /e\nprovider = %s\nsecret = whsec_k\nforward = %s\nlatest = on\n%s\n" % (provider, self.app.url, "\n".join(keys)))
        text = self.cli("config")
        return [word for word in ("has no order", "across event types", "has no event time", "unconfirmed event time") if word in text]

    def test_config(self):
        self.assertEqual(self.warnings("github"), ["has no order", "across event types", "has no event time"])
        self.assertEqual(self.warnings("github", "order = all", "event_type = push", "event_time = off"), [])
        self.assertEqual(self.warnings("github", "order = all", "event_type = push", "event_time = body:repository.pushed_at"), [])
        for types in "a, b", "a.*":
            self.assertEqual(self.warnings("stripe", "order = body:id", "event_type = " + types), ["across event types"])
        for value in "created", "body:", "body:a b", "all":
            self.assertIn("event_time must be body:PATH", self.refused(STRIPE + "event_time = %s\n" % value))

    @hook.slow
    def test_doctor(self):
        self.warnings("github")
        self.assertRegex(" ".join(self.hookonce("doctor", code=None).stdout.split()), "has no order.*across event types.*has no event time")

    def test_unconfirmed_time(self):
        keys = "order = all", "event_type = invoice.issued"
        self.assertEqual(self.warnings("orb", *keys), ["unconfirmed event time"])
        for place in "body:created_at", "off":
            self.assertEqual(self.warnings("orb", *keys, "event_time = " + place), [])
        self.assertEqual(self.warnings("razorpay", "order = body:payload.payment_link.entity.id", "event_type = payment_link.paid"), [])
        self.write_conf(presets.section("orb", more="forward = %s\norder = all\n" % self.app.url))
        self.assertNotIn("unconfirmed", self.cli("config"))

    @hook.long
    def test_every_preset_has_a_source_for_its_time_or_says_unconfirmed(self):
        for row in guides.providers():
            with self.subTest(row["provider"]):
                place, source = row["event_time"], row["event_time_source"]
                text = " ".join(presets.run("providers", row["provider"])[1].split())
                if place is None:
                    self.assertEqual((source, "Event time:" in text), (None, False))
                    continue
                self.assertIn("Event time: " + place + (", according to " + source if source else " (unconfirmed)"), text)
                self.assertRegex(source or "https://none", r"^https://\S+$")
                self.write_conf(presets.section(row["provider"], more="forward = %s\n%s\n" % (self.app.url, "\n".join(LATEST))))
                config = self.hookonce("config", code=None)
                if source is None:
                    self.assertIn("unconfirmed event time", config.stdout + config.stderr)
                else:
                    self.assertNotIn("unconfirmed", config.stdout + config.stderr)


class RazorpayLinks(Case):
    def changes(self, entity, *keys):
        """An object is paid an hour after it was partly paid, and the events arrive in reverse. Returns the types sent."""
        self.write_conf(presets.section("razorpay", more="forward = %s\nlatest = on\norder = body:payload.%s.entity.id\n%s" % (
            self.app.url, entity, "".join(key + "\n" for key in keys))))
        for state, changed in ("paid", NOW - 60), ("partially_paid", NOW - 3660):
            body = json.dumps({"event": state, "created_at": NOW - 7200 if entity == "payment_link" else changed, "noted": 2 * NOW - 7200 - changed,
                               "payload": {entity: {"entity": {"id": "x", **({"updated_at": changed} if entity == "payment_link" else {})}}}}).encode()
            headers = {"X-Razorpay-Event-Id": state, "X-Razorpay-Signature": mac(presets.secret_of("razorpay"), body).hex()}
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/razorpay", headers=headers), body), 200, "accepted")
        self.dispatch()
        return [json.loads(request.body)["event"] for request in self.app.requests]

    def test_link_goes_by_its_last_change(self):
        self.assertEqual(self.changes("payment_link"), ["paid"])

    def test_other_objects_go_by_the_event(self):
        self.assertEqual(self.changes("invoice"), ["paid"])

    def test_own_event_time_wins(self):
        self.assertEqual(self.changes("payment_link", "event_time = body:noted"), ["partially_paid"])
