-- A thin event only names its object. A handler that needs the object parks the event until reconcile has fetched it.
-- In each statement $1 is the provider and $2 the endpoint.

-- name: reconcile_parked
-- Finds the thin events that were parked with the reason $3, and the URL and context of their objects.
SELECT event_id, event_type, payload #>> '{related_object,url}', payload ->> 'context'
  FROM webhook_inbox
 WHERE provider = $1 AND endpoint = $2 AND processed_at IS NULL
   AND available_at = 'infinity' AND last_error = 'parked: ' || $3
   AND payload #>> '{related_object,url}' LIKE '/%'
 ORDER BY received_at

-- name: reconcile_store_object
-- Stores the object $4 in the payload of event $3 at data.object, where other events have theirs. Makes the receipt
-- due again, and resolves its review.
WITH given AS (
  UPDATE webhook_inbox
     SET payload = payload || jsonb_build_object('data',
           CASE WHEN jsonb_typeof(payload -> 'data') = 'object' THEN payload -> 'data'
                ELSE '{}' END || jsonb_build_object('object', $4)),
         attempts = 0, available_at = now()
   WHERE provider = $1 AND endpoint = $2 AND event_id = $3 AND processed_at IS NULL
  RETURNING provider, endpoint, event_id
)
UPDATE webhook_reviews AS r SET resolved_at = now(), note = 'its object was fetched'
  FROM given AS g
 WHERE (r.provider, r.endpoint, r.event_id) = (g.provider, g.endpoint, g.event_id)
   AND r.reason = 'parked' AND r.resolved_at IS NULL
