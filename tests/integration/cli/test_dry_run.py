"""Every command that accepts --dry-run leaves the database unchanged. The program itself names them."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import time

import hook
from action_case import ActionCase
from receiver import Receiver

# Arguments with which the real run changes the database, in the order in which they run.
CHANGES = {
    "retry": "evt_a --yes",
    "skip": "evt_b --note x --yes",
    "pause": "shop",
    "resume": "shop",
    "forward": "shop --since 1h --yes",
    "forward pause": "shop",
    "forward resume": "shop",
    "forward skip": "--yes",
    "forward retry": "--state skipped --yes",
    "variants apply": "1 --force --yes",
    "outbox retry": "msg_a --yes",
    "outbox skip": "msg_b --yes",
    "outbox pause": "crm",
    "outbox resume": "crm",
    "reconcile": "shop --since 1h --type invoice.paid",
    "erase": "kim@example.com --unprocessed --yes",
    "purge": "",
    "setup": "--yes --server none --secret env:SECRET --database env:DB --config {dir}/new.conf",
}
LISTS = ["outbox", "variants"]  # accept the option of their subcommands, with a warning


class DryRun(ActionCase):
    def accepting(self):
        """The parser reports the first unknown option, and runs nothing."""
        for command in re.findall(r"^  (\w+) ", self.cli("help", "--all")[0], re.M):
            for name in re.findall(r"^usage: hookonce ([a-z]+(?: [a-z]+)?)", self.cli("help", command)[0], re.M):
                if "--unknown" in self.cli(*name.split(), "--dry-run", "--unknown", code=2)[1]:
                    yield name

    def dump(self):
        """Schema, rows and sequences, without pg_dump's random key."""
        return re.sub(rb"(?m)^\\(un)?restrict .*", b"", subprocess.check_output(["pg_dump", "-d", self.db.url]))

    def populate(self):
        missed = {**json.loads(hook.paid("evt_missed", "in_missed")), "created": int(time.time()) - 600}
        api = Receiver(lambda r: (200, {}, json.dumps({"data": [missed] * r.path.startswith("/v1/events"), "has_more": False}).encode()))
        self.addCleanup(api.close)
        self.configure("api = %s\napi_key = rk_live_x\nforward = %s" % (api.url, api.url))
        self.dead_events("evt_a", "evt_b", "evt_old")
        self.dead_messages("msg_a", "msg_b")
        self.db.sql("UPDATE webhook_inbox SET received_at = '2020-01-01', processed_at = '2020-01-01' WHERE event_id = 'evt_old'")
        for invoice in "in_1", "in_2":
            self.assertAnswer(self.cgi(hook.paid("evt_1", invoice, customer_email="kim@example.com")), 200)

    def execute(self, name, *more):
        """setup runs unprivileged: as root it would create a system user."""
        user = "nobody" if name == "setup" and os.geteuid() == 0 else None
        args = name.split() + CHANGES.get(name, "").format(dir=self.dir).split() + list(more)
        return subprocess.run([self.program, *args], env={**self.env, "SECRET": hook.SECRET, "DB": self.db.url}, user=user,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=hook.PATIENCE)

    @hook.slow
    def test_database_unchanged(self):
        names, known = set(self.accepting()) - {"outbox show", "forward list"}, [*LISTS, *CHANGES]  # they reject the option after parsing
        self.assertLessEqual({"retry", "outbox resume", "setup"}, names)
        self.assertEqual(names - set(known), set(), "add arguments to CHANGES")
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        if os.geteuid() == 0:
            shutil.chown(self.dir, "nobody")
        self.program = shutil.copy(hook.OPERATOR, self.dir)
        self.populate()
        before = self.dump()
        for name in sorted(names, key=known.index):
            if name == "setup":
                self.db.sql("SET client_min_messages = warning; DROP SCHEMA public CASCADE; CREATE SCHEMA public")
                before = self.dump()
            dry = self.execute(name, "--dry-run")
            self.assertEqual(dry.returncode, int(name == "reconcile"), dry)  # 1: events are missing
            self.assertTrue(self.dump() == before, dry)
            if name in CHANGES:
                real, after = self.execute(name), self.dump()
                self.assertTrue(real.returncode == 0 and after != before, real)
                before = after
