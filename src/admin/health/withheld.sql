-- import: admin/health/filters.sql

-- name: withheld_parameters
-- with: recent_sample
-- A row for each query parameter that was withheld from some of an endpoint's newest 100 events, unless a later event
-- has kept it as a listed credential. The columns are those of rules.h, and the latest reason (provider/original.h).
:filters_recent, ranked AS MATERIALIZED (
  SELECT *, row_number() OVER (PARTITION BY section ORDER BY received_at DESC) AS turn FROM recent WHERE NOT test
), parameters AS (
  SELECT section, received_at, name, reason
    FROM ranked AS e, LATERAL (
         SELECT withheld, masked FROM hookonce_filtering
          WHERE (provider, endpoint, event_id) = (e.provider, e.endpoint, e.event_id) OFFSET 0) AS names,
         LATERAL (
         SELECT substr(key, length('query:') + 1), value FROM jsonb_each_text(withheld) WHERE starts_with(key, 'query:')
          UNION ALL
         SELECT jsonb_object_keys(masked -> 'query'), NULL) AS parameter (name, reason)
   WHERE turn <= 100
)
SELECT *
  FROM (SELECT section, extract(epoch FROM min(received_at) FILTER (WHERE reason IS NOT NULL))::bigint,
               extract(epoch FROM max(received_at))::bigint, count(reason) AS lacking, name,
               (array_agg(reason ORDER BY received_at DESC))[1] AS reason
          FROM parameters GROUP BY section, name) AS grouped
 WHERE reason IS NOT NULL
 ORDER BY lacking DESC, section, name LIMIT 200
