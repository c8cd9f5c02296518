-- The totals of the unfinished messages. backlog_measure reads the queue once. The statements that need its totals get them
-- as a parameter, and read them through the parts at the end of this file.
-- set: backlog $totals
-- set: backlog_with_failures backlog $failures

-- name: backlog_measure
-- Returns $totals, and the $failures of backlog_failures.
-- $tenant: a tenant's endpoint, to count only its forwards; or null. ago is a message's age in whole hours, up to 48.
WITH unsent AS MATERIALIZED (
  -- A row stands for all deliveries that no total tells apart.
  SELECT sink, forward, provider, endpoint, event_type, test, queued, leads, state, event_state, withheld, last_error,
         CASE WHEN NOT queued THEN routing END AS routing, CASE WHEN NOT queued THEN aggregate_type END AS aggregate_type,
         CASE WHEN NOT queued THEN delivered_to || skipped_sinks END AS finished_sinks, CASE WHEN NOT queued THEN replay_sinks END AS replay_sinks,
         48 - width_bucket(created_at, ARRAY(SELECT generate_series(now() - interval '48 hours', now() - interval '1 hour', '1 hour'))) AS ago,
         count(*), min(id) AS first, max(id) AS newest, min(waits_since) AS since, max(waits_since) AS latest,
         sum(hashtextextended(id::text, 0)) FILTER (WHERE state = STATE_DEAD OR last_error IS NOT NULL) AS fingerprint,
         array_agg(id) FILTER (WHERE forward) AS ids, array_agg(:event_hash) FILTER (WHERE forward) AS events
    FROM hookonce_unsent WHERE $tenant::text IS NULL OR endpoint = $tenant
   GROUP BY 17, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16
), by_state AS (
  SELECT state, test, routing <> 0 AS lost, forward, sum(count) AS count, min(since) AS since, max(latest) AS latest
    FROM unsent WHERE leads GROUP BY 1, 2, 3, 4
), by_error AS (
  SELECT CASE WHEN forward THEN sink END AS sink, event_type, last_error, test, bool_or(state = STATE_DEAD) AS dead, sum(count) AS count,
         min(since) AS since, max(latest) AS latest, max(newest) AS newest, sum(fingerprint) AS fingerprint
    FROM unsent WHERE leads AND (state = STATE_DEAD OR event_state = STATE_RETRYING AND last_error IS NOT NULL AND NOT withheld)
   GROUP BY 1, 2, 3, 4
), failing AS (
  SELECT sink FROM unsent WHERE sink IS NOT NULL AND event_state IN (STATE_RETRYING, STATE_DEAD)
), by_sink AS (
  SELECT unnest(coalesce(replay_sinks, ARRAY[sink])) AS sink, aggregate_type, array_to_string(finished_sinks, ' ') AS finished_sinks,
         CASE WHEN NOT queued THEN event_type END AS event_type, sum(count) AS count,
         sum(count) FILTER (WHERE event_state = STATE_RETRYING) AS retrying, sum(count) FILTER (WHERE state = STATE_DEAD) AS dead,
         min(since) FILTER (WHERE state NOT IN (STATE_DEAD, STATE_BLOCKED)) AS since,
         sum(count) FILTER (WHERE state = STATE_BLOCKED) AS blocked, sum(count) FILTER (WHERE awaits_turn) AS pending,
         min(since) FILTER (WHERE awaits_turn) AS pending_since, min(first) FILTER (WHERE awaits_turn) AS first_pending
    -- While nothing fails at its sink, a blocked delivery too only waits for its turn.
    FROM unsent, LATERAL (SELECT NOT test AND (state = STATE_PENDING OR state = STATE_BLOCKED AND sink NOT IN (TABLE failing))
                         ) AS turn (awaits_turn)
   WHERE routing IS NULL GROUP BY unsent.sink, replay_sinks, 2, 3, 4
), by_routing AS (
  SELECT sink, withheld, sum(count) AS count, min(since) AS since, max(latest) AS latest
    FROM unsent WHERE queued AND NOT forward AND NOT test GROUP BY 1, 2
), by_endpoint AS (
  SELECT provider, endpoint, sink, test, event_state AS state, sum(count) AS count, min(first) AS first, min(since) AS since,
         max(latest) AS latest, min(since) FILTER (WHERE state NOT IN (STATE_DEAD, STATE_BLOCKED)) AS sendable_since,
         array_agg(ARRAY[ago, count]) AS hours
    FROM unsent WHERE forward GROUP BY 1, 2, 3, 4, 5
), work AS MATERIALIZED (
  SELECT provider, endpoint, sink, state, count, first, NULL::timestamptz AS received_at FROM by_endpoint WHERE endpoint IS NOT NULL
  UNION ALL
  SELECT provider, endpoint, '', :receipt_state, count(*), NULL, min(received_at)
    FROM webhook_inbox WHERE processed_at IS NULL GROUP BY 1, 2, 4
), overlapping AS MATERIALIZED (
  -- An event can be in two totals only if its endpoint waits for several sinks, or for a sink and a worker.
  SELECT endpoint FROM work GROUP BY endpoint HAVING min(sink) <> max(sink)
), parts AS (
  SELECT provider, endpoint, array_position(:states_worst_first, event_state) AS rank, unnest(events) AS event,
         unnest(ids) AS id, NULL::timestamptz AS received_at
    FROM unsent WHERE endpoint IN (TABLE overlapping)
  UNION ALL
  SELECT provider, endpoint, array_position(:states_worst_first, :receipt_state), :event_hash, NULL, received_at
    FROM webhook_inbox WHERE processed_at IS NULL AND EXISTS (TABLE overlapping) AND (endpoint IN (TABLE overlapping)) IS TRUE
), by_event AS (
  SELECT provider, endpoint, state, count, first, received_at FROM work WHERE endpoint NOT IN (TABLE overlapping)
  UNION ALL
  SELECT provider, endpoint, :states_worst_first[worst], count(*), min(first), min(received_at)
    FROM (SELECT provider, endpoint, min(rank) AS worst, min(id) AS first, min(received_at) AS received_at
            FROM parts GROUP BY event, provider, endpoint) AS events
   GROUP BY provider, endpoint, worst
)
SELECT jsonb_strip_nulls(jsonb_build_object(
         'messages', (SELECT jsonb_agg(t) FROM by_state AS t), 'sinks', (SELECT jsonb_agg(t) FROM by_sink AS t),
         'routed', (SELECT jsonb_agg(t) FROM by_routing AS t), 'forwards', (SELECT jsonb_agg(t) FROM by_endpoint AS t),
         'events', (SELECT jsonb_agg(t) FROM by_event AS t))),
       (SELECT json_agg(t) FROM by_error AS t)

-- name: backlog_messages
-- with: backlog
-- A part: the number of messages in each state, and since when the first and the last have waited. lost: they are
-- marked as routed, but are in no queue.
(SELECT *, state NOT IN (STATE_DEAD, STATE_BLOCKED) AS sendable
   FROM jsonb_to_recordset($totals::jsonb -> 'messages')
        AS totals (state text, test boolean, lost boolean, forward boolean, count bigint, since timestamptz, latest timestamptz))

-- name: backlog_failures
-- with: backlog_with_failures
-- A part: the messages that are dead-lettered or wait for a retry, by error; not those that an operator has retried and
-- that are due. newest is the highest id, and fingerprint the :key_fingerprint of all ids. Only forwards have a sink.
(SELECT * FROM json_to_recordset($failures::json)
               AS totals (sink text, event_type text, last_error text, test boolean, dead boolean, count bigint,
                          since timestamptz, latest timestamptz, newest bigint, fingerprint numeric))

-- name: backlog_sinks
-- with: backlog
-- A part: the deliveries by sink. since is the creation of the oldest that can be sent. For most messages that are not
-- routed yet, only the configuration can tell the sink, from the three columns after it.
(SELECT * FROM jsonb_to_recordset($totals::jsonb -> 'sinks')
               AS totals (sink text, aggregate_type text, event_type text, finished_sinks text, count bigint, retrying bigint,
                          dead bigint, blocked bigint, since timestamptz, pending bigint, pending_since timestamptz,
                          first_pending bigint))

-- name: backlog_routed
-- with: backlog
-- A part: the deliveries of handlers' messages, by sink, and by whether its filter withholds them.
(SELECT * FROM jsonb_to_recordset($totals::jsonb -> 'routed')
               AS totals (sink text, withheld boolean, count bigint, since timestamptz, latest timestamptz))

-- name: backlog_forwards
-- with: backlog
-- A part: the forwards by endpoint, sink and the state of their event. first is the lowest id. hours has pairs of an age in hours,
-- up to 48, and a number of forwards.
(SELECT * FROM jsonb_to_recordset($totals::jsonb -> 'forwards')
               AS totals (provider text, endpoint text, sink text, test boolean, state text, count bigint, first bigint,
                          since timestamptz, latest timestamptz, sendable_since timestamptz, hours bigint[]))

-- name: backlog_events
-- with: backlog
-- A part: the unfinished events by endpoint and state, in one or more rows. An event has the worst state of its receipt and
-- its forwards. first is the lowest id of their forwards, and received_at the earliest time of their unprocessed receipts.
(SELECT * FROM jsonb_to_recordset($totals::jsonb -> 'events')
               AS totals (provider text, endpoint text, state text, count bigint, first bigint, received_at timestamptz))

-- name: backlog_blocks_real
-- with: backlog
-- A part: a real message is blocked. Test messages then count as real, because one of them may be what blocks it.
EXISTS (SELECT FROM :backlog_messages AS blocked WHERE state = STATE_BLOCKED AND NOT test)
