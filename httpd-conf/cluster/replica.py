"""Builds a copy of a site's database with logical replication, and verifies it."""
import contextlib
import os
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from typing import IO, Any

from psycopg2.errors import ObjectInUse, UndefinedObject
from psycopg2.extensions import make_dsn

from clusters import Failure, Session, wait_until

# Each table's name and columns, and whether it can be replicated. Publishing a table that has no
# replica identity would make the application's UPDATE and DELETE fail.
TABLES = """
SELECT c.oid::regclass::text,
       (SELECT coalesce(string_agg(quote_ident(attname), ', ' ORDER BY attname), '')
          FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
       relpersistence = 'p' AND EXISTS (
           SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate AND indisvalid
              AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident))
  FROM pg_class AS c
 WHERE relkind = 'r' AND relpersistence <> 't' AND c.oid >= 16384
   AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"""
# A move's slot and those of its initial copy. A failover can leave them on a server that later leads again.
OWN_SLOTS = "^hookonce_move_|^pg_[0-9]+_sync_"
SEQUENCES = "SELECT format('%I.%I', schemaname, sequencename), last_value FROM pg_sequences"
CHECKSUM = "sum(('x' || left(md5(ROW(%s)::text), 16))::bit(64)::bigint)"
BINDING_TABLES = """
SELECT c.oid::regclass::text FROM pg_class AS c JOIN pg_attribute ON attrelid = c.oid
 WHERE relname = 'webhook_handlers' AND relkind = 'r' AND attname IN ('handler', 'known_as') AND atttypid = 'text'::regtype
 GROUP BY c.oid HAVING count(*) = 2"""
# What precedes a function's OID in webhook_handlers.known_as.
KNOWN_HERE = "(SELECT format('%s/%s/', system_identifier, oid) FROM pg_control_system(), pg_database WHERE datname = current_database())"
# Each binding, and the present signature of its function, in the spelling of webhook_handlers_check.
BINDINGS = """
SET LOCAL quote_all_identifiers = off;
SELECT handler, known_as, coalesce(to_regprocedure(handler), (SELECT oid::regprocedure FROM pg_proc WHERE {here} || oid = known_as))::text
  FROM ONLY {table}"""
REBIND = """
SET LOCAL session_replication_role = replica;
UPDATE ONLY {table} SET handler = {signature}, known_as = {here} || to_regprocedure({signature})::oid
 WHERE (handler, known_as) IS NOT DISTINCT FROM {binding}"""


def client(program: str, session: Session, *arguments: str, stdin: IO[bytes] | None = None, stdout: IO[bytes] | None = None) -> None:
    """Runs pg_dump or psql on the session's database. The password stays off the command line."""
    settings = dict(session.settings)
    settings["options"] += " -c session_replication_role=replica"  # no triggers, no foreign key checks
    environment = {**os.environ, "PGPASSWORD": settings.pop("password", "")}
    result = subprocess.run([program, "--no-password", "--dbname", make_dsn(**settings), *arguments],
                            stdin=stdin, stdout=stdout or subprocess.DEVNULL, stderr=subprocess.PIPE, env=environment)
    if result.returncode != 0:
        raise Failure("%s failed: %s" % (program, result.stderr.decode(errors="replace")))


def fingerprint(session: Session, checksums: bool) -> dict[str, Any]:
    found = {"sequence " + name: value for name, value in session.run(SEQUENCES)}
    found["large objects"] = session.run("SELECT count(*), %s FROM pg_largeobject" % (CHECKSUM % "loid, pageno, data" if checksums else "0"))
    for table, columns, _ in session.run(TABLES):
        found["table " + table] = session.run("SELECT count(*), %s FROM ONLY %s" % (CHECKSUM % columns if checksums else "0", table))
    return found


def unsubscribe(copy: Session, name: str) -> None:
    """Drops the subscription but not its slot, so that it works without the source."""
    if copy.run("SELECT 1 FROM pg_subscription WHERE subname = %s", name):
        copy.run("ALTER SUBSCRIPTION {0} DISABLE; ALTER SUBSCRIPTION {0} SET (slot_name = NONE)".format(name))
        copy.run("SET client_min_messages = error; SET session_replication_role = replica; DROP SUBSCRIPTION %s; RESET ALL" % name)


def drop_slots(source: Session, site: str) -> None:
    """Drops the slots that moves have made for the site. A copy that is still subscribed can reconnect after it was
    disconnected, or drop a slot itself. The drop then fails, so both steps are repeated until no slot is left."""
    slots = "FROM pg_replication_slots WHERE database = %s AND slot_name ~ %s"
    while source.run("SELECT 1 " + slots, site, OWN_SLOTS):
        source.terminate("SELECT active_pid " + slots + " AND active", site, OWN_SLOTS)
        with contextlib.suppress(ObjectInUse, UndefinedObject):
            source.run("SELECT pg_drop_replication_slot(slot_name) " + slots, site, OWN_SLOTS)


class Replica:
    """`name` names the publication, the subscription and its slot."""

    def __init__(self, original: Session, copy: Session, name: str) -> None:
        self.original, self.copy, self.name = original, copy, name
        self.published = [table for table, _, replicable in original.run(TABLES) if replicable]
        self.schema = self.current_schema()

    def current_schema(self) -> list[bytes]:
        """The dump's statements, apart from this move's own and psql's random \\restrict keys."""
        with tempfile.TemporaryFile() as dump:
            client("pg_dump", self.original, "--schema-only", stdout=dump)
            dump.seek(0)
            return [line for line in dump if line.strip() and not line.startswith((b"--", b"\\")) and self.name.encode() not in line]

    def transfer(self, *options: str) -> None:
        with tempfile.TemporaryFile() as dump:
            client("pg_dump", self.original, *options, stdout=dump)
            dump.seek(0)
            client("psql", self.copy, "-X", "-q", "--single-transaction", "-v", "ON_ERROR_STOP=1", "-f", "-", stdin=dump)

    def subscribe(self) -> None:
        tables = " FOR TABLE " + ", ".join("ONLY " + table for table in self.published) if self.published else ""
        self.original.run("SET LOCAL session_replication_role = replica; CREATE PUBLICATION %s%s" % (self.name, tables))
        self.original.run("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", self.name)
        source = make_dsn(**{**self.original.settings, "application_name": self.name + "_stream"})
        self.copy.run("SET LOCAL session_replication_role = replica; SET LOCAL log_min_error_statement = panic;"
                      "CREATE SUBSCRIPTION {0} CONNECTION {1} PUBLICATION {0} WITH (create_slot = false)".format(self.name, self.copy.literal(source)))

    def check_errors(self) -> None:
        """A subscription retries forever. PostgreSQL 15 and later count its errors."""
        if self.copy.connection.server_version >= 150000 and self.copy.run(
                "SELECT 1 FROM pg_stat_subscription_stats WHERE subname = %s AND apply_error_count + sync_error_count >= 3", self.name):
            raise Failure("replication keeps failing; the target's PostgreSQL log has the cause")

    def reached(self, position: str) -> bool:
        self.check_errors()
        confirmed = self.original.column("SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE slot_name = %s", position, self.name)
        if not confirmed:
            raise Failure("the replication slot was dropped; check ignore_slots in Patroni's configuration")
        return confirmed[0] and not self.copy.run("SELECT 1 FROM pg_subscription_rel WHERE srsubstate <> 'r'")

    def catch_up(self) -> None:
        """Waits until the copy has every published row that was committed before the call."""
        position = self.original.flush()
        wait_until(lambda: self.reached(position), 0.1)

    def copy_remainder(self) -> None:
        """Copies what replication does not: sequences, large objects, unlogged tables and those without a key."""
        if self.current_schema() != self.schema:
            raise Failure("the site's schema or privileges changed during the move")
        self.transfer("--data-only", *("--exclude-table-data=" + table for table in self.published))

    def copy_sequences(self) -> None:
        """Again, because a superuser may have used one since copy_remainder."""
        for sequence, value in self.original.run(SEQUENCES + " WHERE last_value IS NOT NULL"):
            self.copy.run("SELECT setval(%s, %s)", sequence, value)

    def refresh_bindings(self) -> None:
        """A binding finds a renamed handler by its OID, which is valid in one database only. The table's own trigger
        could renew it, but the site's triggers and functions would then run as the superuser."""
        for table in self.original.column(BINDING_TABLES):
            for handler, known_as, signature in self.original.run(BINDINGS.format(table=table, here=KNOWN_HERE)):
                if signature is not None:
                    self.copy.run(REBIND.format(table=table, here=KNOWN_HERE, signature=self.copy.literal(signature),
                                                binding=self.copy.literal((handler, known_as))))

    def refresh_views(self) -> None:
        views = "SELECT oid::regclass::text FROM pg_class WHERE relkind = 'm' AND (relispopulated OR %s) ORDER BY oid"
        populated = self.original.column(views, False)
        for view in self.copy.column(views, True):
            if view in populated:
                self.copy.run("SET LOCAL search_path = public; REFRESH MATERIALIZED VIEW " + view)

    def verify(self, checksums: bool) -> None:
        with ThreadPoolExecutor() as pool:
            original, copy = pool.map(lambda session: fingerprint(session, checksums), (self.original, self.copy))
        different = sorted(name for name in original.keys() | copy.keys() if original.get(name, ()) != copy.get(name, ()))
        if different:
            raise Failure("the copy differs in " + ", ".join(different))
