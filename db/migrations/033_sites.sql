-- 033: two sites in one database, and keys that survive a restore.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 033_sites.sql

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
            -- A path that reaches a list continues in each element, unless its next step is an index.
            selected := ARRAY(
                SELECT event FROM unnest(event_ids) AS event, LATERAL (
                       SELECT payload, request FROM webhook_inbox
                        WHERE (provider, endpoint, event_id) = ($1, $2, event)
                          AND (NOT rule ? 'types' OR hookonce_matches(lower(event_type), lower(rule ->> 'types')::jsonb))
                       OFFSET 0) AS receipt
                 WHERE NOT EXISTS (
                       SELECT FROM jsonb_each(rule -> 'when') AS condition (place, patterns)
                        WHERE NOT hookonce_matches(hookonce_place(place, payload, request), patterns)
                          AND NOT EXISTS (
                              WITH RECURSIVE walk (node, steps) AS (
                                SELECT payload, string_to_array(substr(place, 6), '.') WHERE starts_with(place, 'body:')
                                 UNION ALL
                                SELECT child.*
                                  FROM walk,
                                       LATERAL (SELECT jsonb_typeof(node) = 'array'
                                                       AND (steps[1] ~ '^[-+]?[0-9]+$') IS NOT TRUE) AS step (each_element),
                                       LATERAL (SELECT jsonb_array_elements(node), steps WHERE each_element
                                                 UNION ALL
                                                SELECT node #> steps[1:1], steps[2:] WHERE NOT each_element AND steps <> '{}') AS child
                                 WHERE node IS NOT NULL)
                              SELECT FROM walk WHERE steps = '{}' AND hookonce_matches(node #>> '{}', patterns))));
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

        -- The setting makes the trigger hookonce_enqueue add the forwards to the sink's queue. A responder may read
        -- only the key of a message, so the event id is cut out of that. The key of an event with a recurring id
        -- ends in the time of this occurrence, because a restore or a purge makes the inbox use the id again.
        setting := set_config('hookonce.forwarding', CASE WHEN matching.any_ordered THEN 'ordered' ELSE 'unordered' END, true);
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
            -- Each site's function has its own type of argument, so an untyped NULL would match them all.
            PERFORM hookonce_supersede(NULL::hookonce_applied, target, aggregate)
               FROM unnest(matching.aggregates) AS aggregate GROUP BY aggregate;
        END IF;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION webhook_handlers_check() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    bound regprocedure;
    path  text := current_setting('search_path');
    ours  text := quote_ident(TG_TABLE_SCHEMA);
BEGIN
    -- Only the handler's name is resolved in the caller's path, which may lead to another site's functions.
    PERFORM set_config('search_path', ours, true);
    IF TG_OP = 'UPDATE' AND NEW.handler = OLD.handler THEN
        bound := coalesce(to_regprocedure(NEW.handler), webhook_renamed(OLD.known_as));
    END IF;
    PERFORM set_config('search_path', concat_ws(', ', nullif(path, ''), ours), true);
    bound := coalesce(bound, NEW.handler::regprocedure);
    SELECT format('%I.%I(%s)', nspname, proname, array_to_string(proargtypes::regtype[], ',')) INTO NEW.handler
      FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
     WHERE p.oid = bound AND prokind = 'f' AND NOT proretset AND prorettype = 'void'::regtype
       AND pronargs IN (1, 2) AND 'jsonb'::regtype = ALL (proargtypes::oid[]);
    IF NOT FOUND THEN
        RAISE EXCEPTION '% cannot be a handler for % %', bound, NEW.provider, NEW.event_type
            USING ERRCODE = 'invalid_function_definition',
                  HINT = 'A handler is a function (event jsonb) or (event jsonb, receipt jsonb) that returns void.';
    END IF;
    PERFORM set_config('search_path', ours, true);
    NEW.known_as := webhook_known_as(bound);
    PERFORM set_config('search_path', path, true);
    RETURN NEW;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (33, 'sites');
