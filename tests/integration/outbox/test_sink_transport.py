"""HTTP sink options, and the lifetime and output of commands."""
import os
import pathlib
import signal
import subprocess
import time
import unittest

import hook
from dispatch_case import SECRET, Dispatch, put

HANGING_RESOLVER = "#include <unistd.h>\nint getaddrinfo(void) { for (;;) pause(); }"
# Resolves any name to loopback, once it could remove the file $GO.
LATE_RESOLVER = """#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>
int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
    while (name[0] == 'x' && unlink(getenv("GO")) != 0) usleep(1000);
    return ((__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo"))("127.0.0.1", port, hints, found);
}"""


def alive(pid):
    try:
        return ") Z " not in pathlib.Path("/proc/%d/stat" % pid).read_text()
    except OSError:
        return False


class Transport(Dispatch):
    def setUp(self):
        super().setUp()
        put(self.db, "in_1", "order.paid")
        self.file = pathlib.Path(self.dir, "file")
        self.file.touch(0o600)

    def error(self):
        return self.db.message("last_error")


class Http(Transport):
    def test_custom_headers(self):
        """Values are sent, and appear neither in errors nor in the output of config."""
        self.file.write_text("Bearer fromfile\n")
        r = self.receiver(lambda request: (401, {}, b"bad: fromfile fromenv inline"))
        self.configure(crm=self.http(r, "header = Authorization: file:%s" % self.file, "header = X-Key: env:KEY",
                                     "header = X-Other: inline", "header = content-type: text/plain"))
        self.hookonce("dispatch", "--drain", code=None, KEY="fromenv")
        self.assertEqual([r.requests[0].headers.get_all(name) for name in ("Authorization", "X-Key", "X-Other", "Content-Type")],
                         [["Bearer fromfile"], ["fromenv"], ["inline"], ["text/plain"]])
        self.assertEqual(self.error(), "HTTP 401: bad: *** *** ***")
        self.assertIn("header = X-Key: env:KEY\nheader = X-Other: ********\nheader = content-type: text/plain\n",
                      self.hookonce("config", KEY="fromenv").stdout)

    def test_invalid_options(self):
        self.file.write_text("one\nX-Two: two\n")
        r = self.receiver()
        for line, error in (
                ("header = X-Key", "NAME: VALUE"), ("header = X Key: a", "NAME: VALUE"), ("header = content-length: 1", "sets itself"),
                ("header = A: ********", "masked"), ("header = A: 1\nheader = a: 2", "repeats"), ("header = A: env:UNSET", "UNSET"),
                ("header = A: Bearer env:KEY", "whole value"), ("header = A: file:%s" % self.file, "one non-empty line"),
                ("\n".join("header = A%d: 1" % n for n in range(17)), "16 times"), ("concurrency = 0", "1 to 256"), ("timeout = 61m", "to 1h"),
                *(("success_codes = " + codes, "200 to 599") for codes in ("199", "2000", "20x", "200, ok"))):
            with self.subTest(line):
                self.configure(crm=self.http(r, line))
                run = self.hookonce("config", code=None)
                self.assertNotEqual(run.returncode, 0)
                self.assertIn(error, run.stderr)

    def test_success_codes(self):
        codes = [302, 202]
        self.configure(crm=self.http(self.receiver(lambda request: codes.pop()), "success_codes = 200, 3xx"))
        self.drain()
        self.assertEqual(self.error(), "HTTP 202: not listed in success_codes")
        self.again()
        self.drain()
        self.assertEqual(self.published(), 1)

    def test_a_receiver_that_acts_and_redirects(self):
        self.configure(crm=self.http(self.receiver(lambda request: 302)))
        self.drain()
        self.assertEqual(self.db.sql("SELECT state, attempts FROM hookonce_messages"), [("resting", "1")])
        self.assertIn("success_codes", self.error())

    def test_webhook_id_has_no_full_stop(self):
        r = self.receiver()
        self.configure(crm=self.http(r))
        self.drain()
        self.assertTrue(r.requests[0].signed_well())
        self.assertEqual([r.requests[0].headers[name] for name in ("webhook-id", "Idempotency-Key")],
                         ["webhook:evt_in_1:order%2Epaid", "webhook:evt_in_1:order.paid"])

    def test_error_keeps_ordinary_words_of_the_url(self):
        r = self.receiver(lambda request: (400, {}, b"No stripe-signature at " + request.path.encode()))
        self.configure(crm=self.http(r, path="/webhooks/stripe/aZ09bY18"))
        self.drain()
        self.assertEqual(self.error(), "HTTP 400: No stripe-signature at /webhooks/stripe/***")

    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer must be the first library")
    def test_hanging_dns_lookup(self):
        subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", self.file], input=HANGING_RESOLVER, text=True, check=True)
        self.configure(crm=["type = http", "url = http://%s.invalid/" % ("x" * 64), SECRET, "timeout = 200ms"])
        self.hookonce("dispatch", "--drain", code=None, LD_PRELOAD=str(self.file))
        self.assertEqual(self.error(), "timed out after 200 ms while connecting or sending; to allow more time, set a longer timeout in [sink crm]")

    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer must be the first library")
    def test_lookup_that_ends_after_the_timeout_sends_nothing(self):
        go, late = pathlib.Path(self.dir, "go"), self.receiver()
        self.hold_retries()

        def outlast_the_lookup(request):
            hook.wait_for(lambda: self.db.count("hookonce_queue", "last_error LIKE 'timed out%'"), hook.PATIENCE)
            go.touch()
            hook.wait_for(lambda: not go.exists(), hook.PATIENCE)
            time.sleep(0.3)  # lets a wrong request arrive
            return 200
        subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", self.file], input=LATE_RESOLVER, text=True, check=True)
        self.configure(crm=["type = http", "url = http://%s.invalid:%d/" % ("x" * 64, late.server_port), SECRET, "timeout = 200ms"],
                       other=self.http(self.receiver(outlast_the_lookup), "timeout = 2m"))
        run = self.hookonce("dispatch", "--drain", code=None, LD_PRELOAD=str(self.file), GO=str(go))
        self.assertIn("sink=other outcome=delivered", run.stderr)
        self.assertEqual(late.requests, [])


class Commands(Transport):
    def script(self, text, *more):
        self.configure(job=["type = exec", "command = cd %s; %s" % (self.dir, text), *more])

    def start_job(self, *more):
        """Returns the dispatcher, and the pids of the watchdog and of the command's child. Child and lease outlast any wait."""
        self.script("sleep 600 & echo $PPID $! >file; wait", *more)
        dispatcher = self.start("--drain", "--lease", "20m")
        return (dispatcher, *map(int, hook.wait_for(self.file.read_text).split()))

    def test_dispatcher_killed(self):
        dispatcher, _, job = self.start_job("timeout = 10m")
        dispatcher.kill()
        hook.wait_for(lambda: not alive(job))

    def test_watchdog_killed_too(self):
        dispatcher, watchdog, job = self.start_job("timeout = 10m")
        dispatcher.send_signal(signal.SIGSTOP)
        os.kill(watchdog, signal.SIGKILL)
        dispatcher.kill()
        hook.wait_for(lambda: not alive(job))

    @hook.slow
    def test_dispatcher_stopped(self):
        dispatcher, _, job = self.start_job("timeout = 3s")
        dispatcher.send_signal(signal.SIGSTOP)
        hook.wait_for(lambda: not alive(job))

    def test_failure_kills_background_jobs(self):
        self.script("sleep 100 & echo $! >file; exit 1")
        self.drain()
        self.assertFalse(alive(int(self.file.read_text())))

    def test_background_job_survives_success(self):
        self.script("(while [ -e file ]; do sleep 0.05; done; seq 50000 && seq 50000 >&2 && touch file) &")
        self.drain()
        self.file.unlink()
        hook.wait_for(self.file.exists)

    def test_output_of_a_failure(self):
        self.script("seq 100000; seq 70 200 >&2; printf 'no such order'; exit 2")
        _, log = self.drain()
        self.assertEqual(self.error(), "exit status 2: 200; stdout: no such order")
        for line in 'says="70"', 'says="199"', 'stdout="99999"':
            self.assertIn(line, log)
