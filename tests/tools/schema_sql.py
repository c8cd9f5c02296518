"""make schema: writes db/schema.sql, the current schema in reading order, and the list of schema_objects.py.

A freshly migrated database says which objects exist, and what the tables look like. Functions, views, indexes and
triggers are quoted from the last migration that defines them, because PostgreSQL prints them less readably.
schema_outline.txt gives each object its place and its comment.
"""
import dataclasses
import os
import re
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OUTLINE = Path(__file__).with_name("schema_outline.txt")
WIDTH = 116

# Columns with these names need no comment.
OBVIOUS = {"id", "provider", "endpoint", "event_id", "event_type", "created_at", "updated_at", "received_at"}

# How a migration defines an object. Only webhook_call is overloaded, and its first argument tells which one is meant.
DEFINITIONS = {
    "function": r"CREATE (?:OR REPLACE )?FUNCTION {name}\({first_argument}[^$]*\$\$.*?\$\$;",
    "view": r"CREATE (?:OR REPLACE )?VIEW {name} AS.*?;$",
    "index": r"CREATE (?:UNIQUE )?INDEX (?:IF NOT EXISTS )?{name}\s.*?;",
    "trigger": r"CREATE (?:CONSTRAINT )?TRIGGER {name}\s.*?;",
    "sequence": r"CREATE SEQUENCE {name}\b.*?;",
}

OBJECTS = """
SELECT CASE relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view' WHEN 'i' THEN 'index' WHEN 'S' THEN 'sequence'
                    ELSE 'relation' END, relname::text
  FROM pg_class AS c
 WHERE relnamespace = 'public'::regnamespace
   AND NOT EXISTS (SELECT FROM pg_depend  -- part of a constraint or an identity column
                    WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'i')
UNION ALL
SELECT 'function', proname || CASE WHEN count(*) OVER (PARTITION BY proname) > 1
                                   THEN '(' || proargtypes[0]::regtype || ')' ELSE '' END
  FROM pg_proc WHERE pronamespace = 'public'::regnamespace
UNION ALL
SELECT 'trigger', tgname FROM pg_trigger WHERE NOT tgisinternal"""

COLUMNS = """
SELECT attname, replace(format_type(atttypid, atttypmod), 'timestamp with time zone', 'timestamptz'),
       concat_ws(' ', CASE WHEN attidentity = 'a' THEN 'GENERATED ALWAYS AS IDENTITY' WHEN attnotnull THEN 'NOT NULL' END,
                 'DEFAULT ' || pg_get_expr(adbin, adrelid)),
       CASE WHEN attstorage <> typstorage THEN CASE attstorage WHEN 'm' THEN 'MAIN' WHEN 'e' THEN 'EXTERNAL' END END,
       to_jsonb(a) ->> 'attcompression' = 'l'  -- PostgreSQL 13 lacks the column
  FROM pg_attribute AS a JOIN pg_type AS t ON t.oid = atttypid
       LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
 WHERE attrelid = '{table}'::regclass AND attnum > 0 AND NOT attisdropped
 ORDER BY attnum"""

CONSTRAINTS = """
SELECT pg_get_constraintdef(oid, true) FROM pg_constraint
 WHERE conrelid = '{table}'::regclass AND contype IN ('p', 'u', 'f', 'c')
 ORDER BY position(contype::text IN 'pufc'), conname"""

OPTIONS = "SELECT replace(array_to_string(reloptions, ', '), '=', ' = ') FROM pg_class WHERE oid = '{table}'::regclass"

FULL_IDENTITY = "SELECT 1 FROM pg_class WHERE oid = '{table}'::regclass AND relreplident = 'f'"

PRIVATE_FUNCTIONS = """
SELECT proname FROM pg_proc
 WHERE pronamespace = 'public'::regnamespace AND NOT has_function_privilege('public', oid, 'EXECUTE') ORDER BY 1"""

# PostgreSQL's way of printing an expression, and a person's.
SIMPLER = (
    (r"(?<=')::(text|jsonb|regclass)\b", ""),
    (r"= ANY \(ARRAY\[(.*?)\]\)", r"IN (\1)"),
    (r"POSITION\(\((.*?)\) IN \((.*?)\)\)", r"position(\1 IN \2)"),
    (r"NULLIF", "nullif"),
)


class OutlineError(Exception):
    pass


@dataclasses.dataclass
class Entry:
    """A section or an object of the outline."""
    kind: str
    name: str
    comment: list = dataclasses.field(default_factory=list)  # lines
    columns: dict = dataclasses.field(default_factory=dict)  # name: comment


def read_outline(text):
    entries = []
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        if not line.startswith(" "):
            entries.append(Entry(*line.split(" ", 1)))
        elif column := re.match(r" +\.(\w+) +(.+)", line):
            entries[-1].columns[column[1]] = column[2]
        else:
            entries[-1].comment.append(line[4:])
    return entries


def check_outline(entries, sql):
    existing = set(sql(OBJECTS))
    listed = [(e.kind, e.name) for e in entries if e.kind not in ("title", "section")]
    problems = ["%s %s has no place" % o for o in sorted(existing - set(listed))]
    problems += ["%s %s does not exist" % o for o in listed if o not in existing]
    problems += ["%s %s is listed twice" % o for o in set(listed) if listed.count(o) > 1]
    problems += ["%s %s has no comment" % (e.kind, e.name) for e in entries if not e.comment]
    for table in (e for e in entries if e.kind == "table" and ("table", e.name) in existing):
        columns = {row[0] for row in sql(COLUMNS.format(table=table.name))}
        problems += ["column %s.%s has no comment" % (table.name, c) for c in sorted(columns - OBVIOUS - set(table.columns))]
        problems += ["column %s.%s does not exist" % (table.name, c) for c in sorted(set(table.columns) - columns)]
    if problems:
        raise OutlineError("\n".join("%s: %s" % (OUTLINE.name, p) for p in problems))


def simplify(expression):
    for pattern, replacement in SIMPLER:
        expression = re.sub(pattern, replacement, expression)
    return expression


def comment(lines):
    return "".join("-- %s\n" % line for line in lines)


def wrap(text, indent):
    return textwrap.fill(text, WIDTH, subsequent_indent=" " * indent, break_long_words=False, break_on_hyphens=False)


def column_lines(table, columns):
    name_width, type_width = (max(len(column[i]) for column in columns) for i in (0, 1))
    for name, data_type, rest, _, _ in columns:
        if name in table.columns:
            yield "    -- " + table.columns[name]
        line = "    %-*s %-*s %s" % (name_width, name, type_width, data_type, simplify(rest))
        yield wrap(line.rstrip(), 8) + ","


def table_sql(table, sql):
    columns = sql(COLUMNS.format(table=table.name))
    lines = list(column_lines(table, columns))
    lines += [wrap("    " + simplify(text), 8) + "," for text, in sql(CONSTRAINTS.format(table=table.name))]
    ((options,),) = sql(OPTIONS.format(table=table.name))
    text = "CREATE TABLE %s (\n%s\n)%s;\n" % (table.name, "\n".join(lines).rstrip(","), options and " WITH (%s)" % options)
    if sql(FULL_IDENTITY.format(table=table.name)):
        text += "ALTER TABLE %s REPLICA IDENTITY FULL;\n" % table.name
    if stored := ["ALTER %s SET STORAGE %s" % (name, storage) for name, _, _, storage, _ in columns if storage]:
        text += "ALTER TABLE %s\n    %s;\n" % (table.name, ",\n    ".join(stored))
    if compressed := ["ALTER %s SET COMPRESSION lz4" % name for name, _, _, _, lz4 in columns if lz4 == "t"]:
        text += ("DO $$ BEGIN\n    EXECUTE 'ALTER TABLE %s\n        %s';\n"
                 "EXCEPTION WHEN feature_not_supported OR syntax_error THEN\n"
                 "    RAISE DEBUG 'this server has no lz4';\nEND $$;\n" % (table.name, ",\n        ".join(compressed)))
    return text


def last_definition(entry, migrations):
    name, _, argument = entry.name.rstrip(")").partition("(")
    pattern = DEFINITIONS[entry.kind].format(name=name, first_argument=argument and r"\w+ " + argument)
    found = re.findall(r"^ *" + pattern, migrations, re.M | re.S)
    if not found:
        raise OutlineError("no migration defines the %s %s" % (entry.kind, entry.name))
    text = textwrap.dedent(found[-1]) if entry.kind == "index" else found[-1]  # some stand in a DO block
    return re.sub(r"^(CREATE (?:\w+ )?)(?:OR REPLACE |IF NOT EXISTS )", r"\1", text) + "\n"


def heading(entry):
    rule = "-- " + "=" * (WIDTH - 3) + "\n"
    return "\n" + rule + comment([entry.name]) + rule + comment(entry.comment)


def opening(entry, entries, sql):
    ((version,),) = sql("SELECT max(version) FROM hookonce_versions")
    sections = ", ".join(e.name for e in entries if e.kind == "section")
    return (comment(["%s, version %s" % (entry.name, version)]) + "--\n" + comment(entry.comment) + "--\n"
            + comment(textwrap.wrap("Sections: %s." % sections, WIDTH - 3)) + "\nSET check_function_bodies = off;\n")


def closing(sql):
    """The last section ends with what no object of the outline has: privileges and rows."""
    functions = ", ".join(name for name, in sql(PRIVATE_FUNCTIONS))
    rows = ", ".join("(%s,\0'%s')" % row for row in sql("SELECT version, name FROM hookonce_versions ORDER BY 1"))
    return "INSERT INTO hookonce_origin DEFAULT VALUES;\nINSERT INTO hookonce_versions (version, name) VALUES\n%s;\n\n%s\n%s;\n" % (
        wrap("    " + rows, 4).replace("\0", " "),
        "-- Only the owner may call these functions, and the roles that roles.sql names.",
        wrap("REVOKE ALL ON FUNCTION %s FROM PUBLIC" % functions, 4))


def generate(sql, outline=None):
    """Returns the text of db/schema.sql. sql runs a query in a migrated database, and returns the rows."""
    entries = read_outline(outline or OUTLINE.read_text())
    check_outline(entries, sql)
    migrations = "".join(path.read_text() for path in sorted(ROOT.glob("db/0*.sql")))
    parts = []
    for entry in entries:
        if entry.kind == "title":
            parts.append(opening(entry, entries, sql))
        elif entry.kind == "section":
            parts.append(heading(entry))
        else:
            parts.append(comment(entry.comment) + (table_sql(entry, sql) if entry.kind == "table" else last_definition(entry, migrations)))
    return "\n".join(parts + [closing(sql)])


def main():
    sys.path.insert(0, str(ROOT / "tests/lib"))
    import postgres
    import schema_objects

    cluster = ROOT / "tests/tools/cluster.sh"
    directory = tempfile.mkdtemp(prefix="hookschema")
    os.chmod(directory, 0o755)
    try:
        url = subprocess.run([cluster, "start", directory], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        sql = postgres.Session(url).run
        sql("SET client_min_messages = warning")
        schema_objects.PATH.write_text(schema_objects.generate(sql))
        (ROOT / "db/schema.sql").write_text(generate(sql))
    except (OutlineError, schema_objects.MigrationError, postgres.Refused) as error:
        sys.exit(str(error))
    finally:
        subprocess.run([cluster, "remove", directory], check=True)


if __name__ == "__main__":
    main()
