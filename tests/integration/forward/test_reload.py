"""Every valid edit of the configuration takes effect in running processes, and one that does not is a finding."""
import json
import os
import pathlib
import signal
import subprocess
import tempfile

import hook
from forward_case import STRIPE, Forward, event

SECOND = STRIPE.replace("billing", "second").replace(hook.PATH, "/second")


class Reload(Forward):
    def daemon(self, *args):
        self.log = tempfile.NamedTemporaryFile("a")
        self.addCleanup(self.log.close)
        process = subprocess.Popen([hook.OPERATOR, *args, "--config", self.conf], env=hook.environment(), stderr=self.log)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(process.terminate)
        return process

    def logged(self, text):
        return pathlib.Path(self.log.name).read_text().count(text)

    def wait(self, test):
        return hook.wait_for(test, hook.PATIENCE)

    def edit(self, text, processes=1):
        before = self.logged("reloaded")
        self.configure(text)
        self.wait(lambda: self.logged("reloaded") >= before + processes)

    def to(self, path):
        return "forward = %s%s\n" % (self.app.url, path)

    def arrives_at(self, event_id):
        self.deliver(event(event_id))
        return self.wait(lambda: [r.path for r in self.app.requests if r.headers["Hookonce-Event-Id"] == event_id])[0]

    def outdated(self):
        return [f["error"] for f in json.loads(self.cli("causes", "--json")) if f["code"] == "config_outdated"]

    def test_forwards_come_and_go(self):
        self.configure(STRIPE)
        process = self.daemon("dispatch")
        self.wait(lambda: self.logged("nothing to send"))
        self.edit(STRIPE + self.to("/old"))
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.edit(STRIPE + self.to("/new") + SECOND + self.to("/second"))
        self.assertEqual(self.arrives_at("evt_2"), "/new")
        self.edit(STRIPE)
        self.wait(lambda: self.logged("nothing to send") == 2)
        self.assertEqual((process.poll(), self.db.count("webhook_workers", "queue = 'outdated'")), (None, 0))

    @hook.slow
    def test_a_replaced_process_starts_with_the_current_file(self):
        self.configure(STRIPE + self.to("/old"))
        parent = self.daemon("dispatch", "--jobs", "2")
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.edit(STRIPE + self.to("/new"), processes=2)
        for child in subprocess.check_output(["pgrep", "-P", str(parent.pid)]).split():
            os.kill(int(child), signal.SIGKILL)
        self.assertEqual(self.arrives_at("evt_2"), "/new")

    @hook.slow
    def test_a_drain_follows_an_edit(self):
        gate = pathlib.Path(self.conf + ".gate")
        self.addCleanup(gate.unlink, missing_ok=True)
        self.configure(STRIPE + "forward = app\n[sink app]\ntype = exec\ncommand = touch %s\nrate = 1/min\n" % gate)
        for event_id in "evt_1", "evt_2":
            self.deliver(event(event_id))
        process = self.daemon("dispatch", "--drain", "--max-time", "1h")
        self.wait(gate.exists)
        self.forward()
        self.assertEqual((process.wait(hook.PATIENCE), len(self.app.requests)), (0, 1))

    @hook.slow
    def test_a_dispatcher_reports_what_it_cannot_use(self):
        crm = "[sink crm]\ntype = exec\ncommand = true\n"
        self.configure(STRIPE + self.to("/old") + crm)
        process = self.daemon("dispatch", "--jobs", "2")
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        for text, why in ((crm.replace("sink", "snk"), "unknown section"), ("[sink out]\ntype = stdout\n", "--jobs 1")):
            self.configure(STRIPE + self.to("/new") + text)
            self.wait(lambda: [why in error for error in self.outdated()] == [True])
        self.assertEqual(self.arrives_at("evt_2"), "/old")
        process.terminate()
        self.assertEqual((process.wait(hook.PATIENCE), self.outdated()), (0, []))

    def test_a_responder_reports_until_the_file_is_corrected(self):
        responder, body = self.start(STRIPE), event("evt_1")
        self.assertEqual(responder.request(hook.signed(body), body).status, 200)
        self.configure(STRIPE.replace(hook.SECRET, "env:NOT_SET"))
        (error,) = self.wait(lambda: responder.request(hook.signed(body), body).status == 200 and self.outdated())
        self.assertRegex(error, "the responder on .*NOT_SET")
        self.configure(STRIPE)
        self.wait(lambda: not self.outdated())
