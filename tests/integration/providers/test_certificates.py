"""Fetching PayPal's and SNS's certificates: which are trusted, quotas, and the system's CA store."""
import functools
import itertools
import pathlib
import subprocess
import tempfile
import zlib

import hook
import receiver
import sns
from scheme_case import PAYPAL_CERT_NAME, PAYPAL_CERT_PATH, Shape, b64, openssl

PATHS = {"paypal": PAYPAL_CERT_PATH, "sns": sns.CERT_PATH}
BODY = b'{"id": "WH-1", "event_type": "PAYMENT.CAPTURE.COMPLETED"}'
QUOTA = 6


class Certificates(Shape):
    def serve(self, tls=None):
        self.pem = sns.certificate(PAYPAL_CERT_NAME)
        self.host = receiver.Receiver(lambda call: (200, {}, self.pem) if call.path in PATHS.values() else 404, tls)
        self.addCleanup(self.host.close)
        self.write_conf(sns.section(self.host.url) + "[endpoint paypal]\npath = /webhooks/paypal\nprovider = paypal\nsecret = HOOK\napi = " + self.host.url)
        self.message = sns.message(self.host.url)
        self.signature = b64(sns.with_key("dgst", "-sha256", "-sign", text=b"i|t|HOOK|%d" % zlib.crc32(BODY)))

    def request(self, provider, client=None, junk=None):
        url = self.host.url + (PATHS[provider] if junk is None else PATHS[provider].replace("9", "%x" % (10 + junk), 1))
        body = sns.request({**self.message, "SigningCertURL": url})[1] if provider == "sns" else BODY
        headers = {"Paypal-Transmission-Id": "i", "Paypal-Transmission-Time": "t", "Paypal-Transmission-Sig": self.signature, "Paypal-Cert-Url": url}
        return hook.variables(body, path="/webhooks/" + provider, headers=headers, REMOTE_ADDR=client), body

    def check_junk(self, junk, client, fetches):
        """junk: (client, number of a well-formed name) for each request before the real one."""
        self.serve()
        for provider, fastcgi in itertools.product(PATHS, (False, True)):
            self.env.update(TMPDIR=tempfile.mkdtemp(dir=self.dir))
            send = self.responder(2).request if fastcgi else functools.partial(hook.cgi, self.env)
            self.host.requests.clear()
            for request in junk:
                self.assertAnswer(send(*self.request(provider, *request)), 503, "certificate_unavailable")
            self.assertAnswer(send(*self.request(provider, client)), 200)
            self.assertAnswer(send(*self.request(provider, junk[0][0])), 200, "duplicate")  # cached
            self.assertEqual(len(self.host.requests), fetches + 1)

    @hook.long
    def test_junk_from_another_address(self):
        self.check_junk([("::ffff:" * (n % 2) + "192.0.2.1", n) for n in range(8)], "192.0.2.2", QUOTA)

    @hook.slow
    def test_junk_from_an_ipv6_network(self):
        self.check_junk([("2001:db8::%d" % n, n) for n in range(8)], "2001:db8:0:1::1", QUOTA)

    @hook.slow
    def test_junk_through_the_same_proxy(self):
        self.check_junk([("127.0.0.1", n) for n in [0] * 8 + list(range(1, 9))], "127.0.0.1", QUOTA + 8)

    @hook.slow
    def test_ca_layouts(self):
        """HTTPS needs the bundle. The mounts exist only for the responder."""
        if subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode:
            self.skipTest("needs the right to mount")
        context, pem = sns.tls(self.dir)
        self.serve(context)
        script = ('cp /etc/passwd /etc/ld.so.cache "$1"; mount -t tmpfs none %s; mount --bind "$1" /etc; exec "$0"'
                  % openssl("version", "-d").decode().split()[1])
        for path in ("ssl/certs/ca-certificates.crt", "pki/tls/certs/ca-bundle.crt", "pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                     "ssl/ca-bundle.pem", "ssl/cert.pem", "elsewhere/cert.pem"):
            etc = tempfile.mkdtemp(dir=self.dir)
            pathlib.Path(etc, path).parent.mkdir(parents=True)
            pathlib.Path(etc, path).write_bytes(pem)
            for provider in PATHS:
                answer = hook.cgi({**self.env, "TMPDIR": etc}, *self.request(provider), ("-m", "sh", "-ec", script, hook.FCGI, etc), program="unshare")
                self.assertEqual(answer.status, 503 if "elsewhere" in path else 200, (path, answer))


class PayPalTrust(Shape):
    """Guarantee 5: PayPal's certificate counts because PayPal's host has served it over verified HTTPS. Its issuer is unknown."""

    def setUp(self):
        super().setUp()
        self.context, authority = sns.tls(self.dir)
        pathlib.Path(self.dir, "ca").write_bytes(authority)
        self.env.update(TMPDIR=self.dir, SSL_CERT_FILE=self.dir + "/ca")
        self.response = 200, {}, sns.certificate(PAYPAL_CERT_NAME)
        self.paypal = self.host(self.context, lambda call: self.response)
        self.write_conf(self.section(self.paypal.url))

    @staticmethod
    def section(api):
        return "[endpoint paypal]\npath = /webhooks/paypal\nprovider = paypal\nsecret = HOOK\napi = %s\n" % api

    def host(self, tls, respond=lambda call: (200, {}, sns.certificate(PAYPAL_CERT_NAME))):
        host = receiver.Receiver(respond, tls)
        self.addCleanup(host.close)
        return host

    def send(self, origin, body=BODY):
        signature = b64(sns.with_key("dgst", "-sha256", "-sign", text=b"i|t|HOOK|%d" % zlib.crc32(BODY)))
        headers = {"Paypal-Transmission-Id": "i", "Paypal-Transmission-Time": "t", "Paypal-Transmission-Sig": signature,
                   "Paypal-Cert-Url": origin + PAYPAL_CERT_PATH}
        return hook.cgi(self.env, hook.variables(body, path="/webhooks/paypal", headers=headers), body)

    def assertUnavailable(self, why):
        answer = self.send(self.paypal.url)
        self.assertAnswer(answer, 503, "certificate_unavailable")
        self.assertIn(why, answer.log)
        self.assertEqual(self.receipts(), [])

    def test_any_issuer(self):
        self.assertAnswer(self.send(self.paypal.url, BODY.replace(b"WH-1", b"WH-2")), 400, "signature_mismatch")
        self.assertAnswer(self.send(self.paypal.url), 200, "ignored")

    def test_only_the_own_user_can_write_the_saved_certificate(self):
        self.assertAnswer(self.send(self.paypal.url), 200)
        saved, = (path for path in pathlib.Path(self.dir).glob("hookonce-*/cert-*") if path.name != "cert-quotas")
        self.assertEqual([path.stat().st_mode & 0o777 for path in (saved.parent, saved)], [0o700, 0o600])

    def test_another_host(self):
        other = self.host(self.context)
        for origin in other.url, self.paypal.url + "@" + other.url.removeprefix("https://"):
            self.assertAnswer(self.send(origin), 400, "signature_mismatch")
        self.assertEqual(other.requests, [])

    def test_plain_http(self):
        plain = self.host(None)
        self.write_conf(self.section(plain.url.replace("http:", "https:")))
        self.assertAnswer(self.send(plain.url), 400, "signature_mismatch")
        self.assertEqual(plain.requests, [])
        self.assertIn("api must begin with https://", self.refused(self.section("http://mirror.example")))

    def test_redirect_to_another_host(self):
        other = self.host(self.context)
        self.response = 302, {"Location": other.url + PAYPAL_CERT_PATH}, sns.certificate(PAYPAL_CERT_NAME)
        self.assertUnavailable("no certificate at that URL")
        self.assertEqual(other.requests, [])

    def test_host_that_cannot_prove_its_name(self):
        pathlib.Path(self.dir, "ca").write_bytes(sns.certificate("another authority"))
        self.assertUnavailable("could not be fetched")
        self.assertEqual(self.paypal.requests, [])

    def test_another_name(self):
        self.response = 200, {}, sns.certificate("www.example.com")
        self.assertUnavailable("name does not match")

    def test_expired(self):
        self.response = 200, {}, sns.with_key("req", "-x509", "-days", "1", "-subj", "/CN=" + PAYPAL_CERT_NAME, "-key", wrap=("faketime", "2 days ago"))
        self.assertUnavailable("has expired")
