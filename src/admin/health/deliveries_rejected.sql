-- 4xx responses that probably went to the provider, by endpoint; then the latest reason, and whether
-- they were misrouted. $1: the least number that is no stray.
-- A tenant has no count of successes, so its receipts are read: only for the tenants that were rejected last.
WITH RECURSIVE successes AS NOT MATERIALIZED (
  SELECT * FROM webhook_answers WHERE hour > now() - interval '30 days' AND NOT test AND status < 300
), counted AS (
  SELECT endpoint, hour, status, reason, last_error, answers, coalesce(first_at, last_at) AS first_at, last_at
    FROM webhook_answers
   WHERE hour > now() - interval '30 days' AND NOT test AND endpoint <> '' AND status BETWEEN 400 AND 499 AND status <> 405
), tenants AS (
  SELECT endpoint FROM counted WHERE strpos(endpoint, '/') > 0 AND last_at > now() - interval '3 days'
   GROUP BY 1 HAVING sum(answers) >= $1 ORDER BY max(last_at) DESC LIMIT 20
), errors AS (
  SELECT * FROM counted WHERE strpos(endpoint, '/') = 0 OR endpoint IN (TABLE tenants)
), providers (name) AS (
  SELECT min(provider) FROM webhook_inbox
   UNION ALL
  SELECT (SELECT min(provider) FROM webhook_inbox WHERE provider > name) FROM providers WHERE name IS NOT NULL
), accepted AS MATERIALIZED (
  SELECT endpoint, (SELECT max(last_at) FROM successes WHERE endpoint = e.endpoint
                       AND hour = (SELECT max(hour) FROM successes WHERE endpoint = e.endpoint)) AS accepted_at
    FROM (SELECT endpoint FROM errors EXCEPT TABLE tenants) AS e
   UNION ALL
  SELECT endpoint, (SELECT max(last_delivery_at) FROM webhook_inbox
                     WHERE provider = ANY (ARRAY(TABLE providers)) AND endpoint = t.endpoint AND NOT test)
    FROM tenants AS t
), rejected AS ( -- in three periods: since the last success, the last hour and the last day
  SELECT endpoint, status = 404 AS misrouted, period, accepted_at, min(first_at) AS first, max(last_at) AS last,
         sum(answers) AS total, count(DISTINCT hour) AS hours,
         sum(answers) FILTER (WHERE reason NOT IN ('signature_missing', 'length_required')) AS signed,
         (array_agg(concat_ws(': ', reason, last_error) ORDER BY last_at DESC))[1] AS error,
         (array_agg(reason ORDER BY last_at DESC))[1] AS reason
    FROM errors JOIN accepted USING (endpoint), unnest('{NULL,1 hour,1 day}'::interval[]) AS period
   WHERE last_at >= coalesce(now() - period, accepted_at, '-infinity')
   GROUP BY 1, 2, 3, 4
)
SELECT DISTINCT ON (endpoint, misrouted)
       endpoint, extract(epoch FROM first)::bigint, extract(epoch FROM last)::bigint, total, error, reason, misrouted
  FROM rejected AS r,
       LATERAL (SELECT total >= 0.2 * (total + coalesce(sum(answers), 0)) AS large_share,
                       bool_or(coalesce(first_at, last_at) < r.last) AS interleaved
                  FROM successes AS a
                 WHERE a.endpoint = r.endpoint AND hour >= r.first - interval '1 hour' AND last_at >= r.first
                   AND last_at >= least(accepted_at, now() - interval '1 day')) AS meanwhile
 WHERE CASE WHEN period IS NOT NULL -- some deliveries succeed, as when one of two secrets is wrong
            THEN signed >= $1 AND large_share AND interleaved AND last > now() - period / 4
                 AND last > first + period / 4
            WHEN misrouted THEN true -- the signature was verified
            WHEN signed >= $1 THEN large_share OR last > greatest(first, accepted_at) + interval '1 minute'
            ELSE total >= $1 AND accepted_at IS NULL OR total >= 3 * $1 AND hours >= $1 END
 ORDER BY endpoint, misrouted, total DESC
