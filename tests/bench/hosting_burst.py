"""A billing run on shared hosting, without cron: the archive as plain CGI under Apache, beside receiver.php under PHP-FPM.
Needs root.
    [B=BUILD] python3 tests/bench/hosting_burst.py [--events N] [--senders N] [--connections N] [--distances MS...] [--baseline BUILD]

The database is 20 or 80 ms away, over TLS with SCRAM. The application takes 50 ms or a second for each event: as the
route of the archive's forward, or as a pause in receiver.php. The bursts arrive one after another, but those with
the slow route go on being forwarded meanwhile, which costs little CPU time.
A run fails if an event is left waiting or is sent twice, or if several processes outlast drain.
The round trips of a single event are counted first. --baseline applies only to those.
"""
import asyncio
import concurrent.futures
import contextlib
import glob
import os
import pathlib
import shutil
import statistics
import subprocess
import time
from typing import NamedTuple

import deployment
import hook
import servers
from apache import FPM_CONF, PHP_ROUTE
from bench import HERE, sh
from cgi import Tls
from deployment import archive
from sink_receiver import Receiver, event_loop

DISTANCES_MS, SLOW_SECONDS, QUICK_SECONDS = (80, 20), 1.0, 0.05
# The archive's drain is 20 s. A process may wait so long for its slot, work so long, and finish its last attempt.
LAST_REGULAR_END_SECONDS = 2 * 20 + 5
SINGLE_EVENTS = 5


class Link:
    """A TCP port that is so far from the server. Counts a round trip for each connection, and for each request that is answered."""

    def __init__(self, server_port: int, ms: int) -> None:
        self.server_port, self.seconds, self.trips = server_port, ms / 1000, 0
        self.tasks: set[asyncio.Task] = set()  # the loop keeps only weak references
        listening = asyncio.start_server(self.serve, "127.0.0.1", 0, backlog=1024)
        self.port = asyncio.run_coroutine_threadsafe(listening, event_loop()).result().sockets[0].getsockname()[1]

    async def serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        def send(data: bytes) -> None:
            nonlocal asked
            asked = True
            to_server.write(data)

        async def pass_requests() -> None:
            while data := await from_client.read(1 << 16):
                event_loop().call_later(self.seconds, send, data)

        async def pass_responses() -> None:
            nonlocal asked
            while data := await from_server.read(1 << 16):
                self.trips, asked = self.trips + asked, False
                to_client.write(data)

        self.tasks.add(asyncio.current_task())
        self.trips, asked = self.trips + 1, False
        await asyncio.sleep(self.seconds)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self.server_port)
        directions = [asyncio.create_task(direction()) for direction in (pass_requests, pass_responses)]
        await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)
        await asyncio.sleep(self.seconds)
        to_server.close()
        to_client.close()
        await asyncio.gather(*directions, return_exceptions=True)


class Host(NamedTuple):
    stack: contextlib.ExitStack
    tls: Tls
    server: deployment.Server
    connections: int

    def account(self, build: str, ms: int) -> tuple[hook.Database, Link, str]:
        """Returns a database with a role of its own, the link to it, and the role's connection string through that link."""
        db, link = hook.Database(migrate=False, server=self.server.url), Link(self.server.port, ms)
        db.sql("CREATE ROLE {0} LOGIN PASSWORD 'secret' CONNECTION LIMIT {1}; ALTER DATABASE {0} OWNER TO {0}".format(db.name, self.connections))
        url = "host=127.0.0.1 user={0} dbname={0} password=secret sslmode=verify-full sslrootcert={1}/one port=".format(db.name, self.tls.dir)
        sh(build + "/hookonce", "migrate", "--database", url + str(self.server.port))
        return db, link, url + str(link.port)

    def apache(self, conf: str, **options: object) -> servers.Instance:
        web = servers.Instance("apache", conf, **options)
        self.stack.callback(web.stop)
        return web


class Result(NamedTuple):
    """Seconds since the first request."""
    last_response: float
    last_effect: float
    one_process: float | None = None  # since when at most one is left
    spooled: int | None = None


class Archive:
    def __init__(self, host: Host, build: str, ms: int, route_seconds: float) -> None:
        self.db, self.link, url = host.account(build, ms)
        self.web, self.route = host.apache("apache-cgid.conf"), Receiver(route_seconds)
        self.home = pathlib.Path(self.web.path("/home/me"))
        shutil.chown(self.home, "www-data")
        shutil.copy(build + "/hookonce.fcgi", self.web.path("/usr/local/lib/hookonce"))
        conf = "log = ~/log\n" + deployment.archive_conf(url, deployment.url_of(self.route))
        self.web.write("/etc/hookonce.conf", conf.replace("~/", "%s/" % self.home), 0o640, "www-data")
        self.web.start()

    def round_trips(self) -> int:
        """Of one event with its forward. The median leaves out the first event, which does the upkeep."""
        counts = []
        for n in range(SINGLE_EVENTS):
            before = self.link.trips
            deployment.send_load(self.web.port, 1, 1)
            hook.wait_for(lambda: len(self.route.deliveries) > n and not self.web.responders(), 30, "the forward")
            counts.append(self.link.trips - before)
        return statistics.median_low(counts)

    def receive(self, events: int, senders: int) -> None:
        self.events, self.began = events, time.monotonic()
        deployment.send_load(self.web.port, events, senders)
        self.responded = time.monotonic()

    def finish(self) -> Result:
        several = self.responded
        while processes := self.web.responders():
            if len(processes) > 1:
                several = time.monotonic()
            time.sleep(0.5)
        received = {event_id for event_id, _ in self.route.deliveries}
        assert len(received) == self.events, "%d events wait for cron" % (self.events - len(received))
        assert self.route.requests == self.events, "%d events were sent twice" % (self.route.requests - self.events)
        assert self.db.count("hookonce_forwards", "state = 'processed'") == self.events, "a forward would be sent again"
        assert several - self.responded < LAST_REGULAR_END_SECONDS, "several processes outlasted drain"
        return Result(self.responded - self.began, self.route.deliveries[-1][1] - self.began, several - self.began,
                      (self.home / "log").read_text().count("outcome=spooled"))


def run_php(host: Host, ms: int, route_seconds: float, events: int, senders: int) -> Result:
    """Each sender has a process, which connects for each request. An effect is committed before its response."""
    db, _, url = host._replace(connections=-1).account(archive(hook.BUILD), ms)
    web = host.apache("apache-proxy-fcgi.conf", edit=lambda text: text.partition("# --- hookonce")[0] + PHP_ROUTE)
    script = pathlib.Path(HERE, "receiver.php").read_text()
    web.write("/var/www/html/receiver.php", script.replace("$db = new PDO", "usleep(%d);\n$db = new PDO" % (route_seconds * 1e6)))
    conf = web.write("/etc/fpm.conf", FPM_CONF.format(dir=web.dir, database=url, secret=hook.SECRET, persistent=False)
                     .replace("max_children = 8", "max_children = %d" % senders))
    with contextlib.ExitStack() as stack:
        deployment.start(stack, [max(glob.glob("/usr/sbin/php-fpm*")), "--nodaemonize", "--fpm-config", conf])
        hook.wait_for_socket(web.path("/run/fpm.sock"), hook.PATIENCE)
        web.start()
        seconds = deployment.send_load(web.port, events, senders)["seconds"]
    assert db.count("ledger_entries") == events
    return Result(seconds, seconds)


def run_bursts(host: Host, events: int, senders: int, distances_ms: list[int]) -> dict[tuple[int, float, str], Result]:
    results, watched = {}, {}
    with concurrent.futures.ThreadPoolExecutor() as watchers:
        for route_seconds in SLOW_SECONDS, QUICK_SECONDS:
            for ms in distances_ms:
                site = Archive(host, archive(hook.BUILD), ms, route_seconds)
                site.receive(events, senders)
                watched[ms, route_seconds, "the archive"] = watcher = watchers.submit(site.finish)
                if route_seconds == QUICK_SECONDS:
                    watcher.result()
        for ms, route_seconds, _ in watched:
            results[ms, route_seconds, "receiver.php"] = run_php(host, ms, route_seconds, events, senders)
    return {**{case: watcher.result() for case, watcher in watched.items()}, **results}


def report(results: dict[tuple[int, float, str], Result]) -> None:
    print("Seconds from the first request. No event was left waiting or sent twice.")
    print("database  application  receiver      last response  last effect  one process left  spooled")
    for (ms, route_seconds, receiver), result in sorted(results.items()):
        ours = "" if result.spooled is None else "%18.0f%9d" % result[2:]
        print("%5d ms %9d ms  %-12s %14.1f %12.1f%s" % (ms, 1000 * route_seconds, receiver, *result[:2], ours))


def main() -> None:
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--events", type=deployment.at_least(1), default=200)
    parser.add_argument("--senders", type=deployment.at_least(1), default=20, help="requests at a time")
    parser.add_argument("--connections", type=deployment.at_least(1), default=25, help="the limit of the archive's role")
    parser.add_argument("--distances", type=deployment.at_least(1), nargs="+", default=DISTANCES_MS, help="round trips to the database, in ms")
    args = parser.parse_args()
    if os.getuid() != 0:
        parser.error("only root can start the shipped configurations")
    subprocess.run([hook.TESTS + "/packages.sh", "apache2", "php-fpm", "php-pgsql"], check=True)
    with deployment.cleanup_stack() as stack:
        tls = Tls(stack)
        host = Host(stack, tls, deployment.Server(stack, "autovacuum = off", *tls.settings, tcp=True), args.connections)
        for name, build in deployment.builds(args).items():
            trips = Archive(host, archive(build), min(DISTANCES_MS), QUICK_SECONDS).round_trips()
            print("Round trips of a single event and its forward, %s: %d" % (name, trips), flush=True)
        report(run_bursts(host, args.events, args.senders, args.distances))


if __name__ == "__main__":
    main()
