"""A provider for stack.Stack: sends each event until it is acknowledged, and compares the effects by event id."""
import collections
import contextlib
import heapq
import http.client
import itertools
import random
import threading
import time

import hook
from stack import in_parallel

NUMBERS = itertools.count()
Tally = collections.namedtuple("Tally", "acknowledged applied lost doubled unknown")


def tally(acknowledged, effects):
    """Both are lists of (site, event id). The last three members are lists too."""
    counts = collections.Counter(effects)
    return Tally(len(set(acknowledged)), len(effects), sorted(set(acknowledged) - set(counts)),
                 sorted(event for event, count in counts.items() if count > 1), sorted(set(counts) - set(acknowledged)))


def small_event(event_id):
    """Payments for the built-in handler alternate with orders for a SQL handler."""
    if int(event_id.split("_")[1]) % 2:
        return hook.paid(event_id, "in_" + event_id)
    return hook.event(event_id, "checkout.session.completed", {"id": "cs_" + event_id})


class Load:
    """An acknowledged event is not sent again before the tally, because a redelivery would hide its loss."""

    def __init__(self, stack, rate, sites, body=small_event, senders=32):
        self.stack, self.rate, self.sites, self.body, self.focus = stack, rate, sites, body, sites[0]
        self.acknowledged, self.responses = [], collections.Counter()
        self.lock, self.retries = threading.Lock(), []
        self.next_event, self.sent, self.redelivered, self.stopping = time.monotonic(), 0, 0, False
        self.threads = [threading.Thread(target=self.send_all, daemon=True) for _ in range(senders)]
        for thread in self.threads:
            thread.start()

    def deliver(self, site, event_id, web=None):
        """Returns the HTTP status, or 0."""
        connection = http.client.HTTPConnection((web or random.choice(self.stack.web)).address, self.stack.ports["8080"], timeout=30)
        data = self.body(event_id)
        with contextlib.closing(connection):
            try:
                connection.request("POST", "/webhooks/stripe", data, {"Host": site + ".hooks.example.com", "Stripe-Signature": hook.sign(data, "whsec_" + site)})
                return connection.getresponse().status
            except (OSError, http.client.HTTPException):
                return 0

    def take(self):
        """The next due delivery as (attempt, site, event id), or None. One new event in ten goes to the site in focus."""
        now = time.monotonic()
        with self.lock:
            if self.retries and self.retries[0][0] <= now:
                return heapq.heappop(self.retries)[1:]
            if self.stopping or self.next_event > now:
                return None
            self.next_event = max(self.next_event, now - 1) + 1 / self.rate
            self.sent += 1
            return 0, self.focus if random.random() < 0.1 else random.choice(self.sites), "evt_%d" % next(NUMBERS)

    def send_all(self):
        while not (self.stopping and len(self.acknowledged) >= self.sent):
            if not (due := self.take()):
                time.sleep(random.uniform(0, 0.4))
                continue
            attempt, site, event_id = due
            status = self.deliver(site, event_id)
            with self.lock:
                self.responses[status] += 1
                if 200 <= status < 300:
                    self.acknowledged.append((site, event_id))
                else:
                    heapq.heappush(self.retries, (time.monotonic() + min(2 ** attempt, 5) * random.uniform(0.5, 1), attempt + 1, site, event_id))

    def wait_for_more(self, count):
        goal = len(self.acknowledged) + count
        self.stack.wait(lambda: len(self.acknowledged) >= goal, "%d more acknowledged events" % count)

    def commit_on_every_host(self, site):
        """Waits until each web host has committed a new event for a site without a spool."""
        for web in self.stack.web:
            event_id = "evt_%d" % next(NUMBERS)
            self.stack.wait(lambda: self.deliver(site, event_id, web) == 200, "a commit for %s through %s" % (site, web.name))
            with self.lock:
                self.sent += 1
                self.acknowledged.append((site, event_id))

    def stop(self):
        self.stopping = True
        self.stack.wait(lambda: not any(thread.is_alive() for thread in self.threads), "the last retries")

    def finish(self):
        """Stops, and returns the tally. If that is clean, returns another after redelivering a sample."""
        self.stop()
        result = self.settled_tally()
        if result.lost or result.doubled or result.unknown:
            return result
        sample = {*self.acknowledged[::20], *[event for event in self.acknowledged if event[0] == self.focus][:200]}
        in_parallel(lambda event: self.stack.wait(lambda: self.deliver(*event) == 200, "a redelivery"), sample)
        self.redelivered = len(sample)
        return self.settled_tally()

    def settled_tally(self):
        self.stack.wait(lambda: not self.stack.backlog(), "the spools and queues to drain")
        return tally(self.acknowledged, self.stack.effects())
