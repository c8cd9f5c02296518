"""Guarantee 11 for the archive on an imitation of cPanel: Apache with mod_cgi and suEXEC, and a shop with two PHP workers.
make hosts-archive runs this, as root."""
import os
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import guides
import hook
from host import APACHE, Cluster, Host, ME, MODULES, Names, SITE
from servers import plain

DOCUMENTS = "home/me/public_html/"
ROUTE, RESPONDER = "/?wc-api=wc_stripe", "/cgi-bin/hookonce.fcgi/hookonce/shop"
# Books each event, but not while the file "busy" exists.
SHOP = """<?php
for (; file_exists('../busy'); clearstatcache()) usleep(50000);
$event = json_decode(file_get_contents('php://input'));
if (!$event) { http_response_code(400); exit; }
file_put_contents('../paid', $event->id . (isset($_SERVER['HTTP_HOOKONCE_KEY']) ? '' : ' directly') . "\\n", FILE_APPEND | LOCK_EX);
"""
FPM = """[global]
error_log = /home/me/fpm.log
daemonize = no
[www]
listen = /home/me/fpm.sock
listen.mode = 0666
pm = static
pm.max_children = 2
"""


class Cpanel(unittest.TestCase):
    def running(self, server):
        self.addCleanup(server.stop)
        return server

    def setUp(self) -> None:
        self.assertEqual(os.getuid(), 0, "entering the hosts takes root")
        cluster = self.running(Cluster())
        self.db = cluster.database()
        self.addCleanup(self.db.close)
        self.host = self.running(Host("trixie", self.running(Names()), cluster.certificate, APACHE))
        self.host.install_busybox()
        self.host.upload("%s-dist/hookonce-linux-x86_64.tar.gz" % hook.BUILD)
        self.host.fill(self.db.public)
        for path, text in ((DOCUMENTS + "index.php", SHOP), (DOCUMENTS + "hookonce-front.php", self.host.read("home/me/hookonce/hookonce-front.php")),
                           ("home/me/paid", ""), ("etc/hosts", "127.0.0.1 localhost\n"), ("etc/fpm.conf", FPM)):
            self.host.write(path, text)
        self.host.modules = ["mpm_prefork", "cgi", "dir", "proxy", "proxy_fcgi", *(name for name in MODULES if name not in ("mpm_event", "cgid"))]
        self.host.site = SITE + "StartServers 24\nMaxSpareServers 32\nDirectoryIndex index.php\n"

    def start_fpm(self, *options: str) -> None:
        self.host.site += "<Files *.php>\nSetHandler proxy:unix:/home/me/fpm.sock|fcgi://localhost\n</Files>\n"
        # The shell stays root, because a change of user would cancel --kill-child.
        command = ["sh", "-c", '"$@"; exit', "sh", "chroot", "--userspec=%d:%d" % (ME, ME), self.host.dir,
                   "/usr/sbin/php-fpm8.4", "-n", "-y", "/etc/fpm.conf", *options]
        fpm = subprocess.Popen(self.host.mounted(command, "--pid", "--fork", "--kill-child"), env={"PATH": os.environ["PATH"]})
        self.addCleanup(fpm.wait)
        self.addCleanup(fpm.kill)
        hook.wait_for_socket(self.host.path("home/me/fpm.sock"), hook.PATIENCE)

    def install(self, offer: str = "/hookonce/shop") -> None:
        """Takes the endpoint and the rule from the guide."""
        self.port = self.host.serve()
        self.site = "http://localhost:%d" % self.port
        section = guides.blocks("shops", "Add the endpoint")[0].replace("whsec_...", hook.SECRET).replace("https://example.org", self.site)
        self.host.write("home/me/.hookonce.conf", self.host.read("home/me/.hookonce.conf").partition("[endpoint billing]")[0] + section)
        self.host.run("sh", "-c", "cd && sh hookonce/cron")
        self.write_rule(offer)

    def write_rule(self, offer: str) -> None:
        rule, = guides.blocks("shops", "Add the front and the rule")
        self.host.write(DOCUMENTS + ".htaccess", rule.replace("example\\.org", "localhost").replace("ENDPOINT:/hookonce/shop", "ENDPOINT:" + offer))

    def pay(self, event: str, path: str = ROUTE) -> int:
        return plain(hook.deliver(self.port, hook.event(event, "customer.updated", {}), path=path)).status

    def assertBooked(self, events: list[str]) -> None:
        hook.wait_for(lambda: self.db.count("outbox", "published_at IS NOT NULL") == len(events), 120, "the forwards")
        self.assertCountEqual(self.host.read("home/me/paid").splitlines(), events)

    def check_rule(self) -> str:
        return " ".join(re.findall(r"(?m)^\w+ +rule .*", self.host.run("/home/me/bin/hookonce", "doctor", self.site + ROUTE).stdout))

    def test_the_response_does_not_wait_for_the_shop(self) -> None:
        """Without the front, and with it in both ways. The shop cannot book a payment before its response has arrived."""
        self.start_fpm()
        self.install()
        events = []
        for path, offer in (RESPONDER, "/unused"), (ROUTE, "/hookonce/shop"), (ROUTE, self.site + RESPONDER):
            self.write_rule(offer)
            for _ in range(3):  # Apache sometimes sends the response early by itself
                events.append("evt_%d" % len(events))
                self.host.write("home/me/busy", "")
                self.assertEqual((self.pay(events[-1], path), self.db.count("hookonce_queue", "last_error IS NOT NULL")), (200, 0))
                os.remove(self.host.path("home/me/busy"))
                self.assertBooked(events)
        self.assertRegex(self.host.read("var/log/apache2/suexec.log"), r"uid: \(1000/me\).* cmd: hookonce.fcgi")

    def test_a_burst_on_two_workers(self) -> None:
        self.start_fpm()
        self.install()
        self.assertRegex(self.check_rule(), "^ok ")
        events = []
        for path in ROUTE, RESPONDER:
            burst = ["evt_%d" % (len(events) + n) for n in range(8)]
            with ThreadPoolExecutor(8) as pool:
                self.assertEqual(list(pool.map(self.pay, burst, [path] * 8)), [200] * 8)
            events += burst
            self.assertBooked(events)

    def test_php_may_not_start_programs(self) -> None:
        self.start_fpm("-d", "disable_functions=proc_open")
        self.install()
        self.assertRegex(self.check_rule(), "^FAILED .*PHP cannot start the responder.*use the URL.*" + RESPONDER)
        self.write_rule(self.site + RESPONDER)
        self.assertRegex(self.check_rule(), "^ok ")
        self.assertEqual(self.pay("evt_1"), 200)
        self.assertBooked(["evt_1"])

    def test_php_as_cgi_under_suexec(self) -> None:
        self.host.write(DOCUMENTS + "php/run", "#!/bin/sh\nexec /usr/bin/php-cgi8.4\n", mode=0o755)
        os.chown(self.host.path(DOCUMENTS + "php"), ME, ME)
        self.install()
        self.assertRegex(self.check_rule(), "^FAILED .*suEXEC.*remove the rule")
        self.assertEqual((self.pay("evt_1"), self.host.read("home/me/paid")), (404, ""))
