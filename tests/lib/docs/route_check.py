"""The check-route command that the guides of all stacks share."""
import re
import shlex

import guides
from example_apps import GUIDE_URL


def count_with(tool):
    """The command that the guide's table gives for --count."""
    return re.search(r"(?m)^\| %s \| `--count '(.*?)'`" % tool, guides.read("exactly-once"))[1]


def command(url=GUIDE_URL, count=None):
    """The guide's command, with the reader's own URL and count."""
    start, printed = guides.blocks("exactly-once", "Check your route")[0].replace(GUIDE_URL, shlex.quote(url)).split("--count ")
    return "%s--count %s" % (start, shlex.quote(count) if count else printed)
