"""The Node package's applications: once() with each library, and the deprecated applyOnce().

The libraries need a newer Node than Debian's, which comes from conda-forge. applyOnce() runs on the system's.
"""
import hashlib
import os
import pathlib
import shutil
import subprocess

import conda
import hook
import npm
import stack_apps
from app_databases import MariaDB, PostgreSQL, SQLite

VERSION = pathlib.Path(hook.ROOT, "src/sdk/VERSION").read_text().strip()
TARBALL = pathlib.Path(hook.BUILD, "sdk/packages/hookonce-%s.tgz" % VERSION)
PACKAGES = ("express@5.3.0", "fastify@5.12.10", "stripe@23.4.0", "pg@8.23.1", "postgres@4.3.0", "mysql2@3.27.0", "better-sqlite3@13.2.0",
            "libsql@0.5.29", "@libsql/client@0.18.0", "drizzle-orm@0.45.4", "kysely@0.29.10", "knex@3.3.0", "sequelize@6.37.8", "typeorm@1.1.4",
            "prisma@7.10.1", "@prisma/client@7.10.1", "@prisma/adapter-pg@7.10.1", "@prisma/adapter-mariadb@7.10.1", "@prisma/adapter-libsql@7.10.1",
            "typescript@7.1.2", "@types/node@24.19.5", "@types/express@5.0.6", "@types/pg@8.23.1", "@types/better-sqlite3@9.6.0")
PRISMA_SCHEMA = """
generator client {
  provider            = "prisma-client"
  output              = "%s"
  moduleFormat        = "esm"
  importFileExtension = "ts"
}
datasource db {
  provider = "%s"
}
model Order {
  id        Int    @id @default(autoincrement())
  sessionId String @map("session_id")
  @@map("orders")
}
"""


def node():
    return conda.program("node")


def generate_prisma(directory):
    """A client for each database. generate needs no schema engine, and would download one unless it is given a path."""
    env = {**os.environ, "CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": shutil.which("false")}
    for name, provider in ("pg", "postgresql"), ("mysql", "mysql"), ("sqlite", "sqlite"):
        pathlib.Path(directory, "schema.prisma").write_text(PRISMA_SCHEMA % (name, provider))
        subprocess.run([node(), "../node_modules/prisma/build/index.js", "generate", "--no-hints"], cwd=directory, env=env, check=True, timeout=hook.PATIENCE)


def create_project(directory, prisma=False, package=None):
    """Gives a directory the libraries, node_databases.mjs, and the package: the built one, or a directory of sources."""
    cache, modules = npm.install(*PACKAGES), pathlib.Path(directory, "node_modules")
    modules.mkdir()
    for library in pathlib.Path(cache, "node_modules").iterdir():
        (modules / library.name).symlink_to(library)
    if package:
        shutil.copytree(package, modules / "hookonce")
    else:
        subprocess.run(["tar", "-xzf", TARBALL, "-C", modules, "--transform=s/^package/hookonce/"], check=True)
    shutil.copy(stack_apps.SOURCES / "node_databases.mjs", directory)
    if prisma:
        name = "prisma-" + hashlib.sha256(PRISMA_SCHEMA.encode()).hexdigest()[:8]
        pathlib.Path(directory, "prisma").symlink_to(npm.derived(cache, name, generate_prisma))


class Once(stack_apps.Application):
    method, library = "function", "node"

    def install(self):
        create_project(self.directory, prisma=self.variables["LIBRARY"] == "prisma")
        self.database.sql((self.directory / "node_modules/hookonce/webhook_marks.sql").read_text())
        return [node(), "--no-warnings", shutil.copy(stack_apps.SOURCES / "node_once_app.mjs", self.directory)]


def once(library, framework, *databases, errors_unseen=()):
    members = {"variables": {"LIBRARY": library, "FRAMEWORK": framework}, "databases": databases, "errors_unseen": errors_unseen}
    return type(library[0].upper() + library[1:], (Once,), members)


class ApplyOnceExpress(stack_apps.Express):
    method, library, databases = "middleware", "node", (MariaDB, SQLite, PostgreSQL)


class ApplyOnceHttp(stack_apps.NodeHttp):
    method, library, databases = "middleware", "node", (PostgreSQL, MariaDB, SQLite)
    sees_body = False


ADAPTERS = [
    once("pg", "express", PostgreSQL),
    once("postgresJs", "fetch", PostgreSQL),
    once("mysql2", "fastify", MariaDB),
    once("betterSqlite3", "http", SQLite),
    once("nodeSqlite", "fetch", SQLite),
    once("libsql", "http", SQLite),
    once("libsqlClient", "fetch", SQLite),
    once("prisma", "fetch", MariaDB, PostgreSQL, SQLite),
    once("drizzle", "http", MariaDB, PostgreSQL, SQLite),
    once("drizzlePostgresJs", "fetch", PostgreSQL),
    once("drizzleLibsql", "http", SQLite),
    once("kysely", "fastify", SQLite, PostgreSQL, MariaDB, errors_unseen=("mysql", "sqlite")),
    once("knex", "express", MariaDB, PostgreSQL, SQLite),
    once("sequelize", "express", PostgreSQL, MariaDB, errors_unseen=("mysql", "sqlite")),  # its SQLite driver would have to be compiled
    once("typeorm", "http", MariaDB, PostgreSQL, SQLite),
    ApplyOnceExpress,
    ApplyOnceHttp,
]
