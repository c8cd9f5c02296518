"""Guarantees 7 and 9: a valid edit takes effect in running processes and stops nothing. One that does not is a finding."""
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import threading

import hook
from directory_case import write
from dispatch_case import put
from forward_case import STRIPE, Forward, event

SECOND = STRIPE.replace(hook.PATH, "/second").replace("billing", "second")
CONFIRMS = 200, {"Hookonce-Applied": None, "Hookonce-Library": "node/1.2.0; transaction; no-rollback"}


class Case(Forward):
    def daemon(self, *args, config=None):
        self.log = tempfile.NamedTemporaryFile("a")
        self.addCleanup(self.log.close)
        process = subprocess.Popen([hook.OPERATOR, *args, "--config", config or self.conf], env=hook.environment(), stderr=self.log)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(process.terminate)
        return process

    def logged(self, text):
        return pathlib.Path(self.log.name).read_text().count(text)

    def wait(self, test):
        return hook.wait_for(test, hook.PATIENCE)

    def edit(self, text, processes=1):
        before = self.logged("reloaded")
        self.write_conf(text)
        self.wait(lambda: self.logged("reloaded") >= before + processes)

    def move(self, text, then=lambda: None):
        """Changes the URL of billing, and waits until a dispatcher has taken that up."""
        route = "SELECT route FROM hookonce_sinks WHERE name = 'billing'"
        before = self.db.sql(route)
        self.write_conf(text)
        then()
        self.wait(lambda: self.db.sql(route) != before)

    def to(self, path):
        return "forward = %s%s\n" % (self.app.url, path)

    def arrives_at(self, event_id):
        self.deliver(event(event_id))
        return self.wait(lambda: [r.path for r in self.app.requests if r.headers["Hookonce-Event-Id"] == event_id])[0]

    def outdated(self):
        return [f["error"] for f in json.loads(self.cli("causes", "--json")) if f["code"] == "config_outdated"]


class Reload(Case):
    @hook.long
    def test_a_reload_records_no_exit(self):
        self.db.sql("""CREATE TABLE exits (queue text);
                       CREATE FUNCTION note_exit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO exits VALUES (NEW.queue); RETURN NULL; END';
                       CREATE TRIGGER note_exit AFTER INSERT OR UPDATE ON webhook_workers
                          FOR EACH ROW WHEN (NEW.alive_until <= NEW.seen_at) EXECUTE FUNCTION note_exit()""")
        self.addCleanup(self.db.sql, "DROP FUNCTION note_exit CASCADE; DROP TABLE exits")
        for command, queue in ("worker", "receipts"), ("dispatch", "messages"):
            self.write_conf(STRIPE + self.to("/old"))
            process = self.daemon(command)
            self.wait(lambda: self.db.count("webhook_workers", "queue = '%s'" % queue))
            self.edit(STRIPE + self.to("/new"))
            self.assertEqual(self.db.count("exits", "queue = '%s'" % queue), 0)
            process.terminate()
            process.wait(hook.PATIENCE)
            self.assertEqual(self.db.count("exits", "queue = '%s'" % queue), 1)

    @hook.long
    def test_forwards_come_and_go(self):
        self.write_conf(STRIPE)
        process = self.daemon("dispatch")
        self.wait(lambda: self.logged("nothing to send"))
        self.edit(STRIPE + self.to("/old"))
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.edit(STRIPE + self.to("/new") + SECOND + self.to("/second"))
        self.assertEqual(self.arrives_at("evt_2"), "/new")
        self.edit(STRIPE)
        self.wait(lambda: self.logged("nothing to send") == 2)
        self.assertEqual((process.poll(), self.db.count("webhook_workers", "queue = 'outdated'")), (None, 0))

    @hook.slow
    def test_a_replaced_process_starts_with_the_current_file(self):
        self.write_conf(STRIPE + self.to("/old"))
        parent = self.daemon("dispatch", "--jobs", "2")
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.edit(STRIPE + self.to("/new"), processes=2)
        for child in subprocess.check_output(["pgrep", "-P", str(parent.pid)]).split():
            os.kill(int(child), signal.SIGKILL)
        self.assertEqual(self.arrives_at("evt_2"), "/new")

    @hook.slow
    def test_a_replaced_process_never_goes_back_to_an_older_file(self):
        def crash_with_invalid_file():
            before = self.logged("keeping")
            self.write_conf("[snk crm]")
            self.wait(lambda: self.logged("keeping") == before + 2)
            for child in subprocess.check_output(["pgrep", "-P", str(parent.pid)]).split():
                os.kill(int(child), signal.SIGKILL)
            return lambda: self.logged("keeping") == before + 4

        def delivered_to(aggregate):
            return self.wait(lambda: self.db.sql("SELECT unnest(delivered_to) FROM outbox WHERE aggregate_id = '%s' AND published_at IS NOT NULL"
                                                 " ORDER BY 1" % aggregate))

        crm, erp = ("[sink %s]\ntype = exec\ncommand = true\n" % name for name in ("crm", "erp"))
        self.write_conf(STRIPE + crm)
        parent = self.daemon("dispatch", "--jobs", "2")
        put(self.db, "started", "T")
        delivered_to("started")
        self.wait(crash_with_invalid_file())
        put(self.db, "x", "T")
        self.assertEqual(delivered_to("x"), [("crm",)], "the first file is still the last valid one")
        self.edit(STRIPE + crm + erp, processes=2)
        replaced = crash_with_invalid_file()
        put(self.db, "y", "T")
        self.wait(replaced)
        self.edit(STRIPE + crm + erp, processes=2)
        self.assertEqual(delivered_to("y"), [("crm",), ("erp",)])

    @hook.slow
    def test_a_drain_follows_an_edit(self):
        gate = pathlib.Path(self.conf + ".gate")
        self.addCleanup(gate.unlink, missing_ok=True)
        self.write_conf(STRIPE + "forward = app\n[sink app]\ntype = exec\ncommand = touch %s\nrate = 1/min\n" % gate)
        for event_id in "evt_1", "evt_2":
            self.deliver(event(event_id))
        process = self.daemon("dispatch", "--drain", "--max-time", "1h")
        self.wait(gate.exists)
        self.forward()
        self.assertEqual((process.wait(hook.PATIENCE), len(self.app.requests)), (0, 1))

    @hook.slow
    def test_a_dispatcher_reports_what_it_cannot_use(self):
        crm = "[sink crm]\ntype = exec\ncommand = true\n"
        self.write_conf(STRIPE + self.to("/old") + crm)
        process = self.daemon("dispatch", "--jobs", "2")
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        for text, why in ((crm.replace("sink", "snk"), "unknown section"), ("[sink out]\ntype = stdout\n", "--jobs 1")):
            self.write_conf(STRIPE + self.to("/new") + text)
            self.wait(lambda: [why in error for error in self.outdated()] == [True])
        self.assertEqual(self.arrives_at("evt_2"), "/old")
        process.terminate()
        self.assertEqual((process.wait(hook.PATIENCE), self.outdated()), (0, []))

    @hook.long
    def test_a_responder_reports_until_the_file_is_corrected(self):
        responder, body = self.start(STRIPE), event("evt_1")
        self.assertEqual(responder.request(hook.signed(body), body).status, 200)
        self.write_conf(STRIPE.replace(hook.SECRET, "env:NOT_SET"))
        (error,) = self.wait(lambda: responder.request(hook.signed(body), body).status == 200 and self.outdated())
        self.assertRegex(error, "the responder on .*NOT_SET")
        self.write_conf(STRIPE)
        self.wait(lambda: not self.outdated())


class RunningAttempts(Case):
    """A deploy command runs until the test ends it. Its lease needs renewing meanwhile."""

    def deploy(self, name="deploy"):
        return SECOND + ("forward = %s\n[forward %s]\ntype = exec\ntimeout = 10m\ncommand = cd %s; echo $HOOKONCE_EVENT_ID >> runs; "
                         "until [ -e gate ]; do sleep 0.05; done; echo ended >> runs\n" % (name, name, self.dir))

    def runs(self):
        path = pathlib.Path(self.dir, "runs")
        return path.read_text().split() if path.exists() else []

    def push(self, event_id):
        body = event(event_id)
        self.assertAnswer(hook.cgi(self.env, hook.signed(body, path="/second"), body), 200, "accepted")

    def begin(self, *args, **more):
        self.write_conf(STRIPE + self.to("/old") + self.deploy())
        self.push("evt_deploy")
        process = self.daemon(*args, **more)
        self.addCleanup(pathlib.Path(self.dir, "gate").touch)
        self.wait(self.runs)
        return process

    def end(self, *later):
        """Each command has run once and alone, and its result is recorded."""
        self.assertEqual(self.runs(), ["evt_deploy"])
        pathlib.Path(self.dir, "gate").touch()
        self.wait(lambda: not self.db.count("hookonce_queue"))
        self.assertEqual(self.runs(), [word for name in ("evt_deploy", *later) for word in (name, "ended")])

    def await_renewal(self):
        lease = "SELECT max(available_at) FROM hookonce_queue WHERE lease_token IS NOT NULL"
        before = self.db.sql(lease)
        self.wait(lambda: self.db.sql(lease) > before)

    def edits_stop_nothing(self, *args, **more):
        process = self.begin(*args, **more)
        for n in "12":
            self.move(STRIPE + self.to("/new" + n) + self.deploy())
            self.push("evt_deploy" + n)
            self.assertEqual(self.arrives_at("evt_" + n), "/new" + n)
        self.end("evt_deploy1", "evt_deploy2")
        return process

    @hook.long
    def test_a_dispatcher(self):
        self.edits_stop_nothing("dispatch")

    @hook.slow
    def test_drains(self):
        self.assertEqual(self.edits_stop_nothing("worker", "--drain", "--max-time", "1h").wait(hook.PATIENCE), 0)

    @hook.slow
    def test_a_directory(self):
        self.edits_stop_nothing("dispatch", config=self.dir)

    @hook.slow
    def test_a_drain_of_a_directory(self):
        self.assertEqual(self.edits_stop_nothing("dispatch", "--drain", config=self.dir).wait(hook.PATIENCE), 0)

    @hook.slow
    def test_the_section_goes_and_returns_under_another_name(self):
        self.begin("dispatch", "--lease", "5s")
        for text in STRIPE, STRIPE + self.to("/new"), STRIPE + self.to("/new") + self.deploy("renamed"):
            self.edit(text)
            self.await_renewal()
        self.push("evt_next")
        self.assertEqual(self.arrives_at("evt_1"), "/new")
        self.end("evt_next")

    @hook.slow
    def test_a_stop_after_a_reload_waits(self):
        process = self.begin("dispatch", "--lease", "5s")
        self.edit(STRIPE + self.to("/new"))
        process.terminate()
        self.await_renewal()
        self.end()
        self.assertEqual(process.wait(hook.PATIENCE), 0)

    def rewrite(self, old, new):
        path = pathlib.Path(self.conf)
        path.write_text(path.read_text().replace(old, new))

    @hook.slow
    def test_another_login_for_the_same_inbox(self):
        self.begin("dispatch")
        self.rewrite(self.db.url, self.db.url + " connect_timeout=9")
        self.wait(lambda: self.logged("reloaded"))
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.end()

    @hook.slow
    def test_results_stay_in_the_previous_inbox(self):
        other = hook.Database()
        self.addCleanup(other.close)
        self.begin("dispatch")
        self.rewrite(self.db.url, other.url)
        self.wait(lambda: self.db.count("pg_stat_activity", "datname = '%s' AND application_name = 'hookonce dispatch'" % other.name))
        self.end()
        self.assertEqual(self.arrives_at("evt_1"), "/old")

    @hook.slow
    def test_order_holds_between_two_urls(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.app.answer = lambda request: 200 if request.path != "/old" or gate.wait(hook.PATIENCE) else 500
        keys = "order = body:customer\ntimeout = 10m\nconcurrency = 16\n"
        self.write_conf(STRIPE + self.to("/old") + keys)
        self.daemon("dispatch")
        self.deliver(event("evt_1", customer="a"))
        self.wait(lambda: self.app.requests)
        self.edit(STRIPE + self.to("/new") + keys)
        self.deliver(event("evt_2", customer="a"))
        self.assertEqual((self.arrives_at("evt_3"), len(self.app.requests)), ("/new", 2))
        gate.set()
        self.wait(lambda: not self.db.count("hookonce_queue"))
        self.assertEqual([r.headers["Hookonce-Event-Id"] for r in self.app.requests], ["evt_1", "evt_3", "evt_2"])


class SameFiles(Case):
    """All programs accept and reject the same files."""

    def broken_sections(self):
        """Edits that break one section, and leave the endpoint billing alone."""
        empty = pathlib.Path(self.dir, "empty")
        empty.touch(0o600)
        missing = "file:%s/missing" % self.dir
        return {"a key of an endpoint": SECOND + "max_bdy = 2M\n",
                "a key of a forward": SECOND + "forward = x\n[forward x]\nurl = %s\nonec = on\n" % self.app.url,
                "a key of a sink": "[sink crm]\ntype = exec\ncomand = true\n",
                "a key of the alerts": "[alerts]\nemial = root@localhost\n",
                "the kind of a section": "[snik crm]\ntype = exec\ncommand = true\n",
                "an unused forward": "[forward x]\nurl = %s\n" % self.app.url,
                "a missing secret": SECOND.replace(hook.SECRET, missing),
                "an empty secret": SECOND.replace(hook.SECRET, "file:%s" % empty),
                "a missing secret of a forwarding endpoint": SECOND.replace(hook.SECRET, missing) + self.to("/second"),
                "a missing secret of a sink": self.sink("crm", "secret = " + missing),
                "a missing ca_file": SECOND + self.to("/second") + "ca_file = %s/missing\n" % self.dir}

    def missing_api_key(self):
        return SECOND + "api_key = file:%s/missing\n" % self.dir

    def code(self, *args):
        return self.hookonce(*args, code=None).returncode

    def start_all(self):
        self.write_conf(STRIPE + self.to("/0"))
        self.fastcgi, self.sequence, self.responses = self.responder(), 0, ""
        self.daemon("worker")
        self.logs = [self.log]
        self.wait(lambda: self.db.count("webhook_workers"))
        self.daemon("dispatch")
        self.logs.append(self.log)
        self.assertEqual(self.forwarded_to(), "/0")

    def forwarded_to(self):
        self.sequence += 1
        event_id = "evt_%d" % self.sequence
        body = event(event_id)
        self.assertAnswer(self.fastcgi.request(hook.signed(body), body), 200, "accepted")
        return self.wait(lambda: [r.path for r in self.app.requests if r.headers["Hookonce-Event-Id"] == event_id])[0]

    def decisions(self, text, database=None):
        """Writes the file. Returns whether the responder, the worker and the dispatcher have adopted it."""
        def logs():
            self.responses += self.fastcgi.request(hook.variables(b"{}"), b"{}").log
            return [self.responses] + [pathlib.Path(log.name).read_text() for log in self.logs]

        def news():
            return [log[len(old):] for log, old in zip(logs(), before)]
        before = logs()
        write(self.conf, "database = %s\n%s" % (database or self.db.url, text))
        self.wait(lambda: all("reloaded" in new or self.conf in new for new in news()))
        return ["reloaded" in new for new in news()]

    @hook.slow
    def test_running_programs_keep_the_previous_file(self):
        self.start_all()
        edits = {name: (STRIPE + self.to("/new") + text, None) for name, text in self.broken_sections().items()}
        edits["a key of the forwarding endpoint"] = (STRIPE + self.to("/new") + "max_bdy = 2M\n", None)
        edits["a global key"] = ("helthz = on\n" + STRIPE + self.to("/new"), None)
        edits["no endpoint"] = ("", None)
        edits["a rejected login"] = (STRIPE + self.to("/new"), self.db.url + " user=nobody_at_all")
        for name, (text, database) in edits.items():
            with self.subTest(name):
                self.assertEqual(self.decisions(text, database), [False] * 3)
                self.assertEqual(self.forwarded_to(), "/0")
                self.assertEqual([self.code(*args) != 0 for args in (["config"], ["doctor"], ["status", "--check"])], [not database, True, True])
                self.assertEqual(self.decisions(STRIPE + self.to("/0")), [True] * 3)

    @hook.slow
    def test_an_error_of_purge_or_reconcile_blocks_no_edit(self):
        self.start_all()
        for path, top, section in ("/purge", "keep_payloads = 6m\n", ""), ("/reconcile", "", self.missing_api_key()):
            with self.subTest(path):
                self.assertEqual(self.decisions(top + STRIPE + self.to(path) + section), [True] * 3)
                self.assertEqual(self.forwarded_to(), path)
                self.assertEqual([self.code(*args) != 0 for args in (["config"], ["doctor"], ["status", "--check"])], [True] * 3)

    @hook.slow
    def test_a_missing_secret_appears(self):
        self.start_all()
        text = STRIPE + self.to("/new") + SECOND.replace(hook.SECRET, "file:%s/secret" % self.dir)
        self.assertEqual(self.decisions(text), [False] * 3)
        write(self.dir + "/secret", hook.SECRET)
        self.wait(lambda: self.forwarded_to() == "/new")

    @hook.slow
    def test_a_program_needs_only_its_own_secrets(self):
        self.start_all()
        self.assertEqual(self.decisions(STRIPE + self.to("/1") + SECOND.replace(hook.SECRET, "env:NOT_SET")), [False, True, True])
        self.assertEqual(self.decisions(STRIPE + self.to("/2") + self.sink("crm", "secret = env:NOT_SET")), [True, True, False])
        self.assertEqual(self.forwarded_to(), "/1")
        self.wait(lambda: ["the dispatcher on" in error for error in self.outdated()] == [True])

    @hook.slow
    def test_an_error_from_the_start_blocks_no_edit(self):
        self.write_conf(STRIPE + self.to("/old") + self.sink("crm", "wehn = 1"))
        self.daemon("dispatch")
        self.assertEqual(self.arrives_at("evt_1"), "/old")
        self.edit(STRIPE + self.to("/new") + self.sink("crm", "wehn = 1"))
        self.assertEqual(self.arrives_at("evt_2"), "/new")

    @hook.slow
    def test_new_programs_forward_what_they_accept(self):
        for n, (name, text) in enumerate({**self.broken_sections(), "a missing API key": self.missing_api_key()}.items()):
            for command in "dispatch", "worker", None:
                with self.subTest(name, command=command):
                    self.write_conf(("" if command else "drain = 5s\n") + STRIPE + self.to("/app") + text)
                    event_id = "evt_%d_%s" % (n, command)
                    self.deliver(event(event_id))
                    if command:
                        self.code(command, "--drain")
                    self.wait(lambda: not self.db.count("hookonce_queue"))
                    self.assertEqual(self.app.requests[-1].headers["Hookonce-Event-Id"], event_id)

    def test_a_broken_sink_holds_back_only_messages_of_handlers(self):
        mail = "[sink mail]\ntype = exec\ncommand = true\n"
        self.write_conf(STRIPE + self.to("/app") + mail + "[sink crm]\ntype = exec\ncomand = true\n")
        self.deliver(event("evt_1"))
        put(self.db, "x", "T")
        self.assertEqual((self.code("dispatch", "--drain"), len(self.app.requests)), (3, 1))
        self.assertEqual(self.db.count("outbox", "sink IS NULL AND published_at IS NULL AND routing IS NULL"), 1)


class Routes(Case):
    """What responses have shown belongs to the URL or command that gave them."""

    def respond(self, **by_path):
        def answer(request):
            code, headers = by_path.get(request.path.split("/")[1], (200, {}))
            return code, {name: value or request.headers["Hookonce-Key"] for name, value in headers.items()}, b""
        self.app.answer = answer

    def learnt(self):
        return self.db.sql("SELECT name FROM hookonce_sinks WHERE confirmed OR library IS NOT NULL OR gone OR throttled_until IS NOT NULL"
                           " UNION SELECT reason FROM webhook_reviews WHERE reason <> 'message_may_be_there' AND (resolved_at <= now()) IS NOT TRUE")

    def is_dead_after_one_attempt(self, event_id):
        self.deliver(event(event_id))
        self.assertEqual(self.sent(), [event_id])
        return self.db.count("hookonce_queue", "state = 'dead'") == 1

    def confirm_at(self, target):
        self.respond(old=CONFIRMS)
        self.write_conf(STRIPE + target + "once = on\n")
        self.assertFalse(self.is_dead_after_one_attempt("evt_1"))
        self.respond()

    def test_a_confirmation(self):
        self.confirm_at(self.to("/old"))
        self.assertEqual(len(self.learnt()), 2)
        self.write_conf(STRIPE + self.to("/new") + "once = on\n")
        self.assertTrue(self.is_dead_after_one_attempt("evt_2"))
        self.assertEqual(self.learnt(), [])

    @hook.slow
    def test_other_edits_and_an_upgrade_forget_nothing(self):
        self.confirm_at(self.to("/old"))
        self.write_conf(STRIPE + self.to("/old").replace("://", "://user:a-new-password@") + "once = on\ntimeout = 9s\n")
        self.assertFalse(self.is_dead_after_one_attempt("evt_2"))
        self.db.sql("UPDATE hookonce_sinks SET route = NULL; UPDATE hookonce_queue SET available_at = now() + interval '1 day'")
        self.assertFalse(self.is_dead_after_one_attempt("evt_3"))
        self.assertEqual((len(self.learnt()), self.db.count("hookonce_sinks", "route IS NULL")), (2, 0))

    @hook.slow
    def test_a_command(self):
        section = STRIPE + "forward = app\n[forward app]\ntype = exec\nonce = on\ncommand = %s\n"
        for n, (command, confirmed) in enumerate((("echo Hookonce-Applied: $HOOKONCE_KEY", 1), ("true", 0))):
            self.write_conf(section % command)
            self.deliver(event("evt_%d" % n))
            self.dispatch()
            self.assertEqual(self.db.count("hookonce_sinks", "confirmed"), confirmed)

    @hook.slow
    def test_stops_of_a_forward_and_of_its_tenants(self):
        write(self.dir + "/acme.secret", hook.SECRET)
        tenants = STRIPE.replace(hook.PATH, "/t/{tenant}").replace(hook.SECRET, "file:%s/{tenant}.secret" % self.dir)
        for n, (section, path, url) in enumerate(((STRIPE, hook.PATH, ""), (tenants, "/t/acme", "/{tenant}"))):
            for response in (410, {}), (429, {"Retry-After": "7200"}):
                with self.subTest(path, response=response):
                    body = event("evt_%d_%d" % (n, response[0]))
                    self.respond(old=response)
                    self.write_conf(section + self.to("/old" + url))
                    self.assertAnswer(hook.cgi(self.env, hook.signed(body, path=path), body), 200, "accepted")
                    self.assertEqual((len(self.dispatch()), len(self.dispatch()), len(self.learnt())), (1, 0, 2))
                    self.write_conf(section + self.to("/new" + url))
                    self.assertEqual((len(self.dispatch()), self.db.count("hookonce_queue"), self.learnt()), (1, 0, []))

    @hook.slow
    def test_a_pause_stays(self):
        self.confirm_at(self.to("/old"))
        self.cli("forward", "pause", "billing")
        self.write_conf(STRIPE + self.to("/new"))
        self.deliver(event("evt_2"))
        self.assertEqual((self.sent(), self.db.count("hookonce_sinks", "paused_at IS NOT NULL AND NOT confirmed")), ([], 1))

    def late_response(self, response, moves):
        """The old URL responds once the new one is in use."""
        gate = threading.Event()
        self.addCleanup(gate.set)
        self.respond(old=response)
        answer = self.app.answer
        self.app.answer = lambda request: (request.path != "/old" or gate.wait(hook.PATIENCE)) and answer(request)
        self.write_conf(STRIPE + self.to("/old") + "timeout = 10m\n")
        self.deliver(event("evt_1"))
        process = self.daemon("dispatch")
        self.wait(lambda: self.app.requests)
        moves(STRIPE + self.to("/new"))
        gate.set()
        self.wait(lambda: not self.db.count("hookonce_queue", "lease_token IS NOT NULL"))
        process.terminate()
        self.assertEqual((process.wait(hook.PATIENCE), self.learnt()), (0, []))

    def on_another_host(self, text):
        self.conf += ".other"
        self.move(text, self.dispatch)

    @hook.slow
    def test_a_late_confirmation(self):
        self.late_response(CONFIRMS, self.move)

    @hook.slow
    def test_a_late_stop(self):
        self.late_response((410, {}), self.move)

    @hook.slow
    def test_a_confirmation_to_an_outdated_dispatcher(self):
        self.late_response(CONFIRMS, self.on_another_host)
