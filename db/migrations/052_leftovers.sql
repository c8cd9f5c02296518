-- 052: drops the health check's exemptions, two unused columns, and a search index that has rows without terms.
-- It reads no receipt or message, and at most 8 MB of the search index. Of version 50, the responders keep working.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 052_leftovers.sql -f 999_code.sql

-- A row without terms would hide events from a search. The index must have no gaps, so it is emptied as a whole, and the
-- next search or purge builds it again. Migration 40 has deleted such rows, but an older program may have written more
-- afterwards. A large index is not read: it is emptied if the inbox is older than that migration.
DO $$
DECLARE
    is_outdated boolean;
BEGIN
    IF pg_table_size('hookonce_index') < 8388608 THEN
        is_outdated := EXISTS (SELECT FROM hookonce_index WHERE NOT has_addresses OR words[1] IS DISTINCT FROM 0);
    ELSE
        is_outdated := (SELECT min(applied_at) < max(applied_at) FROM hookonce_versions WHERE version <= 40);
    END IF;
    IF is_outdated THEN
        TRUNCATE hookonce_index;
    END IF;
END $$;

ALTER TABLE hookonce_index DROP has_addresses;

ALTER TABLE hookonce_queue DROP turn_ends_at;

DROP TABLE hookonce_exemptions;

INSERT INTO hookonce_versions (version, name) VALUES (52, 'leftovers');
