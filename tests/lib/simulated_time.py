"""Lets time pass: by making what is stored older, or by moving the clocks of the programs and of PostgreSQL."""
import atexit
import contextlib
import ctypes
import functools
import hashlib
import mmap
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest.mock

import hook

MINUTE, HOUR, DAY, WEEK = 60, 3600, 86400, 7 * 86400
TIMES = ("received_at", "last_delivery_at", "processed_at", "available_at")


def advance(seconds, db, spool):
    """No process may be replaying the spool."""
    db.sql("UPDATE webhook_inbox SET " + ", ".join("{0} = {0} - interval '{1} s'".format(column, seconds) for column in TIMES))
    for file in pathlib.Path(spool).glob("new/*"):
        record = re.sub(rb"(?<=\0)\d{16}(?=\n)", lambda arrival: b"%d" % (int(arrival[0]) - seconds * 10 ** 6), file.read_bytes()[:-32], count=1)
        file.write_bytes(record + hashlib.sha256(record).digest())


@contextlib.contextmanager
def earlier(seconds):
    """Sets this process's clock back, for signing."""
    then, gmtime = time.time() - seconds, time.gmtime
    with unittest.mock.patch.multiple(time, time=lambda: then, gmtime=lambda at=then: gmtime(at)):
        yield


def preload(name, directory):
    """Builds a library of tests/tools, and returns the variables that load it."""
    library = "%s/%s.so" % (directory, name)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "%s/tools/%s.c" % (hook.TESTS, name), "-ldl"], check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


@functools.cache
def without_sleeps():
    """The variables with which a program's long sleeps take no time, as those of the alerts without a database."""
    directory = tempfile.mkdtemp()
    os.chmod(directory, 0o755)
    atexit.register(shutil.rmtree, directory, True)
    return preload("skipped_sleeps", directory)


class Clock:
    """The time of every process that has .env. It runs at the usual speed, and jumps forward on request.
    A jump expires the timeouts of work in progress, so jump only while the programs are idle."""

    def __init__(self, directory):
        path = pathlib.Path(directory, "shift")
        path.write_bytes(bytes(8))
        with open(path, "r+b") as file:
            self.shift = ctypes.c_int64.from_buffer(mmap.mmap(file.fileno(), 8))
        self.env = {**preload("shifted_clock", directory), "SHIFTED_CLOCK": str(path)}

    def now(self):
        return time.time() + self.shift.value

    def advance(self, seconds):
        self.shift.value += max(0, int(seconds))

    def advance_to_monday(self):
        """To midnight UTC, so that a test does not depend on when it runs. Returns that time."""
        monday = (self.now() - 4 * DAY) // WEEK * WEEK + WEEK + 4 * DAY  # the epoch was a Thursday
        self.advance(monday - self.now() + 1)
        return monday


def cluster_clock():
    """Restarts this file's cluster on a new Clock, and returns that."""
    clock = Clock(hook.SERVER)
    hook.cluster("restart", env={**os.environ, **clock.env})
    return clock


def age(db, seconds):
    """Moves every time in hookonce's tables into the past. No dispatcher may be sending."""
    updates = db.sql("SELECT format('UPDATE %%I SET %%s', relname, string_agg(format('%%1$I = %%1$I - interval ''%s s''', attname), ', '))"
                     "  FROM pg_class AS c JOIN pg_attribute ON attrelid = c.oid"
                     " WHERE relnamespace = current_schema::regnamespace AND relkind = 'r' AND atttypid = 'timestamptz'::regtype"
                     "   AND pg_relation_size(c.oid) > 0 GROUP BY relname" % seconds)
    db.sql("BEGIN; SET LOCAL session_replication_role = replica; %s; COMMIT" % "; ".join(row[0] for row in updates))
