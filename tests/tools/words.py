"""make check-words: rejects retired terms in C sources, guides, man pages and shipped files, and retired idioms in C.

    words.py [PATH...]  checks only the files below these paths
"""
import functools
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# Pattern: replacement. Released names (patience, refused, "given up") remain valid and are not listed.
RETIRED = {
    r"(give|gives|given|gave) (it |them |receipts |messages )?back": "retry, replay or release",
    r"(that|which) rests?|(put|puts) to rest": "dead-lettered",
    r"take (it|them|that|one|some) away": "remove",
    r"mend(s|ed)?": "fix",
    r"(?<![$(])folders?(?! =)": "directory",
    r"who did what": "audit log",
    r"version of the tables": "schema version",
    r"page for the browser": "dashboard",
    r"the ticked": "selected",
    r"(needs|for) a person|a person must": "needs attention, manual review",
    r"(receipt|message|request)s? in hand": "current",
    r"stands? (behind|before)": "follows, precedes",
    r"whole path": "absolute path",
    r"(is|are|was|were) answered|(does|did) not answer": "respond, response",
    r"time-outs?|time stamps?": "timeout, timestamp",
    # People read and type the labels of src/admin/states.c, and one name for each role and key.
    r"(?<=--)state ([\w-]+,)*(resting|failing|waiting|working|behind|dead(?!-lettered))": "the state's label",
    r"purge( --\w+ \w+)* --(resting|dead(?!-lettered))": "--dead-lettered",
    r"(failing|waiting) (and|or) (failing|resting|dead-lettered)": "retrying, pending",
    r"(is|are) resting|resting (events?|receipts?|messages?|forwards?)": "dead-lettered",
    r"waiting forwards?": "pending, unsent",
    r"page_operators(?=\s=)": "dashboard_operators",
    r"(hookonce|hooks)_web": "the role hookonce",
}
# Retired in the comments and identifiers of C files, and in the comments of src/**/*.sql.
RETIRED_IN_CODE = {
    r"answer(s|ed|ing)?": "response, respond, result",
    r"rests|rested|(at|to) rest": "dead-lettered",
    r"lanes?": "scheduler",
    r"slips?": "paste error",
    r"doubts?|doubted|doubtful": "unconfirmed, ambiguous",
    r"deeds?": "action",
    r"judge[sd]?|judging": "classify, evaluate",
    r"unsaid": "suppressed",
    r"swollen": "needs trim",
    r"in hand": "current",
}
# Ordinary English in a comment, but not the name of a thing.
RETIRED_IN_NAMES = {
    r"together": "batch",
    r"pieces?": "item, part",
    r"flights?": "active attempts",
    r"questions?|asked": "query, challenge, requested",
    r"came": "received, seen",
}
ARGUMENT = r"(?:[^(),]|\([^()]*\))+"
# Retired in the C files of src.
RETIRED_IDIOMS = {
    r"\(void\) ?!": "a check of the result, or remove the function's MUST_CHECK",
    r"(?m)^ *\*\w+ = BUF\(": "buf_reset, which keeps a secret buffer secret",
    r"cmd_fail\([^,]*\bST_OK\b": "cmd_warn",
    r"db_(value|number|true)\(%s,%s,\s*\d+\)" % (ARGUMENT, ARGUMENT): "an enum of the columns, or DB_ONLY_COLUMN",
    r'strncmp\(%s,\s*"(?!BEGIN)[0-9A-Z]{5} "' % ARGUMENT: "db_failed_with",
    r'buf_(text|format)\(%s,\s*"[^\n]*\\":' % ARGUMENT: "jsonbuild.h",
}
RELEASED_STATES = re.compile(r"(?<=['{,])(waiting|working|failing|resting|behind|published)(?=['},])")  # retired in queries
RELEASED_NAMES = re.compile(r'webhook_answers|010_answers|"(answers|rests|unsaid|deed)"')  # may be quoted in a comment
STORED = {'"given back"'}  # C literals that are released values in the database
FILES = ("README.md", "src/**/*.[ch]", "include/**/*.h", "src/**/*.sql", "src/**/*.md", "src/man/*", "tests/README.md",
         "db/README.md", "db/roles.sql", "db/examples/*", "httpd-conf/**/*")
C_TOKEN = re.compile(r"""(?P<comment>/\*.*?\*/|//[^\n]*)|'(?:[^'\\]|\\.)+'|(?P<name>\#include[^\n]*|[A-Za-z_]\w*)"""
                     r"""|(?P<text>(?:"(?:[^"\\]|\\.)*"\s*)+)""", re.S)
SQL_TOKEN = re.compile(r"(?P<comment>(?:--[^\n]*\s*)+)|(?P<text>'[^']*')")
WORD_GAP = r'(?:[\s"#*]|--\s)+'  # a phrase may continue in the next literal or comment line


def compile_rules(*tables):
    return [(re.compile(r"\b(%s)\b" % pattern.replace(" ", WORD_GAP), re.I), term)
            for table in tables for pattern, term in table.items()]


RULES = {"text": compile_rules(RETIRED), "comment": compile_rules(RETIRED, RETIRED_IN_CODE),
         "name": compile_rules(RETIRED, RETIRED_IN_CODE, RETIRED_IN_NAMES)}


def passages(path, text):
    """Yields the parts of a file as (kind, offset, text). The words of an identifier are separated by spaces."""
    is_query = path.suffix == ".sql" and path.is_relative_to(ROOT / "src")
    if path.suffix not in (".c", ".h") and not is_query:
        yield "text", 0, text
        return
    for token in (SQL_TOKEN if is_query else C_TOKEN).finditer(text):
        if token.lastgroup == "text" and token[0].strip().replace("'", '"') not in STORED:
            yield "text", token.start(), token[0].replace(r"\n", "  ")
        elif token.lastgroup in ("comment", "name"):
            unreleased = RELEASED_NAMES.sub(lambda name: " " * len(name[0]), token[0])
            yield token.lastgroup, token.start(), unreleased.replace("_", " ")


@functools.cache  # most identifiers occur many times
def find(kind, passage):
    return [(match, term) for rule, term in RULES[kind] for match in rule.finditer(passage)]


def findings(path, text):
    """Yields what is retired in a file as (offset, text, replacement)."""
    if path.suffix == ".sql" and path.is_relative_to(ROOT / "src/admin"):
        for match in RELEASED_STATES.finditer(text):
            yield match.start(), match[0], "a constant of admin/states.h"
    for kind, offset, passage in passages(path, text):
        for match, term in find(kind, passage):
            yield offset + match.start(), re.sub(WORD_GAP, " ", match[0]), term
    if path.suffix == ".c":
        for pattern, term in RETIRED_IDIOMS.items():
            for match in re.finditer(pattern, text):
                yield match.start(), " ".join(match[0].split()), term


def main(*below):
    errors = []
    for path in sorted({path for pattern in FILES for path in ROOT.glob(pattern) if path.is_file()}):
        if below and not str(path.relative_to(ROOT)).startswith(below):
            continue
        text = path.read_text(encoding="utf-8", errors="replace")
        for offset, found, term in findings(path, text):
            errors.append('%s:%d: "%s": use %s' % (path.relative_to(ROOT), text.count("\n", 0, offset) + 1, found, term))
    return "\n".join(errors) or 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
