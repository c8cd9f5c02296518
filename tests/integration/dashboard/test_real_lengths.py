"""The dashboard and the commands' tables, with ids and types as long as Stripe's. PICTURES names a directory for screenshots."""
import base64
import hashlib
import os
import pathlib
import pty
import re
import shlex
import subprocess
import tempfile
import unittest

import browser
import hook
from cli_case import read_terminal
from dashboard_case import Program
from receiver import Route


def stripe_id(prefix, seed, length=24):
    return prefix + base64.b64encode(hashlib.sha512((prefix + seed).encode()).digest(), b"Wm").decode()[:length]


CHECKOUT, FAILED, LONGEST = "checkout.session.completed", "payment_intent.payment_failed", "customer.subscription.pending_update_expired"
CUSTOMER, SESSION, INVOICE = stripe_id("cus_", "", 14), stripe_id("cs_live_", "", 58), stripe_id("in_", "")
OBJECTS = {
    CHECKOUT: {"object": "checkout.session", "id": SESSION, "customer": None, "metadata": {"item_%d" % n: n for n in range(30)}},
    "checkout.session.async_payment_failed": {"object": "checkout.session", "id": SESSION, "customer": None},
    FAILED: {"object": "payment_intent", "id": stripe_id("pi_", ""), "customer": CUSTOMER},
    LONGEST: {"object": "subscription", "id": stripe_id("sub_", ""), "customer": CUSTOMER},
}
IDS = {kind: stripe_id("evt_", kind) for kind in (*OBJECTS, "invoice.paid")}
WORDS = r"\w{3,}"


class RealLengths(Program):
    """The route confirms the checkout and the invoice. The other forwards are dead-lettered."""

    def setUp(self):
        super().setUp()
        self.app = Route(self.respond)
        self.addCleanup(self.app.close)
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.conf = self.write_conf("dashboard_operators = anna", hook.ENDPOINT, "forward = %s/stripe" % self.app.url, "max_attempts = 1", "once = on",
                                    "concurrency = 1", "[alerts]", "email = ops@example.com", "sendmail = true", "state = %s" % self.dir)
        self.assertAnswer(self.cgi(hook.paid(IDS["invoice.paid"], INVOICE, customer=CUSTOMER)), 200)
        for kind, data in OBJECTS.items():
            self.assertAnswer(self.cgi(hook.event(IDS[kind], kind, data), QUERY_STRING="wc-api=wc_stripe&token=1"), 200)
        self.cgi(b"{}", "whsec_old", REMOTE_ADDR="203.0.113.169", headers={"User-Agent": "Stripe/1.0 (+https://stripe.com/docs/webhooks)"})
        self.drain_queue()

    def respond(self, request):
        if request.headers["Hookonce-Event-Id"] in (IDS[CHECKOUT], IDS["invoice.paid"]):
            return 200, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b"OK"
        return 500, {}, b"No order was found for " + SESSION.encode()

    def on_terminal(self, *args):
        """The output on a terminal of 80 columns. In a pipe, a table would keep its endpoints."""
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        with subprocess.Popen([hook.OPERATOR, *args], env={**self.env, "COLUMNS": "80"}, stdout=terminal) as program:
            os.close(terminal)
            output = read_terminal(screen)
        self.assertEqual(program.returncode, 0)
        return output.decode().replace("\r\n", "\n")

    @hook.long
    def test_tables_at_80_columns(self):
        for command, words in (("list", [*IDS, *IDS.values()]), ("find evt_", [*IDS, *IDS.values()]), ("forward list", [FAILED, LONGEST]),
                               ("rejected", ["kind", "signed", "203.0.113.169"])):
            table = self.on_terminal(*command.split())
            self.assertLessEqual(set(words), set(table.split()), table)
            self.assertLessEqual(max(map(len, table.splitlines())), 80, table)
        self.assertRegex(self.on_terminal("find", IDS[CHECKOUT]), "%s  %s  processed" % (IDS[CHECKOUT], CHECKOUT))
        self.assertRegex(self.hookonce("find", INVOICE, COLUMNS="80").stdout, r"^event .* age\n")
        self.assertRegex(self.hookonce("find", INVOICE).stdout, r"^received +event +type +endpoint +state +ledger +last error\n")
        self.assertRegex(self.hookonce("retry", "-", "--yes", input=self.hookonce("list", "--state", "dead-lettered", COLUMNS="80").stdout).stdout, "^3 ")

    @hook.long
    def test_show_leaves_the_timeline_on_the_screen(self):
        lines = subprocess.check_output(["script", "-qec", shlex.join([hook.OPERATOR, "show", IDS[CHECKOUT]]), "/dev/null"], env=self.env, text=True,
                                        stdin=subprocess.DEVNULL).splitlines()
        self.assertRegex("\n".join(lines[-23:]), r"(?s)state +processed.*timeline.*delivered to the application")
        self.assertCountEqual(lines, self.hookonce("show", IDS[CHECKOUT]).stdout.splitlines())

    @hook.long
    def test_a_success_is_one_row_of_the_timeline(self):
        received, delivered = re.findall(r'<li class="row">.*', self.ask("event?id=" + IDS[CHECKOUT]).body.decode())
        self.assertIn("received", received)
        self.assertRegex(delivered, "delivered to the application, attempt 1.*OK.*status 200.*confirmed its commit.*Applied once")

    def responses(self):
        """Yields a name and a response for each page."""
        failed = "billing " + IDS[LONGEST]
        self.assertAnswer(self.cgi(hook.event(IDS[FAILED], FAILED, {"id": SESSION})), 200)
        self.hookonce("alerts", "run")
        yield "event-payload", self.post(deed="payload", id=IDS[CHECKOUT])
        for name, url in {"overview": "", "endpoint": "endpoint?name=billing", "events": "events", "event": "event?id=" + IDS[CHECKOUT],
                          "event-failed": "event?id=" + IDS[LONGEST], "event-variant": "event?id=" + IDS[FAILED],
                          "event-invoice": "event?id=" + IDS["invoice.paid"], "event-missing": "event?id=" + SESSION,
                          "search-customer": "about?id=" + CUSTOMER, "search-session": "about?id=" + SESSION, "forwards": "outbox",
                          "forwards-delivered": "outbox?state=published", "reviews": "reviews", "rejected": "rejected", "alerts": "alerts",
                          "setup": "setup", "error": "nowhere"}.items():
            yield name, self.ask(url)
        yield "preview", self.post(deed="preview", id=failed)
        yield "confirmation", self.post(deed="replay-event", id="billing " + IDS[CHECKOUT], note="no order")
        yield "result", self.post(deed="skip", id=[failed, "billing " + IDS[FAILED]], note="refunded " + SESSION, yes="1")
        yield "reviews-resolved", self.ask("reviews?resolved=1")
        yield "log", self.ask("log")

    @hook.slow
    @unittest.skipIf(browser.PROGRAM is None, "there is no chromium")
    def test_no_id_or_type_is_broken(self):
        chromium, faults = self.enterContext(browser.Browser()), []
        for name, response in self.responses():
            self.assertIn(b"</main>", response.body, name)
            (self.dir / "page.html").write_bytes(response.body)
            chromium.open((self.dir / "page.html").as_uri())
            for width in 390, 768, 1280:
                chromium.look(width, False)
                faults += [(name, width, fault) for fault in chromium.overflow(width) + chromium.broken_words(WORDS)]
                if "PICTURES" in os.environ:
                    chromium.picture(os.path.join(os.environ["PICTURES"], "stripe-%s-%d.png" % (name, width)))
        self.assertFalse(faults, "\n".join(map(str, faults)))
