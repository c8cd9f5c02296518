-- 030: what the health check needs to report missed events after a filter or a binding was corrected.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 030_corrections.sql

ALTER TABLE hookonce_sinks ADD backfilled tstzrange, ADD backfilled_filter jsonb;

CREATE TABLE hookonce_former_bindings (
    provider   text        NOT NULL,
    event_type text        NOT NULL,
    removed_at timestamptz NOT NULL,
    PRIMARY KEY (provider, event_type)
);

CREATE FUNCTION hookonce_binding_removed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    EXECUTE format('INSERT INTO %I.hookonce_former_bindings SELECT provider, event_type, now() FROM %s
                    ON CONFLICT (provider, event_type) DO UPDATE SET removed_at = now()', TG_TABLE_SCHEMA,
                   CASE TG_OP WHEN 'TRUNCATE' THEN TG_RELID::regclass::text
                              ELSE '(VALUES ($1, $2)) AS removed (provider, event_type)' END)
      USING OLD.provider, OLD.event_type;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_binding_removed AFTER DELETE OR UPDATE OF provider, event_type ON webhook_handlers
    FOR EACH ROW EXECUTE FUNCTION hookonce_binding_removed();
CREATE TRIGGER hookonce_bindings_truncated BEFORE TRUNCATE ON webhook_handlers
    FOR EACH STATEMENT EXECUTE FUNCTION hookonce_binding_removed();

CREATE VIEW hookonce_filtering AS
SELECT provider, endpoint, event_id, request -> 'filters' AS filters, account,
       CASE WHEN provider = 'stripe' AND starts_with(last_error, 'not for this endpoint: ')
            THEN left(payload ->> 'context', 255) END AS context
  FROM webhook_inbox
 WHERE erased_at IS NULL AND purged_digest IS NULL;

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_binding_removed FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM (SELECT oid::regclass::text, relacl, relowner FROM pg_class
                          WHERE oid = ANY ('{hookonce_former_bindings,hookonce_filtering}'::regclass[])
                         UNION ALL
                         SELECT 'FUNCTION hookonce_binding_removed', proacl, proowner FROM pg_proc
                          WHERE oid = 'hookonce_binding_removed'::regproc)
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT DISTINCT grantee::regrole AS role FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_forwards'::regclass AND grantee NOT IN (0, c.relowner) AND privilege_type = 'SELECT' LOOP
        EXECUTE format('GRANT SELECT ON hookonce_former_bindings, hookonce_filtering TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (30, 'corrections');
