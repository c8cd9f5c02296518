"""With the key drain, one background process goes on for as long as it makes progress, so that a burst does not wait for cron."""
import concurrent.futures
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import time

import hook
import process_tree
import receiver
import servers
import worker_case
from simulated_time import Clock


def event(n: int) -> bytes:
    return hook.event("evt_%d" % n, "customer.updated", {"id": "cus_%d" % n})


class Site(hook.Case):
    """A site without cron, whose role may have only so many connections as a test allows. It is served by plain CGI."""

    def setUp(self) -> None:
        super().setUp()
        self.dir = pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.env["TMPDIR"] = str(self.dir)
        self.route = receiver.Route()
        self.addCleanup(self.route.close)
        environment, self.user = self.role()
        self.url = environment["DATABASE_URL"]
        self.grant(self.user)
        self.addCleanup(self.kill_background)

    def configure(self, drain: str, *keys: str) -> None:
        self.write_conf("drain = " + drain, "spool = %s/spool" % self.dir, hook.ENDPOINT, "forward = %s/hook" % self.route.url,
                        "concurrency = 1", *keys, database=self.url)

    def post(self, body: bytes, **options: object) -> hook.Answer:
        """Ends the program after its response, as a web server does."""
        with subprocess.Popen([hook.FCGI], env={**self.env, **hook.signed(body)}, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, **options) as program:
            program.stdin.write(body)
            program.stdin.close()
            answer = hook.Answer(program.stdout.read())
            program.terminate()
        return answer

    def burst(self, count: int) -> list[str]:
        """Returns the outcomes."""
        with concurrent.futures.ThreadPoolExecutor(4) as senders:
            return [answer.word for answer in senders.map(self.post, map(event, range(count)))]

    def background(self) -> list[int]:
        """The lock files are in this test's directory, and a process has one open while it works or waits."""
        def has_slot(pid: int) -> bool:
            try:
                return any(process_tree.link(pid, "fd/" + fd).startswith("%s/hookonce-%d/drain-" % (self.dir, os.getuid()))
                           for fd in os.listdir("/proc/%d/fd" % pid))
            except OSError:
                return False
        return [pid for pid in process_tree.processes() if process_tree.link(pid, "exe").endswith("/hookonce.fcgi") and has_slot(pid)]

    def kill_background(self) -> None:
        process_tree.send(self.background(), signal.SIGKILL)

    def in_overtime(self) -> bool:
        return any(self.dir.glob("hookonce-*/drain-*.4"))

    def limit_connections(self, count: int) -> None:
        self.db.sql("ALTER ROLE %s CONNECTION LIMIT %d" % (self.user, count))

    def received(self) -> list[str]:
        return [request.headers["Hookonce-Event-Id"] for request in self.route.requests]

    def assertSentOnce(self, count: int) -> None:
        hook.wait_for(lambda: self.db.count("hookonce_forwards", "state = 'processed'") == count, 30, "all forwards")
        self.assertCountEqual(self.received(), ["evt_%d" % n for n in range(count)])
        hook.wait_for(lambda: not self.background(), 20, "the last process to end")


@hook.looks_inside
class Cgi(Site):
    def test_one_process_sends_the_backlog(self) -> None:
        """The route is slow until all other processes have ended."""
        arrived, alone = threading.Event(), threading.Event()
        self.addCleanup(arrived.set)
        self.route.answer = lambda request: [arrived.wait(), alone.wait(0.5), 200][2]
        self.configure("1s", "timeout = 60s")
        self.assertEqual(self.burst(24), ["accepted"] * 24)
        arrived.set()
        hook.wait_for(lambda: self.in_overtime() and len(self.background()) == 1, 20, "one process to remain")
        self.assertLess(len(self.route.requests), 24)
        alone.set()
        self.assertSentOnce(24)

    def test_the_spool_outlasts_a_lack_of_connections(self) -> None:
        self.configure("20s")
        self.limit_connections(0)
        self.assertEqual(self.burst(3), ["spooled"] * 3)
        hook.wait_for(self.in_overtime)
        self.limit_connections(-1)
        self.assertSentOnce(3)

    def test_a_database_that_stays_down_ends_it(self) -> None:
        self.configure("1s")
        self.limit_connections(0)
        self.assertEqual(self.burst(1), ["spooled"])
        hook.wait_for(lambda: self.in_overtime() and not self.background(), 5)


@hook.looks_inside
class FastCgi(Cgi):
    def post(self, body: bytes) -> hook.Answer:
        with self.lock:
            self.via = self.via or self.responder(2)
        return self.via.deliver(body)

    lock = threading.Lock()

    def test_a_drainer_waits_for_a_connection(self) -> None:
        self.configure("20s")
        self.via = self.responder()
        self.limit_connections(1)
        self.assertEqual(self.burst(1), ["accepted"])
        hook.wait_for(self.in_overtime)
        self.limit_connections(-1)
        self.assertSentOnce(1)

    def test_a_replay_after_a_long_outage_starts_a_drain(self) -> None:
        self.test_a_database_that_stays_down_ends_it()
        self.limit_connections(-1)
        self.assertSentOnce(1)

    def test_a_backlog_does_not_keep_the_drainer_from_another_site(self) -> None:
        other, db = receiver.Route(), hook.Database()
        self.addCleanup(other.close)
        self.addCleanup(db.close)
        self.write_conf("drain = 1s", hook.ENDPOINT, "forward = %s/hook" % other.url, database=db.url)
        other_conf = shutil.copy(self.conf, self.dir)
        self.configure("1s")
        self.route.answer = lambda request: time.sleep(0.5) or 200
        self.via = self.responder(HOOKONCE_CONNECTIONS="1")
        self.burst(30)
        hook.wait_for(self.in_overtime)
        self.deliver(event(0), "accepted", HOOKONCE_CONF=other_conf)
        hook.wait_for(lambda: other.requests, 30)
        self.assertLess(len(self.route.requests), 30)


@hook.slow
class Php(Cgi):
    def post(self, body: bytes) -> hook.Answer:
        return servers.plain(hook.deliver(self.port, body, path="/hookonce.php" + hook.PATH))

    def setUp(self) -> None:
        super().setUp()
        for source, directory in (hook.FCGI, "bin"), (servers.CONF + "/hookonce.php", "public"):
            (self.dir / directory).mkdir()
            shutil.copy(source, self.dir / directory)
        (self.dir / "first.php").write_text("<?php $_SERVER['HOOKONCE_CONF'] = '%s'; $_SERVER['TMPDIR'] = '%s';" % (self.conf, self.dir))
        self.port = hook.free_port()
        php = self.enterContext(subprocess.Popen(["php", "-d", "auto_prepend_file=%s/first.php" % self.dir, "-S", "127.0.0.1:%d" % self.port,
                                                  "-t", self.dir / "public"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(php.terminate)
        hook.wait_for(lambda: hook.listens(self.port), what="PHP")


@hook.looks_inside
class Rule(Site):
    """What counts as progress is the same behind every server."""

    def store(self, count: int, *keys: str) -> None:
        """Leaves a backlog whose last event starts the only drain."""
        self.configure("off", *keys)
        self.burst(count - 1)
        self.configure("1s", *keys)
        self.post(event(count - 1))

    def test_pending_handlers(self) -> None:
        self.assertHandlersRun()

    def test_without_a_spool(self) -> None:
        self.assertHandlersRun("spool = off")

    def assertHandlersRun(self, *keys: str) -> None:
        self.write_conf("drain = 1s", "healthz = on", *keys, hook.ENDPOINT)
        worker_case.fail_with(self.db, "PERFORM pg_sleep(0.3)")
        worker_case.add_receipts(self.db, 8)
        hook.cgi(self.env, hook.variables(method="GET", path="/healthz"))
        self.assertEqual(worker_case.processed(self.db), 8)

    def test_it_keeps_no_descriptor_of_its_caller(self) -> None:
        """PHP passes on its sockets, and a client would wait for the end of its connection."""
        self.configure("60s")
        self.limit_connections(0)
        read_end, write_end = os.pipe()
        self.post(event(0), pass_fds=[write_end])
        os.close(write_end)
        with open(read_end) as pipe:
            self.assertEqual(pipe.read(), "")
        self.assertTrue(self.background())

    def test_a_low_rate(self) -> None:
        self.store(4, "rate = 2/s")
        self.assertSentOnce(4)

    def test_a_spool_that_takes_several_periods(self) -> None:
        """Its files are older than a period."""
        self.configure("off")
        self.limit_connections(0)
        self.assertEqual(self.burst(10), ["spooled"] * 10)
        for file in (self.dir / "spool").rglob("*"):
            os.utime(file, (time.time() - 600,) * 2)
        self.db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.5); RETURN NEW; END $$;"
                    "CREATE TRIGGER slow BEFORE INSERT ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION slow()")
        self.limit_connections(-1)
        self.configure("1s")
        self.post(event(10))
        self.assertSentOnce(11)

    def test_failing_first_attempts_end_it_after_a_minute(self) -> None:
        clock = Clock(str(self.dir))
        self.env.update(clock.env)
        self.route.answer = lambda request: time.sleep(0.5) or 500
        self.hold_retries()  # first retries would fill a period, which is no progress
        self.store(24, "timeout = 10m")
        hook.wait_for(lambda: len(set(self.received())) >= 5, 20, "attempts after the first period")
        clock.advance(60)
        hook.wait_for(lambda: not self.background(), 20)
        self.assertLess(len(set(self.received())), 24)

    def test_a_changed_configuration_ends_it(self) -> None:
        self.route.answer = lambda request: time.sleep(0.5) or 200
        self.store(24)
        hook.wait_for(self.in_overtime)
        self.configure("off")
        hook.wait_for(lambda: not self.background(), 20)
        self.assertLess(len(self.route.requests), 24)

    @hook.slow
    def test_a_host_that_kills_it(self) -> None:
        """The route goes on with a forward whose process is killed. Two runs of cron send the rest, and none overlaps another."""
        def respond(request: receiver.Handler) -> int:
            began = time.monotonic()
            time.sleep(0.5)
            calls.append((began, time.monotonic()))
            return 200

        calls: list[tuple[float, float]] = []
        self.route.answer = respond
        self.store(16, "timeout = 3s")
        hook.wait_for(self.in_overtime)
        sent = len(self.route.requests)
        hook.wait_for(lambda: len(self.route.requests) > sent)
        self.kill_background()
        self.post(event(16))
        hook.wait_for(self.background)
        self.kill_background()
        for _ in range(2):
            self.drain_queue("--max-time", "2s", "--extend")
        self.assertEqual(self.db.count("hookonce_forwards", "state = 'processed'"), 17)
        self.assertEqual(len(set(self.received())), 17)
        calls.sort()
        self.assertEqual([(first, second) for first, second in zip(calls, calls[1:]) if second[0] < first[1]], [])
