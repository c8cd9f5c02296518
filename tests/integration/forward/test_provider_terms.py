"""Guarantee 11: a forward keeps the terms that the route had agreed with its provider."""
import json
import os
import re
import subprocess
import time

import every_sender
import hook
import npm
import presets
import senders
import simulated_time
from forward_case import Forward

UNLISTED = "does not list the id of every event"


class Case(Forward):
    def setUp(self):
        super().setUp()
        self.hold_retries()

    def configure(self, sender, *lines, url=None):
        self.write_conf(sender.section + "forward = %s\n" % (url or self.app.url), *lines)

    def post(self, sender, event, tag="one"):
        variables, body = sender.sign(json.dumps(event).replace("{tag}", tag).encode(), tag)
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/" + sender.name, **variables), body), 200)

    def state(self):
        """Of the latest forward."""
        return self.db.one("SELECT state FROM hookonce_forwards ORDER BY id DESC LIMIT 1")


class FastSpring(Case):
    sender = every_sender.preset_sender("fastspring")

    def order(self, *ids):
        self.post(self.sender, {"events": [{"id": name, "type": "order.completed"} for name in ids]})

    def responds(self, status, text):
        self.app.answer = lambda request: (status, {}, text)

    def test_an_unlisted_event_is_retried(self):
        self.configure(self.sender)
        self.responds(202, b"a")
        self.order("a", "b")
        self.assertEqual(sorted(self.sent()), ["a", "b"])
        self.assertIn(UNLISTED, self.cli("show", "b"))
        self.responds(202, b"b")
        self.again()
        self.assertEqual(self.sent(), ["b"])
        self.assertEqual(self.db.count("hookonce_forwards", "state = 'processed'"), 2)

    def attempts_of_a_bare_202(self):
        """Makes a new order due until it is a dead letter, but at most five times."""
        self.responds(202, b"")
        self.order("bare")
        for _ in range(5):
            self.dispatch()
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying'")
        return [request.headers["Hookonce-Event-Id"] for request in self.app.requests].count("bare")

    def advice(self):
        cause, = json.loads(self.hookonce("causes", "--json", code=None).stdout)
        return cause["advice"]

    def test_a_route_that_has_never_listed_an_id(self):
        """Its 200 for another event proves nothing."""
        self.configure(self.sender)
        self.order("other")
        self.dispatch()
        self.assertEqual((self.attempts_of_a_bare_202(), self.state()), (3, "resting"))
        self.assertRegex(self.advice(), "never responded with an event's id.*first look for the effect.*set success_codes = 2xx")
        self.assertNotIn("success_text", self.cli("causes"))
        self.configure(self.sender, "success_codes = 2xx")
        self.cli("retry", "bare", "--yes")
        self.assertEqual((self.sent(), self.state()), (["bare"], "processed"))

    def test_a_route_that_has_listed_one_keeps_its_retries(self):
        self.configure(self.sender)
        self.responds(202, b"a")
        self.order("a")
        self.dispatch()
        self.assertEqual((self.attempts_of_a_bare_202(), self.state()), (5, "failing"))

    @hook.long
    def test_a_part_of_a_whole_list_counts(self):
        self.configure(self.sender, "each = off")
        self.responds(202, b"a")
        self.order("a", "b")
        for _ in range(4):
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying'")
            self.assertEqual((len(self.dispatch()), self.state()), (1, "failing"))

    def attempts_after_history(self, text):
        """Like an earlier release, success_codes stores responses without noting what they list."""
        self.configure(self.sender, "success_codes = 2xx")
        self.responds(202, text)
        self.order("a")
        self.dispatch()
        self.configure(self.sender)
        return self.attempts_of_a_bare_202()

    @hook.long
    def test_a_stored_listing_counts(self):
        self.assertEqual(self.attempts_after_history(b"a\n"), 5)

    @hook.long
    def test_another_stored_text_does_not(self):
        self.assertEqual(self.attempts_after_history(b"accepted a"), 3)

    @hook.long
    def test_a_missing_library_is_not_blamed_on_the_listing(self):
        self.configure(self.sender, "once = on")
        self.order("a")
        self.dispatch()
        self.assertIn("has never confirmed a forward", self.advice())

    def test_config_notes_a_listing_that_is_turned_off(self):
        for codes, is_noted in ("200 202", True), ("202", True), ("2xx", False), ("200", False):
            self.configure(self.sender, "success_codes = " + codes)
            run = self.hookonce("config", "--config", self.conf)
            self.assertEqual("even if it does not list the event" in " ".join((run.stdout + run.stderr).split()), is_noted, codes)

    def test_what_lists_an_event(self):
        self.configure(self.sender)
        for number, (status, text, state) in enumerate((
                (202, "ID\r\n", "processed"), (202, "\ufeffother\n ID \nmore", "processed"), (200, "", "processed"), (204, "", "processed"),
                (202, "", "failing"), (202, "\n", "failing"), (202, "other", "failing"), (202, "ID0", "failing"),
                (202, "could not process ID", "failing"), (500, "ID", "failing"))):
            name = "é_%d" % number
            self.responds(status, text.replace("ID", name).encode())
            self.order(name)
            self.dispatch()
            self.assertEqual(self.state(), state, (status, text))

    def test_a_whole_list_needs_every_id(self):
        self.configure(self.sender, "each = off")
        self.order("a", "b")
        for text, state in (b"a", "failing"), (b"b", "failing"), (b"b\na", "processed"):
            self.responds(202, text)
            self.again()
            self.assertEqual((len(self.dispatch()), self.state()), (1, state), text)

    def test_the_users_keys_decide(self):
        self.responds(202, b"")
        for number, line in enumerate(("success_codes = 2xx", "success_codes = 202", "success_text = *", "success_text = empty")):
            self.configure(self.sender, line)
            self.order(str(number))
            self.dispatch()
            self.assertEqual(self.state(), "processed", line)

    def test_a_confirmed_key_decides(self):
        self.configure(self.sender)
        for key, state in (None, "processed"), ("0" * 64, "failing"):
            self.app.answer = lambda request: (202, {"Hookonce-Applied": key or request.headers["Hookonce-Key"]}, b"")
            self.order(state)
            self.dispatch()
            self.assertEqual((self.state(), self.db.count("webhook_reviews")), (state, 0))

    def test_a_mark_decides(self):
        self.configure(self.sender, "once = on")

        def route(request):
            for statement in "BEGIN", "SELECT hookonce_once('fastspring', 'a')", "COMMIT":
                self.db.sql(statement)
            return 202
        self.app.answer = route
        self.order("a")
        self.dispatch()
        self.assertEqual((self.state(), self.db.count("webhook_reviews")), ("processed", 0))

    def test_other_providers_list_nothing(self):
        sender = every_sender.preset_sender("gocardless")
        self.configure(sender)
        self.responds(202, b"")
        self.post(sender, sender.sample)
        self.dispatch()
        self.assertEqual(self.state(), "processed")

    @hook.long
    def test_the_sending_commands_agree(self):
        self.configure(self.sender)
        self.order("a")
        self.dispatch()
        path = os.path.join(self.dir, "list.json")
        with open(path, "w") as f:
            json.dump({"events": [{"id": "b", "type": "order.completed"}]}, f)
        for command in ("trigger", "fastspring", "order.completed"), ("send", path), ("send", "--event", "a"):
            run = [*command, "--url", self.app.url + "/copy", "--config", self.conf]
            self.app.answer = lambda request: (202, {}, json.loads(request.body)["events"][0]["id"].encode())
            self.hookonce(*run)
            self.responds(202, b"")
            self.assertIn(UNLISTED, self.hookonce(*run, code=1).stderr, command)
        run = self.hookonce("check-route", "fastspring", "order.completed", "--url", self.app.url + "/copy", "--yes", "--config", self.conf, code=1)
        self.assertIn(UNLISTED, " ".join((run.stdout + run.stderr).split()))


def builtin(name):
    (_, provider, signs, _, secret, _, _), = (row for row in senders.ROWS if row[0] == name)
    return every_sender.builtin_sender(name, provider, signs, secret), secret


class FinalFailures(Case):
    def test_only_the_providers_own_signal_ends_the_retries(self):
        no_retry, abort = {"x-slack-no-retry": "1"}, {"Webhook-Delivery": "abort-message"}
        mailgun, clerk, slack = every_sender.preset_sender("mailgun"), every_sender.preset_sender("clerk"), builtin("slack")[0]
        for number, (sender, status, headers, state) in enumerate((
                (mailgun, 406, {}, "resting"), (mailgun, 403, {}, "failing"), (mailgun, 500, no_retry, "failing"),
                (slack, 500, no_retry, "resting"), (slack, 200, no_retry, "processed"), (slack, 500, {"X-Slack-No-Retry": "0"}, "failing"),
                (slack, 500, {"X-Slack-No-Retry": ""}, "failing"), (slack, 406, {}, "failing"),
                (clerk, 422, abort, "resting"), (clerk, 500, {"webhook-delivery": "disable"}, "resting"), (clerk, 500, {}, "failing"),
                (builtin("svix")[0], 500, abort, "resting"))):
            self.db.sql("DELETE FROM hookonce_queue")
            self.configure(sender)
            self.app.answer = lambda request: (status, headers, b"")
            self.post(sender, sender.sample, "tag%d" % number)
            self.assertEqual((len(self.dispatch()), self.state()), (1, state), (sender.name, status, headers))

    def test_the_operator_hears_of_it_and_can_retry(self):
        sender = every_sender.preset_sender("mailgun")
        self.configure(sender)
        self.app.answer = lambda request: 406
        self.post(sender, sender.sample)
        self.dispatch()
        self.assertIn("asks its provider not to retry", " ".join(self.hookonce("causes", code=None).stdout.split()))
        self.assertNotEqual(self.hookonce("status", "--check", code=None).returncode, 0)
        self.app.answer = lambda request: 200
        self.cli("retry", "--yes")
        self.assertEqual((len(self.dispatch()), self.state()), (1, "processed"))

    @hook.slow
    def test_slacks_sdk(self):
        (sender, secret), port = builtin("slack"), hook.free_port()
        command = npm.command(os.path.join(hook.TESTS, "data", "slack_route.js"), "@slack/events-api@3.0.1")
        route = subprocess.Popen([*command, secret, str(port)], stdout=subprocess.PIPE)
        self.addCleanup(route.communicate)
        self.addCleanup(route.kill)
        self.assertEqual(route.stdout.readline(), b"ready\n")
        self.configure(sender, url="http://127.0.0.1:%d/" % port)
        for text, state in ("final", "resting"), ("other", "failing"):
            self.post(sender, {"type": "event_callback", "event_id": text, "event": {"type": "message", "text": text}})
            self.dispatch()
            self.assertEqual(self.state(), state)


class AdviceOnIds(Case):
    def test_woocommerces_copies(self):
        """The troubleshooting guide's lines drop a copy under a new id, but neither another type nor a later event."""
        with open(os.path.join(hook.ROOT, "src/doc/operate/troubleshooting.md")) as f:
            advice, = (line for line in f if "repeats events under new ids" in line)
        sender, _ = builtin("woo")
        self.configure(sender, *re.findall(r"`(\w+ = .*?)`", advice), "duplicate_window = 1h")

        def post(topic, tag):
            variables, body = sender.sign(b'{"id": 1}', tag)
            variables["HTTP_X_WC_WEBHOOK_TOPIC"] = topic
            return hook.cgi(self.env, hook.variables(body, path="/webhooks/woo", **variables), body).word
        self.assertEqual([post("order.created", "a"), post("order.created", "b"), post("order.updated", "c")], ["accepted", "duplicate", "accepted"])
        simulated_time.age(self.db, 2 * simulated_time.HOUR)
        self.assertEqual(post("order.updated", "d"), "accepted")


class Timeouts(Case):
    def timeout(self, provider, *lines):
        self.write_conf(presets.section(provider, more="forward = %s\n" % self.app.url), *lines)
        return int(re.search(r"(?m)^timeout = (\d+)000ms", self.cli("config"))[1])

    def test_a_forward_waits_a_minute_whatever_the_providers_patience(self):
        self.assertEqual({self.timeout(name) for name in ("woocommerce", "typeform", "github", "stripe", "alertmanager")}, {60})
        self.assertEqual([self.timeout("stripe", line) for line in ("timeout = 15s", "timeout = 2m", "patience = 10s")], [15, 120, 60])
        self.assertEqual(self.timeout("hmac", "header = X-Signature", "id = body:id", "type = is:event"), 60)

    def test_only_forwards_to_urls_wait_longer(self):
        self.write_conf(hook.ENDPOINT, "forward = app", "forward = script", self.sink("app"), "[forward script]", "type = exec",
                        "command = true", self.sink("crm", "secret = c2VjcmV0IG9mIHRoZSBzaW5r"))
        self.assertEqual(re.findall(r"(?m)^timeout = (\d+)000ms", self.cli("config")), ["60", "15", "15"])

    @hook.slow
    def test_a_slow_route_gets_the_event_once(self):
        """The provider's patience is short, or unknown. The attempt outlasts the run's time limit."""
        self.app.answer = lambda request: time.sleep(16) or 200
        for sender in builtin("github")[0], every_sender.preset_sender("alertmanager"):
            self.configure(sender)
            self.post(sender, sender.sample)
            self.assertEqual((len(self.dispatch("--max-time", "10s")), self.state()), (1, "processed"), sender.name)
