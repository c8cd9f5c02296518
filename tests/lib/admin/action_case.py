"""Base class for tests of actions, on the command line and in the dashboard."""
import subprocess

import hook
from dashboard_case import Program


class ActionCase(Program):
    def configure(self, endpoint="", top="", database=None):
        self.write_conf("page_operators = anna", top, hook.ENDPOINT.replace("billing]", "shop]"), endpoint,
                        "[sink crm]\ntype = exec\ncommand = cat >/dev/null", database=database)

    def setUp(self):
        super().setUp()
        self.configure()

    def cli(self, *args, stdin=b"", code=0, **env):
        """Returns stdout and stderr."""
        p = subprocess.run([hook.OPERATOR, *args], env={**self.env, **env}, input=stdin, capture_output=True, timeout=hook.PATIENCE)
        self.assertEqual(p.returncode, code, p)
        return p.stdout.decode(), p.stderr.decode()

    def dead_events(self, *ids):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error) VALUES "
                    + ",".join("""('stripe', 'shop', $$%s$$, 'a.b', '{"a": 1}', 10, 'infinity', 'P0001 broken')""" % i for i in ids))

    def dead_messages(self, *keys):
        self.db.sql("INSERT INTO outbox (idempotency_key, aggregate_type, aggregate_id, event_type, payload, attempts, available_at, last_error) VALUES "
                    + ",".join("""($$%s$$, 'a', random(), 'A', '{"a": 1}', 10, 'infinity', 'crm: 503')""" % k for k in keys))


def hidden_fields(page):
    return {attrs["name"]: attrs["value"] for tag, attrs in page.seen if attrs.get("type") == "hidden"}
