"""No action repeats an effect without saying so and asking, on the command line and in the dashboard."""
import csv
import io
import json
import shlex
import subprocess
import threading

import hook
import postgres
from action_case import ActionCase
from dashboard_case import Forms, Page
from receiver import Handler, Route

Response = tuple[int, dict[str, str], bytes]


def confirm(request: Handler) -> Response:
    return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"booked"


def succeed(request: Handler) -> Response:
    return 200, {}, b"ok"


def fail(request: Handler) -> Response:
    return 500, {}, b"down"


class Case(ActionCase):
    """The endpoint shop forwards to the sink app."""

    def setUp(self) -> None:
        super().setUp()
        self.app = Route(confirm)
        self.addCleanup(self.app.close)
        self.hold_retries()
        self.forward()

    def forward(self, keys: str = "", path: str = "/app", endpoint: str = "") -> None:
        self.write_conf("page_operators = anna", hook.ENDPOINT.replace("billing]", "shop]"), endpoint, "forward = app",
                        "[forward app]\nurl = %s%s" % (self.app.url, path), keys)

    def receive(self, name: str, event_type: str = "order.paid") -> None:
        self.assertAnswer(self.cgi(hook.event(name, event_type, {"id": name})), 200)

    def send(self, answer=confirm) -> list[str]:
        """Returns the events that one drain sends."""
        before, self.app.answer = len(self.app.requests), answer
        self.drain_queue()
        return sorted(request.headers["Hookonce-Event-Id"] for request in self.app.requests[before:])

    def buttons(self, to: str) -> dict[str, dict[str, str]]:
        return dict(Forms(self.ask(to).body.decode()).buttons)

    def question(self, form: dict[str, str]) -> tuple[str, dict[str, str]]:
        """Posts a form that must ask first. Returns the page's text, and the form of its button Confirm."""
        answer = self.post(**form)
        self.assertEqual(answer.status, 409, answer)
        body = answer.body.decode()
        return " ".join(filter(None, Page(body).texts)), dict(Forms(body).buttons)["Confirm"]

    def key(self, name: str) -> str:
        return self.db.one("SELECT idempotency_key FROM outbox WHERE source_event_id = '%s' AND sink = 'app'" % name)


class SkippedReplay(Case):
    DELIVERY = """SELECT published_at, delivered_to, skipped_at, skipped_sinks, superseded, last_error, confirmed_at, replay, attempts,
                         response_status, response_ms, response, (SELECT at FROM hookonce_applied WHERE message = id)
                    FROM outbox WHERE source_event_id = 'evt_1'"""

    def setUp(self) -> None:
        super().setUp()
        self.receive("evt_1")
        self.send()

    def replay_in_vain(self) -> None:
        self.cli("replay", "evt_1", "--yes")
        self.assertEqual(self.send(fail), ["evt_1"])

    def assertDelivered(self) -> None:
        listed = json.loads(self.cli("list", "--state", "processed", "--json")[0])
        self.assertIn("evt_1", [row["event_id"] for row in listed])
        exported = {row["event_id"]: row["state"] for row in csv.DictReader(io.StringIO(self.cli("export", "--format", "csv")[0]))}
        self.assertEqual(exported["evt_1"], "processed")
        self.assertIn(self.key("evt_1"), self.cli("forward", "list", "--state", "delivered", "--json")[0])
        self.assertEqual(json.loads(self.cli("forward", "list", "--state", "skipped", "--json")[0]), [])
        self.assertEqual(self.db.count("hookonce_queue"), 0)

    def test_every_skip_brings_the_delivery_back(self) -> None:
        self.cli("replay", "evt_1", "--yes")  # so that the key to bring back is not the first one
        self.send()
        delivery, key = self.db.sql(self.DELIVERY), self.app.requests[-1].headers["Hookonce-Key"]
        for skip in ("skip", "evt_1"), ("forward", "skip", self.key("evt_1")), ("forward", "skip", "--forward", "app"):
            self.replay_in_vain()
            self.cli(*skip, "--note", "not needed", "--yes")
            self.assertEqual(self.db.sql(self.DELIVERY), delivery)
            self.assertDelivered()
        self.assertEqual(self.db.one("SELECT attempts FROM hookonce_forwards"), str(len(self.app.requests)))
        self.cli("forward", "replay", self.key("evt_1"), "--yes")
        self.assertEqual((self.send(), self.app.requests[-1].headers["Hookonce-Key"]), (["evt_1"], key))

    def test_sending_it_again_warns_and_asks(self) -> None:
        self.replay_in_vain()
        self.cli("skip", "evt_1", "--note", "not needed", "--yes")
        buttons = self.buttons("event?id=evt_1")
        self.assertNotIn("Send anyway", buttons)
        self.assertIn("is doubled", self.question({**buttons["Replay event"], "note": "again"})[0])
        self.cli("retry", "--ignored", "evt_1", "--yes")
        self.assertEqual(self.send(), [])
        self.assertEqual(self.cli("show", "evt_1")[0].count("confirmed its commit"), 1)

    def test_a_mark_comes_back(self) -> None:
        session = postgres.Connection(self.db.url)
        for sql in "BEGIN", "SELECT hookonce_once('app', 'evt_1')", "COMMIT":
            session.run(sql)
        marks = self.db.sql("TABLE hookonce_applied")
        self.replay_in_vain()
        self.cli("skip", "evt_1", "--note", "not needed", "--yes")
        self.assertEqual(self.db.sql("TABLE hookonce_applied"), marks)
        self.cli("forward", "replay", self.key("evt_1"), "--yes")
        self.assertEqual(self.send(), [])

    def test_a_superseded_replay(self) -> None:
        self.forward("order = all\nlatest = on")
        self.db.sql("DELETE FROM webhook_inbox")
        self.receive("evt_1")
        self.send()
        self.replay_in_vain()
        self.receive("evt_2")
        self.assertEqual(self.send(), ["evt_2"])
        self.assertDelivered()

    def test_a_redacted_replay(self) -> None:
        self.replay_in_vain()
        self.db.sql("UPDATE outbox SET redacted = true")
        self.assertDelivered()
        self.assertEqual(self.db.sql("SELECT response, (SELECT count(*) FROM hookonce_attempts) FROM outbox"), [("", "0")])

    def test_a_replay_that_was_under_way_shows_in_the_timeline(self) -> None:
        skipped = threading.Event()
        self.addCleanup(skipped.set)
        self.app.answer = lambda request: (200, {}, b"booked twice" if skipped.wait(hook.PATIENCE) else b"")
        self.forward("once = off")
        self.cli("replay", "evt_1", "--yes")
        with subprocess.Popen([hook.OPERATOR, "dispatch", "--drain"], env=self.env, stderr=subprocess.DEVNULL):
            hook.wait_for(lambda: len(self.app.requests) == 2)
            self.cli("forward", "skip", self.key("evt_1"), "--yes")
            skipped.set()
        self.assertDelivered()
        self.assertIn("booked twice", self.cli("show", "evt_1")[0])

    def test_a_handler_keeps_its_outcome(self) -> None:
        self.db.sql("CREATE TABLE orders (id text PRIMARY KEY);"
                    "CREATE FUNCTION book(e jsonb) RETURNS void LANGUAGE sql AS $$ INSERT INTO orders VALUES (e ->> 'id') $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'order.booked', 'book(jsonb)')")
        self.receive("evt_2", "order.booked")
        self.send()
        outcome = "SELECT outcome, processed_at, last_error FROM webhook_inbox WHERE event_id = 'evt_2'"
        before, steps = self.db.sql(outcome), self.page("event?id=evt_2").texts.count("processed")
        self.cli("replay", "evt_2", "--handler-only", "--yes")
        self.send()
        self.cli("skip", "evt_2", "--note", "booked already", "--yes")
        self.assertEqual(self.db.sql(outcome), before)
        self.assertEqual(self.page("event?id=evt_2").texts.count("processed"), steps)
        self.cli("retry", "--ignored", "evt_2", "--yes", code=1)

    def test_the_migration_corrects_a_replay_that_is_already_skipped(self) -> None:
        delivery = self.db.sql(self.DELIVERY)
        self.receive("evt_never")
        self.db.sql("DROP FUNCTION hookonce_forward_reverted CASCADE")
        self.cli("replay", "evt_1", "--yes")
        self.cli("forward", "skip", "--forward", "app", "--yes")
        self.db.sql("DELETE FROM hookonce_versions WHERE version > 54")
        hook.psql(self.db.url, hook.include("db/migrations/055_deliveries.sql"))  # migrate would only repair the record
        self.assertEqual(self.db.sql(self.DELIVERY), delivery)
        self.assertEqual(self.db.sql("SELECT event_id FROM hookonce_receipts WHERE state = 'ignored'"), [("evt_never",)])


class Back(Case):
    def test_the_form_of_a_confirmed_replay_is_used_up(self) -> None:
        """No page is cached, so the browser's Back posts the first form again."""
        self.receive("evt_1")
        self.send()
        first = {**self.buttons("event?id=evt_1")["Replay event"], "note": "no order"}
        (text, confirmation), (_, other_tab) = self.question(first), self.question(first)
        self.assertNotIn("already replayed", text)
        self.assertEqual(self.post(**confirmation).status, 303)
        self.assertEqual(self.send(), ["evt_1"])
        for form in first, confirmation, other_tab:
            body = self.post(**form).body.decode()
            self.assertEqual(("Already submitted" in Page(body).texts, Forms(body).buttons), (True, []))
        self.assertEqual(self.send(), [])

        text, confirmation = self.question({**self.buttons("event?id=evt_1")["Replay event"], "note": "still no order"})
        for said in text, self.cli("replay", "evt_1", "--dry-run")[1]:
            self.assertRegex(said, r"1 already replayed and delivered: the last replay was at \d{4}-.* UTC")
        self.assertEqual((self.post(**confirmation).status, self.send()), (303, ["evt_1"]))


class Unconfirmed(Case):
    """The route confirms checkouts, and applies refunds without the library. A maintenance page has taken one checkout."""
    NAMED = r"1 excluded: unconfirmed, .* This concerns evt_refund \(charge.refunded\)"

    def setUp(self) -> None:
        super().setUp()
        self.receive("evt_first", "checkout.completed")
        self.send()
        self.receive("evt_refund", "charge.refunded")
        self.receive("evt_checkout", "checkout.completed")
        self.assertEqual(self.send(succeed), ["evt_checkout", "evt_refund"])

    def test_every_command_with_a_filter_leaves_the_refund_out(self) -> None:
        finding = next(f for f in json.loads(self.cli("causes", "--json")[0]) if f["code"] == "messages_dead")
        for command in ("retry", "retry --state dead-lettered", "replay --endpoint shop", "forward retry", "forward retry --forward app",
                        "outbox retry --state dead-lettered", finding["command"].removeprefix("hookonce ")):
            with self.subTest(command):
                for option in "--dry-run", "--yes":
                    out, notes = self.cli(*shlex.split(command), option)
                    self.assertRegex(notes, self.NAMED)
                    self.assertRegex(out, r"\b1 ")
                self.assertEqual(self.send(succeed), ["evt_checkout"])

    def test_one_that_is_still_retrying_is_left_out_too(self) -> None:
        self.db.sql("UPDATE hookonce_queue SET state = 'retrying', available_at = now() + interval '1 h'")
        self.assertRegex(self.cli("retry", "--yes")[1], self.NAMED)
        self.assertEqual(self.send(), ["evt_checkout"])

    def test_ids_from_a_pipe_are_a_filter(self) -> None:
        self.assertRegex(self.cli("retry", "-", "--yes", stdin=b"evt_refund\nevt_checkout\n")[1], self.NAMED)
        self.assertRegex(self.cli("forward", "retry", "-", "--yes", stdin=self.key("evt_refund").encode(), code=1)[1], self.NAMED)
        self.assertEqual(self.send(), ["evt_checkout"])

    def test_the_buttons_leave_it_out(self) -> None:
        of_finding = next(form for label, form in self.buttons("").items() if label.startswith("Retry"))
        for form in of_finding, {**of_finding, "deed": "send-all"}:
            text, confirmation = self.question(form)
            self.assertRegex(text, self.NAMED)
            self.assertEqual(self.post(**confirmation).status, 200)
            self.assertEqual(self.send(succeed), ["evt_checkout"])

    def test_its_id_sends_it_after_a_warning(self) -> None:
        for command in ("retry", "evt_refund"), ("forward", "retry", self.key("evt_refund")):
            self.assertIn("1 unconfirmed", self.cli(*command, "--yes")[1])
            self.assertEqual(self.send(succeed), ["evt_refund"])
        self.post(**self.question(self.buttons("event?id=evt_refund")["Retry now"])[1])
        self.assertEqual(self.send(), ["evt_refund"])

    def test_a_filter_skips_it_and_send_anyway_asks(self) -> None:
        self.cli("skip", "--type", "charge.refunded", "--note", "it is booked", "--yes")
        self.assertIn("1 unconfirmed", self.question(self.buttons("event?id=evt_refund")["Send anyway"])[0])

    def test_a_later_confirmation_does_not_cover_it(self) -> None:
        self.receive("evt_later", "charge.refunded")
        self.send()
        self.receive("evt_closed", "charge.refunded")
        self.send(succeed)
        self.assertRegex(self.cli("retry", "--yes")[1], self.NAMED)
        self.assertEqual(self.send(), ["evt_checkout", "evt_closed"])

    def test_the_confirmations_of_another_url_do_not_count(self) -> None:
        self.cli("skip", "--state", "dead-lettered", "--note", "done", "--yes")
        self.forward(path="/new")
        self.receive("evt_other", "order.paid")
        self.send()
        self.receive("evt_new", "checkout.completed")
        self.send(succeed)
        self.assertIn("This concerns evt_new (checkout.completed)", self.cli("retry", "--yes")[1])
        self.assertEqual(self.send(), [])

    def test_an_ordinary_failure_of_that_type_is_retried(self) -> None:
        self.forward("max_attempts = 1")
        self.receive("evt_failed", "charge.refunded")
        self.send(fail)
        self.cli("retry", "--type", "charge.refunded", "--yes")
        self.assertEqual(self.send(), ["evt_failed"])


class Findings(Case):
    """The route has applied a charge between the events of a finding, and a handler for charges is bound later."""

    def setUp(self) -> None:
        super().setUp()
        self.db.sql("CREATE TABLE booked (id text);"
                    "CREATE FUNCTION book(e jsonb) RETURNS void LANGUAGE sql AS $$ INSERT INTO booked VALUES (e ->> 'id') $$")

    def bind(self, event_type: str) -> None:
        self.db.sql("INSERT INTO webhook_handlers VALUES ('stripe', '%s', 'book(jsonb)')" % event_type)

    def assertRetries(self, code: str, booked: list[str]) -> None:
        """The finding's button and its command take its two events."""
        finding = next(f for f in json.loads(self.cli("causes", "--json")[0]) if f["code"] == code)
        self.assertIn("2 events will be requeued", self.question(self.buttons("")["Retry 2 events"])[0])
        self.assertIn("2 requeued", self.cli(*shlex.split(finding["command"].removeprefix("hookonce ")), "--yes")[0])
        self.send()
        self.assertEqual([name for name, in self.db.sql("TABLE booked ORDER BY 1")], booked)

    def test_events_filtered(self) -> None:
        def sell(name: str) -> None:
            body = {**json.loads(hook.event(name, "order.paid", {"id": name})), "account": "acct_1Seller"}
            self.assertAnswer(self.cgi(json.dumps(body).encode()), 200)
        self.forward(endpoint="account = none")
        sell("evt_1")
        self.receive("evt_charge", "charge.succeeded")
        sell("evt_2")
        self.send()
        self.bind("charge.succeeded")
        self.forward()
        self.assertRetries("events_filtered", [])

    def test_handler_unmatched(self) -> None:
        self.bind("order.payd")
        for name, event_type in ("evt_1", "order.paid"), ("evt_charge", "charge.succeeded"), ("evt_2", "order.paid"):
            self.receive(name, event_type)
        self.send()
        self.bind("order.paid")
        self.bind("charge.succeeded")
        self.assertRetries("handler_unmatched", ["evt_1", "evt_2"])


class Attempts(Case):
    def test_an_event_that_is_skipped_during_a_pause_has_none(self) -> None:
        for name, pause, resume in ("evt_1", "forward pause app", "forward resume app"), ("evt_2", "pause shop", "resume shop"):
            self.cli(*pause.split())
            self.receive(name)
            self.cli("forward", "skip", self.key(name), "--yes")
            self.cli(*resume.split())
            self.assertEqual(self.send(), [])
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_receipts"), [("ignored", "0")] * 2)
