"""The configured clusters, and sessions on their leaders."""
import configparser
import contextlib
import os
import re
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg2
import psycopg2.extensions

# These override the settings of a site's database, and make a row's text the same on every server.
OPTIONS = " ".join("-c " + setting for setting in (
    "search_path=pg_catalog", "synchronous_commit=on", "default_transaction_read_only=off", "statement_timeout=0",
    "lock_timeout=0", "idle_in_transaction_session_timeout=0", "client_min_messages=warning", "role=none",
    "TimeZone=UTC", "DateStyle=ISO", "IntervalStyle=postgres", "extra_float_digits=3", "bytea_output=hex"))
DEFAULTS = {"connect_timeout": "10", "keepalives_idle": "10", "keepalives_interval": "5", "keepalives_count": "3",
            "tcp_user_timeout": "25000", "target_session_attrs": "read-write", "client_encoding": "UTF8",
            "application_name": "hookonce-cluster"}


class Failure(Exception):
    """An error whose message is meant for the operator."""


ERRORS = (Failure, psycopg2.Error, OSError)


def report(text: str) -> None:
    """Logs to stderr. A closed terminal must not stop a recovery."""
    with contextlib.suppress(OSError):
        print(text.strip(), file=sys.stderr, flush=True)


def quote(name: str) -> str:
    return '"%s"' % name.replace('"', '""')


def wait_until(done: Callable[[], object], interval: float = 0.05) -> None:
    while not done():
        time.sleep(interval)


class Session:
    """One connection in autocommit mode. It never reconnects, so a failover cannot go unnoticed."""

    def __init__(self, settings: dict[str, str]) -> None:
        self.connection = psycopg2.connect(psycopg2.extensions.make_dsn(**settings))
        self.connection.autocommit = True
        self.settings = {**settings, "host": self.connection.info.host, "port": str(self.connection.info.port)}

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.connection.close()

    def run(self, statement: str, *parameters: object) -> list[Any]:
        """Returns the rows of the last statement. Several statements are one transaction."""
        with self.connection.cursor() as cursor:
            cursor.execute(statement, parameters or None)
            rows: list[Any] = cursor.fetchall() if cursor.description else []
        return rows

    def column(self, statement: str, *parameters: object) -> list[Any]:
        return [row[0] for row in self.run(statement, *parameters)]

    def literal(self, value: object) -> str:
        with self.connection.cursor() as cursor:
            return str(cursor.mogrify("%s", (value,)).decode())

    def open(self, database: str) -> "Session":
        """The superuser's session in a site's database, in which ordinary triggers and event triggers do not fire.
        It must not touch the site's tables: merely planning a query can run the functions in their indexes."""
        options = self.settings["options"] + " -c session_replication_role=replica"
        if self.connection.server_version >= 170000:  # an event trigger can fire at login
            options += " -c event_triggers=off"
        return Session({**self.settings, "dbname": database, "options": options})

    def has_database(self, name: str) -> bool:
        return bool(self.run("SELECT 1 FROM pg_database WHERE datname = %s", name))

    def flush(self) -> str:
        """Returns a WAL position once everything before it is on disk and on the synchronous standby."""
        self.connection.notices.clear()
        position = self.column("SELECT pg_logical_emit_message(true, 'hookonce', '')")[0]
        if self.connection.notices:  # the wait for the standby was cancelled
            raise Failure(self.connection.notices[-1])
        return str(position)

    def terminate(self, processes: str, *parameters: object) -> None:
        """Terminates the backends whose pids a query returns, and waits until it returns none."""
        wait_until(lambda: not self.run("SELECT pg_terminate_backend(pid) FROM (%s) AS found (pid)" % processes, *parameters))


@dataclass
class Cluster:
    name: str
    settings: dict[str, str]
    patroni_port: int

    def connect(self, **overrides: str) -> Session:
        options = "%s %s" % (self.settings.get("options", ""), OPTIONS)
        try:
            return Session({**DEFAULTS, **self.settings, "dbname": "postgres", "options": options, **overrides})
        except psycopg2.Error as error:
            raise Failure("cluster %s: %s" % (self.name, error)) from error


Clusters = dict[str, Cluster]


def load(path: Path) -> Clusters:
    """Reads one section of libpq settings per cluster."""
    data = path.read_bytes()
    parser = configparser.ConfigParser(interpolation=None)
    try:
        parser.read_string(data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig"), str(path))
    except UnicodeError as error:
        raise Failure("%s is not UTF-8" % path) from error
    except configparser.Error as error:  # its text may quote a password
        raise Failure("%s: expected unique [cluster] sections of unique key = value lines" % path) from error
    if not parser.sections():
        raise Failure("%s names no cluster" % path)
    for variable in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[variable]  # PGHOSTADDR, for one, would redirect every cluster to the same server
    return {name: from_section(name, {key: unquote(value) for key, value in parser[name].items()}) for name in parser.sections()}


def from_section(name: str, settings: dict[str, str]) -> Cluster:
    """patroni_port is the only key that is not libpq's."""
    port = settings.pop("patroni_port", "8008")
    if not (re.fullmatch("[0-9]{1,5}", port) and 0 < int(port) < 65536):
        raise Failure("cluster %s: patroni_port must be a number from 1 to 65535" % name)
    return Cluster(name, settings, int(port))


def unquote(value: str) -> str:
    return value[1:-1] if len(value) > 1 and value[0] == value[-1] and value[0] in "'\"" else value


def named(clusters: Clusters, name: str) -> Cluster:
    if name not in clusters:
        raise Failure("unknown cluster %r; configured: %s" % (name, ", ".join(clusters)))
    return clusters[name]
