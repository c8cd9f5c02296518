"""Builds and tests the source with the compiler and library versions of an Ubuntu release. They come from conda-forge,
except libfcgi, whose version is the same in Debian.

    ubuntu.py 22.04|24.04 BUILD_DIRECTORY
"""
import os
import pathlib
import re
import subprocess
import sys

import conda

# The nearest versions that conda-forge can combine: Ubuntu 22.04 has glibc 2.35 and OpenSSL 3.0.2, and 24.04 has OpenSSL 3.0.13.
PACKAGES = {"22.04": ("gcc_impl_linux-64=11.4.0", "sysroot_linux-64=2.34", "libcurl=7.81.0", "libpq=14.5", "json-c=0.15", "openssl=3.0.7"),
            "24.04": ("gcc_impl_linux-64=13.3.0", "sysroot_linux-64=2.39", "libcurl=8.5.0", "libpq=16.2", "json-c=0.17", "openssl=3.2.1")}
SYSTEM_LIBRARIES = "/usr/lib/x86_64-linux-gnu"
# The newer release gets only these tests, which use each library.
SAMPLE = ["tests/integration/" + name for name in ("receive/test_cgi.py", "database/test_connections.py::Logins", "outbox/test_dispatch.py")]
# These quick tests cannot pass in this imitation of the older release.
OMITTED = ("deploy/test_binaries.py::Binary::test_hardened",  # the programs find conda-forge's libraries by an RPATH
           "database/test_connections.py::Availability::test_name_with_two_addresses",  # its libpq is built without TCP_USER_TIMEOUT
           "forward/test_sink_settings.py::Proxy::test_loopback_is_reached_directly")  # this libcurl leaves app.localhost to systemd-resolved


def variables(release: str, prefix: pathlib.Path) -> list[str]:
    """Returns make's variables, with the options that Ubuntu's compiler has by default."""
    cppflags = f"-isystem {prefix}/include -idirafter /usr/include"
    ldflags = f"-L{prefix}/lib -Wl,-rpath,{prefix}/lib,--allow-shlib-undefined"
    if release == "24.04":  # its C library is newer than that of Debian 12
        libc = prefix / "x86_64-conda-linux-gnu/sysroot/lib64"
        cppflags += " -D_FORTIFY_SOURCE=3"
        ldflags += f" -Wl,--dynamic-linker={libc}/ld-linux-x86-64.so.2,--disable-new-dtags,-rpath,{libc}:{SYSTEM_LIBRARIES}"
    return [f"CC={prefix}/bin/x86_64-conda-linux-gnu-gcc", "OPT=-O2", "WERROR=-Werror", "CFLAGS=-Wformat-security -fcf-protection", "PQ_CFLAGS=", "JSON_CFLAGS=",
            "CPPFLAGS=" + cppflags, "LDFLAGS=" + ldflags, f"FCGI_LIBS={SYSTEM_LIBRARIES}/libfcgi.so", f"CRITERION_LIBS={SYSTEM_LIBRARIES}/libcriterion.so"]


def check_libraries(build: str, prefix: pathlib.Path) -> None:
    """With this system's libraries, the tests would pass and show nothing. libcurl is loaded in the same way as libpq."""
    run = subprocess.run([build + "/hookonce", "migrate", "--database", "host=/proc/nowhere"], env={"LD_DEBUG": "libs"}, capture_output=True, text=True)
    for library in ("libpq", "libjson-c", "libcrypto"):
        if not re.search(rf"calling init: {re.escape(str(prefix))}/\S*/{library}\.so", run.stderr):
            sys.exit(f"{build}/hookonce does not load {library} from {prefix}")


def main(release: str, build: str) -> int:
    # Not in the home directory's cache, because some tests run the programs as other users.
    prefix = conda.install(pathlib.Path(build + "-tools", conda.digest(*PACKAGES[release])).resolve(), *PACKAGES[release])
    make = ["make", "-s", f"-j{os.cpu_count()}", "B=" + build, *variables(release, prefix)]
    options = os.environ.get("PYTEST_ADDOPTS", "") + "".join(" --deselect tests/integration/" + test for test in OMITTED)
    os.environ.update(B=build, MAKEFLAGS="", PYTEST_ADDOPTS=options)
    subprocess.run([*make, "all"], check=True)
    check_libraries(build, prefix)
    if release == "22.04":
        return subprocess.call([*make, "test"])
    return subprocess.call(["pytest-3", "-n", "3", "-m", "not slow", *SAMPLE])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
