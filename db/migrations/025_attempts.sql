-- 025: the history of failed attempts to deliver a message, ids that survive a restore, and replica identities.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 025_attempts.sql

-- Takes the strongest lock on outbox first, because raising it later would deadlock with a running dispatcher.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue;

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

CREATE FUNCTION hookonce_forget_attempts() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'TRUNCATE' THEN
        DELETE FROM hookonce_attempts;
    ELSE
        DELETE FROM hookonce_attempts WHERE message_id = OLD.id;
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER hookonce_attempts_redacted AFTER UPDATE OF payload, redacted ON outbox FOR EACH ROW
    WHEN (NEW.redacted) EXECUTE FUNCTION hookonce_forget_attempts();

CREATE TRIGGER hookonce_attempts_deleted AFTER DELETE ON outbox FOR EACH ROW
    EXECUTE FUNCTION hookonce_forget_attempts();

CREATE TRIGGER hookonce_attempts_truncated AFTER TRUNCATE ON outbox EXECUTE FUNCTION hookonce_forget_attempts();

CREATE FUNCTION hookonce_identity(relation regclass) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    server   text;
    timeline text;
BEGIN
    -- A host may deny or lack these functions, and a standby has no WAL position of its own.
    BEGIN
        server := (pg_control_system()).system_identifier;
        timeline := left(pg_walfile_name(pg_current_wal_insert_lsn()), 8);
    EXCEPTION WHEN OTHERS THEN
        NULL;
    END;
    RETURN concat_ws('/', server, timeline, relation::oid);
END $$;

CREATE TABLE hookonce_origin (
    only_row boolean NOT NULL DEFAULT true,
    known_as text    NOT NULL DEFAULT hookonce_identity('outbox'),
    PRIMARY KEY (only_row),
    CHECK (only_row)
);

INSERT INTO hookonce_origin DEFAULT VALUES;

CREATE FUNCTION hookonce_advance_sequences() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    ids    regclass := pg_get_serial_sequence(format('%I.outbox', TG_TABLE_SCHEMA), 'id');
    tokens regclass := format('%I.outbox_lease_tokens', TG_TABLE_SCHEMA);
    clock  bigint   := extract(epoch FROM clock_timestamp()) * 1000000;
BEGIN
    PERFORM setval(ids, clock) WHERE coalesce(pg_sequence_last_value(ids), 0) < clock;
    -- An unused sequence of tokens stays unused: it tells the health check that no dispatcher has run.
    PERFORM setval(tokens, clock, last IS NOT NULL) FROM pg_sequence_last_value(tokens) AS last
      WHERE coalesce(last, 0) < clock;
    RETURN NULL;
END $$;

CREATE TRIGGER hookonce_advance_sequences AFTER UPDATE ON hookonce_origin FOR EACH ROW
    EXECUTE FUNCTION hookonce_advance_sequences();

-- A table without a primary key rejects every UPDATE and DELETE once a publication includes it.
ALTER TABLE hookonce_history REPLICA IDENTITY FULL;
ALTER TABLE hookonce_index REPLICA IDENTITY FULL;

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid IN ('hookonce_attempts'::regclass, 'hookonce_origin'::regclass) AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    REVOKE ALL ON FUNCTION hookonce_forget_attempts, hookonce_advance_sequences FROM PUBLIC;
    FOR given IN SELECT p.oid::regprocedure AS function, grantee::regrole AS role FROM pg_proc AS p, aclexplode(p.proacl)
                  WHERE p.oid IN ('hookonce_forget_attempts'::regproc, 'hookonce_advance_sequences'::regproc)
                    AND grantee <> p.proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', given.function, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_queue'::regclass AND grantee NOT IN (0, c.relowner) AND privilege_type = 'DELETE' LOOP
        EXECUTE format('GRANT SELECT, INSERT, DELETE ON hookonce_attempts TO %s', given.role);
        EXECUTE format('GRANT SELECT, UPDATE ON hookonce_origin TO %s', given.role);
        EXECUTE format('GRANT EXECUTE ON FUNCTION hookonce_identity TO %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_history'::regclass AND grantee NOT IN (0, c.relowner) AND privilege_type = 'DELETE' LOOP
        EXECUTE format('GRANT SELECT, UPDATE (destination, error), DELETE ON hookonce_attempts TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (25, 'attempts');
