-- 056: the results that a restore gives back to messages, and an index that also finds the first retries without ids.
-- A site that has gone back to version 55 still has the table, but not the trigger.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 056_notes.sql -f 999_code.sql

CREATE TABLE IF NOT EXISTS hookonce_notes (
    message text        NOT NULL,
    sink    text        NOT NULL,
    at      timestamptz NOT NULL,
    outcome text,
    replay  text,
    attempt jsonb       NOT NULL,
    PRIMARY KEY (message, sink)
) WITH (autovacuum_vacuum_threshold = 0, autovacuum_vacuum_scale_factor = 0, vacuum_truncate = on);

-- Whoever may finish deliveries may restore their results. Default privileges grant nothing.
DO $$
DECLARE
    operator regrole;
    holder text;
BEGIN
    FOR holder IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END FROM pg_class, aclexplode(relacl)
                   WHERE oid = 'hookonce_notes'::regclass AND grantee <> relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_notes FROM %s', holder);
    END LOOP;
    FOR operator IN SELECT grantee FROM pg_class, aclexplode(relacl)
                     WHERE oid = 'hookonce_queue'::regclass AND privilege_type = 'DELETE' AND grantee NOT IN (0, relowner) LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON hookonce_notes TO %s', operator);
    END LOOP;
END $$;

CREATE FUNCTION hookonce_apply_note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER hookonce_apply_note AFTER INSERT OR UPDATE OF sink ON hookonce_queue FOR EACH ROW
    WHEN (pg_relation_size('hookonce_notes', 'main') > 0) EXECUTE FUNCTION hookonce_apply_note();

DROP INDEX IF EXISTS hookonce_queue_failed;
CREATE INDEX hookonce_queue_failed ON hookonce_queue (sink, holds_until) WHERE state = 'retrying' AND holds_until IS NOT NULL;

INSERT INTO hookonce_versions (version, name) VALUES (56, 'notes');
