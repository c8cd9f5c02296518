"""A required reason must say something, and the reviews that an action resolves keep it."""
import health_case

BLANKS = "", "   ", "\t\u00a0 \u3000"


class Notes(health_case.Case):
    def setUp(self):
        super().setUp()
        self.configure("forward = %s/sink" % self.server.url)
        self.sink_status = 500

    def dead_letter(self):
        """Returns the id of its review."""
        self.pay()
        self.ok("dispatch", "--drain", "--max-attempts", "1")
        return self.db.one("SELECT id FROM webhook_reviews WHERE resolved_at IS NULL")

    def test_spaces_are_no_reason(self):
        review = self.dead_letter()
        for blank in BLANKS:
            for command in ("skip", "evt_1", "--yes"), ("review", "resolve", review), ("forward", "billing", "--since", "1h", "--skip", "--yes"):
                self.assertIn("needs --note TEXT", self.hookonce(*command, "--note", blank, code=2).stderr)
            for deed, row in ("skip", "evt_1"), ("resolve", review), ("skip-review", review):
                self.assertIn("Nothing was changed: this action needs a note", self.do(deed=deed, id=row, note=blank, yes="1").texts)
        self.assertEqual(self.db.count("hookonce_actions", "command <> 'migrate'"), 0)
        self.ok("pause", "billing", "--note", " ")
        self.assertEqual(self.db.sql("SELECT note IS NULL FROM hookonce_actions WHERE command <> 'migrate'"), [("t",)])

    def test_a_resolved_review_has_the_note(self):
        for note, act in (("by phone", lambda review: self.do(deed="skip-review", id=review, note="by phone", yes="1")),
                          ("it's 50%", lambda review: self.ok("skip", "evt_2", "--note", "it's 50%", "--yes")),
                          ("skipped", lambda review: self.ok("forward", "skip", "--state", "dead", "--yes")),
                          ("repaired", lambda review: self.ok("retry", "evt_4", "--note", "repaired", "--yes"))):
            review = self.dead_letter()
            act(review)
            self.assertEqual(self.db.one("SELECT note FROM webhook_reviews WHERE id = " + review), note)
            self.assertIn(note, self.page("reviews?resolved=1").texts)
