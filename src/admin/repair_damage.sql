-- Steps of repair_plan (repair.sql): how the schema differs from what its migrations create, and whether it may be repaired.

-- part: repair_expected
-- Yields expected, the listed objects that the applied migrations leave behind.
, expected AS MATERIALIZED (
  SELECT listed.* FROM listed, state WHERE since IN (TABLE applied) AND (until <= newest_applied) IS NOT TRUE
), expected_functions AS MATERIALIZED (
  SELECT n, split_part(e.name, '(', 1) AS name, e.name AS signature, 'private' = ANY (details) AS private,
         'public' = ANY (details) AS is_public, oid, same, proacl
    FROM expected AS e LEFT JOIN found_functions USING (n) WHERE kind = 'function'
)

-- part: repair_differences
-- Yields missing, the lost relations; incomplete, the tables that lack a column or key; changed_functions; and stubs.
, missing AS MATERIALIZED (
  SELECT n, kind, name FROM expected WHERE kind IN ('table', 'view', 'sequence') AND name NOT IN (SELECT name FROM own)
), defects (name, defect) AS (
  SELECT name, CASE e.kind WHEN 'columns' THEN 'column ' || detail ELSE detail END
    FROM own_tables JOIN expected AS e USING (name), unnest(details) AS detail
   WHERE e.kind IN ('columns', 'keys') AND detail <> ALL (columns || keys)
), incomplete AS MATERIALIZED (
  SELECT name, string_agg('no ' || defect, ', ' ORDER BY defect) AS defects FROM defects GROUP BY name
), changed_functions AS MATERIALIZED (
  -- The oid is null if the function is missing.
  SELECT * FROM expected_functions WHERE same IS NOT TRUE
), stubs AS MATERIALIZED (
  -- Somebody has created these under the name of a function that a pending migration creates.
  SELECT DISTINCT oid, split_part(name, '(', 1) AS name FROM found_functions, state
   WHERE starts_with(name, 'hookonce_') AND name NOT IN (SELECT signature FROM expected_functions)
     AND since > coalesce(newest_applied, 0)
)

-- part: repair_droppable
-- Yields droppable, the tables to drop and create anew. That must lose no row, and no object of the application.
, suspect AS (
  -- A tool such as Rails' schema.rb copies tables without any function, and also loses their defaults and indexes.
  SELECT t.* FROM own_tables AS t, state
   WHERE name IN (SELECT name FROM incomplete)
      OR unrecorded AND NOT has_data AND NOT EXISTS (SELECT FROM own_tables WHERE triggers <> '{}')
), empty_suspect AS MATERIALIZED (
  SELECT name, oid, reltype FROM suspect, state
   WHERE name <> ALL (filled) AND certain AND only_known_columns AND NOT relrowsecurity
), dependents AS MATERIALIZED (
  -- What DROP ... CASCADE may take with the table: whatever depends on it, on hookonce's views, or on their row types.
  SELECT t.name AS table_name, t.oid AS table_oid, classid::regclass::text AS catalogue, objid
    FROM empty_suspect AS t,
         LATERAL (SELECT t.oid, t.reltype UNION ALL SELECT oid, reltype FROM own WHERE kind = 'view') AS lost (oid, type)
         JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = lost.oid
                        OR refclassid = 'pg_type'::regclass AND refobjid = lost.type
   WHERE deptype <> 'i'
), foreign_dependents AS (
  SELECT table_name
    FROM dependents, LATERAL (SELECT ARRAY(SELECT name FROM all_parts WHERE on_table = table_name)) AS known (own_parts)
   WHERE CASE catalogue
           WHEN 'pg_attrdef' THEN false
           WHEN 'pg_rewrite' THEN objid NOT IN (SELECT w.oid FROM pg_rewrite AS w
                                                  JOIN own ON own.oid = ev_class AND kind = 'view')
           WHEN 'pg_constraint' THEN NOT EXISTS (
             SELECT FROM pg_constraint
              WHERE oid = objid AND conrelid = table_oid
                -- NOT NULL has a row here since PostgreSQL 18. Constraint triggers are checked below.
                AND (contype IN ('n', 't') OR conname::text = ANY (own_parts)))
           WHEN 'pg_proc' THEN objid NOT IN (SELECT oid FROM found_functions)
           WHEN 'pg_trigger' THEN (SELECT tgname::text FROM pg_trigger WHERE oid = objid)
                                  NOT IN (SELECT name FROM all_triggers)
           WHEN 'pg_class' THEN (SELECT relname::text FROM pg_class WHERE oid = objid) <> ALL (own_parts)
           ELSE true END
), droppable AS MATERIALIZED (
  SELECT name FROM empty_suspect WHERE name NOT IN (SELECT table_name FROM foreign_dependents)
)

-- part: repair_obstacle
-- Yields first_obstacle, which has a row if anything forbids the repair. The numbers are those of enum repair_obstacle.
, obstacles (obstacle, name, script) AS (
  -- Another application's relation has the name of a missing one.
  SELECT 1, name, NULL FROM missing WHERE name IN (SELECT name FROM found_relations)
  UNION ALL
  -- The version is not recorded, and a table seems to be a later release's.
  SELECT 2, relname, NULL FROM state, pg_class
   WHERE unrecorded AND relnamespace = schema AND relkind = 'r' AND starts_with(relname, 'hookonce_')
     AND relname::text NOT IN (SELECT name FROM all_relations)
     AND newest_applied >= (SELECT max(since) FROM all_columns)
  UNION ALL
  -- A damaged table may not be dropped. With the script, the operator saves its rows and drops it.
  SELECT 3, format('%s (%s)', name, defects),
         format('CREATE TABLE %1$s.saved_%2$s AS TABLE %1$s.%2$s; DROP TABLE %1$s.%2$s CASCADE;',
                schema::regnamespace, name)
    FROM incomplete, state WHERE name NOT IN (TABLE droppable)
  UNION ALL
  -- A table would be created empty while others have data.
  SELECT 4, name, NULL FROM state, (SELECT name FROM missing WHERE kind = 'table' UNION ALL TABLE droppable) AS lost
   WHERE has_data AND name <> ALL (bookkeeping) AND NOT $recreate
), first_obstacle AS (
  SELECT obstacle, string_agg(name, ', ' ORDER BY name) AS names, string_agg(script, ' ' ORDER BY name) AS remedy
    FROM obstacles GROUP BY obstacle ORDER BY obstacle LIMIT 1
)
