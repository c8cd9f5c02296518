-- import: admin/sql_parts.sql

-- name: description_beyond_purge
-- Returns 1 if purge may have deleted messages of the period. A deleted row leaves no trace, but purge deletes by
-- age: it has not reached the period if it never ran since then, or has kept an event that was finished before it.
-- $takes_messages: the sink takes handlers' messages, so one of those is proof too.
SELECT (EXISTS (SELECT FROM hookonce_actions WHERE command LIKE 'purge%' AND changed > 0 AND at >= period.since)
        AND (SELECT true FROM webhook_inbox AS w
              WHERE received_at < period.since AND processed_at < period.since
                AND (SELECT count(*) = count(*) FILTER (WHERE published_at < period.since) FROM outbox
                      WHERE (source_provider, source_endpoint, source_event_id) = (w.provider, w.endpoint, w.event_id)
                        AND sink IS NOT NULL)
              ORDER BY received_at LIMIT 1) IS NULL
        AND NOT ($takes_messages AND EXISTS (SELECT FROM outbox WHERE sink IS NULL AND published_at < period.since)))::integer
  FROM coalesce(lower($period::tstzrange), '-infinity') AS period (since)

-- name: description_holds
-- The first few endpoints and sinks for which an action's work will wait: whether it is a sink, its name and its state.
-- The work is that of the events $keys, the messages $ids, the message of $review, $endpoint ('': any) and
-- $sink. A name covers its tenants. $resumes: the action ends the endpoint's pause, and restarts no sink that is gone.
-- Neither does a move to the front, whose forwards are $moved.
WITH work (endpoint, sink) AS (
  SELECT split_part(key, ' ', 2), NULL FROM unnest($keys::text[]) AS key
  UNION SELECT source_endpoint, sink FROM outbox WHERE id = ANY ((SELECT $ids::bigint[] || $moved::bigint[])::bigint[])
  UNION SELECT source_endpoint, q.sink FROM hookonce_queue AS q JOIN outbox ON id = q.message_id
         WHERE $sink::text IS NULL AND id = ANY ((SELECT $ids::bigint[])::bigint[])
  UNION SELECT source_endpoint, sink FROM outbox WHERE idempotency_key = (SELECT event_id FROM webhook_reviews WHERE id = $review)
  UNION SELECT $endpoint, $sink
), holds (is_sink, name, state) AS (
  SELECT false, endpoint, 'paused' FROM hookonce_pauses WHERE NOT $resumes
  UNION ALL
  SELECT true, name, CASE WHEN paused_at IS NULL THEN 'gone' ELSE 'paused' END FROM hookonce_sinks
   WHERE paused_at IS NOT NULL OR gone AND ($resumes OR $ids::bigint[] IS NULL AND $moved::bigint[] IS NOT NULL)
)
SELECT DISTINCT holds.*
  FROM holds, work, LATERAL (SELECT CASE WHEN is_sink THEN sink || coalesce(substring(endpoint FROM '/.*'), '') ELSE endpoint END) AS w (own)
 WHERE own = '' OR starts_with(own || '/', name || '/') OR starts_with(name, own || '/')
 ORDER BY 1, 2 LIMIT 5

-- name: description_unforwarded
-- Counts, for each section, the events $keys that have no forward. A retry creates one only for a filtered event.
SELECT split_part(endpoint, '/', 1), count(*)
  FROM (SELECT split_part(key, ' ', 1) AS provider, split_part(key, ' ', 2) AS endpoint,
               substring(key FROM '^[^ ]* [^ ]* (.*)') AS event_id FROM unnest($keys::text[]) AS key) AS e
 WHERE (SELECT NOT :receipt_filtered FROM webhook_inbox WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id))
   AND (SELECT true FROM outbox WHERE (source_provider, source_endpoint, source_event_id) = (e.provider, e.endpoint, e.event_id)
                                  AND sink IS NOT NULL LIMIT 1) IS NULL
 GROUP BY 1 ORDER BY 1

-- name: description_marks
-- Counts the finished forwards among $ids that hookonce_once has marked, that an echo has confirmed, and the others.
SELECT count(mark), count(applied_at) - count(mark), count(*) FILTER (WHERE applied_at IS NULL AND state = 'processed')
  FROM hookonce_forwards, LATERAL (SELECT (SELECT true FROM hookonce_applied WHERE message = id)) AS m (mark)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])

-- name: description_risky
-- Counts the unmarked forwards that were first sent longer ago than their sink's window, or were dead-lettered as
-- unconfirmed, except the replays. A skip resolves such a review, usually because the effect was there, so it still counts.
--   $windows lines "SINK SECONDS"
SELECT count(*)
  FROM :messages_with_state AS m
  LEFT JOIN (SELECT split_part(line, ' ', 1) AS sink, split_part(line, ' ', 2)::bigint AS seconds
               FROM unnest(string_to_array($windows, E'\n')) AS line WHERE line <> '') AS windows USING (sink)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[]) AND id NOT IN (SELECT unnest((SELECT $replays::bigint[])))
   AND (first_sent_at <= now() - make_interval(secs => seconds)
        OR (SELECT true FROM webhook_reviews
             WHERE (provider, endpoint, event_id, reason) = ('outbox', m.sink, m.idempotency_key, 'message_may_be_there')
               AND (resolved_at IS NULL OR m.state = 'skipped')))
   AND (SELECT true FROM hookonce_applied WHERE message = id) IS NULL

-- name: description_events_of
-- Counts the forwards $ids, and names the events of the first $most, each with its type.
SELECT cardinality($ids::bigint[]), string_agg(format('%s (%s)', left(o.source_event_id, 100), left(o.event_type, 60)), ', ' ORDER BY o.id)
  FROM outbox AS o WHERE o.id = ANY (ARRAY(SELECT unnest($ids::bigint[]) ORDER BY 1 LIMIT $most))

-- name: description_replayed
-- Counts the forwards among $ids whose last delivery was a replay already, and tells when the latest of those was requested.
SELECT count(*), to_char(to_timestamp(max(o.replay::numeric)) AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS "UTC"')
  FROM outbox AS o WHERE o.id = ANY ((SELECT $ids::bigint[])::bigint[]) AND o.replay IS NOT NULL

-- name: description_overruled
-- with: filters $rules $overrules
-- Counts the forwards among $chosen that a newer event has superseded. $overrules is false.
SELECT count(*) FROM unnest($chosen::bigint[]) AS chosen (id) WHERE :message_superseded

-- name: description_withheld
-- Counts the messages among $ids that a filter withholds from $sink, or from any sink if that is null.
SELECT count(DISTINCT message_id) FROM hookonce_queue
 WHERE message_id = ANY ($ids::bigint[]) AND state = 'withheld' AND coalesce(sink = split_part($sink, '/', 1), true)

-- name: description_sending
-- Counts the messages among $ids that are being sent to $sink, or to any sink if that is null.
SELECT count(DISTINCT id) FROM unnest($ids::bigint[]) AS chosen (id),
       LATERAL (SELECT sink, state FROM hookonce_queue_states WHERE message_id = id OFFSET 0) AS q
 WHERE state = 'sending' AND coalesce(sink = split_part($sink, '/', 1), true)

-- name: description_blockers
-- The first few blocked forwards among those whose keys are the lines of $keys: their events, and the events that block them.
SELECT source_event_id, blocker
  FROM (SELECT o.id, o.source_event_id,
               (SELECT :delivery_blocker FROM hookonce_queue_states AS d WHERE message_id = o.id) AS blocker
          FROM outbox AS o WHERE o.idempotency_key = ANY (string_to_array($keys, E'\n')) AND o.sink IS NOT NULL) AS named
 WHERE blocker IS NOT NULL ORDER BY id LIMIT 3

-- name: description_given_key
-- The provider, the endpoint and the event id in given.key, which is an :event_key.
(split_part(given.key, ' ', 1), split_part(given.key, ' ', 2), substring(given.key FROM '^[^ ]* [^ ]* (.*)'))

-- name: description_skipped
-- Counts the skipped ones among the forwards $ids, and among the receipts $keys.
SELECT (SELECT count(*) FROM unnest($ids::bigint[]) AS chosen (message),
               LATERAL (SELECT FROM hookonce_forwards WHERE id = message AND state = 'ignored' OFFSET 0) AS forward),
       (SELECT count(*) FROM unnest($keys::text[]) AS given (key),
               LATERAL (SELECT FROM webhook_inbox
                         WHERE (provider, endpoint, event_id) = :description_given_key AND processed_at IS NOT NULL AND :receipt_skipped
                        OFFSET 0) AS receipt)

-- name: description_event_states
-- Counts the events $keys by state. A failed request has no receipt.
SELECT coalesce(e.state, 'not stored'), count(*)
  FROM unnest($keys::text[]) AS given (key) LEFT JOIN LATERAL (
       SELECT event.state FROM webhook_inbox AS w, LATERAL :event_of_receipt AS event
        WHERE (w.provider, w.endpoint, w.event_id) = :description_given_key
       OFFSET 0) AS e ON true
 GROUP BY 1 ORDER BY 2 DESC, 1

-- name: description_endpoints
-- The endpoints of those events among $keys that share their id with another; null if none does.
SELECT string_agg(DISTINCT endpoint, ', ' ORDER BY endpoint)
  FROM (SELECT split_part(key, ' ', 2) AS endpoint, count(*) OVER (PARTITION BY substring(key FROM '^[^ ]* [^ ]* (.*)')) AS copies
          FROM unnest($keys::text[]) AS key) AS events
 WHERE copies > 1

-- name: description_error
-- An error whose cause has the key $cause, from the first of the events $keys or of the messages $ids.
SELECT last_error FROM unnest(($keys::text[])[:20]) AS given (key), LATERAL (
       SELECT endpoint, last_error, test FROM webhook_inbox
        WHERE (provider, endpoint, event_id) = :description_given_key
       OFFSET 0) AS receipt
 WHERE $cause IN (:receipt_cause, :receipt_broad_cause)
UNION ALL
SELECT last_error FROM hookonce_queue AS q, LATERAL (SELECT o.test FROM outbox AS o WHERE o.id = q.message_id) AS message
 WHERE message_id = ANY (($ids::bigint[])[:20]) AND $cause IN (:message_cause, :message_broad_cause)
LIMIT 1

-- name: description_paused_forwards
-- The first few paused forwards that have unsent events. All deliveries of a sink have one section, so one tells it.
SELECT name FROM hookonce_sinks AS s, LATERAL (
       SELECT (SELECT split_part(source_endpoint, '/', 1) FROM outbox WHERE id = hookonce_queue.message_id AND outbox.sink IS NOT NULL)
         FROM hookonce_queue WHERE sink = split_part(s.name, '/', 1) LIMIT 1) AS first (section)
 WHERE paused_at IS NOT NULL AND section = coalesce(split_part($endpoint, '/', 1), section)
 ORDER BY 1 LIMIT 5

-- name: description_by_sink
-- Counts the messages $ids for each sink that gets them again: $sink, or else those that have or await them.
SELECT receiver.name, count(DISTINCT id)
  FROM outbox, unnest(CASE WHEN coalesce(sink, $sink) IS NOT NULL THEN ARRAY[coalesce(sink, split_part($sink, '/', 1))]
                           WHEN published_at IS NOT NULL THEN delivered_to || skipped_sinks
                           ELSE ARRAY(SELECT q.sink FROM hookonce_queue AS q WHERE message_id = outbox.id) END) AS receiver (name)
 WHERE id = ANY ((SELECT $ids::bigint[])::bigint[])
 GROUP BY 1 ORDER BY 1
