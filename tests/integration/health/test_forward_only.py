"""A site that only forwards goes through every state of a forward without being told of sinks or the outbox.
Everything that a command prints and every page is checked, and the operator runs only the commands that were printed."""
import pathlib
import re
import shlex

import alert_case
import hook

JARGON = re.compile(r"(?i).*\b(sinks?|outbox)\b.*")
READERS = "status", "causes", "list", "show evt_1", "find evt_1", "forward list", "review", "review --resolved", "log", "alerts", "config", "doctor --forwards"
PAGES = ("", "endpoint?name=billing", "events", "event?id=evt_1", "about?id=evt_1", "outbox", "outbox?state=published", "reviews",
         "reviews?resolved=1", "alerts", "log", "setup?all=1")


class Site(alert_case.Case):
    def setUp(self):
        super().setUp()
        self.url = self.server.url + "/sink"

    def plain(self, text):
        """The application's URL is the test's own choice, and the key sink= of a log line is for machines."""
        self.assertEqual([found[0] for found in JARGON.finditer(re.sub(r"/sink\b|\bsink=", "", text))], [])
        return text

    def say(self, line, code=0):
        run = self.hookonce(*shlex.split(line), code=None)
        self.assertIn(run.returncode, range(2) if code is None else [code], run)
        return self.plain(run.stdout + run.stderr)

    def text(self, page):
        return self.plain("\n".join(self.page(page, env=self.env).texts))

    def press(self, **fields):
        return self.plain("\n".join(self.do(**fields).texts))

    def attempt(self, status, options=""):
        self.sink_status = status
        self.db.set_state("due", "attempts > 0")
        self.say("dispatch --drain " + options)
        self.age_messages("10 minutes")

    def form(self, page, label):
        """The fields that a button of the page sends."""
        forms = re.findall(r"(?s)<form .*?</form>", self.ask(page, env=self.env).body.decode())
        form, = (form for form in forms if ">%s</button>" % label in form)
        return {name: value for name, value in re.findall(r'name="(\w+)" value="([^"]*)"', form) if name != "token"}


@hook.slow
class OneForward(Site):
    SETTINGS = "timeout = 1m\nheader = X-App: shop\nevent_type = invoice.*\norder = all\n"
    NAMES = ["billing"]

    def start(self, keys=""):
        self.alerts(self.webhook, endpoint="forward = {url}\n{}{}".format(keys, self.SETTINGS.format(url=self.url), url=self.url))
        self.pay()

    def look(self, *codes):
        """Reads all that the operator can read."""
        self.assertEqual(sorted(self.codes()), sorted(codes * len(self.NAMES)))
        self.tick()
        for text in *self.texts(), *(alert["summary"] for alert in self.message["alerts"]):
            self.plain(text)
        for reader in READERS:
            self.say(reader, None)
        for page in PAGES:
            self.text(page)

    def recover(self):
        """Runs the remedies that causes prints."""
        remedies = re.findall(r"(?m)^ +(?:\S+ )?hookonce (.*)$", self.say("causes"))
        self.assertEqual(len(remedies), len(self.NAMES), self.say("causes"))
        for remedy in remedies:
            self.say(remedy + " --yes" * ("retry" in remedy))
        self.attempt(200)
        self.assertEqual(self.db.count("hookonce_forwards", "state <> 'processed'"), 0)
        self.look()

    def test_outage(self):
        self.start()
        for _ in range(8):
            self.attempt(503)
        self.look("messages_retrying")
        self.recover()

    def test_gone(self):
        self.start()
        self.attempt(410)
        self.pay()
        self.attempt(410)
        self.look("sink_gone")
        self.assertIn("run hookonce forward resume billing", self.say("resume billing"))
        self.recover()

    def test_pause(self):
        self.start()
        for name in self.NAMES:
            self.say("forward pause %s --note moving" % name)
        self.attempt(200)
        self.look("sink_paused")
        review = self.db.one("SELECT min(id) FROM webhook_reviews")
        self.assertIn("use hookonce forward resume", self.say("review resolve %s --note done" % review, 1))
        self.press(deed="resolve", id=review, note="done")
        self.recover()

    def test_dead_letter(self):
        self.start()
        self.attempt(500, "--max-attempts 1")
        self.look("messages_dead")
        self.press(deed="send-all", sink="billing", state="resting")
        self.recover()

    def test_unconfirmed_and_skipped(self):
        self.start("once = on\n")
        self.attempt(200)
        self.look("messages_dead")
        for finding in self.findings():
            listed = self.say(re.search("hookonce (.*?) lists", finding["advice"])[1])
            skip = re.search(r"run hookonce (.*?)\. Only then", finding["advice"])[1]
            self.say(skip.replace("ID", re.search(r"\S*evt_1\S*", listed)[0]) + " --yes")
        self.look()

    def test_resend_after_a_restore(self):
        self.start()
        self.attempt(200)
        self.assertIn("forward billing is ordered and not paused", self.say("forward replay --forward billing --since 1h --dry-run"))
        self.press(deed="pause", sink="billing")
        self.press(deed="resend", sink="billing", since="1h")
        self.assertIn("1 requeued", self.press(deed="resend", sink="billing", since="1h", yes="1"))
        self.press(**self.form("", "Resume"))
        self.attempt(200)
        self.assertIn("1 requeued", self.say("forward replay --forward billing --since 1h --yes"))
        self.attempt(200)
        self.assertEqual(len(self.server.requests), len(self.NAMES) + 2)
        self.say("forward billing --since 1h")
        self.say("send --event evt_1 --forward billing")
        self.look()


class SeveralForwards(OneForward):
    SETTINGS = OneForward.SETTINGS + "forward = crm\n[forward crm]\nurl = {url}\n"
    NAMES = ["billing", "crm"]


class Commands(Site):
    def test_help(self):
        for command in "forward", "pause", "resume", "retry", "skip", "causes":
            self.say(command + " --help")

    @hook.long
    def test_a_stopped_forward_is_resumed_as_advised(self):
        self.configure("forward = " + self.url)
        self.pay()
        self.attempt(410)
        self.assertIn("hookonce forward resume billing", self.say("causes"))
        self.assertEqual(self.say("forward resume billing"), "forward billing is resumed\n")
        self.attempt(200)
        self.assertEqual(self.codes(), [])
        self.assertEqual(self.say("forward list"), "no forwards\n")

    def test_forwards_leaves_other_messages_alone(self):
        self.configure("forward = app\n[forward app]\nurl = %s\n%s" % (self.url, self.sink))
        self.pay()
        self.sink_status = 500
        self.ok("dispatch", "--drain", "--max-attempts", "1")
        self.assertIn("use hookonce outbox", self.hookonce("forward", "pause", "crm", code=None).stderr)
        self.assertIn("such as app", self.say("forward pause billing", 2))
        self.assertEqual(self.ok("forward", "skip", "--forward", "crm", "--yes"), "no matching forwards\n")
        self.assertEqual(self.say("forward skip --yes"), "1 skipped\n")
        self.assertEqual(self.db.sql("SELECT sink FROM hookonce_queue"), [("crm",)])

    def test_a_backfill_is_not_taken_for_a_subcommand(self):
        self.pay()
        self.configure("forward = skip\n[forward skip]\nurl = " + self.url)
        self.assertIn("1 queued for skip", self.say("forward skip --since 1h --yes"))
        self.assertEqual(self.say("forward skip --forward skip --since 1h --yes"), "1 skipped\n")


class Tenants(Site):
    def fail_for_tenants(self, more):
        secrets = pathlib.Path(self.dir, "tenants")
        secrets.mkdir()
        for tenant in "a", "b":
            (secrets / tenant).touch(0o600)
            (secrets / tenant).write_text(hook.SECRET)
        self.configure("[endpoint shops]\npath = /t/{tenant}\nprovider = stripe\nsecret = file:%s/{tenant}\nforward = %s\n%s" % (secrets, self.url, more))
        for tenant in "abb":
            self.pay(path="/t/" + tenant)
        self.attempt(500, "--max-attempts 1")

    def dead(self):
        return self.db.sql("SELECT DISTINCT endpoint, sink FROM hookonce_forwards WHERE state = 'resting' ORDER BY 1, 2")

    @hook.long
    def test_a_tenants_page_has_only_its_own_failures(self):
        self.fail_for_tenants("")
        self.assertIn("3 forwards of shops are dead-lettered", self.text("endpoint?name=shops"))
        self.assertRegex(self.text("endpoint?name=shops/a"), r"(?s)1 forward of shops/a is dead-lettered.*\n0 pending, of which 0 retrying; 1 dead-lettered")
        self.press(**self.form("endpoint?name=shops/a", "Retry 1 event"), yes="1")
        self.assertEqual(self.dead(), [("shops/b", "shops")])
        self.attempt(200)
        self.assertNotRegex(self.text("endpoint?name=shops/a"), "(?i)failing|Problems")

    @hook.long
    def test_one_of_a_tenants_several_forwards(self):
        self.fail_for_tenants("forward = crm\n[forward crm]\nurl = " + self.url)
        finding, = (f for f in self.findings("--endpoint", "shops/b") if "crm" in f["command"])
        self.assertEqual((finding["count"], self.say(finding["command"] + " --yes")),
                         (2, "2 requeued\nhookonce: forward crm sends older events first: live events may wait behind these 2\n"))
        listed = self.text("outbox?sink=shops/b")
        self.assertEqual(listed.count("invoice.paid"), 2)
        self.assertRegex(listed, r"Filtered by forward\s+shops/b")
        self.assertIn("1 forward of shops to crm is dead-lettered", self.text(""))
        self.assertIn("4 forwards will be sent again", self.press(deed="send-all"))  # the two that were retried are pending
        self.press(**self.form("endpoint?name=shops/b", "Retry 2 forwards"))
        self.assertEqual(self.dead(), [("shops/a", "crm"), ("shops/a", "shops")])
