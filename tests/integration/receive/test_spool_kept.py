"""The copies that the daily backup keeps. Guarantee 1: they hold what the database has, and a failure to write one is logged."""
import glob
import json
import os
import pathlib
import shutil
import unittest.mock

import hook
import private_server
from spool_case import NOWHERE, Case, mac, push

ENDPOINTS = {"github": "mode = auto", "gocardless": "mode = auto"}
# Runs a program on a host whose /var/lib is the test's, and whose /etc/hookonce.conf is the test's configuration.
WRAPPER = """#!/bin/sh
exec unshare --mount sh -ec 'mount --bind {0}/lib /var/lib; mount -t overlay -o lowerdir={0}/etc:/etc overlay /etc; exec "$0" "$@"' {1} "$@"
"""


@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class Kept(Case):
    """The key spool names another directory than that of the copies."""

    def setUp(self) -> None:
        super().setUp()
        self.configure(**ENDPOINTS)
        self.kept = pathlib.Path(self.dir, "lib/hookonce/spool/kept")
        for directory in "etc", "lib/hookonce", "lib/hookonce-backup":
            os.makedirs(os.path.join(self.dir, directory))
        os.symlink(self.conf, self.dir + "/etc/hookonce.conf")
        pathlib.Path(self.dir, "lib/hookonce-backup/state").write_text("1 1\n\n")
        self.responder = self.wrap(hook.FCGI)
        self.enterContext(unittest.mock.patch.object(hook, "OPERATOR", self.wrap(hook.OPERATOR)))

    def wrap(self, program: str) -> str:
        wrapper = pathlib.Path(self.dir, os.path.basename(program))
        wrapper.write_text(WRAPPER.format(self.dir, program))
        wrapper.chmod(0o755)
        return str(wrapper)

    def send(self, request, **more):
        return super().send(request, program=self.responder, **more)

    def copies(self) -> list[str]:
        return sorted(glob.glob("%s/[0-9]*" % self.kept))

    def content(self) -> bytes:
        return b"".join(path.read_bytes() for path in self.kept.iterdir())

    def debits(self, *names: str) -> None:
        body = json.dumps({"events": [{"id": name, "resource_type": "payments", "action": "failed", "customer": "CU_%s_1" % name} for name in names]}).encode()
        self.send((hook.variables(body, path="/gocardless", headers={"Webhook-Signature": mac(body)}), body), word=None)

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
        self.assertEqual(self.effects(), ["stored", "spooled"])

    def test_the_room_for_an_outage_comes_first(self) -> None:
        self.configure(keys="spool_max_size = 1000000G", **ENDPOINTS)
        self.assertIn("the room left that an outage may need", self.send(push("stored"), word="processed").log)
        self.assertEqual(self.copies(), [])
        self.configure(NOWHERE, keys="spool_max_size = 1000000G", **ENDPOINTS)
        self.send(push("spooled"))

    def test_so_does_the_room_for_the_next_dump(self) -> None:
        self.send(push("first"), word="processed")
        (self.kept / "dump-room").write_text(str(2 ** 60))
        self.assertIn("the room left that the next dump needs", self.send(push("second"), word="processed").log)
        self.assertEqual(len(self.copies()), 1)

    def test_only_the_dumped_inbox_has_copies(self) -> None:
        other, self.conf = hook.Database(), self.dir + "/other.conf"
        self.addCleanup(other.close)
        self.env["HOOKONCE_CONF"] = self.conf
        self.configure(other.url, spool="off", **ENDPOINTS)
        self.send(push("other"), word="ignored")
        self.assertEqual(self.copies(), [])
        self.configure(spool="off", **ENDPOINTS)
        self.send(push("same"), word="processed")
        self.assertEqual(len(self.copies()), 1)

    def test_the_files_in_a_moved_spool_are_taken_over(self) -> None:
        """Release 2.1.0 kept them there."""
        self.debits("EV1")
        self.debits("EV2")
        (self.kept / "notes.9000000000").write_text("\nformer")
        os.makedirs(self.spool, 0o700, exist_ok=True)
        self.kept.rename(self.spool + "/kept")
        self.debits("EV3")
        (self.kept / "notes.9000000000").write_text("\npresent")
        self.hookonce("erase", "--yes", "CU_EV1_1", "--config", self.conf)
        self.assertEqual([name in self.content() for name in (b"CU_EV1", b"CU_EV2", b"CU_EV3", b"\npresent\nformer")], [False, True, True, True])
        self.assertFalse(os.path.exists(self.spool + "/kept"))

    def test_a_duplicates_copy_goes_with_its_receipt(self) -> None:
        """It would otherwise look like a loss."""
        self.send(push("old"), word="processed")
        os.unlink(self.copies()[0])
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '900 days', processed_at = now() - interval '900 days'")
        self.send(push("old"), word="duplicate")
        self.hookonce("purge", "--config", self.conf)
        self.assertEqual((self.db.count("webhook_inbox"), self.copies()), (0, []))

    def test_erase_leaves_the_rest_of_a_list(self) -> None:
        self.debits("EV1", "EV2", "EV3")
        self.debits("EV2")
        self.assertIn("\n0 remaining", self.hookonce("erase", "--yes", "CU_EV2_1", "--config", self.conf).stdout)
        self.assertNotIn(b"CU_EV2", self.content())
        self.store_again()
        self.assertEqual(self.db.sql("SELECT event_id, payload ->> 'customer' FROM webhook_inbox ORDER BY 1"), [("EV1", "CU_EV1_1"), ("EV3", "CU_EV3_1")])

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
