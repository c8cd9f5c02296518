"""A site whose responder, commands and database all run on a simulated clock."""
import contextlib
import os
import pathlib
import select
import shutil
import subprocess
import tempfile
import unittest

import hook
import simulated_time

OWNER = "hooks_owner"
SEPARATE_ROLES = {name: "hooks_" + name for name in ("responder", "role", "purge", "monitor", "app")}  # by variable of roles.sql


def url_of(database, user):
    return hook.url_of(database).replace("user=postgres", "user=" + user)


def run_roles_sql(database):
    subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "schema=hooks", *("-v%s=%s" % pair for pair in SEPARATE_ROLES.items()),
                    "-d", url_of(database, OWNER), "-f", hook.ROOT + "/db/roles.sql"], capture_output=True, check=False)


def create_templates():
    """The databases "owner" and "separate". Their tables are in the schema hooks, and belong to a role that is no superuser."""
    server = hook.server_session(hook.CONNINFO)
    server.run("".join("CREATE ROLE %s LOGIN;" % role for role in (OWNER, *SEPARATE_ROLES.values())))
    server.run("CREATE DATABASE owner OWNER " + OWNER)
    subprocess.run([hook.OPERATOR, "migrate", "--database", "postgresql:///owner?schema=hooks&user=%s&host=%s/sock" % (OWNER, hook.SERVER)],
                   env=hook.environment(), check=True, stdout=subprocess.DEVNULL)
    server.run("CREATE DATABASE separate OWNER %s TEMPLATE owner" % OWNER)
    run_roles_sql("separate")


class Case(unittest.TestCase):
    """Restarts the file's cluster on self.clock. A file has one such class."""

    @classmethod
    def setUpClass(cls):
        cls.clock = simulated_time.cluster_clock()
        create_templates()


class Site:
    """roles is "owner", if one role does everything, or "separate". server is "fastcgi" or "cgi". .log tells what has happened."""
    global_keys = {"database": "env:DATABASE", "schema": "hooks"}

    def __init__(self, clock, roles, server="fastcgi"):
        self.clock, self.roles, self.server, self.log, self.responder = clock, roles, server, [], None
        self.began = clock.advance_to_monday()
        self.users = {"owner": OWNER, **{job: user if roles == "separate" else OWNER for job, user in SEPARATE_ROLES.items()}}
        self.db = hook.Database(options="OWNER %s TEMPLATE %s" % (OWNER, roles))
        self.dir = pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))  # a spool must not be on a tmpfs
        self.database_runs, self.cleanups = True, contextlib.ExitStack()

    def close(self):
        if self.responder:
            self.responder.stop()
        self.start_database()
        self.cleanups.close()
        self.db.sql("ALTER ROLE %s LOGIN" % self.users["responder"])  # roles outlive the site
        self.db.close()
        shutil.rmtree(self.dir)

    def note(self, text):
        days, minutes = divmod(int(self.clock.now() - self.began) // 60, 24 * 60)
        self.log.append("day %d %02d:%02d  %s" % (days + 1, *divmod(minutes, 60), text.strip().replace("\n", "\n" + 17 * " ")))

    def sql(self, text):
        """Runs as the owner. {responder}, {role} and so on stand for the roles that have those jobs."""
        return self.db.sql("SET LOCAL ROLE %s; SET LOCAL search_path = hooks, public; %s" % (OWNER, text.format(**self.users)))

    def environment(self, job):
        return hook.environment(HOOKONCE_CONF=str(self.dir / "conf"), DATABASE=url_of(self.db.name, self.users[job]),
                                TMPDIR=str(self.dir), **self.clock.env)

    def write_configuration(self, text):
        (self.dir / "conf").touch(0o600)
        (self.dir / "conf").write_text("".join("%s = %s\n" % pair for pair in self.global_keys.items()) + text)
        if not self.responder:
            self.restart_responder()
        self.wait(2)  # the responder looks for changes once a second

    def restart_responder(self):
        if self.responder:
            self.responder.stop()
        if self.server == "fastcgi":
            self.responder = hook.Responder(self.environment("responder"))

    def run(self, *args, job="role"):
        """Any failure that the manual describes is allowed, except a usage error."""
        run = subprocess.run([hook.OPERATOR, *args], env=self.environment(job), capture_output=True, text=True, timeout=hook.PATIENCE)
        output = "" if "--json" in args else (run.stdout + run.stderr)[:700]
        self.note("%s$ hookonce %s: exit %d\n%s" % (job, " ".join(args), run.returncode, output))
        if run.returncode not in (0, 1, 3, 4) and (args[0], run.returncode) not in (("status", 2), ("causes", 2), ("doctor", 2)):
            raise AssertionError(run)
        return run

    def await_response(self, source):
        while not select.select([source], [], [], 0.01)[0]:
            if self.lacks_database():
                self.clock.advance(1)  # the responder waits some seconds for the database

    def lacks_database(self):
        return not self.database_runs

    def post_fastcgi(self, variables, body):
        with self.responder.connect() as connection:
            connection.sendall(hook.fcgi_begin() + hook.fcgi_params(variables) + hook.fcgi_stdin(body))
            self.await_response(connection)
            return hook.fcgi_answer(connection)

    def post_cgi(self, variables, body):
        with tempfile.TemporaryFile() as stdin:
            stdin.write(body)
            stdin.seek(0)
            with subprocess.Popen([hook.FCGI], env={**self.environment("responder"), **variables}, stdin=stdin,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
                self.await_response(process.stdout)
                return hook.Answer(process.stdout.read(), "")

    def post(self, variables, body=b""):
        response = self.post_fastcgi(variables, body) if self.server == "fastcgi" else self.post_cgi(variables, body)
        if body:
            self.note("delivery %s: %s %s" % (body[:48].decode(), response.status, response.body.decode()))
        return response

    def pass_on(self, request):
        """Plays the web server, as the answer of a receiver.Receiver."""
        response = self.post(hook.variables(request.body, request.command, request.path, dict(request.headers)), request.body)
        return response.status, {k: v for k, v in response.headers.items() if k not in ("status", "content-length")}, response.body

    def wake_responder(self):
        """Its timers do not see a jump of the clock. After a request it does what is due, and only then takes the next."""
        for _ in range(2 if self.responder else 0):
            self.post(hook.variables(method="GET", path="/"))

    def wait(self, seconds):
        self.wake_responder()
        for file in self.dir.glob("spool/*/*"):  # the kernel dates files by the real clock
            if file.stat().st_mtime < self.began:
                os.utime(file, (self.clock.now(),) * 2)
        self.clock.advance(seconds)
        self.wake_responder()

    def stop_database(self):
        hook.cluster("stop")
        self.database_runs = False

    def start_database(self):
        if not self.database_runs:
            hook.cluster("start", env={**os.environ, **self.clock.env})
            self.database_runs = True
