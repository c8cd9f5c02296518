"""A site with a backlog of unsent forwards, and what its commands and pages cost the database."""
import os
import shlex
import subprocess

import hook

CONF = """database = %s
dashboard_operators = anna
[endpoint billing]
path = %s
provider = stripe
secret = %s
forward = app
[sink app]
type = http
url = http://127.0.0.1:%d/
"""
# For each state, a delivery's available_at, attempts, last_error and state. None is due, so a drain sends nothing.
STATES = {"pending": "now() + interval '1 day', 0, NULL::text, 'pending'",
          "retrying": "now() + interval '1 day', 2, 'HTTP 500', 'retrying'",
          "dead-lettered": "now(), 10, 'HTTP 422', 'dead'",
          "blocked": "now(), 0, NULL::text, 'blocked'"}
# Copies evt_0 and its forward, with the triggers off. Only blocked ones are ordered.
GROW = """
SET LOCAL session_replication_role = replica;
CREATE TEMP VIEW copies AS
SELECT n, 'evt_' || n AS event, (SELECT received_at FROM webhook_inbox WHERE event_id = 'evt_0') + n * interval '0.5 s' AS at, s.*
  FROM generate_series({first}, {last}) AS n,
       LATERAL (SELECT * FROM (VALUES {states}) AS s (turn, due, tries, error, state) WHERE turn = n % {count} OFFSET 0) AS s;
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, raw_body, request, outcome, received_at, processed_at)
SELECT provider, endpoint, event, event_type, payload, raw_body, request, outcome, at, at
  FROM webhook_inbox, copies WHERE event_id = 'evt_0';
INSERT INTO outbox (id, sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key, source_provider, source_endpoint,
                    source_event_id, test, routing, created_at) OVERRIDING SYSTEM VALUE
SELECT id + n, sink, aggregate_type, md5((n / 4)::text), event_type, jsonb_build_object('event_id', event),
       replace(idempotency_key, 'evt_0', event), source_provider, source_endpoint, event, false, routing, at
  FROM outbox, copies WHERE id = 1;
INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts, last_error, state)
SELECT 1 + n, 'app', CASE state WHEN 'blocked' THEN n / 4 END, due, tries, error, state FROM copies;
SELECT setval(pg_get_serial_sequence('outbox', 'id'), 1 + {last});
DROP VIEW copies"""
# Adds older events, ten minutes apart, whose forwards are finished. Each also has a handler's message that no sink takes. Of
# every hundred, one has recovered from a failure of its forward, one from that of its handler, and one from a failed request.
HISTORY = """
SET LOCAL session_replication_role = replica;
CREATE TEMP VIEW copies AS
SELECT n, 'old_' || n AS event, now() - interval '15 hours' - n * interval '10 minutes' AS at FROM generate_series({last}, {first}, -1) AS n;
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, outcome, received_at, processed_at)
SELECT 'stripe', 'billing', event, 'order.paid', '{{}}', 'processed', at, at FROM copies;
INSERT INTO outbox (id, sink, aggregate_type, aggregate_id, event_type, payload, source_provider, source_endpoint, source_event_id,
                    created_at, published_at, delivered_to) OVERRIDING SYSTEM VALUE
SELECT -2 * n - place, sink, 'Order', event, 'order.paid', '{{"a": 1}}', 'stripe', 'billing', event, at, published_at, delivered_to
  FROM copies, LATERAL (VALUES (0, 'app', at, '{{app}}'::text[]), (1, NULL, 'infinity', NULL)) AS m (place, sink, published_at, delivered_to);
INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, sink, error)
SELECT -2 * n, n, at, 1, 5, 'app', 'HTTP 500' FROM copies WHERE n % 100 = 1;
INSERT INTO hookonce_history SELECT 'stripe', 'billing', event, at, 1, 'P0001 no' FROM copies WHERE n % 100 = 2;
INSERT INTO webhook_failures SELECT 'stripe', 'billing', event, 'order.paid', 'db_sql', 'P0001 no', at, at, 1, at
  FROM copies WHERE n % 100 = 3 AND at > now() - interval '35 days';
DROP VIEW copies"""
BUFFERS = "SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)) FROM pg_statio_user_tables"


class BacklogSite:
    def __init__(self, db, directory, build=hook.BUILD):
        self.db, self.build, self.size, self.history = db, build, 0, 0
        self.env = hook.environment(HOOKONCE_CONF=os.path.join(directory, db.name + ".conf"))
        with open(self.env["HOOKONCE_CONF"], "w") as conf:
            os.chmod(conf.name, 0o600)
            conf.write(CONF % (db.url, hook.PATH, hook.SECRET, hook.free_port()))

    def receive_first(self):
        body = hook.event("evt_0", "order.paid", {"id": "order_1"})
        answer = hook.cgi(self.env, hook.signed(body), body, program=os.path.join(self.build, "hookonce.fcgi"))
        if answer.status != 200:
            raise AssertionError(answer)
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '14 hours';"
                    "UPDATE outbox SET created_at = now() - interval '14 hours';"
                    "INSERT INTO webhook_answers VALUES (now() - interval '15 hours', 'billing', 'p', 200, 'accepted', 1, now());"
                    "UPDATE hookonce_queue SET available_at = now() + interval '1 day', waiting_since = now() - interval '14 hours'")
        self.size = 1

    def grow(self, size, states=tuple(STATES)):
        """Adds newer events until there are size of them. Their forwards take the states in turn."""
        if self.size == 0:
            self.receive_first()
        rows = ", ".join("(%d, %s)" % (turn, STATES[state]) for turn, state in enumerate(states))
        self.db.sql(GROW.format(first=self.size, last=size - 1, states=rows, count=len(states)))
        self.size = size

    def grow_history(self, size):
        """Adds older, finished events until there are size of them. The forward of old_N has the id -2 * N."""
        self.db.sql(HISTORY.format(first=self.history + 1, last=size))
        self.history = size

    def run(self, what):
        """Runs a command, or gets the dashboard's page if what begins with a slash. Returns whether it gave a result, and its output."""
        if what.startswith("/"):
            path, _, query = what.partition("?")
            request = hook.variables(method="GET", path=path, QUERY_STRING=query, REMOTE_USER="anna")
            answer = hook.cgi(self.env, request, program=os.path.join(self.build, "hookonce-page.cgi"))
            return answer.status == 200, answer.body.decode()
        done = subprocess.run([os.path.join(self.build, "hookonce"), *shlex.split(what)], env=self.env, capture_output=True, text=True,
                              timeout=hook.PATIENCE)
        has_findings = done.returncode in (1, 2) and not done.stderr
        return done.returncode == 0 or has_findings, done.stdout + done.stderr

    def counter(self, sql=BUFFERS):
        """Reads one of PostgreSQL's statistics; by default, the buffers of the site's tables and indexes that were used so far."""
        self.db.flush_statistics()
        return int(self.db.one(sql))
