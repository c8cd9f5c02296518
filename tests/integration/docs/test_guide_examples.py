"""The commands, SQL, C and configuration in the guides do what the guides say. The procedures of restore.md run in
database/, the alerts in cli/test_metrics.py, and the update of the examples in worker/test_example_handlers.py."""
import hashlib
import hmac
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import time
import unittest

import guides
import hook
import receiver

SUDO = """#!/bin/sh
# As whom: the database's role; the files are below a folder of ours, and stay root's.
[ "$1" != -u ] || { export PGUSER=$2; shift 2; }
exec "$@"
"""
DATABASE = "env:DATABASE_URL"
ENDPOINT = "[endpoint billing]\npath = %s\nprovider = stripe" % hook.PATH
SECRET = "secret = env:STRIPE_WEBHOOK_SECRET"


class Install(hook.Case):
    @unittest.skipIf(hook.SANITIZED, "needs a build without sanitizers")
    @hook.slow
    def test_as_told(self):
        """Installation from source and manual setup for www-data, then a delivery. The paths differ, and the commands that
        change the system are left to deploy/test_boot_sysvinit.py."""
        with tempfile.TemporaryDirectory() as root:
            os.chmod(root, 0o755)  # config reads the files as www-data
            os.mkdir(root + "/etc")
            for name, text in (("sudo", SUDO), ("sudoedit", "#!/bin/sh\necho %s >$1\n" % hook.SECRET)):
                with open(os.path.join(root, name), "w") as f:
                    os.chmod(f.name, 0o755)
                    f.write(text)
            manual = re.sub(r".*\b(update-rc\.d|useradd)\b.*\n", "", guides.blocks("servers", "Set up manually")[0])
            told = guides.blocks("install", "From source")[0] + re.sub(r"(-[oug] |createuser |=)hookonce\b", r"\1www-data", manual)
            with open(os.path.join(hook.ROOT, "httpd-conf/hookonce.conf.example")) as f:
                example = f.read().replace("/etc/", root + "/etc/")
            with open(root + "/example", "w") as f:
                f.write(example)
            script = told.replace("make install", "make install PREFIX=%s/usr/local" % root).replace("httpd-conf/hookonce.conf.example", root + "/example")
            script = re.sub(r"/(?=usr/local/share|etc/|var/lib/)", root + "/", script).replace("hookonce config", "hookonce config --config %s/etc/hookonce.conf" % root)
            server = hook.CONNINFO.split("host=")[1].split()[0]
            env = {"PATH": "%s:%s/usr/local/bin:%s" % (root, root, os.environ["PATH"]), "PGHOST": server, "HOME": root, "MAKEFLAGS": ""}
            self.addCleanup(hook.psql, hook.CONNINFO, "DROP DATABASE IF EXISTS billing WITH (FORCE); DROP ROLE IF EXISTS \"www-data\"")
            run = subprocess.run(["sh", "-eu"], input=script, env=env, cwd=hook.ROOT, capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual((run.returncode, run.stderr), (0, ""), run.stdout[-2000:])
            self.assertRegex(run.stdout, r"\[endpoint billing\][^\0]*\nsecret = ")
            body = hook.paid("evt_1")
            a = hook.cgi({"PGHOST": server, "PGUSER": "www-data", "HOOKONCE_CONF": root + "/etc/hookonce.conf"}, hook.signed(body, path="/webhooks/stripe"),
                         body, program=root + "/usr/local/lib/hookonce/hookonce.fcgi")
            self.assertAnswer(a, 200, "processed")


def customer(event_type, event_id="evt_1", email="a@example.org", **envelope):
    return hook.event(event_id, event_type, {"id": "cus_1", "object": "customer", "email": email}, **envelope)


class GuideCase(hook.Case):
    def shell(self, script):
        env = {**self.env, "PATH": hook.BUILD + ":" + self.env["PATH"]}
        run = subprocess.run(["bash", "-euo", "pipefail", "-c", script], env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                             timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        return run.stdout


class Tasks(GuideCase):
    """With the privileges that setup grants."""

    def setUp(self):
        super().setUp()
        self.env, self.user = self.role()
        self.env["COLUMNS"] = "110"  # the width of the tables in the guides
        self.shell("psql -qX -d '%s' -v role=%s -v purge=%s -f %s/db/roles.sql" % (self.db.url, self.user, self.user, shlex.quote(hook.ROOT)))
        self.dir = self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))  # a spool must not be on tmpfs

    def write(self, name, text):
        file = pathlib.Path(self.dir, name)
        file.write_text(text)
        file.chmod(0o700)
        return str(file)

    def example(self, guide, heading, block=0):
        """A guide's configuration lines, with their paths in the test's directory."""
        return re.sub("/etc|/home/me/bin|/var/lib/hookonce", self.dir, guides.blocks(guide, heading)[block])

    def follow(self, guide, heading, block=0):
        return self.shell(guides.blocks(guide, heading)[block].replace("sudo ", "SUDO_USER=root ").replace("hookonce retry", "hookonce retry --yes"))

    def assertShown(self, guide, heading, block=0):
        """Runs a block of commands, and compares the output with the next block."""
        printed = self.follow(guide, heading, block)
        self.assertEqual(guides.missing_lines(guides.blocks(guide, heading)[block + 1], printed), [], printed)

    def bind_handler(self):
        self.db.sql(guides.blocks("handlers", "Write a handler")[0].replace("TO hookonce", "TO " + self.user))

    def test_handler(self):
        self.bind_handler()
        self.assertShown("handlers", "Test a handler")
        self.assertShown("handlers", "Test a handler", 2)
        for event_id, created in (("evt_2", 20), ("evt_4", 30), ("evt_3", 30), ("evt_5", 10)):
            self.assertAnswer(self.cgi(customer("customer.updated", event_id, event_id + "@example.org", created=created)), 200, "processed")
        self.assertEqual(self.db.sql("SELECT email FROM contacts"), [("evt_4@example.org",)])

    def test_own_effect_beside_the_ledger(self):
        self.db.sql(guides.blocks("handlers", "Add your own effect to a payment")[0].replace("TO hookonce", "TO " + self.user) + "RESET search_path")
        booked = "SELECT invoice_id, customer_id FROM ledger_entries FULL JOIN licences USING (invoice_id)"
        self.db.sql("ALTER TABLE licences ADD CONSTRAINT broken CHECK (false)")
        self.assertEqual((self.cgi(hook.paid("evt_1", "in_1", customer="cus_1")).status, self.db.sql(booked)), (500, []))
        self.db.sql("ALTER TABLE licences DROP CONSTRAINT broken")
        for event_id in "evt_1", "evt_2":
            self.assertAnswer(self.cgi(hook.paid(event_id, "in_1", customer="cus_1")), 200, "processed")
        self.assertEqual((self.db.sql(booked), self.db.count("ledger_entries")), ([("in_1", "cus_1")], 1))
        self.db.sql("DELETE FROM licences")
        self.shell("hookonce retry --processed --yes evt_1; hookonce worker --drain")
        self.assertEqual((self.db.count("webhook_inbox", "processed_at IS NULL"), self.db.count("licences")), (0, 0))

    def test_outbox(self):
        crm = receiver.Route()
        self.addCleanup(crm.close)
        self.write("hookonce.crm.secret", receiver.KEY)
        self.write("send-receipt", '#!/bin/sh\ncat >>"$0.out"\n')
        self.write_conf(ENDPOINT, SECRET, self.example("outbox", "Configure sinks").replace("https://crm.example", crm.url), database=DATABASE)
        self.db.sql(guides.blocks("outbox", "Write a message")[0])
        for body in (customer("customer.deleted"), hook.paid("evt_2", "in_evt_2")):
            self.assertAnswer(self.cgi(body), 200, "processed")
        self.assertShown("outbox", "Send messages")
        self.follow("outbox", "Send messages", 2)
        self.shell("hookonce retry --processed --yes evt_1; hookonce worker --drain")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 0)
        self.assertEqual(sorted(request.headers["Idempotency-Key"] for request in crm.requests),
                         ["webhook:evt_1:CustomerDeleted", "webhook:evt_2:InvoicePaymentBooked"])
        self.assertEqual(json.loads(pathlib.Path(self.dir, "send-receipt.out").read_text())["type"], "InvoicePaymentBooked")

    @hook.slow
    def test_replay_dead_letters(self):
        self.write_conf(ENDPOINT, SECRET, "mode = async\n", database=DATABASE)
        self.bind_handler()
        self.db.sql("ALTER TABLE contacts RENAME TO missing")
        self.assertAnswer(self.cgi(customer("customer.updated")), 200, "accepted")
        self.shell("hookonce worker --drain --max-attempts 1")
        self.assertShown("retries", "Retry dead-lettered events")
        self.assertIn("evt_1", self.shell("hookonce list --state dead-lettered"))
        self.db.sql("ALTER TABLE missing RENAME TO contacts")
        self.assertEqual(self.follow("retries", "Retry dead-lettered events", 2), "1 requeued\n")
        self.shell("hookonce worker --drain")
        self.assertEqual((self.db.count("contacts"), self.db.count("webhook_reviews", "resolved_at IS NULL")), (1, 0))

    def test_change_how_long_data_is_kept(self):
        self.write_conf(ENDPOINT, SECRET, database=DATABASE)
        self.assertShown("retention", "Data retention")
        self.write_conf(self.example("retention", "Change how long data is kept"), ENDPOINT, SECRET, database=DATABASE)
        self.assertIn("reviews would be deleted", self.follow("retention", "Data retention"))

    def test_retry_a_forward_for_longer(self):
        self.write_conf(ENDPOINT, SECRET, "forward = http://127.0.0.1:3000/stripe\n" + self.example("retries", "Retry a forward for longer"), database=DATABASE)
        self.assertShown("retries", "Retry a forward for longer", 1)

    @hook.slow
    def test_pause(self):
        self.write_conf(ENDPOINT, SECRET, database=DATABASE)
        self.bind_handler()
        self.assertShown("operations", "Pause an endpoint")
        self.assertAnswer(self.cgi(customer("customer.updated", "evt_4", "anna@example.org", created=20)), 200, "accepted")
        self.assertShown("operations", "Pause an endpoint", 2)
        self.assertShown("operations", "Pause an endpoint", 4)
        self.assertEqual(self.db.count("contacts"), 1)

    @hook.slow
    def test_find_and_erase(self):
        self.write_conf(ENDPOINT, SECRET, database=DATABASE)
        self.bind_handler()
        for event_id, event_type in (("evt_1", "invoice.paid"), ("evt_2", "customer.updated")):
            self.assertAnswer(self.cgi(self.shell("hookonce trigger --print --id %s stripe %s" % (event_id, event_type)).encode()), 200, "processed")
        self.assertShown("operations", "Find an event")
        self.assertShown("operations", "Find an event", 2)
        for event_id in ("evt_3", "evt_4"):
            self.assertAnswer(self.cgi(customer("customer.updated", event_id)), 200, "processed")
        self.assertShown("retention", "Erase one customer's data")

    def test_spool_and_cron(self):
        self.write_conf(self.example("outages", "Set up a spool yourself"), ENDPOINT, SECRET, "spool = on\n", database=DATABASE)
        self.db.sql("ALTER ROLE %s NOLOGIN" % self.user)
        responder, body = self.responder(), hook.paid("evt_1")
        self.assertAnswer(responder.request(hook.signed(body), body), 200, "spooled")
        responder.stop()
        self.db.sql("ALTER ROLE %s LOGIN" % self.user)
        self.shell(guides.blocks("servers", "Run without a daemon")[0].split(maxsplit=6)[6].partition("|")[0])
        self.assertEqual(self.db.count("ledger_entries"), 1)

    @hook.slow
    def test_routine_commands(self):
        self.write_conf(self.example("dashboard", "Logins"), ENDPOINT, SECRET, database=DATABASE)
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "processed")
        self.assertIn("InvoicePaymentBooked", self.follow("operations", "Find an event", 4))
        self.assertShown("monitoring", "Health check")
        self.assertShown("providers", "Add an endpoint")
        self.assertShown("retention", "Data retention")
        self.assertEqual(self.db.count("webhook_inbox", "payload ? 'data'"), 1)

    def test_rotate_a_secret_by_hand(self):
        both = self.example("security", "Rotate without the command", 0).replace("NEW", "whsec_new").replace("OLD", "whsec_old")
        self.write_conf(ENDPOINT, both, database=DATABASE)
        self.assertIn("secret=1", self.cgi(hook.paid("evt_1"), "whsec_new").log)
        self.env["SERVER_SOFTWARE"] = "Apache/2.4"  # which gets no routine lines
        self.assertEqual(self.cgi(hook.paid("evt_1"), "whsec_new").log, "")
        self.assertIn("secret=2", self.cgi(hook.paid("evt_1"), "whsec_old").log)
        self.write_conf(ENDPOINT, both.partition("old_secret")[0], database=DATABASE)
        self.assertAnswer(self.cgi(hook.paid("evt_1"), "whsec_old"), 400, "signature_mismatch")

    def test_custom_provider(self):
        self.write_conf(ENDPOINT, SECRET, self.example("custom-providers", "Add a custom provider", 2), database=DATABASE)
        body, now = b'{"id": "d1", "event": "deployed"}', int(time.time())
        signature = "t=%d,v1=%s" % (now, hmac.new(b"acme-key", b"%d.%s" % (now, body), hashlib.sha256).hexdigest())
        request = hook.variables(body, path="/hookonce/deploys", headers={"X-Acme-Signature": signature})
        self.assertAnswer(hook.cgi({**self.env, "ACME_SECRET": "acme-key"}, request, body), 200, "ignored")
        self.assertEqual(self.db.sql("SELECT provider, event_id, event_type FROM webhook_inbox"), [("acme", "d1", "deployed")])

    @hook.slow
    def test_inline_commands_exist(self):
        """Commands in running text have placeholders, so they are compared with --help."""
        text = "".join(guides.prose(page) for page in guides.PAGES)
        for command, rest in set(re.findall(r"`(?:bin/)?(hookonce [a-z][a-z-]*(?: resolve| retry| resume)?)([^`]*)`", text)):
            usage = self.shell(command + " --help")
            self.assertEqual([option for option in re.findall(r"--[a-z-]+", rest) if option not in usage], [], command)


class Compiled(hook.Case):
    @hook.slow
    def test_in_c(self):
        source, row = guides.blocks("handlers", "Write a handler in C")
        with tempfile.TemporaryDirectory() as tree:
            hook.copy_tree(tree, "build", "Makefile", "src", "include", "db")
            with open(tree + "/src/inbox/handler_customer.c", "w") as f:
                f.write(source)
            with open(tree + "/src/inbox/handler.c") as f:
                text = f.read()
            with open(tree + "/src/inbox/handler.c", "w") as f:
                f.write(re.sub(r"^#define TABLES.*\n", lambda _: row, text, flags=re.M))
            subprocess.run(["make", "-s", "-C", tree, "MAKEFLAGS=", "B=build", "build/hookonce.fcgi"], check=True)
            body = customer("customer.deleted")
            with open(tree + "/conf", "w") as f:
                os.chmod(f.name, 0o600)
                f.write("database = %s\n" % self.db.url)
                for name in ("billing", "crm"):  # each has the event, and one message tells of it
                    f.write("[endpoint %s]\npath = /%s\nprovider = stripe\nsecret = %s\n" % (name, name, hook.SECRET))
            for path in ("/billing", "/crm"):
                self.assertAnswer(hook.cgi(hook.environment(HOOKONCE_CONF=f.name), hook.signed(body, path=path), body,
                                           program=tree + "/build/hookonce.fcgi"), 200, "processed")
        self.assertEqual(self.db.sql("SELECT aggregate_id, event_type, idempotency_key FROM outbox"),
                         [("cus_1", "CustomerDeleted", "webhook:evt_1:CustomerDeleted")])
