"""Base class and helpers for tests of the disk spool."""
import hmac
import os
import shutil
import tempfile
import time
import unittest

import hook

NOWHERE = "host=%s dbname=none" % hook.NOWHERE
EFFECTS = """CREATE TABLE effects (n serial, id text);
    CREATE FUNCTION effect(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER
        AS $$ INSERT INTO effects (id) VALUES (receipt ->> 'event_id') $$;
    INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('github', '*', 'effect(jsonb,jsonb)')"""
needs_root = unittest.skipIf(os.geteuid() != 0, "this takes root")


def mac(body):
    return hmac.new(hook.SECRET.encode(), body, "sha256").hexdigest()


def github_headers(event_id, body):
    return {"X-Hub-Signature-256": "sha256=" + mac(body), "X-GitHub-Delivery": event_id, "X-GitHub-Event": "push"}


def push(event_id, body=b'{"ref": "main"}', **more):
    return hook.variables(body, path="/github", headers=github_headers(event_id, body), **more), body


class Case(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp(dir="/var/tmp")  # /tmp may be a tmpfs
        self.addCleanup(shutil.rmtree, self.dir, True)  # a detached CGI process may still write there
        self.conf, self.spool = self.dir + "/conf", self.dir + "/spool"
        self.env = hook.environment(HOOKONCE_CONF=self.conf)
        self.db.sql(EFFECTS)
        self.configure(NOWHERE)

    def configure(self, database=None, keys="", spool=None, **endpoints):
        """Each endpoint is named after its provider: PROVIDER="further keys"."""
        text = "spool = %s\n%s\n" % (spool or self.spool, keys)
        for name, more in (endpoints or {"github": "sends_once = off\nmode = auto"}).items():
            secret = "whsec_" + 32 * "A" if name == "supabase" else hook.SECRET
            text += "[endpoint %s]\npath = /%s\nprovider = %s\nsecret = %s\n%s\n" % (name, name, name, secret, more)
        self.write_conf(text, database=database)

    def send(self, request, status=200, word="spooled", **more):
        answer = hook.cgi(self.env, *request, **more)
        self.assertAnswer(answer, status, word if status == 200 else None)
        return answer

    def fill(self, *ids):
        for event_id in ids:
            self.send(push(event_id))

    def drain(self, *args, code=0, **more):
        self.configure(*args, **more)
        return self.drain_queue(code=code)

    def files(self, where="new"):
        return sorted(os.path.join(self.spool, where, name) for name in os.listdir(os.path.join(self.spool, where)))

    def effects(self):
        return [event_id for event_id, in self.db.sql("SELECT id FROM effects ORDER BY n")]

    def age(self, path, seconds):
        os.utime(os.path.join(self.spool, path), (time.time() - seconds,) * 2)
