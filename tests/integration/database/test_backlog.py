"""Reading a page costs a page, and totals cost one pass over the queue, however many forwards are unsent."""
import collections
import json
import re
import subprocess
import tempfile

import cli_case
import hook
import pooler
import servers
from backlog_site import BUFFERS, STATES, BacklogSite

PAGES = ["list -n 5", "list -n 5 --page 2", "list -n 5 --endpoint billing --type order.*", "list -n 5 --cause 422",
         *("list -n 5 --state " + state for state in ("pending", "retrying", "dead-lettered")),
         "show evt_77", "find cus_7", "outbox -n 5", "outbox -n 5 --sink app", "outbox -n 5 --cause 500",
         *("outbox -n 5 --state " + state for state in STATES), "/events", "/events?state=resting", "/event?id=evt_77"]
HISTORY_PAGES = ["/outbox?state=skipped", "/outbox?state=skipped&sink=app", "outbox --state skipped", "outbox -n 5 --state ignored",
                 "forward list --state skipped", "forward list --state skipped --forward app", "list -n 5 --failed"]
QUEUE_ROWS = ("SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relid = t.relid)"
              " FROM pg_stat_user_tables AS t WHERE relname = 'hookonce_queue'")
LOOKUPS = "SELECT sum(idx_scan) FROM pg_stat_user_tables"
HISTORY_ROWS = "SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables WHERE relname IN ('webhook_inbox', 'outbox')"
PAYLOAD_READS = "SELECT idx_scan FROM pg_stat_all_tables WHERE relid = (SELECT reltoastrelid FROM pg_class WHERE relname = 'webhook_inbox')"
NUMBER = "substr(event_id, 5)::integer"
# Gives the events every combination of a receipt's state with those of one or two forwards.
MIX = """
INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, source_provider, source_endpoint, source_event_id, routing)
SELECT 'crm', 'forward:crm', id, event_type, payload, source_provider, source_endpoint, source_event_id, 1 FROM outbox WHERE id % 3 > 0;
INSERT INTO hookonce_queue (message_id, sink, state, available_at, attempts, last_error)
SELECT id, sink, ('{{blocked,pending,sending,dead,retrying,retrying}}'::text[])[id % 7], now() + interval '1 hour', id % 7 / 3, CASE id % 7 WHEN 6 THEN 'a "b", {{c}}' END
  FROM outbox WHERE sink = 'crm' AND id % 7 > 0;
UPDATE outbox SET published_at = now(), delivered_to = CASE WHEN id % 2 = 0 THEN ARRAY[sink] END WHERE id % 11 < 4;
UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, attempts = {n} % 13 / 2,
       last_error = CASE WHEN {n} % 13 > 2 THEN 'P0001 no' END,
       available_at = CASE {n} % 13 WHEN 4 THEN 'infinity' WHEN 1 THEN '9030-01-01' ELSE now() END
 WHERE {n} % 13 < 5""".format(n=NUMBER)
# After MIX: gives a tenant receipts with the same ids and times but no forwards, lets handlers process some receipts, makes
# some forwards arrive long after their events, and replays some by SQL, which leaves them in no queue.
ODDITIES = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)
SELECT provider, 'billing/acme', event_id, event_type, payload, received_at, received_at, 'ignored' FROM webhook_inbox WHERE {n} % 5 = 0;
UPDATE webhook_inbox SET outcome = 'processed' WHERE outcome = 'ignored' AND {n} % 17 < 3;
INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, source_provider, source_endpoint, source_event_id,
                    published_at, delivered_to, attempts)
SELECT 'late', 'forward:late', event_id, event_type, payload, provider, endpoint, event_id, now(), '{{late}}', 3
  FROM webhook_inbox WHERE {n} % 15 = 0;
UPDATE outbox SET published_at = NULL WHERE sink = 'late' AND id % 4 = 0""".format(n=NUMBER)
# Makes the history that of a site that only forwards.
ONLY_FORWARDED = "UPDATE webhook_inbox SET outcome = 'ignored'"


class Backlog(hook.Case):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.site = BacklogSite(self.db, directory.name)

    def output(self, what):
        ok, output = self.site.run(what)
        self.assertTrue(ok, (what, output))
        return output

    def cost(self, what, counter=BUFFERS):
        if int(self.db.one("SHOW server_version_num")) < 150000:
            self.skipTest("before PostgreSQL 15, statistics arrive with a delay")
        before = self.site.counter(counter)
        self.output(what)
        return self.site.counter(counter) - before

    def assertFlat(self, pages, small, prepare="SELECT"):
        costs = []
        for size in small, 10 * small:
            self.site.grow(size)
            self.db.sql("UPDATE webhook_inbox SET payload = jsonb_build_object('customer_id', 'cus_7') WHERE event_id = 'evt_77'")
            self.output(" ".join(cli_case.BUILD_INDEX))
            self.assertIn("evt_77", self.output("find cus_7"))
            self.db.sql(prepare)
            costs.append([self.cost(page) for page in pages])
        self.assertEqual([(page, few, many) for page, few, many in zip(pages, *costs) if not 0 < many <= 1.5 * few], [])

    @hook.long
    def test_a_page_costs_a_page(self):
        self.assertFlat(["list -n 5", "show evt_77", "outbox -n 5"], 500)

    @hook.slow
    def test_every_page_without_statistics(self):
        self.assertFlat(PAGES, 1000)

    @hook.slow
    def test_every_page_with_statistics(self):
        self.assertFlat(PAGES, 1000, "VACUUM ANALYZE")

    def assertFlatHistory(self, pages, small, prepare):
        """The newest three forwards are skipped."""
        costs = []
        for size in small, 10 * small:
            self.site.grow_history(size)
            self.db.sql("UPDATE outbox SET skipped_at = now(), skipped_sinks = delivered_to, delivered_to = NULL WHERE id IN (-2, -4, -6) AND skipped_at IS NULL")
            self.db.sql(prepare)
            costs.append([self.cost(page) for page in pages])
        self.assertEqual([(page, few, many) for page, few, many in zip(pages, *costs) if not 0 < many <= 1.5 * few], [], prepare)

    @hook.long
    def test_skipped_messages_and_failed_events_cost_a_page(self):
        self.assertFlatHistory(HISTORY_PAGES, 2000, "ANALYZE")
        for command in "outbox --state skipped", "forward list --state skipped --forward app":
            self.assertEqual([row["source_event_id"] for row in json.loads(self.output(command + " --json"))], ["old_3", "old_2", "old_1"])

    @hook.long
    def test_many_skipped_messages_after_many_others(self):
        self.site.grow_history(10000)
        self.db.sql("UPDATE outbox SET published_at = now(), skipped_at = now() WHERE id > -8000; CLUSTER outbox USING outbox_pkey; ANALYZE")
        self.assertLess(self.cost("outbox -n 1 --state skipped", BUFFERS + " WHERE relname = 'outbox'"), 27)

    @hook.slow
    def test_skipped_messages_and_failed_events_without_statistics(self):
        self.assertFlatHistory(HISTORY_PAGES, 2000, "SELECT")

    @hook.long
    def test_failed_events_page_by_page(self):
        self.site.grow_history(4000)
        expected = ["old_%d" % n for n in range(1, 4001) if n % 100 in (1, 2, 3)]
        for options, part in ("-n 500", expected), ("-n 2 --page 3", expected[4:6]), ("-n 1 --page 50", expected[49:50]), ("-n 3 --until 14d", expected[60:63]):
            self.assertEqual([row[0] for row in self.listed("--failed " + options)], part, options)

    @hook.long
    def test_totals_read_the_queue_once(self):
        self.site.grow(2000)
        for what in "status", "status --check", "status --prometheus", "causes", "/":
            self.assertEqual(self.cost(what, QUEUE_ROWS) // 2000, 1, what)

    @hook.long
    def test_totals_of_two_sinks_read_the_queue_once(self):
        self.site.grow(500)
        self.db.sql(MIX)
        for what in "status", "/":
            self.assertEqual(self.cost(what, QUEUE_ROWS) // self.db.count("hookonce_queue"), 1, what)

    @hook.slow
    def test_a_few_failures_in_a_backlog(self):
        self.site.grow(4, ["retrying", "dead-lettered"])
        pages = ["list --state dead-lettered", "list --state retrying", "list --state running", "list --cause 422", "/events?state=resting",
                 "outbox --state dead-lettered", "outbox --state retrying --sink app", "outbox --state sending", "outbox --cause 500"]
        for prepare in "SELECT", "VACUUM ANALYZE":
            costs = []
            for size in 2 * self.site.size + 3000, 4 * self.site.size + 12000:
                self.site.grow(size, ["pending", "blocked"])
                self.db.sql(prepare)
                costs.append([self.cost(page, QUEUE_ROWS) for page in pages])
            self.assertEqual([(page, few, many) for page, few, many in zip(pages, *costs) if many > 1.5 * few], [], prepare)
        self.assertEqual([row[0] for row in self.listed("--state dead-lettered")], ["evt_3", "evt_1"])
        self.assertEqual([row["source_event_id"] for row in json.loads(self.output("outbox --json --cause 500"))], ["evt_2"])

    @hook.slow
    def test_tail_looks_up_only_what_has_changed(self):
        self.site.grow(2000)
        before = self.site.counter(LOOKUPS)
        self.output("tail --until 1s")
        start, before = self.site.counter(LOOKUPS) - before, self.site.counter(LOOKUPS)
        with subprocess.Popen([hook.OPERATOR, "tail", "--json"], env=self.site.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as tail:
            self.addCleanup(tail.kill)
            tail.stderr.readline()
            for n in 5, 1001, 1997:
                self.db.set_deliveries("attempts = 3", "id = %d" % (n + 1))
                self.assertEqual(json.loads(tail.stdout.readline())["event_id"], "evt_%d" % n)
            tail.terminate()
        self.assertLess(self.site.counter(LOOKUPS) - before, start + 2000)

    @hook.slow
    def test_nothing_looks_up_every_forward(self):
        """The check samples the newest 5000 events and the first 1000, so both backlogs are larger than that."""
        commands = "status", "/", "list --state running", "list --cause none", "outbox --state sending", "outbox --sink app --state sending"
        lookups = []
        for size in 6500, 12000:
            self.site.grow(size)
            lookups.append([self.cost(what, LOOKUPS) for what in commands])
        self.assertEqual([(what, few, many) for what, few, many in zip(commands, *lookups) if many > few + 100], [])

    def listed(self, options):
        return [(row["event_id"], row["state"], str(row["attempts"]), row["last_error"] or "")
                for row in json.loads(self.output("list --json " + options))]

    def assertTotals(self):
        count = collections.Counter(state for state, in self.db.sql("SELECT state FROM hookonce_receipts"))
        pending = count["waiting"] + count["working"] + count["failing"]
        totals = re.search(r"^pending +(\d+) .*, (\d+) retrying\n(?:paused +(\d+) .*\n)?dead-lettered +(\d+)", self.output("status"), re.M)
        self.assertEqual([int(n) for n in totals.groups(0)], [pending, count["failing"], count["paused"], count["resting"]])

    @hook.long
    def test_lists_and_totals_agree_with_the_view(self):
        self.site.grow(400)
        self.assertTotals()
        self.db.sql(MIX)
        self.assertTotals()
        view = self.db.sql("SELECT event_id, state, attempts, last_error FROM hookonce_receipts ORDER BY received_at DESC")
        self.assertEqual(self.listed("-n 500"), view)
        for state in "waiting", "working", "failing", "resting", "paused", "processed", "ignored":
            expected = [row for row in view if row[1] == state]
            self.assertGreater(len(expected), 4, state)
            self.assertEqual(self.listed("-n 500 --state " + state), expected)
            self.assertEqual(self.listed("-n 2 --page 2 --state " + state), expected[2:4])

    def test_the_view_finds_unfinished_events_without_reading_the_others(self):
        self.site.grow(4)
        self.site.grow_history(1000)
        self.db.sql("ANALYZE")
        before = self.site.counter(HISTORY_ROWS)
        self.assertEqual(self.db.count("hookonce_receipts", "processed_at IS NULL"), 4)
        self.assertLess(self.site.counter(HISTORY_ROWS) - before, 100)

    def test_a_page_of_the_view_costs_a_page(self):
        """The rows have a usual size and lie in no order, as after purge has freed space among them."""
        self.site.grow(4)
        self.site.grow_history(2000)
        self.db.sql("UPDATE webhook_inbox SET payload = to_jsonb(repeat('x', 1500));"
                    "CREATE INDEX shuffled ON webhook_inbox (md5(event_id)); CLUSTER webhook_inbox USING shuffled")
        newest = ["evt_3", "evt_2", "evt_1", "evt_0", "old_1", "old_2"]
        for prepare in "SELECT", "ANALYZE":
            self.db.sql(prepare)
            for rest, expected in (("ORDER BY received_at DESC LIMIT 6", newest),
                                   ("WHERE received_at < now() - interval '15 hours' ORDER BY received_at DESC LIMIT 2", newest[4:])):
                before = self.site.counter(HISTORY_ROWS)
                self.assertEqual([row[3] for row in self.db.sql("SELECT * FROM hookonce_receipts " + rest)], expected)
                self.assertLess(self.site.counter(HISTORY_ROWS) - before, 100, (prepare, rest))

    def store_payloads(self, count):
        """Gives each event a payload that is stored outside its row. Only the oldest is about Ann."""
        self.site.grow_history(count)
        self.db.sql("""ALTER TABLE webhook_inbox ALTER payload SET STORAGE EXTERNAL;
            UPDATE webhook_inbox SET event_type = 'charge.failed', payload = jsonb_build_object('filler', repeat('x', 2500),
                   'data', jsonb_build_object('object', jsonb_build_object('customer', 'cus_' || event_id)));
            UPDATE webhook_inbox SET event_type = 'invoice.paid', payload = jsonb_set(payload, '{data,object,customer_email}', '"ann@example.com"')
             WHERE event_id = 'old_%d'""" % count)

    def test_a_condition_reads_each_payload_once(self):
        self.store_payloads(300)
        self.assertIn(self.cost("list -n 1 --when 'body:data.object.customer cus_old_300'", PAYLOAD_READS), range(300, 350))

    def test_a_search_for_an_address_reads_each_payload_once(self):
        self.store_payloads(300)
        before = self.site.counter(PAYLOAD_READS)
        self.db.sql("SELECT pg_advisory_lock(7309471202)")  # keeps the search from building its index
        self.assertIn("old_300", self.output("list --search ann@example.com"))
        self.assertIn(self.site.counter(PAYLOAD_READS) - before, range(300, 350))

    def exported(self, options):
        return [json.loads(line) for line in self.output("export " + options).splitlines()]

    @hook.long
    def test_every_set_of_states_agrees_with_the_view(self):
        columns = "event_id", "endpoint", "state", "attempts", "last_error"
        self.site.grow(400)
        self.db.sql(MIX + ";" + ODDITIES)
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - (400 - %s) / 50 * interval '2 days'" % NUMBER)
        self.db.sql("UPDATE outbox SET created_at = received_at FROM webhook_inbox WHERE event_id = source_event_id AND sink <> 'late'")
        view = self.db.sql("SELECT %s FROM hookonce_receipts ORDER BY received_at, event_id, endpoint" % ", ".join(columns))

        def values(events):
            return [tuple("" if event[name] is None else str(event[name]) for name in columns) for event in events]

        self.assertEqual(values(self.exported("")), view)
        for states in ("waiting", "working", "failing", "resting", "paused", "processed", "ignored", "processed,ignored",
                       *("ignored," + state for state in ("waiting", "working", "failing", "resting", "paused")), "processed,failing"):
            expected = [row for row in view if row[2] in states.split(",")]
            self.assertEqual(values(self.exported("--state " + states)), expected, states)
            self.assertCountEqual(values(json.loads(self.output("list --json -n 1000 --state " + states))), expected, states)

    def test_an_event_is_processed_when_its_last_work_finishes(self):
        self.site.grow_history(3)
        self.db.sql("UPDATE webhook_inbox SET processed_at = '2026-03-01 12:00:00Z';"
                    "UPDATE outbox SET published_at = CASE id WHEN -2 THEN '2026-03-01 12:00:13Z'::timestamptz"
                    " WHEN -4 THEN '2026-03-01 11:59:00Z' END WHERE sink IS NOT NULL")
        expected = {"old_1": "2026-03-01T12:00:13Z", "old_2": "2026-03-01T12:00:00Z", "old_3": None}
        self.assertEqual({event["event_id"]: event["processed_at"] for event in self.exported("")}, expected)
        self.assertEqual({name: time or None for name, time in self.db.sql(
            """SELECT event_id, to_char(processed_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') FROM hookonce_receipts""")}, expected)
        self.assertEqual({name: json.loads(self.output("show --json " + name))[0]["processed"] for name in expected}, expected)

    @hook.slow
    def test_a_history_is_read_in_bulk(self):
        """An export looks up each event's forwards once. A filter that finds nothing looks up hardly any.
        Each reads an event's two messages once, and its receipt at most twice."""
        def check(statistics):
            events = self.site.history
            self.assertLess(self.cost("export", LOOKUPS), 1.1 * events, statistics)
            self.assertLess(self.cost("export", HISTORY_ROWS), 4.5 * events, statistics)
            for what in "list -n 5 --state ignored", "list -n 5 --state ignored,dead-lettered", "export --state ignored":
                self.assertLess(self.cost(what, LOOKUPS), 0.1 * events, (what, statistics))
                self.assertLess(self.cost(what, HISTORY_ROWS), 4.5 * events, (what, statistics))

        self.site.grow_history(5000)
        self.db.sql(ONLY_FORWARDED)
        check("missing")
        self.db.sql("ANALYZE")
        check("current")

        self.db.sql("TRUNCATE webhook_inbox, outbox, hookonce_attempts, hookonce_history, webhook_failures")
        self.site.history = 0
        self.site.grow_history(2)
        self.db.sql("ANALYZE")
        self.site.grow_history(5000)
        self.db.sql(ONLY_FORWARDED)
        check("stale")

    def test_old_dead_letters_below_newer_events(self):
        self.site.grow(2000, ["dead-lettered"])
        self.site.grow(2040, ["pending"])
        self.assertEqual([row[0] for row in self.listed("-n 2 --state dead-lettered")], ["evt_1999", "evt_1998"])
        self.assertLess(self.cost("list -n 2 --state dead-lettered", LOOKUPS), 500)

    def test_the_oldest_event_was_queued_late(self):
        """evt_9 is retrying, and evt_10 dead-lettered."""
        self.site.grow(20)
        self.assertIn("oldest 14h", self.output("status"))
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - %s * interval '24 hours' WHERE %s IN (9, 10)" % (NUMBER, NUMBER))
        self.assertIn("oldest 9d", self.output("status"))

    def test_the_overview_marks_hours_with_unsent_forwards(self):
        self.site.grow(1)
        self.assertIn("1 of 48 hours have pending or dead-lettered events", self.output("/"))
        self.db.sql("UPDATE outbox SET published_at = now()")
        self.assertIn("0 of 48 hours have pending or dead-lettered events", self.output("/"))

    @hook.slow
    def test_a_check_that_runs_out_of_time(self):
        """A timeout on the version is ignored, and shows only in the next step."""
        for table in "hookonce_queue", "hookonce_versions":
            with servers.Lock(self.db, "LOCK " + table):
                # On a stalled machine, even the connection may take longer than the timeout.
                hook.wait_for(lambda: re.match(r"HOOKONCE UNKNOWN - .* \[check_slow\], inbox not checked\n",
                                               self.site.run("status --check --timeout 1")[1]))

    @hook.slow
    def test_a_pooler_without_its_server_is_not_a_slow_check(self):
        pool = pooler.Pooler(self.db.one("SHOW unix_socket_directories"))
        self.addCleanup(pool.close)
        hook.psql(pool.url(self.db.name), "SELECT")  # from now on, PgBouncer accepts logins by itself
        pool.command("PAUSE " + self.db.name)
        check = subprocess.run([hook.OPERATOR, "status", "--check", "--timeout", "1", "--database", pool.url(self.db.name)],
                               env=self.site.env, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertIn("[database_unavailable]", check.stdout)

    def test_an_intact_schema_needs_no_repair_plan(self):
        def plans():
            start = hook.log_size()
            self.output("status --check")
            with open(hook.SERVER + "/server.log") as log:
                log.seek(start)
                return log.read().count("), first_round (")

        self.db.sql("ALTER DATABASE %s SET log_statement = 'all'" % self.db.name)
        self.assertEqual(plans(), 0)
        self.db.sql("ALTER TABLE outbox DISABLE TRIGGER hookonce_message_withdrawn")
        self.assertEqual(plans(), 1)
