"""A message records the event whose handler wrote it, and never another."""
import json
import subprocess

import hook
import scheme_case
from dispatch_case import Dispatch, put

# A message's aggregate id names the event that must be its source.
WRITE = "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Order', %s, '%s', '{}')"
HANDLER = """
    CREATE FUNCTION announce(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql SET timezone = 'Asia/Tokyo' AS $$ %s $$;
    INSERT INTO webhook_handlers VALUES ('stripe', 'sent', 'announce(jsonb, jsonb)'), ('crm', 'sent', 'announce(jsonb, jsonb)')
""" % (WRITE % ("receipt ->> 'event_id'", "OrderSent"))
BODIES = ([hook.paid("evt_%d" % n, "evt_%d" % n) for n in range(8)]
          + [hook.event(name, "sent", {}) for name in ("evt_sql", "NULL", 'a,"b\\{c}')])


class Source(Dispatch):
    def setUp(self):
        super().setUp()
        self.db.sql(HANDLER)
        self.configure()

    def assertSources(self):
        right = "(source_provider, source_endpoint, source_event_id) = ('stripe', 'billing', aggregate_id)"
        self.assertEqual(self.db.count("outbox", right), len(BODIES))
        self.assertLess(int(self.db.one("SELECT count(DISTINCT xmin::text) FROM outbox")), len(BODIES), "transactions are shared")
        self.assertEqual(self.db.count("outbox", "event_type = 'Late' AND source_event_id IS NULL"), len(BODIES))

    def add_deferred_trigger(self):
        """A deferred trigger runs after the batch's last event, which is not its source."""
        self.db.sql("CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NULL; END $$;"
                    "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON invoices INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late();"
                    "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON outbox INITIALLY DEFERRED FOR EACH ROW"
                    " WHEN (NEW.event_type = 'OrderSent') EXECUTE FUNCTION late()"
                    % (WRITE % ("NEW.id", "Late")))

    def test_batch(self):
        self.add_deferred_trigger()
        for answer in self.responder().answers([(hook.signed(body), body) for body in BODIES]):
            self.assertAnswer(answer, 200)
        self.assertSources()

    def test_worker(self):
        self.add_deferred_trigger()
        with open(self.conf, "a") as f:
            f.write("mode = async\n")
        for answer in self.responder().answers([(hook.signed(body), body) for body in BODIES]):
            self.assertAnswer(answer, 200)
        self.assertEqual(self.db.count("outbox"), 0)
        self.drain(command="worker")
        self.assertSources()

    def test_show(self):
        """By source, or by key where there is no source; not from the same id at another endpoint."""
        self.assertAnswer(self.cgi(hook.event("evt_1", "sent", {})), 200, "processed")
        put(self.db, "1", "ByKey", "Elsewhere")
        self.assertEqual(self.db.count("outbox", "source_event_id IS NULL"), 2)
        self.db.sql("UPDATE outbox SET (source_provider, source_endpoint, source_event_id) = ('stripe', 'other', 'evt_1')"
                    " WHERE event_type = 'Elsewhere'")
        steps = json.loads(subprocess.check_output([hook.OPERATOR, "show", "evt_1", "--json"], env=self.env))[0]["story"]
        self.assertEqual([s["what"] for s in steps if s["what"].endswith("written")], ["message OrderSent written", "message ByKey written"])

    def test_migrate_builds_a_missing_index(self):
        definition = "SELECT pg_get_indexdef('outbox_source'::regclass)"
        before = self.db.one(definition)
        self.db.sql("DROP INDEX outbox_source")
        self.hookonce("migrate")
        self.assertEqual(self.db.one(definition), before)


class ListSource(scheme_case.ListCase):
    def test_list(self):
        self.db.sql(HANDLER)
        self.write_conf(self.SECTION % "body")
        self.assertAnswer(self.post(self.responder(), [{"eventId": n, "kind": "sent"} for n in range(20)]), 200, "processed")
        self.assertEqual(self.db.count("outbox", "source_endpoint = 'crm' AND source_event_id = aggregate_id"), 20)
