-- 053: unrelated forwards share a turn. A forward that is already queued has no keys, and is sent alone.
-- It reads the queue once, for an index that starts empty.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 053_related.sql -f 999_code.sql

-- A site that has gone back to version 50 still has these objects.
ALTER TABLE hookonce_queue ADD IF NOT EXISTS related bigint[], ADD IF NOT EXISTS shared_since timestamptz;

CREATE INDEX IF NOT EXISTS hookonce_queue_failed ON hookonce_queue (sink, first_sent_at) WHERE state = 'retrying' AND related IS NOT NULL;

INSERT INTO hookonce_versions (version, name) VALUES (53, 'related');
