"""A process that has started on a new inbox reads only a few rows for each event, after the inbox has grown a hundredfold.
PostgreSQL keeps a statement's plan until the next ANALYZE, which the tests' clusters never run by themselves."""
import subprocess

import hook
import pooler
import receiver
import scheme_case

FIRST, LATER = 20, 40
HANDLER = """
CREATE SEQUENCE applied;
CREATE FUNCTION note(event jsonb) RETURNS void LANGUAGE sql AS $$ SELECT nextval('applied') $$;
INSERT INTO webhook_handlers VALUES ('stripe', 'invoice.paid', 'note(jsonb)'), ('crm', 'bound', 'note(jsonb)')"""
# What other processes have received and sent meanwhile.
HISTORY = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)
SELECT provider, endpoint, event_id || '_' || n, event_type, payload, now(), 'processed' FROM webhook_inbox, generate_series(1, 99) AS n;
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, published_at, delivered_to)
SELECT 'A', n, 'T', '{}', now(), '{out}' FROM outbox, generate_series(1, 99) AS n"""
READS = """
SELECT relname, seq_tup_read + (SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes WHERE relid = t.relid)
  FROM pg_stat_user_tables AS t WHERE relname IN ('webhook_inbox', 'outbox')"""
OTHER_SESSIONS = "datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()"


class Growth(scheme_case.ListCase):
    def setUp(self):
        super().setUp()
        self.stops = []

    def start(self, command):
        process = subprocess.Popen([hook.OPERATOR, command, "--config", self.conf], env=hook.environment(), stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        self.stops.append(process.terminate)

    def send_payment(self, n):
        self.deliver(hook.paid("evt_%d" % n, "in_%d" % n))

    def applied(self):
        return int(self.db.one("SELECT last_value * is_called::int FROM applied"))

    def booked(self):
        return self.db.count("ledger_entries")

    def route(self, *keys):
        route = receiver.Route()
        self.addCleanup(route.close)
        self.write_conf(hook.ENDPOINT, "forward = " + route.url, *keys)
        return route

    def assert_flat(self, send, finished):
        """The first events arrive one by one, so that each statement gets its lasting plan. Keeping that costs over 1,000 rows an event."""
        self.via = self.responder()
        for n in range(FIRST):
            send(n)
            hook.wait_for(lambda: finished() == n + 1, hook.PATIENCE)
        self.db.sql(HISTORY)
        for n in range(FIRST, FIRST + LATER):
            send(n)
        hook.wait_for(lambda: finished() == FIRST + LATER, hook.PATIENCE)
        for stop in self.via.stop, *self.stops:
            stop()
        hook.wait_for(lambda: self.db.count("pg_stat_activity", OTHER_SESSIONS) == 0, hook.PATIENCE)  # they report as they exit
        self.db.wait_for_statistics()
        rows = {table: int(count) // (FIRST + LATER) for table, count in self.db.sql(READS)}
        self.assertLess(max(rows.values()), 100, rows)

    def test_worker(self):
        self.write_conf(hook.ENDPOINT, "mode = async")
        self.start("worker")
        self.assert_flat(self.send_payment, self.booked)

    def test_worker_with_a_function(self):
        self.db.sql(HANDLER)
        self.write_conf(hook.ENDPOINT, "mode = async")
        self.start("worker")
        self.assert_flat(self.send_payment, self.applied)

    def test_worker_behind_a_pooler_with_one_session(self):
        bouncer = pooler.Pooler(hook.CONNINFO.split("host=")[1].split()[0])
        self.addCleanup(bouncer.close)
        self.write_conf(hook.ENDPOINT, "mode = async", database=bouncer.url(self.db.name))
        self.start("worker")
        self.stops.append(bouncer.process.kill)
        self.assert_flat(self.send_payment, self.booked)

    def test_responder(self):
        self.write_conf(hook.ENDPOINT)
        self.assert_flat(self.send_payment, self.booked)

    def test_responder_with_lists(self):
        """It stores a list before it applies the elements. The worker takes those for which the request has no time left."""
        self.db.sql(HANDLER)
        self.write_conf(self.SECTION % "body")
        self.start("worker")
        self.assert_flat(lambda n: self.post(self.via, [{"eventId": 2 * n, "kind": "bound"}, {"eventId": 2 * n + 1, "kind": "other"}]), self.applied)

    def test_responder_with_an_ordered_forward(self):
        """It stores the event before it calls the function."""
        self.db.sql(HANDLER)
        self.route("order = body:data.object.id")
        self.start("worker")
        self.assert_flat(self.send_payment, self.applied)

    def test_dispatcher(self):
        route = self.route()
        self.start("dispatch")
        self.assert_flat(self.send_payment, lambda: len(route.requests))

    def test_dispatcher_with_turns_and_order(self):
        route = self.route("concurrency = 1", "order = body:data.object.id")
        self.start("dispatch")
        self.assert_flat(self.send_payment, lambda: len(route.requests))
