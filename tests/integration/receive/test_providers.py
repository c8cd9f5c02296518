"""Every provider's deliveries through the real binary. The senders' side is written here
from the providers' documentation, apart from the product's own (scheme_sign.c)."""
import hashlib
import json
import os
import subprocess
import time
import urllib.parse

import hook
from senders import MORE, PLAIN, ROWS, URL, b64, body_of, github, gitlab, mac, shopify, slack, standard, stripe, twilio, whsec, woocommerce

FORM = "application/x-www-form-urlencoded"


def twilio_form(secret, body, t, tag):
    fields = sorted(urllib.parse.parse_qsl(body.decode(), True, encoding="latin-1"))
    text = URL + "twilio" + "".join(k + v for k, v in fields)
    return {"HTTP_X_TWILIO_SIGNATURE": b64(mac(secret.encode(), text.encode("latin-1"), "sha1")),
            "CONTENT_TYPE": FORM + "; charset=UTF-8", "HTTP_I_TWILIO_IDEMPOTENCY_TOKEN": "tw-" + tag}


OTHER = {True: whsec("another one"), False: "another secret"}


class Providers(hook.Case):
    def setUp(self):
        super().setUp()
        self.write_conf(*("[endpoint %s]\npath = /%s\nprovider = %s\nsecret = %s\n%s" % (name, name, provider, secret, MORE.get(name, ""))
                          for name, provider, _, _, secret, _, _ in ROWS))

    def start(self):
        return self.responder()

    def receipts(self, where="true"):
        return self.db.sql("SELECT provider, endpoint, event_id, event_type, deliveries FROM "
                           "webhook_inbox WHERE %s ORDER BY received_at" % where)

    def test_every_provider(self):
        r = self.start()
        for name, provider, signs, header, secret, want_id, want_type in ROWS:
            with self.subTest(name):
                tag, t = "one", int(time.time())
                refused = 401 if provider == "shopify" else 400
                body = body_of(tag)
                good = signs(secret, body, t, tag)
                other = signs(OTHER[secret.startswith("whsec_") and provider != "stripe"], body, t,
                              tag)
                self.assertAnswer(r.post("/" + name, body, {**good, header: None}), refused,
                                  "signature_missing")
                forged = r.post("/" + name, body, other)
                self.assertAnswer(forged, refused, "signature_mismatch")
                self.assertNotIn(secret, repr(forged) + repr(forged.headers))
                if name != "gitlab":  # whose token signs no body
                    self.assertEqual(
                        r.post("/" + name, body.replace(b"one", b"two"), good).status, refused)
                self.assertEqual(self.receipts("endpoint = '%s'" % name), [])
                self.assertAnswer(r.post("/" + name, body, good), 200, "ignored")
                self.assertAnswer(r.post("/" + name, body, good), 200, "duplicate")
                later = signs(secret, body, t + 2, tag)
                self.assertAnswer(r.post("/" + name, body, later), 200, "duplicate")
                (row,) = self.receipts("endpoint = '%s'" % name)
                digest = hashlib.sha256(body).hexdigest()
                ids = {"lemon": digest, "woo": "wc:" + digest[:32]}
                self.assertEqual(row[0], "acme" if name == "acme" else provider)
                self.assertEqual(row[2], want_id % tag if want_id else ids[name])
                self.assertEqual(row[3], want_type)
                self.assertEqual(row[4], "3")
                body = body_of("two")
                self.assertAnswer(r.post("/" + name, body, signs(secret, body, t, "two")), 200,
                                  "ignored")

    def test_age(self):
        """Where the time is signed, old is stale; the future is bounded where the SDK bounds it."""
        r, t = self.start(), int(time.time())
        for name, old, ahead in (("stripe", 310, 200), ("standard", 310, 400), ("svix", 310, 400),
                                 ("gitlab2", 310, 400), ("slack", 310, 400), ("paddle", 310, 200),
                                 ("acme", 310, 200), ("like", 310, 200)):
            row = next(x for x in ROWS if x[0] == name)
            body = body_of("age")
            with self.subTest(name):
                self.assertAnswer(r.post("/" + name, body, row[2](row[4], body, t - old, "age")), 400,
                                  "signature_stale")
                answer = r.post("/" + name, body, row[2](row[4], body, t + 900, "age"))
                self.assertAnswer(answer, ahead, "signature_early" if ahead == 400 else "ignored")

    @hook.long
    def test_rotation(self):
        """Every secret is tried; the log says by its position which one it was."""
        for name, provider, signs, _, secret, _, _ in ROWS:
            new = OTHER[secret.startswith("whsec_") and provider != "stripe"]
            self.write_conf("[endpoint %s]\npath = /%s\nprovider = %s\nsecret = %s\n"
                            "secret = %s\n%s" % (name, name, provider, new, secret,
                                                 MORE.get(name, "")))
            r, t = self.start(), int(time.time())
            with self.subTest(name):
                for position, key in ((1, new), (2, secret)):
                    body = body_of("rot%d" % position)
                    answer = r.post("/" + name, body, signs(key, body, t, str(position)))
                    self.assertAnswer(answer, 200, "ignored")
                    self.assertIn("secret=%d " % position, answer.log)
            r.stop()

    def test_secret_files(self):
        """A secret is the same however the file was saved, by Windows too."""
        path, secret, body = self.conf + ".secret", "It's a secret", body_of("file")
        self.write_conf("[endpoint g]\npath = /g\nprovider = github\nsecret = file:%s\n"
                        % path)
        for n, saved in enumerate((secret.encode(), (secret + "\r\n").encode("utf-8-sig"), secret.encode("utf-16"),
                                   ("\ufeff" + secret + "\r\n").encode("utf-16-be"))):
            with open(path, "wb") as f:
                f.write(saved)
            os.chmod(path, 0o600)
            r = self.start()
            self.assertAnswer(r.post("/g", body, github(secret, body, 0, str(n))), 200, "ignored")
            r.stop()

    def test_same_id(self):
        """The same id from two providers, and at two endpoints, are two receipts."""
        r, t, body = self.start(), int(time.time()), body_of("same")
        for name in ("stripe", "square", "paddle", "slack", "standard", "svix"):
            row = next(x for x in ROWS if x[0] == name)
            self.assertAnswer(r.post("/" + name, body, row[2](row[4], body, t, "same")), 200, "ignored")
        self.assertEqual([x[2] for x in self.receipts()], ["evt_same"] * 4 + ["msg_same"] * 2)

    def test_names(self):
        """An id or a type that a header tells is replaced if it is missing, or no name."""
        r, t, body = self.start(), int(time.time()), body_of("names")
        for name, header, replaced in (
                ("github", "HTTP_X_GITHUB_DELIVERY", "event_id ~ '^[0-9a-f]{64}$'"),
                ("github", "HTTP_X_GITHUB_EVENT", "event_type = 'unknown'"),
                ("shopify", "HTTP_X_SHOPIFY_TOPIC", "event_type = 'unknown'"),
                ("razorpay", "HTTP_X_RAZORPAY_EVENT_ID", "event_id ~ '^[0-9a-f]{64}$'"),
                ("woo", "HTTP_X_WC_WEBHOOK_DELIVERY_ID", "event_id ~ '^[0-9a-f]{64}$'")):
            row = next(x for x in ROWS if x[0] == name)
            for value in (None, "", "a\nb", "x" * 256, "\udcff", "\x7f"):
                with self.subTest(name, value=value):
                    v = {**row[2](row[4], body, t, "names"), header: value}
                    self.assertAnswer(r.post("/" + name, body, v), 200, "ignored")
                    self.assertEqual(self.db.sql("DELETE FROM webhook_inbox RETURNING " + replaced), [("t",)])

    def test_standard_webhooks_signs_its_id(self):
        r, t, body = self.start(), int(time.time()), body_of("x")
        for name, change in (("standard", {"HTTP_WEBHOOK_ID": "msg_other"}),
                             ("standard", {"HTTP_WEBHOOK_TIMESTAMP": str(t - 1)}),
                             ("acme", {"HTTP_X_ACME_ID": "other"})):
            row = next(x for x in ROWS if x[0] == name)
            v = {**row[2](row[4], body, t, "x"), **change}
            self.assertAnswer(r.post("/" + name, body, v), 400, "signature_mismatch")

    def test_gitlab_event_uuid_is_no_id_while_there_is_a_better_one(self):
        """A recursive hook repeats its UUID: two deliveries with one UUID are two events."""
        r, body = self.start(), body_of("x")
        for tag in ("a", "b"):
            self.assertAnswer(r.post("/gitlab", body, gitlab(PLAIN, body, 0, tag)), 200, "ignored")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload) VALUES"
                    " ('gitlab', 'gitlab', 'uuid-of-all', 'Push Hook', '%s')" % body_of("of an earlier release").decode())
        for tag, word in (("x", "ignored"), ("y", "ignored"), ("x", "duplicate"),  # GitLab before 17.4 sends nothing better
                          ("of an earlier release", "duplicate")):
            old = {**gitlab(PLAIN, body_of(tag), 0, "c"), "HTTP_IDEMPOTENCY_KEY": None}
            self.assertAnswer(r.post("/gitlab", body_of(tag), old), 200, word)
        self.assertEqual(sorted(x[2].split(":")[0] for x in self.receipts()), ["gl-a", "gl-b"] + ["uuid-of-all"] * 3)

    def test_shopify_one_action(self):
        """Guarantee 2: all that one action of the merchant changes comes under one event id, several changes of one
        topic too. Each is a delivery to Shopify, with a webhook id that its repeats have as well."""
        r = self.start()
        deliveries = [("order", "orders/paid", "a"), ("order", "orders/updated", "b")]
        deliveries += [("item%d" % n, "inventory_levels/update", "c%d" % n) for n in range(3)]
        for outcome in ("ignored", "duplicate"):
            for tag, topic, webhook in deliveries:
                headers = {**shopify(PLAIN, body_of(tag), 0, "action"), "HTTP_X_SHOPIFY_TOPIC": topic, "HTTP_X_SHOPIFY_WEBHOOK_ID": webhook}
                self.assertAnswer(r.post("/shopify", body_of(tag), headers), 200, outcome)
        self.assertEqual([x[2:] for x in self.receipts()], [(webhook, topic, "2") for _, topic, webhook in deliveries])
        for tag, outcome in (("x", "ignored"), ("y", "ignored"), ("x", "duplicate")):  # without that header
            headers = {**shopify(PLAIN, body_of(tag), 0, "action"), "HTTP_X_SHOPIFY_WEBHOOK_ID": None}
            self.assertAnswer(r.post("/shopify", body_of(tag), headers), 200, outcome)

    def test_shopify_after_an_upgrade(self):
        """Guarantee 10: what the first release recorded as EVENT:TOPIC is not applied again, in any mode, and another
        change of the same action is not lost."""
        for mode, first in (("sync", "processed"), ("auto", "processed"), ("async", "accepted")):
            self.write_conf("[endpoint shopify]\npath = /shopify\nprovider = shopify\n"
                            "secret = %s\nmode = %s\n" % (PLAIN, mode))
            self.db.sql("DELETE FROM webhook_inbox; DROP TABLE IF EXISTS done; CREATE TABLE done (tag text);"
                        "CREATE OR REPLACE FUNCTION work(event jsonb) RETURNS void LANGUAGE sql AS "
                        "$$ INSERT INTO done VALUES (event ->> 'tag') $$;"
                        "INSERT INTO webhook_handlers VALUES ('shopify', '*', 'work(jsonb)') ON CONFLICT DO NOTHING")
            r, one, two = self.start(), body_of("one"), body_of("two")
            self.assertAnswer(r.post("/shopify", one, shopify(PLAIN, one, 0, "x")), 200, first)
            self.db.sql("UPDATE webhook_inbox SET event_id = 'sh-x:orders/paid'")
            with self.subTest(mode):
                self.assertAnswer(r.post("/shopify", one, shopify(PLAIN, one, 0, "x")), 200, "duplicate")
                self.assertAnswer(r.post("/shopify", two, shopify(PLAIN, two, 0, "x")), 200, first)
                self.drain_queue()
                self.assertEqual(self.db.sql("SELECT tag FROM done ORDER BY 1"), [("one",), ("two",)])
            r.stop()

    def test_lists(self):
        """HubSpot, SendGrid and others send several events as one signed list: its bytes are one event, and a
        function gets them as they are, in the delivery's transaction and in a worker's."""
        signed = "POST" + URL + "crm%s%d"
        for mode, first in (("sync", "processed"), ("async", "accepted")):
            self.write_conf("[endpoint crm]\npath = /crm\nprovider = hmac\nsender = crm\nsecret = k\nmode = %s\n"
                            "header = X-HubSpot-Signature-v3\nencoding = base64\nsigned = POST{url}{body}{time}\n"
                            "timestamp = X-HubSpot-Request-Timestamp\nurl = %scrm\nid = digest\ntype = is:batch\n"
                            % (mode, URL))
            self.db.sql("DELETE FROM webhook_inbox; DROP TABLE IF EXISTS seen; CREATE TABLE seen (id int, amount text);"
                        "CREATE OR REPLACE FUNCTION take(events jsonb) RETURNS void LANGUAGE sql AS "
                        "$$ INSERT INTO seen SELECT (e ->> 'eventId')::int, e ->> 'amount'"
                        " FROM jsonb_array_elements(events) AS e $$;"
                        "INSERT INTO webhook_handlers VALUES ('crm', 'batch', 'take(jsonb)') ON CONFLICT DO NOTHING")
            r, t = self.start(), int(time.time() * 1000)
            two = b' [{"eventId": 1, "amount": 1.10}, {"eventId": 2, "amount": 12345678901234567890.50}]'
            with self.subTest(mode):
                for body, change, status, word in ((two, b"", 200, first), (two, b"", 200, "duplicate"),
                                                   (two, b" ", 400, "signature_mismatch"), (b'[{"eventId": 3}]', b"", 200, first)):
                    headers = {"HTTP_X_HUBSPOT_SIGNATURE_V3": b64(mac(b"k", (signed % (body.decode(), t)).encode())),
                               "HTTP_X_HUBSPOT_REQUEST_TIMESTAMP": str(t)}
                    self.assertAnswer(r.post("/crm", body + change, headers), status, word)
                self.drain_queue()
                self.assertEqual(self.db.sql("SELECT id, amount FROM seen ORDER BY id"),
                                 [("1", "1.10"), ("2", "12345678901234567890.50"), ("3", "")])
            r.stop()

    def test_lists_of_shipped_providers(self):
        """Twilio's Event Streams are lists; Stripe and GitHub send none, so no handler gets one."""
        r, body = self.start(), b'[{"specversion": "1.0", "type": "com.twilio.messaging.message.delivered", "id": "EZ1"}]'
        for name, want in (("twilio", "ignored"), ("standard", "ignored"), ("stripe", "not_an_object"),
                           ("github", "parked")):
            row = next(x for x in ROWS if x[0] == name)
            self.assertAnswer(r.post("/" + name, body, row[2](row[4], body, int(time.time()), "l")),
                              400 if name == "stripe" else 200, want)
        self.assertEqual([x[2:4] for x in self.receipts()], [("tw-l", "callback"), ("msg_l", "webhook"), ("gh-l", "push")])

    def test_standard_webhooks_without_a_type(self):
        """The type in the body is recommended, not required: Supabase, Replicate and BigCommerce have none. The file
        may say where another one stands."""
        body = json.dumps({"scope": "store/order/created", "data": {"id": 1}}).encode()
        for more, want in (("", "webhook"), ("type = body:scope\n", "store/order/created"),
                           ("type = header:X-Webhook-Topic\ntype = is:other\n", "other")):
            self.write_conf("[endpoint standard]\npath = /standard\nprovider = standard-webhooks\nsecret = %s\n%s"
                            % (whsec("a"), more))
            r = self.start()
            v = standard("WEBHOOK")(whsec("a"), body, int(time.time()), want)
            with self.subTest(more):
                self.assertAnswer(r.post("/standard", body, v), 200, "ignored")
                self.assertEqual(self.receipts()[-1][:4], ("standard-webhooks", "standard", "msg_" + want, want))
                printed = self.hookonce("config").stdout
                self.assertIn("provider = standard-webhooks\n", printed)
                self.assertIn("\n" + more, printed)
            r.stop()

    def test_gitlab_system_hooks(self):
        """X-Gitlab-Event is the same for all of them, and so is the type; who wants them apart says where."""
        named, bare = b'{"event_name": "project_create"}', b'{}'
        for more, want in (("", ["System Hook", "System Hook"]),
                           ("type = body:event_name\ntype = header:X-Gitlab-Event\n", ["project_create", "System Hook"])):
            self.write_conf("[endpoint gitlab]\npath = /gitlab\nprovider = gitlab\nsecret = %s\n%s" % (PLAIN, more))
            self.db.empty("webhook_inbox")
            r = self.start()
            for tag, body in (("a", named), ("b", bare)):
                v = {**gitlab(PLAIN, body, 0, tag), "HTTP_X_GITLAB_EVENT": "System Hook"}
                self.assertAnswer(r.post("/gitlab", body, v), 200, "ignored")
            self.assertEqual([x[3] for x in self.receipts()], want)
            r.stop()

    def test_signed_forms(self):
        """Mandrill signs URL and fields, as Twilio does: provider hmac can say that. What is not covered by the
        signature is refused."""
        self.write_conf("[endpoint m]\npath = /m\nprovider = hmac\nsecret = k\nheader = X-Mandrill-Signature\n"
                        "hash = sha1\nencoding = base64\nsigned = {url}{form}\nurl = %sm\nid = digest\n"
                        "type = is:events\n" % URL)
        r, events = self.start(), '[{"event": "send", "msg": {"subject": "a & b"}}]'
        body = ("mandrill_events=" + urllib.parse.quote_plus(events)).encode()
        v = {"HTTP_X_MANDRILL_SIGNATURE": b64(mac(b"k", (URL + "m" + "mandrill_events" + events).encode(), "sha1")),
             "CONTENT_TYPE": FORM}
        self.assertAnswer(r.post("/m", body, v), 200, "ignored")
        self.assertAnswer(r.post("/m", body, v), 200, "duplicate")
        self.assertAnswer(r.post("/m", body.replace(b"send", b"open"), v), 400, "signature_mismatch")
        self.assertAnswer(r.post("/m", events.encode(), {**v, "CONTENT_TYPE": "application/json"}), 400,
                          "body_not_signed")
        bare = {**v, "HTTP_X_MANDRILL_SIGNATURE": b64(mac(b"k", (URL + "m").encode(), "sha1"))}
        self.assertAnswer(r.post("/m", b'{"event": "forged"}', {**bare, "CONTENT_TYPE": "application/json"}), 400,
                          "body_not_signed")
        self.assertEqual(self.db.sql("SELECT payload ->> 'mandrill_events' FROM webhook_inbox"), [(events,)])

    def test_twilio_url(self):
        """The URL may stand in the file as in Twilio's console, with user, password and a fragment, which Twilio does
        not sign; the port may be told by one side alone."""
        bare = "https://example.com%s/t?a=1"
        for url, signed, good in (("https://me:p@example.com/t?a=1#rc=3&rp=all", bare % "", True),
                                  ("https://me:p@example.com/t?a=1#rc=3&rp=all", bare % ":443", True),
                                  ("https://me:p@example.com/t?a=1", "https://me:p@example.com/t?a=1", True),
                                  ("https://example.com:443/t?a=1#rc=3", bare % "", True),
                                  (bare % "", bare % ":443", True),
                                  (bare % "", bare % ":80", False),
                                  ("https://me:p@example.com/t?a=1", "https://me@example.com/t?a=1", False),
                                  (bare % "", "https://example.org/t?a=1", False)):
            self.write_conf("[endpoint t]\npath = /t\nprovider = twilio\nsecret = k\nurl = %s\n" % url)
            r, body = self.start(), b"CallSid=CA1"
            mark = b64(mac(b"k", (signed + "CallSidCA1").encode(), "sha1"))
            with self.subTest(url, signed=signed):
                answer = r.post("/t", body, {"HTTP_X_TWILIO_SIGNATURE": mark, "CONTENT_TYPE": FORM, "QUERY_STRING": "a=1"})
                self.assertEqual(answer.status, 200 if good else 400, answer)
            r.stop()

    def test_slack(self):
        r, t = self.start(), int(time.time())

        asked = json.dumps({"type": "url_verification", "challenge": "3eZ\"\u00e4\n", "token": "x"}).encode()
        answer = r.post("/slack", asked, slack(PLAIN, asked, t, ""))
        self.assertAnswer(answer, 200)
        self.assertEqual(answer.json, {"challenge": "3eZ\"\u00e4\n"})
        self.assertEqual(answer.headers["content-type"], "application/json")
        self.assertIn("asked=\"url_verification\"", answer.log)
        self.assertEqual(self.receipts(), [])
        forged = r.post("/slack", asked, slack("another", asked, t, ""))
        self.assertAnswer(forged, 400, "signature_mismatch")
        self.assertNotIn(b"3eZ", forged.body)
        # an event, a command, an interaction
        event = json.dumps({"type": "event_callback", "event_id": "Ev1",
                            "event": {"type": "message", "text": "hi"}}).encode()
        self.assertAnswer(r.post("/slack", event, slack(PLAIN, event, t, "")), 200, "ignored")
        command = b"command=%2Fweather&text=94070+now&trigger_id=13345224609.738474920.8088930838d8"
        self.assertAnswer(r.post("/slack", command, {**slack(PLAIN, command, t, ""), "CONTENT_TYPE": FORM}), 200, "ignored")
        self.assertAnswer(r.post("/slack", command, {**slack(PLAIN, command, t, ""), "CONTENT_TYPE": FORM}), 200, "duplicate")
        action = b"payload=" + urllib.parse.quote_plus(json.dumps(
            {"type": "block_actions", "trigger_id": "12", "user": {"id": "U1"}})).encode()
        self.assertAnswer(r.post("/slack", action, {**slack(PLAIN, action, t, ""), "CONTENT_TYPE": FORM}), 200, "ignored")
        rows = self.db.sql("SELECT event_id, event_type, payload->>'text', payload->'user'->>'id', "
                           "convert_from(raw_body, 'UTF8') FROM webhook_inbox ORDER BY received_at")
        self.assertEqual(rows, [
            ("Ev1", "message", "", "", ""),
            ("13345224609.738474920.8088930838d8", "/weather", "94070 now", "", command.decode()),
            ("12", "block_actions", "", "U1", action.decode())])

    def test_woocommerce_ping(self):
        """Its first, unsigned ping gets exactly 200, and nothing is recorded or let in by it."""
        r = self.start()
        ping = {"CONTENT_TYPE": FORM, "HTTP_X_WC_WEBHOOK_TOPIC": None}
        answer = r.post("/woo", b"webhook_id=7", ping)
        self.assertAnswer(answer, 200, "ignored")
        self.assertIn("asked=\"ping\"", answer.log)
        for body in (b"webhook_id=7&x=1", b"webhook_id=", b"webhook_id=7a", b"webhook_id", b"x=7",
                     b'{"webhook_id":7}', b"webhook_id=" + b"1" * 100, b""):
            self.assertAnswer(r.post("/woo", body, ping), 400, "signature_missing")
        self.assertAnswer(r.post("/github", b"webhook_id=7", ping), 400, "signature_missing")
        signed = {**ping, **woocommerce("another", b"webhook_id=7", 0, "")}
        self.assertAnswer(r.post("/woo", b"webhook_id=7", signed), 400, "signature_mismatch")
        self.assertEqual(self.receipts(), [])

    def test_twilio_forms(self):
        r = self.start()

        call = b"CallSid=CA1&From=%2B14158675309&CallStatus=completed&Digits=1+2%26&Empty="
        self.assertAnswer(r.post("/twilio", call, twilio_form(PLAIN, call, 0, "a")), 200, "ignored")
        answer = r.post("/twilio", call, twilio_form(PLAIN, call, 0, "a"))
        self.assertAnswer(answer, 200, "duplicate")
        self.assertEqual(answer.body.strip(), b"<Response/>")  # any other body is an error to Twilio
        for body, tag, more, status, word in ((b"MessageSid=SM1&MessageStatus=failed", "b", {}, 200, "ignored"),
                                              (b"To=1", "c", {"HTTP_I_TWILIO_IDEMPOTENCY_TOKEN": None}, 200, "ignored"),
                                              (b"A=2&B=x&A=1&A=%00%ff", "d", {}, 200, "parked"),
                                              (b"A=1", "e", {"CONTENT_TYPE": "application/json"}, 400, "body_not_signed")):
            self.assertAnswer(r.post("/twilio", body, {**twilio_form(PLAIN, body, 0, tag), **more}), status, word)
        changed = {**twilio_form(PLAIN, call, 0, "f")}
        self.assertAnswer(r.post("/twilio", call.replace(b"CA1", b"CA2"), changed), 400,
                          "signature_mismatch")
        many = b"&".join(b"f%d=1" % i for i in range(1001))
        self.assertAnswer(r.post("/twilio", many, twilio_form(PLAIN, many, 0, "g")), 400, "form_malformed")
        rows = self.db.sql("SELECT event_id, event_type, payload::text FROM webhook_inbox "
                           "ORDER BY received_at")
        self.assertEqual([x[:2] for x in rows], [
            ("tw-a", "call.completed"), ("tw-b", "message.failed"),
            (hashlib.sha256(b"To=1").hexdigest(), "callback"), ("tw-d", "callback")])
        self.assertEqual(json.loads(rows[0][2]), {
            "CallSid": "CA1", "From": "+14158675309", "CallStatus": "completed", "Digits": "1 2&",
            "Empty": ""})
        self.assertEqual(json.loads(rows[3][2]), {"A": ["2", "1", "\ufffd\ufffd"], "B": "x"})
        self.assertEqual(self.db.one("SELECT encode(raw_body, 'escape') FROM webhook_inbox WHERE "
                                     "event_id = 'tw-d'"), "A=2&B=x&A=1&A=%00%ff")

    def test_twilio_json_must_be_covered(self):
        """A JSON body is signed by its digest in the URL alone: without it, it is not signed."""
        r, body = self.start(), body_of("x")
        bare = {"HTTP_X_TWILIO_SIGNATURE": b64(mac(PLAIN.encode(), (URL + "twilio").encode(), "sha1"))}
        self.assertAnswer(r.post("/twilio", body, bare), 400, "body_not_signed")
        good = twilio(PLAIN, body, 0, "x")
        self.assertAnswer(r.post("/twilio", body_of("y"), good), 400, "body_not_signed")
        self.assertEqual(self.receipts(), [])

    def test_signed_id(self):
        """Guarantee 2: the id is the one that was signed; the same header under the scheme's other name is a
        stranger's."""
        r, t, body = self.start(), int(time.time()), body_of("s")
        good = standard("SVIX")(whsec("b"), body, t, "s")
        self.assertAnswer(r.post("/svix", body, good), 200, "ignored")
        for other in ("msg_1", "msg_2"):
            self.assertAnswer(r.post("/svix", body, {**good, "HTTP_WEBHOOK_ID": other}), 200, "duplicate")

    def test_json_is_no_form(self):
        """Guarantee 5: who calls a signed JSON body a form does not get to choose a part of it as the event."""
        r = self.start()
        forged = urllib.parse.quote('{"ref": "forged"}')
        body = json.dumps({"ref": "real", "title": "&payload=%s&" % forged}).encode()
        for n, more in enumerate(({}, {"CONTENT_TYPE": FORM})):
            self.assertAnswer(r.post("/github", body, {**github(PLAIN, body, 0, str(n)), **more}), 200, "ignored")
        self.assertEqual(self.db.sql("SELECT payload ->> 'ref' FROM webhook_inbox"), [("real",)] * 2)

    def test_hmac_as_others_write_it(self):
        """Digits of hex may be capitals, and a time may be in milliseconds: stale is stale."""
        with open(self.conf, "a") as f:
            f.write("[endpoint net]\npath = /net\nprovider = hmac\nsecret = %s\nheader = X-Sig\nsigned = {time}.{body}\n"
                    "timestamp = X-Time\ntolerance = 300\nid = body:id\ntype = is:a\n" % PLAIN)
        r = self.start()
        for n, (age, status) in enumerate(((0, 200), (1000, 400))):
            body, t = b'{"id": "n%d"}' % n, int((time.time() - age) * 1000)
            v = {"HTTP_X_SIG": mac(PLAIN.encode(), b"%d." % t + body).hex().upper(), "HTTP_X_TIME": str(t)}
            a = r.post("/net", body, v)
            self.assertEqual(a.status, status, a)

    def test_github_form(self):
        """A hook that sends forms is unwrapped, and its bytes are kept."""
        r = self.start()
        with open(os.path.join(hook.REPORTS, "r217-plus.bin"), "rb") as f:
            body = f.read()
        v = {**github(PLAIN, body, 0, "f"), "CONTENT_TYPE": FORM}
        self.assertAnswer(r.post("/github", body, v), 200, "ignored")
        (row,) = self.db.sql("SELECT event_type, payload->>'ref', payload->>'msg', "
                             "convert_from(raw_body, 'UTF8') FROM webhook_inbox")
        self.assertEqual(row, ("push", "refs/heads/main", "a+b c%2Bd", body.decode()))
        body = b"something=else"
        v = {**github(PLAIN, body, 0, "g"), "CONTENT_TYPE": FORM}
        self.assertAnswer(r.post("/github", body, v), 200, "parked")

    def test_standard_webhooks_lists(self):
        """Several signatures, parted by blanks; without its version one is none."""
        r, t, body = self.start(), int(time.time()), body_of("l")
        v = standard("WEBHOOK")(whsec("a"), body, t, "l")
        good = v["HTTP_WEBHOOK_SIGNATURE"]
        zeros = "v1," + b64(bytes(32))
        for value, status in ((zeros + " " + good, 200), ("v1a,AAAA " + good, 200),
                              (good + " " + zeros, 200), (good[3:], 400),
                              (zeros + "," + good, 400), ("v2," + good[3:], 400)):
            answer = r.post("/standard", body, {**v, "HTTP_WEBHOOK_SIGNATURE": value})
            self.assertAnswer(answer, status)

    def test_key_mode(self):
        """The key is the secret's text or what it encodes; the log names a mix-up."""
        secret, t, body = whsec("k"), int(time.time()), body_of("k")
        text_sig = "v1," + b64(mac(secret.encode(), b"msg_k.%d." % t + body))
        v = standard("WEBHOOK")(secret, body, t, "k")
        for key, good, bad in (("base64", v["HTTP_WEBHOOK_SIGNATURE"], text_sig),
                               ("text", text_sig, v["HTTP_WEBHOOK_SIGNATURE"])):
            self.write_conf("[endpoint s]\npath = /s\nkey = %s\n"
                            "provider = standard-webhooks\nsecret = %s\n" % (key, secret))
            r = self.start()
            answer = r.post("/s", body, {**v, "HTTP_WEBHOOK_SIGNATURE": bad})
            self.assertAnswer(answer, 400, "signature_mismatch")
            self.assertIn("matches with key=%s" % ("text" if key == "base64" else "base64"), answer.log)
            self.assertEqual(r.post("/s", body, {**v, "HTTP_WEBHOOK_SIGNATURE": good}).status, 200)
            r.stop()

    def test_no_id_and_a_body_that_differs(self):
        """Without an id the body is the id; where that differs on each retry, two
        receipts are two events, and a business key must guard the effect."""
        self.write_conf("[endpoint h]\npath = /h\nprovider = hmac\nsecret = k\n"
                        "header = X-Signature\nid = digest\ntype = body:event\n")
        r = self.start()
        for name in ("r222-first.json", "r222-again.json", "r222-first.json"):
            with open(os.path.join(hook.REPORTS, name), "rb") as f:
                body = f.read()
            answer = r.post("/h", body, {"HTTP_X_SIGNATURE": mac(b"k", body).hex()})
            self.assertEqual(answer.status, 200, answer)
        self.assertEqual([x[4] for x in self.receipts()], ["2", "1"])

    def test_endpoints_differ(self):
        """Each endpoint has its own limits, mode and filters, in one process."""
        self.write_conf("[endpoint a]\npath = /a\nprovider = github\nsecret = k\nmax_body = 1K\n"
                        "[endpoint b]\npath = /b\nprovider = github\nsecret = k2\nmode = async\n"
                        "[endpoint c]\npath = /c\nprovider = stripe\nsecret = k\nlivemode = true\n"
                        "tolerance = 60\n"
                        "[endpoint d]\npath = /d\nprovider = stripe\nsecret = k\naccount = acct_1\n")
        r, t = self.start(), int(time.time())
        big = body_of("big", filler="x" * 1100)
        self.assertAnswer(r.post("/a", big, github("k", big, 0, "a")), 413)
        self.assertAnswer(r.post("/b", big, github("k", big, 0, "a")), 400)
        self.assertAnswer(r.post("/b", big, github("k2", big, 0, "a")), 200, "accepted")
        test = body_of("test", livemode=False, account="acct_1")
        self.assertAnswer(r.post("/c", test, stripe("k", test, t - 61, "")), 400)
        self.assertAnswer(r.post("/c", test, stripe("k", test, t, "")), 200, "ignored")
        self.assertAnswer(r.post("/d", test, stripe("k", test, t - 61, "")), 200, "ignored")
        self.assertEqual(self.db.sql("SELECT endpoint, last_error FROM webhook_inbox ORDER BY 1"), [
            ("b", ""), ("c", "not for this endpoint: livemode"), ("d", "")])

    def test_sent_by_our_own_program(self):
        """hookonce sign and this file agree for every provider, and its forged ones are refused."""
        r = self.start()
        path = self.conf + ".body"
        for name, _, signs, header, secret, _, _ in ROWS:
            body, t = body_of("own"), int(time.time())
            with open(path, "wb") as f:
                f.write(body)
            url = {"twilio": URL + "twilio", "square": URL + "square"}.get(name, "")
            run = subprocess.run([hook.OPERATOR, "sign", "--config", self.conf, "--endpoint", name,
                                  "--time", str(t), "--type", "t", "--id", "own"] + ["--url", url] * bool(url)
                                 + [path], capture_output=True, text=True, check=True)
            lines = dict(line.split(": ", 1) for line in run.stdout.splitlines())
            v = {"HTTP_" + k.upper().replace("-", "_"): x for k, x in lines.items()}
            if name == "twilio":
                v["QUERY_STRING"] = "bodySHA256=" + hashlib.sha256(body).hexdigest()
            with self.subTest(name):
                if name not in ("standard", "svix", "gitlab2", "shopify2", "acme"):  # id signed, or older names
                    self.assertEqual(v[header], signs(secret, body, t, "own")[header])
                if name != "svix":  # sign writes the newer names
                    self.assertAnswer(r.post("/" + name, body, v), 200, "ignored")
