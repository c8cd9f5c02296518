"""Aliases of configuration keys are accepted as input; the output keeps the released names."""
import subprocess
import tempfile
import unittest

import hook

BASE = "database = x\n[endpoint a]\npath = /a\nprovider = hmac\nsecret = x\nheader = X-S\nid = digest\ntype = is:a\nchallenge = body:c\n"
GLOBAL, ENDPOINT = "%s\n" + BASE, BASE + "%s\n"
ALIASES = ((GLOBAL, "confine", "sandbox", "off"), (GLOBAL, "dashboard_operators", "page_operators", "anna"),
           (ENDPOINT, "patience", "provider_timeout", "7s"), (ENDPOINT, "sends_once", "no_retries", "on"),
           (ENDPOINT, "wants_401", "respond_401", "on"), (ENDPOINT, "wants_204", "respond_204", "on"),
           (ENDPOINT, "challenge_answer", "challenge_response", "ok {challenge}"))


class Aliases(unittest.TestCase):
    def config(self, text, *args, code=0):
        with tempfile.NamedTemporaryFile("w") as f:
            f.write(text)
            f.flush()
            run = subprocess.run([hook.OPERATOR, "config", "--config", f.name, *args], env=hook.environment(), capture_output=True, text=True)
        self.assertEqual(run.returncode, code, run.stderr)
        return (run.stdout + run.stderr).replace(f.name, "FILE")

    @hook.long
    def test_same_output(self):
        for template, key, alias, value in ALIASES:
            self.assertEqual(self.config(template % f"{alias} = {value}"), self.config(template % f"{key} = {value}"))
            self.assertRegex(self.config(BASE, alias), f"(?s)^{key}, .*  alias: {alias}\n")
        self.assertIn("\nseparator = blank\n", self.config(ENDPOINT % "separator = space"))

    def test_both_spellings(self):
        for template, key, alias, value in ALIASES:
            self.assertIn(f'duplicate key "{alias}", already set on line', self.config(template % f"{key} = {value}\n{alias} = {value}", code=3))

    def test_error_names_the_alias(self):
        self.assertIn("provider_timeout must be", self.config(ENDPOINT % "Provider-Timeout = soon", code=3))

    def test_overrides_a_preset(self):
        self.assertRegex(self.config("database = x\n[endpoint a]\npath = /a\nprovider = zoom\nsecret = x\nprovider_timeout = 7s\n"),
                         r"\npatience = (7s|7000ms)\n")
