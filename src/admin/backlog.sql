-- The totals of the unfinished messages. backlog_measure reads the queue once, and keeps its results in settings that
-- last until the transaction ends. The statements that follow read them through the parts at the end of this file.
-- A temporary table would need a privilege, and could not be created on a standby.

-- name: backlog_outbox
-- The part :sourced_outbox: the unfinished messages, with the event's key for those that are forwards.
(SELECT *, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id
   FROM outbox WHERE published_at IS NULL)

-- name: backlog_monitored_outbox
-- The same for the monitor role, which sees these three columns only in the view.
(SELECT * FROM :unfinished_outbox AS o
               FULL JOIN (SELECT id, provider, endpoint, event_id FROM hookonce_forwards WHERE finished_at IS NULL) AS f USING (id))

-- name: backlog_measure
-- $tenant: a tenant's endpoint, to count only its forwards; or null. ago is a message's age in whole hours, up to 48.
-- In all results, a delayed forward counts as created at the end of its delay, or now.
WITH deliveries AS MATERIALIZED (
  -- A row stands for all deliveries that no total tells apart, and takes its message_id from the newest. A message that
  -- may have several deliveries is "shared", and stays apart, because they decide its state together.
  SELECT max(id) AS message_id, min(id) AS first, count(*), min(waits_since) AS since, max(waits_since) AS latest,
         sum(hashtextextended(id::text, 0)) FILTER (WHERE attempts > 0 OR last_error IS NOT NULL OR shared IS NOT NULL) AS fingerprint,
         max(available_at) AS available_at, max(attempts) AS attempts, sending, last_error, sink, shared, provider, endpoint,
         event_type, test, unqueued IS NULL AS queued, unqueued[1]::bigint AS routing, unqueued[2] AS aggregate_type,
         unqueued[3] AS finished_sinks, unqueued[4]::text[] AS replay_sinks, ago,
         array_agg(id) FILTER (WHERE shared IS NULL) AS ids, array_agg(:event_hash) FILTER (WHERE shared IS NULL) AS events
    FROM (SELECT id, coalesce(q.sink, o.sink) AS sink, provider, endpoint, event_id, event_type, test, sending,
                 CASE WHEN delay_end > now() THEN now() ELSE coalesce(delay_end, created_at) END AS waits_since,
                 :message_progress,
                 CASE WHEN o.sink IS NULL THEN message_id END AS shared,
                 48 - width_bucket(created_at, ARRAY(SELECT generate_series(now() - interval '48 hours',
                                                                            now() - interval '1 hour', '1 hour'))) AS ago,
                 CASE WHEN message_id IS NULL
                      THEN ARRAY[routing::text, aggregate_type, array_to_string(delivered_to || skipped_sinks, ' '),
                                 replay_sinks::text] END AS unqueued
            FROM :sourced_outbox AS o FULL JOIN :queued_deliveries AS q ON message_id = id) AS joined
   WHERE $tenant::text IS NULL OR endpoint = $tenant
   GROUP BY ago, sink, shared, provider, endpoint, event_type, test, unqueued, last_error, sending, attempts > 0,
            CASE WHEN available_at = 'infinity' THEN 2 WHEN available_at > now() THEN 1 END
), messages AS MATERIALIZED (
  SELECT *, :delivery_state AS state
    FROM (SELECT message_id, min(count) AS count, min(since) AS since, min(latest) AS latest, min(fingerprint) AS fingerprint,
                 min(sink) FILTER (WHERE shared IS NULL) AS sink, min(event_type) AS event_type, bool_or(test) AS test,
                 bool_or(routing <> 0) AS lost, :deliveries_summary
            FROM deliveries WHERE message_id IS NOT NULL GROUP BY message_id) AS summaries
), by_state AS (
  SELECT state, test, lost, sink IS NOT NULL AS forward, sum(count) AS count, min(since) AS since, max(latest) AS latest
    FROM messages GROUP BY 1, 2, 3, 4
), by_error AS (
  SELECT sink, event_type, last_error, test, bool_or(state = 'resting') AS dead, sum(count) AS count, min(since) AS since,
         max(latest) AS latest, max(message_id) AS newest, sum(fingerprint) AS fingerprint
    FROM messages WHERE state = 'resting' OR last_error IS NOT NULL AND :delivery_has_failed AND NOT :delivery_withheld
   GROUP BY 1, 2, 3, 4
), by_sink AS (
  SELECT unnest(coalesce(replay_sinks, ARRAY[sink])) AS sink, aggregate_type, finished_sinks,
         CASE WHEN NOT queued THEN event_type END AS event_type, sum(count) AS count,
         sum(count) FILTER (WHERE last_error IS NOT NULL AND available_at < 'infinity') AS failing,
         sum(count) FILTER (WHERE :delivery_state = 'resting') AS dead,
         min(since) FILTER (WHERE available_at < 'infinity') AS since
    FROM deliveries WHERE routing IS NULL GROUP BY deliveries.sink, replay_sinks, 2, 3, 4
), by_routing AS (
  SELECT sink, :delivery_withheld AS withheld, count(*), min(since) AS since, max(latest) AS latest
    FROM deliveries WHERE shared IS NOT NULL AND NOT test GROUP BY 1, 2
), by_endpoint AS (
  SELECT provider, endpoint, sink, test, :forward_state AS state, sum(count) AS count, min(first) AS first, min(since) AS since,
         max(latest) AS latest, min(since) FILTER (WHERE available_at < 'infinity') AS sendable_since,
         array_agg(ARRAY[ago, count]) AS hours
    FROM deliveries WHERE sink IS NOT NULL AND shared IS NULL GROUP BY 1, 2, 3, 4, 5
), work AS MATERIALIZED (
  SELECT provider, endpoint, sink, state, count, first, NULL::timestamptz AS received_at FROM by_endpoint WHERE endpoint IS NOT NULL
  UNION ALL
  SELECT provider, endpoint, '', :receipt_state, count(*), NULL, min(received_at)
    FROM webhook_inbox WHERE processed_at IS NULL GROUP BY 1, 2, 4
), overlapping AS MATERIALIZED (
  -- An event can be in two totals only if its endpoint waits for several sinks, or for a sink and a worker.
  SELECT endpoint FROM work GROUP BY endpoint HAVING min(sink) <> max(sink)
), parts AS (
  SELECT provider, endpoint, array_position(:states_worst_first, :forward_state) AS rank, unnest(events) AS event,
         unnest(ids) AS id, NULL::timestamptz AS received_at
    FROM deliveries WHERE sink IS NOT NULL AND shared IS NULL AND endpoint IN (TABLE overlapping)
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
SELECT num_nulls(set_config('hookonce.backlog_messages', (SELECT coalesce(json_agg(t), '[]') FROM by_state AS t)::text, true),
                 set_config('hookonce.backlog_failures', (SELECT coalesce(json_agg(t), '[]') FROM by_error AS t)::text, true),
                 set_config('hookonce.backlog_sinks', (SELECT coalesce(json_agg(t), '[]') FROM by_sink AS t)::text, true),
                 set_config('hookonce.backlog_routed', (SELECT coalesce(json_agg(t), '[]') FROM by_routing AS t)::text, true),
                 set_config('hookonce.backlog_forwards', (SELECT coalesce(json_agg(t), '[]') FROM by_endpoint AS t)::text, true),
                 set_config('hookonce.backlog_events', (SELECT coalesce(json_agg(t), '[]') FROM by_event AS t)::text, true))

-- name: backlog_messages
-- A part: the number of messages in each state, with the creation times of the first and the last. lost: they are
-- marked as routed, but are in no queue.
(SELECT *, state NOT IN ('resting', 'behind') AS sendable
   FROM json_to_recordset(current_setting('hookonce.backlog_messages')::json)
        AS totals (state text, test boolean, lost boolean, forward boolean, count bigint, since timestamptz, latest timestamptz))

-- name: backlog_failures
-- A part: the messages that are dead-lettered or wait for a retry, by error; not those that an operator has retried and
-- that are due. newest is the highest id, and fingerprint the :key_fingerprint of all ids. Only forwards have a sink.
(SELECT * FROM json_to_recordset(current_setting('hookonce.backlog_failures')::json)
               AS totals (sink text, event_type text, last_error text, test boolean, dead boolean, count bigint,
                          since timestamptz, latest timestamptz, newest bigint, fingerprint numeric))

-- name: backlog_sinks
-- A part: the deliveries by sink. since is the creation of the oldest that can be sent. For most messages that are not
-- routed yet, only the configuration can tell the sink, from the three columns after it.
(SELECT * FROM json_to_recordset(current_setting('hookonce.backlog_sinks')::json)
               AS totals (sink text, aggregate_type text, event_type text, finished_sinks text, count bigint, failing bigint,
                          dead bigint, since timestamptz))

-- name: backlog_routed
-- A part: the deliveries of handlers' messages, by sink and :delivery_withheld.
(SELECT * FROM json_to_recordset(current_setting('hookonce.backlog_routed')::json)
               AS totals (sink text, withheld boolean, count bigint, since timestamptz, latest timestamptz))

-- name: backlog_forwards
-- A part: the forwards by endpoint, sink and :forward_state. first is the lowest id. hours has pairs of an age in hours,
-- up to 48, and a number of forwards.
(SELECT * FROM json_to_recordset(current_setting('hookonce.backlog_forwards')::json)
               AS totals (provider text, endpoint text, sink text, test boolean, state text, count bigint, first bigint,
                          since timestamptz, latest timestamptz, sendable_since timestamptz, hours bigint[]))

-- name: backlog_events
-- A part: the unfinished events by endpoint and state, in one or more rows. An event has the worst state of its receipt and
-- its forwards. first is the lowest id of their forwards, and received_at the earliest time of their unprocessed receipts.
(SELECT * FROM json_to_recordset(current_setting('hookonce.backlog_events')::json)
               AS totals (provider text, endpoint text, state text, count bigint, first bigint, received_at timestamptz))

-- name: backlog_blocks_real
-- A part: a real message is blocked. Test messages then count as real, because one of them may be what blocks it.
EXISTS (SELECT FROM :backlog_messages AS blocked WHERE state = 'behind' AND NOT test)
