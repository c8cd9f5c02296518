-- 039: a handler's receipt does not contain the provider's token.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 039_tokens.sql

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

INSERT INTO hookonce_versions (version, name) VALUES (39, 'tokens');
