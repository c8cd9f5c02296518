-- The statements that the loop of postgres/queue.h needs from the dispatcher.

-- name: dispatch_look
-- Returns the members of struct queue_outlook, whether a message needs routing, and whether deliveries are parked. The end
-- of a sink's throttling counts as a due time. first has the first delivery of each sink, with one index look-up for each.
WITH RECURSIVE first (name, at) AS (
  SELECT '', NULL::timestamptz
  UNION ALL
  SELECT next.* FROM first, LATERAL (
    SELECT sink, available_at FROM hookonce_queue WHERE sink > name AND NOT blocked AND isfinite(available_at)
     ORDER BY sink, available_at LIMIT 1) AS next
)
SELECT min(CASE WHEN at < 'epoch'
                THEN (SELECT min(available_at) FROM hookonce_queue
                       WHERE sink = name AND NOT blocked AND isfinite(available_at) AND available_at >= 'epoch')
                ELSE at END) <= now(),
       ceil(1000::float8 * date_part('epoch', least(
         min((SELECT available_at FROM hookonce_queue
               WHERE sink = name AND NOT blocked AND isfinite(available_at) AND available_at > now() - interval '3 seconds'
               ORDER BY available_at LIMIT 1)),
         (SELECT min(throttled_until) FROM hookonce_sinks WHERE throttled_until > now() AND isfinite(throttled_until))
       ) - now()))::bigint,
       (SELECT true FROM outbox WHERE published_at IS NULL AND coalesce(routing, 0) = 0 ORDER BY id LIMIT 1),
       min(at) < 'epoch'
  FROM first

-- name: dispatch_probe
-- Checks that commits are confirmed. If there is a synchronous standby, locks one unsent message: nothing changes, but
-- COMMIT waits for the standby. The condition on available_at only spares an idle dispatcher that write.
SELECT 1 FROM outbox
 WHERE published_at IS NULL AND attempts >= 0 AND available_at <= now()
   AND current_setting('synchronous_standby_names') <> ''
 ORDER BY available_at LIMIT 1 FOR UPDATE SKIP LOCKED

