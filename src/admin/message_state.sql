-- The programs' one definition of the state of messages and deliveries, as parts (admin/sql.h).
--
-- A delivery is the sending of one message to one sink. While it is unfinished, only its row in hookonce_queue describes
-- it. The columns of outbox with the same names count only for a message that is in no queue: they hold its initial
-- state until it is routed, and its result once it is finished.
-- The views of db/schema.sql follow the same rules; test_message_states.py compares the two.

-- import: admin/sql_parts.sql

-- name: message_key
-- The id by which sinks and users know a message.
coalesce(idempotency_key, 'outbox:' || id)

-- name: message_redacted
-- The payload was purged or erased. Rows from before db/016_sinks.sql show this only by an empty payload.
coalesce(redacted, isfinite(published_at) AND payload = '{}', false)

-- name: finished_state
-- The state of a finished message.
CASE WHEN skipped_at IS NOT NULL THEN 'skipped'
     WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END

-- name: delivery_has_failed
-- The delivery waits for another attempt. An operator's retry resets the attempts and makes it due, but keeps the error.
(attempts > 0 OR last_error IS NOT NULL AND available_at > now())

-- name: delivery_state
-- The state of an unfinished delivery or message, from the columns of :queued_deliveries.
CASE WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'behind' END
     WHEN sending THEN 'sending'
     WHEN :delivery_has_failed THEN 'failing' ELSE 'waiting' END

-- name: delivery_hold
-- A lateral relation of at most one row: why the delivery d is held, and until when. A hold changes no delivery, so it shows
-- in no state. d has the columns sink and endpoint; the endpoint is null unless it is a forward.
(SELECT concat(subject, ' is ', how, CASE WHEN isfinite(until) THEN ' for another ' || date_trunc('second', until - now() + '0.999999 s')
                                          ELSE ' until it is resumed' END, ': ' || detail) AS why, until
   FROM (SELECT CASE WHEN d.endpoint IS NULL THEN 'sink ' ELSE 'forward ' END || name,
                CASE WHEN paused_at IS NOT NULL THEN 'paused' WHEN gone THEN 'gone' ELSE 'throttled' END,
                CASE WHEN paused_at IS NOT NULL OR gone THEN 'infinity' ELSE throttled_until END,
                CASE WHEN paused_at IS NOT NULL THEN pause_note ELSE error END
           FROM hookonce_sinks WHERE name IN (d.sink, d.sink || '/' || split_part(d.endpoint, '/', 2))
         UNION ALL
         SELECT 'endpoint ' || endpoint, 'paused', 'infinity', note
           FROM hookonce_pauses WHERE endpoint IN (d.endpoint, split_part(d.endpoint, '/', 1))) AS holds (subject, how, until, detail)
  WHERE until > now() ORDER BY until DESC LIMIT 1)

-- name: delivery_withheld
-- The sink's filter no longer takes the message (outbox/queue/routing.sql).
(available_at >= '9000-01-01' AND available_at < 'infinity')

-- name: lease_is_valid
-- A dispatcher is sending this row of hookonce_queue.
(lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at))

-- name: delay_end
-- Only the backlog needs this column, which the schema of 1.2.0 lacks. sinks.c replaces the part for it.
NULL::timestamptz

-- name: queued_deliveries
-- A relation of the unfinished deliveries. A blocked one is never due, and shows no attempts. A parked one is due.
(SELECT message_id, sink, last_error, first_sent_at, :lease_is_valid AS sending, attempts AS attempts_made, :delay_end AS delay_end,
        CASE WHEN blocked AND NOT :lease_is_valid AND NOT :delivery_withheld THEN 'infinity'
             WHEN available_at < 'epoch' THEN now()
             ELSE available_at END AS available_at,
        CASE WHEN blocked AND NOT :lease_is_valid THEN 0 ELSE attempts END AS attempts
   FROM hookonce_queue)

-- name: deliveries_summary
-- Aggregates over a message's deliveries. The first that is being sent, dead-lettered, scheduled or blocked stands for
-- the message. The error is that of the worst one.
bool_or(sending) AS sending, max(attempts) AS attempts,
coalesce(max(available_at) FILTER (WHERE sending),
         max(available_at) FILTER (WHERE available_at = 'infinity' AND attempts > 0), min(available_at)) AS available_at,
coalesce(min(last_error) FILTER (WHERE available_at = 'infinity' AND attempts > 0),
         min(last_error) FILTER (WHERE attempts > 0), min(last_error)) AS last_error

-- name: queued_messages
-- Like :queued_deliveries, with one row for each message.
(SELECT message_id, min(first_sent_at) AS first_sent_at, :deliveries_summary FROM :queued_deliveries AS d GROUP BY message_id)

-- name: message_progress
-- Columns of a message o and its row q of the queue, if it has one.
coalesce(q.available_at, o.available_at) AS available_at, coalesce(q.attempts, o.attempts) AS attempts,
CASE WHEN q.message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error


-- Totals join the whole queue. Its statistics are always stale, so an ordinary join could compare every message with
-- every delivery. A FULL JOIN is always a hash or merge join, and OFFSET 0 keeps it from being simplified.

-- name: unfinished_outbox
-- The rows of unfinished messages, with the columns that the monitor role may read.
(SELECT id, sink, aggregate_type, event_type, created_at, test, routing, delivered_to, replay_sinks, skipped_sinks,
        available_at, attempts, last_error
   FROM outbox WHERE published_at IS NULL)

-- name: unfinished_messages
-- A relation of all unfinished messages. For their totals, see backlog.sql.
(SELECT *, :delivery_state AS state
   FROM (SELECT id, sink, event_type, created_at, test, sending, :message_progress
           FROM :unfinished_outbox AS o FULL JOIN :queued_messages AS q ON message_id = id OFFSET 0) AS joined
  WHERE id IS NOT NULL)


-- Lists. maybe_unsent repeats the condition of the index hookonce_outbox_unsent, which finds ignored and skipped messages.

-- name: message_columns
-- The columns of a message o and its row q of :queued_messages.
id, idempotency_key, aggregate_type, aggregate_id, event_type, created_at, published_at, skipped_at, delivered_to, o.sink,
skipped_sinks, source_provider, source_endpoint, source_event_id, :message_key AS key, :message_redacted AS redacted,
published_at IS NOT NULL AND (delivered_to IS NULL OR o.last_error IS NOT NULL OR skipped_at IS NOT NULL) AS maybe_unsent,
coalesce(sending, false) AS sending,
CASE WHEN q.message_id IS NULL THEN o.first_sent_at ELSE q.first_sent_at END AS first_sent_at, :message_progress

-- name: attempted_deliveries
-- with: filters
-- A relation of the deliveries that can match a filter for the states or a cause, unless it asks for those that wait.
-- The conditions repeat the index hookonce_queue_attempted.
(SELECT message_id FROM hookonce_queue
  WHERE (attempts > 0 OR last_error IS NOT NULL)
    AND CASE WHEN available_at = 'infinity' THEN 'resting' WHEN last_error IS NULL THEN 'working' ELSE 'failing' END
        = ANY (CASE WHEN $states IN ('resting', 'working', 'paused') THEN ARRAY[$states::text]
                    WHEN $states IN ('failing', 'sending') THEN '{failing,working}' ELSE '{resting,failing,working}' END))

-- name: attempted_few
-- with: filters
-- Returns 1 if the filter for the states and the cause matches only :attempted_deliveries, and those are so few
-- that looking each up costs less than a pass over the queue.
SELECT CASE WHEN $cause::text IS NOT NULL OR string_to_array($states, ' ') <@ '{resting,failing,working,sending,paused}'
            THEN (SELECT (count(*) < 1000)::integer FROM (SELECT FROM :attempted_deliveries AS d LIMIT 1000) AS first)
            ELSE 0 END

-- The parameters of a list of messages, or of an action on them.
--   $older           the minimum age in seconds
--   $default_states  the states to use if $states is null
--   $keys            those of a selection
--   $latest_sinks    as written by forwards_latest_sinks
--   $overrules       an operator has typed or chosen the $ids
-- set: message_list filters $latest_sinks $overrules $older $default_states $limit $offset $keys $sink $kinds $tenant $is_resend $only_forwards

-- name: message_rows
-- The messages that a list considers. messages.c replaces this with one of the next three.
outbox

-- name: messages_first
-- with: message_list
-- The first unfinished messages, enough for eight times the limit and the offset. No index of outbox has them in
-- order, so they are taken from the queue and from those that wait for routing. One that a disabled trigger has left
-- in neither is missing here until migrate queues it, as the health check advises.
(SELECT o.*
   FROM ((SELECT DISTINCT ON (message_id) message_id FROM hookonce_queue ORDER BY 1 LIMIT (SELECT 8 * ($limit + $offset)))
         UNION
         (SELECT id FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 ORDER BY 1 LIMIT (SELECT 8 * ($limit + $offset)))
         ORDER BY 1 LIMIT 8 * ($limit + $offset)) AS first,
        LATERAL (SELECT * FROM outbox WHERE id = message_id OFFSET 0) AS o)

-- name: messages_attempted
-- with: message_list
-- The messages of :attempted_deliveries, and those that have failed before they were routed.
(SELECT o.*
   FROM (SELECT message_id FROM :attempted_deliveries AS d
         UNION
         SELECT id FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 AND (attempts > 0 OR last_error IS NOT NULL)
        ) AS attempted,
        LATERAL (SELECT * FROM outbox WHERE id = message_id OFFSET 0) AS o)

-- name: messages_plausible
-- with: message_list
-- Leaves out the forwards whose delivery fails :messages_filter by its state or cause, in one pass over the queue.
(SELECT * FROM outbox
  WHERE sink IS NULL OR id NOT IN (SELECT unnest(ARRAY(
          SELECT message_id FROM :queued_deliveries AS d
           WHERE :delivery_state <> ALL (string_to_array(coalesce($states, $default_states), ' '))
              OR $cause IS NOT NULL AND :message_cause_filter IS NOT TRUE))))

-- name: messages_with_state
-- A relation of all messages, for a page or for some ids: it looks each message up in the queue. The messages are
-- sorted first, so that a LIMIT ends the look-ups.
(SELECT *, CASE WHEN published_at IS NULL THEN :delivery_state ELSE :finished_state END AS state
   FROM (SELECT :message_columns
           FROM (SELECT * FROM :message_rows AS o ORDER BY id) AS o LEFT JOIN LATERAL (
                SELECT * FROM :queued_messages AS m WHERE message_id = o.id AND o.published_at IS NULL OFFSET 0) AS q ON true) AS m)

-- name: unfinished_with_state
-- The same columns for a search among all unfinished messages: it joins the queue.
(SELECT *, :delivery_state AS state
   FROM (SELECT :message_columns
           FROM (SELECT * FROM outbox WHERE published_at IS NULL) AS o
                FULL JOIN :queued_messages AS q ON message_id = id OFFSET 0) AS joined
  WHERE id IS NOT NULL)

-- name: messages_for_sink
-- with: message_list
-- Defines "messages" like :messages_with_state, but with only the messages of the sink, each in its state for
-- that sink. $kinds: the pairs of aggregate type and event type that the sink takes, or null if it is not configured.
-- A message that went only to other sinks is ignored.
WITH messages AS NOT MATERIALIZED (
  SELECT id, idempotency_key, aggregate_type, aggregate_id, event_type, created_at, delivered_to, o.sink,
         source_provider, source_endpoint, source_event_id, :message_key AS key,
         :message_redacted AS redacted, true AS maybe_unsent,
         published_at, coalesce(d.attempts, 0) AS attempts, CASE WHEN outcome IS NULL THEN d.last_error END AS last_error,
         coalesce(outcome, d.state, 'waiting') AS state
    FROM (SELECT * FROM :message_rows AS o WHERE coalesce(sink = $sink, true) ORDER BY id) AS o
         CROSS JOIN LATERAL (
           SELECT CASE WHEN $sink = ANY (delivered_to) THEN 'published'
                       WHEN $sink = ANY (skipped_sinks) THEN 'skipped'
                       WHEN published_at IS NOT NULL AND skipped_at IS NOT NULL THEN 'skipped'
                       WHEN published_at IS NOT NULL OR $sink <> ALL (replay_sinks) THEN 'ignored' END) AS finished (outcome)
         LEFT JOIN LATERAL (
           SELECT *, :delivery_state AS state
             FROM (SELECT true AS queued, attempts, last_error, available_at, sending
                     FROM :queued_deliveries AS q WHERE message_id = o.id AND sink = $sink
                   UNION ALL
                   SELECT false, attempts, last_error, available_at, false
                    WHERE o.routing IS NULL OR o.published_at IS NOT NULL) AS delivery) AS d ON true
   WHERE queued OR CASE WHEN o.sink IS NOT NULL THEN o.sink = $sink
                        WHEN $kinds IS NULL THEN $sink = ANY (delivered_to || skipped_sinks)
                        ELSE (aggregate_type, event_type) IN (SELECT value ->> 0, value ->> 1
                                                                FROM jsonb_array_elements($kinds::jsonb)) END
)

-- name: messages_deliveries
-- Defines "deliveries": the state of the messages $ids (ids separated by newlines) for each of their sinks. A message
-- that is not routed yet, or that no sink takes, has one row.
WITH deliveries AS (
  SELECT o.id, key, coalesce(d.sink, o.sink) AS sink, d.attempts, d.due, d.held,
         CASE WHEN d.sink IS NULL THEN o.last_error ELSE d.last_error END AS last_error, coalesce(d.state, o.state) AS state
    FROM :messages_with_state AS o LEFT JOIN LATERAL (
         SELECT sink, attempts_made AS attempts,
                CASE WHEN available_at < '9000-01-01' THEN greatest(available_at, hold.until) END AS due,
                hold.why AS held, last_error, :delivery_state AS state
           FROM (SELECT *, CASE WHEN o.sink IS NOT NULL THEN o.source_endpoint END AS endpoint
                   FROM :queued_deliveries AS q WHERE message_id = o.id) AS d LEFT JOIN LATERAL :delivery_hold AS hold ON true
         UNION ALL SELECT unnest(delivered_to), NULL, NULL, NULL, NULL, 'published'
         UNION ALL SELECT unnest(skipped_sinks), NULL, NULL, NULL, NULL, 'skipped') AS d ON true
   WHERE idempotency_key = ANY (string_to_array($ids, E'\n'))
      OR idempotency_key IS NULL AND o.id = ANY (ARRAY(SELECT substring(key FROM '^outbox:([0-9]{1,18})$')::bigint
                                                         FROM unnest(string_to_array($ids, E'\n')) AS key))
)
