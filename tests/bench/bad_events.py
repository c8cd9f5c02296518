"""How long healthy events wait at a forward with concurrency = 1, beside 1, 5 or 200 events that always fail. The bad events arrive
first, and then a healthy one about every two seconds. Times are scaled down: the timeout is 0.3 s, and cron runs every 5 s.
Prints the mean and the longest wait in seconds. With a baseline, the two builds run at the same time.
    [B=BUILD] python3 tests/bench/bad_events.py [--baseline BUILD] [--mode daemon|cron|drain] [--seconds N] [--bad N...]
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
from receiver import Handler, Route  # noqa: E402

FAILURES = "500", "502", "hanging"
CRON_SECONDS = 5
BAD_EVENTS = """INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)
                SELECT 'stripe', 'billing', 'bad_' || n, 'bad.' || CASE WHEN n = 1 THEN 'xxx' WHEN n <= 5 THEN 'xx' ELSE 'x' END,
                       jsonb_build_object('id', 'bad_' || n), now(), 'ignored' FROM generate_series(1, 200) AS n"""
BAD_TYPES = {1: "bad.xxx*", 5: "bad.xx*", 200: "bad.x*"}


class Site:
    """One endpoint, with a forward for each cell: a failure, and the number of events that have it."""

    def __init__(self, stack: contextlib.ExitStack, server: str, build: str, mode: str, cells: dict[str, tuple[str, int]]) -> None:
        self.stack, self.build, self.mode, self.cells = stack, build, mode, cells
        self.posted: dict[str, float] = {}
        self.waits: dict[str, dict[str, float]] = {name: {} for name in cells}
        db, route, directory = hook.Database(migrate=False, server=server), Route(self.respond), stack.enter_context(tempfile.TemporaryDirectory())
        lines = ["database = " + db.url, "drain = 4s" * (mode == "drain"), hook.ENDPOINT, *("forward = " + name for name in cells)]
        for name, (_, count) in cells.items():
            lines += ["[forward %s]" % name, "url = %s/%s" % (route.url, name), "concurrency = 1", "timeout = 300ms",
                      "event_type = good", "event_type = " + BAD_TYPES[count]]
        conf = pathlib.Path(directory, "conf")
        conf.touch(0o600)
        conf.write_text("\n".join(lines) + "\n")
        self.env = hook.environment(HOOKONCE_CONF=str(conf), TMPDIR=directory)
        self.command("migrate")
        db.sql(BAD_EVENTS)
        for name in cells:
            self.command("forward", name, "--since", "1h", "--yes")

    def command(self, *args: str) -> None:
        subprocess.run([self.build + "/hookonce", *args], env=self.env, check=True, capture_output=True)

    def start(self, program: str, *args: str, body: bytes = b"") -> None:
        process = self.stack.enter_context(subprocess.Popen([self.build + program, *args], env={**self.env, **(hook.signed(body) if body else {})},
                                                            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.stack.callback(process.terminate)
        process.stdin.write(body)
        process.stdin.close()

    def respond(self, request: Handler) -> int | None:
        name, event = request.path[1:], request.headers["Hookonce-Event-Id"]
        if event in self.posted:
            self.waits[name].setdefault(event, time.monotonic() - self.posted[event])
            return 200
        return request.rfile.read() or None if self.cells[name][0] == "hanging" else int(self.cells[name][0])

    def play(self, seconds: int) -> None:
        began = next_cron = next_event = time.monotonic()
        chance = random.Random(1)
        if self.mode == "daemon":
            self.start("/hookonce", "dispatch")
        while (now := time.monotonic()) < began + seconds or any(len(waits) < len(self.posted) for waits in self.waits.values()):
            if now > began + seconds + hook.PATIENCE:
                sys.exit("%s has not sent every healthy event" % self.build)
            if now >= next_cron and self.mode != "daemon":
                next_cron += CRON_SECONDS
                self.start("/hookonce", "worker", "--drain", "--max-time", "4s")
            if next_event <= now < began + seconds:
                next_event += chance.uniform(1, 3)
                event = "evt_%d" % len(self.posted)
                self.posted[event] = now
                self.start("/hookonce.fcgi", body=hook.event(event, "good", {"id": event}))
            time.sleep(0.02)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", help="another release's build directory")
    parser.add_argument("--mode", choices=("daemon", "cron", "drain"), default="daemon")
    parser.add_argument("--seconds", type=int, default=90)
    parser.add_argument("--bad", type=int, choices=BAD_TYPES, nargs="+", default=BAD_TYPES, help="numbers of events that always fail")
    args = parser.parse_args()
    cells = {"app-%s-%d" % cell: cell for cell in itertools.product(FAILURES, args.bad)}
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, contextlib.ExitStack() as stack:
        os.chmod(directory, 0o755)
        server = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", directory + "/pg"], text=True).strip()
        stack.callback(hook.cluster, "remove", directory + "/pg")
        sites = [Site(stack, server, os.path.abspath(build), args.mode, cells) for build in (hook.BUILD, args.baseline) if build]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda site: site.play(args.seconds), sites))
        for name, cell in cells.items():
            print("%-8s %3d" % cell, *("  %s %6.2f %6.2f" % (label, statistics.mean(site.waits[name].values()), max(site.waits[name].values()))
                                       for label, site in zip(("this build", "baseline"), sites)))


if __name__ == "__main__":
    main()
