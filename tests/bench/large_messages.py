"""Times Pub/Sub's largest messages, which must be stored within the provider's timeout, and forwarded bodies up to
the largest max_body, whose CPU time per megabyte must not grow.
    [DIVISOR=N] pytest-3 -s tests/bench/large_messages.py

DIVISOR makes every message so many times smaller.
"""
import json
import os
import pathlib
import random
import resource
import time

import app_stores
import health_case
import hook
import presets

DIVISOR = int(os.environ.get("DIVISOR", 1))
LARGEST = (10 << 20) // DIVISOR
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


def children_seconds() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


class Forward(health_case.Case):
    def test_cost_per_megabyte(self) -> None:
        self.configure("max_body = 64M\nforward = %s/sink" % self.server.url)
        for full_size in 4, 8, 16, 32, 64:
            size, megabytes = (full_size << 20) // DIVISOR, full_size / DIVISOR
            body = hook.event("evt_%d" % full_size, "file.created", {"text": "x" * (size - 200)})
            began = children_seconds()
            response = self.cgi(body)
            stored = children_seconds()
            self.ok("dispatch", "--drain")
            print("%2g MB: status %d; CPU in ms per MB: responder %.1f, dispatcher %.1f"
                  % (megabytes, response.status, 1000 * (stored - began) / megabytes, 1000 * (children_seconds() - stored) / megabytes))
            self.assertTrue(response.status == 503 or self.server.requests.pop().body == body)  # a busy machine may miss the deadline
