"""Contributing, "Get a statement as it runs": the file that log_sql.so writes runs in psql, and does what the program did."""
import os
import subprocess
import tempfile
import unittest

import guides
import hook

TEXT = "it's $1 -- \\ :word é"


@unittest.skipIf(hook.SANITIZED, "the sanitizer must be the first library")
class LogSql(hook.Case):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = directory.name
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=%s/build" % self.dir, self.dir + "/build/log_sql.so"], check=True)
        self.logging = {"SQL_LOG": self.dir + "/log.sql", "LD_PRELOAD": self.dir + "/build/log_sql.so"}

    def replay(self):
        return hook.psql(self.db.url, hook.include(self.logging["SQL_LOG"]))

    def test_the_guides_commands(self):
        self.deliver(hook.paid("evt_1"), "processed")
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = 'infinity', attempts = 1")
        os.symlink(hook.OPERATOR, self.dir + "/build/hookonce")
        _, *commands = guides.blocks("contributing", "Get a statement as it runs")[0].splitlines()
        for command in commands:
            run = subprocess.run(command, shell=True, cwd=self.dir, env={**self.env, "PATH": os.environ["PATH"]}, capture_output=True, text=True)
            self.assertEqual((run.returncode, run.stderr), (0, ""))
            self.assertRegex(run.stdout, r"evt_1[ |]+invoice.paid")

    def test_a_search_for_text_that_looks_like_sql(self):
        self.deliver(hook.paid("evt_1", description=TEXT), "processed")
        self.assertIn("evt_1", self.hookonce("find", TEXT, **self.logging).stdout)
        self.assertIn(("evt_1", "invoice.paid"), [row[1:3] for row in self.replay()])

    def test_prepared_statements_with_arrays(self):
        receipts = "SELECT event_id, payload, raw_body, livemode, outcome FROM webhook_inbox ORDER BY 1"
        self.via = self.responder(**self.logging)
        for n in range(3):
            self.deliver(hook.paid("evt_%d" % n, "in_%d" % n, description=TEXT + "\0" * n), "processed")
        self.via.stop()
        stored = self.db.sql(receipts)
        self.db.sql("TRUNCATE webhook_inbox, invoices, ledger_entries, outbox CASCADE")
        self.replay()
        self.assertEqual((self.db.sql(receipts), self.db.count("ledger_entries")), (stored, 3))
