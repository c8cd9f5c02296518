"""The applications of the queue's model test. Each is one destination, is driven by one thread, and reports what contradicts its models."""
import collections
import random
import time

import postgres
from queue_model import Model
from queue_schedule import REFUSED, Attempt, Run, Schedule

# when: whether the work is committed "now", "late" (the transaction stays open), "later" (it has not even begun), or never.
# status: None loses the connection. echo: "key", "wrong" or None. seconds: how long it takes.
Response = collections.namedtuple("Response", "when status echo weight retry_after seconds", defaults=(None, 0, 0, 0))
SUCCESS = Response("now", 200, "key", 30)
ERRORS = (Response(None, 500, None, 10),
          Response(None, 404, None, 2),
          Response(None, 429, None, 1),
          Response(None, 410, None, 1),
          Response(None, 502, None, 3),
          Response(None, 503, None, 2),
          Response(None, 429, None, 1, retry_after=600),
          Response(None, 503, None, 1, retry_after=600),
          Response(None, 503, None, 1, retry_after=50),
          Response(None, None, None, 2),
          Response("now", 504, None, 3),
          Response("now", None, None, 2),
          Response("now", 500, None, 1))
WRONG_CONFIRMATIONS = (Response(None, 200, None, 3),  # the route rolled back, and reports success
                       Response("now", 200, None, 2),  # a proxy removed the echo
                       Response("now", 200, "wrong", 1),
                       Response("now", 500, "key", 2))  # a mark beside an error
LATE_RESPONSES = (Response("late", 500, None, 5), Response("late", 504, None, 3), Response("later", 500, None, 4), Response("later", 504, None, 3))
UNCONFIRMED_MAX = 3

# The status for every event, and that for a GET. A route that is running responds to a GET with 405.
Outage = collections.namedtuple("Outage", "post get")
OUTAGES = (Outage(REFUSED, REFUSED), Outage(502, 502), Outage(503, 503), Outage(500, 500), Outage(500, 405), Outage(404, 404), Outage(404, 405))


def pause_of(response):
    """Only a 429 can ask for more than a minute."""
    return response.retry_after if response.status == 429 or response.retry_after <= 60 else 0


class Plain:
    """The receiver of a sink without once. It keeps no marks: .applied has an effect for each request that did the work."""
    responses = (SUCCESS, *ERRORS)
    once = False

    def __init__(self, history, sink, tenant, policy, delay=0):
        self.history, self.sink, self.tenant, self.name = history, sink, tenant, "/".join(filter(None, (sink, tenant)))
        self.model, self.schedule, self.run = Model(policy, history.has_own_order), Schedule(history.max_attempts, delay, history.takes_turns), None
        self.applied, self.requests, self.unconfirmed = [], collections.Counter(), collections.Counter()
        self.outage, self.failures = None, {}  # by event: an iterator of the errors that it gets
        self.delayed_until, self.ever_named = {}, set()
        self.unfiltered = set()  # messages that a changed filter need not hold back
        self.unfinished = {}  # by event: the state that hookonce gives it

    def report(self, faults):
        self.history.faults += ["%s: %s" % (self.name, fault) for fault in faults]

    def queue(self, event, arrival):
        self.model.queue(event, arrival)
        self.schedule.queue(event, arrival, self.history.clock.now())
        self.delayed_until[event] = self.history.clock.now() + self.schedule.delay

    def choose(self, event, flaky):
        """The response depends on the event and its number of requests, so the dispatcher's timing does not change it."""
        if self.outage:
            return Response(None, self.outage.post)
        self.requests[event] += 1
        chance = random.Random("%d %s %r %d" % (self.history.seed, self.name, event, self.requests[event]))
        usual = chance.choices(self.responses, [response.weight for response in self.responses])[0] if flaky else SUCCESS
        return next(self.failures.get(event, iter(())), usual)

    def serve(self, event, key, response):
        """Returns the response's headers."""
        now = self.history.clock.now()
        delayed = [other for other, until in self.delayed_until.items() if until > self.run.began]
        self.report(self.model.faults_of_request(event, self.applied, (*self.history.racing, *delayed), self.history.dead_letters(self)))
        if self.unconfirmed[event] >= UNCONFIRMED_MAX:
            self.report(["%r is repeated after its last permitted unconfirmed success" % (event,)])
        time.sleep(response.seconds)
        if response.when:
            self.work(event, key, response.when)
        result = "delivered" if self.confirms(event, response) else "unconfirmed" if response.status == 200 else "failed"
        self.unconfirmed[event] += result == "unconfirmed"
        self.run.attempts[event].append(Attempt(now, now, result, response.status, pause_of(response)))
        return {**self.echo(key, response), **({"Retry-After": response.retry_after} if response.retry_after else {})}

    def confirms(self, event, response):
        return response.status == 200

    def echo(self, key, response):
        return {}

    def work(self, event, key, when):
        self.apply(event)

    def apply(self, event):
        if event not in self.ever_named:
            self.report(self.model.faults_of_effect(event, self.applied))
        if self.once and event in self.applied:
            self.report(["%r is applied twice" % (event,)])
        self.applied.append(event)
        self.history.marking_sinks.add(self.sink)

    def begin_run(self):
        self.run = Run(self.history.clock.now(), self.outage.get if self.outage else 405)

    def end_run(self, ready):
        """While a sink has never confirmed anything, the first unconfirmed success is the last."""
        self.report(self.schedule.faults_of_run(self.run, ready))
        if self.run.killed:
            self.unconfirmed.clear()
        elif self.sink not in self.history.marking_sinks:
            self.unconfirmed.update({event: UNCONFIRMED_MAX for event in +self.unconfirmed})

    def is_busy_with(self, event):
        return False

    def commit_late_work(self):
        pass

    def close(self):
        pass


class Echoing(Plain):
    """Keeps its marks in a database of its own, and echoes Hookonce-Key."""
    responses = Plain.responses + WRONG_CONFIRMATIONS
    once = True

    def __init__(self, *args):
        super().__init__(*args)
        self.marks = set()

    def confirms(self, event, response):
        return response.echo == "key"

    def echo(self, key, response):
        return {"Hookonce-Applied": key if response.echo == "key" else "0" * len(key)} if response.echo else {}

    def work(self, event, key, when):
        if key not in self.marks:
            self.marks.add(key)
            self.apply(event)


class Sharing(Plain):
    """Calls hookonce_once in the inbox's database, so the two are only ever restored together."""
    responses = Echoing.responses + LATE_RESPONSES
    once = True

    def __init__(self, *args):
        super().__init__(*args)
        self.idle, self.open, self.delayed = [], [], []

    def confirms(self, event, response):
        return event in self.applied

    def work(self, event, key, when):
        if when == "later":
            self.delayed.append(event)
        elif when == "late" and not self.history.racing:  # a dispatcher waits for the commit of a forward that it must supersede
            self.open.append(self.begin(event))
        else:
            self.commit(*self.begin(event))

    def begin(self, event):
        connection = self.idle.pop() if self.idle else postgres.Connection(self.history.db.url)
        connection.run("BEGIN; SET LOCAL lock_timeout = '1min'")
        call = "SELECT hookonce_once('%s', '%s%r')" % (self.sink, self.tenant and self.tenant + "/", event)
        return connection, event, connection.run(call) == [("t",)]

    def commit(self, connection, event, first):
        connection.run("COMMIT")
        self.idle.append(connection)
        if first:
            self.apply(event)

    def begin_run(self):
        super().begin_run()
        self.run.marks = sum(event in self.applied for event in self.unfinished)

    def is_busy_with(self, event):
        return any(event == busy or self.model.precedes(event, busy) for _, busy, _ in self.open)

    def commit_late_work(self):
        while self.open:
            self.commit(*self.open.pop())
        while self.delayed:
            self.commit(*self.begin(self.delayed.pop()))

    def close(self):
        self.idle, self.open = [], []
