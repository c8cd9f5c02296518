"""Who goes when: concurrency = 1 holds across all processes, and guarantee 7 holds beside it."""
import signal
import threading
import time

import hook
import pooler
from dispatch_case import Dispatch, put
from queue_statements import statement
from receiver import Handler
from simulated_time import MINUTE, age


class Turns(Dispatch):
    def setUp(self):
        super().setUp()
        self.gate, self.inside, self.overlaps, self.order = threading.Event(), [], 0, []
        self.addCleanup(self.gate.set)
        self.route = self.receiver(self.answer)

    def answer(self, request):
        name = request.headers["webhook-id"].split(":")[1][4:]
        self.inside.append(name)
        self.overlaps += len(self.inside) > 1
        self.order.append(name)
        self.gate.wait(hook.PATIENCE)
        time.sleep(0.002)
        self.inside.remove(name)
        return 500 if name == "bad" else 200

    def backlog(self, names, *lines):
        self.configure(crm=self.http(self.route, "timeout = 3m", *lines), other=self.http(self.receiver(), "event_type = Other"))
        for name in names:
            put(self.db, name, "A")

    def start_holder(self, *args):
        """Returns a dispatcher whose first request waits at the gate."""
        holder = self.start(*args)
        hook.wait_for(lambda: self.order)
        return holder

    def start_waiter(self, *args):
        """Returns a drain that has claimed at least once. The holder is stopped meanwhile, so only the drain can serve the other sink."""
        self.running[0].send_signal(signal.SIGSTOP)
        put(self.db, "sign", "Other")
        waiter = self.start("--drain", *args)
        hook.wait_for(lambda: self.db.count("outbox", "'other' = ANY (delivered_to)"))
        self.running[0].send_signal(signal.SIGCONT)
        return waiter

    def test_one_at_a_time_in_the_order_of_arrival(self):
        names = [str(n) for n in range(60)]
        self.backlog(names, "concurrency = 1")
        self.gate.set()
        for process in [self.start("--drain", "--jobs", "3"), self.start("--drain")]:
            self.assertEqual(process.wait(hook.PATIENCE), 0)
        self.assertEqual((self.order, self.overlaps, self.published()), (names, 0, 60))

    @hook.slow
    def test_through_a_pooler(self):
        """Four processes share two sessions."""
        pool = pooler.Pooler(self.db.one("SHOW unix_socket_directories"), pool=2)
        self.addCleanup(pool.close)
        names = [str(n) for n in range(40)]
        self.backlog(names, "concurrency = 1")
        self.gate.set()
        self.drain("--jobs", "4", "--database", pool.url(self.db.name))
        self.assertEqual((self.order, self.overlaps, self.published()), (names, 0, 40))

    def test_claim_sees_a_lease_that_is_committed_while_it_waits(self):
        self.backlog("ab", "concurrency = 1")
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('crm', now())")
        self.drain()
        self.db.sql("DELETE FROM hookonce_sinks")
        self.gate.set()
        rival = hook.postgres.Session(self.db.url)
        self.addCleanup(rival.close)
        rival.run("BEGIN; SELECT pg_advisory_xact_lock('hookonce_queue'::regclass::oid::integer, 47);"
                  "UPDATE hookonce_queue SET state = 'sending', attempts = 1, available_at = now() + interval '1 hour' WHERE message_id = 1")
        drains = []

        def claims():
            if not drains or drains[-1].poll() is not None:  # on a busy machine, its time may be up before it claims
                drains.append(self.start("--drain", "--max-time", "3s"))
            return self.order or self.db.count("pg_stat_activity", "datname = current_database() AND wait_event = 'advisory'")
        hook.wait_for(claims)
        rival.run("COMMIT")
        drains[-1].wait(hook.PATIENCE)
        self.assertEqual(self.order, [])

    def test_drain_takes_over_from_a_process_that_ends(self):
        self.backlog("abc", "concurrency = 1")
        holder = self.start_holder()
        waiter = self.start_waiter()
        holder.terminate()
        self.gate.set()
        self.assertEqual((holder.wait(hook.PATIENCE), waiter.wait(hook.PATIENCE)), (0, 0))
        self.assertEqual((self.order, self.overlaps), (["a", "b", "c", "sign"], 0))

    def test_killed_process_frees_the_turn_with_its_timeout(self):
        self.backlog("ab", "concurrency = 1")
        self.start_holder("--lease", "1h").kill()
        self.gate.set()
        commits = "SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()"
        before = int(self.db.one(commits))
        self.drain("--max-time", "2s")
        self.assertEqual(self.order, ["a"])
        self.assertLess(int(self.db.one(commits)) - before, 200, "the drain spins")
        age(self.db, 3 * MINUTE + 1)  # the next drain must wait for the rest of the turn
        self.db.sql("UPDATE hookonce_sinks SET retries_yield_until = now() + interval '1 hour';"
                    "UPDATE hookonce_queue SET first_sent_at = first_sent_at - interval '1 hour'")
        began = self.db.one("SELECT available_at - interval '185 s' FROM hookonce_queue WHERE state = 'sending'")
        self.drain()
        self.assertEqual((self.order, self.published()), (["a", "a", "b"], 2))
        self.assertEqual(self.db.sql("SELECT at FROM hookonce_attempts"), [(began,)])

    @hook.long
    def test_lease_that_is_shorter_than_the_timeout_is_renewed(self) -> None:
        self.backlog("a", "concurrency = 1")
        self.start_holder("--lease", "2s")
        hook.wait_for(lambda: self.db.count("hookonce_queue", "attempts = 1 AND available_at - first_sent_at BETWEEN '3 s' AND '1 min'"))

    def test_manual_retry_keeps_the_place_beside_a_busy_dispatcher(self) -> None:
        def respond(request: Handler) -> int:
            self.answer(request)
            if self.order[-1] == "c":
                self.hookonce("outbox", "retry", "webhook:evt_a:A", "--yes")
            return 500 if self.order == ["a"] else 200

        self.backlog("abcde", "concurrency = 1", "max_attempts = 3")
        self.db.sql("CREATE FUNCTION postpone() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.available_at := now() + '50 s'; RETURN NEW; END $$;"
                    "CREATE TRIGGER postpone BEFORE UPDATE ON hookonce_queue FOR EACH ROW WHEN (NEW.state = 'retrying') EXECUTE FUNCTION postpone()")
        self.route.answer = respond
        self.gate.set()
        self.drain()
        self.assertEqual("".join(self.order), "abcade")

    @hook.long
    def test_late_routing_makes_no_claim_skip_a_message(self):
        """A second dispatcher had found the first message unrouted too."""
        self.backlog("ab", "concurrency = 1")
        self.hookonce("outbox", "pause", "crm")
        self.drain()
        self.hookonce("outbox", "resume", "crm")
        self.gate.set()
        rival = hook.postgres.Session(self.db.url)
        self.addCleanup(rival.close)
        rival.run("BEGIN;" + statement("routing_enqueue", kinds=[{"ids": [1], "sinks": ["crm"]}], hash=1, forwards={"crm": ""}, withheld="x"))
        self.drain()
        self.assertEqual(self.order, ["a", "b"])

    def test_drain_does_not_wait_if_nothing_else_is_due(self):
        self.backlog("a", "concurrency = 1", "event_type = A")
        self.start_holder()
        self.assertEqual(self.start_waiter("--max-time", "1h").wait(hook.PATIENCE), 0)

    def test_failed_message_does_not_stop_later_ones(self):
        self.backlog(["bad", "a", "b"], "concurrency = 1")
        self.gate.set()
        self.drain()
        self.assertEqual((self.order[:2], self.published()), (["bad", "a"], 2))

    def test_failed_retry_is_recorded_even_if_it_cannot_yield(self):
        self.hold_retries()
        self.backlog(["bad"], "concurrency = 1")
        self.gate.set()
        self.drain()
        self.db.sql("ALTER TABLE hookonce_sinks ADD CONSTRAINT picky CHECK (retries_yield_until IS NULL)")
        self.again()
        self.assertRegex(self.drain()[1], "cannot put new events before the retries of crm: .*picky")
        self.assertEqual(self.db.sql("SELECT attempts, state, last_error FROM hookonce_queue"), [("2", "retrying", "HTTP 500")])

    def test_other_limits_count_one_process(self):
        self.backlog("abcd", "concurrency = 2")
        self.start("--jobs", "2", "--drain")
        hook.wait_for(lambda: len(self.inside) == 4)

    def test_default_of_a_command_counts_one_process(self):
        self.configure(run=self.gated_command())
        put(self.db, "a", "A")
        put(self.db, "b", "A")
        self.start("--jobs", "2", "--drain")
        hook.wait_for(lambda: self.db.count("hookonce_queue", "state = 'sending'") == 2)
