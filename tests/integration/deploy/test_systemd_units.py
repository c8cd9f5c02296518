"""Each shipped systemd unit leaves its program the system calls that real work takes. The units' own
filters are laid on by tests/lib/deploy/confined.py: no systemd needs to run."""
import glob
import json
import os
import re
import shutil
import subprocess
import unittest

import dispatch_case
import hook
import proxy
import worker_case
from systemd_units import BACKUP, CONF, DASHBOARD, DISPATCH, RESPONDER, TIMED, WORKER, under


@unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze here")
@unittest.skipIf(hook.SANITIZED, "the sanitizers call what no service needs")
class Units(dispatch_case.Dispatch):
    def setUp(self):
        super().setUp()
        tcp = proxy.Proxy(self.db.url, address=("127.0.0.1", hook.free_port()))
        self.addCleanup(tcp.close)
        self.socket_url = self.db.url
        self.by_name = ("host=localhost port=%d user=postgres dbname=%s sslmode=disable gssencmode=disable"
                        % (tcp.listener.getsockname()[1], self.db.name))

    def run_(self, unit, command, code=0):
        """The operator's program under a unit's filters, until nothing is due: its log."""
        run = subprocess.run([*under(unit), hook.OPERATOR, command, "--drain", "--jobs", "2", "--config", self.conf],
                             env=hook.environment(), capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, code, run.stderr)
        return run.stderr

    def test_every_unit_is_here(self):
        self.assertEqual(sorted(glob.glob(CONF + "/*.service")), sorted([RESPONDER, WORKER, DISPATCH, DASHBOARD, BACKUP, *TIMED]))

    @hook.long
    def test_timed(self):
        """What the timers run: the command line of each unit, under its filters. The provider of reconcile is not asked."""
        self.configure()
        worker_case.add_receipts(self.db, 2)
        for unit, code in zip(TIMED, (0, 0, 0, 3, 0)):
            with open(unit) as f:
                line = re.search(r"^ExecStart=/usr/local/bin/hookonce (.*)$", f.read(), re.M)[1].replace("%i", "billing")
            run = subprocess.run([*under(unit), hook.OPERATOR, *line.split()], env={**hook.environment(), "HOOKONCE_CONF": self.conf},
                                 capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual(run.returncode, code, (unit, run))
        self.assertEqual(self.db.count("ledger_entries"), 2)

    def test_filters_are_laid_on(self):
        """What a unit does not list ends the program: else the other tests would show nothing."""
        for unit in (RESPONDER, WORKER):
            run = subprocess.run([*under(unit), shutil.which("chroot"), "/", "true"])
            self.assertEqual(run.returncode, -31, unit)  # SIGSYS

    @hook.slow
    def test_responder(self):
        """Deliveries, the database reached by a socket and by a host's name; then, after the answer,
        a receipt worked and a message sent."""
        r = self.receiver()
        for i, url in enumerate((self.socket_url, self.by_name)):
            with self.subTest(url):
                self.db.url = url
                self.configure("drain = 5s", crm=self.http(r))
                self.db.url = self.socket_url
                worker_case.add_receipts(self.db, 1, "a.b")  # waits for a worker
                responder = hook.Responder(self.env, wrap=under(RESPONDER))
                self.addCleanup(responder.stop)
                for word in ("processed", "duplicate"):
                    body = hook.paid("evt_u%d" % i, invoice="in_u%d" % i)
                    self.assertAnswer(responder.request(hook.signed(body), body), 200, word)
                hook.wait_for(lambda: len(r.requests) == i + 1 and self.db.count("webhook_inbox", "processed_at IS NULL") == 0)
                self.assertEqual(responder.stop(), [0])
                self.db.sql("DELETE FROM webhook_inbox")

    def test_drain_leaves_commands_to_the_dispatcher(self) -> None:
        """The unit makes most files read-only. That holds without the responder's own sandbox too."""
        with open(RESPONDER) as f:
            variables = dict(re.findall(r"(?m)^Environment=(\w+)=(.*)$", f.read()))
        variables.update(HOOKONCE_CONF=self.conf, TMPDIR=self.dir)
        r, out = self.receiver(), os.path.join(self.dir, "out")
        for n, top in enumerate(("drain = 5s", "drain = 5s\nconfine = off")):
            self.configure(top, crm=self.http(r), mail=["type = exec", "command = cat >> %s" % out])
            responder = self.responder(**variables)
            self.assertAnswer(responder.deliver(hook.paid("evt_%d" % n, "in_%d" % n)), 200, "processed")
            hook.wait_for(lambda: len(r.requests) == n + 1 and not responder.children(), 20)
            with open("/proc/%d/status" % responder.pid) as f:
                self.assertEqual("NoNewPrivs:\t1" in f.read(), n == 0)
            self.assertFalse(os.path.exists(out))
            self.assertNotIn("config_outdated", self.hookonce("causes", "--json", code=None).stdout)
        self.run_(DISPATCH, "dispatch")
        self.assertEqual(self.published(), 2)

    def test_worker(self):
        self.configure()
        worker_case.add_receipts(self.db, 20)
        self.run_(WORKER, "worker")
        self.assertEqual(self.db.count("ledger_entries"), 20)

    @hook.long
    def test_dispatcher(self):
        """By http and by a command; with sinks of type http alone under the worker's filters too, as
        the unit says."""
        r, out = self.receiver(), os.path.join(self.dir, "out")
        self.configure(crm=self.http(r), mail=["type = exec", "command = cat >> %s" % out])
        dispatch_case.put(self.db, "in_1", "Paid")
        self.run_(DISPATCH, "dispatch")
        with open(out) as f:
            self.assertEqual(json.load(f)["type"], "Paid")
        self.configure(crm=self.http(r))
        dispatch_case.put(self.db, "in_2", "Paid")
        self.run_(WORKER, "dispatch")
        self.assertEqual((len(r.requests), self.published()), (2, 2))
