"""hookonce serve, with the real lighttpd and PostgreSQL. The container's and the demo's tests cover its other options."""
import base64
import hashlib
import hmac
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading
import unittest

import foreground
import hook
import process_tree
import releases
from marking_route import key_is_signed
from serving import PATH, STRIPE, ServeCase


def password_line(name: str, password: str) -> str:
    return "%s:{SHA}%s\n" % (name, base64.b64encode(hashlib.sha1(password.encode()).digest()).decode())


class Serve(ServeCase):
    def test_lines_other_commands_and_ctrl_c(self):
        secret = "a\"b' #c ;d $e"
        self.application.answer = lambda request: (500, {}, "kaputt ü".encode())
        self.start(*STRIPE, "--database", self.db.url, "--forward", self.application.url, "--secret", "env:MINE", MINE=secret)
        self.says(0, "builtin_handlers = on", "config")  # this database might have a ledger
        self.assertEqual([self.deliver("evt_1", secret), self.deliver("evt_1", secret), self.deliver("evt_2")], ["accepted", "duplicate", "signature_mismatch"])
        hook.http(self.port, b"{}", path="/x%22%20outcome=%E2%80%AEy")
        for line in ("accepted stripe a.b evt_1", "duplicate stripe a.b evt_1", "rejected stripe 400 signature_mismatch",
                     "failed stripe a.b evt_1 attempt 1 HTTP 500: kaputt ü", r'rejected - 404 no_such_endpoint path /x" outcome=\?y'):
            self.shown(r"^[-\d]+ [:\d]+ +%s$" % line.replace(" ", " +"))
        self.says(0, "evt_1", "list")
        self.says(0, "", "retry", "--yes")
        self.application.answer = lambda request: 200
        self.shown("delivered .* evt_1")
        self.says(0, "accepted", "trigger", "stripe", "invoice.paid")
        self.says(4, "", "list", DATABASE_URL="host=" + hook.NOWHERE)
        self.says(3, hook.NOWHERE, "list", HOOKONCE_CONF=hook.NOWHERE)
        self.says(1, "already running as process %d" % self.serve.process.pid, "serve", *STRIPE, "--port", "0")

        login = {"Authorization": "Basic " + base64.b64encode(b"admin:" + self.shown(r"password (\w+)")[1].encode()).decode()}
        self.shown("dashboard +http://127.0.0.1:%d/hookonce/dashboard/" % self.port)
        for path, status in ("/hookonce/dashboard/", 200), ("/hookonce/dashboard", 303), ("/hooks/", 200):
            self.assertEqual([hook.http(self.port, method="GET", path=path, headers=each).status for each in (None, login)], [401, status])
        listeners = re.findall(r"(\w+):%04X \S+ 0A " % self.port, "".join(table.read_text() for table in pathlib.Path("/proc/net").glob("tcp*")))
        self.assertEqual(listeners, ["0100007F"])
        parts = self.serve.descendants()
        self.assertEqual(self.serve.interrupt(), 0)
        self.assertEqual([pid for pid in parts if process_tree.status(pid)], [])
        self.assertNotIn(secret, self.serve.output)
        self.says(3, "no configuration", "list")

    @hook.long
    def test_several_providers_get_the_events_of_an_export(self):
        self.start(*STRIPE, "--forward", self.application.url + "/stripe", "--secret", hook.SECRET,
                   "--provider", "github", "--forward", self.application.url + "/github", "--database", self.db.url)
        generated = self.shown(r"^endpoint .*/webhooks/stripe\nforward .*/stripe\nendpoint .*/webhooks/github\nsecret +(\w+)\nforward .*/github$")[1]
        records = [{"received_at": "2026-01-01T00:00:00Z", "provider": provider, "endpoint": "live", "event_id": "evt_1", "event_type": kind,
                    "payload": {"id": "evt_1", "type": kind}} for provider, kind in (("github", "push"), ("stripe", "a.b"))]
        pathlib.Path(self.user.home, "events.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))
        self.says(0, '200 {"outcome":"accepted"} push evt_1\n200 {"outcome":"accepted"} a.b evt_1\n', "send", "events.jsonl")
        hook.wait_for(lambda: len(self.application.requests) == 2, hook.PATIENCE)
        github, stripe = sorted(self.application.requests, key=lambda request: request.path)
        self.assertEqual(github.headers["X-Hub-Signature-256"], "sha256=" + hmac.new(generated.encode(), github.body, "sha256").hexdigest())
        signature = stripe.headers["Stripe-Signature"]
        self.assertEqual(signature, hook.sign(stripe.body, hook.SECRET, signature[2:].split(",")[0]))
        shared = self.shown(r"^library +HOOKONCE_SECRET=(\w+)$")[1]
        self.assertTrue(key_is_signed(github, shared) and key_is_signed(stripe, shared))

    def start_with_logins(self, mode, **variables):
        """Returns the password file, in which anna and ben have their names as passwords."""
        users = pathlib.Path(self.user.home, "users")
        users.write_text(password_line("anna", "anna") + password_line("ben", "ben"))
        users.chmod(mode)
        self.start(*STRIPE, "--database", self.db.url, "--forward", "off", "--logins", "users", **variables)
        return users

    def admitted(self, *logins):
        def status(login):
            header = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
            return hook.http(self.port, method="GET", path="/hooks/log", headers=header).status
        return [login for login in logins if status(login) == 200]

    @hook.long
    def test_a_change_of_logins_takes_effect_at_once(self):
        users, logins = self.start_with_logins(0o644), ("anna:anna", "anna:new", "ben:ben")
        self.assertEqual(self.admitted(*logins), ["anna:anna", "ben:ben"])
        users.write_text(password_line("anna", "new"))
        self.assertEqual(self.admitted(*logins), ["anna:new"])
        users.unlink()
        self.assertEqual(self.admitted(*logins), [])
        users.write_text(password_line("ben", "ben"))
        self.assertEqual(self.admitted(*logins), ["ben:ben"])
        self.assertEqual(self.serve.interrupt(), 0)
        self.start(*STRIPE, "--database", self.db.url, "--forward", "off")
        self.assertEqual((self.admitted(*logins), users.read_text()), ([], password_line("ben", "ben")))

    @hook.long
    def test_the_container_s_admin_stands_beside_the_file(self):
        admin = pathlib.Path(self.user.home, "admin")
        admin.write_text(password_line("admin", "own"))
        users, logins = self.start_with_logins(0o644, HOOKONCE_SERVE_ADMIN_FILE=str(admin)), ("admin:own", "admin:other", "admin2:x", "ben:ben")
        self.assertEqual(self.admitted(*logins), ["admin:own", "ben:ben"])
        users.write_text(password_line("admin", "other") + password_line("admin2", "x"))
        self.assertEqual(self.admitted(*logins), ["admin:own", "admin2:x"])

    @hook.long
    @unittest.skipIf(os.geteuid() != 0, "needs root")
    def test_a_change_of_logins_that_only_root_can_read(self):
        self.log_in(root=True)
        users, logins = self.start_with_logins(0o600), ("anna:anna", "anna:new", "ben:ben")
        self.assertEqual(self.admitted(*logins), ["anna:anna", "ben:ben"])
        users.write_text(password_line("anna", "new"))
        hook.wait_for(lambda: self.admitted(*logins) == ["anna:new"], hook.PATIENCE)
        users.unlink()
        hook.wait_for(lambda: self.admitted(*logins) == [], hook.PATIENCE)

    def test_an_option_must_belong_to_one_provider(self):
        self.says(2, "write --forward after the --provider", "serve", "--forward", self.application.url, *STRIPE, "--provider", "github")
        self.says(2, "--provider stripe is given twice", "serve", *STRIPE, *STRIPE)
        self.says(2, "--once needs --forward URL", "serve", *STRIPE, "--forward", self.application.url, "--provider", "github", "--once")

    @hook.long
    def test_forward_off(self):
        self.says(2, "--once needs --forward URL", "serve", *STRIPE, "--forward", "off", "--once")
        self.start(*STRIPE, "--database", self.db.url, "--secret", hook.SECRET, "--forward", "off")
        self.assertEqual(self.deliver("evt_1", hook.SECRET), "ignored")
        self.says(0, "forward = off", "config")

    @hook.long
    def test_stop_finishes_a_request_that_is_still_arriving(self):
        self.start(*STRIPE, "--database", self.db.url, "--secret", hook.SECRET)
        self.assertAnswer(hook.deliver_during_stop(self.port, hook.paid("evt_1"), self.serve.process.terminate, PATH), 200, "processed")
        self.assertEqual((self.serve.process.wait(hook.PATIENCE), self.db.count("ledger_entries")), (0, 1))

    @hook.long
    def test_stop_accepts_deliveries_while_it_waits_for_a_forward(self):
        released = threading.Event()
        self.addCleanup(released.set)
        self.application.answer = lambda request: 200 if released.wait(hook.PATIENCE) else 500
        options = *STRIPE, "--database", self.db.url, "--forward", self.application.url, "--secret", hook.SECRET
        self.start(*options)
        self.assertEqual(self.deliver("evt_1"), "accepted")
        hook.wait_for(lambda: self.application.requests, hook.PATIENCE)
        self.serve.process.terminate()
        self.shown("waiting up to 90 seconds for")
        self.assertEqual(self.deliver("evt_2"), "accepted")
        released.set()
        self.assertEqual((self.serve.process.wait(hook.PATIENCE), len(self.application.requests)), (0, 1))
        self.start(*options)
        self.shown("delivered .* evt_2")
        self.assertEqual([request.headers["Hookonce-Event-Id"] for request in self.application.requests], ["evt_1", "evt_2"])

    @hook.slow
    def test_it_migrates_an_inbox_of_the_previous_release(self):
        """Without the right to do so, it says who has it, and only receives."""
        self.db = releases.database(self, releases.PREVIOUS_SCHEMA)
        role = self.role()[1]
        self.db.sql("GRANT ALL ON ALL TABLES IN SCHEMA public TO {0}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO {0};"
                    "GRANT ALL ON ALL FUNCTIONS IN SCHEMA public TO {0}".format(role))
        self.start(*STRIPE, "--database", self.db.url.replace("user=postgres", "user=" + role), "--forward", self.application.url, "--secret", hook.SECRET)
        self.shown("the tables belong to the role postgres")
        self.assertEqual((self.deliver("evt_1"), self.application.requests), ("accepted", []))
        self.assertEqual(self.serve.interrupt(), 0)
        self.start(*STRIPE, "--database", self.db.url, "--forward", self.application.url, "--secret", hook.SECRET)
        self.shown("delivered .* evt_1")

    @hook.slow
    def test_secrets_leave_the_process_list(self):
        for args in (("--secret", hook.SECRET, "--database", self.db.url + " password=hunter2"),
                     ("--sec=" + hook.SECRET, "--database", self.db.url, "--forward", self.application.url.replace("//", "//me:hunter2@"))):
            self.start(*STRIPE, *args)
            self.assertIn(self.deliver("evt_%d" % len(args)), ("ignored", "accepted"))
            pids = ",".join(map(str, (self.serve.process.pid, *self.serve.descendants())))
            listed = subprocess.check_output(["ps", "-ww", "-o", "args", "-p", pids], text=True)
            self.assertIn("serve --port 0 --provider stripe --sec", listed)
            self.assertNotRegex(listed, hook.SECRET + "|hunter2")
            self.assertEqual(self.serve.interrupt(), 0)

    @hook.long
    def test_a_key_for_retention_makes_it_purge_another_database(self):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " VALUES ('stripe', 'a', 'evt_1', 'a.b', '{\"n\": 1}', now() - interval '8 days')")
        pathlib.Path(self.user.home, "own.conf").write_text(
            "database = %s\nkeep_payloads = 7d\n[endpoint a]\npath = /a\nprovider = stripe\nsecret = env:MINE\n" % self.db.url)
        self.start("--config", "own.conf", MINE=hook.SECRET)
        hook.wait_for(lambda: self.db.count("webhook_inbox", "payload = '{}'") == 1, what="the purge")

    def test_mistakes_get_their_remedy(self):
        busy = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.says(1, "is in use: choose another with --port", "serve", *STRIPE, "--port", str(busy.getsockname()[1]))
        pathlib.Path(self.user.home, "own.conf").write_text("[endpoint a]\npath = /a\nprovider = stripe\nsecret = env:HOME\n")
        for code, text, args, variables in (
                (2, "needs --config FILE or a provider", (), {}),
                (2, "did you mean stripe", ("--provider", "strype"), {}),
                (2, "--forward needs --provider", ("--forward", self.application.url), {}),
                (2, "--forward must be off, or a URL", (*STRIPE, "--forward", self.application.url + "\nmode=async"), {}),
                (2, "--once needs --forward", (*STRIPE, "--once"), {}),
                (2, "is not an address", (*STRIPE, "--listen", "[::1"), {}),
                (3, "MINE is not set", (*STRIPE, "--secret", "env:MINE"), {}),
                (3, "correct --secret", ("--provider", "discord"), {}),
                (3, "for the private PostgreSQL, write: database = ", ("--config", "own.conf"), {}),
                (3, "too long for sockets", STRIPE, {"XDG_STATE_HOME": self.user.home + "/x" * 40}),
                (1, "set XDG_STATE_HOME", STRIPE, {"HOME": hook.NOWHERE}),
                (1, "apt install postgresql", STRIPE, {"PGBIN": hook.NOWHERE})):
            with self.subTest(text):
                self.says(code, text, "serve", "--port", "0", *args, **variables)
        os.remove(self.user.home + "/bin/hookonce.fcgi")
        self.says(1, "hookonce.fcgi was not found", "serve", *STRIPE, "--port", "0")

    @hook.slow
    def test_events_and_the_secret_survive_every_kind_of_end(self):
        """The state directory's name needs quoting, and the variables are those of the user's own application."""
        self.user.env.update(XDG_STATE_HOME=self.user.home + "/it's \"ü\" %41&", PGPORT="1")
        self.start(*STRIPE, port=hook.free_port(), DATABASE_URL=self.db.url, PGOPTIONS="-c no_such_setting=1")
        self.shown("give them --config")
        secret = self.shown(r"^secret +(\S+)")[1]

        def kill_everything():
            pids = [self.serve.process.pid, *self.serve.descendants()]
            process_tree.send(pids, signal.SIGSTOP)
            process_tree.send(pids, signal.SIGKILL)
        for n, end in enumerate((lambda: self.serve.interrupt(), lambda: self.serve.process.kill(), kill_everything)):
            self.assertEqual(self.deliver("evt_%d" % n, secret), "ignored")
            parts = self.serve.descendants()
            end()
            self.serve.process.wait(hook.PATIENCE)
            self.says(3, "no configuration", "list")
            self.start(*STRIPE, port=self.port)
            self.assertEqual(self.deliver("evt_%d" % n, secret), "duplicate")
            hook.wait_for(lambda: not any(map(process_tree.status, parts)), what="the end of the earlier parts")
        self.says(0, "evt_0", "list")
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    @hook.slow
    def test_ctrl_c_ends_other_sessions_quietly(self):
        self.start(*STRIPE)
        psql = "psql", self.shown(r"^database +(\S+)")[1], "-Atc"
        session = self.user.start(*psql, "DO $$ BEGIN\nPERFORM\npg_sleep(60); END $$")
        hook.wait_for(lambda: self.user.run(*psql, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'").stdout == "1\n")
        self.assertEqual(self.serve.interrupt(), 0)
        session.expect(lambda output: "FATAL" in output)
        self.assertNotRegex(self.serve.output, "postgres: |FATAL|pg_sleep")

    @hook.slow
    def test_an_ordered_forward_is_shown_with_its_event(self):
        pathlib.Path(self.user.home, "own.conf").write_text(
            "database = %s\n[endpoint a]\npath = %s\nprovider = stripe\nsecret = env:MINE\nforward = %s\norder = body:type\n"
            % (self.db.url, PATH, self.application.url))
        self.start("--config", "own.conf", MINE=hook.SECRET)
        for name in "evt_1", "evt:to:2":
            self.assertEqual(self.deliver(name), "accepted")
            self.shown("delivered +a +a.b +%s +attempt 1" % name)

    @hook.slow
    def test_own_configuration_gains_a_forward_and_parts_die(self):
        conf = pathlib.Path(self.user.home, "own.conf")
        conf.write_text("database = %s\n[endpoint a]\npath = %s\nprovider = stripe\nsecret = env:MINE\n" % (self.db.url, PATH))
        self.start("--config", "own.conf", MINE=hook.SECRET)
        os.kill(self.part("hookonce.fcgi"), signal.SIGKILL)
        self.shown("a responder exited with status 137: replacing it")
        with conf.open("a") as file:
            file.write("forward = %s\n" % self.application.url)
        hook.wait_for(lambda: self.deliver("evt_" + os.urandom(8).hex()) == "accepted", what="the reload")
        self.shown("delivered")
        os.kill(self.part("lighttpd"), signal.SIGKILL)
        self.assertEqual(self.serve.process.wait(hook.PATIENCE), 1)
        self.shown("lighttpd exited with status 137: stopping")

    @hook.slow
    @unittest.skipIf(os.geteuid() != 0, "needs root")
    def test_root_runs_no_part_as_root(self):
        """The programs are in a directory that only root can enter."""
        self.log_in(root=True)
        self.user.env["XDG_STATE_HOME"] = self.user.home
        self.says(1, "nobody, who cannot enter", "serve", *STRIPE, "--port", "0")
        os.chmod(self.user.home, 0o755)
        os.chmod(self.user.home + "/bin", 0o700)
        self.start(*STRIPE, "--forward", self.application.url)
        self.says(0, "builtin_handlers = off", "config")
        self.says(0, "accepted", "trigger", "stripe", "invoice.paid")
        self.shown("delivered")
        for name in "postgres -D", "lighttpd", "hookonce.fcgi", "worker", "dispatch":
            self.assertIn("\nUid:" + "\t%d" % foreground.NOBODY * 4, pathlib.Path("/proc/%d/status" % self.part(name)).read_text(), name)
