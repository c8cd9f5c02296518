"""A list's receipts are committed by one statement before any handler runs."""
import concurrent.futures
import json
import random

import hook
import pooler
import proxy
import scheme_case
import servers

HANDLER = """
    CREATE TABLE effects (n serial, id int, transaction xid8 DEFAULT pg_current_xact_id());
    CREATE FUNCTION effect(event jsonb) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
        INSERT INTO effects (id) VALUES ((event ->> 'eventId')::int);
        CASE event ->> 'do'
            WHEN 'raise' THEN RAISE 'no such shop';
            WHEN 'park' THEN RAISE 'unknown currency' USING ERRCODE = 'HK001';
            WHEN 'wait' THEN PERFORM pg_advisory_xact_lock_shared(1);
            WHEN 'die' THEN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(1);
            ELSE NULL;
        END CASE;
    END $$;
    INSERT INTO webhook_handlers VALUES ('crm', 'bound', 'effect(jsonb)')"""


def events(ids, kind="bound", do={}):
    return [{"eventId": n, "kind": kind, "do": do.get(n)} for n in ids]


class Lists(scheme_case.ListCase):
    def setUp(self):
        super().setUp()
        self.db.sql(HANDLER)

    def begin(self, more="", url=None):
        self.write_conf(self.SECTION % "body" + more, database=url)
        return self.responder()

    def applied(self):
        return [int(n) for (n,) in self.db.sql("SELECT id FROM effects ORDER BY n")]

    def wait_for_handler(self):
        hook.wait_for(lambda: self.db.count("pg_locks", "locktype = 'advisory' AND NOT granted"), 60)

    def test_own_transactions_in_order(self):
        ids = list(range(40, 0, -1))
        self.assertAnswer(self.post(self.begin(), events(ids)), 200, "processed")
        self.assertEqual(self.applied(), ids)
        self.assertEqual(self.db.one("SELECT count(DISTINCT transaction) FROM effects"), "40")

    def test_worker_keeps_the_order(self):
        ids = list(range(40, 0, -1))
        self.assertAnswer(self.post(self.begin("mode = async\n"), events(ids)), 200, "accepted")
        self.assertEqual(self.applied(), [])
        self.drain_queue(code=None)
        self.assertEqual(self.applied(), ids)

    def test_failures_stay_with_their_element(self):
        self.assertAnswer(self.post(self.begin(), events(range(8), do={0: "raise", 3: "park", 5: "raise"})), 200, "accepted")
        self.assertEqual(self.applied(), [1, 2, 4, 6, 7])
        self.assertEqual(self.db.sql("SELECT event_id, attempts, last_error FROM webhook_inbox WHERE processed_at IS NULL ORDER BY 1"),
                         [("0", "1", "P0001 no such shop"), ("3", "0", "parked: unknown currency"), ("5", "1", "P0001 no such shop")])
        self.assertEqual(self.db.sql("SELECT event_id, reason FROM webhook_reviews"), [("3", "parked")])

    def test_handler_outlasts_the_deadline(self):
        with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            self.assertAnswer(self.post(self.begin("deadline = 300ms\n"), events(range(20), do={2: "wait"})), 200, "accepted")
            self.assertEqual(self.db.count("webhook_inbox", "attempts = 0"), 20)
        self.drain_queue(code=None)
        self.assertEqual(self.applied(), list(range(20)))

    def test_handler_ends_the_session(self):
        self.assertAnswer(self.post(self.begin(), events(range(5), do={1: "die"})), 200, "accepted")
        self.assertEqual((self.db.count("webhook_inbox", "deliveries = 1"), self.applied()), (5, [0]))

    def test_retry_applies_what_a_crash_left(self):
        """The receipts of mode async are what a responder leaves that dies after its first commit."""
        self.post(self.begin("mode = async\n"), events(range(3)))
        self.assertAnswer(self.post(self.begin(), events(range(3))), 200, "processed")
        self.assertEqual(self.applied(), [0, 1, 2])

    def test_element_locked_by_a_worker(self):
        r, slow = self.begin("mode = async\n"), events([1], do={1: "wait"})
        self.post(r, slow)
        with concurrent.futures.ThreadPoolExecutor() as pool, servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
            worker = pool.submit(self.drain_queue, code=None)
            self.wait_for_handler()
            self.assertAnswer(self.post(r, slow + events([1], "other") + events([2])), 200, "accepted")
        worker.result()
        self.assertEqual(self.applied(), [1, 2])
        self.assertEqual(self.db.sql("SELECT event_id, event_type FROM webhook_variants"), [("1", "other")])

    def test_one_round_trip(self):
        trips = []
        between = proxy.Proxy(self.db.url, from_client=lambda kind, n: trips.append(kind) or True)
        self.addCleanup(between.close)
        r = self.begin(url=between.url)
        self.post(r, events([0], "unbound"))
        trips.clear()
        self.assertAnswer(self.post(r, events(range(1, 2001), "unbound")), 200, "ignored")
        self.assertLessEqual(trips.count(b"S"), 2)  # the response counts may follow
        self.assertEqual(self.db.sql("SELECT count(*), count(DISTINCT xmin::text) FROM webhook_inbox WHERE outcome = 'ignored'"), [("2001", "2")])

    def test_text_stays_text(self):
        self.db.sql("ALTER DATABASE %s SET array_nulls = off" % self.db.name)
        texts = ["NULL", '"', "\\", '\\"', "{a,b}", " x ", "'); --", "日本"]
        self.assertAnswer(self.post(self.begin(), [{"eventId": t, "kind": t, t: t} for t in texts]), 200, "ignored")
        self.assertEqual(self.db.sql("SELECT event_id, event_type, payload ->> event_id FROM webhook_inbox ORDER BY available_at"),
                         [(t, t, t) for t in texts])

    def test_one_key_twice(self):
        first, second = events([1]), events([1], do={1: "other"})
        self.assertIn("elements=3 duplicates=2 body=differs", self.post(self.begin(), first + second + first).log)
        self.assertEqual((self.applied(), self.receipts()), ([1], [("1", "bound", "3")]))
        self.assertEqual([json.loads(p) for (p,) in self.db.sql("SELECT payload FROM webhook_variants")], second)

    def test_one_key_many_times(self):
        """Each variant's row is updated once: an update per element takes quadratic time."""
        self.db.sql("""CREATE TABLE updates ();
            CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO updates DEFAULT VALUES; RETURN NEW; END';
            CREATE TRIGGER note AFTER UPDATE ON webhook_variants FOR EACH ROW EXECUTE FUNCTION note()""")
        self.assertAnswer(self.post(self.begin(), [{"eventId": 1, "kind": "x", "n": n} for n in [*range(100)] + [1] * 50]), 200)
        self.assertEqual(self.db.sql("SELECT coalesce(payload ->> 'n', 'dropped'), deliveries FROM webhook_variants ORDER BY id"),
                         [("1", "51")] + [(str(n), "1") for n in range(2, 17)] + [("dropped", "83")])
        self.assertEqual(self.db.count("updates"), 2)

    def test_variants_are_found_by_index(self):
        """Even if the statistics say that the table is empty."""
        self.db.sql("VACUUM ANALYZE webhook_variants")
        self.assertEqual(self.db.sql("""BEGIN;
            SELECT count(webhook_keep_variant('crm', 'crm', n::text, 'x', '{}', NULL, NULL, '{}')) FROM generate_series(1, 50) AS n;
            SELECT n_tup_ins, seq_tup_read FROM pg_stat_xact_user_tables WHERE relname = 'webhook_variants';
            COMMIT""")[-1], ("50", "0"))

    def test_receipts_are_found_by_index(self):
        """Even with a plan that was cached while the inbox was empty."""
        self.db.sql("VACUUM ANALYZE webhook_inbox")
        r = self.begin()
        for ids in [[n] for n in range(8)] + [range(200)] * 2:
            self.assertAnswer(self.post(r, events(ids, "unbound")), 200)
        r.stop()  # its backend reports the statistics when it exits
        inbox = "relname = 'webhook_inbox'"
        hook.wait_for(lambda: self.db.count("pg_stat_user_tables", inbox + " AND n_tup_upd >= 208"), 60)
        self.assertLess(int(self.db.one("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE " + inbox)), 4000)

    def test_redeliveries_are_found_by_index(self):
        """The same for events with a different body, which another statement counts."""
        self.db.sql("VACUUM ANALYZE webhook_inbox")
        r = self.begin("mode = async\n")
        for n, ids in enumerate([[0]] * 9 + [range(400)] + [[n] for n in range(40)]):
            self.assertAnswer(self.post(r, events(ids, do={ids[0]: "other"} if n > 0 else {})), 200)
        r.stop()
        inbox = "relname = 'webhook_inbox'"
        hook.wait_for(lambda: self.db.count("pg_stat_user_tables", inbox + " AND n_tup_upd >= 49"), 60)
        self.assertLess(int(self.db.one("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE " + inbox)), 2000)

    def test_odd_elements(self):
        r = self.begin()
        for n in 1, 2:
            self.assertAnswer(self.post(r, [None, {"kind": "x", "n": n}, {"eventId": 10 + n}, *events([n])]), 200)
        self.assertEqual((self.db.count("webhook_inbox"), self.applied()), (7, [1, 2]))
        self.assertEqual(self.db.sql("SELECT reason FROM webhook_reviews ORDER BY 1"), [("parked",), ("unidentified",)])

    def test_an_element_without_an_id_needs_no_review_to_be_stored(self):
        r = self.begin()
        self.db.sql("ALTER TABLE webhook_reviews ADD CONSTRAINT picky CHECK (false)")
        answer = self.post(r, [{"kind": "x"}, *events([1])])
        self.assertAnswer(answer, 200)
        self.assertEqual((self.db.count("webhook_inbox"), self.applied()), (2, [1]))
        self.assertRegex(answer.log + r.log, "cannot open the review .*picky")

    def test_overlapping_lists(self):
        """Concurrent lists in any order, through PgBouncer."""
        bouncer = pooler.Pooler(hook.CONNINFO.split("host=")[1].split()[0], pool=3)
        self.addCleanup(bouncer.close)
        responders = [self.begin(url=bouncer.url(self.db.name)) for _ in range(3)]
        lists = [events(random.Random(seed).sample(range(60), 60)) for seed in range(3)]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual([answer.status for answer in pool.map(self.post, responders, lists)], [200] * 3)
        self.drain_queue(code=None)
        self.assertEqual(sorted(self.applied()), list(range(60)))

    def test_concurrent_lists_keep_a_variant_once(self):
        """The second list skips the receipt that the first has locked, but must wait for its variant."""
        first, second = self.begin("mode = async\n"), self.begin("mode = async\n")
        self.post(first, events([1]))
        self.db.sql("""CREATE FUNCTION block() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NEW; END';
            CREATE TRIGGER block AFTER INSERT ON webhook_variants FOR EACH ROW EXECUTE FUNCTION block()""")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with servers.Lock(self.db, "SELECT pg_advisory_lock(1)"):
                posts = []
                for n, r in enumerate((first, second), 1):
                    posts.append(pool.submit(self.post, r, events([1, 10 + n], do={1: "other"})))
                    hook.wait_for(lambda: self.db.count("pg_locks", "locktype = 'advisory' AND NOT granted") == n, 60)
            self.assertEqual([post.result().status for post in posts], [200, 200])
        self.assertEqual(self.db.sql("SELECT event_id, deliveries FROM webhook_variants"), [("1", "2")])

    def test_forwards_keep_the_order(self):
        """Also that of an element that is parked."""
        self.post(self.begin("forward = app\n[sink app]\ntype = http\nurl = http://127.0.0.1:1/\norder = all\n"), [*events([3]), 1, *events([2])])
        self.assertEqual(self.db.sql("SELECT coalesce(w.payload ->> 'eventId', 'parked') FROM outbox"
                                     " JOIN webhook_inbox AS w ON event_id = source_event_id ORDER BY id"), [("3",), ("parked",), ("2",)])

    def test_responder_role(self):
        env, role = self.role()
        hook.psql(self.db.url, "\\set responder %s\n%sGRANT ALL ON effects, effects_n_seq TO %s" % (role, hook.include("db/roles.sql"), role))
        r = self.begin(url=env["DATABASE_URL"])
        self.assertAnswer(self.post(r, events(range(3)) + events([0], "other")), 200, "processed")
        self.assertEqual(self.applied(), [0, 1, 2])
