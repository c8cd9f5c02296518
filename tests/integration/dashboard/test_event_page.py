"""An event's page and the lists offer the actions that can work in each state. An action returns to the event."""
import json
import pathlib
import re
import tempfile
import urllib.parse

import hook
from action_case import ActionCase
from dashboard_case import Forms, Page
from receiver import Route

ODD = "evt_<b>&done=é#"


class Case(ActionCase):
    def setUp(self):
        super().setUp()
        self.status = 200
        self.app = Route(lambda request: self.status)
        self.addCleanup(self.app.close)
        self.configure("forward = " + self.app.url)

    def forward(self, *events, status=200, options=()):
        self.status = status
        for event in events:
            self.assertAnswer(self.cgi(hook.event(event, "order.paid", {})), 200, "accepted")
        self.cli("dispatch", "--drain", *options)

    def buttons(self, to, **more):
        return dict(Forms(self.ask(to, **more).body.decode()).buttons)


class EventPage(Case):
    def test_replay(self):
        self.forward(ODD, "evt_other")
        url = "event?id=" + urllib.parse.quote(ODD, safe="")
        question = self.post(note="no order", **self.buttons(url)["Replay event"])
        self.assertEqual((question.status, self.db.count("hookonce_actions", "who = 'anna'")), (409, 0))
        self.assertIn("your application will process this event again", " ".join(Page(question.body.decode()).notices))
        self.assertIn(b"<h1>Confirmation needed</h1>", question.body)
        self.assertIn('href="./%s">Back to the event' % url, question.body.decode())
        done = self.post(**dict(Forms(question.body.decode()).buttons)["Confirm"])
        self.assertEqual((done.status, done.headers.get("location"), done.body), (303, "./%s&done=1" % url, b""))
        self.assertEqual(self.db.sql("SELECT command, note, changed FROM hookonce_actions WHERE who = 'anna'"),
                         [("retry '%s' --endpoint shop --processed" % ODD, "no order", "1")])
        self.assertEqual(self.db.sql("SELECT event_id FROM hookonce_forwards WHERE state = 'waiting'"), [(ODD,)])

    @hook.long
    def test_a_replay_reaches_the_application_under_a_new_key(self):
        self.forward("evt_1")
        self.db.sql("DELETE FROM webhook_workers")  # that run would pass for cron
        self.assertEqual(self.buttons("event?id=evt_1", who="carl"), {})
        page = self.do(yes="1", note="x", **self.buttons("event?id=evt_1")["Replay event"])
        self.assertLessEqual({"Pending", "No dispatcher is running, so it waits for one."}, set(page.texts))
        self.forward()
        self.assertEqual(len({request.headers["Hookonce-Key"] for request in self.app.requests}), 2)

    @hook.long
    def test_a_replay_keeps_the_earlier_delivery(self):
        self.forward("evt_1", status=(201, {}, b"order 1"))
        self.do(yes="1", note="x", **self.buttons("event?id=evt_1")["Replay event"])
        self.forward(status=(200, {}, b"order 2"))
        self.assertRegex(self.ask("event?id=evt_1").body.decode(),
                         r"(?s)delivered to the application.*order 1.*status 201.*by anna.*delivered to the application.*order 2.*status 200")

    @hook.long
    def test_a_replay_runs_the_handler(self):
        self.configure()
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.db.sql("DELETE FROM outbox; DELETE FROM ledger_entries")
        self.assertIn("No worker is running, so it waits for one.", self.do(note="x", **self.buttons("event?id=evt_1")["Replay event"]).texts)
        self.drain_queue()
        self.assertEqual(self.db.count("ledger_entries"), 1)

    @hook.long
    def test_buttons_by_state(self):
        self.forward("purged")
        self.cli("purge", "--payload", "0s")
        self.forward("delivered")
        self.forward("refused", status=500, options=["--max-attempts", "1"])
        self.dead_events("unhandled")
        for event, labels in (("purged", []), ("delivered", ["Replay event"]), ("refused", ["Retry", "Skip", "Skip event", "Retry now"]),
                              ("unhandled", ["Preview", "Skip event", "Retry now"])):
            self.assertEqual(list(self.buttons("event?id=" + event)), [*labels, "Show payload"], event)

    @hook.long
    def test_send_first(self):
        self.configure("forward = %s\nconcurrency = 1\norder = body:data.object.id" % self.app.url)
        for event in "x1", "a1", "a2":
            self.assertAnswer(self.cgi(hook.event(event, "order.paid", {"id": event[0]})), 200, "accepted")
        self.assertEqual(self.buttons("event?id=a2", who="carl"), {})
        notices = self.do(200, **self.buttons("event?id=a2")["Send first"]).notices
        self.assertLessEqual({"2 moved to the front of the queue", "this includes 1 earlier related event, to keep the order: a1"}, set(notices))
        self.assertEqual(self.db.sql("SELECT command, changed FROM hookonce_actions WHERE who = 'anna'"), [("retry a2 --endpoint shop", "2")])
        self.forward()
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests], ["a1", "a2", "x1"])

    @hook.long
    def test_only_a_success_returns_to_the_event(self):
        self.dead_events("a")
        retry = self.buttons("event?id=a")["Retry now"]
        self.assertEqual(self.post(**retry).headers["location"], "./event?id=a&done=1")
        self.assertIn("nothing to retry: no matching events", self.do(200, **{**retry, "nonce": "of another tab"}).notices)
        self.dead_events("b")
        answer = self.post(**{**retry, "id": "shop b", "asked": "id=b%0d%0aX-Added: 1&other=1"})
        self.assertEqual(answer.headers["location"], "./event?id=b%0D%0AX-Added%3A%201&done=1")


class Lists(Case):
    def choices(self, to):
        """The number of checkboxes, and the buttons of the list's form."""
        body = self.ask(to).body.decode()
        return body.count('type="checkbox"'), [label for label, _ in Forms(body).buttons if label.startswith(("Retry", "Skip"))]

    @hook.long
    def test_buttons_by_state(self):
        self.forward("delivered")
        self.forward("refused", "skipped", status=500, options=["--max-attempts", "1"])
        self.cli("skip", "skipped", "--note", "x", "--yes")
        self.assertAnswer(self.cgi(hook.event("pending", "order.paid", {})), 200, "accepted")
        for to, expected in (("events", (1, ["Retry selected", "Retry all matching", "Skip selected"])),
                             ("events?state=processed", (0, [])), ("events?state=pending", (0, [])),
                             ("events?state=ignored", (0, ["Retry all matching"])),
                             ("outbox", (2, ["Retry selected", "Retry all failed", "Skip selected"])),
                             ("outbox?state=pending", (1, ["Skip selected"])), ("outbox?state=published", (0, [])),
                             ("outbox?state=skipped", (0, ["Retry all in this state"]))):
            self.assertEqual(self.choices(to), expected, to)

    @hook.long
    def test_fetching_missed_events_needs_a_key(self):
        self.forward("evt_1")
        self.assertAnswer(self.cgi(hook.paid("evt_2"), path="/stripe"), 404)
        self.assertEqual([label for label in self.buttons("endpoint?name=shop") if "Fetch" in label], [])
        self.configure("forward = %s\napi_key = rk_live_1" % self.app.url)
        self.assertEqual([label for label in self.buttons("endpoint?name=shop") if "Fetch" in label], ["Fetch missed events", "Fetch"])


class Words(Case):
    @hook.long
    def test_a_delivered_forward_has_one_word(self):
        self.write(pathlib.Path(self.conf).read_text().partition("[sink crm]")[0])  # the site only forwards
        self.forward("evt_1")
        for state in "delivered", "published":
            texts = self.page("outbox?state=" + state).texts
            self.assertRegex(" ".join(texts), "evt_1 to shop .*Delivered")
            self.assertNotRegex(" ".join(texts), "(?i)published|processed|webhook:")
            self.assertRegex(self.cli("forward", "list", "--state", state)[0], r" delivered +1 ")
        self.assertEqual(json.loads(self.cli("forward", "list", "--state", "delivered", "--json")[0])[0]["state"], "published")
        timeline = " ".join(self.page("event?id=evt_1").texts).partition("Timeline")[2].partition("If its effect")[0]
        self.assertIn("delivered to the application, attempt 1", timeline)
        self.assertNotIn("shop", timeline)  # the endpoint's name is often the provider's
        story = json.loads(self.cli("show", "evt_1", "--json")[0])[0]["story"]
        self.assertEqual([step["type"] for step in story], ["received", "queued", "delivered"])
        self.assertEqual(story[-1]["what"], "delivered to the application, attempt 1")
        self.assertNotRegex(timeline, "(?i)published|processed")

    @hook.long
    def test_failing_forwards_are_counted_beside_their_endpoint(self):
        self.configure("forward = %s\n[endpoint quiet]\npath = /quiet\nprovider = stripe\nsecret = whsec_x" % self.app.url)
        self.forward("evt_1", "evt_2", status=500)
        overview = self.page("").texts
        self.assertRegex(" ".join(overview), "Pending events +2 .* quiet +stripe +Idle .* shop +stripe +2 forwards retrying")
        self.assertNotRegex("\n".join(overview), "(?im)^failed$|nothing to retry")
        self.assertIn("2 pending, of which 2 retrying", " ".join(self.page("endpoint?name=shop").texts))
        self.assertNotRegex(" ".join(self.page("endpoint?name=quiet").texts), "retrying")

    @hook.long
    def test_only_a_site_without_cron_is_told_that_nothing_runs(self):
        self.forward("evt_1", status=500, options=["--max-attempts", "1"])
        self.dead_events("a")
        self.drain_queue()

        def told():
            return ["".join(self.cli("retry", "evt_1", "--dry-run")), "".join(self.cli("retry", "a", "--dry-run")), self.cli("status")[0],
                    " ".join(self.page("").texts), " ".join(self.do(deed="retry-all", endpoint="shop").texts)]
        self.assertNotRegex("\n".join(told()), "running")
        self.assertRegex(" ".join(self.page("").texts), r"cron ran \w.* ago")
        self.db.sql("UPDATE webhook_workers SET seen_at = now() - interval '2 hours'")
        for text in told():
            self.assertRegex(text, "(no (worker|dispatcher) is|none|0 workers) running")

    @hook.long
    def test_a_confirmation_shows_the_error_of_its_cause(self):
        self.forward("evt_1", status=500, options=["--max-attempts", "1"])
        self.dead_events("a")
        causes = {finding["error"]: finding["command"].split("--cause ")[1].split()[0] for finding in json.loads(self.cli("causes", "--json")[0])
                  if "--cause" in finding["command"]}
        for action, error in ("retry-all", "P0001 broken"), ("retry-all", "HTTP 500"), ("send-all", "HTTP 500"):
            texts = self.do(deed=action, cause=causes[error]).texts
            self.assertEqual((error in texts, causes[error] in texts), (True, False), texts)

    def test_a_forward_has_the_subject_of_its_event(self):
        self.write(pathlib.Path(self.conf).read_text().partition("[sink crm]")[0])
        self.assertAnswer(self.cgi(hook.event("evt_1", "order.paid", {"customer": "cus_1"})), 200, "accepted")
        texts = self.page("outbox").texts
        self.assertIn("cus_1", texts)
        self.assertNotRegex(" ".join(texts), "(?i)event:|delivered to")

    def test_an_address_finds_the_customer_s_other_events(self):
        for event_id, kind, about in (("evt_1", "customer.created", {"id": "cus_1", "email": "kim@example.com"}),
                                      ("evt_2", "charge.failed", {"customer": "cus_1"}), ("evt_3", "charge.failed", {"customer": "cus_2"})):
            self.assertAnswer(self.cgi(hook.event(event_id, kind, about)), 200, "accepted")
        for page in "about?id=kim%40example.com", "events?search=kim%40example.com":
            self.assertEqual(set(re.findall(r"evt_\d", " ".join(self.page(page).texts))), {"evt_1", "evt_2"}, page)

    def test_only_people_get_the_bare_number_and_only_if_nothing_else_matches(self):
        self.assertAnswer(self.cgi(hook.event("evt_1", "order.paid", {"order": 10088})), 200, "accepted")

        def for_people():
            return " ".join(self.page("about?id=%2310088").texts), self.hookonce("find", "#10088", wrap=("sh", "-c", '"$@" 2>&1', "sh")).stdout

        for text in for_people():
            self.assertRegex(text, "(?s)the bare number.*evt_1")
        self.assertNotIn("evt_1", self.cli("export", "--search", "#10088")[0] + self.cli("find", "--json", "#10088")[0])
        self.assertAnswer(self.cgi(hook.event("evt_2", "order.paid", {"name": "Order #10088"})), 200, "accepted")
        for text in for_people():
            self.assertIn("evt_2", text)
            self.assertNotRegex(text, "bare number|evt_1")
        self.assertNotIn("evt_", self.cli("find", "#10088", "--limit", "1", "--page", "2")[0])

    def test_the_list_of_paused_events_names_a_paused_forward(self):
        self.assertAnswer(self.cgi(hook.event("evt_1", "order.paid", {})), 200, "accepted")
        self.assertEqual(self.cli("list", "--state", "paused")[1].count("forward shop"), 0)
        self.cli("forward", "pause", "shop")
        advice = self.cli("list", "--state", "paused")[1].partition("run hookonce ")[2]
        self.assertIn("evt_1", self.cli(*advice.split())[0])
        self.assertRegex(self.cli("list", "--state", "pending")[0], "evt_1")
        self.assertRegex(" ".join(self.page("events?state=paused").notices), "^forward shop is paused, .*pending$")

    def test_the_overview_has_no_card_for_an_empty_spool(self):
        with tempfile.TemporaryDirectory() as spool:
            self.configure(top="spool = " + spool)
            self.assertEqual(["Spool" in self.page(to).texts for to in ("", "setup")], [False, True])
