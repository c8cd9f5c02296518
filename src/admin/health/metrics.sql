-- The metrics that need a query of their own. Except in metrics_durations, a row is one series: its
-- value, then its labels. Tenants are added up under their section, which bounds the number of series.

-- name: metrics_responses
-- Responses by endpoint, HTTP status and reason. Failed test events are left out, because monitoring alerts on 5xx.
SELECT sum(answers), split_part(endpoint, '/', 1), status, reason
  FROM webhook_answers
 WHERE NOT (test AND status >= 500)
 GROUP BY 2, 3, 4 ORDER BY 2, 3, 4

-- name: metrics_receipts
-- Unprocessed receipts by endpoint and state. Every endpoint has a row for every state, so that a line
-- in a graph falls to 0 instead of breaking off.
WITH unprocessed AS (
  SELECT split_part(endpoint, '/', 1) AS endpoint, :receipt_state AS state, count(*) AS n
    FROM webhook_inbox WHERE processed_at IS NULL GROUP BY 1, 2
)
SELECT coalesce(max(n), 0), endpoint, state
  FROM (SELECT DISTINCT split_part(endpoint, '/', 1) FROM :stored_endpoints AS e) AS sections (endpoint)
       CROSS JOIN unnest(ARRAY[STATE_PENDING, STATE_RUNNING, STATE_RETRYING, STATE_DEAD, 'paused']) AS state
       LEFT JOIN unprocessed USING (endpoint, state)
 GROUP BY 2, 3 ORDER BY 2, 3

-- name: metrics_reviews
-- Open reviews by endpoint and reason. Resolved ones keep their series at 0.
SELECT count(*) FILTER (WHERE resolved_at IS NULL), split_part(endpoint, '/', 1), reason
  FROM webhook_reviews
 GROUP BY 2, 3 ORDER BY 2, 3

-- name: metrics_table_sizes
-- The sizes of the tables that grow. A site that has dropped the built-in ledger still gets the others.
SELECT pg_total_relation_size(to_regclass(name)), name
  FROM unnest('{hookonce_actions,hookonce_attempts,hookonce_history,hookonce_index,invoices,ledger_entries,
                outbox,webhook_answers,webhook_inbox,webhook_reviews}'::text[]) AS name
 WHERE to_regclass(name) IS NOT NULL

-- name: metrics_durations
-- Each endpoint's histogram of response times, as pairs of bound and count, and their sum in seconds.
SELECT endpoint, string_agg(bucket_ms || ' ' || responses, ' '), round(sum(ms) / 1000, 3)
  FROM (SELECT endpoint, bucket_ms, sum(responses) AS responses, sum(total_ms) AS ms
          FROM hookonce_durations GROUP BY 1, 2) AS buckets
 GROUP BY 1 ORDER BY 1
