#!/usr/bin/env python3
"""Checks that the queue's SQL says what it means: a delivery's state is its column state, and a query chooses its index by
naming states. Arguments: SQL files. Of db/schema.sql, only the sections about the queue are read."""
import pathlib
import re
import sys
from collections.abc import Iterator

SECTIONS = ("Outbox", "Forwards")
HEADING = re.compile(r"^-- =+\n-- (.*)\n-- =+$", re.MULTILINE)
COLUMN = r"\b(?:id|message_id|order_key|attempts|available_at|ordered_at|arrived_at|routing)\b"
RULES = {
    "a time stands for a state": r"\b(?:available|ordered|arrived|due)_at\s*(?:[<>=]+|BETWEEN)\s*(?:timestamptz\s*)?'|'[2-9]\d{3}-\d\d-\d\d",
    "an error text stands for a state":
        r"\b(?:last_)?error\s*(?:<>|!=|~|(?:NOT\s+)?(?:I?LIKE|IN)\b|IS\s+(?:NOT\s+)?DISTINCT\s+FROM)\s*\(?['$]"
        r"|\b(?:WHERE|AND|OR|WHEN|ON|NOT)\s+\(?(?:\w+\.)?(?:last_)?error\s*=\s*['$]|starts_with\((?:\w+\.)?last_error",
    "arithmetic chooses an index": rf"{COLUMN}\s*(?:[*/]\s*1|[+-]\s*0|[+-]\s*interval '0[^'.]*')(?![\d.])|~\s*{COLUMN}|\w::integer\s*=\s*0",
}


def lines(path: pathlib.Path) -> Iterator[tuple[int, str]]:
    """The numbered lines that concern the queue, without their comments."""
    text = path.read_text()
    starts = {text.count("\n", 0, heading.start()) + 1: heading[1] in SECTIONS for heading in HEADING.finditer(text)}
    wanted = not starts
    for number, line in enumerate(text.splitlines(), 1):
        wanted = starts.get(number, wanted)
        if wanted:
            yield number, line.split("--")[0]


def faults(path: pathlib.Path) -> list[str]:
    return [f"{path}:{number}: {fault}" for number, line in lines(path) for fault, pattern in RULES.items() if re.search(pattern, line)]


if __name__ == "__main__":
    sys.exit("\n".join(fault for name in sys.argv[1:] for fault in faults(pathlib.Path(name))) or None)
