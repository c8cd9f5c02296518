"""A replay that fails: if the database is at fault, the files keep their order; if a file is, it blocks no other."""
import os

import hook
import servers
from spool_case import Case, NOWHERE, push

FORWARD = "mode = async\nforward = http://127.0.0.1:1/route"
# A timeout, a lost session, and the errors of a server that lacks memory, has a broken disk or corrupt data, stops before a wraparound,
# meets a conflict, has exhausted a sequence, lacks a partition or a privilege, or runs a site's trigger.
FAILURES = ["PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(60)", "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)",
            *("RAISE SQLSTATE '%s'" % state for state in "53200 58030 XX001 54000 40P01 55P03 2200H 23514 42501 P0001".split())]


class Failing(Case):
    def on_insert(self, statement: str, condition: str = "true", table: str = "webhook_inbox") -> None:
        self.repair()
        self.db.sql("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF %s THEN %s; END IF; RETURN NEW; END $$;"
                    "CREATE TRIGGER fail BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION fail()" % (condition, statement, table))

    def repair(self) -> None:
        self.db.sql("DROP FUNCTION IF EXISTS fail CASCADE")

    def spool_events(self, *ids: str, **endpoints: str) -> None:
        self.configure(NOWHERE, **endpoints)
        self.fill(*ids)

    def stored(self) -> list[str]:
        return [event_id for event_id, in self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY received_at")]

    def assertKept(self, files: list[str]) -> None:
        self.assertEqual((self.files(), self.files("retry"), self.files("bad")), (files, [], []))


class Database(Failing):
    def test_every_kind_of_failure_keeps_the_order(self):
        self.fill("g1", "g2", "g3")
        files = self.files()
        for failure in "RAISE SQLSTATE '53100'", *FAILURES:
            with self.subTest(failure):
                self.on_insert(failure)
                self.assertRegex(self.drain().stderr, r"cannot replay: \S{5} ")
                self.assertKept(files)
        self.repair()
        self.send(push("g4"))
        self.drain()
        hook.wait_for(lambda: self.effects() == ["g1", "g2", "g3", "g4"])

    def test_a_single_file(self):
        self.fill("g1")
        files = self.files()
        for failure in FAILURES[:8]:
            with self.subTest(failure):
                self.on_insert(failure)
                self.drain()
                self.assertKept(files)

    def test_only_the_forwards_table_fails(self):
        self.spool_events("g1", "g2", github=FORWARD)
        files = self.files()
        self.on_insert("RAISE SQLSTATE 'XX001'", table="outbox")
        self.drain(github=FORWARD)
        self.assertKept(files)

    def test_a_full_disk_with_room_for_a_small_event(self):
        self.fill("large", "small")
        files = self.files()
        self.on_insert("RAISE SQLSTATE '53100'", "NEW.event_id = 'large'")
        self.drain()
        self.assertKept(files)

    def test_a_duplicate_is_no_witness(self):
        self.fill("old")
        self.drain()
        self.spool_events("g1", "old")
        files = self.files()
        self.on_insert("RAISE SQLSTATE '53200'", "NEW.event_id <> 'old'")
        self.drain()
        self.assertKept(files)

    def test_recovery_during_the_examination(self):
        self.spool_events("g1", "g2", "g3", github="mode = async")
        self.db.sql("CREATE SEQUENCE tries")
        self.on_insert("RAISE SQLSTATE 'XX000'", "nextval('tries') = 1")
        self.drain(github="mode = async")
        self.assertEqual((self.stored(), self.db.count("webhook_inbox", "deliveries = 1")), (["g1", "g2", "g3"], 3))
        self.assertKept([])

    def test_another_endpoints_file_does_not_excuse_a_timeout(self):
        self.spool_events("g1", "g2", github=FORWARD, stripe="spool = on")
        body = hook.event("evt_1", "a.b", {})
        self.send((hook.signed(body, path="/stripe"), body))
        files = self.files()
        self.on_insert(FAILURES[0], table="outbox")
        self.drain(github=FORWARD, stripe="spool = on")
        self.assertKept(files)

    @hook.slow
    def test_a_locked_table(self):
        self.spool_events("g1", "g2", github=FORWARD)
        files = self.files()
        self.configure(github=FORWARD)
        with servers.Lock(self.db, "LOCK outbox"):
            self.assertIn("cannot replay", self.drain_queue("--max-time", "2s", code=None).stderr)
        self.assertKept(files)

    @hook.slow
    def test_a_missing_synchronous_standby(self):
        def set_standby(name: str) -> None:
            self.db.sql("ALTER SYSTEM SET synchronous_standby_names = '%s'" % name)
            self.db.sql("SELECT pg_reload_conf()")
            hook.wait_for(lambda: hook.psql(self.db.url, "SELECT '=' || current_setting('synchronous_standby_names')") == [("=" + name,)])
        self.fill("g1", "g2")
        files = self.files()
        self.configure()
        self.addCleanup(set_standby, "")
        set_standby("gone")
        self.assertIn("cannot replay", self.drain_queue("--max-time", "2s", code=None).stderr)
        self.assertKept(files)


class Poison(Failing):
    def test_every_kind_of_failure_blocks_nobody(self):
        for n, failure in enumerate(FAILURES):
            with self.subTest(failure):
                self.spool_events("bad%da" % n, "bad%db" % n, "good%d" % n, "bad%dc" % n, "last%d" % n)
                self.on_insert(failure, "NEW.event_id LIKE 'bad%'")
                self.drain()
                self.assertEqual((self.effects()[-2:], self.files(), len(self.files("retry"))), (["good%d" % n, "last%d" % n], [], 3))
                for path in self.files("retry"):
                    os.remove(path)

    def test_the_next_event_exposes_a_single_file(self):
        self.fill("bad")
        self.on_insert(FAILURES[0], "NEW.event_id = 'bad'")
        self.drain()
        self.send(push("good"))
        hook.wait_for(lambda: self.effects() == ["good"])
        self.assertEqual(len(self.files("retry")), 1)


class Time(Failing):
    def test_a_statement_gets_the_time_of_its_caller(self):
        """The trigger stands for an insert that needs ten seconds, which is more than any request has."""
        self.fill("g1", "g2")
        self.on_insert("RAISE SQLSTATE '57014'", "current_setting('statement_timeout')::interval < '10s'")
        self.configure()
        self.drain_queue("--max-time", "18s")
        self.assertEqual(len(self.files()), 2)
        self.drain_queue()
        self.assertEqual(self.stored(), ["g1", "g2"])

    def test_a_slow_file_among_others(self):
        self.fill("slow", "good")
        self.on_insert("RAISE SQLSTATE '57014'", "NEW.event_id = 'slow' AND current_setting('statement_timeout')::interval < '10s'")
        self.drain()
        self.drain()
        self.assertEqual(self.stored(), ["good", "slow"])
