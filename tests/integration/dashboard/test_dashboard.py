"""The page for a browser."""
import base64
import os
import re
import shutil
import signal
import subprocess
import threading
import urllib.parse

import hook
import servers
from dashboard_case import PROGRAM, Page, Program, Receipts

HOSTILE = "relation \"<script>alert('1')</script>\" \u202egnorw & $(reboot) `id` missing"


class First(Receipts):
    def page(self):
        got = subprocess.run([hook.OPERATOR, "page", "--database", self.db.url], env=hook.environment(), capture_output=True, text=True)
        self.assertEqual((got.returncode, got.stderr), (0, ""))
        return Page(got.stdout)

    def test_all_is_well(self):
        self.assertIn("Healthy", self.page().texts)

    def test_causes(self):
        """Each cause with its place, its number and its advice; and the endpoint's row."""
        self.receipts(3, "orders/paid", "42P01 relation \"orders\" does not exist")
        page = self.page()
        text = " ".join(page.texts)
        self.assertRegex(text, r"1 problem needs attention .*warning 3 events on shop are dead-lettered orders/paid · began 3h.* ago · "
                         r"42P01 relation \"orders\" does not exist fix the error, then retry the dead letters\.")
        self.assertIn("3 of 48 hours have pending or dead-lettered events", text)

    def test_texts_stay_texts(self):
        """Whatever a sender or the database wrote: no tag, no other direction, and the page stays whole."""
        self.receipts(1, "<b>\"type\"", HOSTILE, endpoint="shop")
        self.receipts(1, "long", "x" * 200000)
        page = self.page()
        self.assertFalse({"script", "img", "a", "link", "form"} & {tag for tag, _ in page.seen})
        self.assertFalse([attrs for _, attrs in page.seen if any(name.startswith("on") or name in ("href", "src") for name in attrs)])
        text = "".join(page.texts)
        self.assertIn("<script>alert('1')</script>", text)
        self.assertNotIn("\u202e", text)
        self.assertIn("2 problems need attention", text)


class Guard(Program):
    def test_nobody_is_told_anything(self):
        """Without a login there is an explanation, and nothing of the database."""
        self.receipts(1, "orders/paid", "42P01 relation missing")
        for to in ("", "events", "log", "setup", "about?id=evt_1", "nowhere"):
            answer = self.ask(to, who=None)
            self.assertEqual(answer.status, 403)
            self.assertIn(b"Require a login for this URL", answer.body)
            self.assertNotIn(b"orders/paid", answer.body)
            self.assertNotIn(self.db.name.encode(), answer.body)

    def test_only_operators_change(self):
        self.receipts(2, "orders/paid", "42P01 relation missing")
        self.assertNotIn("button", [tag for tag, attrs in self.page("events", who="carl").seen if attrs.get("name") == "deed"])
        self.do(403, who="carl", deed="retry-all", yes="1")
        self.do(403, who="ann", deed="retry-all", yes="1")
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 2)
        self.do(deed="retry-all", yes="1")
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 0)
        self.assertEqual(self.db.sql("SELECT who, command, changed FROM hookonce_actions WHERE command LIKE 'retry%'"), [("anna", "retry", "2")])

    def test_forms_of_others(self):
        """By GET, from another site, with another token or without a cookie nothing is changed."""
        self.receipts(1, "orders/paid", "42P01 relation missing")
        deed = {"deed": "retry-all", "yes": "1"}
        self.do(403, token="0" * 32, **deed)
        self.do(403, token="", **deed)
        self.do(403, headers={"Origin": "https://evil.example"}, **deed)
        self.do(403, headers={"Origin": "null"}, **deed)
        self.do(403, headers={"Sec-Fetch-Site": "cross-site"}, **deed)
        self.do(403, headers={"Origin": "https://hooks.example.evil.example"}, **deed)
        self.do(403, headers={"Cookie": "other=1"}, **deed)
        self.assertEqual(self.ask("do?deed=retry-all&yes=1&token=" + self.cookie.split("=")[1]).status, 303)
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 1)
        self.do(headers={"Origin": "https://elsewhere.example", "Sec-Fetch-Site": "same-origin"}, **deed)  # a proxy changed the host
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 0)

    def test_headers(self):
        """The browser may use nothing but the page itself, whose one style is named by its hash."""
        answer = self.ask("")
        policy = answer.headers["content-security-policy"]
        self.assertIn("default-src 'none'", policy)
        self.assertNotIn("unsafe", policy)
        style = re.search(rb"<style>(.*?)</style>", answer.body, re.S)[1]
        digest = subprocess.run("openssl dgst -sha256 -binary | base64", shell=True, input=style, capture_output=True).stdout.decode().strip()
        self.assertIn("style-src 'sha256-%s'" % digest, policy)
        self.assertEqual(answer.headers["cache-control"], "no-store")
        self.assertIn("SameSite=Lax", answer.headers["set-cookie"])

    def test_addresses(self):
        """Links are relative, so the first page's address ends with a slash; HEAD has no body."""
        moved = hook.cgi(hook.environment(HOOKONCE_CONF=self.conf), hook.variables(method="GET", path=None, SCRIPT_NAME="/hooks", REQUEST_URI="/hooks",
                                                                                   REMOTE_USER="anna"), program=PROGRAM)
        self.assertEqual((moved.status, moved.headers["location"]), (303, "./hooks/"))
        self.page("nowhere", 404)
        self.assertEqual(self.ask("", method="PUT").status, 405)
        head = self.ask("", method="HEAD")
        self.assertEqual((head.status, head.body), (200, b""))


class Pages(Program):
    @hook.slow
    def test_texts_stay_texts(self):
        """Whatever a sender wrote, on each page: no tag, no other direction, and the page stays whole."""
        self.receipts(2, "<b>\"type\"", HOSTILE)
        self.receipts(1, "long", "x" * 200000)
        self.db.sql("UPDATE webhook_inbox SET event_id = '<i>\"''&' || event_id, payload = jsonb_build_object('email', '<script>alert(1)</script>', 'x', repeat('y', 200000))")
        ids = [row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1 LIMIT 1")]
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail) VALUES ('stripe', 'shop', '<i>', '<b>', '{\"a\": \"<script>\"}')")
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, resolved_at, note) VALUES ('stripe', 'shop', '<i>', 'x', now(), '<script>')")
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, last_error) VALUES ('<b>', '<b>', '<b>', '{}', '<script>')")
        for to in ("", "events", "event?id=" + urllib.parse.quote(ids[0]), "about?id=%3Cscript%3Ealert(1)%3C/script%3E", "outbox", "reviews",
                   "reviews?resolved=1", "log?who=%3Cscript%3E", "events?endpoint=%22%3E%3Cscript%3E&type=%27&cause=%3C", "setup"):
            page = self.page(to)
            self.assertFalse({"script", "img", "i"} & {tag for tag, _ in page.seen}, to)
            self.assertFalse([attrs for _, attrs in page.seen if any(name.startswith("on") for name in attrs)], to)
            self.assertNotIn("\u202e", "".join(page.texts), to)
        page = self.do(deed="payload", id=ids[0])
        self.assertIn("y" * 200000, "".join(page.texts))
        self.assertEqual(self.db.one("SELECT who FROM hookonce_actions ORDER BY id DESC"), "anna")

    def test_variants(self):
        """The event page names what differs; values appear only in the audited view."""
        for name in ("Ann", "<script>"):
            self.cgi(hook.event("evt_v", "a", {"name": name}), QUERY_STRING="shop=north")
        text = "".join(self.page("event?id=evt_v").texts)
        self.assertIn("data.object.name differs", text)
        self.assertNotRegex(text, "Ann|north")
        self.assertRegex("".join(self.do(deed="payload", id="evt_v").texts), '(?s)north.*name: "Ann" -> "<script>"')

    def links(self, page, text):
        """Where the links lead that have this text."""
        at = [attrs["href"] for tag, attrs in page.seen if tag == "a"]
        return [href[2:] for href in at if re.search(text, href)]

    def test_older_events(self):
        """From page to page by time: each event once, those of one moment too."""
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at) "
                    "SELECT 'stripe', 'shop', 'evt_' || n, 'a.b', '{}', now() - (n / 70) * interval '9 days', now() FROM generate_series(1, 180) AS n")
        to, seen, pages = "events?type=a.*", [], 0
        while to:
            page = self.page(to)
            seen += [href.split("=")[1] for href in self.links(page, r"^\./event\?id=")]
            to = (self.links(page, "older=") or [None])[0]
            pages += 1
            self.assertLess(pages, 50)
        self.assertEqual(sorted(seen), sorted("evt_%d" % n for n in range(1, 181)))

    def test_filter(self):
        self.receipts(2, "orders/paid", "42P01 relation missing")
        self.receipts(1, "orders/new", "57014 timeout", endpoint="other")
        self.assertEqual(len(self.links(self.page("events?state=resting&endpoint=shop"), r"^\./event\?id=")), 2)
        self.assertEqual(len(self.links(self.page("events?type=orders/*"), r"^\./event\?id=")), 3)
        self.assertIn("No matching events.", self.page("events?state=waiting").texts)
        self.assertRegex(self.page("events?before=soon", 400).notices[0], "^Before needs a time such as 2h, ")

    def test_state_labels(self):
        """States are shown by their labels, and submitted by their released names."""
        self.receipts(1, "orders/paid", "42P01 relation missing")
        page = self.page("events?state=resting")
        self.assertEqual([attrs["value"] for tag, attrs in page.seen if tag == "option" and "selected" in attrs], ["resting"])
        self.assertEqual(page.texts.count("Dead-lettered"), 2)
        for texts in (page.texts, self.page("").texts, self.page(self.links(page, r"^\./event\?id=")[0]).texts):
            self.assertIn("Dead-lettered", " ".join(texts))
            self.assertNotIn("resting", texts)

    def test_before_is_local(self):
        """A time is typed as the page shows it, in local time; and the buttons take what the filter finds, no more."""
        self.receipts(2, "orders/paid", "42P01 relation missing")
        self.db.sql("UPDATE webhook_inbox SET event_id = 'evt_old', received_at = '2026-12-01 15:30Z' "
                    "WHERE received_at = (SELECT min(received_at) FROM webhook_inbox)")
        env = hook.environment(HOOKONCE_CONF=self.conf, TZ="XXX-3")
        page = self.page("events?before=2026-12-01+19:00", env=env)
        self.assertIn("2026-12-01 18:30:00", page.texts)
        self.assertEqual(self.links(page, r"^\./event\?id="), ["event?id=evt_old"])
        self.assertEqual(self.links(self.page("events?before=2026-12-01+18:00", env=env), r"^\./event\?id="), [])
        fields = {attrs["name"]: attrs["value"] for tag, attrs in page.seen if tag == "input" and attrs.get("type") == "hidden"}
        self.do(**{**fields, "deed": "retry-all", "yes": "1"})
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox WHERE attempts = 0"), [("evt_old",)])

    def test_customer(self):
        """A customer's invoices with what was booked, by which event, and who was told."""
        self.assertAnswer(self.cgi(hook.paid("evt_c", "in_c", customer="cus_c", customer_email="c@example.com")), 200, "processed")
        for word in ("cus_c", "in_c", "c@example.com"):
            text = " ".join(self.page("about?id=" + word).texts)
            self.assertRegex(text, r"in_c .*cus_c .*paid .*payment .*12.00 USD .*evt_c", word)
            self.assertIn("InvoicePaymentBooked", text, word)
        self.assertIn("booked payment of 12.00 USD for in_c", self.page("event?id=evt_c").texts)
        self.page("event?id=evt_none", 404)

    def test_old_customer(self):
        """All invoices of a customer of many years; and where a table is cut, the page says so."""
        self.db.sql("INSERT INTO invoices (id, customer_id, status) SELECT 'in_' || n, 'cus_c', 'paid' FROM generate_series(1, 120) AS n;"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at) "
                    "SELECT 'stripe', 'shop', 'evt_' || n, 'a.b', '{\"data\": {\"object\": {\"customer\": \"cus_c\"}}}', now() FROM generate_series(1, 60) AS n")
        page = self.page("about?id=cus_c")
        self.assertEqual(len(set(self.links(page, r"^\./about\?id=in_"))), 120)
        self.assertEqual(len(self.links(page, r"^\./event\?id=")), 50)
        self.assertEqual([text for text in page.texts if "Only the newest" in text], ["Only the newest 50 are shown."])


class Figures(Program):
    """What machines read at the same address, behind the same login."""

    def test_metrics(self):
        answer = self.ask("metrics")
        self.assertTrue(answer.headers["content-type"].startswith("text/plain; version="), answer)
        self.assertRegex(answer.body.decode(), r"(?m)^hookonce_\w+(\{.*\})? \d")
        self.assertEqual(self.ask("metrics", who=None).status, 403)

    def test_status(self):
        self.receipts(2, "orders/paid", "42P01 relation missing")
        answer = self.ask("status.json")
        self.assertEqual(answer.headers["content-type"], "application/json")
        self.assertEqual(answer.json["resting"], 2)


class Deeds(Program):
    def test_some(self):
        """The ticked ones alone are given back, or given up with a note."""
        self.receipts(3, "orders/paid", "42P01 relation missing")
        ids = [row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1")]
        self.do(deed="retry", id=ids[:1])
        self.do(deed="skip", id=ids[1:2])
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'ignored'"), 0)  # without a note
        self.do(deed="skip", id=ids[1:2], note="paid in cash")
        self.do(deed="retry")  # none is ticked
        self.do(deed="retry", id="-")
        self.assertEqual([row[0] for row in self.db.sql("SELECT coalesce(last_error, '') || attempts FROM webhook_inbox ORDER BY event_id")],
                         ["42P01 relation missing0", "given up: paid in cash10", "42P01 relation missing10"])

    def test_all_that_the_filter_finds(self):
        """First it says how many, then does it."""
        self.receipts(3, "orders/paid", "42P01 relation missing")
        self.receipts(1, "orders/new", "42P01 relation missing")
        page = self.do(deed="retry-all", type="orders/paid")
        self.assertIn("3 events will be requeued.", page.texts)
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 4)
        again = {attrs["name"]: attrs["value"] for tag, attrs in page.seen if tag == "input" and attrs.get("type") == "hidden"}
        self.do(deed="retry-all", **{k: v for k, v in again.items() if k != "token"})
        self.assertEqual(self.db.count("webhook_inbox", "attempts = 10"), 1)

    def test_ignored(self):
        """What came before it had a handler is worked by the same button."""
        self.receipts(2, "orders/paid", "")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now(), outcome = 'ignored', last_error = NULL, payload = '{\"a\": 1}'")
        page = self.page("events?state=ignored")
        fields = {attrs["name"]: attrs["value"] for tag, attrs in page.seen if tag == "input" and attrs.get("type") == "hidden"}
        self.do(**{**fields, "deed": "retry-all", "yes": "1"})
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL"), 2)

    def test_event_at_two_endpoints(self):
        """The buttons below an endpoint's receipt leave the other endpoint's alone."""
        self.receipts(1, "orders/paid", "42P01 relation missing", "one")
        self.receipts(1, "orders/paid", "42P01 relation missing", "two")
        self.db.sql("UPDATE webhook_inbox SET event_id = 'evt both'")
        page = self.page("event?id=evt+both")
        heads = [attrs["href"] for tag, attrs in page.seen if tag == "a" and "endpoint?" in attrs["href"]]
        self.assertEqual(len(heads), 2)
        names = [attrs["value"] for tag, attrs in page.seen if tag == "input" and attrs.get("name") == "id" and attrs["type"] == "hidden"]
        names = list(dict.fromkeys(names))
        self.assertEqual(names, [head.split("=")[1] + " evt both" for head in heads])
        self.do(deed="skip", id=names[0], note="paid in cash")
        self.assertEqual(self.db.sql("SELECT endpoint || ' ' || event_id FROM webhook_inbox WHERE processed_at IS NULL"), [(names[1],)])
        self.assertIn("{\n}", self.do(deed="payload", id=names[1]).texts)

    def test_ticked_at_one_endpoint(self):
        """A box means the receipt in its row, also when another endpoint has the same event."""
        for endpoint in "one", "two":
            self.receipts(2, "orders/paid", "42P01 relation missing", endpoint)
            self.db.sql("UPDATE webhook_inbox SET event_id = 'evt_' || attempts || extract(hour FROM now() - received_at)::int WHERE endpoint = '%s'" % endpoint)
        boxes = [attrs["value"] for tag, attrs in self.page("events").seen if attrs.get("type") == "checkbox"]
        self.assertEqual(sorted(boxes), ["one evt_101", "one evt_102", "two evt_101", "two evt_102"])
        self.do(deed="skip", id=["one evt_101", "two evt_102", "one evt_102"], note="paid in cash")
        self.assertEqual(self.db.sql("SELECT endpoint, event_id FROM webhook_inbox WHERE processed_at IS NULL"), [("two", "evt_101")])

    def test_killed(self):
        """A command that a signal ended does not go on, and the page says so."""
        self.receipts(1, "orders/paid", "42P01 relation missing")
        self.ask("events")

        def kill():
            hook.wait_for(lambda: self.db.count("pg_locks", "NOT granted"), what="the command to wait")
            pid = str(os.getpid())
            for _ in range(2):  # the page, and the command that it runs
                pid = subprocess.run(["pgrep", "-P", pid, "hookonce"], capture_output=True, text=True, check=True).stdout.strip()
            os.kill(int(pid), signal.SIGKILL)
        with servers.Lock(self.db, "LOCK hookonce_versions"):
            killer = threading.Thread(target=kill)
            killer.start()
            page = self.do(deed="migrate")
            killer.join()
        said = " ".join(page.texts)
        self.assertIn("terminated before it finished", said)
        self.assertNotIn("continues in the background", said)

    def test_reviews_and_messages(self):
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('stripe', 'shop', 'a', 'odd'), ('stripe', 'shop', 'b', 'odd')")
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, attempts, last_error, available_at) "
                    "VALUES ('a', 'b', 'c', '{}', 5, 'crm: 503', 'infinity'), ('a', 'c', 'c', '{}', 5, 'crm: 503', 'infinity')")
        self.do(deed="resolve", id=["1", "2"], note="refunded")
        self.do(deed="send", id="outbox:1")
        self.do(deed="drop", id="outbox:2", note="told by phone")
        self.assertEqual(self.db.count("webhook_reviews", "note = 'refunded' AND resolved_at IS NOT NULL"), 2)
        self.assertIn("refunded", self.page("reviews?resolved=1").texts)
        self.assertEqual(self.db.messages("attempts, published_at IS NULL", rest="ORDER BY id"), [("0", "t"), ("5", "f")])
        self.assertEqual(self.db.count("hookonce_actions", "who = 'anna'"), 4)

    def test_pause_a_sink(self):
        with open(self.conf, "a") as f:
            f.write("[sink crm]\ntype = stdout\n")
        self.assertIn("active", self.page("outbox").texts)
        self.do(deed="pause", sink="crm")
        page = self.page("outbox")
        self.assertIn("paused", page.texts)
        self.assertEqual(self.db.count("webhook_reviews", "provider = 'sink' AND resolved_at IS NULL"), 1)
        self.assertIn("resume", [attrs.get("value") for tag, attrs in page.seen if tag == "button"])
        self.do(deed="resume", sink="crm")
        self.assertIn("active", self.page("outbox").texts)


class SettingUp(Program):
    """On a host without a shell."""

    def setUp(self):
        super().setUp()
        self.empty = hook.Database(migrate=False)
        self.addCleanup(self.empty.close)

    @hook.slow
    def test_from_nothing(self):
        """No configuration, then one with a mistake, no database, no tables; a button makes them."""
        env = hook.environment()
        text = " ".join(self.page("", 503, env=env).texts)
        self.assertIn("dashboard_operators = ", text)
        self.write("data = 1\n")
        self.assertIn(":1: ", " ".join(self.page("setup").texts))
        good = "page_operators = anna\n[endpoint shop]\npath = /webhooks/shop\nprovider = stripe\nsecret = whsec_x\ndatabase = "
        self.write("database = host=%s\n%s" % (hook.NOWHERE, good.rsplit("database", 1)[0]))
        self.assertIn("database", " ".join(self.page("", 503).texts))
        self.write("database = %s\n%s" % (self.empty.url, good.rsplit("database", 1)[0]))
        self.assertIn("not created yet", self.page("setup").texts)
        self.assertIn("applied", " ".join(self.do(deed="migrate").texts))
        self.assertEqual(self.empty.one("SELECT who || ' ' || command FROM hookonce_actions"), "anna migrate")
        text = " ".join(self.page("setup").texts)
        self.assertIn("up to date", text)
        self.assertIn("no events from the provider yet", text)
        self.assertIn("this role has all required privileges", self.page("setup?all=1").texts)
        self.empty.sql("INSERT INTO hookonce_versions (version, name) VALUES (999, 'later')")
        self.assertIn("up to date", self.page("setup").texts)
        self.assertIn("Healthy", self.page("").texts)

    def test_address_for_any_path(self):
        """One that a web server hands over: the shipped files do so below /webhooks."""
        self.write("database = %s\n[endpoint any]\npath = *\nprovider = stripe\nsecret = whsec_x\n" % self.db.url)
        self.assertIn("http://hooks.example/webhooks/any", self.page("setup").texts)

    def test_events_go_to_this_host_alone(self):
        page = self.do(deed="test", endpoint="shop", address="http://other.example/webhooks/shop")
        self.assertIn("Test events can be sent only to this host.", page.texts)


@hook.slow
class Served(hook.Case):
    """The shipped lines for each web server: its login comes first, and says who it is."""
    USER = "anna:%s\n" % subprocess.run(["openssl", "passwd", "-apr1", "pw"], capture_output=True, text=True).stdout.strip()

    def web(self, kind, conf, edit=None):
        web = servers.Instance(kind, conf, edit=edit)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        shutil.copy(PROGRAM, web.path("/usr/local/lib/hookonce/"))
        web.configure(self.db, edit=lambda text: "page_operators = anna\n" + text)
        web.write("/etc/hookonce.users", self.USER, 0o640, "www-data")
        return web

    def get(self, web, to="/hooks/", name="anna:pw", **more):
        login = {"Authorization": "Basic " + base64.b64encode(name.encode()).decode()} if name else {}
        return servers.plain(hook.http(web.port, method="GET", path=to, headers=login, length=False, **more))

    def check(self, web, at="/hooks/"):
        web.start()
        for name in (None, "anna:no", "eve:pw"):
            self.assertEqual(self.get(web, at, name).status, 401, name)
        self.assertIn(b"Healthy", self.get(web, at).body, web.output)
        self.assertIn(b"logged in as <b>anna</b>, with write access", self.get(web, at + "setup").body)
        body = b"deed=retry-all&token="
        answer = self.get(web, at)
        cookie = answer.headers["set-cookie"].split(";")[0]
        headers = {"Authorization": "Basic " + base64.b64encode(b"anna:pw").decode(), "Cookie": cookie, "Origin": "http://localhost"}
        answer = servers.plain(hook.http(web.port, body + cookie.split("=")[1].encode(), path=at + "do", headers=headers))
        self.assertIn(b"nothing to retry", answer.body)

    def test_apache(self):
        web = self.web("apache", "page-apache.conf")
        self.check(web)
        self.assertEqual(self.get(web, "/hooks").headers["location"], "./hooks/")

    def test_lighttpd(self):
        """Also where the responder's lines came first."""
        with open(os.path.join(servers.CONF, "lighttpd-binpath.conf")) as f:
            responder = f.read().partition("# --- hookonce\n")[2]
        self.check(self.web("lighttpd", "page-lighttpd.conf", lambda text: text.replace("# --- hookonce\n", responder)))

    def spawn(self, web):
        """Starts the page under a user of its own, as page-nginx.conf says."""
        script = web.write("/etc/spawn-fcgi.sh", web.own(web.shipped("spawn-fcgi.sh")))
        web.spawner = web.run(["sh", script, "dashboard"], env={"HOOKONCE_USER": "nobody", "HOOKONCE_GROUP": "www-data"})
        hook.wait_for_socket(web.path("/run/hookonce/page.sock"), 20)

    def test_nginx(self):
        web = self.web("nginx", "page-nginx.conf")
        self.spawn(web)
        self.check(web)

    def test_another_user(self):
        """The files for a configuration that the web server cannot read."""
        for kind in ("apache", "lighttpd"):
            with self.subTest(kind):
                web = self.web(kind, "page-%s-socket.conf" % kind)
                self.spawn(web)
                self.check(web)

    def test_shared_host(self):
        """The .htaccess in a folder of the site, beside the program."""
        web = self.web("apache", "page-apache.conf", lambda text: text.partition("# --- hookonce\n")[0] + "DocumentRoot /var/www/html\n"
                       "<Directory /var/www/html>\n AllowOverride All\n Require all granted\n</Directory>\n"
                       "LoadModule mime_module /usr/lib/apache2/modules/mod_mime.so\nTypesConfig /etc/mime.types\n")
        os.makedirs(web.path("/var/www/html/hooks"))
        shutil.copy(PROGRAM, web.path("/var/www/html/hooks/"))
        web.write("/var/www/html/hooks/.htaccess", web.own(web.shipped("page-htaccess.example")))
        web.write("/home/me/private/hookonce.users", self.USER)
        web.configure(self.db, "/home/me/private/hookonce.conf", edit=lambda text: "page_operators = anna\n" + text)
        self.check(web, "/hooks/hookonce-page.cgi/")
        self.assertIn(b"http://localhost/hooks/hookonce.fcgi/webhooks/stripe", self.get(web, "/hooks/hookonce-page.cgi/setup").body)
        shutil.copy(hook.FCGI, web.path("/var/www/html/"))  # as the archive for shared hosts has it
        self.assertIn(b"http://localhost/hookonce.fcgi/webhooks/stripe", self.get(web, "/hooks/hookonce-page.cgi/setup").body)
