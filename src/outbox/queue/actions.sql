-- An operator's changes to the queues. $ids is an array of message ids, and $sink the only sink to change, or null.
-- The array is written as ANY ((SELECT $ids::bigint[])::bigint[]), so that it is parsed once and the plan does not depend
-- on its length.
-- set: queue_action $ids $sink $note $resends

-- name: queue_lock
SELECT FROM outbox WHERE id = ANY ((SELECT $ids::bigint[])::bigint[]) ORDER BY id FOR UPDATE

-- name: queue_retry
-- with: queue_action
-- Makes unfinished deliveries due, with a fresh count of attempts. What a filter withholds stays so.
UPDATE hookonce_queue
   SET attempts = 0, available_at = now(), lease_token = NULL, first_sent_at = NULL, outage = NULL, recoveries = NULL
 WHERE message_id = ANY ((SELECT $ids::bigint[])::bigint[]) AND ($sink::text IS NULL OR sink = $sink)
   AND (available_at < '9000-01-01' OR available_at = 'infinity')

-- name: queue_resend
-- with: queue_action
-- Starts the messages that are in no queue afresh. Clearing published_at queues a forward, and has any other message
-- routed to all of its sinks again.
UPDATE outbox
   SET attempts = 0, available_at = now(), first_sent_at = NULL, published_at = NULL,
       delivered_to = CASE WHEN published_at IS NULL THEN delivered_to END,
       last_error = CASE WHEN published_at IS NULL THEN last_error END
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])
   AND (SELECT true FROM hookonce_queue WHERE message_id = id LIMIT 1) IS NULL

-- name: queue_forget_resend
-- with: queue_action
-- The trigger hookonce_message_replayed keeps replay_sinks only if the next statement changes the column, so the value
-- of an earlier resend is cleared first.
UPDATE outbox SET replay_sinks = NULL
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[]) AND published_at IS NOT NULL AND replay_sinks IS NOT NULL

-- name: queue_resend_to_sink
-- with: queue_action
-- Like queue_resend, for the messages that are not in the queue of the sink $sink. A finished message goes to no other
-- sink, and the deliveries to other sinks stay as they are.
UPDATE outbox
   SET published_at = NULL,
       delivered_to = nullif(array_remove(delivered_to, $sink), '{}'),
       skipped_sinks = nullif(array_remove(skipped_sinks, $sink), '{}'),
       replay_sinks = CASE WHEN published_at IS NOT NULL OR replay_sinks IS NOT NULL
                           THEN array_append(array_remove(replay_sinks, $sink), $sink) END,
       last_error = CASE WHEN published_at IS NULL THEN last_error END,
       (attempts, available_at, first_sent_at) = (
         SELECT attempts, available_at, first_sent_at WHERE published_at IS NULL AND routing IS NOT NULL
         UNION ALL
         SELECT 0, now(), NULL WHERE published_at IS NOT NULL OR routing IS NULL)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])
   AND (SELECT true FROM hookonce_queue WHERE message_id = id AND sink = $sink) IS NULL

-- name: queue_skip
-- with: queue_action
-- The trigger hookonce_message_changed deletes the deliveries, here and in the next statement.
UPDATE outbox SET published_at = now(), skipped_at = now(), last_error = 'skipped'
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])

-- name: queue_skip_for_sink
-- with: queue_action
UPDATE outbox SET skipped_sinks = array_append(skipped_sinks, $sink)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])

-- name: queue_release
-- with: queue_action
-- Precedes a retry or a skip: resolves the messages' reviews, and lets their own destinations be tried again if those are
-- gone or throttled. A skip that names no sink ends only a stop that the message has caused.
-- IS TRUE makes PostgreSQL use a hash, where a join could compare every message with every review.
WITH changed AS (
  SELECT id, coalesce(idempotency_key, 'outbox:' || id) AS key, sink, source_endpoint, published_at, delivered_to, skipped_sinks
    FROM outbox WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])
), resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = $note
   WHERE provider = 'outbox' AND resolved_at IS NULL AND ($sink::text IS NULL OR endpoint IN ($sink, ''))
     AND reason <> 'applied_with_error' -- only a replay applies such a forward again
     AND (event_id IN (SELECT key FROM changed)) IS TRUE
), destination (name) AS (
  SELECT unnest(ARRAY[sink, sink || '/' || split_part(source_endpoint, '/', 2)]) FROM changed
  UNION SELECT $sink FROM changed
  UNION SELECT unnest(delivered_to || skipped_sinks) FROM changed WHERE published_at IS NOT NULL
  UNION SELECT sink FROM hookonce_queue WHERE message_id = ANY (ARRAY(SELECT id FROM changed WHERE sink IS NULL))
)
UPDATE hookonce_sinks
   SET gone = false, throttled_until = NULL, error = NULL, message = NULL, resume_note = $note
 WHERE (gone OR throttled_until > now()) AND ($sink IS NULL OR split_part(name, '/', 1) = $sink) AND name IN (TABLE destination)
   AND ($resends OR $sink IS NOT NULL OR message IN (SELECT key FROM changed))

-- name: queue_make_due
-- Ends the backoff of the failed deliveries to a destination, SINK or SINK/TENANT.
UPDATE hookonce_queue SET available_at = now()
 WHERE sink = split_part($destination, '/', 1) AND NOT blocked AND isfinite(available_at)
   AND available_at > now() AND available_at < '9000-01-01' AND attempts > 0 AND lease_token IS NULL
   AND (SELECT true FROM outbox
         WHERE id = message_id AND split_part($destination, '/', 2) IN ('', split_part(source_endpoint, '/', 2)) FOR NO KEY UPDATE)
