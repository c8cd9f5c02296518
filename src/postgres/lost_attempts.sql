-- name: lost_attempts_process
-- Records a process that ended during a lease from $2 until $3, as a row of the kind $1. All leases of one process
-- overlap, so a crash gets one row however many attempts it has lost. The process is unknown, and gets a random name.
INSERT INTO webhook_workers (queue, process, daemon, seen_at, alive_until)
SELECT $1, gen_random_uuid(), false, $2::timestamptz, $3::timestamptz
 WHERE NOT EXISTS (SELECT FROM webhook_workers WHERE queue = $1 AND seen_at <= $3::timestamptz AND alive_until > $2::timestamptz)
