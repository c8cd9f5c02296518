"""No harm: on a real Apache, lighttpd and nginx, hookonce takes only its own URLs. test_boot.py adds systemd."""
import os
import pathlib
import re
import shlex
import subprocess
import urllib.parse

import hook
from debian_server import DebianServer
from own_network import OUTSIDE

# As in Express and Rails, its route does not show in the response to a GET.
APPLICATION = "<?php http_response_code($_SERVER['REQUEST_METHOD'] . $_SERVER['REQUEST_URI'] === 'POST/webhooks/shopify' ? 401 : 404);"
FILES = "/webhooks/mailgun", "/webhooks/stripe-old", "/hookonce.html"
NEIGHBOURS = *FILES, "/webhooks/shopify", "/webhooks/", "/webhooks/stripe/more", "/a/webhooks/stripe", "/hooks/deploy", "/hooks/statusXjson"


class OwnUrls:
    """shop.test serves files, and app.test is a proxy for an application."""

    def setUp(self):
        if os.geteuid() != 0 or hook.SANITIZED or subprocess.run(["unshare", "-mnpf", "true"], capture_output=True).returncode:
            self.skipTest("needs the right to mount, and a build without sanitizers")
        super().setUp()
        self.addCleanup(self.db.sql, 'DROP OWNED BY "www-data"; DROP ROLE "www-data"')
        self.web = DebianServer(self.server)
        self.addCleanup(self.web.close)
        for path in FILES:
            self.web.write("shop" + path, path)
        self.web.write("app.php", APPLICATION)
        self.web.spawn("exec php -q -S 127.0.0.1:3000 app.php")
        self.web.write(self.sites_file, self.sites.replace("DIR", str(self.web.dir)))
        self.web.run(self.preparation)
        self.web.restart()
        hook.wait_for(lambda: self.web.request("/webhooks/shopify", "-d", "", host="app.test")[0] == 401, what="the application")

    def set_up(self, *args, code=0):
        return self.web.run(shlex.join(["hookonce", "setup", "--yes", "--server", self.server, "--user", "www-data", "--secret", "env:SECRET",
                                        "--database", self.db.url.replace("user=postgres", ""), *args]), code)

    def start(self, said):
        """Follows setup's steps, and returns the dashboard's credentials."""
        self.web.run("\n".join(re.findall(r"(?m)^   sudo ((?:a2en|lighty).*)", said)))
        for socket, program in ("hookonce", "hookonce.fcgi"), ("page", "hookonce-page.cgi"):
            self.web.run("spawn-fcgi -s /run/hookonce/%s.sock -u www-data -- $PWD/bin/%s" % (socket, program))
        self.web.restart()
        return "admin:" + re.search(r"with the password (\w+)", said)[1]

    def responses(self):
        return {(host, path): self.web.request(path, *args, host=host)
                for host, args in (("shop.test", ()), ("app.test", ("-d", "{}"))) for path in NEIGHBOURS}

    def assertPassed(self, *paths):
        for path in paths:
            self.assertEqual(self.web.request(path), (405, '{"error":"method_not_allowed"}\n'), path)

    def check_refusals(self):
        for args, message in ((("--provider", "mailgun"), "/webhooks/mailgun is a route of an existing site"),
                              (("--provider", "shopify"), "http://app.test:8080/webhooks/shopify is a route"),
                              (("--path", "/hookonce/dashboard/x"), "belongs to the dashboard"),
                              (("--forward", "http://SHOP.test:8080/webhooks/stripe/?a"), "forward to itself"),
                              (("--forward", "http://me:pw@localhost:8080/webhooks/stripe"), "forward to itself")):
            self.assertRegex(self.set_up(*args, code=2), "(?s)%s.*--path /hookonce/" % message)
        self.assertEqual(self.web.run("find /etc -name '*hookonce*'"), "")

    def check_dashboard(self, login):
        pages = re.findall(r'\{"([\w.]*)", \w+_page,', pathlib.Path(hook.ROOT, "src/dashboard/router.c").read_text())
        self.assertIn("events", pages)
        for prefix in "/hooks", "/hookonce/dashboard":
            self.assertEqual({self.web.request(prefix + "/" + page)[0] for page in (*pages, "do")}, {401})
            self.assertEqual(self.web.request(prefix, "-u", login)[0], 303)
            self.assertIn("invoice.paid", self.web.request(prefix + "/event?id=evt_1", "-u", login)[1])

    def check_added_endpoints(self):
        odd = "/a.b$c$1'\"\\(|);<ü>"
        self.web.run("echo '# my edit' >>%s; cat >>/etc/hookonce.conf" % self.snippet,
                     text="[endpoint code]\npath = /code\nprovider = github\nsecret = x\n"
                          "[endpoint shops]\npath = /shops/{tenant}/in\nprovider = github\nsecret = file:%s/state/{tenant}\n" % self.web.dir)
        self.assertRegex(self.web.run("hookonce doctor", 1), "FAILED +route +the web server does not pass /code on")
        self.assertRegex(self.set_up("--endpoint", "odd", "--path", odd), "changed +the list of URLs")
        self.assertNotIn(self.snippet, self.set_up("--provider", "shopify", "--path", "/hookonce/shopify"))
        self.web.restart()
        self.assertEqual(re.findall(r"(?m)^(\w+) +route ", self.web.run("hookonce doctor", None)), ["ok"] * 5)
        hook.wait_for(lambda: self.web.request("/hookonce/shopify", "-d", "{}")[0] != 404, what="the responder to reload")
        self.assertIn("200 ", self.web.run("hookonce trigger shopify orders/paid"))
        self.assertEqual(self.web.request(urllib.parse.quote(odd.replace(".", "X")))[0], 404)
        self.assertIn("# my edit", self.web.run("cat " + self.snippet))

    def test_another_site_s_login(self):
        """A site that is added later has a user admin too, and overrides whatever it can."""
        login = self.start(self.set_up())
        self.web.run("echo admin:$(openssl passwd -apr1 preview) >/etc/staging.users; cat >>" + self.last_file, text=self.staging)
        page = self.web.run("find /etc -type f -name '*hookonce-page.conf'").strip()

        def statuses():
            self.web.restart()
            return [self.web.request("/hooks/events", "-u", user, host=host)[0] for user, host in ((login, "shop.test"), ("admin:preview", "staging.test"))]
        self.assertEqual(statuses(), [200, 401])
        self.assertRegex(self.web.run("hookonce doctor", None), "ok +dashboard")

        # Without these lines, as in release 1.2.0 or for single sign-on, the web server decides. doctor says how to add them.
        self.web.run("sed -i '/HOOKONCE_USERS/d; /CGIPassAuth/d' " + page)
        self.assertEqual(statuses(), [200, 200])
        lines, where, word, path = re.search(r"FAILED +dashboard .* add (.*) (above|below) (\S+) in (\S+), and .* guide", self.web.run("hookonce doctor", 1)).groups()
        for line in re.findall("'(.*?)'", lines):
            self.web.run(shlex.join(["sed", "-i", "/%s/%s %s" % (word, "i" if where == "above" else "a", line), path]))
        self.assertEqual(statuses(), [200, 401])

    def test_doctor_judges_the_logins_as_their_readers(self):
        """The dashboard runs as daemon here, so that its user differs from the web server's."""
        login = self.start(self.set_up())
        self.web.run("chgrp daemon /etc/hookonce.conf /etc/hookonce.*secret; chown daemon /etc/hookonce.users\n"
                     "spawn-fcgi -s /run/hookonce/new.sock -u daemon -U www-data -- $PWD/bin/hookonce-page.cgi; mv /run/hookonce/new.sock /run/hookonce/page.sock")

        def opens():
            self.web.restart()  # lighttpd remembers a login
            return self.web.request("/hookonce/dashboard", "-u", login)[0] == 303  # needs no database

        def verdict(user="root"):
            said = self.web.run("setpriv --reuid %s --regid $(id -g %s) --clear-groups hookonce doctor" % (user, user), None)
            return re.search(r"(?m)^(\w+) +dashboard +(.*)", said).groups()

        self.assertEqual([opens(), *(verdict(user)[0] for user in ("root", "daemon", "nobody"))], [True, "ok", "ok", "note"])
        for mistake, reader in ("chmod 600", self.server), ("chgrp daemon", self.server), ("chown root", "it"), ("chmod 604", self.server):
            self.web.run(mistake + " /etc/hookonce.users")
            result, text = verdict()
            self.assertEqual((opens(), result, text.startswith(reader)), (False, "FAILED", True), (mistake, text))
            self.web.run(text.split("logins: ")[1].replace("sudo ", ""))
            self.assertEqual((opens(), verdict()[0]), (True, "ok"), mistake)

    def test_doctor_reports_logins_that_the_web_server_cannot_use(self):
        login = self.start(self.set_up())
        self.web.run("cp /etc/hookonce.users logins")
        for rewrite, usable in (("iconv -t UTF-16", False), ("sed '1i # Ours' | tr '\\n' '\\r'", False), ("sed '1s/^/\\xef\\xbb\\xbf/'", False),
                                ("sed 's/^/#/'", False), ("sed 's/$/\\r/'", True)):
            self.web.run("cat logins | %s >/etc/hookonce.users" % rewrite)
            opens = self.web.request("/hookonce/dashboard/", "-u", login)[0] == 200
            verdict = re.search(r"(?m)^(\w+) +dashboard ", self.web.run("hookonce doctor", None))[1]
            self.assertEqual((opens, verdict), (usable, "ok" if usable else "FAILED"), rewrite)

    def test_no_password_over_plain_http(self):
        """doctor reports a file without that section, and names the file that has it."""
        self.start(self.set_up())
        self.web.run("ip address add %s/32 dev lo" % OUTSIDE)
        page = self.web.run("find /etc -type f -name '*hookonce-page.conf'").strip()

        def verdict():
            self.web.restart()
            statuses = {self.web.request(path, "--interface", OUTSIDE)[0] for path in ("/hooks/", "/hookonce/dashboard/")}
            advice = r"note +dashboard +(\S+) asks for the password in clear text: copy .*\"(.*)\" from (\S+) into the same block of (\S+),"
            return statuses, re.findall(advice, self.web.run("hookonce doctor", None))
        self.assertEqual(verdict(), ({403}, []))
        section = re.compile(r"(?ms)^( *)# No password over plain HTTP.*?^\1(}|</If>)\n")
        text = self.web.run("cat " + page)
        self.web.write(page, section.sub("", text))
        statuses, ((url, title, example, file),) = verdict()
        self.assertEqual((statuses, file), ({401}, page))
        self.assertRegex(url, r"^http://\w+\.test:8080/hookonce/dashboard/$")
        copied = section.search(self.web.run("cat " + example))[0]
        self.assertIn(title, copied)
        self.assertIn(copied, text)

    def test_the_own_prefix_in_a_copied_file(self):
        """As the guide advises, the responder's file has /hookonce for /webhooks. The dashboard is below that prefix."""
        login = self.start(self.set_up("--path", "/hookonce/billing"))
        for name, edit in self.copied_files.items():
            part = pathlib.Path(hook.ROOT, "httpd-conf", name).read_text().split("# --- hookonce\n")[1].removesuffix("    }\n}\n" * (name == "nginx.conf"))
            self.web.write(self.snippet, part.replace("/webhooks", "/hookonce").replace("/usr/local/lib/hookonce", str(self.web.dir / "bin")))
            self.web.run(edit)
            self.web.restart()
            self.assertPassed("/hookonce/billing")
            self.assertEqual([self.web.request("/hookonce/dashboard/events", *args)[0] for args in ((), ("-u", login))], [401, 200], name)
            said = self.set_up("--path", "/hookonce/billing", "--login", "admin")
            self.assertIn("YOUR.SITE/hookonce/dashboard/", said)
            self.assertNotIn("does not route", said)

    def test_new_installation(self):
        before = self.responses()
        self.check_refusals()
        login = self.start(self.set_up("--forward", "http://127.0.0.1:3000/webhooks/stripe"))
        self.assertPassed("/webhooks/stripe", "/webhooks/stripe/", "/webhooks/healthz", "/hookonce/anything")
        self.assertIn('200 {"outcome":"accepted"}', self.web.run("hookonce trigger --id evt_1 stripe invoice.paid"))
        self.assertEqual(self.web.request("/webhooks/stripe", "-d", "x", "-H", "Content-Length: 67108865")[0], 413)
        self.assertIn("no_such_endpoint", self.web.request("/hookonce/webhooks/stripe", "-d", "{}")[1])  # no way around a rule for /webhooks
        self.check_dashboard(login)
        self.check_added_endpoints()
        self.assertEqual(self.responses(), before)


@hook.slow
class Apache(OwnUrls, hook.Case):
    server, snippet, sites_file = "apache", "/etc/apache2/conf-available/hookonce.conf", "/etc/apache2/sites-enabled/sites.conf"
    preparation = "echo 'Listen 127.0.0.1:8080' >/etc/apache2/ports.conf; a2enmod proxy_http"
    copied_files = {"apache-proxy-fcgi.conf": "", "apache-cgid.conf": "a2enmod cgid",
                    "apache-fcgid.conf": "a2enmod fcgid; install -d -o www-data /var/lib/apache2/fcgid/sock"}
    sites = """ServerName localhost
        <VirtualHost *:8080>
            ServerName shop.test
            DocumentRoot DIR/shop
            <Directory DIR/shop>
                Require all granted
            </Directory>
        </VirtualHost>
        <VirtualHost *:8080>
            ServerName app.test
            ProxyPass / http://127.0.0.1:3000/ retry=0
        </VirtualHost>
    """
    last_file, staging = sites_file, """<VirtualHost *:8080>
            ServerName staging.test
            <Location />
                <If "true">
                    AuthUserFile /etc/staging.users
                    SetEnv STAGE 1
                </If>
            </Location>
        </VirtualHost>
    """

    def test_own_login_works_on_a_site_with_other_rules(self):
        login = self.start(self.set_up())
        for rules in "Require all granted", "AuthType Basic\nAuthName x\nAuthUserFile /dev/null\nRequire valid-user":
            self.web.write(self.sites_file, "ServerName shop.test\n<VirtualHost *:8080>\n<Location />\n%s\n</Location>\n</VirtualHost>\n" % rules)
            self.web.restart()
            self.assertEqual([self.web.request("/hooks/events", "--anyauth", "-u", user)[0] for user in (login, "admin:x")], [200, 401], rules)

    def imitate_systemd(self):
        """This server has no systemd, so its commands do nothing."""
        self.web.run("mkdir -p /run/systemd/system; ln -s /bin/true bin/systemctl")

    def test_doctor_names_the_selinux_module(self):
        """The files show an enforcing SELinux, and then the label that the module gives."""
        self.start(self.set_up())
        self.imitate_systemd()
        self.assertNotIn("SELinux", self.web.run("hookonce doctor", None))
        self.web.run("mount -t tmpfs tmpfs /sys/fs; mkdir /sys/fs/selinux; echo 1 >/sys/fs/selinux/enforce")
        self.assertRegex(self.web.run("hookonce doctor", None), "note +SELinux .*hookonce.cil")
        os.setxattr("/proc/%s/root/run/hookonce/hookonce.sock" % self.web.init, "security.selinux", b"system_u:object_r:httpd_var_run_t:s0")
        self.assertRegex(self.web.run("hookonce doctor", None), "ok +SELinux")

    def test_start_keeps_a_restricted_dashboard(self):
        """First one site includes it, and then none. Only a new login turns it on again."""
        self.start(self.set_up())
        self.imitate_systemd()
        enabled, logins = "ls /etc/apache2/conf-enabled | grep hookonce", "stat -c '%U:%G %a' /etc/hookonce.users " + self.snippet
        self.web.run("a2disconf hookonce-page; chown daemon /etc/hookonce.users; chmod 660 /etc/hookonce.users; chmod 600 " + self.snippet)
        readers = self.web.run(logins)
        self.web.write("/etc/apache2/sites-enabled/staff.conf", "<VirtualHost *:8080>\nInclude conf-available/hookonce-page.conf\n</VirtualHost>\n")
        self.assertIn("reloaded", self.set_up("--start", "--login", "anna", "--provider", "github", "--path", "/hookonce/github", code=None))
        self.assertIn("changed", self.set_up("--provider", "paddle"))
        self.web.run("rm /etc/apache2/sites-enabled/staff.conf")
        self.assertEqual((self.web.run(enabled), self.web.run(logins)), ("hookonce.conf\n", readers))
        self.web.restart()
        self.assertIn("the dashboard stays off", self.set_up("--start", code=None))
        self.assertEqual(self.web.run(enabled), "hookonce.conf\n")
        self.set_up("--start", "--login", "anna", code=None)
        self.assertIn("hookonce-page.conf", self.web.run(enabled))

    def test_a_purged_package_spares_an_installation_from_source(self):
        """dpkg deletes the snippet, as a file of the package."""
        self.start(self.set_up("--endpoint", "billing"))
        files = "cat /etc/hookonce.* /etc/apache2/conf-enabled/hookonce*"
        before = self.web.run(files)
        self.web.run("mount -t tmpfs tmpfs /usr/local; mkdir /usr/local/bin; ln -s $PWD/bin/hookonce /usr/local/bin\n"
                     "sh {0}.prerm remove; sh {0}.postrm remove; rm {1}; sh {0}.postrm purge"
                     .format(shlex.quote(hook.ROOT + "/httpd-conf/packaging/debian/hookonce"), self.snippet))
        self.assertEqual(self.web.run(files), before)

    def test_start_leaves_a_wide_snippet_disabled(self):
        """An earlier package has left a snippet that takes all of /webhooks."""
        before = self.responses()
        wide = pathlib.Path(hook.ROOT, "httpd-conf/apache-proxy-fcgi.conf").read_text().split("# --- hookonce\n")[1] + "# my edit\n"
        self.web.write(self.snippet, wide)
        self.imitate_systemd()
        self.assertRegex(self.set_up("--start", code=1), "(?s)%s stays disabled.*passes no webhooks to hookonce yet: move" % self.snippet)
        self.assertEqual(self.web.run("test ! -e /etc/apache2/conf-enabled/hookonce.conf; cat " + self.snippet), wide)
        self.web.restart()
        self.assertEqual(self.responses(), before)
        self.web.run("rm " + self.snippet)
        self.start(self.set_up("--start", "--login", "anna", code=None))  # its checks fail, because nothing has started yet
        self.assertPassed("/webhooks/stripe")
        self.assertEqual(self.responses(), before)

    def test_existing_installation(self):
        """The snippet of release 1.1.0 keeps its whole prefix."""
        said = self.set_up()
        released = pathlib.Path(hook.ROOT, "httpd-conf/apache-proxy-fcgi.conf").read_text().split("# --- hookonce\n")[1]
        self.web.write(self.snippet, released)
        self.start(said)
        self.assertIn("does not route /code: add it there", self.set_up("--provider", "github", "--path", "/code"))
        self.assertIn("forward to itself", self.set_up("--forward", "http://shop.test:8080/webhooks/mine", code=2))
        self.assertEqual(self.web.run("cat " + self.snippet), released)
        self.assertPassed("/webhooks/any")


@hook.slow
class Lighttpd(OwnUrls, hook.Case):
    server, snippet, sites_file = "lighttpd", "/etc/lighttpd/conf-available/50-hookonce.conf", "/etc/lighttpd/conf-enabled/10-sites.conf"
    preparation = "sed -i -e 's/^server.port .*/server.port = 8080/' -e /use-ipv6/d /etc/lighttpd/lighttpd.conf"
    copied_files = {"lighttpd-spawn.conf": "", "lighttpd-cgi.conf": "", "lighttpd-binpath.conf": ""}
    sites = r"""server.modules += ( "mod_proxy" )
        $HTTP["host"] == "shop.test" { server.document-root = "DIR/shop" }
        $HTTP["host"] =~ "^(www\.)?app\.test" { proxy.server = ( "" => (( "host" => "127.0.0.1", "port" => 3000 )) ) }
    """
    last_file, staging = "/etc/lighttpd/lighttpd.conf", """server.modules += ( "mod_setenv" )
        $HTTP["host"] == "staging.test" {
            auth.backend.htpasswd.userfile = "/etc/staging.users"
            server.document-root = "/srv"
            setenv.add-environment = ( "STAGE" => "1" )
            setenv.set-environment = ( "DEBUG" => "1" )
        }
    """

    def test_the_package_s_file(self):
        """It is the same in every release, and setup replaces it. With the prefix /hookonce, it takes the dashboard's long URL."""
        rules = pathlib.Path(hook.ROOT, "httpd-conf/packaging/debian/rules").read_text()
        extract = re.search(r"part = (sed .*) \S+", rules)[1].replace("\\#", "#").replace("$$", "$")
        copy = "%s share/doc/hookonce/httpd-conf/lighttpd-spawn.conf >%s" % (extract, self.snippet)
        self.assertIn('\n$HTTP["url"] =~ "^/webhooks(/|$)" {\n', self.web.run("%s; cat %s" % (copy, self.snippet)))
        said = self.set_up("--path", "/hookonce/billing")
        self.assertRegex(said, "created +" + self.snippet)
        self.web.run("%s; sed -i s,/webhooks,/hookonce, %s" % (copy, self.snippet))
        login = self.start(said)
        path = re.search("dashboard as admin: https://YOUR.SITE(.*)", self.set_up("--path", "/hookonce/billing", "--login", "admin"))[1]
        self.assertEqual(self.web.request(path, "-u", login)[0], 200)

    def test_dashboard_gives_way(self):
        self.web.write("shop/hooks/log", "the site's log")
        said = self.set_up()
        self.assertIn("https://YOUR.SITE/hookonce/dashboard/", said)
        self.assertEqual(self.web.request("/hookonce/dashboard/log", "-u", self.start(said))[0], 200)
        self.assertEqual(self.web.request("/hooks/log"), (200, "the site's log"))


@hook.slow
class Nginx(OwnUrls, hook.Case):
    server, snippet, sites_file = "nginx", "/etc/nginx/snippets/hookonce.conf", "/etc/nginx/sites-enabled/sites"
    preparation = "sed -i 's/^worker_processes .*/worker_processes 1;/' /etc/nginx/nginx.conf"
    # The responder's location comes first.
    copied_files = {"nginx.conf": "sed -i 's|hookonce\\*.conf;|hookonce.conf; include snippets/hookonce-page.conf;|' " + sites_file}
    sites = """server { listen 8080 default_server; server_name _; return 444; }
        server { listen 8080; server_name shop.test; root DIR/shop; include snippets/hookonce*.conf; }
        server { listen 8080; server_name app.test; location / { proxy_pass http://127.0.0.1:3000; } include snippets/hookonce*.conf; }
    """
    last_file = sites_file
    staging = "server { listen 8080; server_name staging.test; satisfy any; allow 127.0.0.1; deny all; include snippets/hookonce*.conf; }"

    def test_behind_a_redirect_to_https(self):
        self.web.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test -keyout key -out certificate")
        self.web.write(self.sites_file, """server { listen 8080; return 301 https://shop.test:8443$request_uri; }
            ssl_certificate DIR/certificate; ssl_certificate_key DIR/key;
            server { listen 8443 ssl default_server; return 404; }
            server { listen 8443 ssl; server_name shop.test; root DIR/shop; include snippets/hookonce*.conf; }
        """.replace("DIR", str(self.web.dir)))
        self.web.restart()
        self.assertIn("https://shop.test:8443/webhooks/mailgun is a route", self.set_up("--provider", "mailgun", code=2))
        self.start(self.set_up())
        self.assertIn('200 {"outcome":"processed"}', self.web.run("hookonce trigger stripe invoice.paid"))
