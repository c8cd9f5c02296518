-- 021: paused endpoints.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 021_pauses.sql
--
-- Triggers hold the events of a paused endpoint, so a pause binds every route and every release. A held receipt is
-- unprocessed, and its available_at is its arrival plus 61400000 hours, after the year 9000: no worker reads it,
-- no purge removes it, and it keeps its place in the queue.

-- The triggers run only while this table has a page. Autovacuum truncates it after the last resume.
CREATE TABLE hookonce_pauses (
    endpoint  text        PRIMARY KEY,
    paused_at timestamptz NOT NULL DEFAULT now(),
    paused_by text        NOT NULL,
    note      text,
    resuming  boolean     NOT NULL DEFAULT false         -- held events are being applied; new ones queue behind them
) WITH (autovacuum_vacuum_threshold = 0, autovacuum_vacuum_scale_factor = 0, vacuum_truncate = on);

CREATE FUNCTION hookonce_hold() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    draining boolean;
    was_held boolean;
    claims   boolean;
    applies  boolean;
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    SELECT resuming INTO draining FROM hookonce_pauses WHERE endpoint = NEW.endpoint;
    IF NOT FOUND THEN
        RETURN NEW;
    END IF;
    was_held := OLD.processed_at IS NULL AND OLD.available_at >= '9000-01-01' AND isfinite(OLD.available_at);
    claims := NEW.attempts > OLD.attempts;
    applies := NEW.outcome = 'processed';
    IF NEW.available_at = 'infinity'                                    -- dead-lettered
       OR NEW.processed_at IS NOT NULL AND NEW.last_error IS NOT NULL   -- filtered out or skipped
       OR current_setting('transaction_isolation') = 'repeatable read'  -- a preview; real work is read committed
       OR draining AND TG_OP = 'UPDATE' AND (NOT was_held OR NEW.processed_at IS NULL) THEN
        RETURN NEW;
    END IF;
    -- resume takes this lock to end the pause, so it sees every held receipt.
    IF was_held IS NOT TRUE THEN
        PERFORM pg_advisory_xact_lock_shared(730947123, hashtext(TG_RELID || ':' || NEW.endpoint));
        IF NOT EXISTS (SELECT FROM hookonce_pauses WHERE endpoint = NEW.endpoint) THEN
            RETURN NEW;
        END IF;
    END IF;

    IF TG_OP = 'INSERT' THEN
        NEW.attempts := 0;
    ELSIF claims OR NEW.processed_at IS NOT NULL THEN -- the attempt does not count
        NEW.attempts := greatest(NEW.attempts - 1, 0);
        NEW.last_error := OLD.last_error;
        NEW.available_at := OLD.available_at;
    END IF;
    NEW.processed_at := NULL;
    NEW.outcome := NULL;
    IF NEW.available_at < '9000-01-01' THEN -- the elements of a list are due microseconds apart
        NEW.available_at := interval '61400000 hours'
            + CASE WHEN NEW.available_at BETWEEN NEW.received_at AND NEW.received_at + interval '1 second'
                        AND NEW.attempts = 0 AND NEW.last_error IS NULL
                   THEN NEW.available_at ELSE NEW.received_at END;
    END IF;

    -- A claim must get no row. Nor must the statement of the release of schema version 12, known only by its
    -- text: it would run the built-in handler whatever the row says.
    IF (claims OR applies AND strpos(current_query(), 'IS NULL AS in_c') > 0) IS NOT TRUE THEN
        RETURN NEW;
    ELSIF TG_OP = 'INSERT' THEN
        INSERT INTO webhook_inbox AS w SELECT NEW.*
            ON CONFLICT (provider, endpoint, event_id) DO UPDATE SET deliveries = w.deliveries + 1, last_delivery_at = now();
    ELSE
        UPDATE webhook_inbox SET attempts = NEW.attempts, available_at = NEW.available_at
         WHERE (provider, endpoint, event_id) = (OLD.provider, OLD.endpoint, OLD.event_id);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_hold BEFORE INSERT OR UPDATE OF available_at ON webhook_inbox FOR EACH ROW
    WHEN (pg_relation_size('hookonce_pauses', 'main') > 0) EXECUTE FUNCTION hookonce_hold();

-- As in 019, with the state paused.
CREATE OR REPLACE VIEW hookonce_receipts AS
SELECT received_at, provider, endpoint, event_id, event_type,
       CASE WHEN state = 'ignored' AND (SELECT bool_or(state = 'processed') FROM hookonce_forwards
                                         WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id))
            THEN 'processed' ELSE state END AS state,
       deliveries,
       greatest(attempts, (SELECT max(attempts) FROM hookonce_forwards
                            WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id)
                              AND w.processed_at IS NOT NULL)) AS attempts,
       processed_at,
       coalesce(last_error, (SELECT min(last_error) FROM hookonce_forwards
                              WHERE (provider, endpoint, event_id) = (w.provider, w.endpoint, w.event_id)
                                AND w.processed_at IS NOT NULL)) AS last_error
  FROM ( -- a WITH at the top would make PostgreSQL compute the columns above before a LIMIT
    WITH receipts AS NOT MATERIALIZED (
        SELECT received_at, provider, endpoint, event_id, event_type,
               CASE WHEN processed_at IS NOT NULL THEN coalesce(outcome, 'processed')
                    WHEN available_at = 'infinity' THEN 'resting'
                    WHEN available_at >= '9000-01-01' THEN 'paused'
                    WHEN last_error IS NOT NULL AND attempts > 0 THEN 'failing'
                    WHEN attempts > 0 THEN 'working'
                    ELSE 'waiting' END AS state,
               deliveries, attempts, processed_at, last_error
          FROM webhook_inbox
    )
    SELECT * FROM receipts
     WHERE provider || ' ' || endpoint || ' ' || event_id NOT IN (SELECT unnest(ARRAY(
             SELECT concat_ws(' ', provider, endpoint, event_id) FROM hookonce_forwards WHERE finished_at IS NULL)))
    UNION ALL
    SELECT received_at, f.provider, f.endpoint, f.event_id, event_type, CASE WHEN worse THEN w.state ELSE f.state END,
           deliveries, CASE WHEN worse THEN w.attempts ELSE f.attempts END, NULL::timestamptz,
           CASE WHEN worse THEN w.last_error ELSE f.last_error END
      FROM (SELECT DISTINCT ON (event_id, endpoint, provider) provider, endpoint, event_id, state, attempts, last_error,
                   array_position('{resting,paused,failing,working,waiting}', state) AS rank
              FROM hookonce_forwards WHERE finished_at IS NULL ORDER BY event_id, endpoint, provider, rank, id) AS f,
           LATERAL (SELECT *, array_position('{resting,paused,failing,working,waiting}', state) <= rank AS worse FROM receipts
                     WHERE (provider, endpoint, event_id) = (f.provider, f.endpoint, f.event_id) OFFSET 0) AS w
  ) AS w;

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_hold FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM (SELECT 'hookonce_pauses', relacl, relowner FROM pg_class WHERE oid = 'hookonce_pauses'::regclass
                         UNION ALL
                         SELECT 'FUNCTION hookonce_hold', proacl, proowner FROM pg_proc WHERE oid = 'hookonce_hold'::regproc)
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role,
                        CASE privilege_type WHEN 'SELECT' THEN 'SELECT' ELSE 'INSERT, UPDATE, DELETE' END AS privileges
                   FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_sinks'::regclass AND grantee NOT IN (0, c.relowner)
                    AND privilege_type IN ('SELECT', 'INSERT')
                 UNION ALL
                 SELECT grantee::regrole, 'UPDATE (paused_by, note)' FROM pg_attribute, aclexplode(attacl)
                  WHERE attrelid = 'hookonce_sinks'::regclass AND attname = 'pause_note'
                    AND privilege_type = 'UPDATE' AND grantee <> 0 LOOP
        EXECUTE format('GRANT %s ON hookonce_pauses TO %s', given.privileges, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (21, 'pauses');
