-- What no claim does for a delivery. The notes at the top of sink_queue.sql apply here too.
--
-- A claim would read the backlog of a stopped tenant again and again, so the deliveries of stopped destinations are parked:
-- they get a due time before 1970, where no claim looks. It is the same for all deliveries of one endpoint, so one look-up
-- shows whether they are still stopped. Parking is only a shortcut: the claim itself checks the holds.
-- $forwards is as in claim.sql.

-- part: sweep_stopped
-- A short throttling is not worth parking.
stopped AS (
  SELECT name FROM hookonce_sinks WHERE paused_at IS NOT NULL OR gone OR throttled_until > now() + interval '1 minute'
)

-- part: sweep_message
-- The endpoint of the delivery q, and its tenant's destination if that is stopped or its endpoint is paused.
LATERAL (SELECT coalesce(source_endpoint, '') AS endpoint,
                CASE WHEN name IN (TABLE stopped)
                       OR strpos(source_endpoint, '/') > 0 AND source_endpoint IN (SELECT endpoint FROM hookonce_pauses)
                     THEN name END AS stopped_tenant
           FROM outbox, LATERAL (SELECT outbox.sink || '/' || split_part(source_endpoint, '/', 2)) AS tenant (name)
          WHERE id = q.message_id OFFSET 0) AS message

-- name: sink_queue_park
-- Parks those among each sink's oldest due deliveries that are stopped, and returns how many.
WITH
-- include: sweep_stopped
, affected (name) AS (
  SELECT split_part(name, '/', 1) FROM stopped
  UNION SELECT key FROM jsonb_each_text($forwards) JOIN hookonce_pauses ON starts_with(endpoint, value || '/')
), chosen AS (
  SELECT locked.ctid AS row_version, endpoint
    FROM affected, LATERAL (
         SELECT ctid, message_id FROM hookonce_queue
          WHERE sink = affected.name AND NOT blocked AND isfinite(available_at) AND available_at BETWEEN 'epoch' AND now()
          ORDER BY available_at, message_id LIMIT $most) AS q,
         -- include: sweep_message
         , LATERAL (SELECT ctid FROM hookonce_queue
                     WHERE ctid = q.ctid AND (affected.name IN (TABLE stopped) OR stopped_tenant IS NOT NULL)
                       FOR NO KEY UPDATE SKIP LOCKED) AS locked
), parked AS (
  UPDATE hookonce_queue
     SET available_at = timestamptz 'epoch' - (1 + abs(hashtextextended(endpoint, 0) / 8192)) * interval '1 microsecond'
    FROM chosen WHERE ctid = row_version
  RETURNING 1)
SELECT count(*) FROM parked

-- name: sink_queue_unpark
-- Makes parked deliveries due that are no longer stopped, in the order of their messages. Returns how many.
WITH RECURSIVE
-- include: sweep_stopped
, first (name, at, message_id) AS (
  SELECT key, timestamptz '-infinity', NULL::bigint FROM jsonb_each($forwards) WHERE key NOT IN (TABLE stopped)
  UNION ALL
  SELECT name, next.* FROM first, LATERAL (
    SELECT available_at, message_id FROM hookonce_queue
     WHERE sink = name AND NOT blocked AND isfinite(available_at) AND available_at > at AND available_at < 'epoch'
     ORDER BY available_at LIMIT 1) AS next
), resumed AS (
  UPDATE hookonce_queue SET available_at = greatest('epoch', least(now(), (SELECT created_at FROM outbox WHERE id = message_id)))
   WHERE ctid = ANY (ARRAY(
           SELECT free.ctid FROM first AS q,
                  -- include: sweep_message
                  , LATERAL (SELECT ctid FROM hookonce_queue
                              WHERE stopped_tenant IS NULL AND sink = q.name AND NOT blocked AND isfinite(available_at)
                                AND available_at = q.at LIMIT $most FOR NO KEY UPDATE SKIP LOCKED) AS free
            LIMIT $most))
  RETURNING 1)
SELECT count(*) FROM resumed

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
     SET available_at = 'infinity', lease_token = NULL, outage = NULL,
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
