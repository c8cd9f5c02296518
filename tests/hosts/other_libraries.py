"""Builds the source with libraries that Debian 12 does not use, with warnings as errors.

    other_libraries.py openssl-4 BUILD_DIRECTORY    builds with conda-forge's OpenSSL 4, and runs the unit tests
    other_libraries.py musl BUILD_DIRECTORY         only compiles, because the other libraries are not built for musl
"""
import os
import pathlib
import subprocess
import sys

import conda

OPENSSL = "openssl=4.0.1"
# The headers that musl's compiler may take from this system. It must not find those of glibc.
HEADERS = ("asm", "asm-generic", "linux", "curl", "openssl", "fastcgi.h", "fcgiapp.h", "json-c")


def make(build: str, *args: str) -> None:
    subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "B=" + build, "OPT=-O2", "WERROR=-Werror", *args], check=True, env={**os.environ, "MAKEFLAGS": ""})


def with_openssl_4(build: str) -> None:
    prefix = conda.install(pathlib.Path(build + "-tools", conda.digest(OPENSSL)).resolve(), OPENSSL)
    make(build, f"CPPFLAGS=-isystem {prefix}/include", f"CRYPTO_LIBS=-L{prefix}/lib -Wl,-rpath,{prefix}/lib -lcrypto", "all", build + "/tests")
    if f"{prefix}/lib/libcrypto.so.4" not in subprocess.check_output(["ldd", build + "/tests"], text=True):
        sys.exit(f"{build}/tests does not load libcrypto from {prefix}")
    subprocess.run(["pytest-3", "tests/unit"], check=True, env={**os.environ, "B": build})


def with_musl(build: str) -> None:
    include = pathlib.Path(build, "include")
    for directory in pathlib.Path("/usr/include"), pathlib.Path(f"/usr/include/{os.uname().machine}-linux-gnu"):
        for source in (directory / name for name in HEADERS):
            for header in [source] if source.is_file() else source.rglob("*.h"):
                link = include / header.relative_to(directory)
                link.parent.mkdir(parents=True, exist_ok=True)
                link.unlink(missing_ok=True)
                link.symlink_to(header)
    make(build, "CC=musl-gcc", f"CPPFLAGS=-isystem {include}", build + "/hookonce.a", *(f"{build}/main/{name}.o" for name in ("fcgi", "cli", "dashboard")))


if __name__ == "__main__":
    {"openssl-4": with_openssl_4, "musl": with_musl}[sys.argv[1]](sys.argv[2])
