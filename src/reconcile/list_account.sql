-- import: reconcile/reconcile_inbox.sql

-- name: list_samples
-- with: reconciled
-- Picks events that the endpoint has received after $since, to look for them in the provider's list: the last
-- five up to $before, or else the first five. Test traffic does not count.
-- Returns the provider's id, the payload's member $created_member, and whether the payload has the path $partner_path.
WITH receipts AS NOT MATERIALIZED (
  SELECT event_id, payload, received_at FROM webhook_inbox
   WHERE provider = $provider AND endpoint = $endpoint AND received_at > to_timestamp($since)
     AND NOT test AND event_type <> 'hookonce.selftest'
), earlier AS (
  SELECT * FROM receipts WHERE received_at <= to_timestamp($before) ORDER BY received_at DESC LIMIT 5
), later AS (
  SELECT * FROM receipts WHERE NOT EXISTS (SELECT FROM earlier) ORDER BY received_at LIMIT 5
)
SELECT coalesce(payload ->> $id_member::text, event_id), coalesce(payload ->> $created_member::text, ''),
       payload #>> string_to_array($partner_path, '.') IS NOT NULL
  FROM (TABLE earlier UNION ALL TABLE later) AS samples
