"""A new user's first hour in a booted Container: the tutorial, Going to production and Forwarding, with only their commands.
The test adds what a reader brings: an editor, a browser and a mail relay. The host name is localhost, as the guide suggests for a rehearsal."""
import html
import re
import subprocess
import sys

import hook
import walkthrough

HANDLER = "Use a handler instead"
SHARED_DATABASE = "Use hookonce_once in a shared database"
OUR_SECTIONS = ("[sink billing]\n", "[alerts]\n")


class Reader:
    def __init__(self, host):
        self.host = host
        self.terminal = walkthrough.Terminal(host.command("cd hookonce; exec bash"))
        self.login = None

    def close(self):
        self.terminal.close()

    def follow(self, step):
        """Examples of application code, and sections for other endpoints, are only read."""
        step = step._replace(code=re.sub(r"(mail\.)?example\.org", "localhost", step.code))
        if step.language == "ini" and step.code.startswith(OUR_SECTIONS):
            self.edit(step.code)
        elif step.language == "sh":
            if login := re.search(r"login (\w+) with the password (\w+)", self.terminal.follow(step)):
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
        assert status == 200, page
        return page

    def click(self, page, label):
        """Submits the form that has the button."""
        form, = (form for form in re.findall(r"(?s)<form .*?</form>", page) if ">%s</button>" % label in form)
        fields = re.findall(r'name="(\w+)" value="([^"]*)"', form)
        return self.browse("do", "-H", "Origin: http://127.0.0.1",
                           *(arg for name, value in fields for arg in ("--data-urlencode", "%s=%s" % (name, html.unescape(value)))))

    def repair(self, step):
        """The dispatcher is stopped meanwhile, so that no automatic retry comes before the button."""
        self.host.run("sudo systemctl stop hookonce-dispatch")
        overview = self.browse("")
        notice = re.search(r'(?s)Notices.*<a href="./([^"]*)">1 outbox message is being retried</a>.*no such table: orders', overview)
        assert notice, overview
        assert 'href="./event?id=evt_3"' in self.browse(html.unescape(notice[1]))
        assert re.search(r"attempts? 1( to \d+)? failed", self.browse("event?id=evt_3"))
        self.follow(step)
        self.click(overview, "Retry 1 message")
        assert re.search(r"admin.* retry", self.host.run("sudo hookonce log"))
        self.host.run("sudo systemctl start hookonce-dispatch")

    def tutorial(self):
        """From step 2 on."""
        for step in walkthrough.steps("quickstart"):
            if "purchases RENAME" in step.code:
                self.repair(step)
            elif re.match(r"[2-9]\. ", step.heading):
                self.follow(step)

    def production(self):
        relay = subprocess.Popen(["nsenter", "--target", self.host.init, "--net", sys.executable, "-um", "aiosmtpd", "-n", "-l", "127.0.0.1:25"],
                                 stdout=subprocess.PIPE, text=True)
        try:
            hook.wait_for(lambda: self.terminal.type("true 3<>/dev/tcp/127.0.0.1/25\n")[0], 120, "the mail relay")
            for step in walkthrough.steps("production"):
                self.follow(step)
                if "Caddyfile" in step.code:
                    hook.wait_for(lambda: self.terminal.type("sudo caddy trust\n")[0], 120, "Caddy's certificate authority")
        finally:
            relay.terminate()
            mail = relay.communicate()[0]
        assert "To: ops@localhost" in mail, mail

    def forwarding(self):
        """Afterwards, an event goes through everything that the three guides have configured."""
        for step in walkthrough.steps("forwarding") + walkthrough.steps("exactly-once"):
            if step.heading != SHARED_DATABASE:
                self.follow(step)
        send = "sudo hookonce trigger --url https://example.org/webhooks/stripe --id evt_4 stripe checkout.session.completed\n"
        self.follow(walkthrough.Step("the last event", "sh", send * 2))
        look = "sqlite3 shop.sqlite 'SELECT session_id FROM orders' | grep -x cs_evt_4\nsudo hookonce causes\n"
        self.follow(walkthrough.Step("the last order", "sh", look, "cs_evt_4\nno problems found\n"))
