"""A list links to a further page only if that has a row."""
import html
import re

from action_case import ActionCase

REVIEWS = "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, resolved_at) SELECT 'stripe', %s, 'row_' || n, 'odd', %s"
# The page, how many rows it shows, and a statement that adds row n.
LISTS = (
    ("events", 50, "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at)"
                   " SELECT 'stripe', 'shop', 'row_' || n, 'a.b', '{}', now() - n * interval '1s'"),
    ("outbox", 50, "INSERT INTO outbox (idempotency_key, aggregate_type, aggregate_id, event_type, payload) SELECT 'row_' || n, 'a', n, 'A', '{}'"),
    ("log", 50, "INSERT INTO hookonce_actions (who, command, changed) SELECT 'anna', 'row_' || n, 1"),
    ("reviews?resolved=1", 50, REVIEWS % ("'done'", "now()")),
    ("reviews", 10, REVIEWS % ("'shop' || n", "NULL")),
    ("reviews?endpoint=shop&reason=odd", 50, REVIEWS % ("'shop'", "NULL")),
    ("reviews?variants=1", 50, "INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind) SELECT 'stripe', 'shop', 'row_' || n, 'a.b', 'revision'"),
)


class Paging(ActionCase):
    def read(self, page):
        """The page's rows, and its link to the next one."""
        text = self.ask(page).body.decode()
        link = re.search(r'href="\./([^"]*)">(?:Older|Next page)<', text)
        return set(re.findall(r">(row_\d+)<", text)), link and html.unescape(link[1])

    def test_a_full_last_page(self):
        for page, size, insert in LISTS:
            with self.subTest(page):
                self.db.sql("DELETE FROM hookonce_actions")
                self.db.sql(insert + " FROM generate_series(1, %d) AS n" % size)
                rows, link = self.read(page)
                self.assertEqual((len(rows), link), (size, None))
                self.db.sql(insert + " FROM (VALUES (%d)) AS v (n)" % (size + 1))
                first, link = self.read(page)
                second, link = self.read(link)
                self.assertEqual((len(first), len(second), len(first | second), link), (size, 1, size + 1, None))
