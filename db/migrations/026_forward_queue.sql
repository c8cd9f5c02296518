-- 026: forwards are queued with their receipt, and ordered by arrival; the rates of sinks.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 026_forward_queue.sql

-- Waits for the deliveries that are running the previous hookonce_forward, and keeps out new ones.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue;

ALTER TABLE outbox ADD ordered boolean NOT NULL DEFAULT false;
ALTER TABLE hookonce_queue ADD arrived_at timestamptz;
CREATE INDEX hookonce_queue_arrival ON hookonce_queue ((order_key # 1), arrived_at, (message_id * 1))
    WHERE blocked AND arrived_at IS NOT NULL;

CREATE TABLE hookonce_arrivals (
    message_id bigint      PRIMARY KEY,
    order_key  bigint      NOT NULL,
    arrived_at timestamptz NOT NULL
);
CREATE INDEX hookonce_arrivals_order ON hookonce_arrivals (order_key, arrived_at, (message_id * 1));

CREATE TABLE hookonce_rates (
    sink    text        PRIMARY KEY,
    next_at timestamptz NOT NULL
);

CREATE FUNCTION hookonce_order_key(sink text, aggregate_id text) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT hashtextextended(sink, hashtextextended(aggregate_id, hashtextextended('forward:' || sink, 0)))
$$;

-- Existing ordered forwards keep their order. To keep the migration short, finished ones are read only among the
-- latest 50,000 messages. An unordered forward is known by its aggregate, which is its own event.
INSERT INTO hookonce_arrivals
SELECT id, hookonce_order_key(sink, aggregate_id), max(created_at) OVER (PARTITION BY sink, aggregate_id ORDER BY id)
  FROM outbox
 WHERE id IN (SELECT id FROM outbox WHERE published_at IS NULL UNION (SELECT id FROM outbox ORDER BY id DESC LIMIT 50000))
   AND sink IS NOT NULL AND aggregate_id <> ''
   AND aggregate_id <> concat(nullif(split_part(source_endpoint, '/', 2), '') || '/', 'event:', source_event_id);
ANALYZE hookonce_arrivals;
UPDATE hookonce_queue AS q SET arrived_at = a.arrived_at FROM hookonce_arrivals AS a WHERE a.message_id = q.message_id;
-- Those that no dispatcher has routed yet are queued here, because new forwards would overtake them.
WITH unsent AS (
  UPDATE outbox
     SET ordered = true,
         routing = coalesce(routing, CASE WHEN num_nonnulls(delivered_to, replay_sinks, skipped_sinks) = 0 THEN 1 END)
    FROM hookonce_arrivals WHERE message_id = id AND published_at IS NULL
  RETURNING id, sink, routing, attempts, last_error, order_key, arrived_at
)
INSERT INTO hookonce_queue (message_id, sink, order_key, arrived_at, available_at, attempts, last_error, follows)
SELECT id, sink, order_key, arrived_at, now(), attempts, last_error, true FROM unsent WHERE routing = 1
    ON CONFLICT DO NOTHING;

CREATE FUNCTION hookonce_enqueue() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    -- Assignments, because they cost less than PERFORM.
    path text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    kind text := current_setting('hookonce.forwarding');
BEGIN
    IF kind = 'ordered' THEN
        PERFORM hookonce_enqueue_ordered(id, sink, hookonce_order_key(sink, aggregate_id),
                                         source_provider, source_endpoint, source_event_id)
           FROM (SELECT * FROM forwards WHERE ordered ORDER BY id) AS in_order;
    END IF;
    INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts)
    SELECT id, sink, hookonce_order_key(sink, aggregate_id), now(), 0 FROM forwards WHERE routing = 1 AND NOT ordered;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_enqueue AFTER INSERT ON outbox REFERENCING NEW TABLE AS forwards
    WHEN (current_setting('hookonce.forwarding', true) <> '') EXECUTE FUNCTION hookonce_enqueue();

CREATE FUNCTION hookonce_enqueue_ordered(forward bigint, target text, key bigint, provider text, endpoint text, event_id text)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    newest    timestamptz;
    arrival   timestamptz;
    waits     boolean;
    overtaken bigint[];
BEGIN
    SELECT arrived_at INTO newest FROM hookonce_arrivals WHERE order_key = key ORDER BY arrived_at DESC LIMIT 1;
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

    -- The lock keeps the preceding forward in the queue, so that whoever deletes it sees this one and unblocks it.
    waits := EXISTS (SELECT FROM hookonce_queue
                      WHERE message_id = (SELECT message_id FROM hookonce_arrivals WHERE order_key = key AND arrived_at <= arrival
                                           ORDER BY arrived_at DESC, message_id * 1 DESC LIMIT 1)
                        FOR KEY SHARE SKIP LOCKED);
    IF arrival < newest THEN
        -- Forwards that arrived later must wait for this one, unless they are being sent or applied.
        WITH later AS MATERIALIZED (
          SELECT message_id FROM hookonce_queue
           WHERE (~order_key) = (~key) AND blocked::integer = 0 AND arrived_at > arrival
             AND (lease_token IS NULL OR available_at <= now())
             AND (SELECT true FROM outbox WHERE id = message_id FOR UPDATE SKIP LOCKED)
             FOR NO KEY UPDATE SKIP LOCKED
        ), changed AS (
          UPDATE hookonce_queue SET blocked = true WHERE message_id = ANY (ARRAY(TABLE later)) RETURNING message_id
        )
        SELECT array_agg(message_id) INTO overtaken FROM changed;
    END IF;
    INSERT INTO hookonce_arrivals VALUES (forward, key, arrival);
    INSERT INTO hookonce_queue (message_id, sink, order_key, arrived_at, available_at, attempts, blocked, follows)
    VALUES (forward, target, key, arrival, now(), 0, waits, (NOT waits AND arrival >= newest) IS TRUE);
    PERFORM hookonce_queue_summarize(overtaken || CASE WHEN waits THEN ARRAY[forward] END);
END $$;

CREATE FUNCTION hookonce_forget_arrival() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'DELETE' THEN
        DELETE FROM hookonce_arrivals WHERE message_id = OLD.id;
    ELSE
        DELETE FROM hookonce_arrivals;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_forget_arrival AFTER DELETE ON outbox FOR EACH ROW
    WHEN (OLD.sink IS NOT NULL) EXECUTE FUNCTION hookonce_forget_arrival();
CREATE TRIGGER hookonce_forget_arrivals AFTER TRUNCATE ON outbox EXECUTE FUNCTION hookonce_forget_arrival();

CREATE OR REPLACE FUNCTION hookonce_forward(provider text, endpoint text, event_ids text[], sinks jsonb) RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    rule       jsonb;
    target     text;
    matching   record; -- arrays with an element for each event that passes the filters
    key_suffix text;
    setting    text;   -- an assignment costs less than PERFORM
    tenant     text := coalesce(nullif(split_part($2, '/', 2), '') || '/', '');
BEGIN
    FOR n IN 0..jsonb_array_length(sinks) - 1 LOOP
        rule := sinks -> n;
        target := rule ->> 'sink';
        SELECT array_agg(event) AS events, array_agg(event_type) AS types, array_agg(test) AS tests,
               array_agg(tenant || CASE WHEN ordered_by IS NULL THEN 'event:' || event
                                        WHEN octet_length(ordered_by) <= 255 THEN ordered_by
                                        ELSE encode(sha256(convert_to(ordered_by, 'UTF8')), 'hex') END) AS aggregates,
               array_agg(ordered_by IS NOT NULL) AS ordered, count(ordered_by) > 0 AS any_ordered
          INTO matching
          FROM unnest(event_ids) AS event, LATERAL (
               SELECT event_type, test, hookonce_place(rule ->> 'order', payload, request) AS ordered_by
                 FROM webhook_inbox
                WHERE (provider, endpoint, event_id) = ($1, $2, event) AND event_type <> 'hookonce.selftest'
                  AND coalesce(last_error, '') NOT IN ('not for this endpoint: livemode', 'not for this endpoint: account')
                  AND (raw_body IS NOT NULL OR payload <> '{}')
                  AND (NOT rule ? 'types' OR hookonce_matches(lower(event_type), lower(rule ->> 'types')::jsonb))
                  AND (NOT rule ? 'when' OR NOT EXISTS (SELECT FROM jsonb_each(rule -> 'when')
                                                         WHERE NOT hookonce_matches(hookonce_place(key, payload, request), value)))
               OFFSET 0) AS receipt;
        CONTINUE WHEN matching.events IS NULL;
        IF rule ? 'preview' THEN
            RETURN QUERY SELECT unnest(matching.events);
            CONTINUE;
        END IF;
        -- The forwards of an aggregate are written one transaction at a time. Several events lock the whole sink: a
        -- lock for each could deadlock, or fill the lock table.
        IF matching.any_ordered AND cardinality(event_ids) > 1 THEN
            PERFORM pg_advisory_xact_lock(730947121, hashtext(current_schema || ':' || target));
        ELSIF matching.any_ordered THEN
            PERFORM pg_advisory_xact_lock_shared(730947121, hashtext(current_schema || ':' || target)),
                    pg_advisory_xact_lock(730947122, hashtext(current_schema || ':' || target || ':' || matching.aggregates[1]));
        END IF;

        -- The setting makes the trigger hookonce_enqueue add the forwards to the sink's queue. A responder may read
        -- only the key of a message, so the event id is cut out of that.
        setting := set_config('hookonce.forwarding', CASE WHEN matching.any_ordered THEN 'ordered' ELSE 'unordered' END, true);
        key_suffix := concat_ws(':', '', $1, $2, 'to', target);
        RETURN QUERY
        INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key,
                            source_provider, source_endpoint, source_event_id, test, ordered, routing)
        SELECT target, 'forward:' || target, aggregate, type, jsonb_build_object('event_id', event),
               'webhook:' || event || key_suffix, $1, $2, event, test, ordered, 1
          FROM unnest(matching.events, matching.types, matching.tests, matching.aggregates, matching.ordered)
               AS m (event, type, test, aggregate, ordered)
            ON CONFLICT (idempotency_key) DO NOTHING
        RETURNING left(substr(idempotency_key, length('webhook:') + 1), -length(key_suffix));
        setting := set_config('hookonce.forwarding', '', true);

        IF FOUND AND rule @> '{"latest": true}' THEN
            PERFORM hookonce_supersede(NULL, target, aggregate) FROM unnest(matching.aggregates) AS aggregate GROUP BY aggregate;
        END IF;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION hookonce_supersede(anchor hookonce_applied, sink text, aggregate_id text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %s, pg_temp', typnamespace::regnamespace), true)
       FROM pg_type WHERE oid = pg_typeof(anchor);
    WITH unsent AS MATERIALIZED (
        SELECT id FROM outbox
         WHERE published_at IS NULL AND aggregate_type = 'forward:' || $2 AND aggregate_id = $3 AND sink = $2
    ), older AS MATERIALIZED (
        SELECT id, (SELECT true FROM hookonce_applied WHERE message = id) AS applied FROM outbox
         WHERE id = ANY (ARRAY(TABLE unsent))
           AND id <> (SELECT message_id FROM hookonce_arrivals WHERE order_key = hookonce_order_key($2, $3)
                       ORDER BY arrived_at DESC, message_id * 1 DESC LIMIT 1)
           AND coalesce(published_at, '-infinity') = '-infinity'
           AND (lease_token IS NULL OR available_at <= now() OR available_at = 'infinity')
           FOR UPDATE SKIP LOCKED
    ), ended AS (
        UPDATE outbox AS o
           SET published_at = now(), lease_token = NULL, delivered_to = CASE WHEN applied THEN ARRAY[$2] END,
               skipped_at = CASE WHEN applied IS NULL THEN now() END,
               last_error = CASE WHEN applied IS NULL THEN 'superseded by a newer event' END
          FROM older WHERE o.id = older.id
        RETURNING idempotency_key
    )
    UPDATE webhook_reviews SET resolved_at = now(), note = 'superseded by a newer event'
     WHERE provider = 'outbox' AND endpoint IN ('', $2) AND event_id = ANY (ARRAY(SELECT * FROM ended))
       AND resolved_at IS NULL;
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_summarize(ids bigint[], delivered jsonb DEFAULT NULL, routed bigint DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    was text := current_setting('hookonce.summarizing', true);
BEGIN
    IF coalesce(cardinality(ids), 0) = 0 THEN
        RETURN;
    END IF;
    PERFORM set_config('hookonce.summarizing', 'on', true);
    UPDATE outbox AS o
       SET routing = coalesce(routed, routing),
           delivered_to = delivered_to || (delivered ->> id::text)::text[],
           (published_at, skipped_at, available_at, lease_token, attempts, last_error, first_sent_at, seen_by) = (
        SELECT CASE WHEN count(*) > 0 OR coalesce(routed, o.routing) = 0 THEN NULL
                    WHEN delivered ? o.id::text OR o.delivered_to || o.skipped_sinks IS NOT NULL THEN now()
                    ELSE 'infinity' END,
               CASE WHEN count(*) = 0 AND coalesce(routed, o.routing) <> 0 AND o.skipped_sinks IS NOT NULL THEN now() END,
               coalesce(max(available_at) FILTER (WHERE leased),
                        max(available_at) FILTER (WHERE available_at = 'infinity'),
                        min(CASE WHEN blocked THEN 'infinity' ELSE available_at END), now()),
               max(lease_token) FILTER (WHERE leased OR available_at <= now()),
               coalesce(max(CASE WHEN leased OR NOT blocked THEN attempts ELSE 0 END),
                        greatest(o.attempts, (delivered ? o.id::text)::integer)),
               CASE WHEN count(*) = 0 AND o.skipped_sinks IS NOT NULL THEN 'skipped'
                    ELSE coalesce(min(last_error) FILTER (WHERE available_at = 'infinity'),
                                  min(last_error) FILTER (WHERE attempts > 0), min(last_error)) END,
               CASE WHEN count(*) > 0 THEN min(first_sent_at)
                    ELSE coalesce(o.first_sent_at, CASE WHEN delivered ? o.id::text THEN now() END) END,
               jsonb_object_agg(sink, extract(epoch FROM first_sent_at - earliest)::bigint)
                 FILTER (WHERE first_sent_at IS NOT NULL)
          FROM (SELECT *, lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' AS leased,
                       min(first_sent_at) OVER () AS earliest
                  FROM hookonce_queue WHERE message_id = o.id) AS deliveries)
     WHERE id = ANY (ids) AND coalesce(published_at, '-infinity') = '-infinity'
       -- Most forwards are delivered within milliseconds of their first claim, which is therefore not written.
       AND (sink IS NULL OR ordered OR delivered ? id::text
            OR (SELECT true FROM hookonce_queue
                 WHERE message_id = o.id AND attempts = 1 AND first_sent_at = now() AND lease_token IS NOT NULL) IS NULL);
    PERFORM set_config('hookonce.summarizing', coalesce(was, ''), true);
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_advance(order_keys bigint[], after_ids bigint[])
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    head record;
    ids bigint[];
BEGIN
    FOR head IN SELECT locked.*
                  FROM unnest(order_keys, after_ids) AS gone (key, id),
                       LATERAL (SELECT order_key, message_id, sink FROM hookonce_queue
                                 WHERE (order_key, message_id * 1) > (gone.key, gone.id) AND order_key <= gone.key
                                 ORDER BY order_key, message_id * 1 LIMIT 1) AS successor,
                       LATERAL (SELECT message_id, sink FROM hookonce_queue
                                 WHERE message_id = successor.message_id AND sink = successor.sink AND blocked
                                   AND arrived_at IS NULL
                                   FOR NO KEY UPDATE SKIP LOCKED) AS locked LOOP
        UPDATE hookonce_queue SET blocked = false, available_at = greatest(available_at, now())
         WHERE message_id = head.message_id AND sink = head.sink;
        ids := ids || head.message_id;
    END LOOP;
    -- Ordered forwards go by arrival instead of by id.
    FOR head IN SELECT earliest.* FROM unnest(order_keys) AS gone (key),
                       LATERAL (SELECT order_key, message_id, arrived_at FROM hookonce_queue
                                 WHERE order_key # 1 = gone.key # 1 AND blocked AND arrived_at IS NOT NULL
                                 ORDER BY arrived_at, message_id * 1 LIMIT 1) AS earliest LOOP
        -- A claim would block the head again behind an unblocked row with a lower id, so that row must not wait.
        UPDATE hookonce_queue SET follows = false WHERE message_id = ANY (ARRAY(
            SELECT message_id FROM hookonce_queue
             WHERE (~order_key) = (~head.order_key) AND blocked::integer = 0 AND message_id + 0 < head.message_id AND follows
               FOR NO KEY UPDATE SKIP LOCKED));
        CONTINUE WHEN EXISTS (SELECT FROM hookonce_queue WHERE (~order_key) = (~head.order_key) AND blocked::integer = 0
                                 AND (arrived_at, message_id + 0) < (head.arrived_at, head.message_id));
        UPDATE hookonce_queue SET blocked = false, follows = false, available_at = greatest(available_at, now())
         WHERE message_id = (SELECT message_id FROM hookonce_queue WHERE message_id = head.message_id AND blocked
                                FOR NO KEY UPDATE SKIP LOCKED);
        ids := ids || head.message_id;
    END LOOP;
    IF ids IS NOT NULL THEN
        PERFORM hookonce_queue_summarize(array_agg(id))
           FROM (SELECT id FROM outbox WHERE id = ANY (ids) AND coalesce(published_at, '-infinity') = '-infinity'
                    FOR NO KEY UPDATE SKIP LOCKED) AS locked
         HAVING count(*) > 0;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION hookonce_message_changed() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    finished boolean := TG_OP <> 'UPDATE' OR NEW.published_at IS NOT NULL;
    was_blocked boolean := OLD.available_at = 'infinity' AND OLD.attempts = 0;
    keys bigint[];
    after_ids bigint[];
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'TRUNCATE' THEN
        DELETE FROM hookonce_queue;
        RETURN NULL;
    ELSIF TG_WHEN = 'BEFORE' THEN
        PERFORM FROM hookonce_queue WHERE message_id = OLD.id FOR UPDATE;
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
    -- Earlier releases block a message for all sinks at once. The queues keep their own order.
    IF finished OR NEW.available_at = 'infinity' AND NEW.attempts = 0 AND NOT was_blocked THEN
        RETURN NULL;
    END IF;

    UPDATE hookonce_queue AS q
       SET attempts = CASE WHEN NEW.attempts = OLD.attempts THEN attempts ELSE NEW.attempts END,
           available_at = CASE WHEN NEW.attempts <> OLD.attempts THEN NEW.available_at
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

    IF NOT FOUND AND NEW.skipped_sinks IS NOT DISTINCT FROM OLD.skipped_sinks
       OR NOT coalesce(NEW.delivered_to || NEW.skipped_sinks, '{}') @> (OLD.delivered_to || OLD.skipped_sinks)
       OR NEW.replay_sinks IS DISTINCT FROM OLD.replay_sinks THEN
        UPDATE outbox SET routing = 0 WHERE id = OLD.id; -- another sink may need it
    ELSIF NEW.lease_token IS NULL OR NEW.skipped_sinks IS DISTINCT FROM OLD.skipped_sinks THEN
        PERFORM hookonce_queue_summarize(ARRAY[OLD.id]);
    END IF;
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    stack text;
    home  text;
    ours  record;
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

    -- Nearly every call is the first for a forward that is being sent, and needs only this statement. The lock makes
    -- claims skip the forward until this transaction ends. A timeout can still be recorded.
    INSERT INTO hookonce_applied (message)
    SELECT id FROM outbox AS o
     WHERE source_event_id = $2 AND o.sink = $1 AND source_endpoint NOT LIKE '%/%'
       AND coalesce(published_at, '-infinity') = '-infinity' AND isfinite(available_at) FOR KEY SHARE
        ON CONFLICT DO NOTHING;
    IF FOUND THEN
        RETURN true;
    END IF;

    -- An event id may itself contain a slash, so it is taken for TENANT/ID only if no other forward matches.
    SELECT id, last_error, available_at = 'infinity' AND attempts = 0 AND published_at IS NULL AS blocked, first_sent_at
      INTO ours FROM outbox AS o
     WHERE source_event_id = ANY (ARRAY[$2, substr($2, strpos($2, '/') + 1)]) AND o.sink = $1
       AND concat(nullif(split_part(source_endpoint, '/', 2), '') || '/', source_event_id) = $2
     ORDER BY source_endpoint LIKE '%/%', id DESC LIMIT 1 FOR KEY SHARE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'no event % was forwarded to sink %', quote_nullable($2), quote_nullable($1)
            USING ERRCODE = 'HK003',
                  HINT = 'Pass the name of the sink and the Hookonce-Event-Id header; for a tenant, TENANT/ID.';
    END IF;
    -- A request that has timed out may get here after its forward was superseded, or was blocked behind an event that
    -- arrived earlier. Applying it now would break the order. A blocked forward is sent again in its turn.
    IF ours.last_error = 'superseded by a newer event' OR ours.blocked AND ours.first_sent_at IS NOT NULL THEN
        RETURN false;
    END IF;
    INSERT INTO hookonce_applied (message) VALUES (ours.id) ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

CREATE OR REPLACE FUNCTION hookonce_in_transaction() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    stack text;
BEGIN
    IF NEW.at OPERATOR(pg_catalog.=) pg_catalog.statement_timestamp() THEN
        -- After SET CONSTRAINTS ALL IMMEDIATE, which needs a transaction, this runs inside hookonce_once.
        GET DIAGNOSTICS stack = PG_CONTEXT;
        IF pg_catalog.strpos(stack, 'hookonce_once(') OPERATOR(pg_catalog.=) 0 THEN
            RAISE EXCEPTION 'hookonce_once was called outside a transaction'
                USING ERRCODE = 'HK004', HINT = 'Send BEGIN, the call, the effect and COMMIT as separate statements on one connection.';
        END IF;
    END IF;
    RETURN NULL;
END $$;

CREATE OR REPLACE VIEW hookonce_forwards AS
SELECT id, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id, sink,
       CASE WHEN published_at IS NOT NULL THEN CASE WHEN sink = ANY (delivered_to) THEN 'processed' ELSE 'ignored' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'waiting' END
            WHEN attempts > 0 OR first_lease IS NOT NULL THEN CASE WHEN last_error IS NULL THEN 'working' ELSE 'failing' END
            WHEN last_error IS NOT NULL AND available_at > now() THEN 'failing'
            ELSE 'waiting' END AS state,
       CASE WHEN first_lease IS NULL THEN attempts ELSE 1 END AS attempts, last_error, created_at,
       CASE WHEN published_at IS NULL THEN coalesce(first_lease, available_at) END AS available_at,
       published_at AS finished_at, (SELECT at FROM hookonce_applied WHERE message = id) AS applied_at,
       published_at IS NULL
         AND coalesce(first_lease > now(), lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at)) AS sending,
       redacted, test
  FROM outbox,
       LATERAL (SELECT CASE WHEN published_at IS NULL AND attempts = 0
                            THEN (SELECT available_at FROM hookonce_queue
                                   WHERE message_id = id AND lease_token IS NOT NULL LIMIT 1) END) AS queued (first_lease)
 WHERE sink IS NOT NULL;

CREATE OR REPLACE VIEW hookonce_messages AS
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN published_at IS NOT NULL
            THEN CASE WHEN skipped_at IS NOT NULL OR last_error = 'skipped' THEN 'skipped'
                      WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'behind' END
            WHEN coalesce(first_lease, CASE WHEN lease_token IS NOT NULL THEN available_at END) > now() THEN 'sending'
            WHEN attempts = 0 AND last_error IS NULL AND first_lease IS NULL THEN 'waiting'
            ELSE 'failing' END AS state,
       CASE WHEN first_lease IS NULL THEN attempts ELSE 1 END AS attempts, published_at, delivered_to, last_error
  FROM outbox,
       LATERAL (SELECT CASE WHEN published_at IS NULL AND attempts = 0 AND sink IS NOT NULL
                            THEN (SELECT available_at FROM hookonce_queue
                                   WHERE message_id = id AND lease_token IS NOT NULL LIMIT 1) END) AS queued (first_lease);

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_enqueue, hookonce_enqueue_ordered, hookonce_forget_arrival FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM (SELECT oid::regclass::text, relacl, relowner FROM pg_class
                          WHERE oid = ANY ('{hookonce_arrivals,hookonce_rates}'::regclass[])
                         UNION ALL
                         SELECT 'FUNCTION ' || oid::regprocedure, proacl, proowner FROM pg_proc
                          WHERE oid = ANY ('{hookonce_enqueue,hookonce_enqueue_ordered,hookonce_forget_arrival}'::regproc[]))
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role FROM pg_class AS c, aclexplode(c.relacl)
                  WHERE c.oid = 'hookonce_queue'::regclass AND grantee NOT IN (0, c.relowner) AND privilege_type = 'DELETE' LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE ON hookonce_rates TO %s', given.role);
        EXECUTE format('GRANT SELECT ON hookonce_arrivals TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (26, 'forward_queue');
