"""Guarantee 9: a route's 400, 401, 403 or 406 is explained by what can differ from the provider's own request."""
import json
import re

import hook
import presets
from forward_case import event
from receiver import Route

SECRET = "Check that the route has the same secret as in [endpoint billing]"
FIREWALL = "The site's password, or a firewall such as mod_security, may keep hookonce out"
FIX = "fix the application; hookonce retries by itself, or you can retry now"
PAUSE = "If each attempt repeats some of the route's work, such as a mail, first run hookonce forward pause billing, and resume it after the fix"
SKIP = ("If the route is not meant to handle a type of event, run hookonce forward skip --forward billing --type TYPE --note TEXT, "
        "and set event_type to the types that it handles")


class RefusedForwards(hook.Case):
    def setUp(self) -> None:
        super().setUp()
        self.app = Route(lambda request: int(request.headers["Hookonce-Event-Id"][-3:]))
        self.addCleanup(self.app.close)
        self.forward()
        self.hold_retries()

    def forward(self, *lines: str, provider: str = "") -> None:
        section = presets.section(provider).replace("[endpoint %s]" % provider, "[endpoint billing]") if provider else hook.ENDPOINT
        self.write_conf(section, "forward = " + self.app.url, *lines)

    def advice_by_status(self, *statuses: int, **variables: str) -> dict[int, str]:
        for status in statuses:
            self.assertAnswer(self.cgi(event("evt_%d_%d" % (self.db.count("outbox"), status)), **variables), 200)
        if statuses:
            self.drain_queue()
        causes = json.loads(self.hookonce("causes", "--json").stdout)
        return {int(cause["error"].split()[1].rstrip(":")): cause["advice"] for cause in causes if cause["code"] == "messages_retrying"}

    def advice_after(self, *statuses: int, **variables: str) -> str:
        return " ".join(self.advice_by_status(*statuses, **variables).values())

    def test_one_explanation_for_the_four_statuses(self) -> None:
        advice = self.advice_by_status(400, 401, 403, 406)
        self.assertEqual({advice[status] for status in (400, 401, 403, 406)}, {
            "the application refuses these forwards. If its response and its log do not say why, look at what can differ from the provider's own "
            "request. %s. %s: have it admit this server's requests to the forward's URL. Correct the cause; hookonce retries by itself, or you "
            "can retry now. %s" % (SECRET, FIREWALL, SKIP)})

    def test_where_a_retry_may_not_help(self) -> None:
        self.assertEqual(self.advice_by_status(404, 500, 502, 503), {
            404: FIX + ". " + SKIP, 500: FIX + ". " + PAUSE + ". " + SKIP, 502: FIX + ". " + PAUSE, 503: FIX})

    def test_following_the_advice_for_an_unhandled_type(self) -> None:
        self.assertAnswer(self.cgi(event("evt_ping_400", "ping")), 200)
        command = re.search(r"run hookonce (forward skip .*?),", self.advice_after(400))[1]
        self.hookonce(*command.replace("TYPE", "ping").split(), "--yes")
        self.forward("event_type = order.*")
        self.assertAnswer(self.cgi(event("evt_later_ping_400", "ping")), 200)
        self.assertEqual(self.db.sql("SELECT event_type FROM outbox JOIN hookonce_queue ON id = message_id"), [("order.paid",)])

    def test_following_the_advice_for_a_crash(self) -> None:
        self.hookonce(*re.search(r"run hookonce (forward pause .*?),", self.advice_after(500))[1].split())
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")
        self.drain_queue()
        self.assertEqual(len(self.app.requests), 1)

    def test_until_the_route_accepts_one(self) -> None:
        self.assertIn(SECRET, self.advice_after(400))
        advice = self.advice_after(200)
        self.assertNotIn("secret", advice)
        self.assertIn(FIREWALL, advice)

    def test_after_the_route_has_stopped_accepting(self) -> None:
        self.assertNotIn("secret", self.advice_after(200, 400, 400))
        self.assertIn(SECRET, self.advice_after(400))

    def test_an_old_success_does_not_count(self) -> None:
        self.advice_after(200)
        self.db.sql("UPDATE outbox SET published_at = now() - interval '2 days'")
        self.assertIn(SECRET, self.advice_after(400))

    def test_a_secret_of_the_forward(self) -> None:
        self.write_conf(hook.ENDPOINT, "forward = crm", "[forward crm]", "url = " + self.app.url, "secret = c2VjcmV0IG9mIHRoZSBzaW5r")
        self.assertIn("the same secret as in [forward crm]", self.advice_after(400))

    def test_a_route_with_the_library(self) -> None:
        self.assertNotIn("HOOKONCE_SECRET", self.advice_after(403))
        self.forward("once = on")
        self.assertIn(SECRET + ". The application's HOOKONCE_SECRET must have it too", self.advice_after())
        self.forward()
        self.db.sql("UPDATE hookonce_sinks SET confirmed = true")
        self.assertIn("HOOKONCE_SECRET", self.advice_after())

    def test_an_application_with_several_providers(self) -> None:
        other = "[endpoint code]\npath = /code\nprovider = github\nsecret = another\nforward = " + self.app.url
        self.advice_after(403)
        self.forward(other)
        self.assertIn("If the route calls once(), set application_secret", self.advice_after())
        self.write_conf("application_secret = 0123456789abcdef", hook.ENDPOINT, "forward = " + self.app.url, other)
        self.assertIn("its HOOKONCE_SECRET must be the application_secret", self.advice_after())

    def test_a_provider_with_a_public_key(self) -> None:
        self.advice_after(403)
        for provider, why in ("discord", None), ("plaid", "is a token that expires"), ("sendgrid", "does not match one event of a list"):
            self.forward(provider=provider)
            advice = self.advice_after()
            self.assertNotIn("same secret", advice, provider)
            self.assertEqual("The signature cannot be renewed" in advice, why is not None, advice)
            self.assertIn(why or FIREWALL, advice)
        self.forward("forward_secret = c2VjcmV0IG9mIHRoZSBzaW5r", provider="plaid")
        self.assertNotIn("cannot be renewed", self.advice_after())

    def test_a_provider_that_signs_the_url(self) -> None:
        self.advice_after(403)
        self.forward(provider="hubspot")
        self.assertIn("set sign_url = forward", self.advice_after())
        self.forward("sign_url = endpoint", provider="hubspot")
        self.assertNotIn("sign_url", self.advice_after())

    def test_withheld_headers_are_named(self) -> None:
        sent = {"HTTP_X_API_KEY": "private-1", "HTTP_COOKIE": "a=private-2", "HTTP_X_FORWARDED_FOR": "192.0.2.1", "HTTP_X_TRACE": "kept"}
        advice = self.advice_after(401, **sent)
        self.assertIn("hookonce has withheld these headers: cookie, x-api-key; hookonce show ID says how", advice)
        self.assertNotIn("private", advice)
        self.forward("header = X-Api-Key: fixed")
        self.assertIn("these headers: cookie;", self.advice_after())
        self.assertNotIn("withheld", self.advice_after(401))

    def test_many_withheld_headers(self) -> None:
        advice = self.advice_after(401, **{"HTTP_X_TOKEN_%d_%s" % (n, "X" * 58): "x" for n in range(10, 40)})
        self.assertRegex(advice, "x-token-17-x+ and 22 more; .*you can retry now.* the types that it handles$")
