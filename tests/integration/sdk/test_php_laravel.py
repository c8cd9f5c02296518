"""Guarantee 11 for the Laravel library: queued jobs, the isolation level and the secret. Also the misuse of its explicit function.

The requests of a test share one PHP process, as they do under Octane, so that state which leaks from one shows in the next.
"""
import json
import shutil
import types
import unittest
from unittest import mock

import hook
import php_apps
import stack_signer
from app_databases import MariaDB, SQLite
from stack_apps import SOURCES
from stack_signer import KEY, SECRET

JOBS = "CREATE TABLE jobs (id INTEGER, queue TEXT, payload TEXT, attempts INTEGER, reserved_at INTEGER, available_at INTEGER, created_at INTEGER)"
PATHS = "/middleware", "/explicit"


class Worker(php_apps.Laravel):
    """Its queue "same" is on the mark's connection, and "other" and "down" are not."""

    def set_up(self):
        super().set_up()
        db = self.database
        shutil.copy(SOURCES / "laravel_requests.php", self.directory)
        self.broker = SQLite()
        for store in db, self.broker:
            store.sql(JOBS)
        shop = {"driver": db.driver, "database": db.name, "prefix": ""}
        if db.host:
            shop.update(host=db.host, port=db.port, username=db.user, password="")
        self.configure("database", default="shop", connections={"shop": shop, "broker": {"driver": "sqlite", "database": self.broker.name, "prefix": ""}})
        queues = {"same": ("shop", "jobs", True), "other": ("broker", "jobs", False), "down": ("broker", "missing", False)}
        self.configure("queue", default="sync", connections={"sync": {"driver": "sync"}, **{
            name: {"driver": "database", "connection": connection, "table": table, "queue": "default", "after_commit": after_commit}
            for name, (connection, table, after_commit) in queues.items()}})

    def start(self, **variables):
        """Each test starts a process of its own."""

    def close(self):
        self.broker.close()
        shutil.rmtree(self.directory)


def request(path, *steps, key=KEY, trial="", **more):
    body = json.dumps({"steps": steps, **more})
    return {"path": path, "body": body, "headers": stack_signer.headers(body.encode(), key, trial)}


class Case(unittest.TestCase):
    kind = SQLite

    @classmethod
    def setUpClass(cls):
        cls.store = cls.kind()
        cls.addClassCleanup(cls.store.close)
        cls.shop = Worker(cls.store)
        cls.addClassCleanup(cls.shop.close)

    def handle(self, *requests, secret=SECRET):
        """The secret is the environment's. A result has the flag "signed" as an attribute, and not among its flags."""
        self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks; DELETE FROM jobs")
        self.shop.broker.sql("DELETE FROM jobs")
        with mock.patch.dict(self.shop.env, {"HOOKONCE_SECRET": secret} if secret else {}):
            results = [types.SimpleNamespace(**result) for result in json.loads(self.shop.run("laravel_requests.php", json.dumps(requests)))]
        for result in results:
            result.signed, result.flags = "signed" in result.flags, [flag for flag in result.flags if flag != "signed"]
        return results


@hook.slow
class Jobs(Case):
    def test_a_job_on_another_connection_waits_for_the_commit(self):
        for path in PATHS:
            first, duplicate = self.handle(*[request(path, "job other", "beforeCommit", "look")] * 2)
            self.assertEqual((first.status, first.flags, first.seen, first.jobs), (200, ["deferred-jobs"], [0, 0], [0, 2]), path)
            self.assertEqual((duplicate.applied, duplicate.jobs), (True, [0, 2]))

    def test_jobs_on_the_marks_connection_stay_in_the_transaction(self):
        for path in PATHS:
            failed, applied = self.handle(request(path, "job same", "job sync", "abort 500"), request(path, "job same", "job sync", "look"))
            self.assertEqual((failed.jobs, failed.orders), ([0, 0], 0), path)
            self.assertEqual((applied.flags, applied.seen, applied.jobs, applied.orders), ([], [1, 0], [1, 0], 2), path)

    def test_after_commit_callbacks_are_reported(self):
        for path in PATHS:
            steps = "callback", "listener", "savepoint commit", "savepoint rollBack"
            results = self.handle(*[request(path, step, key=str(number) * 64) for number, step in enumerate(steps)], request(path, "callback", trial="rollback"))
            self.assertEqual([result.flags for result in results], [["deferred-jobs"]] * 3 + [[], ["deferred-jobs"]], path)
            self.assertEqual([result.jobs[0] for result in results], [1, 2, 3, 3, 3], path)

    def test_a_sync_job_is_reported_if_it_waits_for_the_commit(self):
        """Laravel 8 ignores afterCommit() on this queue."""
        for path in PATHS:
            result, = self.handle(request(path, "syncAfterCommit"))
            self.assertEqual((result.orders, result.flags), (2, ["deferred-jobs"] if result.seen == [1] else []), path)

    def test_nothing_leaks_to_later_requests(self):
        for path in PATHS:
            *failures, direct, applied = self.handle(
                request(path, "job other", "abort 500"), request(path, "job other", trial="rollback"), request(path, "job other", "disconnect"),
                request("/middleware", "job other", "job same", "look", key=None, inside=True), request(path))
            self.assertEqual([(result.status, result.jobs, result.orders) for result in failures], [(status, [0, 0], 0) for status in (500, 200, 500)], path)
            self.assertEqual(failures[1].flags, ["deferred-jobs"])
            self.assertEqual(direct.seen, [0, 1], "each queue has its own after_commit again")
            self.assertEqual((applied.applied, applied.flags, applied.jobs), (True, [], [0, 1]))

    def test_a_rollback_releases_the_lock_of_a_unique_job(self):
        for path in PATHS:
            self.assertEqual(self.handle(request(path, "unique", "abort 500"), request(path, "unique"))[1].jobs, [0, 1], path)

    def test_laravel_decides_which_jobs_have_a_lock(self):
        for path in PATHS:
            self.assertEqual(self.handle(request(path, "uniqueWrapper", "abort 500"), request(path, "uniqueWrapper"))[1].jobs, [1, 0], path)

    def test_a_failed_enqueue_is_reported_as_committed(self):
        for path in PATHS:
            failed, later = self.handle(request(path, "job down", "job other"), request(path, "job other", key=KEY[::-1]))
            self.assertEqual((failed.status, failed.applied, failed.orders), (500, True, 1), path)
            self.assertEqual((failed.flags, failed.jobs), (["deferred-jobs", "failed-after-commit"], [0, 1]), "the other job is queued")
            self.assertRegex(failed.body, "^Committed, but then failed")
            self.assertEqual((later.status, later.jobs), (200, [0, 2]))
        self.assertIn("no such table: missing", self.shop.errors())

    def test_a_route_cannot_hide_a_failed_enqueue(self):
        result, = self.handle(request("/catching", "job down"))
        self.assertEqual((result.status, result.applied, result.flags), (500, True, ["deferred-jobs", "failed-after-commit"]))

    def test_a_rollback_keeps_the_callbacks_of_an_earlier_block(self):
        for path in PATHS:
            self.assertEqual(self.handle(request(path, "savepoint commit", "callback", "savepoint rollBack"))[0].jobs, [2, 0], path)


@hook.slow
class Use(Case):
    def test_the_work_must_not_respond(self):
        result, = self.handle(request("/explicit", "respond"))
        self.assertEqual((result.status, result.orders), (500, 0))
        self.assertIn("the work must not respond", self.shop.errors())

    def test_a_second_call_that_is_caught(self):
        results = self.handle(request("/catching", calls=2), request("/catching"))
        self.assertEqual([(result.applied, result.flags, result.orders) for result in results], [(True, ["second-call"], 1), (True, ["duplicate"], 1)])

    def test_unprepared_statements_of_a_helper(self):
        insert = "sql INSERT INTO orders (session_id) VALUES ('helper')"
        for path in PATHS:
            result, = self.handle(request(path, "sql BEGIN", insert, "sql ROLLBACK", "sql BEGIN", insert, "sql COMMIT"))
            self.assertEqual((result.applied, result.orders), (True, 2), path)

    def test_an_open_transaction_is_refused_except_in_tests(self):
        requests = [request(path, inside=True) for path in PATHS]
        self.assertEqual([result.status for result in self.handle(*requests)], [500, 500])
        self.assertIn("one is already open", self.shop.errors())
        config = self.shop.directory / "config/app.php"
        self.addCleanup(config.write_text, config.read_text())
        config.write_text(config.read_text().replace("production", "testing"))
        self.assertEqual([(result.applied, result.orders) for result in self.handle(*requests)], [(True, 0)] * 2)

    def test_a_missing_table_gives_the_databases_error(self):
        """The connection's prefix applies to the marks too."""
        config = self.shop.directory / "config/database.php"
        self.addCleanup(config.write_text, config.read_text())
        config.write_text(config.read_text().replace('"prefix": ""', '"prefix": "shop_"', 1))
        self.store.sql("CREATE VIEW shop_jobs AS SELECT * FROM jobs; CREATE VIEW shop_orders AS SELECT * FROM orders")
        self.assertEqual([result.status for result in self.handle(*map(request, PATHS))], [500, 500])
        self.assertIn("no such table: shop_webhook_marks", self.shop.errors())

    def test_a_persistent_connection(self):
        config = self.shop.directory / "config/database.php"
        self.addCleanup(config.write_text, config.read_text())
        config.write_text(config.read_text().replace('"prefix": ""', '"prefix": "", "options": {"12": true}', 1))  # PDO::ATTR_PERSISTENT
        for path in PATHS:
            results = self.handle(request(path, "ignore SELECT no"), request(path, "ignore INSERT INTO customers VALUES (1)"))
            self.assertEqual([(result.applied, result.orders) for result in results], [(False, 0), (True, 1)], path)

    def test_the_argument_overrides_the_secret(self):
        rejected, accepted = self.handle(request("/explicit", secret="whsec_other"), request("/explicit", secret=SECRET), secret=None)
        self.assertEqual((rejected.status, rejected.body), (403, "Invalid Hookonce-Signature: it does not match HOOKONCE_SECRET"))
        self.assertEqual((accepted.signed, accepted.flags), (True, []))

    def test_the_secret_survives_a_cached_configuration(self):
        """With the guide's entry, .env is not needed afterwards. Without the entry, it is read."""
        files = [self.shop.directory / name for name in (".env", "config/services.php", "bootstrap/cache/config.php")]
        self.addCleanup(lambda: [file.unlink(missing_ok=True) for file in files])
        self.shop.write("cache.php", "<?php $app->make(Illuminate\\Foundation\\Http\\Kernel::class)->bootstrap();"
                                     "file_put_contents($app->getCachedConfigPath(), '<?php return ' . var_export(config()->all(), true) . ';');")
        for entry in "", php_apps.guide("laravel", "Set the secret"):
            files[2].unlink(missing_ok=True)
            self.shop.write(".env", "HOOKONCE_SECRET=%s\n" % SECRET)
            self.shop.write("config/services.php", "<?php return [%s];" % entry)
            self.shop.run("cache.php")
            if entry:
                files[0].unlink()
            results = self.handle(*map(request, PATHS), secret=None)
            self.assertEqual([(result.signed, result.flags) for result in results], [(True, []), (True, ["duplicate"])], entry)


class LoggingMariaDB(MariaDB):
    OPTIONS = *MariaDB.OPTIONS, "--log-bin=binlog", "--binlog-format=MIXED"


@hook.slow
class OnMariaDB(Case):
    kind = LoggingMariaDB

    def test_a_binary_log_of_statements_keeps_the_isolation_level(self):
        self.store.sql("SET GLOBAL binlog_format = STATEMENT")
        self.addCleanup(self.store.sql, "SET GLOBAL binlog_format = MIXED")
        result, = self.handle(request("/middleware", "isolation"))
        self.assertEqual((result.applied, result.seen, result.flags), (True, ["REPEATABLE READ"], ["repeatable-read"]))

    def test_the_jobs_of_work_that_committed_implicitly_do_not_leak(self):
        failed, later = self.handle(request("/middleware", "job other", "sql TRUNCATE scratch", "abort 500"), request("/middleware", key=KEY[::-1]))
        self.assertEqual([(result.applied, result.jobs, result.orders) for result in (failed, later)], [(False, [0, 0], 1), (True, [0, 0], 2)])
