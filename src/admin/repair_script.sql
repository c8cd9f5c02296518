-- Steps of repair_plan (repair.sql): the statements that repair the schema, and the report about them.
--
-- A repair has two rounds, and repair.c plans again after each. A round is a list of rows (n, label, script), in which n
-- gives the order, and the label is for the report. In the second round, n is the object's place in schema_objects.sql.

-- part: repair_first_round
-- Yields scripts, which create each expected object; and first_round, which drops tables and stubs. That round also records
-- the version, so that the next one does not depend on traces.
, statements AS MATERIALIZED (
  SELECT version || '.' || n AS id, version, n, sql
    FROM migrations, jsonb_array_elements_text(texts) WITH ORDINALITY AS items (sql, n)
), definitions AS MATERIALIZED (
  SELECT 'code.' || n / 2 AS id, sql
    FROM unnest(string_to_array($code, '$definition$')) WITH ORDINALITY AS pieces (sql, n) WHERE n % 2 = 0
), sources AS MATERIALIZED (
  -- The programs lack the text of what an earlier release took from its db/schema.sql. Such a schema gets the current
  -- functions and views after its pending migrations. Until then a view can wait, but a trigger needs its function.
  SELECT e.n, e.statements,
         CASE WHEN kind NOT IN ('function', 'view') THEN 'migrations'
              WHEN is_current OR kind = 'function' AND since > self_contained THEN 'code'
              WHEN kind = 'function' OR newest_applied <= self_contained THEN 'migrations' END AS source
    FROM expected AS e, state
), scripts AS MATERIALIZED (
  SELECT e.n, string_agg(sql, E';\n' ORDER BY version, s.n) AS sql
    FROM sources AS e, unnest(e.statements) AS id JOIN statements AS s USING (id)
   WHERE source = 'migrations' AND version IN (TABLE applied) GROUP BY e.n
  UNION ALL
  SELECT n, sql FROM sources AS e, unnest(e.statements) AS id JOIN definitions USING (id) WHERE source = 'code'
), create_versions AS (
  SELECT replace(sql, 'CREATE TABLE', 'CREATE TABLE IF NOT EXISTS') FROM expected JOIN scripts USING (n)
   WHERE kind = 'table' AND name = 'hookonce_versions'
), insert_versions AS (
  SELECT format('INSERT INTO hookonce_versions (version, name) VALUES %s ON CONFLICT DO NOTHING',
                string_agg(format('(%s, %L)', version, name), ', ' ORDER BY version))
    FROM migrations, here WHERE version IN (TABLE applied) AND version <> ALL (recorded)
), first_round (n, label, script) AS (
  -- A row may have arrived since the plan was made. The serialization failure then makes migrate start again.
  SELECT 1, 'table ' || name,
         format('LOCK %1$s; DO $$ BEGIN IF EXISTS (TABLE %1$s) THEN RAISE serialization_failure; END IF; END $$;'
                ' DROP TABLE %1$s CASCADE', name)
    FROM droppable
  UNION ALL
  SELECT 2, 'function ' || name, 'DROP FUNCTION ' || oid::regprocedure FROM stubs
  UNION ALL
  SELECT 3, 'the record of applied migrations', (TABLE create_versions) || '; ' || (TABLE insert_versions)
    FROM state WHERE NOT recorded @> ARRAY(TABLE applied)
  UNION ALL
  -- A dump without grants lets everyone run every function.
  SELECT 4, NULL, format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', signature) FROM state, expected_functions
   WHERE unrecorded AND private AND oid IS NOT NULL AND proacl IS NULL AND NOT EXISTS (TABLE droppable)
)

-- part: repair_second_round
-- Yields second_round, which runs the statements of each missing or changed object again.
, create_relations AS (
  SELECT n, kind || ' ' || name, sql FROM missing LEFT JOIN scripts USING (n)
), expected_triggers AS (
  SELECT n, name, details[1] AS on_table FROM expected WHERE kind = 'trigger'
), create_triggers AS (
  -- The trigger of a missing table is reported as a part of that table.
  SELECT n, coalesce('table ' || (SELECT name FROM missing WHERE name = on_table), 'trigger ' || g.name), sql
    FROM expected_triggers AS g JOIN scripts USING (n)
   WHERE NOT EXISTS (SELECT FROM own_tables WHERE name = on_table AND g.name = ANY (triggers))
), enable_triggers AS (
  SELECT n, 'disabled trigger ' || g.name, format('ALTER TABLE %s ENABLE TRIGGER %s', on_table, g.name)
    FROM expected_triggers AS g JOIN own_tables AS t ON t.name = on_table
         JOIN pg_trigger ON tgrelid = t.oid AND tgname = g.name::name
   WHERE tgenabled IN ('D', 'R')
), function_scripts AS (
  SELECT n, name, signature, regexp_replace(sql, '^CREATE FUNCTION', 'CREATE OR REPLACE FUNCTION') AS definition,
         (SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %s;', signature, grantee::regrole), ' ')
            FROM aclexplode(proacl) WHERE grantee <> 0) AS grants
    FROM changed_functions JOIN scripts USING (n)
), replace_functions AS (
  -- Replacing cannot change the result type or the names of parameters. That takes a DROP, which loses the grants.
  SELECT n, 'function ' || name,
         format('DO %L', format('BEGIN EXECUTE %1$L; EXCEPTION WHEN invalid_function_definition OR wrong_object_type'
                                ' THEN DROP ROUTINE %2$s; EXECUTE %1$L; %3$s END', definition, signature, grants))
    FROM function_scripts
), restore_origin AS (
  -- The row's unknown identity makes migrate advance the sequences, as after any restore.
  SELECT (SELECT max(n) + 1 FROM listed), 'the row of hookonce_origin',
         $$ALTER TABLE hookonce_origin ALTER known_as SET DEFAULT hookonce_identity('outbox');
           INSERT INTO hookonce_origin (known_as) VALUES ('') ON CONFLICT DO NOTHING$$
    FROM all_relations LEFT JOIN own_tables AS t USING (name)
   WHERE name = 'hookonce_origin' AND all_relations.version IN (TABLE applied)
     AND (t.oid IS NULL OR NOT (SELECT atthasdef FROM pg_attribute WHERE attrelid = t.oid AND attname = 'known_as')
          OR $origins::integer = 0)
), second_round (n, label, script) AS (
  TABLE create_relations UNION ALL TABLE create_triggers UNION ALL TABLE enable_triggers
  UNION ALL TABLE replace_functions UNION ALL TABLE restore_origin
)

-- part: repair_ownership
-- Yields hand_over, a script for each object that the repair creates. The object gets the owner of the other tables, and
-- none of a host's default grants.
, created_relations AS (
  SELECT name FROM missing JOIN scripts USING (n)
  UNION
  SELECT 'hookonce_versions' FROM state WHERE unrecorded AND 'hookonce_versions' IN (TABLE droppable)
), created (object, public_access, acl_query) AS (
  -- acl_query yields the object's grants and its owner. It is null for a function whose grants must stay.
  SELECT 'TABLE ' || name, NULL, format('SELECT relacl, relowner FROM pg_class WHERE oid = %L::regclass', name)
    FROM created_relations
  UNION ALL
  SELECT 'FUNCTION ' || signature,
         CASE WHEN private THEN format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', signature)
              WHEN is_public AND oid IS NULL THEN format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', signature) END,
         CASE WHEN private AND oid IS NULL
              THEN format('SELECT proacl, proowner FROM pg_proc WHERE oid = %L::regprocedure', signature) END
    FROM changed_functions JOIN scripts USING (n)
), hand_over (object, script) AS (
  SELECT object,
         concat_ws('; ', 'ALTER ' || object || ' OWNER TO ' || owner, public_access,
                   'DO ' || quote_literal(
                     'DECLARE role text; BEGIN FOR role IN'
                     ' SELECT DISTINCT coalesce(nullif(grantee, 0)::regrole::text, ''PUBLIC'')'
                     ' FROM (' || acl_query || ') AS o (acl, owner), aclexplode(acl) WHERE grantee <> owner'
                     ' LOOP EXECUTE ''REVOKE ALL ON ' || object || ' FROM '' || role; END LOOP; END'))
    FROM created, state
)

-- part: repair_steps
-- Yields steps, and their whole_script. It has the first round if that has any work, and otherwise the second. The labels of
-- both rounds are always there, so that one report covers the whole repair.
, round AS (
  SELECT EXISTS (TABLE first_round) AS is_first
), steps (n, label, script) AS (
  -- Requests lock webhook_handlers first, and so must whoever locks the other tables.
  SELECT 0, NULL, 'LOCK webhook_handlers' FROM own_tables
   WHERE name = 'webhook_handlers'
     AND (EXISTS (TABLE droppable) OR EXISTS (SELECT FROM second_round WHERE NOT starts_with(label, 'function ')))
  UNION ALL
  TABLE first_round
  UNION ALL
  SELECT n, label, CASE WHEN NOT is_first THEN script END FROM second_round, round
  UNION ALL
  -- These come last, because their n is null. The first round creates nothing but hookonce_versions.
  SELECT NULL, NULL, script FROM hand_over, round WHERE NOT is_first OR object = 'TABLE hookonce_versions'
), whole_script AS (
  SELECT string_agg(script, E';\n' ORDER BY n) FROM steps
)

-- part: repair_report
-- Yields summary, which names the first five objects, and report, which has a line for each. The report also shows what a
-- changed function was, so that its author can recover the change.
, labels AS (
  SELECT label, row_number() OVER (ORDER BY starts_with(label, 'the record') DESC, min(n), label) AS place
    FROM steps WHERE label IS NOT NULL GROUP BY label
), summary AS (
  SELECT concat(string_agg(label, ', ' ORDER BY place) FILTER (WHERE place <= 5),
                CASE WHEN count(*) > 5 THEN format(' and %s more', count(*) - 5) END)
    FROM labels
), replaced AS (
  SELECT name, definition, sum(octet_length(definition)) OVER (ORDER BY name, oid) AS bytes_so_far
    FROM (SELECT oid, name FROM changed_functions UNION TABLE stubs) AS changed JOIN pg_proc USING (oid),
         rtrim(CASE WHEN prokind <> 'a' THEN pg_get_functiondef(oid) END, E'\n') AS definition
), report_lines (place, line) AS (
  SELECT place, 'repaired ' || label FROM labels
  UNION ALL
  -- These come last, because their place is null. The limit leaves room in REPAIR_REPORT_MAX for a line about every object.
  SELECT NULL, 'replaced the changed function ' || name
               || CASE WHEN bytes_so_far <= 48000 THEN E'. Its definition was:\n' || definition || ';' ELSE '' END
    FROM replaced
), report AS (
  SELECT coalesce(string_agg(line || E'\n', '' ORDER BY place, line), '') FROM report_lines
)
