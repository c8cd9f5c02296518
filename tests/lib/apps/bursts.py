"""Sends an application a burst of many customers' Stripe events, directly and through hookonce, and compares the final states.

A *story* is one customer's events. Sixteen senders each play one story at a time, and send an event when the one before it has
had its response. That is the kindest way in which Stripe could deliver them. BURST_CUSTOMERS sets the number of stories.

The application is a Site with these methods, besides install() of stack_apps.py:

    stories()    the stories, each a list of (type, object)
    state()      a dictionary of what the database holds
    right()      the dictionary that the stories must leave

It serves several requests at once, and appends "begin ID" and "end ID" to its file "requests" for each event.
The variable API_URL has the URL of the simulated Stripe API, whose key is API_KEY.
"""
import collections
import json
import os
import subprocess
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import hook
import stack_apps
from receiver import Receiver

CUSTOMERS = range(1, int(os.environ.get("BURST_CUSTOMERS", 50)) + 1)
SENDERS = 16
API_KEY = "sk_live_" + "0" * 24
API_SECONDS = 0.1
CREATED = 1760090000


class StripeObjects(Receiver):
    """Stripe's API, which returns each object as its latest event has shown it. Every list is empty."""

    def __init__(self):
        self.objects = {}
        super().__init__(self.reply)

    def add(self, *objects):
        self.objects.update((each["id"], each) for each in objects)

    def reply(self, request):
        path = urllib.parse.urlsplit(request.path).path
        name = path.rpartition("/")[2]
        found = listing([], path) if name.endswith("s") else self.objects.get(name)
        time.sleep(API_SECONDS)
        if found is None:
            return 404, {}, json.dumps({"error": {"type": "invalid_request_error", "message": "Unrecognized request URL " + path}}).encode()
        return 200, {"Content-Type": "application/json"}, json.dumps(found).encode()


def listing(data, url):
    return {"object": "list", "data": data, "has_more": False, "url": url}


def stripe_object(kind, object_id, **fields):
    return {"id": object_id, "object": kind, "created": CREATED, "livemode": True, "metadata": {}, **fields}


PRODUCTS = [stripe_object("product", "prod_%d" % n, name="Product %d" % n, active=True, type="service") for n in range(3)]
PRICES = [stripe_object("price", "price_%d" % n, product="prod_%d" % (n % 3), active=True, currency="usd", unit_amount=1000, type="recurring",
                        recurring={"interval": "month", "interval_count": 1, "usage_type": "licensed"}) for n in range(6)]


def prices_of(customer):
    """Two prices of different products. Neighbours name the same two products in opposite order, which invites a deadlock."""
    prices = [PRICES[customer // 2 % 6], PRICES[(customer // 2 + 1) % 6]]
    return prices[::-1] if customer % 2 else prices


def cancels(customer):
    return customer % 3 == 0


def subscription(customer, status, quantity):
    name, ended = "sub_%d" % customer, CREATED if status == "canceled" else None
    items = [stripe_object("subscription_item", "si_%d_%d" % (customer, n), subscription=name, price=price, quantity=quantity,
                           current_period_start=CREATED, current_period_end=CREATED + 86400) for n, price in enumerate(prices_of(customer))]
    unset = ("application_fee_percent", "cancel_at", "default_payment_method", "latest_invoice", "pause_collection", "trial_end")
    return stripe_object("subscription", name, customer="cus_%d" % customer, status=status, canceled_at=ended, ended_at=ended,
                         cancel_at_period_end=False, items=listing(items, "/v1/subscription_items"), **dict.fromkeys(unset))


def charge(customer, refunded=0, **fields):
    card = {"brand": "visa", "last4": "4242", "exp_month": 1, "exp_year": 2040}
    return stripe_object("charge", "ch_%d" % customer, customer="cus_%d" % customer, status="succeeded", paid=True, captured=True, currency="usd",
                         amount=2000, amount_refunded=refunded, payment_method_details={"type": "card", "card": card},
                         **{**dict.fromkeys(("application_fee_amount", "payment_intent", "receipt_url")), **fields})


def subscription_story(customer):
    """The customer subscribes, pays, and doubles the quantity. Then one in three cancels, and the others get a partial refund."""
    person = stripe_object("customer", "cus_%d" % customer, name="Customer %d" % customer, email="%d@shop.example" % customer,
                           invoice_credit_balance={}, invoice_settings={"default_payment_method": None})
    last = ("customer.subscription.deleted", subscription(customer, "canceled", 2)) if cancels(customer) else ("charge.refunded", charge(customer, 500))
    return [("customer.updated", person), ("customer.subscription.created", subscription(customer, "incomplete", 1)),
            ("charge.succeeded", charge(customer)), ("customer.subscription.updated", subscription(customer, "active", 2)), last]


class Site(stack_apps.Application):
    def __init__(self, database, api, **variables):
        self.api = api
        self.variables = {**self.variables, "API_URL": api.url, "API_KEY": API_KEY, "HOOKONCE_SECRET": hook.SECRET, **variables}
        super().__init__(database)

    def stories(self):
        return [subscription_story(customer) for customer in CUSTOMERS]

    def rows(self, query):
        """The further columns of each row, by its first."""
        rows = self.database.sql(query)
        by_key = {key: " ".join(values) for key, *values in rows}
        assert len(by_key) == len(rows), "a row exists twice: %s" % sorted(rows)
        return by_key


class Requests:
    """What the application's file "requests" shows."""

    def __init__(self, application):
        self.most_customers, self.related_overlaps, self.count = 0, [], 0
        running = collections.Counter()
        for line in (application.directory / "requests").read_text().splitlines():
            word, event_id = line.split()
            story = event_id.split("_")[1]
            if word == "end":
                running[story] -= 1
                continue
            if running[story]:
                self.related_overlaps.append(event_id)
            running[story] += 1
            self.count += 1
            self.most_customers = max(self.most_customers, len(+running))


class Burst(hook.Case):
    """pytest's option -rP shows the figures of each burst."""
    maxDiff = None

    def start(self, kind, database, **variables):
        """Starts the application on an empty database."""
        self.api = StripeObjects()
        self.addCleanup(self.api.close)
        self.api.add(*PRODUCTS, *PRICES)
        database.reset()
        application = kind(database, self.api, **variables)
        self.addCleanup(application.close)
        return application

    def play(self, application, send):
        """send(body) returns the response. Returns the events that have failed."""
        def play_story(number, story):
            for step, (event_type, data) in enumerate(story):
                self.api.add(data)
                body = hook.event("evt_%d_%d" % (number, step), event_type, data, created=CREATED + step)
                if not 200 <= send(body).status < 300:
                    failed.append(body)
        failed, stories = [], application.stories()
        with ThreadPoolExecutor(SENDERS) as senders:
            list(senders.map(play_story, CUSTOMERS, stories))
        return failed

    def send_directly(self, application):
        """Stripe's retries come much later, and do not overlap."""
        url = urllib.parse.urlsplit(application.url)

        def send(body):
            return hook.deliver(url.port, body, path=url._replace(scheme="", netloc="").geturl())
        for body in self.play(application, send):
            self.assertEqual(send(body).status // 100, 2, body)

    def send_through_hookonce(self, application, *lines):
        """The dispatcher has two processes, as under systemd."""
        self.write_conf(hook.ENDPOINT, "forward = " + application.url, *lines)
        dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--jobs", "2"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(dispatcher.wait)
        self.addCleanup(dispatcher.terminate)
        self.assertEqual(self.play(application, self.responder().deliver), [])
        while unsent := self.count_unsent():
            hook.wait_for(lambda: self.count_unsent() < unsent, hook.PATIENCE, "the next forward")
        self.assertEqual(self.db.messages("last_error", "published_at IS NULL"), [])

    def count_unsent(self):
        time.sleep(0.2)  # leaves the processors to the application
        return self.db.count("hookonce_queue", "state <> 'dead'")

    def errors_of(self, application, way):
        """Returns the entries of the state that are wrong. Different customers' events must have met in the application."""
        state, right, requests = application.state(), application.right(), Requests(application)
        errors = {key: (state.get(key), right.get(key)) for key in state.keys() | right.keys() if state.get(key) != right.get(key)}
        print("%s: %d requests, up to %d customers at once, %d of %d entries wrong" % (way, requests.count, requests.most_customers, len(errors), len(right)))
        self.assertGreater(requests.most_customers, 1, way)
        self.assertEqual(requests.related_overlaps, [], way)
        return errors

    def errors_directly(self, application):
        self.send_directly(application)
        return self.errors_of(application, "directly")

    def errors_through_hookonce(self, application, *lines):
        self.send_through_hookonce(application, *lines)
        return self.errors_of(application, "through hookonce")

    def errors_with_once(self, application):
        self.send_through_hookonce(application, "concurrency = unrelated")
        self.assertEqual(self.db.count("outbox", "confirmed_at IS NULL"), 0)
        return self.errors_of(application, "with once()")
