"""make test-boot: under systemd, setup --start --user moves running services to another user and back, and loses nothing."""
import os
import re
import subprocess
import unittest

import first_hour
import guides
import hook
import site_with_route
from container import Container

USERS = "ps -e -o user:32=,comm= | awk '$2 ~ /^hookonce/ { print $1 }' | sort -u"
FILES = "/etc/hookonce.* /var/lib/hookonce /var/log/hookonce"


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Move(site_with_route.Checks):
    def start(self):
        """Installs the programs of this build, because the other tests compile them."""
        needs = "postgresql procps libcurl4 libfcgi0ldbl libjson-c5"
        self.host = Container(["%s %s" % (site_with_route.PACKAGES, needs)])
        self.addCleanup(self.host.remove)
        self.host.create()
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "install", "DESTDIR=%s" % self.host.root],
                       check=True, env={**os.environ, "MAKEFLAGS": ""})
        self.host.boot()
        self.create_site(needs)
        said = self.host.run("echo %s >secret\n%s" % (hook.SECRET, guides.blocks("install", "Set up an endpoint")[0]))
        self.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()

    def move(self, old, new):
        said = self.host.run(guides.blocks("servers", "Move to another user")[0].replace("webhooks", new))
        self.assertIn("the services' user from %s to %s" % (old, new), said)
        self.assertNotRegex(said, "warning|chgrp")
        self.assertEqual(self.host.run(USERS).split(), [new])
        self.assertEqual(self.host.run("sudo find {0} -user {1} -o -group {1} ! -name hookonce.users".format(FILES, old)), "")
        self.assertEqual(self.host.run("stat -c %U:%G /etc/hookonce.users /etc/hookonce.conf").split(), [new + ":www-data", "root:" + new])
        self.check_works()

    def test_to_another_user_and_back(self):
        self.start()
        self.check_works()
        self.host.run("sudo systemctl start hookonce-fcgi@3")
        self.move("hookonce", "webhooks")
        self.host.run("sudo systemctl is-active hookonce-fcgi@3")

        processes = self.host.run("pidof hookonce.fcgi")
        self.host.run("sudo hookonce setup --yes --start --user webhooks; sudo hookonce setup --yes --start")
        self.assertEqual(self.host.run("pidof hookonce.fcgi"), processes)
        self.host.reboot()
        self.check_works()
        self.assertEqual(self.host.run(USERS).split(), ["webhooks"])

        self.move("webhooks", "hookonce")
        self.move("hookonce", "www-data")
        self.move("www-data", "hookonce")
        self.host.reboot()
        self.check_works()
        self.assertEqual(self.host.run(USERS).split(), ["hookonce"])
