"""A Django site whose customers' events share rows, for tests/lib/apps/bursts.py. With ONCE, its view calls once().

Like a payment package, it mirrors the products and prices that a subscription names, and fetches each missing product from Stripe.
Like Cashier, it stores the status that an event carries, so it depends on the order of one customer's events.
"""
import json
import os
import urllib.request
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.core.management import call_command
from django.core.servers import basehttp
from django.core.wsgi import get_wsgi_application
from django.db import connection, models, transaction
from django.db.models import F
from django.http import HttpResponse
from django.urls import path

url = urlsplit(os.environ["APP_DATABASE"])
settings.configure(
    ALLOWED_HOSTS=["127.0.0.1", "localhost"],
    DATABASES={"default": {"ENGINE": "django.db.backends." + url.scheme.replace("sqlite", "sqlite3"), "HOST": url.hostname, "PORT": url.port,
                           "USER": url.username, "NAME": url.path[1:] if url.hostname else url.path,
                           "OPTIONS": {"timeout": 300} if url.scheme == "sqlite" else {}}},
    INSTALLED_APPS=["webhook_marks"],
    LOGGING_CONFIG=None,
    ROOT_URLCONF="__main__",
    SECRET_KEY="test",
    USE_TZ=True,
)
django.setup()


class Row(models.Model):
    id = models.CharField(max_length=40, primary_key=True)

    class Meta:
        abstract, app_label = True, "billing"


class Product(Row):
    name = models.TextField()
    seats = models.IntegerField(default=0)


class Price(Row):
    product = models.ForeignKey(Product, models.CASCADE)


class Subscription(Row):
    status = models.TextField()


class Item(Row):
    price = models.ForeignKey(Price, models.CASCADE)
    seats = models.IntegerField(default=0)


class Charge(Row):
    net = models.IntegerField(default=0)


class Account(Row):
    balance = models.IntegerField(default=0)


def fetch_product(name):
    with urllib.request.urlopen("%s/v1/products/%s" % (os.environ["API_URL"], name)) as response:
        return json.load(response)


def store_subscription(data):
    Subscription(data["id"], data["status"]).save()
    for item in data["items"]["data"]:
        price, product = item["price"]["id"], item["price"]["product"]
        Product.objects.get_or_create(id=product, defaults={"name": lambda: fetch_product(product)["name"]})
        Price.objects.get_or_create(id=price, product_id=product)
        before, _ = Item.objects.get_or_create(id=item["id"], price_id=price)
        seats = 0 if data["status"] == "canceled" else item["quantity"]
        Item.objects.filter(id=item["id"]).update(seats=seats)
        Product.objects.filter(id=product).update(seats=F("seats") + seats - before.seats)


def store_charge(data):
    before, _ = Charge.objects.get_or_create(id=data["id"])
    net = data["amount"] - data["amount_refunded"]
    Charge(data["id"], net).save()
    Account.objects.get_or_create(id=data["currency"])
    Account.objects.filter(id=data["currency"]).update(balance=F("balance") + net - before.net)


def note(word, event):
    with open("requests", "a") as requests:
        requests.write("%s %s\n" % (word, event["id"]))


@transaction.non_atomic_requests
def webhook(request):
    from webhook_marks import once
    event = json.loads(request.body)
    data = event["data"]["object"]

    def work():
        if data["object"] == "subscription":
            store_subscription(data)
        elif data["object"] == "charge":
            store_charge(data)
    note("begin", event)
    try:
        return HttpResponse(headers=once(request, work) if "ONCE" in os.environ else work())
    finally:
        note("end", event)


urlpatterns = [path("stripe", webhook)]
call_command("migrate", verbosity=0)
with connection.schema_editor() as editor:
    for model in Product, Price, Subscription, Item, Charge, Account:
        editor.create_model(model)
basehttp.WSGIServer.request_queue_size = 64
basehttp.run("127.0.0.1", int(os.environ["PORT"]), get_wsgi_application(), threading=True)
