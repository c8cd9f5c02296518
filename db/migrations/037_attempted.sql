-- 037: a list finds a few failed deliveries without reading the backlog around them.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 037_attempted.sql

CREATE INDEX IF NOT EXISTS hookonce_queue_attempted
    ON hookonce_queue ((CASE WHEN available_at = 'infinity' THEN 'resting' WHEN last_error IS NULL THEN 'working' ELSE 'failing' END))
    WHERE attempts > 0 OR last_error IS NOT NULL;

INSERT INTO hookonce_versions (version, name) VALUES (37, 'attempted');
