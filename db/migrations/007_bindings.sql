-- 007: bindings that go along when PostgreSQL is upgraded, and reviews that are not lost after it.
-- By hand: psql -1 -v ON_ERROR_STOP=1 -f 007_bindings.sql

-- pg_upgrade refuses a server in which any table has a column of type regprocedure. So a binding
-- holds the function's name with its schema, which every server understands, and the number that
-- this server knows the function by, which survives a rename.
ALTER TABLE webhook_handlers
    ALTER handler TYPE text USING regexp_replace(handler::text, '^\d+$', '"oid \&"()'), -- was dropped
    ADD known_as text;                                   -- server/database/function

-- Null where the server's own number may not be read: then no rename is followed.
CREATE FUNCTION webhook_known_as(function oid) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT concat_ws('/', system_identifier, d.oid, function)
              FROM pg_control_system(), pg_database AS d WHERE datname = current_database());
EXCEPTION WHEN insufficient_privilege THEN
    RETURN NULL;
END $$;

-- The function of a binding whose name no function has any more; null when it was dropped.
CREATE FUNCTION webhook_renamed(known_as text) RETURNS regprocedure LANGUAGE sql STABLE AS $$
    SELECT oid::regprocedure FROM pg_proc
     WHERE oid::text = split_part(known_as, '/', 3) AND webhook_known_as(oid) = known_as
$$;

-- What cannot be called is refused where it is bound, not at the first event. To set a handler to
-- itself writes down what its function is called now.
CREATE OR REPLACE FUNCTION webhook_handlers_check() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    bound regprocedure;
BEGIN
    IF TG_OP = 'UPDATE' AND NEW.handler = OLD.handler THEN
        bound := coalesce(to_regprocedure(NEW.handler), webhook_renamed(OLD.known_as));
    END IF;
    bound := coalesce(bound, NEW.handler::regprocedure);
    SELECT format('%I.%I(%s)', nspname, proname, array_to_string(proargtypes::regtype[], ',')),
           webhook_known_as(p.oid)
      INTO NEW.handler, NEW.known_as
      FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
     WHERE p.oid = bound AND prokind = 'f' AND NOT proretset AND prorettype = 'void'::regtype
       AND array_to_string(proargtypes::regtype[], ' ') IN ('jsonb', 'jsonb jsonb');
    IF NOT FOUND THEN
        RAISE EXCEPTION '% cannot be a handler for % %', bound, NEW.provider, NEW.event_type
            USING ERRCODE = 'invalid_function_definition',
                  HINT = 'A handler is a function (event jsonb) or (event jsonb, receipt jsonb) that returns void.';
    END IF;
    RETURN NEW;
END $$;
UPDATE webhook_handlers SET handler = handler WHERE handler NOT LIKE '"oid %';

-- Finds the function and hands it to the webhook_call of 003, which also says when it was dropped.
CREATE FUNCTION webhook_call(handler text, event jsonb, receipt jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM webhook_call(coalesce(to_regprocedure(handler),
                                  (SELECT webhook_renamed(known_as) FROM webhook_handlers AS b
                                    WHERE b.handler = webhook_call.handler LIMIT 1),
                                  0::regprocedure), event, receipt);
END $$;

-- Only the review that is there already is a conflict to pass over. Where rows were copied to another
-- server without their sequence, an id comes again: that is an error, and the provider repeats.
CREATE OR REPLACE FUNCTION webhook_review(provider text, endpoint text, event_id text, reason text, detail jsonb)
RETURNS boolean LANGUAGE sql AS $$
    INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)
    VALUES (provider, endpoint, event_id, reason, detail)
    ON CONFLICT (provider, endpoint, event_id, reason) DO NOTHING;
    SELECT true
$$;

-- Some hosts give a public web role whatever is made in the schema public. From tables that are new,
-- made in this very transaction, all such rights are taken; roles.sql gives those that are needed. A
-- later file that makes a table has to do the same.
DO $$
DECLARE
    given record;
BEGIN
    FOR given IN SELECT DISTINCT c.oid::regclass AS relation,
                        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END AS role
                   FROM pg_class AS inbox, pg_class AS c, aclexplode(c.relacl)
                  WHERE inbox.oid = 'webhook_inbox'::regclass AND inbox.xmin = pg_current_xact_id()::xid
                    AND c.xmin = inbox.xmin AND grantee <> c.relowner
    LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s', given.relation, given.role);
    END LOOP;
END $$;

-- Tables of before version 9 keep the versions under another name.
DO $$ BEGIN
    EXECUTE format('INSERT INTO %I (version, name) VALUES (7, %L)',
                   CASE WHEN to_regclass('hookonce_versions') IS NULL THEN 'schema_migrations'
                        ELSE 'hookonce_versions' END, 'bindings');
END $$;
