"""Rejected requests can be inspected, hold no secrets, and cost the database nothing extra."""
import json
import re
import subprocess
import time

import every_sender
import health_case
import hook
import presets

BODY = hook.paid("evt_1")
KEPT = 5


def custom(name, path, *keys):
    return "\n".join(("[endpoint %s]" % name, "path = " + path, "provider = hmac", "id = body:id", "type = body:type", *keys))


class Case(health_case.Case):
    def send(self, requests, fastcgi=True, body=BODY):
        """Returns the samples after the requests were rejected and flushed."""
        r = self.responder() if fastcgi else None
        for request in requests:
            response = r.request(request, body) if r else hook.cgi(self.env, request, body)
            self.assertEqual(response.status // 100, 4, response)
            health_case.check_flushed(response.log)
        if r:
            health_case.flush(r)
        return self.samples()

    def samples(self, *args):
        run = self.hookonce("rejected", "--json", *args, code=None)
        health_case.check_flushed(run.stderr)
        return json.loads(run.stdout)


@health_case.repeats_if_stalled
class Samples(Case):
    def check_fields(self, fastcgi):
        began = int(time.time())
        headers = {"User-Agent": "Stripe/1.0", "X-Forwarded-For": "192.0.2.7"}
        unknown, misrouted, wrong, stale = self.send(
            [hook.signed(BODY, t=began - 900, headers=headers, REMOTE_ADDR="2001:db8::1"), hook.signed(BODY, "whsec_old", t=began + 5000),
             hook.signed(BODY, path="/v1/strpie"), hook.variables(BODY, path="/xmlrpc.php")], fastcgi)
        self.assertTrue(0 <= stale.pop("skew_seconds") - 900 <= wrong["skew_seconds"] + 5000 <= time.time() - began)
        self.assertGreaterEqual(stale.pop("received_at"), time.strftime("%FT%TZ", time.gmtime(began)))
        self.assertIn("clock", stale.pop("hint"))
        self.assertEqual(stale, {
            "endpoint": "billing", "kind": "authentic", "address": "2001:db8::1", "forwarded_for": "192.0.2.7", "bytes": len(BODY),
            "status": 400, "reason": "signature_stale", "url": hook.PATH, "omitted_headers": 0,
            "headers": {"content-length": str(len(BODY)), "content-type": "application/json", "stripe-signature": "[redacted]",
                        "user-agent": "Stripe/1.0", "x-forwarded-for": "192.0.2.7"}})
        self.assertEqual([(s["endpoint"], s["kind"], s["url"]) for s in (wrong, misrouted, unknown)],
                         [("billing", "signed", hook.PATH), ("billing", "authentic", "/v1/strpie"), (None, "unsigned", "/xmlrpc.php")])
        self.assertEqual((len(self.samples("--endpoint", "billing")), self.samples("--until", "1h")), (3, []))
        self.assertRegex(self.ok("rejected"), "2001:db8::1 .* signature_stale")
        self.assertRegex(self.ok("rejected", "--headers"), "(?s)before arrival.*\nuser-agent: Stripe/1.0\n")

    def test_fastcgi(self):
        self.check_fields(True)

    def test_cgi(self):
        self.check_fields(False)

    def test_hints(self):
        self.configure("max_body = 1K\n" + custom("own", "/own", "signature = header:X-Sig", "secret = " + presets.b64(b"k" * 24)))
        signature = presets.signs("X-Sig")("k" * 24, "own", b"x" * 2000, "")
        key, large = self.send([hook.signed(b"x" * 2000), hook.variables(b"x" * 2000, path="/own", headers=signature)], body=b"x" * 2000)
        self.assertIn("key=base64", key["hint"])
        self.assertIn("max_body", large["hint"])
        self.assertEqual((key["kind"], large["kind"], large["bytes"]), ("authentic", "signed", 2000))

    def test_no_secrets(self):
        """Neither the current secrets nor one that hookonce cannot know."""
        self.configure(custom("other", "/other", "signed = none", "signature = header:X-Request-Id", "secret = othersecret"))
        old = "0ldS3cret"
        headers = {"Authorization": "Basic " + old, "Cookie": "a=" + old, "X-Custom": old, "Stripe-Account": old, "X-Request-Id": old,
                   "Referer": "https://example.com/" + old, "Host": "u:%s@example.com" % old, "User-Agent": "a " + hook.SECRET, "Via": "othersecret"}
        samples = self.send([hook.variables(BODY, path=path, headers=headers, QUERY_STRING="k={0}&{0}&{0}==".format(old))
                             for path in (hook.PATH, "/other", "/hooks/%s/othersecret" % old)])
        self.assertNotRegex(str(self.db.sql("TABLE hookonce_rejections")), "|".join((old, hook.SECRET, "othersecret")))
        self.assertEqual(samples[0]["url"], "/hooks/[redacted]/[redacted]?k=[redacted]&[redacted]&[redacted]")
        self.assertEqual(samples[0]["headers"]["authorization"], "Basic [redacted]")

    def test_secret_in_the_path(self):
        self.configure(custom("url", "/url/{secret}", "signed = none", "secret = a-long-new-secret-1234"))
        self.assertEqual([s["url"] for s in self.send(hook.variables(BODY, path=p) for p in ("/url/old", "/ulr/old"))], ["/[redacted]"] * 2)

    def test_odd_input(self):
        headers = {"User-Agent": '\x1b[2J"\\\n\udcff', "Via": "v" * 5000, "Accept": "\x01" * 256, "Stripe-Signature": "t=%s,v1=%s" % ("9" * 18, "0" * 64),
                   **{"X-%d-%s" % (n, "é" * 50): "x" for n in range(200)}}
        sample, = self.send([hook.variables(BODY, headers=headers, QUERY_STRING="a=b&" * 2000, REMOTE_ADDR="\udcff" * 99)], fastcgi=False)
        self.assertEqual((len(sample["headers"]) + sample["omitted_headers"], sample["headers"]["via"]), (206, "[too long]"))
        self.assertEqual(self.db.count("hookonce_rejections", "octet_length(request::text) < 2200"), 1)
        self.assertNotIn("\x1b", self.ok("rejected", "--headers"))

    @hook.long
    def test_dashboard(self):
        markup = "<img src=x>"
        self.send([hook.signed(BODY, "whsec_old", headers={"X-Forwarded-For": markup})] * 3)
        for to in ("rejected", "rejected?endpoint=billing", "endpoint?name=billing"):
            page = self.ask(to, env=self.env).body.decode()
            self.assertEqual((page.count("x-forwarded-for: &"), page.count("before arrival"), page.count(markup)), (3, 3, 0), to)
        self.assertIn(b'href="./rejected?endpoint=billing"', self.ask("").body)
        self.assertIn(b"No rejected requests", self.ask("rejected?endpoint=other").body)

    @hook.slow
    def test_erase_and_purge_with_least_privileges(self):
        urls = {}
        for kind in ("responder", "purge"):
            env, role = self.role()
            urls[kind] = env["DATABASE_URL"]
            subprocess.run(["psql", "-qX", "-v", kind + "=" + role, "-d", self.db.url, "-f", hook.ROOT + "/db/roles.sql"], check=True)
        self.configure(database=urls["responder"])
        self.send([hook.variables(BODY, REMOTE_ADDR="192.0.2.1"), hook.variables(BODY, REMOTE_ADDR="192.0.2.10"),
                   hook.variables(BODY, headers={"User-Agent": "bot (kim@example.com)"})])
        self.configure(database=urls["purge"])
        for word in ("192.0.2.1", "kim@example.com"):
            self.ok("erase", word, "--yes")
        self.ok("purge")
        self.assertEqual([s["address"] for s in self.samples()], ["192.0.2.10"])
        self.age("31 days", "hookonce_rejections", "received_at")
        self.ok("purge")
        self.assertEqual(self.samples(), [])


@health_case.repeats_if_stalled
class Floods(Case):
    JUNK = {
        "unsigned": lambda n: hook.variables(BODY, REMOTE_ADDR="192.0.2.%d" % n, headers={"User-Agent": str(n)}),
        "many addresses": lambda n: hook.signed(BODY, "junk", REMOTE_ADDR="192.0.2.%d" % n),
        "many clients": lambda n: hook.signed(BODY, "junk", REMOTE_ADDR="192.0.2.1", headers={"User-Agent": str(n)}),
        "through the same proxy": lambda n: hook.signed(BODY, "junk"),
    }

    def check_junk(self, fastcgi):
        provider = hook.signed(BODY, "whsec_old", headers={"User-Agent": "Stripe/1.0"})
        for name, junk in self.JUNK.items():
            self.db.sql("DELETE FROM hookonce_rejections")
            self.send([junk(0), provider, *map(junk, range(12))], fastcgi)  # competes before the flush
            samples = self.send(map(junk, range(12, 24)), fastcgi)  # and in the table
            self.assertEqual((len(samples), samples[-1]["headers"].get("user-agent")), (KEPT + (name == "unsigned"), "Stripe/1.0"), name)

    @hook.slow
    def test_junk_displaces_only_junk(self):
        self.check_junk(True)

    @hook.slow
    def test_junk_under_cgi(self):
        self.check_junk(False)

    @hook.slow
    def test_bounded_with_concurrent_responders(self):
        r = self.responder(4)
        for n in range(200):
            r.request(self.JUNK["unsigned"](n), BODY)
        health_case.flush(r)
        self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers"), "200")
        self.assertTrue(0 < len(self.samples()) <= KEPT)  # the process that gets the lock may have had few requests
        self.assertEqual(len(self.send(map(self.JUNK["unsigned"], range(KEPT)))), KEPT)

    @hook.slow
    def test_a_locked_table_loses_no_counts(self):
        self.db.sql("SELECT pg_advisory_lock('hookonce_rejections'::regclass::oid::int, 0)")
        self.assertEqual((self.send([hook.variables(BODY)]), self.db.one("SELECT sum(answers) FROM webhook_answers")), ([], "1"))

    def first_flush(self, count, fastcgi):
        """Returns the statements and commits that PostgreSQL logs up to the first flush of a flood, after checking that
        flushes are no more frequent than once a minute."""
        self.setUp()
        self.configure(database=self.db.url + " options='-c log_statement=all'")
        offset, began = hook.log_size(), time.monotonic()
        r = self.responder() if fastcgi else None
        for request in map(self.JUNK["many addresses"], range(count)):
            response = r.request(request, BODY) if r else hook.cgi(self.env, request, BODY)
            self.assertAnswer(response, 400)
            health_case.check_flushed(response.log)
        if r:
            health_case.flush(r)
        with open(hook.SERVER + "/server.log") as log:
            log.seek(offset)
            statements = re.split(r"LOG:  (?:execute [^:]*|statement): ", log.read())[1:]
        flushes = [i for i, s in enumerate(statements) if "INSERT INTO webhook_answers" in s]
        seconds = time.monotonic() - began
        self.assertLessEqual(len(flushes), 1 + (seconds > 5) + seconds // 59)  # FastCGI first flushes after 5 s
        self.assertEqual([i for i, s in enumerate(statements) if "hookonce_keep_rejections(" in s], flushes)
        if seconds > 5:  # a responder of that age has flushed by itself, and added its heartbeat
            commit = next(i for i, s in enumerate(statements) if i > flushes[0] and s.startswith("COMMIT"))
            del statements[commit + 1:]
            if statements[flushes[0] - 1].startswith("INSERT INTO webhook_responders"):
                del statements[flushes[0] - 1]
        return len(statements), sum(s.startswith("COMMIT") for s in statements)

    @hook.slow
    def test_a_flood_costs_what_one_request_does(self):
        for fastcgi, count in ((True, 500), (False, 20)):
            self.assertEqual(self.first_flush(count, fastcgi), self.first_flush(1, fastcgi))


@hook.slow
@health_case.repeats_if_stalled
class EveryProvider(every_sender.Case):
    HANDLER = "CREATE FUNCTION effect(jsonb, jsonb) RETURNS void LANGUAGE sql AS ''"

    def test_only_harmless_values_are_kept(self):
        """Each provider's headers and parameters arrive with values that match no configured secret."""
        for at in range(0, len(self.senders), 32):
            senders = self.senders[at:at + 32]
            self.write_conf("spool = %s/spool" % self.dir, *(s.section for s in senders))
            r = self.responder()
            for sender in senders:
                given, _ = sender.sign(json.dumps(sender.sample).encode(), "tag")
                wrong = {name: "0ldS3cret" for name in given if name.startswith("HTTP_")}
                query = re.sub("=[^&]*", "=0ldS3cret", given.get("QUERY_STRING", ""))
                response = r.request(hook.variables(b"{}", path="/webhooks/" + sender.name, QUERY_STRING=query, **wrong), b"{}")
                self.assertIn(response.status, (400, 401), (sender.name, response))
            health_case.flush(r)
        self.assertEqual(self.db.count("hookonce_rejections", "request ->> 'url' !~ '0ld'"), len(self.senders))
        kept = self.db.sql("SELECT DISTINCT key FROM hookonce_rejections, jsonb_each_text(request -> 'headers') WHERE value ~ '0ld'")
        self.assertEqual([name for name, in kept if not re.search("idempotency|-(id|uuid|identifier|delivery|event|event-key|name|resource|type|topic|time|timestamp)$", name)], [])
