"""The real programs, on a simulated clock, for the queue's model test: one endpoint that forwards to the sinks of POLICIES."""
import http.server
import os
import pathlib
import select
import shutil
import subprocess
import tempfile

import hook

POLICIES = {"unordered": "", "order": "order = body:data.object.id", "latest": "order = body:data.object.id\nlatest = on"}  # by the sink's name


class Handler(http.server.BaseHTTPRequestHandler):
    """Takes one request on each connection."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        status, headers = self.server.site.serve(self.path[1:], self.headers["Hookonce-Event-Id"], self.headers["Hookonce-Key"])
        if status is not None:
            self.wfile.write(("HTTP/1.0 %d x\r\nContent-Length: 0\r\n%s\r\n" % (status, "".join("%s: %s\r\n" % h for h in headers.items()))).encode())


class Server(http.server.HTTPServer):
    request_queue_size = 256

    def handle_error(self, request, client_address):
        """Passes on all but the lost connections of a killed dispatcher."""
        try:
            raise
        except ConnectionError:
            pass


class Site:
    """A subclass has serve(sink, event id, key), which returns a status and headers. It is called only during dispatch().
    Besides "conf" there are three configurations: "spooling" has a spool and no database, "spool" has both, and
    "unrouted" does not forward to the sink `unrouted`."""

    def __init__(self, clock, unrouted):
        self.clock, self.began, self.log, self.faults = clock, clock.advance_to_monday(), [], []
        self.db, self.dump, self.responder, self.dispatchers = hook.Database(), None, None, []
        self.dir = pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))  # a spool must not be on a tmpfs
        self.server = Server(("127.0.0.1", 0), Handler)
        self.server.site = self
        spool = "spool = %s/files" % self.dir
        self.configure("conf", self.db.url, "", POLICIES)
        self.configure("spooling", "host=%s dbname=none" % hook.NOWHERE, spool, POLICIES)
        self.configure("spool", self.db.url, spool, POLICIES)
        self.configure("unrouted", self.db.url, "", [name for name in POLICIES if name != unrouted])

    def close(self):
        for process in self.dispatchers:
            process.kill()
            process.wait()
        self.disconnect()
        self.server.server_close()
        for db in filter(None, (self.db, self.dump)):
            db.close()
        shutil.rmtree(self.dir, True)

    def configure(self, name, database, keys, sinks):
        text = "database = %s\n%s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n" % (database, keys, hook.PATH, hook.SECRET)
        text += "".join("forward = %s\n" % sink for sink in sinks)
        text += "".join("[sink %s]\nurl = http://127.0.0.1:%d/%s\nonce = on\ntimeout = 3m\n%s\n" % (sink, self.server.server_port, sink, POLICIES[sink]) for sink in sinks)
        (self.dir / name).touch(0o600)
        (self.dir / name).write_text(text)

    def environment(self, conf="conf"):
        return hook.environment(HOOKONCE_CONF=str(self.dir / conf), TMPDIR=str(self.dir), **self.clock.env)

    def note(self, text):
        minutes, seconds = divmod(int(self.clock.now() - self.began), 60)
        self.log.append("%02d:%02d:%02d  %s" % (*divmod(minutes, 60), seconds, text.rstrip().replace("\n", "\n" + 14 * " ")))

    def deliver(self, event, outcome, conf="conf"):
        body = hook.event(repr(event), "customer.subscription.updated", {"id": event.aggregate})
        variables = hook.signed(body, t=int(self.clock.now()))
        if conf == "conf":
            self.responder = self.responder or hook.Responder(self.environment())
            response = self.responder.request(variables, body)
        else:
            response = hook.cgi(self.environment(conf), variables, body)
        self.note("  %r is delivered: %s" % (event, response.word))
        if (response.status, response.word) != (200, outcome):
            self.faults.append("%r should be %s: %r" % (event, outcome, response))

    def run(self, *args):
        run = subprocess.run([hook.OPERATOR, *args], env=self.environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True, timeout=hook.PATIENCE)
        self.note("  $ hookonce %s\n%s" % (" ".join(args), run.stdout))
        if run.returncode != 0:
            self.faults.append("hookonce %s exits with %d" % (" ".join(args), run.returncode))

    def dispatch(self, *options, processes=1, command="dispatch", conf="conf"):
        """Serves the requests of so many drains, until they have ended and the database has seen that."""
        self.note("  $ hookonce %s --drain %s%s" % (command, " ".join(options), " (twice at once)" * (processes > 1)))
        with tempfile.TemporaryFile("w+") as output:
            self.dispatchers = [subprocess.Popen([hook.OPERATOR, command, "--drain", "--max-time", "20s", *options], env=self.environment(conf),
                                                 stdout=output, stderr=output) for _ in range(processes)]
            self.serve_until_exit()
            codes = [process.wait() for process in self.dispatchers]
            if any(code not in (0, -9) for code in codes):
                output.seek(0)
                self.faults.append("the dispatchers exit with %s: %s" % (codes, output.readlines()[-3:]))
        if -9 in codes:
            hook.wait_for(lambda: not self.db.count("pg_stat_activity", "datname = current_database() AND state = 'active' AND pid <> pg_backend_pid()"))

    def serve_until_exit(self):
        running = [os.pidfd_open(process.pid) for process in self.dispatchers]
        while ready := select.select([self.server, *running], [], [], hook.PATIENCE if running else 0)[0]:
            if self.server in ready:
                self.server.handle_request()
            else:
                running.remove(ready[0])
                os.close(ready[0])
        assert not running, "a drain hangs"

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
