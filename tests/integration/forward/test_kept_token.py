"""Pub/Sub's token is valid for any body, so only the forward may have it (guarantee 5)."""
import base64
import json

import presets
from forward_case import Forward


class KeptToken(Forward):
    def push(self, responder, order):
        """Delivers the message 4711, and returns the token."""
        body = json.dumps({"message": {"messageId": "4711", "data": base64.b64encode(json.dumps({"order": order}).encode()).decode()},
                           "subscription": "projects/p/subscriptions/s"}).encode()
        authorization = presets.google(presets.SERVICE_ACCOUNT, "google-pubsub", body, order)["Authorization"]
        answer = responder.post("/webhooks/google-pubsub", body, {"HTTP_AUTHORIZATION": authorization})
        self.assertEqual(answer.status, 200, answer)
        return authorization

    def test_only_the_forward_has_the_token(self):
        responder = self.start(presets.section("google-pubsub", more="mode = sync\nforward = %s/app\n" % self.app.url))
        self.db.sql("CREATE TABLE seen (receipt jsonb); CREATE FUNCTION note(event jsonb, receipt jsonb) RETURNS void "
                    "LANGUAGE sql AS 'INSERT INTO seen VALUES (receipt)'")
        self.db.sql("INSERT INTO webhook_handlers VALUES ('google-pubsub', '*', 'note(jsonb,jsonb)')")
        first, second = self.push(responder, "ord_1"), self.push(responder, "ord_2")
        self.app.answer = lambda request: (500, {}, ("cannot use " + request.headers["Authorization"]).encode())
        self.drain_queue()
        self.assertEqual([request.headers["Authorization"] for request in self.app.requests], [first])

        shown = self.cli("show", "--json", "4711:projects/p/subscriptions/s")
        self.assertIn("ord_2", shown)
        self.assertIn("cannot use Bearer ***", shown)
        for text in shown, self.cli("export", "--payloads"), self.db.one("SELECT receipt::text FROM seen"):
            self.assertIn("Bearer ********", text)
            self.assertNotIn(first.rpartition(".")[2], text)
            self.assertNotIn(second.rpartition(".")[2], text)
