"""Times Microsoft Graph batches of up to 1,000 with their forwards, and checks that the cost is linear.
    [ELEMENTS=N] pytest-3 -s tests/bench/graph_batch.py
"""
import os
import time

from graph_case import ONE, TWO, Graph, noise, notification, tokens

LARGE = int(os.environ.get("ELEMENTS", 1000))
SMALL = LARGE // 4


def cpu_ms(pid):
    with open("/proc/%s/schedstat" % pid) as f:
        return int(f.read().split()[0]) / 1e6


def mail(name, secret, encrypted):
    content = {"encryptedContent": {"data": noise(name, encrypted), "dataKey": noise(name + "key", 344)}} if encrypted else {}
    return notification(name, secret, resource="Users/%s/Messages/%s" % (noise("user", 36), noise(name, 152)), tenantId=noise("tenant", 36),
                        resourceData={"@odata.type": "#Microsoft.Graph.Message", "@odata.etag": noise(name, 40), "id": noise(name, 152)}, **content)


class GraphBatch(Graph):
    def store(self, r, count, token_count, encrypted, word="accepted"):
        """Returns the CPU milliseconds of the responder and of its PostgreSQL backend."""
        elements = [mail("%d-%d" % (count, n), (ONE, TWO)[n % 2], encrypted) for n in range(count)]
        request = self.request({"value": elements, **({"validationTokens": tokens(token_count)} if token_count else {})})
        pids = r.pid, self.db.one("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE 'hookonce%'")
        before, began = [cpu_ms(pid) for pid in pids], time.monotonic()
        self.assertAnswer(r.request(*request), 200, word)
        wall, spent = time.monotonic() - began, [cpu_ms(pid) - ms for pid, ms in zip(pids, before)]
        print("%4d elements, %2d tokens, %4.1f MB, %-9s: %4.0f ms; CPU of the responder %4.0f ms, of PostgreSQL %4.0f ms"
              % (count, token_count, len(request[1]) / 1e6, word, 1000 * wall, *spent))
        return spent

    def check(self, token_count, encrypted):
        r = self.start(self.section())
        self.assertAnswer(r.request(*self.request({"value": [notification("first")]})), 200, "accepted")
        small, large = [self.store(r, count, token_count, encrypted) for count in (SMALL, LARGE)]
        self.store(r, LARGE, token_count, encrypted, "duplicate")
        self.assertEqual([self.db.count("webhook_inbox", "request -> 'original' ? 'after'"), len(self.forwards())], [1 + SMALL + LARGE] * 2)
        for few, many in zip(small, large):
            self.assertLess(many, 8 * few + 50)  # quadratic cost would be 16 times

    def test_plain(self):
        self.check(0, 0)

    def test_tokens_and_encrypted_content(self):
        self.check(3, 2000)

    def test_at_the_limits(self):
        """Nearly 10 MB, with nearly 16 MiB of envelopes."""
        self.check(10, 9000)
