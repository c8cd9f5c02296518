"""A database or server that was made read-only takes no event, because it may be about to be replaced by its copy."""
import glob
import json
import os
import shutil
import subprocess
import tempfile
import threading
import types

import hook
import pooler
import postgres
import scheme_case
import spool_case
import tcp_server
from tcp_server import ROLE

SETTING = "default_transaction_read_only"
ENDPOINTS = "\n".join([hook.ENDPOINT, "[endpoint github]\npath = /github\nprovider = github\nsecret = " + hook.SECRET,
                       scheme_case.ListCase.SECTION % "body" + "spool = off"]
                      + ["[endpoint %s]\npath = /%s\nprovider = stripe\nsecret = %s\nmode = %s\nspool = off" % (mode, mode, hook.SECRET, mode)
                         for mode in ("auto", "async")])
server = None


def setUpModule():
    global server
    server = tcp_server.Server()


def tearDownModule():
    server.close()


def pay(n, **more):
    body = hook.paid("evt_%s" % n, invoice="in_%s" % n)
    return hook.signed(body, **more), body


def two_events(n):
    body = json.dumps([{"eventId": n + i, "kind": "a"} for i in range(2)]).encode()
    return hook.variables(body, path="/c", HTTP_X_SIGN=scheme_case.mac("k", body).hex()), body


class Site(hook.Case):
    """Stripe's payments get 503 in an outage, and GitHub's pushes go to the spool."""
    warm = 0  # responders so far

    def setUp(self):
        self.name, self.dir = server.create(), tempfile.mkdtemp(dir="/var/tmp")
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.addCleanup(server.admin.run, "DROP DATABASE %s WITH (FORCE)" % self.name)
        self.admin = server.superuser(self.name)
        self.addCleanup(self.admin.close)
        self.addCleanup(server.admin.run, 'ALTER ROLE "%s" RESET ALL; ALTER ROLE ALL RESET ALL' % ROLE)
        self.db, self.conf, self.env = types.SimpleNamespace(url=self.connect()), self.dir + "/conf", hook.environment(TMPDIR=self.dir)
        self.configure()

    def connect(self):
        return server.url(self.name)

    def configure(self, database=None):
        self.write_conf("healthz = on", "spool = %s/spool" % self.dir, ENDPOINTS, database=database)

    def set_database(self, value="on"):
        """As its owner."""
        change = "SET %s = %s" % (SETTING, value) if value else "RESET " + SETTING
        postgres.Connection(server.url("postgres")).run("BEGIN READ WRITE; ALTER DATABASE %s %s; COMMIT" % (self.name, change))

    def set_role(self, value):
        server.admin.run('ALTER ROLE "%s" SET %s = %s' % (ROLE, SETTING, value))

    def set_server(self, value="on"):
        if value:
            self.addCleanup(self.set_server, None)
        server.admin.run("ALTER SYSTEM SET %s = on" % SETTING if value else "ALTER SYSTEM RESET " + SETTING)
        server.admin.run("SELECT pg_reload_conf()")
        hook.wait_for(lambda: postgres.Connection(server.url("postgres", user="postgres")).run("SHOW " + SETTING) == [(value or "off",)])

    def warm_responder(self):
        """Its session is open, and has prepared its statements. It shares no circuit breaker, which would prevent a batch."""
        r = self.responder(TMPDIR=tempfile.mkdtemp(dir=self.dir))
        self.warm += 1
        for n in range(3):
            self.assertAnswer(r.request(*pay("warm%d_%d" % (self.warm, n))), 200, "processed")
        return r

    def receipts(self):
        return self.admin.run("SELECT event_id, deliveries FROM webhook_inbox ORDER BY 1")

    def spooled(self, where="new"):
        return len(glob.glob("%s/spool/%s/*" % (self.dir, where)))

    def findings(self):
        return [f for f in json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"] if f["code"] == "server_setting"]

    def assertRefused(self, answer):
        self.assertAnswer(answer, 503, "database_lost")
        self.assertIn("read-only", answer.log)


class Rules:
    """What holds however hookonce reaches its database."""

    def check_freeze(self, change):
        """The responder's session, or the pooler's, is older than the setting, and outlasts it."""
        r = self.warm_responder()
        before = self.receipts()
        change("on")
        self.assertRefused(r.request(*pay(1)))
        self.assertRefused(hook.cgi(self.env, *pay(1)))
        self.assertAnswer(r.request(*spool_case.push("push_1")), 200, "spooled")
        self.assertIn("cannot replay: the database is read-only", self.drain_queue().stderr)
        self.assertEqual((self.receipts(), self.spooled(), self.spooled("retry")), (before, 1, 0))
        finding, = self.findings()
        self.assertEqual(finding["severity"], "warning")
        self.assertIn(SETTING, finding["error"])

        change(None)
        self.assertAnswer(r.request(*pay(1)), 200, "processed")
        hook.wait_for(lambda: self.spooled() == 0, 30, "the replay")
        self.assertEqual(sorted(set(self.receipts()) - set(before)), [("evt_1", "1"), ("push_1", "1")])
        self.assertEqual(self.findings(), [])

    def test_database(self):
        self.check_freeze(self.set_database)

    def test_server(self):
        self.check_freeze(self.set_server)

    def test_session_that_began_while_it_was_read_only(self):
        self.set_database()
        r = self.responder()
        self.assertAnswer(r.request(hook.variables(method="GET", path="/healthz")), 200, "spooling")
        self.assertTrue(self.findings())
        self.set_database(None)
        self.assertAnswer(r.request(hook.variables(method="GET", path="/healthz")), 200, "healthy")
        self.warm_responder()
        answer = r.request(*pay(1))
        self.assertAnswer(answer, 200, "processed")
        self.assertNotIn("tries=", answer.log)

    def test_default_of_a_role_is_overruled(self):
        self.set_role("on")
        r = self.warm_responder()
        self.assertEqual(self.findings(), [])
        self.set_database()
        self.assertRefused(r.request(*pay(1)))

    def test_role_can_be_exempted(self):
        r = self.warm_responder()
        self.set_role("off")
        self.set_database()
        self.set_server()
        self.assertAnswer(r.request(*pay(1)), 200, "processed")
        self.assertAnswer(hook.cgi(self.env, *pay(2)), 200, "processed")
        self.assertEqual(self.findings(), [])

    def test_commands_go_on(self):
        self.assertAnswer(hook.cgi(self.env, *pay(1)), 200, "processed")
        self.assertAnswer(hook.cgi(self.env, *pay(2, path="/async")), 200, "accepted")
        self.set_database()
        self.set_server()
        self.assertAnswer(hook.cgi(self.env, *spool_case.push("push_1")), 200, "spooled")
        self.drain_queue()
        for command in ("migrate",), ("pause", "billing"), ("resume", "billing"), ("purge", "--payload", "0s"):
            self.hookonce(*command)
        self.assertEqual(self.admin.run("SELECT outcome, purged_digest IS NOT NULL FROM webhook_inbox"), [("processed", "t")] * 2)


class Socket(Rules, Site):
    def test_every_way_in(self):
        """Each of these is the first to meet the setting in its session."""
        ways = {"sync": [pay(1)], "auto": [pay(2, path="/auto")], "async": [pay(3, path="/async")], "duplicate": [pay("warm1_0")],
                "list": [two_events(10)], "batch": [pay(4), pay(5)]}
        other_body = hook.paid("evt_warm1_0", invoice="in_other")
        ways["variant"] = [(hook.signed(other_body), other_body)]
        responders = {way: self.warm_responder() for way in [*ways, "storm"]}
        ways["storm"] = [pay("warm1_0")] * 2
        for _ in range(17):
            self.assertAnswer(responders["storm"].request(*pay("warm1_0")), 200, "duplicate")
        before = self.receipts()
        self.set_database()
        for way, requests in ways.items():
            with self.subTest(way):
                for answer in responders[way].answers(requests):
                    self.assertRefused(answer)
        self.assertEqual((self.receipts(), self.admin.run("TABLE webhook_variants")), (before, []))

    @hook.long
    def test_without_a_spool(self):
        """GitHub never retries, so its first delivery waits for the outage to end. Later ones must not block the responder too."""
        self.write_conf("healthz = on", "spool = off", ENDPOINTS.replace("spool = off", "").replace("provider = github", "provider = github\npatience = 3s"))
        r = self.warm_responder()
        self.set_database()
        self.assertAnswer(r.request(hook.variables(method="GET", path="/healthz")), 503)
        self.assertRefused(r.request(*spool_case.push("push_1")))
        hook.wait_for(lambda: "tries=" not in r.request(*spool_case.push("push_2")).log, 60, "a refusal without retries")

    def test_every_spelling_and_scope(self):
        for scope, value in ("DATABASE " + self.name, "'YES'"), ("DATABASE " + self.name, "1"), ("ROLE ALL", "true"):
            with self.subTest(scope=scope, value=value):
                r = self.warm_responder()
                server.admin.run("ALTER %s SET work_mem = '5MB'; ALTER %s SET %s = %s" % (scope, scope, SETTING, value))
                self.assertRefused(r.request(*pay(1)))
                server.admin.run("ALTER %s RESET ALL" % scope)

    def test_settings_that_do_not_apply(self):
        """Nor do they fail a transaction, which would run its handler twice."""
        server.admin.run("ALTER DATABASE %s SET %s = on" % (server.create(), SETTING))
        server.admin.run("ALTER ROLE postgres IN DATABASE %s SET %s = on" % (self.name, SETTING))
        self.set_database("off")
        self.set_server()
        self.warm_responder()
        self.assertEqual(self.admin.run("SELECT max(id) = count(*) FROM ledger_entries"), [("t",)])
        self.assertEqual(self.findings(), [])

    def test_cgi_begins_with_the_quick_test(self):
        """The exact check is slow to plan. A role that is read-only by default needs it, but its handler still runs only once."""
        def statements(n):
            os.truncate(server.dir + "/server.log", 0)
            answer = hook.cgi(self.env, *pay(n))
            with open(server.dir + "/server.log") as log:
                return answer, log.read()

        server.admin.run("ALTER DATABASE %s SET log_statement = 'all'" % self.name)
        answer, log = statements(1)
        self.assertAnswer(answer, 200, "processed")
        self.assertEqual(("may have become read-only" in log, "of_role" in log), (True, False))
        self.set_role("on")
        answer, log = statements(2)
        self.assertAnswer(answer, 200, "processed")
        self.assertEqual(self.admin.run("SELECT max(id) FROM ledger_entries"), [("2",)])
        if self.admin.run("SELECT current_setting('server_version_num')::integer >= 140000") == [("t",)]:
            self.assertNotIn("ERROR", log)
        self.set_role("DEFAULT")
        server.admin.run("ALTER DATABASE %s SET %s = on" % (self.name, SETTING))
        self.configure(self.db.url + " options='-c %s=off'" % SETTING)  # so that the login does not report it
        self.assertRefused(statements(3)[0])

    def test_hidden_catalogue(self):
        """Some hosts keep their customers from listing the databases."""
        r = self.warm_responder()
        self.admin.run("REVOKE SELECT ON pg_database, pg_db_role_setting, pg_roles, pg_settings FROM PUBLIC")
        self.assertAnswer(r.request(*pay(1)), 200, "processed")
        self.assertAnswer(hook.cgi(self.env, *pay(2)), 200, "processed")
        self.set_database()
        self.assertRefused(hook.cgi(self.env, *pay(3)))
        self.assertAnswer(hook.cgi(self.env, *spool_case.push("push_1")), 200, "spooled")
        self.set_database(None)
        self.drain_queue()
        self.assertEqual((self.spooled(), self.receipts()[-1]), (0, ("push_1", "1")))


class Tcp(Rules, Site):
    def connect(self):
        return server.url(self.name, server.tcp)


class Pooler(Rules, Site):
    def connect(self):
        self.pooler = pooler.Pooler("%s port=%d" % (server.tcp, server.port), user=ROLE)
        self.addCleanup(self.pooler.close)
        return self.pooler.url(self.name)

    def test_left_by_another_client(self):
        r, other = self.warm_responder(), postgres.Connection(self.db.url)
        other.run("SET %s = on" % SETTING)
        self.assertAnswer(r.request(*pay(1)), 200, "processed")
        self.assertEqual(other.run("SHOW " + SETTING), [("on",)])
        other.run("SET %s = off" % SETTING)
        self.set_server()
        self.assertRefused(r.request(*pay(2)))


@hook.slow
class Move(Site):
    """Events keep arriving while the database is made read-only, dumped and replaced. No session is ended."""

    def connect(self):
        return server.url(self.name, server.tcp)

    def send(self, r, sent, stop):
        while not stop.wait(0.02):
            n = len(sent)
            event_id, request = ("evt_%d" % n, pay(n)) if n % 2 else ("push_%d" % n, spool_case.push("push_%d" % n))
            sent.append((event_id, r.request(*request)))

    def dump_into(self, copy):
        programs = os.path.join(os.environ.get("PGBIN", ""), "")
        dump = subprocess.check_output([programs + "pg_dump", "-d", server.url(self.name)])
        subprocess.run([programs + "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", server.url(copy)], input=dump, check=True, stdout=subprocess.DEVNULL)

    def check_move(self, freeze):
        def wait_for_word(word):
            seen = len(sent)
            hook.wait_for(lambda: [answer.word for _, answer in sent[seen:]].count(word) >= 3, 60, word)

        copy, sent, stop = server.create("template0"), [], threading.Event()
        server.admin.run("ALTER DATABASE %s SET %s = off" % (copy, SETTING))
        worker = subprocess.Popen([hook.OPERATOR, "worker"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        sender = threading.Thread(target=self.send, args=(self.responder(2), sent, stop))
        sender.start()
        self.addCleanup(sender.join)
        self.addCleanup(stop.set)
        wait_for_word("processed")
        freeze()
        seen = len(sent)
        hook.wait_for(lambda: len(sent) > seen, 60, "the delivery that was in progress")
        self.dump_into(copy)
        wait_for_word("spooled")
        wait_for_word("database_lost")
        self.configure(server.url(copy, server.tcp))
        self.hookonce("migrate", "--moved")
        wait_for_word("processed")
        stop.set()
        sender.join()
        hook.wait_for(lambda: self.spooled() == 0, 60, "the replay")
        stored = {event_id for event_id, in server.superuser(copy).run("SELECT event_id FROM webhook_inbox")}
        self.assertEqual({event_id for event_id, answer in sent if answer.status == 200} - stored, set())

    def test_database(self):
        self.check_move(self.set_database)

    def test_server(self):
        self.check_move(self.set_server)
