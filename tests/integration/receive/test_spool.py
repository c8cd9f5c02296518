"""The disk spool: a delivery acknowledged during a database outage is stored later, exactly once."""
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.parse

import hook
import proxy
import servers
from spool_case import Case, NOWHERE, mac, needs_root, push


def payment(event_id):
    body = hook.paid(event_id)
    return hook.signed(body, path="/stripe"), body


class Write(Case):
    @hook.slow
    def test_which_endpoints(self):
        self.configure(NOWHERE, stripe="", github="")
        self.send(payment("e1"), 503)
        self.fill("g1")
        self.send(push("forged", HTTP_X_HUB_SIGNATURE_256="sha256=" + 64 * "0"), 400)
        self.configure(NOWHERE, stripe="spool = on", github="spool = off\nsends_once = off\nmode = async", supabase="")
        self.send(payment("e1"))
        self.send(push("g2"), 503)
        self.assertEqual([os.stat(f).st_mode & 0o777 for f in self.files()], [0o600] * 2)
        self.assertIn("spool = off", self.hookonce("config").stdout.split("[endpoint supabase]")[1])
        self.db.sql("ALTER TABLE ledger_entries ADD CHECK (false)")
        self.drain(stripe="", github="")
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'e1' AND processed_at IS NULL"), 1)  # sync replays as auto

    @hook.needs_strace
    @hook.slow
    def test_flushed_before_the_response(self):
        self.fill("first")
        trace = self.dir + "/trace"
        self.send(push("g"), program="strace", argv=("-y", "-o", trace, hook.FCGI))
        with open(trace) as f:
            self.assertRegex(f.read(), r"(?s)O_EXCL.*?write\(\d+<\S+/spool/tmp/.*?fsync\(\d+<\S+/spool/tmp/.*?renameat"
                                       r".*?fsync\(\d+<\S+/spool/new>.*?Status: 200")
        for n in (1, 2):
            self.send(push("failed"), 503, program="strace", argv=("-o", trace, "-e", "inject=fsync:error=EIO:when=%d" % n, hook.FCGI))
        self.assertEqual(self.files("tmp"), [])

    @hook.needs_strace
    def test_killed_at_each_step(self):
        """Without a response the file is whole or absent."""
        self.fill("first")
        for event_id, call, n in (("unflushed", "fsync", 1), ("flushed", "/^renameat", 1), ("renamed", "fsync", 2)):
            self.send(push(event_id), None, program="strace", argv=("-o", os.devnull, "-e", "inject=%s:signal=KILL:when=%d" % (call, n), hook.FCGI))
        self.drain()
        self.assertEqual((self.effects(), self.files("bad")), (["first", "renamed"], []))

    @hook.slow
    def test_quotas(self):
        self.fill("g1", "g2")
        before = self.files()
        for key, value in (("spool_max_files", "2"), ("spool_max_size", "1K"), ("spool_min_free", "999999G")):
            self.configure(NOWHERE, "%s = %s" % (key, value))
            answer = self.send(push("g3", b'{"a": "%s"}' % (b"x" * 800)), 503)
            self.assertEqual((answer.word, answer.headers["retry-after"]), ("database_unavailable", "10"))
            self.assertIn(key, answer.log)
            self.assertIn(key, self.hookonce("status", "--check", code=2).stdout)
        self.assertEqual(self.files(), before)
        self.configure(keys="spool_max_files = 2")
        self.send(push("g3"), word="processed")

    @hook.slow
    def test_unsafe_directories(self):
        self.fill("g1")
        os.symlink(self.spool, self.dir + "/link")
        memory = tempfile.mkdtemp(dir="/dev/shm")
        self.addCleanup(shutil.rmtree, memory)
        self.assertIn("document root", self.send(push("g2", DOCUMENT_ROOT=self.dir + "/"), 503).log)
        self.assertIn("document root", self.hookonce("status", "--check", code=2).stdout)
        os.chmod(self.spool, 0o770)
        for spool, why in ((self.dir + "/link/", "symbolic"), (memory, "tmpfs"), (self.dir + "/no/parent", "cannot create"), (self.spool, "chmod 700")):
            self.configure(NOWHERE, spool=spool)
            self.assertIn(why, self.send(push("g2"), 503).log)
            self.assertRegex(self.hookonce("doctor", code=1).stdout, "FAILED +spool.*" + why)
        self.drain()
        self.assertEqual(self.effects(), [])

    def test_bad_keys(self):
        for more in ({"spool": "relative"}, {"spool": "env:ABSENT"}, {"keys": "spool_min_free = 5x"},
                     {"keys": "spool_max_size = 999999999999G"}, {"github": "spool = /var/spool"}):
            self.configure(**more)
            self.assertRegex(self.hookonce("config", code=3).stderr, r"conf:\d+: spool")

    def test_a_directory_for_each_site(self):
        self.configure("env:DB", spool="env:SPOOL")
        responder = self.responder()
        for site in "ab":
            self.assertAnswer(responder.request(*push(site, DB=NOWHERE, SPOOL=self.spool + site)), 200, "spooled")
        responder.stop()
        self.env.update(DB=self.db.url, SPOOL=self.spool + "b")
        self.drain_queue()
        self.assertEqual(self.effects(), ["b"])

    def test_a_pooler_without_a_server(self):
        """Supavisor admits a client, and then ends its transaction with an error that lacks the field V."""
        def refuse_statements(kind, number):
            if kind:
                pooler.reply(proxy.error_response(S="FATAL", C="XX000", M="(ECHECKOUTRETRIES) failed to check out a connection"))
            return not kind

        pooler = proxy.Proxy(self.db.url, from_client=refuse_statements)
        self.addCleanup(pooler.close)
        self.configure(pooler.url, stripe="mode = sync", github="mode = sync")
        self.assertAnswer(hook.cgi(self.env, *payment("e1")), 503, "database_lost")
        self.fill("g1")

    def test_outage_marker_skips_the_database(self):
        """Also for a batch. The wall clock is frozen, so the marker stays fresh."""
        self.fill("g1")
        os.utime(self.spool + "/outage", (0, 1767225600))
        self.configure(github="mode = async")
        preload = subprocess.check_output(["faketime", "now", "printenv", "LD_PRELOAD"], text=True).strip()
        responder = self.responder(LD_PRELOAD=preload, FAKETIME="2026-01-01 00:00:00", TZ="UTC", DONT_FAKE_MONOTONIC="1", NO_FAKE_STAT="1",
                                   ASAN_OPTIONS="verify_asan_link_order=0")
        self.assertEqual([a.word for a in responder.answers([push("b%d" % i) for i in range(4)])], ["spooled"] * 4)


class Replay(Case):
    def test_oldest_first_with_history(self):
        """With the least privileges, and a file that a crash left behind after its COMMIT."""
        ids = ["g%d" % i for i in (3, 1, 4, 2, 5)]
        self.fill(*ids)
        shutil.copy(self.files()[0], self.files()[-1] + "0")
        env, role = self.role()
        hook.psql(self.db.url, "\\set responder %s\n" % role + hook.include("db/roles.sql"))
        self.configure(env["DATABASE_URL"])
        self.age("outage", 10)
        self.assertAnswer(self.responder().request(*push("live")), 200, "spooled")
        hook.wait_for(lambda: not self.files())
        self.assertEqual(self.effects(), [*ids, "live"])
        self.assertEqual(self.db.count("hookonce_history JOIN webhook_inbox USING (event_id)", "at < received_at"), 6)
        self.configure()
        self.assertIn("spooled to disk", self.hookonce("show", "g1").stdout)

    @hook.slow
    def test_same_rows_as_direct_delivery(self):
        """And no secret on disk."""
        def batch(body):
            return hook.variables(body, path="/gocardless", headers={"Webhook-Signature": mac(body)}), body
        form = urllib.parse.urlencode({"data": json.dumps({"verification_token": hook.SECRET, "message_id": "m", "type": "Donation"})}).encode()
        requests = [push("g", b'{"nul": "\\u0000"}', QUERY_STRING="shop=1"), payment("e"), batch(b'{"events": []}'), batch(b'{"other": 1}'),
                    batch(b'{"events": [{"id": "a", "resource_type": "r", "action": "x"}, {"id": 100000000000000000001}, {}, 7, null]}'),
                    (hook.variables(form, path="/kofi", CONTENT_TYPE="application/x-www-form-urlencoded"), form)]
        endpoints = {"github": "", "stripe": "mode = auto", "gocardless": "", "kofi": ""}
        rows = "SELECT endpoint, event_id, event_type, payload, raw_body, request, account, livemode, outcome FROM webhook_inbox ORDER BY 1, 2"
        self.configure(**endpoints)
        for request in requests:
            self.send(request, word=None)
        self.drain(**endpoints)
        direct = self.db.sql(rows)
        self.db.empty("webhook_inbox")
        self.configure(NOWHERE, **endpoints)
        for request in requests:
            self.send(request)
        for name in self.files():
            with open(name, "rb") as f:
                self.assertNotRegex(f.read().decode("latin-1"), "|".join([hook.SECRET, *(mac(body) for _, body in requests)]))
        self.drain(**endpoints)
        self.assertEqual((len(direct), self.db.sql(rows)), (9, direct))

    def test_plain_cgi(self):
        self.fill("g1")
        self.configure()
        self.age("outage", 10)
        self.send(push("g2"))
        hook.wait_for(lambda: not self.files())
        self.assertEqual(self.effects(), ["g1", "g2"])

    @hook.slow
    def test_idle_responder_with_a_corrected_login(self):
        self.configure(self.db.url + "_typo")
        self.assertAnswer(self.responder().request(*push("g1")), 200, "spooled")
        self.configure()
        hook.wait_for(lambda: self.effects() == ["g1"], 20)

    @hook.slow
    def test_worker_knows_a_new_endpoint(self):
        self.configure("env:DB", stripe="")
        worker = subprocess.Popen([hook.OPERATOR, "worker"], env={**self.env, "DB": self.db.url}, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        hook.wait_for(lambda: self.db.count("pg_stat_activity", "application_name = 'hookonce worker'"))
        self.configure("env:DB")
        self.send(push("g1", DB=NOWHERE))
        hook.wait_for(lambda: self.effects() == ["g1"])

    def test_bad_files_block_nobody(self):
        self.configure(NOWHERE, github="", stripe="mode = async")
        self.fill("flipped", "cut", "newer", "linked")
        self.send(payment("gone"))
        self.fill("good")
        flipped, cut, newer, linked = self.files()[:4]
        subprocess.run(["sed", "-i", "s/main/mein/", flipped], check=True)
        subprocess.run(["sed", "-i", "1s/1/3/", newer], check=True)
        os.truncate(cut, 60)
        os.symlink(shutil.move(linked, self.dir), linked)
        os.mkfifo(self.spool + "/new/0")
        for name, seconds in (("tmp/old", 90000), ("tmp/young", 80000)):
            shutil.copy(cut, os.path.join(self.spool, name))
            self.age(name, seconds)
        self.drain()
        self.assertEqual((self.effects(), self.files(), self.files("tmp")), (["good"], [newer], [self.spool + "/tmp/young"]))
        self.assertIn("5 in bad/", self.hookonce("status", "--check", code=1).stdout)

    def test_rejected_file_blocks_nobody(self):
        self.fill("poison", "good")
        self.db.sql("ALTER TABLE webhook_inbox ADD CONSTRAINT picky CHECK (event_id <> 'poison')")
        self.assertIn("picky", self.drain().stderr)
        self.assertEqual(self.effects(), ["good"])
        self.assertIn("1 cannot be stored", self.hookonce("causes", "--json").stdout)
        self.db.sql("ALTER TABLE webhook_inbox DROP CONSTRAINT picky")
        self.drain()
        self.assertEqual((self.effects(), self.files("retry")), (["good", "poison"], []))

    def test_drain_ends_beside_a_file_that_cannot_be_moved(self):
        self.fill("cut", "good")
        cut = self.files()[0]
        os.truncate(cut, 60)
        os.makedirs(os.path.join(self.spool, "bad", os.path.basename(cut)))
        self.configure()
        self.assertEqual(self.drain_queue("--max-time", "10s").stderr.count("cannot move a file"), 2)
        self.assertEqual((self.effects(), self.files()), (["good"], [cut]))

    def test_outage_moves_nothing(self):
        self.db.sql("ALTER TABLE webhook_inbox RENAME TO elsewhere")
        self.configure()
        self.fill("g1", "g2")
        for database in (NOWHERE, self.db.url + "_typo", self.db.url):
            self.drain(database, code=4)
            self.assertEqual(len(self.files()), 2)

    @hook.needs_strace
    def test_killed_between_commit_and_unlink(self):
        self.fill("g1", "g2")
        self.configure()
        self.drain_queue(code=-9, wrap=("strace", "-o", os.devnull, "-P", self.spool + "/new", "-e", "inject=unlinkat:signal=KILL"))
        self.assertEqual((self.effects(), len(self.files())), (["g1"], 2))
        self.drain()
        self.assertEqual((self.effects(), self.files()), (["g1", "g2"], []))

    @needs_root
    def test_root_changes_user(self):
        self.fill("g1")
        subprocess.run(["chown", "-R", "nobody", self.dir], check=True)
        self.assertIn("owned by another user", self.drain().stderr)  # the new configuration is root's
        self.assertEqual(self.effects(), [])
        shutil.chown(self.conf, "nobody")
        self.drain_queue()
        self.assertEqual(self.effects(), ["g1"])

    def test_erase(self):
        self.send(push("g1", b'{"email": "a@example.com"}'))
        self.configure()
        self.assertIn("1 spooled", self.hookonce("erase", "--dry-run", "a@example.com").stderr)
        self.hookonce("erase", "--yes", "a@example.com")
        self.assertEqual((self.db.sql("SELECT payload FROM webhook_inbox"), self.files()), ([("{}",)], []))

    @hook.slow
    def test_old_schema_is_an_outage(self):
        """Until migrate, files stay in new/ and counts in memory. Then the same process catches up."""
        old = hook.Database(migrate=False)
        self.addCleanup(old.close)
        for name in sorted(os.listdir(hook.ROOT + "/db/migrations"))[:12]:
            hook.psql(old.url, "BEGIN;\n%sCOMMIT" % hook.include("db/migrations", name))
        healthz = hook.variables(method="GET", path="/healthz")
        self.configure(old.url, "healthz = on", stripe="")
        self.assertAnswer(hook.cgi(self.env, healthz, b""), 503, "schema_too_old")
        self.configure(old.url, "healthz = on", stripe="", github="")
        responder = self.responder()
        for n in range(3):  # more failures than open a circuit breaker
            self.assertAnswer(responder.request(*payment("e%d" % n)), 503, "schema_too_old")
            self.assertAnswer(responder.request(*push("g%d" % n)), 200, "spooled")
        self.assertAnswer(responder.request(healthz, b""), 200, "spooling")
        self.drain_queue(code=4)
        hook.wait_for(lambda: "cannot replay" in responder.log and "cannot record response counts" in responder.log, 20)
        self.assertEqual((len(self.files()), self.files("retry"), self.files("bad"), old.count("webhook_inbox")), (3, [], [], 0))

        self.hookonce("migrate")
        self.assertAnswer(responder.request(healthz, b""), 200, "healthy")
        self.assertAnswer(responder.request(*payment("e0")), 200, "processed")
        counts = [("processed", "1"), ("schema_too_old", "3"), ("spooled", "3")]
        hook.wait_for(lambda: not self.files() and old.sql("SELECT reason, sum(answers) FROM webhook_answers GROUP BY 1 ORDER BY 1") == counts, 30)
        self.assertEqual((old.count("webhook_inbox"), old.count("webhook_failures"), self.files("retry"), self.files("bad")), (4, 3, [], []))

    @hook.slow
    def test_unknown_result(self):
        """The server commits, but its responses stop arriving."""
        mute = proxy.Proxy(self.db.url, from_server=lambda kind, n: kind != b"C")
        self.addCleanup(mute.close)
        self.configure(mute.url)
        self.fill("g1")
        mute.cut()
        self.drain()
        self.assertEqual(self.effects(), ["g1"])

    @hook.slow
    def test_locked_inbox(self):
        self.configure()
        responder = self.responder()
        with servers.Lock(self.db, "LOCK webhook_inbox"):
            self.assertAnswer(responder.request(*push("g1")), 200, "spooled")
            hook.wait_for(lambda: "cannot replay" in responder.log)
            self.assertEqual(len(self.files()), 1)
        hook.wait_for(lambda: self.effects() == ["g1"], 20)


class Visibility(Case):
    def page(self, name):
        return hook.cgi(self.env, hook.variables(method="GET", path="/" + name, REMOTE_USER="anna", AUTH_TYPE="Basic"),
                        program=os.path.join(hook.BUILD, "hookonce-page.cgi"))

    @hook.long
    def test_without_a_database(self):
        self.fill("g1", "g2")
        os.rename(self.files()[0], "%s/new/%d.0" % (self.spool, (time.time() - 7200) * 1e6))
        size = sum(map(os.path.getsize, self.files()))
        for text in (self.hookonce("status", code=4).stdout, self.hookonce("status", "--check", code=2).stdout,
                     self.hookonce("doctor", code=1).stdout, self.page("").body.decode()):
            self.assertIn("2 spooled (%d bytes, oldest 2h" % size, text)
        for text in (self.hookonce("status", "--json", code=4).stdout, self.page("status.json").body):
            self.assertEqual([(s["files"], s["bytes"]) for s in json.loads(text)["spools"]], [(2, size)])
        for text in (self.hookonce("status", "--prometheus").stdout, self.page("metrics").body.decode()):
            self.assertEqual(re.findall(r"(?m)^hookonce_(?:database_up|spool_files) (\d+)", text), ["0", "2"])
        subprocess.run(["promtool", "check", "metrics"], input=text, text=True, check=True)

    @hook.slow
    def test_other_hosts_see_the_depth(self):
        def elsewhere():
            status = json.loads(self.hookonce("status", "--json", "--database", self.db.url).stdout)
            return status["responders"], [(s["name"], s["bad"]) for s in status["spools"]]
        self.fill("g1")
        self.drain(stripe="")
        self.assertEqual(elsewhere(), (-1, [(socket.gethostname() + ":" + self.spool, 1)]))
        shutil.move(self.files("bad")[0], self.spool + "/new")
        self.drain()
        self.assertEqual((elsewhere(), self.effects()), ((-1, []), ["g1"]))

    @hook.long
    def test_a_renamed_spool_leaves_no_report(self):
        """Its name is HOST:DIRECTORY, so moving it is like renaming the host."""
        def reported():
            return self.db.sql("SELECT process FROM webhook_responders WHERE spool_files + spool_bad > 0")
        self.fill("g1")
        self.drain(stripe="")
        self.assertEqual(reported(), [(socket.gethostname() + ":" + self.spool,)])
        shutil.move(self.files("bad")[0], self.spool + "/new")
        self.spool = shutil.move(self.spool, self.spool + "-moved")
        self.drain()
        self.assertEqual((reported(), self.effects()), ([], ["g1"]))

    def test_healthz(self):
        healthz = hook.variables(method="GET", path="/healthz"), b""
        self.configure(NOWHERE, "healthz = on", stripe="")
        self.send(healthz, 503)
        self.configure(NOWHERE, "healthz = on\nspool_max_files = 1")
        self.send(healthz, word="spooling")
        self.fill("g1")
        self.send(healthz, 503)

    def test_causes_names_lost_events(self):
        self.configure(spool="off", shopify="sends_once = on")
        self.db.sql("INSERT INTO webhook_answers VALUES (now() - interval '50 min', 'shopify', 'p', 503, 'database_unavailable', 3, now(), NULL,"
                    " now() - interval '3 min')")
        cause, = json.loads(self.hookonce("causes", "--json").stdout)
        self.assertIn("lost", cause["error"])
        self.assertIn(cause["since_seconds"], range(180, 180 + hook.PATIENCE))


class Reload(Case):
    @hook.slow
    def test_waits_for_a_login(self):
        other = hook.Database()
        self.addCleanup(other.close)
        self.db.sql("ALTER DATABASE %s ALLOW_CONNECTIONS false" % other.name)
        self.configure(spool="off")
        responder = self.responder()

        def deliver():
            time.sleep(0.1)
            answer = responder.request(*push("g1"))
            self.assertAnswer(answer, 200)
            return answer.log + responder.log
        deliver()
        self.configure(other.url, spool="off")
        hook.wait_for(lambda: "cannot log in to the new database" in deliver())
        self.db.sql("ALTER DATABASE %s ALLOW_CONNECTIONS true" % other.name)
        hook.wait_for(lambda: deliver() and other.count("webhook_inbox"))
