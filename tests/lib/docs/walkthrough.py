"""Follows a guide as its reader does: types its commands into one shell, and compares what they print with the output shown."""
import re
import subprocess
import time
import typing

import guides
from library_version import VERSION

BLOCK = re.compile(r"^#+ (?P<heading>[^\n]*)|^```(?P<language>\w*)\n(?P<code>.*?)^```$", re.M | re.S)
ELISION = "…"
VOLATILE = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|\b[0-9a-f]{32}\b|\b\d+ ms\b|^(\d+[smh] )+", re.M)
# These only look at work that goes on in the background, so a reader who is too quick simply repeats them.
LOOKS = re.compile(r"((sqlite3 \S+ 'SELECT |sudo hookonce (show|causes|doctor|selftest)\b).*\n)+")
PATIENCE_SECONDS = 120


class Step(typing.NamedTuple):
    heading: str
    language: str
    code: str
    shown: str | None = None


def steps(guide):
    """A guide's blocks. A block of text is the output of the commands before it, under the same heading."""
    found, heading = [], None
    for block in BLOCK.finditer(guides.read(guide)):
        if block["heading"]:
            heading = block["heading"]
        elif block["language"] == "text" and found and found[-1][:2] == (heading, "sh") and found[-1].shown is None:
            found[-1] = found[-1]._replace(shown=block["code"].replace("/VERSION", "/" + VERSION))
        else:
            found.append(Step(heading, block["language"], block["code"]))
    return found


def masked(text):
    """The lines without times, durations, passwords and the padding that depends on them."""
    return [" ".join(line.split()) + "\n" for line in VOLATILE.sub("* ", text).splitlines()]


def is_shown(printed, shown):
    pattern = "".join(r"(?:.*\n)*" if line == ELISION + "\n" else re.escape(line) for line in masked(shown))
    return re.fullmatch(pattern, "".join(masked(printed))) is not None


class Terminal:
    """One bash, which keeps its directory, variables and background jobs from step to step."""

    def __init__(self, command):
        self.shell = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.type("set -o pipefail; trap 'failed=1' ERR\n")

    def close(self):
        self.shell.communicate("kill $(jobs -p) 2>/dev/null; wait\n")

    def type(self, commands):
        """Returns whether every command succeeded, and the output."""
        self.shell.stdin.write("failed=0; {\n%s} </dev/null; echo \"@done $failed\"\n" % commands)
        self.shell.stdin.flush()
        printed = ""
        for line in self.shell.stdout:
            printed += line
            if line.endswith(("@done 0\n", "@done 1\n")):
                return line.endswith("0\n"), printed[:-len("@done 0\n")]
        raise AssertionError("the shell exited:\n" + commands + printed)

    def follow(self, step):
        """Runs a step's commands, and returns their output once it is as shown."""
        deadline = time.monotonic() + (PATIENCE_SECONDS if LOOKS.fullmatch(step.code) else 0)
        while True:
            succeeded, printed = self.type(step.code)
            if succeeded and (step.shown is None or is_shown(printed, step.shown)):
                return printed
            assert time.monotonic() < deadline, "%s:\n%s\nprinted:\n%s\nshown:\n%s" % (step.heading, step.code, printed[-4000:], step.shown)
            time.sleep(0.2)
