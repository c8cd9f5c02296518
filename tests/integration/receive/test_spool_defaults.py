"""Without the key spool, an endpoint spools if its provider never retries. New events do not overtake spooled ones."""
import contextlib
import fcntl
import os
import re
import shutil

import hook
from spool_case import Case, NOWHERE, push


def section(provider, *keys):
    return "\n".join(("[endpoint %s]" % provider, "path = /" + provider, "provider = " + provider, "secret = " + hook.SECRET, *keys))


def payment(event_id):
    body = hook.paid(event_id)
    return hook.signed(body, path="/stripe"), body


class DefaultSpool(Case):
    def setUp(self):
        super().setUp()
        self.conf, self.spool = self.dir + "/site.conf", self.dir + "/site.spool"

    def test_only_an_event_that_would_be_lost_is_spooled(self):
        sections = section("github"), section("stripe", "forward = http://127.0.0.1:1/")
        self.write_conf(*sections, database=NOWHERE)
        self.fill("g1")
        self.send(payment("e1"), 503)
        self.assertIn("spool = " + self.spool, self.hookonce("config").stdout)
        self.write_conf(*sections)
        self.drain_queue()
        self.assertEqual((self.effects(), self.files()), (["g1"], []))

    def test_keys_win(self):
        for lines in ("spool = off", section("github")), (section("github", "spool = off"),):
            self.write_conf(*lines, section("stripe"), database=NOWHERE)
            self.assertNotIn("spool = /", self.hookonce("config").stdout)
        for key in "spool = on", "sends_once = on":
            self.write_conf(section("stripe", key), database=NOWHERE)
            self.send(payment("e1"))

    def test_other_sites_have_no_spool_to_look_after(self):
        self.write_conf(section("stripe"))
        self.send(payment("e1"), word="processed")
        self.drain_queue()
        self.assertNotRegex(self.hookonce("config").stdout + self.hookonce("status").stdout, "(?m)^spool")
        self.assertFalse(os.path.exists(self.spool))

    def test_every_spelling_of_the_path_finds_the_directory(self):
        self.write_conf(section("github"))
        os.symlink(self.conf, self.dir + "/link.conf")
        for name in "site", "link":
            for path in name + ".conf", "./%s.conf" % name, "%s//%s.conf" % (self.dir, name), "%s/%s.conf" % (self.dir, name):
                printed = self.hookonce("config", "--config", path, wrap=("env", "-C", self.dir)).stdout
                self.assertEqual(re.search("spool = (/.*)", printed)[1], "%s/%s.spool" % (self.dir, name), path)

    def test_files_of_a_removed_endpoint_are_still_reported(self):
        self.write_conf(section("github"), database=NOWHERE)
        self.fill("g1")
        self.write_conf(section("stripe"))
        self.drain_queue()
        self.assertIn("1 in bad/", self.hookonce("status", "--check", code=None).stdout)

    def test_the_default_directory_may_be_another_site_s_spool(self):
        self.write_conf("spool = " + self.spool, section("github"), database=NOWHERE)
        self.fill("theirs")
        self.write_conf(section("github"), database=NOWHERE)
        self.fill("ours")
        self.write_conf(section("github"))
        self.drain_queue()
        self.assertEqual((self.effects(), len(self.files())), (["ours"], 1))

    def test_sites_that_share_a_file_get_only_their_own_events(self):
        """A corrected password leaves the database the same."""
        other = hook.Database()
        self.addCleanup(other.close)
        self.write_conf(section("github"), database="env:DB")
        for event_id, db in ("ours", self.db), ("theirs", other):
            self.send(push(event_id, b'{"by": "anna@example.org"}', DB=db.url + " password=old target_session_attrs=standby"))
        self.drain_queue(DB=self.db.url)
        self.hookonce("erase", "--yes", "--unprocessed", "anna@example.org", DB=self.db.url, code=None)
        self.assertEqual((self.effects(), len(self.files())), (["ours"], 1))
        self.write_conf("spool = " + self.spool, section("github"), database="env:DB")  # as after a move
        self.drain_queue(DB=self.db.url)
        self.assertEqual(self.effects(), ["ours", "theirs"])

    def test_sites_that_differ_only_in_their_schema(self):
        sites = {"public": "", "a": " schema=a", "b": " currentSchema=b", "c": " options=-csearch_path=c", "d": " schema=d,public"}
        self.write_conf(section("github"), database="env:DB")
        for schema, parameter in sites.items():
            self.db.sql("CREATE SCHEMA IF NOT EXISTS " + schema)
            self.hookonce("migrate", "--second", "--database", "%s options=-csearch_path=%s" % (self.db.url, schema))
            self.send(push(schema, DB=self.db.url + parameter + " target_session_attrs=standby"))
        for schema, parameter in sites.items():
            self.drain_queue(DB=self.db.url + parameter)
            self.assertEqual(self.db.sql("SELECT event_id FROM %s.webhook_inbox" % schema), [(schema,)])


class Order(Case):
    @contextlib.contextmanager
    def slow_replay(self):
        """Holds the replay's lock, as a process would that has not yet reached the files."""
        directory = os.open(self.spool, os.O_RDONLY)
        try:
            fcntl.flock(directory, fcntl.LOCK_EX)
            yield
        finally:
            os.close(directory)

    @contextlib.contextmanager
    def after_an_outage(self):
        self.fill("old")
        with self.slow_replay():
            self.configure()
            self.age("outage", 5)
            yield

    def test_plain_cgi(self):
        with self.after_an_outage():
            self.assertIn("earlier events", self.send(push("new")).log)
        self.send(push("newest"))  # its own process replays all three
        hook.wait_for(lambda: not self.files())
        self.assertEqual(self.effects(), ["old", "new", "newest"])
        with self.slow_replay():
            self.send(push("direct"), word="processed")

    def test_fastcgi_and_its_batches(self):
        outage = hook.environment(HOOKONCE_CONF=shutil.copy(self.conf, self.dir + "/outage"))
        self.configure()
        responder = self.responder()
        for n in range(20):  # a function joins batches once it is known to be quick
            responder.answers([push("before%d.%d" % (n, i)) for i in range(3)])
        with self.slow_replay():
            self.assertAnswer(hook.cgi(outage, *push("old")), 200, "spooled")
            self.age("outage", 5)
            for n in range(10):
                for response in responder.answers([push("new%d.%d" % (n, i)) for i in range(4)]):
                    self.assertAnswer(response, 200, "spooled")
        hook.wait_for(lambda: not self.files())
        self.assertEqual((self.effects()[60], len(self.effects())), ("old", 101))

    @hook.slow
    def test_a_steady_sender_keeps_its_order_and_leaves_the_spool(self):
        sent = ["g%d" % n for n in range(50)]
        responder = self.responder()
        for event_id in sent:
            self.assertAnswer(responder.request(*push(event_id)), 200, "spooled")
        self.configure()

        def is_direct():
            sent.append("g%d" % len(sent))
            return responder.request(*push(sent[-1])).word == "processed"
        hook.wait_for(is_direct, 50)
        self.assertEqual(self.effects(), sent)

    def test_for_at_most_a_minute(self):
        with self.after_an_outage():
            self.fill("held")
            self.age("holding", 50)
            self.fill("still held")
            self.age("holding", 61)
            self.send(push("direct"), word="processed")
            self.configure(NOWHERE)
            self.fill("second outage")
            self.configure()
            self.age("outage", 5)
            self.fill("held again")

    def test_the_minute_begins_when_the_outage_ends(self):
        self.fill("old")
        with self.slow_replay():
            self.age("outage", 600)
            self.assertIn("No such file", self.send(push("much later")).log)
            os.remove(self.spool + "/outage")  # a read-only database leaves none
            self.fill("later still")
            self.age("holding", 600)
        self.drain_queue(code=None)
        with self.slow_replay():
            self.configure()
            self.fill("new")

    def test_files_that_were_set_aside_hold_nothing_back(self):
        self.fill("failing", "corrupt")
        with self.slow_replay():
            for file, directory in zip(self.files(), ("retry", "bad")):
                os.rename(file, file.replace("/new/", "/%s/" % directory))
            os.remove(self.spool + "/usage")
            self.configure()
            self.age("outage", 5)
            self.send(push("new"), word="processed")

    def test_an_endpoint_that_does_not_spool_is_not_held(self):
        with self.after_an_outage():
            self.configure(stripe="", github="")
            self.send(payment("e1"), word="processed")
