"""Base class for tests of forwarding."""
import json

import hook
from receiver import Route
from scheme_case import Shape

STRIPE = "[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n" % (hook.PATH, hook.SECRET)


def event(event_id, event_type="order.paid", **members):
    """A Stripe event, with white space that jsonb would not keep."""
    return json.dumps({"type": event_type, "id": event_id, "livemode": True, **members}, indent=2, ensure_ascii=False).encode()


class Forward(Shape):
    """self.app is the application."""
    outcome = "accepted"

    def setUp(self):
        super().setUp()
        self.app = Route()
        self.addCleanup(self.app.close)

    def sink(self, name, *keys):
        return "[sink %s]\ntype = http\nurl = %s/%s\n%s\n" % (name, self.app.url, name, "\n".join(keys))

    def forward(self, *sink_keys, endpoint="", top="", database=None):
        """Forwards the endpoint billing to the sink app."""
        self.write_conf(top, STRIPE + endpoint, "forward = app", self.sink("app", *sink_keys), database=database)

    def has_confirmed(self, sink="app"):
        """As if the application had confirmed an earlier forward."""
        self.db.sql("INSERT INTO hookonce_sinks (name, confirmed) VALUES ('%s', true) ON CONFLICT (name) DO UPDATE SET confirmed = true" % sink)

    def cli(self, *args):
        """Passes --config, because most commands ignore HOOKONCE_CONF when they get --database."""
        return self.hookonce(*args, "--config", self.conf).stdout

    def dispatch(self, *args):
        """Returns the requests that one drain makes."""
        before = len(self.app.requests)
        self.cli("dispatch", "--drain", *args)
        return self.app.requests[before:]

    def sent(self, *args):
        return [request.headers["Hookonce-Event-Id"] for request in self.dispatch(*args)]

    def again(self):
        """Makes failed and dead-lettered forwards due."""
        self.db.set_state("retried", "attempts > 0")

    def forwards(self, where="true"):
        return [row[0] for row in self.db.messages("source_event_id", "sink IS NOT NULL AND " + where, "ORDER BY id")]
