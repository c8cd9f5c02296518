-- 042: the result of each destination's probe.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 042_retries.sql

-- The roles' privileges on the table cover the new columns.
ALTER TABLE hookonce_sinks ADD probed_at timestamptz, ADD probe_status smallint;

INSERT INTO hookonce_versions (version, name) VALUES (42, 'retries');
