#!/usr/bin/env python3
"""Mutation tests. Each mutant removes code that keeps a guarantee, in a copy of the sources, and the tests named
beside it must then fail. If one of them still passes, the mutant survives and the exit status is 1.

    mutants.py BUILD [WORD...]  starts from the objects in BUILD. A number selects a group; any other word
                                selects the mutants that have it in their group, description, files or tests
    mutants.py --check MARKS    only whether each mutant still applies, compiles and names existing tests, and whether
                                its guard is among the tests that pytest's -m MARKS selects

A test is a pytest node id below tests/integration, or Criterion's SUITE/NAME. A mutant's first test is its guard,
which .ci/run runs for every change, even if it is slow.
JOBS is the number of mutants judged in parallel. Each job has its own copy of the sources.
"""
import concurrent.futures
import glob
import os
import pathlib
import queue
import re
import runpy
import shutil
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
COPY = os.path.join(ROOT, "build-mutants")
JOBS = int(os.environ.get("JOBS") or 6)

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
    11: "No harm",
    12: "Only operators change things on the page",
}


def load():
    """Reads tests/mutants, which has a file for each part of the source.

    A mutant is its description, its edits (file, text, replacement), and the tests that must fail.
    """
    parts = [runpy.run_path(path)["MUTANTS"] for path in sorted(glob.glob(ROOT + "/tests/mutants/*.py"))]
    return {"%d. %s" % (number, title): [mutant for part in parts for mutant in part.get(number, ())]
            for number, title in GUARANTEES.items()}


MUTANTS = load()
GUARDS = {tests[0] for mutants in MUTANTS.values() for _, _, tests in mutants}


class Broken(Exception):
    """A mutant cannot be judged: it does not apply or build, or its test does not run."""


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


def write(files, folder=None):
    for name, text in files.items():
        with open(os.path.join(folder or COPY, name), "w") as f:
            f.write(text)


def known_tests(marks=""):
    listed = subprocess.run(["pytest-3", "--collect-only", "-q", "-m", marks], cwd=ROOT, capture_output=True, text=True)
    if listed.returncode != 0:
        sys.exit(listed.stdout + listed.stderr)
    names = set(re.findall(r"^tests/integration/(.*)$", listed.stdout, re.M))
    for path in glob.glob(ROOT + "/tests/unit/*/*.c"):
        with open(path) as f:
            names.update("/".join(name) for name in re.findall(r"^Test\((\w+),\s*(\w+)", f.read(), re.M))
    return names


def compiles(name, text, flags):
    compiler = ["gcc", "-std=c2x", "-D_DEFAULT_SOURCE", "-fsyntax-only", "-Werror=implicit-function-declaration", "-Iinclude", "-Isrc",
                "-I" + os.environ.get("B", "build"), "-iquote", os.path.dirname(name), *flags, "-x", "c", "-"]
    return subprocess.run(compiler, cwd=ROOT, input=text, text=True).returncode == 0


def keeps_parameters(name, text):
    """Whether a .sql file of src still builds with this text: each parameter must remain in use."""
    with tempfile.TemporaryDirectory() as folder:
        files = [path for path in glob.glob("src/**/*.sql", root_dir=ROOT, recursive=True) if not path.startswith(("src/doc/", "src/sdk/"))]
        for path in files:
            os.makedirs(os.path.dirname(os.path.join(folder, path)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, path), os.path.join(folder, path))
        os.symlink(ROOT + "/db", folder + "/db")  # a part can come from db/schema.sql
        awk = ["awk", "-f", ROOT + "/src/postgres/statements.awk"]

        def declarations():
            subprocess.run([*awk, "-v", "out=src", name], cwd=folder, check=True)
            return sorted(pathlib.Path(folder, name + ".h").read_text().splitlines())

        before = declarations()
        write({name: text}, folder)
        return subprocess.run(awk + files, cwd=folder).returncode == 0 and declarations() == before


def is_in_code(name, old):
    """Whether an edit lies in a migration's copy of a function or view. db/schema.sql replaces that, so the edit has no effect."""
    if not name.startswith("db/migrations/"):
        return False
    head = (pathlib.Path(ROOT) / name).read_text().partition(old)[0]
    unfinished = re.sub(r"--[^\n]*|\$\$.*?(\$\$|\Z)|'[^']*'", "", head, flags=re.S).rpartition(";")[2]
    return bool(re.match(r"\s*CREATE (OR REPLACE )?(FUNCTION|VIEW) ", unfinished))


def check(marks):
    unknown = {test for _, _, _, tests in select(()) for test in tests} - known_tests()
    if unknown:
        sys.exit("tests/tools/mutants.py: no such test: " + ", ".join(sorted(unknown)))
    omitted = GUARDS - known_tests(marks)
    if omitted:
        sys.exit("tests/tools/mutants.py: these guards do not run for every change: " + ", ".join(sorted(omitted)))
    flags = subprocess.check_output(["pkg-config", "--cflags", "libpq", "json-c"], text=True).split()
    for _, what, edits, _ in select(()):
        if any(is_in_code(name, old) for name, old, _ in edits):
            sys.exit("tests/tools/mutants.py: this mutant must edit the function or view in db/schema.sql: " + what)
        if not all(compiles(name, text, flags) for name, text in edit(edits, ROOT)[1].items() if name.endswith(".c")):
            sys.exit("tests/tools/mutants.py: this mutant does not compile: " + what)
        if not all(keeps_parameters(name, text) for name, text in edit(edits, ROOT)[1].items() if re.fullmatch(r"src/(?!sdk/|doc/).*\.sql", name)):
            sys.exit("tests/tools/mutants.py: this mutant removes a statement's last use of a parameter: " + what)


def select(words):
    for group, mutants in MUTANTS.items():
        for what, edits, tests in mutants:
            text = " ".join([group, what, *(name for name, _, _ in edits), *tests]).lower()
            if not words or any(group.startswith(word + ".") if word.isdigit() else word.lower() in text for word in words):
                yield group, what, edits, tests


class Tree:
    """A copy of the sources and objects, in which one job judges one mutant at a time."""

    def __init__(self, job, binaries, initdb_cache):
        self.path = os.path.join(COPY, str(job))
        for name in ("src", "include", "db", "tests", "httpd-conf"):
            shutil.copytree(os.path.join(ROOT, name), os.path.join(self.path, name), ignore=shutil.ignore_patterns("__pycache__"))
        for name in ("Makefile", "README.md", "LICENSE", ".dockerignore", ".pytest.ini"):
            shutil.copy2(os.path.join(ROOT, name), self.path)
        shutil.copytree(os.path.join(ROOT, binaries), os.path.join(self.path, "build"), ignore=shutil.ignore_patterns("deb", "release"))
        releases = os.path.join(ROOT, "build-release")  # built once, for the upgrade tests
        os.makedirs(releases, exist_ok=True)
        os.symlink(releases, os.path.join(self.path, "build-release"))
        # With xdist's variables, hook.free_port gives each job its own ports.
        self.env = {**os.environ, "B": "build", "MAKEFLAGS": "", "TEST_INITDB_CACHE": initdb_cache, "PYTHONDONTWRITEBYTECODE": "",
                    "PYTEST_XDIST_WORKER": "gw%d" % job, "PYTEST_XDIST_WORKER_COUNT": str(JOBS)}

    def run(self, *command, **env):
        return subprocess.run(command, cwd=self.path, env={**self.env, **env}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace")

    def build(self, tests):
        made = self.run("make", "-s", "WERROR=", "OPT=-O2", "all", "sdk", "build/statements.fcgi",
                        *(["build/tests"] if any(map(is_unit, tests)) else []))
        if made.returncode != 0:
            raise Broken("it does not build:\n" + made.stdout)

    def passes(self, test):
        """Whether the test passes. One that is unknown or skipped neither passes nor fails."""
        node, env = ("tests/unit", {"UNIT": test}) if is_unit(test) else ("tests/integration/" + test, {})
        result = self.run("pytest-3", "-q", "--color=no", "--tb=line", node, **env)
        if result.returncode not in (0, 1) or not re.search(r"^\d+ (passed|failed|error)", result.stdout, re.M):
            raise Broken("%s did not run:\n%s" % (test, result.stdout))
        return result.returncode == 0

    def passing(self, tests):
        """The integration tests among these that pass, found in a single run of pytest."""
        nodes = ["tests/integration/" + test for test in sorted(tests & known_tests()) if not is_unit(test)]
        result = self.run("pytest-3", "-q", "--color=no", "-rp", "-n", str(JOBS), *nodes).stdout if nodes else ""
        return set(re.findall(r"^PASSED tests/integration/(.*)$", result, re.M))

    def judge(self, edits, tests, verified):
        """The verdict and its detail. verified collects the tests that pass on the unchanged code."""
        before = {}
        try:
            for test in sorted(set(tests) - verified):
                self.build([test])
                if not self.passes(test):
                    raise Broken("%s fails without the mutant" % test)
                verified.add(test)
            before, after = edit(edits, self.path)
            write(after, self.path)
            self.build(tests)
            passing = [test for test in tests if self.passes(test)]
            return "SURVIVED" if passing else "killed", " ".join(passing or tests)
        except Broken as error:
            return "ERROR", error
        finally:
            write(before, self.path)


def is_unit(test):
    return "::" not in test


def judge_all(mutants, trees):
    """Prints each verdict when it is reached, and returns all of them."""
    verified = set()
    if len(mutants) > len(trees):  # starting pytest and a cluster takes longer than most tests
        trees[0].build(())
        verified = trees[0].passing({test for _, _, _, tests in mutants for test in tests})
    idle = queue.SimpleQueue()
    for tree in trees:
        idle.put(tree)

    def judge(mutant):
        group, what, edits, tests = mutant
        tree = idle.get()
        try:
            verdict, detail = tree.judge(edits, tests, verified)
        finally:
            idle.put(tree)
        print("%-8s %s: %s: %s\n" % (verdict, group, what, detail), end="", flush=True)
        return verdict

    with concurrent.futures.ThreadPoolExecutor(len(trees)) as pool:
        return list(pool.map(judge, mutants))


def main(binaries, *words):
    if binaries == "--check":
        return check(*words)
    for word in words:
        if not any(select([word])):
            sys.exit("tests/tools/mutants.py: no mutant matches " + word)
    mutants = list(select(words))
    shutil.rmtree(COPY, ignore_errors=True)
    try:
        with tempfile.TemporaryDirectory(prefix="hookonce-mutants.") as initdb_cache:
            os.chmod(initdb_cache, 0o755)
            verdicts = judge_all(mutants, [Tree(job, binaries, initdb_cache) for job in range(min(JOBS, len(mutants)))])
    finally:
        shutil.rmtree(COPY, ignore_errors=True)
    print("%d killed, %d survived, %d errors" % tuple(map(verdicts.count, ("killed", "SURVIVED", "ERROR"))))
    return set(verdicts) != {"killed"}


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
