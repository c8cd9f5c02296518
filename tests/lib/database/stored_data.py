"""Snapshots of a database and of a spool, and the differences between them, in a form that JSON can hold.

A difference has the original times. Applying it shifts them, so that it seems to have just been written."""
import datetime
import hashlib
import json
import os
import pathlib
import re
import subprocess

# Times further from the recording are not the clock's: they are an event's own time, or stand for a state such as "parked".
CLOCK_RANGE = datetime.timedelta(days=100)
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)?\+00")
SPOOL_MAGIC, CHECKSUM_BYTES = b"hookonce-spool ", 32
MICROSECOND = datetime.timedelta(microseconds=1)

COLUMNS = """
SELECT relname, attname, atttypid IN ('timestamptz'::regtype, 'timestamptz[]'::regtype),
       EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND attnum = ANY (indkey))
  FROM pg_class AS c JOIN pg_attribute ON attrelid = c.oid
 WHERE relnamespace = current_schema::regnamespace AND relkind = 'r' AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
 ORDER BY relname, attnum"""
SEQUENCES = "SELECT sequencename, last_value FROM pg_sequences WHERE schemaname = current_schema AND last_value IS NOT NULL"


def now() -> str:
    return str(datetime.datetime.now(datetime.timezone.utc))


def definitions(db) -> list[str]:
    """Returns the lines of a dump of the schema, without comments and psql's commands."""
    dump = subprocess.run(["pg_dump", "--schema-only", "-d", db.url], capture_output=True, text=True, check=True).stdout
    return [line for line in dump.splitlines() if not line.startswith(("--", "\\"))]


class Shift:
    """Moves the times of a recording forward, so that its end is now."""

    def __init__(self, end: str):
        self.end = datetime.datetime.fromisoformat(end)
        self.by = datetime.datetime.now(datetime.timezone.utc) - self.end

    def timestamp(self, found: re.Match) -> str:
        time = datetime.datetime.fromisoformat(found[0])
        return str(time + self.by) if abs(time - self.end) < CLOCK_RANGE else found[0]

    def microseconds(self, time: str | bytes | int) -> int:
        return int(time) + self.by // MICROSECOND


class Table:
    def __init__(self, name: str):
        self.name, self.columns, self.times, self.key = name, [], [], []

    def rows(self, db) -> dict[tuple, dict]:
        """Returns the rows by their primary key, or else by their position. A row has a text for each value that is not null."""
        values = ", ".join("'{0}', \"{0}\"::text".format(column) for column in self.columns)
        query = 'SET LOCAL TimeZone = UTC; SELECT ctid, json_strip_nulls(json_build_object(%s)) FROM "%s"' % (values, self.name)
        rows = {position: json.loads(row) for position, row in db.sql(query)}
        return {tuple(row[column] for column in self.key) or position: row for position, row in rows.items()}

    def difference(self, before: dict, after: dict) -> dict:
        def where(row):
            return {column: row.get(column) for column in self.key or self.columns}

        def changed(old, new):
            return {column: new.get(column) for column in self.columns if old.get(column) != new.get(column)}

        parts = {"delete": [where(row) for key, row in before.items() if key not in after],
                 "update": [[where(before[key]), changed(before[key], row)] for key, row in after.items() if before.get(key, row) != row],
                 "insert": [row for key, row in after.items() if key not in before]}
        return {verb: rows for verb, rows in parts.items() if rows}

    def statements(self, difference: dict, shift: Shift):
        """Yields statements that each affect one row."""
        def literal(column, value):
            if value is None:
                return "NULL"
            if column in self.times:
                value = TIMESTAMP.sub(shift.timestamp, value)
            return "'%s'" % value.replace("'", "''")

        def where(key):
            return " AND ".join('"%s" %s %s' % (column, "IS" if value is None else "=", literal(column, value)) for column, value in key.items())

        for key in difference.get("delete", ()):
            yield 'DELETE FROM "%s" WHERE %s' % (self.name, where(key))
        for key, changes in difference.get("update", ()):
            assignments = ", ".join('"%s" = %s' % (column, literal(column, value)) for column, value in changes.items())
            yield 'UPDATE "%s" SET %s WHERE %s' % (self.name, assignments, where(key))
        for row in difference.get("insert", ()):
            values = ", ".join(literal(column, row.get(column)) for column in self.columns)
            yield 'INSERT INTO "%s" ("%s") OVERRIDING SYSTEM VALUE VALUES (%s)' % (self.name, '", "'.join(self.columns), values)


def tables_of(db) -> dict[str, Table]:
    tables = {}
    for name, column, is_time, is_key in db.sql(COLUMNS):
        table = tables.setdefault(name, Table(name))
        table.columns.append(column)
        if is_time == "t":
            table.times.append(column)
        if is_key == "t":
            table.key.append(column)
    return tables


def files_of(directory: str | None) -> dict[str, dict]:
    """A file's bytes become the characters of Latin-1. A directory has no content."""
    files = {}
    if directory and os.path.isdir(directory):
        for path in pathlib.Path(directory), *sorted(pathlib.Path(directory).rglob("*")):
            file = files[str(path.relative_to(directory))] = {"mode": path.stat().st_mode & 0o7777}
            if path.is_file():
                file.update(content=path.read_bytes().decode("latin-1"), modified_us=path.stat().st_mtime_ns // 1000)
    return files


class Snapshot:
    def __init__(self, db, spool: str | None):
        self.tables = tables_of(db)
        self.rows = {name: table.rows(db) for name, table in self.tables.items()}
        self.sequences = dict(db.sql(SEQUENCES))
        self.files = files_of(spool)

    def since(self, before: "Snapshot") -> dict:
        """Returns the difference, without its empty parts. A file that was removed is None."""
        tables = {name: table.difference(before.rows[name], self.rows[name]) for name, table in self.tables.items()}
        parts = {"tables": {name: difference for name, difference in tables.items() if difference},
                 "sequences": {name: value for name, value in self.sequences.items() if before.sequences.get(name) != value},
                 "spool": {name: self.files.get(name) for name in {**before.files, **self.files} if before.files.get(name) != self.files.get(name)}}
        return {name: part for name, part in parts.items() if part}

    def additions_to(self, other: "Snapshot") -> dict:
        """Returns the difference to a database that lacks some rows. The rows that both have may differ only in their times,
        and in known_as, which identifies the database."""
        difference = self.since(other)
        for name, rows in difference.get("tables", {}).items():
            changed = {column for _, changes in rows.pop("update", ()) for column in changes}.difference(self.tables[name].times, ["known_as"])
            assert not changed and "delete" not in rows, "the table %s differs: %s" % (name, changed or rows["delete"][:3])
        return difference


def apply_to_database(difference: dict, db, shift: Shift) -> None:
    """Triggers do not fire, because the difference has their effects."""
    tables = tables_of(db)
    statements = [statement + " RETURNING 1" for name, rows in difference.get("tables", {}).items() for statement in tables[name].statements(rows, shift)]
    statements += ["SELECT setval('%s', %s)" % pair for pair in difference.get("sequences", {}).items()]
    affected = db.sql(";".join(("SET LOCAL session_replication_role = replica", *statements)))
    assert len(affected) == len(statements), "the database lacks a row that the recorded run changed"


def shifted_spool_file(content: bytes, shift: Shift) -> bytes:
    """Changes the time of arrival, and with it the checksum."""
    record, checksum = content[:-CHECKSUM_BYTES], content[-CHECKSUM_BYTES:]
    assert checksum == hashlib.sha256(record).digest(), "the recorded spool file does not end with its SHA-256"
    record = re.sub(rb"(?<=\0)\d{16}(?=\n)", lambda arrival: b"%d" % shift.microseconds(arrival[0]), record, count=1)
    return record + hashlib.sha256(record).digest()


def apply_to_spool(difference: dict, directory: str | None, shift: Shift) -> None:
    for name, file in difference.get("spool", {}).items():
        path = pathlib.Path(directory, re.sub(r"(?<=/)\d{16}(?=\.)", lambda arrival: str(shift.microseconds(arrival[0])), name))
        if file is None:
            path.unlink()
            continue
        if "content" in file:
            content = file["content"].encode("latin-1")
            path.write_bytes(shifted_spool_file(content, shift) if content.startswith(SPOOL_MAGIC) else content)
            os.utime(path, ns=(shift.microseconds(file["modified_us"]) * 1000,) * 2)
        else:
            path.mkdir(exist_ok=True)
        path.chmod(file["mode"])
