"""The recipes for transforming a payload and for restricting senders, taken from the guides and run."""
import http.client
import json
import os
import pathlib
import tempfile
import unittest

import guides
import hook
import receiver
from servers import SPAWN_USER, Instance


def checkout(event_id, event_type, checkout_id, payment_status):
    return hook.event(event_id, "checkout.session." + event_type, {
        "id": checkout_id, "object": "checkout.session", "client_reference_id": "1001", "payment_status": payment_status,
        "amount_total": 2000, "currency": "eur", "customer_details": {"email": "anna@example.org", "phone": "+1555"}})


class Transform(hook.Case):
    def test_one_reshaped_message_for_each_paid_checkout(self):
        handler, sink, shown = guides.blocks("outbox", "Transform a payload")
        shop = receiver.Route()
        self.addCleanup(shop.close)
        self.db.sql(handler)
        for body in (checkout("evt_1", "completed", "cs_1", "paid"), checkout("evt_2", "async_payment_succeeded", "cs_1", "paid"),
                     checkout("evt_3", "completed", "cs_2", "unpaid")):
            self.assertAnswer(self.cgi(body), 200, "processed")
        conf = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "conf")
        conf.touch(0o600)
        conf.write_text("database = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n" % (self.db.url, hook.PATH, hook.SECRET)
                        + sink.replace("http://127.0.0.1:3000", shop.url).replace("file:/etc/hookonce.shop.secret", receiver.KEY))
        self.hookonce("dispatch", "--drain", "--config", conf)
        (request,) = shop.requests
        self.assertEqual((request.path, request.signed_well()), ("/orders/paid", True))
        self.assertEqual({**json.loads(request.body), "timestamp": None}, {**json.loads(shown), "timestamp": None})


@hook.slow
@unittest.skipIf(os.geteuid() != 0, "the web servers need root")
class Addresses(hook.Case):
    """Loopback addresses stand for those of the guide: 127.0.2.0/24 for the network, and 127.0.0.7 for the single one."""

    def rules(self, block):
        text = guides.blocks("security", "Restrict senders by address")[block]
        text = text.replace("^/hookonce", "^/(hookonce|webhooks)")  # as the guide says: the shipped files take /webhooks
        return text.replace("192.0.2.", "127.0.2.").replace("198.51.100.7", "127.0.0.7")

    def deliver(self, web, source, path="/webhooks/stripe", **headers):
        body = hook.paid("evt_" + source.replace(".", "_"))
        client = http.client.HTTPConnection("127.0.0.1", web.port, hook.PATIENCE, (source, 0))
        self.addCleanup(client.close)
        client.request("POST", path, body, {"Stripe-Signature": hook.sign(body), **headers})
        return client.getresponse().status

    def check(self, kind, conf, edit):
        web = Instance(kind, conf, group=SPAWN_USER[1], spawned=True, edit=edit)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        web.configure(self.db)
        web.start()
        self.assertEqual([self.deliver(web, source) for source in ("127.0.2.9", "127.0.0.7", "127.0.0.8", "127.0.3.9")], [200, 200, 403, 403])
        self.assertEqual(self.deliver(web, "127.0.0.8", **{"X-Forwarded-For": "127.0.0.7"}), 403)
        self.assertEqual(self.deliver(web, "127.0.0.8", "/hookonce/billing"), 403)
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1"), [("evt_127_0_0_7",), ("evt_127_0_2_9",)])

    def test_lighttpd(self):
        """Debian's lighttpd.conf has loaded mod_access already."""
        self.check("lighttpd", "lighttpd-spawn.conf", lambda text: 'server.modules = ( "mod_access" )\n' + text + self.rules(0))

    def test_apache(self):
        module = "LoadModule authz_host_module /usr/lib/apache2/modules/mod_authz_host.so\n"
        self.check("apache", "apache-proxy-fcgi.conf", lambda text: text + module + self.rules(1))

    def test_nginx(self):
        """The location that setup writes takes /hookonce/ too."""
        self.check("nginx", "nginx.conf", lambda text: text.replace("/webhooks(/|$)", "/(hookonce|webhooks)(/|$)")
                   .replace("client_max_body_size", self.rules(2) + "client_max_body_size"))
