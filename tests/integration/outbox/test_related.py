"""Guarantees 7 and 11: by default, two forwards overlap at a route only if they are unrelated, and could have without hookonce."""
import json
import os
import tempfile
import threading

import hook
from dispatch_case import Dispatch


def name_of(request):
    return json.loads(request.body)["id"].removeprefix("evt_")


class Related(Dispatch):
    """An event's name is its customer's letter and a number. The route keeps the requests for the events in .held open."""
    status = 500  # of the responses that .failures asks for

    def setUp(self):
        super().setUp()
        self.gate, self.held, self.failures = threading.Event(), set(), {}
        self.addCleanup(self.gate.set)
        self.route = self.receiver(self.answer)
        self.forward()

    def forward(self, *lines):
        self.write_conf(hook.ENDPOINT, "forward = " + self.route.url + "/hook", "timeout = 3m", *lines)

    def answer(self, request):
        name = name_of(request)
        if name in self.held:
            self.gate.wait(hook.PATIENCE)
        self.failures[name] = self.failures.get(name, 0) - 1
        return self.status if self.failures[name] >= 0 else 200

    def sent(self):
        return [name_of(request) for request in self.route.requests]

    def receive(self, *names, apart=0):
        """The queue then shows the events as having arrived so many seconds apart. The customer x stands for no key."""
        for name in names:
            body = {} if name[0] == "x" else {"id": "sub_" + name, "customer": "cus_" + name[0]}
            self.deliver(hook.event("evt_" + name, "customer.subscription.updated", body), "accepted")
        self.db.sql("UPDATE hookonce_queue SET (waiting_since, available_at) = (SELECT at, at FROM (SELECT now() - interval '1 h' + message_id * interval '%d s') AS t (at))"
                    " WHERE state = 'pending'" % apart)

    def leased(self):
        return sorted(name.removeprefix("evt_") for name, in self.db.sql("SELECT event_id FROM hookonce_forwards WHERE sending"))

    def at_each_claim(self):
        """Records, for each attempt as it is claimed, how many are leased with it."""
        self.db.sql("CREATE TABLE claims (leased bigint); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS"
                    " $$ BEGIN INSERT INTO claims SELECT count(*) FROM hookonce_queue WHERE state = 'sending'; RETURN NULL; END $$;"
                    "CREATE TRIGGER note AFTER UPDATE ON hookonce_queue FOR EACH ROW WHEN (NEW.attempts > OLD.attempts) EXECUTE FUNCTION note()")

    def most_at_once(self):
        return int(self.db.one("SELECT max(leased) FROM claims"))

    def finish(self, *drains):
        self.gate.set()
        for drain in drains:
            self.assertEqual(drain.wait(hook.PATIENCE), 0)
        self.assertEqual(self.db.count("hookonce_queue"), 0)

    def test_other_customers_pass_a_slow_event(self):
        self.held = {"a1"}
        self.receive("a1", "a2", "b1", "b2", "c1")
        drains = [self.start("--drain"), self.start("--drain")]
        hook.wait_for(lambda: self.published() == 3)
        self.assertEqual((sorted(self.sent()), self.leased()), (["a1", "b1", "b2", "c1"], ["a1"]))
        self.finish(*drains)
        self.assertEqual([name for name in self.sent() if name != "c1" and name != "a1"], ["b1", "b2", "a2"])

    def test_keys_come_from_any_path(self):
        for name, kind, body in (("1", "customer.updated", {"id": "cus_1"}), ("2", "charge.succeeded", {"id": "ch_1", "customer": "cus_1"}),
                                 ("3", "refund.created", {"id": "re_1", "charge": "ch_1", "customer": None}), ("4", "ping", {"id": ""})):
            self.deliver(hook.event("evt_" + name, kind, body), "accepted")
        self.assertEqual(self.db.sql("SELECT a.message_id, b.message_id FROM hookonce_queue AS a, hookonce_queue AS b"
                                     " WHERE a.message_id < b.message_id AND a.related && b.related ORDER BY 1, 2"), [("1", "2"), ("2", "3")])
        self.assertEqual(self.db.sql("SELECT message_id FROM hookonce_queue WHERE related IS NULL"), [("4",)])

    def test_event_without_keys_goes_alone(self):
        self.receive("a1", "x1", "b1", "x2", "x3", "c1")
        self.at_each_claim()
        self.finish(self.start("--drain"), self.start("--drain"))
        self.assertEqual((self.sent(), self.most_at_once()), (["a1", "x1", "b1", "x2", "x3", "c1"], 1))

    def test_resent_events_go_alone(self):
        self.receive("a1", "b1", "c1")
        self.drain()
        self.hookonce("forward", "replay", "--forward", "billing", "--since", "1d", "--yes")
        self.assertEqual(self.db.count("hookonce_queue", "related IS NULL"), 3)

    def test_late_events_go_alone(self):
        """The first is backfilled, and the second comes from the spool."""
        self.write_conf(hook.ENDPOINT)
        self.deliver(hook.event("evt_a1", "customer.updated", {"id": "cus_a"}), "ignored")
        directory = self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))  # a spool must not be on a tmpfs
        lines = "spool = %s/spool" % directory, hook.ENDPOINT, "forward = " + self.route.url + "/hook"
        self.write_conf(*lines, database="host=%s dbname=none" % hook.NOWHERE)
        self.deliver(hook.event("evt_b1", "customer.updated", {"id": "cus_b"}), "spooled")
        self.write_conf(*lines)
        self.hookonce("forward", "pause", "billing")
        self.hookonce("forward", "billing", "--since", "1d", "--yes")
        self.drain_queue()
        self.assertEqual(self.db.sql("SELECT count(*), count(related) FROM hookonce_queue"), [("2", "0")])

    def test_backlog_keeps_its_spacing(self):
        self.receive("a1", "b1", "c1", "d1", "e1", apart=10)
        self.at_each_claim()
        self.finish(self.start("--drain"), self.start("--drain"))
        self.assertEqual((self.sent(), self.most_at_once()), (["a1", "b1", "c1", "d1", "e1"], 1))

    def test_long_attempt_holds_up_only_related_events(self):
        self.held = {"a1"}
        self.receive("a1", "a2", "b1", apart=600)
        drain = self.start("--drain")
        hook.wait_for(self.sent)
        self.db.sql("UPDATE hookonce_queue SET shared_since = shared_since - interval '5 s'")
        hook.wait_for(self.published)
        self.assertEqual((self.sent(), self.leased()), (["a1", "b1"], ["a1"]))
        self.finish(drain)

    def test_brief_failure_keeps_the_order(self):
        """The drain waits for the retry. After some statuses, hookonce knows that the route has not run."""
        for self.status, letter in zip((500, 503, 422), "abc"):
            self.failures = {letter + "1": 1}
            self.receive(letter + "1", letter + "2")
            self.finish(self.start("--drain"))
            self.assertEqual(self.sent()[-3:], [letter + "1", letter + "1", letter + "2"], self.status)

    def test_first_retry_goes_alone(self):
        """As after a deadlock, which would recur if the retry overlapped other events again."""
        self.failures = {"f1": 1, "j1": 1}
        self.receive(*(letter + number for letter in "abcdefghijklmnop" for number in "12"))
        self.db.sql("CREATE TABLE beside_retries (leased bigint); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " INSERT INTO beside_retries SELECT count(*) FROM hookonce_queue WHERE state = 'sending' AND shared_since > now() - interval '5 s'"
                    " HAVING max(attempts) = 2; RETURN NULL; END $$;"
                    "CREATE TRIGGER note AFTER UPDATE ON hookonce_queue FOR EACH ROW WHEN (NEW.attempts > OLD.attempts) EXECUTE FUNCTION note()")
        self.finish(self.start("--drain"), self.start("--drain"))
        self.assertEqual(self.db.sql("SELECT leased FROM beside_retries"), [("1",), ("1",)])
        self.assertEqual([name for name in self.sent() if name[0] == "f"], ["f1", "f1", "f2"])

    def test_first_retry_does_not_yield(self):
        """It would otherwise wait for the event that it holds back."""
        self.failures = {"a1": 1}
        self.receive("a1", "a2")
        self.db.sql("INSERT INTO hookonce_sinks (name, retries_yield_until) VALUES ('billing', now() + interval '1 h')")
        self.finish(self.start("--drain"))
        self.assertEqual(self.sent(), ["a1", "a1", "a2"])

    def test_lasting_failure_steps_aside(self):
        self.failures = {"a1": 100}
        self.receive("a1", "a2")
        self.drain()
        self.assertEqual((self.sent()[:2], self.published()), (["a1", "a1"], 1))

    def test_tenants_pass_one_whose_own_route_hangs(self):
        self.write_conf("[endpoint billing]", "path = %s/{tenant}" % hook.PATH, "provider = stripe", "secret = file:%s/{tenant}" % self.dir,
                        "forward = " + self.route.url + "/{tenant}", "timeout = 3m")
        self.held = {"a1", "b1"}
        responder = self.responder()
        self.start()
        for tenant, name in ("acme", "a1"), ("acme", "b1"), ("zeta", "c1"):
            with open(os.open(self.dir + "/" + tenant, os.O_WRONLY | os.O_CREAT, 0o600), "w") as secret:
                secret.write(hook.SECRET)
            body = hook.event("evt_" + name, "customer.subscription.updated", {"customer": "cus_" + name[0]})
            self.assertEqual(responder.request(hook.signed(body, path=hook.PATH + "/" + tenant), body).status, 200)
            hook.wait_for(lambda: name in self.sent())
        hook.wait_for(lambda: self.published() == 1)
        self.assertEqual(self.leased(), ["a1", "b1"])

    def test_tenants_are_unrelated_even_without_keys(self):
        self.test_one_tenant_does_not_fill_the_window("related = off")

    def test_one_tenant_does_not_fill_the_window(self, *keys):
        self.write_conf("[endpoint billing]", "path = %s/{tenant}" % hook.PATH, "provider = stripe", "secret = file:%s/{tenant}" % self.dir,
                        "forward = " + self.route.url + "/hook", "timeout = 3m", *keys)
        self.held = {"a0"}
        responder = self.responder()
        for tenant, names in ("acme", ["a%d" % n for n in range(600)]), ("zeta", ["b1", "b2", "b3"]):
            with open(os.open(self.dir + "/" + tenant, os.O_WRONLY | os.O_CREAT, 0o600), "w") as secret:
                secret.write(hook.SECRET)
            for name in names:
                body = hook.event("evt_" + name, "customer.updated", {"id": "cus_" + name[0]})
                self.assertEqual(responder.request(hook.signed(body, path=hook.PATH + "/" + tenant), body).status, 200)
        self.start()
        hook.wait_for(lambda: self.published() == 3 and "a0" in self.sent())
        self.assertEqual(self.leased(), ["a0"])

    def test_limit_counts_all_processes(self):
        names = [letter + "1" for letter in "abcdef"]
        self.held = set(names)
        self.receive(*names)
        self.at_each_claim()
        drains = [self.start("--drain") for _ in range(3)]
        hook.wait_for(lambda: len(self.sent()) >= 2)
        self.drain("--max-time", "1s")
        self.assertEqual((self.leased(), self.most_at_once()), (["a1", "b1"], 2))
        self.finish(*drains)

    def test_written_number_keeps_its_meaning(self):
        """Deleting the line helps the events that are already waiting."""
        self.forward("concurrency = 1")
        self.receive("a1", "b1", "c1")
        self.assertEqual(self.db.count("hookonce_queue", "related IS NOT NULL"), 3)
        self.at_each_claim()
        self.drain()
        self.assertEqual(self.most_at_once(), 1)

        self.forward("concurrency = 2")
        self.held = {"d1", "d2"}
        self.receive("d1", "d2")
        drain = self.start("--drain")
        hook.wait_for(lambda: self.leased() == ["d1", "d2"])
        self.finish(drain)

    def test_order_keeps_the_shared_turn(self):
        self.forward("order = body:data.object.id")
        self.held = {"a1"}
        self.receive("a1", "a2", "b1")
        drain = self.start("--drain")
        hook.wait_for(self.published)
        self.assertEqual((sorted(self.sent()), self.leased()), (["a1", "b1"], ["a1"]))
        self.finish(drain)

    def test_each_forward_has_its_own_turn(self):
        other = self.receiver()
        self.write_conf(hook.ENDPOINT, "forward = slow", "forward = fast", "forward = many", "timeout = 3m",
                        "[forward slow]", "url = " + self.route.url + "/hook", "[forward fast]", "url = " + other.url + "/fast",
                        "[forward many]", "url = " + other.url + "/many", "concurrency = 4")
        self.held = {"a1"}
        self.receive("a1", "a2", "a3")
        drain = self.start("--drain")
        hook.wait_for(lambda: self.published() == 6 and self.sent())
        self.assertEqual((self.sent(), [name_of(request) for request in other.requests if request.path == "/fast"]), (["a1"], ["a1", "a2", "a3"]))
        self.finish(drain)

    def test_config_shows_the_default(self):
        for lines, shown in (((), "auto"), (("concurrency = auto",), "auto"), (("related = off",), "1"), (("concurrency = 16",), "16")):
            self.forward(*lines)
            self.assertIn("concurrency = %s\n" % shown, self.hookonce("config").stdout)
