"""Deliveries wait while the migrations run, so those must not read receipts that they do not change.
Only migration 50 reads a sample, whose size does not depend on the inbox's."""
import glob
import subprocess

import hook
import servers

SAMPLE = 5000 + 1000 + 300  # the newest receipts, the first ones, and some of the endpoint's
RECEIPTS = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)
SELECT 'stripe', 'billing', 'evt_' || n, 'plan.updated', jsonb_build_object('text', repeat(md5(n::text), 30)), clock_timestamp(), 'ignored'
  FROM generate_series(1, 20000) AS n;
ANALYZE webhook_inbox;
-- Notes how many rows the session has read as the migrations begin their work, and at the end of each.
CREATE TABLE reads (count bigint, version integer);
CREATE FUNCTION note_reads() RETURNS void LANGUAGE sql AS $$
    INSERT INTO reads SELECT seq_tup_read + idx_tup_fetch, (SELECT max(version) FROM hookonce_versions)
      FROM pg_stat_xact_user_tables WHERE relname = 'webhook_inbox' $$;
CREATE FUNCTION at_start() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM note_reads(); END';
CREATE FUNCTION at_end() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM note_reads(); RETURN NULL; END';
CREATE TRIGGER at_end AFTER INSERT ON hookonce_versions EXECUTE FUNCTION at_end();
CREATE EVENT TRIGGER at_start ON ddl_command_start WHEN TAG IN ('ALTER TABLE', 'CREATE FUNCTION') EXECUTE FUNCTION at_start()
"""


class LargeInbox(hook.Case):
    def create(self, version):
        self.db.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        files = sorted(glob.glob(hook.ROOT + "/db/migrations/0*.sql"))[:version]
        subprocess.run(["psql", "-Xq1", "-v", "ON_ERROR_STOP=1", self.db.url, *("--file=" + file for file in files)], check=True, capture_output=True)

    def migrate_from(self, version):
        self.create(version)
        self.db.sql(RECEIPTS)
        self.db.sql("ALTER DATABASE %s SET work_mem = '64kB'" % self.db.name)  # gives the plans of a million receipts
        self.assertIn("upgraded from version %d" % version, self.hookonce("migrate").stdout)
        sampled = int(self.db.one("SELECT min(count) FILTER (WHERE version = 50) - max(count) FILTER (WHERE version = 49) FROM reads"))
        self.assertLess(sampled, SAMPLE + 10)
        self.assertLess(int(self.db.one("SELECT max(count) - min(count) FROM reads")) - sampled, 100)

    @hook.slow
    def test_with_the_index_for_retention(self):
        self.migrate_from(45)

    @hook.slow
    def test_before_that_index(self):
        self.migrate_from(24)

    @hook.slow
    def test_a_large_outbox_loses_its_unused_index_without_a_lock(self):
        self.create(49)
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, published_at)"
                    " SELECT 'A', n, 'T', jsonb_build_object('text', repeat(md5(n::text), 30)), now() FROM generate_series(1, 10000) AS n")
        with servers.Lock(self.db, "LOCK outbox IN SHARE UPDATE EXCLUSIVE MODE"):  # as a vacuum does
            hook.psql(self.db.url, "SET lock_timeout = '1s';\n" + hook.include("db/migrations/050_exemptions.sql"))
        self.hookonce("migrate")
        self.assertEqual(self.db.count("pg_indexes", "indexname = 'hookonce_outbox_unsent'"), 0)
