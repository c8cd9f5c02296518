-- 054: attempts before a retry, the progress of rotations, the pauses of a restore, and the privilege to erase a customer.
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

-- For each endpoint, how far its latest rotation of a secret has come.
CREATE TABLE IF NOT EXISTS hookonce_rotations (
    endpoint    text        NOT NULL,
    rotation    integer     NOT NULL,
    started_at  timestamptz NOT NULL DEFAULT now(),
    checked_at  timestamptz NOT NULL DEFAULT now(),
    verified_at timestamptz,
    old_used_at timestamptz,
    expired_at  timestamptz,
    error       text,
    PRIMARY KEY (endpoint)
);

-- For each forward, the last request that was signed with the new secret of a rotation alone.
CREATE TABLE IF NOT EXISTS hookonce_secret_tests (
    sink     text        NOT NULL,
    rotation integer     NOT NULL,
    message  bigint      NOT NULL,
    tried_at timestamptz NOT NULL DEFAULT now(),
    accepted boolean,
    PRIMARY KEY (sink)
);

-- The roles that may run the health check or the dispatcher get what these need. Default privileges grant nothing.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class, aclexplode(relacl)
                  WHERE oid = ANY ('{hookonce_rotations,hookonce_secret_tests}'::regclass[]) AND grantee <> relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_rotations, hookonce_secret_tests FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, privilege_type FROM pg_class, aclexplode(relacl)
                  WHERE oid = 'hookonce_sinks'::regclass AND grantee NOT IN (0, relowner)
                    AND privilege_type IN ('SELECT', 'INSERT', 'UPDATE') LOOP
        EXECUTE format('GRANT %s ON hookonce_rotations, hookonce_secret_tests TO %s', given.privilege_type, given.role);
    END LOOP;
END $$;

ALTER TABLE hookonce_sinks ADD IF NOT EXISTS paused_by_restore boolean NOT NULL DEFAULT false;

INSERT INTO hookonce_versions (version, name) VALUES (54, 'operations');
