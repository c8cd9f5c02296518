-- name: outdated_write
-- Withdraws the $stored report, and stores or renews the $current one for $valid_ms. Either may be empty.
-- The processes of a program on one host share a row. seen_at is when the report began.
INSERT INTO webhook_workers AS w (queue, process, daemon, seen_at, alive_until)
SELECT 'outdated', report, false, now(), now() + ms * interval '1 millisecond'
  FROM (VALUES (nullif($stored::text, $current::text), 0), ($current, $valid_ms::bigint)) AS reports (report, ms),
       set_config('synchronous_commit', 'off', true)
 WHERE report <> ''
    ON CONFLICT (queue, process) DO UPDATE
   SET alive_until = excluded.alive_until, seen_at = CASE WHEN w.alive_until > now() THEN w.seen_at ELSE now() END
