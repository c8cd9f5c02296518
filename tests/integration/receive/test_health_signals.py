"""No silent failure: failed events, test traffic and misrouted deliveries are recorded as such."""
import concurrent.futures
import contextlib
import fcntl
import glob
import hmac
import json
import struct
import tempfile
import time

import hook
import sns
from dashboard_case import Program
from receiver import Receiver

CONF = """database = %s
page_operators = anna
[endpoint list]
path = /list
provider = hmac
secret = list-secret
signature = header:X-Signature
each = body
id = body:id
type = body:type
[endpoint billing]
path = /stripe/billing
provider = stripe
secret = %s
"""


class Signals(Program):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.env = hook.environment(HOOKONCE_CONF=self.write(CONF % (self.db.url, hook.SECRET)), TMPDIR=directory.name)

    def break_inbox(self):
        self.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT broken CHECK (false)")

    def open(self):
        return self.db.sql("SELECT event_id, deliveries FROM webhook_open_failures ORDER BY 1")


class Failures(Signals):
    def fail_event(self):
        self.break_inbox()
        self.assertEqual(self.cgi(hook.paid("evt_1")).status, 500)

    def next_minute(self):
        """Sets the three times in the header of plain CGI's file back."""
        path, = glob.glob(self.env["TMPDIR"] + "/hookonce-*/" + 16 * "[0-9a-f]")
        with open(path, "r+b") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            f.seek(8)
            f.write(struct.pack("3q", *[int(time.time()) - 60] * 3))

    @hook.slow
    def test_open_until_stored(self):
        self.fail_event()
        self.hookonce("purge", "--answers", "1s")
        self.assertEqual(self.open(), [("evt_1", "1")])
        self.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT broken")
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.assertEqual(self.open(), [])
        self.hookonce("purge")
        self.db.sql("UPDATE webhook_failures SET last_at = last_at - interval '5 years', resolved_at = resolved_at - interval '5 years'")
        self.hookonce("purge")
        self.assertEqual(self.db.count("webhook_failures"), 0)

    @hook.slow
    def test_searchable(self):
        self.fail_event()
        for args in (("show", "evt_1"), ("find", "evt_"), ("find", "billing")):
            self.assertIn("broken", self.hookonce(*args).stdout)
            self.assertEqual([e["event_type"] for e in json.loads(self.hookonce(*args, "--json").stdout)], ["invoice.paid"])
        for page in ("event", "about"):
            response = self.ask(page + "?id=evt_1")
            self.assertEqual(response.status, 200)
            self.assertIn(b"broken", response.body)
            self.assertNotIn(b"No results", response.body)

    def test_failure_waits_for_the_counts_file(self):
        """In a burst, the other requests keep the file locked."""
        self.fail_event()
        path, = glob.glob(self.env["TMPDIR"] + "/hookonce-*/" + 16 * "[0-9a-f]")
        with concurrent.futures.ThreadPoolExecutor() as pool, open(path) as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            concurrent.futures.wait([pool.submit(self.cgi, hook.paid("evt_2"))], 0.7)
        hook.wait_for(lambda: self.hookonce("find", "billing", code=None).stdout and len(self.open()) == 2, 30)

    def test_skip(self):
        self.fail_event()
        self.cgi(hook.paid("evt_2"))
        self.hookonce("show", "evt_2")
        self.hookonce("skip", "evt_1", "--note", "refunded", "--dry-run")
        self.assertEqual(len(self.open()), 2)
        self.hookonce("skip", "evt_1", "--note", "refunded", "--yes")
        self.assertEqual(self.open(), [("evt_2", "1")])
        self.assertIn("refunded", self.hookonce("log").stdout)

    @contextlib.contextmanager
    def outage(self):
        """Yields the events to deliver while the database rejects logins."""
        env, role = self.role()
        self.grant(role)
        self.write(CONF % (env["DATABASE_URL"], hook.SECRET))
        self.db.sql("ALTER ROLE %s NOLOGIN" % role)
        yield [hook.paid(name) for name in ("evt_1", "evt_2", "evt_1")]
        self.db.sql("ALTER ROLE %s LOGIN" % role)
        self.next_minute()
        hook.wait_for(lambda: self.open() == [("evt_1", "2"), ("evt_2", "1")], 90)

    @hook.slow
    def test_outage_under_cgi(self):
        """No request and no command follows the outage."""
        with self.outage() as bodies:
            for body in bodies:
                self.cgi(body)

    @hook.slow
    def test_responder_ends_during_outage(self):
        with self.outage() as bodies:
            responder = self.responder()
            for body in bodies:
                responder.request(hook.signed(body), body)
            responder.stop()

    def test_list_overflows(self):
        self.break_inbox()
        body = json.dumps([{"id": "e%d" % n, "type": "sent"} for n in range(1005)]).encode()
        headers = {"X-Signature": hmac.digest(b"list-secret", body, "sha256").hex()}
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/list", headers=headers), body), 500)
        hook.wait_for(lambda: self.hookonce("find", "list").stdout and len(self.open()) == 1001, 60)
        self.assertEqual(self.open()[-1], ("hookonce.overflow", "5"))

    @hook.slow
    def test_table_overflows(self):
        self.db.sql("INSERT INTO webhook_failures SELECT 'stripe', 'billing', n, 't', 'r', NULL, now(), now(), 1 FROM generate_series(1, 10000) AS n")
        self.fail_event()
        hook.wait_for(lambda: self.hookonce("find", "billing").stdout and self.db.count("webhook_open_failures", "overflow"), 60)
        self.assertEqual(self.db.count("webhook_failures"), 10001)


class Traffic(Signals):
    def test_commands_mark_their_requests(self):
        responder = self.responder()

        def forward(request):
            response = responder.request(hook.variables(request.body, request.command, request.path, dict(request.headers)), request.body)
            return response.status, {k: v for k, v in response.headers.items() if k not in ("status", "content-length")}, response.body
        server = Receiver(forward)
        self.addCleanup(server.close)
        url = server.url + hook.PATH
        self.hookonce("selftest", url, "--endpoint", "billing")
        self.hookonce("trigger", "stripe", "invoice.paid", "--url", url)
        self.hookonce("trigger", "stripe", "invoice.paid", "--url", url + "x", code=1)
        self.hookonce("send", "--forged", "--endpoint", "billing", "--url", url, __file__, code=1)
        self.db.sql("ALTER TABLE invoices ADD CHECK (false) NOT VALID")
        self.hookonce("trigger", "stripe", "invoice.paid", "--url", url, code=1)
        responder.stop()
        self.assertEqual(self.db.sql("SELECT DISTINCT status, test FROM webhook_answers ORDER BY 1"), [(s, "t") for s in ("200", "400", "404", "500")])
        self.assertEqual(self.db.sql("SELECT test, count(*) FROM webhook_inbox GROUP BY 1"), [("t", "6")])
        self.assertEqual(self.open(), [])

    def test_mark_is_bound_to_secret_body_and_time(self):
        responder, now = self.responder(), int(time.time())

        def mark(secret=hook.SECRET, body=b"{}", at=now):
            key = hmac.digest(b"Hookonce-Test-Signature", secret.encode(), "sha256")
            return "%d.%s" % (at, hmac.digest(key, b"%d." % at + body, "sha256").hex())
        for value in (mark(), mark(secret="other"), mark(body=b"[]"), mark(at=now - 999), mark()[:-2], "9" * 30 + ".", "."):
            self.assertEqual(responder.request(hook.variables(b"{}", headers={"Hookonce-Test-Signature": value}), b"{}").status, 400)
        responder.stop()
        self.assertEqual(self.db.sql("SELECT test, sum(answers) FROM webhook_answers GROUP BY 1 ORDER BY 1"), [("f", "6"), ("t", "1")])

    def test_misrouted(self):
        responder, body = self.responder(), hook.paid("evt_1")
        ours = responder.request(hook.signed(body, path="/typo"), body)
        other = responder.request(hook.signed(body, "whsec_other", path="/probe"), body)
        self.assertEqual((ours.status, ours.headers, ours.body), (404, other.headers, other.body))
        responder.stop()
        self.assertEqual(self.db.sql("SELECT endpoint, last_error FROM webhook_answers ORDER BY 1"), [("", "/probe"), ("billing", "/typo")])
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_a_misrouted_request_fetches_no_key(self):
        """Anybody can send one, so it must not make hookonce call another host."""
        aws = Receiver(lambda call: (200, {}, sns.certificate()))
        self.addCleanup(aws.close)
        self.write_conf(sns.section(aws.url))
        variables, body = sns.request(sns.message(aws.url))
        for path, status, calls in ("/typo", 404, 0), ("/webhooks/sns", 200, 1):
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, path=path, **variables), body), status)
            self.assertEqual(len(aws.requests), calls)

    def test_misrouted_without_an_event(self):
        """A signature names the endpoint even if the body is unreadable. A large body is not verified, because anybody can send one."""
        responder = self.responder()
        for path, body in ("/unreadable", b"{"), ("/large", hook.paid("evt_1", note="x" * (1 << 20))):
            self.assertAnswer(responder.request(hook.signed(body, path=path), body), 404)
        self.assertEqual(responder.stop(), [0])
        self.assertEqual(self.db.sql("SELECT endpoint, last_error FROM webhook_answers ORDER BY 1"), [("", "/large"), ("billing", "/unreadable")])
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_failures"), [0, 0])
