"""Guarantee 9 as one rule: every event that has reached hookonce has got to its handler or route, was excluded by the user's own
filter or bindings, or is covered by a finding. And a history without a mistake raises no finding.

A history is a random site, under CGI or FastCGI, with random mistakes and outages. Each is corrected before anybody has acted on
the health check, and nobody recovers any event. The mistakes that cause no error must also fail the check while they last.
HISTORY_SEEDS=1-200 plays other histories."""
import contextlib
import json
import os
import random
import types

import accounting_faults
import accounting_site
import hook
import receiver
import simulated_site
from accounting_faults import Fault, each, endpoint, reconfigure
from accounting_site import BOUND, FORWARDS
from simulated_time import DAY, HOUR, MINUTE

SEEDS = hook.seeds(os.environ.get("HISTORY_SEEDS", "1-12"))

# The findings that can account for an event, by whether it has a receipt.
NOT_STORED = {"deliveries_failed", "deliveries_rejected", "deliveries_misrouted"}
STORED = {"events_dead", "events_retrying", "events_filtered", "endpoint_paused", "handler_missing", "handler_unmatched",
          "forward_missing", "filter_unmatched", "forwards_orphaned", "messages_dead", "messages_retrying", "messages_unrouted",
          "sink_paused", "sink_gone", "reviews_open"}


class Site(accounting_site.Site):
    web_server = None
    refusal = None  # the status with which the web server responds in place of hookonce

    def post(self, variables, body=b""):
        if self.refusal and body:
            return types.SimpleNamespace(status=self.refusal, headers={}, body=b"")
        return super().post(variables, body)

    def lacks_database(self):
        return super().lacks_database() or "/nowhere" in self.global_keys.get("database", "")


def restart(site):
    """A running responder would keep the previous configuration."""
    site.restart_responder()


def global_keys(**keys):
    def write(site):
        site.global_keys = {key: value for key, value in {**Site.global_keys, **keys}.items() if value is not None}
        site.configure()
    return each(write, restart)


def edit(old, new):
    return each(lambda site: (site.dir / "conf").write_text((site.dir / "conf").read_text().replace(old, new)), restart)


def without_forward(site):
    site.write_configuration((site.dir / "conf").read_text().split("schema = hooks\n")[1].split("[sink")[0].replace("forward = app\n", ""))


def send_large(site):
    site.sender.deliver(site.sender.create(site.event_type, logs="x" * 2000))


def send_other(event_type):
    return lambda site: site.sender.deliver(site.sender.create(event_type, wanted=False))


def bind_refunds(site):
    site.sql("CREATE OR REPLACE FUNCTION public.refund(jsonb) RETURNS void LANGUAGE sql AS ''; INSERT INTO webhook_handlers"
             " VALUES ('%s', 'order.refunded', 'public.refund(jsonb)') ON CONFLICT DO NOTHING" % site.sender.provider)


def send_for_connected_accounts(site):
    """An event of the platform's own follows them."""
    site.configure()  # without the key that an earlier correction has written
    site.sender.account = "acct_1"
    site.send(2)
    site.sender.account = ""


def protect_site(site):
    """The owner has run doctor before."""
    if not site.web_server:
        site.web_server = site.cleanups.enter_context(contextlib.closing(receiver.Receiver(site.pass_on)))
    global_keys(base_url=site.web_server.url)(site)
    site.run("doctor")
    site.refusal, site.first_refused = site.random.choice((401, 301, 404)), len(site.sender.events)
    site.run("status", "--check")


def open_site(site):
    """The refused events have not reached hookonce, and the finding has said to recover them."""
    site.refusal = None
    site.run("status", "--check")
    for event in site.sender.events[site.first_refused:]:
        event.wanted = False


# These cause no error anywhere. Each has the finding that must report it.
SILENT = {
    Fault("the forward is lost, and the ledger books an invoice", each(without_forward, send_other("invoice.paid")), reconfigure,
          sender=["stripe"], sink=FORWARDS): "handler_unmatched",
    Fault("the forward is lost, and a handler takes another type", each(without_forward, bind_refunds, send_other("order.refunded")),
          reconfigure, sink=FORWARDS): "handler_unmatched",
    Fault("connected accounts send events", send_for_connected_accounts, endpoint(account="any"), sender=["stripe"]): "events_filtered",
    Fault("the web server refuses every delivery", protect_site, open_site): "url_failing",
}
correct_file = each(global_keys(), reconfigure)
MISTAKES = (
    Fault("a global key is mistyped", global_keys(keep_payload="90d"), correct_file),
    Fault("the key schema is mistyped", global_keys(schema=None, shema="hooks"), correct_file),
    Fault("the schema is wrong", global_keys(schema="hoks"), correct_file),
    Fault("the database is wrong", global_keys(database="host=%s dbname=shop" % hook.NOWHERE), correct_file),
    Fault("the database's variable is wrong", global_keys(database="env:DATABSE"), correct_file),
    Fault("the file is missing", each(lambda site: (site.dir / "conf").unlink(), restart), correct_file),
    Fault("the endpoint's header is mistyped", edit("[endpoint", "[endpiont"), correct_file),
    Fault("an endpoint's key is mistyped", edit("mode =", "mod ="), correct_file),
    Fault("the provider is mistyped", edit("provider = ", "provider = x"), correct_file),
    Fault("an event is too large", each(endpoint(max_body="1K"), send_large), reconfigure, sender=["stripe", "once"]),
    Fault("there is no forward yet", without_forward, reconfigure, sink=FORWARDS, from_the_start=True),
    Fault("the forward is removed", without_forward, reconfigure, sink=FORWARDS),
    Fault("there is no binding yet", accounting_faults.sql("DELETE FROM webhook_handlers"), accounting_faults.rebind, sink=BOUND,
          from_the_start=True),
    *SILENT,
)
# A route that hangs takes real time, and hookonce forgets a message that another sink has taken.
OTHERS = [fault for fault in (*accounting_faults.CONFIGURATION, *accounting_faults.OUTAGES) if "hangs" not in fault.name]


class History:
    def __init__(self, site):
        self.site, self.random, self.faults, self.unnoticed = site, site.random, [], []

    def pass_time(self, seconds):
        """The provider retries, and cron runs."""
        self.site.sender.retry()
        if self.site.cron:
            self.site.run(*self.site.cron)
        self.site.wait(seconds)

    def suffer(self, lasts_for_days, fault=None):
        site, is_new = self.site, not self.site.sender.events
        fault = fault or self.random.choice([fault for fault in self.random.choice((MISTAKES, MISTAKES, OTHERS))
                                             if fault.applies_to(site.setup) and (is_new or not fault.from_the_start)])
        self.faults.append(fault)
        site.note("=== fault: " + fault.name)
        fault.inject(site)
        site.send(self.random.randint(1, 3) if fault in MISTAKES and fault not in SILENT else 3)
        for seconds in (2 * DAY, DAY, DAY) if lasts_for_days else (self.random.choice((MINUTE, 2 * HOUR)),):
            self.pass_time(seconds)
        if fault in SILENT:
            self.pass_time(10 * MINUTE)
            check = site.run("status", "--check")
            codes = [f["code"] for f in json.loads(site.run("causes", "--json").stdout) if f["severity"] != "ok"]
            if check.returncode == 0 or SILENT[fault] not in codes:
                self.unnoticed.append(fault.name)
        site.note("=== correction")
        fault.correct(site)

    def play(self, faults):
        long_one = self.random.randrange(2 * faults + 1)
        for n in range(faults):
            if self.random.random() < 0.5:
                self.site.send(2)
                self.pass_time(10 * MINUTE)
            self.suffer(lasts_for_days=n == long_one)
        for seconds in 2 * HOUR, 2 * HOUR, 1:  # a success and an hour used to end some findings
            self.site.send(1)
            self.pass_time(seconds)

    def covers(self, finding, event, is_stored):
        """The finding is of the right kind, and did not begin after the provider's last attempt."""
        last_attempt = event.created + self.site.sender.retry_window + MINUTE
        began = finding["since"] and self.site.sql("SELECT extract(epoch FROM timestamptz '%s')" % finding["since"])[0][0]
        return finding["code"] in (STORED if is_stored else NOT_STORED) and (is_stored or float(began) <= last_attempt)

    def unaccounted(self, findings):
        effects = self.site.effects()
        stored = " ".join(row[0] for row in self.site.sql("SELECT payload FROM webhook_inbox"))
        return [event.id for event in self.site.sender.events if event.wanted and not effects[event.object["id"]]
                and not any(self.covers(finding, event, '"%s"' % event.object["id"] in stored) for finding in findings)]


class WholeRule(simulated_site.Case):
    def play(self, seed):
        chance = random.Random(seed)
        setup, server = chance.choice(accounting_site.SETUPS), ("cgi", "fastcgi")[seed % 2]
        with contextlib.closing(Site(self.clock, setup, chance, server)) as site:
            history = History(site)
            history.play(faults=0 if seed % 12 < 2 else chance.randint(1, 3))
            findings = json.loads(site.run("causes", "--json").stdout)
            story = "\n".join(["HISTORY_SEEDS=%d: %s, %s" % (seed, server, setup), *site.log, json.dumps(findings, indent=1)])
            self.assertEqual((history.unaccounted(findings), history.unnoticed), ([], []), story)
            self.assertTrue(history.faults or not findings, story)

    def test_each_silent_mistake(self):
        for fault in SILENT:
            setup = next(setup for setup in accounting_site.SETUPS if fault.applies_to(setup))
            with self.subTest(fault.name), contextlib.closing(Site(self.clock, setup, random.Random(1), "cgi")) as site:
                history = History(site)
                site.send(2)
                history.suffer(lasts_for_days=False, fault=fault)
                findings = json.loads(site.run("causes", "--json").stdout)
                self.assertEqual((history.unaccounted(findings), history.unnoticed), ([], []), "\n".join(site.log))


for number in SEEDS:
    setattr(WholeRule, "test_history_%d" % number, lambda self, seed=number: self.play(seed))
