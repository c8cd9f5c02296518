-- 027: confirmations by Hookonce-Applied, new keys for replays, and what the dispatcher remembers of failed forwards.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 027_confirmations.sql

-- Triggers write the new values in outbox, so no role needs a new privilege.
ALTER TABLE outbox ADD confirmed_at timestamptz;
ALTER TABLE hookonce_queue ADD failed_attempt integer, ADD unconfirmed_at timestamptz[];

CREATE FUNCTION hookonce_forward_confirmed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.confirmed_at := NEW.published_at;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_forward_confirmed BEFORE UPDATE OF delivered_to ON outbox FOR EACH ROW
    WHEN (strpos(current_setting('hookonce.confirmed', true), ',' || NEW.id::text || ',') > 0)
    EXECUTE FUNCTION hookonce_forward_confirmed();

CREATE OR REPLACE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
    NEW.skipped_at := NULL;
    NEW.routing := NULL;
    NEW.confirmed_at := NULL;
    IF NEW.replay_sinks IS NOT DISTINCT FROM OLD.replay_sinks THEN
        NEW.replay_sinks := NULL;
        NEW.skipped_sinks := NULL;
    END IF;
    -- Every release sets this code when it replays an event, but not when it only resends a message. The value is a
    -- time, because a counter would repeat after a restore.
    IF OLD.sink = ANY (OLD.delivered_to) AND starts_with(current_setting('hookonce.action', true), 'given back by ') THEN
        NEW.payload := NEW.payload || jsonb_build_object('replay', extract(epoch FROM clock_timestamp())::text);
    END IF;
    RETURN NEW;
END $$;

CREATE OR REPLACE VIEW hookonce_forwards AS
SELECT id, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id, sink,
       CASE WHEN published_at IS NOT NULL THEN CASE WHEN sink = ANY (delivered_to) THEN 'processed' ELSE 'ignored' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'waiting' END
            WHEN attempts > 0 OR first_lease IS NOT NULL THEN CASE WHEN last_error IS NULL THEN 'working' ELSE 'failing' END
            WHEN last_error IS NOT NULL AND available_at > now() THEN 'failing'
            ELSE 'waiting' END AS state,
       CASE WHEN first_lease IS NULL THEN attempts ELSE 1 END AS attempts, last_error, created_at,
       CASE WHEN published_at IS NULL THEN coalesce(first_lease, available_at) END AS available_at,
       published_at AS finished_at, coalesce((SELECT at FROM hookonce_applied WHERE message = id), confirmed_at) AS applied_at,
       published_at IS NULL
         AND coalesce(first_lease > now(), lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at)) AS sending,
       redacted, test
  FROM outbox,
       LATERAL (SELECT CASE WHEN published_at IS NULL AND attempts = 0
                            THEN (SELECT available_at FROM hookonce_queue
                                   WHERE message_id = id AND lease_token IS NOT NULL LIMIT 1) END) AS queued (first_lease)
 WHERE sink IS NOT NULL;

INSERT INTO hookonce_versions (version, name) VALUES (27, 'confirmations');
