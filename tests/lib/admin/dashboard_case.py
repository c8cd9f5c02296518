"""Base classes and an HTML parser for tests of the dashboard."""
import html.parser
import os
import re
import urllib.parse

import hook

# Advice that needs a shell: a command of ours or of the system, or an option.
COMMAND_LINE = re.compile(r"\bhookonce (?:alerts|causes|config|dispatch|doctor|forward|handlers|migrate|outbox|pause|providers|reconcile|resume|retry|review"
                          r"|setup|show|skip|status|variants|worker)\b.{0,30}|\b(?:sudo|psql|chmod|createdb|systemctl) .{0,30}|[ (]--[a-z]+")


class Page(html.parser.HTMLParser):
    """A page's texts and tags; fails on a tag that is closed in the wrong place."""
    EMPTY = ("meta", "br", "rect", "td", "input")  # a cell ends where the next one begins

    def __init__(self, text):
        super().__init__()
        self.open, self.seen, self.texts, self.notices = [], [], [], []
        self.feed(text)
        self.close()
        assert not self.open, self.open

    def handle_starttag(self, tag, attrs):
        self.seen.append((tag, dict(attrs)))
        if tag not in self.EMPTY:
            self.open.append(tag)

    def handle_endtag(self, tag):
        assert tag in self.EMPTY or self.open.pop() == tag, (tag, self.open, self.getpos())

    def handle_data(self, data):
        if self.open[-1:] != ["style"]:
            self.texts.append(data.strip())
        if self.open[-1:] == ["p"] and self.seen[-1][1].get("class", "").startswith("notice"):
            self.notices.append(data.strip())


class Forms(html.parser.HTMLParser):
    """Each button's label, with the fields that its form would send if every box were checked."""

    def __init__(self, text):
        super().__init__()
        self.buttons, self.fields, self.deed = [], {}, None
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        attrs = dict(attrs)
        if tag == "form":
            self.fields = {}
        elif tag == "input" and attrs.get("type") in ("hidden", "checkbox") and attrs["name"] != "token":
            self.fields.setdefault(attrs["name"], []).append(attrs["value"])
        self.deed = attrs.get("value") if tag == "button" and attrs.get("name") == "deed" else None

    def handle_data(self, label):
        if self.deed and label.strip():
            self.buttons.append((label.strip(), {**self.fields, "deed": self.deed}))
            self.deed = None


class Receipts(hook.Case):
    def receipts(self, count, event_type, error, endpoint="shop"):
        """So many receipts that rest after an error, in which %s differs."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error, received_at) "
                    "SELECT 'stripe', '%s', md5(random()::text), $$%s$$, '{}', 10, 'infinity', replace($$%s$$, '%%s', (n * 7919 + 10000)::text), "
                    "now() - n * interval '1 hour' FROM generate_series(1, %d) AS n" % (endpoint, event_type, error, count))


PROGRAM = os.path.join(hook.BUILD, "hookonce-page.cgi")
ORIGIN = {"Host": "hooks.example", "Origin": "https://hooks.example"}


class Program(Receipts):
    """hookonce-page.cgi as a web server runs it, behind a login."""

    def setUp(self):
        super().setUp()
        self.conf = self.write("database = %s\npage_operators = ben,\u00a0anna\n"
                               "[endpoint shop]\npath = /webhooks/shop\nprovider = stripe\nsecret = whsec_x\n" % self.db.url)
        self.cookie = None

    def write(self, text):
        path = os.path.join(hook._scratch, self.db.name + ".conf")
        with open(path, "w") as f:
            os.chmod(path, 0o600)
            f.write(text)
        return path

    def ask(self, to, who="anna", method="GET", body=b"", headers=None, env=None):
        """One request, as a browser that keeps its cookie sends it."""
        path, _, query = to.partition("?")
        headers = {"Host": "hooks.example", **({"Cookie": self.cookie} if self.cookie else {}), **(headers or {})}
        variables = hook.variables(body, method=method, path="/" + path, headers=headers, QUERY_STRING=query, SCRIPT_NAME="/hooks",
                                   REQUEST_URI="/hooks/" + to, REMOTE_USER=who)
        answer = hook.cgi(env or hook.environment(HOOKONCE_CONF=self.conf), variables, body, program=PROGRAM)
        self.assertEqual(answer.code, 0, answer.log)  # a sanitizer's report is another one
        self.cookie = answer.headers.get("set-cookie", self.cookie or "").split(";")[0] or None
        return answer

    def page(self, to, status=200, **more):
        answer = self.ask(to, **more)
        self.assertEqual(answer.status, status, answer)
        return Page(answer.body.decode())

    def post(self, who="anna", headers=None, token=None, **fields):
        """A form of the page, sent with its token."""
        if self.cookie is None:
            self.ask("events")
        fields["token"] = self.cookie.split("=")[1] if token is None else token
        return self.ask("do", who, "POST", urllib.parse.urlencode(fields, True).encode(), {**ORIGIN, **(headers or {})})

    def do(self, status=None, **form):
        """The page that a form leads to. By default, a question must have the status 409, and a result 200."""
        answer = self.post(**form)
        if answer.status == 303:
            return self.page(answer.headers["location"].removeprefix("./"))
        page = Page(answer.body.decode())
        self.assertEqual(answer.status, status or (409 if "Confirm" in page.texts else 200), answer)
        return page
