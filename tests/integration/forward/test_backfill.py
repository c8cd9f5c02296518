"""A backfill takes linear time, and shows its progress."""
import hook
from forward_case import Forward


class Backfill(Forward):
    def store(self, count):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome, received_at)"
                    " SELECT 'stripe', 'billing', 'evt_' || n, 'order.paid', jsonb_build_object('order', n / 2), now(), 'ignored',"
                    " now() - interval '1 hour' + n * interval '1 ms' FROM generate_series(0, %d) AS n; ANALYZE webhook_inbox" % (count - 1))

    def backfill(self, *options):
        return self.hookonce("forward", "app", "--since", "1d", *options)

    @hook.slow
    def test_many_events(self):
        """Comparing each event with each other one would take minutes."""
        self.store(50000)
        self.forward()
        self.assertRegex(self.backfill("--dry-run").stdout, "^50000 events would")
        self.forward("order = body:order", "latest = on")
        self.assertRegex(self.backfill("--dry-run").stdout, "(?m)^25000 events would")

    @hook.long
    def test_progress(self):
        self.forward()
        self.store(2000)
        self.db.sql("CREATE FUNCTION slowly() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.8); RETURN NULL; END';"
                    "CREATE TRIGGER slowly AFTER INSERT ON outbox EXECUTE FUNCTION slowly()")
        run = self.backfill("--yes")
        self.assertIn("hookonce: backfilling, 50 % done\n", run.stderr)
        self.assertRegex(run.stdout, r"\A2000 \w+ for app\n\Z")
        self.assertEqual(self.forwards(), ["evt_%d" % n for n in range(2000)])
