-- The queries of lapses.c. A statement is lapses_recent, followed by one of the others. Each result has a row for each
-- subject and event type: the columns RULE_* of rules.h with the type as the detail, then the endpoint's section.

-- name: lapses_recent
-- The recent events, as far as the endpoint wanted them. Only an event with a payload can be recovered.
WITH recent AS MATERIALIZED (
  SELECT *, split_part(endpoint, '/', 1) AS section, NOT :receipt_purged AS has_payload
    FROM :recent_receipts AS r
   WHERE NOT test AND event_type <> 'hookonce.selftest' AND NOT :receipt_filtered
)

-- name: lapses_handlers
-- Events that were ignored after a handler had applied one of their type. An event that was forwarded instead does not
-- count, and neither does a skipped one, which has an error.
SELECT section, floor(extract(epoch FROM min(received_at)))::bigint, extract(epoch FROM max(received_at))::bigint,
       count(*), event_type, section
  FROM (SELECT *, min(processed_at) FILTER (WHERE outcome = 'processed') OVER (PARTITION BY section, event_type) AS handled_since
          FROM recent WHERE EXISTS (SELECT FROM recent WHERE outcome = 'processed')) AS e
 WHERE outcome = 'ignored' AND last_error IS NULL AND has_payload AND processed_at > handled_since
   AND (SELECT true FROM hookonce_forwards AS f
         WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id) LIMIT 1) IS NULL
 GROUP BY section, event_type ORDER BY 2, section, event_type

-- name: lapses_forwards
-- Events without a forward to a sink that had already got one of their type. An event that went to a sink which no longer
-- exists does not count: that may have been the same sink under another name.
-- $sinks: the names of all sinks, separated by spaces.
, events AS MATERIALIZED (
  SELECT recent.*, sinks, forwarded_at
    FROM recent, LATERAL (SELECT coalesce(array_agg(sink), '{}') AS sinks, array_agg(created_at) AS forwarded_at
                            FROM hookonce_forwards AS f
                           WHERE (f.provider, f.endpoint, f.event_id) = (recent.provider, recent.endpoint, recent.event_id)) AS own
), routes AS (
  SELECT section, event_type, sink, min(at) AS since
    FROM events, unnest(sinks, forwarded_at) AS forward (sink, at) GROUP BY 1, 2, 3
)
SELECT sink, floor(extract(epoch FROM min(received_at)))::bigint, extract(epoch FROM max(received_at))::bigint,
       count(*), event_type, section
  FROM events JOIN routes USING (section, event_type)
 WHERE received_at > since AND has_payload AND sink <> ALL (sinks) AND sinks <@ string_to_array($sinks, ' ')
 GROUP BY sink, section, event_type ORDER BY 2, sink, section, event_type

-- name: lapses_snapshots
-- Stripe's thin events, v1.TYPE, that were ignored and not forwarded, and whose snapshot, TYPE about the same object, is
-- missing. The subject is the endpoint. Two more columns say whether a function is bound to TYPE, and to v1.TYPE.
, thin AS MATERIALIZED (
  SELECT provider, endpoint, event_id, section, substr(event_type, 4) AS type, received_at FROM recent AS e
   WHERE CASE WHEN provider = 'stripe' AND starts_with(event_type, 'v1.') AND outcome = 'ignored' AND last_error IS NULL AND has_payload
                   AND NOT starts_with(event_type, 'v1.billing.meter.') -- these have no snapshots
              THEN (SELECT true FROM hookonce_forwards AS f
                     WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id) LIMIT 1) IS NULL END
), snapshots AS (
  -- A larger sample, because the snapshot of the oldest thin event may have arrived before it.
  SELECT provider, endpoint, event_id, split_part(endpoint, '/', 1), event_type, received_at, outcome
    FROM (SELECT provider, endpoint, event_id, event_type, received_at, outcome, last_error FROM webhook_inbox
           WHERE EXISTS (TABLE thin) ORDER BY received_at DESC LIMIT 10000) AS newest
   WHERE provider = 'stripe' AND (event_type IN (SELECT type FROM thin)) IS TRUE AND NOT :receipt_filtered
), both_styles AS MATERIALIZED (
  -- object is null for a snapshot that was erased or purged.
  SELECT e.*, (SELECT object_digest FROM hookonce_filtering AS f
                WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id)) AS object
    FROM (SELECT *, NULL AS outcome, false AS is_snapshot FROM thin UNION ALL SELECT *, true FROM snapshots) AS e
), paired AS (
  -- A snapshot counts unless another endpoint ignored it. Stripe retries for three days, so the two may be that far
  -- apart. A snapshot without a payload is recognised by its time alone.
  SELECT *, greatest(max(received_at) FILTER (WHERE is_snapshot AND outcome IS DISTINCT FROM 'ignored') OVER (PARTITION BY type, object),
                     max(received_at) FILTER (WHERE is_snapshot) OVER (PARTITION BY type, object, section))
              > received_at - interval '3 days'
            OR count(*) FILTER (WHERE object IS NULL)
                 OVER (PARTITION BY type ORDER BY received_at RANGE BETWEEN '1 minute' PRECEDING AND '1 minute' FOLLOWING) > 0
            AS has_snapshot
    FROM both_styles
), missing AS (
  -- Where both styles of a type arrive, a snapshot gets a minute to follow its thin event.
  SELECT endpoint, section, type, min(received_at) AS since, max(received_at) AS latest, count(*)
    FROM (SELECT *, bool_or(has_snapshot) OVER (PARTITION BY endpoint, type) AS gets_both FROM paired WHERE NOT is_snapshot) AS e
   WHERE has_snapshot IS NOT TRUE AND (gets_both AND received_at > now() - interval '1 minute') IS NOT TRUE
   GROUP BY 1, 2, 3
)
SELECT endpoint, floor(extract(epoch FROM since))::bigint, extract(epoch FROM latest)::bigint, count, 'v1.' || type, section,
       type LIKE ANY (patterns), 'v1.' || type LIKE ANY (patterns)
  FROM missing, (SELECT array_agg(replace(regexp_replace(event_type, '[_%\\]', '\\\&', 'g'), '*', '%'))
                   FROM webhook_handlers WHERE provider = 'stripe') AS bindings (patterns)
 ORDER BY 2, endpoint, type
