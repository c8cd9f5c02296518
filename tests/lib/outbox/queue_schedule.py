"""The reference model of the retry rule: when a destination may get each attempt, and by when it must.

Every message keeps its own backoff. A sign of recovery makes the destination's failed messages due,
at most five times each. A sign is a delivered message, or a probe whose status has changed to one below 500 during this
outage. An unconfirmed success has the longest backoff at once.

With concurrency = 1, the backoff has no jitter, a message's first two signs also cut a short backoff, and a probe may go out every
second. The last attempt makes up for the early retries. The lease is the turn. Where events go one at a time, a retry that fails
slowly is the one thing that postpones others: retries then pause, so that they get about a fifth of the time.

Jitter, crashes and the order of concurrent results cannot be seen from outside. So the model keeps every state that a delivery
can be in, and drops those that contradict what happens. It reports a fault when none is left."""
import collections
from math import inf

from simulated_time import HOUR, MINUTE

RECOVERIES_MAX = 5
PLACES = 2
FEW_ATTEMPTS = 12
LEASE = 250
TURN = 3 * MINUTE + 5  # after the timeout of the sinks
PROBE_GAP_MIN = 45  # "about once a minute"
REFUSED = 599  # stands for the status of a refused connection

# The next attempt is due between earliest and latest. movable: a sign brings it forward.
State = collections.namedtuple("State", "attempts recoveries earliest latest movable")
DELIVERED, DEAD = State(0, 0, inf, inf, False), State(1, 0, inf, inf, False)

# It was sent between first and last. result: "delivered", "unconfirmed" or "failed".
Attempt = collections.namedtuple("Attempt", "first last result status retry_after")


class Run:
    """What one destination has seen of a drain or a daemon. Its results were recorded in an unknown order, by the time .ended."""

    def __init__(self, began, probe_status):
        self.began, self.ended, self.probe_status = began, None, probe_status
        self.attempts, self.probes = collections.defaultdict(list), []
        self.marks = 0  # deliveries that may end without a request
        self.killed = False  # any result may be lost
        self.complete = False  # it has gone on until nothing was due

    def all_attempts(self):
        return [attempt for attempts in self.attempts.values() for attempt in attempts]


def lease_seconds(takes_turns: bool) -> int:
    return TURN if takes_turns else LEASE


def pause_after(seconds):
    """For how long retries pause after one that took so long to fail."""
    return 4 * seconds - 5


def can_recover(state):
    return state.movable and state.recoveries < RECOVERIES_MAX


class Schedule:
    """What the inbox knows, so a restore of the inbox restores this too."""

    def __init__(self, max_attempts, delay, takes_turns):
        self.max_attempts, self.delay, self.takes_turns = max_attempts, delay, takes_turns
        self.lease = lease_seconds(takes_turns)
        self.states = {}  # by event
        self.paused = False
        self.held_until = self.free_from = 0  # after a 410, a 429 or a Retry-After; between the two, either may be true
        self.probe_statuses, self.probed_at = {None}, -inf  # what the last probe may have got, and when at the latest

    # Arrivals and the operator

    def queue(self, event, arrival, now):
        self.states[event] = {State(0, 0, arrival + self.delay, now + self.delay, False)}

    def restart(self, event, now, surely):
        """A retry or a resend counts the attempts afresh."""
        self.states[event] = {State(0, 0, 0, now + self.delay, False)} | (set() if surely else self.states[event])

    def is_unfinished(self, event):
        self.states[event] = self.states[event] - {DELIVERED} or {DELIVERED}

    def release(self, due=inf):
        """Deliveries that were held back need not wait for the rest of their backoff."""
        for event, states in self.states.items():
            self.states[event] = {s if s in (DELIVERED, DEAD) else s._replace(earliest=0, latest=min(s.latest, due)) for s in states}

    def lift_hold(self, now, surely):
        if self.free_from > now:
            self.release()
        self.held_until = 0
        if surely:
            self.free_from = 0

    def resume(self, now):
        self.lift_hold(now, surely=True)
        self.release(due=now + self.delay)

    # What a run must do

    def is_open(self, run):
        asks_for_pause = any(attempt.status in (410, 429) or attempt.retry_after for attempt in run.all_attempts())
        return not self.paused and self.free_from <= run.began and not asks_for_pause

    def is_overdue(self, event, time):
        return all(state.latest < time for state in self.states[event])

    def awaits_sign(self, event, time):
        return all(can_recover(state) and state.earliest > time + MINUTE for state in self.states[event])

    def prolongs_outage(self, event: object, run: Run) -> bool:
        return self.awaits_sign(event, run.ended) if self.takes_turns else all(map(can_recover, self.states[event]))

    def has_place(self, state: State) -> bool:
        return self.takes_turns and can_recover(state) and state.recoveries < PLACES

    def owes_probe(self, run, ready, time):
        return run.began >= self.probed_at + MINUTE and any(self.awaits_sign(event, time) for event in ready)

    def probe_would_be_sign(self, run):
        return run.probe_status < 500 and not self.probe_statuses & {None, run.probe_status}

    # What a run has done

    def faults_of_run(self, run, ready):
        """ready: the events that nothing but their schedule keeps from being sent."""
        untried = [event for event in ready if event not in run.attempts]
        yield from self.faults_of_holds(run)
        yield from self.faults_of_probes(run)
        if not any(self.prolongs_outage(event, run) for event in self.states if event not in run.attempts):
            self.probe_statuses |= {None}  # the outage may have seemed to be over
        signs, surely = self.signs(run, untried)
        for event in self.states:
            yield from self.faults_of_attempts(event, run, signs)
        for event in untried:
            if run.complete:
                yield from self.faults_of_waiting(event, run)
            if surely:
                self.bring_forward(event, run.ended + MINUTE)

    def faults_of_holds(self, run):
        for event, attempts in run.attempts.items():
            if self.paused or attempts[0].last < self.held_until:
                yield "%r is sent, although its destination is %s" % (event, "paused" if self.paused else "stopped or throttled")
        for attempt in run.all_attempts():
            seconds = inf if attempt.status == 410 else attempt.retry_after
            if seconds and not run.killed:
                self.held_until = max(self.held_until, attempt.first + seconds)
            if seconds or attempt.status == 429:
                self.free_from = max(self.free_from, run.ended + (seconds or MINUTE))
        if run.killed:
            self.free_from = max(self.free_from, run.ended + self.lease)

    def faults_of_probes(self, run):
        if len(run.probes) > 1 + (run.ended - run.began) // (1 if self.takes_turns else PROBE_GAP_MIN):
            yield "it is probed %d times within %d s" % (len(run.probes), run.ended - run.began)
        if run.probes and not run.attempts and all(states == {DELIVERED} for states in self.states.values()):
            yield "it is probed, although no retry waits"

    def signs(self, run, untried):
        """Returns how many signs the run can have seen, and whether it must have seen one. The model does not ask for a probe,
        but expects what would follow from one."""
        delivered = [attempt for attempt in run.all_attempts() if attempt.result == "delivered"]
        probed = run.complete and (bool(run.probes) or self.owes_probe(run, untried, run.ended))
        changed = bool(run.probes) and run.probe_status < 500 and self.probe_statuses != {run.probe_status}
        surely = probed and self.probe_would_be_sign(run) or not run.killed and any(attempt.status == 200 for attempt in delivered)
        if probed or run.probes or run.probe_status == REFUSED or not run.complete:
            self.probe_statuses = {run.probe_status} | (set() if probed else self.probe_statuses)
            self.probed_at = run.ended
        return len(delivered) + run.marks + changed, surely

    def faults_of_attempts(self, event, run, signs):
        options = self.with_signs({(state, signs) for state in self.states[event]}, run)
        for attempt in run.attempts.get(event, ()):
            due = {(state, left) for state, left in options if state.earliest <= attempt.last}
            if not due:
                yield "%r %s" % (event, self.describe_early({state for state, _ in options}, attempt))
            options = self.with_signs({(after, left) for state, left in due or options for after in self.after(state, attempt, run)}, run)
        self.states[event] = {state for state, _ in options}
        if run.killed:
            self.states[event] |= {self.leased(state, run) for state in self.states[event] if state.earliest <= run.ended}

    @staticmethod
    def describe_early(states, attempt):
        first = min(states, key=lambda state: state.earliest)
        if first.earliest == inf:
            return "is sent again after %s" % ("it was delivered" if states == {DELIVERED} else "its last permitted attempt")
        return "is sent %d s too soon, after %d attempts and %d recoveries" % (first.earliest - attempt.last, first.attempts, first.recoveries)

    def may_be_moved(self, state: State, run: Run) -> bool:
        if self.has_place(state) and (state.earliest <= run.ended or state.attempts + 1 < self.max_attempts):
            return True
        return can_recover(state) and state.latest > run.began + MINUTE

    def with_signs(self, options, run):
        """An option is a state, with the number of signs that it has not used."""
        return options | {(State(state.attempts, state.recoveries + 1, 0, run.ended, False), left - 1)
                          for state, left in options if left and self.may_be_moved(state, run)}

    def after(self, state, attempt, run):
        """The states that can follow an attempt."""
        if run.killed:
            yield self.leased(state, run)
        if attempt.result == "delivered":
            yield DELIVERED
            return
        attempts = state.attempts + 1
        if attempts >= self.max_attempts or attempt.result == "unconfirmed":
            yield DEAD
        if attempts < self.max_attempts:
            missing = state.recoveries if self.takes_turns and attempts + 1 == self.max_attempts else 0
            backoff = sum(HOUR if attempt.result == "unconfirmed" else min(HOUR, 2 ** (attempts - state.recoveries + n)) for n in range(missing + 1))
            low, high = (0.75, 0.75) if self.takes_turns else (0.5, 1)
            least = MINUTE if attempt.status == 410 else attempt.retry_after
            yield State(attempts, state.recoveries, attempt.first + max(backoff * low, least), run.ended + max(backoff * high, least),
                        not missing)  # a sign moves it even after a Retry-After, which holds its destination

    def leased(self, state, run):
        """The attempt was counted, and has no result."""
        return DEAD if state.attempts + 1 >= self.max_attempts else State(state.attempts + 1, state.recoveries, 0, run.ended + self.lease, False)

    def faults_of_waiting(self, event, run):
        if self.is_overdue(event, run.began):
            last = max(self.states[event], key=lambda state: state.latest)
            yield "%r is not sent %d s after it was due, after %d attempts and %d recoveries" % (event, run.began - last.latest, last.attempts, last.recoveries)
        else:
            self.states[event] = {state for state in self.states[event] if state.latest >= run.began}

    def bring_forward(self, event, time):
        """with_signs has added the states that were moved. The others were due by this time anyway."""
        if self.max_attempts > FEW_ATTEMPTS:
            self.states[event] = {s for s in self.states[event] if not self.has_place(s) or s.attempts + 1 == self.max_attempts}
        self.states[event] = {state._replace(earliest=min(state.earliest, time), latest=min(state.latest, time)) if can_recover(state) else state
                              for state in self.states[event]}
