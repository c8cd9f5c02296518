"""Costs that must not grow with the history: purge, queues beside an open snapshot or with stale statistics, payload writes, status."""
import json
import re
import statistics
import time

import dispatch_case
import hook
import plans
import postgres
import receiver
import servers
import stale_site
from worker_case import add_receipts, processed

RECEIPTS = ("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
            " SELECT 'stripe', 'billing', md5(random()::text), 'a.b', %s, now() - interval '90 days', %s FROM generate_series(1, %d)")
MESSAGES = ("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, published_at)"
            " SELECT 'A', n, 'T', '{\"a\": 1}', %s FROM generate_series(1, %d) AS n")
OLD = "now() - interval '90 days'"
MARGIN = 1000  # rows that the other rules of the health check may read


class Costs(dispatch_case.Dispatch):
    def setUp(self):
        super().setUp()
        self.configure()
        self.tables = [name for name, in self.db.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")]
        self.db.sql(";".join("ALTER TABLE %s SET (autovacuum_enabled = off)" % name for name in self.tables))

    def reads(self, table):
        """Rows and index entries read so far. A backend reports them when it exits."""
        hook.wait_for(lambda: self.db.count("pg_stat_activity", "datname = current_database() AND application_name ~ '^hookonce'") == 0)
        self.db.wait_for_statistics()
        return int(self.db.one("SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relid = t.relid)"
                               " FROM pg_stat_user_tables AS t WHERE relname = '%s'" % table))

    def hold_snapshot(self):
        report = postgres.Session(self.db.url)
        self.addCleanup(report.close)
        report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")

    @hook.long
    def test_second_purge_writes_nothing(self):
        self.db.sql(RECEIPTS % ("'{\"a\": 1}'", OLD, 1000))
        self.db.sql(MESSAGES % (OLD, 20))
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, sink, source_provider, source_endpoint,"
                    " source_event_id) SELECT 'A', 1, 'T', '{}', 'app', provider, endpoint, event_id FROM webhook_inbox LIMIT 1")
        self.db.sql("INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, digest, payload, received_at)"
                    " SELECT provider, endpoint, event_id, event_type, 'retry', 'x', payload, received_at FROM webhook_inbox LIMIT 5")
        self.db.sql("INSERT INTO webhook_answers VALUES (%s, 'billing', 'p', 400, 'x', 1, %s)" % (OLD, OLD))
        versions = []
        for _ in range(2):
            self.hookonce("purge", "--payload", "30d", "--outbox", "30d", "--reviews", "30d", "--dead", "30d", "--blocks", "1")
            versions.append({name: self.db.one("SELECT md5(array_agg((ctid, xmin, xmax) ORDER BY ctid)::text) FROM " + name)
                             for name in self.tables})
        self.assertEqual(versions[0], versions[1])
        self.assertEqual(self.db.count("webhook_inbox", "payload <> '{}'"), 1)
        self.assertLess(self.reads("webhook_inbox"), 20 * 1000)

    @hook.long
    def test_idle_purge_reads_no_history(self):
        self.configure(out=["type = stdout", "event_type = Other"])
        self.db.sql(RECEIPTS % ("'{\"a\": 1}'", OLD, 3000) + ";" + RECEIPTS % ("'{\"a\": 1}'", "now()", 3000))
        self.db.sql("UPDATE webhook_inbox SET received_at = processed_at")
        for published_at in (OLD, "now()", "'infinity'"):
            self.db.sql(MESSAGES % (published_at, 3000))
        self.db.sql("UPDATE outbox SET delivered_to = '{out}' WHERE isfinite(published_at)")
        result = re.sub(r"(?m)^ +\d+ %.* left\n", "", self.hookonce("purge", "--outbox", "30d").stdout)  # a long run prints its progress
        self.assertRegex(result, "(?s)^3000 messages .*3000 payloads redacted")
        self.db.sql("VACUUM ANALYZE")
        self.db.flush_statistics()
        before = self.reads("webhook_inbox") + self.reads("outbox")
        self.hookonce("purge", "--outbox", "30d")
        self.assertLess(self.reads("webhook_inbox") + self.reads("outbox") - before, 1000)

    @hook.long
    def test_status_counts_ignored_messages_in_an_index(self):
        self.configure(out=["type = stdout", "event_type = Other"])
        self.db.sql(MESSAGES % ("'infinity'", 20000))
        self.db.sql("VACUUM ANALYZE outbox")
        self.db.flush_statistics()
        fetched = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'outbox'"
        before = int(self.db.one(fetched))
        causes = self.hookonce("causes", "--json", code=None).stdout
        self.db.flush_statistics()
        self.assertLess(int(self.db.one(fetched)) - before, 10000)
        self.assertEqual([(f["count"], f["error"]) for f in json.loads(causes) if f["code"] == "messages_unrouted"],
                         [(20000, "messages that no sink has taken: T of A")])

    @hook.slow
    def test_worker_beside_a_snapshot(self):
        """All are due at the same instant. Each second allows one scan from the beginning."""
        add_receipts(self.db, 2000, "a.b")
        self.hold_snapshot()
        began = time.monotonic()
        self.drain_queue("--batch", "4")
        self.assertLess(self.reads("webhook_inbox") / 2000, 20 + 2 * (time.monotonic() - began))
        self.assertEqual(processed(self.db), 2000)

    @hook.slow
    def test_dispatcher_beside_a_snapshot(self):
        self.configure(out=["type = stdout"])
        self.db.sql(MESSAGES % ("NULL", 2000))
        self.hold_snapshot()
        began = time.monotonic()
        self.assertEqual(self.hookonce("dispatch", "--drain", "--batch", "4").stdout.count("\n"), 2000)
        self.assertLess(self.reads("hookonce_queue") / 2000, 60 + 5 * (time.monotonic() - began))

    @hook.slow
    def test_turns_beside_a_snapshot(self):
        """The snapshot keeps the row versions of 20,000 sent messages, and ANALYZE has found no live row among them."""
        self.configure(out=["type = stdout", "concurrency = 1"])
        self.hold_snapshot()
        self.db.sql("INSERT INTO hookonce_queue (message_id, sink, state, available_at)"
                    " SELECT -n, 'out', 'pending', now() - interval '1 hour' + n * interval '100 ms' FROM generate_series(1, 20000) AS n")
        self.db.sql("UPDATE hookonce_queue SET state = 'sending', attempts = 1, available_at = available_at + interval '35 s'")
        self.db.sql("DELETE FROM hookonce_queue")
        self.db.sql("VACUUM ANALYZE hookonce_queue")
        self.db.sql(MESSAGES % ("NULL", 30))
        statements = plans.during(self.db, self.drain)
        self.assertEqual(self.published(), 30)
        self.assertLess(max(plans.buffers_of(plan["Plan"]) for plan in statements), 3000)
        # How many claims are full scans depends on the machine's speed. The others must not pay for the snapshot.
        for name in "obstacles AS", "leased AS":
            self.assertLess(min(plans.buffers_of(plan["Plan"]) for plan in statements if name in plan["Query Text"]), 100, name)

    def test_full_scan_finds_a_lease_that_ended_long_ago(self):
        self.configure(out=["type = stdout", "concurrency = 1"])
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('out', now())")
        dispatch_case.put(self.db, "a", "Untried")
        dispatch_case.put(self.db, "b", "Interrupted")
        self.drain()
        self.db.set_state("sending", "aggregate_id = 'b'", available_at=OLD)
        self.db.sql("DELETE FROM hookonce_sinks")
        self.assertEqual([json.loads(line)["type"] for line in self.drain()[0].splitlines()], ["Interrupted", "Untried"])

    @hook.long
    def test_worker_with_an_inbox_that_was_analyzed_without_rows(self):
        add_receipts(self.db, 2000, "a.b")
        self.db.sql("DELETE FROM webhook_inbox")
        self.db.sql("ANALYZE webhook_inbox")
        self.assertWorkerReadsLittle(3005)

    def test_worker_with_an_inbox_that_was_analyzed_with_one_row(self):
        self.db.sql(RECEIPTS % ("'{}'", OLD, 1))
        self.db.sql("ANALYZE webhook_inbox")
        self.assertWorkerReadsLittle(3006)

    def assertWorkerReadsLittle(self, receipts):
        self.db.sql(RECEIPTS % ("'{}'", OLD, 3000) + ";" + RECEIPTS % ("'{}'", "NULL", 5))
        scans = plans.scans(plans.during(self.db, self.drain_queue))
        self.assertLess(max(scan.rows for scan in scans if "UPDATE webhook_inbox" in scan.statement), 100)
        self.assertEqual(processed(self.db), receipts)

    def test_a_pause_ends_without_reading_the_history(self):
        """Requests wait for that statement. The statistics say that every receipt is unprocessed."""
        self.db.sql(RECEIPTS % ("'{}'", "NULL", 1000) + "; UPDATE webhook_inbox SET available_at = '9030-01-01'")
        self.db.sql("ANALYZE webhook_inbox")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now()")
        self.hookonce("pause", "billing")
        scans = plans.scans(plans.during(self.db, lambda: self.hookonce("resume", "billing")))
        self.assertLess(max(scan.rows for scan in scans if "DELETE FROM hookonce_pauses" in scan.statement), 100)

    def test_late_commits(self):
        self.configure(out=["type = stdout"])
        late = postgres.Session(self.db.url)
        self.addCleanup(late.close)
        both = RECEIPTS % ("'{}'", "NULL", 1) + ";" + MESSAGES % ("NULL", 1)
        late.run("BEGIN; %s; UPDATE webhook_inbox SET available_at = %s; UPDATE outbox SET available_at = %s" % (both, OLD, OLD))
        self.db.sql(both)
        self.start(command="worker")
        self.start()
        hook.wait_for(lambda: processed(self.db) == self.published() == 1, hook.PATIENCE)
        late.run("COMMIT")
        hook.wait_for(lambda: processed(self.db) == self.published() == 2)

    def test_cursor_returns_for_a_skipped_delivery(self):
        """a's head is skipped while it is locked, and the claim of b moves the cursor past it."""
        self.configure(out=self.gated_command())
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('out', now())")
        dispatch_case.put(self.db, "a", "First", "Second")
        dispatch_case.put(self.db, "b", "Other")
        self.drain()
        self.db.sql("DELETE FROM hookonce_sinks; UPDATE hookonce_queue SET available_at = " + OLD)
        with servers.Lock(self.db, "SELECT FROM hookonce_queue ORDER BY message_id LIMIT 1 FOR UPDATE"):
            dispatcher = self.start("--drain")
            hook.wait_for(lambda: self.db.count("hookonce_queue", "state = 'sending'") == 1)
        self.open_gate()
        self.assertEqual(dispatcher.wait(hook.PATIENCE), 0)
        with open(self.dir + "/seen") as seen:
            self.assertEqual([key for key in seen.read().split() if "evt_a" in key], ["webhook:evt_a:First", "webhook:evt_a:Second"])
        self.assertEqual(self.published(), 3)

    def test_worker_passes_locked_receipts(self):
        add_receipts(self.db, 1000, "a.b")
        self.db.sql("BEGIN; SELECT FROM webhook_inbox WHERE event_id <> 'evt_1000' FOR UPDATE")
        self.drain_queue()
        self.db.sql("COMMIT")
        self.assertEqual(processed(self.db), 1)

    def test_queued_payload_is_written_once(self):
        payload = "(SELECT jsonb_agg(md5(n::text)) FROM generate_series(1, 40) AS n)"
        sizes = "SELECT pg_relation_size(oid), pg_relation_size(reltoastrelid) FROM pg_class WHERE relname = 'webhook_inbox'"
        self.db.sql(RECEIPTS % (payload, "now()", 100))
        once, toast = map(int, self.db.sql(sizes)[0])
        self.assertEqual(toast, 0)  # mode sync keeps it in the row
        self.hold_snapshot()
        self.db.sql(RECEIPTS % (payload, "NULL", 100))
        self.drain_queue()
        self.assertLess(sum(map(int, self.db.sql(sizes)[0])) - once, 1.7 * once)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NOT NULL AND padding IS NULL AND payload = " + payload), 200)

    def check_recent_events_are_read_once(self, *keys, forwarded, handled):
        """Of 7,000 events, the check samples the newest 5,000, the first 1,000 and 300 of the endpoint. It also reads the newest 5,000 messages."""
        self.write_conf(hook.ENDPOINT, *keys)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, request, received_at, processed_at, outcome)"
                    " SELECT 'stripe', 'billing', 'evt_' || n, type, '{}', '{\"filters\": {}}', at, at, CASE WHEN type ~ '%s' THEN 'processed' ELSE 'ignored' END"
                    "   FROM generate_series(1, 7000) AS n, LATERAL (SELECT now() - interval '2 hours' - (7000 - n) * interval '1 minute',"
                    "        ('{invoice.paid,invoice.created}'::text[])[1 + n %% 2]) AS e (at, type)" % handled)
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, sink, source_provider, source_endpoint, source_event_id,"
                    "                    created_at, published_at, delivered_to)"
                    " SELECT 'forward:billing', event_id, event_type, '{}', 'billing', provider, endpoint, event_id, received_at, received_at, '{billing}'"
                    "   FROM webhook_inbox WHERE event_type ~ '%s' ORDER BY received_at" % forwarded)
        self.db.sql("INSERT INTO webhook_answers VALUES (now() - interval '1 year', 'billing', 'p', 200, 'accepted', 1, now())")
        self.db.sql("VACUUM ANALYZE")
        self.db.flush_statistics()
        before = {table: self.reads(table) for table in ("webhook_inbox", "outbox")}
        findings = json.loads(self.hookonce("status", "--json").stdout)["findings"]
        self.assertEqual([f["code"] for f in findings if f["severity"] != "ok"], [])
        self.assertLess(self.reads("webhook_inbox") - before["webhook_inbox"], 6300 + MARGIN)
        self.assertLess(self.reads("outbox") - before["outbox"], 6300 + 5000 + MARGIN)

    @hook.long
    def test_check_of_a_site_that_forwards_everything(self):
        self.check_recent_events_are_read_once("builtin_handlers = off", "forward = http://127.0.0.1:9/", forwarded=".", handled="none")

    @hook.long
    def test_check_of_a_site_that_forwards_one_type(self):
        self.check_recent_events_are_read_once("builtin_handlers = off", "forward = http://127.0.0.1:9/", "event_type = invoice.paid",
                                               forwarded="paid", handled="none")

    @hook.long
    def test_check_of_a_site_without_forwards(self):
        self.check_recent_events_are_read_once("forward = off", forwarded="none", handled="paid")

    @hook.slow
    def test_status_reads_little_history(self):
        """Endpoint n has been quiet for n hours; one more had a gap. Without the index all history is read."""
        self.db.sql("INSERT INTO webhook_answers SELECT at, 'e' || n, 'p', 200, 'processed', 20, at"
                    " FROM generate_series(0, 20) AS n, generate_series(n, 900) AS ago,"
                    " LATERAL (SELECT now() - (ago + 0.5) * interval '1 hour') AS t (at) WHERE n < 20 OR ago NOT BETWEEN 25 AND 60"
                    " ORDER BY at; ANALYZE webhook_answers")

        def verdicts():
            status = json.loads(self.hookonce("status", "--json").stdout)
            return ([(e["name"], e["usual"], e["silent"]) for e in status["endpoints"]],
                    [(f["code"], f["subject"]) for f in status["findings"]])

        found = verdicts()
        self.assertLess(self.reads("webhook_answers"), 21 * 900 / 4)
        self.assertEqual({silent for _, _, silent in found[0]}, {True, False})
        self.db.sql("DROP INDEX hookonce_answers_accepted")
        self.assertEqual(verdicts(), found)


@hook.slow
class StaleStatistics(hook.Case):
    """A few events cost a few rows, beside a long history and a sudden backlog that the statistics know nothing of."""
    maxDiff = None

    def check(self, statistics):
        route = receiver.Route(lambda request: 500 if b"evt_fails" in request.body else 200)
        self.addCleanup(route.close)
        self.write_conf(*stale_site.configuration(route.url))
        stale_site.add_history(self.db, statistics)
        self.deliver(hook.event("evt_fails_first", "order.paid", {"id": "first"}))
        self.drain_queue()
        self.db.set_state("dead")
        excess = self.excess(self.check_health, stale_site.HISTORY - 1)

        stale_site.add_backlog(self.db, self.routing_hash())
        excess += self.excess(self.work, 500, 1500)
        excess += self.excess(self.check_health, stale_site.BACKLOG + 100)
        self.assertEqual(["%d rows, %d buffers: %s by %s %s in %.120s" % scan for scan in excess], [])
        self.assertEqual(self.db.count("outbox", "source_event_id = 'evt_last' AND delivered_to IS NOT NULL"), len(stale_site.SINKS))
        self.assertEqual(self.db.count("hookonce_queue JOIN outbox ON id = message_id", "source_event_id = 'evt_fails' AND state = 'dead'"),
                         len(stale_site.SINKS))

    def excess(self, work, rows, buffers=float("inf")):
        """The scans of work() that have read more, one for each statement and index."""
        # The schema's hookonce_queue_supersede may read the open reviews, whose index looks empty.
        scans = [scan for scan in plans.scans(plans.during(self.db, work))
                 if not scan.table.startswith("pg_") and "note = 'superseded" not in scan.statement]
        self.assertTrue({"outbox", "hookonce_queue", "webhook_inbox"} <= {scan.table for scan in scans})
        return list({scan[2:]: scan for scan in scans if scan.rows > rows or scan.buffers > buffers}.values())

    def routing_hash(self):
        """A backlog with another hash would be routed again."""
        self.hookonce("outbox", "pause", "messages")
        dispatch_case.put(self.db, "routed", "T")
        self.drain_queue()
        self.hookonce("outbox", "resume", "messages")
        return self.db.one("SELECT routing FROM outbox WHERE aggregate_id = 'routed'")

    def work(self):
        """Events are applied, sent, superseded, retried and dead-lettered. Two receipts have lost an attempt, one of them its last."""
        for n, (name, subject) in enumerate((("evt_older", "a"), ("evt_fails", "b"), ("evt_lost", "c"), ("evt_last", "a"))):
            self.deliver(hook.event(name, "order.paid", {"id": subject}, created=1760000000 + n))
        self.db.sql("UPDATE webhook_inbox SET attempts = CASE event_id WHEN 'evt_lost' THEN 1 ELSE 1000 END, processed_at = NULL, outcome = NULL"
                    " WHERE (provider, endpoint) = ('stripe', 'billing') AND event_id IN ('evt_lost', 'evt_older')")
        dispatch_case.put(self.db, "ordered", "First", "Second")
        self.drain_queue()
        self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying' AND available_at < now() + interval '12 hours'")
        self.drain_queue()

    def check_health(self):
        self.assertIn("messages_dead", self.hookonce("status", "--json", code=None).stdout)
        overview = hook.cgi(self.env, hook.variables(method="GET", path="/", REMOTE_USER="anna"), program=hook.BUILD + "/hookonce-page.cgi")
        self.assertEqual(overview.status, 200)

    def test_none(self):
        self.check("none")

    def test_of_new_tables(self):
        self.check("new tables")

    def test_of_empty_queues(self):
        self.check("empty queues")

    def test_of_a_backlog(self):
        self.check("a backlog")

    def test_of_an_unplaced_backlog(self):
        self.check("an unplaced backlog")

    def test_of_an_outage(self):
        self.check("an outage, and then VACUUM")


@hook.slow
class SharedTurns(hook.Case):
    """A claim reads as many pages with 20,000 forwards in the queue as with 1,000."""
    QUEUE = """
        INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)
        SELECT 'stripe', 'billing', 'evt_' || n, 'a.b', jsonb_build_object('id', 'evt_' || n, 'customer', %s), now(), 'ignored'
          FROM generate_series(1, %d) AS n;
        SELECT count(*) FROM hookonce_forward('stripe', 'billing', ARRAY(SELECT event_id FROM webhook_inbox),
                                              '[{"sink": "billing", "related": "body:customer"}]');
        UPDATE hookonce_queue SET (available_at, waiting_since) = (SELECT at, at FROM (SELECT now() - interval '1 day' + message_id * interval '100 ms') AS t (at))"""

    def pages_for_a_claim(self, customer, queued):
        """Other customers' new events arrive while the first 100 are sent. Returns the median of the claims."""
        self.db = hook.Database()
        self.addCleanup(self.db.close)
        session = postgres.Connection(self.db.url)

        def answer(request):
            with route.lock:
                count = len(route.requests)
                if count >= 100:
                    session.run("UPDATE hookonce_sinks SET paused_at = now()")
            if count % 10 == 0:
                self.cgi(hook.event("evt_new_%d" % count, "a.b", {"customer": "cus_new_%d" % count}))
            return 200
        route = receiver.Route(answer)
        self.addCleanup(route.close)
        self.write_conf(hook.ENDPOINT, "forward = " + route.url)
        self.db.sql(self.QUEUE % (customer, queued))
        self.db.sql("VACUUM hookonce_queue")
        statements = plans.during(self.db, lambda: self.hookonce("dispatch", "--drain"))
        self.assertTrue(any(b"evt_new" in request.body for request in route.requests))
        claims = [plan["Plan"] for plan in statements if "leased AS" in plan["Query Text"] and plan["Plan"]["Actual Rows"]]
        return statistics.median(plans.buffers_of(plan) / plan["Actual Rows"] for plan in claims)

    def assertFlat(self, customer):
        few, many = (self.pages_for_a_claim(customer, queued) for queued in (1000, 20000))
        print("pages for each claimed forward: %.0f with 1,000 queued, and %.0f with 20,000" % (few, many))
        self.assertLess(many, 2 * few)

    def test_a_backlog_of_many_customers(self):
        self.assertFlat("n")

    def test_one_customers_series(self):
        self.assertFlat("1")
