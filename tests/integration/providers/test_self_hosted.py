"""Gitea's forms, Ghost, Alertmanager and Microsoft Graph: a retry is a duplicate, and distinct events are never dropped."""
import json
import re
import time
import urllib.parse

import hook
import presets
import servers
import simulated_time
from forward_case import Forward
from scheme_case import FORM, mac

SECRET = "a secret"
PATIENT = "provider_timeout = 10s\n"  # within Ghost's two seconds, a busy machine leaves an event to the worker
MAIL = {"subscriptionId": "s", "changeType": "updated", "resource": "Users/u/Messages/m", "clientState": SECRET,
        "subscriptionExpirationDateTime": "2030-01-01T00:00:00Z", "resourceData": {"id": "m", "@odata.etag": 'W/"1"'}}
DRIVE = {"subscriptionId": "d", "changeType": "updated", "resource": "me/drive/root", "clientState": SECRET, "resourceData": None}


class Case(Forward):
    def use(self, name, more=""):
        self.name, self.r = name, self.start(presets.section(name, more=more))

    def post(self, body, headers=None, **more):
        return self.r.request(hook.variables(body, path="/webhooks/" + self.name, headers=headers, **more), body)

    def words(self, *events):
        bodies = [json.dumps(event).encode() for event in events]
        return [self.post(body, presets.ROWS[self.name][0](SECRET, self.name, body, "")).word for body in bodies]

    def notify(self, *elements):
        return self.post(json.dumps({"value": elements}).encode())


class SelfHosted(Case):
    def test_gitea_form(self):
        self.use("gitea", "forward = %s/app\n" % self.app.url)
        payload = '{\n  "ref": "Zoë a+b&c=100%"\n}'.encode()
        form = urllib.parse.urlencode({"payload": payload}).encode()
        headers = {"X-Gitea-Delivery": "1", "X-Gitea-Event": "push", "X-Gitea-Signature": mac(SECRET, payload).hex(),
                   "X-Hub-Signature-256": "sha256=" + mac(SECRET, payload).hex()}
        for body, kind in (form + b"+", FORM), (form + b"&payload=%7B%7D", FORM), (b"a=1&" + form, FORM), (form, "application/json"):
            self.assertAnswer(self.post(body, headers, CONTENT_TYPE=kind), 400, "signature_mismatch")
        self.assertAnswer(self.post(form, headers, CONTENT_TYPE=FORM), 200, "accepted")
        self.assertAnswer(self.post(payload, headers), 200, "duplicate")
        request, = self.dispatch()
        self.assertEqual((request.body, {name: request.headers[name] for name in headers}), (form, headers))

    def test_ghost(self):
        self.use("ghost", PATIENT)
        changed, post = {"event": "site.changed"}, {"event": "post.edited", "post": {"current": {"id": "1"}}}
        self.assertEqual(self.words(changed, changed, {}, {}, post, post), ["ignored"] * 5 + ["duplicate"])

    def test_ghost_repeats_a_body(self):
        self.use("ghost", PATIENT)
        body, now = b'{"event": "member.edited", "member": {"current": {"newsletters": []}}}', int(time.time() * 1000)

        def signed_at(ms):
            return self.post(body, {"X-Ghost-Signature": "sha256=%s, t=%d" % (mac(SECRET, b"%s%d" % (body, ms)).hex(), ms)}).word
        self.assertEqual(signed_at(now - 60000), "ignored")
        self.db.sql("UPDATE webhook_inbox SET received_at = to_timestamp(%d / 1000.0)" % (now - 60000))
        self.assertEqual([signed_at(ms) for ms in (now - 60000, now, now, now - 60000)], ["duplicate", "ignored", "duplicate", "duplicate"])

    @hook.slow
    def test_alertmanager_reminder(self):
        self.use("alertmanager")
        firing = {"status": "firing", "externalURL": "http://a", "alerts": [{"startsAt": "1"}]}
        self.assertEqual(self.words(firing, firing, {**firing, "externalURL": "http://b"}), ["ignored", "duplicate", "duplicate"])
        simulated_time.advance(300, self.db, self.dir)
        self.assertEqual(self.words(firing, firing), ["ignored", "duplicate"])
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    @hook.slow
    def test_graph_keys_handshake_and_forwards(self):
        self.use("microsoft-graph", "forward = %s/app\n" % self.app.url)
        answer = self.post(b"", QUERY_STRING="validationToken=Validation%3a+Testing+%3Cb%3E", CONTENT_TYPE="text/plain")
        self.assertEqual((answer.status, answer.headers["content-type"], answer.body), (200, "text/plain; charset=utf-8", b"Validation: Testing <b>"))
        missed = {"subscriptionId": "s", "clientState": SECRET, "lifecycleEvent": "missed"}
        events = [MAIL, {**MAIL, "resourceData": {"id": "m", "@odata.etag": 'W/"2"'}}, {**MAIL, "changeType": "deleted"},
                  {**DRIVE, "id": "1"}, {**DRIVE, "id": "1", "resource": "other"}, DRIVE, DRIVE, missed]
        self.assertAnswer(self.notify(*events), 200, "accepted")
        self.assertAnswer(self.notify(*({**event, "subscriptionExpirationDateTime": "renewed"} for event in events[:3]), *events[3:5]), 200, "duplicate")
        self.assertAnswer(self.notify(DRIVE, missed), 200, "accepted")
        self.assertCountEqual([json.loads(request.body) for request in self.dispatch()], [{"value": [event]} for event in events + [DRIVE, missed]])
        self.assertEqual([self.db.count("webhook_inbox", "event_type = 'missed'"), self.db.count("webhook_reviews")], [2, 0])

    def test_template_loads_when_filled_in(self):
        code, template, err = presets.run("providers", "hmac")
        self.assertEqual((code, err, json.loads(presets.run("providers", "--json", "hmac")[1])[0]["section"]), (0, "", template))
        for old, new in ("file:/etc/hookonce.NAME.secret", SECRET), ("NAME", "acme"), ("SIGNATURE-HEADER", "X-Sign"), ("ID-MEMBER", "id"), ("TYPE-MEMBER", "t"):
            template = template.replace(old, new)
        self.write_conf(re.sub(r"(?m)^#(?=\w)", "", template))
        self.assertEqual(self.hookonce("config", code=None).stderr, "")
        self.name, self.r, body = "acme", self.start(template), b'{"id": "1", "t": "a"}'
        self.assertAnswer(self.post(body, {"X-Sign": mac(SECRET, body).hex()}), 200, "ignored")


@hook.slow
class Commands(Case):
    def test_selftest_and_doctor(self):
        names = ("alertmanager", "cloudevents", "docker-registry", "ghost", "gitea", "kofi", "meraki", "microsoft-graph", "minio")
        web = servers.Instance("lighttpd", "lighttpd-binpath.conf")
        self.addCleanup(web.stop)
        self.conf = self.env["HOOKONCE_CONF"] = web.write("/etc/hookonce.conf", "database = %s\n%s" % (self.db.url, "".join(map(presets.section, names))), 0o640, "www-data")
        web.start()
        for name in names:
            url = "http://127.0.0.1:%d/webhooks/%s" % (web.port, name)
            self.assertRegex(self.cli("selftest", "--endpoint", name, url), r"ok +a new event")
        self.assertIn("verified and stored a signed self-test event", self.hookonce("doctor", url.replace("minio", "microsoft-graph"), code=None).stdout)
        self.assertIn("use hookonce send", self.hookonce("sign", "--endpoint", "microsoft-graph", self.conf, code=None).stderr)
