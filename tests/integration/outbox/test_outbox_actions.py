"""hookonce outbox changes exactly what it showed, and sinks stay held, also beside the previous release."""
import glob
import json
import os
import pathlib
import pty
import subprocess

import hook
from dispatch_case import Dispatch, put


class Outbox(Dispatch):
    def setUp(self):
        super().setUp()
        self.configure(out=["type = stdout"])

    def use_schema_12(self):
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        for name in sorted(glob.glob(hook.ROOT + "/db/migrations/0*.sql"))[:12]:
            with open(name) as f:
                self.db.sql(f.read())
        self.configure(out=["type = stdout"])

    def cli(self, line, code=0):
        return self.hookonce(*line.split(), code=code)

    def sent(self):
        self.again()
        return [json.loads(line)["type"] for line in self.cli("dispatch --drain").stdout.splitlines()]

    def listed(self, state):
        return [m["event_type"] for m in json.loads(self.cli("outbox --json --state " + state).stdout)]


class Messages(Outbox):
    def test_limit_and_page(self):
        put(self.db, "1", *"ABCDEF")
        self.cli("outbox skip --limit 1 --yes")
        self.cli("outbox skip -n 2 --page 2 --yes")
        self.assertEqual((self.listed("skipped"), self.listed("ignored"), self.sent()), (list("ADE"), [], list("BCF")))
        self.cli("outbox retry --state skipped --limit 1 --yes")
        self.assertEqual((self.sent(), self.listed("skipped")), (["A"], list("DE")))
        self.assertEqual(self.db.count("outbox", "skipped_at IS NOT NULL"), 2)

    def test_only_the_counted(self):
        """While the question is open, one message is published and another is written."""
        put(self.db, "1", "A", "B")
        master, terminal = pty.openpty()
        p = subprocess.Popen([hook.OPERATOR, "outbox", "skip"], env=self.env, stdin=terminal, stdout=terminal, stderr=terminal)
        self.running.append(p)
        os.close(terminal)
        self.addCleanup(os.close, master)
        shown = b""
        while b"[y/N]" not in shown:
            shown += os.read(master, 1000)
        self.db.sql("UPDATE outbox SET published_at = now(), delivered_to = '{out}' WHERE event_type = 'A'")
        put(self.db, "1", "C")
        os.write(master, b"y\n")
        self.assertEqual((p.wait(hook.PATIENCE), self.listed("skipped")), (0, ["B"]))

    def test_redacted_is_never_sent(self):
        """A message that was always empty is not redacted."""
        put(self.db, "1", "Full", "Empty", "Unsent")
        self.db.sql("UPDATE outbox SET payload = '{}', redacted = event_type = 'Unsent' WHERE event_type <> 'Full'")
        self.assertEqual(self.sent(), ["Full", "Empty"])
        self.db.sql("UPDATE outbox SET published_at = now() - interval '40 days'")
        self.cli("purge --outbox 30d")
        run = self.cli("outbox retry --state published,skipped --yes")
        self.assertRegex(run.stdout + run.stderr, "^1 .*\n.* 2 excluded")
        self.db.sql("UPDATE outbox SET published_at = NULL")  # as the previous release replays
        self.assertEqual(self.sent(), ["Empty"])

    @hook.long
    def test_rows_of_schema_12(self):
        """Skips, redactions and pauses had no columns of their own."""
        self.use_schema_12()
        put(self.db, "1", "Skipped", "Redacted", "Kept")
        self.db.sql("UPDATE outbox SET published_at = now(), last_error = 'skipped' WHERE event_type = 'Skipped';"
                    "UPDATE outbox SET published_at = now(), delivered_to = '{out}' WHERE event_type <> 'Skipped';"
                    "UPDATE outbox SET payload = '{}' WHERE event_type = 'Redacted';"
                    "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)"
                    " VALUES ('sink', 'out', 'out', 'sink_paused', jsonb_build_object('error', 'paused'))")
        self.cli("migrate")
        self.cli("outbox retry --state published --yes")
        self.assertEqual((self.listed("skipped"), self.sent()), (["Skipped"], []))
        self.cli("outbox resume out")
        self.assertEqual(self.sent(), ["Kept"])


class Privileges(Outbox):
    """A role that lacks part of what db/roles.sql grants is asked to run it, and changes nothing until then."""

    def setUp(self):
        super().setUp()
        env, self.name = self.role()
        self.grant(self.name)
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace(self.db.url, env["DATABASE_URL"]))

    def assertAsksForRoles(self, line, privilege):
        self.db.sql("REVOKE %s FROM %s" % (privilege, self.name))
        run = self.hookonce(*line.split(), code=None)
        self.assertNotEqual(run.returncode, 0, privilege)
        self.assertEqual((run.stdout, run.stderr.count("run db/roles.sql as the tables' owner")), ("", 1), run.stderr)
        self.assertIn("permission denied for table " + privilege.split()[-1], run.stderr)
        self.grant(self.name)

    @hook.long
    def test_dispatch(self):
        put(self.db, "1", "A")
        for privilege in ("DELETE ON hookonce_queue", "ALL ON hookonce_queue", "UPDATE (routing) ON outbox",
                          "UPDATE (first_sent_at) ON outbox", "SELECT ON hookonce_sinks", "SELECT ON hookonce_pauses"):
            self.assertAsksForRoles("dispatch --drain", privilege)
        self.assertEqual(self.db.message("attempts"), "0")
        self.assertEqual(self.sent(), ["A"])

    def test_daemon_waits_for_the_grant(self):
        put(self.db, "1", "A")
        self.db.sql("REVOKE DELETE ON hookonce_queue FROM " + self.name)
        p = self.start()
        self.assertTrue(any("run db/roles.sql" in line for line in p.stderr))
        self.grant(self.name)
        hook.wait_for(lambda: self.published() == 1, hook.PATIENCE)

    def test_pause_and_resume(self):
        for line, paused in ("outbox pause out", 1), ("outbox resume out", 0):
            self.assertAsksForRoles(line, "UPDATE ON hookonce_sinks")
            self.assertEqual(self.db.count("hookonce_sinks", "paused_at IS NOT NULL"), 1 - paused)
            self.cli(line)
            self.assertEqual(self.db.count("hookonce_sinks", "paused_at IS NOT NULL"), paused)


class Sinks(Outbox):
    def test_only_resume_ends_a_pause(self):
        put(self.db, "1", "A")
        self.assertIn("would be paused", self.cli("outbox pause out --dry-run").stdout)
        self.assertEqual(self.db.count("hookonce_sinks"), 0)
        self.cli("outbox pause out")
        self.assertIn("would be resumed", self.cli("outbox resume out --dry-run").stdout)
        review = self.db.one("SELECT id FROM webhook_reviews")
        self.assertIn("outbox resume", self.cli("review resolve %s --note seen" % review, code=1).stderr)
        self.db.empty("webhook_reviews")
        self.assertEqual(self.sent(), [])
        self.cli("outbox resume out")
        self.assertEqual(self.sent(), ["A"])

    def test_unreadable_state_sends_nothing(self):
        put(self.db, "1", "A")
        self.db.sql("ALTER TABLE hookonce_sinks RENAME gone TO broken")
        p = self.start("--drain")
        printed = p.communicate(timeout=hook.PATIENCE)[0]
        self.db.sql("ALTER TABLE hookonce_sinks RENAME broken TO gone")
        self.assertEqual((printed, self.listed("waiting")), ("", ["A"]))
        self.assertNotEqual(p.returncode, 0)
