-- name: outdated_write
-- Withdraws the report $1, and stores or renews the report $2 for $3 milliseconds. Either may be empty.
-- The processes of a program on one host share a row. seen_at is when the report began.
INSERT INTO webhook_workers AS w (queue, process, daemon, seen_at, alive_until)
SELECT 'outdated', report, false, now(), now() + ms * interval '1 millisecond'
  FROM (VALUES (nullif($1::text, $2::text), 0), ($2, $3::bigint)) AS reports (report, ms),
       set_config('synchronous_commit', 'off', true)
 WHERE report <> ''
    ON CONFLICT (queue, process) DO UPDATE
   SET alive_until = excluded.alive_until, seen_at = CASE WHEN w.alive_until > now() THEN w.seen_at ELSE now() END
