"""Base class for tests that change what is to become of forwards that already wait."""
import subprocess
import threading

import hook
from forward_case import Forward, event

ORDER = "order = body:customer"
# Stores and forwards the events evt_FIRST to evt_LAST, whose customers take turns.
STORE = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)
SELECT 'stripe', 'billing', 'evt_' || n, 't', jsonb_build_object('id', 'evt_' || n, 'customer', n % {customers}), now()
  FROM generate_series({first}, {last}) AS n;
SELECT count(*) FROM hookonce_forward('stripe', 'billing', ARRAY(SELECT 'evt_' || n FROM generate_series({first}, {last}) AS n), '[{{"sink": "app"}}]')"""


def id_of(request):
    return request.headers["Hookonce-Event-Id"]


class Waiting(Forward):
    """The route rejects the events in self.failing, and does not respond to those in self.hanging until release()."""

    def setUp(self):
        super().setUp()
        self.failing, self.hanging, self.released = set(), set(), threading.Event()
        self.addCleanup(self.release)
        self.app.answer = self.respond

    def respond(self, request):
        if id_of(request) in self.hanging:
            self.released.wait(hook.PATIENCE)
        return 500 if id_of(request) in self.failing else 200

    def release(self):
        self.released.set()

    def arrive(self, names):
        """An event's customer is the first letter of its id."""
        for name in names.split():
            self.deliver(event(name, customer=name[0], shop="main"))

    def store(self, first, last, customers):
        self.db.sql(STORE.format(first=first, last=last, customers=customers))

    def received(self):
        return [id_of(request) for request in self.app.requests]

    def tried(self, *args):
        """The events that one drain sends, each once: a slow machine may reach a failed one's retry."""
        return list(dict.fromkeys(self.sent(*args)))

    def start(self, *args):
        process = subprocess.Popen([hook.OPERATOR, "dispatch", *args, "--config", self.conf], env=hook.environment(), stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(self.release)
        self.addCleanup(process.terminate)
        return process

    def await_request(self, name):
        hook.wait_for(lambda: name in self.received())

    def await_empty_queue(self):
        hook.wait_for(lambda: self.db.count("hookonce_queue") == 0)
