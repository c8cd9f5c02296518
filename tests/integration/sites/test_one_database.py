"""A site in its own schema never uses the functions or tables of another site in public."""
import glob
import os
import subprocess

import hook
import releases
from forward_case import STRIPE, Forward, event

# Keeps the signatures and defaults, by which PostgreSQL resolves a call.
POISON = """DO $do$ DECLARE f record; BEGIN
  FOR f IN SELECT oid, proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace AND proname <> 'paid' LOOP
    EXECUTE format('CREATE OR REPLACE FUNCTION public.%I(%s) RETURNS %s LANGUAGE plpgsql AS $$ BEGIN RAISE %L; END $$',
                   f.proname, pg_get_function_arguments(f.oid), pg_get_function_result(f.oid), 'other site: ' || f.proname);
  END LOOP;
END $do$"""

HANDLER = """CREATE TABLE public.orders (id text);
CREATE FUNCTION public.paid(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO orders VALUES (event ->> 'id');
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Order', '1', 'Paid', '{}');
  PERFORM webhook_review(receipt ->> 'provider', receipt ->> 'endpoint', receipt ->> 'event_id', 'look', '{}');
END $$;
INSERT INTO blog.webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'order.paid', 'paid(jsonb, jsonb)');
UPDATE blog.webhook_handlers SET shared_transaction = false"""


@hook.slow
class OneDatabase(Forward):
    def install(self, schema, version):
        files = sorted(glob.glob(os.path.join(hook.ROOT, "db/migrations/0*.sql")))[:version]
        subprocess.run(["psql", "-qX1", "-v", "ON_ERROR_STOP=1", "-d", self.db.url, "-c", "SET search_path = " + schema,
                        *("--file=" + name for name in files)], check=True, capture_output=True)

    def install_both(self, ours, theirs):
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.db.sql("CREATE SCHEMA blog")
        self.install("blog", ours)
        self.install("public", theirs)
        for sql in POISON, HANDLER:
            self.db.sql(sql)

    def drive(self):
        self.write_conf("schema = blog\n" + STRIPE + "forward = app\nforward = ordered\n" + self.sink("crm", "secret = whsec_" + "A" * 32)
                        + self.sink("app", "order = body:n", "latest = on", "when = body:n 1")
                        + self.sink("ordered", "order = body:n", "event_type = order.*", "once = off"))
        for name in "evt_1", "evt_2":
            self.deliver(event(name, n=1))
        self.deliver(event("evt_2", n=2), "duplicate")
        self.cli("migrate")  # an older schema only receives
        self.cli("variants", "apply", self.db.one("SELECT id FROM blog.webhook_variants"), "--yes")
        self.app.answer = lambda request: 500
        self.dispatch("--max-attempts", "1")
        self.assertEqual(self.db.sql("BEGIN; SELECT blog.hookonce_once('ordered', 'evt_1')"), [("t",)])
        self.db.sql("COMMIT")
        self.app.answer = lambda request: 200
        for command in ("worker --drain", "outbox retry --sink app --yes", "outbox retry --sink ordered --yes",
                        "outbox retry --sink crm --yes", "dispatch --drain", "outbox replay --sink app --since 1h --yes",
                        "dispatch --drain", "forward app --since 1h --yes", "handlers", "list", "show evt_1", "find evt_1",
                        "outbox", "status", "causes", "purge"):
            self.cli(*command.split())
        self.assertEqual(self.db.counts("orders", "blog.outbox WHERE sink IS NULL", "blog.outbox WHERE published_at IS NULL"), [3, 3, 0])
        self.assertEqual(self.db.counts("public.outbox", "public.webhook_reviews", "public.hookonce_queue"), [0, 0, 0])

    def check(self, ours, theirs):
        offset = hook.log_size()
        self.install_both(ours, theirs)
        self.drive()
        self.assertEqual([line for line in hook.error_lines(offset) if "other site" in line or "not unique" in line], [])

    def test_same_version(self):
        self.check(None, None)

    def test_other_site_is_older(self):
        self.check(None, 30)

    def test_other_site_is_newer(self):
        self.check(releases.PREVIOUS_SCHEMA, None)
