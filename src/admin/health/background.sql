-- The queries of background.c.

-- name: background_schedule
-- When a scheduled run and a daemon were last seen, and when the tables were last migrated. Every heartbeat that is not
-- a daemon's is that of a scheduled run, except the one that responders share (heartbeat.c).
SELECT extract(epoch FROM max(seen_at) FILTER (WHERE NOT daemon))::bigint,
       extract(epoch FROM max(seen_at) FILTER (WHERE daemon))::bigint,
       (SELECT extract(epoch FROM max(applied_at))::bigint FROM hookonce_versions)
  FROM webhook_workers
 WHERE queue IN ('receipts', 'messages') AND process <> 'responder'

-- name: background_killed
-- The processes that were killed during an attempt within a week (lost_attempts.sql), as the columns RULE_* of rules.h.
-- There is a row only if three of their leases do not overlap, because one crash can be recorded twice at the same moment.
-- The detail says whether newer work has been done at its first attempt.
-- $drains: the key drain is on; turning it off is the remedy, so the count then starts again. $has_sinks: there are
-- sinks.
WITH killed AS (
  SELECT seen_at, alive_until FROM webhook_workers
   WHERE (queue = 'killed' OR queue = 'killed with drain' AND $drains) AND seen_at > now() - interval '7 days'
)
SELECT 'processes', extract(epoch FROM first_seen)::bigint, extract(epoch FROM last_seen)::bigint, count,
       CASE WHEN $has_sinks THEN EXISTS (SELECT FROM (SELECT created_at, attempts, delivered_to FROM outbox ORDER BY id DESC LIMIT 100) AS newest
                                  WHERE created_at > last_seen AND attempts = 1 AND delivered_to IS NOT NULL)
            ELSE EXISTS (SELECT FROM (SELECT received_at, attempts, processed_at FROM webhook_inbox ORDER BY 1 DESC LIMIT 100) AS newest
                          WHERE received_at > last_seen AND attempts = 1 AND processed_at IS NOT NULL) END
  FROM (SELECT count(*), min(seen_at) AS first_seen, min(alive_until) AS first_expired, max(seen_at) AS last_seen FROM killed) AS total
 WHERE count >= 3 AND EXISTS (SELECT FROM killed WHERE seen_at >= first_expired AND alive_until <= last_seen)
