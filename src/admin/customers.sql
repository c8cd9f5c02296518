-- The statements of customers.c. Both find the receipts f that give $word as their customer's own address.

-- name: customers_listed
-- A part: the result, from a step "linked" with the customer's key for each such receipt.
SELECT customer ->> 0, customer ->> 1, customer ->> 2, is_ambiguous,
       array_agg(key) OVER all_rows, array_agg(key) FILTER (WHERE is_ambiguous) OVER all_rows
  FROM (SELECT key, key::jsonb AS customer, count(*) OVER (PARTITION BY key::jsonb - 2) > 1 AS is_ambiguous
          FROM linked WHERE key IS NOT NULL GROUP BY key) AS customers
WINDOW all_rows AS (ORDER BY key ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)
 ORDER BY key

-- name: customers_scan
-- with: $word $endpoint
WITH linked (key) AS MATERIALIZED (
    SELECT :fields_customer_key FROM webhook_inbox AS f
     WHERE starts_with(f.endpoint || '/', $endpoint || '/') IS NOT FALSE AND lower(:preset_customer_email) = lower($word)
)
:customers_listed

-- name: customers_most_periods
-- How many of the newest index rows with the address are read. An address that is in more, such as the shop's own,
-- would otherwise make each search read the whole inbox.
100

-- name: customers_search
-- with: $word $since $until
-- The periods are those of search_words.sql: index rows, the marks of grown receipts, and the time after the index.
WITH periods AS (
    (SELECT since, until FROM hookonce_index
      WHERE words && (SELECT :search_address_hashes FROM (SELECT $word::text AS word) AS given)
      ORDER BY until DESC LIMIT :customers_most_periods)
    UNION ALL
    SELECT since, until FROM hookonce_index WHERE since = until AND words = '{}'
    UNION ALL
    SELECT greatest(max(until) + interval '1 microsecond', nullif($since, '')::timestamptz, '-infinity'),
           coalesce(nullif($until, '')::timestamptz, 'infinity')
      FROM hookonce_index
), linked AS MATERIALIZED (
    SELECT found.key FROM periods, LATERAL (
           SELECT :fields_customer_key FROM webhook_inbox AS f
            WHERE f.received_at BETWEEN periods.since AND periods.until AND lower(:preset_customer_email) = lower($word)
           OFFSET 0) AS found (key)
)
:customers_listed
