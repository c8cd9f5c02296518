-- The statements that the loop of postgres/queue.h needs from the dispatcher.

-- name: dispatch_probe
-- Checks that commits are confirmed. If there is a synchronous standby, locks one unsent message: nothing changes, but
-- COMMIT waits for the standby. The condition on available_at only spares an idle dispatcher that write.
SELECT 1 FROM outbox
 WHERE published_at IS NULL AND attempts >= 0 AND available_at <= now()
   AND current_setting('synchronous_standby_names') <> ''
 ORDER BY available_at LIMIT 1 FOR UPDATE SKIP LOCKED

-- name: dispatch_next_due
-- Returns the milliseconds until a delivery is due or a sink's throttling ends, or null. A delivery that has been due
-- for seconds without being claimed is waiting for something else, and does not count.
SELECT ceil(1000 * extract(epoch FROM min(available_at) - now()))::bigint
  FROM (SELECT available_at, blocked FROM hookonce_queue
        UNION ALL
        SELECT throttled_until, false FROM hookonce_sinks) AS times
 WHERE NOT blocked AND available_at > now() - interval '3 seconds' AND available_at < 'infinity'
