"""A state that returns is a new event if another event about its object came between. A retry stays a duplicate."""
import concurrent.futures
import pathlib
import time

import hook
import retry_case

STATES = "id = content\nrecurring = state\nobject = body:door\nduplicate_window = 1d\nmode = auto\n"


def state(name, door=1, **more):
    return {"type": "state", "door": door, "is": name, **more}


A, B, C = map(state, "ABC")


class Case(retry_case.Case):
    def applied(self):
        return "".join(row[0] for row in self.db.sql("SELECT payload ->> 'is' FROM effects JOIN webhook_inbox ON event_id = id ORDER BY n"))

    def post(self, *events, **more):
        for event in events:
            self.assertEqual(hook.cgi(self.env, *self.request(event, **more)).status, 200)


class Single(Case):
    def test_a_state_returns(self):
        self.endpoint(STATES)
        self.post(A, A, B, B, A, A, B, C, B, B)
        self.assertEqual(self.applied(), "ABABCB")

    def test_an_event_of_any_type_comes_between(self):
        self.endpoint(STATES)
        painted = state("p", type="painted")
        self.post(A, painted, A, painted, A)
        self.assertEqual(self.applied(), "ApA")

    def test_the_same_state_under_another_type(self):
        """Patreon reports a new pledge so."""
        self.endpoint("type = header:Type\nid = header:Type + digest\n" + STATES.replace("id = content\nrecurring = state", "recurring = *"))
        for event, name in (A, "create"), (A, "update"), (A, "create"), (A, "update"), (B, "update"), (A, "update"):
            self.post(event, Type=name)
        self.assertEqual(self.applied(), "AABA")

    def test_other_objects_do_not_count(self):
        self.endpoint(STATES)
        self.post(A, state("B", door=2), state("C", door=None), A, state("C", door=None))
        self.assertEqual(self.applied(), "ABC")

    def test_other_endpoints_do_not_count(self):
        self.endpoint(STATES + "[endpoint other]\npath = /other\nprovider = hmac\nheader = X-Sign\ntype = body:type\n"
                      "secret = %s\n%s" % (hook.SECRET, STATES))
        self.post(A)
        variables, body = self.request(B)
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/other", HTTP_X_SIGN=variables["HTTP_X_SIGN"]), body), 200, "processed")
        self.expect("duplicate", A)

    def test_a_real_id_stays_a_duplicate(self):
        self.endpoint("id = header:Event\n" + STATES)
        for event, name in (A, "1"), (B, "2"), (A, "1"):
            self.post(event, Event=name)
        self.assertEqual(self.applied(), "AB")

    def test_the_signed_time_tells_a_replay(self):
        """The times are in milliseconds, and all in one second."""
        self.endpoint(STATES + retry_case.TIMED)
        second = int(time.time()) * 1000
        for word, event, ms in (("processed", A, 100), ("duplicate", A, 200), ("processed", B, 300), ("duplicate", A, 100),
                                ("duplicate", A, 200), ("processed", A, 400), ("processed", B, 400), ("duplicate", A, 400)):
            self.expect(word, event, at=second + ms)

    def test_receipts_without_notes(self):
        """Only an event that has a note can come between."""
        self.endpoint(STATES.replace("body:door", "off"))
        self.post(A, B, A)
        self.endpoint(STATES)
        self.post(A, C, A)
        self.assertEqual(self.applied(), "ABCA")

    def test_spool(self):
        """The files are replayed twice, as after a crash."""
        self.endpoint(STATES)
        self.post(A)
        self.outage()
        self.post(A, B, A, A, B)
        files = {file: file.read_bytes() for file in map(pathlib.Path, self.files())}
        self.recover()
        self.post(C)
        for file, content in files.items():
            file.write_bytes(content)
        self.recover()
        self.assertEqual(self.applied(), "ABABC")

    def test_lists(self):
        """Each receipt has only its own note, or a list's receipts would grow with the square of its length."""
        self.endpoint(STATES + "each = body\n")
        self.post([A], [state("x", door=2), B], [A], [A], [C, A], [C, A])
        self.assertEqual(self.applied(), "AxBACA")
        self.assertEqual(self.db.count("webhook_inbox", "request ? 'object' AND NOT request ? 'objects'"), 6)

    @hook.long
    def test_concurrent_and_batched(self):
        self.endpoint(STATES)
        many, one = self.responder(4), self.responder()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for n, name in enumerate("AB" * 4):
                requests = [self.request(state(name, door)) for door in (1, 2) * 4]
                answers = one.answers(requests) if n % 3 == 2 else pool.map(lambda r: many.request(*r), requests)
                self.assertEqual([answer.word for answer in answers].count("duplicate"), 6)
        self.drain_queue()
        self.assertEqual(self.db.count("effects"), 16)
