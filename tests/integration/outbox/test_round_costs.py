"""What a dispatcher's round costs PostgreSQL, in statements, plan nodes and pages. Autovacuum is off."""
import collections
import os
import re
import statistics

import hook
import plans
import postgres
import receiver

# The statements of a round, each with a part of its text.
ROUND = {"decide": "obstacles AS", "claim": "), leased AS", "read": "AS given (message, n)", "record": "json_object_agg(token"}
# The forwards are due in this order: sent ones, real ones, and the rest of the backlog, which has no messages.
SENT = """
    INSERT INTO hookonce_queue (message_id, sink, state, keyed_by, related, available_at)
    SELECT -n, 'billing', 'pending', '', ARRAY[n], now() - interval '2 days' + n * interval '100 ms' FROM generate_series(1, %d) AS n;
    UPDATE hookonce_queue SET state = 'sending', attempts = 1, lease_token = message_id, available_at = available_at + interval '35 s';
    DELETE FROM hookonce_queue"""
REAL = """
    INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)
    SELECT 'stripe', 'billing', 'evt_' || n, 'a.b', jsonb_build_object('id', 'evt_' || n, 'customer', n), now(), 'ignored'
      FROM generate_series(1, %d) AS n;
    SELECT count(*) FROM hookonce_forward('stripe', 'billing', ARRAY(SELECT event_id FROM webhook_inbox),
                                          '[{"sink": "billing", "related": "body:customer"}]');
    UPDATE hookonce_queue SET (available_at, waiting_since) = (SELECT at, at FROM (SELECT now() - interval '1 day' + message_id * interval '100 ms') AS t (at))"""
REST = """
    INSERT INTO hookonce_queue (message_id, sink, state, keyed_by, related, available_at)
    SELECT 1000000 + n, 'billing', 'pending', '', ARRAY[n], now() - interval '2 hours' + n * interval '100 ms' FROM generate_series(1, %d) AS n"""
# An attempt of another process, which makes turns_decide look for due deliveries.
LONG_ATTEMPT = """
    INSERT INTO hookonce_queue (message_id, sink, state, keyed_by, related, attempts, lease_token, available_at, shared_since)
    VALUES (0, 'billing', 'sending', '', '{-1}', 1, 0, now() + interval '1 hour', now() - interval '1 minute')"""
# Retries that have been due for longer than any other delivery has waited. They pause.
PAUSED_RETRIES = """
    INSERT INTO hookonce_queue (message_id, sink, state, keyed_by, related, attempts, last_error, available_at)
    SELECT 2000000 + n, 'billing', 'retrying', '', ARRAY[n], 3, 'timeout', now() - interval '3 days' FROM generate_series(1, %d) AS n;
    INSERT INTO hookonce_sinks (name, retries_yield_until) VALUES ('billing', now() + interval '1 hour')"""
FIRST_RETRIES = """
    UPDATE hookonce_queue SET state = 'retrying', attempts = 1, last_error = 'HTTP 500', holds_until = now() + interval '1 hour'
     WHERE message_id <= 20"""
PLANNED = re.compile(r"PLANNER STATISTICS\n(?:.*\n)*?.*STATEMENT:  (.*\n(?:\t.*\n)*)")


def nodes_of(plan):
    return 1 + sum(map(nodes_of, plan.get("Plans", [])))


class Rounds(hook.Case):
    def drain(self, keys, events, *fill):
        """Runs the statements fill, and sends at least that many events to a route that confirms. Returns the plans of each statement of ROUND."""
        session = postgres.Connection(self.db.url)

        def answer(request):
            with route.lock:
                if len(route.requests) >= events:
                    session.run("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('billing', now()) ON CONFLICT (name) DO UPDATE SET paused_at = now()")
            return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b""
        route = receiver.Route(answer)
        self.addCleanup(route.close)
        self.write_conf(hook.ENDPOINT, "forward = billing", "[forward billing]", "url = " + route.url, *keys)
        for sql in fill:
            self.db.sql(sql)
        statements = plans.during(self.db, lambda: self.hookonce("dispatch", "--drain"))
        self.assertGreaterEqual(len(route.requests), events)
        return {name: [plan["Plan"] for plan in statements if text in plan["Query Text"]] for name, text in ROUND.items()}


class Statements(Rounds):
    def test_each_runs_once_for_an_event_and_is_not_planned_again(self):
        """PostgreSQL may plan a statement seven times before it keeps a plan. The plans of a function count as its caller's."""
        self.db.sql("ALTER DATABASE %s SET log_planner_stats = on" % self.db.name)
        offset = hook.log_size()
        runs = self.drain(["once = on"], 20, REAL % 20)
        with open(os.path.join(hook.SERVER, "server.log")) as log:
            log.seek(offset)
            (text, count), = collections.Counter(PLANNED.findall(log.read())).most_common(1)
        self.assertLess(count, 15, text)
        self.assertEqual((len(runs["read"]), len(runs["record"])), (20, 20))
        self.assertLess(len(runs["claim"]), 25)

    def nodes_of_claim(self, *keys):
        self.db = hook.Database()
        self.addCleanup(self.db.close)
        return nodes_of(self.drain(keys, 1, REAL % 1)["claim"][0])

    def test_a_claim_has_only_the_steps_that_its_sinks_need(self):
        whole = self.nodes_of_claim("concurrency = unrelated")
        self.assertLess(self.nodes_of_claim("once = on"), 0.75 * whole)
        self.assertLess(self.nodes_of_claim("concurrency = 1"), 0.75 * whole)
        self.assertLess(self.nodes_of_claim("concurrency = 16"), 0.5 * whole)


class DueRetries(Rounds):
    """A claim reads about as many pages with 5,000 due retries as with 20."""

    def assertFlat(self, *fill):
        costs = []
        for retries in 20, 5000:
            self.db = hook.Database()
            self.addCleanup(self.db.close)
            runs = self.drain(["once = on"], 20, REAL % 20, PAUSED_RETRIES % retries, *fill)
            costs.append([statistics.median(map(plans.buffers_of, runs[name])) for name in ("decide", "claim")])
        print("pages of turns_decide and the claim with 20: %s; with 5,000: %s" % tuple(costs))
        self.assertLess(sum(costs[1]), 1.5 * sum(costs[0]))

    def test_of_an_untried_event(self):
        self.assertFlat()

    def test_of_a_first_retry(self):
        self.assertFlat(FIRST_RETRIES)


@hook.slow
class Pages(Rounds):
    """A round reads as many pages with 20,000 forwards sent and 20,000 queued as with 1,000 of each, but for the depth of the indexes."""

    def pages(self, keys, events, others, fill):
        """Of turns_decide, and of the other statements for each forward. The median leaves out the full scans, which are limited by time."""
        self.db = hook.Database()
        self.addCleanup(self.db.close)
        runs = self.drain(keys, events, SENT % others, REAL % (2 * events), REST % others, *fill)
        pages = {name: statistics.median(plans.buffers_of(plan) / plan["Actual Rows"] for plan in runs[name] if plan["Actual Rows"])
                 for name in ("decide", "claim", "read") if runs[name]}
        return {**pages, "record": sum(map(plans.buffers_of, runs["record"])) / sum(plan["Actual Rows"] for plan in runs["read"])}

    def assertFlat(self, keys, events, *fill):
        few, many = (self.pages(keys, events, others, fill) for others in (1000, 20000))
        print("pages with 1,000: %s; with 20,000: %s" % (few, many))
        for name in few:
            self.assertLess(many[name], 2 * few[name], name)

    def test_one_at_a_time(self):
        self.assertFlat(["concurrency = 1"], 20)

    def test_a_route_that_confirms(self):
        self.assertFlat([], 20)

    def test_unrelated_beside_a_long_attempt(self):
        self.assertFlat(["concurrency = unrelated"], 150, LONG_ATTEMPT)

    def test_a_number(self):
        self.assertFlat(["concurrency = 16"], 300)
