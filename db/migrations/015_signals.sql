-- 015: what health is judged by: failed deliveries, test traffic, heartbeats and reconciled periods.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 015_signals.sql

-- A receipt is test traffic if test OR event_type = 'hookonce.selftest'; earlier releases store only
-- the type. A receipt that its endpoint filtered out has outcome 'ignored', and in last_error one of two
-- fixed codes that all releases write: 'not for this endpoint: livemode', 'not for this endpoint: account'.
ALTER TABLE webhook_inbox ADD test boolean NOT NULL DEFAULT false;

-- The mark arrives in the request context, also from the spool. The column outlives purge and erase.
-- hookonce.test passes it on to the outbox messages that the event's handler writes.
CREATE FUNCTION webhook_mark_test() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.test := true;
    PERFORM set_config('hookonce.test', NEW.event_id, true);
    RETURN NEW;
END $$;

CREATE TRIGGER webhook_mark_test BEFORE INSERT ON webhook_inbox
   FOR EACH ROW WHEN (NEW.request ? 'test') EXECUTE FUNCTION webhook_mark_test();
CREATE TRIGGER webhook_apply_test BEFORE UPDATE OF processed_at ON webhook_inbox
   FOR EACH ROW WHEN (NEW.test) EXECUTE FUNCTION webhook_mark_test();

-- Responses to test traffic have rows of their own. Health leaves them out; hookonce_deliveries and the
-- response counter of the metrics include them.
-- A row with status 404 and an endpoint counts misrouted deliveries: that endpoint verifies their
-- signature, and last_error has the path. Any other 404 has the endpoint ''.
ALTER TABLE webhook_answers ADD test boolean NOT NULL DEFAULT false;

-- Verified events that got a 5xx response, without test traffic. Written with webhook_answers.
CREATE TABLE webhook_failures (
    provider    text        NOT NULL,
    endpoint    text        NOT NULL,
    event_id    text        NOT NULL, -- 'hookonce.overflow' counts the failures that found no room
    event_type  text        NOT NULL,
    reason      text        NOT NULL, -- as in webhook_answers
    last_error  text,
    first_at    timestamptz NOT NULL,
    last_at     timestamptz NOT NULL,
    deliveries  bigint      NOT NULL, -- that failed
    resolved_at timestamptz,          -- skipped, or its receipt was noticed
    PRIMARY KEY (event_id, endpoint, provider)
);
CREATE INDEX webhook_failures_unresolved ON webhook_failures (first_at) WHERE resolved_at IS NULL;

-- The events that are still missing: at most about 10,000. Read this view, because resolved_at lags.
CREATE VIEW webhook_open_failures AS
SELECT provider, endpoint, event_id, event_type, reason, last_error, first_at, last_at, deliveries,
       event_id = 'hookonce.overflow' AS overflow
  FROM webhook_failures AS f
 WHERE resolved_at IS NULL
   AND NOT EXISTS (SELECT FROM webhook_inbox AS w
                    WHERE (w.provider, w.endpoint, w.event_id) = (f.provider, f.endpoint, f.event_id));

-- Heartbeats, written every 15 seconds.
CREATE TABLE webhook_workers (
    queue       text        NOT NULL, -- receipts: a worker; messages: a dispatcher
    process     text        NOT NULL, -- host and pid; the drains of a host share a row
    daemon      boolean     NOT NULL, -- false: --drain, --max-time, or a responder's drain
    seen_at     timestamptz NOT NULL,
    alive_until timestamptz NOT NULL, -- past: it has ended, was killed or hangs
    PRIMARY KEY (queue, process)
);

-- One row for each queue. seen_at includes drains and processes that have ended; null: never.
-- Earlier releases write no heartbeat and are counted by their sessions, whichever site they serve.
CREATE VIEW webhook_worker_status AS
SELECT q.queue, greatest(beats.running, sessions.running) AS running,
       greatest(beats.seen_at, sessions.seen_at) AS seen_at
  FROM (VALUES ('receipts', 'hookonce worker'), ('messages', 'hookonce dispatch')) AS q (queue, name),
       LATERAL (SELECT count(*) FILTER (WHERE alive_until > now()) AS running, max(seen_at) AS seen_at
                  FROM webhook_workers AS w WHERE w.queue = q.queue) AS beats,
       LATERAL (SELECT count(*) AS running, max(query_start) AS seen_at FROM pg_stat_activity
                 WHERE application_name = q.name AND datname = current_database()) AS sessions;

-- The latest unbroken period in which hookonce reconcile left no event of the endpoint missing. Dry runs,
-- runs for one type and runs with failures do not count. It never exceeds what the provider lists.
CREATE TABLE webhook_reconciled (
    endpoint      text        PRIMARY KEY,
    covered_from  timestamptz NOT NULL,
    covered_until timestamptz NOT NULL
);

-- Revokes a host's default privileges, and grants existing roles what roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = ANY ('{webhook_failures,webhook_open_failures,webhook_workers,
                                       webhook_worker_status,webhook_reconciled}'::regclass[])
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    REVOKE ALL ON FUNCTION webhook_mark_test() FROM PUBLIC;
    FOR given IN SELECT grantee::regrole AS role FROM pg_proc AS p, aclexplode(p.proacl)
                  WHERE p.oid = 'webhook_mark_test()'::regprocedure AND grantee <> p.proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION webhook_mark_test() FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, bool_or(privilege_type = 'INSERT') AS writes,
                        bool_or(privilege_type = 'DELETE') AS purges,
                        has_table_privilege(grantee, 'hookonce_actions', 'INSERT') AS operates,
                        has_column_privilege(grantee, 'webhook_inbox', 'outcome', 'SELECT') AS reads_inbox
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_answers'::regclass AND grantee NOT IN (0, c.relowner)
                  GROUP BY grantee
                 HAVING NOT bool_or(privilege_type = 'TRUNCATE') LOOP
        EXECUTE format('GRANT SELECT ON webhook_failures, webhook_open_failures, webhook_workers,
                                        webhook_worker_status, webhook_reconciled TO %s', given.role);
        IF given.purges THEN
            EXECUTE format('GRANT UPDATE, DELETE ON webhook_failures TO %s', given.role);
            EXECUTE format('GRANT DELETE ON webhook_workers TO %s', given.role);
        ELSIF given.writes THEN
            EXECUTE format('GRANT INSERT, UPDATE ON webhook_failures, webhook_workers TO %s', given.role);
            IF given.operates THEN
                EXECUTE format('GRANT INSERT, UPDATE ON webhook_reconciled TO %s', given.role);
            END IF;
        ELSIF given.reads_inbox THEN
            EXECUTE format('GRANT SELECT (test, livemode, erased_at, purged_digest) ON webhook_inbox TO %s', given.role);
            EXECUTE format('GRANT SELECT ON webhook_handlers TO %s', given.role);
        END IF;
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (15, 'signals');
