"""The one list of reasons for which a test may be skipped in CI, which is any run of .ci/run. Every other skip fails there.

A test that can never apply to its class is not skipped, but left out: see applicable.py."""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import typing
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]


class Allowed(typing.NamedTuple):
    pattern: str  # matches a part of the skip's reason
    why: str
    when: typing.Callable[[], bool] | None = None  # None: always


def fails(*command: str) -> bool:
    return shutil.which(command[0]) is None or subprocess.run(command, cwd=TESTS, capture_output=True).returncode != 0


def may_lack() -> bool:
    """GitHub's jobs have root and the history, so there a test that misses one of them shows a fault."""
    return "GITHUB_ACTIONS" not in os.environ


def lacks_previous_release() -> bool:
    """Only its commit is needed: the tests replay what earlier releases did."""
    import releases  # here, because it imports hook, which reads the environment that conftest.py has yet to set
    return fails("git", "cat-file", "-e", pathlib.Path(releases.HERE, releases.PREVIOUS + ".commit").read_text().strip())


ALLOWED = (
    # Another run has these tests.
    Allowed("^run make test-boot$", "the step boot runs them"),
    Allowed("(?i)sanitizer", "the other steps run them without sanitizers", lambda: "asan" in os.environ.get("B", "")),
    Allowed("PostgreSQL 1[35]|without pg_upgrade", "the other steps run them on Debian's PostgreSQL", lambda: "PGBIN" in os.environ),
    # No run has these.
    Allowed("^run by make screenshot$", "it only makes the README's picture"),
    Allowed("needs Rails 7.1$", "Debian 12 has Rails 6.1"),
    # What .ci/run cannot get for itself.
    Allowed(r"\broot\b|right to mount", "a contributor need not be root", lambda: may_lack() and os.geteuid() != 0),
    Allowed("right to mount|right to create namespaces|CAP_SYS_PTRACE", "an unprivileged container lacks these rights",
            lambda: may_lack() and fails("unshare", "--mount", "--net", "--pid", "--fork", "true")),
    Allowed("^this checkout lacks", "a release's source has no history, and a shallow clone may be unable to fetch it",
            lambda: may_lack() and lacks_previous_release()),
)


def error(reason: str, is_guard: bool = False) -> str | None:
    """Returns the message with which a skip for this reason must fail, or None if it is allowed.
    The guard of a mutant may not use a reason that holds on every machine: it would never run."""
    rows = [row for row in ALLOWED if re.search(row.pattern, reason)]
    if not os.environ.get("CI") or any(row.when() if row.when else not is_guard for row in rows):
        return None
    return "skipped in CI, for a reason that tests/lib/skips.py does not allow here: " + reason


@contextlib.contextmanager
def outside_pytest() -> typing.Iterator[None]:
    """Applies the list to a script, such as a check of make lint."""
    try:
        yield
    except unittest.SkipTest as skipped:
        if message := error(str(skipped)):
            sys.exit(message)
        print("SKIPPED:", skipped, file=sys.stderr)
