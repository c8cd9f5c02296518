"""setup --cgi with the real Apache and lighttpd, on a server without systemd. test_boot_cgi.py boots one with systemd."""
import re
import shlex

import cgi_site
import first_hour
import guides
import hook
import private_server

FILES = "cat /etc/hookonce.* /etc/cron.d/hookonce /etc/*/conf-enabled/*hookonce*; ls -l /etc/hookonce.*"


class Server:
    def setUp(self):
        if not private_server.is_possible():
            self.skipTest("needs the right to mount, and a build without sanitizers")
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.host.run("rm -rf /etc/sv/hookonce-* /etc/apache2/conf-*/hookonce*; make -s -C hookonce install\n" + self.preparation)
        self.create_application()
        self.host.run("setsid php -S 127.0.0.1:3000 /var/app/route.php >/dev/null 2>&1 &")

    def run_job(self, name):
        """Runs a line of the cron file as cron does, with the file's variables."""
        user, command = self.jobs()[name]
        variables = re.findall(r"(?m)^\w+=.*", self.host.run("cat " + cgi_site.CRON_FILE))
        self.host.run("cd /var/lib/hookonce/home; sudo -u %s env -i %s sh -c %s" % (user, " ".join(variables), shlex.quote(command)))

    def check_retry(self):
        """The responder's own process has ended, so only the job can retry."""
        self.host.run("service cron stop; touch /var/app/down; sed -i 's/^drain = .*/drain = 1s/' /etc/hookonce.conf")
        self.deliver("evt_retried")
        hook.wait_for(self.host.path("/var/app/failed").exists, what="the first attempt")
        hook.wait_for(lambda: "hookonce" not in self.host.run("ps -u www-data -o comm= | grep -vx hookonce-timer"), 120, "the end of drain")
        self.assertRegex(self.host.run("hookonce doctor", code=1), "FAILED +services +cron is not running")
        self.host.run("rm /var/app/down")
        self.assertNotIn("evt_retried", self.forwarded())
        hook.wait_for(lambda: self.run_job("worker") or "evt_retried" in self.forwarded(), 120, "the retry")

    def check_spool(self):
        self.host.run("echo 'spool = on' >>/etc/hookonce.conf; service postgresql stop")
        self.deliver("evt_spooled", "spooled")
        self.host.run("service postgresql start")
        hook.wait_for(lambda: self.run_job("worker") or "evt_spooled" in self.forwarded(), 120, "the replay")

    def check_other_jobs(self):
        self.host.run("printf '[alerts]\\ncommand = true\\n' >>/etc/hookonce.conf; service cron start; hookonce backup enable")
        self.sql("UPDATE webhook_inbox SET received_at = received_at - interval '40 days', processed_at = processed_at - interval '40 days'"
                 " WHERE event_id = 'evt_1'; UPDATE outbox SET published_at = published_at - interval '40 days'")
        for name in "alerts", "purge":
            self.run_job(name)
        self.assertEqual(self.sql("SELECT payload ? 'data' FROM webhook_inbox WHERE event_id = 'evt_1'"), "f")
        self.assertRegex(self.host.run("hookonce doctor"), "(?s)ok +cron.*ok +alerts +last run.*ok +backup +last dump")

    def check_later_setups(self):
        before = self.host.run(FILES)
        self.host.run("hookonce setup --yes --start")
        self.change_to("--cgi")
        self.assertEqual(self.host.run(FILES), before)
        said = self.host.run("hookonce setup --yes --provider github --path /code --secret file:secret")
        self.host.run(re.search("Apply the changes: (.*)", said)[1])
        self.assertEqual(self.host.curl("/code")[0], 405)
        self.host.run("echo 'forward = off' >>/etc/hookonce.conf")
        self.check_is_cgi()

    def check_another_site_s_login(self):
        self.host.run("echo admin:$(openssl passwd -apr1 preview) >/etc/staging.users; printf %%s %s >>%s; service %s restart"
                      % (shlex.quote(self.staging), self.last_file, self.unit))
        self.assertEqual(self.host.curl(self.dashboard, "-H", "Host: staging.test", "-u", "admin:preview")[0], 401)
        self.assertEqual(self.host.curl(first_hour.PATH, "-H", "Host: staging.test")[0], 405)

    def test_a_new_site(self):
        self.assertNotIn("hookonce.target", self.set_up())
        self.deliver("evt_1")
        self.await_forwards()
        self.check_dashboard()
        self.create_handler()
        self.check_handler("cus_1")
        self.check_later_setups()
        self.check_retry()
        self.check_spool()
        self.await_forwards()
        self.check_other_jobs()
        self.check_another_site_s_login()

    def test_from_fastcgi_and_back(self):
        """Events arrive meanwhile. The list of URLs and the handler's grant stay."""
        self.set_up(cgi=False)
        self.host.run("hookonce setup --yes --start --provider github --path /code --secret file:secret; echo 'forward = off' >>/etc/hookonce.conf")
        self.create_handler()
        self.assertIn("needs --start", self.host.run("hookonce setup --yes --cgi", code=2))
        for option, check in ("--cgi", self.check_is_cgi), ("--fastcgi", self.check_is_fastcgi):
            before = self.host.run(FILES)
            self.assertIn("would change", self.host.run("hookonce setup --yes --start --dry-run " + option))
            self.assertEqual(self.host.run(FILES), before)
            with self.traffic(option.strip("-")):
                self.change_to(option)
            self.check_handler("cus_" + option.strip("-"))
            self.await_forwards()
            self.assertEqual(self.host.curl("/code")[0], 405)
            self.check_dashboard()
            check()


@hook.slow
class Apache(Server, cgi_site.Checks):
    """mod_fcgid would take a program that is named like the responder, and the second site passes everything on."""
    unit, last_file = "apache2", "/etc/apache2/sites-enabled/staging.conf"
    preparation = "a2dismod -q -f cgid cgi; a2enmod -q fcgid proxy_http; update-rc.d apache2 enable"
    staging = """<VirtualHost *:80>
            ServerName staging.test
            ProxyPass / http://127.0.0.1:3000/
            <Location /hookonce/dashboard>
                <If "true">
                    AuthUserFile /etc/staging.users
                </If>
            </Location>
        </VirtualHost>
    """

    def check_is_cgi(self):
        super().check_is_cgi()
        self.host.run("ss -lxp | grep hookonce.fcgi", code=1)

    def test_the_guides_save_a_secret_and_disable_the_module(self) -> None:
        self.set_up()
        save, _ = guides.blocks("monitoring", "Alerts in a chat")
        self.host.run('sudoedit() { echo pasted >"$1"; }\n' + save)
        self.assertEqual(self.host.run("sudo -u www-data cat /etc/hookonce.slack.secret"), "pasted\n")
        self.host.run("sudo -u daemon test ! -r /etc/hookonce.slack.secret")
        disconnect, disable = re.findall(r"`(sudo a2dis[^`]*)`", guides.read("install"))
        self.host.run("%s && %s && service apache2 restart" % (disconnect, disable))
        self.assertNotRegex(self.host.run("apache2ctl -M"), r" cgid?_module")

    def test_a_cgi_dashboard_in_the_responder_s_file_does_not_make_a_cgi_site(self):
        self.host.run("S=%s hookonce setup --yes --endpoint billing --path %s --secret env:S --login none --forward %s\n"
                      "sed '1,/--- hookonce/d' /usr/local/share/doc/hookonce/httpd-conf/page-apache.conf"
                      " >>/etc/apache2/conf-available/hookonce.conf" % (hook.SECRET, first_hour.PATH, first_hour.SHOP))
        self.assertRegex(self.host.run("hookonce setup --yes --start"), "started +hookonce and cron")
        self.deliver("evt_1")


@hook.slow
class Lighttpd(Server, cgi_site.Checks):
    unit, last_file, preparation = "lighttpd", "/etc/lighttpd/lighttpd.conf", "update-rc.d lighttpd enable"
    snippet = "/etc/lighttpd/conf-available/50-hookonce.conf"
    staging = """$HTTP["host"] == "staging.test" {
            auth.backend.htpasswd.userfile = "/etc/staging.users"
            server.document-root = "/var/www"
            setenv.add-environment = ( "STAGE" => "1" )
        }
    """

    def test_members_of_the_web_server_s_group_get_no_secret(self):
        self.host.run("useradd --system -G www-data editor")
        self.set_up()
        for option in "--cgi", "--fastcgi", "--cgi":
            self.change_to(option)
            self.host.run("sudo -u editor sh -ec 'test ! -r /etc/hookonce.conf; test ! -r /etc/hookonce.billing.secret'")
        self.deliver("evt_1")

    def test_an_edit_of_the_snippet_is_not_lost(self):
        self.set_up(cgi=False)
        self.host.run("sed -i '/max-request-size/a\\    url.access-deny = ( \"x\" )' " + self.snippet)
        before = self.host.run(FILES)
        self.assertIn("would lose your line 'url.access-deny = ( \"x\" )'", self.change_to("--cgi", code=2))
        self.assertEqual(self.host.run(FILES), before)
        self.host.run("sed -i 's/url.access-deny/#&/' " + self.snippet)
        self.change_to("--cgi")
        self.host.run("hookonce setup --yes --fastcgi --config /etc/shop.conf --database shop --path /hookonce/shop --secret file:secret")
        self.check_is_cgi()

    def test_the_body_limit_of_an_earlier_release_is_raised(self):
        """It does not count as an edit either. The same limit stays if the administrator has chosen it."""
        self.set_up(cgi=False)
        former = ("sed -i 's/= 65536/= 25600/; s/64 MB, the highest value that max_body allows/25 MB, the maximum event size of GitHub and GitLab/' "
                  + self.snippet)
        for option in "--fastcgi", "--cgi":
            self.host.run(former)
            self.change_to(option)
            self.host.run("grep -q 'max-request-size = 65536' " + self.snippet)
        self.host.run("sed -i 's/= 65536/= 25600/' " + self.snippet)
        self.change_to("--cgi")
        self.host.run("grep -q 'max-request-size = 25600' " + self.snippet)

    def test_a_site_that_was_made_by_hand(self):
        """It has the shipped files, with a user in the cron file who does not exist."""
        self.host.run("cd /usr/local/share/doc/hookonce/httpd-conf; cp hookonce.cron /etc/cron.d/hookonce\n"
                      "S=%s hookonce setup --yes --user www-data --endpoint billing --path %s --secret env:S --login none --forward %s\n"
                      "sed '1,/--- hookonce/d; s,/webhooks,/hookonce,' lighttpd-cgi.conf >%s; lighty-enable-mod hookonce"
                      % (hook.SECRET, first_hour.PATH, first_hour.SHOP, self.snippet))
        self.host.run("hookonce setup --yes --start")
        self.host.run(cgi_site.HAS_RESIDENTS, code=1)
        self.change_to("--cgi")
        self.assertEqual({user for user, _ in self.jobs().values()}, {"www-data"})
        self.deliver("evt_1")
        self.assertIn("setup has not written " + self.snippet, self.change_to("--fastcgi", code=2))
        self.host.run(": >" + self.snippet)
        self.change_to("--fastcgi")
        self.deliver("evt_2")
        self.await_forwards()

    def test_what_cannot_work_is_refused(self):
        for options, message in (("--fastcgi", "either --cgi or --fastcgi"), ("--server nginx", "only for Apache and lighttpd"),
                                 ("--server none", "only for Apache and lighttpd"), ("--user shop", "runs CGI programs as www-data"),
                                 ("--config /etc/shop.conf", "needs the configuration /etc/hookonce.conf")):
            self.assertIn(message, self.host.run("S=%s hookonce setup --yes --cgi --secret env:S %s" % (hook.SECRET, options), code=2))
        self.assertEqual(self.host.run("find /etc -name '*hookonce*'"), "")
