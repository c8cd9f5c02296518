"""Every deployment of httpd-conf/ with a real web server: the same answers everywhere, and
what each server does in its own way pinned down (differs). The slow part: large bodies, crowds,
and servers and responders that are killed, stopped or told to load their configuration again.
"""
import hashlib
import hmac
import itertools
import os
import pathlib
import pwd
import random
import re
import signal
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import hook
import servers
from servers import at_once, chunks, plain

PATH = "/webhooks/stripe"
MIB = 1 << 20
LARGEST = 64 * MIB  # the highest max_body, and so the servers' limit
MULTI = "Grüße 世界 \U0001f680"  # two, three and four bytes a character
PROCESSES = 8

# Further endpoints, so that a path that goes astray, or is cut differently, is seen.
OTHER = """
[endpoint short]
path = /stripe
provider = stripe
secret = file:/etc/hookonce.billing.secret

[endpoint other]
path = /webhooks/stripe/other
provider = stripe
secret = file:/etc/hookonce.billing.secret

[endpoint push]
path = /webhooks/github
provider = github
max_body = 64M
secret = file:/etc/hookonce.billing.secret

[endpoint teams]
path = /webhooks/teams
provider = hmac
header = Authorization
separator = blank
id = digest
type = is:teams
secret = file:/etc/hookonce.billing.secret
reply = empty
wants_401 = on
"""

METHODS = ("GET", "HEAD", "PUT", "DELETE", "PATCH", "OPTIONS", "FOO")

# What is refused, after its status and reason: (name, body, headers).
REFUSALS = (
    (400, "signature_missing", "no signature", b"{}", {}),
    (400, "signature_malformed", "malformed", b"{}", {"Stripe-Signature": "t=1"}),
    (400, "signature_mismatch", "forged", b"{}", {"Stripe-Signature": hook.sign(b"{}", "whsec_other")}),
    (400, "signature_stale", "stale", b"{}", {"Stripe-Signature": hook.sign(b"{}", t=int(time.time()) - 3600)}),
    (400, "not_json", "no JSON", b"{no", None),
    (400, "not_json", "empty", b"", None),
    (400, "not_an_object", "no object", b'["evt_1"]', None),
    (400, "no_event_id", "no id", b'{"type": "invoice.paid"}', None),
    (415, "content_encoding", "gzip", hook.paid("evt_gzip"), {"Content-Encoding": "gzip"}),
)

# Odd paths: the server's normal form of our path, or 404; never another endpoint.
PATHS = (
    (PATH + "/", 200), (PATH + "//", 200), ("//webhooks//stripe", 200),
    ("/webhooks/../webhooks/stripe", 200), ("/webhooks/./stripe", 200), ("/webhooks/%73tripe", 200),
    (PATH + "/other/..", 200), ("/webhooks%2Fstripe", 200), (PATH + "/..", 404),
    (PATH + "/extra", 404), (PATH + "/extra/other", 404), (PATH + ";a", 404), (PATH + "%20", 404),
    (PATH + "x", 404), (PATH + "%00", 404), ("/WEBHOOKS/stripe", 404), ("/webhooks", 404),
    ("/webhooks/", 404), ("/webhooksX/x", 404), ("/stripe", 404),
    ("/webhooks/hookonce.fcgi", 404),
)


class Served:
    """What every deployment must do. A class names its configuration and what its server
    does in its own way: differs = {case: status}."""
    kind = conf = log = None
    group = "www-data"  # who may read the configuration: the group of hookonce.fcgi
    user = "www-data"
    spawned = False     # by spawn-fcgi.sh
    differs = {}
    path = PATH
    file, top, sections = "/etc/hookonce.conf", "healthz = on\n", OTHER  # the configuration, and what it adds to the example

    @classmethod
    def setUpClass(cls):
        cls.serial = itertools.count(1)
        cls.db = hook.Database()
        cls.addClassCleanup(cls.db.close)
        cls.web = cls.instance()
        cls.addClassCleanup(cls.end)
        cls.web.configure(cls.db, cls.file, lambda text: cls.top + text + cls.sections)
        cls.web.start()

    @classmethod
    def instance(cls):
        return servers.Instance(cls.kind, cls.conf, cls.group, cls.spawned, log=cls.log)

    @classmethod
    def end(cls):
        left = cls.web.stop()
        if left:
            raise AssertionError("left after the server's end: %s" % left)

    def event(self, **changes):
        """(id, body) of a new invoice.paid for an invoice of its own."""
        name = "%s_%d" % (type(self).__name__, next(self.serial))
        changes.setdefault("invoice", "in_" + name)
        return "evt_" + name, hook.paid("evt_" + name, **changes)

    def sized(self, size):
        """A new event of exactly so many bytes."""
        name, body = self.event(description="@")
        return name, body.replace(b"@", b"x" * (size - len(body) + 1))

    def send(self, body, method="POST", path=None, headers=None, length=True, timeout=hook.PATIENCE):
        """A request, signed unless headers bring a signature of their own."""
        items = list(headers.items()) if isinstance(headers, dict) else list(headers or ())
        if not any(k == "Stripe-Signature" for k, _ in items):
            items.append(("Stripe-Signature", hook.sign(body)))
        return plain(hook.http(self.web.port, body, method, path or self.path, items, length, timeout))

    def stored(self, name):
        return self.db.count("webhook_inbox", "event_id = '%s'" % name)

    def expect(self, answer, status, word=None, case=None):
        """The table's answer, or this server's own under that case: then without our body."""
        if case in self.differs:
            self.assertEqual(answer.status, self.differs[case], "%s: %s" % (case, answer))
            return
        self.assertEqual(answer.status, status, "%s: %s" % (case, answer))
        if word is not None:
            self.assertEqual(answer.word, word, answer)
            self.assertEqual(answer.headers.get("content-type"), "application/json", answer.raw)
            self.assertEqual(answer.headers.get("cache-control"), "no-store", answer.raw)

    def expect_working(self):
        """A new delivery is taken at once."""
        name, body = self.event()
        self.expect(self.send(body), 200, "processed")
        self.assertEqual(self.stored(name), 1)

    def test_outcomes(self):
        """Table of answers: processed, duplicate, ignored and parked are exactly 200."""
        name, body = self.event()
        cases = ((body, "processed"), (body, "duplicate"),
                 (hook.event(name + "_i", "customer.created", {"id": "cus_1"}), "ignored"),
                 (hook.paid(name + "_p", "in_parked", amount_paid="20"), "parked"))
        for body, outcome in cases:
            with self.subTest(outcome):
                answer = self.send(body)
                self.expect(answer, 200, outcome)
                self.assertEqual(answer.body, b'{"outcome":"%s"}\n' % outcome.encode())
        self.assertEqual(self.db.sql("SELECT deliveries, outcome, processed_at IS NULL FROM webhook_inbox "
                                     "WHERE event_id LIKE '%s%%' ORDER BY event_id" % name),
                         [("2", "processed", "f"), ("1", "ignored", "f"), ("1", "", "t")])

    def test_methods(self):
        """Another method is 405 with Allow: POST, and stores nothing."""
        name, body = self.event()
        for method in METHODS:
            with self.subTest(method):
                answer = self.send(b"" if method in ("GET", "HEAD") else body, method)
                self.expect(answer, 405, None, method)
                if method not in self.differs:
                    self.assertEqual(answer.headers.get("allow"), "POST", answer.raw)
                if method == "HEAD":
                    self.assertEqual(answer.body, b"", "HEAD has no body")
        self.assertEqual(self.stored(name), 0)

    def test_refusals(self):
        """Guarantee 5: what is refused gets its status and reason, and nothing is stored."""
        before = self.db.count("webhook_inbox")
        for status, word, case, body, headers in REFUSALS:
            with self.subTest(case):
                if case == "no signature":
                    answer = plain(hook.http(self.web.port, body, path=self.path))
                else:
                    answer = self.send(body, headers=headers)
                self.expect(answer, status, word, case)
        for length in ("-5", "12abc", "5,6", "1" + 20 * "0"):
            with self.subTest(length=length):
                answer = self.send(b"12345", headers={"Content-Length": length}, length=False)
                self.assertIn(answer.status, (400, 413), answer)
        self.assertEqual(self.db.count("webhook_inbox"), before)

    def test_query(self):
        """A query string never becomes an argument of ours."""
        for query in ("-v", "-c+/etc/passwd", "--config+/etc/passwd", "worker", "-s", "a=b&HOOKONCE_CONF=/x"):
            with self.subTest(query):
                _, body = self.event()
                self.expect(self.send(body, path=self.path + "?" + query), 200, "processed")

    def test_headers(self):
        """A client's header cannot name another configuration. Each spelling gets its own request, because
        lighttpd 1.4.83 and later reject two headers that would become one variable."""
        for name in "HOOKONCE-CONF", "HOOKONCE_CONF":
            with self.subTest(name):
                _, body = self.event()
                self.expect(self.send(body, headers={name: "/x", "Proxy": "x", "DATABASE-URL": "x"}), 200, "processed")

    def test_empty_and_binary_bodies(self):
        """They arrive exactly, with or without a Content-Type."""
        for n, (body, kind) in enumerate(itertools.product((b"", bytes(range(256)) * 300), (None, "application/octet-stream"))):
            name = "raw-%d" % n
            signature = "sha256=" + hmac.new(hook.SECRET.encode(), body, "sha256").hexdigest()
            headers = {"X-Hub-Signature-256": signature, "X-GitHub-Delivery": name, "X-GitHub-Event": "raw", **({"Content-Type": kind} if kind else {})}
            self.expect(self.send(body, path=self.path.replace("stripe", "github"), headers=headers), 200, "ignored")
            self.assertEqual(self.db.sql("SELECT md5(raw_body), request #>> '{headers,content-type}' FROM webhook_inbox WHERE event_id = '%s'" % name),
                             [(hashlib.md5(body).hexdigest(), kind or "")])

    def test_bytes(self):
        """Bodies of any size and coding arrive byte for byte."""
        for case, size, chunked in (("small", 400, False), ("over mod_fcgid's default", 138275, False),
                                    ("chunked small", 400, True), ("chunked 50 kB", 50000, True),
                                    ("largest", MIB, False)):
            with self.subTest(case):
                # \u0000 makes the exact bytes be kept
                name, body = self.sized(size)
                end = (MULTI + "\\u0000").encode()
                body = body.replace(b"x" * len(end), end, 1)
                self.assertEqual(len(body), size)
                if chunked:
                    answer = self.send(chunks(body), length=False, headers={
                        "Transfer-Encoding": "chunked", "Stripe-Signature": hook.sign(body)})
                else:
                    answer = self.send(body)
                self.expect(answer, 200, "processed", case)
                self.assertEqual(self.stored(name), int(answer.status == 200))
                if answer.status != 200:
                    continue
                self.assertEqual(self.db.one("SELECT encode(raw_body, 'hex') FROM webhook_inbox "
                                             "WHERE event_id = '%s'" % name), body.hex())
                self.assertEqual(self.db.one("SELECT payload #>> '{data,object,description}' FROM webhook_inbox"
                                             " WHERE event_id = '%s'" % name)[:len(MULTI)], MULTI)


class Deployed(Served):
    """What a whole server with a configuration of httpd-conf/ must do besides."""
    comes_through = ()  # cases of a body over the limit that hookonce refuses, not the server
    loses_at_reload = False

    def processes(self):
        """The responders that stay from request to request."""
        return set()

    def test_paths(self):
        """Odd paths are the same endpoint or none, and never redirected."""
        _, body = self.event()
        self.expect(self.send(body, path=self.path + "/other"), 200, "processed")
        others = self.db.count("webhook_inbox", "endpoint = 'other'")
        self.assertEqual(others, 1)
        for path, status in PATHS:
            with self.subTest(path):
                name, body = self.event()
                answer = self.send(body, path=path.replace(PATH, self.path, 1))
                self.expect(answer, status, None, path)
                self.assertEqual(self.stored(name), int(answer.status == 200))
        self.assertEqual(self.db.count("webhook_inbox", "endpoint = 'other'"), others)

    def test_neighbour(self):
        """An application's address that only begins with the same letters stays the application's."""
        answer = self.send(b"", path="/webhooks-of-the-shop")
        self.assertNotIn(b'{"error":', answer.body)
        self.expect_working()

    def test_two_signature_headers(self):
        """Two signature headers that the server joins are read as one."""
        _, body = self.event()
        t, v1 = hook.sign(body).split(",")
        answer = self.send(body, headers=[("Stripe-Signature", t + ",v1=bad"), ("Stripe-Signature", v1)])
        self.expect(answer, 200, "processed", "two headers")

    @hook.slow
    def test_too_large(self):
        """Over max_body hookonce refuses a body, over the server's own limit the server; every time, and both live on."""
        for case, size, chunked in (("1 byte over", MIB + 1, False), ("chunked over", MIB + 1, True),
                                    ("over the server's", LARGEST + 1, False), ("chunked over the server's", LARGEST + 1, True)):
            with self.subTest(case):
                name, body = self.sized(size)
                headers = {"Transfer-Encoding": "chunked"} if chunked else {}
                answer = self.send(chunks(body, 65536) if chunked else body, length=not chunked,
                                   headers={"Stripe-Signature": hook.sign(body), **headers})
                self.expect(answer, 413, None, case)
                self.assertEqual(b"body_too_large" in answer.body, size < LARGEST or case in self.comes_through, answer)
                self.assertEqual(self.stored(name), 0)
        processes = self.processes()
        body = self.sized(2 * MIB)[1]
        for _ in range(20):
            self.expect(self.send(body), 413)
        self.assertEqual(processes - self.processes(), set(), "a process died")
        self.expect_working()

    @hook.slow
    def test_largest(self):
        """The longest body that max_body can allow comes through whole: its signature is looked at."""
        body = b"x" * LARGEST
        for chunked in (False, True):
            headers = [("X-Hub-Signature-256", "sha256=" + 64 * "0"), *([("Transfer-Encoding", "chunked")] if chunked else [])]
            path = self.path.replace("stripe", "github")
            self.expect(plain(hook.http(self.web.port, chunks(body, 65536) if chunked else body, "POST", path, headers, not chunked)),
                        400, "signature_mismatch")

    def test_authorization(self):
        """A signature may stand in Authorization, which Apache keeps from programs unless it is told; an empty answer and a
        401 come through as they are."""
        answer, forged = (self.send(b"{}", path=self.path.replace("stripe", "teams"), headers={"Authorization": "HMAC " + signature})
                          for signature in (hook.hmac.new(hook.SECRET.encode(), b"{}", "sha256").hexdigest(), 64 * "0"))
        self.assertEqual((answer.status, answer.body, answer.headers["hookonce-outcome"]), (200, b"", "ignored"), answer.raw)
        self.expect(forged, 401, "signature_mismatch")

    @hook.slow
    def test_two_megabytes(self):
        """With max_body raised a body of 2 MB is taken, chunked too."""
        web = servers.Instance(self.kind, self.conf, self.group, self.spawned, log=self.log)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        web.configure(self.db, edit=lambda text: text.replace("#max_body = 1M", "max_body = 4M"))
        web.start()
        for chunked in (False, True):
            name, body = self.sized(2 * MIB)
            headers = [("Stripe-Signature", hook.sign(body)), *([("Transfer-Encoding", "chunked")] if chunked else [])]
            self.expect(plain(hook.http(web.port, chunks(body, 65536) if chunked else body, "POST", self.path, headers, not chunked)),
                        200, "processed")
            self.assertEqual(self.stored(name), 1)

    def test_expect_continue(self):
        """Expect: 100-continue does not hold up a delivery."""
        _, body = self.sized(2048)
        began = hook.idle_time()
        answer = self.send(body, headers={"Expect": "100-continue"})
        self.expect(answer, 200, "processed")
        self.assertLess(hook.idle_time() - began, 2)

    def test_healthz(self):
        """Where the shipped files let it through."""
        a = self.send(b"", "GET", "/webhooks/healthz", {"Stripe-Signature": "none"})
        self.assertEqual((a.status, a.word), (200, "healthy"), a)

    def test_log(self):
        """What cannot be applied is told once in the server's error log, which calls each line an error."""
        name, body = self.event(amount_paid="x")
        self.expect(self.send(body), 200, "parked")
        line = hook.wait_for(lambda: [line for line in self.web.log.splitlines() if name in line], 5, "the log line")
        self.assertEqual(len(line), 1, line)
        self.assertRegex(line[0], 'hookonce: ts=.* status=200 endpoint=billing outcome=parked .*event="%s"' % name)
        self.assertNotIn("v1=", line[0])

    def lock(self, invoice):
        """The row of an invoice, there and locked by another session."""
        self.db.sql("INSERT INTO invoices (id, status) VALUES ('%s', 'open')" % invoice)
        return servers.Lock(self.db, "SELECT 1 FROM invoices WHERE id = '%s' FOR UPDATE" % invoice)

    def waiting_for_locks(self):
        return int(self.db.one("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() "
                               "AND wait_event_type = 'Lock'"))

    @hook.slow
    def test_client_hangs_up(self):
        """The client that does not wait for its answer is served all the same, and one
        that breaks off in its body stores nothing."""
        processes = self.processes()
        name, body = self.event(invoice="in_gone")
        with self.lock("in_gone"):
            with hook.socket.create_connection(("127.0.0.1", self.web.port)) as s:
                s.sendall(servers.message(body, self.path))
                hook.wait_for(self.waiting_for_locks, 10, "the delivery to wait for the lock")
        hook.wait_for(lambda: self.stored(name), 10, "COMMIT")
        half, body = self.event()
        with hook.socket.create_connection(("127.0.0.1", self.web.port)) as s:
            s.sendall(servers.message(body, self.path, len(body) + 1000))
        self.expect_working()
        self.assertEqual(self.db.one("SELECT deliveries FROM webhook_inbox WHERE event_id = '%s'" % name), "1")
        self.assertEqual(self.stored(half), 0)
        self.assertEqual(processes - self.processes(), set(), "a process died")

    @hook.slow
    def test_blocked(self):
        """Processes wait for a lock, with more requests than there are processes. Our
        time-out comes before the server's, and keeps only the receipt; other pages are served; all is well
        when the lock is gone. The program runs without root's rights."""
        uid, processes = pwd.getpwnam(self.user).pw_uid, self.web.keeps or PROCESSES
        events = [self.event(invoice="in_locked") for _ in range(processes + 4)]
        with self.lock("in_locked"), ThreadPoolExecutor(len(events)) as pool:
            began = hook.idle_time()
            took = []

            def deliver(body):
                answer = self.send(body)
                took.append(hook.idle_time() - began)
                return answer

            answers = [pool.submit(deliver, body) for _, body in events]
            # each may have taken two
            hook.wait_for(lambda: self.waiting_for_locks() >= len(events) // 2, 10, "processes to wait")
            running = self.web.responders()
            uids = {os.stat("/proc/%d" % pid).st_uid for pid in running}
            other = hook.idle_time()
            page = self.send(b"", "GET", "/other-site")
            other = hook.idle_time() - other
            answers = [a.result() for a in answers]
        self.assertEqual(uids, {uid})
        self.assertEqual(page.status, 404, page)
        self.assertLess(other, 1)
        for answer in answers:
            self.expect(answer, 503, "database_timeout")
            self.assertGreater(int(answer.headers.get("retry-after", "0")), 0, answer.raw)
        self.assertLess(sorted(took)[processes - 1], 6)
        self.assertLess(max(took), 12)
        self.assertEqual([self.db.sql("SELECT state FROM hookonce_receipts WHERE event_id = '%s'" % name) for name, _ in events],
                         [[("failing",)]] * len(events))
        self.assertEqual(self.db.count("ledger_entries", "invoice_id = 'in_locked'"), 0)
        began = hook.idle_time()
        self.expect(self.send(events[0][1]), 200, "processed")
        self.assertLess(hook.idle_time() - began, 2)

    def under_load(self, act):
        """Delivers while act() breaks something. A request may be lost, and then its sender knows:
        what was answered 200 is stored, nothing else is answered than that and 5xx, and what was
        lost is taken when it is sent again. Returns how many were lost."""
        over, seen, lost = [], [], []

        def deliver():
            while not over:
                name, body = self.event()
                try:
                    answer = self.send(body, timeout=30)  # no provider waits longer
                except OSError:
                    lost.append(body)
                    time.sleep(0.02)
                    continue
                seen.append((name, answer))
                if answer.status != 200:
                    lost.append(body)

        with ThreadPoolExecutor(6) as pool:
            runs = [pool.submit(deliver) for _ in range(6)]
            try:
                act()
                hook.wait_for(lambda: sum(a.status == 200 for _, a in list(seen)) > 10, what="answers")
            finally:
                over.append(True)
            for run in runs:
                run.result()
        wrong = [a for _, a in seen if a.status not in (None, 200, 500, 502, 503, 504) or (a.status == 200 and a.word != "processed")]
        self.assertEqual(wrong, [])
        good = [name for name, a in seen if a.status == 200]
        self.assertEqual(self.db.count("webhook_inbox", "event_id IN ('%s')" % "','".join(good)), len(good))
        hook.wait_for(lambda: self.send(self.event()[1]).status == 200, 10, "the server to answer again")
        for body in lost[:20]:
            self.expect(self.send(body), 200)
        return len(lost)

    @hook.slow
    def test_killed(self):
        """Processes killed in mid-request: never a 200 for what is not stored."""
        def kill():
            for _ in range(30):
                time.sleep(random.uniform(0.01, 0.1))
                running = self.web.responders()
                # not LeakSanitizer's helper: its process would wait for it for ever
                whole = [p for p in running if (servers.stat(p) or (0, 0, p))[2] not in running]
                try:
                    os.kill(random.choice(whole), signal.SIGKILL)
                except (IndexError, ProcessLookupError):
                    pass
        self.under_load(kill)

    @hook.slow
    def test_stopped(self):
        """The whole server stopped and started again under load."""
        def restart():
            time.sleep(0.5)
            self.web.halt()
            self.web.start()
            hook.wait_for(lambda: self.send(self.event()[1]).status == 200, 10, "the server")
        self.under_load(restart)

    @hook.slow
    def test_reloaded(self):
        """Graceful reloads under load: no request is lost, but for two modules of Apache."""
        def reload():
            for _ in range(3):
                time.sleep(0.5)
                self.web.reload()
            time.sleep(0.5)
        lost = self.under_load(reload)
        self.assertTrue(lost == 0 or self.loses_at_reload, lost)

    @hook.slow
    def test_stalled(self):
        """Clients that send half a body and wait are in nobody's way for long."""
        half = self.event()[1]
        stalled = [hook.socket.create_connection(("127.0.0.1", self.web.port)) for _ in range(PROCESSES + 2)]
        for s in stalled:
            self.addCleanup(s.close)
            s.sendall(servers.message(half, self.path, len(half) + 1000))
        began = hook.idle_time()
        self.expect_working()
        self.assertLess(hook.idle_time() - began, 2)

    @hook.slow
    def test_duplicates(self):
        """50 duplicates one after another and 50 in bursts are 200, and PostgreSQL has no error to tell.
        Under plain CGI a burst has ten: a busy machine cannot start 50 sessions within a delivery's deadline."""
        name, body = self.event()
        offset = hook.log_size()
        answers = [self.send(body) for _ in range(50)]
        burst = 50 if isinstance(self, FastCgi) else 10
        for _ in range(50 // burst):
            answers += at_once(self.web.port, [body] * burst, self.path)
        self.assertEqual([a.status for a in answers], [200] * 100, [a for a in answers if a.status != 200])
        self.assertEqual(sorted(a.word for a in answers), ["duplicate"] * 99 + ["processed"])
        self.assertEqual(hook.error_lines(offset), [])
        self.assertEqual(self.db.one("SELECT deliveries FROM webhook_inbox WHERE event_id = '%s'" % name), "100")

    @hook.slow
    def test_same_moment(self):
        """Guarantee 2: eight deliveries of one event at one moment, one is
        processed; and where the first one fails, one of the others is, or itself when it is tried again."""
        name, body = self.event(invoice="in_moment")
        answers = at_once(self.web.port, [body] * 8, self.path)
        self.assertEqual(sorted((a.status, a.word) for a in answers),
                         [(200, "duplicate")] * 7 + [(200, "processed")], answers)
        self.assertEqual(self.db.count("ledger_entries", "invoice_id = 'in_moment'"), 1)
        self.db.sql("""CREATE SEQUENCE tried;
            CREATE FUNCTION first_fails() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN IF nextval('tried') = 1 THEN PERFORM pg_sleep(0.1); RAISE 'the first one fails'; END IF;
            RETURN NEW; END $$;
            CREATE TRIGGER first_fails BEFORE INSERT ON invoices FOR EACH ROW
            WHEN (NEW.id = 'in_fails') EXECUTE FUNCTION first_fails()""")
        self.addCleanup(self.db.sql, "DROP FUNCTION first_fails() CASCADE; DROP SEQUENCE tried")
        name, body = self.event(invoice="in_fails")
        answers = at_once(self.web.port, [body] * 8, self.path)
        words = [(a.status, a.word) for a in answers]
        self.assertEqual(words.count((200, "processed")), 1, answers)
        self.assertIn(words.count((500, "handler_failed")), (0, 1), answers)  # 0: it was tried beside others first
        self.assertEqual(self.db.count("ledger_entries", "invoice_id = 'in_fails'"), 1)
        self.assertEqual(self.db.one("SELECT deliveries FROM webhook_inbox WHERE event_id = '%s'" % name), "8")  # a failed one is kept

    @hook.slow
    def test_three_events_of_a_payment(self):
        """Guarantee 3: three events of one payment at one moment, and the payment under
        another event id, 20 rounds: one invoice row and one ledger row each."""
        shipped = [hook.fixture("2023-10-16/" + f) for f in
                   ("05-invoice.paid.json", "06-invoice.payment_succeeded.json",
                    "03-invoice.updated.json", "05-invoice.paid.json")]
        for i in range(20):
            bodies = []
            for n, body in enumerate(shipped):
                body = body.replace(b"in_1FxTstBKur83NY56MhvazZho", b"in_three_%d" % i)
                bodies.append(re.sub(rb'"id": "evt_\w+"', b'"id": "evt_three_%d_%d"' % (i, n), body, 1))
            answers = at_once(self.web.port, bodies, self.path)
            self.assertEqual([(a.status, a.word) for a in answers],
                             [(200, "processed"), (200, "ignored")] + [(200, "processed")] * 2, answers)
        self.assertEqual(self.db.sql("SELECT count(*), min(status), max(status), min(amount_paid) "
                                     "FROM invoices WHERE id LIKE 'in\\_three%'"), [("20", "paid", "paid", "2000")])
        self.assertEqual(self.db.sql("SELECT count(*), sum(amount) FROM ledger_entries "
                                     "WHERE invoice_id LIKE 'in\\_three%'"), [("20", "40000")])


class FastCgi(Deployed):
    """Where the processes stay, up to a fixed number."""

    def processes(self):
        return set(self.web.responders())

    @hook.slow
    def test_crowd(self):
        """All processes are blocked and 50 more requests come: no more processes
        than the limit, other pages are served, and nothing is lost when the block is gone.
        A process that has been blocked for a quarter of a second forks an assistant for the next request."""
        processes = self.web.keeps or PROCESSES
        events = [self.event(invoice="in_crowd") for _ in range(processes + 50)]
        with ThreadPoolExecutor(len(events)) as pool:
            with self.lock("in_crowd"):
                answers = [pool.submit(self.send, body) for _, body in events]
                hook.wait_for(lambda: self.waiting_for_locks() >= processes, 10, "processes to wait")
                began = hook.idle_time()
                page = self.send(b"", "GET", "/other-site")
                took = hook.idle_time() - began
                parents = {pid: found[2] for pid in self.web.responders() if (found := servers.stat(pid))}
            answers = [a.result() for a in answers]
        self.assertEqual(page.status, 404, page)
        self.assertLess(took, 1)
        assisted = [parent for parent in parents.values() if parent in parents]
        self.assertEqual(len(parents) - len(assisted), processes)
        self.assertEqual(len(assisted), len(set(assisted)), "at most one assistant each")
        for (name, _), answer in zip(events, answers):
            self.assertIn(answer.status, (200, 503), answer)
            self.assertEqual(self.stored(name), int(answer.status == 200))
        self.expect_working()


class DatabaseDown:
    @hook.slow
    def test_database_down(self):
        """Guarantee 6: without a database the answer is 503 in time, and the processes live on."""
        self.expect_working()
        processes = self.processes()
        self.addCleanup(hook.cluster, "start")
        hook.cluster("stop")
        name, body = self.event()
        began = hook.idle_time()
        answer = self.send(body)
        self.assertLess(hook.idle_time() - began, 6)
        self.assertEqual(answer.status, 503, answer)
        self.assertIn(answer.word, ("database_unavailable", "database_lost"))
        self.assertGreater(int(answer.headers["retry-after"]), 0)
        hook.cluster("start")
        self.expect(self.send(body), 200, "processed")
        self.assertEqual(self.stored(name), 1)
        self.assertEqual(self.processes(), processes)


class Reloads:
    @hook.slow
    def test_reloads(self):
        """Graceful reloads under load: no answer is wrong, no process is left over."""
        before = set(self.web.responders())
        stop, answers = [], []

        def load():
            while not stop:
                answers.append(self.send(self.event()[1]))
                time.sleep(0.02)

        with ThreadPoolExecutor(2) as pool:
            runs = [pool.submit(load) for _ in range(2)]
            try:
                for _ in range(5):
                    seen = len(answers)
                    self.web.reload()
                    hook.wait_for(lambda: len(answers) > seen + 20, 20, "answers after a reload")
            finally:
                stop.append(True)
            for run in runs:
                run.result()
        wrong = [a for a in answers if a.status != 200 or a.word not in ("processed", "duplicate")]
        self.assertEqual(wrong, [])
        hook.wait_for(lambda: not before & set(self.web.responders()), 20, "the old processes to end")
        hook.wait_for(lambda: not self.web.strays(), 20, "zombies and orphans to go")
        self.assertLessEqual(len(self.web.responders()), PROCESSES)
        self.expect_working()


class Spawned(FastCgi):
    """Behind spawn-fcgi.sh, under a user of its own."""
    group = servers.SPAWN_USER[1]
    user = servers.SPAWN_USER[0]
    spawned = True

    def kill_spawner(self):
        self.web.spawner.send_signal(signal.SIGKILL)
        self.web.spawner.wait()

    @hook.slow
    def test_spawner_killed(self):
        """After kill -9 the stale socket is in nobody's way, under any umask the
        socket is 0660 and the web server comes through, soon also when it saw the gap."""
        for umask in (0o077, 0o022):
            with self.subTest("umask %03o" % umask):
                self.kill_spawner()
                hook.wait_for(lambda: not self.web.responders(), 5, "the processes to end")
                self.assertTrue(os.path.exists(self.web.socket))
                self.assertIn(self.send(self.event()[1]).status, (500, 502, 503))
                self.web.spawn(umask=umask)
                st = os.stat(self.web.socket)
                self.assertEqual((oct(st.st_mode & 0o777), st.st_uid, st.st_gid),
                                 ("0o660", pwd.getpwnam(self.user).pw_uid, pwd.getpwnam("www-data").pw_gid))
                hook.wait_for(lambda: self.send(self.event()[1]).status == 200, 4, "the server to try again")

    @hook.slow
    def test_second_spawner(self):
        """A second start gives up, and takes nothing away from the first."""
        self.kill_spawner()  # earlier tests have left assistants, or killed processes until multiwatch gave them up
        hook.wait_for(lambda: not self.web.responders(), what="the processes to end")
        self.web.spawn()
        hook.wait_for(lambda: len(self.web.responders()) == PROCESSES, what="the first one's processes")
        before = set(self.web.responders())
        first, self.web.spawner = self.web.spawner, None
        try:
            second = self.web.start_spawner()
            self.assertNotEqual(second.wait(hook.PATIENCE), 0)
        finally:
            self.web.spawner = first
        self.assertEqual(set(self.web.responders()), before)
        self.expect_working()


class LighttpdBinPath(DatabaseDown, Reloads, FastCgi, unittest.TestCase):
    kind, conf = "lighttpd", "lighttpd-binpath.conf"
    differs = {"FOO": 501, PATH + "%00": 400}


@hook.slow
class LighttpdSpawn(Spawned, unittest.TestCase):
    kind, conf = "lighttpd", "lighttpd-spawn.conf"
    differs = LighttpdBinPath.differs


@hook.slow
class LighttpdCgi(Deployed, unittest.TestCase):
    kind, conf, log = "lighttpd", "lighttpd-cgi.conf", "stderr"
    differs = LighttpdBinPath.differs


class ApacheFcgid(Reloads, FastCgi, unittest.TestCase):
    kind, conf = "apache", "apache-fcgid.conf"
    differs = {"/webhooks%2Fstripe": 404, "chunked over the server's": 500}
    loses_at_reload = True  # a request that waits for a process may wait for ever


@hook.slow
class ApacheProxyFcgi(DatabaseDown, Spawned, unittest.TestCase):
    kind, conf, comes_through = "apache", "apache-proxy-fcgi.conf", ("chunked over the server's",)
    differs = {"/webhooks%2Fstripe": 404}


@hook.slow
class ApacheCgid(Deployed, unittest.TestCase):
    kind, conf = "apache", "apache-cgid.conf"
    differs = {"/webhooks%2Fstripe": 404}
    loses_at_reload = True  # mod_cgid's daemon is replaced, and what waits for it gets a 503


@hook.slow
class Nginx(Spawned, unittest.TestCase):
    kind, conf = "nginx", "nginx.conf"
    differs = {PATH + "%00": 400}


@hook.slow
class LighttpdPaths(hook.Case):
    """lighttpd parts a path into SCRIPT_NAME and PATH_INFO in many ways."""
    shipped = '"/webhooks" => (('
    program = '".fcgi" => (('
    fix = '"fix-root-scriptname" => "enable", '

    # (what stands for the shipped prefix, whether check-local is turned on, path, status)
    variations = (
        (shipped, False, PATH, 200),
        (shipped + fix, False, PATH, 200),
        ('"/webhooks/" => ((', False, PATH, 200),
        ('"/webhooks/stripe" => ((', False, PATH, 200),
        ('"/" => ((', False, PATH, 200),
        ('"/" => ((' + fix, False, PATH, 200),
        (program, False, "/hookonce.fcgi" + PATH, 200),
        (program, True, "/hookonce.fcgi" + PATH, 200),
        (program + fix, True, "/hookonce.fcgi" + PATH, 200),
        (shipped, True, PATH, 404),  # such a file is not there: hence "disable"
    )

    def check(self, prefix, local, path, status):
        def edit(text):
            self.assertIn(self.shipped, text)
            text = re.sub(r'=~ ".*"', '=~ ""', text.replace(self.shipped, prefix))
            return text.replace('"check-local" => "disable"', '"check-local" => "enable"') if local else text

        web = servers.Instance("lighttpd", "lighttpd-binpath.conf", edit=edit)
        self.addCleanup(web.stop)
        web.configure(self.db)
        web.write("/var/www/html/hookonce.fcgi", "")
        web.start()
        for path, status in ((path, status), (path + "/", status), (path + "/extra", 404)):
            before = self.db.count("webhook_inbox")
            body = hook.paid("evt_%d" % before)
            answer = plain(hook.deliver(web.port, body, path=path))
            self.assertEqual(answer.status, status, "%s: %s" % (path, answer))
            self.assertEqual(self.db.count("webhook_inbox") - before, int(status == 200))

    def test_paths(self):
        """The same endpoint, however lighttpd's prefix, check-local and
        fix-root-scriptname are set."""
        for row in self.variations:
            with self.subTest(row):
                self.check(*row)


class Htaccess(Served):
    """A shared host's Apache, which lets .htaccess set FileInfo and Options, and no more."""
    kind = "apache"
    path = "/pay/hookonce.fcgi" + PATH
    file, top, sections = "/home/me/private/hookonce.conf", "", OTHER[OTHER.index("[endpoint push]"):]
    handler = None

    @classmethod
    def instance(cls):
        return servers.shared_host(cls.handler)

    def test_address(self):
        """A rewritten address is the same endpoint, a final slash aside."""
        for path in ("/pay/stripe", "/pay/stripe/", self.path + "/"):
            with self.subTest(path):
                name, body = self.event()
                self.expect(self.send(body, path=path), 200, "processed")
                self.assertEqual(self.stored(name), 1)
        for path in ("/pay/hookonce.fcgi", "/pay/hookonce.fcgi/stripe", "/pay/stripe/extra"):
            with self.subTest(path):
                self.assertEqual(self.send(self.event()[1], path=path).status, 404)

    def test_authorization(self):
        """The header reaches the program without AuthConfig overrides, also through a rewritten address."""
        htaccess = pathlib.Path(self.web.path("/var/www/html/pay/.htaccess"))
        shipped = htaccess.read_text()
        self.addCleanup(htaccess.write_text, shipped)
        short = "RewriteRule ^teams$ hookonce.fcgi/webhooks/teams [END]\n"
        as_wordpress = re.sub("SetEnvIf.*", "RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]", shipped)
        for text, path in itertools.product((shipped, as_wordpress), ("/pay/hookonce.fcgi/webhooks/teams", "/pay/teams")):
            htaccess.write_text(text + short)
            body = b'{"path": "%s", "n": %d}' % (path.encode(), len(text))
            answer = self.send(body, path=path, headers={"Authorization": "HMAC " + hook.hmac.new(hook.SECRET.encode(), body, "sha256").hexdigest()})
            self.assertEqual((answer.status, answer.headers["hookonce-outcome"]), (200, "ignored"), answer.raw)

    def test_nothing_is_shown(self):
        """Neither the program nor where its configuration is can be read."""
        for path, status in (("/pay/hookonce.fcgi", 405), ("/pay/.htaccess", 403), ("/pay/", 404)):
            with self.subTest(path):
                answer = self.send(b"", "GET", path)
                self.assertEqual(answer.status, status, answer)
                self.assertNotIn(b"/home/me", answer.body)

    def test_log(self):
        """What cannot be applied is told in the host's error log."""
        name, body = self.event(amount_paid="x")
        self.expect(self.send(body), 200, "parked")
        hook.wait_for(lambda: name in self.web.log, 5, "the log line")


@hook.slow
class HtaccessFcgid(Htaccess, unittest.TestCase):
    # the host's FcgidMaxRequestLen is its default
    differs = {"over mod_fcgid's default": 500, "largest": 500}


class HtaccessCgi(Htaccess, unittest.TestCase):
    handler = "cgi"
