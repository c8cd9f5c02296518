"""config and doctor warn about values that are plainly meant otherwise, and still load them."""
import os
import re
import subprocess
import tempfile

import hook

GITHUB = "[endpoint code]\npath = /code\nprovider = github\nsecret = k3y0123456789\n"
CUSTOM = "[endpoint own]\npath = /own\nprovider = hmac\nheader = X-Sig\nsecret = k3y0123456789\nid = body:id\ntype = body:type\n"
SINK = "forward = app\n[sink app]\ntype = exec\ncommand = true\n"
WARNED = {
    "takes commas": [GITHUB + SINK + "event_type = " + types for types in ("push release", "push;release", "push|release")]
    + [CUSTOM + SINK + "event_type = a.b c.d", GITHUB.replace("github", "gitlab") + SINK + "event_type = Push Hook Note Hook",
       GITHUB + "[sink app]\ntype = stdout\naggregate_type = SalesOrder PurchaseOrder"],
    "takes spaces": [CUSTOM + line for line in ("recurring = a;b", "retry_changes = a|b", "id = for a;b use digest")],
    "pattern in another": [GITHUB + SINK + line for line in (
        "event_type = ^push$", "event_type = pull_%", "event_type = .*", "event_type = issue\\..*", "event_type = issue?", "event_type = !ping",
        "event_type = order.{a,b}", "when = body:ref refs/heads/.*", "when = body:ref ^main", "when = body:ref v[0-9]*", "when = body:ref refs/%")],
    "path in another": [GITHUB + SINK + "when = body:%s x" % path for path in ("$.a", "a[0]", "a[*].b", "a[].b", "a.*.b", "a->b", "/a/b", ".a", "a['b']")]
    + [GITHUB + SINK + "order = body:$.id"] + [CUSTOM + line for line in ("id = body:a[0].id", "each = body:$.events", "retry_changes = /a/b")],
    "takes no operator": [GITHUB + SINK + "when = " + text for text in ("body:ref ==main", "body:ref= main", "body:ref eq main", "body:n >5", "body:ref: main")],
    "takes one value": [GITHUB + SINK + "when = body:ref " + text for text in ("a, b", "a|b", "a or b", "refs/a refs/b", "a && body:b c")],
    'takes " + "': [CUSTOM + "id = body:a, body:b", CUSTOM + "id = body:a+body:b"],
    "is in quotes": [GITHUB + '[sink app]\ntype = exec\ncommand = "cd /srv && ./build"', GITHUB + "[alerts]\ncommand = 'logger -t x'"],
    "takes one URL": [GITHUB + "forward = http://127.0.0.1/a, http://127.0.0.1/b"],
    "has a variable": [GITHUB + "forward = http://${HOST}/a", GITHUB + SINK + "when = body:ref $BRANCH", GITHUB + SINK + "event_type = {{ types }}"],
}
ACCEPTED = [GITHUB + SINK + line for line in (
    "event_type = push, issues*, invoice.*", "when = body:commits.0.author.name Ada Lovelace", "when = body:data[id] 7", "when = body:$type v1.*",
    "when = body:state in progress", "when = body:discount 10%", "when = body:message [deploy]*")] + [
    GITHUB.replace("github", "gitlab") + SINK + "event_type = Push Hook, Tag Push Hook", CUSTOM + SINK + "event_type = door opened",
    CUSTOM + "id = for a.* b use body:a + header:X-B", GITHUB + '[sink app]\ntype = exec\ncommand = "$HOME/run" "${X}"']


class Warnings(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = self.enterContext(tempfile.TemporaryDirectory())

    def write(self, name, text):
        with open(os.open(self.dir + "/" + name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
            f.write(text + "\n")
        return f"{self.dir}/{name}"

    def run_(self, text, *command, database=None, **env):
        conf = self.write(".conf", "database = %s\n%s" % (database or self.db.url, text))
        return subprocess.run([hook.OPERATOR, *(command or ["config"]), "--config", conf], env={**self.env, **env}, capture_output=True, text=True,
                              timeout=hook.PATIENCE)

    def notes(self, text, **more):
        run = self.run_(text, **more)
        self.assertEqual((run.returncode, run.stderr), (0, ""), text)
        return re.findall(r"^# line (\d+): (.*)", run.stdout, re.M)

    def test_a_placeholder_fails_the_check(self):
        text = GITHUB.replace("k3y0123456789", "${HOOK_SECRET}")
        run = self.run_(text)
        self.assertEqual(run.returncode, 0)
        self.assertRegex(run.stderr, r'warning: the secret of endpoint "code" \(line 5\) is a placeholder.*env:NAME or file:PATH')
        self.assertNotIn("HOOK_SECRET", run.stdout + run.stderr)
        check = self.run_(text, "status", "--check")
        self.assertEqual((check.returncode, "[secret_placeholder]" in check.stdout), (1, True))

    def test_a_secret_file_with_only_a_comment(self):
        os.mkdir(self.dir + "/shops")
        self.write("shops/anna", "# paste the signing secret below")
        for text in (GITHUB.replace("k3y0123456789", "file:" + self.write("key", "// the secret goes here\r")),
                     "[endpoint shops]\npath = /{tenant}\nprovider = shopify\nsecret = file:%s/shops/{tenant}" % self.dir):
            self.assertIn("is a comment", self.run_(text).stderr)
            check = self.run_(text, "status", "--check")
            self.assertEqual((check.returncode, "[secret_placeholder]" in check.stdout), (1, True))

    def test_recurring_without_a_window(self):
        digest = CUSTOM.replace("body:id", "digest") + "recurring = *\n"
        self.assertRegex(self.notes(digest + "retry_window = none")[0][1], "never retries.*five minutes.*id = delivery")
        self.assertRegex(self.notes(GITHUB + "id = digest\nrecurring = push")[0][1], "never retries")
        for window in "", "retry_window = unknown":
            (line, note), = self.notes(digest + window)
            self.assertEqual((line, "set duplicate_window" in note), ("9", True))
        for text in (digest + "duplicate_window = 10m", digest + "retry_window = 1h", digest + "retry_schedule = 1m, 5m",
                     CUSTOM + "recurring = off", GITHUB.replace("github", "patreon")):
            self.assertEqual(self.notes(text), [], text)

    def test_a_plain_forward_needs_no_note(self):
        forward = GITHUB + "forward = http://127.0.0.1:9/hook\n"
        for text in forward, forward + "concurrency = 16", forward + "order = body:ref", GITHUB + SINK, GITHUB + "concurrency = 1":
            self.assertEqual(self.notes(text), [], text)

    def test_tenants_that_wait_for_each_other(self):
        shops = "[endpoint shops]\npath = /{tenant}\nprovider = stripe\nsecret = file:%s/tenants/{tenant}\nforward = http://127.0.0.1:9/hook\n" % self.dir
        os.mkdir(self.dir + "/tenants", 0o700)
        for keys, advice in (("", None), ("concurrency = auto", None), ("concurrency = 16", None), ("concurrency = 1", "Without concurrency = 1"),
                             ("related = off", None), ("related = off\nconcurrency = 1", "each tenant gets one event at a time")):
            notes = [note for _, note in self.notes(shops + keys) if "all tenants together" in note]
            self.assertEqual([advice in note for note in notes], [True] if advice else [], keys)

    @hook.long
    def test_several_secrets_and_a_forward(self):
        """A test mode's secret would make its events pass as live ones. A rotation needs two, so this is no finding."""
        os.mkdir(self.dir + "/shops")
        self.write("shops/anna", "k3y0123456789\nk3y9876543210")
        second, forward = "secret = k3y9876543210\n", "forward = http://127.0.0.1:9/hook\n"
        tenants = "[endpoint shops]\npath = /{tenant}\nprovider = shopify\nsecret = file:%s/shops/{tenant}\n" % self.dir
        for text, noted in (GITHUB + second + forward, True), (tenants + forward, True), (GITHUB + second, False), (GITHUB + forward, False), (tenants, False):
            for command in "config", "doctor":
                run = self.run_(text, command)
                self.assertEqual("are equally trusted" in " ".join((run.stdout + run.stderr).split()), noted, (command, text))
        for command in ("doctor",), ("status", "--check"):
            self.assertEqual(*(self.run_(text + forward, *command).returncode for text in (GITHUB + second, GITHUB)))

    @hook.slow
    def test_placeholders_wherever_secrets_are(self):
        os.mkdir(self.dir + "/shops")
        self.write("shops/anna", "k3y0123456789\n$NEXT_SECRET")
        for text, named in ((GITHUB + "secret = file:" + self.write("key", "{{ hook_secret }}"), 'secret of endpoint "code" (line 6, read from file:'),
                            (GITHUB + "secret = env:A", "read from env:A) is a placeholder"), (GITHUB + "api_key = /etc/token", "is a path"),
                            (GITHUB.replace("github", "meta") + "verify_token = <your token>", "the verify_token of"),
                            (GITHUB + "forward = http://127.0.0.1/\n[sink code]\nheader = X-Key: process.env.KEY", 'header of sink "code"'),
                            ("[endpoint shops]\npath = /{tenant}\nprovider = shopify\nsecret = file:%s/shops/{tenant}" % self.dir, '"shops/anna"')):
            for command in "config", "doctor", "causes":
                run = self.run_(text, command, A="op://a/b/c")
                self.assertIn(named, " ".join((run.stdout + run.stderr).split()), command)
                self.assertNotIn("k3y0123456789", run.stdout + run.stderr)

    @hook.slow
    def test_other_syntaxes(self):
        for phrase, texts in WARNED.items():
            for text in texts:
                notes = self.notes(text)
                self.assertEqual([(int(line), phrase in note) for line, note in notes], [(text.count("\n") + 2, True)], (text, notes))
        for database in "postgresql://u:${PASSWORD}@127.0.0.1/d", "host=$PGHOST dbname=d":
            self.assertIn("database has a variable", self.notes(GITHUB, database=database)[0][1])

    @hook.slow
    def test_ordinary_values(self):
        for text in ACCEPTED:
            self.assertEqual(self.notes(text), [], text)

    @hook.slow
    def test_doctor_lists_each_warning(self):
        said = self.run_(GITHUB + SINK + "event_type = push release\nwhen = body:$.ref main", "doctor").stdout
        self.assertEqual(sorted(re.findall(r"^note +configuration +line (\d+)", said, re.M)), ["10", "11"], said)

    @hook.slow
    def test_a_global_key_in_a_section(self):
        self.assertIn("belongs at the top of the file", self.run_(GITHUB + "drain = 5s").stderr)
