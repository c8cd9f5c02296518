"""Base class for tests of a configuration directory."""
import os
import shutil
import socket
import subprocess
import tempfile

import hook

ENDPOINT = "[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nmode = async\n" % (hook.PATH, hook.SECRET)


def write(path, text, mode=0o600, owner=-1, group=-1):
    """Replaces the file in one step."""
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT, mode), "w") as f:
        f.write(text)
        os.fchmod(f.fileno(), mode)
        os.fchown(f.fileno(), owner, group)
    os.rename(path + ".new", path)


def read(path):
    with open(path) as f:
        return f.read()


class Directory(hook.Case):
    def setUp(self):
        super().setUp()
        self.top = tempfile.mkdtemp(prefix="hooksites", dir="/var/tmp")  # a spool may not be on a tmpfs
        self.addCleanup(shutil.rmtree, self.top, True)
        os.chmod(self.top, 0o755)
        self.sites, self.log_path = self.top + "/sites", self.top + "/log"
        os.mkdir(self.sites, 0o755)

    def database(self):
        db = hook.Database()
        self.addCleanup(db.close)
        return db

    def site(self, name, url=None, top="", more="", **file):
        path = "%s/%s.conf" % (self.sites, name)
        write(path, "database = %s\n%s\n%s%s\n" % (url or self.db.url, top, ENDPOINT, more), **file)
        return path

    def hung_url(self):
        """A server that accepts connections and never responds."""
        server = socket.create_server(("127.0.0.1", 0), backlog=512)
        self.addCleanup(server.close)
        return "host=127.0.0.1 port=%d user=postgres dbname=none" % server.getsockname()[1]

    def run_(self, *args, code=0, env=None, program=hook.OPERATOR, **more):
        run = subprocess.run([program, *args, "--config", self.sites], env=hook.environment(**env or {}),
                             capture_output=True, text=True, timeout=hook.PATIENCE, **more)
        self.assertEqual(run.returncode, code, run)
        return run

    def table(self, *args, **more):
        """The rest of each row by its first word."""
        return {row.split()[0]: " ".join(row.split()[1:]) for row in self.run_(*args, **more).stdout.splitlines()[1:]}

    def start(self, *args, config=None, **env):
        with open(self.log_path, "a") as log:
            process = subprocess.Popen([hook.OPERATOR, *args], env=hook.environment(HOOKONCE_CONF=config or self.sites, **env), stderr=log)
        self.addCleanup(process.wait, hook.PATIENCE)
        self.addCleanup(process.terminate)
        return process

    @property
    def log(self):
        return read(self.log_path)

    def wait(self, test):
        return hook.wait_for(test, 60)
