"""Stripe Connect: without the key account, forwards get the events of connected accounts, and handlers do not."""
import json
import re

import hook
import receiver
from sql_handlers import bind, note


def of_seller(event_id, event_type="invoice.paid", **changes):
    event = json.loads(hook.paid(event_id, "in_" + event_id, **changes))
    return json.dumps({**event, "type": event_type, "account": "acct_1Seller"}).encode()


class ConnectedAccounts(hook.Case):
    def setUp(self):
        super().setUp()
        self.route = receiver.Route()
        self.addCleanup(self.route.close)
        self.db.sql(note("book") + bind("checkout.*", "book(jsonb)"))
        self.configure()

    def configure(self, *lines):
        self.write_conf(hook.ENDPOINT, "forward = " + self.route.url, *lines)

    def sell(self, word):
        self.deliver(of_seller("evt_1"), word)
        self.deliver(of_seller("evt_2", "checkout.session.completed"), word)

    def assertReached(self, forwards, effects):
        self.drain_queue()
        self.assertEqual([json.loads(request.body)["id"] for request in self.route.requests], forwards)
        self.assertEqual(self.db.counts("ledger_entries", "notes"), [effects, effects])

    def findings(self):
        return self.hookonce("causes", code=None).stdout

    def test_only_the_route_gets_them(self):
        for mode in "auto", "async", "both":
            with self.subTest(mode):
                self.db.empty("hookonce_queue", "outbox", "webhook_inbox")
                self.route.requests.clear()
                self.configure("mode = " + mode)
                self.sell("accepted")
                self.deliver(of_seller("evt_1"), "duplicate")
                self.assertReached(["evt_1", "evt_2"], 0)
        self.hookonce("status", "--check")
        self.assertNotRegex(self.hookonce("show", "evt_2").stdout, "last error|ignored")
        settings = re.sub(r"(?m)^related = .*", "", self.hookonce("config").stdout)  # one of its paths is the event's account
        self.assertNotIn("account", self.hookonce("list").stdout + settings.replace(self.db.name, ""))

    def test_a_written_key_applies_to_forwards_too(self):
        self.configure("account = none")
        self.sell("ignored")
        self.assertReached([], 0)

    def test_no_action_brings_them_to_a_handler(self):
        self.hookonce("pause", "billing")
        self.sell("accepted")
        self.assertReached([], 0)
        self.hookonce("resume", "billing")
        self.assertReached(["evt_1", "evt_2"], 0)
        self.hookonce("retry", "--ignored", "--yes", code=None)
        self.hookonce("replay", "evt_2", "--yes")
        self.assertReached(["evt_1", "evt_2", "evt_2"], 0)

    def test_handlers_get_them_after_the_key_says_so(self):
        self.sell("accepted")
        self.assertReached(["evt_1", "evt_2"], 0)
        self.configure("account = any")
        self.hookonce("retry", "--ignored", "--yes")
        self.assertReached(["evt_1", "evt_2"], 1)

    def test_excluded_events_are_reported_until_they_are_forwarded(self):
        self.configure("account = none")
        self.sell("ignored")
        self.configure()
        self.assertIn("hookonce retry --ignored", self.findings())
        self.assertNotIn("account = any", self.findings())
        self.hookonce("retry", "--ignored", "--yes")
        self.assertReached(["evt_1", "evt_2"], 0)
        self.hookonce("status", "--check")

    def test_the_changelogs_command_takes_only_excluded_events(self):
        self.configure("account = none")
        self.deliver(hook.event("evt_0", "order.paid", {"id": "1"}), "accepted")
        self.sell("ignored")
        self.drain_queue()
        self.db.sql(bind("order.paid", "book(jsonb)"))
        self.configure()
        self.hookonce("retry", "--ignored", "--cause", "account", "--yes")
        self.assertReached(["evt_0", "evt_1", "evt_2"], 0)

    def test_a_variant(self):
        self.deliver(of_seller("evt_1"), "accepted")
        self.deliver(of_seller("evt_1", amount_paid=5), "duplicate")
        self.assertIn("accepted", self.hookonce("variants", "apply", self.db.one("SELECT id FROM webhook_variants"), "--yes").stdout)
        self.assertReached(["evt_1", "evt_1"], 0)

    def test_without_a_forward_the_health_check_asks_for_the_key(self):
        self.write_conf(hook.ENDPOINT, "forward = off")
        self.sell("ignored")
        self.assertIn("set account = any", self.findings())
