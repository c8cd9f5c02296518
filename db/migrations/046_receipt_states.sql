-- 046: a receipt's state has one definition, and columns say whether it is parked or purged.
-- The programs of version 45 keep working: triggers set those columns from what they write.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 046_receipt_states.sql

-- In the order of a delivery, which would otherwise deadlock with this migration.
LOCK webhook_inbox, webhook_reviews;

CREATE FUNCTION hookonce_receipt_state(processed_at timestamptz, outcome text, available_at timestamptz,
                                       attempts integer, last_error text)
RETURNS text LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT CASE WHEN processed_at IS NOT NULL THEN coalesce(outcome, 'processed')
                WHEN available_at = 'infinity' THEN 'resting'
                WHEN available_at >= '9000-01-01' THEN 'paused' -- see hookonce_hold
                WHEN last_error IS NOT NULL AND attempts > 0 THEN 'failing'
                WHEN attempts > 0 THEN 'working'
                ELSE 'waiting' END
$$;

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
               hookonce_receipt_state(processed_at, outcome, available_at, attempts, last_error) AS state,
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


-- Parked receipts

ALTER TABLE webhook_inbox ADD is_parked boolean NOT NULL DEFAULT false, ADD park_reason text;

UPDATE webhook_inbox SET is_parked = (available_at = 'infinity'), park_reason = regexp_replace(last_error, '^parked: ', '')
 WHERE processed_at IS NULL AND starts_with(last_error, 'parked: ');

-- A skip or a later failure has overwritten the receipt's error, but not its review's.
UPDATE webhook_inbox AS w
   SET park_reason = (SELECT regexp_replace(detail ->> 'error', '^parked: ', '') FROM webhook_reviews
                       WHERE (provider, endpoint, event_id, reason) = (w.provider, w.endpoint, w.event_id, 'parked'))
 WHERE ctid = ANY (ARRAY(
         SELECT (SELECT ctid FROM webhook_inbox WHERE (provider, endpoint, event_id) = (r.provider, r.endpoint, r.event_id)
                                                  AND park_reason IS NULL AND purged_digest IS NULL)
           FROM webhook_reviews AS r WHERE reason = 'parked'));

CREATE FUNCTION hookonce_park() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    UPDATE webhook_inbox SET is_parked = true, park_reason = regexp_replace(last_error, '^parked: ', '')
     WHERE (provider, endpoint, event_id) = (NEW.provider, NEW.endpoint, NEW.event_id)
       AND hookonce_receipt_state(processed_at, outcome, available_at, attempts, last_error) = 'resting';
    RETURN NULL;
END $$;
CREATE TRIGGER hookonce_park AFTER INSERT OR UPDATE OF created_at ON webhook_reviews FOR EACH ROW
    WHEN (NEW.reason = 'parked' AND NEW.resolved_at IS NULL) EXECUTE FUNCTION hookonce_park();

CREATE FUNCTION hookonce_unpark() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.is_parked := false;
    RETURN NEW;
END $$;
CREATE TRIGGER hookonce_unpark BEFORE UPDATE OF available_at, processed_at ON webhook_inbox FOR EACH ROW
    WHEN (OLD.is_parked AND (NEW.available_at <> OLD.available_at OR NEW.processed_at IS NOT NULL))
    EXECUTE FUNCTION hookonce_unpark();


-- Purged receipts

-- Before version 13, purge and erase left no digest. The first two conditions fit the index webhook_inbox_retention.
UPDATE webhook_inbox SET purged_digest = ''
 WHERE (purged_digest IS NULL OR raw_body IS NOT NULL) IS TRUE
   AND processed_at < (SELECT applied_at FROM hookonce_versions WHERE version = 13)
   AND purged_digest IS NULL AND raw_body IS NULL AND pg_column_size(payload) <= 12 AND payload = '{}';

-- Since then, erase has left none for a body of {}. The history finds those receipts without reading the inbox.
UPDATE webhook_inbox SET purged_digest = substr(sha256('{}'), 1, 16)
 WHERE ctid = ANY (ARRAY(
         SELECT (SELECT ctid FROM webhook_inbox WHERE (provider, endpoint, event_id) = (h.provider, h.endpoint, h.event_id)
                                                  AND erased_at IS NOT NULL AND purged_digest IS NULL)
           FROM hookonce_history AS h WHERE attempt IS NULL AND starts_with(what, 'erased by ')));

CREATE OR REPLACE FUNCTION hookonce_forget() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    flagged boolean := coalesce(current_setting('hookonce.erasing', true) = 'on', false);
    erasing boolean := flagged OR coalesce(starts_with(current_setting('hookonce.action', true), 'erased by '), false);
    bytes   bytea;
    variant bigint;
BEGIN
    -- Static statements keep their plans, which EXECUTE would make again for every row of a purge.
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    FOR variant IN SELECT id FROM webhook_variants
                    WHERE (provider, endpoint, event_id) = (OLD.provider, OLD.endpoint, OLD.event_id) AND NOT flagged
                      AND (erasing OR applied_as IS NOT NULL
                           OR NOT EXISTS (SELECT FROM webhook_reviews WHERE id = review_id AND resolved_at IS NULL)) LOOP
        IF TG_OP = 'DELETE' THEN
            DELETE FROM webhook_variants WHERE id = variant;
        ELSE
            UPDATE webhook_variants SET payload = NULL, raw_body = NULL, request = NULL WHERE id = variant;
        END IF;
    END LOOP;
    IF TG_OP = 'DELETE' THEN
        RETURN OLD;
    END IF;
    SET LOCAL search_path = pg_catalog, pg_temp;
    IF OLD.purged_digest IS NULL THEN
        bytes := convert_to(OLD.payload::text, 'UTF8');
        -- A lossy payload, as webhook_keep_variant defines it, does not identify the body.
        NEW.purged_digest := CASE WHEN OLD.raw_body IS NOT NULL AND (position('\xefbfbd' IN bytes) > 0
                                       OR OLD.payload = '{}' AND btrim(OLD.raw_body, E'{} \t\r\n') <> '')
                                  THEN '' ELSE substr(sha256(bytes), 1, 16) END;
    END IF;
    NEW.request := NULL;
    NEW.park_reason := NULL;
    NEW.erased_at := CASE WHEN erasing THEN now() ELSE OLD.erased_at END;
    RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION webhook_keep_variant(provider text, endpoint text, event_id text, event_type text,
                                     payload jsonb, raw_body bytea, request jsonb, rules jsonb)
RETURNS bigint LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    core       jsonb := webhook_without(payload, rules -> 'retry_changes');
    bytes      bytea := convert_to(jsonb_build_array(event_id, event_type, payload)::text, 'UTF8');
    -- The payload has U+FFFD in place of other text, or is empty although the body is not.
    is_lossy   boolean := raw_body IS NOT NULL AND (position('\xefbfbd' IN bytes) > 0
                                                    OR payload = '{}' AND btrim(raw_body, E'{} \t\r\n') <> '');
    new_kind   text  := webhook_variant_kind(provider, endpoint, event_id, event_type, payload, core, raw_body, is_lossy, rules);
    new_digest bytea := sha256(bytes || CASE WHEN is_lossy THEN raw_body ELSE '' END);
    new_core   bytea := CASE WHEN core = payload THEN new_digest
                             ELSE sha256(convert_to(jsonb_build_array(event_id, event_type, core)::text, 'UTF8')) END;
    review     bigint;
    known      bigint;
BEGIN
    IF new_kind IS NULL THEN
        RETURN NULL;
    END IF;
    -- A known body is only counted. So is the retry of a blanked one, which must not come back.
    SELECT id INTO known FROM webhook_variants
     WHERE (provider, endpoint, event_id) = ($1, $2, $3)
       AND (digest = new_digest OR core_digest = new_core AND payload IS NULL)
     ORDER BY digest <> new_digest, id LIMIT 1;
    IF FOUND THEN
        RETURN known;
    ELSIF EXISTS (SELECT FROM webhook_variants WHERE (provider, endpoint, event_id, core_digest) = ($1, $2, $3, new_core)) THEN
        new_kind := 'retry';
    ELSIF new_kind = 'conflict' THEN
        review := webhook_variant_review($1, $2, $3, $4);
    END IF;
    -- Each kind has its own quota. A body of an erased receipt's type may be that event again.
    INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, digest, core_digest,
                                  payload, raw_body, lossy, request, review_id)
    SELECT $1, $2, $3, $4, new_kind, new_digest, new_core, $5, $6, is_lossy, $7, review
     WHERE (SELECT count(*) FROM webhook_variants
             WHERE (provider, endpoint, event_id, kind) = ($1, $2, $3, new_kind) AND payload IS NOT NULL AND applied_as IS NULL)
           < CASE new_kind WHEN 'retry' THEN 3 ELSE 16 END
       AND NOT EXISTS (SELECT FROM webhook_inbox
                        WHERE (provider, endpoint, event_id, event_type) = ($1, $2, $3, $4) AND erased_at IS NOT NULL);
    IF FOUND THEN
        RETURN NULL;
    END IF;
    SELECT id INTO known FROM webhook_variants
     WHERE (provider, endpoint, event_id, kind) = ($1, $2, $3, new_kind) AND digest IS NULL;
    IF FOUND THEN
        UPDATE webhook_variants SET event_type = $4, received_at = now(), review_id = review
         WHERE id = known AND received_at <> now(); -- once per transaction
    ELSE
        INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, review_id)
        VALUES ($1, $2, $3, $4, new_kind, review);
    END IF;
    RETURN known;
END $$;

CREATE OR REPLACE FUNCTION webhook_variant_kind(provider text, endpoint text, event_id text, event_type text,
                                     payload jsonb, core jsonb, raw_body bytea, lossy boolean, rules jsonb)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    unique_id boolean := rules @> '{"unique_id": true}';
    receipt   record;
BEGIN
    SELECT * INTO receipt FROM webhook_inbox AS w WHERE (w.provider, w.endpoint, w.event_id) = ($1, $2, $3);
    IF NOT FOUND OR receipt.event_type <> event_type THEN
        RETURN 'conflict';
    ELSIF receipt.raw_body = raw_body THEN
        RETURN NULL; -- an earlier release decoded the same bytes differently
    ELSIF receipt.purged_digest IS NOT NULL THEN
        -- Another digest proves another event only if the body has no retry members.
        RETURN CASE WHEN receipt.purged_digest = substr(sha256(convert_to(payload::text, 'UTF8')), 1, 16) THEN NULL
                    WHEN rules ? 'ambiguous_key' THEN 'conflict' -- found by an id that events shared
                    WHEN receipt.purged_digest <> '' AND core = payload
                    THEN CASE WHEN unique_id THEN 'revision' ELSE 'conflict' END
                    WHEN receipt.erased_at IS NULL AND NOT unique_id THEN 'revision' END;
    ELSIF receipt.payload = payload AND NOT lossy THEN
        RETURN NULL;
    ELSIF receipt.payload <> payload AND webhook_without(receipt.payload, rules -> 'retry_changes') = core THEN
        RETURN 'retry';
    END IF;
    RETURN CASE WHEN unique_id THEN 'revision' ELSE 'conflict' END;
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
                  AND purged_digest IS NULL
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

CREATE OR REPLACE VIEW hookonce_filtering AS
SELECT provider, endpoint, event_id, request -> 'filters' AS filters, account,
       CASE WHEN provider = 'stripe' AND starts_with(last_error, 'not for this endpoint: ')
            THEN left(payload ->> 'context', 255) END AS context,
       CASE WHEN provider = 'stripe'
            THEN md5(coalesce(payload #>> '{related_object,id}', payload #>> '{data,object,id}', '')) END AS object_digest
  FROM webhook_inbox
 WHERE purged_digest IS NULL;


-- Revokes a host's default grants, then extends the privileges of existing roles as roles.sql does.
REVOKE ALL ON FUNCTION hookonce_park FROM PUBLIC;
GRANT EXECUTE ON FUNCTION hookonce_receipt_state TO PUBLIC;
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT grantee::regrole AS role FROM pg_proc, aclexplode(proacl)
                  WHERE oid = 'hookonce_park'::regproc AND grantee <> proowner LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION hookonce_park FROM %s', given.role);
    END LOOP;
    -- A role gets each privilege if it has the one beside it.
    FOR given IN
        SELECT DISTINCT privileges, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role
          FROM (VALUES ('SELECT', 'last_error', 'SELECT (is_parked, park_reason)'),
                       ('UPDATE', 'account', 'UPDATE (park_reason)')) AS wanted (privilege, on_column, privileges)
               JOIN pg_attribute ON attrelid = 'webhook_inbox'::regclass AND attname = on_column, aclexplode(attacl)
         WHERE privilege_type = privilege
    LOOP
        EXECUTE format('GRANT %s ON webhook_inbox TO %s', given.privileges, given.role);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (46, 'receipt_states');
