"""A Django view that fails as the event's member "fault" says. The error page is Django's own, with DEBUG."""
import json
import os

from django.conf import settings
from django.core.management import execute_from_command_line
from django.urls import path


class OutOfStock(Exception):
    pass


def stripe(request):
    event = json.loads(request.body)
    raise (OutOfStock if event["fault"] == "stock" else LookupError)("nothing left for " + event["order"])


urlpatterns = [path("stripe", stripe)]
settings.configure(DEBUG=True, SECRET_KEY="test", ROOT_URLCONF=__name__)
execute_from_command_line(["manage.py", "runserver", "--noreload", "127.0.0.1:" + os.environ["PORT"]])
