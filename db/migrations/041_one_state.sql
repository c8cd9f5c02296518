-- 041: outbox no longer has a copy of an unfinished delivery's state, which only the programs of 1.1.0 read.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 041_one_state.sql

-- In the order of a delivery, which would otherwise deadlock with this migration.
LOCK webhook_inbox IN SHARE MODE;
LOCK outbox, hookonce_queue;

CREATE OR REPLACE FUNCTION hookonce_queue_summarize(ids bigint[], delivered jsonb DEFAULT NULL, routed bigint DEFAULT NULL)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    was      text := current_setting('hookonce.summarizing', true);
    setting  text; -- an assignment costs less than PERFORM
    finished bigint[];
    queued   bigint[];
BEGIN
    SELECT array_agg(id) FILTER (WHERE is_queued IS NULL), array_agg(id) FILTER (WHERE is_queued)
      INTO finished, queued
      FROM unnest(ids) AS m (id) LEFT JOIN LATERAL (SELECT true FROM hookonce_queue WHERE message_id = m.id LIMIT 1) AS q (is_queued) ON true;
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
               available_at = now(), attempts = 0, last_error = NULL, first_sent_at = NULL, lease_token = NULL, seen_by = NULL
         WHERE id = ANY (queued) AND coalesce(published_at, '-infinity') = '-infinity'
           AND (routed IS NOT NULL OR delivered ? id::text OR attempts > 0 OR first_sent_at IS NOT NULL);
    END IF;
    setting := set_config('hookonce.summarizing', coalesce(was, ''), true);
END $$;

CREATE OR REPLACE FUNCTION hookonce_queue_advance(order_keys bigint[], after_ids bigint[])
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    head record;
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
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION hookonce_enqueue_ordered(forward bigint, target text, key bigint, provider text, endpoint text, event_id text)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    arrival   timestamptz;
    newest    timestamptz;
    resent    boolean;
    waits     boolean;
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
        )
        UPDATE hookonce_queue SET blocked = true WHERE message_id = ANY (ARRAY(TABLE later));
    END IF;
    INSERT INTO hookonce_queue (message_id, sink, order_key, arrived_at, available_at, attempts, blocked, follows)
    VALUES (forward, target, key, arrival, now(), 0, waits, (NOT waits AND NOT resent AND arrival >= newest) IS TRUE);
END $$;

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
    IF OLD.sink = ANY (OLD.delivered_to) AND current_setting('hookonce.replaying', true) = 'on' THEN
        NEW.payload := NEW.payload || jsonb_build_object('replay', extract(epoch FROM clock_timestamp())::text);
    END IF;
    RETURN NEW;
END $$;

DROP TRIGGER hookonce_copy_to_queue ON outbox;
DROP FUNCTION hookonce_copy_to_queue();
DROP FUNCTION hookonce_copy_summary(bigint);

-- Clears the copy where it would become a part of the message's result.
SELECT hookonce_queue_summarize(array_agg(id)) FROM outbox
 WHERE published_at IS NULL AND (attempts > 0 OR first_sent_at IS NOT NULL) AND id IN (SELECT message_id FROM hookonce_queue);

INSERT INTO hookonce_versions (version, name) VALUES (41, 'one_state');
