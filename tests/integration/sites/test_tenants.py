"""One section for many tenants: routing, files, and that no tenant's events reach another's records."""
import json
import os
import shutil
import subprocess
import time

import guides
import hook
import mollie
import npm
import releases
import servers
from dashboard_case import PROGRAM
from forward_case import Forward, event
from receiver import Receiver
from scheme_case import FORM, b64, mac

SECTION = "[endpoint shops]\npath = /webhooks/{tenant}\nprovider = stripe\nsecret = file:DIR/{tenant}\n"
OWN = "[endpoint own]\npath = /webhooks/stripe\nprovider = stripe\nsecret = %s\n" % hook.SECRET


def secret(tenant):
    return "whsec_of_" + tenant


def request(tenant, body, key=None):
    return hook.signed(body, key or secret(tenant), path="/webhooks/" + tenant), body


class Tenants(Forward):
    """Has the tenants a and b."""

    def setUp(self):
        super().setUp()
        self.files = os.path.join(self.dir, "tenants")
        os.mkdir(self.files)
        for tenant in "ab":
            self.put(tenant)
        self.section = SECTION.replace("DIR", self.files)
        self.write_conf(self.section)

    def put(self, name, content=None, mode=0o600):
        content = secret(name) + "\n" if content is None else content
        with open(os.path.join(self.files, name), "wb") as f:
            f.write(content if isinstance(content, bytes) else content.encode())
        os.chmod(os.path.join(self.files, name), mode)

    def post(self, tenant, body, key=None):
        return hook.cgi(self.env, *request(tenant, body, key))

    def take(self, tenant, body, word=None):
        self.assertAnswer(self.post(tenant, body), 200, word)

    def bind(self):
        self.db.sql(guides.blocks("tenants", "Write a handler")[0])

    def payments(self):
        return self.db.sql("SELECT * FROM tenant_payments ORDER BY 1, 2")

    def stored(self):
        return self.db.sql("SELECT endpoint, event_id FROM webhook_inbox ORDER BY 1, 2")

    def findings(self):
        return {(f["code"], f["subject"]): f["error"] for f in json.loads(self.hookonce("status", "--json", code=None).stdout)["findings"]}

    def fails(self, code, *args):
        return self.hookonce(*args, code=code).stderr


class Files(Tenants):
    def test_add_rotate_and_remove_without_a_reload(self):
        self.via, path = self.responder(), "/webhooks/Acct_1-x"
        self.deliver(event("evt_1"), None, 404, secret="whsec_old", path=path)
        self.put("Acct_1-x", "whsec_old")
        self.deliver(event("evt_1"), None, 200, secret="whsec_old", path=path)
        self.deliver(event("evt_2"), None, 400, secret="whsec_new", path=path)
        self.deliver(event("evt_2"), None, 400, secret=secret("a"), path=path)
        self.put("Acct_1-x", "whsec_new\r\n\r\nwhsec_old\r\n".encode("utf-16"))
        self.deliver(event("evt_2"), None, 200, secret="whsec_new", path=path)
        self.deliver(event("evt_3"), None, 200, secret="whsec_old", path=path)
        self.put("Acct_1-x", "\ufeffwhsec_new\n")
        self.deliver(event("evt_4"), None, 200, secret="whsec_new", path=path)
        self.deliver(event("evt_5"), None, 400, secret="whsec_old", path=path)
        os.remove(os.path.join(self.files, "Acct_1-x"))
        self.deliver(event("evt_5"), None, 404, secret="whsec_new", path=path)
        self.assertEqual(self.stored(), [("shops/Acct_1-x", "evt_%d" % n) for n in range(1, 5)])
        self.assertNotIn("reloaded", self.via.log)

    def test_invalid_and_unknown_names_get_404_without_a_database(self):
        names = [".hidden", "a.old", "a~", "-a", "healthz", "x" * 65, "a b", "%61", "ä", "{tenant}", "../outside"]
        for name in names:
            self.put(name, secret("a"))
        os.link(os.path.join(self.files, "a"), os.path.join(self.files, "A"))  # as a file system that ignores case
        self.put("x" * 64, secret("a"))
        self.write_conf(self.section, database="host=" + hook.NOWHERE)
        r = self.responder()
        for name in names + ["A", "B", "nobody", "", ".", "..", "a/..", "./a", "a/b", "/a", "a\n", "..\\outside", "x" * 5000]:
            with self.subTest(name):
                self.assertAnswer(r.request(*request(name, event("evt_1"), secret("a"))), 404)
        self.assertAnswer(r.request(hook.variables(method="GET", path="/webhooks/nobody")), 404)
        for name in "a", "a/", "x" * 64:
            self.assertAnswer(r.request(*request(name, event("evt_1"), secret("a"))), 503)

    @hook.long
    def test_strangers_and_rejections_leave_a_bounded_number_of_rows(self):
        r = self.responder()
        for n in range(200):
            self.put("t%d" % n)
            self.assertAnswer(r.request(*request("invented%d" % n, b"{}")), 404)
            self.assertAnswer(r.request(*request("t%d" % n, b"{}", "whsec_wrong")), 400)
        r.stop()
        self.assertEqual(self.db.sql("SELECT DISTINCT endpoint FROM webhook_answers WHERE status = 404"), [("",)])
        self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers WHERE status = 400"), "200")
        self.assertLess(self.db.count("webhook_answers"), 150)
        self.assertEqual(self.db.count("hookonce_rejections"), 10)

    def test_a_broken_file_fails_its_tenant_alone(self):
        cases = {"empty": ("", "is empty"), "blank": (" \n", "is empty"), "quoted": ('"whsec_x"', "quotes"), "binary": (b"whsec_\0x\n", "plain text"),
                 "long": ("k" * 20000, "too long"), "nine": ("whsec_x\n" * 9, "eight"), "open": ("whsec_x", "world-readable"),
                 "comment": ("# old\nwhsec_x\n", "comment"), "label": ("whsec_x\nold secret\n", "comment")}
        for name, (content, _) in cases.items():
            self.put(name, content, 0o644 if name == "open" else 0o600)
        os.mkfifo(os.path.join(self.files, "fifo"), 0o600)
        os.symlink("missing", os.path.join(self.files, "dangling"))
        self.put("shop.example.com")
        r = self.responder()
        for name, (_, cause) in {**cases, "fifo": ("", "regular"), "dangling": ("", "No such file")}.items():
            with self.subTest(name):
                answer = r.request(*request(name, event("evt_1"), "whsec_x"))
                self.assertAnswer(answer, 500)
                self.assertRegex(r.log + answer.log, "tenant %s: .*%s" % (name, cause))
                self.assertNotIn("whsec_x", r.log + answer.log)
        self.assertAnswer(r.request(*request("a", event("evt_1"))), 200)
        self.assertIn("tenants/dangling", self.findings()["secret_file", "shops"])
        self.assertRegex(self.fails(0, "config"), r"(?s)tenant binary: .*one of 11 unusable.*shop\.example\.com")
        self.assertRegex(self.hookonce("doctor", code=None).stdout, r"FAILED +shops +tenant binary")

    def test_a_missing_directory_is_no_404(self):
        shutil.rmtree(self.files)
        self.assertAnswer(self.post("a", event("evt_1")), 500)
        self.assertIn("tenant directory", self.findings()["secret_file", "shops"])

    def test_other_endpoints_and_healthz_keep_their_paths(self):
        self.write_conf("healthz = on\n" + self.section + OWN + OWN.replace("own", "short").replace("/webhooks/stripe", "/short"))
        self.put("stripe")
        self.assertAnswer(self.post("stripe", event("evt_1")), 400)
        self.assertAnswer(self.post("stripe", event("evt_1"), hook.SECRET), 200)
        self.assertAnswer(self.cgi(event("evt_1"), path="/short", SCRIPT_NAME="/webhooks"), 200)
        self.assertAnswer(hook.cgi(self.env, hook.variables(method="GET", path="/webhooks/healthz")), 200)
        self.assertEqual(self.stored(), [("own", "evt_1"), ("short", "evt_1")])
        self.assertIn("its path belongs to endpoint own", self.fails(0, "config"))

    def test_an_older_schema_takes_no_tenant(self):
        self.db.sql("DELETE FROM hookonce_versions WHERE version >= 24")
        r = self.responder()
        for answer in r.answers([request(tenant, event("evt_" + tenant)) for tenant in "ab"]):
            self.assertGreaterEqual(answer.status, 500)
            self.assertIn("run hookonce migrate", r.log + answer.log)
        self.assertEqual(self.stored(), [])


class Isolation(Tenants):
    def test_equal_ids_stay_apart_in_every_mode(self):
        self.bind()
        for mode in "sync", "auto", "async":
            with self.subTest(mode):
                self.write_conf(self.section + "mode = %s\n" % mode)
                self.db.empty("tenant_payments", "outbox", "webhook_inbox")
                self.take("a", hook.paid("evt_1", amount_paid=1))
                self.take("b", hook.paid("evt_1", amount_paid=2))
                self.take("b", hook.paid("evt_1", amount_paid=2), "duplicate")
                self.drain_queue()
                self.assertEqual(self.payments(), [("a", "in_1", "1"), ("b", "in_1", "2")])
                self.assertEqual(self.db.counts("outbox", "webhook_variants", "webhook_reviews"), [2, 0, 0])

    def test_the_ledger_is_out_of_reach_also_for_workers_and_replays(self):
        self.write_conf(self.section + OWN)
        self.take("a", hook.event("evt_1", "invoice.voided", {"id": "in_1"}), "ignored")
        self.cli("retry", "--ignored", "--endpoint", "shops", "--yes")
        self.drain_queue()
        self.assertAnswer(self.post("stripe", hook.paid("evt_1"), hook.SECRET), 200, "processed")
        self.assertEqual(self.db.sql("SELECT status, amount FROM invoices, ledger_entries"), [("paid", "1200")])

    def test_handlers_that_ignore_tenants_are_not_applied(self):
        self.db.sql("CREATE TABLE seen (id text); CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (1)';"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'order.paid', 'f(jsonb)')")
        with open(os.path.join(hook.ROOT, "db/examples/stripe_subscriptions.sql")) as f:
            hook.psql(self.db.url, f.read())
        self.take("a", event("evt_1"), "parked")
        self.take("a", hook.event("evt_2", "customer.subscription.updated", {"id": "sub_1", "status": "canceled"}), "parked")
        self.assertEqual(self.db.counts("seen", "subscriptions", "webhook_reviews"), [0, 0, 2])

    def test_nor_one_that_was_bound_with_quoted_identifiers(self):
        self.db.sql("CREATE TABLE seen (id text); CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS 'INSERT INTO seen VALUES (1)';"
                    "SET quote_all_identifiers = on; INSERT INTO webhook_handlers VALUES ('stripe', 'order.paid', 'f(jsonb)');"
                    "RESET quote_all_identifiers")
        self.take("a", event("evt_1"), "parked")
        self.assertEqual(self.db.count("seen"), 0)

    def test_migrate_unquotes_a_binding_even_if_its_function_is_missing(self):
        db = releases.database(self, 46)
        db.sql("CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS ''; CREATE FUNCTION g(jsonb, jsonb) RETURNS void LANGUAGE sql AS '';"
               "SET quote_all_identifiers = on;"
               "INSERT INTO webhook_handlers VALUES ('stripe', 'a', 'f(jsonb)'), ('stripe', 'b', 'g(jsonb, jsonb)');"
               "RESET quote_all_identifiers; DROP FUNCTION f")
        self.cli("migrate", "--database", db.url)
        self.assertEqual(db.sql("SELECT handler FROM webhook_handlers ORDER BY event_type"), [('"public"."f"(jsonb)',), ('"public"."g"(jsonb,jsonb)',)])

    def test_batches_keep_each_event_with_its_tenant(self):
        self.write_conf(self.section + "forward = app\n" + self.sink("app"))
        r = self.responder()
        sent = [("ab"[n % 2], "evt_%d" % (n // 2 if n < 30 else n)) for n in range(60)]
        for word in "accepted", "duplicate":
            answers = r.answers([request(tenant, event(id, mine=tenant)) for tenant, id in sent])
            self.assertEqual({answer.word for answer in answers}, {word})
        self.assertEqual(self.db.count("webhook_inbox", "endpoint = 'shops/' || (payload ->> 'mine')"), 60)
        self.assertEqual(sorted(self.db.sql("SELECT substr(source_endpoint, 7), source_event_id FROM outbox")), sorted(sent))
        self.assertGreater(self.db.count("(SELECT FROM webhook_inbox GROUP BY xmin::text HAVING count(DISTINCT endpoint) > 1) AS t"), 0)

    def test_a_variant_is_applied_for_its_tenant(self):
        self.bind()
        self.write_conf(self.section + "forward = app\n" + self.sink("app"))
        self.take("a", hook.paid("evt_1"))
        self.take("a", hook.paid("evt_1", "in_2"), "duplicate")
        self.cli("variants", "apply", self.db.one("SELECT id FROM webhook_variants"), "--yes")
        self.assertEqual([row[:2] for row in self.payments()], [("a", "in_1"), ("a", "in_2")])
        self.assertEqual(self.db.count("outbox", "sink = 'app' AND source_endpoint = 'shops/a'"), 2)

    def test_a_tenant_cannot_use_up_a_single_use_signature(self):
        self.write_conf(self.section.replace("stripe", "mailgun"))
        now = str(int(time.time()))
        statuses = []
        for tenant, id in ("a", "1"), ("b", "2"), ("b", "3"):
            signature = {"timestamp": now, "token": "t" * 50, "signature": mac(secret(tenant), (now + "t" * 50).encode()).hex()}
            body = json.dumps({"signature": signature, "event-data": {"id": id, "event": "delivered", "timestamp": 1}}).encode()
            statuses.append(hook.cgi(self.env, hook.variables(body, path="/webhooks/" + tenant), body).status)
        self.assertEqual([*statuses[:2], statuses[2] // 100], [200, 200, 4])

    def test_the_spool_keeps_the_tenant_even_after_its_removal(self):
        self.bind()
        rest = "spool = %s/spool\n%smode = auto\n" % (self.dir, self.section)
        self.write_conf(rest, database="host=" + hook.NOWHERE)
        for tenant in "ab":
            self.take(tenant, hook.paid("evt_1"), "spooled")
        os.remove(os.path.join(self.files, "b"))
        self.write_conf(rest)
        self.drain_queue()
        self.assertEqual([row[0] for row in self.payments()], ["a", "b"])


class Forwards(Tenants):
    def forward(self, *keys):
        self.write_conf(self.section + "forward = app\n" + self.sink("app", *keys).replace("/app", "/app/{tenant}"))

    def sent(self):
        return sorted((r.headers["Hookonce-Tenant"], r.headers["Hookonce-Event-Id"]) for r in self.dispatch())

    def test_each_is_signed_with_its_tenants_secret(self):
        self.forward()
        for tenant in "ab":
            variables, body = request(tenant, event("evt_1"))
            self.assertAnswer(hook.cgi(self.env, {**variables, "HTTP_HOOKONCE_TENANT": "other"}, body), 200)
        self.dispatch()
        self.assertNotIn("ignored", self.fails(0, "send", "--event", "evt_1", "--sink", "app", "--endpoint", "shops/b"))
        self.assertIn("--endpoint shops/TENANT", self.fails(2, "send", "--event", "evt_1", "--url", self.app.url))
        self.assertEqual(sorted(r.path for r in self.app.requests), ["/app/a", "/app/b", "/app/b"])
        for r in self.app.requests:
            signature = r.headers["Stripe-Signature"]
            self.assertEqual(r.headers.get_all("Hookonce-Tenant"), [r.path[-1]])
            self.assertEqual(signature, hook.sign(r.body, secret(r.path[-1]), signature[2:].partition(",")[0]))

    def test_a_command_learns_the_tenant_and_a_removed_one_blocks_nobody(self):
        self.write_conf(self.section + "forward = app\n[sink app]\ntype = exec\norder = all\ncommand = echo $HOOKONCE_TENANT >> %s/out\n" % self.dir)
        for tenant in "ab":
            self.take(tenant, event("evt_1"))
        os.remove(os.path.join(self.files, "a"))
        self.hookonce("dispatch", "--drain", code=None)
        with open(self.dir + "/out") as f:
            self.assertEqual(f.read(), "b\n")
        self.assertIn("tenant was removed", self.db.one("SELECT last_error FROM hookonce_forwards WHERE endpoint = 'shops/a'"))

    def test_latest_supersedes_only_within_a_tenant(self):
        self.forward("order = body:thing", "latest = on")
        for tenant, id in ("a", "evt_1"), ("b", "evt_2"), ("b", "evt_3"):
            self.take(tenant, event(id, thing="same"))
        self.assertEqual(self.sent(), [("a", "evt_1"), ("b", "evt_3")])

    def test_hookonce_once_needs_the_tenant(self):
        self.forward("once = on")
        for tenant, id in ("a", "evt_1"), ("b", "evt_1"), ("b", "a/evt_1"):
            self.take(tenant, event(id))

        def once(key):
            return hook.psql(self.db.url, "BEGIN; SELECT hookonce_once('app', '%s'); COMMIT;" % key)[0][0]
        self.assertRaisesRegex(AssertionError, "TENANT/ID", once, "evt_1")  # while no forward is marked
        self.assertEqual([once(key) for key in ("b/a/evt_1", "b/evt_1", "b/evt_1", "a/evt_1")], ["t", "t", "f", "t"])
        self.assertRaisesRegex(AssertionError, "TENANT/ID", once, "evt_1")

    def test_backfill_covers_all_tenants(self):
        for tenant, id in ("a", "evt_1"), ("b", "evt_1"), ("b", "evt_2"):
            self.take(tenant, event(id))
        self.forward("latest = on")
        self.cli("forward", "app", "--since", "1h", "--yes")
        self.assertEqual(self.sent(), [("a", "evt_1"), ("b", "evt_2")])

    @hook.slow
    def test_pausing_a_tenant_and_a_section(self):
        self.bind()
        self.forward()
        self.take("b", event("evt_0"))
        self.assertIn("has no endpoint shops/nobody", self.fails(1, "pause", "shops/nobody"))
        self.cli("pause", "shops/a")
        for tenant in "ab":
            self.take(tenant, hook.paid("evt_1"))
        self.assertEqual((len(self.payments()), self.sent()), (1, [("b", "evt_0"), ("b", "evt_1")]))
        self.cli("pause", "shops")
        self.take("b", hook.paid("evt_2", "in_2"))
        self.assertEqual((len(self.payments()), self.sent()), (1, []))
        self.assertIn("1 queued for forwarding", self.cli("resume", "shops"))
        self.assertEqual((len(self.payments()), self.sent()), (2, [("b", "evt_2")]))
        self.assertIn("1 queued for forwarding", self.cli("resume", "shops/a"))
        self.assertEqual((len(self.payments()), self.sent()), (3, [("a", "evt_1")]))


class Providers(Tenants):
    def raw(self, path, body, **variables):
        return hook.cgi(self.env, {**hook.variables(body, path=path), **variables}, body)

    def test_a_signed_url(self):
        self.write_conf(self.section.replace("stripe", "twilio") + "url = https://hooks.example/webhooks/{tenant}\n")
        for signed_for, status in ("a", 200), ("b", 400):
            signature = b64(mac(secret("a"), b"https://hooks.example/webhooks/%sMessageSidSM1" % signed_for.encode(), "sha1"))
            self.assertAnswer(self.raw("/webhooks/a", b"MessageSid=SM1", CONTENT_TYPE=FORM, HTTP_X_TWILIO_SIGNATURE=signature), status)

    def test_a_list(self):
        self.write_conf(self.section.replace("stripe", "gocardless"))
        body = json.dumps({"events": [{"id": id, "resource_type": "payments", "action": "paid"} for id in "12"]}).encode()
        for tenant in "ab":
            self.assertAnswer(self.raw("/webhooks/" + tenant, body, HTTP_WEBHOOK_SIGNATURE=mac(secret(tenant), body).hex()), 200)
        self.assertEqual([row[0] for row in self.stored()], ["shops/a"] * 2 + ["shops/b"] * 2)

    def test_a_secret_in_the_path(self):
        self.write_conf(self.section.replace("stripe", "hmac").replace("hooks/{tenant}", "hooks/{tenant}/{secret}") + "id = body:id\ntype = body:type\n")
        self.assertAnswer(self.raw("/webhooks/a/" + secret("a"), event("evt_1")), 200)
        self.assertEqual(self.raw("/webhooks/b/" + secret("a"), event("evt_1")).status // 100, 4)
        self.assertEqual(self.stored(), [("shops/a", "evt_1")])

    def test_a_challenge_with_the_tenants_token(self):
        self.write_conf(self.section.replace("stripe", "whatsapp") + "verify_token = file:%s/{tenant}.token\n" % self.files)
        self.put("a.token", "word\n")
        answers = [self.raw("/webhooks/" + tenant, b"", REQUEST_METHOD="GET", QUERY_STRING="hub.mode=subscribe&hub.challenge=47&hub.verify_token=" + token)
                   for tenant, token in (("a", "word"), ("a", "other"), ("b", "word"))]
        self.assertEqual(([a.status // 100 for a in answers], answers[0].body), ([2, 4, 5], b"47"))

    def test_an_api_key_for_each_tenant(self):
        api = mollie.Api()
        self.addCleanup(api.close)
        self.write_conf(self.section.replace("stripe", "mollie-classic") + "api_key = file:%s/{tenant}.key\napi = %s\n" % (self.files, api.url))
        self.put("a.key", mollie.KEY + "\n")
        api.objects["tr_1"] = {"resource": "payment", "status": "paid"}
        for tenant, status in ("a", 200), ("b", 500):
            variables, body = mollie.request("tr_1", secret(tenant))
            self.assertAnswer(self.raw("/webhooks/" + tenant, body, **variables), status)
        self.assertEqual(len(api.requests), 1)

    @hook.slow
    def test_stripes_sdk_signs_deliveries_and_verifies_forwards(self):
        def sdk(call, **arguments):
            script = "const a = JSON.parse(process.argv[1]), w = require('stripe').webhooks; console.log(%s)" % call
            return subprocess.run(["node", "-e", script, json.dumps(arguments)], cwd=npm.install("stripe@23.4.0"), capture_output=True, text=True)
        self.write_conf(self.section + "forward = %s\n" % self.app.url)
        body = event("evt_1", object="event", name="Zoë")
        header = sdk("w.generateTestHeaderString(a)", payload=body.decode(), secret=secret("a")).stdout.strip()
        self.assertEqual([self.raw("/webhooks/" + tenant, body, HTTP_STRIPE_SIGNATURE=header).status for tenant in "ab"], [200, 400])
        forward, = self.dispatch()
        verified = [sdk("w.constructEvent(a.body, a.header, a.secret).id", body=forward.body.decode(), header=forward.headers["Stripe-Signature"],
                        secret=secret(tenant)).stdout for tenant in "ab"]
        self.assertEqual(verified, ["evt_1\n", ""])


class Commands(Tenants):
    def test_signing_needs_a_named_tenant(self):
        path = os.path.join(self.dir, "event.json")
        with open(path, "wb") as f:
            f.write(hook.paid("evt_1"))
        self.bind()
        self.assertIn(hook.sign(hook.paid("evt_1"), secret("b"), 5), self.cli("sign", path, "--endpoint", "shops/b", "--time", "5"))
        self.assertIn("tenant_payments", self.cli("handlers", "test", "invoice.paid", path, "--endpoint", "shops/b"))
        for args in ("sign", path), ("send", path, "--url", self.app.url), ("selftest", self.app.url), ("reconcile", "shops"), \
                ("trigger", "stripe", "invoice.paid", "--url", self.app.url), ("handlers", "test", "invoice.paid", path):
            self.assertIn("shops/TENANT", self.fails(2, *args))
        for name in "shops/nobody", "shops/../hookonce.conf", "shops/":
            self.assertIn("no endpoint", self.fails(2, "sign", path, "--endpoint", name))
        self.assertEqual(self.app.requests, [])

    def test_filters_preview_and_replay(self):
        for tenant in "ab":
            self.take(tenant, hook.paid("evt_1"), "ignored")
        self.assertEqual([self.cli("list", "--endpoint", name).count("evt_1") for name in ("shops", "shops/a", "shop")], [2, 1, 0])
        self.bind()
        self.assertIn("tenant_payments", self.cli("preview", "evt_1", "--endpoint", "shops/b"))
        self.cli("retry", "--ignored", "--endpoint", "shops/b", "--yes")
        self.drain_queue()
        self.assertEqual([row[0] for row in self.payments()], ["b"])

    def test_erase_selects_a_sections_tenants(self):
        spool = "spool = %s/spool\n%smode = auto\n" % (self.dir, self.section)
        self.write_conf(spool)
        for tenant in "ab":
            self.take(tenant, hook.paid("evt_1", customer="cus_gone"))
        self.write_conf(spool, database="host=" + hook.NOWHERE)
        self.take("b", hook.paid("evt_2", customer="cus_gone"), "spooled")
        self.write_conf(spool)
        name, = os.listdir(self.dir + "/spool/new")
        os.rename(self.dir + "/spool/new/" + name, self.dir + "/spool/bad/" + name)  # otherwise erase replays it first
        for name, receipts, files in ("shop", 2, 1), ("shops/a", 1, 1), ("shops", 0, 0):
            self.hookonce("erase", "cus_gone", "--endpoint", name, "--unprocessed", "--yes", code=None)
            self.assertEqual((self.db.count("webhook_inbox", "payload::text ~ 'cus_gone'"), len(os.listdir(self.dir + "/spool/bad"))), (receipts, files), name)

    @hook.slow
    def test_causes_selects_a_sections_tenants(self):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, last_error, available_at)"
                    " VALUES ('stripe', 'shops/a', 'evt_1', 'a', '{}', 10, 'broken', 'infinity')")
        self.assertEqual(["broken" in self.cli("causes", "--endpoint", name, *form) for name in ("shops", "shops/a", "shops/b", "shop") for form in ([], ["--json"])],
                         [True] * 4 + [False] * 4)

    def test_reconcile_asks_with_the_tenants_key_and_ignores_other_receipts(self):
        listed = {**json.loads(hook.paid("evt_1")), "created": int(time.time()) - 600}
        hooks = [{"id": "we_1", "type": "webhook_endpoint", "status": "enabled", "enabled_events": ["*"], "event_payload": "snapshot",
                  "events_from": ["@self"], "updated": "2020-01-01T00:00:00Z", "webhook_endpoint": {"url": "https://hooks.example/webhooks/a"}}]
        data = {"/v1/events": [listed], "/v2/core/event_destinations": hooks}
        api = Receiver(lambda call: (200, {}, json.dumps({"data": data.get(call.path.partition("?")[0], []), "has_more": False}).encode()))
        self.addCleanup(api.close)
        self.write_conf(self.section + "api_key = file:%s/{tenant}.key\napi = %s\n" % (self.files, api.url))
        self.put("a.key", "rk_of_a")
        self.bind()
        self.take("b", hook.paid("evt_1", amount_paid=1))
        self.assertIn("1 missing, 1 done", self.cli("reconcile", "shops/a", "--since", "1d"))
        self.assertEqual(self.payments(), [("a", "in_1", "1200"), ("b", "in_1", "1")])
        self.assertEqual({call.headers["Authorization"] for call in api.requests}, {"Bearer rk_of_a"})
        self.assertIn("{tenant}.key", self.fails(3, "reconcile", "shops/b"))

    def test_one_wrong_secret_shows_among_many_successes(self):
        r = self.responder()
        for n in range(50):
            r.request(*request("b" if n % 10 == 0 else "a", event("evt_%d" % n), secret("a")))
        r.stop()
        self.assertEqual(list(self.findings()), [("deliveries_rejected", "shops/b"), ("handler_unmatched", "shops")])
        self.assertIn("shops/b", self.cli("rejected", "--endpoint", "shops/b"))
        self.db.sql("UPDATE webhook_answers SET first_at = first_at - interval '5 s', last_at = last_at - interval '5 s' WHERE status = 400")
        self.take("b", event("evt_1"))
        self.assertEqual(list(self.findings()), [("handler_unmatched", "shops")])  # the section has no handler

    @hook.slow
    def test_a_failed_delivery_is_resolved_only_by_its_own_tenant(self):
        self.bind()
        self.write_conf(self.section + "mode = sync\n")
        r = self.responder()
        self.assertAnswer(r.request(*request("a", hook.paid("evt_1", amount_paid="x"))), 500)
        self.assertAnswer(r.request(*request("b", hook.paid("evt_1"))), 200)
        r.stop()
        self.assertIn("evt_1 of a", self.findings()["deliveries_failed", "shops"])
        self.assertIn("evt_1 of a", self.cli("causes", "--endpoint", "shops/a"))
        self.take("a", hook.paid("evt_1"))
        self.assertEqual(self.findings(), {})

    @hook.slow
    def test_reports_do_not_grow_with_the_tenants(self):
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)"
                    " SELECT 'stripe', 'shops/t' || n, 'evt_' || n, 'a', '{}', now(), 'ignored' FROM generate_series(1, 2000) AS n")
        self.put("t7")

        def page(path, query=""):
            answer = hook.cgi(self.env, hook.variables(method="GET", path=path, QUERY_STRING=query, REMOTE_USER="anna", HTTPS="on"), program=PROGRAM)
            self.assertEqual(answer.status, 200, answer)
            return answer.body.decode()
        for report in self.cli("status"), self.cli("status", "--json"), self.cli("status", "--prometheus"), self.hookonce("doctor", code=None).stdout, page("/"):
            self.assertIn("shops", report)
            self.assertLess(report.count("shops/t"), 100)
        self.assertIn("evt_7", page("/endpoint", "name=shops/t7"))


@hook.slow
class WebServers(hook.Case):
    def check(self, web, prefix="/webhooks/", conf="/etc/hookonce.conf"):
        self.addCleanup(web.stop)
        self.db.empty("webhook_inbox")
        os.mkdir(web.path("/home/me/tenants"))
        web.write("/home/me/tenants/acme", secret("acme"), 0o640, web.group)
        web.write("/home/me/tenants/closed", secret("acme"), 0o600)
        web.configure(self.db, conf, edit=lambda text: text + SECTION.replace("DIR", "/home/me/tenants"))
        web.start()
        for name, statuses in (("acme", {200}), ("%61cme", {200}), ("closed", {500}), ("ACME", {404}), ("nobody", {404}), ("acme%2Fx", {400, 404}),
                               ("..%2Ftenants%2Facme", {400, 403, 404}), ("%252e%252e%252ftenants%252facme", {404})):
            self.assertIn(hook.deliver(web.port, event("evt_1"), secret("acme"), prefix + name).status, statuses, name)
        self.assertEqual(self.db.sql("SELECT endpoint, deliveries FROM webhook_inbox"), [("shops/acme", "2")])
        url = "http://127.0.0.1:%d%sacme" % (web.port, prefix)
        # a shared host's mod_fcgid rejects selftest's large event
        command = ("selftest", url) if prefix == "/webhooks/" else ("trigger", "stripe", "invoice.paid", "--url", url)
        subprocess.run([hook.OPERATOR, *command, "--endpoint", "shops/acme", "--config", web.path(conf)], check=True)

    def test_shipped_configurations(self):
        for conf, spawned in (("lighttpd-binpath", False), ("lighttpd-spawn", True), ("lighttpd-cgi", False), ("apache-fcgid", False),
                              ("apache-proxy-fcgi", True), ("apache-cgid", False), ("nginx", True)):
            with self.subTest(conf):
                self.check(servers.Instance(conf.partition("-")[0], conf + ".conf", servers.SPAWN_USER[1] if spawned else "www-data", spawned))

    def test_shared_hosting(self):
        for handler in "fcgid", "cgi":
            with self.subTest(handler):
                self.check(servers.shared_host(handler), "/pay/hookonce.fcgi/webhooks/", "/home/me/private/hookonce.conf")
