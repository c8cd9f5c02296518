-- 032: drops what served only programs older than 1.1.0.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 032_retired.sql

-- The order of a delivery's and a claim's locks.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue;

-- These kept a dispatcher of schema version 12 from claiming forwards.
DROP TRIGGER hookonce_claim_rejected ON outbox;
DROP TRIGGER hookonce_claims_rejected ON outbox;
DROP FUNCTION hookonce_claim_rejected();

-- No longer recognizes the receiving statement of schema version 12 by its text.
CREATE OR REPLACE FUNCTION hookonce_hold() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    draining boolean;
    was_held boolean;
    claims   boolean;
    section  text := split_part(NEW.endpoint, '/', 1);
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    SELECT bool_and(resuming) INTO draining FROM hookonce_pauses WHERE endpoint IN (NEW.endpoint, section);
    IF draining IS NULL THEN
        RETURN NEW;
    END IF;
    was_held := OLD.processed_at IS NULL AND OLD.available_at >= '9000-01-01' AND isfinite(OLD.available_at);
    claims := NEW.attempts > OLD.attempts;
    IF NEW.available_at = 'infinity'                                    -- dead-lettered
       OR NEW.processed_at IS NOT NULL AND NEW.last_error IS NOT NULL   -- filtered out or skipped
       OR current_setting('transaction_isolation') = 'repeatable read'  -- a preview; real work is read committed
       OR draining AND TG_OP = 'UPDATE' AND (NOT was_held OR NEW.processed_at IS NULL) THEN
        RETURN NEW;
    END IF;
    -- resume takes this lock to end the pause, so it sees every held receipt.
    IF was_held IS NOT TRUE THEN
        PERFORM pg_advisory_xact_lock_shared(730947123, hashtext(TG_RELID || ':' || section));
        IF NOT EXISTS (SELECT FROM hookonce_pauses WHERE endpoint IN (NEW.endpoint, section)) THEN
            RETURN NEW;
        END IF;
    END IF;

    IF TG_OP = 'INSERT' THEN
        NEW.attempts := 0;
    ELSIF claims OR NEW.processed_at IS NOT NULL THEN -- the attempt does not count
        NEW.attempts := greatest(NEW.attempts - 1, 0);
        NEW.last_error := OLD.last_error;
        NEW.available_at := OLD.available_at;
    END IF;
    NEW.processed_at := NULL;
    NEW.outcome := NULL;
    IF NEW.available_at < '9000-01-01' THEN -- the elements of a list are due microseconds apart
        NEW.available_at := interval '61400000 hours'
            + CASE WHEN NEW.available_at BETWEEN NEW.received_at AND NEW.received_at + interval '1 second'
                        AND NEW.attempts = 0 AND NEW.last_error IS NULL
                   THEN NEW.available_at ELSE NEW.received_at END;
    END IF;

    IF claims IS NOT TRUE THEN
        RETURN NEW;
    END IF;
    -- A claim must get no row.
    UPDATE webhook_inbox SET attempts = NEW.attempts, available_at = NEW.available_at
     WHERE (provider, endpoint, event_id) = (OLD.provider, OLD.endpoint, OLD.event_id);
    RETURN NULL;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (32, 'retired');
