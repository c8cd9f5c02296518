"""An error in the configuration stops only what depends on it. Each key of the table gets an invalid value, is repeated, and is put
into a wrong section, under plain CGI."""
import json
import re
import resource
import subprocess

import guides
import hook
import receiver
from receiver import Route

TOP, ENDPOINT, FORWARD, ALERTS = "top", "endpoint", "forward", "alerts"
PLACES = {"above the first section": TOP, "in [endpoint NAME]": ENDPOINT, "in [alerts]": ALERTS}


def documented(effect):
    """The keys for which the guide's table "What an error stops" gives an effect that begins with these words."""
    rows = re.findall(r"(?m)^\| (.*) \| (.*) \|$", guides.read("configuration").split("## What an error stops")[1])
    return {name.replace("forward_secret", "secret") for keys, stops in rows if stops.startswith(effect) for name in re.findall(r"`(\w+)`", keys)}


# Every other key is needed for receiving.
SENDING, OPTIONAL = documented("Sending to it"), documented("Nothing")
AGAINST_THE_GUIDE = 'the job of the key must agree with "What an error stops" in configuration.md'

INVALID = {"secret": "********", "old_secret": "********", "database": "********", "header": "X Token", "api_key": "file:" + hook.NOWHERE}  # others: ? ?
# These take any text, so the error is to give them too often.
ANY_TEXT = set("dashboard_operators command name sendmail event_type aggregate_type recurring retry_changes reply success_text".split())
# Each key without a default takes one of these.
VALUES = ("on", "any", "2s", "1h", "2048", "200", "4", hook.NOWHERE, "https://example.invalid", "ops@example.org", "body:id", "stripe", "X-Name",
          "comma", "json:data", "header:X-Name", "{body}", "com.example.app", "text/plain")

EVERYTHING_WORKS, NOTHING_WORKS = "receive send purge", ""


class Key:
    """A row of the table, as hookonce config keys explains it."""

    def __init__(self, text):
        self.name, where = re.match(r"(\w+), ([^:]+):", text).groups()
        self.place = PLACES.get(where, FORWARD)
        self.inherited = "in [endpoint NAME] sets it" in text  # by the endpoint's forwards
        self.repeats = "may be given more than once" in text
        self.values = re.findall(r"^  (?:default:|one of) (\S+)", text, re.M) + ([hook.PATH] if self.name == "path" else list(VALUES))

    def invalid(self):
        return "%s = %s\n" % (self.name, INVALID.get(self.name, "? ?")) * (5000 if self.name in ANY_TEXT else 1)

    def fits(self, place):
        return place == self.place or (place == ENDPOINT and self.inherited)


class Case(hook.Case):
    def keys(self):
        keys = [Key(text) for text in re.split(r"\n(?=\w)", self.hookonce("config", "keys").stdout)]
        self.assertGreater(len(keys), 100)
        return keys

    def errors(self):
        return self.hookonce("config", code=3).stderr

    def repeated(self, key, write):
        """Returns two lines that are wrong only together. write puts lines into the file."""
        for value in key.values:
            lines = "%s = %s\n" % (key.name, value) * 2
            write(lines)
            if "duplicate key" in self.errors():
                return lines
        self.fail("no value is known for " + key.name)


class Errors(Case):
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
            sections[place] = re.sub(r"\n%s = .*" % re.escape(line.split()[0]), "", sections[place]) + "\n" + line
        self.write_conf(*sections.values())

    def arrived(self):
        return sorted(request.headers["Hookonce-Event-Id"] for request in self.app.requests)

    def observe(self, place, line):
        """Returns what works despite the line, and the severity of its finding. Then corrects the file."""
        event_id = "evt_%03d" % len(self.acknowledged)
        self.site(place, line)
        self.said = self.errors()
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
                                      (ENDPOINT, "api_key = rk_test_1\napi_key = rk_test_2", (EVERYTHING_WORKS, "warning")),
                                      (ENDPOINT, "email = ops@example.org", (EVERYTHING_WORKS, "critical")),
                                      (TOP, "timeout = 30s", ("receive purge", "critical")),
                                      (TOP, "header = X-Token: 1", (NOTHING_WORKS, "critical")),
                                      (ALERTS, "once = on", (EVERYTHING_WORKS, "critical")),
                                      (ENDPOINT, "concurency = 1", ("purge", "critical")),
                                      (TOP, "keep_payload = 90d", ("", "critical"))):
            with self.subTest(line):
                self.assertEqual(self.observe(place, line), expected)

    @staticmethod
    def expected(key, place=None):
        """place: where the line stands, if not in the key's own section."""
        if key.name.startswith("keep_"):
            return "receive send", "warning"
        if key.name == "api_key" or (key.place == TOP and key.name in OPTIONAL):
            return EVERYTHING_WORKS, "warning"
        if key.place == ALERTS:
            return EVERYTHING_WORKS, "critical"
        if key.name in ("related", "application_secret") or (key.place == FORWARD and key.name in SENDING | {"aggregate_type"}):
            return "receive purge", "critical"
        return NOTHING_WORKS if (place or key.place) == TOP else "purge", "critical"

    @hook.slow
    def test_every_key_with_an_invalid_value(self):
        for key in self.keys():
            with self.subTest(place=key.place, key=key.name):
                expected = (EVERYTHING_WORKS, "critical") if key.name == "api_key" else self.expected(key)  # its file is missing
                self.assertEqual(self.observe(key.place, key.invalid()), expected, AGAINST_THE_GUIDE)
                if key.inherited and key.name in SENDING:
                    inherited = key.invalid().replace("secret", "forward_secret").replace("X Token", "X Token: 1")
                    self.assertEqual(self.observe(ENDPOINT, inherited), expected)

    @hook.slow
    def test_every_key_repeated(self):
        for key in (key for key in self.keys() if not key.repeats):
            with self.subTest(place=key.place, key=key.name):
                lines = self.repeated(key, lambda lines: self.site(key.place, lines))
                self.assertEqual(self.observe(key.place, lines), self.expected(key))

    @hook.slow
    def test_every_key_in_a_wrong_section(self):
        """Of a name with several rows, the one that leaves least working counts."""
        keys = self.keys()
        for name in sorted({key.name for key in keys}):
            rows = [key for key in keys if key.name == name]
            place = next(place for place in (ENDPOINT, FORWARD, TOP) if not any(key.fits(place) for key in rows))
            with self.subTest(place=place, key=name):
                expected = min((self.expected(key, place) for key in rows), key=lambda outcome: len(outcome[0]))
                self.assertEqual(self.observe(place, name + " = on"), expected)
                self.assertIn('misplaced key "%s"' % name, self.said)

    def test_an_ambiguous_api_key_is_not_used(self):
        self.site(ENDPOINT, "api = %s\napi_key = rk_test_1\napi_key = rk_test_2" % self.app.url)
        self.assertIn('duplicate key "api_key"', self.hookonce("reconcile", "billing", code=3).stderr)
        self.assertEqual(self.app.requests, [])

    def test_a_provider_that_sends_only_an_id_needs_its_api_key(self):
        keys, provider = "api_key = test_%s\n" % (30 * "a") * 2, "provider = mollie-classic\n"
        for lines in keys + provider, provider + keys:
            self.write_conf("[endpoint shop]\npath = %s\nsecret = token\napi = %s" % (hook.PATH, self.app.url), lines)
            self.assertEqual(self.errors().count('duplicate key "api_key"'), 1)
            self.assertAnswer(self.cgi(b"id=tr_WDqYK6vllg"), 500, "not_configured")

    def test_a_setting_of_no_forward_stops_nothing(self):
        for number, lines in enumerate(((hook.ENDPOINT, "timeout = 30s"), ("timeout = 30s", hook.ENDPOINT))):
            self.write_conf(*lines)
            self.deliver(hook.paid("evt_%d" % number, "in_%d" % number), "processed")
            self.assertRegex(self.hookonce("causes", code=None).stdout, r"timeout.*\n.*warning \[config_section\]")

    def test_messages_say_what_to_write(self):
        for place, line, text in ((ENDPOINT, "max_retries = 5", "did you mean max_attempts? See man hookonce.conf"),
                                  (ENDPOINT, "Provider-Timout = 5s", "did you mean provider_timeout?"),
                                  (ENDPOINT, "keep_payload = 90d", "did you mean keep_payloads, which belongs at the top"),
                                  (TOP, "colour = red", 'unknown key "colour": see man hookonce.conf'),
                                  (ENDPOINT, "timeout = 30", "the unit is missing"),
                                  (ENDPOINT, "retry_window = 3", "the unit is missing"),
                                  (TOP, "keep_payloads = 90", "the unit is missing: add d, months or years"),
                                  (ENDPOINT, "timeout = 2h", "from 100ms to 1h\n"),
                                  (ENDPOINT, "max_attempts = 0", "from 1 to 1000\n"),
                                  (ENDPOINT, "[forward crm]\nforward = https://example.org/", "in [forward crm], write url = URL"),
                                  (FORWARD, "forward = https://example.org/", "it belongs in a section [endpoint NAME]"),
                                  (ALERTS, "once = on", "it belongs in the section [endpoint NAME] that has the forward\n")):
            with self.subTest(line):
                self.site(place, line)
                self.assertIn(text, self.errors())

    def test_unknown_keys_cost_little(self):
        """Making a message for each of these lines takes several seconds."""
        self.site(ENDPOINT, "max_retries = 5\n" * 10000)
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
        self.errors()
        self.assertLess(resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before, 1)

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
                                    (TOP, "concurrency = 1", "[sink NAME]"), (FORWARD, "livemode = true", "[endpoint NAME]"),
                                    (ENDPOINT, "email = ops@example.com", "[alerts]")):
            with self.subTest(line):
                self.site(place, line)
                run = subprocess.run([hook.OPERATOR, "config"], env=self.env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                self.assertEqual(run.returncode, 3)
                self.assertRegex(run.stdout, r'misplaced key "%s": it belongs .*%s\n\Z' % (line.split()[0], re.escape(proper)))


class Sinks(Case):
    """Two sinks take the ledger's messages, and one of them has an error."""

    def setUp(self):
        super().setUp()
        self.mail, self.crm = Route(), Route()
        self.addCleanup(self.mail.close)
        self.addCleanup(self.crm.close)
        self.paid = 0

    def site(self, lines="", without=None):
        section = "[sink %s]\ntype = http\nurl = %s\nsecret = whsec_" + receiver.KEY
        crm = re.sub(r"\n%s = .*" % (without or lines.partition(" ")[0]), "", section % ("crm", self.crm.url))
        self.write_conf(hook.ENDPOINT, section % ("mail", self.mail.url), crm, lines)

    def other_sink_works(self, lines="", without=None):
        """Also checks that each sink has each message once after the correction."""
        self.site(lines, without)
        self.errors()
        self.paid += 1
        self.deliver(hook.paid("evt_%d" % self.paid, "in_%d" % self.paid), "processed")
        self.hookonce("dispatch", "--drain", code=3)
        works = len(self.mail.requests) == self.paid
        self.assertEqual(len(self.crm.requests), self.paid - 1)
        self.site()
        self.drain_queue()
        self.assertEqual((len(self.mail.requests), len(self.crm.requests)), (self.paid, self.paid))
        return works

    def test_a_broken_sink_stops_no_other(self):
        for lines in "timeout = 30", "timeout = 30\nrate = 10/s", "secret = env:UNSET", "once = on":
            self.assertTrue(self.other_sink_works(lines), lines)
        for key in "type", "url", "secret":
            self.assertTrue(self.other_sink_works(without=key), key)

    def test_unknown_filters_hold_back_all_messages(self):
        for lines in "event_type = *Paid", "aggregate_type = *x", "evnt_type = Paid", "timeout = 30\nevent_type = *Paid", "when = body:a b":
            self.assertFalse(self.other_sink_works(lines), lines)

    @hook.slow
    def test_every_key(self):
        for key in (key for key in self.keys() if key.place == FORWARD):
            with self.subTest(key.name):
                self.assertEqual(self.other_sink_works(key.invalid()), key.name in SENDING, AGAINST_THE_GUIDE)
                if not key.repeats:
                    self.assertEqual(self.other_sink_works(self.repeated(key, self.site)), key.name in SENDING)
