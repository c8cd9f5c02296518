"""make test-boot: on a clean Debian 13, the guides work in sequence and print what they show,
and setup gives a system that survives a reboot and leaves the other sites alone."""
import concurrent.futures
import contextlib
import functools
import glob
import hashlib
import hmac
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import threading
import time
import unittest

import first_hour
import guides
import hook
import releases
from container import Container

GUIDE_PACKAGES = "php-cli php-sqlite3 sqlite3 caddy ca-certificates"
ANSWERS = (("Provider", ""), ("URL path", ""), ("Web server", ""), ("Database", ""), ("secret", hook.SECRET))
PACKAGE_NEEDS = "--install-recommends postgresql procps libcurl4 libfcgi0ldbl libjson-c5 "
# blog.test serves files, and app.test is a proxy for an application. Both have webhook routes.
TWO_SITES = r"""
mkdir -p /var/www/blog/webhooks /var/www/app
for file in index.html webhooks/mailgun webhooks/stripe-old; do echo "blog $file" >/var/www/blog/$file; done
cat >/var/www/app/index.php <<'END'
<?php
$route = $_SERVER['REQUEST_METHOD'] . ' ' . $_SERVER['REQUEST_URI'];
http_response_code(in_array($route, ['GET /', 'POST /webhooks/shopify', 'POST /hooks/deploy']) ? 200 : 404);
echo "app $route";
END
site() { printf '<VirtualHost *:80>\nServerName %s.test\n%s\n</VirtualHost>\n' "$@" >/etc/apache2/sites-available/$1.conf; a2ensite $1; }
site blog 'DocumentRoot /var/www/blog'
site app 'ProxyPass / http://127.0.0.1:4000/ retry=0'
printf '[Service]\nExecStart=php -S 127.0.0.1:4000 /var/www/app/index.php\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/app.service
a2enmod proxy_http; systemctl enable --now app; systemctl restart apache2
"""
THEIR_PATHS = "/", "/webhooks", "/webhooks/mailgun", "/webhooks/shopify", "/webhooks/stripe-old", "/webhooks/stripe/x", "/hooks/deploy"
OUR_PATHS = "/webhooks/stripe", "/hooks/", "/hookonce/dashboard/"
# A route without once(). It notes each event that it gets, so a repeated forward shows.
ROUTE = r"""
echo '<?php file_put_contents("/srv/forwarded", json_decode(file_get_contents("php://input"))->id . PHP_EOL, FILE_APPEND);' >/srv/route.php
systemd-run php -S 127.0.0.1:4000 /srv/route.php
printf 'mode = async\nforward = http://127.0.0.1:4000/\n' >>/etc/hookonce.conf
systemctl restart hookonce.target
"""


def build_package(tree, build):
    subprocess.run(["make", "-s", "-C", tree, "B=" + build, "deb"], check=True, env={**os.environ, "MAKEFLAGS": ""})
    package, = glob.glob(os.path.join(tree, build, "deb/hookonce_*.deb"))
    return package


@functools.cache
def current_package():
    return build_package(hook.ROOT, os.path.relpath(hook.BUILD, hook.ROOT))


def previous_package():
    """Built once from the git history, into build-release."""
    package = os.path.join(hook.ROOT, "build-release", "hookonce_%s.deb" % releases.PREVIOUS)
    if not os.path.exists(package):
        os.makedirs(os.path.dirname(package), exist_ok=True)
        with tempfile.TemporaryDirectory(dir=os.path.dirname(package)) as tree:
            subprocess.run(["tar", "-x", "-C", tree], input=releases.git(releases.PREVIOUS, "archive"), check=True)
            os.rename(build_package(tree, "build"), package)
    return package


@hook.slow
@unittest.skipUnless(os.environ.get("BOOT_PACKAGES"), "run make test-boot")
class Boot(unittest.TestCase):
    def start(self, *downloads):
        self.host = Container(downloads)
        self.addCleanup(self.host.remove)
        self.host.create()
        self.host.boot()

    def set_up(self, server):
        """Accepts every default; for nginx, runs the printed commands instead of the offered start. Returns the dashboard's credentials."""
        said = self.host.converse(guides.blocks("servers", "Add or change an endpoint")[0].strip(),
                                  (*ANSWERS, ("Start hookonce", "no" if server == "nginx" else "")))
        self.assertIn("none) [%s]" % server, said)
        for include in re.findall(r'add "(include .*)" to your server', said):
            self.assertIn(include, self.host.run("sudo hookonce setup --yes --start", code=1))
            self.host.run(r"sudo sed -i 's|^\tserver_name .*|&\n%s|' /etc/nginx/sites-available/default" % include)
        self.host.run("\n".join(re.findall(r"(?m)^   (sudo .*)", said)))
        return "%s:%s" % re.search(r"login (\w+) with the password (\w+)", said).groups()

    def pay(self, event):
        body, now = hook.paid(event, "in_" + event), b"%d" % time.time()
        signature = hmac.new(hook.SECRET.encode(), now + b"." + body, hashlib.sha256).hexdigest()
        status, response = self.host.curl("/webhooks/stripe", "-H", "Stripe-Signature: t=%s,v1=%s" % (now.decode(), signature),
                                          "-H", "Content-Type: application/json", "--data-binary", body)
        self.assertEqual(status, 200, response)
        return response

    def healthy(self):
        """Returns doctor's output. A responder writes its first heartbeat five seconds after its start, or after its first response."""
        hook.wait_for(lambda: "responder_down" not in self.host.run("sudo hookonce doctor", code=None), 15, "a heartbeat")
        return self.host.run("sudo hookonce doctor")

    def check_after_reboot(self, login):
        self.host.reboot()
        self.assertIn("processed", self.pay("evt_1"))
        self.assertIn("duplicate", self.pay("evt_1"))
        self.assertEqual(self.host.run("cd /; sudo -u postgres psql -At billing -c 'SELECT count(*) FROM ledger_entries'"), "1\n")
        self.assertEqual([self.host.curl("/hooks/", *args)[0] for args in ((), ("-u", login + "x"))], [401, 401])
        self.assertIn("evt_1", self.host.curl("/hooks/events", "-u", login)[1])
        self.assertIn("with write access", self.host.curl("/hooks/setup", "-u", login)[1])
        self.assertEqual(self.host.run("stat -c '%a %U:%G' /etc/hookonce.users"), "640 hookonce:www-data\n")
        self.healthy()
        self.check_second_login()
        self.host.run("sudo hookonce selftest http://localhost/webhooks/stripe")
        self.host.run("sudo systemctl is-active hookonce-check.timer hookonce-worker; sudo systemctl start hookonce-check")

    def check_spool(self):
        self.host.run("sudo sh -c 'echo mode = auto >>/etc/hookonce.conf'; sudo systemctl restart 'hookonce-fcgi@*'; sudo systemctl stop 'postgresql*'")
        self.assertIn("spooled", self.pay("evt_2"))
        self.host.reboot()
        hook.wait_for(lambda: "processed" in self.host.run("sudo hookonce show evt_2", code=None), 300, "the replay")

    def check_sites(self):
        """The services run for a directory of sites, with the drop-in's reduced capabilities."""
        self.host.run("sudo sed -i 's/^mode = auto/mode = async/' /etc/hookonce.conf\n"
                      "sudo install -D -m 640 -g hookonce /etc/hookonce.conf /etc/hookonce/sites/shop.conf\n" + guides.blocks("sites", "systemd and cron")[0])
        self.host.reboot()
        self.assertIn("accepted", self.pay("evt_3"))
        ledger = "cd /; sudo -u postgres psql -At billing -c 'SELECT event_id FROM ledger_entries'"
        hook.wait_for(lambda: "evt_3" in self.host.run(ledger), 300, "the site's worker")
        self.assertIn("/etc/hookonce/sites", self.host.run("sudo systemctl show -p Environment hookonce-worker; sudo systemctl start hookonce-purge"))

    def check_second_login(self):
        said = self.host.run("sudo hookonce setup --login anna --yes --start")
        self.assertIn("evt_1", self.host.curl("/hooks/events", "-u", "anna:" + re.search(r"with the password (\w+)", said)[1])[1])

    def check_doctor(self, unit):
        for socket in ("hookonce-fcgi.socket", "hookonce-page.socket"):
            self.host.run("sudo systemctl stop " + socket)
            self.assertIn("enable --now " + socket, " ".join(self.host.run("sudo hookonce doctor", code=1).split()))
        for fault, message in (("disable", "disabled"), ("stop", "not running")):
            self.host.run("sudo systemctl %s %s" % (fault, unit))
            self.assertRegex(self.host.run("sudo hookonce doctor", code=1), "FAILED +web server +%s is %s" % (unit, message))

    def read_the_guides(self):
        with contextlib.closing(first_hour.Reader(self.host)) as reader:
            reader.section("install", "From source")
            self.assertEqual(self.host.run("sudo systemctl is-enabled postgresql lighttpd", code=1), "disabled\n" * 2)
            self.host.run("sudo systemctl is-active postgresql lighttpd 'postgresql@*'", code=3)
            self.host.run("cp /etc/lighttpd/lighttpd.conf .")
            reader.rehearse()
            reader.production()
            reader.forwarding()
        self.host.run("sudo systemctl disable --now caddy; sudo cp lighttpd.conf /etc/lighttpd")  # frees port 80 for the next checks

    def start_over(self):
        web_server, with_systemd, _, data = guides.blocks("install", "Uninstall")
        self.host.run("cd hookonce\n" + web_server + with_systemd + data)
        self.assertEqual(self.host.run("sudo find /etc /usr/local /var/lib -name 'hookonce*' -not -path '/var/lib/systemd/*'"), "")
        self.host.run("cd hookonce; sudo make install")

    def choose_a_handler(self):
        with contextlib.closing(first_hour.Reader(self.host)) as reader:
            reader.section("handlers", first_hour.HANDLER)
            self.host.run(guides.blocks("install", "Add or change the route")[0])
            reader.section("exactly-once", first_hour.SHARED_DATABASE)
        call = "SET ROLE shop; SELECT hooks.hookonce_once('billing', 'evt_1')"
        self.assertRegex(self.host.run('sudo -u postgres psql -v VERBOSITY=verbose billing -c BEGIN -c "%s"' % call, code=1), "HK003")

    def from_clone(self, directory):
        """Returns the package that the clone builds."""
        self.start("git make cron " + os.environ["BOOT_PACKAGES"], "--install-recommends " + GUIDE_PACKAGES)
        subprocess.run(["git", "clone", "-q", "--bare", "--single-branch", "file://" + hook.ROOT, self.host.root / "srv/hookonce.git"], check=True)
        self.host.run("sudo chown -R me /srv/hookonce.git; sudo apt-get install -y --no-install-recommends git make; git clone file:///srv/hookonce.git")
        self.read_the_guides()
        self.start_over()
        self.check_after_reboot(self.set_up("lighttpd"))
        self.check_spool()
        self.check_sites()
        self.check_doctor("lighttpd")
        self.host.run("sudo rm -r /etc/hookonce/")  # the directory of sites
        self.start_over()
        self.choose_a_handler()
        self.host.run("cd hookonce; make deb")
        package, = self.host.root.glob("home/me/hookonce/build/deb/hookonce_*.deb")
        return shutil.copy(package, directory)

    def install_package(self, package):
        shutil.copy(package, self.host.root / "home/me")
        self.host.run(guides.blocks("install", "From a Debian package")[0].strip() + " -y")

    def from_package(self, package, server, unit):
        self.start(PACKAGE_NEEDS + unit)
        self.host.run("sudo apt-get install -y " + unit)
        self.install_package(package)
        self.check_after_reboot(self.set_up(server))
        self.check_doctor(unit)
        self.host.run("sudo apt-get purge -y hookonce; sudo systemctl start " + unit)
        self.assertEqual(self.host.run("sudo find /etc -name '*hookonce*'"), "")

    def responses(self, paths):
        hook.wait_for(lambda: self.host.curl("/", "-H", "Host: app.test") == (200, "app GET /"), 120, "the application")
        return {(site, path, args): self.host.curl(path, "-H", "Host: " + site, *args)
                for site in ("blog.test", "app.test") for path in paths for args in ((), ("-d", "{}"))}

    def check_forward_after_reboot(self, reader):
        """The shop is no service, so its reader starts it again."""
        reader.terminal.type("cd ~/shop\n" + "".join(guides.blocks("quickstart", "Rehearse with the example shop")[0].splitlines(True)[-2:]))
        self.host.run("sudo hookonce trigger --id evt_2 stripe checkout.session.completed")
        orders = "sqlite3 shop/shop.sqlite 'SELECT session_id FROM orders ORDER BY 1'"
        hook.wait_for(lambda: self.host.run(orders, code=None).split() == ["cs_evt_1", "cs_evt_2", "cs_evt_3"], 120, "the order")
        self.assertRegex(self.healthy(), r"ok +route .* http://app.test, http://blog.test\n")

    def check_target(self):
        def running():
            return set(re.findall(r"hookonce-\S+", self.host.run("sudo systemctl list-units --full --state=active -t service,socket,timer 'hookonce-*'")))
        units = running()
        self.assertEqual(len(units), 11, units)
        self.host.run("sudo systemctl stop hookonce.target")
        hook.wait_for(lambda: not running(), 120, "the stop")
        self.host.run("sudo systemctl start hookonce.target")
        hook.wait_for(lambda: running() == units, 120, "the start")

    def check_broken_snippet(self):
        """Apache is not reloaded, and can still be restarted."""
        snippet = "/etc/apache2/conf-available/hookonce.conf"
        self.host.run("sudo a2disconf hookonce; echo Mistake | sudo tee -a " + snippet)
        self.assertRegex(self.host.run("sudo hookonce setup --yes --start", code=1), "(?s)Mistake.*apache2 was not reloaded")
        self.host.run("sudo systemctl restart apache2; sudo sed -i /Mistake/d %s; sudo hookonce setup --yes --start" % snippet)

    def test_beside_two_sites(self):
        """The package and one setup command forward an event. The sites respond as before, at every stage."""
        self.start(PACKAGE_NEEDS + "apache2 " + GUIDE_PACKAGES)
        self.host.run("mkdir hookonce; sudo apt-get install -y apache2 php-cli; sudo sh -ec " + shlex.quote(TWO_SITES))
        theirs, ours = self.responses(THEIR_PATHS), self.responses(OUR_PATHS)
        self.assertEqual(theirs["blog.test", "/webhooks/mailgun", ()], (200, "blog webhooks/mailgun\n"))
        self.install_package(current_package())
        with contextlib.closing(first_hour.Reader(self.host, "/usr")) as reader:
            reader.rehearse()
            reader.repair()
        self.assertIn("--path /hookonce/shopify", self.host.run("sudo hookonce setup --yes --start --provider shopify", code=2))
        self.assertEqual(self.responses(THEIR_PATHS), theirs)
        self.host.reboot()
        with contextlib.closing(first_hour.Reader(self.host)) as reader:
            self.check_forward_after_reboot(reader)
        self.assertEqual(self.responses(THEIR_PATHS), theirs)
        self.check_target()
        self.check_broken_snippet()
        for verb in "remove", "purge":
            self.host.run("sudo apt-get %s -y hookonce" % verb)
            hook.wait_for(lambda: self.responses(OUR_PATHS) == ours, 120, "Apache's reload")
            self.assertEqual(self.responses(THEIR_PATHS), theirs)
        self.assertEqual(self.host.run("sudo find /etc -name '*hookonce*'"), "")

    def pay_until(self, stop, paid):
        while not stop.wait(0.02):
            event = "evt_%d" % len(paid)
            self.pay(event)
            paid.append(event)

    def test_the_package_upgrades_while_events_arrive(self):
        """Every delivery gets status 200, and is booked and forwarded once."""
        package, stop, paid = current_package(), threading.Event(), []
        self.start(PACKAGE_NEEDS + "apache2 php-cli")
        self.host.run("sudo apt-get install -y apache2 php-cli")
        self.install_package(previous_package())
        self.set_up("apache")
        self.host.run("rm hookonce_*.deb; sudo sh -ec " + shlex.quote(ROUTE))
        shutil.copy(package, self.host.root / "home/me")
        route = self.host.root / "srv/forwarded"
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            traffic = pool.submit(self.pay_until, stop, paid)
            try:
                hook.wait_for(lambda: traffic.done() or route.exists(), 120, "a forward of the previous release")
                self.host.run(guides.blocks("upgrading", "From a Debian package")[0].strip() + " -y -o Dpkg::Options::=--force-confold")
                upgraded_at = len(paid)
                hook.wait_for(lambda: traffic.done() or len(paid) > upgraded_at + 20, 120, "events after the upgrade")
            finally:
                stop.set()
            traffic.result()
        self.assertIn("duplicate", self.pay(paid[0]))
        ledger = "cd /; sudo -u postgres psql -At billing -c 'SELECT event_id FROM ledger_entries'"
        hook.wait_for(lambda: set(route.read_text().split()) == set(self.host.run(ledger).split()) == set(paid), 300, "all events")
        self.assertCountEqual(route.read_text().split(), paid)
        self.assertCountEqual(self.host.run(ledger).split(), paid)
        self.assertEqual(self.host.run("sudo find /proc -maxdepth 2 -lname '*hookonce* (deleted)' 2>/dev/null", code=None), "")
        self.assertIn('"tables":%d,' % releases.NEWEST, self.host.run("sudo hookonce status --json", code=None))
        self.healthy()

    def test_clone_and_package(self):
        with tempfile.TemporaryDirectory() as directory:
            package = self.from_clone(directory)
            for server, unit in (("nginx", "nginx"), ("apache", "apache2")):
                self.doCleanups()
                with self.subTest(server):
                    self.from_package(package, server, unit)
