"""The database moves to another place, as database.md describes. There are two servers, this run's and the
system's own: what moves goes from the older version to the newer one. Every kind of row goes along."""
import os
import re
import subprocess

import guides
import hook
import pooler
import releases

ROLE = "hookonce"
# A payment, and an event that a function is bound to.
EVENTS = {name: (hook.paid("evt_" + name, "in_" + name), hook.event("evt_of_" + name, "customer.created", {"id": "cus_" + name}))
          for name in ("before", "after", "renamed")}


def version(url):
    return int(hook.psql(url, "SHOW server_version_num")[0][0]) // 10000


def folder_of(url):
    return re.search(r"host=(\S+)", url)[1]


@hook.slow
class Moves(releases.Old):
    @classmethod
    def setUpClass(cls):
        folder = os.path.join(os.path.dirname(hook.SERVER), "system")
        cls.addClassCleanup(hook.cluster, "remove", folder)
        hook.cluster("start", folder, env={name: value for name, value in os.environ.items() if name != "PGBIN"})
        cls.server, cls.other = sorted((hook.CONNINFO.replace(hook.SERVER, folder), hook.CONNINFO), key=version)
        for server in (cls.server, cls.other):
            hook.psql(server, 'CREATE ROLE "%s" LOGIN; CREATE ROLE hooks_owner LOGIN' % ROLE)
            cls.addClassCleanup(hook.psql, server, 'DROP ROLE "%s", hooks_owner' % ROLE)
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.run_new("migrate")
        self.db.sql("ALTER FUNCTION member_joined RENAME TO member_came; UPDATE webhook_handlers SET handler = handler")
        self.assertEqual([self.cgi(body, path="/billing").word for body in EVENTS["before"]], ["processed", "processed"])
        self.db.session.close()
        hook.psql(self.server, "ALTER DATABASE %s RENAME TO billing" % self.db.name)
        self.db.name, self.db.url = "billing", self.server.replace("dbname=postgres", "dbname=billing")
        self.rows_before = self.rows(self.db.url)
        for name in ("billing", "billing_new"):
            self.addCleanup(hook.psql, self.other, "DROP DATABASE IF EXISTS %s WITH (FORCE)" % name)
        os.symlink(hook.ROOT + "/db", self.dir + "/db")

    def run_told(self, commands, server):
        """As an administrator on that server."""
        env = {**self.env, "PGHOST": folder_of(server), "PGUSER": "postgres"}
        run = subprocess.run(["sh", "-eu"], input=commands, env=env, cwd=self.dir, capture_output=True, text=True)
        self.assertEqual((run.returncode, re.sub("^NOTICE: .*\n", "", run.stderr, flags=re.M), run.stdout), (0, "", ""))

    def rows(self, url):
        """Of each table, how many there are and what they say."""
        return {table: hook.psql(url, "SELECT count(*), md5(string_agg(row, '' ORDER BY row COLLATE \"C\")) FROM"
                                      " (SELECT (to_jsonb(t) - 'known_as')::text AS row FROM %s AS t) AS rows" % table)
                for (table,) in hook.psql(url, "SELECT quote_ident(tablename) FROM pg_tables WHERE schemaname IN ('hooks', 'public')")}

    def assertGoesOn(self, url):
        """All rows are there; a repeat is one, what is new is booked, and ids go on where they were."""
        self.assertEqual(self.rows(url), self.rows_before)
        self.configure(url)
        self.assertEqual([self.cgi(body, path="/billing").word for body in EVENTS["before"]], ["duplicate", "duplicate"])
        self.assertEqual([self.cgi(body, path="/billing").word for body in EVENTS["after"]], ["processed", "processed"])
        hook.psql(url, "INSERT INTO invoices VALUES ('in_void', 'cus_1', 'void')")
        void = hook.paid("evt_void", "in_void")
        self.assertAnswer(hook.cgi(self.env, hook.signed(void, path="/billing"), void), 200, "processed")
        self.assertEqual(hook.psql(url, "SELECT reason FROM webhook_reviews WHERE event_id = 'evt_void'"), [("payment_for_void_invoice",)])
        for command in ("worker", "dispatch"):
            self.run_new(command, "--drain")

    def restore(self, options=""):
        """The dump of backup.md is carried to the other server."""
        self.run_told(guides.blocks("backup", "Make a backup")[0].replace("sudo -u postgres ", ""), self.server)
        self.run_told("createdb %s -E UTF8 -l C.UTF-8 -T template0 billing_new; pg_restore -1 -d billing_new billing.dump\n"
                      "%s >/dev/null migrate --moved --database postgresql:///billing_new" % (options, hook.OPERATOR), self.other)
        url = self.other.replace("dbname=postgres", "dbname=billing_new")
        # The audit entry of this command is the only row that the dump lacks.
        self.assertEqual(hook.psql(url, "DELETE FROM hookonce_actions WHERE command ~ '--moved' RETURNING command")[0], ("migrate --moved",))
        return url

    def test_dump(self):
        """Dumped and restored, and used by a role whose grants the dump has."""
        self.run_told("psql -q -d billing -v role=%s -f db/roles.sql" % ROLE, self.server)
        url = self.restore()
        self.assertEqual(hook.psql(url, "SELECT DISTINCT has_function_privilege('public', oid, 'EXECUTE') FROM pg_proc"
                                        " WHERE prosecdef AND proname ~ '^hookonce_'"), [("f",)])
        self.assertGoesOn(url)
        hook.psql(url, 'ALTER FUNCTION member_came RENAME TO member_is_here; GRANT INSERT ON members TO "%s"' % ROLE)
        self.configure(url.replace("user=postgres", "user=" + ROLE))
        self.assertEqual([self.cgi(body, path="/billing").word for body in EVENTS["renamed"]], ["processed", "processed"])

    def test_dump_for_another_owner(self):
        hook.psql(self.db.url, """DO $$ DECLARE name regclass; BEGIN
            FOR name IN SELECT oid FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' LOOP
                EXECUTE format('ALTER TABLE %s OWNER TO hooks_owner', name);
            END LOOP; END $$; GRANT CREATE ON SCHEMA public TO hooks_owner""")
        self.configure(self.db.url)
        self.run_new("migrate")  # hands over the other objects
        self.rows_before = self.rows(self.db.url)
        url = self.restore("-O hooks_owner")
        self.assertEqual(hook.psql(url, "SELECT DISTINCT tableowner FROM pg_tables WHERE schemaname = 'public'"), [("hooks_owner",)])
        self.assertGoesOn(url.replace("user=postgres", "user=hooks_owner"))

    def test_another_schema(self):
        """All that migrate makes moves, and nothing of the application's; no delivery is refused meanwhile."""
        url = self.db.url + " options='-c search_path=hooks,public'"
        self.configure(url)
        r = self.responder_of(releases.NEW, releases.NEW)
        (commands,) = guides.blocks("database", "Move to another schema")
        answers = self.send_meanwhile(r, lambda: self.run_told(commands, self.server))
        self.assertEqual([a for all in answers.values() for a in all if a.status != 200], [])
        names = ("SELECT relname FROM pg_class WHERE relnamespace = '%s'::regnamespace UNION ALL"
                 " SELECT proname FROM pg_proc WHERE pronamespace = '%s'::regnamespace ORDER BY 1")
        new = hook.Database(server=self.server)
        self.addCleanup(new.close)
        self.assertEqual(hook.psql(url, names % ("hooks", "hooks")), new.sql(names % ("public", "public")))
        self.rows_before = self.rows(url)
        self.assertGoesOn(url)
        self.configure(url.replace("user=postgres", "user=" + ROLE))
        body = hook.paid("evt_few_rights", "in_few_rights")
        self.assertAnswer(hook.cgi(self.env, hook.signed(body, path="/billing"), body), 200, "processed")

    def test_pg_upgrade(self):
        """The whole server is upgraded in place."""
        ((programs,),) = hook.psql(hook.CONNINFO, "SELECT setting FROM pg_config WHERE name = 'BINDIR'")
        if not os.path.exists(programs + "/pg_upgrade"):
            self.skipTest("this PostgreSQL came without pg_upgrade")
        old, new = (os.path.join(os.path.dirname(hook.SERVER), name) for name in ("old", "new"))
        for folder in (old, new):
            self.addCleanup(hook.cluster, "remove", folder)
            hook.cluster("start", folder)
        url = hook.CONNINFO.replace(hook.SERVER, old)
        hook.psql(url, subprocess.run(["pg_dump", "-d", self.db.url], stdout=subprocess.PIPE, text=True, check=True).stdout)
        self.rows_before = self.rows(url)
        for folder in (old, new):
            hook.cluster("stop", folder)
        hook.cluster("upgrade", new, old)
        hook.cluster("start", new)
        self.assertGoesOn(url.replace(old, new))

    def test_while_deliveries_come(self):
        """Handed over to another server behind PgBouncer: each payment is answered 200, and is there once."""
        hook.psql(self.server, "ALTER SYSTEM SET wal_level = logical")
        hook.cluster("restart", os.path.dirname(folder_of(self.server)))
        between = pooler.Pooler(folder_of(self.server), 4, name="billing", more="admin_users = postgres\n")
        self.addCleanup(between.close)
        self.configure(between.url("billing"))
        (commands,) = guides.blocks("database", "Move to another server or PostgreSQL version")
        for word, own in (("port=6432", "host=%s port=6999" % between.dir), ("/etc/pgbouncer/pgbouncer.ini", between.dir + "/ini"),
                          ("db1", folder_of(self.server)), ("db2", folder_of(self.other)), ("hookonce migrate", hook.OPERATOR + " >/dev/null migrate")):
            commands = commands.replace(word, own)
        r = self.responder_of(releases.NEW, releases.NEW)
        answers = self.send_meanwhile(r, lambda: self.run_told(commands, self.server), again="database_timeout")  # after 5 s
        self.assertEqual([a for all in answers.values() for a in all if a.status != 200], [])
        url = self.other.replace("dbname=postgres", "dbname=billing")
        self.configure(url)
        self.run_new("worker", "--drain")
        for sql in ("SELECT event_id FROM webhook_inbox", "SELECT invoice_id FROM ledger_entries"):
            self.assertEqual(sorted(name for (name,) in hook.psql(url, sql) if name.startswith("up_")), sorted(answers))
        self.rows_before = self.rows(url)
        self.assertGoesOn(url)
