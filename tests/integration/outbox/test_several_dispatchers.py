"""Dispatchers that run side by side, with equal or different configurations."""
import json
import os
import subprocess
import threading

import hook
from dispatch_case import Dispatch, put


def types(receiver):
    return "".join(json.loads(request.body)["type"] for request in receiver.requests)


class SeveralDispatchers(Dispatch):
    def cli(self, line):
        subprocess.run([hook.OPERATOR, *line.split()], env=self.env, capture_output=True, timeout=hook.PATIENCE, check=True)

    def test_replay_waits_for_a_later_message_in_flight(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        r = self.receiver(lambda request: (types(r) != "AB" or gate.wait(hook.PATIENCE)) and 200)
        self.configure(crm=self.http(r, "timeout = 5m"))
        put(self.db, "1", *"ABC")
        p = self.start("--drain")
        hook.wait_for(lambda: types(r) == "AB", 60)
        self.cli("outbox replay webhook:evt_1:A --yes")
        put(self.db, "2", "X")
        self.drain()
        hook.wait_for(lambda: "X" in types(r), 60)
        self.assertEqual(types(r), "ABX")
        gate.set()
        self.assertEqual((p.wait(hook.PATIENCE), types(r)), (0, "ABXAC"))


@hook.slow
class StaleDispatcher(Dispatch):
    """It runs without the sink crm, which a newer dispatcher has routed a message to."""

    def start_stale(self):
        self.configure(mail=self.http(self.receiver()))
        put(self.db, "1", "A")
        p = self.start()
        hook.wait_for(self.published, 60)
        return p

    def assert_kept(self, created_at):
        self.db.sql("INSERT INTO hookonce_sinks (name, paused_at) VALUES ('crm', now());"
                    "WITH m AS (INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, routing, delivered_to, created_at)"
                    "           VALUES ('Invoice', '2', 'B', '{}', 1, '{mail}', %s) RETURNING id)"
                    "INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts, blocked)"
                    " SELECT id, 'crm', 1, now(), 0, false FROM m" % created_at)
        # The step that drops deliveries also notes why the others wait.
        hook.wait_for(lambda: not self.db.count("hookonce_queue", "last_error IS NULL"), hook.PATIENCE)
        self.assertEqual(self.db.count("hookonce_queue"), 1)

    def test_on_another_host(self):
        self.start_stale()
        self.assert_kept("now() + interval '1 second'")

    def test_its_file_has_changed(self):
        p = self.start_stale()
        self.configure(mail=self.http(self.receiver()), crm=self.http(self.receiver(), "header = X-Token: env:NOT_SET"))
        os.set_blocking(p.stderr.fileno(), False)
        hook.wait_for(lambda: b"keeping the previous configuration" in (p.stderr.buffer.read() or b""), hook.PATIENCE)
        self.assert_kept("now() - interval '1 day'")
