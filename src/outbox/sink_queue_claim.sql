-- Leases due deliveries: $1 {sink: {most, and its struct sink_cursor}}, $2 the lease in seconds, $3 most attempts,
-- $4 the forwarding sinks, as lines "SINK ENDPOINT".
-- Returns the columns of attempt.h; a single row of nulls if it only blocked deliveries, which turned out to be
-- behind earlier ones.
-- A replayed message waits while a later one of its aggregate is in flight.
-- A paused endpoint stops its sinks; a paused tenant only its own forwards.
-- FOR UPDATE skips a message while an application's transaction that called hookonce_once is open.
WITH due AS MATERIALIZED (
  SELECT due.*
    FROM jsonb_each($1) AS wanted (name, lane),
         jsonb_to_record(lane) AS given (most integer, due_us bigint, after_id bigint, caught_up boolean), LATERAL (
         SELECT message_id, sink, head, available_at
           FROM hookonce_queue AS q, LATERAL (
                SELECT CASE WHEN q.follows
                       THEN (SELECT true FROM hookonce_queue
                              WHERE (order_key, message_id * 1) < (q.order_key, q.message_id) AND order_key >= q.order_key
                              ORDER BY order_key DESC, message_id * 1 DESC LIMIT 1)
                       ELSE (SELECT true FROM hookonce_queue
                              WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 < q.message_id
                              LIMIT 1) END IS NULL OFFSET 0) AS place (head)
          WHERE sink = wanted.name AND NOT blocked AND isfinite(available_at) AND available_at <= now() AND attempts < $3
            AND (available_at, message_id) > (
                  greatest('-infinity', timestamptz 'epoch' + due_us * interval '1 microsecond',
                           CASE WHEN caught_up THEN now() - interval '5 seconds' END), coalesce(after_id, 0))
            AND (SELECT true FROM hookonce_queue
                  WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 > q.message_id
                    AND lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' LIMIT 1) IS NULL
            AND CASE WHEN head OR (SELECT true FROM hookonce_queue
                                    WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0
                                      AND message_id + 0 < q.message_id LIMIT 1 FOR SHARE SKIP LOCKED)
                     THEN (SELECT true FROM outbox
                            WHERE (outbox.sink IS NULL OR strpos(source_endpoint, '/') = 0
                                   OR source_endpoint NOT IN (SELECT endpoint FROM hookonce_pauses))
                              AND id = message_id FOR UPDATE SKIP LOCKED) END
          ORDER BY available_at, message_id
          LIMIT CASE WHEN EXISTS (SELECT FROM hookonce_sinks WHERE name = wanted.name
                                     AND (paused_at IS NOT NULL OR gone OR throttled_until > now()))
                       OR EXISTS (SELECT FROM hookonce_pauses WHERE wanted.name || ' ' || endpoint = ANY (string_to_array($4, E'\n')))
                     THEN 0 ELSE most END
            FOR NO KEY UPDATE OF q SKIP LOCKED) AS due
), behind AS (
  UPDATE hookonce_queue SET blocked = true, attempts = 0, lease_token = NULL
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM due WHERE NOT head))
     AND ((message_id, sink) IN (SELECT message_id, sink FROM due WHERE NOT head)) IS TRUE
  RETURNING message_id
), claimed AS (
  UPDATE hookonce_queue
     SET attempts = attempts + 1, available_at = now() + make_interval(secs => $2),
         lease_token = nextval('outbox_lease_tokens'), first_sent_at = coalesce(first_sent_at, now())
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM due WHERE head))
     AND ((message_id, sink) IN (SELECT message_id, sink FROM due WHERE head)) IS TRUE
  RETURNING *
), changed AS MATERIALIZED (
  SELECT hookonce_queue_summarize(array_agg(message_id))
    FROM (SELECT message_id FROM claimed UNION SELECT message_id FROM behind) AS ids HAVING count(*) > 0
)
SELECT key, lease_token, event_type, aggregate_type, aggregate_id,
       json_build_object('id', key, 'type', event_type,
                         'timestamp', to_char(created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
                         'aggregate_type', aggregate_type, 'aggregate_id', aggregate_id, 'data', payload),
       message_id, attempts, extract(epoch FROM now() - nullif(first_sent_at, now()))::bigint, forward, sink,
       (SELECT (extract(epoch FROM available_at) * 1000000)::bigint FROM due
         WHERE (message_id, sink) = (claimed.message_id, claimed.sink))
  FROM changed LEFT JOIN claimed ON true
       LEFT JOIN LATERAL (SELECT coalesce(idempotency_key, 'outbox:' || id) AS key, event_type, aggregate_type,
                                 aggregate_id, created_at, payload, sink IS NOT NULL AS forward
                            FROM outbox WHERE id = message_id OFFSET 0) AS o ON true
