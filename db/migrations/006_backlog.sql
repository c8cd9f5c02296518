-- 006: an outbox with a long backlog.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 006_backlog.sql

-- Statistics that are older than a backlog say that hardly any message waits, and then this index
-- looks like the quickest way to all of them. Its condition, which is always true, keeps it for the
-- statements that name it.
DROP INDEX outbox_unpublished;
CREATE INDEX outbox_unpublished ON outbox (available_at) WHERE published_at IS NULL AND attempts >= 0;

-- What failed is in nobody's hand while it waits. (Whoever works one of these now may send it again.)
UPDATE outbox SET lease_token = NULL WHERE published_at IS NULL AND last_error IS NOT NULL;

INSERT INTO hookonce_versions (version, name) VALUES (6, 'backlog');
