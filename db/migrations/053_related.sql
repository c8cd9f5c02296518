-- 053: unrelated forwards share a turn. A forward that is already queued has no keys, and is sent alone.
-- It reads no table but the queue, for its new indexes.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 053_related.sql -f 999_code.sql

-- A site that has gone back to version 50 still has these objects.
ALTER TABLE hookonce_queue ADD IF NOT EXISTS related bigint[], ADD IF NOT EXISTS shared_since timestamptz,
    ADD IF NOT EXISTS holds_until timestamptz;

CREATE INDEX IF NOT EXISTS hookonce_queue_failed ON hookonce_queue (sink, holds_until) WHERE state = 'retrying' AND related IS NOT NULL;

-- The order under which a queued delivery got its key is not known, so a dispatcher examines each one once.
ALTER TABLE hookonce_queue ADD IF NOT EXISTS keyed_by text DEFAULT 'unknown', ADD IF NOT EXISTS moved_to timestamptz;

ALTER TABLE hookonce_queue ALTER keyed_by DROP DEFAULT;

ALTER TABLE hookonce_sinks ADD IF NOT EXISTS keyed_by text, ADD IF NOT EXISTS keyed_at timestamptz;

CREATE INDEX IF NOT EXISTS hookonce_queue_keyed ON hookonce_queue (sink, keyed_by)
    WHERE keyed_by IS NOT NULL AND (state <> 'dead' OR order_key IS NOT NULL);

CREATE INDEX IF NOT EXISTS hookonce_queue_moved ON hookonce_queue (sink, moved_to) WHERE moved_to IS NOT NULL AND state = 'pending';

INSERT INTO hookonce_versions (version, name) VALUES (53, 'related');
