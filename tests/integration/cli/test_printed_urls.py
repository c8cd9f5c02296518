"""A URL is printed without its login, its query, the tokens in its path, and the configuration's secrets."""
import pathlib

import hook

TOKEN = "AAG7dMadeUp_x9nWVETGg4I2"
WORDS = "correct-horse-battery"  # a secret that looks like an ordinary path
ENDPOINT = "[endpoint e]\npath = *\nprovider = stripe\nsecret = " + WORDS
HOST = "http://127.0.0.1:1"
URLS = {HOST + "/bot/webhook": HOST + "/bot/webhook",
        HOST + "/bot/69000:%s/hook" % TOKEN: HOST + "/bot/***/hook",
        HOST + "/bot/" + WORDS: HOST + "/bot/***",
        HOST + "/bot?t=" + TOKEN: HOST + "/bot?***",
        "http://me:%s@127.0.0.1:1/bot" % TOKEN: "http://***@127.0.0.1:1/bot"}


class PrintedUrls(hook.Case):
    def printed(self, *args: str) -> str:
        result = self.hookonce(*args, code=None)
        text = result.stdout + result.stderr
        self.assertNotRegex(text, "%s|%s" % (TOKEN, WORDS), args)
        return text

    def test_config(self):
        for url, shown in {**URLS, "http://me:%s/x@127.0.0.1/" % TOKEN: "http://***"}.items():
            self.write_conf(ENDPOINT, "forward = " + url, "forward = app", "url = " + url, "api = " + url,
                            "[forward app]", "url = " + url, "[sink other]", "type = http", "secret = whsec_" + 32 * "A", "url = " + url)
            self.assertEqual([line.split()[0] for line in self.printed("config").splitlines() if line.endswith(" = " + shown)].count("url"), 3, url)
            self.assertIn("\nforward = %s\n" % shown, self.printed("config"))

    def test_public_keys(self):
        """A preset's URL stays whole, so that the printed configuration can be loaded."""
        endpoint = "[endpoint e]\npath = *\nprovider = google-pubsub\nurl = https://example.org/in\nclaim = email a@example.org"
        self.write_conf(endpoint)
        self.assertRegex(self.printed("config"), r"\npublic_keys = https://[^*\s]+/oauth2/[^*\s]+\n")
        self.write_conf(endpoint, "public_keys = https://example.org/" + TOKEN)
        self.assertIn("\npublic_keys = https://example.org/***\n", self.printed("config"))

    def test_a_masked_url_is_not_accepted(self):
        for key in "forward", "url", "api":
            self.write_conf(ENDPOINT, "%s = %s/bot/***" % (key, HOST))
            self.assertIn(key + " is masked", self.printed("config"))

    def test_a_forward_s_destination(self):
        for n, url in enumerate(URLS):
            self.write_conf(ENDPOINT, "forward = " + url)
            body = hook.event("evt_%d" % n, "order.paid", {})
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, headers={"Stripe-Signature": hook.sign(body, WORDS)}), body), 200)
            self.hookonce("forward", "retry", "--forward", "e", "--yes", code=None)
            self.printed("worker", "--drain")
            for command in ("status",), ("show", "evt_%d" % n):
                self.assertIn(HOST + "/bot", self.printed(*command))
            for command in ("causes",), ("doctor", "--sinks"), ("forward", "list"), ("log",):
                self.printed(*command)

    def test_commands_that_call_a_url(self):
        self.write_conf(ENDPOINT)
        event = pathlib.Path(self.conf + ".json")
        self.addCleanup(event.unlink)
        event.write_bytes(hook.paid("evt_1"))
        for url, shown in URLS.items():
            for command in ("selftest", url), ("send", "--url", url, str(event)), ("trigger", "--url", url, "stripe", "invoice.paid"):
                self.assertIn(shown + ": ", self.printed(*command))
            self.printed("doctor", url)

    def test_base_url(self):
        self.write_conf("base_url = %s/%s" % (HOST, TOKEN), ENDPOINT.replace("*", "/stripe"))
        for command in "config", "doctor":
            self.assertIn(HOST + "/***", self.printed(command))
