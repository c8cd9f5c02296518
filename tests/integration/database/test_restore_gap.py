"""Guarantee 9: after a restore, each endpoint has a review until the events since the backup are accounted for."""
import json
import re
import shlex
import subprocess
import time

import hook
from dispatch_case import Dispatch
from stripe_api import KEY, Stripe, event

HOUR = 3600
SINK = "[sink crm]\ntype = stdout\n"


class Gap(Dispatch):
    """billing got its first event two days ago, and its last one five hours ago. The endpoint new has had none."""

    def setUp(self):
        super().setUp()
        self.now = int(time.time())
        self.api = Stripe([{**json.loads(hook.paid("evt_lost", invoice="in_lost")), "created": self.now - HOUR}])
        self.addCleanup(self.api.close)
        self.receive("evt_first", 48)
        self.receive("evt_last", 5)

    def receive(self, name, hours_ago, endpoint="billing"):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, received_at, processed_at, outcome)"
                    " VALUES ('stripe', '%s', '%s', 'invoice.paid', '{}', true, to_timestamp(%d), now(), 'processed')"
                    % (endpoint, name, self.now - hours_ago * HOUR))

    def restore(self, has_backup=True):
        dump = subprocess.check_output(["pg_dump", "-Fc", "-d", self.db.url])
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        if has_backup:
            subprocess.run(["pg_restore", "-1", "-d", self.db.url], input=dump, check=True)
        self.write_conf(*("[endpoint %s]\npath = /%s\nprovider = stripe\nsecret = %s\nforward = off\napi = %s\napi_key = %s\n"
                          % (name, name, hook.SECRET, self.api.url, KEY) for name in ("billing", "new")), SINK, database=self.db.url)

    def run_(self, *args, code=0):
        return self.hookonce(*args, "--config", self.conf, code=code).stdout

    def gaps(self):
        """For each endpoint with an open review, how many hours ago its period begins."""
        rows = self.db.sql("SELECT endpoint, extract(epoch FROM (detail ->> 'from')::timestamptz)::bigint FROM webhook_reviews"
                           " WHERE reason = 'restore_gap' AND resolved_at IS NULL")
        return {endpoint: (self.now - int(since)) / HOUR if since else None for endpoint, since in rows}

    def advised(self, endpoint):
        advice = self.db.one("SELECT detail ->> 'advice' FROM webhook_reviews WHERE reason = 'restore_gap' AND endpoint = '%s'" % endpoint)
        return shlex.split(re.match("run hookonce (.*?),", advice)[1])

    def test_a_covering_run_resolves_it(self):
        self.restore()
        self.assertIn("review --reason restore_gap", self.run_("migrate", "--restored"))
        self.assertEqual(self.gaps(), {"billing": 6, "new": 5})
        self.assertIn("restore_gap", self.run_("causes", code=None))
        self.api.events.insert(0, event("unhandled", "customer.created", self.now - 60))
        for partial in ("--all --since 4h", "--all --since 7h --until 10m", "--since 7h --type invoice.paid", "--all --since 7h --dry-run"):
            self.run_("reconcile", "billing", *partial.split(), code=None)
            self.assertIn("billing", self.gaps(), partial)
        self.run_(*self.advised("billing"))
        self.assertEqual(self.gaps(), {"new": 5})
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'evt_lost'"), 1)
        self.assertEqual(self.advised("new")[:4], ["reconcile", "new", "--all", "--from"])
        self.run_("review", "resolve", self.db.one("SELECT id FROM webhook_reviews WHERE endpoint = 'new'"), "--note", "resent")
        self.assertNotIn("restore_gap", self.run_("causes", code=None))

    def test_it_names_reconcile_only_where_that_works(self):
        self.db.sql("UPDATE webhook_inbox SET provider = 'shopify', endpoint = 'shop' WHERE event_id = 'evt_last'")
        self.restore()
        self.run_("migrate", "--restored")
        self.assertEqual(self.advised("billing")[:2], ["reconcile", "billing"])
        self.assertRegex(self.run_("review", "--endpoint", "shop"), "^(?s:(?!.*reconcile).*check which the application lacks)")

    def test_what_the_operator_is_told(self):
        """The review has both ends of the period, and one command ends the restore's pauses."""
        self.restore()
        self.run_("migrate", "--restored", "--pause")
        self.assertRegex(self.run_("review", "--reason", "restore_gap"), r"events from \S+Z until the restore at \S+Z may be missing")
        self.assertRegex(self.run_("causes", code=None), r"\[sink_paused\].*\n.*hookonce backup resume\n")
        self.run_("outbox", "pause", "crm")
        self.assertRegex(self.run_("causes", code=None), r"\[sink_paused\].*\n.*hookonce outbox resume crm\n")

    @hook.slow
    def test_a_default_run_goes_back_to_it(self):
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '5 days', processed_at = received_at - interval '5 days'")
        self.restore()
        self.run_("migrate", "--restored")
        self.receive("evt_since", 4 * 24)
        self.run_("reconcile", "billing")
        self.assertEqual(list(self.gaps()), ["new"])

    @hook.slow
    def test_an_event_without_a_handler_keeps_it_open(self):
        self.receive("evt_other", 6)
        self.db.sql("UPDATE webhook_inbox SET event_type = 'customer.created' WHERE event_id = 'evt_other'")
        self.api.events.insert(0, event("unhandled", "customer.created", self.now - 60))
        self.restore()
        self.run_("migrate", "--restored")
        self.run_("reconcile", "billing", "--since", "7h")
        self.assertIn("billing", self.gaps())
        self.run_(*self.advised("billing"))
        self.assertNotIn("billing", self.gaps())

    @hook.slow
    def test_without_the_option(self):
        """The responders have stored a new event before the dump is noticed, which does not shorten the period."""
        for command in ("migrate",), ("dispatch", "--drain"):
            self.db.sql("DELETE FROM webhook_reviews; DELETE FROM webhook_workers; DELETE FROM webhook_inbox WHERE event_id = 'evt_new'")
            self.restore()
            self.receive("evt_new", 0)
            self.run_(*command)
            self.assertEqual(self.gaps(), {"billing": 6, "new": 5})
            self.run_("migrate", "--restored")
            self.assertEqual(self.gaps(), {"billing": 6, "new": 5})

    @hook.slow
    def test_where_the_period_begins(self):
        """A heartbeat shows that the backup is later than its last event. What precedes a first receipt was not hookonce's."""
        self.db.sql("INSERT INTO webhook_workers VALUES ('receipts', 'host 1', true, to_timestamp(%d), now())" % (self.now - 2 * HOUR))
        self.receive("evt_young", 2.5, "shop/acme")
        self.restore()
        self.run_("migrate", "--restored")
        self.assertEqual(self.gaps(), {"billing": 3, "shop/acme": 2.5, "new": 2})

    @hook.slow
    def test_an_endpoint_that_had_another_provider(self):
        self.db.sql("UPDATE webhook_inbox SET provider = 'zoom' WHERE event_id = 'evt_first'")
        self.restore()
        self.run_("migrate", "--restored")
        self.run_(*self.advised("billing"))
        self.assertEqual(list(self.gaps()), ["new"])

    @hook.slow
    def test_without_the_configuration(self):
        self.restore()
        self.assertIn("has no review yet", self.hookonce("migrate", "--restored", "--database", self.db.url).stdout)
        self.assertEqual(self.gaps(), {"billing": 6})

    @hook.slow
    def test_without_a_backup_only_the_operator_resolves_it(self):
        self.restore(has_backup=False)
        self.run_("migrate", "--restored")
        self.run_("reconcile", "billing", "--all", "--since", "2d", code=None)
        self.run_("migrate", "--restored")
        self.assertEqual(self.gaps(), {"billing": None, "new": None})

    @hook.slow
    def test_a_move_opens_none(self):
        self.restore()
        self.run_("migrate", "--moved", "--restored", code=2)
        self.assertIn("continue at higher values", self.run_("migrate", "--moved"))
        self.run_("dispatch", "--drain")
        self.assertEqual(self.gaps(), {})
