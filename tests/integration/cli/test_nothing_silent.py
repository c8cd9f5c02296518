"""Nothing is dropped or switched off without a word, and nothing that works is warned of."""
import json

import hook

COMMAND = "forward = deploy\n[forward deploy]\ntype = exec\ncommand = true"


class Unreadable(hook.Case):
    def rejections(self):
        return [f for f in json.loads(self.hookonce("status", "--json").stdout)["findings"] if f["code"] == "deliveries_rejected"]

    @hook.long
    def test_one_verified_body_is_enough(self):
        self.write_conf(hook.ENDPOINT)
        for body, reason in ((b'{"id":"evt_1","type":"caf\xe9"}', "not_json"), (b'{"a":' * 600 + b"1" + b"}" * 600, "json_too_deep"),
                             (b"[1]", "not_an_object"), (b"{}", "no_event_id")):
            self.db.empty("webhook_answers")
            self.assertAnswer(self.cgi(body), 400, reason)
            self.assertAnswer(self.cgi(hook.paid("evt_" + reason)), 200)
            finding, = self.rejections()
            self.assertIn(reason + ": verified but unreadable", finding["error"])
            self.assertIn("correct the body", finding["advice"])
            self.assertIn('reason="%s"' % reason, self.hookonce("status", "--prometheus").stdout)

    def test_a_wrong_secret_is_still_reported_beside_it(self):
        self.write_conf(hook.ENDPOINT)
        self.cgi(b"{")
        for _ in range(3):
            self.cgi(hook.paid("evt_1"), secret="whsec_other")
        self.assertEqual(sorted(f["count"] for f in self.rejections()), [1, 3])

    def test_a_stranger_raises_nothing(self):
        self.write_conf(hook.ENDPOINT.replace("stripe\n", "mailgun\n"))
        self.assertEqual(self.cgi(b'{"signature":\xe9}').status, 400)
        self.assertEqual(self.rejections(), [])


class Settings(hook.Case):
    def test_missing_sandbox(self):
        for top, rest, missing in (("", COMMAND, False), ("drain = 1s", "", False), ("drain = 1s", COMMAND, True), ("sandbox = off", "", True),
                                   ("healthz = on", "[alerts]\ncommand = true\nvia_healthz = on", True)):
            self.write_conf(top, hook.ENDPOINT, rest)
            self.assertEqual("without its sandbox" in self.hookonce("config").stdout, missing, top)
        self.assertIn("without its sandbox", " ".join(self.hookonce("doctor", code=None).stdout.split()))

    @hook.long
    def test_handler_attempts_holds_for_every_process(self):
        self.db.sql("CREATE FUNCTION broken(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'broken'; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'order.paid', 'broken(jsonb)')")
        body = hook.event("evt_1", "order.paid", {})
        self.write_conf(hook.ENDPOINT, "mode = async")
        self.assertAnswer(self.cgi(body), 200)
        cron, drain = (lambda: self.drain_queue("--max-attempts", "3")), (lambda: self.cgi(body))
        for run, limit, before, dead in (cron, "20", 10, 0), (cron, "20", 19, 1), (cron, "twenty", 30, 0), (drain, "20", 10, 0), (drain, "2", 1, 1):
            self.write_conf("drain = 20s", "handler_attempts = " + limit, hook.ENDPOINT, "mode = async")
            self.db.sql("UPDATE webhook_inbox SET attempts = %d, last_error = NULL, available_at = now()" % before)
            run()
            hook.wait_for(lambda: self.db.count("webhook_inbox", "last_error LIKE '%broken%'"))
            self.db.flush_statistics()  # waits for the drain to end
            self.assertEqual(self.db.count("webhook_inbox", "available_at = 'infinity'"), dead, (limit, before))

    def test_reviews_of_a_forward(self):
        self.write_conf(hook.ENDPOINT, COMMAND)
        self.assertEqual(self.hookonce("review", "--endpoint", "deploy").stderr, "")
        self.assertIn("no endpoint", self.hookonce("review", "--endpoint", "deplyo").stderr)
