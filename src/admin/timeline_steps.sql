-- The steps of an event's timeline: all that has happened to the receipt i, and to its messages and forwards.
--
-- Each step is a row with these columns:
--
--   at      When it happened.
--   stage   Its place among the steps that have the same time.
--   row_id  The id of its message or ledger entry, if it has one. It orders the steps of one time and stage.
--   type    What happened. The table in timeline_steps.c has the wording of each type, and a type that it
--           lacks is never shown.
--   facts   The values that the wording refers to, as a JSON object.
--
-- Some types overlap: there is a step for each failed attempt, and also one for each series of them. The caller
-- lists the types that it wants in $step_types. The rows are returned as one JSON array, which is a column of
-- timeline_view, so that the steps and the event's state come from the same snapshot.

-- import: admin/timeline.sql

-- name: timeline_steps
-- with: timeline
-- 1. Find the receipt's history and its messages. A forward is a message too, and the others are the handler's.
--    If the event is only forwarded (timeline.sql), the ledger's steps are left out: here its message, unless a sink
--    has had it, and in step 6 the outcome and the booking.
(WITH history AS (
    SELECT at, attempt, what FROM hookonce_history
     WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)
), messages AS (
    SELECT * FROM :timeline_messages AS m
), forwards AS (
    SELECT * FROM hookonce_forwards WHERE (provider, endpoint, event_id) = (i.provider, i.endpoint, i.event_id)
), handler_messages AS (
    SELECT * FROM messages
     WHERE id NOT IN (SELECT id FROM forwards) AND NOT (site.only_forwarded AND delivered_to = '{}' AND last_error IS NULL)

-- 2. Collect the failed attempts of the messages and of the handler. The gist of a failure is what two attempts
--    must share to count as repeats, so it leaves out the duration that an error mentions.
), attempts AS (
    SELECT a.*, CASE WHEN m.sink IS NULL THEN m.event_type END AS message
      FROM messages AS m, LATERAL :attempts_of_message AS a
), failures AS (
    SELECT message_id, sink, lease_token, at, attempt,
           concat(destination, regexp_replace(error, 'after [0-9]+ (ms|milliseconds)', '')) AS gist,
           jsonb_build_object('message', message, 'sink', sink, 'attempt', attempt, 'error', error,
                              'destination', destination, 'status', status,
                              -- A duration of 0 alone means that the attempt ended without a result.
                              'ms', CASE WHEN duration_ms <> 0 OR num_nonnulls(destination, status) > 0
                                         THEN duration_ms END) AS facts
      FROM attempts
    UNION ALL
    SELECT NULL, NULL, NULL, at, attempt, what, jsonb_build_object('attempt', attempt, 'reason', what)
      FROM history WHERE attempt IS NOT NULL

-- 3. Group consecutive attempts with the same gist into a series, for which its last attempt stands.
), compared AS (
    SELECT *, (attempt - 1, gist) IS DISTINCT FROM (lag(attempt) OVER earlier, lag(gist) OVER earlier) AS begins
      FROM failures WINDOW earlier AS (PARTITION BY message_id, sink ORDER BY lease_token, at, attempt)
), numbered AS (
    SELECT *, count(*) FILTER (WHERE begins) OVER earlier AS series
      FROM compared WINDOW earlier AS (PARTITION BY message_id, sink ORDER BY lease_token, at, attempt)
), failures_and_series (message_id, at, type, facts) AS (
    (SELECT DISTINCT ON (message_id, sink, lease_token, at, attempt) message_id, at, 'failure', facts
       FROM numbered ORDER BY message_id, sink, lease_token, at, attempt)
    UNION ALL
    (SELECT DISTINCT ON (message_id, sink, series) message_id, at, 'failure_series',
            facts || jsonb_build_object('first', nullif(min(attempt) OVER whole_series, attempt))
       FROM numbered WINDOW whole_series AS (PARTITION BY message_id, sink, series)
      ORDER BY message_id, sink, series, attempt DESC)

-- 4. Collect the successful responses and the application's confirmations, also those from before a replay.
), replayed AS (
    SELECT a.*, m.event_type, forwards.sink AS forward
      FROM messages AS m LEFT JOIN forwards USING (id), LATERAL :attempts_replayed AS a
), responses (id, at, sink, attempt, response, status, ms, applied_at) AS (
    SELECT id, published_at, sink, attempts, response, response_status, response_ms,
           (SELECT applied_at FROM forwards WHERE id = m.id)
      FROM messages AS m WHERE response_ms IS NOT NULL AND last_error IS NULL
    UNION ALL
    SELECT message_id, delivered_at, forward, attempt, nullif(error, ''), status, duration_ms, confirmed_at
      FROM replayed WHERE status IS NOT NULL OR duration_ms > 0 OR error <> ''
), confirmations AS (
    -- A resend with the same key keeps its mark, which is then shown once.
    SELECT id, sink, applied_at, EXISTS (SELECT FROM hookonce_applied WHERE message = id) AS marked FROM forwards
    UNION
    SELECT message_id, forward, confirmed_at, marked FROM replayed

-- 5. Find the time and the stage of each message's present state. An unsent message has the time of its last
--    failure, or else of its creation. The review of a dead letter also tells when it last failed.
), standing AS (
    SELECT id, state = STATE_BLOCKED AS blocked, due_at, attempts AS attempt,
           CASE WHEN :message_finished THEN published_at ELSE coalesce(failed_at, created_at) END AS at,
           CASE WHEN :message_finished OR state = STATE_DEAD AND failed_at IS NOT NULL THEN 'finished'
                ELSE 'ongoing' END AS stage
      FROM messages AS m LEFT JOIN LATERAL (
           SELECT greatest(
               (SELECT max(at + duration_ms * interval '1 millisecond') FROM attempts WHERE message_id = m.id),
               (SELECT max(created_at) FROM webhook_reviews
                 WHERE m.state = STATE_DEAD AND provider = 'outbox' AND event_id = m.key
                   AND endpoint = ANY (ARRAY(SELECT sink FROM hookonce_queue WHERE message_id = m.id) || ''::text)))
            WHERE published_at IS NULL) AS unsent (failed_at) ON true

-- 6. List the steps of the receipt, from its arrival to the handler's effect.
), receipt_steps (at, stage, row_id, type, facts) AS (
    SELECT i.received_at, 'received', NULL::bigint, 'received', '{}'::jsonb
    UNION ALL
    SELECT last_at, 'requested', NULL, 'requests_failed',
           jsonb_build_object('count', nullif(deliveries, 1), 'reason', error)
      FROM :failed_requests_of_event AS requests
    UNION ALL
    SELECT at, 'handled', NULL, 'handler_' || type, facts FROM failures_and_series WHERE message_id IS NULL
    UNION ALL
    -- A replay copies the event's outcome into the history. After a skipped replay, the receipt has that outcome again.
    SELECT DISTINCT at, 'noted', NULL::bigint, CASE what WHEN 'processed' THEN 'outcome' ELSE 'note' END, jsonb_build_object('note', what)
      FROM history WHERE attempt IS NULL AND (what, at) IS DISTINCT FROM ('processed', i.processed_at)
    UNION ALL
    -- An event that is only forwarded has the outcome "ignored", which would mislead.
    SELECT i.processed_at, 'processed', NULL, 'outcome', jsonb_build_object('state', i.outcome)
     WHERE i.processed_at IS NOT NULL AND NOT site.only_forwarded
       AND (i.outcome <> 'ignored' OR e.forward IS NULL OR (SELECT :receipt_skipped FROM (SELECT i.last_error) AS own))
    UNION ALL
    SELECT created_at, 'booked', id, 'booked',
           jsonb_build_object('entry', kind, 'amount', :ledger_amount, 'invoice', invoice_id)
      FROM ledger_entries AS l,
           (SELECT ARRAY(SELECT invoice_id FROM ledger_entries WHERE event_id = i.event_id)) AS b (booked_for)
     WHERE :booked_by_receipt AND NOT site.only_forwarded

-- 7. List when each of the handler's messages was written, and its present state.
), message_steps AS (
    SELECT created_at, 'queued', id, 'message_written', jsonb_build_object('message', event_type, 'redacted', redacted)
      FROM handler_messages
    UNION ALL
    SELECT at, stage, id,
           CASE state WHEN STATE_DELIVERED THEN 'message_delivered'
                      WHEN 'skipped' THEN 'message_skipped'
                      WHEN 'ignored' THEN 'message_unrouted'
                      ELSE 'message_unsent' END,
           jsonb_build_object('state', state, 'message', event_type, 'reason', last_error,
                              'sinks', array_to_string(delivered_to, ', '))
      FROM handler_messages JOIN standing USING (id)

-- 8. List when each forward was queued and confirmed. Here and below, a type that ends in _with_response says
--    nothing that the step "success" does not say too.
), forward_steps AS (
    SELECT created_at, 'queued', id,
           CASE created_at WHEN i.received_at THEN 'queued_on_arrival' ELSE 'queued_later' END,
           jsonb_build_object('sink', sink)
      FROM forwards
    UNION ALL
    SELECT applied_at, 'confirmed', id,
           CASE WHEN (id, applied_at) IN (SELECT id, applied_at FROM responses) THEN 'confirmed_with_response'
                ELSE 'confirmed' END,
           jsonb_build_object('sink', sink, 'marked', marked)
      FROM confirmations WHERE applied_at IS NOT NULL

-- 9. List the deliveries that a replay has followed.
), replayed_steps AS (
    SELECT delivered_at, 'finished', message_id,
           CASE WHEN (message_id, delivered_at) IN (SELECT id, at FROM responses) THEN 'delivered_with_response'
                ELSE 'delivered' END,
           jsonb_build_object('state', 'processed', 'sink', forward, 'attempt', attempt)
      FROM replayed WHERE forward IS NOT NULL
    UNION ALL
    SELECT delivered_at, 'finished', message_id, 'message_delivered',
           jsonb_build_object('state', STATE_DELIVERED, 'message', event_type,
                              'sinks', string_agg(sink, ', ' ORDER BY lease_token))
      FROM replayed WHERE forward IS NULL GROUP BY message_id, delivered_at, event_type

-- 10. List each forward's open review and its present state. A reason is new if no failed attempt shows it.
), state_steps AS (
    SELECT r.created_at, 'reviewed', f.id, 'contradiction', jsonb_build_object('sink', f.sink, 'review', r.id)
      FROM forwards AS f JOIN messages AS m USING (id), LATERAL (
           SELECT id, created_at FROM webhook_reviews
            WHERE (provider, endpoint, event_id, reason) = ('outbox', f.sink, m.key, 'applied_with_error')
              AND coalesce(resolved_at, 'infinity') = 'infinity' OFFSET 0) AS r
    UNION ALL
    SELECT at, stage, id,
           CASE WHEN state = 'processed' AND (id, at) IN (SELECT id, at FROM responses) THEN 'delivered_with_response'
                WHEN state = 'processed' THEN 'delivered'
                WHEN state = 'ignored' THEN 'skipped'
                WHEN state = STATE_RUNNING THEN 'sending'
                WHEN state = STATE_DEAD THEN 'dead'
                WHEN state = STATE_RETRYING THEN 'retrying'
                WHEN blocked THEN 'blocked'
                WHEN due_at > now() THEN 'delayed'
                ELSE 'pending' END,
           jsonb_build_object('state', state, 'sink', sink, 'attempt', nullif(attempt, 0),
                              'blocker', (SELECT :delivery_blocker FROM hookonce_queue_states AS d WHERE message_id = id),
                              'reason', nullif(last_error, 'skipped'),
                              'is_new', NOT EXISTS (SELECT FROM attempts WHERE message_id = id AND error = last_error))
      FROM forwards JOIN standing USING (id)

-- 11. Add one step for all of the provider's redeliveries.
), redelivery_steps AS (
    SELECT i.last_delivery_at, 'redelivered', NULL::bigint, 'redelivered', jsonb_build_object('count', i.deliveries)
     WHERE i.deliveries > 1

-- 12. List the attempts to send: those that are not kept, the failed ones and the successful ones. A "success"
--     sums up a response, its confirmation and the delivery.
), attempt_steps AS (
    SELECT at, 'omitted', message_id, 'omitted',
           jsonb_build_object('message', message, 'sink', sink, 'gap', :attempts_omitted)
      FROM attempts AS a WHERE omitted > 0
    UNION ALL
    SELECT at, 'failed', message_id, type, facts FROM failures_and_series WHERE message_id IS NOT NULL
    UNION ALL
    SELECT at, stage, id, type,
           jsonb_build_object('sink', sink, 'attempt', attempt, 'response', response, 'status', status, 'ms', ms)
      FROM responses, LATERAL (VALUES
           ('responded', 'response'),
           ('finished', CASE WHEN applied_at IS NULL THEN 'success' ELSE 'confirmed_success' END)) AS t (stage, type)
)

-- 13. Sort the wanted steps by time, with the ongoing states last. is_own marks the endpoint's own forward.
SELECT json_agg(facts || jsonb_build_object('type', type, 'at', to_char(at AT TIME ZONE 'UTC', :iso_time_format),
                                            'is_ongoing', stage = 'ongoing',
                                            'is_own', facts ->> 'sink' = split_part(i.endpoint, '/', 1))
                ORDER BY stage = 'ongoing', at, array_position(ARRAY[
                    'requested', 'received', 'handled', 'noted', 'processed', 'booked', 'queued', 'omitted',
                    'failed', 'responded', 'confirmed', 'finished', 'reviewed', 'redelivered', 'ongoing'], stage),
                    row_id, facts ->> 'sink')
  FROM (TABLE receipt_steps UNION ALL TABLE message_steps UNION ALL TABLE forward_steps UNION ALL TABLE replayed_steps
        UNION ALL TABLE state_steps UNION ALL TABLE redelivery_steps UNION ALL TABLE attempt_steps) AS steps
 WHERE type = ANY (string_to_array($step_types, ' ')))
