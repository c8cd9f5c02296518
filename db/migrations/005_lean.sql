-- 005: what a delivery costs the database.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 005_lean.sql

-- Writes a review from within an effect. A function that is called when there is something to say
-- costs nothing otherwise, as one more INSERT in the statement would.
CREATE FUNCTION webhook_review(provider text, endpoint text, event_id text, reason text, detail jsonb)
RETURNS boolean LANGUAGE sql AS $$
    INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
    VALUES (provider, endpoint, event_id, reason, detail)
    ON CONFLICT DO NOTHING;
    SELECT true
$$;

-- Compressing payloads with lz4 takes a fifth of the time, and a little more room. Rows that are
-- there stay as they are. PostgreSQL may have been built without it, and 13 does not know the words.
DO $$ BEGIN
    EXECUTE 'ALTER TABLE webhook_inbox ALTER payload SET COMPRESSION lz4';
EXCEPTION WHEN feature_not_supported OR syntax_error THEN
    NULL;
END $$;

-- Only hookonce's own statements write it, and a check is compiled anew for each of them.
ALTER TABLE webhook_inbox DROP CONSTRAINT webhook_inbox_outcome_check;

-- A purge goes through the table block by block, and asks no index.
DROP INDEX webhook_inbox_processed;

INSERT INTO hookonce_versions (version, name) VALUES (5, 'lean');
