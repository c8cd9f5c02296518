"""The manual pages say what the programs do, no less and no more; the service files are sound.
The commands, options and keys come from their tables, and make lint checks those."""
import glob
import os
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

import hook

SYSTEMD = os.path.join(hook.ROOT, "httpd-conf/systemd")
PAGES = ("hookonce.1", "hookonce.fcgi.8", "hookonce.conf.5", "hookonce-page.cgi.8")
UNITS = sorted(name for name in os.listdir(SYSTEMD) if name.endswith((".socket", ".service", ".timer")))


def source(*names):
    with open(os.path.join(hook.ROOT, *names)) as f:
        return f.read()


def sources(*parts):
    """All C files of these directories below src/, as one text."""
    return "".join(source(name) for part in parts
                   for name in sorted(glob.glob(os.path.join(hook.ROOT, "src", part, "**", "*.c"), recursive=True)))


def page(name):
    return source("src", "man", name)


def section(text, heading, macro="Sh"):
    """What stands below a heading, to the next one as high."""
    found = re.search(r"^\.%s %s\n(.*?)(?=^\.(?:Sh|%s) |\Z)" % (macro, re.escape(heading), macro), text, re.M | re.S)
    return found.group(1) if found else ""


def run(*args, env=None):
    return subprocess.run([hook.OPERATOR, *args], env=env or hook.environment(), capture_output=True, text=True)


def commands():
    return re.findall(r"^  ([\w-]+) ", run("help", "--all").stdout, re.M)


def options(command):
    """{(option, argument or '')} of its --help."""
    return set(re.findall(r"^  --([\w-]+)(?: ([A-Z]+)(?:=[A-Z]+)?)? ", run(command, "--help").stdout, re.M))


class Manual(unittest.TestCase):
    def test_lint(self):
        """mandoc finds nothing to warn of."""
        for name in PAGES:
            lint = subprocess.run(["mandoc", "-T", "lint", "-W", "warning", os.path.join(hook.ROOT, "src", "man", name)],
                                  capture_output=True, text=True)
            self.assertEqual((lint.returncode, lint.stdout), (0, ""), name)

    def test_exit_codes(self):
        """Those of the program, and of a monitoring plugin."""
        codes = re.findall(r"^\.It (\d)$", section(page("hookonce.1"), "EXIT STATUS"), re.M)
        self.assertEqual("".join(codes), "01234" + "0123")

    def test_example(self):
        """The page's example is a good configuration but for its secrets, and has its order."""
        text = re.search(r"^\.Bd.*?\n(.*?)^\.Ed", section(page("hookonce.conf.5"), "EXAMPLES"), re.M | re.S).group(1)
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
            f.write(re.sub(r"file:\S+", "whsec_x", text))
            f.flush()
            got = run("config", "--config", f.name)
        self.assertEqual((got.returncode, got.stderr), (0, ""))
        for line in text.splitlines():
            if line and not line.startswith(("secret", "old_secret")):
                self.assertIn(line + "\n", got.stdout)

    def test_responses(self):
        """Every error that a response can have, with its code."""
        table = re.findall(r'=\s+\{"(\w+)",\s*"[^"]*",\s*(\d+)', sources("common"))
        never = {"ok", "parked", "io_error", "usage", "warning", "critical", "unknown", "refused"}
        wanted = {(word, code) for word, code in table if word not in never}
        wanted ^= {("key_unknown", "429"), ("key_unknown", "503")}  # counted as a rejection, but sent as a failure, so that it is retried
        self.assertGreater(len(wanted), 25)
        text = section(page("hookonce.fcgi.8"), "RESPONSES")
        self.assertEqual(set(re.findall(r"^\.It Li (\w+) Ta (\d+) ", text, re.M)), wanted)
        outcomes = set(re.findall(r'\[OUTCOME_\w+\] = "(\w+)"', sources("inbox")))
        self.assertEqual(set(re.findall(r"^\.It Li (\w+)$", text, re.M)), outcomes | {"healthy", "spooling"})

    def test_log_fields(self):
        """Every field of a log line: the responder's and the worker's."""
        def fields(text):
            return set(" , ".join(re.findall(r"^\.It Li ([\w ,]+)$", text, re.M)).split(" , "))
        log = sources("inbox", "responder", "spool")
        wanted = set(re.findall(r'log_(?:add|text)\(&?\w+, "(\w+)"', log)) | \
            set(re.findall(r'\{ST_\w+, "(\w+)", "[A-Z_]+"\}', log)) | {"ts", "site"}
        self.assertEqual(fields(section(page("hookonce.fcgi.8"), "LOG")), wanted)
        wanted = set(re.findall(r'log_(?:add|text)\(&?\w+, "(\w+)"', sources("worker")))
        worker = section(section(page("hookonce.1"), "COMMANDS"), "worker", "Ss")
        self.assertEqual(fields(worker), wanted)

    def test_metrics(self):
        """Every metric is documented, and no other."""
        wanted = set(re.findall(r'"(hookonce_\w+)"', sources("admin/health"))) - {"hookonce_once"}  # a check of doctor
        self.assertEqual(set(re.findall(r"hookonce_\w+", section(page("hookonce.1"), "METRICS"))), wanted)

    def test_members(self):
        """Every member of status --json."""
        text = section(section(page("hookonce.1"), "COMMANDS"), "status", "Ss")
        said = re.search(r"^\.It Fl -json\n(.*?)^\.It", text, re.M | re.S).group(1)
        names = re.findall(r'jsonbuild_number\(root, "(\w+)"', sources("admin/health"))
        self.assertGreater(len(names), 8)
        self.assertEqual(set(re.findall(r"\w+", " ".join(re.findall(r"^\.Li (.*)$", said, re.M)))), set(names))


class Services(unittest.TestCase):
    def test_command_lines(self):
        """The commands in the service file and the crontab are commands, with their options."""
        for name in (*("systemd/" + n for n in UNITS if n.endswith(".service") and "fcgi" not in n and "page" not in n), "crontab.example", "hookonce.cron"):
            found = re.findall(r"^[^#\n]*?\bhookonce ([a-z]+)([^\n|>&2]*)", source("httpd-conf", name), re.M)
            self.assertTrue(found, name)
            for command, rest in found:
                self.assertIn(command, commands())
                for option in re.findall(r"--([\w-]+)", rest):
                    self.assertIn(option, {o for o, _ in options(command)}, (name, command))

    def test_crontab(self):
        """The mail: nothing when all is well, the state when not."""
        line = re.search(r"^\*/15 \* \* \* \*\s+(.*)$", source("httpd-conf", "crontab.example"), re.M).group(1)
        for code in (0, 1, 2, 3):
            with tempfile.TemporaryDirectory() as d:
                with open(os.path.join(d, "hookonce"), "w") as f:
                    f.write("#!/bin/sh\necho \"HOOKONCE $*\"\nexit %d\n" % code)
                os.chmod(f.name, 0o755)
                with open(os.path.join(d, "hookonce-worker.log"), "w") as f:
                    f.write("worked\n")
                sh = subprocess.run(["sh", "-c", line], cwd=d, env={"PATH": d + ":" + os.environ["PATH"]},
                                    capture_output=True, text=True)
            self.assertEqual(sh.stderr, "")
            self.assertEqual(sh.stdout, "HOOKONCE status --check\nworked\n" if code else "")

    def test_socket(self):
        """The socket is where the web servers' files look for it, and the services share it."""
        unit = source(SYSTEMD, "hookonce-fcgi.socket")
        path = re.search(r"^ListenStream=(.*)$", unit, re.M).group(1)
        for name in ("nginx.conf", "lighttpd-spawn.conf", "apache-proxy-fcgi.conf", "spawn-fcgi.sh"):
            self.assertIn(path, source("httpd-conf", name), name)
        self.assertIn(path, page("hookonce.fcgi.8"))
        self.assertIn("\nSocketMode=0660\n", unit)
        service = source(SYSTEMD, "hookonce-fcgi@.service")
        for line in ("Sockets=hookonce-fcgi.socket", "StandardInput=socket", "StandardError=journal"):
            self.assertIn("\n%s\n" % line, service)

    def test_a_stop_outlasts_a_forward(self):
        """A forward waits as long as its provider would, and one that is killed meanwhile reaches the route twice."""
        presets = "".join(source(path) for path in glob.glob(os.path.join(hook.ROOT, "src/conf/presets/*.conf")))
        longest = max(map(int, re.findall(r"(?m)^patience = (\d+)s$", presets)))
        limits = {"systemd/hookonce-fcgi@.service": "TimeoutStopSec=", "systemd/hookonce-dispatch.service": "TimeoutStopSec=",
                  "hookonce.init": "TERM/", "container/compose.yaml": "stop_grace_period: "}
        for name, key in limits.items():
            self.assertGreater(int(re.search(key + r"(\d+)", source(hook.ROOT, "httpd-conf", name))[1]), longest, name)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze here")
    def test_units(self):
        """systemd knows every line of them."""
        with tempfile.TemporaryDirectory() as d:
            os.symlink(hook.BUILD, d + "/bin")  # systemd rejects some characters that a checkout's path may have
            for name in UNITS:
                text = source(SYSTEMD, name)
                text = re.sub(r"^(ExecStart=\+?)/usr/local/(?:lib/hookonce|bin)", r"\1" + d + "/bin", text, flags=re.M)
                with open(os.path.join(d, name), "w") as f:
                    f.write(text)
            units = [os.path.join(d, u.replace("@", "@%d" % n)) for u in UNITS for n in ((1, 2) if "@" in u else (0,))]
            got = subprocess.run(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *units],
                                 capture_output=True, text=True)
        self.assertEqual((got.returncode, got.stdout, got.stderr), (0, "", ""))

    @unittest.skipUnless(shutil.which("systemd-socket-activate"), "no systemd-socket-activate here")
    def test_socket_activation(self):
        """With the listening socket as fd 0, as StandardInput=socket gives it: FastCGI, on and on."""
        with tempfile.TemporaryDirectory() as d:
            path = os.path.join(d, "s")
            env = hook.environment(DATABASE_URL="host=/proc/nowhere", STRIPE_WEBHOOK_SECRET=hook.SECRET)
            passed = [a for k, v in env.items() for a in ("-E", "%s=%s" % (k, v))]
            with open(os.path.join(d, "log"), "w") as log:
                server = subprocess.Popen(["systemd-socket-activate", "-l", path, "--inetd", *passed, hook.FCGI],
                                          env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            self.addCleanup(lambda: server.poll() is None and server.kill())
            hook.wait_for(lambda: "Listening on" in source(log.name), what="the socket")
            for _ in range(3):
                with socket.socket(socket.AF_UNIX) as s:
                    s.settimeout(30)
                    s.connect(path)
                    s.sendall(hook.fcgi_begin() + hook.fcgi_params(hook.variables(b"{}")) + hook.fcgi_stdin(b"{}"))
                    answer = hook.fcgi_answer(s)
                self.assertEqual((answer.status, answer.word), (400, "signature_missing"), answer)
            server.terminate()
            self.assertEqual(server.wait(hook.PATIENCE), 0)
