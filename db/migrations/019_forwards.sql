-- 019: forwarded events, and hookonce_once.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 019_forwards.sql

-- A forward is an outbox row with a sink. source_* is the key of its receipt, which holds the body and the
-- headers. Forwards that are sent in order share an aggregate.

-- As in 004, without forwards.
CREATE OR REPLACE VIEW outbox_events AS
SELECT coalesce(idempotency_key, 'outbox:' || id) AS id, aggregate_type AS aggregatetype, aggregate_id AS aggregateid,
       event_type AS type, payload, created_at AS timestamp, id AS position
  FROM outbox WHERE sink IS NULL;

-- An endpoint that forwards keeps every body in raw_body.
DO $$ BEGIN
    EXECUTE 'ALTER TABLE webhook_inbox ALTER raw_body SET COMPRESSION lz4';
EXCEPTION WHEN feature_not_supported OR syntax_error THEN
    NULL;
END $$;

-- The marks of hookonce_once. A marked forward is not sent again, so a deliberate replay deletes its mark.
CREATE TABLE hookonce_applied (
    message bigint      PRIMARY KEY,                     -- outbox.id
    at      timestamptz NOT NULL DEFAULT statement_timestamp()
);

-- Stands in for a foreign key, which would make TRUNCATE outbox fail.
CREATE FUNCTION hookonce_unmark() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    IF TG_OP = 'DELETE' THEN
        DELETE FROM hookonce_applied WHERE message = OLD.id;
    ELSE
        DELETE FROM hookonce_applied;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_unmark AFTER DELETE ON outbox FOR EACH ROW
    WHEN (OLD.sink IS NOT NULL) EXECUTE FUNCTION hookonce_unmark();
CREATE TRIGGER hookonce_unmark_all AFTER TRUNCATE ON outbox EXECUTE FUNCTION hookonce_unmark();

-- True: apply the event, in this transaction. False: it was applied. A second caller waits for the first one's
-- COMMIT or ROLLBACK. Not STRICT: null would read as false, and the event would be lost.
CREATE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    stack text;
    ours  bigint;
BEGIN
    -- The tables are in this function's schema, which may have changed since it was created. If one owner has
    -- several installations, the call stack names the one that was called.
    GET DIAGNOSTICS stack = PG_CONTEXT;
    PERFORM set_config('search_path', format('pg_catalog, %s, pg_temp', (
        SELECT pronamespace::regnamespace
          FROM (SELECT pronamespace, oid::regprocedure::text AS signature, count(*) OVER () AS installations
                  FROM pg_proc WHERE proname = 'hookonce_once' AND prosecdef
                                 AND pg_get_userbyid(proowner) = current_user) AS own
         WHERE installations = 1 OR strpos(split_part(stack, chr(10), 1), signature) > 0
         ORDER BY length(signature) DESC LIMIT 1)), true);
    -- The lock makes claims skip the forward until this transaction ends. A timeout can still be recorded.
    SELECT max(id) INTO ours
      FROM (SELECT id FROM outbox AS o WHERE o.source_event_id = $2 AND o.sink = $1 FOR KEY SHARE) AS locked;
    IF ours IS NULL THEN
        RAISE EXCEPTION 'no event % was forwarded to sink %', quote_nullable($2), quote_nullable($1)
            USING ERRCODE = 'HK003', HINT = 'Pass the name of the sink and the Hookonce-Event-Id header.';
    END IF;
    SET CONSTRAINTS hookonce_in_transaction DEFERRED;
    INSERT INTO hookonce_applied (message) VALUES (ours) ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

-- With autocommit the mark would be committed before the effect. The application's own COMMIT is a later
-- statement, with a later time.
CREATE FUNCTION hookonce_in_transaction() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NEW.at = statement_timestamp() THEN
        RAISE EXCEPTION 'hookonce_once was called outside a transaction'
            USING ERRCODE = 'HK004', HINT = 'Send BEGIN, the call, the effect and COMMIT as separate statements on one connection.';
    END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER hookonce_in_transaction AFTER INSERT ON hookonce_applied
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION hookonce_in_transaction();

-- latest = on: skips the unsent forwards of an aggregate, except the newest and one that is being sent or
-- applied. A responder may not update the outbox itself. anchor is null: its type locates the tables.
CREATE FUNCTION hookonce_supersede(anchor hookonce_applied, sink text, aggregate_id text) RETURNS void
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
         WHERE id = ANY (ARRAY(SELECT id FROM unsent ORDER BY id DESC OFFSET 1))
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

-- Returns the text at a place of a receipt: body:PATH, header:NAME or query:NAME. all is a constant.
CREATE FUNCTION hookonce_place(place text, payload jsonb, request jsonb) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE split_part(place, ':', 1)
           WHEN 'body'   THEN payload #>> string_to_array(substr(place, 6), '.')
           WHEN 'header' THEN coalesce(request -> 'headers' ->> substr(place, 8),
                                       request #> '{original,headers}' ->> substr(place, 8))
           WHEN 'query'  THEN request -> 'query' ->> substr(place, 7)
           WHEN 'all'    THEN place END
$$;

-- Returns whether a text equals one of the patterns, which may end in *.
CREATE FUNCTION hookonce_matches(value text, patterns jsonb) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM jsonb_array_elements_text(patterns) AS given (p)
                    WHERE value = p OR right(p, 1) = '*' AND starts_with(value, left(p, -1)));
END $$;

-- Writes the missing forwards of stored receipts, in the order of event_ids, and returns the event id of each
-- new forward. Nothing else decides what is forwarded. sinks:
--   [{"sink": "deploy", "types": ["push"], "when": {"body:ref": ["refs/heads/main"]},
--     "order": "body:repository.id", "latest": true}]
-- With "preview": true it writes nothing, and returns the ids that pass the filters.
CREATE FUNCTION hookonce_forward(provider text, endpoint text, event_ids text[], sinks jsonb) RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    rule    jsonb;
    target  text;
    event   text;
    receipt record;
    subject text;
    touched text[];
BEGIN
    FOR n IN 0..jsonb_array_length(sinks) - 1 LOOP
        rule := sinks -> n;
        target := rule ->> 'sink';
        touched := '{}';
        FOREACH event IN ARRAY event_ids LOOP
            SELECT event_type, test, hookonce_place(rule ->> 'order', payload, request) AS ordered_by INTO receipt
              FROM webhook_inbox
             WHERE (provider, endpoint, event_id) = ($1, $2, event) AND event_type <> 'hookonce.selftest'
               AND coalesce(last_error, '') NOT IN ('not for this endpoint: livemode', 'not for this endpoint: account')
               AND (raw_body IS NOT NULL OR payload <> '{}')
               AND (NOT rule ? 'types' OR hookonce_matches(lower(event_type), lower(rule ->> 'types')::jsonb))
               AND NOT EXISTS (SELECT FROM jsonb_each(rule -> 'when')
                                WHERE NOT hookonce_matches(hookonce_place(key, payload, request), value));
            CONTINUE WHEN NOT FOUND;
            IF rule ? 'preview' THEN
                RETURN NEXT event;
                CONTINUE;
            END IF;
            subject := CASE WHEN receipt.ordered_by IS NULL THEN 'event:' || event
                            WHEN octet_length(receipt.ordered_by) <= 255 THEN receipt.ordered_by
                            ELSE encode(sha256(convert_to(receipt.ordered_by, 'UTF8')), 'hex') END;
            -- An aggregate's ids must be assigned in commit order. Several events lock the whole sink: a lock
            -- for each could deadlock, or fill the lock table.
            IF receipt.ordered_by IS NOT NULL AND cardinality(event_ids) > 1 THEN
                PERFORM pg_advisory_xact_lock(730947121, hashtext(current_schema || ':' || target));
            ELSIF receipt.ordered_by IS NOT NULL THEN
                PERFORM pg_advisory_xact_lock_shared(730947121, hashtext(current_schema || ':' || target)),
                        pg_advisory_xact_lock(730947122, hashtext(current_schema || ':' || target || ':' || subject));
            END IF;
            INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key,
                                source_provider, source_endpoint, source_event_id, test)
            VALUES (target, 'forward:' || target, subject, receipt.event_type, jsonb_build_object('event_id', event),
                    concat_ws(':', 'webhook', event, $1, $2, 'to', target), $1, $2, event, receipt.test)
            ON CONFLICT (idempotency_key) DO NOTHING;
            CONTINUE WHEN NOT FOUND;
            touched := touched || subject;
            RETURN NEXT event;
        END LOOP;
        IF rule @> '{"latest": true}' THEN
            PERFORM hookonce_supersede(NULL, target, aggregate) FROM unnest(touched) AS aggregate GROUP BY aggregate;
        END IF;
    END LOOP;
END $$;

-- Forwards, with the state names of events: a delivered one is processed, a skipped one ignored.
CREATE VIEW hookonce_forwards AS
SELECT id, source_provider AS provider, source_endpoint AS endpoint, source_event_id AS event_id, sink,
       CASE WHEN published_at IS NOT NULL THEN CASE WHEN sink = ANY (delivered_to) THEN 'processed' ELSE 'ignored' END
            WHEN available_at = 'infinity' THEN CASE WHEN attempts > 0 THEN 'resting' ELSE 'waiting' END
            WHEN last_error IS NOT NULL AND (attempts > 0 OR available_at > now()) THEN 'failing'
            WHEN attempts > 0 THEN 'working'
            ELSE 'waiting' END AS state,
       attempts, last_error, created_at, CASE WHEN published_at IS NULL THEN available_at END AS available_at,
       published_at AS finished_at, (SELECT at FROM hookonce_applied WHERE message = id) AS applied_at,
       published_at IS NULL AND lease_token IS NOT NULL AND available_at > now() AND isfinite(available_at) AS sending,
       redacted, test
  FROM outbox WHERE sink IS NOT NULL;

-- As in 012, with the worst state among the receipt and its forwards. The second branch has the events with an
-- unsent forward, so that processed_at IS NULL reads only the unfinished rows of both tables. Look-ups by event
-- use a hash, an aggregate or OFFSET 0: with stale statistics, a join would be quadratic.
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
                   array_position('{resting,failing,working,waiting}', state) AS rank
              FROM hookonce_forwards WHERE finished_at IS NULL ORDER BY event_id, endpoint, provider, rank, id) AS f,
           LATERAL (SELECT *, array_position('{resting,failing,working,waiting}', state) <= rank AS worse FROM receipts
                     WHERE (provider, endpoint, event_id) = (f.provider, f.endpoint, f.event_id) OFFSET 0) AS w
  ) AS w;

-- A receipt holds the body of its forwards. No release's purge or erase redacts or deletes it while one is unsent,
-- unless hookonce.discarding is on. Finished forwards are redacted and deleted with it. Only erase waits for locks.
CREATE FUNCTION hookonce_cascade_forwards() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    ids      bigint[];
    finished bigint;
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    SELECT array_agg(id) INTO ids FROM outbox
     WHERE (source_provider, source_endpoint, source_event_id) = (OLD.provider, OLD.endpoint, OLD.event_id)
       AND sink IS NOT NULL;
    IF ids IS NULL THEN
        RETURN coalesce(NEW, OLD);
    END IF;
    IF current_setting('hookonce.erasing', true) = 'on' THEN
        PERFORM FROM outbox WHERE id = ANY (ids) ORDER BY id FOR UPDATE;
    END IF;
    SELECT count(published_at) INTO finished
      FROM (SELECT published_at FROM outbox WHERE id = ANY (ids) FOR UPDATE SKIP LOCKED) AS locked;
    IF finished < cardinality(ids) AND current_setting('hookonce.discarding', true) IS DISTINCT FROM 'on' THEN
        RETURN NULL;
    ELSIF TG_OP = 'DELETE' THEN
        DELETE FROM outbox WHERE id = ANY (ids);
        RETURN OLD;
    END IF;
    -- The aggregate may be a value from the body.
    UPDATE outbox SET redacted = true, payload = '{}', aggregate_id = '' WHERE id = ANY (ids);
    RETURN NEW;
END $$;
-- Triggers fire in the order of their names: these precede hookonce_forget_*.
CREATE TRIGGER hookonce_cascade_payload BEFORE UPDATE OF payload ON webhook_inbox FOR EACH ROW
    WHEN (NEW.payload = '{}' AND NEW.raw_body IS NULL) EXECUTE FUNCTION hookonce_cascade_forwards();
CREATE TRIGGER hookonce_cascade_receipt BEFORE DELETE ON webhook_inbox FOR EACH ROW
    EXECUTE FUNCTION hookonce_cascade_forwards();

-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_once, hookonce_unmark, hookonce_supersede, hookonce_cascade_forwards FROM PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT object,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM (SELECT oid::regclass::text, relacl, relowner FROM pg_class
                          WHERE oid = ANY ('{hookonce_applied,hookonce_forwards}'::regclass[])
                         UNION ALL
                         SELECT 'FUNCTION ' || oid::regprocedure, proacl, proowner FROM pg_proc
                          WHERE oid = ANY ('{hookonce_once,hookonce_unmark,hookonce_supersede,hookonce_cascade_forwards}'::regproc[]))
                        AS objects (object, acl, owner), aclexplode(acl)
                  WHERE grantee <> owner LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.object, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role, privileges
                   FROM pg_attribute, aclexplode(attacl), (VALUES
                          ('outbox'::regclass, 'published_at', 'SELECT, DELETE ON hookonce_applied'),
                          ('webhook_inbox', 'deliveries',
                           'EXECUTE ON FUNCTION hookonce_forward, hookonce_supersede, hookonce_place, hookonce_matches'))
                        AS rules (on_table, on_column, privileges)
                  WHERE attrelid = on_table AND attname = on_column AND privilege_type = 'UPDATE' AND grantee <> 0 LOOP
        EXECUTE format('GRANT %s TO %s', given.privileges, given.role);
    END LOOP;
    FOR given IN SELECT grantee::regrole AS role FROM pg_attribute, aclexplode(attacl)
                  WHERE attrelid = 'outbox'::regclass AND attname = 'last_error' AND grantee <> 0 LOOP
        EXECUTE format('GRANT SELECT ON hookonce_receipts, hookonce_forwards TO %s', given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (19, 'forwards');
