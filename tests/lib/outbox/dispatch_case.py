"""Base class and helpers for tests that run the outbox dispatcher."""
import os
import signal
import subprocess
import tempfile

import hook
from receiver import KEY, Route

SECRET = "secret = whsec_" + KEY
HELD = "gone OR throttled_until IS NOT NULL"  # a condition on hookonce_sinks


def put(db, aggregate, *types, aggregate_type="Invoice"):
    """Messages of one aggregate, in their order."""
    db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key) VALUES" + ",".join(
        "('%s', '%s', '%s', '{\"n\": %d}', 'webhook:evt_%s:%s')" % (aggregate_type, aggregate, t, n, aggregate, t)
        for n, t in enumerate(types)))


class Dispatch(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp(prefix="hookout")
        os.chmod(self.dir, 0o755)
        self.conf = os.path.join(self.dir, "conf")
        self.running = []
        self.addCleanup(self.end)

    def end(self):
        for p in self.running:
            if p.poll() is None:
                p.send_signal(signal.SIGCONT)
                p.terminate()
            p.communicate(timeout=hook.PATIENCE)
        subprocess.run(["rm", "-rf", self.dir], check=True)

    def receiver(self, *args, **more):
        r = Route(*args, **more)
        self.addCleanup(r.close)
        return r

    def configure(self, top="", **sinks):
        """A sink's lines by its name."""
        self.write_conf(top, hook.ENDPOINT, *("\n".join(["[sink %s]" % name, *lines]) for name, lines in sinks.items()))

    def http(self, receiver, *more, path="/hook"):
        return ["type = http", "url = %s%s" % (receiver.url, path), SECRET, *more]

    def start(self, *args, command="dispatch"):
        p = subprocess.Popen([hook.OPERATOR, command, "--config", self.conf, *args], env=hook.environment(),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.running.append(p)
        return p

    def drain(self, *args, code=0, command="dispatch"):
        """Runs it until nothing is due: what it printed, and its log."""
        p = self.start("--drain", *args, command=command)
        out, err = p.communicate(timeout=hook.PATIENCE)
        self.assertEqual(p.returncode, code, err)
        return out, err

    def gated_command(self):
        """A sink whose command adds the message id to the file seen, and runs until open_gate()."""
        self.addCleanup(self.open_gate)
        return ["type = exec", "timeout = 3m", "command = cd %s; echo $HOOKONCE_ID >> seen; until [ -e gate ]; do sleep 0.05; done" % self.dir]

    def open_gate(self):
        open(self.dir + "/gate", "w").close()

    def again(self):
        """As if the wait after a failure were over."""
        self.db.set_state("due")

    def published(self):
        return self.db.count("outbox", "published_at IS NOT NULL")
