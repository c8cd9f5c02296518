"""While two processes of a pool are in quick batches, the others leave waiting requests to them.

The processes' wall clock stands still until a test advances it, so the machine's speed decides nothing. A process is kept
in its batch by a request whose body is not complete yet."""
import contextlib
import fcntl
import glob
import itertools
import os
import pathlib
import signal
import struct
import tempfile
import termios
import time

import hook
import process_tree
import servers
from noting import NOTING, noted


def proc_file(pid, name):
    return pathlib.Path("/proc/%d/%s" % (pid, name)).read_text()


def is_idle(pid):
    return proc_file(pid, "wchan") in ("ep_poll", "do_epoll_wait")


def is_read(connection):
    return struct.unpack("i", fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4))) == (0,)


class Deferring(hook.Case):
    def setUp(self):
        super().setUp()
        self.db.sql(NOTING)
        self.serial, self.now = itertools.count(), int(time.time())
        directory = self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        self.clock = directory + "/clock"
        self.advance_clock()
        library, = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        self.env.update(TMPDIR=directory, LD_PRELOAD=library, FAKETIME_TIMESTAMP_FILE=self.clock, FAKETIME_NO_CACHE="1", TZ="UTC",
                        FAKETIME_DONT_FAKE_MONOTONIC="1", NO_FAKE_STAT="1", ASAN_OPTIONS="verify_asan_link_order=0")
        self.pool = self.responder(3)
        self.first, self.second, self.third = self.running = [process.pid for process in self.pool.processes]
        self.addCleanup(process_tree.send, self.running, signal.SIGCONT)
        for pid in self.running:
            self.serve(pid, self.payment())

    def advance_clock(self):
        self.now += 1
        with open(self.clock + ".new", "w") as f:
            f.write(time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(self.now)))
        os.replace(f.name, self.clock)

    def payment(self, **changes):
        n = next(self.serial)
        return hook.paid("evt_%d" % n, "in_%d" % n, **changes)

    def await_state(self, pid, state):
        hook.wait_for(lambda: servers.stat(pid)[1] == state, what="the process's state " + state)

    @contextlib.contextmanager
    def only(self, pid):
        """Stops the other processes, so that this one must accept."""
        others = set(self.running) - {pid}
        process_tree.send(others, signal.SIGSTOP)
        for other in others:
            self.await_state(other, "T")
        yield
        process_tree.send(others, signal.SIGCONT)

    def send(self, body, complete=True, **variables):
        connection = self.enterContext(self.pool.connect())
        connection.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(body, **variables)) + hook.fcgi_stdin(body) * complete)
        return connection

    def assert_processed(self, connection):
        self.assertAnswer(hook.fcgi_answer(connection), 200, "processed")

    def serve(self, pid, *bodies, **variables):
        """The process finds these requests waiting together, and is idle again afterwards."""
        with self.only(None):
            connections = [self.send(body, **variables) for body in bodies]
            os.kill(pid, signal.SIGCONT)
            for connection in connections:
                self.assert_processed(connection)
                connection.close()
            hook.wait_for(lambda: is_idle(pid), what="the wait for a request")

    def occupy(self, pid):
        """Keeps the process in a batch. Returns a function that lets the batch end."""
        body = self.payment()
        with self.only(pid):
            connection = self.send(body, complete=False)
            hook.wait_for(lambda: is_read(connection), what="the request to be read")
            self.await_state(pid, "S")

        def release():
            connection.sendall(hook.fcgi_stdin(body))
            self.assert_processed(connection)
            connection.close()
        return release

    def occupy_two(self):
        return self.occupy(self.first), self.occupy(self.second)

    def send_deferred(self):
        """Returns the connection of a request that the third process has seen several times, and has left alone."""
        connection, before = self.send(self.payment()), process_tree.sleeps(self.third)
        hook.wait_for(lambda: is_read(connection) or process_tree.sleeps(self.third) > before + 10, what="the third process to look")
        self.assertFalse(is_read(connection))
        return connection

    def assert_accepts(self, releases, pool=None):
        """A request is served while the occupied processes still wait for their bodies, which they do for ten seconds.
        If it had waited until one of them gave up, that one's release would fail."""
        self.assertAnswer((pool or self.pool).deliver(self.payment()), 200, "processed")
        for release in releases:
            release()

    def test_requests_wait_for_a_batch(self):
        """Also in the sandbox."""
        release, _ = self.occupy_two()
        waiting = [self.send_deferred() for _ in range(3)]
        if not hook.SANITIZED:
            self.assertIn("Seccomp:\t2", proc_file(self.third, "status"))
        with self.only(self.first):
            release()
            for connection in waiting:
                self.assert_processed(connection)

    def test_connections_whose_requests_are_still_to_come(self):
        """Apache connects, and only then sends the request."""
        for pid in self.first, self.second:
            with self.only(pid):
                connection = self.enterContext(self.pool.connect())
                connection.sendall(hook.fcgi_begin())
                hook.wait_for(lambda: is_read(connection), what="the connection to be accepted")
        self.send_deferred()

    def test_low_rate(self):
        """Neither a finished batch nor a single running one delays a request."""
        self.serve(self.second, self.payment())
        release = self.occupy(self.first)
        with self.only(self.third):
            self.assert_processed(self.send(self.payment()))
        release()

    def test_hung_processes(self):
        """A process that waits for a hung site looks the same to the others."""
        releases = self.occupy_two()
        waiting = self.send_deferred()
        self.advance_clock()
        self.assert_processed(waiting)
        self.assert_accepts(releases)

    def test_killed_processes(self):
        self.occupy_two()
        waiting = self.send_deferred()
        process_tree.send([self.first, self.second], signal.SIGKILL)
        self.advance_clock()
        self.assert_processed(waiting)

    def test_stop_while_deferring(self):
        self.occupy_two()
        self.send_deferred()
        os.kill(self.third, signal.SIGTERM)
        self.assertEqual(self.pool.processes[2].wait(hook.PATIENCE), 0)

    def test_slow_database(self):
        """A process whose last batch was slow does not expect the next one to be quick."""
        release = self.occupy(self.first)
        self.advance_clock()
        release()
        self.assert_accepts(self.occupy_two())

    def test_another_socket(self):
        self.assert_accepts(self.occupy_two(), self.responder())

    def check_separate_work(self):
        """All processes accept, until the pool has had no such work for a second."""
        self.assert_accepts(self.occupy_two())
        for pid in self.running:
            self.serve(pid, self.payment())
        self.advance_clock()
        self.occupy_two()
        self.send_deferred()

    def test_slow_handler(self):
        self.serve(self.third, noted("slow", sleeps=0.2))
        self.advance_clock()
        self.serve(self.third, noted("next"))
        self.check_separate_work()

    def test_handler_in_a_batch(self):
        """Even a quick handler that shares a transaction runs once for each event. It is batched after it has been quick for a while."""
        self.serve(self.third, *(noted("w%d" % n, "shared") for n in range(16)))
        self.advance_clock()
        self.serve(self.third, noted("a", "shared"), noted("b", "shared"))
        self.check_separate_work()

    def test_statements_of_their_own(self):
        self.db.sql("CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';"
                    "CREATE TRIGGER nothing AFTER INSERT ON ledger_entries FOR EACH ROW EXECUTE FUNCTION nothing()")
        self.serve(self.third, self.payment(), self.payment())
        self.advance_clock()
        self.serve(self.third, self.payment(), self.payment())
        self.check_separate_work()

    def test_large_request(self):
        self.serve(self.third, self.payment(memo="x" * 70000))
        self.check_separate_work()

    def test_several_sites(self):
        other = hook.Database()
        self.addCleanup(other.close)
        self.serve(self.third, self.payment(), DATABASE_URL=other.url, STRIPE_WEBHOOK_SECRET=hook.SECRET)
        self.check_separate_work()
