"""A site of the queue's model test with its applications. It tells their models what happens, and checks every dispatcher's run."""
import collections
import contextlib
import re

import queue_site
from queue_application import Plain
from queue_schedule import DELIVERED, REFUSED, Attempt, lease_seconds, pause_after

DEFAULT_MAX_ATTEMPTS = 100
DRAIN_SECONDS = 20
SHARED_LIMIT = 16
PACED_FAILURES = 40  # after so many at a sink, the pacing of a dead receiver may end a drain or throttle a tenant
HAS_TURN = "state = 'sending' AND available_at > now()"  # a condition on hookonce_queue
FINISHED = ("processed", "ignored")  # states in the view hookonce_forwards
FAILED_ATTEMPT = re.compile(r"sink=(\w+) outcome=(?:failed|rests) message=\S*?(evt_\d+_\w)")


class CheckedSite(queue_site.Site):
    """Of hookonce's state, the checks read only what is finished, in the view hookonce_forwards and the table outbox. A refused
    connection reaches no application, so those attempts are taken from the dispatcher's log. The applications serve one
    request at a time, so simultaneous attempts are counted by their leases."""

    def __init__(self, clock, seed, tenants, kinds, delays, unrouted, has_handler, max_attempts, takes_turns, has_default, has_own_order):
        """kinds and delays: each forward's class of application, and its delay in seconds."""
        keys = {sink: ["once = on"] * kind.once + ["delay = %ds" % delays[sink]] * (delays[sink] > 0) for sink, kind in kinds.items()}
        super().__init__(clock, tenants, keys, unrouted, has_handler, takes_turns, has_default, has_own_order, max_attempts)
        self.seed, self.unrouted = seed, unrouted
        self.routes = [kind(self, sink, tenant, sink, delays[sink]) for sink, kind in kinds.items() for tenant in tenants]
        self.subscribers = [Plain(self, sink, "", "order") for sink in self.filters]
        self.apps = {app.name: app for app in self.routes + self.subscribers}
        self.events, self.stored, self.redacted = {}, {}, set()  # stored has each event's time of arrival
        self.marking_sinks = set()
        self.hanging_sink = None  # its request gets no response until the interruption is over
        self.flaky, self.interruption, self.racing, self.leased_until = False, None, (), 0
        self.pauses_until = collections.defaultdict(float)  # by application: its retries pause at least until then
        self.may_pause_until = collections.defaultdict(float)  # by sink: and no longer than until then

    def disconnect(self):
        for app in self.apps.values():
            app.close()
        super().disconnect()

    # What the inbox is given

    def store(self, event, arrival, without=None, is_late=False):
        self.stored[event] = arrival
        for app in self.routes:
            if app.tenant == event.tenant and app.sink != without:
                self.forward(app, event, is_late)

    def forward(self, app, event, is_late):
        app.queue(event, self.stored[event])
        if is_late:
            app.model.late.add(event)
        app.model.wanted.add(event)
        self.yield_to_leases(app, [event])

    def yield_to_leases(self, app, events):
        """Events that are queued late cannot precede one that a killed dispatcher has sent, while its lease lasts."""
        if self.clock.now() < self.leased_until:
            app.model.ahead |= {sent for sent, state in app.unfinished.items() if state == "sending" and any(app.model.precedes(e, sent) for e in events)}

    def takes(self, app, event):
        return app in self.routes or queue_site.message_type(event) in (self.filters[app.sink] or ())

    def route_messages(self):
        """The first dispatcher to see a message decides which sinks must get it. Others may get it when an edit is undone."""
        for event, _ in self.messages():
            for app in self.subscribers:
                if event not in app.model.arrivals:
                    app.queue(event, 0)
                    if self.takes(app, event):
                        app.model.wanted.add(event)

    # What hookonce says

    def messages(self):
        """The handler's messages in the order in which it wrote them, and whether each is finished."""
        rows = self.db.sql("SELECT idempotency_key, isfinite(published_at) FROM outbox WHERE sink IS NULL ORDER BY id") if self.subscribers else ()
        return [(self.events[key], finished == "t") for key, finished in rows]

    def read_states(self):
        """Sets each application's .unfinished, and returns the rows of all forwards."""
        rows = self.db.sql("SELECT sink, event_id, CASE WHEN sending THEN 'sending' ELSE state END, redacted FROM hookonce_forwards ORDER BY event_id")
        forwards = [(self.app_of(sink, self.events[name]), self.events[name], state, redacted == "t") for sink, name, state, redacted in rows]
        for app in self.routes:
            app.unfinished = {event: state for owner, event, state, _ in forwards if owner is app and state not in FINISHED}
        unfinished = [event for event, finished in self.messages() if not finished]
        for app in self.subscribers:
            app.unfinished = {event: "unknown" for event in unfinished
                              if event in app.model.arrivals and event not in app.model.discarded and app.schedule.states[event] != {DELIVERED}}
        return forwards

    def dead_letters(self, app):
        rows = self.db.sql("SELECT event_id FROM hookonce_forwards WHERE (sink, state) = ('%s', 'resting')" % app.sink) if self.has_own_order else ()
        return {self.events[name] for name, in rows}

    def app_of(self, sink, event):
        return self.apps.get(sink) or self.apps[sink + "/" + event.tenant]

    def observe(self):
        """When a forward is superseded or redacted depends on timing, so the model only says whether that is allowed."""
        forwards = self.read_states()
        superseded = [(app, event) for app, event, state, _ in forwards if state == "ignored" and event not in app.model.discarded]
        for app, event in superseded:
            if not app.model.may_be_superseded(event):
                app.report(["%r is discarded, although nothing newer has arrived" % (event,)])
        for app, event in superseded:
            app.model.discard(event)
        for app, event, state, redacted in forwards:
            if state == "processed":
                app.model.finish(event)
            if redacted:
                if event in app.model.owed(app.applied):
                    app.report(["%r is redacted before it was applied" % (event,)])
                app.model.redact(event)
                self.redacted.add(event)

    def check_nothing_is_dropped(self):
        for app in self.apps.values():
            app.report("%r is dropped: it was not applied, and no longer waits" % (event,) for event in app.model.owed(app.applied) if event not in app.unfinished)

    def ready(self, app):
        """The events that nothing but their schedule keeps from being sent to this application."""
        turn_is_taken = self.takes_turns and (app.run.began < self.leased_until or app.sink == self.hanging_sink)
        if not app.schedule.is_open(app.run) or turn_is_taken:
            return []
        stuck = self.with_followers(app, [event for event in app.unfinished if self.may_be_stuck(app, event)])
        return [event for event in app.unfinished
                if event in app.model.wanted and self.takes(app, event) and not app.is_busy_with(event)
                and not any(app.model.blocks(earlier, event, state == "resting") for earlier, state in app.unfinished.items())
                and event not in stuck]

    def may_be_stuck(self, app, event):
        """Whether it may keep its place in line although it is not sent: its retry pauses, or the application still works on it."""
        pauses = app.run.began < self.may_pause_until[app.sink] and app.unfinished[event] in ("failing", "unknown")
        return self.takes_turns and (pauses or app.is_busy_with(event))

    def with_followers(self, app, events):
        """Adds the unfinished events that may wait for these, or for one that does."""
        found = set(events)
        while more := {event for event in app.unfinished if app in self.routes and any(app.model.are_related(event, other) for other in found)} - found:
            found |= more
        return found

    def goes_singly(self, app):
        """Whether a route that takes turns always gets one event of a tenant at a time."""
        return not self.has_default or app.once or not app.model.has_ids

    def keeps_others_waiting(self, app, event):
        """Whether an untried event of the same tenant is queued."""
        return self.db.count("hookonce_queue", "(sink, state, tenant) = ('%s', 'pending', '%s')" % (app.sink, event.tenant or "")) > 0

    # Requests

    def serve(self, destination, event_id, key):
        app, event = self.apps[destination], self.events[event_id]
        if event not in app.model.arrivals:
            self.route_messages()
        if app is not self.app_of(app.sink, event) or not self.takes(app, event) and event not in app.unfiltered:
            app.report(["%r is sent, although this destination does not take it" % (event,)])
        if self.takes_turns and app in self.routes:
            app.report(self.faults_of_shared_turn(app, event))
            app.report(self.faults_beside_failures(app, event))
        elif self.takes_turns and self.db.count("hookonce_queue", "sink = '%s' AND %s" % (app.sink, HAS_TURN)) > 1:
            app.report(["%r is sent while another attempt has the turn" % (event,)])
        response = app.choose(event, self.flaky)
        self.note("    %s gets %r: commits %s, responds %s, echo %s%s" % (
            destination, event, response.when or "never", response.status, response.echo, ", with Retry-After" * (response.retry_after > 0)))
        headers = app.serve(event, key, response)
        if response.seconds and app.requests[event] > 1 and self.goes_singly(app) and (app.model.has_ids or self.keeps_others_waiting(app, event)):
            self.pauses_until[app] = self.clock.now() + pause_after(response.seconds)
        interruption, self.interruption = self.interruption, None
        if interruption:
            self.hanging_sink = app.sink
            interruption()
            self.hanging_sink = None
        return response.status, headers

    def faults_of_shared_turn(self, app, event):
        """The event must overlap no related one. Without an order, it must not pass a related one that is still untried either.
        A route that confirms gets one event of each tenant at a time. test_related_choice.py has the model of new events and bursts."""
        rows = self.db.sql("SELECT source_event_id, %s, attempts = 0 AND last_error IS NULL, message_id"
                           "  FROM hookonce_queue AS q, LATERAL (SELECT source_event_id FROM outbox WHERE id = message_id) AS message"
                           " WHERE sink = '%s'" % (HAS_TURN, app.sink))
        places = {self.events[name]: int(message_id) for name, _, _, message_id in rows}
        tenants = [self.events[name].tenant for name, is_running, _, _ in rows if is_running == "t"]
        if len(tenants) > (SHARED_LIMIT if self.has_default else 1) or self.goes_singly(app) and tenants.count(event.tenant) > 1:
            yield "%r exceeds the limit on attempts" % (event,)
        for name, is_running, is_untried, _ in rows:
            other = self.events[name]
            if other == event or not app.model.are_related(event, other):
                continue
            if is_running == "t":
                yield "%r overlaps the related %r" % (event, other)
            # A late event takes its place when it is queued.
            is_queued_first = not {event, other} & app.model.late or places[other] < places.get(event, 0)
            is_earlier = is_queued_first and not {event, other} & app.model.resent and app.model.arrivals[other] < app.model.arrivals[event]
            if app.sink == "unordered" and is_untried == "t" and is_earlier:
                yield "%r passes the related %r" % (event, other)

    def faults_beside_failures(self, app, event):
        """A retry must not come during a pause. An untried event must not pass one with the same id before its first retry, nor,
        where events go singly, while a later retry is due."""
        states = dict(self.db.sql("SELECT source_event_id, state || attempts FROM hookonce_queue AS q,"
                                  " LATERAL (SELECT source_event_id FROM outbox WHERE id = message_id) AS message WHERE sink = '%s'" % app.sink))
        is_untried = states.get(repr(event)) == "sending1"
        if app.requests[event] > 1 and self.clock.now() < self.pauses_until[app]:
            yield "%r is retried %d s before the end of the pause" % (event, self.pauses_until[app] - self.clock.now())
        for name, state in states.items():
            other = self.events[name]
            if not is_untried or not state.startswith("retrying") or not app.model.share_id(event, other):
                continue
            attempts = app.run.attempts.get(other, ())
            if state == "retrying1" and [(attempt.result, attempt.status) for attempt in attempts] in ([("failed", 404)], [("failed", 500)]):
                yield "%r passes the related %r before its first retry" % (event, other)
            if self.goes_singly(app) and not attempts and app.schedule.is_overdue(other, app.run.began):
                yield "%r passes the related %r, whose retry is due" % (event, other)

    def serve_probe(self, destination, headers):
        app = self.apps[destination]
        self.note("    %s is probed: responds %d" % (destination, app.run.probe_status))
        if int(headers["Content-Length"] or 0) or any(name in headers for name in ("Transfer-Encoding", "Hookonce-Event-Id", "Hookonce-Key", "Idempotency-Key")):
            app.report(["a probe carries an event: %s" % headers.keys()])
        app.run.probes.append(self.clock.now())
        return app.run.probe_status

    def set_outage(self, apps, outage):
        """A sink's tenants share a port, so it refuses connections for all of them or for none."""
        self.note("  %s: %s" % (", ".join(app.name for app in apps), outage or "up"))
        for sink in {app.sink for app in apps}:
            refuses = outage is not None and outage.post == REFUSED
            for app in self.apps.values():
                if app.sink == sink and (app in apps or refuses or self.servers[sink].refuses):
                    app.outage = outage
            self.servers[sink].refuse(refuses)

    # Dispatchers

    @contextlib.contextmanager
    def dispatching(self, *args, flaky=False, interruption=None, racing=(), cut_short=False, **more):
        """Starts dispatchers, and checks their run when they have ended. flaky: the applications respond at random.
        interruption() is called before the first response. racing: the events that will arrive meanwhile.
        cut_short: they may end while deliveries are due."""
        self.flaky, self.interruption, self.racing = flaky, interruption, racing
        self.route_messages()
        self.read_states()
        for app in self.apps.values():
            app.begin_run()
        began = self.clock.now()
        self.start(*args, *(("--max-attempts", str(self.max_attempts)) if self.max_attempts != DEFAULT_MAX_ATTEMPTS else ()), **more)
        yield
        killed = -9 in self.serve_until_exit(expected=(0, -9))
        self.end_run(killed, complete="--drain" in args and not killed and not cut_short and self.clock.now() < began + DRAIN_SECONDS)
        self.interruption, self.racing = None, ()

    def end_run(self, killed, complete):
        ended = self.clock.now()
        if killed:
            self.leased_until = ended + lease_seconds(self.takes_turns)
        for sink, name in FAILED_ATTEMPT.findall(self.printed()):
            if self.servers[sink].refuses:
                app = self.app_of(sink, self.events[name])
                self.note("    %s refuses %s" % (app.name, name))
                app.run.attempts[self.events[name]].append(Attempt(app.run.began, ended, "failed", REFUSED, 0))
        self.route_messages()
        self.observe()
        self.check_nothing_is_dropped()
        for app in self.apps.values():
            failures = sum(attempt.result == "failed" for other in self.apps.values() if other.sink == app.sink for attempt in other.run.all_attempts())
            if failures and pause_after(ended - app.run.began) > 0:  # any of them may have taken the whole run
                self.may_pause_until[app.sink] = max(self.may_pause_until[app.sink], ended + pause_after(ended - app.run.began))
            app.run.ended, app.run.killed, app.run.complete = ended, killed, complete and failures < PACED_FAILURES
            app.end_run(self.ready(app))
        for app in self.routes:
            for event in app.unfinished:
                app.schedule.is_unfinished(event)

    def dispatch(self, command="dispatch", cut_short=False, **more):
        """A drain would spend all its time waiting for a turn that a killed dispatcher has, or for a first retry that the application's
        transaction keeps from being claimed, so it then gets little."""
        waits = self.takes_turns and (self.db.count("hookonce_queue", HAS_TURN) > 0
                                      or any(app.is_busy_with(event) for app in self.routes for event in app.unfinished))
        with self.dispatching(command, "--drain", "--max-time", "%ds" % (2 if waits else DRAIN_SECONDS), cut_short=cut_short or waits, **more):
            pass

    def await_daemon(self):
        """Serves the daemon until it has tried all that is due by now, or that its probe must bring forward."""
        self.route_messages()
        now = self.clock.now()

        def is_due(app, event):
            schedule = app.schedule
            return schedule.is_overdue(event, now) or (schedule.probe_would_be_sign(app.run) and schedule.owes_probe(app.run, [event], self.clock.now()))

        def is_done():
            self.read_states()
            late[:] = ["%r to %s" % (event, app.name) for app in self.apps.values() for event in self.ready(app) if event not in app.run.attempts and is_due(app, event)]
            return not late and not (self.db.count("outbox", "published_at IS NULL AND coalesce(routing, 0) = 0")
                                     or self.db.count("hookonce_queue", "state = 'new'") or self.db.count("hookonce_unsettled"))
        late = []
        session = "datname = current_database() AND application_name = 'hookonce dispatch' AND backend_start > to_timestamp(%f)" % self.routes[0].run.began
        self.serve_until(lambda: self.db.count("pg_stat_activity", session), "the daemon to start")
        self.serve_until(is_done, late)
