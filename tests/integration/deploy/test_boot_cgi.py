"""make test-boot: under systemd, setup --cgi gives a site without a resident process, which changes to FastCGI and back."""
import os
import shlex
import subprocess
import unittest

import cgi_site
import hook
from container import Container

PACKAGES = "cron php-cli procps iproute2 postgresql libcurl4 libfcgi0ldbl libjson-c5"
APPLICATION = r"""
printf '[Service]\nExecStart=/usr/bin/php -S 127.0.0.1:3000 /var/app/route.php\n[Install]\nWantedBy=multi-user.target\n' |
    sudo tee /etc/systemd/system/app.service
sudo systemctl enable --now app
"""
KILLING_SYSTEMCTL = """#!/bin/sh
if [ "$1" = try-restart ] && [ "$(stat -c %%G /etc/hookonce.conf)" = %s ]; then kill -KILL "$(cat /run/setup.pid)"; exit 1; fi
exec /usr/bin/systemctl "$@"
"""
NEW_DROP_IN = "/etc/systemd/system/hookonce-.service.d/user.conf.setup~"
ACTIVE_UNITS = "sudo systemctl list-units --state=active --plain --no-legend -t service,socket,timer,target 'hookonce*' | cut -d ' ' -f 1"


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Cgi(cgi_site.Checks):
    def start(self, server):
        """Installs the programs of this build, because the other tests compile them."""
        packages = "%s %s" % (server, PACKAGES)
        self.host = Container([packages])
        self.addCleanup(self.host.remove)
        self.host.create()
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "install", "DESTDIR=%s" % self.host.root],
                       check=True, env={**os.environ, "MAKEFLAGS": ""})
        self.host.boot()
        self.host.run("sudo DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends " + packages)
        self.create_application()
        self.host.run(APPLICATION)

    def check_works_as_cgi(self, customer):
        self.check_handler(customer)
        self.await_forwards()
        self.check_dashboard()
        self.check_is_cgi()
        self.assertEqual(self.host.run(ACTIVE_UNITS).split(), ["hookonce-backup.timer"])

    def check_cron_replays_the_spool(self):
        """The reboot ends the responder's own process, which would do that too."""
        self.host.run("echo 'spool = on' | sudo tee -a /etc/hookonce.conf; sudo systemctl stop 'postgresql*'")
        self.deliver("evt_spooled", "spooled")
        self.host.reboot()
        self.await_forwards()

    def check_site(self):
        """Returns the statuses of the deliveries that were refused during the changes."""
        self.assertRegex(self.set_up(), "ok +route")
        self.create_handler()
        self.host.run("sudo hookonce backup enable; sudo hookonce setup --yes --start")
        self.check_cron_replays_the_spool()
        self.host.run("printf '[alerts]\\ncommand = true\\n' | sudo tee -a /etc/hookonce.conf")
        self.check_works_as_cgi("cus_1")
        self.assertIn("evt_cus_1", self.host.run("sudo journalctl -t hookonce"))

        with self.traffic("fastcgi") as refused:
            self.change_to("--fastcgi")
        self.check_handler("cus_2")
        self.await_forwards()
        self.check_dashboard()
        self.check_is_fastcgi()
        self.assertEqual(self.jobs(), {})
        self.assertLessEqual({"hookonce-worker.service", "hookonce-purge.timer"}, set(self.host.run(ACTIVE_UNITS).split()))

        with self.traffic("cgi") as refused_later:
            self.change_to("--cgi")
        self.check_works_as_cgi("cus_3")
        self.host.reboot()
        self.check_works_as_cgi("cus_4")
        return refused + refused_later

    def check_purge_stays_off(self):
        self.host.run("sudo sed -i '/hookonce purge/s/^/#/' " + cgi_site.CRON_FILE)
        self.change_to("--fastcgi")
        self.assertEqual(self.host.run("sudo systemctl is-enabled hookonce-purge.timer", code=1), "masked\n")
        self.host.run("sudo rm " + cgi_site.CRON_FILE)
        self.assertIn("nothing is purged", self.change_to("--cgi"))
        self.assertEqual(set(self.jobs()), {"worker", "alerts", "status"})

    def test_lighttpd(self):
        self.start("lighttpd")
        self.assertEqual(self.check_site(), [])
        self.check_purge_stays_off()

    def interrupt(self, option, user):
        """Kills a change after it has given the files to the user, and before it restarts the responders."""
        self.host.run("mkdir -p tools; printf %%s %s >tools/systemctl; chmod +x tools/systemctl" % shlex.quote(KILLING_SYSTEMCTL % user))
        self.host.run("sudo env PATH=$PWD/tools:/usr/sbin:$PATH sh -c 'echo $$ >/run/setup.pid; exec hookonce setup --yes --start %s' || exit $?" % option,
                      code=137)

    def check_has_become_fastcgi(self, event):
        self.change_to("--fastcgi")
        self.assertEqual(set(self.host.run("ps -C hookonce.fcgi -o user=").split()), {"hookonce"})
        self.deliver(event)
        self.await_forwards()
        self.check_is_fastcgi()

    def test_an_interrupted_change_is_finished_by_repeating_it(self):
        self.start("lighttpd")
        self.set_up(cgi=False)
        self.host.run("sudo hookonce backup enable")
        self.interrupt("--cgi", "www-data")
        self.change_to("--cgi")
        self.assertEqual(self.host.run(ACTIVE_UNITS).split(), ["hookonce-backup.timer"])

        self.host.run("sudo mkdir " + NEW_DROP_IN)
        self.assertIn("user.conf cannot be written", self.host.run("! sudo hookonce setup --yes --start --fastcgi"))
        self.host.run("sudo rmdir " + NEW_DROP_IN)
        self.check_has_become_fastcgi("evt_1")

        self.change_to("--cgi")
        self.interrupt("--fastcgi", "hookonce")
        self.check_has_become_fastcgi("evt_2")

    def test_apache(self):
        """Its reload restarts the process that starts CGI programs."""
        self.start("apache2")
        self.assertLessEqual(set(self.check_site()), {503})
