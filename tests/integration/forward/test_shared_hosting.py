"""Forwarding without a daemon: plain CGI behind Apache, the PHP example, and least-privilege roles."""
import concurrent.futures
import os
import re
import shutil
import subprocess
import unittest

import example_apps
import hook
import servers

CONF = "/home/me/private/hookonce.conf"
NAMES = ["cs_%02d" % n for n in range(20)]  # more than one batch
PATH = "/pay/stripe"


@hook.slow
@unittest.skipIf(os.getuid() != 0, "Apache needs root")
class SharedHosting(hook.Case):
    def host(self, top=""):
        (own_env, own), (app_env, app) = self.role(), self.role()
        self.grant(own)
        hook.psql(self.db.url, "\\set app %s\n%s%s GRANT INSERT ON orders TO :app" % (app, hook.include("db/roles.sql"), example_apps.TABLE))
        self.example = example_apps.Application(example_apps.php, app_env["DATABASE_URL"])
        self.addCleanup(self.example.kill)
        self.via = self.web = web = servers.shared_host("cgi")
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        web.configure(self.db, CONF)
        with open(web.path(CONF)) as f:
            text = f.read().replace(self.db.url, own_env["DATABASE_URL"])
        web.write(CONF, top + text + example_apps.configuration(self.example.url), 0o640, web.group)
        shutil.copy(hook.OPERATOR, web.path("/home/me"))
        shutil.chown(web.path("/home/me"), "www-data")
        web.start()

    def cron(self):
        (line,) = re.findall(r"(?m)^\* \* \* \* \* +(hookonce worker .*)", self.web.shipped("crontab.example"))
        home = self.web.path("/home/me")
        subprocess.run(line, shell=True, check=True, cwd=home, user="www-data", group="www-data", timeout=hook.PATIENCE,
                       env={"HOME": home, "PATH": home + ":/usr/bin:/bin", "HOOKONCE_CONF": self.web.path(CONF)})

    def delivered(self):
        return self.db.count("outbox", "published_at IS NOT NULL")

    def test_cron(self):
        """The application is down during the first run."""
        self.host()
        for name in NAMES:
            self.deliver(example_apps.checkout(name), "accepted", path=PATH)
        self.example.kill()
        self.cron()
        self.assertEqual(self.delivered(), 0)
        self.example.start()
        for name in NAMES[:3]:
            self.deliver(example_apps.checkout(name), "duplicate", path=PATH)
        self.db.set_deliveries("available_at = now()", "attempts > 0")  # a minute later
        self.cron()
        self.assertEqual((example_apps.orders(self.db), self.delivered()), (NAMES, len(NAMES)))

    def test_drain(self):
        """The provider gets its response while the application is blocked."""
        self.host("drain = 20s\n")
        with servers.Lock(self.db, "LOCK orders"):
            self.deliver(example_apps.checkout(NAMES[0]), "accepted", path=PATH)
        for name in NAMES[1:]:
            self.deliver(example_apps.checkout(name), "accepted", path=PATH)
        hook.wait_for(lambda: self.delivered() == len(NAMES), what="the forwards")
        self.assertEqual(example_apps.orders(self.db), NAMES)

    def test_concurrent_deliveries(self):
        """More deliveries arrive together than drains may run, and none is left for cron."""
        self.host("drain = 20s\n")
        with concurrent.futures.ThreadPoolExecutor(10) as senders:
            list(senders.map(lambda name: self.deliver(example_apps.checkout(name), "accepted", path=PATH), NAMES))
        hook.wait_for(lambda: self.delivered() == len(NAMES), what="the forwards")
        self.assertEqual(example_apps.orders(self.db), NAMES)
