"""With every kind of review and failure present, each can be decided in the dashboard, and no link is dead."""
import html
import re
import urllib.parse

import hook
from action_case import ActionCase
from dashboard_case import COMMAND_LINE, Forms
from receiver import Route

ODD = "evt_odd &#?/+%é"
REASONS = {"attempts_exhausted", "parked", "message_undelivered", "message_may_be_there", "applied_with_error", "variant", "unidentified",
           "payment_for_void_invoice", "void_for_paid_invoice", "sink_paused", "sink_stopped", "reconcile_incomplete", "restore_gap", "refund_too_large"}
DEAD_ENDS = re.compile(r"No results\.|not found|No open reviews")


@hook.slow
class Decisions(ActionCase):
    def setUp(self):
        super().setUp()
        self.app = Route(self.application)
        self.addCleanup(self.app.close)
        self.db.sql("CREATE FUNCTION fails(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'no such shop'; END $$;"
                    "CREATE FUNCTION asks(e jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN"
                    " PERFORM webhook_review('stripe', 'shop', e ->> 'id', 'refund_too_large', '{\"amount\": 7}'); END $$;"
                    "CREATE TABLE opened (door int);"
                    "CREATE FUNCTION opens(e jsonb) RETURNS void LANGUAGE sql AS $$ INSERT INTO opened SELECT (e ->> 'door')::int WHERE e ? 'door' $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'fails', 'fails(jsonb)'), ('stripe', 'asks', 'asks(jsonb)'), ('hmac', 'ping', 'opens(jsonb)')")
        self.configure("mode = auto\nforward = app\nforward = gone\napi_key = sk_live_x\napi = {0}/api\n"
                       "[endpoint strict]\npath = /strict\nprovider = stripe\nsecret = {1}\nmode = sync\n"
                       "[endpoint custom]\npath = /custom\nprovider = hmac\nsecret = {1}\nheader = X-Signature\nid = body:id\ntype = is:ping\n"
                       "[sink app]\ntype = http\nurl = {0}/app\nonce = on\nevent_type = order.*\n"
                       "[sink gone]\ntype = http\nurl = {0}/gone\nevent_type = cart.*".format(self.app.url, hook.SECRET))
        invoice = {"id": "in_1", "currency": "eur", "amount_paid": 7, "customer": "cus_1"}
        for name, kind, thing in ((ODD, "fails", {}), ("evt_asks", "asks", {}), ("evt_parked", "invoice.paid", {**invoice, "amount_paid": "x"}),
                                  ("evt_paid", "invoice.paid", invoice), ("evt_void", "invoice.voided", {**invoice, "status": "void"}),
                                  ("evt_void2", "invoice.voided", {**invoice, "id": "in_2", "status": "void"}), ("evt_paid2", "invoice.paid", {**invoice, "id": "in_2"}),
                                  ("evt_refused", "order.paid", {}), ("evt_unsure", "order.paid", {}), ("evt_marked", "order.paid", {}), ("evt_gone", "cart.new", {})):
            self.assertEqual(self.cgi(hook.event(name, kind, thing)).status, 200)
        lost = hook.event("evt_lost", "fails", {})
        self.assertEqual([hook.cgi(self.env, hook.signed(lost, key, path="/strict"), lost).status for key in (hook.SECRET, "whsec_other")], [500, 400])
        for body in [b"{}"] + [b'{"id": "%s", "door": %d}' % pair for pair in ((b"evt_twice", 3), (b"evt_twice", 4), (b"evt_again", 5), (b"evt_again", 6))]:
            headers = {"X-Signature": hook.hmac.new(hook.SECRET.encode(), body, "sha256").hexdigest()}
            self.assertEqual(hook.cgi(self.env, hook.variables(body, path="/custom", headers=headers), body).status, 200)
        self.cli("reconcile", "shop", "--since", "1h", code=1)
        self.cli("outbox", "pause", "crm")
        self.db.sql("UPDATE webhook_inbox SET available_at = now() WHERE event_type = 'fails'")
        self.drain_queue("--max-attempts", "2")
        for _ in range(4):
            self.cli("dispatch", "--drain", "--max-attempts", "4")
            self.db.sql("UPDATE outbox SET created_at = now() - interval '4 days' WHERE sink = 'app'")
            self.db.set_state("due", "sink = 'app'")
        self.cli("migrate", "--restored")
        self.db.sql("DELETE FROM webhook_reviews WHERE reason = 'restore_gap' AND endpoint <> 'shop'")
        self.assertEqual(self.open_reasons(), REASONS)

    def application(self, request):
        if b"evt_marked" in request.body:
            return 500, {"Hookonce-Applied": request.headers["Hookonce-Key"]}, b""
        return 410 if request.path == "/gone" else 200 if b"evt_unsure" in request.body else 403

    def open_reasons(self):
        return {row[0] for row in self.db.sql("SELECT reason FROM webhook_reviews WHERE resolved_at IS NULL")}

    def press(self, label, page, **more):
        fields, = [fields for text, fields in Forms(self.ask(page).body.decode()).buttons if text == label]
        said = " ".join(self.do(note="decided", **fields, **more).texts)
        self.assertNotRegex(said, COMMAND_LINE)
        return said

    def crawl(self):
        pages = {"": "the start"}
        todo = [""]
        while todo:
            to = todo.pop()
            response = self.ask(to)
            self.assertEqual(response.status, 200, (to, "linked from", pages[to]))
            text = response.body.decode()
            if re.match(r"(about|event|reviews)\?", to):
                self.assertEqual(DEAD_ENDS.findall(text), [], (to, "linked from", pages[to]))
            for href in map(html.unescape, re.findall(r'<a [^>]*href="\./([^"#]*)', text)):
                if href not in pages and len(pages) < 400:
                    pages[href] = to
                    todo.append(href)
        self.assertLess(len(pages), 400)
        return pages

    def test_no_link_is_dead(self):
        pages = self.crawl()
        events = {urllib.parse.parse_qs(to.partition("?")[2])["id"][0] for to in pages if to.startswith("event?")}
        self.assertLessEqual({row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox")} | {"evt_lost"}, events)
        self.db.sql("DELETE FROM webhook_inbox WHERE processed_at IS NOT NULL")  # as purge does, which keeps reviews and the ledger
        self.crawl()

    def test_every_review_is_explained(self):
        texts = self.page("reviews").texts + self.page("reviews?page=2").texts
        titles = [text.partition(" · ")[0] for text in texts if re.fullmatch(r"[^:]* · \w+", text)]
        self.assertEqual((len(titles), REASONS & set(titles)), (len(REASONS), {"refund_too_large"}))
        self.assertNotRegex(" ".join(texts), COMMAND_LINE)

    def test_a_forwards_review_names_its_event(self):
        key = self.db.one("SELECT event_id FROM webhook_reviews WHERE reason = 'message_undelivered'")
        page = "reviews?reason=message_undelivered"
        self.assertIn("evt_refused", self.page(page).texts)
        listed = self.hookonce("review", "--reason", "message_undelivered").stdout
        self.assertEqual((" evt_refused " in listed, key in listed), (True, False), listed)
        self.assertIn(key, self.hookonce("review", "--json").stdout)
        self.press(Forms(self.ask(page).body.decode()).buttons[-1][0], page)
        texts = self.page(page + "&resolved=1").texts
        self.assertEqual(("evt_refused" in texts, key in texts), (True, False))

    def test_an_event_shows_and_decides_its_reviews(self):
        for event, title, label, reason in (("evt_void", "Void for a paid invoice", "Resolve", "void_for_paid_invoice"), ("evt_parked", "Could not be applied", "Skip", "parked"),
                                            (ODD, "Out of attempts", "Retry", "attempts_exhausted"), ("evt_refused", "Not delivered", "Retry", "message_undelivered"),
                                            ("evt_unsure", "May have had its effect", "Skip", "message_may_be_there"), ("evt_marked", "Applied with an error", "Replay", "applied_with_error")):
            page = "event?id=" + urllib.parse.quote(event, safe="")
            owner = "app" if reason.startswith(("message", "applied")) else "shop"
            self.assertIn("%s · %s" % (title, owner), self.page(page, who="viewer").texts)
            self.assertEqual(Forms(self.ask(page, who="viewer").body.decode()).buttons, [])
            self.press(label, page)
            self.assertNotIn(reason, self.open_reasons())
            self.assertNotIn("Open reviews", self.page(page).texts)
        self.assertEqual(self.db.sql("SELECT outcome, attempts FROM webhook_inbox WHERE event_id IN ('evt_parked', '%s') ORDER BY event_type" % ODD), [("", "0"), ("ignored", "0")])

    def test_the_reviews_page_decides_all(self):
        self.db.sql("DELETE FROM webhook_inbox WHERE event_id = 'evt_parked'")
        for reason in sorted(REASONS, reverse=True):  # sinks first, because skipping a message also restarts stopped ones
            page = "reviews?reason=" + reason
            self.assertIn(reason, self.open_reasons())
            self.press(Forms(self.ask(page).body.decode()).buttons[-1][0], page)
            self.assertNotIn(reason, self.open_reasons())
        self.assertEqual(self.db.count("hookonce_sinks", "paused_at IS NOT NULL OR gone"), 0)

    def test_apply_a_variant(self):
        """Two events share one review, which stays open for the other."""
        self.assertIn("evt_again", self.page("reviews?reason=variant").texts)
        self.assertRegex(self.press("Show values", "event?id=evt_again"), "door: 5 -> 6")
        self.assertIn("processed", self.press("Apply variant", "event?id=evt_again", yes="1"))
        self.assertEqual(self.db.count("opened", "door = 6"), 1)
        self.assertEqual(self.db.sql("SELECT who, note FROM hookonce_actions WHERE command LIKE 'variants%'"), [("anna", "decided")])
        self.assertNotRegex(" ".join(self.page("event?id=evt_again").texts), "Apply variant|Open reviews")
        self.press("Dismiss", "event?id=evt_twice")
        self.assertEqual(("variant" in self.open_reasons(), self.db.count("opened", "door = 4")), (False, 0))

    def test_csv_for_excel(self):
        plain = self.cli("export", "--format", "csv")[0].encode()
        self.assertTrue(plain.startswith(b'"received_at"') and ODD.encode() in plain)
        self.assertEqual([self.cli("export", "--format", "excel")[0].encode(), self.ask("export?format=csv").body], [b"\xef\xbb\xbf" + plain] * 2)
