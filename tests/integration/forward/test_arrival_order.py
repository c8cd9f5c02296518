"""order and latest go by the time at which an event arrived, however late it is stored."""
import json
import random
import shutil
import tempfile
import threading
import time

import hook
import postgres
from forward_case import STRIPE, Forward, event
from receiver import Receiver

RULES = '[{"sink": "app", "order": "all"}]'
LATEST_RULES = '[{"sink": "app", "order": "all", "latest": true, "time": "off"}]'


class Case(Forward):
    def spool(self, *names, keys):
        """Spools events during an outage, and then configures the database again."""
        directory = tempfile.mkdtemp(dir="/var/tmp")
        self.addCleanup(shutil.rmtree, directory, True)
        url, self.db.url = self.db.url, "host=%s dbname=none" % hook.NOWHERE
        self.forward(*keys, top="spool = " + directory)
        for name in names:
            self.deliver(event(name), "spooled")
        self.db.url = url
        self.forward(*keys)  # without the spool, which a CGI responder would replay
        return lambda: self.forward(*keys, top="spool = " + directory)

    def received(self):
        return [request.headers["Hookonce-Event-Id"] for request in self.app.requests]

    def begin_once(self, event_id):
        """Returns an application's open transaction, and what hookonce_once has told it."""
        session = postgres.Connection(self.db.url)
        session.run("BEGIN")
        return session, session.run("SELECT hookonce_once('app', '%s')" % event_id)[0][0]

    def store(self, *arrivals, rules=RULES):
        """Stores and forwards the events that arrived at these seconds of 1970, which are also their ids."""
        for arrival in arrivals:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, request)"
                        " VALUES ('stripe', 'billing', '{0}', 't', '{{\"id\": {0}}}', now(), '{{\"arrived_us\": {0}000000}}');"
                        "SELECT hookonce_forward('stripe', 'billing', '{{{0}}}', '{1}')".format(arrival, rules))


class Latest(Case):
    def test_spool(self):
        restore = self.spool("older", keys=["latest = on"])
        self.deliver(event("newer"))
        restore()
        self.drain_queue()
        self.assertEqual((self.received(), self.forwards("skipped_at IS NOT NULL")), (["newer"], ["older"]))

    @hook.slow
    def test_spool_after_the_newer_event_was_sent(self):
        restore = self.spool("1", "2", keys=["latest = on"])
        self.deliver(event("3"))
        self.dispatch()
        restore()
        self.drain_queue()
        self.assertEqual((self.received(), self.forwards("skipped_at IS NOT NULL")), (["3"], ["1", "2"]))

    @hook.slow
    def test_spooled_event_that_is_the_newest(self):
        self.forward("latest = on")
        self.deliver(event("1"))
        self.spool("2", "3", keys=["latest = on"])()
        self.drain_queue()
        self.assertEqual(self.received(), ["3"])

    @hook.slow
    def test_variant(self):
        self.forward("latest = on")
        self.deliver(event("a"))
        self.deliver(event("a", "order.refunded"), "duplicate")
        self.deliver(event("b"))
        self.cli("variants", "apply", "1", "--yes")
        self.assertEqual(self.sent(), ["b"])

    @hook.slow
    def test_reconcile(self):
        missed = json.loads(event("missed", object="event", created=int(time.time()) - 3600))
        api = Receiver(lambda r: (200, {}, json.dumps({"data": [missed], "has_more": False}).encode()) if "/v1/" in r.path else 403)
        self.addCleanup(api.close)
        self.forward("latest = on", endpoint="api = %s\napi_key = rk_live_1" % api.url)
        self.deliver(event("live", created=int(time.time())))
        self.cli("reconcile", "billing", "--since", "1d", "--type", "order.paid")
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), (["live"], ["missed"]))

    def test_replayed_older_event_does_not_supersede(self):
        self.forward("latest = on")
        self.store(2, 1, rules=LATEST_RULES)
        self.db.place()
        self.cli("outbox", "replay", "--state", "skipped", "--sink", "app", "--since", "1d", "--yes")
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), (["2"], ["1"]))

    @hook.slow
    def test_turned_on_with_a_backlog(self):
        """The rule discards only what was queued under it."""
        self.store(2, 1)
        self.forward("latest = on")
        for name in "34":
            self.deliver(event(name))
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), (["1", "2", "4"], ["3"]))

    @hook.slow
    def test_variant_from_before_the_sink(self):
        """Without a sink, the variant's request was not stored."""
        self.write_conf(STRIPE)
        self.deliver(event("a"), "ignored")
        self.deliver(event("a", "order.refunded"), "duplicate")
        self.deliver(event("b"), "ignored")
        self.cli("variants", "apply", "1", "--yes")
        self.forward("latest = on")
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.sent(), ["b"])

    def test_newer_event_during_a_crashed_attempt(self):
        """The lease keeps the older forward in the queue, so only its next claim can supersede it."""
        self.forward("latest = on")
        self.deliver(event("1"))
        self.db.place()
        self.db.set_state("sending")
        self.deliver(event("2"))
        self.db.place()
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")
        self.assertEqual((self.sent(), self.forwards("skipped_at IS NOT NULL")), (["2"], ["1"]))

    def test_stale_request_is_not_applied(self):
        self.forward("latest = on")
        for name in "12":
            self.deliver(event(name))
        self.db.place()
        self.assertEqual([self.begin_once(name)[1] for name in "12"], ["f", "t"])

    @hook.slow
    def test_open_transaction_is_not_superseded(self):
        """The request fails while its transaction is open, and a newer event waits."""
        def answer(request):
            if self.received() == ["1"]:
                sessions.append(self.begin_once("1")[0])
                self.deliver(event("2"))
                return 504
            return 200
        sessions, self.app.answer = [], answer
        self.forward("latest = on")
        self.deliver(event("1"))
        # Counts the dispatcher's attempts to record the result.
        self.db.sql("CREATE SEQUENCE statements; CREATE FUNCTION count_statement() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM nextval('statements'); RETURN NULL; END $$;"
                    "CREATE TRIGGER counted AFTER DELETE ON hookonce_attempts EXECUTE FUNCTION count_statement()")
        running = threading.Thread(target=self.dispatch)
        running.start()
        hook.wait_for(lambda: not running.is_alive() or int(self.db.one("SELECT last_value FROM statements")) > 10, 60)
        self.assertEqual(self.received(), ["1"])
        sessions[0].run("COMMIT")
        running.join()
        self.assertEqual(self.received(), ["1", "2"])

    def test_clock_set_back(self):
        """An event that is stored as it arrives is always the newest."""
        self.forward("latest = on")
        self.deliver(event("1"))
        self.db.sql("UPDATE hookonce_arrivals SET arrived_at = arrived_at + interval '1 hour'")
        self.deliver(event("2"))
        self.assertEqual(self.sent(), ["2"])


class Order(Case):
    def setUp(self):
        super().setUp()
        self.forward("order = all")

    @hook.slow
    def test_spool(self):
        restore = self.spool("1", "2", keys=["order = all"])
        for name in "34":
            self.deliver(event(name))
        restore()
        self.drain_queue()
        self.assertEqual(self.received(), list("1234"))

    @hook.slow
    def test_backfill(self):
        self.write_conf(STRIPE)
        self.deliver(event("1"), "ignored")
        self.forward("order = all")
        self.deliver(event("2"))
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.sent(), ["1", "2"])

    def test_any_order_of_storing(self):
        arrivals = random.Random(1).sample(range(1, 21), 20)
        self.store(*arrivals)
        self.assertEqual(self.sent(), [str(n) for n in sorted(arrivals)])
        self.db.sql("DELETE FROM outbox")
        self.assertEqual(self.db.counts("hookonce_queue", "hookonce_arrivals"), [0, 0])

    def test_resent_event_goes_before_one_that_was_stored_first(self):
        self.store(5, 1)
        self.cli("outbox", "skip", "webhook:1:stripe:billing:to:app", "--yes")
        self.cli("outbox", "retry", "--state", "skipped", "--yes")
        self.assertEqual(self.sent(), ["1", "5"])

    @hook.long
    def test_older_event_goes_before_a_failing_one(self):
        """The order also survives the sweep and an operator's retry."""
        self.app.answer = lambda request: 500
        for arrival in 5, 1:
            self.store(arrival)
            self.assertEqual(self.sent("--max-attempts", "1"), [str(arrival)])
        self.store(2)
        self.assertEqual(self.begin_once("5")[1], "f", "a stale request must not overtake")
        self.app.answer = lambda request: 200
        self.assertEqual(self.sent(), [])
        self.cli("retry", "--yes")
        self.dispatch()
        self.assertEqual(self.received()[2:], ["1", "2", "5"])

    @hook.slow
    def test_older_event_waits_for_a_running_forward(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.app.answer = lambda request: gate.wait(hook.PATIENCE) and 200
        self.store(5, 6)
        running = threading.Thread(target=self.dispatch)
        running.start()
        hook.wait_for(lambda: self.app.requests)
        self.store(1, 2)
        self.assertEqual(self.sent(), [])
        gate.set()
        running.join()
        self.assertEqual(self.received(), ["5", "1", "2", "6"])

    @hook.slow
    def test_replay_among_late_events(self):
        """A replayed forward has no arrival in the queue, and must not form a circle with those that do."""
        self.store(5, 6)
        self.cli("outbox", "skip", "webhook:6:stripe:billing:to:app", "--yes")
        self.store(1)
        self.cli("outbox", "retry", "--state", "skipped", "--yes")
        hook.wait_for(lambda: (self.dispatch(), len(self.app.requests) == 3)[1])
        self.assertLess(self.received().index("1"), self.received().index("5"))
