-- 053: unrelated forwards share a turn. It reads no row. A forward that is already queued has no keys, and is sent alone.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 053_related.sql -f 999_code.sql

-- A site that has gone back to version 50 still has the columns.
ALTER TABLE hookonce_queue ADD IF NOT EXISTS related bigint[], ADD IF NOT EXISTS shared_since timestamptz;

INSERT INTO hookonce_versions (version, name) VALUES (53, 'related');
