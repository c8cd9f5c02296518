"""hookonce trigger sends what the provider would. test_sdk_oracles.py gives every sample to the SDKs."""
import hashlib
import json
import pathlib
import tempfile
import time
import unittest
import urllib.parse

import guides
import hook
import presets
from receiver import Receiver
from scheme_case import b64, mac


class Requests(unittest.TestCase):
    def trigger(self, provider, kind, *options):
        self.app = Receiver()
        self.addCleanup(self.app.close)
        code, _, err = presets.run("trigger", provider, kind, "--secret", "k", "--url", self.app.url + "/route", *options)
        self.assertEqual(code, 0, err)
        return self.app.requests[0]

    def test_an_id_replaces_a_flag_only_with_a_part_of_its_own(self):
        for given, expected in ("psp", ("psp", "true")), ("psp:CAPTURE:false", ("psp", "false")):
            item = json.loads(presets.run("trigger", "--print", "--id", given, "adyen", "CAPTURE")[1])["notificationItems"][0]["NotificationRequestItem"]
            self.assertEqual((item["pspReference"], item["success"]), expected)

    def test_an_id_fixes_the_time_only_if_a_repeat_would_be_a_new_event(self):
        """A handler that compares times would discard an old sample. Zoom's events are identified by their digest."""
        began = int(time.time())
        self.assertEqual(json.loads(self.trigger("zoom", "meeting.started", "--id", "a").body)["event_ts"], 1767225600000)
        self.assertGreaterEqual(json.loads(presets.run("trigger", "--print", "--id", "evt_1", "stripe", "invoice.paid")[1])["created"], began - 1)
        request = self.trigger("stripe", "invoice.paid", "--id", "evt_1")
        self.assertGreaterEqual(json.loads(request.body)["created"], began - 1)
        self.assertGreaterEqual(int(request.headers["Stripe-Signature"].split(",")[0][2:]), began - 1)
        self.assertGreaterEqual(json.loads(self.trigger("stripe", "invoice.paid").body)["created"], began - 1)
        self.assertGreaterEqual(json.loads(self.trigger("linear", "Issue", "--id", "a").body)["webhookTimestamp"] / 1000, began - 1)

    def test_the_lines_of_an_invoice_add_up(self):
        """Routes read the price from the first line."""
        def sample(provider, kind):
            return json.loads(presets.run("trigger", "--print", provider, kind)[1])
        kinds = [kind for kind in presets.run("trigger", "stripe")[1].split() if kind.startswith("invoice.")]
        self.assertIn("invoice.paid", kinds)
        for kind in kinds:
            invoice = sample("stripe", kind)["data"]["object"]
            line, = invoice["lines"]["data"]
            self.assertEqual((line["invoice"], line["currency"], line["amount"], line["pricing"]["price_details"]["price"]),
                             (invoice["id"], invoice["currency"], invoice["total"], "price_sample"), kind)
        for kind in "subscription_created", "payment_succeeded":
            invoice = sample("chargebee", kind)["content"]["invoice"]
            self.assertEqual([line["amount"] for line in invoice["line_items"]], [invoice["total"]], kind)
        order = sample("polar", "order.created")["data"]
        self.assertEqual([item["amount"] for item in order["items"]], [order["subtotal_amount"]])

    def test_further_headers(self):
        headers = self.trigger("shopify", "orders/paid").headers
        for name in "Hmac-Sha256", "Topic", "Webhook-Id", "Shop-Domain", "API-Version":
            self.assertEqual(len(headers.get_all("X-Shopify-" + name, [])), 1, name)

    def test_list_with_milliseconds_and_both_signatures(self):
        began = int(time.time())
        request = self.trigger("hubspot", "deal.creation")
        stamp = request.headers["X-HubSpot-Request-Timestamp"]
        self.assertTrue(began - 1 <= int(stamp) / 1000 <= time.time(), stamp)
        self.assertEqual(request.headers["X-HubSpot-Signature-v3"], b64(mac("k", b"POST%s/route%s%s" % (self.app.url.encode(), request.body, stamp.encode()))))
        self.assertEqual(request.headers["X-HubSpot-Signature"], hashlib.sha256(b"k" + request.body).hexdigest())
        self.assertEqual([event["subscriptionType"] for event in json.loads(request.body)], ["deal.creation"])

    def test_set(self):
        values = {"data.object.id": ("1042", "1042"), "data.object.amount_total": ("12345678901234567890123", 12345678901234567890123),
                  "data.object.currency": ("null", None), "data.object.new.text": ('a="b" {id} \u00e9', 'a="b" {id} \u00e9'), "data.object.new.zip": ("007", "007"),
                  "data.object.new.quoted": ('"42"', "42"), "data.object.new.empty": ("", ""), "data.object.new.two": ("1 2", "1 2"),
                  "body:data.object.new.lines": ('[{"n": 1}, {"n": 2}]', [{"n": 1, "paid": True}, {"n": 3, "paid": True}])}
        options = ["%s=%s" % (path, given) for path, (given, _) in values.items()] + ["data.object.new.lines.-1.n=3", "data.object.new.lines.paid=true"]
        request = self.trigger("stripe", "checkout.session.completed", *("--set=" + option for option in options))
        for path, (_, expected) in values.items():
            value = json.loads(request.body)
            for name in path.removeprefix("body:").split("."):
                value = value[name]
            self.assertEqual(value, expected, path)
        stamp, signature = (element.split("=")[1] for element in request.headers["Stripe-Signature"].split(",")[:2])
        self.assertEqual(signature, mac("k", b"%s.%s" % (stamp.encode(), request.body)).hex())

    def test_set_in_a_list_and_in_a_form(self):
        event, = json.loads(self.trigger("hubspot", "deal.creation", "--set", "portalId=7").body)
        self.assertEqual(event["portalId"], 7)
        form = urllib.parse.parse_qs(self.trigger("twilio", "call.completed", "--set", "To=+1 & 2", "--set", "a[b]=c").body.decode())
        self.assertEqual((form["To"], form["a[b]"], form["From"]), (["+1 & 2"], ["c"], ["+15550101"]))

    def test_set_names_its_mistakes(self):
        for options, message in ((["id"], "PATH=VALUE"), (["=1"], "empty path"), (["id.x=1"], "before x is not an object"), (["id=\udcff"], "UTF-8"),
                                 (["l=[1]", "l.1=2"], "no element 1"), (["l=[]", "l.a=2"], "list is empty"), (["a=1"] * 101, "at most 100")):
            code, out, err = presets.run("trigger", "--print", "stripe", "invoice.paid", *("--set=" + option for option in options))
            self.assertEqual((code, out), (2, ""), options)
            self.assertIn(message, err)

    def test_missing_sample_is_reported(self):
        self.assertEqual(presets.run("trigger", "--print", "stripe", "invoice.paid")[2], "")
        for provider, kind in ("stripe", "invoice.payed"), ("paddle", "subscription.typo"):
            code, out, err = presets.run("trigger", "--print", provider, kind)
            self.assertEqual((code, kind in out), (0, True))
            self.assertIn("no sample of %s for %s" % (kind, provider), err)

    def test_a_type_without_a_sample_keeps_the_envelope(self):
        event = json.loads(self.trigger("stripe", "invoice.upcoming", "--id", "evt_1").body)
        self.assertEqual((event["id"], event["type"], event["object"], event["data"]["object"]["object"]), ("evt_1", "invoice.upcoming", "event", "invoice"))
        form = urllib.parse.parse_qs(self.trigger("mailchimp", "cleaned").body.decode())
        self.assertEqual((form["type"], "data[email]" in form), (["cleaned"], True))

    def test_a_body_that_cannot_name_its_type_borrows_no_values(self):
        """A route that reads object_kind would take the event for a push."""
        event = json.loads(self.trigger("gitlab", "Wiki Page Hook", "--id", "a").body)
        self.assertEqual((event["project"], [name for name, value in event.items() if value]), ({}, ["sample"]))

    @hook.slow
    def test_every_provider_has_an_envelope(self):
        for row in json.loads(presets.run("providers", "--json")[1]):
            provider = row["provider"]
            kinds = presets.run("trigger", provider)[1].splitlines()
            sample, other = (presets.run("trigger", "--print", provider, kind)[1] for kind in (*kinds[:1], "~", "~")[:2])
            if kinds and sample.startswith("{"):
                with self.subTest(provider):
                    nested = {name: type(value) for name, value in json.loads(sample).items() if isinstance(value, (dict, list))}
                    self.assertEqual({name: type(json.loads(other).get(name)) for name in nested}, nested)

    def test_base_url(self):
        app = Receiver()
        self.addCleanup(app.close)
        for base, expected in (app.url + "/cgi-bin/hookonce.fcgi/", 0), ("https://", 3), (app.url + "/?a", 3):
            with tempfile.NamedTemporaryFile("w", buffering=1) as conf:
                conf.write("database = dbname=unused\nbase_url = %s\n[endpoint code]\npath = /code\nprovider = github\nsecret = k\n" % base)
                code, _, err = presets.run("trigger", "--config", conf.name, "github", "push")
            self.assertEqual(code, expected, err)
        self.assertEqual([request.path for request in app.requests], ["/cgi-bin/hookonce.fcgi/code"])

    def test_patterns_match_but_are_not_listed(self):
        self.assertNotIn("*", presets.run("trigger", "paddle")[1])
        body = self.trigger("paddle", "subscription.paused").body
        self.assertEqual(json.loads(body)["data"]["id"], "sub_sample")
        self.assertEqual(body.decode(), json.dumps(json.loads(body), separators=(",", ":")))

    def test_every_file_of_samples_belongs_to_a_preset(self):
        files = {path.stem for path in pathlib.Path(hook.ROOT, "src/command/send/samples").iterdir()}
        self.assertEqual(files - {row["provider"] for row in guides.providers()}, set())
