"""Builds a copy of a site's database with logical replication, and verifies it."""
import contextlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from psycopg2.errors import ObjectInUse, UndefinedObject
from psycopg2.extensions import make_dsn

import deputy
import dump
import owners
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
KNOWN_HERE = "SELECT format('%s/%s/', system_identifier, oid) FROM pg_control_system(), pg_database WHERE datname = current_database()"
# Each binding, and the present signature of its function, in the spelling of webhook_handlers_check.
BINDINGS = """
SET LOCAL quote_all_identifiers = off;
SELECT handler, known_as, coalesce(to_regprocedure(handler), (SELECT oid::regprocedure FROM pg_proc WHERE {here} || oid = known_as))::text
  FROM ONLY {table}"""
REBIND = """
UPDATE ONLY {table} SET handler = {signature}, known_as = {here} || to_regprocedure({signature})::oid
 WHERE (handler, known_as) IS NOT DISTINCT FROM {binding}"""
ORIGIN_TABLES = """
SELECT c.oid::regclass::text FROM pg_class AS c JOIN pg_attribute ON attrelid = c.oid
 WHERE relname = 'hookonce_origin' AND relkind = 'r' AND attname = 'known_as' AND atttypid = 'text'::regtype"""
# The relations of some kinds, whether each is populated, and whether a superuser owns it.
RELATIONS = ("SELECT oid::regclass::text, relispopulated, relowner IN (" + owners.SUPERUSERS + ")"
             " FROM pg_class WHERE relkind = ANY (%s) AND relpersistence <> 't' AND oid >= 16384 ORDER BY oid")
# A subscription applies rows as its owner. Before PostgreSQL 16, only a superuser can be made that owner, but it need not stay
# one: no other session sees the deputy as a superuser, because this is one transaction. The event trigger keeps the site's
# code from giving the subscription another login, such as the server's own.
SUBSCRIBE = """
SET LOCAL log_min_error_statement = panic;
CREATE SUBSCRIPTION {name} CONNECTION {source} PUBLICATION {name} WITH (create_slot = false{options});
ALTER ROLE {name} SUPERUSER; ALTER SUBSCRIPTION {name} OWNER TO {name}; ALTER ROLE {name} NOSUPERUSER;
CREATE SCHEMA {name};
CREATE FUNCTION {name}.refuse() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
    AS $$ BEGIN IF session_user = '{name}' THEN RAISE insufficient_privilege; END IF; END $$;
CREATE EVENT TRIGGER {name} ON ddl_command_start WHEN TAG IN ('ALTER SUBSCRIPTION') EXECUTE FUNCTION {name}.refuse();
ALTER EVENT TRIGGER {name} ENABLE ALWAYS"""


def fingerprint(session: Session, as_deputy: Session, checksums: bool) -> dict[str, Any]:
    found = {"sequence " + name: value for name, value in session.run(SEQUENCES)}
    found["large objects"] = session.run("SELECT count(*), %s FROM pg_largeobject" % (CHECKSUM % "loid, pageno, data" if checksums else "0"))
    for table, columns, _ in session.run(TABLES):
        found["table " + table] = as_deputy.run("SELECT count(*), %s FROM ONLY %s" % (CHECKSUM % columns if checksums else "0", table))
    return found


def unsubscribe(copy: Session, name: str) -> None:
    """Drops the subscription but not its slot, so that it works without the source."""
    if copy.run("SELECT 1 FROM pg_subscription WHERE subname = %s", name):
        copy.run("ALTER SUBSCRIPTION {0} DISABLE; ALTER SUBSCRIPTION {0} SET (slot_name = NONE)".format(name))
        copy.run("SET LOCAL client_min_messages = error; DROP SUBSCRIPTION {0}; DROP SCHEMA IF EXISTS {0} CASCADE".format(name))


def drop_slots(source: Session, site: str) -> None:
    """Drops the slots that moves have made for the site. A copy that is still subscribed can reconnect after it was
    disconnected, or drop a slot itself. The drop then fails, so both steps are repeated until no slot is left."""
    slots = "FROM pg_replication_slots WHERE database = %s AND slot_name ~ %s"
    while source.run("SELECT 1 " + slots, site, OWN_SLOTS):
        source.terminate("SELECT active_pid " + slots + " AND active", site, OWN_SLOTS)
        with contextlib.suppress(ObjectInUse, UndefinedObject):
            source.run("SELECT pg_drop_replication_slot(slot_name) " + slots, site, OWN_SLOTS)


class Replica:
    """`original` and `copy` are the superuser's sessions, and `reader` and `writer` the deputy's in the same databases.
    The deputy's name also names the publication, the subscription and its slot."""

    def __init__(self, original: Session, copy: Session, reader: Session, writer: Session) -> None:
        self.original, self.copy, self.reader, self.writer, self.name = original, copy, reader, writer, writer.settings["user"]
        self.published = [table for table, _, replicable in original.run(TABLES) if replicable]
        self.schema = self.current_schema()

    def current_schema(self) -> list[bytes]:
        """The dump's statements, apart from this move's own and psql's random \\restrict keys."""
        return [line for line in dump.client("pg_dump", self.original, "--schema-only").splitlines()
                if line.strip() and not line.startswith((b"--", b"\\")) and self.name.encode() not in line]

    def copy_schema(self) -> None:
        dump.copy_schema(self.original, self.copy, self.writer)

    def subscribe(self) -> None:
        """The source sends as the deputy too, because the site could replace a table with a view before its turn."""
        tables = " FOR TABLE " + ", ".join("ONLY " + table for table in self.published) if self.published else ""
        self.original.run("CREATE PUBLICATION {0}{1}; ALTER ROLE {0} REPLICATION".format(self.name, tables))
        self.original.run("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", self.name)
        source = make_dsn(**{**self.reader.settings, "application_name": self.name + "_stream"})
        # Otherwise these versions would apply rows as each table's owner, and refuse a source that asks for no password.
        options = ", run_as_owner = true, password_required = false" if self.copy.connection.server_version >= 160000 else ""
        self.copy.run(SUBSCRIBE.format(name=self.name, source=self.copy.literal(source), options=options))

    def analyze(self) -> None:
        """Only a relation's owner may analyze or refresh it, so the superuser does both for its own, which use nothing of the site's."""
        for table, _, is_superusers in self.copy.run(RELATIONS, ["r", "p"]):
            (self.copy if is_superusers else self.writer).run("ANALYZE " + table)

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
        dump.copy_rows(self.original, self.copy, self.writer, self.published)

    def copy_sequences(self) -> None:
        """Again, because a superuser may have used one since copy_remainder."""
        for sequence, value in self.original.run(SEQUENCES + " WHERE last_value IS NOT NULL"):
            self.writer.run("SELECT setval(%s, %s)", sequence, value)

    def refresh_bindings(self) -> None:
        """A binding finds a renamed handler by its OID, which is valid in one database only. The table's own trigger
        could renew it, but the site's triggers would then fire too, and change rows that are already verified."""
        old, new = (session.literal(session.column(KNOWN_HERE)[0]) for session in (self.original, self.copy))
        for table in self.original.column(BINDING_TABLES):
            for handler, known_as, signature in self.reader.run(BINDINGS.format(table=table, here=old)):
                if signature is not None:
                    self.writer.run(REBIND.format(table=table, here=new, signature=self.writer.literal(signature),
                                                  binding=self.writer.literal((handler, known_as))))

    def forget_origins(self) -> None:
        """With the original's identity, the copy would look like a restored dump, and get reviews for missing events."""
        for table in self.original.column(ORIGIN_TABLES):
            self.writer.run("UPDATE ONLY %s SET known_as = ''" % table)

    def refresh_views(self) -> None:
        """A superuser's view gets no search_path, in which its functions could find the site's."""
        populated = [view for view, is_populated, _ in self.original.run(RELATIONS, ["m"]) if is_populated]
        for view, _, is_superusers in self.copy.run(RELATIONS, ["m"]):
            if view in populated and is_superusers:
                self.copy.run("REFRESH MATERIALIZED VIEW " + view)
            elif view in populated:
                self.writer.run("SET LOCAL search_path = public; REFRESH MATERIALIZED VIEW " + view)

    def drop_deputy(self) -> None:
        """Before the commit, after which nobody can enter the source's database to revoke the deputy's privileges."""
        for session in (self.original, self.copy):
            deputy.drop(session, self.name)

    def verify(self, checksums: bool) -> None:
        self.original.run("ALTER ROLE %s NOREPLICATION" % self.name)  # the site's code could drop other slots with it
        self.reader.run("BEGIN READ ONLY")  # never committed, so the site's code changes nothing on the source
        with ThreadPoolExecutor() as pool:
            original, copy = pool.map(fingerprint, (self.original, self.copy), (self.reader, self.writer), (checksums, checksums))
        different = sorted(name for name in original.keys() | copy.keys() if original.get(name, ()) != copy.get(name, ()))
        if different:
            raise Failure("the copy differs in " + ", ".join(different))
