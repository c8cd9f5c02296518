"""The archives of make dist on simulated hosts, from the upload to daily use. make hosts-archive runs this, as root.
The database, the application, the provider's API and the mail server are all reached by name, over verified TLS."""
import base64
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import tarfile
import time
import unittest

from aiosmtpd.controller import Controller

import guides
import hook
from bare_host import BareHost
from host import APACHE, Cluster, Host, MODULES, NAME, Names, SITE
from receiver import Receiver
from servers import chunks, plain

CONF = "home/me/.hookonce.conf"
WITHOUT_CGI = [module for module in MODULES if module != "cgid"]
# Debian's OpenSSL knows neither the setting nor the module, and would refuse every connection.
RED_HAT_OPENSSL_CNF = """openssl_conf = openssl_init
config_diagnostics = 1
[openssl_init]
providers = provider_sect
alg_section = evp_properties
[evp_properties]
rh-allow-sha1-signatures = yes
[provider_sect]
fips = fips_sect
[fips_sect]
activate = 1
"""


class Installation:
    """What must work on every host. A subclass describes the host."""
    kind, release, packages = BareHost, "sysroot_linux-64=2.17", ()
    arch = "x86_64"
    ca_bundle = "etc/ssl/certs/ca-certificates.crt"
    responder, dashboard = "/cgi-bin/hookonce.fcgi", "/cgi-bin/hookonce/hookonce-page.cgi/"

    def setUp(self):
        self.assertEqual(os.getuid(), 0, "entering the hosts takes root")
        self.names, self.cluster = self.running(Names()), self.running(Cluster())
        self.db = self.cluster.database()
        self.addCleanup(self.db.close)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.cluster.certificate, self.cluster.key)
        self.application, self.api = self.https_server(), self.https_server()
        self.application.probe_answer = lambda request: 405
        self.host = self.running(self.kind(self.release, self.names, self.cluster.certificate, self.packages))
        self.host.write(self.ca_bundle, self.host.read("home/me/ca.pem"))
        self.host.install_busybox()

    def running(self, server):
        self.addCleanup(server.stop)
        return server

    def https_server(self):
        server = Receiver(tls=self.tls)
        server.url = server.url.replace("127.0.0.1", NAME)
        self.addCleanup(server.close)
        return server

    def shell(self, command, status=0):
        run = self.host.run("sh", "-ec", "cd; " + command)
        self.assertEqual(run.returncode, status, run)
        return run.stdout + run.stderr

    def cron(self):
        """Its exit status is that of the health check, so the tests look at its effects."""
        print(self.host.run("sh", "-c", "cd && sh hookonce/cron"))

    def deliver(self, event, secret=hook.SECRET):
        return plain(hook.deliver(self.port, hook.paid(event, "in_" + event), secret, self.responder + "/webhooks/stripe"))

    def forwards(self, event):
        return [request.body for request in self.application.requests if json.loads(request.body)["id"] == event]

    def is_delivered(self, event):
        return self.db.count("outbox", "source_event_id = '%s' AND 'billing' = ANY (delivered_to)" % event) == 1

    def launch_with(self, launcher):
        """Replaces each program with a script that starts it. binfmt_misc would change the whole machine."""
        for path in pathlib.Path(self.host.path("home/me")).rglob("hookonce*"):
            if path.is_file() and path.read_bytes().startswith(b"\x7fELF"):
                os.chmod(shutil.copy(path, path.with_name("real-" + path.name)), 0o755)
                path.write_text('#!/bin/sh\nexec %s /%s/real-%s "$@"\n' % (launcher, path.parent.relative_to(self.host.dir), path.name))

    def adapt(self):
        """What this host needs after the upload."""

    def check_server(self):
        """What must hold for this host's web server after a delivery."""

    def test_installation(self):
        self.upload()
        self.addCleanup(lambda: subprocess.run("tail -n 30 home/me/*.log var/log/apache2/*", shell=True, cwd=self.host.dir))  # shown on failure
        self.adapt()
        self.host.fill(self.db.public.partition("&sslrootcert")[0])
        self.host.write(CONF, "forward = %s/orders\napi = %s\napi_key = rk_live_1\n" % (self.application.url, self.api.url), "a")
        self.cron()
        self.port = self.host.serve()
        self.check_forward()
        self.check_server()
        self.check_login()
        self.check_retry()
        self.check_reconcile()
        self.check_mail()
        self.check_verification()

    def upload(self):
        archive = "%s-dist/hookonce-linux-%s.tar.gz" % (hook.BUILD, self.arch)
        with tarfile.open(archive) as files:  # the guides upload them one by one
            self.assertLess(max(file.size for file in files), 8 << 20)
        self.host.upload(archive)

    def check_forward(self):
        """The responder forwards by itself, without waiting for cron."""
        self.assertEqual(self.deliver("evt_1", "whsec_forged").status, 400)
        self.assertEqual(self.deliver("evt_1").status, 200)
        hook.wait_for(lambda: self.is_delivered("evt_1"), 120, "the forward")
        self.assertEqual(self.deliver("evt_1").word, "duplicate")
        self.assertEqual(self.forwards("evt_1"), [hook.paid("evt_1", "in_evt_1")])

    def check_login(self):
        login = dict(re.findall(r"(?m)^(User|Password): (.+)$", self.host.read("home/me/hookonce-login.txt")))
        for password, status in ((None, 401), ("wrong", 401), (login["Password"], 200)):
            basic = base64.b64encode(("%s:%s" % (login["User"], password)).encode()).decode()
            page = plain(hook.http(self.port, method="GET", path=self.dashboard + "events", headers=password and {"Authorization": "Basic " + basic}))
            self.assertEqual((page.status, b"evt_1" in page.body, "www-authenticate" in page.headers), (status, status == 200, status == 401), page)

    def check_retry(self):
        """Once the web server has stopped, only cron can repeat the failed attempt."""
        self.application.answer = lambda request: 500
        self.assertEqual(self.deliver("evt_2").status, 200)
        hook.wait_for(lambda: self.db.count("hookonce_queue", "last_error LIKE '%500%'"), 120, "the failed attempt")
        self.host.stop_serving()
        hook.wait_for(lambda: self.db.count("pg_stat_activity", "usename = 'me'") == 0, 120, "the responder's end")
        self.application.answer = lambda request: 200
        self.db.set_deliveries("available_at = now()")
        self.assertFalse(self.is_delivered("evt_2"))
        self.cron()
        self.assertTrue(self.is_delivered("evt_2"))
        self.assertGreater(len(self.forwards("evt_2")), 1)

    def check_reconcile(self):
        """The recovered event also goes to a command, whose input is a file in memory where the kernel has those."""
        missed = {**json.loads(hook.paid("evt_3", "in_3")), "created": int(time.time()) - 7200}
        events = json.dumps({"object": "list", "data": [missed], "has_more": False}).encode()
        self.api.answer = lambda request: (200, {}, events) if request.path.startswith("/v1/events?") else 403
        self.host.write(CONF, "forward = copy\n[forward copy]\ntype = exec\ncommand = cat >/home/me/copy\n", "a")
        self.shell("bin/hookonce reconcile billing --since 1d")
        self.cron()
        self.assertEqual([json.loads(body) for body in self.forwards("evt_3")], [missed])
        self.assertEqual(json.loads(self.host.read("home/me/copy")), missed)

    async def handle_DATA(self, server, session, envelope):
        self.recipients += envelope.rcpt_tos
        return "250 OK"

    def check_mail(self):
        self.recipients = []
        server = Controller(self, "127.0.0.1", hook.free_port(), ready_timeout=hook.PATIENCE, server_hostname=NAME, ssl_context=self.tls)
        server.start()
        self.running(server)
        self.host.write(CONF, "[alerts]\nemail = ops@example.com\nfrom = hooks@example.com\nsmtp = smtps://%s:%d\n" % (NAME, server.port), "a")
        self.shell("bin/hookonce alerts test")
        self.assertEqual(self.recipients, ["ops@example.com"])

    def check_verification(self):
        """The same servers are refused once the host trusts only other CAs."""
        migrate = "bin/hookonce migrate --database '%s?sslrootcert=system'" % self.db.public.partition("?")[0]
        self.shell(migrate)
        shutil.copy("/etc/ssl/certs/ca-certificates.crt", self.host.path(self.ca_bundle))
        self.assertIn("certificate verify failed", self.shell(migrate, 4))
        self.assertIn("certificate verify failed", self.shell("bin/hookonce migrate", 4))
        self.assertIn("self-signed certificate", self.shell("bin/hookonce alerts test", 1))


class Glibc217(Installation, unittest.TestCase):
    """The C library of CentOS 7, and nothing else."""


class Linux310(Installation, unittest.TestCase):
    """The same, without the system calls that are newer than its kernel."""

    def adapt(self):
        subprocess.run(["gcc", "-static", "-o", self.host.path("bin/linux_3_10"), hook.TESTS + "/hosts/linux_3_10.c"], check=True)
        self.launch_with("/bin/linux_3_10")


class RedHat(Installation, unittest.TestCase):
    """The C library of AlmaLinux 8, with Red Hat's places for the CAs."""
    release = "sysroot_linux-64=2.28"
    ca_bundle = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"

    def adapt(self):
        for directory in ("etc/pki/tls", "etc/ssl", "usr/lib/ssl"):  # the last is where the bundled OpenSSL would look
            self.host.write(directory + "/openssl.cnf", RED_HAT_OPENSSL_CNF)
        os.mkdir(self.host.path("etc/pki/tls/certs"))
        os.symlink("/" + self.ca_bundle, self.host.path("etc/pki/tls/certs/ca-bundle.crt"))
        os.symlink("../pki/tls/certs", self.host.path("etc/ssl/certs"))


class Arm64(Installation, unittest.TestCase):
    release, arch = "sysroot_linux-aarch64=2.17", "aarch64"

    def adapt(self):
        shutil.copy("/usr/bin/qemu-aarch64-static", self.host.path("bin/qemu"))
        self.launch_with("/bin/qemu")


class Suexec(Installation, unittest.TestCase):
    """Debian 13's Apache runs as www-data, and the programs as the user."""
    kind, release, packages = Host, "trixie", APACHE

    def check_server(self):
        self.assertRegex(self.host.read("var/log/apache2/suexec.log"), r"uid: \(1000/me\).* cmd: hookonce.fcgi")


class Fcgid(Suexec):
    """Apache has no CGI module. mod_fcgid runs the responder by htaccess.example, and the dashboard by the host's own rule."""
    responder = "/free/hookonce.fcgi"

    def adapt(self):
        self.host.modules = WITHOUT_CGI
        self.host.site = re.sub(r".*Script.*\n", "", SITE) + "<Location /cgi-bin>\nOptions +ExecCGI\nSetHandler fcgid-script\n</Location>\n"
        self.shell("mkdir public_html/free; cp hookonce/htaccess.example public_html/free/.htaccess;"
                   "install -m 755 public_html/cgi-bin/hookonce.fcgi public_html/free")

    def check_server(self):
        """Processes serve many requests."""
        for _ in range(20):
            self.assertEqual(self.deliver("evt_1").word, "duplicate")
        self.assertIn(self.host.read("var/log/apache2/suexec.log").count("cmd: hookonce.fcgi"), range(1, 20))


class PhpAlone(Installation, unittest.TestCase):
    """Apache has no CGI module, and passes only PHP files to a FastCGI process of the user."""
    kind, release, packages = Host, "trixie", APACHE
    responder, dashboard = "/hookonce.php", "/hookonce.php/dashboard/"

    def adapt(self):
        self.host.modules = WITHOUT_CGI
        self.host.site = re.sub(r".*(Script|Action).*\n", "", SITE).replace(
            "AddHandler php .php", "Options +ExecCGI\nAddHandler fcgid-script .php\nFcgidWrapper /home/me/php/run .php")
        self.shell("mkdir php; cp hookonce/hookonce.php public_html")
        self.host.write("home/me/php/run", "#!/bin/sh\nexec /usr/bin/php-cgi8.4\n", mode=0o755)
        lines, = guides.blocks("shared-hosting", "Hosts without cgi-bin")
        self.host.write("home/me/public_html/.htaccess", lines + "LimitRequestBody 20000\n")  # the site's own limit

    def check_server(self):
        """The site's limit cuts no body. Nothing would show that in unsigned text that comes in chunks."""
        conf, text = self.host.read(CONF), b"x" * 70000 + b"END"
        self.host.write(CONF, "[endpoint text]\npath = /webhooks/text\nprovider = hmac\nsigned = none\nheader = X-Token\n"
                        "secret = %s\nid = digest\ntype = is:t\n" % hook.SECRET, "a")
        head = ("POST /hookonce.php/webhooks/text HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: text/plain\r\n"
                "X-Token: %s\r\nTransfer-Encoding: chunked\r\n\r\n" % hook.SECRET)
        with socket.create_connection(("127.0.0.1", self.port), hook.PATIENCE) as s, s.makefile("rb") as response:
            s.sendall(head.encode() + chunks(text))
            self.assertEqual(plain(hook.Answer(response.read())).word, "ignored")
        self.assertEqual(self.db.count("webhook_inbox", "endpoint = 'text' AND payload::text LIKE '%xEND%'"), 1)
        self.host.write(CONF, conf)
