-- 047: a delivery stores since when it waits, and the history of attempts keeps a delivery that was replayed.
-- What served only the programs of version 44 is dropped.
-- The programs of version 45 keep working. A delivery without a stored time counts from its message's creation, as before.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 047_waiting_times.sql

-- In the order of a delivery, and of a dispatcher that records a result, which would otherwise deadlock with this migration.
LOCK webhook_handlers, outbox, hookonce_queue, hookonce_attempts;

ALTER TABLE outbox ADD COLUMN replayed_at timestamptz;

ALTER TABLE hookonce_attempts ADD COLUMN delivered_at timestamptz, ADD COLUMN confirmed_at timestamptz, ADD COLUMN marked boolean;

CREATE OR REPLACE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
    NEW.replayed_at := now();
    NEW.routing := NULL;
    NEW.skipped_at := NULL;
    NEW.superseded := false;
    NEW.confirmed_at := NULL;
    NEW.response_status := NULL;
    NEW.response_ms := NULL;
    NEW.response := NULL;
    IF NEW.replay_sinks IS NOT DISTINCT FROM OLD.replay_sinks THEN
        NEW.replay_sinks := NULL;
        NEW.skipped_sinks := NULL;
    END IF;
    RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION hookonce_enqueue(forwards bigint[], sink text, tenant text, delay interval, resent boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO hookonce_queue (message_id, sink, tenant, state, order_key, ordered_at, latest, resent, available_at, waiting_since,
                                delayed_until, first_due_at)
    SELECT id, sink, tenant, CASE WHEN order_key IS NULL THEN 'pending' ELSE 'new' END, order_key, coalesce(arrived_at, 'epoch'), time_place,
           resent, coalesce(now() + delay, now()), coalesce(now() + delay, now()), now() + delay, now() + delay
      FROM unnest(forwards) AS id LEFT JOIN LATERAL (SELECT * FROM hookonce_arrivals WHERE message_id = id OFFSET 0) AS arrival ON true;
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_settle(keys bigint[], with_latest boolean, admitted bigint[] DEFAULT '{}') RETURNS integer
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    candidates bigint[];
    delayed    bigint[];
    deadline   timestamptz;
    undecided  bigint[] := '{}';
    firsts     tid[] := '{}';    -- the deliveries that become heads
    headless   bigint[] := '{}'; -- their aggregates
    turn       record;
BEGIN
    PERFORM pg_advisory_xact_lock('hookonce_queue'::regclass::oid::integer, 45);

    -- Under latest, the front of the line is examined too. A forward further back is examined when it comes forward.
    candidates := ARRAY(
        SELECT front.message_id FROM unnest(keys) AS key, LATERAL (
                 SELECT message_id FROM hookonce_queue WHERE order_key = key AND state NOT IN ('new', 'blocked', 'dead', 'withheld')
                 UNION ALL
                 (SELECT message_id FROM hookonce_queue WHERE order_key = key AND state IN ('new', 'blocked', 'dead', 'withheld')
                   ORDER BY ordered_at, message_id LIMIT 10)) AS front
         WHERE with_latest
           AND (SELECT latest FROM hookonce_queue WHERE order_key = key AND state IN ('new', 'blocked', 'dead', 'withheld')
                 ORDER BY ordered_at DESC, message_id DESC LIMIT 1) IS NOT NULL);
    candidates := candidates || ARRAY(SELECT unnest(admitted) EXCEPT SELECT unnest(candidates));
    IF candidates <> '{}' THEN
        deadline := clock_timestamp() + interval '2 seconds';
        -- Delayed forwards are decided one by one, because each passes its first_due_at on to the next.
        delayed := ARRAY(SELECT message_id FROM hookonce_queue WHERE message_id = ANY (candidates) AND first_due_at IS NOT NULL
                          ORDER BY ordered_at, message_id);
        undecided := ARRAY(SELECT hookonce_queue_supersede(ARRAY(SELECT unnest(candidates) EXCEPT SELECT unnest(delayed)), deadline))
                     || ARRAY(SELECT key FROM unnest(delayed) AS id, hookonce_queue_supersede(ARRAY[id], deadline) AS key);
    END IF;

    FOR turn IN
        SELECT key, first.ctid AS first, first.state, head.ctid AS head, head.message_id AS head_message
          FROM unnest(keys) AS key
               CROSS JOIN LATERAL (SELECT ctid, state, ordered_at, message_id FROM hookonce_queue
                                    WHERE order_key = key AND state IN ('new', 'blocked', 'dead', 'withheld')
                                    ORDER BY ordered_at, message_id LIMIT 1) AS first
               LEFT JOIN LATERAL (SELECT ctid, ordered_at, message_id, state = 'sending' AND available_at > now() AS leased FROM hookonce_queue
                                   WHERE order_key = key AND state NOT IN ('new', 'blocked', 'dead', 'withheld') LIMIT 1) AS head ON true
         WHERE head.ctid IS NULL OR NOT leased AND (first.ordered_at, first.message_id) < (head.ordered_at, head.message_id)
    LOOP
        -- A row that has changed since it was read has another ctid, and is not found.
        IF turn.head IS NOT NULL THEN
            UPDATE hookonce_queue SET state = 'blocked', attempts = 0, lease_token = NULL, early_retries = 0
             WHERE ctid = (SELECT ctid FROM hookonce_queue
                            WHERE ctid = turn.head AND (SELECT true FROM outbox WHERE id = turn.head_message FOR UPDATE SKIP LOCKED)
                              FOR NO KEY UPDATE SKIP LOCKED);
            IF NOT FOUND THEN
                undecided := undecided || turn.key;
                CONTINUE;
            END IF;
        END IF;
        CONTINUE WHEN turn.state IN ('dead', 'withheld');
        firsts := firsts || turn.first;
        headless := headless || turn.key;
    END LOOP;
    IF firsts <> '{}' THEN
        WITH heads AS (
            -- A forward that has superseded another, and so has waited for longer than it exists, keeps the place that
            -- hookonce_queue_inherit gave it. Other heads go to the back of the queue, where a claim's cursor cannot have passed them.
            UPDATE hookonce_queue
               SET state = CASE attempts WHEN 0 THEN 'pending' ELSE 'retrying' END,
                   available_at = CASE WHEN latest IS NOT NULL
                                        AND waiting_since < coalesce(delayed_until, (SELECT created_at FROM outbox WHERE id = message_id))
                                       THEN available_at ELSE greatest(available_at, now()) END
             WHERE ctid = ANY (ARRAY(SELECT ctid FROM hookonce_queue WHERE ctid = ANY (firsts) FOR NO KEY UPDATE SKIP LOCKED))
            RETURNING order_key)
        SELECT undecided || ARRAY(SELECT unnest(headless) EXCEPT TABLE heads) INTO undecided;
    END IF;

    IF undecided <> '{}' THEN
        INSERT INTO hookonce_unsettled SELECT DISTINCT unnest(undecided);
    END IF;
    RETURN (SELECT count(DISTINCT key) FROM unnest(undecided) AS key);
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_inherit(superseded bigint[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    ended record;
BEGIN
    FOR ended IN
        SELECT order_key, min(ordered_at) AS ordered_at, min(first_due_at) AS first_due_at,
               min(available_at) FILTER (WHERE attempts = 0) AS place,
               min(coalesce(waiting_since, delayed_until, (SELECT created_at FROM outbox WHERE id = message_id))) AS waiting_since
          FROM hookonce_queue WHERE message_id = ANY ($1) AND NOT resent GROUP BY order_key
    LOOP
        UPDATE hookonce_queue
           SET first_due_at = least(first_due_at, ended.first_due_at),
               available_at = least(available_at, CASE WHEN available_at <= now() THEN ended.place END),
               waiting_since = least(waiting_since, CASE WHEN ended.waiting_since <= now() THEN ended.waiting_since END)
         WHERE ctid = (SELECT ctid FROM hookonce_queue
                        WHERE order_key = ended.order_key AND state IN ('new', 'blocked', 'dead', 'withheld')
                          AND ordered_at >= ended.ordered_at AND message_id <> ALL ($1)
                        ORDER BY ordered_at, message_id LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED);
    END LOOP;
END $$;

CREATE OR REPLACE VIEW hookonce_unsent AS
SELECT * FROM (
  SELECT id, coalesce(q.sink, o.sink) AS sink, o.sink IS NOT NULL AS forward, provider, endpoint, event_id,
         aggregate_type, aggregate_id, event_type, test, created_at, routing, delivered_to, skipped_sinks, replay_sinks,
         message_id IS NOT NULL AS queued,
         o.sink IS NOT NULL OR message_id IS NULL
           OR q.sink = (SELECT sink FROM hookonce_queue_states WHERE message_id = id ORDER BY rank, attempts DESC, sink LIMIT 1) AS leads,
         coalesce(state, unqueued_state) AS state, coalesce(event_state, nullif(unqueued_state, 'behind'), 'waiting') AS event_state,
         coalesce(q.attempts, o.attempts) AS attempts, CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error,
         withheld IS TRUE AS withheld,
         least(coalesce(waiting_since, delayed_until, replayed_at, created_at), now()) AS waits_since
    FROM (SELECT id, sink, aggregate_type, aggregate_id, event_type, test, created_at, replayed_at, routing, delivered_to, skipped_sinks, replay_sinks,
                 CASE WHEN sink IS NOT NULL THEN source_provider END AS provider,
                 CASE WHEN sink IS NOT NULL THEN source_endpoint END AS endpoint,
                 CASE WHEN sink IS NOT NULL THEN source_event_id END AS event_id, attempts, last_error,
                 CASE WHEN attempts = 0 THEN CASE WHEN isfinite(available_at) THEN 'waiting' ELSE 'behind' END
                      WHEN isfinite(available_at) THEN 'failing' ELSE 'resting' END AS unqueued_state
            FROM outbox WHERE published_at IS NULL) AS o
         -- A FULL JOIN is a hash or merge join, however stale the statistics are. OFFSET 0 keeps it one.
         FULL JOIN hookonce_queue_states AS q ON message_id = id
  OFFSET 0) AS joined
 WHERE id IS NOT NULL;

DROP TRIGGER IF EXISTS hookonce_queue_released ON hookonce_queue;
DROP FUNCTION IF EXISTS hookonce_queue_released(), hookonce_queue_advance(bigint[], bigint[]), hookonce_queue_summarize(bigint[], jsonb, bigint);

-- An unsent forward for which version 44 noted no rule came under that of the next one that has a rule. This stores it.
UPDATE hookonce_queue AS q SET latest = next.time_place
  FROM (SELECT own.* FROM hookonce_queue, LATERAL (
          SELECT * FROM hookonce_arrivals WHERE message_id = hookonce_queue.message_id OFFSET 0) AS own
         WHERE latest IS NULL AND NOT resent AND order_place IS NULL OFFSET 0) AS own, LATERAL (
         SELECT time_place FROM (SELECT * FROM hookonce_arrivals WHERE order_key = own.order_key AND arrived_at >= own.arrived_at
                                  ORDER BY arrived_at, message_id LIMIT 20) AS later
          WHERE coalesce(order_place, time_place) IS NOT NULL ORDER BY arrived_at, message_id LIMIT 1) AS next
 WHERE own.message_id = q.message_id AND next.time_place IS NOT NULL;

CREATE OR REPLACE FUNCTION hookonce_superseded(forward bigint, place text, attempted boolean DEFAULT false) RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    own      hookonce_arrivals := (SELECT a FROM hookonce_arrivals AS a WHERE message_id = forward);
    own_us   bigint;
    delivery record;
    resend   boolean := place IS NOT NULL;
BEGIN
    SELECT latest, resent, overrules, CASE WHEN attempts = (state = 'sending')::integer AND NOT attempted THEN first_due_at END AS first_due_at
      INTO delivery FROM hookonce_queue WHERE message_id = forward;
    resend := resend OR delivery.resent;
    place := coalesce(place, delivery.latest);
    IF place IS NULL THEN
        RETURN false;
    END IF;
    own_us := hookonce_forward_time(own, place);
    RETURN EXISTS (
        -- The 20 newest by the provider's time and by arrival are enough: a miss only sends an event. The newest may all be
        -- delayed still, so a delayed forward is also compared with the 20 after it.
        SELECT FROM (SELECT (a).*, hookonce_forward_time(a, place) AS us
                       FROM ((SELECT a FROM hookonce_arrivals AS a WHERE order_key = own.order_key AND event_us >= own_us
                               ORDER BY event_us DESC LIMIT 20)
                             UNION ALL
                             (SELECT a FROM hookonce_arrivals AS a WHERE order_key = own.order_key
                               ORDER BY arrived_at DESC, message_id DESC LIMIT 20)
                             UNION ALL
                             (SELECT a FROM hookonce_arrivals AS a
                               WHERE order_key = own.order_key AND (arrived_at, message_id) > (own.arrived_at, forward)
                                 AND delivery.first_due_at IS NOT NULL
                               ORDER BY arrived_at, message_id LIMIT 20)) AS recent
                      WHERE (a).message_id <> forward OFFSET 0) AS other
         -- A time counts only against a time. Equal times prove nothing, so arrival decides them only for a resend.
         WHERE (us > own_us OR us IS NOT DISTINCT FROM own_us AND (us IS NULL OR resend) AND (arrived_at, message_id) > (own.arrived_at, forward))
           -- Under another order, the same value may name another object.
           AND (order_place <> own.order_place) IS NOT TRUE
           -- An event that is queued after latest was turned off or changed does not discard the waiting ones.
           AND (message_id < forward OR resend OR time_place = place)
           AND message_id > coalesce(delivery.overrules, 0)
           -- Skipping the newer event gives the turn back to the forwards that were written before it. An event that was
           -- itself superseded has no turn to keep.
           AND (SELECT skipped_at IS NULL OR id < forward AND NOT superseded FROM outbox WHERE id = other.message_id)
           -- An event that came after the end of the first delay does not count until it is due itself. Otherwise nothing
           -- would be sent for as long as events follow each other within the delay.
           AND (delivery.first_due_at <= (SELECT created_at FROM outbox WHERE id = other.message_id)
                AND (SELECT delayed_until > now() FROM hookonce_queue WHERE message_id = other.message_id LIMIT 1)) IS NOT TRUE);
END $$;

CREATE FUNCTION hookonce_queue_review(message bigint, target text, why text, error text, attempts integer)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    advice text := CASE why WHEN 'applied_with_error' THEN 'also marked as applied; replay it if the effect is missing' END;
BEGIN
    INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
    VALUES ('outbox', target, (SELECT coalesce(idempotency_key, 'outbox:' || id) FROM outbox WHERE id = $1), why,
            jsonb_strip_nulls(jsonb_build_object('error', error, 'advice', advice, 'attempts', attempts, 'message', message)))
        ON CONFLICT (provider, endpoint, event_id, reason)
        DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL;
END $$;

CREATE FUNCTION hookonce_queue_failed_itself(attempts integer, failed_attempt integer)
RETURNS boolean LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT failed_attempt IS NOT NULL AND attempts IN (0, failed_attempt)
$$;

-- For the roles that dispatch, in case PUBLIC may not call new functions.
DO $$
DECLARE
    dispatcher text;
BEGIN
    FOR dispatcher IN
        SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END FROM pg_class, aclexplode(relacl)
         WHERE oid = 'hookonce_queue'::regclass AND privilege_type = 'DELETE' AND grantee <> relowner
    LOOP
        EXECUTE format('GRANT EXECUTE ON FUNCTION hookonce_queue_review, hookonce_queue_failed_itself TO %s', dispatcher);
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_supersede(forwards bigint[], deadline timestamptz) RETURNS SETOF bigint LANGUAGE plpgsql AS $$
DECLARE
    older  bigint[] := ARRAY(SELECT id FROM unnest(forwards) AS id
                              WHERE CASE WHEN clock_timestamp() < deadline THEN hookonce_superseded(id, NULL) END);
    locked bigint[];
    ending record;
BEGIN
    IF older = '{}' THEN
        RETURN;
    END IF;
    -- An application that is applying a forward has locked it with hookonce_once.
    locked := ARRAY(SELECT id FROM outbox WHERE id = ANY (older) FOR UPDATE SKIP LOCKED);
    -- A statement of its own sees the leases and the marks that were committed just before the locks were taken.
    FOR ending IN
        SELECT sink, (SELECT true FROM hookonce_applied WHERE message = message_id) IS TRUE AS applied, array_agg(message_id) AS ids
          FROM (SELECT message_id, sink FROM hookonce_queue
                 WHERE message_id = ANY (locked) AND (state <> 'sending' OR available_at <= now()) FOR UPDATE SKIP LOCKED) AS idle
         GROUP BY 1, 2
    LOOP
        -- A forward with a mark ends as it would at its next claim: delivered, with a review if the application reported an error.
        PERFORM hookonce_queue_review(message_id, sink, 'applied_with_error', last_error, attempts)
           FROM hookonce_queue
          WHERE ending.applied AND message_id = ANY (ending.ids) AND hookonce_queue_failed_itself(attempts, failed_attempt);
        PERFORM hookonce_queue_finish(ending.ids, ending.sink, CASE WHEN ending.applied THEN 'delivered' ELSE 'superseded' END);
        UPDATE webhook_reviews SET resolved_at = now(), note = 'superseded by a newer event'
         WHERE provider = 'outbox' AND endpoint IN ('', ending.sink) AND resolved_at IS NULL AND reason <> 'applied_with_error'
           AND event_id = ANY (ARRAY(SELECT idempotency_key FROM outbox WHERE id = ANY (ending.ids)));
    END LOOP;
    RETURN QUERY SELECT order_key FROM hookonce_queue WHERE message_id = ANY (older) AND (state <> 'sending' OR available_at <= now());
EXCEPTION WHEN OTHERS THEN
    -- Somebody's trigger or constraint has refused one. That one stays, and gets the error when it is claimed.
    RETURN QUERY SELECT hookonce_queue_supersede(ARRAY[id], deadline) FROM unnest(older) AS id WHERE cardinality(older) > 1;
END $$;

ALTER FUNCTION webhook_handlers_check() SET quote_all_identifiers = off;

-- Unquotes the arguments of a binding that was made under quote_all_identifiers. The trigger would reject one whose
-- function is missing at present.
DROP TRIGGER IF EXISTS webhook_handlers_check ON webhook_handlers;
UPDATE webhook_handlers SET handler = regexp_replace(handler, '"jsonb"(?=(,"jsonb")?[)]$)', 'jsonb', 'g') WHERE handler LIKE '%"jsonb")';
CREATE TRIGGER webhook_handlers_check BEFORE INSERT OR UPDATE ON webhook_handlers
    FOR EACH ROW EXECUTE FUNCTION webhook_handlers_check();

CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    ours   text := current_setting('search_path');
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := to_regprocedure(handler);
    single boolean := handler LIKE '%(jsonb)'; -- one argument
    unary  boolean := bound IS NOT NULL AND single; -- needs neither a query nor the receipt
    tenant text := nullif(split_part(receipt ->> 'endpoint', '/', 2), '');
BEGIN
    IF bound IS NULL THEN
        SELECT webhook_renamed(known_as) INTO bound FROM webhook_handlers AS b WHERE b.handler = webhook_call.handler LIMIT 1;
    END IF;
    IF tenant IS NOT NULL THEN
        IF bound IS NOT NULL AND single THEN
            RAISE EXCEPTION 'handler % cannot tell tenants apart: declare it as (event jsonb, receipt jsonb)', bound
                USING ERRCODE = 'HK001';
        END IF;
        receipt := receipt || jsonb_build_object('tenant', tenant);
    END IF;
    IF NOT unary THEN
        receipt := '{"headers": {}, "query": {}}' || coalesce((
            SELECT request FROM webhook_inbox WHERE provider = receipt ->> 'provider' AND endpoint = receipt ->> 'endpoint'
                                                AND event_id = receipt ->> 'event_id'), '{}') || receipt;
    END IF;
    IF receipt ? 'original' THEN -- a token that is kept for forwards may still be valid, for any body
        receipt := jsonb_set(receipt, '{original}', regexp_replace((receipt -> 'original')::text,
                             'e(?:yJ|yA|w[ok0])[[:alnum:]_-]{8,}(?:(?:[.]|%2[Ee])[[:alnum:]_-]+){2}', '********', 'g')::jsonb);
    END IF;
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', theirs, true);
    END IF;
    IF unary THEN
        EXECUTE format('SELECT %s($1)', bound::regproc) USING event;
    ELSE
        PERFORM webhook_call(coalesce(bound, 0::regprocedure), event, receipt);
    END IF;
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', ours, true);
    END IF;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (47, 'waiting_times');
