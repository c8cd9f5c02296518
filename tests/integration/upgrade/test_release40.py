"""Release 1.2.0, whose schema version is 40: its programs and the current ones share a database and a spool."""
import collections
import glob
import os
import re
import subprocess

import hook
import postgres
import receiver
import releases
import senders
from releases import NEW
from simulated_time import HOUR, MINUTE, age


@hook.slow
class Release(releases.SideBySide):
    """On the data of schema version 12, which release 1.2.0 has migrated, with the privileges of its roles.sql."""
    left, release = "v12", "v40"

    def setUp(self):
        super().setUp()
        self.assertIn("at version 40,", self.call("migrate").stdout)
        self.url = self.grant_as_release()
        self.configure(self.url)

    def test_keys_of_the_new_programs(self):
        """The release knows again what the current programs took."""
        self.migrate()
        old, new = self.responder_of(self.programs), self.responder_of(NEW)
        for endpoint, request in self.one_of_each_provider("new").items():
            self.assertEqual((endpoint, new.request(*request).status, old.request(*request).word), (endpoint, 200, "duplicate"))

    def test_new_tables(self):
        """On the newest schema its programs go on, because another host may be upgraded later. Its migrate changes nothing."""
        self.migrate()
        self.configure(self.db.url)
        state = "SELECT oid, relfilenode::text FROM pg_class UNION ALL SELECT oid, md5(prosrc) FROM pg_proc ORDER BY 1"
        before = self.db.sql(state)
        self.call("migrate")
        self.assertEqual(self.db.sql(state), before)
        self.assertKept("rows", self.said_of_rows())

    def test_spool(self):
        """Each release replays the other's spool files, and then knows their events as duplicates."""
        spool = "spool = %s/spool\n" % self.dir
        for name, writer, reader in ("old", self.programs, NEW), ("new", NEW, self.programs):
            body = hook.event(name, "push", {"id": name})
            request = {**hook.variables(body, path="/deploys"), **senders.github("a secret's text", body, 0, name)}, body
            self.configure("host=%s dbname=none" % hook.NOWHERE, spool)
            self.assertAnswer(hook.cgi(self.env, *request, program=writer.responder), 200, "spooled")
            self.configure(self.url, spool)
            subprocess.run([reader.operator, "worker", "--drain"], env=self.env, capture_output=True, check=True)
            self.assertEqual([os.listdir("%s/spool/%s" % (self.dir, part)) for part in ("new", "retry", "bad")], [[], [], []])
            self.assertEqual(self.db.count("webhook_inbox", "event_id = 'gh-%s' AND processed_at IS NOT NULL" % name), 1)
            self.assertEqual(self.db.count("members", "id = '%s'" % name), 1)
            self.assertAnswer(hook.cgi(self.env, *request, program=reader.responder), 200, "duplicate")

    def test_migration_waits_for_a_claim(self):
        """A claim locks rows of outbox before it updates them. A migration that starts in between does not deadlock."""
        claim = postgres.Connection(self.db.url)
        claim.run("BEGIN; SELECT FROM outbox FOR UPDATE")
        files = ["--file=" + path for path in sorted(glob.glob(hook.ROOT + "/db/0*.sql"))[40:]]
        migration = subprocess.Popen(["psql", "-qX1", "-v", "ON_ERROR_STOP=1", "-d", self.db.url, *files], stdout=subprocess.DEVNULL)
        hook.wait_for(lambda: self.db.count("pg_locks", "relation = 'outbox'::regclass AND NOT granted"), 60)
        claim.run("UPDATE outbox SET last_error = NULL WHERE false; COMMIT")
        self.assertEqual(migration.wait(), 0)

    def test_upgrade_during_an_outage(self):
        """The release has postponed the backlog. The application returns during the upgrade, before the first probe."""
        app = receiver.Route(lambda request: 500)
        app.probe_answer = lambda request: app.answer(request)
        self.addCleanup(app.close)
        with open(self.conf) as f:
            text = f.read().replace("[endpoint billing]", "[endpoint billing]\nforward = " + app.url)
        with open(self.conf, "w") as f:
            f.write(text)
        events = ["down_%d" % n for n in range(5)]
        for name in events:
            body = hook.event(name, "thing.changed", {"id": name})
            self.assertEqual(hook.cgi(self.env, hook.signed(body, path="/billing"), body, program=self.programs.responder).status, 200)
        for seconds in MINUTE, MINUTE, HOUR, MINUTE:
            age(self.db, seconds)
            self.call("dispatch", "--drain")
        self.assertGreaterEqual(self.db.count("hookonce_queue", "sink = 'billing' AND available_at > now() + interval '30 minutes'"), 3)
        self.run_new("dispatch", "--drain")
        self.migrate()
        app.answer, app.requests = lambda request: 200, []
        age(self.db, MINUTE)
        self.run_new("dispatch", "--drain")
        self.assertCountEqual([request.headers["Hookonce-Event-Id"] for request in app.requests], events)

    def test_upgrade_under_load(self):
        """Processes of both releases take deliveries, work and send while migrate runs, without roles.sql. Every payment is
        booked and announced once, and each of two forwarding sinks, one of them ordered, confirms each event."""
        requests = collections.defaultdict(list)

        def confirm(request):
            event, key = request.headers["Hookonce-Event-Id"], request.headers["Hookonce-Key"]
            requests[request.path, event].append(key)
            return 500 if event.endswith("7") and len(requests[request.path, event]) == 1 else (200, {"Hookonce-Applied": key}, b"")

        app = receiver.Route(confirm)
        self.addCleanup(app.close)
        with open(self.conf) as f:
            text = re.sub(r"^\[endpoint (billing|later)\]$", r"\g<0>\nforward = \1-app", f.read(), flags=re.M)
        with open(self.conf, "w") as f:
            f.write(text + "[sink billing-app]\nurl = {0}/a\nonce = on\n[sink later-app]\nurl = {0}/b\nonce = on\norder = body:data.object.id\n".format(app.url))
        r = self.responder_of(self.programs, NEW, self.programs, NEW)
        services = [self.start(programs.operator, command, stderr=r.log_file) for programs in (self.programs, NEW) for command in ("worker", "dispatch")]
        responses = self.send_meanwhile(r, self.migrate)
        hook.wait_for(lambda: not self.db.count("webhook_inbox", "event_id LIKE 'up_%' AND processed_at IS NULL")
                      and not self.db.count("outbox", "idempotency_key LIKE 'webhook:up_%' AND published_at IS NULL"), 120, "the backlog")
        for process in services:
            process.terminate()
        self.assertEqual([process.wait(hook.PATIENCE) for process in services], [0] * 4, r.log)

        once = dict.fromkeys(responses, 1)
        self.assertEqual([a for each in responses.values() for a in each if a.status != 200], [])
        self.assertEqual({name: sum(a.word != "duplicate" for a in each) for name, each in responses.items()}, once)
        self.assertEqual(collections.Counter(name for name, in self.db.sql("SELECT invoice_id FROM ledger_entries WHERE event_id LIKE 'up_%'")), once)
        with open(self.sent) as f:
            self.assertEqual(collections.Counter(re.findall(r"^webhook:(up_\w+):", f.read(), re.M)), once)
        forwarded = {(("/a", "/b")[n % 3], name): 1 + name.endswith("7") for name in responses if (n := int(name.split("_")[2])) % 3 < 2}
        self.assertEqual({to: len(keys) for to, keys in requests.items() if to[1] in responses}, forwarded)
        self.assertEqual([to for to, keys in requests.items() if len(set(keys)) > 1], [])
