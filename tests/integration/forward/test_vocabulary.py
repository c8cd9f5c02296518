"""A site that only forwards reads neither "sink" nor "outbox": not in a command's output or help, in the log, or on the dashboard."""
import re
import subprocess
import urllib.parse

import dashboard_case
import hook
from forward_case import STRIPE, Forward, event

# Programs use the log's field, the check's performance data, the findings' codes and the options' aliases, so those keep their names.
TERMS = re.compile(r"(?i)(?<![a-z_])(?<!alias: --)(sinks?|outbox)(?![a-z_=])")
REPORTS = ("status", "status --check", "status --check --warn-age 0", "causes", "doctor", "doctor --forwards", "config", "list", "review",
           "log", "rejected", "find evt_1", "show evt_1", "preview evt_1", "export --format csv", "forward list", "forward list --state delivered",
           "retry --dry-run", "retry --dry-run evt_1", "skip --dry-run evt_1", "forward retry --dry-run", "forward skip --dry-run",
           "forward replay --dry-run --forward billing --since 1h", "forward billing --since 1h --dry-run", "purge --dry-run",
           "erase --dry-run cus_1", "migrate", "handlers", "alerts", "config timeout", "config once", "config order", "config forward")
MISTAKES = ("forward other --since 1h", "forward list --forward other", "forward retry --forward other --yes", "forward pause other",
            "forward resume other", "forward retry 999 --yes", "forward skip 999 --yes", "forward replay --yes", "forward list --state other",
            "forward list --cause other", "forward", "send --event evt_1 --forward other", "send --event other --forward billing",
            "check-route --event evt_1 --forward other", "review resolve 999 --note seen", "review replay 999 --note again")
WRONG_SETTINGS = ("forward = other", "forward = ftp://shop", "forward = {url}\ntimeout = 5s", "forward = {url}\nonce = maybe", "once = on",
                  "forward = {url}\nlatest = on", "forward = {url}\ncommand = true", "forward = {url}\n[forwards app]",
                  "forward = app\n[forward app]", "forward = app\n[forward app]\nurl = {url}\nother = 1",
                  "forward = app\n[forward app]\nurl = {url}\npath = /a", "forward = app\n[forward app]\nurl = {url}\nlatest = on",
                  "forward = app\n[forward app]\nurl = {url}\nsecret = x\nformat = other", "[forward app]\nurl = {url}",
                  "forward = app\n[forward app]\nurl = {url}\n[forward app]\nurl = {url}", "forward = app app\n[forward app]\nurl = {url}",
                  "forward = {url}\n[forward billing]\nurl = {url}", "forward = app\n[forward app]\nurl = {url}\naggregate_type = a")


class Vocabulary(Forward):
    def setUp(self):
        super().setUp()
        self.found = set()

    def read(self, source, text):
        self.found |= {"%s: %s" % (source, line.strip()) for line in text.splitlines() if TERMS.search(line)}

    def run_all(self, *commands):
        """Returns their output."""
        printed = ""
        for command in commands:
            run = self.hookonce(*command.split(), code=None)
            self.assertNotRegex(run.stderr, "is not a valid option|unknown command", command)
            self.read(command, run.stdout + run.stderr)
            printed += run.stdout + run.stderr
        return printed

    def browse(self):
        """Follows the dashboard's links, once for each page and set of parameters."""
        due, seen = ["./"], set()
        while due:
            link = urllib.parse.urlsplit(due.pop())
            kind = link.path, tuple(urllib.parse.parse_qs(link.query))
            if link.netloc or kind in seen or re.search(r"\.\w+$", link.path):
                continue
            seen.add(kind)
            request = hook.variables(method="GET", path="/" + link.path.lstrip("./"), QUERY_STRING=link.query, SCRIPT_NAME="/hooks",
                                     REMOTE_USER="admin")
            response = hook.cgi(self.env, request, program=dashboard_case.PROGRAM)
            if response.headers.get("content-type", "").startswith("text/html"):
                page = dashboard_case.Page(response.body.decode())
                labels = [attributes.get(name) or "" for _, attributes in page.seen for name in ("title", "aria-label", "placeholder")]
                self.read("/" + link.path, "\n".join(page.texts + labels))
                due += [attributes["href"] for tag, attributes in page.seen if tag == "a"]
        self.assertGreater(len(seen), 8)

    def look(self, *commands):
        self.run_all(*commands, *REPORTS)
        self.browse()

    def site(self, *keys):
        self.write_conf("dashboard_operators = admin\n%sforward = %s/stripe\n%s\n" % (STRIPE, self.app.url, "\n".join(keys)))

    def arrive(self, number):
        self.assertAnswer(self.cgi(event("evt_%d" % number, data={"object": {"id": "in_%d" % number, "customer": "cus_1"}})), 200)

    def tearDown(self):
        self.assertFalse(self.found, "\n".join(sorted(self.found)))

    @hook.long
    def test_a_failing_forward(self):
        self.site()
        self.arrive(1)
        self.app.answer = lambda request: 500
        printed = self.run_all("dispatch --drain --max-attempts 1", "status", "status --check", "causes", "doctor", "list", "show evt_1")
        self.assertRegex(printed, r"HOOKONCE WARNING - billing order.paid: 1 unsent \(HTTP 500")

    @hook.slow
    def test_every_state(self):
        self.site("once = on")
        self.look()
        self.arrive(1)
        self.deliver(hook.paid("evt_invoice"))
        self.look("forward pause billing", "forward pause billing", "dispatch --drain", "retry evt_1 --yes")
        self.run_all("forward resume billing", "forward resume billing")
        responses = (lambda request: 500, lambda request: 200, lambda request: (429, {"Retry-After": 600}, b""), lambda request: 410,
                     lambda request: (500, {"Hookonce-Applied": request.headers["Hookonce-Key"],
                                            "Hookonce-Library": "node/1.1.0; middleware; no-rollback"}, b""))
        for self.app.answer in responses:
            self.look("forward resume billing", "forward retry --yes", "dispatch --drain")
        self.run_all("review replay 1 --note again", "review resolve 2 --note seen", "review resolve 1 --note seen", *MISTAKES)
        self.arrive(2)
        self.arrive(3)
        self.look("skip evt_2 --yes")

    @hook.slow
    def test_a_broken_site(self):
        self.site()
        self.arrive(1)
        for settings in "forward_secret = file:/nonexistent", "once = maybe", "[forward app]\nother = 1":
            self.site(settings)
            self.look("dispatch --drain")
        self.write_conf("dashboard_operators = admin\n%sforward = app\n[forward app]\nurl = %s\n" % (STRIPE, self.app.url))  # renamed too early
        self.look("dispatch --drain")

    @hook.slow
    def test_a_forward_with_a_section(self):
        self.write_conf("dashboard_operators = admin\n%sforward = app\n[forward app]\nurl = %s\nevent_type = order.*\nwhen = body:other 1\n"
                        "order = body:data.object.id\nlatest = on\n" % (STRIPE, self.app.url))
        self.arrive(1)
        self.look("dispatch --drain", "forward app --since 1h --yes", "forward app --since 1h --skip --yes")

    @hook.slow
    def test_wrong_settings(self):
        for settings in WRONG_SETTINGS:
            self.write_conf(STRIPE + settings.format(url=self.app.url) + "\n")
            self.run_all("config", "doctor", "dispatch --drain")

    def test_an_unlisted_success_and_its_erasure(self):
        self.site("success_codes = 200")
        self.arrive(1)
        self.app.answer = lambda request: (202, {}, b"queued for cus_1")
        self.assertIn("HTTP 202", self.run_all("dispatch --drain", "show evt_1", "erase --dry-run cus_1"))

    def test_help(self):
        overview = subprocess.check_output([hook.OPERATOR, "--help"], text=True)
        self.read("--help", overview)
        self.run_all(*("%s --help" % command for command in (*re.findall(r"(?m)^  ([a-z-]+) ", overview), "forward")))

    def test_the_terms_are_noticed(self):
        self.assertRegex(self.cli("outbox", "--help"), TERMS)
