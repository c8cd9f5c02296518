-- 023: bindings that share a transaction, payloads that are written once, and indexes for health and lists.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 023_storage.sql

-- True: the function may run in one transaction with other events.
ALTER TABLE webhook_handlers ADD shared_transaction boolean NOT NULL DEFAULT false;

-- A worker updates a receipt twice, and each update copies a payload that is stored in the row. So the payload of a
-- queued receipt goes to the TOAST table. toast_tuple_target would also slow down mode sync, and has no effect on
-- rows below 2 kB. Instead, padding makes the row too long: PostgreSQL then moves the columns with the default
-- storage out of line, before it compresses those with storage MAIN. The padding shrinks to about 50 bytes.
ALTER TABLE webhook_inbox ADD padding bigint[];
ALTER TABLE webhook_inbox
    ALTER padding SET STORAGE MAIN, ALTER provider SET STORAGE MAIN, ALTER endpoint SET STORAGE MAIN,
    ALTER event_id SET STORAGE MAIN, ALTER event_type SET STORAGE MAIN, ALTER account SET STORAGE MAIN;
DO $$ BEGIN
    EXECUTE 'ALTER TABLE webhook_inbox ALTER padding SET COMPRESSION lz4';
EXCEPTION WHEN feature_not_supported OR syntax_error THEN
    NULL;
END $$;

-- A very small payload is cheaper to copy.
CREATE FUNCTION hookonce_pad() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.padding := CASE WHEN NEW.processed_at IS NULL AND pg_column_size(NEW.payload) > 512
                        THEN array_fill(0::bigint, '{256}') END;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_pad BEFORE INSERT ON webhook_inbox FOR EACH ROW
    WHEN (NEW.processed_at IS NULL) EXECUTE FUNCTION hookonce_pad();
CREATE TRIGGER hookonce_unpad BEFORE UPDATE OF processed_at ON webhook_inbox FOR EACH ROW
    WHEN (NEW.padding IS NOT NULL) EXECUTE FUNCTION hookonce_pad();

-- Revokes a host's default grants.
REVOKE ALL ON FUNCTION hookonce_pad() FROM PUBLIC;
DO $$
DECLARE
    given regrole;
BEGIN
    FOR given IN SELECT grantee FROM pg_proc AS p, aclexplode(p.proacl)
                  WHERE p.oid = 'hookonce_pad()'::regprocedure AND grantee <> p.proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION hookonce_pad() FROM %s', given);
    END LOOP;
END $$;

-- The health check reads the errors, and only a few hours of each endpoint's successes.
CREATE INDEX hookonce_answers_accepted ON webhook_answers (endpoint, hour) WHERE status < 300 AND NOT test;
CREATE INDEX hookonce_answers_errors ON webhook_answers (status, hour) WHERE status >= 400;

-- Lists ignored and skipped messages. On a large table hookonce migrate builds the index afterwards.
DO $$ BEGIN
    IF pg_relation_size('outbox') < 67108864 THEN
        CREATE INDEX IF NOT EXISTS hookonce_outbox_unsent ON outbox (id)
         WHERE published_at IS NOT NULL AND (delivered_to IS NULL OR last_error IS NOT NULL OR skipped_at IS NOT NULL);
    END IF;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (23, 'storage');
