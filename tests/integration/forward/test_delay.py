"""delay postpones a forward's first attempt."""
import re
import subprocess
import time

import hook
import simulated_time
from forward_case import STRIPE, Forward, event
from simulated_time import HOUR, MINUTE


class Case(Forward):
    def sent_after(self, seconds):
        simulated_time.age(self.db, seconds)
        return self.sent()


class Delay(Case):
    def test_first_attempt_waits(self):
        self.forward("delay = 1h")
        self.deliver(event("1"))
        self.assertEqual(self.sent_after(59 * MINUTE), [])
        for command in ["list"], ["show", "1"], ["forward", "list"]:
            self.assertIn("delayed", self.cli(*command))
        self.assertEqual(self.sent_after(MINUTE), ["1"])
        self.cli("forward", "replay", "--forward", "app", "--since", "1d", "--yes")
        self.assertEqual(self.sent(), ["1"])

    @hook.long
    def test_blocked_ones_say_so_and_are_sent_at_once_by_the_guides_command(self):
        self.forward("delay = 1h", "order = all")
        for name in "123":
            self.deliver(event(name))
        self.db.place()
        self.assertRegex(self.cli("list"), r"(?m)^3 .* blocked by 1\n2 .* blocked by 1\n1 .* delayed for")
        self.assertIn("not the event's", self.hookonce("forward", "skip", "2", "--yes", "--note", "a test", code=1).stderr)
        self.cli("forward", "retry", "--forward", "app", "--state", "pending,blocked", "--yes")
        self.assertEqual(self.sent(), ["1", "2", "3"])

    def test_skip_takes_a_delayed_event_only_by_its_id(self):
        for order in "", "order = all":
            self.forward("delay = 1h", order)
            names = [order[:1] + name for name in "1234"]
            for name in names:
                self.deliver(event(name))
            self.db.place()
            self.assertIn("nothing to skip", self.cli("skip", "--type", "order.paid", "--yes", "--note", "a test"))
            self.assertIn("2 skipped", self.cli("skip", names[0], names[2], "--yes", "--note", "a test"))
            self.assertEqual(sorted(self.sent_after(HOUR)), [names[1], names[3]])

    def test_skip_leaves_a_forward_without_a_delay(self):
        self.forward()
        self.deliver(event("1"))
        self.assertIn("see hookonce forward skip", self.hookonce("skip", "1", "--yes", "--note", "a test", code=1).stderr)
        self.assertEqual(self.sent(), ["1"])

    def test_values(self):
        for value in "5", "-1s", "22d", "soon":
            self.assertIn("delay must be off, or a time", self.refused(STRIPE + "forward = %s\ndelay = %s\n" % (self.app.url, value)))
        self.assertIn("delay applies only to forwarded events", self.refused(STRIPE + "delay = 5s\n"))

    @hook.slow
    def test_only_its_own_forward(self):
        self.write_conf(STRIPE + "forward = slow\nforward = app\n" + self.sink("slow", "delay = 1h") + self.sink("app"))
        self.deliver(event("1"))
        self.assertEqual([request.path for request in self.dispatch()], ["/app"])

    @hook.slow
    def test_order(self):
        """Each event waits for its own delay, not for the sum, and none overtakes after the key has changed."""
        self.forward("delay = 1h", "order = all")
        self.deliver(event("1"))
        self.deliver(event("2"))
        simulated_time.age(self.db, 30 * MINUTE)
        self.deliver(event("3"))
        self.forward("order = all")
        self.deliver(event("4"))
        self.assertEqual([self.sent_after(seconds) for seconds in (0, 30 * MINUTE, 30 * MINUTE)], [[], ["1", "2"], ["3", "4"]])

    @hook.slow
    def test_operator(self):
        """A resume does not end the delay, and a retry does not repeat it."""
        self.forward("delay = 1h")
        self.deliver(event("1"))
        for verb in "pause", "resume":
            self.cli("forward", verb, "app")
            self.assertEqual(self.sent(), [])
        self.app.answer = lambda request: 500
        self.assertEqual(self.sent_after(HOUR), ["1"])
        self.cli("retry", "1", "--yes")
        self.assertEqual(self.sent(), ["1"])

    @hook.slow
    def test_backfill(self):
        self.write_conf(STRIPE)
        self.deliver(event("1"), "ignored")
        simulated_time.age(self.db, 2 * HOUR)
        self.forward("delay = 1h")
        self.cli("forward", "app", "--since", "1d", "--yes")
        self.assertEqual([self.sent_after(0), self.sent_after(HOUR)], [[], ["1"]])

    @hook.slow
    def test_age_counts_from_the_end_of_the_delay(self):
        def ages():
            return {float(age) for age in re.findall(r"(?m)^hookonce_(?:sink_)?unsent_seconds\S* (\S+)$", self.hookonce("status", "--prometheus", code=None).stdout)}

        self.forward("delay = 2d", "order = body:thing")
        self.deliver(event("first"))
        self.sent_after(48 * HOUR)
        for name in "12":
            self.deliver(event(name, thing=1))
        self.assertEqual(self.sent_after(47 * HOUR), [])
        self.assertEqual(self.hookonce("status", "--check", code=None).returncode, 0, self.hookonce("causes", code=None).stdout)
        self.assertEqual(ages(), {0})
        simulated_time.age(self.db, 2 * HOUR)
        self.assertIn("messages_overdue", self.hookonce("status", "--json", code=None).stdout)
        self.assertTrue(HOUR <= max(ages()) < 2 * HOUR, ages())


@hook.slow
class Latest(Case):
    def setUp(self):
        super().setUp()
        self.forward("delay = 1h", "order = all", "latest = on")

    def test_burst_becomes_one_forward(self):
        for name in "123":
            self.deliver(event(name))
            self.assertEqual(self.sent_after(10 * MINUTE), [])
        self.assertEqual([self.sent_after(40 * MINUTE), self.sent_after(10 * MINUTE)], [[], ["3"]])

    def test_steady_changes_do_not_starve(self):
        sent = []
        for n in range(12):
            self.deliver(event(str(n)))
            self.db.place()  # at once, as a running dispatcher does
            sent += self.sent_after(25 * MINUTE)
        self.assertEqual((sent, self.sent_after(HOUR)), (["2", "5", "8"], ["11"]))

    def deliver_apart(self, names, seconds):
        """No dispatcher runs meanwhile."""
        for name in names:
            self.deliver(event(str(name)))
            simulated_time.age(self.db, seconds)

    def test_burst_becomes_one_forward_under_cron(self):
        """The first dispatcher runs after the delay of 1 has ended, and before that of 2."""
        self.deliver_apart("12", 10 * MINUTE)
        self.assertEqual([self.sent_after(45 * MINUTE), self.sent_after(HOUR)], [[], ["2"]])

    def test_steady_changes_do_not_starve_under_cron(self):
        sent = []
        for names in "1234", "5678":
            self.deliver_apart(names, 25 * MINUTE)
            sent.append(self.sent())
        self.assertEqual(sent, [[], ["6"]])

    def test_many_delayed_events_do_not_hide_a_due_one(self):
        self.deliver_apart(range(5), MINUTE)
        simulated_time.age(self.db, HOUR)
        self.deliver_apart(range(5, 25), 1)
        self.assertEqual([self.sent(), self.sent_after(HOUR)], [["4"], ["24"]])

    @hook.long
    def test_one_time_limit_for_all_that_are_placed_together(self):
        self.deliver_apart("123", MINUTE)
        asked = self.db.one("""
            BEGIN;
            CREATE SEQUENCE asked;
            CREATE OR REPLACE FUNCTION hookonce_superseded(forward bigint, place text, attempted boolean DEFAULT false)
            RETURNS boolean LANGUAGE sql AS $$ SELECT nextval('asked') < 0 FROM pg_sleep(2.1) $$;
            DO $$ BEGIN PERFORM hookonce_queue_admit(250); END $$;
            SELECT last_value FROM asked""")
        self.db.sql("ROLLBACK")
        self.assertEqual(asked, "1")

    def test_failed_forward_does_not_block_a_delayed_one(self):
        self.deliver(event("1"))
        simulated_time.age(self.db, HOUR)
        self.deliver(event("2"))
        self.app.answer = lambda request: 500
        self.assertEqual(self.sent("--max-attempts", "1"), ["1"])
        self.assertEqual(self.sent_after(HOUR), ["2"])


@hook.slow
class Processes(Case):
    """Each sends the forward by itself, and not before its time."""

    def assertSentLater(self, deliver):
        began, attempts = time.time(), []
        self.app.answer = lambda request: attempts.append(time.time()) or 200
        deliver(event("1"))
        hook.wait_for(lambda: self.forwards("published_at IS NOT NULL"), hook.PATIENCE)
        self.assertGreaterEqual(attempts[0] - began, 1)

    def test_daemon(self):
        self.forward("delay = 1s")
        daemon = subprocess.Popen([hook.OPERATOR, "dispatch"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(lambda: (daemon.terminate(), daemon.wait()))
        self.assertSentLater(self.deliver)

    def test_drain_under_cgi(self):
        self.forward("delay = 1s", top="drain = 60s")
        self.assertSentLater(self.deliver)

    def test_drain_under_fastcgi(self):
        """The delay outlasts the time for which an unused drainer is kept."""
        self.forward("delay = 4s", top="drain = 60s")
        responder = self.responder()
        self.assertSentLater(lambda body: self.assertAnswer(responder.request(hook.signed(body), body), 200, "accepted"))
