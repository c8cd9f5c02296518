"""migrate, status, purge and reconcile for a directory: one result per site, and a broken site stops no other."""
import json
import os
import re
import subprocess
import time

import hook
from directory_case import Directory, write
from receiver import Receiver
from worker_case import add_receipts

DOWN = "host=%s dbname=none" % hook.NOWHERE


class Listing(Directory):
    def test_which_entries_are_sites(self):
        self.site("shop")
        os.rename(self.site("linked"), self.top + "/elsewhere")
        os.symlink("../elsewhere", self.sites + "/linked.conf")
        for name in (".hidden.conf", "shop.conf~", "#shop.conf#", "shop.conf.dpkg-old", "README", ".conf"):
            write(self.sites + "/" + name, "nonsense")
        os.mkfifo(self.sites + "/fifo.conf")
        os.mkdir(self.sites + "/directory.conf")
        os.symlink("nowhere", self.sites + "/dangling.conf")
        os.symlink("loop.conf", self.sites + "/loop.conf")
        rows = self.table("migrate", code=3)
        self.assertEqual({site: row.split()[0] for site, row in rows.items()},
                         {"shop": "ok", "linked": "ok", "fifo": "failed", "directory": "failed", "dangling": "failed", "loop": "failed"})
        self.assertIn("is not a regular file", rows["fifo"])
        self.assertIn("No such file", rows["dangling"])

    def test_empty(self):
        self.assertIn("has no sites", self.run_("migrate", code=3).stderr)
        self.assertIn("HOOKONCE UNKNOWN", self.run_("status", "--check", code=3).stdout)

    def test_other_commands_need_a_file(self):
        self.site("shop")
        for command in ("list", "doctor", "config", "causes", "alerts", "review"):
            self.assertIn("needs one site's file: use --config %s/SITE.conf" % self.sites, self.run_(command, code=3).stderr)
        env = hook.environment(HOOKONCE_CONF=self.sites)
        for args, code in ((["list"], 3), (["list", "--database", self.db.url], 0), (["config", "spool"], 0), (["status"], 0)):
            self.assertEqual(subprocess.run([hook.OPERATOR, *args], env=env, capture_output=True).returncode, code, args)
        self.assertIn("each site names its own", self.run_("migrate", "--database", self.db.url, code=2).stderr)

    def test_relative_path(self):
        self.site("shop")
        self.sites = "./sites/"
        self.assertEqual(list(self.table("status", cwd=self.top)), ["shop"])


class Maintenance(Directory):
    @hook.long
    def test_migrate_schemas_of_one_database(self):
        self.site("a", top="schema = a")
        self.site("b", top="schema = b")
        self.site("down", DOWN)
        write(self.sites + "/wrong.conf", "nonsense")
        run = self.run_("migrate", code=4)
        self.assertRegex(run.stdout, r"\na +ok +applied .*\nb +ok +applied .*\ndown +failed +the database cannot be reached.*\nwrong +failed +.*wrong.conf:1")
        self.assertIn('hookonce: site="down" the database cannot be reached', run.stderr)
        self.assertEqual(self.db.counts("a.webhook_inbox", "b.webhook_inbox"), [0, 0])

    def test_second_inbox_without_a_schema_is_refused(self):
        self.db.sql("ALTER SCHEMA public RENAME TO moved; CREATE SCHEMA public")
        self.site("shop")
        self.assertIn("--second", self.table("migrate", code=1)["shop"])

    def test_purge(self):
        other = self.database()
        self.site("a")
        self.site("b", other.url)
        for db, count in ((self.db, 2), (other, 3)):
            add_receipts(db, count)
            db.sql("UPDATE webhook_inbox SET outcome = 'ignored', processed_at = now() - interval '500 days', received_at = now() - interval '500 days',"
                   " last_delivery_at = now() - interval '500 days'")
        self.assertIn("3 receipts would be deleted", self.table("purge", "--dry-run")["b"])
        self.assertIn("2 receipts deleted", self.table("purge")["a"])
        self.assertEqual((self.db.count("webhook_inbox"), other.count("webhook_inbox")), (0, 0))

    def test_reconcile(self):
        event = {**json.loads(hook.paid("evt_missed")), "created": int(time.time()) - 7200}
        api = Receiver(lambda request: (200, {}, json.dumps(
            {"object": "list", "data": [event], "has_more": False} if request.path.startswith("/v1/events") else {"data": [], "next_page_url": None}).encode()))
        self.addCleanup(api.close)
        self.site("keyed", more="api_key = rk_live_1\napi = " + api.url)
        self.site("plain")
        args = ("reconcile", "--since", "1d", "--type", "invoice.paid")
        keyed, plain = json.loads(self.run_(*args, "--json", "--dry-run", code=1).stdout)["sites"]
        self.assertEqual((keyed["site"], keyed["missing"], keyed["exit_code"], plain["skipped"]), ("keyed", 1, 1, True))
        self.assertRegex(self.run_(*args, "billing").stdout, r"^keyed: evt_missed .*\nsite .*\nkeyed +ok +1 events found, 1 missing, 1 done.*\nplain +skipped")
        self.assertEqual(self.db.count("webhook_inbox", "event_id = 'evt_missed'"), 1)
        self.assertIn("no site has an endpoint biling", self.run_(*args, "biling", code=3).stderr)


class Status(Directory):
    def late_site(self, name, age):
        db = self.database()
        add_receipts(db, 2)
        db.sql("UPDATE webhook_inbox SET available_at = now() - interval '%s'" % age)
        self.site(name, db.url)

    @hook.slow
    def test_check_has_the_worst_state(self):
        self.site("fine")
        self.assertRegex(self.run_("status", "--check").stdout, r"^HOOKONCE OK - 1 of 1 sites ok \| sites=1 ")
        self.late_site("slow", "10 min")
        self.assertIn("HOOKONCE WARNING - slow warning: ", self.run_("status", "--check", code=1).stdout)
        self.site("a|b", DOWN)
        self.assertIn("HOOKONCE UNKNOWN - a/b unknown: ", self.run_("status", "--check", code=3).stdout)
        self.late_site("stuck", "1 h")
        line = self.run_("status", "--check", code=2).stdout
        self.assertRegex(line, r"^HOOKONCE CRITICAL - stuck critical: [^|\n]*\| sites=4 critical=1 unknown=1 warning=1 ok=1 waiting=4 failing=\d+ resting=\d+ .*\n$")
        self.assertIn("critical=0", self.run_("status", "--check", "--crit-age", "2h", code=3).stdout)

    @hook.slow
    def test_table_and_json(self):
        self.site("fine")
        self.late_site("slow", "10 min")
        self.assertEqual(json.loads(self.run_("status", "--json").stdout)["status"], "warning")
        os.mkfifo(self.sites + "/fifo.conf")
        rows = self.table("status", code=3)
        self.assertEqual((rows["fine"], rows["slow"].split()[:2], rows["fifo"].split()[:2]), ("ok 0 0 0 0 0 0", ["warning", "2"], ["critical", "-"]))
        whole = json.loads(self.run_("status", "--json", code=3).stdout)
        self.assertEqual((whole["status"], [(s["site"], s["status"], s.get("unprocessed"), s["exit_code"]) for s in whole["sites"]]),
                         ("critical", [("fifo", "critical", None, 3), ("fine", "ok", 0, 0), ("slow", "warning", 2, 0)]))

    @hook.slow
    def test_names_stay_text(self):
        names = {'q"uo\\te': 'q"uo\\te', "zoë %s": "zoë %s", "new\nline": "new\\x0aline", "bad\udcff": "bad\\xff", "sur\udced\udca0\udc80": "sur\\xed\\xa0\\x80"}
        for name in names:
            self.site(name)
        self.site("down", DOWN)
        write(self.sites + "/wrong\udcff.conf", "nonsense")
        metrics = self.run_("status", "--prometheus", code=4).stdout
        check = subprocess.run(["promtool", "check", "metrics"], input=metrics, capture_output=True, text=True)
        self.assertEqual((check.returncode, check.stderr), (0, ""))
        series = [line for line in metrics.splitlines() if line[0] != "#"]
        self.assertEqual([line for line in series if not re.match(r'\w+\{site="', line)], [])
        self.assertLessEqual({'hookonce_site_up{site="down"} 0', 'hookonce_status{site="down"} 2', 'hookonce_messages{site="q\\"uo\\\\te"} 0'}, set(series))
        self.assertEqual({s["site"] for s in json.loads(self.run_("status", "--json", code=4).stdout)["sites"]}, {*names.values(), "down", "wrong\\xff"})

    @hook.slow
    def test_hung_sites(self):
        os.mkfifo(self.top + "/secret")
        self.site("blocked", "file:%s/secret" % self.top)
        self.site("silent", self.hung_url())
        self.site("working")
        rows = self.table("status", "--timeout", "8", code=4)
        self.assertIn("stopped responding", rows["blocked"])
        self.assertEqual((rows["silent"].split()[0], rows["working"].split()[0]), ("critical", "ok"))
