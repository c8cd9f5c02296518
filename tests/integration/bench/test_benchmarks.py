"""Every script of tests/bench runs once on a tiny input, so that the published figures can be measured again.
No row depends on a figure's value: a script that judges its times gets a limit that it cannot miss."""
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from typing import Callable, NamedTuple

import hook
import private_server

BENCH = pathlib.Path(hook.TESTS, "bench")
MODULES = {"deployment.py", "failures.py", "sink_receiver.py"}  # which the scripts import
HANG_SECONDS = 4 * hook.PATIENCE  # the first script that needs the archive compiles it
NUMBER = r"-?\d+(?:\.\d+)?"


def root() -> None:
    if os.getuid() != 0:
        raise unittest.SkipTest("needs root")


def namespaces() -> None:
    if not private_server.is_possible():
        raise unittest.SkipTest("needs the right to mount")


class Row(NamedTuple):
    """command: for the shell, in tests/bench. $SCRATCH is an empty directory. needs skips the test if something is missing.
    figures: the starts of lines that it must print, as regular expressions. # stands for a number, and a space for any spaces."""
    command: str
    figures: list[str]
    needs: Callable[[], None] = lambda: None


ROWS = {
    "apache.py": Row("$PYTHON apache.py --rounds 1 --events 8 --connections 2",
                     ["proxy-fcgi 2 # #", "archive 2 # #", "php-fcgid 2 # #", "login 2 # #"], root),
    "application.py": Row('$PYTHON application.py --rounds 1 --events 16 --warm-up 16 --idle-events 1 --baseline "$BUILD"',
                          ["hookonce-1 # #", "dbos # #", "The rate of hookonce-1 is # times that of its baseline"]),
    "backlog.py": Row("$PYTHON backlog.py --rounds 1 --sizes 100", ["overview, 100 unsent: ms #"]),
    "bad_events.py": Row("$PYTHON bad_events.py --seconds 1 --bad 1", ["hanging 1 this build # #"]),
    "bench.py": Row(r"$PYTHON bench.py --reps 1 --seconds 0.01 --grow 0,0.0001 --only '^\D+( 1| 4)?$|M$' --output $SCRATCH",
                    ["web 4 # /s", "round trips # /s", "worker with 0.0001 million receipts, beside an empty table #"], root),
    "cgi.py": Row("$PYTHON cgi.py --rounds 1", ["TLS and a forward, one CA hookonce # # #", "Unix socket php-cgi # # #"]),
    "cgi_forward.py": Row("$PYTHON cgi_forward.py --forwards 1 --pause 0", ["Statements, median [1-9]", "The same behind PgBouncer #"]),
    "cluster_cost.py": Row("$PYTHON cluster_cost.py --events 10 --rounds 1 --sites 2", ["Per payment .* sites: 2", " leader, CPU ms #"]),
    "commands.py": Row("$PYTHON commands.py --events 1000 --rounds 1", ["alerts run # #", "erase --yes .* # #"]),
    "costs.py": Row("$PYTHON costs.py --body-bytes 10000 --invoices 10", ["empty objects # times", "erase --yes cus_erased # s"]),
    "dashboard.py": Row("$PYTHON dashboard.py --receipts 2000 --rounds 1 --exports --limit inf", ["/events # #", "export --search cus_7 # #"]),
    "disk.py": Row("$PYTHON disk.py --events 20", ["With its payload, kB #", "After purge, kB #"]),
    "forward_burst.py": Row("$PYTHON forward_burst.py --events 4 --together", ["slow-route 4 # #", "kills 20 #", "beside-backlog 3 #"]),
    "forwards.py": Row("$PYTHON forwards.py --rounds 1 --events 10", ["turns this build #/s", "tenants this build #/s"]),
    "front.py": Row("ROUNDS=1 $PYTEST front.py", ["fastcgi_front median # ms", "started_by_front median # ms"], namespaces),
    "graph_batch.py": Row("ELEMENTS=8 $PYTEST graph_batch.py", [" 8 elements, 10 tokens, # MB, duplicate: # ms"]),
    "hosting_burst.py": Row("$PYTHON hosting_burst.py --events 2 --senders 2 --distances 1",
                            ["Round trips .*: #", " 1 ms 1000 ms the archive # #", " 1 ms 50 ms receiver.php # #"], root),
    "idle.py": Row("$PYTHON idle.py --settle 1 --seconds 1", ["Statements an hour #", "Delay of the next forward, ms #"]),
    "idle_sites.py": Row("$PYTHON idle_sites.py --sites 2 --owners 2 --settle 1 --seconds 1 --target inf",
                         ["worker: # % of a core", "migrate: # s, exit code 0"], root),
    "instructions.py": Row("$PYTHON instructions.py --only 'payment 4|storm'", ["payment 4: [1-9]", "storm of duplicates 16: [1-9]"]),
    "large_messages.py": Row("DIVISOR=128 $PYTEST large_messages.py", ["json, 81920 bytes: # s", "0.5 MB: status 200; CPU in ms per MB: responder #"]),
    "lists.py": Row("$PYTHON lists.py 2", ["no handler # s, 2 stored", "handler of 0.5 s # s, 2 stored"]),
    "lists_and_cgi.py": Row('$PYTHON lists_and_cgi.py --baseline "$BUILD" --requests 1 --elements 2', ["CGI, duplicates #/s", "lists, forwarded #/s"]),
    "outbox.py": Row("$PYTHON outbox.py --rounds 1 --sizes 10 --messages 50 --events 5 --outage 1 --timeout 1s",
                     ["50 in 50 aggregates, alone #/s", "10 pending #/s", " 50 ms receiver, failure mixed # healthy/s", "receiver down .*: # requests"]),
    "planning.py": Row("$PYTHON planning.py", ["Payment, other schema #", "Forward, new session: receive statement #"]),
    "preset_costs.py": Row("$PYTHON preset_costs.py --rounds 1 --events 32 --stored 100", ["hookonce +on +plain .*#", "hookonce +off +public-key .*#"]),
    "restore.py": Row('$PYTHON commands.py --events 1000 --shell "$PYTHON restore.py"', [" # s hookonce backup restore", " # s hookonce backup resume"], namespaces),
    "sites.py": Row("$PYTHON sites.py --sites 4 --hung 2 --reps 1 --deliveries 8 --seconds 0.5 --thin-seconds 0.2",
                    ["cost schemas 8 first # ms", "thin databases 4 first # ms", "paused 2 spool healthy: median # ms"], root),
    "tenants.py": Row("$PYTHON tenants.py --tenants 3 --deliveries 40 --rounds 1 --target inf", ["handler, 32 at a time 1 tenant # ms, 3 tenants # ms"]),
    "upgrade.py": Row('$PYTHON upgrade.py --backlog 100 --history 10', [" 100 unsent, 10 finished: locks held for # s"]),
    "worker.py": Row("$PYTHON worker.py --rounds 1 --events 100 --warm-up 1", ["built-in 4 # #", "pg-boss 4 # #", "graphile-worker 4 # #"]),
    "workloads.py": Row("$PYTHON workloads.py --reps 1 --seconds 0.01 --only ' 4 0ms|mix 32 2ms|tenants|worker'",
                        ["repeat 4 0ms #/s", "mix 32 2ms #/s", "tenants 64 0ms #/s", "worker 16 0ms #/s"], root),
}


def run(command: str, **variables: str) -> subprocess.CompletedProcess:
    """A script that hangs is interrupted instead of killed, so that it stops its servers."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "TEST_"))}
    env.update(variables, PYTHON=sys.executable, PYTEST=shlex.join([sys.executable, "-m", "pytest", "-qs"]), BUILD=hook.BUILD)
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:  # a server that is left would keep a pipe open
        with subprocess.Popen(command, shell=True, cwd=BENCH, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=err, process_group=0) as shell:
            try:
                shell.wait(HANG_SECONDS)
            finally:
                if shell.poll() is None:
                    os.killpg(shell.pid, signal.SIGINT)
        out.seek(0)
        err.seek(0)
        return subprocess.CompletedProcess(command, shell.returncode, out.read(), err.read())


@hook.slow
class Table(unittest.TestCase):
    def test_every_script_has_a_row(self):
        self.assertEqual({path.name for path in BENCH.glob("*.py")} - MODULES - set(ROWS), set())


@hook.slow
@unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
class Scripts(unittest.TestCase):
    """Has a test for each row, such as test_cgi_forward."""

    @classmethod
    def setUpClass(cls):
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "bench-programs"], check=True,
                       env={**os.environ, "MAKEFLAGS": ""})
        # The scripts copy this cluster, because initdb takes longer than most of their work.
        cache = cls.enterClassContext(tempfile.TemporaryDirectory())
        os.chmod(cache, 0o755)
        hook.cluster("empty", cache + "/empty")
        cls.variables = {"EMPTY_CLUSTER": cache + "/empty", "TEST_INITDB_CACHE": cache}

    def check(self, row: Row) -> None:
        row.needs()
        with tempfile.TemporaryDirectory() as scratch:
            script = run(row.command, SCRATCH=scratch, **self.variables)
        print(script.stdout, script.stderr, sep="\n")
        self.assertEqual(script.returncode, 0, row.command)
        for line in row.figures:
            pattern = line.replace(" ", " +").replace("#", NUMBER)
            self.assertRegex(script.stdout, re.compile(r"^\.?" + pattern, re.M))  # pytest prints a dot after each test


for _name, _row in ROWS.items():
    setattr(Scripts, "test_" + _name.removesuffix(".py"), lambda self, row=_row: self.check(row))
