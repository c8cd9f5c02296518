#!/usr/bin/env python3
"""Takes out the code that keeps a guarantee, one piece after the other, in a copy of the sources, and
expects the tests named beside it to fail. Those that pass all the same guard nothing: exit code 1.

    mutants.py BUILD [WORD...]  starts from the objects in BUILD. A number selects a group; any other word
                                selects the mutants that have it in their group, description, files or tests
    mutants.py --check          only whether each mutant still applies, compiles and names existing tests

A test is a pytest node id below tests/integration, or Criterion's SUITE/NAME.
"""
import glob
import os
import re
import runpy
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
COPY = os.path.join(ROOT, "build-mutants")

GUARANTEES = {
    1: "Never lost",
    2: "Never twice",
    3: "Not even under another event id",
    4: "Any order",
    5: "Only the provider",
    6: "A crash at any point",
    7: "A poison event stops itself",
    8: "Exact money",
    9: "Nothing fails in silence",
    10: "What is released stays",
    11: "Only operators change things on the page",
}


def load():
    """Reads tests/mutants, which has a file for each part of the source.

    A mutant is its description, its edits (file, text, replacement), and the tests that must fail.
    """
    parts = [runpy.run_path(path)["MUTANTS"] for path in sorted(glob.glob(ROOT + "/tests/mutants/*.py"))]
    return {"%d. %s" % (number, title): [mutant for part in parts for mutant in part.get(number, ())]
            for number, title in GUARANTEES.items()}


MUTANTS = load()


class Broken(Exception):
    """A mutant cannot be judged: it does not apply or build, or its test does not run."""


def run(*command, **more):
    return subprocess.run(command, cwd=COPY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)


def build():
    made = run("make", "-s", "WERROR=", "all", "build/tests")
    if made.returncode != 0:
        raise Broken("it does not build:\n" + made.stdout)


def passes(test):
    """Whether the test passes. One that is unknown or skipped neither passes nor fails."""
    env = {**os.environ, "B": "build"}
    if "::" in test:
        node = "tests/integration/" + test
    else:
        node, env["UNIT"] = "tests/unit", test
    result = run("pytest-3", "-q", "--color=no", node, env=env)
    if result.returncode not in (0, 1) or not re.search(r"^\d+ (passed|failed|error)", result.stdout, re.M):
        raise Broken("%s did not run:\n%s" % (test, result.stdout))
    return result.returncode == 0


def edit(edits, folder=COPY):
    """The files that the edits concern, as they are and with the edits."""
    before, after = {}, {}
    for name, old, new in edits:
        if name not in before:
            with open(os.path.join(folder, name)) as f:
                before[name] = after[name] = f.read()
        if after[name].count(old) != 1:
            raise Broken("%s has no such place, or several:\n%s" % (name, old))
        after[name] = after[name].replace(old, new)
    return before, after


def write(files):
    for name, text in files.items():
        with open(os.path.join(COPY, name), "w") as f:
            f.write(text)


def known_tests():
    listed = subprocess.run(["pytest-3", "--collect-only", "-q"], cwd=ROOT, capture_output=True, text=True)
    if listed.returncode != 0:
        sys.exit(listed.stdout + listed.stderr)
    names = set(re.findall(r"^tests/integration/(.*)$", listed.stdout, re.M))
    for path in glob.glob(ROOT + "/tests/unit/*/*.c"):
        with open(path) as f:
            names.update("/".join(name) for name in re.findall(r"^Test\((\w+),\s*(\w+)", f.read(), re.M))
    return names


def check():
    unknown = {test for _, _, _, tests in select(()) for test in tests} - known_tests()
    if unknown:
        sys.exit("tests/tools/mutants.py: no such test: " + ", ".join(sorted(unknown)))
    flags = subprocess.check_output(["pkg-config", "--cflags", "libpq", "json-c"], text=True).split()
    for mutants in MUTANTS.values():
        for what, edits, _ in mutants:
            for name, text in edit(edits, ROOT)[1].items():
                compiler = ["gcc", "-std=c11", "-D_DEFAULT_SOURCE", "-fsyntax-only", "-Werror=implicit-function-declaration", "-Iinclude", "-Isrc",
                            "-iquote", os.path.dirname(name), *flags, "-x", "c", "-"]
                if name.endswith(".c") and subprocess.run(compiler, cwd=ROOT, input=text, text=True).returncode != 0:
                    sys.exit("tests/tools/mutants.py: this mutant does not compile: " + what)


def select(words):
    for group, mutants in MUTANTS.items():
        for what, edits, tests in mutants:
            text = " ".join([group, what, *(name for name, _, _ in edits), *tests]).lower()
            if not words or any(group.startswith(word + ".") if word.isdigit() else word.lower() in text for word in words):
                yield group, what, edits, tests


def copy_tree(binaries):
    shutil.rmtree(COPY, ignore_errors=True)
    for name in ("src", "include", "db", "tests", "httpd-conf"):
        shutil.copytree(os.path.join(ROOT, name), os.path.join(COPY, name), ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("Makefile", ".pytest.ini"):
        shutil.copy2(os.path.join(ROOT, name), COPY)
    shutil.copytree(os.path.join(ROOT, binaries), os.path.join(COPY, "build"))


def judge(edits, tests, verified):
    """The verdict and its detail. verified collects the tests that pass on the unchanged code."""
    before = {}
    try:
        for test in sorted(set(tests) - verified):
            build()
            if not passes(test):
                raise Broken("%s fails without the mutant" % test)
            verified.add(test)
        before, after = edit(edits)
        write(after)
        build()
        passing = [test for test in tests if passes(test)]
        return "SURVIVED" if passing else "killed", " ".join(passing or tests)
    except Broken as error:
        return "ERROR", error
    finally:
        write(before)


def main(binaries, *words):
    if binaries == "--check":
        return check()
    for word in words:
        if not any(select([word])):
            sys.exit("tests/tools/mutants.py: no mutant matches " + word)
    verdicts, verified = [], set()
    try:
        copy_tree(binaries)
        for group, what, edits, tests in select(words):
            verdict, detail = judge(edits, tests, verified)
            verdicts.append(verdict)
            print("%-8s %s: %s: %s" % (verdict, group, what, detail), flush=True)
    finally:
        shutil.rmtree(COPY, ignore_errors=True)
    print("%d killed, %d survived, %d errors" % tuple(map(verdicts.count, ("killed", "SURVIVED", "ERROR"))))
    return set(verdicts) != {"killed"}


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
