"""Guarantees 2 and 11: Przelewy24 repeats a notification until the shop has settled the payment. The route gets that repetition, as it
would directly, but a handler and a route with marks apply the payment once."""
import gateways
import hook
from forward_case import Forward
from sql_handlers import bind, note

PAYMENT = gateways.payment("przelewy24")
REFUND = {"orderId": 77, "sessionId": "1001", "refundsUuid": "r1", "merchantId": 11, "amount": 4321, "currency": "PLN", "status": 0}


class Repetitions(Forward):
    def setUp(self) -> None:
        super().setUp()
        self.configure()

    def configure(self, *keys: str, provider: str = "przelewy24") -> None:
        self.provider = provider
        self.write_conf(gateways.section(provider), "forward = " + self.app.url, *keys)

    def notify(self, word: str, fields: dict[str, object] = PAYMENT) -> None:
        variables, body = gateways.sign(self.provider, fields)
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/" + self.provider, **variables), body), 200, word)

    def wait(self, interval: str = "3 minutes") -> None:
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '{0}', last_delivery_at = last_delivery_at - interval '{0}';"
                    "UPDATE outbox SET published_at = published_at - interval '{0}', replayed_at = replayed_at - interval '{0}'"
                    .format(interval))

    def sent_for_repetition(self, fields: dict[str, object] = PAYMENT, after: str = "3 minutes") -> int:
        self.wait(after)
        self.notify("duplicate", fields)
        return len(self.dispatch())

    def deliver_first(self, fields: dict[str, object] = PAYMENT) -> None:
        self.notify("accepted", fields)
        self.assertEqual(len(self.dispatch()), 1)

    def test_the_route_gets_each_repetition_once(self) -> None:
        self.db.sql(note("paid") + bind("payment", "paid(jsonb)", "przelewy24"))
        self.deliver_first()
        for _ in range(2):
            self.assertEqual(self.sent_for_repetition(), 1)
            self.wait()
            self.assertEqual(self.dispatch(), [])
        self.assertEqual(len({(request.headers["Hookonce-Key"], request.body) for request in self.app.requests}), 1)
        self.assertEqual(self.db.counts("webhook_inbox", "notes", "outbox", "webhook_reviews"), [1, 1, 1, 0])

    def test_an_ordered_forward_gets_it_too(self) -> None:
        self.configure("order = body:sessionId")
        self.deliver_first()
        self.assertEqual(self.sent_for_repetition(), 1)

    def test_a_copy_that_crosses_the_forward_is_no_sign_of_a_failure(self) -> None:
        self.notify("accepted")
        self.assertEqual(self.sent_for_repetition(), 1, "the first attempt")
        self.assertEqual(self.sent_for_repetition(after="30 seconds"), 0)

    def test_a_confirmed_payment_is_not_sent_again(self) -> None:
        self.app.answer = lambda request: (200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"")
        self.deliver_first()
        self.assertEqual(self.sent_for_repetition(), 0)

    def test_a_marked_payment_stays_delivered(self) -> None:
        self.deliver_first()
        for statement in "BEGIN", "INSERT INTO hookonce_applied (message) SELECT id FROM outbox", "COMMIT":
            self.db.sql(statement)
        self.assertEqual((self.sent_for_repetition(), self.db.count("hookonce_attempts")), (0, 0))

    def test_a_skipped_forward_stays_skipped(self) -> None:
        self.notify("accepted")
        self.cli("forward", "skip", "--forward", "przelewy24", "--yes")
        self.assertEqual(self.sent_for_repetition(), 0)

    def test_a_skipped_repetition_is_not_sent_again(self) -> None:
        self.deliver_first()
        self.hold_retries()
        self.app.answer = lambda request: 500
        self.assertEqual(self.sent_for_repetition(), 1)
        self.cli("forward", "skip", "--state", "retrying", "--yes")
        self.wait()
        self.assertEqual((self.dispatch(), self.db.one("SELECT state FROM hookonce_forwards")), ([], "processed"))

    def test_a_refund_is_not_sent_again(self) -> None:
        self.deliver_first(REFUND)
        self.assertEqual(self.sent_for_repetition(REFUND), 0)

    def test_a_late_replay_is_not_sent(self) -> None:
        self.deliver_first()
        self.assertEqual(self.sent_for_repetition(after="25 hours"), 0)

    def test_another_gateways_retry_is_not_sent(self) -> None:
        self.configure(provider="robokassa")
        self.app.answer = lambda request: (200, {}, b"OK")
        self.deliver_first(gateways.payment("robokassa"))
        self.assertEqual(self.sent_for_repetition(gateways.payment("robokassa")), 0)

    def test_a_stopped_forward_stays_stopped(self) -> None:
        self.deliver_first()
        self.app.answer = lambda request: 410
        self.deliver_first({**PAYMENT, "orderId": 78})
        self.assertEqual(self.sent_for_repetition(), 0)
