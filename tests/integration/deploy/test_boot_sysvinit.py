"""make test-boot, without systemd: the README's commands forward an event, cron retries a forward after a reboot,
and the manual way works as printed."""
import contextlib
import os
import re
import subprocess
import sys
import unittest

import first_hour
import guides
import hook
from container import SysvinitContainer

LEDGER = "cd /; sudo -u postgres psql -At billing -c 'SELECT count(*) FROM ledger_entries'"
APPLICATION = """
import http.server
class Route(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 3000), Route).serve_forever()
"""


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Boot(unittest.TestCase):
    def start(self, installed=""):
        self.host = SysvinitContainer(["git make spawn-fcgi multiwatch cron inetutils-syslogd %s %s" % (installed, os.environ["BOOT_PACKAGES"])])
        self.addCleanup(self.host.remove)
        self.host.create()
        self.host.boot()
        subprocess.run(["git", "clone", "-q", "--bare", "--single-branch", "file://" + hook.ROOT, self.host.root / "srv/hookonce.git"], check=True)
        self.host.run("sudo chown -R me /srv/hookonce.git; sudo apt-get install -y --no-install-recommends git make %s\n"
                      "git clone file:///srv/hookonce.git" % installed)

    @contextlib.contextmanager
    def application(self):
        with subprocess.Popen(["nsenter", "--target", self.host.init, "--net", sys.executable, "-c", APPLICATION], stdout=subprocess.PIPE, text=True) as app:
            try:
                yield app
            finally:
                app.terminate()

    def await_delivery(self, event_id):
        hook.wait_for(lambda: "delivered" in self.host.run("sleep 1; sudo hookonce show " + event_id, code=None), 300, "the forward of " + event_id)

    def follow_the_readme(self, server):
        """Returns the dashboard's credentials."""
        build, _, setup, trigger, *_ = guides.blocks("README", "Install on a server")
        self.assertLessEqual(len(re.findall(r"\n|&&|;", build + setup + trigger)), 5)
        with self.application(), contextlib.closing(first_hour.Reader(self.host)) as reader:
            said = reader.readme(first_hour.SHOP, hook.SECRET)
            self.host.run("sudo hookonce trigger --id evt_1 stripe invoice.paid")
            self.await_delivery("evt_1")
        self.assertIn("none) [%s]" % server, said)
        self.assertNotIn("none running", said)
        self.host.run(re.search("syslog, which is not running: (.*)", said)[1] + " -y; logger --socket-errors=on test")
        self.assertEqual(self.host.run(LEDGER), "0\n")
        return reader.login

    def check_retry_after_reboot(self, login):
        """Between the reboot and the retry there is no delivery, after which the responder could send the forward."""
        self.host.run("sudo hookonce trigger --id evt_2 stripe checkout.session.completed")
        hook.wait_for(lambda: "Failed to connect" in self.host.run("sudo hookonce show evt_2"), 120, "the failed forward")
        self.host.reboot()
        with self.application() as app:
            self.await_delivery("evt_2")
            app.terminate()
            self.assertEqual(app.stdout.read().count('"cs_evt_2"'), 1)
        self.assertIn("accepted", self.host.run("sudo hookonce trigger --id evt_3 stripe invoice.paid"))
        self.assertEqual(self.host.curl("/hooks/")[0], 401)
        self.assertIn("evt_2", self.host.curl("/hooks/events", "-u", login)[1])

    def check_reload(self):
        """Each reload replaces every process, however often it is repeated, and no request is refused meanwhile."""
        def responders():
            return set(self.host.run("pidof hookonce.fcgi hookonce-page.cgi", code=None).split())
        for _ in range(5):
            old = responders()
            self.host.run("sudo service hookonce reload")
            self.assertEqual(self.host.curl("/webhooks/stripe")[0], 405)
            hook.wait_for(lambda: len(responders() - old) == 10 and not responders() & old, 120, "the new processes")

    def check_doctor(self, *services):
        """It names each fault, and its remedy works."""
        for service in services:
            for fault, message in ("service %s stop", "not running"), ("update-rc.d %s disable", "disabled"):
                self.host.run("sudo " + fault % service)
                remedy = re.search(r"FAILED .* %s is %s.*: (sudo .*)" % (service, message), self.host.run("sudo hookonce doctor", code=1))
                self.host.run(remedy[1])
        hook.wait_for(lambda: "FAILED" not in self.host.run("sudo hookonce doctor", code=None), 120, "the recovery")

    def uninstall(self):
        web_server, _, without_systemd, data = guides.blocks("install", "Uninstall")
        self.host.run("cd hookonce\n" + web_server + without_systemd + data)
        self.assertEqual(self.host.run("sudo find /etc /usr/local /var/lib -name '*hookonce*'; sudo ls /run/hookonce; pidof multiwatch || true"), "")

    def set_up_manually(self):
        """PostgreSQL and cron are as make deps leaves them."""
        self.host.run("for name in postgresql cron; do sudo service $name stop; sudo update-rc.d $name disable; done\n"
                      "cd hookonce; sudo make install\n"
                      "printf '#!/bin/sh\\necho %s >$1\\n' | sudo install /dev/stdin /usr/bin/editor" % hook.SECRET)
        with contextlib.closing(first_hour.Reader(self.host)) as reader:
            reader.section("servers", "Set up manually")
            reader.section("servers", "Run under spawn-fcgi")
        self.host.run("sed '1,/--- hookonce/d' hookonce/httpd-conf/lighttpd-spawn.conf | sudo tee /etc/lighttpd/conf-available/50-hookonce.conf\n"
                      "sudo lighty-enable-mod hookonce")
        self.host.reboot()
        self.assertIn("processed", self.host.run("sudo hookonce trigger stripe invoice.paid"))
        self.assertEqual(self.host.run(LEDGER), "1\n")
        self.assertEqual(self.host.run("sudo service hookonce status"), "hookonce: the responder is running\n")
        hook.wait_for(lambda: re.search("ok +cron", self.host.run("sleep 1; sudo hookonce doctor", code=None)), 300, "cron's first run")

    def test_lighttpd(self):
        self.start()
        self.check_retry_after_reboot(self.follow_the_readme("lighttpd"))
        self.check_reload()
        self.check_doctor("hookonce", "cron", "lighttpd")
        self.uninstall()
        self.set_up_manually()

    def test_apache(self):
        self.start("apache2")
        self.check_retry_after_reboot(self.follow_the_readme("apache"))
        self.check_doctor("apache2")
