"""From the provider's request to a row that a Node application commits exactly once: through hookonce, with pg-boss,
with DBOS, and without a queue. Prints medians of alternating runs on a private PostgreSQL that flushes its commits.
    [B=BUILD] python3 tests/bench/application.py [--rounds N] [--events N] [--idle-events N] [--only ROUTE...] [--baseline BUILD]
"""
import argparse
import collections
import contextlib
import json
import os
import random
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
import npm  # noqa: E402
import process_tree  # noqa: E402
from bench import EVENT, HERE, PATH, Responders, cpu, sh  # noqa: E402

CONNECTIONS, RESPONDERS = 16, 2
PG = "pg@8.23.1"
# The routes of application.mjs, with their packages.
ROUTES = {"hookonce": [PG], "pg-boss": [PG, "pg-boss@12.38.0"],
          "dbos": [PG, "@dbos-inc/dbos-sdk@4.27.6", "@dbos-inc/knex-datasource@4.5.13", "knex@3.3.0"], "no-queue": [PG]}
# effects has no unique key, so that a second effect shows.
TABLES = ("CREATE TABLE seen (id text PRIMARY KEY);"
          "CREATE TABLE effects (n serial, event_id text, amount bigint, at timestamptz DEFAULT clock_timestamp())")
FORWARD = "builtin_handlers = off\nforward = app\n[sink app]\ntype = http\nurl = http://127.0.0.1:%d%s\nonce = on\n"

Result = collections.namedtuple("Result", "rate programs_ms postgres_ms response_ms idle_ms")


def sample_event():
    """The fixture's invoice.paid, cut down to 2.6 kB."""
    with open(EVENT) as f:
        event = json.load(f)
    invoice = event["data"]["object"]
    invoice["lines"]["data"] = []
    return event


def load_generator():
    """An older build that is being measured may have none."""
    if os.path.exists(hook.BUILD + "/load"):
        return hook.BUILD + "/load"
    sh("make", "-s", "-C", hook.ROOT, "B=build", "build/load")
    return hook.ROOT + "/build/load"


def with_descendants(pids):
    parents = {pid: status[0] for pid, status in process_tree.processes().items()}
    found = set(pids)
    while children := {pid for pid, parent in parents.items() if parent in found} - found:
        found |= children
    return found


class Bench:
    """What the runs share: the server, which everything reaches over TCP, and the load."""

    def __init__(self, stack):
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        os.chmod(directory, 0o755)
        self.port, self.load, self.event_file = hook.free_port(), load_generator(), directory + "/event.json"
        with open(self.event_file, "w") as f:
            json.dump(sample_event(), f, separators=(",", ":"))
        stack.callback(hook.cluster, "remove", directory + "/pg")
        hook.cluster("start", directory + "/pg", "listen_addresses = '127.0.0.1'", "port = %d" % self.port, "max_connections = 100")
        self.server = "host=127.0.0.1 port=%d user=postgres dbname=postgres" % self.port
        with open(directory + "/pg/data/postmaster.pid") as f:
            self.postmaster = int(f.readline())


class Run:
    """One route on a new database. build is hookonce's build directory if hookonce is in front of the application."""

    def __init__(self, stack, bench, route, build):
        self.bench, self.stack, self.sent, self.programs = bench, stack, 0, []
        self.db = stack.enter_context(contextlib.closing(hook.Database(migrate=False, server=bench.server)))
        self.url = "postgresql://postgres@127.0.0.1:%d/%s" % (bench.port, self.db.name)
        self.db.sql(TABLES)
        self.port = hook.free_port()
        self.start([*npm.command(HERE + "/application.mjs", *ROUTES[route]), route, str(self.port)], None, NODE_ENV="production",
                   DATABASE_URL=self.url, STRIPE_WEBHOOK_SECRET=hook.SECRET, OTEL_SDK_DISABLED="true")
        self.wait_for(self.listens, "the application")
        if build:
            self.start_hookonce(build)
        self.db.sql("CHECKPOINT")

    def start(self, command, stderr, **env):
        process = self.stack.enter_context(subprocess.Popen(command, env={"PATH": os.environ["PATH"], "HOME": hook.NOWHERE, **env}, stderr=stderr))
        self.stack.callback(process.terminate)
        self.programs.append(process)

    def start_hookonce(self, build):
        sh(build + "/hookonce", "migrate", "--database", self.url)
        web = Responders(build + "/hookonce.fcgi", RESPONDERS, self.url, FORWARD % (self.port, PATH), web=True)
        self.stack.callback(web.stop)
        self.programs += web.all
        self.port = int(web.to[0].split(":")[1])
        self.start([build + "/hookonce", "dispatch"], web.log, HOOKONCE_CONF=web.dir + "/conf")

    def listens(self):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def wait_for(self, condition, what):
        def holds():
            for process in self.programs:
                assert process.poll() is None, "%s exited with status %d" % (" ".join(process.args), process.returncode)
            return condition()
        hook.wait_for(holds, 60, what)

    def last_effect_time(self):
        """Waits for the effects of all events. The sequence is polled first, because counting rows would add to the load."""
        self.wait_for(lambda: int(self.db.one("SELECT last_value * is_called::int FROM effects_n_seq")) >= self.sent, "the effects")
        self.wait_for(lambda: self.db.count("effects") >= self.sent, "the effects' commits")
        return float(self.db.one("SELECT extract(epoch FROM max(at)) FROM effects"))

    def cpu_seconds(self):
        return cpu(with_descendants(process.pid for process in self.programs)), cpu(with_descendants([self.bench.postmaster]))

    def under_load(self, count):
        """Returns the effects a second, the CPU milliseconds per event of programs and of PostgreSQL, and the median response time."""
        before = self.cpu_seconds()
        load = json.loads(sh(self.bench.load, "-n", str(count), "-c", str(CONNECTIONS), "-e", self.bench.event_file, "127.0.0.1:%d" % self.port, PATH))
        began = time.time() - load["seconds"]
        assert load["good"] == count, load
        self.sent += count
        rate = count / (self.last_effect_time() - began)
        return rate, *(1000 * (after - start) / count for after, start in zip(self.cpu_seconds(), before)), load["p50_ms"]

    def idle_delay_ms(self):
        """The pause is random, so that events arrive at every phase of a polling interval."""
        self.sent += 1
        body = json.dumps({**sample_event(), "id": "evt_idle_%d" % self.sent}, separators=(",", ":")).encode()
        time.sleep(random.uniform(0.5, 1))
        began = time.time()
        response = hook.deliver(self.port, body, path=PATH)
        assert response.status == 200, response
        time.sleep(0.05)  # polling at once would compete with the event for the CPU
        return 1000 * (self.last_effect_time() - began)

    def check_effects(self):
        (rows, events), = self.db.sql("SELECT count(*), count(DISTINCT event_id) FROM effects")
        assert int(rows) == int(events) == self.sent, "%d events were acknowledged, but there are %s effects of %s events" % (self.sent, rows, events)


def measure(bench, route, build, args):
    with contextlib.ExitStack() as stack:
        run = Run(stack, bench, route, build)
        run.under_load(max(CONNECTIONS, args.events // 4))  # warms up Node's compiler and the connection pools
        result = Result(*run.under_load(args.events), statistics.median(run.idle_delay_ms() for _ in range(args.idle_events)))
        run.check_effects()
    return result


def print_row(name, result, file=sys.stdout):
    print("%-10s %9.0f %14.2f %16.2f %13.1f %15.1f" % (name, *result), file=file, flush=True)


def report(runs):
    medians = {name: Result(*map(statistics.median, zip(*results))) for name, results in runs.items()}
    print("\nMedians, with Node %s. No event was lost or applied twice." % sh("node", "--version").strip())
    print("route      effects/s  programs' CPU  PostgreSQL's CPU  response ms   idle delay ms\n%39s %16s" % ("ms/event", "ms/event"))
    for name, result in medians.items():
        print_row(name, result)
    if ours := medians.pop("hookonce", None):
        for name, other in medians.items():
            print("hookonce relative to %-9s rate %.2f, idle delay %.2f" % (name + ":", ours.rate / other.rate, ours.idle_ms / other.idle_ms))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--events", type=int, default=2000, help="sent over %d connections in each run" % CONNECTIONS)
    parser.add_argument("--idle-events", type=int, default=5, help="sent one by one in each run")
    parser.add_argument("--only", choices=ROUTES, nargs="+", default=ROUTES)
    parser.add_argument("--baseline", help="another build directory of hookonce to compare with")
    args = parser.parse_args()
    if min(args.rounds, args.idle_events) < 1 or args.events < CONNECTIONS:
        parser.error("--rounds and --idle-events must be at least 1, and --events at least %d" % CONNECTIONS)
    cases = {route: (route, hook.BUILD if route == "hookonce" else None) for route in args.only}
    if args.baseline:
        cases["baseline"] = "hookonce", os.path.abspath(args.baseline)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # stops the servers too
    subprocess.run([hook.TESTS + "/packages.sh", "lighttpd"], check=True)
    runs = {name: [] for name in cases}
    with contextlib.ExitStack() as stack:
        bench = Bench(stack)
        for _ in range(args.rounds):
            for name, case in cases.items():
                runs[name].append(measure(bench, *case, args))
                print_row(name, runs[name][-1], sys.stderr)
    report(runs)


if __name__ == "__main__":
    main()
