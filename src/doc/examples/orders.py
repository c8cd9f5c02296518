"""A one-file Django project that records each forwarded Stripe checkout exactly once; see ../forwarding.md.

Set STRIPE_WEBHOOK_SECRET and PGDATABASE, then: python3 orders.py runserver 3000
"""
import hmac
import json
import os
import re
import secrets
import sys
import time

import django
from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection, models, transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

SECRET: str = os.environ.get("STRIPE_WEBHOOK_SECRET") or sys.exit("set STRIPE_WEBHOOK_SECRET")
TOLERANCE_SECONDS = 300

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1", "localhost"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    LOGGING_CONFIG=None,  # errors go to standard error
    ROOT_URLCONF=__name__,
    SECRET_KEY=secrets.token_hex(),
)
django.setup()


class Order(models.Model):
    id = models.BigAutoField(primary_key=True)
    session_id = models.TextField()
    amount = models.BigIntegerField(null=True)

    class Meta:
        app_label = "shop"
        db_table = "orders"


def verified(body: bytes, header: bytes) -> bool:
    """Stripe's SDK can replace this function."""
    timestamp = re.match(rb"t=(\d{1,12}),", header)
    if not timestamp or abs(time.time() - int(timestamp[1])) > TOLERANCE_SECONDS:
        return False
    expected = "v1=" + hmac.new(SECRET.encode(), timestamp[1] + b"." + body, "sha256").hexdigest()
    return any(hmac.compare_digest(expected.encode(), given) for given in header.split(b","))


def webhook(request: HttpRequest) -> HttpResponse:
    if not verified(request.body, request.headers.get("Stripe-Signature", "").encode()):
        return HttpResponse("invalid signature", status=400)
    event = json.loads(request.body)
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute("SELECT hookonce_once('billing', %s)", [request.headers["Hookonce-Event-Id"]])
        if cursor.fetchone()[0] and event["type"] == "checkout.session.completed":
            session = event["data"]["object"]
            Order.objects.create(session_id=session["id"], amount=session["amount_total"])
    return HttpResponse(status=204)


urlpatterns = [path("stripe", csrf_exempt(webhook))]

if __name__ == "__main__":
    execute_from_command_line()
