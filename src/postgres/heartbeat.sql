-- The heartbeats of workers and dispatchers (heartbeat.h).

-- name: heartbeat_prepare
-- Returns a row if the role may write heartbeats.
SELECT WHERE has_table_privilege('webhook_workers', 'INSERT')

-- name: heartbeat_write
-- Writes a heartbeat, with which the process counts as running for $alive_ms.
-- The commit waits for neither the disk nor a standby.
INSERT INTO webhook_workers (queue, process, daemon, seen_at, alive_until)
SELECT $queue, $process, $daemon, now(), now() + $alive_ms * interval '1 millisecond'
  FROM set_config('synchronous_commit', 'off', true)
    ON CONFLICT (queue, process) DO UPDATE SET seen_at = excluded.seen_at, alive_until = excluded.alive_until

-- name: heartbeat_may_renew
SELECT (has_table_privilege('webhook_responders', 'DELETE')
        AND has_table_privilege('webhook_workers', 'UPDATE'))::integer

-- name: heartbeat_renew
-- Forgets the responders, and moves the other heartbeats so that the newest is from now.
WITH responders AS (DELETE FROM webhook_responders WHERE spool_files IS NULL),
     gap AS (SELECT now() - max(seen_at) AS length FROM webhook_workers
              WHERE queue IN ('receipts', 'messages'))
UPDATE webhook_workers
   SET seen_at = seen_at + length, alive_until = alive_until + length
  FROM gap
 WHERE queue IN ('receipts', 'messages') AND alive_until < now()
