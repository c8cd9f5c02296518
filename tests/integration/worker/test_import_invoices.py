"""db/examples/stripe_import_invoices.py books Stripe's earlier payments once, as the built-in handler does, and tells nobody."""
import copy
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.parse

import hook
import npm
import sdks
from receiver import Receiver

SCRIPT = os.path.join(hook.ROOT, "db/examples/stripe_import_invoices.py")
KEY = "rk_test_4711"
BEFORE, CUT_OFF = "2025-10-10 12:00+02:00", 1760090400
BOOKS = ("SELECT i.id, customer_id, status, amount_paid, paid_at, i.currency, livemode, account, kind, amount, l.currency"
         " FROM invoices AS i LEFT JOIN ledger_entries AS l ON invoice_id = i.id ORDER BY 1")


class Stripe(Receiver):
    """GET /v1/invoices. .invoices are oldest first. .failures has a status for each request, by its number, that is to fail."""

    def __init__(self):
        super().__init__(self.reply)
        self.invoices, self.failures, self.pages = [], {}, []

    def reply(self, request):
        url = urllib.parse.urlsplit(request.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        assert (request.command, url.path) == ("GET", "/v1/invoices")
        if request.headers["Authorization"] != "Bearer " + KEY:
            return 401, {}, b'{"error": {"type": "invalid_request_error"}}'
        if len(self.requests) in self.failures:
            return self.failures[len(self.requests)], {}, b'{"error": {"type": "api_error", "message": "Ask for rak_invoice_read."}}'
        limit = int(query.get("limit", 10))
        assert 1 <= limit <= 100
        rows = [invoice for invoice in reversed(self.invoices) if query.get("status") in (None, invoice["status"])]
        if "starting_after" in query:
            rows = rows[[invoice["id"] for invoice in rows].index(query["starting_after"]) + 1:]
        page = {"object": "list", "url": url.path, "has_more": len(rows) > limit, "data": rows[:limit]}
        self.pages.append(({**query, "limit": limit}, page))
        return 200, {"Content-Type": "application/json"}, json.dumps(page).encode()


class Import(hook.Case):
    def setUp(self):
        super().setUp()
        self.stripe = Stripe()
        self.addCleanup(self.stripe.close)
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.key_file = pathlib.Path(directory.name, "key")
        self.key_file.write_text(KEY + "\n")
        self.sample = json.loads(self.hookonce("trigger", "--print", "stripe", "invoice.paid").stdout)["data"]["object"]

    def add(self, name, paid_at=CUT_OFF - 1, **members):
        invoice = {**copy.deepcopy(self.sample), "id": name, "livemode": True, "created": CUT_OFF - 86400, **members}
        invoice["status_transitions"]["paid_at"] = paid_at
        self.stripe.invoices.append(invoice)
        return invoice

    def script(self, *options):
        return subprocess.run([SCRIPT, self.key_file, BEFORE, *options], env={"STRIPE_API": self.stripe.url}, capture_output=True,
                              text=True, timeout=hook.PATIENCE)

    def run_import(self, *options):
        """Returns the numbers of paid and of newly booked invoices, and the void ones."""
        run = self.script(*options)
        self.assertEqual((run.returncode, run.stderr), (0, ""))
        return hook.psql(self.db.url, run.stdout)[0]

    def send(self, invoice, event_type="invoice.paid", **members):
        self.deliver(hook.event("evt_%s_%s" % (event_type, invoice["id"]), event_type, {**invoice, **members},
                                created=invoice["status_transitions"]["paid_at"]), "processed")

    def test_books_what_the_handler_would(self):
        invoices = [self.add("in_1"), self.add("in_yen", currency="jpy", amount_paid=500), self.add("in_free", amount_paid=0),
                    self.add("in_large", amount_paid=2 ** 53 + 1), self.add("in_guest", customer=None), self.add("in_'\\:x"), self.add("in_known")]
        self.send(invoices[-1], "invoice.finalized", status="open", amount_paid=0)
        self.assertEqual(self.run_import(), ("7", "6", ""))
        imported = self.db.sql(BOOKS)
        self.assertEqual(self.db.counts("webhook_inbox", "outbox", "webhook_reviews"), [1, 0, 0])

        for invoice in invoices:
            self.send(invoice)
        self.assertEqual((self.db.sql(BOOKS), self.db.count("outbox")), (imported, 0))

        self.db.empty("webhook_inbox", "invoices", "ledger_entries")
        for invoice in invoices:
            self.send(invoice)
        self.assertEqual((self.db.sql(BOOKS), self.db.count("outbox")), (imported, 6))
        self.assertEqual(self.run_import(), ("7", "0", ""))

    def test_every_page_once(self):
        for n in range(250):
            self.add("in_%d" % n, amount_paid=n + 1)
        self.add("in_open", None, status="open", amount_paid=700)
        self.stripe.failures = {2: 429}
        self.assertEqual(self.run_import(), ("250", "250", ""))
        self.assertEqual(len(self.stripe.pages), 3)
        self.assertEqual(self.run_import(), ("250", "0", ""))
        self.assertEqual(self.db.sql("SELECT count(*), sum(amount), extract(epoch FROM max(created_at))::bigint FROM ledger_entries"),
                         [("250", str(250 * 251 // 2), str(CUT_OFF - 1))])

    def test_a_later_payment_keeps_its_message(self):
        later = self.add("in_later", CUT_OFF)
        self.assertEqual(self.run_import(), ("0", "0", ""))
        self.send(later)
        self.assertEqual(self.db.counts("ledger_entries", "outbox"), [1, 1])

    def test_a_void_invoice_stays_void(self):
        self.send(self.add("in_void"), "invoice.voided", status="void", amount_paid=0)
        self.assertEqual(self.run_import(), ("1", "0", "in_void"))
        self.assertEqual(self.db.sql("SELECT status, amount_paid FROM invoices"), [("void", "0")])

    def test_a_trigger_sends_no_message(self):
        self.db.sql("CREATE FUNCTION thank() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('I', NEW.invoice_id, 'Thanks', '{}');"
                    " RETURN NULL; END $$")
        self.add("in_1")
        for when in "IMMEDIATE", "DEFERRED":
            self.db.sql("DROP TRIGGER IF EXISTS thank ON ledger_entries; CREATE CONSTRAINT TRIGGER thank AFTER INSERT ON ledger_entries"
                        " INITIALLY %s FOR EACH ROW EXECUTE FUNCTION thank()" % when)
            self.assertRaisesRegex(AssertionError, "ERROR: +nothing was booked", self.run_import)
            self.assertEqual(self.db.counts("invoices", "ledger_entries", "outbox"), [0, 0, 0])

    def refusal(self, *options):
        run = self.script(*options)
        self.assertNotEqual(run.returncode, 0)
        self.assertRaisesRegex(AssertionError, "ERROR: +nothing was booked", hook.psql, self.db.url, run.stdout)
        self.assertEqual(self.db.counts("invoices", "ledger_entries"), [0, 0])
        self.assertNotIn("4711", run.stderr)
        return run.stderr

    def test_test_mode_needs_its_option(self):
        self.add("in_test", livemode=False)
        self.assertIn("add --test-mode", self.refusal())
        self.assertEqual(self.run_import("--test-mode"), ("1", "1", ""))

    def test_psql_fails_after_an_error(self):
        self.assertIn("usage:", self.refusal("--unknown"))
        oldest, *_ = [self.add("in_%d" % n) for n in range(101)]
        self.stripe.failures = {2: 403}
        self.assertIn("HTTP 403: Ask for rak_invoice_read.", self.refusal())
        for oldest["amount_paid"] in 12.5, "1200", -1, 2 ** 63, None:
            self.assertIn("amount_paid of in_0", self.refusal())
        self.key_file.write_text("rk_test_47110")
        self.assertIn("401", self.refusal())
        self.key_file.write_text(KEY + "\n" + KEY)
        self.assertIn("must contain only the API key", self.refusal())

    @hook.slow
    def test_requests_and_pages_have_stripes_types(self):
        for n in range(101):
            self.add("in_%d" % n)
        self.run_import()
        query, page = self.stripe.pages[-1]
        self.assertEqual(set(query), {"status", "limit", "starting_after"})
        invoices = 'import("stripe/esm/resources/Invoices")'
        page_type = 'import("stripe/esm/lib").ApiList<%s.Invoice>' % invoices
        cases = [{"type": "Required<Pick<%s.InvoiceListParams, %s>>" % (invoices, " | ".join(map(json.dumps, query))), "value": query},
                 {"type": page_type, "value": page}, {"type": page_type, "value": {**page, "has_more": "no"}}]
        roots = [npm.install(sdks.PACKAGES["stripe"]) + "/node_modules"]
        found = subprocess.check_output(npm.command(os.path.join(hook.TESTS, "integration/providers/sample_types.js"), "typescript@6.0.3"),
                                        input=json.dumps({"roots": roots, "cases": cases}), text=True)
        self.assertEqual(json.loads(found), [[], [], ["has_more is wrong"]])
