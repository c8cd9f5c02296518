-- 044: what a dispatcher has learnt about a sink belongs to its URL or command.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 044_routes.sql

ALTER TABLE hookonce_sinks ADD COLUMN route integer;

INSERT INTO hookonce_versions (version, name) VALUES (44, 'routes');
