"""A test case whose user runs hookonce serve in front of an application."""
import os
import re
import shutil
import subprocess

import foreground
import hook
import receiver

PATH = "/webhooks/stripe"
STRIPE = ("--provider", "stripe")


class ServeCase(hook.Case):
    program = "bin/hookonce"

    def setUp(self):
        super().setUp()
        self.log_in()
        self.application = receiver.Route()
        self.addCleanup(self.application.close)

    def log_in(self, root=False):
        self.user = foreground.User(self, root)
        os.mkdir(self.user.home + "/bin")
        for name in "hookonce", "hookonce.fcgi", "hookonce-page.cgi":
            shutil.copy(os.path.join(hook.BUILD, name), self.user.home + "/bin")
        self.user.take_ownership()

    def start(self, *args, port=0, **variables):
        self.serve = self.user.start(self.program, "serve", "--port", str(port), *args, **variables)
        self.port = int(self.shown(r"(?s)^dashboard +http://127.0.0.1:(\d+)/.*Waiting for events")[1])

    def shown(self, pattern):
        return self.serve.expect(re.compile(pattern, re.M).search)

    def says(self, code, text, *args, **variables):
        run = self.user.run(self.program, *args, **variables)
        self.assertEqual((run.returncode, text in run.stdout), (code, True), run.stdout)

    def deliver(self, event, secret=hook.SECRET):
        return hook.deliver(self.port, hook.event(event, "a.b", {}), secret, PATH).word

    def part(self, text):
        command = ["pgrep", "--oldest", "--parent", str(self.serve.process.pid), "--full", text]
        return int(hook.wait_for(lambda: subprocess.run(command, capture_output=True).stdout, what=text))
