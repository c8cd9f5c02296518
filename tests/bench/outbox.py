"""One dispatcher with default settings and HTTP sinks, on a private PostgreSQL that flushes its commits; medians.
    [B=BUILD] python3 tests/bench/outbox.py [--rounds N] [--sizes N...] [--only isolation|latency|backlog|failures]
                                            [--messages N] [--events N] [--outage SECONDS] [--timeout TIME] [--seed N]
"""
import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
from dispatch_case import SECRET  # noqa: E402
from failures import failures  # noqa: E402
from sink_receiver import Receiver  # noqa: E402


def cpu_ms(pid):
    with open("/proc/%s/schedstat" % pid) as f:
        return int(f.read().split()[0]) / 1e6


def run(server, messages, aggregates, seconds, delay=0, other_port=None):
    """Until the receiver has all messages or the time is up: messages a second, and for each message the CPU
    milliseconds of dispatcher and database, and the blocks read."""
    db, receiver = hook.Database(server=server), Receiver(delay)
    db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)"
           " SELECT 'Order', n %% %d, 'Paid', jsonb_build_object('n', n), 'k' || n FROM generate_series(1, %d) AS n;"
           "ANALYZE" % (aggregates, messages))
    blocks = "SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = '%s'" % db.name
    backends = "SELECT pid FROM pg_stat_activity WHERE datname = '%s' AND backend_type = 'client backend'" % db.name
    ask = hook.server_session(server).run
    db.session.close()
    hook.wait_for(lambda: not ask(backends))
    before = int(ask(blocks)[0][0])
    with tempfile.NamedTemporaryFile("w") as conf:
        conf.write("database = %s\n[endpoint e]\npath = /e\nprovider = stripe\nsecret = %s\n" % (db.url, hook.SECRET))
        for port in filter(None, (receiver.port, other_port)):
            conf.write("[sink s%d]\ntype = http\nurl = http://127.0.0.1:%d/\n%s\n" % (port, port, SECRET))
        conf.flush()
        began = time.monotonic()
        with subprocess.Popen([hook.OPERATOR, "dispatch", "--config", conf.name], env=hook.environment(), stderr=subprocess.DEVNULL) as p:
            try:
                while len(receiver.deliveries) < messages and time.monotonic() < began + seconds:
                    time.sleep(0.01)
                sent, took = len(receiver.deliveries), time.monotonic() - began
                cpu = cpu_ms(p.pid) + sum(cpu_ms(pid) for pid, in ask(backends))
            finally:
                p.terminate()
    hook.wait_for(lambda: not ask(backends))
    read = int(ask(blocks)[0][0]) - before
    db.close()
    return sent / took, cpu / max(sent, 1), read / max(sent, 1)


def compare(server, rounds, cases):
    """Runs the cases in turn, and prints each one's rate relative to the first."""
    results = [[run(server, *case) for case in cases.values()] for _ in range(rounds)]
    medians = [[statistics.median(values) for values in zip(*runs)] for runs in zip(*results)]
    for name, (rate, cpu, blocks) in zip(cases, medians):
        print("%-48s %7.1f/s %6.3f  %7.3f ms CPU %6.0f blocks" % (name, rate, rate / medians[0][0], cpu, blocks), flush=True)


def isolation(server, args):
    others = {"alone": None, "beside a 200 ms sink": Receiver(0.2).port, "beside a dead sink": hook.free_port()}
    for aggregates in args.messages // 50, args.messages:
        compare(server, args.rounds, {"%d in %d aggregates, %s" % (args.messages, aggregates, name): (args.messages, aggregates, 10, 0, port)
                                      for name, port in others.items()})


def latency(server, args):
    compare(server, args.rounds, {"a 200 ms receiver": (args.messages // 5, args.messages // 5, 8, 0.2)})


def backlog(server, args):
    compare(server, 1, {"%d pending" % n: (n, n, 300) for n in args.sizes})
    compare(server, 1, {"%d pending in one aggregate" % n: (n, 1, 300) for n in args.sizes})


def main():
    parts = {part.__name__: part for part in (isolation, latency, backlog, failures)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--sizes", type=int, nargs="+", default=[1000, 10000, 100000])
    parser.add_argument("--only", choices=parts, nargs="+", default=parts)
    parser.add_argument("--messages", type=int, default=5000, help="isolation: the size of the backlog; latency takes a fifth")
    parser.add_argument("--events", type=int, default=1000, help="failures: the size of the backlog")
    parser.add_argument("--outage", type=int, default=10, metavar="SECONDS", help="failures: how long the receiver is down")
    parser.add_argument("--timeout", help="failures: the sink's timeout, such as 2s, instead of its default")
    parser.add_argument("--seed", type=int, default=1, help="failures: selects the events that fail")
    args = parser.parse_args()
    if args.rounds < 1 or args.events < 5 or args.messages < 50:
        parser.error("--rounds must be at least 1, --events at least 5, and --messages at least 50")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.chmod(directory, 0o755)
        server = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", directory + "/pg"], text=True).strip()
        try:
            for name in args.only:
                parts[name](server, args)
        finally:
            hook.cluster("remove", directory + "/pg")


if __name__ == "__main__":
    main()
