-- 048: processes share the schedule of a sink with concurrency = 1. A session that calls no bound function does not load
-- PL/pgSQL, and a bound function does not get the credentials that are stored only for forwards.
-- The health check can read which fields were withheld from forwards.
-- Only the table of bindings is read, and none is rewritten. The programs of version 47 keep working.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 048_turns.sql

CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT SET debug_pretty_print = on AS $$
DECLARE
    ours   text;
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := to_regprocedure(handler);
    single boolean := handler LIKE '%(jsonb)'; -- one argument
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
        IF receipt -> 'original' ? 'masked' THEN -- the key "context" keeps these credentials only for forwards
            receipt := jsonb_set(receipt, '{original}', (receipt -> 'original') - '{masked,credentials}'::text[] || (
                SELECT coalesce(jsonb_object_agg(key, (
                       SELECT string_agg(CASE WHEN hidden ? split_part(pair, '=', 1) OR pair ~ '^[^=]*[%+]' -- an escaped name
                                              THEN regexp_replace(pair, '=.*', '=********') ELSE pair END, '&' ORDER BY n)
                         FROM unnest(string_to_array(value, '&')) WITH ORDINALITY AS pairs (pair, n))), '{}')
                  FROM jsonb_each_text(receipt -> 'original'),
                       LATERAL (SELECT (receipt #> '{original,masked,query}') - ARRAY(SELECT jsonb_object_keys(receipt -> 'query'))) AS only_forwarded (hidden)
                 WHERE key IN ('query', 'partial_query') AND hidden <> '{}'));
        END IF;
        IF receipt ? 'original' THEN -- a token that is kept for forwards may still be valid, for any body
            receipt := jsonb_set(receipt, '{original}', regexp_replace((receipt -> 'original')::text,
                                 'e(?:yJ|yA|w[ok0])[[:alnum:]_-]{8,}(?:(?:[.]|%2[Ee])[[:alnum:]_-]+){2}', '********', 'g')::jsonb);
        END IF;
    END IF;
    IF theirs IS NOT NULL THEN
        ours := current_setting('search_path');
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

ALTER TABLE hookonce_queue ADD COLUMN turn_ends_at timestamptz;

ALTER TABLE hookonce_sinks ADD COLUMN probe_awaited_until timestamptz, ADD COLUMN retries_yield_until timestamptz;

CREATE OR REPLACE VIEW hookonce_filtering AS
SELECT provider, endpoint, event_id, request -> 'filters' AS filters, account,
       CASE WHEN provider = 'stripe' AND starts_with(last_error, 'not for this endpoint: ')
            THEN left(payload ->> 'context', 255) END AS context,
       CASE WHEN provider = 'stripe'
            THEN md5(coalesce(payload #>> '{related_object,id}', payload #>> '{data,object,id}', '')) END AS object_digest,
       (request #> '{original,withheld}') || coalesce(request #> '{original,listable}', '{}') AS withheld,
       request #> '{original,masked}' AS masked
  FROM webhook_inbox
 WHERE purged_digest IS NULL;

-- Every event looks up its binding. Autovacuum never analyzes a table with so few changes, so the planner would assume ten
-- pages and build a bitmap, where reading the only page is quicker.
ANALYZE webhook_handlers;

INSERT INTO hookonce_versions (version, name) VALUES (48, 'turns');
