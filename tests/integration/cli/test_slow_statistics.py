"""Statistics never fail a command: after a slow write of plain CGI's counts, it goes on and reports no outage."""
import json
import os

import health_case
import hook

# Like a slow disk, this does not end when its statement is cancelled.
STALL = """CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$
           BEGIN LOOP BEGIN PERFORM pg_sleep(60); EXCEPTION WHEN query_canceled THEN NULL; END; END LOOP; END $$;
           CREATE TRIGGER stall BEFORE INSERT ON webhook_answers EXECUTE FUNCTION stall()"""
GAVE_UP = "cannot record response counts"


class SlowStatistics(health_case.Case):
    def setUp(self):
        super().setUp()
        self.alerts = os.path.join(self.dir, "alerts.json")
        self.configure("[alerts]\ncommand = cat >>%s\nstate = %s/state" % (self.alerts, self.dir))
        for word in "processed", "duplicate":  # the second count waits in the file
            self.deliver(hook.paid("evt_1"), word)
        self.db.sql(STALL)

    def survives(self, *args, **more):
        run = self.hookonce(*args, **more)
        self.assertIn(GAVE_UP, run.stderr)
        return run.stdout

    def test_the_check_is_ok_and_the_counts_are_kept(self):
        self.assertIn("OK", self.survives("status", "--check"))
        self.db.sql("DROP TRIGGER stall ON webhook_answers")
        self.ok("rejected")
        self.assertEqual(self.db.sql("SELECT answers FROM webhook_answers WHERE reason = 'duplicate'"), [("1",)])

    def test_a_short_timeout_is_not_used_up(self):
        """The program's clock runs five times slower, so that its own waits decide, and not the machine's speed."""
        slowly = {"wrap": ("faketime", "-f", "+0 x0.2"), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.assertIn("OK", self.survives("status", "--check", "--timeout", "2", **slowly))

    def test_commands(self):
        for command in "find", "show":
            self.assertIn("invoice.paid", self.survives(command, "evt_1"))
        self.assertEqual(json.loads(self.survives("rejected", "--json")), [])
        self.assertEqual(json.loads(self.survives("causes", "--json")), [])
        self.assertNotIn("database_unavailable", self.survives("doctor"))
        self.survives("erase", "in_1", "--yes")

    def test_alerts(self):
        self.survives("alerts", "run")
        self.assertFalse(os.path.exists(self.alerts))

    def test_dashboard(self):
        for page, text in ("", 'data-status="ok"'), ("rejected", "Rejected requests"):
            response = self.ask(page, env=self.env)
            self.assertEqual((response.status, GAVE_UP in response.log, text in response.body.decode()), (200, True, True), response)
