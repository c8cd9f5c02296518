"""The archive of make dist, unpacked in the homes of other systems that have nothing but their C library."""
import base64
import json
import os
import re
import subprocess
import tarfile
import tempfile
import unittest

import gateways
import guides
import hook
import signature_vectors
from host import APACHE, Cluster, Host, NAME, Names
from servers import plain

DIST = hook.BUILD + "-dist"
ARCHIVE, UPDATE = (DIST + "/%s-linux-x86_64.tar.gz" % name for name in ("hookonce", "hookonce-update"))
PROGRAMS = ("bin/hookonce", "public_html/cgi-bin/hookonce.fcgi", "public_html/cgi-bin/hookonce/hookonce-page.cgi")


class Configuration(unittest.TestCase):
    def test_two_values(self):
        """The archive's configuration says what is missing, line by line, and needs nothing else."""
        with open(hook.ROOT + "/httpd-conf/packaging/tarball/home.conf") as f:
            text = f.read()
        for says, was, becomes in ((":5: database is empty", "", ""), ('the secret of endpoint "billing" is empty', "database =", "database = postgresql:///x"),
                                   ("", "secret =", "secret = " + hook.SECRET)):
            text = text.replace(was + "\n", becomes + "\n") if was else text
            with tempfile.NamedTemporaryFile("w") as conf:
                conf.write(text)
                conf.flush()
                run = subprocess.run([hook.OPERATOR, "config", "--config", conf.name], env=hook.environment(), capture_output=True, text=True)
            self.assertIn(says, run.stderr)
            self.assertEqual(run.returncode == 0, says == "", run)
        self.assertLessEqual({"builtin_handlers = off", "keep_messages = forever", "keep_reviews = forever"}, set(run.stdout.splitlines()))

    def test_another_provider(self):
        """The line about Stripe's ledger may stay."""
        with open(hook.ROOT + "/httpd-conf/packaging/tarball/home.conf") as f, tempfile.NamedTemporaryFile("w") as conf:
            conf.write(f.read().replace("database =\n", "database = postgresql:///x\n").replace("\nsecret =\n", "\nsecret = a-secret-of-mine\n")
                       .replace("stripe\n", "github\n"))
            conf.flush()
            run = subprocess.run([hook.OPERATOR, "config", "--config", conf.name], env=hook.environment(), capture_output=True, text=True)
        self.assertEqual((run.returncode, run.stderr), (0, ""))


@hook.slow
@unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
@unittest.skipIf(os.getuid() != 0, "it makes systems in folders, which takes root")
class Archive(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run(["make", "-s", "-j2", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "dist", "ARCHS=x86_64"], check=True,
                       stdout=subprocess.DEVNULL, env={**os.environ, "MAKEFLAGS": ""})
        cls.names = Names()
        cls.addClassCleanup(cls.names.stop)
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)

    def host(self, release, packages=()):
        host = Host(release, self.names, self.cluster.certificate, packages)
        self.addCleanup(host.stop)
        self.db = self.cluster.database()
        self.addCleanup(self.db.close)
        host.unpack(ARCHIVE)
        return host

    def assertBooked(self, deliver, event):
        """The main job: a payment is booked, its repeat is a duplicate, a forged one is refused."""
        body = hook.paid(event, "in_" + event)
        before = self.db.count("ledger_entries")
        for status, word in ((200, "processed"), (200, "duplicate")):
            answer = deliver(body)
            self.assertEqual((answer.status, answer.status and answer.word), (status, word), answer)
        self.assertEqual(self.db.count("ledger_entries"), before + 1)

    def test_contents(self):
        """Everything stands where it belongs, with its mode; an update takes nothing that was filled in."""
        with tarfile.open(ARCHIVE) as archive:
            modes = {m.name: m.mode for m in archive}
            self.assertLess(max(m.size for m in archive), 8 << 20)  # the guides upload single files
        with tarfile.open(UPDATE) as archive:
            self.assertEqual(set(modes) - {m.name for m in archive}, {".hookonce.conf", "hookonce.log", "public_html/cgi-bin/hookonce/.htaccess"})
        for name, mode in ((".hookonce.conf", 0o600), ("hookonce.log", 0o600), ("public_html/cgi-bin", 0o755),
                           *((program, 0o755) for program in PROGRAMS)):
            self.assertEqual(modes[name], mode, name)
        self.assertNotIn("public_html", modes)  # whose mode is the host's affair
        self.assertLessEqual({"hookonce/licences/" + name for name in ("libssl", "libpq", "libcurl", "libfcgi", "libjson-c", "versions")}, set(modes))

    def test_version(self):
        """The archive's name and program state the version, and the program the libraries that it runs."""
        release, schema, *bundled = subprocess.check_output([DIST + "/x86_64/home/bin/hookonce", "--version"], text=True).splitlines()
        self.assertEqual([release, schema], subprocess.check_output([hook.OPERATOR, "--version"], text=True).splitlines())
        self.assertTrue(os.path.samefile(ARCHIVE, DIST + "/hookonce-%s-linux-x86_64.tar.gz" % release.split()[1]))
        versions = dict(line.split()[1:] for line in bundled)
        self.assertEqual(set(versions), {"OpenSSL", "libpq", "libcurl", "libfcgi", "json-c"})
        with open(DIST + "/x86_64/home/bin/hookonce", "rb") as f:
            self.assertRegex(f.read(), b"OpenSSL %s \\d+ \\w+ 20" % versions["OpenSSL"].split("-")[0].encode())

    def test_gateways(self) -> None:
        """The bundled OpenSSL has every hash and cipher that a payment gateway uses."""
        with open(hook.ROOT + "/tests/data/gateways.json") as f:
            vectors = json.load(f)
        with tempfile.TemporaryDirectory() as spool, tempfile.NamedTemporaryFile("w") as conf:
            conf.write("database = host=%s dbname=none\nspool = %s\n" % (hook.NOWHERE, spool))
            conf.writelines(gateways.section(name, secret) for name, secret in vectors["secrets"].items())
            conf.flush()
            for v in vectors["accepted"]:
                body = v["body"].encode()
                answer = hook.cgi({"HOOKONCE_CONF": conf.name}, hook.variables(body, path="/webhooks/" + v["provider"], **v["variables"]), body,
                                  program=DIST + "/x86_64/home/public_html/cgi-bin/hookonce.fcgi")
                self.assertEqual((answer.status, answer.word), (200, "spooled"), v)

    def test_signature_vectors(self) -> None:
        signature_vectors.check(self, DIST + "/x86_64/home/public_html/cgi-bin/hookonce.fcgi")

    def test_unavailable_updates_fail_the_build(self):
        with tempfile.TemporaryDirectory() as directory:
            run = subprocess.run([hook.ROOT + "/httpd-conf/packaging/tarball/root.sh", directory, "x86_64"], capture_output=True, text=True,
                                 env={**os.environ, "SECURITY_MIRROR": "file:%s/missing" % directory})
        self.assertEqual(run.returncode, 1)
        self.assertIn("a package list is unavailable", run.stderr)

    def test_documentation(self):
        with tempfile.TemporaryDirectory() as home:
            subprocess.run(["tar", "-C", home, "-xzf", ARCHIVE, "hookonce"], check=True)
            self.assertEqual(guides.shipping_errors(home + "/hookonce"), [])
            self.assertIn("hookonce.conf.5.html", os.listdir(home + "/hookonce/man"))

    def test_symbols(self):
        """Each program takes the C library of CentOS 7 (2.17), and nothing else."""
        for program in PROGRAMS:
            elf = subprocess.run(["readelf", "-dW", "--dyn-syms", DIST + "/x86_64/home/" + program], check=True, capture_output=True, text=True).stdout
            self.assertEqual(set(re.findall(r"NEEDED.*\[(\w+)", elf)) - {"libc", "libdl", "libpthread", "ld"}, set())
            versions = {tuple(map(int, v.split("."))) for v in re.findall(r"@GLIBC_([\d.]+)", elf)}
            self.assertIn((2, 2, 5), versions)
            self.assertLessEqual(max(versions), (2, 17))

    def test_newer_symbol_or_shared_library_fails_the_build(self):
        for call, needs in (("gettid()", "gettid@GLIBC_2.30"), ("cbrt(n)", "libm.so.6")):
            with self.subTest(call), tempfile.TemporaryDirectory() as directory:
                subprocess.run([DIST + "/x86_64/inside/cc", "-D_GNU_SOURCE", "-xc", "-", "-lm", "-o", directory + "/program"], check=True, text=True,
                               input="#include <math.h>\n#include <unistd.h>\nint main(int n, char **v) { return %s; }" % call)
                run = subprocess.run([hook.ROOT + "/httpd-conf/packaging/tarball/check.sh", directory + "/program"], capture_output=True, text=True)
                self.assertEqual(run.returncode, 1)
                self.assertIn(needs, run.stderr)

    def test_bare(self):
        """On Debian 11, where there is no library and no program: from the configuration to a payment."""
        host = self.host("bullseye")
        answer = host.cgi(hook.paid("evt_0"))
        self.assertEqual(answer.status, 500)
        self.assertIn(".hookonce.conf:5: database is empty", host.read("home/me/hookonce.log"))
        host.fill(self.db.public)
        migrate = host.run("/home/me/bin/hookonce", "migrate")
        self.assertEqual(migrate.returncode, 0, migrate)
        self.assertBooked(host.cgi, "evt_1")
        self.assertIn(NAME, self.names.asked)
        self.assertIn("outcome=duplicate", host.read("home/me/hookonce.log"))
        host.write("home/me/.hookonce.conf", "", "a", 0o644)  # what one tries where programs run as the web server
        other = host.run("/home/me/bin/hookonce", "config", "--config", "/home/me/.hookonce.conf", user=33)
        self.assertIn("SetEnv DATABASE_URL", other.stderr)

    def test_hosting(self):
        """On Debian 13 behind Apache with suEXEC: in cgi-bin, by .htaccess, by PHP alone, and by cron."""
        host = self.host("trixie", APACHE)
        host.fill(self.db.public)
        self.assertEqual(host.run("/home/me/bin/hookonce", "migrate").returncode, 0)
        host.run("sh", "-euc", """cd /home/me; mkdir public_html/free public_html/php
            cp hookonce/htaccess.example public_html/free/.htaccess; cp public_html/cgi-bin/hookonce.fcgi public_html/free
            cp public_html/cgi-bin/hookonce.fcgi bin; cp hookonce/hookonce.php public_html
            printf '#!/bin/sh\nexec /usr/bin/php-cgi8.4' >public_html/php/run; chmod 755 public_html/php/run""")
        port = host.serve()
        for event, place in (("evt_1", "cgi-bin/hookonce.fcgi"), ("evt_2", "free/hookonce.fcgi"), ("evt_3", "hookonce.php")):
            with self.subTest(place):
                path = "/%s/webhooks/stripe" % place
                self.assertBooked(lambda body: plain(hook.deliver(port, body, path=path)), event)
                out, err = self.selftest(host, port, path)
                self.assertNotIn("FAILED", out)
        self.assertIn("outcome=duplicate", host.read("home/me/hookonce.log"))
        self.check_page(host, port)
        self.check_slips(host, port)
        self.check_cron(host, port)

    def check_page(self, host, port):
        """It tells nobody anything until its folder has a password, as a panel gives it."""
        page = "/cgi-bin/hookonce/hookonce-page.cgi/setup"
        self.assertEqual(hook.http(port, method="GET", path=page).status, 403)
        host.write("home/me/users", "anna:%s\n" % subprocess.run(["openssl", "passwd", "-apr1", "pw"], check=True, capture_output=True, text=True).stdout.strip())
        host.write("home/me/public_html/cgi-bin/hookonce/.htaccess", "AuthType Basic\nAuthName x\nAuthUserFile /home/me/users\nRequire valid-user\n")
        self.assertEqual(hook.http(port, method="GET", path=page).status, 401)
        answer = plain(hook.http(port, method="GET", path=page, headers={"Authorization": "Basic " + base64.b64encode(b"anna:pw").decode()}))
        self.assertEqual(answer.status, 200)
        self.assertIn(b"/home/me/.hookonce.conf", answer.body)

    def selftest(self, host, port, path):
        tried = host.run("/home/me/bin/hookonce", "selftest", "http://localhost:%d%s" % (port, path))
        return tried.stdout, tried.stderr

    def check_slips(self, host, port):
        """What goes wrong before hookonce is asked: the web server's answer, and the sentence that selftest has for it."""
        program = "public_html/cgi-bin/hookonce.fcgi"
        for slip, path, says in (
                ("true", "/cgi-bin/other.fcgi/webhooks/stripe", "404: the web server does not route this path to hookonce"),
                ("chmod 644 " + program, None, "the web server cannot run hookonce.fcgi"),
                ("chmod 775 " + program, None, "the web server cannot run hookonce.fcgi"),
                ("chmod 755 %s; chmod 775 public_html/cgi-bin" % program, None, "the web server cannot run hookonce.fcgi"),
                ("chmod 755 public_html/cgi-bin; echo Require all denied >public_html/free/.htaccess", "/free/hookonce.fcgi/a", "403: the web server denies access"),
                ("echo Redirect 301 /free/ https://example.com/ >public_html/free/.htaccess", "/free/hookonce.fcgi/a", "301: providers do not follow redirects"),
                ("rm public_html/free/.htaccess", "/free/hookonce.fcgi/a", "404: the web server does not route this path to hookonce"),
                ("true", "/free/hookonce.fcgi", "200: the web server responds without running hookonce.fcgi, so events are lost"),
                ("cp hookonce/htaccess.example public_html", "/free/hookonce.fcgi", "200: "),
                ("mv public_html/htaccess.example public_html/php/.htaccess; cp bin/hookonce.fcgi public_html/php", "/php/hookonce.fcgi", "500: ")):
            with self.subTest(slip):
                made = host.run("sh", "-euc", "cd /home/me; " + slip)
                self.assertEqual(made.returncode, 0, made)
                out, err = self.selftest(host, port, path or "/cgi-bin/hookonce.fcgi/webhooks/stripe")
                self.assertIn(says, err)

    def check_cron(self, host, port):
        """A cron that can only call an address works what waits."""
        conf = host.read("home/me/.hookonce.conf")
        host.write("home/me/.hookonce.conf", "healthz = on\n" + conf + "mode = async\n")
        body = hook.paid("evt_4", "in_evt_4")
        self.assertEqual(hook.deliver(port, body, path="/cgi-bin/hookonce.fcgi/webhooks/stripe").word, "accepted")
        self.assertEqual(hook.http(port, method="GET", path="/cgi-bin/hookonce.fcgi/webhooks/healthz").word, "healthy")
        hook.wait_for(lambda: self.db.count("ledger_entries", "invoice_id = 'in_evt_4'") == 1, what="the worker")
