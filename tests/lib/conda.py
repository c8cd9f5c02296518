"""Installs pinned programs from conda-forge, outside the source tree. Safe for parallel test processes.
Without micromamba it installs none, and their tests are skipped, except in CI.

    conda.py                        installs all of them
    conda.py PROGRAM ARGUMENT...    runs one
"""
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

import skips

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "hookonce", "conda")
PROGRAMS = {"gitea": "gitea=1.25.5", "minio": "minio-server=2025.01.20.14.49.07", "docker-compose": "docker-compose=5.5.1",
            "python": "python=3.13.16", "mysqld": "mysql-server=8.4.2", "actionlint": "actionlint=1.7.12"}
# Debian 12 has no SQLAlchemy 2, and its mypy is too old for these packages' types.
LIBRARIES = {"python": ("sqlalchemy=2.1.4", "greenlet=3.5.5", "psycopg=3.2.3", "psycopg-pool=3.3.0", "psycopg2=2.9.9", "asyncpg=0.31.0", "aiosqlite=0.22.1",
                        "pymysql=1.2.0", "django=6.0.3", "flask=3.1.3", "flask-sqlalchemy=3.1.1", "fastapi-core=0.136.3", "starlette=1.6.0",
                        "uvicorn=0.54.0", "stripe=14.4.1", "setuptools=84.0.0", "mypy=1.20.0", "types-psycopg2=2.9.21.20250121")}


def install(prefix: pathlib.Path, *packages: str) -> pathlib.Path:
    """Creates an environment, unless it exists. Returns prefix, whose name must change with the packages."""
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open("%s.lock" % prefix, "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "complete").exists():
            if shutil.which("micromamba") is None:
                raise unittest.SkipTest("%s comes from conda-forge: install micromamba to test with it" % packages[0].split("=")[0])
            shutil.rmtree(prefix, ignore_errors=True)
            subprocess.run(["micromamba", "create", "-q", "-y", "-p", str(prefix), "--override-channels", "-c", "conda-forge", *packages], check=True)
            (prefix / "complete").touch()
    return prefix


def digest(*packages: str) -> str:
    return hashlib.sha256(" ".join(packages).encode()).hexdigest()[:8]


def program(name: str) -> pathlib.Path:
    """Returns the path of a program, after installing it if necessary."""
    libraries = LIBRARIES.get(name, ())
    suffix = "-" + digest(*libraries) if libraries else ""
    return install(CACHE / (PROGRAMS[name].replace("=", "-") + suffix), PROGRAMS[name], *libraries) / "bin" / name


if __name__ == "__main__":
    for each in sys.argv[1:2] or PROGRAMS:
        with skips.outside_pytest():
            path = program(each)
            if sys.argv[1:]:
                os.execv(path, [path, *sys.argv[2:]])
