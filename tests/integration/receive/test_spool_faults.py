"""The spool's disk fails, or its files do not fit the configuration: nothing is acknowledged that is not kept, and nothing kept is lost."""
import fcntl
import os
import pathlib
import re
import shutil
import subprocess
import time

import hook
import process_tree
from replaced_calls import NO_DIGEST, needs_plain_allocator, replace
from spool_case import Case, NOWHERE, push

NO_LARGE_BUFFER = """void *__libc_realloc(void *old, size_t size);
void *realloc(void *old, size_t size) { return size > 500000 ? NULL : __libc_realloc(old, size); }"""


class Faults(Case):
    def setUp(self):
        super().setUp()
        self.env["TMPDIR"] = self.dir  # or the counts of failed deliveries would reach a later test's database

    def strace(self, fault, *paths):
        """The start of a command in which a system call fails. With paths, only the calls on those files or directories of the spool do."""
        return ("strace", "-o", os.devnull, "-e", "inject=" + fault, *(word for path in paths for word in ("-P", os.path.join(self.spool, path))))

    def send_with(self, wrap, request, *expected):
        return self.send(request, *expected, program=wrap[0], argv=(*wrap[1:], hook.FCGI))


class Write(Faults):
    @hook.needs_strace
    def test_a_failed_write_is_not_acknowledged(self):
        self.fill("first")
        kept = self.files()
        for fault, paths, why in (("fstatfs:error=EIO", [""], "cannot examine the directory: Input/output error"),
                                  ("openat:error=EDQUOT", ["tmp"], "cannot create a file: Disk quota exceeded"),
                                  ("/^renameat:error=ENOSPC", ["tmp"], "cannot rename a file: No space left on device")):
            with self.subTest(fault):
                self.assertIn(why, self.send_with(self.strace(fault, *paths), push("failed"), 503).log)
                self.assertEqual((self.files(), self.files("tmp")), (kept, []))

    def test_half_a_file_is_not_acknowledged(self):
        limited = ("sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$0"')
        answer = self.send_with(limited, push("large", b'{"a": "%s"}' % (b"x" * 5000)), 503)
        self.assertIn("cannot write a file: File too large", answer.log)
        self.assertEqual((self.files(), self.files("tmp")), ([], []))

    @hook.needs_strace
    def test_the_database_is_tried_after_all(self):
        """A request that would have waited behind the spooled one is stored directly if it cannot be spooled."""
        self.fill("first")
        self.configure()
        self.send_with(self.strace("openat:error=ENOSPC", "tmp"), push("second"), 200, "processed")
        self.drain_queue()
        self.assertEqual(sorted(self.effects()), ["first", "second"])

    @hook.needs_strace
    def test_a_spool_that_cannot_be_counted_takes_nothing(self):
        self.fill("first")
        os.remove(self.spool + "/usage")
        self.assertIn("cannot list the directory", self.send_with(self.strace("getdents64:error=EIO", "new"), push("failed"), 503).log)
        os.remove(self.spool + "/usage")
        os.mkdir(self.spool + "/usage")
        self.assertIn("cannot write to the directory", self.send(push("failed"), 503).log)
        self.assertEqual(len(self.files()), 1)

    @hook.needs_strace
    def test_the_quota_holds_without_its_cache(self):
        self.configure(NOWHERE, "spool_max_files = 2")
        self.fill("g1")
        self.send_with(self.strace("pwrite64:error=ENOSPC", "usage"), push("g2"))
        self.assertIn("spool_max_files", self.send(push("g3"), 503).log)

    def test_a_stopped_process_does_not_keep_others_from_spooling(self):
        self.fill("g1")
        with open(self.spool + "/usage") as usage:
            fcntl.flock(usage, fcntl.LOCK_EX)
            self.fill("g2")
        self.drain()
        self.assertEqual(self.effects(), ["g1", "g2"])

    @hook.needs_strace
    def test_a_file_system_without_locks(self):
        no_locks = self.strace("flock:error=ENOLCK")
        self.send_with(no_locks, push("g1"))
        self.configure()
        self.drain_queue(wrap=no_locks)
        self.assertEqual((self.effects(), self.files()), (["g1"], []))

    def test_a_record_over_the_quota_is_not_acknowledged(self):
        """The body alone would fit."""
        self.configure(NOWHERE, "spool_max_size = 1K")
        self.assertIn("spool " + self.spool, self.send(push("large", b'{"a": "%s"}' % (b"x" * 1000)), 503).log)
        self.assertEqual((self.files(), self.files("tmp")), ([], []))

    def test_a_document_root_that_only_begins_alike(self):
        """The finding about an exposed spool ends once the web server's root has moved."""
        os.mkdir(self.dir + "/spo")
        self.send(push("g1", DOCUMENT_ROOT=self.dir), 503)
        self.send(push("g1", DOCUMENT_ROOT=self.dir + "/spo"))
        self.drain()
        self.assertNotIn("document root", self.hookonce("status", "--check", code=None).stdout)


class Replay(Faults):
    @hook.needs_strace
    def test_an_unreadable_file_is_tried_again(self):
        self.fill("unreadable", "good")
        name = os.path.basename(self.files()[0])
        self.configure()
        self.drain_queue(wrap=self.strace("read:error=EIO", "new/" + name))
        self.assertEqual((self.effects(), self.files("retry"), self.files("bad")), (["good"], [self.spool + "/retry/" + name], []))
        self.drain_queue()
        self.assertEqual((self.effects(), self.files("retry")), (["good", "unreadable"], []))

    def assert_tried_again(self, **fault):
        """The only file is not taken for a corrupt one."""
        self.configure()
        self.drain_queue(**fault)
        self.assertEqual((self.effects(), len(self.files("retry")), self.files("bad")), ([], 1, []))
        self.drain_queue()
        self.assertEqual((self.effects(), self.files("retry")), (["g1"], []))

    @hook.needs_strace
    def test_a_file_that_cannot_be_examined_is_tried_again(self):
        self.fill("g1")
        self.assert_tried_again(wrap=self.strace("/stat:error=EIO", self.files()[0]))

    @needs_plain_allocator
    def test_no_memory_for_a_file(self):
        self.send(push("g1", b'{"a": "%s"}' % (b"x" * 600000)))
        self.assert_tried_again(**replace(self, NO_LARGE_BUFFER))

    @needs_plain_allocator
    def test_no_memory_for_the_checksum(self):
        self.fill("g1")
        self.assert_tried_again(**replace(self, NO_DIGEST))

    @hook.needs_strace
    def test_a_file_that_cannot_be_removed_is_applied_once(self):
        self.fill("g1")
        self.configure()
        self.assertIn("cannot remove a file", self.drain_queue(wrap=self.strace("unlinkat:error=EROFS", "new")).stderr)
        self.assertEqual((self.effects(), len(self.files())), (["g1"], 1))
        self.drain_queue()
        self.assertEqual((self.effects(), self.files()), (["g1"], []))

    @hook.needs_strace
    def test_a_directory_that_cannot_be_listed_is_reported(self):
        self.fill("g1")
        self.configure()
        for fault in "getdents64:error=EIO", "/^fcntl:error=EIO":  # in readdir, and in fdopendir
            self.assertIn("cannot replay: cannot list the directory", self.drain_queue(wrap=self.strace(fault, "new")).stderr)
        self.drain_queue()
        self.assertEqual(self.effects(), ["g1"])

    @hook.needs_strace
    def test_a_replay_frees_the_quota_if_the_cache_cannot_be_emptied(self):
        self.fill("g1")
        self.configure()
        self.drain_queue(wrap=self.strace("ftruncate:error=EIO", "usage"))
        self.configure(NOWHERE, "spool_max_files = 1")
        self.fill("g2")

    def test_new_files_come_first_and_then_the_longest_waiting(self):
        self.fill("failed_lately", "failed_long_ago", "new")
        for path, seconds in zip(self.files(), (100, 200)):
            os.rename(path, os.path.join(self.spool, "retry", os.path.basename(path)))
            self.age("retry/" + os.path.basename(path), seconds)
        self.assertEqual(re.findall(r'event="(\w+)".* spooled=', self.drain().stderr), ["new", "failed_long_ago", "failed_lately"])

    def test_an_event_is_stored_without_its_history(self):
        self.fill("g1")
        self.db.sql("ALTER TABLE hookonce_history ADD CONSTRAINT picky CHECK (false)")
        self.assertRegex(self.drain().stderr, "history=.*picky")
        self.assertEqual((self.effects(), self.files()), (["g1"], []))

    def test_files_wait_for_a_corrected_configuration(self):
        """A mistake in an endpoint's section must not be taken for its removal."""
        for event_id, right, wrong in (("key", "mode = auto", "mode = automatic"), ("section", "[endpoint ", "[endpiont ")):
            with self.subTest(event_id):
                self.configure(NOWHERE)
                self.fill(event_id)
                self.configure(github="mode = auto", stripe="")
                conf = pathlib.Path(self.conf)
                conf.write_text(conf.read_text().replace(right, wrong, 1))
                self.drain_queue(code=None)
                self.assertEqual((len(self.files("retry")), self.files("bad")), (1, []))
                self.drain()
        self.assertEqual(self.effects(), ["key", "section"])

    def test_an_endpoint_that_is_added_during_a_replay(self):
        """A process with the former configuration must not take the endpoint for a removed one. The lock holds its replay back."""
        self.fill("g1")
        self.configure(stripe="")
        lock = os.open(self.spool, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        with subprocess.Popen([hook.OPERATOR, "worker", "--drain"], env=self.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as drain:
            hook.wait_for(lambda: drain.poll() is not None or
                          any(process_tree.link(drain.pid, "fd/%d" % fd) == self.spool + "/new" for fd in range(32)))
            self.configure()
            fcntl.flock(lock, fcntl.LOCK_UN)
        self.assertEqual(self.files("bad"), [])
        self.drain()
        self.assertEqual(self.effects(), ["g1"])

    def reported(self):
        return self.db.count("webhook_responders", "spool_files + spool_bad > 0")

    def test_the_report_ends_when_a_bad_file_is_deleted(self):
        self.fill("g1")
        self.drain(stripe="")
        self.assertEqual(self.reported(), 1)
        os.remove(self.files("bad")[0])
        self.drain()
        self.assertEqual(self.reported(), 0)

    def test_a_former_name_is_kept_until_its_report_is_emptied(self):
        self.fill("g1")
        self.drain(stripe="")
        os.remove(self.files("bad")[0])
        self.spool = shutil.move(self.spool, self.spool + "-moved")
        self.db.sql("ALTER TABLE webhook_responders ADD CONSTRAINT picky CHECK (spool_bad > 0) NOT VALID")
        self.drain()
        self.assertEqual(self.reported(), 1)
        self.db.sql("ALTER TABLE webhook_responders DROP CONSTRAINT picky")
        self.drain()
        self.assertEqual(self.reported(), 0)

    @hook.slow
    def test_a_slow_login_succeeds_eventually(self):
        """An idle responder usually waits only a second for its session."""
        self.fill("g1")
        self.configure(self.db.url + " options='-c post_auth_delay=2'")
        self.responder()
        hook.wait_for(lambda: self.effects() == ["g1"], 120)

    def test_a_full_database_is_named(self):
        self.fill("g1")
        os.rename(self.files()[0], "%s/new/%d.0" % (self.spool, (time.time() - 3600) * 1e6))  # the name says when it arrived
        self.db.sql("CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;"
                    "CREATE TRIGGER full_disk BEFORE INSERT ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION full_disk()")
        self.drain(code=None)
        self.assertIn("enlarge the database's disk", self.hookonce("causes", "--json", code=None).stdout)
        self.db.sql("DROP TRIGGER full_disk ON webhook_inbox")
        self.drain()
        self.assertEqual(self.effects(), ["g1"])
        self.hookonce("status", "--check")
