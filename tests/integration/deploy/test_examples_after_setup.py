"""Each handler in db/examples works straight after setup, when it is loaded with the commands in its header."""
import glob
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import hook

DIRECTORY = os.path.join(hook.ROOT, "db/examples")
ORDER = "INSERT INTO orders (id, total, currency) VALUES ('order-1', 2000, 'usd')"
CHECKOUT, REFUND, SUBSCRIPTION = "stripe checkout.session.completed", "stripe charge.refunded", "stripe customer.subscription.updated"
# By file: what the application has stored, the sample events, and where their effect is exactly one row.
EXAMPLES = {
    "app_store_subscriptions.sql": (None, ["apple SUBSCRIBED", "google-play SUBSCRIPTION_PURCHASED"], "apple_periods, play_changes"),
    "paypal_orders.sql": ("INSERT INTO paypal_orders VALUES ('order-1', 20, 'EUR')", ["paypal PAYMENT.CAPTURE.COMPLETED"], "paypal_payments"),
    "shopify_orders.sql": (None, ["shopify orders/paid"], "shopify_orders"),
    "stripe_members.sql": (None, [SUBSCRIPTION], "members WHERE access"),
    "stripe_order_refunds.sql": (ORDER, [CHECKOUT, REFUND], "order_states WHERE returned = 2000"),
    "stripe_orders.sql": (ORDER, [CHECKOUT], "orders WHERE paid_at IS NOT NULL"),
    "stripe_refunds.sql": (None, [REFUND], "payment_returns"),
    "stripe_subscriptions.sql": (None, [SUBSCRIPTION], "subscriptions"),
}


@hook.slow
@unittest.skipIf(os.geteuid() != 0, "setup creates the role only as root")
class ExamplesAfterSetup(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        os.chmod(self.dir, 0o755)
        self.host = hook.CONNINFO.split("host=")[1].split()[0]
        self.installed, self.shop = self.db.name + "_installed", self.db.name + "_shop"
        self.addCleanup(hook.psql, hook.CONNINFO, "DROP ROLE IF EXISTS hookonce")
        for name in (self.installed, self.shop):
            self.addCleanup(hook.psql, hook.CONNINFO, "DROP DATABASE IF EXISTS %s WITH (FORCE)" % name)
        self.env = hook.environment(SECRET=hook.SECRET, HOOKONCE_CONF=self.dir + "/hookonce.conf")

    def url(self, name, role="postgres"):
        return "host=%s dbname=%s user=%s" % (self.host, name, role)

    def set_up(self):
        """The role is hookonce, as by default. The system user is one that exists."""
        return self.hookonce("setup", "--yes", "--config", self.env["HOOKONCE_CONF"], "--user", "www-data", "--server", "none",
                             "--secret", "env:SECRET", "--database", self.url(self.shop, "hookonce")).stdout

    def load(self, file):
        """Only the way to the database differs from the header."""
        with open(os.path.join(DIRECTORY, file)) as f:
            commands = re.findall(r"(?m)^--   (.*\bpsql .*)", f.read().partition("\n\n")[0])
        script = "\n".join(commands).replace("sudo -u postgres psql -d billing", "psql -X -d '%s'" % self.url(self.shop))
        run = subprocess.run(["sh", "-e"], input=script, cwd=DIRECTORY, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run)

    def process(self, schema, provider, kind):
        """A worker runs the handler with the privileges of the role hookonce."""
        payload = self.hookonce("trigger", "--print", provider, kind).stdout
        hook.psql(self.url(self.shop), "INSERT INTO %s.webhook_inbox (provider, endpoint, event_id, event_type, payload) "
                  "VALUES ('%s', '%s', '%s', '%s', $json$%s$json$)" % (schema, provider, provider, kind, kind, payload))
        self.drain_queue()

    def check_all(self, schema):
        """Each example gets its own copy of the database that setup has left."""
        self.assertEqual(sorted(EXAMPLES), sorted(map(os.path.basename, glob.glob(DIRECTORY + "/*.sql"))))
        hook.psql(hook.CONNINFO, "ALTER DATABASE %s RENAME TO %s" % (self.shop, self.installed))
        for file, (stored, samples, effect) in EXAMPLES.items():
            with self.subTest(file):
                hook.psql(hook.CONNINFO, "DROP DATABASE IF EXISTS %s WITH (FORCE)" % self.shop)
                hook.psql(hook.CONNINFO, "CREATE DATABASE %s TEMPLATE %s" % (self.shop, self.installed))
                self.load(file)
                if stored:
                    hook.psql(self.url(self.shop), stored)
                for sample in samples:
                    self.process(schema, *sample.split())
                self.assertEqual(hook.psql(self.url(self.shop), "SELECT outcome, coalesce(last_error, 'none') FROM %s.webhook_inbox" % schema),
                                 [("processed", "none")] * len(samples))
                self.assertEqual(hook.psql(self.url(self.shop), "SELECT count(*) FROM public." + effect), [("1",)])

    def test_in_a_new_database(self):
        self.set_up()
        self.check_all("public")

    def test_beside_an_application(self):
        hook.psql(hook.CONNINFO, "CREATE DATABASE " + self.shop)
        hook.psql(self.url(self.shop), "CREATE TABLE customers (id int)")
        self.assertIn("schema = hooks", self.set_up())
        self.check_all("hooks")
