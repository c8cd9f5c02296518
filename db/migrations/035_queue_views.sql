-- 035: the views read unfinished deliveries from the queue.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 035_queue_views.sql

-- Before version 16, only its error said that a message was skipped.
UPDATE outbox SET skipped_at = CASE WHEN isfinite(published_at) THEN published_at ELSE now() END
 WHERE published_at IS NOT NULL AND last_error = 'skipped' AND skipped_at IS NULL;

CREATE VIEW hookonce_queued AS
SELECT message_id, bool_or(sending) AS sending, max(attempts) AS attempts,
       coalesce(max(available_at) FILTER (WHERE sending),
                max(available_at) FILTER (WHERE available_at = 'infinity' AND attempts > 0), min(available_at)) AS available_at,
       coalesce(min(last_error) FILTER (WHERE available_at = 'infinity' AND attempts > 0),
                min(last_error) FILTER (WHERE attempts > 0), min(last_error)) AS last_error
  FROM (SELECT message_id, last_error, sending,
               CASE WHEN blocked AND NOT sending THEN 'infinity' ELSE available_at END AS available_at,
               CASE WHEN blocked AND NOT sending THEN 0 ELSE attempts END AS attempts
          FROM hookonce_queue,
               LATERAL (SELECT lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at)) AS lease (sending)
       ) AS deliveries
 GROUP BY message_id;

CREATE OR REPLACE VIEW hookonce_forwards AS
SELECT id, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id, sink,
       CASE WHEN published_at IS NOT NULL THEN CASE WHEN sink = ANY (delivered_to) THEN 'processed' ELSE 'ignored' END
            WHEN m.available_at = 'infinity' THEN CASE WHEN m.attempts > 0 THEN 'resting' ELSE 'waiting' END
            WHEN m.attempts > 0 THEN CASE WHEN m.last_error IS NULL THEN 'working' ELSE 'failing' END
            WHEN m.last_error IS NOT NULL AND m.available_at > now() THEN 'failing'
            ELSE 'waiting' END AS state,
       m.attempts, m.last_error, created_at, CASE WHEN published_at IS NULL THEN m.available_at END AS available_at,
       published_at AS finished_at, coalesce((SELECT at FROM hookonce_applied WHERE message = id), confirmed_at) AS applied_at,
       published_at IS NULL
         AND coalesce(q.sending, lease_token IS NOT NULL AND o.available_at > now() AND isfinite(o.available_at)) AS sending,
       redacted, test
  FROM outbox AS o
       -- DISTINCT ON keeps this a look-up, and lets PostgreSQL leave it out if a query uses none of its columns.
       LEFT JOIN LATERAL (SELECT DISTINCT ON (message_id) * FROM hookonce_queued
                           WHERE message_id = id AND published_at IS NULL) AS q ON message_id = id,
       LATERAL (SELECT coalesce(q.available_at, o.available_at), coalesce(q.attempts, o.attempts),
                       CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END) AS m (available_at, attempts, last_error)
 WHERE sink IS NOT NULL;

CREATE OR REPLACE VIEW hookonce_messages AS
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN skipped_at IS NOT NULL THEN 'skipped' WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END AS state,
       attempts, published_at, delivered_to, last_error
  FROM outbox WHERE published_at IS NOT NULL
UNION ALL
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'behind' END
            WHEN sending THEN 'sending'
            WHEN attempts > 0 OR last_error IS NOT NULL THEN 'failing' ELSE 'waiting' END,
       attempts, NULL, delivered_to, last_error
  FROM ( -- A FULL JOIN is a hash or merge join, however stale the statistics are. OFFSET 0 keeps it one.
    SELECT id, created_at, aggregate_type, aggregate_id, event_type, delivered_to,
           coalesce(q.available_at, o.available_at) AS available_at, coalesce(q.attempts, o.attempts) AS attempts,
           CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error,
           coalesce(sending, lease_token IS NOT NULL AND o.available_at > now()) AS sending
      FROM (SELECT id, created_at, aggregate_type, aggregate_id, event_type, delivered_to, available_at, attempts, last_error,
                   lease_token FROM outbox WHERE published_at IS NULL) AS o
           FULL JOIN hookonce_queued AS q ON message_id = id
    OFFSET 0) AS unfinished
 WHERE id IS NOT NULL;

-- Revokes a host's default grants. Only the other views read the new one, with their owner's privileges.
DO $$
DECLARE
    role text;
BEGIN
    FOR role IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
                  FROM pg_class, aclexplode(relacl) WHERE oid = 'hookonce_queued'::regclass AND grantee <> relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_queued FROM %s', role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (35, 'queue_views');
