"""A custom provider with algorithm = hash, a field in its reply, and settings that have no effect."""
import hashlib
import json
import xml.etree.ElementTree

import gateways
import hook
import receiver

SECRET = "s3cret-Token_1"
COMMON = "[endpoint t]\nprovider = hmac\nsecret = %s\nid = digest\ntype = is:payment\n" % SECRET
HASH = COMMON + "path = /t\nalgorithm = hash\n"
TOKEN = COMMON + "path = /t/{secret}\n"


class Case(hook.Case):
    def request(self, body, path="/t/" + SECRET, **more):
        return hook.cgi(self.env, hook.variables(body, path=path, **more), body)


class PlainHash(Case):
    def test_fields(self):
        """Guarantee 5. A NUL stands for the padding with which anybody could extend the hash."""
        self.write_conf(HASH, "hash = sha384", "signature = body:sign", "signed = {body:id}:{secret}:{body:sum}{query:q}")
        for signed, sent, word in ("2", "3", "signature_mismatch"), ("2", "2", "ignored"):
            fields = {"id": "é", "sum": sent, "sign": gateways.digest("sha384", "é:%s:%s" % (SECRET, signed))}
            self.assertEqual(self.request(json.dumps(fields).encode(), "/t").word, word)
            self.assertEqual(self.request(gateways.form(fields)[1], "/t", **gateways.FORM).word, word)
        self.assertAnswer(self.request(gateways.form(fields)[1] + b"&sum=3", "/t", **gateways.FORM), 400, "signature_malformed")
        for query, extension in ("q=%00", ""), ("", "\0"):
            fields = {"id": "1", "sum": "2" + extension, "sign": gateways.digest("sha384", "1:%s:2\0" % SECRET)}
            self.assertEqual(self.request(json.dumps(fields).encode(), "/t", QUERY_STRING=query).status, 400)
            self.assertEqual(self.request(gateways.form(fields)[1], "/t", QUERY_STRING=query, **gateways.FORM).status, 400)

    @hook.long
    def test_forward_and_send(self):
        route = receiver.Receiver()
        self.addCleanup(route.close)
        self.write_conf(HASH, "header = X-Sign", "signed = {body}{secret}", "forward = " + route.url)
        sign = hashlib.sha256(b"{}" + SECRET.encode()).hexdigest()
        self.assertAnswer(self.request(b"{}", "/t", HTTP_X_SIGN=sign), 200)
        self.drain_queue()
        self.assertEqual(route.requests.pop().headers["X-Sign"], sign)
        self.write_conf(HASH, "signature = body:sign", "signed = {body:id}:{secret}")
        sign = gateways.digest("sha256", "7:" + SECRET)
        self.hookonce("send", "--url", route.url, "-", input='{"id": 7}')
        self.assertEqual(json.loads(route.requests.pop().body), {"id": 7, "sign": sign})
        self.hookonce("send", "--url", route.url, "--form", "-", input="sign=old&id=7\n")
        self.assertEqual(route.requests.pop().body.decode(), "id=7&sign=" + sign)

    def test_a_template_that_allows_a_forgery_is_refused(self):
        for signed in ("", "none", "{body}", "{secret}{body}", "key={secret}&{body:id}", "{secret}{secret}{body:id}", "{body:id}{secret}{body}",
                       "{header:A}{secret}{form}", "{crc32}{secret}", "{body:id}{body:{secret}", "{body:id}{header:x{secret}"):
            with self.subTest(signed):
                self.write_conf(HASH, "header = X-Sign", signed and "signed = " + signed)
                self.assertIn("with algorithm = hash, signed", self.hookonce("config", code=None).stderr)
                self.assertGreaterEqual(self.request(b"{}", "/t", HTTP_X_SIGN=hashlib.sha256(b"{}").hexdigest()).status, 500)


class Responses(Case):
    def test_a_field_in_the_reply_stays_text(self):
        text = '<script>"é" \\ & {body:n}\nX: y'
        body = json.dumps({"a": {"b": text}, "n": 7, "long": "x" * 70000}).encode()
        for reply, media, read in (("{body:a.b}{body:n}{body:none}{body:a}{body:long}", "text/plain", bytes.decode),
                                   ('{"id": "{body:a.b}{body:n}"}', "application/json", lambda got: json.loads(got)["id"]),
                                   ("<id>{body:a.b}{body:n}</id>", "text/xml", lambda got: xml.etree.ElementTree.fromstring(got).text)):
            self.write_conf(TOKEN, "reply = " + reply)
            answer = self.request(body)
            self.assertEqual((answer.status, answer.headers["content-type"].split(";")[0], read(answer.body)), (200, media, text + "7"))

    def test_a_spooled_event_gets_its_reply(self):
        spool = self.enterContext(hook.tempfile.TemporaryDirectory(dir="/var/tmp"))
        self.write_conf("spool = " + spool, TOKEN, "reply = OK{body:InvId}")
        hook.server_session(hook.CONNINFO).run("ALTER DATABASE %s ALLOW_CONNECTIONS false" % self.db.name)
        self.addCleanup(hook.server_session(hook.CONNINFO).run, "ALTER DATABASE %s ALLOW_CONNECTIONS true" % self.db.name)
        answer = self.request(b"InvId=63", **gateways.FORM)
        self.assertEqual((answer.word, answer.body), ("spooled", b"OK63"))

    def test_a_challenge_gets_its_answer_and_hides_no_event(self):
        for count, challenge in enumerate(("get", "query:check"), 1):
            self.write_conf(TOKEN, "challenge = " + challenge, 'challenge_answer = {"Key":"B32A"}')
            self.assertEqual(self.request(b"", method="GET", QUERY_STRING="check=1").json, {"Key": "B32A"})
            self.assertAnswer(self.request(b'{"n": %d}' % count, QUERY_STRING="check=1"), 200)
            self.assertEqual(self.db.count("webhook_inbox"), count)

    def test_a_setting_without_an_effect_is_reported(self):
        for lines, note in ((TOKEN + "challenge = off\nchallenge_answer = a", "challenge_answer has no effect"),
                            (TOKEN + "challenge = get\nchallenge_type = a", "challenge_type has no effect"),
                            (TOKEN + "challenge = get\nchallenge_answer = {challenge}", "{challenge} is empty"),
                            (TOKEN + "challenge_answer = {body:id}", "challenge_answer has a placeholder"),
                            (TOKEN + "reply = OK{query:id}", "reply has a placeholder"), (TOKEN + "reply = OK{body:id", "reply has a placeholder"),
                            (TOKEN + "reply = OK\nwants_204 = on", "reply has no effect"), (TOKEN + "hash = md5", "hash has no effect"),
                            (TOKEN + "separator = comma", "separator has no effect"), (TOKEN + "signed_field = a", "signed_field has no effect"),
                            (HASH + "header = A\nsigned = {body}{secret}\nkey = either", "key has no effect"),
                            (HASH + "signature = body:a\nsigned = {form}{secret}", "includes the signature itself")):
            with self.subTest(lines):
                self.write_conf(lines)
                self.assertIn(note, self.hookonce("config").stdout)
