"""Base class for tests of which forwards overlap at a route."""
import json
import os
import threading

import hook
from dispatch_case import Dispatch


def name_of(request):
    return json.loads(request.body)["id"].removeprefix("evt_")


class TurnsCase(Dispatch):
    """An event's name is its customer's letter and a number. The route keeps the requests for the events in .held open."""
    status = 500  # of the responses that .failures asks for
    confirming = ()  # the events whose responses have a confirmation

    def setUp(self):
        super().setUp()
        self.gate, self.held, self.failures = threading.Event(), set(), {}
        self.addCleanup(self.gate.set)
        self.route = self.receiver(self.answer)
        self.forward()

    def forward(self, *lines):
        self.write_conf(hook.ENDPOINT, "forward = " + self.route.url + "/hook", "timeout = 3m", *lines)

    def forward_tenants(self, *lines, path="/hook"):
        self.write_conf("[endpoint billing]", "path = %s/{tenant}" % hook.PATH, "provider = stripe", "secret = file:%s/{tenant}" % self.dir,
                        "forward = " + self.route.url + path, "timeout = 3m", *lines)
        for tenant in "acme", "zeta":
            with open(os.open(self.dir + "/" + tenant, os.O_WRONLY | os.O_CREAT, 0o600), "w") as secret:
                secret.write(hook.SECRET)

    def answer(self, request):
        name = name_of(request)
        if name in self.held:
            self.gate.wait(hook.PATIENCE)
        self.failures[name] = self.failures.get(name, 0) - 1
        if self.failures[name] >= 0:
            return self.status
        return (200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"") if name in self.confirming else 200

    def sent(self):
        return [name_of(request) for request in self.route.requests]

    def arrive(self, *names, tenant=None):
        """The customer x stands for no id."""
        for name in names:
            body = {} if name[0] == "x" else {"id": "sub_" + name, "customer": "cus_" + name[0]}
            event = hook.event("evt_" + name, "customer.subscription.updated", body)
            if tenant:
                self.assertAnswer(hook.cgi(self.env, hook.signed(event, path=hook.PATH + "/" + tenant), event), 200)
            else:
                self.deliver(event, "accepted")

    def receive(self, *names, apart=0):
        """The queue then shows the events as old, and as having arrived so many seconds apart."""
        self.arrive(*names)
        self.db.sql("UPDATE hookonce_queue SET (waiting_since, available_at) = (SELECT at, at FROM (SELECT now() - interval '1 h' + message_id * interval '%d s') AS t (at))"
                    " WHERE state = 'pending'" % apart)

    def change(self, name, assignments):
        self.db.sql("UPDATE hookonce_queue SET %s WHERE message_id = (SELECT id FROM outbox WHERE source_event_id = 'evt_%s')" % (assignments, name))

    def has_failed(self, name, attempts, holds=False):
        """As if it had, with its next attempt due. holds: it still holds its related events back, as before its first retry."""
        self.change(name, "state = 'retrying', attempts = %d, last_error = 'HTTP 500', available_at = now(), holds_until = %s"
                    % (attempts, "now() + interval '1 h'" if holds else "NULL"))

    def pause_retries(self, destination="billing", seconds=3600):
        """As after a retry that has failed slowly."""
        for name in {"billing", destination}:
            self.db.sql("INSERT INTO hookonce_sinks (name, retries_yield_until) VALUES ('%s', now() + interval '%d s')"
                        " ON CONFLICT (name) DO UPDATE SET retries_yield_until = excluded.retries_yield_until" % (name, seconds))

    def leased(self):
        return sorted(name.removeprefix("evt_") for name, in self.db.sql("SELECT event_id FROM hookonce_forwards WHERE sending"))

    def at_each_claim(self, where="true"):
        """Records, for each attempt as it is claimed, how many are leased with it."""
        self.db.sql("CREATE TABLE claims (leased bigint); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN INSERT INTO claims SELECT count(*) FROM hookonce_queue WHERE state = 'sending' AND " + where + "; RETURN NULL; END $$;"
                    "CREATE TRIGGER note AFTER UPDATE ON hookonce_queue FOR EACH ROW WHEN (NEW.attempts > OLD.attempts) EXECUTE FUNCTION note()")

    def most_at_once(self):
        return int(self.db.one("SELECT max(leased) FROM claims"))

    def finish(self, *drains):
        self.gate.set()
        for drain in drains:
            self.assertEqual(drain.wait(hook.PATIENCE), 0)
        self.assertEqual(self.db.count("hookonce_queue"), 0)
