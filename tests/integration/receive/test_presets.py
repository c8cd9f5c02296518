"""The providers that can be named: each takes what it signs, once, and nothing else. How each of them signs is
written here a second time, from what they publish, apart from the product's own table (src/conf/presets)."""
import hashlib
import hmac
import http.server
import json
import os
import re
import subprocess
import tempfile
import threading
import time

import gateways
import hook
import presets
import sns
from presets import FETCHES_KEYS, PUBLIC, ROWS, SECRETS, WHSEC, b64, pair, run, secret_of, section

AT_ONCE = 32  # endpoints in one configuration
INSIDE = {"adyen", "mailgun", "mercadopago"}  # of which the most is not signed, and no one else can sign
TOKENS = {"brevo", "chargebee", "huggingface", "mailchimp", "okta", "payjp", "postmark", "revenuecat", "telegram",
          "alertmanager", "cloudevents", "docker-registry", "kofi", "meraki", "microsoft-graph", "minio"}
OTHER = {SECRETS["adyen"]: "00" * 32, WHSEC: "whsec_" + b64(b"another key of as many bytes, so"), WHSEC[6:]: b64(b"another key of as many bytes, so")}


def body_of(members, tag):
    if isinstance(members, dict):
        members = {**members, "tag": tag}
    return json.dumps(members).replace("{tag}", tag).encode()


class Presets(hook.Case):
    def judge(self, r, name):
        """Good, again, a changed byte, another key, nothing signed."""
        sign, members, want_id, want_type = ROWS[name]
        secret, tag = secret_of(name), "one"
        refused = 401 if name in ("discord", "xero") else 400
        body = body_of(members, tag)
        good = sign(secret, name, body, tag)
        if name not in TOKENS | INSIDE | FETCHES_KEYS:
            changed = r.request(*presets.request(name, body[:-1] + b" " + body[-1:], good))
            self.assertAnswer(changed, refused, "body_not_signed" if name in ("netlify", "twilio-events", "vonage") else "signature_mismatch")
        other = sign(OTHER.get(secret, "user:another"), name, body, tag)
        self.assertAnswer(r.request(*presets.request(name, body, other)), refused, "claim_mismatch" if name in FETCHES_KEYS else "signature_mismatch")
        self.assertAnswer(r.request(*presets.request(name, body, {})), 503 if name == "vonage" else refused, "signature_missing")
        for word in "ignored", "duplicate":
            self.assertAnswer(r.request(*presets.request(name, body, sign(secret, name, body, tag))), 204 if name == "discord" else 200, word)
        want = want_id.replace("{tag}", tag).replace("{digest}", hashlib.sha256(body).hexdigest())
        self.assertEqual(self.db.sql("SELECT provider, event_id, event_type, deliveries FROM webhook_inbox"
                                     " WHERE endpoint = '%s'" % name), [(name, want, want_type, "2")])

    @hook.slow
    def test_every_row(self):
        """Guarantees 2 and 5, for each provider that its name is enough for."""
        names = sorted(ROWS)
        for at in range(0, len(names), AT_ONCE):
            self.write_conf("".join(section(name) for name in names[at:at + AT_ONCE]))
            r = self.responder()
            for name in names[at:at + AT_ONCE]:
                with self.subTest(name):
                    self.judge(r, name)

    def test_questions(self):
        """What a provider asks before its first event is answered as it wants."""
        self.write_conf("".join(section(name) for name in ("front", "mailchimp", "meta", "nylas", "okta", "trello", "whatsapp")))
        r = self.responder()
        for name, headers, method, want in (
                ("whatsapp", {"?hub.mode": "subscribe", "?hub.challenge": "1158"}, "GET", b"1158"),
                ("meta", {"?hub.mode": "subscribe", "?hub.challenge": "1158"}, "GET", b"1158"),
                ("nylas", {"?challenge": "bc"}, "GET", b"bc"), ("trello", {}, "HEAD", b""), ("mailchimp", {}, "GET", b""),
                ("okta", {"X-Okta-Verification-Challenge": "bc"}, "GET", b'{"verification":"bc"}'),
                ("front", {"X-Front-Challenge": "bc"}, "POST", b'{"challenge":"bc"}')):
            with self.subTest(name):
                answer = r.request(*presets.request(name, b"", headers, method=method))
                self.assertAnswer(answer, 200)
                self.assertEqual(answer.body.strip(), want)
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_mail_to_several(self):
        """One message has an event for each of its receivers, with one message id and often in one second; some events
        name no message."""
        events = [{"MessageID": "m", "RecordType": "Delivery", "DeliveredAt": "2026-12-01T15:41:45-05:00", "Recipient": "a@example.com"},
                  {"MessageID": "m", "RecordType": "Bounce", "ID": 1}, {"MessageID": "m", "RecordType": "Bounce", "ID": 2},
                  {"MessageID": None, "RecordType": "SubscriptionChange", "ChangedAt": "2026-12-01T10:53:34.416071Z"}]
        events.append({**events[0], "Recipient": "b@example.com"})
        mails = [{"message-id": "m", "event": "delivered", "ts_event": 17, "email": email} for email in ("a@example.com", "b@example.com")]
        self.write_conf(section("postmark") + section("brevo"))
        r = self.responder()
        for word in "ignored", "duplicate":
            for name, event in [("postmark", event) for event in events] + [("brevo", mail) for mail in mails]:
                headers = ROWS[name][0](secret_of(name), name, b"", "x")
                with self.subTest(event):
                    self.assertAnswer(r.request(*presets.request(name, json.dumps(event).encode(), headers)), 200, word)

    def test_list_with_a_merge(self):
        """HubSpot names a merge's objects otherwise: it must not hold up the events beside it."""
        events = [{"eventId": 1, "subscriptionType": "contact.creation", "objectId": 7, "occurredAt": 17},
                  {"eventId": 2, "subscriptionType": "contact.merge", "primaryObjectId": 7, "mergedObjectIds": [8], "occurredAt": 18}]
        self.write_conf(section("hubspot"))
        body = json.dumps(events).encode()
        answer = self.responder().request(*presets.request("hubspot", body, ROWS["hubspot"][0](secret_of("hubspot"), "hubspot", body, "x")))
        self.assertAnswer(answer, 200)
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_inbox ORDER BY 1"), [("1:contact.creation:7:17",), ("2:contact.merge:18",)])

    def test_own_keys_win(self):
        """What the file says counts before the preset's, above the provider's line and below it."""
        self.write_conf("[endpoint linear]\npath = /webhooks/linear\nid = digest\nprovider = Linear\nsecret = a secret\n"
                        "sender = tracker\ntype = is:any\n")
        r, body = self.responder(), b'{"type": "Issue"}'
        self.assertAnswer(r.request(*presets.request("linear", body, ROWS["linear"][0]("a secret", "linear", body, "x"))), 200, "ignored")
        self.assertEqual(self.db.sql("SELECT provider, event_id, event_type FROM webhook_inbox"),
                         [("tracker", hashlib.sha256(body).hexdigest(), "any")])

    def test_published_vectors(self):
        """Atlassian's and HubSpot's own: the signature holds, and what is wrong is what comes behind it."""
        self.write_conf(section("jira").replace("a secret", "It's a Secret to Everybody") + "[endpoint hubspot]\n"
                        "path = /webhooks/hubspot\nprovider = hubspot\nsecret = yyyyyyyy-yyyy-yyyy-yyyy-yyyyyyyyyyyy\n"
                        "url = https://www.example.com/webhook_uri\n")
        r = self.responder()
        self.assertAnswer(r.request(*presets.request("jira", b"Hello World!", {
            "X-Hub-Signature": "sha256=a4771c39fbe90f317c7824e83ddef3caae9cb3d976c214ace1f2937e133263c9"})), 400, "not_json")
        self.assertAnswer(r.request(*presets.request("hubspot", b"{'example_field':'example_value'}", {
            "X-HubSpot-Signature-v3": "K36dawei4A+QBNolUOqo7s91KQDWQ5MXZ/QufNYuk/Y=",
            "X-HubSpot-Request-Timestamp": "1693657560000"})), 400, "signature_stale")

    def test_configuration(self):
        """What is in effect is printed, and means the same when it is read again."""
        name = self.write_conf(section("typeform", "TypeForm") + section("hubspot"))
        first = subprocess.run([hook.OPERATOR, "config", "--config", name], capture_output=True, text=True, check=True).stdout
        self.assertIn("\nprovider = typeform\n", first)
        self.assertIn("\nheader = Typeform-Signature\n", first)
        again = os.path.join(tempfile.mkdtemp(), "again.conf")
        self.addCleanup(hook.shutil.rmtree, os.path.dirname(again))
        with open(again, "w") as f:
            f.write(first.replace("********", "a secret"))
        os.chmod(again, 0o600)
        second = subprocess.run([hook.OPERATOR, "config", "--config", again], capture_output=True, text=True, check=True).stdout
        settings = [[line for line in text.splitlines() if not line.startswith("#")] for text in (first, second)]
        self.assertEqual(sorted(settings[0]), sorted(settings[1]))


class Commands(hook.Case):
    """hookonce providers, and hookonce trigger."""

    def test_list(self):
        """Every provider stands in the list, and every row that has keys of its own is tried above."""
        code, out, err = run("providers", "--json")
        self.assertEqual((code, err), (0, ""))
        rows = {row["provider"]: row for row in json.loads(out)}
        self.assertEqual(list(rows), sorted(rows))
        shipped = {"github", "gitlab", "lemonsqueezy", "paddle", "paypal", "razorpay", "shopify", "slack",
                   "square", "standard-webhooks", "stripe", "twilio", "woocommerce", "mollie-classic", "sns", "plaid",
                   "apple", "google-play", "wix"}
        self.assertEqual(set(rows) - shipped, {*ROWS, *gateways.PAYMENTS},
                         "a preset needs a row in ROWS in tests/lib/providers/presets.py, or a gateway one in PAYMENTS in gateways.py")
        for name, row in rows.items():
            with self.subTest(name):
                self.assertTrue(all(row[member] for member in ("title", "setup", "wants")))
                self.assertTrue(row["source"].startswith("https://"))
        self.assertEqual([(rows[name]["repeats"], rows[name]["unsigned"]) for name in ("stripe", "github", "gitlab", "orb")],
                         [(True, []), (False, ["time", "header:X-GitHub-Delivery", "header:X-GitHub-Event"]),
                          (False, ["body"]), (None, [])])
        code, out, err = run("providers")
        self.assertEqual([line.split()[0] for line in out.split("\n\n")[0].splitlines()[1:]], list(rows))

    def test_section(self):
        """The sections to copy are good configurations as they stand, but for their secrets."""
        rows = json.loads(run("providers", "--json")[1])
        for at in range(0, len(rows), AT_ONCE):
            self.assertEqual(run("config", "--config", self.sections(rows[at:at + AT_ONCE]))[::2], (0, ""))
        for row in rows[0], rows[-1]:
            self.assertIn("\n\n%s\n" % row["section"], run("providers", row["provider"])[1])

    def test_where_the_id_and_type_come_from_and_the_details(self):
        text = " ".join(run("providers", "ghost")[1].split())
        self.assertIn("Event id: for site.changed post.tag.* page.tag.* webhook use delivery; otherwise digest Type: body:event; otherwise is:webhook", text)
        row, = json.loads(run("providers", "cloudevents", "--json")[1])
        self.assertEqual(len(row["details"]), 3)
        self.assertIn("Details: " + " ".join(row["details"]), " ".join(run("providers", "cloudevents")[1].split()))

    def test_no_default_tolerance_is_below_five_minutes(self):
        """A clock that is a little off must not reject every event."""
        rows, tolerances = json.loads(run("providers", "--json")[1]), {}
        for at in range(0, len(rows), AT_ONCE):
            for shown in run("config", "--config", self.sections(rows[at:at + AT_ONCE]))[1].split("[endpoint ")[1:]:
                tolerances.update((shown.partition("]")[0], int(seconds)) for seconds in re.findall(r"(?m)^tolerance = (\d+)$", shown))
        self.assertLessEqual({row["provider"] for row in rows if "time" not in row["unsigned"]} & set(ROWS) - TOKENS, set(tolerances))
        self.assertEqual(tolerances["paddle"], 300)
        self.assertEqual({name: seconds for name, seconds in tolerances.items() if seconds < 300}, {})

    def sections(self, rows):
        """A file with the sections of so many providers."""
        lines = []
        for row in rows:
            secret = secret_of(row["provider"]) if row["provider"] in {*PUBLIC, *FETCHES_KEYS, "adyen"} else {"sns": sns.TOPIC, "wix": secret_of("wise")}.get(row["provider"], WHSEC)
            if row["provider"] in gateways.PAYMENTS:
                secret = gateways.secret_of(row["provider"])
            lines.append(row["section"].replace("file:/etc/hookonce.%s.secret" % row["provider"], secret))
            if "api_key" in row["section"] or row["provider"] in FETCHES_KEYS:
                lines.append("api = http://127.0.0.1:%d\n" % hook.free_port())  # never the real API
        return self.write_conf(*lines)

    def test_names(self):
        """A name is taken as people write it; one that is nobody's names the nearest."""
        self.assertEqual(run("providers", "Cal.com"), run("providers", "calcom"))
        for given, meant in (("typfrom", "did you mean typeform?"), ("strype", "did you mean stripe?"), ("checkout", "did you mean checkoutcom?"),
                             ("nobody", "use one that")):
            code, out, err = run("providers", given)
            self.assertEqual((code, out), (2, ""))
            self.assertIn("%s is not a known provider: %s" % (given, meant), err)

    def test_sign(self):
        """hookonce sign signs as each of them; a secret in the URL is put there."""
        with tempfile.NamedTemporaryFile() as f:
            f.write(b"{}")
            f.flush()
            for provider, want in (("typeform", "Typeform-Signature: sha256=" + b64(hmac.new(b"x", b"{}", "sha256").digest())),
                                   ("mailchimp", "https://example.com/h?secret=x")):
                self.assertEqual(run("sign", "--provider", provider, "--secret", "x", "--url", "https://example.com/h", f.name),
                                 (0, want + "\n", ""))

    def gateway(self, responder):
        """A web server before the responder. Returns its address."""
        class Server(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                path, _, query = self.path.partition("?")
                answer = responder.request(hook.variables(
                    body, path=path, headers=dict(self.headers), QUERY_STRING=query,
                    CONTENT_TYPE=self.headers["Content-Type"]), body)
                self.send_response(answer.status)
                self.send_header("Hookonce-Outcome", answer.word)
                self.end_headers()

            def log_message(self, *args):
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Server)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return "http://127.0.0.1:%d" % server.server_port

    def trigger(self, most):
        """Triggers so many types of each provider, and repeats each with the same id in a later second."""
        rows = json.loads(run("providers", "--json")[1])
        with_object = {row["provider"] for row in rows if row["object"]}
        for at in range(0, len(rows), AT_ONCE):
            self.sections(rows[at:at + AT_ONCE])
            responder = self.responder()
            url = self.gateway(responder)
            names = [row["provider"] for row in rows[at:at + AT_ONCE] if row["provider"] not in {*PUBLIC, *INSIDE, *FETCHES_KEYS, "alipay", "apple", "paypal", "sns", "wix"}]
            samples = [(name, n, kind) for name in names for n, kind in enumerate(run("trigger", name)[1].splitlines()[:most])]
            for _ in range(2):
                second = int(time.time())
                hook.wait_for(lambda: int(time.time()) > second)
                for name, n, kind in samples:
                    with self.subTest(name, type=kind):
                        code, out, err = run("trigger", name, kind, "--url", "%s/webhooks/%s" % (url, name),
                                             "--id", "one%d" % n, env=self.env)
                        self.assertEqual((code, err), (0, ""))
                        self.assertRegex(out, "^200 .*%s\n$" % kind)
                        self.assertEqual(self.db.count("webhook_inbox", "provider = '%s' AND event_type = '%s'" % (name, kind)), 1)
                samples = [sample for sample in samples if sample[0] not in ("ghost", "mollie-classic")]  # their repeats are new events
                last = {name: n for name, n, _ in samples}  # a state that returns is a new event too
                samples = [(name, n, kind) for name, n, kind in samples if name not in with_object or n == last[name]]
            responder.stop()
        self.assertEqual((self.db.count("webhook_variants"), self.db.count("webhook_reviews", "reason <> 'parked'")), (0, 0))

    @hook.slow
    def test_trigger(self):
        """An event of each provider comes in, signed, with its type."""
        self.trigger(1)

    @hook.slow
    def test_trigger_every_type(self):
        """So does each other one that trigger knows."""
        self.trigger(99)

    def test_print(self):
        """What is printed is what a handler gets: the shipped one books it."""
        code, event, err = run("trigger", "--print", "stripe", "invoice.paid", env=self.env)
        self.assertEqual((code, err), (0, ""))
        got = self.hookonce("handlers", "test", "invoice.paid", "-", code=None, input=event)
        self.assertIn("processed", got.stdout)
        self.assertRegex(got.stdout, r'ledger_entries .*"amount": 2000')
        self.assertEqual(self.db.counts("webhook_inbox", "ledger_entries"), [0, 0])

    def test_trigger_misused(self):
        """It says what is missing, and sends nothing."""
        for args, says in ((("trigger",), "needs a provider"), (("trigger", "strype"), "did you mean stripe"),
                           (("trigger", "stripe", "invoice.paid", "--secret", "x"), "--url URL"),
                           (("trigger", "github", "push"), "no endpoint of provider github"),
                           (("trigger", "wise", "a", "--secret", pair("rsa", "its own")[1]), "only the provider can")):
            code, out, err = run(*args, env=self.env)
            self.assertEqual((code, out), (2, ""))
            self.assertIn(says, err)
