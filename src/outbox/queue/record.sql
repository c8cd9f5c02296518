-- The notes at the top of sink_queue.sql apply here too.

-- part: record_lock
-- Two statements record the results of attempts: one for those that were delivered, and one for all others. PostgreSQL
-- pays for a statement's size at every execution, and most batches need only the first. Both begin with this part.
--   $1 {lease token: {row, outcome, ...}}
--      outcome        delivered, contradictory or superseded, which finish the delivery; failed or dead;
--                     returned (it was never started) or running (its lease is renewed)
--      wait           the seconds until the delivery is due again
--      seen           the sink may have the message
--      echoed         the forward's key was echoed
--      unordered      no delivery waits for this one
--      error          with failed_itself and unconfirmed, which a later claim returns as the delivery's past
--      failure        what hookonce_attempts keeps of a failed attempt
--      reason, advice of the review to open
-- They return {token: whether the lease still held}. A token is missing if its message or delivery is locked: try again.
WITH result AS MATERIALIZED (
  SELECT key AS token, (value ->> 'row')::bigint AS id, value ->> 'outcome' AS outcome, value ? 'echoed' AS echoed
    FROM jsonb_each($1)
), locked AS MATERIALIZED (
  -- A forward is not superseded while an application's transaction that called hookonce_once is open.
  SELECT id FROM outbox
   WHERE id = ANY (ARRAY(SELECT id FROM result
                          WHERE outcome <> 'superseded' OR (SELECT true FROM outbox WHERE id = result.id FOR UPDATE SKIP LOCKED)))
     FOR NO KEY UPDATE SKIP LOCKED
), ours AS MATERIALIZED (
  -- The deliveries that still have our lease token and could be locked.
  SELECT message_id, sink, lease_token, attempts, first_sent_at,
         $1 -> lease_token::text AS result, $1 -> lease_token::text ->> 'outcome' AS outcome
    FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(TABLE locked)) AND $1 ? lease_token::text
     FOR UPDATE SKIP LOCKED
)

-- part: record_result
SELECT (SELECT coalesce(json_object_agg(token, recorded), '{}')
          FROM result, LATERAL (SELECT token::bigint IN (SELECT lease_token FROM ours) OFFSET 0) AS r (recorded)
         WHERE recorded OR (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token = token::bigint) IS NULL),

-- part: record_confirmations
  -- The trigger hookonce_forward_confirmed sets confirmed_at, which the dispatcher's role may not update.
  FROM set_config('hookonce.confirmed', concat(',', (SELECT string_agg(id || ',', '') FROM result WHERE echoed)), true)

-- name: sink_queue_record_delivered
-- include: record_lock
, delivered AS (
  DELETE FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM ours)) AND (lease_token IN (SELECT lease_token FROM ours)) IS TRUE
  RETURNING message_id, sink, order_key, attempts, first_sent_at, lease_token
)
-- include: record_result
       (SELECT hookonce_queue_summarize(
                 array_agg(message_id),
                 jsonb_object_agg(message_id, sinks) || jsonb_build_object('attempts', jsonb_object_agg(message_id, attempts),
                                                                           'first_sent_at', jsonb_object_agg(message_id, since)))
          FROM (SELECT message_id, array_agg(sink)::text AS sinks, max(attempts) AS attempts, min(first_sent_at) AS since
                  FROM delivered GROUP BY 1) AS by_message),
       (SELECT hookonce_queue_advance(array_agg(order_key), array_agg(message_id)) FROM delivered
         WHERE NOT $1 -> lease_token::text ? 'unordered' HAVING count(*) > 0)
-- include: record_confirmations

-- name: sink_queue_record_others
-- include: record_lock
, closed AS (
  -- These forwards keep an error. The trigger hookonce_message_changed deletes their deliveries.
  UPDATE outbox
     SET (published_at, attempts, delivered_to, skipped_at, last_error) = (
         SELECT now(), attempts, CASE outcome WHEN 'contradictory' THEN ARRAY[sink] END,
                CASE outcome WHEN 'superseded' THEN now() END,
                CASE outcome WHEN 'superseded' THEN 'superseded by a newer event' ELSE result ->> 'error' END
           FROM ours WHERE message_id = id)
   WHERE id = ANY (ARRAY(SELECT message_id FROM ours WHERE outcome IN ('contradictory', 'superseded')))
), kept AS (
  UPDATE hookonce_queue
     SET (lease_token, attempts, available_at, first_sent_at, last_error, failed_attempt, unconfirmed_at) = (
         SELECT CASE WHEN outcome = 'running' THEN lease_token END, attempts - (outcome = 'returned')::integer,
                CASE WHEN outcome = 'dead' THEN 'infinity' ELSE now() + make_interval(secs => wait) END,
                CASE WHEN seen THEN first_sent_at END, coalesce(error, last_error),
                CASE WHEN error IS NULL THEN failed_attempt WHEN failed_itself THEN attempts END,
                nullif(ARRAY(SELECT at FROM unnest(unconfirmed_at) AS at WHERE at >= first_sent_at
                             UNION ALL SELECT now() WHERE unconfirmed), '{}')
           FROM jsonb_to_record($1 -> lease_token::text)
                AS r (outcome text, wait float8, seen boolean, error text, failed_itself boolean, unconfirmed boolean))
   WHERE message_id = ANY (ARRAY(SELECT message_id FROM ours WHERE outcome IN ('failed', 'dead', 'returned', 'running')))
     AND (lease_token IN (SELECT lease_token FROM ours WHERE outcome IN ('failed', 'dead', 'returned', 'running'))) IS TRUE
), remembered AS (
  INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, status, sink, destination, error)
  SELECT message_id, lease_token, now() - started_ms_ago * interval '1 millisecond', attempts, duration_ms,
         nullif(status, 0), sink, nullif(destination, ''), result ->> 'error'
    FROM ours, jsonb_to_record(result -> 'failure') AS f (started_ms_ago bigint, duration_ms integer, status integer, destination text)
   WHERE result ? 'failure'
      ON CONFLICT DO NOTHING
), forgotten AS (
  -- Each delivery keeps its first failure and its latest nine.
  DELETE FROM hookonce_attempts WHERE ctid = ANY (ARRAY(
    SELECT old.ctid FROM ours, LATERAL (
      SELECT ctid FROM (SELECT ctid, at FROM hookonce_attempts
                         WHERE message_id = ours.message_id AND sink = ours.sink AND lease_token <> ours.lease_token
                         ORDER BY at OFFSET 1) AS after_the_first
       ORDER BY at DESC OFFSET 8) AS old
     WHERE result ? 'failure'))
), reviewed AS (
  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
  SELECT 'outbox', sink, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = message_id),
         result ->> 'reason',
         jsonb_strip_nulls(jsonb_build_object('error', result -> 'error', 'advice', result -> 'advice',
                                              'attempts', attempts, 'message', message_id))
    FROM ours WHERE result ->> 'reason' IS NOT NULL
  ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
  RETURNING 1
)
-- include: record_result
       (SELECT count(*) FROM reviewed)
-- include: record_confirmations

-- name: sink_queue_reject
-- Stands in for a result that the database has refused, for example because of somebody's trigger or constraint.
--   $1 the message   $2 the lease token   $3 the error   $4 the seconds until it is retried, or -1 to dead-letter it
--   $5 the sink   $6 the reason of a review
UPDATE hookonce_queue
   SET lease_token = NULL, last_error = $3, failed_attempt = NULL,
       available_at = CASE WHEN $4 < 0 THEN 'infinity' ELSE now() + make_interval(secs => $4) END
 WHERE (SELECT true FROM outbox WHERE id = $1 FOR NO KEY UPDATE) AND message_id = $1 AND lease_token = $2::bigint

-- name: sink_queue_reject_review
INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
SELECT 'outbox', $5, coalesce(idempotency_key, 'outbox:' || id), $6, jsonb_build_object('error', $3, 'message', id)
  FROM outbox WHERE id = $1
    ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
