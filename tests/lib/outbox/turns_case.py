"""Base class for tests of which forwards overlap at a route."""
import json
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

    def arrive(self, *names):
        """The customer x stands for no id."""
        for name in names:
            body = {} if name[0] == "x" else {"id": "sub_" + name, "customer": "cus_" + name[0]}
            self.deliver(hook.event("evt_" + name, "customer.subscription.updated", body), "accepted")

    def receive(self, *names, apart=0):
        """The queue then shows the events as old, and as having arrived so many seconds apart."""
        self.arrive(*names)
        self.db.sql("UPDATE hookonce_queue SET (waiting_since, available_at) = (SELECT at, at FROM (SELECT now() - interval '1 h' + message_id * interval '%d s') AS t (at))"
                    " WHERE state = 'pending'" % apart)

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
