"""The dashboard's exports, and its search while the index is incomplete."""
import json
import urllib.parse

import dashboard_case
import hook
from export_case import insert, standby_url


class Downloads(dashboard_case.Program):
    def form(self, view, payloads=False):
        """The hidden fields of a view's export form."""
        forms = []
        for tag, attributes in self.page(view).seen:
            if tag == "form":
                forms.append({"action": attributes["action"]})
            elif attributes.get("type") == "hidden":
                forms[-1][attributes["name"]] = attributes["value"]
        return next(f for f in forms if (f.get("deed") == "export" if payloads else f["action"] == "./export"))

    @hook.long
    def test_filter_and_search(self):
        self.db.sql(insert(3000, endpoint="'e' || n % 2", received_at="now() - n * interval '1 day' + '1 hour'"))
        for view, count in (("events?endpoint=e1&since=200d&before=10d", 95), ("about?id=evt_29", 111)):
            response = self.ask("export?payloads=1&" + urllib.parse.urlencode(self.form(view)), who="viewer")
            self.assertEqual(["payload" in json.loads(line) for line in response.body.splitlines()], [False] * count)
        server = hook.Responder(hook.environment(HOOKONCE_CONF=self.conf), program=dashboard_case.PROGRAM)
        self.addCleanup(server.stop)
        for method, query, lines in (("GET", "format=csv", 3001), ("HEAD", "", 0), ("GET", "since=1d&before=2d", 0)):
            response = server.request(hook.variables(method=method, path="/export", QUERY_STRING=query, REMOTE_USER="anna"))
            self.assertEqual((response.status, len(response.body.splitlines())), (200, lines))
            self.assertIn("attachment", response.headers["content-disposition"])

    def test_errors_are_not_downloads(self):
        self.page("export", 403, who=None)
        self.page("export?format=xml", 400)
        self.page("export?since=whenever", 400)
        self.db.sql("ALTER TABLE webhook_inbox RENAME TO moved")
        self.assertGreaterEqual(self.ask("export?format=csv").status, 500)

    def test_payloads_are_guarded_and_audited(self):
        self.db.sql(insert(payload="""'{"a": 1}'"""))
        self.do(403, deed="export", who="viewer")
        self.do(403, deed="export", token="0" * 32)
        body = urllib.parse.urlencode(self.form("events?endpoint=shop", payloads=True)).encode()
        self.assertEqual(self.ask("do", method="POST", body=body, headers=dashboard_case.ORIGIN).json["payload"], {"a": 1})
        self.assertEqual(self.db.sql("SELECT command FROM hookonce_actions WHERE who = 'anna'"), [("export --payloads --endpoint shop",)])

    def search(self, view, button):
        """The events found, and where the button leads."""
        response = self.ask(view)
        while "refresh" in response.headers:
            response = self.ask(view)
        self.assertEqual(response.status, 200, response)
        page = dashboard_case.Page(response.body.decode())
        links = [a["href"][2:] for tag, a in page.seen if tag == "a" and ("all=" in a["href"] or "before=" in a["href"])]
        self.assertEqual(["may be incomplete" in " ".join(page.texts), button in page.texts], [bool(links) or "before=" in view, bool(links)])
        return {text for text in page.texts if text.startswith("evt_")}, links[0] if links else None

    @hook.slow
    def test_search_without_an_index(self):
        self.db.sql("ALTER TABLE webhook_inbox ALTER payload SET STORAGE EXTERNAL;"
                    + insert(1000, received_at="now() - n * interval '1 hour'",
                             payload="jsonb_build_object('customer_id', 'cus_' || n % 400, 'x', repeat('x', 20000))"))
        # Each indexing step outlasts the time that a search spends on indexing.
        self.db.sql("CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.2); RETURN NULL; END';"
                    "CREATE TRIGGER slow AFTER INSERT ON hookonce_index EXECUTE FUNCTION slow()")
        everything = {"evt_50", "evt_450", "evt_850"}
        found, link = self.search("about?id=cus_50", "Search all events")
        self.assertEqual(found, everything - {"evt_450"})
        self.assertEqual(self.search(link, "Search all events"), (everything, None))

        self.db.empty("hookonce_index")
        self.write("database = %s\ndashboard_operators = anna\n[endpoint shop]\npath = /s\nprovider = stripe\nsecret = whsec_x\n" % standby_url(self))
        found, link = [], "about?id=cus_50"
        while link:
            more, link = self.search(link, "Search older events")
            found += more
        self.assertCountEqual(found, everything)
        self.assertEqual(len(self.ask("export?search=cus_50").body.splitlines()), 3)
        self.do(403, deed="export")
