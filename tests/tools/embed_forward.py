"""Copies the class of src/sdk/php/src/Forward.php into PHP files that must work alone.

    embed_forward.py FILE...            rewrites the copy in each file
    embed_forward.py --check FILE...    changes nothing, and fails if a copy is out of date

A file marks the place with these two lines, and chooses a NAME that no other copy has in its namespace:

    // BEGIN NAME, a generated copy of hookonce's Forward.php
    // END NAME

Guard.php, Statement.php and Transaction.php are copied in the same way. The copies refer to each other by their NAMEs.
"""
import argparse
import pathlib
import re
import sys

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src/sdk/php/src"
COPY = re.compile(r"^(// BEGIN (\w+), a generated copy of hookonce's (\w+)\.php\n).*?^(// END \2\n)", re.M | re.S)


def copy_of(original: str, names: dict[str, str]) -> str:
    code = (SOURCES / f"{original}.php").read_text().partition("namespace Hookonce;\n\n")[2]
    code = re.sub(r"\b(%s)(?=::| \$)" % "|".join(names), lambda found: names[found[1]], code)
    comment = "// phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses"
    return re.sub(rf"(?m)^final class {original}\b(.*)", rf"final class {names[original]}\1 {comment}", code)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true")
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    options = parser.parse_args()
    status = 0
    for path in options.files:
        old = path.read_text()
        names = {found[3]: found[2] for found in COPY.finditer(old)}
        new, copies = COPY.subn(lambda found: found[1] + copy_of(found[3], names) + found[4], old)
        if copies == 0:
            print(f"{path}: it has no pair of BEGIN and END lines", file=sys.stderr)
            status = 1
        elif new != old and options.check:
            print(f"{path}: the copy is out of date; run python3 tests/tools/embed_forward.py {path}", file=sys.stderr)
            status = 1
        elif new != old:
            path.write_text(new)
    return status


if __name__ == "__main__":
    sys.exit(main())
