"""The commands that restore hookonce's database, typed into one shell on a server whose site forwards to a route.
Guarantee 1: afterwards, each acknowledged event is in the inbox, or was counted for the user. The backups go on."""
import concurrent.futures
import json
import re
import threading
import time
import unittest

import first_hour
import guides
import hook
import private_server
import walkthrough

RESTORE = "Restore hookonce's database"
# Stripe's API, whose list of events is a file, and a route, which notes the id of each event that it gets.
SERVER = """
import http.server, json
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        with open("forwarded", "a") as file:
            print(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"], file=file)
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", 3001), Handler).serve_forever()
"""
SETUP = "hookonce setup --yes --start --endpoint billing --path %s --secret file:secret" % first_hour.PATH


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class Recipe(unittest.TestCase):
    options, forward = "", " --forward http://127.0.0.1:3001/route"

    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.events, self.acknowledged = {}, []
        self.host.run("make -s -C hookonce install; useradd shop; echo %s >secret; mkdir -p /var/api/v1; touch /var/api/forwarded" % hook.SECRET)
        self.host.path("/var/api/server.py").write_text(SERVER)
        self.host.run("cd /var/api; setsid python3 server.py >/dev/null 2>&1 &")
        self.host.run(SETUP + self.forward + self.options)
        self.host.run(guides.blocks("production", "Add an API key")[0] + "echo rk_live_1 >/etc/hookonce.billing.key")
        with self.host.path("/etc/hookonce.conf").open("a") as conf:
            conf.write(guides.blocks("production", "Add an API key")[1] + "api = http://127.0.0.1:3001\n")
        self.host.run("service hookonce reload")
        hook.wait_for(lambda: "server.py" in self.host.run("curl -s http://127.0.0.1:3001/", code=None), 60, "the route")
        self.shell = walkthrough.Terminal(self.host.command("cd /; exec bash"))
        self.addCleanup(self.shell.close)
        self.assertTrue(self.deliver("evt_dumped"))
        self.await_forwards()
        self.host.run(guides.blocks("production", "Back up the database")[0])
        self.assertTrue(self.deliver("evt_after"))
        self.await_forwards()

    def deliver(self, name):
        self.events[name] = {**json.loads(hook.event(name, "customer.created", {"id": "cus_1"})), "object": "event", "created": int(time.time())}
        body = json.dumps(self.events[name]).encode()
        status, _ = self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "--data-binary", body)
        if status == 200:
            self.acknowledged.append(name)
        return status == 200

    def forwarded(self):
        return self.host.path("/var/api/forwarded").read_text().split()

    def await_forwards(self):
        def is_done():
            self.host.run("hookonce worker --drain; hookonce dispatch --drain", code=None)
            return set(self.acknowledged) <= set(self.forwarded()) and not json.loads(self.host.run("hookonce forward list --json 2>/dev/null"))
        if self.forward:
            hook.wait_for(is_done, 120, "the forwards")

    def stored(self):
        """The worker replays the spool."""
        self.host.run("hookonce worker --drain", code=None)
        return {json.loads(line)["event_id"] for line in self.host.run("hookonce export 2>/dev/null").splitlines()}

    def type(self, commands, may_fail=False):
        succeeded, printed = self.shell.type(commands + "test $? = 0\n")
        self.assertTrue(succeeded or may_fail, commands + printed)
        return printed

    def replace_database(self):
        """Steps 1 to 3."""
        choose, restore, rename, *_ = guides.blocks("backup", RESTORE)
        self.assertRegex(self.type(choose), r"latest.dump -> \d{4}-")
        self.type(restore)
        hook.wait_for(lambda: "ERROR" not in self.type(rename, may_fail=True), 120, "the renaming")

    def fetch(self, names):
        """Step 4, with a provider that lists these events."""
        self.host.path("/var/api/v1/events").write_text(json.dumps({"has_more": False, "data": [self.events[name] for name in reversed(names)]}))
        self.type(guides.blocks("backup", RESTORE)[3].replace("'2026-12-26 02:50Z'", "1h"))

    def count(self):
        """Step 5."""
        printed = self.type(guides.blocks("backup", RESTORE)[4])
        names = re.findall(r"\| billing +\| (\w+) +\| f", printed)
        self.assertRegex(printed, r"\(%d rows?\)" % len(names))
        return names

    def send_from_the_old_database(self, names):
        *copy, send = guides.blocks("backup", "Recover events without reconcile")[0].splitlines(keepends=True)
        self.type("".join(copy))
        for name in names:
            self.type(send.replace("evt_7", name).replace("https://example.org", "http://127.0.0.1"))

    def finish(self):
        """Step 6. Until then, the restored database has sent nothing."""
        before = self.forwarded()
        self.host.run("hookonce worker --drain" + "; hookonce dispatch --drain" * bool(self.forward))
        self.assertEqual(self.forwarded(), before)
        self.type(guides.blocks("backup", RESTORE)[-1])
        self.assertTrue(self.deliver("evt_later"))
        self.await_forwards()
        self.assertLessEqual(set(self.acknowledged), self.stored())
        self.assertEqual(self.forwarded().count("evt_dumped"), 1 if self.forward else 0)
        dump = self.host.run("hookonce backup run; hookonce backup verify; pg_restore -f - /var/backups/hookonce/latest.dump")
        self.assertEqual([name for name in self.acknowledged if name + "\t" not in dump], [])
        self.assertNotRegex(self.host.run("hookonce causes", code=None), "backup_failing|schema_unusable|paused")
        self.host.run("hookonce purge")

    def drop(self):
        self.host.run("cd /; sudo -u postgres dropdb --force billing")

    def test_dropped(self):
        self.drop()
        self.assertTrue(self.deliver("evt_spooled"))
        self.assertRegex(self.host.run("hookonce causes", code=None), "restore it: hookonce backup .* Otherwise create the database")
        guide, = re.findall(r"follow (\S+)", self.host.run("hookonce backup"))
        self.assertIn("## " + RESTORE, self.host.path(guide).read_text())
        self.replace_database()
        self.fetch(["evt_after"])
        self.finish()

    def test_created_anew(self):
        self.drop()
        self.assertIn("the daily backup has dumps of an earlier one", self.host.run("hookonce setup --yes --endpoint billing"))
        hook.wait_for(lambda: self.deliver("evt_new"), 60, "a delivery")
        hook.wait_for(lambda: "evt_new" in self.stored(), 120, "the event")
        self.assertIn("has lost 1 of the 1 events", self.host.run("hookonce backup run", code=1))
        self.replace_database()
        self.assertEqual(self.count(), ["evt_new"])
        self.fetch(["evt_after", "evt_new"])
        self.assertEqual(self.count(), [])
        self.finish()

    def test_under_traffic(self):
        """A dispatcher runs beside the responder's drain. The provider's list has only the first of the lost events."""
        def traffic():
            for number in range(200):
                if stop.wait(0.05):
                    break
                self.deliver("evt_%d" % number)
        self.host.run("setsid hookonce dispatch >/dev/null 2>&1 &")
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sender = pool.submit(traffic)
            try:
                hook.wait_for(lambda: len(self.acknowledged) > 5, 60, "the traffic")
                self.replace_database()
            finally:
                stop.set()
            sender.result()
        self.fetch(["evt_after"])
        missing = self.count()
        hook.wait_for(lambda: set(self.acknowledged) <= self.stored() | set(missing), 120, "the spool")
        self.assertIn("evt_0", missing)
        self.send_from_the_old_database(missing)
        hook.wait_for(lambda: set(missing) <= self.stored(), 120, "the recovered events")
        self.assertEqual(self.count(), [])
        self.finish()


class WithASchema(Recipe):
    options = " --schema hooks"


class AnotherUser(Recipe):
    options = " --user shop --schema hooks"


class WithoutAForward(Recipe):
    forward = ""
    test_dropped = test_created_anew = None

    def fetch(self, names):
        """reconcile would leave out a type that has no handler."""

    def test_the_user_has_changed_since_the_dump(self):
        self.host.run("hookonce setup --yes --start --user shop")
        self.replace_database()
        self.assertIn("hookonce setup --yes --endpoint NAME, which also lets it purge", self.host.run("hookonce doctor", code=1))
        grant, = re.findall(r"grant the privileges again with `(.*?)`", guides.read("backup"))
        self.type(grant + "\n")
        self.acknowledged.remove("evt_after")
        self.assertEqual(self.count(), ["evt_after"])
        self.finish()
