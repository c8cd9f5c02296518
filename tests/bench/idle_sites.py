"""CPU and memory of one worker or dispatcher for a directory of idle sites, and how long a new event waits.
The sites are schemas of one private database behind PgBouncer. Needs root, to give the sites their owners.
    [B=BUILD] python3 tests/bench/idle_sites.py [--sites N] [--owners N...] [--settle N] [--seconds N] [--command worker|dispatch] [--target PERCENT]
Exits with 1 if a worker misses the target: 100 MB, and by default 5 % of a core.
"""
import argparse
import contextlib
import os
import random
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
import pooler  # noqa: E402
import postgres  # noqa: E402

FIRST_UID = 200000  # no accounts are created
PROBES = 50
SINK = "[sink out]\ntype = exec\ncommand = cat > /dev/null\n"
WORK = {
    "worker": ("INSERT INTO %s.webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('stripe', 'billing', gen_random_uuid(), 'a.b', '{}')",
               "SELECT extract(epoch FROM processed_at - received_at) FROM %s.webhook_inbox"),
    "dispatch": ("INSERT INTO %s.outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('A', '1', 'T', '{}')",
                 "SELECT extract(epoch FROM published_at - created_at) FROM %s.outbox"),
}


def family(pid):
    with contextlib.suppress(OSError), open("/proc/%d/task/%d/children" % (pid, pid)) as f:
        return [pid] + [p for child in f.read().split() for p in family(int(child))]
    return []


def cpu_seconds(pid):
    """User and system time, including the children that have ended."""
    with contextlib.suppress(OSError), open("/proc/%d/stat" % pid) as f:
        return sum(map(int, f.read().rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")
    return 0


def rss_mb(pid):
    with contextlib.suppress(OSError), open("/proc/%d/statm" % pid) as f:
        return int(f.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6
    return 0


def watch(pids, seconds):
    """The percentage of a core for each process and its descendants, and the first one's peak sum of RSS."""
    before, began, peak = [sum(map(cpu_seconds, family(p))) for p in pids], time.monotonic(), 0
    while time.monotonic() - began < seconds:
        peak = max(peak, sum(map(rss_mb, family(pids[0]))))
        time.sleep(0.05)
    return [100 * (sum(map(cpu_seconds, family(p))) - b) / (time.monotonic() - began) for p, b in zip(pids, before)], peak


def delays(db, sites, command):
    chosen = random.sample(sites, min(PROBES, len(sites)))
    add, waited = WORK[command]
    for site in chosen:
        db.run(add % site)
    deadline = time.monotonic() + hook.PATIENCE
    while time.monotonic() < deadline:
        time.sleep(2)
        found = [row[0] for site in chosen for row in db.run(waited % site)]
        if all(found):
            for site in chosen:
                db.run("DELETE FROM %s.webhook_inbox; DELETE FROM %s.outbox" % (site, site))
            return sorted(map(float, found))
    sys.exit("some work was never done")


def measure(directory, db, sites, servers, args):
    process = subprocess.Popen([hook.OPERATOR, args.command, "--config", directory], env=hook.environment(), stderr=subprocess.DEVNULL)
    try:
        watch([process.pid], args.settle)  # every site has a turn at the start
        (own, server, pool), peak = watch([process.pid, *servers], args.seconds)
        waits = delays(db, sites, args.command)
    finally:
        process.terminate()
        process.wait()
    print("%s: %.1f %% of a core, peak RSS %.0f MB; PostgreSQL %.1f %%, PgBouncer %.1f %%; new work waited %.0f s (median), %.0f s (longest of %d)"
          % (args.command, own, peak, server, pool, waits[len(waits) // 2], waits[-1], len(waits)), flush=True)
    return args.command != "worker" or (own < args.target and peak < 100)


def timed(directory, *command):
    began = time.monotonic()
    run = subprocess.run([hook.OPERATOR, *command, "--config", directory], env=hook.environment(), capture_output=True)
    print("%s: %.1f s, exit code %d" % (" ".join(command), time.monotonic() - began, run.returncode), flush=True)


def create_schemas(db, sites):
    """Copies one schema, which is quicker than migrating each."""
    subprocess.run([hook.OPERATOR, "migrate", "--database", "postgresql:///postgres?user=postgres&schema=hookonce_model&" + db.url.split()[0]], check=True, stdout=subprocess.DEVNULL)
    dump = subprocess.check_output(["pg_dump", "--schema=hookonce_model", "--no-comments", db.url], text=True)
    with subprocess.Popen(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", db.url], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as psql:
        for site in sites:
            psql.stdin.write("BEGIN;\n%sUPDATE %s.hookonce_origin SET known_as = '';\nCOMMIT;\n" % (dump.replace("hookonce_model", site), site))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sites", type=int, default=1000)
    parser.add_argument("--owners", type=int, nargs="+", default=[1, 1000])
    parser.add_argument("--settle", type=int, default=30, help="seconds before the measurement")
    parser.add_argument("--seconds", type=int, default=120)
    parser.add_argument("--command", choices=WORK, default="worker")
    parser.add_argument("--target", metavar="PERCENT", type=float, default=5, help="of a core")
    args = parser.parse_args()
    with contextlib.ExitStack() as stack:
        top = stack.enter_context(tempfile.TemporaryDirectory(prefix="hookbench"))
        os.chmod(top, 0o755)
        hook.cluster("start", top + "/pg", "--no-sync")
        stack.callback(hook.cluster, "remove", top + "/pg")
        db = postgres.Session("host=%s/pg/sock user=postgres dbname=postgres" % top)
        pool = pooler.Pooler(top + "/pg/sock", pool=4, more="max_client_conn = 500\nlog_connections = 0\nlog_disconnections = 0\n")
        stack.callback(pool.close)
        with open(db.run("SHOW data_directory")[0][0] + "/postmaster.pid") as f:
            servers = [int(f.readline()), pool.process.pid]
        directory, sites, met = top + "/sites", ["site%d" % n for n in range(args.sites)], True
        os.mkdir(directory, 0o755)
        for site in sites:
            with open(os.open("%s/%s.conf" % (directory, site), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write("database = %s user=postgres\nschema = %s\n[endpoint billing]\npath = /hook\nprovider = stripe\nsecret = %s\nmode = async\n%s"
                        % (pool.url("postgres"), site, hook.SECRET, SINK))
        create_schemas(db, sites)
        db.run("ANALYZE pg_class, pg_namespace, pg_attribute, pg_proc, pg_index")
        for owners in args.owners:
            for n, site in enumerate(sites):
                os.chown("%s/%s.conf" % (directory, site), FIRST_UID + n % owners, -1)
            print("%d sites, %d owners" % (len(sites), min(owners, len(sites))), flush=True)
            met = measure(directory, db, sites, servers, args) and met
        for command in (["worker", "--drain"], ["migrate"], ["status", "--check"]):
            timed(directory, *command)
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
