-- The notes at the top of sink_queue.sql apply here too.
-- import: outbox/queue/recovery.sql
--
-- Two statements record the results of attempts: one for those that were delivered, and one for all others. PostgreSQL
-- pays for a statement's size at every execution, and most batches need only the first. Both return
-- {lease token: whether the lease still held}. A token is missing if its message or delivery is locked: try again.

-- set: record $results

-- part: record_ours
-- Reads the results, and locks the deliveries that still have our lease token. The outcome is
--   delivered, contradictory or superseded, which finish the delivery; failed or dead;
--   returned (it was never started) or running (its lease is renewed).
WITH result AS (
  SELECT * FROM jsonb_to_recordset($results) AS r (
    token bigint, id bigint, outcome text,
    -- For recovery.h: where it was delivered, or whose recovery makes it due again.
    destination text,
    -- The forward's key was echoed; no delivery waits for this one.
    echoed boolean, unordered boolean,
    -- For an unfinished delivery: the seconds until it is due again, and whether the sink may have the message.
    wait float8, seen boolean,
    -- A later claim returns these as the delivery's past.
    error text, failed_itself boolean, unconfirmed boolean,
    -- For hookonce_attempts, and for the review to open.
    started_ms_ago bigint, duration_ms integer, status integer, url text, reason text, advice text)
), ours AS (
  SELECT * FROM result, LATERAL (
    SELECT sink, attempts FROM hookonce_queue WHERE message_id = id AND lease_token = token FOR UPDATE SKIP LOCKED) AS delivery
   -- A forward is not superseded while an application's transaction that called hookonce_once is open.
   WHERE CASE outcome WHEN 'superseded' THEN (SELECT true FROM outbox WHERE id = result.id FOR UPDATE SKIP LOCKED)
                      ELSE (SELECT true FROM outbox WHERE id = result.id FOR NO KEY UPDATE SKIP LOCKED) END
)

-- part: record_tokens
(SELECT coalesce(json_object_agg(token, token IN (SELECT token FROM ours)), '{}') FROM result
  WHERE token IN (SELECT token FROM ours)
     OR (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token = token) IS NULL)

-- part: record_confirmations
-- The trigger hookonce_forward_confirmed sets confirmed_at, which the dispatcher's role may not update.
FROM set_config('hookonce.confirmed', concat(',', (SELECT string_agg(id || ',', '') FROM result WHERE echoed)), true)

-- name: sink_queue_record_delivered
-- with: record
-- Deletes the deliveries, notes in their messages which sinks have them, and unblocks their successors.
-- The second column lists the destinations for which this is a sign of recovery.
-- include: record_ours
, delivered AS (
  DELETE FROM hookonce_queue
   WHERE message_id = ANY (ARRAY(SELECT id FROM ours)) AND lease_token = ANY (ARRAY(SELECT token FROM ours))
  RETURNING message_id, sink, order_key, attempts, first_sent_at, lease_token
), by_message AS (
  SELECT message_id, array_agg(sink)::text AS sinks, max(attempts) AS attempts, min(first_sent_at) AS since
    FROM delivered GROUP BY 1
)
SELECT
  -- include: record_tokens
  , (SELECT string_agg(destination, ' ') FROM (SELECT DISTINCT destination FROM ours) AS signs WHERE (
       -- include: recovery_waiting
       LIMIT 1) IS NOT NULL),
    (SELECT hookonce_queue_summarize(
              array_agg(message_id),
              jsonb_object_agg(message_id, sinks) || jsonb_build_object('attempts', jsonb_object_agg(message_id, attempts),
                                                                        'first_sent_at', jsonb_object_agg(message_id, since)))
       FROM by_message),
    (SELECT hookonce_queue_advance(array_agg(order_key), array_agg(message_id)) FROM delivered
      WHERE lease_token NOT IN (SELECT token FROM ours WHERE unordered) HAVING count(*) > 0)
-- include: record_confirmations

-- name: sink_queue_record_others
-- with: record
-- include: record_ours
, closed AS (
  -- These forwards keep an error. The trigger hookonce_message_changed deletes their deliveries.
  UPDATE outbox
     SET (published_at, attempts, delivered_to, skipped_at, last_error) = (
         SELECT now(), attempts, CASE outcome WHEN 'contradictory' THEN ARRAY[sink] END,
                CASE outcome WHEN 'superseded' THEN now() END,
                CASE outcome WHEN 'superseded' THEN 'superseded by a newer event' ELSE error END
           FROM ours WHERE id = outbox.id)
   WHERE id = ANY (ARRAY(SELECT id FROM ours WHERE outcome IN ('contradictory', 'superseded')))
), unfinished AS (
  SELECT * FROM ours WHERE outcome IN ('failed', 'dead', 'returned', 'running')
), kept AS (
  UPDATE hookonce_queue
     SET (lease_token, attempts, available_at, first_sent_at, last_error, failed_attempt, unconfirmed_at, outage) = (
         SELECT CASE WHEN outcome = 'running' THEN token END, attempts - (outcome = 'returned')::integer,
                CASE WHEN outcome = 'dead' THEN 'infinity' ELSE now() + make_interval(secs => wait) END,
                CASE WHEN seen THEN first_sent_at END, coalesce(error, last_error),
                CASE WHEN error IS NULL THEN failed_attempt WHEN failed_itself THEN attempts END,
                nullif(ARRAY(SELECT at FROM unnest(unconfirmed_at) AS at WHERE at >= first_sent_at
                             UNION ALL SELECT now() WHERE unconfirmed), '{}'),
                destination
           FROM unfinished WHERE token = lease_token)
   WHERE message_id = ANY (ARRAY(SELECT id FROM unfinished)) AND lease_token = ANY (ARRAY(SELECT token FROM unfinished))
), failure AS (
  SELECT * FROM ours WHERE duration_ms IS NOT NULL
), remembered AS (
  INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, status, sink, destination, error)
  SELECT id, token, now() - started_ms_ago * interval '1 millisecond', attempts, duration_ms, nullif(status, 0), sink,
         nullif(url, ''), error
    FROM failure
      ON CONFLICT DO NOTHING
), forgotten AS (
  -- Each delivery keeps its first failure and its latest nine.
  DELETE FROM hookonce_attempts WHERE ctid = ANY (ARRAY(
    SELECT old.ctid FROM failure, LATERAL (
      SELECT ctid FROM (SELECT ctid, at FROM hookonce_attempts
                         WHERE message_id = id AND sink = failure.sink AND lease_token <> token
                         ORDER BY at OFFSET 1) AS after_the_first
       ORDER BY at DESC OFFSET 8) AS old))
), reviewed AS (
  INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
  SELECT 'outbox', sink, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = ours.id), reason,
         jsonb_strip_nulls(jsonb_build_object('error', error, 'advice', advice, 'attempts', attempts, 'message', id))
    FROM ours WHERE reason IS NOT NULL
  ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
  RETURNING 1
)
SELECT
  -- include: record_tokens
  , NULL, (SELECT count(*) FROM reviewed)
-- include: record_confirmations

-- name: sink_queue_reject
-- Stands in for a result that the database has refused, for example because of somebody's trigger or constraint.
UPDATE hookonce_queue
   SET lease_token = NULL, last_error = $error, failed_attempt = NULL, outage = NULL,
       available_at = CASE WHEN $dead THEN 'infinity' ELSE now() + make_interval(secs => $wait) END
 WHERE (SELECT true FROM outbox WHERE id = $message FOR NO KEY UPDATE) AND message_id = $message AND lease_token = $token::bigint

-- name: sink_queue_reject_review
INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
SELECT 'outbox', $sink, coalesce(idempotency_key, 'outbox:' || id), $reason, jsonb_build_object('error', $error, 'message', id)
  FROM outbox WHERE id = $message
    ON CONFLICT (provider, endpoint, event_id, reason)
    DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL
