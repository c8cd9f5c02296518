-- Applies each webhook that hookonce forwards exactly once, through Supabase or PostgREST. Run it as a migration.
-- Only service_role, the role of your server's secret key, gets access. Without Supabase, change the three role names.

CREATE TABLE public.webhook_marks (
    id CHAR(64) NOT NULL PRIMARY KEY,
    created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP
);

-- The schema for your own functions, each with one jsonb argument. Do not add it to the API's exposed schemas.
CREATE SCHEMA webhook_work;

-- Inserts the mark and, if it is new, calls webhook_work.WORK(args). Without a key it only calls the work, and without
-- work it only inserts the mark. Returns 'applied', 'duplicate', or for a trial 'rolled-back'.
CREATE FUNCTION public.apply_webhook(key text, trial boolean, work text, args jsonb) RETURNS text
LANGUAGE plpgsql SET search_path = public, extensions AS $$
DECLARE
    own_timeout text = current_setting('lock_timeout');
BEGIN
    IF key IS NOT NULL THEN
        -- A concurrent duplicate waits here for the first transaction, but not for one that hangs.
        SET LOCAL lock_timeout = '5s';
        INSERT INTO public.webhook_marks (id) VALUES (key) ON CONFLICT (id) DO NOTHING;
        IF NOT FOUND THEN
            RETURN 'duplicate';
        END IF;
        PERFORM set_config('lock_timeout', own_timeout, true);
    END IF;
    IF work IS NOT NULL THEN
        EXECUTE format('SELECT webhook_work.%I($1)', work) USING args;
    END IF;
    IF trial THEN
        RAISE SQLSTATE 'HKTRY';
    END IF;
    RETURN 'applied';
EXCEPTION WHEN SQLSTATE 'HKTRY' THEN
    -- Catching an error has undone the whole block, the mark too.
    RETURN 'rolled-back';
END
$$;

-- Reads a mark back after the commit. It is a function because a POST is never sent to a read replica or cached.
CREATE FUNCTION public.webhook_applied(key text) RETURNS boolean
LANGUAGE sql SET search_path = '' AS $$
    SELECT EXISTS (SELECT FROM public.webhook_marks WHERE id = key::bpchar)
$$;

-- Supabase grants every new table and function in public to anon and authenticated, and PostgreSQL every function to
-- PUBLIC. Whoever could insert a mark could make the real event count as a duplicate.
ALTER TABLE public.webhook_marks ENABLE ROW LEVEL SECURITY;
REVOKE ALL ON TABLE public.webhook_marks FROM PUBLIC, anon, authenticated;
REVOKE ALL ON SCHEMA webhook_work FROM PUBLIC, anon, authenticated;
REVOKE ALL ON FUNCTION public.apply_webhook, public.webhook_applied FROM PUBLIC, anon, authenticated;

CREATE POLICY server ON public.webhook_marks TO service_role USING (true);
GRANT SELECT, INSERT ON TABLE public.webhook_marks TO service_role;
GRANT USAGE ON SCHEMA webhook_work TO service_role;
GRANT EXECUTE ON FUNCTION public.apply_webhook, public.webhook_applied TO service_role;

NOTIFY pgrst, 'reload schema';
