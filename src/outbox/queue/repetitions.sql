-- name: repetitions_lock
-- Locks the forwards to $sink that were delivered without a confirmation, and whose event the provider has repeated since.
-- Returns their ids, or null. A resend renews replayed_at, so each repetition counts only once, even if that resend is skipped.
-- A repetition within a minute of the delivery may have been under way while the route was settling the event.
SELECT array_agg(o.id)
  FROM webhook_inbox AS w, LATERAL (
       SELECT m.id FROM outbox AS m
        WHERE (m.source_provider, m.source_endpoint, m.source_event_id, m.sink) = (w.provider, w.endpoint, w.event_id, $sink)
          AND greatest(m.published_at, m.replayed_at) < w.last_delivery_at - interval '1 minute' AND m.sink = ANY (m.delivered_to)
          AND m.confirmed_at IS NULL AND NOT EXISTS (SELECT FROM hookonce_applied AS a WHERE a.message = m.id)
          FOR UPDATE SKIP LOCKED) AS o
 WHERE w.provider = $provider AND w.event_type = $event_type AND w.received_at > now() - interval '1 day'
   AND w.deliveries > 1 AND w.purged_digest IS NULL AND NOT w.test
