"""The operator's commands as people type them: ids, times, states and names in their own words; in pipes, by sudo, and with
the Tab key."""
import fcntl
import json
import os
import pty
import pwd
import re
import shlex
import shutil
import struct
import subprocess
import tempfile
import termios
import unittest

import hook
import replaced_calls
from cli_case import NO_WORKER, HandsCase, read_terminal

LONG_ID = "c1453169-4b8d-68ac-94c3-f3a913654cfd"


def help_of(command):
    return subprocess.run([hook.OPERATOR, command, "--help"], env=hook.environment(), capture_output=True, text=True).stdout


def commands():
    run = subprocess.run([hook.OPERATOR, "help", "--all"], env=hook.environment(), capture_output=True, text=True)
    return re.findall(r"^  (\w+) ", run.stdout, re.M)


class Typed(HandsCase):
    def fill(self, rows=(("evt_1", 1), ("evt_2", 30), (LONG_ID, 100)), error='42P01 relation "orders" does not exist'):
        """Receipts at rest, received so many hours ago."""
        for event_id, hours in rows:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error, received_at)"
                        " VALUES ('stripe', 'shop', '%s', 'orders/paid', '{}', 10, 'infinity', '%s', now() - interval '%d hours')" % (event_id, error, hours))

    def ids(self, *args, **more):
        return [row["event_id"] for row in json.loads(self.ok("list", "--json", *args, **more))]

    def test_names(self):
        """Capitals, plurals and other words lead to the command; a slip of the finger names the one that was meant."""
        for typed in ("LIST", "events", "receipts", "lists", "reviews", "Review", "messages", "cause"):
            self.ok(typed)
        self.assertEqual(self.ok("version"), self.ok("--version"))
        for typed, meant in (("reveiw", "review"), ("lsit", "list"), ("stat", "status"), ("retyr", "retry")):
            code, out, err = self.run_(typed)
            self.assertEqual((code, out, err), (2, "", "hookonce: unknown command %s: did you mean %s?\n" % (typed, meant)))
        self.assertEqual(self.run_("nonsense")[2], "hookonce: unknown command nonsense: see hookonce help --all\n")
        self.assertEqual(self.ok("list", "-h"), self.ok("list", "--help"))

    def test_keys(self):
        """What a key of the configuration is for, without having one."""
        run = subprocess.run([hook.OPERATOR, "config", "Tolerance", "secret"], env=hook.environment(), capture_output=True, text=True)
        self.assertIn("tolerance, in [endpoint NAME]: maximum age of a signature\n", run.stdout)
        self.assertEqual(re.findall("^secret, in (.*?):", run.stdout, re.M), ["[endpoint NAME]", "a section such as [forward NAME]"])
        run = subprocess.run([hook.OPERATOR, "config", "keys"], env=hook.environment(), capture_output=True, text=True)
        self.assertGreater(len(re.findall(r"^\w+, (?:in \[|above)[^:]*: \w", run.stdout, re.M)), 30)
        self.assertIn("aggregate_type, in [sink NAME]: ", run.stdout)

    @replaced_calls.needs_plain_allocator
    def test_config_fails_if_it_cannot_build_its_output(self):
        no_growth = replaced_calls.replace(self, "void *realloc(void *old, size_t size) { return size > 8192 ? NULL : REAL(realloc)(old, size); }")
        self.write_conf(*("[endpoint e%d]\nprovider = stripe\nsecret = whsec_x\npath = /e%d" % (n, n) for n in range(40)))
        for arguments in ("config", "keys"), ("config",):
            with self.subTest(arguments):
                self.assertGreater(len(self.hookonce(*arguments).stdout), 8192)
                run = self.hookonce(*arguments, code=None, **no_growth)
                self.assertEqual((run.returncode != 0, run.stdout), (True, ""))
                self.assertIn("out of memory", run.stderr)

    def test_a_key_s_default_is_the_one_in_effect(self):
        """On a site that forwards to a URL, whose defaults differ from those of handlers and sinks."""
        self.write_conf(hook.ENDPOINT, "forward = http://127.0.0.1:9/")
        keys = self.hookonce("config", "keys").stdout
        defaults = re.findall(r"^(\w+), in (?:\[endpoint|a section).*\n(?:  .*\n)*?  default: (\S+)", keys, re.M)
        self.assertLessEqual({("once", "auto"), ("account", "any"), ("timeout", "60s")}, set(defaults))
        in_effect = dict(re.findall(r"^(\w+) = (\S+)", self.hookonce("config").stdout.replace(" = 60000ms", " = 60s"), re.M))
        self.assertEqual([(key, value) for key, value in defaults if in_effect.get(key, value) != value], [])

    @hook.slow
    def test_times(self):
        """Whatever takes --since takes --until too, and both take times as people say them."""
        self.fill()
        for args, ids in ((("--since", "2h"), ["evt_1"]), (("--since", "2 hours ago"), ["evt_1"]), (("--since", "1w"), ["evt_1", "evt_2", LONG_ID]),
                          (("--since", "2d", "--until", "2 hours"), ["evt_2"]), (("--until", "2d"), [LONG_ID]), (("--since", "4d 5h", "--until", "2d"), [LONG_ID]),
                          (("--since", "now"), []),
                          (("--since", "2020-01-01", "--until", "2020-01-01"), []), (("--since", "2020-02-29"), ["evt_1", "evt_2", LONG_ID]), (("--until", "2020-02-29 17:05"), [])):
            self.assertEqual(self.ids(*args), ids, args)
        found = [command for command in commands() if " --since " in help_of(command)]
        self.assertGreaterEqual(set(found), {"list", "retry", "skip", "log", "reconcile"})
        for command in found:
            self.assertIn(" --until ", help_of(command), command)
            for wrong in ("17", "2026-02-30", "soon", ""):
                run = subprocess.run([hook.OPERATOR, command, "--until", wrong], env=hook.environment(), capture_output=True, text=True)
                self.assertEqual((run.returncode, run.stdout), (2, ""), (command, wrong))
                self.assertIn("--until needs a time such as 2h, ", run.stderr)
        self.assertIn("is before", self.run_("list", "--since", "1h", "--until", "2h")[2])

    def test_zone(self):
        """Times are read and shown in the zone of the one who asks, and in JSON as jq wants them."""
        self.fill(())
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at)"
                    " VALUES ('stripe', 'shop', 'evt_1', 'a.b', '{}', '2026-07-01 22:30:00.5Z')")
        for zone, local in (("UTC", "2026-07-01 22:30:00"), ("EST5", "2026-07-01 17:30:00"), ("CET-1CEST", "2026-07-02 00:30:00")):
            env = hook.environment(TZ=zone)
            for args in (("list", "--since", "2026-07-01"), ("find", "evt_1")):
                run = subprocess.run([hook.OPERATOR, *args, "--database", self.db.url], env=env, capture_output=True, text=True)
                self.assertIn(" %s " % local if args[0] == "list" else local, run.stdout, (zone, args))
            run = subprocess.run([hook.OPERATOR, "list", "--json", "--since", local, "--until", local[:-1] + "1", "--database", self.db.url],
                                 env=env, capture_output=True, text=True)
            self.assertEqual([row["received_at"] for row in json.loads(run.stdout)], ["2026-07-01T22:30:00Z"], run.stderr)

    def test_states(self):
        """Several at once, in any case, and by other words for them."""
        self.fill()
        self.db.sql("UPDATE webhook_inbox SET available_at = now() + '1 h' WHERE event_id = 'evt_2'")
        for states, count in (("resting", 2), ("FAILED", 1), ("resting,failing", 3), ("parked, failed", 3), ("done", 0)):
            self.assertEqual(len(self.ids("--state", states)), count, states)
        self.assertIn("unknown state broken: use one or more of pending, ", self.run_("list", "--state", "resting,broken")[2])
        self.ok("outbox", "--state", "Waiting,sent")

    def test_ids(self):
        """Several, with the blanks that came along, and from a pipe; what names nothing is said, and none is never all."""
        self.fill()
        code, out, err = self.run_("retry", "--dry-run", " evt_1 ", "evt_2\n", "evt_9")
        self.assertEqual((code, out, err), (0, "2 receipts would be requeued\n", "hookonce: nothing to retry for: evt_9\n" + NO_WORKER))
        listed = self.ok("list", "--state", "resting")
        self.assertIn(LONG_ID, listed)
        self.assertEqual(self.ok("retry", "--dry-run", "-", stdin=listed), "3 receipts would be requeued\n")
        for empty in ("", "\n", listed.splitlines()[0] + "\n"):
            code, out, err = self.run_("retry", "--yes", "-", stdin=empty)
            self.assertEqual((code, out), (1, ""), err)
        self.assertEqual(self.db.count("webhook_inbox", "available_at < 'infinity'"), 0)
        self.assertEqual(self.ok("skip", "evt_1", "evt_2", "--note", "by hand", "--yes"), "2 skipped\n")
        self.assertEqual(self.ok("retry", "-", "--yes", stdin="%s x\r\n" % LONG_ID), "1 requeued\n")

    def test_messages(self):
        """The same of messages."""
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, attempts, available_at, last_error)"
                    " SELECT 'Invoice', n, 'Booked', '{}', 3, 'infinity', 'crm: 503' FROM generate_series(1, 4) AS n")
        first, second = (row["id"] for row in json.loads(self.ok("outbox", "--json", "-n", "2")))
        self.assertEqual(self.ok("outbox", "skip", first, second, "--yes"), "2 skipped\n")
        self.assertEqual(self.ok("outbox", "retry", "-", "--yes", stdin=self.ok("outbox")), "2 requeued\n")

    def test_by_error(self):
        """Those that failed for an error, as it is read on the screen."""
        self.fill()
        self.fill((("evt_3", 1),), "P0001 order 17 is closed")
        self.assertEqual(self.ids("--cause", 'Relation "orders"'), ["evt_1", "evt_2", LONG_ID])
        self.assertEqual(self.ok("retry", "--yes", "--cause", "is closed"), "1 requeued\n")

    @hook.slow
    def test_dry_run(self):
        """It says what would be done, and does not do it."""
        self.fill()
        self.assertAnswer(self.cgi(hook.paid("evt_p")), 200, "processed")
        self.db.sql("UPDATE outbox SET last_error = 'x', attempts = 1, available_at = now() + '1 h'")
        before = self.db.sql("SELECT * FROM webhook_inbox ORDER BY event_id"), self.db.sql("SELECT * FROM outbox")
        for args, said in ((("retry",), "3 receipts would be requeued"), (("skip", "--state", "resting", "--note", "x"), "3 receipts would be skipped"),
                           (("outbox", "retry"), "1 message would be sent"), (("outbox", "skip"), "1 message would never"), (("erase", "cus_1"), "2 records would be erased")):
            for more in ((), ("--yes",)):
                self.assertIn(said, self.ok(*args, "--dry-run", *more))
        self.assertEqual((self.db.sql("SELECT * FROM webhook_inbox ORDER BY event_id"), self.db.sql("SELECT * FROM outbox")), before)

    def test_logged(self):
        """The log has the times with which a command chose."""
        self.fill()
        self.ok("retry", "--since", "2 hours", "--yes", "-", "--state", "Resting", stdin="evt_1")
        self.assertEqual(json.loads(self.ok("log", "--json", "--since", "1h"))[0]["command"], "retry - --state resting --since '2 hours'")

    def test_eighty_columns(self):
        """On a terminal of 80 columns ids are whole and can be copied, and no line is longer."""
        self.fill()
        pid, fd = pty.fork()
        if pid == 0:
            os.environ.clear()
            os.read(0, 1)
            os.execv(hook.OPERATOR, ["hookonce", "list", "--state", "resting", "--database", self.db.url])
        fcntl.ioctl(fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
        os.write(fd, b"\n")
        lines = read_terminal(fd).decode().replace("\r", "").splitlines()[1:]
        os.waitpid(pid, 0)
        self.assertEqual({line.split()[0] for line in lines[1::2]}, {"evt_1", "evt_2", LONG_ID}, lines)
        self.assertEqual(set(lines[2::2]), {'    42P01 relation "orders" does not exist'})
        self.assertLessEqual(max(map(len, lines)), 80, lines)

    def test_closed_pager(self):
        """Who has read enough closes the pipe: that is no failure."""
        self.fill([("evt_%d" % n, 1) for n in range(3)])
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                    " SELECT 'stripe', 'shop', 'evt_x' || n, 'a.b', '{}' FROM generate_series(1, 3000) AS n")
        for args in (("help",), ("list", "--limit", "10000", "--database", self.db.url), ("list", "--json", "-n", "10000", "--database", self.db.url)):
            run = subprocess.Popen([hook.OPERATOR, *args], env=hook.environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            run.stdout.close()
            self.assertEqual((run.stderr.read(), run.wait()), ("", 0), args)
            run.stderr.close()

    def test_nothing_there(self):
        """An empty list says how far it looked, and which endpoints there are."""
        self.fill((("evt_1", 100),))
        self.assertEqual(self.ok("list"), "no events in the last 24 hours: try --since 30d\n")
        code, out, err = self.run_("list", "--endpoint", "shpo")
        self.assertEqual((code, err), (0, "hookonce: endpoint shpo has no events; endpoints with events: shop\n"))

    @unittest.skipIf(os.getuid() != 0, "only root is helped")
    def test_sudo(self):
        """sudo hookonce: the database does not know root, but the user whom the configuration is for; the log has the person."""
        user = pwd.getpwnam("nobody")
        self.db.sql("DO $$ BEGIN CREATE ROLE nobody LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END $$; GRANT ALL ON ALL TABLES IN SCHEMA public TO nobody")
        self.addCleanup(self.db.sql, "DROP OWNED BY nobody; DROP ROLE nobody")
        self.fill()
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
            f.write("database = %s\n[endpoint a]\npath = /a\nprovider = stripe\nsecret = x\n" % self.db.url.replace("user=postgres ", ""))
            f.flush()
            os.chown(f.name, user.pw_uid, user.pw_gid)
            env = hook.environment(HOOKONCE_CONF=f.name, SUDO_USER="ann")
            run = subprocess.run([hook.OPERATOR, "retry", "--yes"], env=env, capture_output=True, text=True)
            self.assertEqual((run.returncode, run.stdout, run.stderr), (0, "3 requeued\n", NO_WORKER))
            self.assertEqual(self.db.one("SELECT who FROM hookonce_actions ORDER BY id DESC LIMIT 1"), "ann")
            with tempfile.NamedTemporaryFile() as other:  # the usual one, of somebody else
                shutil.chown(other.name, "daemon")
                run = subprocess.run([hook.OPERATOR, "list", "--config", f.name], env={**env, "HOOKONCE_CONF": other.name}, capture_output=True, text=True)
                self.assertEqual((run.returncode, run.stderr), (0, ""))
            os.chown(f.name, 0, 0)  # nobody else to be
            run = subprocess.run([hook.OPERATOR, "status"], env=env, capture_output=True, text=True)
            self.assertEqual((run.returncode, run.stdout), (4, ""))
            self.assertIn('role "root" does not exist', run.stderr)

    @unittest.skipIf(os.getuid() != 0, "only root can be somebody else")
    def test_without_sudo(self):
        """Who may not read the configuration is told the two ways out."""
        with tempfile.TemporaryDirectory() as folder:
            os.chmod(folder, 0o755)
            program, conf = os.path.join(folder, "hookonce"), os.path.join(folder, "conf")
            shutil.copy(hook.OPERATOR, program)
            with open(conf, "w") as f:
                f.write("database = x\n")
            os.chmod(conf, 0o600)
            run = subprocess.run([program, "status"], env=hook.environment(HOOKONCE_CONF=conf), user="nobody", capture_output=True, text=True)
        self.assertEqual((run.returncode, run.stdout), (3, ""))
        self.assertRegex(run.stderr, "make it readable by [a-z_][\\w.-]*\nhookonce: or run the command with sudo: the file belongs to root\n$")


class Completion(unittest.TestCase):
    def complete(self, *words):
        """What bash offers for the last word."""
        line = "source <(%s completion); COMP_WORDS=(hookonce %s); COMP_CWORD=%d; _hookonce; printf '%%s\\n' \"${COMPREPLY[@]}\"" % (
            shlex.quote(hook.OPERATOR), " ".join("'%s'" % word for word in words), len(words))
        run = subprocess.run(["bash", "-eu", "-c", line], env=hook.environment(PATH=hook.BUILD + ":" + os.environ["PATH"], HOOKONCE_CONF=self.conf.name),
                             capture_output=True, text=True)
        self.assertEqual(run.stderr, "")
        return set(run.stdout.split())

    def setUp(self):
        self.conf = tempfile.NamedTemporaryFile("w", suffix=".conf")
        self.addCleanup(self.conf.close)
        self.conf.write("database = x\n[endpoint billing]\npath = /a\nprovider = stripe\nsecret = x\n")
        self.conf.flush()

    @hook.slow
    def test_all(self):
        """Each command with each of its options, and what they take."""
        self.assertEqual(self.complete("re"), {"retry", "replay", "resume", "review", "reconcile", "receipts", "rejected", "rejections"})
        for command in set(commands()) - {"forward"}:  # a backfill refuses the filters of the subcommands: test_action_options.py
            self.assertEqual(self.complete(command, "--"), {"--help"} | set(re.findall(r"^(?:  | +alias: )(--[\w-]+)", help_of(command), re.M)), command)
        for words, offered in ((("list", "--state", "de"), {"dead-lettered"}), (("outbox", ""), {"retry", "skip"}), (("list", "--endpoint", ""), {"billing"}),
                               (("reconcile", "b"), {"billing"}), (("help", "sta"), {"status"}), (("list", "--type", ""), set()), (("list", "-n", ""), set())):
            self.assertLessEqual(offered, self.complete(*words), words)
