"""make check-scopes: rejects mistakes with SCOPED and TRY that the compilers accept, and the style that these replace.

    scopes.py FILE...  checks these C files, which must be formatted

src/contributing.md describes the conventions, under "Memory and failures".
"""
import re
import sys
from pathlib import Path

COMMENT_OR_LITERAL = re.compile(r'''/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*\'''', re.S)
FUNCTION_BODY = re.compile(r"^\{\n.*?^\}$", re.S | re.M)
INNERMOST_BRACKETS = re.compile(r"\([^()]*\)|\{[^{}]*\}")
# A statement that assigns to status only if the previous one has succeeded.
CARRIED_STATUS = re.compile(r"\b(if|while) \([^;{]*\bstatus == ST_OK\b[^;{]*\)\s*\{?\s*status =\s"
                            r"|\bfor \([^;]*;[^;]*\bstatus == ST_OK\b")
# From the end of the statement that opens a transaction to the last one that ends it.
TRANSACTION = re.compile(r"\b(?:db_begin|audit_begin|view_begin\w*)\([^;]*;(.*)\b(?:db_end|audit_end|db_roll_back)\(", re.S)


def blank(match: re.Match[str]) -> str:
    return re.sub(r"[^\n]", " ", match.group())


def lacks_initializer(declarators: str) -> bool:
    while INNERMOST_BRACKETS.search(declarators):
        declarators = INNERMOST_BRACKETS.sub("", declarators)
    return any("=" not in declarator for declarator in declarators.split(","))


def mistakes(body: str) -> list[tuple[int, str]]:
    """Returns each mistake in a function, with its offset."""
    found = []
    for declaration in re.finditer(r"\bSCOPED(?:\(\w+\)|_FD)([^;]*);", body):
        if lacks_initializer(declaration[1]):
            found.append((declaration.start(), "a scoped variable needs an initializer"))
    carried = list(CARRIED_STATUS.finditer(body))
    if len(carried) > 1:
        found.append((carried[1].start(), "return a failure at once with TRY, instead of testing the status before each step"))
    transaction = TRANSACTION.search(body)
    if transaction and re.search(r"\bTRY\([^;]*;", transaction[1]):
        found.append((transaction.start(), "TRY would leave this transaction open: give its statements a function of their own"))
    return found


def main() -> int:
    count = 0
    for path in sys.argv[1:]:
        code = COMMENT_OR_LITERAL.sub(blank, Path(path).read_text())
        for body in FUNCTION_BODY.finditer(code):
            for offset, message in mistakes(body.group()):
                print("%s:%d: %s" % (path, code.count("\n", 0, body.start() + offset) + 1, message))
                count += 1
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
