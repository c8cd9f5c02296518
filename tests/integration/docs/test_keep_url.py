"""The four rules of "Keep your route's URL", as printed, on Debian's web servers. Each shop has a front controller of its own."""
import glob
import hashlib
import os
import re
import subprocess

import guides
import hook
from debian_server import DebianServer

ROUTE = "/index.php?route=extension/payment/skrill/callback"
WORD = "teaword42"
SHOP = """<?php
if (isset($_SERVER['HTTP_HOOKONCE_EVENT_ID']))
    file_put_contents('/run/hookonce/orders', "$_SERVER[REQUEST_URI] " . file_get_contents('php://input') . "\\n", FILE_APPEND);
else
    echo 'shop';
"""
FPM = "[global]\nerror_log = /var/log/fpm\n[www]\nuser = www-data\nlisten = 127.0.0.1:9000\npm = static\npm.max_children = 1\n"
FRONT_CONTROLLER = "RewriteEngine On\nRewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . /index.php [L]\n"


def notification(word):
    def md5(text):
        return hashlib.md5(text.encode()).hexdigest().upper()
    return "merchant_id=7&transaction_id=12&mb_transaction_id=34&mb_amount=9.5&mb_currency=EUR&status=2&md5sig=" + md5("712%s9.5EUR2" % md5(word))


def printed(heading):
    return [block.replace("https://example.org", "http://shop.test:8080").replace("sudo ", "") for block in guides.blocks("keep-url", heading)]


class Rule:
    def setUp(self):
        if os.geteuid() != 0 or hook.SANITIZED or subprocess.run(["unshare", "-mnpf", "true"], capture_output=True).returncode:
            self.skipTest("needs the right to mount, and a build without sanitizers")
        super().setUp()
        self.addCleanup(self.db.sql, 'DROP OWNED BY "www-data"; DROP ROLE "www-data"')
        self.web = DebianServer(self.server)
        self.addCleanup(self.web.close)
        for path, text in ("shop/index.php", SHOP), ("shop/cart.php", SHOP), ("shop/.htaccess", FRONT_CONTROLLER), ("fpm.conf", FPM), ("secret", WORD):
            self.web.write(path, text)
        self.web.run("echo 127.0.0.1 shop.test >>/etc/hosts; %s -y $PWD/fpm.conf >/dev/null 2>&1" % glob.glob("/usr/sbin/php-fpm*")[0])
        self.web.run(self.preparation)
        self.set_rule("")
        setup, _, success_text = printed("Add the endpoint")
        said = self.web.run(setup.replace("--start", "--server %s --user www-data --database '%s'" % (self.server, self.db.url.replace("user=postgres", ""))))
        self.assertRegex(said, "(?s)replace that URL instead.*keep-url.md")
        self.web.run("cat >>/etc/hookonce.conf\n" + "\n".join(re.findall(r"(?m)^   sudo ((?:a2en|lighty).*)", said)), text=success_text)
        self.web.run("spawn-fcgi -s /run/hookonce/hookonce.sock -u www-data -- $PWD/bin/hookonce.fcgi")

    def set_rule(self, rule):
        self.web.write(self.site_file, self.site.replace("DIR", str(self.web.dir)).replace("RULE", rule))
        self.web.restart()

    def test_rule(self):
        (doctor, output), payment = printed("Check the rule"), ("-d", notification(WORD))
        self.set_rule(printed(self.heading)[0])
        self.assertIn(output.splitlines()[-1], self.web.run(doctor, None))
        self.assertEqual([self.web.request(ROUTE + "&token=a%26b", *payment) for _ in range(2)], [(200, "OK")] * 2)
        self.assertEqual(self.web.request(ROUTE, "-d", notification("another")), (400, '{"error":"signature_mismatch"}\n'))
        for request in ((ROUTE,), (ROUTE, *payment, "-H", "Origin: https://pay.test"), (ROUTE + "2", *payment),
                        (ROUTE.replace("index", "cart"), *payment), ("/index.php?route=checkout/cart", *payment)):
            self.assertEqual(self.web.request(*request), (200, "shop"), request)
        self.web.run("hookonce worker --drain")
        hook.wait_for(lambda: self.db.count("outbox", "published_at IS NOT NULL"), what="the forward")
        self.assertEqual(self.web.run("cat /run/hookonce/orders"), "%s&token=a%%26b %s\n" % (ROUTE, notification(WORD)))

        self.set_rule("")
        self.assertEqual(self.web.request(ROUTE, *payment), (200, "shop"))
        self.assertRegex(self.web.run(doctor, 1), "FAILED +rule +not active")


@hook.slow
class VirtualHost(Rule, hook.Case):
    server, heading, site_file = "apache", "Apache with a virtual host", "/etc/apache2/sites-enabled/shop.conf"
    preparation = "echo Listen 8080 >/etc/apache2/ports.conf; a2enmod rewrite proxy_fcgi cgi; a2disconf serve-cgi-bin"
    site = """ServerName shop.test
        <VirtualHost *:8080>
            DocumentRoot DIR/shop
            ScriptAlias /cgi-bin/ DIR/bin/
            RULE
            <Directory DIR>
                AllowOverride All
                Require all granted
            </Directory>
            <Files *.php>
                SetHandler proxy:fcgi://127.0.0.1:9000
            </Files>
        </VirtualHost>
    """


@hook.slow
class Htaccess(VirtualHost):
    heading = "Apache with .htaccess"

    def set_rule(self, rule):
        self.web.write("shop/.htaccess", rule + FRONT_CONTROLLER)
        super().set_rule("")


@hook.slow
class Lighttpd(Rule, hook.Case):
    server, heading, site_file = "lighttpd", "lighttpd", "/etc/lighttpd/conf-enabled/20-shop.conf"
    preparation = "sed -i -e 's/^server.port .*/server.port = 8080/' -e /use-ipv6/d /etc/lighttpd/lighttpd.conf; lighty-enable-mod rewrite fastcgi"
    site = """$HTTP["host"] == "shop.test" {
        server.document-root = "DIR/shop"
        fastcgi.server = ( ".php" => (( "host" => "127.0.0.1", "port" => 9000 )) )
        url.rewrite-if-not-file = ( "" => "/index.php${qsa}" )
        RULE
    }
    """


@hook.slow
class Nginx(Rule, hook.Case):
    server, heading, site_file = "nginx", "nginx", "/etc/nginx/sites-enabled/shop"
    preparation = "sed -i 's/^worker_processes .*/worker_processes 1;/' /etc/nginx/nginx.conf"
    site = """server {
        listen 8080; server_name shop.test; root DIR/shop; include snippets/hookonce*.conf;
        RULE
        location / { try_files $uri /index.php?$args; }
        location ~ [.]php$ { include fastcgi.conf; fastcgi_pass 127.0.0.1:9000; }
    }
    """
