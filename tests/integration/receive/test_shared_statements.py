"""Which events share a receive statement, in a responder and in a worker, and that sharing changes no result.
A stall makes batches smaller, so a test that counts statements repeats until it has seen a full batch."""
import hmac
import itertools
import json
import os
import re
import tempfile

import hook
from worker_case import add_receipts

THANK = """
CREATE OR REPLACE FUNCTION thank() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Mail', to_jsonb(NEW) ->> TG_ARGV[0], 'Thanks', '{}');
    RETURN NEW;
END $$;
CREATE TRIGGER thank %s ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION thank('%s')
"""
TELL = """
CREATE FUNCTION tell(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS $$
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Shop', receipt ->> 'endpoint', 'Told', '{}') $$;
INSERT INTO webhook_handlers (provider, event_type, handler, shared_transaction) VALUES ('stripe', 'told', 'tell(jsonb, jsonb)', true)
"""
ON_LEDGER = "AFTER INSERT", "ledger_entries", "true", "invoice_id"
ON_INBOX = "AFTER INSERT OR UPDATE", "webhook_inbox", "NEW.processed_at IS NOT NULL", "event_id"
TRIGGERS = [("invoice.paid", ON_LEDGER), ("invoice.paid", ("BEFORE INSERT", "invoices", "true", "id")),
            ("invoice.paid", ("AFTER INSERT", "outbox", "NEW.event_type <> 'Thanks'", "aggregate_id")),
            ("plan.updated", ON_INBOX), ("told", ON_INBOX)]
SHOPS = "abcd"


class Sharing(hook.Case):
    serial = itertools.count()

    def start(self):
        """Gives each shop an endpoint of its own, because tenants have no built-in handlers."""
        self.write_conf(*("[endpoint %s]\npath = /shops/%s\nprovider = stripe\nsecret = %s\n%s" % (shop, shop, hook.SECRET, self.mode) for shop in SHOPS))
        self.r = self.responder()

    def start_tenants(self, *keys):
        secrets = self.enterContext(tempfile.TemporaryDirectory())
        for shop in SHOPS:
            with open(os.open(os.path.join(secrets, shop), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(hook.SECRET)
        self.write_conf("[endpoint shops]", "path = /shops/{tenant}", "provider = stripe", "secret = file:%s/{tenant}" % secrets, self.mode, *keys)
        self.r = self.responder()

    def event(self, shop, kind="invoice.paid", name=None):
        name = name or "%s%d" % (shop, next(self.serial))
        body = hook.event("evt_" + name, kind, {"id": "in_" + name, "amount_paid": 1})
        return hook.signed(body, path="/shops/" + shop), body

    def apply(self, requests):
        """Starts with empty tables. Returns how many statements have written the receipts last."""
        self.db.sql("DELETE FROM outbox; DELETE FROM webhook_inbox")
        self.assertEqual({answer.status for answer in self.r.answers(requests)}, {200})
        if self.db.count("webhook_inbox", "processed_at IS NULL"):
            self.drain_queue("--jobs", "1")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NOT NULL AND deliveries = 1"), len(requests))
        return int(self.db.one("SELECT count(DISTINCT (xmin::text, cmin::text)) FROM webhook_inbox"))

    def until_one_statement(self, kind="invoice.paid"):
        hook.wait_for(lambda: self.apply([self.event(shop, kind) for shop in SHOPS]) == 1, 30, "a full batch")

    def assertSources(self, where):
        """Each shop has one such message, and its source is the event that it is about."""
        self.assertEqual(self.db.sql("SELECT source_endpoint, split_part(source_event_id, '_', 2) = split_part(aggregate_id, '_', 2) FROM outbox"
                                     " WHERE %s ORDER BY source_event_id" % where), [(shop, "t") for shop in SHOPS])


class Both:
    """The tests that hold for a responder and for a worker."""

    def test_endpoints_share_a_statement(self):
        self.start()
        self.until_one_statement()
        self.assertSources("true")

    @hook.long
    def test_tenants_with_one_event_id_stay_apart(self):
        self.db.sql(TELL)
        self.start_tenants()
        self.until_one_statement("told")
        self.assertEqual(self.apply([self.event(shop, "plan.updated", "same") for shop in SHOPS]), len(SHOPS))
        self.apply([self.event(shop, "told", name) for shop, name in zip(SHOPS, ("same", "same", "other", "same"))])
        self.assertEqual(self.db.sql("SELECT aggregate_id, source_endpoint FROM outbox ORDER BY 1"), [("shops/" + shop,) * 2 for shop in SHOPS])

    @hook.long
    def test_message_of_a_trigger_has_its_source(self):
        """The first batch finds a new trigger, and the second knows of it. Sharing resumes when it is dropped."""
        self.db.sql(TELL)
        self.start()
        for kind, trigger in TRIGGERS:
            self.until_one_statement(kind)
            self.db.sql(THANK % trigger)
            for _ in range(2):
                self.apply([self.event(shop, kind) for shop in SHOPS])
                self.assertSources("event_type = 'Thanks'")
            self.db.sql("DROP FUNCTION thank CASCADE")

    @hook.long
    def test_trigger_on_the_ledger_separates_only_invoice_events(self):
        self.db.sql(TELL)
        self.db.sql(THANK % ON_LEDGER)
        self.start()
        for kind in "plan.updated", "told":
            self.until_one_statement(kind)


class Responder(Both, Sharing):
    mode = "mode = sync"

    @hook.long
    def test_each_event_gets_the_forwards_of_its_endpoint(self):
        self.start_tenants("forward = http://127.0.0.1:1/", hook.ENDPOINT, "forward = http://127.0.0.1:1/billing")
        self.until_one_statement("plan.updated")
        other = hook.event("evt_other", "plan.updated", {"id": "plan_1"})
        self.apply([self.event(shop, "plan.updated", shop) for shop in "abc"] + [(hook.signed(other), other)])
        self.assertEqual(self.db.sql("SELECT source_event_id, q.sink, tenant FROM hookonce_queue AS q JOIN outbox ON id = message_id ORDER BY 1"),
                         [("evt_" + shop, "shops", shop) for shop in "abc"] + [("evt_other", "billing", "")])


class Worker(Both, Sharing):
    mode = "mode = async"

    @hook.long
    def test_events_of_one_invoice_keep_their_order(self):
        def shared():
            names = ["%d" % next(self.serial) for _ in range(4)]
            bodies = [hook.event("evt_%s_%s" % (name, age), "invoice.paid", {"id": "in_" + name, "amount_paid": 1})
                      for name in names for age in ("older", "newer")]
            return self.apply([(hook.signed(body, path="/shops/a"), body) for body in bodies]) == 2
        self.start()
        hook.wait_for(shared, 30, "a statement for the first event of each invoice, and one for the second")
        self.assertEqual(self.db.count("outbox", "source_event_id ~ 'older'"), 4)

    @hook.long
    def test_trigger_that_is_created_after_the_claim(self):
        self.db.sql(THANK % ON_LEDGER + "; ALTER TABLE ledger_entries DISABLE TRIGGER thank;"
                    "CREATE FUNCTION enable() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ALTER TABLE ledger_entries ENABLE TRIGGER thank; RETURN NEW; END $$;"
                    "CREATE TRIGGER enable BEFORE UPDATE ON webhook_inbox FOR EACH ROW WHEN (NEW.attempts > OLD.attempts) EXECUTE FUNCTION enable()")
        self.start()
        self.apply([self.event(shop) for shop in SHOPS])
        self.assertSources("event_type = 'Thanks'")

    @hook.long
    def test_test_traffic_marks_only_its_own_messages(self):
        add_receipts(self.db, 6)
        self.db.sql("UPDATE webhook_inbox SET test = true WHERE event_id IN ('evt_2', 'evt_4')")
        self.drain_queue("--jobs", "1")
        self.assertEqual(self.db.sql("SELECT source_event_id FROM outbox WHERE test ORDER BY 1"), [("evt_2",), ("evt_4",)])

    @hook.long
    def test_failure_costs_no_other_event_an_attempt(self):
        add_receipts(self.db, 6)
        self.db.sql("ALTER TABLE invoices ADD CHECK (id <> 'in_3')")
        self.drain_queue("--jobs", "1", "--max-attempts", "1")
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE processed_at IS NULL OR attempts <> 1"), [("evt_3",)])
        self.assertEqual(self.db.count("ledger_entries"), 5)


class Plans(hook.Case):
    SETTINGS = ((), ("plan_cache_mode = force_generic_plan",), ("plan_cache_mode = force_custom_plan", "work_mem = '64kB'"),
                ("enable_hashjoin = off", "enable_mergejoin = off", "enable_material = off"), ("enable_nestloop = off", "enable_sort = off"))

    def most_rows(self, settings, work):
        """Returns the most rows that a node of a receive statement has read during work(), as auto_explain counts them."""
        self.db.sql("ALTER DATABASE %s RESET ALL" % self.db.name)
        for setting in *settings, "session_preload_libraries = auto_explain", "auto_explain.log_min_duration = 0", "auto_explain.log_analyze = on":
            self.db.sql("ALTER DATABASE %s SET %s" % (self.db.name, setting))
        offset = hook.log_size()
        work()
        with open(os.path.join(hook.SERVER, "server.log")) as log:
            log.seek(offset)
            plans = "".join(plan for plan in log.read().split("Query Text:") if "CTE hookonce_event" in plan)
        self.assertNotIn("JIT:", plans)
        return max([float(rows) * int(loops) for rows, loops in re.findall(r"rows=([\d.]+) loops=(\d+)", plans)] +
                   [int(rows) for rows in re.findall(r"Rows Removed by .*: (\d+)", plans)])

    def test_planner_knows_how_few_bindings_there_are(self):
        if int(self.db.one("SHOW server_version_num")) < 140000:
            self.skipTest("PostgreSQL 13 takes an empty table for one that was never analyzed")
        self.db.sql(TELL)
        self.assertRegex(self.db.sql("EXPLAIN SELECT * FROM webhook_handlers WHERE provider = 'stripe'")[0][0], "^Seq Scan")

    @hook.slow
    def test_list_takes_linear_time(self):
        self.write_conf("[endpoint mail]", "path = /mail", "provider = hmac", "secret = k", "header = X-Sign", "each = body", "id = body:id",
                        "type = body:type", "mode = async", "forward = http://127.0.0.1:1/")
        for round, settings in enumerate(self.SETTINGS, 1):
            body = json.dumps([{"id": "%d_%d" % (round, n), "type": "open"} for n in range(500)]).encode()
            request = hook.variables(body, path="/mail", headers={"X-Sign": hmac.new(b"k", body, "sha256").hexdigest()})
            self.assertEqual(self.most_rows(settings, lambda: self.assertAnswer(hook.cgi(self.env, request, body), 200)), 500, settings)
            self.assertEqual(self.db.count("hookonce_queue"), 500 * round)

    @hook.slow
    def test_worker_reads_only_its_receipts(self):
        add_receipts(self.db, 5000, "plan.updated")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now(); ANALYZE webhook_inbox")
        for settings in self.SETTINGS:
            self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, attempts = 0, available_at = now() WHERE event_id LIKE 'evt_1_'")
            self.assertLess(self.most_rows(settings, self.drain_queue), 500, settings)
