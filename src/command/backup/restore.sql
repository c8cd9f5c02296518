-- The statements of hookonce backup restore. Those with %I run through restore_query, which puts the inbox's schema there.

-- set: databases $name $copy

-- part: restore_superusers
(SELECT oid FROM pg_roles WHERE rolsuper)

-- part: restore_database_id
-- The id of the database d, which a renaming keeps, and no other database of any server has.
(SELECT system_identifier FROM pg_control_system()) || '/' || d.oid

-- name: restore_statement
-- Returns the statement $sql for the $schema, and one that fails if it reads a relation of an ordinary role. Such a role
-- may have created a view in the place of a lost table.
SELECT format($sql::text, $schema::text),
       (SELECT format('DO %L', format('BEGIN RAISE %L; END', c.relname || ' does not belong to a superuser'))
          FROM regexp_matches($sql, '%I[.]([a-z_]+)', 'g') AS name, pg_class AS c
         WHERE c.oid = format('%I.%I', $schema, name[1])::regclass AND c.relowner NOT IN
               -- include: restore_superusers
         LIMIT 1)


-- As the site's role

-- name: restore_login
-- Describes the session. The server's start time identifies it: no other server has the same microsecond.
SELECT current_database(), session_user, current_setting('port'), encode(timestamptz_send(pg_postmaster_start_time()), 'hex')

-- name: restore_end_period
-- The former database has taken events until the renaming, which was later than the opening of the reviews.
UPDATE webhook_reviews SET detail = detail || jsonb_build_object(
       'until', date_trunc('second', now()),
       'error', regexp_replace(detail ->> 'error', '(?<=restore at )[^ ]+', to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')))
 WHERE reason = $reason AND resolved_at IS NULL


-- The checks

-- name: restore_server
-- Describes the server, and gives the id of the database $name, or else an empty text.
SELECT encode(timestamptz_send(pg_postmaster_start_time()), 'hex'), current_setting('port'), current_setting('listen_addresses') <> '',
       current_setting('data_directory'), coalesce((SELECT
       -- include: restore_database_id
       FROM pg_database AS d WHERE datname = $name), '')

-- part: restore_other_tables
-- Names the first of the tables that are not the inbox's. A repair may have set one of hookonce's aside.
(SELECT string_agg(name, ', ') FROM (
   SELECT t.schema || '.' || t.name AS name FROM tables AS t
    WHERE t.schema <> (TABLE inbox) OR regexp_replace(t.name, '^(saved|replaced)_', '') NOT IN (SELECT name FROM objects WHERE kind = 'table')
    ORDER BY 1 LIMIT 5) AS first)

-- name: restore_dump
-- Continues schema_objects.sql, and evaluates a dump by its $contents. Returns the owners that are not superusers, the other
-- tables, the inbox's schema, and whether it was made of the present database $name.
-- An entry is "NUMBER; CATALOGUE OID KIND SCHEMA NAME OWNER", in which OWNER may be empty. A role's name may have spaces,
-- so the line's end is also compared with every ordinary role.
, entries AS (
  SELECT line FROM unnest(string_to_array($contents, E'\n')) AS line WHERE line ~ '^[0-9]+;'
), tables AS (
  SELECT part[1] AS schema, part[2] AS name
    FROM entries, regexp_match(line, '^[0-9]+; 1259 [0-9]+ (?:TABLE|MATERIALIZED VIEW|FOREIGN TABLE) (.*) ([^ ]+) [^ ]+$') AS part
   WHERE part IS NOT NULL
), inbox AS (
  SELECT min(schema) FROM tables WHERE name = 'webhook_inbox' AND schema IN (SELECT schema FROM tables WHERE name = 'hookonce_versions')
), owners (name) AS (
  SELECT substring(line FROM '[^ ]+$') FROM entries
   UNION
  SELECT rolname FROM entries, pg_roles WHERE right(line, length(rolname) + 1) = ' ' || rolname
)
SELECT (SELECT min(name) FROM owners WHERE name <> 'pg_database_owner' AND name NOT IN (SELECT rolname FROM pg_roles WHERE rolsuper)),
       -- include: restore_other_tables
       , (TABLE inbox),
       EXISTS (SELECT FROM entries, pg_database AS d WHERE datname = $name AND line ~ ('^[0-9]+; 1262 ' || d.oid || ' DATABASE '))

-- name: restore_database
-- Continues schema_objects.sql, and evaluates the session's database likewise. Only the owners of relations matter, because
-- nothing else of this database is used. An extension's tables are not an application's.
, relations AS (
  SELECT c.oid, c.relkind, c.relowner, n.nspname::text AS schema, c.relname::text AS name
    FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
   WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
), tables AS (
  SELECT schema, name FROM relations
   WHERE relkind IN ('r', 'p', 'm', 'f') AND oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')
), inbox AS (
  SELECT $schema::text
)
SELECT (SELECT min(relowner::regrole::text) FROM relations WHERE relowner NOT IN
       -- include: restore_superusers
       ),
       -- include: restore_other_tables

-- name: restore_former_name
-- Returns the owner of the database $name unless that is a superuser, and a free name for it: NAME_old, NAME_old2 and so on.
SELECT (SELECT datdba::regrole::text FROM pg_database WHERE datname = $name::text AND datdba NOT IN
       -- include: restore_superusers
       ), former
  FROM generate_series(1, 10000) AS n,
       concat(CASE WHEN octet_length($name) > 54 THEN left($name, 13) ELSE $name END, '_old', nullif(n, 1)) AS former
 WHERE former NOT IN (SELECT datname::text FROM pg_database)
 ORDER BY n LIMIT 1


-- The copy

-- name: restore_close
-- Only superusers may enter the copy until it takes the database's place.
SELECT format('REVOKE ALL ON DATABASE %I FROM PUBLIC', $copy::text)

-- name: restore_end_sessions
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = $name

-- name: restore_copy_id
-- Returns no row if somebody else has created a database of that name, or anything in it.
SELECT
  -- include: restore_database_id
  FROM pg_database AS d
 WHERE datname = $name AND (ARRAY(SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid AND deptype = 'o') || datdba) <@ ARRAY
       -- include: restore_superusers

-- name: restore_is_loaded
SELECT count(*) FROM pg_class WHERE relname = 'hookonce_versions'

-- name: restore_paused_sinks
-- An earlier release's table lacks the column paused_by_restore.
SELECT s.name, s.pause_note FROM %I.hookonce_sinks AS s
 WHERE s.paused_at IS NOT NULL AND to_jsonb(s) -> 'paused_by_restore' IS DISTINCT FROM 'true'

-- name: restore_paused_endpoints
SELECT p.endpoint, p.note FROM %I.hookonce_pauses AS p WHERE NOT p.resuming


-- The renaming. These queries return statements, which give the database $copy what the database $name has.

-- name: restore_reopen
SELECT format('GRANT CONNECT, TEMPORARY ON DATABASE %I TO PUBLIC', $copy::text)

-- name: restore_privileges
-- with: databases
-- A database whose privileges were never changed has none to give.
WITH statements (step, grantee, start, ending) AS (
  SELECT DISTINCT 1, a.grantee, format('REVOKE ALL ON DATABASE %I FROM ', $copy::text), ' CASCADE'
    FROM pg_database AS site, pg_database AS copy, aclexplode(copy.datacl) AS a
   WHERE site.datname = $name::text AND site.datacl IS NOT NULL AND copy.datname = $copy
   UNION ALL
  SELECT 2, a.grantee, format('GRANT %s ON DATABASE %I TO ', a.privilege_type, $copy), CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' END
    FROM pg_database AS site, aclexplode(site.datacl) AS a WHERE site.datname = $name
)
SELECT concat(start, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, ending) FROM statements ORDER BY step

-- part: restore_stored_settings
-- Each setting of a database, with the start of a statement that changes it in the copy.
WITH settings AS (
  SELECT d.datname, split_part(setting, '=', 1) AS name, substr(setting, strpos(setting, '=') + 1) AS value,
         CASE s.setrole WHEN 0 THEN 'ALTER' ELSE format('ALTER ROLE %s IN', s.setrole::regrole) END
         || format(' DATABASE %I', $copy::text) AS start
    FROM pg_db_role_setting AS s JOIN pg_database AS d ON d.oid = s.setdatabase, unnest(s.setconfig) AS setting
)

-- name: restore_settings
-- with: databases
-- The elements of a few lists are stored as identifiers, and must be given one by one. pg_dump knows the same names.
-- include: restore_stored_settings
SELECT format('%s SET %I TO %s', start, name, CASE
         WHEN name IN ('search_path', 'temp_tablespaces', 'session_preload_libraries', 'local_preload_libraries')
         THEN (SELECT coalesce(string_agg(quote_literal(coalesce(replace(element[1], '""', '"'), element[2])), ', ' ORDER BY n), '''''')
                 FROM regexp_matches(value, '"((?:[^"]|"")*)"|([^", ]+)', 'g') WITH ORDINALITY AS elements (element, n))
         ELSE quote_literal(value) END)
  FROM settings WHERE datname = $name::text
 UNION ALL
SELECT format('ALTER DATABASE %I CONNECTION LIMIT %s', $copy, datconnlimit) FROM pg_database WHERE datname = $name AND datconnlimit >= 0

-- name: restore_writable
-- A database is made read-only so that a copy can replace it, and that copy must take events.
-- include: restore_stored_settings
SELECT format('%s RESET %I', start, name) FROM settings WHERE datname = $copy AND name = 'default_transaction_read_only'

-- name: restore_rename
-- with: databases
-- $former is empty if there was no database. Should one have appeared since, the second statement fails.
SELECT format('ALTER DATABASE %I RENAME TO %I', old, new)
  FROM (VALUES (1, $name::text, $former::text), (2, $copy::text, $name)) AS renamings (step, old, new)
 WHERE new <> '' ORDER BY step


-- The report. A cursor in the former database gives batches of rows, which the restored one gets as $rows.

-- name: restore_exists
SELECT count(*) FROM pg_database WHERE datname = $name

-- name: restore_without_indexes
-- A damaged index could hide rows.
SET LOCAL enable_indexscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off

-- name: restore_set_retention
SELECT set_config('hookonce.keep_receipts', $seconds::bigint::text, true)

-- part: restore_is_kept
-- The receipt w is not due for purge, which may have deleted it from the restored database since.
(w.processed_at < now() - make_interval(secs => current_setting('hookonce.keep_receipts')::bigint)) IS NOT TRUE

-- part: restore_event
json_build_object('at', w.received_at, 'provider', w.provider, 'endpoint', w.endpoint, 'id', w.event_id)

-- part: restore_event_line
SELECT concat_ws('  ', to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), e.endpoint, e.id)
  FROM json_to_recordset($rows::json) AS e (at timestamptz, provider text, endpoint text, id text)

-- name: restore_former_events
DECLARE former NO SCROLL CURSOR FOR SELECT
  -- include: restore_event
  FROM %I.webhook_inbox AS w WHERE NOT w.test AND
  -- include: restore_is_kept
 ORDER BY w.received_at

-- name: restore_lacking_events
-- The subquery looks each event up by its key, where a join might read the whole inbox for each batch.
-- include: restore_event_line
 WHERE (SELECT true FROM %I.webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = (e.provider, e.endpoint, e.id)) IS NULL
 ORDER BY e.at

-- name: restore_former_erased
DECLARE former NO SCROLL CURSOR FOR SELECT
  -- include: restore_event
  FROM %I.webhook_inbox AS w WHERE w.erased_at IS NOT NULL AND
  -- include: restore_is_kept
 ORDER BY w.received_at

-- name: restore_lacking_erasures
-- include: restore_event_line
 WHERE (SELECT w.erased_at FROM %I.webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = (e.provider, e.endpoint, e.id)) IS NULL
 ORDER BY e.at

-- name: restore_former_actions
DECLARE former NO SCROLL CURSOR FOR
SELECT json_build_object('id', a.id, 'at', a.at, 'who', a.who, 'command', a.command, 'note', a.note)
  FROM %I.hookonce_actions AS a WHERE a.command ~ '^((forward|outbox) )?(skip|pause|resume|erase)\M' ORDER BY a.id

-- name: restore_lacking_actions
-- Both databases have given the same ids to different actions since the dump.
SELECT concat_ws('  ', to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), e.who, e.command, '# ' || e.note)
  FROM json_to_recordset($rows::json) AS e (id bigint, at timestamptz, who text, command text, note text)
 WHERE NOT EXISTS (SELECT FROM %I.hookonce_actions AS a WHERE (a.id, a.at) = (e.id, e.at))
 ORDER BY e.id

-- name: restore_reviews
SELECT r.id, r.endpoint, to_char((r.detail ->> 'from')::timestamptz AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
       to_char(coalesce((r.detail ->> 'until')::timestamptz, r.created_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
       r.detail ? 'had_no_event'
  FROM %I.webhook_reviews AS r WHERE r.reason = $reason AND r.resolved_at IS NULL ORDER BY r.endpoint

-- name: restore_own_pauses
SELECT count(*) FROM %I.hookonce_sinks AS s WHERE s.paused_at IS NOT NULL AND s.paused_by_restore
