"""Base class for tests of pause, resume and preview."""
import json
import subprocess

import hook
import postgres
from forward_case import Forward, event
from scheme_case import ListCase

MODES = ("sync", "auto", "async")
HANDLER = """
    CREATE TABLE effects (n serial, id text);
    CREATE FUNCTION effect(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$
    BEGIN
        INSERT INTO effects (id) VALUES (receipt ->> 'event_id');
        EXECUTE format('DO %L', 'BEGIN ' || coalesce(event ->> 'run', 'NULL') || '; END');
    END $$;
    INSERT INTO webhook_handlers VALUES ('stripe', 'order.paid', 'effect(jsonb,jsonb)'), ('crm', 'bound', 'effect(jsonb,jsonb)')"""


class PauseCase(Forward, ListCase):
    """An endpoint for each mode, and crm for lists. The handler runs the event's member run."""

    def setUp(self):
        super().setUp()
        self.db.sql(HANDLER)
        self.write_conf(self.SECTION % "body" + "".join(
            "[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = {1}\nmode = {0}\n".format(mode, hook.SECRET) for mode in MODES))

    def order(self, event_id, endpoint="sync", word="accepted", **members):
        self.deliver(event(event_id, **members), word, path="/" + endpoint)

    def effects(self):
        return [event_id for event_id, in self.db.sql("SELECT id FROM effects ORDER BY n")]

    def states(self):
        return {row["event_id"]: (row["state"], row["attempts"]) for row in json.loads(self.cli("list", "--json"))}

    def background(self, *args, program=hook.OPERATOR):
        p = subprocess.Popen([program, *args], env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(p.wait)
        self.addCleanup(p.kill)
        return p

    def finish(self, p, code=0):
        out = p.communicate(timeout=hook.PATIENCE)[0]
        self.assertEqual(p.returncode, code, out)
        return out

    def session(self, sql):
        session = postgres.Session(self.db.url)
        self.addCleanup(session.close)
        session.run(sql)
        return session

    def operator_url(self):
        env, role = self.role()
        self.grant(role)
        return env["DATABASE_URL"]
