"""Real replication clients of the test file's own PostgreSQL server, and its synchronous_standby_names."""
import contextlib
import itertools
import os
import signal
import subprocess
import tempfile

import hook
import postgres

_slots = itertools.count()


def admin(text):
    """Its commits wait for no standby."""
    session = postgres.Connection(hook.CONNINFO + " options='-c synchronous_commit=local'")
    return session.run(text)


def set_names(value):
    literal = "'%s'" % value.replace("'", "''")
    admin("ALTER SYSTEM SET synchronous_standby_names = " + literal)
    admin("SELECT pg_reload_conf()")
    hook.wait_for(lambda: admin("SELECT current_setting('synchronous_standby_names') = " + literal) == [("t",)])


def wait_for_state(name, state):
    """pg_basebackup confirms only whole WAL segments."""
    def reached():
        if name == "pg_basebackup" and admin("SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn IS NULL"):
            admin("SELECT pg_switch_wal()")
        admin("SELECT pg_logical_emit_message(true, 'test', '')")
        return (name, state) in admin("SELECT application_name, sync_state FROM pg_stat_replication WHERE state = 'streaming'")
    hook.wait_for(reached, 30, "%s to be %s" % (name, state))


@contextlib.contextmanager
def synchronous(names):
    set_names(names)
    try:
        yield
    finally:
        set_names("")


@contextlib.contextmanager
def wal_kept():
    """A client has no slot, so a base backup's checkpoint could otherwise remove the WAL that it has not read yet."""
    admin("SELECT pg_create_physical_replication_slot('kept_%d', true)" % (number := next(_slots)))
    try:
        yield
    finally:
        admin("SELECT pg_drop_replication_slot('kept_%d')" % number)


@contextlib.contextmanager
def client(program, *arguments, name=None, url=hook.CONNINFO):
    """Runs in an empty directory. Without a name, the program uses its own."""
    with tempfile.TemporaryDirectory() as directory, wal_kept():
        process = subprocess.Popen([program, "-d", url + (" application_name='%s'" % name if name else ""), *arguments],
                                   cwd=directory, stdout=subprocess.DEVNULL, start_new_session=True)
        connected = "SELECT 1 FROM pg_stat_replication WHERE application_name = '%s'" % (name or program)
        try:
            hook.wait_for(lambda: admin(connected), 30, program)
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            hook.wait_for(lambda: not admin(connected.replace("1", "pg_terminate_backend(pid)", 1)))


def receivewal(name=None):
    return client("pg_receivewal", "-D", ".", "--synchronous", name=name)


def basebackup():
    return client("pg_basebackup", "-D", ".", "--checkpoint=fast", "--max-rate=32k", "--no-sync")


@contextlib.contextmanager
def standby():
    """Its name is walreceiver."""
    directory = hook.SERVER + "-standby"
    try:
        hook.cluster("standby", directory, hook.SERVER)
        hook.wait_for(lambda: admin("SELECT 1 FROM pg_stat_replication WHERE application_name = 'walreceiver' AND replay_lsn IS NOT NULL"), 30)
        yield
    finally:
        hook.cluster("remove", directory)
