"""worker and dispatch for a directory: fair turns, isolated failures, and changes without a restart."""
import os
import re
import shutil
import signal
import subprocess
import unittest

import dispatch_case
import hook
from directory_case import ENDPOINT, Directory, read, write
from receiver import Route
from systemd_units import CONF
from worker_case import HELD, WAITING, add_receipts, fail_with, processed

DOWN = "host=%s dbname=none" % hook.NOWHERE


def published(db):
    return db.count("outbox", "published_at IS NOT NULL")


def workers(db):
    return int(db.one("SELECT running FROM webhook_worker_status WHERE queue = 'receipts'"))


def children(process):
    return [int(pid) for pid in read("/proc/%d/task/%d/children" % (process.pid, process.pid)).split()]


class Workers(Directory):
    def sink(self, name):
        return "[sink out]\ntype = exec\ncommand = echo $HOOKONCE_ID >> %s/%s" % (self.top, name)

    def endless_site(self, name):
        """Each event that is processed adds another."""
        self.db.sql("CREATE FUNCTION more() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                    " VALUES ('stripe', 'billing', gen_random_uuid(), 'a.b', '{}'); PERFORM pg_sleep(0.02); RETURN NULL; END $$;"
                    "CREATE TRIGGER more AFTER UPDATE OF processed_at ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION more()")
        add_receipts(self.db, 1, "a.b")
        self.site(name, more=self.sink(name))

    def test_drain(self):
        other = self.database()
        self.site("a", more=self.sink("a"))
        self.site("b", other.url)
        add_receipts(self.db, 3)
        add_receipts(other, 2)
        run = self.run_("worker", "--drain")
        self.assertEqual((processed(self.db), processed(other), len(set(read(self.top + "/a").split())), run.stdout), (3, 2, 3, ""))
        self.assertRegex(run.stderr, 'hookonce: site="b" ts=.* outcome=processed')
        self.site("down", DOWN, more=self.sink("down"))
        dispatch_case.put(self.db, "x", "T")
        rows = self.table("dispatch", "--drain", code=4)
        self.assertEqual(([row.split()[0] for row in rows.values()], published(self.db)), (["ok", "skipped", "failed"], 4))

    def test_stdout_sink_keeps_its_messages(self):
        self.site("a", more="[sink out]\ntype = stdout")
        add_receipts(self.db, 1)
        self.assertIn("type stdout", self.table("worker", "--drain", code=3)["a"])
        self.assertEqual((processed(self.db), published(self.db)), (1, 0))

    @hook.slow
    def test_a_backlog_yields(self):
        """To another site, and to its own messages."""
        self.endless_site("a")
        dispatch_case.put(self.db, "x", "T")
        other = self.database()
        add_receipts(other, 1)
        self.site("b", other.url)
        drain = self.start("worker", "--drain", "--jobs", "1")
        self.wait(lambda: processed(other) == 1 and published(self.db) == 1)
        drain.terminate()
        self.assertEqual(drain.wait(hook.PATIENCE), 0)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND attempts > 0"), 0)

    @hook.slow
    def test_max_time(self):
        self.endless_site("a")
        self.run_("worker", "--drain", "--max-time", "500ms")
        self.run_("worker", "--max-time", "500ms")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND attempts = 0"), 1)

    def test_idle_site_has_a_worker(self):
        self.site("a")
        worker = self.start("worker", "--idle-poll", "1h")
        self.wait(lambda: workers(self.db) == 1 and not children(worker))
        self.assertEqual(self.db.sql("SELECT split_part(process, ' ', 2), daemon, alive_until > now() + interval '1 h' FROM webhook_workers"), [(str(worker.pid), "t", "t")])
        worker.terminate()
        self.assertEqual(worker.wait(hook.PATIENCE), 0)
        self.wait(lambda: workers(self.db) == 0)

    def test_idle_poll_of_a_site(self):
        self.site("a", top="idle_poll = 24h")
        self.start("worker")
        self.wait(lambda: self.db.count("webhook_workers", "extract(epoch FROM alive_until)::bigint % 86400 < 300"))

    @unittest.skipUnless(shutil.which("systemd-analyze"), "no systemd-analyze here")
    def test_systemd_drop_in(self):
        units = ["%s/hookonce-%s.service" % (self.top, name) for name in ("worker", "dispatch", "drain", "purge", "check")]
        os.symlink(hook.BUILD, self.top + "/bin")  # systemd rejects some characters that a checkout's path may have
        for unit in units:
            write(unit, read(CONF + "/" + os.path.basename(unit)).replace("/usr/local/bin", self.top + "/bin"), 0o644)
            os.mkdir(unit + ".d")
            shutil.copy(CONF + "/hookonce-sites.conf", unit + ".d")
        run = subprocess.run(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *units], capture_output=True, text=True)
        self.assertEqual((run.returncode, run.stderr), (0, ""))

    def test_the_drop_in_overrides_the_user_of_setup(self):
        """systemd applies drop-ins in the order of their names, and setup --user writes user.conf."""
        for path in CONF + "/hookonce-sites.conf", hook.ROOT + "/src/doc/scale/sites.md":
            name, = re.findall(r"\.service\.d/(\S+)", read(path))
            self.assertGreater(name, "user.conf", path)

    @hook.slow
    def test_sites_come_change_and_go(self):
        worker = self.start("worker", "--idle-poll", "300ms")
        self.wait(lambda: "has no sites" in self.log)
        add_receipts(self.db, 1)
        write(self.sites + "/a.conf", "nonsense")
        self.wait(lambda: "a.conf:1" in self.log)
        write(self.top + "/url", self.db.url)
        path = self.site("a", "file:%s/url" % self.top)
        self.wait(lambda: processed(self.db) == 1)
        moved, other = self.database(), self.database()
        add_receipts(moved, 1)
        write(self.top + "/url", moved.url)
        self.wait(lambda: processed(moved) == 1)
        os.unlink(path)
        self.site("b", other.url)
        self.wait(lambda: workers(other) == 1)
        moved.flush_statistics()
        moved.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = now()")
        add_receipts(other, 1)
        self.wait(lambda: processed(other) == 1)
        self.assertEqual((processed(moved), worker.poll(), self.log.count("a.conf:1")), (0, None, 1))

    @hook.slow
    def test_hung_sites_delay_no_other(self):
        """The healthy site is served while the others are still waiting for their sink."""
        gate = "[sink out]\ntype = exec\ntimeout = 5m\ncommand = cd %s; touch began; until [ -e gate ]; do sleep 0.1; done" % self.top
        self.site("a", more=gate)
        dispatch_case.put(self.db, "x", "T")
        url = self.hung_url()
        for n in range(8):
            self.site("hung%d" % n, url, more=gate)
        other = self.database()
        self.site("z", other.url, more=self.sink("z"))
        self.start("dispatch", "--jobs", "1")
        self.addCleanup(write, self.top + "/gate", "")
        self.wait(lambda: os.path.exists(self.top + "/began"))
        dispatch_case.put(other, "x", "T")
        self.wait(lambda: published(other) == 1)
        self.assertEqual(published(self.db), 0)
        write(self.top + "/gate", "")
        self.wait(lambda: published(self.db) == 1 and 'site="hung7" the database timed out' in self.log)

    @hook.slow
    def test_crashed_turn(self):
        self.site("a")
        fail_with(self.db, HELD)
        add_receipts(self.db, 1)
        lock = hook.postgres.Connection(self.db.url)
        lock.run("SELECT pg_advisory_lock(1)")
        worker = self.start("worker", "--lease", "11s", "--timeout", "10s")
        self.wait(lambda: self.db.one(WAITING) == "1")
        os.kill(children(worker)[0], signal.SIGKILL)
        self.wait(lambda: 'site="a" the site\'s process was terminated by signal 9' in self.log)
        lock.run("SELECT pg_advisory_unlock(1)")
        self.db.sql("UPDATE webhook_inbox SET available_at = now()")
        self.wait(lambda: self.db.count("ledger_entries") == 1 and "working again" in self.log)

    @hook.slow
    def test_spool_is_replayed(self):
        for n, args in enumerate((["--drain"], [])):
            top = "spool = %s/spool" % self.top
            body = hook.paid("evt_%d" % n, "in_%d" % n)
            self.assertAnswer(hook.cgi(hook.environment(HOOKONCE_CONF=self.site("a", DOWN, top)), hook.signed(body), body), 200, "spooled")
            self.site("a", top=top)
            worker = self.start("worker", *args)
            self.wait(lambda: processed(self.db) == n + 1)
            worker.terminate()
            worker.wait(hook.PATIENCE)


class OneFile(Directory):
    def rotate(self, process_args, url_file, done):
        """The first role may no longer log in once the second is in the file."""
        (old, old_role), (new, new_role) = self.role(), self.role()
        self.grant(old_role)
        self.grant(new_role)
        write(url_file, old["DATABASE_URL"])
        self.start(*process_args, config=self.sites + "/a.conf")
        self.wait(lambda: self.db.count("webhook_workers"))
        self.db.sql("ALTER ROLE %s NOLOGIN" % old_role)
        self.db.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '%s'" % old_role)
        self.wait(lambda: "retrying" in self.log)
        write(url_file, new["DATABASE_URL"])
        add_receipts(self.db, 1)
        dispatch_case.put(self.db, "x", "T")
        self.wait(lambda: done(self.db) == 1)

    @hook.slow
    def test_worker_follows_rotated_credentials(self):
        self.site("a", "file:%s/url" % self.top)
        self.rotate(["worker"], self.top + "/url", processed)

    @hook.slow
    def test_dispatcher_follows_database_option(self):
        self.site("a", DOWN, more="[sink out]\ntype = exec\ncommand = true")
        self.rotate(["dispatch", "--jobs", "2", "--database", "file:%s/url" % self.top], self.top + "/url", published)

    @hook.slow
    def test_dispatcher_follows_a_sink_secret_and_survives_a_typo(self):
        receiver = Route()
        self.addCleanup(receiver.close)
        write(self.top + "/token", "first")
        sink = "[sink out]\ntype = http\nurl = %s\n%s\nheader = X-Token: file:%s/token" % (receiver.url, dispatch_case.SECRET, self.top)
        path = self.site("a", more=sink)
        self.start("dispatch", config=path)
        self.wait(lambda: self.db.count("webhook_workers"))
        write(self.top + "/token", "second")
        self.wait(lambda: "reloaded" in self.log)
        write(path, "nonsense\n" + ENDPOINT)
        self.wait(lambda: "keeping the previous configuration" in self.log)
        dispatch_case.put(self.db, "x", "T")
        self.wait(lambda: published(self.db) == 1)
        self.assertEqual(receiver.requests[0].headers["X-Token"], "second")
