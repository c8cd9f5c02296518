"""The searches and repairs of "From 1.2.0" in older-upgrades.md, on what the programs of 1.2.0 have stored."""
import datetime
import json
import shlex
import subprocess
import time

import guides
import hook
import releases
import senders
from forward_case import STRIPE, Forward, event
from scheme_case import FORM

NOW = int(time.time())
TOKEN = "Aq8sLk2mZx7Vb4Nc9Rt5"
JSON, MULTIPART = "application/json", "multipart/form-data; boundary=b"
PUSH = b'{"ref": "main", "commits": [{"id": "c1"}, {"id": "c2"}]}'
# Name: Content-Type and the whole body.
BODIES = {
    "json": (JSON, PUSH),
    "xml": ("application/xml", b'<?xml version="1.0"?><push><ref>main</ref><commit>c1</commit></push>'),
    "multipart": (MULTIPART, b'--b\r\nContent-Disposition: form-data; name="ref"\r\n\r\nmain\r\n--b--\r\n'),
    "text": ("text/plain", b"[main] has two new commits"),
    "form": (FORM, b"ref=main&commits=c1,c2"),
    "field": (FORM, b"payload=" + PUSH.replace(b" ", b"")),
    "binary": ("application/octet-stream", bytes(range(256))),
}
WITH_SYNTAX = "json", "xml", "multipart"


@hook.slow
class Notes(Forward):
    heading = maxDiff = None

    def setUp(self):
        super().setUp()
        self.old = releases.released("v40")
        if isinstance(self.old, str):
            self.skipTest(self.old)
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.run_old("migrate", "--database", self.db.url)

    def run_old(self, *args):
        subprocess.run([self.old.operator, *args], env=self.env, capture_output=True, check=True, timeout=hook.PATIENCE)

    def block(self, index, examples):
        """A block of the guide, with the reader's values in place of its examples."""
        text = guides.blocks("older-upgrades", self.heading)[index]
        for example, value in examples.items():
            self.assertIn(example, text)
            text = text.replace(example, value)
        return text

    def search(self, examples={}):
        return dict(row[-2:] for row in hook.psql(self.db.url, self.block(0, examples)))

    def repair(self, examples, first_line=0):
        for line in self.block(1, examples).splitlines()[first_line:]:
            self.cli(*shlex.split(line.removeprefix("sudo hookonce ")), "--yes")


class CutBodies(Notes):
    heading = "Find events that were stored cut"
    provider = "provider = gitlab"

    def endpoint(self, *keys):
        self.write_conf("\n".join(["[endpoint git]", "path = /git", self.provider, "secret = " + TOKEN, *keys, ""]))

    def push(self, name, content_type, body, word="accepted", program=None):
        """1.2.0 cannot tell a fragment from a body of that length."""
        variables = {**hook.variables(body, path="/git", CONTENT_TYPE=content_type),
                     **senders.gitlab(TOKEN, body, NOW, name), "HTTP_IDEMPOTENCY_KEY": name}
        answer = hook.cgi(self.env, variables, body, program=program or self.old.responder)
        self.assertEqual((answer.status, answer.word == "duplicate"), (200, word == "duplicate"), (name, answer))

    def store(self, *keys):
        """Returns the whole body of each event that the search must find with a variant, and of each without one."""
        self.endpoint(*keys)
        retried, lost = {}, {}
        for kind, (content_type, body) in BODIES.items():
            self.push("whole_" + kind, content_type, body)
            self.push("whole_" + kind, content_type, body, "duplicate")
            for cut, fragment in ("half", body[:len(body) * 2 // 3]), ("empty", b""):
                name = cut + "_" + kind
                self.push(name, content_type, fragment)
                self.push(name, content_type, body[:-5], "duplicate")  # a retry can be cut too
                self.push(name, content_type, body, "duplicate")
                retried[name] = content_type, body
                self.push("lost_" + name, content_type, fragment)
                if kind in WITH_SYNTAX or cut == "empty":  # the guide says that it misses the others
                    lost["lost_" + name] = content_type, body
        for name, body in {"scalar": b'"main"', "data": b'{"data": ""}', "list": b"[1]",
                           "cloudevent": b'{"datacontenttype": "application/json", "data": {"ref": "main"}}'}.items():
            self.push("whole_" + name, JSON, body)
        self.push("whole_json", JSON, PUSH.replace(b"main", b"next"), "duplicate")
        self.push("whole_text", "text/plain", b"[next] has two new commits, and more", "duplicate")
        return retried, lost

    def find_all(self, retried, lost):
        """Migrates, and has the provider redeliver what it had not retried. Returns each event's variant."""
        self.cli("migrate")
        found = {name: variant != "" for name, variant in self.search().items()}
        self.assertEqual(found, {**dict.fromkeys(retried, True), **dict.fromkeys(lost, False)})
        for name, request in lost.items():
            self.push(name, *request, "duplicate", hook.FCGI)
        found = self.search()
        self.assertCountEqual([name for name in found if found[name]], [*retried, *lost])
        return found

    def repair_all(self, found):
        """Twice, which must change nothing more. Only a fragment that has failed is skipped."""
        for _ in range(2):
            failed = [row["event_id"] for row in json.loads(self.cli("list", "--state", "retrying,dead-lettered", "--limit", "99", "--json"))]
            for name, variant in found.items():
                self.repair({"apply 7": "apply " + variant + " --force" * ("binary" in name), "evt_1": name}, 0 if name in failed else 1)
        self.assertEqual(self.search(), {})

    def test_the_route_gets_each_whole_body_once(self):
        whole = [body for _, body in BODIES.values()]
        self.app.answer = lambda request: 200 if request.body in whole else 400
        retried, lost = self.store("forward = " + self.app.url)
        self.run_old("dispatch", "--drain")
        found = self.find_all(retried, lost)
        self.repair_all(found)
        self.again()
        sent = [(request.headers["Hookonce-Event-Id"], request.body) for request in self.dispatch()]
        self.assertEqual([name for name, _ in sent if name in found], [])
        self.assertCountEqual([(name.split(".variant.")[0], body) for name, body in sent if ".variant." in name],
                              [(name, body) for name, (_, body) in {**retried, **lost}.items()])

    def test_a_handler_gets_each_whole_body_once(self):
        """Without a forward, the bytes of whole JSON are not stored."""
        found = self.find_all(*self.store())
        self.repair_all(found)
        payloads = dict(self.db.sql("SELECT event_id, md5(payload::text) FROM webhook_inbox"))
        self.assertCountEqual([(name.split(".variant.")[0], payload) for name, payload in payloads.items() if ".variant." in name],
                              [(name, payloads["whole_" + name.split("_")[-1]]) for name in found])

    def test_a_body_that_was_sent_malformed_or_empty_is_listed_too(self):
        self.endpoint()
        self.push("malformed", JSON, b'{"ref": main}')
        self.push("ping", "text/plain", b"")
        self.cli("migrate")
        self.assertEqual(self.search(), {"malformed": "", "ping": ""})


class CutForms(CutBodies):
    """Unlike GitLab's preset, this endpoint reads the fields of forms."""
    provider = "provider = hmac\nsender = git\nsigned = none\nheader = X-Gitlab-Token\nid = header:Idempotency-Key\ntype = is:push"


class Superseded(Notes):
    heading = "Find forwards that were superseded wrongly"

    def arrive(self, obj, *times, program=None):
        """Events of one object, in this order. Each is named after its time; a letter tells equal times apart."""
        for at in times:
            created = {"created": NOW - 1000 + int(at[0])} if at[0].isdigit() else {}
            body = event(obj + "_" + at, data={"object": {"id": obj}}, **created)
            self.assertAnswer(hook.cgi(self.env, hook.signed(body), body, program=program or self.old.responder), 200, "accepted")

    def test_only_the_newest_state_is_sent_and_once(self):
        self.write_conf(STRIPE + "forward = %s\norder = body:data.object.id\nlatest = on\n" % self.app.url)
        self.app.answer = lambda request: 500
        self.arrive("tried", "2")
        self.run_old("dispatch", "--drain")
        first_key = self.app.requests[0].headers["Hookonce-Key"]
        self.app.answer = lambda request: 200
        self.arrive("tried", "1")
        self.arrive("wrong", "2", "1")
        self.arrive("twice", "2", "3", "1")
        self.arrive("tie", "2a", "2b", "1")
        self.arrive("right", "1", "2", "3")
        self.arrive("equal", "1a", "1b")
        self.arrive("healed", "2", "1", "3")
        self.arrive("later", "2", "1")
        self.arrive("untimed", "2", "x")
        self.arrive("missed", "2")
        self.run_old("dispatch", "--drain")
        self.arrive("missed", "1")
        self.run_old("dispatch", "--drain")
        self.arrive("unsent", "2", "1")
        self.cli("migrate")
        self.arrive("later", "3", program=hook.FCGI)
        self.assertCountEqual(self.sent(), ["unsent_1", "later_3"])

        found = self.search()
        self.assertCountEqual(found, ["tried", "wrong", "twice", "tie", "unsent"])
        for key in found.values():
            self.repair({"KEY": key})
        keys = [(request.headers["Hookonce-Event-Id"], request.headers["Hookonce-Key"]) for request in self.dispatch()]
        self.assertCountEqual([name for name, _ in keys], ["tried_2", "wrong_2", "twice_3", "tie_2b", "unsent_2"])
        self.assertIn(("tried_2", first_key), keys)
        self.assertEqual(self.search(), {})
        with self.assertRaisesRegex(AssertionError, "there is no forward"):
            self.repair({"KEY": found["wrong"]})
        self.assertEqual(self.sent(), [])

    def test_time_in_a_header(self):
        self.write_conf("[endpoint shop]\npath = /shop\nprovider = shopify\nsecret = %s\nforward = %s\norder = body:id\nlatest = on\n"
                        % (TOKEN, self.app.url))
        for order, second in (1, 2), (1, 1), (2, 1), (2, 2):
            body = json.dumps({"id": order, "state": second}).encode()
            at = datetime.datetime.fromtimestamp(NOW - 1000 + second, datetime.timezone.utc).isoformat()
            variables = {**hook.variables(body, path="/shop", headers={"X-Shopify-Triggered-At": at}),
                         **senders.shopify(TOKEN, body, NOW, "%d-%d" % (order, second))}
            self.assertAnswer(hook.cgi(self.env, variables, body, program=self.old.responder), 200, "accepted")
        self.run_old("dispatch", "--drain")
        self.cli("migrate")
        self.assertIn("header:x-shopify-triggered-at", subprocess.check_output([hook.OPERATOR, "providers", "shopify"], text=True))
        self.assertEqual(self.search({"billing": "shop"}), {})
        found = self.search({"billing": "shop", "body:created": "header:x-shopify-triggered-at"})
        self.assertEqual(list(found), ["1"])
        self.repair({"KEY": found["1"]})
        self.assertEqual([json.loads(request.body) for request in self.dispatch()], [{"id": 1, "state": 2}])
