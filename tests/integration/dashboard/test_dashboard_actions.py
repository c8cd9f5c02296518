"""Buttons act on the rows and on the database that the page showed."""
import json
import re
import subprocess
import urllib.parse

import hook
import servers
from action_case import ActionCase, hidden_fields
from dashboard_case import ORIGIN, PROGRAM
from receiver import Receiver


class Actions(ActionCase):
    @hook.long
    def test_asks_again(self):
        """The rows differ although their number is the same."""
        for action, add, table in (("retry-all", self.dead_events, "webhook_inbox"), ("skip-all", self.dead_events, "webhook_inbox"),
                                   ("send-all", self.dead_messages, "outbox")):
            self.db.sql("DELETE FROM hookonce_actions")
            add("seen")
            form = hidden_fields(self.do(deed=action, state="resting", note="x", page="events"))
            self.db.sql("DELETE FROM " + table)
            add("unseen")
            again = self.do(deed=action, yes="1", **form)
            self.assertIn("differ from those you saw", " ".join(again.texts))
            self.assertEqual(self.db.count("hookonce_actions"), 0)
            self.assertEqual(hidden_fields(again)["page"], "events")
            self.assertIn("Done", self.do(deed=action, **hidden_fields(again)).texts)
            self.assertEqual(self.db.sql("SELECT who, changed, note FROM hookonce_actions"), [("anna", "1", "x")])

    def test_checked_rows(self):
        self.dead_messages("order 1", "1", "order 2")
        self.assertIn("2 skipped", self.do(deed="drop", id=["order 1", "order 2"], note="x").texts)
        self.assertEqual(self.db.sql("SELECT idempotency_key FROM outbox WHERE published_at IS NULL"), [("1",)])
        self.assertEqual(self.db.one("SELECT command FROM hookonce_actions ORDER BY id DESC"), "outbox skip 'order 1' 'order 2'")
        self.dead_events("a")
        self.do(deed="skip-all", note="no filter", yes="1")
        self.do(deed="skip", note="no id", id="shop ")
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 1)

    def test_an_ambiguous_date_selects_nothing(self):
        self.dead_events("a")
        for since in "01/02/03", "1/2/2003 10:00 CET", "1/2/2003 Europe/Mariehamn", "03 Feb 01 10:00 +0100", "Feb 30 2003":
            self.assertRegex(self.do(400, deed="skip-all", note="x", yes="1", since=since).notices[0], "^Since needs a time", since)
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 1)

    def test_a_time_may_name_its_month_or_zone(self):
        self.dead_events("evt_dated")
        self.db.sql("UPDATE webhook_inbox SET received_at = '2020-12-01 09:30Z'")
        for since, shown in ("Nov 29 2020", True), ("3 December 2020", False), ("2020-12-01 10:00 CET", True), ("Tue, 01 Dec 2020 10:00:00 GMT", False):
            self.assertEqual("evt_dated" in self.page("/events?" + urllib.parse.urlencode({"since": since})).texts, shown, since)

    def test_fetching_for_a_route_needs_a_confirmation(self):
        api = Receiver(lambda r: (200, {}, b'{"data": [], "has_more": false}'))
        self.addCleanup(api.close)
        self.configure("api = {0}\napi_key = rk_live_shop\nforward = {0}/route\nrule = front".format(api.url))
        self.assertIn("nothing was sent", " ".join(self.do(deed="ask", id="shop").texts))
        question = self.do(409, deed="ask", id="shop", since="5d", until="4d", type="--all")
        self.assertIn("applied twice", " ".join(question.texts))
        self.assertEqual(api.requests, [])
        self.assertIn("Finished", self.do(deed="ask", **hidden_fields(question)).texts)
        query = dict(urllib.parse.parse_qsl(api.requests[-1].path))
        self.assertEqual((query["types[]"], round((int(query["created[lte]"]) - int(query["created[gte]"])) / 86400)), ("--all", 1))  # a value, not an option
        self.configure("api = {0}\napi_key = rk_live_shop\nforward = {0}/route".format(api.url))
        self.assertIn("Finished", self.do(deed="ask", id="shop", until="4d", **{"from": "6d"}).texts)  # it holds events back, and needs none
        query = dict(urllib.parse.parse_qsl(api.requests[-1].path))
        self.assertEqual(round((int(query["created[lte]"]) - int(query["created[gte]"])) / 86400), 2)

    def test_variables_of_the_request(self):
        """Under FastCGI the process's environment names another database than the virtual host."""
        other, api = hook.Database(), Receiver(lambda r: (200, {}, b'{"data": [], "has_more": false}'))
        self.addCleanup(other.close)
        self.addCleanup(api.close)
        self.dead_events("a")
        self.ask("events")
        self.configure("api = %s\napi_key = env:SHOP_KEY" % api.url, database="env:SHOP_DB")
        dashboard = hook.Responder({**self.env, "SHOP_DB": other.url, "SHOP_KEY": "rk_live_other"}, program=PROGRAM)
        self.addCleanup(dashboard.stop)

        def request(path, **form):
            body = urllib.parse.urlencode({**form, "token": self.cookie.split("=")[1]}).encode() if form else b""
            return dashboard.request(hook.variables(body, "POST" if form else "GET", path, {**ORIGIN, "Cookie": self.cookie}, REQUEST_URI=path,
                                                    REMOTE_USER="anna", SHOP_DB=self.db.url, SHOP_KEY="rk_live_shop"), body).body
        self.assertEqual(json.loads(request("/status.json"))["resting"], 1)
        self.assertIn(b"1 requeued", request("/do", deed="retry", id="a"))
        request("/do", deed="ask", id="shop", since="5d")
        self.assertEqual({r.headers["Authorization"] for r in api.requests}, {"Bearer rk_live_shop"})

    @hook.slow
    def test_still_running(self):
        with servers.Lock(self.db, "LOCK hookonce_versions"):
            self.assertIn("Still running", self.do(deed="migrate").texts)

    @hook.slow
    def test_prepare_off(self):
        """Seen in the bytes sent to PostgreSQL: no statement has a name."""
        def named(top, *argv, page=None):
            self.configure(top=top)
            request = hook.variables(method="GET", path=page, REQUEST_URI=page, REMOTE_USER="anna") if page else {}
            trace = subprocess.run(["strace", "-fq", "-s", "65536", "-e", "trace=sendto", *argv], stdin=subprocess.DEVNULL, capture_output=True,
                                   text=True, env={**self.env, **request, "ASAN_OPTIONS": "detect_leaks=0"}).stderr
            self.assertIn("SELECT", trace)
            return re.search("hookonce_[0-9a-f]{16}", trace) is not None
        self.dead_events("a")
        self.assertTrue(named("", hook.OPERATOR, "status"))
        self.assertTrue(named("", PROGRAM, page="/"))
        for line in "status", "causes", "doctor", "list", "retry --yes", "worker --drain", "purge", "migrate":
            self.assertFalse(named("prepare = off", hook.OPERATOR, *line.split()), line)
        for page in "/", "/events", "/metrics", "/status.json":
            self.assertFalse(named("prepare = off", PROGRAM, page=page), page)

    def test_a_payload_that_misses_the_audit_log_is_reported(self):
        self.receipts(1, "a.b", "boom")
        env, role = self.role()
        self.grant(role)
        self.db.sql("REVOKE ALL ON hookonce_actions FROM " + role)
        self.configure(database=env["DATABASE_URL"])
        shown = self.post(deed="payload", id=self.db.one("SELECT event_id FROM webhook_inbox LIMIT 1"))
        self.assertIn("The audit log could not be written", shown.body.decode().split("<main")[1])
        for command, answer in ("show", shown), ("export", self.post(deed="export")):
            self.assertEqual(answer.status, 200)
            self.assertIn(command + " by anna is missing from the audit log", answer.log)
