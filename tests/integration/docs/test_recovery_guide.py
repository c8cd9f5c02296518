"""Follows the commands of backup.md for a site that forwards to an application with marks."""
import json
import os
import pathlib
import re
import subprocess
import time

import guides
import hook
from forward_case import STRIPE, Forward, event
from receiver import Receiver

# The tests' server needs no sudo, and a dispatcher that is started sends what is due.
PRELUDE = """sudo() { [ "$1" != -u ] || shift 2; "$@"; }
systemctl() { [ "$*" != 'start hookonce-dispatch' ] || hookonce dispatch --drain 2>/dev/null; }
"""
# The endpoint and the forward have the same name as the database.
DATABASE_NAME = r"billing(?=_|'|\")|(?<=-d )billing|(?<=DATABASE )billing"


@hook.slow
class Recovery(Forward):
    def setUp(self):
        super().setUp()
        self.marks, self.failing, self.listed = {}, set(), []  # the marks are the application's database
        self.app.answer = self.route
        self.api = Receiver(lambda request: (200, {}, json.dumps({"has_more": False, "data": self.listed}).encode()))
        self.addCleanup(self.api.close)
        self.directory = pathlib.Path(hook._scratch, self.db.name + ".recovery")
        self.directory.mkdir()
        self.role = self.db.name + "_role"
        hook.psql(hook.CONNINFO, "CREATE ROLE %s" % self.role)
        self.addCleanup(hook.psql, self.db.url, "DROP OWNED BY {0}; DROP ROLE {0}".format(self.role))
        self.addCleanup(hook.psql, hook.CONNINFO, "DROP DATABASE IF EXISTS %s_old WITH (FORCE)" % self.db.name)

    def site(self, *keys):
        self.write_conf("%sapi = %s\napi_key = rk_live_1\nforward = billing\n%s" % (STRIPE, self.api.url, self.sink("billing", "once = on", *keys)))

    def route(self, request):
        name, key = request.headers["Hookonce-Event-Id"], request.headers["Hookonce-Key"]
        if name in self.failing:
            return 500
        self.marks.setdefault(key, name)
        return 200, {"Hookonce-Applied": key}, b""

    def arrive(self, name):
        body = event(name, created=int(time.time()) + len(self.listed), object="event")
        self.listed.insert(0, json.loads(body))
        self.deliver(body)
        self.dispatch()

    def follow(self, commands):
        for word, own in (("'2026-12-26 02:50Z'", "1h"), ("/usr/local/share/doc/hookonce", hook.ROOT), ("=hookonce ", "=%s " % self.role),
                          ("replay", "replay --yes")):
            commands = commands.replace(word, own)
        env = hook.environment(HOOKONCE_CONF=self.conf, PGHOST=re.search(r"host=(\S+)", self.db.url)[1], PGUSER="postgres",
                               PATH=hook.BUILD + ":" + os.environ["PATH"])
        run = subprocess.run(["sh", "-eu"], input=PRELUDE + re.sub(DATABASE_NAME, self.db.name, commands), env=env,
                             cwd=self.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(run.returncode, 0, run.stdout)
        return run.stdout

    def restore_inbox(self, rebuilt=False):
        """Steps 1 to 4. Returns step 5."""
        stop, restore, rename, reconcile, start = guides.blocks("backup", "hookonce's database was restored or rebuilt")
        self.follow(stop + (re.sub(".*pg_restore.*\n", "", restore) if rebuilt else restore))
        self.follow(rename + reconcile.strip() + " --type order.paid" * rebuilt)
        return start

    def test_the_application(self):
        self.site("order = all")
        self.failing = {"retried"}
        self.arrive("before")
        self.arrive("retried")
        self.db.sql("UPDATE outbox SET created_at = created_at - interval '1 day'")
        backup, self.failing = dict(self.marks), set()
        self.cli("outbox", "retry", "--yes")
        self.arrive("after")
        pause, resend, shown, resume = guides.blocks("backup", "Your application's database was restored")
        self.follow(pause)
        self.marks = backup
        self.arrive("new")
        printed, shown = (re.sub(r"\d+|.*Continue.*\n", "", text).splitlines() for text in (self.follow(resend), shown))
        self.assertCountEqual(printed, shown)
        self.follow(resume)
        self.dispatch()
        self.assertEqual(list(self.marks.values()), ["before", "retried", "after", "new"])

    def test_the_inbox(self):
        self.site("latest = on")
        self.failing = {"active"}
        self.arrive("created")
        self.arrive("active")
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")
        self.follow(*guides.blocks("backup", "Make a backup"))
        self.arrive("cancelled")
        self.failing = set()
        self.follow(self.restore_inbox())
        self.assertEqual(list(self.marks.values()), ["created", "cancelled"])
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests[-2:]], ["cancelled"] * 2)

    def test_both_with_a_rebuilt_inbox(self):
        self.site("order = all")
        self.arrive("before")
        backup = dict(self.marks)
        self.arrive("after")
        start = self.restore_inbox(rebuilt=True)
        self.marks = backup
        self.follow(guides.blocks("backup", "Your application's database was restored")[1] + start)
        self.assertEqual(list(self.marks.values()), ["before", "after"])
        tokens = [int(request.headers["Fencing-Token"]) for request in self.app.requests]
        self.assertEqual(tokens, sorted(set(tokens)))
