"""Guarantees 1, 2 and 6 for the shipped applications behind PgBouncer: no order is lost or doubled.

A proxy in front of the application and a trigger on its table stop a request before or after COMMIT, so every
fault strikes at a known point. Other events are in flight meanwhile. Each of FORWARD_ROUNDS rounds has every
fault once; FORWARD_SEED decides how they are ordered and combined.
"""
import os
import random
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import example_apps
import hook
import restarts
from forward_case import STRIPE, Forward
from pooler import Pooler

ROUNDS = int(os.environ.get("FORWARD_ROUNDS", 1))
SEED = os.environ.get("FORWARD_SEED", "0")
BYSTANDERS = 4
TRAPS = """
CREATE TABLE traps (session_id text, action text);
CREATE FUNCTION trap() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    WHILE (NEW.session_id, 'stall') IN (TABLE traps) LOOP
        PERFORM set_config('application_name', 'stalled', true), pg_sleep(0.02);
    END LOOP;
    ASSERT (NEW.session_id, 'fail') NOT IN (TABLE traps);
    RETURN NULL;
END $$;
CREATE TRIGGER trap AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION trap()"""


@hook.slow
class Restarts(Forward):
    def test_each_survives_a_restart_of_its_database(self):
        self.db.sql(example_apps.TABLE)
        for command in example_apps.php, example_apps.django, example_apps.node:
            with self.subTest(command.__name__):
                self.write_conf(STRIPE + example_apps.configuration(self.app.url))
                self.db.sql("TRUNCATE orders, webhook_inbox, outbox CASCADE")
                for name in restarts.NAMES:
                    self.deliver(example_apps.checkout(name))
                example = example_apps.Application(command, self.db.url)
                self.addCleanup(example.kill)
                restarts.assert_survives(self, example, self.db, lambda: hook.cluster("restart"))


@hook.slow
class Crashes(Forward):
    """self.app is the proxy, and self.example the application."""

    def launch(self, command):
        self.db.sql(example_apps.TABLE + TRAPS)
        pooler = Pooler(hook.SERVER + "/sock", pool=4)
        self.addCleanup(pooler.close)
        self.pooled = pooler.url(self.db.name)
        self.example = example_apps.Application(command, self.pooled)
        self.addCleanup(self.example.kill)
        self.write_conf(STRIPE + example_apps.configuration(self.app.url) + "timeout = 1s\n")
        self.inbox = self.responder()
        self.start_dispatcher()
        self.addCleanup(self.stop_dispatcher)
        self.plans, self.errors, self.injecting = {}, [], threading.Lock()
        self.app.answer = self.proxy

    def start_dispatcher(self):
        self.dispatcher = subprocess.Popen([hook.OPERATOR, "dispatch", "--database", self.pooled, "--lease", "2s", "--max-attempts", "1000"], env=self.env)

    def stop_dispatcher(self):
        self.dispatcher.kill()
        self.dispatcher.wait()

    def proxy(self, request):
        if not request.body.endswith(b"}}}"):  # cut off by a kill
            return request.hang_up()
        request.order = request.headers["Hookonce-Event-Id"].removeprefix("evt_")
        if request.order in self.plans:
            with self.injecting:
                if self.plans[request.order]:
                    return self.inject(request) or request.hang_up()
        return self.relay(request) or request.hang_up()

    def inject(self, request):
        fault, *args = self.plans[request.order].pop(0)
        try:
            return fault(request, *args)
        except Exception as error:  # the proxy's thread would hide it
            self.errors.append((fault.__name__, args, error))

    def relay(self, request):
        return self.example.post(request.body, request.headers["Stripe-Signature"], request.headers["Hookonce-Event-Id"])

    def stalled(self):
        return self.db.count("pg_stat_activity", "application_name = 'stalled' AND datname = current_database()")

    def error(self, request, reported):
        """The INSERT fails. Reporting 200 is what an error handler does that swallows the exception."""
        self.db.sql("INSERT INTO traps VALUES ('%s', 'fail')" % request.order)
        self.assertEqual(self.relay(request), 500)
        self.db.empty("traps")
        return reported

    def before_commit(self, request, strike):
        self.db.sql("INSERT INTO traps VALUES ('%s', 'stall')" % request.order)
        with ThreadPoolExecutor() as threads:
            threads.submit(self.relay, request)
            try:
                hook.wait_for(self.stalled, what="the uncommitted order")
                strike(request)
            finally:
                self.db.empty("traps")
        hook.wait_for(lambda: not self.stalled(), what="the end of the transaction")

    def after_commit(self, request, strike):
        self.assertEqual(self.relay(request), 204)
        strike(request)

    def race(self, request):
        """Delayed attempts reach the application together."""
        with ThreadPoolExecutor() as threads:
            self.assertEqual(list(threads.map(self.relay, [request] * 4)), [204] * 4)
        return 204

    def time_out(self, request):
        self.assertEqual(request.rfile.read(), b"")

    def kill_application(self, request):
        self.example.kill()
        self.example.start()

    def kill_dispatcher(self, request):
        self.assertIsNone(self.dispatcher.poll())
        self.stop_dispatcher()
        self.start_dispatcher()

    def round_of_plans(self, rng):
        """A plan lists the faults of one event's attempts. Only the last lets the transaction commit."""
        plans = [[(when, strike)] for when in (self.before_commit, self.after_commit) for strike in (self.time_out, self.kill_dispatcher)]
        plans += [[(self.after_commit, self.kill_application)], [(self.race,)]]
        for rollback in ((self.error, 500), (self.error, 200), (self.before_commit, self.kill_application)):
            rng.choice(plans).insert(0, rollback)
        return rng.sample(plans, len(plans))

    def settled(self):
        """Also skips backoff and throttling."""
        with self.injecting:
            self.assertEqual(self.errors, [])
            self.db.sql("UPDATE hookonce_sinks SET throttled_until = now() WHERE throttled_until > now()")
            self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE message_id IN (SELECT message_id FROM hookonce_queue"
                        " WHERE lease_token IS NULL AND available_at > now() FOR UPDATE SKIP LOCKED)")
            return not self.forwards("published_at IS NULL")

    def check_rejections(self):
        body = example_apps.checkout("direct")
        for signature in (None, "t=x,v1=é", hook.sign(body, "wrong"), hook.sign(body, t=1), hook.sign(body + b" "), hook.sign(body)[:-1]):
            self.assertEqual(self.example.post(body, signature), 400, signature)
        self.assertEqual(self.example.post(body, hook.sign(body).replace(",", ",v1=old,")), 500)  # valid, but not forwarded

    def survives(self, command):
        self.launch(command)
        self.check_rejections()
        rng, expected = random.Random(SEED + command.__name__), []
        for n, plan in enumerate(plan for _ in range(ROUNDS) for plan in self.round_of_plans(rng)):
            names = ["cs_%d_%d" % (n, i) for i in range(1 + BYSTANDERS)]
            self.plans[rng.choice(names)] = plan
            for body in map(example_apps.checkout, names * 2):
                hook.wait_for(lambda: self.inbox.request(hook.signed(body), body).status == 200, what="the delivery")
            hook.wait_for(self.settled, 30, "the forwards")
            expected += names
            self.assertEqual(example_apps.orders(self.db), sorted(expected))
            self.assertEqual(plan, [])
        self.assertEqual(len(self.forwards("skipped_at IS NULL")), len(expected))

    def test_php(self):
        self.survives(example_apps.php)

    def test_django(self):
        self.survives(example_apps.django)

    def test_node(self):
        self.survives(example_apps.node)
