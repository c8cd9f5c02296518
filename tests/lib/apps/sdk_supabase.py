"""The recipe of src/doc/apps/supabase.md, with the real supabase-js, a stand-in for PostgREST, and Supabase's roles and grants."""
import shutil

import guides
import npm
import stack_apps
from app_databases import PostgreSQL

PACKAGES = "@supabase/supabase-js@2.121.0", "stripe@23.4.0", "pg@8.23.1"
FILES = stack_apps.EXAMPLES / "supabase"

# Migrations run as "owner", because Supabase's user "postgres" is no superuser either.
PROJECT = """
DO $$ BEGIN
    CREATE ROLE anon NOINHERIT; CREATE ROLE authenticated NOINHERIT; CREATE ROLE service_role NOINHERIT BYPASSRLS;
    CREATE ROLE authenticator LOGIN NOINHERIT IN ROLE anon, authenticated, service_role; CREATE ROLE owner;
EXCEPTION WHEN duplicate_object THEN END $$;
GRANT CREATE ON DATABASE app TO owner;
GRANT ALL ON SCHEMA public TO owner;
GRANT USAGE ON SCHEMA public TO anon, authenticated, service_role;
GRANT ALL ON ALL TABLES IN SCHEMA public TO anon, authenticated, service_role;
GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO anon, authenticated, service_role;
SET ROLE owner;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated, service_role;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO anon, authenticated, service_role;
"""

WORK_WITH_MODES = """
CREATE FUNCTION webhook_work.create_order(args jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    mode text = current_setting('test.mode');
BEGIN
    BEGIN
        INSERT INTO customers SELECT 1 WHERE mode = 'duplicate';
        INSERT INTO orders (session_id) SELECT NULL WHERE mode = 'swallow';
    EXCEPTION WHEN OTHERS THEN
    END;
    INSERT INTO orders (session_id) SELECT args ->> 'session_id' WHERE mode <> 'swallow';
    ASSERT mode <> 'raise', 'the work fails';
END $$
"""

STEPS = """;
CREATE FUNCTION webhook_work.play(steps jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    step jsonb;
BEGIN
    FOR step IN SELECT jsonb_array_elements(steps) LOOP
        BEGIN
            CASE step ->> 0
            WHEN 'insert' THEN INSERT INTO orders (session_id) VALUES (step ->> 1);
            WHEN 'sleep' THEN PERFORM pg_sleep((step ->> 1)::float / 1000);
            WHEN 'raise' THEN RAISE 'the work fails';
            WHEN 'rollback' THEN RAISE SQLSTATE 'UNDO0';
            WHEN 'nested', 'catch' THEN PERFORM webhook_work.play(step -> 1);
            END CASE;
        EXCEPTION WHEN OTHERS THEN
            IF step ->> 0 <> 'catch' AND (step ->> 0, SQLSTATE) <> ('nested', 'UNDO0') THEN
                RAISE;
            END IF;
        END;
    END LOOP;
END $$;
CREATE FUNCTION public.play(steps jsonb) RETURNS void LANGUAGE sql AS 'SELECT webhook_work.play(steps)'
"""


class AsPrinted(stack_apps.Application):
    def work(self):
        return guides.blocks("supabase", "Write the SQL function")[0]

    def install(self):
        self.database.sql(PROJECT + (FILES / "webhook_marks.sql").read_text() + self.work())
        (self.directory / "node_modules").symlink_to(npm.install(*PACKAGES) + "/node_modules")
        shutil.copy(FILES / "once.mjs", self.directory)
        self.write("route.mjs", guides.blocks("supabase", "Call it from the route")[0])
        return ["node", shutil.copy(stack_apps.SOURCES / "supabase_app.mjs", self.directory)]


class Rpc(AsPrinted):
    method, library, databases, errors_unseen = "function", "supabase", (PostgreSQL,), ("pgsql",)
    lacks = dict.fromkeys(("sql", "invalid", "parallel", "pool read", "close", "after commit"), "the work is one SQL function")
    exempt = {"test_a_role_that_can_only_read_and_insert_marks": "service_role has only these privileges in every test"}

    def work(self):
        return WORK_WITH_MODES + STEPS


ADAPTERS = [Rpc]
