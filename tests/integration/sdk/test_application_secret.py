"""The key application_secret: one HOOKONCE_SECRET for several providers, beside the secrets that applications already have."""
import hashlib
import hmac
import os
import pathlib
import shutil
import socket
import sqlite3
import subprocess
import tempfile

import hook
from forward_case import STRIPE, Forward, event
from marking_route import key_is_signed
from receiver import KEY

APPLICATION, GITHUB_SECRET, OWN = "the application's own secret", "the secret of GitHub", "whsec_" + KEY
LINE = "application_secret = " + APPLICATION
GITHUB = "[endpoint code]\npath = /code\nprovider = github\nsecret = %s\n" % GITHUB_SECRET

NODE = """import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { once } from "%s/node/index.mjs";
const db = new DatabaseSync("shop.sqlite");
createServer(async (request, response) => {
  if (request.method !== "POST") return response.writeHead(405).end();
  try {
    const headers = await once(request, db, (tx) => { tx.prepare("INSERT INTO effects VALUES (?)").run(request.url); });
    response.writeHead(200, headers).end();
  } catch (error) {
    response.writeHead(error.status ?? 500).end(error.message);
  }
}).listen(process.argv[2], "127.0.0.1");
"""
PHP = """<?php
spl_autoload_register(fn ($class) => require '%s/php/src/' . substr($class, strlen('Hookonce/')) . '.php');
require '%s/php/src/once.php';
if ($_SERVER['REQUEST_METHOD'] !== 'POST') {
    http_response_code(405);
    exit;
}
try {
    $headers = Hookonce\\once($_SERVER, new PDO('sqlite:shop.sqlite'), function (PDO $tx): void {
        $tx->prepare('INSERT INTO effects VALUES (?)')->execute([$_SERVER['REQUEST_URI']]);
    });
} catch (Exception $error) {
    exit($error->getMessage());
}
foreach ($headers as $name => $value) {
    header("$name: $value");
}
"""


class Site(Forward):
    def setUp(self):
        super().setUp()
        self.dir = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.dir)
        self.conf = str(self.dir / "site.conf")

    def push(self, delivery="1"):
        body = b'{"ref": "main"}'
        signature = "sha256=" + hmac.new(GITHUB_SECRET.encode(), body, hashlib.sha256).hexdigest()
        headers = {"X-Hub-Signature-256": signature, "X-GitHub-Event": "push", "X-GitHub-Delivery": delivery}
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/code", headers=headers), body), 200)

    def signers(self, request, *more):
        return [secret for secret in (hook.SECRET, GITHUB_SECRET, OWN, APPLICATION, *more) if key_is_signed(request, secret)]


class Signatures(Site):
    def test_it_adds_a_signature_and_leaves_the_key(self):
        self.forward()
        self.deliver(event("evt_1"))
        before, = self.dispatch()
        self.db.sql("TRUNCATE webhook_inbox, outbox CASCADE")
        self.forward(top=LINE)
        self.deliver(event("evt_1"))
        after, = self.dispatch()
        self.assertEqual((self.signers(before), self.signers(after)), ([hook.SECRET], [hook.SECRET, APPLICATION]))
        self.assertEqual(after.headers["Hookonce-Key"], before.headers["Hookonce-Key"])

    def test_eight_secrets_leave_room_for_it(self):
        others = ["whsec_other_%d" % n for n in range(7)]
        self.forward(top=LINE, endpoint="\n".join("secret = " + secret for secret in others))
        self.deliver(event("evt_1"))
        self.assertEqual(self.signers(*self.dispatch(), *others), [hook.SECRET, APPLICATION, *others])

    def test_tenants_and_forwards_with_a_secret_do_not_use_it(self):
        (self.dir / "acme").touch(0o600)
        (self.dir / "acme").write_text(hook.SECRET)
        self.write_conf(LINE, STRIPE + "forward = app", self.sink("app", "secret = " + OWN),
                        "[endpoint shops]\npath = /shops/{tenant}\nprovider = stripe\nsecret = file:%s/{tenant}" % self.dir,
                        "forward = %s/tenant" % self.app.url)
        self.deliver(event("evt_1"))
        self.deliver(event("evt_2"), path="/shops/acme")
        self.assertEqual({request.path: self.signers(request) for request in self.dispatch()}, {"/app": [OWN], "/tenant": [hook.SECRET]})

    def test_it_is_never_shown(self):
        self.app.answer = lambda request: (500, {}, ("HOOKONCE_SECRET is " + APPLICATION).encode())
        self.forward(top=LINE)
        self.deliver(event("evt_1"))
        self.dispatch()
        self.assertIn("application_secret = ********", self.cli("config"))
        self.assertIn("HOOKONCE_SECRET is", self.cli("show", "evt_1"))
        self.assertNotIn(APPLICATION, self.cli("config") + self.cli("show", "evt_1"))
        os.chmod(self.conf, 0o644)
        self.assertIn("world-readable", self.hookonce("config", code=3).stderr)

    def test_an_error_stops_only_the_forwards_that_use_it(self):
        for n, (value, error) in enumerate((("short", "at least 16 characters"), ("file:%s/missing" % self.dir, "missing"))):
            self.write_conf("application_secret = " + value, STRIPE + "forward = plain\nforward = own", self.sink("plain"),
                            self.sink("own", "secret = " + OWN))
            self.deliver(event("evt_%d" % n))
            self.hookonce("dispatch", "--drain", code=None)
            self.assertEqual([request.path for request in self.app.requests], ["/own"] * (n + 1))
            self.assertIn(error, self.hookonce("causes", code=None).stdout)

    @hook.long
    def test_testing_commands_sign_only_as_real_forwards_do(self):
        def trigger(*options, **variables):
            run = self.hookonce("trigger", "stripe", "invoice.paid", "--url", self.app.url + "/app", *options, **variables)
            return self.signers(self.app.requests[-1], "whsec_made_up", "made up"), "HOOKONCE_SECRET is ignored" in run.stderr
        self.forward()
        self.assertEqual(trigger("--secret", hook.SECRET, HOOKONCE_SECRET=GITHUB_SECRET), ([hook.SECRET], True))
        self.assertEqual(trigger("--secret", "whsec_made_up", HOOKONCE_SECRET="made up"), (["whsec_made_up"], True))
        self.forward(top=LINE)
        self.assertEqual(trigger(HOOKONCE_SECRET=GITHUB_SECRET), ([hook.SECRET, APPLICATION], False))
        self.assertEqual(trigger("--secret", hook.SECRET, HOOKONCE_SECRET=GITHUB_SECRET), ([hook.SECRET], True))
        self.assertEqual(trigger("--secret", hook.SECRET, HOOKONCE_SECRET=APPLICATION), ([hook.SECRET, APPLICATION], False))
        self.assertEqual(trigger("--secret", "whsec_made_up", HOOKONCE_SECRET="made up"), (["whsec_made_up", "made up"], False))
        self.deliver(event("evt_1"))
        self.hookonce("send", "--event", "evt_1", "--url", self.app.url + "/copy")
        self.assertEqual(self.signers(self.app.requests[-1]), [hook.SECRET, APPLICATION])

    @hook.long
    def test_an_export_is_sent_to_a_development_copy(self) -> None:
        """On a laptop without a configuration. The variable is named once, and only if the route rejects the key."""
        def send(*options: str, code: int, **variables: str) -> int:
            run = self.hookonce("send", "--secret", "whsec_made_up", "--url", self.app.url + "/copy", *options, export, code=code, **variables)
            return run.stderr.count("HOOKONCE_SECRET")
        self.forward()
        export = str(self.dir / "export")
        for name in "evt_1", "evt_2":
            self.deliver(event(name))
        self.cli("export", "--payloads", "--output", export, "evt_1", "evt_2")
        self.assertEqual(send(code=0, HOOKONCE_SECRET="made up"), 1)  # this configuration's forwards lack it
        os.remove(self.conf)
        self.app.answer = lambda request: 200 if self.signers(request, "made up") else 403
        self.assertEqual(send(code=1), 1)
        self.assertEqual(send("--forged", code=1), 0)
        self.assertEqual(send(code=0, HOOKONCE_SECRET="made up"), 0)


@hook.long
class Setup(Site):
    def setup(self, *options, **variables):
        """Never runs as root, for whom setup would create a user on this machine."""
        who = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
        if who:
            shutil.chown(self.dir, "nobody")
            shutil.chown(self.conf, "nobody")
        run = subprocess.run([shutil.copy(hook.OPERATOR, self.dir), "setup", "--yes", "--config", self.conf, "--server", "none", *options],
                             env=hook.environment(**variables), capture_output=True, text=True, timeout=hook.PATIENCE, **who)
        self.assertEqual(run.returncode, 0, run)
        return run.stdout

    def test_an_existing_site_gets_one_secret_and_keeps_it(self):
        self.forward()
        file = self.dir / "site.application-secret"
        self.assertIn("would create  %s" % file, self.setup("--endpoint", "billing", "--once", "--dry-run"))
        self.assertFalse(file.exists())
        printed = self.setup("--endpoint", "billing", "--once")
        secret = file.read_text().strip()
        self.assertIn("%s, with your application's HOOKONCE_SECRET" % file, printed)
        self.assertEqual((len(secret), secret in printed, file.stat().st_mode & 0o777), (64, False, 0o600))
        self.assertNotIn("HOOKONCE_SECRET", self.setup("--provider", "github", "--path", "/code", "--secret", "env:GIVEN",
                                                       "--forward", self.app.url + "/code", GIVEN=GITHUB_SECRET))
        self.deliver(event("evt_1"))
        self.push()
        self.dispatch()
        self.assertEqual({request.path: self.signers(request, secret) for request in self.app.requests},
                         {"/app": [hook.SECRET, secret], "/code": [GITHUB_SECRET, secret]})
        self.forward()
        self.setup("--endpoint", "billing", "--once")
        self.assertEqual(file.read_text().strip(), secret, "a new configuration adopts the file")

    def test_the_file_gets_the_readers_of_the_endpoint_s_secret(self):
        """The configuration is world-readable, and so does not show that the programs read their secrets through a group."""
        key = self.dir / "stripe.key"
        key.write_text(hook.SECRET)
        key.chmod(0o640)
        if os.geteuid() == 0:
            shutil.chown(key, "nobody", "nogroup")
        self.forward()
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace(hook.SECRET, "file:%s" % key))
        conf.chmod(0o644)
        self.setup("--endpoint", "billing", "--once")
        self.assertEqual((self.dir / "site.application-secret").stat().st_mode & 0o777, 0o640)

    def test_a_forward_with_a_secret_needs_none(self):
        self.forward("secret = " + OWN)
        self.setup("--endpoint", "billing", "--once")
        self.assertNotIn("application_secret", pathlib.Path(self.conf).read_text())


@hook.slow
class Libraries(Site):
    sdk = pathlib.Path(hook.ROOT, "src/sdk")

    def start(self, command, secret):
        self.stop()
        self.process = subprocess.Popen(command, cwd=self.dir, env={"PATH": os.environ["PATH"], "HOOKONCE_SECRET": secret})

        def listens():
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", self.port)) == 0
        hook.wait_for(listens, 60, "the application")

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def setUp(self):
        super().setUp()
        self.port, self.process, self.shop = hook.free_port(), None, sqlite3.connect(self.dir / "shop.sqlite")
        self.addCleanup(self.stop)
        self.addCleanup(self.shop.close)
        self.shop.executescript((self.sdk / "node/webhook_marks.sql").read_text() + "; CREATE TABLE effects (route TEXT)")

    def effects(self):
        self.again()
        self.drain_queue()
        return sorted(route for route, in self.shop.execute("SELECT route FROM effects"))

    def assertServesTwoProviders(self, command):
        url = "forward = http://127.0.0.1:%d/" % self.port
        self.write_conf(LINE, STRIPE + url + "stripe\nonce = on", GITHUB + url + "github\nonce = on")
        self.start(command, hook.SECRET)
        self.deliver(event("evt_1"))
        self.push()
        self.assertEqual(self.effects(), ["/stripe"])
        self.assertIn("403", self.db.one("SELECT last_error FROM hookonce_queue"))
        self.start(command, APPLICATION)
        self.assertEqual(self.effects(), ["/github", "/stripe"])

        self.db.sql("TRUNCATE webhook_inbox, outbox CASCADE")
        self.hookonce("rotate", "billing", "--revoke", "--yes", "--secret", "env:NEW", NEW="whsec_rotated")
        for name in "evt_1", "evt_2":
            self.deliver(event(name), secret="whsec_rotated")
        self.push()
        self.assertEqual(self.effects(), ["/github", "/stripe", "/stripe"])
        self.assertEqual(self.db.count("outbox", "confirmed_at IS NOT NULL"), 3)

    def test_node(self):
        (self.dir / "app.mjs").write_text(NODE % self.sdk)
        self.assertServesTwoProviders(["node", "--no-warnings", "app.mjs", str(self.port)])

    def test_php(self):
        (self.dir / "app.php").write_text(PHP % (self.sdk, self.sdk))
        self.assertServesTwoProviders(["php", "-q", "-S", "127.0.0.1:%d" % self.port, "app.php"])
