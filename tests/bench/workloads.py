"""Throughput through lighttpd by workload and database latency. With --baseline, another build runs on its own
schema in alternating runs, and the ratio is the median over those pairs.

In "tenants", the payments of sixteen tenants are stored in mode async. "worker" measures only how one worker then books a backlog.
"""
import argparse
import contextlib
import json
import os
import re
import statistics
import subprocess
import tempfile
import time

from bench import BUILD, EMPTY, EVENT, HERE, PATH, PROCESSES, SECRET, Cluster, Responders, cpu, pss_mb, sh

# The mode of load.c, connections, milliseconds of latency.
WORKLOADS = [*((mode, connections, 0) for mode in ("new", "repeat", "ignored", "bound", "mix") for connections in (1, 4, 16, 64)),
             *((mode, 32, ms) for mode in ("new", "ignored", "bound", "mix") for ms in (2, 20)),
             ("tenants", 64, 0), ("worker", 16, 0)]
BOOKED_OF_TEN = {"new": 10, "ignored": 0, "bound": 10, "mix": 2, "tenants": 0, "worker": 10}
TENANTS = "[endpoint shops]\npath = /shops/{tenant}\nprovider = stripe\nsecret = file:%s/{tenant}\nmode = async"


@contextlib.contextmanager
def delayed(cluster, name, ms):
    if ms == 0:
        yield cluster.url(name)
        return
    with tempfile.TemporaryDirectory() as directory:
        sockets = [place + "/.s.PGSQL.5432" for place in (directory, cluster.dir + "/sock")]
        with subprocess.Popen([BUILD + "/delay", *sockets, str(ms)], stdout=subprocess.PIPE) as relay:
            relay.stdout.readline()
            try:
                yield cluster.url(name) + " host=" + directory
            finally:
                relay.terminate()


def keys_of(stack, mode):
    """Returns what the workload adds to the configuration."""
    if mode != "tenants":
        return "mode = async" if mode == "worker" else ""
    secrets = stack.enter_context(tempfile.TemporaryDirectory())
    for tenant in "abcdefghijklmnop":
        with open(os.open(os.path.join(secrets, tenant), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(SECRET)
    return TENANTS % secrets


class Side:
    def __init__(self, cluster, name, build):
        self.cluster, self.name, self.build = cluster, name, os.path.abspath(build)
        cluster.sql("postgres", "CREATE DATABASE " + name)
        sh(self.build + "/hookonce", "migrate", "--database", cluster.url(name))
        cluster.sql(name, files=[HERE + "/bound.sql"])

    def start(self, stack, mode, connections, ms):
        self.cluster.sql(self.name, EMPTY, "CHECKPOINT")
        self.responders = Responders(self.build + "/hookonce.fcgi", PROCESSES, stack.enter_context(delayed(self.cluster, self.name, ms)),
                                     keys_of(stack, mode), web=True)
        stack.callback(self.responders.stop)
        self.mode, self.connections, self.sent, self.runs = mode, connections, 0, []
        self.send(300)
        self.send(300)
        if mode == "worker":
            self.work(600)

    def send(self, count):
        got = json.loads(sh(BUILD + "/load", "-e", EVENT, "-n", str(count), "-c", str(self.connections), "-m", "new" if self.mode == "worker" else self.mode,
                            "-r", str(1 if self.mode == "repeat" else time.time_ns()), *self.responders.to, "/shops/a" if self.mode == "tenants" else PATH))
        assert got["good"] == count, got
        self.sent += count
        self.rate = count / got["seconds"]

    def work(self, count):
        def sessions():
            return len(self.cluster.pids())
        before, began = sessions(), time.monotonic()
        sh(self.build + "/hookonce", "worker", "--drain", "--jobs", "1", "--config", self.responders.dir + "/conf")
        self.rate = count / (time.monotonic() - began)
        while sessions() > before:  # a backend's CPU time counts only once it has ended
            time.sleep(0.01)

    def run(self, seconds):
        count = 10 * max(self.connections, int(self.rate * seconds / 10))
        if self.mode == "worker":
            self.send(count)
        pids = self.responders.pids(), self.cluster.pids()
        before = list(map(cpu, pids))
        (self.work if self.mode == "worker" else self.send)(count)
        self.runs.append((self.rate, *((cpu(p) - b) / count * 1e6 for p, b in zip(pids, before)), max(map(pss_mb, pids[0]))))

    def summary(self):
        booked = 100 if self.mode == "repeat" else self.sent // 10 * BOOKED_OF_TEN[self.mode]
        found = self.cluster.sql(self.name, "SELECT sum(deliveries), (SELECT count(*) FROM ledger_entries) FROM webhook_inbox")
        assert found == "%d|%d" % (self.sent, booked), (found, self.sent, booked)
        return "%6.0f/s  responder %3.0f us  database %4.0f us  %.1f MB" % tuple(map(statistics.median, zip(*self.runs)))


def measure(sides, workload, options):
    with contextlib.ExitStack() as stack:
        for side in sides:
            side.start(stack, *workload)
        for rep in range(options.reps):
            for side in sides[::1 if rep % 2 else -1]:
                side.run(options.seconds)
    columns = [side.summary() for side in sides]
    if options.baseline:
        ratios = [new[0] / old[0] for new, old in zip(sides[0].runs, sides[1].runs)]
        columns.append("%.2f x (%.2f to %.2f)" % (statistics.median(ratios), min(ratios), max(ratios)))
    return " | ".join(columns)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", help="build directory to compare with")
    parser.add_argument("--reps", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=0.7)
    parser.add_argument("--only", default="", help='regular expression for names such as "mix 32 20ms"')
    options = parser.parse_args()
    cluster = Cluster()
    try:
        sides = [Side(cluster, name, build) for name, build in (("current", BUILD), ("baseline", options.baseline)) if build]
        for workload in WORKLOADS:
            name = "%s %d %dms" % workload
            if re.search(options.only, name):
                print("%-16s%s" % (name, measure(sides, workload, options)), flush=True)
    finally:
        cluster.remove()


if __name__ == "__main__":
    main()
