"""No edit of the configuration discards a message: it waits, and is reported, until the edit is undone or it is skipped."""
import json
import shlex
import subprocess

import hook
from dispatch_case import Dispatch, put


class Edits(Dispatch):
    def setUp(self):
        """The sink mail has received every message. Two aggregates wait for the sink crm."""
        super().setUp()
        self.mail, self.crm = self.receiver(), self.receiver(lambda request: 503)
        self.edit()
        put(self.db, "1", "Paid", "Sent")
        put(self.db, "2", "Sent")
        self.drain()
        self.crm.answer = lambda request: 200

    def edit(self, *lines, removed=False):
        self.configure(mail=self.http(self.mail), **({} if removed else {"crm": self.http(self.crm, "concurrency = 1", *lines)}))

    def sent(self):
        self.crm.requests.clear()
        self.db.sql("UPDATE hookonce_queue SET available_at = now() WHERE available_at BETWEEN now() AND now() + interval '1 hour'")
        self.drain()
        return [body["aggregate_id"] + body["type"] for body in (json.loads(request.body) for request in self.crm.requests)]

    def finding(self):
        found = [f for f in json.loads(self.hookonce("causes", "--json", code=None).stdout) if f["code"] == "messages_orphaned"]
        return found[0] if found else None

    def skip_as_advised(self):
        self.hookonce(*shlex.split(self.finding()["alternative"]), "--yes")

    @hook.long
    def test_changed_filter(self):
        self.edit("event_type = Sent")
        self.assertEqual(self.sent(), ["2Sent"])
        self.assertEqual((self.finding()["subject"], self.finding()["count"], self.hookonce("status", "--check", code=None).returncode), ("crm", 1, 1))
        self.hookonce("outbox", "pause", "crm", code=None)
        self.hookonce("outbox", "resume", "crm", code=None)
        self.assertEqual(self.sent(), [])
        self.edit()
        self.assertEqual((self.sent(), self.finding(), len(self.mail.requests)), (["1Paid", "1Sent"], None, 3))

    @hook.slow
    def test_skip_takes_only_what_the_filter_withholds(self):
        self.edit("event_type = Sent")
        self.sent()
        self.skip_as_advised()
        self.assertEqual((self.sent(), self.finding(), self.published()), (["1Sent"], None, 3))

    @hook.slow
    def test_blocked_messages_are_withheld_too(self):
        self.edit("event_type = Other")
        self.sent()
        codes = [f["code"] for f in json.loads(self.hookonce("causes", "--json", code=None).stdout)]
        self.assertEqual((self.finding()["count"], "messages_retrying" in codes), (3, False))
        self.assertIn("3 will stay withheld until", self.hookonce("outbox", "retry", "--yes", code=None).stderr)
        self.assertEqual(self.sent(), [])

    @hook.slow
    def test_removed_sink(self):
        self.edit(removed=True)
        self.assertEqual((self.sent(), self.finding()["count"]), ([], 3))
        self.edit()
        self.assertCountEqual(self.sent(), ["1Paid", "1Sent", "2Sent"])

    @hook.slow
    def test_removed_sink_is_skipped(self):
        self.edit(removed=True)
        self.skip_as_advised()
        self.assertEqual((self.sent(), self.finding(), self.published(), self.hookonce("status", "--check", code=None).returncode), ([], None, 3, 0))

    @hook.slow
    def test_filter_holds_for_a_backlog_of_several_batches(self):
        self.hookonce("outbox", "pause", "crm", code=None)
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
                    " SELECT 'Order', n, 'Paid', '{}' FROM generate_series(1, 1200) AS n")
        self.drain()
        self.hookonce("outbox", "resume", "crm", code=None)
        self.db.sql("UPDATE hookonce_queue SET available_at = now() - message_id * interval '1 ms'")  # the last to be routed is the first due
        self.edit("event_type = Sent")
        self.assertEqual((self.sent(), self.finding()["count"]), (["2Sent"], 1201))

    @hook.long
    def test_the_remedy_for_a_mistyped_filter_repeats_nothing(self):
        self.sent()
        self.edit("event_type = Payd")
        for aggregate in "345":
            put(self.db, aggregate, "Paid")
        self.assertEqual(self.sent(), [])
        causes = self.hookonce("causes", "--json", code=None).stdout
        remedy, = (finding["command"] for finding in json.loads(causes) if finding["code"] == "filter_unmatched")
        self.edit("event_type = Paid")
        listed = subprocess.check_output([hook.OPERATOR, "outbox", "--sink", "crm", "--state", "published,ignored", "--json"], env=self.env)
        self.assertEqual([row["aggregate_id"] + row["state"] for row in json.loads(listed)], ["1published", "3ignored", "4ignored", "5ignored"])
        self.hookonce(*shlex.split(remedy), "--yes")
        self.assertEqual((self.sent(), len(self.mail.requests)), (["3Paid", "4Paid", "5Paid"], 6))
