"""The soak's application, a process that can be killed. It applies each forward with hookonce_once, for the sink that the path names.
    soak_application.py DATABASE PORT [unreliable]
"""
import json
import queue
import random
import socket
import struct
import sys
import threading
import time

import postgres
from receiver import Route

SINK_TIMEOUT = 2
CONNECTIONS = 16
# No unique key, so that a second effect shows. began and ended lie within the transaction.
TABLES = """CREATE TABLE applied (sink text, event_id text, aggregate text, began timestamptz, ended timestamptz);
CREATE TABLE rolled_back (sink text, event_id text, PRIMARY KEY (sink, event_id))"""
# Each forward is rolled back at most once, because the third time would dead-letter it. The record of that is a table,
# because the soak kills this process. Until its sink has confirmed a forward, even the first time would.
FIRST_ROLLBACK = ("INSERT INTO rolled_back SELECT name, '%s' FROM hookonce_sinks WHERE name = '%s' AND confirmed"
                  " ON CONFLICT DO NOTHING RETURNING true")
APPLY = "BEGIN; INSERT INTO applied SELECT '%s', '%s', '%s', now() WHERE hookonce_once('%s', '%s') RETURNING ctid"
# What an unreliable application does, in requests per thousand. A stall outlasts the sink's timeout.
FAULTS = {"500": 10, "502": 10, "reset": 10, "rollback": 20, "500 after commit": 10, "502 after commit": 10, "reset after commit": 10,
          "slow": 50, "stall before transaction": 2, "stall in transaction": 2}


def reset(request):
    request.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    request.hang_up()
    request.rfile.close()
    request.connection.close()


class Application:
    def __init__(self, url, faults):
        self.url, self.pool = url, queue.LifoQueue()
        self.fates = [fault for fault, share in faults.items() for _ in range(share)]
        self.fates += ["200"] * (1000 - len(self.fates))
        for _ in range(CONNECTIONS):
            self.pool.put(None)

    def apply(self, sink, event, fate):
        """Returns false after a database error."""
        connection = self.pool.get()
        try:
            connection = connection or postgres.Connection(self.url)
            rolls_back = fate == "rollback" and connection.run(FIRST_ROLLBACK % (event["id"], sink))
            rows = connection.run(APPLY % (sink, event["id"], event["data"]["object"]["account"], sink, event["id"]))
            time.sleep({"slow": 0.2, "stall in transaction": SINK_TIMEOUT + 0.5}.get(fate, 0))
            connection.run("".join("UPDATE applied SET ended = clock_timestamp() WHERE ctid = '%s';" % row for row in rows))
            connection.run("ROLLBACK" if rolls_back else "COMMIT")
        except postgres.Refused:
            connection = None
        self.pool.put(connection)
        return connection is not None

    def respond(self, request):
        request.server.requests.clear()
        fate = random.choice(self.fates)
        if fate == "stall before transaction":
            time.sleep(SINK_TIMEOUT + 0.5)
        if fate not in ("500", "502", "reset") and not self.apply(request.path[1:], json.loads(request.body), fate):
            return 500
        response = fate.removesuffix(" after commit")
        return reset(request) if response == "reset" else int(response) if response.isdigit() else 200


if __name__ == "__main__":
    Route(Application(sys.argv[1], FAULTS if sys.argv[3:] == ["unreliable"] else {}).respond, port=int(sys.argv[2]))
    threading.Event().wait()
