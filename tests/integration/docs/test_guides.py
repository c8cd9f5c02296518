"""The guides' links and names."""
import pathlib
import re
import tempfile
import unittest

import guides
import hook
import stack_behaviours
import walkthrough

ROOT = pathlib.Path(hook.ROOT).resolve()
README = ROOT / "README.md"
GUIDES = guides.PAGES
ALL_PAGES = [*GUIDES, *guides.ELSEWHERE.values()]
INDEX = guides.DIRECTORY.resolve() / "README.md"
FIRST_PAGES = [guides.path(name) for name in (
    "quickstart", "install", "shared-hosting", "forwarding", "exactly-once", "production", "troubleshooting")]
# A value that is neither a reference, nor computed, nor a placeholder with dots.
PRINTED_SECRET = re.compile(r"whsec_\w+"
                            r"|(?:^#?(?:forward_)?secret = |\b[A-Z_]+_SECRET=['\"]?|--secret )(?!file:|env:|whsec_\.|[A-Z]+\b)\w[^\s'\"`]*"
                            r"|echo ['\"]?\w+['\"]? *>\S*secret", re.M)


def shipped_texts():
    return [file.read_text(errors="replace") for directory in ("db", "httpd-conf", "include", "src") for file in (ROOT / directory).rglob("*")
            if file.is_file() and file.suffix not in (".md", ".png", ".pyc") and not {"presets", "samples"} & set(file.relative_to(ROOT).parts)]


class Protocol(unittest.TestCase):
    def test_its_behaviours_are_those_of_the_conformance_suite(self):
        table = guides.read("protocol").split("## Behaviours")[1].split("###")[0]
        listed = [name for cell in re.findall(r"^\| (.*?) \|", table, re.M)[1:] for name in cell.lower().split(", ")]
        self.assertCountEqual(listed, [*stack_behaviours.SAME_ROWS, *stack_behaviours.NO_ROWS, *stack_behaviours.OTHERS])


class Readme(unittest.TestCase):
    def test_its_route_is_the_server_that_the_tests_run(self):
        server, = guides.blocks("README", "Apply each event exactly once")
        self.assertEqual(server.replace("/webhooks/stripe", "/stripe"), guides.blocks("node", "Call once()")[0])

    def test_plain_cgi_is_the_same_setup_with_one_option(self) -> None:
        with_cgi, = guides.blocks("README", "Or run it as plain CGI")
        self.assertIn(" --cgi ", with_cgi)
        self.assertIn(with_cgi.replace(" --cgi", ""), guides.blocks("README", "Install on a server"))

    def test_the_next_guides_use_the_path_of_its_endpoint(self):
        path, = set(re.findall(r"--path (\S+)", guides.read("README")))
        self.assertEqual(re.findall(r"--path (\S+)", guides.read("install")), [path])
        self.assertEqual(set(re.findall(r"https://example.org([\w/]+)", guides.read("production"))), {path, "/hookonce/dashboard/"})

    def test_its_speeds_are_those_of_the_benchmarks(self):
        def numbers(text):
            return set(re.findall(r"\d+(?:[,.]\d+)*", text))
        speed = guides.read("README").split("## Speed")[1].split("##")[0]
        self.assertLessEqual(numbers(speed), numbers(guides.read("benchmarks")))


class Production(unittest.TestCase):
    def setUp(self):
        steps = walkthrough.steps("production")
        quoted = re.findall(r"`(sudo[^`]*)`", guides.prose(guides.path("production")))
        typed = quoted + [line for step in steps if step.language == "sh" for line in re.split(r"\n|&&|;|\|", step.code) if line.strip()]
        self.commands = [command for command in typed if not command.startswith("sudoedit ")]
        self.edits = [step.code for step in steps if step.language == "ini"]

    def test_it_pastes_no_key_that_discards_events(self):
        self.assertNotIn("keep_dead_letters", "".join(self.edits))
        self.assertIn("`keep_dead_letters = ", guides.prose(guides.path("production")))

    def test_it_keeps_every_protection(self):
        for command in "selftest https:", "list", "alerts test", "backup enable", "backup verify", "doctor --forwards https:":
            self.assertIn("sudo hookonce " + command, "\n".join(self.commands))
        self.assertLessEqual({"base_url", "email"}, set(re.findall(r"(?m)^(\w+) = ", "".join(self.edits))))


class Releases(unittest.TestCase):
    def test_every_release_has_its_date_and_schema_version(self):
        for entry in guides.read("CHANGELOG").split("\n## ")[1:]:
            self.assertRegex(entry, r"\A\d+\.\d+\.\d+ \((\d{4}-\d\d-\d\d|unreleased)\)\n\nSchema version \d+")

    def test_the_commits_are_those_that_the_upgrade_tests_build(self):
        listed = set(re.findall(r"(?m)^Schema version (\d+), commit `([0-9a-f]{8})`", guides.read("CHANGELOG")))
        built = {(file.stem[1:3], file.read_text()[:8]) for file in ROOT.glob("tests/data/release/v*.commit") if int(file.stem[1:3]) >= 24}
        self.assertEqual(listed, built)


class Links(unittest.TestCase):
    def test_targets_exist(self):
        pages = [page for directory in ("db", "httpd-conf", "src", "tests") for page in (ROOT / directory).rglob("*.md")]
        self.assertEqual(guides.broken_links([README, *pages]), [])

    def test_broken_links_are_found(self):
        with tempfile.TemporaryDirectory() as directory:
            page = pathlib.Path(directory, "a.md")
            page.write_text("# One, two\n```sh\n# comment\n```\n[ok](#one-two) [ok](a.md) [bad](b.md) [bad](a.md#comment)\n")
            self.assertEqual(len(guides.broken_links([page])), 2)

    def test_every_page_is_in_an_index(self):
        self.assertLessEqual({(page, "") for page in (INDEX, *FIRST_PAGES)}, guides.links(README))
        self.assertLessEqual({(page, "") for page in GUIDES if page != INDEX}, guides.links(INDEX))

    @hook.long
    def test_guides_that_shipped_files_name_exist(self):
        named = {found for text in shipped_texts()
                 for found in re.findall(r"(?<![\w-])(?:(?!doc/|guides/)([a-z]+)/)?((?:[a-z-]+|\d\.\d\.\d)\.md)(?:#([\w-]+))?", text)}
        existing = {(directory, page.name, fragment) for page in ALL_PAGES for directory in ("", page.parent.name)
                    for fragment in ("", *guides.anchors(page))}
        self.assertEqual(named - existing, set())

    @hook.long
    def test_sections_that_shipped_files_name_exist(self):
        named = {title for text in shipped_texts() for title in re.findall(r'(?:[Ss]ee|under) \\?"([A-Z][^"\\\n]+)\\?" in ', text)}
        self.assertIn("Hosted databases", named)
        self.assertEqual(named - {title for page in ALL_PAGES for title in re.findall(r"(?m)^#+ (.*)", guides.prose(page))}, set())


class Names(unittest.TestCase):
    """What a reader copies onto a server: the guides, the manual pages, the shipped files and the examples."""

    def found(self, pattern):
        files = [file for directory in ("db/examples", "httpd-conf", "src/doc", "src/man") for file in (ROOT / directory).rglob("*")
                 if file.is_file() and file.suffix not in (".png", ".pyc")]
        return {(file.name, match) for file in (README, *files, *ROOT.glob("src/sdk/**/README.md"))
                for match in re.findall(pattern, file.read_text().replace("\\\n", ""))}

    def test_no_secret_is_printed(self):
        """Google Play's secret is the sender's address, which is no key."""
        self.assertEqual(self.found(PRINTED_SECRET), {("providers.md", "secret = push@my-project.iam.gserviceaccount.com")})

    def test_printed_secrets_are_found(self):
        for text in "such as `whsec_4f1c9a7b`", "HOOKONCE_SECRET='testing'", "\nforward_secret = abc\n", "--secret abc", "echo abc >secret":
            self.assertRegex(text, PRINTED_SECRET)

    def test_only_the_manual_setup_names_the_services_group(self) -> None:
        """A site with plain CGI has no such group."""
        self.assertEqual({file for file, _ in self.found(r"install .*-g hookonce")}, {"servers.md"})

    def test_a_first_setup_names_the_endpoint(self):
        """Its default is the provider's name."""
        commands = self.found(r"(?m)^ *sudo hookonce setup(?! --yes (?:--start(?: --cgi| --fastcgi)?|(?:--start )?--user \w+)$).*")  # those only start or move the services
        self.assertIn("README.md", dict(commands))
        second = {"shops.md": "shop", "custom-providers.md": "deploys"}  # these guides add an endpoint to an installation
        self.assertEqual([(file, command) for file, command in commands if "--endpoint " + second.get(file, "billing") not in command], [])

    def test_a_shop_s_plugin_keeps_its_url(self):
        """A plugin whose URL was replaced registers it again, and then gets each event twice."""
        sections = self.found(r"(?m)^ *\[endpoint .*\n(?: *\w+ = .*\n)+")
        for route in "wc-api=", "edd-listener=", "action=stripe_webhook":
            self.assertEqual({"rule = " in section for _, section in sections if route in section}, {True}, route)

    def test_the_stripe_endpoint_has_one_set_of_names(self):
        self.assertEqual(self.found(r"\[endpoint stripe\]|--endpoint stripe\b|hookonce\.stripe\.secret"), set())
        self.assertEqual({name for _, name in self.found(r"(?:hookonce setup [^`\n]*--database|sudo -u postgres psql[^`\n]* -d) (\w+)")},
                         {"billing"})


class Contents(hook.Case):
    maxDiff = None

    def test_every_table_and_view_is_documented(self):
        text = "".join(page.read_text() for page in GUIDES)
        tables = self.db.sql("SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'")
        self.assertEqual([name for (name,) in tables if "`%s`" % name not in text], [])

    def test_named_files_exist(self):
        files = [str(file) for directory in ("db", "httpd-conf", "include", "src", "tests") for file in (ROOT / directory).rglob("*")]
        named = {name for page in ALL_PAGES for name in re.findall(r"`([a-z][a-z0-9_/.-]*\.(?:c|h|py|sh|sql|conf|json|example))`", guides.prose(page))}
        named -= {"src/inbox/handler_customer.c", "old.conf", "new.conf"}  # the reader creates them
        self.assertEqual([name for name in named if not any(file.endswith("/" + name) for file in files)], [])
