"""What is promised for the previous release alone: scripts that follow its manual keep working, and receiving goes on while it is
upgraded."""
import collections
import json
import os
import pathlib
import re
import subprocess

import guides
import hook
import receiver
import releases
import senders
from releases import NEW, PREVIOUS

RECORD = pathlib.Path(releases.HERE, PREVIOUS + ".json")
JSON_TYPES = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object"}
EVENT_DATA = ".event", ".payload"  # what a provider has sent is no interface of hookonce


def members(value, path="."):
    """Yields the path of each member at any depth, as in ".[].state", with the type of its value."""
    yield path, JSON_TYPES.get(type(value))
    if isinstance(value, list):
        for element in value:
            yield from members(element, path + "[]")
    elif isinstance(value, dict) and not path.endswith(EVENT_DATA):
        for name, member in value.items():
            yield from members(member, path.rstrip(".") + "." + name)


def types(text):
    """The types that each member has in any row. None is promised for a member that is always null."""
    found = set(members(json.loads(text)))
    return {path: sorted(kind for other, kind in found if other == path and kind) for path in sorted(dict(found))}


class Scripts(releases.Old):
    """On the data of schema version 12. RECORD=1 writes the record from the release's programs."""
    left, release = "v12", PREVIOUS
    has_unreachable_sink = False
    maxDiff = None

    def interface(self):
        self.assertEqual(self.call("migrate").returncode, 0)
        said = {}
        for line in releases.COMMANDS:
            run = self.call(*line.split())
            said[line] = {"exit": run.returncode}
            if "--json" in line:
                said[line]["members"] = types(run.stdout)
        for command in re.findall(r"^  ([a-z][\w-]*) ", self.call("help", "--all").stdout, re.M):
            options = re.findall(r"^  +(?:-\w, )?(--[\w-]+(?: [A-Z]+)?)\s", self.call(command, "--help").stdout, re.M)
            said[command + " --help"] = sorted(set(options))
        return said

    @hook.long
    def test_commands_options_exit_codes_and_json_members_stay(self):
        self.assertEqual(list(releases.lost(json.loads(RECORD.read_text()), self.interface())), [])

    @hook.slow
    def test_the_record_is_what_the_release_says(self):
        self.use_release()
        said = self.interface()
        if os.environ.get("RECORD"):
            RECORD.write_text("{\n%s\n}\n" % ",\n".join(" %s: %s" % (json.dumps(line), json.dumps(said[line])) for line in said))
        self.assertEqual(said, json.loads(RECORD.read_text()))


def event_id(request):
    return request.headers["Hookonce-Event-Id"]


def confirm(request):
    return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"], "Hookonce-Library": "test/2.0.0; function"}, b""


@hook.slow
class Receiving(releases.SideBySide):
    """On the data of schema version 12, which the release has migrated, with the privileges of its roles.sql."""
    left, release = "v12", PREVIOUS
    has_unreachable_sink = False

    def setUp(self):
        super().setUp()
        self.assertEqual(self.call("migrate").returncode, 0)
        self.url = self.grant_as_release()
        self.configure(self.url)

    def test_keys_of_the_new_responder(self):
        """On both schemas, the release knows again what the current responder took."""
        old, new = self.responder_of(self.programs), self.responder_of(NEW)
        for name in "before", "after":
            for endpoint, request in self.one_of_each_provider(name).items():
                self.assertEqual((endpoint, new.request(*request).status, old.request(*request).word), (endpoint, 200, "duplicate"))
            self.migrate()

    def test_spool_of_the_new_responder(self):
        """The release replays it, as long as its worker has not been restarted."""
        spool, body = "spool = %s/spool\n" % self.dir, hook.event("new", "push", {"id": "new"})
        request = {**hook.variables(body, path="/deploys"), **senders.github("a secret's text", body, 0, "new")}, body
        self.configure("host=%s dbname=none" % hook.NOWHERE, spool)
        self.assertAnswer(hook.cgi(self.env, *request), 200, "spooled")
        self.configure(self.url, spool)
        self.assertEqual(self.call("worker", "--drain").returncode, 0)
        self.assertEqual([os.listdir("%s/spool/%s" % (self.dir, part)) for part in ("new", "retry", "bad")], [[], [], []])
        self.assertEqual(self.db.count("members", "id = 'new'"), 1)
        self.assertAnswer(hook.cgi(self.env, *request, program=self.programs.responder), 200, "duplicate")

    def deliver_with_drain(self, programs, name):
        body = hook.paid(name, name)
        self.assertAnswer(hook.cgi(self.env, hook.signed(body, path="/later"), body, program=programs.responder), 200, "accepted")

    def drain_after_responses(self):
        """Returns the application to which the responders forward, and their log."""
        app, conf, log = receiver.Route(confirm), pathlib.Path(self.conf), pathlib.Path(self.dir, "log")
        self.addCleanup(app.close)
        conf.write_text(conf.read_text().replace("drain = off", "drain = 20s\nlog = %s" % log)
                        .replace("[endpoint later]", "[endpoint later]\nforward = " + app.url))
        return app, log

    def test_its_responder_drains_the_queue_after_migrate(self):
        self.migrate()
        app, _ = self.drain_after_responses()
        for count, name in enumerate(("evt_first", "evt_second"), 1):
            self.deliver_with_drain(self.programs, name)
            hook.wait_for(lambda: self.db.count("hookonce_forwards", "state = 'processed'") == count, 60, "the forward")
        self.assertEqual([event_id(request) for request in app.requests if request.body], ["evt_first", "evt_second"])

    def test_the_new_responder_drains_the_queue_once_migrate_has_run(self):
        app, log = self.drain_after_responses()
        self.deliver_with_drain(NEW, "evt_first")
        hook.wait_for(lambda: "hookonce migrate" in log.read_text(), 60, "the request for migrate")
        self.migrate()
        self.deliver_with_drain(NEW, "evt_second")
        hook.wait_for(lambda: self.db.count("hookonce_forwards", "state = 'processed'") == 2, 60, "both forwards")
        self.assertCountEqual([event_id(request) for request in app.requests if request.body], ["evt_first", "evt_second"])

    def test_going_back(self):
        """By the changelog's steps, with a forward in the queue. Afterwards the upgrade works again."""
        app = receiver.Route(confirm)
        self.addCleanup(app.close)
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("[endpoint billing]", "[endpoint billing]\nforward = " + app.url))
        body = hook.paid("evt_back", "in_back")
        request = hook.signed(body, path="/billing"), body
        self.migrate()
        self.assertAnswer(hook.cgi(self.env, *request), 200, "accepted")

        self.db.sql(re.search(r"(?s)## Go back.*?```sql(.*?)```", guides.read("CHANGELOG"))[1])
        run = self.call("migrate", "--database", self.db.url)
        self.assertEqual(run.returncode, 0, run)
        conf.write_text(conf.read_text().replace(self.url, self.grant_as_release()))
        self.assertAnswer(hook.cgi(self.env, *request, program=self.programs.responder), 200, "duplicate")
        self.assertEqual(self.call("dispatch", "--drain").returncode, 0)
        self.assertEqual([event_id(forward) for forward in app.requests], ["evt_back"])
        run = self.call("find", "in_back", "--json")  # it first indexes the receipts, and reports its progress if that takes a while
        self.assertEqual((run.returncode, re.sub(r"(?m)^hookonce: indexing receipts, \d+ % done\n", "", run.stderr)), (0, ""))
        self.assertEqual([row["event_id"] for row in json.loads(run.stdout)], ["evt_back"])
        self.assertNotIn("schema_", self.call("status", "--check").stdout)

        self.migrate()
        self.assertIn("evt_back", self.run_new("find", "in_back"))

    def start_services(self, programs):
        return [self.start(programs.operator, command, stderr=self.r.log_file) for command in ("worker", "dispatch")]

    def stop(self, processes):
        for process in processes:
            process.terminate()
        self.assertEqual([process.wait(hook.PATIENCE) for process in processes], [0] * len(processes), self.r.log[-4000:])

    def restart(self):
        """As systemd does it: the socket stays open."""
        self.stop(self.r.processes + self.services)
        self.r.processes = [subprocess.Popen([NEW.responder], env=self.env, stdin=self.r.listener, stderr=self.r.log_file) for _ in range(2)]
        self.services = self.start_services(NEW)

    def upgrade_under_load(self, first, second):
        """Every payment is booked and announced once. Each of two forwards, one of them ordered, confirms each event, and
        gets it a second time only after a failure."""
        requests = collections.defaultdict(list)

        def route(request):
            keys = requests[request.path, event_id(request)]
            keys.append(request.headers["Hookonce-Key"])
            return 500 if event_id(request).endswith("_7") and len(keys) == 1 else confirm(request)

        def upgrade():
            hook.wait_for(lambda: requests, 60, "the release's dispatcher")
            first()
            enough = self.db.count("webhook_inbox") + 50
            hook.wait_for(lambda: self.db.count("webhook_inbox") >= enough, 120, "deliveries between the two steps")
            second()

        app = receiver.Route(route)
        self.addCleanup(app.close)
        conf = pathlib.Path(self.conf)
        conf.write_text(re.sub(r"(?m)^\[endpoint (billing|later)\]$", r"\g<0>\nforward = \1-app", conf.read_text())
                        + "[sink billing-app]\nurl = {0}/a\nonce = on\nconcurrency = 1\n[sink later-app]\nurl = {0}/b\nonce = on\norder = all\n".format(app.url))
        self.r = self.responder_of(self.programs, self.programs)
        self.services = self.start_services(self.programs)
        responses = self.send_meanwhile(self.r, upgrade)
        hook.wait_for(lambda: not self.db.count("webhook_inbox", "event_id LIKE 'up_%' AND processed_at IS NULL")
                      and not self.db.count("outbox", "idempotency_key LIKE 'webhook:up_%' AND published_at IS NULL"), 120, "the backlog")
        self.stop(self.services)

        once = dict.fromkeys(responses, 1)
        self.assertEqual([a for each in responses.values() for a in each if a.status != 200], [])
        self.assertEqual({name: sum(a.word != "duplicate" for a in each) for name, each in responses.items()}, once)
        self.assertEqual(collections.Counter(name for name, in self.db.sql("SELECT invoice_id FROM ledger_entries WHERE event_id LIKE 'up_%'")), once)
        self.assertEqual(collections.Counter(re.findall(r"(?m)^webhook:(up_\w+):", pathlib.Path(self.sent).read_text())), once)
        forwarded = {(("/a", "/b")[n % 3], name): 1 + (n == 7) for name in responses if (n := int(name.split("_")[2])) % 3 < 2}
        self.assertEqual({to: len(keys) for to, keys in requests.items() if to[1] in responses}, forwarded)
        self.assertEqual([to for to, keys in requests.items() if len(set(keys)) > 1], [])
        for sender in range(4):
            ordered = [int(name.split("_")[2]) for path, name in requests if path == "/b" and name.startswith("up_%d_" % sender)]
            self.assertEqual(ordered, sorted(ordered))

    def test_migrate_and_then_restart_under_load(self):
        self.upgrade_under_load(self.migrate, self.restart)

    def test_restart_and_then_migrate_under_load(self):
        self.upgrade_under_load(self.restart, self.migrate)
