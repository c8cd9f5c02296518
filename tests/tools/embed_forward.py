"""Copies the class of src/sdk/php/src/Forward.php into PHP files that must work alone.

    embed_forward.py FILE...            rewrites the copy in each file
    embed_forward.py --check FILE...    changes nothing, and fails if a copy is out of date

A file marks the place with these two lines, and chooses a NAME that no other copy has in its namespace:

    // BEGIN NAME, a generated copy of hookonce's Forward.php
    // END NAME
"""
import argparse
import pathlib
import re
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "src/sdk/php/src/Forward.php"
COPY = re.compile(r"^(// BEGIN (\w+), a generated copy of hookonce's Forward\.php\n).*?^(// END \2\n)", re.M | re.S)


def class_named(name: str) -> str:
    code = SOURCE.read_text().partition("namespace Hookonce;\n\n")[2]
    declaration = f"final class {name} // phpcs:ignore PSR1.Classes.ClassDeclaration.MultipleClasses\n"
    return code.replace("final class Forward\n", declaration)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true")
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    options = parser.parse_args()
    status = 0
    for path in options.files:
        old = path.read_text()
        new, copies = COPY.subn(lambda found: found[1] + class_named(found[2]) + found[3], old)
        if copies != 1:
            print(f"{path}: expected one pair of BEGIN and END lines, found {copies}", file=sys.stderr)
            status = 1
        elif new != old and options.check:
            print(f"{path}: the copy is out of date; run python3 tests/tools/embed_forward.py {path}", file=sys.stderr)
            status = 1
        elif new != old:
            path.write_text(new)
    return status


if __name__ == "__main__":
    sys.exit(main())
