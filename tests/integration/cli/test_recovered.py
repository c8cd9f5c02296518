"""An event that has failed and recovered can be seen and filtered for, alike in list, export, tail and the dashboard."""
import json

import health_case
import hook
import simulated_time


class Recovered(health_case.Case):
    def events(self, *args):
        return {row["event_id"]: (row["state"], row["failures"]) for row in json.loads(self.ok("list", "--json", *args))}

    def assertFailed(self, failures, error, state="processed"):
        """failures: the number for each event that has any."""
        expected = {event: (state, count) for event, count in failures.items()}
        everything = self.events()
        self.assertEqual({event: row for event, row in everything.items() if row[1] > 0}, expected)
        self.assertGreater(len(everything), len(expected))
        self.assertEqual(self.events("--failed"), expected)
        self.assertEqual({json.loads(line)["event_id"] for line in self.ok("export", "--failed").splitlines()}, set(expected))
        self.assertEqual(self.ok("list", "--failed").count(error), len(expected))
        texts = self.page("events?failed=1", env=self.env).texts
        self.assertEqual({event for event in everything if event in texts}, set(expected))
        self.assertIn(error, " ".join(texts))

    def retry_when_due(self):
        simulated_time.age(self.db, 600)
        self.drain_queue()

    def fail_handler(self, mode, status=200):
        """evt_1 succeeds, and evt_2 fails once. Then the handler is repaired. Returns the body of evt_2."""
        self.configure("mode = " + mode)
        self.handler("NULL", "order.paid")
        self.deliver(self.next_event())
        self.drain_queue()
        self.handler("RAISE 'no stock'", "order.paid")
        body = self.next_event()
        self.deliver(body, status=status)
        if mode == "async":
            self.drain_queue()
        self.handler("NULL", "order.paid")
        return body

    def fail_forward(self, times):
        self.configure("forward = %s/sink" % self.server.url)
        self.deliver(self.next_event())
        self.drain_queue()
        self.sink_status = 500
        self.deliver(self.next_event())
        for _ in range(times):
            self.db.set_deliveries("available_at = now()")
            self.drain_queue()
        self.sink_status = 200

    def test_forward(self):
        self.fail_forward(2)
        self.assertEqual(self.events("--failed"), {"evt_2": ("failing", 2)})
        self.ok("retry", "evt_2", "--yes")
        self.drain_queue()
        self.assertFailed({"evt_2": 2}, "failed earlier: HTTP 500")
        self.assertIn("use --failed", self.ok("list", "--state", "failed"))

    def test_mode_auto(self):
        """The error of the delivery itself is only in the receipt, where the next attempt overwrites it."""
        self.fail_handler("auto")
        self.assertEqual(self.events("--failed"), {"evt_2": ("failing", 1)})
        self.retry_when_due()
        self.assertFailed({"evt_2": 1}, "no stock")

    def test_mode_sync(self):
        self.deliver(self.fail_handler("sync", 500))
        self.assertFailed({"evt_2": 1}, "no stock")
        self.assertRegex(self.ok("show", "evt_2"), "an earlier delivery failed: .*no stock")

    @hook.long
    def test_retry_and_replay(self):
        for mode in "auto", "async":
            self.serial = 0
            self.db.empty("webhook_inbox", "hookonce_history")
            self.fail_handler(mode)
            for command in ["retry", "evt_2"], ["replay", "--processed"]:
                self.ok(*command, "--yes")
                self.drain_queue()
                self.assertFailed({"evt_2": 1}, "no stock")

    @hook.long
    def test_attempts_that_are_not_kept_count_too(self):
        self.fail_forward(12)
        self.assertEqual(self.db.count("hookonce_attempts"), 10)
        for command in ["retry", "evt_2"], ["replay", "--processed"]:
            self.ok(*command, "--yes")
            self.drain_queue()
            self.assertFailed({"evt_2": 12}, "HTTP 500")

    @hook.long
    def test_a_failed_request_is_still_known_after_a_purge(self):
        body = self.fail_handler("sync", 500)
        self.retry_when_due()
        self.deliver(body)
        self.ok("purge")
        self.assertEqual(self.db.count("webhook_failures", "resolved_at IS NOT NULL"), 1)
        self.assertFailed({"evt_2": 1}, "no stock")
        self.assertEqual(list(self.events("--failed", "--since", "1m")), ["evt_2"])

    @hook.long
    def test_with_an_id_for_each_delivery_only_the_retry_has_failed(self):
        self.write_conf("[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nid = delivery\nmode = sync" % (hook.PATH, hook.SECRET))
        body = self.next_event()
        for handler, status in ("NULL", 200), ("RAISE 'no stock'", 500), ("NULL", 200), ("NULL", 200):
            self.handler(handler, "order.paid")
            self.deliver(body, status=status)
        self.assertFailed({self.db.one("SELECT event_id FROM webhook_inbox ORDER BY received_at OFFSET 1"): 1}, "no stock")

    @hook.long
    def test_operators_actions_are_no_failures(self):
        self.handler("NULL", "order.paid")
        self.ok("pause", "billing")
        self.deliver(self.next_event())
        self.ok("skip", "evt_1", "--note", "later", "--yes")
        self.ok("resume", "billing")
        self.ok("retry", "--ignored", "evt_1", "--yes")
        self.assertEqual(self.events("--failed"), {})
        self.drain_queue()
        self.assertEqual(self.events(), {"evt_1": ("processed", 0)})

    @hook.long
    def test_erase_leaves_no_copy_of_the_error(self):
        self.configure("mode = auto")
        self.handler("RAISE 'no user %', e #>> '{data,object,name}'", "order.paid")
        self.deliver(self.next_event(email="jo@example.org", name="Jo Doe"))
        self.ok("erase", "jo@example.org", "--unprocessed", "--yes")
        self.assertEqual(self.db.count("webhook_inbox", "erased_at IS NOT NULL"), 1)
        self.assertEqual(self.db.count("hookonce_history", "what ~ 'Jo Doe'"), 0)

    @hook.long
    def test_a_role_that_may_not_read_the_history(self):
        self.fail_forward(1)
        role = self.db.name + "_monitor"
        self.db.sql("CREATE ROLE %s LOGIN" % role)
        hook.psql(self.db.url, "\\set monitor %s\n" % role + hook.include("db/roles.sql"))
        database = ["--database", "%s user=%s" % (self.db.url, role)]
        self.assertEqual([row[1] for row in self.events(*database).values()], [None, None])
        self.assertIn("permission denied", self.hookonce("list", "--failed", *database, code=None).stderr)

    @hook.long
    def test_the_chart_the_download_and_tail(self):
        self.fail_forward(1)
        self.retry_when_due()
        for view in "", "endpoint?name=billing":
            page = self.page(view, env=self.env)
            self.assertIn("0 of 48 hours have pending or dead-lettered events, and 1 had failures.", " ".join(page.texts))
            self.assertEqual([attrs["class"] for tag, attrs in page.seen if tag == "rect" and "class" in attrs], ["warn", "warn"])
        self.assertIn(("input", {"type": "hidden", "name": "failed", "value": "1"}), self.page("events?failed=1", env=self.env).seen)
        exported = self.ok("export", "--failed")
        self.assertEqual(self.ask("export?failed=1", env=self.env).body.decode(), exported)
        self.assertEqual(self.ok("tail", "--failed", "--json", "--since", "1h", "--until", "1s"), exported)
