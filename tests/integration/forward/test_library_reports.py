"""Guarantee 9: what confirmations report in Hookonce-Library is remembered and shown, at no cost to deliveries."""
import importlib
import json
import os
import pathlib
import re

import health_case
import hook
import postgres
from library_version import VERSION

CURRENT = "node/%s; middleware; signed" % VERSION


class Reports(health_case.Case):
    def setUp(self):
        super().setUp()
        self.configure("once = off\nforward = crm\n" + self.sink)

    def confirm(self, library, events=1):
        """Forwards events to a sink that confirms them, unless library is None. Returns the dispatcher's log."""
        self.library = library
        for _ in range(events):
            self.pay()
        run = self.hookonce("dispatch", "--drain", code=None)
        self.assertEqual((run.returncode, self.db.count("hookonce_forwards", "state <> 'processed'")), (0, 0), run)
        return run.stderr

    def stored(self):
        return [row[0] for row in self.db.sql("SELECT library FROM hookonce_sinks")]

    def verdicts(self):
        return [(f["code"], f["severity"]) for f in self.findings()]

    def before_writes(self, statement):
        self.db.sql("CREATE FUNCTION before_write() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NULL; END $$;"
                    "CREATE TRIGGER before_write BEFORE INSERT ON hookonce_sinks EXECUTE FUNCTION before_write()" % statement)

    def test_version_is_that_of_the_libraries(self):
        self.assertEqual(self.hookonce("--version").stdout.splitlines()[0], "hookonce " + VERSION)

    def test_every_shipped_library_can_be_recognized_as_old(self):
        names = {adapter.library for path in pathlib.Path(hook.TESTS, "lib/apps").glob("sdk_*.py")
                 for adapter in getattr(importlib.import_module(path.stem), "ADAPTERS", [])}
        shipped = re.search(r"shipped\[\] = \{(.*?)\}", pathlib.Path(hook.ROOT, "src/outbox/forward/sdk_report.c").read_text(), re.S)[1]
        self.assertLessEqual(names, set(re.findall(r'"(.*?)"', shipped)))

    @hook.long
    def test_notices_end_with_a_current_signed_library(self):
        self.configure("forward = crm\n%s[alerts]\ncommand = touch %s/alerted\nstate = %s/alerts" % (self.sink, self.dir, self.dir))
        self.confirm("node/1.1.9; middleware; signed")
        self.ok("alerts", "run")
        self.assertFalse(os.path.exists(self.dir + "/alerted"))
        self.assertEqual(self.verdicts(), [("library_outdated", "ok")])
        self.ok("status", "--check")
        self.assertRegex(self.hookonce("doctor", code=None).stdout, r"\nnote +crm .*node/1\.1\.9, but %s is current" % VERSION)
        self.confirm(CURRENT)
        self.assertEqual(self.verdicts(), [])
        shown = "confirms with node/%s (middleware, signed)" % VERSION
        self.assertRegex(self.hookonce("doctor", code=None).stdout, r"\nok +crm .*" + re.escape(shown))
        self.assertIn(shown, self.ask("outbox", env=self.env).body.decode())

    def test_a_middleware_that_confirms_without_a_secret_is_outdated(self):
        """Updating such a library would stop its forwards, so the notice names the secret first."""
        for library in "django/1.11.0", "mine/9":
            self.confirm(library + "; middleware")
            self.assertEqual(self.verdicts(), [("library_outdated", "ok")])
            doctor = self.hookonce("doctor", code=None).stdout
            self.assertRegex(doctor, r"\nnote +crm .*%s accepts forged keys.*first set HOOKONCE_SECRET" % library)
            self.assertNotRegex(doctor, r"\nok +crm .*confirms with")
        self.confirm("mine/9; middleware; signed")
        self.assertEqual(self.verdicts(), [])

    def test_a_failure_beside_a_success_is_the_reviews_whole_error(self):
        self.confirm(CURRENT + "; failed-after-commit")
        self.assertEqual(self.db.sql("SELECT detail ->> 'error' FROM webhook_reviews"),
                         [("HTTP 200: a job or callback failed after the commit: see the application's log",)])

    def test_malformed_header_names_no_library(self):
        self.confirm("<script>/1'; function; signed")
        self.assertEqual((self.stored(), self.codes()), ([""], ["library_outdated"]))
        self.assertIn("confirms with an unnamed library", self.ask("outbox", env=self.env).body.decode())

    def test_only_a_change_runs_a_statement(self):
        self.db.sql("CREATE TABLE writes ()")
        self.before_writes("INSERT INTO writes SELECT WHERE current_query() ~ 'confirmed = true'")
        for library, writes in (None, 0), ("", 1), ("", 1), (CURRENT, 2), (CURRENT + "; errors-unseen", 2), (None, 2), \
                (CURRENT + "; deferred-jobs", 3), (CURRENT, 3), (CURRENT + "; deferred-jobs", 3):
            self.confirm(library)
            self.assertEqual(self.db.count("writes"), writes, library)

    def test_failure_to_store_does_not_affect_the_delivery(self):
        self.before_writes("RAISE 'not now'")
        self.assertEqual(self.confirm(CURRENT).count("cannot record what the library of forward crm reports"), 1)
        self.assertEqual((self.stored(), len(self.server.requests)), ([], 1))

    @hook.slow
    def test_locked_row_does_not_hold_up_the_dispatcher(self):
        self.confirm("")
        session = postgres.Connection(self.db.url)
        session.run("BEGIN")
        session.run("SELECT FROM hookonce_sinks FOR UPDATE")
        self.assertIn("55P03", self.confirm(CURRENT))
        session.run("COMMIT")
        self.confirm(CURRENT)
        self.assertEqual(self.stored(), [CURRENT])

    @hook.long
    def test_no_rollback_stays_until_it_is_resolved(self):
        self.assertIn("review=no_rollback", self.confirm(CURRENT + "; no-rollback"))
        self.confirm(CURRENT + "; no-rollback")
        self.confirm(CURRENT)
        self.assertEqual((self.verdicts(), self.hookonce("status", "--check", code=None).returncode), ([("no_rollback", "warning")], 1))
        review, = json.loads(self.ok("review", "--json"))
        self.assertIn("evt_1", json.dumps(review["detail"]))
        self.ok("review", "resolve", str(review["id"]), "--note", "converted")
        self.confirm(CURRENT)
        self.assertEqual(self.verdicts(), [])
        self.sink_status = 500  # a confirmation counts with any status
        self.confirm(CURRENT + "; no-rollback")
        self.assertIn("no_rollback", self.codes())

    @hook.long
    def test_an_incomplete_rollback_opens_a_review_for_its_event(self):
        self.confirm(CURRENT + "; no-rollback")
        self.confirm(CURRENT + "; no-rollback; incomplete-rollback")
        reviews = {review["reason"]: json.dumps(review) for review in json.loads(self.ok("review", "--json"))}
        self.assertEqual(set(reviews), {"no_rollback", "applied_with_error"})
        self.assertIn("evt_2", reviews["applied_with_error"])
        self.assertIn("an earlier attempt failed after it wrote to a table that cannot roll back", reviews["applied_with_error"])

    @hook.slow
    def test_removed_library_is_forgotten(self):
        self.confirm("")
        self.confirm(None, events=19)
        self.assertEqual(self.codes(), ["library_outdated"])
        self.confirm(None)
        self.assertEqual(self.codes(), [])

    @hook.slow
    def test_only_configured_http_sinks_have_a_library(self):
        command = 'forward = crm\n[sink crm]\ntype = exec\ncommand = echo "Hookonce-Applied: $HOOKONCE_KEY"'
        self.confirm("mine/1; middleware")
        self.configure(command)
        self.confirm(None)
        self.assertEqual(self.db.count("hookonce_forwards", "applied_at IS NOT NULL"), 2)
        self.assertEqual((self.stored(), self.codes()), ([""], []))

    @hook.slow
    def test_last_of_quick_changes_is_stored(self):
        libraries = iter(["", "mine/1; function", CURRENT])
        self.server.answer = lambda request: (200, {"Hookonce-Applied": request.headers["Hookonce-Key"], "Hookonce-Library": next(libraries)}, b"")
        self.configure("forward = crm\n%sorder = body:type" % self.sink)
        self.confirm(None, events=3)
        self.assertEqual(self.stored(), [CURRENT])
