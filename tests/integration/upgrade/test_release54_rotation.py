"""An upgrade from release 2.0.0, which ended an old secret by itself, while deliveries arrive under a rotation's secrets."""
import collections
import itertools
import pathlib
import subprocess
import tempfile
import threading

import hook
import releases
from forward_case import Forward, event

OLD, NEW = hook.SECRET, "whsec_the_new_secret"


@hook.slow
class Upgrade(Forward):
    def setUp(self):
        super().setUp()
        self.old = releases.released("v54")
        if isinstance(self.old, str):
            self.skipTest(self.old)
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = pathlib.Path(directory.name)
        self.conf = str(self.dir / "site.conf")
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.forward()
        self.numbers, self.statuses = itertools.count(), collections.defaultdict(list)
        self.run_old("migrate")
        self.run_old("rotate", "billing", "--secret", "env:GIVEN")
        self.server = self.start(self.old.responder)

    def run_old(self, *args):
        subprocess.run([self.old.operator, *args], env={**self.env, "GIVEN": NEW}, check=True, capture_output=True, timeout=hook.PATIENCE)

    def start(self, program):
        responder = hook.Responder(self.env, program=program)
        self.addCleanup(responder.stop)
        return responder

    def post(self, secret):
        return self.server.deliver(event("evt_%d" % next(self.numbers)), secret).status

    def restart(self):
        self.server = self.start(hook.FCGI)

    def migrate(self):
        self.cli("migrate")

    def work(self):
        """On a busy machine, the traffic may never let the queue become empty."""
        self.drain_queue("--max-time", "2s")

    def under_traffic(self, *steps):
        """Deliveries under both secrets arrive before, during and after each step."""
        stop = threading.Event()

        def send():
            while not stop.wait(0.02):
                for secret in OLD, NEW:
                    self.statuses[secret].append(self.post(secret))

        def await_deliveries():
            count = len(self.statuses[NEW])
            hook.wait_for(lambda: len(self.statuses[NEW]) >= count + 10, 60, "more deliveries")
        sender = threading.Thread(target=send)
        sender.start()
        try:
            for step in steps:
                await_deliveries()
                step()
            await_deliveries()
        finally:
            stop.set()
            sender.join()
        self.drain_queue()
        self.assertEqual(len({request.body for request in self.app.requests}), len(self.app.requests))
        self.assertEqual(len(self.app.requests), self.db.count("webhook_inbox"))

    def assertStatuses(self, with_old):
        self.assertEqual({secret: set(statuses) for secret, statuses in self.statuses.items()}, {OLD: {with_old}, NEW: {200}})

    def in_the_middle(self, *steps):
        self.under_traffic(*steps, self.work)
        self.assertStatuses(200)
        counts = "matched the new secret: %d. Only the old one: %d." % (len(self.statuses[NEW]), len(self.statuses[OLD]))
        self.assertIn(counts, self.cli("rotate", "billing", "--revoke", "--yes"))
        hook.wait_for(lambda: self.post(OLD) == 400, 30, "the revocation")

    def after_the_expiry(self, *steps):
        self.post(NEW)
        for _ in range(2):
            self.run_old("worker", "--drain")
        hook.wait_for(lambda: self.post(OLD) == 400, 30, "the expiry")
        self.under_traffic(*steps, self.work)
        self.assertStatuses(400)
        self.assertNotIn("rotation_unfinished", self.cli("status", "--json"))

    def test_in_the_middle_with_migrate_first(self):
        self.in_the_middle(self.migrate, self.restart)

    def test_in_the_middle_with_the_restart_first(self):
        self.in_the_middle(self.restart, self.migrate)

    def test_after_the_expiry_with_migrate_first(self):
        self.after_the_expiry(self.migrate, self.restart)

    def test_after_the_expiry_with_the_restart_first(self):
        self.after_the_expiry(self.restart, self.migrate)

    def test_the_expired_secret_can_be_rotated_again(self):
        self.after_the_expiry(self.migrate, self.restart)
        (self.dir / "site.billing.old-1.secret").unlink()
        self.cli("rotate", "billing", "--revoke", "--yes")
        for secret in OLD, NEW:
            self.hookonce("rotate", "billing", "--secret", "env:GIVEN", GIVEN=secret)
            self.assertEqual([self.cgi(event("evt_again"), either).status for either in (OLD, NEW)], [200, 200])
            self.cli("rotate", "billing", "--revoke", "--yes")
