"""A new user follows the README and then its guides, in sequence, on one server: handler, forward, exactly once, production and
troubleshooting. Commands and file names come from the pages. The test adds what a reader brings: an editor, HTTPS, a mail relay and Stripe."""
import re
import secrets
import subprocess
import sys
import time
import unittest

import first_hour
import guides
import hook
import private_server
import walkthrough

# An application behind nginx, as Certbot leaves it. The reader's line goes in place of %s.
NGINX_SITE = """
server {
    listen 80;
    server_name localhost;
    return 301 https://$host$request_uri;
}
server {
    listen 443 ssl;
    server_name localhost;
    ssl_certificate /etc/localhost.pem;
    ssl_certificate_key /etc/localhost.pem.key;
    %s
    location / { return 404; }
    location /webhooks/ { proxy_pass http://127.0.0.1:3000; }
}
"""
# Without sudo, hookonce runs as a user who cannot read the configuration.
UNPRIVILEGED = 'hookonce() { setpriv --reuid nobody --regid nogroup --clear-groups hookonce "$@"; }\n'


def quoted(guide, heading, pattern):
    """The matches of a pattern that are a whole code span in a section's prose."""
    section = re.search(r"^#+ %s\n(.*?)(?=^##+ |\Z)" % re.escape(heading), guides.FENCED.sub("", guides.read(guide)), re.M | re.S)
    found = [span for span in re.findall(r"`([^`]+)`", section[1]) if re.fullmatch(pattern, span)]
    assert found, "%s, %s: no %s" % (guide, heading, pattern)
    return found


def let_responders_reload():
    """A responder checks its files before a request, unless it has done so in the last second, so this holds on any machine.
    Probing for the new secret instead would cause rejections, of which doctor then warns."""
    time.sleep(1.1)


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class FirstDay(unittest.TestCase):
    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.reader = first_hour.Reader(self.host, path=first_hour.PATH)
        self.addCleanup(self.reader.close)
        self.type(UNPRIVILEGED)

    def type(self, commands, shown=None):
        return self.reader.terminal.follow(walkthrough.Step("typed", "sh", commands.rstrip("\n") + "\n", shown))

    def type_quoted(self, guide, heading, pattern):
        """No command may be about an endpoint or a forward that the server does not have, even if it succeeds."""
        printed = "".join(self.type(command) for command in quoted(guide, heading, pattern))
        self.assertNotRegex(printed, "has no (endpoint|forward)")
        return printed

    def enter_sql(self, psql, sql):
        self.type("%s -q -v ON_ERROR_STOP=1 <<'SQL'\n%sSQL" % (psql, sql))

    def query(self, sql):
        return self.host.run("sudo -u postgres psql -At billing -c \"%s\"" % sql).split()

    def edit_secret(self, guide, heading, secret):
        """Like sudoedit, this creates the file if the guide names one that does not exist."""
        command, = quoted(guide, heading, r"sudoedit \S+")
        self.host.path(command.split()[1]).write_text(secret + "\n")

    def deliver(self, event_id, secret):
        """As Stripe does. Returns the status and the body."""
        body = hook.event(event_id, "checkout.session.completed", {"id": "cs_" + event_id, "amount_total": 4200})
        return self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body, secret), "-H", "Content-Type: application/json",
                              "--data-binary", body)

    def await_port(self, port):
        hook.wait_for(lambda: self.reader.terminal.type("true 3<>/dev/tcp/127.0.0.1/%d\n" % port)[0], 60, "port %d" % port)

    def start_shop(self):
        """Returns its secret. The terminal stays in the source's directory."""
        self.type("make install")
        self.reader.section("quickstart", "Rehearse with the example shop")
        self.await_port(3000)
        return self.type("cat secret; cd ~/hookonce; make uninstall >/dev/null").strip()

    def restart_shop(self, secret):
        """The shop gets the secret as it got the first one."""
        self.type("cd ~/shop; kill $!; wait $! || true; echo %s >secret" % secret)
        self.type("".join(guides.blocks("quickstart", "Rehearse with the example shop")[0].splitlines(True)[-2:]))
        self.await_port(3000)

    def follow_the_readme(self):
        """Returns the secret that setup was given."""
        secret = self.start_shop()
        self.assertNotIn("pg_dump", self.reader.readme(first_hour.SHOP, secret))
        self.assertIn("accepted", self.type("sudo hookonce trigger stripe invoice.paid"))
        self.assertEqual(self.query("SELECT count(*) FROM invoices"), ["0"])
        self.enter_sql("sudo -u postgres psql billing", *guides.blocks("README", "Or handle it in SQL"))
        return secret

    def write_a_handler(self):
        psql, = quoted("handlers", "Write a handler", r"sudo .* psql .*")
        for heading in "Write a handler", "Add your own effect to a payment":
            self.enter_sql(psql, guides.blocks("handlers", heading)[0])
        for step in walkthrough.steps("handlers"):
            if step.heading == "Test a handler":
                self.assertEqual(guides.missing_lines(step.shown, self.type(step.code)), [])

    def forward(self):
        """Returns the example shop's new secret."""
        secret = "whsec_" + secrets.token_hex(16)
        self.restart_shop(secret)
        self.reader.section("install", "Add or change the route")
        let_responders_reload()
        self.reader.section("install", "See an event arrive")
        self.reader.section("quickstart", "Send an event straight to your route")
        self.type_quoted("troubleshooting", "The route responds with an error", r"sudo hookonce causes")
        hold = quoted("operations", "Operations", r"hookonce forward (pause|resume) NAME")
        printed = "".join(self.type("sudo " + command.replace("NAME", "billing")) for command in hold)
        self.assertNotRegex(printed, "has no (endpoint|forward)")
        self.assertRegex(printed, "(?s)forward billing is paused.*forward billing is resumed")
        return secret

    def apply_exactly_once(self):
        secret = self.type(guides.blocks("exactly-once", "Set the secret")[0]).strip()
        self.assertRegex(secret, r"\A\w{32,}\Z")
        self.assertEqual(secret, self.host.path("/etc/hookonce.application-secret").read_text().strip())
        self.reader.section("exactly-once", "Check your route")
        self.assertIn("once = on for the endpoint billing", self.type_quoted("exactly-once", "Roll out safely", r"sudo hookonce setup .*"))

    def start_mail_relay(self):
        relay = subprocess.Popen(["nsenter", "--target", self.host.init, "--net", sys.executable, "-um", "aiosmtpd", "-n", "-l", "127.0.0.1:25"],
                                 stdout=subprocess.DEVNULL)
        self.addCleanup(relay.wait)
        self.addCleanup(relay.terminate)
        self.await_port(25)

    def connect_the_provider(self, secret):
        self.edit_secret("providers", "Register a new webhook", secret)
        self.restart_shop(secret)
        let_responders_reload()
        self.type_quoted("production", "Connect the provider", r"sudo hookonce .*")
        self.type_quoted("providers", "Switch from test mode to live mode", r"sudo hookonce .*")

    def go_to_production(self, secret):
        self.host.serve_https()
        self.start_mail_relay()
        first, *others = walkthrough.steps("production")
        self.reader.follow(first)
        self.connect_the_provider(secret)
        for step in others:
            self.reader.follow(step)
        purge, = re.findall(r"(?m)^[^#].* (hookonce purge.*?) 2>", self.host.path("/etc/cron.d/hookonce").read_text())
        preview = self.type("sudo -u hookonce %s --dry-run" % purge)
        self.assertIn("receipts would be deleted", preview)
        self.assertNotIn("dead-lettered", preview)
        self.type("sudo -u hookonce " + purge)

    def troubleshoot(self, rehearsals):
        """The rejected deliveries are those with the rehearsals' secrets."""
        self.reader.section("troubleshooting", "Find out what is wrong")
        for secret in rehearsals:
            self.assertEqual(self.deliver("evt_rehearsal", secret), (400, '{"error":"signature_mismatch"}\n'))
        self.type("sudo service hookonce reload")  # the processes write their counts now, not within a minute
        rejected, _ = guides.blocks("troubleshooting", "The signature is rejected")
        hook.wait_for(lambda: re.search(r"billing +signed .* signature_mismatch", self.type(rejected)), 60, "the rejection")
        file, = quoted("troubleshooting", "The signature is rejected", r"/etc/\S+")
        self.assertIn("secret = file:" + file, self.host.path("/etc/hookonce.conf").read_text())
        self.type_quoted("troubleshooting", "Requests get 500 or 503", r"sudo .*hookonce .*")

    def test_from_the_readme_to_a_real_payment(self):
        first, live = self.follow_the_readme(), "whsec_" + secrets.token_hex(16)
        self.write_a_handler()
        second = self.forward()
        self.apply_exactly_once()
        self.go_to_production(live)
        self.troubleshoot((first, second))
        self.assertEqual([self.deliver("evt_live", live) for _ in range(2)], [(200, '{"outcome":"%s"}\n' % word) for word in ("accepted", "duplicate")])
        confirmed, = quoted("exactly-once", "Roll out safely", r".*Hookonce-Applied|.* confirmed .*")
        hook.wait_for(lambda: confirmed in self.host.run("sudo hookonce show evt_live"), 120, "the confirmation")
        self.type("sqlite3 shop.sqlite 'SELECT * FROM orders' | grep -e live -e rehearsal", "cs_evt_live|4200\n")
        self.assertEqual(self.query("SELECT session_id FROM checkouts WHERE session_id ~ 'live|rehearsal'"), ["cs_evt_live"])
        self.assertEqual(self.query("SELECT count(*) FROM hookonce_receipts WHERE event_id = 'evt_rehearsal'"), ["0"])

    def test_a_route_behind_nginx(self):
        """The route has the path that setup would choose. The README and one guide lead to production, and no command fails."""
        secret, site = self.start_shop(), self.host.path("/etc/nginx/sites-available/default")
        self.host.create_certificate()
        site.write_text(NGINX_SITE % "")
        self.host.run("ln -sf ../sites-available/default /etc/nginx/sites-enabled; update-rc.d nginx enable; service nginx start")
        site.write_text(NGINX_SITE % guides.blocks("README", "Install on a server")[1])
        self.reader.readme(first_hour.ROUTE.replace("example.org", "localhost"), secret)
        self.start_mail_relay()
        for step in walkthrough.steps("production"):
            self.reader.follow(step)
        self.assertIn("evt_sample", self.type("curl -sSf -u %s https://localhost/hookonce/dashboard/events" % self.reader.login))
        self.assertNotIn("At Stripe", self.type("sudo hookonce setup --yes --start --endpoint billing --once"))
        site.write_text(NGINX_SITE % "")
        self.host.run("service nginx restart")
        self.assertIn("url_failing", self.type("for _ in 1 2; do sudo hookonce status --check || true; done"))
        for command in "trigger stripe customer.created", "doctor":
            self.assertIn('add "include snippets/hookonce*.conf;"', self.type("sudo hookonce %s 2>&1 || true" % command))

    def test_install_and_uninstall(self):
        self.reader.section("install", "From source")
        self.reader.rehearse()
        web_server, _, without_systemd, data = guides.blocks("install", "Uninstall")
        self.type("cd ~/hookonce\n" + web_server + without_systemd + data)
        self.assertEqual(self.host.run("find /etc /usr/local/bin /var/lib -maxdepth 3 -name hookonce -o -name '*hookonce.*'"), "")

    def test_the_installation_guide_continues_the_readme(self):
        """Its setup finds the database and the endpoint, and says so instead of what the guide shows."""
        self.follow_the_readme()
        self.restart_shop("whsec_" + secrets.token_hex(16))
        self.assertIn("hookonce.billing.old-1.secret", self.type(guides.blocks("install", "Set up an endpoint")[0]))
        self.type('test "$(sudo cat /etc/hookonce.billing.secret)" = "$(cat secret)"')
        let_responders_reload()
        self.reader.section("quickstart", "Send the shop an event")

    def test_the_backup_of_an_application_that_shares_the_database(self):
        """setup warns exactly as long as the dump fails, and both remedies of the guide work."""
        self.type("make install; sudo update-rc.d postgresql enable && sudo service postgresql start; useradd shop")
        setup = guides.blocks("handlers", first_hour.HANDLER)[0].partition("\n")[2]
        warning = "pg_dump as the role shop cannot read hookonce's tables in the schema hooks. It needs a grant"
        self.assertIn(warning, self.type(setup))
        self.assertIn("permission denied", self.host.run("sudo -u shop pg_dump billing", code=1))
        without, grant = guides.blocks("database", "Your application's backup")
        self.type("install -d -o shop ~/backup; cd ~/backup; sudo -u shop " + without + grant + "sudo -u shop pg_dump -f whole.sql billing")
        self.assertNotIn("pg_dump", self.type(setup.splitlines()[-1]))
