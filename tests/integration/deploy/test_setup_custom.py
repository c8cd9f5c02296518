"""setup --provider hmac installs a sender that has no preset."""
import hashlib
import hmac
import os
import pathlib
import shutil
import subprocess

import hook
from forward_case import Forward

BODY = b'{"id": "dep_42", "event": "deployed"}'


@hook.long
class Custom(Forward):
    def setup(self, *args: str, code: int = 0) -> str:
        """Runs setup as a user who is not root."""
        os.chmod(self.dir, 0o777)
        who = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
        run = subprocess.run([shutil.copy(hook.OPERATOR, self.dir), "setup", "--yes", "--config", self.conf, "--server", "none",
                              "--database", self.db.url, "--secret", "env:SECRET", *args],
                             env=hook.environment(SECRET=hook.SECRET), capture_output=True, text=True, timeout=hook.PATIENCE, **who)
        self.assertEqual(run.returncode, code, run)
        return run.stdout + run.stderr

    def complete(self) -> None:
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("SIGNATURE-HEADER", "X-Sign").replace("ID-MEMBER", "id").replace("TYPE-MEMBER", "event"))

    def post(self, path: str) -> hook.Answer:
        signature = hmac.new(hook.SECRET.encode(), BODY, hashlib.sha256).hexdigest()
        return hook.cgi(self.env, hook.variables(BODY, path=path, HTTP_X_SIGN=signature), BODY)

    def test_a_first_installation(self) -> None:
        said = self.setup("--provider", "hmac", "--endpoint", "deploys", "--path", "/in", "--forward", self.app.url)
        self.assertRegex(said, r"Complete these lines .*:\nheader = SIGNATURE-HEADER\nid = .*\ntype = .*\nretry_window = .*\n.*\n.*custom-providers.md")
        self.assertEqual((self.post("/in").status, self.db.count("webhook_inbox")), (400, 0))
        self.complete()
        for word in "accepted", "duplicate":
            self.assertAnswer(self.post("/in"), 200, word)
        self.assertEqual([request.body for request in self.app.requests], [BODY])  # without a dispatcher
        self.assertEqual(self.db.sql("SELECT provider, event_id, event_type FROM webhook_inbox"), [("deploys", "dep_42", "deployed")])

    def test_a_repeated_setup_keeps_the_completed_section(self) -> None:
        first = "--provider", "hmac", "--endpoint", "deploys", "--path", "/in"
        self.setup(*first)
        self.complete()
        text = pathlib.Path(self.conf).read_text()
        for args in first, first[:4], first[2:4]:
            self.assertNotRegex(self.setup(*args), "created|Complete")
        self.assertIn("belongs to the deploys endpoint", self.setup("--provider", "github", "--path", "/in", code=2))
        self.assertEqual(pathlib.Path(self.conf).read_text(), text)
        self.setup(*first, "--forward", self.app.url)
        self.assertAnswer(self.post("/in"), 200, "accepted")
        self.assertEqual(len(self.app.requests), 1)

    def test_an_endpoint_with_the_name_of_a_built_in_provider(self) -> None:
        """Its events must not reach that provider's handlers."""
        self.setup("--provider", "hmac")
        self.setup("--provider", "hmac", "--endpoint", "stripe", "--path", "/in")
        self.complete()
        for path in "/webhooks/hmac", "/in":
            self.assertEqual(self.post(path).status, 200)
        self.assertEqual(self.db.sql("SELECT provider, endpoint FROM webhook_inbox ORDER BY 2"), [("hmac", "hmac"), ("hmac", "stripe")])
