"""State is stored as state: columns say whether a receipt is parked or purged, and no error text or empty payload does."""
import hashlib
import hmac
import json
import pathlib

import hook
import releases
from forward_case import Forward

MIGRATION = pathlib.Path(hook.ROOT, "db/migrations/046_receipt_states.sql")
HOOKS = "[endpoint hooks]\npath = /\nprovider = hmac\nsecret = %s\nheader = X-Signature\nid = header:X-Id\ntype = header:X-Event\n" % hook.SECRET
OTHER = b'{"shop": 1}'


class Receipts(Forward):
    def setUp(self):
        super().setUp()
        self.write_conf(HOOKS)

    def post(self, name, body):
        signature = hmac.new(hook.SECRET.encode(), body, hashlib.sha256).hexdigest()
        response = hook.cgi(self.env, hook.variables(body, path="/", HTTP_X_ID=name, HTTP_X_EVENT="changed", HTTP_X_SIGNATURE=signature), body)
        self.assertEqual(response.status, 200, response)
        return response.word

    def purge(self):
        self.db.sql("UPDATE webhook_inbox SET processed_at = processed_at - interval '50 days'")
        self.cli("purge", "--payload", "40d", "--keys", "400d")


class EmptyBody(Receipts):
    def post_both(self):
        self.post("empty", b"{}")
        self.post("full", OTHER)

    def redacted(self):
        return [json.loads(self.cli("show", "--json", name))[0]["redacted"] for name in ("empty", "full")]

    def test_is_replayed_until_it_is_purged(self):
        self.post_both()
        self.assertEqual(self.redacted(), [False, False])
        self.cli("retry", "--ignored", "--since", "1d", "--yes")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 2)
        self.drain_queue()
        self.purge()
        self.assertEqual(self.redacted(), [True, True])
        self.assertEqual([self.post("empty", b"{}"), self.post("full", OTHER)], ["duplicate"] * 2)
        self.assertEqual(self.db.counts("webhook_variants", "webhook_reviews"), [0, 0])

    def test_is_backfilled(self):
        self.post("purged", b"{}")
        self.purge()
        self.post_both()
        self.write_conf(HOOKS + "forward = %s\n" % self.app.url)
        self.assertRegex(self.cli("forward", "hooks", "--since", "1d", "--yes"), r"1 .*purged or erased")
        self.assertEqual({request.headers["Hookonce-Event-Id"]: json.loads(request.body) for request in self.dispatch()},
                         {"empty": {}, "full": {"shop": 1}})

    def test_is_compared_like_any_body(self):
        """A forward keeps the raw bytes beside the payload, which does not make {} a lossy payload."""
        self.write_conf(HOOKS + "forward = %s\n" % self.app.url)
        self.post_both()
        self.post("full", b"{}")
        self.dispatch()
        self.purge()
        self.post("empty", OTHER)
        self.assertEqual(self.db.sql("SELECT event_id, kind, lossy FROM webhook_variants ORDER BY 1"), [("empty", "conflict", "f"), ("full", "conflict", "f")])


class Parked(Receipts):
    def fail_with(self, statement):
        self.db.sql("CREATE OR REPLACE FUNCTION apply(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN %s; END $$;"
                    "INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('hmac', 'changed', 'apply(jsonb)')"
                    " ON CONFLICT DO NOTHING" % statement)

    def state(self):
        return self.db.sql("SELECT state, is_parked, park_reason FROM webhook_inbox JOIN hookonce_receipts USING (event_id)")[0]

    def park(self, reason):
        self.fail_with("RAISE '%s' USING ERRCODE = 'HK001'" % reason)

    def test_follows_retries_and_skips(self):
        self.park("no shop")
        self.assertEqual((self.post("a", OTHER), self.state()), ("parked", ("resting", "t", "no shop")))
        self.cli("retry", "a", "--yes")
        self.assertEqual(self.state(), ("waiting", "f", "no shop"))
        self.fail_with("RAISE 'broken'")
        self.drain_queue("--max-attempts", "1")
        self.assertEqual(self.state(), ("resting", "f", "no shop"))
        self.park("no order")
        self.cli("retry", "a", "--yes")
        self.drain_queue()
        self.assertEqual(self.state(), ("resting", "t", "no order"))
        self.cli("skip", "a", "--note", "x", "--yes")
        self.assertEqual(self.state(), ("ignored", "f", "no order"))

    def test_the_reason_is_erased_and_purged(self):
        self.park("ask ann@example.org")
        self.post("a", OTHER)
        self.cli("skip", "a", "--note", "x", "--yes")
        self.cli("erase", "ann@example.org", "--yes")
        self.assertEqual(self.state(), ("ignored", "f", "ask [erased]"))
        self.purge()
        self.assertEqual(self.db.count("webhook_inbox", "park_reason IS NULL"), 1)


class Migration(hook.Case):
    @hook.long
    def test_receipts_keep_their_state(self):
        """And no other row is written."""
        db = releases.database(self, 45)
        db.sql("""UPDATE hookonce_versions SET applied_at = now() - interval '1 day';
            INSERT INTO webhook_inbox (provider, endpoint, event_type, event_id, payload, available_at, last_error, processed_at, erased_at)
            SELECT 'p', 'e', 't', id, payload::jsonb, due::timestamptz, error, now() - age::interval, erased FROM (VALUES
                ('parked', '{"a": 1}', 'infinity', 'parked: one', NULL, NULL), ('retried', '{"a": 1}', 'now', 'parked: two', NULL, NULL),
                ('exhausted', '{"a": 1}', 'infinity', 'P0001 no', NULL, NULL), ('skipped', '{"a": 1}', 'infinity', 'given up: x', '1 hour', NULL),
                ('purged early', '{}', 'now', NULL, '2 days', NULL), ('old', '{"a": 1}', 'now', NULL, '2 days', NULL),
                ('empty', '{}', 'now', NULL, '1 hour', NULL), ('erased', '{}', 'now', NULL, '1 hour', now())) AS v (id, payload, due, error, age, erased);
            INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail) VALUES
                ('p', 'e', 'skipped', 'parked', '{"error": "parked: three"}'), ('p', 'e', 'exhausted', 'parked', '{"error": "parked: four"}');
            INSERT INTO hookonce_history (provider, endpoint, event_id, what) VALUES ('p', 'e', 'erased', 'erased by ann')""")
        states, places = "SELECT event_id, state FROM hookonce_receipts ORDER BY 1", "SELECT ctid FROM webhook_inbox WHERE event_id IN ('old', 'empty')"
        before = db.sql(states), db.sql(places)
        db.sql("BEGIN; %s COMMIT" % MIGRATION.read_text())
        self.assertEqual((db.sql(states), db.sql(places)), before)
        self.assertCountEqual(db.sql("SELECT event_id, is_parked, coalesce(park_reason, ''), purged_digest IS NOT NULL FROM webhook_inbox"), [
            ("parked", "t", "one", "f"), ("retried", "f", "two", "f"), ("skipped", "f", "three", "f"), ("exhausted", "f", "four", "f"),
            ("purged early", "f", "", "t"), ("old", "f", "", "f"), ("empty", "f", "", "f"), ("erased", "f", "", "t")])
        self.assertEqual(db.count("webhook_inbox", "event_id = 'purged early' AND webhook_variant_kind('p', 'e', event_id, 't', '{\"a\": 1}', '{\"a\": 1}',"
                                                   " NULL, false, '{\"unique_id\": true}') IS NULL"), 1)


class OneDefinition(hook.Case):
    def test_only_the_schema_knows_the_year_of_a_pause(self):
        """src/inbox also runs on the previous schema, which lacks hookonce_receipt_state."""
        sources = [path for path in pathlib.Path(hook.ROOT, "src").rglob("*") if path.suffix in (".sql", ".c") and path.parent.name != "inbox"]
        self.assertEqual([str(path) for path in sources if "9000-" in path.read_text()], [])
        users = "SELECT proname FROM pg_proc WHERE prosrc ~ '9000-' UNION ALL SELECT viewname FROM pg_views WHERE definition ~ '9000-|8999-'"
        self.assertCountEqual(self.db.sql(users), [("hookonce_hold",), ("hookonce_receipt_state",)])
