"""hookonce reconcile against a server that plays the provider's API."""
import hmac
import json
import os
import pty
import random
import re
import shlex
import subprocess
import tempfile
import threading
import time

import dashboard_case
import hook
import servers
import simulated_time
from dispatch_case import Dispatch
from sql_handlers import bind, note
from stripe_api import HOST, KEY, Stripe, at, destination, event

DAY = 86400


def paid(n, created):
    e = json.loads(hook.paid("evt_%d" % n, invoice="in_%d" % n))
    return {**e, "created": int(created)}


class Case(Dispatch):
    def api(self, events):
        r = Stripe(events)
        self.addCleanup(r.close)
        return r

    def configure_api(self, api, provider="stripe", key=KEY, mode="sync", path="", database=None, **sections):
        """An endpoint billing, and one more for each further argument: NAME="further keys"."""
        self.write_conf(*("[endpoint %s]\npath = /stripe/%s\nprovider = %s\nsecret = %s\nmode = %s\napi = %s\n%s\n%s"
                          % (name, name, provider, hook.SECRET, mode, api.url + path, "api_key = " + key if key else "", more)
                          for name, more in {"billing": "", **sections}.items()), database=database)

    def command(self, *args):
        name = [] if args and not args[0].startswith("-") else ["billing"]
        return [hook.OPERATOR, "reconcile", "--config", self.conf, *name, *args]

    def run_(self, *args, code=None):
        """Reconciles billing, or the endpoint that the first argument names. --dry-run finds something here."""
        code = int("--dry-run" in args) if code is None else code
        p = subprocess.run(self.command(*args), env=hook.environment(), capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(p.returncode, code, p.stdout[-2000:] + p.stderr)
        self.assertNotIn(KEY, p.stdout + p.stderr)
        return p.stdout, p.stderr

    def had(self, event_type, ago=10 * DAY, endpoint="billing", provider="stripe"):
        """A receipt from before."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, received_at, processed_at, outcome)"
                    " SELECT '%s', '%s', 'before_' || count(*), '%s', '{}', %s, now() - interval '%d s', now(), 'processed' FROM webhook_inbox"
                    % (provider, endpoint, event_type, "true" if provider == "stripe" else "NULL", ago))

    def accept(self):
        for id, in self.db.sql("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL"):
            self.assertEqual(self.hookonce("review", "resolve", id, "--note", "checked", code=None).returncode, 0)

    def advised(self, event_id=None):
        """The command of the only open review, or of the one that lists the event."""
        advice = self.db.one("SELECT detail ->> 'advice' FROM webhook_reviews WHERE resolved_at IS NULL"
                             + (" AND detail -> 'events' ? '%s'" % event_id if event_id else ""))
        return shlex.split(re.search("hookonce reconcile ([^;]*);", advice)[1])

    def effects(self):
        return sorted(e for e, in self.db.sql("SELECT event_id FROM notes"))


class Period(Case):
    def silence(self, days):
        self.configure_api(self.api([paid(n, time.time() - (n + 0.5) * DAY) for n in range(8)]))
        self.had("invoice.paid", days * DAY)
        self.db.sql("UPDATE webhook_inbox SET processed_at = received_at")

    def covered_days(self):
        return self.db.sql("SELECT round(extract(epoch FROM covered_until - covered_from) / 86400) FROM webhook_reconciled")

    def test_whole_gap(self):
        self.silence(6)
        self.had("test.event", 4 * DAY)
        self.db.sql("UPDATE webhook_inbox SET test = true WHERE event_type = 'test.event'")
        self.run_("--dry-run")
        self.assertEqual(self.covered_days(), [])
        self.assertIn("before this period", self.run_("--since", "1d")[1])
        self.run_()
        self.assertEqual(self.db.count("ledger_entries"), 6)
        self.assertEqual(self.run_(), ("3 events found, 0 missing, 0 done, 0 failed\n", ""))
        self.assertEqual(self.covered_days(), [("6",)])

    def test_read_only_database_takes_no_event(self):
        """The period stays open, so that the next run fetches them."""
        self.silence(2)
        self.db.sql("ALTER DATABASE %s SET default_transaction_read_only = on" % self.db.name)
        self.assertIn("read-only", self.run_(code=1)[1])
        self.assertEqual((self.db.count("ledger_entries"), self.covered_days()), (0, []))
        self.db.sql("ALTER DATABASE %s RESET ALL" % self.db.name)
        self.run_()
        self.assertEqual(self.db.count("ledger_entries"), 2)

    def test_next_night_makes_up_for_a_failed_run(self):
        """The failed run's period begins within that of the night before."""
        api = self.api([])
        self.configure_api(api)
        self.had("invoice.paid")
        self.db.sql("UPDATE webhook_inbox SET processed_at = received_at")
        self.run_()
        api.faults = [401]
        self.run_(code=1)
        self.db.sql("UPDATE webhook_reviews SET detail = detail || jsonb_build_object('from', now() - interval '4 days')")
        self.run_()
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    @hook.long
    def test_failed_run_needs_the_events_without_a_handler(self):
        """A run that leaves them out neither resolves its review nor changes its advice."""
        api = self.api([])
        self.configure_api(api)
        self.had("invoice.paid", DAY)
        for n, options in enumerate((["--all"], ["--type", "a.b"])):
            api.events.append(event(n, "a.b", time.time() - 60))
            for args in options, []:
                api.faults = [401]
                self.run_(*args, code=1)
            self.run_()
            self.assertEqual(self.advised(), ["billing", *options])
            self.assertIn("evt_%d a.b ignored" % n, self.run_(*self.advised())[0])
            self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    @hook.long
    def test_failed_run_does_not_need_the_events_of_other_types(self):
        api = self.api([event(1, "a.b", time.time() - 60)])
        self.configure_api(api)
        self.had("invoice.paid", DAY)
        for event_type in "invoice.paid", "invoice.*", "a.*":
            api.faults = [401]
            self.run_("--type", event_type, code=1)
        self.assertIn("1 missing events have no handler", self.run_()[1])
        self.assertEqual(self.db.sql("SELECT detail ->> 'type' FROM webhook_reviews WHERE resolved_at IS NULL"), [("a.*",)])

    def test_beyond_the_providers_list(self):
        self.silence(40)
        self.assertIn("lists only the last 30 days", self.run_(code=1)[1])
        self.assertEqual(self.covered_days(), [("30",)])
        self.assertEqual(self.run_()[1], "")

    def test_extended_review_names_its_whole_period(self):
        self.silence(6)
        for days in 50, 40:
            self.run_("--from", at(time.time() // DAY * DAY - days * DAY), code=1)
        start, error = self.db.sql("SELECT extract(epoch FROM (detail ->> 'from')::timestamptz)::bigint, detail ->> 'error'"
                                   " FROM webhook_reviews WHERE event_id = 'reconcile.period'")[0]
        self.assertIn("events from " + at(int(start)), error)

    def test_purged_receipts_are_no_gap(self):
        """Only an unprocessed receipt is left, as after purge --force."""
        self.silence(6)
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = 'infinity'")
        self.run_()
        self.assertEqual(self.db.count("ledger_entries"), 3)


class Locale(Case):
    @hook.slow
    def test_turkish(self):
        """Header names and keywords fold case as ASCII, although I is not the capital of i here."""
        locales = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run(["localedef", "-i", "tr_TR", "-f", "ISO-8859-9", locales + "/tr_TR"], check=True)
        turkish = hook.environment(LOCPATH=locales, LC_ALL="tr_TR")
        self.assertEqual(subprocess.check_output(["locale", "charmap"], env=turkish), b"ISO-8859-9\n")
        self.configure_api(self.api([paid(1, time.time() - 3600)]))
        self.had("invoice.paid")
        run = subprocess.run(self.command(), env=turkish, capture_output=True, timeout=hook.PATIENCE)
        self.assertEqual((run.returncode, self.db.count("ledger_entries")), (0, 1), run)
        with open(self.conf, "a") as f:
            f.write("[ENDPOINT shop]\npath = /shop\nPROVIDER = github\nsecret = x\n")
        plain, run = (subprocess.run([hook.OPERATOR, "config", "--config", self.conf], env=env, capture_output=True, timeout=hook.PATIENCE)
                      for env in (hook.environment(), turkish))
        self.assertEqual((run.returncode, run.stdout), (0, plain.stdout), run)


class Reconcile(Case):
    @hook.slow
    def test_three_days(self):
        """Three days without us, with live deliveries of the same events at the same moment: each is
        applied, once, however the provider's answers fail."""
        now, n = int(time.time()), 120 if hook.SANITIZED else 650
        events = [paid(i, now - 3 * DAY + 600 + i * 300) for i in range(n)] + \
            [event("x%d" % i, "customer.created", now - i * 900) for i in range(100)]
        api = self.api(events)
        self.configure_api(api)
        for e in events[:n:10]:
            self.cgi(json.dumps(e).encode())
        out, err = self.run_("--dry-run", "--since", "4d")
        self.assertIn("%d events found, %d missing, 0 done, 0 failed" % (n + 100, n - n // 10), out)
        self.assertIn("100 missing events have no handler", err)
        self.assertEqual(self.db.count("webhook_inbox"), n // 10)
        api.faults = [429, 500, "cut"]
        live = random.Random(1).sample(events[:n], 40)
        stop = threading.Thread(target=lambda: [self.cgi(json.dumps(e).encode()) for e in live])
        stop.start()
        out, _ = self.run_("--since", "4d")
        stop.join()
        self.assertRegex(out, r" missing, \d+ done, 0 failed\n$")
        self.assertEqual(self.db.counts("webhook_inbox", "ledger_entries", "invoices", "outbox"), [n] * 4)
        done = [line.split()[0] for line in out.splitlines() if line.endswith("processed")]
        self.assertEqual(done, sorted(done, key=lambda e: int(e[4:])))  # oldest first
        self.assertIn("0 missing", self.run_("--since", "4d")[0])
        got = json.loads(self.run_("--since", "4d", "--all", "--json")[0])
        self.assertEqual((got["missing"], got["done"], len(got["events"]), got["events"][0]["outcome"]), (100, 100, 100, "ignored"))

    @hook.long
    def test_list_gains_events_between_requests(self):
        """A new event pushes the oldest one off the first page."""
        now = time.time()
        self.had("a.b")
        for style, prefix in ("snapshot", ""), ("thin", "v1."):
            api = self.api([event(n, "a.b", now - 600 + n) for n in range(120)])
            api.late = [event("late%d" % n, "a.b", now - 60) for n in range(4)]
            api.destinations = [destination(event_payload=style)]
            self.configure_api(api)
            self.run_("--type", prefix + "a.b")
            self.assertEqual(self.db.count("webhook_inbox", "event_id ~ '^evt_[0-9]' AND event_type = '%sa.b'" % prefix), 120)
            self.assertEqual(len(api.late), 2)  # two pages, each read once

    def test_exact_bytes(self):
        """What is recorded is what the provider has, to the last digit."""
        e = paid(1, time.time() - 60)
        e["data"]["object"]["metadata"] = {"n": 123456789012345678901234567890, "s": "a\u0000b }], \"data\": ["}
        self.configure_api(self.api([e]))
        self.run_("--since", "1d")
        self.assertEqual(self.db.one("SELECT payload #>> '{data,object,metadata,n}' FROM webhook_inbox"), "123456789012345678901234567890")
        self.assertEqual(self.db.count("ledger_entries"), 1)

    def test_some_types(self):
        """--type asks for these alone; --since for no older ones; async leaves the effect to a worker."""
        now = int(time.time())
        created = json.loads(hook.event("evt_c", "invoice.created", {"id": "in_9", "customer": "c", "status": "draft"}))
        api = self.api([paid(1, now - 60), paid(2, now - 2 * DAY), {**created, "created": now - 50}])
        self.configure_api(api, mode="async")
        self.assertIn("evt_1 invoice.paid accepted\n", self.run_("--type", "invoice.paid", "--since", "1d")[0])
        self.assertIn("types%5B%5D=invoice.paid", next(r.path for r in api.requests if "/v1/events?" in r.path))
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox"), [("evt_1",)])
        self.run_("--type", "invoice.paid", "--since", "3d", "--until", "1 day")
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1"), [("evt_1",), ("evt_2",)])
        self.run_("--type", "invoice.created", "--since", "3d", "--until", "1 day")
        self.assertEqual(self.db.count("webhook_inbox"), 2)

    def test_what_fails(self):
        """An event that fails is told with its id and reason; a wrong key, an endpoint without one, a
        provider without a list: a sentence each."""
        api = self.api([paid(1, time.time() - 60), paid(2, time.time() - 50)])
        self.configure_api(api)
        self.db.sql("ALTER TABLE ledger_entries ADD CHECK (invoice_id <> 'in_1')")
        out, err = self.run_("--since", "1d", code=1)
        self.assertIn("evt_1 invoice.paid handler_failed\nevt_2 invoice.paid processed\n2 events found, 2 missing, 1 done, 1 failed", out)
        self.assertIn("23514", err)
        self.configure_api(api, key="sk_wrong")
        self.assertIn("rejected the API key (HTTP 401): check api_key: Invalid API Key", self.run_(code=1)[1])
        self.configure_api(api, provider="shopify")
        self.assertIn("does not support this endpoint's provider", self.run_(code=2)[1])
        self.configure_api(api, key="")
        self.assertIn("add api_key", self.run_(code=3)[1])

    def test_stopped_half_way(self):
        """Stopped, it has lost nothing; run again it goes on."""
        now, n = int(time.time()), 300
        self.configure_api(self.api([paid(i, now - 1000 + i) for i in range(n)]))
        with servers.Lock(self.db, "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                                   " VALUES ('stripe', 'billing', 'evt_%d', 'x', '{}')" % (n // 2)):
            p = subprocess.Popen(self.command("--since", "1d"), env=hook.environment(),
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            hook.wait_for(lambda: self.db.count("pg_stat_activity", "wait_event_type = 'Lock'") == 1, what="half of them")
            p.terminate()
        self.assertIn("run it again", p.communicate(timeout=hook.PATIENCE)[1])
        self.assertLess(self.db.count("webhook_inbox"), n)
        self.run_("--since", "1d")
        self.assertEqual(self.db.counts("webhook_inbox", "ledger_entries"), [n, n])

    def test_dry_run_is_a_check(self):
        """--dry-run ends with 1 when events are missing, and with 0 when none is."""
        self.configure_api(self.api([paid(1, time.time() - 60)]))
        self.assertIn("evt_1 invoice.paid missing\n1 events found, 1 missing, 0 done, 0 failed\n", self.run_("--dry-run", "--since", "1d", code=1)[0])
        self.run_("--since", "1d")
        self.assertIn("1 events found, 0 missing, 0 done, 0 failed\n", self.run_("--dry-run", "--since", "1d", code=0)[0])


class NeverTwice(Case):
    """An event that another endpoint or another program has, or will have, is never applied here."""

    def setUp(self):
        super().setUp()
        self.db.sql(note("effect") + bind("*", "effect(jsonb)"))
        self.now = time.time()

    def two_endpoints(self, known=True, connect=""):
        """Orders come to one endpoint, subscriptions to billing; both are down for an hour."""
        api = self.api([event(1, "order.paid", self.now - 3600), event(2, "order.paid", self.now - 60), event(3, "sub.made", self.now - 60)])
        api.destinations = [destination(types=["sub.made"]), destination("/stripe/orders", ["order.paid"])] if known else None
        self.configure_api(api, orders=connect)
        self.had("sub.made")
        self.had("order.paid", endpoint="orders")
        self.deliver(json.dumps(api.events[0]).encode(), "processed", path="/stripe/orders")
        return api

    @hook.long
    def test_other_endpoints(self):
        """Each endpoint gets its own events, in whatever order they are asked for, and whether the key
        may read what they are sent or not."""
        for known in (True, False):
            with self.subTest(known=known):
                self.db.empty("webhook_inbox", "notes")
                api = self.two_endpoints(known)
                self.assertIn("evt_3 sub.made processed\n3 events found, 1 missing, 1 done", self.run_(code=int(not known))[0])
                self.assertIn("evt_2 order.paid processed\n3 events found, 1 missing, 1 done", self.run_("orders")[0])
                for e in api.events[:2]:  # Stripe tries again
                    self.deliver(json.dumps(e).encode(), "duplicate", path="/stripe/orders")
                self.assertEqual(self.effects(), ["evt_1", "evt_2", "evt_3"])

    def test_first_run(self):
        """What came before the endpoint's first receipt, or has none to compare with, another program may
        have handled; --since says that it has not. A selftest is no receipt."""
        api = self.api([event(1, "a.b", self.now - 2 * DAY), event(2, "a.b", self.now - 60)])
        self.configure_api(api)
        self.had("hookonce.selftest")
        out, err = self.run_()
        self.assertIn(" 0 missing", out)
        self.assertIn("no receipt yet", err)
        self.had("c.d", ago=DAY)
        out, err = self.run_()
        self.assertIn("evt_2 a.b processed\n1 events found, 1 missing", out)
        self.assertIn("first receipt, " + at(self.now - DAY)[:11], err)
        self.assertIn("evt_1 a.b processed\n2 events found, 1 missing", self.run_("--since", "3d")[0])
        self.assertEqual(self.effects(), ["evt_1", "evt_2"])

    @hook.long
    def test_from_holds_back_what_precedes_the_first_receipt(self):
        """Only the event that Stripe has delivered nowhere is sent. A later default run leaves the review as it is."""
        api = self.api([{**event(n, "a.b", self.now - n * 3600), "pending_webhooks": int(n == 1)} for n in (1, 2, 3)])
        self.configure_api(api)
        self.assertIn("evt_2 a.b held back", self.run_("--from", "150m", code=1)[0])
        self.run_()
        self.assertEqual(self.effects(), ["evt_1"])
        self.run_(*self.advised())
        self.assertEqual(self.effects(), ["evt_1", "evt_2"])
        self.run_("--from", "1d", code=1)
        self.accept()
        self.run_("--from", "1d")
        self.assertEqual(self.effects(), ["evt_1", "evt_2"])

    def test_from_holds_back_what_purge_may_have_deleted(self):
        """Only an unprocessed receipt is left of the time before, as after purge --force."""
        self.configure_api(self.api([{**event(n, "a.b", self.now - n * DAY), "pending_webhooks": 0} for n in (2, 5)]))
        self.had("a.b")
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = 'infinity'")
        self.assertIn("evt_5 a.b held back", self.run_("--from", "7d", code=1)[0])
        self.assertEqual(self.effects(), ["evt_2"])

    def test_from_keeps_an_uncertain_subscription_uncertain(self):
        api = self.api([event(1, "a.b", self.now - 2 * DAY)])
        api.destinations = [destination(changed=self.now - DAY)]
        self.configure_api(api)
        self.had("c.d")
        self.had("a.b", 60)
        self.assertIn("may belong to another endpoint", self.run_("--from", "60h", code=1)[1])
        self.assertEqual(self.effects(), [])

    def test_renamed_endpoint(self):
        """An endpoint that got another name in the file still has its receipts."""
        api = self.api([event(1, "a.b", self.now - 60)])
        self.configure_api(api)
        self.had("a.b")
        self.cgi(json.dumps(api.events[0]).encode())
        self.db.sql("UPDATE webhook_inbox SET endpoint = 'invoices'")
        self.assertIn("1 events found, 0 missing", self.run_("--since", "3d")[0])
        self.assertEqual(self.effects(), ["evt_1"])

    def test_type_that_moved_here(self):
        """A type that the endpoint gets since yesterday was another program's before."""
        api = self.api([event(1, "a.b", self.now - 2 * DAY), event(2, "a.b", self.now - 60), event(3, "c.d", self.now - 2 * DAY)])
        api.destinations = [destination(types=["a.b", "c.d"], changed=self.now - DAY)]
        self.configure_api(api)
        self.had("c.d")
        out, err = self.run_(code=1)
        self.assertEqual(self.effects(), ["evt_2", "evt_3"], out)
        self.assertIn("1 missing events may belong to another endpoint or program and were not fetched, such as a.b", err)
        self.run_(*re.search(r"add (--from \S+Z --type a\.b)", err).group(1).split())
        self.assertEqual(self.effects(), ["evt_1", "evt_2", "evt_3"])

    def test_advice_keeps_the_period(self):
        api = self.api([event(n, "a.b", self.now - hours * 3600) for n, hours in ((1, 60), (2, 40), (3, 30))])
        api.destinations = None
        self.configure_api(api)
        self.had("c.d")
        period = "--since", at(self.now - 50 * 3600), "--until", at(self.now - 35 * 3600)
        err = self.run_(*period, code=1)[1]
        self.assertNotIn("--since", err)
        advice = re.search(r"this endpoint's, add (.*)", err)[1]
        self.assertIn("--since {0} --until {0} --type a.b;".format(at(self.now - 40 * 3600)),
                      self.db.one("SELECT detail ->> 'advice' FROM webhook_reviews WHERE detail ->> 'type' = 'a.b'"))
        self.run_(*period, *advice.split())
        self.assertEqual(self.effects(), ["evt_2"])

    def test_options_that_can_match_nothing(self):
        self.configure_api(self.api([event(1, "a.b", self.now - 60)]))
        self.had("a.b")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '1 hour'")
        for options, reason in (("--type", ""), "only at its end"), (("--type", "*.b"), "only at its end"), (("--until", "5d"), "ends before"), \
                (("--from", "1d", "--until", "2d"), "before --from"), (("--from", "1d", "--since", "2d"), "either"):
            self.assertIn(reason, self.run_(*options, code=2)[1])

    def test_type_that_moved_away(self):
        """A type that the endpoint got once, and another one gets today, is not its own; what it lost
        before the change may be, and waits for an operator."""
        api = self.api([event(1, "a.b", self.now - 60)])
        api.destinations = [destination(types=["c.d"])]
        self.configure_api(api)
        self.had("a.b")
        self.assertIn("1 events found, 0 missing", self.run_("--since", "3d", "--type", "a.b")[0])
        self.assertEqual(self.effects(), [])
        self.had("a.b", ago=DAY)
        api.events += [event(2, "a.b", self.now - 3600), event(3, "e.f", self.now - 3600)]
        api.destinations = [destination(types=["c.d"], changed=self.now - 1800)]
        self.assertIn("evt_2 a.b held back\n3 events found, 0 missing", self.run_(code=1)[0])
        self.run_(*self.advised("evt_2"))
        self.assertEqual(self.effects(), ["evt_2"])

    def test_webhook_that_moved_away(self):
        """Behind a proxy, only the next delivery shows that a changed webhook still leads here."""
        api = self.api([event(1, "a.b", self.now - 7200), event(2, "a.b", self.now - 60)])
        api.destinations = [destination("/elsewhere", changed=self.now - 3600)]
        self.configure_api(api)
        self.had("a.b")
        self.assertIn("evt_2 a.b held back", self.run_(code=1)[0])
        self.assertEqual(self.effects(), ["evt_1"])

    def test_same_path_on_two_hosts(self):
        """Another host's endpoint with the same path may be meant: only what both get is sure."""
        api = self.api([event(1, "a.b", self.now - 60), event(2, "c.d", self.now - 60), event(3, "e.f", self.now - 60)])
        api.destinations = [destination(types=["a.b", "c.d"]), destination("/cgi-bin/hookonce.fcgi" + hook.PATH, ["a.b", "e.f"], "https://shop.example")]
        self.configure_api(api)
        self.had("x.y")
        self.run_(code=1)
        self.assertEqual(self.effects(), ["evt_1"])
        self.had("e.f")
        self.run_(code=1)
        self.assertEqual(self.effects(), ["evt_1", "evt_3"])

    @hook.long
    def test_known_host_tells_the_webhooks_apart(self):
        """An internal address says nothing about the host that Stripe calls."""
        api = self.api([event(1, "a.b", self.now - 60), event(2, "c.d", self.now - 60)])
        api.destinations = [destination(types=["a.b"], host=HOST.upper() + "/cgi"), destination(types=["c.d"], host="https://club.example")]
        self.had("x.y")
        for base_url, key, known in (("", "url = %s/public" % HOST, True), (HOST, "", True), (HOST, "url = https://proxy.example/", True),
                                     ("http://hookonce:8080", "", False), ("https://localhost", "", False)):
            self.configure_api(api, billing=key, database=self.db.url + (base_url and "\nbase_url = " + base_url))
            out, err = self.run_("--dry-run")
            self.assertEqual(("evt_1 a.b missing" in out, "evt_2" in out, "may belong to another" in err), (known, False, not known), (base_url, key))

    def test_thin_webhook_wants_no_snapshots(self):
        """Editing a webhook cannot change its style. Before it was created, the endpoint may have had one for snapshots."""
        api = self.api([event(1, "a.b", self.now - 7200), event(2, "c.d", self.now - 7200)])
        api.destinations = [destination(types=["v1.a.b"], event_payload="thin")]
        self.configure_api(api)
        self.had("a.b")
        self.run_()
        api.destinations = [destination(types=["v1.*"], event_payload="thin", changed=self.now - 60)]
        self.had("v1.c.d")
        self.run_()
        self.assertEqual(self.effects(), ["evt_1_thin", "evt_2_thin"])
        api.destinations[0]["created"] = at(self.now - 60)
        self.assertIn("evt_1 a.b held back", self.run_("--dry-run")[0])

    def test_other_mode(self):
        """With a test key the list has test events: an endpoint that applies live ones gets none of them."""
        api = self.api([event(1, "a.b", self.now - 60, livemode=False), event(2, "a.b", self.now - 60)])
        self.configure_api(api, live="livemode = true")
        api.destinations = [destination("/stripe/live")]
        self.had("a.b", endpoint="live")
        self.run_("live", "--all")
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE event_id LIKE 'evt%'"), [("evt_2",)])


class Incomplete(Case):
    """Guarantee 9: a run that may have left out events fails, and is a finding until it is made up for or accepted."""

    def setUp(self):
        super().setUp()
        self.db.sql(note("effect") + bind("*", "effect(jsonb)"))
        self.now = time.time()
        self.stripe = self.api([event(1, "a.b", self.now - 60)])
        self.configure_api(self.stripe)

    def assertFinding(self, expected):
        check = self.hookonce("status", "--check", code=None)
        self.assertEqual((check.returncode, "reconcile_incomplete" in check.stdout), (int(expected), expected), check)

    @hook.long
    def test_rare_type(self):
        self.stripe.destinations = None
        self.had("c.d", DAY)
        self.run_(code=1)
        self.assertFinding(True)
        self.run_(*self.advised())
        self.assertEqual(self.effects(), ["evt_1"])
        self.assertFinding(False)

    @hook.long
    def test_only_since_overrides_a_resolved_review_without_a_route(self):
        """The review does not concern evt_2, whose type the endpoint receives."""
        self.stripe.destinations = [destination("/other")]
        self.had("c.d", DAY)
        self.run_(code=1)
        self.accept()
        self.stripe.events.append(event(2, "c.d", self.now - 60))
        self.run_("--from", "5h", "--type", "a.b")
        self.stripe.destinations = [destination()]
        self.run_()
        self.assertEqual(self.effects(), ["evt_2"])
        self.run_("--since", "5h", "--type", "a.b")
        self.assertEqual(self.effects(), ["evt_1", "evt_2"])

    @hook.slow
    def test_type_that_goes_elsewhere(self):
        self.stripe.destinations = None
        self.had("c.d", DAY)
        self.run_(code=1)
        self.assertIn("let api_key read the account's webhooks", self.hookonce("review", code=None).stdout)
        self.stripe.destinations = [destination(types=["c.d"])]
        self.run_()
        self.assertFinding(False)

    @hook.slow
    def test_decision_covers_only_the_reported_events(self):
        self.stripe.destinations = None
        self.had("c.d", DAY)
        self.run_("--dry-run")
        self.assertFinding(False)
        self.assertIs(json.loads(self.run_("--json", code=1)[0])["complete"], False)
        self.run_("--since", "10s")
        self.run_("--type", "c.*")
        self.assertFinding(True)
        self.accept()
        self.assertIs(json.loads(self.run_("--json")[0])["complete"], True)
        self.assertFinding(False)
        self.stripe.events.append(event(2, "a.b", self.now - 30))
        self.run_(code=1)
        self.assertFinding(True)

    @hook.slow
    def test_gap_beyond_the_retention(self):
        self.had("a.b", 40 * DAY)
        self.db.sql("UPDATE webhook_inbox SET processed_at = received_at")
        self.run_(code=1)
        self.run_()
        self.assertFinding(True)
        self.accept()
        self.run_()
        self.assertFinding(False)

    @hook.slow
    def test_list_that_cannot_be_read(self):
        self.had("a.b", DAY)
        whole = self.stripe.list_v1
        for page in ({"data": [], "has_more": True}, {"data": [{"id": "evt_2"}], "has_more": False},
                     {"data": [event(n, "a.b", self.now) for n in range(101)], "has_more": False}, {"error": {}}):
            self.stripe.list_v1 = lambda q, request: page
            self.run_(code=1)
            self.assertFinding(True)
            self.stripe.list_v1 = whole
            self.run_()
            self.assertFinding(False)

    @hook.slow
    def test_role_cannot_record(self):
        env, role = self.role()
        self.grant(role)
        self.db.sql("GRANT INSERT ON notes TO {0}; REVOKE INSERT ON webhook_reconciled FROM {0}".format(role))
        self.had("a.b", DAY)
        self.configure_api(self.stripe, database=env["DATABASE_URL"])
        self.assertIn("may not write webhook_reconciled", self.run_()[1])  # it has left nothing out, so it succeeds as released
        self.assertEqual((self.effects(), self.db.count("webhook_reviews", "resolved_at IS NULL")), (["evt_1"], 0))
        self.db.sql("GRANT INSERT ON webhook_reconciled TO " + role)
        self.run_()
        self.assertFinding(False)

    def test_key_of_test_mode_after_going_live(self):
        """The webhook of test mode is deleted, as the guide says, and api_key is forgotten."""
        listed = json.dumps({"data": [event(1, "a.b", self.now - 60, livemode=False)]}).encode()
        api = self.receiver(lambda request: (200, {}, listed if "/v1/events" in request.path else b'{"data": []}'))
        api.probe_answer = None
        self.had("a.b", 2 * DAY)
        self.db.sql("UPDATE webhook_inbox SET livemode = false")
        self.configure_api(api, key="rk_test_1")
        self.assertIn("evt_1 a.b missing", self.run_("--dry-run")[0])
        self.had("a.b", DAY)
        for setting in "", "livemode = true":
            self.configure_api(api, key="rk_test_1", billing=setting)
            self.assertIn("api_key is for test mode", self.run_(code=3)[1])
        self.assertEqual((self.effects(), self.db.counts("webhook_reconciled", "webhook_reviews")), ([], [0, 1]))
        self.configure_api(api, key="rk_test_1", billing="livemode = false")
        self.run_()
        listed = json.dumps({"data": [event(2, "a.b", self.now - 30, livemode=True)]}).encode()
        self.configure_api(api, key="rk_test_1")
        self.assertIn("evt_2 a.b missing", self.run_("--dry-run")[0])

    def connect(self, account):
        """The second account's list does not name the account in its events."""
        self.stripe.accounts = {"acct_%d" % n: [event("c%d" % n, "a.b", self.now - 60, **({} if n == 2 else {"account": "acct_%d" % n}))]
                                for n in (1, 2, 3)}
        self.stripe.destinations = [destination("/stripe/shops", events_from=[scope]) for scope in ("@self", "@accounts")]
        self.configure_api(self.stripe, shops="account = " + account)
        self.had("c.d", DAY, "shops")

    def recovered(self):
        return self.db.sql("SELECT event_id, coalesce(account, '') FROM webhook_inbox WHERE event_id LIKE 'evt%' AND outcome = 'processed' ORDER BY 1")

    @hook.slow
    def test_named_account(self):
        self.connect("acct_2")
        self.run_("shops")
        self.assertEqual((self.recovered(), self.db.count("webhook_reconciled")), ([("evt_c2", "acct_2")], 1))

    @hook.slow
    def test_any_account(self):
        self.connect("any")
        accounts, self.stripe.accounts = self.stripe.accounts, None
        self.assertIn("could not be listed", self.run_("shops", code=1)[1])
        self.stripe.accounts = {**accounts, "acct_1": None}
        self.run_("shops", code=1)
        self.assertEqual((len(self.recovered()), self.db.count("webhook_reconciled")), (3, 0))
        self.assertFinding(True)
        self.stripe.accounts = accounts
        self.run_("shops")
        self.assertEqual(self.recovered(), [("evt_1", ""), ("evt_c1", "acct_1"), ("evt_c2", "acct_2"), ("evt_c3", "acct_3")])
        self.assertFinding(False)

    @hook.slow
    def test_own_events_are_not_for_a_connect_webhook(self):
        self.connect("any")
        del self.stripe.destinations[0]
        self.run_("shops")
        self.assertEqual([id for id, _ in self.recovered()], ["evt_c1", "evt_c2", "evt_c3"])

    @hook.long
    def test_connected_accounts_of_a_forward(self):
        """Without the key account, their events are forwarded, and reach no handler."""
        self.connect("any")
        self.configure_api(self.stripe, mode="auto", shops="forward = http://127.0.0.1:1/route")
        self.run_("shops")
        self.assertEqual(self.recovered(), [("evt_1", "")])
        self.assertEqual(self.db.sql("SELECT source_event_id FROM outbox WHERE sink IS NOT NULL ORDER BY 1"),
                         [("evt_1",), ("evt_c1",), ("evt_c2",), ("evt_c3",)])

    def test_webhook_without_a_scope_gets_the_accounts_own_events(self):
        self.stripe.destinations = [destination(events_from=None)]
        self.had("c.d", DAY)
        self.run_()
        self.assertEqual(self.effects(), ["evt_1"])

    @hook.long
    def test_thin_events_of_connected_accounts(self):
        """The endpoint accepts them without the key account."""
        self.stripe.accounts = {"acct_%d" % n: [event("c%d" % n, "a.b", self.now - 60)] for n in (1, 2)}
        self.stripe.destinations = [destination(event_payload="thin", events_from=["@accounts"])]
        self.had("c.d", DAY)
        self.assertIn("set account = any", self.run_(code=1)[1])
        self.assertFinding(True)
        self.configure_api(self.stripe, billing="account = any")
        for _ in range(2):
            self.run_()
        self.assertEqual(self.effects(), ["evt_c1_thin", "evt_c2_thin"])
        self.assertFinding(False)

    @hook.long
    def test_organization(self):
        """A member's key lists neither the organization's webhook nor another member's events."""
        self.stripe.events, self.stripe.destinations = [], []
        for member, complete in ("acct_1", True), ("acct_2", False):
            self.deliver(json.dumps({**event(member, "a.b", self.now), "context": member}).encode(), "processed")
            self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '1 day'")
            out, err = self.run_("--json", code=int(not complete))
            self.assertEqual((json.loads(out)["complete"], "organization" in err), (complete, not complete))
        self.stripe.destinations = [destination(created=self.now - 60, changed=self.now - 60)]
        self.run_()
        self.assertFinding(False)


class Disconnected(Case):
    """Stripe lists neither a former account nor its events."""

    def setUp(self):
        super().setUp()
        self.stripe = self.api([])
        self.stripe.accounts = {"acct_stays": []}
        self.stripe.destinations = [destination(events_from=["@accounts"])]
        self.configure_api(self.stripe, billing="account = any")
        self.arrives("a.b", account="acct_stays")

    def arrives(self, event_type, **members):
        """Each receipt is a minute newer than the one before."""
        self.deliver(json.dumps({**event(self.db.count("webhook_inbox"), event_type, time.time()), **members}).encode(), "ignored")
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '1 minute'")

    def reported(self, *args, code):
        self.run_(*args, code=code)
        return sorted(re.search(r"acct_\w+", error)[0] for error, in self.db.sql("SELECT detail ->> 'error' FROM webhook_reviews WHERE resolved_at IS NULL"))

    def test_unnoticed_disconnection(self):
        self.arrives("a.b", account="acct_left")
        self.assertEqual(self.reported("--dry-run", code=1), [])
        for _ in range(2):
            self.assertEqual(self.reported(code=1), ["acct_left"])
        self.assertIn("reconcile_incomplete", self.hookonce("status", "--check", code=1).stdout)
        self.accept()
        self.assertEqual(self.reported(code=0), [])

    @hook.long
    def test_the_review_outlasts_the_receipts(self):
        self.arrives("a.b", account="acct_left")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '5 days' WHERE account = 'acct_left'")
        self.assertEqual(self.reported(code=1), ["acct_left"])
        self.db.sql("DELETE FROM webhook_inbox WHERE account = 'acct_left'")
        self.assertEqual(self.reported(code=0), ["acct_left"])

    @hook.long
    def test_disconnection_that_arrives(self):
        """An earlier event may arrive after it, and the account may connect again."""
        self.arrives("a.b", account="acct_left")
        self.assertEqual(self.reported(code=1), ["acct_left"])
        self.arrives("account.application.deauthorized", account="acct_left")
        self.arrives("a.b", account="acct_left")
        self.assertEqual(self.reported(code=0), [])
        self.arrives("account.application.authorized", account="acct_left")
        self.assertEqual(self.reported(code=1), ["acct_left"])

    @hook.long
    def test_accounts_that_the_list_need_not_have(self):
        self.arrives("a.b", account="acct_test", livemode=False)
        self.arrives("a.b", account="acct_new")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() + interval '10 minutes' WHERE account = 'acct_new'")
        self.assertEqual(self.reported(code=0), [])

    @hook.long
    def test_thin_events(self):
        self.stripe.destinations = [destination(event_payload="thin", events_from=["@accounts"])]
        for name in "left", "deauthorized", "closed":
            self.arrives("v1.a.b", context="acct_" + name)
        self.arrives("v1.account.application.deauthorized", context="acct_deauthorized")
        self.arrives("v2.core.account.closed", related_object={"id": "acct_closed"})
        self.assertEqual(self.reported(code=1), ["acct_left"])


class Routed(Case):
    def setUp(self):
        super().setUp()
        self.stripe, self.shop = self.api([]), self.receiver(lambda request: 200)
        self.route = self.shop.url + "/?wc-api=wc_stripe"
        self.forward()
        self.had("a.b", DAY)

    def forward(self, *keys):
        self.configure_api(self.stripe, billing="\n".join(("forward = " + self.route, *keys)))

    def webhooks(self, *urls, **more):
        self.stripe.destinations = [destination("", ["a.*"], url, **more) for url in urls]

    def occurs(self, name, pending, ago=600, event_type="a.b"):
        self.stripe.events.append({**event(name, event_type, time.time() - ago), "pending_webhooks": pending})

    def check_run(self, *args, sent, reviews, code=None):
        """sent: by all runs so far."""
        output = "".join(self.run_(*args, code=min(reviews, 1) if code is None else code))
        self.drain_queue()
        self.assertCountEqual([json.loads(request.body)["id"] for request in self.shop.requests], ["evt_" + name for name in sent])
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), reviews)
        return output


class Direct(Routed):
    """Guarantee 11: without --since, the route gets no event that it may have had directly."""

    def test_advice_after_a_failure_still_holds_back(self):
        self.webhooks(self.route)
        self.occurs("direct", 0)
        self.stripe.faults = [401]
        self.run_(code=1)
        self.run_(*self.advised(), code=1)
        self.check_run(sent=[], reviews=1)

    def test_advice_after_a_failure_does_not_repeat_since(self):
        self.webhooks(self.route)
        self.occurs("direct", 0)
        self.stripe.faults = [401]
        self.run_("--since", "1h", code=1)
        self.assertIn("held back", self.check_run(*self.advised(), sent=[], reviews=1))

    def test_advice_for_a_type_still_holds_back(self):
        """Only a review's command sends the event."""
        self.stripe.destinations = None
        self.occurs("direct", 0, event_type="a.rare")
        advice = re.search(r"add (--from \S+ --type a.rare)", self.run_(code=1)[1])[1]
        self.occurs("other", 0)
        self.assertIn("held back", self.check_run(*advice.split(), sent=[], reviews=1))
        self.check_run(*self.advised(), sent=["direct"], reviews=0)

    @hook.long
    def test_decision_about_one_type_holds_for_later_runs(self):
        self.webhooks(HOST + "/public", "https://crm.example/")
        self.occurs("direct", 1)
        self.check_run("--type", "a.b", sent=[], reviews=1)
        self.accept()
        self.had("a.b", 300)
        self.check_run(sent=[], reviews=0)

    @hook.long
    def test_decision_about_one_type_hides_no_other(self):
        self.webhooks(HOST + "/public")
        self.had("a.c", DAY)
        self.occurs("before", 0, ago=900)
        self.occurs("lost", 1, ago=700, event_type="a.c")
        self.occurs("after", 0, ago=500)
        self.check_run("--type", "a.b", sent=[], reviews=1)
        self.accept()
        self.check_run(sent=["lost"], reviews=0)

    @hook.long
    def test_redacted_receipt_is_no_sign_of_a_delivery(self):
        self.webhooks(HOST + "/public", "https://crm.example/")
        self.occurs("lost", 2, ago=900)
        self.occurs("direct", 1)
        self.check_run(sent=["lost"], reviews=1)
        self.hookonce("erase", "o_lost", "--yes")
        self.assertEqual(self.db.count("webhook_inbox", "purged_digest IS NOT NULL"), 1)
        self.check_run(sent=["lost"], reviews=1)

    def test_front(self):
        self.forward("rule = front")
        self.webhooks(self.route)
        self.occurs("lost", 1)
        self.assertRegex(self.run_(code=3)[1], "nothing was sent: the front .* --since")
        self.run_("--from", "1h", code=3)
        self.assertEqual(self.stripe.requests, [])
        self.check_run("--since", "1h", sent=["lost"], reviews=0)

    @hook.long
    def test_url_finds_the_webhook(self):
        self.webhooks(self.route)
        self.stripe.destinations.append(destination("/?wc-api=other", ["c.*"], self.shop.url))
        for event_type in "a.b", "a.new", "c.d", "e.f":
            self.occurs(event_type, 1, event_type=event_type)
        self.assertIn("3 missing events were not fetched, because no webhook", self.check_run(sent=["a.b"], reviews=1))
        self.forward("rule = plain")
        self.assertIn("evt_a.new a.new held back", self.check_run(sent=["a.b"], reviews=1))
        self.check_run(*self.advised(), sent=["a.b", "a.new"], reviews=0)

    def test_hidden_endpoint_fails_behind_a_rule(self):
        """Stripe counts the failure of an app's endpoint, which it does not list. The route has had the events directly."""
        self.forward("rule = plain")
        self.occurs("direct", 1)
        self.had("a.b", 60)
        for url in self.route, HOST + "/public":
            self.webhooks(url)
            self.assertIn("evt_direct a.b held back", self.check_run(sent=[], reviews=1))

    def test_acknowledged_behind_a_proxy(self):
        self.webhooks(HOST + "/public")
        self.occurs("direct", 0)
        self.had("a.b", 60)
        self.check_run(sent=[], reviews=1)

    def test_rule_removed_and_restored(self):
        self.forward("rule = plain")
        self.webhooks(self.route)
        self.occurs("direct", 0)
        self.had("a.b", 60)
        self.assertIn("evt_direct a.b held back", self.check_run(sent=[], reviews=1))
        self.check_run(*self.advised(), sent=["direct"], reviews=0)

    @hook.long
    def test_webhook_pointed_at_the_route(self):
        self.webhooks(self.route, changed=time.time() - 900)
        self.occurs("direct", 0)
        self.occurs("retried_directly", 1)
        self.check_run(sent=[], reviews=1)

    @hook.long
    def test_webhook_pointed_back_between_two_runs(self):
        self.occurs("direct", 0)
        self.webhooks(HOST + hook.PATH, changed=time.time() - 300)
        self.occurs("lost", 0, ago=120)
        self.had("a.b", 60)
        self.check_run(sent=["lost"], reviews=1)

    @hook.long
    def test_second_webhook_at_the_route(self):
        self.webhooks(HOST + hook.PATH, self.route, status="disabled")
        self.occurs("lost", 0)
        self.check_run(sent=["lost"], reviews=0)
        self.webhooks(HOST + hook.PATH, self.route)
        self.occurs("direct", 1)
        self.assertIn("evt_direct a.b held back", self.check_run(sent=["lost"], reviews=2))

    @hook.long
    def test_proxy_rewrites_the_path(self):
        """An event that one of two webhooks has taken waits for a delivery, also beyond the default period."""
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '9 days', processed_at = now() - interval '9 days'")
        self.webhooks(HOST + "/public", "https://crm.example/")
        self.occurs("unclear", 1, ago=8 * DAY)
        self.occurs("lost", 2)
        for _ in range(2):
            self.check_run(sent=["lost"], reviews=1)
        self.had("a.b", 5 * DAY)
        self.check_run(sent=["lost", "unclear"], reviews=0)

    @hook.long
    def test_resolved_events_stay_unsent(self):
        self.webhooks(HOST + "/public", "https://crm.example/")
        self.occurs("direct", 1)
        self.check_run(sent=[], reviews=1)
        self.accept()
        self.had("a.b", 300)
        self.check_run(sent=[], reviews=0)
        self.occurs("reopens", 0, ago=60)
        for _ in range(2):
            self.check_run(sent=[], reviews=1)

    @hook.long
    def test_reopened_review_leaves_out_resolved_events(self):
        self.webhooks(self.route, changed=time.time() - 9000)
        for ago in 6000, 5000:
            self.occurs("direct%d" % ago, 1, ago=ago)
            self.check_run(sent=[], reviews=1)
            self.accept()
        self.webhooks(HOST + hook.PATH, changed=time.time() - 300)
        self.had("a.b", 100)
        self.occurs("reopens", 0)
        for _ in range(2):
            self.check_run(sent=[], reviews=1)
        self.check_run(*self.advised(), sent=["reopens"], reviews=0)
        self.check_run(sent=["reopens"], reviews=0)

    @hook.long
    def test_disabled_webhook_is_replaced(self):
        self.webhooks(HOST + hook.PATH, status="disabled")
        self.occurs("lost", 0)
        self.check_run(sent=["lost"], reviews=0)
        self.stripe.destinations.append(destination("/public-route", ["a.*"], HOST))
        self.occurs("direct", 0)
        self.occurs("retried_directly", 1)
        self.check_run(sent=["lost"], reviews=1)

    @hook.long
    def test_failure_during_a_bypass(self):
        """The only acknowledged event is on the list's second page."""
        self.webhooks(self.route)
        self.occurs("direct", 0, ago=6000)
        for n in range(100):
            self.occurs("failed%d" % n, 1)
        self.assertNotIn(" missing\n", self.run_("--dry-run")[0])
        self.assertRegex(self.check_run(sent=[], reviews=1), "(?s)101 events found, 0 missing.*101 missing events were not fetched")
        self.assertEqual(self.stripe.paths().count("/v1/events"), 4)  # two runs of two pages
        self.had("a.b", 300)
        self.occurs("lost", 1, ago=60)
        self.check_run(sent=["lost"], reviews=1)


@hook.long
class OtherWebhooks(Routed):
    def own(self, **more):
        return destination(hook.PATH, ["a.*"], **more)

    def test_other_style_stands_in(self):
        self.occurs("snapshot", 0)
        for url in HOST + hook.PATH + "?thin", self.route:
            self.stripe.destinations = [self.own(status="disabled"), destination("", ["v1.a.b"], url, event_payload="thin")]
            self.assertIn("evt_snapshot a.b held back", self.run_("--dry-run")[0])

    def test_other_style_has_other_names(self):
        self.occurs("won", 0, event_type="charge.dispute.closed")
        for status, url, thin_type, outcome in (("disabled", HOST + "/thin", "v1.charge.dispute.won", "held back"),
                                                ("enabled", self.route, "v1.charge.dispute.won", "held back"),
                                                ("enabled", HOST + "/thin", "v1.charge.dispute.won", "missing"),
                                                ("disabled", self.route, "v2.core.account.updated", "missing")):
            self.stripe.destinations = [destination(status=status), destination("", [thin_type], url, event_payload="thin")]
            self.assertIn("evt_won charge.dispute.closed " + outcome, self.run_("--dry-run")[0], (status, url, thin_type))

    def test_thin_event_may_have_come_as_any_snapshot(self):
        self.occurs("won", 0, event_type="charge.dispute.won")
        self.stripe.destinations = [destination(types=["v1.charge.dispute.won"], event_payload="thin", status="disabled"),
                                    destination("/snapshots", ["charge.dispute.closed"])]
        self.assertIn("evt_won_thin v1.charge.dispute.won held back", self.check_run(sent=[], reviews=1))

    def test_wildcard_leaves_out_the_types_that_need_selection(self):
        types = ["identity.verification_session.redacted", "issuing_authorization.request", "reporting.report_type.updated"]
        for n, event_type in enumerate([*types, "issuing_authorization.created"]):
            self.occurs(n, 1, event_type=event_type)
        self.stripe.destinations = [destination(), destination("/in", types, "https://crm.example")]
        self.check_run(sent=["3"], reviews=0)
        self.stripe.destinations[0] = destination(types=["*", types[0]])
        self.check_run(sent=["3", "0"], reviews=0)

    def test_both_styles_heal(self):
        self.occurs("lost", 1)
        self.stripe.destinations = [self.own(), destination(types=["v1.a.b"], event_payload="thin")]
        self.check_run(sent=["lost", "lost_thin"], reviews=0)

    def test_any_webhook_may_have_called_the_route_before_its_change(self):
        self.occurs("direct", 0)
        self.stripe.destinations = [self.own(), destination("/in", ["c.d"], "https://crm.example", changed=time.time() - 60)]
        self.check_run(sent=[], reviews=1)

    def test_proxy_site_whose_webhook_was_changed(self):
        """The list of thin events has no failed deliveries, so only the change shows that the route may have had it."""
        self.had("v1.a.b", DAY)
        self.occurs("direct", 0)
        self.stripe.destinations = [destination("/public", ["v1.a.b"], event_payload="thin", changed=time.time() - 300)]
        self.had("v1.a.b", 60)
        self.assertIn("evt_direct_thin v1.a.b held back", self.check_run(sent=[], reviews=1))

    def test_proxy_site_heals_once_its_changed_webhook_delivers(self):
        """Until then, Stripe's retry may go to the route, as it does for one of these events."""
        self.webhooks(HOST + "/public", changed=time.time() - 300)
        self.occurs("lost", 1)
        self.occurs("retried", 1)
        self.check_run(sent=[], reviews=1)
        self.stripe.events[1]["pending_webhooks"] = 0
        self.had("a.b", 60)
        self.check_run(sent=["lost"], reviews=1)
        self.check_run(*self.advised(), sent=["lost", "retried"], reviews=0)

    def test_proxy_site_is_advised_to_set_url(self):
        self.webhooks(HOST + "/public")
        self.occurs("held", 0)
        self.assertIn("set the endpoint's url", self.check_run(sent=[], reviews=1))
        self.assertIn("set the endpoint's url", self.hookonce("review", code=None).stdout)
        self.forward("url = " + HOST + "/public")
        self.occurs("lost", 0, ago=300)
        self.assertNotIn("set the endpoint's url", self.check_run(sent=["lost"], reviews=1))

    def test_proxy_site_whose_webhook_no_longer_takes_the_type(self):
        self.stripe.destinations = [destination("/public", ["c.d"])]
        self.occurs("unwanted", 1)
        self.check_run(sent=[], reviews=1)

    def test_proxy_site_with_a_second_webhook_at_the_route(self):
        self.webhooks(HOST + "/public", self.route)
        self.occurs("direct", 1)
        self.had("a.b", 60)
        self.check_run(sent=[], reviews=1)

    def test_unrecognized_webhook_beside_a_recognized_one(self):
        self.forward("url = " + HOST + hook.PATH)
        self.occurs("lost", 1)
        for other in destination(types=["a.b"], host="https://www.hooks.example"), destination("/moved", ["a.b"], changed=time.time() - 60):
            self.stripe.destinations = [destination(types=["c.d"]), other]
            self.assertIn("evt_lost a.b held back", self.run_("--dry-run")[0])

    def test_type_that_only_a_staging_host_still_takes(self):
        """That host could be another name of the site, so the events open reviews until the operator follows their advice."""
        self.forward("url = " + HOST + hook.PATH)
        own = destination(types=["c.d"], changed=time.time() - 9000)
        self.stripe.destinations = [own, destination(types=["a.b"], host="https://staging.example")]
        self.occurs("before", 0)
        self.assertIn("does not take their type today", self.check_run(sent=[], reviews=1))
        self.assertIn("change the path or the types of any other host's webhook", self.hookonce("review", code=None).stdout)
        self.accept()
        self.stripe.destinations = [own, destination("/staging", ["a.b"], "https://staging.example", changed=time.time() - 300)]
        self.occurs("after", 0, ago=120)
        self.check_run(sent=[], reviews=0)

    def test_second_webhook_is_reported(self):
        self.stripe.destinations = [self.own(), destination("", ["*"], self.route, id="we_plugin")]
        self.assertRegex(self.check_run(sent=[], reviews=1), "(?s)webhook we_plugin straight to the route.*billing: events arrive twice")
        self.assertIn("second webhook", self.hookonce("status", "--check", code=None).stdout)
        self.accept()
        self.check_run("--all", sent=[], reviews=0)
        self.stripe.destinations[1]["id"] = "we_again"
        self.check_run(sent=[], reviews=1)
        self.stripe.destinations[1]["enabled_events"] = ["c.d"]
        self.check_run(sent=[], reviews=0)

    def test_second_webhook_takes_only_what_is_not_forwarded(self):
        self.forward("event_type = a.*")
        self.stripe.destinations = [destination(), destination("", ["c.d"], self.route)]
        self.check_run(sent=[], reviews=0)
        for types in ["c.d", "a.b"], ["*"]:
            self.stripe.destinations[1]["enabled_events"] = types
            self.check_run(sent=[], reviews=1)

    def test_similar_url_holds_back_but_is_not_reported(self):
        shop = self.shop.url + "/"
        pairs = (self.route + "&store=1", self.route + "&store=2"), (self.route, shop), (shop, self.route)
        for n, (self.route, other) in enumerate(pairs):
            self.forward()
            self.stripe.destinations = [self.own(), destination("", ["*"], other)]
            self.stripe.events.clear()
            self.check_run(sent=[], reviews=0)
            self.occurs(str(n), 1)
            self.assertIn("held back", self.run_("--dry-run")[0])

    def test_webhook_of_another_tenant_is_not_reported(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        for name, text in ("anna", hook.SECRET), ("anna.key", KEY):
            with open(os.open(directory + "/" + name, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(text)
        self.had("a.b", DAY, endpoint="shops/anna")
        for route in "/{tenant}/paid", "/?paid&shop={tenant}":
            self.write_conf("[endpoint shops]", "path = /shops/{tenant}", "provider = stripe", "secret = file:%s/{tenant}" % directory,
                            "api = " + self.stripe.url, "api_key = file:%s/{tenant}.key" % directory, "forward = " + self.shop.url + route)
            for tenant, reviews in ("bert", 0), ("anna", 1):
                self.stripe.destinations = [destination("/shops/anna"), destination(route.format(tenant=tenant), host=self.shop.url)]
                self.check_run("shops/anna", sent=[], reviews=reviews)

    def test_url_of_another_endpoints_rule_is_not_reported(self):
        self.stripe.destinations = [self.own(), destination("", ["*"], self.route)]
        for route, reviews in (self.route, 0), (self.shop.url + "/?wc-api=other", 1):
            self.configure_api(self.stripe, billing="forward = " + self.route, sibling="rule = plain\nforward = " + route)
            self.check_run(sent=[], reviews=reviews)

    def test_a_rule_makes_the_second_copy_a_duplicate(self):
        self.forward("rule = plain")
        self.stripe.destinations = [self.own(), destination("", ["*"], self.route)]
        self.check_run(sent=[], reviews=0)


@hook.long
class Reviews(Routed):
    """A review stands for the events that it showed."""

    def setUp(self):
        super().setUp()
        self.db.sql("UPDATE webhook_inbox SET processed_at = received_at")
        self.webhooks(HOST + hook.PATH, changed=time.time() - 30)

    def open_review(self):
        review, = json.loads(self.hookonce("review", "--json", code=None).stdout)
        return {**review, "detail": json.loads(review["detail"])}

    def test_command_leaves_out_a_resolved_event_of_its_period(self):
        self.occurs("dropped", 0, ago=700)
        self.check_run(sent=[], reviews=1)
        self.accept()
        self.occurs("before", 0, ago=900)
        self.occurs("after", 0, ago=500)
        self.check_run(sent=[], reviews=1)
        self.check_run(*self.advised(), sent=["before", "after"], reviews=0)
        self.assertIn("1 missing events were not fetched, because an operator", self.check_run("--from", "1h", sent=["before", "after"], reviews=0))
        self.check_run("--since", "1h", sent=["before", "dropped", "after"], reviews=0)

    def test_resolving_drops_no_other_event_of_its_period(self):
        self.occurs("before", 0, ago=900)
        self.occurs("after", 0, ago=500)
        self.check_run(sent=[], reviews=1)
        self.accept()
        self.occurs("lost", 1, ago=700)
        self.check_run(sent=["lost"], reviews=0)

    def test_later_events_replace_the_review(self):
        """An operator who has read the old one neither drops nor sends the new event."""
        self.occurs("read", 0, ago=900)
        self.check_run(sent=[], reviews=1)
        old, command = self.open_review(), self.advised()
        self.occurs("unread", 0)
        self.check_run(sent=[], reviews=1)
        self.assertEqual(self.open_review()["created_at"], old["created_at"])
        self.assertIn("no open review", self.hookonce("review", "resolve", str(old["id"]), "--note", "had", code=1).stderr)
        self.check_run(*command, sent=["read"], reviews=1, code=0)
        self.check_run(*self.advised(), sent=["read", "unread"], reviews=0)

    def test_shorter_run_changes_no_review(self):
        self.occurs("old", 0, ago=9000)
        self.occurs("new", 0)
        self.check_run(sent=[], reviews=1)
        review = self.open_review()
        self.check_run("--from", "1h", sent=[], reviews=1)
        self.assertEqual({**self.open_review(), "age_seconds": 0}, {**review, "age_seconds": 0})

    def test_event_outlasts_its_webhook(self):
        self.stripe.destinations = [destination(types=["c.d"], event_payload="thin", changed=time.time() - 30)]
        self.occurs("lost", 0)
        self.check_run(sent=[], reviews=1)
        self.stripe.destinations = [destination(types=["c.d"])]
        self.check_run(sent=[], reviews=1)
        self.check_run(*self.advised(), sent=["lost_thin"], reviews=0)

    def test_two_reviews_of_one_second(self):
        self.occurs("dropped", 0)
        self.check_run(sent=[], reviews=1)
        self.accept()
        self.stripe.events.append({**self.stripe.events[0], "id": "evt_late"})
        self.check_run(sent=[], reviews=1)
        self.check_run(*self.advised(), sent=["late"], reviews=0)

    def test_long_list(self):
        for n in range(300):
            self.occurs("%03d" % n, 0)
        self.check_run(sent=[], reviews=1)
        self.assertEqual(len(self.open_review()["detail"]["events"]), 300)
        self.assertRegex(self.hookonce("review", code=None).stdout, r"300 missing events \((evt_\d+ a.b, ){3}\.\.\.\)")
        self.assertEqual(self.run_(*self.advised(), "--dry-run")[0].count(" a.b missing\n"), 300)
        request = hook.variables(method="GET", path="/reviews", headers={"Host": "hooks.example"}, SCRIPT_NAME="/hooks", REMOTE_USER="anna")
        page = hook.cgi(hook.environment(HOOKONCE_CONF=self.conf), request, b"", program=dashboard_case.PROGRAM).body.decode()
        self.assertRegex(page, r"until: .*events: evt_000, .*evt_049 .*")
        self.assertIn("to accept the gap.", page)

    def test_times_of_the_detail_select_the_review(self):
        """The dashboard shows those instead of the command."""
        self.db.sql("ALTER DATABASE %s SET timezone = 'Asia/Kolkata'" % self.db.name)
        self.occurs("held", 0)
        self.check_run(sent=[], reviews=1)
        detail = self.open_review()["detail"]
        self.assertIn("the command of review", self.check_run("--since", detail["from"], "--until", detail["until"], sent=["held"], reviews=0))

    def test_erased_list_stands_for_its_period(self):
        self.occurs("erased", 0)
        self.check_run(sent=[], reviews=1)
        self.hookonce("erase", "evt_erased", "--yes")
        self.assertEqual(self.open_review()["detail"]["events"], "[erased]")
        self.check_run(sent=[], reviews=1)
        self.accept()
        self.check_run(sent=[], reviews=0)

    def test_note_of_a_replaced_review(self):
        detail = {"from": at(time.time() - 700), "until": at(time.time() - 500), "whole_period": True}
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)"
                    " VALUES ('stripe', 'billing', 'reconcile.webhook', 'reconcile_incomplete', '%s')" % json.dumps(detail))
        self.occurs("held", 0)
        self.check_run(sent=[], reviews=1)
        self.check_run(*self.advised(), sent=["held"], reviews=0)
        self.assertEqual([note for note, in self.db.sql("SELECT note FROM webhook_reviews ORDER BY id")],
                         ["superseded by a later run, whose reviews show what is left", "a later run was complete"])

    def test_reviews_of_release_1_10_stand_for_their_periods(self):
        def period(start, end):
            return {"from": at(time.time() - start), "until": at(time.time() - end)}
        detail = {**period(700, 500), "whole_period": True, "needs_operator": True, "resolved_periods": [period(2000, 1000)]}
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)"
                    " VALUES ('stripe', 'billing', 'reconcile.webhook', 'reconcile_incomplete', '%s')" % json.dumps(detail))
        self.webhooks(HOST + hook.PATH)
        for name, ago in ("resolved", 1500), ("lost", 800), ("waiting", 600):
            self.occurs(name, 1, ago=ago)
        self.check_run(sent=["lost"], reviews=1)
        self.assertEqual(self.db.count("webhook_reviews"), 1)
        self.accept()
        self.check_run(sent=["lost"], reviews=0)


@hook.long
class Forgotten(Case):
    """What purge has deleted, and what an operator has skipped."""

    def setUp(self):
        super().setUp()
        self.db.sql(note("effect") + bind("*", "effect(jsonb)"))
        self.stripe = self.api([])
        self.configure_api(self.stripe)

    def arrives(self, name, ago):
        self.stripe.events.append(event(name, "a.b", time.time() - ago))
        return self.cgi(json.dumps(self.stripe.events[-1]).encode())

    def test_short_retention_beside_a_dead_letter(self):
        self.arrives("purged", 2 * DAY)
        self.had("a.b", 8 * DAY)
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = 'infinity' WHERE payload = '{}'")
        simulated_time.age(self.db, 2 * DAY)
        self.hookonce("purge", "--keys", "1d", "--payload", "1d", "--force")
        self.assertEqual(self.db.count("webhook_inbox"), 1)
        self.run_(code=1)
        self.assertIn("purge may have deleted their keys", self.run_("--since", "5d", code=1)[1])
        self.assertEqual(self.effects(), ["evt_purged"])

    def test_quiet_endpoint_is_not_new(self):
        self.arrives("old", 35 * DAY)
        self.hookonce("status", code=None)  # writes the response counts
        simulated_time.age(self.db, 35 * DAY)
        self.hookonce("purge", "--keys", "30d")
        self.assertEqual(self.db.count("webhook_inbox"), 0)
        self.db.sql("INSERT INTO webhook_reconciled VALUES ('billing', now() - interval '35 days', now() - interval '1 day')")
        self.stripe.events.append(event("lost", "a.b", time.time() - 600))
        self.arrives("next", 0)
        self.run_()
        self.assertEqual(self.effects(), ["evt_lost", "evt_next", "evt_old"])

    def test_earlier_runs_show_that_a_quiet_endpoint_is_not_new(self):
        self.configure_api(self.stripe, database=self.db.url + "\nkeep_receipts = 30d")
        self.db.sql("INSERT INTO webhook_reconciled VALUES ('billing', now() - interval '35 days', now() - interval '1 day')")
        self.stripe.events.append(event("lost", "a.b", time.time() - 600))
        self.run_()
        self.assertEqual(self.effects(), ["evt_lost"])

    def test_emptied_inbox_is_new(self):
        self.arrives("applied", 600)
        self.hookonce("status", code=None)
        self.db.empty("webhook_inbox")
        self.assertIn("no receipt yet", self.run_()[1])

    def test_rejection_before_the_first_receipt_is_covered(self):
        self.had("a.b", 10 * DAY)
        self.db.sql("UPDATE webhook_inbox SET processed_at = received_at;"
                    "INSERT INTO webhook_answers SELECT t, 'billing', 'cgi', 400, 'signature', 1, t FROM (SELECT now() - interval '11 days') AS s (t)")
        self.stripe.events.append(event(1, "a.b", time.time() - 5 * DAY))
        self.assertIn("1 events found", self.run_()[0])
        self.assertIn("0 events found", self.run_()[0])

    def test_skipped_request(self):
        self.had("a.b", DAY)
        self.db.sql("ALTER TABLE notes ADD CONSTRAINT refused CHECK (false)")
        self.assertEqual(self.arrives("unwanted", 60).status, 500)
        self.run_(code=1)
        self.hookonce("skip", "evt_unwanted", "--note", "unwanted", "--yes")
        self.run_()
        self.db.sql("ALTER TABLE notes DROP CONSTRAINT refused")
        self.run_()
        self.assertEqual((self.effects(), self.db.count("webhook_reviews", "resolved_at IS NULL")), ([], 0))
        self.run_("--since", "1h")
        self.assertEqual(self.effects(), ["evt_unwanted"])


class Thin(Case):
    def setUp(self):
        super().setUp()
        self.event = json.loads(hook.fixture("v2/v1.billing.meter.error_report_triggered.json"))
        self.url = self.event["related_object"]["url"]
        self.db.sql("CREATE TABLE meters (id text, status text);"
                    "CREATE FUNCTION meter(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN"
                    " IF event #> '{data,object}' IS NULL THEN RAISE EXCEPTION 'x' USING ERRCODE = 'HK002'; END IF;"
                    " INSERT INTO meters SELECT o ->> 'id', o ->> 'status' FROM (SELECT event #> '{data,object}' AS o) AS x;"
                    " END $$;" + bind(self.event["type"], "meter(jsonb)"))

    def meter_api(self):
        api = self.api([])
        api.objects[self.url] = {"id": self.event["related_object"]["id"], "status": "a\u0000b"}
        return api

    def test_objects(self):
        """A handler that asks for a thin event's object (HK002) gets it."""
        self.configure_api(self.meter_api())
        self.deliver(json.dumps(self.event).encode(), "parked")
        self.deliver(json.dumps(self.event).encode(), "duplicate")
        self.assertIn("wanted: run hookonce reconcile", self.db.one("SELECT last_error FROM webhook_inbox"))
        self.assertIn(" fetched\n", self.run_()[0])
        self.assertEqual(self.db.sql("SELECT id, status FROM meters"), [(self.event["related_object"]["id"], "a\ufffdb")])
        self.assertEqual(self.db.sql("SELECT outcome FROM webhook_inbox"), [("processed",)])
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    def test_a_fetched_object_is_found_although_its_event_was_indexed(self):
        api = self.meter_api()
        api.objects[self.url]["customer"] = "cus_fetched"
        self.configure_api(api)
        self.deliver(json.dumps(self.event).encode(), "parked")
        self.db.sql("UPDATE webhook_inbox SET received_at = received_at - interval '10 minutes'")
        self.assertEqual((self.hookonce("find", "cus_fetched").stdout, self.db.count("hookonce_index")), ("no matching events\n", 1))
        self.assertIn(" fetched\n", self.run_()[0])
        self.assertEqual([row["event_id"] for row in json.loads(self.hookonce("find", "cus_fetched", "--json").stdout)], [self.event["id"]])

    @hook.slow
    def test_many_objects(self):
        """All objects that are wanted are fetched, however many."""
        self.configure_api(self.meter_api())
        self.deliver(json.dumps(self.event).encode(), "parked")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, available_at, last_error, is_parked, park_reason)"
                    " SELECT provider, endpoint, 'evt_' || n, event_type, payload, available_at, last_error, is_parked, park_reason"
                    " FROM webhook_inbox, generate_series(1, 1000) AS n")
        self.assertIn(" 1001 done", self.run_()[0])
        self.assertEqual(self.db.count("meters"), 1001)

    @hook.long
    def test_lost_ones(self):
        """Lost thin events are found, page by page, oldest first, and their objects fetched."""
        now, n = int(time.time()), 130
        api = self.meter_api()
        api.thin = [{**self.event, "id": "evt_%d" % i, "created": at(now - 9000 + i)} for i in range(n)]
        api.destinations = [destination(types=[self.event["type"]], event_payload="thin")]
        self.configure_api(api)
        self.had(self.event["type"])
        out, _ = self.run_("--type", self.event["type"])
        self.assertIn("%d events found, %d missing, %d done, 0 failed" % (n, n, 2 * n), out)
        self.assertEqual([line.split()[0] for line in out.splitlines() if line.endswith("parked")], ["evt_%d" % i for i in range(n)])
        self.assertEqual((self.db.count("meters"), self.db.count("webhook_inbox", "outcome = 'processed'")), (n, n + 1))
        self.assertNotIn("/v1/events", api.paths())
        self.assertIn("0 missing", self.run_()[0])

    def test_versions(self):
        """Objects of API v2 are fetched in a version that has them, those of v1 in the handlers' one."""
        api = self.meter_api()
        self.configure_api(api)
        account = {**self.event, "id": "evt_2", "related_object": {"id": "acct_1", "type": "v2.core.account", "url": "/v2/core/accounts/acct_1"}}
        api.objects["/v2/core/accounts/acct_1"] = {"id": "acct_1"}
        for e in (self.event, account):
            self.deliver(json.dumps(e).encode(), "parked")
        self.run_()
        versions = {r.path: r.headers["Stripe-Version"] for r in api.requests}
        self.assertEqual(versions[self.url], "2025-03-31.basil")
        self.assertGreater(versions["/v2/core/accounts/acct_1"], "2025-12-15.clover")

    def test_bad_next_page(self):
        """A loop, or a link that is no path, is an error and covers no period."""
        api = self.meter_api()
        api.destinations = [destination(event_payload="thin")]
        self.configure_api(api)
        for link in ("/v2/core/events?page=1", api.url + "/v2/core/events"):
            api.list_v2 = lambda q, request: {"data": [], "next_page_url": link}
            self.assertIn("list is incomplete", self.run_("--since", "1d", code=1)[1])
        self.assertEqual(self.db.count("webhook_reconciled"), 0)

    def test_not_asked_for(self):
        """The list of thin events is asked for only if the endpoint may get some that have a handler."""
        api = self.meter_api()
        self.configure_api(api)
        for api.destinations, bound, asked in ([destination()], True, False), (None, True, True), (None, False, False):
            self.db.sql("DELETE FROM webhook_handlers WHERE NOT %s" % bound)
            del api.requests[:]
            self.run_("--since", "1d")
            self.assertEqual("/v2/core/events" in api.paths(), asked)

    def test_rights(self):
        """The rights of db/roles.sql are enough; those of an older one are told, with what to do."""
        env, role = self.role()
        self.grant(role)
        api = self.meter_api()
        api.events = [paid(1, time.time() - 60)]
        self.configure_api(api, database=env["DATABASE_URL"])
        self.db.sql("GRANT INSERT ON meters TO %s; REVOKE UPDATE (payload) ON webhook_inbox FROM %s" % (role, role))
        self.deliver(json.dumps(self.event).encode(), "parked")
        api.faults = [500]  # an earlier trouble is not the reason
        out, err = self.run_("--since", "1d", code=4)
        self.assertIn("evt_1 invoice.paid processed\n", out)
        self.assertIn("run db/roles.sql again", err)
        self.grant(role)
        self.assertIn(" fetched\n", self.run_()[0])
        self.assertEqual(self.db.count("meters"), 1)


class Spool(Case):
    def test_not_counted_as_applied(self):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as spool:
            self.configure_api(self.api([paid(1, time.time() - 60)]), mode="auto", database="%s\nspool = %s" % (self.db.url, spool))
            self.had("invoice.paid")
            self.db.sql("ALTER TABLE webhook_inbox ADD CHECK (false) NOT VALID")
            self.assertIn("0 done, 1 failed", self.run_(code=1)[0])


class Versions(Case):
    def test_other_version(self):
        """A listed event in another API version than the deliveries is told, once."""
        now = time.time()
        api = self.api([{**paid(i, now - 60), "api_version": "2020-08-27"} for i in range(3)])
        self.configure_api(api)
        self.had("invoice.paid")
        self.db.sql("""UPDATE webhook_inbox SET payload = '{"api_version": "2025-03-31.basil"}'""")
        for args in (["--dry-run"], []):
            out, err = self.run_(*args)
            self.assertEqual(err.count("uses API version 2020-08-27, but deliveries to this endpoint use 2025-03-31.basil"), 1, err)
        self.assertEqual(self.db.count("ledger_entries"), 3)

    def test_retries_of_recovered_events_open_no_review(self) -> None:
        """Stripe goes on retrying what reconcile has fetched, in the endpoint's version, also after the payload was purged."""
        events = [paid(i, time.time() - 60) for i in range(2)]
        self.configure_api(self.api([{**event, "api_version": "2020-08-27"} for event in events]))
        self.had("invoice.paid")
        self.run_()
        self.db.sql("UPDATE webhook_inbox SET payload = '{}' WHERE event_id = '%s'" % events[0]["id"])
        for retried in events:
            self.assertAnswer(self.cgi(json.dumps({**retried, "api_version": "2025-03-31.basil"}).encode()), 200, "duplicate")
        self.assertEqual(self.db.sql("SELECT DISTINCT kind, review_id IS NULL FROM webhook_variants"), [("revision", "t")])


@hook.slow
class OwnId(Case):
    def test_stripe(self):
        """Each order is stored once: before the id was added, under it, or from the list."""
        events = [event(n, "order.paid", time.time() - 600 + n) for n in range(6)]
        for e, order in zip(events, "abbccd"):
            e["data"]["object"]["id"] = order
        api = self.api(events)
        self.configure_api(api)
        self.had("order.paid")
        self.deliver(json.dumps(events[0]).encode(), "ignored")
        self.configure_api(api, billing="id = for order.* use body:type + body:data.object.id")
        self.deliver(json.dumps(events[1]).encode(), "ignored")
        self.deliver(json.dumps({**events[5], "data": {"object": {"id": "in another API version"}}}).encode(), "ignored")
        self.assertIn("6 events found, 2 missing, 2 done", self.run_("--all")[0])
        self.assertIn(" 0 missing", self.run_("--all")[0])
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE payload <> '{}' ORDER BY 1"),
                         [("evt_0",), ("order.paid:b",), ("order.paid:c",), ("order.paid:in another API version",)])

    def test_another_account_with_the_same_order_numbers(self):
        """Its receipt hides nothing. The listed event itself still counts there, and any key at a former endpoint."""
        events = [{**event(n, "order.paid", time.time() - 600), "order": order} for n, order in enumerate("abcac")]
        rule = "id = body:order"
        self.configure_api(self.api(events[:3]), billing=rule, other=rule)
        self.had("order.paid")
        for stored, endpoint in (events[3], "other"), (events[1], "other"), (events[4], "former"):
            self.deliver(json.dumps(stored).encode(), "ignored")
            self.db.sql("UPDATE webhook_inbox SET endpoint = '%s' WHERE event_id = '%s'" % (endpoint, stored["order"]))
        self.assertIn("3 events found, 1 missing, 1 done", self.run_("--all")[0])
        self.assertEqual(self.db.sql("SELECT payload ->> 'id' FROM webhook_inbox WHERE endpoint = 'billing' AND payload <> '{}'"), [("evt_0",)])

    def test_a_recurring_id_is_refused(self):
        events = [{**event(n, "order.paid", time.time() - 600), "order": "a"} for n in range(2)]
        self.configure_api(self.api(events), billing="id = body:order\nrecurring = *")
        self.had("order.paid")
        self.deliver(json.dumps(events[0]).encode(), "ignored")
        self.assertIn("the endpoint's id is recurring", self.run_("--all", code=3)[1])


class GitHub(Case):
    """A hook's deliveries; .pages as GitHub has them, .trouble: what is answered instead, for each POST
    or "list"."""

    def delivery(self, n, guid, age=60, event="push", installation=None):
        return {"id": n, "guid": guid, "event": event, "status": "timeout", "status_code": 504, "delivered_at": at(time.time() - age),
                "installation_id": installation}

    def start(self, pages):
        self.pages, self.asked, self.times, self.trouble, self.listed = pages, [], [], {}, 0
        self.hub = self.receiver(self.answer)
        self.hub.probe_answer = None
        self.configure_api(self.hub, "github", path="/repos/o/r/hooks/1")
        self.had("ping", 3 * DAY, provider="github")

    def answer(self, request):
        if request.headers["Authorization"] != "Bearer " + KEY:
            return 401
        if request.command == "POST":
            self.times.append(time.monotonic())
            self.asked.append(request.path)
            answer = self.trouble.get(len(self.asked), (202, {}, b"{}"))
            return answer() if callable(answer) else answer
        self.listed += 1
        if self.trouble.get("list"):
            return self.trouble["list"].pop(0)
        n = int(request.path.partition("cursor=")[2] or 0)
        link = '<%s/repositories/9/hooks/1/deliveries?per_page=100&cursor=%d>; rel="next"' % (self.hub.url, n + 1)
        return 200, {"Link": link} if n + 1 < len(self.pages) else {}, json.dumps(self.pages[n]).encode()

    def numbers(self):
        return [int(path.split("/")[-2]) for path in self.asked]

    def test_delivered_to_the_route(self):
        self.start([[{**self.delivery(2, "direct"), "status_code": 200}, self.delivery(1, "lost")]])
        self.configure_api(self.hub, "github", path="/repos/o/r/hooks/1", billing="forward = %s/route" % self.hub.url)
        self.assertIn("direct push held back", self.run_(code=1)[0])
        self.assertEqual(self.numbers(), [1])

    def test_again(self):
        """GitHub is asked to send again what never arrived, each event once, page by page, the oldest
        first, and a second after the one before."""
        self.start([[self.delivery(9, "b"), self.delivery(8, "a")],
                    [self.delivery(7, "b"), self.delivery(6, "c"), self.delivery(5, "old", 9 * DAY)], [self.delivery(4, "older")]])
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('github', 'billing', 'a', 'push', '{}')")
        self.assertIn("b push missing\n", self.run_("--dry-run", "--all")[0])
        out, _ = self.run_("--all")
        self.assertIn("3 events found, 2 missing, 2 done, 0 failed", out)
        self.assertEqual(self.numbers(), [6, 9])
        self.assertGreaterEqual(self.times[1] - self.times[0], 1)

    def test_a_restores_review_waits_for_the_redeliveries(self):
        self.start([[self.delivery(1, "lost")]])
        self.had("push", 3600, provider="github")
        self.hookonce("migrate", "--restored", "--config", self.conf)
        self.assertIn("the restore's review stays open", self.run_("--all", "--since", "3h")[1])
        self.assertEqual((self.numbers(), self.db.count("webhook_reviews", "reason = 'restore_gap' AND resolved_at IS NULL")), ([1], 1))
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('github', 'billing', 'lost', 'push', '{}')")
        self.assertNotIn("stays open", self.run_("--all", "--since", "3h")[1])
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    def test_an_id_of_the_users(self):
        """A stored delivery is known by its header, and its duplicate by the delivery's details."""
        commits = {1: "c1", 2: "c1", 3: "c2"}
        self.start([[self.delivery(n, "g%d" % n) for n in (4, 3, 2, 1)]])
        details = []

        def answer(request):
            n = request.path.rpartition("/")[2]
            if not n.isdigit():
                return self.answer(request)
            details.append(int(n))
            sent = {"headers": {"X-GitHub-Event": "push", "X-GitHub-Delivery": "g" + n}, "payload": {"after": commits.get(int(n))}}
            return (200, {}, json.dumps({"request": sent}).encode()) if int(n) in commits else 404
        self.hub.answer = answer
        self.configure_api(self.hub, "github", path="/repos/o/r/hooks/1", billing="id = header:X-GitHub-Event + body:after")
        body = b'{"after": "c1"}'
        for n, word in (1, "ignored"), (2, "duplicate"):
            headers = {"X-GitHub-Event": "push", "X-GitHub-Delivery": "g%d" % n,
                       "X-Hub-Signature-256": "sha256=" + hmac.new(hook.SECRET.encode(), body, "sha256").hexdigest()}
            self.assertAnswer(hook.cgi(self.env, hook.variables(body, headers=headers), body), 200, word)
        self.assertIn("4 events found, 2 missing, 2 done", self.run_("--all")[0])
        self.assertEqual((self.numbers(), details), ([3, 4], [4, 3, 2]))

    def test_installations(self):
        """Each has its own copy of an event. Up to release 1.11.0, the first copy was stored under the id alone."""
        listed = [(guid, installation) for guid in ("new", "old") for installation in (301, 402)]
        self.start([[self.delivery(4 - n, guid, installation=installation) for n, (guid, installation) in enumerate(listed)]])
        self.db.sql("""INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, request)
                       SELECT 'github', 'billing', id, 'push', '{"installation": {"id": 301}}',
                              jsonb_build_object('headers', jsonb_build_object('x-github-delivery', left(id, 3)))
                         FROM unnest('{new:301,old}'::text[]) AS id""")
        self.assertIn("4 events found, 2 missing, 2 done", self.run_("--all")[0])
        self.assertEqual(self.numbers(), [1, 3])
        self.configure_api(self.hub, "github", path="/repos/o/r/hooks/1", billing="id = for issues use body:issue.id")
        self.assertIn("4 events found, 2 missing", self.run_("--all", "--dry-run")[0])

    def test_an_installation_that_only_the_details_show(self):
        unlisted = self.delivery(1, "a")
        del unlisted["installation_id"]
        self.start([[{**self.delivery(2, "b"), "redelivery": True}, unlisted]])

        def answer(request):
            guid = {"1": "a", "2": "b"}.get(request.path.rpartition("/")[2])
            sent = {"headers": {"X-GitHub-Event": "push", "X-GitHub-Delivery": guid}, "payload": {"installation": {"id": 301}}}
            return (200, {}, json.dumps({"request": sent}).encode()) if guid else self.answer(request)
        self.hub.answer = answer
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                    " SELECT 'github', 'billing', id, 'push', '{}' FROM unnest('{a:301,b:301}'::text[]) AS id")
        self.assertIn("2 events found, 0 missing", self.run_("--all")[0])

    def test_two_hooks(self):
        """Hooks share an event's id. Only a renamed endpoint's receipt counts."""
        self.start([[self.delivery(2, "before_2"), self.delivery(1, "before_1")]])
        with open(self.conf, "a") as f:
            f.write("[endpoint second]\npath = /second\nprovider = github\nsecret = %s\n" % hook.SECRET)
        for endpoint in "second", "renamed":
            self.had("push", 60, endpoint, "github")
        self.run_("--all")
        self.assertEqual(self.numbers(), [1])

    def test_bad_next_page(self):
        self.start([[]])
        other = self.receiver(self.answer)
        other.probe_answer = None
        for host in (self.hub.url, other.url):
            self.trouble = {"list": [(200, {"Link": '<%s/deliveries?cursor=0>; rel="next"' % host}, b"[]")] * 2}
            self.assertIn("list is incomplete", self.run_(code=1)[1])
        self.assertEqual(other.requests, [])

    @hook.slow
    def test_delivery_without_a_time_does_not_end_the_list(self):
        self.start([[{**self.delivery(2, "b"), "delivered_at": None}, self.delivery(1, "a")]])
        self.assertIn("b unknown unreadable", self.run_("--all", code=1)[0])
        self.assertEqual(self.numbers(), [1])

    @hook.slow
    def test_redelivery_that_did_not_arrive(self):
        self.start([[{**self.delivery(2, "a"), "redelivery": True}, self.delivery(1, "a")]])
        self.assertIn("already redelivered", self.run_("--all", code=1)[1])
        self.assertEqual((self.numbers(), self.db.count("webhook_reviews", "resolved_at IS NULL")), ([2], 1))
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES ('github', 'billing', 'a', 'push', '{}')")
        self.run_("--all")
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    def test_other_address(self):
        """An address that answers something else is no hook without deliveries."""
        self.start([{"message": "hello"}])
        self.assertIn("not a list of deliveries: check the api setting", self.run_("--all", code=1)[1])

    def test_renamed_repository(self):
        self.start([[]])
        self.trouble = {"list": [(301, {"Location": self.hub.url + "/repositories/9/hooks/1/deliveries"}, b'{"message": "Moved Permanently"}')]}
        self.assertRegex(self.run_(code=3)[1], "renamed: set api to the new URL\n$")
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 1)

    def test_temporary_redirects(self):
        self.start([[self.delivery(1, "lost")]])
        moved = "/repositories/9/hooks/1/deliveries"
        self.trouble = {"list": [(302, {"Location": self.hub.url + moved + "?via=1"}, b""), (307, {"Location": moved}, b"")],
                        1: (307, {"Location": self.hub.url + moved + "/1/attempts"}, b"")}
        self.assertIn("1 missing, 1 done, 0 failed", self.run_("--all")[0])
        self.assertEqual([(request.command, request.path) for request in self.hub.requests[1:]],
                         [("GET", moved + "?via=1"), ("GET", moved), ("POST", "/repos/o/r/hooks/1/deliveries/1/attempts"), ("POST", moved + "/1/attempts")])

    def test_redirect_takes_the_key_nowhere_else(self):
        self.start([[]])
        other = self.receiver(lambda request: (200, {}, b"[]"))
        other.probe_answer, host = None, other.url.removeprefix("http://")
        for location in other.url + "/x", "//%s/x" % host, "%s@%s/x" % (self.hub.url, host), self.hub.url.replace("http", "https") + "/x", "", "/" + "x" * 600:
            self.trouble, self.listed = {"list": [(307, {"Location": location}, b"")]}, 0
            self.assertIn("was not followed", self.run_(code=1)[1], location)
            self.assertEqual((self.listed, other.requests), (1, []))

    def test_endless_redirects(self):
        self.start([[]])
        self.trouble = {"list": [(302, {"Location": "/again"}, b"")] * 20}
        self.assertIn("redirects too often", self.run_(code=1)[1])
        self.assertEqual(self.listed, 6)

    def test_those_with_a_handler(self):
        """After a large outage few of the deliveries matter: those that have a handler, unless --all is given."""
        self.start([[self.delivery(i, "g%d" % i, event="check_run" if i % 10 else "push") for i in range(30, 0, -1)]])
        self.db.sql(note("pushed") + bind("push", "pushed(jsonb)", "github"))
        out, err = self.run_("--dry-run")
        self.assertIn("30 events found, 3 missing", out)
        self.assertIn("27 missing events have no handler and were not fetched: add --all", err)
        self.assertIn("30 events found, 30 missing", self.run_("--dry-run", "--all")[0])
        self.assertIn("30 events found, 27 missing", self.run_("--dry-run", "--type", "check_*")[0])

    @hook.slow
    def test_limits(self):
        """A limit is waited for, as long as GitHub wants, whether it says so by Retry-After or by a quota
        that is spent; and is no wrong key."""
        self.start([[self.delivery(2, "b"), self.delivery(1, "a")]])
        self.trouble = {"list": [(403, {"Retry-After": "1"}, b"{}")],
                        1: lambda: (403, {"x-ratelimit-remaining": "0", "x-ratelimit-reset": str(int(time.time()) + 3)}, b"{}")}
        out, err = self.run_("--all")
        self.assertIn("2 events found, 2 missing, 2 done, 0 failed", out)
        self.assertNotIn("rejected the API key", out + err)
        self.assertEqual(self.numbers(), [1, 1, 2])
        self.assertGreater(self.times[1] - self.times[0], 2)
        self.assertRegex(err, r"rate limited by the provider: waiting until \d{4}-\d\d-\d\dT[\d:]{8}Z")

    def test_too_long(self):
        """A limit of hours ends the run at once, with the time and how to go on."""
        self.start([[self.delivery(i, "g%d" % i) for i in range(9, 0, -1)]])
        self.trouble = {3: (429, {"Retry-After": "9000"}, b"{}")}
        before = time.time()
        out, err = self.run_("--all", code=1)
        self.assertIn("9 missing, 2 done, 1 failed", out)
        said = re.search(r"rate limited by the provider until (\S+); run it again to continue", err).group(1)
        self.assertGreaterEqual(said, at(before + 9000))
        self.assertEqual(len(self.asked), 3)

    def test_first_refusal(self):
        """A key that may not ask for it ends the run; one delivery that is gone does not."""
        self.start([[self.delivery(i, "g%d" % i) for i in range(4, 0, -1)]])
        self.trouble = {1: (422, {}, b'{"message": "is gone"}'), 2: (403, {}, b'{"message": "Must have admin rights"}')}
        out, err = self.run_("--all", code=1)
        self.assertIn("g1 push the provider returned HTTP 422: is gone\n", out)
        self.assertIn("rejected the API key (HTTP 403): check api_key: Must have admin rights; run it again", err)
        self.assertEqual(self.numbers(), [1, 2])

    def test_stopped_while_it_waits(self):
        """A terminal shows that it waits; a stop ends the wait at once. GitHub may tell a limit in words."""
        self.start([[]])
        self.trouble = {"list": [(403, {}, b'{"message": "You have exceeded a secondary rate limit"}')]}
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        p = subprocess.Popen(self.command(), env=hook.environment(), stdout=subprocess.DEVNULL, stderr=slave)
        os.close(slave)
        shown = b""
        while b"waiting for " not in shown:
            shown += os.read(master, 4096)
        began = time.monotonic()
        p.terminate()
        self.assertEqual(p.wait(30), 1)
        self.assertLess(time.monotonic() - began, 30)  # of the 60 that GitHub wants
        self.assertEqual(self.listed, 1)
