"""Guarantee 9: a failure after the commit is reported only in the response. If that is lost, a route with such work gets a review."""
import json
import subprocess

import hook
from forward_case import Forward, event

LIBRARY = "shop/1.0; function"
LOST = "an earlier attempt committed, but its confirmation was lost: check that the jobs after the commit have run"


class LostJobs(Forward):
    def setUp(self):
        super().setUp()
        self.forward("once = on")

    def confirm(self, *flags, library=LIBRARY):
        self.app.answer = lambda request: (200, {"Hookonce-Applied": request.headers["Hookonce-Key"], "Hookonce-Library": "; ".join((library, *flags))}, b"")

    def applied(self, name, *flags):
        self.confirm(*flags)
        self.deliver(event(name))
        self.assertEqual(self.sent(), [name])

    def lose(self, name, answer=lambda request: request.hang_up()):
        self.app.answer = answer
        self.deliver(event(name))
        self.assertEqual(self.sent(), [name])

    def retried(self, name, *flags):
        self.db.set_deliveries("available_at = now()", "true")
        self.confirm(*flags)
        self.assertEqual(self.sent(), [name])
        self.assertEqual(self.forwards("published_at IS NULL"), [])

    def reviews(self):
        rows = self.db.sql("SELECT split_part(event_id, ':', 2), reason, detail FROM webhook_reviews WHERE resolved_at IS NULL ORDER BY id")
        return [(name, reason, json.loads(detail)["error"]) for name, reason, detail in rows]

    def assertReviewed(self, *names):
        self.assertEqual(self.reviews(), [(name, "applied_with_error", LOST) for name in names])

    def test_any_lost_response_opens_a_review(self):
        self.applied("evt_job", "deferred-jobs")
        self.applied("evt_plain")
        self.lose("evt_reset")
        self.retried("evt_reset", "duplicate")
        for status in 504, 503, 500:  # what servers and proxies make of a crash or a timeout
            self.lose("evt_%d" % status, lambda request: status)
            self.retried("evt_%d" % status, "duplicate")
        self.assertReviewed("evt_reset", "evt_504", "evt_503", "evt_500")
        check = self.hookonce("status", "--check", code=1)
        self.assertIn("or lost its response", check.stdout)

    def test_a_request_that_libcurl_repeats_is_a_retry(self):
        """The second event reuses the first one's connection, which the route's dying worker closes."""
        def answer(request):
            number = len(self.app.requests)
            self.confirm("deferred-jobs" if number == 1 else "duplicate")
            confirmation, self.app.answer = self.app.answer, answer
            return request.hang_up() if number == 2 else confirmation(request)
        self.forward("once = on", "order = all")
        self.app.answer = answer
        self.deliver(event("evt_1"))
        self.deliver(event("evt_2"))
        self.assertEqual(self.sent(), ["evt_1", "evt_2", "evt_2"])
        self.assertReviewed("evt_2")

    def test_a_route_without_jobs_gets_none(self):
        self.applied("evt_plain")
        self.lose("evt_1")
        self.retried("evt_1", "duplicate")
        self.assertReviewed()

    def test_a_retry_that_does_the_work_gets_none(self):
        self.applied("evt_job", "deferred-jobs")
        for name, flags in ("evt_1", ["deferred-jobs"]), ("evt_2", []):
            self.lose(name)
            self.retried(name, *flags)
        self.assertReviewed()

    def test_a_first_attempt_gets_none(self):
        """As after the inbox was restored from a backup."""
        self.applied("evt_job", "deferred-jobs")
        self.applied("evt_1", "duplicate")
        self.assertReviewed()

    def test_an_operators_retry_keeps_the_doubt(self):
        self.applied("evt_job", "deferred-jobs")
        self.lose("evt_1")
        self.cli("retry", "--yes", "evt_1")
        self.retried("evt_1", "duplicate")
        self.assertReviewed("evt_1")

    def test_a_new_url_starts_without_jobs(self):
        self.applied("evt_job", "deferred-jobs")
        self.app.url += "/new"
        self.forward("once = on")
        self.lose("evt_1")
        self.retried("evt_1", "duplicate")
        self.assertReviewed()

    def test_a_dispatcher_keeps_what_another_has_learnt(self):
        """The flag is stored after this dispatcher has read the sink's row, and before it records a new version."""
        def answer(request):
            if request.headers["Hookonce-Event-Id"] == "evt_1":
                return old(request)
            hook.psql(self.db.url, "UPDATE hookonce_sinks SET defers_jobs = true")
            return new(request)
        self.forward("once = on", "order = all")
        self.applied("evt_plain")
        old = self.app.answer
        self.confirm(library="shop/2.0; function")
        new, self.app.answer = self.app.answer, answer
        self.deliver(event("evt_1"))
        self.deliver(event("evt_2"))
        self.assertEqual(self.sent(), ["evt_1", "evt_2"])
        self.assertEqual(self.db.sql("SELECT library, defers_jobs FROM hookonce_sinks"), [("shop/2.0; function", "t")])

    @hook.slow
    def test_a_dispatcher_that_dies_loses_the_response(self):
        self.applied("evt_job", "deferred-jobs")
        started = []
        self.app.answer = lambda request: (hook.wait_for(lambda: started), started[0].kill(), request.hang_up())[-1]
        self.deliver(event("evt_1"))
        started.append(subprocess.Popen([hook.OPERATOR, "dispatch", "--drain"], env=hook.environment(HOOKONCE_CONF=self.conf)))
        self.assertEqual(started[0].wait(hook.PATIENCE), -9)
        self.retried("evt_1", "duplicate")
        self.assertReviewed("evt_1")
