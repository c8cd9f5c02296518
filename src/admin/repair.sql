-- The queries of repair.c. They work on the current schema.

-- name: repair_has_table
-- Counts the table $1 if the schema has it; with $2, only if the role may read it.
SELECT count(*) FROM pg_class
 WHERE relname = $1 AND relkind = 'r' AND (has_table_privilege(oid, 'SELECT') OR NOT $2)
   AND relnamespace = to_regnamespace(quote_ident(current_schema()))

-- name: repair_prepare
-- Row-level security must raise an error instead of making a table look empty. A function may be
-- restored before the tables that it reads.
SET LOCAL row_security = off;
SET LOCAL check_function_bodies = off

-- name: repair_plan
-- Compares the catalogue with the applied migrations. An object that is missing or differs is restored
-- by running its statements again.
-- $1: the statements of all migrations, as [[version, text], ...]. $2: the recorded versions.
-- $3: the tables that have rows; null if not known yet. $4: lost tables may be created empty.
-- $5: the number of rows in hookonce_origin; null if the role may not read it.
-- Returns the obstacle (repair.h), the objects concerned, the script that repairs them or removes the
-- obstacle, the query that yields $3, whether the script creates an object that needs grants, the schema,
-- and the lines that report the repair.
WITH here AS MATERIALIZED (
  SELECT to_regnamespace(quote_ident(current_schema()))::oid AS schema, $2::integer[] AS recorded,
         coalesce($3::text[], '{}') AS filled,
         -- These tables hold only statistics, logs and caches. Their rows do not count as data.
         '{hookonce_versions,hookonce_origin,hookonce_actions,hookonce_index,hookonce_rates,hookonce_durations,
           hookonce_former_bindings,hookonce_rejections,webhook_answers,webhook_responders,webhook_workers}'::text[] AS bookkeeping

-- What the migrations create.
), statements AS MATERIALIZED (
  SELECT n, (item ->> 0)::integer AS version, sql, word[1] AS verb,
         CASE word[1] WHEN 'CREATE' THEN lower(word[2]) END AS kind,
         CASE word[1] WHEN 'CREATE' THEN word[3] END AS name,
         CASE WHEN word[2] = 'TABLE' THEN word[3]
              WHEN word[2] IN ('INDEX', 'TRIGGER') THEN split_part(split_part(flat, ' ON ', 2), ' ', 1)
              WHEN word[1] = 'DO' AND strpos(sql, 'ALTER TABLE ') > 0
              THEN split_part(split_part(flat, 'ALTER TABLE ', 2), ' ', 1)
              WHEN word[1] = 'DO' AND strpos(sql, 'CREATE INDEX ') > 0
              THEN split_part(split_part(flat, ' ON ', 2), ' ', 1) END AS on_table,
         word[3] AS subject
    FROM jsonb_array_elements($1::jsonb) WITH ORDINALITY AS items (item, n),
         btrim(item ->> 1) AS sql, translate(left(sql, 400), E'\n(', '  ') AS flat,
         string_to_array(replace(replace(replace(left(flat, 90), 'CREATE OR REPLACE', 'CREATE'),
                                         'CREATE UNIQUE', 'CREATE'), 'CREATE CONSTRAINT', 'CREATE'), ' ') AS word
), all_columns AS MATERIALIZED (
  SELECT on_table, version, verb = 'CREATE' AS original, m.parts[1] AS name
    FROM statements, regexp_matches(sql, CASE verb WHEN 'CREATE' THEN '(?<=\n    )[a-z_0-9]+(?= )'
                                                   ELSE '(?<=ADD |ADD COLUMN )[a-z_0-9]+(?= )' END, 'g') AS m (parts)
   WHERE kind = 'table' OR verb = 'ALTER' AND on_table IS NOT NULL
), all_functions AS MATERIALIZED (
  SELECT n, version, name, sql, head, split_part(sql, '$$', 2) AS body,
         ARRAY(SELECT split_part(btrim(argument, E' \n'), ' ', 2)
                 FROM unnest(string_to_array(split_part(split_part(head, '(', 2), ')', 1), ',')) AS argument) AS types
    FROM statements, split_part(sql, '$$', 1) AS head
   WHERE kind = 'function'
), private_functions AS MATERIALIZED (
  SELECT unnest(string_to_array(translate(split_part(revoked, ' FROM ', 1), E',(\n', '   '), ' '))
    FROM statements, unnest((string_to_array(sql, 'REVOKE ALL ON FUNCTION '))[2:]) AS revoked
   WHERE verb IN ('REVOKE', 'DO')
), all_relations AS MATERIALIZED (
  SELECT kind, name, min(version) AS version, min(sql) FILTER (WHERE kind = 'table') AS sql
    FROM statements WHERE kind IN ('table', 'view', 'sequence') GROUP BY kind, name
-- The names that PostgreSQL gives to the constraints, and to the sequence of a serial column.
), generated_names (on_table, name) AS MATERIALIZED (
  SELECT name, name || '_pkey' FROM all_relations WHERE strpos(sql, 'PRIMARY KEY') > 0
  UNION ALL
  SELECT name, concat_ws('_', name, replace(parts[1], ', ', '_'), suffix)
    FROM all_relations,
         (VALUES ('key', 'UNIQUE \(([^)]+)\)'), ('key', '\n    ([a-z_0-9]+) [^\n]* UNIQUE'),
                 ('check', 'CHECK \(([a-z_0-9]+)')) AS patterns (suffix, pattern),
         regexp_matches(sql, pattern, 'g') AS m (parts)
  UNION ALL
  SELECT on_table, concat_ws('_', on_table, name, 'seq') FROM all_columns

-- What the schema has under those names.
), found_relations AS MATERIALIZED (
  SELECT r.*, c.oid, c.reltype, c.relowner, c.relrowsecurity,
         relkind = ANY (CASE kind WHEN 'table' THEN '{r,p}' WHEN 'view' THEN '{v}' ELSE '{S}' END::"char"[]) AS same_kind,
         ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
         ARRAY(SELECT tgname::text FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal) AS triggers,
         ARRAY(SELECT name FROM all_columns WHERE on_table = r.name) AS known_columns
    FROM here, all_relations AS r, pg_class AS c
   WHERE relname = r.name::name AND relnamespace = schema
), found_functions AS MATERIALIZED (
  SELECT f.n, f.version, f.name, f.types, p.oid, proowner, proacl, same_body,
         same_body AND prosecdef = (strpos(head, 'SECURITY DEFINER') > 0) AND proisstrict = (strpos(head, 'STRICT') > 0)
           AND (provolatile = 'v') = (head !~ 'IMMUTABLE|STABLE')
           AND (strpos(head, 'SET search_path') = 0 OR 'search_path=pg_catalog, pg_temp' = ANY (proconfig))
           AND coalesce(cardinality(proconfig), 0) >= cardinality(string_to_array(head, 'SET ')) - 1 AS same
    FROM here, all_functions AS f, pg_proc AS p, LATERAL (SELECT replace(prosrc, E'\r', '') = body) AS compared (same_body)
   WHERE proname = f.name::name AND pronamespace = schema
     AND ARRAY(SELECT unnest(proargtypes)) = ARRAY(SELECT to_regtype(type)::oid FROM unnest(types) AS type)

-- A name such as outbox or invoices proves nothing: the table is hookonce's only if its columns or triggers are.
), own_tables AS MATERIALIZED (
  SELECT r.*, certain
    FROM here, found_relations AS r,
         LATERAL (SELECT count(*) FILTER (WHERE name <> ALL (columns)), count(*)
                    FROM all_columns WHERE on_table = r.name AND original) AS originals (lost, total),
         LATERAL (SELECT starts_with(name, 'hookonce_')
                         OR triggers && ARRAY(SELECT name FROM statements WHERE kind = 'trigger')
                         -- Beside hookonce's other tables, it may also have lost one column, or gained some.
                         OR lost + (NOT columns <@ known_columns)::integer
                            <= (EXISTS (SELECT FROM found_relations WHERE kind = 'table' AND starts_with(name, 'hookonce_')))::integer
                 ) AS compared (certain)
   WHERE kind = 'table' AND same_kind
     -- If its migration is recorded, most of the columns suffice to report it as damaged, but not to drop it.
     AND (certain OR version = ANY (recorded) AND lost * 2 < total)
), own AS MATERIALIZED (
  SELECT * FROM own_tables
  UNION ALL
  SELECT *, true FROM found_relations AS r
   WHERE kind <> 'table' AND same_kind
     AND (kind = 'sequence' OR starts_with(name, 'hookonce_')
          OR EXISTS (SELECT FROM pg_rewrite AS w JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = w.oid
                      WHERE ev_class = r.oid AND refobjid IN (SELECT oid FROM own_tables)))

-- Without a record, the newest migration that has left a trace gives the version.
), traces AS (
  SELECT version FROM own
  UNION ALL
  SELECT c.version FROM all_columns AS c JOIN own_tables AS t ON t.name = on_table AND c.name = ANY (columns)
  UNION ALL
  SELECT min(version) FROM found_functions WHERE same_body GROUP BY oid
), applied AS MATERIALIZED (
  SELECT unnest(recorded) AS version FROM here
  UNION ALL
  SELECT generate_series(1, (SELECT max(version) FROM traces)) FROM here WHERE recorded = '{}'
  UNION
  -- A trigger proves that its migration has run, and with it those since the previous recorded one.
  SELECT generate_series((SELECT max(v) + 1 FROM unnest(recorded) AS v WHERE v < s.version), s.version)
    FROM here, statements AS s JOIN own_tables AS t ON t.name = on_table
   WHERE s.kind = 'trigger' AND s.name = ANY (triggers) AND s.version <> ALL (recorded)
  UNION
  -- A migration that only replaces functions or adds columns has left nothing to do if the schema has them all.
  SELECT version FROM here, statements WHERE recorded <> '{}' AND version <> ALL (recorded) GROUP BY version
  HAVING bool_and(n IN (SELECT n FROM found_functions WHERE same) OR starts_with(sql, 'INSERT INTO hookonce_versions ')
                  OR verb = 'ALTER' AND (SELECT bool_and((c.name = ANY (t.columns)) IS TRUE)
                                           FROM all_columns AS c LEFT JOIN own_tables AS t ON t.name = c.on_table
                                          WHERE (c.version, c.on_table) = (statements.version, statements.on_table)) IS TRUE)
), state AS MATERIALIZED (
  SELECT here.*, recorded = '{}' AND EXISTS (SELECT FROM applied) AS unrecorded,
         NOT filled <@ bookkeeping AS has_data,
         -- This release does not know what a later one must have.
         (SELECT max(version) FROM applied) > (SELECT max(version) FROM statements) AS is_newer,
         (SELECT mode() WITHIN GROUP (ORDER BY relowner) FROM own_tables)::regrole AS owner
    FROM here

-- What differs.
), functions AS MATERIALIZED (
  SELECT f.*, found.oid, found.same, found.proacl
    FROM (SELECT DISTINCT ON (name, types) name, types, sql, n AS last, min(n) OVER (PARTITION BY name, types) AS n,
                 format('%s(%s)', name, array_to_string(types, ', ')) AS signature,
                 name IN (TABLE private_functions) AS private
            FROM all_functions AS f WHERE version IN (TABLE applied) ORDER BY name, types, f.n DESC) AS f
         LEFT JOIN found_functions AS found ON found.n = f.last
), missing AS MATERIALIZED (
  SELECT * FROM all_relations WHERE version IN (TABLE applied) AND name NOT IN (SELECT name FROM own)
), defects (name, defect) AS (
  SELECT t.name, 'column ' || c.name FROM own_tables AS t JOIN all_columns AS c ON on_table = t.name
   WHERE c.version IN (TABLE applied) AND c.name <> ALL (columns)
  UNION
  SELECT name, 'primary key' FROM own_tables AS t
   WHERE strpos(sql, 'PRIMARY KEY') > 0 AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = t.oid AND indisprimary)
  UNION
  SELECT name, 'identity on column id' FROM own_tables AS t
   WHERE strpos(sql, 'AS IDENTITY') > 0 AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = t.oid AND attidentity <> '')
), incomplete AS MATERIALIZED (
  SELECT name, string_agg('no ' || defect, ', ' ORDER BY defect) AS defects FROM defects GROUP BY name

-- A tool that copied the tables without any function, such as Rails' schema.rb, has also lost defaults and
-- indexes. Those tables are suspect, and like incomplete ones are created anew if nothing is lost by that.
), suspect AS MATERIALIZED (
  SELECT t.* FROM own_tables AS t, state
   WHERE name IN (SELECT name FROM incomplete)
      OR unrecorded AND NOT has_data AND NOT EXISTS (SELECT FROM own_tables WHERE triggers <> '{}')
), droppable AS MATERIALIZED (
  SELECT name FROM suspect AS t, state
   WHERE name <> ALL (filled) AND certain AND columns <@ known_columns AND NOT relrowsecurity
     AND NOT EXISTS (
       SELECT FROM (SELECT t.oid, t.reltype UNION ALL SELECT oid, reltype FROM own WHERE kind = 'view') AS lost (oid, type)
              JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = lost.oid
                             OR refclassid = 'pg_type'::regclass AND refobjid = lost.type
        WHERE deptype <> 'i' AND CASE classid::regclass::text
                WHEN 'pg_attrdef' THEN false
                WHEN 'pg_rewrite' THEN objid NOT IN (SELECT w.oid FROM pg_rewrite AS w JOIN own ON own.oid = ev_class AND kind = 'view')
                WHEN 'pg_constraint' THEN NOT EXISTS (
                  SELECT FROM pg_constraint AS c
                   WHERE c.oid = objid AND conrelid = t.oid
                     -- NOT NULL has a row here since PostgreSQL 18. Constraint triggers are checked below.
                     AND (contype IN ('n', 't') OR conname::text IN (SELECT name FROM generated_names WHERE on_table = t.name)))
                WHEN 'pg_proc' THEN objid NOT IN (SELECT oid FROM found_functions)
                WHEN 'pg_trigger' THEN (SELECT tgname::text FROM pg_trigger WHERE oid = objid)
                                       NOT IN (SELECT name FROM statements WHERE kind = 'trigger')
                WHEN 'pg_class' THEN (SELECT relname::text NOT IN (SELECT name FROM generated_names WHERE on_table = t.name)
                                             AND strpos($1::text, ' ' || relname || ' ON ') = 0
                                             AND relname::text NOT IN (SELECT name FROM statements WHERE kind = 'index')
                                        FROM pg_class WHERE oid = objid)
                ELSE true END)

), obstacles (obstacle, name, script) AS (
  SELECT 1, name, NULL FROM missing WHERE name IN (SELECT name FROM found_relations)
  UNION ALL
  SELECT 2, relname, NULL FROM state, pg_class
   WHERE unrecorded AND relnamespace = schema AND relkind = 'r' AND starts_with(relname, 'hookonce_')
     AND relname::text NOT IN (SELECT name FROM all_relations)
     AND (SELECT max(version) FROM applied) = (SELECT max(version) FROM statements)
  UNION ALL
  SELECT 3, format('%s (%s)', name, defects),
         format('CREATE TABLE %1$s.saved_%2$s AS TABLE %1$s.%2$s; DROP TABLE %1$s.%2$s CASCADE;', schema::regnamespace, name)
    FROM incomplete, state WHERE name NOT IN (TABLE droppable)
  UNION ALL
  SELECT 4, name, NULL FROM state, (SELECT name FROM missing WHERE kind = 'table' UNION ALL TABLE droppable) AS lost
   WHERE has_data AND name <> ALL (bookkeeping) AND NOT $4

-- Stubs under the names of functions that a pending migration creates.
), stubs AS MATERIALIZED (
  SELECT DISTINCT oid, name FROM found_functions
   WHERE starts_with(name, 'hookonce_') AND (name, types) NOT IN (SELECT name, types FROM functions)

-- The first round: drop, and record the version, so that the next round does not depend on traces.
), first_round (n, label, script) AS (
  SELECT 1, 'table ' || name,
         format('LOCK %1$s; DO $$ BEGIN IF EXISTS (TABLE %1$s) THEN RAISE serialization_failure; END IF; END $$;'
                ' DROP TABLE %1$s CASCADE', name)
    FROM droppable
  UNION ALL
  SELECT 2, 'function ' || name, 'DROP FUNCTION ' || oid::regprocedure FROM stubs
  UNION ALL
  SELECT 3, 'the record of applied migrations',
         concat_ws('; ', (SELECT replace(sql, 'CREATE TABLE', 'CREATE TABLE IF NOT EXISTS') FROM all_relations WHERE name = 'hookonce_versions'),
                   (SELECT string_agg(CASE WHEN verb = 'DO' THEN sql ELSE sql || ' ON CONFLICT DO NOTHING' END, '; ' ORDER BY n)
                      FROM statements
                     WHERE verb IN ('INSERT', 'DO') AND strpos(sql, ' (version, name) VALUES ') > 0
                       AND version IN (TABLE applied) AND version <> ALL (recorded)))
    FROM state WHERE NOT recorded @> ARRAY(TABLE applied)
  UNION ALL
  -- A dump without grants lets everyone run every function.
  SELECT 4, NULL, format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', signature) FROM state, functions
   WHERE unrecorded AND private AND oid IS NOT NULL AND proacl IS NULL AND NOT EXISTS (TABLE droppable)

-- The second round: run the statements of each object again, in their original order.
), second_round (n, label, script) AS (
  SELECT n, m.kind || ' ' || m.name, sql
    FROM (SELECT kind, name FROM missing) AS m JOIN statements AS s
         ON m.name = coalesce(CASE verb WHEN 'DROP' THEN (SELECT min(on_table) FROM statements WHERE kind = 'index' AND name = s.subject)
                                        ELSE on_table END, s.name)
   WHERE version IN (TABLE applied)
  UNION ALL
  SELECT n, 'trigger ' || s.name, s.sql FROM statements AS s JOIN own_tables AS t ON t.name = on_table
   WHERE s.kind = 'trigger' AND s.version IN (TABLE applied) AND s.name <> ALL (triggers)
  UNION ALL
  SELECT n, 'disabled trigger ' || s.name, format('ALTER TABLE %s ENABLE TRIGGER %s', t.name, s.name)
    FROM statements AS s JOIN own_tables AS t ON t.name = on_table JOIN pg_trigger ON tgrelid = t.oid AND tgname = s.name::name
   WHERE s.kind = 'trigger' AND s.version IN (TABLE applied) AND tgenabled IN ('D', 'R')
  UNION ALL
  -- Replacing cannot change the result type or the names of parameters. After a DROP, the grants are repeated.
  SELECT n, 'function ' || name,
         format('DO %L', format('BEGIN EXECUTE %1$L; EXCEPTION WHEN invalid_function_definition OR wrong_object_type'
                                ' THEN DROP ROUTINE %2$s; EXECUTE %1$L; %3$s END',
                                regexp_replace(sql, '^CREATE FUNCTION', 'CREATE OR REPLACE FUNCTION'), signature,
                                (SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %s;', signature, grantee::regrole), ' ')
                                   FROM aclexplode(proacl) WHERE grantee <> 0)))
    FROM functions WHERE same IS NOT TRUE
  UNION ALL
  -- The row's unknown identity makes migrate advance the sequences, as after any restore.
  SELECT 1000000, 'the row of hookonce_origin',
         $$ALTER TABLE hookonce_origin ALTER known_as SET DEFAULT hookonce_identity('outbox');
           INSERT INTO hookonce_origin (known_as) VALUES ('') ON CONFLICT DO NOTHING$$
    FROM all_relations LEFT JOIN own_tables AS t USING (name)
   WHERE name = 'hookonce_origin' AND all_relations.version IN (TABLE applied)
     AND (t.oid IS NULL OR NOT (SELECT atthasdef FROM pg_attribute WHERE attrelid = t.oid AND attname = 'known_as')
          OR $5::integer = 0)

-- What this round creates gets the owner of the other tables, and none of a host's default grants.
), created (object, catalogue) AS (
  SELECT 'TABLE ' || name, format('SELECT relacl, relowner FROM pg_class WHERE oid = %L::regclass', name)
    FROM (SELECT name FROM missing
          UNION SELECT 'hookonce_versions' FROM state WHERE unrecorded AND 'hookonce_versions' IN (TABLE droppable)) AS relations
  UNION ALL
  SELECT 'FUNCTION ' || signature,
         CASE WHEN private AND oid IS NULL
              THEN format('SELECT proacl, proowner FROM pg_proc WHERE oid = %L::regprocedure', signature) END
    FROM functions WHERE same IS NOT TRUE
), is_first AS (
  SELECT EXISTS (TABLE first_round) AS is_first
), steps (n, label, script) AS (
  -- Deliveries lock webhook_handlers first, and so must whoever locks the other tables.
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
                     'DECLARE role text; BEGIN FOR role IN SELECT DISTINCT coalesce(nullif(grantee, 0)::regrole::text, ''PUBLIC'')'
                     ' FROM (' || catalogue || ') AS o (acl, owner), aclexplode(acl) WHERE grantee <> owner'
                     ' LOOP EXECUTE ''REVOKE ALL ON ' || object || ' FROM '' || role; END LOOP; END'))
    FROM created, state, is_first WHERE NOT is_first OR object = 'TABLE hookonce_versions'
), labels AS (
  SELECT label, row_number() OVER (ORDER BY starts_with(label, 'the record') DESC, min(n), label) AS place
    FROM steps WHERE label IS NOT NULL GROUP BY label
-- The report shows what a changed function was, so that its author can recover the change.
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
), obstacle AS (
  SELECT obstacle, string_agg(name, ', ' ORDER BY name) AS names, string_agg(script, ' ' ORDER BY name) AS remedy
    FROM obstacles GROUP BY obstacle ORDER BY obstacle LIMIT 1
)
SELECT CASE WHEN is_newer IS NOT TRUE THEN obstacle END,
       CASE WHEN is_newer THEN ''
            ELSE coalesce(names, (SELECT concat(string_agg(label, ', ' ORDER BY place) FILTER (WHERE place <= 5),
                                                ' and ' || nullif(greatest(count(*) - 5, 0), 0) || ' more') FROM labels)) END,
       coalesce(CASE WHEN obstacle IS NULL THEN (SELECT string_agg(script, E';\n' ORDER BY n) FROM steps) ELSE remedy END, ''),
       (SELECT format('SELECT array_remove(ARRAY[%s]::text[], NULL)',
                      string_agg(format('(SELECT %L FROM %s LIMIT 1)', name, oid::regclass), ', ')) FROM own_tables),
       EXISTS (TABLE missing) OR EXISTS (SELECT FROM functions WHERE same IS NOT TRUE AND private),
       coalesce(quote_ident(current_schema()), ''),
       (SELECT coalesce(string_agg(line || E'\n', '' ORDER BY place, line), '') FROM report)
  FROM state LEFT JOIN obstacle ON true
