"""Base class for tests of a provider's retries: one endpoint with a spool, in simulated time."""
import json
import pathlib
import time

import hook
import simulated_time
import spool_case

TIMED = "timestamp = X-Time\nsigned = {time}{body}\n"


class Case(spool_case.Case):
    def setUp(self):
        super().setUp()
        self.bind()

    def bind(self):
        self.db.sql("UPDATE webhook_handlers SET provider = 'hmac'")

    def use_schema(self, version):
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        for file in sorted(pathlib.Path(hook.ROOT, "db/migrations").glob("0*.sql"))[:version]:
            self.db.sql(file.read_text())
        self.db.sql(spool_case.EFFECTS)
        self.bind()

    def endpoint(self, keys, database=None):
        self.keys = keys
        self.configure(database, hmac="header = X-Sign\ntype = body:type\n" + keys)

    def outage(self):
        self.endpoint(self.keys, spool_case.NOWHERE)

    def recover(self):
        self.endpoint(self.keys)
        hook.wait_for(lambda: self.drain_queue() and not self.files())

    def request(self, event, at=None, **headers):
        body, at = json.dumps(event).encode(), str(at or int(time.time()))
        signature = spool_case.mac(at.encode() * (TIMED in self.keys) + body)
        return hook.variables(body, path="/hmac", headers={"X-Sign": signature, "X-Time": at, **headers}), body

    def expect(self, word, event, **more):
        self.assertEqual((answer := hook.cgi(self.env, *self.request(event, **more))).word, word, answer)

    def advance(self, seconds):
        simulated_time.advance(seconds, self.db, self.spool)
