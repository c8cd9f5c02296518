"""Hookonce-Key and Hookonce-Applied, contradictions, and unconfirmed successes."""
import json
import os

import hook
import postgres
import releases
from dashboard_case import Program
from forward_case import STRIPE, Forward, event


def echo(code=200, change=lambda key: key):
    return lambda request: (code, {"Hookonce-Applied": change(request.headers["Hookonce-Key"])}, b"")


class Marks(Forward):
    def keys(self, *args):
        return [request.headers["Hookonce-Key"] for request in self.dispatch(*args)]

    def says(self, *args, code=0):
        run = self.hookonce(*args, code=code)
        return run.stdout + run.stderr

    def attempt(self, answer):
        """Makes one attempt for each failing forward, however long the machine takes. Returns their number."""
        self.app.answer = answer
        self.db.set_state("due")
        return len(self.dispatch())

    def mark(self, request=None):
        session = postgres.Connection(self.db.url)
        for sql in "BEGIN", "SELECT hookonce_once('app', 'evt_1')", "COMMIT":
            session.run(sql)
        return True

    def start(self, *sink_keys):
        self.forward(*sink_keys)
        self.deliver(event("evt_1"))
        self.hold_retries()

    def state(self):
        return self.db.one("SELECT state FROM hookonce_forwards WHERE sink = 'app'")

    def reviews(self):
        return [row[0] for row in self.db.sql("SELECT reason FROM webhook_reviews WHERE resolved_at IS NULL")]

    def review(self):
        return self.db.one("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL")


class Latest(Marks):
    def overtake(self, answer):
        """The mark of evt_1 is committed after its attempt has failed. Then a newer event arrives."""
        self.start("order = all", "latest = on")
        self.attempt(answer)
        self.mark()
        self.deliver(event("evt_2", created=2000000000))
        self.app.answer = lambda request: 200
        self.assertEqual(self.sent(), ["evt_2"])
        self.assertEqual(self.db.count("hookonce_forwards", "state = 'processed'"), 2)

    def test_late_mark_after_an_error_opens_a_review(self):
        self.overtake(lambda request: 500)
        self.assertEqual(self.reviews(), ["applied_with_error"])
        self.assertIn("HTTP 500", self.says("review"))

    @hook.long
    def test_late_mark_after_a_gateway_timeout_opens_none(self):
        self.overtake(lambda request: 504)
        self.assertEqual(self.reviews(), [])


class Keys(Marks):
    @hook.long
    def test_only_a_replay_changes_the_key(self):
        self.start("once = on", "header = Hookonce-Key: mine", "header = Hookonce_Key: mine")
        self.attempt(lambda request: 500)
        self.attempt(echo(change=lambda key: " %s\t" % key.upper()))
        first, second = (request.headers for request in self.app.requests)
        key = first["Hookonce-Key"]
        self.assertRegex(key, "^[0-9a-f]{64}$")
        self.assertEqual((second.get_all("Hookonce-Key"), second["Hookonce_Key"], self.state()), ([key], None, "processed"))
        self.assertIn("same key", self.says("outbox", "replay", self.db.one("SELECT idempotency_key FROM outbox"), "--yes"))
        self.assertEqual(self.keys(), [key])
        self.assertIn("the application app confirmed its commit", self.cli("show", "evt_1"))
        self.assertEqual(self.db.count("hookonce_forwards", "applied_at IS NOT NULL"), 1)
        self.cli("retry", "--processed", "evt_1", "--yes")
        self.assertEqual(self.db.count("hookonce_forwards", "applied_at IS NOT NULL"), 0)
        self.assertNotIn(self.keys(), ([], [key]))

    @hook.slow
    def test_keys_differ_and_survive_a_restore(self):
        self.write_conf("%sforward = app\nforward = other\n%s%s" % (STRIPE, self.sink("app"), self.sink("other")))
        self.deliver(event("evt_1"))
        first = self.keys()
        self.db.sql("DELETE FROM webhook_inbox")  # as after the restore of an earlier backup
        self.deliver(event("evt_1"))
        self.assertCountEqual(self.keys(), first)
        self.cgi(event("evt_1", "other.type"))
        self.cli("variants", "apply", self.db.one("SELECT id FROM webhook_variants"), "--yes")
        keys = first + self.keys()
        for _ in range(2):
            self.cli("replay", "evt_1", "--yes")
            keys += self.keys()
        self.assertEqual(len(set(keys)), 8)

    @hook.slow
    def test_wrong_echoes(self):
        self.start("once = on")
        self.has_confirmed()
        for change in lambda key: key[:-1], lambda key: key + "0", lambda key: "x " + key, lambda key: "0" * 64:
            self.assertEqual(self.attempt(echo(change=change)), 1)
            self.assertIn("wrong key", self.db.one("SELECT last_error FROM hookonce_forwards WHERE state = 'failing'"))
            self.cli("retry", "evt_1", "--yes")

    @hook.slow
    def test_command(self):
        self.hold_retries()
        for n, (command, state, reviews) in enumerate((
                ('echo "Hookonce-Applied: $HOOKONCE_KEY" && seq 100', "processed", []),
                ('echo "Hookonce-Applied: $HOOKONCE_KEY" >&2', "failing", []),
                ('echo "$HOOKONCE_KEY"', "failing", []),
                ('echo "Hookonce-Applied: $HOOKONCE_KEY" && exit 3', "processed", ["applied_with_error"]))):
            with open(self.dir + "/route", "w") as script:  # another command would be a route that has never confirmed
                script.write(command)
            self.write_conf("%sforward = app\n[sink app]\ntype = exec\nonce = on\ncommand = sh %s\n" % (STRIPE, script.name))
            self.deliver(event("evt_%d" % n))
            self.dispatch()
            self.assertEqual(self.db.one("SELECT state FROM hookonce_forwards WHERE event_id = 'evt_%d'" % n), state, command)
            self.assertEqual(self.reviews(), reviews)

    @hook.slow
    def test_retry_outside_the_window_warns(self):
        self.start("once = on", "idempotency_window = 30d")
        self.attempt(lambda request: 500)
        self.assertNotIn("idempotency_window", self.says("retry", "--dry-run"))
        self.db.sql("UPDATE hookonce_queue SET first_sent_at = now() - interval '31 days'")
        self.assertEqual((self.attempt(echo()), self.reviews()), (0, ["message_may_be_there"]))
        for command in ("retry", "--dry-run"), ("outbox", "retry", "--dry-run"), ("retry", "--yes"):
            self.assertIn("1 unconfirmed, or first sent outside idempotency_window", self.says(*command))
        self.assertEqual((self.attempt(echo()), self.state()), (1, "processed"))


class Contradictions(Marks):
    def assertContradiction(self, error):
        self.assertEqual((self.state(), self.reviews()), ("processed", ["applied_with_error"]))
        self.assertIn(error, self.db.one("SELECT last_error FROM hookonce_forwards WHERE sink = 'app'"))
        self.assertIn(error, self.db.one("SELECT detail ->> 'error' FROM webhook_reviews WHERE resolved_at IS NULL"))

    def test_mark_beside_a_failure(self):
        self.start()
        self.attempt(lambda request: self.mark() and 404)
        self.assertContradiction("HTTP 404")
        self.assertIn("hookonce review replay ID", self.says("causes"))
        self.cli("review", "replay", self.review())
        self.assertEqual((self.db.count("hookonce_applied"), self.attempt(echo()), self.reviews()), (0, 1, []))

    def test_a_failure_that_the_library_reports(self):
        def flagged(code, flag):
            return lambda request: (code, {"Hookonce-Applied": request.headers["Hookonce-Key"], "Hookonce-Library": "django/1.2.0; function; " + flag}, b"")
        for code, flag, error in (200, "failed-after-commit", "HTTP 200: a job or callback failed"), (500, "second-call", "HTTP 500: the route called once() again"):
            self.db.sql("DELETE FROM webhook_inbox; DELETE FROM webhook_reviews")
            self.forward("once = on")
            self.deliver(event("evt_1"))
            self.assertEqual(self.attempt(flagged(code, flag)) + self.attempt(echo()), 1)
            self.assertContradiction(error)

    @hook.slow
    def test_who_failed(self):
        for once in "on", "off":
            for answer, error in ((lambda request: self.mark() and 500, "HTTP 500"), (echo(409), "HTTP 409"), (echo(503), "HTTP 503"),
                                  (lambda request: self.mark() and 502, None), (lambda request: self.mark() and request.hang_up(), None)):
                self.db.sql("DELETE FROM webhook_inbox; DELETE FROM webhook_reviews")
                self.forward("once = " + once)
                self.deliver(event("evt_1"))
                self.assertEqual(self.attempt(answer) + self.attempt(answer), 1)
                if error:
                    self.assertContradiction(error)
                else:
                    self.assertEqual((self.state(), self.reviews(), self.forwards("last_error IS NULL")), ("processed", [], ["evt_1"]))

    @hook.slow
    def test_mark_found_before_the_next_attempt(self):
        self.start()
        self.attempt(lambda request: 500)
        self.mark()
        self.assertEqual(self.attempt(lambda request: 200), 0)
        self.assertContradiction("HTTP 500")

    @hook.slow
    def test_mark_of_a_later_attempt_is_no_contradiction(self):
        self.start()
        self.attempt(lambda request: 500)
        self.db.sql("UPDATE hookonce_queue SET attempts = attempts + 1")  # its dispatcher died
        self.mark()
        self.assertEqual((self.attempt(lambda request: 200), self.state(), self.reviews()), (0, "processed", []))

    @hook.slow
    def test_only_a_replay_or_a_decision_resolves_it(self):
        self.write_conf("%sforward = app\nforward = other\n%s%s" % (STRIPE, self.sink("app"), self.sink("other")))
        self.deliver(event("evt_1"))
        self.attempt(lambda request: echo(500 if request.path == "/app" else 200)(request))
        self.assertIn("review %s is open" % self.review(), self.cli("show", "evt_1"))
        self.assertIn("hookonce review replay ID", self.cli("review"))
        self.assertEqual(len(json.loads(self.cli("review", "--json"))), 1)
        message = self.db.one("SELECT idempotency_key FROM outbox WHERE sink = 'app'")
        for options in (), ("--sink", "app"):
            self.cli("outbox", "replay", message, "--yes", *options)
            self.assertIn("requeued", self.says("review", "replay", self.review(), code=1))
            self.assertEqual((self.attempt(echo()), self.reviews()), (1, ["applied_with_error"]))
        old = self.app.requests[-1].headers["Hookonce-Key"]
        review = self.review()
        self.cli("review", "replay", review)
        self.assertIn("not open", self.says("review", "replay", review, code=1))
        self.app.answer = echo(500)
        request, = self.dispatch()
        self.assertEqual((request.path, request.headers["Hookonce-Key"] == old), ("/app", False))
        self.cli("retry", "--processed", "evt_1", "--yes")
        self.assertEqual((self.reviews(), self.attempt(echo(500))), ([], 2))
        self.cli("review", "resolve", review, "--note", "the order exists")
        self.assertEqual((self.attempt(echo()), self.state()), (0, "processed"))

    @hook.slow
    def test_health_reports_it_beside_a_dead_letter(self):
        self.start()
        self.attempt(echo(500))
        self.deliver(event("evt_2"))
        self.app.answer = lambda request: 500
        self.dispatch("--max-attempts", "1")
        self.assertIn("marked forwards as applied", self.says("status", "--check", code=1))
        other = self.db.one("SELECT id FROM webhook_reviews WHERE reason = 'message_undelivered'")
        self.assertIn("has no replay", self.says("review", "replay", other, code=1))


class Unconfirmed(Marks):
    def test_missing_library_repeats_nothing(self):
        self.start("once = on")
        self.assertEqual([self.attempt(lambda request: code) for code in (500, 200, 200)], [1, 1, 0])
        self.assertEqual((self.state(), self.reviews()), ("resting", ["message_may_be_there"]))

    @hook.slow
    def test_any_confirmation_ends_that(self):
        self.hold_retries()
        for confirm in echo(), lambda request: self.mark() and 200:
            self.db.sql("DELETE FROM outbox; DELETE FROM webhook_inbox; DELETE FROM hookonce_sinks")
            self.forward("once = on")
            self.deliver(event("evt_1"))
            self.attempt(confirm)
            self.db.sql("DELETE FROM webhook_inbox")  # as purge does
            self.deliver(event("evt_2"))
            self.attempt(lambda request: 200)
            self.assertEqual((self.state(), self.reviews()), ("failing", []))

    @hook.slow
    def test_it_waits_long_or_for_a_sign(self):
        self.start("once = on")
        self.has_confirmed()
        self.attempt(lambda request: 202)
        self.assertEqual(self.db.count("hookonce_forwards", "available_at - created_at >= '30 min' AND available_at - now() <= '1 h'"), 1)
        self.deliver(event("evt_2"))
        self.app.answer = echo()
        self.assertEqual(self.sent(), ["evt_2", "evt_1"])

    def test_no_error_suggests_listing_the_status(self):
        self.start("success_codes = 200")
        self.attempt(lambda request: 202)
        self.assertRegex(self.db.message("last_error"), "^HTTP 202: the forward expects another status")

    def test_third_success_is_dead_lettered(self):
        self.start("once = on")
        self.has_confirmed()
        for codes in (500, 200, 404, 200, 502, 200), (200, 200, 200):
            for code in codes:
                self.assertEqual((self.reviews(), self.attempt(lambda request: code)), ([], 1))
            self.assertEqual((self.state(), self.reviews(), self.attempt(echo())), ("resting", ["message_may_be_there"], 0))
            self.assertIn("the effect may have happened", self.db.one("SELECT detail FROM webhook_reviews"))
            self.assertIn("1 unconfirmed", self.says("retry", "evt_1", "--yes"))
        self.assertEqual(len({request.headers["Hookonce-Key"] for request in self.app.requests}), 1)


@hook.slow
class OlderRelease(Marks):
    def test_migrate_past_a_stub(self):
        self.db.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC")
        releases.Release(self, "v40").migrate(0)
        self.forward("once = on")
        self.db.sql(Function.DROP + Function.STUB % "hookonce_once(a text, b text)")
        self.assertIn("repaired function hookonce_once\n", self.cli("migrate"))
        self.assertEqual(self.db.one("SELECT has_function_privilege('public', 'hookonce_once'::regproc, 'EXECUTE')"), "f")


class Dashboard(Program):
    @hook.slow
    def test_replay_button(self):
        self.db.sql("INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key, source_provider,"
                    " source_endpoint, source_event_id, published_at, delivered_to) VALUES ('app', 'forward:app', 'a', 't',"
                    " '{\"event_id\": \"e\"}', 'k', 'stripe', 'shop', 'e', now(), '{app}');"
                    "SELECT webhook_review('outbox', 'app', 'k', 'applied_with_error', '{\"error\": \"HTTP 500\"}')")
        page = self.page("reviews")
        self.assertIn("Replay selected", page.texts)
        self.assertNotIn("review replay", " ".join(page.texts + self.page("").texts))
        self.do(deed="replay", id=self.db.one("SELECT id FROM webhook_reviews"))
        self.assertEqual(self.db.count("outbox", "published_at IS NULL AND replay IS NOT NULL"), 1)
        self.assertEqual(self.db.sql("SELECT note FROM webhook_reviews WHERE resolved_at IS NOT NULL"), [("replayed",)])


class Function(Marks):
    STUB = "CREATE OR REPLACE FUNCTION %s RETURNS boolean LANGUAGE sql SECURITY DEFINER AS 'SELECT true'"
    DROP = "DROP FUNCTION hookonce_once;"

    def complaints(self):
        lines = json.loads(self.hookonce("doctor", "--json", code=None).stdout)
        return [line["says"] for line in lines if line["check"] == "hookonce_once" and line["result"] == "failed"]

    @hook.slow
    def test_migrate_restores_it(self):
        self.start()
        _, role = self.role()
        self.db.sql("GRANT EXECUTE ON FUNCTION hookonce_once TO " + role)
        definition = "SELECT md5(pg_get_functiondef('hookonce_once'::regproc)), has_function_privilege('public', 'hookonce_once'::regproc, 'EXECUTE')"
        original = self.db.sql(definition)
        self.assertEqual(self.complaints(), [])
        for damage, granted in ((self.STUB % "hookonce_once(sink text, event_id text)", "t"),
                                ("ALTER FUNCTION hookonce_once SECURITY INVOKER", "t"),
                                (self.DROP + self.STUB % "hookonce_once(a text, b text)", "f"), (self.DROP, "f")):
            self.db.sql(damage)
            complaint, = self.complaints()
            self.assertIn("run hookonce migrate", complaint)
            self.assertIn("repaired function hookonce_once", self.cli("migrate"))
            self.assertEqual((self.complaints(), self.db.sql(definition)), ([], original))
            self.assertEqual(self.db.one("SELECT has_function_privilege('%s', 'hookonce_once'::regproc, 'EXECUTE')" % role), granted)
        self.assertNotIn("repaired", self.cli("migrate"))

    @hook.slow
    def test_shadow(self):
        self.forward()
        self.db.sql('CREATE SCHEMA "My App";' + self.STUB % '"My App".hookonce_once(text, text)')
        complaint, = self.complaints()
        self.db.sql(complaint[complaint.index("DROP"):])
        self.assertEqual(self.complaints(), [])


class Trials(Marks):
    def trial(self, *args):
        """Returns the request's headers, and the standard error."""
        run = self.hookonce(*args, "--url", self.app.url)
        self.assertRegex(run.stdout, r"\A200 [^\n]*\n\Z")
        return self.app.requests[-1].headers, run.stderr

    @hook.slow
    def test_keys(self):
        self.start()
        path = os.path.join(hook._scratch, self.db.name + ".json")
        with open(path, "wb") as file:
            file.write(event("evt_1"))
        self.app.answer = echo()
        keys = self.keys()
        for command, same in ((("send", path), "--key"), (("send", "--event", "evt_1"), "--key"),
                              (("trigger", "stripe", "invoice.paid"), "--id")):
            fresh = [self.trial(*command)[0]["Hookonce-Key"] for _ in range(2)]
            (first, said), (second, _) = (self.trial(*command, same, command[-1][-5:]) for _ in range(2))
            self.assertEqual(first["Hookonce-Key"], second["Hookonce-Key"])
            self.assertEqual(first["Hookonce-Event-Id"], json.loads(self.app.requests[-1].body)["id"])
            self.assertIn(": confirmed", said)
            keys += fresh + [first["Hookonce-Key"]]
        self.assertEqual(len(set(keys)), 10)
        self.assertRegex("".join(keys), "^[0-9a-f]{640}$")

    @hook.slow
    def test_reports(self):
        self.forward()
        for answer, report in ((lambda request: 200, "not confirmed: the response has no"), (echo(change=lambda key: "1"), "wrong key"),
                               (lambda request: (200, {"Hookonce-Outcome": "processed"}, b""), r"\A\Z")):
            self.app.answer = answer
            self.assertRegex(self.trial("trigger", "stripe", "invoice.paid")[1], report)
