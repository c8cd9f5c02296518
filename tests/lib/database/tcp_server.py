"""A private PostgreSQL that also listens on TCP, and whose sites belong to a role that is no superuser."""
import itertools
import os
import shutil
import subprocess
import tempfile

import hook
import postgres

ROLE = "Site"  # a name that needs quotes


class Server:
    """wrap: a program that starts it, for example in another network namespace. Its Unix socket is reachable anyway."""

    def __init__(self, wrap=()):
        self.dir, self.port, self.serial = tempfile.mkdtemp(dir=os.path.dirname(hook.SERVER)), hook.free_port(), itertools.count(1)
        os.chmod(self.dir, 0o755)
        # Beside the data of the tests' main cluster, which is in memory if there is room.
        self.data = os.path.join(os.path.dirname(os.path.realpath(hook.SERVER + "/data")), os.path.basename(self.dir))
        subprocess.run([*wrap, hook.TESTS + "/tools/cluster.sh", "start", self.dir, "--no-sync", "autovacuum = off",
                        "listen_addresses = '127.0.0.1'", "port = %d" % self.port],
                       env={**os.environ, "CLUSTER_DATA": self.data}, check=True, stdout=subprocess.DEVNULL)
        self.socket, self.tcp = self.dir + "/sock", "127.0.0.1"
        self.admin = self.superuser("postgres")
        self.admin.run('CREATE ROLE "%s" LOGIN' % ROLE)
        self.admin.run('CREATE DATABASE migrated OWNER "%s"' % ROLE)
        subprocess.run([hook.OPERATOR, "migrate", "--database", self.url("migrated")], check=True, stdout=subprocess.DEVNULL)

    def url(self, database, host=None, user=ROLE):
        return "host=%s port=%d user=%s dbname=%s" % (host or self.socket, self.port, user, database)

    def superuser(self, database):
        """A session that can write, whatever the database is set to."""
        return postgres.Session(self.url(database, user="postgres") + " options='-c default_transaction_read_only=off'")

    def create(self, template="migrated"):
        """Returns the name of a new database."""
        name = "site_%d" % next(self.serial)
        self.admin.run('CREATE DATABASE %s OWNER "%s" TEMPLATE %s' % (name, ROLE, template))
        return name

    def close(self):
        self.admin.close()
        hook.cluster("remove", self.dir)
        shutil.rmtree(self.data)
