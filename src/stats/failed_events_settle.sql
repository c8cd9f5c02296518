-- Resolves the failures that have a receipt by now, and counts them. Also a step of purge.
WITH settled AS (
  UPDATE webhook_failures AS f SET resolved_at = now()
    FROM webhook_inbox AS w
   WHERE f.resolved_at IS NULL AND (w.provider, w.endpoint, w.event_id) = (f.provider, f.endpoint, f.event_id)
  RETURNING 1
)
SELECT count(*), NULL FROM settled
