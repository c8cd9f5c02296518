-- The statements of restore_in_place.c.

-- name: restore_has_notes_table
SELECT (to_regclass('hookonce_notes') IS NOT NULL)::integer

-- name: restore_application_table
-- Continues schema_objects.sql. Names a table that belongs neither to an inbox nor to an extension, or returns null.
SELECT min(n.nspname || '.' || c.relname)
  FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
 WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema' AND c.relkind IN ('r', 'p') AND NOT c.relispartition
   AND regexp_replace(c.relname, '^(saved|replaced)_', '') NOT IN (SELECT name FROM objects WHERE kind = 'table')
   AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')

-- part: restore_unsent
-- The restored forwards that no attempt has sent yet, each with its event's arrival.
WITH unsent AS MATERIALIZED (
  SELECT q.message_id, q.moved_to, q.latest, e.*
    FROM hookonce_queue AS q, LATERAL (
         SELECT to_timestamp((w.request ->> 'restored_us')::bigint / 1e6) AS arrived_at
           FROM outbox AS o JOIN webhook_inbox AS w
                ON (w.provider, w.endpoint, w.event_id) = (o.source_provider, o.source_endpoint, o.source_event_id)
          WHERE o.id = q.message_id AND o.sink IS NOT NULL AND w.request ? 'restored_us' OFFSET 0) AS e
   WHERE q.attempts = 0 AND NOT q.resent
)

-- name: restore_requeue_by_arrival
-- Puts them before the pending forwards of later events, as an operator's move would. An order has done that already.
:restore_unsent
UPDATE hookonce_queue AS q
   SET (available_at, moved_to) = (SELECT at, at FROM CAST((SELECT jsonb_object_agg(message_id, arrived_at) FROM unsent) ->> q.message_id::text
                                                           AS timestamptz) AS at)
 WHERE q.message_id = ANY (ARRAY(SELECT message_id FROM unsent WHERE moved_to IS NULL))
   AND q.state = 'pending' AND q.order_key IS NULL AND q.available_at <= now()

-- name: restore_overtaken
-- Lists the keys of those for which a later event of the same line has been delivered, unless latest decides that. A line is an
-- aggregate of the forward's order, or else a key of hookonce_keys.
:restore_unsent
, forwards AS MATERIALIZED (
  SELECT o.id, o.sink, o.published_at IS NOT NULL AS is_delivered, o.idempotency_key, w.endpoint, lines.line,
         coalesce(to_timestamp((w.request ->> 'arrived_us')::bigint / 1e6), w.received_at) AS arrived_at
    FROM webhook_inbox AS w,
         LATERAL (SELECT id, idempotency_key, sink, published_at, delivered_to, ordered, aggregate_id FROM outbox
                   WHERE (source_provider, source_endpoint, source_event_id) = (w.provider, w.endpoint, w.event_id) OFFSET 0) AS o,
         hookonce_keys(CASE WHEN o.ordered THEN '' ELSE (SELECT s.related FROM hookonce_sinks AS s WHERE s.name = o.sink) END,
                       w.payload, o.aggregate_id, false) AS k,
         unnest(k.keys) AS lines (line)
   WHERE w.received_at >= (SELECT min(arrived_at) FROM unsent) AND o.sink IS NOT NULL
     AND (o.sink = ANY (o.delivered_to) OR (o.id IN (SELECT message_id FROM unsent WHERE latest IS NULL)) IS TRUE)
)
SELECT idempotency_key
  FROM (SELECT *, max(arrived_at) FILTER (WHERE is_delivered) OVER (PARTITION BY endpoint, sink, line) AS delivered_until FROM forwards) AS f
 WHERE NOT is_delivered AND arrived_at < delivered_until
 GROUP BY idempotency_key ORDER BY min(arrived_at), min(id)
