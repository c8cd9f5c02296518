"""Guarantees 1 and 10 for the gateways whose ids were coarser in release 1.6.0: a retry of what that release has received is a
duplicate, and a later notification with the same previous id is forwarded."""
import shutil
import tempfile

import gateways
import hook
import receiver
import releases

NAMES = ("liqpay", "midtrans", "payu", "redsys", "robokassa", "skrill")
FIRST, LATER = 0, 1


class PreviousIds(hook.Case):
    """The current responder stands in for the release, with each preset's previous_id as its id."""
    own_keys = ""
    text = 'Żółć "/\\'

    def old_keys(self, name: str) -> str:
        self.write_conf(gateways.section(name))
        lines = [line for line in self.hookonce("config").stdout.splitlines(True) if line.startswith("previous_id")]
        return "".join(line + line.removeprefix("previous_") for line in lines)

    def deliver_old(self, variables: dict[str, str], body: bytes) -> hook.Answer:
        return hook.cgi(self.env, variables, body)

    def upgrade(self) -> None:
        """The stand-in has the current schema."""

    def setUp(self) -> None:
        super().setUp()
        self.shop = receiver.Receiver()
        self.addCleanup(self.shop.close)
        self.spool = tempfile.mkdtemp(prefix="spool", dir="/var/tmp")
        self.addCleanup(shutil.rmtree, self.spool)

    def configure(self, old: bool = False, spool: bool = False, **options: str) -> None:
        sections = ["%s%sforward = %s\nsuccess_text = *" % (gateways.section(name), self.old_keys(name) if old else self.own_keys, self.shop.url) for name in NAMES]
        self.write_conf("spool = " + self.spool if spool else "", *sections, **options)

    def requests(self, which: int) -> list[tuple[dict[str, str], bytes]]:
        signed = {name: gateways.sign(name, gateways.payment(name, text=self.text, **gateways.SIMILAR[name][which])) for name in NAMES}
        return [(hook.variables(body, path="/webhooks/" + name, **variables), body) for name, (variables, body) in signed.items()]

    def notify_old(self, which: int, word: str, is_last: bool = True) -> None:
        self.configure(old=True, **({"spool": True, "database": "host=%s dbname=none" % hook.NOWHERE} if word == "spooled" else {}))
        for request in self.requests(which):
            self.assertAnswer(self.deliver_old(*request), 200, word)
        if is_last:
            self.upgrade()

    def notify(self, which: int, word: str) -> None:
        """The responder finds all requests waiting, so it tries a batch. It does not replay the spool."""
        self.configure()
        self.assertEqual([answer.word for answer in self.responder().answers(self.requests(which))], [word] * len(NAMES))

    def drain(self) -> None:
        self.configure(spool=True)
        self.drain_queue()

    def check(self, later: str = "accepted") -> None:
        self.notify(FIRST, "duplicate")
        self.notify(LATER, later)
        self.notify(LATER, "duplicate")
        self.drain()
        self.assertCountEqual([got.body for got in self.shop.requests], [body for _, body in self.requests(FIRST) + self.requests(LATER)])
        self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, 0])

    def test_stored(self) -> None:
        self.notify_old(FIRST, "accepted")
        self.check()

    def test_purged(self) -> None:
        self.notify_old(FIRST, "accepted")
        self.drain()
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '40 days', processed_at = processed_at - interval '40 days'")
        self.hookonce("purge", "--payload", "30d")
        self.assertEqual(self.db.sql("SELECT DISTINCT payload FROM webhook_inbox"), [("{}",)])
        self.check()

    def test_own_id(self) -> None:
        self.own_keys = "id = body:mb_transaction_id\nid = digest\n"
        self.test_stored()

    def test_own_id_in_a_batch(self) -> None:
        """In mode async, even the first event of a type may join a batch."""
        self.own_keys = "id = body:mb_transaction_id\nid = digest\nmode = async\n"
        self.test_stored()

    def test_own_id_and_purged(self) -> None:
        self.own_keys = "id = body:mb_transaction_id\nid = digest\n"
        self.test_purged()

    def test_own_previous_id(self) -> None:
        self.own_keys = "previous_id = body:mb_transaction_id\n"
        self.test_stored()

    def keep_variants(self) -> None:
        self.notify_old(FIRST, "accepted", is_last=False)
        self.notify_old(LATER, "duplicate")

    def apply_variants(self) -> None:
        for (variant,) in self.db.sql("SELECT id FROM webhook_variants"):
            self.hookonce("variants", "apply", variant, "--yes")

    def check_variants(self) -> None:
        self.notify(LATER, "duplicate")
        self.drain()
        self.assertCountEqual([got.body for got in self.shop.requests], [body for _, body in self.requests(FIRST) + self.requests(LATER)])
        self.assertEqual(self.db.sql("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL"), [])

    def test_a_variant_is_applied_and_then_retried(self) -> None:
        self.keep_variants()
        self.apply_variants()
        self.check_variants()

    def test_a_variant_is_retried_and_then_applied(self) -> None:
        self.keep_variants()
        self.notify(LATER, "accepted")
        self.apply_variants()
        self.check_variants()

    def test_erased_without_a_digest(self) -> None:
        self.text = "ann@example.org M\ufffdller"
        self.notify_old(FIRST, "accepted")
        self.drain()
        self.hookonce("erase", "ann@example.org", "--yes")
        self.assertEqual(self.db.sql("SELECT length(purged_digest) FROM webhook_inbox"), [("0",)] * len(NAMES))
        self.notify(FIRST, "duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_reviews"), [len(NAMES)] * 2)

    def test_spooled(self) -> None:
        """The first notification keeps its id, and with it the key of its forward."""
        self.notify_old(FIRST, "spooled", is_last=False)
        self.notify_old(LATER, "spooled")
        self.drain()
        self.assertIn(("11:1001:4321:EUR:2",), self.db.sql("SELECT event_id FROM webhook_inbox"))
        self.check(later="duplicate")

    def test_a_retry_overtakes_the_spool(self) -> None:
        self.notify_old(FIRST, "spooled")
        self.notify(FIRST, "accepted")
        self.drain()
        self.assertEqual(self.db.sql("SELECT deliveries FROM webhook_inbox"), [("2",)] * len(NAMES))
        self.check()


@hook.slow
class Released(PreviousIds):
    def old_keys(self, name: str) -> str:
        return ""

    def deliver_old(self, variables: dict[str, str], body: bytes) -> hook.Answer:
        return self.old.cgi(variables, body)

    def upgrade(self) -> None:
        self.configure()
        self.hookonce("migrate")

    def setUp(self) -> None:
        super().setUp()
        self.db, self.old = releases.database(self, 48), releases.Release(self, "v48")
