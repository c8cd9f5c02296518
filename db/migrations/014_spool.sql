-- 014: the depth of each host's spool, the arrival of spooled events, and the start of an outage.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 014_spool.sql

-- A spool has a row of its own: process is HOST:DIRECTORY, ended_at is the time of the report, and
-- seen_at is -infinity, so that no release counts it as a responder.
ALTER TABLE webhook_responders
    ADD spool_files     bigint,                          -- waiting for replay; null: the row is a process
    ADD spool_bytes     bigint,
    ADD spool_oldest_at timestamptz,
    ADD spool_failing   bigint,                          -- in retry/; part of spool_files
    ADD spool_bad       bigint;                          -- in bad/

ALTER TABLE webhook_answers ADD first_at timestamptz;    -- null: counted by an earlier release

-- As in 011, but a note of the arrival, which precedes the receipt, does not hide the first error.
CREATE OR REPLACE FUNCTION hookonce_remember() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    insertion text := format('INSERT INTO %I.hookonce_history VALUES ($1, $2, $3, $4, $5, $6)', TG_TABLE_SCHEMA);
    deed      text := nullif(current_setting('hookonce.action', true), '');
BEGIN
    IF deed IS NOT NULL THEN
        EXECUTE insertion USING NEW.provider, NEW.endpoint, NEW.event_id, now(), NULL::integer, deed;
        RETURN NULL;
    END IF;
    IF OLD.last_error IS NOT NULL AND OLD.attempts = 2 THEN -- that of the delivery itself
        EXECUTE format('INSERT INTO %1$I.hookonce_history SELECT $1, $2, $3, $4, 1, $5 WHERE NOT EXISTS
                        (SELECT FROM %1$I.hookonce_history WHERE (provider, endpoint, event_id) = ($1, $2, $3) AND at >= $4)',
                       TG_TABLE_SCHEMA)
          USING OLD.provider, OLD.endpoint, OLD.event_id, OLD.received_at, OLD.last_error;
    END IF;
    EXECUTE insertion USING NEW.provider, NEW.endpoint, NEW.event_id, now(), NEW.attempts, NEW.last_error;
    RETURN NULL;
END $$;

-- Roles that store receipts may note their arrival, as in roles.sql.
DO $$
DECLARE
    role regrole;
BEGIN
    FOR role IN SELECT grantee FROM pg_class AS c, aclexplode(c.relacl)
                 WHERE c.oid = 'webhook_inbox'::regclass AND grantee NOT IN (0, c.relowner)
                 GROUP BY grantee
                HAVING bool_or(privilege_type = 'INSERT') AND NOT bool_or(privilege_type = 'TRUNCATE') LOOP
        EXECUTE format('GRANT INSERT, SELECT (endpoint, event_id, at) ON hookonce_history TO %s', role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (14, 'spool');
