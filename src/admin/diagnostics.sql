-- The queries of hookonce doctor's installation checks (diagnostics.h).

-- name: diagnostics_server
-- The seconds by which the server's clock is ahead, its version, the database and the role.
-- $host_seconds: this host's clock, in seconds since 1970.
SELECT round(extract(epoch FROM clock_timestamp()) - $host_seconds)::bigint, current_setting('server_version'),
       current_database(), current_user

-- name: diagnostics_settings
-- A row for each harmful setting of the server, the database or the role: whether it can lose data,
-- and the advice.
SELECT true, 'fsync is off, so a server crash can lose acknowledged events: set fsync = on'
 WHERE current_setting('fsync') = 'off'
 UNION ALL
SELECT true, 'full_page_writes is off, so a server crash can corrupt tables: set full_page_writes = on'
 WHERE current_setting('full_page_writes') = 'off' AND current_setting('fsync') = 'on'
 UNION ALL
SELECT false, 'idle_session_timeout is ' || current_setting('idle_session_timeout', true)
              || ', so most deliveries need a new connection: set it to 0 for this role'
 WHERE EXISTS (SELECT FROM pg_settings WHERE name = 'idle_session_timeout'
                  AND setting::bigint BETWEEN 1 AND 600000)
 UNION ALL
SELECT false, format('%s of %s connections are in use: run fewer processes, or raise'
                     ' max_connections', used, maximum)
  FROM (SELECT current_setting('max_connections')::bigint AS maximum, count(*) AS used
          FROM pg_stat_activity WHERE backend_type = 'client backend') AS sessions
 WHERE used > maximum * 0.8

-- name: diagnostics_livemodes
-- The endpoints that got only live events (true), or only test events (false), within a week.
SELECT endpoint, bool_or(livemode)
  FROM webhook_inbox
 WHERE received_at > now() - interval '7 days' AND event_type <> 'hookonce.selftest'
 GROUP BY endpoint HAVING bool_or(livemode) = bool_and(livemode)

-- name: diagnostics_purge_ages
-- The --payload of the last ten purges in the audit log; NULL for one that used the default.
SELECT trim('''' FROM substring(command FROM '--payload (''[^'']*''|\S+)'))
  FROM hookonce_actions WHERE command LIKE 'purge%' ORDER BY id DESC LIMIT 10

-- name: diagnostics_unpurged
-- The age in days of the oldest payload that purge should have redacted, or NULL. The oldest receipts
-- lie in the table's first pages, so only those are read. Purge keeps the payload of an unsent forward.
-- A payload is overdue $overdue_seconds after processing.
SELECT extract(days FROM now() - min(processed_at))::bigint
  FROM webhook_inbox
 WHERE ctid < '(512,0)'::tid AND processed_at < now() - make_interval(secs => $overdue_seconds)
   AND (pg_column_size(payload) > 12 OR raw_body IS NOT NULL)
   AND concat_ws(' ', provider, endpoint, event_id) NOT IN (SELECT unnest(ARRAY(
         SELECT concat_ws(' ', provider, endpoint, event_id) FROM hookonce_forwards WHERE finished_at IS NULL)))
