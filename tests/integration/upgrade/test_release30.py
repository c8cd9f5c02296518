"""Release 1.1.0, whose schema version is 30: what it left in the database and in the spool."""
import functools
import json

import hook
import releases


@hook.slow
class Release(releases.AfterRelease):
    """On the data of schema version 12, which release 1.1.0 has migrated."""
    release = "v30"

    def setUp(self):
        super().setUp()
        self.assertIn("at version 30,", self.old.migrate(12))

    def test_spool(self):
        self.check_spool(self.db.url)

    def test_paths_that_it_could_not_follow(self):
        """Its events stay duplicates."""
        section = "[endpoint {0}]\npath = /{0}\nprovider = hmac\nheader = X-Key\nsigned = none\nsecret = k3y\ntype = is:t\n{1}\n"
        keys = {"list": "id = body:items.sku\nretry_changes = try", "last": "id = body:items.-1.sku\nretry_changes = try",
                "dot": "id = content\nretry_changes = try a\\.b\nforward = app"}
        with open(self.conf, "w") as f:
            f.write("database = %s\n" % self.db.url + "".join(section.format(*pair) for pair in keys.items())
                    + "[sink app]\ntype = exec\ncommand = true\norder = body:a\\.b\n")
        for attempt, deliver in enumerate((self.old.cgi, functools.partial(hook.cgi, self.env))):
            body = json.dumps({"items": [{"sku": "A"}], "a.b": 1, "try": attempt}).encode()
            for name in keys:
                answer = deliver({**hook.variables(body, path="/" + name), "HTTP_X_KEY": "k3y"}, body)
                self.assertEqual((name, answer.status, answer.word == "duplicate"), (name, 200, attempt == 1))
            self.migrate()
