"""Times Pub/Sub's largest messages, which must be stored within the provider's timeout. Run it with pytest-3 -s."""
import json
import os
import pathlib
import random
import time

import app_stores
import presets

LARGEST = 10 << 20
SHAPES = {
    "binary": lambda size: random.Random(1).randbytes(size),
    "text": lambda size: (b'A line of "text".\n' * (size // 18 + 1))[:size],
    "json": lambda size: json.dumps([{"id": n, "name": "user %d" % n, "mail": "u%d@example.com" % n} for n in range(size // 70)]).encode().ljust(size),
}


def cpu_seconds(pids):
    ticks = [pathlib.Path("/proc/%s/stat" % pid).read_text().rpartition(")")[2].split()[11:13] for pid in pids]
    return sum(int(user) + int(system) for user, system in ticks) / os.sysconf("SC_CLK_TCK")


class PubSub(app_stores.Case):
    def setUp(self):
        super().setUp()
        self.r = self.start(presets.section("google-pubsub"))

    def publish(self, name, data):
        return self.post(self.r, "google-pubsub", app_stores.pubsub_body(name, data))

    def test_the_largest_is_stored(self):
        self.assertAnswer(self.publish("first", b"connects"), 200)
        backends = [pid for pid, in self.db.sql("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'")]
        for name, make in SHAPES.items():
            for size in LARGEST // 10, LARGEST:
                data = make(size)
                began, responder, database = time.monotonic(), cpu_seconds([self.r.pid]), cpu_seconds(backends)
                self.assertAnswer(self.publish(name + str(size), data), 200, "ignored")
                print("%s, %d bytes: %.2f s; CPU: responder %.2f s, PostgreSQL %.2f s"
                      % (name, len(data), time.monotonic() - began, cpu_seconds([self.r.pid]) - responder, cpu_seconds(backends) - database))
        self.assertEqual(self.db.count("webhook_inbox", "length(raw_body) > %d" % LARGEST), len(SHAPES))
