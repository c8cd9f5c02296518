-- The queries of hookonce doctor's installation checks (diagnostics.h).

-- name: diagnostics_server
-- The seconds by which the server's clock is ahead, its version, the database and the role.
-- $host_seconds: this host's clock, in seconds since 1970.
SELECT round(extract(epoch FROM clock_timestamp()) - $host_seconds)::bigint, current_setting('server_version'),
       current_database(), current_user

-- name: diagnostics_livemodes
-- The endpoints that got only live events (true), or only test events (false), within a week.
SELECT endpoint, bool_or(livemode)
  FROM webhook_inbox
 WHERE received_at > now() - interval '7 days' AND event_type <> 'hookonce.selftest'
 GROUP BY endpoint HAVING bool_or(livemode) = bool_and(livemode)
