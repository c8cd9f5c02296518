"""A command that is given an unknown endpoint, forward or sink lists the configured ones, and exits as it always has."""
import re
import subprocess

import hook

URL = "http://127.0.0.1:1/"
CONF = """[endpoint billing]
path = /webhooks/stripe
provider = stripe
secret = {secret}
{forward}
[endpoint code]
path = /webhooks/github
provider = github
secret = {secret}
"""
# Each command line, and its exit code.
ENDPOINTS = {
    "causes --endpoint typo": 0, "check-route stripe invoice.paid --yes --count true --url URL --endpoint typo": 2,
    "erase --dry-run cus_1 --endpoint typo": 1, "export --endpoint typo": 0, "handlers --endpoint typo": 2,
    "handlers test invoice.paid - --endpoint typo": 2, "list --endpoint typo": 0, "list --json --endpoint typo": 0, "pause typo": 1,
    "preview evt_1 --endpoint typo": 1, "reconcile typo": 2, "rejected --endpoint typo": 0, "resume typo": 1, "retry --yes --endpoint typo": 0,
    "review --endpoint typo": 0, "selftest URL --endpoint typo": 2, "send - --url URL --endpoint typo": 2,
    "send --event evt_1 --url URL --endpoint typo": 2, "setup --yes --server none --endpoint typo --once": 2, "show evt_1 --endpoint typo": 1,
    "sign - --endpoint typo": 2, "skip --yes --note test --endpoint typo": 0, "trigger stripe invoice.paid --url URL --endpoint typo": 2,
    "variants --endpoint typo": 0, "find cus_1 --endpoint typo": 0, "forward list --endpoint typo": 0, "outbox --endpoint typo": 0, "rotate typo": 2,
}
FORWARDS = {
    "forward typo --since 1h": 1, "forward list --forward typo": 0, "forward retry --forward typo": 2, "forward skip --forward typo": 0,
    "forward pause typo": 0, "forward resume typo": 0, "send --event evt_1 --sink typo": 2,
}
SINKS = {"outbox --sink typo": 0, "outbox retry --sink typo": 2, "outbox skip --sink typo": 0, "outbox pause typo": 0, "outbox resume typo": 0}


class UnknownNames(hook.Case):
    def setUp(self):
        super().setUp()
        self.write_conf(CONF.format(secret=hook.SECRET, forward="forward = " + URL))

    def command(self, line):
        return [hook.OPERATOR, *line.replace("URL", URL).split(), "--config", self.conf]

    def run_(self, line):
        return subprocess.run(self.command(line), env=hook.environment(), input="{}", capture_output=True, text=True, timeout=hook.PATIENCE)

    def check(self, commands, message):
        for line, code in commands.items():
            with self.subTest(line):
                run = self.run_(line)
                self.assertEqual((run.returncode, run.stderr.count("hookonce: the configuration has no %s\n" % message)), (code, 1), run)

    def test_endpoints(self):
        self.check(ENDPOINTS, "endpoint typo; its endpoints: billing, code")

    def test_tail(self):
        with subprocess.Popen(self.command("tail --endpoint typo"), env=hook.environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tail:
            self.addCleanup(tail.kill)
            said = tail.stderr.readline()
            tail.terminate()
        self.assertEqual(said, "hookonce: the configuration has no endpoint typo; its endpoints: billing, code\n")

    def test_no_command_is_left_out(self):
        commands = re.findall(r"(?m)^  ([\w-]+) ", subprocess.check_output([hook.OPERATOR, "help", "--all"], env=hook.environment(), text=True))
        helps = {name: subprocess.run([hook.OPERATOR, name, "--help"], env=hook.environment(), capture_output=True, text=True).stdout for name in commands}
        self.assertEqual({name for name, text in helps.items() if re.search("--endpoint NAME|ENDPOINT", text)},
                         {"tail", *(line.split()[0] for line in ENDPOINTS)})

    def test_a_configured_endpoint_gets_no_remark(self):
        for line in "rejected", "review", "retry --yes", "variants":
            self.assertEqual(self.run_(line + " --endpoint code").stderr, "", line)

    def test_forwards_and_sinks(self):
        self.check(FORWARDS, "forward typo; its forwards: billing")
        self.check(SINKS, "sink typo; its sinks: billing")
        self.write_conf(CONF.format(secret=hook.SECRET, forward=""))
        self.check(FORWARDS, "forward typo; its forwards: none; its endpoints: billing, code")
        self.check(SINKS, "sink typo; its sinks: none")

    def test_a_pause_that_holds_nothing_says_so(self):
        self.assertEqual(self.run_("forward resume typo").stdout, "nothing to resume\n")
        self.assertRegex(self.run_("forward pause typo --dry-run").stdout, "^nothing would be held, unless another host")
        for _ in range(2):
            self.assertEqual(self.run_("forward pause typo").stdout,
                             "nothing is held, unless another host or a later configuration defines the forward typo\n")
        self.assertEqual(self.run_("forward resume typo").stdout, "forward typo is resumed\n")
        self.assertRegex(self.run_("forward pause billing").stdout, "^forward billing is paused")
