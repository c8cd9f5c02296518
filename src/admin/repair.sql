-- The queries of repair.c. They work on the current schema.

-- name: repair_has_table
-- Counts the table if the schema has it; with $if_readable, only if the role may read it.
SELECT count(*) FROM pg_class
 WHERE relname = $table AND relkind = 'r' AND (has_table_privilege(oid, 'SELECT') OR NOT $if_readable)
   AND relnamespace = to_regnamespace(quote_ident(current_schema()))

-- name: repair_prepare
-- Row-level security must raise an error instead of making a table look empty. A function may be
-- restored before the tables that it reads.
SET LOCAL row_security = off;
SET LOCAL check_function_bodies = off

-- set: repair $migrations $recorded $filled $recreate $origins

-- name: repair_catalogue
-- with: repair
-- Follows schema_objects.sql, and finds the objects of that list in the catalogue. Either repair_intact or repair_plan
-- completes the statement.
-- $migrations: [[version, file, [statement, ...]], ...]; only repair_plan needs the statements.
-- $recorded: the recorded versions.
-- $filled: the tables that have rows; null if not known yet. $recreate: lost tables may be created empty.
-- $origins: the number of rows in hookonce_origin; null if the role may not read it.
, here AS MATERIALIZED (
  SELECT to_regnamespace(quote_ident(current_schema()))::oid AS schema, $recorded::integer[] AS recorded,
         coalesce($filled::text[], '{}') AS filled,
         -- These tables hold only statistics, logs and caches. Their rows do not count as data.
         '{hookonce_versions,hookonce_origin,hookonce_actions,hookonce_index,hookonce_rates,hookonce_durations,
           hookonce_former_bindings,hookonce_exemptions,hookonce_rejections,webhook_answers,webhook_responders,
           webhook_workers}'::text[] AS bookkeeping

-- What the migrations create, in any version.
), migrations AS MATERIALIZED (
  SELECT (item ->> 0)::integer AS version, substr(split_part(item ->> 1, '.', 1), 5) AS name, item -> 2 AS texts
    FROM jsonb_array_elements($migrations::jsonb) AS item
), listed AS MATERIALIZED (
  SELECT row_number() OVER () AS n, * FROM objects
), all_relations AS MATERIALIZED (
  SELECT kind, name, min(since) AS version FROM listed WHERE kind IN ('table', 'view', 'sequence') GROUP BY kind, name
), all_columns AS MATERIALIZED (
  SELECT name AS on_table, unnest(details) AS name, since, until FROM listed WHERE kind = 'columns'
), all_triggers AS MATERIALIZED (
  SELECT details[1] AS on_table, name, min(since) AS version FROM listed WHERE kind = 'trigger' GROUP BY 1, 2
), all_parts AS MATERIALIZED (
  SELECT name AS on_table, unnest(details) AS name FROM listed WHERE kind = 'parts'

-- What the schema has under those names.
), found_relations AS MATERIALIZED (
  SELECT r.*, c.oid, c.reltype, c.relowner, c.relrowsecurity,
         relkind = ANY (CASE kind WHEN 'table' THEN '{r,p}' WHEN 'view' THEN '{v}' ELSE '{S}' END::"char"[]) AS same_kind,
         ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
         ARRAY(SELECT 'primary key' FROM pg_index WHERE indrelid = c.oid AND indisprimary UNION ALL
               SELECT 'identity on column ' || attname FROM pg_attribute WHERE attrelid = c.oid AND attidentity <> '') AS keys,
         ARRAY(SELECT tgname::text FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal) AS triggers
    FROM here, all_relations AS r, pg_class AS c
   WHERE relname = r.name::name AND relnamespace = schema
), found_functions AS MATERIALIZED (
  SELECT f.n, since, until, f.name, p.oid, proacl, same_body,
         same_body AND prosecdef = ('definer' = ANY (details)) AND proisstrict = ('strict' = ANY (details))
           AND (provolatile <> 'v') = ('stable' = ANY (details))
           AND details <@ ('{private,definer,strict,stable}' || proconfig || digest) AS same
    FROM here, listed AS f, pg_proc AS p, concat('md5=', md5(replace(prosrc, E'\r', ''))) AS digest,
         LATERAL (SELECT digest = ANY (details)) AS compared (same_body)
   WHERE kind = 'function' AND proname = split_part(f.name, '(', 1)::name AND pronamespace = schema
     AND f.name = format('%s(%s)', proname, oidvectortypes(proargtypes))
)

-- name: repair_intact
-- with: repair
-- Whether all migrations are recorded, and every current object is as they left it. repair_plan would then find nothing,
-- and merely planning that statement takes longer than all of this one.
SELECT recorded @> ARRAY(SELECT version FROM migrations) AND $origins::integer IS DISTINCT FROM 0 AND (
  SELECT bool_and(CASE o.kind
           WHEN 'function' THEN n IN (SELECT n FROM found_functions WHERE same)
           WHEN 'columns' THEN details <@ columns
           WHEN 'keys' THEN details <@ keys
           WHEN 'trigger' THEN (SELECT tgenabled IN ('O', 'A') FROM pg_trigger WHERE tgrelid = r.oid AND tgname = o.name::name)
           WHEN 'view' THEN same_kind AND (starts_with(o.name, 'hookonce_') OR (
             SELECT true FROM pg_depend
              WHERE classid = 'pg_rewrite'::regclass AND objid = (SELECT min(w.oid) FROM pg_rewrite AS w WHERE ev_class = r.oid)
                AND refobjid = ANY (ARRAY(SELECT oid FROM found_relations WHERE kind = 'table')) LIMIT 1))
           ELSE same_kind AND (o.name <> 'hookonce_origin'
                               OR (SELECT atthasdef FROM pg_attribute WHERE attrelid = r.oid AND attname = 'known_as'))
         END IS TRUE) FILTER (WHERE o.kind IS NOT NULL AND until IS NULL)
    FROM listed AS o FULL JOIN found_relations AS r -- always a hash join
         ON r.name = CASE o.kind WHEN 'trigger' THEN details[1] ELSE o.name END)
  FROM here

-- name: repair_plan
-- with: repair
-- An object that is missing or differs is restored by running its statements again.
-- Returns the obstacle (repair.h), the objects concerned, the script that repairs them or removes the
-- obstacle, the query that yields $filled, whether the script creates an object that needs grants, the schema,
-- and the lines that report the repair.

-- 1. Find hookonce's own relations. A name such as outbox or invoices proves nothing: the table is
--    hookonce's only if its columns or triggers are.
, own_tables AS MATERIALIZED (
  SELECT r.*, known_columns, certain
    FROM here, found_relations AS r,
         LATERAL (SELECT coalesce(array_agg(name), '{}')
                    FROM all_columns WHERE on_table = r.name) AS known (known_columns),
         LATERAL (SELECT count(*) FILTER (WHERE name <> ALL (columns)), count(*)
                    FROM all_columns
                   WHERE on_table = r.name AND since = r.version AND until IS NULL) AS originals (lost, total),
         LATERAL (SELECT starts_with(name, 'hookonce_')
                         OR triggers && ARRAY(SELECT name FROM all_triggers)
                         -- Beside hookonce's other tables, it may also have lost one column, or gained some.
                         OR lost + (NOT columns <@ known_columns)::integer
                            <= (EXISTS (SELECT FROM found_relations
                                         WHERE kind = 'table' AND starts_with(name, 'hookonce_')))::integer
                 ) AS compared (certain)
   WHERE kind = 'table' AND same_kind
     -- If its migration is recorded, most of the columns suffice to report it as damaged, but not to drop it.
     AND (certain OR version = ANY (recorded) AND lost * 2 < total)
), own AS MATERIALIZED (
  SELECT * FROM own_tables
  UNION ALL
  SELECT *, NULL, true FROM found_relations AS r
   WHERE kind <> 'table' AND same_kind
     AND (kind = 'sequence' OR starts_with(name, 'hookonce_')
          OR EXISTS (SELECT FROM pg_rewrite AS w JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = w.oid
                      WHERE ev_class = r.oid AND refobjid IN (SELECT oid FROM own_tables)))

-- 2. Collect the evidence for and against each migration, because its record may be lost. Only the first version
--    with an object leaves a trace.
), traces (kind, version) AS MATERIALIZED (
  SELECT 'relation', version FROM own
  UNION ALL
  SELECT 'column', min(since) FROM all_columns AS c JOIN own_tables AS t ON t.name = on_table AND c.name = ANY (columns)
   GROUP BY on_table, c.name
  UNION ALL
  SELECT 'trigger', g.version
    FROM all_triggers AS g JOIN own_tables AS t ON t.name = on_table AND g.name = ANY (triggers)
  UNION ALL
  SELECT CASE min(since) WHEN version THEN 'function' ELSE 'replacement' END, version
    FROM (SELECT since, oid,
                 coalesce(min(since) FILTER (WHERE same) OVER f, min(since) FILTER (WHERE same_body) OVER f) AS version
            FROM found_functions WINDOW f AS (PARTITION BY oid)) AS compared
   WHERE version IS NOT NULL GROUP BY oid, version
), unfinished (version) AS MATERIALIZED (
  -- The migrations whose result the schema lacks, unless a recorded one has replaced it; and those that
  -- would drop a column.
  SELECT since FROM here, listed AS o LEFT JOIN own AS r USING (name)
   WHERE (until = ANY (recorded)) IS NOT TRUE
     AND CASE WHEN o.kind = 'function' THEN until IS NULL AND n NOT IN (SELECT n FROM found_functions WHERE same)
              WHEN o.kind = 'columns' THEN (details <@ columns) IS NOT TRUE
              WHEN o.kind IN ('table', 'view', 'sequence') THEN oid IS NULL END
  UNION
  SELECT until FROM all_columns AS c JOIN own_tables AS t ON t.name = on_table
   WHERE c.name = ANY (columns) AND until IS NOT NULL

-- 3. Decide from that evidence which migrations have been applied.
), proven AS MATERIALIZED (
  SELECT unnest(recorded) AS version FROM here
  UNION
  -- Without a record, any trace proves a migration, and with it those since the previous recorded one. With a record, a
  -- new relation or function proves nothing, because it survives the restore of an older dump.
  SELECT generate_series((SELECT coalesce(max(v), 0) + 1 FROM unnest(recorded) AS v WHERE v < version), version)
    FROM here, (SELECT DISTINCT * FROM traces) AS t
   WHERE version <> ALL (recorded)
     AND (recorded = '{}' OR kind = 'trigger'
          OR kind IN ('column', 'replacement') AND version NOT IN (TABLE unfinished))
), applied AS MATERIALIZED (
  TABLE proven
  UNION
  -- Running this one again would undo a recorded one.
  SELECT since FROM here, listed WHERE until = ANY (recorded) AND since NOT IN (TABLE unfinished)
  UNION
  -- The next migration has run too if its result is there, and running it again would fail.
  SELECT version + 1 FROM proven
   WHERE version + 1 NOT IN (TABLE unfinished)
     AND version + 1 IN (SELECT version FROM own UNION ALL
                         SELECT until FROM all_columns WHERE on_table IN (SELECT name FROM own_tables))

-- 4. Sum up the schema's state in one row, for the steps below.
), state AS MATERIALIZED (
  SELECT here.*, recorded = '{}' AND EXISTS (SELECT FROM applied) AS unrecorded,
         NOT filled <@ bookkeeping AS has_data,
         -- This release does not know what a later one must have.
         (SELECT max(version) FROM applied) > (SELECT max(version) FROM migrations) AS is_newer,
         (SELECT mode() WITHIN GROUP (ORDER BY relowner) FROM own_tables)::regrole AS owner
    FROM here

-- 5. List the objects that the applied migrations create, each with the script that creates it.
), expected AS MATERIALIZED (
  SELECT * FROM listed WHERE since IN (TABLE applied) AND (until <= (SELECT max(version) FROM applied)) IS NOT TRUE
), statements AS MATERIALIZED (
  SELECT version || '.' || n AS id, version, n, sql
    FROM migrations, jsonb_array_elements_text(texts) WITH ORDINALITY AS items (sql, n)
), scripts AS MATERIALIZED (
  SELECT e.n, string_agg(sql, E';\n' ORDER BY version, s.n) AS sql
    FROM expected AS e, unnest(e.statements) AS id JOIN statements AS s USING (id)
   WHERE version IN (TABLE applied) GROUP BY e.n

-- 6. Compare them with the catalogue, to find changed functions, missing relations and incomplete tables.
), functions AS MATERIALIZED (
  SELECT n, split_part(e.name, '(', 1) AS name, e.name AS signature, 'private' = ANY (details) AS private,
         oid, same, proacl
    FROM expected AS e LEFT JOIN found_functions USING (n) WHERE kind = 'function'
), missing AS MATERIALIZED (
  SELECT n, kind, name FROM expected WHERE kind IN ('table', 'view', 'sequence') AND name NOT IN (SELECT name FROM own)
), defects (name, defect) AS (
  SELECT name, CASE e.kind WHEN 'columns' THEN 'column ' || detail ELSE detail END
    FROM own_tables JOIN expected AS e USING (name), unnest(details) AS detail
   WHERE e.kind IN ('columns', 'keys') AND detail <> ALL (columns || keys)
), incomplete AS MATERIALIZED (
  SELECT name, string_agg('no ' || defect, ', ' ORDER BY defect) AS defects FROM defects GROUP BY name

-- 7. Choose the tables to drop and create anew: the suspect ones, if no row and no foreign object is lost by that.
--    An incomplete table is suspect. So are tables that a tool such as Rails' schema.rb has copied without any
--    function, because it has also lost their defaults and indexes.
), suspect AS MATERIALIZED (
  SELECT t.* FROM own_tables AS t, state
   WHERE name IN (SELECT name FROM incomplete)
      OR unrecorded AND NOT has_data AND NOT EXISTS (SELECT FROM own_tables WHERE triggers <> '{}')
), droppable AS MATERIALIZED (
  SELECT name FROM suspect AS t, state
   WHERE name <> ALL (filled) AND certain AND columns <@ known_columns AND NOT relrowsecurity
     AND NOT EXISTS (
       SELECT FROM (SELECT t.oid, t.reltype
                    UNION ALL SELECT oid, reltype FROM own WHERE kind = 'view') AS lost (oid, type)
              JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = lost.oid
                             OR refclassid = 'pg_type'::regclass AND refobjid = lost.type
        WHERE deptype <> 'i' AND CASE classid::regclass::text
                WHEN 'pg_attrdef' THEN false
                WHEN 'pg_rewrite' THEN objid NOT IN (SELECT w.oid FROM pg_rewrite AS w
                                                            JOIN own ON own.oid = ev_class AND kind = 'view')
                WHEN 'pg_constraint' THEN NOT EXISTS (
                  SELECT FROM pg_constraint AS c
                   WHERE c.oid = objid AND conrelid = t.oid
                     -- NOT NULL has a row here since PostgreSQL 18. Constraint triggers are checked below.
                     AND (contype IN ('n', 't')
                          OR conname::text IN (SELECT name FROM all_parts WHERE on_table = t.name)))
                WHEN 'pg_proc' THEN objid NOT IN (SELECT oid FROM found_functions)
                WHEN 'pg_trigger' THEN (SELECT tgname::text FROM pg_trigger WHERE oid = objid)
                                       NOT IN (SELECT name FROM all_triggers)
                WHEN 'pg_class' THEN (SELECT relname::text FROM pg_class WHERE oid = objid)
                                     NOT IN (SELECT name FROM all_parts WHERE on_table = t.name)
                ELSE true END)

-- 8. List the obstacles, any of which forbids the repair. The numbers are those of enum repair_obstacle.
), obstacles (obstacle, name, script) AS (
  SELECT 1, name, NULL FROM missing WHERE name IN (SELECT name FROM found_relations)
  UNION ALL
  SELECT 2, relname, NULL FROM state, pg_class
   WHERE unrecorded AND relnamespace = schema AND relkind = 'r' AND starts_with(relname, 'hookonce_')
     AND relname::text NOT IN (SELECT name FROM all_relations)
     AND (SELECT max(version) FROM applied) >= (SELECT max(since) FROM all_columns)
  UNION ALL
  SELECT 3, format('%s (%s)', name, defects),
         format('CREATE TABLE %1$s.saved_%2$s AS TABLE %1$s.%2$s; DROP TABLE %1$s.%2$s CASCADE;',
                schema::regnamespace, name)
    FROM incomplete, state WHERE name NOT IN (TABLE droppable)
  UNION ALL
  SELECT 4, name, NULL FROM state, (SELECT name FROM missing WHERE kind = 'table' UNION ALL TABLE droppable) AS lost
   WHERE has_data AND name <> ALL (bookkeeping) AND NOT $recreate

-- 9. Find stubs under the names of functions that a pending migration creates.
), stubs AS MATERIALIZED (
  SELECT DISTINCT oid, split_part(name, '(', 1) AS name FROM found_functions
   WHERE starts_with(name, 'hookonce_') AND name NOT IN (SELECT signature FROM functions)
     AND since > (SELECT coalesce(max(version), 0) FROM applied)

-- 10. Plan the first round: drop those tables and stubs, and record the version, so that the next round does not
--     depend on traces.
), first_round (n, label, script) AS (
  SELECT 1, 'table ' || name,
         format('LOCK %1$s; DO $$ BEGIN IF EXISTS (TABLE %1$s) THEN RAISE serialization_failure; END IF; END $$;'
                ' DROP TABLE %1$s CASCADE', name)
    FROM droppable
  UNION ALL
  SELECT 2, 'function ' || name, 'DROP FUNCTION ' || oid::regprocedure FROM stubs
  UNION ALL
  SELECT 3, 'the record of applied migrations',
         (SELECT replace(sql, 'CREATE TABLE', 'CREATE TABLE IF NOT EXISTS') FROM expected JOIN scripts USING (n)
           WHERE kind = 'table' AND name = 'hookonce_versions')
         || (SELECT format('; INSERT INTO hookonce_versions (version, name) VALUES %s ON CONFLICT DO NOTHING',
                           string_agg(format('(%s, %L)', version, name), ', ' ORDER BY version))
               FROM migrations WHERE version IN (TABLE applied) AND version <> ALL (recorded))
    FROM state WHERE NOT recorded @> ARRAY(TABLE applied)
  UNION ALL
  -- A dump without grants lets everyone run every function.
  SELECT 4, NULL, format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', signature) FROM state, functions
   WHERE unrecorded AND private AND oid IS NOT NULL AND proacl IS NULL AND NOT EXISTS (TABLE droppable)

-- 11. Plan the second round: run the statements of each missing or changed object again, in the order of the list.
), second_round (n, label, script) AS (
  SELECT n, kind || ' ' || name, sql FROM missing JOIN scripts USING (n)
  UNION ALL
  SELECT n, coalesce('table ' || (SELECT name FROM missing WHERE name = details[1]), 'trigger ' || e.name), sql
    FROM expected AS e JOIN scripts USING (n)
   WHERE kind = 'trigger' AND NOT EXISTS (SELECT FROM own_tables WHERE name = details[1] AND e.name = ANY (triggers))
  UNION ALL
  SELECT n, 'disabled trigger ' || e.name, format('ALTER TABLE %s ENABLE TRIGGER %s', t.name, e.name)
    FROM expected AS e JOIN own_tables AS t ON t.name = details[1]
         JOIN pg_trigger ON tgrelid = t.oid AND tgname = e.name::name
   WHERE e.kind = 'trigger' AND tgenabled IN ('D', 'R')
  UNION ALL
  -- Replacing cannot change the result type or the names of parameters. After a DROP, the grants are repeated.
  SELECT n, 'function ' || name,
         format('DO %L', format('BEGIN EXECUTE %1$L; EXCEPTION WHEN invalid_function_definition OR wrong_object_type'
                                ' THEN DROP ROUTINE %2$s; EXECUTE %1$L; %3$s END',
                                regexp_replace(sql, '^CREATE FUNCTION', 'CREATE OR REPLACE FUNCTION'), signature,
                                (SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %s;',
                                                          signature, grantee::regrole), ' ')
                                   FROM aclexplode(proacl) WHERE grantee <> 0)))
    FROM functions JOIN scripts USING (n) WHERE same IS NOT TRUE
  UNION ALL
  -- The row's unknown identity makes migrate advance the sequences, as after any restore.
  SELECT 1000000, 'the row of hookonce_origin',
         $$ALTER TABLE hookonce_origin ALTER known_as SET DEFAULT hookonce_identity('outbox');
           INSERT INTO hookonce_origin (known_as) VALUES ('') ON CONFLICT DO NOTHING$$
    FROM all_relations LEFT JOIN own_tables AS t USING (name)
   WHERE name = 'hookonce_origin' AND all_relations.version IN (TABLE applied)
     AND (t.oid IS NULL OR NOT (SELECT atthasdef FROM pg_attribute WHERE attrelid = t.oid AND attname = 'known_as')
          OR $origins::integer = 0)

-- 12. List what the repair creates. It gets the owner of the other tables, and none of a host's default grants.
), created (object, catalogue) AS (
  SELECT 'TABLE ' || name, format('SELECT relacl, relowner FROM pg_class WHERE oid = %L::regclass', name)
    FROM (SELECT name FROM missing
          UNION SELECT 'hookonce_versions' FROM state
                 WHERE unrecorded AND 'hookonce_versions' IN (TABLE droppable)) AS relations
  UNION ALL
  SELECT 'FUNCTION ' || signature,
         CASE WHEN private AND oid IS NULL
              THEN format('SELECT proacl, proowner FROM pg_proc WHERE oid = %L::regprocedure', signature) END
    FROM functions WHERE same IS NOT TRUE

-- 13. Assemble the script of one round: the first if it has any work, and otherwise the second.
), is_first AS (
  SELECT EXISTS (TABLE first_round) AS is_first
), steps (n, label, script) AS (
  -- Requests lock webhook_handlers first, and so must whoever locks the other tables.
  SELECT 0, NULL, 'LOCK webhook_handlers' FROM own_tables
   WHERE name = 'webhook_handlers'
     AND (EXISTS (TABLE droppable) OR EXISTS (SELECT FROM second_round WHERE NOT starts_with(label, 'function ')))
  UNION ALL
  TABLE first_round
  UNION ALL
  SELECT n, label, CASE WHEN NOT is_first THEN script END FROM second_round, is_first
  UNION ALL
  SELECT 1000001, NULL,
         concat_ws('; ', 'ALTER ' || object || ' OWNER TO ' || owner,
                   (SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', signature) FROM functions
                     WHERE private AND object = 'FUNCTION ' || signature),
                   'DO ' || quote_literal(
                     'DECLARE role text; BEGIN FOR role IN'
                     ' SELECT DISTINCT coalesce(nullif(grantee, 0)::regrole::text, ''PUBLIC'')'
                     ' FROM (' || catalogue || ') AS o (acl, owner), aclexplode(acl) WHERE grantee <> owner'
                     ' LOOP EXECUTE ''REVOKE ALL ON ' || object || ' FROM '' || role; END LOOP; END'))
    FROM created, state, is_first WHERE NOT is_first OR object = 'TABLE hookonce_versions'

-- 14. Write the report. It shows what a changed function was, so that its author can recover the change.
), labels AS (
  SELECT label, row_number() OVER (ORDER BY starts_with(label, 'the record') DESC, min(n), label) AS place
    FROM steps WHERE label IS NOT NULL GROUP BY label
), replaced AS (
  SELECT 'function ' || name AS label, definition, sum(octet_length(definition)) OVER (ORDER BY name, oid) AS bytes
    FROM (SELECT oid, name FROM functions WHERE NOT same UNION TABLE stubs) AS changed JOIN pg_proc USING (oid),
         rtrim(CASE WHEN prokind <> 'a' THEN pg_get_functiondef(oid) END, E'\n') AS definition
), report (place, line) AS (
  SELECT place, 'repaired ' || label FROM labels
  UNION ALL
  -- The limit leaves room in REPAIR_REPORT_MAX for a line about every object.
  SELECT 1000000, 'replaced the changed ' || label
                  || CASE WHEN bytes <= 48000 THEN E'. Its definition was:\n' || definition || ';' ELSE '' END
    FROM replaced

-- 15. Return the first obstacle with its remedy, or else the script.
), obstacle AS (
  SELECT obstacle, string_agg(name, ', ' ORDER BY name) AS names, string_agg(script, ' ' ORDER BY name) AS remedy
    FROM obstacles GROUP BY obstacle ORDER BY obstacle LIMIT 1
)
SELECT CASE WHEN is_newer IS NOT TRUE THEN obstacle END,
       CASE WHEN is_newer THEN ''
            ELSE coalesce(names, (SELECT concat(string_agg(label, ', ' ORDER BY place) FILTER (WHERE place <= 5),
                                                ' and ' || nullif(greatest(count(*) - 5, 0), 0)
                                                || ' more') FROM labels)) END,
       coalesce(CASE WHEN obstacle IS NULL THEN (SELECT string_agg(script, E';\n' ORDER BY n) FROM steps)
                     ELSE remedy END, ''),
       (SELECT format('SELECT array_remove(ARRAY[%s]::text[], NULL)',
                      string_agg(format('(SELECT %L FROM %s LIMIT 1)', name, oid::regclass), ', ')) FROM own_tables),
       EXISTS (TABLE missing) OR EXISTS (SELECT FROM functions WHERE same IS NOT TRUE AND private),
       coalesce(quote_ident(current_schema()), ''),
       (SELECT coalesce(string_agg(line || E'\n', '' ORDER BY place, line), '') FROM report)
  FROM state LEFT JOIN obstacle ON true
