"""CPU per delivery with one tenant and with many, chosen at random: two responders plus PostgreSQL, from before the
first request until the response counts are written. Medians of interleaved rounds. Exits with 1 above the target.
    python3 tests/bench/tenants.py [--tenants N] [--deliveries N] [--rounds N] [--target RATIO]
"""
import argparse
import collections
import os
import random
import resource
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
import guides  # noqa: E402
from deployment import at_least  # noqa: E402

# name, requests in flight, whether the guide's handler is bound
CASES = (("stored, one at a time", 1, False), ("stored, 32 at a time", 32, False), ("handler, 32 at a time", 32, True))
BODY = hook.paid("evt_@", "in_@", description="x" * 2400)


def server_cpu(directory):
    """Seconds of the postmaster and its ended children, plus those of the living ones."""
    with open(directory + "/pg/data/postmaster.pid") as f:
        postmaster = f.readline().strip()
    with open("/proc/%s/task/%s/children" % (postmaster, postmaster)) as f:
        pids = [postmaster, *f.read().split()]
    ticks = 0
    for pid in pids:
        with open("/proc/%s/stat" % pid) as f:
            ticks += sum(map(int, f.read().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def children_cpu():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def load(responder, tenants, deliveries, in_flight):
    waiting = collections.deque()
    for n in range(deliveries):
        tenant, body = "t%d" % random.randrange(tenants), BODY.replace(b"@", os.urandom(12).hex().encode())
        waiting.append(responder.connect())
        waiting[-1].sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(body, "whsec_" + tenant, path="/webhooks/" + tenant))
                            + hook.fcgi_stdin(body))
        while len(waiting) >= (in_flight if n + 1 < deliveries else 1):
            with waiting.popleft() as s:
                answer = hook.fcgi_answer(s)
            assert answer.status == 200, answer


def measure(server, directory, tenants, deliveries, in_flight, bound):
    """Returns milliseconds of CPU per delivery, and the seconds that hookonce status then takes."""
    db = hook.Database(server=server)
    if bound:
        db.sql(guides.blocks("tenants", "Write a handler")[0])
    conf = directory + "/hookonce.conf"
    with open(conf, "w") as f:
        f.write("database = %s\nlog = /dev/null\n[endpoint shops]\npath = /webhooks/{tenant}\nprovider = stripe\n"
                "secret = file:%s/tenants/{tenant}\n" % (db.url, directory))
    db.sql("CHECKPOINT")
    before = server_cpu(directory) + children_cpu()
    responder = hook.Responder(hook.environment(HOOKONCE_CONF=conf), 2)
    try:
        load(responder, tenants, deliveries, in_flight)
    finally:
        responder.stop()
    db.flush_statistics()
    cpu = server_cpu(directory) + children_cpu() - before
    assert db.count("webhook_inbox") == int(db.one("SELECT sum(answers) FROM webhook_answers")) == deliveries
    began = time.monotonic()
    subprocess.run([hook.OPERATOR, "status", "--config", conf], check=True, stdout=subprocess.DEVNULL)
    seconds = time.monotonic() - began
    db.close()
    return 1000 * cpu / deliveries, seconds


def run(server, directory, tenants, deliveries, rounds):
    """Returns the worst ratio."""
    os.mkdir(directory + "/tenants")
    for n in range(tenants):
        with open(os.open("%s/tenants/t%d" % (directory, n), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write("whsec_t%d\n" % n)
    worst = 0
    for name, *case in CASES:
        pairs = [[measure(server, directory, count, deliveries, *case) for count in (1, tenants)] for _ in range(rounds)]
        one, many = (statistics.median(pair[i][0] for pair in pairs) for i in (0, 1))
        worst = max(worst, many / one)
        print("%-22s 1 tenant %.3f ms, %d tenants %.3f ms, ratio %.2f; status %.2f s"
              % (name, one, tenants, many, many / one, statistics.median(pair[1][1] for pair in pairs)), flush=True)
    return worst


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tenants", type=at_least(1), default=10000)
    parser.add_argument("--deliveries", type=at_least(1), default=20000, help="in each run")
    parser.add_argument("--rounds", type=at_least(1), default=3)
    parser.add_argument("--target", metavar="RATIO", type=float, default=1.3, help="of the CPU time with many tenants to that with one")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.chmod(directory, 0o755)
        server = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", directory + "/pg"], text=True).strip()
        try:
            return 0 if run(server, directory, args.tenants, args.deliveries, args.rounds) <= args.target else 1
        finally:
            hook.cluster("remove", directory + "/pg")


if __name__ == "__main__":
    sys.exit(main())
