-- What no claim does for a delivery. The notes at the top of sink_queue.sql apply here too.

-- name: sink_queue_explain
-- Writes the reason $reason into the due deliveries of the held destination $destination, SINK or SINK/TENANT, so that an operator
-- sees why they wait. Returns how many were changed.
WITH noted AS (
  UPDATE hookonce_queue SET last_error = $reason
   WHERE sink = split_part($destination, '/', 1) AND message_id = ANY (ARRAY(
           SELECT message_id FROM hookonce_queue
            WHERE sink = split_part($destination, '/', 1) AND NOT blocked AND isfinite(available_at) AND available_at <= now()
              AND last_error IS DISTINCT FROM $reason
              -- The oldest get the reason first, so a backlog whose newest deliveries have it need not be read.
              AND (SELECT bool_or(last_error IS DISTINCT FROM $reason)
                     FROM (SELECT last_error FROM hookonce_queue
                            WHERE sink = split_part($destination, '/', 1) AND NOT blocked AND isfinite(available_at) AND available_at <= now()
                            ORDER BY available_at DESC, message_id DESC LIMIT 32) AS newest)
              AND (SELECT true FROM outbox
                    WHERE id = message_id AND split_part($destination, '/', 2) IN ('', split_part(source_endpoint, '/', 2))
                      FOR NO KEY UPDATE SKIP LOCKED)
            ORDER BY available_at, message_id LIMIT 1000 FOR NO KEY UPDATE SKIP LOCKED))
  RETURNING message_id
)
SELECT count(*) FROM noted

-- name: sink_queue_sweep
-- A process that dies during a delivery's last attempt records no result. Dead-letters such deliveries, and returns
-- their number.
WITH locked AS MATERIALIZED (
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT message_id FROM hookonce_queue
                          WHERE attempts + 0 >= $max_attempts AND available_at < 'infinity' AND available_at <= now() AND NOT blocked
                          ORDER BY attempts + 0 LIMIT 10000))
     FOR UPDATE SKIP LOCKED
), exhausted AS MATERIALIZED (
  SELECT message_id, sink FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND NOT blocked AND available_at <= now() AND attempts >= $max_attempts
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
SELECT count(*) FROM dead

-- name: sink_queue_unblock
-- Unblocks the deliveries that hookonce_queue_advance skipped because they were locked: the first of its aggregate is
-- then blocked. Examines up to $most of the aggregates that have a blocked delivery, in a circle from the order key $start.
WITH RECURSIVE circle (key) AS (
  SELECT $start
  UNION
  SELECT coalesce((SELECT min(order_key) FROM hookonce_queue WHERE blocked::integer = 1 AND order_key > key),
                  (SELECT min(order_key) FROM hookonce_queue WHERE blocked::integer = 1))
    FROM circle WHERE key IS NOT NULL
)
SELECT hookonce_queue_advance(array_agg(order_key), array_agg(message_id - 1))
  FROM (SELECT key FROM circle LIMIT $most) AS examined,
       LATERAL (SELECT order_key, message_id, blocked FROM hookonce_queue WHERE order_key = key
                 ORDER BY message_id * 1 LIMIT 1) AS first
 WHERE blocked
HAVING count(*) > 0
