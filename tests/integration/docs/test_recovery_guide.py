"""Follows the commands of restore.md for a site that forwards to an application with marks."""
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

# The tests' server needs no sudo.
PRELUDE = """sudo() { [ "$1" != -u ] || shift 2; "$@"; }
"""
# The guides' databases. The endpoint and the forward are named billing too.
DATABASE_NAME = r"shop(?=_|'|\"| RENAME)|(?<=-d )billing"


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
        for word, own in (("'2026-12-26 02:50Z'", "1h"), ("replay", "replay --yes"), ("-O shop", ""), ("-U shop", ""), ("shop.dump", "billing.dump")):
            commands = commands.replace(word, own)
        env = hook.environment(HOOKONCE_CONF=self.conf, PGHOST=re.search(r"host=(\S+)", self.db.url)[1], PGUSER="postgres",
                               PATH=hook.BUILD + ":" + os.environ["PATH"])
        run = subprocess.run(["sh", "-eu"], input=PRELUDE + re.sub(DATABASE_NAME, self.db.name, commands), env=env,
                             cwd=self.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(run.returncode, 0, run.stdout)
        return run.stdout

    def write_copy(self, name, url):
        (self.directory / name).touch(0o600)
        (self.directory / name).write_text(pathlib.Path(self.conf).read_text().replace(self.db.url, url))

    def restore_inbox(self, rebuilt=False):
        """Steps 1 to 4 of a restore by hand. Returns the command that resumes."""
        restore, prepare, rename, review, _, resume = guides.blocks("restore", "Restore by hand")
        if rebuilt:
            restore = re.sub(" &&\npg_restore.*", "", restore)
        self.write_copy("new.conf", self.db.url.replace(self.db.name, self.db.name + "_new"))
        self.follow(restore + prepare + rename)
        self.follow("hookonce reconcile billing --since 1h --type order.paid" if rebuilt else self.advised(review))
        self.dispatch()
        return resume

    def advised(self, review):
        return re.search("run (hookonce reconcile .*?),", self.follow(review))[1]

    def test_the_application(self):
        self.site("order = all")
        self.failing = {"retried"}
        self.arrive("before")
        self.arrive("retried")
        self.db.sql("UPDATE outbox SET created_at = created_at - interval '1 day'")
        backup, self.failing = dict(self.marks), set()
        self.cli("outbox", "retry", "--yes")
        self.arrive("after")
        pause, resend, shown, resume = guides.blocks("restore", "Your application's database was restored")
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
        self.dispatch()
        self.assertEqual(list(self.marks.values()), ["created", "cancelled"])
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests[-2:]], ["cancelled"] * 2)

    def test_an_api_key_without_file(self):
        self.site()
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("rk_live_1", "/etc/hookonce.billing.key"))
        self.api.answer = lambda request: 401
        run = self.hookonce("reconcile", "billing", "--since", "1h", code=None)
        self.assertIn("the api_key of billing is a path, which is used as plain text: write file:PATH", run.stderr)

    def test_shared_hosting(self):
        """The control panel has restored the backup, and the configuration is changed in place of a renaming. The tables are in the schema hooks."""
        self.site()
        conf, copy = pathlib.Path(self.conf), hook.Database(migrate=False)
        self.addCleanup(copy.close)
        conf.write_text("schema = hooks\n" + conf.read_text())
        self.cli("migrate", "--second")
        self.arrive("before")
        subprocess.run(["psql", "-Xq", "-o", "/dev/null", copy.url], input=subprocess.check_output(["pg_dump", self.db.url]), check=True)
        self.arrive("listed")
        self.arrive("unlisted")
        del self.listed[0]
        self.write_copy("old.conf", self.db.url)
        self.write_copy("new.conf", copy.url)
        _, prepare, _, review, count, resume = guides.blocks("restore", "Restore by hand")
        self.follow(prepare)
        conf.write_text((self.directory / "new.conf").read_text())
        self.follow(self.advised(review))
        self.assertRegex(self.follow(count), '(?m)^"billing" "unlisted"\n1 missing$')
        self.dispatch()
        self.assertEqual(len(self.app.requests), 3)
        self.follow(resume)
        self.dispatch()
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.app.requests[3:]], ["listed"])
        self.assertEqual(list(self.marks.values()), ["before", "listed", "unlisted"])

    def test_both_with_a_rebuilt_inbox(self):
        self.site("order = all")
        self.arrive("before")
        backup = dict(self.marks)
        self.arrive("after")
        start = self.restore_inbox(rebuilt=True)
        self.marks = backup
        self.follow(guides.blocks("restore", "Your application's database was restored")[1] + start)
        self.dispatch()
        self.assertEqual(list(self.marks.values()), ["before", "after"])
        tokens = [int(request.headers["Fencing-Token"]) for request in self.app.requests]
        self.assertEqual(tokens, sorted(set(tokens)))
