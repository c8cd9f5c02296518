-- What hookonce-cluster init creates in each cluster's database postgres.

CREATE SCHEMA IF NOT EXISTS hookonce_cluster;

-- The unfinished moves away from this cluster. move.py describes the states.
CREATE TABLE IF NOT EXISTS hookonce_cluster.moves (
    id               text PRIMARY KEY,
    site             text NOT NULL UNIQUE,
    target           text NOT NULL,
    connection_limit integer NOT NULL,
    state            text NOT NULL DEFAULT 'copying' CHECK (state IN ('copying', 'paused', 'committed', 'aborted')),
    paused_until     timestamptz
);

-- A site is on the cluster that has a database of its name. There is no other map.
CREATE OR REPLACE VIEW hookonce_cluster.sites AS
SELECT datname::text AS site, oid
  FROM pg_database
 WHERE NOT datistemplate AND datname ~ '^[A-Za-z0-9][A-Za-z0-9_.-]*$'
   AND datname !~ '^(postgres$|pgbouncer$|hookonce_move)';

-- The roles that PgBouncer admits: the sites' owners, and those that were granted CONNECT.
CREATE OR REPLACE VIEW hookonce_cluster.logins AS
SELECT DISTINCT rolname::text AS role, rolpassword AS secret
  FROM hookonce_cluster.sites
       JOIN pg_database AS d USING (oid)
       CROSS JOIN aclexplode(coalesce(datacl, acldefault('d', datdba))) AS acl
       JOIN pg_authid AS r ON r.oid = acl.grantee
 WHERE privilege_type = 'CONNECT' AND rolcanlogin AND NOT rolsuper AND rolpassword IS NOT NULL;

DO $$ BEGIN
    IF to_regrole('hookonce_router') IS NULL THEN
        CREATE ROLE hookonce_router LOGIN;
    END IF;
END $$;
GRANT USAGE ON SCHEMA hookonce_cluster TO hookonce_router;
GRANT SELECT ON hookonce_cluster.sites, hookonce_cluster.logins TO hookonce_router;
REVOKE CONNECT ON DATABASE postgres, template1 FROM PUBLIC;
GRANT CONNECT ON DATABASE postgres TO hookonce_router;
