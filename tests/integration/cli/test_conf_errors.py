"""An error in the configuration stops only what depends on it. Each key of the table gets an invalid value, under plain CGI."""
import json
import re
import subprocess

import hook
from receiver import Route

TOP, ENDPOINT, FORWARD, ALERTS = "top", "endpoint", "forward", "alerts"
PLACES = {"above the first section": TOP, "in [endpoint NAME]": ENDPOINT, "in [alerts]": ALERTS}

# Every other key is needed for receiving.
SENDING = set("secret header success_codes success_text ca_file timeout concurrency max_attempts rate idempotency_window sign_url once".split())
OPTIONAL = set("healthz drain idle_poll handler_attempts confine prepare log dashboard_operators base_url"
               " spool_max_size spool_max_files spool_min_free".split())

INVALID = {"secret": "********", "database": "********", "header": "X Token", "api_key": "file:" + hook.NOWHERE}  # others: ? ?
# These take any text, so the error is to give them too often.
ANY_TEXT = set("dashboard_operators command name sendmail event_type aggregate_type recurring retry_changes reply success_text".split())


class Errors(hook.Case):
    def setUp(self):
        super().setUp()
        self.env = hook.environment()
        self.app = Route()
        self.addCleanup(self.app.close)
        self.acknowledged = []

    def site(self, place=None, line=""):
        """Writes a valid file, with one more line."""
        sections = {TOP: "", ENDPOINT: hook.ENDPOINT + "\nforward = app", FORWARD: "[forward app]\nurl = " + self.app.url,
                    ALERTS: "[alerts]\ncommand = true"}
        if place:
            sections[place] = re.sub(r"\n%s = .*" % line.split()[0], "", sections[place]) + "\n" + line
        self.write_conf(*sections.values())

    def arrived(self):
        return sorted(request.headers["Hookonce-Event-Id"] for request in self.app.requests)

    def observe(self, place, line):
        """Returns what works despite the line, and the severity of its finding. Then corrects the file."""
        event_id = "evt_%03d" % len(self.acknowledged)
        self.site(place, line)
        self.hookonce("config", code=3)
        status = self.cgi(hook.event(event_id, "order.paid", {})).status
        self.assertIn(status, (200, 500))
        self.drain_queue(code=None)
        works = {"receive": status == 200, "send": event_id in self.arrived(), "purge": self.hookonce("purge", "--dry-run", code=None).returncode == 0}
        findings = json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"]
        severities = {f["severity"] for f in findings if f["code"] in ("config_section", "config_unusable", "secret_file")}
        self.site()
        if status == 200:
            self.acknowledged.append(event_id)
            self.drain_queue()
        self.assertEqual((self.arrived(), self.db.count("webhook_inbox")), (self.acknowledged, len(self.acknowledged)))
        return " ".join(job for job in works if works[job]), min(severities, default="none")

    def test_each_kind(self):
        for place, line, expected in ((TOP, "keep_payloads = 6m", ("receive send", "warning")),
                                      (ENDPOINT, "keep_payloads = 90d", ("receive send", "warning")),
                                      (ENDPOINT, "timeout = 30", ("receive purge", "critical")),
                                      (ENDPOINT, "concurrency = 1\nconcurrency = 4", ("receive purge", "critical")),
                                      (FORWARD, "timeout = 30\norder = customer", ("purge", "critical")),
                                      (ENDPOINT, "concurency = 1", ("purge", "critical")),
                                      (TOP, "keep_payload = 90d", ("", "critical"))):
            with self.subTest(line):
                self.assertEqual(self.observe(place, line), expected)

    @staticmethod
    def expected(place, key):
        if key.startswith("keep_"):
            return "receive send", "warning"
        if place == TOP:
            return ("receive send purge", "warning") if key in OPTIONAL else ("", "critical")
        if place == ALERTS or key == "api_key":
            return "receive send purge", "critical"
        return ("receive purge" if place == FORWARD and key in SENDING | {"url"} else "purge"), "critical"

    @hook.long
    def test_every_key(self):
        keys = re.findall(r"^(\w+), ([^:]+):", self.hookonce("config", "keys").stdout, re.M)
        self.assertGreater(len(keys), 100)
        for key, where in keys:
            place = PLACES.get(where, FORWARD)
            line = "%s = %s\n" % (key, INVALID.get(key, "? ?")) * (5000 if key in ANY_TEXT else 1)
            with self.subTest(place=place, key=key):
                self.assertEqual(self.observe(place, line), self.expected(place, key))
                if place == FORWARD and key in SENDING:
                    inherited = line.replace("secret", "forward_secret").replace("X Token", "X Token: 1")
                    self.assertEqual(self.observe(ENDPOINT, inherited), self.expected(place, key))

    def test_an_error_is_printed_once(self):
        self.site(FORWARD, "concurency = 1")
        for command in "causes", "config":
            run = self.hookonce(command, code=None)
            self.assertEqual((run.stdout + run.stderr).count("concurency"), 1, run)

    def test_config_still_prints_the_settings(self):
        """The Debian package and the container read them, to migrate and to start."""
        self.site(TOP, "keep_payloads = 6m\nconfine = onn")
        self.assertLessEqual({"database = " + self.db.url, "keep_payloads = forever", "confine = on"},
                             set(self.hookonce("config", code=3).stdout.splitlines()))

    def test_config_ends_with_the_place_of_a_misplaced_key(self):
        """The settings fill more than a screen, and would hide an error above them."""
        for place, line, proper in ((ENDPOINT, "keep_payloads = 90d", "above the first section"), (ALERTS, "drain = 2s", "above the first section"),
                                    (TOP, "concurrency = 1", "[forward NAME]"), (FORWARD, "livemode = true", "[endpoint NAME]"),
                                    (ENDPOINT, "email = ops@example.com", "[alerts]")):
            with self.subTest(line):
                self.site(place, line)
                run = subprocess.run([hook.OPERATOR, "config"], env=self.env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                self.assertEqual(run.returncode, 3)
                self.assertRegex(run.stdout, r'misplaced key "%s": it belongs .*%s\n\Z' % (line.split()[0], re.escape(proper)))
