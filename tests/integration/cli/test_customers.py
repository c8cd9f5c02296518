"""A customer's own e-mail address leads a search and an erasure to that customer's other events, and to nobody else's.
The CSV names each event's customer, object and exact amount."""
import csv
import io
import json
import pathlib
import re
import shlex
import subprocess

import hook
from cli_case import BUILD_INDEX
from erase_case import KIM, Case

# For each preset that declares an address: an event type and a payload with the address, and the same for an event without it.
LINKS = {
    "stripe": ("customer.updated", "data.object.email", "data.object.id", "charge.failed", "data.object.customer"),
    "paddle": ("customer.created", "data.email", "data.id", "transaction.paid", "data.customer_id"),
    "shopify": ("orders/paid", "customer.email", "customer.id", "customers/delete", "id"),
    "woocommerce": ("customer.created", "email", "id", "order.created", "customer_id"),
    "lemonsqueezy": ("order_created", "data.attributes.user_email", "data.attributes.customer_id", "subscription_updated", "data.attributes.customer_id"),
    "chargebee": ("customer_changed", "content.customer.email", "content.customer.id", "invoice_generated", "content.invoice.customer_id"),
    "square": ("customer.created", "data.object.customer.email_address", "data.object.customer.id", "payment.created", "data.object.payment.customer_id"),
    "polar": ("customer.created", "data.email", "data.id", "refund.created", "data.customer_id"),
    "paystack": ("charge.success", "data.customer.email", "data.customer.customer_code", "invoice.create", "data.customer.customer_code"),
    "payjp": ("customer.created", "data.email", "data.id", "charge.succeeded", "data.customer"),
    "workos": ("user.created", "data.email", "data.id", "session.created", "data.user_id"),
}


def presets_with(key):
    return {file.stem for file in pathlib.Path(hook.ROOT, "src/conf/presets").iterdir() if "\n%s = " % key in file.read_text()}


def nested(members):
    """Builds a payload from values at dotted paths."""
    payload = {}
    for path, value in members.items():
        *parents, name = path.split(".")
        node = payload
        for parent in parents:
            node = node.setdefault(parent, {})
        node[name] = value
    return payload


class Customers(Case):
    def event(self, provider, event_id, event_type, payload, **more):
        self.receipt(event_id, payload, **{"provider": provider, "endpoint": provider, "event_type": event_type, **more})

    def stripe(self, event_id, event_type, more=None, **members):
        self.event("stripe", event_id, event_type, {"data": {"object": members}}, **(more or {}))

    def kim(self):
        self.stripe("kim_customer", "customer.created", id="cus_1", email="Kim@example.com")
        self.stripe("kim_intent", "payment_intent.succeeded", id="pi_1", customer="cus_1")
        self.stripe("kim_expanded", "charge.succeeded", id="ch_1", customer={"id": "cus_1"})

    def paddle(self):
        self.event("paddle", "paddle_customer", "customer.created", {"data": {"id": "ctm_1", "email": KIM}})
        self.event("paddle", "paddle_payment", "transaction.paid", {"data": {"id": "txn_1", "customer_id": "ctm_1"}})

    def advised(self, said):
        """Returns the arguments of each command that erase has printed."""
        return [shlex.split(arguments) for arguments in re.findall(r"(?m)^  .*hookonce erase (.*)", said)]

    def exported(self, word):
        return sorted(json.loads(line)["event_id"] for line in self.ok("export", "--search", word).splitlines())


class Following(Customers):
    def test_the_customer_s_events_and_no_others(self):
        self.kim()
        self.stripe("longer_id", "charge.succeeded", id="ch_2", customer="cus_11")
        self.stripe("referred", "customer.created", id="cus_2", email="lee@example.com", metadata={"referred_by": "cus_1"})
        self.stripe("same_payment", "charge.dispute.created", id="dp_1", payment_intent="pi_1")
        self.stripe("other_endpoint", "charge.succeeded", {"endpoint": "blog"}, id="ch_3", customer="cus_1")
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - length(event_id) * interval '1 hour'")
        kims = ["kim_customer", "kim_expanded", "kim_intent"]
        self.assertEqual((self.find(KIM), self.exported(KIM)), (kims, kims))
        self.assertRegex(self.ok("erase", KIM, "--dry-run"), r"stripe +stripe +cus_1\n(?s:.*)\(customer\) +3 +erase\n(?s:.*)3 records would be")
        self.assertIn("3 erased\n2 remaining\n  2 with the customer's id, but", self.ok("erase", KIM, "--yes", url=self.purge_role()))
        self.assertEqual(self.intact(), ["longer_id", "other_endpoint", "referred", "same_payment"])

    @hook.long
    def test_events_in_other_rows_of_the_index(self):
        self.kim()
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '9 days' WHERE event_id = 'kim_intent';"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
                    " SELECT 'stripe', 'stripe', n, 't', '[1]', now() - interval '5 days' + n * interval '1 minute', now() FROM generate_series(1, 300) AS n")
        self.ok(*BUILD_INDEX)
        self.assertGreater(self.db.count("hookonce_index"), 2)
        kims = ["kim_customer", "kim_expanded", "kim_intent"]
        self.assertEqual((self.find(KIM), self.exported(KIM)), (kims, kims))
        self.assertEqual([row["event_id"] for row in json.loads(self.ok("list", "--json", "--search", KIM, "--until", "8d"))], ["kim_intent"])

    def test_an_address_for_one_payment_is_not_followed(self):
        """Somebody else may have paid for Kim, or had the receipt sent to Kim."""
        self.stripe("gift", "charge.succeeded", id="ch_1", customer="cus_2", receipt_email=KIM, billing_details={"email": KIM})
        self.stripe("prefilled", "checkout.session.expired", id="cs_1", customer="cus_2", customer_email=KIM)
        self.stripe("card", "customer.source.created", id="card_1", customer="cus_2", email=KIM)
        self.stripe("lee", "payment_intent.succeeded", id="pi_2", customer="cus_2")
        self.assertEqual(self.find(KIM), ["card", "gift", "prefilled"])
        self.assertNotIn("cus_2", self.ok("erase", KIM, "--yes"))
        self.assertEqual(self.intact(), ["lee"])

    def test_several_customers(self):
        self.kim()
        self.stripe("twin_invoice", "invoice.paid", id="in_2", customer="cus_2", customer_email=KIM)
        self.stripe("twin_intent", "payment_intent.succeeded", id="pi_2", customer="cus_2")
        self.assertEqual(len(self.find(KIM)), 5)
        self.stripe("triplet", "customer.created", id="cus_3", email=KIM)
        self.paddle()
        self.assertRegex(self.ok("erase", KIM, "--dry-run"), r"\(customer cus_1\) +2 +keep: several customers\n(?s:.*)\n3 would remain")
        said = self.ok("erase", KIM, "--yes")
        self.assertRegex(said, r"(?s)Several customers.*ctm_1 +include\n.*cus_1 +keep.*cus_2 +keep.*\n5 erased\n3 remaining\n  3 of customers who share")
        self.assertEqual(self.intact(), ["kim_expanded", "kim_intent", "twin_intent"])
        self.assertEqual(self.advised(said), [["cus_1"], ["cus_2"]])
        for arguments in self.advised(said):
            self.assertIn("\n0 remaining", self.ok("erase", "--yes", *arguments))
        self.assertEqual(self.intact(), [])

    def test_several_customers_whose_ids_are_numbers(self):
        for number in 57, 58:
            self.event("woocommerce", "customer_%d" % number, "customer.created", {"id": number, "email": KIM})
            self.event("woocommerce", "order_of_%d" % number, "order.created", {"id": 9, "customer_id": number})
        self.event("woocommerce", "other_shop", "order.created", {"id": 9, "customer_id": 57}, endpoint="blog")
        self.ok("erase", KIM, "--yes", "--field", "(customer 58)")
        self.assertEqual(self.intact(), ["customer_57", "order_of_57", "other_shop"])
        self.event("woocommerce", "customer_59", "customer.created", {"id": 59, "email": KIM})
        arguments, = self.advised(self.ok("erase", KIM, "--yes"))
        self.ok("erase", "--yes", *arguments)
        self.assertEqual(self.intact(), ["other_shop"])

    def test_one_person_at_two_providers(self):
        self.kim()
        self.paddle()
        self.stripe("lee", "charge.succeeded", {"last_error": "not ctm_1, cus_1 or cus_11"}, id="ch_2", customer="cus_11")
        said = self.ok("erase", KIM, "--yes")
        self.assertRegex(said, r"(?s)^The address is this customer's.*ctm_1\n.*cus_1\n.*\n6 erased\n0 remaining\n$")
        self.assertEqual(self.db.sql("SELECT event_id, last_error FROM webhook_inbox WHERE payload <> '{}'"),
                         [("lee", "not [erased], [erased] or cus_11")])

    @hook.long
    def test_an_endpoint_limits_the_customers(self):
        self.kim()
        self.paddle()
        self.ok("erase", KIM, "--yes", "--endpoint", "paddle")
        self.assertEqual(self.intact(), ["kim_customer", "kim_expanded", "kim_intent"])

    def test_a_field_limits_the_erasure(self):
        self.kim()
        self.ok("erase", KIM, "--yes", "--field", "data.object.email")
        self.assertEqual(self.intact(), ["kim_expanded", "kim_intent"])

    def test_a_number_counts_only_as_the_customer(self):
        self.event("woocommerce", "kim", "customer.created", {"id": 57, "email": KIM})
        self.event("woocommerce", "kim_order", "order.created", {"id": 9, "customer_id": 57})
        self.event("woocommerce", "order_57", "order.created", {"id": 57, "customer_id": 9}, last_error="order 57 is unknown")
        self.assertEqual(self.find(KIM), ["kim", "kim_order"])
        self.assertIn("2 erased\n0 remaining", self.ok("erase", KIM, "--yes"))
        self.assertEqual(self.db.sql("SELECT last_error FROM webhook_inbox WHERE payload <> '{}'"), [("order 57 is unknown",)])

    @hook.long
    def test_the_id_leaves_texts_and_derived_records(self):
        self.kim()
        self.db.sql("UPDATE webhook_inbox SET last_error = 'no cus_1 for %s' WHERE event_id = 'kim_intent'" % KIM)
        self.message("k", {"customer": "cus_1"}, aggregate_id="cus_1", source_provider="stripe", source_endpoint="stripe", source_event_id="kim_intent")
        self.insert("invoices", id="in_1", customer_id="cus_1", status="paid")
        self.find(KIM)
        self.assertIn("5 erased\n0 remaining\n", self.ok("erase", KIM, "--yes", url=self.purge_role()))
        self.assertGone(KIM, "cus_1")

    def test_an_unprocessed_event_is_kept_and_counted(self):
        self.kim()
        self.stripe("waiting", "charge.succeeded", {"processed_at": None}, id="ch_2", customer="cus_1")
        self.paddle()
        said = self.ok("erase", KIM, "--yes")
        self.assertRegex(said, "5 erased\n1 remaining\n  1 not processed.*\n.*repeat erase with the id too")
        self.assertEqual(self.advised(said), [["cus_1"]])
        self.assertEqual(self.intact(), ["waiting"])

    @hook.slow
    def test_every_preset_with_an_address(self):
        self.assertEqual(presets_with("customer_email"), set(LINKS))
        for provider, (link_type, address, link_id, other_type, other_id) in LINKS.items():
            self.event(provider, provider + "_link", link_type, nested({address: provider + "@example.com", link_id: "same"}))
            self.event(provider, provider + "_own", other_type, nested({other_id: "same"}))
            self.event(provider, provider + "_stranger", other_type, nested({other_id: "another"}))
        for provider in LINKS:
            self.assertEqual(self.find(provider + "@example.com"), [provider + "_link", provider + "_own"])
            self.assertIn("\n2 erased\n", self.ok("erase", provider + "@example.com", "--yes"))
        self.assertEqual(self.intact(), sorted(provider + "_stranger" for provider in LINKS))


class Ledger(Customers):
    def deliver_invoice(self, event_id, event_type, outcome):
        body = json.loads(hook.paid(event_id, "in_1", customer="cus_1"))
        self.deliver(json.dumps({**body, "type": event_type}).encode(), outcome)

    @hook.long
    def test_an_erased_customer_does_not_come_back(self):
        """Guarantees 2 to 4 hold for an erased invoice."""
        self.deliver_invoice("evt_1", "invoice.paid", "processed")
        self.assertIn("\n0 remaining\n", self.ok("erase", "cus_1", "--yes", "--unprocessed", url=self.purge_role()))
        self.deliver_invoice("evt_1", "invoice.paid", "duplicate")
        self.assertGone("cus_1")
        self.deliver_invoice("evt_2", "invoice.paid", "processed")
        self.deliver_invoice("evt_3", "invoice.finalized", "processed")
        self.assertEqual(self.db.sql("SELECT customer_id, status, amount_paid FROM invoices"), [("[erased]", "paid", "1200")])
        self.assertEqual(self.db.sql("SELECT invoice_id, amount FROM ledger_entries"), [("in_1", "1200")])

    def test_the_purge_role_reads_no_amounts(self):
        url = self.purge_role()
        for statement in "SELECT amount_paid FROM invoices", "UPDATE invoices SET status = 'void'", "TABLE ledger_entries":
            self.assertRaisesRegex(AssertionError, "permission denied", hook.psql, url, statement)

    @hook.long
    def test_an_upgrade_lets_the_purge_role_erase_there(self):
        url = self.purge_role()
        self.db.sql("DO $$ BEGIN EXECUTE 'REVOKE ALL ON invoices FROM ' || %s; END $$" % repr(hook.psql(url, "SELECT current_user")[0][0]))
        self.insert("invoices", id="in_1", customer_id="cus_1", status="paid")
        self.assertIn("invoices not counted", self.run_("erase", "cus_1", "--yes", url=url)[1])
        self.db.sql("DELETE FROM hookonce_versions WHERE version = 54")
        hook.psql(self.db.url, hook.include("db/migrations/054_operations.sql"))  # migrate would only repair the record
        self.db.sql("DROP TABLE hookonce_rotations, hookonce_secret_tests")  # as migration 055 does
        self.assertIn("1 erased\n0 remaining", self.ok("erase", "cus_1", "--yes", url=url))

    def test_a_booking_does_not_look_like_a_delivery(self):
        self.deliver_invoice("evt_1", "invoice.paid", "processed")
        self.assertIn("12.00 USD", self.ok("find", "cus_1"))
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key, sink, source_provider, source_endpoint,"
                    " source_event_id) SELECT 'Webhook', '', event_type, '{}', 'k', 'app', provider, endpoint, event_id FROM webhook_inbox")
        self.assertRegex(self.ok("find", "cus_1"), r"evt_1 .* pending[ -]*\n")
        self.assertEqual(json.loads(self.ok("find", "--json", "cus_1"))[0]["booked"], "12.00 USD")


class Csv(Customers):
    def rows(self, *args, **more):
        return list(csv.DictReader(io.StringIO(self.ok("export", "--format", "csv", *args, **more), newline=""), strict=True))

    def fields(self, **more):
        return {row["event_id"]: (row["customer"], row["object"], row["amount"], row["currency"]) for row in self.rows(**more)}

    def test_amounts_are_exact(self):
        amounts = [(4900, "eur", "49.00"), (5, "usd", "0.05"), (-250, "usd", "-2.50"), (0, "usd", "0.00"), (500, "jpy", "500"), (5120, "kwd", "5.120"),
                   (500, "isk", "5.00"), (500, "mga", "500"), (2 ** 63 + 1, "usd", "92233720368547758.09"),
                   (1.5, "usd", ""), ("=1+1", "usd", ""), ({"value": 1}, "usd", ""), (100, "", ""), (100, "=1+1", "")]
        for n, (amount, currency, _) in enumerate(amounts):
            self.stripe("e%02d" % n, "charge.succeeded", amount=amount, currency=currency)
        rows = self.rows()
        self.assertEqual([row["amount"] for row in rows], [shown for _, _, shown in amounts])
        self.assertEqual((rows[0]["currency"], rows[-1]["currency"]), ("EUR", "'=1+1"))

    def test_fields_of_several_providers(self):
        self.stripe("customer", "customer.updated", id="cus_1", currency="eur")
        self.stripe("invoice", "invoice.paid", id="in_1", customer="cus_1", amount_due=900, amount_paid=800, currency="eur")
        self.stripe("formula", "charge.failed", id="=1", customer={"no": "id"})
        self.event("paddle", "paddle", "transaction.paid",
                   nested({"data.id": "txn_1", "data.customer_id": "ctm_1", "data.currency_code": "ISK", "data.details.totals.grand_total": "500"}))
        self.event("woocommerce", "guest", "order.created", {"id": 820982911946154508, "customer_id": 0, "total": "19.90", "currency": "GBP"})
        self.event("lemonsqueezy", "yen", "order_created", nested({"data.id": "1", "data.attributes.total": 500, "data.attributes.currency": "JPY"}))
        self.event("stripe", "redacted", "invoice.paid", {})
        self.event("acme", "unknown", "t", {"id": 1, "amount": 1})
        self.assertEqual(self.fields(), {
            "customer": ("cus_1", "cus_1", "", ""), "invoice": ("cus_1", "in_1", "8.00", "EUR"), "formula": ("", "'=1", "", ""),
            "paddle": ("ctm_1", "txn_1", "500", "ISK"), "guest": ("", "'820982911946154508", "19.90", "GBP"), "yen": ("", "1", "", "JPY"),
            "redacted": ("", "", "", ""), "unknown": ("", "", "", "")})

    def test_a_part_of_a_payment_is_not_shown_as_the_whole(self):
        """Refunds of 5.00 and 15.00 have 500 and 2000 as amount_refunded, which must not add up to 25.00."""
        self.stripe("refunded", "charge.refunded", amount=2000, amount_refunded=2000, currency="eur")
        self.stripe("refund", "refund.created", amount=1500, currency="eur")
        self.stripe("captured", "charge.captured", amount=2000, amount_captured=700, currency="eur")
        self.stripe("received", "payment_intent.succeeded", amount=2000, amount_received=700, currency="eur")
        self.event("midtrans", "midtrans", "partial_refund", {"gross_amount": "10000.00", "refund_amount": "1.00", "currency": "IDR"})
        self.assertEqual({row["event_id"]: row["amount"] for row in self.rows()},
                         {"refunded": "", "refund": "15.00", "captured": "7.00", "received": "7.00", "midtrans": ""})

    def test_shopifys_totals_have_their_own_currency(self):
        """A buyer pays 15000 yen in a shop that counts in dollars."""
        currencies = {"currency": "USD", "presentment_currency": "JPY"}
        self.event("shopify", "checkout", "checkouts/update", {"total_price": "15000", **currencies})
        self.event("shopify", "order", "orders/paid", {"total_price": "101.50", **currencies})
        self.event("shopify", "transaction", "order_transactions/create", {"amount": "15000", "currency": "JPY"})
        self.assertEqual({row["event_id"]: (row["amount"], row["currency"]) for row in self.rows()},
                         {"checkout": ("15000", "JPY"), "order": ("101.50", "USD"), "transaction": ("15000", "JPY")})

    def test_each_preset_finds_the_amount_of_its_sample(self):
        declared = presets_with("amount")
        for provider in declared:
            sample = pathlib.Path(hook.ROOT, "src/command/send/samples", provider + ".txt").read_text().replace("{time}", "1")
            for n, found in enumerate(re.finditer(r"(?m)^types = ([^|\n]+).*\n(?=\{)", sample)):
                payload, _ = json.JSONDecoder().raw_decode(sample[found.end():])
                self.event(provider, str(n), found[1], payload)
        self.assertEqual({row["provider"] for row in self.rows() if row["amount"]}, declared)

    def test_the_other_columns_keep_their_positions(self):
        self.kim()
        columns = "received_at provider endpoint event_id event_type state deliveries attempts processed_at last_error".split()
        fields = ["customer", "object", "amount", "currency"]
        self.assertEqual(list(self.rows()[0]), columns + fields)
        row = self.rows("--payloads")[0]
        self.assertEqual((list(row)[:12], list(row)[-4:], row["customer"]), (columns + ["payload", "raw_body_base64"], fields, "cus_1"))

    def test_a_role_that_may_not_read_payloads(self):
        self.kim()
        env, name = self.role()
        hook.psql(self.db.url, "\\set monitor %s\n" % name + hook.include("db/roles.sql"))
        self.assertEqual(self.fields(url=env["DATABASE_URL"])["kim_intent"], ("", "", "", ""))

    def test_times_are_local(self):
        def export(zone, form):
            return subprocess.check_output([hook.OPERATOR, "export", "--database", self.db.url, "--format", form], env=hook.environment(TZ=zone), text=True)

        self.event("acme", "winter", "t", {}, received_at="2026-01-03 23:30:00Z", processed_at=None)
        self.event("acme", "summer", "t", {}, received_at="2026-07-03 23:30:00Z", processed_at="2026-07-03 23:30:01Z")
        for zone, expected in (("UTC", ["2026-01-03T23:30:00Z", "", "2026-07-03T23:30:00Z", "2026-07-03T23:30:01Z"]),
                               ("Europe/Berlin", ["2026-01-04T00:30:00+01:00", "", "2026-07-04T01:30:00+02:00", "2026-07-04T01:30:01+02:00"]),
                               ("America/St_Johns", ["2026-01-03T20:00:00-03:30", "", "2026-07-03T21:00:00-02:30", "2026-07-03T21:00:01-02:30"])):
            rows = csv.DictReader(io.StringIO(export(zone, "csv")))
            self.assertEqual([row[name] for row in rows for name in ("received_at", "processed_at")], expected)
        self.assertIn('"2026-01-03T23:30:00Z"', export("Europe/Berlin", "jsonl"))
