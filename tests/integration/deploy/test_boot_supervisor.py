"""make test-boot: on a server with lighttpd and runit, twelve commands from the guides give a stored payment, a forward and the dashboard,
which survive a reboot. runit may run under systemd, or be the server's init. The same run scripts work under daemontools and s6."""
import os
import re
import subprocess
import unittest

import first_hour
import guides
import hook
import site_with_route
from container import Container, RunitContainer

RECIPE = "servers", "Run under your own supervisor"
PAYMENT = "sudo hookonce trigger --id evt_paid stripe invoice.paid\n"
# Each process's user, name and command.
PROCESSES = "ps -e -o user=,comm=,args= | awk '$2 ~ /^hookonce/ { print $1, $2, $4 }' | sort -u"
PARTS = ["hookonce hookonce dispatch", "hookonce hookonce worker", "hookonce hookonce-page.c", "hookonce hookonce.fcgi"]


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Runit(site_with_route.Checks):
    def start(self, kind, *downloads):
        self.host = kind(["git make %s %s" % (site_with_route.PACKAGES, os.environ["BOOT_PACKAGES"]),
                          "--install-recommends spawn-fcgi multiwatch cron", *downloads])
        self.addCleanup(self.host.remove)
        self.host.create()
        self.host.boot()

    def install(self):
        """Returns the commands."""
        subprocess.run(["git", "clone", "-q", "--bare", "--single-branch", "file://" + hook.ROOT, self.host.root / "srv/hookonce.git"], check=True)
        commands = guides.blocks("install", "From source")[0]
        self.host.run("sudo chown -R me /srv/hookonce.git; git clone file:///srv/hookonce.git; cd hookonce\n" + commands)
        return commands

    def await_parts(self, parts):
        hook.wait_for(lambda: [line.strip() for line in self.host.run(PROCESSES).splitlines()] == parts, 120, "the services")

    def follow_the_guides(self):
        installation, recipe = self.install(), guides.blocks(*RECIPE)[0]
        self.assertLessEqual(len(re.findall(r"\n|&&|;", installation + recipe + PAYMENT)), 12)
        said = self.host.run("echo %s >secret\n%s" % (hook.SECRET, recipe))
        self.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()
        self.assertNotRegex(said, r"--start|hookonce\.target|dispatcher:")
        self.await_parts(PARTS)
        hook.wait_for(lambda: self.host.curl(first_hour.PATH)[0] == 405, 60, "lighttpd to find the socket")
        self.assertIn("200 ", self.host.run(PAYMENT))
        self.sent.append("evt_paid")
        self.check_works()

    def check_start_is_refused(self):
        """Also for a supervisor with scripts of its own, which only the sockets show."""
        sockets = "sudo stat -c %i /run/hookonce/hookonce.sock /run/hookonce/page.sock"
        before = self.host.run(sockets)
        self.host.run("sudo mv /etc/sv/hookonce-responder/run /etc/sv/hookonce-responder/mine\n"
                      "printf '[endpoint code]\\npath = /code\\nprovider = github\\nsecret = x\\n' | sudo tee -a /etc/hookonce.conf")
        self.assertIn("/run/hookonce/hookonce.sock is in use", self.host.run("sudo hookonce setup --yes --start", code=2))
        said = self.host.run("sudo hookonce doctor", code=1)
        self.assertNotIn("--start", said)
        self.host.run("sudo mv /etc/sv/hookonce-responder/mine /etc/sv/hookonce-responder/run")
        steps = self.host.run(re.search("run (sudo hookonce setup .*?), and follow", said)[1])
        self.host.run("\n".join(re.findall(r"(?m)^   (sudo .*)", steps)))
        hook.wait_for(lambda: self.host.curl("/code")[0] == 405, 60, "the new endpoint")
        self.assertEqual(self.host.run(sockets), before)
        self.assertEqual(self.host.run("sudo systemctl is-enabled hookonce.target", code=1), "disabled\n")

    def check_stopped_dashboard(self):
        """spawn-fcgi leaves its socket behind."""
        self.host.run("sudo sv -w 90 stop /etc/sv/hookonce-dashboard")
        self.assertIn("page.sock, on which nothing listens: have your supervisor start it", self.host.run("sudo hookonce doctor", code=1))
        self.host.run("sudo sv -w 90 start /etc/sv/hookonce-dashboard")
        hook.wait_for(lambda: self.host.curl("/hooks/", "-u", self.login)[0] == 200, 60, "the dashboard")

    def check_move(self):
        commands = guides.blocks("servers", "Move to another user")[1]
        for user in "webhooks", "hookonce":
            self.host.run(commands.replace("webhooks", user))
            self.await_parts([part.replace("hookonce", user, 1) for part in PARTS])
            hook.wait_for(lambda: [self.host.curl(path, "-u", self.login)[0] for path in (first_hour.PATH, "/hooks/")] == [405, 200], 60, "lighttpd")
            self.check_works()

    def check_reload(self):
        """Every process is replaced, and no delivery is refused meanwhile."""
        def processes():
            return set(self.host.run("pidof hookonce hookonce.fcgi hookonce-page.cgi", code=None).split())
        old = processes()
        self.host.run(re.search("`(sudo sv reload .*?)`", guides.read("servers"))[1])
        hook.wait_for(lambda: self.deliver() and not processes() & old, 120, "the new processes")
        self.await_parts(PARTS)
        self.check_works()

    def check_periodic_work(self):
        """Cron runs the alerts and the purge, here every minute."""
        self.host.run("printf '[alerts]\\ncommand = true\\n' | sudo tee -a /etc/hookonce.conf; sudo sed -i 's/^17 3 /* * /' /etc/cron.d/hookonce")
        self.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                 " SELECT 'stripe', 'billing', 'evt_old', 'a', '{\"old\": 1}', t, t, 'ignored' FROM (SELECT now() - interval '40 days') AS old (t)")
        hook.wait_for(lambda: self.sql("SELECT count(*) FROM webhook_inbox WHERE payload ? 'old'") == "0", 180, "the purge")
        hook.wait_for(lambda: re.search("ok +alerts +last run", self.host.run("sudo hookonce doctor", code=None)), 180, "the alerts")

    def check_other_supervisors(self):
        self.host.run("sudo systemctl disable --now runit; sudo apt-get install -y --no-install-recommends daemontools s6")
        for scanner in "svscan", "s6-svscan":
            self.await_parts([])
            self.host.run("sudo cp -r /usr/local/share/hookonce/sv /srv/{0}; sudo systemd-run --unit {0} {0} /srv/{0}".format(scanner))
            self.await_parts(PARTS)
            hook.wait_for(lambda: [self.host.curl(path, "-u", self.login)[0] for path in (first_hour.PATH, "/hooks/")] == [405, 200], 60, "lighttpd")
            self.check_works()
            self.assertIn(self.sent[-1], self.host.run("sudo journalctl -u " + scanner))
            self.host.run("sudo systemctl stop " + scanner)

    def test_runit_and_lighttpd(self):
        self.start(Container, "runit-run", "daemontools s6")
        self.create_site("git make runit-run")
        self.follow_the_guides()
        self.check_start_is_refused()
        self.check_reload()
        self.check_stopped_dashboard()
        self.check_move()
        self.host.reboot()
        self.await_parts(PARTS)
        self.check_works()
        self.check_periodic_work()
        self.assertIn(self.sent[-1], self.host.run("sudo journalctl -b -t hookonce"))
        self.check_other_supervisors()

    def test_runit_as_init(self):
        """The recipe must not replace the init's package. Here make deps installs cron, and leaves it disabled."""
        self.start(RunitContainer)
        self.create_site("git make", site_with_route.UNDER_RUNIT)
        self.follow_the_guides()
        self.host.run("pgrep -x cron; test -x /sbin/init")
        self.host.reboot()
        self.await_parts(PARTS)
        self.check_works()
        self.check_periodic_work()
