"""hookonce find lists the newest matches of a common id prefix, however old they are."""
import json

import hook
from cli_case import HandsCase
from export_case import insert


@hook.slow
class CommonPrefix(HandsCase):
    def test_old_and_recent_matches(self):
        self.db.sql(insert(31000, event_id="CASE WHEN n <= 10500 OR n = 30000 THEN 'old_' ELSE 'new_' END || md5(n::text)",
                           received_at="now() - interval '1 day' + n / 7 * interval '1 s'"))
        self.assertPages(("old_", 1), ("old_", 3), ("new_", 2))

    def test_too_many_old_matches_to_look_up(self):
        self.db.sql(insert(321000, event_id="CASE WHEN n <= 300500 OR n = 320000 THEN 'old_' ELSE 'new_' END || n", payload="'{}'",
                           received_at="now() - interval '1 day' + n / 7 * interval '1 s'"))
        self.assertPages(("old_", 1), ("old_", 3))

    def assertPages(self, *searches):
        for prefix, page in searches:
            found = json.loads(self.ok("find", prefix, "--json", "--limit", "20", "--page", str(page)))
            self.assertEqual([(e["event_id"],) for e in found], self.db.sql(
                "SELECT event_id FROM webhook_inbox WHERE starts_with(event_id, '%s')"
                " ORDER BY received_at DESC, event_id LIMIT 20 OFFSET %d" % (prefix, 20 * page - 20)))
