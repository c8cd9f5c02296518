"""The part "failures" of outbox.py: how much failing forwards slow down the healthy ones of the same sink, and how many
requests a receiver gets while it is down."""
import contextlib
import random
import resource
import statistics
import subprocess
import tempfile
import time

import hook
from sink_receiver import FAILURES, OK, TIMEOUT, Receiver

FAULTS = {**{failure: (failure,) for failure in FAILURES}, "mixed": FAILURES}
DELAYS = (0, 0.05)
# A run with failures is stopped after so many times the duration of the run without them, but not before MINIMUM_SECONDS.
CUTOFF, MINIMUM_SECONDS = 3, 4
OPEN_FILES, MAX_OPEN_FILES = resource.getrlimit(resource.RLIMIT_NOFILE)


@contextlib.contextmanager
def configuration(db, port, timeout=None):
    with tempfile.NamedTemporaryFile("w") as conf:
        conf.write("database = %s\n[endpoint e]\npath = %s\nprovider = stripe\nsecret = %s\nbuiltin_handlers = off\nforward = app\n"
                   "[sink app]\ntype = http\nurl = http://127.0.0.1:%d/\nconcurrency = 16\n%s"
                   % (db.url, hook.PATH, hook.SECRET, port, "timeout = %s\n" % timeout if timeout else ""))
        conf.flush()
        subprocess.run([hook.OPERATOR, "config", "--config", conf.name], env=hook.environment(), check=True, stdout=subprocess.DEVNULL)
        yield conf.name


class Backlog:
    """Events that a responder has stored for forwarding. Every run works on a copy of the database."""

    def __init__(self, server, count, timeout):
        self.ids, self.timeout = ["evt_%d" % n for n in range(count)], timeout
        self.db = hook.Database(server=server)
        with configuration(self.db, hook.free_port()) as conf:
            responder = hook.Responder(hook.environment(HOOKONCE_CONF=conf))
            try:
                for first in range(0, count, 50):
                    bodies = [hook.paid(event_id, "in_" + event_id) for event_id in self.ids[first:first + 50]]
                    for response in responder.answers([(hook.signed(body), body) for body in bodies]):
                        assert response.status == 200, response
            finally:
                responder.stop()
        self.db.sql("ANALYZE")
        self.db.session.close()

    @contextlib.contextmanager
    def dispatching(self, receiver):
        """Runs a dispatcher, with the limit on open files that this script was started with. Yields its start time."""
        db = hook.Database(options="TEMPLATE " + self.db.name, server=self.db.server)
        with contextlib.closing(db), configuration(db, receiver.port, self.timeout) as conf:
            began = time.monotonic()
            with subprocess.Popen(["prlimit", "--nofile=%d:" % OPEN_FILES, hook.OPERATOR, "dispatch", "--config", conf],
                                  env=hook.environment(), stderr=subprocess.DEVNULL) as dispatcher:
                try:
                    yield began
                    assert dispatcher.poll() is None, "the dispatcher exited with status %d" % dispatcher.returncode
                finally:
                    dispatcher.kill()  # after SIGTERM it would wait for the attempts that hang


class Run:
    """Dispatches the backlog until the healthy events, those without an entry in outcomes, are delivered, or for so many seconds."""

    def __init__(self, backlog, delay, outcomes, seconds):
        healthy, times, seen = len(backlog.ids) - len(outcomes), {}, 0
        receiver = Receiver(delay, lambda event_id: outcomes.get(event_id, OK))
        with backlog.dispatching(receiver) as began:
            while len(times) < healthy and time.monotonic() < began + seconds:
                time.sleep(0.02)
                for event_id, at in receiver.deliveries[seen:]:
                    seen += 1
                    if event_id not in outcomes:
                        times.setdefault(event_id, at)
            self.share, self.requests = len(times) / healthy, receiver.requests
            self.seconds = (max(times.values()) if self.share == 1 else time.monotonic()) - began
        self.rate = len(times) / self.seconds


def compare_faults(backlog, delay, args):
    """Each round chooses another fifth of the events. A fault whose run had to be stopped is not repeated."""
    runs = {name: [] for name in ("none", *FAULTS)}
    for number in range(args.rounds):
        chosen = random.Random(args.seed + number).sample(backlog.ids, len(backlog.ids) // 5)
        runs["none"].append(Run(backlog, delay, dict.fromkeys(chosen, OK), hook.PATIENCE))
        seconds = max(MINIMUM_SECONDS, CUTOFF * runs["none"][-1].seconds)
        for name, failures in FAULTS.items():
            if all(run.share == 1 for run in runs[name]):
                runs[name].append(Run(backlog, delay, {event_id: failures[n % len(failures)] for n, event_id in enumerate(chosen)}, seconds))
    for name, own in runs.items():
        ratios = [run.rate / reference.rate for run, reference in zip(own, runs["none"])]
        stopped = "" if own[-1].share == 1 else "  stopped after %.0f s with %.0f%% delivered" % (own[-1].seconds, 100 * own[-1].share)
        print("%3.0f ms receiver, failure %-8s %7.1f healthy/s  %.2f (%.2f to %.2f) %6.0f requests%s"
              % (1000 * delay, name, statistics.median(run.rate for run in own), statistics.median(ratios), min(ratios), max(ratios),
                 statistics.median(run.requests for run in own), stopped), flush=True)


def count_requests_in_outage(backlog, failure, seconds):
    receiver = Receiver(outcome=lambda event_id: failure)
    with backlog.dispatching(receiver):
        time.sleep(seconds)
        print("receiver down (%s), %d pending: %d requests in %d s" % (failure, len(backlog.ids), receiver.requests, seconds), flush=True)


def failures(server, args):
    resource.setrlimit(resource.RLIMIT_NOFILE, (MAX_OPEN_FILES, MAX_OPEN_FILES))
    backlog = Backlog(server, args.events, args.timeout)
    for delay in DELAYS:
        compare_faults(backlog, delay, args)
    for failure in "502", TIMEOUT:
        count_requests_in_outage(backlog, failure, args.outage)
