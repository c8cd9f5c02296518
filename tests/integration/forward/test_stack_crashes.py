"""Guarantees 1 and 2 for the six wrappers: with the application, the dispatcher and the application's database killed
by SIGKILL, no order is lost or doubled, in a table without a unique key.

Any subclass of stack_apps.Application can be added to STACKS. The dispatcher sends to a proxy, which relays each forward
to the application and kills a victim while it does so: before the commit, after the commit, or after a random delay.
Other forwards are in flight meanwhile. A round has every victim at every moment, in an order that FORWARD_SEED decides.

By default each stack runs one round on one database. STACKS=all runs every combination, and FORWARD_ROUNDS more rounds.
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
import php_apps
import stack_apps
from app_databases import MariaDB, PostgreSQL, SQLite
from example_apps import checkout, orders
from forward_case import STRIPE, Forward

ROUNDS = int(os.environ.get("FORWARD_ROUNDS", 1))
SEED = os.environ.get("FORWARD_SEED", "0")
BURST = 4
# The first database is the one of the default run.
STACKS = {php_apps.Pdo: (SQLite, MariaDB, PostgreSQL),
          php_apps.Laravel: (PostgreSQL, MariaDB, SQLite),
          php_apps.WordPress: (MariaDB,),
          stack_apps.Django: (SQLite, MariaDB, PostgreSQL),
          stack_apps.Rails: (SQLite, MariaDB, PostgreSQL),
          stack_apps.Express: (MariaDB, SQLite, PostgreSQL)}
RAN, SKIPPED = 201, 200  # the route's status, and the wrapper's for a key that it has seen


class CrashCase(Forward):
    """self.app is the proxy, self.shop the application, and self.store its database."""

    def launch(self, stack, kind):
        self.store = kind()
        self.addCleanup(self.store.close)
        self.shop = stack(self.store)
        self.addCleanup(self.shop.close)
        self.configure("%sforward = %s\n[sink billing]\nonce = on\ntimeout = 5m\n" % (STRIPE, self.app.url))
        self.inbox = self.responder()
        self.start_dispatcher()
        self.addCleanup(lambda: (self.dispatcher.kill(), self.dispatcher.wait()))
        self.rng = random.Random(SEED + stack.__name__ + kind.__name__)
        self.faults, self.errors, self.expected, self.relaying = {}, [], [], set()
        self.statuses, self.seconds = collections.defaultdict(list), 0.01
        self.injecting = threading.Lock()
        self.app.answer = self.proxy

    def start_dispatcher(self):
        self.dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--max-attempts", "1000"], env=self.env)

    def proxy(self, request):
        if not request.body.endswith(b"}}}"):  # cut off by a kill
            return request.hang_up()
        request.order = request.headers["Hookonce-Event-Id"].removeprefix("evt_")
        if request.order in self.faults:
            with self.injecting:
                try:
                    if request.order in self.faults:
                        moment, kill = self.faults[request.order]
                        return moment(request, kill) or request.hang_up()
                except Exception as error:  # the proxy's thread would hide it
                    self.errors.append(error)
        return self.relay(request) or request.hang_up()

    def relay(self, request):
        """Returns the application's response as the proxy's, or None if there is none."""
        began = time.monotonic()
        self.relaying.add(request)
        try:
            response = hook.http(self.shop.port, request.body, path="/stripe", headers={"Hookonce-Key": request.headers["Hookonce-Key"]})
        except OSError:
            return None
        finally:
            self.relaying.remove(request)
        self.statuses[request.order].append(response.status)
        if response.status == RAN:
            self.seconds = time.monotonic() - began
        return response.status and (response.status, {name: value for name, value in response.headers.items() if name == "hookonce-applied"}, b"")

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
                hook.wait_for(stalled.exists, 60, "an uncommitted order")
                self.strike(request, kill)
            finally:
                self.shop.write("mode", "")
                hook.wait_for(lambda: self.shop.write("stalled", str(RAN)) or (response.done() and not self.relaying), 60, "the stalled requests")
        stalled.unlink()
        return response.result()

    def after_commit(self, request, kill):
        """The kill takes the response with it."""
        self.assertEqual(self.relay(request)[0], RAN)
        self.strike(request, kill)

    def at_random(self, request, kill):
        with ThreadPoolExecutor() as threads:
            response = threads.submit(self.relay, request)
            time.sleep(self.rng.random() * min(self.seconds, 0.2))
            self.strike(request, kill)
        return response.result()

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
        self.assertRaises(Exception, self.store.sql, "SELECT 1")
        self.store.start()

    def settled(self):
        """Also skips backoff and throttling, and ends a lease that a dying dispatcher has taken."""
        with self.injecting:
            self.assertEqual(self.errors, [])
            self.assertIsNone(self.dispatcher.poll())
            self.db.sql("UPDATE hookonce_sinks SET throttled_until = now() WHERE throttled_until > now()")
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE message_id IN (SELECT message_id FROM hookonce_queue"
                        " WHERE (lease_token IS NULL OR %s) AND available_at > now() FOR UPDATE SKIP LOCKED)" % self.proxy_is_idle())
            return not self.relaying and not self.forwards("published_at IS NULL")

    def proxy_is_idle(self):
        """True on every 50th call in a row that finds no request in the proxy."""
        self.idle = 0 if self.relaying else getattr(self, "idle", 0) + 1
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

    def survives(self, stack, kind):
        self.launch(stack, kind)
        kills = [self.kill_application, self.kill_dispatcher] + [self.kill_database] * (kind is not SQLite)
        plan = [(moment, kill) for moment in (self.before_commit, self.after_commit, self.at_random) for kill in kills]
        for moment, kill in (fault for _ in range(ROUNDS) for fault in self.rng.sample(plan, len(plan))):
            with self.subTest(moment=moment.__name__, kill=kill.__name__):
                statuses = self.statuses[self.burst(moment, kill)]
                self.assertEqual(orders(self.store), sorted(self.expected))
                self.assertEqual(self.store.sql("SELECT count(*) FROM webhook_marks"), [(str(len(self.expected)),)])
                if moment == self.after_commit:
                    self.assertEqual((statuses[0], statuses[-1]), (RAN, SKIPPED))
                elif moment == self.before_commit and kill == self.kill_dispatcher:
                    self.assertIn(SKIPPED, statuses)
        self.assertEqual(len(self.forwards("skipped_at IS NULL AND published_at IS NOT NULL")), len(self.expected))
        print("%s on %s: %d kills, %d events, %d requests" % (stack.__name__, kind.__name__, ROUNDS * len(plan), len(self.expected), len(self.app.requests)))


@hook.slow
class Crashes(CrashCase):
    def test_without_marks_an_order_is_doubled(self):
        """Shows that the faults are harmful: here the route gets no key, and the proxy confirms."""
        def relay(request):
            return hook.http(self.shop.port, request.body, path="/stripe").status, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b""
        self.launch(php_apps.Pdo, SQLite)
        self.relay = relay
        struck = self.burst(self.after_commit, self.kill_dispatcher)
        self.assertGreater(orders(self.store).count(struck), 1)


for stack, kinds in STACKS.items():
    for kind in kinds if os.environ.get("STACKS") == "all" else kinds[:1]:
        setattr(Crashes, "test_%s_on_%s" % (stack.__name__.lower(), kind.__name__.lower()), lambda self, pair=(stack, kind): self.survives(*pair))
