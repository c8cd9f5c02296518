"""Guarantee 10 for the providers whose duplicates release 1.11.0 judged differently: its events keep their ids and their keys."""
import subprocess

import copies
import hook
import releases
from copies import github, linear, shopify


class Earlier:
    """first is a request whose id was d1. retry repeats it, and other is another event."""

    def setUp(self):
        super().setUp()
        self.old = releases.released("v50-1.11.0")
        if isinstance(self.old, str):
            self.skipTest(self.old)

    def expect_old(self, word, *requests):
        self.expect(word, *requests, program=self.old.responder)

    def spool_old(self, *requests):
        self.endpoint(is_down=True)
        self.expect_old("spooled", *requests)
        self.endpoint()

    def keys(self):
        return [request.headers["Hookonce-Key"] for request in self.app.requests]

    def test_a_redelivery(self):
        self.expect_old("accepted", self.first)
        self.expect("duplicate", self.first, self.retry)
        self.expect("accepted", self.other)
        self.purge_payloads()
        self.expect("duplicate", self.first, self.retry, self.other)
        self.assertEqual((len(self.keys()), self.db.count("webhook_reviews")), (2, 0))

    def test_with_an_id_line(self):
        self.expect_old("accepted", self.first)
        for line in self.id_lines:
            self.endpoint(line)
            self.expect("duplicate", self.first)

    def test_a_spool_file_keeps_its_key(self):
        """The release has forwarded the event, whose receipt is then lost in a restore."""
        self.db = releases.database(self, 50)
        self.endpoint()
        self.expect_old("accepted", self.first)
        subprocess.run([self.old.operator, "dispatch", "--drain"], env=self.env, check=True, capture_output=True, timeout=hook.PATIENCE)
        self.cli("migrate")
        self.db.empty("webhook_inbox", "outbox")
        self.spool_old(self.first)
        self.drain_queue()
        self.expect("duplicate", self.retry)
        self.dispatch()
        self.assertEqual((self.ids(), self.keys()), (["d1"], self.keys()[:1] * 2))

    def test_a_retry_overtakes_a_spool_file(self):
        self.spool_old(self.first)
        self.write_conf("[endpoint in]\npath = /in\nsecret = k\nforward = app\nspool = off\nprovider = " + self.provider, self.sink("app"))
        self.expect("accepted", self.retry)
        self.endpoint()
        self.drain_queue()
        self.assertEqual([row[2] for row in self.receipts()], ["2"])


@hook.slow
class Linear(Earlier, copies.Case):
    provider, id_lines = "linear", ["id = content"]
    first, retry, other = linear("d1"), linear("d1", sent=1767225660000), linear("d2", n=2)


@hook.slow
class GitHub(Earlier, copies.Case):
    provider, id_lines = "github", ["id = for push use body:after", "id = body:action"]
    first, retry, other = github("d1", 301), github("d1", 301), github("d1", 402)

    def test_a_redelivery_with_another_body(self):
        self.expect_old("accepted", self.first)
        self.expect("duplicate", github("d1", 301, sender="renamed"))

    def test_a_purged_event_hides_no_other_copy(self):
        self.expect_old("accepted", self.first)
        self.purge_payloads()
        self.expect("accepted", self.other)

    def test_a_copy_that_an_operator_has_applied(self):
        self.expect_old("accepted", self.first)
        self.expect_old("duplicate", self.other)
        (variant,), = self.db.sql("SELECT id FROM webhook_variants")
        self.cli("variants", "apply", variant, "--yes")
        for keys in (), self.id_lines[:1], self.id_lines[1:]:
            self.endpoint(*keys)
            self.expect("duplicate", self.first, self.other)
        self.assertEqual(len(self.ids()), 2)

    def test_both_copies_in_the_spool(self):
        self.spool_old(self.first, self.other, self.first, self.other)
        self.drain_queue()
        self.assertEqual((self.ids(), len(self.keys())), (["d1", "d1:402"], 2))


@hook.slow
class Shopify(Earlier, copies.Case):
    provider, id_lines = "shopify", ["id = for products/* use body:id"]
    first, retry, other = shopify("d1"), shopify("d1", note="changed"), shopify("d2", id=2)

    def test_both_copies_were_stored(self):
        self.expect_old("accepted", self.first, shopify("d2"))
        self.expect("duplicate", self.first, shopify("d2"))
        self.assertEqual([row[2] for row in self.receipts()], ["2", "2"])
