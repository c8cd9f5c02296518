-- 022: response times, and samples of rejected requests. Both are written with webhook_answers.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 022_responses.sql

-- Response times of verified deliveries: one row for each histogram bucket that is not empty.
CREATE TABLE hookonce_durations (
    hour      timestamptz NOT NULL, -- -infinity: the sums of purged rows
    endpoint  text        NOT NULL,
    process   text        NOT NULL, -- so that no responder waits for another
    test      boolean     NOT NULL,
    bucket_ms integer     NOT NULL, -- the upper bound; 2147483647: none
    responses bigint      NOT NULL,
    slow      bigint      NOT NULL, -- accepted, but close to a timeout; never test traffic
    total_ms  bigint      NOT NULL,
    max_ms    bigint      NOT NULL,
    first_at  timestamptz NOT NULL,
    last_at   timestamptz NOT NULL,
    PRIMARY KEY (hour, endpoint, process, test, bucket_ms)
);

CREATE VIEW hookonce_response_times AS
SELECT hour, endpoint, coalesce(nullif(bucket_ms, 2147483647) / 1000::float8, 'infinity') AS bucket_seconds,
       sum(responses)::bigint AS responses, sum(slow)::bigint AS slow,
       sum(total_ms) / 1000::float8 AS total_seconds, max(max_ms) / 1000::float8 AS max_seconds
  FROM hookonce_durations
 WHERE isfinite(hour)
 GROUP BY hour, endpoint, bucket_ms;

-- Untrusted input, without bodies or secrets.
CREATE TABLE hookonce_rejections (
    id           uuid        PRIMARY KEY DEFAULT gen_random_uuid(),
    received_at  timestamptz NOT NULL,
    endpoint     text        NOT NULL, -- '': no endpoint has the path
    kind         text        NOT NULL, -- authentic, signed, unsigned or test
    status       smallint    NOT NULL,
    reason       text        NOT NULL, -- as in webhook_answers
    hint         text        NOT NULL,
    address      text,
    bytes        bigint,
    skew_seconds bigint,               -- the responder's clock minus the signature's timestamp
    request      jsonb       NOT NULL, -- url and headers
    sender_hash  bigint      NOT NULL, -- of the address and X-Forwarded-For
    client_hash  bigint      NOT NULL  -- of the reason, the header names and User-Agent
);

-- Adds samples, then keeps the given number for each endpoint and kind, by the rule of rejections.c.
-- Samples are expendable: they must not fail the transaction that records the counts.
CREATE FUNCTION hookonce_keep_rejections(samples jsonb, kept bigint) RETURNS void
LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM pg_advisory_xact_lock('hookonce_rejections'::regclass::oid::integer, 0);
    INSERT INTO hookonce_rejections (received_at, endpoint, kind, status, reason, hint, address, bytes,
                                     skew_seconds, request, sender_hash, client_hash)
    SELECT least(to_timestamp((sample ->> 'at_us')::float8 / 1e6), clock_timestamp()), endpoint, kind, status,
           reason, hint, nullif(address, ''), bytes, skew_seconds, (sample ->> 'request')::jsonb,
           sender_hash, client_hash
      FROM jsonb_array_elements(samples) AS sample, jsonb_populate_record(NULL::hookonce_rejections, sample);
    WITH scored AS (
      SELECT id, endpoint, kind, received_at,
             row_number() OVER (PARTITION BY endpoint, kind, sender_hash ORDER BY received_at DESC)
             * row_number() OVER (PARTITION BY endpoint, kind, client_hash ORDER BY received_at DESC) AS redundancy
        FROM hookonce_rejections
    ), ranked AS (
      SELECT id, row_number() OVER (PARTITION BY endpoint, kind ORDER BY redundancy, received_at DESC) AS n
        FROM scored
    )
    DELETE FROM hookonce_rejections WHERE id = ANY (ARRAY(SELECT id FROM ranked WHERE n > kept));
EXCEPTION WHEN lock_not_available OR data_exception OR insufficient_privilege THEN
    NULL;
END $$;

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = ANY ('{hookonce_durations,hookonce_response_times,hookonce_rejections}'::regclass[])
                    AND grantee <> c.relowner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
    REVOKE ALL ON FUNCTION hookonce_keep_rejections FROM PUBLIC;
    FOR given IN SELECT grantee::regrole AS role FROM pg_proc AS p, aclexplode(p.proacl)
                  WHERE p.oid = 'hookonce_keep_rejections'::regproc AND grantee <> p.proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION hookonce_keep_rejections FROM %s', given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, bool_or(privilege_type = 'INSERT') AS writes,
                        bool_or(privilege_type = 'DELETE') AS purges
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'webhook_answers'::regclass AND grantee NOT IN (0, c.relowner)
                  GROUP BY grantee
                 HAVING NOT bool_or(privilege_type = 'TRUNCATE') LOOP
        EXECUTE format('GRANT SELECT ON hookonce_durations, hookonce_response_times TO %s', given.role);
        IF given.writes THEN
            EXECUTE format('GRANT INSERT, UPDATE ON hookonce_durations TO %s', given.role);
            EXECUTE format('GRANT SELECT, INSERT, DELETE ON hookonce_rejections TO %s', given.role);
            EXECUTE format('GRANT EXECUTE ON FUNCTION hookonce_keep_rejections TO %s', given.role);
        END IF;
        IF given.purges THEN
            EXECUTE format('GRANT DELETE ON hookonce_durations TO %s', given.role);
        END IF;
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (22, 'responses');
