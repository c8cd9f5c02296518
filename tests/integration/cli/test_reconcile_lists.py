"""hookonce reconcile for the providers of src/reconcile/list_table.c."""
import email.utils
import json
import pathlib
import time
import unittest.mock

import event_apis
import hook
from event_apis import DAY, SECRET
from receiver import Receiver
from scheme_case import PAYPAL_CERT_NAME, Shape, openssl
from sql_handlers import bind, note


class Case(Shape):
    def setUp(self):
        super().setUp()
        self.api = self.API()
        self.addCleanup(self.api.close)
        self.db.sql(note("effect", "INSERT INTO notes VALUES ('', event ->> '%s');" % self.api.id) + bind("*", "effect(jsonb)", self.api.name)
                    + "ALTER TABLE notes ADD n serial")
        self.endpoint()
        self.received(self.api.add("first", 2 * DAY), 2 * DAY)

    def endpoint(self, more="", key=None):
        self.write_conf("[endpoint shop]\npath = /hook\nprovider = %s\nsecret = %s\napi = %s/\napi_key = %s\n%s\n%s\n"
                        % (self.api.name, SECRET, self.api.url, key or self.api.key, self.api.settings, more))

    def received(self, event, age):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                    " SELECT '%s', 'shop', '%s', 'order.paid', '%s', t, t, 'processed' FROM to_timestamp(%d) AS t"
                    % (self.api.name, event[self.api.id], json.dumps(event), time.time() - age + 1))

    def reconcile(self, *args, code=0):
        run = self.hookonce("reconcile", "shop", *args, code=None)
        output = run.stdout + run.stderr
        self.assertEqual(run.returncode, code, output)
        self.assertNotRegex(output, "_4711|" + SECRET)
        return output

    def deliver(self, event):
        body, headers = self.api.delivery(event)
        response = hook.cgi(self.env, hook.variables(body, path="/hook", headers=headers), body)
        self.assertEqual(response.status, 200, response.log)

    def lose(self, count):
        """Adds events that never arrived, several in a second, two to a page."""
        self.api.page_size = 2
        return [self.api.add("e%d" % i, 600 - i / 4)[self.api.id] for i in range(count)]

    def assertApplied(self, ids, covered):
        self.assertEqual([e for e, in self.db.sql("SELECT event_id FROM notes ORDER BY n")], ids)
        self.assertEqual(self.db.count("webhook_reconciled"), covered)

    def respond_at(self, name, *responses):
        """Replaces the page that holds an event, once for each response."""
        left = list(responses)
        self.api.tamper = lambda page, request: left.pop(0) if left and '"%s"' % name in json.dumps(page.get(self.api.items)) else None


class EveryProvider:
    @hook.slow
    def test_a_quiet_site_raises_no_finding(self):
        """In the end, the provider no longer lists any event that the endpoint has received."""
        self.reconcile()
        self.api.events = []
        for _ in range(3):
            self.db.sql("UPDATE webhook_inbox SET received_at = received_at - {0}, processed_at = processed_at - {0}, payload = '{{}}';"
                        "UPDATE webhook_reconciled SET covered_from = covered_from - {0}, covered_until = covered_until - {0}"
                        .format("interval '20 days'"))
            self.reconcile()
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    def test_once_in_either_order(self):
        lost = self.lose(5)
        self.deliver(self.api.add("live", 30))
        self.assertIn("5 missing, 0 done", self.reconcile("--dry-run", code=1))
        self.assertApplied(["live"], False)
        self.assertIn("5 missing, 5 done", self.reconcile())
        self.deliver(self.api.events[1][1])
        self.assertIn(" 0 missing", self.reconcile())
        self.assertApplied(["live"] + lost, True)
        self.assertEqual(self.db.counts("webhook_inbox", "webhook_reviews"), [7, 0])
        self.assertEqual(self.db.count("webhook_variants", "kind = 'conflict'"), 0)

    @hook.slow
    def test_an_id_of_the_users(self):
        self.deliver(self.api.add("before", 900))
        self.api.settings += "\nid = body:reference\nid = body:%s" % self.api.id
        self.endpoint()
        live, twin, lost, lost_twin = (self.api.add(name, 600 - n) for n, name in enumerate(("live", "twin", "lost", "lost_twin")))
        for event, order in (live, "o1"), (twin, "o1"), (lost, "o2"), (lost_twin, "o2"):
            event["reference"] = order
        self.deliver(live)
        self.assertIn("2 missing, 2 done", self.reconcile())
        self.db.sql("UPDATE webhook_inbox SET payload = '{}'")
        self.assertIn(" 0 missing", self.reconcile())
        self.assertApplied(["before", "live", "lost"], True)

    @hook.slow
    def test_an_id_that_the_list_cannot_give(self):
        self.lose(1)
        self.endpoint("id = header:X-Order + content")
        self.assertIn("use only body:PATH", self.reconcile(code=3))
        self.assertApplied([], False)

    @hook.slow
    def test_full_pages(self):
        lost = self.lose(210)
        self.api.page_size = 1000
        self.reconcile()
        self.assertApplied(lost, True)

    @hook.slow
    def test_period_and_type(self):
        for name, age, event_type in (("older", 4 * DAY, "order.paid"), ("sent", DAY, "order.sent"), ("new", 60, "order.sent")):
            self.api.add(name, age, event_type)
        self.reconcile("--since", "5d", "--until", "1h", "--type", "order:sent" if self.api.name == "gocardless" else "order.sent")
        self.assertApplied(["sent"], False)
        self.assertIn("before the endpoint's first receipt", self.reconcile("--until", "1h"))
        self.assertIn("only the last %d days" % self.api.days, self.reconcile("--since", "600d", code=1))
        self.assertApplied(["sent", "older", "new"], True)

    @hook.slow
    def test_empty_page_is_not_the_end(self):
        self.lose(6)

        def empty(page, request):
            page[self.api.items] = [e for e in page[self.api.items] if e[self.api.id] not in ("e2", "e3")]
        self.api.tamper = empty
        self.reconcile()
        self.assertApplied(["e0", "e1", "e4", "e5"], True)

    @hook.slow
    def test_cursor_loop(self):
        self.lose(5)
        page = self.api.page
        self.api.page = lambda after, *more: page(None, *more)
        self.assertIn("repeats an earlier one", self.reconcile(code=1))
        self.assertApplied([], False)

    @hook.slow
    def test_key_stays_with_the_api(self):
        other = Receiver()
        self.addCleanup(other.close)
        lost = self.lose(3)
        self.respond_at("e0", (307, {"Location": other.url}, {}), (400, {}, self.api.error("bad " + self.api.token)))
        self.assertIn("HTTP 307", self.reconcile(code=1))
        self.assertIn("HTTP 400", self.reconcile(code=1))
        self.api.link_host = other.url
        self.reconcile()
        self.assertApplied(lost, True)
        self.assertEqual(other.requests, [])
        self.endpoint(key="wrong:wrong")
        self.assertRegex(self.reconcile(code=1), r"check api_key and api \(sandbox or live\): (invalid_token: )?Invalid token")  # OAuth has a code

    @hook.slow
    def test_malformed_page(self):
        self.lose(3)
        for body in (b"", b"<html>", b"[]", b'{"events": [', {self.api.items: 1}, self.api.error("no")):
            self.respond_at("e0", (200, {}, body))
            self.assertIn("not the expected list", self.reconcile(code=1))
        self.assertApplied([], False)

    @hook.slow
    def test_bad_events_block_no_other(self):
        self.api.add("undated", 90)[self.api.created] = "soon"
        del self.api.add("nameless", 80)[self.api.id]
        self.api.add("failing", 70)
        self.api.add("odd", 60).update(n=10 ** 30, text='\0"}]', deep=json.loads("[" * 99 + "]" * 99))
        self.db.sql("ALTER TABLE notes ADD CHECK (event_id <> 'failing')")
        queued = self.api.name == "gocardless"  # mode auto leaves the failing event to the worker
        self.assertIn("2 done, 2 failed" if queued else "1 done, 3 failed", self.reconcile(code=1))
        self.assertApplied(["odd"], False)
        self.assertEqual(self.db.one("SELECT payload ->> 'n' FROM webhook_inbox WHERE event_id = 'odd'"), str(10 ** 30))

    @hook.slow
    def test_list_of_another_account(self):
        self.api.webhooks, self.api.events = None, []
        self.lose(1)
        for options in ("--since", "3d"), ("--from", "3d", "--type", "*"):
            said = self.reconcile(*options, code=3)
            self.assertIn("lists none of the endpoint's latest events", said)
            self.assertNotIn("--type", said)
        self.assertApplied([], False)
        self.reconcile("--since", "3d", "--type", "*", code=int(self.api.name == "square"))  # whose list may have been enabled late
        self.assertApplied(["e0"], False)


class WithSubscriptions(EveryProvider):
    @hook.long
    def test_webhook_pointed_at_the_route_and_back(self):
        self.api.add("lost", 2000)
        self.received(self.api.add("before", 1000), 1000)
        self.api.add("direct", 600)
        self.endpoint("forward = %s/route" % self.api.url)
        with unittest.mock.patch.object(event_apis, "URL", self.api.url + "/route"):
            self.assertIn("the route may have had them directly", self.reconcile(code=1))
        self.received(self.api.add("after", 60), 60)
        self.reconcile(code=1)
        self.assertEqual(self.db.sql("SELECT source_event_id FROM outbox"), [("lost",)])

    def test_webhook_of_another_account(self):
        self.lose(1)
        self.api.webhooks = [("sandbox", ["order.paid"])]
        self.assertIn("no webhook of api_key's account", self.reconcile("--since", "3d", code=3))
        self.assertApplied([], False)

    @hook.slow
    def test_unsubscribed_type(self):
        self.lose(1)
        self.api.add("theirs", 60, "refund.made")
        webhooks, self.api.webhooks = self.api.webhooks, None
        self.assertIn("may belong to another endpoint", self.reconcile(code=1))
        self.assertApplied(["e0"], False)
        self.api.webhooks = webhooks
        self.reconcile("--since", "3d", "--all")
        self.assertApplied(["e0"], True)

    @hook.slow
    def test_type_that_may_have_moved_here(self):
        self.api.add("moved", DAY, "order.sent")
        self.api.changed = time.strftime("%F %T +0000 UTC", time.gmtime())
        self.assertRegex(self.reconcile(code=1), r"add --from \S+Z --type order.sent")
        self.assertApplied([], False)
        self.assertIn("reconcile_incomplete", self.hookonce("status", "--check", code=None).stdout)
        self.reconcile("--since", "3d")
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)
        self.assertApplied(["moved"], True)


class Paddle(WithSubscriptions, Case):
    API = event_apis.Paddle

    def test_recovered_event_has_a_notification_id(self):
        self.lose(1)
        self.reconcile()
        self.assertEqual(self.db.count("webhook_inbox", "payload ->> 'notification_id' = event_id"), 1)

    def test_purged_keys(self):
        self.received(self.api.add("purged", 60 * DAY), 60 * DAY)
        self.received(self.api.add("kept", 45 * DAY), 45 * DAY)
        self.api.add("lost", 40 * DAY)
        self.hookonce("purge", "--keys", "50d")
        self.assertIn("purge may have deleted their keys", self.reconcile("--since", "80d", code=1))
        self.assertApplied(["lost"], True)

    def test_stops_paging_before_the_period(self):
        self.api.page_size = 1
        self.api.add("old", 5 * DAY)
        self.api.add("older", 6 * DAY)
        self.respond_at("older", (400, {}, {}))
        self.reconcile()

    @hook.slow
    def test_endless_empty_pages(self):
        self.api.list_events = lambda query, request: self.api.paginated([], "/events", {"after": len(self.api.requests)}, True)
        self.assertIn("list is incomplete", self.reconcile(code=1))

    @hook.slow
    def test_retry_after(self):
        self.respond_at(*self.lose(1), (429, {"Retry-After": "1"}, {}))
        self.assertIn("rate limited", self.reconcile())
        self.assertApplied(["e0"], True)

    def test_config_warns_of_a_sandbox_key(self):
        self.write_conf("[endpoint shop]\npath = /hook\nprovider = paddle\nsecret = s\napi_key = pdl_sdbx_apikey_4711\n")
        run = self.hookonce("config")
        self.assertIn("set api = https://sandbox-api.paddle.com", run.stderr)
        self.assertNotIn("_4711", run.stdout + run.stderr)


class PayPal(WithSubscriptions, Case):
    API = event_apis.PayPal

    def deliver(self, event):
        key, certificate = pathlib.Path(self.dir, "key"), pathlib.Path(self.dir, "certificate")
        key.write_bytes(hook.rsa_key("its own"))
        certificate.write_bytes(openssl("req", "-x509", "-key", key, "-subj", "/CN=" + PAYPAL_CERT_NAME))
        certificate.chmod(0o600)
        self.api.signing_key = key
        self.endpoint("certificate = file:%s" % certificate)
        super().deliver(event)

    def test_webhook_of_the_account(self):
        """It does not show that the app's list has its events, so the list must have one that has arrived."""
        self.api.account_webhooks = [self.api.webhooks.pop()]
        first = self.api.events.pop()
        lost = self.lose(1)
        self.api.add("theirs", 60, "refund.made")
        self.assertIn("lists none of the endpoint's latest events", self.reconcile(code=3))
        self.api.events.append(first)
        self.reconcile()
        self.assertApplied(lost, True)

    def test_expired_token(self):
        lost = self.lose(5)
        self.api.tamper = lambda page, request: setattr(self.api, "token", self.api.token + "x")
        self.reconcile()
        self.assertApplied(lost, True)
        self.api.tamper = lambda page, request: (401, {}, {})
        self.assertIn("rejected the API key", self.reconcile(code=1))

    @hook.slow
    def test_unsigned_forwards_are_announced(self):
        self.lose(1)
        self.endpoint("forward = http://127.0.0.1:1/paypal")
        self.assertIn("forwarded unsigned", self.reconcile())

    @hook.slow
    def test_key_without_client_id(self):
        self.endpoint(key="key_4711")
        self.assertIn("CLIENT_ID:SECRET", self.reconcile(code=3))
        self.assertIn("CLIENT_ID:SECRET", self.hookonce("doctor", code=None).stdout)
        self.assertEqual(self.api.requests, [])


class Square(WithSubscriptions, Case):
    API = event_apis.Square

    def test_events_api_not_enabled(self):
        self.api.events = []
        self.assertIn("PUT /v2/events/enable", self.reconcile(code=3))
        self.lose(1)
        self.assertIn("may be incomplete", self.reconcile(code=1))
        self.assertApplied(["e0"], False)

    def test_expired_cursor(self):
        lost, expired = self.lose(5), (400, {}, self.api.error("Expired", "INVALID_CURSOR"))
        self.respond_at("e0", *[expired] * 4)
        self.assertIn("HTTP 400: Expired", self.reconcile(code=1))
        self.assertIn("5 missing, 5 done", self.reconcile())
        self.assertApplied(lost, True)

    def test_other_api_version(self):
        self.lose(2)
        self.api.version = "2026-09-16"
        self.assertEqual(self.reconcile().count("uses API version 2026-09-16"), 1)


class GoCardless(EveryProvider, Case):
    API = event_apis.GoCardless

    def test_rate_limit_reset(self):
        reset = time.time() + 3 * DAY
        self.respond_at(*self.lose(1), (429, {"RateLimit-Remaining": "0", "RateLimit-Reset": email.utils.formatdate(reset, usegmt=True)}, {}))
        until = self.reconcile(code=1).partition("rate limited by the provider until ")[2][:20]
        self.assertAlmostEqual(event_apis.seconds(until), reset, delta=hook.PATIENCE)

    def test_advised_by_causes(self):
        self.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT broken CHECK (false) NOT VALID")
        body, headers = self.api.delivery(self.api.add("failed", 60))
        hook.cgi(self.env, hook.variables(body, path="/hook", headers=headers), body)
        self.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT broken")
        self.assertIn("hookonce reconcile", self.hookonce("causes", code=None).stdout)
        self.reconcile()
        self.assertApplied(["failed"], True)
        self.assertNotIn("hookonce reconcile", self.hookonce("causes", code=None).stdout)

    def test_partner_app(self):
        self.lose(1)
        self.received({"id": "merchant", "links": {"organisation": "OR1"}}, DAY)
        self.assertIn("partner app", self.reconcile(code=1))
        self.assertApplied([], False)

    def test_custom_keys(self):
        self.lose(1)
        self.endpoint("id = digest")
        self.assertIn("not the provider's event ids", self.reconcile(code=3))
        self.endpoint("type = body:resource_type")
        self.assertIn("e0 order processed", self.reconcile("--type", "order"))

    @hook.long
    def test_a_route_waits_for_the_next_delivery(self):
        self.endpoint("forward = %s/route" % self.api.url)
        self.lose(1)
        self.assertIn("held back", self.reconcile(code=1))
        self.deliver(self.api.add("live", 30))
        self.assertIn("1 missing, 1 done", self.reconcile())
