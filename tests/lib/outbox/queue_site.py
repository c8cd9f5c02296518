"""The real programs, on a simulated clock, for the queue's model test: one endpoint that forwards to the sinks of FORWARDS, and
a handler whose messages go to MESSAGE_SINKS. Each sink has a port of its own, and so has the provider's API."""
import http.server
import json
import os
import pathlib
import select
import shutil
import socket
import subprocess
import tempfile
import time

import hook

FORWARDS = {"unordered": "", "order": "order = body:data.object.id", "latest": "order = body:data.object.id\nlatest = on"}  # by the sink's name
OUTDATED_FORWARDS = {**FORWARDS, "unordered": "order = body:data.object.customer", "order": "order = body:data.object.customer"}
# Alertmanager keeps its events in order and names no other ids. So "order" has the default, and the others have one common line.
FORWARDS_WITH_OWN_ORDER = {**FORWARDS, "unordered": "order = off", "order": ""}
STRIPE = "provider = stripe", "api = {api}", "api_key = {files}.key"
ALERTMANAGER = "provider = alertmanager", "id = body:id", "type = body:type", "event_time = body:created"
MESSAGE_SINKS = ("crm", "audit")
MESSAGE_TYPES = ("Even", "Odd")  # by the event's number
EVENT_TYPE = "customer.subscription.updated"
HANDLER = """
    CREATE FUNCTION announce(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS $$
        INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
        VALUES ('Subscription', concat(receipt ->> 'tenant', event #>> '{data,object,id}'), event #>> '{data,object,message}', '{}', event ->> 'id')
    $$;
    INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', '%s', 'announce(jsonb,jsonb)')""" % EVENT_TYPE


def message_type(event):
    return MESSAGE_TYPES[event.number % 2]


def body_of(event):
    return hook.event(repr(event), EVENT_TYPE, {"id": event.aggregate, "customer": event.customer, "message": message_type(event)},
                      created=event.created, groupKey=event.aggregate)


class Handler(http.server.BaseHTTPRequestHandler):
    """Takes one request on each connection."""

    def respond(self, status, headers={}, body=b""):
        lines = "".join("%s: %s\r\n" % header for header in {"Content-Length": len(body), **headers}.items())
        self.wfile.write(("HTTP/1.0 %d x\r\n%s\r\n" % (status, lines)).encode() + body)


class Route(Handler):
    def destination(self):
        """Events and probes differ in the path's last segment."""
        return self.path[1:].rpartition("/")[0]

    def do_POST(self):
        assert "Content-Length" in self.headers, "a POST without an event: %s" % self.headers.items()
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, headers = self.server.site.serve(self.destination(), body["id"], self.headers["Hookonce-Key"])
        if status is not None:
            self.respond(status, headers)

    def do_GET(self):
        self.respond(self.server.site.serve_probe(self.destination(), self.headers))


class Api(Handler):
    """Stripe's list of events, newest first. The API key ends with the tenant's name."""

    def do_GET(self):
        tenant = self.headers["Authorization"].rpartition("_")[2]
        events = [event for event in self.server.site.events.values() if event.tenant == tenant and self.path.startswith("/v1/events")]
        self.respond(200, body=json.dumps({"object": "list", "has_more": False, "data": [json.loads(body_of(e)) for e in reversed(events)]}).encode())


class Server(http.server.HTTPServer):
    request_queue_size = 256

    def __init__(self, site, handler):
        super().__init__(("127.0.0.1", hook.free_port()), handler)
        self.site, self.refuses, self.url = site, False, "http://127.0.0.1:%d" % self.server_port

    def refuse(self, refuses):
        """The socket stays bound, and without SO_REUSEADDR, so that no other test can take its port."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, not refuses)
        if not refuses:
            self.server_activate()
        elif not self.refuses:
            self.socket.shutdown(socket.SHUT_RD)
        self.refuses = refuses

    def handle_error(self, request, client_address):
        """Passes on all but the lost connections of a killed dispatcher."""
        try:
            raise
        except ConnectionError:
            pass


class Site:
    """A subclass has .events by their ids, serve(destination, event id, key), which returns a status and headers, and
    serve_probe(destination, headers), which returns a status. They are called only while the test waits for a program.

    Commands and dispatchers read the configuration "conf", which the operator edits. "responder" is the same without edits,
    "spooling" has a spool and no database, "spool" has both, "unrouted" lacks one forward, and "outdated" has other orders."""

    def __init__(self, clock, tenants, forwards, unrouted, has_handler, takes_turns, has_default, has_own_order, max_attempts):
        """tenants: their names, or only "". forwards: further keys for each of FORWARDS. takes_turns: every sink has concurrency = 1.
        It then also has the key max_attempts, because its schedule depends on that limit, and a worker has no option for it.
        has_default: the forwards have no such line. has_own_order: the provider is Alertmanager instead of Stripe."""
        self.clock, self.began, self.log, self.faults = clock, clock.advance_to_monday(), [], []
        self.db, self.dump, self.responder, self.processes = hook.Database(), None, None, []
        self.dir = pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))  # a spool must not be on a tmpfs
        self.tenants, self.forward_keys, self.takes_turns, self.max_attempts = tenants, forwards, takes_turns, max_attempts
        self.has_default, self.has_own_order = has_default, has_own_order
        self.filters = dict.fromkeys(MESSAGE_SINKS if has_handler else (), MESSAGE_TYPES)  # None: the sink is removed
        self.servers = {sink: Server(self, Route) for sink in (*forwards, *self.filters)}
        self.api = Server(self, Api)
        if has_handler:
            self.db.sql(HANDLER)
        for tenant in tenants:
            self.write((tenant or "billing") + ".secret", hook.SECRET + tenant)
            self.write((tenant or "billing") + ".key", "rk_live_" + tenant)
        self.configure("responder", self.db.url)
        self.configure("spooling", "host=%s dbname=none" % hook.NOWHERE, spools=True)
        self.configure("unrouted", self.db.url, without=unrouted)
        self.configure("outdated", self.db.url, orders=None if has_own_order else OUTDATED_FORWARDS)
        self.save_configuration()

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        self.disconnect()
        for server in (self.api, *self.servers.values()):
            server.server_close()
        for db in filter(None, (self.db, self.dump)):
            db.close()
        shutil.rmtree(self.dir, True)

    def write(self, name, text):
        (self.dir / "new").touch(0o600)
        (self.dir / "new").write_text(text)
        (self.dir / "new").rename(self.dir / name)

    def configure(self, name, database, spools=False, without=None, orders=None):
        orders = orders or (FORWARDS_WITH_OWN_ORDER if self.has_own_order else FORWARDS)
        tenant = "{tenant}" if any(self.tenants) else ""
        files = "file:%s/%s" % (self.dir, tenant or "billing")
        forwards = [sink for sink in FORWARDS if sink != without]
        limit = "concurrency = 1\nmax_attempts = %d" % self.max_attempts if self.takes_turns else ""
        lines = ["# saved at %f" % self.clock.now(), "database = " + database, "spool = %s/files" % self.dir if spools else "",
                 "[endpoint billing]", "path = " + self.path(tenant), "secret = %s.secret" % files,
                 *(line.format(api=self.api.url, files=files) for line in (ALERTMANAGER if self.has_own_order else STRIPE)),
                 *("forward = " + sink for sink in forwards)]
        for sink in forwards:
            lines += ["[sink %s]" % sink, "url = %s/%s%s/events" % (self.servers[sink].url, sink, tenant and "/" + tenant), "timeout = 3m",
                      limit.removeprefix("concurrency = 1\n" * self.has_default) or "concurrency = 16", orders[sink], *self.forward_keys[sink]]
        for sink, types in self.filters.items():
            if types:
                lines += ["[sink %s]" % sink, "type = http", "url = %s/%s/events" % (self.servers[sink].url, sink), "timeout = 3m",
                          limit, "secret = " + "c2VjcmV0" * 5, "idempotency_window = off", "event_type = " + ", ".join(types)]
        self.write(name, "\n".join(lines) + "\n")

    def save_configuration(self):
        self.configure("conf", self.db.url)
        self.configure("spool", self.db.url, spools=True)

    @staticmethod
    def path(tenant):
        return hook.PATH + (tenant and "/" + tenant)

    def environment(self, conf):
        return hook.environment(HOOKONCE_CONF=str(self.dir / conf), TMPDIR=str(self.dir), **self.clock.env)

    def note(self, text):
        minutes, seconds = divmod(int(self.clock.now() - self.began), 60)
        self.log.append("%02d:%02d:%02d  %s" % (*divmod(minutes, 60), seconds, text.rstrip().replace("\n", "\n" + 14 * " ")))

    def timestamp(self, at=None):
        return time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(at or self.clock.now()))

    def deliver(self, event, outcomes, conf="responder"):
        body = body_of(event)
        variables = hook.signed(body, hook.SECRET + event.tenant, int(self.clock.now()), path=self.path(event.tenant))
        if self.has_own_order:
            variables["HTTP_AUTHORIZATION"] = "Bearer " + hook.SECRET + event.tenant
        if conf == "responder":
            self.responder = self.responder or hook.Responder(self.environment(conf))
            response = self.responder.request(variables, body)
        else:
            response = hook.cgi(self.environment(conf), variables, body)
        self.note("  %r is delivered: %s" % (event, response.word))
        if response.status != 200 or response.word not in outcomes:
            self.faults.append("%r should be %s: %r" % (event, " or ".join(outcomes), response))

    # Commands

    def start(self, *args, conf="conf", processes=1):
        self.note("  $ hookonce %s%s" % (" ".join(args), " (%d at once)" % processes * (processes > 1)))
        with open(self.dir / "output", "w") as output:
            self.processes = [subprocess.Popen([hook.OPERATOR, *args], env=self.environment(conf), stdin=subprocess.DEVNULL, stdout=output, stderr=output)
                              for _ in range(processes)]

    def printed(self):
        return (self.dir / "output").read_text()

    def listeners(self):
        return [server for server in (self.api, *self.servers.values()) if not server.refuses]

    def serve_until_exit(self, expected=(0,)):
        """Returns the exit statuses, once the processes have ended and the database has seen that."""
        running = [os.pidfd_open(process.pid) for process in self.processes]
        while ready := select.select([*self.listeners(), *running], [], [], hook.PATIENCE if running else 0)[0]:
            if ready[0] in running:
                running.remove(ready[0])
                os.close(ready[0])
            else:
                ready[0].handle_request()
        assert not running, "the command hangs"
        codes = [process.wait() for process in self.processes]
        if any(code not in expected for code in codes):
            self.faults.append("hookonce %s exits with %s: %s" % (self.processes[0].args[1], codes, self.printed().splitlines()[-3:]))
        if -9 in codes:
            hook.wait_for(lambda: not self.db.count("pg_stat_activity", "datname = current_database() AND state = 'active' AND pid <> pg_backend_pid()"))
        return codes

    def serve_until(self, test, what):
        def served():
            while ready := select.select(self.listeners(), [], [], 0)[0]:
                ready[0].handle_request()
            assert self.processes[0].poll() is None, "the daemon has ended: %s" % self.printed().splitlines()[-3:]
            return test()
        hook.wait_for(served, what=what)

    def run(self, *args, expected=(0,)):
        self.start(*args)
        self.serve_until_exit(expected)
        self.note("    " + self.printed())

    # Backups

    def disconnect(self):
        if self.responder:
            self.responder.stop()
        self.responder = None
        self.db.session.close()

    def dump_database(self):
        self.disconnect()
        if self.dump:
            self.dump.close()
        self.dump = hook.Database(options=self.copy_of(self.db))

    def restore_database(self):
        self.disconnect()
        self.db.close()
        hook.server_session(hook.CONNINFO).run("CREATE DATABASE %s %s" % (self.db.name, self.copy_of(self.dump)))

    @staticmethod
    def copy_of(db):
        return hook.with_tables(hook.CONNINFO).replace(hook.TEMPLATE, db.name)
