"""A history made at random: thousands of events, each delivered late, early, again and at once, to
endpoints of every mode with a spool, while responders, workers, dispatchers and PostgreSQL are killed.
Some events are forwarded, unordered, with order and with latest, to an application that fails and is killed too.
At the end every event that got a 200 is applied once, in the application too, and the ledger is exact to the unit.

SOAK_SECONDS says how long (30), SOAK_SEED repeats a history: the same events, deliveries and kills.
"""
import heapq
import os
import queue
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

import hook
import soak_application
import soak_forwards
from noting import NOTING, assert_noted_once
from receiver import KEY, Route

SECONDS = float(os.environ.get("SOAK_SECONDS", "30"))
SEED = int(os.environ.get("SOAK_SEED", "0")) or random.randrange(1, 10**6)
RATE = 250  # invoices a second, each with several events and more deliveries
INVOICES_PER_ACCOUNT = 60  # an account is the aggregate of ordered forwards; its events arrive close together
PROVIDERS, RESPONDERS = 24, 6
MODES = ("sync", "async", "auto")


def history(rng, tally, seconds):
    """Deliveries as (second, endpoint, body), in the order of their time."""
    due, serial = [], 0
    while serial < seconds * RATE:
        serial += 1
        now = serial / RATE
        invoice, amount = "in_%d" % serial, rng.choice((rng.randrange(1, 10**6), rng.randrange(1, 10**14)))
        fields = {"customer": "cus_%d" % (serial % 97), "account": "acct_%d" % (serial // INVOICES_PER_ACCOUNT), "currency": "eur", "amount_paid": amount}
        told = [("paid", "invoice.paid", "paid")]
        told += [("new", "invoice.created", "draft")] * rng.randrange(2) + [("open", "invoice.finalized", "open")] * rng.randrange(2)
        told += [("succ", "invoice.payment_succeeded", "paid")] * rng.randrange(2)
        told += [("again", "invoice.paid", "paid")] * (rng.random() < 0.1)  # the same payment under another id
        told += [(kind, "noted." + kind, "paid") for kind in ("own", "shared") if rng.random() < 0.3]  # bound functions
        tally["amount"] += amount
        tally["invoices"] += 1
        for short, kind, status in told:
            body = hook.event("evt_%s_%d" % (short, serial), kind, {"id": invoice, "object": "invoice", "status": status, **fields})
            endpoint, at = rng.choice(MODES), now + rng.expovariate(1)
            tally["events"] += 1
            for _ in range(1 + min(5, int(rng.expovariate(1.2)))):
                heapq.heappush(due, (at, rng.random(), endpoint, body))
                at += rng.choice((0, 0, rng.expovariate(1), rng.expovariate(0.4)))
        while due and due[0][0] < now:
            yield due[0][0], *heapq.heappop(due)[2:]
    while due:
        yield due[0][0], *heapq.heappop(due)[2:]


class Kept:
    """So many processes of a command, each started again when it ends."""

    def __init__(self, count, start):
        self.start, self.processes, self.ended = start, [start() for _ in range(count)], False
        threading.Thread(target=self.keep, daemon=True).start()

    def keep(self):
        while not self.ended:
            for i, p in enumerate(self.processes):
                if p.poll() is not None and not self.ended:
                    self.processes[i] = self.start()
            time.sleep(0.02)

    def end(self):
        self.ended = True
        time.sleep(0.1)
        for p in self.processes:
            p.send_signal(signal.SIGCONT)
            p.terminate()
        for p in self.processes:
            p.wait(60)


class Soak(hook.Case):
    @hook.slow
    def test_long_history(self):
        self.live(SECONDS)

    def live(self, seconds):
        print("SOAK_SEED=%d SOAK_SECONDS=%g" % (SEED, seconds), flush=True)
        rng = random.Random(SEED)
        self.tally = dict.fromkeys(("events", "invoices", "amount", "deliveries", "unanswered", "refused", "kills", "database",
                                    "spooled"), 0)
        self.lock, self.over, self.forwards = threading.Lock(), False, soak_forwards.Forwards()
        self.configure()
        hook.psql(hook.CONNINFO, "ALTER SYSTEM SET autovacuum = on; SELECT pg_reload_conf()")
        self.db.sql(NOTING)
        self.db.sql(soak_application.TABLES)
        self.socket = hook.Responder(self.env, 0)
        self.addCleanup(self.socket.stop)
        self.kept = {"responder": Kept(RESPONDERS, lambda: subprocess.Popen(
            [hook.FCGI], env=self.env, stdin=self.socket.listener, stderr=subprocess.DEVNULL)),
            "worker": Kept(2, lambda: self.operator("worker", "--lease", "3s", "--timeout", "1s")),
            "dispatch": Kept(2, lambda: self.operator("dispatch", "--lease", "4s")),
            "application": Kept(1, lambda: self.application("unreliable"))}
        deliveries = queue.Queue(500)
        providers = [threading.Thread(target=self.provider, args=(deliveries, n)) for n in range(PROVIDERS)]
        for t in providers:
            t.start()
        chaos = threading.Thread(target=self.break_things, args=(random.Random(SEED + 1), seconds))
        chaos.start()
        began = time.monotonic()
        try:
            for at, endpoint, body in history(rng, self.tally, seconds):
                time.sleep(max(0, began + at - time.monotonic()))
                deliveries.put((endpoint, body))
        finally:
            self.over = True
            chaos.join()
            for _ in providers:
                deliveries.put(None)
            for t in providers:
                t.join()
            for kept in self.kept.values():
                kept.end()
        self.settle()
        self.check()
        assert_noted_once(self)
        self.assertGreater(self.tally["kills"], seconds)

    def configure(self):
        self.got, self.application_port = set(), hook.free_port()

        def answer(request):
            request.server.requests.clear()
            self.got.add(request.headers["webhook-id"])
            return 200 if random.random() < 0.98 else 500
        receiver = Route(answer)
        self.addCleanup(receiver.close)
        folder = tempfile.TemporaryDirectory(prefix="hooksoak", dir="/var/tmp")  # /tmp may be a tmpfs
        self.addCleanup(folder.cleanup)
        endpoints = ("[endpoint %s]\npath = /%s\nprovider = stripe\nsecret = %s\nmode = %s\n" % (mode, mode, hook.SECRET, mode)
                     + soak_forwards.configuration(mode, self.application_port) for mode in MODES)
        self.spool = folder.name + "/spool"
        self.write_conf("spool = " + self.spool, *endpoints,
                        "[sink http]\ntype = http\nurl = %s\nsecret = whsec_%s\ntimeout = 2s" % (receiver.url, KEY))
        self.hookonce("config")

    def application(self, *args):
        return subprocess.Popen([sys.executable, "-B", soak_application.__file__, self.db.url, str(self.application_port), *args],
                                env={**os.environ, "PYTHONPATH": hook.TESTS + "/lib"})

    def count(self, **amounts):
        with self.lock:
            for name, amount in amounts.items():
                self.tally[name] += amount

    def operator(self, command, *args):
        return subprocess.Popen([hook.OPERATOR, command, "--config", self.conf, "--max-attempts", "99", *args], env=hook.environment(),
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def provider(self, deliveries, n):
        """Delivers, and again until it is answered 200."""
        rng = random.Random(n)
        for endpoint, body in iter(deliveries.get, None):
            status, first_sent = 0, time.monotonic()
            while status != 200:
                try:
                    response = self.socket.request(hook.signed(body, path="/" + endpoint), body, 20)
                    status = response.status
                except OSError:
                    status = None
                self.count(deliveries=1, unanswered=status is None, refused=status not in (None, 200),
                           spooled=status == 200 and response.word == "spooled")
                if status != 200:
                    time.sleep(rng.uniform(0.02, 0.5))
            self.forwards.acknowledged(endpoint, body, first_sent, time.monotonic(), response.word == "spooled")

    def break_things(self, rng, seconds):
        """Something is killed, stopped or cut off every few moments."""
        while not self.over or self.tally["kills"] <= seconds:
            time.sleep(rng.uniform(0.01, 0.3))
            what = rng.random()
            if what < 0.8:
                p = rng.choice(self.kept[rng.choice(("responder", "responder", "responder", "worker", "dispatch", "application"))].processes)
                p.send_signal(rng.choice((signal.SIGKILL, signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP)))
                time.sleep(rng.uniform(0, 0.2))
                p.send_signal(signal.SIGCONT)
            elif what < 0.95:
                self.terminate_sessions()
            else:
                hook.cluster("kill")
                hook.cluster("start")
                self.tally["database"] += 1
            self.tally["kills"] += 1

    def terminate_sessions(self):
        subprocess.run(["psql", "-X", "-q", "-d", self.db.url, "-c", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                        " WHERE application_name LIKE 'hookonce%' AND random() < 0.5"], capture_output=True)

    def settle(self):
        """Leases and waits are over, the application has recovered, and everything is worked."""
        application = self.application()
        self.addCleanup(application.wait)
        self.addCleanup(application.kill)
        hook.wait_for(self.application_listens, what="the application")
        for _ in range(5):
            for table, done in (("webhook_inbox", "processed_at"), ("outbox", "published_at")):
                self.db.sql("UPDATE %s SET available_at = now() WHERE %s IS NULL AND available_at < 'infinity'" % (table, done))
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE available_at > now();"
                        "UPDATE hookonce_sinks SET throttled_until = NULL")
            for command in ("worker", "dispatch"):
                self.assertEqual(self.operator(command, "--drain").wait(300), 0)

    def application_listens(self):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.application_port)) == 0

    def check(self):
        t = self.tally
        print("%(events)d events, %(deliveries)d deliveries (%(unanswered)d without a response, %(refused)d rejected, %(spooled)d spooled), "
              "%(kills)d kills, %(database)d of the database" % t, flush=True)
        self.assertEqual(self.db.sql("SELECT count(*), count(processed_at), count(*) FILTER (WHERE last_error IS NOT NULL AND processed_at IS NULL)"
                                     " FROM webhook_inbox"), [(str(t["events"]), str(t["events"]), "0")])
        self.assertEqual(self.db.sql("SELECT count(*), sum(amount), count(DISTINCT invoice_id) FROM ledger_entries"),
                         [(str(t["invoices"]), str(t["amount"]), str(t["invoices"]))])
        self.assertEqual(self.db.sql("SELECT count(*), sum(amount_paid) FROM invoices WHERE status = 'paid'"), [(str(t["invoices"]), str(t["amount"]))])
        self.assertEqual(self.db.sql("SELECT count(*), count(published_at) FROM outbox WHERE sink IS NULL"), [(str(t["invoices"]),) * 2])
        self.assertEqual(self.db.sql("SELECT last_error, sink, attempts, state FROM hookonce_queue"), [])
        self.assertEqual(self.db.count("outbox", "published_at IS NULL"), 0)
        self.assertEqual(os.listdir(self.spool + "/new"), [])
        self.assertEqual(len(self.got), t["invoices"])
        self.forwards.check(self)
