"""The tables under "Undelivered events" in Troubleshooting. Each row has the test of its name, which shows that the route gets nothing,
that the operator sees it where the row says, and that the row's remedy delivers the event once."""
import glob
import json
import os
import re
import shutil
import tempfile
import time
import unittest

import guides
import hook
from forward_case import STRIPE, Forward, event
from receiver import Receiver
from scheme_case import mac

ACME = "[endpoint billing]\npath = %s\nprovider = hmac\nsender = acme\nsecret = k\nheader = X-Sign\ntype = body:type\n" % hook.PATH
NOW = int(time.time())


def table():
    """Maps the test name of each row to the code spans in its columns "Where it shows" and "What to do"."""
    rows = {}
    for row in re.findall(r"^\| (?!Case )(.*) \|$", guides.read("troubleshooting").partition("## Undelivered events")[2], re.M):
        case, *cells = row.split(" | ")
        rows["test_" + re.sub(r"\W", "_", case.partition(":")[0].lower())] = [set(re.findall(r"`(.*?)`", cell)) for cell in cells]
    return rows


class Table(unittest.TestCase):
    def test_each_row_has_a_test(self):
        self.assertCountEqual(table(), [name for name in vars(Rows) if name.startswith("test_")])


@hook.slow
class Rows(Forward):
    def setUp(self):
        super().setUp()
        self.shown, self.undone, self.applied, self.listed = set(), set(), [], []
        self.api = Receiver(lambda r: (200, {}, json.dumps({"data": self.listed, "has_more": False}).encode()) if "/v1/" in r.path else 403)
        self.addCleanup(self.api.close)
        self.api_keys = "api = %s\napi_key = rk_live_1\n" % self.api.url
        self.app.answer = self.route
        self.forward()

    def route(self, request):
        self.applied.append(request.headers["Hookonce-Event-Id"])
        return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b""

    def assertRow(self):
        """The test has used exactly the commands and terms that its row names."""
        self.assertEqual([self.shown, self.undone], table()[self._testMethodName])

    def assertApplied(self, *ids):
        """What the route has applied since the last call. Failed forwards get another attempt first."""
        self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE available_at BETWEEN now() AND now() + interval '1 hour'")
        self.drain_queue()
        self.assertEqual(self.applied, list(ids))
        self.applied.clear()

    def shows(self, command, *args, term=None, text="", code=0):
        run = self.hookonce(*command.split(), *args, code=code)
        for expected in term or "", text:
            self.assertIn(expected, run.stdout)
        self.shown |= {command, term} - {None}
        return run.stdout

    def undo(self, command, *args, event_id=None):
        self.undone.add(command)
        return self.cli(*[{"ID": event_id, "NAME": "app"}.get(word, word) for word in command.split()], *args)

    def backfill(self):
        self.undo("forward NAME --since", "1h", "--yes")

    def reconcile(self):
        self.undo("reconcile", "billing", "--since", "1d", "--type", "order.paid")

    def created(self, event_id):
        """An event that the provider's API lists."""
        body = event(event_id, object="event", created=NOW - 60)
        self.listed.insert(0, json.loads(body))
        return body

    def spool(self):
        directory = tempfile.mkdtemp(dir="/var/tmp")  # /tmp may be a tmpfs
        self.addCleanup(shutil.rmtree, directory, True)
        return directory

    def connections(self, allowed):
        hook.server_session(self.db.server).run("ALTER DATABASE %s ALLOW_CONNECTIONS %s" % (self.db.name, allowed))

    def acme(self, *keys):
        self.write_conf(ACME + "\n".join(keys) + "\nforward = app\n" + self.sink("app"))

    def post(self, word, **members):
        body = json.dumps({"type": "opened", **members}).encode()
        answer = hook.cgi(self.env, hook.variables(body, headers={"X-Sign": mac("k", body).hex()}), body)
        self.assertAnswer(answer, 200, word)
        return answer

    def refuse(self, event_id, status, *args, **members):
        """Delivers an event, whose first attempt gets this status without an effect."""
        self.deliver(event(event_id, **members))
        self.app.answer = lambda request: status
        self.assertEqual(self.sent(*args), [event_id])
        self.app.answer = self.route

    def dead_letter(self, event_id, **members):
        self.refuse(event_id, 500, "--max-attempts", "1", **members)

    # Not stored

    def test_failed(self):
        self.db.sql("CREATE FUNCTION fail(event jsonb) RETURNS void LANGUAGE sql AS 'SELECT 1 / 0';"
                    "INSERT INTO webhook_handlers VALUES ('stripe', '*', 'fail(jsonb)')")
        self.forward(endpoint="mode = sync")
        self.assertAnswer(self.cgi(self.created("evt_handler")), 500)
        self.db.empty("webhook_handlers")
        self.connections(False)
        self.forward()
        self.assertAnswer(self.cgi(self.created("evt_no_spool")), 503)
        self.forward(top="spool = %s\nspool_max_files = 1" % self.spool(), endpoint=self.api_keys)
        self.deliver(event("evt_spooled"), "spooled")
        self.assertAnswer(self.cgi(self.created("evt_full_spool")), 503)
        self.connections(True)
        self.assertApplied("evt_spooled")
        self.deliver(event("evt_later"))  # saves the counts of the outage
        self.assertApplied("evt_later")
        causes = self.shows("causes", term="deliveries_failed")
        for listed in self.listed:
            self.assertIn(listed["id"], causes)
        self.reconcile()
        self.dispatch()
        self.assertCountEqual(self.applied, ["evt_handler", "evt_no_spool", "evt_full_spool"])
        self.assertRow()

    def test_misrouted(self):
        self.forward(endpoint=self.api_keys)
        self.assertAnswer(self.cgi(self.created("evt_1"), path="/wrong"), 404)
        self.assertApplied()
        self.shows("causes", term="deliveries_misrouted", text="evt_1")
        self.reconcile()
        self.assertApplied("evt_1")
        self.assertRow()

    def test_malformed(self):
        self.assertAnswer(self.cgi(b'{"type": "order.paid"}'), 400, "no_event_id")
        self.assertApplied()
        self.shows("rejected", text="no_event_id")
        self.assertRow()

    def test_bad_spool_file(self):
        spool = self.spool()
        top = "spool = " + spool
        self.forward(top=top)
        self.connections(False)
        self.deliver(self.created("evt_corrupt"), "spooled")
        corrupt, = glob.glob(spool + "/new/*")
        os.truncate(corrupt, os.path.getsize(corrupt) // 2)
        self.deliver(event("evt_whole"), "spooled")
        self.connections(True)
        self.write_conf(top + "\n" + STRIPE.replace("endpoint billing", "endpoint other") + "forward = app\n" + self.sink("app"))
        self.assertApplied()
        self.shows("causes", term="spool_failing", text="2 in bad/")
        self.forward(top=top, endpoint=self.api_keys)
        for name in glob.glob(spool + "/bad/*"):
            shutil.move(name, spool + "/new/")
        self.undone.add("new/")
        self.assertApplied("evt_whole")
        self.reconcile()
        self.assertApplied("evt_corrupt")
        self.assertRow()

    def test_lost(self):
        backup = hook.Database()
        self.addCleanup(backup.close)
        self.deliver(self.created("evt_1"))
        self.db = backup
        self.forward(endpoint=self.api_keys)
        self.assertApplied()
        self.shows("reconcile --dry-run", "billing", "--since", "1d", "--type", "order.paid", text="evt_1", code=1)
        self.reconcile()
        self.assertApplied("evt_1")
        self.assertRow()

    def test_challenge(self):
        self.acme("id = digest", "challenge = body:challenge", "challenge_type = opened")
        self.assertIn('asked="opened"', self.post("ignored", challenge="c").log)
        self.shown.add("asked")
        self.assertApplied()
        self.assertEqual(self.receipts(), [])
        self.assertRow()

    # Stored without a forward

    def test_self_test(self):
        self.deliver(event("evt_1", "hookonce.selftest"), "ignored")
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertApplied()
        self.shows("list", term="hookonce.selftest")
        self.assertRow()

    def test_same_body(self):
        self.acme("id = digest")
        self.post("accepted")
        digest = self.receipts()[0][0]
        self.assertApplied(digest)
        self.post("duplicate")
        self.assertApplied()
        self.shows("show", digest, term="redelivered")
        self.undo("retry --processed ID", "--yes", event_id=digest)
        self.assertApplied(digest)
        self.assertEqual(len({request.headers["Hookonce-Key"] for request in self.app.requests}), 2)
        self.acme("id = digest", "recurring = *", "duplicate_window = 1h")
        self.undone.update(("recurring", "duplicate_window"))
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '2 hours', last_delivery_at = now() - interval '2 hours'")
        self.post("accepted")
        self.assertApplied(digest + "~0000000002")
        self.assertRow()

    def test_variant(self):
        conflict, revision = event("evt_1", "order.refunded"), event("evt_1", amount=2)
        self.deliver(event("evt_1"))
        for body in conflict, revision:
            self.deliver(body, "duplicate")
        self.assertApplied("evt_1")
        self.shows("causes", term="variants_pending")
        for variant in json.loads(self.shows("variants --all", "--json")):
            self.assertIn(": accepted", self.undo("variants apply", str(variant["id"]), "--yes"))
        self.assertCountEqual([request.body for request in self.dispatch()], [conflict, revision])
        self.assertRow()

    def test_dropped_variant(self):
        self.acme("id = body:door")
        for n in range(18):
            self.post("duplicate" if n else "accepted", door="front", visit=str(n))
        self.assertApplied("front")
        self.shows("show", "front", term="dropped", text="dropped: 1 ")
        self.acme("id = body:visit")
        self.undone.add("id")
        self.post("accepted", door="front", visit="17")
        self.assertApplied("17")
        self.assertRow()

    def test_excluded(self):
        for name, key in ("livemode", "livemode = false"), ("account", "account = acct_other"):
            self.forward(endpoint=key)
            self.deliver(event(name), "ignored")
            self.assertApplied()
            self.shows("show", name, term="not for this endpoint", text="endpoint: " + name)
            self.forward()
            self.shows("causes", term="events_filtered")
            self.undo("retry --ignored", "--yes")
            self.assertApplied(name)
        self.assertRow()

    def test_unmatched(self):
        self.write_conf(STRIPE)
        self.deliver(event("early"), "ignored")
        for name, key in ("when", "when = body:id other"), ("type", "event_type = order.payd"):
            self.forward(key)
            self.deliver(event(name), "ignored")
        self.assertApplied()
        self.shows("causes", term="filter_unmatched")
        for name in "early", "type", "when":
            self.assertNotIn("forward to", self.shows("show", name, text="ignored"))
        self.forward()
        self.shows("causes", term="forward_missing")
        self.backfill()
        self.assertIn("forward to", self.cli("show", "early"))
        self.shown.add("forward to")
        self.dispatch()
        self.assertCountEqual(self.applied, ["early", "when", "type"])
        self.assertRow()

    # Waiting for an operator

    def test_dead_lettered(self):
        self.forward("once = on", "idempotency_window = 1d")
        self.dead_letter("attempts")
        self.refuse("unconfirmed", 200)
        self.hold_retries()
        self.refuse("window", 500)
        self.db.sql("UPDATE hookonce_queue SET first_sent_at = now() - interval '2 days'")
        self.assertApplied()
        self.shows("causes", term="messages_dead")
        self.assertEqual(len(json.loads(self.cli("list", "--state", "dead-lettered", "--json"))), 3)
        self.undo("retry", "--yes")
        self.dispatch()
        self.assertCountEqual(self.applied, ["attempts", "unconfirmed", "window"])
        self.assertRow()

    def test_blocked(self):
        self.forward("order = all")
        for command, expected in ("retry", ["retry", "after_retry"]), ("skip", ["after_skip"]):
            self.dead_letter(command)
            self.deliver(event("after_" + command))
            self.assertApplied()
            self.shows("forward list", term="blocked")
            self.undo(command, command, "--note", "decided", "--yes")
            self.assertApplied(*expected)
        self.assertRow()

    def test_paused(self):
        for command, name, finding in ("", "billing", "endpoint_paused"), ("forward ", "app", "sink_paused"):
            self.cli(*command.split(), "pause", name)
            self.deliver(event(name))
            self.assertApplied()
            self.shows("causes", term=finding)
            self.undo(command + "resume", name)
            self.assertApplied(name)
        self.assertRow()

    def test_gone(self):
        self.forward("order = all")
        self.refuse("evt_1", 410)
        self.deliver(event("evt_2"))
        self.assertApplied()
        self.shows("causes", term="sink_gone")
        self.undo("forward resume", "app")
        self.assertApplied("evt_1", "evt_2")
        self.assertRow()

    def test_removed(self):
        edits = {"removed": STRIPE, "renamed": STRIPE + "forward = shop\n" + self.sink("shop"),
                 "moved": STRIPE.replace("endpoint billing", "endpoint other") + "forward = app\n" + self.sink("app")}
        for name, text in edits.items():
            self.deliver(event(name))
            self.write_conf(text)
            self.assertApplied()
            self.shows("causes", term="forwards_orphaned")
            self.forward()
            self.assertApplied(name)
        self.assertRow()

    def test_removed_tenant(self):
        secret = self.dir + "/acme"
        with open(os.open(secret, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(hook.SECRET)
        self.write_conf("[endpoint shops]\npath = /{tenant}\nprovider = stripe\nsecret = file:%s/{tenant}\nforward = app\n%s"
                        % (self.dir, self.sink("app")))
        self.deliver(event("evt_1"), path="/acme")
        os.rename(secret, secret + ".old")
        self.assertEqual(self.sent("--max-attempts", "1"), [])
        self.shows("causes", term="tenant was removed")
        os.rename(secret + ".old", secret)
        self.undo("retry", "--yes")
        self.assertApplied("evt_1")
        self.assertRow()

    # Finished

    def test_skipped(self):
        self.dead_letter("dead")
        self.cli("skip", "dead", "--note", "by hand", "--yes")
        self.deliver(event("pending"))
        self.cli("forward", "skip", "--forward", "app", "--yes")
        self.forward("event_type = invoice.*")
        self.deliver(event("unmatched"), "ignored")
        self.cli("skip", "unmatched", "--state", "ignored", "--note", "unwanted", "--yes")
        self.forward()
        self.backfill()
        self.assertApplied()
        self.shows("log", text="by hand")
        for name, expected in ("dead", ["dead"]), ("pending", ["pending"]), ("unmatched", []):
            self.shows("show", name, term="skipped")
            self.undo("retry --ignored ID", "--yes", event_id=name)
            self.assertApplied(*expected)
        self.backfill()
        self.assertApplied("unmatched")
        self.assertRow()

    def test_superseded(self):
        self.forward("order = all", "latest = on")
        self.deliver(event("older", created=NOW - 120))
        self.deliver(event("newer", created=NOW - 60))
        self.assertApplied("newer")
        self.shows("show", "older", term="superseded")
        self.undo("retry --ignored ID", "--yes", event_id="older")
        self.assertApplied("older")
        self.assertRow()

    def test_false_success(self):
        """test_dead_lettered has the same response with once = on."""
        self.refuse("evt_1", 200)
        self.assertApplied()
        self.undo("retry --processed ID", "--yes", event_id="evt_1")
        self.assertApplied("evt_1")
        self.assertRow()

    def test_purged_or_erased(self):
        self.forward("event_type = invoice.*")
        self.deliver(event("unmatched"), "ignored")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '31 days'")
        self.forward()
        self.dead_letter("dead")
        self.cli("purge", "--dead-lettered", "0s")
        self.deliver(event("erased", email="a@example.org"))
        self.cli("erase", "a@example.org", "--unprocessed", "--yes")
        for name, members in ("unmatched", {}), ("dead", {}), ("erased", {"email": "a@example.org"}):
            self.shows("show", name, term="redacted")
            self.assertEqual(self.hookonce("retry", "--ignored", name, "--yes", code=None).returncode, 1)
            self.deliver(event(name, **members), "duplicate")
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertApplied()
        self.assertRegex(self.shows("log"), r"(?s)erase --unprocessed.*purge --dead-lettered")
        self.assertRow()
