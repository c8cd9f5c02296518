"""What one event costs in the deployment of httpd-conf/cluster, for the sizing in src/doc/scale/scaling.md.
    python3 tests/bench/cluster_cost.py [--events N] [--rounds N] [--sites N]
"""
import argparse
import contextlib
import json
import statistics

from bench import cpu  # also puts tests/lib on the path
from deployment import at_least
import hook
import process_tree
import stack_load
from stack import Stack, install_packages

PAYMENT = hook.fixture("2023-10-16/05-invoice.paid.json")
SIZE = "SELECT sum(pg_total_relation_size(oid)) FROM pg_class WHERE relkind = 'r' AND oid >= 16384"


def payment(event_id):
    event = json.loads(PAYMENT)
    event["id"], event["data"]["object"]["id"] = event_id, "in_" + event_id
    return json.dumps(event, indent=2).encode()


def cpu_ms(pids):
    return 1000 * cpu(pids)


def counters(stack, leader, sites):
    def on_web_hosts(*services):
        return sum(cpu_ms(stack.tree.members(web.running[service])) for web in stack.web for service in services)
    return {"leader, CPU ms": cpu_ms(process_tree.postgres_below(leader.root)),
            "each standby, CPU ms": sum(cpu_ms(process_tree.postgres_below(host.root)) for host in stack.members["a"] if host is not leader) / 2,
            "responders, CPU ms": on_web_hosts("responder1", "responder2"), "nginx, CPU ms": on_web_hosts("nginx"),
            "PgBouncer, CPU ms": on_web_hosts("pgbouncer"), "HAProxy, CPU ms": on_web_hosts("haproxy"),
            "WAL, bytes": int(leader.sql("postgres", "SELECT pg_current_wal_lsn() - '0/0'")[0][0]),
            "tables and indexes, bytes": sum(int(rows[0][0]) for rows in stack.query(sites, SIZE).values())}


def measure(stack, sites, events):
    leader = stack.leader("a")
    leader.sql("postgres", "CHECKPOINT")
    before = counters(stack, leader, sites)
    load = stack_load.Load(stack, 10 ** 6, sites, payment)
    load.wait_for_more(events)
    load.stop()
    return {name: (value - before[name]) / len(load.acknowledged) for name, value in counters(stack, leader, sites).items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--events", type=at_least(1), default=1500, help="in each round")
    parser.add_argument("--rounds", type=at_least(1), default=3)
    parser.add_argument("--sites", type=at_least(1), default=15, help="every third one has mode async, and gets no events")
    args = parser.parse_args()
    install_packages()
    with contextlib.closing(Stack("a")) as stack:
        stack.start()
        stack.add_sites(args.sites)
        direct = [site for site in stack.sites if site not in stack.queued]
        for sites in (direct[:1], direct):
            runs = [measure(stack, sites, args.events) for _ in range(args.rounds + 1)][1:]  # the first one warms up
            print("Per payment of %d bytes, 32 concurrent requests, sites: %d" % (len(payment("evt_1")), len(sites)))
            for name in runs[0]:
                values = [run[name] for run in runs]
                print("  %-26s %8.2f  (%.2f to %.2f)" % (name, statistics.median(values), min(values), max(values)), flush=True)


if __name__ == "__main__":
    main()
