"""Guarantees 1, 2 and 11 for the old mysqli script that the PHP guide converts: the guide's own code, on PHP and MariaDB."""
import json
import re

import guides
import hook
import php_apps
import stack_signer
from app_databases import MariaDB
from forward_case import STRIPE, Forward
from stack_apps import EXAMPLES, Application
from stack_case import server, tearDownModule  # noqa: F401

DB, BEFORE = guides.blocks("php", "Before")
HELPERS, AFTER = guides.blocks("php", "After")
CONVERTED_DB = re.sub(r"function db_begin.*\nfunction db_commit.*\n", lambda _: HELPERS, DB)
SIGNATURE_CHECK = re.search(r"(?s)\$secret = .*?\n}\n", php_apps.guide("php", "Call once()"))[0]
TABLES = """CREATE TABLE payments (customer VARCHAR(80), amount INTEGER);
    CREATE TABLE members (customer VARCHAR(80) PRIMARY KEY, credit INTEGER CHECK (credit < 1000000)); INSERT INTO members VALUES ('cus_1', 0);"""
TOO_MUCH = 1000000  # the second statement of book_payment() fails


def invoice(amount=1200, kind="invoice.paid"):
    data = {"id": "in_1", "customer": "cus_1", "customer_email": "member@example.com", "amount_paid": amount}
    return json.dumps({"id": "evt_1", "object": "event", "type": kind, "data": {"object": data}}).encode()


class Site(Application):
    variables = {"STRIPE_WEBHOOK_SECRET": hook.SECRET, "HOOKONCE_SECRET": hook.SECRET}

    def install(self):
        self.database.sql(TABLES + (EXAMPLES / "php/webhook_marks.sql").read_text())
        self.write("once.php", (EXAMPLES / "php/once.php").read_text())
        self.write("stripe.php", "<?php function stripe_event() { %s return json_decode($body); }" % SIGNATURE_CHECK)
        self.write("admin.php", "<?php require 'db.php'; book_payment('cus_1', (int) $_GET['amount']);")
        self.url = self.url.replace("/stripe", "/webhook.php")
        return [*php_apps.PHP_WITHOUT_PDO, "-d", "display_errors=0", "-d", "sendmail_path=cat >>mails", "-q", "-S", "127.0.0.1:%d" % self.port]

    def upload(self, db, webhook, name="app"):
        self.write("db.php", db.replace("'localhost', 'USER', 'PASSWORD', 'DATABASE'", "'127.0.0.1', 'root', '', '%s', %d" % (name, self.database.port)))
        self.write("webhook.php", webhook)


@hook.slow
class OldScript(Forward):
    def setUp(self):
        super().setUp()
        self.store = server(MariaDB)
        self.store.reset()
        self.site = Site(self.store)
        self.addCleanup(self.site.close)
        self.site.write("mails", "")
        self.site.upload(CONVERTED_DB, AFTER)
        self.write_conf("%sforward = %s\n" % (STRIPE, self.site.url))

    def post(self, body, key=stack_signer.KEY):
        """Returns the status, and whether the response confirms."""
        response = hook.http(self.site.port, body, path="/webhook.php", headers=stack_signer.headers(body, key))
        return response.status, response.headers.get("hookonce-applied") == key

    def payments_and_mails(self):
        return len(self.store.sql("SELECT 1 FROM payments")), (self.site.directory / "mails").read_text().count("Subject: Your receipt")

    def check_route(self):
        return self.hookonce("check-route", "stripe", "invoice.paid", "--url", self.site.url, "--yes",
                             "--count", self.store.command("SELECT count(*) FROM payments"), code=None)

    def test_before_it_doubles_and_loses_payments(self):
        self.site.upload(DB, BEFORE)
        self.assertEqual([self.post(invoice()) for _ in range(2)], [(200, False)] * 2)
        self.site.upload(DB, BEFORE, "missing")
        self.assertEqual((self.post(invoice()), self.payments_and_mails()), ((200, False), (2, 2)))

    def test_after_it_books_and_mails_once(self):
        self.site.upload(CONVERTED_DB, AFTER, "missing")
        self.assertEqual(self.post(invoice()), (500, False))
        self.site.upload(CONVERTED_DB, AFTER)
        self.assertEqual((self.post(invoice(TOO_MUCH)), self.payments_and_mails()), ((500, False), (0, 0)))
        self.assertEqual([self.post(invoice()) for _ in range(2)], [(200, True)] * 2)
        self.assertEqual(self.post(invoice(kind="invoice.created"), "b" * 64), (200, True))
        self.assertEqual((self.payments_and_mails(), self.store.sql("SELECT credit FROM members")), ((1, 1), [("1200",)]))

    def test_it_passes_check_route_whose_rollbacks_send_no_mail(self):
        run = self.check_route()
        self.assertEqual(run.returncode, 0, run)
        self.assertRegex(run.stdout, "ok +ignored type")
        payments, mails = self.payments_and_mails()
        self.assertEqual((mails, payments > 20), (payments, True))

    def test_the_admin_page_keeps_its_transaction(self):
        for amount in TOO_MUCH, 500:
            hook.http(self.site.port, b"", path="/admin.php?amount=%d" % amount)
        self.assertEqual(self.store.sql("SELECT amount FROM payments; SELECT credit FROM members"), [("500",), ("500",)])

    def test_check_route_names_an_exit_that_was_left(self):
        self.site.upload(CONVERTED_DB, AFTER.replace("return; // 2", "exit;"))
        self.assertEqual(re.findall(r"FAILED +(ignored type|.*?)  .*(the work called exit)", self.check_route().stdout), [("ignored type", "the work called exit")])

    def test_check_route_names_a_commit_that_was_left(self):
        for db in DB, CONVERTED_DB.replace("defined('IN_WEBHOOK') or mysqli_commit", "mysqli_commit"):
            self.site.upload(db, AFTER)
            self.assertRegex(self.check_route().stdout, "FAILED +forced rollback .*helpers begins, commits or rolls back a transaction")
        self.assertRegex((self.site.directory / "errors").read_text(), "Uncaught LogicException: hookonce: the work must not begin")

    def test_a_failed_attempts_myisam_write_is_reported_at_once_and_for_its_event(self):
        self.store.sql("ALTER TABLE payments ENGINE = MyISAM; UPDATE members SET credit = %d" % (TOO_MUCH - 1))
        self.deliver(invoice())
        self.dispatch()
        self.assertEqual(self.db.sql("SELECT reason, detail ->> 'event_id' FROM webhook_reviews"), [("no_rollback", "evt_1")])
        self.store.sql("UPDATE members SET credit = 0")
        self.again()
        self.dispatch()
        self.assertRegex(self.hookonce("review").stdout, "applied_with_error.*evt_1|evt_1.*applied_with_error")
