"""One pool of four responders for many sites: what a delivery costs, and what hung sites cost the others.
With --baseline, another build runs in alternating runs on the same databases.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import socket
import statistics
import tempfile
import time

from bench import BUILD, EVENT, PROCESSES, Cluster, cpu, pss_mb, sh

import hook
import postgres
from pooler import Pooler

with open(EVENT, "rb") as fixture:
    TEMPLATE = fixture.read()
serial = itertools.count()


def deliver(pool, conf):
    """Returns the response's word and its seconds."""
    body = re.sub(rb'"(evt|in)_\w+', rb'"\1_%d' % next(serial), TEMPLATE)
    began = time.monotonic()
    response = pool.request(hook.signed(body, HOOKONCE_CONF=conf), body)
    return response.word, time.monotonic() - began


class Host:
    """Sites as databases db0, db1 ... and as schemas s0, s1 ... of one database, with PgBouncer before them."""

    def __init__(self, stack, count):
        self.count, self.cluster = count, Cluster(connections=3 * count + 50)
        stack.callback(self.cluster.remove)
        self.dir = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        self.cluster.sql("postgres", "CREATE DATABASE model", "CREATE DATABASE schemas")
        sh(BUILD + "/hookonce", "migrate", "--database", self.cluster.url("model"))
        self.cluster.sql("postgres", *("CREATE DATABASE db%d TEMPLATE model" % i for i in range(count)))
        self.pooler = Pooler(self.cluster.dir + "/sock", 2, "max_client_conn = %d\nlog_connections = 0\nlog_disconnections = 0\n" % (5 * count))
        stack.callback(self.pooler.close)

    def configure(self, layout, more=""):
        return [self.write(layout, i, more) for i in range(self.count)]

    def write(self, layout, i, more, database=None):
        place = {"direct": self.cluster.url("db%d" % i), "databases": self.pooler.url("db%d" % i),
                 "schemas": "%s\nschema = s%d" % (self.pooler.url("schemas"), i)}[layout]
        path = "%s/%s%d.conf" % (self.dir, layout, i)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
            f.write("database = %s\n%s[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n%s" % (
                database or place, "spool = %s.spool\n" % path if more == "spool" else "", hook.PATH, hook.SECRET,
                {"auto": "mode = auto\n", "spool": "spool = on\n"}.get(more, "")))
        return path

    @contextlib.contextmanager
    def pool(self, build, connections):
        with tempfile.TemporaryDirectory() as state:
            pool = hook.Responder({"TMPDIR": state, "HOOKONCE_CONNECTIONS": str(connections)}, PROCESSES, program=build + "/hookonce.fcgi")
            pool.listener.listen(4096)
            try:
                yield pool
            finally:
                pool.stop(timeout=20)


def paced(pool, confs, rate, seconds):
    """Sends at a fixed rate to sites chosen at random, without waiting for responses."""
    choose, began, sent = random.Random(1).choice, time.monotonic(), []
    with concurrent.futures.ThreadPoolExecutor(1000) as threads:
        for n in range(int(rate * seconds)):
            time.sleep(max(0, began + n / rate - time.monotonic()))
            conf = choose(confs)
            sent.append((conf, threads.submit(deliver, pool, conf)))
    return [(conf, *response.result()) for conf, response in sent]


def saturate(pool, confs):
    with concurrent.futures.ThreadPoolExecutor(PROCESSES) as threads:
        sent = list(threads.map(lambda conf: deliver(pool, conf), confs))
    assert {word for word, _ in sent} == {"processed"}, sent
    return sent


def cost(host, build, confs, connections, thin, options):
    """Milliseconds of CPU per delivery in responders, PgBouncer and PostgreSQL, for a new pool's first deliveries
    and for the next ones, and a responder's MB. thin: the next ones are paced over one period of response counts."""
    with host.pool(build, connections) as pool:
        responders = [p.pid for p in pool.processes]

        def used():
            return cpu(responders + [host.pooler.process.pid] + host.cluster.pids())

        def measure(paces):
            before = used()
            sent = paced(pool, confs, options.rate, options.thin_seconds) if paces else saturate(pool, random.choices(confs, k=options.deliveries))
            assert all("processed" in response for response in sent)
            return (used() - before) / len(sent) * 1000
        return measure(False), measure(thin), max(map(pss_mb, responders))


def costs(host, options):
    for layout, connections, thin in (("databases", host.count, False), ("databases", 8, False), ("schemas", host.count, False),
                                      ("schemas", 8, False), ("direct", 8, False), ("databases", host.count, True)):
        name = "%s %s %d" % ("thin" if thin else "cost", layout, connections)
        if not re.search(options.only, name):
            continue
        if thin:  # its visits to each database would outweigh the deliveries
            host.cluster.sql("postgres", "ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()")
        confs = host.configure(layout)
        for conf in confs if layout == "schemas" else ():
            sh(BUILD + "/hookonce", "migrate", "--second", "--config", conf)
        runs = [[cost(host, build, confs, connections, thin, options) for build in options.builds] for _ in range(options.reps)]
        columns = ["first %.2f ms, then %.2f ms, %.1f MB" % tuple(map(statistics.median, zip(*side))) for side in zip(*runs)]
        if options.baseline:
            columns += ["%s %.2f x" % (phase, statistics.median(new[i] / old[i] for new, old in runs)) for i, phase in enumerate(("first", "then"))]
        print("%-26s%s" % (name, " | ".join(columns)), flush=True)


def lock_tables(host, stack, count, more):
    for i in range(count):
        session = postgres.Session(host.cluster.url("db%d" % i))
        stack.callback(session.close)
        session.run("BEGIN; LOCK invoices")


def pause_in_pooler(host, stack, count, more):
    for i in range(count):
        host.pooler.command("PAUSE db%d" % i)
        stack.callback(host.pooler.command, "RESUME db%d" % i)


FAULTS = {"locked": lock_tables, "paused": pause_in_pooler, "silent": None}


def silent_server(host, stack, count, more):
    """Returns sites on a server that accepts connections and never responds."""
    server = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=4096))
    return [host.write("direct", i, more, "host=127.0.0.1 port=%d dbname=db%d" % (server.getsockname()[1], i)) for i in range(count)]


def isolation(host, build, fault, count, more, options):
    """A tenth of the deliveries goes to the hung sites, however many they are."""
    confs = host.configure("databases", more)
    healthy = confs[options.hung:]
    share = max(1, len(healthy) // 9 // count)
    with host.pool(build, host.count) as pool, contextlib.ExitStack() as stack:
        saturate(pool, random.choices(confs, k=8 * host.count))
        normal = statistics.median(seconds for _, _, seconds in paced(pool, healthy, options.rate, options.seconds / 2))
        hung = silent_server(host, stack, count, more) if fault == "silent" else FAULTS[fault](host, stack, count, more) or confs[:count]
        got = paced(pool, healthy + hung * share, options.rate, options.seconds)
    times = sorted(seconds for conf, _, seconds in got if conf not in hung)
    return "healthy: median %.1f ms (%.2f x), p95 %.0f ms, %d of %d failed; hung: median %.0f ms, %s" % (
        statistics.median(times) * 1000, statistics.median(times) / normal, times[len(times) * 95 // 100] * 1000,
        sum(word != "processed" for conf, word, _ in got if conf not in hung), len(times),
        statistics.median(seconds for conf, _, seconds in got if conf in hung) * 1000,
        dict(collections.Counter(word for conf, word, _ in got if conf in hung)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", help="build directory to compare with")
    parser.add_argument("--sites", type=int, default=200)
    parser.add_argument("--hung", type=int, default=20, help="the most sites that hang")
    parser.add_argument("--reps", type=int, default=3)
    parser.add_argument("--deliveries", type=int, default=3000, help="per run of cost, after as many to warm up")
    parser.add_argument("--rate", type=float, default=20, help="deliveries per second in thin traffic, and while sites hang")
    parser.add_argument("--seconds", type=float, default=25, help="of traffic while sites hang")
    parser.add_argument("--thin-seconds", type=float, default=60, help="of thin traffic; response counts are written once a minute")
    parser.add_argument("--only", default="", help='regular expression for names such as "cost schemas 8" or "locked 20 spool"')
    options = parser.parse_args()
    if not 0 < options.hung < options.sites:
        parser.error("--hung must be at least 1, and less than --sites")
    options.builds = [os.path.abspath(build) for build in (BUILD, options.baseline) if build]
    with contextlib.ExitStack() as stack:
        host = Host(stack, options.sites)
        costs(host, options)
        for fault, count, more in (*itertools.product(FAULTS, (1, options.hung), ("sync",)), ("locked", options.hung, "auto"), ("paused", options.hung, "spool")):
            name = "%s %d %s" % (fault, count, more)
            for build in options.builds if re.search(options.only, name) else ():
                print("%-26s%s" % (name if build == options.builds[0] else "  baseline", isolation(host, build, fault, count, more, options)), flush=True)


if __name__ == "__main__":
    main()
