"""One responder pool for many sites: configurations stay cached, and only connections are limited."""
import os

import hook
import pool_case
from pooler import Pooler


class Connections(pool_case.Case):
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
