"""The SQL handlers of db/examples, with no more rights than they ask for."""
import base64
import glob
import hashlib
import hmac
import itertools
import json
import os
import re
import shlex
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import guides
import hook
import releases

FOLDER = os.path.join(hook.ROOT, "db/examples")
SHOP = "/shop"
RELEASE = "v12"  # whose examples are updated
NUMBER = "987654"  # in ids: which permutation of a history they belong to


MISSING = object()  # a member that is to be taken out


def change(obj, changes):
    for name, value in changes.items():
        if value is MISSING:
            del obj[name]
        else:
            obj[name] = value


def session(event_id, order="order-4711", kind="completed", created=1760000040, **changes):
    """A checkout session's event, of the real shape."""
    event = json.loads(hook.fixture("2025-03-31.basil/16-checkout.session.completed.json"))
    event.update(id=event_id, type="checkout.session." + kind, created=created)
    change(event["data"]["object"], {"client_reference_id": order, **changes})
    return json.dumps(event).encode()


def subscription(event_id, kind, status, created, was="past_due", **changes):
    """was: the status that the event says there was before, None when it did not change."""
    event = json.loads(hook.fixture("2025-03-31.basil/07-customer.subscription.updated.json"))
    event.update(id=event_id, type="customer.subscription." + kind, created=created)
    event["data"]["previous_attributes"] = {"status": was} if was else {"default_payment_method": None}
    change(event["data"]["object"], {"status": status, **changes})
    return json.dumps(event).encode()


def shop_order(status, updated, **changes):
    order = {"id": 820982911946154508, "name": "#9999", "financial_status": None, "currency": "USD",
             "total_price": "388.00", "created_at": "2026-11-30T10:00:00-05:00",
             "updated_at": "2026-11-30T%s-05:00" % updated, "line_items": []}
    change(order, {"financial_status": status, **changes})
    return json.dumps(order).encode()


def report(name):
    with open(os.path.join(hook.REPORTS, name), "rb") as f:
        return f.read()


def own(text, n):
    """An event or a query of the history with that number."""
    return text.replace(NUMBER.encode(), b"%06d" % n) if isinstance(text, bytes) else text.replace(NUMBER, "%06d" % n)


def numbered(body):
    """A fixture's event, all of whose ids hold NUMBER."""
    return body.replace(b"1FxTst", b"1FxTst" + NUMBER.encode())


def sample(provider, kind):
    """The event that hookonce trigger makes up."""
    return subprocess.run([hook.OPERATOR, "trigger", "--print", provider, kind], capture_output=True, check=True).stdout


def adjusted(total, discount=0, shipping=0, tax=0):
    """A session's members, for items of 2000."""
    return {"amount_total": total, "total_details": {"amount_discount": discount, "amount_shipping": shipping, "amount_tax": tax}}


CONVERTED = {"currency": "jpy", "amount_subtotal": 3000, "amount_total": 3000,
             "currency_conversion": {"source_currency": "usd", "amount_subtotal": 2000, "amount_total": 2000, "fx_rate": "150"}}


def from_release(test):
    """Marks a test that starts with the examples of RELEASE."""
    test.from_release = True
    return hook.slow(test)


class Example(hook.Case):
    """Installs an example, and sends to the endpoints billing (stripe) and shop (shopify)."""
    outcome = "processed"
    example = None
    needs = ()  # other examples, which come before it

    def setUp(self):
        super().setUp()
        env, role = self.role()
        self.grant(role)
        self.db.sql("ALTER DATABASE %s SET synchronous_commit = off" % self.db.name)  # thousands of deliveries, and no crash
        for name in (*self.needs, self.example):
            text = self.source(name) if name.endswith(".sql") else ""
            self.db.sql(text)
            for grant in re.findall("(GRANT [^;]* TO) hookonce(?:_web)?;", text):  # RELEASE named the role hookonce_web
                self.db.sql("%s %s" % (grant, role))
        self.write_conf(hook.ENDPOINT, "[endpoint shop]\npath = %s\nprovider = shopify\nsecret = %s" % (SHOP, hook.SECRET), database=env["DATABASE_URL"])
        self.via = self.responder(4)

    def source(self, name):
        if hasattr(getattr(self, self._testMethodName), "from_release"):
            return releases.source(RELEASE, "db/examples/" + name)
        with open(os.path.join(FOLDER, name)) as f:
            return f.read()

    def load(self):
        files = ["--file=" + name for name in (*self.needs, self.example)]
        return subprocess.run(["psql", "-X1", "-v", "ON_ERROR_STOP=1", "-d", self.db.url, *files], cwd=FOLDER, capture_output=True, text=True)

    def update(self, new_indexes=0):
        """Follows "Update the example handlers" in the changelog twice, and grants nothing."""
        commands = guides.blocks("CHANGELOG", "Update the example handlers")[0].splitlines()
        indexes = self.db.count("pg_indexes") + new_indexes
        for _ in range(2):
            done = self.load()
            self.assertEqual(done.returncode, 0, done.stderr)
            for command in commands:
                words = shlex.split(command.replace("retry", "retry --yes"), comments=True)[1:]
                done = subprocess.run([hook.OPERATOR, *words], env=self.env, capture_output=True, timeout=hook.PATIENCE)
                self.assertEqual(done.returncode, 0, done)
        self.assertEqual((self.db.count("webhook_inbox", "processed_at IS NULL"), self.db.count("pg_indexes")), (0, indexes))

    def assertSpares(self, table):
        """Loading fails if the application has an unrelated table of that name."""
        self.db.sql("DROP TABLE %s CASCADE; CREATE TABLE %s (id text PRIMARY KEY, status text, total int, currency text)" % (table, table))
        self.assertRegex(self.load().stderr, "ERROR: .*column .* does not exist")

    def send_shop(self, event_id, topic, body, word="processed"):
        mac = base64.b64encode(hmac.new(hook.SECRET.encode(), body, hashlib.sha256).digest()).decode()
        a = self.via.request(hook.variables(body, path=SHOP, headers={
            "X-Shopify-Hmac-SHA256": mac, "X-Shopify-Event-Id": event_id, "X-Shopify-Topic": topic}), body)
        self.assertAnswer(a, 200, word)

    def end_states(self, events, state, send=None):
        """Plays all orders of a history, and returns the end states that came out. Each order has
        events and objects of its own: NUMBER in them, and in the query for the state, is its number."""
        orders = list(itertools.permutations(events))

        def play(n):
            for event in orders[n]:
                (send or self.deliver)(*[own(part, n) for part in (event if isinstance(event, tuple) else (event,))])
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(play, range(len(orders))))
        return set(self.db.sql(";".join(own(state, n) for n in range(len(orders)))))

    def at_once(self, *calls):
        """Runs the calls at the same time; the first failure is the test's."""
        failed = []
        gate = threading.Barrier(len(calls))

        def run(call, args):
            gate.wait()
            try:
                call(*args)
            except Exception as e:
                failed.append(e)
        threads = [threading.Thread(target=run, args=(c[0], c[1:])) for c in calls]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        if failed:
            raise failed[0]


class Orders(Example):
    example = "stripe_orders.sql"

    def setUp(self):
        super().setUp()
        self.db.sql("INSERT INTO orders (id, total, currency) VALUES ('order-4711', 2000, 'usd')")

    def test_paid_once(self):
        """Paid by its session, once, under whatever event, and with one message."""
        self.deliver(session("evt_1"))
        self.deliver(session("evt_1"), "duplicate")
        self.deliver(session("evt_2", kind="async_payment_succeeded"))
        self.assertEqual(self.db.count("orders", "paid_by LIKE 'cs_live_%' AND paid_at = to_timestamp("
                                       "(SELECT (payload ->> 'created')::bigint FROM webhook_inbox LIMIT 1))"), 1)
        self.assertEqual(self.db.sql("SELECT idempotency_key, payload ->> 'order_id' FROM outbox"),
                         [("webhook:evt_1:OrderPaid", "order-4711")])

    def test_paid_later(self):
        """Completed and unpaid is not paid; the bank's word comes days later."""
        self.deliver(session("evt_1", payment_status="unpaid"))
        self.assertEqual(self.db.count("orders", "paid_by IS NULL"), 1)
        self.deliver(session("evt_2", kind="async_payment_succeeded"))
        self.assertEqual(self.db.count("orders", "paid_by IS NULL"), 0)

    def test_for_a_person(self):
        """Another amount, currency or session, or none of our orders: parked with the reason."""
        self.deliver(session("evt_0"))
        for n, (changes, why) in enumerate((({"amount_total": 1999}, "has a different amount"), ({"currency": "jpy"}, "has a different amount"),
                                            ({"amount_total": None}, "has a different amount"), ({"id": "cs_2"}, "another session"),
                                            ({"order": None}, "names no order"))):
            with self.subTest(changes):
                self.deliver(session("evt_1%d" % n, **changes), "parked")
                self.assertIn(why, self.db.one("SELECT last_error FROM webhook_inbox WHERE event_id = 'evt_1%d'" % n))
        self.assertEqual(self.db.count("outbox"), 1)

    def test_card_saved(self):
        """A session that only saves a card pays nothing, and is for nobody."""
        self.deliver(session("evt_1", mode="setup", order=None, payment_status="no_payment_required", amount_total=None, currency=None))
        self.assertEqual((self.db.count("webhook_reviews"), self.db.count("orders", "paid_by IS NOT NULL")), (0, 0))

    def test_missing(self):
        """Whether it is paid, which order, how much: what is null or missing never counts as right."""
        for n, name in enumerate(("payment_status", "amount_total", "currency", "client_reference_id", "id")):
            for m, value in enumerate((None, MISSING)):
                with self.subTest(name, value=value):
                    self.deliver(session("evt_%d%d" % (n, m), **{name: value}), "parked")
        self.assertEqual(self.db.count("orders", "paid_by IS NOT NULL") + self.db.count("outbox"), 0)

    def test_nothing_to_pay(self):
        """An order of nothing is paid by a session that asks for nothing."""
        self.db.sql("UPDATE orders SET total = 0")
        self.deliver(session("evt_1", amount_total=0, payment_status="no_payment_required"))
        self.assertEqual(self.db.count("orders", "paid_by IS NOT NULL"), 1)

    def test_every_order(self):
        """Completed, paid later, told again, and a card saved: one end state for all orders and equal times."""
        self.db.sql("INSERT INTO orders (id, total, currency) SELECT 'order-' || to_char(n, 'fm000000'), 2000, 'usd' FROM generate_series(0, 119) AS n")
        own = {"order": "order-" + NUMBER, "id": "cs_" + NUMBER}
        events = [session("evt_1_" + NUMBER, payment_status="unpaid", created=100, **own),
                  session("evt_2_" + NUMBER, kind="async_payment_succeeded", created=100, **own),
                  session("evt_3_" + NUMBER, kind="async_payment_succeeded", created=100, **own),
                  session("evt_4_" + NUMBER, created=101, **own),
                  session("evt_5_" + NUMBER, created=100, **{**own, "id": "cs_x" + NUMBER, "mode": "setup", "payment_status": "no_payment_required"})]
        state = ("SELECT paid_by = 'cs_" + NUMBER + "', extract(epoch FROM paid_at)::int, (SELECT count(*) FROM outbox WHERE aggregate_id = o.id),"
                 " (SELECT count(*) FROM webhook_reviews) FROM orders AS o WHERE id = 'order-" + NUMBER + "'")
        self.assertEqual(self.end_states(events, state), {("t", "100", "1", "0")})

    def test_not_there_yet(self):
        """An order that is not committed yet: asked again."""
        now = int(time.time())
        self.deliver(session("evt_1", order="order-4712", created=now), "handler_failed", 500)
        self.db.sql("INSERT INTO orders (id, total, currency) VALUES ('order-4712', 2000, 'usd')")
        self.deliver(session("evt_1", order="order-4712", created=now))

    def test_unknown_order(self):
        """Another shop's order is parked once its event is old."""
        self.deliver(session("evt_1", order="other", created=int(time.time()) - 7200), "parked")

    def test_adjustments(self):
        """Discounts, shipping, tax (added, included, both) and conversion pay the order; another price does not."""
        for n, changes in enumerate(({**adjusted(100, 900), "amount_subtotal": 1000}, adjusted(1400, 500), adjusted(2400, tax=380),
                                     {**adjusted(1500, 500), "currency": "eur"}, {**CONVERTED, "currency_conversion": None})):
            self.deliver(session("evt_x%d" % n, **changes), "parked")
        for n, changes in enumerate((adjusted(1500, 500), adjusted(2380, 0, None, 380), adjusted(1500, 500, tax=240), adjusted(2090, 500, 490, 340),
                                     {**adjusted(0, 2000), "payment_status": "no_payment_required", "payment_intent": None},
                                     {**adjusted(1700, 300, 500), "amount_subtotal": 1500}, {"amount_total": 2000, "total_details": None}, CONVERTED)):
            with self.subTest(changes):
                self.db.sql("INSERT INTO orders VALUES ('o%d', 2000, 'usd')" % n)
                self.deliver(session("evt_%d" % n, order="o%d" % n, **changes))
                paid = str(changes["amount_total"])
                self.assertEqual(self.db.sql("SELECT amount_paid, payload ->> 'amount_paid', payload ->> 'total' FROM orders AS o"
                                             " JOIN outbox ON aggregate_id = o.id WHERE o.id = 'o%d'" % n), [(paid, paid, "2000")])

    def test_unrelated_table(self):
        self.assertSpares("orders")

    def test_two_sessions_at_once(self):
        """Of two sessions for one order at the same moment one pays it, and one is for a person."""
        self.db.sql("INSERT INTO orders (id, total, currency) SELECT 'order-' || n, 2000, 'usd' FROM generate_series(0, 9) AS n")
        for order in range(10):
            bodies = [session("evt_%d_%d" % (order, n), order="order-%d" % order, id="cs_%d" % n) for n in range(4)]
            words = []
            self.at_once(*[(lambda body: words.append(self.via.deliver(body).word), body) for body in bodies])
            self.assertEqual(sorted(words), ["parked"] * 3 + ["processed"])
        self.assertEqual(self.db.one("SELECT count(*) || ' ' || count(DISTINCT aggregate_id) FROM outbox"), "10 10")


class Subscriptions(Example):
    example = "stripe_subscriptions.sql"

    def state(self):
        return self.db.one("SELECT status FROM subscriptions")

    def clear(self):
        self.db.empty("webhook_inbox", "subscriptions")

    def test_same_second(self):
        """Created and updated in one second, both ways round and at once: the same end."""
        events = [numbered(report("r91-%s.json" % name)) for name in ("created", "updated")]
        self.assertEqual(self.end_states(events, "SELECT status FROM subscriptions WHERE id LIKE '%%%s%%'" % NUMBER), {("active",)})
        for n in range(10, 30):
            self.at_once(*[(self.deliver, own(event, n)) for event in events])
        self.assertEqual(self.db.sql("SELECT status, count(*) FROM subscriptions GROUP BY 1"), [("active", "22")])

    def test_older_later(self):
        """An older event that arrives later changes nothing."""
        self.deliver(report("r92-active.json"))
        self.deliver(report("r92-pastdue.json"))
        self.assertEqual(self.state(), "active")
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'processed'"), 2)

    def histories(self, *events):
        """The end states of all orders; an event is its kind, status, time and what the status was."""
        bodies = [subscription("evt_%d_%s" % (n, NUMBER), *event, id="sub_" + NUMBER) for n, event in enumerate(events)]
        return self.end_states(bodies, "SELECT status, split_part(changed_by, '_', 2) FROM subscriptions WHERE id = 'sub_%s'" % NUMBER)

    @hook.slow
    def test_every_order(self):
        """Ties of type, of status and of all but the id included: one end state for all orders."""
        self.assertEqual(self.histories(("created", "incomplete", 100, None), ("updated", "past_due", 100), ("updated", "active", 100),
                                        ("updated", "active", 99), ("updated", "past_due", 100)), {("past_due", "4")})

    def test_paid_in_the_same_second(self):
        """A new card and its payment within one second: the status that was changed last stays."""
        self.assertEqual(self.histories(("updated", "past_due", 100, None), ("updated", "active", 100, "past_due"),
                                        ("trial_will_end", "past_due", 100, None)), {("active", "1")})

    def test_deleted_in_the_same_second(self):
        """The deletion is the last of its second, and not of the next one."""
        events = (("updated", "active", 100, "past_due"), ("deleted", "canceled", 100, None), ("created", "incomplete", 100, None))
        self.assertEqual(self.histories(*events), {("canceled", "1")})
        self.clear()
        self.assertEqual(self.histories(*events, ("resumed", "active", 101, None)), {("active", "3")})

    def test_missing(self):
        """What can be missing may be; without id, status or time the event is for a person."""
        self.deliver(subscription("evt_1", "updated", "active", 100, customer=None, items=None, current_period_end=None))
        self.assertEqual(self.db.sql("SELECT customer_id, period_end, status FROM subscriptions"), [("", "", "active")])
        for n, missing in enumerate(({"id": None}, {"status": MISSING})):
            with self.subTest(missing):
                self.deliver(subscription("evt_2%d" % n, "updated", **{"status": "active", "created": 100, **missing}), "parked")
        self.deliver(subscription("evt_3", "updated", "active", None), "parked")

    def test_paused_collection(self):
        """Collection pauses and resumes while the status stays; of several periods the first to end counts."""
        items = {"data": [{"current_period_end": 900}, {"current_period_end": 300}]}
        for at, pause, kept in (100, {"behavior": "void"}, "void"), (99, None, "void"), (101, None, ""):
            self.deliver(subscription("evt_%d" % at, "updated", "active", at, None, pause_collection=pause, items=items))
            self.assertEqual(self.db.sql("SELECT pause_collection, extract(epoch FROM period_end)::int FROM subscriptions"), [(kept, "300")])

    def test_unrelated_table(self):
        self.assertSpares("subscriptions")

    def test_every_version(self):
        """The end of the period is found where each API version has it."""
        for version in ("2020-08-27", "2023-10-16", "2025-03-31.basil"):
            with self.subTest(version):
                self.deliver(hook.fixture(version + "/07-customer.subscription.updated.json"))
                self.assertEqual(self.db.count("subscriptions", "period_end > '2025-01-01' AND customer_id LIKE 'cus_%'"), 1)
                self.clear()


class Shop(Example):
    example = "shopify_orders.sql"

    def histories(self, *events):
        """The end states of all orders: the order's own, and how many messages; an event is a topic, a status and a time."""
        bodies = [("s%d_%s" % (n, NUMBER), "orders/" + topic, shop_order(status, at, id=int("82" + NUMBER)))
                  for n, (topic, status, at) in enumerate(events)]
        return self.end_states(bodies, "SELECT status, (SELECT count(*) FROM outbox WHERE event_type = 'OrderPaid' AND aggregate_id = o.id::text)"
                                       " FROM shopify_orders AS o WHERE id = 82" + NUMBER, self.send_shop)

    def test_newest_state_and_one_message(self):
        """One change under several topics, in every order: the newest state, and one message."""
        self.assertEqual(self.histories(("create", "pending", "10:00:00"), ("paid", "paid", "10:00:05"), ("updated", "paid", "10:00:05"),
                                        ("updated", "refunded", "10:01:00")), {("refunded", "1")})

    def test_same_second(self):
        """Made and paid within one second: paid, in every order."""
        self.assertEqual(self.histories(("create", "pending", "10:00:00"), ("paid", "paid", "10:00:00"), ("updated", "authorized", "10:00:00"),
                                        ("updated", "paid", "10:00:00")), {("paid", "1")})

    def test_not_announced(self):
        """An old order that is tagged or edited, an import, a test, a cancelled order: stored without OrderPaid."""
        self.assertEqual(self.histories(("updated", "paid", "15:00:00"), ("updated", "paid", "15:01:00"),
                                        ("updated", "partially_paid", "15:02:00")), {("partially_paid", "0")})
        for n, (topic, changes) in enumerate((("create", {"processed_at": "2019-03-01T10:00:00Z"}), ("paid", {"test": True}),
                                              ("cancelled", {"cancelled_at": "2026-11-30T15:00:00Z"}))):
            self.send_shop("x%d" % n, "orders/" + topic, shop_order("paid", "10:00:00", id=n, **changes))
        self.assertEqual(self.db.counts("shopify_orders", "outbox"), [9, 0])

    def test_announced(self):
        """A late payment is announced by orders/paid or by the change alone, a new order under any topic."""
        for events in ([("paid", "paid", "15:00:00")], [("paid", "partially_refunded", "15:00:00")], [("updated", "paid", "10:00:02")],
                       [("updated", "authorized", "15:00:00"), ("updated", "paid", "15:01:00"), ("updated", "refunded", "15:02:00")]):
            self.assertEqual(self.histories(*events), {(events[-1][1], "1")})
            self.db.empty("webhook_inbox", "shopify_orders", "outbox")

    def test_cancelled_in_the_same_second(self):
        """The cancellation and its total stay, although the status is still paid."""
        events = [("b" + NUMBER, "orders/paid", shop_order("paid", "10:00:00", id=NUMBER, current_total_price="388.00")),
                  ("a" + NUMBER, "orders/cancelled", shop_order("paid", "10:00:00", id=NUMBER, current_total_price="0.00", cancelled_at="2026-11-30T15:00:00Z"))]
        state = "SELECT total, current_total, cancelled_at IS NOT NULL FROM shopify_orders WHERE id = " + NUMBER
        self.assertEqual(self.end_states(events, state, self.send_shop), {("388.00", "0.00", "t")})

    def test_shop(self):
        """The shop's domain is kept and announced if the receipt has it."""
        receipt = {"event_id": "s1", "event_type": "orders/paid", "headers": {"x-shopify-shop-domain": "one.example"}}
        self.db.sql("SELECT shopify_order_changed('%s', '%s')" % (shop_order("paid", "10:00:00").decode(), json.dumps(receipt)))
        self.send_shop("s2", "orders/updated", shop_order("paid", "11:00:00"))
        self.assertEqual(self.db.sql("SELECT shop, payload ->> 'shop' FROM shopify_orders, outbox"), [("one.example",) * 2])

    @from_release
    def test_update(self):
        """An order that was pending is announced when paid; one that was announced is not again."""
        self.send_shop("s1", "orders/create", shop_order("paid", "10:00:00", id=1))
        self.send_shop("s2", "orders/create", shop_order("pending", "10:00:00", id=2))
        self.update()
        for n, topic in (1, "paid"), (2, "updated"), (3, "updated"):
            self.send_shop("t%d" % n, "orders/" + topic, shop_order("paid", "15:00:00", id=n))
        self.assertEqual(self.db.sql("SELECT aggregate_id FROM outbox ORDER BY id"), [("1",), ("2",)])

    def test_no_status(self):
        """An order of which the shop does not say that it is paid is not paid."""
        self.send_shop("s1", "orders/create", shop_order(None, "10:00:00"))
        self.send_shop("s2", "orders/updated", shop_order(MISSING, "10:00:00", id=2))
        self.assertEqual((self.db.count("shopify_orders", "paid_by IS NULL"), self.db.count("outbox")), (2, 0))

    def test_missing(self):
        """What can be missing may be; without id or time the event is for a person."""
        self.send_shop("s1", "orders/paid", shop_order("paid", "10:00:00", name=None, total_price=MISSING, currency=None))
        self.assertEqual(self.db.one("SELECT payload FROM outbox"), '{"order": null}')
        self.send_shop("s2", "orders/paid", shop_order("paid", "10:00:00", id=None), "parked")
        self.send_shop("s3", "orders/paid", shop_order("paid", "10:00:00", updated_at=MISSING), "parked")

    def test_at_once(self):
        """The topics of one payment at the same moment: one message."""
        for n in range(10):
            self.at_once(*[(self.send_shop, "s%d" % n, topic, shop_order("paid", "10:00:00", id=n + 1))
                           for topic in ("orders/create", "orders/updated", "orders/paid")])
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'processed'"), 30)
        self.assertEqual(self.db.one("SELECT count(*) || ' ' || count(DISTINCT aggregate_id) FROM outbox"), "10 10")

    def test_other_topics(self):
        """A topic that is not bound is recorded, and no more."""
        self.send_shop("s1", "orders/delete", b'{"id": 1}', "ignored")


def refund(event_id, refund_id, amount, kind="refund.created", status="succeeded", created=1760200000, **changes):
    """A refund's event, as Stripe documents it."""
    refund = {"id": refund_id, "object": "refund", "amount": None, "balance_transaction": "txn_1", "charge": "ch_" + NUMBER,
              "created": 1760200000, "currency": "usd", "destination_details": {"card": {"type": "refund"}, "type": "card"},
              "metadata": {}, "payment_intent": "pi_" + NUMBER, "reason": None, "receipt_number": None,
              "source_transfer_reversal": None, "status": status, "transfer_reversal": None}
    change(refund, {"amount": amount, **changes})
    return hook.event(event_id, kind, refund, created=created)


def charge(event_id, refunded, kind="charge.refunded", amount=2000, captured=2000, created=1760200000, **changes):
    """A charge's event, with what its refunds come to and none of them."""
    charge = json.loads(hook.fixture("2025-03-31.basil/08-charge.refunded.json"))["data"]["object"]
    change(charge, {"id": "ch_" + NUMBER, "payment_intent": "pi_" + NUMBER, "amount": amount, "amount_captured": captured,
                    "amount_refunded": refunded, **changes})
    return hook.event(event_id, kind, charge, created=created)


OLD_API, NEW_API = "2024-06-20", "2025-03-31.basil"


def partial(version, kind, captured, total, earlier=None, final=True, **changes):
    """An event of a charge that authorized 2000. total, earlier: amount_refunded after and before it."""
    event = json.loads(charge("evt_%s_%s_%s_%s" % (kind, captured, total, NUMBER), total, "charge." + kind, captured=captured))
    event["data"]["object"].update(captured=final, **changes)
    event["data"]["previous_attributes"] = {} if earlier is None else {"amount_refunded": earlier}
    return json.dumps({**event, "api_version": version}).encode()


def moved(amount, currency="usd"):
    return {"id": "txn_%d" % amount, "object": "balance_transaction", "amount": amount, "currency": currency, "fee": 1500, "type": "adjustment"}


def dispute(event_id, kind, status, *moves, dispute_id="dp_" + NUMBER, amount=1500, created=1760300000, **changes):
    """A dispute's event, as Stripe documents it."""
    dispute = {"id": dispute_id, "object": "dispute", "amount": amount, "balance_transactions": list(moves), "charge": "ch_" + NUMBER,
               "created": 1760300000, "currency": "usd", "evidence": {}, "evidence_details": {"due_by": 1761000000, "has_evidence": False},
               "is_charge_refundable": False, "livemode": True, "metadata": {}, "payment_intent": "pi_" + NUMBER, "reason": "fraudulent",
               "status": status}
    change(dispute, changes)
    return hook.event(event_id, "charge.dispute." + kind, dispute, created=created)


class Returns(Example):
    example = "stripe_refunds.sql"
    booked = ("SELECT coalesce(sum(amount) FILTER (WHERE kind = 'refund'), 0), coalesce(sum(amount) FILTER (WHERE kind = 'dispute'), 0),"
              " coalesce(sum(amount), 0) = (SELECT coalesce(sum((payload ->> 'amount')::int), 0) FROM outbox WHERE aggregate_id = 'PAYMENT')"
              " FROM payment_returns WHERE payment_id = 'PAYMENT'")

    def come_to(self, events, *end):
        """All orders of these events come to that, refunds and disputes, and the messages to the same."""
        self.assertEqual(self.end_states(events, self.booked.replace("PAYMENT", "pi_" + NUMBER)), {(*map(str, end), "t")})

    def test_samples(self):
        """The handlers take what hookonce trigger prints: one refund, told three times, and a dispute."""
        for kind in ("charge.captured", "charge.refunded", "charge.refund.updated", "refund.created", "charge.dispute.created", "invoice_payment.paid"):
            self.deliver(sample("stripe", kind))
        self.assertEqual(self.db.sql(self.booked.replace("PAYMENT", "pi_sample")), [("-2000", "-2000", "t")])
        self.assertEqual(self.db.sql("SELECT * FROM payment_invoices"), [("pi_sample", "in_sample")])

    @hook.slow
    def test_story_of_an_invoice(self):
        """Paid, and refunded in two parts, of which one fails later, in the shape of each API version:
        what is left of the invoice is exact, the refund that comes before the payment included."""
        for version, failed in (("2020-08-27", "charge.refund.updated"), ("2023-10-16", "charge.refund.updated"), ("2025-03-31.basil", "refund.failed")):
            with self.subTest(version):
                names = ["05-invoice.paid", "08-charge.refunded", "09-charge.refunded"]
                events = [hook.fixture("%s/%s.json" % (version, n)) for n in names]
                told = json.loads(events[2])["data"]["object"]
                second = told["refunds"]["data"][0]["id"] if "refunds" in told else "re_1FxTst2"
                ids = {"charge": told["id"], "payment_intent": told["payment_intent"]}
                events.append(refund("evt_1FxTstf", second, 1500, failed, "failed", **ids))
                if "invoice" not in told:  # the link between the two has an event of its own
                    link = json.loads(hook.fixture("extra/invoice_payment.paid.basil.json"))
                    link["data"]["object"].update(invoice=json.loads(events[0])["data"]["object"]["id"],
                                                  payment={"type": "payment_intent", "payment_intent": told["payment_intent"]})
                    events.append(json.dumps(link).encode())
                events = [numbered(e) for e in events]
                invoice = json.loads(events[0])["data"]["object"]["id"]
                self.assertEqual(self.end_states(events, "SELECT amount, currency FROM invoice_balances WHERE invoice_id = '%s'" % invoice),
                                 {("1500", "usd")})
                self.assertEqual(self.db.count("webhook_reviews"), 0)
                self.db.empty("webhook_inbox", "invoices", "ledger_entries", "outbox", "payment_returns", "payment_return_facts", "payment_invoices")

    @hook.slow
    def test_told_twice(self):
        """Both by its own events and by the sum of the charge, and under other ids again: booked once."""
        self.come_to([refund("evt_1_" + NUMBER, "re_1" + NUMBER, 500), charge("evt_2_" + NUMBER, 500), refund("evt_3_" + NUMBER, "re_2" + NUMBER, 700),
                      charge("evt_4_" + NUMBER, 1200), charge("evt_5_" + NUMBER, 1200)], -1200, 0)

    @hook.slow
    def test_again_after_a_failure(self):
        """A refund fails and is made again: the second one counts."""
        self.come_to([refund("evt_1_" + NUMBER, "re_1" + NUMBER, 2000), charge("evt_2_" + NUMBER, 2000),
                      refund("evt_3_" + NUMBER, "re_1" + NUMBER, 2000, "refund.failed", "failed"),
                      refund("evt_4_" + NUMBER, "re_2" + NUMBER, 2000), charge("evt_5_" + NUMBER, 2000)], -2000, 0)

    def test_never_captured(self):
        """What was reserved and let go never came in: a smaller capture, with a true refund later, and a void."""
        self.come_to([refund("evt_1_" + NUMBER, "re_1" + NUMBER, 800), charge("evt_2_" + NUMBER, 800, "charge.captured", captured=1200),
                      refund("evt_3_" + NUMBER, "re_2" + NUMBER, 300), charge("evt_4_" + NUMBER, 1100, captured=1200)], -300, 0)
        self.deliver(charge("evt_v", 2000, captured=0, id="ch_v", payment_intent="pi_v"))
        self.assertEqual(self.db.count("payment_returns", "payment_id = 'pi_v'"), 0)

    def refunds_total(self, amount, *events):
        self.db.empty("webhook_inbox", "outbox", "payment_returns", "payment_return_facts")
        self.come_to(events, -amount, 0)

    def test_partial_capture(self):
        """Whether the capture counted a release or not, at an endpoint of either version: only the refund is booked."""
        for version, release, amount in itertools.product((OLD_API, NEW_API), (0, 800), (300, 800, 1200)):
            with self.subTest(version, release=release, amount=amount):
                self.refunds_total(amount, partial(version, "captured", 1200, release), partial(version, "refunded", 1200, release + amount))

    def test_capture_before_installation(self):
        """Without charge.captured the amounts decide, and last the API version."""
        for amount, event in ((200, partial(OLD_API, "refunded", 1200, 1000, 800)), (1000, partial(NEW_API, "refunded", 1200, 1000, 800)),
                              (1000, partial(OLD_API, "refunded", 1200, 1000, 0)), (500, partial(NEW_API, "refunded", 1200, 1300)),
                              (1200, partial(OLD_API, "refunded", 1200, 1200, refunded=True)), (300, partial(OLD_API, "refunded", 2200, 300))):
            self.refunds_total(amount, event)

    @hook.slow
    def test_multicapture(self):
        """A refund between two captures counts, even if it equals the uncaptured rest; one after them fails."""
        card = {"payment_method_details": {"card": {"multicapture": {"status": "available"}}}}
        for version, (captured, release) in itertools.product((OLD_API, NEW_API), ((2000, 0), (1500, 0), (1500, 500))):
            with self.subTest(version, captured=captured, release=release):
                self.refunds_total(500, partial(version, "refunded", 1000, 500, 0, final=False, **card), refund("evt_1_" + NUMBER, "re_1" + NUMBER, 500),
                                   partial(version, "captured", captured, 500 + release, 500 if release else None, **card),
                                   partial(version, "refunded", captured, 600 + release, 500 + release, **card),
                                   refund("evt_2_" + NUMBER, "re_2" + NUMBER, 100, "refund.failed", "failed"))

    def test_authorization_ends(self):
        """Canceled or expired: nothing was captured, so nothing is refunded."""
        expired = refund("evt_1_" + NUMBER, "re_" + NUMBER, 2000, reason="expired_uncaptured_charge")
        self.refunds_total(0, refund("evt_1_" + NUMBER, "re_" + NUMBER, 2000), partial(OLD_API, "refunded", None, 2000, final=False))
        self.refunds_total(0, expired)
        self.refunds_total(0, expired, partial(OLD_API, "expired", 0, 2000, final=False))
        self.refunds_total(0, partial(NEW_API, "expired", 0, 0, final=False))

    @from_release
    def test_update(self):
        """A replay corrects the ledger, also by an event that has an entry already, and leaves right balances alone."""
        for n, events in enumerate(([refund("evt_1", "re_1", 500), partial(NEW_API, "refunded", 1200, 500)],
                                    [partial(OLD_API, "captured", 1200, 800), partial(OLD_API, "refunded", 1200, 1100)],
                                    [refund("evt_2", "re_2", 2000, reason="expired_uncaptured_charge")])):
            for event in events:
                self.deliver(own(event, n))
        entries = "SELECT string_agg(amount::text, ' ' ORDER BY id) FROM payment_returns GROUP BY payment_id ORDER BY payment_id"
        self.assertEqual(self.db.sql(entries), [("-500 500",), ("-300",), ("-2000",)])
        self.update()
        self.assertEqual(self.db.sql(entries), [("-500 500 -500",), ("-300",), ("-2000 2000",)])
        self.assertEqual(self.db.one("SELECT sum((payload ->> 'amount')::int) FROM outbox"), "-800")

    def test_dispute_won_after_lost(self):
        """Withdrawn, lost, and won after all, all in one second: nothing is gone in the end."""
        out, back = moved(-1500), moved(1500)
        self.come_to([dispute("evt_1_" + NUMBER, "funds_withdrawn", "needs_response", out), dispute("evt_2_" + NUMBER, "closed", "lost", out),
                      dispute("evt_3_" + NUMBER, "funds_reinstated", "won", out, back), dispute("evt_4_" + NUMBER, "closed", "won", out, back)], 0, 0)

    @hook.slow
    def test_dispute_lost(self):
        """Lost, beside a refund of the rest; an inquiry takes nothing."""
        self.come_to([dispute("evt_1_" + NUMBER, "created", "needs_response"), dispute("evt_2_" + NUMBER, "funds_withdrawn", "needs_response", moved(-1500)),
                      dispute("evt_3_" + NUMBER, "closed", "lost", moved(-1500)), refund("evt_4_" + NUMBER, "re_1" + NUMBER, 500),
                      dispute("evt_5_" + NUMBER, "closed", "warning_closed", dispute_id="dp_i" + NUMBER, balance_transactions=None)], -500, -1500)

    def test_dispute_in_part(self):
        """A part comes back; an account in another currency has the disputed amount taken."""
        self.come_to([dispute("evt_1_" + NUMBER, "funds_withdrawn", "needs_response", moved(-1500)),
                      dispute("evt_2_" + NUMBER, "funds_reinstated", "lost", moved(-1500), moved(500)),
                      dispute("evt_3_" + NUMBER, "funds_withdrawn", "lost", moved(-1380, "eur"), dispute_id="dp_e" + NUMBER)], 0, -2500)

    def test_without_an_invoice(self):
        """A payment of a shop, in yen, without a payment intent: its own minor units, and one message each."""
        self.deliver(refund("evt_1", "re_1", 500, currency="jpy", payment_intent=None, charge="ch_1"))
        self.deliver(refund("evt_2", "re_1", 500, "refund.updated", currency="jpy", payment_intent=None, charge="ch_1"))
        self.assertEqual(self.db.sql("SELECT payment_id, amount, currency, event_id, extract(epoch FROM created_at)::int FROM payment_returns"),
                         [("ch_1", "-500", "jpy", "evt_1", "1760200000")])
        self.assertEqual(self.db.sql("SELECT event_type, payload FROM outbox"),
                         [("RefundBooked", '{"total": -500, "amount": -500, "currency": "jpy", "payment_id": "ch_1"}')])

    def test_at_once(self):
        """Refunds of one payment at the same moment: each is counted, whoever writes first."""
        for n in range(10):
            ids = {"charge": "ch_%d" % n, "payment_intent": "pi_%d" % n}
            self.at_once(*[(self.deliver, refund("evt_%d_%d" % (n, i), "re_%d_%d" % (n, i), 100 + i, **ids)) for i in range(4)])
        self.assertEqual(self.db.sql("SELECT DISTINCT sum(amount) FROM payment_returns GROUP BY payment_id"), [("-406",)])
        self.assertEqual(self.db.one("SELECT min((payload ->> 'total')::int) FROM outbox"), "-406")

    def test_missing(self):
        """Without an amount nothing is booked, and a person is asked."""
        for n, (amount, changes) in enumerate(((None, {}), (MISSING, {}), (500, {"currency": None}), (500, {"id": None}))):
            with self.subTest(amount=amount, **changes):
                self.deliver(refund("evt_%d" % n, "re_1", amount, **changes), "parked")
        self.deliver(charge("evt_9", 500, id="ch_1", payment_intent="pi_1", amount_captured=MISSING, refunds=None))
        self.assertEqual(self.db.sql("SELECT payment_id, amount FROM payment_returns"), [("pi_1", "-500")])


class OrderReturns(Example):
    """An order and what went back of it."""
    example = "stripe_order_refunds.sql"
    needs = ("stripe_orders.sql", "stripe_refunds.sql")
    state = ("SELECT state, returned, (SELECT payload ->> 'returned' FROM outbox"
             " WHERE aggregate_id = o.id ORDER BY id DESC LIMIT 1) FROM order_states AS o WHERE id = 'order-" + NUMBER + "'")

    def setUp(self):
        super().setUp()
        self.db.sql("INSERT INTO orders (id, total, currency) SELECT 'order-' || to_char(n, 'fm000000'), 2000, 'usd' FROM generate_series(0, 119) AS n")

    def paid(self, event_id, created=1760200000, **changes):
        return session(event_id + NUMBER, order="order-" + NUMBER, id="cs_" + NUMBER, payment_intent="pi_" + NUMBER, created=created, **changes)

    @hook.slow
    def test_every_order(self):
        """Paid, refunded in two parts, all within a second: refunded in the end, and the last message says so."""
        events = [self.paid("evt_1_"), refund("evt_2_" + NUMBER, "re_1" + NUMBER, 500), charge("evt_3_" + NUMBER, 500),
                  refund("evt_4_" + NUMBER, "re_2" + NUMBER, 1500), charge("evt_5_" + NUMBER, 2000)]
        self.assertEqual(self.end_states(events, self.state), {("refunded", "2000", "2000")})

    def test_amount_paid(self):
        """Refunds are measured against what was charged, in its currency."""
        for n, (changes, amount, currency, state) in enumerate(((adjusted(1500, 500), 1500, "usd", "refunded"), (CONVERTED, 2500, "jpy", "partly refunded"),
                                                                (adjusted(2490, shipping=490), 2000, "usd", "partly refunded"))):
            events = self.paid("evt_1_", **changes), refund("evt_2_" + NUMBER, "re_" + NUMBER, amount, currency=currency)
            for m, order in enumerate(itertools.permutations(events)):
                for event in order:
                    self.deliver(own(event, 2 * n + m))
                self.assertEqual(self.db.sql("SELECT payload ->> 'state', payload ->> 'currency' FROM outbox WHERE aggregate_type = 'Order'"
                                             " ORDER BY id DESC LIMIT 1"), [(state, currency)])

    @from_release
    def test_update(self):
        """A paid order keeps its amount, and a parked discount is paid and gets its refund."""
        self.deliver(own(self.paid("evt_1_"), 0))
        self.deliver(own(self.paid("evt_1_", **adjusted(1500, 500)), 1), "parked")
        self.deliver(own(refund("evt_2", "re_1", 1500), 1))
        self.update(new_indexes=4)
        self.assertEqual(self.db.sql("SELECT state, amount_paid FROM order_states ORDER BY id LIMIT 2"), [("paid", "2000"), ("refunded", "1500")])
        self.assertEqual(self.db.count("outbox", "aggregate_type = 'Order'"), 3)

    def subscribed(self, version):
        """The events of a subscription's checkout and of its first payment in an API version, and that payment's ids."""
        checkout, invoice, refunded = (json.loads(hook.fixture("%s/%s.json" % (version, name))) for name in (
            "16-checkout.session.completed", "05-invoice.paid", "08-charge.refunded"))
        checkout["data"]["object"]["client_reference_id"] = "order-" + NUMBER
        if "invoice" in checkout["data"]["object"]:
            checkout["data"]["object"]["invoice"] = invoice["data"]["object"]["id"]
        else:
            invoice["data"]["object"].update(billing_reason="subscription_create", subscription=checkout["data"]["object"]["subscription"])
        ids = {"charge": refunded["data"]["object"]["id"], "payment_intent": refunded["data"]["object"]["payment_intent"]}
        events = [checkout, invoice]
        if version == NEW_API:
            events.append(json.loads(hook.fixture("extra/invoice_payment.paid.basil.json")))
            events[-1]["data"]["object"].update(invoice=invoice["data"]["object"]["id"], payment={"payment_intent": ids["payment_intent"]})
        return [json.dumps(event).encode() for event in events], ids

    @hook.slow
    def test_subscription_in_every_order(self):
        """Guarantee 4. The session names its invoice only since 2022, and the invoice its payment only until 2025."""
        for version in "2020-08-27", "2023-10-16", NEW_API:
            events, ids = self.subscribed(version)
            events.append(refund("evt_1FxTstr", "re_1FxTst", 2000, **ids))
            self.assertEqual(self.end_states([numbered(e) for e in events], self.state), {("refunded", "2000", "2000")}, version)
            self.db.empty("webhook_inbox", "invoices", "ledger_entries", "outbox", "payment_returns", "payment_return_facts", "payment_invoices")
            self.db.sql("UPDATE orders SET paid_by = NULL, invoice_id = NULL, subscription_id = NULL")

    @hook.slow
    def test_subscription_at_once(self):
        for n in range(18):
            events, ids = self.subscribed(("2020-08-27", "2023-10-16", NEW_API)[n % 3])
            events.append(refund("evt_1FxTstr", "re_1FxTst", 500, **ids))
            self.at_once(*[(self.deliver, own(numbered(event), n)) for event in events])
        self.assertEqual(self.db.count("order_states", "state = 'partly refunded'"), 18)
        self.assertEqual(self.db.one("SELECT count(*) || ' ' || count(DISTINCT aggregate_id) FROM outbox WHERE event_type = 'OrderRefunded'"), "18 18")

    @hook.slow
    def test_refunded_renewal_leaves_the_order_paid(self):
        (checkout, first), ids = self.subscribed("2020-08-27")
        renewal = json.loads(first)
        renewal["id"] = "evt_renewal"
        renewal["data"]["object"].update(id="in_renewal", billing_reason="subscription_cycle", payment_intent="pi_renewal")
        for event in checkout, first, json.dumps(renewal).encode(), charge("evt_r", 2000, payment_intent="pi_renewal", invoice="in_renewal"):
            self.deliver(own(event, 0))
        self.assertEqual(self.db.sql(own(self.state, 0))[0][:2], ("paid", "0"))

    def test_refund_that_fails(self):
        """A refund that the bank sends back leaves the order paid; others are told that too."""
        events = [self.paid("evt_1_"), refund("evt_2_" + NUMBER, "re_1" + NUMBER, 500),
                  refund("evt_3_" + NUMBER, "re_1" + NUMBER, 500, "refund.failed", "failed")]
        states = self.end_states(events, self.state.replace("payload ->> 'returned'", "''"))
        self.assertEqual({s[:2] for s in states}, {("paid", "0")})

    def test_at_once(self):
        """An order's payment and its refund at the same moment: one message tells of it."""
        for n in range(20):
            self.at_once((self.deliver, own(self.paid("evt_1_"), n)), (self.deliver, own(refund("evt_2_" + NUMBER, "re_" + NUMBER, 500), n)))
        self.assertEqual(self.db.sql("SELECT state, count(*) FROM order_states GROUP BY 1 ORDER BY 1"), [("open", "100"), ("partly refunded", "20")])
        self.assertEqual(self.db.one("SELECT count(*) || ' ' || count(DISTINCT aggregate_id) FROM outbox WHERE event_type = 'OrderRefunded'"), "20 20")


class Members(Example):
    """A member's access."""
    example = "stripe_members.sql"
    needs = ("stripe_subscriptions.sql",)
    state = ("SELECT access, (SELECT event_type FROM outbox WHERE aggregate_id = customer_id ORDER BY id DESC LIMIT 1)"
             " FROM members WHERE customer_id = 'cus_" + NUMBER + "'")

    def change(self, event_id, subscription_id, *event):
        return subscription("evt_%s_%s" % (event_id, NUMBER), *event, id="sub_%s%s" % (subscription_id, NUMBER), customer="cus_" + NUMBER)

    def test_every_order(self):
        """One subscription ends within the second in which it began, another goes on: access stays; then both end."""
        events = [self.change(1, "a", "created", "incomplete", 100, None), self.change(2, "a", "updated", "active", 100, "incomplete"),
                  self.change(3, "a", "deleted", "canceled", 100, None), self.change(4, "b", "created", "active", 100, None)]
        self.assertEqual(self.end_states(events, self.state), {("t", "AccessBegun")})
        self.db.empty("webhook_inbox", "subscriptions", "members", "outbox")
        events[3] = self.change(4, "b", "deleted", "canceled", 101, None)
        ended = self.end_states(events, self.state)
        self.assertEqual({access for access, _ in ended}, {"f"})
        self.assertLessEqual({told for _, told in ended}, {"", "AccessEnded"})  # it may never have begun

    @from_release
    def test_update(self):
        """A member stays one without a message; a pause then ends access, and resuming restores it."""
        self.deliver(self.change(1, "a", "created", "trialing", 100, None))
        self.update()
        self.deliver(self.change(2, "a", "paused", "paused", 101, None))
        self.deliver(self.change(3, "a", "resumed", "active", 102, None))
        self.assertEqual(self.db.sql("SELECT event_type FROM outbox ORDER BY id"), [("AccessBegun",), ("AccessEnded",), ("AccessBegun",)])

    def test_members_of_before(self):
        """Installed beside subscriptions that are there already: who has paid may come in, and is not told of it anew."""
        self.deliver(own(self.change(1, "a", "created", "active", 100, None), 1))
        self.deliver(own(self.change(2, "b", "deleted", "canceled", 100, None), 2))
        self.db.sql("DROP TABLE members; DROP FUNCTION member_changed CASCADE; DROP FUNCTION IF EXISTS subscription_in_force; DELETE FROM outbox")
        with open(os.path.join(FOLDER, self.example)) as f:
            self.db.sql(f.read())
        self.assertEqual(self.db.sql("SELECT * FROM members ORDER BY 1"), [("cus_000001", "t", ""), ("cus_000002", "f", "")])
        self.assertEqual(self.db.count("outbox"), 0)

    def test_at_once(self):
        """Two subscriptions of one customer at the same moment, one that begins and one that ends."""
        for n in range(20):
            self.deliver(own(self.change(1, "a", "created", "active", 100, None), n))
            self.at_once((self.deliver, own(self.change(2, "a", "deleted", "canceled", 101, None), n)),
                         (self.deliver, own(self.change(3, "b", "created", "active", 101, None), n)))
        self.assertEqual(self.db.sql("SELECT access, count(*) FROM members GROUP BY 1"), [("t", "20")])


class PayPal(Example):
    """Orders paid by PayPal. Who signs makes no difference to the handlers, so the tests sign."""
    example = "paypal_orders.sql"
    state = ("SELECT state, returned, (SELECT payload ->> 'state' FROM outbox WHERE aggregate_id = o.id ORDER BY id DESC LIMIT 1)"
             " FROM paypal_order_states AS o WHERE id = 'order-" + NUMBER + "'")

    def setUp(self):
        super().setUp()
        self.db.sql("UPDATE webhook_handlers SET provider = 'like-paypal' WHERE provider = 'paypal'")
        with open(self.env["HOOKONCE_CONF"], "a") as f:
            f.write("[endpoint paypal]\npath = /paypal\nprovider = hmac\nsender = like-paypal\nsecret = k\nheader = X-Sign\n"
                    "id = body:id\ntype = body:event_type\n")
        self.via = self.responder(4)
        self.db.sql("INSERT INTO paypal_orders SELECT 'order-' || to_char(n, 'fm000000'), 20, 'EUR' FROM generate_series(0, 119) AS n")

    def load(self):
        done = super().load()
        self.db.sql("DELETE FROM webhook_handlers WHERE provider = 'like-paypal'; UPDATE webhook_handlers SET provider = 'like-paypal'")
        return done

    def tell(self, event, word="processed", status=200):
        a = self.via.request(hook.variables(event, path="/paypal", headers={
            "X-Sign": hmac.new(b"k", event, hashlib.sha256).hexdigest()}), event)
        self.assertAnswer(a, status, word)

    def event(self, event_id, kind, resource_id, value, **resource):
        return json.dumps({"id": "WH-%s-%s" % (event_id, NUMBER), "event_type": "PAYMENT.CAPTURE." + kind, "resource": {
            "id": resource_id + NUMBER, "amount": {"currency_code": "EUR", "value": value}, "status": "COMPLETED",
            "create_time": "2026-11-30T10:00:00Z", **resource}}).encode()

    def paid(self, event_id, value="20.00", capture="C", **resource):
        return self.event(event_id, "COMPLETED", capture, value, **{"custom_id": "order-" + NUMBER, **resource})

    def refund(self, event_id, refund_id, value, **resource):
        return self.event(event_id, "REFUNDED", refund_id, value, **{"links": [
            {"rel": "self", "href": "https://api.paypal.com/v2/payments/refunds/" + refund_id},
            {"rel": "up", "href": "https://api.paypal.com/v2/payments/captures/C" + NUMBER}], **resource})

    @hook.slow
    def test_every_order(self):
        """Paid, refunded in two parts, one of them told twice, all at the same time."""
        events = [self.paid(1), self.refund(2, "R1", "5.50"), self.refund(3, "R2", "14.50"), self.refund(4, "R1", "5.50"), self.paid(5)]
        self.assertEqual(self.end_states(events, self.state, self.tell), {("refunded", "20.00", "refunded")})
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    def reversal(self, *args):
        return self.refund(*args).replace(b"CAPTURE.REFUNDED", b"CAPTURE.REVERSED")

    def failure(self, *args):
        return self.refund(*args, status="FAILED").replace(b"CAPTURE.REFUNDED", b"REFUND.FAILED")

    def test_reversal(self):
        """Partial reversals of either sign add to the refunds."""
        events = [self.paid(1), self.refund(2, "R1", "5.00"), self.reversal(3, "V1", "-12.00"), self.reversal(4, "V2", "3.00")]
        self.assertEqual(self.end_states(events, self.state, self.tell), {("refunded", "20.00", "refunded")})

    def test_failed_refund(self):
        """A full refund fails: the order is paid, and announced exactly once."""
        events = [self.paid(1), self.refund(2, "R1", "20.00", status="PENDING"), self.failure(3, "R1", "20.00"), self.failure(4, "R1", "20.00")]
        self.assertEqual(self.end_states(events, self.state, self.tell), {("paid", "0.00", "paid")})
        self.assertEqual(self.db.sql("SELECT count(*), count(DISTINCT aggregate_id) FROM outbox WHERE event_type = 'OrderPaid'"), [("24", "24")])

    def test_refund_after_a_failure(self):
        """The same amount is refunded again, and the last message says so."""
        events = [self.paid(1), self.refund(2, "R1", "10.00"), self.failure(3, "R1", "10.00"), self.refund(4, "R2", "10.00")]
        self.assertEqual(self.end_states(events, self.state, self.tell), {("partly refunded", "10.00", "partly refunded")})

    def test_not_booked(self):
        """Pending and denied payments pay nothing; a won dispute and another shop's old payment are parked."""
        self.tell(own(self.paid(1, status="PENDING"), 0))
        self.tell(own(self.paid(2, status="DECLINED"), 0).replace(b"COMPLETED", b"DENIED"), "ignored")
        self.tell(json.dumps({**json.loads(self.paid(3, custom_id="other")), "create_time": "2020-01-01T00:00:00Z"}).encode(), "parked")
        for outcome, word in ("RESOLVED_SELLER_FAVOUR", "parked"), ("RESOLVED_BUYER_FAVOUR", "processed"):
            self.tell(json.dumps({"id": outcome, "event_type": "CUSTOMER.DISPUTE.RESOLVED",
                                  "resource": {"dispute_outcome": {"outcome_code": outcome}}}).encode(), word)
        self.assertEqual(self.db.counts("paypal_payments", "outbox"), [0, 0])

    @from_release
    def test_update(self):
        """A chargeback that was ignored is booked, and the messages' keys keep their form."""
        self.tell(own(self.paid(1), 0))
        self.tell(own(self.reversal(2, "V1", "20.00"), 0), "ignored")
        self.update()
        self.assertEqual(self.db.sql("SELECT idempotency_key, payload ->> 'state' FROM outbox ORDER BY id"),
                         [("paypal:C000000:0", "paid"), ("paypal:C000000:20.00", "refunded")])

    def test_refund_of_a_part(self):
        """In any order others are told that the order is paid, and then of the refund."""
        told = "SELECT string_agg(event_type || ' ' || (payload ->> 'returned'), ', ' ORDER BY id) FROM outbox WHERE aggregate_id = 'order-" + NUMBER + "'"
        self.assertEqual(self.end_states([self.paid(1), self.refund(2, "R1", "5.50"), self.paid(3)], told, self.tell),
                         {("OrderPaid 0, OrderRefunded 5.50",)})

    def test_at_once(self):
        """A payment and its refund at the same moment: others are told of both."""
        for n in range(20):
            self.at_once((self.tell, own(self.paid(1), n)), (self.tell, own(self.refund(2, "R1", "5"), n)))
        self.assertEqual(self.db.sql("SELECT state, count(*) FROM paypal_order_states GROUP BY 1 ORDER BY 1"), [("open", "100"), ("partly refunded", "20")])
        self.assertEqual(self.db.one("SELECT count(DISTINCT aggregate_id) FROM outbox WHERE payload ->> 'state' = 'partly refunded'"), "20")

    def test_samples(self):
        """The handlers take what hookonce trigger prints."""
        self.db.sql("INSERT INTO paypal_orders VALUES ('order-1', 20, 'EUR')")
        for kind, state in ("COMPLETED", "paid"), ("REFUNDED", "refunded"):
            self.tell(sample("paypal", "PAYMENT.CAPTURE." + kind))
            self.assertEqual(self.db.one("SELECT state FROM paypal_order_states WHERE id = 'order-1'"), state)

    def test_for_a_person(self):
        """Another amount, payment or currency, and what names nothing; an order that is not there yet is asked for again."""
        self.tell(own(self.paid(0), 0))
        for n, event in enumerate((self.paid(1, capture="D"), self.paid(2, "19.99"), self.paid(3, amount={"currency_code": "USD", "value": "20.00"}),
                                   self.paid(4, custom_id=None), self.refund(5, "R", None), self.refund(6, "R", "1", links=[]))):
            with self.subTest(n):
                self.tell(own(event, 0), "parked")
        self.tell(own(self.paid(7, custom_id="order-none"), 1), "handler_failed", 500)
        self.assertEqual(self.db.sql("SELECT state, count(*) FROM paypal_order_states GROUP BY 1 ORDER BY 1"), [("open", "119"), ("paid", "1")])


class Mail(Example):
    """A mail by an exec sink."""
    example = "mail.py"
    needs = ("stripe_orders.sql",)

    def test_mail(self):
        """One mail for a paid order, however often it was told; again after a failure, as the same mail."""
        self.db.sql("INSERT INTO orders (id, total, currency) VALUES ('order-4711', 2000, 'usd')")
        self.deliver(session("evt_1", customer_details={"email": "ada@bücher.example"}))
        self.deliver(session("evt_2", kind="async_payment_succeeded"))
        folder = tempfile.mkdtemp()
        self.addCleanup(hook.shutil.rmtree, folder)
        program, conf = os.path.join(folder, "sendmail"), os.path.join(folder, "conf")
        with open(program, "w") as f:
            f.write("#!/bin/sh\ncat >> %s/mails\n[ -e %s/up ]\n" % (folder, folder))
        os.chmod(program, 0o755)
        with open(conf, "w") as f:
            f.write("database = %s\n[endpoint b]\npath = /b\nprovider = stripe\nsecret = x\n[sink mail]\ntype = exec\n"
                    "command = SENDMAIL=%s %s\nevent_type = OrderPaid\n" % (self.db.url, program, shlex.quote(os.path.join(FOLDER, self.example))))
        os.chmod(conf, 0o600)
        for up in False, True:
            if up:
                open(os.path.join(folder, "up"), "w").close()
                self.db.set_deliveries("available_at = now()")
            subprocess.run([hook.OPERATOR, "dispatch", "--drain", "--config", conf], capture_output=True, timeout=hook.PATIENCE)
        with open(os.path.join(folder, "mails")) as f:
            mails = f.read()
        self.assertEqual(mails.count("To: ada@xn--bcher-kva.example\n"), 2)
        self.assertEqual(len(set(re.findall("^Message-ID: .*$", mails, re.M))), 1)
        self.assertEqual(self.db.count("outbox", "published_at IS NOT NULL"), 1)


class All(unittest.TestCase):
    def test_each_is_tested(self):
        """Each example has its tests."""
        self.assertEqual({os.path.basename(p) for p in glob.glob(FOLDER + "/*")},
                         {c.example for c in Example.__subclasses__()} | {
                             "app_store_subscriptions.sql",  # test_app_store_example.py
                             "stripe_import_invoices.py"})  # test_import_invoices.py
