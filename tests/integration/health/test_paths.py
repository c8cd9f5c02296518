"""Guarantee 9: a configured path that finds no value is a finding, and one that finds a value in a rare event is not."""
import json

import health_case
import hook
from scheme_case import mac


class Paths(health_case.Case):
    def endpoint(self, *lines):
        self.configure("[endpoint own]\npath = /own\nprovider = hmac\nheader = X-Sig\nsecret = k3y\n" + "\n".join(lines))

    def order(self, place):
        self.endpoint("id = body:id", "type = body:type", "forward = crm", self.sink + "order = " + place)

    def arrive(self, count=3, type="t", **members):
        responder = self.responder()
        for _ in range(count):
            self.serial += 1
            body = json.dumps({"id": "e%d" % self.serial, "type": type, **members}).encode()
            self.assertAnswer(responder.request({**hook.variables(body, path="/own"), "HTTP_X_SIG": mac("k3y", body).hex()}, body), 200)

    def reported(self, findings=None):
        return [(f["severity"], f["error"]) for f in findings or self.findings() if f["code"] == "path_unmatched"]

    @hook.long
    def test_order(self):
        self.order("body:items.sku")
        self.arrive(2, items=[{"sku": "A"}, {"sku": "B"}])
        missed = "order = body:items.sku has found no value, so forwards are not ordered"
        self.assertEqual(self.reported(), [("ok", missed)])
        self.arrive(1)
        self.assertEqual(self.reported(), [("warning", missed)])
        self.order("body:items.0.sku")
        self.assertEqual(self.reported(), [])

    @hook.slow
    def test_a_rare_field_and_a_later_typo(self):
        self.order("body:cart")
        self.arrive(1, cart=7)
        self.arrive(105)
        self.assertEqual(self.reported(), [])
        for place in "body:crat", "header:X-Cart", "query:cart":
            self.order(place)
            self.assertEqual([severity for severity, _ in self.reported()], ["warning"], place)
        self.order("body:cart")
        self.db.sql("UPDATE webhook_inbox SET payload = '{}', raw_body = NULL, purged_digest = ''")
        self.assertEqual(self.reported(), [])

    @hook.slow
    def test_the_monitoring_role(self):
        self.order("body:cart")
        self.arrive()
        self.assertEqual([severity for severity, _ in self.reported(self.monitor_findings())], ["warning"])

    @hook.slow
    def test_keys_of_an_endpoint(self):
        self.endpoint("id = body:id", "type = body:type")
        self.arrive(1, "rare", note={"id": "n"})
        self.arrive(105, items=[{"data": "e30="}])
        right = ["id = body:id", "type = body:type"]
        for lines, expected in (
                (right, []),
                (["id = body:note.id", "id = body:items.data", "type = body:type", "decode = base64:items.0.data"], []),
                (["id = for refund.* use body:refund", *right], []),
                (["id = body:ID", "type = body:type"], [("warning", "ID", "id")]),
                (["id = body:id + body:n", "id = digest", "type = body:kind"], [("warning", "kind", "type"), ("ok", "n", "id")]),
                (["id = for t use body:note.id", *right], [("ok", "note.id", "id")]),
                ([*right, "previous_id = body:old"], [("ok", "old", "previous_id")]),
                ([*right, "decode = base64:items.0.data json:items.data"], [("warning", "items.data", "decode")])):
            self.endpoint(*lines)
            self.assertEqual(self.reported(), [(severity, "the path %s of the key %s has found no value" % (path, key))
                                               for severity, path, key in expected], lines)
