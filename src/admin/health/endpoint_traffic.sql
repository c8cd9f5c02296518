-- Endpoints with a receipt of the last two days, or an unprocessed one. The columns are TRAFFIC_* of
-- health.h. Tenants count as their section, except $1.
WITH hours AS (
  SELECT CASE WHEN endpoint = $1 THEN endpoint ELSE split_part(endpoint, '/', 1) END AS endpoint,
         provider, ago, count(*) AS events, sum(deliveries - 1) AS repeats,
         count(*) FILTER (WHERE processed_at IS NULL) AS undone
    FROM generate_series(0, 47) AS ago
         JOIN webhook_inbox ON received_at > now() - (ago + 1) * interval '1 hour'
                           AND received_at <= now() - ago * interval '1 hour'
   GROUP BY 1, 2, 3
), days AS (
  SELECT endpoint, provider, sum(events) FILTER (WHERE ago < 24) AS events,
         sum(repeats) FILTER (WHERE ago < 24) AS repeats,
         string_agg(concat_ws(' ', ago, events, undone), ',') AS bars
    FROM hours GROUP BY 1, 2
), undone AS (
  SELECT CASE WHEN endpoint = $1 THEN endpoint ELSE split_part(endpoint, '/', 1) END AS endpoint,
         provider, count(*) FILTER (WHERE state <> 'resting') AS waiting,
         count(*) FILTER (WHERE state = 'resting') AS resting
    FROM hookonce_receipts WHERE processed_at IS NULL GROUP BY 1, 2
)
SELECT endpoint, provider, events, repeats, waiting, resting, bars
  FROM days FULL JOIN undone USING (endpoint, provider) ORDER BY endpoint, provider
