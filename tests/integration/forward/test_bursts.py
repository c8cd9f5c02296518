"""Guarantee 11 in a burst: the default forward leaves the state that direct delivery leaves.

Different customers' events insert and update the same products, prices and account. Under once(), each keeps those rows locked
until its commit, so they deadlock. The loser must be retried before its customer's later events."""
import collections
import shutil
import sys

import bursts
import hook
import stack_apps
from app_databases import MariaDB, PostgreSQL, SQLite
from bursts import CUSTOMERS, cancels, prices_of


class Billing(bursts.Site):
    def install(self):
        shutil.copytree(stack_apps.EXAMPLES / "django/webhook_marks", self.directory / "webhook_marks")
        return [sys.executable, shutil.copy(stack_apps.SOURCES / "django_billing.py", self.directory)]

    def state(self):
        columns = {"product": "seats", "price": "product_id", "subscription": "status", "item": "seats", "charge": "net", "account": "balance"}
        return self.rows("".join("SELECT id, %s FROM billing_%s;" % (column, table) for table, column in columns.items()))

    def right(self):
        rows, totals = {}, collections.Counter()
        for customer in CUSTOMERS:
            status, seats, net = ("canceled", 0, 2000) if cancels(customer) else ("active", 2, 1500)
            rows.update({"sub_%d" % customer: status, "ch_%d" % customer: net})
            totals["usd"] += net
            for n, price in enumerate(prices_of(customer)):
                rows.update({price["id"]: price["product"], "si_%d_%d" % (customer, n): seats})
                totals[price["product"]] += seats
        return {key: str(value) for key, value in {**rows, **totals}.items()}


class SharedRows:
    @classmethod
    def setUpClass(cls):
        cls.store = cls.database()
        cls.addClassCleanup(cls.store.close)

    def test_directly(self):
        self.assertEqual(self.errors_directly(self.start(Billing, self.store)), {})

    def test_plain_forward(self):
        self.assertEqual(self.errors_through_hookonce(self.start(Billing, self.store)), {})

    def test_once(self):
        self.assertEqual(self.errors_with_once(self.start(Billing, self.store, ONCE="1")), {})


@hook.slow
class OnMariaDB(SharedRows, bursts.Burst):
    database = MariaDB


@hook.slow
class OnSQLite(SharedRows, bursts.Burst):
    database = SQLite


@hook.slow
class OnPostgreSQL(SharedRows, bursts.Burst):
    database = PostgreSQL
