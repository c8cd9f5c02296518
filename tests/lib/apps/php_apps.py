"""Runs the files that make sdk builds for PDO, mysqli, Doctrine and Laravel under PHP's built-in server.

The applications behave as stack_apps.py describes. Their route, tests/data/stacks/php_route.php, has these further modes:

    die, exit 200    ends the script after the insert, without a status or with this one
    fatal 200        sets the status, and runs out of memory
    M, Status: 404   sets this header, and ends in mode M
    echo             prints more than PHP buffers
    swallow nested   rolls back a transaction of its own after an error, and still reports success
    sql A; B         first runs these statements, and ignores their errors
    then A           does the same after the insert
"""
import json
import os
import shutil
import subprocess
import tempfile
import unittest

import guides
import hook
import stack_signer
from app_databases import SQLite
from stack_apps import EXAMPLES, SOURCES, Application
from stack_signer import KEY

SHARE = os.environ.get("PHP_SHARE", "/usr/share")  # another directory may hold the packages of another Debian release
PHP = ["php", "-d", "memory_limit=128M", "-d", "display_errors=1", "-d", "log_errors=1", "-d", "error_log=errors",
       "-d", "error_reporting=E_ALL&~E_DEPRECATED", "-d", "include_path=.:%s/php" % SHARE]
PHP_WITHOUT_PDO = [*PHP, "-n", "-d", "extension=mysqlnd", "-d", "extension=mysqli"]


def guide(page, heading):
    """The first example below a heading."""
    return guides.blocks(page, heading)[0]


HABITS = "stream", "reconnect", "deprecation", "exit"


class Php(Application):
    lacks = {"parallel": "a PHP request has one thread", "pool read": "each PHP process has a connection of its own"}

    def install(self):
        self.env.update(APP_DIRECTORY=str(self.directory), PHP_CLI_SERVER_WORKERS="4")
        shutil.copy(SOURCES / "php_route.php", self.directory)
        shutil.copy(SOURCES / self.source, self.directory / "index.php")
        self.set_up()
        return [*PHP, "-q", "-S", "127.0.0.1:%d" % self.port, "index.php"]

    def copy(self, pattern, place):
        (self.directory / place).mkdir(parents=True, exist_ok=True)
        shutil.copy(*EXAMPLES.glob(pattern), self.directory / place)

    def run(self, *args):
        run = subprocess.run([*PHP, "index.php", *args], cwd=self.directory, env=self.env, capture_output=True, text=True, timeout=hook.PATIENCE)
        assert run.returncode == 0, run
        return run.stdout

    def errors(self):
        return (self.directory / "errors").read_text()


class Pdo(Php):
    source, files = "pdo_app.php", ("php/once.php", "php/OncePDO.php")
    habits = HABITS
    lacks = {**Php.lacks, "invalid": "PDO has no models", "close": "a PDO cannot be closed", "after commit": "PDO has no callbacks"}

    def set_up(self):
        db = self.database
        for name in self.files:
            self.copy(name, ".")
        db.sql((EXAMPLES / "php/webhook_marks.sql").read_text())
        place = "host=%s;port=%d;dbname=%s" % (db.host, db.port, db.name) if db.host else db.name
        self.env.update(APP_DSN="%s:%s" % (db.driver, place), APP_USER=db.user or "")


class SilentPdo(Pdo):
    """Errors are return values, as they were by default before PHP 8."""
    variables = {"SILENT": "1"}


class Mysqli(Php):
    """Its PHP has no PDO."""
    source, forbids_commits, habits = "mysqli_app.php", True, HABITS
    lacks = {**Php.lacks, "invalid": "mysqli has no models", "after commit": "mysqli has no callbacks"}
    refuses = dict.fromkeys(("helper commits", "helper rolls back"), "the library cannot intercept the statements of a mysqli connection")

    def install(self):
        return [*PHP_WITHOUT_PDO, *super().install()[len(PHP):]]

    def set_up(self):
        self.copy("php/once.php", ".")
        self.database.sql((EXAMPLES / "php/webhook_marks.sql").read_text())
        self.env.update(APP_DATABASE_PORT=str(self.database.port), APP_USER=self.database.user)


class Doctrine(Pdo):
    source, files, habits = "doctrine_app.php", ("php/once.php",), ("exit",)
    lacks = {**Php.lacks, "after commit": "Doctrine has no such callbacks"}

    def set_up(self):
        super().set_up()
        shutil.copy(SOURCES / "doctrine_model.php", self.directory)


class Laravel(Php):
    source, configures_level, habits = "laravel_app.php", True, ("exit",)
    PROVIDERS = ("Bus\\Bus", "Cache\\Cache", "Database\\Database", "Database\\Migration", "Filesystem\\Filesystem",
                 "Foundation\\Providers\\Composer", "Queue\\Queue", "View\\View")

    def set_up(self):
        self.copy("laravel/ApplyOnce.php", "app/Http/Middleware")
        self.copy("laravel/*_create_webhook_marks_table.php", "database/migrations")
        self.set_up_framework()

    def set_up_framework(self):
        db = self.database
        for name in "config", "bootstrap/cache":
            (self.directory / name).mkdir(parents=True)
        connection = {"driver": db.driver, "database": db.name, "prefix": ""}
        if db.host:
            connection.update(host=db.host, port=db.port, username=db.user, password="")
        self.configure("database", default="shop", migrations="migrations", connections={"shop": connection})
        self.configure("app", env="production", providers=["Illuminate\\%sServiceProvider" % name for name in self.PROVIDERS] + ["Routes"])
        self.configure("logging", default="errors", channels={"errors": {"driver": "errorlog"}})
        self.configure("cache", default="array", stores={"array": {"driver": "array"}})
        self.configure("view", paths=[], compiled=str(self.directory))
        self.run("migrate", "--force")
        # Reads go to a replica that does not exist, so the mark can only be read back from the primary.
        connection.update(read={"database": "missing"}, write={"database": db.name})
        self.configure("database", default="shop", connections={"shop": connection})

    def configure(self, name, **values):
        self.write("config/%s.php" % name, "<?php return json_decode(<<<'JSON'\n%s\nJSON, true);" % json.dumps(values))


class Script(unittest.TestCase):
    """Each test runs PHP statements that have $db, the headers of a forward in $headers and $_SERVER, and the work $insert."""
    ORDERS = "CREATE TABLE orders (session_id TEXT)"
    PRELUDE = """<?php
        require 'once.php';
        $db = new PDO('sqlite:' . getenv('DATABASE'));
        $insert = fn (PDO $tx) => $tx->exec("INSERT INTO orders VALUES ('cs')");
        $headers = json_decode(getenv('HEADERS'), true);
        foreach ($headers + ['Host' => 'localhost'] as $name => $value) {
            $_SERVER['HTTP_' . strtoupper(strtr($name, '-', '_'))] = $value;
        }
        $_SERVER['REQUEST_METHOD'] = 'POST';
        set_exception_handler(fn (Throwable $error) => printf('%s %s: %s', $error::class, $error->getCode(), $error->getMessage()));
    """

    def setUp(self):
        self.store = SQLite()
        self.addCleanup(self.store.close)
        self.store.sql(self.ORDERS + ";" + (EXAMPLES / "php/webhook_marks.sql").read_text())
        self.directory = self.enterContext(tempfile.TemporaryDirectory())
        for name in "once.php", "OncePDO.php":
            shutil.copy(EXAMPLES / "php" / name, self.directory)

    def php(self, code, key=KEY, **variables):
        env = hook.environment(DATABASE=self.store.name, HEADERS=json.dumps(stack_signer.headers(b"body", key)), **variables)
        return subprocess.run(PHP, input=self.PRELUDE + code, cwd=self.directory, env=env, capture_output=True, text=True, timeout=hook.PATIENCE).stdout

    def assertNothingStored(self):
        self.assertEqual(self.store.sql("SELECT * FROM orders; SELECT * FROM webhook_marks"), [])
