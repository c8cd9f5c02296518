"""Guarantee 10 for the providers whose duplicates release 1.11.0 judged differently: its events keep their ids and their keys."""
import copies
import hook
import releases
from copies import github, linear, shopify


class Earlier:
    """first is a request whose id was d1. retry repeats it, and other is another event."""

    def setUp(self):
        super().setUp()
        self.db, self.old = releases.database(self, 50), releases.Release(self, "v50-1.11.0", self.app)
        self.endpoint()

    def expect_old(self, word, *requests):
        for request in requests:
            self.assertAnswer(self.old.cgi(*request), 200, word)

    def store_old(self, *requests):
        self.expect_old("accepted", *requests)
        self.cli("migrate")

    def spool_old(self, *requests):
        self.endpoint(is_down=True)
        self.expect_old("spooled", *requests)
        self.endpoint()
        self.cli("migrate")

    def keys(self):
        return [request.headers["Hookonce-Key"] for request in self.app.requests]

    def test_a_redelivery(self):
        self.store_old(self.first)
        self.expect("duplicate", self.first, self.retry)
        self.expect("accepted", self.other)
        self.purge_payloads()
        self.expect("duplicate", self.first, self.retry, self.other)
        self.assertEqual((len(self.keys()), self.db.count("webhook_reviews")), (2, 0))

    def test_with_an_id_line(self):
        self.store_old(self.first)
        for line in self.id_lines:
            self.endpoint(line)
            self.expect("duplicate", self.first)

    def test_a_spool_file_keeps_its_key(self):
        """The release has forwarded the event, whose receipt is then lost in a restore."""
        self.expect_old("accepted", self.first)
        self.old.run("dispatch", "--drain")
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
        self.store_old(self.first)
        self.expect("duplicate", github("d1", 301, sender="renamed"))

    def test_a_purged_event_hides_no_other_copy(self):
        self.store_old(self.first)
        self.purge_payloads()
        self.expect("accepted", self.other)

    def test_a_copy_that_an_operator_has_applied(self):
        self.expect_old("accepted", self.first)
        self.expect_old("duplicate", self.other)
        self.cli("migrate")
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
        self.store_old(self.first, shopify("d2"))
        self.expect("duplicate", self.first, shopify("d2"))
        self.assertEqual([row[2] for row in self.receipts()], ["2", "2"])
