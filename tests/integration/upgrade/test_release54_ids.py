"""Guarantee 10 for the providers whose ids release 2.0.0 stored without the recipient: its events keep their ids and their keys."""
import copies
import hook
import releases


class Earlier:
    def setUp(self) -> None:
        super().setUp()
        self.old = releases.Release(self, "v54", self.app)
        self.db = releases.database(self, 54)
        self.endpoint()

    def expect_old(self, word: str, *requests: tuple[dict, bytes]) -> None:
        for request in requests:
            self.assertAnswer(self.old.cgi(*request), 200, word)

    def keys(self) -> list[str]:
        return [request.headers["Hookonce-Key"] for request in self.app.requests]

    def test_a_redelivery_on_both_schemas(self):
        self.expect_old("accepted", self.copy(0))
        self.expect("duplicate", self.copy(0, attempt=1))
        self.expect("accepted", self.copy(1))
        self.cli("migrate")
        self.expect("duplicate", self.copy(0, attempt=2), self.copy(1, attempt=1))
        self.expect_old("duplicate", self.copy(0, attempt=3))
        self.dispatch()
        self.assertEqual((self.ids(), len(set(self.keys())), self.db.count("webhook_reviews")), ([self.shared_id, self.id_of(1)], 2, 0))

    def test_a_spool_file_keeps_its_key(self):
        """The release has forwarded the event, whose receipt is then lost in a restore."""
        self.expect_old("accepted", self.copy(0))
        self.old.run("dispatch", "--drain")
        self.cli("migrate")
        self.db.empty("webhook_inbox", "outbox")
        self.endpoint(is_down=True)
        self.expect_old("spooled", self.copy(0))
        self.endpoint()
        self.drain_queue()
        self.expect("duplicate", self.copy(0, attempt=1))
        self.dispatch()
        self.assertEqual((self.ids(), self.keys()), ([self.shared_id], self.keys()[:1] * 2))

    def test_a_retry_and_another_copy_overtake_the_spool(self):
        self.cli("migrate")
        self.endpoint(is_down=True)
        self.expect_old("spooled", self.copy(0), self.copy(1))
        spool, self.spool = self.spool, "off"
        self.endpoint()
        self.expect("accepted", self.copy(0, attempt=1))
        self.spool = spool
        self.endpoint()
        self.drain_queue()
        self.expect("duplicate", self.copy(0), self.copy(1))
        self.assertEqual(len(self.ids()), 2)


@hook.slow
class Trello(Earlier, copies.Trello):
    pass


@hook.slow
class Slack(Earlier, copies.Slack):
    pass


@hook.slow
class PubSub(Earlier, copies.PubSub):
    pass


@hook.slow
class HubSpot(Earlier, copies.HubSpot):
    pass


@hook.slow
class DocuSign(Earlier, copies.DocuSign):
    pass
