"""Every reader reports the same fate for an event, and an action on it does what the event's page says."""
import csv
import io
import json
import re
import subprocess
import threading

import hook
from action_case import ActionCase
from dashboard_case import Forms
from receiver import Route

LABELS = {"waiting": "pending", "working": "running", "failing": "retrying", "resting": "dead-lettered"}
HANDLER = """CREATE FUNCTION h(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'broken'; END $$;
             INSERT INTO webhook_handlers VALUES ('stripe', 'order.broken', 'h(jsonb)')"""


class Case(ActionCase):
    """The endpoint shop forwards to its own route, /app, and to /crm. Both get the events of one object in order."""

    def setUp(self):
        super().setUp()
        self.refused, self.held = set(), {}
        self.app = Route(self.respond)
        self.addCleanup(self.app.close)
        self.hold_retries()
        self.write_conf("page_operators = anna", hook.ENDPOINT.replace("billing]", "shop]"), "builtin_handlers = on",
                        "forward = %s/app" % self.app.url, "order = body:data.object.id", "concurrency = 16",
                        "forward = crm", "[forward crm]\nurl = %s/crm\nevent_type = order.*" % self.app.url)

    def respond(self, request):
        call = request.headers["Hookonce-Event-Id"], request.path
        if call in self.held:
            self.held[call].wait(hook.PATIENCE)
        return (500, {}, b"no " + request.path[1:].encode()) if call in self.refused else (200, {}, b"booked late")

    def receive(self, name, event_type="order.paid", about=None, refused=""):
        self.refused |= {(name, path) for path in refused.split()}
        self.assertAnswer(self.cgi(hook.event(name, event_type, {"id": about or name})), 200)

    def dispatch(self, *options):
        """Returns the events and paths of the requests that one drain makes."""
        before = len(self.app.requests)
        self.cli("dispatch", "--drain", *options)
        return sorted((request.headers["Hookonce-Event-Id"], request.path) for request in self.app.requests[before:])

    def skip(self, *args):
        return self.cli("skip", *args, "--note", "by phone", "--yes")

    def while_sending(self, name, action):
        """Calls action while the route is working on the event, and then lets the route respond."""
        self.held[name, "/app"] = threading.Event()
        self.addCleanup(self.held[name, "/app"].set)
        with subprocess.Popen([hook.OPERATOR, "dispatch", "--drain"], env=self.env, stderr=subprocess.DEVNULL) as dispatcher:
            try:
                hook.wait_for(lambda: any(request.headers["Hookonce-Event-Id"] == name for request in self.app.requests))
                return action()
            finally:
                self.held[name, "/app"].set()
                self.assertEqual(dispatcher.wait(hook.PATIENCE), 0)

    def rows(self, *args):
        return json.loads(self.cli(*args, "--json")[0])

    def text(self, to):
        return " ".join(filter(None, self.page(to).texts))

    def buttons(self, to):
        return dict(Forms(self.ask(to).body.decode()).buttons)


class Readers(Case):
    # An event's state, its attempts, its last error, and what its page says.
    FATES = {
        "delivered": ("processed", 1, None, "It was delivered to the application"),
        "retried": ("processed", 3, None, "It was delivered to the application"),
        "replayed": ("processed", 2, None, "It was delivered to the application"),
        "late": ("processed", 1, None, "It was delivered to the application"),
        "skipped": ("ignored", 1, "skipped", "Its forward to the application was skipped"),
        "booked_and_skipped": ("ignored", 1, "skipped", "Its forward to the application was skipped"),
        "partly_skipped": ("ignored", 1, "skipped", "Its forward to crm was skipped"),
        "handler_skipped": ("ignored", 1, "given up: by phone", "It was forwarded, but its handler was skipped"),
        "dead": ("resting", 1, "HTTP 500: no app", "It blocks 1 later event until it is delivered or skipped"),
        "blocked": ("waiting", 0, None, "Blocked by dead , which must first be delivered or skipped"),
        "retrying": ("failing", 1, "HTTP 500: no crm", "Its forward to crm is held"),
        "paused": ("paused", 0, None, "Its endpoint is paused"),
    }

    def play(self):
        self.db.sql(HANDLER)
        for name, refused in (("delivered", ""), ("retried", "/app"), ("replayed", ""), ("skipped", "/app /crm"),
                              ("partly_skipped", "/crm"), ("dead", "/app")):
            self.receive(name, refused=refused)
        self.receive("blocked", about="dead")
        self.receive("handler_skipped", "order.broken")
        self.refused.add(("booked_and_skipped", "/app"))
        self.assertAnswer(self.cgi(hook.paid("booked_and_skipped", "in_1")), 200)
        self.dispatch("--max-attempts", "1")
        self.skip("skipped", "partly_skipped", "booked_and_skipped", "handler_skipped")
        self.cli("retry", "retried", "--yes")
        self.cli("replay", "replayed", "--yes")
        self.dispatch("--max-attempts", "1")
        self.refused.remove(("retried", "/app"))
        self.cli("retry", "retried", "--yes")
        self.receive("retrying", refused="/crm")
        self.dispatch()
        self.receive("late", "charge.paid")
        self.while_sending("late", lambda: self.cli("forward", "skip", "--type", "charge.paid", "--yes"))
        self.cli("pause", "shop")
        self.receive("paused")
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '1 second'")  # tail ends at a whole second

    def badges(self, to):
        """The state of each event in a list of the dashboard."""
        rows = re.findall(r'(?s)<tr>.*?event\?id=(\w+).*?class="badge \w+">([^<]*)', self.ask(to).body.decode().partition("<tbody>")[2])
        return {name: label.lower() for name, label in rows}

    @hook.long
    def test_all_readers_agree(self):
        self.play()
        expected = {name: fate[:3] for name, fate in self.FATES.items()}
        labels = {name: LABELS.get(fate[0], fate[0]) for name, fate in self.FATES.items()}

        def lines(*args):
            return [json.loads(line) for line in self.cli(*args)[0].splitlines()]

        readers = {"list": self.rows("list"), "export": lines("export"), "tail": lines("tail", "--json", "--since", "1h", "--until", "0s"),
                   "show": [self.rows("show", name)[0] for name in expected],
                   "view": json.loads(self.db.one("SELECT json_agg(r) FROM hookonce_receipts AS r"))}
        for reader, events in readers.items():
            self.assertEqual({e["event_id"]: (e["state"], e["attempts"], e["last_error"]) for e in events}, expected, reader)
        for reader in "export", "tail", "show", "view":
            self.assertEqual({e["event_id"] for e in readers[reader] if e["processed_at"]},
                             {name for name in labels if labels[name] in ("processed", "ignored")}, reader)
        self.assertEqual({e["event_id"]: e["state"] for e in csv.DictReader(io.StringIO(self.cli("export", "--format", "csv")[0]))}, labels)
        self.assertEqual(self.badges("events"), labels)
        for label in set(labels.values()):
            names = {name for name in labels if labels[name] == label}
            self.assertEqual({e["event_id"] for e in self.rows("list", "--state", label)}, names)
            self.assertEqual({e["event_id"] for e in lines("export", "--state", label)}, names)
        for name, label in labels.items():
            self.assertEqual([e["state"] for e in self.rows("find", name) if e["event_id"] == name], [expected[name][0]])
            self.assertRegex(self.cli("show", name)[0], r"\nstate +%s\n" % label)
            self.assertRegex(self.text("event?id=" + name), "Related records %s .*%s.* Timeline" % (label.capitalize(), self.FATES[name][3]))
        self.assertEqual(self.badges("about?id=partly_skipped")["partly_skipped"], "ignored")
        self.assertEqual({name: label for name, label in self.badges("outbox").items() if name == "paused"}, {"paused": "paused"})

    def test_one_forward_has_the_cause_and_another_the_state(self):
        self.receive("evt_1", refused="/app /crm")
        self.dispatch()
        self.db.set_state("dead", "sink = 'shop'")
        self.assertEqual([e["event_id"] for e in self.rows("list", "--cause", "no crm", "--state", "dead-lettered")], ["evt_1"])


class Actions(Case):
    def skip_the_route(self):
        self.receive("evt_1", refused="/app")
        self.dispatch()
        self.skip("evt_1")
        self.refused.clear()

    def test_a_replay_sends_the_skipped_forward(self):
        self.skip_the_route()
        self.assertIn("1 excluded: skipped or superseded forwards", self.cli("retry", "--processed", "--dry-run")[1])
        page = self.do(yes="1", note="x", **self.buttons("event?id=evt_1")["Replay event"])
        self.assertIn("replayed by anna: x", page.texts)
        self.assertEqual(self.dispatch(), [("evt_1", "/app"), ("evt_1", "/crm")])

    def test_a_replay_warns_before_it_runs_a_skipped_part(self):
        self.db.sql(HANDLER)
        self.receive("evt_1", "order.broken", refused="/app")
        self.dispatch()
        self.skip("evt_1")
        question = self.do(409, note="x", **self.buttons("event?id=evt_1")["Replay event"])
        for text in " ".join(question.notices), self.cli("replay", "evt_1", "--dry-run")[1]:
            self.assertIn("sends 1 skipped forward after all", text)
            self.assertIn("runs 1 skipped handler after all", text)

    def test_piped_ids_undo_no_skip(self):
        self.db.sql(HANDLER)
        self.receive("evt_1", "order.broken", refused="/app")
        self.dispatch()
        self.skip("evt_1")
        self.assertIn("1 excluded: skipped or superseded forwards", self.cli("replay", "-", "--yes", stdin=b"evt_1\n")[1])
        self.assertEqual(self.db.one("SELECT last_error FROM webhook_inbox WHERE processed_at IS NOT NULL"), "given up: by phone")
        self.assertEqual(self.dispatch(), [("evt_1", "/crm")])

    def test_a_replay_books_no_skipped_event_of_the_wrong_mode(self):
        self.write_conf(hook.ENDPOINT, "builtin_handlers = on", "livemode = true")
        event = {**json.loads(hook.paid("evt_1", "in_1")), "livemode": False}
        self.assertAnswer(self.cgi(json.dumps(event).encode()), 200)
        self.skip("--state", "ignored")
        self.assertIn("1 excluded by the endpoint's livemode", self.cli("replay", "evt_1", "--yes", code=1)[1])
        self.drain_queue()
        self.assertEqual(self.db.count("ledger_entries"), 0)

    def test_skipping_the_ignored_events_spares_one_that_a_forward_has_delivered(self):
        self.skip_the_route()
        self.assertEqual([e["event_id"] for e in self.rows("list", "--state", "ignored")], ["evt_1"])
        self.assertIn("nothing to skip", self.skip("--state", "ignored")[0])
        self.assertEqual(self.db.count("webhook_inbox", "last_error IS NULL"), 1)

    def test_a_skipped_forward_does_not_keep_the_handler_from_a_preview(self):
        self.refused.add(("evt_1", "/app"))
        self.assertAnswer(self.cgi(hook.paid("evt_1", "in_1")), 200)
        self.dispatch()
        self.skip("evt_1")
        self.assertEqual(self.rows("preview", "evt_1")["outcome"], "processed")

    def test_a_replay_does_not_hide_that_it_sends_nothing(self):
        self.write_conf("page_operators = anna", hook.ENDPOINT, "builtin_handlers = on", "forward = %s/app" % self.app.url, "order = all", "latest = on")
        for n in 1, 2:
            self.assertAnswer(self.cgi(hook.paid("evt_%d" % n, "in_1", created=n)), 200)
            self.dispatch()
        question = self.do(409, note="x", **self.buttons("event?id=evt_1")["Replay event"])
        self.assertIn("1 excluded: superseded", " ".join(question.notices))

    def test_a_preview_names_all_that_a_replay_sends(self):
        self.skip_the_route()
        self.assertCountEqual([forward["sink"] for forward in self.rows("preview", "evt_1")["forwards"]], ["shop", "crm"])

    def test_send_anyway_sends_only_the_skipped_forward(self):
        self.skip_the_route()
        buttons = self.buttons("event?id=evt_1")
        self.assertEqual(list(buttons), ["Send anyway", "Replay event", "Show payload"])
        self.do(yes="1", **buttons["Send anyway"])
        self.assertEqual(self.dispatch(), [("evt_1", "/app")])

    def test_an_event_that_got_nowhere_has_one_action(self):
        self.receive("evt_1", "charge.paid", refused="/app")
        self.dispatch()
        self.skip("evt_1")
        self.assertEqual(list(self.buttons("event?id=evt_1")), ["Send anyway", "Show payload"])

    def test_replay_with_a_filter_says_what_to_type(self):
        self.receive("evt_1")
        self.dispatch()
        command = "replay", "--type", "order.paid", "--since", "1h", "--yes"
        self.assertIn("to replay the processed ones, add --processed", self.cli(*command)[1])
        self.assertEqual(self.dispatch(), [])
        self.assertNotIn("add --processed", self.cli(*command, "--processed")[1])
        self.assertEqual(self.dispatch(), [("evt_1", "/app"), ("evt_1", "/crm")])

    def test_a_handler_s_attempts_outlast_a_retry(self):
        self.dead_events("evt_1")
        self.cli("retry", "evt_1", "--yes")
        self.drain_queue()
        self.assertEqual(self.rows("show", "evt_1")[0]["attempts"], 11)

    def test_resume_does_not_call_a_queued_forward_applied(self):
        self.cli("pause", "shop")
        for name in "evt_1", "evt_2":
            self.receive(name)
        page = self.ask("outbox").body.decode()
        self.assertEqual(page.count('<small class="id warn">endpoint shop is paused'), 4)
        self.assertNotIn("same error", page)
        self.assertEqual(list(self.buttons("outbox")).count("Skip selected"), 1)
        self.assertEqual(self.cli("resume", "shop")[0], "endpoint shop is resumed: 2 queued for forwarding\n")

    def test_a_finding_s_button_leaves_test_events_alone(self):
        for name in "live_1", "live_2", "test_1":
            self.receive(name, "charge.paid", refused="/app")
        self.db.sql("UPDATE outbox SET test = true WHERE source_event_id = 'test_1'; UPDATE webhook_inbox SET test = true WHERE event_id = 'test_1'")
        self.dispatch("--max-attempts", "1")
        self.assertEqual([sorted(e["event_id"] for e in self.rows("list", "--cause", finding["cause"]))
                          for finding in self.rows("causes") if finding["code"] == "messages_dead"], [["live_1", "live_2"], ["test_1"]])
        self.do(**self.buttons("")["Retry 2 forwards"])
        self.assertEqual(self.db.sql("SELECT event_id FROM hookonce_receipts WHERE state = 'resting'"), [("test_1",)])


class Waiting(Case):
    def test_the_page_says_why(self):
        self.write_conf("page_operators = anna", hook.ENDPOINT, "forward = %s/app" % self.app.url, "once = on")
        for name in "evt_1", "evt_2", "evt_3":
            self.receive(name)
        self.assertRegex(self.text("event?id=evt_3"), "2 events are ahead of it: the route confirms its events, and so gets one at a time.*check-route")


class Blocked(Case):
    def test_both_events_name_the_other(self):
        self.receive("evt_1", "charge.paid", "cus_1", refused="/app")
        for name in "evt_2", "evt_3":
            self.receive(name, "charge.paid", "cus_1")
        self.dispatch("--max-attempts", "1")
        self.assertIn('Blocked by <a href="./event?id=evt_1">', self.ask("event?id=evt_3").body.decode())
        self.assertEqual(self.rows("show", "evt_3")[0]["blocked_by"], "evt_1")
        self.assertIn("It blocks 2 later events", self.text("event?id=evt_1"))
        self.assertIn("this forward has 2 blocked", self.text(""))
        for text in self.text("events"), self.text("outbox"), self.cli("list")[0], self.cli("forward", "list")[0]:
            self.assertEqual(text.count("blocked by evt_1"), 2, text)
        key = self.db.one("SELECT idempotency_key FROM outbox WHERE source_event_id = 'evt_3'")
        result = self.do(200, deed="send", id=key)
        self.assertIn("evt_3 is blocked by evt_1, which must first be delivered or skipped", result.notices)
        self.assertIn("evt_3 to shop", result.texts)
        self.assertNotIn(key, result.texts)
        self.assertNotRegex(self.ask("outbox").body.decode(), r'"oldest"[^>]*>\w')


class LateResponses(Case):
    def skip_while_sending(self, then=lambda: None, refused=""):
        def action():
            self.assertIn("1 being sent now, which a skip cannot undo", self.cli("forward", "skip", "--type", "charge.paid", "--yes")[1])
            then()

        self.receive("evt_1", "charge.paid", refused=refused)
        self.while_sending("evt_1", action)
        return self.cli("show", "evt_1")[0]

    def test_a_success_is_a_delivery(self):
        self.assertRegex(self.skip_while_sending(), r"(?s)state +processed.*skipped by.*attempt 1 succeeded\s+booked late\s+status 200")
        self.assertEqual(list(self.buttons("event?id=evt_1")), ["Replay event", "Show payload"])

    def test_a_failure_is_in_the_timeline(self):
        self.assertRegex(self.skip_while_sending(refused="/app"), r"(?s)state +ignored.*attempt 1 failed\s+HTTP 500: no app")

    def test_a_success_is_kept_if_the_event_was_queued_again(self):
        def queue_again():
            self.cli("forward", "pause", "shop")
            self.cli("retry", "--ignored", "evt_1", "--yes")

        self.assertRegex(self.skip_while_sending(queue_again), r"(?s)state +pending.*attempt 1 succeeded\s+booked late")

    def test_an_erased_event_keeps_no_response(self):
        self.assertNotIn("booked late", self.skip_while_sending(lambda: self.cli("erase", "evt_1", "--yes")))
        self.assertEqual(self.db.count("outbox", "response IS NOT NULL") + self.db.count("hookonce_attempts"), 0)
