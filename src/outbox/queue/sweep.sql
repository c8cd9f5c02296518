-- What no claim does for a delivery. The notes at the top of sink_queue.sql apply here too.

-- name: sink_queue_held
-- Writes the reason $2 into the due deliveries of the held destination $1, SINK or SINK/TENANT, so that an operator
-- sees why they wait. Returns how many were changed.
WITH noted AS (
  UPDATE hookonce_queue SET last_error = $2
   WHERE sink = split_part($1, '/', 1) AND message_id = ANY (ARRAY(
           SELECT message_id FROM hookonce_queue
            WHERE sink = split_part($1, '/', 1) AND NOT blocked AND isfinite(available_at) AND available_at <= now()
              AND last_error IS DISTINCT FROM $2
              AND (SELECT true FROM outbox
                    WHERE id = message_id AND split_part($1, '/', 2) IN ('', split_part(source_endpoint, '/', 2))
                      FOR NO KEY UPDATE SKIP LOCKED)
            LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED))
  RETURNING message_id
)
SELECT count(*), hookonce_queue_summarize(array_agg(message_id)) FROM noted

-- name: sink_queue_sweep
-- A process that dies during a delivery's last attempt records no result. Dead-letters such deliveries, and returns
-- their number. Also unblocks the deliveries that hookonce_queue_advance skipped because they were locked.
--   $1 the attempt limit
WITH locked AS MATERIALIZED (
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT message_id FROM hookonce_queue
                          WHERE NOT blocked AND available_at <= now() AND attempts >= $1 LIMIT 10000))
     FOR UPDATE SKIP LOCKED
), exhausted AS MATERIALIZED (
  SELECT message_id, sink FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND NOT blocked AND available_at <= now() AND attempts >= $1
     FOR NO KEY UPDATE SKIP LOCKED
), dead AS (
  UPDATE hookonce_queue
     SET available_at = 'infinity', lease_token = NULL,
         last_error = coalesce(last_error, 'the process ended during the last attempt')
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND ((message_id, sink) IN (TABLE exhausted)) IS TRUE
  RETURNING *
), reviewed AS (
  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
  SELECT 'outbox', sink, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = message_id),
         'message_undelivered', jsonb_build_object('error', last_error, 'attempts', attempts, 'message', message_id)
    FROM dead
  ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
)
SELECT count(*), hookonce_queue_summarize(array_agg(message_id)),
       -- Aggregates whose first delivery is blocked, although no earlier one is left.
       (SELECT hookonce_queue_advance(array_agg(order_key), array_agg(head - 1))
          FROM (SELECT order_key, min(message_id) AS head FROM hookonce_queue
                 GROUP BY 1 HAVING min(message_id) = min(message_id) FILTER (WHERE blocked)) AS stuck)
  FROM dead
