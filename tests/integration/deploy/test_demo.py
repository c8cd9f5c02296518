"""make run, in a copy of this folder: what it says, and that nothing of it is left."""
import base64
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

import hook

EVENT, INVOICE = "evt_1FxTstRxrT56hQYFVto6yCMH", "in_1FxTstBKur83NY56MhvazZho"
VARIABLES = ("MAKE", "MFLAGS", "ONCE", "PGBIN")


class Demo(unittest.TestCase):
    def setUp(self):
        """A copy, below a folder that its owner alone may enter; up to date, so nothing is built."""
        self.outer = tempfile.mkdtemp(prefix="hook")
        self.addCleanup(shutil.rmtree, self.outer)
        self.root = os.path.join(self.outer, "copy")
        self.link, self.places = os.path.join(self.root, "var", "demo"), set()
        self.build = os.path.basename(hook.BUILD)
        hook.copy_tree(self.root, self.build, "Makefile", "src", "include", "db", "tests")
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(VARIABLES)}
        self.addCleanup(self.kill)

    def kill(self):
        for pid in self.processes():
            os.kill(pid, signal.SIGKILL)
        for place in self.places:
            shutil.rmtree(place, ignore_errors=True)

    def look(self):
        """Remembers where the demo lives: var/demo is a link where other users have no way to it."""
        if os.path.exists(self.link):
            self.places.add(os.path.realpath(self.link))

    def processes(self):
        """Those whose command line or environment names a place of the demo: pid to command line."""
        self.look()
        found = {}
        for path in glob.glob("/proc/[0-9]*/cmdline"):
            try:
                with open(path, "rb") as f:
                    text = f.read().replace(b"\0", b" ").decode("latin-1")
                with open(path.replace("cmdline", "environ"), encoding="latin-1") as f:
                    variables = f.read()
            except OSError:
                continue
            if any(place + "/" in text + variables for place in self.places):
                found[int(path.split("/")[2])] = text
        return found

    def start(self, *args, **env):
        """make run in a process group of its own, as a terminal has it."""
        return subprocess.Popen(["make", "run", "B=" + self.build, *args], cwd=self.root, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                start_new_session=True, env={**self.env, **env},
                                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))

    def once(self, code=0, **env):
        run = self.start("ONCE=1", **env)
        hook.wait_for(lambda: self.look() or run.poll() is not None, what="the end of make run")
        out, _ = run.communicate()
        self.assertEqual(run.returncode, code, out)
        return out

    def running(self):
        """A demo that waits for Ctrl-C, and what it said so far."""
        run = self.start()
        out = ""
        for line in run.stdout:
            out += line
            if line.startswith("Following the log"):
                self.look()
                return run, out
        self.fail(out)

    def assertClean(self):
        self.assertEqual(self.processes(), {})
        self.assertEqual([place for place in self.places if os.path.exists(place)], [])
        self.assertFalse(os.path.exists(os.path.join(self.root, "var")))

    def assertShown(self, out, *outcomes):
        """The responses to the deliveries, one payment and one order."""
        self.assertEqual(re.findall(r"^    (\d+ \w+):", out, re.M), list(outcomes), out)
        self.assertEqual(len(re.findall(r"^ %s \| payment \| +2000 \| usd +\| %s$" % (INVOICE, EVENT), out, re.M)),
                         1, out)
        self.assertIn("its invoice booked 1 x.\nThe forged event: receipts 0.\n", out)
        self.assertNotIn("infinity", out)
        self.assertIn("The forward is delivered, and applied 1 x. Marks in SQLite: 1.", out)
        self.assertTrue(all(len(line) <= 100 for line in out.splitlines() if "hookonce: ts=" not in line), out)

    FRESH = ("200 processed", "200 duplicate", "400 signature_mismatch", "200 accepted")

    @hook.slow
    def test_once(self):
        """ONCE=1: new, duplicate, refused, one payment; ends with 0; nothing is left. Also
        where everybody may enter, with a taken port, and with a user's settings for another server."""
        os.chmod(self.outer, 0o755)
        with socket.socket() as taken:
            taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                taken.bind(("127.0.0.1", 8080))
                taken.listen()
            except OSError:
                pass  # taken by another
            with open(self.outer + "/.postgresqlrc", "w") as f:
                f.write("15 dropped *\n")
            out = self.once(PGPORT="1", PGHOST="/proc/nowhere", PGOPTIONS="-c no_such_setting=1", PGCONNECT_TIMEOUT="never", HOME=self.outer)
        self.assertShown(out, *self.FRESH)
        self.assertNotIn(":8080/", out)
        self.assertEqual(out.count("hookonce: ts="), 4)
        self.assertRegex(out, "Attempt 1: .* before COMMIT.*\n.*Attempt 2: .* commits, and crashes .*\n.*Attempt 3: finds the mark, .*\n    The forward is delivered")
        self.assertClean()

    @hook.slow
    def test_until_interrupted(self):
        """Runs until Ctrl-C: takes more by the command it shows, PostgreSQL is durable,
        nothing runs as root, a second one is refused; then nothing is left."""
        run, out = self.running()
        self.assertShown(out, *self.FRESH)
        send = re.search(r"send more +(.*\\\n.*)", out)[1]
        sent = subprocess.run(send, shell=True, cwd=self.root, capture_output=True, text=True)
        self.assertEqual((sent.returncode, sent.stdout.count('200 {"outcome":')), (0, 16), sent)
        look = subprocess.run(re.search(r"\n  status +(.*)", out)[1], shell=True, cwd=self.root, capture_output=True)
        self.assertIn(b"last hour", look.stdout)
        name, password, port, path = re.search(r"dashboard +http://(\w+):(\w+)@127.0.0.1:(\d+)(\S+)", out).groups()
        login = {"Authorization": "Basic " + base64.b64encode(("%s:%s" % (name, password)).encode()).decode()}
        self.assertIn(b"with write access", hook.http(int(port), method="GET", path=path + "setup", headers=login).body)
        self.assertEqual(hook.http(int(port), method="GET", path=path).status, 401)
        url = "host=%s/hookonce/postgres user=hookonce dbname=postgres" % os.path.realpath(self.link)
        for name in ("fsync", "synchronous_commit", "full_page_writes"):
            self.assertEqual(hook.psql(url, "SHOW " + name), [("on",)], name)
        servers = {p: t for p, t in self.processes().items() if re.match(r"\S*(postgres -D|lighttpd|cgi|hookonce (worker|dispatch)) ", t)}
        self.assertEqual({os.path.basename(text.split()[0]) for text in servers.values()},
                         {"postgres", "lighttpd", "hookonce.fcgi", "hookonce-page.cgi", "hookonce"})
        for pid, text in servers.items():
            if os.getuid() == 0:
                self.assertNotEqual(os.stat("/proc/%d" % pid).st_uid, 0, text)
        self.assertIn("already running", self.once(2))
        self.assertTrue(run.poll() is None and set(servers) <= set(self.processes()))
        os.killpg(run.pid, signal.SIGINT)
        rest, _ = run.communicate(timeout=30)
        self.assertIn("Stopped, and removed var/demo.", rest)
        self.assertNotIn("Error", rest)  # demo.sh ended with 0; make tells of its own signal alone
        self.assertClean()

    @hook.slow
    def test_after_a_kill(self):
        """Killed with -9, which ends the servers too, and once more before PostgreSQL is made:
        the next run, with a changed binary, works and clears all of it."""
        run, out = self.running()
        servers = self.processes()
        self.assertTrue(any("postgres -D" in text for text in servers.values()), servers)
        os.killpg(run.pid, signal.SIGKILL)
        run.communicate()
        run = self.start()
        hook.wait_for(lambda: any("initdb" in t for t in self.processes().values()), what="initdb")
        os.killpg(run.pid, signal.SIGKILL)
        run.communicate()
        hook.wait_for(lambda: not set(servers) & set(self.processes()), what="the end of the first run's servers")
        for name in ("hookonce.fcgi", "hookonce"):  # a new file in its place, as a build makes it
            path = os.path.join(self.root, self.build, name)
            shutil.copy(path, path + ".new")
            os.rename(path + ".new", path)
        out = self.once()
        self.assertIn("Cleaning up after an earlier run.", out)
        self.assertShown(out, *self.FRESH)
        self.assertClean()

    @hook.slow
    def test_in_a_restarted_container(self):
        """The run that was killed there had the same pid."""
        run = subprocess.run(["sh", "-c", "mkdir -p var/demo; echo $$ >var/demo/pid; exec tests/tools/demo.sh"], cwd=self.root, text=True,
                             env={**self.env, "B": self.build, "ONCE": "1"}, stdin=subprocess.DEVNULL, capture_output=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run)
        self.assertIn("Cleaning up after an earlier run.", run.stdout)

    @hook.slow
    def test_database_url(self):
        """DATABASE_URL: that database, no cluster; the rows stay, and a second run tells the
        truth about them. A wrong one ends with a sentence, and no server is left."""
        db = hook.Database(migrate=False)
        self.addCleanup(db.close)
        self.assertShown(self.once(DATABASE_URL=db.url), *self.FRESH)
        self.assertClean()
        out = self.once(DATABASE_URL=db.url)
        self.assertShown(out, "200 duplicate", *self.FRESH[1:3], "200 duplicate")
        self.assertNotIn("cluster", out)
        self.assertClean()
        self.assertEqual(db.sql("SELECT event_id, outcome, deliveries FROM webhook_inbox ORDER BY received_at"), [(EVENT, "processed", "4"), ("evt_1FxTstOrder", "ignored", "2")])
        self.assertEqual(db.count("ledger_entries"), 1)
        db.sql("UPDATE outbox SET source_event_id = 'evt_real'")
        self.assertIn("outbox is in use", self.once(DATABASE_URL=db.url))
        out = self.once(2, DATABASE_URL="host=/proc/nowhere dbname=none")
        self.assertIn("the tables could not be created", out)
        self.assertEqual(self.processes(), {})
