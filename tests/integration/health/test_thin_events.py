"""Guarantee 9: Stripe's thin events are a finding exactly while a handler lacks their snapshots."""
import shlex

import health_case
import hook
from sql_handlers import bind, note

OTHER = "[endpoint other]\npath = /other\nprovider = stripe\nsecret = %s\n" % hook.SECRET


class ThinEvents(health_case.Case):
    def thin(self, object_id, kind="invoice.paid", word="ignored", **more):
        self.serial += 1
        self.assertAnswer(self.cgi(health_case.thin("evt_thin%d" % self.serial, kind, object_id, **more)), 200, word)

    def snapshot(self, object_id, endpoint="billing"):
        self.serial += 1
        self.assertAnswer(self.cgi(hook.paid("evt_%d" % self.serial, object_id)), 200, "processed")
        self.db.sql("UPDATE webhook_inbox SET endpoint = '%s' WHERE event_id = 'evt_%d'" % (endpoint, self.serial))

    def missing(self):
        return {f["event_type"]: f["count"] for f in self.findings() if f["code"] == "snapshots_missing"}

    def test_only_types_with_a_handler(self):
        self.db.sql(note("f") + bind("customer.sub*", "f(jsonb)") + ";" + bind("billing.*", "f(jsonb)"))
        for kind in "invoice.paid", "customer.subscription.updated", "customer.created", "billing.meter.no_meter_found":
            self.thin("x", kind)
        self.assertEqual(self.missing(), {"v1.invoice.paid": 1, "v1.customer.subscription.updated": 1})
        self.configure("builtin_handlers = off")
        self.assertEqual(self.missing(), {"v1.customer.subscription.updated": 1})

    @hook.slow
    def test_both_styles(self):
        self.configure(OTHER)
        self.snapshot("in_1")
        for n in "123":
            self.thin("in_" + n)
        self.snapshot("in_2", "other")
        self.assertEqual(self.missing(), {})  # the third snapshot may be on its way
        self.age("2 minutes", "webhook_inbox", "received_at")
        self.snapshot("in_4")
        self.assertEqual(self.missing(), {"v1.invoice.paid": 1})
        self.db.sql("UPDATE webhook_inbox SET outcome = 'ignored' WHERE endpoint = 'other'")
        self.assertEqual(self.missing(), {"v1.invoice.paid": 2})

    @hook.slow
    def test_an_old_snapshot_is_of_another_event(self):
        self.snapshot("in_1")
        self.age("4 days", "webhook_inbox", "received_at")
        self.thin("in_1")
        self.assertEqual(self.missing(), {"v1.invoice.paid": 1})

    @hook.slow
    def test_an_erased_snapshot_still_counts(self):
        self.snapshot("in_1")
        self.thin("in_1")
        self.ok("erase", self.db.one("SELECT customer_id FROM invoices"), "--yes")
        self.assertEqual((self.db.count("webhook_inbox", "payload = '{}'"), self.missing()), (1, {}))

    @hook.slow
    def test_forwarded_and_filtered_events(self):
        self.configure("forward = crm\n" + self.sink)
        self.thin("in_1", word="accepted")
        self.configure("account = acct_1\nforward = crm\n" + self.sink)
        self.thin("in_2", context="acct_2")
        self.assertEqual(self.missing(), {})

    @hook.slow
    def test_a_handler_for_the_thin_type(self):
        self.thin("in_1", context="acct_1")  # may be an organization's own account, so account = none accepts it
        self.db.sql(note("f") + bind("v1.invoice.*", "f(jsonb)"))
        self.thin("in_2", word="processed", context="acct_1")
        finding, = self.findings()
        self.assertEqual((finding["code"], finding["count"]), ("snapshots_missing", 1))
        self.follow(finding)
        self.drain_queue()
        self.assertEqual(self.codes(), [])

    @hook.slow
    def test_skipping(self):
        self.thin("in_1")
        finding, = self.findings()
        self.ok(*shlex.split(finding["alternative"]), "--yes")
        self.assertEqual(self.codes(), [])

    @hook.slow
    def test_a_large_inbox_is_not_read(self):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                    " SELECT 'stripe', 'billing', n || style, style || 'invoice.paid', jsonb_build_object('related_object', jsonb_build_object('id', n)),"
                    "        now() - n * interval '1 s', now(), CASE style WHEN '' THEN 'processed' ELSE 'ignored' END"
                    "   FROM generate_series(100, 50000) AS n, unnest('{v1.,\"\"}'::text[]) AS style; ANALYZE webhook_inbox")
        self.responses(200, "processed", "40 days", "40 days")  # without old counts, another rule samples the inbox
        read = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'webhook_inbox'"
        self.db.flush_statistics()
        before = int(self.db.one(read))
        self.assertEqual(self.missing(), {})
        self.db.flush_statistics()
        self.assertLess(int(self.db.one(read)) - before, 90000)
