-- 055: removes the progress of rotations.
-- A site that has gone back to version 54 still has these objects, so each statement can be repeated.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 055_deliveries.sql -f 999_code.sql

DROP TABLE IF EXISTS hookonce_rotations;

DROP TABLE IF EXISTS hookonce_secret_tests;

INSERT INTO hookonce_versions (version, name) VALUES (55, 'deliveries');
