"""Guarantee 9: a retry repeats the step that failed, or parks the event again."""
import json
import pathlib
import re
import subprocess

import app_stores
import hook
import mollie
import presets
import receiver
import sns
import tokens
from scheme_case import FORM, Shape, mac


class Retries(Shape):
    def setUp(self):
        super().setUp()
        self.env["TMPDIR"] = self.dir
        self.db.sql("CREATE TABLE seen (event jsonb);"
                    "CREATE FUNCTION see(event jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (event)'")

    def bind(self, provider, event_type, function="see"):
        self.db.sql("INSERT INTO webhook_handlers VALUES ('%s', '%s', '%s(jsonb)')" % (provider, event_type, function))

    def cli(self, *args):
        return self.hookonce(*args).stdout

    def retry(self, *args):
        self.cli("retry", "--yes", *args)
        self.cli("worker", "--drain")

    def remedy(self):
        """The command that causes prints first."""
        return re.search("hookonce ((?:retry|skip) .*)", self.hookonce("causes", code=None).stdout)[1].split()

    def assertParked(self, error, count=1):
        self.assertEqual(self.db.count("webhook_inbox", "available_at = 'infinity' AND processed_at IS NULL AND last_error ~ '%s'" % error),
                         count, self.db.sql("SELECT outcome, last_error FROM webhook_inbox"))
        self.assertEqual((self.db.count("seen"), self.hookonce("status", "--check", code=None).returncode), (0, 1))

    def assertHealthy(self):
        self.cli("status", "--check")


class Mollie(Retries):
    def setUp(self):
        super().setUp()
        self.api = mollie.Api()
        self.addCleanup(self.api.close)
        self.write_conf(self.api.section)
        self.bind("mollie-classic", "*")

    def post(self, outcome, id="tr_1"):
        variables, form = mollie.request(id)
        self.assertAnswer(hook.cgi(self.env, hook.variables(form, path="/webhooks/mollie-classic", **variables), form), 200, outcome)

    def correct_key(self, status="paid"):
        self.api.objects["tr_1"] = {"status": status}

    def assertApplied(self, *statuses):
        self.assertEqual(self.db.sql("SELECT event #>> '{data,object,status}' FROM seen"), [(status,) for status in statuses])
        self.assertHealthy()

    @hook.long
    def test_advised_retry_fetches(self):
        self.post("parked")
        self.correct_key()
        self.retry(*self.remedy()[1:])
        self.assertApplied("paid")

    @hook.slow
    def test_key_is_still_wrong(self):
        self.post("parked")
        for response, error in (404, "unknown to Mollie"), (401, "check api_key"), (500, "HTTP 500"):
            self.api.answer = lambda call: response
            self.retry()
            self.assertParked(error)
        self.assertIn("calls the provider", self.hookonce("preview", self.receipts()[0][0], code=None).stderr)
        self.write_conf(self.api.section.replace("[endpoint mollie-classic]", "[endpoint renamed]"))
        self.retry()
        self.assertParked("no longer configured")
        self.write_conf(self.api.section)
        self.api.answer = self.api.serve
        self.correct_key()
        self.retry()
        self.assertApplied("paid")

    @hook.long
    def test_worker_without_the_key(self):
        self.post("parked")
        self.correct_key()
        self.cli("retry", "--yes")
        self.hookonce("worker", "--drain", "--database", self.db.url, HOOKONCE_CONF="")
        self.assertParked("only a worker with a configuration file")
        self.cli("retry", "--yes")
        self.write_conf(self.api.section.replace(mollie.KEY, "env:ABSENT_KEY"))
        self.drain_queue(code=None)
        self.write_conf(self.api.section)
        self.assertParked("cannot fetch its object: .*ABSENT_KEY")
        self.retry()
        self.assertApplied("paid")

    def test_the_configuration_is_unreadable_when_the_key_is_needed(self):
        """A daemon keeps no keys, so it reads the file again."""
        self.post("parked")
        self.correct_key()
        worker = subprocess.Popen([hook.OPERATOR, "worker"], env=self.env, stderr=subprocess.DEVNULL)
        self.addCleanup(worker.wait, hook.PATIENCE)
        self.addCleanup(worker.terminate)
        hook.wait_for(lambda: self.db.count("webhook_workers"))
        pathlib.Path(self.conf).unlink()
        self.hookonce("retry", "--yes", "--database", self.db.url, HOOKONCE_CONF="")
        hook.wait_for(lambda: self.db.count("webhook_inbox", "last_error ~ 'cannot fetch its object: .*hookonce.conf'"))
        self.write_conf(self.api.section)
        self.assertParked("No such file")
        self.cli("retry", "--yes")
        hook.wait_for(lambda: self.db.count("seen"))
        self.assertApplied("paid")

    def test_a_tenants_retry_uses_its_own_key(self):
        def put(name, text):
            path = pathlib.Path(self.dir, name)
            path.touch(0o600)
            path.write_text(text)

        self.db.sql("CREATE FUNCTION see(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (event)';"
                    "UPDATE webhook_handlers SET handler = 'see(jsonb,jsonb)'")
        for tenant, key in ("a", "test_ofAnotherTenant"), ("b", mollie.KEY):
            put(tenant + ".secret", mollie.SECRET)
            put(tenant + ".key", key)
        self.write_conf("[endpoint shops]", "path = /webhooks/{tenant}", "provider = mollie-classic", "api = " + self.api.url,
                        "secret = file:%s/{tenant}.secret" % self.dir, "api_key = file:%s/{tenant}.key" % self.dir)
        variables, form = mollie.request("tr_1")
        self.assertAnswer(hook.cgi(self.env, hook.variables(form, path="/webhooks/b", **variables), form), 200, "parked")
        self.correct_key()
        pathlib.Path(self.dir, "b.secret").unlink()
        self.retry()
        self.assertParked("no longer configured")
        put("b.secret", mollie.SECRET)
        self.retry()
        self.assertApplied("paid")
        self.assertEqual([call.headers["Authorization"] for call in self.api.requests], ["Bearer " + mollie.KEY] * 2)

    @hook.slow
    def test_id_is_posted_before_the_retry(self):
        self.post("parked")
        self.correct_key()
        self.post("processed")
        self.retry()
        self.assertApplied("paid")

    @hook.slow
    def test_id_is_posted_after_the_retry(self):
        for _ in range(3):
            self.post("parked")
        self.correct_key()
        self.cli("retry", "--yes")
        self.cli("worker", "--drain", "--jobs", "3", "--batch", "1")
        self.post("duplicate")
        self.assertApplied("paid")
        for status in "refunded", "paid":
            self.correct_key(status)
            self.post("processed")
        self.assertApplied("paid", "refunded", "paid")

    @hook.slow
    def test_each_sink_gets_one_forward(self):
        route = receiver.Route(lambda call: 200)
        self.addCleanup(route.close)
        self.write_conf(self.api.section + "forward = all\nforward = payments\n[sink all]\ntype = http\nurl = {0}/all\n"
                        "[sink payments]\ntype = http\nurl = {0}/payments\nevent_type = payment\n".format(route.url))
        self.post("parked")
        self.correct_key()
        self.retry()
        self.assertEqual(sorted((call.path.partition("?")[0], call.body) for call in route.requests),
                         [("/all", b"id=tr_1"), ("/payments", b"id=tr_1")])
        self.assertApplied("paid")

    def forward_to_route(self, *lines):
        route = receiver.Route(lambda call: 200)
        self.addCleanup(route.close)
        self.write_conf(self.api.section + "forward = %s\n" % route.url, *lines)
        return route

    def test_the_route_hears_of_the_fetched_state(self):
        """The route has had the parked event's forward, and the payment has changed since."""
        route = self.forward_to_route()
        self.post("parked")
        self.drain_queue()
        self.correct_key("refunded")
        self.retry()
        self.post("duplicate")
        self.drain_queue()
        self.assertEqual([call.body for call in route.requests], [b"id=tr_1"] * 2)

    @hook.long
    def test_only_a_forward_that_the_route_will_act_on_covers_the_fetched_state(self):
        self.forward_to_route("delay = 1h")
        for number, (state, covers) in enumerate((
                ("state = 'pending'", True),
                ("state = 'retrying', attempts = 1", True),  # the route was down
                ("state = 'retrying', attempts = 1, first_sent_at = now(), failed_attempt = 1", True),
                ("state = 'retrying', attempts = 1, first_sent_at = now()", False),  # a timeout
                ("state = 'sending', attempts = 1, first_sent_at = now(), lease_token = 1", False),
                ("state = 'dead', attempts = 1", False))):
            payment = "tr_%d" % number
            self.post("parked", payment)
            parked = self.db.sql("SELECT event_id FROM webhook_inbox WHERE processed_at IS NULL")[0][0]
            self.db.sql("UPDATE hookonce_queue SET %s WHERE message_id = (SELECT max(id) FROM outbox)" % state)
            self.api.objects[payment] = {"status": "paid"}
            self.retry("--handler-only", parked)
            self.assertEqual(self.db.count("outbox", "starts_with(source_event_id, '%s:')" % payment), 1 if covers else 2, state)

    @hook.slow
    def test_receipt_that_an_earlier_release_ignored(self):
        self.post("parked")
        self.db.sql("UPDATE webhook_inbox SET outcome = 'ignored', processed_at = now(), last_error = NULL; DELETE FROM webhook_reviews")
        self.correct_key()
        self.retry("--ignored")
        self.assertApplied("paid")

    @hook.slow
    def test_drain_with_the_responders_role(self):
        env, role = self.role()
        self.grant(role)
        self.db.sql("GRANT INSERT ON seen TO " + role)
        self.post("parked")
        self.correct_key()
        self.cli("retry", "--yes")
        self.write_conf("drain = 20s", self.api.section, database=env["DATABASE_URL"])
        self.api.objects["tr_2"] = {"status": "open"}
        self.post("processed", "tr_2")
        hook.wait_for(lambda: self.db.count("seen") == 2)
        self.assertApplied("open", "paid")


class Unreadable(Retries):
    def setUp(self):
        super().setUp()
        self.write_conf("[endpoint github]\npath = /g\nprovider = github\nsecret = k\n")
        self.bind("github", "*")

    def post(self, delivery, body, outcome="parked", **variables):
        headers = {"X-GitHub-Delivery": delivery, "X-GitHub-Event": "push", "X-Hub-Signature-256": "sha256=" + mac("k", body).hex()}
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/g", headers=headers, **variables), body), 200, outcome)

    @hook.slow
    def test_every_retry_parks_again(self):
        bodies = [(b"[1]", "application/json"), (b"a=1", FORM), (b"payload=x", FORM),
                  (b"payload=%7B%22a%22%3A%22%FF%22%7D", FORM), (b"payload=%7B%22a%22%3A1%7D", FORM + "; charset=x-none")]
        for n, (body, content_type) in enumerate(bodies):
            self.post("d%d" % n, body, CONTENT_TYPE=content_type)
        errors = "SELECT event_id, last_error FROM webhook_inbox ORDER BY 1"
        before = self.db.sql(errors)
        self.retry()
        self.assertEqual(self.db.sql(errors), before)
        self.cli("skip", "--yes", "--state", "dead", "--note", "junk")
        self.retry("--ignored", *(event for event, _ in before))
        self.assertEqual(self.db.sql(errors), before)
        self.assertParked("^parked", len(bodies))
        self.assertIn("parked", self.hookonce("preview", "d0", code=None).stdout)

    @hook.slow
    def test_advised_remedy_is_skip(self):
        self.post("d1", b"[7]")
        self.retry()
        self.assertParked("not an object")
        self.assertEqual(self.remedy()[0], "skip")
        self.cli(*self.remedy(), "--yes")
        self.assertHealthy()

    @hook.slow
    def test_variant(self):
        self.post("d1", b'{"a": 1}', "processed")
        self.post("d1", b"[7]", "duplicate")
        run = self.hookonce("variants", "apply", self.db.one("SELECT id FROM webhook_variants"), "--yes", code=None)
        self.assertIn("not a readable event", run.stderr)
        self.assertEqual((run.returncode, self.db.count("seen")), (1, 1))


class Tokens(Retries, app_stores.Case):
    def assertRetryParksAgain(self, provider, section, body, reason):
        self.bind(provider, "*")
        self.assertAnswer(self.post(self.start(section), provider, body), 200, "parked")
        self.retry()
        self.assertParked(reason)
        self.assertEqual(self.remedy()[0], "skip")

    @hook.slow
    def test_invalid_nested_token(self):
        section = ("[endpoint acme]\npath = /webhooks/acme\nprovider = hmac\nsender = acme\nsecret = the secret\nalgorithm = HS256\n"
                   "signature = body:jwt\ndecode = token:in\nid = body:id\ntype = is:any\n")
        body = json.dumps({"jwt": tokens.make("the secret", {"id": "1", "in": tokens.make("another", {"paid": True})})})
        self.assertRetryParksAgain("acme", section, body.encode(), "a token inside")

    @hook.slow
    def test_message_that_is_not_from_google_play(self):
        self.assertRetryParksAgain("google-play", presets.section("google-play"), app_stores.pubsub_body("1", b"hello"), "no packageName")


def test_every_reason_is_known_to_a_retry():
    """A retry would take any other reason for a handler's own."""
    sources = {path.name: path.read_text() for path in pathlib.Path(hook.ROOT, "src/provider").rglob("*.c")}
    assert [name for name, text in sources.items() if re.search(r'->(unreadable|problem) =\s*"', text)] == []
    assert set(re.findall(r"\bUNREADABLE_\w+", "".join(sources.values()))) == set(re.findall(r"{(UNREADABLE_\w+)", sources["unreadable.c"]))


class Unbound(Retries):
    def setUp(self):
        super().setUp()
        self.write_conf("[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nmode = async\n" % (hook.PATH, hook.SECRET))
        self.db.sql("CREATE FUNCTION broken(event jsonb) RETURNS void LANGUAGE plpgsql AS $$BEGIN RAISE 'broken'; END$$")
        self.bind("stripe", "order.paid", "broken")
        body = hook.event("evt_1", "order.paid", {"id": "o_1"})
        self.assertAnswer(hook.cgi(self.env, hook.signed(body), body), 200, "accepted")

    @hook.slow
    def test_dead_letter(self):
        self.cli("worker", "--drain", "--max-attempts", "1")
        self.db.sql("UPDATE webhook_handlers SET event_type = 'order.payed'")
        self.retry()
        self.assertParked("no longer bound")
        self.bind("stripe", "order.*")
        self.retry()
        self.assertEqual(self.db.count("seen"), 1)

    @hook.slow
    def test_failing_event(self):
        self.db.sql("DELETE FROM webhook_handlers; UPDATE webhook_inbox SET attempts = 1, last_error = 'P0001 broken'")
        self.cli("worker", "--drain")
        self.assertParked("no longer bound")

    @hook.slow
    def test_lost_connection_is_no_sign_of_a_handler(self):
        self.db.sql("DELETE FROM webhook_handlers; UPDATE webhook_inbox SET attempts = 1, last_error = '57P01 terminating connection'")
        self.cli("worker", "--drain")
        self.assertEqual(self.db.one("SELECT outcome FROM webhook_inbox"), "ignored")


class Confirmation(Retries):
    @hook.slow
    def test_retry_confirms_the_subscription(self):
        responses = [500, 500, 200]
        aws = receiver.Receiver(lambda call: (200, {}, sns.certificate()) if call.path == sns.CERT_PATH else responses.pop(0))
        self.addCleanup(aws.close)
        self.write_conf(sns.section(aws.url))
        variables, body = sns.request(sns.message(aws.url, Type="SubscriptionConfirmation", Token="t", SubscribeURL=aws.url + "/?Token=t"))
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/sns", **variables), body), 200, "parked")
        self.retry()
        self.assertParked("confirmation failed")
        self.write_conf(sns.section(aws.url).replace(":mail", ":other"))
        self.retry()
        self.assertEqual(responses, [200])
        self.write_conf(sns.section(aws.url))
        self.retry()
        self.assertEqual((responses, self.db.one("SELECT outcome FROM webhook_inbox")), ([], "ignored"))

    def test_the_step_is_remembered_while_the_endpoint_is_missing(self):
        responses = [500, 200]
        aws = receiver.Receiver(lambda call: (200, {}, sns.certificate()) if call.path == sns.CERT_PATH else responses.pop(0))
        self.addCleanup(aws.close)
        self.write_conf(sns.section(aws.url))
        variables, body = sns.request(sns.message(aws.url, Type="SubscriptionConfirmation", Token="t", SubscribeURL=aws.url + "/?Token=t"))
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/webhooks/sns", **variables), body), 200, "parked")
        self.write_conf(hook.ENDPOINT)
        self.cli("retry", "--yes")
        self.assertIn("endpoint sns: cannot call the provider: its endpoint is no longer configured", self.drain_queue().stderr)
        self.assertParked("confirmation failed")
        self.write_conf(sns.section(aws.url))
        self.retry()
        self.assertEqual((responses, self.db.one("SELECT outcome FROM webhook_inbox")), ([], "ignored"))
