"""The dispatcher's statements (src/outbox/queue/*.sql), to run one at a time."""
import json
import pathlib
import re

import hook

TYPES = {int: "bigint", str: "text", list: "jsonb", dict: "jsonb"}


def text_of(name):
    paths = [path for part in ("src/outbox", "src/outbox/queue", "src/postgres") for path in pathlib.Path(hook.ROOT, part).glob("*.sql")]
    files = "".join(path.read_text() for path in paths)
    text = re.search(r"^-- (?:name|part): %s\n(.*?)(?=^-- (?:name|part): |\Z)" % name, files, re.M | re.S)[1]
    return re.sub(r"(?<![:\w\[]):([a-z]\w+)", lambda match: text_of(match[1]), re.sub(r"(?m)^ *-- .*\n", "", text))


def statement(name, **values):
    """SQL that prepares a statement, executes it with the values of its named parameters, and forgets it."""
    text = re.sub(r"\$(\w+)", lambda match: "$%d" % (list(values).index(match[1]) + 1), text_of(name))
    literals = ("'%s'" % (value if isinstance(value, str) else json.dumps(value)) for value in values.values())
    return "SET jit = off; PREPARE s (%s) AS %s; EXECUTE s (%s); DEALLOCATE s" % (
        ", ".join(TYPES[type(value)] for value in values.values()), text, ", ".join(literals))


def claim_values(sink, most):
    tiers = [{"states": states, "most": most, "served": ""} for states in (["pending"], ["sending", "retrying"])]
    return {"sinks": {sink: {"most": most, "max_attempts": 100, "lease_ms": 3600000, "tiers": tiers}}, "forwards": {}}
