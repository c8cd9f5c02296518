"""Dispatchers that run side by side, with equal or different configurations."""
import json
import threading

import hook
from dispatch_case import Dispatch, put


def types(receiver):
    return "".join(json.loads(request.body)["type"] for request in receiver.requests)


class SeveralDispatchers(Dispatch):
    def test_replay_waits_for_a_later_message_in_flight(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        r = self.receiver(lambda request: (types(r) != "AB" or gate.wait(hook.PATIENCE)) and 200)
        self.configure(crm=self.http(r, "timeout = 5m"))
        put(self.db, "1", *"ABC")
        p = self.start("--drain")
        hook.wait_for(lambda: types(r) == "AB", 60)
        self.hookonce("outbox", "replay", "webhook:evt_1:A", "--yes")
        put(self.db, "2", "X")
        self.drain()
        hook.wait_for(lambda: "X" in types(r), 60)
        self.assertEqual(types(r), "ABX")
        gate.set()
        self.assertEqual((p.wait(hook.PATIENCE), types(r)), (0, "ABXAC"))
