-- 034: only its row in hookonce_queue describes an unfinished delivery, and a forward has one way into the queue.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 034_queue_state.sql

-- In the order of a delivery, which would otherwise deadlock with this migration.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue, hookonce_sinks;

-- The roles' privileges on the two tables cover the new columns.
ALTER TABLE hookonce_queue ADD outage text, ADD counted_at timestamptz, ADD probes smallint, ADD recoveries smallint;
CREATE INDEX hookonce_queue_outage ON hookonce_queue (outage, (message_id - 0)) WHERE outage IS NOT NULL;
CREATE INDEX hookonce_queue_outage_due ON hookonce_queue ((outage || ''), available_at) WHERE outage || '' IS NOT NULL;
ALTER TABLE hookonce_sinks
    ADD confirmed boolean NOT NULL DEFAULT false,
    ADD failing_since timestamptz,
    ADD down text CHECK (down IN ('unavailable', 'errors'));

INSERT INTO hookonce_sinks (name, confirmed)
SELECT sink, true FROM outbox WHERE sink IS NOT NULL AND confirmed_at IS NOT NULL
 UNION SELECT sink, true FROM outbox JOIN hookonce_applied ON message = id WHERE sink IS NOT NULL
 UNION SELECT name, true FROM hookonce_sinks WHERE library IS NOT NULL
    ON CONFLICT (name) DO UPDATE SET confirmed = true;

CREATE FUNCTION hookonce_copy_summary(message bigint)
RETURNS TABLE (available_at timestamptz, lease_token bigint, attempts integer, last_error text,
               first_sent_at timestamptz, seen_by jsonb) LANGUAGE sql STABLE AS $$
    SELECT coalesce(max(available_at) FILTER (WHERE leased),
                    max(available_at) FILTER (WHERE available_at = 'infinity'),
                    min(CASE WHEN blocked THEN 'infinity' ELSE available_at END), now()),
           max(lease_token) FILTER (WHERE leased OR available_at <= now()),
           coalesce(max(CASE WHEN leased OR NOT blocked THEN attempts ELSE 0 END), 0),
           coalesce(min(last_error) FILTER (WHERE available_at = 'infinity'),
                    min(last_error) FILTER (WHERE attempts > 0), min(last_error)),
           min(first_sent_at),
           jsonb_object_agg(sink, extract(epoch FROM first_sent_at - earliest)::bigint) FILTER (WHERE first_sent_at IS NOT NULL)
      FROM (SELECT *, lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' AS leased,
                   min(first_sent_at) OVER () AS earliest
              FROM hookonce_queue WHERE message_id = message) AS deliveries
$$;
-- It runs with its caller's privileges. A host's default privileges must not keep existing roles from calling it.
GRANT EXECUTE ON FUNCTION hookonce_copy_summary(bigint) TO PUBLIC;

CREATE OR REPLACE FUNCTION hookonce_queue_summarize(ids bigint[], delivered jsonb DEFAULT NULL, routed bigint DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    was      text := current_setting('hookonce.summarizing', true);
    setting  text; -- an assignment costs less than PERFORM
    finished bigint[];
    queued   bigint[];
BEGIN
    IF coalesce(cardinality(ids), 0) = 0 THEN
        RETURN;
    END IF;
    -- The copy omits the first lease of an unordered forward, because most are delivered within milliseconds.
    SELECT array_agg(id) FILTER (WHERE is_new_lease IS NULL),
           array_agg(id) FILTER (WHERE NOT is_new_lease OR is_new_lease AND (SELECT sink IS NULL OR ordered FROM outbox WHERE id = m.id))
      INTO finished, queued
      FROM unnest(ids) AS m (id), LATERAL (
           SELECT bool_or((attempts = 1 AND first_sent_at = now() AND lease_token IS NOT NULL) IS TRUE)
             FROM hookonce_queue WHERE message_id = m.id) AS deliveries (is_new_lease);
    setting := set_config('hookonce.summarizing', 'on', true);
    IF finished IS NOT NULL THEN
        UPDATE outbox
           SET routing = coalesce(routed, routing),
               delivered_to = delivered_to || (delivered ->> id::text)::text[],
               published_at = CASE WHEN coalesce(routed, routing) = 0 THEN NULL
                                   WHEN delivered ? id::text OR delivered_to || skipped_sinks IS NOT NULL THEN now()
                                   ELSE 'infinity' END,
               skipped_at = CASE WHEN coalesce(routed, routing) <> 0 AND skipped_sinks IS NOT NULL THEN now() END,
               last_error = CASE WHEN skipped_sinks IS NOT NULL THEN 'skipped' END,
               attempts = greatest(attempts, (delivered -> 'attempts' ->> id::text)::integer, (delivered ? id::text)::integer),
               first_sent_at = coalesce(first_sent_at, (delivered -> 'first_sent_at' ->> id::text)::timestamptz,
                                        CASE WHEN delivered ? id::text THEN now() END),
               available_at = now(), lease_token = NULL, seen_by = NULL
         WHERE id = ANY (finished) AND coalesce(published_at, '-infinity') = '-infinity';
    END IF;
    IF queued IS NOT NULL THEN
        UPDATE outbox
           SET routing = coalesce(routed, routing),
               delivered_to = delivered_to || (delivered ->> id::text)::text[],
               -- The copy for the programs of 1.1.0.
               (available_at, lease_token, attempts, last_error, first_sent_at, seen_by) = (SELECT * FROM hookonce_copy_summary(id))
         WHERE id = ANY (queued) AND coalesce(published_at, '-infinity') = '-infinity';
    END IF;
    setting := set_config('hookonce.summarizing', coalesce(was, ''), true);
END $$;

CREATE OR REPLACE FUNCTION hookonce_message_changed() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    finished boolean := TG_OP <> 'UPDATE' OR NEW.published_at IS NOT NULL;
    tried record;
    keys bigint[];
    after_ids bigint[];
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'TRUNCATE' THEN
        DELETE FROM hookonce_queue;
        RETURN NULL;
    ELSIF TG_WHEN = 'BEFORE' THEN
        SELECT max(attempts) AS attempts, min(first_sent_at) AS since INTO tried
          FROM (SELECT attempts, first_sent_at FROM hookonce_queue WHERE message_id = OLD.id FOR UPDATE) AS deliveries;
        IF NEW.published_at IS NOT NULL OR NEW.redacted OR cardinality(NEW.skipped_sinks) > coalesce(cardinality(OLD.skipped_sinks), 0) THEN
            NEW.attempts := greatest(NEW.attempts, tried.attempts);
            NEW.first_sent_at := coalesce(NEW.first_sent_at, tried.since);
        END IF;
        RETURN coalesce(NEW, OLD);
    END IF;
    WITH gone AS (
      DELETE FROM hookonce_queue
       WHERE message_id = OLD.id AND (finished OR sink = ANY (NEW.delivered_to || NEW.skipped_sinks))
      RETURNING order_key, CASE WHEN follows THEN 0 ELSE message_id END AS after_id, blocked)
    SELECT array_agg(order_key), array_agg(after_id) INTO keys, after_ids FROM gone WHERE NOT blocked;
    IF keys IS NOT NULL THEN
        PERFORM hookonce_queue_advance(keys, after_ids);
    END IF;
    IF finished THEN
        RETURN NULL;
    END IF;

    IF NEW.skipped_sinks IS NOT DISTINCT FROM OLD.skipped_sinks AND NOT EXISTS (SELECT FROM hookonce_queue WHERE message_id = OLD.id)
       OR NOT coalesce(NEW.delivered_to || NEW.skipped_sinks, '{}') @> (OLD.delivered_to || OLD.skipped_sinks)
       OR NEW.replay_sinks IS DISTINCT FROM OLD.replay_sinks THEN
        UPDATE outbox SET routing = 0 WHERE id = OLD.id; -- another sink may need it
    ELSIF NEW.lease_token IS NULL OR NEW.skipped_sinks IS DISTINCT FROM OLD.skipped_sinks THEN
        PERFORM hookonce_queue_summarize(ARRAY[OLD.id]);
    END IF;
    RETURN NULL;
END $$;

CREATE FUNCTION hookonce_copy_to_queue() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    UPDATE hookonce_queue AS q
       SET attempts = CASE WHEN NEW.attempts = OLD.attempts THEN attempts ELSE NEW.attempts END,
           available_at = CASE WHEN NEW.available_at = 'infinity' AND NEW.attempts = 0 THEN available_at
                               WHEN NEW.attempts <> OLD.attempts THEN NEW.available_at
                               WHEN NEW.available_at = OLD.available_at THEN available_at
                               WHEN NEW.available_at = 'infinity' AND attempts = 0 THEN available_at
                               WHEN available_at = 'infinity' AND OLD.available_at < 'infinity' THEN available_at
                               WHEN NEW.available_at = '-infinity' THEN now() ELSE NEW.available_at END,
           lease_token = CASE WHEN NEW.lease_token IS DISTINCT FROM OLD.lease_token THEN NEW.lease_token ELSE lease_token END,
           last_error = CASE WHEN NEW.last_error IS DISTINCT FROM OLD.last_error THEN NEW.last_error ELSE last_error END,
           first_sent_at = CASE WHEN (NEW.first_sent_at, NEW.seen_by, NEW.lease_token)
                                     IS NOT DISTINCT FROM (OLD.first_sent_at, OLD.seen_by, OLD.lease_token) THEN first_sent_at
                                ELSE hookonce_seen_since(NEW.first_sent_at, NEW.seen_by, NEW.lease_token IS NOT NULL, sink) END,
           blocked = blocked AND NEW.attempts <= OLD.attempts
                     AND (arrived_at IS NOT NULL
                          OR (SELECT true FROM hookonce_queue
                               WHERE (order_key, message_id * 1) < (q.order_key, q.message_id) AND order_key >= q.order_key
                               ORDER BY order_key DESC, message_id * 1 DESC LIMIT 1) IS TRUE)
     WHERE message_id = OLD.id;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_copy_to_queue
    AFTER UPDATE OF available_at, attempts, last_error, lease_token, first_sent_at ON outbox FOR EACH ROW
    WHEN (NEW.published_at IS NULL AND OLD.published_at IS NULL AND OLD.routing IS NOT NULL
          AND current_setting('hookonce.summarizing', true) IS DISTINCT FROM 'on')
    EXECUTE FUNCTION hookonce_copy_to_queue();

CREATE OR REPLACE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
    NEW.skipped_at := NULL;
    NEW.routing := NULL;
    NEW.confirmed_at := NULL;
    IF NEW.replay_sinks IS NOT DISTINCT FROM OLD.replay_sinks THEN
        NEW.replay_sinks := NULL;
        NEW.skipped_sinks := NULL;
    END IF;
    -- The value is a time, because a counter would repeat after a restore.
    IF OLD.sink = ANY (OLD.delivered_to)
       AND (current_setting('hookonce.replaying', true) = 'on'
            OR starts_with(current_setting('hookonce.action', true), 'given back by ')) THEN -- as 1.1.0's programs say it
        NEW.payload := NEW.payload || jsonb_build_object('replay', extract(epoch FROM clock_timestamp())::text);
    END IF;
    RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION hookonce_enqueue_ordered(forward bigint, target text, key bigint, provider text, endpoint text, event_id text)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    arrival   timestamptz;
    newest    timestamptz;
    resent    boolean;
    waits     boolean;
    overtaken bigint[];
BEGIN
    SELECT (SELECT arrived_at FROM hookonce_arrivals WHERE message_id = forward),
           (SELECT arrived_at FROM hookonce_arrivals WHERE order_key = key ORDER BY arrived_at DESC LIMIT 1)
      INTO arrival, newest;
    resent := arrival IS NOT NULL;
    IF NOT resent THEN
        -- An event that was stored late says when it arrived. A spool that did not say so has left a row in the history.
        SELECT least(received_at, timestamptz 'epoch' + (request ->> 'arrived_us')::bigint * interval '1 microsecond',
                     CASE WHEN received_at < now() AND (request ? 'arrived_us') IS NOT TRUE
                          THEN (SELECT min(at) FROM hookonce_history AS h WHERE (h.endpoint, h.event_id) = (w.endpoint, w.event_id)) END)
          INTO arrival FROM webhook_inbox AS w
         WHERE (w.provider, w.endpoint, w.event_id) = ($4, $5, $6);
        -- An event that is arriving now is the newest, even if it waited for a lock or a clock was set back.
        IF arrival >= now() THEN
            arrival := greatest(arrival, newest);
        END IF;
        INSERT INTO hookonce_arrivals VALUES (forward, key, coalesce(arrival, now())) RETURNING arrived_at INTO arrival;
    END IF;

    -- The lock keeps the preceding forward in the queue, so that whoever deletes it sees this one and unblocks it.
    waits := EXISTS (SELECT FROM hookonce_queue
                      WHERE message_id = (SELECT message_id FROM hookonce_arrivals
                                           WHERE order_key = key AND (arrived_at, message_id * 1) < (arrival, forward)
                                           ORDER BY arrived_at DESC, message_id * 1 DESC LIMIT 1)
                        FOR KEY SHARE SKIP LOCKED);
    -- That one may have been skipped, while an earlier one is unsent. A claim then blocks a new forward, by its id. A
    -- resent one may have the lower id, and is blocked here; the sweep unblocks it if the earlier one has just left.
    IF resent AND NOT waits THEN
        waits := EXISTS (SELECT FROM hookonce_queue WHERE (~order_key) = (~key) AND blocked::integer = 0
                            AND (arrived_at, message_id + 0) < (arrival, forward));
    END IF;
    IF resent OR arrival < newest THEN
        -- Forwards that arrived later must wait for this one, unless they are being sent or applied.
        WITH later AS MATERIALIZED (
          SELECT message_id FROM hookonce_queue
           WHERE (~order_key) = (~key) AND blocked::integer = 0 AND (arrived_at, message_id + 0) > (arrival, forward)
             AND (lease_token IS NULL OR available_at <= now())
             AND (SELECT true FROM outbox WHERE id = message_id FOR UPDATE SKIP LOCKED)
             FOR NO KEY UPDATE SKIP LOCKED
        ), changed AS (
          UPDATE hookonce_queue SET blocked = true WHERE message_id = ANY (ARRAY(TABLE later)) RETURNING message_id
        )
        SELECT array_agg(message_id) INTO overtaken FROM changed;
    END IF;
    INSERT INTO hookonce_queue (message_id, sink, order_key, arrived_at, available_at, attempts, blocked, follows)
    VALUES (forward, target, key, arrival, now(), 0, waits, (NOT waits AND NOT resent AND arrival >= newest) IS TRUE);
    PERFORM hookonce_queue_summarize(overtaken || CASE WHEN waits THEN ARRAY[forward] END);
END $$;

CREATE FUNCTION hookonce_enqueue_forwards(forwards outbox[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM hookonce_enqueue_ordered(id, sink, hookonce_order_key(sink, aggregate_id), source_provider, source_endpoint, source_event_id)
       FROM unnest(forwards) WHERE ordered;
    INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts)
    SELECT id, sink, hookonce_order_key(sink, aggregate_id), now(), 0 FROM unnest(forwards) WHERE NOT ordered;
END $$;

CREATE OR REPLACE FUNCTION hookonce_enqueue() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    -- An assignment, because it costs less than PERFORM.
    path text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
BEGIN
    IF TG_OP = 'INSERT' THEN
        PERFORM hookonce_enqueue_forwards(ARRAY(SELECT ROW(f.*)::outbox FROM forwards AS f WHERE routing = 1));
        RETURN NULL;
    END IF;
    -- A forward that was finished before schema version 26 shows only by its arrival that it is ordered.
    NEW.ordered := NEW.ordered OR EXISTS (SELECT FROM hookonce_arrivals WHERE message_id = NEW.id);
    PERFORM hookonce_enqueue_forwards(ARRAY[NEW::outbox])
      WHERE (NEW.sink = ANY (NEW.delivered_to || NEW.skipped_sinks)) IS NOT TRUE
        AND NOT EXISTS (SELECT FROM hookonce_queue WHERE message_id = NEW.id);
    PERFORM hookonce_queue_summarize(ARRAY[NEW.id], NULL, 1);
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_enqueue_again AFTER UPDATE OF published_at, routing ON outbox FOR EACH ROW
    WHEN (NEW.published_at IS NULL AND NEW.sink IS NOT NULL AND coalesce(NEW.routing, 0) = 0)
    EXECUTE FUNCTION hookonce_enqueue();

CREATE OR REPLACE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    stack   text;
    home    text;
    forward bigint;
BEGIN
    -- The tables are in this function's schema, which may have changed since it was created. The call stack has the
    -- name that the function had when this session first called it: "PL/pgSQL function hooks.hookonce_once(...".
    GET DIAGNOSTICS stack = PG_CONTEXT;
    home := CASE WHEN stack LIKE 'PL/pgSQL function %.hookonce\_once(%' THEN substr(split_part(stack, '.hookonce_once(', 1), 19) END;
    -- The catalogue is searched only if the server's messages are translated, or if that name no longer belongs to
    -- this function: the schema was renamed, and the caller may have put a function of its own in the old place.
    IF (has_function_privilege(session_user, to_regproc(home || '.hookonce_once'), 'EXECUTE WITH GRANT OPTION')
        = (session_user = current_user)) IS NOT TRUE THEN
        SELECT pronamespace::regnamespace INTO home
          FROM (SELECT pronamespace, oid::regprocedure::text AS signature, count(*) OVER () AS installations
                  FROM pg_proc WHERE proname = 'hookonce_once' AND prosecdef
                                 AND pg_get_userbyid(proowner) = current_user) AS own
         WHERE installations = 1 OR strpos(split_part(stack, chr(10), 1), signature) > 0
         ORDER BY length(signature) DESC LIMIT 1;
    END IF;
    home := set_config('search_path', format('pg_catalog, %s, pg_temp', home), true); -- costs less than PERFORM

    -- The lock makes claims skip the forward until this transaction ends. A timeout can still be recorded.
    -- An event id may itself contain a slash, so it is taken for TENANT/ID only if no other forward matches.
    SELECT id INTO forward FROM outbox AS o
     WHERE source_event_id = ANY (ARRAY[$2, substr($2, strpos($2, '/') + 1)]) AND o.sink = $1
       AND concat(nullif(split_part(source_endpoint, '/', 2), '') || '/', source_event_id) = $2
     ORDER BY source_endpoint LIKE '%/%', published_at IS NOT NULL, id DESC LIMIT 1 FOR KEY SHARE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'no event % was forwarded to sink %', quote_nullable($2), quote_nullable($1)
            USING ERRCODE = 'HK003',
                  HINT = 'Pass the name of the sink and the Hookonce-Event-Id header; for a tenant, TENANT/ID.';
    END IF;

    -- A statement of its own sees what was committed while the first one waited for the lock. A request that has timed
    -- out may get here after its forward has lost its turn: it was blocked behind an event that arrived earlier, and is
    -- sent again later; or it has left the queue unsent, and a later event has arrived.
    INSERT INTO hookonce_applied (message)
    SELECT forward
     WHERE NOT coalesce((SELECT blocked AND first_sent_at IS NOT NULL FROM hookonce_queue WHERE message_id = forward LIMIT 1),
                        (SELECT true FROM outbox, hookonce_arrivals AS own, hookonce_arrivals AS later
                          WHERE id = forward AND skipped_at IS NOT NULL AND own.message_id = forward AND later.order_key = own.order_key
                            AND (later.arrived_at, later.message_id * 1) > (own.arrived_at, forward) LIMIT 1),
                        false)
        ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

CREATE OR REPLACE FUNCTION hookonce_supersede(anchor hookonce_applied, sink text, aggregate_id text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
#variable_conflict use_column
DECLARE
    older bigint[];
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %s, pg_temp', typnamespace::regnamespace), true)
       FROM pg_type WHERE oid = pg_typeof(anchor);
    older := ARRAY(
        SELECT id FROM outbox
         WHERE id = ANY (ARRAY(SELECT id FROM outbox
                                WHERE published_at IS NULL AND aggregate_type = 'forward:' || $2 AND aggregate_id = $3 AND sink = $2))
           AND coalesce(published_at, '-infinity') = '-infinity'
           AND (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token IS NOT NULL AND available_at > now()) IS NULL
           AND (SELECT true FROM hookonce_arrivals AS own, LATERAL (
                       SELECT FROM hookonce_arrivals AS later
                        WHERE later.order_key = own.order_key AND (later.arrived_at, later.message_id * 1) > (own.arrived_at, own.message_id)
                          AND (later.message_id + 0 < own.message_id OR (SELECT skipped_at IS NULL FROM outbox WHERE id = later.message_id))
                        ORDER BY later.arrived_at DESC, later.message_id * 1 DESC LIMIT 1) AS newer
                 WHERE own.message_id = id) IS TRUE
           FOR UPDATE SKIP LOCKED);
    IF older = '{}' THEN
        RETURN;
    END IF;
    -- A statement of its own sees the leases and the marks that were committed just before the locks were taken.
    WITH ended AS (
        UPDATE outbox
           SET (published_at, lease_token, delivered_to, skipped_at, last_error) = (
               SELECT now(), NULL::bigint, CASE WHEN applied THEN ARRAY[$2] END, CASE WHEN NOT applied THEN now() END,
                      CASE WHEN NOT applied THEN 'superseded by a newer event' END
                 FROM (SELECT (SELECT true FROM hookonce_applied WHERE message = id) IS TRUE) AS mark (applied))
         WHERE id = ANY (older)
           AND (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token IS NOT NULL AND available_at > now()) IS NULL
        RETURNING idempotency_key
    )
    UPDATE webhook_reviews SET resolved_at = now(), note = 'superseded by a newer event'
     WHERE provider = 'outbox' AND endpoint IN ('', $2) AND event_id = ANY (ARRAY(SELECT * FROM ended))
       AND resolved_at IS NULL;
END $$;

-- Only the owner may call the new functions, whatever a host grants by default.
REVOKE ALL ON FUNCTION hookonce_copy_to_queue(), hookonce_enqueue_forwards(outbox[]) FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT oid::regprocedure AS function, grantee::regrole AS role FROM pg_proc, aclexplode(proacl)
                  WHERE oid = ANY (ARRAY['hookonce_copy_to_queue()', 'hookonce_enqueue_forwards(outbox[])']::regprocedure[])
                    AND grantee <> proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s', given.function, given.role);
    END LOOP;
END $$;

-- Queues the forwards that wait for a dispatcher to route them. It still routes those with earlier attempts.
DO $$
DECLARE
    ids bigint[];
    due timestamptz[];
BEGIN
    SELECT array_agg(id), array_agg(available_at) INTO ids, due FROM outbox
     WHERE published_at IS NULL AND coalesce(routing, 0) = 0 AND sink IS NOT NULL AND attempts = 0;
    UPDATE outbox SET routing = 0 WHERE id = ANY (ids);
    -- Each keeps the time at which it became due.
    UPDATE hookonce_queue SET available_at = at
      FROM unnest(ids, due) AS waiting (id, at) WHERE message_id = id AND isfinite(at) AND at < available_at;
    PERFORM hookonce_queue_summarize(ids);
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (34, 'queue_state');
