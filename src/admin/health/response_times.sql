-- The queries of response_times.c. hookonce_durations is a histogram for each endpoint and hour.

-- name: response_times_percentiles
-- Each endpoint's response times in the last 24 hours. A percentile is reported as the longest time in
-- its bucket, so it is never too low.
WITH buckets AS (
  SELECT endpoint, bucket_ms, sum(responses) AS responses, sum(slow) AS slow, max(max_ms) AS max_ms,
         sum(sum(responses)) OVER (PARTITION BY endpoint ORDER BY bucket_ms)
         / sum(sum(responses)) OVER (PARTITION BY endpoint) AS share
    FROM hookonce_durations
   WHERE hour > now() - interval '25 hours' AND last_at > now() - interval '24 hours'
   GROUP BY 1, 2
), endpoints AS (
  SELECT endpoint, sum(responses) AS responses, sum(slow) AS slow,
         min(max_ms) FILTER (WHERE share >= 0.5) AS p50_ms, min(max_ms) FILTER (WHERE share >= 0.95) AS p95_ms,
         min(max_ms) FILTER (WHERE share >= 0.99) AS p99_ms, max(max_ms) AS max_ms,
         string_agg(bucket_ms || ' ' || responses, ' ' ORDER BY bucket_ms) AS histogram
    FROM buckets GROUP BY 1
)
SELECT * FROM endpoints ORDER BY endpoint

-- name: response_times_slow
-- Endpoints whose recent responses were often slow: the first four columns RULE_* of rules.h, then the
-- number of recent responses, the longest time, and the providers that have a binding. Recent means the last hour,
-- extended back to 20 responses for a site with little traffic.
WITH hours AS (
  SELECT endpoint, hour, sum(responses) AS responses, sum(slow) AS slow, max(last_at) AS last_at,
         min(first_at) FILTER (WHERE slow > 0) AS first_slow, max(last_at) FILTER (WHERE slow > 0) AS last_slow,
         max(max_ms) FILTER (WHERE slow > 0) AS max_ms,
         sum(sum(responses)) OVER (PARTITION BY endpoint ORDER BY hour DESC) - sum(responses) AS later
    FROM hookonce_durations
   WHERE hour > now() - interval '30 days' AND NOT test
     AND endpoint IN (SELECT endpoint FROM hookonce_durations WHERE hour > now() - interval '8 days' AND slow > 0)
   GROUP BY 1, 2
), recent AS (
  SELECT endpoint, min(first_slow) AS since, max(last_slow) AS latest, sum(slow) AS slow,
         sum(responses) AS responses, max(max_ms) AS max_ms, min(later) FILTER (WHERE slow > 0) AS fast_since
    FROM hours WHERE later < 20 OR last_at > now() - interval '1 hour'
   GROUP BY 1
)
SELECT endpoint, extract(epoch FROM since)::bigint AS since, extract(epoch FROM latest)::bigint AS latest, slow,
       responses, max_ms, (SELECT coalesce(string_agg(DISTINCT provider, ' '), '') FROM webhook_handlers) AS bound
  FROM recent
 WHERE (slow >= 3 AND slow >= 0.05 * responses OR slow = 2 AND responses <= 4)
   -- The endpoint has recovered if, at the earlier rate, three more responses would have been slow by now.
   AND NOT (latest < now() - interval '15 minutes' AND fast_since * slow >= 3 * (responses - fast_since))
 ORDER BY endpoint
