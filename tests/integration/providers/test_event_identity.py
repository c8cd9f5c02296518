"""Guarantees 1 and 2 for providers whose obvious id or type is misleading, and requests that are not events."""
import json

import hook
import presets
import scheme_case
import simulated_time


class EventIdentity(scheme_case.Shape):
    def use(self, name, more=""):
        self.name = name
        self.write_conf(presets.section(name, more=more))

    def sign(self, body, attempt, secret=None):
        return presets.ROWS[self.name][0](secret or presets.secret_of(self.name), self.name, body, attempt)

    def post(self, body, headers, **more):
        query = "&".join("%s=%s" % (k[1:], v) for k, v in headers.items() if k[0] == "?")
        headers = {k: v for k, v in headers.items() if k[0] != "?"}
        return hook.cgi(self.env, hook.variables(body, path="/webhooks/" + self.name, headers=headers, QUERY_STRING=query, **more), body)

    def deliver(self, event, attempt="1", **headers):
        """Returns whether the event was new."""
        body = json.dumps(event).encode()
        answer = self.post(body, {**self.sign(body, attempt), **headers})
        self.assertIn(answer.word, ("ignored", "duplicate"), answer)
        return answer.word == "ignored"

    def types(self):
        return [row[1] for row in self.receipts()]

    def let_days_pass(self):
        simulated_time.advance(2 * 86400, self.db, self.dir)

    def test_wise_retry_has_a_new_id_and_send_time(self):
        def credit(occurred, sent):
            return {"event_type": "balances#credit", "sent_at": sent, "data": {"amount": 5, "occurred_at": occurred}}
        self.use("wise")
        self.assertTrue(self.deliver(credit("10:00", "10:00"), "1"))
        self.assertFalse(self.deliver(credit("10:00", "10:01"), "2"))
        self.assertTrue(self.deliver(credit("10:01", "10:01"), "3"))
        for attempt in "45":
            self.assertTrue(self.deliver({"event_type": "transfers#active-cases", "data": {"active_cases": []}}, attempt))

    def test_supabase_retry_has_a_new_id(self):
        self.use("supabase")
        self.assertEqual([self.deliver({"metadata": {"uuid": uuid}}, attempt) for uuid, attempt in ("a1", "a2", "b3")], [True, False, True])

    def test_supabase_signs_with_two_secrets(self):
        self.use("supabase")
        headers = self.sign(b"{}", "1")
        ours, other = headers["webhook-signature"], self.sign(b"{}", "1", "whsec_" + "A" * 32)["webhook-signature"]
        for pair, status in ((ours, other), 200), ((other, ours), 200), ((other, other), 400):
            self.assertAnswer(self.post(b"{}", {**headers, "webhook-signature": ", ".join(pair)}), status)

    def test_zendesk_trigger_fires_again(self):
        self.use("zendesk")
        for event, invocations, new in (({"id": 7}, "112", [True, False, True]), ({"ticket": 7}, "334", [True, False, True]),
                                        ({"id": "e", "type": "zen:event-type:user.created"}, "56", [True, False])):
            self.assertEqual([self.deliver(event, X_Zendesk_Webhook_Invocation_Id=n) for n in invocations], new)

    def test_zendesk_old_receipt_does_not_hide_later_invocations(self):
        self.use("zendesk", "id = digest\n")
        self.deliver({"ticket": 7})
        self.let_days_pass()
        self.use("zendesk")
        self.assertTrue(self.deliver({"ticket": 7}, X_Zendesk_Webhook_Invocation_Id="2"))

    def test_zoom_recording_has_a_new_token(self):
        self.use("zoom")
        events = [{"event": "recording.completed", "event_ts": time, "download_token": token, "payload": {"object": {"uuid": "a/b=="}}}
                  for time, token in ((1, "a"), (1, "b"), (2, "b"))]
        self.assertEqual([self.deliver(event) for event in events], [True, False, True])

    @hook.long
    def test_receipts_under_previous_keys(self):
        for name, previous, event in (
                ("wise", "header:X-Delivery-Id", {"event_type": "balances#credit", "data": {"occurred_at": "10:00"}}),
                ("supabase", "header:webhook-id", {"metadata": {"uuid": "a"}}),
                ("zendesk", "body:id", {"id": 7}), ("zendesk", "digest", {"ticket": 7}),
                ("zoom", "digest", {"event": "recording.completed", "event_ts": 1, "payload": {"object": {"uuid": "a"}}})):
            for more, new in ("id = %s\n" % previous, True), ("", False):
                self.use(name, more)
                self.assertEqual(self.deliver(event, X_Zendesk_Webhook_Invocation_Id="1"), new, name)

    def test_webflow_stock_level_recurs(self):
        self.use("webflow")
        events = [{"triggerType": kind, "payload": {"id": "a", "quantity": 4}} for kind in ("ecomm_inventory_changed", "ecomm_new_order")]
        self.assertEqual([self.deliver(event) for event in events * 2], [True, True, False, False])
        self.let_days_pass()
        self.assertEqual([self.deliver(event) for event in events], [True, False])

    def test_twilio_event_returns_in_another_batch(self):
        self.use("twilio-events")
        for ids in "ab", "bc":
            self.deliver([{"id": id, "type": "sent"} for id in ids])
        self.assertEqual(self.receipts(), [("a", "sent", "1"), ("b", "sent", "2"), ("c", "sent", "1")])
        for n in 1, 2:
            self.assertTrue(self.deliver([{"id": "AC1", "type": "com.twilio.eventstreams.test-event", "data": {"test_id": n}}]))
        self.assertIn("use mode = auto", self.refused(presets.section("twilio-events", more="mode = sync\n")))

    def test_twitch_revocation_has_its_own_type(self):
        self.use("twitch")
        for kind in "notification", "revocation":
            self.deliver({"subscription": {"type": "channel.subscribe"}}, kind, Twitch_Eventsub_Message_Type=kind)
        self.assertEqual(self.types(), ["channel.subscribe", "revocation"])

    def test_telnyx_callbacks_without_an_envelope(self):
        self.use("telnyx")
        self.deliver({"record_type": "link_clicked", "time_clicked": "10:00"})
        self.assertEqual([self.deliver({"record_type": "event", "event_type": "fax.queued", "meta": {"attempt": n}}) for n in (1, 2)], [True, False])
        self.assertEqual(self.types(), ["link_clicked", "fax.queued"])

    def test_slack_certificate_check(self):
        self.use("slack")
        for body, status in ((b"ssl_check=1&token=abc", 200), (b"token=abc&ssl_check=1", 200), (b"ssl_check=1&command=/pay", 400), (b"token=1", 400)):
            self.assertAnswer(self.post(body, {}, CONTENT_TYPE=scheme_case.FORM), status)
        self.assertEqual(self.receipts(), [])
