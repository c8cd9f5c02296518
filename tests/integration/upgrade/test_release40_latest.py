"""latest and delay during an upgrade from 1.2.0."""
import subprocess
import time

import hook
import releases
from forward_case import Forward, event

LATEST = "order = all", "latest = on"
NOW = int(time.time())


@hook.slow
class Schema40(Forward):
    def setUp(self):
        super().setUp()
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        hook.psql(self.db.url, "BEGIN;\n" + releases.migrations(40) + "COMMIT;")

    def test_new_keys_ask_for_migrate(self):
        self.forward(*LATEST, "delay = 1h")
        for name in "older", "newer":
            self.deliver(event(name))
        self.assertIn("delay has no effect, and latest goes by arrival", self.operator("causes").stdout)
        self.assertIn("1 excluded: superseded", self.operator("retry", "--ignored", "older", "--yes").stderr)
        self.assertIn("delay has no effect on this schema version: run hookonce migrate", self.operator("dispatch", "--drain").stderr)
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests], ["newer"])
        self.assertIn("nothing to forward", self.cli("forward", "app", "--since", "1h", "--yes"))

    def test_running_dispatcher_notices_the_migration(self):
        self.forward(*LATEST)
        daemon = subprocess.Popen([hook.OPERATOR, "dispatch"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(lambda: (daemon.terminate(), daemon.wait()))
        self.deliver(event("newer", created=NOW - 60))
        hook.wait_for(lambda: self.forwards("published_at IS NOT NULL"), hook.PATIENCE)
        self.cli("migrate")
        self.deliver(event("older", created=NOW - 120))
        self.assertEqual(self.forwards("skipped_at IS NOT NULL"), ["older"])
        self.cli("retry", "--ignored", "older", "--yes")
        hook.wait_for(lambda: not self.forwards("published_at IS NULL"), hook.PATIENCE)
        self.assertEqual(self.forwards("delivered_to IS NOT NULL"), ["newer", "older"])


@hook.slow
class BothReleases(Forward):
    def test_programs_of_the_release_keep_the_newer_state(self):
        old = releases.released("v40")
        if isinstance(old, str):
            self.skipTest(old)
        self.forward(*LATEST)
        for name, seconds_ago, responder in ("1", 60, hook.FCGI), ("2", 30, old.responder), ("0", 90, old.responder):
            body = event(name, created=NOW - seconds_ago)
            self.assertAnswer(hook.cgi(self.env, hook.signed(body), body, program=responder), 200, "accepted")
        subprocess.run([old.operator, "dispatch", "--drain"], env=self.env, capture_output=True, check=True)
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests], ["2"])
