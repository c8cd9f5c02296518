"""Guarantee 2 for what a provider sends under several ids, or under one id to several recipients."""
import concurrent.futures

import copies
import hook
from copies import github, linear, shopify


class Linear(copies.Case):
    provider = "linear"

    def test_a_replay_under_another_header(self):
        """The route cannot reject it, because its forward would have a fresh time."""
        self.expect("accepted", linear("d1"))
        self.expect("duplicate", linear("d1"), linear("d2"), linear("d1", sent=1767225660000))
        self.expect("accepted", linear("d3", n=2))
        self.assertEqual(sorted(request.headers["Linear-Delivery"] for request in self.dispatch()), ["d1", "d3"])
        self.assertEqual(self.db.count("webhook_reviews"), 0)


class GitHub(copies.Case):
    provider = "github"

    def test_each_installation_gets_its_copy(self):
        recipients = github("d1", 301), github("d1"), github("d1", 402)
        for keys in (), ("id = for push use body:after",):
            for order in recipients, recipients[::-1], recipients[1:] + recipients[:1]:
                self.db.empty("webhook_inbox", "outbox")
                self.endpoint(*keys)
                self.expect("accepted", *order)
                self.expect("duplicate", *order)
                self.assertEqual(self.ids(), ["d1", "d1:301", "d1:402"])
                self.assertEqual([request.headers["X-GitHub-Delivery"] for request in self.dispatch()], ["d1"] * 3)
                self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, 0])

    def test_the_body_decides_nothing_else(self):
        self.expect("accepted", github("d1"), github("d2", 301))
        self.expect("duplicate", github("d1", organization="o"), github("d2", 301, organization="o"))

    def test_a_purged_copy_hides_no_other(self):
        self.expect("accepted", github("d1"))
        self.purge_payloads()
        self.expect("accepted", github("d1", 301))
        self.endpoint("id = for push use body:after")
        self.expect("accepted", github("d1", 402))

    def test_an_own_id_finds_a_receipt_that_was_stored_without_its_installation(self):
        self.expect("accepted", github("d1", 301))
        self.db.sql("UPDATE webhook_inbox SET event_id = 'd1'")
        self.endpoint("id = body:action")
        self.expect("duplicate", github("d1", 301))
        self.assertEqual(self.ids(), ["d1"])

    def test_an_unusable_installation_is_left_out(self):
        for n, installation in enumerate(("a\nb", "x" * 300, {"a": 1}, True)):
            self.expect("accepted", github("d%d" % n, installation))
        self.assertEqual(self.ids(), ["d0", "d1", "d2", "d3"])

    def test_spool(self):
        self.endpoint(is_down=True)
        self.expect("spooled", *[github("d1"), github("d1", 301), github("d1", 402)] * 2)
        self.endpoint()
        self.drain_queue()
        self.assertEqual(self.ids(), ["d1", "d1:301", "d1:402"])

    @hook.slow
    def test_a_body_with_too_many_values(self):
        values = [0] * 1000001
        self.expect("accepted", github("d1"), github("d1", 301, values=values))


class Shopify(copies.Case):
    provider = "shopify"

    def test_two_subscriptions(self):
        for keys in (), ("context = off",), ("id = for products/* use body:id",):
            self.db.empty("webhook_inbox", "outbox", "hookonce_signatures")
            self.endpoint(*keys)
            self.expect("accepted", shopify("w1"))
            self.expect("duplicate", shopify("w2"), shopify("w1"), shopify("w2"))
            self.assertEqual((self.receipts(), self.sent()), ([("w1", "orders/create", "4")], ["w1"]))

    def test_what_is_no_copy(self):
        """Another change of the same action, another topic, another action, another app, and requests without an event id."""
        self.endpoint("secret = other")
        self.expect("accepted", shopify("w1"), shopify("w2", id=2), shopify("w3", topic="orders/paid"), shopify("w4", event="later"),
                    shopify("w5", secret="other"), *(shopify(webhook, event=event) for webhook, event in zip("abcd", ("", "", None, None))))

    def test_each_query_is_a_recipient(self):
        def to(query, webhook):
            variables, body = shopify(webhook)
            return {**variables, "QUERY_STRING": query}, body
        self.expect("accepted", to("job=a", "w1"), to("job=b", "w2"))
        self.expect("duplicate", to("job=a", "w3"), to("job=c", "w2"))
        self.assertEqual(self.sent(), ["w1", "w2"])

    def test_other_endpoints_do_not_count(self):
        self.endpoint("[endpoint other]\npath = /other\nprovider = shopify\nsecret = k")
        variables, body = shopify("w1")
        self.expect("ignored", ({**variables, "PATH_INFO": "/other"}, body))
        self.expect("accepted", shopify("w2"))
        self.assertEqual(self.ids(), ["w1", "w2"])

    def test_an_equal_webhook_id_whatever_the_body(self):
        self.expect("accepted", shopify("w1"), shopify("w3", note="c"))
        self.expect("duplicate", shopify("w2"), shopify("w1", note="a"), shopify("w2", note="b"), shopify("w2", event=None, note="d"),
                    shopify("w2", note="c"), shopify("w3"))
        self.assertEqual(self.receipts(), [("w1", "orders/create", "6"), ("w3", "orders/create", "2")])

    def test_an_own_id_decides_alone(self):
        self.endpoint("id = header:X-Shopify-Webhook-Id")
        self.expect("accepted", shopify("w1"), shopify("w2"))

    def test_a_copy_of_what_the_first_release_has_stored(self):
        self.expect("accepted", shopify("w1"))
        self.db.sql("UPDATE webhook_inbox SET event_id = 'e:orders/create'")
        self.expect("duplicate", shopify("w1"), shopify("w2"))

    def test_spool(self):
        self.endpoint(is_down=True)
        self.expect("spooled", shopify("w1"), shopify("w2"))
        self.endpoint()
        self.drain_queue()
        self.assertEqual(self.receipts(), [("w1", "orders/create", "2")])

    def test_the_first_copy_fails(self):
        """The second is stored under the first's id, which resolves that failure."""
        self.endpoint("spool = off")
        self.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT broken CHECK (false)")
        self.assertEqual(hook.cgi(self.env, *shopify("w1")).status, 500)
        self.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT broken")
        self.expect("accepted", shopify("w2"))
        self.expect("duplicate", shopify("w1"))
        self.assertEqual((self.sent(), self.db.counts("webhook_failures", "webhook_open_failures")), (["w1"], [1, 0]))

    def test_a_later_copy_fails(self):
        """It fails before it is known as a copy, once before its retry and once after that."""
        self.endpoint("spool = off")
        self.expect("accepted", shopify("w1"))
        for _ in range(2):
            self.db.sql("DELETE FROM webhook_failures; ALTER TABLE hookonce_signatures ADD CONSTRAINT broken CHECK (false) NOT VALID")
            self.assertEqual(hook.cgi(self.env, *shopify("w2")).status, 500)
            self.db.sql("ALTER TABLE hookonce_signatures DROP CONSTRAINT broken")
            self.cli("rejected")  # writes the buffered failure
            if self.db.count("hookonce_signatures") == 1:
                self.expect("duplicate", shopify("w2"))
            self.assertEqual(self.db.counts("webhook_failures", "webhook_open_failures"), [1, 0])

    @hook.long
    def test_concurrent_and_batched(self):
        many, one = self.responder(4), self.responder()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for n in range(12):
                requests = [shopify("w%d-%d" % (n, i), id=[n, i % 2]) for i in range(8)]
                answers = one.answers(requests) if n % 3 == 2 else pool.map(lambda r: many.request(*r), requests)
                self.assertEqual(sorted(answer.word for answer in answers), ["accepted"] * 2 + ["duplicate"] * 6)
        self.assertEqual(len(self.forwards()), 24)
