"""The same filters select the same events in list, find, export, retry, skip and the dashboard. A model in Python says which."""
import collections
import csv
import fnmatch
import html
import json
import os
import random
import re
import subprocess
import urllib.parse

import hook
from action_case import ActionCase
from dashboard_case import Forms

FORWARDS = {"shop": ["app", "crm"], "desk": ["help"], "books": []}
WORST_FIRST = ["dead-lettered", "retrying", "pending", "processed"]
FAILED = WORST_FIRST[:2]
Event = collections.namedtuple("Event", "id endpoint type day body parts")  # parts: {forward, or None for the handler: (state, error)}
CONDITIONS = ["body:status paid", "body:status open", "body:status p*", "body:lines.sku b", "body:lines.0.sku a", "body:total 5", "body:note two words"]


class Case(ActionCase):
    def configure(self, database=None):
        self.write_conf("page_operators = anna",
                        *("[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = {1}".format(name, hook.SECRET)
                          + "".join("\nforward = " + forward for forward in forwards) for name, forwards in FORWARDS.items()),
                        *("[forward %s]\nurl = http://127.0.0.1:9/%s" % (name, name) for names in FORWARDS.values() for name in names), database=database)

    def store(self, events):
        script = []
        for e in events:
            state, error = e.parts[None]
            script.append(
                "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, attempts, available_at, last_error, processed_at, outcome)"
                " VALUES ('stripe', '%s', '%s', '%s', '%s', '2020-06-%02d 12:00Z', %s)" % (e.endpoint, e.id, e.type, json.dumps(e.body), e.day, {
                    "processed": "0, now(), NULL, now(), 'processed'", "retrying": "1, now() + '1 day', '%s', NULL, NULL" % error,
                    "dead-lettered": "9, 'infinity', '%s', NULL, NULL" % error}[state]))
            script.append("SELECT hookonce_forward('stripe', '%s', '{%s}', '%s')" % (e.endpoint, e.id, json.dumps([{"sink": n} for n in e.parts if n])))
            for name, (state, error) in e.parts.items():
                message = "(SELECT id FROM outbox WHERE (source_event_id, sink) = ('%s', '%s'))" % (e.id, name)
                if name and state == "processed":
                    script += ["DELETE FROM hookonce_queue WHERE message_id = " + message,
                               "UPDATE outbox SET published_at = now(), delivered_to = ARRAY[sink] WHERE id = " + message]
                elif name and state in FAILED:
                    script.append("UPDATE hookonce_queue SET state = '%s', attempts = 2, available_at = now() + '1 day', last_error = '%s' WHERE message_id = %s"
                                  % (state.removesuffix("-lettered"), error, message))
        self.db.sql(";".join(script))

    def listed(self, *args):
        return sorted(row["event_id"] for row in json.loads(self.hookonce(*args, "--json", "--limit", "1000").stdout))

    def exported(self, *args):
        return sorted(json.loads(line)["event_id"] for line in self.hookonce("export", *args).stdout.splitlines())

    def parts(self):
        """Each receipt and each forward as a text, by its event and the forward's name."""
        return {(event, name): text for event, name, text in self.db.sql("""
            SELECT event_id, NULL, w::text FROM webhook_inbox AS w UNION ALL
            SELECT source_event_id, sink, concat(o, (SELECT q FROM hookonce_queue AS q WHERE message_id = o.id)) FROM outbox AS o""")}


def random_event(rng, n):
    def work(*states):
        return rng.choice(states), rng.choice(["HTTP 500: timeout", "HTTP 502: refused"])
    endpoint = rng.choice(["shop", "shop", "desk", "books"])
    body = {"customer": "cus_%d" % rng.randrange(2), "email": rng.choice(["ann", "bob"]) + "@example.com", "status": rng.choice(["paid", "open", "past"]),
            "lines": [{"sku": rng.choice("abc")} for _ in range(rng.randrange(3))], "total": rng.choice([5, 50]), "note": rng.choice(["two", "two words"])}
    parts = {name: work(*WORST_FIRST, "processed") for name in FORWARDS[endpoint] if rng.random() < .9}
    return Event("evt_%03d" % n, endpoint, rng.choice(["invoice.paid", "invoice.sent", "charge.failed"]), rng.randint(1, 5), body,
                 {None: work(*FAILED, *["processed"] * 4), **parts})


def random_filter(rng):
    choices = {"endpoint": ["shop", "desk"], "forward": ["app", "crm", "help"], "type": ["invoice.*", "invoice.paid, charge.*", "*.paid,*.failed"],
               "cause": ["timeout", "refused"], "search": ["cus_1", "ann@example.com", "evt_0", "evt_01"], "since": ["2020-06-02Z"], "until": ["Jun 5 2020 UTC"]}
    chosen = [(name, rng.choice(values)) for name, values in choices.items() if rng.random() < .3]
    return chosen + [("when", c) for c in rng.sample(CONDITIONS, rng.choice([0, 0, 1, 2]))]


def values_at(node, steps):
    if isinstance(node, list):
        if steps and steps[0].isdigit():
            return [v for element in node[int(steps[0]):][:1] for v in values_at(element, steps[1:])]
        return [v for element in node for v in values_at(element, steps)]
    return values_at(node[steps[0]], steps[1:]) if steps else [str(node)]


def passes(e, terms):
    given, conditions = dict(terms), collections.defaultdict(list)
    for place, pattern in (value.split(" ", 1) for name, value in terms if name == "when"):
        conditions[place].append(pattern)
    parts = [part for name, part in e.parts.items() if given.get("forward", name) == name]
    tests = {"endpoint": lambda v: v == e.endpoint, "forward": lambda v: v in e.parts, "since": lambda v: e.day >= 2, "until": lambda v: e.day < 5,
             "type": lambda v: any(fnmatch.fnmatchcase(e.type, pattern.strip()) for pattern in v.split(",")),
             "state": lambda v: parts and min((state for state, _ in parts), key=WORST_FIRST.index) in v.split(","),
             "cause": lambda v: any(state in FAILED and v in error for state, error in parts),
             "search": lambda v: e.id.startswith(v) or v in (e.body["customer"], e.body["email"]),
             "when": lambda v: all(any(fnmatch.fnmatchcase(found, pattern) for found in values_at(e.body, place[5:].split(".")) for pattern in patterns)
                                   for place, patterns in conditions.items())}
    return all(tests[name](value) for name, value in terms)


class Property(Case):
    def act(self, *args):
        """Runs an action on a copy of the database. Returns the number in its preview, and the parts that it has changed."""
        original, before = self.db, self.parts()
        preview = re.match(r"\d*", self.hookonce(*args, "--dry-run").stdout)[0]
        original.session.close()
        self.db = hook.Database(options="TEMPLATE " + original.name)
        try:
            self.configure()
            self.hookonce(*args, "--yes")
            return int(preview or 0), {key for key, text in self.parts().items() if before[key] != text}
        finally:
            self.db.close()
            self.db = original
            self.configure()

    def check(self, events, terms, actions):
        args = [word for name, value in terms for word in ("--" + name, value)]
        expected, given = sorted(e.id for e in events if passes(e, terms)), dict(terms)
        self.assertEqual(self.listed("list", *args), expected, args)
        self.assertEqual(self.exported(*args), expected, args)
        if "search" in given:
            self.assertEqual(self.listed("find", *args), expected, args)
        query = urllib.parse.urlencode([(name.replace("until", "before"), value) for name, value in terms])
        page = self.ask("events?" + query).body.decode()
        self.assertEqual(sorted(set(re.findall(r"event\?id=(evt_\d+)", page))), expected, query)
        if expected:
            form = re.findall(r'name="(\w+)" value="([^"]*)">', page.partition('action="./export"')[2].partition("<button")[0])
            download = self.ask("export?format=csv&" + urllib.parse.urlencode([(name, html.unescape(value)) for name, value in form]))
            self.assertEqual(sorted(row["event_id"] for row in csv.DictReader(download.body.decode("utf-8-sig").splitlines())), expected, query)
        for action in actions:
            preview, changed = self.act(*action, *args)
            self.assertEqual((preview, sorted({event for event, _ in changed})), (len(expected), expected), (action, args))
            if "forward" in given:
                self.assertLessEqual({name for _, name in changed}, {given["forward"]}, (action, args))
            errors = [e.parts[name][1] for e in events for name in e.parts if (e.id, name) in changed]
            self.assertEqual([error for error in errors if given.get("cause", "") not in error], [], (action, args))
        return len(expected)

    @hook.slow
    def test_the_same_filters_select_the_same_events(self):
        for seed in hook.seeds(os.environ.get("FILTER_SEEDS", "1")):
            rng = random.Random(seed)
            events = [random_event(rng, n) for n in range(48)]
            self.db.sql("TRUNCATE webhook_inbox, outbox, hookonce_queue, hookonce_index CASCADE")
            self.store(events)
            selected = 0
            for states in [*FAILED, ",".join(FAILED)] * 4:
                selected += self.check(events, [("state", states), *random_filter(rng)], [["retry"], ["skip", "--note", "x"]])
            selected += self.check(events, [("state", "dead-lettered"), ("cause", "refused")], [["retry"], ["skip", "--note", "x"]])
            for states in ["processed"] * 4 + ["pending", "pending,processed"]:
                selected += self.check(events, [("state", states), *random_filter(rng)], [["retry", "--processed"]] if states == "processed" else [])
            self.assertGreater(selected, 18)


class Examples(Case):
    def setUp(self):
        super().setUp()
        dead, done = ("dead-lettered", "HTTP 500"), ("processed", None)
        self.store([Event("evt_1", "shop", "payment_intent.succeeded", 1, {"status": "paid", "n": [1, {"a": "x"}]}, {None: done, "app": dead, "crm": dead}),
                    Event("evt_2", "desk", "invoice.paid", 2, {"status": "open", "n": 1.0, "a.b": True}, {None: done, "help": dead})])

    def test_when_selects_what_a_forward_with_it_would_get(self):
        self.db.sql("""UPDATE webhook_inbox SET request = '{"headers": {"x-shop": "eu"}, "query": {"v": "2"}}' WHERE event_id = 'evt_1'""")
        for place, pattern, expected in (("body:status", "paid", 1), ("body:status", "PAID", 0), ("body:status", "*", 2), ("body:none", "*", 0), ("body:n", "1", 1),
                                         ("body:n", "1.0", 1), ("body:n.a", "x", 1), ("body:n.-1.a", "x", 1), (r"body:a\.b", "true", 1), ("body:status", "pai_", 0),
                                         ("body:status", "p%", 0), ("body:status", r"\paid", 0), ("body:n", "[1*", 1), ("header:x-none", "*", 0),
                                         ("header:x-shop", "e*", 1), ("query:v", "2", 1), ("body:status", "'; --", 0)):
            rule = json.dumps([{"sink": "new", "preview": True, "when": {place: [pattern]}}])
            forwarded = [row[0] for row in self.db.sql("SELECT hookonce_forward(provider, endpoint, ARRAY[event_id], $$%s$$) FROM webhook_inbox ORDER BY 1" % rule)]
            self.assertEqual(len(forwarded), expected, (place, pattern))
            if not pattern.startswith("'"):
                self.assertEqual(self.listed("list", "--when", place + " " + pattern), forwarded, (place, pattern))
        self.assertEqual(self.listed("list", "--when", "header:X_Shop \t eu "), ["evt_1"])

    def test_pages_of_events_that_meet_a_rare_condition(self):
        """The newest events do not fill a page, so the list goes back in periods. Some of the events share a time."""
        self.store([Event("evt_%d" % n, "books", "a.b", 1, {"rare": True}, {None: ("processed", None)}) for n in range(3, 9)])
        self.db.sql("UPDATE webhook_inbox SET received_at = now() - substr(event_id, 5)::integer / 2 * interval '40 days' WHERE endpoint = 'books';"
                    "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                    " SELECT 'stripe', 'books', n, 'a.b', '{}' FROM generate_series(1, 100) AS n")
        pages = [self.hookonce("list", "--when", "body:rare true", "--json", "-n", "2", "--page", page).stdout for page in "1234"]
        self.assertEqual([[row["event_id"] for row in json.loads(page)] for page in pages],
                         [["evt_3", "evt_4"], ["evt_5", "evt_6"], ["evt_7", "evt_8"], []])

    def test_a_condition_limits_an_action_on_handlers(self):
        self.store([Event("evt_%d" % n, "books", "a.b", 1, {"n": n}, {None: ("dead-lettered", "broken")}) for n in (3, 4)])
        for action in ["retry"], ["skip", "--note", "x"]:
            self.assertRegex(self.hookonce(*action, "--when", "body:n 3", "--dry-run").stdout, "^1 ")

    def test_a_filter_lifts_the_list_s_default_period(self):
        self.assertEqual(self.listed("list"), [])
        for terms in ["--endpoint", "desk"], ["--type", "invoice.*"], ["--forward", "help"]:
            self.assertEqual(self.listed("list", *terms), ["evt_2"], terms)
            self.assertRegex(self.hookonce("retry", *terms, "--dry-run").stdout, "^1 ")

    def test_a_state_is_that_of_the_whole_event_for_every_action(self):
        dead, done = ("dead-lettered", "HTTP 500"), ("processed", None)
        self.store([Event("evt_3", "shop", "a.b", 1, {}, {None: ("retrying", "broken"), "app": dead}),
                    Event("evt_4", "shop", "a.b", 1, {}, {None: done, "app": dead, "crm": done}),
                    Event("evt_5", "shop", "c.d", 1, {}, {None: done, "app": done})])
        self.hookonce("skip", "evt_4", "--note", "x", "--yes")
        self.db.sql("UPDATE webhook_inbox SET outcome = 'ignored' WHERE event_id = 'evt_5'")
        for option, state, types in ("--handler-only", "retrying", "a.b"), ("--processed", "processed", "a.b"), ("--ignored", "ignored", "c.d"):
            self.assertEqual(self.listed("list", "--type", types, "--state", state), [])
            self.assertRegex(self.hookonce("retry", option, "--type", types, "--state", state, "--yes").stdout, "^nothing to ", option)
            self.assertRegex(self.hookonce("retry", option, "--type", types, "--dry-run").stdout, "^1 ")

    def test_an_erased_payload_meets_no_condition(self):
        self.store([Event("evt_%d" % n, "books", "a.b", 1, {"email": "%d@example.com" % n}, {None: ("processed", None)}) for n in (3, 4)])
        self.hookonce("erase", "3@example.com", "--yes")
        self.assertEqual(self.listed("list", "--when", "body:email *"), ["evt_4"])
        self.assertRegex(self.hookonce("retry", "--processed", "--when", "body:email *", "--dry-run").stdout, "^1 ")

    def test_an_invalid_filter_changes_nothing(self):
        before = self.parts()
        for args, message in ((["--when", "status=paid"], "--when must be body:PATH"), (["--when", ""], "--when must be"), (["--when", "body:a = 1"], "no operator"),
                              (["--when", "body:a 1\nbody:b 2"], "--when must be"), (["--when", "body:a " + "x" * 1000] * 5, "more than 4000 bytes"),
                              (["--search", ""], "--search needs"), (["--forward", "app", "--handler-only"], "conflicts")):
            self.assertIn(message, self.hookonce("retry", "--yes", *args, code=2).stderr)
        self.assertIn("app, crm", self.hookonce("retry", "--yes", "--forward", "").stderr)
        self.assertRegex(self.do(400, deed="retry-all", yes="1", when="status=paid").notices[0], "^Condition must be body:PATH")
        self.assertEqual(self.parts(), before)

    def test_a_part_of_a_type_gets_a_hint(self):
        hint = "To select payment_intent.succeeded, write payment_intent.*"
        for command in "list --since 2020-01-01", "export", "retry --yes", "find evt_":
            for types in "payment_intent", "invoice.paid,payment_intent":
                self.assertIn(hint, self.hookonce(*command.replace("--yes", "--dry-run").split(), "--type", types).stderr, command)
        self.assertIn(hint, " ".join(self.page("events?type=payment_intent").notices))
        self.assertEqual(self.hookonce("list", "--type", "invoice.paid,payment_intent.*").stderr, "")

    def test_the_audit_log_has_every_condition(self):
        self.hookonce("retry", "--yes", "--when", "body:status paid", "--when", "body:n 1")
        self.assertEqual(self.db.one("SELECT command FROM hookonce_actions ORDER BY id DESC"), "retry --when 'body:status paid' --when 'body:n 1'")

    def test_the_dashboard_s_buttons_keep_the_filter(self):
        before = self.parts()
        form = dict(Forms(self.ask("events?forward=crm&when=body:status+paid&search=evt_").body.decode()).buttons)
        question = self.do(**form["Retry all matching"])
        self.assertRegex(" ".join(question.texts), "1 event will .*forward +crm +search +evt_ +condition +body:status paid")
        self.do(**{**form["Retry selected"], "id": "shop evt_1"})
        self.assertEqual([key for key, text in self.parts().items() if before[key] != text], [("evt_1", "crm")])

    def test_a_confirmation_repeats_every_condition(self):
        question = self.do(deed="retry-all", when=["body:status *", "body:n 1.0"])
        self.assertEqual([attrs["value"] for _, attrs in question.seen if attrs.get("name") == "when"], ["body:status *", "body:n 1.0"])

    def test_forwards_of_one_endpoint(self):
        rows = json.loads(self.hookonce("forward", "list", "--endpoint", "desk", "--json").stdout)
        self.assertEqual([row["source_event_id"] for row in rows], ["evt_2"])

    def test_tail_takes_them_too(self):
        args = [hook.OPERATOR, "tail", "--json", "--search", "cus_7", "--when", "body:data.object.total 5"]
        with subprocess.Popen(args, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as tail:
            self.addCleanup(tail.kill)
            self.assertIn("waiting for events", tail.stderr.readline())
            for n, (customer, total) in enumerate((("cus_8", 5), ("cus_7", 6), ("cus_7", 5))):
                self.assertAnswer(self.cgi(hook.event("new_%d" % n, "a.b", {"customer": customer, "total": total}), path="/books"), 200)
            first = json.loads(tail.stdout.readline())
            tail.terminate()
        self.assertEqual(first["event_id"], "new_2")

    def test_the_monitoring_role_can_still_list(self):
        env, role = self.role()
        subprocess.run(["psql", "-q", "-X", "-v", "ON_ERROR_STOP=1", "-v", "monitor=" + role, "-d", self.db.url, "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
        self.configure(database=env["DATABASE_URL"])
        self.assertEqual(self.listed("list", "--forward", "crm", "--state", "dead"), ["evt_1"])
        self.assertIn("insufficient privileges", self.hookonce("list", "--when", "body:status paid", code=None).stderr)
