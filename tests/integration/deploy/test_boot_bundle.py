"""make test-boot: the server bundle on Debian 11, and behind each web server in Red Hat's layout.
The guide's three commands give a forward and the dashboard, which survive a reboot and an upgrade. Removal leaves the site working.
On Debian 11, a reader also goes to production, gets an alert about the backup, and restores it."""
import concurrent.futures
import contextlib
import glob
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import threading
import time
import unittest

import first_hour
import guides
import hook
import red_hat
import walkthrough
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
# HTTPS for localhost, with a certificate that the server trusts.
HTTPS = r"""
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost \
    -keyout /etc/ssl/private/ssl-cert-snakeoil.key -out /etc/ssl/certs/ssl-cert-snakeoil.pem
cat /etc/ssl/certs/ssl-cert-snakeoil.pem >>/etc/ssl/certs/ca-certificates.crt
a2enmod ssl; a2ensite default-ssl; systemctl restart apache2
"""
# Stripe's API, which lists the events of $1.
API = """
mkdir -p /srv/api/v1; echo "$1" >/srv/api/v1/events; systemd-run php -S 127.0.0.1:3001 -t /srv/api
timeout 60 php -r 'while (!@fsockopen("127.0.0.1", 3001)) usleep(100000);'
"""
# The dump gets heartbeats that are a day old, and no later response. Nothing looks at the database meanwhile.
DUMP_OF_YESTERDAY = """
shift_heartbeats() { sudo -u postgres psql billing -c "UPDATE webhook_responders SET seen_at = seen_at + '$1'; DELETE FROM webhook_answers"; }
systemctl stop hookonce-alerts.timer hookonce-alerts.service; systemctl kill -s STOP 'hookonce-fcgi@*'
shift_heartbeats '-1 day'; hookonce backup run; shift_heartbeats '1 day'
systemctl kill -s CONT 'hookonce-fcgi@*'; systemctl start hookonce-alerts.timer
"""
LATEST, BACKUP_STATE = "/var/backups/hookonce/latest.dump", "var/lib/hookonce-backup/state"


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

    @contextlib.contextmanager
    def mail_relay(self):
        """Yields the file that gets the mails."""
        mails = self.host.root / "srv/mails"
        with open(mails, "w") as file, subprocess.Popen(["nsenter", "--target", self.host.init, "--net", sys.executable, "-um", "aiosmtpd", "-n",
                                                        "-l", "127.0.0.1:25"], stdout=file) as relay:
            try:
                self.host.run("timeout 60 bash -c 'until true 3<>/dev/tcp/127.0.0.1/25; do sleep 0.1; done'")
                yield mails
            finally:
                relay.terminate()

    def go_to_production(self):
        self.as_root(HTTPS)
        self.host.run("mkdir hookonce")  # the reader's directory
        with contextlib.closing(first_hour.Reader(self.host, path=first_hour.PATH)) as reader:
            for step in walkthrough.steps("production"):
                reader.follow(step)
        self.assertIn("Permission denied", self.host.run("sudo -u hookonce cat " + LATEST, code=1))

    def age_backup(self, days):
        (self.host.root / BACKUP_STATE).write_text("{0} {0}\n\n".format(int(time.time()) - days * 86400))

    def check_broken_backup(self, mails):
        """An upgrade of PostgreSQL has lost pg_dump. The printed remedy ends the alert."""
        dump = self.as_root("readlink " + LATEST)
        self.as_root("mv /usr/lib/postgresql/13/bin/pg_dump /srv")
        self.age_backup(2)
        self.as_root("systemctl start hookonce-backup", code=1)
        hook.wait_for(lambda: "pg_dump of PostgreSQL 13" in mails.read_text().replace("=\n", ""), 300, "the alert")
        self.assertRegex(mails.read_text(), "(?m)^Subject: .*WARNING.*backup")
        self.assertEqual(self.as_root("readlink " + LATEST), dump)
        remedy, = re.findall(r"(?m)^ +(sudo hookonce backup.*)", self.host.run("sudo hookonce causes", code=None))
        self.host.run("sudo mv /srv/pg_dump /usr/lib/postgresql/13/bin; " + remedy)
        hook.wait_for(lambda: re.search("(?m)^Subject: .*RESOLVED.*backup", mails.read_text()), 300, "the end of the alert")

    def check_restore(self, mails):
        """The database is dropped. Its dump has old heartbeats, and lacks an event. The alert names the command, which prints the other steps."""
        self.as_root(DUMP_OF_YESTERDAY)
        self.check_works("www-data")
        lost = {**json.loads(hook.event(self.sent[-1], "customer.created", {"id": "cus_1"})), "object": "event", "created": int(time.time())}
        self.as_root(API, shlex.quote(json.dumps({"has_more": False, "data": [lost]})))
        self.as_root('echo rk_live_1 | install -m 640 -g hookonce /dev/stdin /etc/hookonce.billing.key; printf "$1" >>/etc/hookonce.conf',
                     shlex.quote("api_key = file:/etc/hookonce.billing.key\napi = http://127.0.0.1:3001\n"))
        self.as_root("sudo -u postgres dropdb --force billing; sed -i '$d' /srv/events")
        self.deliver()
        advice = hook.wait_for(lambda: re.search(r"restore it with (sudo hookonce backup restore)", " ".join(mails.read_text().replace("=\n", "").split())), 600, "the alert")
        report = self.host.run(advice[1] + " --yes")
        self.assertNotIn("responder_down", self.host.run("sudo hookonce causes; sudo systemctl start hookonce-alerts", code=None))
        fetches = ["sudo " + command for command in re.findall(r": run (hookonce reconcile [^,]*)", report)]
        self.host.run("cd /\n" + "\n".join(fetches + re.findall(r"(?m)^     (sudo .*)", report)))
        self.check_works("www-data")
        hook.wait_for(lambda: "RESOLVED database unavailable" in mails.read_text(), 600, "the end of the alert")

    def check_missed_day(self):
        """The timer's dump after the boot has the restored database's newest event, although a drop-in names the services' user."""
        self.as_root("printf '[Service]\\nUser=hookonce\\n' | install -D -m 644 /dev/stdin /etc/systemd/system/hookonce-.service.d/user.conf")
        self.as_root("touch -d yesterday /var/lib/systemd/timers/stamp-hookonce-backup.timer")
        self.age_backup(1)
        self.host.reboot()
        self.assertNotIn("responder_down", self.host.run("sudo hookonce causes", code=None))
        hook.wait_for(lambda: self.sent[-1] in self.as_root("pg_restore -f - " + LATEST), 300, "the timer's dump")
        self.host.run("sudo hookonce backup verify; sudo hookonce backup disable")
        self.assertEqual(self.as_root("systemctl is-enabled hookonce-backup.timer", code=1), "disabled\n")
        self.host.run("sudo hookonce backup enable")

    def test_debian_11_in_production(self):
        self.start("bullseye", "apache2 ca-certificates ssl-cert")
        self.install()
        self.set_up()
        self.check_works("www-data")
        with self.mail_relay() as mails:
            self.go_to_production()
            self.check_broken_backup(mails)
            self.check_restore(mails)
        self.check_missed_day()
        self.remove("a2disconf hookonce hookonce-page", "apache2")
        self.as_root("test -s " + LATEST)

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
