"""What test_release6.py asks of the first release, for the release with schema version 12."""
import collections
import os
import re
import subprocess
import time

import hook
import releases


@hook.slow
class Stays(releases.Stays):
    left = "v12"


@hook.slow
class Release(releases.Release):
    left = "v12"

    def test_its_migrate(self):
        """It leaves a newer schema unchanged."""
        self.run_new("migrate")
        state = "SELECT oid, relfilenode, (SELECT max(version) FROM hookonce_versions) FROM pg_class ORDER BY 1"
        before = self.db.sql(state)
        self.call("migrate")
        self.assertEqual(self.db.sql(state), before)

    def test_upgrade_under_load(self):
        """The steps of upgrading.md, with the release's privileges and a backlog of events and messages."""
        role = self.role()[1]
        subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "role=" + role, "-d", self.db.url, "-f",
                        os.path.join(os.path.dirname(self.programs.operator), "../db/roles.sql")], check=True)
        self.configure(self.db.url.replace("user=postgres", "user=" + role))
        r = self.responder_of(self.programs, self.programs)
        events, messages = "event_id LIKE 'up_%' AND processed_at IS NULL", "aggregate_id LIKE 'up_%' AND published_at IS NULL"
        services = []

        def backlog():
            return self.db.count("webhook_inbox", events), self.db.count("outbox", messages)

        def upgrade():
            self.assertGreater(min(backlog()), 20)
            self.assertIn("upgraded from version 12", self.run_new("migrate", "--database", self.db.url))
            self.grant(role)
            for i, old in enumerate(r.processes):
                old.terminate()
                self.assertEqual(old.wait(hook.PATIENCE), 0)
                r.processes[i] = self.start(releases.NEW.responder, stdin=r.listener, stderr=r.log_file)
            services.extend(self.start(releases.NEW.operator, command, stderr=r.log_file) for command in ("worker", "dispatch"))

        responses = self.send_meanwhile(r, upgrade)
        self.assertEqual([a for each in responses.values() for a in each if a.status != 200], [])
        while (left := backlog()) != (0, 0):
            time.sleep(0.5)
            hook.wait_for(lambda: backlog() < left, 120, "progress")
        self.assertEqual([p.poll() for p in services], [None, None], r.log)
        once = dict.fromkeys(responses, 1)
        self.assertEqual({name: sum(a.word != "duplicate" for a in each) for name, each in responses.items()}, once)
        self.assertEqual(collections.Counter(name for name, in self.db.sql("SELECT invoice_id FROM ledger_entries WHERE event_id LIKE 'up_%'")), once)
        with open(self.sent) as f:
            self.assertEqual(collections.Counter(re.findall(r"^webhook:(up_\w+):", f.read(), re.M)), once)
