"""make test-boot: the server bundle on Debian 11, and behind each web server in Red Hat's layout.
The guide's three commands give a forward and the dashboard, which survive a reboot and an upgrade. Removal leaves the site working."""
import concurrent.futures
import glob
import os
import re
import shlex
import shutil
import subprocess
import threading
import unittest

import first_hour
import guides
import hook
import red_hat
from container import Container

ARCH = os.uname().machine
# A site, and an application that notes the id of each event that it gets.
SITE = r"""
echo site >/var/www/html/index.html
echo '<?php file_put_contents("/srv/events", json_decode(file_get_contents("php://input"))->id . "\n", FILE_APPEND);' >/srv/route.php
printf '[Service]\nExecStart=/usr/bin/php -S 127.0.0.1:3000 /srv/route.php\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/app.service
touch /srv/events; systemctl enable --now app
"""
# The line that a user adds when setup asks for it, and the file that gets it.
INCLUDES = {"nginx": ("include snippets/hookonce*.conf;", "/etc/nginx/default.d/hookonce.conf"),
            "lighttpd": ('include "/etc/lighttpd/conf.d/hookonce*.conf"', "/etc/lighttpd/lighttpd.conf")}


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Bundle(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "server", "ARCHS=" + ARCH], check=True,
                       env={**os.environ, "MAKEFLAGS": ""})
        cls.bundle, = glob.glob("%s-dist/hookonce-server-*-%s.tar.gz" % (hook.BUILD, ARCH))
        cls.version = os.path.basename(cls.bundle).split("-")[2]

    def as_root(self, script, *args, code=0):
        return self.host.run("cd /; sudo sh -ec %s sh %s" % (shlex.quote(script), " ".join(args)), code)

    def start(self, release, package, layout=""):
        packages = "postgresql php-cli procps " + package  # lighttpd's unit reloads it with the program kill
        self.host, self.sent = Container([packages], release), []
        self.addCleanup(self.host.remove)
        self.host.create()
        self.host.boot()
        self.as_root("DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends " + packages)
        self.as_root(layout + SITE, package)
        shutil.copy(self.bundle, self.host.root / "home/me")

    def install(self):
        self.host.run(guides.blocks("install", "From the server bundle")[0].replace("VERSION", self.version).replace("x86_64", ARCH))

    def set_up(self, include=None):
        said = self.host.run("echo %s >secret\n%s" % (hook.SECRET, guides.blocks("install", "Set up an endpoint")[0]), code=1 if include else 0)
        self.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()
        if include:
            self.assertIn(include[0], said)
            self.as_root("echo %s >>%s" % (shlex.quote(include[0]), include[1]))
            self.host.run("sudo hookonce setup --yes --start")

    def deliver(self):
        event = "evt_%d" % len(self.sent)
        body = hook.event(event, "customer.created", {"id": "cus_1"})
        status, response = self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "-H", "Content-Type: application/json",
                                          "--data-binary", body)
        self.assertEqual(status, 200, response)
        self.sent.append(event)

    def check_works(self, group):
        """Every event so far has reached the application once."""
        self.deliver()
        hook.wait_for(lambda: set(self.sent) <= set(self.host.run("cat /srv/events").split()), 120, "the forwards")
        self.assertCountEqual(self.host.run("cat /srv/events").split(), self.sent)
        self.assertEqual(self.host.curl("/hookonce/dashboard/events")[0], 401)
        self.assertIn(self.sent[-1], self.host.curl("/hookonce/dashboard/events", "-u", self.login)[1])
        self.assertEqual(self.host.curl("/"), (200, "site\n"))
        self.assertEqual(self.as_root("stat -c %G /run/hookonce/*.sock /etc/hookonce.users").split(), [group] * 3)
        hook.wait_for(lambda: "responder_down" not in self.host.run("sudo hookonce doctor", code=None), 60, "a heartbeat")
        self.host.run("sudo hookonce doctor")

    def upgrade_under_traffic(self):
        """The installed release has a page that the new one lacks, and a package that an application's build may name."""
        page, package = "share/doc/hookonce/db/gone.sql", "share/hookonce/sdk/hookonce-1.0.0.tgz"
        self.as_root('cd /usr/local; for file; do touch $file; echo "644 $file" >>lib/hookonce/manifest; done', page, package)
        done = threading.Event()

        def send():
            while not done.wait(0.05) and len(self.sent) < 2000:
                self.deliver()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            before, traffic = len(self.sent), pool.submit(send)
            try:
                hook.wait_for(lambda: len(self.sent) > before or traffic.done(), 60, "the traffic")
                self.install()
                self.host.run("".join(guides.blocks("upgrading", "From source")[1:]))
            finally:
                done.set()
            traffic.result()
        self.assertEqual([(self.host.root / "usr/local" / path).exists() for path in (page, package)], [False, True])

    def remove(self, disconnect, unit):
        _, services, _, data = guides.blocks("install", "Uninstall")
        self.as_root("%s; systemctl restart %s" % (disconnect, unit))
        self.host.run(services.replace("make uninstall", "/usr/local/lib/hookonce/install --remove") + data)
        self.host.reboot()
        self.assertEqual([self.host.curl("/"), self.host.curl(first_hour.PATH)[0]], [(200, "site\n"), 404])
        self.assertEqual(self.as_root("find /etc /usr /var/lib -name '*hookonce*' -not -path '/var/lib/systemd/*' -not -path '/var/lib/apache2/*'"), "")

    def check_life(self, group, include=None):
        self.install()
        self.set_up(include)
        self.check_works(group)
        self.upgrade_under_traffic()
        self.check_works(group)
        self.host.reboot()
        self.check_works(group)

    def check_bad_bundles(self):
        """Neither changes the installation."""
        files = "sudo find /usr/local -printf '%i %p\\n' | sort"
        before, top = self.host.run(files), "hookonce-server-" + self.version
        self.assertIn("a bundle for " + ARCH, self.host.run("echo exit 1 >%s/files/bin/hookonce; sudo sh %s/install" % (top, top), code=1))
        self.assertIn("lacks bin/hookonce", self.host.run("rm %s/files/bin/hookonce; sudo sh %s/install" % (top, top), code=1))
        self.assertEqual(self.host.run(files), before)

    def check_another_group(self):
        """setup follows the web server's group, but an administrator's drop-in wins. A group that does not exist fails setup and doctor."""
        self.as_root("groupadd web; sed -i 's/GROUP=www-data/GROUP=web/' /etc/apache2/envvars; systemctl restart apache2")
        self.assertIn("the sockets' group to web", self.host.run("sudo hookonce setup --yes --start"))
        self.check_works("web")
        self.host.run(guides.blocks("servers", "The web server's group")[0].replace("nobody", "missing"), code=None)
        for command in "setup --yes --start", "doctor":
            said = self.host.run("sudo hookonce " + command, code=1)
            self.assertIn("hookonce-fcgi.socket has failed", said)
            self.assertNotRegex(said, "(?m)^started")
        self.as_root("rm /etc/systemd/system/hookonce-.socket.d/override.conf")
        self.host.run("sudo hookonce setup --yes --start")
        self.check_works("web")

    def check_choices_stay(self):
        """setup --start leaves a masked dashboard off, and the services with their user."""
        self.as_root("systemctl mask --now hookonce-page.socket; a2disconf hookonce-page; hookonce setup --yes --start; systemctl unmask hookonce-page.socket")
        self.assertIn("the services run as hookonce", self.as_root("chown me: /etc/hookonce.conf; hookonce setup --yes --start", code=1))
        self.assertEqual(self.as_root("chown root:hookonce /etc/hookonce.conf; systemctl show -p User hookonce-worker"), "User=hookonce\n")

    def check_moving_back(self):
        """--user hookonce replaces the drop-in that an earlier setup has written for another user."""
        self.as_root("printf '[Service]\\nUser=me\\n' | install -D -m 644 /dev/stdin /etc/systemd/system/hookonce-.service.d/user.conf")
        self.as_root("hookonce setup --yes --start --user hookonce")
        self.assertEqual(self.as_root("systemctl daemon-reload; systemctl show -p User hookonce-worker"), "User=hookonce\n")

    def test_debian_11(self):
        self.start("bullseye", "apache2")
        self.check_life("www-data")
        self.check_bad_bundles()
        self.check_another_group()
        self.check_choices_stay()
        self.check_moving_back()
        self.remove("a2disconf hookonce hookonce-page", "apache2")

    def test_red_hat_apache(self):
        self.start("bookworm", "apache2", red_hat.APACHE)
        self.check_life("apache")
        self.assertNotIn("AH00082", self.as_root("cat /var/log/httpd/error_log"))  # an unknown filter: mod_buffer is not loaded
        self.remove("rm /etc/httpd/conf.d/*-hookonce*.conf", "httpd")

    def test_red_hat_nginx(self):
        """This server's PostgreSQL also asks every other user, root too, for a password."""
        self.start("bookworm", "nginx", red_hat.NGINX)
        self.as_root(r"printf 'local all postgres,hookonce peer\nlocal all all md5\n' >/etc/postgresql/15/main/pg_hba.conf; systemctl reload postgresql")
        self.check_life("nginx", INCLUDES["nginx"])
        self.assertIn(self.sent[-1], self.host.run("sudo hookonce list"))
        self.remove("rm " + INCLUDES["nginx"][1], "nginx")

    def test_red_hat_lighttpd(self):
        self.start("bookworm", "lighttpd", red_hat.LIGHTTPD)
        self.check_life("lighttpd", INCLUDES["lighttpd"])
        self.remove("sed -i /hookonce/d " + INCLUDES["lighttpd"][1], "lighttpd")
