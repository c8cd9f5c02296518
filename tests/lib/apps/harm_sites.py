"""Real PHP and Django sites, each with one habit, for test_no_harm.py. Their code is in tests/data/sites.

A route ignores the method, and checks the provider's "signature" (raising an exception if its headers are missing), a "token" in its
URL, an "event-token" in its query (which differs for each event; without it, the route responds with 200 and does nothing), or
"nothing". It appends the id of each event to the file "runs", or "nothing" for a request without one. It then inserts that
into the table "effects", with once(). The file "fault" has the name of the present fault, and when that ends:

    maintenance, resource-limit   503 or 508 for every URL, with a Retry-After of hours
    rate-limit                    429 for every URL, with a true Retry-After
    redirect, gateway, bot-check  302, 502 or 202 for every URL
    bug, error-page               the route itself responds with 500, or with 200 and PHP's error message
    not-ready                     the route responds with 200 and the text 1, which asks the provider for a retry
    refused                       the server does not run
"""
import collections
import contextlib
import hashlib
import os
import pathlib
import shutil
import sqlite3
import subprocess
import sys
import tempfile

import hook
from receiver import Receiver

SOURCES = pathlib.Path(hook.TESTS, "data/sites")
PHP_LIBRARY = pathlib.Path(hook.BUILD, "sdk/examples/php")
SECRET = "whsec_bGl2ZSBtb2RlJ3Mgc2lnbmluZyBzZWNyZXQ="
TOKEN = "k7Qw2Lr9"
HOST = "shop.example"
FALSE_SUCCESSES = "bot-check", "error-page"
INSIDE_THE_ROUTE = "bug", "error-page", "not-ready"

# url: what follows the port. route: the script's file, or Django's pattern. success_text: what the provider takes as the
# acknowledgement, if it does not go by the status alone.
Habit = collections.namedtuple("Habit", "name fault checks url route success_text", defaults=[""])


def query_of(habit, event_id):
    """What the provider adds to the route's URL."""
    return "token=" + hashlib.md5((TOKEN + event_id).encode()).hexdigest() if habit.checks == "event-token" else ""


class Site:
    def __init__(self, habit, clock):
        self.habit, self.clock, self.port, self.process = habit, clock, hook.free_port(), None
        self.url = "http://127.0.0.1:%d%s" % (self.port, habit.url)
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="site", dir=os.environ.get("TEST_RUN_DIRECTORY")))
        self.env = hook.environment(SITE=str(self.dir), PORT=str(self.port), ROUTE=habit.route, CHECKS=habit.checks, TOKEN=TOKEN,
                                    SECRET=SECRET, HOOKONCE_SECRET=SECRET, SUCCESS_TEXT=habit.success_text, **clock.env)
        self.command = self.install()
        self.sql("CREATE TABLE effects (event_id TEXT)")
        self.sql((PHP_LIBRARY / "webhook_marks.sql").read_text())
        self.reset()

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(self.dir / "site.sqlite", hook.PATIENCE, isolation_level=None)) as db:
            db.execute("PRAGMA synchronous = off")
            return db.execute(statement).fetchall()

    def reset(self):
        self.sql("DELETE FROM effects")
        self.sql("DELETE FROM webhook_marks")
        (self.dir / "runs").write_text("")
        for mail in self.dir.glob("mails/*"):
            mail.unlink()
        self.recover()

    def set_fault(self, text):
        (self.dir / "new").write_text(text)
        (self.dir / "new").replace(self.dir / "fault")

    def fail(self, seconds):
        self.set_fault("%s %d" % (self.habit.fault, self.clock.now() + seconds))
        if self.habit.fault == "refused":
            self.stop()

    def recover(self):
        self.set_fault("")
        if self.process is None:
            self.process = subprocess.Popen(self.command, cwd=self.dir, env=self.env, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            hook.wait_for(self.listens, 60, "the site")

    def listens(self):
        assert self.process.poll() is None, "the site exited; make slow-deps installs its packages"
        return hook.listens(self.port)

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.process = None

    def close(self):
        self.stop()
        shutil.rmtree(self.dir)

    def effects(self):
        return [event_id for event_id, in self.sql("SELECT event_id FROM effects")]

    def runs_without_an_event(self):
        return (self.dir / "runs").read_text().split().count("nothing")

    def mails(self):
        return [line for mail in self.dir.glob("mails/*") for line in mail.read_text().splitlines() if line.startswith("Subject:")]


class Php(Site):
    """PHP's own server passes what follows a script's name to the script, and unknown names to the directory's index.php."""
    habits = (Habit("maintenance", "maintenance", "signature", "/orders.php", "orders.php"),
              Habit("redirect", "redirect", "signature", "/orders.php", "orders.php"),
              Habit("bot-check", "bot-check", "signature", "/orders.php", "orders.php"),
              Habit("error-page", "error-page", "signature", "/orders.php", "orders.php"),
              Habit("rate-limit", "rate-limit", "signature", "/orders.php", "orders.php"),
              Habit("500-on-get", "refused", "signature", "/orders.php", "orders.php"),
              Habit("token-in-query", "gateway", "token", "/deploy.php?token=" + TOKEN, "deploy.php"),
              Habit("fails-with-200", "not-ready", "signature", "/orders.php", "orders.php", success_text="0"),
              Habit("checks-a-token-in-its-query", "gateway", "event-token", "/orders.php", "orders.php"),
              Habit("any-method", "bug", "nothing", "/deploy-%s.php" % TOKEN, "deploy-%s.php" % TOKEN),
              Habit("token-after-script", "gateway", "token", "/deploy.php/%s/production" % TOKEN, "deploy.php"),
              Habit("directory-index", "resource-limit", "nothing", "/%s/index.php" % TOKEN, TOKEN + "/index.php"),
              Habit("any-path", "refused", "nothing", "/", "index.php"))

    def install(self):
        script = self.dir / "www" / self.habit.route
        script.parent.mkdir(parents=True)
        shutil.copy(SOURCES / "route.php", script)
        shutil.copy(PHP_LIBRARY / "once.php", self.dir)
        return ["php", "-d", "display_errors=0", "-S", "127.0.0.1:%d" % self.port, "-t", "www", SOURCES / "front.php"]


class Django(Site):
    habits = (Habit("maintenance", "maintenance", "signature", "/hooks/orders", "hooks/orders"),
              Habit("redirect", "redirect", "signature", "/hooks/orders", "hooks/orders"),
              Habit("bot-check", "bot-check", "signature", "/hooks/orders", "hooks/orders"),
              Habit("rate-limit", "rate-limit", "signature", "/hooks/orders", "hooks/orders"),
              Habit("500-on-get", "refused", "signature", "/hooks/orders", "hooks/orders"),
              Habit("token-in-query", "gateway", "token", "/deploy?token=" + TOKEN, "deploy"),
              Habit("final-slash", "gateway", "nothing", "/hooks/%s/" % TOKEN, "hooks/%s/" % TOKEN))

    def install(self):
        self.env["PYTHONPATH"] = hook.ROOT + "/src/sdk/python"
        return [sys.executable, "-B", SOURCES / "django_site.py"]


class Accounts(Site):
    """A PHP site whose route keeps a customer's account without locks and without once(). It has two habits:

        last write wins    it stores the status that the event has
        read, add, save    it reads the credits, and stores their sum with the event's

    An event with "slower_than" spends up to api_seconds between its read and its write. One with "starts_after" lets the named event
    read first. So two simultaneous events always overlap in the same way, whichever process starts faster."""
    CUSTOMER = "cus_1"

    def __init__(self, api_seconds):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="site", dir=os.environ.get("TEST_RUN_DIRECTORY")))
        self.sql("CREATE TABLE reads (event_id TEXT)")
        self.sql("CREATE TABLE effects (event_id TEXT)")
        self.sql("CREATE TABLE accounts (customer TEXT, status TEXT, credits INTEGER)")
        self.sql("INSERT INTO accounts VALUES ('%s', 'new', 0)" % self.CUSTOMER)
        self.env = hook.environment(API_SECONDS=str(api_seconds))
        self.server = Receiver(self.run_route)
        self.server.probe_answer = lambda request: 405
        self.port, self.url = self.server.server_port, self.server.url + "/stripe"

    def run_route(self, request):
        """Each request gets a process. In PHP's own server, one worker may accept both connections, and then serves them in turn."""
        return 500 if subprocess.run(["php", SOURCES / "accounts.php"], input=request.body, cwd=self.dir, env=self.env).returncode else 200

    def stop(self):
        self.server.close()

    def account(self):
        return self.sql("SELECT status, credits FROM accounts")[0]
