"""hookonce backup restore, on a server whose site forwards to two routes: how it replaces the database.
Guarantee 1: afterwards, each acknowledged event is in the inbox. test_restore_copies.py has the events since the dump."""
import re
import subprocess

import hook
import releases
from restore_site import DUMPS, Site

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
# In a restored database, evt_late is not stored as long as the role exists.
LATE_OBSTACLE = """
CREATE FUNCTION awaited() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    WHILE EXISTS (SELECT FROM pg_roles WHERE rolname = 'storing') LOOP PERFORM pg_sleep(0.1); END LOOP;
    RETURN true; END $$;
ALTER TABLE webhook_inbox ADD CHECK (event_id <> 'evt_late' OR NOT request ? 'restored_us' OR public.awaited());
CREATE ROLE storing"""


class Situations(Site):
    def test_dropped(self):
        """The operator follows only the alert."""
        self.drop()
        self.assertTrue(self.deliver("evt_spooled"))
        advice, = re.findall(r"restore it with (.*?)\. Otherwise create the database", self.host.run("hookonce causes", code=None))
        self.assertIn("nothing was changed", self.host.run(advice + " </dev/null", code=1))
        self.assertEqual(self.databases(), [])
        report = self.host.run(advice + " --yes")
        self.assertIn("1 event since the dump came back", report)
        self.assertEqual(self.sql("SELECT count(*) FROM pg_stats WHERE tablename = 'webhook_inbox' AND attname = 'event_id'"), "1")
        self.follow(report)

    def test_created_anew(self):
        self.drop()
        self.assertIn("run sudo hookonce backup restore", self.host.run("hookonce setup --yes --endpoint billing"))
        self.deliver_and_forward("evt_new")
        self.assertIn("has lost 1 of the 1 events", self.host.run("hookonce backup run", code=1))
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes"))
        report = self.restore()
        self.assertIn("unconfirmed.dump is newer", report)
        self.assertIn("2 events since the dump came back", report)
        self.follow(report)

    def test_under_traffic(self):
        """The forwards wait, so that none is in flight."""
        self.host.run("hookonce forward pause billing; hookonce forward pause shop")
        with self.traffic():
            report = self.restore()
        self.assertNotIn("is resumed", self.host.run("hookonce backup resume"))
        self.host.run("hookonce forward resume billing; hookonce forward resume shop")
        self.follow(report)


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
        self.assertIn("1 event since the dump came back", self.restore())
        file = "%s/%s" % (self.sql("SHOW data_directory"), self.sql("CHECKPOINT; SELECT pg_relation_filepath('webhook_inbox')"))
        self.host.run("rm " + file)
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes", code=None))
        self.host.run("rm $(dirname %s)/PG_VERSION" % file)
        self.assertIn("add --again", self.restore(code=None))
        report = self.restore("--again")
        self.assertEqual(self.databases(), ["billing", "billing_old", "billing_old2"])
        self.sql("DROP DATABASE billing_old")
        self.follow(report)

    def test_a_new_cluster_and_user(self):
        """The role is gone too. The next dump lacks the grants of a later user."""
        self.drop()
        self.sql("DROP ROLE hookonce", "postgres")
        self.assertIn("sudo hookonce backup restore", self.host.run("hookonce causes", code=None))
        self.restore()
        self.assertIn("changed       the services' user", self.host.run("hookonce setup --yes --start --user shop", code=None))  # its checks find the pauses
        self.follow(self.restore("--again"))

    def test_a_dump_of_the_previous_release(self):
        programs = releases.released(releases.PREVIOUS)
        if isinstance(programs, str):
            self.skipTest(programs)
        self.host.path("/usr/local/bin/previous").write_bytes(open(programs.operator, "rb").read())
        self.drop()
        self.host.run("chmod 755 /usr/local/bin/previous; previous setup --yes --endpoint billing; rm -r %s/* /var/lib/hookonce/spool/kept" % DUMPS)
        self.assertEqual(self.sql("SELECT max(version) FROM hookonce_versions"), str(releases.PREVIOUS_SCHEMA))
        self.host.run("previous forward pause shop --note earlier; previous backup run; sleep 1")
        hook.wait_for(lambda: self.deliver("evt_old") and "evt_old" in self.sql("SELECT event_id FROM webhook_inbox"), 120, "a delivery")
        report = self.restore()
        self.assertIn("1 event since the dump came back", report)
        self.assertIn("restore_gap", self.host.run("hookonce causes"))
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
        self.assertRegex(self.restore(), r"Repeat every erase since \d{4}-\S+Z")
        self.assertEqual(self.sql("SELECT outcome, last_error FROM webhook_inbox WHERE event_id = 'evt_skipped'"), "ignored|given up")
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

    def test_a_setting_and_a_role_that_the_server_rejects(self):
        self.sql("""CREATE ROLE reader; GRANT SELECT ON webhook_inbox TO reader; GRANT CONNECT ON DATABASE billing TO reader;
                    ALTER ROLE reader IN DATABASE billing SET work_mem = '1MB'; ALTER DATABASE billing SET work_mem = '7MB';
                    UPDATE pg_db_role_setting SET setconfig = '{TimeZone=Mars/Olympus}' || setconfig WHERE setrole = 0""")
        self.dump()
        self.deliver_and_forward("evt_next")
        self.drop()
        self.sql("DROP ROLE reader", "postgres")
        report = self.restore()
        skipped = re.findall("(?m)^skipped, because (.*?): (?:GRANT|ALTER) ", report)
        self.assertEqual(sorted(skipped), ['invalid value for parameter "TimeZone": "Mars/Olympus"'] + 3 * ['role "reader" does not exist'])
        self.assertEqual(self.sql("SHOW work_mem; SELECT has_function_privilege('public', 'hookonce_pad()', 'EXECUTE')"), "7MB\nf")
        self.follow(report)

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
        self.host.run("strace -o /dev/null -e trace=rename -e inject=rename:signal=KILL:when=2 hookonce backup restore --yes || true")
        self.sql(SITES_VIEW, "billing_old")
        self.assertIn("1 event since the dump came back", self.restore())
        self.assertNotIn("ran as", self.host.run("cat /var/log/postgresql/*.log"))

    def test_behind_a_front(self):
        """The route has had the events that hookonce did not take, so nothing advises fetching them."""
        self.conf.write_text(self.conf.read_text().replace("[endpoint billing]\n", "[endpoint billing]\nrule = front\n"))
        self.host.run("rm -r /var/lib/hookonce/spool/kept")
        report = self.restore()
        self.assertRegex(report, r"endpoint billing: events from \S+Z until the restore at \S+Z .* from the front")
        self.assertNotIn("reconcile billing", report)

    def test_the_web_servers_user_gets_no_privileges(self):
        """doctor finds those that release 2.0.0 has granted, and setup --fastcgi ends them, but not those on an application's table."""
        self.host.run("hookonce setup --yes --start --cgi")
        self.dump()
        self.drop()
        self.restore()
        self.assertNotIn("www-data", self.host.run("cd /; sudo -u postgres pg_dump -s billing"))
        self.assertIn("no unexpected roles", self.host.run("hookonce doctor", code=None))
        self.host.run("cd /; sudo -u postgres psql -Xq billing -v role=www-data -v purge=www-data -f /usr/local/share/doc/hookonce/db/roles.sql")
        self.assertNotIn("no unexpected roles", self.host.run("hookonce doctor", code=None))
        self.sql('CREATE TABLE orders (); GRANT SELECT ON orders TO "www-data"')
        self.assertIn("the privileges that a restore had granted to www-data", self.host.run("hookonce setup --yes --start --fastcgi", code=None))
        self.assertEqual(re.findall("ON (?:TABLE|SEQUENCE|FUNCTION) (.*) TO .www-data", self.host.run("cd /; sudo -u postgres pg_dump -s billing")),
                         ["public.orders"])
        self.assertIn("no unexpected roles", self.host.run("hookonce doctor", code=None))

    def test_a_site_that_has_moved_to_the_web_servers_user_since_the_dump(self):
        self.host.run("hookonce setup --yes --start --user www-data")
        self.restore()
        self.assertTrue(self.deliver("evt_later"))
        check = "cd /; sudo -u postgres hookonce status --check --database postgresql:///billing"
        self.assertNotIn("privileges of its own", self.host.run(check, code=None))

    def test_a_new_server_that_gives_the_database_the_same_oid(self):
        self.sql("ALTER DATABASE billing SET work_mem = '7MB'; REVOKE TEMP ON DATABASE billing FROM PUBLIC")
        dumped, oid = self.sql(PROPERTIES), self.sql("SELECT oid FROM pg_database WHERE datname = 'billing'")
        self.dump()
        self.host.run("version=$(ls /usr/lib/postgresql | tail -n 1); pg_dropcluster --stop $version main\n"
                      "pg_createcluster -p 5432 --start $version main -- --no-sync; hookonce setup --yes --endpoint billing")
        self.assertEqual(self.sql("SELECT oid FROM pg_database WHERE datname = 'billing'"), oid)
        self.restore()
        self.assertEqual(self.sql(PROPERTIES), dumped)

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
        for step in range(1, 40):
            said = self.host.run("strace -o /dev/null -e trace=clone -e inject=clone:signal=KILL:when=%d hookonce backup restore --yes || echo killed" % step)
            if "killed" not in said:
                break
            self.check_after_kill("evt_%d" % step)
            self.assertIn("Remaining steps", self.restore())
            self.assertEqual(self.databases(), ["billing", "billing_old"])
            self.assertEqual(self.sql("SELECT oid FROM pg_database WHERE datname = 'billing_old'"), original)
            self.drop()
            self.sql("ALTER DATABASE billing_old RENAME TO billing", "postgres")
        self.assertIn(step, range(12, 39))

    def test_a_newer_dump_does_not_cause_a_second_swap(self):
        self.host.run("strace -o /dev/null -e trace=rename -e inject=rename:signal=KILL:when=2 hookonce backup restore --yes || true")
        self.assertEqual(self.databases(), ["billing", "billing_old"])
        self.dump()
        self.assertIn("has already replaced the database", self.restore())
        self.assertEqual(self.databases(), ["billing", "billing_old"])

    def test_a_newer_dump_does_not_cost_the_copies(self):
        """pg_hba.conf refuses the copy's name, and the command is killed once it has renamed the databases. The restored one then lacks
        evt_late, and takes no event that could pass it."""
        self.admit_only_to_billing()
        self.sql(LATE_OBSTACLE)
        self.dump()
        self.deliver_and_forward("evt_late")
        self.host.run("setsid hookonce backup restore --yes >/dev/null 2>&1 & echo $! >pid")
        hook.wait_for(lambda: self.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'", "postgres"), 120, "the copy of evt_late")
        self.host.run("kill -KILL $(cat pid)")
        self.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE wait_event = 'PgSleep'; DROP ROLE storing", "postgres")
        self.assertEqual(self.databases(), ["billing", "billing_old"])
        self.assertFalse(self.deliver("evt_refused"))
        self.assertIn("has lost 1 of the events since", self.host.run("sleep 1; hookonce backup run", code=1))
        self.follow(self.restore())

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
        self.follow(report)
