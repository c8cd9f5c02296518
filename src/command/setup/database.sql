-- The queries of database.c. Each returns the statement that creates an object, or no row if the object exists.

-- name: create_role
SELECT format('CREATE ROLE %I LOGIN', $name::text)
 WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = $name)

-- name: create_database
-- A cluster in another encoding may have a locale, such as de_DE, that does not allow UTF8. The database then gets
-- C.UTF-8, with which searches ignore the case of every letter. Where the server lacks that, C allows any encoding.
WITH portable AS (
  SELECT coalesce(min(collctype), 'C') AS locale FROM pg_collation WHERE lower(collctype) IN ('c.utf8', 'c.utf-8')
)
SELECT format('CREATE DATABASE %I ENCODING ''UTF8'' TEMPLATE template0', $name::text) ||
       CASE WHEN pg_encoding_to_char(template.encoding) = 'UTF8' THEN ''
            ELSE format(' LC_COLLATE %L LC_CTYPE %L', portable.locale, portable.locale) END
  FROM pg_database AS template, portable
 WHERE template.datname = 'template0'
   AND NOT EXISTS (SELECT FROM pg_database WHERE datname = $name)
