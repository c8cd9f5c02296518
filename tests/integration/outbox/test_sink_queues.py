"""Each sink has its own queue: isolation, leases, actions for one sink, and earlier releases and schemas."""
import json
import os
import subprocess
import threading

import hook
import releases
import servers
from dispatch_case import Dispatch, put


def types(receiver):
    return "".join(json.loads(request.body)["type"] for request in receiver.requests)


class Queues(Dispatch):
    def cli(self, line, code=0):
        return self.hookonce(*line.split(), code=code).stdout

    def states(self, sink):
        return [m["state"] for m in json.loads(self.cli("outbox --json --sink " + sink))]

    def gated(self):
        """A receiver that responds once its gate is set."""
        gate = threading.Event()
        self.addCleanup(gate.set)
        return self.receiver(lambda request: gate.wait(hook.PATIENCE) and 200), gate

    def fill(self, count, aggregates):
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
                    " SELECT 'Order', n %% %d, n, '{}' FROM generate_series(1, %d) AS n" % (aggregates, count))

    def dead_for_one_sink(self):
        """good has A, B and C. For bad, which works again, A is dead-lettered and blocks the others."""
        good, bad = self.receiver(), self.receiver(lambda request: 500)
        self.configure(good=self.http(good), bad=self.http(bad))
        put(self.db, "1", *"ABC")
        self.drain("--max-attempts", "1")
        self.assertEqual((types(good), types(bad)), ("ABC", "A"))
        bad.answer = lambda request: 200
        return good, bad


class Isolation(Queues):
    def test_hanging_and_paused_sinks(self):
        good, paused, (hangs, gate) = self.receiver(), self.receiver(), self.gated()
        self.configure(hangs=self.http(hangs, "timeout = 5m"), paused=self.http(paused), good=self.http(good))
        self.cli("outbox pause paused")
        put(self.db, "1", *"ABC")
        p = self.start("--drain")
        hook.wait_for(lambda: types(good) == "ABC", 60)
        self.assertEqual(self.states("hangs"), ["sending", "behind", "behind"])
        gate.set()
        p.wait(hook.PATIENCE)
        self.assertEqual((types(hangs), types(paused), self.published()), ("ABC", "", 0))
        self.cli("outbox resume paused")
        self.drain()
        self.assertEqual((types(good), types(paused), self.published(), self.db.count("hookonce_queue")), ("ABC", "ABC", 3, 0))

    def test_requests_in_flight(self):
        r, gate = self.gated()
        self.configure(crm=self.http(r, "concurrency = 5", "timeout = 5m"))
        self.fill(12, 12)
        p = self.start("--drain", "--batch", "2")
        hook.wait_for(lambda: len(r.requests) == 5)
        self.assertEqual(self.db.count("hookonce_messages", "state = 'sending'"), 5)
        gate.set()
        self.assertEqual((p.wait(hook.PATIENCE), len(r.requests), self.published()), (0, 12, 12))

    def test_application_transaction(self):
        """FOR KEY SHARE, which hookonce_once leaves, prevents a claim but not the recording of a result."""
        r, gate = self.gated()
        self.configure(crm=self.http(r, "timeout = 5m"))
        put(self.db, "1", *"AB")
        p = self.start("--drain")
        hook.wait_for(lambda: r.requests)
        with servers.Lock(self.db, "SELECT FROM outbox FOR KEY SHARE"):
            gate.set()
            self.assertEqual((p.wait(hook.PATIENCE), types(r), self.published()), (0, "A", 1))

    def test_locked_message_keeps_its_place(self):
        r = self.receiver()
        self.configure(crm=self.http(r))
        put(self.db, "1", *"AB")
        put(self.db, "2", "X")
        with servers.Lock(self.db, "SELECT FROM outbox WHERE event_type = 'A' FOR UPDATE"):
            self.drain()
        self.drain()
        self.assertEqual(types(r), "XAB")

    def test_fastcgi_leaves_long_commands(self):
        self.configure("drain = 20s", quick=["type = exec", "command = true"], long=["type = exec", "command = true", "timeout = 10m"])
        responder, body = hook.Responder(self.env), hook.paid("evt_1")
        try:
            self.assertEqual(responder.request(hook.variables(body, headers={"Stripe-Signature": hook.sign(body)}), body).status, 200)
            hook.wait_for(lambda: self.db.count("outbox", "delivered_to IS NOT NULL"))
        finally:
            responder.stop()
        self.assertEqual(self.db.sql("SELECT sink, attempts FROM hookonce_queue"), [("long", "0")])


@hook.slow
class Leases(Queues):
    def test_command_outlasts_its_lease(self):
        self.configure(deploy=["type = exec", "timeout = 1h", "command = cd %s; echo >> runs; until [ -e go ]; do sleep 0.1; done" % self.dir])
        put(self.db, "1", "A")
        p = self.start("--drain", "--lease", "8s")
        try:
            hook.wait_for(lambda: self.db.count(hook.MESSAGES, "first_sent_at < now() - interval '8.5 s'"))
            self.assertEqual(self.states("deploy"), ["sending"])
            self.drain()
        finally:
            open(self.dir + "/go", "w").close()
        self.assertEqual((p.wait(hook.PATIENCE), os.path.getsize(self.dir + "/runs"), self.published()), (0, 1, 1))

    def test_database_outage(self):
        server = hook.server_session(self.db.server)
        for n, args in enumerate((["--drain"], []), 1):
            r, gate = self.gated()
            self.configure(crm=self.http(r, "timeout = 5m"))
            put(self.db, str(n), "A")
            p = self.start(*args)
            hook.wait_for(lambda: r.requests)
            server.run("ALTER DATABASE %s ALLOW_CONNECTIONS false" % self.db.name)
            self.db.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
            with open(os.path.join(hook.SERVER, "server.log"), errors="replace") as log:
                log.seek(0, os.SEEK_END)
                gate.set()
                for _ in range(2):
                    hook.wait_for(lambda: '"%s" is not currently accepting' % self.db.name in log.read(), 60)
            server.run("ALTER DATABASE %s ALLOW_CONNECTIONS true" % self.db.name)
            hook.wait_for(lambda: self.published() == n, 60)
            p.terminate()
            self.assertIn("outcome=delivered", p.communicate(timeout=hook.PATIENCE)[1])
            self.assertEqual(types(r), "A")


class OneSink(Queues):
    @hook.long
    def test_state_and_retry(self):
        good, bad = self.dead_for_one_sink()
        self.assertEqual((self.states("good"), self.states("bad")), ([], ["resting", "behind", "behind"]))
        self.assertEqual([(d["sink"], d["state"], d["last_error"]) for d in json.loads(self.cli("outbox show webhook:evt_1:A --json"))],
                         [("bad", "resting", "HTTP 500"), ("good", "published", None)])
        self.assertEqual([(s["waiting"], s["resting"]) for s in json.loads(self.cli("status --json"))["sinks"]], [(0, 0), (3, 1)])
        self.cli("outbox show outbox:99", code=1)
        self.cli("outbox retry --sink typo --yes", code=2)
        self.assertIn("3 requeued", self.cli("outbox retry --sink good --state published --yes"))
        self.drain()
        self.assertEqual((types(good), types(bad), self.db.count("webhook_reviews", "resolved_at IS NULL")), ("ABCABC", "A", 1))
        self.assertIn("1 requeued", self.cli("outbox retry --sink bad --yes"))
        self.drain()
        self.assertEqual((types(good), types(bad), self.db.count("webhook_reviews", "resolved_at IS NULL")), ("ABCABC", "AABC", 0))

    def test_skip(self):
        good, bad = self.dead_for_one_sink()
        put(self.db, "1", "D")
        self.cli("outbox skip --sink bad webhook:evt_1:A webhook:evt_1:D --yes")
        self.drain()
        self.assertEqual((types(good), types(bad), self.db.count("hookonce_messages", "state = 'skipped'")), ("ABCD", "ABC", 2))
        self.cli("outbox retry --sink bad --state skipped --yes")
        self.drain()
        self.assertEqual((types(good), types(bad), self.db.count("hookonce_messages", "state = 'published'")), ("ABCD", "ABCAD", 4))

    def test_replay_a_period(self):
        """To one new sink: not the old message O, the redacted R, or F, which its filter excludes."""
        mail, crm, erp = self.receiver(), self.receiver(), self.receiver()
        self.configure(mail=self.http(mail))
        put(self.db, "1", *"OARFB")
        self.drain()
        self.db.sql("UPDATE outbox SET created_at = now() - interval '9 days' WHERE event_type = 'O';"
                    "UPDATE outbox SET payload = '{}' WHERE event_type = 'R'")
        self.configure(mail=self.http(mail), crm=self.http(crm, "event_type = O, A, R, B"), erp=self.http(erp))
        for times in 1, 2:
            self.assertIn("2 requeued", self.cli("outbox replay --sink crm --since 7d --yes"))
            self.drain()
            self.assertEqual((types(mail), types(crm), types(erp), self.published()), ("OARFB", "AB" * times, "", 5))
        self.cli("outbox replay webhook:evt_1:A --yes")
        self.drain()
        self.assertEqual((types(mail), types(crm), types(erp)), ("OARFBA", "ABABA", "A"))

    def test_sql_on_the_outbox_applies_to_the_queues(self):
        good, bad = self.dead_for_one_sink()
        self.db.sql("DELETE FROM outbox WHERE event_type = 'A'; UPDATE outbox SET redacted = true WHERE event_type = 'B'")
        self.assertEqual(self.states("bad"), ["waiting"])
        self.drain()
        self.assertEqual((types(bad), self.db.count("hookonce_queue")), ("AC", 0))

    def test_sql_ends_the_delivery_to_one_sink(self):
        good, bad = self.dead_for_one_sink()
        self.db.sql("UPDATE outbox SET delivered_to = delivered_to || '{bad}' WHERE event_type = 'A';"
                    "UPDATE outbox SET skipped_sinks = '{bad}' WHERE event_type = 'B'")
        self.drain()
        self.assertEqual((types(bad), self.db.sql("SELECT state FROM hookonce_messages ORDER BY event_type")),
                         ("AC", [("published",), ("skipped",), ("published",)]))

    def test_configuration_changes(self):
        """Unsent messages go to a new sink, and wait for a removed one until they are skipped."""
        good, bad = self.dead_for_one_sink()
        new = self.receiver()
        self.configure(good=self.http(good), new=self.http(new))
        self.drain()
        self.assertEqual((types(new), self.published()), ("ABC", 0))
        self.cli("outbox skip --sink bad --yes")
        self.drain()
        self.assertEqual((types(good), types(bad), types(new), self.published()), ("ABC", "A", "ABC", 3))


@hook.slow
class EarlierRelease(Queues):
    def test_schema_12(self):
        self.db = releases.database(self, 12)
        good, bad = self.receiver(), self.receiver(lambda request: 500 if len(bad.requests) == 2 else 200)
        self.configure(good=self.http(good), bad=self.http(bad))
        put(self.db, "1", *"ABC")
        releases.Release(self, "v12", good, bad).run("dispatch", "--drain", "--max-attempts", "1")
        self.assertEqual(self.db.sql("SELECT delivered_to, first_sent_at IS NOT NULL FROM outbox WHERE last_error = 'HTTP 500'"), [("{good}", "t")])
        self.assertIn("migrate", self.hookonce("outbox", "--sink", "bad", code=None).stderr)
        self.cli("migrate")
        self.drain()
        self.assertEqual((types(good), types(bad)), ("ABC", "AB"))
        self.cli("outbox retry --yes")
        self.drain()
        self.assertEqual((types(good), types(bad)), ("ABC", "ABBC"))


@hook.slow
class Cost(Queues):
    def test_stale_statistics(self):
        """Plans made for empty tables read a bounded number of rows per message, also in one aggregate."""
        self.configure(out=["type = stdout"])
        self.db.sql("VACUUM ANALYZE")
        self.db.sql("ALTER TABLE outbox SET (autovacuum_enabled = off); ALTER TABLE hookonce_queue SET (autovacuum_enabled = off)")
        p = subprocess.Popen([hook.OPERATOR, "dispatch"], env=self.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.running.append(p)
        for count, aggregates in (2, 1), (2, 1), (2000, 2000), (600, 1):
            self.fill(count, aggregates)
            hook.wait_for(lambda: self.db.one("SELECT published_at FROM outbox ORDER BY id DESC LIMIT 1"), hook.PATIENCE)
        p.terminate()
        hook.wait_for(lambda: self.db.count("pg_stat_user_tables", "n_tup_del = 2604"), 60)
        read = self.db.sql("SELECT indexrelname, idx_tup_read FROM pg_stat_user_indexes WHERE idx_tup_read > 1000"
                           " UNION ALL SELECT relname, seq_tup_read FROM pg_stat_user_tables WHERE seq_tup_read > 1000")
        self.assertLess(sum(int(n) for _, n in read), 2604 * 80, read)


class Plans(hook.Case):
    def test_only_the_primary_key_finds_a_delivery(self):
        """A plan made for an empty queue may take any index that fits, and then scans all of it for each message."""
        self.db.sql("ALTER TABLE hookonce_queue DROP CONSTRAINT hookonce_queue_pkey")
        plan = self.db.sql("SET LOCAL enable_seqscan = off; EXPLAIN SELECT * FROM hookonce_queue WHERE message_id = 1 AND sink = 'a'")
        self.assertIn("Seq Scan", plan[0][0])
