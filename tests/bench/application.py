"""From the provider's request to a row that a Node application commits exactly once: through hookonce, with pg-boss,
with DBOS, and without a queue. Each event is about another customer. Prints medians of alternating runs on a private PostgreSQL
that flushes its commits.
    [B=BUILD] python3 tests/bench/application.py [--rounds N] [--events N] [--warm-up N] [--idle-events N] [--only CASE...] [--baseline BUILD]

A baseline must be a build directory in its checkout, because the application then uses that checkout's Node package too.
"""
import collections
import contextlib
import os
import pathlib
import random
import statistics
import subprocess
import sys
import time

import deployment
import hook
import npm
from bench import HERE, PATH, Responders, cpu, sh

CONNECTIONS, RESPONDERS = 16, 2
PG = "pg@8.23.1"
PG_BOSS = "pg-boss@12.45.0"
# The routes of application.mjs, with their packages. DBOS's data source for Knex does not work with its SDK 5.
ROUTES = {"hookonce": [PG], "hookonce_once": [PG], "pg-boss": [PG, PG_BOSS], "pg-boss-single": [PG, PG_BOSS],
          "dbos": [PG, "@dbos-inc/dbos-sdk@4.27.6", "@dbos-inc/knex-datasource@4.5.13", "knex@3.3.0"], "no-queue": [PG]}
# The cases in which hookonce is in front of the application: their route, and their forward's concurrency.
FORWARDED = {"hookonce": ("hookonce", "unrelated"), "hookonce-16": ("hookonce", "16"), "hookonce-1": ("hookonce", "1"),
             "hookonce_once": ("hookonce_once", "unrelated")}
BASELINE = ", baseline"
CASES = *FORWARDED, *(route for route in ROUTES if route not in FORWARDED)
# effects has no unique key, so that a second effect shows.
TABLES = ("CREATE TABLE seen (id text PRIMARY KEY);"
          "CREATE TABLE effects (n serial, event_id text, amount bigint, at timestamptz DEFAULT clock_timestamp())")
FORWARD = "builtin_handlers = off\nforward = app\n[forward app]\nurl = http://127.0.0.1:%d%s\nonce = on\n%s\n"

Result = collections.namedtuple("Result", "rate programs_ms postgres_ms response_ms idle_ms")


def signs_keys(build):
    """Release 1.1.0 does not, and the package would reject its forwards if it had a secret."""
    return b"hookonce-signature" in pathlib.Path(build, "hookonce").read_bytes().lower()


def node_package(build):
    checkout = hook.ROOT if build in (None, hook.BUILD) else os.path.dirname(build)
    return pathlib.Path(checkout, "src/sdk/node")


def forwarded_case(name, build):
    """The route, the forward's further keys, and the build."""
    route, concurrency = FORWARDED[name]
    if concurrency == "unrelated":
        return route, deployment.unrelated_together(build), build
    return route, "concurrency = " + concurrency, build


class Run:
    """One route on a new database. build is hookonce's build directory if hookonce is in front of the application."""

    def __init__(self, stack, server, route, keys, build):
        self.server, self.stack, self.sent, self.programs = server, stack, 0, []
        self.db = stack.enter_context(contextlib.closing(hook.Database(migrate=False, server=server.url)))
        self.url = "postgresql://postgres@127.0.0.1:%d/%s" % (server.port, self.db.name)
        self.db.sql(TABLES)
        self.db.sql((node_package(build) / "webhook_marks.sql").read_text())
        self.port = hook.free_port()
        self.start([*npm.command(HERE + "/application.mjs", *ROUTES[route]), route, str(self.port)], None, NODE_ENV="production",
                   DATABASE_URL=self.url, STRIPE_WEBHOOK_SECRET=hook.SECRET, OTEL_SDK_DISABLED="true",
                   HOOKONCE_PACKAGE=str(node_package(build) / "index.mjs"), HOOKONCE_SECRET=hook.SECRET if build and signs_keys(build) else "")
        self.wait_for(lambda: hook.listens(self.port), "the application")
        if build:
            self.start_hookonce(build, keys)
        self.db.sql("CHECKPOINT")

    def start(self, command, stderr, **env):
        self.programs.append(deployment.start(self.stack, command, env={"PATH": os.environ["PATH"], "HOME": hook.NOWHERE, **env}, stderr=stderr))

    def start_hookonce(self, build, keys):
        sh(build + "/hookonce", "migrate", "--database", self.url)
        web = Responders(build + "/hookonce.fcgi", RESPONDERS, self.url, FORWARD % (self.port, PATH, keys), web=True)
        self.stack.callback(web.stop)
        self.programs += web.all
        self.port = int(web.to[0].split(":")[1])
        self.start([build + "/hookonce", "dispatch"], web.log, HOOKONCE_CONF=web.dir + "/conf")

    def wait_for(self, condition, what):
        def holds():
            for process in self.programs:
                assert process.poll() is None, "%s exited with status %d" % (" ".join(process.args), process.returncode)
            return condition()
        hook.wait_for(holds, 180, what)

    def last_effect_time(self):
        """Waits for the effects of all events. The sequence is polled first, because counting rows would add to the load."""
        self.wait_for(lambda: int(self.db.one("SELECT last_value * is_called::int FROM effects_n_seq")) >= self.sent, "the effects")
        self.wait_for(lambda: self.db.count("effects") >= self.sent, "the effects' commits")
        return float(self.db.one("SELECT extract(epoch FROM max(at)) FROM effects"))

    def cpu_seconds(self):
        return cpu(deployment.with_descendants(process.pid for process in self.programs)), self.server.cpu_seconds()

    def under_load(self, count):
        """Returns the effects a second, the CPU milliseconds per event of programs and of PostgreSQL, and the median response time."""
        before = self.cpu_seconds()
        load = deployment.send_load(self.port, count, CONNECTIONS)
        began = time.time() - load["seconds"]
        self.sent += count
        rate = count / (self.last_effect_time() - began)
        return rate, *(1000 * (after - start) / count for after, start in zip(self.cpu_seconds(), before)), load["p50_ms"]

    def idle_delay_ms(self):
        """The pause is random, so that events arrive at every phase of a polling interval."""
        self.sent += 1
        body = deployment.sample_event(id="evt_idle_%d" % self.sent)
        time.sleep(random.uniform(0.5, 1))
        began = time.time()
        response = hook.deliver(self.port, body, path=PATH)
        assert response.status == 200, response
        time.sleep(0.05)  # polling at once would compete with the event for the CPU
        return 1000 * (self.last_effect_time() - began)

    def check_effects(self):
        (rows, events), = self.db.sql("SELECT count(*), count(DISTINCT event_id) FROM effects")
        assert int(rows) == int(events) == self.sent, "%d events were acknowledged, but there are %s effects of %s events" % (self.sent, rows, events)


def measure(server, route, keys, build, args):
    with contextlib.ExitStack() as stack:
        run = Run(stack, server, route, keys, build)
        run.under_load(args.warm_up)
        result = Result(*run.under_load(args.events), statistics.median(run.idle_delay_ms() for _ in range(args.idle_events)))
        if build:
            run.wait_for(lambda: run.db.count("outbox", "published_at IS NULL") == 0, "the confirmations")
        run.check_effects()
    return result


def print_row(name, result, file=sys.stdout):
    print("%-23s %9.0f %14.2f %16.2f %13.1f %15.1f" % (name, *result), file=file, flush=True)


def report(runs):
    medians = {name: Result(*map(statistics.median, zip(*results))) for name, results in runs.items()}
    print("\nMedians, with Node %s. No event was lost or applied twice." % sh("node", "--version").strip())
    print("case                    effects/s  programs' CPU  PostgreSQL's CPU  response ms   idle delay ms\n%48s %16s" % ("ms/event", "ms/event"))
    for name, result in medians.items():
        print_row(name, result)
    others = [name for name in medians if name in CASES and name not in FORWARDED]
    for name in medians:
        if name.removesuffix(BASELINE) in FORWARDED and others:
            ratios = ("%.2f times that of %s" % (medians[name].rate / medians[other].rate, other) for other in others)
            print("The rate of %s is %s." % (name, "; ".join(ratios)))
        if name + BASELINE in runs:
            ratios = [new.rate / old.rate for new, old in zip(runs[name], runs[name + BASELINE])]
            print("The rate of %s is %.2f times that of its baseline (median of the rounds, which gave %.2f to %.2f)."
                  % (name, statistics.median(ratios), min(ratios), max(ratios)))


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--rounds", type=deployment.at_least(1), default=3)
    parser.add_argument("--events", type=deployment.at_least(CONNECTIONS), default=2000, help="sent over %d connections in each run" % CONNECTIONS)
    parser.add_argument("--warm-up", type=deployment.at_least(CONNECTIONS), default=6000, help="events before those, for Node's compiler")
    parser.add_argument("--idle-events", type=deployment.at_least(1), default=5, help="sent one by one in each run")
    parser.add_argument("--only", choices=CASES, nargs="+", default=CASES)
    args = parser.parse_args()
    if args.baseline and not node_package(args.baseline).is_dir():
        parser.error("the baseline has no Node package in %s" % node_package(args.baseline))
    cases = {}
    for name in args.only:
        cases[name] = forwarded_case(name, hook.BUILD) if name in FORWARDED else (name, "", None)
        if args.baseline and name in FORWARDED:
            cases[name + BASELINE] = forwarded_case(name, args.baseline)
    subprocess.run([hook.TESTS + "/packages.sh", "lighttpd"], check=True)
    runs = {name: [] for name in cases}
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, tcp=True)
        for number in range(args.rounds):
            for name in reversed(cases) if number % 2 else cases:  # so that a drift of the machine's speed favours no case
                runs[name].append(measure(server, *cases[name], args))
                print_row(name, runs[name][-1], sys.stderr)
    report(runs)


if __name__ == "__main__":
    main()
