-- 055: what is known about a route, the delivery before a replay, and two indexes on the queue. Drops the progress of rotations.
-- A site that has gone back to version 54 still has these columns and indexes, but not the trigger.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 055_deliveries.sql -f 999_code.sql

DROP TABLE IF EXISTS hookonce_rotations;

DROP TABLE IF EXISTS hookonce_secret_tests;

ALTER TABLE hookonce_sinks ADD COLUMN IF NOT EXISTS route_since timestamptz;
ALTER TABLE hookonce_attempts ADD COLUMN IF NOT EXISTS replay text;

CREATE FUNCTION hookonce_forward_reverted() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER hookonce_forward_reverted BEFORE UPDATE OF published_at, redacted ON outbox FOR EACH ROW
    WHEN (OLD.replayed_at IS NOT NULL AND OLD.published_at IS NULL AND NEW.sink IS NOT NULL AND NEW.delivered_to IS NULL
          AND (NEW.published_at IS NOT NULL OR NEW.redacted))
    EXECUTE FUNCTION hookonce_forward_reverted();

-- Forwards whose resend has already been skipped get their last delivery back. A mark that a replay has deleted stays lost.
WITH latest AS (
    SELECT DISTINCT ON (a.message_id) a.message_id, a.lease_token FROM hookonce_attempts AS a JOIN outbox AS o ON o.id = a.message_id
     WHERE a.delivered_at IS NOT NULL AND o.sink IS NOT NULL
       -- hookonce_outbox_undelivered has the skipped forwards.
       AND o.published_at IS NOT NULL AND o.skipped_at IS NOT NULL AND (o.skipped_at IS NULL) = false
     ORDER BY a.message_id, a.lease_token DESC
), delivery AS (
    DELETE FROM hookonce_attempts WHERE (message_id, lease_token) IN (TABLE latest) RETURNING *
)
UPDATE outbox AS o
   SET earlier_attempts = greatest(o.earlier_attempts + o.attempts - d.attempt, 0), attempts = d.attempt, first_sent_at = d.at,
       published_at = d.delivered_at, delivered_to = ARRAY[o.sink], replay = d.replay, response_status = d.status,
       response_ms = CASE WHEN d.status IS NOT NULL OR d.duration_ms > 0 THEN d.duration_ms END, response = nullif(d.error, ''),
       skipped_at = NULL, skipped_sinks = NULL, superseded = false, last_error = NULL,
       confirmed_at = CASE WHEN d.marked IS NOT TRUE THEN d.confirmed_at END
  FROM delivery AS d WHERE o.id = d.message_id;

ALTER TABLE hookonce_sinks ADD COLUMN IF NOT EXISTS tested_at timestamptz;

ALTER TABLE hookonce_sinks ADD COLUMN IF NOT EXISTS test_error text;

CREATE INDEX IF NOT EXISTS hookonce_queue_holding ON hookonce_queue (sink, message_id) WHERE state IN ('retrying', 'dead') AND order_key IS NOT NULL;

-- Version 54 finds no value for an order with several places, so a dispatcher must rekey what newer responders have queued there.
UPDATE hookonce_queue SET keyed_by = '' WHERE keyed_by LIKE '% %' AND order_key IS NULL AND latest IS NULL;

ALTER TABLE hookonce_sinks ADD IF NOT EXISTS succeeded_plainly boolean NOT NULL DEFAULT false;

-- The latest messages show which routes have succeeded. Any other gets one event at a time until its next success.
UPDATE hookonce_sinks SET succeeded_plainly = true
 WHERE NOT confirmed AND name IN (SELECT sink FROM (SELECT o.sink, o.delivered_to, o.confirmed_at FROM outbox AS o ORDER BY o.id DESC LIMIT 10000) AS latest
                                   WHERE delivered_to IS NOT NULL AND confirmed_at IS NULL);

ALTER TABLE hookonce_sinks ADD IF NOT EXISTS related text;

-- On a large table hookonce migrate builds the index afterwards, without blocking deliveries.
DO $$ BEGIN
    IF pg_relation_size('hookonce_queue') < 8388608 THEN
        CREATE INDEX IF NOT EXISTS hookonce_queue_keys ON hookonce_queue USING gin (coalesce(related, ARRAY[hashtextextended(sink, 0)])) WITH (fastupdate = off)
            WHERE lease_token IS NULL AND keyed_by IS NOT NULL;
    END IF;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (55, 'deliveries');
