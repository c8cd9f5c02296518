-- 050: the health check now warns about events that an endpoint leaves out without having declared so. This records the
-- endpoints for which that is only a notice, so that the upgrade fails no check.
-- It reads a bounded sample of the inbox and the outbox. The programs of version 49 keep working.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 050_exemptions.sql

CREATE TABLE hookonce_exemptions (
    section text        NOT NULL,
    key     text        NOT NULL,
    until   timestamptz NOT NULL,
    PRIMARY KEY (section, key)
);

-- 1. The sections that have receipts. A loose index scan takes one look-up for each endpoint.
WITH RECURSIVE endpoints (provider, endpoint) AS (
  (SELECT provider, endpoint FROM webhook_inbox ORDER BY 1, 2 LIMIT 1)
   UNION ALL
  SELECT next.* FROM endpoints AS e, LATERAL (
         SELECT provider, endpoint FROM webhook_inbox
          WHERE (provider, endpoint) > (e.provider, e.endpoint) ORDER BY 1, 2 LIMIT 1) AS next

-- 2. A sample of their events. is_checked marks those that the health check of version 49 reads.
), sample AS MATERIALIZED (
  (SELECT provider, endpoint, event_id, event_type, outcome, last_error, test, account, purged_digest,
          received_at > now() - interval '30 days' AS is_checked
     FROM webhook_inbox ORDER BY received_at DESC LIMIT 5000)
   UNION ALL
  (SELECT provider, endpoint, event_id, event_type, outcome, last_error, test, account, purged_digest, true
     FROM webhook_inbox ORDER BY received_at LIMIT 1000)
   UNION ALL
  SELECT own.* FROM endpoints AS e, LATERAL (
         SELECT provider, endpoint, event_id, event_type, outcome, last_error, test, account, purged_digest, false
           FROM webhook_inbox WHERE (provider, endpoint) = (e.provider, e.endpoint) ORDER BY event_id
          LIMIT CASE WHEN strpos(e.endpoint, '/') = 0 THEN 300 ELSE 1 END) AS own

-- 3. What each section has done with its real events. An unprocessed event has a handler, or may get one. Version 49
--    also trusts a binding that has handled only a test event, because it may be waiting for a rare type.
), sections AS (
  SELECT split_part(endpoint, '/', 1) AS section,
         bool_or(is_real AND outcome IS DISTINCT FROM 'ignored'
                 OR test AND outcome = 'processed' AND has_bindings) IS TRUE AS has_handled,
         bool_or(is_real AND (last_error = 'not for this endpoint: account'
                              OR last_error = 'not for this endpoint: livemode' AND account IS NOT NULL))
           AS has_excluded,
         bool_or(is_real AND (provider, event_type, outcome) = ('stripe', 'checkout.session.completed', 'ignored')
                 AND last_error IS NULL AND purged_digest IS NULL AND is_checked AND NOT has_bindings) AS misses_orders,
         max((SELECT max(created_at) FROM outbox
               WHERE (source_provider, source_endpoint, source_event_id) = (provider, endpoint, event_id)
                 AND sink IS NOT NULL AND is_real)) AS forwarded_at
    FROM sample, LATERAL (
         SELECT NOT test AND event_type <> 'hookonce.selftest', provider IN (SELECT provider FROM webhook_handlers)
         ) AS kind (is_real, has_bindings)
   GROUP BY 1

-- 4. migrate applies all missing migrations in one transaction, so version 49 is later than the first only in an inbox
--    that is older than release 1.7.0.
), inbox AS (
  SELECT min(applied_at) AS created_at, min(applied_at) FILTER (WHERE version = 49) AS upgraded_at
    FROM hookonce_versions
)
-- 5. A section that has forwarded is exempt only for the past. What version 49 warns about stays a warning: a forward
--    that was lost, and checkouts that reach nothing while only the ledger handles events.
INSERT INTO hookonce_exemptions (section, key, until)
SELECT section, 'forward',
       CASE WHEN forwarded_at IS NULL THEN 'infinity'
            WHEN has_handled OR forwarded_at < upgraded_at THEN now()
            ELSE forwarded_at END
  FROM sections, inbox
 WHERE created_at < upgraded_at OR has_handled AND (misses_orders AND forwarded_at IS NULL) IS NOT TRUE
 UNION ALL
SELECT section, 'account', 'infinity' FROM sections WHERE has_excluded;

-- The roles that may run the health check or the dispatcher get what these need. Default privileges grant nothing.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class, aclexplode(relacl)
                  WHERE oid = 'hookonce_exemptions'::regclass AND grantee <> relowner LOOP
        EXECUTE format('REVOKE ALL ON hookonce_exemptions FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, privilege_type FROM pg_class, aclexplode(relacl)
                  WHERE oid = 'hookonce_sinks'::regclass AND grantee NOT IN (0, relowner)
                    AND privilege_type IN ('SELECT', 'UPDATE') LOOP
        EXECUTE format('GRANT %s ON hookonce_exemptions TO %s', given.privilege_type, given.role);
    END LOOP;
END $$;

-- Only the programs of version 48 and earlier read this index. On a large table, its lock could wait for a long vacuum, so
-- there migrate drops it concurrently, afterwards.
DO $$ BEGIN
    IF pg_relation_size('outbox') < 8388608 THEN
        DROP INDEX IF EXISTS hookonce_outbox_unsent;
    END IF;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (50, 'exemptions');
