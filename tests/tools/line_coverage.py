"""Runs a command, and reports which lines of the product it has run. make coverage builds the programs and calls this.

    B=build-coverage line_coverage.py HITS PROGRAM... -- COMMAND...

HITS is a directory that exists during the run. It has a file for each program, in which line_coverage.c marks the basic blocks that run.
A line has run if one of its blocks has, in any program. The report and the annotated sources are written to $B/lines,
also if the command fails. The exit status is the command's.
"""
import collections
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCE_LINE = re.compile(r"; (.+):(\d+)$")
PLACE = re.compile(r"(.+):([1-9]\d*)")
INSTRUCTION = re.compile(r" *([0-9a-f]+):\s")
NEVER_RAN, RAN = "#####", "ran"


def hits_file(directory, program):
    return directory / program.replace("/", "-")


def create_hits(directory, programs):
    """Any user's process may write to the files."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    directory.chmod(0o755)
    for program in programs:
        path = hits_file(directory, program)
        path.write_bytes(bytes(os.path.getsize(program)))
        path.chmod(0o666)


def blocks(program):
    """Yields a file, a line and a block that has code of that line. A block begins with its call of line_coverage.c, whose return address names it."""
    listing = subprocess.run(["llvm-objdump", "--disassemble", "--line-numbers", "--no-show-raw-insn", program],
                             stdout=subprocess.PIPE, text=True, check=True).stdout
    block, lines, calling, starts = None, [], False, []
    for text in listing.splitlines():
        if instruction := INSTRUCTION.match(text):
            if calling:
                block = int(instruction[1], 16)
                starts.append(block)
            calling = text.endswith("<__sanitizer_cov_trace_pc>")
            if block and not calling:
                yield from ((path, number, block) for path, number in lines)
                lines = []
        elif source := SOURCE_LINE.match(text):
            lines.append((source[1], int(source[2])))
        elif text.endswith(">:"):  # a function begins
            block, lines = None, []
    # The listing names a line only where it changes, so it omits that of a block which goes on in the same line, as in "} else if".
    places = subprocess.run(["llvm-addr2line", "--exe", program], input="".join("%x\n" % (block - 1) for block in starts),
                            stdout=subprocess.PIPE, text=True, check=True).stdout
    for block, place in zip(starts, places.splitlines(), strict=True):
        if source := PLACE.match(place):
            yield source[1], int(source[2]), block


def measure(directory, programs):
    """For each of the product's files, whether each line with code has run."""
    found = collections.defaultdict(set)
    for program in programs:
        hits = hits_file(directory, program).read_bytes()
        for path, number, block in blocks(program):
            found[path].add((number, hits[block] != 0))
    files = collections.defaultdict(dict)
    for path, lines in found.items():
        name = os.path.relpath(os.path.realpath(path), ROOT)
        if name.startswith(("src/", "include/")):
            for number, ran in lines:
                files[name][number] = ran or files[name].get(number, False)
    return files


def annotate(name, ran, output):
    """Writes the file with a mark before each line that counts, and returns how many lines have each mark. A brace alone does not count."""
    marks, annotated = collections.Counter(), []
    for number, text in enumerate((ROOT / name).read_text().split("\n")[:-1], 1):
        mark = ""
        if number in ran and text.strip() not in ("{", "}"):
            mark = RAN if ran[number] else NEVER_RAN
        marks[mark] += 1
        annotated.append("%5s %4d  %s\n" % (mark, number, text))
    (output / name).parent.mkdir(parents=True, exist_ok=True)
    (output / name).write_text("".join(annotated))
    return marks


def report(files, output):
    shutil.rmtree(output, ignore_errors=True)
    rows = {name: annotate(name, files[name], output) for name in sorted(files)}
    rows["total"] = sum(rows.values(), collections.Counter())
    table = "%-48s %6s %9s %8s\n" % ("file", "lines", "never ran", "covered")
    for name, marks in rows.items():
        if lines := marks[RAN] + marks[NEVER_RAN]:
            table += "%-48s %6d %9d %7.1f%%\n" % (name, lines, marks[NEVER_RAN], 100 * marks[RAN] / lines)
    (output / "report.txt").write_text(table)
    print("%s\nThis report and the annotated sources are in %s, where %s marks a line that never ran." % (table, output, NEVER_RAN))


def main():
    separator = sys.argv.index("--")
    directory, programs, command = pathlib.Path(sys.argv[1]), sys.argv[2:separator], sys.argv[separator + 1:]
    create_hits(directory, programs)
    try:
        signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C ends the command, and what has run is still reported
        status = subprocess.run(command).returncode
        signal.signal(signal.SIGINT, signal.default_int_handler)
        report(measure(directory, programs), pathlib.Path(os.environ["B"], "lines"))
    finally:
        shutil.rmtree(directory)
    return status


if __name__ == "__main__":
    sys.exit(main())
