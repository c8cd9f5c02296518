-- 024: tenants. A tenant's endpoint is SECTION/TENANT; no other endpoint has a slash.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 024_tenants.sql
--
-- A tenant knows its own secret, and so chooses every byte of its events. Whatever is looked up by a value from
-- an event must therefore include the tenant. Only functions are replaced, and they keep their privileges.

-- As in 013. A handler gets the tenant in its receipt; one without that argument is not called.
CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    ours   text := current_setting('search_path');
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := to_regprocedure(handler);
    unary  boolean := bound IS NOT NULL AND handler LIKE '%(jsonb)'; -- needs neither a query nor the receipt
    tenant text := nullif(split_part(receipt ->> 'endpoint', '/', 2), '');
BEGIN
    IF bound IS NULL THEN
        SELECT webhook_renamed(known_as) INTO bound FROM webhook_handlers AS b WHERE b.handler = webhook_call.handler LIMIT 1;
    END IF;
    IF tenant IS NOT NULL THEN
        IF bound IS NOT NULL AND handler LIKE '%(jsonb)' THEN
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

-- As in 019. A tenant's forward is found only as TENANT/ID, because event ids are not unique among tenants.
CREATE OR REPLACE FUNCTION hookonce_once(sink text, event_id text) RETURNS boolean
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
      FROM (SELECT id FROM outbox AS o
             WHERE o.source_event_id = $2 AND o.sink = $1 AND strpos(o.source_endpoint, '/') = 0 FOR KEY SHARE) AS locked;
    IF ours IS NULL THEN
        SELECT max(id) INTO ours
          FROM (SELECT id FROM outbox AS o
                 WHERE o.source_event_id = substring($2 FROM '/(.*)') AND o.sink = $1
                   AND split_part(o.source_endpoint, '/', 2) = nullif(split_part($2, '/', 1), '') FOR KEY SHARE) AS locked;
    END IF;
    IF ours IS NULL THEN
        RAISE EXCEPTION 'no event % was forwarded to sink %', quote_nullable($2), quote_nullable($1)
            USING ERRCODE = 'HK003',
                  HINT = 'Pass the name of the sink and the Hookonce-Event-Id header; for a tenant, TENANT/ID.';
    END IF;
    SET CONSTRAINTS hookonce_in_transaction DEFERRED;
    INSERT INTO hookonce_applied (message) VALUES (ours) ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

-- As in 019. Aggregates begin with the tenant, so order and latest never reach across tenants.
CREATE OR REPLACE FUNCTION hookonce_forward(provider text, endpoint text, event_ids text[], sinks jsonb) RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    rule    jsonb;
    target  text;
    event   text;
    receipt record;
    subject text;
    touched text[];
    tenant  text := coalesce(nullif(split_part($2, '/', 2), '') || '/', '');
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
            subject := tenant || CASE WHEN receipt.ordered_by IS NULL THEN 'event:' || event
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

-- As in 021. Pausing a section holds the events of all its tenants.
CREATE OR REPLACE FUNCTION hookonce_hold() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    draining boolean;
    was_held boolean;
    claims   boolean;
    applies  boolean;
    section  text := split_part(NEW.endpoint, '/', 1);
BEGIN
    PERFORM set_config('search_path', format('pg_catalog, %I, pg_temp', TG_TABLE_SCHEMA), true);
    SELECT bool_and(resuming) INTO draining FROM hookonce_pauses WHERE endpoint IN (NEW.endpoint, section);
    IF draining IS NULL THEN
        RETURN NEW;
    END IF;
    was_held := OLD.processed_at IS NULL AND OLD.available_at >= '9000-01-01' AND isfinite(OLD.available_at);
    claims := NEW.attempts > OLD.attempts;
    applies := NEW.outcome = 'processed';
    IF NEW.available_at = 'infinity'                                    -- dead-lettered
       OR NEW.processed_at IS NOT NULL AND NEW.last_error IS NOT NULL   -- filtered out or skipped
       OR current_setting('transaction_isolation') = 'repeatable read'  -- a preview; real work is read committed
       OR draining AND TG_OP = 'UPDATE' AND (NOT was_held OR NEW.processed_at IS NULL) THEN
        RETURN NEW;
    END IF;
    -- resume takes this lock to end the pause, so it sees every held receipt.
    IF was_held IS NOT TRUE THEN
        PERFORM pg_advisory_xact_lock_shared(730947123, hashtext(TG_RELID || ':' || section));
        IF NOT EXISTS (SELECT FROM hookonce_pauses WHERE endpoint IN (NEW.endpoint, section)) THEN
            RETURN NEW;
        END IF;
    END IF;

    IF TG_OP = 'INSERT' THEN
        NEW.attempts := 0;
    ELSIF claims OR NEW.processed_at IS NOT NULL THEN -- the attempt does not count
        NEW.attempts := greatest(NEW.attempts - 1, 0);
        NEW.last_error := OLD.last_error;
        NEW.available_at := OLD.available_at;
    END IF;
    NEW.processed_at := NULL;
    NEW.outcome := NULL;
    IF NEW.available_at < '9000-01-01' THEN -- the elements of a list are due microseconds apart
        NEW.available_at := interval '61400000 hours'
            + CASE WHEN NEW.available_at BETWEEN NEW.received_at AND NEW.received_at + interval '1 second'
                        AND NEW.attempts = 0 AND NEW.last_error IS NULL
                   THEN NEW.available_at ELSE NEW.received_at END;
    END IF;

    -- A claim must get no row. Nor must the statement of the release of schema version 12, known only by its
    -- text: it would run the built-in handler whatever the row says.
    IF (claims OR applies AND strpos(current_query(), 'IS NULL AS in_c') > 0) IS NOT TRUE THEN
        RETURN NEW;
    ELSIF TG_OP = 'INSERT' THEN
        INSERT INTO webhook_inbox AS w SELECT NEW.*
            ON CONFLICT (provider, endpoint, event_id) DO UPDATE SET deliveries = w.deliveries + 1, last_delivery_at = now();
    ELSE
        UPDATE webhook_inbox SET attempts = NEW.attempts, available_at = NEW.available_at
         WHERE (provider, endpoint, event_id) = (OLD.provider, OLD.endpoint, OLD.event_id);
    END IF;
    RETURN NULL;
END $$;

-- As in 022. The tenants of a section share its samples.
CREATE OR REPLACE FUNCTION hookonce_keep_rejections(samples jsonb, kept bigint) RETURNS void
LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM pg_advisory_xact_lock('hookonce_rejections'::regclass::oid::integer, 0);
    INSERT INTO hookonce_rejections (received_at, endpoint, kind, status, reason, hint, address, bytes,
                                     skew_seconds, request, sender_hash, client_hash)
    SELECT least(to_timestamp((sample ->> 'at_us')::float8 / 1e6), clock_timestamp()), endpoint, kind, status,
           reason, hint, nullif(address, ''), bytes, skew_seconds, (sample ->> 'request')::jsonb,
           sender_hash, client_hash
      FROM jsonb_array_elements(samples) AS sample, jsonb_populate_record(NULL::hookonce_rejections, sample);
    WITH scored AS (
      SELECT id, endpoint, kind, received_at,
             row_number() OVER (PARTITION BY endpoint, kind, sender_hash ORDER BY received_at DESC)
             * row_number() OVER (PARTITION BY endpoint, kind, client_hash ORDER BY received_at DESC) AS redundancy
        FROM (SELECT id, split_part(endpoint, '/', 1) AS endpoint, kind, received_at, sender_hash, client_hash
                FROM hookonce_rejections) AS by_section
    ), ranked AS (
      SELECT id, row_number() OVER (PARTITION BY endpoint, kind ORDER BY redundancy, received_at DESC) AS n
        FROM scored
    )
    DELETE FROM hookonce_rejections WHERE id = ANY (ARRAY(SELECT id FROM ranked WHERE n > kept));
EXCEPTION WHEN lock_not_available OR data_exception OR insufficient_privilege THEN
    NULL;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (24, 'tenants');
