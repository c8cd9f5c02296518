-- 043: latest = on goes by the provider's time, an operator can send a superseded forward, and forwards can be delayed.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 043_event_times.sql

-- In the order of a delivery, which would otherwise deadlock with this migration.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue, hookonce_arrivals;

ALTER TABLE hookonce_arrivals ADD COLUMN time_place text;
ALTER TABLE hookonce_arrivals ADD COLUMN event_us bigint;
ALTER TABLE hookonce_queue ADD COLUMN delayed_until timestamptz;
ALTER TABLE hookonce_queue ADD COLUMN first_due_at timestamptz;
ALTER TABLE hookonce_queue ADD COLUMN overrules bigint;

CREATE FUNCTION hookonce_event_time(place text, payload jsonb, request jsonb, received_at timestamptz) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
    date_time CONSTANT text := '^([0-9]{4}-[0-9]{2}-[0-9]{2}[T ]|([a-z]{3}, )?[0-9]{1,2} [a-z]{3} [0-9]{4} )'
                               || '[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,12})?';
    written text := hookonce_place(place, payload, request);
    us      numeric;
BEGIN
    -- Since 2001, seconds have 10 digits, milliseconds 13, microseconds 16 and nanoseconds 19.
    IF written ~ '^[0-9]{10}([0-9]{3}){0,3}(\.[0-9]{1,30})?$' THEN
        us := concat(written, 'e', 16 - length(split_part(written, '.', 1)))::numeric;
    ELSIF written ~* (date_time || ' ?(Z|UTC|GMT|[+-][0-9]{2}(:?[0-9]{2})?)$') THEN
        us := (extract(epoch FROM written::timestamptz) * 1000000)::bigint;
    ELSIF written ~* (date_time || '$') AND place ~* '(utc|gmt)$' THEN -- a local time would run backwards once a year
        us := (extract(epoch FROM written::timestamp) * 1000000)::bigint;
    END IF;
    -- An earlier time is a placeholder, such as 0. A later one would supersede the events that follow it.
    RETURN CASE WHEN us BETWEEN 1e15 AND extract(epoch FROM received_at + interval '5 minutes') * 1000000 THEN us END;
EXCEPTION WHEN data_exception THEN -- such as 30 February
    RETURN NULL;
END $$;

CREATE FUNCTION hookonce_forward_time(arrival hookonce_arrivals, place text) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF place = 'off' OR place = arrival.time_place THEN
        RETURN CASE WHEN place <> 'off' THEN arrival.event_us END;
    END IF;
    RETURN (SELECT (SELECT hookonce_event_time(place, w.payload, request, received_at) FROM webhook_inbox AS w
                     WHERE (provider, endpoint, event_id) = (source_provider, source_endpoint, source_event_id))
              FROM outbox WHERE id = arrival.message_id);
END $$;

CREATE FUNCTION hookonce_order_by_time(key bigint, unsent bigint[], INOUT place text)
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    recent bigint[];
    newest hookonce_arrivals;
BEGIN
    IF place = 'off' THEN
        RETURN;
    END IF;
    -- An earlier call has left the newest event last. The margin is for those that no call has read from this place.
    recent := unsent || ARRAY(SELECT message_id FROM hookonce_arrivals WHERE order_key = key
                               ORDER BY arrived_at DESC, message_id * 1 DESC LIMIT 20);
    IF place IS NULL THEN -- the programs of 1.2.0 name none
        place := coalesce((SELECT time_place FROM hookonce_arrivals WHERE message_id = ANY (recent) AND time_place IS NOT NULL
                            ORDER BY message_id + 0 DESC LIMIT 1), 'off');
    END IF;
    UPDATE hookonce_arrivals AS a SET time_place = place, event_us = hookonce_forward_time(a, place)
     WHERE message_id = ANY (ARRAY(SELECT message_id FROM hookonce_arrivals
                                    WHERE message_id = ANY (recent) AND coalesce(time_place, 'off') <> place FOR UPDATE SKIP LOCKED));
    SELECT * INTO newest
      FROM (SELECT * FROM hookonce_arrivals WHERE message_id = ANY (recent) AND time_place = place AND event_us IS NOT NULL
             ORDER BY event_us DESC, arrived_at DESC, message_id DESC OFFSET 0) AS timed
     WHERE (SELECT last_error IS DISTINCT FROM 'superseded by a newer event' FROM outbox WHERE id = message_id) LIMIT 1;
    UPDATE hookonce_arrivals SET arrived_at = newest.arrived_at - interval '1 microsecond'
     WHERE message_id = ANY (ARRAY(SELECT message_id FROM hookonce_arrivals
                                    WHERE order_key = key AND arrived_at >= newest.arrived_at
                                      AND time_place = place AND event_us < newest.event_us FOR UPDATE SKIP LOCKED));
END $$;

CREATE FUNCTION hookonce_superseded(forward bigint, place text, attempted boolean DEFAULT false) RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    own      hookonce_arrivals := (SELECT a FROM hookonce_arrivals AS a WHERE message_id = forward);
    own_us   bigint := hookonce_forward_time(own, place);
    since    timestamptz := own.arrived_at;
    delivery record;
BEGIN
    SELECT overrules, first_due_at <= now() AND last_error IS NULL AND NOT attempted AS is_overdue
      INTO delivery FROM hookonce_queue WHERE message_id = forward;
    -- Unless hookonce_order_by_time has placed this forward, a newer event may have arrived before it.
    IF own_us IS NOT NULL AND own.time_place IS DISTINCT FROM place THEN
        since := (SELECT min(arrived_at) FROM (SELECT arrived_at FROM hookonce_arrivals WHERE order_key = own.order_key AND arrived_at <= since
                                                ORDER BY arrived_at DESC LIMIT 20) AS earlier);
    END IF;
    RETURN EXISTS (
        SELECT FROM (SELECT message_id, arrived_at, hookonce_forward_time(a, place) AS event_us FROM hookonce_arrivals AS a
                      WHERE order_key = own.order_key AND arrived_at >= since
                        AND message_id + 0 <> forward AND message_id + 0 > coalesce(delivery.overrules, 0)
                      ORDER BY arrived_at DESC OFFSET 0) AS other
         -- A time counts only against a time, and an arrival only between events without one or with the same.
         WHERE (event_us IS NULL) = (own_us IS NULL)
           AND (coalesce(event_us, 0), arrived_at, message_id) > (coalesce(own_us, 0), own.arrived_at, forward)
           -- Skipping the newer event gives the turn back to the forwards that were written before it. An event that was
           -- itself superseded, perhaps by another event_time, has no turn to keep.
           AND (SELECT skipped_at IS NULL OR id < forward AND last_error IS DISTINCT FROM 'superseded by a newer event'
                  FROM outbox WHERE id = other.message_id)
           -- Otherwise nothing would be sent for as long as events follow each other within the delay.
           AND (delivery.is_overdue
                AND (SELECT delayed_until > now() FROM hookonce_queue WHERE message_id = other.message_id LIMIT 1)) IS NOT TRUE);
END $$;

-- These run with their caller's privileges on the tables.
GRANT EXECUTE ON FUNCTION hookonce_event_time(text, jsonb, jsonb, timestamptz) TO PUBLIC;
GRANT EXECUTE ON FUNCTION hookonce_forward_time(hookonce_arrivals, text) TO PUBLIC;
GRANT EXECUTE ON FUNCTION hookonce_superseded(bigint, text, boolean) TO PUBLIC;

CREATE OR REPLACE FUNCTION hookonce_supersede(anchor hookonce_applied, sink text, aggregate_id text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
#variable_conflict use_column
DECLARE
    older     bigint[];
    first_due timestamptz;
    unsent    bigint[];
    place     text;
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %s, pg_temp', typnamespace::regnamespace), true)
       FROM pg_type WHERE oid = pg_typeof(anchor);
    unsent := ARRAY(SELECT id FROM outbox
                     WHERE published_at IS NULL AND aggregate_type = 'forward:' || $2 AND aggregate_id = $3 AND sink = $2);
    place := hookonce_order_by_time(hookonce_order_key($2, $3), unsent, nullif(current_setting('hookonce.event_time', true), ''));
    older := ARRAY(
        SELECT id FROM outbox
         WHERE id = ANY (unsent) AND coalesce(published_at, '-infinity') = '-infinity'
           AND (SELECT true FROM hookonce_queue WHERE message_id = id AND lease_token IS NOT NULL AND available_at > now()) IS NULL
           AND hookonce_superseded(id, place)
           FOR UPDATE SKIP LOCKED);
    IF older = '{}' THEN
        RETURN;
    END IF;
    first_due := (SELECT min(first_due_at) FROM hookonce_queue WHERE message_id = ANY (older));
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
    IF first_due IS NOT NULL THEN
        UPDATE hookonce_queue SET first_due_at = first_due WHERE message_id = ANY (ARRAY(
            SELECT message_id FROM hookonce_queue
             WHERE message_id = ANY (unsent) AND first_due_at > first_due
               AND (SELECT true FROM outbox WHERE id = message_id FOR NO KEY UPDATE SKIP LOCKED)
               FOR NO KEY UPDATE SKIP LOCKED));
    END IF;
END $$;

CREATE OR REPLACE FUNCTION hookonce_enqueue() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    -- An assignment, because it costs less than PERFORM.
    path text := set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    delay interval;
BEGIN
    IF TG_OP = 'INSERT' THEN
        PERFORM hookonce_enqueue_forwards(ARRAY(SELECT ROW(f.*)::outbox FROM forwards AS f WHERE routing = 1));
        IF current_setting('hookonce.forwarding') <> '0' THEN
            delay := current_setting('hookonce.forwarding')::integer * interval '1 millisecond';
            UPDATE hookonce_queue SET available_at = available_at + delay, delayed_until = now() + delay, first_due_at = now() + delay
             WHERE message_id = ANY (ARRAY(SELECT id FROM forwards));
        END IF;
        RETURN NULL;
    END IF;
    -- A forward that was finished before schema version 26 shows only by its arrival that it is ordered.
    NEW.ordered := NEW.ordered OR EXISTS (SELECT FROM hookonce_arrivals WHERE message_id = NEW.id);
    PERFORM hookonce_enqueue_forwards(ARRAY[NEW::outbox])
      WHERE (NEW.sink = ANY (NEW.delivered_to || NEW.skipped_sinks)) IS NOT TRUE
        AND NOT EXISTS (SELECT FROM hookonce_queue WHERE message_id = NEW.id);
    -- The setting says that an operator has chosen these messages one by one.
    IF OLD.skipped_at IS NOT NULL AND current_setting('hookonce.chosen', true) = 'on' THEN
        UPDATE hookonce_queue SET overrules = (SELECT max(message_id) FROM hookonce_arrivals) WHERE message_id = NEW.id;
    END IF;
    PERFORM hookonce_queue_summarize(ARRAY[NEW.id], NULL, 1);
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION hookonce_forward(provider text, endpoint text, event_ids text[], sinks jsonb) RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    rule       jsonb;
    target     text;
    selected   text[]; -- the events that meet the conditions of "when"
    matching   record; -- arrays with an element for each event that passes the filters
    key_suffix text;
    setting    text;   -- an assignment costs less than PERFORM
    tenant     text := coalesce(nullif(split_part($2, '/', 2), '') || '/', '');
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
        SELECT array_agg(event) AS events, array_agg(event_type) AS types, array_agg(test) AS tests,
               array_agg(occurrence) AS occurrences,
               array_agg(tenant || CASE WHEN ordered_by IS NULL THEN 'event:' || event
                                        WHEN octet_length(ordered_by) <= 255 THEN ordered_by
                                        ELSE encode(sha256(convert_to(ordered_by, 'UTF8')), 'hex') END) AS aggregates,
               array_agg(ordered_by IS NOT NULL) AS ordered, count(ordered_by) > 0 AS any_ordered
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
        -- The forwards of an aggregate are written one transaction at a time. Several events lock the whole sink: a
        -- lock for each could deadlock, or fill the lock table.
        IF matching.any_ordered AND cardinality(event_ids) > 1 THEN
            PERFORM pg_advisory_xact_lock(730947121, hashtext(current_schema || ':' || target));
        ELSIF matching.any_ordered THEN
            PERFORM pg_advisory_xact_lock_shared(730947121, hashtext(current_schema || ':' || target)),
                    pg_advisory_xact_lock(730947122, hashtext(current_schema || ':' || target || ':' || matching.aggregates[1]));
        END IF;

        -- The setting makes the trigger hookonce_enqueue add the forwards to the sink's queue, with this delay. A responder
        -- may read only the key of a message, so the event id is cut out of that. The key of an event with a recurring
        -- id ends in the time of this occurrence, because a restore or a purge makes the inbox use the id again.
        setting := set_config('hookonce.forwarding', coalesce(rule ->> 'delay_ms', '0'), true);
        key_suffix := concat_ws(':', '', $1, $2, 'to', target);
        RETURN QUERY
        INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key,
                            source_provider, source_endpoint, source_event_id, test, ordered, routing)
        SELECT target, 'forward:' || target, aggregate, type, jsonb_build_object('event_id', event),
               concat('webhook:', event, key_suffix, '~' || occurrence), $1, $2, event, test, ordered, 1
          FROM unnest(matching.events, matching.types, matching.tests, matching.aggregates, matching.ordered,
                      matching.occurrences) AS m (event, type, test, aggregate, ordered, occurrence)
            ON CONFLICT (idempotency_key) DO NOTHING
        RETURNING left(substr(rtrim(idempotency_key, '~0123456789'), length('webhook:') + 1),
                       -length(rtrim(key_suffix, '~0123456789')));
        setting := set_config('hookonce.forwarding', '', true);

        IF FOUND AND rule @> '{"latest": true}' THEN
            setting := set_config('hookonce.event_time', coalesce(rule ->> 'time', ''), true);
            -- Each site's function has its own type of argument, so an untyped NULL would match them all.
            PERFORM hookonce_supersede(NULL::hookonce_applied, target, aggregate)
               FROM unnest(matching.aggregates) AS aggregate GROUP BY aggregate;
        END IF;
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (43, 'event_times');
