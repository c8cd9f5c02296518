"""What only the archive's programs do, run on this machine: they load the host's CAs on demand, derive SCRAM's key
themselves, and know their age."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.parse

import certificates
import hook
from certificates import Certificate, PUBLIC_CAS
from host import Cluster, PASSWORD
from receiver import Route

PROGRAMS = "%s-dist/%s/" % (hook.BUILD, os.uname().machine)
LOOPBACK = "IP:127.0.0.1"
LAYOUTS = "hashed links", "only a bundle", "SSL_CERT_FILE"


class Case(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        self.env = hook.environment(HOOKONCE_CONF=self.dir + "/conf", TMPDIR=self.dir)

    def configure(self, database, more=""):
        with open(os.open(self.dir + "/conf", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
            f.write("database = %s\nspool = off\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n%s\n" % (database, hook.PATH, hook.SECRET, more))

    def operator(self, *args, before=()):
        return subprocess.run([*before, PROGRAMS + "hookonce", *args], env=self.env, capture_output=True, text=True, timeout=hook.PATIENCE)


class Age(Case):
    def test_notice_after_six_months(self):
        self.configure(self.db.url)
        for days, expected in (180, []), (185, [("archive_outdated", "ok")]):
            later = ["faketime", "-f", "+%dd" % days]
            findings = json.loads(self.operator("causes", "--json", before=later).stdout)
            self.assertEqual([(f["code"], f["severity"]) for f in findings], expected)
            for finding in findings:
                self.assertIn("look for a newer archive or server bundle where you got this one", finding["advice"])
            self.assertEqual(self.operator("status", "--check", before=later).returncode, 0)
            self.assertEqual("notice [archive_outdated]" in self.operator("doctor", before=later).stdout, bool(expected))


class Scram(Case):
    """The archive replaces libpq's key derivation. PostgreSQL derives the key that it expects with its own code."""
    PASSWORDS = {"one byte": "x", "a block of SHA-256": "b" * 64, "a byte more": "b" * 65, "long": "long" * 100, "not ASCII": "pässwörd-пароль-密码",
                 "changed by SASLprep": "I\u00adX\u2168\u00a0"}

    def test_logins(self) -> None:
        cluster = Cluster()
        self.addCleanup(cluster.stop)
        db = cluster.database()
        self.addCleanup(db.close)
        for name, password in self.PASSWORDS.items():
            db.sql("SET password_encryption = 'scram-sha-256'; ALTER ROLE me PASSWORD '%s'" % password)
            for given, code in (password, 0), (password[:-1] + "!", 4), (password + "!", 4):
                with self.subTest(name, right=code == 0):
                    self.configure("postgresql://me:%s@127.0.0.1:%d/%s?sslmode=require&channel_binding=require"
                                   % (urllib.parse.quote(given), cluster.port, db.name))
                    run = self.operator("migrate")
                    self.assertEqual((run.returncode, "password authentication failed" in run.stderr), (code, code != 0), run)


@unittest.skipIf(os.getuid() != 0, "replacing the host's CAs takes root")
class Trust(Case):
    """Each test gives the database and the application one chain, and the host its CAs in each of LAYOUTS."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)

    def setUp(self):
        super().setUp()
        self.root = Certificate(self.dir, "Root")
        self.middle = Certificate(self.dir, "Middle", self.root)

    def server(self, issuer, host=LOOPBACK, **options):
        return Certificate(self.dir, "server", issuer, host, **options)

    def install(self, layout, trusted, only_hashed=()):
        """Returns the command that runs a program on such a host."""
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.dir))
        for n, ca in enumerate([*(trusted if layout == "hashed links" else ()), *only_hashed]):
            shutil.copy(ca.path, directory / ("%d.pem" % n))
        subprocess.run(["openssl", "rehash", directory], check=True)
        bundle = directory / ("own" if layout == "SSL_CERT_FILE" else PUBLIC_CAS.name)
        bundle.write_text(PUBLIC_CAS.read_text() + certificates.pem(*trusted))
        return ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/ssl/certs; exec env "$@"', directory,
                *["SSL_CERT_FILE=%s" % bundle] * (layout == "SSL_CERT_FILE")]

    def database(self, chain):
        """Returns a new database and its URL, once the server sends the chain."""
        pathlib.Path(self.cluster.certificate).write_text(certificates.pem(*chain))
        pathlib.Path(self.cluster.key).write_text(chain[0].key.read_text())
        hook.psql(self.cluster.server, "SELECT pg_reload_conf()")
        client = ["openssl", "s_client", "-starttls", "postgres", "-connect", "127.0.0.1:%d" % self.cluster.port]
        hook.wait_for(lambda: certificates.pem(chain[0]) in subprocess.run(client, input="", capture_output=True, text=True).stdout)
        db = self.cluster.database()
        self.addCleanup(db.close)
        self.assertEqual(self.operator("migrate", "--database", db.url.replace("user=postgres", "user=me")).returncode, 0)
        return db, "host=127.0.0.1 port=%d user=me password='%s' dbname=%s sslmode=verify-full" % (self.cluster.port, PASSWORD, db.name)

    def deliver(self, before=("env",)):
        body = hook.event("evt_1", "a.b", {})
        return hook.cgi(self.env, hook.signed(body), body, program=before[0], argv=[*before[1:], PROGRAMS + "hookonce.fcgi"])

    def assertVerdict(self, chain, trusted, errors=None, only_hashed=(), layouts=LAYOUTS):
        """errors: what libpq and libcurl say; None if the chain is valid."""
        application = Route(tls=certificates.server_context(*chain))
        self.addCleanup(application.close)
        for layout in layouts:
            with self.subTest(layout):
                host, (db, url) = self.install(layout, trusted, only_hashed), self.database(chain)
                self.configure(url)
                stored = self.deliver(host)
                self.assertEqual((stored.status, db.count("webhook_inbox")), (503, 0) if errors else (200, 1), stored)

                db.empty("webhook_inbox")
                application.requests.clear()
                self.configure(db.url, "forward = " + application.url)
                self.assertAnswer(self.deliver(), 200)
                sent = self.operator("dispatch", "--drain", before=host)
                self.assertEqual(len(application.requests), 0 if errors else 1, sent)
                for error, log in zip(errors or (), (stored.log, sent.stderr)):
                    self.assertIn(error, log)

    def test_valid_chain(self):
        self.assertVerdict([self.server(self.middle), self.middle], [self.root])

    def test_unknown_ca(self):
        self.assertVerdict([self.server(self.middle), self.middle], [], ("certificate verify failed", "unable to get local issuer"))

    def test_unknown_ca_that_the_server_sends(self):
        self.assertVerdict([self.server(self.middle), self.middle, self.root], [], ("certificate verify failed", "self-signed certificate"))

    def test_forged_ca_with_the_right_name(self):
        forged = Certificate(self.dir, "Root")
        self.assertVerdict([self.server(forged)], [self.root], ("certificate verify failed", "SSL certificate problem"))
        self.assertVerdict([self.server(forged), forged], [self.root], ("certificate verify failed", "SSL certificate problem"))

    def test_expired_certificate(self):
        self.assertVerdict([self.server(self.middle, expired=True), self.middle], [self.root], ("certificate verify failed", "has expired"))

    def test_expired_ca(self):
        expired = Certificate(self.dir, "Root", expired=True, like=self.root)
        self.assertVerdict([self.server(self.middle), self.middle], [expired], ("certificate verify failed", "has expired"))
        self.assertVerdict([self.server(self.middle), self.middle], [expired, self.root])

    def test_wrong_host(self):
        self.assertVerdict([self.server(self.middle, "DNS:other.example"), self.middle], [self.root],
                           ("does not match host name", "no alternative certificate subject name matches"))

    def test_expired_cross_signature_beside_a_trusted_root(self):
        old = Certificate(self.dir, "Old root")
        crossed = Certificate(self.dir, "Root", old, expired=True, like=self.root)
        self.assertVerdict([self.server(self.middle), self.middle, crossed], [old, self.root])

    def test_intermediate_that_only_the_host_has(self):
        self.assertVerdict([self.server(self.middle)], [self.middle, self.root])

    def test_ca_whose_name_is_spelled_otherwise(self):
        self.assertVerdict([self.server(self.middle), self.middle], [Certificate(self.dir, "ROOT", like=self.root)])

    def test_ca_without_a_link_among_hashed_ones(self):
        self.assertVerdict([self.server(self.middle), self.middle], [self.root], only_hashed=[Certificate(self.dir, "Other")], layouts=["only a bundle"])

    def test_hashed_links_count_unless_ssl_cert_file_replaces_them(self):
        chain = [self.server(self.middle), self.middle]
        self.assertVerdict(chain, [], only_hashed=[self.root], layouts=["hashed links"])
        self.assertVerdict(chain, [], ("certificate verify failed", "unable to get local issuer"), only_hashed=[self.root], layouts=["SSL_CERT_FILE"])

    def test_handshake_is_lean(self):
        """The server accepts the first ClientHello, and the bundle is read once, or not at all if there is a hashed link."""
        _, url = self.database([self.server(self.middle), self.middle])
        self.configure(url)
        for layout, reads in ("hashed links", 0), ("only a bundle", 1):
            self.assertAnswer(self.deliver([*self.install(layout, [self.root]), "strace", "-x", "-s6", "-o", self.dir + "/calls"]), 200)
            calls = pathlib.Path(self.dir + "/calls").read_text()
            self.assertEqual(len(re.findall(r'recvfrom\(\d+, "\\x16\\x03\\x03', calls)), 1, "unencrypted handshake records")
            self.assertEqual(len(re.findall(r"open.*" + PUBLIC_CAS.name, calls)), reads, layout)
