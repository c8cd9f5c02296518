-- The queries of database.c. The first three return the statement that creates something, or no row if it exists.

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

-- name: lend_role
SELECT format('GRANT hookonce TO %I', $name::text)
 WHERE NOT EXISTS (SELECT FROM pg_auth_members
                    WHERE roleid = to_regrole('hookonce') AND member = to_regrole(quote_ident($name::text)))

-- name: lent_role
-- Returns a row if the role is a member of the role hookonce, with the statement that ends that.
SELECT format('REVOKE hookonce FROM %I', $name::text)
  FROM pg_auth_members
 WHERE roleid = to_regrole('hookonce') AND member = to_regrole(quote_ident($name::text))

-- name: continues_ledger
-- Whether a ledger exists that a new Stripe endpoint may have written: the configuration has no other one, or the inbox
-- has events of an endpoint with that name.
SELECT (EXISTS (SELECT FROM invoices)
        AND ($is_first OR EXISTS (SELECT FROM webhook_inbox WHERE provider = 'stripe' AND endpoint = $endpoint)))::integer

-- name: sessions_of_role
-- Counts the sessions in which hookonce's programs have this role.
SELECT count(*) FROM pg_stat_activity WHERE usename = $name::name AND application_name LIKE 'hookonce%'

-- name: retire_daemons
-- Keeps the health check from missing the programs that were stopped on purpose. The last heartbeats of the worker and
-- the dispatcher then count as a scheduled run, from which the check begins to wait for cron.
WITH responders AS (DELETE FROM webhook_responders WHERE ended_at IS NOT NULL AND spool_files IS NULL),
     reports AS (DELETE FROM webhook_workers WHERE queue = 'outdated')
UPDATE webhook_workers SET daemon = false
 WHERE queue IN ('receipts', 'messages') AND daemon AND alive_until <= now()
