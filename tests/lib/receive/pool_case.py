"""Base class for tests of responders that serve several sites."""
import itertools
import os
import shutil
import subprocess
import tempfile

import hook


class Case(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp(dir="/var/tmp")  # a spool needs a disk
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.env = hook.environment(TMPDIR=self.dir)
        self.serial = itertools.count()

    def database(self):
        db = hook.Database()
        self.addCleanup(db.close)
        return db

    def site(self, name, database, keys="", endpoint=""):
        path = "%s/%s.conf" % (self.dir, name)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
            f.write("database = %s\n%s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n%s\n" % (
                database, keys, hook.PATH, hook.SECRET, endpoint))
        return path

    def schema_site(self, name):
        path = self.site(name, self.db.url, "schema = " + name)
        subprocess.run([hook.OPERATOR, "migrate", "--second", "--config", path], check=True, stdout=subprocess.DEVNULL)
        return path

    def payment(self, conf, name=None):
        name = name or str(next(self.serial))
        body = hook.paid("evt_" + name, "in_" + name)
        return hook.signed(body, HOOKONCE_CONF=conf), body

    def pay(self, pool, conf, name=None):
        return pool.request(*self.payment(conf, name))

    def start_payment(self, pool, conf, name=None):
        """Returns the connection, for hook.fcgi_answer."""
        variables, body = self.payment(conf, name)
        s = pool.connect()
        self.addCleanup(s.close)
        s.sendall(hook.fcgi_begin() + hook.fcgi_params(variables) + hook.fcgi_stdin(body))
        return s

    def sessions(self, where="true"):
        return self.db.count("pg_stat_activity", "application_name = 'hookonce' AND " + where)
