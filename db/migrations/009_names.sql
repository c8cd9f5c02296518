-- 009: names that collide with nobody's.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 009_names.sql

-- Which files were applied stood in schema_migrations. Rails, Ecto, golang-migrate and others look for
-- their own table under that name, and must find none of ours.
DO $$ BEGIN
    IF to_regclass('hookonce_versions') IS NULL THEN
        ALTER TABLE schema_migrations RENAME TO hookonce_versions;
        ALTER INDEX IF EXISTS schema_migrations_pkey RENAME TO hookonce_versions_pkey;
    END IF;
END $$;

-- Where the inbox has a schema of its own (schema = hooks), its names come first in a transaction's
-- search_path. A bound function is the application's, which may have an outbox or invoices too: while it
-- runs, the application's names come first, as hookonce.path has them.
CREATE OR REPLACE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    ours   text := current_setting('search_path');
    theirs text := nullif(current_setting('hookonce.path', true), '');
    bound  regprocedure := coalesce(to_regprocedure(handler),
                                    (SELECT webhook_renamed(known_as) FROM webhook_handlers AS b
                                      WHERE b.handler = webhook_call.handler LIMIT 1),
                                    0::regprocedure);
BEGIN
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', theirs, true);
    END IF;
    PERFORM webhook_call(bound, event, receipt);
    IF theirs IS NOT NULL THEN
        PERFORM set_config('search_path', ours, true);
    END IF;
END $$;

-- The same as in 007, and it finds its helpers where the search_path does not reach them:
--   INSERT INTO hooks.webhook_handlers VALUES ('stripe', 'invoice.paid', 'invoice_paid(jsonb)')
CREATE OR REPLACE FUNCTION webhook_handlers_check() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    bound regprocedure;
    path  text := current_setting('search_path');
BEGIN
    PERFORM set_config('search_path', concat_ws(', ', nullif(path, ''), quote_ident(TG_TABLE_SCHEMA)), true);
    IF TG_OP = 'UPDATE' AND NEW.handler = OLD.handler THEN
        bound := coalesce(to_regprocedure(NEW.handler), webhook_renamed(OLD.known_as));
    END IF;
    bound := coalesce(bound, NEW.handler::regprocedure);
    SELECT format('%I.%I(%s)', nspname, proname, array_to_string(proargtypes::regtype[], ',')),
           webhook_known_as(p.oid)
      INTO NEW.handler, NEW.known_as
      FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
     WHERE p.oid = bound AND prokind = 'f' AND NOT proretset AND prorettype = 'void'::regtype
       AND pronargs IN (1, 2) AND 'jsonb'::regtype = ALL (proargtypes::oid[]);
    IF NOT FOUND THEN
        RAISE EXCEPTION '% cannot be a handler for % %', bound, NEW.provider, NEW.event_type
            USING ERRCODE = 'invalid_function_definition',
                  HINT = 'A handler is a function (event jsonb) or (event jsonb, receipt jsonb) that returns void.';
    END IF;
    PERFORM set_config('search_path', path, true);
    RETURN NEW;
END $$;

INSERT INTO hookonce_versions (version, name) VALUES (9, 'names');
