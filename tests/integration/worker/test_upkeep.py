"""Cost follows the work: what a delivery's drain and an idle daemon ask of the database, counted in statements."""
import os
import pathlib
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import dispatch_case
import hook
import servers
from forward_case import STRIPE, Forward, event
from simulated_time import Clock
from worker_case import add_receipts, processed

DRAIN = "drain = 60s"
HEARTBEAT, PRIVILEGES = "INSERT INTO webhook_workers", "^EXPLAIN"
UPKEEP = "webhook_workers|pg_class|^EXPLAIN|hookonce_origin|synchronous_standby_names|last attempt"
LOOKS = r"^SELECT \(SELECT available_at <= now\(\)", r"^WITH RECURSIVE\s+every_front"
CLAIMS = r"^SELECT key, floor|nextval\('outbox_lease_tokens'\)"


class Logged(Forward):
    def log_from_here(self):
        self.db.sql("ALTER DATABASE %s SET log_statement = 'all'" % self.db.name)
        self.offset = hook.log_size()

    def statements(self, pattern=""):
        """Counts those of the sessions that have begun since, with BEGIN and COMMIT."""
        log = pathlib.Path(hook.SERVER, "server.log").read_bytes()[self.offset:].decode(errors="replace")
        return sum(bool(re.search(pattern, text)) for text in re.findall(r"LOG:  (?:execute [^:]*|statement): (.*(?:\n\t.*)*)", log))


class Drains(Logged):
    def setUp(self):
        super().setUp()
        self.clock = Clock(self.dir)
        self.env.update(self.clock.env)
        self.forward(top=DRAIN)

    def test_a_forward_takes_at_most_sixty_statements(self):
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.log_from_here()
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_1", "evt_2"])
        self.assertIn(self.statements(), range(20, 61))
        self.assertEqual((self.statements(UPKEEP), self.statements("SELECT name, library")), (0, 0))

        self.log_from_here()
        self.deliver(event("evt_2"), "duplicate")
        self.assertEqual([self.statements(pattern) for pattern in (*LOOKS, CLAIMS)], [1, 1, 0])

    @hook.long
    def test_a_slow_application_causes_no_polling(self):
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.app.answer = lambda request: time.sleep(1.2) or 200
        self.log_from_here()
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_1", "evt_2"])
        self.assertIn(self.statements(), range(20, 61))
        self.assertLessEqual(self.statements(CLAIMS), 3, "for the event, for unrelated ones beside it, and after it")

    def test_one_of_many_does_the_upkeep_after_a_minute(self):
        self.deliver(event("evt_0"), t=int(self.clock.now()))
        self.clock.advance(60)
        self.log_from_here()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda name: self.deliver(event(name), t=int(self.clock.now())), "abcd"))
        self.assertEqual((self.statements(PRIVILEGES), self.statements(HEARTBEAT), len(self.app.requests)), (1, 2, 5))

    def test_a_drain_checks_the_privilege_once_for_both_heartbeats(self):
        """With one delivery, because concurrent drains may each take the upkeep of one queue."""
        self.deliver(event("evt_0"), t=int(self.clock.now()))
        self.clock.advance(60)
        self.log_from_here()
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.assertEqual((self.statements(HEARTBEAT), self.statements("SELECT WHERE has_table_privilege")), (2, 1))

    def test_the_upkeep_of_cron_counts(self):
        self.drain_queue()
        self.log_from_here()
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.assertEqual((self.statements(UPKEEP), len(self.app.requests)), (0, 1))

    def test_a_new_sink_does_not_wait_for_the_minute(self):
        dispatch_case.put(self.db, "a", "T")
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.assertEqual(self.db.count("outbox", "published_at = 'infinity'"), 1)
        self.forward(self.sink("crm", "secret = whsec_" + "a2V5" * 8), top=DRAIN)
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        self.assertEqual(self.db.count("outbox", "delivered_to = '{crm}'"), 1)

    def test_a_role_that_cannot_record_never_claims(self):
        """Neither another role's upkeep counts for it, nor its own failed one."""
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        env, role = self.role()
        self.grant(role)
        self.db.sql("REVOKE DELETE ON hookonce_queue FROM " + role)
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace(self.db.url, env["DATABASE_URL"]))
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        # The sweep needs DELETE too, so it would hide a missing check. This lock would time out the repair, which skips that part.
        dispatch_case.put(self.db, "1", "A")
        self.db.sql("UPDATE outbox SET routing = 1 WHERE sink IS NULL")
        with servers.Lock(self.db, "SELECT FROM outbox WHERE sink IS NULL FOR UPDATE"):
            self.deliver(event("evt_3"), t=int(self.clock.now()))
        self.assertEqual(self.db.sql("SELECT attempts FROM hookonce_queue"), [("0",)] * 2)

    def test_an_abandoned_last_attempt_is_dead_lettered_within_a_minute(self):
        self.hold_retries()
        self.app.answer = lambda request: 500
        self.deliver(event("first"), t=int(self.clock.now()))
        self.db.set_deliveries("attempts = 100, available_at = now()")
        add_receipts(self.db, 2, "a.b")
        self.db.sql("UPDATE webhook_inbox SET attempts = 10 WHERE processed_at IS NULL")
        self.clock.advance(60)
        self.deliver(event("second"), t=int(self.clock.now()))
        self.assertEqual(self.db.sql("SELECT reason, count(*) FROM webhook_reviews GROUP BY 1 ORDER BY 1"),
                         [("attempts_exhausted", "2"), ("message_undelivered", "1")])

    def test_a_success_ends_an_outage_without_the_upkeep(self):
        self.app.answer = lambda request: 502
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        self.db.set_deliveries("available_at = now() + interval '10 minutes'")
        self.app.answer = lambda request: 200
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        self.assertEqual(self.forwards("published_at IS NOT NULL"), ["evt_1", "evt_2"])

    def test_without_a_writable_file_every_drain_does_the_upkeep(self):
        self.env["TMPDIR"] = self.dir
        self.deliver(event("evt_1"), t=int(self.clock.now()))
        file, = pathlib.Path(self.dir).glob("hookonce-*/upkeep-*")
        file.unlink()
        os.mkdir(file)
        self.log_from_here()
        self.deliver(event("evt_2"), t=int(self.clock.now()))
        self.assertEqual((self.statements(PRIVILEGES), len(self.app.requests)), (1, 2))


@hook.slow
class Daemons(Logged):
    def start(self, *args):
        process = subprocess.Popen([hook.OPERATOR, *args], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(process.terminate)

    def test_idle_daemons_only_look_and_back_off(self):
        """Without backing off, twelve looks take 2.5 seconds. A slow machine only makes them take longer."""
        self.forward()
        self.log_from_here()
        began = time.monotonic()
        self.start("worker", "--jobs", "2")
        self.start("dispatch", "--jobs", "2")
        hook.wait_for(lambda: max(map(self.statements, LOOKS)) >= 12, hook.PATIENCE)
        self.assertGreater(time.monotonic() - began, 8)
        self.assertEqual(self.statements(CLAIMS), 0)
        add_receipts(self.db, 1, "a.b")  # as from another host: no wake-up
        dispatch_case.put(self.db, "a", "T")
        hook.wait_for(lambda: processed(self.db) == self.db.count("outbox", "published_at IS NOT NULL") == 1)

    def test_a_daemon_dead_letters_between_two_upkeeps(self):
        self.write_conf(STRIPE)
        self.start("worker")
        hook.wait_for(lambda: self.db.count("webhook_workers"), hook.PATIENCE)
        for n in 1, 2:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts)"
                        " VALUES ('stripe', 'billing', 'evt_%d', 'a.b', '{}', 10)" % n)
            hook.wait_for(lambda: self.db.count("webhook_reviews") == n, 30)
