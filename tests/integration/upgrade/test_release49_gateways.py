"""Guarantee 10 for the gateways whose content id had unsigned fields up to release 1.7.0: a retry of what an earlier release
has received is a duplicate."""
import shutil
import tempfile

import gateways
import hook
import releases

# The preset, changes to its payment, options for its signer, and unsigned fields. All but the first have another id now.
NOTIFICATIONS = (("liqpay", {}, {}, b""), ("liqpay", {}, {}, b"&lang=uk"), ("liqpay", {"status": "reversed"}, {}, b"&lang=uk"),
                 ("redsys", {"Ds_Response": "0190"}, {}, b"&Ds_Extra=1"), ("robokassa", {"Fee": "1.5"}, {}, b""))


class Retries:
    def setUp(self) -> None:
        self.old = releases.Release(self, self.release)
        self.db = releases.database(self, self.old.schema)
        self.env = hook.environment(self.db)
        self.spool = tempfile.mkdtemp(prefix="spool", dir="/var/tmp")
        self.addCleanup(shutil.rmtree, self.spool)
        self.requests = []
        for n, (name, changes, options, unsigned) in enumerate(self.notifications):
            variables, body = gateways.sign(name, gateways.payment(name, "100%d" % n, **changes), **options)
            self.requests.append((hook.variables(body + unsigned, path="/webhooks/" + name, **variables), body + unsigned))

    def configure(self, top: str = "", **options: str) -> None:
        self.write_conf(top, *map(gateways.section, ("liqpay", "redsys", "robokassa")), **options)

    def notify_old(self, word: str) -> None:
        for request in self.requests:
            self.assertAnswer(self.old.cgi(*request), 200, word)
        self.configure()
        self.hookonce("migrate")

    def notify(self, word: str) -> None:
        """The responder finds all requests waiting, so it tries a batch."""
        self.configure()
        self.assertEqual([answer.word for answer in self.responder().answers(self.requests)], [word] * len(self.requests))

    def assertStoredOnce(self) -> None:
        self.notify("duplicate")
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_variants", "webhook_reviews"), [len(self.requests), 0, 0])

    def spool_old(self) -> None:
        self.configure("spool = " + self.spool, database="host=%s dbname=none" % hook.NOWHERE)
        self.notify_old("spooled")

    def replay_spool(self) -> None:
        self.configure("spool = " + self.spool)
        self.drain_queue()

    def test_stored(self) -> None:
        self.configure()
        self.notify_old("ignored")
        self.assertStoredOnce()

    def test_purged(self) -> None:
        self.configure()
        self.notify_old("ignored")
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '40 days', processed_at = processed_at - interval '40 days'")
        self.hookonce("purge", "--payload", "30d")
        self.assertEqual(self.db.sql("SELECT DISTINCT payload FROM webhook_inbox"), [("{}",)])
        self.assertStoredOnce()

    def test_spooled(self) -> None:
        self.spool_old()
        self.replay_spool()
        self.assertStoredOnce()

    def test_a_retry_overtakes_the_spool(self) -> None:
        self.spool_old()
        self.notify("ignored")
        self.replay_spool()
        self.assertStoredOnce()


@hook.slow
class Release48(Retries, hook.Case):
    release, notifications = "v48", NOTIFICATIONS


@hook.slow
class Release49(Retries, hook.Case):
    release, notifications = "v49", (*NOTIFICATIONS, ("redsys", {}, {"version": "HMAC_SHA512_V1"}, b""))
