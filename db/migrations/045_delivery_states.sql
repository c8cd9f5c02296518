-- 045: a delivery's state is a column, holds change no delivery, and only dispatchers decide the order.
-- Dispatchers of earlier releases can record the attempts that they have begun, and claim nothing more.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 045_delivery_states.sql, and then the indexes that it leaves out on large tables.

-- In the order of a delivery, which would otherwise deadlock with this migration.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue, hookonce_arrivals, hookonce_sinks;

DROP TRIGGER IF EXISTS hookonce_attempts_deleted ON outbox;
DROP TRIGGER IF EXISTS hookonce_attempts_redacted ON outbox;
DROP TRIGGER IF EXISTS hookonce_attempts_truncated ON outbox;
DROP TRIGGER IF EXISTS hookonce_enqueue ON outbox;
DROP TRIGGER IF EXISTS hookonce_enqueue_again ON outbox;
DROP TRIGGER IF EXISTS hookonce_forget_arrival ON outbox;
DROP TRIGGER IF EXISTS hookonce_forget_arrivals ON outbox;
DROP TRIGGER IF EXISTS hookonce_forward_confirmed ON outbox;
DROP TRIGGER IF EXISTS hookonce_message_changed ON outbox;
DROP TRIGGER IF EXISTS hookonce_message_changing ON outbox;
DROP TRIGGER IF EXISTS hookonce_message_deleted ON outbox;
DROP TRIGGER IF EXISTS hookonce_messages_truncated ON outbox;
DROP TRIGGER IF EXISTS hookonce_unmark ON outbox;
DROP TRIGGER IF EXISTS hookonce_unmark_all ON outbox;
DROP FUNCTION IF EXISTS hookonce_enqueue(), hookonce_enqueue_forwards(outbox[]),
    hookonce_enqueue_ordered(bigint, text, bigint, text, text, text), hookonce_forget_arrival(), hookonce_forget_attempts(),
    hookonce_forward_confirmed(), hookonce_message_changed(), hookonce_order_by_time(bigint, bigint[], text),
    hookonce_seen_since(timestamptz, jsonb, boolean, text), hookonce_supersede(hookonce_applied, text, text), hookonce_unmark();


-- The tables

DROP INDEX IF EXISTS outbox_unpublished;
ALTER TABLE outbox ADD superseded boolean NOT NULL DEFAULT false, ADD replay text,
                   ADD response_status integer, ADD response_ms integer, ADD response text;
-- Only recent forwards can still take part in a decision of latest, so the history is left as it is.
UPDATE outbox SET superseded = true
 WHERE id = ANY (ARRAY(SELECT id FROM (SELECT id, last_error FROM outbox ORDER BY id DESC LIMIT 10000) AS recent
                        WHERE last_error = 'superseded by a newer event'));

ALTER TABLE hookonce_arrivals ADD order_place text;
-- On a large table hookonce migrate builds the indexes afterwards, without blocking deliveries.
DO $$ BEGIN
    IF pg_relation_size('hookonce_arrivals') < 8388608 THEN
        CREATE INDEX IF NOT EXISTS hookonce_arrivals_time ON hookonce_arrivals (order_key, event_us) WHERE event_us IS NOT NULL;
        CREATE INDEX IF NOT EXISTS hookonce_arrivals_last ON hookonce_arrivals (order_key, arrived_at, message_id) WHERE order_key IS NOT NULL;
        DROP INDEX IF EXISTS hookonce_arrivals_order;
    END IF;
END $$;
DO $$ BEGIN
    IF pg_relation_size('outbox') < 8388608 THEN
        CREATE INDEX IF NOT EXISTS hookonce_outbox_retention ON outbox (coalesce(redacted, false), published_at, created_at)
         WHERE sink IS NULL AND published_at IS NOT NULL;
    END IF;
END $$;
DO $$ BEGIN
    IF pg_relation_size('webhook_inbox') < 8388608 THEN
        CREATE INDEX IF NOT EXISTS webhook_inbox_retention ON webhook_inbox ((purged_digest IS NULL OR raw_body IS NOT NULL), processed_at)
         WHERE processed_at IS NOT NULL;
    END IF;
END $$;

ALTER TABLE hookonce_sinks DROP failing_since, DROP down, ADD defers_jobs boolean NOT NULL DEFAULT false;
UPDATE hookonce_sinks SET defers_jobs = true, library = replace(library, '; deferred-jobs', '') WHERE library LIKE '%; deferred-jobs';

CREATE TABLE hookonce_unsettled (
    order_key bigint NOT NULL
);
ALTER TABLE hookonce_unsettled REPLICA IDENTITY FULL;
CREATE INDEX hookonce_unsettled_key ON hookonce_unsettled (order_key);

DROP INDEX IF EXISTS hookonce_queue_arrival, hookonce_queue_attempted, hookonce_queue_blocked, hookonce_queue_due, hookonce_queue_heads,
    hookonce_queue_order, hookonce_queue_outage, hookonce_queue_outage_due, hookonce_queue_retried;
ALTER TABLE hookonce_queue
    ALTER order_key DROP NOT NULL, ALTER attempts SET DEFAULT 0,
    ADD state text, ADD tenant text NOT NULL DEFAULT '', ADD ordered_at timestamptz NOT NULL DEFAULT 'epoch',
    ADD latest text, ADD resent boolean NOT NULL DEFAULT false, ADD waiting_since timestamptz,
    ADD early_retries smallint NOT NULL DEFAULT 0;

-- Decodes the states of version 44. Of the ordered deliveries that could be sent, one that has been attempted is the head
-- of its aggregate, and the others are left for a dispatcher to place.
SET LOCAL jit = off;
ANALYZE hookonce_queue;
WITH decoded AS MATERIALIZED (
  SELECT q.ctid AS row_version, message_id, place.*, time_place, created_at,
         CASE WHEN available_at = 'infinity' AND attempts > 0 THEN 'dead'
              WHEN available_at >= '9000-01-01' AND available_at < 'infinity' THEN 'withheld'
              WHEN blocked THEN 'blocked'
              WHEN lease_token IS NOT NULL THEN 'sending'
              WHEN attempts > 0 THEN 'retrying'
              WHEN key IS NOT NULL THEN 'new' ELSE 'pending' END AS state
    FROM hookonce_queue AS q
         LEFT JOIN LATERAL (SELECT sink IS NOT NULL AS forward, source_endpoint, created_at FROM outbox
                             WHERE id = message_id OFFSET 0) AS o ON true
         LEFT JOIN LATERAL (SELECT arrived_at, time_place FROM hookonce_arrivals WHERE message_id = q.message_id OFFSET 0) AS a ON true,
         LATERAL (SELECT CASE WHEN NOT forward OR a.arrived_at IS NOT NULL OR blocked THEN order_key END,
                         CASE WHEN forward THEN split_part(coalesce(source_endpoint, ''), '/', 2) ELSE '' END,
                         coalesce(a.arrived_at, 'epoch')) AS place (key, tenant, ordered_at)
), second_heads AS MATERIALIZED (
  SELECT unnest((array_agg(row_version ORDER BY state = 'sending' DESC, ordered_at, message_id))[2:]) FROM decoded
   WHERE state IN ('sending', 'retrying') AND key IS NOT NULL GROUP BY key HAVING count(*) > 1
)
UPDATE hookonce_queue AS q
   SET state = CASE WHEN row_version IN (TABLE second_heads) THEN 'new' ELSE d.state END,
       lease_token = CASE WHEN d.state = 'sending' AND row_version NOT IN (TABLE second_heads) THEN lease_token END,
       outage = CASE WHEN d.state NOT IN ('dead', 'withheld') THEN outage END,
       available_at = CASE WHEN available_at >= 'epoch' AND available_at < '9000-01-01' THEN available_at ELSE least(created_at, now()) END,
       order_key = key, tenant = d.tenant, ordered_at = d.ordered_at, latest = time_place, resent = overrules IS NOT NULL,
       early_retries = coalesce(recoveries, 0)
  FROM decoded AS d WHERE q.ctid = row_version;
-- These aggregates were waiting for the sweep of version 44, or for a claim to put their head back in line.
INSERT INTO hookonce_unsettled
SELECT order_key FROM hookonce_queue WHERE order_key IS NOT NULL GROUP BY order_key
HAVING CASE (array_agg(state ORDER BY ordered_at, message_id))[1] WHEN 'blocked' THEN true WHEN 'sending' THEN false WHEN 'retrying' THEN false
       ELSE bool_or(state IN ('sending', 'retrying')) END;


-- The views

CREATE VIEW hookonce_queue_states AS
SELECT message_id, sink, shown AS state,
       CASE shown WHEN 'behind' THEN 'waiting'
                  WHEN 'sending' THEN CASE WHEN last_error IS NULL THEN 'working' ELSE 'failing' END
                  ELSE shown END AS event_state,
       array_position('{sending,resting,failing,waiting,behind}', shown) AS rank,
       attempts, last_error, first_sent_at, state = 'withheld' AS withheld,
       CASE WHEN shown NOT IN ('behind', 'resting') AND state <> 'withheld' THEN available_at END AS due_at,
       delayed_until, waiting_since
  FROM hookonce_queue AS q, LATERAL (
       SELECT CASE state
              WHEN 'new' THEN 'waiting'
              WHEN 'blocked' THEN CASE WHEN order_key IN (SELECT unnest(ARRAY(SELECT order_key FROM hookonce_unsettled ORDER BY 1)))
                                       THEN 'waiting' ELSE 'behind' END
              WHEN 'pending' THEN 'waiting'
              WHEN 'sending' THEN CASE WHEN available_at > now() THEN 'sending' ELSE 'failing' END
              WHEN 'retrying' THEN 'failing'
              WHEN 'withheld' THEN 'failing'
              WHEN 'dead' THEN 'resting' END OFFSET 0) AS released (shown);

CREATE VIEW hookonce_unsent AS
SELECT * FROM (
  SELECT id, coalesce(q.sink, o.sink) AS sink, o.sink IS NOT NULL AS forward, provider, endpoint, event_id,
         aggregate_type, aggregate_id, event_type, test, created_at, routing, delivered_to, skipped_sinks, replay_sinks,
         message_id IS NOT NULL AS queued,
         o.sink IS NOT NULL OR message_id IS NULL
           OR q.sink = (SELECT sink FROM hookonce_queue_states WHERE message_id = id ORDER BY rank, attempts DESC, sink LIMIT 1) AS leads,
         coalesce(state, unqueued_state) AS state, coalesce(event_state, nullif(unqueued_state, 'behind'), 'waiting') AS event_state,
         coalesce(q.attempts, o.attempts) AS attempts, CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error,
         withheld IS TRUE AS withheld,
         least(waiting_since, CASE WHEN delayed_until > now() THEN now() ELSE coalesce(delayed_until, created_at) END) AS waits_since
    FROM (SELECT id, sink, aggregate_type, aggregate_id, event_type, test, created_at, routing, delivered_to, skipped_sinks, replay_sinks,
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

CREATE OR REPLACE VIEW hookonce_forwards AS
SELECT id, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id, o.sink,
       CASE WHEN published_at IS NULL THEN coalesce(event_state, 'waiting')
            WHEN o.sink = ANY (delivered_to) THEN 'processed' ELSE 'ignored' END AS state,
       coalesce(q.attempts, o.attempts) AS attempts, CASE WHEN message_id IS NULL THEN o.last_error ELSE q.last_error END AS last_error,
       created_at,
       CASE WHEN message_id IS NOT NULL THEN coalesce(due_at, 'infinity') WHEN published_at IS NULL THEN available_at END AS available_at,
       published_at AS finished_at, coalesce((SELECT at FROM hookonce_applied WHERE message = id), confirmed_at) AS applied_at,
       state IS NOT DISTINCT FROM 'sending' AS sending, redacted, test
  FROM outbox AS o
       -- DISTINCT ON keeps this a look-up, and lets PostgreSQL leave it out if a query uses none of its columns.
       LEFT JOIN LATERAL (SELECT DISTINCT ON (message_id) * FROM hookonce_queue_states
                           WHERE message_id = id AND published_at IS NULL) AS q ON message_id = id
 WHERE o.sink IS NOT NULL;

CREATE OR REPLACE VIEW hookonce_messages AS
SELECT created_at, aggregate_type, aggregate_id, event_type,
       CASE WHEN skipped_at IS NOT NULL THEN 'skipped' WHEN delivered_to IS NULL THEN 'ignored' ELSE 'published' END AS state,
       attempts, published_at, delivered_to, last_error
  FROM outbox WHERE published_at IS NOT NULL
UNION ALL
SELECT created_at, aggregate_type, aggregate_id, event_type, state, attempts, NULL, delivered_to, last_error
  FROM hookonce_unsent WHERE leads;

DROP VIEW IF EXISTS hookonce_queued;
-- A view of the user's own keeps these two unused columns.
DO $$ BEGIN
    ALTER TABLE outbox DROP IF EXISTS lease_token, DROP IF EXISTS seen_by;
EXCEPTION WHEN dependent_objects_still_exist THEN
    NULL;
END $$;
ALTER TABLE hookonce_queue
    DROP blocked, DROP follows, DROP arrived_at, DROP counted_at, DROP probes, DROP recoveries, ALTER state SET NOT NULL,
    ADD CHECK (state IN ('new', 'blocked', 'pending', 'sending', 'retrying', 'dead', 'withheld')), ADD CHECK (isfinite(available_at));

CREATE INDEX hookonce_queue_due ON hookonce_queue (sink, state, tenant, available_at, message_id)
    WHERE state IN ('pending', 'sending', 'retrying');
CREATE INDEX hookonce_queue_new ON hookonce_queue (message_id) WHERE state = 'new';
CREATE INDEX hookonce_queue_line ON hookonce_queue (order_key, ordered_at, message_id)
    WHERE state IN ('new', 'blocked', 'dead', 'withheld') AND order_key IS NOT NULL;
CREATE UNIQUE INDEX hookonce_queue_head ON hookonce_queue (order_key)
    WHERE state NOT IN ('new', 'blocked', 'dead', 'withheld') AND order_key IS NOT NULL;
CREATE INDEX hookonce_queue_attempted ON hookonce_queue (state, attempts) WHERE attempts > 0 OR last_error IS NOT NULL;
CREATE INDEX hookonce_queue_outage ON hookonce_queue (outage, available_at) WHERE outage IS NOT NULL;


-- Into the queue

CREATE FUNCTION hookonce_enqueue(forwards bigint[], sink text, tenant text, delay interval, resent boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO hookonce_queue (message_id, sink, tenant, state, order_key, ordered_at, latest, resent, available_at, delayed_until, first_due_at)
    SELECT id, sink, tenant, CASE WHEN order_key IS NULL THEN 'pending' ELSE 'new' END, order_key, coalesce(arrived_at, 'epoch'), time_place,
           resent, coalesce(now() + delay, now()), now() + delay, now() + delay
      FROM unnest(forwards) AS id LEFT JOIN LATERAL (SELECT * FROM hookonce_arrivals WHERE message_id = id OFFSET 0) AS arrival ON true;
END $$;

CREATE FUNCTION hookonce_note_arrivals(provider text, endpoint text, rule jsonb, forwards bigint[], events text[], aggregates jsonb)
RETURNS void LANGUAGE plpgsql AS $$
#variable_conflict use_column
BEGIN
    INSERT INTO hookonce_arrivals (message_id, order_key, arrived_at, order_place, time_place, event_us)
    SELECT id, key,
           -- An event that is arriving now is the newest, even if it waited for a lock or a clock was set back.
           CASE WHEN arrival < now() THEN arrival
                ELSE greatest(arrival, (SELECT arrived_at FROM hookonce_arrivals WHERE order_key = key ORDER BY arrived_at DESC LIMIT 1)) END,
           rule ->> 'order', time_place, event_us
      FROM unnest(forwards, events) AS forward (id, event),
           hookonce_order_key(rule ->> 'sink', aggregates ->> event) AS key,
           (SELECT CASE WHEN rule @> '{"latest": true}' THEN coalesce(rule ->> 'time', 'off') END) AS under_latest (time_place),
           LATERAL (
             -- An event that was stored late says when it arrived. A spool that did not say so has left a row in the history.
             SELECT least(received_at, timestamptz 'epoch' + (request ->> 'arrived_us')::bigint * interval '1 microsecond',
                          CASE WHEN received_at < now() AND (request ? 'arrived_us') IS NOT TRUE
                               THEN (SELECT min(at) FROM hookonce_history WHERE (endpoint, event_id) = ($2, event)) END) AS arrival,
                    CASE WHEN time_place <> 'off' THEN hookonce_event_time(time_place, payload, request, received_at) END AS event_us
               FROM webhook_inbox WHERE (provider, endpoint, event_id) = ($1, $2, event) OFFSET 0) AS receipt
     WHERE key IS NOT NULL;
END $$;

CREATE OR REPLACE FUNCTION hookonce_forward(provider text, endpoint text, event_ids text[], sinks jsonb) RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    rule     jsonb;
    target   text;
    selected text[]; -- the events that meet the conditions of "when"
    matching record; -- arrays with an element for each event that passes the filters
    written  record; -- the same for each new forward
    tenant   text := split_part($2, '/', 2);
    prefix   text := coalesce(nullif(tenant, '') || '/', '');
BEGIN
    FOR n IN 0..jsonb_array_length(sinks) - 1 LOOP
        rule := sinks -> n;
        target := rule ->> 'sink';
        selected := event_ids;
        IF rule ? 'when' THEN
            -- Any of a path's values may match. Most paths have only the one that #>> finds, which costs less.
            selected := ARRAY(
                SELECT event FROM unnest(event_ids) AS event, LATERAL (
                       SELECT payload, request FROM webhook_inbox
                        WHERE (provider, endpoint, event_id) = ($1, $2, event)
                          AND (NOT rule ? 'types' OR hookonce_matches(lower(event_type), lower(rule ->> 'types')::jsonb))
                       OFFSET 0) AS receipt
                 WHERE NOT EXISTS (
                       SELECT FROM jsonb_each(rule -> 'when') AS condition (place, patterns)
                        WHERE NOT CASE WHEN starts_with(place, 'body:')
                                       THEN hookonce_matches(payload #>> hookonce_steps(substr(place, 6)), patterns)
                                            OR EXISTS (SELECT FROM hookonce_values(payload, hookonce_steps(substr(place, 6))) AS value
                                                        WHERE hookonce_matches(value, patterns))
                                       ELSE hookonce_matches(hookonce_place(place, payload, request), patterns) END));
        END IF;
        -- aggregates maps each ordered event to its aggregate, and is null if there is none.
        SELECT array_agg(event) AS events, array_agg(event_type) AS types, array_agg(test) AS tests, array_agg(occurrence) AS occurrences,
               jsonb_object_agg(event, prefix || CASE WHEN octet_length(ordered_by) <= 255 THEN ordered_by
                                                      ELSE encode(sha256(convert_to(ordered_by, 'UTF8')), 'hex') END)
                 FILTER (WHERE ordered_by IS NOT NULL) AS aggregates
          INTO matching
          FROM unnest(selected) AS event, LATERAL (
               SELECT event_type, test, hookonce_place(rule ->> 'order', payload, request) AS ordered_by,
                      request -> 'occurrences' ->> event_type AS occurrence
                 FROM webhook_inbox
                WHERE (provider, endpoint, event_id) = ($1, $2, event) AND event_type <> 'hookonce.selftest'
                  AND coalesce(last_error, '') NOT IN ('not for this endpoint: livemode', 'not for this endpoint: account')
                  AND (raw_body IS NOT NULL OR payload <> '{}')
                  AND (NOT rule ? 'types' OR hookonce_matches(lower(event_type), lower(rule ->> 'types')::jsonb))
               OFFSET 0) AS receipt;
        CONTINUE WHEN matching.events IS NULL;
        IF rule ? 'preview' THEN
            RETURN QUERY SELECT unnest(matching.events);
            CONTINUE;
        END IF;
        -- The forwards of an aggregate commit in the order of their arrival. Several events lock the whole sink: a lock for
        -- each could deadlock, or fill the lock table.
        IF matching.aggregates IS NOT NULL AND cardinality(event_ids) > 1 THEN
            PERFORM pg_advisory_xact_lock(730947121, hashtext(current_schema || ':' || target));
        ELSIF matching.aggregates IS NOT NULL THEN
            PERFORM pg_advisory_xact_lock_shared(730947121, hashtext(current_schema || ':' || target)),
                    pg_advisory_xact_lock(730947122, hashtext(concat_ws(':', current_schema, target, matching.aggregates ->> event_ids[1])));
        END IF;

        -- The key of an event with a recurring id ends in the time of this occurrence, because a restore or a purge makes the
        -- inbox use the id again.
        WITH inserted AS (
            INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key,
                                source_provider, source_endpoint, source_event_id, test, ordered, routing)
            SELECT target, 'forward:' || target, coalesce(matching.aggregates ->> event, prefix || 'event:' || event), type,
                   jsonb_build_object('event_id', event), concat(concat_ws(':', 'webhook', event, $1, $2, 'to', target), '~' || occurrence),
                   $1, $2, event, test, (matching.aggregates ? event) IS TRUE, 1
              FROM unnest(matching.events, matching.types, matching.tests, matching.occurrences) AS m (event, type, test, occurrence)
                ON CONFLICT (idempotency_key) DO NOTHING
            RETURNING id, source_event_id)
        SELECT array_agg(id) AS ids, array_agg(source_event_id) AS events INTO written FROM inserted;
        CONTINUE WHEN written.ids IS NULL;
        IF matching.aggregates IS NOT NULL THEN
            PERFORM hookonce_note_arrivals($1, $2, rule, written.ids, written.events, matching.aggregates);
        END IF;
        RETURN QUERY SELECT unnest(written.events)
                       FROM hookonce_enqueue(written.ids, target, tenant, (rule ->> 'delay_ms')::integer * interval '1 millisecond', false);
    END LOOP;
END $$;

CREATE FUNCTION hookonce_requeue(messages bigint[]) RETURNS bigint[]
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    forwards bigint[] := ARRAY(
        SELECT message FROM unnest(messages) AS message
         WHERE (SELECT published_at IS NULL AND sink IS NOT NULL FROM outbox WHERE id = message)
           AND (SELECT true FROM hookonce_queue WHERE message_id = message LIMIT 1) IS NULL);
BEGIN
    -- A forward from before schema version 26 shows only by its aggregate that it is ordered, and may have no arrival.
    WITH requeued AS (
        UPDATE outbox
           SET routing = 1,
               ordered = ordered OR aggregate_id <> concat(nullif(split_part(source_endpoint, '/', 2), '') || '/', 'event:', source_event_id)
         WHERE id = ANY (forwards)
        RETURNING *)
    INSERT INTO hookonce_arrivals (message_id, order_key, arrived_at)
    SELECT id, hookonce_order_key(sink, aggregate_id), created_at FROM requeued WHERE ordered
        ON CONFLICT DO NOTHING;
    PERFORM hookonce_enqueue(array_agg(id), sink, split_part(coalesce(source_endpoint, ''), '/', 2), NULL, true)
       FROM outbox WHERE id = ANY (forwards) GROUP BY sink, source_endpoint;
    RETURN forwards;
END $$;


-- Out of the queue

CREATE FUNCTION hookonce_queue_finish(ids bigint[], target text, outcome text, results jsonb DEFAULT '{}') RETURNS SETOF bigint
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    delivered text[] := CASE outcome WHEN 'delivered' THEN ARRAY[target] END;
    skipped   text[] := CASE outcome WHEN 'skipped' THEN ARRAY[target] END;
    finished  bigint[];
BEGIN
    IF outcome = 'superseded' THEN
        PERFORM hookonce_queue_inherit(ids);
    END IF;
    -- A message is finished with its last delivery, unless it must be routed again.
    WITH last AS (
        UPDATE outbox
           SET published_at = now(), routing = NULL, delivered_to = delivered_to || delivered, skipped_sinks = skipped_sinks || skipped,
               skipped_at = CASE WHEN outcome <> 'delivered' OR skipped_sinks IS NOT NULL THEN now() END, superseded = outcome = 'superseded',
               (attempts, first_sent_at) = (SELECT greatest(max(attempts), cardinality(delivered), 0), min(first_sent_at)
                                              FROM hookonce_queue WHERE message_id = id),
               (last_error, confirmed_at, response_status, response_ms, response) = (
                 SELECT CASE WHEN outcome = 'superseded' THEN 'superseded by a newer event'
                             WHEN outcome = 'skipped' OR skipped_sinks IS NOT NULL THEN 'skipped' ELSE error END,
                        CASE WHEN echoed THEN now() END, status, duration_ms, r.response
                   FROM jsonb_to_record(nullif(results -> id::text, 'null'))
                        AS r (error text, echoed boolean, status integer, duration_ms integer, response text))
         WHERE id = ANY (ids) AND nullif(routing, 0) IS NOT NULL
           AND (SELECT true FROM hookonce_queue WHERE message_id = id AND sink <> target LIMIT 1) IS NULL
        RETURNING id)
    SELECT ARRAY(TABLE last) INTO finished;
    RETURN QUERY
    WITH removed AS (DELETE FROM hookonce_queue WHERE message_id = ANY (ids) AND sink = target RETURNING order_key, state)
    SELECT DISTINCT order_key FROM removed WHERE order_key IS NOT NULL AND state <> 'blocked';
    IF cardinality(finished) < cardinality(ids) THEN
        UPDATE outbox SET delivered_to = delivered_to || delivered, skipped_sinks = skipped_sinks || skipped
         WHERE id = ANY (ARRAY(SELECT unnest(ids) EXCEPT SELECT unnest(finished)));
    END IF;
END $$;

CREATE FUNCTION hookonce_queue_inherit(superseded bigint[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    ended record;
BEGIN
    FOR ended IN
        SELECT order_key, min(ordered_at) AS ordered_at, min(first_due_at) AS first_due_at,
               min(least(waiting_since, coalesce(delayed_until, (SELECT created_at FROM outbox WHERE id = message_id)))) AS waiting_since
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


-- Order and latest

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
    -- For 1.3.0, which stored no rule: its forwards come under that of the next one that has a rule.
    IF place IS NULL AND own.order_place IS NULL AND NOT resend THEN
        place := (SELECT time_place FROM (SELECT * FROM hookonce_arrivals WHERE order_key = own.order_key AND arrived_at >= own.arrived_at
                                           ORDER BY arrived_at, message_id LIMIT 20) AS next
                   WHERE coalesce(order_place, time_place) IS NOT NULL ORDER BY arrived_at, message_id LIMIT 1);
    END IF;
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

CREATE FUNCTION hookonce_queue_supersede(forwards bigint[], deadline timestamptz) RETURNS SETOF bigint LANGUAGE plpgsql AS $$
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
        INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
        SELECT 'outbox', sink, (SELECT idempotency_key FROM outbox WHERE id = message_id), 'applied_with_error',
               jsonb_build_object('error', last_error, 'advice', 'also marked as applied; replay it if the effect is missing',
                                  'attempts', attempts, 'message', message_id)
          FROM hookonce_queue WHERE ending.applied AND message_id = ANY (ending.ids) AND (failed_attempt = attempts OR failed_attempt > 0 AND attempts = 0)
            ON CONFLICT (provider, endpoint, event_id, reason)
            DO UPDATE SET detail = excluded.detail, created_at = now(), resolved_at = NULL, note = NULL;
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

CREATE FUNCTION hookonce_queue_settle(keys bigint[], with_latest boolean, admitted bigint[] DEFAULT '{}') RETURNS integer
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
            UPDATE hookonce_queue SET state = CASE attempts WHEN 0 THEN 'pending' ELSE 'retrying' END, available_at = greatest(available_at, now())
             WHERE ctid = ANY (ARRAY(SELECT ctid FROM hookonce_queue WHERE ctid = ANY (firsts) FOR NO KEY UPDATE SKIP LOCKED))
            RETURNING order_key)
        SELECT undecided || ARRAY(SELECT unnest(headless) EXCEPT TABLE heads) INTO undecided;
    END IF;

    IF undecided <> '{}' THEN
        INSERT INTO hookonce_unsettled SELECT DISTINCT unnest(undecided);
    END IF;
    RETURN (SELECT count(DISTINCT key) FROM unnest(undecided) AS key);
END $$;

CREATE FUNCTION hookonce_queue_admit(most integer) RETURNS integer
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    arrived   record;
    unsettled bigint[];
    undecided integer;
BEGIN
    PERFORM pg_advisory_xact_lock('hookonce_queue'::regclass::oid::integer, 45);
    SELECT count(*), array_agg(ctid) AS rows, array_agg(order_key) AS keys,
           coalesce(array_agg(message_id) FILTER (WHERE latest IS NOT NULL), '{}') AS under_latest
      INTO arrived
      FROM (SELECT ctid, * FROM hookonce_queue WHERE state = 'new' ORDER BY message_id LIMIT most FOR NO KEY UPDATE SKIP LOCKED) AS oldest;
    WITH taken AS (DELETE FROM hookonce_unsettled
                    WHERE order_key = ANY (ARRAY(SELECT order_key FROM hookonce_unsettled ORDER BY 1 LIMIT most)) RETURNING order_key)
    SELECT ARRAY(SELECT DISTINCT order_key FROM taken) INTO unsettled;
    IF arrived.count = 0 AND unsettled = '{}' THEN
        RETURN 0;
    END IF;
    undecided := hookonce_queue_settle(ARRAY(SELECT DISTINCT unnest(arrived.keys || unsettled)),
                                       arrived.under_latest <> '{}' OR unsettled <> '{}', arrived.under_latest);
    -- Those that were superseded, or have become heads, are no longer at their ctid.
    UPDATE hookonce_queue SET state = 'blocked', attempts = 0 WHERE ctid = ANY (arrived.rows);
    RETURN arrived.count + greatest(cardinality(unsettled) - undecided, 0);
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_summarize(ids bigint[], delivered jsonb DEFAULT NULL, routed bigint DEFAULT NULL)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    -- That dispatcher lists its confirmed forwards in a setting, as ",ID,ID,".
    PERFORM hookonce_queue_finish(ARRAY[id], sink, 'delivered', jsonb_build_object(id, jsonb_build_object('echoed', echoed)))
       FROM unnest(ids) AS id, unnest((delivered ->> id::text)::text[]) AS sink,
            LATERAL (SELECT strpos(current_setting('hookonce.confirmed', true), ',' || id || ',') > 0) AS listed (echoed);
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_advance(order_keys bigint[], after_ids bigint[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO hookonce_unsettled SELECT key FROM unnest(order_keys) AS key WHERE key IS NOT NULL;
END $$;

CREATE FUNCTION hookonce_queue_released() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.state := CASE WHEN NOT isfinite(NEW.available_at) THEN 'dead' WHEN NEW.attempts = 0 THEN 'pending' ELSE 'retrying' END;
    NEW.available_at := CASE NEW.state WHEN 'dead' THEN now() ELSE NEW.available_at END;
    PERFORM hookonce_queue_advance(ARRAY[NEW.order_key], NULL);
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_queue_released BEFORE UPDATE OF failed_attempt ON hookonce_queue FOR EACH ROW
    WHEN (NEW.state = 'sending' AND NEW.lease_token IS NULL) EXECUTE FUNCTION hookonce_queue_released();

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
    -- out may get here after its forward has lost its turn: an event that arrived earlier is in line, and this one is
    -- sent again later; or it has left the queue unsent, and a later event has arrived.
    INSERT INTO hookonce_applied (message)
    SELECT forward
     WHERE NOT coalesce((SELECT first_sent_at IS NOT NULL AND (state <> 'sending' OR available_at <= now())
                                AND ((SELECT (ordered_at, message_id) < (q.ordered_at, forward) FROM hookonce_queue
                                       WHERE order_key = q.order_key AND state IN ('new', 'blocked', 'dead', 'withheld')
                                       ORDER BY ordered_at, message_id LIMIT 1)
                                     OR (SELECT (ordered_at, message_id) < (q.ordered_at, forward) FROM hookonce_queue
                                          WHERE order_key = q.order_key AND state NOT IN ('new', 'blocked', 'dead', 'withheld')))
                           FROM hookonce_queue AS q WHERE message_id = forward LIMIT 1),
                        (SELECT superseded OR EXISTS (
                                  SELECT FROM hookonce_arrivals AS own, hookonce_arrivals AS later
                                   WHERE own.message_id = forward AND later.order_key = own.order_key
                                     AND (later.arrived_at, later.message_id) > (own.arrived_at, forward))
                           FROM outbox WHERE id = forward AND skipped_at IS NOT NULL),
                        false)
        ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;


-- What SQL on outbox does to the queue

CREATE FUNCTION hookonce_dequeue(message bigint, sinks text[], OUT most_attempts integer, OUT sent_since timestamptz) LANGUAGE plpgsql AS $$
BEGIN
    WITH removed AS (
        DELETE FROM hookonce_queue WHERE message_id = message AND (sinks IS NULL OR sink = ANY (sinks)) RETURNING *
    ), unsettled AS (
        INSERT INTO hookonce_unsettled SELECT order_key FROM removed WHERE order_key IS NOT NULL AND state <> 'blocked'
    )
    SELECT max(attempts), min(first_sent_at) INTO most_attempts, sent_since FROM removed;
END $$;

CREATE FUNCTION hookonce_message_withdrawn() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    ended text[] := NEW.delivered_to || NEW.skipped_sinks || '{}'::text[];
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF NEW.published_at IS NOT NULL THEN
        SELECT greatest(NEW.attempts, most_attempts), coalesce(NEW.first_sent_at, sent_since), NULL
          INTO NEW.attempts, NEW.first_sent_at, NEW.routing FROM hookonce_dequeue(OLD.id, NULL);
    ELSIF (hookonce_dequeue(OLD.id, ended)).most_attempts IS NOT NULL OR NOT ended @> (OLD.delivered_to || OLD.skipped_sinks) THEN
        NEW.routing := 0;
    END IF;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_message_withdrawn BEFORE UPDATE OF published_at, redacted, delivered_to, skipped_sinks ON outbox FOR EACH ROW
    WHEN (OLD.published_at IS NULL AND NEW.routing IS NOT NULL) EXECUTE FUNCTION hookonce_message_withdrawn();

CREATE OR REPLACE FUNCTION hookonce_message_redacted() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    NEW.redacted := true;
    NEW.response := NULL;
    DELETE FROM hookonce_attempts WHERE message_id = OLD.id;
    IF isfinite(NEW.published_at) IS NOT TRUE THEN
        NEW.published_at := now();
        NEW.skipped_at := now();
        NEW.last_error := 'skipped';
    END IF;
    RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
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

CREATE FUNCTION hookonce_message_deleted() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'TRUNCATE' THEN
        DELETE FROM hookonce_queue;
        DELETE FROM hookonce_attempts;
        DELETE FROM hookonce_applied;
        DELETE FROM hookonce_arrivals;
        RETURN NULL;
    END IF;
    IF OLD.published_at IS NULL THEN
        PERFORM hookonce_dequeue(OLD.id, NULL);
    END IF;
    DELETE FROM hookonce_attempts WHERE message_id = OLD.id;
    IF OLD.sink IS NOT NULL THEN
        DELETE FROM hookonce_applied WHERE message = OLD.id;
        DELETE FROM hookonce_arrivals WHERE message_id = OLD.id;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_message_deleted AFTER DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION hookonce_message_deleted();
CREATE TRIGGER hookonce_messages_truncated AFTER TRUNCATE ON outbox EXECUTE FUNCTION hookonce_message_deleted();


-- Handlers

CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    ours   text := current_setting('search_path');
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := to_regprocedure(handler);
    single boolean := handler LIKE '%(jsonb)' OR handler LIKE '%("jsonb")'; -- one argument; quote_all_identifiers adds the quotes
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

CREATE FUNCTION hookonce_binding_replaces() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    built_in text[] := '{invoice.created, invoice.updated, invoice.finalized, invoice.paid, invoice.voided,
                         invoice.deleted, invoice.marked_uncollectible}';
    bound    text[];
BEGIN
    EXECUTE format('SELECT array_agg(event_type) FROM %s WHERE provider = $1', TG_RELID::regclass) INTO bound USING NEW.provider;
    IF NEW.provider = 'stripe' AND NEW.event_type = ANY (built_in) AND NOT bound @> built_in THEN
        RAISE WARNING 'this binding replaces the built-in handler for %, so the invoices and the ledger will miss these events',
                      NEW.event_type
            USING HINT = 'To keep the ledger, use a trigger instead; see handlers.md. Ignore this if builtin_handlers is off.';
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_binding_replaces AFTER INSERT OR UPDATE OF provider, event_type ON webhook_handlers
    FOR EACH ROW EXECUTE FUNCTION hookonce_binding_replaces();


-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_message_deleted, hookonce_message_redacted, hookonce_message_withdrawn FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
                   FROM (SELECT oid::regclass::text, relacl, relowner FROM pg_class
                          WHERE oid = ANY ('{hookonce_unsettled,hookonce_queue_states,hookonce_unsent}'::regclass[])
                         UNION ALL
                         SELECT 'FUNCTION ' || oid::regprocedure, proacl, proowner FROM pg_proc
                          WHERE oid = ANY ('{hookonce_message_deleted,hookonce_message_redacted,hookonce_message_withdrawn}'::regproc[]))
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    -- A role gets each privilege if it has the one beside it.
    FOR given IN
        SELECT DISTINCT privileges, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
          FROM (VALUES ('webhook_inbox', 'INSERT', 'SELECT (id, source_event_id) ON outbox'),
                       ('webhook_inbox', 'INSERT', 'INSERT ON hookonce_queue'),
                       ('webhook_inbox', 'INSERT', 'SELECT, INSERT ON hookonce_arrivals'),
                       ('webhook_inbox', 'INSERT', 'EXECUTE ON FUNCTION hookonce_enqueue, hookonce_note_arrivals, hookonce_order_key, hookonce_event_time'),
                       ('hookonce_queue', 'SELECT', 'SELECT ON hookonce_queue_states, hookonce_unsent'),
                       ('hookonce_queue', 'DELETE', 'SELECT, INSERT, DELETE ON hookonce_unsettled'),
                       ('hookonce_queue', 'DELETE', 'UPDATE (ordered, confirmed_at, superseded, replay, response_status, response_ms, response) ON outbox'),
                       ('hookonce_queue', 'DELETE', 'EXECUTE ON FUNCTION hookonce_requeue, hookonce_queue_admit, hookonce_queue_settle,
                          hookonce_queue_supersede, hookonce_queue_inherit, hookonce_queue_finish, hookonce_superseded, hookonce_forward_time'),
                       ('outbox', 'DELETE', 'UPDATE (response) ON outbox')) AS wanted (relation, privilege, privileges)
               JOIN pg_class AS c ON c.oid = relation::regclass, aclexplode(c.relacl)
         WHERE privilege_type = privilege AND grantee <> c.relowner
    LOOP
        EXECUTE format('GRANT %s TO %s', given.privileges, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (45, 'delivery_states');
