-- 047: a delivery stores since when it waits, and the history of attempts keeps a delivery that was replayed.
-- The programs of version 45 keep working. A delivery without a stored time counts from its message's creation, as before.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 047_waiting_times.sql

-- In the order of a dispatcher that records a result, which would otherwise deadlock with this migration.
LOCK outbox, hookonce_attempts;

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
            -- A forward that has superseded another takes that one's place, or a busy aggregate would never be sent during a
            -- backlog. Other heads go to the back of the queue, where a claim's cursor cannot have passed them.
            UPDATE hookonce_queue
               SET state = CASE attempts WHEN 0 THEN 'pending' ELSE 'retrying' END,
                   available_at = CASE WHEN latest IS NOT NULL AND waiting_since < available_at AND available_at <= now()
                                       THEN waiting_since ELSE greatest(available_at, now()) END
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
               min(coalesce(waiting_since, delayed_until, (SELECT created_at FROM outbox WHERE id = message_id))) AS waiting_since
          FROM hookonce_queue WHERE message_id = ANY ($1) AND NOT resent GROUP BY order_key
    LOOP
        UPDATE hookonce_queue
           SET first_due_at = least(first_due_at, ended.first_due_at),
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

INSERT INTO hookonce_versions (version, name) VALUES (47, 'waiting_times');
