"""LINE's URL check and redeliveries."""
import json

import presets
from scheme_case import Shape, b64, mac


class Line(Shape):
    def test_empty_list_and_redelivery(self):
        server = self.start(presets.section("line"))
        for ids, again in ("", False), ("ab", False), ("bc", True):
            events = [{"webhookEventId": id, "type": "follow", "deliveryContext": {"isRedelivery": again}} for id in ids]
            body = json.dumps({"destination": "U1", "events": events}).encode()
            self.assertAnswer(server.post("/webhooks/line", body, {"HTTP_X_LINE_SIGNATURE": b64(mac("a secret", body))}), 200)
        self.assertEqual(self.receipts(), [("a", "follow", "1"), ("b", "follow", "2"), ("c", "follow", "1")])
        self.assertEqual(self.db.sql("SELECT kind FROM webhook_variants"), [("retry",)])
