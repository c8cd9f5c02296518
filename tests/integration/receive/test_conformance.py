"""tests/conformance on hookonce itself, in every way that it can take and work a delivery; and
hookonce selftest, which tries an endpoint as its user can."""
import json
import pathlib
import re
import subprocess
import sys

import hook
import presets
import receiver
import servers

SUITE = hook.TESTS + "/conformance/suite.py"
PATH = "/webhooks/stripe"
OTHER = "\n[endpoint other]\npath = %s/other\nprovider = stripe\nsecret = %s\n%%s" % (PATH, hook.SECRET)


@hook.slow
class Conformance(hook.Case):
    def serve(self, kind, conf, more=""):
        """A web server with two endpoints; more: of what their sections say."""
        web = servers.Instance(kind, conf)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        web.configure(self.db, edit=lambda text: text.replace("provider = stripe\n", "provider = stripe\n" + more) + OTHER % more)
        web.start()
        return web, "http://127.0.0.1:%d%s" % (web.port, PATH)

    def suite(self, web, url, *more):
        restart = ["--restart", "pkill -f ^%s/usr/local/lib/hookonce/" % web.dir] if web.responders() else []
        run = subprocess.run([sys.executable, SUITE, url, "--second", url + "/other", "--secret", hook.SECRET, "--database", self.db.url,
                              *restart, *more], capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stderr)
        self.assertRegex(run.stderr, r"Ran 17 tests[^\0]*\nOK%s\n$" % ("" if restart else r" \(skipped=1\)"))

    def test_fastcgi(self):
        self.suite(*self.serve("lighttpd", "lighttpd-binpath.conf"))

    def test_cgi(self):
        self.suite(*self.serve("apache", "apache-cgid.conf"))

    def test_worker(self):
        """The receipt at once, the effect by a worker."""
        worker = subprocess.Popen([hook.OPERATOR, "worker", "--database", self.db.url, "--lease", "3s", "--timeout", "2s"],
                                  env=hook.environment(), stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        self.suite(*self.serve("lighttpd", "lighttpd-binpath.conf", "mode = async\n"), "--later")

    def test_selftest(self):
        """hookonce selftest tells a good endpoint from one that is not, and leaves nothing but ignored receipts."""
        web, url = self.serve("apache", "apache-fcgid.conf")

        def selftest(*args, code=0):
            run = subprocess.run([hook.OPERATOR, "selftest", *args], env=hook.environment(), capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual(run.returncode, code, run)
            return run.stdout, run.stderr
        out, err = selftest("--secret", hook.SECRET, url)
        self.assertEqual((re.findall(r"(?m)^ok ", out), err), (["ok "] * 9, ""), out)
        self.assertEqual(self.db.sql("SELECT DISTINCT outcome, event_type FROM webhook_inbox"), [("ignored", "hookonce.selftest")])
        rows = json.loads(selftest("--secret", "other", "--json", url, code=1)[0])
        self.assertEqual([r["passed"] for r in rows], [False] * 5 + [True] * 4)
        self.assertEqual([r["type"] for r in rows], "new duplicate concurrent large text unsigned forged expired get".split())
        self.assertIn("signature_mismatch", rows[0]["got"])
        out, err = selftest("--secret", hook.SECRET, "http://127.0.0.1:%d/" % hook.free_port(), code=1)
        self.assertEqual(out, "")
        self.assertIn("onnect", err)

    def test_selftest_of_another_address(self):
        """What every request gets is no matter of the long event's length; what it alone gets is."""
        for short, long in ((404, 404), ((400, {}, b'{"error":"signature_missing"}\n'), 500)):
            r = receiver.Receiver(lambda request, short=short, long=long: short if len(request.body) < 200000 else long)
            self.addCleanup(r.close)
            run = subprocess.run([hook.OPERATOR, "selftest", "--secret", hook.SECRET, r.url], env=hook.environment(), capture_output=True, text=True,
                                 timeout=hook.PATIENCE)
            self.assertEqual(re.findall(r"(?m)^hookonce: (\d+): ", run.stderr), [str(long)], run)
            self.assertEqual("exceeds the web server's limit" in run.stderr, long == 500, run)

    def test_selftest_finds_a_firewall(self):
        """Each of the three kinds of text is enough, and only its check fails."""
        responder = self.responder()
        for rejected in "コーヒー", "заказ", "<img ":
            def firewall(request):
                if rejected.encode() in request.body:
                    return 403
                response = responder.request(hook.variables(request.body, request.command, hook.PATH, dict(request.headers)), request.body)
                return response.status, {}, response.body
            r = receiver.Receiver(firewall)
            self.addCleanup(r.close)
            run = subprocess.run([hook.OPERATOR, "selftest", "--json", "--secret", hook.SECRET, r.url], env=hook.environment(), capture_output=True,
                                 text=True, timeout=hook.PATIENCE)
            self.assertEqual([row["test"] for row in json.loads(run.stdout) if not row["passed"]], ["Japanese, Russian and HTML"], run)
            self.assertRegex(run.stderr, "403: a firewall rejects text .* both this URL and your application's route from mod_security")

    def test_selftest_of_every_provider(self):
        """Each provider's own way of naming and signing an event, and the answers it reads."""
        names = "stripe standard-webhooks github gitlab shopify slack square paddle lemonsqueezy razorpay woocommerce twilio".split()
        secret = "whsec_c2VjcmV0IHNlY3JldCBzZWNyZXQ="
        web = servers.Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(web.stop)
        url = "http://127.0.0.1:%d%s/" % (web.port, PATH)
        web.write("/etc/hookonce.conf", "database = %s\n" % self.db.url + "".join(
            "[endpoint %s]\npath = %s/%s\nprovider = %s\nsecret = %s\n%s" % (
                n, PATH, n, n, secret, "url = %s%s\n" % (url, n) * (n in ("square", "twilio")) + 'reply = {"ok": true}\n' * (n == "square"))
            for n in names), 0o640, "www-data")
        web.start()
        for name in names:
            run = subprocess.run([hook.OPERATOR, "selftest", "--config", web.path("/etc/hookonce.conf"), "--endpoint", name, url + name],
                                 env=hook.environment(), capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual((run.returncode, run.stderr), (0, ""), name + run.stdout)

    def test_selftest_of_a_joined_type_forwards_nothing(self):
        """The type of these providers' events is made of two members."""
        names, shop = ("gocardless", "huggingface", "xero"), receiver.Route()
        self.addCleanup(shop.close)
        web = servers.Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(web.stop)
        conf = self.write_conf(*(presets.section(name, more="forward = %s\n" % shop.url) for name in names))
        web.write("/etc/hookonce.conf", pathlib.Path(conf).read_text(), 0o640, "www-data")
        web.start()
        for name in names:
            self.hookonce("selftest", "http://127.0.0.1:%d/webhooks/%s" % (web.port, name))
        self.drain_queue()
        self.assertEqual(len(shop.requests), 0)
        self.assertEqual(self.db.sql("SELECT DISTINCT outcome, event_type FROM webhook_inbox"), [("ignored", "hookonce.selftest")])

    def test_no_test_event_is_sent_that_would_get_another_type(self):
        types = {"constant": "is:paid", "fallback": "for a use body:x\ntype = is:paid", "digest": "digest", "none": "for a use body:x",
                 "joined": "digest + body:x", "overwritten": "body:text"}
        web = servers.Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(web.stop)
        conf = self.write_conf(*("[endpoint %s]\npath = /webhooks/%s\nprovider = hmac\nsecret = %s\nsignature = header:X-Signature\n"
                                 "id = body:id\ntype = %s" % (name, name, hook.SECRET, place) for name, place in types.items()))
        web.write("/etc/hookonce.conf", pathlib.Path(conf).read_text(), 0o640, "www-data")
        web.start()
        urls = ["http://127.0.0.1:%d/webhooks/%s" % (web.port, name) for name in types]
        runs = [self.hookonce("selftest", url, code=None) for url in urls]
        doctor = self.hookonce("doctor", urls[1], code=None)
        self.assertEqual(self.db.sql("SELECT DISTINCT endpoint FROM webhook_inbox"), [])
        self.assertIn("hookonce responds, but is not tested", doctor.stdout)
        for run in runs:
            self.assertEqual((run.returncode, "cannot test this endpoint" in run.stderr), (2, True), run)

    def test_doctor_sends_its_event_to_a_path_with_a_secret(self):
        web, secret = servers.Instance("lighttpd", "lighttpd-binpath.conf"), "0123456789abcdef" * 2
        self.addCleanup(web.stop)
        conf = self.write_conf("[endpoint a]", "path = /webhooks/a/{secret}", "provider = hmac", "secret = " + secret, "id = body:id", "type = body:x")
        web.write("/etc/hookonce.conf", pathlib.Path(conf).read_text(), 0o640, "www-data")
        web.start()
        run = self.hookonce("doctor", "http://127.0.0.1:%d/webhooks/a/%s" % (web.port, secret), code=None)
        self.assertEqual(self.db.sql("SELECT event_type FROM webhook_inbox"), [("hookonce.selftest",)], run)
