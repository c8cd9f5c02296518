"""hookonce doctor: a line for each thing, and each trouble of a server is told with what to do."""
import json
import os
import shutil
import ssl
import subprocess
import tempfile

import hook
import receiver
import servers

ENDPOINT = "[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n" % (hook.PATH, hook.SECRET)


class Doctor(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        os.chmod(self.dir, 0o755)
        self.conf = os.path.join(self.dir, "conf")
        self.write()

    def write(self, text=ENDPOINT, url=None, mode=0o600):
        os.chmod(self.write_conf(text, database=url), mode)

    def doctor(self, *args, env=None):
        """Exit code, and what failed as {check: what was said}."""
        run = subprocess.run([hook.OPERATOR, "doctor", "--json", "--config", self.conf, *args], env=env or hook.environment(),
                             capture_output=True, text=True, timeout=hook.PATIENCE)
        self.lines = json.loads(run.stdout)
        self.assertEqual({tuple(line) for line in self.lines}, {("check", "result", "says")})
        failed = {line["check"]: line["says"] for line in self.lines if line["result"] == "failed"}
        self.assertEqual(run.returncode, 1 if failed else 0, run.stderr)
        return failed

    def said(self, check):
        return " ".join(line["says"] for line in self.lines if line["check"] == check)

    def test_all_is_well(self):
        self.assertEqual(self.doctor(), {})
        self.assertIn("PostgreSQL", self.said("database"))
        people = subprocess.run([hook.OPERATOR, "doctor", "--config", self.conf], env=hook.environment(), capture_output=True, text=True)
        self.assertEqual((people.returncode, people.stderr), (0, ""))
        self.assertRegex(people.stdout, r"(?m)^ok +tables +schema version \d+$")

    @hook.long
    def test_the_timer_of_alerts_that_have_not_run(self):
        """Without D-Bus, systemctl fails and prints no state for any user but root."""
        self.write(ENDPOINT + "[alerts]\ncommand = true\nstate = %s/alerts" % self.dir)
        under_systemd = "unshare", "-rm", "sh", "-ec", 'mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system; exec "$@"', "sh"
        systemctl = os.path.join(self.dir, "systemctl")
        for script, words in (("echo active", "timer is active, so check again"), ("exit 1", "not run yet: if that lasts"),
                              ("echo inactive; exit 3", "or enable hookonce-alerts.timer")):
            with open(systemctl, "w") as file:
                file.write("#!/bin/sh\n" + script)
            os.chmod(systemctl, 0o755)
            self.assertIn(words, self.hookonce("doctor", code=None, wrap=under_systemd, PATH=self.dir + ":" + os.environ["PATH"]).stdout)

    @hook.long
    def test_configuration(self):
        """A mistake, an open file, a secret that cannot be the provider's, and one that only the web server has."""
        self.write("nonsense\n")
        self.assertIn(":2: ", self.doctor()["configuration"])
        self.write(mode=0o644)
        self.assertIn("chmod 600", self.doctor()["configuration"])
        self.write(ENDPOINT.replace(hook.SECRET, "0123456789abcdef"))
        self.assertIn("begins with whsec_", self.doctor()["billing"])
        self.write(ENDPOINT.replace("provider = stripe", "provider = slack"))
        self.assertIn("32 hexadecimal digits", self.doctor()["billing"])
        self.write(ENDPOINT.replace(hook.SECRET, "env:ABSENT"))
        self.assertEqual(self.doctor(), {})
        self.assertIn("ABSENT", self.said("billing"))
        self.assertEqual(self.doctor(env=hook.environment(ABSENT="sk_live_1")).keys(), {"billing"})

    def test_user(self):
        """Root looks as the user that the file is for, who may not read a secret of root's."""
        secret = os.path.join(self.dir, "secret")
        with open(secret, "w") as f:
            f.write(hook.SECRET)
        os.chmod(secret, 0o600)
        self.write(ENDPOINT.replace(hook.SECRET, "file:" + secret), mode=0o640)
        if os.geteuid() != 0:
            self.skipTest("this takes root")
        self.assertEqual(self.doctor(), {})
        shutil.chown(self.conf, 0, "www-data")
        self.assertIn("cannot be read (Permission denied)", self.doctor()["billing"])
        self.assertIn("read as www-data", self.said("configuration"))
        shutil.chown(secret, 0, "www-data")
        os.chmod(secret, 0o640)
        self.assertEqual(self.doctor(), {})

    @hook.long
    def test_database(self):
        """It is away, it is another one, it has no tables or this role no rights; each with what to do."""
        for url, word in (("host=/proc/nowhere", "PostgreSQL is running"), (self.db.url + "x", "create the database"),
                          (self.db.url.replace("user=postgres", "user=nobody_x"), "create the role")):
            self.write(url=url)
            self.assertIn(word, self.doctor()["database"])
        empty = hook.Database(migrate=False)
        self.addCleanup(empty.close)
        self.write(url=empty.url)
        self.assertIn("hookonce migrate", self.doctor()["tables"])
        env, role = self.role()
        self.write(url=env["DATABASE_URL"])
        self.assertRegex(self.doctor()["rights"], r"lacks .*INSERT on webhook_inbox.* -v role=%s " % role)
        self.write("schema = public\n" + ENDPOINT, url=env["DATABASE_URL"])  # roles.sql finds the tables only if told
        self.assertIn("-v role=%s -v schema=public -f" % role, self.doctor()["rights"])
        self.write(url=env["DATABASE_URL"])
        self.grant(role)
        self.assertEqual(self.doctor(), {})
        self.db.sql("REVOKE UPDATE (published_at) ON outbox FROM %s" % role)  # of the worker's alone
        self.assertRegex(self.doctor()["database"], "%s lacks UPDATE on outbox" % role)
        self.assertIn("can only receive deliveries", self.said("rights"))
        self.db.sql("REVOKE INSERT ON ledger_entries FROM %s" % role)
        self.assertIn("INSERT on ledger_entries", self.doctor()["rights"])

    @hook.long
    def test_server(self):
        """What the server's own settings would lose, and who else was let at the tables."""
        hook.psql(hook.CONNINFO, "ALTER SYSTEM SET full_page_writes = off")
        hook.psql(hook.CONNINFO, "SELECT pg_reload_conf()")
        self.addCleanup(hook.psql, hook.CONNINFO, "SELECT pg_reload_conf()")
        self.addCleanup(hook.psql, hook.CONNINFO, "ALTER SYSTEM RESET full_page_writes")
        hook.wait_for(lambda: hook.psql(hook.CONNINFO, "SHOW full_page_writes") == [("off",)])
        self.assertEqual(self.doctor(), {})
        self.assertIn("a server crash can corrupt tables", self.said("settings"))
        self.db.sql("GRANT SELECT ON webhook_inbox TO PUBLIC")
        self.assertIn("REVOKE ALL ON webhook_inbox FROM PUBLIC", self.doctor()["rights"])

    def test_inbox(self):
        """A handler that is gone, a failing endpoint, payloads that nobody purged, a test key beside live events."""
        self.db.sql("CREATE FUNCTION gone(jsonb) RETURNS void LANGUAGE sql AS ''")
        self.db.sql("INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'a.b', 'gone(jsonb)')")
        self.db.sql("DROP FUNCTION gone")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, livemode)"
                    " VALUES ('stripe', 'billing', 'evt_1', 'a', '{\"email\": \"a@example.org\"}', now() - interval '90 days', true)")
        self.db.sql("INSERT INTO webhook_answers (hour, endpoint, process, status, reason, answers, last_at)"
                    " VALUES (date_trunc('hour', now()), 'billing', 'x', 400, 'signature_mismatch', 40, now())")
        self.write(ENDPOINT + "api_key = rk_test_1\n")
        failed = self.doctor()
        self.assertIn("stripe a.b: the handler function is missing", failed["handlers"])
        self.assertIn("payloads from 90 days ago", self.said("purge"))
        self.assertIn("check that the secret matches the provider's", failed["inbox"])
        self.assertIn("api_key is a test key", failed["billing"])

    @hook.long
    def test_purge(self):
        """It runs when nothing is older than its own --payload, also before there was anything to blank."""
        def purge(*args):
            subprocess.run([hook.OPERATOR, "purge", "--config", self.conf, *args], env=hook.environment(), check=True, stdout=subprocess.DEVNULL)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " VALUES ('stripe', 'billing', 'evt_1', 'a', '{\"email\": \"a@example.org\"}', now() - interval '50 days')")
        self.assertEqual(self.doctor(), {})  # a site that has never purged may keep its data on purpose
        self.assertIn("payloads from 50 days ago", self.said("purge"))
        purge("--payload", "60 days", "--keys", "500d")
        purge("--payload", "55d")
        self.assertEqual(self.doctor(), {})
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '64 days'")
        self.assertIn("payloads from 64 days ago", self.doctor()["purge"])
        purge()
        self.assertEqual(self.doctor(), {})

    def test_sinks(self):
        """Asked for alone, and no message is sent."""
        r = receiver.Receiver()
        self.addCleanup(r.close)
        sink = "[sink %s]\ntype = http\nurl = http://127.0.0.1:%d/\nsecret = whsec_AAAA\n"
        self.write(ENDPOINT + sink % ("up", r.server_port) + sink % ("down", hook.free_port()))
        self.assertEqual(self.doctor(), {})
        self.assertEqual(self.doctor("--sinks").keys(), {"down"})

    @hook.long
    def test_address(self):
        """A signed event through the real web server; and what a web server's own answers mean."""
        web = servers.Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(web.stop)
        web.configure(self.db)
        web.start()
        self.write(ENDPOINT.replace(hook.PATH, "/webhooks/stripe"))
        self.assertEqual(self.doctor("http://127.0.0.1:%d%s" % (web.port, "/webhooks/stripe")), {})
        self.assertIn("verified and stored a signed self-test event", self.said("address"))
        self.assertEqual(self.db.sql("SELECT outcome, event_type FROM webhook_inbox"), [("ignored", "hookonce.selftest")])
        self.assertIn("no endpoint matches this URL", self.doctor("http://127.0.0.1:%d/other" % web.port)["address"])
        for answer, word in ((404, "does not route this path to hookonce"), ((301, {"Location": "https://x"}, b""), "do not follow redirects"),
                             (403, "denies access"), ((200, {}, b"\x7fELF"), "events are lost"),
                             ((200, {}, b"<html>"), "a page of the site"), (500, "error log")):
            r = receiver.Receiver(lambda request, answer=answer: answer)
            self.addCleanup(r.close)
            self.assertIn(word, self.doctor(r.url + "/cgi-bin/hookonce.fcgi/webhooks/stripe")["address"])
        cert = os.path.join(self.dir, "cert")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", cert, "-out", cert + ".pem",
                        "-subj", "/CN=127.0.0.1", "-days", "2"], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cert + ".pem", cert)
        r = receiver.Receiver(tls=tls)
        self.addCleanup(r.close)
        self.assertIn("providers will reject the certificate too", self.doctor(r.url + "/webhooks/stripe")["address"])
