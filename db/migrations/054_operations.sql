-- 054: what an operator's jobs need to remember.
-- A site that has gone back to version 50 still has these objects, so each statement can be repeated.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 054_operations.sql -f 999_code.sql

-- erase clears the customer from invoices. The roles that may erase are those that roles.sql has let count invoices.
DO $$
DECLARE
    eraser regrole;
BEGIN
    FOR eraser IN SELECT DISTINCT grantee FROM pg_class, aclexplode(relacl)
                   WHERE oid = to_regclass('hookonce_booked_counts') AND privilege_type = 'SELECT' AND grantee NOT IN (0, relowner)
                     AND has_column_privilege(grantee, 'webhook_inbox', 'payload', 'UPDATE')
                     AND has_table_privilege(grantee, 'webhook_inbox', 'DELETE') LOOP
        EXECUTE format('GRANT SELECT (id, customer_id), UPDATE (customer_id) ON invoices TO %s', eraser);
    END LOOP;
END $$;

-- The attempts that a retry has reset before this version are not known.
ALTER TABLE webhook_inbox ADD IF NOT EXISTS earlier_attempts integer NOT NULL DEFAULT 0;

ALTER TABLE outbox ADD IF NOT EXISTS earlier_attempts integer NOT NULL DEFAULT 0;

DO $$
DECLARE
    given record;
BEGIN
    -- A role gets each privilege on the new column if it has the same one on the column beside it.
    FOR given IN
        SELECT DISTINCT relation, privilege, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
          FROM (VALUES ('webhook_inbox', 'SELECT', 'attempts'), ('webhook_inbox', 'UPDATE', 'attempts'),
                       ('outbox', 'UPDATE', 'attempts')) AS wanted (relation, privilege, on_column)
               JOIN pg_attribute ON attrelid = relation::regclass AND attname = on_column, aclexplode(attacl)
         WHERE privilege_type = privilege
           -- A responder counts attempts, but does not retry events.
           AND (privilege = 'SELECT' OR grantee = 0 OR has_column_privilege(grantee, 'outbox', 'attempts', 'UPDATE'))
    LOOP
        EXECUTE format('GRANT %s (earlier_attempts) ON %I TO %s', given.privilege, given.relation, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (54, 'operations');
