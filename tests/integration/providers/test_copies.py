"""Guarantee 2 for what a provider sends under several ids, or under one id to several recipients."""
import concurrent.futures
import hashlib
import json

import copies
import hook
import presets
from copies import github, linear, shopify
from sql_handlers import bind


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


class EachRecipient:
    """What holds for every preset that has the line "recipient"."""

    def store_under_the_shared_id(self) -> None:
        self.expect("accepted", self.copy(0))
        self.dispatch()
        self.db.sql("UPDATE webhook_inbox SET event_id = '%s'" % self.shared_id)

    def test_each_gets_its_copy_once(self):
        self.expect("accepted", self.copy(0), self.copy(1))
        self.expect("duplicate", self.copy(0), self.copy(1, attempt=1), self.copy(0, attempt=2))
        self.assertEqual((self.ids(), self.db.count("webhook_reviews")), ([self.id_of(0), self.id_of(1)], 0))
        self.assertEqual(len({request.headers["Hookonce-Key"] for request in self.dispatch()}), 2)

    def test_a_receipt_under_the_shared_id_is_one_recipient_s(self):
        self.store_under_the_shared_id()
        self.expect("duplicate", self.copy(0), self.copy(0, attempt=1))
        self.expect("accepted", self.copy(1))
        self.expect("duplicate", self.copy(1, attempt=1))
        self.assertEqual((self.ids(), self.db.count("webhook_reviews")), ([self.shared_id, self.id_of(1)], 0))

    def test_the_same_in_a_batch(self):
        self.store_under_the_shared_id()
        answers = self.responder().answers([self.copy(0, attempt=1), self.copy(1), self.copy(0)])
        self.assertEqual([answer.word for answer in answers], ["duplicate", "accepted", "duplicate"])

    def test_the_retry_of_a_purged_receipt_under_the_shared_id(self):
        self.store_under_the_shared_id()
        self.purge_payloads()
        self.expect("duplicate", self.copy(0), self.copy(0, attempt=1))

    def test_an_own_id_decides_alone(self):
        self.endpoint("id = " + self.own_id)
        self.expect("accepted", self.copy(0))
        self.expect("duplicate", self.copy(1))

    def test_an_own_id_finds_both_kinds_of_receipt(self):
        self.store_under_the_shared_id()
        self.expect("accepted", self.copy(1))
        self.endpoint("id = %s + is:own" % self.own_id)
        self.expect("duplicate", self.copy(0, attempt=1), self.copy(1, attempt=1))
        self.assertEqual(self.ids(), [self.shared_id, self.id_of(1)])

    def test_spool(self):
        self.store_under_the_shared_id()
        self.endpoint(is_down=True)
        self.expect("spooled", self.copy(1), self.copy(0, attempt=1), self.copy(1, attempt=1))
        self.endpoint()
        self.drain_queue()
        self.assertEqual(self.ids(), [self.shared_id, self.id_of(1)])


class Trello(EachRecipient, copies.Trello):
    own_id = "body:action.id"

    def test_a_kept_event_under_the_shared_id_is_applied_by_its_retry(self):
        self.write_conf(presets.section("trello"), "mode = both")
        self.db.sql("CREATE FUNCTION note(event jsonb) RETURNS void LANGUAGE plpgsql AS 'BEGIN INSERT INTO notes VALUES (event); END';"
                    + bind("*", "note(jsonb)", "trello"))
        self.assertAnswer(hook.cgi(self.env, *self.copy(0)), 500)
        self.db.sql("UPDATE webhook_inbox SET event_id = 'a1'; CREATE TABLE notes (event jsonb)")
        self.expect("processed", self.copy(1), self.copy(0, attempt=1))
        self.assertEqual((self.ids(), self.db.count("notes")), (["a1", "a1:2"], 2))


class Slack(EachRecipient, copies.Slack):
    own_id = "body:event_id"

    def test_the_provider_s_id_finds_the_copies(self):
        self.expect("accepted", self.copy(0), self.copy(1))
        self.assertCountEqual([row["event_id"] for row in json.loads(self.cli("find", "Ev1", "--json"))], ["Ev1:1", "Ev1:2"])

    def test_a_digest_is_not_extended(self):
        self.event = lambda recipient, attempt: {"type": "app_rate_limited", "api_app_id": recipient}
        self.expect("accepted", self.copy(0))
        self.assertEqual(self.ids(), [hashlib.sha256(self.copy(0)[1]).hexdigest()])


class PubSub(EachRecipient, copies.PubSub):
    own_id = "body:message.messageId"


class HubSpot(EachRecipient, copies.HubSpot):
    own_id = "body:eventId"

    def test_a_receipt_under_the_previous_id_is_found_too(self):
        self.expect("accepted", self.copy(0))
        self.db.sql("UPDATE webhook_inbox SET event_id = '1:deal.propertyChange:2:3'")
        self.expect("duplicate", self.copy(0, attempt=1))
        self.expect("accepted", self.copy(1))


class DocuSign(EachRecipient, copies.DocuSign):
    own_id = "body:data.envelopeId"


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
