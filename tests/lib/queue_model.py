"""The reference model of one sink's forwards: which events the application must get, may get, and in which order.
It knows nothing of attempts, leases or backoff. Its rules are those of forwarding.md, exactly-once.md and outbox.md."""
import collections


class Event(collections.namedtuple("Event", "arrival aggregate")):
    """Events compare by their first arrival."""

    def __repr__(self):
        return "evt_%d_%s" % self


class Model:
    """What the inbox knows, so a restore of the inbox restores this too. `applied` is always the application's list of effects."""

    def __init__(self, policy):
        self.policy = policy  # unordered, order or latest
        self.forwards = []  # in the order in which they were written
        self.wanted = set()  # the application must end up with these, unless they are outdated
        self.discarded = set()  # skipped or superseded: never sent again

    def forward(self, event):
        self.forwards.append(event)
        self.wanted.add(event)

    def discard(self, event):
        self.discarded.add(event)
        self.wanted.discard(event)

    def redact(self, event):
        self.wanted.discard(event)

    def resend(self):
        """A resend leaves out what is outdated at that moment, even if the newer event is skipped afterwards."""
        self.wanted = {event for event in self.wanted if not self.outdated(event)}

    def outdated(self, event, unknown=None):
        """Under latest, a later arrival outdates an event, sent or not, unless it was written after the event and then discarded."""
        written = self.forwards.index
        return self.policy == "latest" and any(
            written(later) < written(event) or later not in self.discarded and not self.outdated(later, unknown)
            for later in self.forwards if later.aggregate == event.aggregate and later > event and later != unknown)

    def owed(self, applied):
        return sorted(event for event in self.wanted if event not in applied and not self.outdated(event))

    def faults_of_request(self, event, applied, unknown):
        """`unknown` is an event that has arrived while the dispatcher may already have claimed this one."""
        if event in self.discarded:
            yield "%r is sent, although it was skipped or superseded" % (event,)
        if self.outdated(event, unknown):
            yield "%r is sent, although a newer event has arrived" % (event,)
        for earlier in self.owed(applied) if self.policy == "order" else ():
            if earlier.aggregate == event.aggregate and earlier < event:
                yield "%r is sent before %r" % (event, earlier)

    def faults_of_effect(self, event, applied):
        if event in applied:
            yield "%r is applied twice" % (event,)
        for newer in applied if self.policy == "latest" else ():
            if newer.aggregate == event.aggregate and newer > event:
                yield "%r overwrites the newer state of %r" % (event, newer)
