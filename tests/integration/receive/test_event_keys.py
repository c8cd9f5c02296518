"""Keys of events without an identity, and keys that were corrected: no event is lost, and none is applied twice."""
import concurrent.futures
import pathlib
import time

import hook
import retry_case

DAY = 86400
EVENT = {"id": "a", "type": "due"}
RECURRING = "id = body:id\nrecurring = du* other\nduplicate_window = 1d\nmode = auto\n"


class Recurring(retry_case.Case):
    def test_window(self):
        """The window starts with the first delivery: duplicates do not extend it."""
        self.endpoint(RECURRING)
        for _ in range(3):
            self.expect("processed", EVENT)
            self.advance(DAY - hook.PATIENCE)
            self.expect("duplicate", EVENT)
            self.advance(hook.PATIENCE + 1)
        self.assertEqual(self.effects(), ["a", "a~0000000002", "a~0000000003"])
        self.expect("processed", {"id": "b", "type": "paid"})
        self.advance(2 * DAY)
        self.expect("duplicate", {"id": "b", "type": "paid"})

    def test_spool(self):
        """Deliveries count by their arrival, also when the files are replayed again after a crash."""
        self.endpoint(RECURRING)
        self.expect("processed", EVENT)
        self.outage()
        for _ in range(5):
            self.advance(DAY * 6 // 10)
            self.expect("spooled", EVENT)
        self.advance(DAY * 6 // 10)
        files = {file: file.read_bytes() for file in map(pathlib.Path, self.files())}
        self.recover()
        for file, content in files.items():
            file.write_bytes(content)
        self.recover()
        self.assertEqual(len(self.effects()), 3)
        self.expect("processed", EVENT)

    def test_key_from_a_spool_before_schema_13(self):
        """That schema had no column for the wait in the spool, so the key has the time of arrival."""
        self.endpoint(RECURRING)
        self.expect("processed", EVENT)
        self.db.sql("UPDATE webhook_inbox SET event_id = 'a@%d'" % time.time())
        self.expect("duplicate", EVENT)
        self.db.sql("UPDATE webhook_inbox SET event_id = 'a@%d'" % (time.time() - 2 * DAY))
        self.expect("processed", EVENT)

    def test_replay_after_the_window(self):
        self.endpoint(RECURRING + retry_case.TIMED + "retry_window = 1d\n")
        self.expect("processed", EVENT)
        self.advance(DAY + 3600)
        self.expect("duplicate", EVENT, at=int(time.time()) - 7200)
        self.outage()
        self.expect("spooled", EVENT, at=int(time.time()) - 7200)
        self.recover()
        self.expect("processed", EVENT)

    @hook.slow
    def test_concurrent_and_batched(self):
        self.endpoint(RECURRING.replace("auto", "async"))
        many, one = self.responder(4), self.responder()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for n in range(12):
                requests = [self.request(EVENT)] * 8
                answers = one.answers(requests) if n % 4 == 3 else pool.map(lambda r: many.request(*r), requests)
                self.assertEqual(sorted(a.word for a in answers), ["accepted"] + ["duplicate"] * 7)
                self.advance(DAY + 1)

    def test_list_and_purge(self):
        self.endpoint(RECURRING + "each = body\n")
        events = [EVENT, {"id": "x" * 255, "type": "due"}, EVENT, {"id": "a~1", "type": "paid"}]
        for days in 390, 40:
            self.expect("processed", events)
            self.advance(days * DAY)
        self.hookonce("purge")
        self.expect("processed", events[:3])
        self.expect("duplicate", events[:3])
        self.assertEqual((len(self.effects()), len(set(self.effects())), max(map(len, self.effects()))), (7, 7, 255))


class EveryDelivery(retry_case.Case):
    def test_list_and_spool(self):
        self.endpoint("id = body:id + delivery\neach = body\n")
        for _ in range(2):
            self.expect("processed", [EVENT, EVENT])
        self.outage()
        self.expect("spooled", [EVENT, EVENT])
        file = pathlib.Path(self.files()[0])
        content = file.read_bytes()
        self.recover()
        file.write_bytes(content)
        self.recover()
        self.assertEqual(len(self.effects()), 6)

    @hook.slow
    def test_connection_lost_at_every_point(self):
        program, log = hook.BUILD + "-faults/hookonce.fcgi", pathlib.Path(self.dir, "points")
        for keys in "id = delivery\nmode = auto\n", "id = delivery\neach = body\n", RECURRING:
            self.endpoint(keys)
            log.write_text("")
            hook.cgi({**self.env, "HOOKONCE_FAULT": "0", "HOOKONCE_FAULT_LOG": str(log)}, *self.request(EVENT), program=program)
            for point in range(1, log.read_text().splitlines().index("the answer") + 1):
                self.advance(2 * DAY)
                before = self.db.count("webhook_inbox")
                answer = hook.cgi({**self.env, "HOOKONCE_FAULT": "%d:cut" % point}, *self.request(EVENT), program=program)
                if answer.word == "spooled":
                    self.recover()
                self.assertEqual((answer.status, self.db.count("webhook_inbox")), (200, before + 1), (keys, point))


class PreviousId(retry_case.Case):
    def correct(self, old, new, event, **headers):
        self.db.empty("webhook_inbox")
        self.endpoint("id = %s\n" % old)
        self.expect("processed", event, **headers)
        self.endpoint("id = %s\nprevious_id = %s\nretry_changes = tries.n\nretry_window = 1d\n" % (new, old))

    def test_retries(self):
        for new in "for due use body:id + body:at", "content\neach = body":
            self.correct("body:id", new, {**EVENT, "at": 1, "tries": [{"n": 1}]})
            self.advance(9 * DAY)
            self.expect("duplicate", {"tries": [{"n": 2}], "at": 1, **EVENT})
            self.expect("processed", {**EVENT, "at": 2, "tries": [{"n": 1}]})
            self.expect("duplicate", {**EVENT, "at": 2, "tries": [{"n": 2}]})

    def test_purged_or_expired(self):
        self.correct("body:id", "digest", EVENT)
        self.advance(40 * DAY)
        self.hookonce("purge")
        self.expect("duplicate", EVENT)
        self.expect("processed", {**EVENT, "at": 2})
        for old, word in ("body:id", "processed"), ("header:Delivery", "duplicate"):
            self.correct(old, "digest\nrecurring = *", EVENT, Delivery="1")
            self.expect("duplicate", EVENT, Delivery="1")
            self.advance(2 * DAY)
            self.expect(word, EVENT, Delivery="1")

    def purge(self, digest=True):
        """Before schema version 13, purge left no digest. Migration 046 gives such a receipt an empty one."""
        self.advance(40 * DAY)
        self.hookonce("purge")
        if not digest:
            self.db.sql("UPDATE webhook_inbox SET purged_digest = ''")

    def test_purged_digest_key(self):
        self.correct("digest", "body:id", EVENT)
        self.purge(digest=False)
        self.expect("duplicate", EVENT)
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    def test_purged_and_ambiguous(self):
        """A resend cannot be told from a new event, so a person decides."""
        for digest, more in (False, ""), (True, "\neach = body"):
            event = {"id": str(digest), "type": str(digest), "at": 1}
            self.correct("body:id", "body:id + body:at" + more, {**event, "tries": [{"n": 1}]})
            self.purge(digest)
            self.expect("duplicate", {**event, "tries": [{"n": 2}]} if digest else event)
            self.assertEqual(self.db.count("webhook_variants", "event_id = '%s' AND payload ? 'at' AND review_id IS NOT NULL" % digest), 1)

    def test_purged_within_the_window(self):
        self.correct("body:id", "digest", EVENT)
        self.advance(7200)
        self.hookonce("purge", "--payload", "1h")
        self.expect("duplicate", EVENT)
        self.expect("processed", {**EVENT, "at": 2})
