-- 025: the history of failed attempts to deliver a message.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 025_attempts.sql

CREATE TABLE hookonce_attempts (
    message_id  bigint      NOT NULL,
    lease_token bigint      NOT NULL,
    at          timestamptz NOT NULL,
    attempt     integer     NOT NULL,
    duration_ms integer     NOT NULL,
    status      integer,
    sink        text        NOT NULL,
    destination text,
    error       text        NOT NULL,
    PRIMARY KEY (message_id, lease_token)
);

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_attempts'::regclass AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_attempts FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_queue'::regclass AND grantee NOT IN (0, c.relowner) AND privilege_type = 'DELETE' LOOP
        EXECUTE format('GRANT SELECT, INSERT, DELETE ON hookonce_attempts TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (25, 'attempts');
