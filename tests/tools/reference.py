"""Rewrites the parts of the manual that come from the programs' tables. With --check, only says which pages are stale.
    reference.py [--check] BUILD

The pages keep their prose. What this script writes stands between two comments, "generated" and "end". It also writes
the first line of a key's entry if the key's type says what values it takes, and the paragraph with a finding's remedy.
"""
import argparse
import json
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BEGIN, END = '.\\" generated: make docs\n', '.\\" end\n'
BLOCK = re.compile(re.escape(BEGIN) + ".*?" + re.escape(END), re.S)
UNLIMITED = 2 ** 31 - 1  # a maximum from here on is only that of the C type

# The sections of hookonce.conf(5), and the table in which each looks its keys up.
KEY_SECTIONS = {"GLOBAL KEYS": "global", "ENDPOINT KEYS": "endpoint", "PROVIDERS": "endpoint", "SINKS": "sink", "FORWARDING": "sink",
                "ALERTS": "alerts"}
EVIDENCE = {"program": "Deliveries from the real program", "sdk": "The provider's SDK or source", "signature": "A signature it published",
            "docs": "Its documentation", "third-party": "Only a third party: **unconfirmed**"}


class Mismatch(Exception):
    """The prose of a page does not fit the tables."""


def generated(lines):
    return BEGIN + "".join(line + "\n" for line in lines) + END


def rewrite_sections(text, macro, rewrite):
    """Replaces the text below each heading of this level with rewrite(title, text)."""
    return re.sub(r"(?ms)^(\.%s ([^\n]*)\n)(.*?)(?=^\.(?:Sh|%s) |\Z)" % (macro, macro), lambda found: found[1] + rewrite(found[2], found[3]), text)


def entry_length(lines):
    """The number of lines up to the next entry of the same list, or to that list's end."""
    depth = 0
    for length, line in enumerate(lines):
        if depth == 0 and line.startswith((".It", ".El")):
            return length
        depth += line.startswith(".Bl") - line.startswith(".El")
    raise Mismatch("a list has no end")


def rewrite_entries(text, head, rewrite):
    """Replaces each list entry whose first line matches head with rewrite(match, prose)."""
    lines, out = text.splitlines(keepends=True), []
    while lines:
        line = lines.pop(0)
        found = re.fullmatch(head, line.rstrip("\n"))
        if found:
            length = entry_length(lines)
            line, lines = rewrite(found, BLOCK.sub("", "".join(lines[:length]))), lines[length:]
        out.append(line)
    return "".join(out)


def with_facts(name, prose, limits, default, aliases):
    """An entry's prose, followed by the facts from its row. aliases: with their macros."""
    facts = {"Range": limits and ["Range: %s." % limits], "Default": default and ["Default: %s." % default],
             "Alias": aliases and ["Alias:" if len(aliases) == 1 else "Aliases:", ".%s ." % " , ".join(aliases)]}
    lines = [line for fact in facts.values() for line in fact or []]
    for label, fact in facts.items():
        if re.search(r"(?m)^%s(es)?:" % label, prose) and (fact or label == "Alias"):
            raise Mismatch('%s: remove "%s:" from the prose, because that comes from the table' % (name, label))
    if not lines:
        return prose
    has_paragraphs = re.search(r"(?m)^\.(Pp|El)$", prose)
    return prose + generated([".Pp"] + lines if has_paragraphs else lines)


def in_units(number, units):
    """A number in the largest unit that leaves no remainder."""
    return next("%d%s" % (number // size, unit) for unit, size in units.items() if number % size == 0)


def as_time(ms):
    return in_units(ms, {"d": 86400000, "h": 3600000, "s": 1000, "ms": 1})


def as_size(size):
    return in_units(size, {"M": 1 << 20, "K": 1 << 10, "": 1})


def limits_text(low, high, written=str):
    if high < UNLIMITED:
        return "%s to %s" % (written(low), written(high))
    return "at least %s" % written(low) if low > 1 else None


# hookonce(1)


def option_head(option):
    return "Fl -%s%s" % (option["name"], " Ar " + option["argument"].replace("=", " Ns = Ns Ar ") if option["argument"] else "")


def synopsis(command, filters):
    """One line for the command, and one for each of its subcommands. FILTERS stands for all options of that section."""
    lines = []
    for form in command["forms"]:
        heads = [option_head(option) for option in form["options"]]
        if set(filters) <= set(heads):
            heads = ["Ar FILTERS"] + [head for head in heads if head not in filters]
        lines += [".br"] * bool(lines) + [".Nm", ".Cm " + form["name"]] + [".Op " + head for head in heads]
        for optional, required in re.findall(r"\[(.*?)\]|(\S+)", form["arguments"] or ""):
            lines.append((".Op Ar " if optional else ".Ar ") + (optional or required).replace("...", " ..."))
    return generated(lines)


def option_facts(option):
    limits = limits_text(option["min"], option["max"]) if "min" in option else None
    return limits, option["default"], tuple("Fl " + alias if len(alias) == 1 else "Fl -" + alias for alias in option["aliases"])


def explain_options(where, text, options):
    """Adds the facts to the entries of options. Returns the text, and the options that have no entry."""
    explained = set()

    def rewrite(head, prose):
        named = [option for option in options if option_head(option) == head[1]]
        # A command that has its own variant of a common option, such as --limit, describes the difference in its prose.
        facts = {option_facts(option) for option in [option for option in named if option["is_common"]] or named}
        if len(facts) != 1:
            raise Mismatch("%s: %s %s" % (where, head[1], "differs between the commands that share its entry" if facts else "does not exist"))
        explained.add(head[1])
        return head[0] + "\n" + with_facts("%s: %s" % (where, head[1]), prose, *facts.pop())

    text = rewrite_entries(text, r"\.It (Fl -(?!help$)[\w-]+(?: Ar [^,]+)?)", rewrite)
    return text, [option for option in options if option_head(option) not in explained]


def overview(commands):
    groups = []
    for command in commands:
        if command["heading"]:
            groups.append((command["heading"], []))
        groups[-1][1].append(command["name"])
    entries = [line for title, names in groups for line in (".It " + title, ".Cm " + " , ".join(names))]
    return generated(['.Bl -tag -width "%s"' % max((title for title, _ in groups), key=len), *entries, ".El"])


def commands_page(text, commands):
    remaining, common = list(commands), []  # common: the options that their command's section does not explain
    filters = re.findall(r"(?m)^\.It (Fl .*)$", re.search(r"(?ms)^\.Ss Filters$.*?^\.Ss ", text)[0])

    def command_section(title, prose):
        if not remaining or remaining[0]["name"] != title:
            raise Mismatch("the section %s is not in the order of hookonce help --all" % title)
        command = remaining.pop(0)
        prose, others = explain_options(title, prose[prose.index(".Pp\n"):], [option for form in command["forms"] for option in form["options"]])
        common.extend(others)
        return synopsis(command, filters) + prose

    def common_section(title, prose):
        if title in ("Common options", "Filters"):
            prose, common[:] = explain_options(title, prose, common)
        return prose

    text = BLOCK.sub(lambda _: overview(commands), text, count=1)
    text = rewrite_sections(text, "Sh", lambda title, prose: rewrite_sections(prose, "Ss", command_section) if title == "COMMANDS" else prose)
    if remaining:
        raise Mismatch("%s has no section" % remaining[0]["name"])
    text = rewrite_sections(text, "Ss", common_section)
    if common:
        raise Mismatch("no entry explains %s" % ", ".join(sorted({option_head(option) for option in common})))
    return text


# hookonce.conf(5)


def key_values(key, written):
    """What a key takes. If its type does not say so, that is what the page has written."""
    if key["type"] in (None, "size"):
        return written
    first_words = {}
    for word, value in key["words"]:
        first_words.setdefault(value, word)
    words = list(first_words.values())
    if key["type"] == "switch":
        words = ["on", "off"]
    elif key["type"] == "retention":
        words = ["forever"]
    elif key["type"] == "time" and key["min"] == 0:
        words = ["off"]
    argument = {"time": "TIME", "retention": "TIME", "seconds": "SECONDS | TIME", "number": "N"}.get(key["type"])
    return " | ".join(filter(None, [argument and "Ar " + argument, words and "Cm " + " | ".join(words)]))


def key_limits(key):
    if key["type"] == "time":
        return limits_text(max(key["min"], 1), key["max"], as_time)
    if key["type"] in ("seconds", "retention"):
        return limits_text(key["min"], key["max"] or UNLIMITED, lambda seconds: as_time(1000 * seconds))
    if key["type"] in ("number", "size"):
        return limits_text(key["min"], key["max"], as_size if key["type"] == "size" else str)
    return None


def keys_page(text, keys):
    rows = {(key["section"], key["name"]): key for key in keys}
    explained = set()

    def section(title, prose):
        def rewrite(head, prose):
            key = rows.get((KEY_SECTIONS[title], head[1]))
            if key is None and any(head[1] == other["alias"] for other in keys):
                return head[0] + "\n" + prose  # a sink's key under the name that it has in an endpoint's section
            if key is None:
                raise Mismatch("%s: the key %s does not exist" % (title, head[1]))
            explained.add((key["section"], key["name"]))
            prose = with_facts(head[1], prose, key_limits(key), key["default"], key["alias"] and ["Ic " + key["alias"]])
            return ".It Ic %s Li = %s\n%s" % (head[1], key_values(key, head[2]), prose)

        return rewrite_entries(prose, r"\.It Ic (\w+) Li = (.*)", rewrite) if title in KEY_SECTIONS else prose

    text = rewrite_sections(text, "Sh", section)
    if rows.keys() - explained:
        raise Mismatch("no entry explains %s" % ", ".join("%s (%s)" % (name, section) for section, name in sorted(rows.keys() - explained)))
    return text


# The page of findings


def findings_page(text, remedies):
    explained = []

    def rewrite(found):
        if found[2] not in remedies:
            raise Mismatch("the finding %s does not exist" % found[2])
        explained.append(found[2])
        remedy = remedies[found[2]]
        return found[1] + re.sub(r"(?m)^Usual remedy: .*\n\n", "", found[3]) + ("Usual remedy: %s.\n\n" % remedy if remedy else "")

    text = re.sub(r"(?ms)^(### `(\w+)`\n)(.*?)(?=^#|\Z)", rewrite, text + "\n")
    if remedies.keys() - explained:
        raise Mismatch("no entry explains %s" % ", ".join(sorted(remedies.keys() - explained)))
    return text.rstrip("\n") + "\n"


# The guide to providers


def provider_names(rows):
    return ", ".join("`%s`" % row["provider"] for row in rows)


def providers_page(text, rows):
    table = "| Signature checked against | Presets | Default mode `both` | Default mode `auto` |\n|---|---|---|---|\n"
    for level, title in EVIDENCE.items():
        group = [row for row in rows if row["evidence"] == level]
        table += "| %s | %d | %s | %s |\n" % (title, len(group), provider_names(row for row in group if row["mode"] == "both"),
                                              provider_names(row for row in group if row["mode"] != "both"))
    unconfirmed = provider_names(row for row in rows if row["payments"] and row["evidence"] == "third-party")
    return with_passage(text, "providers", table + "\nUnconfirmed payment providers: %s.\n" % (unconfirmed or "none"))


def with_passage(text, name, passage):
    """A guide with this passage between its comments."""
    text, count = re.subn(r"(?s)(<!-- generated: %s -->\n).*?(?=<!-- end -->)" % name, lambda found: found[1] + passage, text)
    if count != 1:
        raise Mismatch("the page needs one comment <!-- generated: %s -->" % name)
    return text


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--check", action="store_true")
    parser.add_argument("build", type=pathlib.Path)
    args = parser.parse_args()
    tables = json.loads(subprocess.check_output([args.build.absolute() / "reference_tables"]))
    providers = json.loads(subprocess.check_output([args.build.absolute() / "hookonce", "providers", "--json"]))
    errors = []
    for name, rewrite, rows in (("src/man/hookonce.1", commands_page, tables["commands"]), ("src/man/hookonce.conf.5", keys_page, tables["keys"]),
                                ("src/doc/reference/findings.md", findings_page, tables["findings"]),
                                ("src/doc/configure/providers.md", providers_page, providers)):
        old = (ROOT / name).read_text()
        try:
            new = rewrite(old, rows)
        except Mismatch as error:
            errors.append("%s: %s" % (name, error))
            continue
        if new != old and args.check:
            errors.append("%s is stale: run make docs" % name)
        elif new != old:
            (ROOT / name).write_text(new)
    return "\n".join(errors) or None


if __name__ == "__main__":
    sys.exit(main())
