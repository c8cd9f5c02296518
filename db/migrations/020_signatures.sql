-- 020: signatures that do not cover their event, so that none is accepted with a second event.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 020_signatures.sql

-- Endpoints may share a secret, so digest ends with the endpoint's name only if the body is signed.
CREATE TABLE hookonce_signatures (
    digest     bytea       PRIMARY KEY,                  -- of the signed text; not the signature itself
    events     bytea       NOT NULL,                     -- digest of what it first came with
    expires_at timestamptz NOT NULL                      -- from then on it is rejected as stale
);
CREATE INDEX hookonce_signatures_expiry ON hookonce_signatures (expires_at);

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_signatures'::regclass AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_signatures FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT DISTINCT grantee::regrole AS role, privilege_type
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_inbox'::regclass AND grantee NOT IN (0, c.relowner)
                    AND privilege_type IN ('INSERT', 'DELETE') LOOP
        EXECUTE format('GRANT SELECT, %s ON hookonce_signatures TO %s',
                       CASE given.privilege_type WHEN 'INSERT' THEN 'INSERT, UPDATE (expires_at)' ELSE 'DELETE' END,
                       given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (20, 'signatures');
