-- name: once_function_compare
-- Compares hookonce_once with the statement $definition that creates it. Returns no row without the tables; else
-- whether the function exists, and whether it is intact.
SELECT p.oid IS NOT NULL,
       replace(prosrc, E'\r', '') = split_part($definition, '$$', 2) AND compatible AND prosecdef AND NOT proisstrict
         AND provolatile = 'v' AND 'search_path=pg_catalog, pg_temp' = ANY (proconfig)
  FROM (SELECT relnamespace::regnamespace AS home
          FROM pg_class WHERE oid = to_regclass('hookonce_applied')) AS inbox
       LEFT JOIN pg_proc AS p ON p.pronamespace = home AND proname = 'hookonce_once'
                             AND oidvectortypes(proargtypes) = 'text, text',
       LATERAL (SELECT pg_get_function_arguments(p.oid) = 'sink text, event_id text' AND prorettype = 'boolean'::regtype
                       AND NOT proretset AND prokind = 'f') AS c (compatible)

-- name: once_function_shadows
-- Functions named hookonce_once, except the one beside each inbox, and temporary ones.
SELECT format('%s.hookonce_once(%s)', pronamespace::regnamespace, oidvectortypes(proargtypes)),
       prosrc ~ '\.hookonce_once\s*\('
  FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
 WHERE proname = 'hookonce_once' AND nspname !~ '^pg_temp_'
   AND NOT (oidvectortypes(proargtypes) = 'text, text'
            AND EXISTS (SELECT FROM pg_class WHERE relnamespace = pronamespace AND relname = 'hookonce_applied'))
 ORDER BY 1 LIMIT 20
