"""The guides' links, generated passages and names. With RECORD=1 (make docs), the generated passages are rewritten."""
import os
import pathlib
import re
import tempfile
import unittest

import guides
import hook
import stack_behaviours

ROOT = pathlib.Path(hook.ROOT).resolve()
README = ROOT / "README.md"
GUIDES = sorted(guides.DIRECTORY.resolve().glob("*.md"))
QUESTIONS = {
    "How do I write a handler?": ("handlers.md", "write-a-handler"),
    "Why is my signature rejected?": ("troubleshooting.md", "the-signature-is-rejected"),
    "How do I replay dead-lettered events?": ("operations.md", "retry-dead-lettered-events"),
    "What happens when the database is down?": ("operations.md", "when-the-database-is-down"),
    "How do I rotate a secret?": ("security.md", "rotate-a-secret"),
    "Is my provider supported?": ("providers.md", "supported-providers"),
}


class Protocol(unittest.TestCase):
    def test_its_behaviours_are_those_of_the_conformance_suite(self):
        table = guides.read("protocol").split("## Behaviours")[1].split("###")[0]
        listed = [name for cell in re.findall(r"^\| (.*?) \|", table, re.M)[1:] for name in cell.lower().split(", ")]
        self.assertCountEqual(listed, [*stack_behaviours.SAME_ROWS, *stack_behaviours.NO_ROWS, *stack_behaviours.OTHERS])


class Links(unittest.TestCase):
    def test_targets_exist(self):
        pages = [page for directory in ("db", "httpd-conf", "src", "tests") for page in (ROOT / directory).rglob("*.md")]
        self.assertEqual(guides.broken_links([README, *pages]), [])

    def test_broken_links_are_found(self):
        with tempfile.TemporaryDirectory() as directory:
            page = pathlib.Path(directory, "a.md")
            page.write_text("# One, two\n```sh\n# comment\n```\n[ok](#one-two) [ok](a.md) [bad](b.md) [bad](a.md#comment)\n")
            self.assertEqual(len(guides.broken_links([page])), 2)

    def test_readme_lists_every_guide(self):
        self.assertLessEqual({(page, "") for page in GUIDES}, guides.links(README))

    def test_common_questions_are_linked_from_the_readme(self):
        linked = {(file.name, fragment) for file, fragment in guides.links(README)}
        self.assertEqual([question for question, section in QUESTIONS.items() if section not in linked], [])


class Contents(hook.Case):
    maxDiff = None

    def test_generated(self):
        page = guides.DIRECTORY / "providers.md"
        self.assertRegex(page.read_text(), guides.GENERATED)
        current = guides.regenerated(page.read_text())
        if os.environ.get("RECORD"):
            page.write_text(current)
        self.assertEqual(page.read_text(), current, "run make docs")

    def test_every_table_and_view_is_documented(self):
        text = "".join(page.read_text() for page in GUIDES)
        tables = self.db.sql("SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'")
        self.assertEqual([name for (name,) in tables if "`%s`" % name not in text], [])

    def test_named_files_exist(self):
        files = [str(file) for directory in ("db", "httpd-conf", "include", "src", "tests") for file in (ROOT / directory).rglob("*")]
        named = {name for page in GUIDES for name in re.findall(r"`([a-z][a-z0-9_/.-]*\.(?:c|h|py|sh|sql|conf|json|example))`", guides.prose(page))}
        named.remove("src/inbox/handler_customer.c")  # the reader creates it
        self.assertEqual([name for name in named if not any(file.endswith("/" + name) for file in files)], [])
