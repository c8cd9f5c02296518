"""A new user's first hour in a booted Container: Installation, Going to production and Forwarding, with only their commands.
The test adds what a reader brings: an editor, a browser and a mail relay. The host name is localhost, as the guide suggests for a rehearsal."""
import html
import re
import subprocess
import sys

import hook
import walkthrough

# The README's endpoint, its reader's route, and the example shop's route.
PATH, ROUTE, SHOP = "/hookonce/billing", "https://example.org/webhooks/stripe", "http://127.0.0.1:3000/stripe"
HANDLER = "Install for handlers"
SHARED_DATABASE = "Use hookonce_once in a shared database"
LOGIN = r"login (\w+) with the password (\w+)"
FORWARD_GUIDES = "forwarding", "exactly-once"
FORWARD_SETTINGS = ("timeout = ", "order = ", "once = ")


class Reader:
    def __init__(self, host, prefix="/usr/local", path="/webhooks/stripe"):
        """The reader writes this path for the guides' own. The default is that of setup."""
        self.host, self.prefix, self.path = host, prefix, path
        self.terminal = walkthrough.Terminal(host.command("cd hookonce; exec bash"))
        self.login = None

    def close(self):
        self.terminal.close()

    def follow(self, step):
        """Examples of application code, and sections for other endpoints, are only read."""
        step = step._replace(code=re.sub(r"(mail\.)?example\.org", "localhost", step.code).replace("/usr/local", self.prefix))
        step = step._replace(code=step.code.replace(PATH, self.path))
        if step.language == "ini" and step.code.startswith(FORWARD_SETTINGS):
            self.edit("[endpoint billing]\n" + step.code)
        elif step.language == "ini" and step.code.startswith("base_url"):
            conf = self.host.root / "etc/hookonce.conf"
            conf.write_text(re.sub(r"(?m)^(?=\[)", step.code, conf.read_text(), count=1))
            self.host.run("sudo hookonce config")
        elif step.language == "sh":
            if login := re.search(LOGIN, self.terminal.follow(step)):
                self.login = "%s:%s" % login.groups()

    def section(self, guide, heading):
        steps = [step for step in walkthrough.steps(guide) if step.heading == heading]
        assert steps, heading
        for step in steps:
            self.follow(step)

    def edit(self, block):
        """Adds the block's new lines to its section of the configuration, or appends the section."""
        conf = self.host.root / "etc/hookonce.conf"
        text, (section, *lines) = conf.read_text(), block.splitlines(keepends=True)
        if section not in text:
            text += "\n" + section
        conf.write_text(text.replace(section, section + "".join(line for line in lines if line not in text)))
        self.host.run("sudo hookonce config")

    def browse(self, path, *args):
        cookies = str(self.host.root / "tmp/cookies")
        status, page = self.host.curl("/hooks/" + path, "-u", self.login, "-b", cookies, "-c", cookies, "-L", *args)
        assert status == (409 if ">Confirm</button>" in page else 200), page
        return page

    def click(self, page, label):
        """Submits the form whose button begins with the label."""
        form, = (form for form in re.findall(r"(?s)<form .*?</form>", page) if re.search(">%s[^<]*</button>" % label, form))
        fields = re.findall(r'name="(\w+)" value="([^"]*)"', form)
        return self.browse("do", "-H", "Origin: http://127.0.0.1",
                           *(arg for name, value in fields for arg in ("--data-urlencode", "%s=%s" % (name, html.unescape(value)))))

    def readme(self, route, secret):
        """Installs as the README says, except for its step for nginx. Returns what setup has printed."""
        build, _, setup, trigger, show = (step for step in walkthrough.steps("README") if step.heading == "Install on a server")
        self.follow(build)
        said = self.host.converse(setup.code.replace(ROUTE, route).replace(PATH, self.path),
                                  (("Provider", ""), ("Web server", ""), ("Database", ""), ("secret", secret)))
        self.login = "%s:%s" % re.search(LOGIN, said).groups()
        self.follow(trigger)
        self.follow(show)
        return said

    def rehearse(self):
        """Sets up an endpoint for the example shop, and sends it an event."""
        self.section("quickstart", "Rehearse with the example shop")
        self.section("install", "Set up an endpoint")
        self.section("quickstart", "Send the shop an event")

    def repair(self):
        """An operator's button works behind the web server. The dispatcher is stopped meanwhile, so that no automatic retry comes first."""
        self.follow(walkthrough.Step("an outage", "sh", "sqlite3 shop.sqlite 'ALTER TABLE orders RENAME TO purchases'\n"
                                     "sudo hookonce trigger --id evt_3 stripe checkout.session.completed\n"))
        hook.wait_for(lambda: "no such table: orders" in self.browse(""), 120, "the failed forward")
        self.host.run("sudo systemctl stop hookonce-dispatch; sqlite3 shop/shop.sqlite 'ALTER TABLE purchases RENAME TO orders'")
        page = self.click(self.browse(""), "Retry 1 ")
        if ">Confirm</button>" in page:
            self.click(page, "Confirm")
        assert re.search(r"admin.* retry", self.host.run("sudo hookonce log"))
        self.host.run("sudo systemctl start hookonce-dispatch")
        hook.wait_for(lambda: "cs_evt_3" in self.host.run("sqlite3 shop/shop.sqlite 'SELECT * FROM orders'", code=None), 120, "the order")

    def production(self):
        relay = subprocess.Popen(["nsenter", "--target", self.host.init, "--net", sys.executable, "-um", "aiosmtpd", "-n", "-l", "127.0.0.1:25"],
                                 stdout=subprocess.PIPE, text=True)
        try:
            hook.wait_for(lambda: self.terminal.type("true 3<>/dev/tcp/127.0.0.1/25\n")[0], 120, "the mail relay")
            caddy = [step for step in walkthrough.steps("servers") if step.heading == "Put Caddy in front"]
            for step in caddy + walkthrough.steps("production"):
                self.follow(step)
                if "Caddyfile" in step.code:
                    hook.wait_for(lambda: self.terminal.type("sudo caddy trust\n")[0], 120, "Caddy's certificate authority")
        finally:
            relay.terminate()
            mail = relay.communicate()[0]
        assert "To: ops@localhost" in mail, mail

    def forwarding(self):
        """Afterwards, an event goes through everything that the guides have configured."""
        self.section("install", "Add or change the route")
        self.section("install", "See an event arrive")
        self.section("retries", "Keep events in order")
        for guide in FORWARD_GUIDES:
            for step in walkthrough.steps(guide):
                if step.heading != SHARED_DATABASE:
                    self.follow(step)
        send = "sudo hookonce trigger --url https://example.org/hookonce/billing --id evt_4 stripe checkout.session.completed\n"
        self.follow(walkthrough.Step("the last event", "sh", send * 2))
        look = "sqlite3 shop.sqlite 'SELECT session_id FROM orders' | grep -x cs_evt_4\nsudo hookonce causes\n"
        self.follow(walkthrough.Step("the last order", "sh", look, "cs_evt_4\nno problems found\n"))
