-- The queries of unreached.c.

-- import: admin/health/filters.sql

-- name: unreached_upgraded_at
-- When an existing inbox was upgraded to release 1.7, in seconds since 1970; 0 if it was created later. migrate applies
-- all missing migrations in one transaction, so those of a new inbox have the same time.
SELECT CASE WHEN upgraded_at > created_at THEN ceil(extract(epoch FROM upgraded_at))::bigint ELSE 0 END
  FROM (SELECT min(applied_at), coalesce(min(applied_at) FILTER (WHERE version >= 49), now())
          FROM hookonce_versions) AS versions (created_at, upgraded_at)

-- name: unreached_events
-- with: recent_sample
-- Counts the real events that have got nowhere. The columns are RULE_* of rules.h, whose detail lists some event types,
-- and then UNREACHED_* of unreached.c.
-- $argument: {"upgraded_at", "forwards"}, from unreached_upgraded_at and recent_list_forwards.
:filters_recent, upgrade (at) AS (
  SELECT to_timestamp(nullif($argument ->> 'upgraded_at', '0')::bigint)

-- 1. Which events are examined? The recent ones, and the first ones of a new inbox, which may have arrived long before
--    its first forward was added.
), first_events AS (
  SELECT s.name, e.*, received_at
    FROM (SELECT provider, endpoint, event_id, event_type, received_at, processed_at, outcome, last_error, test FROM webhook_inbox
           WHERE (SELECT at IS NULL FROM upgrade) ORDER BY received_at LIMIT 1000) AS e
         JOIN sections AS s ON (s.provider, s.name) = (e.provider, split_part(endpoint, '/', 1))
   WHERE event_type <> 'hookonce.selftest' AND NOT :receipt_filtered
), events AS MATERIALIZED (
  SELECT *, NOT test AND :receipt_unreached AS is_unreached
    FROM (SELECT DISTINCT ON (endpoint, event_id) * FROM (TABLE recent UNION ALL TABLE first_events) AS both_samples
           ORDER BY endpoint, event_id, since) AS e
), unreached AS MATERIALIZED (
  SELECT * FROM events WHERE is_unreached

-- 2. Which bindings are new? One that matches such an event was added after the event had arrived.
), bindings AS MATERIALIZED (
  SELECT provider, pattern, EXISTS (SELECT FROM unreached AS u WHERE u.provider = b.provider AND :type_matches) AS is_new
    FROM (SELECT provider, event_type FROM webhook_handlers) AS b (provider, pattern)

-- 3. What has each of the endpoints done with its other events? An unprocessed event may yet be handled. Only a binding
--    shows that the user has chosen the handlers: the built-in ones book a checkout's invoice, but nobody gets its order.
), handled AS (
  SELECT *, CASE WHEN outcome IS DISTINCT FROM 'ignored' AND NOT test THEN coalesce(processed_at, now()) END AS handled_at,
         EXISTS (SELECT FROM bindings AS b WHERE b.provider = e.provider AND NOT is_new AND :type_matches) AS was_bound
    FROM events AS e WHERE section IN (SELECT section FROM unreached)
), activity AS (
  SELECT section, provider IN (SELECT provider FROM bindings) AS has_bindings,
         min(handled_at) AS first_handled, min(handled_at) FILTER (WHERE was_bound) AS first_handled_by_binding,
         bool_or(outcome = 'processed' AND test) IS TRUE AS handles_tests,
         bool_or(is_unreached AND (provider, event_type) = ('stripe', 'checkout.session.completed')) AS misses_orders,
         min(received_at) FILTER (WHERE is_unreached) AS first_unreached, min(since) FILTER (WHERE is_unreached) AS since
    FROM handled GROUP BY section, provider
), endpoints AS MATERIALIZED (
  SELECT *, CASE WHEN has_bindings OR NOT misses_orders THEN first_handled END AS handles_since,
         CASE WHEN misses_orders THEN first_handled_by_binding ELSE first_handled END AS ignores_on_purpose_since
    FROM activity

-- 4. Which of them would a forward take now? The recorded period of a backfill covers those that it has left out.
), left_out AS MATERIALIZED (
  SELECT sink, rules, u.*
    FROM jsonb_to_recordset($argument -> 'forwards') AS s (sink text, section text, filter jsonb, rules jsonb)
         JOIN unreached AS u USING (section)
         LEFT JOIN hookonce_sinks ON name = sink AND backfilled_filter = s.filter
   WHERE (received_at <@ backfilled) IS NOT TRUE
     AND EXISTS (SELECT FROM jsonb_array_elements_text(lower(coalesce(rules #>> '{0,types}', '["*"]'))::jsonb) AS pattern,
                             lower(u.event_type) AS event_type
                  WHERE :type_matches)

-- 5. Each kind of finding gets its events. Those of a type that is bound now count only if the endpoint had handled
--    nothing before them: otherwise the type was ignored on purpose.
), bound AS (
  SELECT * FROM unreached AS u
   WHERE EXISTS (SELECT FROM bindings AS b WHERE b.provider = u.provider AND :type_matches)
), kinds (kind, subject, section, event_type, received_at) AS (
  SELECT 'forward', sink, section, event_type, received_at FROM left_out WHERE :meets_conditions
   UNION ALL
  SELECT 'binding', section, section, event_type, received_at FROM bound
   UNION ALL
  SELECT 'nothing', section, section, event_type, received_at FROM unreached
), totals AS (
  SELECT kind, subject, section, min(received_at) AS first, max(received_at) AS latest, count(*),
         array_to_string((array_agg(DISTINCT left(event_type, 60)))[:5], ', ') AS types
    FROM kinds GROUP BY kind, subject, section
)
SELECT subject, floor(extract(epoch FROM first))::bigint, extract(epoch FROM latest)::bigint, count, types,
       kind, floor(extract(epoch FROM since))::bigint, handles_since IS NOT NULL,
       -- After an upgrade, only a forward shows that the endpoint was meant to do more than store its events.
       (SELECT at IS NULL FROM upgrade)
         OR EXISTS (SELECT FROM events AS e, upgrade
                     WHERE e.section = totals.section AND received_at > at AND received_at < first_unreached AND NOT test
                       AND (SELECT true FROM hookonce_forwards AS f
                             WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id) LIMIT 1))
  FROM totals JOIN endpoints USING (section)
 WHERE CASE kind
         WHEN 'binding' THEN (ignores_on_purpose_since < latest) IS NOT TRUE
         -- A binding may be waiting for a rare type. A test event that it has handled shows that it works.
         WHEN 'nothing' THEN handles_since IS NULL AND (NOT has_bindings OR count >= 3 AND NOT handles_tests)
         ELSE true
       END
 ORDER BY kind, first
