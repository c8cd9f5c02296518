"""What commands and pages cost while forwards are unsent: buffers of the site's tables, and wall time; medians.
    [B=BUILD] python3 tests/bench/backlog.py [--baseline BUILD] [--rounds N] [--sizes N...]
"""
import collections
import statistics
import sys
import time

import deployment  # also puts tests/lib on the path
from backlog_site import BacklogSite

CHECK = "status --check"
WORK = {"list": "list", "event page": "/event?id=evt_77", "idle drain": "dispatch --drain", "status": "status", CHECK: CHECK, "overview": "/"}
SLOW_SECONDS = 10  # a side that has spent this long on a workload gets no further round


def run_once(name, site, what):
    """Returns buffers and seconds. Only the baseline may fail, as it does when it times out."""
    before, began = site.counter(), time.monotonic()
    ok, output = site.run(what)
    seconds = time.monotonic() - began
    if not ok and name != "baseline":
        sys.exit("%s failed: %s" % (what, output))
    if not ok:
        print("the baseline's %s failed after %.1f s with %d unsent" % (what, seconds, site.size), flush=True)
    return site.counter() - before, seconds


def measure(sites, label, what, rounds, results):
    runs = collections.defaultdict(list)
    for _ in range(rounds):
        for name, site in sites.items():
            if sum(seconds for _, seconds in runs[name]) < SLOW_SECONDS:
                runs[name].append(run_once(name, site, what))
    for name, site in sites.items():
        buffers, seconds = map(statistics.median, zip(*runs[name]))
        row = "%s, %d unsent" % (label, site.size)
        results[name].update({row + ": buffers": buffers, row + ": ms": 1000 * seconds})


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--rounds", type=deployment.at_least(1), default=3)
    parser.add_argument("--sizes", type=deployment.at_least(100), nargs="+", default=[10000, 100000], help="numbers of unsent forwards")
    args = parser.parse_args()
    results = collections.defaultdict(dict)
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, "--no-sync", "autovacuum = off")
        sites = {name: BacklogSite(server.database(build), server.dir, build) for name, build in deployment.builds(args).items()}
        measure(sites, CHECK, CHECK, 5 * args.rounds, results)
        for size in sorted(set(args.sizes)):
            for site in sites.values():
                site.grow(size)
                site.db.sql("VACUUM ANALYZE")
            for label, what in WORK.items():
                measure(sites, label, what, args.rounds, results)
    deployment.print_comparison(results)


if __name__ == "__main__":
    main()
