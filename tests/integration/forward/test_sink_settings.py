"""The settings of forward = URL, ca_file, proxy variables, and the errors that name a setting."""
import os
import pathlib
import ssl
import subprocess
import tempfile
import threading

import hook
from forward_case import STRIPE, Forward, event
from receiver import Route
from scheme_case import openssl

NEW_KEY = ("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2")


class Settings(Forward):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.files = pathlib.Path(directory.name)

    def to_url(self, *keys, url=None):
        """Configures forward = URL, with its settings in the endpoint's section."""
        self.write_conf("%sforward = %s\n%s\n" % (STRIPE, url or self.app.url, "\n".join(keys)))

    def receiver(self, *args, **more):
        r = Route(*args, **more)
        self.addCleanup(r.close)
        return r

    def error(self):
        return self.db.one("SELECT last_error FROM hookonce_forwards")

    def doctor(self):
        return self.hookonce("doctor", "--sinks", code=None).stdout


class UrlSection(Settings):
    def test_settings_keep_the_queue(self):
        for n, section in enumerate(("", "[forward billing]", "[sink billing]")):
            self.to_url()
            self.deliver(event("evt_%d" % n))
            self.to_url("timeout = 1m", section, "rate = 100/s", "header = Host: shop.example", "header = X-Forwarded-Proto: https")
            self.assertEqual([(r.headers["Host"], r.headers["X-Forwarded-Proto"]) for r in self.dispatch()], [("shop.example", "https")])

    def test_a_section_replaces_the_endpoints_lines(self):
        self.to_url("header = X-A: 1", "event_type = a", "event_type = b", "forward = crm", "forward = audit",
                    "[forward crm]", "url = %s/crm" % self.app.url, "event_type = c",
                    "[forward audit]", "url = %s/audit" % self.app.url, "header = X-B: 2", "when = body:id evt_a")
        for type in "abc":
            self.deliver(event("evt_" + type, type))
        self.assertEqual(sorted((r.path.strip("/"), r.headers["Hookonce-Event-Id"], r.headers.get("X-A"), r.headers.get("X-B")) for r in self.dispatch()),
                         [("", "evt_a", "1", None), ("", "evt_b", "1", None), ("audit", "evt_a", None, "2"), ("crm", "evt_c", "1", None)])

    def test_the_endpoints_own_keys_keep_their_meaning(self):
        keys = ["header = X-Signature", "secret = env:OWN", "type = body:kind", "url = https://shop.example/in", "header = Host: shop.example",
                "forward_secret = env:NEW", "forward_secret = env:OLD", "forward = " + self.app.url]
        self.write_conf("[endpoint billing]\npath = /in\nprovider = hmac\nid = body:id\nsigned = {url}{body}\n%s\n" % "\n".join(keys))
        printed = self.hookonce("config", code=None, OWN="9f8e7d6c5b4a39281706", NEW="whsec_" + "QUJD" * 8, OLD="whsec_" + "REVG" * 8)
        self.assertEqual((printed.returncode, sorted(line for line in printed.stdout.splitlines() if line.split(" ")[0] in
                                                     ("header", "secret", "type", "url", "forward_secret", "forward"))), (0, sorted(keys)), printed.stderr)

    def test_once_of_an_endpoint_is_the_default_of_its_forwards(self):
        self.write_conf("%sonce = on\nforward = %s\nforward = named\nforward = plain\n%s%s"
                        % (STRIPE, self.app.url, self.sink("named"), self.sink("plain", "once = off")))
        self.assertIn("once = on\n", self.cli("config").split("\n[sink")[0])
        self.deliver(event("evt_1"))
        self.dispatch()  # the application confirms nothing
        self.assertEqual(self.db.one("SELECT string_agg(sink || ' ' || state, ', ' ORDER BY sink) FROM hookonce_forwards"),
                         "billing resting, named resting, plain processed")

    def test_equivalent_forms_print_and_load(self):
        url, secret = self.app.url, self.files / "secret"
        secret.touch(0o600)
        secret.write_text(hook.SECRET)
        for forward, keys in ((url, ""), (url, "type = http\nurl = " + url), ("billing", "url = " + url)):
            with self.subTest(forward=forward, keys=keys):
                self.write_conf("[sink billing]\n%s\norder = all\nrate = 600 per minute\nheader = X-Forwarded-Proto: https\n%sforward = %s\n"
                                % (keys, STRIPE.replace(hook.SECRET, "file:%s" % secret), forward))
                printed = self.cli("config")
                self.write_conf(printed[printed.index("[endpoint"):])
                self.assertEqual(self.settings(self.cli("config")), self.settings(printed))
                self.assertLessEqual({"type = http", "rate = 600/min", "concurrency = auto"}, self.settings(printed))

    @staticmethod
    def settings(printed):
        return set(printed.splitlines()) - {"# default:"}

    def test_errors_say_what_to_write(self):
        forward = "forward = %s\n" % self.app.url
        for text, error in (
                (forward + "rate = fast", "rate must be off"), (forward + "timeout = 1m\ntimeout = 2m", 'duplicate key "timeout"'),
                (forward + "header = A: 1\nheader = a: 2", "repeats a name"), (forward + "command = true", "belongs in a section such as [forward NAME]"),
                (forward + "aggregate_type = Invoice", "belongs in [sink NAME]"),
                (forward + "timout = 1m", "did you mean timeout?"), (forward + forward, "put url = URL in a section [forward NAME]"),
                ("[forward app]\nurl = http://127.0.0.1:9/", "add forward = app to an endpoint"),
                ("once = on", "add forward = URL"), (forward + "once = twice", "once must be on, off or auto"),
                ("timeout = soon\nforward = app\n" + self.sink("app", "timeout = 1m"), "timeout must be a duration"),
                ("timeout = 1m", "timeout applies only to forwarded events"), ("header = Host: shop.example", "the name of a header"),
                (forward + self.sink("billing"), "remove its type, url and command; or write forward = billing"),
                (forward + "[sink billing]\ntype = stdout", "another destination"),
                (forward + "[sink app]\ntimeout = 1m", "move them to [endpoint billing]"),
                ("forward = billing\n[sink billing]\ntimeout = 1m", "add url = ")):
            with self.subTest(text):
                self.assertIn(error, self.refused(STRIPE + text))

    @hook.slow
    def test_running_dispatcher_picks_up_the_section(self):
        self.to_url()
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--config", self.conf], env=hook.environment(), stderr=subprocess.DEVNULL)
        self.addCleanup(dispatcher.wait, hook.PATIENCE)
        self.addCleanup(dispatcher.terminate)
        self.app.answer = lambda request: 200 if request.headers["Host"] == "shop.example" else 403
        self.deliver(event("evt_1"))
        hook.wait_for(self.error)
        self.to_url("header = Host: shop.example")
        hook.wait_for(lambda: self.again() or self.forwards("published_at IS NOT NULL"))

    def test_tenants(self):
        (self.files / "acme").touch(0o600)
        (self.files / "acme").write_text(hook.SECRET)
        self.write_conf("[endpoint billing]\npath = /t/{tenant}\nprovider = stripe\nsecret = file:%s/{tenant}\nforward = %s/{tenant}\n"
                        "[sink billing]\nheader = Host: shop.example\n" % (self.files, self.app.url))
        self.deliver(event("evt_1"), path="/t/acme")
        self.assertEqual([(r.path, r.headers["Host"]) for r in self.dispatch()], [("/acme", "shop.example")])


class Advice(Settings):
    @hook.slow
    def test_timeout(self):
        done = threading.Event()
        self.addCleanup(done.set)
        self.app.answer = lambda request: done.wait() and 200
        self.to_url("timeout = 100ms")
        self.deliver(event("evt_1"))
        self.dispatch("--max-attempts", "1")
        advice = "; to allow more time, set a longer timeout in [endpoint billing]"
        self.assertRegex(self.error(), "^timed out after 100 ms while ")
        self.assertTrue(self.error().endswith(advice), self.error())
        self.assertIn(advice, self.doctor())

    @hook.slow
    def test_timeout_of_a_command(self):
        self.write_conf(STRIPE + "forward = job\n[sink job]\ntype = exec\ncommand = sleep 600\ntimeout = 100ms\n")
        self.deliver(event("evt_1"))
        self.dispatch("--max-attempts", "1")
        self.assertEqual(self.error(), "timed out after 100 ms; to allow more time, set a longer timeout in [sink job]")

    def test_redirect_does_not_suggest_success_codes(self):
        self.app.answer = lambda request: 308
        self.forward()
        self.deliver(event("evt_1"))
        self.dispatch()
        self.assertEqual(self.error(), "HTTP 308: redirects are not followed; use the final URL; if the application requires HTTPS, "
                                       "set header = X-Forwarded-Proto: https in [sink app]")


class PrivateCa(Settings):
    def authority(self, name):
        path = self.files / name
        openssl(*NEW_KEY, "-subj", "/CN=" + name, "-keyout", "%s.key" % path, "-out", path)
        path.chmod(0o644)
        return path

    def serve(self, ca):
        pem = self.files / "server"
        openssl(*NEW_KEY, "-subj", "/CN=app", "-addext", "subjectAltName=IP:127.0.0.1", "-CA", ca, "-CAkey", "%s.key" % ca,
                "-keyout", "%s.key" % pem, "-out", pem)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(pem, "%s.key" % pem)
        self.app = self.receiver(tls=tls)

    def test_trusted_only_with_ca_file(self):
        ca = self.authority("ours")
        self.serve(ca)
        self.to_url()
        self.deliver(event("evt_1"))
        self.assertEqual(self.sent(), [])
        self.assertRegex(self.error(), r"^SSL certificate problem: .*, set ca_file in \[endpoint billing\]$")
        self.to_url("ca_file = %s" % ca)
        self.again()
        self.assertEqual(self.sent(), ["evt_1"])

    @hook.slow
    def test_doctor(self):
        ca = self.authority("ours")
        self.serve(ca)
        for keys, url, finding in (
                ([], None, "set ca_file in [endpoint billing]"), (["ca_file = %s" % ca], None, "the application is reachable"),
                (["ca_file = %s" % self.authority("other")], None, "come from a CA of ca_file in [endpoint billing]"),
                (["ca_file = %s" % ca], self.app.url.replace("127.0.0.1", "localhost"), "name the URL's host")):
            self.to_url(*keys, url=url)
            report = self.doctor()
            self.assertIn(finding, report)
            self.assertNotIn("firewall", report)

    @hook.slow
    def test_running_dispatcher_reads_a_replaced_file(self):
        ca, other = self.authority("ours"), self.authority("other")
        self.serve(ca)
        self.to_url("ca_file = %s" % other)
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--config", self.conf], env=hook.environment(), stderr=subprocess.DEVNULL)
        self.addCleanup(dispatcher.wait, hook.PATIENCE)
        self.addCleanup(dispatcher.terminate)
        self.deliver(event("evt_1"))
        hook.wait_for(self.error)
        os.replace(ca, other)
        hook.wait_for(lambda: self.again() or self.app.requests)

    def test_unusable_file_rejects_no_delivery(self):
        (self.files / "damaged").write_text("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
        for n, (path, error) in enumerate(((self.files / "missing", "cannot be read"), ("ca.pem", "absolute path"),
                                           (self.files / "damaged", "damaged block"), (self.files, "Is a directory"))):
            with self.subTest(path):
                self.assertIn(error, self.refused("%sforward = %s\n[sink billing]\nca_file = %s\n" % (STRIPE, self.app.url, path)))
                self.deliver(event("evt_%d" % n))
        self.assertIn("ca_file requires type = http", self.refused(STRIPE + "[sink log]\ntype = stdout\nca_file = /ca.pem\n"))


class Proxy(Settings):
    def run_behind_proxy(self, *args, variable="http_proxy"):
        """Returns the URLs that the proxy was asked for."""
        proxy = self.receiver()
        run = self.hookonce(*args, code=None, **{variable: proxy.url})
        self.assertEqual(run.returncode, 0, run)
        return [request.path for request in proxy.requests]

    def test_loopback_is_reached_directly(self):
        hosts = ("127.0.0.1", "LOCALHOST", "app.localhost", "user:password@127.1")
        self.write_conf(STRIPE + "".join("forward = s%d\n" % n for n in range(len(hosts))) + "".join(
            "[sink s%d]\nurl = http://%s:%d/\n" % (n, host, self.app.server_port) for n, host in enumerate(hosts)))
        self.deliver(event("evt_1"))
        self.assertEqual(self.run_behind_proxy("dispatch", "--drain"), [])
        self.assertEqual(len(self.app.requests), len(hosts))

    def test_alerts_too(self):
        self.write_conf(STRIPE + "[alerts]\nwebhook = %s\n" % self.app.url)
        self.assertEqual(self.run_behind_proxy("alerts", "test", variable="all_proxy"), [])
        self.assertEqual(len(self.app.requests), 1)

    def test_other_hosts_use_the_proxy(self):
        self.to_url(url="http://localhost.invalid/in")
        self.deliver(event("evt_1"))
        self.assertEqual(self.run_behind_proxy("dispatch", "--drain"), ["http://localhost.invalid/in"])
