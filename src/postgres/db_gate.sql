-- The statements of the schema gate (db_gate.h). Each fails if the schema is unusable, which aborts
-- the transaction that was sent behind it. SQL has no RAISE, so a failing cast stands in for it, and
-- leaves its text in the server's log.

-- name: db_gate_installed
-- Fails with 42P01 if the search_path reaches no inbox at all.
SELECT 'webhook_inbox'::regclass

-- name: db_gate_unsecured
-- The same, but also fails with 22P02 if row-level security applies to one of the tables, for this role or for the
-- owner of the views.
SELECT 'webhook_inbox'::regclass,
       CASE WHEN EXISTS (SELECT FROM pg_class
                          WHERE oid = ANY (ARRAY(SELECT to_regclass(unnest($tables::text[]))))
                            AND relrowsecurity AND (relforcerowsecurity OR row_security_active(oid)))
            THEN 'row-level security is enabled: hookonce reads the policies' ELSE '0' END::integer

-- name: db_gate_bindings_unsecured
-- The same for db_set_receiver. It avoids the catalogue, because plain CGI runs it for every request.
SELECT 'webhook_inbox'::regclass,
       CASE WHEN row_security_active(to_regclass('webhook_handlers'))
            THEN 'row-level security is enabled: hookonce reads the policies' ELSE '0' END::integer

-- set: gate $oldest

-- name: db_gate_version
-- with: gate
-- Fails unless version $oldest or a later one was applied. Before version 9 the table had another name,
-- so the search_path might find another installation's. Naming a recent column of the inbox rules
-- that out, and is cheaper than comparing the two tables' schemas.
-- Fails with 22003 (out of range) if the table shows no row: after a dump without data, or under
-- row-level security.
-- The third column is the schema version. The first identifies the inbox for wake-ups (wake.h). The
-- time of its installation is the same for every role and pooler, and survives a failover or a restore.
SELECT concat(current_database(), ' ', encode(timestamptz_send(min(applied_at)), 'hex')),
       to_regclass('webhook_handlers')::oid,
       CASE WHEN max(version) >= $oldest THEN max(version)::text
            WHEN count(*) > 0 THEN 'the schema is too old: run hookonce migrate'
            ELSE '9999999999' END::integer,
       (NULL::webhook_inbox).padding
  FROM hookonce_versions

-- name: db_gate_catalogue
-- with: gate
-- The same check for a role that sees no row of hookonce_versions, such as the purge role of
-- db/roles.sql. It must change with DB_SCHEMA_OLDEST and DB_SCHEMA_OLDEST_RECEIVING. From version 54 on, there is
-- paused_by_restore, and only version 54 has hookonce_rotations. Both are looked up in the inbox's own schema, because
-- the search_path may also reach another installation.
-- It also asks for a function: a copy without functions has lost its keys and triggers too.
SELECT current_database(), to_regclass('webhook_handlers')::oid,
       CASE WHEN EXISTS (SELECT FROM pg_proc WHERE pronamespace = inbox.relnamespace AND proname = 'hookonce_binding_removed')
                 AND EXISTS (SELECT FROM pg_class AS sinks JOIN pg_attribute ON attrelid = sinks.oid
                              WHERE sinks.relnamespace = inbox.relnamespace AND sinks.relname = 'hookonce_sinks'
                                AND attname = 'paused_by_restore')
                 AND ($oldest = 54 OR NOT EXISTS (SELECT FROM pg_class AS dropped
                                                   WHERE dropped.relnamespace = inbox.relnamespace
                                                     AND dropped.relname = 'hookonce_rotations'))
            THEN '0' ELSE 'the schema is too old: run hookonce migrate' END::integer
  FROM pg_class AS inbox
 WHERE inbox.oid = 'webhook_inbox'::regclass
