"""The Python adapters of the conformance suite. The copied Django app runs on Debian's Django, and the wheel on conda-forge's packages."""
import pathlib
import shutil
import zipfile

import conda
import hook
import stack_apps
from app_databases import MariaDB, PostgreSQL, SQLite
from library_version import VERSION

WHEEL = pathlib.Path(hook.BUILD, "sdk/packages/hookonce-%s-py3-none-any.whl" % VERSION)
MARKS = "CREATE TABLE webhook_marks (id CHAR(64) NOT NULL PRIMARY KEY, created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP)"
SQLALCHEMY_LACKS = {"invalid": "SQLAlchemy has no validation before a save", "parallel": "a session must not be used concurrently"}
DRIVER_LACKS = {"invalid": "psycopg has no models", "after commit": "psycopg has no callbacks"}
DJANGO_LACKS = {"parallel": "each thread has a connection of its own"}
SHARED_TRANSACTION = {"parallel nested rollback": "the branches share one transaction, so the rollback undoes both, also without hookonce"}


class FromWheel(stack_apps.Application):
    method, source = "function", "python_app.py"

    def install(self):
        with zipfile.ZipFile(WHEEL) as wheel:
            wheel.extractall(self.directory)
        if self.library != "django":  # which has a migration
            self.database.sql(MARKS)
        shutil.copy(stack_apps.SOURCES / "python_steps.py", self.directory)
        return [conda.program("python"), shutil.copy(stack_apps.SOURCES / self.source, self.directory)]


class FlaskSQLAlchemy(FromWheel):
    library, databases, variables = "sqlalchemy", (MariaDB, PostgreSQL, SQLite), {"ADAPTER": "sqlalchemy"}
    lacks, configures_level = SQLALCHEMY_LACKS, True


class AsyncSQLAlchemy(FromWheel):
    library, databases, variables = "sqlalchemy", (PostgreSQL, SQLite), {"ADAPTER": "async sqlalchemy"}
    lacks = SQLALCHEMY_LACKS


class Psycopg(FromWheel):
    library, databases, variables = "psycopg", (PostgreSQL,), {"ADAPTER": "psycopg"}
    lacks, refuses = DRIVER_LACKS, SHARED_TRANSACTION


class AsyncPsycopg(FromWheel):
    library, databases, variables = "psycopg", (PostgreSQL,), {"ADAPTER": "async psycopg"}
    lacks, refuses = DRIVER_LACKS, SHARED_TRANSACTION


class Psycopg2(FromWheel):
    library, databases, variables = "psycopg2", (PostgreSQL,), {"ADAPTER": "psycopg2"}
    lacks = {**DRIVER_LACKS, "nested": "psycopg2 has no nested transactions"}


class DjangoFunction(FromWheel):
    library, databases, variables = "django", (SQLite, PostgreSQL), {"METHOD": "function"}
    source, lacks = "django_app.py", DJANGO_LACKS


class CopiedDjangoFunction(stack_apps.Django):
    """Only Debian's Python has MySQL's driver for Django."""
    method, library, databases, variables = "function", "django", (MariaDB,), {"METHOD": "function"}
    lacks = DJANGO_LACKS


class DjangoMiddleware(DjangoFunction):
    method, databases, variables = "middleware", (PostgreSQL, SQLite), {"METHOD": "middleware", "ATOMIC_REQUESTS": "1"}


class DjangoDecorator(stack_apps.Django):
    method, library, databases = "middleware", "django", (MariaDB, SQLite, PostgreSQL)
    lacks = DJANGO_LACKS


ADAPTERS = [Psycopg, AsyncPsycopg, Psycopg2, FlaskSQLAlchemy, AsyncSQLAlchemy, DjangoFunction, CopiedDjangoFunction, DjangoMiddleware, DjangoDecorator]
