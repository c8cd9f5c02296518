"""retry ID moves a pending event to the front of its queue, with the earlier events that are related to it, and says so."""
import hook
import plans
from forward_case import event
from waiting_case import ORDER, Waiting

ONE = "concurrency = 1"
PLACES = "SELECT available_at, moved_to FROM hookonce_queue ORDER BY message_id"
AGES = "SELECT waiting_since FROM hookonce_queue ORDER BY message_id"


class Case(Waiting):
    def retry(self, *args, code=0):
        return self.hookonce("retry", *args, "--config", self.conf, code=code)

    def relate(self, **keys):
        for name, values in keys.items():
            self.db.sql("UPDATE hookonce_queue SET related = '{%s}' WHERE message_id = (SELECT id FROM outbox WHERE source_event_id = '%s')" % (values, name))

    def audited(self):
        return self.db.sql("SELECT changed FROM hookonce_actions WHERE command LIKE '%retry%' ORDER BY id")


class Move(Case):
    def test_earlier_related_events_move_too(self):
        self.forward(ONE)
        self.arrive("x1 a1 x2 a2 x3 a3 a4")
        self.relate(x1="9", a1="1", a2="1, 2", x3="9", a3="2", a4="2")
        places, ages = self.db.sql(PLACES), self.db.sql(AGES)
        preview = self.retry("a3", "--dry-run")
        self.assertEqual((preview.stdout, self.db.sql(PLACES)), ("3 receipts would be moved to the front of the queue\n", places))
        done = self.retry("a3", "--yes")
        self.assertEqual((done.stdout, done.stderr, self.audited()), ("3 moved to the front of the queue\n", preview.stderr, [("3",)]))
        self.assertIn("this includes 2 earlier related events, to keep the order: a1, a2\n", done.stderr)
        self.assertIn("moved to the front by", self.cli("show", "a1"))
        self.assertEqual(self.db.sql(AGES), ages)
        self.assertEqual(self.sent(), "a1 a2 a3 x1 x2 x3 a4".split())

    @hook.long
    def test_event_without_keys_goes_alone_and_only_once(self):
        self.forward(ONE)
        self.arrive("a1 a2 a3")
        self.assertIn("1 excluded: already at the front of the queue", self.retry("a1", "--yes", code=1).stderr)
        self.assertEqual(self.retry("a3", "--yes").stdout, "1 moved to the front of the queue\n")
        self.assertIn("already at the front", self.retry("a3", "--yes", code=1).stderr)
        self.retry("a2", "--yes")
        self.assertEqual((self.sent(), self.audited()), (["a2", "a3", "a1"], [("1",), ("1",)]))

    @hook.long
    def test_other_tenants_events_are_not_related(self):
        self.forward(ONE)
        self.arrive("x1 a1 a2")
        self.relate(a1="1", a2="1")
        self.db.sql("UPDATE hookonce_queue SET tenant = 'acme' WHERE message_id = 2")
        self.assertEqual(self.retry("a2", "--yes").stdout, "1 moved to the front of the queue\n")

    @hook.long
    def test_line_keeps_the_front(self):
        for placed, customer in (False, "a"), (True, "b"):
            line = [customer + n for n in "1234"]
            self.forward(ONE, ORDER)
            self.arrive("x%s %s y%s %s %s %s" % (customer, line[0], customer, *line[1:]))
            if placed:
                self.db.place()
            self.assertEqual(self.retry(line[2], "--yes").stdout, "3 moved to the front of the queue\n")
            self.assertEqual(self.sent(), [*line[:3], "x" + customer, "y" + customer, line[3]])

    @hook.long
    def test_failed_event_still_blocks(self):
        self.forward(ONE, ORDER)
        self.arrive("a1 a2")
        self.failing = {"a1"}
        self.sent("--max-attempts", "1")
        self.arrive("x1")
        self.assertIn("until these failed ones are delivered or skipped: a1\n", self.retry("a2", "--yes").stderr)
        self.assertEqual(self.sent(), ["x1"])
        self.arrive("x2")
        self.db.place()
        self.cli("skip", "a1", "--yes", "--note", "a test")
        self.assertEqual(self.sent(), ["a2", "x2"])

    @hook.long
    def test_delay_ends(self):
        self.forward(ONE, ORDER, "delay = 1h")
        self.arrive("x1 a1 a2 a3")
        self.assertIn("2 will no longer wait for the end of the delay", self.retry("a2", "--yes").stderr)
        self.assertEqual(self.sent(), ["a1", "a2"])

    @hook.long
    def test_holds_stay(self):
        self.forward(ONE)
        self.arrive("a1 a2 a3")
        self.cli("forward", "pause", "app")
        self.assertIn("forward app is paused: its events wait until", self.retry("a2", "--yes").stderr)
        self.db.sql("UPDATE hookonce_sinks SET paused_at = NULL, gone = true")
        self.assertIn("forward app is gone: its events wait until", self.retry("a3", "--yes").stderr)
        self.assertEqual(self.sent(), [])
        self.cli("forward", "resume", "app")
        self.assertEqual(self.sent(), ["a3", "a2", "a1"])

    @hook.long
    def test_failed_and_pending_events_together(self):
        self.forward(ONE)
        self.arrive("a1")
        self.failing = {"a1"}
        self.sent("--max-attempts", "1")
        self.failing = set()
        self.arrive("b1 c1")
        self.assertEqual((self.retry("a1", "c1", "--yes").stdout, self.audited()), ("2 requeued or moved to the front\n", [("2",)]))
        self.assertEqual(self.sent(), ["c1", "a1", "b1"])

    @hook.long
    def test_only_a_named_event_moves(self):
        self.forward(ONE)
        self.arrive("a1 a2")
        self.assertIn("to send one first, give its id", self.retry("--state", "pending", "--yes").stdout)
        self.hookonce("retry", "-", "--yes", "--config", self.conf, input="a2\n", code=None)
        for option in ["--state", "retrying"], ["--handler-only"], ["--type", "other"]:
            self.retry("a2", *option, "--yes", code=1)
        self.assertEqual(self.sent(), ["a1", "a2"])

    @hook.long
    def test_forward_retry_counts_only_what_it_changes(self):
        self.forward(ONE)
        self.arrive("a1 a2")
        result = self.hookonce("forward", "retry", "--state", "pending", "--yes", "--config", self.conf)
        self.assertEqual((result.stdout, self.audited()), ("no matching forwards\n", []))
        self.assertIn("2 excluded: already waiting for their turn. To send an event first, run hookonce retry", result.stderr)
        self.forward(ONE, "delay = 1h")
        self.arrive("a3")
        self.assertEqual(self.cli("forward", "retry", "--state", "pending", "--yes"), "1 requeued\n")


class Busy(Case):
    @hook.long
    def test_dispatcher_has_passed_the_front(self):
        """All events are due at the same time, so the moved ones come to lie behind the dispatcher's cursor."""
        self.forward(ONE)
        self.store(1, 6, 1)
        self.relate(evt_3="1", evt_5="1")
        self.hanging = {"evt_2"}
        self.start()
        self.await_request("evt_2")
        self.retry("evt_5", "--yes")
        self.release()
        self.await_empty_queue()
        self.assertEqual(self.received(), ["evt_%d" % n for n in (1, 2, 3, 5, 4, 6)])

    @hook.long
    def test_spacing_of_a_backlog_does_not_hold_it_back(self):
        """The default schedule, with Stripe's keys. The backlog has arrived an hour before n1, and its first event is being sent."""
        self.forward("concurrency = unrelated")
        for name in "a1 b1 c1 n1".split():
            self.deliver(event(name, "charge.succeeded", data={"object": {"id": "in_" + name, "customer": "cus_" + name[0]}}))
        self.db.sql("UPDATE hookonce_queue SET available_at = now() - interval '1 hour', waiting_since = now() - interval '1 hour' WHERE message_id <= 3")
        self.retry("n1", "--yes")
        self.db.sql("UPDATE hookonce_queue SET state = 'sending', attempts = 1, available_at = now() + interval '1 hour', shared_since = now()"
                    " WHERE message_id = 1")
        self.assertEqual(self.sent()[0], "n1")

    @hook.slow
    def test_cost_is_linear_in_a_long_chain(self):
        self.forward(ONE)
        self.db.sql("ANALYZE")
        self.store(1, 3000, 1)
        self.db.sql("UPDATE hookonce_queue SET related = CASE message_id WHEN 1 THEN NULL ELSE ARRAY[message_id, message_id + 1, 0] END")
        statements = plans.during(self.db, lambda: self.assertEqual(self.retry("evt_3000", "--yes").stdout, "2999 moved to the front of the queue\n"))
        self.assertLess(max(plans.buffers_of(plan["Plan"]) for plan in statements), 50 * 3000)
