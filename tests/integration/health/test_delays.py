"""Guarantee 9: the check names the real cause of a delay, and the commands that cause one say so first."""
import json
import os
import re
import subprocess
import tempfile
import threading

import hook
import simulated_time
from dispatch_case import SECRET, put
from forward_case import STRIPE, Forward, event
from simulated_time import HOUR, MINUTE


class Delays(Forward):
    def overdue(self):
        findings = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        return [(f["count"], f["error"] + "; " + f["advice"]) for f in findings if f["code"] == "messages_overdue"]

    def queue(self, *names):
        for name in names:
            self.deliver(event(name))

    def overdue_during_first_attempt(self, after=0):
        """after: the seconds for which that attempt has been running."""
        seen, first = [], threading.Lock()

        def look(_):
            if first.acquire(blocking=False):
                self.db.sql("UPDATE hookonce_queue SET first_sent_at = first_sent_at - interval '%d s'" % after)
                seen.extend(self.overdue())
            return 200
        self.app.answer = look
        self.dispatch()
        return seen

    def fail_once(self, *names):
        self.app.answer = lambda _: 500
        self.queue(*names)
        self.dispatch()
        self.db.sql("UPDATE hookonce_queue SET available_at = now() + interval '1 day', outage = NULL")

    def test_cron_is_late(self):
        self.forward("concurrency = 1")
        self.dispatch()
        self.queue("1")
        for seconds in HOUR // 2, 2 * HOUR:
            simulated_time.age(self.db, seconds)
            (_, text), = self.overdue()
            self.assertRegex(text, r"cron is late \(the last scheduled run was .* ago\)")
            self.assertNotIn("concurrency", text)

    @hook.long
    def test_route_is_busy(self):
        for n, (keys, busy) in enumerate(((["concurrency = 1"], True), (["concurrency = 2"], False), (["concurrency = 1", "rate = 100/s"], False))):
            self.forward(*keys)
            self.queue(*("%d_%d" % (n, i) for i in range(3)))
            simulated_time.age(self.db, HOUR)
            texts = str(self.overdue_during_first_attempt(after=3 * MINUTE))
            self.assertEqual(("the route cannot keep up" in texts, "set concurrency = unrelated" in texts), (busy, busy), texts)

    @hook.long
    def test_the_advice_for_a_busy_route_fits_the_forward(self):
        for n, (key, endpoint, said) in enumerate((
                ("", "", r"cannot keep up \(see concurrency\); make the route faster.*related, were resent or arrived seconds apart"),
                ("once = on", "", r"with one event at a time \(see concurrency\).*set concurrency = unrelated.*check-route"),
                ("", "related = off", r"with one event at a time \(see related\).*set the endpoint's related"),
                ("concurrency = 1", "related = off", "set the endpoint's related.*a forward without concurrency"))):
            self.forward(key, endpoint=endpoint)
            self.queue(*("%d_%d" % (n, i) for i in range(3)))
            simulated_time.age(self.db, HOUR)
            (_, text), = self.overdue_during_first_attempt(after=3 * MINUTE)
            self.assertRegex(text, said)
            self.assertNotIn("delete", text)

    @hook.long
    def test_a_backlog_that_is_blocked_by_a_running_attempt_has_a_cause(self):
        self.forward("concurrency = 1", "order = all")
        self.queue("1", "2", "3")
        simulated_time.age(self.db, HOUR)
        (_, text), = self.overdue_during_first_attempt(after=3 * MINUTE)
        self.assertIn("order = all lets no two events overlap", text)

    @hook.long
    def test_route_is_busy_only_if_the_runs_follow_each_other(self):
        def pause(_):
            self.db.sql("INSERT INTO hookonce_pauses (endpoint, paused_by) VALUES ('billing', 'anna')")
            return 200
        self.forward("concurrency = 1")
        self.queue("1", "2", "3", "4")
        self.app.answer = pause
        for since_last_run, busy in (HOUR, False), (15 * MINUTE, False), (3 * MINUTE, True):
            simulated_time.age(self.db, since_last_run)
            self.dispatch()
            self.db.sql("DELETE FROM hookonce_pauses")
            (_, text), = self.overdue()
            self.assertEqual(("cannot keep up" in text, "concurrency" in text, "cron is late" in text), (busy, busy, not busy), text)
        self.forward("concurrency = 1", "order = all")
        (_, text), = self.overdue()
        self.assertIn("order = all lets no two events overlap", text)

    @hook.long
    def test_monitor_role_sees_the_cause(self):
        self.forward("concurrency = 1")
        self.queue("1", "2")
        simulated_time.age(self.db, HOUR)
        env, role = self.role()
        subprocess.run(["psql", "-qX", "-v", "monitor=" + role, "-d", self.db.url, "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
        said = []
        with open(self.conf) as conf, tempfile.NamedTemporaryFile("w") as copy:
            copy.write("database = %s\n%s" % (env["DATABASE_URL"], conf.read().partition("\n")[2]))
            copy.flush()
            self.app.answer = lambda _: said.append(self.hookonce("status", "--check", "--config", copy.name, code=None).stdout) or 200
            self.dispatch()
        self.assertIn("has only just resumed", said[0])

    @hook.long
    def test_neither_route_nor_old_failures_are_blamed_when_sending_resumes(self):
        self.forward("concurrency = 1")
        self.fail_once("bad1", "bad2")
        self.queue("1", "2")
        simulated_time.age(self.db, HOUR)
        (_, text), = self.overdue_during_first_attempt()
        self.assertIn("has only just resumed", text)

    @hook.long
    def test_failing_event_hides_no_backlog(self):
        self.forward("concurrency = 1")
        self.fail_once("bad")
        simulated_time.age(self.db, HOUR)
        self.queue("1", "2", "3")
        self.assertEqual(self.overdue(), [], "the others have their own age")
        simulated_time.age(self.db, HOUR)
        self.assertEqual([count for count, _ in self.overdue()], [3])
        self.cli("forward", "pause", "app")
        self.assertEqual(self.overdue(), [], "the pause has its own finding")

    @hook.long
    def test_failing_message_hides_no_backlog(self):
        self.write_conf(STRIPE + self.sink("crm", SECRET, "concurrency = 1"))
        put(self.db, "in_bad", "A")
        self.fail_once()
        put(self.db, "in_1", "A")
        simulated_time.age(self.db, HOUR)
        self.assertEqual([count for count, _ in self.overdue()], [1])

    @hook.long
    def test_events_are_failing(self):
        self.forward("concurrency = 1")
        self.fail_once("bad1", "bad2")
        self.queue("1", "2")
        simulated_time.age(self.db, HOUR)
        self.db.sql("UPDATE hookonce_queue SET available_at = now() + interval '1 min' WHERE state = 'retrying'")
        (_, text), = self.overdue_during_first_attempt()
        self.assertIn("behind others that are failing", text)
        self.assertNotIn("concurrency", text)

    def test_a_pause_of_retries_is_not_blamed_on_the_route_or_the_dispatcher(self):
        """The route has just taken another event, and does so without a break."""
        self.forward("concurrency = 1")
        for name, customer in ("earlier", "cus_1"), ("recent", "cus_1"), ("bad", "cus_2"), ("held", "cus_2"):
            self.deliver(event(name, data={"object": {"customer": customer}}))
        simulated_time.age(self.db, HOUR)
        self.db.sql("UPDATE hookonce_queue SET state = 'retrying', attempts = 3, last_error = 'timeout' WHERE message_id = 3;"
                    "INSERT INTO hookonce_sinks (name, retries_yield_until) VALUES ('app', now() + interval '1 h')")
        self.assertEqual(self.sent(), ["earlier", "recent"])
        self.db.sql("UPDATE outbox SET published_at = published_at - interval '3 min' WHERE id = 1")
        (count, text), = self.overdue()
        self.assertEqual(count, 1)
        self.assertIn("behind others that are failing", text)

    @hook.long
    def test_backfill_and_mass_retry_say_that_live_events_wait(self):
        def says(*command):
            waits = ["one at a time: live events will"]
            for line, notes in ("concurrency = 16", []), ("concurrency = 1", waits), ("once = on", waits), ("", []):
                self.forward(line)
                said = self.hookonce(*command, "--dry-run", code=None).stderr
                self.assertEqual(re.findall("forward app sends (.*) wait behind these 2", said), notes, (command, said))
        self.write_conf(STRIPE)
        for name in "1", "2":
            self.deliver(event(name), "ignored")
        says("forward", "app", "--since", "1d")
        self.fail_once("bad1", "bad2")
        says("retry")
        says("forward", "retry")
        self.assertNotIn("live events", self.hookonce("retry", "bad1", "--dry-run", code=None).stderr)
        self.app.answer = lambda _: 200
        self.cli("retry", "--yes")
        self.dispatch()
        says("forward", "replay", "--forward", "app", "--since", "1d")

    @hook.long
    def test_mass_retry_of_messages(self):
        self.write_conf(STRIPE + self.sink("crm", SECRET, "concurrency = 1"))
        for invoice in "in_1", "in_2":
            put(self.db, invoice, "A")
        self.fail_once()
        self.assertIn("live messages will wait behind these 2", self.hookonce("outbox", "retry", "--dry-run", code=None).stderr)
