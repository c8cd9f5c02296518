"""Each preset's paths in related keep the events of one customer or object together. The events below have only the members that
matter, as the sources in the presets describe them."""
import functools
import itertools
import json
import pathlib
import unittest

import guides
import hook
import presets

FIXTURES = pathlib.Path(hook.TESTS, "data", "fixtures")


def stripe(**members):
    return {"data": {"object": members}}


def data(**members):
    return {"data": members}


def square(kind, **members):
    return {"data": {"id": "@" + kind, "object": {kind: members}}}


def razorpay(**entities):
    return {"payload": {name: {"entity": members} for name, members in entities.items()}}


# In each group, the first event is related to each of the others. A value with @ differs between two customers.
GROUPS = {
    "stripe": [
        [stripe(id="@cus"), stripe(id="@sub", customer="@cus", plan={"id": "price", "product": "prod"}), stripe(id="@cs", customer="@cus"),
         stripe(id="@vs", related_customer="@cus"),
         {"data": {"object": {"id": "@pm", "customer": None}, "previous_attributes": {"customer": "@cus"}}}],
        [stripe(id="@pi", customer=None), stripe(id="@ch", payment_intent="@pi"), stripe(id="@dp", charge="@ch", payment_intent="@pi"),
         stripe(id="@inpay", invoice="@in", payment={"payment_intent": "@pi"})],
        [stripe(id="@ch"), stripe(id="@re", charge="@ch"), stripe(id="@tr", source_transaction="@ch")],
        [stripe(id="@in"), stripe(id="@inpay", invoice="@in")],
        [stripe(id="@sub"), stripe(id="@cs", subscription="@sub")],
        [stripe(id="@seti", payment_method="@pm"), stripe(id="@cs", setup_intent="@seti"), stripe(id="@mandate", payment_method="@pm")],
        [stripe(id="@prod"), stripe(id="@price", product="@prod")],
        [stripe(id="@acct"), {"account": "@acct", **stripe(id="@po")}, stripe(id="@fee", account="@acct"), stripe(id="@tr", destination="@acct"),
         stripe(id="@sub", customer_account="@acct")],
        [stripe(id="@ich"), stripe(id="@ic", cardholder={"id": "@ich"}), stripe(id="@iauth", cardholder="@ich")],
        [stripe(id="@ipi"), stripe(id="@idp", transaction="@ipi")],
        [stripe(id="@fa"), stripe(id="@rc", financial_account="@fa")]],
    "paddle": [
        [data(id="@ctm"), data(id="@sub", customer_id="@ctm"), data(id="@add", customer_id="@ctm")],
        [data(id="@txn", customer_id=None, subscription_id="@sub"), data(id="@adj", transaction_id="@txn"), data(id="@sub")],
        [data(id="@pro"), data(id="@pri", product_id="@pro")]],
    "lemonsqueezy": [[data(id=name, attributes={"customer_id": "@1", "store_id": 7}) for name in ("@order", "@subscription")]],
    "chargebee": [
        [{"content": {"customer": {"id": "@c"}}},
         *({"content": {name: {"id": "@" + name, "customer_id": "@c"}}} for name in ("subscription", "invoice", "transaction", "credit_note"))],
        [{"content": {"subscription": {"id": "@s", "customer_id": "@child"}}},
         {"content": {"invoice": {"customer_id": "@parent", "subscription_id": "@s"}}}]],
    "revenuecat": [[{"event": {"app_user_id": "@anonymous", "original_transaction_id": "@t", "product_id": "monthly"}},
                    {"event": {"app_user_id": "@ada", "original_app_user_id": "@anonymous"}},
                    {"event": {"app_user_id": "@heir", "original_transaction_id": "@t"}}]],
    "paypal": [
        [{"resource": {"id": name, "supplementary_data": {"related_ids": {"order_id": "@o"}}}} for name in ("@authorization", "@capture")],
        [{"resource": {"id": name, "billing_agreement_id": "@I"}} for name in ("@sale1", "@sale2")]],
    "square": [
        [square("customer", id="@c"), *(square(kind, customer_id="@c") for kind in ("card", "subscription", "booking", "payment")),
         square("invoice", primary_recipient={"customer_id": "@c"})],
        [square("payment", id="@p", order_id="@o"), square("refund", payment_id="@p", order_id="@return"),
         *(square(kind, order_id="@o") for kind in ("invoice", "order_created", "order_updated", "order_fulfillment_updated"))],
        [square("refund", order_id="@return"), square("order_created", order_id="@return")],
        [square("booking", id="@b", customer_id="@c1"), square("booking", id="@b", customer_id="@c2")]],
    "razorpay": [
        [razorpay(payment={"id": "@pay", "order_id": "@order", "invoice_id": "@inv", "customer_id": "@cust"}),
         razorpay(refund={"id": "@rfnd"}, payment={"id": "@pay"}), razorpay(order={"id": "@order"}), razorpay(invoice={"id": "@inv"}),
         razorpay(invoice={"id": "@inv2", "customer_id": "@cust"}), razorpay(subscription={"id": "@sub", "customer_id": "@cust"})],
        *([razorpay(payment={"id": payment}, **{kind: {"id": "@1"}}) for payment in ("@pay1", "@pay2")]
          for kind in ("subscription", "payment_link", "qr_code", "virtual_account"))],
    "paystack": [[data(reference="@r", customer={"customer_code": "@CUS", "email": "@e"}), data(customer={"customer_code": "@CUS"}),
                  data(transaction_reference="@other", customer={"email": "@e"}), data(transaction_reference="@r")]],
    "shopify": [
        [{"id": "@order", "customer": {"id": "@c"}, "cart_token": "@cart", "location_id": 7}, {"id": "@c"}, {"id": "@cart"},
         {"id": "@refund", "order_id": "@order"}, {"id": "@return", "order": {"id": "@order"}}, {"order_edit": {"order_id": "@order"}},
         {"id": "@contract", "origin_order_id": "@order"}],
        *([{"id": "@1"}, {"id": "@2", member: "@1"}] for member in ("subscription_contract_id", "product_id", "collection_id", "inventory_item_id"))],
    "github": [[{"repository": {"id": "@1"}, "installation": {"id": 7}, kind: {"id": "@" + kind}} for kind in ("issue", "release")]],
    "gitlab": [[{"project": {"id": "@1"}, "object_kind": kind} for kind in ("push", "pipeline")]],
    "clerk": [
        [data(id="@user"), data(id="@sess", user_id="@user"), data(id="@mem", public_user_data={"user_id": "@user"}),
         data(id="@sub", payer={"user_id": "@user"})],
        [data(id="@org"), data(id="@inv", organization_id="@org"), data(id="@mem", organization={"id": "@org"}),
         data(id="@sub", payer={"organization_id": "@org"})],
        [data(id="@group", directory_id="@d"), data(directory_id="@d", user_id="@user")]],
    "slack": [[{"team_id": "T", "event": {"channel": "@C"}}, {"event": {"item": {"channel": "@C"}}}, {"channel_id": "@C"}]],
    "resend": [[data(email_id="@e", to=["@ada"], thread_id="@t"), data(email_id="@e"), data(email_id="@e2", to=["@ada"]), data(thread_id="@t")]],
}

# These concern objects that they do not name at any path, so an id of their own would let them overlap those objects' events.
ALONE = {
    "stripe": [{"object": "v2.core.event", "related_object": {"id": "sub"}}],
    "chargebee": [{"content": {"item_price": {"id": "monthly"}}}],
    "revenuecat": [{"event": {"id": "e", "transferred_from": ["a"], "transferred_to": ["b"]}}],
    "paypal": [{"resource": {"id": "refund", "links": [{"rel": "up", "href": "/v2/payments/captures/1"}]}}],
    "square": [{"data": {"id": "1", "object": {"inventory_counts": [{"catalog_object_id": "2"}]}}}],
    "github": [{"installation": {"id": 1}, "repositories": [{"id": 2}]}],
    "slack": [{"event": {"type": "channel_rename", "channel": {"id": "C"}}}],
}
SAMPLES_ALONE = {("paypal", "PAYMENT.CAPTURE.REFUNDED")}


@functools.cache
def paths():
    return {row["provider"]: row["related"].split() for row in guides.providers() if row["related"]}


def value_at(node, place):
    for step in place.removeprefix("body:").split("."):
        node = (dict(zip(map(str, itertools.count()), node)) if isinstance(node, list) else node if isinstance(node, dict) else {}).get(step)
    return None if node in (None, "") or isinstance(node, (dict, list)) else str(node)


def ids(provider, event, without=None):
    return {value_at(event, place) for place in paths()[provider] if place != without} - {None}


def are_related(provider, group, without=None):
    return all(ids(provider, group[0], without) & ids(provider, other, without) for other in group[1:])


class Paths(unittest.TestCase):
    def test_one_customers_events_share_an_id(self):
        self.assertEqual(set(GROUPS), set(paths()))
        self.assertEqual([(name, group) for name in GROUPS for group in GROUPS[name] if not are_related(name, group)], [])

    def test_every_path_is_needed(self):
        """Each path costs time for every event."""
        self.assertEqual([(name, place) for name in GROUPS for place in paths()[name]
                          if all(are_related(name, group, place) for group in GROUPS[name])], [])

    def test_two_customers_share_none(self):
        for name, groups in GROUPS.items():
            found = {value for group in groups for event in group for value in ids(name, event)}
            self.assertEqual([value for value in found if not value.startswith("@")], [], name)

    def test_events_that_go_alone(self):
        self.assertEqual([(name, event) for name in ALONE for event in ALONE[name] if ids(name, event)], [])

    def test_stripes_scenario_in_each_api_version(self):
        for version in "2020-08-27", "2023-10-16", "2025-03-31.basil":
            found = [ids("stripe", json.loads(path.read_text())) for path in sorted((FIXTURES / version).iterdir())]
            self.assertEqual(len(found), 16)
            self.assertTrue(set.intersection(*found[:9]), "one invoice, its subscription and its refunds")

    @hook.slow
    def test_shipped_samples(self):
        alone = set()
        for name in paths():
            for kind in presets.run("trigger", name)[1].splitlines():
                if not ids(name, json.loads(presets.run("trigger", "--print", name, kind)[1])):
                    alone.add((name, kind))
        self.assertEqual(alone, SAMPLES_ALONE)


class Command(unittest.TestCase):
    def test_providers_says_which_events_are_related(self):
        self.assertRegex(presets.run("providers", "github")[1], r"\nRelated: +Events about one repository\.\n.*\n +body:repository\.id\n")

    def test_a_provider_that_waits_for_each_response_has_no_paths(self):
        for name in "adyen", "polar", "telegram", "woocommerce":
            self.assertRegex(presets.run("providers", name)[1], r"\nRelated: +All events")
