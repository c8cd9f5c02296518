-- The query of recent.c.

-- import: admin/health/filters.sql

-- name: recent_survey
-- with: recent_sample
-- Reads the recent events and their forwards once, for all rules. The columns are those of arrivals.h.
-- $argument: the sinks, as recent_list_forwards writes them.
-- 1. Which events and messages are there? Among the inbox's first events, only unreached_events looks for anything.
:filters_recent, receipts AS MATERIALIZED (
  SELECT provider, split_part(endpoint, '/', 1) AS section, event_type, outcome, test, received_at, is_recent,
         :receipt_filtered AS filtered, outcome = 'ignored' AND last_error IS NULL AS unhandled,
         ARRAY(SELECT sink FROM hookonce_forwards AS f
                WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id)) AS sinks
    FROM (SELECT provider, endpoint, event_id, event_type, received_at, outcome, last_error, test, true AS is_recent FROM sampled
           UNION ALL
          SELECT provider, endpoint, event_id, event_type, received_at, outcome, last_error, test, false FROM :first_receipts AS r
           WHERE outcome = 'ignored' AND NOT :receipt_purged AND (received_at > (SELECT oldest FROM sample)) IS NOT TRUE) AS e
   WHERE event_type <> 'hookonce.selftest'
), groups AS MATERIALIZED (
  -- A row stands for all events that no later step tells apart. In one step with the look-ups, whose cost hides the
  -- difference, PostgreSQL would sort the events instead of hashing them.
  SELECT provider, section, event_type, outcome, test, is_recent, filtered, unhandled, sinks,
         count(*) AS events, min(received_at) AS first, max(received_at) AS latest
    FROM receipts GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9
), messages AS MATERIALIZED (
  SELECT sink, aggregate_type, event_type, test, unrouted, created_at > :recent_since AS is_recent,
         count(*) AS events, min(created_at) AS first, max(created_at) AS latest
    FROM (SELECT sink, aggregate_type, event_type, created_at, test, :message_unrouted IS TRUE AS unrouted
            FROM outbox ORDER BY id DESC LIMIT :recent_limit) AS newest
   GROUP BY 1, 2, 3, 4, 5, 6

-- 2. Which rules may find something? A rule's query is run only if its condition here holds. So the condition may be
--    wider than the rule, but never narrower.
), wanted AS MATERIALIZED (
  SELECT * FROM groups WHERE NOT test AND NOT filtered
), forwards AS (
  SELECT * FROM jsonb_to_recordset($argument) AS s (sink text, section text, rules jsonb)
), bound AS MATERIALIZED (
  SELECT sinks FROM wanted JOIN (SELECT provider, event_type AS pattern FROM webhook_handlers) AS b USING (provider)
   WHERE unhandled AND :type_matches
), unreached AS MATERIALIZED (
  -- If nothing would take these now, they matter only at an endpoint that has no forward: see unreached.c.
  SELECT section, event_type FROM wanted WHERE unhandled AND sinks = '{}'
), suspicions (query) AS (
  SELECT 'excluded_suspects' FROM groups WHERE filtered
   UNION ALL
  SELECT 'corrections_bindings' FROM bound
   UNION ALL
  SELECT 'unreached_events' FROM bound WHERE sinks = '{}'
   UNION ALL
  SELECT 'unreached_events' FROM unreached AS u JOIN forwards USING (section) WHERE :filters_take_type
   UNION ALL
  SELECT 'lapses_snapshots' FROM unreached WHERE starts_with(event_type, 'v1.')
   UNION ALL
  SELECT 'lapses_handlers' FROM wanted
   GROUP BY section, event_type HAVING bool_or(outcome = 'processed') AND bool_or(unhandled AND sinks = '{}')
), unforwarded AS (
  -- For corrections_forwards and lapses_forwards: the types of which an event lacks a forward to a sink of its endpoint,
  -- or to one that got other events of that type. recent.c knows whether the sink takes the type.
  SELECT sink, event_type
    FROM (SELECT section, event_type, unnest(sinks) FROM wanted
           UNION
          SELECT section, event_type, sink FROM wanted JOIN forwards USING (section)) AS routes (section, event_type, sink)
         JOIN wanted USING (section, event_type)
   WHERE is_recent AND sink <> ALL (sinks)

-- 3. What arrived, by type: at each endpoint, for each provider, and in the outbox? Also the types that each sink was
--    forwarded, at any time, and the bindings. An unprocessed event may yet be handled, so it does not count as ignored.
--    A message does if no sink has taken it.
), arrivals (kind, name, value, since, latest, test, ignored, events) AS (
  SELECT kind, places.name, event_type, CASE WHEN is_partial THEN :recent_since ELSE first END, latest, test, outcome = 'ignored', events
    FROM sample, groups AS g JOIN sections AS s ON (s.provider, s.name) = (g.provider, section),
         LATERAL (VALUES ('endpoint', section), ('provider', g.provider)) AS places (kind, name)
   WHERE is_recent AND NOT filtered
   UNION ALL
  SELECT 'sink', sink, event_type, first, latest, test, false, events FROM messages WHERE sink IS NOT NULL
   UNION ALL
  SELECT 'messages', name, value, first, latest, test, unrouted, events
    FROM messages, LATERAL (VALUES ('event_type', event_type), ('aggregate_type', aggregate_type)) AS types (name, value)
   WHERE sink IS NULL AND is_recent
   UNION ALL
  SELECT 'bindings', provider, event_type, NULL, NULL, false, false, 1 FROM webhook_handlers
   UNION ALL
  SELECT 'suspicion', query, '', NULL, NULL, false, false, 1 FROM suspicions
   UNION ALL
  SELECT 'unreached', section, event_type, NULL, NULL, false, false, 1 FROM unreached
   UNION ALL
  SELECT 'unforwarded', sink, event_type, NULL, NULL, false, false, 1 FROM unforwarded
)
:filters_tally
