-- What reconcile reads and writes only for Stripe.

-- import: reconcile/reconcile_inbox.sql

-- name: reconcile_contexts
-- with: reconciled
-- Returns how many accounts the endpoint's newest receipts name as their context, from 30 days before $since on.
-- Those from before $webhook_created came from an earlier webhook. With $reads_connected, thin events do not count,
-- because their context may be a connected account.
SELECT count(DISTINCT payload ->> 'context')
  FROM (SELECT payload FROM webhook_inbox
         WHERE provider = $provider AND endpoint = $endpoint AND account IS NULL AND NOT test
           AND received_at > greatest(to_timestamp($since) - interval '30 days', to_timestamp($webhook_created))
           AND NOT ($reads_connected AND event_type ~ '^v[12][.]')
         ORDER BY received_at DESC LIMIT 10000) AS newest

-- name: reconcile_connected_accounts
-- with: reconciled
-- Returns the accounts that are connected according to the receipts, from 30 days before $since on, each with the time of
-- its last receipt. One whose first receipt is from $listed_at or later may be newer than Stripe's list of accounts.
--   $reads_thin  a webhook takes connected accounts' thin events, which name their account only as their context
--   $test_mode   api_key's mode. A live webhook also gets the events of test accounts, which a live key does not list.
WITH receipts AS (
  SELECT received_at,
         CASE WHEN event_type ~ '^v2[.]core[.]account[.](connected|disconnected|closed)$' THEN payload #>> '{related_object,id}'
              WHEN account IS NULL AND $reads_thin AND event_type ~ '^v[12][.]' THEN payload ->> 'context'
              ELSE account END AS connected_account,
         event_type IN ('account.application.authorized', 'v1.account.application.authorized',
                        'v2.core.account.connected') AS connects,
         event_type IN ('account.application.deauthorized', 'v1.account.application.deauthorized',
                        'v2.core.account.disconnected', 'v2.core.account.closed') AS disconnects
    FROM webhook_inbox
   WHERE provider = $provider AND endpoint = $endpoint AND NOT test AND livemode IS DISTINCT FROM $test_mode
     AND received_at > to_timestamp($since) - interval '30 days'
)
SELECT connected_account, floor(extract(epoch FROM max(received_at)))::bigint
  FROM receipts
 WHERE connected_account ~ '^acct_\w{1,100}$'
 GROUP BY connected_account
HAVING min(received_at) < to_timestamp($listed_at)
   AND (NOT bool_or(disconnects) OR max(received_at) FILTER (WHERE connects) > max(received_at) FILTER (WHERE disconnects))
 ORDER BY connected_account

-- name: reconcile_parked
-- with: reconciled
-- A thin event only names its object. A handler that needs the object parks the event until reconcile has fetched it.
-- Finds the thin events that were parked with the reason, and the URL and context of their objects.
SELECT event_id, event_type, payload #>> '{related_object,url}', payload ->> 'context'
  FROM webhook_inbox
 WHERE provider = $provider AND endpoint = $endpoint AND processed_at IS NULL
   AND is_parked AND park_reason = $reason
   AND payload #>> '{related_object,url}' LIKE '/%'
 ORDER BY received_at

-- name: reconcile_store_object
-- with: reconciled
-- Stores the object in the payload of the event at data.object, where other events have theirs. Makes the receipt
-- due again, and resolves its review. If the search index already covers the receipt, it lacks the object's words, so
-- it gets a row that makes every search read the receipt. The caller holds lock_search_index.
WITH given AS (
  UPDATE webhook_inbox
     SET payload = payload || jsonb_build_object('data',
           CASE WHEN jsonb_typeof(payload -> 'data') = 'object' THEN payload -> 'data'
                ELSE '{}' END || jsonb_build_object('object', $object)),
         attempts = 0, available_at = now()
   WHERE provider = $provider AND endpoint = $endpoint AND event_id = $event_id AND processed_at IS NULL
  RETURNING provider, endpoint, event_id, received_at
), searchable AS (
  INSERT INTO hookonce_index (since, until, words)
  SELECT received_at, received_at, '{}' FROM given WHERE received_at <= (SELECT max(until) FROM hookonce_index)
)
UPDATE webhook_reviews AS r SET resolved_at = now(), note = 'its object was fetched'
  FROM given AS g
 WHERE (r.provider, r.endpoint, r.event_id) = (g.provider, g.endpoint, g.event_id)
   AND r.reason = 'parked' AND r.resolved_at IS NULL
