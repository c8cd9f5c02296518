"""How long each file's tests take, so that a run can start the longest files first. tests/times.txt has the figures.

As a plugin of pytest, this measures a run. The result replaces those figures in the file that TIMES names."""
import collections
import pathlib
from collections.abc import Container

import pytest

KINDS = ("quick", "long", "guard", "slow")
RECORDED = pathlib.Path(__file__).resolve().parent.parent / "times.txt"
HEAD = """# The seconds that each file's tests took in .ci/run, beside the other files of their step, on two cores.
# A guard is a slow test of make test-guards. tests/README.md says how to renew this file.
# quick  long guard  slow
"""
Key = tuple[str, str]  # a file, and one of KINDS


def key_of(nodeid: str, marks: Container[str]) -> Key:
    path = nodeid.partition("::")[0]
    if "slow" in marks:
        return path, "guard" if "guard" in marks else "slow"
    return path, "long" if "long" in marks else "quick"


def read(path: pathlib.Path = RECORDED) -> dict[Key, float]:
    rows = [line.split() for line in path.read_text().splitlines() if not line.startswith("#")]
    return {(row[-1], kind): float(cell) for row in rows for kind, cell in zip(KINDS, row) if cell != "-"}


def write(path: pathlib.Path, seconds: dict[Key, float]) -> None:
    def line(file: str) -> str:
        cells = ["%.0f" % seconds[file, kind] if (file, kind) in seconds else "-" for kind in KINDS]
        return " %6s%6s%6s%6s  %s\n" % (*cells, file)

    files = {file for file, _ in seconds if (RECORDED.parent.parent / file).exists()}
    path.write_text(HEAD + "".join(map(line, sorted(files))))


def expected(items: list[pytest.Item]) -> dict[pathlib.Path, float]:
    """The time of each file's selected kinds of tests. A kind without a figure counts as endless, so that it starts first."""
    recorded = read()
    selected = {(item.path, key_of(item.nodeid, item.keywords)) for item in items}
    seconds: dict[pathlib.Path, float] = collections.defaultdict(float)
    for path, key in selected:
        seconds[path] += recorded.get(key, float("inf"))
    return seconds


class Recorder:
    def __init__(self, path: str) -> None:
        self.path = pathlib.Path(path)
        self.seconds: dict[Key, float] = collections.defaultdict(float)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.seconds[key_of(report.nodeid, report.keywords)] += report.duration

    def pytest_sessionfinish(self) -> None:
        write(self.path, {**read(self.path if self.path.exists() else RECORDED), **self.seconds})
