"""An operator's action does what it showed, once: a form acts once however often it is sent, and changes only its own sink."""
import concurrent.futures
import json

import hook
from action_case import ActionCase
from dashboard_case import Forms, Page
from receiver import Receiver, Route

REPEATED = "Already submitted"


class Case(ActionCase):
    """The dashboard has the restricted role of roles.sql."""

    def setUp(self):
        super().setUp()
        self.app = Route(lambda request: 500 if request.path == "/down" else 200)
        self.addCleanup(self.app.close)
        env, self.role_name = self.role()
        self.grant(self.role_name)
        self.url = env["DATABASE_URL"]

    def form(self, to, label, **more):
        return {**dict(Forms(self.ask(to).body.decode()).buttons)[label], **more}

    def confirmation(self, form):
        answer = self.post(**form)
        self.assertEqual(answer.status, 409, answer)
        return dict(Forms(answer.body.decode()).buttons)["Confirm"]

    def actions(self):
        return [command for command, in self.db.sql("SELECT command FROM hookonce_actions WHERE who = 'anna' ORDER BY id")]

    def assertRepeated(self, answer):
        """The page must not suggest that the action is still to be done, nor offer to do it."""
        text = answer.body.decode()
        self.assertEqual((answer.status, REPEATED in Page(text).texts, Forms(text).buttons), (409, True, []), answer)
        self.assertNotRegex(text, "(?i)nothing (was changed|to )")
        self.assertIn('href="./log"', text)


class Once(Case):
    def setUp(self):
        super().setUp()
        self.configure("forward = " + self.app.url, database=self.url)
        self.assertAnswer(self.cgi(hook.event("evt_1", "order.paid", {})), 200, "accepted")
        self.drain_queue()

    def replay(self):
        return self.confirmation(self.form("event?id=evt_1", "Replay event", note="no order"))

    def test_a_confirmation_acts_once(self):
        """The selection differs while the replay waits, and is the confirmed one again after its delivery."""
        confirmation = self.replay()
        self.assertEqual(self.post(**confirmation).status, 303)
        for _ in "waiting", "delivered":
            answer = self.post(**confirmation)
            self.assertRepeated(answer)
            self.assertIn(b'href="./event?id=evt_1">Back to the event', answer.body)
            self.drain_queue()
        self.assertEqual((len(self.app.requests), len(self.actions())), (2, 1))
        self.assertEqual(self.post(**self.replay()).status, 303)  # a deliberate second replay
        self.drain_queue()
        self.assertEqual(len(self.app.requests), 3)

    def test_eight_simultaneous_posts(self):
        """All eight have selected the event, and begun the statement that uses the ticket, before any may go on."""
        confirmation, gate = self.replay(), hook.postgres.Session(self.db.url)
        self.addCleanup(gate.close)
        gate.run("CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(8); RETURN NEW; END $$;"
                 "CREATE TRIGGER gate BEFORE INSERT ON hookonce_signatures FOR EACH ROW EXECUTE FUNCTION gate(); SELECT pg_advisory_lock(8)")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            posts = [pool.submit(self.post, **confirmation) for _ in range(8)]
            try:
                hook.wait_for(lambda: self.db.count("pg_locks", "locktype = 'advisory' AND NOT granted") == 8, hook.PATIENCE)
            finally:
                gate.run("SELECT pg_advisory_unlock(8)")
            first, *others = sorted((post.result() for post in posts), key=lambda answer: answer.status)
        self.assertEqual(first.status, 303)
        for answer in others:
            self.assertRepeated(answer)
        self.drain_queue()
        self.assertEqual((len(self.app.requests), len(self.actions())), (2, 1))

    def test_a_form_that_asks_can_be_sent_again(self):
        form = self.form("event?id=evt_1", "Replay event", note="no order")
        self.confirmation(form)
        self.assertEqual(self.post(**self.confirmation(form)).status, 303)

    def test_without_a_ticket_nothing_is_changed(self):
        confirmation = self.replay()
        self.db.sql("REVOKE INSERT ON hookonce_signatures FROM " + self.role_name)
        answer = self.post(**confirmation)
        self.assertEqual((answer.status, b"hookonce_signatures" in answer.body, self.actions()), (500, True, []), answer)

    @hook.long
    def test_a_resend_acts_once(self):
        """A child process makes this change."""
        confirmation = self.confirmation(self.form("outbox", "Count messages", sink="shop", since="1h"))
        self.do(**confirmation)
        self.drain_queue()
        self.assertRepeated(self.post(**confirmation))
        self.drain_queue()
        self.assertEqual(len(self.app.requests), 2)

    @hook.long
    def test_a_fetch_acts_once(self):
        api = Receiver(lambda request: (200, {}, json.dumps({"data": [], "has_more": False}).encode()))
        self.addCleanup(api.close)
        self.configure("forward = %s\napi = %s\napi_key = rk_live_1" % (self.app.url, api.url), database=self.url)
        confirmation = self.confirmation(self.form("endpoint?name=shop", "Fetch", since="2d", type="order.paid"))
        self.do(**confirmation)
        calls = len(api.requests)
        self.assertRepeated(self.post(**confirmation))
        self.assertEqual((calls > 0, len(api.requests)), (True, calls))

    @hook.long
    def test_a_reload_does_not_undo_a_later_action(self):
        pause = self.form("endpoint?name=shop", "Pause endpoint", note="deploy"), self.form("outbox", "Pause")
        for form in pause:
            self.do(**form)
        self.cli("resume", "shop")
        self.cli("outbox", "resume", pause[1]["sink"][0])
        for form in pause:
            self.assertRepeated(self.post(**form))
        self.assertEqual((self.db.count("hookonce_pauses"), self.db.count("hookonce_sinks", "paused_at IS NOT NULL")), (0, 0))

    def test_one_list_serves_several_selections(self):
        """The browser's Back button may show the same form again."""
        self.dead_events("evt_a", "evt_b")
        form = self.form("events?state=dead-lettered", "Retry selected")
        for event in "evt_a", "evt_b":
            self.assertIn("1 requeued", self.do(**{**form, "id": "shop " + event}).texts)
        self.assertRepeated(self.post(**{**form, "id": "shop evt_b"}))


class OwnSink(Case):
    """The message m1 is dead-lettered for crm, and waits for the paused sink mail."""

    def setUp(self):
        super().setUp()
        self.write_conf("dashboard_operators = anna", hook.ENDPOINT, self.sink("crm", "/down"), self.sink("mail", "/mail"), database=self.url)
        self.cli("outbox", "pause", "mail")
        self.db.sql("INSERT INTO outbox (idempotency_key, aggregate_type, aggregate_id, event_type, payload) VALUES ('m1', 'Order', '1', 'Paid', '{\"n\": 1}')")
        self.cli("dispatch", "--drain", "--max-attempts", "1")
        self.assertEqual(self.queue(), [("crm", "dead"), ("mail", "pending")])

    def sink(self, name, path):
        return "[sink %s]\ntype = http\nurl = %s%s\nsecret = whsec_%s" % (name, self.app.url, path, "a" * 32)

    def queue(self):
        return self.db.sql("SELECT sink, state FROM hookonce_queue ORDER BY 1")

    def press(self, to, label):
        answer = self.post(**self.form(to, label, note="unwanted"))
        self.assertEqual(answer.status, 200, answer)

    def test_skip_on_a_review(self):
        self.press("reviews?endpoint=crm", "Skip selected")
        self.assertEqual((self.queue(), self.actions()), ([("mail", "pending")], ["outbox skip m1 --sink crm"]))
        self.assertEqual(self.db.count("webhook_reviews", "provider = 'outbox' AND resolved_at IS NULL"), 0)

    def test_skip_on_the_review_of_a_removed_sink(self):
        self.write_conf("dashboard_operators = anna", hook.ENDPOINT, self.sink("mail", "/mail"), database=self.url)
        self.press("reviews?endpoint=crm", "Skip selected")
        self.assertEqual(self.queue(), [("mail", "pending")])

    def test_skip_in_a_sinks_list(self):
        self.press("outbox?sink=mail", "Skip selected")
        self.assertEqual(self.queue(), [("crm", "dead")])

    def test_a_dead_letter_s_row_asks_before_it_takes_another_sink(self):
        answer = self.post(**self.form("outbox", "Skip selected", note="unwanted"))
        self.assertEqual((answer.status, self.queue()), (409, [("crm", "dead"), ("mail", "pending")]))
        self.assertIn(b"will never be sent for crm, mail", answer.body)

    def test_checked_rows_keep_the_lists_filter(self):
        self.press("outbox?state=dead-lettered&cause=500", "Skip selected")
        self.assertRegex(self.actions()[0], "^outbox skip m1 --state dead-lettered --cause 500$")
        self.assertEqual(self.queue(), [("mail", "pending")])

    def test_retry(self):
        for to in "reviews?endpoint=crm", "outbox?sink=crm":
            self.db.sql("UPDATE hookonce_queue SET state = 'dead', attempts = 1")
            self.press(to, "Retry selected")
            self.assertEqual(self.queue()[1], ("mail", "dead"))
            self.assertNotEqual(self.queue()[0], ("crm", "dead"))
