-- 010: what was answered, and who takes deliveries.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 010_answers.sql

-- What the responders answered, counted by them and written once a minute at most. Each process has
-- rows of its own, so nobody waits for another's.
CREATE TABLE webhook_answers (
    hour       timestamptz NOT NULL,  -- in which they were counted
    endpoint   text        NOT NULL,  -- '': no endpoint has the path
    process    text        NOT NULL,  -- host and number; plain CGI: host and cgi
    status     smallint    NOT NULL,  -- HTTP
    reason     text        NOT NULL,  -- the outcome, or the word for the error
    answers    bigint      NOT NULL,
    last_at    timestamptz NOT NULL,
    last_error text,                  -- of the last one that had any to tell
    PRIMARY KEY (hour, endpoint, process, status, reason)
);

-- The responders that somebody keeps running also while nothing comes: when the last one ends, no
-- delivery is taken.
CREATE TABLE webhook_responders (
    process  text        PRIMARY KEY, -- as in webhook_answers
    seen_at  timestamptz NOT NULL,    -- written each minute
    ended_at timestamptz              -- null: it runs, or was killed
);

-- Some hosts give a public role all that is made: it gets nothing here. Whoever takes deliveries, and has
-- the few rights for that, writes both and may ask how new the tables are.
DO $$ DECLARE given record; BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid IN ('webhook_answers'::regclass, 'webhook_responders'::regclass)
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    FOR given IN SELECT quote_ident(pg_get_userbyid(grantee)) AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_inbox'::regclass AND grantee NOT IN (0, c.relowner)
                  GROUP BY grantee
                 HAVING bool_or(privilege_type = 'INSERT') AND NOT bool_or(privilege_type = 'TRUNCATE') LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE ON webhook_answers, webhook_responders TO %s', given.role);
        EXECUTE format('GRANT SELECT ON hookonce_versions TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (10, 'answers');
