"""Release 1.2.0 and the current programs forward each other's lists, replay each other's spool files, and agree on the keys."""
import json
import pathlib
import subprocess

import hook
import releases
from graph_case import ONE, TWO, Graph, notification, tokens


@hook.slow
class Lists(Graph):
    def setUp(self):
        super().setUp()
        self.old = releases.released("v40")
        if isinstance(self.old, str):
            self.skipTest(self.old)

    def exchange(self, writer, reader, body, spooled):
        """Returns the forwards that reader makes of what writer took."""
        text = "spool = %s/spool\n%s" % (self.dir, self.section())
        self.configure(text)
        if spooled:
            pathlib.Path(self.conf).write_text("database = host=%s dbname=none\n%s" % (hook.NOWHERE, text))
        self.assertAnswer(hook.cgi(self.env, *self.request(body), program=writer.responder), 200, "spooled" if spooled else "accepted")
        self.configure(text)
        for command in "worker", "dispatch":
            subprocess.run([reader.operator, command, "--drain"], env=self.env, capture_output=True, check=True)
        self.assertAnswer(hook.cgi(self.env, *self.request(body), program=reader.responder), 200, "duplicate")
        forwards = [json.loads(request.body) for request in self.app.requests]
        self.app.requests.clear()
        return forwards

    def test_both_directions(self):
        for n, (writer, reader, secrets, spooled) in enumerate((
                (self.old, releases.NEW, (TWO, TWO), False), (self.old, releases.NEW, (TWO, TWO), True),
                (releases.NEW, self.old, (TWO, ONE), False), (releases.NEW, self.old, (TWO, TWO), True))):
            elements = [notification((n, i), secret) for i, secret in enumerate(secrets)]
            envelope = {"validationTokens": tokens(1 if writer == self.old else 3)}
            self.assertCountEqual(self.exchange(writer, reader, {"value": elements, **envelope}, spooled),
                                  [{"value": [element], **envelope} for element in elements])
