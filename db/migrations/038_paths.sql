-- 038: a path means the same in when, order and retry_changes as in the programs.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 038_paths.sql

CREATE FUNCTION hookonce_steps(path text) RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
    SELECT string_to_array(replace(replace(path, '.', E'\n'), E'\\\n', '.'), E'\n')
$$;

CREATE FUNCTION hookonce_values(body jsonb, path text[]) RETURNS SETOF text LANGUAGE sql IMMUTABLE AS $$
    WITH RECURSIVE walk (node, steps) AS (
      SELECT body, path
       UNION ALL
      SELECT child.*
        FROM walk,
             LATERAL (SELECT jsonb_typeof(node) = 'array' AND (steps[1] ~ '^[-+]?[0-9]+$') IS NOT TRUE) AS step (each_element),
             LATERAL (SELECT jsonb_array_elements(node), steps WHERE each_element
                       UNION ALL
                      SELECT node #> steps[1:1], steps[2:] WHERE NOT each_element AND steps <> '{}') AS child
       WHERE node IS NOT NULL)
    SELECT node #>> '{}' FROM walk WHERE steps = '{}'
$$;

CREATE FUNCTION hookonce_sole_value(body jsonb, path text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    steps text[] := hookonce_steps(path);
BEGIN
    -- An event that merely lacks the member costs no query.
    WHILE jsonb_typeof(body) = 'object' AND steps <> '{}' LOOP
        body := body -> steps[1];
        steps := steps[2:];
    END LOOP;
    IF jsonb_typeof(body) = 'array' THEN
        RETURN (SELECT min(value) FROM hookonce_values(body, steps) AS value HAVING min(value) = max(value));
    END IF;
    RETURN body #>> steps;
END $$;

-- These read only their arguments, and every role that forwards calls them.
GRANT EXECUTE ON FUNCTION hookonce_steps(text) TO PUBLIC;
GRANT EXECUTE ON FUNCTION hookonce_values(jsonb, text[]) TO PUBLIC;
GRANT EXECUTE ON FUNCTION hookonce_sole_value(jsonb, text) TO PUBLIC;

CREATE OR REPLACE FUNCTION hookonce_place(place text, payload jsonb, request jsonb) RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE split_part(place, ':', 1)
           WHEN 'body'   THEN coalesce(payload #>> hookonce_steps(substr(place, 6)), hookonce_sole_value(payload, substr(place, 6)))
           WHEN 'header' THEN coalesce(request -> 'headers' ->> substr(place, 8),
                                       request #> '{original,headers}' ->> substr(place, 8))
           WHEN 'query'  THEN request -> 'query' ->> substr(place, 7)
           WHEN 'all'    THEN place END
$$;

CREATE OR REPLACE FUNCTION webhook_without(body jsonb, paths jsonb) RETURNS jsonb LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    path text[];
    rest jsonb;
BEGIN
    FOR path IN SELECT CASE jsonb_typeof(p) WHEN 'array' THEN ARRAY(SELECT jsonb_array_elements_text(p))
                                            ELSE hookonce_steps(p #>> '{}') END
                  FROM jsonb_array_elements(paths) AS p LOOP
        IF jsonb_typeof(body) = 'array' AND path[1] !~ '^[-+]?[0-9]+$' THEN
            SELECT coalesce(jsonb_agg(webhook_without(e, jsonb_build_array(path)) ORDER BY n), '[]')
              INTO body FROM jsonb_array_elements(body) WITH ORDINALITY AS elements (e, n);
        ELSIF body #> path[:1] IS NOT NULL THEN
            rest := CASE WHEN cardinality(path) > 1 THEN webhook_without(body #> path[:1], jsonb_build_array(path[2:])) END;
            body := CASE WHEN rest IS NULL OR rest = '{}' AND jsonb_typeof(body) = 'object' THEN body #- path[:1]
                         ELSE jsonb_set(body, path[:1], rest) END;
        END IF;
    END LOOP;
    RETURN body;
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

-- A role that monitors the outbox can now tell that a sink's order has never found a value.
DO $$
DECLARE
    monitor regrole;
BEGIN
    FOR monitor IN SELECT grantee FROM pg_attribute, aclexplode(attacl)
                    WHERE attrelid = 'outbox'::regclass AND attname = 'sink' AND privilege_type = 'SELECT' AND grantee <> 0 LOOP
        EXECUTE format('GRANT SELECT (ordered) ON outbox TO %s', monitor);
    END LOOP;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (38, 'paths');
