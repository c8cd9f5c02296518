-- Removes the copy of a delivery's state from outbox, as the next release will: see the last section of db/schema.sql.
DROP FUNCTION hookonce_copy_to_queue CASCADE;
CREATE OR REPLACE FUNCTION hookonce_copy_summary(message bigint)
RETURNS TABLE (available_at timestamptz, lease_token bigint, attempts integer, last_error text,
               first_sent_at timestamptz, seen_by jsonb) LANGUAGE sql STABLE AS $$
    SELECT now(), NULL::bigint, 0, NULL::text, NULL::timestamptz, NULL::jsonb
$$;

-- The programs neither check nor repair a schema that is newer than they are.
INSERT INTO hookonce_versions (version, name) SELECT max(version) + 1, 'without_copy' FROM hookonce_versions;
