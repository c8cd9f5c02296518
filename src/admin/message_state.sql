-- The state of messages, as parts (admin/sql.h). A delivery is the sending of one message to one sink. The view
-- hookonce_queue_states names the state of each unfinished one, and hookonce_unsent joins them all to their messages.

-- import: admin/sql_parts.sql

-- name: message_key
-- The id by which sinks and users know a message.
coalesce(idempotency_key, 'outbox:' || id)

-- name: message_unrouted
-- No sink takes the message. This is the condition of the index outbox_nobodys.
(published_at = 'infinity')

-- name: message_finished
-- The message was sent to all its sinks, or skipped.
isfinite(published_at)

-- name: message_redacted
-- The payload was purged or erased. Rows from before db/migrations/016_sinks.sql show this only by an empty payload.
coalesce(redacted, :message_finished AND payload = '{}', false)

-- name: finished_state
-- The state of a finished message.
CASE WHEN skipped_at IS NOT NULL THEN 'skipped'
     WHEN delivered_to IS NULL THEN 'ignored' ELSE STATE_DELIVERED END

-- name: unqueued_state
-- The state of an unfinished message o that is in no queue, as in hookonce_unsent.
CASE WHEN o.attempts = 0 THEN CASE WHEN isfinite(o.available_at) THEN STATE_PENDING ELSE STATE_BLOCKED END
     WHEN isfinite(o.available_at) THEN STATE_RETRYING ELSE STATE_DEAD END

-- name: delivery_hold
-- A lateral relation of at most one row: why the delivery d is held, and whether until it is resumed or until a time. A hold changes
-- no delivery, so it shows in no state. d has the columns sink and endpoint; the endpoint is null unless it is a forward.
(SELECT concat(subject, ' is ', how, CASE WHEN until_resumed THEN ' until it is resumed'
                                          ELSE ' for another ' || date_trunc('second', ends_at - now() + '0.999999 s') END,
               ': ' || detail) AS why, until_resumed, CASE WHEN NOT until_resumed THEN ends_at END AS until
   FROM (SELECT CASE WHEN d.endpoint IS NULL THEN 'sink ' ELSE 'forward ' END || name,
                CASE WHEN paused_at IS NOT NULL THEN 'paused' WHEN gone THEN 'gone' ELSE 'throttled' END,
                -- Only an edit by hand can throttle a sink without end.
                paused_at IS NOT NULL OR gone OR throttled_until = 'infinity', throttled_until,
                CASE WHEN paused_at IS NOT NULL THEN pause_note ELSE error END
           FROM hookonce_sinks WHERE name IN (d.sink, d.sink || '/' || split_part(d.endpoint, '/', 2))
         UNION ALL
         SELECT 'endpoint ' || endpoint, 'paused', true, NULL, note FROM hookonce_pauses
          WHERE endpoint IN (d.endpoint, split_part(d.endpoint, '/', 1))) AS holds (subject, how, until_resumed, ends_at, detail)
  WHERE until_resumed OR ends_at > now() ORDER BY until_resumed DESC, until DESC, subject LIMIT 1)

-- name: delivery_delay
-- An aggregate over pending rows of hookonce_queue_states: how long they are still delayed; null if none is.
('delayed for another ' || date_trunc('second', min(due_at) FILTER (WHERE due_at > now()) - now() + '0.999999 s'))

-- name: delivery_blocker
-- What blocks the row d of hookonce_queue_states: the first delivery of its aggregate, which is the head or the first in line.
-- That is named by its event's id if it is a forward. Null unless d is a blocked forward.
(SELECT (SELECT event_id FROM hookonce_forwards WHERE id = first.message_id)
   FROM (SELECT message_id, ordered_at FROM hookonce_queue
          WHERE order_key = d.order_key AND state NOT IN ('new', 'blocked', 'dead', 'withheld')
         UNION ALL
         (SELECT message_id, ordered_at FROM hookonce_queue
           WHERE order_key = d.order_key AND state IN ('new', 'blocked', 'dead', 'withheld') ORDER BY ordered_at, message_id LIMIT 1)
        ) AS first
  WHERE d.state = STATE_BLOCKED AND first.message_id <> d.message_id
  ORDER BY first.ordered_at, first.message_id LIMIT 1)

-- name: delivery_wait
-- An aggregate over rows d of hookonce_queue_states that are not failing: the delay or the earlier event that they wait for.
coalesce(:delivery_delay, 'blocked by ' || min(:delivery_blocker))

-- name: attempted_deliveries
-- with: filters
-- A relation of the deliveries that can match a filter for the states or a cause, unless it asks for those that wait.
-- It reads the table, not a view, so the arrays have the values that are stored there. One forward can have the cause while
-- another gives their event its state, so the states narrow only a filter without a cause.
(SELECT message_id FROM hookonce_queue
  WHERE (attempts > 0 OR last_error IS NOT NULL)
    AND state = ANY (CASE WHEN $cause::text IS NOT NULL THEN '{new,blocked,pending,sending,retrying,dead,withheld}'::text[]
                          WHEN $states = STATE_DEAD THEN '{dead}'
                          WHEN $states IN (STATE_RUNNING, 'sending', 'paused') THEN '{sending}'
                          WHEN $states = STATE_RETRYING THEN '{sending,retrying,withheld}'
                          ELSE '{new,blocked,pending,sending,retrying,dead,withheld}' END))

-- name: attempted_few
-- with: filters
-- Returns 1 if the filter for the states and the cause matches only :attempted_deliveries, and those are so few
-- that looking each up costs less than a pass over the queue.
SELECT CASE WHEN $cause::text IS NOT NULL
                 OR string_to_array($states, ' ') <@ ARRAY[STATE_DEAD, STATE_RETRYING, STATE_RUNNING, 'sending', 'paused']
            THEN (SELECT (count(*) < 1000)::integer FROM (SELECT FROM :attempted_deliveries AS d LIMIT 1000) AS first)
            ELSE 0 END

-- The parameters of a list of messages, or of an action on them.
--   $older           the minimum age in seconds
--   $default_states  the states to use if $states is null
--   $keys            those of a selection
--   $selected_at     its time
--   $rules           as written by queue_rules
--   $overrules       an operator has typed or chosen the $ids
-- set: message_list filters $rules $overrules $older $default_states $limit $offset $keys $selected_at $sink $kinds $tenant $is_resend $only_forwards

-- name: message_rows
-- The messages that a list considers. messages.c replaces this with one of the next four relations.
(SELECT :outbox_columns FROM outbox)

-- name: messages_first
-- with: message_list
-- The first unfinished messages, enough for eight times the limit and the offset. No index of outbox has them in
-- order, so they are taken from the queue and from those that wait for routing. One that is
-- in neither is missing here until migrate queues it, as the health check advises.
(SELECT o.*
   FROM ((SELECT DISTINCT ON (message_id) message_id FROM hookonce_queue ORDER BY 1 LIMIT (SELECT 8 * ($limit + $offset)))
         UNION
         (SELECT id FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 ORDER BY 1 LIMIT (SELECT 8 * ($limit + $offset)))
         ORDER BY 1 LIMIT 8 * ($limit + $offset)) AS first,
        LATERAL (SELECT :outbox_columns FROM outbox WHERE id = first.message_id OFFSET 0) AS o)

-- name: messages_attempted
-- with: message_list
-- The messages of :attempted_deliveries, and those that have failed before they were routed.
(SELECT o.*
   FROM (SELECT message_id FROM :attempted_deliveries AS d
         UNION
         SELECT id FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 AND (attempts > 0 OR last_error IS NOT NULL)
        ) AS attempted,
        LATERAL (SELECT :outbox_columns FROM outbox WHERE id = attempted.message_id OFFSET 0) AS o)

-- name: messages_unsent
-- with: message_list
-- The unfinished messages that can match the filters for state and cause, from one pass over the queue.
(SELECT :outbox_columns FROM outbox
  WHERE published_at IS NULL AND (id IN (SELECT unnest(ARRAY(
          SELECT id FROM hookonce_unsent
           WHERE leads AND (NOT forward AND $sink IS NOT NULL
                            OR state = ANY (string_to_array(coalesce($states, $default_states), ' '))
                               AND ($cause IS NULL OR :message_cause_filter)))))) IS TRUE)

-- chosen: undelivered_limit

-- name: messages_undelivered
-- with: message_list
-- The messages for a filter whose only state is skipped or ignored. One that was skipped for $sink may be unfinished.
-- Only the index hookonce_outbox_undelivered has the inner order, which PostgreSQL would simplify if ANY were a plain =.
-- It would then take the primary key if many messages are skipped, and read all that are older than those.
((SELECT :outbox_columns FROM outbox
   WHERE published_at IS NOT NULL AND (delivered_to IS NULL OR skipped_at IS NOT NULL)
     AND (skipped_at IS NULL) = ANY (ARRAY[$states = 'ignored'])
   ORDER BY skipped_at IS NULL, id :undelivered_limit)
 UNION ALL
 SELECT :outbox_columns FROM outbox WHERE published_at IS NULL AND $sink = ANY (skipped_sinks)
 ORDER BY id :undelivered_limit)

-- name: messages_first_limit
-- with: message_list
-- Limits that part to its first messages, as many as messages_first has.
LIMIT 8 * ($limit + $offset)

-- name: messages_with_state
-- A relation of messages, each with the state of its leading delivery, which it looks up. The messages are sorted first,
-- so that a LIMIT ends the look-ups.
(SELECT id, idempotency_key, aggregate_type, aggregate_id, event_type, created_at, published_at, skipped_at, delivered_to, o.sink,
        skipped_sinks, source_provider, source_endpoint, source_event_id, :message_key AS key, :message_redacted AS redacted,
        response_status, response_ms, response, due_at,
        CASE WHEN published_at IS NULL THEN coalesce(q.state, :unqueued_state) ELSE :finished_state END AS state,
        coalesce(q.attempts, o.attempts) AS attempts, o.earlier_attempts, o.test,
        CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error,
        CASE WHEN message_id IS NULL THEN o.first_sent_at ELSE q.first_sent_at END AS first_sent_at
   FROM (SELECT * FROM :message_rows AS o ORDER BY id) AS o LEFT JOIN LATERAL (
        SELECT * FROM hookonce_queue_states WHERE message_id = o.id AND o.published_at IS NULL
         ORDER BY rank, attempts DESC, sink LIMIT 1) AS q ON true)

-- name: messages_for_sink
-- with: message_list
-- Defines "messages" like :messages_with_state, but with only the messages of the sink, each in its state for
-- that sink. $kinds: the pairs of aggregate type and event type that the sink takes, or null if it is not configured.
-- A message that went only to other sinks is ignored.
WITH messages AS NOT MATERIALIZED (
  SELECT id, idempotency_key, aggregate_type, aggregate_id, event_type, created_at, delivered_to, o.sink, $sink::text AS for_sink,
         source_provider, source_endpoint, source_event_id, :message_key AS key,
         :message_redacted AS redacted,
         published_at, coalesce(d.attempts, 0) AS attempts, earlier_attempts, test,
         CASE WHEN outcome IS NULL THEN d.last_error END AS last_error,
         coalesce(outcome, d.state, STATE_PENDING) AS state
    FROM (SELECT * FROM :message_rows AS o WHERE coalesce(sink = $sink, true) ORDER BY id) AS o
         CROSS JOIN LATERAL (
           SELECT CASE WHEN $sink = ANY (delivered_to) THEN STATE_DELIVERED
                       WHEN $sink = ANY (skipped_sinks) THEN 'skipped'
                       WHEN published_at IS NOT NULL AND skipped_at IS NOT NULL THEN 'skipped'
                       WHEN published_at IS NOT NULL OR $sink <> ALL (replay_sinks) THEN 'ignored' END) AS finished (outcome)
         LEFT JOIN LATERAL (
           SELECT true AS queued, attempts, last_error, state FROM hookonce_queue_states WHERE message_id = o.id AND sink = $sink
           UNION ALL
           SELECT false, attempts, last_error, :unqueued_state WHERE o.routing IS NULL OR o.published_at IS NOT NULL) AS d ON true
   WHERE queued OR CASE WHEN o.sink IS NOT NULL THEN o.sink = $sink
                        WHEN $kinds IS NULL THEN $sink = ANY (delivered_to || skipped_sinks)
                        ELSE (aggregate_type, event_type) IN (SELECT value ->> 0, value ->> 1
                                                                FROM jsonb_array_elements($kinds::jsonb)) END
)

-- name: messages_deliveries
-- Defines "deliveries": the state of the messages $ids (ids separated by newlines) for each of their sinks. A message
-- that is not routed yet, or that no sink takes, has one row.
WITH deliveries AS (
  SELECT o.id, key, coalesce(d.sink, o.sink) AS sink, o.earlier_attempts + d.attempts AS attempts, d.due, d.held,
         CASE WHEN d.sink IS NULL THEN o.last_error ELSE d.last_error END AS last_error, coalesce(d.state, o.state) AS state
    FROM :messages_with_state AS o LEFT JOIN LATERAL (
         SELECT sink, attempts, CASE WHEN due_at IS NOT NULL AND hold.until_resumed IS NOT TRUE THEN greatest(due_at, hold.until) END AS due,
                hold.why AS held, last_error, state
           FROM (SELECT *, CASE WHEN o.sink IS NOT NULL THEN o.source_endpoint END AS endpoint
                   FROM hookonce_queue_states WHERE message_id = o.id) AS d LEFT JOIN LATERAL :delivery_hold AS hold ON true
         UNION ALL SELECT unnest(delivered_to), NULL, NULL, NULL, NULL, STATE_DELIVERED
         UNION ALL SELECT unnest(skipped_sinks), NULL, NULL, NULL, NULL, 'skipped') AS d ON true
   WHERE idempotency_key = ANY (string_to_array($ids, E'\n'))
      OR idempotency_key IS NULL AND o.id = ANY (ARRAY(SELECT substring(key FROM '^outbox:([0-9]{1,18})$')::bigint
                                                         FROM unnest(string_to_array($ids, E'\n')) AS key))
)
