"""Mollie's classic webhooks, under plain CGI and without a worker."""
import json
import subprocess

import hook
import mollie
import postgres
import receiver
from scheme_case import Shape

PATH = "/webhooks/mollie-classic"


class Site(Shape):
    def setUp(self):
        super().setUp()
        self.api = mollie.Api()
        self.addCleanup(self.api.close)
        self.api.objects["tr_1"] = {"status": "open"}
        self.write_conf(self.api.section)
        self.db.sql("""CREATE TABLE seen (status text, at timestamptz);
                       CREATE FUNCTION see(event jsonb) RETURNS void LANGUAGE sql AS
                           $$INSERT INTO seen VALUES (event #>> '{data,object,status}', (event ->> 'fetched_at')::timestamptz)$$;
                       INSERT INTO webhook_handlers VALUES ('mollie-classic', 'payment', 'see(jsonb)')""")

    def post(self, id="tr_1", body=None, **more):
        variables, form = mollie.request(id, **more)
        return hook.cgi(self.env, hook.variables(body or form, path=PATH, **variables), body or form)

    def seen(self):
        return [status for status, in self.db.sql("SELECT status FROM seen ORDER BY at")]

    def gateway(self):
        def relay(call):
            answer = hook.cgi(self.env, hook.variables(call.body, call.command, PATH, dict(call.headers),
                                                       QUERY_STRING=call.path.partition("?")[2]), call.body)
            return answer.status, {k: v for k, v in answer.headers.items() if k != "content-length"}, answer.body
        server = receiver.Receiver(relay)
        self.addCleanup(server.close)
        return server.url + PATH


class MollieClassic(Site):
    def test_every_delivery_has_the_current_state(self):
        for status in "authorized", "paid", "paid":
            self.api.objects["tr_1"] = {"status": status, "webhookUrl": "?secret=" + mollie.SECRET, "metadata": ["\0", mollie.SECRET]}
            self.assertAnswer(self.post(), 200, "processed")
        self.assertEqual(self.seen(), ["authorized", "paid", "paid"])
        self.assertNotIn(mollie.SECRET, str(self.db.sql("SELECT w::text, encode(raw_body, 'escape') FROM webhook_inbox AS w")))

    def test_forward_is_the_original_form(self):
        route = receiver.Route(lambda call: 200)
        self.addCleanup(route.close)
        self.write_conf(self.api.section + "forward = %s/mollie\n" % route.url)
        self.assertAnswer(self.post(), 200)
        self.hookonce("dispatch", "--drain", code=None)
        variables, form = mollie.request("tr_1")
        self.assertEqual([(call.path, call.headers["Content-Type"], call.body) for call in route.requests],
                         [("/mollie?" + variables["QUERY_STRING"], variables["CONTENT_TYPE"], form)])

    def test_resources(self):
        self.api.objects.update(ord_1={}, pl_1={})
        for id in self.api.objects:
            self.assertAnswer(self.post(id), 200)
        self.assertEqual([row[1] for row in self.receipts()], ["payment", "order", "payment-link"])
        self.assertEqual([call.path for call in self.api.requests],
                         ["/v2/payments/tr_1?embed=refunds,chargebacks", "/v2/orders/ord_1?embed=payments,refunds", "/v2/payment-links/pl_1"])

    def test_id_does_not_steer_the_url(self):
        self.assertAnswer(self.post(secret="wrong"), 400, "signature_mismatch")
        for id in "", "tr_", "..", "tr_1/../x", "tr_1?a", "tr_1#", "tr_%31", "tr_1\r\nA: b", "tr_1\0", 'tr_"', "tr_" + "1" * 200, "cst_1":
            self.assertAnswer(self.post(id), 200, "parked")
        self.assertEqual(self.api.requests, [])

    def test_request_cannot_supply_the_state(self):
        """Guarantee 5, also for a parked event that is retried, and for a test mark made without api_key."""
        for id, outcome in ("tr_1", "processed"), ("tr_unknown", "parked"), (None, "parked"):
            body = json.dumps({"id": id, "type": "payment", "data": {"object": {"status": "paid"}}}).encode()
            self.assertAnswer(self.post(body=body), 200, outcome)
        self.hookonce("trigger", "mollie-classic", "payment", "--id", "tr_1", "--secret", mollie.SECRET, "--url", self.gateway(), code=None)
        self.assertEqual(self.seen(), ["open", "open"])
        self.assertEqual(self.db.count("webhook_inbox", "payload ? 'data'"), 2)

    @hook.long
    def test_api_failure(self):
        """Guarantees 1 and 9: Mollie retries, and status shows the cause."""
        self.api.answer = lambda call: 401
        self.assertAnswer(self.post(), 503, "provider_api_failed")
        hook.wait_for(lambda: "check api_key" in self.hookonce("causes", code=None).stdout)
        for response in 429, 500, 200, (302, {"Location": "/"}, b""), (200, {}, b'{"id": "tr_1"'), (200, {}, b'{"id": "tr_12"}'), None:
            self.api.answer = lambda call: response or call.hang_up()
            self.assertAnswer(self.post(), 503, "provider_api_failed")
        self.assertEqual(self.receipts(), [])
        self.api.answer = self.api.serve
        self.assertAnswer(self.post(), 200, "processed")

    def test_commands(self):
        url = self.gateway()
        for command in ("selftest", url), ("trigger", "mollie-classic", "payment", "--url", url):
            self.assertEqual((run := self.hookonce(*command, code=None)).returncode, 0, run)
        self.assertEqual((self.seen(), self.api.requests), (["paid"], []))
        self.assertIn("has no api_key", self.refused(self.api.section.replace("api_key", "# api_key")))


class FailingHandler(Site):
    """Mollie's calls are all equal, so only the fetched object says whether a call repeats a kept event."""

    def setUp(self):
        super().setUp()
        self.reject("authorized")

    def reject(self, *statuses: str) -> None:
        self.db.sql("ALTER TABLE seen DROP CONSTRAINT IF EXISTS accepts,"
                    " ADD CONSTRAINT accepts CHECK (status <> ALL ('{%s}')) NOT VALID" % ",".join(statuses))

    def call(self, status: str, word: str, id: str = "tr_1") -> None:
        self.api.objects[id] = {"status": status}
        self.assertAnswer(self.post(id), 500 if word == "handler_failed" else 200, word)

    def run_worker(self) -> None:
        self.db.sql("UPDATE webhook_inbox SET available_at = now() WHERE available_at < '9000-01-01'")
        self.drain_queue(code=None)

    def states(self) -> list[tuple[str, str]]:
        return self.db.sql("SELECT w.payload #>> '{data,object,status}', r.state FROM hookonce_receipts AS r"
                           " JOIN webhook_inbox AS w USING (provider, endpoint, event_id) ORDER BY w.received_at")

    def test_the_next_state_is_applied(self):
        self.call("authorized", "handler_failed")
        self.call("paid", "processed")
        self.assertEqual((self.seen(), self.db.count("webhook_variants")), (["paid"], 0))

    def test_no_worker_applies_an_older_state_afterwards(self):
        self.call("authorized", "handler_failed")
        self.call("paid", "processed")
        self.hookonce("status", "--check")
        self.reject()
        self.run_worker()
        self.assertEqual(self.seen(), ["paid"])
        (older,), (newer,) = self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY received_at")
        self.assertIn("its object is in event " + newer, self.hookonce("show", older).stdout)

    def test_the_retry_applies_each_state_once_without_a_worker(self):
        self.reject("authorized", "paid")
        for status in "authorized", "authorized", "paid", "paid":
            self.call(status, "handler_failed")
        self.assertEqual(self.states(), [("authorized", "failing"), ("paid", "failing")])
        self.reject()
        self.call("paid", "processed")
        self.hookonce("status", "--check")
        self.run_worker()
        self.assertEqual(self.seen(), ["paid"])

    def test_a_worker_is_faster_than_the_retry(self):
        for id, status, word in ("tr_1", "authorized", "duplicate"), ("tr_2", "paid", "processed"):
            self.reject("authorized")
            self.call("authorized", "handler_failed", id)
            self.reject()
            self.run_worker()
            self.call(status, word, id)
        self.assertEqual(self.seen(), ["authorized", "authorized", "paid"])

    def test_a_state_that_returns_is_new(self):
        self.call("authorized", "handler_failed")
        self.call("open", "processed")
        self.reject()
        self.call("authorized", "processed")
        self.assertEqual(self.seen(), ["open", "authorized"])

    def test_only_an_applied_state_of_the_same_object_supersedes(self):
        self.call("authorized", "handler_failed")
        self.call("paid", "processed", "tr_2")
        self.hookonce("trigger", "mollie-classic", "payment", "--id", "tr_1", "--url", self.gateway())
        del self.api.objects["tr_1"]
        self.assertAnswer(self.post(), 200, "parked")
        self.assertEqual(self.states()[0], ("authorized", "failing"))

    def test_a_state_that_was_stored_during_the_call_stays(self):
        self.call("authorized", "handler_failed")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() + interval '1 min'")
        self.call("open", "processed")
        self.assertIn(("authorized", "failing"), self.states())

    def test_a_locked_receipt_does_not_delay_the_next_state(self):
        self.call("authorized", "handler_failed")
        worker = postgres.Session(self.db.url)
        self.addCleanup(worker.close)
        worker.run("BEGIN; SELECT FROM webhook_inbox FOR UPDATE")
        self.api.objects["tr_1"] = {"status": "paid"}
        answer = self.post()
        self.assertAnswer(answer, 200, "processed")
        self.assertNotIn("cannot finish", answer.log)

    def test_the_responder_s_role_resolves_a_dead_letter(self):
        self.write_conf("handler_attempts = 2", self.api.section)
        self.call("authorized", "handler_failed")
        self.run_worker()
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 1)
        _, role = self.role()
        self.db.sql("GRANT ALL ON seen TO " + role)
        subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "responder=" + role, "-d", self.db.url,
                        "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.write_conf(self.api.section, database=self.db.url.replace("user=postgres", "user=" + role))
        self.call("paid", "processed")
        self.assertEqual(self.states(), [("authorized", "processed"), ("paid", "processed")])
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)
