"""Runs the unmodified applications of src/doc/examples."""
import os
import shlex
import signal
import socket
import subprocess
import sys

import guides
import hook
import npm

EXAMPLES = guides.DIRECTORY / "examples"
TABLE = (EXAMPLES / "orders.sql").read_text()
GUIDE_URL = "http://127.0.0.1:3000/stripe"


def php(port):
    return ["php", "-S", "127.0.0.1:%d" % port, EXAMPLES / "orders.php"]


def django(port):
    return [sys.executable, EXAMPLES / "orders.py", "runserver", "--noreload", str(port)]


def node(port):
    return [*npm.command(EXAMPLES / "orders.mjs", "pg@8.23.1"), str(port)]


def checkout(name):
    return hook.event("evt_" + name, "checkout.session.completed", {"id": name, "amount_total": 1200})


def configuration(url):
    """The guide's lines, to follow an endpoint."""
    return "forward = %s\n%s" % (url, guides.blocks("exactly-once", "Use hookonce_once in a shared database")[-1])


def orders(db):
    return sorted(name for (name,) in db.sql("SELECT session_id FROM orders"))


class Application:
    def __init__(self, command, conninfo):
        self.port = hook.free_port()
        self.url = "http://127.0.0.1:%d/stripe" % self.port
        self.command = command(self.port)
        database = dict(pair.split("=", 1) for pair in shlex.split(conninfo))
        self.env = hook.environment(STRIPE_WEBHOOK_SECRET=hook.SECRET, PHP_CLI_SERVER_WORKERS="4", PGHOST=database["host"],
                                    PGPORT=database.get("port", "5432"), PGUSER=database.get("user", "postgres"), PGDATABASE=database["dbname"])
        self.start()

    def start(self):
        hook.wait_for(lambda: hook.port_is_free(self.port), what="the application's port")
        self.process = subprocess.Popen(self.command, env=self.env, stdin=subprocess.DEVNULL, start_new_session=True)
        hook.wait_for(self.listens, what="the application")

    def listens(self):
        assert self.process.poll() is None, "the application exited; make slow-deps installs its packages"
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def kill(self):
        if self.process.returncode is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def post(self, body, signature, event_id=None):
        """Returns the status code, or None if there is no response."""
        headers = {"Stripe-Signature": signature, "Hookonce-Event-Id": event_id}
        try:
            return hook.http(self.port, body, path="/stripe", headers={name: value for name, value in headers.items() if value}).status
        except OSError:
            return None
