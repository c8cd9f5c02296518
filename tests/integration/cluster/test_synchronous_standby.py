"""Guarantee 9: a backup client or subscriber that counts as the synchronous standby is reported, to every role and by
hookonce-cluster. A real standby is not, and neither is any client of a server without synchronous replication."""
import contextlib
import json
import os
import pathlib
import subprocess

import health_case
import hook
import replication
import stack
from replication import admin, receivewal, standby, synchronous, wait_for_state


@hook.slow
class SynchronousStandby(health_case.Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        subprocess.run([os.path.join(hook.TESTS, "packages.sh"), "python3-psycopg2"], check=True)
        admin("ALTER SYSTEM SET wal_level = logical")
        hook.cluster("restart")

    def setUp(self):
        super().setUp()
        self.urls = {}
        for kind in ("role", "monitor"):
            env, role = self.role()
            subprocess.run(["psql", "-qX", "-v", "ON_ERROR_STOP=1", "-v", "%s=%s" % (kind, role), "-d", self.db.url,
                            "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
            self.urls[kind] = env["DATABASE_URL"]

    def seen_by(self, url):
        self.configure(database=url)
        return [(f["code"], f["severity"], f["error"]) for f in json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"]]

    def assertReported(self, client, privileged, unprivileged):
        """The severities for a superuser and for the roles of db/roles.sql. None: no finding."""
        for url, severity in ((self.db.url, privileged), *((url, unprivileged) for url in self.urls.values())):
            found = self.seen_by(url)
            self.assertEqual([f[:2] for f in found], [("standby_unsafe", severity)] if severity else [], (url, found))
            for _, _, text in found:
                self.assertIn(client, text)
        lines = self.cluster_check()
        self.assertEqual(["counts as the synchronous standby" in line for line in lines].count(True), privileged == "critical", lines)

    def cluster_check(self):
        """Its lines about replication. This server has no Patroni."""
        config = pathlib.Path(self.dir, "clusters.conf")
        config.write_text("[a]\nuser = postgres\nhost = %s/sock\n" % hook.SERVER)
        run = subprocess.run(["/usr/bin/python3", "-B", stack.SHIPPED / "hookonce_cluster.py", "--config", config, "check"], capture_output=True, text=True)
        self.assertEqual(run.returncode, 1, run)
        return [line for line in run.stdout.splitlines() if "Patroni version" not in line]

    @contextlib.contextmanager
    def slot(self, plugin):
        self.db.sql("SELECT pg_create_logical_replication_slot('feed', '%s')" % plugin)
        try:
            yield
        finally:
            hook.wait_for(lambda: not admin("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE active"))
            admin("SELECT pg_drop_replication_slot('feed')")

    def test_pg_basebackup(self):
        with replication.basebackup(), synchronous("*"):
            wait_for_state("pg_basebackup", "sync")
            self.assertReported('backup client "pg_basebackup"', "critical", "critical")

    def test_pg_recvlogical(self):
        arguments = "--slot=feed", "--start", "--file=changes", "--fsync-interval=1", "--status-interval=1"
        with self.slot("test_decoding"), replication.client("pg_recvlogical", *arguments, name="search", url=self.db.url), synchronous("*"):
            wait_for_state("search", "sync")
            self.assertReported('subscriber "search"', "critical", "critical")

    def test_subscription(self):
        """It reports a replay position, as a standby does."""
        copy = hook.Database(migrate=False)
        self.addCleanup(copy.close)
        self.db.sql("CREATE PUBLICATION feed")
        with self.slot("pgoutput"):
            copy.sql("CREATE SUBSCRIPTION feed CONNECTION '%s' PUBLICATION feed WITH (create_slot = false)" % self.db.url)
            try:
                with synchronous("feed"):
                    wait_for_state("feed", "sync")
                    self.assertReported('subscriber "feed"', "critical", "critical")
            finally:
                for change in "ALTER SUBSCRIPTION feed DISABLE", "ALTER SUBSCRIPTION feed SET (slot_name = NONE)", "DROP SUBSCRIPTION feed":
                    copy.sql(change)

    def test_client_with_an_unknown_name(self):
        with receivewal('wal, "archive"'), synchronous("*"):
            wait_for_state('wal, "archive"', "sync")
            self.assertReported('client "wal, "archive""', "critical", "warning")
            admin("GRANT pg_read_all_stats TO " + self.urls["monitor"].split("user=")[1].split()[0])
            self.assertEqual([f[1] for f in self.seen_by(self.urls["monitor"])], ["critical"])

    def test_beside_a_standby(self):
        barman = "barman_receive_wal"
        with standby(), synchronous("*"):
            wait_for_state("walreceiver", "sync")
            self.assertReported(None, None, None)
            self.assertEqual(self.cluster_check(), [])
            with receivewal(barman):
                for names, state, privileged, unprivileged in (
                        ("walreceiver", "async", None, None),
                        ("WalReceiver, *", "potential", "ok", "warning"),
                        ('FIRST 1 (walreceiver, "x, barman_receive_wal")', "async", None, None),
                        ('any 1 (walreceiver,"Barman_receive_wal")', "quorum", "critical", "warning")):
                    replication.set_names(names)
                    wait_for_state(barman, state)
                    self.assertReported(barman, privileged, unprivileged)

    def test_no_synchronous_replication(self):
        self.db.sql("REVOKE SELECT ON pg_stat_replication FROM PUBLIC")
        with receivewal():
            self.assertReported(None, None, None)
            self.assertIn("replication is asynchronous", *self.cluster_check())
        with synchronous("*"):
            self.assertReported("cannot see", None, "warning")
            self.assertIn("there is no synchronous standby", *self.cluster_check())
