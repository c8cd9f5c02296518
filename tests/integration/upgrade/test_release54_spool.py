"""Release 2.0.0 named the files of a shared spool by their database, without its schema."""
import hook
import releases
from spool_case import Case, push

ENDPOINT = "[endpoint github]\npath = /github\nprovider = github\nsecret = " + hook.SECRET


@hook.slow
class SharedSpool(Case):
    def test_each_site_replays_its_own_files(self):
        old = releases.released("v54")
        if isinstance(old, str):
            self.skipTest(old)
        other = hook.Database()
        self.addCleanup(other.close)
        self.conf, self.spool = self.dir + "/site.conf", self.dir + "/site.spool"
        self.write_conf(ENDPOINT, database="env:DB")
        ours, theirs = self.db.url + " schema=a", other.url
        self.db.sql("CREATE SCHEMA a")
        self.hookonce("migrate", "--second", "--database", ours)
        for event_id, url in ("ours", ours), ("theirs", theirs):
            self.send(push(event_id, DB=url + " target_session_attrs=standby"), program=old.responder)
        self.send(push("ours, later", DB=ours + " target_session_attrs=standby"))

        self.drain_queue(DB=ours)
        self.assertEqual(self.db.sql("SELECT event_id FROM a.webhook_inbox ORDER BY received_at"), [("ours",), ("ours, later",)])
        self.drain_queue(DB=theirs)
        self.assertEqual((other.sql("SELECT event_id FROM webhook_inbox"), self.files()), ([("theirs",)], []))
