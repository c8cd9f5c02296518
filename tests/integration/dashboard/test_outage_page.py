"""While the database is down, each page says what happens to new events, and the responder does what the page says."""
import health_case
from health_case import NOWHERE

CARD = "New events, while the database is unavailable"


class Outage(health_case.Case):
    def fate(self, page="", status=503):
        """The badge and the explanation of the endpoint's row."""
        texts = [text for text in self.page(page, status).texts if text]
        badge, name, explanation = texts[texts.index(CARD) + 1:][:3]
        self.assertEqual(name, "billing")
        return badge, explanation

    def test_the_provider_retries(self):
        self.configure(database=NOWHERE)
        self.pay(503)
        for page, status in ("", 503), ("events", 503), ("event?id=evt_1", 503), ("setup", 200), ("alerts", 200):
            badge, explanation = self.fate(page, status)
            self.assertEqual(badge, "Not stored")
            self.assertRegex(explanation, r"^New events get the status 503, and are not stored\. The provider retries each for 3d")

    def test_the_spool_takes_them_until_it_is_full(self):
        self.configure("spool = on", top=self.spool + "\nspool_max_files = 2", database=NOWHERE)
        self.pay(word="spooled")
        self.assertEqual(self.fate()[0], "Saved on disk")
        self.pay(word="spooled")
        self.pay(503)
        self.assertIn("The spool cannot take them. New events get the status 503", self.fate()[1])

    def test_a_provider_that_never_retries(self):
        self.write_conf("[endpoint billing]\npath = /code\nprovider = github\nsecret = x\nspool = off", database=NOWHERE)
        self.assertEqual(self.fate()[0], "May be lost")

    def test_the_front_passes_them_on(self):
        self.configure("forward = %s/route\nrule = front" % self.server.url, top=self.spool, database=NOWHERE)
        self.assertEqual(self.fate()[0], "Passed on")

    def test_a_provider_that_retries_need_not_resend(self):
        self.configure("mode = sync")
        self.handler("RAISE 'boom'")
        self.pay(500)
        for retries, more in (True, ""), (False, "retry_window = 0"):
            self.configure("mode = sync\n" + more)
            for text in self.ok("causes"), " ".join(self.page("").texts):
                text = " ".join(text.split())
                self.assertEqual(("provider retries by itself" in text, "provider resend" in text), (retries, not retries), text)

    def test_no_card_without_an_outage(self):
        for page in "", "setup", "alerts":
            self.assertNotIn(CARD, self.page(page).texts)

    def test_an_action_says_that_it_has_changed_nothing(self):
        self.configure(database=NOWHERE)
        for deed in "pause-endpoint", "retry", "payload", "export":
            page = self.do(503, deed=deed, endpoint="billing", id="evt_1")
            self.assertLessEqual({"Nothing was changed", CARD}, set(page.texts), deed)
        self.assertEqual(self.db.count("hookonce_pauses"), 0)

    def test_so_does_an_action_with_a_broken_configuration(self):
        self.configure(top="nonsense")
        page = self.do(503, deed="pause-endpoint", endpoint="billing")
        self.assertEqual(page.notices, ["The configuration cannot be loaded. Correct it, and repeat the action."])
        self.assertEqual(self.db.count("hookonce_pauses"), 0)
