"""The current programs forward the lists that release 1.2.0 has stored or spooled, and agree on the keys."""
import json
import pathlib

import hook
import releases
from graph_case import TWO, Graph, notification, tokens


@hook.slow
class Lists(Graph):
    def setUp(self):
        super().setUp()
        self.old = releases.Release(self, "v40")
        self.db = releases.database(self, 40)

    def upgrade_with_a_list(self, outcome):
        elements, envelope = [notification(n, TWO) for n in range(2)], {"validationTokens": tokens(1)}
        body = {"value": elements, **envelope}
        text = "spool = %s/spool\n%s" % (self.dir, self.section())
        self.write_conf(text)
        if outcome == "spooled":
            pathlib.Path(self.conf).write_text("database = host=%s dbname=none\n%s" % (hook.NOWHERE, text))
        self.assertAnswer(self.old.cgi(*self.request(body)), 200, outcome)
        self.write_conf(text)
        for command in ("migrate",), ("worker", "--drain"), ("dispatch", "--drain"):
            self.hookonce(*command)
        self.assertAnswer(hook.cgi(self.env, *self.request(body)), 200, "duplicate")
        self.assertCountEqual([json.loads(request.body) for request in self.app.requests],
                              [{"value": [element], **envelope} for element in elements])

    def test_stored(self):
        self.upgrade_with_a_list("accepted")

    def test_spooled(self):
        self.upgrade_with_a_list("spooled")
