"""Commands name a full disk of the database, and its remedy. Only the SQLSTATE says so."""
import os

import hook
from forward_case import Forward, event

FULL = ("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '53100' USING MESSAGE = 'kein Platz'; END $$;"
        "CREATE TRIGGER fail AFTER INSERT OR UPDATE ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION fail()")
CAUSE, REMEDY = "the database's disk is full", "enlarge the database's disk"


class FullDisk(Forward):
    def output(self, *args):
        run = self.hookonce(*args, code=None)
        return run.stdout + run.stderr

    @hook.long
    def test_spooled_deliveries(self):
        self.forward(top="spool = " + os.path.join(self.dir, "spool"))
        self.db.sql(FULL)
        self.deliver(event("evt_1"), "spooled")
        self.assertRegex(self.output("causes"), "(?s)%s.*%s" % (CAUSE, REMEDY))
        self.db.sql("DROP FUNCTION fail CASCADE")
        self.drain_queue()
        self.assertNotIn(CAUSE, self.output("causes"))
        self.assertEqual(len(self.app.requests), 1)

    def test_failed_deliveries(self):
        self.forward()
        self.db.sql(FULL)
        self.assertAnswer(self.cgi(event("evt_1")), 503)
        hook.wait_for(lambda: REMEDY in self.output("causes"))

    def test_purge(self):
        self.forward()
        self.deliver(event("evt_1"))
        self.drain_queue()
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '60 days', processed_at = now() - interval '60 days',"
                    " last_delivery_at = now() - interval '60 days'; DELETE FROM outbox;" + FULL)
        self.assertRegex(self.output("purge"), "%s.*%s" % (CAUSE, REMEDY))
