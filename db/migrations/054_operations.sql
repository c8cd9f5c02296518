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

INSERT INTO hookonce_versions (version, name) VALUES (54, 'operations');
