-- 031: the library that confirms a sink's forwards.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 031_libraries.sql

-- The roles' privileges on the table cover the new column.
ALTER TABLE hookonce_sinks ADD library text;

INSERT INTO hookonce_versions (version, name) VALUES (31, 'libraries');
