"""The dashboard in Chromium, on the data of month.sql behind lighttpd. A new view is a row of VIEWS, a new action a row of ACTIONS.
PICTURES names a directory for screenshots of every view. With ALL_LOOKS set, they and axe-core cover all six looks, not two."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
import unittest

import browser
import hook
import servers
from dashboard_case import COMMAND_LINE
from receiver import Receiver, Route

PAID, LONG = "evt_3QZk8mLkdIwHu7ix0Wq4T9bN", "evt_test_65R9Ijk7NdTOYSEMcBd16R9Ijk7SQ3LFdlEqXbWwqDmCBk8Xy"
CUSTOMER = "cus_RSf7Yq2mWb9KxT"

# Name: the page, then steps by keyboard (see Browser.operate).
VIEWS = {
    "overview": ["", "Skip…"],
    "endpoint": ["endpoint?name=billing"],
    "missed": ["endpoint?name=store", "Skip…"],
    "backfill": ["endpoint?name=store", "Backfill"],
    "backfill-skip": ["endpoint?name=store", "Skip…", ("[open] [name=note]", "by phone"), "Skip missed events"],
    "backfill-done": ["endpoint?name=store", "Backfill", "Confirm"],
    "events": ["events?since=15m"],
    "events-dead": ["events?state=resting&since=28h", "Skip…"],
    "events-failed": ["endpoint?name=billing", "Events that have failed"],
    "events-older": ["events", "Older"],
    "events-backwards": ["events?since=today&before=today"],
    "events-none": ["events?type=none&since=1h"],
    "events-searched": ["events?search=%s&when=body:data.object.currency+usd&since=yesterday+6pm" % CUSTOMER],
    "events-type": ["events?type=invoice"],
    "events-invalid": ["events?since=soon"],
    "event": ["event?id=" + LONG, "Skip…"],
    "event-payload": ["event?id=" + PAID, "Show payload"],
    "preview": ["event?id=" + LONG, "Preview"],
    "overview-pause": ["", "Pause…"],
    "event-missing": ["event?id=x" + LONG],
    "customer": ["event?id=" + PAID, CUSTOMER],
    "outbox": ["outbox"],
    "resend": ["outbox", ("[name=since]", "2d"), "Count messages"],
    "reviews": ["reviews"],
    "reviews-resolved": ["reviews", "Resolved"],
    "variants": ["reviews", "All variants"],
    "rejected": ["rejected", "Headers"],
    "log": ["log"],
    "alerts": ["alerts", "Snooze…"],
    "alerts-tested": ["alerts", "Send test alert"],
    "setup": ["setup?all=1", "Test…"],
    "confirmation": ["events?state=failing&endpoint=billing", "Retry all matching"],
    "result": ["setup", "Test…", "Send test events"],
    "error": ["nowhere"],
}

NOTE, BOX = ("[open] [name=note]", "by phone"), ("[type=checkbox]", " ")
EVENT = "webhook_inbox WHERE event_type = 'odd' AND "
MESSAGE = "outbox WHERE event_type = 'Odd' AND "
# The page and steps by keyboard; then rows, and by how many they grow. In order, on the data of ODD.
ACTIONS = [
    (["events?type=odd", "CSV with payloads"], "hookonce_actions WHERE command LIKE 'export --payloads%'", 1),
    (["", "Preview"], "hookonce_actions WHERE command LIKE 'preview % --endpoint shop'", 1),
    (["", "Retry 312 events"], "webhook_inbox WHERE last_error LIKE '42P01%' AND attempts = 0", 312),
    (["endpoint?name=billing", "Skip…", NOTE, "Skip 1 event"], "webhook_inbox WHERE last_error = 'given up: by phone'", 1),
    (["event?id=odd1", "Retry now"], EVENT + "attempts = 0", 1),
    (["event?id=odd2", "Skip…", NOTE, "Skip event"], EVENT + "outcome = 'ignored'", 1),
    (["event?id=odd2", "Show payload"], "hookonce_actions WHERE who = 'anna' AND command = 'show odd2'", 1),
    (["events?state=resting", ("[name=type]", "odd"), "Filter", BOX, BOX, "Retry selected"], EVENT + "attempts = 0", 2),
    (["events?type=odd&state=resting", BOX, "Skip…", NOTE, "Skip selected"], EVENT + "outcome = 'ignored'", 1),
    (["events?type=odd", "Retry all matching", "Confirm"], EVENT + "attempts = 0", 2),
    (["outbox?type=Odd", BOX, "Skip…", NOTE, "Skip selected"], MESSAGE + "published_at IS NOT NULL", 1),
    (["outbox?type=Odd", BOX, "Retry selected"], MESSAGE + "attempts = 0", 1),
    (["outbox?type=Odd", "Retry all failed", "Confirm"], MESSAGE + "attempts = 0", 2),
    (["event?id=odd2", "Preview"], "hookonce_actions WHERE command LIKE 'preview odd2 %'", 1),
    (["endpoint?name=connect", "Pause…", NOTE, "Pause endpoint"], "hookonce_pauses", 1),
    (["endpoint?name=connect", "Resume endpoint"], "hookonce_pauses", -1),
    (["outbox", "Pause"], "webhook_reviews WHERE reason = 'sink_paused' AND resolved_at IS NULL", 1),
    (["outbox", ("[name=since]", "8h"), "Count messages", "Confirm"], "hookonce_actions WHERE who = 'anna' AND command LIKE 'outbox re% --sink crm %'", 1),
    (["outbox", "Resume"], "webhook_reviews WHERE reason = 'sink_paused' AND resolved_at IS NULL", -1),
    (["reviews?reason=odd", BOX, "Resolve…", NOTE, "Resolve selected"], "webhook_reviews WHERE reason = 'odd' AND note = 'by phone'", 1),
    (["", "Snooze…", "Snooze alerts"], "hookonce_actions WHERE command LIKE 'alerts snooze % --for 1d'", 1),
    (["alerts", "End snooze"], "hookonce_actions WHERE command LIKE 'alerts unsnooze %'", 1),
    (["alerts", "Send test alert"], "hookonce_actions WHERE command = 'alerts test'", 1),
    (["setup", "Test…", "Send test events"], "webhook_inbox WHERE event_type = 'hookonce.selftest'", 4),
    (["endpoint?name=connect", ("[name=since]", "2d"), ("[name=type]", "invoice.paid"), "Fetch"], "webhook_inbox WHERE event_id = 'evt_missed'", 1),
    (["endpoint?name=store", "Backfill", "Confirm"], "outbox WHERE source_endpoint = 'store' AND published_at IS NULL", 2),
    (["event?id=evt_store_1", "Send first"], "hookonce_history WHERE event_id = 'evt_store_1' AND what LIKE 'moved to the front%'", 1),
    (["endpoint?name=store", "Skip…", NOTE, "Skip missed events", "Confirm"], "outbox WHERE source_endpoint = 'store' AND published_at IS NOT NULL", 2),
    (["endpoint?name=store", "Skip…", NOTE, "Skip 1 event", "Confirm"], "webhook_inbox WHERE endpoint = 'store' AND last_error = 'given up: by phone'", 1),
]
ODD = """INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error)
         SELECT 'shopify', 'shop', 'odd' || n, 'odd', '{"a": 1}', 10, 'infinity', 'XX000 odd' FROM generate_series(1, 7) AS n;
         INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, attempts, last_error, available_at)
         SELECT 'a', n, 'Odd', '{}', 5, 'crm: 400', 'infinity' FROM generate_series(1, 4) AS n;
         INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('shopify', 'shop', 'odd0', 'odd')"""

ENDPOINT = "\n[endpoint {0}]\npath = /webhooks/{0}\nprovider = {1}\nsecret = file:/etc/hookonce.billing.secret\n"
SECTIONS = ENDPOINT.format("shop", "shopify") + ENDPOINT.format("deploys", "github") + "[sink crm]\ntype = stdout\n"
# An endpoint with two forwards, for an account and an event type.
STORE = ("[endpoint store]\npath = /webhooks/store\nprovider = stripe\nsecret = " + hook.SECRET + "\naccount = {0}\nforward = warehouse\nforward = erp\n"
         "[sink warehouse]\ntype = stdout\nevent_type = {1}\n[sink erp]\ntype = stdout\nevent_type = {1}\n")


@hook.slow
@unittest.skipIf(browser.PROGRAM is None, "there is no chromium")
class Dashboard(hook.Case):
    def setUp(self):
        super().setUp()
        self.browser = self.enterContext(browser.Browser())
        self.browser.look(1280, False)

    def serve(self, db, more="", sections=SECTIONS):
        responder = pathlib.Path(servers.CONF, "lighttpd-binpath.conf").read_text().partition("# --- hookonce\n")[2]
        self.web = servers.Instance("lighttpd", "page-lighttpd.conf", edit=lambda text: text.replace("# --- hookonce\n", responder))
        self.addCleanup(self.web.stop)
        shutil.copy(os.path.join(hook.BUILD, "hookonce-page.cgi"), self.web.path("/usr/local/lib/hookonce/"))
        state = self.enterContext(tempfile.TemporaryDirectory())
        if os.geteuid() == 0:
            shutil.chown(state, "www-data")
        more += "[alerts]\nemail = ops@example.com\nsendmail = true\nstate = %s\n" % state
        self.web.configure(db, edit=lambda text: "page_operators = anna\n" + text + sections + more)
        login = subprocess.check_output(["openssl", "passwd", "-apr1", "pw"], text=True)
        self.web.write("/etc/hookonce.users", "anna:" + login, 0o640, "www-data")
        self.web.start()

    def serve_month(self, more=""):
        hook.psql(self.db.url, pathlib.Path(hook.TESTS, "data/month.sql").read_text())
        self.write_conf(STORE.format("acct_1", "order.payed"))
        for n, account in enumerate(("acct_1", "acct_1", "acct_2")):  # all three are missed, until the two keys are corrected
            self.assertAnswer(self.cgi(hook.event("evt_store_%d" % n, "order.paid", {}, account=account), path="/webhooks/store"), 200)
        self.serve(self.db, more + STORE.format("any", "order.paid"))

    def visit(self, page, *steps):
        self.browser.open("http://anna:pw@127.0.0.1:%d/hooks/%s" % (self.web.port, page))
        for step in steps:
            while self.browser.ask("document.body.innerText.includes('No matching events in')"):  # a slow scan ran out of time
                self.browser.operate("Search older events")
            self.browser.operate(step)

    def test_export_by_keyboard(self):
        self.db.sql(ODD)
        self.serve(self.db)
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.browser.call("Page.setDownloadBehavior", behavior="allow", downloadPath=str(directory))
        for button, name, options in ("CSV", "events.csv", ["--format", "excel"]), ("JSON Lines with payloads", "events.jsonl", ["--payloads"]):
            self.visit("events?type=odd", button)
            file = directory / name
            self.assertEqual(hook.wait_for(lambda: file.exists() and file.read_bytes()), self.cli("export", *options))
        self.assertEqual(self.db.count("hookonce_actions", "who = 'anna'"), 1)

    def cli(self, *args):
        return subprocess.check_output([hook.OPERATOR, *args], env=self.env)

    def faults(self, name):
        """What is wrong with the open page, at any width and in either colour scheme."""
        found = [text for text in self.browser.complaints() if "status of 4" not in text]
        found += COMMAND_LINE.findall(self.browser.ask("document.querySelector('main').innerText")) if name != "log" else []  # it records commands
        for width in 360, 768, 1280:
            for dark in False, True:
                self.browser.look(width, dark)
                found += [(width, fault) for fault in self.browser.overflow(width)]
                if (width, dark) not in ((360, True), (1280, False)) and "ALL_LOOKS" not in os.environ:
                    continue
                found += [(width, dark, fault) for fault in self.browser.violations()]
                self.assertEqual(self.browser.ask("getComputedStyle(document.body).backgroundColor"), "rgb(15, 18, 24)" if dark else "rgb(245, 246, 248)")
                if "PICTURES" in os.environ:
                    self.browser.picture(os.path.join(os.environ["PICTURES"], "%s-%d%s.png" % (name, width, "-dark" * dark)))
        return [(name, fault) for fault in found]

    def test_views(self):
        self.serve_month()
        self.env = hook.environment(HOOKONCE_CONF=self.web.path("/etc/hookonce.conf"))
        for event in PAID, PAID, LONG:
            self.assertAnswer(self.cgi(hook.paid(event, "in_1QZk8mLkdIwHu7ixUe5Vn2Hc", customer=CUSTOMER), path="/webhooks/stripe", QUERY_STRING="shop=north"), 200)
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, attempts = 1, last_error = '40P01 deadlock detected',"
                    " event_type = 'customer.subscription.pending_update_expired' WHERE event_id = '%s'" % LONG)
        for fault in {"secret": "whsec_old"}, {"t": int(time.time()) - 900}, {"path": "/stripe"}:
            self.cgi(b"{}", headers={"User-Agent": "Stripe/1.0 " + LONG}, REMOTE_ADDR="2001:db8:85a3:8d3:1319:8a2e:370:7348",
                     **{"path": "/webhooks/stripe", **fault})
        self.cli("find", CUSTOMER)  # builds the search index
        self.cli("alerts", "run")
        self.cli("alerts", "snooze", "events_dead")
        faults = []
        for name, steps in VIEWS.items():
            self.visit(*steps)
            faults += self.faults(name)
        # A file has no headers, and no fields: it reloads by a meta element.
        snapshot = self.cli("page").decode().replace('<meta http-equiv="refresh" content="60">', "")
        self.browser.open("file://" + self.web.write("/etc/snapshot.html", snapshot))
        self.assertEqual(faults + self.faults("snapshot"), [])

    def test_actions(self):
        missed = hook.event("evt_missed", "invoice.paid", json.loads(hook.paid("", "in_missed"))["data"]["object"], created=int(time.time()) - 3600)
        api = Receiver(lambda r: (200, {}, b'{"has_more": false, "data": [%s]}' % (missed * r.path.startswith("/v1/events"))))
        self.addCleanup(api.close)
        self.serve_month(ENDPOINT.format("connect", "stripe") + "api = %s\napi_key = rk_live_1\n" % api.url)
        self.db.sql(ODD)
        for steps, rows, growth in ACTIONS:
            with self.subTest(steps):
                before = int(self.db.one("SELECT count(*) FROM " + rows))
                self.visit(*steps)
                text = self.browser.ask("document.querySelector('main').innerText")
                # A slow command continues in the background.
                hook.wait_for(lambda: int(self.db.one("SELECT count(*) FROM " + rows)) - before == growth, hook.PATIENCE, text)
                self.assertEqual(self.browser.complaints() + COMMAND_LINE.findall(text), [])

    def test_the_customer_paid_and_got_nothing(self):
        """A bug made the route respond with 200 and do nothing. The operator starts from the customer's address."""
        app = Route()
        self.addCleanup(app.close)
        self.serve(self.db, ENDPOINT.format("orders", "stripe") + "forward = %s\n" % app.url)
        self.env = hook.environment(HOOKONCE_CONF=self.web.path("/etc/hookonce.conf"))
        for width in 360, 1280:
            body = hook.event("evt_%d" % width, "checkout.session.completed", {"id": "cs_%d" % width, "customer_email": "kim%d@example.org" % width})
            self.assertAnswer(self.cgi(body, path="/webhooks/orders"), 200, "accepted")
        self.cli("dispatch", "--drain")
        for width in 360, 1280:
            event, before, faults = "evt_%d" % width, len(app.requests), []
            self.visit("")
            for name, steps, shown in (("found", [("[type=search]", "kim%d@example.org" % width), "Search"], event),
                                       ("delivered", [event, "Replay…", NOTE], "a replay may repeat it"),
                                       ("warning", ["Replay event"], "your application will process this event again"),
                                       ("queued", ["Confirm"], "It is not finished yet")):
                self.browser.look(width, False)
                for step in steps:
                    self.browser.operate(step)
                self.assertIn(shown.lower(), self.browser.ask("document.querySelector('main').innerText").lower())
                faults += self.faults("replay-" + name)
            self.assertEqual((faults, self.browser.ask("location.search")), ([], "?id=%s&done=1" % event))
            self.cli("dispatch", "--drain")
            self.browser.operate("Refresh")
            self.assertEqual(self.browser.ask("document.querySelector('.badge').innerText"), "Processed")
            self.assertEqual([request.headers["Hookonce-Event-Id"] for request in app.requests[before:]], [event])
            self.visit("", "Audit log")
            self.assertRegex(self.browser.ask("document.querySelector('tbody tr').innerText"), "(?s)anna.*retry %s .*--processed.*by phone" % event)

    def double_click(self, label, gap):
        """Clicks a button twice with the mouse. The second click comes while the browser waits for the first one's response."""
        x, y = self.browser.ask("(e => (e.scrollIntoView(), (r => [r.x + r.width / 2, r.y + r.height / 2])(e.getBoundingClientRect())))"
                                "([...document.querySelectorAll('button')].find(e => e.textContent == %s))" % json.dumps(label))
        self.browser.events = []
        for count in 1, 2:
            for kind in "mousePressed", "mouseReleased":
                self.browser.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=count)
            if count == 1:
                gap()
        self.browser.loaded()

    def test_double_clicks(self):
        """The first response is late, as over a slow network. So each second click is sent too, and every other one only after the
        replay was delivered, when the event looks as it did at the question."""
        app = Route()
        self.addCleanup(app.close)
        self.serve(self.db, ENDPOINT.format("orders", "stripe") + "forward = %s\n" % app.url)
        self.env = hook.environment(HOOKONCE_CONF=self.web.path("/etc/hookonce.conf"))
        self.assertAnswer(self.cgi(hook.event("evt_1", "order.paid", {}), path="/webhooks/orders"), 200, "accepted")
        self.cli("dispatch", "--drain")

        def hold_first_response():
            while not any(e.get("method") == "Fetch.requestPaused" for e in self.browser.events):
                self.browser.events.append(self.browser.read())
            if n % 2:
                self.cli("dispatch", "--drain")
            self.browser.call("Fetch.enable", patterns=[{"urlPattern": "*/nothing", "requestStage": "Response"}])

        for n in range(30):
            self.visit("event?id=evt_1", "Replay…", NOTE, "Replay event")
            self.browser.call("Fetch.enable", patterns=[{"urlPattern": "*/do", "requestStage": "Response"}])
            self.double_click("Confirm", hold_first_response)
            self.assertEqual(self.browser.ask("document.querySelector('h1').innerText"), "Already submitted")
            self.cli("dispatch", "--drain")
            self.assertEqual(len(app.requests), n + 2)
        self.assertEqual(self.faults("repeated"), [])
        self.assertEqual(self.db.count("hookonce_actions", "who = 'anna'"), 30)

    def test_first_visit(self):
        empty = hook.Database(migrate=False)
        self.addCleanup(empty.close)
        self.serve(empty)
        self.visit("", "Create tables")
        hook.wait_for(lambda: empty.one("SELECT to_regclass('hookonce_actions')") and empty.count("hookonce_actions", "who = 'anna'"), hook.PATIENCE)
        self.visit("")
        self.assertEqual(self.faults("healthy"), [])

    @unittest.skipUnless("SCREENSHOT" in os.environ, "run by make screenshot")
    def test_screenshot(self):
        """Stripe's payments are booked by a handler, and the other two endpoints forward. The shop's route fails for three orders."""
        self.db.session.close()
        hook.server_session(self.db.server).run("ALTER DATABASE %s RENAME TO acme" % self.db.name)
        self.db.name, self.db.url = "acme", hook.url_of("acme")
        hook.psql(self.db.url, pathlib.Path(hook.TESTS, "data/screenshot.sql").read_text())
        failing = self.db.sql("SELECT event_id FROM webhook_inbox WHERE endpoint = 'shop' AND received_at < now() - interval '9 minutes'"
                              " ORDER BY received_at DESC LIMIT 3")
        app = Route(lambda request: (500, {}, b"Unknown SKU TEE-XL-RED") if (request.headers["Hookonce-Event-Id"],) in failing else 200)
        self.addCleanup(app.close)
        forward = "forward = %s/webhooks\n" % app.url
        self.serve(self.db, sections=ENDPOINT.format("shop", "shopify") + forward + ENDPOINT.format("deploys", "github") + forward)
        self.env = hook.environment(HOOKONCE_CONF=self.web.path("/etc/hookonce.conf"))
        for name in "shop", "deploys":
            self.cli("forward", name, "--since", "1h", "--yes")
        self.cli("dispatch", "--drain")
        self.db.sql("UPDATE outbox SET created_at = received_at FROM webhook_inbox WHERE event_id = source_event_id")
        self.db.set_deliveries("attempts = 8, available_at = now() + interval '4 minutes'")
        for command in "worker", "dispatch":
            daemon = self.enterContext(subprocess.Popen([hook.OPERATOR, command], env=self.env))
            self.addCleanup(daemon.terminate)
        hook.wait_for(lambda: self.db.count("webhook_workers") >= 2, hook.PATIENCE)
        self.visit("")
        self.assertIn("3 forwards retrying", self.browser.ask("document.querySelector('main').innerText"))
        self.browser.ask("document.querySelector('main > :last-child').remove()")  # the recent events
        self.browser.call("Emulation.setDeviceMetricsOverride", width=1280, height=600, deviceScaleFactor=1, mobile=False)  # no empty space below
        self.browser.picture(os.environ["SCREENSHOT"])
