"""The operator's hands: list, show, retry, review, purge, status --check."""
import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios
import threading
import time

import hook
from cli_case import HandsCase, read_terminal
from worker_case import add_receipts


class Hands(HandsCase):
    def fill(self):
        """One receipt in each state, and one that tries to drive the terminal."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, available_at, attempts,"
                    " last_error, processed_at, outcome, received_at) VALUES"
                    " ('stripe','a','evt_waiting','invoice.paid','{\"k\": 1}',now(),0,NULL,NULL,NULL,now()),"
                    " ('stripe','a','evt_working','invoice.paid','{}',now() + '1 min',1,NULL,NULL,NULL,now()),"
                    " ('stripe','a','evt_failing','invoice.created','{}',now() + '1 min',2,'P0001 no',NULL,NULL,now()),"
                    " ('stripe','b','evt_resting','invoice.paid','{}','infinity',10,'23514 x',NULL,NULL,now() - interval '3 m'),"
                    " ('stripe','b','evt_done','invoice.paid','{}',now(),1,NULL,now(),'processed',now()),"
                    " ('stripe','b','evt_ignored','charge_x.y','{\"k\": 2}',now(),0,NULL,now(),'ignored',now()),"
                    " ('stripe','b',E'evt_\\u202e\\u009b31m','invoice.paid',jsonb_build_object('x', E'\\u001b[2J\\u0007'),now(),0,"
                    "  E'bad\\u001b]0;x\\u0007',now(),'processed',now());"
                    "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail) VALUES"
                    " ('stripe','b','evt_resting','attempts_exhausted','{\"error\": \"23514 x\"}'),"
                    " ('stripe','a','evt_done','payment_for_void_invoice','{\"invoice_id\": \"in_1\"}')")

    @hook.long
    def test_list(self):
        """Filters, pages, a table that fits, JSON with everything."""
        self.fill()
        out = self.ok("list")
        self.assertEqual(len(out.splitlines()), 8)
        self.assertNotRegex(out, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")
        self.assertRegex(out, r"evt_resting +invoice.paid +b +dead-lettered +1 +10 +1 +3m \ds +[\d-]{10} [\d:]{8}  23514 x\n")
        for args, ids in ((("--state", "waiting"), ["evt_waiting"]), (("--state", "failing"), ["evt_failing"]),
                          (("--state", "working"), ["evt_working"]), (("--state", "resting"), ["evt_resting"]),
                          (("--state", "ignored"), ["evt_ignored"]), (("--endpoint", "a", "--type", "invoice.created"), ["evt_failing"]),
                          (("--type", "charge_*"), ["evt_ignored"]), (("--type", "chargeX*"), []),
                          (("--since", "1m", "--state", "resting"), [])):
            got = [r["event_id"] for r in json.loads(self.ok("list", "--json", *args))]
            self.assertEqual(got, ids, args)
        pages = [json.loads(self.ok("list", "--json", "--limit", "3", "--page", str(n))) for n in (1, 2, 3, 4)]
        self.assertEqual([len(p) for p in pages], [3, 3, 1, 0])
        self.assertEqual(len({r["event_id"] for p in pages for r in p}), 7)
        row = json.loads(self.ok("list", "--json", "--state", "failing"))[0]
        self.assertEqual((row["attempts"], row["last_error"], row["endpoint"]), (2, "P0001 no", "a"))
        self.assertEqual(self.ok("list", "--state", "resting", "--type", "none"), "no events\n")

    def test_narrow_terminal(self):
        """On a terminal of 60 columns no line is longer; ids are whole, and errors stand below."""
        self.fill()
        pid, fd = pty.fork()
        if pid == 0:
            os.environ.clear()
            fcntl.ioctl(1, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 60, 0, 0))
            os.execv(hook.OPERATOR, ["hookonce", "list", "--database", self.db.url])
        out = read_terminal(fd)
        os.waitpid(pid, 0)
        lines = out.decode().replace("\r", "").splitlines()
        self.assertEqual(len(lines), 8 + 3, out)
        self.assertIn("    23514 x", lines)
        self.assertTrue(all(len(line) <= 60 for line in lines), lines)

    def test_show(self):
        """The whole of a receipt, its payload pretty and its reviews, and nothing that drives."""
        self.fill()
        out = self.ok("show", "evt_resting")
        for part in ("endpoint     b\n", "state        dead-lettered\n", "attempts     10\n", "last error   23514 x\n"):
            self.assertIn(part, out)
        self.assertRegex(out, r"review \d+ +attempts_exhausted, \d+s ago, open")
        self.assertIn('payload      \n{\n    "k": 1\n}\n', self.ok("show", "evt_waiting"))
        nasty = self.db.one("SELECT event_id FROM webhook_inbox WHERE last_error LIKE 'bad%'")
        out = self.ok("show", nasty)
        self.assertNotRegex(out, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")
        got = json.loads(self.ok("show", "--json", "evt_waiting"))
        self.assertEqual((json.loads(got[0]["payload"]), got[0]["event"]), ({"k": 1}, {"k": 1}))
        code, out, err = self.run_("show", "evt_none")
        self.assertEqual((code, out), (1, ""))
        self.assertIn("event evt_none not found", err)

    def test_show_livemode(self):
        """A word for people, and real JSON beside the text that scripts know."""
        self.assertAnswer(self.cgi(hook.paid("evt_live")), 200, "processed")
        self.assertAnswer(self.cgi(hook.event("evt_test", "a.b", {"id": "x"}, livemode=False)), 200, "ignored")
        self.fill()
        for event_id, word, text, value in (("evt_live", "true", "t", True), ("evt_test", "false", "f", False), ("evt_done", None, None, None)):
            with self.subTest(event_id):
                out = self.ok("show", event_id)
                self.assertEqual(re.findall(r"^livemode +(.*)$", out, re.M), [word] if word else [])
                got = json.loads(self.ok("show", "--json", event_id))[0]
                self.assertEqual((got["livemode"], got["live"], type(got["event"])), (text, value, dict))

    def test_odd_receipts(self):
        """No command fails on what jsonb could not hold as it came."""
        for i, text in enumerate((b"a\\u0000b", b"\\ud83d", b"\\udc00 x")):
            body = hook.paid("evt_%d" % i, invoice="in_%d" % i, note="NOTE").replace(b"NOTE", text)
            self.assertAnswer(self.cgi(body), 200, "processed")
            self.assertIn("raw bytes    %d\n" % len(body), self.ok("show", "evt_%d" % i))
        self.assertEqual(len(json.loads(self.ok("list", "--json"))), 3)
        self.ok("status")
        self.db.sql("UPDATE webhook_inbox SET processed_at = NULL, outcome = NULL, available_at = now()")
        self.assertEqual(self.run_("worker", "--drain")[0], 0)
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'processed'"), 3)
        self.assertEqual(self.db.count("ledger_entries"), 3)

    def test_retry(self):
        """It says how many and asks; given back they have all their attempts, and history stays."""
        self.fill()
        code, out, err = self.run_("retry")
        self.assertEqual(code, 1)
        self.assertIn("2 receipts will be requeued", out)
        self.assertIn("nothing was changed", err)
        self.assertEqual(self.db.count("webhook_inbox", "attempts >= 2"), 2)
        self.assertEqual(self.ok("retry", "--yes", "--state", "resting"), "1 requeued\n")
        self.assertEqual(self.db.sql("SELECT attempts, available_at <= now(), last_error FROM webhook_inbox"
                                     " WHERE event_id = 'evt_resting'"), [("0", "t", "23514 x")])
        self.assertEqual(self.db.sql("SELECT note FROM webhook_reviews WHERE resolved_at IS NOT NULL"),
                         [("requeued by retry",)])
        self.assertEqual(self.ok("retry", "--yes", "evt_failing"), "1 requeued\n")
        self.assertEqual(self.run_("retry", "--yes", "evt_done")[0], 1)
        self.assertEqual(self.ok("retry", "--yes", "--endpoint", "none"), "nothing to retry\n")
        self.assertEqual(self.ok("retry", "--ignored", "--type", "charge_x.y", "--yes"), "1 requeued\n")
        self.assertEqual(self.db.one("SELECT processed_at IS NULL AND outcome IS NULL FROM webhook_inbox"
                                     " WHERE event_id = 'evt_ignored'"), "t")

    def test_retry_of_other_states(self):
        """What is never given back: told why, with 0 as ever."""
        self.fill()
        for state, words in (("waiting", "already queued"), ("working", "retried automatically"), ("processed", "--processed"), ("ignored", "--ignored")):
            with self.subTest(state):
                self.assertRegex(self.ok("retry", "--yes", "--state", state), "^nothing to retry: .*" + words)
        self.assertIn("--processed", self.run_("retry", "--yes", "evt_done")[2])
        self.assertEqual(self.run_("retry", "--yes", "--processed", "--state", "failing")[0], 2)

    def test_many_reviews(self):
        """After an outage each receipt's review is looked up, and not compared with all others."""
        self.db.sql("ALTER TABLE webhook_reviews SET (autovacuum_enabled = off);"
                    "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, resolved_at) SELECT 'stripe', 'a', n, 'parked', now()"
                    " FROM generate_series(1, 900) AS n; ANALYZE webhook_reviews;"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, available_at, attempts)"
                    " SELECT provider, endpoint, event_id, substr('abc', 1 + event_id::int % 3, 1), '{}', 'infinity', 1 FROM webhook_reviews; UPDATE webhook_reviews SET resolved_at = NULL")
        plans = " options='-c session_preload_libraries=auto_explain -c auto_explain.log_min_duration=0 -c auto_explain.log_analyze=on'"
        with open(os.path.join(hook.SERVER, "server.log")) as log:
            for some, command in (("300 requeued", "retry --yes --type a*"), ("300 skipped", "skip --yes --note x --type b*"),
                                  ("300 dead-lettered", "purge --resting 0s")):
                log.seek(0, os.SEEK_END)
                self.assertIn(some, self.ok(*command.split(), url=self.db.url + plans))
                plan = log.read()
                self.assertIn("Update on webhook_reviews", plan)
                self.assertLess(sum(map(int, re.findall(r"Removed by Join Filter: (\d+)", plan))), 1000, command)
        self.assertEqual(self.db.count("webhook_reviews", "resolved_at IS NULL"), 0)

    def test_processed_again(self):
        """A handler was wrong; mended, it works its events again, and the ledger still has them once."""
        self.db.sql("CREATE TABLE members (id text PRIMARY KEY, email text); CREATE FUNCTION joined(event jsonb) RETURNS void LANGUAGE sql AS"
                    " $$ INSERT INTO members VALUES (event ->> 'id', NULL) ON CONFLICT (id) DO UPDATE SET email = excluded.email $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'customer.created', 'joined(jsonb)')")
        self.assertAnswer(self.cgi(hook.event("evt_1", "customer.created", {"id": "cus_1"})), 200, "processed")
        self.assertAnswer(self.cgi(hook.paid("evt_2")), 200, "processed")
        self.assertAnswer(self.cgi(hook.event("evt_3", "a.b", {"id": "x"})), 200, "ignored")
        self.db.sql("CREATE OR REPLACE FUNCTION joined(event jsonb) RETURNS void LANGUAGE sql AS"
                    " $$ INSERT INTO members VALUES (event ->> 'id', 'a@example.org') ON CONFLICT (id) DO UPDATE SET email = excluded.email $$")
        code, out, _ = self.run_("retry", "--processed")
        self.assertEqual(code, 1)
        self.assertIn("2 receipts will be requeued and processed again", out)
        self.assertEqual(self.ok("retry", "--processed", "--yes", "evt_1"), "1 requeued\n")
        self.assertEqual(self.ok("retry", "--processed", "--yes"), "1 requeued\n")
        self.assertEqual(self.run_("worker", "--drain")[0], 0)
        self.assertEqual(self.db.sql("SELECT email FROM members"), [("a@example.org",)])
        self.assertEqual((self.db.count("ledger_entries"), self.db.count("outbox"), self.db.count("webhook_inbox", "outcome = 'processed'")), (1, 1, 2))
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '40 days'")
        self.ok("purge")
        self.assertEqual(self.ok("retry", "--processed", "--yes"), "nothing to replay\n")

    def test_purged_stays_ignored(self):
        """Of what was purged there is nothing left that a handler could apply."""
        self.assertAnswer(self.cgi(hook.event("evt_1", "a.b", {"id": "x"})), 200, "ignored")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '40 days'")
        self.ok("purge")
        self.assertEqual(self.ok("retry", "--ignored", "--yes"), "nothing to retry\n")

    def test_less_than_a_second(self):
        """A time below one second is one second, not none at all."""
        self.fill()
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '1 hour'")
        self.assertEqual(self.ok("retry", "--since", "900ms", "--yes"), "nothing to retry\n")

    def test_full_disk(self):
        """What could not be written is a failure."""
        for args in (("help",), ("list", "--json", "--database", self.db.url)):
            with self.subTest(args), open("/dev/full", "w") as full:
                p = subprocess.run([hook.OPERATOR, *args], env=hook.environment(), stdout=full, stderr=subprocess.PIPE, text=True)
                self.assertEqual((p.returncode, p.stderr), (1, "hookonce: standard output: No space left on device\n"))

    def test_unwanted_stays_ignored(self):
        """What was ignored because it is another account's or a test is never given back."""
        foreign = hook.event("evt_f", "invoice.paid", {"id": "in_f", "amount_paid": 5}, account="acct_2")
        self.assertAnswer(self.cgi(foreign), 200, "ignored")
        self.assertAnswer(self.cgi(hook.event("evt_u", "a.b", {})), 200, "ignored")
        self.assertIn("last error   not for this endpoint: account\n", self.ok("show", "evt_f"))
        code, out, err = self.run_("retry", "--ignored", "--yes")
        self.assertEqual((code, out), (0, "1 requeued\n"))
        self.assertIn("1 excluded by the endpoint's livemode or account", err)
        self.assertEqual(self.run_("worker", "--drain")[0], 0)
        self.assertEqual(self.db.count("ledger_entries"), 0)

    def test_review(self):
        """Open reviews are listed, resolved with a note, once."""
        self.fill()
        out = self.ok("review")
        self.assertRegex(out, r"^ *id  reason +event +endpoint +age +detail\n")
        self.assertEqual(len(out.splitlines()), 3)
        rows = json.loads(self.ok("review", "--json"))
        self.assertEqual([r["reason"] for r in rows], ["attempts_exhausted", "payment_for_void_invoice"])
        number = str(rows[1]["id"])
        self.assertEqual(self.run_("review", "resolve", number)[0], 2)
        self.assertEqual(self.ok("review", "resolve", number, "--note", "refunded"), "review %s is resolved\n" % number)
        code, _, err = self.run_("review", "resolve", number, "--note", "again")
        self.assertEqual((code, err), (1, "hookonce: there is no open review %s\n" % number))
        self.assertEqual(len(json.loads(self.ok("review", "--json"))), 1)
        done, = json.loads(self.ok("review", "--resolved", "--json"))
        self.assertEqual((str(done["id"]), done["note"]), (number, "refunded"))
        self.assertIn("refunded", self.ok("review", "--resolved"))
        self.assertIn("resolved: refunded", self.ok("show", "evt_done"))

    @hook.long
    def test_check(self):
        """Exit codes and performance data of a monitoring plugin; unknown without a database."""
        check = ("status", "--check")
        code, out, _ = self.run_(*check)
        self.assertEqual(code, 0)
        self.assertRegex(out, r"^HOOKONCE OK - 0 pending, due for 0s, .* \| waiting=0 due=0s;300;1800 .*"
                         r" reviews=0;1;10 outbox=0 unsent=0s;300;1800 failed=0;1;10 refused=0;3\n$")
        add_receipts(self.db, 1)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() - interval '6 min'")
        self.assertEqual(self.run_(*check)[0], 1)
        self.assertEqual(self.run_(*check, "--warn-age", "10m")[0], 0)
        self.db.sql("UPDATE webhook_inbox SET available_at = now() - interval '31 min'")
        code, out, _ = self.run_(*check)
        self.assertEqual((code, out[:17]), (2, "HOOKONCE CRITICAL"))
        self.db.sql("UPDATE webhook_inbox SET available_at = 'infinity';"
                    "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('p','e','1','parked')")
        self.assertEqual(self.run_(*check)[0], 1)
        self.assertEqual(self.run_(*check, "--warn-reviews", "2")[0], 0)
        code, out, _ = self.run_(*check, "--nonsense")
        self.assertEqual((code, out[:19]), (3, "HOOKONCE UNKNOWN - "))
        code, out, _ = self.run_(*check, url="host=/proc/nowhere dbname=x")
        self.assertEqual((code, out[:19]), (3, "HOOKONCE UNKNOWN - "))

    @hook.long
    def test_errors(self):
        """Bad options, no database, no tables, no rights: a sentence and the right exit code."""
        role = "none%d" % os.getpid()
        self.db.sql("CREATE ROLE %s LOGIN" % role)
        self.addCleanup(lambda: self.db.sql("DROP ROLE " + role))
        rightless = self.db.url.replace("user=postgres", "user=" + role)
        empty = hook.Database(migrate=False)
        self.addCleanup(empty.close)
        for args in (("status",), ("list",), ("show", "x"), ("retry", "--yes"), ("review",), ("purge",),
                     ("worker", "--drain"), ("review", "resolve", "1", "--note", "x")):
            for url, words in (("host=/proc/nowhere dbname=x", "cannot be reached"), (rightless, "insufficient privileges"),
                               (empty.url, "hookonce migrate")):
                code, out, err = self.run_(*args, url=url)
                self.assertEqual(code, 4, (args, url, out, err))
                self.assertIn(words, err, (args, url))
        for args in (("list", "--state", "x"), ("list", "--since", "x"), ("list", "--limit", "0"), ("show",),
                     ("retry", "--until", "x"), ("review", "x"), ("purge", "--keys", "5d"), ("purge", "--payload", "500d"),
                     ("worker", "--jobs", "0"), ("worker", "--timeout", "0s"), ("worker", "--lease", "10s"), ("status", "--warn-age", "5")):
            code, out, err = self.run_(*args)
            self.assertEqual((code, out), (2, ""), args)
            self.assertRegex(err, r"^hookonce: .+\n$")


class Purge(HandsCase):
    def old(self, n, days):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, raw_body, processed_at, outcome, received_at)"
                    " SELECT 'stripe', 'billing', 'old%d_' || n, 'invoice.paid', jsonb_build_object('x', repeat('y', 800), 'n', n), 'x',"
                    " now() - interval '%d days', 'processed', now() - interval '%d days' FROM generate_series(1, %d) AS n"
                    % (days, days, days, n))

    def test_two_stages(self):
        """Payloads go after 30 days, keys after 400; what is not processed stays whatever its age."""
        for days in (1, 29, 31, 399, 401):
            self.old(50, days)
        add_receipts(self.db, 10)
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '500 days' WHERE processed_at IS NULL")
        self.assertEqual(self.ok("purge").splitlines()[-1], "100 payloads redacted, 50 receipts deleted")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NOT NULL AND payload = '{}' AND raw_body IS NULL"), 100)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND payload <> '{}'"), 10)
        self.assertEqual(self.db.count("webhook_inbox"), 210)
        self.assertEqual(self.ok("purge").splitlines()[-1], "0 payloads redacted, 0 receipts deleted")

    def test_late_repeat(self):
        """After the payload went, a repeat is a duplicate; with the key gone, the ledger's
        key still guards the money."""
        body = hook.paid("evt_late")
        self.assertEqual(self.cgi(body).word, "processed")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '40 days'")
        self.ok("purge")
        a = self.cgi(body)
        self.assertAnswer(a, 200, "duplicate")
        self.assertNotIn("body=differs", a.log)
        self.assertEqual(self.ok("purge", "--keys", "30d").splitlines()[-1], "0 payloads redacted, 1 receipts deleted")
        self.assertAnswer(self.cgi(body), 200, "processed")
        self.assertEqual(self.db.counts("ledger_entries", "outbox"), [1, 1])

    def when_blanked(self, body):
        """Runs body for each receipt that a purge blanks."""
        self.db.sql("CREATE FUNCTION blanked() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;"
                    "CREATE TRIGGER blanked BEFORE UPDATE ON webhook_inbox FOR EACH ROW WHEN (NEW.payload = '{}')"
                    " EXECUTE FUNCTION blanked()" % body)

    @hook.long
    def test_stopped_half_way(self):
        """Stopped or killed half-way it has lost nothing, and the next run goes on."""
        self.old(4000, 40)
        self.when_blanked("PERFORM pg_sleep(0.01)")
        for sig in (signal.SIGTERM, signal.SIGKILL):
            p = subprocess.Popen([hook.OPERATOR, "purge", "--database", self.db.url, "--blocks", "1"], env=hook.environment(),
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            before = self.db.count("webhook_inbox", "payload = '{}'")
            hook.wait_for(lambda: self.db.count("webhook_inbox", "payload = '{}'") > before)
            p.send_signal(sig)
            out, err = p.communicate(timeout=hook.PATIENCE)
            if sig == signal.SIGTERM:
                self.assertEqual(p.returncode, 1)
                self.assertIn("run it again to continue", err)
        self.assertEqual(self.db.count("webhook_inbox"), 4000)
        self.assertLess(self.db.count("webhook_inbox", "payload = '{}'"), 4000)
        self.db.sql("DROP TRIGGER blanked ON webhook_inbox")
        self.ok("purge")
        self.assertEqual(self.db.count("webhook_inbox", "payload = '{}' AND raw_body IS NULL"), 4000)

    @hook.slow
    def test_beside_traffic(self):
        """Deliveries and workers beside a purge: no error, no deadlock, none slow."""
        self.old(5000, 40)
        self.when_blanked("WHILE (SELECT count(*) FROM invoices) < 51 LOOP PERFORM pg_sleep(0.01); END LOOP")
        r = self.responder(processes=2)
        log = os.path.join(hook.SERVER, "server.log")
        before = os.path.getsize(log)
        slow, stop, count = [0.0], threading.Event(), [0]

        def deliver(k):
            while not stop.is_set():
                body = hook.paid("evt_%d_%d" % (k, count[0]), invoice="in_%d_%d" % (k, count[0]))
                count[0] += 1
                began = time.monotonic()
                self.assertEqual(r.request(hook.signed(body), body).status, 200)
                slow[0] = max(slow[0], time.monotonic() - began)

        threads = [threading.Thread(target=deliver, args=(k,)) for k in range(2)]
        for t in threads:
            t.start()
        out = self.ok("purge", "--payload", "30d")
        stop.set()
        for t in threads:
            t.join()
        self.assertEqual(out.splitlines()[-1], "5000 payloads redacted, 0 receipts deleted")
        self.assertGreater(count[0], 50)
        with open(log) as f:
            f.seek(before)
            self.assertFalse([line for line in f if "deadlock" in line])
        print("the slowest of %d deliveries beside the purge took %.0f ms" % (count[0], slow[0] * 1000))

    @hook.slow
    def test_progress(self):
        """On a terminal a bar that ends at 100 %, never goes back, and is gone over in place."""
        self.old(8000, 40)
        pid, fd = pty.fork()
        if pid == 0:
            os.environ.clear()
            os.execv(hook.OPERATOR, ["hookonce", "purge", "--database", self.db.url, "--blocks", "8"])
        out = read_terminal(fd)
        self.assertEqual(os.waitpid(pid, 0)[1], 0, out)
        percents = [int(p) for p in re.findall(r"\] +(\d+) %", out.decode())]
        self.assertEqual(percents, sorted(percents))
        self.assertEqual(percents[-1], 100)
        self.assertIn("8000 payloads redacted, 0 receipts deleted", out.decode())
