"""A commit wakes the daemons on the same host: who sends a wake-up, who hears it, and what a stray one costs."""
import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

import directory_case
import hook
import pooler
from forward_case import STRIPE, Forward, event
from receiver import Route
from systemd_units import RESPONDER, WORKER, under
from worker_case import add_receipts, processed

OURS = "datname = current_database() AND application_name ~ '^hookonce (worker|dispatch)'"
QUEUES = "receipts", "messages"
ASYNC = "mode = async\n"
BIND = ("CREATE FUNCTION noted(event jsonb) RETURNS void LANGUAGE sql AS '';"
        "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'order.paid', 'noted(jsonb)')")


def name_of(db, queue, slot=0):
    """The name of a socket. It must stay the same across releases, which may run side by side."""
    digest = 0xcbf29ce484222325
    for byte in db.one("SELECT current_database() || ' ' || encode(timestamptz_send(min(applied_at)), 'hex') FROM hookonce_versions").encode():
        digest = (digest ^ byte) * 0x100000001b3 % 2 ** 64
    return "hookonce-%016x-%s-%d" % (digest, queue, slot)


def is_bound(name):
    with open("/proc/net/unix", errors="replace") as f:
        return "@" + name + "\n" in f.read()


def listen(case, db, queue, slot):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    case.addCleanup(s.close)
    s.bind("\0" + name_of(db, queue, slot))
    return s


def take(s):
    """The number of pending wake-ups."""
    for count in itertools.count():
        try:
            s.recv(1)
        except BlockingIOError:
            return count


class Senders(Forward):
    """The test listens in the daemons' place. A wake-up is sent before the response, so nothing needs to be waited for."""

    def setUp(self):
        super().setUp()
        self.sockets = {queue: listen(self, self.db, queue, 0) for queue in QUEUES}

    def woken(self):
        return [queue for queue, s in self.sockets.items() if take(s)]

    def test_only_work_wakes(self):
        self.write_conf(STRIPE)
        self.deliver(event("evt_1"), "ignored")
        self.assertEqual(self.woken(), [])
        self.deliver(hook.paid("evt_2"), "processed")
        self.assertEqual(self.woken(), ["messages"])
        self.forward()
        self.deliver(event("evt_3"))
        self.assertEqual(self.woken(), ["messages"])
        self.deliver(event("evt_3"), "duplicate")
        self.assertEqual(self.woken(), [])
        self.write_conf(STRIPE + ASYNC)
        self.deliver(hook.paid("evt_4"))
        self.assertEqual(self.woken(), ["receipts"])
        self.drain_queue()
        self.assertEqual(self.woken(), ["messages"])

    def test_batch_wakes_every_slot(self):
        """Also behind an empty slot, such as that of a daemon that was killed."""
        last = listen(self, self.db, "messages", 7)
        self.forward()
        answers = self.responder().answers([(hook.signed(body), body) for body in (event("evt_1"), event("evt_2"))])
        self.assertEqual([answer.word for answer in answers], ["accepted"] * 2)
        self.assertEqual((self.woken(), take(last) > 0), (["messages"], True))

    def test_list(self):
        self.db.sql(BIND.replace("stripe", "acme"))
        self.write_conf("[endpoint e]\npath = /e\nprovider = hmac\nsender = acme\nheader = X-Token\nsigned = none\nsecret = hush\n"
                        "each = body:events\nid = body:id\ntype = body:type\n" + ASYNC)
        body = json.dumps({"events": [{"id": "a", "type": "order.paid"}, {"id": "b", "type": "order.paid"}]}).encode()
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/e", headers={"X-Token": "hush"}), body), 200, "accepted")
        self.assertEqual(self.woken(), ["receipts"])

    def test_operator(self):
        self.write_conf(STRIPE)
        self.deliver(event("evt_1"), "ignored")
        self.cli("status", "--json")
        self.assertEqual(self.woken(), [])
        self.cli("retry", "evt_1", "--ignored", "--yes")
        self.assertEqual(self.woken(), list(QUEUES))

    def test_spool_replay(self):
        spool = tempfile.mkdtemp(dir="/var/tmp")
        self.addCleanup(shutil.rmtree, spool)
        self.forward(top="spool = " + spool)
        text = directory_case.read(self.conf)
        directory_case.write(self.conf, text.replace(self.db.url, "host=/proc/nowhere"))
        self.deliver(event("evt_1"), "spooled")
        directory_case.write(self.conf, text)
        self.drain_queue()
        self.assertEqual(self.woken(), ["messages"])


class Turn(Forward):
    def test_another_process_steps_in(self):
        """Only the process that has the turn polls. While that one is stopped, only a wake-up can bring the other to work."""
        self.db.sql(BIND)
        self.forward(endpoint=ASYNC)
        worker = subprocess.Popen([hook.OPERATOR, "worker", "--jobs", "2"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait, hook.PATIENCE)
        self.addCleanup(worker.terminate)
        hook.wait_for(lambda: is_bound(name_of(self.db, "receipts")), hook.PATIENCE)

        def holders():
            children = pathlib.Path("/proc/{0}/task/{0}/children".format(worker.pid)).read_text().split()
            return [int(pid) for pid in re.findall(r"FLOCK +\w+ +WRITE (\d+)", pathlib.Path("/proc/locks").read_text()) if pid in children]

        for pid in hook.wait_for(holders):
            self.addCleanup(os.kill, pid, signal.SIGCONT)
            os.kill(pid, signal.SIGSTOP)
        self.deliver(event("evt_1"), "accepted")
        hook.wait_for(lambda: self.db.count("webhook_inbox", "processed_at IS NOT NULL"), 30)


@hook.slow
class Sleepers(Forward):
    def setUp(self):
        super().setUp()
        self.ids = ("evt_%d" % n for n in itertools.count())
        self.db.sql(BIND)

    def daemon(self, *args, wrap=()):
        process = subprocess.Popen([*wrap, hook.OPERATOR, *args, "--idle-poll", "1h"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(process.terminate)
        return process

    def asleep_until(self, processes):
        """Waits until all processes sleep, and returns when the first sleep ends: 30 seconds before its heartbeat does."""
        def first_end():
            if self.db.count("webhook_workers", "alive_until > now()") == processes and self.db.count("pg_stat_activity", OURS) == 0:
                return self.db.one("SELECT min(alive_until) - interval '31 s' FROM webhook_workers WHERE alive_until > now()")
        return hook.wait_for(first_end, hook.PATIENCE, "the daemons to sleep")

    def assertWakes(self, processes, send):
        """The event is processed and forwarded before any sleep ends. Without a wake-up that never happens, so after a stall
        the test may try again."""
        for _ in range(3):
            end, event_id = self.asleep_until(processes), next(self.ids)
            self.assertAnswer(send(event(event_id)), 200, "accepted")
            hook.wait_for(lambda: self.db.count("webhook_inbox", "processed_at IS NULL") + self.db.count("outbox", "published_at IS NULL") == 0,
                          hook.PATIENCE)
            if self.db.count("webhook_inbox AS w JOIN outbox ON source_event_id = event_id",
                             "event_id = '%s' AND greatest(processed_at, published_at) < '%s'" % (event_id, end)):
                return
        self.fail("the daemons slept on")

    def test_cgi_with_jobs(self):
        """Another listener holds the first slots, and takes nothing away."""
        others = [listen(self, self.db, queue, 0) for queue in QUEUES]
        self.forward(endpoint=ASYNC)
        self.daemon("worker", "--jobs", "2")
        self.daemon("dispatch", "--jobs", "2")
        self.assertWakes(4, self.cgi)
        self.assertTrue(all(map(take, others)))

    def test_fastcgi_through_pgbouncer(self):
        """The responder knows the database by another name than the daemons, which have a least-privilege role."""
        bouncer = pooler.Pooler("%s dbname=%s" % (hook.CONNINFO.split("host=")[1].split()[0], self.db.name), name="alias")
        self.addCleanup(bouncer.close)
        role_env, role = self.role()
        self.grant(role)
        self.forward(endpoint=ASYNC)
        text = directory_case.read(self.conf)
        directory_case.write(self.conf + ".pooled", text.replace(self.db.url, bouncer.url("alias")))
        directory_case.write(self.conf, text.replace(self.db.url, role_env["DATABASE_URL"]))
        confined = shutil.which("systemd-analyze") and not hook.SANITIZED
        responder = hook.Responder(hook.environment(HOOKONCE_CONF=self.conf + ".pooled"), wrap=under(RESPONDER) if confined else ())
        self.addCleanup(responder.stop)
        self.daemon("dispatch")
        self.env = hook.environment()
        self.daemon("worker", "--database", role_env["DATABASE_URL"], wrap=under(WORKER) if confined else ())
        self.assertWakes(2, lambda body: responder.request(hook.signed(body), body))

    def test_reload_and_restart(self):
        """A worker follows its configuration to another inbox, and a killed one leaves its name to the next."""
        other = hook.Database()
        self.addCleanup(other.close)
        self.write_conf(STRIPE)
        worker = self.daemon("worker")
        hook.wait_for(lambda: is_bound(name_of(self.db, "receipts")), hook.PATIENCE)
        directory_case.write(self.conf, "database = %s\n%s" % (other.url, STRIPE))
        name = name_of(other, "receipts")
        hook.wait_for(lambda: is_bound(name), hook.PATIENCE)
        self.assertFalse(is_bound(name_of(self.db, "receipts")))
        worker.kill()
        worker.wait()
        self.assertFalse(is_bound(name))
        self.daemon("worker")
        hook.wait_for(lambda: is_bound(name), hook.PATIENCE)

    def test_stray_wake_ups_are_limited(self):
        """Each wake-up without work uses 50 ms of the limit. The bound grows with the time, so a slow machine passes too."""
        self.write_conf(STRIPE)
        self.db.flush_statistics()
        commits = "SELECT xact_commit, extract(epoch FROM clock_timestamp()) FROM pg_stat_database WHERE datname = current_database()"
        address = "\0" + name_of(self.db, "receipts")
        before = self.db.sql(commits)[0]
        worker = self.daemon("worker")
        hook.wait_for(lambda: is_bound(address[1:]), hook.PATIENCE)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as s:
            for _ in range(500):
                with contextlib.suppress(BlockingIOError):
                    s.sendto(b"any text", address)
                time.sleep(0.002)
        worker.terminate()
        self.assertEqual(worker.wait(hook.PATIENCE), 0)
        self.db.flush_statistics()
        after = self.db.sql(commits)[0]
        self.assertLess(int(after[0]) - int(before[0]), 40 + 30 * (float(after[1]) - float(before[1])))


@hook.slow
class Sites(directory_case.Directory):
    def test_only_the_site_is_woken(self):
        """Idle sites are polled once a day, at times that depend on their names: these two not within the first hour."""
        other, app = self.database(), Route()
        self.addCleanup(app.close)
        self.env = hook.environment(HOOKONCE_CONF=self.site("shop", more="forward = " + app.url))
        self.site("blog", other.url)
        self.start("worker", "--idle-poll", "24h")
        self.start("dispatch", "--idle-poll", "24h")
        names = [name_of(self.db, queue) for queue in QUEUES] + [name_of(other, "receipts")]
        self.wait(lambda: all(map(is_bound, names)) and self.db.count("pg_stat_activity", OURS) + other.count("pg_stat_activity", OURS) == 0)
        add_receipts(other, 1)
        self.assertAnswer(self.cgi(hook.paid("evt_1")), 200, "accepted")
        self.wait(lambda: processed(self.db) == len(app.requests) == 1)
        self.assertEqual(processed(other), 0)
