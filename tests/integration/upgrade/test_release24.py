"""Release 1.0.0, whose schema version is 24: what it left in the database and in the spool."""
import subprocess

import hook
import mollie
import releases
import senders
from releases import NEW


@hook.slow
class Release(releases.AfterRelease):
    """On the data of schema version 12, which release 1.0.0 has migrated."""
    release = "v24"

    def setUp(self):
        super().setUp()
        self.assertIn("at version 24,", self.old.migrate(12))

    def test_spool(self):
        self.check_spool(self.db.url)

    def test_waiting_forward_is_queued_with_its_time(self):
        with open(self.conf, "a") as conf:
            conf.write("\n[endpoint forwarded]\npath = /forwarded\nprovider = stripe\nsecret = %s\nforward = app\n"
                       "[sink app]\ntype = http\nurl = http://127.0.0.1:9/\n" % hook.SECRET)
        body = hook.event("evt_waiting", "thing.changed", {"id": "waiting"})
        self.assertEqual(self.old.cgi(hook.signed(body, path="/forwarded"), body).status, 200)
        due = self.db.one("SELECT available_at FROM outbox WHERE sink = 'app'")
        self.migrate()
        self.assertEqual(self.db.sql("SELECT available_at, attempts FROM hookonce_queue WHERE sink = 'app'"), [(due, "0")])

    def test_retry_of_what_was_parked(self):
        """A retry fetches the payment that 1.0.0 parked, and parks its unreadable event again."""
        api = mollie.Api()
        self.addCleanup(api.close)
        with open(self.env["HOOKONCE_CONF"], "a") as conf:
            conf.write("\n" + api.section)
        self.db.sql("DELETE FROM webhook_inbox WHERE processed_at IS NULL")
        variables, form = mollie.request("tr_1")
        for request in ((hook.variables(form, path="/webhooks/mollie-classic", **variables), form),
                        ({**hook.variables(b"7", path="/deploys"), **senders.github("a secret's text", b"7", 0, "scalar")}, b"7")):
            self.assertAnswer(self.old.cgi(*request), 200, "parked")
        api.objects["tr_1"] = {"status": "paid"}
        for command in ("migrate",), ("retry", "--yes"), ("worker", "--drain"):
            subprocess.run([NEW.operator, *command], env=self.env, capture_output=True, check=True)
        self.assertEqual(self.db.count("webhook_inbox", "provider = 'mollie-classic' AND payload #>> '{data,object,status}' = 'paid'"), 1)
        self.assertEqual(self.db.sql("SELECT event_id, available_at FROM webhook_inbox WHERE processed_at IS NULL"), [("gh-scalar", "infinity")])

    def test_payment_stays_a_duplicate(self):
        """What 1.0.0 booked is booked once, also when it returns under another event id."""
        body, twin = hook.paid("evt_old", "in_old"), hook.paid("evt_twin", "in_old")
        self.assertAnswer(self.old.cgi(hook.signed(body, path="/billing"), body), 200, "processed")
        self.migrate()
        self.deliver(body, "duplicate", path="/billing")
        self.deliver(twin, "processed", path="/billing")
        self.assertEqual(self.db.count("ledger_entries", "invoice_id = 'in_old'"), 1)
        self.assertEqual(self.db.count("webhook_variants"), 0)
