"""The CLI and the dashboard read a typed time alike, and as Python's zoneinfo and GNU date do."""
import datetime
import json
import random
import re
import subprocess
import urllib.parse
import zoneinfo

import hook
from action_case import ActionCase

UTC = datetime.timezone.utc
# Each with a day on which its clocks change, if they do.
ZONES = {"Europe/Berlin": "2021-10-31", "America/New_York": "2021-03-14", "Asia/Kolkata": "2021-06-01", "Australia/Lord_Howe": "2021-04-03",
         "America/Chicago": "2021-11-07"}
LOCAL = ["%Y-%m-%d %H:%M", "%b %-d, %Y, %-I:%M %p", "%-d %B %Y %-I:%M%P", "%a %b %e %H:%M:%S %Y"]
ZONED = ["%Y-%m-%dT%H:%M:%S%z", "%a, %d %b %Y %H:%M:%S %z", "%a %b %d %Y %H:%M:%S GMT%z"]


class Times(ActionCase):
    def read(self, text, zone):
        """Returns the time that the dashboard has understood, after checking that the CLI divides events at that microsecond. None: both refuse it."""
        page = self.ask("events?" + urllib.parse.urlencode({"since": text}), env=hook.environment(HOOKONCE_CONF=self.conf, TZ=zone))
        if page.status == 400:
            self.assertIn("--since ", self.hookonce("list", "--since", text, TZ=zone, code=2).stderr)
            return None
        time = re.search(r'type="hidden" name="since" value="([^"]*)"', page.body.decode())[1]
        self.db.sql("UPDATE webhook_inbox SET received_at = timestamptz '%s' - (event_id = 'before')::int * interval '1 us' WHERE event_id <> 'now'" % time)
        self.assertEqual([row["event_id"] for row in json.loads(self.hookonce("list", "--json", "--since", text, TZ=zone).stdout)], ["now", "at"], text)
        return datetime.datetime.fromisoformat(time + ":00")

    def setUp(self):
        super().setUp()
        self.dead_events("before", "at", "now")

    @hook.slow
    def test_against_python(self):
        rng = random.Random(1)
        for name, day in ZONES.items():
            zone = zoneinfo.ZoneInfo(name)
            for hour in rng.sample(range(18), 5) + [0, 1, 6, 7, 15]:  # the last ones have the changes
                time = datetime.datetime.fromisoformat(day).replace(hour=hour, minute=rng.choice([15, 45]), tzinfo=UTC)
                local, server = time.astimezone(zone), rng.choice(list(ZONES))
                once = time if local.replace(fold=0).utcoffset() == local.replace(fold=1).utcoffset() else None
                text = local.strftime(rng.choice(LOCAL))
                cases = [(text, name, once), (text + " " + name, server, once), (local.strftime(rng.choice(ZONED)), server, time),
                         (text + local.strftime(" %Z"), name, time)]
                for text, tz, expected in rng.sample(cases, 2):
                    self.assertEqual(self.read(text, tz), expected, (text, tz))

    def test_against_gnu_date(self):
        for text in ("Jan 4, 2021 6:00 PM GMT+1", "Jan 4 2021 18:00 GMT-5", "4 January 2021 11pm", "Jul 4, 2021 12am", "2021-01-04 17:05 CET", "2021-07-04 17:05 PDT",
                     "Mon Jan 04 2021 18:00:00 GMT+0100 (Central European Standard Time)", "Mon Jan  4 18:00:00 EST 2021", "2021-01-04 18:00:00.25+05:30", "yesterday 6pm"):
            reference = subprocess.check_output(["date", "-d", text, "+%s.%6N"], env={"TZ": "Europe/Berlin"}, text=True)
            self.assertEqual(self.read(text, "Europe/Berlin").timestamp(), float(reference), text)
