"""Base class and helpers for tests of the admin commands."""
import os
import subprocess

import hook

BUILD_INDEX = "purge", "--payload", "1000d", "--keys", "1000d"  # completes the search index, and keeps all events
NO_WORKER = "hookonce: no worker is running: to process them now, run hookonce worker --drain\n"


def read_terminal(fd):
    """All that a program writes to its terminal."""
    out = b""
    try:
        while True:
            got = os.read(fd, 65536)
            if not got:
                return out
            out += got
    except OSError:  # how Linux tells that the other side is closed
        return out


class HandsCase(hook.Case):
    def run_(self, *args, stdin=None, url=None):
        p = subprocess.run([hook.OPERATOR, args[0], "--database", url or self.db.url, *args[1:]],
                           env=hook.environment(), input=stdin, capture_output=True, text=True, timeout=120,
                           **({} if stdin is not None else {"stdin": subprocess.DEVNULL}))
        return p.returncode, p.stdout, p.stderr

    def ok(self, *args, **more):
        code, out, err = self.run_(*args, **more)
        if args[0] == "retry":  # these tests run no worker; test_actions.py checks the notice
            err = err.removesuffix(NO_WORKER)
        self.assertEqual((code, err), (0, ""), (args, out))
        return out
