"""No memory: whichever allocation of a delivery fails, there is an answer, and nothing is lost. And
memory that is misused: the unit tests under valgrind."""
import glob
import itertools
import os
import re
import subprocess
import tempfile
import unittest

import copies
import gateways
import hook
from replaced_calls import NO_DIGEST, needs_plain_allocator, replace
from scheme_case import b64, mac


# Lets the n-th text that is begun (struct buf's first piece) get no memory.
NO_TEXT = """
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>
void *__libc_realloc(void *old, size_t size);
void *realloc(void *old, size_t size)
{
    static long n = -1;
    if (n < 0)
        n = atol(getenv("NTH"));
    if (old != NULL || size != 256 || n == 0 || --n > 0)
        return __libc_realloc(old, size);
    write(2, "no text\\n", 8);
    return NULL;
}
"""
# Lets the list of a single event's keys get no memory.
NO_KEYS = """void *__libc_calloc(size_t count, size_t size);
void *calloc(size_t count, size_t size) { return count == 1 && size == sizeof(char *) ? NULL : __libc_calloc(count, size); }"""
# Lets the texts that are limited to less than the usual first piece get no memory.
NO_SHORT_TEXT = """void *__libc_realloc(void *old, size_t size);
void *realloc(void *old, size_t size) { return old == NULL && size < 256 ? NULL : __libc_realloc(old, size); }"""
NO_SECOND_DIGEST = """int EVP_Digest(const void *data, size_t len, void *digest, void *digest_len, const void *type, void *engine)
{
    static int calls;
    return ++calls != 2 && REAL(EVP_Digest)(data, len, digest, digest_len, type, engine);
}"""
HMAC = "[endpoint in]\npath = /in\nprovider = hmac\nsecret = k"


@needs_plain_allocator
class Requests(copies.Case):
    provider = "shopify"

    def assertFails(self, source, request):
        self.assertGreaterEqual(hook.cgi({**self.env, **replace(self, source)}, *request).status, 500)

    def without_each_text(self, request):
        """Yields the responses to request(n), in which the n-th text gets no memory."""
        env = {**self.env, **replace(self, NO_TEXT)}
        for n in itertools.count(1):
            answer = hook.cgi({**env, "NTH": str(n)}, *request(n))
            if "no text" not in answer.log:
                return
            self.assertGreaterEqual(answer.code, 0, answer)
            yield answer

    def test_a_copy_is_not_taken_for_a_new_event(self):
        self.endpoint("spool = off")
        self.expect("accepted", copies.shopify("w1"))
        self.assertFails(NO_KEYS, copies.shopify("w2"))
        self.expect("duplicate", copies.shopify("w2"))
        self.assertEqual(self.ids(), ["w1"])

    def test_an_event_is_not_stored_without_a_look_for_its_former_id(self):
        self.write_conf(hook.ENDPOINT)
        body = hook.paid("evt_1")
        self.deliver(body, "processed")
        self.write_conf(hook.ENDPOINT, "id = body:data.object.id")
        self.assertFails(NO_KEYS, (hook.signed(body), body))
        self.deliver(body, "duplicate")

    def test_a_body_with_a_byte_order_mark_needs_its_digest(self):
        self.write_conf("spool = off", HMAC, "header = X-Sign", "retry_window = none", "type = body:kind", "type = is:alert", "id = header:X-Id")
        body = b'\xef\xbb\xbf{"kind": "paid"}'
        request = hook.variables(body, path="/in", headers={"X-Sign": mac("k", body).hex(), "X-Id": "1"}), body
        for fault in NO_DIGEST, NO_SECOND_DIGEST:  # of its payload as text, and of that payload's key
            self.assertFails(fault, request)
        self.assertEqual(self.ids(), [])

    def test_a_request_that_may_be_a_check_of_the_url(self):
        """Only its body tells whether it is to be counted as rejected."""
        self.assertFails(NO_SHORT_TEXT, (hook.variables(b"{}", path="/typo"), b"{}"))

    @hook.slow
    def test_what_is_acknowledged_is_forwarded_whole(self):
        self.endpoint("spool = off")
        statuses = [answer.status for answer in self.without_each_text(lambda n: copies.shopify("w%d" % n, id=n))]
        self.assertIn(500, statuses)
        self.assertLessEqual(set(statuses), {None, 200, 500, 503}, "a valid request must not be called invalid")
        self.assertLessEqual({"w%d" % n for n, status in enumerate(statuses, 1) if status == 200}, set(self.ids()))
        forwards = self.dispatch()
        self.assertCountEqual([request.headers["Hookonce-Event-Id"] for request in forwards], self.ids())
        for request in forwards:
            self.assertEqual(request.headers["X-Shopify-Hmac-Sha256"], b64(mac("k", request.body)))

    @hook.slow
    def test_a_valid_notification_is_not_rejected(self):
        """A gateway's signature is in the body, which has to be decoded first."""
        def notification(name, n):
            variables, body = gateways.sign(name, gateways.payment(name, tag=str(1000 + n)))
            return hook.variables(body, path="/webhooks/" + name, **variables), body

        for name in gateways.PAYMENTS:
            with self.subTest(name):
                self.write_conf("spool = off", gateways.section(name))
                statuses = {answer.status for answer in self.without_each_text(lambda n: notification(name, n))}
                self.assertIn(500, statuses)
                self.assertLessEqual(statuses, {None, 200, 500, 503})

    @hook.slow
    def test_a_wrong_request_stays_rejected(self):
        self.write_conf(HMAC, "header = Authorization", "type = is:paid", "id = digest")
        for method, path, headers, status in ("POST", "/typo", {}, 404), ("PUT", "/in", {"Authorization": mac("k", b"{}").hex()}, 405):
            statuses = {answer.status for answer in self.without_each_text(lambda n: (hook.variables(b"{}", method, path, headers), b"{}"))}
            self.assertLessEqual(statuses, {None, status, 500, 503})
        self.assertEqual(self.ids(), [])


class Memory(hook.Case):
    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer has its own allocator")
    @hook.slow
    def test_half_an_answer(self):
        """Guarantee 1: without memory for the answer there is none: Apache takes an empty one for a 200."""
        with tempfile.TemporaryDirectory() as folder:
            library = folder + "/nth.so"
            subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", library], input=NO_TEXT, text=True, check=True)
            said = set()
            for n in range(1, 15):
                r = self.responder(DATABASE_URL="host=/proc/nowhere dbname=x", LD_PRELOAD=library, NTH=str(n))
                body = hook.paid("evt_1")
                with r.connect() as s:
                    s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.signed(body)) + hook.fcgi_stdin(body))
                    got = b""
                    while piece := s.recv(65536):
                        got += piece
                self.assertTrue(got == b"" or re.search(rb"Status: (503|500) .*\r\n\r\n", got, re.S), got)
                said.add(got == b"")
                self.assertEqual(r.stop(), [0])
            self.assertEqual(said, {True, False})

    @hook.slow
    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer has its own allocator")
    def test_every_allocation(self):
        event = os.path.join(hook.BUILD, "nomem.json")
        with open(event, "w") as f:
            f.write(hook.paid("evt_%d", invoice="in_%d").decode())
        run = subprocess.run([os.path.join(hook.BUILD, "nomem"), event], env=self.env, capture_output=True, text=True, timeout=3 * hook.PATIENCE)
        self.assertEqual((run.returncode, run.stderr), (0, ""), run.stdout)
        print(run.stdout.replace("\n", ", "), flush=True)
        warm, cold, events = re.fullmatch(r"warm (\d+) 0\ncold (\d+) 0\nevents (\d+)\n", run.stdout).groups()
        self.assertIn(int(warm), range(30, 120))  # a json-c tree would take hundreds
        self.assertGreater(int(cold), int(warm))
        everything = int(events) + 1  # and the one that warms up
        self.assertEqual(self.db.count("webhook_inbox"), everything)
        # Where json-c lost a member, the event may rest: it is whole in its receipt.
        rested = everything - self.db.count("ledger_entries")
        self.assertLess(rested, 10)
        for words in (["retry", "--state", "resting", "--yes"], ["worker", "--drain"]):
            self.hookonce(*words)
        self.assertEqual(self.db.count("ledger_entries"), everything)

    @hook.slow
    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer and valgrind exclude each other")
    def test_valgrind(self):
        """No unit test reads what was not written, writes beside, or leaks. UNIT selects some of them."""
        with tempfile.TemporaryDirectory() as folder:
            run = subprocess.Popen(["valgrind", "-q", "--trace-children=yes", "--leak-check=full", "--show-leak-kinds=definite", "--read-inline-info=no",
                                    "--suppressions=" + os.path.join(hook.TESTS, "data/valgrind.supp"),
                                    "--log-file=%s/%%p" % folder, os.path.join(hook.BUILD, "tests"), "--jobs", "2",
                                    "--color=never", "--filter", os.environ.get("UNIT") or "*/*"],
                                   env=hook.environment(self.db), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            said = run.communicate(timeout=6 * hook.PATIENCE)[1]
            self.assertEqual(run.returncode, 0, said[-3000:])
            logs = set(glob.glob(folder + "/*")) - {"%s/%d" % (folder, run.pid)}  # Criterion's runner leaks
            tested = int(re.search(r"Tested: (\d+)", said)[1])
            self.assertGreater(tested, 0 if os.environ.get("UNIT") else 200)
            self.assertGreaterEqual(len(logs), tested)
            for log in logs:
                with open(log) as f:
                    said = f.read()
                self.assertNotIn("\n==", "\n" + said, said)
