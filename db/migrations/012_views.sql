-- 012: views for Grafana and others, which stay as they are whatever becomes of the tables.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 012_views.sql

-- They run with the owner's rights and have no payload, so a role for monitoring needs them alone.
CREATE VIEW hookonce_receipts AS
SELECT received_at, provider, endpoint, event_id, event_type,
       CASE WHEN processed_at IS NOT NULL THEN coalesce(outcome, 'processed')
            WHEN available_at = 'infinity' THEN 'resting'
            WHEN last_error IS NOT NULL AND attempts > 0 THEN 'failing'
            WHEN attempts > 0 THEN 'working'
            ELSE 'waiting' END AS state,
       deliveries, attempts, processed_at, last_error
  FROM webhook_inbox;

-- What was answered, by hour.
CREATE VIEW hookonce_deliveries AS
SELECT hour, endpoint, status, reason, sum(answers)::bigint AS deliveries, max(last_at) AS last_at
  FROM webhook_answers
 WHERE isfinite(hour)
 GROUP BY hour, endpoint, status, reason;

-- published_at is infinity where no sink takes a message.
CREATE VIEW hookonce_messages AS
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN published_at IS NOT NULL THEN CASE WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'behind' END
            WHEN lease_token IS NOT NULL AND available_at > now() THEN 'sending'
            WHEN attempts = 0 AND last_error IS NULL THEN 'waiting'
            ELSE 'failing' END AS state,
       attempts, published_at, delivered_to, last_error
  FROM outbox;

CREATE VIEW hookonce_reviews AS
SELECT created_at, resolved_at, provider, endpoint, event_id, reason
  FROM webhook_reviews;

-- Nobody but the owner has any right on them, whatever a host gives by itself; who only reads the
-- counted answers is there to monitor. Who deletes these now adds them up before.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid IN ('hookonce_receipts'::regclass, 'hookonce_deliveries'::regclass,
                                  'hookonce_messages'::regclass, 'hookonce_reviews'::regclass)
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, bool_or(privilege_type = 'DELETE') AS purges
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_answers'::regclass AND grantee NOT IN (0, c.relowner)
                  GROUP BY grantee
                 HAVING NOT bool_or(privilege_type IN ('INSERT', 'TRUNCATE')) LOOP
        IF given.purges THEN
            EXECUTE format('GRANT INSERT, UPDATE ON webhook_answers TO %s', given.role);
        ELSE
            EXECUTE format('GRANT SELECT ON hookonce_receipts, hookonce_deliveries, hookonce_messages,
                                            hookonce_reviews TO %s', given.role);
        END IF;
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (12, 'views');
