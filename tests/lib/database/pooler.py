"""PgBouncer in transaction mode, on a Unix socket of its own; PGBOUNCER names another program than Debian's."""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile

import hook

PROGRAM = os.environ.get("PGBOUNCER", "/usr/sbin/pgbouncer")


def prepares():
    """Whether this PgBouncer can prepare statements for its clients, as those from 1.21 on."""
    said = subprocess.run([PROGRAM, "--version"], capture_output=True, text=True).stdout
    return tuple(map(int, said.split()[1].split(".")[:2])) >= (1, 21)


class Pooler:
    """Before the PostgreSQL whose socket is in the folder `server`; more: further settings.
    user: the role as which it logs in there. wrap: a program that starts it."""

    def __init__(self, server, pool=1, more="", name="*", user="postgres", wrap=()):
        self.dir = tempfile.mkdtemp(prefix="hookpool")
        os.chmod(self.dir, 0o777)
        self.name = name  # of the databases that it leads to
        self.user = user
        self.configure(server, pool, more)
        who = ["-u", "postgres"] if os.getuid() == 0 else []
        self.process = subprocess.Popen([*wrap, PROGRAM, "-q", *who, self.dir + "/ini"],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        hook.wait_for_socket(self.dir + "/.s.PGSQL.6999")

    def configure(self, server, pool=1, more=""):
        with open(self.dir + "/ini", "w") as f:
            f.write("[databases]\n%s = host=%s user=%s\n[pgbouncer]\nlisten_port = 6999\nlisten_addr =\nunix_socket_dir = %s\n"
                    "auth_type = any\nadmin_users = admin\npool_mode = transaction\ndefault_pool_size = %d\nserver_reset_query =\nlogfile = %s/log\n%s"
                    % (self.name, server, self.user, self.dir, pool, self.dir, more))

    def reload(self, server, pool=1, more=""):
        self.configure(server, pool, more)
        self.process.send_signal(signal.SIGHUP)

    def url(self, database):
        return "host=%s port=6999 dbname=%s" % (self.dir, database)

    def answers(self, database):
        """Not while it waits after a login that failed."""
        with contextlib.suppress(AssertionError):
            return hook.psql(self.url(database), "SELECT 1")

    def command(self, text):
        return hook.psql("host=%s port=6999 user=admin dbname=pgbouncer" % self.dir, text)

    def close(self):
        self.process.kill()  # SIGTERM waits for the clients, from 1.23 on
        self.process.wait()
        shutil.rmtree(self.dir, True)
