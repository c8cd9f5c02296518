"""A Django site with a view that ignores the method, and with the usual error mails. tests/lib/apps/harm_sites.py describes its checks,
faults and files."""
import base64
import hmac
import json
import os
import pathlib
import time
from wsgiref.simple_server import make_server

import django
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

settings.configure(
    ADMINS=[("Admin", "admin@shop.example")],
    MANAGERS=[("Admin", "admin@shop.example")],
    ALLOWED_HOSTS=["shop.example"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.sqlite"}},
    EMAIL_BACKEND="django.core.mail.backends.filebased.EmailBackend",
    EMAIL_FILE_PATH="mails",
    INSTALLED_APPS=["webhook_marks"],
    MIDDLEWARE=["django.middleware.common.BrokenLinkEmailsMiddleware", "django.middleware.common.CommonMiddleware",
                "django.middleware.csrf.CsrfViewMiddleware"],
    ROOT_URLCONF="__main__",
    SECRET_KEY="test",
    USE_TZ=True,
)
django.setup()


def is_signed(request):
    text = ("%s.%s." % (request.META["HTTP_SVIX_ID"], request.META["HTTP_SVIX_TIMESTAMP"])).encode() + request.body
    mac = base64.b64encode(hmac.digest(base64.b64decode(os.environ["SECRET"].removeprefix("whsec_")), text, "sha256")).decode()
    return abs(time.time() - int(request.META["HTTP_SVIX_TIMESTAMP"])) <= 300 and "v1," + mac in request.META["HTTP_SVIX_SIGNATURE"].split()


@csrf_exempt
def webhook(request):
    from webhook_marks import once
    event_id = json.loads(request.body or "{}").get("id", "nothing")
    if os.environ["CHECKS"] == "token" and os.environ["TOKEN"] not in request.get_full_path():
        return HttpResponse(status=403)
    with open("runs", "a") as runs:
        print(event_id, file=runs)
    if os.environ["CHECKS"] == "signature" and not is_signed(request):
        return HttpResponse(status=400)

    def work():
        connection.cursor().execute("INSERT INTO effects VALUES (%s)", [event_id])

    connection.cursor().execute("PRAGMA synchronous = off")
    return HttpResponse(headers=once(request, work))


def front(environ, start_response):
    """Stands for the web server and the host."""
    fault, _, until = pathlib.Path("fault").read_text().partition(" ")
    pages = {"maintenance": ("503 Service Unavailable", [("Retry-After", "86400")]),
             "redirect": ("302 Found", [("Location", "/maintenance/")]),
             "bot-check": ("202 Accepted", []),
             "gateway": ("502 Bad Gateway", []),
             "rate-limit": ("429 Too Many Requests", [("Retry-After", str(max(1, int(until or 0) - int(time.time()))))])}
    if fault not in pages:
        return application(environ, start_response)
    environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"] or 0))
    start_response(*pages[fault])
    return [b"<h1>One moment, please</h1>"]


urlpatterns = [path(os.environ["ROUTE"], webhook)]
application = get_wsgi_application()
make_server("127.0.0.1", int(os.environ["PORT"]), front).serve_forever()
