"""Guarantee 4 for db/examples/app_store_subscriptions.sql, which is installed as its header says."""
import itertools
import json
import os
import random
import re
import shlex
import subprocess

import app_stores
import chains
import hook
import presets
from app_stores import notification, play_notification, renewal, subject, transaction
from chains import DAY, NOW

EXAMPLE = os.path.join(hook.ROOT, "db/examples/app_store_subscriptions.sql")
ORDERS = int(os.environ.get("STORE_ORDERS", 120))  # of a history with more permutations, a sample of this size is played
SEED = int(os.environ.get("STORE_SEED", 1))
MARK = "@@"  # in ids: stands for the number of the permutation
STATE = ("SELECT status, has_access, round((extract(epoch FROM access_until) - %d) / %d), auto_renew, product_id FROM store_subscriptions"
         % (NOW, DAY))


def ms(day):
    return None if day is None else int((NOW + day * DAY) * 1000)


def apple(kind, day, start, end, revoked=None, retry=False, grace=None, renews=True, product="monthly", **changes):
    """A decoded notification about the period from start to end. Times are in days from now."""
    period = transaction(transactionId="%s.%d" % (MARK, start), originalTransactionId=MARK, purchaseDate=ms(start), expiresDate=ms(end),
                         revocationDate=ms(revoked), signedDate=ms(day), productId=product, **changes)
    info = renewal(originalTransactionId=MARK, signedDate=ms(day), autoRenewStatus=int(renews), isInBillingRetryPeriod=retry,
                   gracePeriodExpiresDate=ms(grace), **changes)
    return notification("%s.%s.%s" % (MARK, kind, day), kind, signedDate=ms(day),
                        data=subject(signedTransactionInfo=period, signedRenewalInfo=info, **changes))


def play(*numbers):
    return [{"message": {"messageId": "%s.%d" % (MARK, n), "data": play_notification(number, MARK, NOW + n)}} for n, number in enumerate(numbers)]


BOUGHT, RENEWED = apple("SUBSCRIBED", -65, -65, -35), apple("DID_RENEW", -35, -35, -5)
CURRENT = apple("DID_RENEW", -5, -5, 25)
FAILED = apple("DID_FAIL_TO_RENEW", -5, -35, -5, retry=True, grace=11)
REFUNDED = apple("REFUND", -3, -5, 25, revoked=-3, renews=False)
LAPSED = [BOUGHT, RENEWED, apple("DID_FAIL_TO_RENEW", -5, -35, -5, retry=True, grace=-2),
          apple("GRACE_PERIOD_EXPIRED", -2, -35, -5, retry=True, grace=-2)]
EXPIRED = apple("EXPIRED", -1.5, -35, -5, renews=False)
# By name: the notifications, and the state after all of them.
APPLE = {
    "renewal": ([BOUGHT, RENEWED, CURRENT], "active t 25 t monthly"),
    "renewal turned off": ([RENEWED, CURRENT, apple("DID_CHANGE_RENEWAL_STATUS", -4, -5, 25, renews=False)], "active t 25 f monthly"),
    "extension": ([RENEWED, CURRENT, apple("RENEWAL_EXTENDED", -4, -5, 32)], "active t 32 t monthly"),
    "no word of the expiry": ([BOUGHT, RENEWED], "expired f -5 t monthly"),
    "grace period": ([BOUGHT, RENEWED, FAILED], "grace_period t 11 t monthly"),
    "recovery": ([BOUGHT, RENEWED, FAILED, apple("DID_RENEW", -2, -5, 25)], "active t 25 t monthly"),
    "cancelled in the grace period": ([RENEWED, FAILED, apple("EXPIRED", -1, -35, -5, grace=11, renews=False)], "expired f -5 f monthly"),
    "grace period over": (LAPSED, "billing_retry f -2 t monthly"),
    "expiry": ([*LAPSED, EXPIRED], "expired f -5 f monthly"),
    "resubscription": ([*LAPSED, EXPIRED, apple("SUBSCRIBED", -1, -1, 29)], "active t 29 t monthly"),
    "refund": ([BOUGHT, RENEWED, CURRENT, REFUNDED], "revoked f -3 f monthly"),
    "refund of an earlier period": ([BOUGHT, RENEWED, CURRENT, apple("REFUND", -3, -35, -5, revoked=-3)], "active t 25 t monthly"),
    "earlier refund in the grace period": ([BOUGHT, RENEWED, FAILED, apple("REFUND", -3, -65, -35, revoked=-3, retry=True, grace=11)],
                                           "grace_period t 11 t monthly"),
    "refund reversed": ([RENEWED, CURRENT, REFUNDED, apple("REFUND_REVERSED", -2, -5, 25, renews=False)], "active t 25 f monthly"),
    "resubscription after a refund": ([RENEWED, CURRENT, REFUNDED, apple("SUBSCRIBED", -1, -1, 29)], "active t 29 t monthly"),
    "family sharing revoked": ([RENEWED, CURRENT, apple("REVOKE", -1, -5, 25, revoked=-1)], "revoked f -1 t monthly"),
    "upgrade to a shorter period": ([apple("SUBSCRIBED", -65, -65, 300), apple("DID_CHANGE_RENEWAL_PREF", -40, -40, -10, product="pro")],
                                    "expired f -10 t pro"),
}
PLAY = {
    "renewal": (play(4, 2, 2), "active t  t "),
    "grace period": (play(4, 2, 6), "grace_period t  t "),
    "on hold": (play(4, 2, 6, 5), "billing_retry f  t "),
    "recovery": (play(4, 6, 5, 1, 9), "active t  t "),
    "cancelled": (play(4, 2, 3), "active t  f "),
    "cancelled on hold": (play(4, 6, 5, 3), "billing_retry f  f "),
    "restarted": (play(4, 3, 7), "active t  t "),
    "paused": (play(4, 11, 10), "paused f  t "),
    "expiry": (play(4, 2, 6, 5, 3, 13), "expired f  f "),
    "revoked": (play(4, 2, 12, 13), "revoked f  f "),
    "only a cancellation": (play(3), "unknown f  f "),
}


def orders_of(events, most):
    """Permutations, each with one event delivered twice."""
    generator, orders = random.Random(SEED), list(itertools.permutations(events))
    for order in orders if len(orders) <= most else generator.sample(orders, most):
        at = generator.randrange(len(order) + 1)
        yield [*order[:at], generator.choice(order), *order[at:]]


class AppStoreExample(app_stores.Case):
    def setUp(self):
        super().setUp()
        env, role = self.role()
        self.grant(role)
        self.db.sql("ALTER DATABASE %s SET synchronous_commit = off" % self.db.name)  # thousands of deliveries, and no crash
        with open(EXAMPLE) as f:
            self.commands = [line.replace("TO hookonce", "TO " + role).replace("sudo -u postgres psql -d billing", "psql -Xq -d " + shlex.quote(self.db.url))
                             for line in re.findall("^--   (.* psql .*)", f.read(), re.M)]
        self.install()
        sections = self.apple(app_stores.APPLE_CLAIMS + "claim = environment Sandbox\n") + presets.section("google-play")
        self.file("hookonce.conf", "database = %s\n%s" % (env["DATABASE_URL"], sections))
        self.server, self.token = self.responder(), app_stores.google_token("google-play")

    def install(self):
        for command in self.commands:
            subprocess.run(command, shell=True, cwd=os.path.dirname(EXAMPLE), check=True, capture_output=True)

    def notify(self, event, mark="1"):
        event = json.loads(json.dumps(event).replace(MARK, mark))
        if "message" in event:
            return self.post(self.server, "google-play", app_stores.pubsub_body(event["message"]["messageId"], event["message"]["data"]), self.token)
        event["data"] = {name: chains.token(value) if isinstance(value, dict) else value for name, value in event["data"].items()}
        return self.post(self.server, "apple", app_stores.apple_body(event))

    def states(self, where="true"):
        return [" ".join(row) for row in self.db.sql("%s WHERE %s ORDER BY environment" % (STATE, where))]

    def play_orders(self, histories, most):
        for n, (name, (events, state)) in enumerate(histories.items()):
            orders = list(orders_of(events, most))
            for m, order in enumerate(orders):
                words = sorted(self.notify(event, "%d-%d" % (n, m)).word for event in order)
                self.assertEqual(words, ["duplicate"] + ["processed"] * len(events), name)
            self.assertEqual(self.states("subscription_id LIKE '%d-%%'" % n), [state] * len(orders), name)

    def test_a_late_snapshot_does_not_undo_a_refund(self):
        self.play_orders({"refund": ([CURRENT, REFUNDED], "revoked f -3 f monthly")}, 2)

    @hook.slow
    def test_apple_in_any_order(self):
        self.play_orders(APPLE, ORDERS // 2)

    @hook.slow
    def test_the_owner_outlasts_a_purchase_without_a_token(self):
        for n, (tokens, owner) in enumerate([(("a", None, None), "a"), (("a", "b", None), "b"), ((None, None, "b"), "b"), ((None,) * 3, "")]):
            events = [apple("SUBSCRIBED", start, start, start + 30) for start in (-200, -100, -1)]
            for event, token in zip(events, tokens):
                event["data"]["signedTransactionInfo"]["appAccountToken"] = token
            for m, order in enumerate(itertools.permutations(events)):
                for event in order:
                    self.assertAnswer(self.notify(event, "%d-%d" % (n, m)), 200, "processed")
            self.assertEqual(self.states("subscription_id LIKE '%d-%%' AND coalesce(account_token, '') = '%s'" % (n, owner)),
                             ["active t 29 t monthly"] * 6)
        self.assertEqual(self.db.count("store_subscriptions"), 24)
        self.db.sql("INSERT INTO apple_periods SELECT 'Production', n, n / 5, 'app', 'p', n / 5, now(), now(), NULL, now(), n"
                    "  FROM generate_series(1, 5000) AS n; ANALYZE apple_periods")
        plan = str(self.db.sql("EXPLAIN SELECT bool_or(has_access) FROM store_subscriptions WHERE account_token = 'a'"))
        self.assertIn("apple_periods_account", plan)
        self.assertNotIn("Seq Scan on apple_periods", plan)

    @hook.slow
    def test_google_play_in_any_order(self):
        self.play_orders(PLAY, ORDERS)

    @hook.slow
    def test_reinstalling_and_replaying_change_nothing(self):
        for event in APPLE["refund"][0] + PLAY["on hold"][0]:
            self.assertAnswer(self.notify(event), 200, "processed")
        self.install()
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL")
        self.drain_queue()
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'processed'"), 8)
        self.assertEqual(self.states(), [APPLE["refund"][1], PLAY["on hold"][1]])

    @hook.slow
    def test_other_notifications(self):
        """The sandbox is kept apart. A token that was not verified gives no access, even if an operator retries it."""
        self.assertAnswer(self.notify(REFUNDED), 200, "processed")
        self.assertAnswer(self.notify(apple("DID_RENEW", -1, -5, 25, environment="Sandbox")), 200, "processed")
        self.assertAnswer(self.notify(notification("test", "TEST", data=subject())), 200, "processed")
        self.assertAnswer(self.notify(notification("coins", "ONE_TIME_CHARGE", data=subject(signedTransactionInfo=transaction(type="Consumable")))),
                          200, "processed")
        self.assertAnswer(self.notify(notification("forged", data=subject(signedTransactionInfo=chains.token(transaction(), key="another")))),
                          200, "parked")
        self.assertIn("parked: a token inside the event is not valid", self.hookonce("preview", "forged", code=None).stdout)
        self.assertEqual(self.states(), ["revoked f -3 f monthly", "active t 25 t monthly"])

    @hook.slow
    def test_samples_reach_the_handlers_without_a_key(self):
        for provider, table in ("apple", "apple_periods"), ("google-play", "play_changes"):
            kinds = [kind for kind in presets.run("trigger", provider)[1].split() if re.search("SUB|RENEW|EXP|^RE[FV]", kind)]
            self.assertGreater(len(kinds), 6)
            for kind in kinds:
                run = self.hookonce("handlers", "test", "--endpoint", provider, kind, "-", code=None, input=presets.run("trigger", "--print", provider, kind)[1])
                self.assertEqual((run.returncode, table in run.stdout), (0, True), run)
            refusal = self.hookonce("trigger", provider, kinds[0], "--url", self.app.url, code=None)
            self.assertIn("hookonce trigger --print %s TYPE | hookonce handlers test --endpoint %s TYPE -" % (provider, provider), refusal.stderr)
