"""hookonce check-route: a correct route passes, and each check has routes that fail it.
tests/integration/sdk runs the command against the real libraries."""
import functools
import itertools
import json
import os
import pathlib
import re
import threading
import urllib.parse

import every_sender
import hook
from forward_case import STRIPE, Forward, event
from marking_route import Route
from receiver import KEY

CHECKS = ["bad signature", "forged key", "forced rollback", "ignored type", "the event", "its duplicate", "concurrent pair", "two events", "two customers", "burst"]
EFFECTS = 24  # of a whole check
LINE = "    concurrency = unrelated"
SAMPLE = "stripe", "checkout.session.completed"


class CheckRoute(Forward):
    def setUp(self):
        super().setUp()
        self.forward()
        self.effects = os.path.join(hook._scratch, self.db.name + ".effects")

    def command(self, *args):
        return self.hookonce("check-route", *args, code=None)

    def check(self, route, *what, count=True):
        """Returns the lines that are not ok, as {check: line}."""
        self.route = self.app.answer = route(self.effects)
        run = self.command(*(what or SAMPLE), "--url", self.app.url, "--yes", *(("--count", "wc -l <" + self.effects) if count else ()))
        lines = {name.strip(): word + " " + text for word, name, text in re.findall(r"^(ok|warning|FAILED|skipped) +(.{16}) (.*)", run.stdout, re.M)}
        self.assertEqual(list(lines)[:len(CHECKS)], CHECKS, run)
        self.assertEqual(run.returncode, int("FAILED" in run.stdout), run)
        self.printed, self.proven = run.stdout, "exactly once" in run.stdout + run.stderr
        self.assertFalse(self.proven and (run.returncode != 0 or not count), run)
        return {name: line for name, line in lines.items() if not line.startswith("ok")}

    def assertFailsOnly(self, route, check, remedy, *what):
        problems = {name: line for name, line in self.check(route, *what).items() if not line.startswith("skipped")}
        self.assertEqual(list(problems), [check], problems)
        self.assertRegex(problems[check], "^FAILED .*" + remedy)


class Basics(CheckRoute):
    def test_a_correct_route(self):
        self.assertEqual((self.check(Route), self.proven), ({}, True))
        self.assertEqual(len(set(self.route.effects.read_text().split())), EFFECTS)

    def test_without_a_count_nothing_is_proven(self):
        self.assertEqual((self.check(Route, count=False), self.proven), ({}, False))

    def test_it_asks_first(self):
        run = self.command(*SAMPLE, "--url", self.app.url, "--count", "touch %s; echo 0" % self.effects)
        self.assertEqual((run.returncode, self.app.requests, os.path.exists(self.effects)), (1, [], False))
        self.assertIn("--yes", run.stderr)

    def test_a_broken_count_sends_nothing(self):
        for command, message in (("exit 3", "failed"), ("true", "only a number"), ("echo count; echo 1", "only a number"), ("echo 1 2", "only a number"),
                                 ("printf '\\033[2J'", r'printed "\?\[2J"'), ("yes", "only a number"), ("echo " + "9" * 30, "only a number"),
                                 ("echo nan", "only a number"), ("echo 0x10", "only a number"), ("echo 1.2.3", "only a number"), ("echo 7,00", "only a number")):
            run = self.command(*SAMPLE, "--url", self.app.url, "--yes", "--count", command)
            self.assertEqual((run.returncode, self.app.requests), (1, []), command)
            self.assertRegex(run.stderr, message)

    def test_usage(self):
        url = "--url", self.app.url
        for args in (SAMPLE, ("stripe", *url), (*SAMPLE, "--event", "e", *url), ("--event", "e"), ("--event", "e", "--secret", "s", *url),
                     (*SAMPLE, "--sink", "app"), ("strpe", "a", "--secret", "s", *url)):
            self.assertEqual(self.command(*args, "--yes").returncode, 2, args)

    def test_the_secret_is_blamed_only_if_the_response_suggests_it(self):
        for status, text, remedy in ((400, b"No Signatures found", "signing secret"), (401, b"", "signing secret"), (400, b"the invoice has no price", "--set"),
                                     (400, b"", "--set"), (403, b"CSRF verification failed", "exempt the route")):
            self.app.answer = lambda request: (status, {}, text)
            failed = re.search(r"the route failed .*", self.command(*SAMPLE, "--url", self.app.url, "--yes").stdout)[0]
            self.assertIn(remedy, failed)
            self.assertEqual("secret" in failed.lower(), "secret" in remedy, failed)

    def test_other_targets(self):
        self.app.answer = lambda request: (400, {"Hookonce-Outcome": "rejected"}, b"")
        for url, what, message in ((self.app.url, SAMPLE, "hookonce itself"), ("http://127.0.0.1:%d/" % hook.free_port(), SAMPLE, "did not respond"),
                                   (self.app.url, ("--event", "evt_none"), "not found")):
            run = self.command(*what, "--url", url, "--yes")
            self.assertEqual((run.returncode, run.stdout), (1, ""))
            self.assertIn(message, run.stderr)


@hook.slow
class Failures(CheckRoute):
    def test_a_bad_signature_is_accepted(self):
        class Unverified(Route):
            provider_signed = staticmethod(lambda request: True)

        class NoContent(Route):
            def reject(self, request):
                return 204
        self.assertFailsOnly(Unverified, "bad signature", "had an effect.*verify the signature")
        self.assertFailsOnly(NoContent, "bad signature", "accepted.*204")

    def test_a_rejected_request_stores_the_mark(self):
        class Commits(Route):
            def reject(self, request):
                self.marks.add(request.headers["Hookonce-Key"])
                return 400
        self.assertFailsOnly(Commits, "forced rollback", "a rejected request has stored the mark")

    def test_a_forged_key_is_accepted(self):
        class NoSecret(Route):
            secret, library = None, "test/1.2.0; middleware"

        class OnlyIfPresent(Route):
            def accepts_key(self, request):
                return "Hookonce-Signature" not in request.headers or super().accepts_key(request)

        class AnySignature(Route):
            def accepts_key(self, request):
                return "Hookonce-Signature" in request.headers

        class RejectsOnlyTrials(NoSecret):
            def accepts_key(self, request):
                return "Hookonce-Trial" not in request.headers

        class WorksFirst(Route):
            def accepts_key(self, request):
                return super().accepts_key(request) or self.work(request)
        self.assertFailsOnly(WorksFirst, "forged key", "rejected with HTTP 403, but had an effect")
        for route in NoSecret, OnlyIfPresent, AnySignature:
            self.assertFailsOnly(route, "forged key", "HOOKONCE_SECRET")
        self.assertRegex(self.check(RejectsOnlyTrials)["forged key"], "^FAILED .*HOOKONCE_SECRET")

    def test_an_effect_survives_the_rollback(self):
        class OtherConnection(Route):
            def trial(self, request, key):
                self.work(request)
                return super().trial(request, key)

        class MyIsam(Route):
            library = Route.library + "; no-rollback"
        self.assertFailsOnly(OtherConnection, "forced rollback", r"\+1.*another connection")
        self.assertFailsOnly(MyIsam, "forced rollback", "InnoDB")

    def test_the_event_is_lost_or_doubled(self):
        class RemembersInMemory(Route):
            seen = set()

            def trial(self, request, key):
                self.seen.add(request.body)
                return super().trial(request, key)

            def work(self, request):
                if request.body not in self.seen:
                    super().work(request)

        class Unconfirmed(Route):
            def confirm(self, key):
                return 200
        self.assertFailsOnly(RemembersInMemory, "the event", "without an effect.*outside the database")
        self.assertFailsOnly(Unconfirmed, "the event", "not confirmed.*return its headers")

    def test_a_failure_beside_the_confirmation(self):
        for flag, remedy in ("second-call", "in one call"), ("failed-after-commit", "after the commit"):
            self.assertFailsOnly(type("Flagged", (Route,), {"library": Route.library + "; " + flag}), "the event", remedy)

    def test_a_duplicate_is_applied_or_refused(self):
        class Again(Route):
            def duplicate(self, request, key):
                self.work(request)
                return self.confirm(key)

        class Conflict(Route):
            def duplicate(self, request, key):
                return 409
        self.assertFailsOnly(Again, "its duplicate", r"\+1.*primary key")
        self.assertFailsOnly(Conflict, "its duplicate", "409")

    def test_a_concurrent_pair_is_doubled_or_lost(self):
        class LooksFirst(Route):
            """The second event's requests both look for the mark before either stores it."""
            both = threading.Barrier(2, timeout=hook.PATIENCE)
            alone = False

            def __call__(self, request):
                key = request.headers["Hookonce-Key"]
                if self.alone or not self.marks or key in self.marks:
                    return super().__call__(request)
                self.both.wait()
                self.alone = True
                self.overlap(request)
                return self.confirm(key)

            def overlap(self, request):
                self.work(request)

        class BothYield(LooksFirst):
            def overlap(self, request):
                pass

        class FirstEventAddsMore(LooksFirst):
            """The doubled pair changes the count by as much as the first event."""
            def __call__(self, request):
                return Route.__call__(self, request) if len(self.marks) < 2 else super().__call__(request)

            def work(self, request):
                if not self.effects.read_text():
                    super().work(request)
                super().work(request)
        self.assertFailsOnly(LooksFirst, "concurrent pair", r"\+2.*primary key")
        self.assertFailsOnly(FirstEventAddsMore, "concurrent pair", r"\+2 instead of \+1")
        self.assertFailsOnly(BothYield, "concurrent pair", "without an effect")

    def test_routes_without_a_current_library(self):
        class Plain(Route):
            secret = None

            def transaction(self, request, key):
                self.work(request)
                return 200

        class Released(Route):
            secret = None

            def trial(self, request, key):
                self.marks.add(key)
                self.work(request)
                return self.confirm(key)

            def confirm(self, key):
                return 200, {"Hookonce-Applied": key}, b""
        for route, remedy, failing in (Plain, "call once", [*CHECKS[1:3], "the event"]), (Released, "upgrade", CHECKS[1:3]):
            problems = self.check(route)
            self.assertEqual([name for name, line in problems.items() if line.startswith("FAILED") and remedy in line], failing)

    def test_the_routes_text_stays_text(self):
        class Broken(Route):
            def transaction(self, request, key):
                return 500, {}, b"no such table \x1b[2J%s\nok       the event"
        self.assertRegex(self.check(Broken)["the event"], r"^FAILED .*500: no such table \[2J%s ok the event\).*--event")


@hook.slow
class IgnoredType(CheckRoute):
    def route_that_ignores(self, response):
        class Ignores(Route):
            def transaction(self, request, key):
                return super().transaction(request, key) if json.loads(request.body)["type"] == SAMPLE[1] else response
        return Ignores

    def test_a_route_must_confirm_what_it_ignores(self):
        exited = {"Hookonce-Library": Route.library + "; exited"}
        for response, remedy in ((200, "do not exit or return before once"), (500, "return normally"), ((500, exited, b""), "the work called exit"),
                                 ((400, exited, b""), "the work called exit")):
            self.assertFailsOnly(self.route_that_ignores(response), "ignored type", remedy)

    def test_a_rejection_only_warns(self):
        (name, line), = self.check(self.route_that_ignores(400)).items()
        self.assertRegex(name + " " + line, "^ignored type warning .*HTTP 400")

    def test_a_forward_that_would_not_send_it_only_warns(self):
        self.write_conf("%sforward = %s\n[sink billing]\nevent_type = %s\n" % (STRIPE, self.app.url, SAMPLE[1]))
        (name, line), = self.check(self.route_that_ignores(200)).items()
        self.assertRegex(name + " " + line, "^ignored type warning .*before once")

    def test_it_has_the_samples_data_and_its_own_id_and_key(self):
        self.check(Route)
        (ignored,) = (request for request in self.app.requests if b"hookonce_ignored" in request.body)
        body, others = json.loads(ignored.body), [request for request in self.app.requests if request is not ignored]
        self.assertEqual((body["type"], body["data"]["object"]["amount_total"], ignored.headers["Hookonce-Trial"]), ("hookonce_ignored", 2000, "rollback"))
        self.assertNotIn(body["id"], [json.loads(request.body)["id"] for request in others])
        self.assertNotIn(ignored.headers["Hookonce-Key"], [request.headers["Hookonce-Key"] for request in others])

    def test_types_in_a_header_in_a_form_and_nowhere(self):
        self.app.answer = lambda request: (200, {"Hookonce-Trial": "rolled-back"}, b"")
        for provider, kind, count in ("github", "push", 1), ("payfast", "COMPLETE", 1), ("telegram", "update", 0):
            self.app.requests.clear()
            run = self.command(provider, kind, "--secret", "secret", "--url", self.app.url, "--yes")
            self.assertRegex(run.stdout, "%s +ignored type" % ("ok" if count else "skipped"), run)
            named = [request for request in self.app.requests if b"=hookonce_ignored" in request.body or "hookonce_ignored" in request.headers.values()]
            self.assertEqual(len(named), count, provider)


@hook.slow
class Amounts(CheckRoute):
    def balance(self, expression, route=Route):
        """The balance is an expression of NR, the number of effects."""
        self.app.answer = route(self.effects)
        return self.command(*SAMPLE, "--url", self.app.url, "--yes", "--count", "awk 'END { %s }' %s" % (expression, self.effects))

    def test_any_constant_effect(self):
        for expression, change in (("print 500 * NR", "+500"), ("print -7 - NR", "-1"), ('printf "%.2f", 7 + NR / 100', "+0.01"),
                                   ('printf "%.17g", 1000.1 - 19.99 * NR', "-19.99"), ('printf "%.3e", NR * 2e6', "+2000000")):
            run = self.balance(expression)
            self.assertEqual(run.returncode, 0, run)
            self.assertIn("concurrent pair  confirmed, 1 effect of %s\n" % change, run.stdout)
            self.assertIn("two events       confirmed, 2 effects\n", run.stdout)

    def test_an_effect_that_varies(self):
        self.assertRegex(self.balance("print 5000 * NR + (NR == 3)").stdout, r"FAILED +concurrent pair .*\+5001 instead of \+5000")

    def test_the_event_that_measures_the_effect_fails(self):
        class FailsSecondEvent(Route):
            def confirm(self, key):
                return 500 if len(self.marks) == 2 else super().confirm(key)
        self.assertRegex(self.balance("print 500 * NR", FailsSecondEvent).stdout, r"FAILED +concurrent pair +the route failed \(HTTP 500")

    def test_set(self):
        (name, line), = self.check(Route, *SAMPLE, "--set", "data.object.customer=cus_mine").items()
        self.assertRegex(name + " " + line, "^two customers skipped .*a second --set")
        self.assertEqual({json.loads(request.body)["data"]["object"]["customer"] for request in self.app.requests}, {"cus_mine"})


class Overlapping(Route):
    """The transactions of the two events are both open before either commits."""
    events = "n2", "n3"

    def __init__(self, effects):
        super().__init__(effects)
        self.both, self.overlapped = threading.Barrier(2, timeout=hook.PATIENCE), set()

    def __call__(self, request):
        event_id = json.loads(request.body)["id"]
        if not event_id.endswith(self.events) or event_id in self.overlapped:
            return super().__call__(request)
        self.overlapped.add(event_id)
        return self.second(request) if self.both.wait() else super().__call__(request)

    def second(self, request):
        return super().__call__(request)


@hook.slow
class TwoEvents(CheckRoute):
    class StaleTotal(Overlapping):
        def second(self, request):
            self.marks.add(request.headers["Hookonce-Key"])
            return self.confirm(request.headers["Hookonce-Key"])

    def test_both_have_their_effect(self):
        self.assertEqual((self.check(Overlapping), self.proven, len(self.route.overlapped)), ({}, True, 2))

    def test_an_effect_is_lost(self):
        self.forward("concurrency = 16")
        self.assertFailsOnly(self.StaleTotal, "two events", r"\+1 instead of \+2.*delete the forward's concurrency, because the default")

    def test_the_remedy_ends_the_failure(self):
        self.forward("concurrency = 16", "order = body:data.object.customer")
        (name, line), = self.check(self.StaleTotal).items()
        self.assertEqual((name, self.proven), ("two events", False))
        self.assertRegex(line, r"^warning .*\+1 instead of \+2.*check that the forward's order")

    def test_what_the_result_means_for_concurrency(self):
        for key, endpoint, said in (("", "", "warning .*never sends these events together, unless you give it a concurrency above 1"),
                                    ("concurrency = unrelated", "", "warning .*never sends these events together"),
                                    ("concurrency = 1", "", "warning .*never sends these events together"),
                                    ("", "related = off", "warning .*never sends these events together"),
                                    ("concurrency = 2", "related = off", "FAILED .*delete the forward's concurrency"),
                                    ("concurrency = 2\norder = body:data.object.id", "", "FAILED .*delete the forward's concurrency"),
                                    ("", "related = body:data.object.id", "FAILED .*set concurrency = 1")):
            self.forward(key, endpoint=endpoint)
            self.assertRegex(self.check(self.StaleTotal)["two events"], said)
            self.assertFalse(self.proven or LINE in self.printed, self.printed)

    def test_a_correct_route_is_told_how_to_get_more_events(self):
        for key, endpoint, last in (("", "", LINE), ("concurrency = 1", "", LINE), ("concurrency = unrelated", "", "exactly once"),
                                    ("", "related = off", "concurrency = 1, and run this check again")):
            self.forward(key, endpoint=endpoint)
            self.check(Overlapping)
            self.assertIn(last, self.printed.splitlines()[-1])

    def test_a_failed_event_is_retried_with_its_key(self):
        class Deadlock(Overlapping):
            def second(self, request):
                self.failed = request
                return 500

        class Broken(Route):
            def transaction(self, request, key):
                return 500 if json.loads(request.body)["id"].endswith("n3") else super().transaction(request, key)
        self.assertEqual((self.check(Deadlock), self.proven), ({}, True))
        self.assertEqual(len(self.route.effects.read_text().split()), EFFECTS)
        self.assertIn(self.route.failed.headers["Hookonce-Key"], self.route.marks)
        self.assertFailsOnly(Broken, "two events", "the route failed.*500")

    def test_samples_about_one_object(self):
        class Idempotent(Route):
            def work(self, request):
                if not self.effects.read_text():
                    super().work(request)
        problems = self.check(Idempotent, "stripe", "customer.created")
        self.assertEqual({name: line.split()[0] for name, line in problems.items()}, {"concurrent pair": "warning", "two events": "skipped", "two customers": "skipped"})


def customer_of(request):
    return json.loads(request.body)["data"]["object"]["customer"]


@hook.slow
class TwoCustomers(CheckRoute):
    class SharedTotal(TwoEvents.StaleTotal):
        events = "n4", "n5"

    def test_a_lost_effect_fails_if_the_forward_overlaps(self):
        self.assertFailsOnly(self.SharedTotal, "two customers", r"\+1 instead of \+2.*give the forward no concurrency", *SAMPLE, "--secret", hook.SECRET)
        self.forward("concurrency = unrelated")
        self.assertFailsOnly(self.SharedTotal, "two customers", r"\+1 instead of \+2.*set concurrency = 1")

    def recomputing(self, *overlapping):
        """Each event restores the effects that earlier ones have lost. Of the overlapping events, each second one loses its own."""
        class Recomputes(TwoEvents.StaleTotal):
            events = overlapping

            def second(self, request):
                self.lose = True
                return super().second(request)

            def work(self, request):
                is_alone = not json.loads(request.body)["id"].endswith(self.events)
                for _ in range(1 + (is_alone and self.__dict__.pop("lose", 0))):
                    super().work(request)
        return Recomputes

    def test_a_restored_total_hides_no_loss(self):
        self.forward("concurrency = unrelated")
        problems = self.check(self.recomputing("n2", "n3", "n5", "n6"))
        self.assertRegex(problems["two customers"], r"^FAILED .*\+1 instead of \+2")

    def test_a_rare_overlap_is_found(self):
        self.assertRegex(self.check(self.recomputing("n16", "n17"))["two customers"], r"^warning .*\+1 instead of \+2")
        self.assertNotIn(LINE, self.printed)

    def test_the_line_needs_a_right_count(self):
        """Each route has a total for each customer, but only the first one recomputes it."""
        for route, is_advised in (self.recomputing("n2", "n3"), True), (TwoEvents.StaleTotal, False):
            self.assertEqual((list(self.check(route)), LINE in self.printed), (["two events"], is_advised), self.printed)

    def test_a_skipped_check_proves_nothing(self):
        one_customer = *SAMPLE, "--set", "data.object.customer=cus_1"
        self.assertEqual((list(self.check(Route, *one_customer)), LINE in self.printed), (["two customers"], False))
        self.assertRegex(self.check(TwoEvents.StaleTotal, *one_customer, "--secret", hook.SECRET)["two customers"], "^skipped .*a second --set")
        self.forward("concurrency = unrelated")
        self.assertRegex(self.check(TwoEvents.StaleTotal, *one_customer)["two customers"], "^FAILED .*a second --set")

    def test_events_without_ids_never_overlap(self):
        self.write_conf(hook.ENDPOINT, "related = body:data.object.absent", "forward = " + self.app.url, "concurrency = unrelated")
        problems = self.check(TwoEvents.StaleTotal)
        self.assertRegex(problems["two events"] + problems["two customers"], "^warning .*skipped .*share one line")

    def test_the_remedy_ends_the_failure(self):
        for key, said in ("", "keep sending one event at a time"), ("concurrency = unrelated\norder = all", "the forward's order"):
            self.forward(key)
            (name, line), = self.check(self.SharedTotal).items()
            self.assertRegex(name + " " + line, "^two customers warning .*" + said)
            self.assertFalse(self.proven or LINE in self.printed, self.printed)

    def test_a_route_that_does_not_recover(self):
        class Wedged(Overlapping):
            events = "n4", "n5"

            def transaction(self, request, key):
                return 500 if self.overlapped else super().transaction(request, key)
        self.forward("concurrency = unrelated")
        self.assertFailsOnly(Wedged, "two customers", "fails every event since.*set concurrency = 1")
        for key, said in ("", "keep sending one event at a time"), ("concurrency = unrelated\norder = all", "the forward's order"):
            self.forward(key)
            self.assertRegex(self.check(Wedged)["two customers"], "^warning .*fails every event since.*" + said)
            self.assertFalse(self.proven or "FAILED" in self.printed, self.printed)

    def test_a_route_that_knows_only_some_customers(self):
        class Ignores(Route):
            def work(self, request):
                if customer_of(request) in ("cus_sample", "cus_1", "cus_2"):
                    super().work(request)

        class Rejects(Route):
            def transaction(self, request, key):
                return super().transaction(request, key) if customer_of(request) in ("cus_sample", "cus_1", "cus_2") else 404
        for route in Ignores, Rejects:
            (name, line), = self.check(route).items()
            self.assertRegex(name + " " + line, "^two customers skipped .*--set twice")
        self.app.requests.clear()
        self.assertEqual(self.check(Rejects, *SAMPLE, "--set", "data.object.customer=cus_1", "--set", "body:data.object.customer=cus_2"), {})
        self.assertEqual({customer_of(request) for request in self.app.requests[-20:-18]}, {"cus_1", "cus_2"})

    def test_a_new_customer_may_have_a_larger_effect(self):
        class Welcomes(Route):
            def work(self, request):
                for _ in range(1 if customer_of(request) == "cus_sample" else 3):
                    super().work(request)
        self.assertEqual((self.check(Welcomes), self.proven), ({}, True))

    def test_the_samples_of_every_preset_with_related(self):
        """The last 16 requests are the burst. Each value keeps the type that it has in the usual sample."""
        class AnyProvider(Route):
            provider_signed = staticmethod(lambda request: True)

            def accepts_key(self, request):
                return True

            def work(self, request):
                with self.effects.open("a") as file:
                    print("applied", file=file)

        def values(request, paths):
            body = json.loads(request.body) if request.body.startswith(b"{") else dict(urllib.parse.parse_qsl(request.body.decode()))
            event, = body.get("events", [body])  # LINE sends a list.
            found = (functools.reduce(step, path.split("."), event) for path in paths)
            return [value for value in found if value not in (None, "")]

        def step(value, name):
            return value.get(name) if isinstance(value, dict) else value[int(name)] if value and name.lstrip("-").isdigit() else None
        tested = []
        for preset in sorted(pathlib.Path(hook.ROOT, "src/conf/presets").glob("*.conf")):
            paths = re.findall(r"body:(\S+)", " ".join(re.findall(r"(?m)^related = .*(?:\n +.*)*", preset.read_text())))
            if not paths or preset.stem in ("discord", "mailgun", "paypal", "telnyx"):  # Only they can sign their events.
                continue
            types = re.findall(r"(?m)^types = ([^|*\n]+)(?:\||$)", pathlib.Path(hook.ROOT, "src/command/send/samples", preset.stem + ".txt").read_text())
            self.app.answer = AnyProvider(self.effects)
            self.app.requests.clear()
            run = self.command(preset.stem, types[0], "--secret", "whsec_" + KEY, "--url", self.app.url, "--yes")
            self.assertRegex(run.stdout, "ok +two customers", (preset.stem, run))
            usual, burst = values(self.app.requests[1], paths), [values(request, paths) for request in self.app.requests[-16:]]
            self.assertEqual({tuple(map(type, own)) for own in burst}, {tuple(map(type, usual))}, preset.stem)
            for one, other in itertools.combinations(burst, 2):
                self.assertEqual(set(map(str, one)) & set(map(str, other)), set(), preset.stem)
            tested.append(preset.stem)
        self.assertIn("stripe", tested)


@hook.slow
class Bursts(CheckRoute):
    TWO_CUSTOMERS = *SAMPLE, "--set", "data.object.customer=cus_1", "--set", "data.object.customer=cus_2"

    def setUp(self):
        super().setUp()
        self.forward("concurrency = unrelated")

    def crowded(self, size, outcome):
        """A route that holds each trial after the pair until size of them have arrived, and then responds with outcome(request)."""
        over = threading.Event()
        together = threading.Barrier(size, over.set, timeout=hook.PATIENCE)

        class Crowded(Route):
            def __call__(self, request):
                if over.is_set() or len(self.marks) < 2 or "Hookonce-Trial" not in request.headers:
                    return super().__call__(request)
                return (together.wait() == 0 and outcome(request)) or super().__call__(request)
        return Crowded

    def test_its_size_is_the_forwards(self):
        for lines, size in ("", 16), ("concurrency = 40", 40), ("concurrency = 1", 16):
            self.forward(lines)
            self.app.requests.clear()
            self.assertEqual(self.check(self.crowded(size, lambda request: None)), {})
            burst = self.app.requests[-size:]
            self.assertEqual((len({request.body for request in burst}), len({request.headers["Hookonce-Key"] for request in burst})), (size, size))

    def test_a_route_that_hangs_or_fails(self):
        self.forward("concurrency = 16")
        ended = threading.Event()
        self.addCleanup(ended.set)
        self.assertFailsOnly(self.crowded(16, lambda request: ended.wait() and 500), "burst", r"1 of 16 .*no response.*deadlock")
        self.assertFailsOnly(self.crowded(16, lambda request: (500, {}, b"pool timeout")), "burst", r"1 of 16 .*pool timeout")

    def test_the_default_limit_adapts_unless_the_failure_lasts(self):
        ended = threading.Event()
        self.addCleanup(ended.set)

        class Wedged(Route):
            def trial(self, request, key):
                return 500 if len(self.marks) == EFFECTS else super().trial(request, key)
        for status in 500, 503:
            self.assertRegex(self.check(self.crowded(16, lambda request: status))["burst"], "^warning .*1 of 16 .*send fewer at once")
        self.assertFailsOnly(Wedged, "burst", "16 of 16 .*not recovered.*concurrency = 1")
        self.assertFailsOnly(self.crowded(16, lambda request: ended.wait() and 500), "burst", "no response.*concurrency = 1")

    def test_the_default_sends_no_burst_of_one_customer(self):
        problems = self.check(self.crowded(16, lambda request: 500), *SAMPLE, "--set", "data.object.customer=cus_1")
        self.assertRegex(problems["burst"], "^warning .*only unrelated events together")

    def test_two_given_customers_make_a_burst_of_two(self):
        ended = threading.Event()
        self.addCleanup(ended.set)
        self.assertFailsOnly(self.crowded(2, lambda request: self.route.work(request)), "burst", r"\+1.*share a connection", *self.TWO_CUSTOMERS)
        self.assertFailsOnly(self.crowded(2, lambda request: ended.wait() and 500), "burst", "1 of 2 .*no response.*deadlock", *self.TWO_CUSTOMERS)

    def test_a_full_burst_follows_a_harmless_small_one(self):
        class TakesTwo(Route):
            trials = itertools.count()

            def trial(self, request, key):
                return 500 if len(self.marks) == EFFECTS and next(self.trials) >= 2 else super().trial(request, key)
        self.assertRegex(self.check(TakesTwo, *self.TWO_CUSTOMERS)["burst"], "^warning .*cannot take 16 events at once")

    def test_an_order_that_keeps_the_burst_apart(self):
        for keys, said in (("concurrency = 16\norder = all", "^warning .*order keeps these samples apart"),
                           ("concurrency = unrelated\norder = all", "^warning .*order keeps these samples apart"),
                           ("concurrency = 16\norder = body:data.object.customer", "^FAILED .*share a connection")):
            self.forward(keys)
            self.assertRegex(self.check(self.crowded(16, lambda request: self.route.work(request)))["burst"], said)

    def test_a_forward_that_causes_no_burst(self):
        self.forward()
        problems = self.check(self.crowded(16, lambda request: (500, {}, b"pool timeout")))
        self.assertRegex(problems["burst"], r"^warning .*16 events at once .*pool timeout.*keep sending one event at a time")

    def test_a_busy_server(self):
        self.forward("concurrency = 16")
        self.assertRegex(self.check(self.crowded(16, lambda request: 503))["burst"], "^warning .*too busy for 1 of 16")


@hook.slow
class Warnings(CheckRoute):
    def test_what_a_library_reports(self):
        class Reports(Route):
            secret, library = None, "test/1.2.0; function; deferred-jobs; errors-unseen; repeatable-read"
        problems = self.check(Reports)
        self.assertEqual({name: line.split()[0] for name, line in problems.items()},
                         dict.fromkeys(("forged key", "deferred jobs", "caught errors", "isolation level"), "warning"))
        self.assertFalse(self.proven)

    def test_an_effect_after_the_response(self):
        """The count command stands in for the worker: each run takes the jobs that the run before it has seen."""
        self.app.answer = Route(self.effects)
        count = "touch {0}.done; wc -l <{0}.done; cp {0} {0}.done".format(self.effects)
        run = self.command(*SAMPLE, "--url", self.app.url, "--yes", "--count", count)
        self.assertEqual(run.returncode, 0, run)
        self.assertRegex(run.stdout, "warning +deferred jobs +the effect came later")
        self.assertNotIn("exactly once", run.stdout)


@hook.slow
class StoredEvents(CheckRoute):
    def check(self, *args):
        problems = super().check(*args)
        for name in "ignored type", "two events", "two customers":
            self.assertRegex(problems.pop(name), "^skipped")
        return problems

    def test_a_route_with_a_business_key(self):
        class Idempotent(Route):
            def work(self, request):
                if json.loads(request.body)["id"] not in self.effects.read_text():
                    super().work(request)

        class Unverified(Route):
            provider_signed = staticmethod(lambda request: True)
        self.forward(endpoint="secret = whsec_next")
        self.deliver(event("evt_1"))
        self.assertEqual((self.check(Route, "--event", "evt_1"), self.proven), ({}, True))
        (name, line), = self.check(Idempotent, "--event", "evt_1").items()
        self.assertEqual((name, line.split(":")[0], self.proven), ("concurrent pair", "warning confirmed, but not proven", False))
        self.assertFailsOnly(Unverified, "bad signature", "verify", "--event", "evt_1")
        real, = self.dispatch()
        self.assertNotIn(real.headers["Hookonce-Key"], [request.headers["Hookonce-Key"] for request in self.app.requests[:-1]])

    def test_a_route_that_verifies_the_sinks_signature(self):
        class StandardWebhooks(Route):
            secret = "whsec_" + KEY
            provider_signed = staticmethod(lambda request: request.signed_well())
        self.forward("secret = whsec_" + KEY)
        self.deliver(event("evt_1"))
        self.assertEqual(self.check(StandardWebhooks, "--event", "evt_1", "--sink", "app"), {})


@hook.slow
class EveryProvider(every_sender.Case, Forward):
    """The responder judges the signatures of check-route's requests, as the provider's SDK would in a route."""
    HANDLER = "CREATE FUNCTION effect(jsonb, jsonb) RETURNS void LANGUAGE sql AS ''"

    def post(self, responder, sender, request):
        headers = {name.lower(): value for name, value in request.headers.items() if name.lower() not in ("host", "content-length")}
        return responder.request(hook.variables(request.body, path="/webhooks/" + sender.name, CONTENT_TYPE=headers.pop("content-type"),
                                                headers=headers, QUERY_STRING=request.path.partition("?")[2]), request.body)

    def test_bad_signatures_are_bad_and_public_keys_sign_no_key(self):
        self.app.answer = lambda request: 500
        accepted, unsigned = [], []
        for at in range(0, len(self.senders), 16):
            senders = self.senders[at:at + 16]
            responder = self.start("".join("%s\nforward = %s/%s\n" % (sender.section, self.app.url, sender.name) for sender in senders))
            for sender in senders:
                variables, body = sender.sign(json.dumps(sender.sample).replace("{tag}", "one").encode(), "one")
                self.assertLess(responder.post("/webhooks/" + sender.name, body, variables).status, 300, sender.name)
                event_id = self.db.one("SELECT min(event_id) FROM webhook_inbox WHERE endpoint = '%s'" % sender.name)
                self.app.requests.clear()
                self.hookonce("check-route", "--event", event_id, "--sink", sender.name, "--yes", code=None)
                bad, good = self.app.requests[0], self.app.requests[-1]
                if self.post(responder, sender, bad).status < 300:
                    accepted.append(sender.name)
                if "Hookonce-Signature" not in good.headers:
                    unsigned.append(sender.name)
        self.assertEqual(accepted, [])
        self.assertEqual(sorted(unsigned), "apple discord google-play google-pubsub paypal plaid sendgrid sns telnyx wise wix".split())
