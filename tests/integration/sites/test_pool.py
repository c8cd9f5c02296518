"""One responder pool for many sites: configurations stay cached, and only connections are limited."""
import os
import unittest

import hook
import pool_case
from pooler import Pooler, prepares


class Connections(pool_case.Case):
    def pooler_passing_names(self):
        pooler = Pooler(hook.SERVER + "/sock", more="max_prepared_statements = 0\n" if prepares() else "")
        self.addCleanup(pooler.close)
        return pooler

    @hook.slow
    def test_schemas_pass_a_connection_on(self):
        """Each event lands in its own site's schema, although statements were prepared for another."""
        sites = [self.schema_site(name) for name in ("a", "b")]
        pooler = Pooler(hook.SERVER + "/sock")
        self.addCleanup(pooler.close)
        pooled = [self.site("pooled_" + name, pooler.url(self.db.name), "schema = " + name) for name in ("a", "b")]
        pool = self.responder(HOOKONCE_CONNECTIONS="1")
        self.db.sql("CREATE TABLE backends (pid int); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql"
                    " AS 'BEGIN INSERT INTO public.backends VALUES (pg_backend_pid()); RETURN NULL; END';"
                    + "".join("CREATE TRIGGER note AFTER INSERT ON %s.invoices EXECUTE FUNCTION note();" % name for name in "ab"))
        for confs, prefix in ((sites, "d"), (pooled, "p")):
            for n in range(8):
                for name, conf in zip("ab", confs):
                    self.assertAnswer(self.pay(pool, conf, "%s%s%d" % (name, prefix, n)), 200, "processed")
        for name in "ab":
            self.assertEqual(self.db.sql("SELECT DISTINCT left(invoice_id, 4), count(*) OVER () FROM %s.ledger_entries" % name), [("in_" + name, "16")])
        self.assertEqual(self.db.one("SELECT count(DISTINCT pid) FROM backends"), "2")

    def test_prepared_statements_outlive_a_closed_connection(self):
        """Each delivery has a new connection to PgBouncer, whose server connection keeps the statement.
        Afterwards, that one loses it, and PgBouncer from 1.21 on starts to prepare by itself."""
        pooler = self.pooler_passing_names()
        databases = [self.db, self.database()]
        sites = [self.site(db.name, pooler.url(db.name)) for db in databases]
        pool, offset = self.responder(HOOKONCE_CONNECTIONS="1"), hook.log_size()

        def take_turns():
            for conf in sites * 6:
                self.assertAnswer(self.pay(pool, conf), 200, "processed")
        take_turns()
        for db in databases:
            self.assertEqual(hook.psql(pooler.url(db.name), "SELECT count(*) FROM pg_prepared_statements WHERE statement ~ 'INTO ledger_entrie[s]'"), [("1",)])
        self.assertLessEqual(len(hook.error_lines(offset)), len(sites))
        pooler.command("RECONNECT")
        take_turns()
        if prepares():
            pooler.reload(hook.SERVER + "/sock", more="max_prepared_statements = 200\n")
            take_turns()
        self.assertEqual([db.count("ledger_entries") for db in databases], [18 if prepares() else 12] * 2)

    @hook.slow
    def test_one_error_per_site_teaches_a_pool_about_the_pooler(self):
        """Whether a site's connection is closed or passed on."""
        pooler = self.pooler_passing_names()
        for name in "ab":
            self.schema_site(name)
        sites = [*(self.site(name, pooler.url(self.db.name), "schema = " + name) for name in "ab"), self.site("c", pooler.url(self.database().name))]
        pool, offset = self.responder(HOOKONCE_CONNECTIONS="1"), hook.log_size()
        for conf in sites * 12:
            self.assertAnswer(self.pay(pool, conf), 200, "processed")
        self.assertLessEqual(len(hook.error_lines(offset)), len(sites), hook.error_lines(offset))

    @hook.slow
    def test_limit(self):
        """Counts outlive their site's connection, and are written once."""
        sites = [self.site("s%d" % n, self.db.url + " connect_timeout=%d" % (100 + n)) for n in range(12)]
        for setting, expected in (("3", 3), ("1000", 12), ("many", 8)):
            with self.subTest(setting):
                self.db.empty("webhook_answers")
                pool = self.responder(HOOKONCE_CONNECTIONS=setting)
                for conf in sites * 2:
                    self.assertAnswer(self.pay(pool, conf), 200, "processed")
                hook.wait_for(lambda: self.sessions() == expected, what="%d connections" % expected)
                self.assertEqual("HOOKONCE_CONNECTIONS must be a whole number" in pool.log, setting == "many", pool.log)
                pool.stop()
                self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers"), "24")
                hook.wait_for(lambda: self.sessions() == 0)

    @hook.slow
    def test_spool_of_a_site_without_a_connection(self):
        self.db.sql("CREATE ROLE late")
        late = self.site("late", self.db.url.replace("user=postgres", "user=late"), "spool = %s/spool" % self.dir, "spool = on")
        other = self.site("other", self.database().url)
        pool = self.responder(HOOKONCE_CONNECTIONS="1")
        self.assertAnswer(self.pay(pool, late), 200, "spooled")
        self.db.sql("ALTER ROLE late LOGIN SUPERUSER")
        self.assertAnswer(self.pay(pool, other), 200, "processed")
        hook.wait_for(lambda: self.db.count("ledger_entries") == 1, 30, "the replay")
        hook.wait_for(lambda: self.sessions() == 1, what="one connection")


class Cache(pool_case.Case):
    @hook.slow
    def test_a_thousand_sites_stay_cached(self):
        """An invalid file does not replace a cached configuration, so each site that still verifies was cached.
        Requests for missing files evict none."""
        sites = [self.site("s%d" % n, self.db.url) for n in range(1000)]
        pool = self.responder()

        def forge(conf):
            return pool.request(hook.signed(b"{}", "whsec_wrong", HOOKONCE_CONF=conf), b"{}").word
        self.assertEqual({forge(conf) for conf in sites}, {"signature_mismatch"})
        for conf in sites:
            with open(conf, "w") as f:
                f.write("invalid\n")
        self.assertEqual({forge("%s/missing%d" % (self.dir, n)) for n in range(4200)}, {"not_configured"})
        self.assertEqual({forge(conf) for conf in sites}, {"signature_mismatch"})
        pool.processes[0].kill()  # a thousand sites' counts are not the subject

    @hook.slow
    def test_more_sites_than_the_cache_holds(self):
        """The least recently used site is evicted, after its counts are written."""
        first, other = self.site("first", self.db.url), self.site("other", "host=%s" % hook.NOWHERE)
        pool = self.responder()
        self.assertAnswer(self.pay(pool, first), 200, "processed")
        for n in range(4096):
            os.symlink(other, "%s%d" % (other, n))
            self.assertAnswer(pool.request(hook.variables(method="GET", HOOKONCE_CONF="%s%d" % (other, n))), 405)
        self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers"), "1")
        hook.wait_for(lambda: self.sessions() == 0, what="its connection to close")
        self.assertAnswer(self.pay(pool, first), 200, "processed")


class Directory(pool_case.Case):
    def setUp(self):
        super().setUp()
        self.pool = self.responder(HOOKONCE_SITES=self.dir + "/")

    @hook.slow
    def test_sites_come_and_go(self):
        conf = self.dir + "/shop.conf"
        self.assertAnswer(self.pay(self.pool, conf), 404, "no_such_endpoint")
        self.assertAnswer(self.pay(self.pool, self.site("shop", self.db.url)), 200, "processed")
        os.remove(conf)
        hook.wait_for(lambda: self.pay(self.pool, conf).status == 404, what="the site to be gone")
        self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers WHERE status = 200"), str(self.db.count("webhook_inbox")))
        hook.wait_for(lambda: self.sessions() == 0, what="its connection to close")

    def test_only_sites_of_the_directory(self):
        os.mkdir(self.dir + "/below")
        os.link(self.site("shop", self.db.url), self.dir + "/shop.conf~")
        for conf in (self.site(".hidden", self.db.url), self.site("below/shop", self.db.url), self.dir + "/below/../shop.conf",
                     self.dir + "/shop.conf~", self.dir + "x/shop.conf", self.dir, "%s/%s.conf" % (self.dir, "x" * 300), None):
            with self.subTest(conf):
                response = self.pay(self.pool, conf)
                self.assertAnswer(response, 404, "no_such_endpoint")
                self.assertIn("HOOKONCE_CONF=", response.log)
                self.assertNotIn(hook.PATH, response.log)
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_a_missing_directory_is_no_404(self):
        """Providers retry a 500."""
        response = self.pay(self.responder(HOOKONCE_SITES=hook.NOWHERE), hook.NOWHERE + "/shop.conf")
        self.assertAnswer(response, 500, "not_configured")
        self.assertIn("HOOKONCE_SITES=", response.log)

    @unittest.skipIf(os.geteuid() != 0, "this takes root")
    def test_another_users_file_is_not_read(self):
        """It would use the pool's privileges."""
        conf = self.site("shop", self.db.url, "log = %s/log" % self.dir)
        os.chown(conf, 65534, 65534)
        response = self.pay(self.pool, conf)
        self.assertAnswer(response, 500, "not_configured")
        self.assertIn("belongs to uid 65534", response.log)
        self.assertFalse(os.path.exists(self.dir + "/log"))
        os.chown(conf, 0, 0)
        self.assertAnswer(self.pay(self.pool, conf), 200, "processed")

    @hook.slow
    def test_an_unmigrated_schema_does_not_use_anothers_inbox(self):
        conf = self.site("new", self.db.url, "schema = new")
        response = self.pay(self.pool, conf, "1")
        self.assertAnswer(response, 500, "schema_missing")
        self.assertIn(' site="new" ', response.log)
        for command, fails in (("status", True), ("worker --drain", True), ("purge", True), ("migrate", False), ("worker --drain", False)):
            run = self.hookonce(*command.split(), "--config", self.dir, code=None)
            self.assertEqual(run.returncode != 0, fails, run)
        self.assertAnswer(self.pay(self.pool, conf, "1"), 200, "processed")
        self.assertEqual(self.db.counts("public.webhook_inbox", "new.webhook_inbox"), [0, 1])

    def test_sites_with_the_same_spool_replay_only_their_own(self):
        spool, own = "spool = %s/spool" % self.dir, self.database()
        self.assertAnswer(self.pay(self.pool, self.site("down", "host=" + hook.NOWHERE, spool, "spool = on")), 200, "spooled")
        self.pool.stop()
        self.drain_queue("--config", self.site("other", self.db.url, spool))
        self.site("down", own.url, spool, "spool = on")
        self.drain_queue("--config", self.dir)
        self.assertEqual((self.db.count("webhook_inbox"), own.count("ledger_entries")), (0, 1))
