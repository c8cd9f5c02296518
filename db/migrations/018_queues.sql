-- 018: a queue for each sink.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 018_queues.sql
--
-- A dispatcher routes each new message: it adds a row to hookonce_queue for every sink that takes the message.
-- From then on the delivery columns of outbox summarise those rows, and an UPDATE of the columns, by hand or
-- by an earlier release, applies to all of them.

ALTER TABLE outbox
    ADD sink          text,     -- of a forward, which goes to this sink alone, whatever its filters
    ADD routing       bigint,   -- hash of the sinks and filters that routed it; null: not yet; 0: route again
    ADD replay_sinks  text[],   -- a replay goes only to these
    ADD skipped_sinks text[];   -- it was skipped for these

-- On a large table hookonce migrate builds the index afterwards, without blocking deliveries.
DO $$ BEGIN
    IF pg_relation_size('outbox') < 67108864 THEN
        CREATE INDEX hookonce_outbox_new ON outbox (id) WHERE published_at IS NULL AND coalesce(routing, 0) = 0;
    END IF;
END $$;

-- One row for each delivery that is still to be made. These rules prevent deadlocks:
-- - Lock the message's row in outbox before changing a row. Only hookonce_queue_advance does not.
-- - A dispatcher that holds a row here skips locked rows of both tables, so anyone may wait for it.
-- - To block a row, hold FOR SHARE on an earlier unblocked one, whose deleter then sees the blocked row.
--   FOR KEY SHARE would wait for the deleter of a newer row version, despite SKIP LOCKED.
CREATE TABLE hookonce_queue (
    message_id    bigint      NOT NULL,
    order_key     bigint      NOT NULL,   -- hash of sink and aggregate: equal keys are sent in order
    available_at  timestamptz NOT NULL,   -- next attempt, or end of the lease; infinity: dead-lettered
    lease_token   bigint,
    first_sent_at timestamptz,            -- since when the sink may have the message
    attempts      integer     NOT NULL,
    blocked       boolean     NOT NULL DEFAULT false, -- by an earlier row with the same order_key
    follows       boolean     NOT NULL DEFAULT false, -- routed after such a row, but could not be blocked
    sink          text        NOT NULL,
    last_error    text,
    PRIMARY KEY (message_id, sink)
) WITH (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 1000, vacuum_truncate = off);

-- A queue's statistics are always stale, so each look-up is written to fit only one index. The last index
-- finds the head of an aggregate without reading the entries that its delivered rows leave until a vacuum.
-- Without * 1, a plan made for an empty queue could scan the whole second index to find a message_id.
CREATE INDEX hookonce_queue_due ON hookonce_queue (sink, available_at, message_id)
    WHERE NOT blocked AND isfinite(available_at);
CREATE INDEX hookonce_queue_order ON hookonce_queue (order_key, (message_id * 1));
CREATE INDEX hookonce_queue_heads ON hookonce_queue ((~order_key)) WHERE blocked::integer = 0;

-- Since when a sink may have a message, by the columns of outbox (008_waiting.sql).
CREATE FUNCTION hookonce_seen_since(first_sent_at timestamptz, seen_by jsonb, unfinished boolean, sink text)
RETURNS timestamptz LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN unfinished OR seen_by IS NULL THEN first_sent_at
                ELSE first_sent_at + make_interval(secs => (seen_by ->> sink)::float8) END
$$;

-- Writes the summary of messages that the caller has locked. A message shows the first of its deliveries that
-- is in flight, dead-lettered, scheduled or blocked, and is finished when none is left.
-- delivered: {"message id": "{sinks that have just received it}"}.
CREATE FUNCTION hookonce_queue_summarize(ids bigint[], delivered jsonb DEFAULT NULL, routed bigint DEFAULT NULL)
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
               coalesce(max(CASE WHEN leased OR NOT blocked THEN attempts ELSE 0 END), o.attempts),
               CASE WHEN count(*) = 0 AND o.skipped_sinks IS NOT NULL THEN 'skipped'
                    ELSE coalesce(min(last_error) FILTER (WHERE available_at = 'infinity'),
                                  min(last_error) FILTER (WHERE attempts > 0), min(last_error)) END,
               CASE WHEN count(*) = 0 THEN o.first_sent_at ELSE min(first_sent_at) END,
               jsonb_object_agg(sink, extract(epoch FROM first_sent_at - earliest)::bigint)
                 FILTER (WHERE first_sent_at IS NOT NULL)
          FROM (SELECT *, lease_token IS NOT NULL AND available_at > now() AND available_at < 'infinity' AS leased,
                       min(first_sent_at) OVER () AS earliest
                  FROM hookonce_queue WHERE message_id = o.id) AS deliveries)
     WHERE id = ANY (ids) AND coalesce(published_at, '-infinity') = '-infinity';
    PERFORM set_config('hookonce.summarizing', coalesce(was, ''), true);
END $$;

-- Unblocks, for each order key, the first row after a message id; called when heads were deleted.
-- Waits for no lock: the dispatcher's sweep finds what is missed.
CREATE FUNCTION hookonce_queue_advance(order_keys bigint[], after_ids bigint[])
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
                                   FOR NO KEY UPDATE SKIP LOCKED) AS locked LOOP
        UPDATE hookonce_queue SET blocked = false, available_at = greatest(available_at, now())
         WHERE message_id = head.message_id AND sink = head.sink;
        ids := ids || head.message_id;
    END LOOP;
    IF ids IS NOT NULL THEN
        PERFORM hookonce_queue_summarize(array_agg(id))
           FROM (SELECT id FROM outbox WHERE id = ANY (ids) AND coalesce(published_at, '-infinity') = '-infinity'
                    FOR NO KEY UPDATE SKIP LOCKED) AS locked
         HAVING count(*) > 0;
    END IF;
END $$;

-- Applies a change of a routed message to its deliveries.
CREATE FUNCTION hookonce_message_changed() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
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
                     AND (SELECT true FROM hookonce_queue
                           WHERE (order_key, message_id * 1) < (q.order_key, q.message_id) AND order_key >= q.order_key
                           ORDER BY order_key DESC, message_id * 1 DESC LIMIT 1) IS TRUE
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
-- A statement waits for all deliveries of its own messages before it unblocks those of others.
CREATE TRIGGER hookonce_message_changing
    BEFORE DELETE OR UPDATE OF published_at, delivered_to, redacted, skipped_sinks ON outbox FOR EACH ROW
    WHEN (OLD.published_at IS NULL AND OLD.routing IS NOT NULL
          AND current_setting('hookonce.summarizing', true) IS DISTINCT FROM 'on')
    EXECUTE FUNCTION hookonce_message_changed();
CREATE TRIGGER hookonce_message_changed
    AFTER UPDATE OF published_at, available_at, attempts, last_error, lease_token, delivered_to, first_sent_at,
                    redacted, replay_sinks, skipped_sinks ON outbox FOR EACH ROW
    WHEN (OLD.published_at IS NULL AND OLD.routing IS NOT NULL
          AND current_setting('hookonce.summarizing', true) IS DISTINCT FROM 'on')
    EXECUTE FUNCTION hookonce_message_changed();
CREATE TRIGGER hookonce_message_deleted AFTER DELETE ON outbox FOR EACH ROW
    WHEN (OLD.published_at IS NULL AND OLD.routing IS NOT NULL) EXECUTE FUNCTION hookonce_message_changed();
CREATE TRIGGER hookonce_messages_truncated AFTER TRUNCATE ON outbox EXECUTE FUNCTION hookonce_message_changed();

-- As in 016; a replayed message is also routed anew: to all sinks, unless the replay sets replay_sinks.
CREATE OR REPLACE FUNCTION hookonce_message_replayed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(NEW.redacted, NEW.payload = '{}' AND isfinite(OLD.published_at)) THEN
        RETURN NULL;
    END IF;
    NEW.skipped_at := NULL;
    NEW.routing := NULL;
    IF NEW.replay_sinks IS NOT DISTINCT FROM OLD.replay_sinks THEN
        NEW.replay_sinks := NULL;
        NEW.skipped_sinks := NULL;
    END IF;
    RETURN NEW;
END $$;

-- A dispatcher of an earlier release would send a forward, or a message that is limited to some sinks, to all
-- of its sinks. Its claim leaves such a message alone. Their summaries are then postponed, so that its next
-- claim reaches the other messages; the queues are not delayed.
CREATE FUNCTION hookonce_claim_rejected() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM set_config('hookonce.claim_rejected', (TG_LEVEL = 'ROW')::text, true);
    IF TG_LEVEL = 'STATEMENT' THEN
        PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true),
                set_config('hookonce.summarizing', 'on', true);
        UPDATE outbox SET available_at = now() + interval '1 minute', lease_token = NULL
         WHERE id = ANY (ARRAY(SELECT id FROM outbox
                                WHERE published_at IS NULL AND attempts >= 0 AND available_at <= now()
                                  AND num_nonnulls(sink, replay_sinks, skipped_sinks) > 0
                                ORDER BY available_at LIMIT 10000 FOR NO KEY UPDATE SKIP LOCKED));
        PERFORM set_config('hookonce.summarizing', '', true);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_claim_rejected BEFORE UPDATE OF first_sent_at ON outbox FOR EACH ROW
    WHEN (num_nonnulls(OLD.sink, OLD.replay_sinks, OLD.skipped_sinks) > 0
          AND NEW.attempts > OLD.attempts AND NEW.lease_token IS NOT NULL
          AND current_setting('hookonce.summarizing', true) IS DISTINCT FROM 'on')
    EXECUTE FUNCTION hookonce_claim_rejected();
CREATE TRIGGER hookonce_claims_rejected AFTER UPDATE OF first_sent_at ON outbox
    WHEN (current_setting('hookonce.claim_rejected', true) = 'true') EXECUTE FUNCTION hookonce_claim_rejected();

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_message_changed, hookonce_claim_rejected FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM (SELECT 'hookonce_queue', relacl, relowner FROM pg_class WHERE oid = 'hookonce_queue'::regclass
                         UNION ALL
                         SELECT 'FUNCTION ' || oid::regprocedure, proacl, proowner FROM pg_proc
                          WHERE oid IN ('hookonce_message_changed'::regproc, 'hookonce_claim_rejected'::regproc))
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, privileges
                   FROM pg_attribute, aclexplode(attacl), (VALUES
                          ('published_at', 'UPDATE', 'SELECT, INSERT, UPDATE, DELETE ON hookonce_queue'),
                          ('published_at', 'UPDATE', 'UPDATE (routing, replay_sinks, skipped_sinks) ON outbox'),
                          ('published_at', 'UPDATE', 'EXECUTE ON FUNCTION hookonce_seen_since, hookonce_queue_summarize, hookonce_queue_advance'),
                          ('payload',      'UPDATE', 'SELECT, UPDATE (last_error) ON hookonce_queue'),
                          ('last_error',   'SELECT', 'SELECT ON hookonce_queue'),
                          ('last_error',   'SELECT', 'SELECT (id, sink, routing, replay_sinks, skipped_sinks) ON outbox'))
                        AS rules (on_column, has, privileges)
                  WHERE attrelid = 'outbox'::regclass AND attname = on_column AND privilege_type = has AND grantee <> 0 LOOP
        EXECUTE format('GRANT %s TO %s', given.privileges, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (18, 'queues');
