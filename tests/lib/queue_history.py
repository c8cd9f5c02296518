"""One random history of the queue: what providers, applications, dispatchers and the operator do, checked against queue_model."""
import copy
import random
import time

import queue_site
from queue_application import CONFIRMED, DOWN, Echoing, Sharing
from queue_model import Event
from simulated_time import HOUR, MINUTE

STEPS = 26
AGGREGATES = "abc"
FINISHED = ("processed", "ignored")  # states in the view hookonce_forwards
FEW_ATTEMPTS = ("--max-attempts", "4")  # so that a short history has dead letters


class History(queue_site.Site):
    """Each step is a method, which does nothing if it does not apply. Of hookonce's state, only the documented view
    hookonce_forwards is read: for the operator's choices, and to check what was discarded or redacted."""
    WEIGHTS = {"live_events": 20, "spooled_event": 4, "unrouted_event": 4, "redelivery": 3, "replay_spool": 3, "backfill": 3,
               "drain": 16, "two_dispatchers": 5, "killed_dispatcher": 4, "event_during_drain": 4, "late_commits": 8, "outage": 1,
               "pause_or_resume": 4, "retry": 5, "skip": 4, "needless_resend": 2, "purge": 2,
               "back_up_applications": 5, "restore_application": 7, "back_up_inbox": 3, "restore_inbox": 4}

    def __init__(self, clock, seed):
        self.seed, self.random = seed, random.Random(seed)
        kinds = [Echoing, Sharing, self.random.choice((Echoing, Sharing))]
        self.random.shuffle(kinds)
        self.apps = {policy: kind(policy, self) for policy, kind in zip(queue_site.POLICIES, kinds)}
        self.unrouted = self.random.choice(list(self.apps.values()))
        super().__init__(clock, self.unrouted.name)
        self.events, self.stored, self.spooled, self.redacted = {}, [], [], set()
        self.app_backup = self.inbox_backup = None
        self.resends = []  # the commands since the inbox's backup, whose restore forgets them
        self.response = self.interruption = self.racing = None
        self.note(", ".join("%s: %s" % (name, type(app).__name__) for name, app in self.apps.items()))

    def play(self):
        """Raises an AssertionError with the seed and the history."""
        names = self.random.choices(list(self.WEIGHTS), self.WEIGHTS.values(), k=STEPS)
        try:
            for number, name in enumerate(["back_up_applications", "live_events", *names, "settle"]):
                self.random = random.Random("%d %d" % (self.seed, number))  # timing in one step must not change the later ones
                self.clock.advance(self.random.choice((MINUTE, MINUTE, 5 * MINUTE, HOUR)))
                self.note(name)
                getattr(self, name)()
                self.observe()
                assert not self.faults, "\n".join(self.faults)
        except Exception as error:
            raise AssertionError("MODEL_SEED=%d: %s\n\n%s" % (self.seed, error, "\n".join(self.log))) from error

    def disconnect(self):
        for app in self.apps.values():
            app.close()
        super().disconnect()

    # What hookonce says

    def forwards(self, where="true"):
        rows = self.db.sql("SELECT sink, event_id FROM hookonce_forwards WHERE %s ORDER BY 1, 2" % where)
        return [(self.apps[sink], self.events[event]) for sink, event in rows]

    def unfinished(self):
        return self.forwards("state NOT IN %s" % (FINISHED,))

    def observe(self):
        """When a forward is superseded or redacted depends on timing, so the model only says whether that is allowed."""
        superseded = [(app, event) for app, event in self.forwards("state = 'ignored'") if event not in app.model.discarded]
        for app, event in superseded:
            if not app.model.outdated(event):
                app.report(["%r is discarded, although nothing newer has arrived" % (event,)])
        for app, event in superseded:
            app.model.discard(event)
        for app, event in self.forwards("redacted"):
            if event in app.model.owed(app.applied):
                app.report(["%r is redacted before it was applied" % (event,)])
            app.model.redact(event)
            self.redacted.add(event)

    # Arrivals

    def new_event(self, aggregate=None):
        event = Event(len(self.events) + 1, aggregate or self.random.choice(AGGREGATES))
        self.events[repr(event)] = event
        return event

    def store(self, event, without=None):
        self.stored.append(event)
        for app in self.apps.values():
            if app is not without:
                app.model.forward(event)

    def arrive(self, event):
        self.store(event)
        self.deliver(event, "accepted")

    def live_events(self):
        for _ in range(self.random.randint(1, 4)):
            self.arrive(self.new_event())

    def redelivery(self):
        self.deliver(self.random.choice(self.stored), "duplicate")

    def spooled_event(self):
        self.spooled.append(self.new_event())
        self.deliver(self.spooled[-1], "spooled", "spooling")

    def replay_spool(self):
        """The worker also sends what is due."""
        if self.spooled:
            for event in self.spooled:
                if event not in self.stored:
                    self.store(event)
            self.spooled = []
            self.dispatch(command="worker", conf="spool")

    def unrouted_event(self):
        self.store(self.new_event(), without=self.unrouted)
        self.deliver(self.stored[-1], "accepted", "unrouted")

    def backfill(self):
        missed = [event for event in self.stored if event not in self.unrouted.model.forwards and event not in self.redacted]
        for event in missed:
            self.unrouted.model.forward(event)
        if missed:
            self.run("forward", self.unrouted.name, "--since", "30d", "--yes")

    # Dispatchers and applications

    def serve(self, sink, event_id, key):
        app, event = self.apps[sink], self.events[event_id]
        response = self.response or app.choose(event)
        self.note("    %s gets %r: commits %s, responds %s, echo %s" % (sink, event, response.when or "never", response.status, response.echo))
        headers = app.serve(event, key, response)
        interruption, self.interruption = self.interruption, None
        if interruption:
            interruption(event)
        return response.status, headers

    def dispatch(self, *options, response=None, interruption=None, **more):
        """response: the same for all requests. interruption(event) is called before the first response."""
        self.response, self.interruption = response, interruption
        super().dispatch(*options, **more)
        self.racing = None
        for app in self.apps.values():
            app.end_dispatch()

    def drain(self):
        self.dispatch(*FEW_ATTEMPTS, response=self.random.choice((None, None, None, CONFIRMED)))

    def two_dispatchers(self):
        self.dispatch(*FEW_ATTEMPTS, processes=2)

    def killed_dispatcher(self):
        """The dispatcher is killed with one of its first requests in flight. Its unrecorded results do not count."""
        def kill_after(requests):
            if requests > 0:
                self.interruption = lambda _: kill_after(requests - 1)
            else:
                self.note("    the dispatcher is killed")
                self.dispatchers[0].kill()
        requests = self.random.randrange(6)
        self.dispatch(*FEW_ATTEMPTS, interruption=lambda _: kill_after(requests))
        self.forget_unconfirmed()

    def event_during_drain(self):
        self.racing = self.new_event()
        event = self.racing
        self.dispatch(*FEW_ATTEMPTS, interruption=lambda _: self.arrive(event))
        if event not in self.stored:
            self.arrive(event)

    def late_commits(self):
        for app in self.apps.values():
            app.commit_late_work()

    def outage(self):
        """The backlog of a pure outage follows within two minutes, under cron, whether or not a new event comes."""
        self.settle()
        self.live_events()
        for _ in range(9):
            self.dispatch(response=DOWN)
            self.clock.advance(self.random.choice((10 * MINUTE, HOUR)))
        self.dispatch(response=DOWN)
        if self.random.random() < 0.5:
            self.live_events()
        self.run_cron_for_two_minutes("two minutes after an outage")

    def run_cron_for_two_minutes(self, when):
        for _ in range(2):
            if self.unfinished():
                self.clock.advance(MINUTE)
                self.dispatch(response=CONFIRMED)
        self.observe()
        for app, event in self.unfinished():
            app.report(["%r is unfinished %s" % (event, when)])
        for app in self.apps.values():
            app.report("%r is missing %s" % (event, when) for event in app.model.owed(app.applied))

    def settle(self):
        """The applications are healthy from now on, and the operator retries the dead letters: the queue must drain."""
        self.replay_spool()
        self.backfill()
        self.late_commits()
        for app in self.apps.values():
            if app.paused or app.gone:
                self.resume(app)
        self.clock.advance(2 * HOUR)
        if self.unfinished():
            self.dispatch(response=CONFIRMED)
        if self.forwards("state = 'resting'"):
            self.operate("outbox", "retry", "--state", "dead-lettered", "--yes")
        self.run_cron_for_two_minutes("in the end")

    # The operator

    def forget_unconfirmed(self):
        for app in self.apps.values():
            app.unconfirmed.clear()

    def operate(self, *args):
        """A command would wait for the applications' open transactions."""
        self.late_commits()
        self.forget_unconfirmed()
        self.run(*args)

    def pause(self, app):
        if not app.paused:
            self.run("outbox", "pause", app.name)
        app.paused = True

    def resume(self, app):
        self.run("outbox", "resume", app.name)
        app.paused = app.gone = False

    def pause_or_resume(self):
        held = [app for app in self.apps.values() if app.paused or app.gone]
        if held:
            self.resume(held[0])
        else:
            self.pause(self.random.choice(list(self.apps.values())))

    def retry(self):
        failed = self.forwards("state IN ('failing', 'resting') AND NOT sending")
        if failed:
            self.operate("outbox", "retry", "--yes", *self.random.choice(((), ("--sink", self.random.choice(failed)[0].name))))

    def skip(self):
        self.late_commits()
        candidates = [(app, event) for app, event in self.unfinished() if event not in app.applied]
        if candidates:
            app, event = self.random.choice(candidates)
            self.operate("outbox", "skip", "webhook:%r:stripe:billing:to:%s" % (event, app.name), "--yes")
            app.model.discard(event)

    def now(self):
        return time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(self.clock.now()))

    def resend(self, app, *period):
        self.operate("outbox", "replay", "--sink", app.name, *period, "--yes")
        app.model.resend()
        self.resends.append((app, period))

    def needless_resend(self):
        self.resend(self.random.choice(list(self.apps.values())), "--since", "30d")

    def purge(self):
        self.operate("purge", "--payload", self.random.choice(("1m", "1h")))

    # Restores

    def back_up_applications(self):
        self.app_backup = self.now(), {app: (list(app.applied), set(app.marks)) for app in self.apps.values() if isinstance(app, Echoing)}

    def restore_application(self):
        """Under latest, the restored application may get new events before the operator resends the lost period."""
        since, contents = self.app_backup
        app = self.random.choice(list(contents))
        pauses = app.name != "latest" or self.random.random() < 0.4
        period = ("--since", since) + (() if pauses else ("--until", self.now()))
        if pauses:
            self.pause(app)
        self.note("  %s is restored, with %s" % (app.name, contents[app][0]))
        app.applied, app.marks = copy.deepcopy(contents[app])
        self.clock.advance(2 * HOUR if not pauses else MINUTE)
        if not pauses or self.random.random() < 0.3:
            self.live_events()
            self.dispatch(*FEW_ATTEMPTS, response=CONFIRMED)
            self.observe()
        self.resend(app, *period)
        if pauses:
            self.resume(app)

    def back_up_inbox(self):
        """The spool is emptied first: a redelivery would make a spooled event newer than those that overtook it."""
        self.replay_spool()
        self.late_commits()
        self.observe()
        self.dump_database()
        self.resends = []
        self.inbox_backup = copy.deepcopy((self.stored, self.redacted, [(app.model, app.paused, app.gone, app.applied) for app in self.apps.values()]))

    def restore_inbox(self):
        """Before any dispatcher starts, the provider redelivers, and the operator repeats the backfill and the resends."""
        if not self.inbox_backup:
            return self.back_up_inbox()
        self.late_commits()
        self.restore_database()
        self.stored, self.redacted, sinks = copy.deepcopy(self.inbox_backup)
        for app, state in zip(self.apps.values(), sinks):
            app.model, app.paused, app.gone, applied = state
            if isinstance(app, Sharing):
                app.applied = applied
        self.operate("migrate")
        for event in self.events.values():
            if event not in self.stored:
                self.arrive(event)
        self.backfill()
        resends, self.resends = self.resends, []
        for app, period in resends:
            self.resend(app, *period)
