"""After a restore, message ids and fencing tokens do not repeat."""
import os
import re
import pathlib
import subprocess

import guides
import hook
from forward_case import STRIPE, Forward


@hook.slow
class Restored(Forward):
    """The backup has one unsent message. Two more were sent after it."""

    def setUp(self):
        super().setUp()
        self.write_conf(STRIPE + self.sink("crm", "secret = whsec_" + "A" * 32))
        self.write(self.db.url)

    def write(self, url):
        hook.psql(url, "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('A', '1', 'T', '{}')")

    def send(self, url):
        """Returns the ids. Every token must be greater than all before it."""
        ids = [request.headers["Idempotency-Key"] for request in self.dispatch("--database", url)]
        tokens = [int(request.headers["Fencing-Token"]) for request in self.app.requests]
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertLess(tokens[-1], 2 ** 53)
        return ids

    def go_on(self, url):
        self.write(url)
        self.write(url)
        self.assertEqual(self.send(url), ["outbox:1", "outbox:2", "outbox:3"])
        self.last = 3

    def assertFresh(self, url, backlog=("outbox:1",)):
        self.write(url)
        *old, new = self.send(url)
        self.assertEqual(old, list(backlog))
        self.assertTrue(self.last < int(new.removeprefix("outbox:")) < 2 ** 53, new)
        self.last = int(new.removeprefix("outbox:"))

    def documented(self, url):
        self.assertIn("hookonce migrate --restored", "".join(guides.blocks("restore", "Restore by hand")))
        self.assertIn("was restored", self.cli("migrate", "--restored", "--database", url))
        self.assertIn("migrate --restored", self.cli("log", "--database", url))

    def test_a_schema(self):
        copy = hook.Database(migrate=False)
        self.addCleanup(copy.close)
        conf = pathlib.Path(hook._scratch, copy.name + ".conf")
        conf.touch(0o600)
        conf.write_text("database = %s\nschema = hooks\n" % copy.url)
        self.cli("migrate", "--config", str(conf))
        self.assertIn("was restored", self.cli("migrate", "--restored", "--config", str(conf)))
        self.assertIn("migrate --restored", self.cli("log", "--config", str(conf)))

    def test_dump(self):
        """The same dump is restored four times."""
        dump = subprocess.check_output(["pg_dump", "-Fc", "-d", self.db.url])
        self.assertNotIn("restored", self.cli("migrate"))
        self.go_on(self.db.url)
        for step in "documented", "documented", "migrate", "dispatch":
            copy = hook.Database(migrate=False)
            self.addCleanup(copy.close)
            subprocess.run(["pg_restore", "-1", "-d", copy.url], input=dump, check=True)
            if step == "documented":
                self.documented(copy.url)
                self.assertEqual(copy.one("SELECT is_called FROM outbox_lease_tokens"), "f")
            elif step == "migrate":
                self.assertIn("was restored", self.cli("migrate", "--database", copy.url))
            else:
                self.assertEqual(self.send(copy.url), ["outbox:1"])
            self.assertFresh(copy.url, () if step == "dispatch" else ("outbox:1",))

    def stopped(self):
        return set(re.findall(r"\[(\w+_down|cron_missing)\]", self.hookonce("status", "--check", code=None).stdout))

    def check_heartbeats(self, daemon, findings):
        """Yesterday's heartbeats raise no alarm after a restore, unless no new ones follow. A plain migrate hides nothing."""
        self.write_conf("[alerts]\ncommand = /bin/true\n" + STRIPE + self.sink("crm", "secret = whsec_" + "A" * 32))
        self.db.sql("""UPDATE hookonce_versions SET applied_at = now() - interval '2 days';
                       INSERT INTO webhook_workers SELECT queue, 'host 1', %s, now() - interval '1 day', now() - interval '1 day'
                         FROM unnest('{receipts,messages}'::text[]) AS queue""" % daemon)
        self.cli("migrate")
        self.assertLessEqual(findings, self.stopped())
        self.documented(self.db.url)
        self.assertEqual(self.stopped(), set())
        self.db.sql("UPDATE webhook_workers SET seen_at = seen_at - interval '2 hours', alive_until = alive_until - interval '2 hours'")
        self.assertEqual(self.stopped(), findings)

    def test_the_heartbeats_of_services_raise_no_alarm(self):
        """A spool on another host stays known."""
        self.db.sql("""INSERT INTO webhook_responders VALUES ('host 1', now() - interval '1 day');
                       INSERT INTO webhook_responders VALUES ('host:/spool', '-infinity', now(), 1, 100, now(), 0, 0)""")
        self.assertIn("responder_down", self.stopped())
        self.check_heartbeats("true", {"worker_down", "dispatcher_down"})
        self.assertEqual(self.db.sql("SELECT process FROM webhook_responders"), [("host:/spool",)])

    def test_the_heartbeats_of_cron_raise_no_alarm(self):
        self.check_heartbeats("false", {"cron_missing"})

    def test_physical_copy(self):
        """A snapshot has the same identity, so it needs the command. A recovery ends on a new timeline."""
        folder = os.path.join(os.path.dirname(hook.SERVER), "recovered")
        self.addCleanup(hook.cluster, "remove", folder)
        hook.cluster("start", folder)
        url = hook.CONNINFO.replace(hook.SERVER, folder)
        self.cli("migrate", "--database", url)
        self.write(url)
        self.go_on(url)
        rewind = "SELECT setval('outbox_id_seq', 1), setval('outbox_lease_tokens', 1)"
        hook.psql(url, rewind)
        self.documented(url)
        self.assertFresh(url, ())
        hook.psql(url, rewind)
        ((data,),) = hook.psql(url, "SHOW data_directory")
        hook.psql(url, "COPY (SELECT WHERE false) TO '%s/standby.signal'" % data)
        hook.cluster("restart", folder)
        self.assertNotIn("restored", self.cli("migrate", "--database", url))
        hook.psql(url, "SELECT pg_promote()")
        self.assertIn("was restored", self.cli("migrate", "--database", url))
        self.assertEqual(hook.psql(url, "SELECT count(*) FROM webhook_reviews WHERE created_at > pg_postmaster_start_time()"), [("0",)])  # as after a failover
        self.assertFresh(url, ())
