-- name: lost_attempts_process
-- Records a process that ended during a lease from $since to $until, as a row of this $kind. All leases of one process
-- overlap, so a crash gets one row however many attempts it has lost. The process is unknown, and gets a random name.
INSERT INTO webhook_workers (queue, process, daemon, seen_at, alive_until)
SELECT $kind, gen_random_uuid(), false, $since::timestamptz, $until::timestamptz
 WHERE NOT EXISTS (SELECT FROM webhook_workers WHERE queue = $kind AND seen_at <= $until::timestamptz AND alive_until > $since::timestamptz)
