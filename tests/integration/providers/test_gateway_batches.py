"""Guarantee 2: a gateway's notification joins a batch, unless its receipt may have an id that a batch does not look up."""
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
            self.assertEqual(self.store(name, b"&extra=1"), COUNT, name)
