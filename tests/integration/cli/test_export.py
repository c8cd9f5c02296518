"""hookonce export writes every matching event once, exactly, and never a partial file that looks complete."""
import base64
import concurrent.futures
import csv
import decimal
import io
import json
import os
import subprocess
import tempfile

import hook
import postgres
from cli_case import BUILD_INDEX, HandsCase
from export_case import insert, pooled_url, standby_url

SPREAD = "now() - interval '30 days' + n / 70 * interval '1 hour'"
CUSTOMER = "jsonb_build_object('customer_id', 'cus_' || n % 7, 'note', 'to u' || n % 7 || '@example.com')"


def parse(text, form="jsonl"):
    if form == "csv":
        return list(csv.DictReader(io.StringIO(text, newline=""), strict=True))
    return [json.loads(line, parse_float=decimal.Decimal) for line in io.StringIO(text)]


class Export(HandsCase):
    def ids(self, *args, **more):
        return [e["event_id"] for e in parse(self.ok("export", *args, **more))]

    def listed(self, *args, **more):
        return [e["event_id"] for e in json.loads(self.ok(*args, "--json", "--limit", "1000", **more))]

    def start(self, *args):
        p = subprocess.Popen([hook.OPERATOR, "export", "--database", self.db.url, *args], env=hook.environment(),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self.addCleanup(p.__exit__, None, None, None)
        self.addCleanup(p.kill)
        return p

    @hook.slow
    def test_same_events_as_list_and_find(self):
        self.db.sql(insert(500, received_at=SPREAD, payload=CUSTOMER, endpoint="'e' || n % 2", event_type="'t.' || n % 3", attempts="1",
                           processed_at="CASE WHEN n % 5 > 0 THEN now() END", last_error="CASE WHEN n % 10 = 0 THEN 'boom' END"))
        self.assertEqual(self.ids(url=pooled_url(self)), [r[0] for r in self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY received_at, 1")])
        for args in (["--endpoint", "e1", "--type", "*.2", "--since", "29d 22h 30m", "--until", "29d 18h 30m"],
                     ["--state", "failing,working"], ["--cause", "boom"]):
            self.assertCountEqual(self.ids(*args), self.listed("list", *args) or ["some"])
        for word in ("CUS_3", "u3@example.com", "evt_4"):
            self.db.empty("hookonce_index")
            unindexed = self.ids("--search", word)
            self.assertCountEqual(unindexed, self.listed("find", word) or ["some"])
            self.assertEqual(self.ids("--search", word), unindexed)

    def test_events_by_id(self) -> None:
        self.db.sql(insert(120, received_at=SPREAD, endpoint="'a'") + ";" + insert(3, endpoint="'b'"))

        def exported(*args: str, **more: str) -> list[str]:
            return ["{endpoint} {event_id}".format(**e) for e in parse(self.ok("export", *args, **more))]
        self.assertEqual(exported("evt_110", "evt_1"), ["a evt_1", "a evt_110", "b evt_1"])
        self.assertEqual(exported("evt_1", "--endpoint", "b"), ["b evt_1"])
        self.assertEqual(exported("-", stdin=self.ok("list", "--endpoint", "b")), ["b evt_1", "b evt_2", "b evt_3"])

    def test_an_id_that_no_event_has(self) -> None:
        self.db.sql(insert(12))
        directory = self.enterContext(tempfile.TemporaryDirectory())
        run = self.hookonce("export", "evt_1", "evt_none")
        self.assertEqual(([e["event_id"] for e in parse(run.stdout)], run.stderr), (["evt_1"], "hookonce: not found: evt_none\n"))
        for args in ["evt_"], [""], ["evt_1", "--type", "other"], ["evt_none", "--output", directory + "/export"]:
            self.assertEqual(self.hookonce("export", *args, code=1).stdout, "")
        self.assertEqual(os.listdir(directory), [])
        self.assertIn("no ids", self.hookonce("export", "evt_1", "--follow", code=2).stderr)

    def test_a_search_that_ends_inside_a_row_of_the_index(self):
        """reconcile marks a receipt with an index row of its own, which lies inside the row that has the words."""
        self.db.sql(insert(9, received_at="now() - interval '10 hours' + n * interval '1 hour'", payload=CUSTOMER))
        self.ok(*BUILD_INDEX)
        self.assertEqual(self.db.count("hookonce_index"), 1)
        self.db.sql("INSERT INTO hookonce_index SELECT received_at, received_at, '{}' FROM webhook_inbox WHERE event_id = 'evt_6'")
        for until, expected in ("9h 30m", []), ("6h 30m", ["evt_1"]), ("3h 30m", ["evt_1"]), ("1h 30m", ["evt_1", "evt_8"]):
            self.assertEqual(self.ids("--search", "cus_1", "--until", until), expected, until)

    def test_payloads_are_optional_exact_and_audited(self):
        payload = r'{"n": 123456789012345678901234567890.10, "s": "é\n\";=1"}'
        self.db.sql(insert(payload="$$%s$$" % payload, raw_body=r"decode(repeat('00ff', 99), 'hex')"))
        self.assertNotIn("payload", self.ok("export"))
        [line], [row] = (parse(self.ok("export", "--payloads", "--format", form), form) for form in ("jsonl", "csv"))
        self.assertEqual([line["payload"], *parse(row["payload"])], parse(payload) * 2)
        self.assertEqual(base64.b64decode(line["raw_body_base64"]), b"\0\xff" * 99)
        self.assertEqual(self.db.sql("SELECT note FROM hookonce_actions WHERE command LIKE 'export%'"), [("payloads exported",)] * 2)

    def test_cells_are_not_formulas(self):
        guarded = ["=1+1", "+1", "-1", "@SUM(1)", "\t=1", "\n=1", "  =1", '"=1', "＝1", "'a", "820982911946154508", "007", "12e4"]
        plain = ["a=1", 'a,"b"\nc', "a; b", "é", "123456789012345", "0"]
        texts = [*guarded, *plain, "a;=1", 'a;"=1', "a\t+1", "a\n@A1"]
        self.db.sql(insert(len(texts), event_id="100 + n", event_type="($$%s$$::json ->> n - 1)" % json.dumps(texts)))
        out = self.ok("export", "--format", "csv")
        cells = [row["event_type"] for row in parse(out, "csv")]
        self.assertEqual([c[0] for c in cells[:len(guarded)]], ["'"] * len(guarded))
        self.assertEqual(cells[len(guarded):-4], plain)
        for separator in ",;\t":
            for row in csv.reader(io.StringIO(out), delimiter=separator):
                self.assertEqual([c for c in row if c.lstrip(' "').startswith(tuple("=+-@"))], [])

    @hook.slow
    def test_interrupted_output_does_not_parse(self):
        self.db.sql(insert(3000, received_at=SPREAD))
        lock = postgres.Session(self.db.url)
        self.addCleanup(lock.close)
        for form, killed in (("csv", False), ("csv", True), ("jsonl", True), ("jsonl", False)):
            p = self.start("--format", form)
            first = p.stdout.read(1)
            lock.run("BEGIN; LOCK webhook_inbox")  # a stalled reader holds no lock
            rest = concurrent.futures.ThreadPoolExecutor(1).submit(p.stdout.read)
            [backend] = hook.wait_for(lambda: self.db.sql("SELECT pid FROM pg_locks WHERE NOT granted"))
            if killed:
                p.kill()
            else:
                self.db.sql("SELECT pg_terminate_backend(%s)" % backend)
            out = (first + rest.result()).decode()
            lock.run("COMMIT")
            self.assertNotEqual(p.wait(), 0)
            self.assertRaises((ValueError, csv.Error), parse, out, form)
        self.assertEqual(out.splitlines()[-1], '"hookonce: this export is incomplete')

    def test_file_appears_only_when_complete(self):
        self.db.sql(insert(2))
        with tempfile.TemporaryDirectory() as directory:
            path = directory + "/events.csv"
            self.assertEqual(self.ok("export", "-o", path), "exported 2 events to %s\n" % path)
            lock = postgres.Session(self.db.url)
            self.addCleanup(lock.close)
            lock.run("BEGIN; LOCK webhook_inbox")
            p = self.start("-o", path, "--type", "none")
            hook.wait_for(lambda: len(os.listdir(directory)) == 2)
            p.terminate()
            lock.run("COMMIT")
            self.assertEqual((p.wait(hook.PATIENCE), os.listdir(directory)), (1, ["events.csv"]))
            with open(path) as f:
                self.assertEqual(len(parse(f.read(), "csv")), 2)
            for args, code in ((["-o", directory], 2), (["-o", directory + "/no/x"], 1), (["--format", "xml"], 2), (["--search", ""], 2)):
                self.assertEqual(self.run_("export", *args)[:2], (code, ""))

    @hook.slow
    @hook.looks_inside
    def test_memory_is_constant_when_all_events_share_one_time(self):
        self.db.sql(insert(20000, payload="jsonb_build_object('x', repeat('x', 4000))"))
        p = self.start("--payloads")
        lines = io.BufferedReader(p.stdout)
        for _ in range(19000):
            lines.readline()
        with open("/proc/%d/status" % p.pid) as f:
            peak_kib = int(next(line for line in f if line.startswith("VmHWM")).split()[1])
        self.assertEqual(len(list(lines)), 1000)
        self.assertTrue(hook.SANITIZED or peak_kib < 40000, peak_kib)

    @hook.slow
    def test_standby(self):
        self.db.sql(insert(140, received_at=SPREAD, payload=CUSTOMER))
        url = standby_url(self)
        code, out, err = self.run_("export", "--search", "cus_1", "--payloads", url=url)
        self.assertEqual((code, len(parse(out)), len(self.listed("find", "cus_1", url=url))), (0, 20, 20))
        self.assertIn("not in the audit log", err)
