-- The queries of database.c.

-- name: backup_server
-- Describes the session's database and server. The server's start time identifies it: no other server has the same
-- microsecond. is_same_server in programs.sh reads it in the same form. An application may have a webhook_inbox of its own.
SELECT to_regclass('webhook_inbox') IS NOT NULL AND to_regclass('hookonce_versions') IS NOT NULL,
       current_database(),
       current_setting('server_version_num')::integer / 10000,
       current_setting('port')::integer,
       encode(timestamptz_send(pg_postmaster_start_time()), 'hex')
