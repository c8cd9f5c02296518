"""On a schema older than the previous release's, every page and every command asks for migrate."""
import glob
import os
import pwd

import hook
from dashboard_case import Program

BROWSER_ADVICE = "migrate it on the Setup page"  # the dashboard never names a command
COMMANDS = (
    "list", "find x", "tail", "export", "show x", "preview x", "retry --yes", "skip x --note n --yes", "pause shop", "resume shop",
    "forward shop --since 1h --yes", "review", "review resolve 1 --note n", "variants", "variants apply 1 --yes", "outbox",
    "outbox show 1", "outbox retry --yes", "outbox skip --yes", "outbox pause shop", "outbox resume shop", "log", "handlers",
    "handlers test t -", "purge", "purge --dry-run", "erase x --yes", "rejected", "worker --drain", "dispatch --drain", "page",
    "send --event x --sink shop", "reconcile shop",
)
PAGES = ("events", "events?since=2026-01-01+00:00:00%2B00", "export", "event?id=x", "about?id=x", "outbox", "reviews", "rejected", "log",
         "endpoint?name=shop")
ACTIONS = ({"deed": "retry-all"}, {"deed": "retry", "id": "shop x"}, {"deed": "pause", "sink": "shop"}, {"deed": "export"},
           {"deed": "pause-endpoint", "endpoint": "shop"}, {"deed": "payload", "id": "shop x"}, {"deed": "preview", "id": "shop x"})


class OldSchema(Program):
    """Schema 23 has every table, so only the version check can notice that it is too old."""

    def setUp(self):
        super().setUp()
        self.old = hook.Database(migrate=False)
        self.addCleanup(self.old.close)
        hook.psql(self.old.url, "".join("BEGIN;\n%sCOMMIT;\n" % hook.include(path) for path in sorted(glob.glob(hook.ROOT + "/db/migrations/0*.sql"))[:23]))
        self.write("database = %s\npage_operators = anna\n[endpoint shop]\npath = /webhooks/shop\nprovider = stripe\nsecret = whsec_x\n"
                   "api_key = sk_live_x\napi = http://127.0.0.1:%d\nforward = http://127.0.0.1:%d/\n" % (self.old.url, *[hook.free_port()] * 2))

    @hook.slow
    def test_commands(self):
        for line in COMMANDS:
            got = self.hookonce(*line.split(), code=None, input="{}", HOOKONCE_CONF=self.conf)
            self.assertEqual(got.returncode, 4, (line, got.stderr))
            self.assertIn(BROWSER_ADVICE if line == "page" else "hookonce migrate", got.stderr, line)

    def test_setup_migrates(self):
        got = self.hookonce("setup", "--yes", "--endpoint", "shop", "--server", "none", "--user", pwd.getpwuid(os.geteuid()).pw_name,
                            code=None, HOOKONCE_CONF=self.conf)
        self.assertEqual(got.returncode, 0, got.stderr)
        self.assertEqual(self.hookonce("list", code=None, HOOKONCE_CONF=self.conf).returncode, 0)

    @hook.slow
    def test_dashboard(self):
        for to in PAGES:
            self.assertIn(BROWSER_ADVICE, " ".join(self.page(to, 503).texts), to)
        for fields in ACTIONS:
            self.assertIn(BROWSER_ADVICE, " ".join(self.do(503, **fields).texts), fields)
        for to, status in ("", 503), ("setup", 200):
            page = self.page(to, status)
            self.assertIn("schema version 23, but", " ".join(page.texts), to)
            self.assertIn("migrate", [attrs.get("value") for tag, attrs in page.seen if tag == "button"], to)
        for to in "metrics", "status.json":
            self.assertRegex(self.ask(to).body.decode(), "schema_(outdated|unusable)", to)
        self.assertIn("applied", " ".join(self.do(deed="migrate").texts))
        self.page("events")
