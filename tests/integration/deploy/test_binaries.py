"""What the built programs are: hardened, free of the tests' fault points, linked only to the expected libraries."""
import os
import re
import subprocess
import tempfile
import unittest

import hook

PROGRAMS = (hook.FCGI, hook.OPERATOR)
LIBRARIES = {"libcrypto", "libjson-c", "libc"}


def elf(program, *options):
    return subprocess.run(["readelf", "-W", *options, program], capture_output=True, text=True, check=True).stdout


class Binary(unittest.TestCase):
    @unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
    @hook.long
    def test_hardened(self):
        for program in PROGRAMS:
            with self.subTest(program):
                header, segments, dynamic, symbols = (elf(program, o) for o in ("-h", "-l", "-d", "-s"))
                self.assertRegex(header, r"Type: +DYN")  # position-independent
                self.assertRegex(segments, r"GNU_STACK .* RW ")  # nothing on the stack is executed
                self.assertIn("GNU_RELRO", segments)
                self.assertRegex(dynamic, r"FLAGS_1.*\bNOW\b.*\bPIE\b")  # and no table of functions to write to
                self.assertNotRegex(dynamic, r"RPATH|RUNPATH|TEXTREL")
                self.assertIn("__stack_chk_fail", symbols)
                self.assertRegex(symbols, r"__(vsn|sn)printf_chk")  # FORTIFY_SOURCE
                flags = subprocess.run(["readelf", "--debug-dump=info", "--dwarf-depth=1", program],
                                       capture_output=True, text=True).stdout
                units = [line for line in flags.splitlines() if "DW_AT_producer" in line]
                self.assertGreater(len(units), 20)
                for unit in units:
                    self.assertIn("-fstack-clash-protection", unit)

    @unittest.skipIf(hook.SANITIZED, "needs a build without sanitizers")
    def test_libraries(self):
        for program in PROGRAMS:
            needed = {line.split("[")[1].split(".so")[0] for line in elf(program, "-d").splitlines() if "NEEDED" in line}
            self.assertEqual(needed - LIBRARIES, {"libfcgi"} if program == hook.FCGI else set())

    def test_no_fault_points(self):
        """They are in the tests' own build, and in no other."""
        for name in ("/hookonce.fcgi", "/hookonce"):
            for folder, there in ((hook.BUILD, False), (hook.BUILD + "-faults", True)):
                with open(folder + name, "rb") as f:
                    self.assertEqual(b"HOOKONCE_FAULT" in f.read(), there, folder + name)


@unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
class Hosting(hook.Case):
    @hook.slow
    def test_needs_nothing(self):
        """What is uploaded to a host where nothing can be installed."""
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.basename(hook.BUILD), "hosting"], env={**os.environ, "MAKEFLAGS": ""}, check=True)
        for name in ("hookonce", "hookonce.fcgi"):
            needed = set(re.findall(r"NEEDED.*\[(\w+)", elf(hook.BUILD + "/hosting/" + name, "-d")))
            self.assertEqual(needed - {"ld"}, {"libcrypto", "libc"})
        body = hook.paid("evt_1")
        self.assertAnswer(hook.cgi(self.env, hook.signed(body), body, program=hook.BUILD + "/hosting/hookonce.fcgi"), 200, "processed")


class Confined(hook.Case):
    CONF = "database = %s\n%s[endpoint billing]\npath = " + hook.PATH + "\nprovider = stripe\nsecret = " + hook.SECRET + "\n%s"

    @unittest.skipIf(hook.SANITIZED, "LeakSanitizer traces its process")
    def test_rights(self):
        """The responder gives up what it does not need once it is configured, unless it is told not to or
        runs commands of sinks; and whoever has the same user cannot read its memory."""
        mail = "[sink mail]\ntype = exec\ncommand = /bin/true\n"
        for settings, sinks, confined in (("", "", 1), ("", mail, 1), ("confine = off\n", "", 0), ("drain = 200ms\n", mail, 0)):
            with self.subTest(settings + sinks), tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
                f.write(self.CONF % (self.db.url, settings, sinks))
                f.flush()
                r = hook.Responder(hook.environment(HOOKONCE_CONF=f.name))
                self.addCleanup(r.stop)
                body = hook.paid("evt_1")
                self.assertEqual(r.request(hook.signed(body), body).status, 200)
                with open("/proc/%d/status" % r.pid) as status:
                    rights = dict(line.rstrip("\n").split(":\t") for line in status)
                self.assertEqual((rights["NoNewPrivs"], rights["Seccomp"]), (str(confined), str(2 * confined)))

    @unittest.skipIf(hook.SANITIZED, "LeakSanitizer traces its process")
    @hook.slow
    def test_sink_that_comes_later(self):
        """A process that may run no command leaves the messages alone, and says so; one that has to run some keeps its rights."""
        with tempfile.TemporaryDirectory() as folder:
            for name, settings, sinks in (("plain", "", ""), ("mail", "drain = 50s\n", "[sink mail]\ntype = exec\ncommand = /bin/true\n")):
                with open(os.path.join(folder, name), "w") as f:
                    os.chmod(f.name, 0o600)
                    f.write(self.CONF % (self.db.url, settings, sinks))
            for order in (("plain", "mail"), ("mail", "plain", "mail")):
                self.db.empty("outbox", "ledger_entries", "invoices", "webhook_inbox")
                r = hook.Responder(hook.environment())
                log = ""
                for n, name in enumerate(order):
                    body = hook.paid("evt_%d" % n, "in_%d" % n)
                    answer = r.request(hook.signed(body, HOOKONCE_CONF=os.path.join(folder, name)), body)
                    self.assertAnswer(answer, 200, "processed")
                    log += answer.log
                r.request(hook.variables(method="GET"))  # taken when the last drain has been requested
                hook.wait_for(lambda: not r.children())
                r.stop()
                late = order[0] == "plain"
                self.assertEqual("restart the responder" in log, late, log)
                self.assertEqual(self.db.sql("SELECT count(*), count(published_at), sum(attempts) FROM outbox"),
                                 [("2", "0", "0") if late else ("3", "3", "3")])

    @unittest.skipIf(hook.SANITIZED, "AddressSanitizer keeps freed memory for a while")
    def test_secret_is_in_memory_once(self):
        """What was read on the way to the one place where it is kept was wiped."""
        secret, old = "whsec_Zyxwvutsrqponmlkjihgfedcba987654321", "whsec_0123456789AbcdefghijklmnopqrstuvwxyZ"
        with tempfile.TemporaryDirectory() as folder:
            for name, text in (("secret", secret), ("conf", "%sconfine = off\ndatabase = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = file:%s/secret\n"
                                                    % ("# %s\n" % old * 5000, self.db.url, hook.PATH, folder))):
                with open(os.path.join(folder, name), "w") as f:
                    os.chmod(f.name, 0o600)
                    f.write(text)
            r = hook.Responder(hook.environment(HOOKONCE_CONF=folder + "/conf"))
            self.addCleanup(r.stop)
            body = hook.paid("evt_1")
            self.assertEqual(r.request(hook.signed(body, secret), body).status, 200)
        memory = self.memory(r.pid)
        self.assertEqual(memory.count(secret[8:].encode()), 1)
        self.assertEqual(memory.count(old[8:].encode()), 0)

    @staticmethod
    def memory(pid):
        """All that a process can read of its own."""
        found = b""
        with open("/proc/%d/maps" % pid) as maps, open("/proc/%d/mem" % pid, "rb", 0) as memory:
            for line in maps:
                place, rights = line.split()[:2]
                if rights.startswith("rw"):
                    start, end = (int(x, 16) for x in place.split("-"))
                    memory.seek(start)
                    found += memory.read(end - start)
        return found
