-- The queries of filters.c. Those that list arrivals have the columns of arrivals.h. Each reads a bounded number of
-- rows, whatever the size of the inbox.

-- The parameters of a query that uses :filters_recent. $sections: those of the endpoints, as [{"provider", "name"}].
-- set: recent_sample $sections $argument

-- name: filters_recent
-- with: recent_sample
-- The recent events. If their sample is full, a busy endpoint may have crowded out a quiet one, so some
-- events of each endpoint are added, and the missed events may go back to the beginning of its period.
WITH RECURSIVE sections AS (
  SELECT * FROM jsonb_to_recordset($sections) AS s (provider text, name text)
), newest AS MATERIALIZED (
  SELECT provider, endpoint, event_id, event_type, received_at, processed_at, outcome, last_error, test
    FROM :recent_receipts AS r
), sample AS (
  SELECT count(*) = :recent_limit AS is_partial, min(received_at) AS oldest FROM newest
), sampled AS NOT MATERIALIZED (
  TABLE newest
   UNION ALL
  SELECT own.* FROM sample, sections AS s, LATERAL (
         SELECT provider, endpoint, event_id, event_type, received_at, processed_at, outcome, last_error, test FROM webhook_inbox
          WHERE sample.is_partial AND (provider, endpoint) = (s.provider, s.name) ORDER BY event_id LIMIT 300) AS own
   WHERE received_at < oldest AND received_at > :recent_since
), recent AS MATERIALIZED (
  SELECT s.name AS section, e.*, CASE WHEN is_partial THEN :recent_since ELSE received_at END AS since
    FROM sampled AS e JOIN sections AS s ON (s.provider, s.name) = (e.provider, split_part(endpoint, '/', 1)), sample
   WHERE event_type <> 'hookonce.selftest' AND NOT :receipt_filtered
)

-- name: filters_take_type
-- The sink with these rules, as recent_list_forwards writes them, takes the type of the event u.
EXISTS (SELECT FROM lower(coalesce(rules #>> '{0,types}', '["*"]')) AS types,
                    jsonb_array_elements_text(types::jsonb) AS pattern, lower(u.event_type) AS event_type
         WHERE :type_matches)

-- name: filters_values
-- with: recent_sample
-- What the "when" of the sink $argument finds in the newest 100 events of its types: the events that were "selected" and
-- "matched", and unless a real one matched, each "value" by place. $argument is the argument of hookonce_forward, which
-- decides what matches. A match is also "unforwarded" if the sink lacks it.
-- The events of the sink's latest forwards are included, because they may be much older.
:filters_recent, selected AS MATERIALIZED (
  (SELECT provider, endpoint, event_id, since, received_at, test, false AS forwarded FROM recent
    WHERE hookonce_matches(lower(event_type), lower(coalesce($argument #>> '{0,types}', '["*"]'))::jsonb)
    ORDER BY received_at DESC LIMIT 100)
   UNION ALL
  (SELECT source_provider, source_endpoint, source_event_id, created_at, created_at, test, true
     FROM (SELECT id, sink, source_provider, source_endpoint, source_event_id, created_at, test
             FROM outbox ORDER BY id DESC LIMIT :recent_limit) AS messages
    WHERE sink = $argument #>> '{0,sink}' ORDER BY id DESC LIMIT 10)
), events AS MATERIALIZED (
  SELECT selected.*, payload, request, purged FROM selected, LATERAL (
         SELECT payload, request, :receipt_purged AS purged FROM webhook_inbox
          WHERE (provider, endpoint, event_id) = (selected.provider, selected.endpoint, selected.event_id) OFFSET 0) AS stored
   WHERE forwarded OR NOT purged
), matched AS MATERIALIZED (
  -- One real match settles the question, so the search begins with the forwarded events and ends there.
  SELECT provider, endpoint, event_id, since, received_at, test FROM (SELECT * FROM events ORDER BY test, forwarded DESC OFFSET 0) AS e
   WHERE purged OR EXISTS (SELECT FROM hookonce_forward(provider, endpoint, ARRAY[event_id], jsonb_set($argument, '{0,preview}', 'true')))
   LIMIT 1
), walk (place, since, received_at, test, node, steps) AS (
  -- Follows each path as hookonce_values does, but also returns where it ends early.
  SELECT place, since, received_at, test,
         CASE WHEN in_body THEN payload ELSE to_jsonb(hookonce_place(place, payload, request)) END,
         CASE WHEN in_body THEN hookonce_steps(substr(place, 6)) ELSE '{}' END
    FROM events, jsonb_object_keys($argument #> '{0,when}') AS place, starts_with(place, 'body:') AS in_body
   WHERE NOT forwarded AND NOT EXISTS (SELECT FROM matched WHERE NOT test)
   UNION ALL
  SELECT place, since, received_at, test, child.*
    FROM walk, LATERAL (SELECT jsonb_typeof(node) = 'array' AND (steps[1] ~ '^[-+]?[0-9]+$') IS NOT TRUE) AS step (each_element),
         LATERAL (SELECT jsonb_array_elements(node), steps WHERE each_element
                   UNION ALL
                  SELECT node #> steps[1:1], steps[2:] WHERE NOT each_element AND steps <> '{}') AS child
   WHERE node IS NOT NULL
), found (kind, name, value, since, latest, test, ignored) AS (
  SELECT 'selected', '', '', since, received_at, test, false FROM events WHERE NOT forwarded
   UNION ALL
  SELECT 'matched', '', '', since, received_at, test, false FROM matched
   UNION ALL
  SELECT 'unforwarded', '', '', since, received_at, test, false FROM matched AS m
   WHERE (SELECT true FROM outbox
           WHERE (source_provider, source_endpoint, source_event_id, sink) = (m.provider, m.endpoint, m.event_id, $argument #>> '{0,sink}')
           LIMIT 1) IS NULL
   -- A backfill leaves out a skipped event, and unreached.sql reports one that has got nowhere.
     AND NOT EXISTS (SELECT FROM webhook_inbox AS e
                      WHERE (provider, endpoint, event_id) = (m.provider, m.endpoint, m.event_id)
                        AND (:receipt_skipped OR :receipt_unreached))
   UNION ALL
  -- An empty list or a null still shows that the path exists.
  (SELECT 'value', place, CASE jsonb_typeof(node) WHEN 'object' THEN '{...}' ELSE left(coalesce(node #>> '{}', 'null'), 1100) END,
          since, received_at, test, false
     FROM walk WHERE node = '[]' OR steps = '{}' AND jsonb_typeof(node) <> 'array' LIMIT 5000)
), arrivals AS (
  SELECT *, 1 AS events FROM found
)
:filters_tally

-- name: filters_tally
-- Adds up the relation "arrivals", each of whose rows stands for so many events.
SELECT kind, name, value, floor(extract(epoch FROM min(since)))::bigint, extract(epoch FROM max(latest))::bigint,
       sum(events), sum(events) FILTER (WHERE NOT test), sum(events) FILTER (WHERE ignored IS NOT TRUE AND NOT test),
       sum(events) FILTER (WHERE ignored)
  FROM arrivals GROUP BY kind, name, value ORDER BY kind, name, sum(events) DESC, value

-- name: filters_proven
-- Returns 1 if the current "when" of the sink is known to match something, because the sink's latest forward was
-- made under it. $digests: the digests of the sink's current filter.
-- A receipt records the filter in force at its arrival, but a backfill forwards it later, under a newer filter. The
-- query therefore compares times: the forward must not be older than the first event that arrived under this "when".
-- A purged receipt no longer records its filter, so its forward counts as proof, as it does in filters_values.
WITH latest AS (
  SELECT * FROM (SELECT id, sink, provider, endpoint, event_id, created_at
                   FROM hookonce_forwards ORDER BY id DESC LIMIT :recent_limit) AS f
   WHERE sink = $sink ORDER BY id DESC LIMIT 1
), events AS (
  SELECT provider, endpoint, event_id, created_at AS at FROM latest
   UNION ALL
  SELECT provider, endpoint, event_id, received_at FROM :recent_receipts AS r
)
SELECT count(*) FROM latest
 WHERE (created_at < (SELECT at FROM (SELECT * FROM events ORDER BY at OFFSET 0) AS e
                       WHERE (SELECT filters -> $sink -> 'when' FROM hookonce_filtering AS f
                               WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id)) = $digests::jsonb -> 'when'
                       LIMIT 1)) IS NOT TRUE
    OR NOT EXISTS (SELECT FROM hookonce_filtering AS f
                    WHERE (f.provider, f.endpoint, f.event_id) = (latest.provider, latest.endpoint, latest.event_id))
