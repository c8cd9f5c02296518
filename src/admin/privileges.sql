-- name: privileges_missing
-- The privileges that a role lacks, as a list, and the role's name; no row if it has all. The list
-- ends after 20 entries, so that the remedy still fits into the message. An object that only a later
-- migration creates yields NULL, and is not listed.
-- $required: a line KIND|OBJECT|ACTION|COLUMNS for each required privilege. $role: the role; null: the session's.
WITH wanted (kind, object, action, columns, n) AS (
  SELECT field[1], field[2], field[3], string_to_array(nullif(field[4], ''), ', '), n
    FROM unnest(string_to_array($required, chr(10))) WITH ORDINALITY AS lines (line, n), string_to_array(line, '|') AS field
), missing AS (
  SELECT action || ' on ' || object AS privilege, min(n) AS n
    FROM wanted, coalesce($role::name, current_user) AS who
   WHERE NOT CASE WHEN kind = 'FUNCTION' AND object NOT LIKE '%)' THEN has_function_privilege(who, to_regproc(object)::oid, action)
                  WHEN kind = 'FUNCTION' THEN has_function_privilege(who, to_regprocedure(object)::oid, action)
                  WHEN kind = 'SEQUENCE' THEN has_sequence_privilege(who, to_regclass(object)::oid, action)
                  WHEN columns IS NULL THEN has_table_privilege(who, to_regclass(object)::oid, action)
                  ELSE NOT EXISTS (SELECT FROM pg_attribute
                                    WHERE attrelid = to_regclass(object) AND attname = ANY (columns)
                                      AND NOT has_column_privilege(who, attrelid, attnum, action)) END
   GROUP BY 1
)
SELECT array_to_string((array_agg(privilege ORDER BY n))[:20], ', ') || CASE WHEN count(*) > 20 THEN ' and more' ELSE '' END,
       coalesce($role::name, current_user)
  FROM missing HAVING count(*) > 0
