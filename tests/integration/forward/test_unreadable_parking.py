"""Guarantee 9: a body that hookonce cannot read, but a route gets unchanged, is parked only if a handler needs it."""
import hook
from forward_case import Forward
from scheme_case import FORM, mac

LATIN_1 = b"id=m1&kind=mail&text=Gr%FC%DFe"
ENDPOINT = "[endpoint mail]\npath = /mail\nprovider = hmac\nsender = post\nsecret = k\nheader = X-Sign\nid = body:id\ntype = body:kind\n"


class Parking(Forward):
    def receive(self, word, *lines, body=LATIN_1):
        r = self.start(ENDPOINT + "\n".join(lines))
        self.assertAnswer(r.post("/mail", body, {"CONTENT_TYPE": FORM, "HTTP_X_SIGN": mac("k", body).hex()}), 200, word)

    def forwarded(self, word, *lines, **more):
        self.receive(word, "forward = " + self.app.url, *lines, **more)
        self.drain_queue()
        return [request.body for request in self.app.requests]

    def bind(self, event_type):
        self.db.sql("CREATE TABLE seen (event jsonb); CREATE FUNCTION see(event jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen SELECT event';"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('post', '%s', 'see(jsonb)')" % event_type)

    def assertParked(self):
        self.assertEqual(self.db.count("webhook_inbox", "is_parked AND park_reason IS NOT NULL"), 1)
        self.assertEqual(self.db.count("webhook_reviews", "reason = 'parked'"), 1)

    def retry(self, *selection):
        self.cli("retry", *selection, "--yes")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND NOT is_parked"), 1)
        self.hookonce("worker", "--drain", code=None)

    def assertLeftToRoute(self):
        self.drain_queue()
        self.assertEqual([request.body for request in self.app.requests], [LATIN_1])
        self.assertEqual(self.db.sql("SELECT state, last_error FROM hookonce_receipts"), [("processed", "")])
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    def test_without_a_handler(self):
        self.bind("bounce")
        self.assertEqual(self.forwarded("accepted"), [LATIN_1])
        self.assertEqual(self.db.sql("SELECT state, last_error FROM hookonce_receipts"), [("processed", "")])
        self.assertEqual(self.db.count("webhook_reviews"), 0)
        self.cli("status", "--check")

    def test_in_mode_async_and_after_a_replay(self):
        self.forwarded("accepted", "mode = async")
        self.cli("replay", "m1", "--yes")
        self.drain_queue()
        self.assertEqual(([request.body for request in self.app.requests], self.db.count("webhook_reviews")), ([LATIN_1] * 2, 0))

    def test_with_a_handler(self):
        self.bind("ma*")
        self.assertEqual(self.forwarded("parked"), [LATIN_1])
        self.assertParked()
        self.assertEqual(self.db.count("seen"), 0)

    def test_a_handler_that_is_bound_later_never_gets_it(self):
        self.forwarded("accepted")
        self.bind("mail")
        self.cli("retry", "--ignored", "--type", "mail", "--yes")
        self.hookonce("worker", "--drain", code=None)
        self.assertParked()
        self.assertEqual(self.db.count("seen"), 0)

    def test_retry_of_ignored_events(self):
        self.forwarded("accepted")
        self.retry("--ignored", "--type", "mail")
        self.assertLeftToRoute()

    def test_retry_after_its_handler_is_unbound(self):
        self.bind("mail")
        self.forwarded("parked")
        self.retry("m1")
        self.assertParked()
        self.db.sql("DELETE FROM webhook_handlers")
        self.assertIn('"outcome": "ignored"', self.cli("preview", "m1", "--json"))
        self.retry("m1")
        self.assertLeftToRoute()

    def test_after_a_pause(self):
        self.write_conf(ENDPOINT)
        self.cli("pause", "mail")
        self.receive("accepted", "forward = " + self.app.url)
        self.cli("resume", "mail")
        self.assertLeftToRoute()

    def test_from_the_spool(self):
        conf = "spool = " + self.dir, ENDPOINT, "forward = " + self.app.url
        self.write_conf(*conf, database="host=%s dbname=none" % hook.NOWHERE)
        variables = hook.variables(LATIN_1, path="/mail", CONTENT_TYPE=FORM, HTTP_X_SIGN=mac("k", LATIN_1).hex())
        self.assertAnswer(hook.cgi(self.env, variables, LATIN_1), 200, "spooled")
        self.write_conf(*conf)
        self.assertLeftToRoute()
        self.retry("--ignored", "--type", "mail")
        self.assertLeftToRoute()

    def test_without_a_forward(self):
        """A forward that is added later has not got the event."""
        self.receive("parked")
        self.assertParked()
        self.write_conf(ENDPOINT, "forward = " + self.app.url)
        self.retry("m1")
        self.assertParked()

    def test_a_type_that_is_not_forwarded(self):
        self.assertEqual(self.forwarded("parked", "event_type = bounce"), [])

    def test_a_condition_may_have_misread_it(self):
        self.assertEqual(self.forwarded("parked", "when = body:text Grüße"), [])

    def test_without_its_type(self):
        self.forwarded("parked", body=b"id=m1&kind=m%E4il")
        self.assertParked()
        self.retry("m1")
        self.assertParked()
