"""Private databases for an application, apart from the cluster that holds the inbox.

Every class has the same interface:

    driver              "mysql", "sqlite" or "pgsql", as PDO and Laravel name them
    host, port, user    the server, on loopback and without a password; None for SQLite
    name                the database's name, or the path of SQLite's file
    url                 all of these as one URL
    sql(text)           runs statements and returns their rows, each a tuple of texts; NULL is ''
    command(text)       a shell command that prints the single value of a query
    reset()             leaves the database empty, so that several tests can share a server
    kill(), start()     kill -9 and the restart with crash recovery; SQLite has no server, so they do nothing
    close()             ends the server and deletes its files

The servers write each commit to the operating system but do not sync it: tests kill processes, never the machine.
"""
import atexit
import contextlib
import os
import shlex
import shutil
import sqlite3
import subprocess
import sys
import tempfile

import conda
import hook
import postgres


def as_text(rows):
    return [tuple("" if value is None else value.decode() if isinstance(value, bytes) else str(value) for value in row) for row in rows]


class Database:
    host = port = user = None

    def __init__(self):
        # Below the test run's directory, which is removed however pytest ends.
        self.directory = tempfile.mkdtemp(prefix=self.driver, dir=os.environ.get("TEST_RUN_DIRECTORY"))
        os.chmod(self.directory, 0o755)

    def kill(self):
        pass

    def start(self):
        pass

    def close(self):
        self.kill()
        shutil.rmtree(self.directory, True)


class SQLite(Database):
    driver = "sqlite"

    def __init__(self):
        super().__init__()
        self.name = self.directory + "/app.sqlite"
        self.url = "sqlite://" + self.name
        self.reset()

    def reset(self):
        for name in os.listdir(self.directory):
            os.unlink(os.path.join(self.directory, name))
        open(self.name, "w").close()

    def sql(self, text):
        rows, statement = [], ""
        with contextlib.closing(sqlite3.connect(self.name, timeout=hook.PATIENCE, isolation_level=None)) as connection:
            for piece in text.split(";"):
                statement += piece + ";"
                if sqlite3.complete_statement(statement):
                    rows += connection.execute(statement).fetchall()
                    statement = ""
        return as_text(rows)

    def command(self, text):
        script = "import sqlite3, sys; print(*sqlite3.connect(sys.argv[1], %d).execute(sys.argv[2]).fetchone())" % hook.PATIENCE
        return shlex.join([sys.executable, "-ISc", script, self.name, text])


class MariaDB(Database):
    driver, host, user, name = "mysql", "127.0.0.1", "root", "app"
    OPTIONS = ("--innodb-log-file-size=8M", "--innodb-buffer-pool-size=16M", "--innodb-flush-log-at-trx-commit=2",
               "--innodb-flush-method=fsync", "--skip-name-resolve", "--lock-wait-timeout=%d" % hook.PATIENCE,
               "--innodb-lock-wait-timeout=%d" % (hook.PATIENCE * 2))

    def __init__(self):
        super().__init__()
        self.port = hook.free_port()
        self.url = "mysql://root@127.0.0.1:%d/app" % self.port
        self.options = ["--no-defaults", "--datadir=%s/data" % self.directory, "--tmpdir=" + self.directory, *self.OPTIONS]
        self.options += ["--user=root"] if os.getuid() == 0 else []
        run = subprocess.run(self.installer(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert run.returncode == 0, run.stdout
        self.start()
        self.reset()

    def installer(self):
        return ["mariadb-install-db", *self.options, "--skip-test-db", "--auth-root-authentication-method=normal"]

    def program(self):
        return shutil.which("mariadbd", path=os.environ["PATH"] + ":/usr/sbin")

    def start(self):
        self.process = subprocess.Popen([self.program(), *self.options, "--bind-address=127.0.0.1", "--port=%d" % self.port, "--socket=mysql.sock",
                                         "--character-set-server=utf8mb4", "--log-error=%s/log" % self.directory],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        atexit.register(self.process.kill)
        hook.wait_for(self.is_ready, 60, "MariaDB")

    def is_ready(self):
        import pymysql
        if self.process.poll() is not None:
            with open(self.directory + "/log") as log:
                raise AssertionError("MariaDB exited:\n" + log.read())
        with contextlib.suppress(pymysql.OperationalError), self.connect(None):
            return True

    def connect(self, database):
        import pymysql  # here, because the quick tests import this module without it
        return pymysql.connect(host=self.host, port=self.port, user=self.user, database=database, autocommit=True,
                               client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS)

    def sql(self, text, database="app"):
        with self.connect(database) as connection, connection.cursor() as cursor:
            cursor.execute(text)
            rows = list(cursor.fetchall())
            while cursor.nextset():
                rows += cursor.fetchall()
        return as_text(rows)

    def command(self, text):
        return shlex.join(["mariadb", "--no-defaults", "--socket=%s/data/mysql.sock" % self.directory, "--user=root", "-Nse", text, "app"])

    def reset(self):
        self.sql("DROP DATABASE IF EXISTS app; CREATE DATABASE app", None)

    def kill(self):
        self.process.kill()
        self.process.wait()


class MySQL(MariaDB):
    """From conda-forge. By default it has a binary log of rows."""
    OPTIONS = *MariaDB.OPTIONS, "--innodb-doublewrite=OFF", "--sync-binlog=0", "--mysqlx=OFF", "--log-bin-trust-function-creators"

    def installer(self):
        """The installer's root is known only as root@localhost, which needs name resolution."""
        with open(self.directory + "/init.sql", "w") as script:
            script.write("CREATE USER root@'127.0.0.1';\nGRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n")
        return [self.program(), *self.options, "--initialize-insecure", "--init-file=" + script.name]

    def program(self):
        return conda.program("mysqld")


class PostgreSQL(Database):
    driver, host, user, name = "pgsql", "127.0.0.1", "postgres", "app"

    def __init__(self):
        # Beside the inbox's cluster, where the test run removes every cluster that is left.
        self.directory = tempfile.mkdtemp(prefix="app", dir=os.path.dirname(hook.SERVER) or None)
        os.chmod(self.directory, 0o755)
        self.port = hook.free_port()
        self.url = "postgresql://postgres@127.0.0.1:%d/app" % self.port
        self.start()
        self.reset()

    def start(self):
        base = os.path.join(os.environ.get("TEST_RUN_DIRECTORY", hook.NOWHERE), "base")  # copying it is faster than initdb
        hook.cluster("start", self.directory, "listen_addresses = '127.0.0.1'", "port = %d" % self.port, "fsync = off",
                     "lock_timeout = %d" % (hook.PATIENCE * 2000),
                     env={**os.environ, "EMPTY_CLUSTER": base if os.path.exists(base) else ""})

    def sql(self, text, database="app"):
        return postgres.Connection("host=127.0.0.1 port=%d user=postgres dbname=%s" % (self.port, database)).run(text)

    def command(self, text):
        return shlex.join(["psql", "-XAtc", text, self.url])

    def reset(self):
        self.sql("DROP DATABASE IF EXISTS app WITH (FORCE)", "postgres")
        self.sql("CREATE DATABASE app", "postgres")

    def kill(self):
        hook.cluster("kill", self.directory)

    def restart(self):
        hook.cluster("restart", self.directory)


ALL = (MariaDB, SQLite, PostgreSQL)
