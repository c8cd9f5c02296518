"""Every kind of point at which a process can be killed, stopped, cut off from its peer or refused by the
database, one after the other; and the database restarted there. After each the provider sends
again what was not answered 200, a worker and a dispatcher go on, and the tables must be as if
nothing had happened. The points are those of include/postgres/fault.h, in programs of their own."""
import collections
import os
import signal
import subprocess
import tempfile
import threading
import time

import hook

FAULTY = hook.BUILD + "-faults"
ACTIONS = ("kill", "cut", "refuse", "stop", "restart")
# The worker and the dispatcher have so many points that each gets only one of these actions, unless FAULT_POINTS=all.
IN_TURN = () if os.environ.get("FAULT_POINTS") == "all" else ("cut", "stop", "restart")
# The tables with due times: a key, and the condition on unfinished rows.
WAITING = (("webhook_inbox", "event_id", "processed_at IS NULL"), ("outbox", "id", "published_at IS NULL AND routing IS NULL"),
           ("hookonce_queue", "message_id", "true"))
SETTINGS = ("SET LOCAL", "SET CONSTRAINTS", "SELECT set_config", "SELECT pg_catalog.num_nulls")  # statements that write nothing
CONF = """database = %s
[endpoint billing]
path = /stripe/billing
provider = stripe
secret = %s
mode = %s
[sink file]
type = exec
command = %s
"""


def state(pid):
    try:
        with open("/proc/%d/stat" % pid) as f:
            return f.read().rpartition(")")[2].split()[0]
    except OSError:
        return "X"


def kinds(names, often):
    """The numbers, from 1, of the points at which something else has happened than at those before. A transaction
    has one before BEGIN, before each statement that reads or writes, before COMMIT, behind these, behind the first
    result and behind the last. often: in a process's second transaction of a kind too, which prepares its statements."""
    chosen, seen, times, flight = [], set(), collections.Counter(), ()
    for i, name in enumerate(names):
        if name.startswith("BEGIN"):
            flight = tuple(names[i:names.index("COMMIT", i)])
            times[flight] += 1
        last_result = name == "a result" and names[i + 1:i + 2] != [name]
        kind = flight, often and times[flight] > 1, name, last_result
        if kind not in seen and not name.startswith(SETTINGS):
            chosen.append(i + 1)
        seen.add(kind)
    return chosen


@hook.slow
class Faults(hook.Case):
    def setUp(self):
        super().setUp()
        folder = tempfile.TemporaryDirectory(prefix="hookfault")
        self.addCleanup(folder.cleanup)
        self.dir, self.events = folder.name, []
        self.sent = self.write("sent", "")
        self.mode("sync")

    def write(self, name, text, mode=0o600):
        with open(os.path.join(self.dir, name), "w") as f:
            os.chmod(f.name, mode)
            f.write(text)
        return f.name

    def mode(self, mode):
        script = self.write("sink", "#!/bin/sh\ncat >>%s\necho >>%s\n" % (self.sent, self.sent), 0o700)
        self.conf = self.write("conf", CONF % (self.db.url, hook.SECRET, mode, script))
        self.env = hook.environment(HOOKONCE_CONF=self.conf)

    def fault(self, point, what):
        """The environment that breaks a process there."""
        self.log = self.write("log", "")
        return {"HOOKONCE_FAULT": "%d:%s" % (point, "stop" if what == "restart" else what), "HOOKONCE_FAULT_LOG": self.log}

    def fired(self):
        with open(self.log) as f:
            return f.read().strip()

    def watch(self, process, meanwhile):
        """Does something while the process is stopped, and lets it go on."""
        def wait():
            while process.poll() is None:
                if state(process.pid) == "T":
                    meanwhile()
                    process.send_signal(signal.SIGCONT)
                    return
                time.sleep(0.002)
        thread = threading.Thread(target=wait)
        thread.start()
        return thread

    def walk(self, name, run, actions=ACTIONS, often=False, in_turn=()):
        """run(point, what) at each kind of point that the same work reaches undisturbed."""
        run(0, "nothing")
        names = self.fired().split("\n")
        for what in actions:
            reached, points = [], kinds(names, often)
            if what in in_turn:
                points = points[in_turn.index(what)::len(in_turn)]
            for point in points:
                if what != "refuse" or names[point - 1][0].isupper():  # a statement
                    run(point, what)
                    reached.append(self.fired() != "")
            self.assertGreater(sum(reached), 4, names)
            self.assertGreater(sum(reached), len(reached) * 0.9, what)
            print("%s: %s at %d points" % (name, what, sum(reached)), flush=True)

    # The responder

    def break_at(self, point, what, bodies):
        """A responder that breaks there, and what happens while it is stopped: the database's restart, or
        another process that takes the same deliveries."""
        r = hook.Responder({**self.env, **self.fault(point, what)}, program=FAULTY + "/hookonce.fcgi")
        r.beside = []

        def meanwhile():
            if what == "restart":
                return hook.cluster("restart")
            for body in bodies:
                r.beside.append(subprocess.Popen([hook.FCGI], env={**self.env, **hook.signed(body)}, stdin=subprocess.PIPE,
                                                 stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
                r.beside[-1].stdin.write(body)
                r.beside[-1].stdin.close()
            time.sleep(0.03)
        return r, meanwhile

    def end(self, beside):
        for p in beside:
            self.assertIn(hook.Answer(p.stdout.read()).status, (200, 500, 503))
            p.stdout.close()
            p.wait()

    def deliveries(self, bodies, point, what):
        """As a provider: each until it is answered 200; a process that died is started again."""
        r, meanwhile = self.break_at(point, what, bodies)
        r.listener.close()  # or a request would wait for a dead process
        beside = r.beside
        watcher = self.watch(r.processes[0], meanwhile)
        for body in bodies:
            for _ in range(4):
                try:
                    if r.request(hook.signed(body), body).status == 200:
                        break
                except OSError:
                    pass
                if what == "kill" and self.fired() or r.processes[0].poll() is not None:
                    r.stop()
                    r = hook.Responder(self.env)
            else:
                self.fail("%s at %d (%s): never 200\n%s" % (what, point, self.fired(), r.log))
        r.stop()
        watcher.join()
        self.end(beside)

    def crowd(self, bodies, point, what):
        """All wait for the process at once, so that it commits them together. Who was not answered 200 sends again."""
        r, meanwhile = self.break_at(point, what, bodies)
        waiting, left = r.together([(hook.signed(body), body) for body in bodies]), []
        watcher = self.watch(r.processes[0], meanwhile)

        def hang_up():  # on those that a dead process has not taken yet
            r.processes[0].wait()
            r.listener.close()
        threading.Thread(target=hang_up).start()
        for s, body in zip(waiting, bodies):
            with s:
                try:
                    answered = hook.fcgi_answer(s).status == 200
                except OSError:
                    answered = False
            if not answered:
                left.append(body)
        r.stop()
        watcher.join()
        self.end(r.beside)
        again = hook.Responder(self.env)
        for body in left:
            self.assertAnswer(again.request(hook.signed(body), body), 200)
        again.stop()

    def receive(self, mode, repeats, actions=ACTIONS):
        self.mode(mode)

        def run(point, what):
            ids = ["%s_%d_%d" % (what, point, n) for n in range(repeats)]
            self.events += ids
            # each twice, and a second time of both: prepared statements, and duplicates
            self.deliveries([hook.paid("evt_" + i, invoice="in_" + i) for i in ids for _ in range(2)], point, what)
        self.walk(mode, run, actions, repeats > 1)
        self.settle()
        self.check()

    def test_a_delivery(self):
        """The quick part: kill -9 in a delivery, and the connection cut off."""
        self.receive("sync", 1, ("kill", "cut"))

    def test_sync(self):
        self.receive("sync", 2)

    def test_async(self):
        self.receive("async", 1)

    def test_auto(self):
        self.receive("auto", 1)

    def together(self, actions):
        def run(point, what):
            ids = ["%s_%d_%d" % (what, point, n) for n in range(4)]
            self.events += ids
            self.crowd([hook.paid("evt_" + i, invoice="in_" + i) for i in [*ids, ids[0]]], point, what)
        self.walk("together", run, actions)
        self.settle()
        self.check()

    def test_two_of_a_crowd(self):
        """The quick part of what follows: kill -9 between the events of one commit."""
        self.together(("kill",))

    def test_a_crowd(self):
        self.together(ACTIONS)

    # The worker and the dispatcher

    def operator(self, command, program=hook.OPERATOR, env=None):
        return subprocess.Popen([program, command, "--config", self.conf, "--drain", *(["--max-attempts", "99"] if env else [])],
                                env={**hook.environment(), **(env or {})}, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    def time_passes(self):
        """Leases and waits are over; rows that a stopped process holds are left alone."""
        for table, key, open_ in WAITING:
            self.db.sql("UPDATE %s SET available_at = now() WHERE %s IN (SELECT %s FROM %s WHERE %s"
                        " AND available_at > now() AND available_at < 'infinity' FOR UPDATE SKIP LOCKED)"
                        % (table, key, key, table, open_))

    def set_aside(self):
        """Leaves to settle what earlier runs did not finish: each run has the same work, and the same points."""
        for table, _, open_ in WAITING:
            self.db.sql("UPDATE %s SET available_at = now() + interval '1 day' WHERE %s AND available_at < 'infinity'"
                        % (table, open_))

    def settle(self):
        """Works until nothing is left."""
        for _ in range(4):
            self.time_passes()
            for command in ("worker", "dispatch"):
                p = self.operator(command)
                self.assertEqual(p.wait(hook.PATIENCE), 0, p.communicate())
                p.stderr.close()

    def broken(self, command, point, what):
        """One run of the command that is broken at the point; another one goes on meanwhile."""
        beside = []

        def meanwhile():
            if what == "restart":
                return hook.cluster("restart")
            self.time_passes()
            beside.append(self.operator(command))
            time.sleep(0.03)
        p = self.operator(command, FAULTY + "/hookonce", self.fault(point, what))
        watcher = self.watch(p, meanwhile)
        p.communicate(timeout=hook.PATIENCE)
        watcher.join()
        for b in beside:
            b.communicate(timeout=hook.PATIENCE)

    def test_worker(self):
        self.db.sql("CREATE FUNCTION fails(jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'never'; END $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'x.fails', 'fails(jsonb)')")

        def run(point, what):
            ids = ["%s_%d_%d" % (what, point, n) for n in range(3)]
            self.events += ids
            self.set_aside()
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES" + ",".join(
                "('stripe', 'billing', 'evt_%s', '%s', '%s')" % (i, t, hook.paid("evt_" + i, invoice="in_" + i).decode())
                for i, t in [*((i, "invoice.paid") for i in ids), ("bad_" + ids[0], "x.fails")]))
            self.broken("worker", point, what)
        self.walk("worker", run, in_turn=IN_TURN)
        self.settle()
        self.assertEqual(self.db.one("SELECT count(*) FROM webhook_inbox WHERE event_type = 'x.fails' AND processed_at IS NOT NULL"), "0")
        self.db.sql("DELETE FROM webhook_inbox WHERE event_type = 'x.fails'")
        self.check()

    def test_dispatch(self):
        def run(point, what):
            ids = ["%s_%d_%d" % (what, point, n) for n in range(2)]
            self.events += ids
            self.set_aside()
            for i in ids:
                self.assertAnswer(self.cgi(hook.paid("evt_" + i, invoice="in_" + i)), 200, "processed")
            self.broken("dispatch", point, what)
        self.walk("dispatch", run, in_turn=IN_TURN)
        self.settle()
        self.check()

    def check(self):
        """One receipt, one effect and one message for each event, whatever happened."""
        n = len(self.events)
        self.assertEqual(self.db.sql(
            "SELECT count(*), count(processed_at), count(l.invoice_id), count(o.published_at), count(DISTINCT o.idempotency_key)"
            "  FROM webhook_inbox AS w LEFT JOIN ledger_entries AS l USING (event_id)"
            "  LEFT JOIN outbox AS o ON o.aggregate_id = l.invoice_id"), [(str(n),) * 5])
        self.assertEqual(self.db.counts("ledger_entries", "invoices", "outbox"), [n, n, n])
        self.assertEqual(self.db.one("SELECT count(*) FROM invoices WHERE status = 'paid' AND amount_paid = 1200"), str(n))
        with open(self.sent) as f:
            sent = f.read()
        for i in self.events:
            self.assertIn('"webhook:evt_%s:InvoicePaymentBooked"' % i, sent)
