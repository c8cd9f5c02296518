"""A site whose health can be broken in many ways, and read through every view."""
import contextlib
import functools
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
import unittest
import urllib.parse

import dashboard_case
import hook
import receiver
import simulated_time

LEVELS = ["ok", "warning", "critical"]
NOWHERE = "host=%s dbname=none" % hook.NOWHERE
UNMEASURED = {"config_unusable", "database_unavailable", "check_slow", "schema_unusable"}  # the check says UNKNOWN


class Stalled(AssertionError):
    pass


def check_flushed(log):
    if re.search("cannot record response counts: the database (timed out|cannot be reached)", log):
        raise Stalled(log)


def repeats_if_stalled(cls):
    """Starts a test afresh after a flush was abandoned, as it is after one second. Waiting for the next flush would
    not do: the abandoned one may have committed, and a responder that exits makes no other."""
    def repeating(test):
        @functools.wraps(test)
        def run(self):
            for _ in range(5):
                try:
                    return test(self)
                except Stalled:
                    self.doCleanups()
                    self.setUp()
            return test(self)
        return run

    for name in unittest.defaultTestLoader.getTestCaseNames(cls):
        setattr(cls, name, repeating(getattr(cls, name)))
    return cls


@contextlib.contextmanager
def server_setting(name, value):
    """Returns once new sessions have the setting, and likewise after resetting it."""
    def change(statement):
        before = hook.psql(hook.CONNINFO, "SHOW " + name)
        hook.psql(hook.CONNINFO, statement)
        hook.psql(hook.CONNINFO, "SELECT pg_reload_conf()")
        hook.wait_for(lambda: hook.psql(hook.CONNINFO, "SHOW " + name) != before)

    change("ALTER SYSTEM SET %s = '%s'" % (name, value))
    try:
        yield
    finally:
        change("ALTER SYSTEM RESET " + name)


def thin(event_id, snapshot_type, object_id, **more):
    """The body of Stripe's thin event for a snapshot."""
    return json.dumps({"id": event_id, "object": "v2.core.event", "type": "v1." + snapshot_type, "livemode": True, "created": "2026-01-01T00:00:00.000Z",
                       "related_object": {"id": object_id, "type": "invoice", "url": "/v1/invoices/" + object_id}, **more}).encode()


def flush(responder):
    """Stops a responder, which writes its counts on exit."""
    responder.stop()
    check_flushed(responder.log)


class Case(dashboard_case.Program):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp(dir="/var/tmp")  # a spool must not be on a tmpfs
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.env = hook.environment(HOOKONCE_CONF=self.conf, TMPDIR=self.dir)
        self.listed, self.sink_status, self.serial = [], 200, 0
        self.library = None  # the Hookonce-Library with which the sink confirms forwards
        self.server = receiver.Receiver(self.respond)
        self.addCleanup(self.server.close)
        self.sink = "[sink crm]\ntype = http\nurl = %s/sink\nsecret = whsec_%s\n" % (self.server.url, receiver.KEY)
        self.spool = "spool = %s/spool" % self.dir
        self.configure()

    def respond(self, request):
        """Plays the sink and Stripe's API."""
        url = urllib.parse.urlsplit(request.path)
        if url.path == "/sink" and self.library is not None:
            return self.sink_status, {"Hookonce-Applied": request.headers["Hookonce-Key"], "Hookonce-Library": self.library}, b""
        if url.path == "/sink":
            return self.sink_status
        since = dict(urllib.parse.parse_qsl(url.query)).get("created[gte]", 0)
        events = [e for e in self.listed if url.path == "/v1/events" and e["created"] >= int(since)]
        return 200, {}, json.dumps({"id": "in_1", "object": "list", "has_more": False, "data": events}).encode()

    def configure(self, more="", top="", secret=hook.SECRET, database=None):
        self.write_conf("page_operators = anna", top, hook.ENDPOINT.replace(hook.SECRET, secret),
                        "api = " + self.server.url, "api_key = rk_live_1", more, database=database)

    def ok(self, *args):
        return self.hookonce(*args).stdout

    def next_event(self, event_type="order.paid", top=(), **members):
        self.serial += 1
        return hook.event("evt_%d" % self.serial, event_type, members, **dict(top))

    def payment(self, days_ago=0):
        """An event that the provider lists from now on."""
        self.serial += 1
        event = json.loads(hook.paid("evt_%d" % self.serial, "in_%d" % self.serial))
        self.listed.append({**event, "created": int(time.time() - days_ago * 86400) - 60})
        return json.dumps(self.listed[-1]).encode()

    def pay(self, status=200, **more):
        self.deliver(self.payment(), status=status, **more)

    def kill_attempt(self, events=1, top=""):
        """A dispatcher is killed while it sends new messages, and cron repeats them five minutes later."""
        self.configure(self.sink)
        for _ in range(events):
            self.pay()
        self.configure(self.sink, top=top)
        self.server.answer = lambda request: (hook.wait_for(lambda: started), started[0].kill(), 200)[-1]
        started = []
        started.append(subprocess.Popen([hook.OPERATOR, "dispatch", "--drain"], env=self.env))
        self.assertEqual(started[0].wait(hook.PATIENCE), -9)
        self.server.answer = self.respond
        simulated_time.age(self.db, 300)
        self.drain_queue()

    def handler(self, body, event_type="invoice.paid"):
        self.db.sql("CREATE OR REPLACE FUNCTION h(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', '%s', 'h(jsonb)') ON CONFLICT DO NOTHING" % (body, event_type))

    def responses(self, status, reason, start="0", end="0", every="1 hour", each=1):
        """Counts responses at regular times, given as ages."""
        self.db.sql("INSERT INTO webhook_answers (hour, endpoint, process, status, reason, answers, first_at, last_at)"
                    " SELECT date_trunc('hour', t, 'UTC'), 'billing', 'p', %d, '%s', sum(%d), min(t), max(t)"
                    "   FROM generate_series(now() - interval '%s', now() - interval '%s', '%s') AS t GROUP BY 1" % (status, reason, each, start, end, every))

    def age(self, interval, table, *columns):
        self.db.sql("UPDATE %s SET %s" % (table, ", ".join("%s = %s - interval '%s'" % (c, c, interval) for c in columns)))

    def age_messages(self, interval):
        self.age(interval, "outbox", "created_at")
        self.age(interval, "hookonce_queue", "waiting_since")

    def findings(self, *args):
        return json.loads(self.hookonce("causes", "--json", *args, code=None).stdout)

    def codes(self):
        return [f["code"] for f in self.findings()]

    def follow(self, finding):
        args = shlex.split(finding["command"])
        self.assertNotIn("skip", args)
        if args != ["doctor"]:  # it changes nothing, and assertViews runs it
            self.ok(*args, *["--yes"] * ("retry" in args or "forward" in args))

    def assertBrowserAdvice(self, page):
        self.assertEqual(dashboard_case.COMMAND_LINE.findall("\n".join(dashboard_case.Page(page).texts)), [])

    def assertViews(self, codes, verdict):
        """Every view has exactly these findings, all with the verdict as their severity."""
        expected = [(code, verdict) for code in codes]
        for page in (self.ask("", env=self.env).body.decode(), self.hookonce("page", code=None).stdout):
            self.assertEqual(re.findall(r'data-code="(\w+)" data-severity="(\w+)"', page), expected, self.hookonce("causes", code=None))
            self.assertEqual(re.findall(r'data-status="(\w+)"', page), [verdict])
            self.assertEqual("Healthy" in dashboard_case.Page(page).texts, verdict == "ok")
            self.assertBrowserAdvice(page)
        for to in "setup?all=1", "reviews", "event?id=evt_1":
            self.assertBrowserAdvice(self.ask(to, env=self.env).body.decode() if codes else "")
        check = self.hookonce("status", "--check", code=None)
        self.assertEqual((check.returncode, re.findall(r" \[(\w+)\],", check.stdout), check.stdout.count("\n")),
                         (3 if UNMEASURED & set(codes) else LEVELS.index(verdict), [] if verdict == "ok" else codes, 1))
        for command in ("causes", "doctor"):
            self.assertEqual(re.findall(r"(\w+) \[(\w+)\]: ", self.hookonce(command, code=None).stdout),
                             [("notice" if verdict == "ok" else verdict, code) for code in codes], command)
        for text in (self.hookonce("status", "--json", code=None).stdout, self.ask("status.json", env=self.env).body):
            status = json.loads(text)
            self.assertEqual((status["status"], [(f["code"], f["severity"]) for f in status["findings"]]), (verdict, expected))
        for text in (self.hookonce("status", "--prometheus", code=None).stdout, self.ask("metrics", env=self.env).body.decode()):
            self.assertEqual(re.findall(r'hookonce_findings{code="(\w+)",severity="(\w+)"', text), expected)
            self.assertIn("\nhookonce_status %d\n" % LEVELS.index(verdict), text)

    def monitor_findings(self):
        env, role = self.role()
        subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "monitor=" + role, "-d", self.db.url,
                        "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
        with open(self.conf) as conf, tempfile.NamedTemporaryFile("w") as copy:
            copy.write(conf.read().replace(self.db.url, env["DATABASE_URL"]))
            copy.flush()
            os.utime(copy.name, 2 * (os.stat(self.conf).st_mtime,))
            self.ok("page", "--config", copy.name)
            return self.findings("--config", copy.name)
