-- name: list_samples
-- Picks events that endpoint $2 (provider $1) has received since $3, to look for them in the provider's list: the last
-- five up to $4, or else the first five. Test traffic does not count.
-- Returns the id, the payload's member $5, and whether the payload has the path $6.
WITH receipts AS NOT MATERIALIZED (
  SELECT event_id, payload, received_at FROM webhook_inbox
   WHERE provider = $1 AND endpoint = $2 AND received_at > to_timestamp($3)
     AND NOT test AND event_type <> 'hookonce.selftest'
), earlier AS (
  SELECT * FROM receipts WHERE received_at <= to_timestamp($4) ORDER BY received_at DESC LIMIT 5
), later AS (
  SELECT * FROM receipts WHERE NOT EXISTS (SELECT FROM earlier) ORDER BY received_at LIMIT 5
)
SELECT event_id, coalesce(payload ->> $5::text, ''), payload #>> string_to_array($6, '.') IS NOT NULL
  FROM (TABLE earlier UNION ALL TABLE later) AS samples
