-- 008: messages that wait for a sink, and what each sink may have seen.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 008_waiting.sql

-- What no sink takes has published_at = 'infinity', so that it holds nothing up. A dispatcher whose
-- configuration has a sink for it finds it here.
CREATE INDEX outbox_nobodys ON outbox (aggregate_type, event_type) WHERE published_at = 'infinity';

-- Which sinks may have a message that they did not take: {"crm": 0, "erp": 3600}, in seconds after
-- first_sent_at. NULL: it is not known which.
ALTER TABLE outbox ADD COLUMN seen_by jsonb;

-- Whoever dispatches with few rights writes that too.
DO $$ DECLARE role text; BEGIN
    FOR role IN SELECT DISTINCT grantee::regrole FROM pg_attribute, aclexplode(attacl)
                 WHERE attrelid = 'outbox'::regclass AND attname = 'first_sent_at'
                   AND privilege_type = 'UPDATE' AND grantee <> 0 LOOP
        EXECUTE format('GRANT UPDATE (seen_by) ON outbox TO %s', role);
    END LOOP;
END $$;

-- Tables of before version 9 keep the versions under another name.
DO $$ BEGIN
    EXECUTE format('INSERT INTO %I (version, name) VALUES (8, %L)',
                   CASE WHEN to_regclass('hookonce_versions') IS NULL THEN 'schema_migrations'
                        ELSE 'hookonce_versions' END, 'waiting');
END $$;
