"""Guarantee 2: a gateway's notification joins a batch, which also looks up the ids that its receipt may have."""
import hashlib
import json

import gateways
import hook

COUNT = 4


class GatewayBatches(hook.Case):
    def setUp(self):
        super().setUp()
        self.write_conf(*(gateways.section(name) + "mode = async" for name in ("liqpay", "redsys", "robokassa")))
        self.process = self.responder()

    def notify(self, name, unsigned=b""):
        signed = [gateways.sign(name, gateways.payment(name, "100%d" % n)) for n in range(COUNT)]
        requests = [(hook.variables(body + unsigned, path="/webhooks/" + name, **variables), body + unsigned) for variables, body in signed]
        return {answer.word for answer in self.process.answers(requests)}

    def store(self, name, unsigned=b""):
        """Starts with an empty inbox. Returns how many transactions have written the receipts."""
        self.db.sql("DELETE FROM webhook_inbox")
        self.assertEqual(self.notify(name, unsigned), {"accepted"})
        return int(self.db.one("SELECT count(DISTINCT xmin::text) FROM webhook_inbox"))

    def test_with_signed_fields_only(self):
        for name in "liqpay", "redsys":
            hook.wait_for(lambda: self.store(name) == 1, 60, "a full batch of " + name)
            self.assertEqual(self.notify(name), {"duplicate"})
            self.assertEqual(self.notify(name, b"&extra=1"), {"duplicate"})

    def test_with_an_unsigned_field(self):
        """Release 1.7.0 stored these under a digest of all their fields."""
        for name in "liqpay", "redsys", "robokassa":
            hook.wait_for(lambda: self.store(name, b"&extra=1") == 1, 60, "a full batch of " + name)
        for n in range(COUNT):
            fields = {**gateways.payment("robokassa", "100%d" % n), "extra": "1"}
            former_id = hashlib.sha256(json.dumps(fields, separators=(",", ":"), sort_keys=True).encode()).hexdigest()
            self.db.sql("UPDATE webhook_inbox SET event_id = '%s' WHERE payload ->> 'InvId' = '%s'" % (former_id, fields["InvId"]))
        self.assertEqual(self.notify("robokassa", b"&extra=1"), {"duplicate"})
        self.assertEqual(self.db.sql("SELECT deliveries FROM webhook_inbox"), [("2",)] * COUNT)
