"""A failure belongs to its message, unless the receiver asks for a pause. A sink's rate."""
import json
import os
import subprocess
import threading
import time

import hook
from dispatch_case import HELD, Dispatch
from forward_case import Forward, event


def kind(request):
    return json.loads(request.body)["type"]


class Case(Dispatch):
    def setUp(self):
        super().setUp()
        self.hold_retries()
        self.gate = threading.Event()
        self.addCleanup(self.gate.set)

    def fill(self, event_type, count=1, attempts=0):
        """Each message is an aggregate of its own, and is due after those before it."""
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, attempts, available_at)"
                    " SELECT 'Order', gen_random_uuid(), %s, '{}', %d, clock_timestamp() FROM generate_series(1, %d) AS n"
                    % (event_type, attempts, count))

    def hangs_on_bad(self):
        return self.receiver(lambda request: (kind(request) != "bad" or self.gate.wait(hook.PATIENCE)) and 200)

    def daemon(self):
        self.running.append(subprocess.Popen([hook.OPERATOR, "dispatch"], env=self.env, stderr=subprocess.DEVNULL))

    def wait_until_published(self, count):
        hook.wait_for(lambda: self.published() == count, 60, "%d published messages" % count)


class Isolation(Case):
    def test_one_drain_gets_past_bad_messages(self):
        answers = {"500": 500, "502": 502, "503": 503, "504": 504, "good": 200}
        r = self.receiver(lambda request: answers.get(kind(request)) or request.hang_up())
        self.configure(crm=self.http(r))
        self.fill("(ARRAY['500', '502', '503', '504', 'reset'])[n % 5 + 1]", 10)
        self.fill("'good'")
        self.drain()
        self.assertEqual((self.published(), self.db.count(hook.MESSAGES, "attempts = 1"), self.db.count("hookonce_sinks", HELD)), (1, 11, 0))

    @hook.long
    def test_a_pause_holds_the_messages_that_are_claimed_in_advance(self):
        """Only the request in the other slot may still arrive. The other messages lose no attempt."""
        r = self.receiver(lambda request: 200 if r.requests.index(request) < 20 else (429, {"Retry-After": "3000"}, b""))
        self.configure(crm=self.http(r, "concurrency = 2"))
        self.fill("'good'", 100)
        self.drain()
        self.assertIn(len(r.requests), (21, 22))
        self.assertEqual((self.published(), self.db.count("hookonce_queue", "state = 'sending'")), (20, 0))
        self.assertLessEqual(self.db.count("hookonce_queue", "attempts > 0"), 2)

    @hook.long
    def test_a_pause_holds_the_messages_that_are_claimed_before_it_is_stored(self):
        """The responses with 429 arrive while the database records the earlier results."""
        r = self.receiver(lambda request: 200 if r.requests.index(request) < 20 else time.sleep(0.15) or (429, {"Retry-After": "3000"}, b""))
        self.configure(crm=self.http(r, "concurrency = 2"))
        self.fill("'good'", 100)
        self.db.sql("CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.3); RETURN NULL; END';"
                    " CREATE TRIGGER delay AFTER DELETE ON hookonce_queue EXECUTE FUNCTION delay()")
        self.drain()
        self.assertIn(len(r.requests), (21, 22))
        self.assertEqual((self.published(), self.db.count("hookonce_queue", "state = 'sending'")), (20, 0))

    @hook.slow
    def test_untried_messages_go_before_retries(self):
        r = self.hangs_on_bad()
        self.configure(crm=self.http(r, "timeout = 5m", "concurrency = 4"))
        self.fill("'bad'", 8, attempts=1)
        self.daemon()
        hook.wait_for(lambda: len(r.requests) == 3, 60)
        self.fill("'good'")
        self.wait_until_published(1)
        self.assertEqual([kind(request) for request in r.requests], ["bad"] * 3 + ["good"])

    @hook.slow
    def test_hung_requests_give_up_their_slots(self):
        self.configure(crm=self.http(self.hangs_on_bad(), "timeout = 5m"))
        self.fill("CASE WHEN n % 5 = 0 THEN 'bad' ELSE 'good' END", 300)
        self.daemon()
        self.wait_until_published(240)

    @hook.slow
    def test_receiver_that_serves_one_connection(self):
        """The connections that wait for it keep their slots, or most of the backlog would end up waiting too."""
        def answer(request):
            if request.client_address != r.requests[0].client_address:
                self.gate.wait(hook.PATIENCE)
                return 503
            return 200
        r = self.receiver(answer)
        self.configure(crm=self.http(r, "timeout = 5m"))
        self.fill("'good'", 300)
        self.daemon()
        hook.wait_for(lambda: self.published() >= 270, 30, "the messages that need no new connection")

    @hook.slow
    def test_newest_message_gets_past_a_full_window(self):
        r = self.hangs_on_bad()
        self.configure(crm=self.http(r, "timeout = 5m"))
        self.fill("'good'")
        self.daemon()
        self.wait_until_published(1)
        self.fill("'bad'", 16)
        hook.wait_for(lambda: len(r.requests) == 17, 60)
        self.fill("'good'")
        self.wait_until_published(2)

    @hook.slow
    def test_written_concurrency_is_strict(self):
        r = self.hangs_on_bad()
        self.configure(crm=self.http(r, "timeout = 5m", "concurrency = 2"), other=self.http(self.receiver(), "event_type = last"))
        self.fill("CASE WHEN n % 5 = 0 THEN 'bad' ELSE 'good' END", 30)
        self.daemon()
        self.wait_until_published(8)
        self.fill("'last'")
        hook.wait_for(lambda: self.db.count("outbox", "delivered_to = '{other}'"), 60)
        self.assertEqual(len(r.requests), 10)

    @hook.slow
    def test_receiver_that_is_down(self):
        """It gets a small part of the backlog, at growing intervals. The newest message is among those."""
        r = self.receiver(lambda request: 502)
        self.configure(crm=self.http(r))
        self.fill("n::text", 1000)
        self.drain("--max-time", "2s")
        self.assertLess(len(r.requests), 80)
        r.answer = lambda request: 200 if kind(request) == "good" else 502
        self.fill("'good'")
        self.daemon()
        self.wait_until_published(1)
        self.assertLess(len(r.requests), 300)

    @hook.slow
    def test_receiver_that_refuses_connections(self):
        r = self.receiver()
        self.configure(crm=self.http(r))
        r.close()
        self.fill("n::text", 1000)
        self.drain("--max-time", "2s")
        self.assertIn(self.db.count(hook.MESSAGES, "attempts > 0"), range(1, 80))


class History(Case):
    def test_first_and_latest_nine(self):
        r = self.receiver(lambda request: (500, {}, b"failure %d" % len(r.requests)) if kind(request) == "bad" else 200)
        self.configure(crm=self.http(r))
        self.fill("'good'")
        self.drain()
        self.fill("'bad'")
        self.drain()
        self.db.sql("INSERT INTO hookonce_attempts SELECT message_id, -n, at + n * interval '1 microsecond', n, 1, 500, sink, NULL, 'old'"
                    " FROM hookonce_attempts, generate_series(2, 10) AS n; UPDATE hookonce_queue SET attempts = 10")
        self.again()
        self.drain()
        rows = self.db.sql("SELECT attempt, status, destination, error FROM hookonce_attempts ORDER BY at")
        self.assertEqual([int(row[0]) for row in rows], [1, *range(3, 12)])
        self.assertEqual(rows[-1][1:], ("500", r.url + "/hook", "HTTP 500: failure 3"))


class Rate(Case):
    @hook.slow
    def test_across_dispatchers(self):
        """Twenty-one messages at twenty a second cannot be sent within a second, and a drain waits for that."""
        r = self.receiver()
        self.configure(crm=self.http(r, "rate = 20/s"))
        self.fill("'good'", 21)
        began = time.monotonic()
        self.drain("--jobs", "3")
        self.assertGreaterEqual(time.monotonic() - began, 1)
        self.assertEqual((len(r.requests), self.db.count("outbox", "attempts = 1 AND published_at IS NOT NULL")), (21, 21))

    def test_later_process_keeps_the_rate(self):
        r, other = self.receiver(), self.receiver()
        self.configure(crm=self.http(r, "rate = 1/min"), other=self.http(other))
        self.fill("'good'", 3)
        for _ in range(2):
            self.drain("--max-time", "5s")
        self.assertEqual((len(r.requests), len(other.requests)), (1, 3))
        self.assertEqual(self.db.sql("SELECT attempts, last_error IS NULL FROM hookonce_queue"), [("0", "t")] * 2)
        self.db.sql("UPDATE hookonce_rates SET next_at = now()")
        self.drain()
        self.assertEqual(len(r.requests), 2)

    def assert_returned(self, trigger, action, code):
        """A message that is claimed but gets no permit is not sent, and loses no attempt."""
        r = self.receiver()
        self.configure(crm=self.http(r, "rate = 1/min"))
        self.fill("'good'")
        self.db.sql("CREATE FUNCTION meddle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NULL; END $$;"
                    "CREATE TRIGGER meddle AFTER UPDATE ON %s EXECUTE FUNCTION meddle()" % (action, trigger))
        self.drain("--max-time", "5s", code=code)
        self.assertEqual((r.requests, self.db.sql("SELECT attempts, state, last_error FROM hookonce_queue")), ([], [("0", "pending", "")]))
        self.db.sql("DROP FUNCTION meddle CASCADE; UPDATE hookonce_rates SET next_at = now()")
        self.drain()
        self.assertEqual((len(r.requests), self.published()), (1, 1))

    def test_another_dispatcher_takes_the_permit_during_the_claim(self):
        self.assert_returned("hookonce_queue FOR EACH ROW WHEN (NEW.state = 'sending')", "UPDATE hookonce_rates SET next_at = now() + '1 min'", 0)

    def test_the_permit_cannot_be_taken(self):
        self.assert_returned("hookonce_rates FOR EACH ROW WHEN (NEW.next_at > clock_timestamp() + '30 s')", "RAISE 'no permit'", 4)

    @hook.slow
    def test_without_the_table(self):
        r = self.receiver()
        self.configure(crm=self.http(r, "rate = 5/s"))
        self.db.sql("DROP TABLE hookonce_rates")
        self.fill("'good'")
        self.assertIn("hookonce migrate", self.drain(code=4)[1])
        self.assertEqual(len(r.requests), 0)


class Tenants(Forward):
    def setUp(self):
        super().setUp()
        self.hold_retries()
        os.mkdir(self.dir + "/tenants")
        for tenant in "ab":
            with open(os.open("%s/tenants/%s" % (self.dir, tenant), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(hook.SECRET)
        self.write_conf("[endpoint shops]\npath = /{tenant}\nprovider = stripe\nsecret = file:%s/tenants/{tenant}\n"
                        "forward = %s/{tenant}\n" % (self.dir, self.app.url))

    def hold_tenant(self, response):
        self.app.answer = lambda request: response if request.path == "/a" else 200
        self.deliver(event("1"), path="/a")
        self.assertEqual(self.sent(), ["1"])
        self.deliver(event("2"), path="/a")
        self.deliver(event("3"), path="/b")
        self.assertEqual(self.sent(), ["3"])
        self.app.answer = lambda request: 200

    def test_gone(self):
        self.hold_tenant(410)
        self.assertIn("forward shops/a is gone until it is resumed", self.cli("show", "2"))
        findings = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        self.assertEqual([(f["subject"], f["count"]) for f in findings if f["code"] == "sink_gone"], [("shops/a", 2)])
        self.cli("outbox", "resume", "shops/a")
        self.assertEqual(sorted(self.sent()), ["1", "2"])

    def stops(self):
        return [row[0] for row in self.db.sql("SELECT name FROM hookonce_sinks WHERE gone OR throttled_until > now() ORDER BY 1")]

    def test_action_lifts_only_its_own_stop(self):
        self.app.answer = lambda request: 410
        self.deliver(event("1"), path="/a")
        self.deliver(event("2"), path="/b")
        self.db.sql("INSERT INTO hookonce_sinks (name, gone, throttled_until) VALUES ('other', true, NULL), ('slow', false, 'tomorrow')")
        for action in ("retry", "1"), ("forward", "retry", "--forward", "shops/a"), ("skip", "1", "--note", "x"):
            self.sent()
            self.assertEqual(self.stops(), ["other", "shops/a", "shops/b", "slow"], action)
            self.cli(*action, "--yes")
            self.assertEqual(self.stops(), ["other", "shops/b", "slow"], action)

    @hook.slow
    def test_skip_lifts_no_stop_that_another_event_has_caused(self):
        self.hold_tenant(410)
        self.db.set_state("retrying", "source_event_id = '2'", last_error="'HTTP 500'")
        self.cli("skip", "2", "--note", "x", "--yes")
        self.assertEqual((self.stops(), self.sent()), (["shops/a"], []))

    @hook.slow
    def test_held_backlog_follows_every_kind_of_resume(self):
        """Also if another tenant stays stopped, and in the order of the events."""
        stop = "INSERT INTO hookonce_sinks (name, %s) VALUES ('%s', %s)"
        self.db.sql(stop % ("gone", "shops/b", "true"))
        self.deliver(event("b"), path="/b")
        for n, (hold, resume) in enumerate((
                (stop % ("gone", "shops/a", "true"), "UPDATE webhook_reviews SET resolved_at = now() WHERE endpoint = 'shops/a'"),
                (stop % ("throttled_until", "shops/a", "now() + '1 hour'"), "UPDATE hookonce_sinks SET throttled_until = now()"),
                (stop % ("paused_at", "shops", "now()"), "UPDATE hookonce_sinks SET paused_at = NULL"),
                ("INSERT INTO hookonce_pauses (endpoint, paused_by) VALUES ('shops/a', 'anna')", "DELETE FROM hookonce_pauses"))):
            events = ["%d-%d" % (n, i) for i in range(2)]
            for name in events:
                self.deliver(event(name), path="/a")
            self.db.sql("DELETE FROM hookonce_sinks WHERE name <> 'shops/b';" + hold)
            versions = self.db.sql("SELECT xmin, state FROM hookonce_queue")
            self.assertEqual((self.sent(), self.db.sql("SELECT xmin, state FROM hookonce_queue")), ([], versions), "a hold changes no delivery")
            self.assertEqual(self.db.count("hookonce_forwards", "state = 'waiting' AND available_at <= now()"), 3)
            self.db.sql(resume)
            self.assertEqual(self.sent(), events, hold)

    @hook.slow
    def test_each_tenant_has_its_own_outage(self):
        def forward(tenant, event_id):
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                        " VALUES ('stripe', 'shops/{0}', '{1}', 't', '[1]', now());"
                        "SELECT hookonce_forward('stripe', 'shops/{0}', ARRAY['{1}'], '[{{\"sink\": \"shops\"}}]')".format(tenant, event_id))

        self.app.answer = lambda request: 502 if request.path == "/a" else 200
        self.app.probe_answer = lambda request: 502
        forward("a", "1")
        self.db.sql("UPDATE hookonce_queue SET attempts = 12")
        self.assertEqual(self.sent(), ["1"])
        forward("b", "2")
        self.assertEqual(self.sent(), ["2"])
        self.app.answer = lambda request: 200
        forward("a", "3")
        self.assertEqual(self.sent(), ["3", "1"])
        self.assertEqual([(probe.path, probe.headers["Hookonce-Tenant"]) for probe in self.app.probes], [("/hookonce-probe", "a")])

    @hook.slow
    def test_tenant_that_is_down(self):
        """One drain reaches another tenant's event, although long runs of failing ones surround it."""
        self.app.answer = lambda request: 502 if request.path == "/a" else 200
        for prefix, tenant, count in ("early", "a", 200), ("good", "b", 1), ("late", "a", 200):
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                        " SELECT 'stripe', 'shops/%s', '%s' || n, 't', '{\"id\": 1}', now() FROM generate_series(1, %d) AS n;"
                        "SELECT hookonce_forward('stripe', 'shops/%s', array_agg(event_id), '[{\"sink\": \"shops\"}]')"
                        " FROM webhook_inbox WHERE event_id LIKE '%s%%'" % (tenant, prefix, count, tenant, prefix))
        sent = self.sent()
        self.assertIn("good1", sent)
        self.assertLess(len(sent), 100)

    @hook.slow
    def test_throttled(self):
        self.hold_tenant((429, {"Retry-After": "3000"}, b""))
        self.assertIn("would be resumed", self.cli("outbox", "resume", "shops", "--dry-run"))
        self.cli("outbox", "resume", "shops")
        self.assertEqual(sorted(self.sent()), ["1", "2"])
