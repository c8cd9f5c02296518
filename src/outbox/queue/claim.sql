-- The notes at the top of sink_queue.sql apply here too. The parts are conditions on a delivery q of hookonce_queue.
-- import: outbox/queue/sink_queue.sql

-- part: claim_earlier
-- An unblocked delivery of the same aggregate that must be sent first.
SELECT true FROM hookonce_queue
 WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 < q.message_id LIMIT 1

-- part: claim_is_head
-- No delivery of the aggregate must be sent first. If q was routed behind others, a blocked one counts too.
CASE WHEN q.follows
     THEN (SELECT true FROM hookonce_queue
            WHERE order_key = q.order_key AND message_id * 1 < q.message_id ORDER BY message_id * 1 DESC LIMIT 1)
     ELSE (
       -- include: claim_earlier
     ) END IS NULL

-- part: claim_is_after_cursor
-- The tier is read from its cursor on, or from its newest delivery. Parked deliveries (sweep.sql) are due before 1970.
(available_at, message_id) > (
  greatest('epoch', timestamptz 'epoch' + tier.due_us * interval '1 microsecond',
           CASE WHEN tier.caught_up THEN now() - interval '5 seconds' END,
           (SELECT available_at FROM hookonce_queue
             WHERE tier.newest AND sink = wanted.name AND NOT blocked AND isfinite(available_at)
               AND available_at <= now() AND attempts = 0
             ORDER BY available_at DESC LIMIT 1)),
  coalesce(tier.after_id, 0))

-- part: claim_overlaps_none
-- A replayed message waits while a later one of its aggregate is in flight.
(SELECT true FROM hookonce_queue
  WHERE (~order_key) = (~q.order_key) AND blocked::integer = 0 AND message_id + 0 > q.message_id
    AND lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' LIMIT 1) IS NULL

-- part: claim_locks_message
-- FOR UPDATE skips the message while an application's transaction that called hookonce_once is open. The forward of a
-- tenant that is paused or held is skipped too.
(SELECT true FROM outbox
  WHERE (outbox.sink IS NULL OR strpos(source_endpoint, '/') = 0
         OR source_endpoint NOT IN (SELECT endpoint FROM hookonce_pauses)
            AND outbox.sink || '/' || split_part(source_endpoint, '/', 2) NOT IN (TABLE held))
    AND id = message_id FOR UPDATE SKIP LOCKED)

-- part: claim_tier
-- Locks the first due deliveries in a tier of a sink. One that is no head will be blocked, which needs a lock on an
-- earlier one.
SELECT q.ctid AS row_version, head, available_at AS due_at, lease_token AS lost_token
  FROM hookonce_queue AS q, LATERAL (SELECT
         -- include: claim_is_head
       OFFSET 0) AS place (head)
 WHERE sink = wanted.name AND NOT blocked AND isfinite(available_at) AND available_at <= now()
   AND (attempts > 0) = tier.retries AND attempts < $max_attempts AND
   -- include: claim_is_after_cursor
   AND
   -- include: claim_overlaps_none
   AND CASE WHEN head OR (
              -- include: claim_earlier
              FOR SHARE SKIP LOCKED) THEN
         -- include: claim_locks_message
       END
 ORDER BY available_at, message_id LIMIT tier.most
   FOR NO KEY UPDATE OF q SKIP LOCKED

-- name: sink_queue_claim
-- Leases due deliveries, and blocks those that turn out to have an earlier delivery in their aggregate.
--   $sinks     {sink: {most, tiers: [{retries, most, newest, and the members of its struct sink_cursor}]}}
--              A tier has the sink's untried deliveries or its retries. Tiers are read in order until the sink has its most.
--   $forwards  {sink: the endpoint that forwards to it, or ""}
-- Returns the CLAIM_ columns of attempt.h, or a single row of nulls if deliveries were blocked but none was leased.
WITH held AS (
  -- include: sink_queue_held
), wanted AS (
  -- A sink gets nothing while it is held, or while the endpoint that forwards to it is paused.
  SELECT * FROM jsonb_each($sinks) AS given (name, options)
   WHERE name NOT IN (TABLE held)
     AND name NOT IN (SELECT key FROM jsonb_each_text($forwards) JOIN hookonce_pauses ON endpoint = value)
), due AS (
  SELECT of_sink.* FROM wanted, LATERAL (
    SELECT of_tier.*
      FROM jsonb_to_recordset(options -> 'tiers')
           AS tier (retries boolean, most integer, newest boolean, due_us bigint, after_id bigint, caught_up boolean), LATERAL (
             -- include: claim_tier
           ) AS of_tier
     LIMIT (options ->> 'most')::integer) AS of_sink
), behind AS (
  -- A row that has changed since this statement's snapshot has another ctid, and is left to the next claim.
  UPDATE hookonce_queue SET blocked = true, attempts = 0, lease_token = NULL, outage = NULL, recoveries = NULL
    FROM due WHERE ctid = row_version AND NOT head
  RETURNING message_id
), leased AS (
  UPDATE hookonce_queue
     SET attempts = attempts + 1, available_at = now() + make_interval(secs => $lease_seconds),
         lease_token = nextval('outbox_lease_tokens'), first_sent_at = coalesce(first_sent_at, now())
    FROM due WHERE ctid = row_version AND head
  RETURNING message_id, sink, lease_token, attempts, first_sent_at, due_at, lost_token, failed_attempt, last_error,
            unconfirmed_at, recoveries
)
SELECT key, lease_token, event_type, aggregate_type, aggregate_id,
       CASE WHEN forward THEN '' -- its body is in the receipt
            ELSE json_build_object('id', key, 'type', event_type,
                                   'timestamp', to_char(created_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
                                   'aggregate_type', aggregate_type, 'aggregate_id', aggregate_id, 'data', payload)::text END,
       message_id, attempts, extract(epoch FROM now() - nullif(first_sent_at, now()))::bigint, forward, sink,
       (date_part('epoch', due_at) * 1000000)::bigint,
       -- The past. An attempt whose dispatcher died has left a gap in the numbers. An operator's retry restarts them,
       -- and resets first_sent_at.
       CASE WHEN failed_attempt IS NOT NULL AND attempts IN (1, failed_attempt + 1) THEN coalesce(last_error, 'failed') END,
       (SELECT count(*) FROM unnest(unconfirmed_at) AS at WHERE at >= first_sent_at), ordered, lost_token, recoveries,
       attempts > 1 OR last_error IS NOT NULL
  FROM leased
       JOIN LATERAL (SELECT coalesce(idempotency_key, 'outbox:' || id) AS key, event_type, aggregate_type, aggregate_id,
                            created_at, payload, sink IS NOT NULL AS forward, ordered
                       FROM outbox WHERE id = message_id OFFSET 0) AS message ON true
       FULL JOIN (SELECT FROM behind LIMIT 1) AS any_blocked ON true

-- name: sink_queue_lost
-- Adds the attempts whose expired leases a claim has taken over to the history. Returns the rows for lost_attempts.h.
--   $attempts [{id, name, token, number, due_us}]: the message, the sink, and the attempt's token, number and end of lease
WITH lost AS (
  SELECT given.*, least(greatest(expired_at - make_interval(secs => $lease_seconds), first_sent_at), expired_at) AS leased_at, expired_at
    FROM jsonb_to_recordset($attempts) AS given (id bigint, name text, token bigint, number integer, due_us bigint),
         LATERAL (SELECT first_sent_at, timestamptz 'epoch' + due_us * interval '1 microsecond' AS expired_at
                    FROM hookonce_queue WHERE message_id = id AND sink = name OFFSET 0) AS delivery
   WHERE number > 0
), remembered AS (
  INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, sink, error)
  SELECT id, token, leased_at, number, 0, name, $error FROM lost
      ON CONFLICT DO NOTHING
)
SELECT DISTINCT to_json(leased_at) #>> '{}', to_json(expired_at) #>> '{}' FROM lost ORDER BY 1
