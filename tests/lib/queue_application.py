"""The applications of the queue's model test. Each keeps marks, is driven by one thread, and reports what contradicts its model."""
import collections
import random

import postgres
from queue_model import Model

# when: whether the work is committed "now", "late" (the transaction stays open), "later" (it has not even begun), or never.
# status: None loses the connection. echo: "key", "wrong" or None.
Response = collections.namedtuple("Response", "when status echo weight")
CONFIRMED, DOWN = Response("now", 200, "key", 30), Response(None, 502, None, 3)
RESPONSES = (CONFIRMED, DOWN,
             Response(None, 200, None, 3),  # the route rolled back, and reports success
             Response("now", 200, None, 2),  # a proxy removed the echo
             Response("now", 200, "wrong", 1),
             Response(None, 500, None, 10),
             Response(None, 404, None, 2),
             Response(None, 429, None, 1),
             Response(None, 410, None, 1),
             Response(None, 503, None, 2),
             Response(None, None, None, 2),
             Response("now", 504, None, 3),
             Response("now", None, None, 2),
             Response("now", 500, "key", 2),  # a mark beside an error
             Response("now", 500, None, 1))
LATE_RESPONSES = (Response("late", 500, None, 5), Response("late", 504, None, 3), Response("later", 500, None, 4), Response("later", 504, None, 3))
UNCONFIRMED_MAX = 3


class Application:
    """The receiver of the sink .name. .applied has its effects, in the order of their commits."""
    responses = RESPONSES

    def __init__(self, policy, history):
        self.name, self.model, self.history = policy, Model(policy), history
        self.applied, self.marks = [], set()
        self.paused = self.gone = self.has_marked = False
        self.requests, self.unconfirmed = collections.Counter(), collections.Counter()

    def report(self, faults):
        self.history.faults += ["sink %s: %s" % (self.name, fault) for fault in faults]

    def choose(self, event):
        """The response depends on the event and its number of requests, so the dispatcher's timing does not change it."""
        self.requests[event] += 1
        chance = random.Random("%d %s %r %d" % (self.history.seed, self.name, event, self.requests[event]))
        return chance.choices(self.responses, [response.weight for response in self.responses])[0]

    def serve(self, event, key, response):
        """Returns the response's headers."""
        self.report(self.model.faults_of_request(event, self.applied, self.history.racing))
        if self.paused:
            self.report(["%r is sent during a pause" % (event,)])
        if self.unconfirmed[event] >= UNCONFIRMED_MAX:
            self.report(["%r is repeated after its last permitted unconfirmed success" % (event,)])
        self.unconfirmed[event] += response.status == 200 and not self.confirms(response)
        self.gone |= response.status == 410
        if response.when:
            self.work(event, key, response.when)
        return self.echo(key, response)

    def apply(self, event):
        self.report(self.model.faults_of_effect(event, self.applied))
        self.applied.append(event)
        self.has_marked = True

    def end_dispatch(self):
        """While a sink has never confirmed anything, the first unconfirmed success is the last."""
        if not self.has_marked:
            self.unconfirmed.update({event: UNCONFIRMED_MAX for event in +self.unconfirmed})

    def commit_late_work(self):
        pass

    def close(self):
        pass


class Echoing(Application):
    """Keeps its marks in a database of its own, and echoes Hookonce-Key."""

    def confirms(self, response):
        return response.echo == "key"

    def echo(self, key, response):
        return {"Hookonce-Applied": key if response.echo == "key" else "0" * len(key)} if response.echo else {}

    def work(self, event, key, when):
        if key not in self.marks:
            self.marks.add(key)
            self.apply(event)


class Sharing(Application):
    """Calls hookonce_once in the inbox's database, so the two are only ever restored together."""
    responses = RESPONSES + LATE_RESPONSES

    def __init__(self, policy, history):
        super().__init__(policy, history)
        self.idle, self.open, self.delayed = [], [], []

    def confirms(self, response):
        return response.when == "now"

    def echo(self, key, response):
        return {}

    def work(self, event, key, when):
        if when == "later":
            self.delayed.append(event)
        elif when == "late" and self.history.racing is None:  # a dispatcher waits for the commit of a forward that it must supersede
            self.open.append(self.begin(event))
        else:
            self.commit(*self.begin(event))

    def begin(self, event):
        connection = self.idle.pop() if self.idle else postgres.Connection(self.history.db.url)
        connection.run("BEGIN; SET LOCAL lock_timeout = '1min'")
        return connection, event, connection.run("SELECT hookonce_once('%s', '%r')" % (self.name, event)) == [("t",)]

    def commit(self, connection, event, first):
        connection.run("COMMIT")
        self.idle.append(connection)
        if first:
            self.apply(event)

    def commit_late_work(self):
        while self.open:
            self.commit(*self.open.pop())
        while self.delayed:
            self.commit(*self.begin(self.delayed.pop()))

    def close(self):
        self.idle, self.open = [], []
