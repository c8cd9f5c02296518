"""sign and send warn about options that the provider has no use for."""
import re

import health_case


class UnusedOptions(health_case.Case):
    def ignored(self, provider, *args):
        run = self.hookonce(*args, "--provider", provider, "--secret", "s" * 32, "--id", "a", "--type", "b", "/dev/null")
        return re.findall(r"--(\w+) is ignored", run.stderr)

    def test_sign(self):
        self.assertEqual(self.ignored("stripe", "sign", "--time", "1"), ["id", "type"])
        self.assertEqual(self.ignored("github", "sign", "--time", "1"), ["time"])

    def test_send(self):
        self.assertEqual(self.ignored("stripe", "send", "--url", self.server.url), ["id", "type"])
