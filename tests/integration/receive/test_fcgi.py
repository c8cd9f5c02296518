"""FastCGI on a bare socket: signals, silent and broken peers, many requests in one process."""
import fcntl
import itertools
import os
import random
import resource
import signal
import socket
import subprocess
import tempfile
import termios
import threading
import time
import unittest

import hook
import servers
from worker_case import WAITING

EVENT = hook.paid("evt_1")
BODY_SECONDS = 10  # HTTP_BODY_SECONDS
SITES_MAX = 8


def slow_invoices(db, seconds):
    db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
           " PERFORM pg_sleep(%s); RETURN NEW; END $$;"
           "CREATE TRIGGER slow BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION slow()" % seconds)


def wait_until_read(s):
    hook.wait_for(lambda: fcntl.ioctl(s, termios.TIOCOUTQ, bytes(4)) == bytes(4), what="the responder to read")


class Requests(hook.Case):
    def test_the_socket_becomes_blocking(self):
        """systemd makes it so when it starts another responder. No request may then wait for the next one."""
        r = self.responder()
        self.assertAnswer(r.deliver(EVENT), 200, "processed")
        for count in 1, 3:
            r.listener.setblocking(True)
            self.assertEqual([answer.word for answer in r.answers([(hook.signed(EVENT), EVENT)] * count)], ["duplicate"] * count)

    def test_many_answers(self):
        """Each kind of answer from one process, one after the other."""
        r = self.responder()
        for body, v, status, word in (
                (EVENT, hook.signed(EVENT), 200, "processed"), (EVENT, hook.signed(EVENT), 200, "duplicate"),
                (EVENT, hook.signed(EVENT, method="GET"), 405, "method_not_allowed"),
                (EVENT, hook.signed(EVENT, CONTENT_LENGTH="9x"), 400, "length_malformed"),
                (EVENT, hook.signed(EVENT, CONTENT_LENGTH=str(len(EVENT) + 1)), 400, "body_short"),
                (EVENT, hook.signed(EVENT, CONTENT_LENGTH=str(len(EVENT) - 1)), 400, "body_long"),
                (EVENT, hook.signed(EVENT, CONTENT_LENGTH="2000000"), 413, "body_too_large"),
                (EVENT, hook.signed(EVENT, "whsec_other"), 400, "signature_mismatch"),
                (EVENT, hook.signed(EVENT, headers={"Content-Encoding": "gzip"}), 415, "content_encoding"),
                (b"[]", hook.signed(b"[]"), 400, "not_an_object"),
                (EVENT, hook.signed(EVENT, length=False), 200, "duplicate"),
                (b"x" * 1100000, hook.signed(b"x" * 1100000, length=False), 413, "body_too_large")):
            a = r.request(v, body)
            self.assertAnswer(a, status, word)
            self.assertEqual(a.log.count("\n"), 1, a)
        self.assertEqual(self.db.count("webhook_inbox"), 1)
        self.assertEqual(r.stop(), [0])

    def test_nothing_left_of_the_request_before(self):
        """A request without signature and body after a good one gets nothing of its."""
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        a = r.request({"REQUEST_METHOD": "POST", "PATH_INFO": hook.PATH})
        self.assertAnswer(a, 400, "signature_missing")

    def test_large_bodies(self):
        """A body of max_body comes through whole, in records of any size."""
        body = hook.paid("evt_big", note="x" * 1000000)
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(body), body), 200, "processed")
        with r.connect() as s:
            small = hook.paid("evt_small")
            s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(small)))
            for i in range(0, len(small), 7):
                s.sendall(hook.fcgi_record(5, small[i:i + 7]))
            s.sendall(hook.fcgi_record(5, b""))
            self.assertAnswer(hook.fcgi_answer(s), 200, "processed")

    def test_configuration_comes_with_the_request(self):
        """Apache's SetEnv travels with each request; a bad one is answered, not died of."""
        r = hook.Responder(hook.environment())
        self.addCleanup(r.stop)
        a = r.request(hook.signed(EVENT), EVENT)
        self.assertAnswer(a, 500, "not_configured")
        own = {"DATABASE_URL": self.db.url, "STRIPE_WEBHOOK_SECRET": hook.SECRET}
        self.assertAnswer(r.request(hook.signed(EVENT, **own), EVENT), 200, "processed")
        other = hook.Database()
        self.addCleanup(other.close)
        path = os.path.join(r.dir, "conf")
        with open(path, "w") as f:
            os.chmod(path, 0o600)
            f.write("database = %s\n[endpoint e]\npath = %s\nprovider = stripe\nsecret = whsec_e\n"
                    % (other.url, hook.PATH))
        a = r.request(hook.signed(EVENT, "whsec_e", HOOKONCE_CONF=path), EVENT)
        self.assertAnswer(a, 200, "processed")
        self.assertEqual(other.count("webhook_inbox"), 1)
        self.assertEqual(r.stop(), [0])

    @hook.looks_inside
    def test_only_the_socket_is_open(self):
        """FastCGI leaves fd 1 and 2 closed: no log line goes where it does not belong."""
        r = hook.Responder(self.env, wrap=("sh", "-c", 'exec "$0" 1>&- 2>&-'))
        self.addCleanup(r.stop)
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        for fd in "12":
            self.assertEqual(os.readlink("/proc/%d/fd/%s" % (r.pid, fd)), "/dev/null")

    def test_bad_configuration_is_told_once(self):
        """A mistake is told once, not at every request, and mending it is enough."""
        r = hook.Responder(hook.environment())
        self.addCleanup(r.stop)
        logs = "".join(r.request(hook.signed(EVENT), EVENT).log for _ in range(5))
        self.assertEqual(logs.count("hookonce: the environment: no configuration"), 1, logs)


class Sites(hook.Case):
    """Several configurations behind one pool of processes."""

    def conf(self, r, name, db, secret=hook.SECRET):
        """A file for that database; returns the variable that names it."""
        path = os.path.join(r.dir, name)
        with open(path, "w") as f:
            os.chmod(path, 0o600)
            f.write("database = %s\n[endpoint e]\npath = %s\nprovider = stripe\nsecret = %s\n" % (db.url, hook.PATH, secret))
        return {"HOOKONCE_CONF": path}

    def sessions(self, db):
        return set(db.sql("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'hookonce'"))

    def second(self):
        other = hook.Database()
        self.addCleanup(other.close)
        return other

    def test_two_in_turn(self):
        """Two virtual hosts with a file each: each keeps its session, and a third file that is wrong disturbs neither."""
        r, other = hook.Responder(hook.environment()), self.second()
        self.addCleanup(r.stop)
        sites = [(db, self.conf(r, name, db)) for name, db in (("a", self.db), ("b", other))]
        before = None
        for i in range(6):
            body = hook.paid("evt_%d" % i, invoice="in_%d" % i)
            for _, named in sites:
                self.assertAnswer(r.request(hook.signed(body, **named), body), 200, "processed")
            a = r.request(hook.signed(body, HOOKONCE_CONF=r.dir + "/none"), body)
            self.assertAnswer(a, 500, "not_configured")
            self.assertEqual(a.log.count("cannot be read"), 1 + (i == 0), a.log)  # a line of its own once
            now = [self.sessions(db) for db, _ in sites]
            self.assertEqual([len(s) for s in now], [1, 1])
            self.assertIn(before, (None, now), "a session was made anew")
            before = now

    def test_two_environments(self):
        """The same without files: each request's own database and secret count."""
        r, other = hook.Responder(hook.environment()), self.second()
        self.addCleanup(r.stop)
        for i in range(2):
            for db, secret in ((self.db, "whsec_a"), (other, "whsec_b")):
                body = hook.paid("evt_%d" % i)
                own = {"DATABASE_URL": db.url, "STRIPE_WEBHOOK_SECRET": secret}
                self.assertAnswer(r.request(hook.signed(body, secret, **own), body), 200, "processed")
        self.assertEqual([db.count("webhook_inbox") for db in (self.db, other)], [2, 2])

    def test_one_file_for_two(self):
        """A file may leave database and secret to the request: no host's events come into the other's books."""
        r, other = hook.Responder(hook.environment()), self.second()
        self.addCleanup(r.stop)
        named = self.conf(r, "shared", self.db, "env:SECRET")
        with open(named["HOOKONCE_CONF"]) as f:
            text = f.read()
        with open(named["HOOKONCE_CONF"], "w") as f:
            f.write(text.replace(self.db.url, "env:BOOKS"))
        requests = []
        for i in range(4):
            db, secret = ((self.db, "whsec_a"), (other, "whsec_b"))[i % 2]
            body = hook.paid("evt_%d" % i)
            requests.append((hook.signed(body, secret, BOOKS=db.url, SECRET=secret, **named), body))
        for request in requests[:2]:
            self.assertAnswer(r.request(*request), 200, "processed")
        for answer in r.answers(requests[2:]):
            self.assertAnswer(answer, 200, "processed")
        self.assertEqual([db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1") for db in (self.db, other)],
                         [[("evt_0",), ("evt_2",)], [("evt_1",), ("evt_3",)]])

    def test_changed_beside_a_mistake(self):
        """An endpoint that works goes on working after a mistake in its section, also while another endpoint is wrong."""
        r = hook.Responder(hook.environment())
        self.addCleanup(r.stop)
        named = self.conf(r, "conf", self.db)
        with open(named["HOOKONCE_CONF"], "a") as f:
            f.write("[endpoint unfinished]\npath = /later\n")
        self.assertAnswer(r.request(hook.signed(EVENT, **named), EVENT), 200, "processed")
        with open(named["HOOKONCE_CONF"]) as f:
            text = f.read()
        with open(named["HOOKONCE_CONF"], "w") as f:
            f.write(text.replace("provider = stripe", "provider = strype"))
        said = []

        def told():
            answer = r.request(hook.signed(EVENT, **named), EVENT)
            said.append(answer)
            return "did you mean stripe" in answer.log
        hook.wait_for(told, what="the mistake to be told")
        said.append(r.request(hook.signed(EVENT, **named), EVENT))
        self.assertEqual({answer.status for answer in said}, {200}, said[-1])

    @hook.long
    def test_changed(self):
        """A changed configuration or secret is seen without a restart; one with a mistake is refused, told once, and the
        good one stays. The database session stays too."""
        r = hook.Responder(hook.environment())
        self.addCleanup(r.stop)
        secret = os.path.join(r.dir, "secret")
        said, sent = [], iter(range(10 ** 6))

        def write(path, text):  # as an editor that replaces the file
            with open(path + ".new", "w") as f:
                os.chmod(f.name, 0o600)
                f.write(text)
            os.rename(path + ".new", path)

        def answered(key, status):
            body = hook.paid("evt_%d" % next(sent))
            a = r.request(hook.signed(body, key, **named), body)
            said.extend(line for line in a.log.splitlines() if "status=" not in line)
            return a.status == status
        write(secret, "whsec_a")
        named = self.conf(r, "conf", self.db, "file:" + secret)
        self.assertTrue(answered("whsec_a", 200))
        session = self.sessions(self.db)
        write(secret, "whsec_b")
        hook.wait_for(lambda: answered("whsec_b", 200), what="the new secret")
        self.assertTrue(answered("whsec_a", 400))
        good = open(named["HOOKONCE_CONF"]).read()
        said.clear()
        write(named["HOOKONCE_CONF"], good + "colour = red\n")
        hook.wait_for(lambda: answered("whsec_b", 200) and said, what="the mistake to be told")
        for _ in range(3):
            self.assertTrue(answered("whsec_b", 200))
        write(named["HOOKONCE_CONF"], good + "[endpoint two]\npath = /two\nprovider = stripe\nsecret = whsec_two\n")
        body = hook.paid("evt_two")
        to_two = {**hook.signed(body, "whsec_two", **named), "SCRIPT_NAME": "", "PATH_INFO": "/two"}
        hook.wait_for(lambda: r.request(to_two, body).status == 200, what="the new endpoint")
        self.assertEqual(["colour" in line for line in said], [True], said)
        self.assertEqual(self.sessions(self.db), session, "the session was made anew")

    def test_many(self):
        """More sites than are kept: all are served, and the sessions of those that were asked for least recently end."""
        r = hook.Responder(hook.environment())
        self.addCleanup(r.stop)
        named = [self.conf(r, str(i), self.db, "whsec_%d" % i) for i in range(SITES_MAX + 3)]
        for round_ in range(2):
            for i, name in enumerate(named):
                body = hook.paid("evt_%d_%d" % (round_, i))
                self.assertAnswer(r.request(hook.signed(body, "whsec_%d" % i, **name), body), 200, "processed")
        hook.wait_for(lambda: len(self.sessions(self.db)) == SITES_MAX, what="the others' sessions to end")


def caught(pid):
    """The signals for which the process has a function, as bits."""
    with open("/proc/%d/status" % pid) as f:
        return int(next(line for line in f if line.startswith("SigCgt")).split()[1], 16)


class Signals(hook.Case):
    def test_stop_while_idle(self):
        """TERM, USR1, INT and HUP end an idle process within a second, with 0."""
        for sig in (signal.SIGTERM, signal.SIGUSR1, signal.SIGINT, signal.SIGHUP):
            r = self.responder()
            self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200)
            began = hook.idle_time()
            self.assertEqual(r.stop(sig), [0])
            self.assertLess(hook.idle_time() - began, 1)

    def test_stop_before_the_first_request(self):
        """A stop right after the start is not missed, whenever it comes."""
        for delay in (0.03, 0.04, 0.05, 0.1):
            r = self.responder()
            time.sleep(delay)
            self.assertIn(r.stop()[0], (0, -signal.SIGTERM))  # before main, TERM is not ours yet
        r = self.responder()
        hook.wait_for(lambda: caught(r.pid) & 1 << signal.SIGTERM - 1, what="TERM to be ours")
        self.assertEqual(r.stop(), [0])

    def test_stop_in_hand(self):
        """A request in hand is finished, committed and answered, then the process ends."""
        for i, sig in enumerate((signal.SIGTERM, signal.SIGUSR1)):
            r = self.responder()
            body = hook.paid("evt_hand%d" % i, invoice="in_%d" % i)
            with r.connect() as s:
                with servers.Lock(self.db, "LOCK invoices"):
                    s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(body)) + hook.fcgi_stdin(body))
                    hook.wait_for(lambda: self.db.one(WAITING) == "1")
                    os.kill(r.pid, sig)
                    os.kill(r.pid, sig)
                self.assertAnswer(hook.fcgi_answer(s), 200, "processed")
            self.assertEqual(r.processes[0].wait(hook.PATIENCE), 0)

    def test_stop_in_the_body(self):
        """A signal in the middle of a body cuts nothing: the rest is read, the answer given."""
        r = self.responder()
        with r.connect() as s:
            s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(EVENT)) +
                      hook.fcgi_record(5, EVENT[:40]))
            wait_until_read(s)
            os.kill(r.pid, signal.SIGTERM)
            time.sleep(0.3)
            s.sendall(hook.fcgi_record(5, EVENT[40:]) + hook.fcgi_record(5, b""))
            self.assertAnswer(hook.fcgi_answer(s), 200, "processed")
        self.assertEqual(r.processes[0].wait(hook.PATIENCE), 0)

    @hook.long
    def test_stop_between_test_and_wait(self):
        """A stop at any moment of a busy loop ends the process within a second; every answer
        that was begun is whole."""
        for round_ in range(25):
            r = self.responder()
            stop = threading.Event()
            answers = []

            def client():
                while not stop.is_set():
                    try:
                        answers.append(r.request(hook.signed(EVENT), EVENT))
                    except OSError:
                        return

            t = threading.Thread(target=client)
            t.start()
            hook.wait_for(lambda: answers)
            time.sleep(random.random() * 0.02)
            began = hook.idle_time()
            os.kill(r.pid, signal.SIGTERM)
            self.assertEqual(r.processes[0].wait(hook.PATIENCE), 0)
            self.assertLess(hook.idle_time() - began, 1)
            stop.set()
            r.listener.close()
            os.unlink(r.path)
            t.join()
            self.assertTrue(all(a.status in (200, None) for a in answers), answers)

    def test_child_signal(self):
        """SIGCHLD and a broken pipe end nothing."""
        r = self.responder()
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        os.kill(r.pid, signal.SIGCHLD)
        os.kill(r.pid, signal.SIGPIPE)
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "duplicate")


class Peers(hook.Case):
    def assertServes(self, r):
        body = hook.paid("evt_after%d" % time.monotonic_ns())
        self.assertAnswer(r.request(hook.signed(body), body, timeout=BODY_SECONDS + 10), 200)
        self.assertIsNone(r.processes[0].poll())

    @hook.slow
    def test_silent_peers(self):
        """A peer that is silent at the start, in the parameters or in the body holds the
        process for its time limit and no longer; nothing of it is processed; a second process
        does not notice."""
        partial = hook.fcgi_begin() + hook.fcgi_params(hook.signed(EVENT))
        for sent in (b"", b"\x01\x01\x00\x01", partial[:200], partial + hook.fcgi_record(5, EVENT[:40])):
            with self.subTest(sent=len(sent)):
                r = hook.Responder(self.env, wrap=("env", "--block-signal=ALRM"))  # as a parent may have left it
                self.addCleanup(r.stop)
                with r.connect() as s:
                    began = hook.idle_time()
                    s.sendall(sent)
                    time.sleep(0.2)
                    self.assertServes(r)
                    self.assertLess(hook.idle_time() - began, BODY_SECONDS + 4)
                self.assertEqual(r.stop(), [0])
        r = self.responder(processes=2)
        with r.connect() as s:
            s.sendall(b"\x01\x01\x00\x01")
            time.sleep(0.2)
            began = hook.idle_time()
            self.assertServes(r)
            self.assertLess(hook.idle_time() - began, 5)
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'evt_1'"), 0)

    def test_cut_requests(self):
        """A request that is cut anywhere is not processed, and the process serves the next one."""
        whole = hook.fcgi_begin() + hook.fcgi_params(hook.signed(EVENT)) + hook.fcgi_stdin(EVENT)
        end = len(whole) - 8  # without the record that ends the body
        r = self.responder()
        cuts = sorted({1, 7, 8, 15, 16, 20, 24, 25, 300, end - len(EVENT) - 9, end - len(EVENT),
                       end - 1, end} | {random.randrange(end) for _ in range(15)})
        for cut in cuts:
            with r.connect() as s:
                s.sendall(whole[:cut])
        self.assertServes(r)
        for cut in (len(hook.fcgi_begin()), len(hook.fcgi_begin()) + 60):  # R: ABORT in the parameters
            with r.connect() as s:
                s.sendall(whole[:cut] + hook.fcgi_record(2, b""))
        self.assertServes(r)
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'evt_1'"), 0)
        self.assertEqual(r.stop(), [0])

    def test_client_gone(self):
        """The peer is gone before the answer: committed, and the repeat is a duplicate."""
        slow_invoices(self.db, 0.3)
        r = self.responder()
        with r.connect() as s:
            s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(EVENT)) + hook.fcgi_stdin(EVENT))
            wait_until_read(s)
        hook.wait_for(lambda: self.db.count("webhook_inbox") == 1)
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "duplicate")
        self.assertEqual(self.db.count("ledger_entries"), 1)

    def test_hostile_records(self):
        """Lengths near 2^31, garbage, wrong versions: refused, the process lives or ends
        cleanly; and a start on the same socket serves again."""
        huge = hook.fcgi_begin() + hook.fcgi_record(4, b"\xff" * 8 + b"x" * 16)
        for raw in (huge, b"GET / HTTP/1.0\r\n\r\n", os.urandom(500), b"\x02" * 64,
                    hook.fcgi_begin() + hook.fcgi_record(4, b"\xff" * 100)):
            r = self.responder()
            with r.connect(5) as s:
                s.sendall(raw)
                try:
                    s.shutdown(socket.SHUT_WR)
                    s.recv(1)
                except OSError:
                    pass
            self.assertServes(r)

    def test_keep_alive_is_refused(self):
        """A peer that asks to keep the connection gets its answer and the connection's end."""
        r = self.responder()
        with r.connect(10) as s:
            s.sendall(hook.fcgi_begin(flags=1) + hook.fcgi_params(hook.signed(EVENT)) + hook.fcgi_stdin(EVENT))
            self.assertAnswer(hook.fcgi_answer(s), 200, "processed")
        self.assertServes(r)


@hook.slow
class Endurance(hook.Case):
    @hook.looks_inside
    def test_memory_and_descriptors(self):
        """10,000 requests on every path leave memory and descriptors as they were."""
        r = self.responder()
        bad = hook.signed(EVENT, "whsec_other")
        kinds = [(hook.signed(EVENT), EVENT)] * 4 + [
            (bad, EVENT), (hook.signed(EVENT, method="GET"), b""), (hook.signed(EVENT, CONTENT_LENGTH="x"), EVENT),
            (hook.signed(b"{"), b"{"), (hook.signed(EVENT, CONTENT_LENGTH="9"), EVENT), (hook.signed(EVENT), b"")]

        def run(n):
            for i in range(n):
                if i % 1000 == 0:
                    kinds[0] = (hook.signed(EVENT), EVENT)  # a fresh time stamp
                v, body = kinds[i % len(kinds)]
                self.assertIsNotNone(r.request(v, body).status)

        run(1000)
        before, files = r.anonymous_kib(), len(os.listdir("/proc/%d/fd" % r.pid))
        run(10000)
        grown = r.anonymous_kib() - before
        self.assertLess(grown, 20000 if hook.SANITIZED else 200, "grown by %d KiB" % grown)
        # the last connection may still be closing
        hook.wait_for(lambda: len(os.listdir("/proc/%d/fd" % r.pid)) <= files, 5, "descriptors")
        self.assertEqual(r.stop(), [0])

    def test_refusals_do_not_flood_the_log(self):
        """Repeated refusals are counted after a few a second, and told as a number."""
        r = self.responder()
        v = hook.signed(EVENT, "whsec_other")
        began = time.monotonic()
        logs = [r.request(v, EVENT).log for _ in range(500)]
        took = time.monotonic() - began
        time.sleep(1.1)
        last = r.request(v, EVENT).log
        said = sum(1 for log in logs if log)
        self.assertLessEqual(said, 20 * (took + 2))
        self.assertGreater(said, 10)
        self.assertIn("unsaid=", "".join(logs) + last)

    @hook.looks_inside
    def test_many_descriptors(self):
        """1,100 descriptors open before the start: the socket is still served."""
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(4096, hard), hard))
        try:
            r = hook.Responder(self.env, wrap=(
                "sh", "-c", "exec python3 -c 'import os,sys\n[os.dup(2) for _ in range(1100)]\n"
                "for i in range(3,1200):\n  try: os.set_inheritable(i,True)\n  except OSError: pass\n"
                "os.execv(sys.argv[1],sys.argv[1:])' \"$0\""))
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        self.addCleanup(r.stop)
        self.assertAnswer(r.request(hook.signed(EVENT), EVENT), 200, "processed")
        self.assertGreater(len(os.listdir("/proc/%d/fd" % r.pid)), 1100)

    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer and valgrind exclude each other")
    def test_valgrind(self):
        """No leak and no bad read over requests on every path."""
        log = "/tmp/hookonce-valgrind-%d" % os.getpid()
        r = hook.Responder(self.env, wrap=("valgrind", "-q", "--error-exitcode=99", "--leak-check=full",
                                           "--errors-for-leak-kinds=definite,indirect",
                                           "--log-file=" + log))
        self.addCleanup(r.stop)
        for body in (EVENT, EVENT, hook.paid("evt_2", amount_paid="x"), hook.paid("evt_3", note="\ud83d"),
                     b"{", b"[]", b"", hook.event("evt_4", "a.b", {})):
            a = r.request(hook.signed(body), body)
            self.assertIsNotNone(a.status)
        for v in (hook.signed(EVENT, "whsec_other"), hook.signed(EVENT, method="GET"),
                  hook.signed(EVENT, CONTENT_LENGTH="5"), hook.signed(EVENT, CONTENT_LENGTH="x")):
            r.request(v, EVENT)
        code = r.stop()
        with open(log) as f:
            said = f.read()
        os.unlink(log)
        self.assertEqual(code, [0], said)


class Cost(hook.Case):
    """What a delivery costs the database, counted on the wire."""

    def flights(self, r, body, count, secret=hook.SECRET):
        """How often the responder wrote to the database while it took so many deliveries."""
        hook.wait_for(lambda: len(hook.sockets(r.pid)) == 1, what="the end of the last request's connection")
        session, = hook.sockets(r.pid)
        trace = r.dir + "/trace"
        s = subprocess.Popen(["strace", "-p", str(r.pid), "-e", "trace=sendto,sendmsg,write,writev", "-s", "0", "-o", trace],
                             stderr=subprocess.PIPE, text=True)
        s.stderr.readline()  # it is attached
        for i in range(count):
            b = body(i)
            r.request(hook.signed(b, secret), b)
        s.terminate()
        s.communicate()
        with open(trace) as f:
            return sum("(%s, " % session in line for line in f)

    def cost(self, r, body, secret=hook.SECRET):
        """Flights and transactions of 20 deliveries, of a time in which the responder did not write down
        what it had counted. On a busy machine, that write can also time out, and then only shows as a rollback."""
        state = "SELECT (SELECT max(seen_at) FROM webhook_responders), (SELECT sum(answers) FROM webhook_answers)"
        rollbacks = "SELECT FROM generate_series(%d, %d::bigint) AS id WHERE txid_status(id) = 'aborted'"

        def undisturbed():
            written, before = self.db.sql(state), int(self.db.one("SELECT txid_current()"))
            flights = self.flights(r, body, 20, secret)
            after = int(self.db.one("SELECT txid_current()"))
            hook.wait_for(lambda: not self.db.sql("SELECT 1 FROM pg_stat_activity WHERE backend_xid IS NOT NULL"), what="the commit of the counts")
            return self.db.sql(state) == written and not self.db.sql(rollbacks % (before, after)) and (flights, after - before - 1)
        return hook.wait_for(undisturbed, 60, "20 deliveries without a write of the counts")

    @hook.looks_inside
    @hook.long
    def test_round_trips(self):
        """One flight and one commit for an event, new or again, sync and async alike; none at all for a
        forged one."""
        for mode in ("sync", "async"):
            with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
                f.write("database = %s\n[endpoint %s]\npath = %s\nprovider = stripe\nsecret = %s\nmode = %s\n"
                        % (self.db.url, mode, hook.PATH, hook.SECRET, mode))
                f.flush()
                r = hook.Responder(hook.environment(HOOKONCE_CONF=f.name))
                self.addCleanup(r.stop)
                serial = itertools.count()

                def new(_):
                    i = next(serial)
                    return hook.paid("evt_%s_%d" % (mode, i), invoice="in_%s_%d" % (mode, i))

                def again(i):
                    return hook.paid("evt_%s_%d" % (mode, i), invoice="in_%s_%d" % (mode, i))
                for i in range(3):  # connected, and its statements are prepared
                    r.request(hook.signed(new(i)), again(i))
                self.assertEqual(self.cost(r, new), (20, 20))
                self.assertEqual(self.cost(r, again), (20, 20))
                self.assertEqual(self.cost(r, again, "whsec_forged"), (0, 0))
                r.stop()  # its heartbeats would count as the next responder's transactions
