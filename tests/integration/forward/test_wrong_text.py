"""Guarantee 11: a success_text that has never matched does not repeat a working route, and an outage still gets its retries."""
import subprocess

import gateways
import hook
import releases
from forward_case import event
from receiver import Route

MINUTE = 60


class Case(hook.Case):
    def setUp(self) -> None:
        self.db = self.new_database()
        self.env = hook.environment(self.db)
        self.text = b"ok"
        self.app = Route(lambda request: (200, {}, self.text))
        self.addCleanup(self.app.close)
        self.db.sql("CREATE TABLE waits (seconds float8); CREATE FUNCTION note_wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " INSERT INTO waits VALUES (extract(epoch FROM NEW.available_at - now())); RETURN NEW; END $$;"
                    "CREATE TRIGGER a_note BEFORE UPDATE ON hookonce_queue FOR EACH ROW"
                    " WHEN (OLD.state = 'sending' AND NEW.state = 'retrying') EXECUTE FUNCTION note_wait()")
        self.hold_retries()

    def new_database(self) -> hook.Database:
        db = hook.Database()
        self.addCleanup(db.close)
        return db

    def configure(self, *keys: str, path: str = "/notify") -> None:
        self.write_conf(hook.ENDPOINT, "forward = " + self.app.url + path, *keys)

    def forward(self, event_id: str, text: bytes) -> None:
        self.text = text
        self.assertAnswer(self.cgi(event(event_id)), 200)
        self.drain_queue()

    def retry(self, times: int) -> None:
        for _ in range(times):
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying'")
            self.drain_queue()

    def purge(self, age: str) -> None:
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '{0}', received_at = now() - interval '{0}'".format(age))
        self.hookonce("purge", "--payload", "30d", "--keys", "400d")
        self.assertEqual(self.db.count("outbox", "response IS NOT NULL"), 0)

    def assertBounded(self, text: bytes = b"ERROR") -> None:
        self.forward("evt_failing", text)
        self.retry(3)
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_queue"), [("dead", "3")])

    def assertOrdinary(self) -> None:
        self.forward("evt_failing", b"ERROR")
        self.retry(3)
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_queue"), [("retrying", "4")])
        self.assertEqual(self.db.count("waits", "seconds > 60"), 0)


class NeverMatched(Case):
    def assertSchedule(self, *keys: str) -> None:
        self.configure("success_text = OK", *keys)
        self.assertBounded(b"ok")
        first, second = (float(seconds) for seconds, in self.db.sql("TABLE waits"))
        self.assertEqual((1 <= first <= 2, 30 * MINUTE <= second <= 60 * MINUTE, len(self.app.requests)), (True, True, 3), (first, second))
        self.assertEqual(self.db.sql("SELECT reason FROM webhook_reviews"), [("message_may_be_there",)])
        causes = " ".join(self.hookonce("causes").stdout.split())
        self.assertRegex(causes, r"success_text: ok; expected: OK.*\[messages_dead\]: the application has never responded with the expected text")

    def test_schedule(self) -> None:
        self.assertSchedule()

    @hook.long
    def test_schedule_of_one_at_a_time(self) -> None:
        self.assertSchedule("concurrency = 1")

    @hook.long
    def test_a_filter_retries_it_until_it_is_a_dead_letter(self) -> None:
        self.configure("success_text = OK")
        self.forward("evt_1", b"ERROR")
        self.hookonce("retry", "--yes")
        self.drain_queue()
        self.assertEqual(len(self.app.requests), 2)
        self.retry(3)
        self.assertIn("1 excluded: unconfirmed", self.hookonce("retry", "--yes", code=None).stderr)
        self.assertEqual(self.db.one("SELECT state FROM hookonce_queue"), "dead")

    @hook.long
    def test_other_failures_do_not_count(self) -> None:
        self.configure("success_text = OK")
        self.forward("evt_1", b"ok")
        self.app.answer = lambda request: 503
        self.retry(3)
        self.assertEqual((self.db.sql("SELECT state FROM hookonce_queue"), self.db.count("waits", "seconds > 60")), ([("retrying",)], 0))

    @hook.long
    def test_sink(self) -> None:
        self.write_conf(hook.ENDPOINT, "[sink crm]", "type = http", "url = " + self.app.url, "secret = c2VjcmV0IG9mIHRoZSBzaW5r", "success_text = empty")
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200)
        self.drain_queue()
        self.retry(3)
        self.assertEqual(len(self.app.requests), 3)
        self.assertRegex(" ".join(self.hookonce("causes").stdout.split()), "ok; expected: no text.*the receiver has never responded")

    @hook.long
    def test_text_of_a_preset(self) -> None:
        variables, body = gateways.sign("robokassa", gateways.payment("robokassa"))
        self.write_conf(gateways.section("robokassa") + "forward = " + self.app.url)
        self.assertEqual(hook.cgi(self.env, hook.variables(body, path="/webhooks/robokassa", **variables), body).status, 200)
        self.drain_queue()
        self.retry(3)
        self.assertEqual(self.db.sql("SELECT state, attempts, last_error LIKE '%: ok; expected: OK*' FROM hookonce_queue"), [("dead", "3", "t")])

    def test_empty_keeps_the_limit_after_a_match(self) -> None:
        self.configure("success_text = empty")
        self.forward("evt_1", b"")
        self.assertBounded(b"Deprecated: Creation of dynamic property")
        self.assertIn("may have applied these", " ".join(self.hookonce("causes").stdout.split()))

    @hook.long
    def test_changed_text(self) -> None:
        self.configure("success_text = ok")
        self.forward("evt_1", b"ok")
        self.configure("success_text = OK")
        self.assertBounded(b"ok")

    @hook.long
    def test_changed_url(self) -> None:
        self.configure("success_text = ok")
        self.forward("evt_1", b"ok")
        self.configure("success_text = ok", path="/elsewhere")
        self.assertBounded()

    @hook.long
    def test_text_copied_without_its_markup(self) -> None:
        self.configure()
        self.forward("evt_1", b"<p>OK</p>")
        self.configure("success_text = OK")
        self.assertBounded(b"<p>OK</p>")
        self.assertIn("markup", self.hookonce("causes").stdout)


class Matched(Case):
    def test_also_after_a_purge(self) -> None:
        self.configure("success_text = OK")
        self.forward("evt_1", b"OK")
        self.purge("500 days")
        self.assertOrdinary()
        self.assertNotIn("never responded", self.hookonce("causes").stdout)

    @hook.long
    def test_before_the_key_was_set(self) -> None:
        self.configure()
        self.forward("evt_1", b"OK17")
        self.configure("success_text = OK*")
        self.assertOrdinary()

    @hook.long
    def test_a_first_match_ends_the_count(self) -> None:
        self.configure("success_text = OK")
        self.forward("evt_1", b"ERROR")
        self.forward("evt_2", b"OK")
        self.text = b"ERROR"
        self.retry(3)
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_queue"), [("retrying", "4")])


@hook.slow
class AfterUpgrade(Case):
    """Release 1.6.0 has the history, on its own schema."""

    def setUp(self) -> None:
        super().setUp()
        self.release = releases.Release(self, "v48", self.app)
        self.upgraded = False

    def new_database(self) -> hook.Database:
        return releases.database(self, 48)

    def hookonce(self, *args: str, **more: object) -> subprocess.CompletedProcess:
        if self.upgraded:
            return super().hookonce(*args, **more)
        return subprocess.CompletedProcess(args, 0, self.release.run(*args))

    def cgi(self, body: bytes) -> hook.Answer:
        return super().cgi(body) if self.upgraded else self.release.cgi(hook.signed(body), body)

    def upgrade(self) -> None:
        self.upgraded = True
        self.hookonce("migrate")

    def match_once(self, pattern: str = "OK", text: bytes = b"OK") -> None:
        self.configure("success_text = " + pattern)
        self.forward("evt_1", text)

    def test_matched(self) -> None:
        self.match_once()
        self.upgrade()
        self.assertOrdinary()

    def test_matched_in_markup(self) -> None:
        self.match_once("*<![CDATA[SUCCESS]]>*", b"<xml><![CDATA[SUCCESS]]></xml>")
        self.upgrade()
        self.assertOrdinary()

    def test_matched_and_redacted(self) -> None:
        self.match_once()
        self.purge("40 days")
        self.upgrade()
        self.assertOrdinary()

    def test_matched_and_deleted(self) -> None:
        self.match_once()
        self.purge("500 days")
        self.assertEqual(self.db.count("outbox"), 0)
        self.upgrade()
        self.assertOrdinary()

    def test_text_changes_after_the_upgrade(self) -> None:
        self.match_once()
        self.purge("40 days")
        self.upgrade()
        self.drain_queue()
        self.configure("success_text = ok")
        self.assertBounded(b"OK")

    def test_wrong_text_is_added_with_the_upgrade(self) -> None:
        self.configure()
        self.forward("evt_1", b"ok")
        self.upgrade()
        self.configure("success_text = OK")
        self.assertBounded(b"ok")

    def test_never_matched(self) -> None:
        self.match_once(text=b"ok")
        self.upgrade()
        self.retry(4)
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_queue"), [("dead", "4")])
