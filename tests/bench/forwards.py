"""How fast one dispatcher drains a backlog of forwards, on a private PostgreSQL that flushes its commits. Prints medians of the
forwards a second, and of what each costs: pages, transactions, and the CPU time of dispatcher and database.
With a baseline, the two builds run in turn.
    [B=BUILD] python3 tests/bench/forwards.py [--baseline BUILD] [--rounds N] [--events N] [--only CASE...]
"""
import argparse
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
from sink_receiver import Receiver  # noqa: E402

# The forward's keys, and the number of tenants; 0: the endpoint has none.
CASES = {"plain": (["concurrency = 16"], 0),
         "order": (["concurrency = 16", "order = body:data.object.id"], 0),
         "order-all": (["concurrency = 16", "order = all"], 0),
         "turns": (["concurrency = 1"], 0),
         "one-tenant": (["concurrency = 16"], 1),
         "tenants": (["concurrency = 16"], 2000)}
COPIES = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, raw_body, request, processed_at, outcome)
SELECT provider, {endpoint}, 'evt_' || n, event_type, jsonb_set(payload, '{{data,object,id}}', to_jsonb(n % 100)), raw_body, request, now(), outcome
  FROM webhook_inbox, generate_series(1, {events} - 1) AS n"""


def write_private(path: pathlib.Path, text: str) -> None:
    path.touch(0o600)
    path.write_text(text)


def configure(directory: pathlib.Path, database: str, port: int, case: str) -> dict:
    """Returns the environment of the programs."""
    keys, tenants = CASES[case]
    for tenant in range(tenants):
        write_private(directory / ("t%d" % tenant), hook.SECRET)
    endpoint = ["path = /{tenant}", "secret = file:%s/{tenant}" % directory] if tenants else ["path = /t0", "secret = " + hook.SECRET]
    lines = ["database = " + database, "[endpoint shops]", "provider = stripe", "forward = app", *endpoint,
             "[forward app]", "url = http://127.0.0.1:%d/" % port, *keys]
    write_private(directory / "conf", "\n".join(lines) + "\n")
    return hook.environment(HOOKONCE_CONF=str(directory / "conf"))


def ended_cpu_ms(parent: int) -> float:
    """The CPU time of the children that a process has waited for."""
    fields = pathlib.Path("/proc/%d/stat" % parent).read_text().rpartition(")")[2].split()
    return (int(fields[13]) + int(fields[14])) * 1000 / os.sysconf("SC_CLK_TCK")


def run(server: str, build: str, case: str, events: int) -> tuple[float, ...]:
    """Returns the forwards a second, and the pages, transactions and CPU milliseconds for each."""
    db, receiver, ask = hook.Database(migrate=False, server=server), Receiver(), hook.server_session(server).run
    tenants = CASES[case][1]
    postmaster = int(ask("SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)")[0][0])

    def command(*args: str) -> None:
        subprocess.run([build + "/hookonce", *args], env=env, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def counters() -> list[float]:
        hook.wait_for(lambda: not ask("SELECT pid FROM pg_stat_activity WHERE datname = '%s'" % db.name))
        counts, = ask("SELECT blks_hit + blks_read, xact_commit FROM pg_stat_database WHERE datname = '%s'" % db.name)
        return [*map(int, counts), ended_cpu_ms(postmaster) + ended_cpu_ms(os.getpid())]

    with tempfile.TemporaryDirectory() as directory:
        env = configure(pathlib.Path(directory), db.url, receiver.port, case)
        command("migrate")
        body = hook.event("evt_0", "order.paid", {"id": "order_0"})
        hook.cgi(env, hook.signed(body, path="/t0"), body, program=build + "/hookonce.fcgi")
        db.sql(COPIES.format(endpoint="'shops/t' || n %% %d" % tenants if tenants else "endpoint", events=events))
        command("forward", "app", "--since", "1h", "--yes")
        db.sql("VACUUM ANALYZE")
        db.session.close()
        before, began = counters(), time.monotonic()
        command("dispatch", "--drain")
        took = time.monotonic() - began
    costs = [(after - earlier) / events for after, earlier in zip(counters(), before)]
    db.close()
    if len(receiver.deliveries) != events:
        sys.exit("%s: %s has sent %d of %d events" % (case, build, len(receiver.deliveries), events))
    return events / took, *costs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", help="another release's build directory")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--events", type=int, default=2000)
    parser.add_argument("--only", choices=CASES, nargs="+", default=CASES)
    args = parser.parse_args()
    builds = [os.path.abspath(build) for build in (hook.BUILD, args.baseline) if build]
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.chmod(directory, 0o755)
        server = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", directory + "/pg"], text=True).strip()
        try:
            for case in args.only:
                rounds = [[run(server, build, case, args.events) for build in builds] for _ in range(args.rounds)]
                for name, runs in zip(("this build", "baseline"), zip(*rounds)):
                    print("%-11s %-11s %7.1f/s %7.1f pages %6.2f transactions %6.2f ms CPU" % (case, name, *map(statistics.median, zip(*runs))), flush=True)
        finally:
            hook.cluster("remove", directory + "/pg")


if __name__ == "__main__":
    main()
