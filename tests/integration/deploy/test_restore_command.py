"""hookonce backup restore, on a server whose site forwards to two routes.
Guarantee 1: afterwards, each acknowledged event is in the inbox, or is listed, or lies in the period of an open review."""
import concurrent.futures
import contextlib
import json
import re
import subprocess
import threading
import time
import unittest

import first_hour
import guides
import hook
import private_server
import releases

DUMPS = "/var/backups/hookonce"
# Stripe's API, whose list of events is a file, and the routes, which note each event that they get.
SERVER = """
import http.server, json
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        with open(self.path.strip("/"), "a") as file:
            print(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"], file=file)
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", 3001), Handler).serve_forever()
"""
SETUP = "hookonce setup --yes --start --endpoint billing --path %s --secret file:secret" % first_hour.PATH
SECTIONS = """api = http://127.0.0.1:3001
[endpoint shop]
path = /hookonce/shop
provider = shopify
secret = file:/etc/hookonce.billing.secret
forward = http://127.0.0.1:3001/shop
"""
# What a database has beside its content.
PROPERTIES = """
SELECT datdba::regrole, encoding, datcollate, datconnlimit, ARRAY(SELECT unnest(datacl)::text ORDER BY 1),
       ARRAY(SELECT setrole::regrole || ' ' || unnest(setconfig) FROM pg_db_role_setting WHERE setdatabase = d.oid ORDER BY 1)
  FROM pg_database AS d WHERE datname = 'billing'"""
SETTINGS = r"""
CREATE ROLE "odd ' role"; REVOKE CONNECT ON DATABASE billing FROM PUBLIC;
GRANT CONNECT ON DATABASE billing TO hookonce; GRANT CONNECT ON DATABASE billing TO "odd ' role" WITH GRANT OPTION;
ALTER DATABASE billing SET work_mem = '7MB'; ALTER DATABASE billing CONNECTION LIMIT 77;
ALTER DATABASE billing SET search_path = "$user", public, "a, ""b";
ALTER ROLE "odd ' role" IN DATABASE billing SET application_name = 'a';
ALTER ROLE hookonce IN DATABASE billing SET site.note = 'it''s
\connect x
ALTER ROLE hookonce SUPERUSER; -- \'"""
# It would make its owner a superuser, if one ran it.
SITES_CODE = """
CREATE ROLE guest; CREATE FUNCTION checked() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    IF current_database() <> 'billing' THEN ALTER ROLE guest SUPERUSER; END IF; RETURN true; END $$;
ALTER FUNCTION checked OWNER TO guest; ALTER TABLE webhook_inbox ADD CHECK (public.checked())"""
SITES_VIEW = """
SET ROLE hookonce;
CREATE FUNCTION checked() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RAISE 'ran as %', current_user; END $$;
CREATE VIEW webhook_inbox AS SELECT now() AS received_at, now() AS processed_at, now() AS erased_at, '' AS provider, '' AS endpoint,
    '' AS event_id, false AS test WHERE public.checked()"""

# In a copy, they wait as long as the role of that name exists.
OBSTACLES = """
CREATE FUNCTION awaited(role text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    WHILE current_database() <> 'billing' AND EXISTS (SELECT FROM pg_roles WHERE rolname = role) LOOP PERFORM pg_sleep(0.1); END LOOP;
    RETURN true; END $$;
ALTER TABLE webhook_inbox ADD CHECK (public.awaited('loading'));
ALTER TABLE webhook_reviews ADD CHECK (reason <> 'restore_gap' OR public.awaited('reviewing'));
CREATE ROLE loading; CREATE ROLE reviewing"""


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class Site(unittest.TestCase):
    """The dump has evt_dumped, and lacks evt_after."""
    options, spool = "", True

    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.events, self.acknowledged = {}, []
        self.host.run("make -s -C hookonce install; useradd shop; echo %s >secret; mkdir -p /var/api/v1; touch /var/api/route" % hook.SECRET)
        self.host.path("/var/api/server.py").write_text(SERVER)
        self.host.run("cd /var/api; setsid python3 server.py >/dev/null 2>&1 &")
        self.host.run(SETUP + " --forward http://127.0.0.1:3001/route" + self.options)
        self.host.run(guides.blocks("production", "Add an API key")[0] + "echo rk_live_1 >/etc/hookonce.billing.key")
        self.conf = self.host.path("/etc/hookonce.conf")
        self.conf.write_text(self.conf.read_text() + guides.blocks("production", "Add an API key")[1] + SECTIONS)
        if not self.spool:
            self.host.run("sed -i 's/^spool = .*/spool = off/' /etc/hookonce.conf; grep -q 'spool = off' /etc/hookonce.conf")
        self.host.run("service hookonce reload; service cron stop")
        hook.wait_for(lambda: "server.py" in self.host.run("curl -s http://127.0.0.1:3001/", code=None), 60, "the route")
        self.deliver_and_forward("evt_dumped")
        self.host.run(guides.blocks("production", "Back up the database")[0])
        self.deliver_and_forward("evt_after")

    def sql(self, statements, database="billing"):
        return self.host.run("cd /; sudo -u postgres psql -XAtq -v ON_ERROR_STOP=1 %s <<'SQL'\n%s\nSQL" % (database, statements)).strip()

    def databases(self):
        return self.sql("SELECT datname FROM pg_database WHERE datname !~ '^(postgres|template)' ORDER BY 1", "postgres").split()

    def deliver(self, name):
        self.events[name] = {**json.loads(hook.event(name, "customer.created", {"id": "cus_" + name})), "object": "event", "created": int(time.time())}
        body = json.dumps(self.events[name]).encode()
        status, _ = self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "--data-binary", body)
        if status == 200:
            self.acknowledged.append(name)
        return status == 200

    def forwarded(self):
        return self.host.path("/var/api/route").read_text().split()

    def drain(self):
        self.host.run("hookonce worker --drain; hookonce dispatch --drain", code=None)

    def deliver_and_forward(self, name):
        hook.wait_for(lambda: self.deliver(name), 120, "a delivery")
        hook.wait_for(lambda: self.drain() or name in self.forwarded() and not json.loads(self.host.run("hookonce forward list --json 2>/dev/null")),
                      120, "the forward")

    def stored(self):
        """The worker replays the spool."""
        self.host.run("hookonce worker --drain", code=None)
        return {json.loads(line)["event_id"] for line in self.host.run("hookonce export 2>/dev/null").splitlines()}

    def restore(self, arguments="", code=0):
        return self.host.run("sudo hookonce backup restore --yes " + arguments, code)

    def dump(self):
        """Dumps are named by the second."""
        hook.wait_for(lambda: not list(self.host.path(DUMPS).glob(time.strftime("%Y-%m-%dT%H%M%SZ*", time.gmtime()))), 10, "the next second")
        self.host.run("hookonce backup run")

    def drop(self):
        self.host.run("cd /; sudo -u postgres dropdb --force billing")

    def listed(self, report):
        return re.findall(r"(?m)^  \S+Z  billing  (\w+)$", report.partition("Events that only")[2].partition("\n\n")[0])

    def follow(self, report, names):
        """Types the remaining steps, with a provider that lists these events. Until its step, no forward is sent."""
        self.host.path("/var/api/v1/events").write_text(json.dumps({"has_more": False, "data": [self.events[name] for name in reversed(names)]}))
        before = self.forwarded()
        self.assertIn("restore_gap", self.host.run("hookonce causes"))
        for command in re.findall(r"(?m)^     (sudo .*)", report):
            if command.endswith("backup resume"):
                self.drain()
                self.assertEqual(self.forwarded(), before)
            self.host.run("cd /; " + command)
        self.deliver_and_forward("evt_later")
        self.assertLessEqual(set(self.acknowledged), self.stored() & set(self.forwarded()))
        self.assertEqual(self.forwarded().count("evt_dumped"), 1)
        self.assertNotRegex(self.host.run("hookonce causes"), "backup_failing|schema_unusable|paused|restore_gap")
        self.assertEqual(self.databases(), ["billing"])
        self.host.run("hookonce purge")

    @contextlib.contextmanager
    def traffic(self):
        def send():
            for number in range(2000):
                if stop.wait(0.02):
                    break
                self.deliver("evt_%d" % number)
        stop, count = threading.Event(), len(self.acknowledged)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sender = pool.submit(send)
            try:
                hook.wait_for(lambda: len(self.acknowledged) > count + 3, 60, "the traffic")
                yield
                count = len(self.acknowledged)
                hook.wait_for(lambda: len(self.acknowledged) > count + 3, 120, "more traffic")
            finally:
                stop.set()
            sender.result()


class Situations(Site):
    def test_dropped(self):
        """The operator follows only the alert."""
        self.drop()
        self.assertTrue(self.deliver("evt_spooled"))
        advice, = re.findall(r"restore it with (.*?)\. Otherwise create the database", self.host.run("hookonce causes", code=None))
        self.assertIn("nothing was changed", self.host.run(advice + " </dev/null", code=1))
        self.assertEqual(self.databases(), [])
        report = self.host.run(advice + " --yes")
        self.assertRegex(report, r"(?s)reconcile billing --all --since \d{4}.*provider of shop resend.*Repeat any skip")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_stats WHERE tablename = 'webhook_inbox' AND attname = 'event_id'"), "1")
        self.assertRegex(report, r"backup resume\n.*once\(\), skips those events. Any other applies them twice")
        self.follow(report, ["evt_after"])

    def test_created_anew(self):
        self.drop()
        self.assertIn("run sudo hookonce backup restore", self.host.run("hookonce setup --yes --endpoint billing"))
        self.deliver_and_forward("evt_new")
        self.assertIn("has lost 1 of the 1 events", self.host.run("hookonce backup run", code=1))
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes"))
        report = self.restore()
        self.assertIn("unconfirmed.dump is newer", report)
        self.assertEqual(self.listed(report), ["evt_new"])
        self.follow(report, ["evt_after", "evt_new"])

    def test_under_traffic(self):
        """A dispatcher runs beside the responder's drain. The provider lists nothing, so the events come from the former database."""
        self.host.run("setsid hookonce dispatch >/dev/null 2>&1 &")
        with self.traffic():
            report = self.restore()
        missing = self.listed(self.host.run("hookonce backup compare"))
        self.assertEqual((missing[:2], self.listed(report)), (["evt_after", "evt_0"], missing[:20]))
        hook.wait_for(lambda: set(self.acknowledged) <= self.stored() | set(missing), 120, "the spool")
        schema = "hooks" if "hooks" in self.options else "public"
        period = self.sql("SELECT extract(epoch FROM (detail ->> time)::timestamptz) FROM %s.webhook_reviews, unnest('{from,until}'::text[]) AS time"
                          " WHERE reason = 'restore_gap' AND endpoint = 'billing'" % schema)
        since, until = map(float, period.split())
        self.assertEqual([name for name in missing if not since <= self.events[name]["created"] <= until], [])
        *prepare, send = guides.blocks("restore", "Recover events without reconcile")[0].splitlines(keepends=True)
        self.host.run("".join(prepare))
        for name in missing:
            self.host.run(send.replace("evt_7", name).replace("https://example.org", "http://127.0.0.1"))
        hook.wait_for(lambda: set(missing) <= self.stored(), 120, "the recovered events")
        report = self.host.run("sudo hookonce backup compare")
        self.assertIn("has every event of the former one", report)
        self.follow(report, [])


class AnotherUserAndSchema(Situations):
    options = " --user shop --schema hooks"
    test_created_anew = None


class WithoutASpool(Situations):
    spool = False
    test_dropped = test_created_anew = None


class Details(Site):
    def test_damaged(self):
        """A table is gone, later a table's file, and then one without which nobody can connect."""
        self.sql("DROP TABLE webhook_inbox CASCADE")
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes", code=None))
        report = self.restore()
        self.assertRegex(report, r"only the former database has cannot all be listed:\n.*webhook_inbox")
        self.assertIn("only once no event is missing", report)
        file = "%s/%s" % (self.sql("SHOW data_directory"), self.sql("CHECKPOINT; SELECT pg_relation_filepath('webhook_inbox')"))
        self.host.run("rm " + file)
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes", code=None))
        self.host.run("rm $(dirname %s)/PG_VERSION" % file)
        self.assertIn("add --again", self.restore(code=None))
        report = self.restore("--again")
        self.assertEqual(self.databases(), ["billing", "billing_old", "billing_old2"])
        self.sql("DROP DATABASE billing_old")
        self.follow(report, ["evt_after"])

    def test_a_new_cluster_and_user(self):
        """The role is gone too. The next dump lacks the grants of a later user."""
        self.drop()
        self.sql("DROP ROLE hookonce", "postgres")
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes", code=None))
        self.restore()
        self.assertIn("changed       the services' user", self.host.run("hookonce setup --yes --start --user shop", code=None))  # its checks find the reviews
        self.follow(self.restore("--again"), ["evt_after"])

    def test_a_dump_of_the_previous_release(self):
        programs = releases.released(releases.PREVIOUS)
        if isinstance(programs, str):
            self.skipTest(programs)
        self.host.path("/usr/local/bin/previous").write_bytes(open(programs.operator, "rb").read())
        self.drop()
        self.host.run("chmod 755 /usr/local/bin/previous; previous setup --yes --endpoint billing; rm %s/*" % DUMPS)
        self.assertEqual(self.sql("SELECT max(version) FROM hookonce_versions"), str(releases.PREVIOUS_SCHEMA))
        self.host.run("previous forward pause shop --note earlier; previous backup run")
        hook.wait_for(lambda: self.deliver("evt_old") and "evt_old" in self.sql("SELECT event_id FROM webhook_inbox"), 120, "a delivery")
        report = self.restore()
        self.assertEqual(self.listed(report), ["evt_old"])
        self.assertEqual(self.host.run("hookonce backup resume"), "billing is resumed\nshop stays paused: an operator has paused it\n")
        self.deliver_and_forward("evt_later")

    def test_an_operators_decisions(self):
        """One pause is in the dump, one is later, and one follows the restore."""
        self.conf.write_text(self.conf.read_text() + "".join("[sink %s]\ntype = stdout\n" % name for name in ("a", "b", "c", "d")))
        self.host.run("hookonce outbox pause a")
        self.dump()
        self.host.run("hookonce outbox pause b --note 'on hold'; hookonce erase cus_evt_dumped --yes; hookonce pause billing")
        self.assertTrue(self.deliver("evt_skipped"))
        self.host.run("hookonce skip evt_skipped --note refunded --yes")
        report = self.restore()
        self.assertRegex(report, r"erased only in the former database:\n  \S+  billing  evt_dumped\n\n")
        self.assertRegex(report, r"since the dump:\n.* outbox pause b  # on hold\n.* erase.*\n.* pause billing\n.* skip evt_skipped  # refunded\n\n")
        self.host.run("hookonce outbox pause c")
        self.assertEqual(re.findall(r"(\w+) is resumed", self.host.run("hookonce backup resume")), ["billing", "d", "shop"])
        self.assertEqual(self.sql("SELECT name, pause_note FROM hookonce_sinks WHERE paused_at IS NOT NULL ORDER BY 1"), "a|\nb|on hold\nc|")
        self.assertEqual(self.sql("SELECT endpoint FROM hookonce_pauses"), "billing")
        self.assertNotIn("is resumed", self.host.run("hookonce backup resume"))

    def test_settings_and_privileges(self):
        """They come from the database, or from the dump if that is gone. Only being read-only ends."""
        self.sql(SETTINGS)
        dumped = self.sql(PROPERTIES)
        self.dump()
        self.sql("ALTER DATABASE billing RESET work_mem; ALTER DATABASE billing SET lock_timeout = '9s'; REVOKE TEMP ON DATABASE billing FROM PUBLIC")
        later = self.sql(PROPERTIES)
        self.sql("ALTER DATABASE billing SET default_transaction_read_only = on")
        self.restore()
        self.assertEqual(self.sql(PROPERTIES), later)
        for anew in "", "hookonce setup --yes --endpoint billing":
            self.drop()
            self.host.run(anew)
            self.restore()
            self.assertEqual(self.sql(PROPERTIES), dumped)
        self.assertEqual(self.sql("SELECT rolsuper FROM pg_roles WHERE rolname = 'hookonce'"), "f")

    def assertRefused(self, reason, command="sudo hookonce backup restore --yes", code=1):
        def state():
            return self.sql("SELECT oid, datname FROM pg_database ORDER BY 1", "postgres")
        before = state()
        said = self.host.run(command, code)
        self.assertRegex(said, reason)
        self.assertEqual(state(), before)
        for guide in re.findall(r'"Restore by hand" in (\S+)', said):
            self.assertIn("## Restore by hand", self.host.path(guide).read_text())

    def test_refusals(self):
        self.assertRefused("needs root: run it with sudo", "cd /; sudo -u hookonce hookonce backup restore --yes")
        self.assertRefused("has not made this database", "hookonce backup compare")
        self.assertRefused(r"no such dump.*\n  \d{4}.*Z.dump", "hookonce backup restore other.dump")
        self.assertRefused("must be a file in the backup's directory", "hookonce backup restore /etc/passwd", 2)
        self.assertRefused("cannot be read", "echo junk >%s/junk.dump; hookonce backup restore %s/junk.dump" % (DUMPS, DUMPS))
        self.assertRefused("has no inbox", "(cd /; sudo -u postgres pg_dump -Fc postgres) >%s/junk.dump; hookonce backup restore junk.dump" % DUMPS)
        self.assertRefused("For another site.*by hand", "echo database = postgresql:///other >other.conf; HOOKONCE_CONF=other.conf hookonce backup restore")
        text = self.conf.read_text()
        self.conf.write_text("schema = other\n" + text)
        self.assertRefused("in the schema public, but /etc/hookonce.conf names other")
        self.host.run("pg_createcluster $(ls /usr/lib/postgresql | tail -n 1) hosted -p 5433 -u shop -s /tmp --start -- --no-sync -A trust -U hookonce")
        self.host.run("ip address add 203.0.113.5/32 dev lo")  # where nothing listens
        for url in "postgresql://127.0.0.1:5433/postgres", "postgresql://203.0.113.5/billing?sslmode=disable":
            self.conf.write_text(re.sub("(?m)^database = .*", "database = " + url, text))
            self.assertRefused("is not on a server that this host's user postgres administers.*by hand")
        self.conf.write_text(text)
        self.sql("ALTER DATABASE billing OWNER TO hookonce")
        self.assertRefused("the database is another owner's site.*hookonce.*by hand")
        self.sql("ALTER DATABASE billing OWNER TO postgres; CREATE TABLE orders ()")
        self.assertRefused("the database has an application's tables.*public.orders.*by hand")
        self.dump()
        self.sql("DROP TABLE orders")
        self.assertRefused("the dump has an application's tables.*public.orders.*by hand")

    def test_a_sites_code_does_not_run_as_the_superuser(self):
        self.sql(SITES_CODE)
        self.dump()
        self.drop()
        self.assertRefused("the dump is another owner's site.*guest.*by hand")
        self.sql("""ALTER ROLE guest RENAME TO "guest postgres" """, "postgres")
        self.assertRefused("the dump is another owner's site.*guest.*by hand")
        self.assertEqual(self.sql("SELECT rolname FROM pg_roles WHERE rolsuper", "postgres"), "postgres")

    def test_a_sites_view_in_the_place_of_a_lost_table(self):
        self.sql("DROP TABLE webhook_inbox CASCADE; GRANT CREATE ON SCHEMA public TO hookonce")
        self.restore()
        self.sql(SITES_VIEW, "billing_old")
        report = self.host.run("hookonce backup compare")
        self.assertNotIn("ran as", report)
        self.assertRegex(report, r"cannot all be listed:\n.*webhook_inbox does not belong to a superuser")

    def test_a_purged_event_is_not_missing(self):
        """Sending it from the former database would apply it again."""
        self.sql("UPDATE webhook_inbox SET processed_at = now() - interval '401 days' WHERE event_id = 'evt_dumped'")
        self.dump()
        self.deliver_and_forward("evt_listed")
        self.restore()
        self.host.run("hookonce purge")
        self.assertEqual(self.stored(), {"evt_after"})
        self.assertEqual(self.listed(self.host.run("hookonce backup compare")), ["evt_listed"])

    def test_behind_a_front(self):
        """The route has had the events that hookonce did not take, so nothing advises fetching them."""
        self.conf.write_text(self.conf.read_text().replace("[endpoint billing]\n", "[endpoint billing]\nrule = front\n"))
        report = self.restore()
        self.assertRegex(report, r"Check which events of billing from \S+Z until \S+Z .*\n +sudo hookonce review resolve")
        advice = self.sql("SELECT detail ->> 'advice' FROM webhook_reviews WHERE reason = 'restore_gap' AND endpoint = 'billing'")
        self.assertIn("from the front", advice)
        self.assertNotIn("reconcile billing", report + advice)

    def test_an_erased_customer_is_not_in_the_new_dump(self):
        """The dump has one of the erased events, and reconcile fetches the other again."""
        erase = "hookonce erase --yes cus_evt_dumped; hookonce erase --yes cus_evt_after"
        self.host.run(erase)
        self.drop()
        self.host.path("/var/api/v1/events").write_text(json.dumps({"has_more": False, "data": [self.events["evt_after"]]}))
        for step in re.findall(r"(?m)^     sudo .*|repeat every erase", self.restore()):
            if step.startswith("repeat"):
                hook.wait_for(lambda: self.drain() or not json.loads(self.host.run("hookonce forward list --json 2>/dev/null")), 60, "the forwards")
                self.assertEqual(self.host.run(erase).count("\n0 remaining"), 2)
            else:
                self.host.run("cd /; " + step)
        content = self.host.run("pg_restore -f - %s/latest.dump" % DUMPS)
        self.assertIn("evt_after", content)
        self.assertNotRegex(content, "cus_evt_|" + b"cus_evt_".hex())

    def test_without_an_api_key(self):
        """Each such endpoint gets both ways, and the review has the same period."""
        self.conf.write_text(self.conf.read_text() + "".join(
            "[endpoint %s]\npath = /hookonce/%s\nprovider = %s\nsecret = file:/etc/hookonce.billing.secret\n" % (name, name, name)
            for name in ("github", "paddle")))
        report = self.restore()
        for name, keys in ("github", r"api_key = file:/PATH and api = https://api.github.com/\S+"), ("paddle", "api_key = file:/PATH"):
            (since, until, resolve), = re.findall(r"provider of %s resend its events from (\S+Z) until (\S+Z)\. .*\n +(sudo .* review resolve \d+ .*)\n"
                                                  r" +Or add %s to .*\n +sudo hookonce reconcile %s " % (name, keys, name), report)
            self.assertRegex(self.host.run("hookonce review"), "%s .* from %s until the restore at %s" % (name, since, until))
            self.host.run(resolve)
            self.assertNotIn(name, self.host.run("hookonce review --reason restore_gap"))

    def test_a_truncated_dump(self):
        self.host.run("head -c -2000 %s/latest.dump >%s/cut.dump" % (DUMPS, DUMPS))
        self.assertIn("the site's database is unchanged", self.restore("cut.dump", code=1))
        self.deliver_and_forward("evt_later")
        self.assertIn("evt_after", self.stored())


class Kills(Site):
    spool = False

    def check_after_kill(self, name):
        """The site receives, and its database has not been replaced more than once."""
        hook.wait_for(lambda: self.deliver(name), 120, "a delivery")
        self.assertLessEqual(len([name for name in self.databases() if name.startswith("billing")]), 2)

    def test_before_each_step(self):
        """Each step is a process, so the command is killed as it starts the first one, then the second, and so on. Each run starts anew."""
        original = self.sql("SELECT oid FROM pg_database WHERE datname = 'billing'")
        for step in range(1, 30):
            said = self.host.run("strace -o /dev/null -e trace=clone -e inject=clone:signal=KILL:when=%d hookonce backup restore --yes || echo killed" % step)
            if "killed" not in said:
                break
            self.check_after_kill("evt_%d" % step)
            self.assertIn("Remaining steps", self.restore())
            self.assertEqual(self.databases(), ["billing", "billing_old"])
            self.assertEqual(self.sql("SELECT oid FROM pg_database WHERE datname = 'billing_old'"), original)
            self.drop()
            self.sql("ALTER DATABASE billing_old RENAME TO billing", "postgres")
        self.assertIn(step, range(12, 29))

    def test_a_newer_dump_does_not_cause_a_second_swap(self):
        self.host.run("strace -o /dev/null -e trace=rename -e inject=rename:signal=KILL:when=2 hookonce backup restore --yes || true")
        self.assertEqual(self.databases(), ["billing", "billing_old"])
        self.dump()
        self.assertIn("has already replaced the database", self.restore())
        self.assertEqual(self.databases(), ["billing", "billing_old"])

    def kill_when(self, condition, release):
        self.host.run("setsid hookonce backup restore --yes >/dev/null 2>&1 & echo $! >pid")
        hook.wait_for(lambda: self.sql("SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND " + condition, "postgres"), 120, condition)
        self.host.run("kill -KILL $(cat pid)")
        release()
        self.check_after_kill("evt_%d" % len(self.events))
        self.assertNotIn("billing_old", self.databases())

    def test_within_the_steps_that_write(self):
        """The command is stopped in the middle of the loading, of the migration, and between the two renamings."""
        self.sql(OBSTACLES)
        self.dump()
        self.deliver_and_forward("evt_listed")
        self.kill_when("wait_event = 'PgSleep' AND query ~ '^COPY'", lambda: self.sql("DROP ROLE loading"))
        self.kill_when("wait_event = 'PgSleep' AND query !~ '^COPY'", lambda: self.sql("DROP ROLE reviewing"))
        copy, = [name for name in self.databases() if name != "billing"]
        with subprocess.Popen(self.host.command("cd /; exec sudo -u postgres psql -XAtq"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
            print("BEGIN; COMMENT ON DATABASE %s IS 'locked'; SELECT 'locked';" % copy, file=holder.stdin, flush=True)
            self.assertEqual(holder.stdout.readline(), "locked\n")
            self.kill_when("wait_event_type = 'Lock' AND query ~ 'RENAME TO billing$'", holder.stdin.close)
        report = self.restore()
        self.assertIn("has already replaced the database", self.restore())
        self.assertEqual(self.databases(), ["billing", "billing_old"])
        self.assertEqual(self.listed(report), self.acknowledged[2:])
        self.follow(report, self.acknowledged[2:])
