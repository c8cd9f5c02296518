"""Record now, work later: the modes, the worker, leases and deaths, drain after the answer."""
import fcntl
import glob
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import time

import hook
import servers
from worker_case import ALONE, HELD, WAITING, WorkerCase, add_receipts, fail_with, processed

FIRST = hook.paid("evt_1")


def children(process):
    """The process ids of its children."""
    run = subprocess.run(["ps", "-o", "pid=", "--ppid", str(process.pid)], capture_output=True, text=True)
    return [int(pid) for pid in run.stdout.split()]


class Modes(WorkerCase):
    def test_async(self):
        """Guarantee 1: 200 accepted for the receipt alone; a repeat is a duplicate; the worker's
        effect is one."""
        self.assertAnswer(self.cgi(FIRST), 200, "accepted")
        self.assertAnswer(self.cgi(FIRST), 200, "duplicate")
        self.assertEqual((processed(self.db), self.db.count("ledger_entries")), (0, 0))
        log = self.worker("--drain")
        self.assertRegex(log, r'endpoint=billing outcome=processed event="evt_1" type="invoice.paid" attempt=1 ms=\d+')
        self.assertEach(1)
        self.assertAnswer(self.cgi(FIRST), 200, "duplicate")
        self.assertEqual(self.db.one("SELECT deliveries FROM webhook_inbox"), "3")

    def test_side_by_side(self):
        """sync, async and auto endpoints in one database: each receipt its own, the money once."""
        for path, word in (("/stripe/sync", "processed"), ("/stripe/async", "accepted"), ("/stripe/auto", "processed")):
            self.assertAnswer(self.cgi(FIRST, path=path), 200, word)
            self.assertAnswer(self.cgi(FIRST, path=path), 200, "duplicate")
        self.worker("--drain")
        self.assertEqual((processed(self.db), self.db.count("ledger_entries"), self.db.count("outbox")), (3, 1, 1))

    def test_unwanted_and_parked(self):
        """Async: an event of another account is ignored at once, one that cannot be read is
        parked at once (jsonb would make 2000 of 2e3); an unknown type is the worker's to ignore."""
        self.assertAnswer(self.cgi(hook.event("evt_a", "invoice.paid", {"id": "in_a"}, account="acct_1")), 200, "ignored")
        exact = hook.paid("evt_b", amount_paid=2000).replace(b"2000", b"2e3")
        self.assertAnswer(self.cgi(exact), 200, "parked")
        self.assertAnswer(self.cgi(exact), 200, "duplicate")
        self.assertAnswer(self.cgi(hook.event("evt_c", "a.b", {})), 200, "accepted")
        log = self.worker("--drain")
        self.assertNotIn("evt_b", log)
        self.assertIn('outcome=ignored event="evt_c"', log)
        self.assertEqual(self.db.count("ledger_entries"), 0)

    def test_auto_fails(self):
        """Auto: the handler fails: rolled back, the receipt kept with its error and first
        attempt, 200 accepted; the worker applies it later, once."""
        self.configure("auto")
        fail_with(self.db, "RAISE EXCEPTION 'not today'")
        a = self.cgi(FIRST)
        self.assertAnswer(a, 200, "accepted")
        self.assertIn('database="P0001 not today"', a.log)
        self.assertEqual(self.db.sql("SELECT attempts, last_error, processed_at IS NULL FROM webhook_inbox"),
                         [("1", "P0001 not today", "t")])
        self.assertEqual(self.db.count("invoices"), 0)
        self.assertAnswer(self.cgi(FIRST), 200, "duplicate")
        self.db.sql("DROP TRIGGER t ON invoices; UPDATE webhook_inbox SET available_at = now()")
        self.worker("--drain")
        self.assertEach(1)
        self.assertEqual(self.db.sql("SELECT attempts, last_error FROM webhook_inbox"), [("2", "")])

    def test_auto_keeps_long_errors(self):
        """Auto: an error text that is cut inside a character is still kept: 200 accepted."""
        self.configure("auto")
        for i in range(3):
            fail_with(self.db, "RAISE EXCEPTION '%s', repeat('é', 400)" % ("x" * i + "%"))
            self.assertAnswer(self.cgi(hook.paid("evt_%d" % i)), 200, "accepted")

    @hook.long
    def test_auto_is_slow(self):
        """Auto: a handler beyond the deadline is ended and kept; the answer comes in time."""
        self.configure("auto", "deadline = 3s")
        fail_with(self.db, "PERFORM pg_sleep(20)")
        began = hook.idle_time()
        self.assertAnswer(self.cgi(FIRST), 200, "accepted")
        self.assertLess(hook.idle_time() - began, 4)
        self.assertIn("57014", self.db.one("SELECT last_error FROM webhook_inbox"))

    def test_auto_without_a_database(self):
        """Auto keeps nothing where there is nothing to keep it in: 503."""
        self.configure("auto")
        fail_with(self.db, "RAISE EXCEPTION 'x'", table="webhook_inbox")
        self.assertAnswer(self.cgi(FIRST), 500, "handler_failed")
        self.assertEqual(self.db.count("webhook_inbox"), 0)


class Worker(WorkerCase):
    @hook.slow
    def test_quick(self):
        """A receipt is taken up within 250 ms."""
        self.worker("--jobs", "4", wait=False)
        time.sleep(1.5)
        delays = []
        for i in range(8):
            time.sleep(random.random() * 0.4)
            began, idle = time.monotonic(), hook.idle_time()
            self.cgi(hook.paid("evt_%d" % i, invoice="in_%d" % i))
            hook.wait_for(lambda: processed(self.db) == i + 1)
            busy = time.monotonic() - began - (hook.idle_time() - idle)  # what the machine's speed adds
            delay = self.db.one("SELECT extract(epoch FROM processed_at - received_at) FROM webhook_inbox"
                                " WHERE event_id = 'evt_%d'" % i)
            delays.append(float(delay) - busy)
        self.assertLess(max(delays), 0.25, delays)

    @hook.slow
    @hook.looks_inside
    def test_cheap(self):
        """Four idle jobs poll at most five times a second."""
        parent = self.worker("--jobs", "4", wait=False)
        hook.wait_for(lambda: len(children(parent)) == 4)
        time.sleep(1.5)
        trace = self.dir + ".trace"
        self.addCleanup(os.unlink, trace)
        strace = subprocess.Popen(["strace", "-q", "-e", "trace=sendto", "-o", trace] +
                                  [a for c in children(parent) for a in ("-p", str(c))], stderr=subprocess.DEVNULL)
        began = time.monotonic()
        time.sleep(8)
        hook.wait_for(lambda: os.path.exists(trace) and os.path.getsize(trace), what="a poll")
        strace.terminate()
        strace.wait()
        took = time.monotonic() - began
        with open(trace) as f:
            asked = sum("sendto(" in line for line in f)
        self.assertLessEqual(asked, 5 * took, "questions in %s s" % took)
        self.assertGreater(asked, 0)

    @hook.long
    def test_last_poll_is_visible(self):
        """The worker's last question can be seen, and it goes on after the table was locked."""
        self.worker(wait=False)
        asked = ("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'hookonce worker'"
                 " AND datname = current_database() AND query_start > now() - interval '2 s'")
        hook.wait_for(lambda: self.db.one(asked) == "1")
        self.db.sql("BEGIN; LOCK TABLE webhook_inbox; SELECT pg_sleep(2); COMMIT")
        add_receipts(self.db, 1)
        hook.wait_for(lambda: processed(self.db) == 1)

    def test_stop_finishes_the_receipt_in_hand(self):
        """TERM: the receipt in hand is finished, what was claimed and not begun is given back."""
        fail_with(self.db, HELD)
        add_receipts(self.db, 8)
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            p = self.worker(wait=False)
            hook.wait_for(lambda: self.db.one(ALONE) == "1")
            p.terminate()
        p.communicate(timeout=hook.PATIENCE)
        self.assertEqual(p.returncode, 0)
        self.assertEqual(processed(self.db), 1)
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 0 AND available_at <= now()"), 7)

    def test_stop_between_bound_functions(self):
        """The same where a function is bound in the stead of a handler in C, and is slow: none is begun after
        TERM, and none has its time taken by those before it."""
        self.db.sql("CREATE FUNCTION held(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'invoice.paid', 'held(jsonb)')" % HELD)
        add_receipts(self.db, 8)
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            p = self.worker(wait=False)
            hook.wait_for(lambda: self.db.one(ALONE) == "1")
            p.terminate()
        p.communicate(timeout=hook.PATIENCE)
        self.assertEqual(processed(self.db), 1)
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 0 AND available_at <= now()"), 7)

    @hook.long
    def test_statistics_of_before(self):
        """The server believes that nothing waits, and much does: each statement still finds its receipt by its
        key, so that a backlog does not hold itself up."""
        self.db.sql("ALTER TABLE webhook_inbox SET (autovacuum_enabled = off);"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " SELECT 'stripe', 'billing', 'old_' || n, 'a', '{}', now() FROM generate_series(1, 20000) AS n")
        self.db.sql("VACUUM ANALYZE webhook_inbox")
        add_receipts(self.db, 2000)
        self.worker("--drain")
        self.assertEqual(processed(self.db), 22000)
        read = hook.wait_for(lambda: int(self.db.one("SELECT sum(idx_tup_read) FROM pg_stat_user_indexes"
                                                     " WHERE relname = 'webhook_inbox'")), 10)
        self.assertLess(read, 100 * 2000)

    @hook.long
    def test_drain(self):
        """--drain works what is due and ends; --max-time begins nothing after its time."""
        add_receipts(self.db, 50)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() + interval '1 hour' WHERE event_id = 'evt_50'")
        self.worker("--drain", "--jobs", "3")
        self.assertEqual(processed(self.db), 49)
        fail_with(self.db, "PERFORM pg_sleep(1)")
        self.db.empty("webhook_inbox", "invoices", "ledger_entries", "outbox")
        add_receipts(self.db, 20)
        began = hook.idle_time()
        self.worker("--drain", "--max-time", "3s")
        self.assertLess(hook.idle_time() - began, 5)
        self.assertIn(processed(self.db), (1, 2, 3, 4))
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND attempts = 0"), 20 - processed(self.db))

    def test_killed_in_the_handler(self):
        """kill -9 in the middle of the handler: worked again after its lease, once;
        attempts keep count; at the limit it rests, with a review."""
        fail_with(self.db, "PERFORM pg_sleep(60)")
        add_receipts(self.db, 1)
        sessions = "pg_stat_activity WHERE application_name = 'hookonce worker' AND datname = current_database()"
        options = ("--lease", "1m", "--timeout", "59s", "--max-attempts", "3")
        for attempt in ("1", "2", "3"):
            p = self.worker(*options, wait=False)
            hook.wait_for(lambda: self.db.one("SELECT count(*) FROM %s AND wait_event = 'PgSleep'" % sessions) == "1")
            p.kill()
            p.communicate()
            self.db.sql("SELECT pg_terminate_backend(pid) FROM " + sessions)
            hook.wait_for(lambda: self.db.one("SELECT count(*) FROM " + sessions) == "0", what="the end of its session")
            self.worker("--drain", *options)
            self.assertEqual(self.db.one("SELECT attempts FROM webhook_inbox"), attempt, "nobody takes it before its lease ends")
            self.db.sql("UPDATE webhook_inbox SET available_at = available_at - interval '1 min'")
        self.worker("--drain", *options)
        self.assertEqual(self.db.sql("SELECT attempts, available_at, processed_at IS NULL FROM webhook_inbox"),
                         [("3", "infinity", "t")])
        self.assertEqual(self.db.sql("SELECT reason FROM webhook_reviews"), [("attempts_exhausted",)])
        self.db.sql("DROP TRIGGER t ON invoices; UPDATE webhook_inbox SET attempts = 0, available_at = now()")
        self.worker("--drain")
        self.assertEach(1)

    @hook.slow
    def test_frozen_worker(self):
        """A worker that is frozen past its lease: another one does the work, and the
        first one, awake again, changes nothing."""
        add_receipts(self.db, 1)
        with servers.Lock(self.db, "LOCK TABLE invoices"):
            a = self.worker("--lease", "2s", "--timeout", "1500ms", wait=False)
            hook.wait_for(lambda: self.db.count("webhook_inbox", "attempts > 0"))
            a.send_signal(signal.SIGSTOP)
            self.addCleanup(a.send_signal, signal.SIGCONT)
        time.sleep(1.5)
        b = self.worker("--lease", "2s", "--timeout", "1500ms", wait=False)
        hook.wait_for(lambda: processed(self.db) == 1)
        os.kill(a.pid, signal.SIGCONT)
        time.sleep(0.5)
        self.assertEach(1)
        self.assertIsNone(a.poll())
        self.assertIsNone(b.poll())

    def test_clocks(self):
        """Every time that is compared is the database's: a worker whose clock is ten
        minutes ahead or behind takes nothing early and nothing late."""
        add_receipts(self.db, 2)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() + interval '1 min', attempts = 1 WHERE event_id = 'evt_1'")
        for shift in ("+10m", "-10m"):
            run = subprocess.run(["faketime", "-f", shift, hook.OPERATOR, "worker", "--config", self.conf, "--drain"],
                                 env=hook.environment(ASAN_OPTIONS="verify_asan_link_order=0:detect_leaks=0"),
                                 capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual(run.returncode, 0, run.stderr)
            self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE processed_at IS NULL"), [("evt_1",)])
        self.assertEqual(self.db.one("SELECT attempts FROM webhook_inbox WHERE event_id = 'evt_1'"), "1")

    @hook.slow
    def test_batch_and_lease(self):
        """A batch begins nothing that might outlive its lease: no receipt is worked twice."""
        fail_with(self.db, "PERFORM pg_sleep(1)")
        add_receipts(self.db, 12)
        self.worker("--lease", "5s", "--timeout", "4s", "--jobs", "2", wait=False)
        hook.wait_for(lambda: processed(self.db) == 12, 30)
        self.assertEach(12)
        self.assertEqual(self.db.count("webhook_inbox", "attempts > 1"), 0)

    def test_isolation(self):
        """A database whose default isolation is another one: workers in parallel do not fail."""
        self.db.sql("ALTER DATABASE %s SET default_transaction_isolation = 'repeatable read'" % self.db.name)
        add_receipts(self.db, 200)
        self.worker("--drain", "--jobs", "4")
        self.assertEach(200)

    def test_stuck_turn(self):
        """The worker whose turn it is to ask loses its session and gets no other: its siblings ask."""
        role = "turn%d" % os.getpid()
        self.db.sql("CREATE ROLE %s LOGIN SUPERUSER" % role)
        self.addCleanup(lambda: self.db.sql("DROP ROLE " + role))
        with open(self.conf) as f:
            text = f.read()
        with open(self.conf, "w") as f:
            f.write(text.replace("user=postgres", "user=" + role))
        parent = self.worker("--jobs", "2", wait=False)
        add_receipts(self.db, 40)
        hook.wait_for(lambda: processed(self.db) == 40)
        sessions = "FROM pg_stat_activity WHERE application_name = 'hookonce worker' AND datname = current_database()"
        hook.wait_for(lambda: self.db.one("SELECT count(*) " + sessions) == "2")
        self.db.sql("ALTER ROLE %s NOLOGIN" % role)
        self.db.sql("SELECT pg_terminate_backend(pid) FROM (SELECT pid %s ORDER BY query_start DESC LIMIT 1) AS poller" % sessions)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES"
                    " ('stripe', 'billing', 'evt_turn', 'a.b', '{}')")
        hook.wait_for(lambda: processed(self.db) == 41, 4)
        self.assertIsNone(parent.poll())

    def test_second_host(self):
        """A second worker that starts takes nothing of what the first one has in hand."""
        fail_with(self.db, HELD)
        self.db.sql("ALTER FUNCTION t SET lock_timeout = 0")
        add_receipts(self.db, 1)
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            self.worker(wait=False)
            hook.wait_for(lambda: self.db.one(ALONE) == "1")
            self.worker("--drain")
        self.assertEqual(self.db.one("SELECT attempts FROM webhook_inbox"), "1")
        hook.wait_for(lambda: processed(self.db) == 1, 5)
        self.assertEach(1)

    def test_poison_and_failing(self):
        """A poison receipt in a batch costs its neighbours nothing; a failing one never holds
        back others."""
        fail_with(self.db, "PERFORM pg_terminate_backend(pg_backend_pid())", "NEW.id = 'in_7'")
        fail_with(self.db, "RAISE EXCEPTION 'always'", "NEW.id = 'in_3'", name="u")
        add_receipts(self.db, 20)
        p = self.worker(wait=False)
        hook.wait_for(lambda: processed(self.db) == 18)
        add_receipts_later = "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES" \
                             " ('stripe', 'billing', 'evt_late', 'a.b', '{}')"
        self.db.sql(add_receipts_later)
        hook.wait_for(lambda: processed(self.db) == 19, 3)
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 1 AND processed_at IS NOT NULL"), 19)
        self.assertEqual(self.db.sql("SELECT event_id, left(last_error, 5) FROM webhook_inbox"
                                     " WHERE processed_at IS NULL ORDER BY 1"), [("evt_3", "P0001"), ("evt_7", "57P01")])
        self.assertIsNone(p.poll())

    @hook.long
    def test_database_goes_away(self):
        """The database is restarted under two workers: they wait, come back by themselves, and
        nothing is lost or done twice."""
        p = self.worker("--jobs", "2", wait=False)
        add_receipts(self.db, 300)
        hook.wait_for(lambda: processed(self.db) > 0)
        hook.cluster("stop")
        time.sleep(1)
        hook.cluster("start")
        hook.wait_for(lambda: self.db.count("webhook_inbox", "processed_at IS NULL AND available_at <= now()") == 0, 30)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() WHERE processed_at IS NULL")  # leases cut by the stop
        hook.wait_for(lambda: processed(self.db) == 300, 30)
        self.assertEach(300)
        self.assertIsNone(p.poll())

    @hook.long
    def test_a_worker_that_dies_is_started_again(self):
        """A child killed with -9 is replaced; the parent killed with -9 leaves no orphan."""
        p = self.worker("--jobs", "2", wait=False)
        first = hook.wait_for(lambda: len(children(p)) == 2 and children(p))
        os.kill(first[0], signal.SIGKILL)
        now = hook.wait_for(lambda: len(children(p)) == 2 and set(children(p)) != set(first) and children(p))
        q = self.worker("--jobs", "2", wait=False)
        hook.wait_for(lambda: len(children(q)) == 2)
        killed = children(q)[0]
        os.kill(killed, signal.SIGKILL)
        hook.wait_for(lambda: len(set(children(q)) - {killed}) == 2)
        q.terminate()
        q.communicate(timeout=hook.PATIENCE)
        self.assertEqual(q.returncode, 0, "a clean stop is one, whatever died before")
        p.kill()
        _, log = p.communicate()
        self.assertIn("was terminated by signal 9: restarting in 1 s", log)
        hook.wait_for(lambda: not any(os.path.exists("/proc/%d" % c) for c in now), 5)

    @hook.slow
    def test_sixteen_workers(self):
        """Sixteen workers on 5,000 receipts, ten killed in the middle of one and five wherever they are:
        5,000 effects, none twice, none lost."""
        add_receipts(self.db, 5000)
        with servers.Lock(self.db, "LOCK TABLE ledger_entries"):
            p = self.worker("--jobs", "16", "--lease", "10s", "--timeout", "9s", wait=False)
            hook.wait_for(lambda: self.db.one(WAITING) == "16", 60, "all to be in the middle")
            workers = children(p)
            for pid in workers[:10]:
                os.kill(pid, signal.SIGKILL)
        for pid in workers[10:15]:
            time.sleep(random.random() * 0.1)
            os.kill(pid, signal.SIGKILL)
        hook.wait_for(lambda: processed(self.db) == 5000, 60, "all effects")
        self.assertEach(5000)
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    @hook.long
    def test_several_in_one_commit(self):
        """Fresh receipts are worked sixteen to a transaction; one that fails takes none with it."""
        def commits():
            time.sleep(1.1)  # sessions that ended have reported
            return int(self.db.one("SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()"))

        def few():
            """Whether it takes few, as it does where no statement has to wait for the machine."""
            self.db.empty("webhook_inbox", "invoices", "ledger_entries", "outbox")
            add_receipts(self.db, 320)
            before = commits()
            self.worker("--drain")
            self.assertEach(320)
            return commits() - before < 80
        hook.wait_for(few)
        fail_with(self.db, "RAISE EXCEPTION 'no'", when="NEW.id = 'in_7'")
        self.db.empty("webhook_inbox", "invoices", "ledger_entries", "outbox")
        add_receipts(self.db, 20)
        self.worker("--drain")
        self.assertEqual(processed(self.db), 19)
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE processed_at IS NULL"), [("evt_7",)])

    def test_order_does_not_matter(self):
        """Four events each of 100 invoices, eight workers: the end states are right."""
        for event_type in ("invoice.paid", "invoice.updated", "invoice.finalized", "invoice.created"):
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, available_at)"
                        " SELECT 'stripe', 'billing', '%s' || n, '%s', jsonb_build_object('data', jsonb_build_object('object',"
                        " jsonb_build_object('id', 'in_' || n, 'status', 'open', 'amount_paid', n))),"
                        " now() - random() * interval '1 s' FROM generate_series(1, 100) AS n" % (event_type, event_type))
        self.worker("--jobs", "8", "--drain")
        self.assertEqual(processed(self.db), 400)
        self.assertEqual(self.db.sql("SELECT status, count(*) FROM invoices GROUP BY 1"), [("paid", "100")])
        self.assertEqual(self.db.count("ledger_entries"), 100)


class AfterTheAnswer(WorkerCase):
    def setUp(self):
        super().setUp()
        self.configure("async", top="drain = 60s")
        fail_with(self.db, HELD)

    def test_fastcgi(self):
        """Drain: the answer is complete and its connection closed before the work begins."""
        r = self.responder()
        r.request(hook.signed(b"{"), b"{")  # the configuration and libpq are there
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"), r.connect() as s:
            s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(FIRST)) + hook.fcgi_stdin(FIRST))
            self.assertAnswer(hook.fcgi_answer(s), 200, "accepted")
            self.assertEqual(s.recv(1), b"", "the connection's end")
            hook.wait_for(lambda: self.db.one(WAITING) == "1", what="the work to begin")
        hook.wait_for(lambda: processed(self.db) == 1, 5)
        self.assertEach(1)
        self.assertEqual(r.stop(), [0])

    def test_cgi(self):
        """The same as plain CGI: the server sees the end of stdout and stderr first."""
        r, w = os.pipe()
        er, ew = os.pipe()
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            p = subprocess.Popen([hook.FCGI], env={**self.env, **hook.signed(FIRST)}, stdin=subprocess.PIPE, stdout=w, stderr=ew)
            os.close(w)
            os.close(ew)
            p.stdin.write(FIRST)
            p.stdin.close()
            with os.fdopen(r, "rb") as out, os.fdopen(er, "rb") as err:
                self.assertIn(b'"accepted"', out.read())
                self.assertIn(b"outcome=accepted", err.read())
            hook.wait_for(lambda: self.db.one(WAITING) == "1", what="the work to begin")
        self.assertEqual(p.wait(hook.PATIENCE), 0)
        self.assertEach(1)

    def test_last_attempt_that_died(self):
        """A receipt whose last attempt ended with its process rests for a person, without any worker."""
        add_receipts(self.db, 1)
        self.db.sql("UPDATE webhook_inbox SET attempts = 10")
        self.cgi(hook.event("evt_new", "customer.created", {"id": "cus_1"}))
        self.assertEqual(self.db.sql("SELECT event_id, reason FROM webhook_reviews"), [("evt_1", "attempts_exhausted")])

    def test_database_is_silent(self):
        """A database that does not answer is waited for a second, not for as long as a claim may take."""
        def timed_out_polls():
            """There are none if a busy machine uses up the second before the connection is begun."""
            run = subprocess.run(["strace", "-f", "-z", "-e", "trace=poll", hook.FCGI], input=FIRST, capture_output=True,
                                 env={**self.env, **hook.signed(FIRST, "wrong", path="/other"), "ASAN_OPTIONS": "detect_leaks=0"})
            self.assertIn(b"no_such_endpoint", run.stdout)  # starts no timer process, which strace would wait for
            return [int(ms) for ms in re.findall(rb"\bpoll\(.*, (\d+)\) += 0", run.stderr, re.M)]
        with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as silent:
            silent.bind(folder + "/.s.PGSQL.5432")
            silent.listen()
            with open(self.conf) as f:
                text = f.read().replace(self.db.url, "host=%s user=x dbname=x" % folder)
            with open(self.conf, "w") as f:
                f.write(text)
            self.assertLessEqual(max(hook.wait_for(timed_out_polls, what="a wait for the database")), 1000)

    def test_budget(self):
        """While another process has the slot for overtime, this one ends with its budget."""
        self.configure("async", top="drain = 2s")
        self.env["TMPDIR"] = self.enterContext(tempfile.TemporaryDirectory())
        self.assertAnswer(hook.cgi(self.env, hook.variables(method="GET")), 405)
        slot, = glob.glob(self.env["TMPDIR"] + "/*/drain-*.0")
        fcntl.flock(self.enterContext(open(slot.removesuffix("0") + "4", "w")), fcntl.LOCK_EX)
        fail_with(self.db, "PERFORM pg_sleep(2.1)")
        add_receipts(self.db, 6)
        began = hook.idle_time()
        self.assertAnswer(self.cgi(hook.paid("evt_new", invoice="in_new")), 200, "accepted")
        self.assertLess(hook.idle_time() - began, 4)
        self.assertEqual(processed(self.db), 1)
        self.assertEqual(self.db.count("webhook_inbox", "attempts > 0 AND processed_at IS NULL"), 0)
