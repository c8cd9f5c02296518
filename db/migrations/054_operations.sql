-- 054: what an operator's jobs need to remember.
-- A site that has gone back to version 50 still has these objects, so each statement can be repeated.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 054_operations.sql -f 999_code.sql

INSERT INTO hookonce_versions (version, name) VALUES (54, 'operations');
