"""Ordinary mistakes give the right result, or a message that names the cause."""
import os
import tempfile

import hook
from pooler import Pooler
from receiver import Receiver


class Slips(hook.Case):
    def write(self, text):
        file = self.enterContext(tempfile.NamedTemporaryFile("w", encoding="utf-8"))
        file.write(text)
        file.flush()
        return file.name

    def test_json_error_has_a_position(self):
        for text, position in (('{\n"a": [1,],\n"b": 2}', "2, column 9"), ('{"é": 1\r\n "b": 2}', "2, column 2"), ('{"é" 1}', "1, column 6"),
                               ('{\r"a":\u00a01}', "2, column 5"), ("{}\n\n}", "3, column 1"), ('{"a": 1', "1, column 8"), ("{'a': 1}", "1, column 2")):
            self.assertIn("is not valid JSON: line " + position, self.hookonce("handlers", "test", "invoice.paid", self.write(text), code=None).stderr)

    def test_send_locates_a_json_error(self):
        receiver = Receiver(lambda request: (400, {}, b"{}"))
        self.addCleanup(receiver.close)
        for text, located in (('{\n"a": 1,\n}', True), ("a=1&b=2", False)):
            run = self.hookonce("send", "--url", receiver.url, "--secret", hook.SECRET, self.write(text), code=None)
            self.assertEqual((run.returncode, "JSON: line 3, column 1" in run.stderr), (1, located), run)

    def test_send_locates_the_fault_behind_not_json(self):
        """Whatever the file begins with."""
        receiver = Receiver(lambda request: (400, {}, b'{"error":"not_json"}\n'))
        self.addCleanup(receiver.close)
        for text, position in (("\n  // an event\n{}", "2, column 3"), ("'{}'", "1, column 1"), ('"id": 1', "1, column 5")):
            run = self.hookonce("send", "--url", receiver.url, "--secret", hook.SECRET, self.write(text), code=None)
            self.assertIn("is not valid JSON: line " + position, run.stderr)

    @hook.slow
    def test_pasted_secrets_are_named_for_any_provider(self):
        """Only named: such a secret may be in use."""
        tenants = self.enterContext(tempfile.TemporaryDirectory())
        conf = self.write("database = %s\n[endpoint code]\npath = /code\nprovider = github\nsecret = env:A\napi_key = env:B\n"
                          "[endpoint shops]\npath = /shops/{tenant}\nprovider = shopify\nsecret = file:%s/{tenant}\n" % (self.db.url, tenants))
        for value, cause in (("0123456789abcdef" * 2, "the same text twice"), ("export WEBHOOK_KEY=abc", "a whole NAME=value line"),
                             ("github_secret = abc", "a whole NAME=value line"), ("APP_SECRET: abc", "a whole NAME=value line"),
                             ("api_key=abc", "a whole NAME=value line"), ("0123456789 0123456789", "the same text twice"), ("user:whsec_abc", None),
                             ("MFRGG_ZDF==", None), ("my secret: a=b", None)):
            with open(os.open(tenants + "/anna", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
                f.write(value + "\n")
            for command, key, env in (("config", "secret", {"A": value, "B": "b"}), ("doctor", "api_key", {"A": "a", "B": value.replace(" ", "")})):
                run = self.hookonce(command, "--config", conf, code=None, **env)
                said = " ".join((run.stdout + run.stderr).split())
                self.assertNotIn(value, said)
                self.assertEqual('the secret of endpoint "shops/anna" is %s' % (cause or "") in said, cause is not None, run)
                if key == "secret" or " " not in value:
                    self.assertEqual('the %s of endpoint "code" is %s' % (key, cause or "") in said, cause is not None, run)

    def test_no_break_space_is_named(self):
        conf = self.write("database = %s\n[endpoint shop]\npath = /shop\nprovider = stripe\nsecret = whsec_x\n"
                          "[sink crm]\ntype = exec\ncommand = cat\u00a0-u\n" % self.db.url)
        run = self.hookonce("config", "--config", conf, code=None)
        self.assertIn("line 8: this value contains a no-break space", run.stdout + run.stderr)

    def test_search_path_through_pgbouncer(self):
        pooler = Pooler(hook.SERVER + "/sock")
        self.addCleanup(pooler.close)
        self.env["DATABASE_URL"] = pooler.url(self.db.name) + " options=-csearch_path=hooks"
        for command in (["list"], ["migrate"], ["status"], ["status", "--check"], ["doctor"], ["worker", "--drain"]):
            run = self.hookonce(*command, code=None)
            self.assertIn("schema = NAME", run.stdout + run.stderr, command)
        self.assertIn("schema = NAME", self.cgi(hook.paid("evt_1")).log)
