"""Copies a site's schema and rows with pg_dump and pg_restore, each entry of the dump in the session that may safely restore it.

pg_dump runs none of the site's code, so the superuser dumps.
"""
import contextlib
import itertools
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator

from psycopg2.extensions import make_dsn

import catalog
import deputy
import owners
from clusters import Failure, Session, quote

# An entry of pg_restore --list is "NUMBER; CATALOGUE OID KIND SCHEMA NAME OWNER". A schema's name could pass for the
# second word of a kind, so these patterns go by the OID of the catalogue wherever the entry has one.
CONTAINER = re.compile(r"\d+; (2615|3079) ")  # schemas and extensions
CAST = re.compile(r"\d+; 2605 (\d+) ")
PRIVILEGE = re.compile(r"\d+; 0 0 ACL ")
# These evaluate none of the site's expressions, and may need a superuser: default privileges, event triggers,
# publications with their tables and schemas, large objects, and what is named.
INERT = re.compile(r"\d+; ((826|3466|6104|6106|6237|2613|2995) |0 0 (ACL|COMMENT|SECURITY LABEL|SEQUENCE OWNED BY|BLOBS) )")
# A cast has no owner, so it goes with the site's type or function that it uses.
CAST_OWNERS = owners.OBJECTS + """
SELECT d.objid::text, pg_get_userbyid(owner) FROM pg_depend AS d JOIN objects AS o ON (o.classid, o.objid) = (refclassid, refobjid)
 WHERE d.classid = 'pg_cast'::regclass AND is_sites"""


def client(program: str, session: Session, *arguments: str) -> bytes:
    """Runs pg_dump or pg_restore with the session's login, and returns its output. The password stays off the command line."""
    settings = dict(session.settings)
    environment = {**os.environ, "PGPASSWORD": settings.pop("password", "")}
    result = subprocess.run([program, "--no-password", "--dbname", make_dsn(**settings), *arguments],
                            stdin=subprocess.DEVNULL, capture_output=True, env=environment)
    if result.returncode != 0:
        raise Failure("%s failed: %s" % (program, result.stderr.decode(errors="replace")))
    return result.stdout


class Dump:
    def __init__(self, original: Session, path: str, options: tuple[str, ...]) -> None:
        self.path = path
        client("pg_dump", original, "--format=custom", "--compress=0", "--file", path, *options)
        listing = client("pg_restore", original, "--list", path).decode(errors="replace")
        self.entries = [line for line in listing.split("\n") if line[:1].isdigit()]

    def restore(self, session: Session, entries: list[str], *options: str) -> None:
        if entries:
            with tempfile.NamedTemporaryFile("w") as chosen:
                print(*(entry.partition(";")[0] for entry in entries), sep="\n", file=chosen, flush=True)
                client("pg_restore", session, "--single-transaction", "--use-list", chosen.name, *options, self.path)


@contextlib.contextmanager
def dumped(original: Session, *options: str) -> Iterator[Dump]:
    with tempfile.NamedTemporaryFile() as file:
        yield Dump(original, file.name, options)


def site_owners(original: Session, entries: list[str]) -> dict[str, str]:
    """Maps the entries that belong to the site to their owners. The longest name that ends an entry is its owner's."""
    is_superuser, casts = owners.roles(original), dict(original.run(CAST_OWNERS))
    endings = {" " + re.sub("[\r\n]", " ", role): role for role in sorted(is_superuser, key=lambda role: not is_superuser[role])}
    found = {}
    for entry in entries:
        owner = next((endings[entry[at:]] for at in range(len(entry)) if entry[at:] in endings), None)
        if cast := CAST.match(entry):
            owner = casts.get(cast[1])
        if owner is None and not entry.endswith(" "):
            raise Failure("the site's roles changed during the move")
        if owner is not None and not is_superuser[owner]:
            found[entry] = owner
    return found


def goes_first(entry: str, is_sites: bool) -> bool:
    """Schemas and extensions do, and the superusers' objects with their privileges."""
    if CONTAINER.match(entry):
        return True
    return not is_sites and bool(PRIVILEGE.match(entry) or not INERT.match(entry))


def copy_schema(original: Session, copy: Session, writer: Session) -> None:
    """`writer` is the deputy's session in the copy."""
    name = writer.settings["user"]
    with dumped(original, "--schema-only") as dump:
        owner = site_owners(original, dump.entries)
        first = [entry for entry in dump.entries if goes_first(entry, entry in owner)]
        rest = [entry for entry in dump.entries if not goes_first(entry, entry in owner)]
        # 1. The superusers' objects, while the copy has none of the site's code, and with their privileges before it gets any.
        dump.restore(copy, first)
        catalog.copy_owner(original, copy)
        # 2. The site's objects. The superuser hands them to their owners, who need no privilege for that.
        deputy.grant(copy, name, original.column(deputy.CREATION))
        deputy.grant_access(copy, name, deputy.WRITE)
        for role, entries in itertools.groupby((entry for entry in rest if not INERT.match(entry)), owner.__getitem__):
            dump.restore(writer, list(entries), "--no-owner")
            copy.run("REASSIGN OWNED BY %s TO %s" % (name, quote(role)))
        # 3. The rest. An owner may have revoked its own privileges, which the deputy then lacks too.
        dump.restore(copy, [entry for entry in rest if INERT.match(entry)])
        deputy.grant_access(copy, name, deputy.WRITE)


def copy_rows(original: Session, copy: Session, writer: Session, omitted: list[str]) -> None:
    """Copies the sequences, the large objects, and the rows of all tables but the omitted ones."""
    with dumped(original, "--data-only", *("--exclude-table-data=" + table for table in omitted)) as dump:
        dump.restore(writer, [entry for entry in dump.entries if not INERT.match(entry)])
        dump.restore(copy, [entry for entry in dump.entries if INERT.match(entry)])
