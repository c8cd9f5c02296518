"""A database at a public address is verified, unless the user has chosen an sslmode. The server is a real PostgreSQL in a
network namespace that has only a loopback, which gets addresses that are reserved for documentation."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import hook
import postgres
import simulated_time
from certificates import Certificate

PUBLIC, PUBLIC_V6 = "203.0.113.5", "2001:db8::5"
PRIVATE = "10.1.2.3", "172.16.0.5", "192.168.0.5", "100.64.0.5", "fd00::5"
# Nothing listens on 127.0.0.2, which the resolver puts first.
HOSTS = "%s db.test alias.test mixed.test\n%s six.test\n10.1.2.3 inside.test\n127.0.0.2 mixed.test\n" % (PUBLIC, PUBLIC_V6)
NAMESPACES = """ip link set lo up; for address; do ip address add $address dev lo; done
for file in hosts host.conf nsswitch.conf; do [ ! -e /etc/$file ] || mount --bind "$0/$file" /etc/$file; done; echo; read end"""
UNKNOWN_CA = "certificate verify failed: download the database host's CA certificate, and name it with sslrootcert=PATH; or add sslmode=prefer"


@hook.long
class PublicAddress(hook.Case):
    @classmethod
    def setUpClass(cls):
        if os.geteuid() != 0 or subprocess.run(["unshare", "-nm", "true"], capture_output=True).returncode:
            raise unittest.SkipTest("needs root and the right to create namespaces")
        cls.top = pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))  # /tmp may be a tmpfs, which no spool accepts
        cls.addClassCleanup(shutil.rmtree, cls.top, True)
        cls.top.chmod(0o755)
        for name, text in ("hosts", HOSTS), ("host.conf", "multi on\n"), ("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n"):
            (cls.top / name).write_text(text)
        holder = subprocess.Popen(["unshare", "-nm", "sh", "-ec", NAMESPACES, cls.top, PUBLIC, PUBLIC_V6, *PRIVATE],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        cls.addClassCleanup(holder.communicate, b"\n")
        assert holder.stdout.readline() == b"\n"
        cls.inside = ["nsenter", "-t", str(holder.pid), "-n", "-m"]
        cls.ca = Certificate(cls.top, "Host CA")
        # Before version 15, libpq looks for an address only among the certificate's host names.
        cls.start_database(Certificate(cls.top, "db", cls.ca, "DNS:db.test,DNS:six.test,DNS:mixed.test,DNS:%s,IP:%s" % (PUBLIC, PUBLIC)))

    @classmethod
    def start_database(cls, certificate):
        cluster = str(cls.top / "pg")
        (certificate.dir / "hba").write_text("local all all trust\nhost all all all password\n")
        subprocess.run(["chown", "-R", "postgres", certificate.dir], check=True)
        cls.addClassCleanup(hook.cluster, "remove", cluster)
        subprocess.run([*cls.inside, hook.TESTS + "/tools/cluster.sh", "start", cluster, "--no-sync", "ssl = on",
                        "listen_addresses = '%s'" % ",".join(("127.0.0.1", PUBLIC, PUBLIC_V6, *PRIVATE)),
                        *("%s_file = '%s/%s'" % (key, certificate.dir, name) for key, name in (("ssl_cert", "crt"), ("ssl_key", "key"), ("hba", "hba")))],
                       check=True, stdout=subprocess.DEVNULL)
        cls.socket = "host=%s/sock user=postgres dbname=" % os.path.realpath(cluster)
        for statement in "CREATE ROLE me LOGIN PASSWORD 'hush'", "CREATE DATABASE billing OWNER me":
            hook.psql(cls.socket + "postgres", statement)
        subprocess.run([hook.OPERATOR, "migrate", "--database", cls.socket + "billing user=me"], check=True, capture_output=True)

    def setUp(self):
        self.dir = tempfile.mkdtemp(dir=self.top)
        self.conf, self.env = self.dir + "/site.conf", hook.environment()
        self.admin = postgres.Session(self.socket + "billing")
        self.addCleanup(self.admin.close)

    def connect(self, place, code=0, **env):
        """Returns the error of a command that connects to a place such as "host=db.test"."""
        return self.hookonce("list", "--database", place + " user=me password=hush dbname=billing", wrap=self.inside, code=code, **env).stderr

    def assertUnverified(self, place, error=UNKNOWN_CA, **env):
        self.assertIn(error, self.connect(place, code=4, **env), place)

    def set_tls(self, value):
        self.admin.run("ALTER SYSTEM SET ssl = " + value)
        self.admin.run("SELECT pg_reload_conf()")
        hook.wait_for(lambda: hook.psql(self.socket + "billing", "SHOW ssl") == [(value,)])

    def test_public_addresses_are_verified(self):
        for place in ("host=" + PUBLIC, "host=db.test", "host=six.test", "host=mixed.test", "host=db.test hostaddr=" + PUBLIC_V6,
                      "host=db.test hostaddr=::ffff:" + PUBLIC, "host=127.0.0.2,db.test", "host=db.test,127.0.0.2"):
            self.assertUnverified(place)
            self.connect(place, SSL_CERT_FILE=str(self.ca.path))
            self.connect("%s sslrootcert=%s" % (place, self.ca.path))
        self.assertUnverified("host=" + PUBLIC_V6)
        self.assertUnverified("host=localhost hostaddr=" + PUBLIC)
        self.assertUnverified("", PGHOST="db.test")
        self.assertUnverified("", PGHOST="127.0.0.2,db.test")

    def test_private_addresses_are_not(self):
        for host in "127.0.0.1", "inside.test", "::ffff:10.1.2.3", *PRIVATE, "db.test,inside.test", "db.test hostaddr=10.1.2.3":
            self.connect("host=" + host)

    def test_a_chosen_sslmode_wins(self):
        services = pathlib.Path(self.dir, "services")
        services.write_text("[chosen]\nhost=db.test\nsslmode=prefer\n[plain]\nhost=db.test\n")
        for mode in "disable", "allow", "prefer", "require":
            self.connect("host=db.test sslmode=" + mode)
            self.connect("host=db.test", PGSSLMODE=mode)
        self.connect("service=chosen", PGSERVICEFILE=str(services))
        self.assertUnverified("service=plain", PGSERVICEFILE=str(services))

    def test_ssl_true_weakens_nothing(self):
        for place in "host=db.test ssl=true", "host=db.test ssl=1", "host=db.test sslmode=verify-full ssl=true":
            self.assertUnverified(place, "certificate verify failed")
            self.connect("%s sslrootcert=%s" % (place, self.ca.path))
        self.assertUnverified("host=10.1.2.3 ssl=true", "certificate verify failed", PGSSLMODE="verify-full")
        self.assertUnverified("host=db.test ssl=true sslrootcert=system", "certificate verify failed", PGSSLMODE="disable")
        for place in "host=inside.test ssl=true", "host=db.test sslmode=require ssl=true":
            self.connect(place)

    def test_ssl_true_requires_tls(self):
        self.addCleanup(self.set_tls, "on")
        self.set_tls("off")
        for env in {}, {"PGSSLMODE": "disable"}, {"PGSSLMODE": "prefer"}:
            self.assertUnverified("host=inside.test ssl=true", "server does not support SSL", **env)
        self.assertUnverified("host=inside.test ssl=false ssl=true", "server does not support SSL")
        self.connect("host=db.test sslmode=prefer ssl=true")

    def test_each_failure_names_its_remedy(self):
        trusted = " sslrootcert=%s" % self.ca.path
        self.assertUnverified("host=alias.test" + trusted, "connect by a name that the certificate has; or add sslmode=prefer")
        self.assertUnverified("hostaddr=" + PUBLIC + trusted, "add host=NAME")
        self.addCleanup(self.set_tls, "on")
        self.set_tls("off")
        self.assertUnverified("host=db.test", "turn on TLS at the server; or add sslmode=prefer")
        self.connect("host=inside.test")

    def configure(self, *lines, parameters=""):
        self.write_conf(*lines, database="postgresql://me:hush@db.test/billing" + parameters)

    def send(self, event_id, status, word=None, **env):
        body = hook.event(event_id, "customer.updated", {})
        response = hook.cgi({**self.env, **env}, hook.signed(body), body, [*self.inside[1:], hook.FCGI], program="nsenter")
        self.assertAnswer(response, status, word)
        return response

    def test_events_wait_in_order_until_the_server_is_verified(self):
        """Stripe's endpoint ordinarily leaves an outage to Stripe, whose retries would end before somebody acts."""
        self.configure(hook.ENDPOINT)
        self.assertIn(UNKNOWN_CA, self.send("evt_1", 200, "spooled").log)
        self.send("evt_2", 200, "spooled")
        self.assertIn("sslrootcert=PATH", self.hookonce("status", "--check", wrap=self.inside, code=3).stdout)
        hook.wait_for(lambda: subprocess.run(["flock", "-n", self.dir + "/site.spool", "true"]).returncode == 0, what="the last replay")
        os.utime(self.dir + "/site.spool/outage", (0, 0))
        self.configure(hook.ENDPOINT, parameters="?sslrootcert=%s" % self.ca.path)
        self.send("evt_3", 200, "spooled")
        self.drain_queue(wrap=self.inside)
        self.assertEqual(self.admin.run("SELECT event_id FROM webhook_inbox ORDER BY received_at"), [("evt_1",), ("evt_2",), ("evt_3",)])
        self.send("evt_4", 200, "ignored")
        self.configure(hook.ENDPOINT, parameters="?port=1")
        self.send("evt_5", 503)

    @hook.slow
    def test_an_alert_without_the_error_names_the_step(self):
        message = pathlib.Path(self.dir, "message")
        self.configure(hook.ENDPOINT, "[alerts]", "command = cat >%s" % message, "state = %s/alerts" % self.dir)
        self.hookonce("alerts", "run", wrap=self.inside, **simulated_time.without_sleeps())
        alert, = json.loads(message.read_text())["alerts"]
        self.assertEqual(alert["code"], "database_unavailable")
        self.assertNotIn("certificate verify failed", message.read_text())
        self.assertIn("sslrootcert=PATH", alert["advice"])

    def test_endpoints_that_cannot_spool(self):
        for lines in ("spool = off", hook.ENDPOINT), (hook.ENDPOINT, "spool = off"):
            self.configure(*lines)
            self.assertIn(UNKNOWN_CA, self.send("evt_1", 503).log)
        self.write_conf(hook.ENDPOINT, database="env:DATABASE_URL")
        self.send("evt_1", 503, DATABASE_URL="postgresql://me:hush@db.test/billing")
        self.assertFalse(os.path.exists(self.dir + "/site.spool"))
