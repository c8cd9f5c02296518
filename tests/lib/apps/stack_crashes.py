"""Forwards events to an application while it, the dispatcher or its database is killed by SIGKILL.

The dispatcher sends to a proxy, which relays each forward twice at once and kills a victim while it does so: before the
commit, after the commit, or after a random delay. Other forwards are in flight meanwhile. FORWARD_SEED decides the order.
"""
import collections
import os
import random
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import hook
from example_apps import checkout, orders
from forward_case import STRIPE
from stack_case import ONCE

ROUNDS = int(os.environ.get("FORWARD_ROUNDS", 1))
SEED = os.environ.get("FORWARD_SEED", "0")
BURST = 4
COPIES = 2


class Crashes:
    """A mixin for Forward. self.app is the proxy, self.shop the application, and self.store its database."""

    def launch(self):
        self.write_conf("%sforward = %s\n%s" % (STRIPE, self.app.url, ONCE))
        self.inbox = self.responder()
        self.start_dispatcher()
        self.addCleanup(lambda: (self.dispatcher.kill(), self.dispatcher.wait()))
        self.rng = random.Random(SEED + type(self).__name__)
        self.faults, self.errors, self.expected, self.relaying = {}, [], [], set()
        self.attempts, self.seconds, self.idle = collections.Counter(), 0.01, 0
        self.injecting = threading.Lock()
        self.app.answer = self.proxy

    def start_dispatcher(self):
        self.dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--max-attempts", "1000"], env=self.env)

    def proxy(self, request):
        if not request.body.endswith(b"}}}"):  # cut off by a kill
            return request.hang_up()
        request.order = request.headers["Hookonce-Event-Id"].removeprefix("evt_")
        self.attempts[request.order] += 1
        if request.order in self.faults:
            with self.injecting:
                try:
                    if request.order in self.faults:
                        moment, kill = self.faults[request.order]
                        return moment(request, kill) or request.hang_up()
                except Exception as error:  # the proxy's thread would hide it
                    self.errors.append(error)
        return self.relay(request) or request.hang_up()

    def send(self, request):
        """Returns the application's response as the proxy's, or None if there is none."""
        headers = {name: value for name, value in request.headers.items() if name.lower().startswith(("hookonce-", "stripe-", "content-type"))}
        try:
            response = hook.http(self.shop.port, request.body, path="/stripe", headers=headers)
        except OSError:
            return None
        if response.status in (400, 403):
            self.errors.append(response)
        return response.status and (response.status, {name: value for name, value in response.headers.items() if name.startswith("hookonce-")}, b"")

    def relay(self, request):
        """Sends the copies at once, and returns any one's response, preferably a confirmation."""
        began = time.monotonic()
        self.relaying.add(request)
        try:
            with ThreadPoolExecutor() as threads:
                responses = list(filter(None, threads.map(self.send, [request] * COPIES)))
        finally:
            self.relaying.remove(request)
        self.seconds = time.monotonic() - began
        return max(responses, key=lambda response: "hookonce-applied" in response[1], default=None)

    def strike(self, request, kill):
        del self.faults[request.order]
        kill()

    def before_commit(self, request, kill):
        """The kill comes while an order is inserted but not committed."""
        stalled = self.shop.directory / "stalled"
        self.shop.write("mode", "stall")
        with ThreadPoolExecutor() as threads:
            response = threads.submit(self.relay, request)
            try:
                hook.wait_for(lambda: stalled.exists() or response.done(), 60, "an uncommitted order")
                self.assertTrue(stalled.exists(), "the work did not run")
                self.strike(request, kill)
            finally:
                self.shop.write("mode", "")
                hook.wait_for(lambda: self.shop.write("stalled", "201") or (response.done() and not self.relaying), 60, "the stalled requests")
        stalled.unlink()
        return response.result()

    def after_commit(self, request, kill):
        """The kill takes the response with it."""
        self.assertIn("hookonce-applied", self.relay(request)[1])
        self.strike(request, kill)

    def at_random(self, request, kill):
        with ThreadPoolExecutor() as threads:
            response = threads.submit(self.relay, request)
            time.sleep(self.rng.random() * min(self.seconds, 0.2))
            self.strike(request, kill)
        return response.result()

    def kill_nothing(self):
        pass

    def kill_application(self):
        self.shop.kill()
        self.assertEqual(self.shop.process.returncode, -signal.SIGKILL)
        self.shop.start()

    def kill_dispatcher(self):
        self.dispatcher.kill()
        self.assertEqual(self.dispatcher.wait(), -signal.SIGKILL)
        self.db.sql("UPDATE hookonce_queue SET available_at = now()")  # its leases expire
        self.start_dispatcher()

    def kill_database(self):
        self.store.kill()
        try:
            self.assertRaises(Exception, self.store.sql, "SELECT 1")
        finally:
            self.store.start()

    def settled(self):
        """Also skips backoff and throttling, and ends a lease that a dying dispatcher has taken."""
        with self.injecting:
            self.assertEqual(self.errors, [])
            self.assertIsNone(self.dispatcher.poll())
            self.assertIsNone(self.shop.process.poll(), "the application exited")
            self.db.sql("UPDATE hookonce_sinks SET throttled_until = now() WHERE throttled_until > now()")
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE message_id IN (SELECT message_id FROM hookonce_queue"
                        " WHERE (lease_token IS NULL OR %s) AND available_at > now() FOR UPDATE SKIP LOCKED)" % self.proxy_is_idle())
            return not self.relaying and not self.forwards("published_at IS NULL")

    def proxy_is_idle(self):
        """True on every 50th call in a row that finds no request in the proxy."""
        self.idle = 0 if self.relaying else self.idle + 1
        return self.idle % 50 == 49

    def burst(self, moment, kill):
        """Delivers some events twice each. Returns the order whose forward met the fault."""
        names = ["cs_%d" % (len(self.expected) + i) for i in range(BURST)]
        struck = self.rng.choice(names)
        self.faults[struck] = moment, kill
        for body in map(checkout, names * 2):
            hook.wait_for(lambda: self.inbox.request(hook.signed(body), body).status == 200, what="the delivery")
        hook.wait_for(self.settled, 60, "the forwards")
        self.assertEqual(self.faults, {})
        self.expected += names
        return struck

    def every_fault(self):
        kills = [self.kill_application, self.kill_dispatcher] + [self.kill_database] * (self.store.driver != "sqlite")
        return [(moment, kill) for moment in (self.before_commit, self.after_commit, self.at_random) for kill in kills]

    def assertSurvives(self, plan):
        """Each fault of the plan, a moment and a kill, leaves one order and one mark for each event."""
        for moment, kill in (fault for _ in range(ROUNDS) for fault in self.rng.sample(plan, len(plan))):
            with self.subTest(moment=moment.__name__, kill=kill.__name__):
                struck = self.burst(moment, kill)
                self.assertEqual(orders(self.store), sorted(self.expected))
                self.assertEqual(self.store.sql("SELECT count(*) FROM webhook_marks"), [(str(len(self.expected)),)])
                if moment == self.after_commit or (moment, kill) == (self.before_commit, self.kill_dispatcher):
                    self.assertGreater(self.attempts[struck], 1)
        self.assertEqual(len(self.forwards("skipped_at IS NULL AND published_at IS NOT NULL")), len(self.expected))
        print("%s: %d faults, %d events, %d attempts" % (type(self).__name__, ROUNDS * len(plan), len(self.expected), len(self.app.requests)))
