"""Release 1.1.0, whose schema version is 30: what it left in the database and in the spool."""
import json

import hook
import releases
import senders
from releases import NEW


@hook.slow
class Release(releases.SideBySide):
    """On the data of schema version 12, which release 1.1.0 has migrated."""
    left, release = "v12", "v30"

    def setUp(self):
        super().setUp()
        self.assertIn("at version 30,", self.call("migrate").stdout)

    def test_spool(self):
        spool, body = "spool = %s/spool\n" % self.dir, hook.event("old", "push", {"id": "old"})
        request = {**hook.variables(body, path="/deploys"), **senders.github("a secret's text", body, 0, "old")}, body
        self.configure("host=%s dbname=none" % hook.NOWHERE, spool)
        self.assertAnswer(hook.cgi(self.env, *request, program=self.programs.responder), 200, "spooled")
        self.configure(self.db.url, spool)
        self.migrate()
        self.run_new("worker", "--drain")
        self.assertEqual(self.db.count("members", "id = 'old'"), 1)
        self.assertAnswer(hook.cgi(self.env, *request), 200, "duplicate")

    def test_paths_that_it_could_not_follow(self):
        """Its events stay duplicates."""
        section = "[endpoint {0}]\npath = /{0}\nprovider = hmac\nheader = X-Key\nsigned = none\nsecret = k3y\ntype = is:t\n{1}\n"
        keys = {"list": "id = body:items.sku\nretry_changes = try", "last": "id = body:items.-1.sku\nretry_changes = try",
                "dot": "id = content\nretry_changes = try a\\.b\nforward = app"}
        with open(self.conf, "w") as f:
            f.write("database = %s\n" % self.db.url + "".join(section.format(*pair) for pair in keys.items())
                    + "[sink app]\ntype = exec\ncommand = true\norder = body:a\\.b\n")
        for attempt, programs in enumerate((self.programs, NEW)):
            body = json.dumps({"items": [{"sku": "A"}], "a.b": 1, "try": attempt}).encode()
            for name in keys:
                answer = hook.cgi(self.env, {**hook.variables(body, path="/" + name), "HTTP_X_KEY": "k3y"}, body, program=programs.responder)
                self.assertEqual((name, answer.status, answer.word == "duplicate"), (name, 200, programs is NEW))
            self.migrate()
