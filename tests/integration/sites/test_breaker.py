"""Guarantee 7: a hung site or database server blocks no other site, and nothing is lost or doubled meanwhile."""
import concurrent.futures
import contextlib
import os
import pathlib
import signal
import socket
import time

import hook
import pool_case
import servers
from noting import NOTING, noted
from pooler import Pooler

DENIED = "(circuit breaker open)"
ENDED_EARLY = "the process is needed for other requests"
BRIEF = "patience = 2s"


class Case(pool_case.Case):
    def setUp(self):
        super().setUp()
        self.healthy_db = self.database()
        self.healthy = self.site("healthy", self.healthy_db.url)

    def shared_pool(self, processes=1, *sites):
        pool = self.responder(processes)
        for conf in (self.healthy, *sites):
            self.until("status=200", lambda: self.pay(pool, conf))
        return pool

    def until(self, text, send):
        """Sends until a response's log has the text. Returns all responses."""
        responses = []
        hook.wait_for(lambda: responses.append(send()) or text in responses[-1].log, 30, text)
        return responses

    def recover(self, pool, conf):
        self.until("outcome=processed", lambda: self.pay(pool, conf))


class Site(Case):
    @hook.slow
    def test_opens_and_closes(self):
        """Another process knows of the failures. The denied event is booked once by its retry."""
        locked = self.site("locked", self.db.url, endpoint=BRIEF)
        first, second = self.shared_pool(1, locked), self.shared_pool(1, locked)
        with servers.Lock(self.db, "LOCK invoices"):
            self.assertEqual({r.word for r in self.until("circuit breaker is open", lambda: self.pay(first, locked))}, {"database_timeout"})
            responses = self.until(DENIED, lambda: self.pay(second, locked, "denied"))
            self.assertNotIn("circuit breaker is open", "".join(r.log for r in responses))
            self.assertAnswer(responses[-1], 503, "database_timeout")
            self.assertEqual(responses[-1].headers["retry-after"], "10")
            self.assertAnswer(self.pay(second, self.healthy), 200, "processed")
        self.assertIn("circuit breaker is closed", self.until("outcome=processed", lambda: self.pay(first, locked))[-1].log)
        self.until("status=200", lambda: self.pay(second, locked, "denied"))
        second.stop()
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_failures WHERE event_id = 'evt_denied'"), [("evt_denied",)])
        self.assertEqual(self.db.count("ledger_entries", "invoice_id = 'in_denied'"), 1)

    @hook.slow
    def test_one_slow_event_opens_nothing(self):
        site = self.site("site", self.db.url, endpoint=BRIEF)
        pool = self.shared_pool(1, site)
        with servers.Lock(self.db, "INSERT INTO invoices (id, status) VALUES ('in_poison', 'open')"):
            for _ in range(2):
                response = self.pay(pool, site, "poison")
                self.assertAnswer(response, 503, "database_timeout")
                self.assertNotIn("circuit breaker", response.log)
            self.assertNotIn(DENIED, self.pay(pool, site).log)

    @hook.slow
    def test_mode_auto_stores_without_the_handler(self):
        locked = self.site("locked", self.db.url, endpoint="mode = auto\ndeadline = 400ms")
        pool = self.shared_pool(1, locked)
        with servers.Lock(self.db, "LOCK invoices"):
            responses = self.until("circuit breaker is open", lambda: self.pay(pool, locked))
            hook.wait_for(lambda: responses.append(self.pay(pool, locked)) or "database=" not in responses[-1].log, 30, "a deferred handler")
        self.assertEqual({(r.status, r.word) for r in responses}, {(200, "accepted")})
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), len(responses))
        self.recover(pool, locked)

    @hook.slow
    def test_spool(self):
        locked = self.site("locked", self.db.url, "spool = %s/spool" % self.dir, "spool = on\n" + BRIEF)
        pool = self.shared_pool(1, locked)

        def pay_after_the_hold():
            """For a minute, requests go behind the spooled ones, and do not try the database."""
            with contextlib.suppress(FileNotFoundError):
                os.utime(self.dir + "/spool/holding", (time.time() - 61,) * 2)
            return self.pay(pool, locked)
        with servers.Lock(self.db, "LOCK webhook_inbox"):
            responses = self.until(DENIED, pay_after_the_hold)
        self.assertEqual({(r.status, r.word) for r in responses}, {(200, "spooled")})
        hook.wait_for(lambda: self.db.count("webhook_inbox") == 1 + len(responses), 90, "the replay, without further requests")

    @hook.slow
    def test_a_last_chance_is_never_denied(self):
        """Its provider will not retry it."""
        locked = self.site("locked", self.db.url, endpoint=BRIEF)
        once = self.site("once", self.db.url, endpoint="sends_once = on\nmode = async\nspool = off")
        pool = self.shared_pool(1, locked)
        with servers.Lock(self.db, "LOCK invoices"):
            self.until(DENIED, lambda: self.pay(pool, locked))
            self.assertAnswer(self.pay(pool, once), 200, "accepted")
        self.recover(pool, locked)
        with servers.Lock(self.db, "LOCK webhook_inbox"):  # this also denies requests that could defer their handler
            self.until(DENIED, lambda: self.pay(pool, locked))
        self.assertAnswer(self.pay(pool, once), 200, "accepted")

    @hook.slow
    def test_plain_cgi(self):
        """Only one process waits for a hung site. Without other sites, the first delivery after the hang is accepted."""
        locked = self.site("locked", self.db.url, endpoint=BRIEF)

        def burst():
            with concurrent.futures.ThreadPoolExecutor(3) as threads:
                return list(threads.map(lambda request: hook.cgi(self.env, *request), [self.payment(locked) for _ in range(3)]))
        with servers.Lock(self.db, "LOCK invoices"):
            hook.wait_for(lambda: any(ENDED_EARLY in r.log or DENIED in r.log for r in burst()), 30, "a quick 503")
        self.assertAnswer(hook.cgi(self.env, *self.payment(self.site("locked", self.db.url))), 200, "processed")

    def test_damaged_shared_files(self):
        """No delivery depends on their content."""
        locked = self.site("locked", "host=%s" % hook.NOWHERE)
        pool = self.shared_pool()
        self.assertAnswer(self.pay(pool, locked), 503, "database_unavailable")
        pool.stop()
        files = [path for path in pathlib.Path(self.dir).glob("hookonce-*/*") if path.name.startswith(("pool-", "circuits-"))]
        self.assertEqual(len(files), 2)
        for path in files:
            path.write_bytes(b"\xff" * path.stat().st_size)
        self.assertAnswer(self.pay(self.shared_pool(), locked), 503, "database_unavailable")


class EventType(Case):
    """The handler of noted.* waits for a lock. The database responds with an error, and is healthy otherwise."""

    def setUp(self):
        super().setUp()
        self.db.sql(NOTING)
        self.shop = self.site("shop", self.db.url, endpoint=BRIEF)

    def note(self, conf, kind="own", **fields):
        body = noted(next(self.serial), kind, **fields)
        return hook.signed(body, HOOKONCE_CONF=conf), body

    @contextlib.contextmanager
    def stalled(self, send):
        """Enters while a request's handler has slept for a while. On a busy machine, the first one may end unseen."""
        def seen():
            if sent[-1].done():
                sent.append(thread.submit(send))
            return self.sessions("wait_event = 'PgSleep' AND now() - query_start BETWEEN '0.4s' AND '1.5s'")
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            sent = [thread.submit(send)]
            hook.wait_for(seen, 30, "a stalled request")
            yield
        for request in sent:
            request.result()

    @hook.slow
    def test_other_types_pass_in_a_shared_pool(self):
        pool = self.shared_pool(1, self.shop)
        with servers.Lock(self.db, "LOCK noted"):
            for kind in "own", "other":
                self.assertIn("the event type's circuit breaker is open", "".join(r.log for r in self.until(DENIED, lambda: pool.request(*self.note(self.shop, kind)))))
            self.assertEqual(self.until("status=200", lambda: self.pay(pool, self.shop))[0].word, "processed")
        self.until("outcome=processed", lambda: pool.request(*self.note(self.shop)))

    @hook.slow
    def test_other_types_pass_under_plain_cgi(self):
        """Even a handler that traps its cancellation, so that the database stays silent, holds back only its own type."""
        self.db.sql("CREATE OR REPLACE FUNCTION note(event jsonb) RETURNS void LANGUAGE plpgsql AS"
                    " $$ BEGIN PERFORM pg_sleep(30); EXCEPTION WHEN query_canceled THEN PERFORM pg_sleep(30); END $$")
        patient = self.site("patient", self.db.url)
        self.until("circuit breaker is open", lambda: hook.cgi(self.env, *self.note(self.shop)))
        with self.stalled(lambda: hook.cgi(self.env, *self.note(self.shop))):
            self.assertAnswer(hook.cgi(self.env, *self.payment(patient)), 200, "processed")

    @hook.slow
    def test_one_site_with_idle_processes_rejects_nothing(self):
        """Not even events of the failing type, some of which are healthy."""
        pool = self.responder(4)
        patient = self.site("patient", self.db.url)
        self.until("circuit breaker is open", lambda: pool.request(*self.note(self.shop, sleeps=30)))
        with self.stalled(lambda: pool.request(*self.note(self.shop, sleeps=30))):
            self.assertAnswer(pool.request(*self.note(patient)), 200, "processed")

    @hook.slow
    def test_a_hang_is_no_evidence_against_another_site(self):
        """Its burst of slow deliveries fills the pool, and succeeds."""
        self.healthy_db.sql(NOTING)
        pool = self.shared_pool(2, self.shop)
        self.assertAnswer(pool.request(*self.note(self.shop, sleeps=30)), 503, "database_timeout")
        self.assertEqual([r.word for r in pool.answers([self.note(self.healthy, sleeps=0.5) for _ in range(4)])], ["processed"] * 4)


class Server(Case):
    @hook.slow
    def test_a_silent_server(self):
        """Its third site is denied without a connection attempt."""
        silent = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(silent.close)
        pool = self.shared_pool()

        def new_site():
            name = "s%d" % next(self.serial)
            return self.site(name, "host=127.0.0.1 port=%d dbname=%s" % (silent.getsockname()[1], name), endpoint=BRIEF)
        responses = self.until(DENIED, lambda: self.pay(pool, new_site()))
        self.assertIn("server's circuit breaker is open", responses[1].log)
        self.assertEqual({r.status for r in responses}, {503})
        self.assertAnswer(self.pay(pool, self.healthy), 200, "processed")

    @hook.slow
    def test_a_pooler_is_not_blamed(self):
        """Sites that hang behind PgBouncer do not open the circuit of the others at its address."""
        pooler = Pooler(hook.SERVER + "/sock")
        self.addCleanup(pooler.close)
        paused = [self.site("p%d" % n, pooler.url(self.db.name) + " connect_timeout=%d" % (100 + n), endpoint=BRIEF) for n in range(3)]
        pool = self.shared_pool(1, *paused)
        pooler.command("PAUSE " + self.db.name)
        for conf in paused:
            self.until(DENIED, lambda: self.pay(pool, conf))
        response = self.pay(pool, self.site("new", pooler.url(self.healthy_db.name)))
        self.assertAnswer(response, 200, "processed")
        self.assertNotIn("circuit breaker", response.log)
        pooler.command("RESUME " + self.db.name)
        self.recover(pool, paused[0])

    @hook.slow
    def test_a_pooler_survives_a_frozen_server(self):
        """PgBouncer 1.18 crashes if a cancel request outlives its client, and then all sites are down."""
        pooler = Pooler(hook.SERVER + "/sock")
        self.addCleanup(pooler.close)
        site = self.site("site", pooler.url(self.db.name), endpoint=BRIEF)
        pool = self.shared_pool(1, site)
        with open(self.db.one("SHOW data_directory") + "/postmaster.pid") as f:
            frozen = [int(f.readline()), int(hook.psql(pooler.url(self.db.name), "SELECT pg_backend_pid()")[0][0])]
        for pid in frozen:
            os.kill(pid, signal.SIGSTOP)
        try:
            self.assertAnswer(self.pay(pool, site), 503, "database_timeout")
            time.sleep(6)  # longer than a cancel request waits without a pooler
            self.assertIn("cancel_req", str(pooler.command("SHOW CLIENTS")))
        finally:
            for pid in frozen:
                os.kill(pid, signal.SIGCONT)
        self.until("status=200", lambda: self.pay(pool, site) if pooler.process.poll() is None else self.fail("PgBouncer crashed"))


class Bulkhead(Case):
    def burst(self, pool, sites):
        return [hook.fcgi_answer(s) for s in [self.start_payment(pool, conf) for conf in sites]]

    @hook.slow
    def test_sites_that_hang_together(self):
        """Before any circuit opens, the waits beyond half of the pool end early."""
        pool = self.shared_pool(4, self.site("first", self.db.url))

        def new_sites():
            return [self.site("s%d" % n, self.db.url + " connect_timeout=%d" % (100 + n)) for n in (next(self.serial) for _ in range(6))]
        with servers.Lock(self.db, "LOCK invoices"):
            hook.wait_for(lambda: any(ENDED_EARLY in r.log for r in self.burst(pool, new_sites())), 30, "a wait that ends early")
        self.assertEqual(self.db.count("ledger_entries"), 1)

    @hook.slow
    def test_an_accepted_request_does_not_wait_out_a_hang(self):
        """The process took it while gathering a batch, so no other process can. An assistant serves it, and no wait is ended."""
        locked = self.site("locked", self.db.url, endpoint="mode = async")
        pool = self.shared_pool(1, locked)
        with servers.Lock(self.db, "LOCK webhook_inbox"):
            hung, healthy = map(self.enterContext, pool.together([self.payment(locked), self.payment(self.healthy)]))
            self.assertAnswer(hook.fcgi_answer(healthy), 200, "processed")
        self.assertAnswer(hook.fcgi_answer(hung), 200, "accepted")

    @hook.slow
    def test_a_site_known_to_be_slow_keeps_its_time(self):
        self.db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(1.5); RETURN NULL; END';"
                    "CREATE TRIGGER slow AFTER INSERT ON invoices EXECUTE FUNCTION slow()")
        slow = self.site("slow", self.db.url)
        pool = self.shared_pool(4, slow)
        for response in self.burst(pool, [slow] * 4):
            self.assertNotIn(ENDED_EARLY, response.log)
            self.assertNotIn(DENIED, response.log)
