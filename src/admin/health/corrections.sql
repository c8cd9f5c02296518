-- The queries of corrections.c. Each result begins with the columns RULE_* of rules.h.
-- The view hookonce_filtering has only the events that can still be recovered.

-- import: admin/health/filters.sql

-- chosen: meets_conditions

-- name: corrections_forwards
-- with: recent_sample
-- Counts, by sink and event type, the events that got no forward under an earlier filter of the sink.
-- One kind of change is left out: if the earlier filter did match some events, and the current one only adds patterns
-- to it, the operator has extended a working filter, and probably does not want the older events.
-- $argument: the sinks, as recent_list_forwards writes them.
:filters_recent, sinks AS MATERIALIZED (
  SELECT s.*, CASE WHEN backfilled_filter = s.filter THEN backfilled END AS backfilled
    FROM jsonb_to_recordset($argument) AS s (sink text, section text, filter jsonb, rules jsonb)
         LEFT JOIN hookonce_sinks ON name = sink
), earlier AS MATERIALIZED (
  -- The events that met another filter. A backfill's forward is newer than its receipt.
  SELECT sink, rules, backfilled, e.provider, e.endpoint, e.event_id, event_type, since, received_at,
         filters -> sink AS earlier_filter, filters -> sink <@ filter AS only_gained,
         (SELECT min(created_at) FROM hookonce_forwards AS f
           WHERE (f.provider, f.endpoint, f.event_id, f.sink) = (e.provider, e.endpoint, e.event_id, sinks.sink)) AS forwarded_at
    FROM (SELECT recent.*, filters FROM recent, LATERAL (
                 SELECT filters FROM hookonce_filtering AS f
                  WHERE (f.provider, f.endpoint, f.event_id) = (recent.provider, recent.endpoint, recent.event_id) OFFSET 0) AS stored
           WHERE section IN (SELECT section FROM sinks) AND NOT test AND :receipt_skipped IS NOT TRUE
          OFFSET 0) AS e
         JOIN sinks USING (section)
   WHERE NOT (filters -> sink <@ filter AND filter <@ (filters -> sink))
), left_out AS MATERIALIZED (
  SELECT * FROM (SELECT *, bool_or(forwarded_at <= received_at) OVER (PARTITION BY sink, earlier_filter) AS had_matched
                   FROM earlier) AS e
   WHERE forwarded_at IS NULL AND (only_gained AND had_matched) IS NOT TRUE AND (received_at <@ backfilled) IS NOT TRUE
)
SELECT sink, floor(extract(epoch FROM min(since)))::bigint, extract(epoch FROM max(received_at))::bigint, count(*), event_type
  FROM left_out WHERE :meets_conditions
 GROUP BY sink, event_type ORDER BY 2, sink, event_type

-- name: corrections_conditions
-- A part of corrections_forwards and unreached_events, for a role that may read payloads: the event meets the sink's "when".
(NOT rules -> 0 ? 'when' OR (sink, endpoint, event_id) IN (
   SELECT sink, endpoint, hookonce_forward(provider, endpoint, array_agg(event_id), jsonb_set(rules, '{0,preview}', 'true'))
     FROM left_out WHERE rules -> 0 ? 'when' GROUP BY sink, provider, endpoint, rules))

-- name: corrections_bindings
-- with: recent_sample
-- Ignored events of a type that is bound now, by section and type, paired with each binding that may have been meant for
-- them: one that has matched nothing, and was not removed before they arrived. Four more columns give that binding's
-- provider and type, whether it was removed, and whether the provider is the events'.
:filters_recent, types AS MATERIALIZED (
  SELECT DISTINCT provider, event_type FROM recent
), bindings AS MATERIALIZED (
  SELECT provider, pattern, bool_and(removed) AS removed, max(removed_at) AS removed_at,
         ARRAY(SELECT event_type FROM types AS t WHERE t.provider = b.provider AND :type_matches) AS matched
    FROM (SELECT provider, event_type, false, NULL FROM webhook_handlers
           UNION ALL
          SELECT provider, event_type, true, removed_at FROM hookonce_former_bindings) AS b (provider, pattern, removed, removed_at)
   GROUP BY 1, 2
), missed AS (
  SELECT section, provider, event_type, min(since) AS since, min(received_at) AS first, max(received_at) AS latest, count(*)
    FROM recent AS e
   WHERE outcome = 'ignored' AND last_error IS NULL AND NOT test
     AND CASE WHEN (provider, event_type) IN (SELECT provider, unnest(matched) FROM bindings WHERE NOT removed)
              THEN (SELECT true FROM hookonce_filtering AS f
                     WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id)) END
   GROUP BY 1, 2, 3
)
SELECT section, floor(extract(epoch FROM since))::bigint, extract(epoch FROM latest)::bigint, count, event_type,
       b.provider, pattern, removed, b.provider = missed.provider
  FROM missed JOIN bindings AS b ON matched = '{}' AND (NOT removed OR removed_at >= first)
 WHERE EXISTS (SELECT FROM webhook_handlers)
 ORDER BY since, section, event_type, CASE WHEN removed THEN removed_at END NULLS LAST, b.provider, pattern
