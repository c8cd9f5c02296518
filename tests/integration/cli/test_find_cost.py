"""find does not wait for the search index, but builds it over time. Its results do not depend on the index."""
import json

import cli_case
import hook
import plans
from export_case import insert

RECEIPTS, STEP = 8000, 300
INDEXED = "received_at <= (SELECT max(until) FROM hookonce_index)"
# Each indexing step takes as long as the session before it, and so outlasts the time that find spends on indexing.
ONE_STEP = """CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_sleep_for(clock_timestamp() - backend_start) FROM pg_stat_activity WHERE pid = pg_backend_pid();
    RETURN NULL;
END $$;
CREATE TRIGGER slow AFTER INSERT ON hookonce_index EXECUTE FUNCTION slow()"""


class Cost(cli_case.HandsCase):
    def store(self, count):
        self.db.sql(insert(count, payload="jsonb_build_object('order', 'order_' || n)",
                           received_at="date_trunc('second', now()) - interval '1 day' + n * interval '1 s'") + " ORDER BY md5(n::text)")

    def scans(self, *args):
        return [scan for scan in plans.scans(plans.during(self.db, lambda: self.hookonce(*args))) if scan.table == "webhook_inbox"]

    def check_steps(self):
        """Each step of indexing reads only its own receipts."""
        read = sum(scan.rows for scan in self.scans(*cli_case.BUILD_INDEX) if "AS weighed" in scan.statement)
        self.assertIn(read, range(RECEIPTS, RECEIPTS * 3 // 2))

    def test_indexing_without_statistics(self):
        self.store(RECEIPTS)
        self.check_steps()

    def test_indexing_rows_that_are_out_of_order(self):
        self.store(RECEIPTS)
        self.db.sql("ANALYZE webhook_inbox")
        self.check_steps()

    def test_each_find_builds_a_part_of_the_index(self):
        self.store(3 * STEP)
        self.db.sql(ONE_STEP)
        for steps in 1, 2, 3:
            self.assertIn("evt_777 ", self.ok("find", "order_777"))
            self.assertEqual(self.db.count("webhook_inbox", INDEXED), steps * STEP)

    def test_the_quick_test_for_an_address_passes_every_spelling(self):
        spellings = ["J.SMITH@EXAMPLE.COM", "j.sm%69th%40example.com", "j&#46;smith&#64;example.com", "ü@example.com"]
        self.db.sql(insert(len(spellings), payload="jsonb_build_object('to', ('{%s}'::text[])[n])" % ",".join(spellings)))
        for address, expected in ("j.Smith@example.com", ["evt_1", "evt_2", "evt_3"]), ("ü@example.com", ["evt_4"]):
            self.db.sql("TRUNCATE hookonce_index")
            self.assertCountEqual([row["event_id"] for row in json.loads(self.ok("list", "--json", "--search", address))], expected)

    def test_find_leaves_the_index_to_another_writer(self):
        self.store(9)
        self.db.sql("SELECT pg_advisory_lock(7309471202)")
        run = self.hookonce("find", "order_7")
        self.assertEqual(("evt_7 " in run.stdout, run.stderr, self.db.count("hookonce_index")), (True, "", 0))
        self.db.sql("SELECT pg_advisory_unlock(7309471202)")
        self.ok("find", "order_7")
        self.assertEqual(self.db.count("hookonce_index"), 1)

    def test_a_failure_to_index_is_only_a_warning(self):
        self.store(9)
        self.db.sql("ALTER TABLE hookonce_index ADD CONSTRAINT is_full CHECK (false)")
        run = self.hookonce("find", "order_7")
        self.assertEqual((run.returncode, "evt_7 " in run.stdout), (0, True))
        self.assertRegex(run.stderr, "search index could not be updated: .*is_full")

    def test_without_an_index_a_common_word_stops_the_search_early(self):
        self.store(RECEIPTS)
        read = sum(scan.rows for scan in self.scans("find", "order", "--limit", "5") if "boundaries" in scan.statement)
        # It reads the times of all receipts. It then searches five periods of 100, and fetches their matches.
        self.assertIn(read - RECEIPTS, range(1, 1200))


class Results(cli_case.HandsCase):
    # By word: the numbers of the receipts that contain it.
    WORDS = {"cus_3": "n % 7 = 3", "U5@example.com": "n % 150 = 5", "Kim Lee": "n % 200 = 44"}
    PAYLOAD = ("jsonb_build_object('customer', 'cus_' || n % 7, 'url', '/?to=u' || n % 150 || '%40example.com',"
               " 'name', CASE WHEN n % 200 = 44 THEN 'Kim Lee' ELSE 'Lee Kim' END)")
    TIME = "(SELECT date_trunc('second', min(applied_at)) FROM hookonce_versions) - interval '1 day' + n / 7 * interval '1 s'"

    def assertPages(self, index):
        """index: a table with the rows that the index has before each search."""
        for word, condition in self.WORDS.items():
            expected = [row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox, LATERAL (SELECT substr(event_id, 5)::int) AS e (n)"
                                                      " WHERE payload <> '{}' AND %s ORDER BY received_at DESC, event_id" % condition)]
            for limit, page in (2, 1), (2, 2), (1000, 1):
                self.db.sql("DELETE FROM hookonce_index; INSERT INTO hookonce_index TABLE " + index)
                found = json.loads(self.ok("find", word, "--json", "--limit", str(limit), "--page", str(page)))
                self.assertEqual([row["event_id"] for row in found], expected[limit * (page - 1):limit * page], (index, word, limit, page))

    @hook.slow
    def test_missing_partial_complete_and_outdated_index(self):
        """Seven receipts share each time, so neighbouring rows of the index overlap, and all have both terms of the name."""
        for index, count in ("missing", 0), ("partial", 244), ("complete", 650):
            self.db.sql(insert(count, payload=self.PAYLOAD, received_at=self.TIME) + " ON CONFLICT DO NOTHING")
            self.ok(*cli_case.BUILD_INDEX)
            self.db.sql("CREATE TABLE %s AS TABLE hookonce_index" % index)
        for index in "missing", "partial", "complete":
            self.assertPages(index)
        self.db.sql("UPDATE webhook_inbox SET payload = '{}' WHERE substr(event_id, 5)::int BETWEEN 410 AND 590")
        self.assertPages("complete")
