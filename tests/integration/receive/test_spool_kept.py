"""The copies that the daily backup keeps in the spool. Guarantee 1: they hold what the database has, and a gap is never silent."""
import glob
import json
import os
import pathlib
import shutil
import time

import hook
from spool_case import NOWHERE, Case, mac, push

ENDPOINTS = {"github": "mode = auto", "gocardless": "mode = auto"}


class Kept(Case):
    def setUp(self) -> None:
        super().setUp()
        self.configure(**ENDPOINTS)
        os.mkdir(self.spool, 0o700)
        os.mkdir(self.spool + "/kept", 0o700)
        self.marker = pathlib.Path(self.spool, "kept", "complete-since")
        self.marker.touch()
        self.age("kept/complete-since", 100)

    def copies(self) -> list[str]:
        return sorted(glob.glob(self.spool + "/kept/[0-9]*"))

    def content(self) -> bytes:
        return b"".join(path.read_bytes() for path in self.marker.parent.iterdir())

    def has_gap(self) -> bool:
        return self.marker.stat().st_mtime > time.time() - 50

    def debits(self, *names: str) -> None:
        body = json.dumps({"events": [{"id": name, "resource_type": "payments", "action": "failed", "customer": "CU_%s_1" % name} for name in names]}).encode()
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/gocardless", headers={"Webhook-Signature": mac(body)}), body), 200)

    def store_again(self) -> None:
        self.db.empty("webhook_inbox", "effects")
        for copy in self.copies():
            shutil.copy(copy, self.spool + "/new")
        self.drain(**ENDPOINTS)

    def test_a_copy_is_a_spool_file(self) -> None:
        """A spooled request gets its copy once it is stored. A duplicate has one too, because its first response may have been lost."""
        self.send(push("stored"), word="processed")
        self.send(push("stored"), word="duplicate")
        self.configure(NOWHERE, **ENDPOINTS)
        self.send(push("spooled"))
        self.assertEqual(len(self.copies()), 2)
        self.drain(**ENDPOINTS)
        self.assertEqual(len(self.copies()), 3)
        self.store_again()
        self.assertEqual((self.effects(), self.has_gap()), (["stored", "spooled"], False))

    def test_the_room_for_an_outage_comes_first(self) -> None:
        self.configure(keys="spool_max_size = 1000000G", **ENDPOINTS)
        self.send(push("stored"), word="processed")
        self.assertEqual((self.copies(), self.has_gap()), ([], True))
        self.configure(NOWHERE, keys="spool_max_size = 1000000G", **ENDPOINTS)
        self.send(push("spooled"))

    def test_erase_leaves_the_rest_of_a_list(self) -> None:
        self.debits("EV1", "EV2", "EV3")
        self.debits("EV2")
        self.assertIn("\n0 remaining", self.hookonce("erase", "--yes", "CU_EV2_1", "--config", self.conf).stdout)
        self.assertNotIn(b"CU_EV2", self.content())
        self.store_again()
        self.assertEqual(self.db.sql("SELECT event_id, payload ->> 'customer' FROM webhook_inbox ORDER BY 1"), [("EV1", "CU_EV1_1"), ("EV3", "CU_EV3_1")])
        self.assertFalse(self.has_gap())

    def test_erase_removes_a_variants_copy(self) -> None:
        self.send(push("one", b'{"email": "anna@example.org"}'), word="processed")
        self.send(push("one", b'{"email": "bert@example.org"}'), word="duplicate")
        self.hookonce("erase", "--yes", "--unprocessed", "bert@example.org", "--config", self.conf)
        self.assertEqual((b"anna@" in self.content(), b"bert@" in self.content()), (True, False))

    def test_erase_leaves_nothing_in_a_damaged_file(self) -> None:
        """A full disk cuts a copy short, and a killed erase leaves a rewritten one. A new copy may still be being written."""
        self.debits("EV1")
        copy = pathlib.Path(self.copies()[0])
        cut = copy.read_bytes()[:-10]
        self.assertIn(b"CU_EV1_1", cut)
        damaged, unfinished = copy.with_name("1000000000000000.1"), copy.with_name("9000000000000000.1")
        damaged.write_bytes(cut)
        unfinished.write_bytes(cut[:20])
        shutil.copy(copy, copy.with_name("rewritten"))
        self.hookonce("erase", "--yes", "CU_EV1_1", "--config", self.conf)
        self.assertNotIn(b"CU_EV1", self.content())
        self.assertEqual((damaged.read_bytes(), unfinished.read_bytes()), (b"", cut[:20]))

    def test_purge_removes_a_copy_with_its_payload(self) -> None:
        self.send(push("old", b'{"ref": "old_branch"}'), word="processed")
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '40 days', processed_at = now() - interval '40 days'")
        self.send(push("new", b'{"ref": "new_branch"}'), word="processed")
        self.hookonce("purge", "--config", self.conf)
        self.assertEqual((b"old_branch" in self.content(), b"new_branch" in self.content()), (False, True))
