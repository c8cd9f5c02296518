"""Guarantee 9: every finding appears in all views alike, and its remedy clears it.

A scenario is named after its code. It provokes the finding and yields the severity; follows the advice and yields,
whereupon the finding's command is run; and then does what follows that command."""
import glob
import json
import os
import pathlib
import re
import subprocess
import time

import alert_case
import health_case
import hook
import replication
import simulated_time

SCENARIOS = {}
QUICK = {"database_unavailable", "deliveries_failed"}


def scenario(steps):
    SCENARIOS[steps.__name__] = steps


def resolve_reviews(t):
    for (review,) in t.db.sql("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL"):
        t.ok("review", "resolve", review, "--note", "seen")


def assert_booked(t, count):
    t.assertEqual(t.db.count("ledger_entries"), count)


def assert_sent(t):
    t.ok("dispatch", "--drain")
    t.assertEqual(t.db.count("outbox", "delivered_to = '{crm}'"), 1)


def dispatch(t, status, *args):
    t.configure(t.sink)
    t.pay()
    t.sink_status = status
    t.hookonce("dispatch", "--drain", *args, code=None)
    t.sink_status = 200


def spool_payment(t):
    t.configure("spool = on", top=t.spool, database=health_case.NOWHERE)
    t.pay()
    t.configure(top=t.spool)


@scenario
def config_unusable(t):
    t.configure(top="nonsense")
    t.assertIn(t.conf + ":3", t.hookonce("status", "--check", code=None).stdout)
    yield "critical"
    yield t.configure()


@scenario
def config_section(t):
    t.configure("mode = sometimes")
    yield "critical"
    yield t.configure()


@scenario
def config_outdated(t):
    t.configure(t.sink)
    dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch"], env=t.env, stderr=subprocess.DEVNULL)
    t.addCleanup(dispatcher.wait)
    t.addCleanup(dispatcher.terminate)
    hook.wait_for(lambda: t.db.count("webhook_workers"), hook.PATIENCE)
    t.configure(t.sink + "header = X-Token: env:NOT_SET")
    t.env["NOT_SET"] = "only the dispatcher lacks it"
    hook.wait_for(t.codes, hook.PATIENCE)
    yield "warning"
    t.configure(t.sink)
    yield hook.wait_for(lambda: not t.codes(), hook.PATIENCE)


@scenario
def alerts_failing(t):
    t.configure("[alerts]\nheartbeat = %s/sink\nstate = %s/alerts" % (t.server.url, t.dir))
    t.sink_status = 500
    t.hookonce("alerts", "run", code=None)
    yield "warning"
    t.sink_status = 200
    yield


@scenario
def alerts_stale(t):
    t.configure("[alerts]\ncommand = true\nstate = %s/alerts" % t.dir)
    t.ok("alerts", "run")
    alert_case.age_state(t.dir + "/alerts", 7200)
    yield "warning"
    yield


@scenario
def secret_file(t):
    t.configure(secret="file:%s/secret" % t.dir)
    t.assertIn("to do", t.page("setup").texts)
    yield "critical"
    with open(os.open(t.dir + "/secret", os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(hook.SECRET)
    yield


@scenario
def secret_empty(t):
    t.configure(secret="")
    t.assertRegex("\n".join(t.page("setup").texts), "is empty\nfill in")
    yield "critical"
    yield t.configure()


@scenario
def cron_missing(t):
    t.configure(t.sink)
    simulated_time.age(t.db, 7200)
    t.assertRegex("\n".join(t.page("setup").texts), "no scheduled run.*\nadd the cron job")
    yield "warning"
    yield


@scenario
def attempts_killed(t):
    for _ in range(3):
        t.kill_attempt(top="drain = 20s")
    t.assertIn("set drain = off", "\n".join(t.page("setup").texts))
    yield "warning"
    yield t.configure(t.sink)


@scenario
def secret_placeholder(t):
    t.configure(t.sink + "header = Authorization: Bearer ${TOKEN}")
    yield "warning"
    yield t.configure()


@scenario
def database_unavailable(t):
    t.configure(database=t.db.url + "_typo")
    t.assertIn('_typo" does not exist', t.hookonce("status", "--check", code=None).stdout)
    yield "critical"
    yield t.configure()


@scenario
def check_slow(t):
    """The views wait for up to a minute, so one of their queries cancels itself, as statement_timeout would."""
    replace = "CREATE OR REPLACE VIEW webhook_worker_status AS "
    view = t.db.one("SELECT rtrim(pg_get_viewdef('webhook_worker_status'), ';')")
    t.db.sql(replace + view + " WHERE (SELECT pg_sleep(60) WHERE pg_cancel_backend(pg_backend_pid())) IS NOT NULL")
    t.assertIn("critical [check_slow] ", t.hookonce("status", code=None).stdout)
    t.assertIn("[check_slow]: look for locks", t.hookonce("causes", code=None).stdout)
    yield "critical"
    yield t.db.sql(replace + view)


@scenario
def schema_unusable(t):
    t.configure(database=t.empty_database().url)
    yield "critical"
    yield


@scenario
def check_incomplete(t):
    directory = os.path.join(os.path.dirname(hook.SERVER), "standby")
    t.addCleanup(hook.cluster, "remove", directory)
    hook.cluster("standby", directory, hook.SERVER)
    t.configure(database="host=%s/sock user=postgres dbname=%s" % (os.path.realpath(directory), t.db.name))
    yield "warning"
    yield t.configure()


@scenario
def schema_outdated(t):
    old = t.empty_database()
    for path in sorted(glob.glob(hook.ROOT + "/db/migrations/0*.sql"))[:12]:
        with open(path) as f:
            old.sql(f.read())
    t.configure(database=old.url)
    for command in ["status"], ["status", "--check"], ["causes"], ["doctor"]:
        run = t.hookonce(*command, code=None)
        t.assertNotEqual(run.returncode, 0)
        t.assertRegex(run.stdout, r" 12,? +\d+ is required: run hookonce migrate")
        t.assertNotRegex(run.stdout + run.stderr, "does not exist|cannot be checked|22P02")
    t.assertEqual(json.loads(t.hookonce("status", "--json", code=None).stdout)["tables"], 12)
    t.assertIn("\nhookonce_tables_version 12\n", t.ok("status", "--prometheus"))
    yield "critical"
    yield


@scenario
def responder_down(t):
    t.db.sql("INSERT INTO webhook_responders VALUES ('host 1', now() - interval '5 min')")
    yield "critical"
    yield t.pay()


def stopped_daemon(t, queue):
    t.db.sql("INSERT INTO webhook_workers SELECT '%s', 'host 1', true, t, t FROM (SELECT now() - interval '20 s') AS s (t)" % queue)
    t.assertEqual(t.codes(), [])
    t.configure(t.sink + "[alerts]\ncommand = true\nstate = %s/alerts" % t.dir)
    yield "warning"
    yield


@scenario
def worker_down(t):
    return stopped_daemon(t, "receipts")


@scenario
def dispatcher_down(t):
    return stopped_daemon(t, "messages")


@scenario
def standby_unsafe(t):
    t.enterContext(replication.receivewal())
    t.enterContext(replication.synchronous("*"))
    replication.wait_for_state("pg_receivewal", "sync")
    yield "critical"
    t.enterContext(replication.standby())
    t.enterContext(replication.synchronous("walreceiver"))
    yield replication.wait_for_state("pg_receivewal", "async")


@scenario
def handler_missing(t):
    t.handler("NULL")
    t.db.sql("DROP FUNCTION h")
    yield "warning"
    yield t.handler("NULL")


@scenario
def handler_renamed(t):
    t.handler("NULL")
    t.db.sql("ALTER FUNCTION h RENAME TO renamed")
    t.pay()
    yield "warning"
    yield t.db.sql("UPDATE webhook_handlers SET handler = 'renamed(jsonb)'")


@scenario
def server_setting(t):
    with health_case.server_setting("fsync", "off"):
        yield "warning"
    yield


def run_advised_sql(t):
    t.db.sql(re.search("SQL[^:]*: (.*)", t.findings()[0]["advice"])[1])


@scenario
def tables_exposed(t):
    t.db.sql("GRANT SELECT ON webhook_inbox, outbox TO PUBLIC")
    yield "warning"
    yield run_advised_sql(t)


@scenario
def once_shadowed(t):
    t.db.sql("""CREATE SCHEMA "My App"; CREATE FUNCTION "My App".hookonce_once(text, text) RETURNS boolean LANGUAGE sql AS 'SELECT true'""")
    yield "warning"
    yield run_advised_sql(t)


@scenario
def purge_overdue(t):
    """The site has never purged, which may be on purpose."""
    t.pay()
    t.age("34 days", "webhook_inbox", "received_at", "processed_at")
    yield "ok"
    yield t.ok("purge")


@scenario
def deliveries_failed(t):
    t.configure("mode = sync")
    t.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, received_at, processed_at, outcome)"
             " VALUES ('stripe', 'billing', 'evt_0', 'invoice.paid', '{}', true, now() - interval '6 days', now() - interval '6 days', 'processed')")
    t.db.sql("ALTER TABLE invoices ADD CONSTRAINT picky CHECK (id <> 'in_1')")
    t.assertAnswer(t.cgi(t.payment(days_ago=5)), 500)
    t.assertIn("; events: evt_1", t.ok("causes"))
    t.assertIn("evt_1", t.page("").texts)
    t.age("5 days", "webhook_answers", "hour", "first_at", "last_at")
    t.age("5 days", "webhook_failures", "first_at", "last_at")
    t.pay()
    yield "warning"
    yield t.db.sql("ALTER TABLE invoices DROP CONSTRAINT picky")
    assert_booked(t, 2)


@scenario
def deliveries_rejected(t):
    t.configure(secret="whsec_old")
    for _ in range(3):
        t.pay(400)
    yield "warning"
    yield t.configure()
    t.age("1 min", "webhook_answers", "first_at", "last_at")
    t.pay()


@scenario
def deliveries_misrouted(t):
    payment = t.payment()
    t.assertAnswer(t.cgi(payment, path="/typo"), 404)
    yield "warning"
    yield
    t.age("1 min", "webhook_answers", "first_at", "last_at")
    t.assertAnswer(t.cgi(payment), 200)


@scenario
def rule_failing(t):
    route = t.server.url + "/sink"
    t.configure("forward = %s\nrule = plain\n[alerts]\ncommand = /bin/true\nstate = %s/state" % (route, t.dir))
    t.hookonce("status", "--check", code=1)
    yield "warning"
    t.server.answer = lambda request: 200 if {"Origin", "Hookonce-Key"} & set(request.headers) else (400, {}, b'{"error":"signature_missing"}\n')
    t.ok("doctor", route)
    yield


@scenario
def url_failing(t):
    def pass_on(request):
        response = hook.cgi(t.env, hook.variables(request.body, request.command, request.path, dict(request.headers)), request.body)
        return response.status, {}, response.body
    t.configure("[alerts]\ncommand = /bin/true\nstate = %s/state" % t.dir, top="base_url = " + t.server.url)
    t.server.answer = pass_on
    t.ok("doctor")
    t.server.answer = lambda request: 401
    for _ in range(2):
        t.hookonce("status", "--check", code=None)
    yield "critical"
    t.server.answer = pass_on
    t.ok("doctor")
    yield


@scenario
def cron_error(t):
    problems = pathlib.Path(t.conf + ".problems")
    problems.write_text("CRITICAL: <b>hookonce-front.php is damaged\n")
    yield "critical"
    problems.unlink()
    yield


@scenario
def responses_slow(t):
    t.db.sql("INSERT INTO hookonce_durations VALUES (now(), 'billing', 'p', false, 5000, 3, 3, 10000, 3500, now() - interval '2 hours', now())")
    t.age("2 hours", "hookonce_durations", "hour", "first_at", "last_at")
    yield "warning"
    yield
    t.db.sql("INSERT INTO hookonce_durations VALUES (now(), 'billing', 'p', false, 10, 3, 0, 24, 9, now(), now())")


@scenario
def endpoint_silent(t):
    t.assertAnswer(t.cgi(t.payment(days_ago=7)), 200)
    t.age("7 days", "webhook_inbox", "received_at", "processed_at")
    t.db.empty("webhook_answers")
    t.responses(200, "processed", "40 days", "6 days")
    for days in range(6):
        t.payment(days + 0.9)
    t.ok("reconcile", "billing", "--since", "2d")
    assert_booked(t, 3)
    t.assertAnswer(t.cgi(hook.event("evt_test", "hookonce.selftest", {})), 200)
    t.assertIn('name="from" value="%s"' % t.findings()[0]["command"].split()[-1], t.ask("").body.decode())
    yield "warning"
    yield
    assert_booked(t, 7)


@scenario
def endpoint_gap(t):
    t.assertAnswer(t.cgi(t.payment(days_ago=7)), 200)
    t.age("7 days", "webhook_inbox", "received_at", "processed_at")
    t.db.empty("webhook_answers")
    t.responses(200, "processed", "40 days", "6 days")
    t.pay()
    t.payment(days_ago=5)
    yield "warning"
    yield
    assert_booked(t, 3)


@scenario
def endpoint_paused(t):
    t.ok("pause", "billing")
    t.pay()
    t.age("1 hour", "webhook_inbox", "received_at")
    yield "warning"
    yield
    assert_booked(t, 1)


@scenario
def events_filtered(t):
    t.configure("livemode = false")
    t.pay()
    t.assertIn("livemode; arrived: live events of the types invoice.paid", t.findings()[0]["error"])
    yield "warning"
    t.configure()
    t.pay()
    yield t.assertEqual(t.codes(), ["events_filtered"])
    t.drain_queue()
    assert_booked(t, 2)


@scenario
def events_overdue(t):
    t.configure("mode = async")
    t.pay()
    t.age("2 hours", "webhook_inbox", "received_at", "available_at")
    yield "critical"
    yield
    assert_booked(t, 1)


@scenario
def events_retrying(t):
    t.configure("mode = auto")
    t.handler("RAISE 'not now'")
    t.pay()
    t.age("10 min", "webhook_inbox", "received_at")
    yield "warning"
    yield t.handler("NULL")
    t.drain_queue()


@scenario
def events_dead(t):
    t.handler("RAISE SQLSTATE 'HK001'")
    t.pay()
    resolve_reviews(t)
    yield "warning"
    yield t.db.empty("webhook_handlers")
    t.drain_queue()
    assert_booked(t, 1)


@scenario
def events_thin(t):
    t.handler("IF e::text NOT LIKE '%has_more%' THEN RAISE SQLSTATE 'HK002'; END IF", "v1.*")
    t.assertAnswer(t.cgi(health_case.thin("evt_1", "invoice.paid", "in_1")), 200, "parked")
    yield "warning"
    yield
    t.assertEqual(t.db.one("SELECT outcome FROM webhook_inbox"), "processed")


@scenario
def snapshots_missing(t):
    t.configure("forward = off")
    t.pay()
    t.age("2 days", "webhook_inbox", "received_at", "processed_at")
    t.payment()
    t.assertAnswer(t.cgi(health_case.thin("evt_thin", "invoice.paid", "in_2")), 200, "ignored")
    yield "warning"
    yield t.pay()  # the destination now sends snapshots
    assert_booked(t, 3)


@scenario
def events_unidentified(t):
    t.configure("forward = off")
    t.assertAnswer(t.cgi(b'{"id": "evt_1"}'), 200)
    yield "warning"
    yield
    resolve_reviews(t)


@scenario
def variants_pending(t):
    t.configure("forward = off")
    t.pay()
    t.assertAnswer(t.cgi(hook.event("evt_1", "other.type", {"id": "x"})), 200)
    yield "warning"
    yield
    t.ok("variants", "apply", t.db.one("SELECT id FROM webhook_variants"), "--yes")


@scenario
def reviews_open(t):
    t.db.sql("SELECT webhook_review('stripe', 'billing', 'evt_' || n, 'the buyer''s | \"note\"', '{}') FROM generate_series(1, 10) AS n")
    yield "critical"
    yield
    resolve_reviews(t)


@scenario
def messages_overdue(t):
    t.configure(t.sink)
    t.pay()
    t.age_messages("1 hour")
    yield "critical"
    yield


@scenario
def messages_retrying(t):
    dispatch(t, 500)
    t.age_messages("10 min")
    yield "warning"
    yield
    assert_sent(t)


@scenario
def messages_dead(t):
    dispatch(t, 500, "--max-attempts", "1")
    resolve_reviews(t)
    yield "warning"
    yield
    assert_sent(t)


@scenario
def messages_unrouted(t):
    t.configure(t.sink + "event_type = Other")
    t.pay()
    t.ok("dispatch", "--drain")
    yield "warning"
    yield t.configure(t.sink)
    assert_sent(t)


@scenario
def forward_missing(t):
    sink = t.sink + "event_type = order.paid"
    t.configure(sink)
    t.assertAnswer(t.cgi(b'{"id": "evt_1", "type": "order.paid"}'), 200, "ignored")
    yield "warning"
    yield t.configure("forward = crm\n" + sink)
    assert_sent(t)


@scenario
def filter_unmatched(t):
    forward = "forward = crm\n" + t.sink
    t.configure(forward + "event_type = order.payed")
    t.assertAnswer(t.cgi(b'{"id": "evt_1", "type": "order.paid"}'), 200, "ignored")
    yield "warning"
    yield t.configure(forward + "event_type = order.paid")
    assert_sent(t)


@scenario
def path_unmatched(t):
    forward = "forward = crm\n" + t.sink
    t.configure(forward + "order = body:custmer")
    for n in 1, 2, 3:
        t.assertAnswer(t.cgi(b'{"id": "evt_%d", "type": "order.paid", "customer": "c"}' % n), 200, "accepted")
    t.ok("dispatch", "--drain")
    yield "warning"
    yield t.configure(forward + "order = body:customer")


@scenario
def handler_unmatched(t):
    t.handler("NULL", "Order.Paid")
    t.assertAnswer(t.cgi(b'{"id": "evt_1", "type": "order.paid"}'), 200, "ignored")
    yield "warning"
    yield t.db.sql("UPDATE webhook_handlers SET event_type = 'order.paid'")
    t.drain_queue()
    t.assertEqual(t.db.count("webhook_inbox", "outcome = 'processed'"), 1)


@scenario
def messages_orphaned(t):
    t.configure(t.sink)
    t.ok("outbox", "pause", "crm")
    t.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Order', '1', 'OrderPaid', '{}')")
    t.ok("dispatch", "--drain")
    t.ok("outbox", "resume", "crm")
    t.configure()
    yield "warning"
    yield t.configure(t.sink)
    assert_sent(t)


@scenario
def forwards_orphaned(t):
    forward = "forward = crm\n" + t.sink
    t.configure(forward)
    t.assertAnswer(t.cgi(b'{"id": "evt_1", "type": "order.paid"}'), 200, "accepted")
    t.configure(forward.replace("crm\n", "erp\n").replace("crm]", "erp]"))
    t.ok("dispatch", "--drain")
    t.assertIn("1 message would", t.ok("outbox", "skip", "--sink", "crm", "--dry-run"))
    yield "warning"
    yield t.configure(forward)
    assert_sent(t)


@scenario
def sink_paused(t):
    t.configure(t.sink)
    t.ok("outbox", "pause", "crm")
    dispatch(t, 200)
    t.age_messages("1 hour")
    yield "critical"
    yield
    assert_sent(t)


@scenario
def rotation_unfinished(t):
    t.hookonce("rotate", "billing", "--secret", "env:NEW", NEW="whsec_mistyped")
    os.utime(t.conf, 2 * (time.time() - 8 * 86400,))
    yield "warning"
    yield t.hookonce("rotate", "billing", "--revoke", "--yes", "--secret", "env:OLD", OLD=hook.SECRET)


def confirm(t, library):
    t.configure("forward = crm\n" + t.sink)
    t.library = library
    t.pay()
    t.ok("dispatch", "--drain")


@scenario
def library_outdated(t):
    confirm(t, "")
    yield "ok"
    yield confirm(t, "mine/1.0; function")


@scenario
def repeatable_read(t):
    confirm(t, "mine/1.0; function; repeatable-read; deferred-jobs")
    yield "ok"
    yield confirm(t, "mine/1.0; function")


@scenario
def no_rollback(t):
    confirm(t, "mine/1.0; function; no-rollback")
    yield "warning"
    yield confirm(t, "mine/1.0; function")
    resolve_reviews(t)


@scenario
def sink_gone(t):
    dispatch(t, 410)
    yield "warning"
    yield
    assert_sent(t)


@scenario
def spool_unusable(t):
    t.configure(top=t.spool)
    os.mkdir(t.dir + "/spool")
    os.chmod(t.dir + "/spool", 0o777)
    yield "critical"
    yield os.chmod(t.dir + "/spool", 0o700)


@scenario
def spool_failing(t):
    spool_payment(t)
    t.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT picky CHECK (false)")
    t.drain_queue()
    yield "warning"
    yield t.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT picky")
    assert_booked(t, 1)


@scenario
def spool_backlog(t):
    spool_payment(t)
    os.rename(glob.glob(t.dir + "/spool/new/*")[0], "%s/spool/new/%d.0" % (t.dir, (time.time() - 7200) * 1e6))
    yield "critical"
    yield
    assert_booked(t, 1)


class Findings(health_case.Case):
    def empty_database(self):
        db = hook.Database(migrate=False)
        self.addCleanup(db.close)
        return db

    def play(self, code):
        steps = SCENARIOS[code](self)
        self.assertViews([code], next(steps))
        finding, = self.findings()
        # Without figures, the role makes no difference. And the monitor's copy of the configuration has no cron job.
        if code not in health_case.UNMEASURED | {"schema_outdated", "cron_error"}:
            seen, = self.monitor_findings()
            for key in ("code", "severity", "subject", "count", "command"):
                self.assertEqual(seen[key], finding[key])
        next(steps)
        self.follow(finding)
        self.assertEqual(list(steps), [])
        self.assertViews([], "ok")

    def test_dead_letters_count_without_their_reviews(self):
        self.handler("RAISE SQLSTATE 'HK001'")
        self.pay()
        self.pay()
        resolve_reviews(self)
        self.assertEqual([self.hookonce("status", "--check", "--crit-reviews", limit, code=None).returncode for limit in "23"], [2, 1])

    def test_every_code_has_a_scenario_and_is_documented(self):
        def find(pattern, path):
            with open(os.path.join(hook.ROOT, path)) as f:
                return {name.lower() for name in re.findall(pattern, f.read(), re.M)}
        # One needs make dist (tests/hosts/test_bundled.py), and the other a host of its own (test_daily_backup.py).
        codes = {*SCENARIOS, "archive_outdated", "backup_failing"}
        self.assertEqual(find(r"^    FINDING_(\w+),", "include/admin/findings.h"), codes)
        self.assertEqual(find(r"^    \[FINDING_(\w+)\]", "src/dashboard/findings.c"), codes)


def make_test(code):
    def test(self):
        self.play(code)
    return test if code in QUICK else hook.slow(test)


for name in SCENARIOS:
    setattr(Findings, "test_" + name, make_test(name))
