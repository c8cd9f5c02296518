-- 017: e-mail addresses in the search index, and what erase needs.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 017_search.sql

-- Earlier releases index only hookonce_words. Their rows are ignored, their receipts are indexed again, and
-- purge then deletes the rows.
ALTER TABLE hookonce_index ADD has_addresses boolean NOT NULL DEFAULT false;
CREATE INDEX hookonce_index_until ON hookonce_index (until);

-- erase replaces an idempotency key that contains an address with its digest. A later message with that key
-- gets the digest too, and so remains a duplicate. The row lock waits for an erase in progress.
CREATE FUNCTION hookonce_erased_key() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    digest text := 'erased:' || encode(sha256(convert_to(NEW.idempotency_key, 'UTF8')), 'hex');
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    PERFORM FROM outbox WHERE idempotency_key = NEW.idempotency_key FOR KEY SHARE;
    IF EXISTS (SELECT FROM outbox WHERE idempotency_key = digest) THEN
        NEW.idempotency_key := digest;
    END IF;
    RETURN NEW;
END $$;
REVOKE ALL ON FUNCTION hookonce_erased_key() FROM PUBLIC;
CREATE TRIGGER hookonce_erased_key BEFORE INSERT ON outbox FOR EACH ROW
    WHEN (NEW.idempotency_key LIKE '%@%') EXECUTE FUNCTION hookonce_erased_key();

-- Counts the invoices and ledger entries of the id in hookonce.word, for a role that may erase but not read them.
CREATE VIEW hookonce_booked_counts AS
WITH word AS (
    SELECT lower(current_setting('hookonce.word', true))
), named AS (
    SELECT id FROM invoices WHERE (TABLE word) IN (lower(id), lower(customer_id), lower(account))
)
SELECT (SELECT count(*) FROM named) AS invoices, count(*) AS ledger_entries
  FROM ledger_entries LEFT JOIN named ON named.id = invoice_id
 WHERE named.id IS NOT NULL OR (TABLE word) IN (lower(invoice_id), lower(event_id));
REVOKE ALL ON hookonce_booked_counts FROM PUBLIC;

-- Revokes a host's default grants, then extends the privileges of existing purge roles as roles.sql does.
DO $$
DECLARE
    role regrole;
BEGIN
    FOR role IN SELECT grantee FROM pg_proc AS p, aclexplode(p.proacl)
                 WHERE p.oid = 'hookonce_erased_key()'::regprocedure AND grantee <> p.proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION hookonce_erased_key() FROM %s', role);
    END LOOP;
    FOR role IN SELECT grantee FROM pg_class AS c, aclexplode(c.relacl)
                 WHERE c.oid = 'hookonce_booked_counts'::regclass AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_booked_counts FROM %s', role);
    END LOOP;
    FOR role IN SELECT grantee FROM pg_class AS c, aclexplode(c.relacl)
                 WHERE c.oid = 'webhook_inbox'::regclass AND grantee NOT IN (0, c.relowner)
                 GROUP BY grantee
                HAVING bool_or(privilege_type = 'DELETE') AND NOT bool_or(privilege_type = 'TRUNCATE') LOOP
        EXECUTE format('GRANT UPDATE (account) ON webhook_inbox TO %1$s;
                        GRANT UPDATE (aggregate_type, aggregate_id, event_type, idempotency_key, last_error) ON outbox TO %1$s;
                        GRANT UPDATE (what) ON hookonce_history TO %1$s;
                        GRANT UPDATE (who, command, note) ON hookonce_actions TO %1$s;
                        GRANT SELECT ON hookonce_booked_counts TO %1$s', role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (17, 'search');
