"""One random history of the queue: what providers, applications, dispatchers and the operator do. queue_checks.py judges it."""
import copy
import itertools
import random
from math import inf

from queue_application import OUTAGES, Echoing, Plain, Response, Sharing
from queue_checks import DEFAULT_MAX_ATTEMPTS, CheckedSite
from queue_model import Event
from queue_site import EVENT_TYPE, FORWARDS, MESSAGE_TYPES
from simulated_time import HOUR, MINUTE

STEPS = 20
FIRST_SEED_WITH_TURNS = 1000  # from this seed on, every sink has concurrency = 1, and several processes share a drain
FIRST_SEED_WITH_DEFAULT = 2000  # from this one on, the forwards have the default instead
FIRST_SEED_WITH_OWN_ORDER = 3000  # and from this one on, the provider has an order of its own, but no other ids and no API
DRAINS = 24  # a history that has had so many begins no further episode, which keeps it cheap
AGGREGATES = "abc"
NEW = ("accepted", "processed")  # outcomes of a delivery
BACKOFFS = (1, 1, 1, 1, 1, 1, 2, 3, 5)  # minutes: drains at these intervals retry a new message each time


class History(CheckedSite):
    """Each step is a method, which does nothing if it does not apply. The seed also chooses the site, and leaves out some kinds of
    steps, so that the others meet more often."""
    WEIGHTS = {"live_events": 20, "drain": 14}
    OPTIONAL = {"spooled_event": 4, "unrouted_event": 4, "redelivery": 2, "replay_spool": 3, "backfill": 3,
                "missed_event": 5, "late_delivery": 4, "reconcile": 3,
                "two_dispatchers": 5, "killed_dispatcher": 4, "event_during_drain": 4, "daemon": 4, "late_commits": 6,
                "outage": 5, "bad_events": 4, "endless_failure": 0.4,
                "edit_or_undo": 8, "pause_or_resume": 4, "retry": 5, "skip": 4, "send_discarded": 2, "needless_resend": 2, "purge": 2,
                "back_up_applications": 4, "restore_application": 7, "back_up_inbox": 3, "restore_inbox": 6}

    def __init__(self, clock, seed):
        self.random = chance = random.Random(seed)
        has_own_order = seed >= FIRST_SEED_WITH_OWN_ORDER
        kinds = dict(zip(FORWARDS, chance.sample([Plain, Plain, Echoing, Echoing, Sharing, Sharing], 3)))
        super().__init__(clock, seed, tenants=chance.choice((("",), ("",), ("acme", "zeta"))), kinds=kinds,
                         delays={sink: 5 * (chance.random() < 0.07) for sink in FORWARDS}, unrouted=chance.choice(list(FORWARDS)),
                         has_handler=chance.random() < 0.5 and not has_own_order,
                         max_attempts=chance.choice((4, DEFAULT_MAX_ATTEMPTS, DEFAULT_MAX_ATTEMPTS)),
                         takes_turns=seed >= FIRST_SEED_WITH_TURNS, has_default=seed >= FIRST_SEED_WITH_DEFAULT, has_own_order=has_own_order)
        self.weights = {**self.WEIGHTS, **{name: weight for name, weight in self.OPTIONAL.items() if chance.random() < 0.7}}
        for name in ("reconcile", "restore_inbox") if has_own_order else ():
            self.weights.pop(name, None)
        self.shuffles = chance.random() < 0.6
        self.spooled, self.drains = {}, 0
        self.app_backup = self.inbox_backup = None
        self.resends = []  # the commands since the inbox's backup, whose restore forgets them
        self.note(", ".join("%s: %s%s" % (name, type(app).__name__, " with a delay" * (app.schedule.delay > 0)) for name, app in self.apps.items()))

    def play(self):
        """Raises an AssertionError with the seed and the history."""
        names = self.random.choices(list(self.weights), self.weights.values(), k=STEPS)
        if self.takes_turns:
            names.insert(self.random.randrange(STEPS), "backlog")
            names = ["burst", "brief_failure", "slow_failure", "long_attempt", *names]
        try:
            for number, name in enumerate(["back_up_applications", "live_events", *names, "settle"]):
                self.random = random.Random("%d %d" % (self.seed, number))  # timing in one step must not change the later ones
                self.clock.advance(self.random.choice((MINUTE, MINUTE, 5 * MINUTE, HOUR)))
                self.note(name)
                getattr(self, name)()
                self.observe()
                assert not self.faults, "the model is contradicted"
        except Exception as error:
            raise AssertionError("\n".join(["MODEL_SEED=%d, in %s: %s" % (self.seed, name, error), *self.faults, "", *self.log])) from error

    def unfinished(self):
        self.read_states()
        return [(app, event) for app in self.apps.values() for event in app.unfinished]

    # The provider

    def create_events(self, count, aggregates=AGGREGATES, tenants=None):
        """Returns them in the order of their delivery. Some share a second, but nothing arrives in that second."""
        events = []
        for i in range(count):
            if i == 0 or self.random.random() < 0.75:
                self.clock.advance(2)
                created = int(self.clock.now())
            events.append(Event(len(self.events) + 1, self.random.choice(aggregates), self.random.choice(tenants or self.tenants), created))
            self.events[repr(events[-1])] = events[-1]
        self.clock.advance(2)
        self.note("  created: " + ", ".join("%r at %d %s" % (event, event.created - self.began, event.tenant) for event in events))
        return self.random.sample(events, count) if self.shuffles else events

    def missing(self):
        return [event for event in self.events.values() if event not in self.stored]

    def arrive(self, *events):
        """Some events are queued under another order than the dispatchers have, as before an edit. That must make no difference."""
        for event in events:
            is_outdated = random.Random("%d %r" % (self.seed, event)).random() < 0.25
            self.store(event, self.clock.now())
            self.deliver(event, NEW, "outdated" if is_outdated else "responder")

    def live_events(self):
        self.arrive(*self.create_events(self.random.randint(1, 4)))

    def redelivery(self):
        self.deliver(self.random.choice(list(self.stored)), ["duplicate"])

    def missed_event(self):
        self.create_events(1)

    def late_delivery(self):
        if self.missing():
            self.arrive(self.random.choice(self.missing()))

    def reconcile(self):
        """A fetched event counts as having arrived at the end of the second in which it was created."""
        for tenant in self.tenants:
            missing = [event for event in self.missing() if event.tenant == tenant]
            if missing:
                self.operate("reconcile", "billing" + (tenant and "/" + tenant), "--since", self.timestamp(self.began), "--type", EVENT_TYPE)
            for event in missing:
                self.store(event, event.created + 1, is_late=True)

    def spooled_event(self):
        event, = self.create_events(1)
        self.spooled[event] = self.clock.now()
        self.deliver(event, ["spooled"], "spooling")

    def replay_spool(self):
        """The worker also sends what is due."""
        if self.spooled:
            for event, arrival in self.spooled.items():
                if event not in self.stored:
                    self.store(event, arrival, is_late=True)
            self.spooled = {}
            self.dispatch("worker", conf="spool", flaky=True)

    def unrouted_event(self):
        event, = self.create_events(1)
        self.store(event, self.clock.now(), without=self.unrouted)
        self.deliver(event, NEW, "unrouted")

    def backfill(self):
        missed = [event for event in self.stored if event not in self.app_of(self.unrouted, event).model.arrivals and event not in self.redacted]
        if missed:
            self.run("forward", self.unrouted, "--since", self.timestamp(self.began), "--yes")
        for event in missed:
            self.forward(self.app_of(self.unrouted, event), event, is_late=True)

    # Dispatchers

    def drain(self):
        self.dispatch(flaky=self.random.random() < 0.75, processes=3 if self.takes_turns else 1)

    def cron(self, *intervals):
        for minutes in intervals:
            self.clock.advance(minutes * MINUTE)
            self.dispatch()
            self.drains += 1

    def two_dispatchers(self):
        self.dispatch(flaky=True, processes=2)

    def killed_dispatcher(self):
        """The dispatcher is killed with one of its first requests in flight."""
        def kill_after(requests):
            if requests > 0:
                self.interruption = lambda: kill_after(requests - 1)
            else:
                self.note("    the dispatcher is killed")
                self.processes[0].kill()
        requests = self.random.randrange(6)
        self.dispatch(flaky=True, interruption=lambda: kill_after(requests))

    def backlog(self):
        """Events arrive faster than short runs send them, and the object A keeps changing. No delivery may starve: an object gets its
        first request before every object whose first event has arrived only after the next run, unless an earlier failure holds it back."""
        self.late_commits()
        held = {app: set() for app in self.routes}
        arrived = {}  # by event: how many runs came before it
        for run, aggregates in enumerate(("BCDAE", "FGA", "HIA")):
            for aggregate in aggregates:
                event, = self.create_events(1, aggregate)
                arrived[event] = run
                self.arrive(event)
            self.read_states()
            for app in self.routes:
                held[app] |= self.with_followers(app, [event for event, state in app.unfinished.items() if state == "failing"])
            self.clock.advance(5 * MINUTE)  # ends the delays, and the leases of a killed dispatcher
            self.dispatch(interruption=lambda: self.processes[0].terminate(), cut_short=True)
        self.dispatch(processes=3)
        for app in self.routes:
            waiting = {event.aggregate: run for event, run in reversed(arrived.items()) if event.tenant == app.tenant}
            for event in held[app] & set(arrived):
                waiting.pop(event.aggregate, None)
            for event in (event for event in app.requests if event in arrived and event.aggregate in waiting):
                since = waiting.pop(event.aggregate)
                app.report("%s starves: %r is sent first" % (other, event) for other, run in waiting.items() if run < since)

    # Every history with turns begins with these four steps, because random ones would seldom meet their rules.

    def event_about(self, aggregate):
        event, = self.create_events(1, aggregate, self.tenants[:1])
        return event

    def burst(self):
        """Unrelated events of one tenant arrive together, when the kind of each route is known."""
        self.cron(1)
        self.arrive(*[self.event_about(aggregate) for aggregate in "JKL"])
        self.cron(1)

    def brief_failure(self):
        """An object's first event is rejected once, while its second waits."""
        events = sorted(self.event_about("M") for _ in range(2))
        self.fail(events[:1], [Response(None, 404)])
        self.arrive(*events)
        self.cron(1, 1)

    def slow_failure(self):
        """At one route, an event's first retry fails slowly. Drains follow during the pause, and after it with a related event."""
        bad = self.event_about("N")
        for app in [app for app in self.routes if app.tenant == bad.tenant and self.goes_singly(app)][:1]:
            app.failures[bad] = iter([Response(None, 500), Response(None, 500, seconds=3)])
        self.arrive(bad)
        self.cron(1, 1)
        self.clock.advance(4)
        self.dispatch()
        self.arrive(self.event_about("N"))
        self.dispatch()
        self.cron(1)

    def long_attempt(self):
        """A dispatcher is killed. A minute later, its attempts still have their leases, and a new event about another object arrives."""
        self.arrive(self.event_about("O"))
        self.clock.advance(MINUTE)
        self.dispatch(interruption=lambda: self.processes[0].kill())
        self.clock.advance(MINUTE)
        self.arrive(self.event_about("P"))
        self.dispatch()
        self.cron(5)

    def event_during_drain(self):
        event, = self.create_events(1)
        self.dispatch(flaky=True, racing=[event], interruption=lambda: self.arrive(event))
        if event not in self.stored:
            self.arrive(event)

    def daemon(self):
        """Events arrive before and after a reload. In some runs, the daemon's first request gets no response until the end."""
        def has_reloaded():
            return "reloaded the configuration" in self.printed()

        def reload():
            self.await_daemon()
            self.edit_configuration()
            self.serve_until(has_reloaded, "the reload")
            self.arrive(*after)
            self.await_daemon()
        self.late_commits()
        before, after = self.create_events(2), self.create_events(2)
        with self.dispatching("dispatch", flaky=self.random.random() < 0.5, racing=before + after, interruption=self.random.choice((None, reload))):
            self.arrive(*before)
            self.await_daemon()
            self.interruption = None
            if not has_reloaded():
                reload()
            self.processes[0].terminate()

    # Applications

    def late_commits(self):
        for app in self.apps.values():
            app.commit_late_work()

    def outage(self):
        """Some applications fail in one way or in several, perhaps with false signs of recovery. A new event may follow."""
        if self.drains >= DRAINS:
            return
        self.late_commits()
        apps = self.random.sample(list(self.apps.values()), self.random.randint(1, len(self.apps)))
        changes = self.random.choice((0, 0.3))
        self.set_outage(apps, self.random.choice(OUTAGES))
        self.live_events()
        for minutes in BACKOFFS + self.random.choice(((), (10,), (10, 20, 60))):
            self.cron(minutes)
            if self.random.random() < changes:
                self.set_outage(apps, self.random.choice(OUTAGES))
        for i in range(self.random.choice((0, 0, 0, 4, 12))):
            self.set_outage(apps, self.random.choice([outage for outage in OUTAGES if (outage.get >= 500) == i % 2]))
            self.cron(1)
        self.set_outage(list(self.apps.values()), None)
        if self.random.random() < 0.4:
            self.live_events()
        if "daemon" in self.weights and self.random.random() < 0.3:
            self.clock.advance(MINUTE)
            self.daemon()
        self.cron(1, 1)

    def fail(self, events, errors):
        for app, event in itertools.product(self.apps.values(), events):
            app.failures[event] = iter(errors)

    def bad_events(self):
        """Some events keep failing, after their side effect or without one. Good events arrive beside them, and may fail once."""
        if self.drains >= DRAINS:
            return
        self.late_commits()
        bad = self.create_events(self.random.choice((1, 3, 5)), "vwxyz")
        self.fail(bad, itertools.repeat(Response(self.random.choice(("now", None)), self.random.choice((500, 500, 502, 404)))))
        self.arrive(*bad)
        traffic = self.random.choice((0, 0.2, 0.8))
        for _ in range(14):
            if self.random.random() < traffic:
                good = self.create_events(1)
                self.fail(good, [Response(None, 500)] * self.random.randint(0, 1))
                self.arrive(*good)
            self.cron(1)
        if self.random.random() < 0.5:
            self.fail(bad, ())

    def endless_failure(self):
        """An event fails for longer than the attempt limit allows."""
        self.late_commits()
        bad = self.create_events(1, "u")
        self.fail(bad, itertools.repeat(Response(None, 500)))
        self.arrive(*bad)
        self.cron(*[61] * (self.max_attempts + 2))

    def settle(self):
        """The applications are healthy from now on, and the operator retries the dead letters: the queue must drain."""
        self.fail(self.events.values(), ())
        self.undo_edit()
        self.replay_spool()
        self.arrive(*self.missing())
        self.backfill()
        self.late_commits()
        for sink in sorted({app.sink for app in self.stopped()}):
            self.resume(sink)
        self.cron(120)
        if self.unfinished():
            self.retry_events(self.unfinished(), "--state", "dead-lettered", states=["resting"])
        for _ in range(2):
            if self.unfinished():
                self.cron(1)
        for app, event in self.unfinished():
            app.report(["%r is unfinished in the end" % (event,)])
        for app in self.apps.values():
            app.report("%r is missing in the end" % (event,) for event in app.model.owed(app.applied))
        for app in self.subscribers:
            app.report("%r has no message" % (event,) for event in self.stored if event not in app.model.arrivals)

    # The operator

    def operate(self, *args):
        """A command would wait for the applications' open transactions."""
        self.late_commits()
        for app in self.apps.values():
            app.unconfirmed.clear()
        self.run(*args)

    def retry_left_out(self, deliveries):
        """A filter leaves out the unconfirmed successes that are probably applied. The operator then gives their ids."""
        if "excluded: unconfirmed" not in self.printed():
            return
        failed = self.db.sql("SELECT idempotency_key FROM hookonce_queue JOIN outbox ON id = message_id"
                             " WHERE state IN ('retrying', 'dead') AND unconfirmed_at <> '{}'")
        keys = [key for app, event in deliveries if app in self.routes for key in self.selector(app, event) if (key,) in failed]
        self.operate("outbox", "retry", *keys, "--yes")

    def edited(self):
        return [app for app in self.subscribers if self.filters[app.sink] != MESSAGE_TYPES]

    def edit_configuration(self):
        """Undoes the last edit, or else removes a sink or mistypes its filter. Without such sinks, only a comment changes.
        A filter does not hold back a message that a daemon or a killed dispatcher has claimed."""
        if self.edited():
            app, = self.edited()
            self.filters[app.sink] = MESSAGE_TYPES
            app.schedule.release()
        elif self.subscribers:
            app = self.random.choice(self.subscribers)
            self.filters[app.sink] = self.random.choice((None, None, ("Even", "Odf"), ("Evem", "Odd"), ("Evem",)))
            self.read_states()
            app.unfiltered = set(app.unfinished if self.racing or self.leased_until > self.clock.now() else ())
        self.note("  the configuration is saved, with the filters %s" % self.filters)
        self.save_configuration()

    def edit_or_undo(self):
        if self.edited():
            self.undo_edit()
        elif self.subscribers:
            self.edit_configuration()
            self.drain()

    def undo_edit(self):
        """Until then, the messages that wait because of the edit must fail the health check."""
        for app in self.edited():
            if any(not self.takes(app, event) for event in app.model.owed(app.applied)):
                self.run("status", "--check", expected=(1, 2))
            self.edit_configuration()

    def configured(self):
        return [app for app in self.apps.values() if app not in self.edited()]

    def stopped(self):
        return [app for app in self.configured() if app.schedule.paused or app.schedule.free_from == inf]

    def pause(self, sink):
        apps = [app for app in self.apps.values() if app.sink == sink and not app.schedule.paused]
        if apps:
            self.run("outbox", "pause", sink)
        for app in apps:
            app.schedule.paused = True

    def resume(self, name):
        """name: a sink, or one tenant's part of a sink that is not paused."""
        self.operate("outbox", "resume", name)
        for app in self.apps.values():
            if name in (app.sink, app.name):
                app.schedule.paused = False
                app.schedule.resume(self.clock.now())

    def pause_or_resume(self):
        if self.stopped():
            app = self.stopped()[0]
            self.resume(app.sink if app.schedule.paused else app.name)
        else:
            self.pause(self.random.choice(self.configured()).sink)

    def selector(self, app, event):
        """The arguments that select one delivery."""
        if app in self.subscribers:
            return repr(event), "--sink", app.sink
        return self.db.sql("SELECT idempotency_key FROM outbox WHERE sink = '%s' AND source_event_id = '%r'" % (app.sink, event))[0]

    def retry_events(self, deliveries, *args, states=("failing", "resting")):
        """Runs a retry that concerns no other deliveries than these. Only their destinations may lose a stop."""
        failed = [(app, event) for app, event in deliveries if app.unfinished[event] in states]
        self.operate("outbox", "retry", *args, "--yes")
        self.retry_left_out(failed)
        for app, event in deliveries:
            app.unfiltered.add(event)
            app.schedule.restart(event, self.clock.now(), surely=(app, event) in failed)
            app.schedule.lift_hold(self.clock.now(), surely=(app, event) in failed)

    def retry(self):
        """Retries everything, one destination, or one forward."""
        self.late_commits()
        unfinished = self.unfinished()
        failed = [(app, event) for app, event in unfinished if app.unfinished[event] in ("failing", "resting")]
        if failed:
            app, event = self.random.choice(failed)
            self.retry_events(*self.random.choice(((unfinished,), ([(app, other) for other in app.unfinished], "--sink", app.name),
                                                   ([(app, event)], *self.selector(app, event)))))

    def skip(self):
        self.late_commits()
        candidates = [(app, event) for app, event in self.unfinished() if event not in app.applied and event in app.model.wanted]
        if candidates:
            app, event = self.random.choice(candidates)
            self.operate("outbox", "skip", *self.selector(app, event), "--yes")
            app.model.discard(event)
            app.schedule.lift_hold(self.clock.now(), surely=app in self.subscribers)  # without --sink, only a stop that it has caused

    def send_discarded(self):
        """The operator names a forward that was skipped or superseded."""
        self.late_commits()
        candidates = [(app, event) for app in self.routes for event in sorted(app.model.discarded - self.redacted) if event not in app.applied]
        if candidates:
            app, event = self.random.choice(candidates)
            self.operate("outbox", "replay", "--state", "skipped", *self.selector(app, event), "--yes")
            app.model.send_anyway(event)
            app.ever_named.add(event)
            self.yield_to_leases(app, [event])
            app.schedule.restart(event, self.clock.now(), surely=True)
            app.schedule.lift_hold(self.clock.now(), surely=True)

    def resend(self, app, *period):
        unfinished = list(app.unfinished)
        self.operate("outbox", "replay", "--sink", app.name, *period, "--yes")
        self.retry_left_out([(app, event) for event in unfinished])
        app.model.resend(unfinished)
        self.yield_to_leases(app, app.model.arrivals)
        for event in app.model.arrivals:
            app.schedule.restart(event, self.clock.now(), surely=False)
        app.schedule.lift_hold(self.clock.now(), surely=False)
        self.resends.append((app, period))

    def needless_resend(self):
        self.resend(self.random.choice(self.routes), "--since", self.timestamp(self.began))

    def purge(self):
        self.operate("purge", "--payload", self.random.choice(("1m", "1h")))

    # Restores

    def back_up_applications(self):
        self.app_backup = self.timestamp(), {app: (list(app.applied), set(app.marks)) for app in self.routes if isinstance(app, Echoing)}

    def restore_application(self):
        """Under latest, the restored application may get new events before the operator resends the lost period."""
        since, contents = self.app_backup
        if not contents:
            return
        app = self.random.choice(list(contents))
        pauses = app.sink != "latest" or self.random.random() < 0.4
        period = ("--since", since) + (() if pauses else ("--until", self.timestamp()))
        if pauses:
            self.pause(app.sink)
        self.note("  %s is restored, with %s" % (app.name, contents[app][0]))
        app.applied, app.marks = copy.deepcopy(contents[app])
        wanted, app.model.wanted = app.model.wanted, app.model.wanted & set(app.unfinished)  # the others wait for the resend
        self.clock.advance(2 * HOUR if not pauses else MINUTE)
        if not pauses or self.random.random() < 0.3:
            self.live_events()
            self.cron(1)
        app.model.wanted |= wanted - app.model.discarded - self.redacted
        self.resend(app, *period)
        if pauses:
            self.resume(app.sink)

    def back_up_inbox(self):
        self.undo_edit()
        self.late_commits()
        self.observe()
        self.dump_database()
        self.resends = []
        self.inbox_backup = copy.deepcopy((self.stored, self.redacted, [(app.model, app.schedule, app.applied) for app in self.apps.values()]))

    def restore_inbox(self):
        """Follows restore.md. The responders run before the missing events are fetched, so the provider's retries and new events
        come first. Before any dispatcher starts, the operator repeats the backfill and the resends."""
        if not self.inbox_backup:
            self.back_up_inbox()
            self.live_events()
            self.drain()
        self.undo_edit()
        self.late_commits()
        self.restore_database()
        self.stored, self.redacted, destinations = copy.deepcopy(self.inbox_backup)
        for app, state in zip(self.apps.values(), destinations):
            app.model, app.schedule, applied = state
            app.schedule.release()
            if isinstance(app, Sharing):
                app.applied = applied
        self.read_states()
        self.create_events(self.random.randint(0, 3))
        self.clock.advance(self.random.choice((MINUTE, HOUR)))
        self.operate("migrate", "--restored")
        self.arrive(*self.random.sample(self.missing(), self.random.randint(0, len(self.missing()))))
        if self.random.random() < 0.5:
            self.live_events()
        self.reconcile()
        self.backfill()
        resends, self.resends = self.resends, []
        for app, period in resends:
            self.resend(app, *period)
