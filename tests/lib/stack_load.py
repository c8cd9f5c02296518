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

Tally = collections.namedtuple("Tally", "acknowledged applied lost doubled unknown")


def tally(acknowledged, effects):
    """Both are lists of (site, event id). The last three members are lists too."""
    counts = collections.Counter(effects)
    return Tally(len(set(acknowledged)), len(effects), sorted(set(acknowledged) - set(counts)),
                 sorted(event for event, count in counts.items() if count > 1), sorted(set(counts) - set(acknowledged)))


def body(event_id):
    """Payments for the built-in handler alternate with orders for a SQL handler."""
    if int(event_id.split("_")[1]) % 2:
        return hook.paid(event_id, "in_" + event_id)
    return hook.event(event_id, "checkout.session.completed", {"id": "cs_" + event_id})


class Load:
    """An acknowledged event is not sent again before the tally, because a redelivery would hide its loss."""

    def __init__(self, stack, rate, senders=32):
        self.stack, self.rate, self.focus = stack, rate, stack.sites[0]
        self.acknowledged, self.responses = [], collections.Counter()
        self.lock, self.retries, self.numbers = threading.Lock(), [], itertools.count()
        self.next_event, self.sent, self.redelivered, self.stopping = time.monotonic(), 0, 0, False
        self.threads = [threading.Thread(target=self.send_all, daemon=True) for _ in range(senders)]
        for thread in self.threads:
            thread.start()

    def deliver(self, site, event_id, web=None):
        """Returns the status, and the response's body."""
        connection = http.client.HTTPConnection((web or random.choice(self.stack.web)).address, self.stack.ports["8080"], timeout=30)
        data = body(event_id)
        with contextlib.closing(connection):
            try:
                connection.request("POST", "/webhooks/stripe", data, {"Host": site + ".hooks.example.com", "Stripe-Signature": hook.sign(data, "whsec_" + site)})
                response = connection.getresponse()
                return response.status, response.read()
            except (OSError, http.client.HTTPException):
                return 0, b""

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
            return 0, self.focus if random.random() < 0.1 else random.choice(self.stack.sites), "evt_%d" % next(self.numbers)

    def send_all(self):
        while not (self.stopping and len(self.acknowledged) >= self.sent):
            if not (due := self.take()):
                time.sleep(0.05)
                continue
            attempt, site, event_id = due
            status, _ = self.deliver(site, event_id)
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
            event_id = "evt_%d" % next(self.numbers)
            self.stack.wait(lambda: self.deliver(site, event_id, web)[0] == 200, "a commit for %s through %s" % (site, web.name))
            with self.lock:
                self.sent += 1
                self.acknowledged.append((site, event_id))

    def cancel(self):
        self.stopping, self.sent = True, 0

    def finish(self):
        """Stops, and returns the tally. If that is clean, returns another after redelivering a sample."""
        self.stopping = True
        self.stack.wait(lambda: not any(thread.is_alive() for thread in self.threads), "the last retries")
        result = self.settled_tally()
        if result.lost or result.doubled or result.unknown:
            return result
        sample = {*self.acknowledged[::20], *[event for event in self.acknowledged if event[0] == self.focus][:200]}
        for event in sample:
            self.stack.wait(lambda: 200 <= self.deliver(*event)[0] < 300, "a redelivery")
        self.redelivered = len(sample)
        return self.settled_tally()

    def settled_tally(self):
        self.stack.wait(lambda: not self.stack.backlog(), "the spools and queues to drain")
        return tally(self.acknowledged, self.stack.effects())
