-- 5xx responses by section. A verified event counts until it has a receipt or is skipped. Responses
-- for unknown events count until they are reconciled, or an hour old with a later success.
WITH successes AS NOT MATERIALIZED (
  SELECT * FROM webhook_answers WHERE hour > now() - interval '30 days' AND NOT test AND status < 300
), errors AS (
  SELECT endpoint, reason, last_error, answers, coalesce(first_at, hour) AS first_at, last_at
    FROM webhook_answers WHERE hour > now() - interval '30 days' AND NOT test AND endpoint <> '' AND status >= 500
), accepted AS MATERIALIZED (
  SELECT endpoint, (SELECT max(last_at) FROM successes WHERE endpoint = e.endpoint
                       AND hour = (SELECT max(hour) FROM successes WHERE endpoint = e.endpoint)) AS accepted_at
    FROM (SELECT DISTINCT endpoint FROM errors) AS e
), identified AS (
  SELECT split_part(endpoint, '/', 1) AS endpoint, max(last_at) + interval '3 seconds' AS identified_at
    FROM webhook_failures GROUP BY 1
), failed AS (
  SELECT split_part(endpoint, '/', 1) AS endpoint, reason, last_error, deliveries, first_at, last_at,
         event_id || coalesce(' of ' || substring(endpoint FROM '/(.*)'), '') AS event_id
    FROM webhook_open_failures
   UNION ALL
  SELECT endpoint, reason, last_error, answers, first_at, last_at, NULL
    FROM errors LEFT JOIN accepted USING (endpoint) LEFT JOIN identified USING (endpoint)
         LEFT JOIN webhook_reconciled USING (endpoint)
   WHERE (last_at <= identified_at OR covered_from <= first_at AND covered_until >= last_at
          OR last_at < accepted_at AND last_at < now() - interval '1 hour') IS NOT TRUE
)
SELECT endpoint, extract(epoch FROM min(first_at))::bigint, extract(epoch FROM max(last_at))::bigint,
       sum(deliveries),
       concat((array_agg(concat_ws(': ', reason, last_error) ORDER BY last_at DESC))[1],
              '; events: ' || array_to_string((array_agg(event_id ORDER BY first_at)
                                               FILTER (WHERE event_id IS NOT NULL))[:3], ', '),
              CASE WHEN count(event_id) > 3 THEN format(' and %s more', count(event_id) - 3) END)
  FROM failed GROUP BY endpoint
