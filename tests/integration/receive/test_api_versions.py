"""Guarantee 9: a copy of an event in another API version opens a review, on every path, and is not applied by itself."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import guides
import hook
import npm
import receiver
import sdks

OLD, NEW = "2024-06-20", "2025-03-31.basil"
NEW_SECRET = "whsec_of_the_new_webhook"


def copy(event_id: str, version: str, link: str = "a", **envelope: object) -> bytes:
    return hook.event(event_id, "customer.subscription.updated", {"id": "sub_1", "link": link}, api_version=version, **envelope)


class Case(hook.Case):
    def bind_handler(self) -> None:
        self.db.sql("CREATE TABLE seen (id text, version text); CREATE FUNCTION see(event jsonb) RETURNS void LANGUAGE sql"
                    " AS $$ INSERT INTO seen VALUES (event ->> 'id', event ->> 'api_version') $$;"
                    "INSERT INTO webhook_handlers VALUES ('stripe', 'customer.*', 'see(jsonb)'), ('acme', '*', 'see(jsonb)')")

    def variants(self) -> list[tuple[str, str | None, str]]:
        return [(v["event_id"], v["other_api_version"], v["state"]) for v in json.loads(self.hookonce("variants", "--all", "--json").stdout)]

    def assertReported(self, reported: bool = True) -> None:
        self.assertEqual("variants_pending" in self.hookonce("causes").stdout, reported)


class Copies(Case):
    def setUp(self) -> None:
        super().setUp()
        self.write_conf(hook.ENDPOINT)
        self.bind_handler()

    def assertSecondCopyWaits(self) -> None:
        self.drain_queue()
        self.assertEqual(self.db.sql("SELECT * FROM seen"), [("evt_1", OLD)])
        self.assertEqual(self.variants(), [("evt_1", NEW, "pending")])
        self.assertReported()

    def test_sync(self) -> None:
        self.deliver(copy("evt_1", OLD), "processed")
        self.deliver(copy("evt_1", NEW), "duplicate")
        self.assertSecondCopyWaits()
        self.assertIn("if the application has ignored the stored version: hookonce variants apply 1", self.hookonce("show", "evt_1").stdout)
        run = self.hookonce("variants", "apply", "1", "--yes")
        self.assertIn("gets the event twice", run.stdout + run.stderr)
        self.assertEqual(self.db.sql("SELECT * FROM seen"), [("evt_1", OLD), ("evt_1", NEW)])
        self.assertReported(False)

    def test_async(self) -> None:
        self.write_conf(hook.ENDPOINT, "mode = async")
        self.deliver(copy("evt_1", OLD), "accepted")
        self.deliver(copy("evt_1", NEW), "duplicate")
        self.assertSecondCopyWaits()

    def test_batch(self) -> None:
        responder = self.responder()
        self.assertAnswer(responder.deliver(hook.event("evt_0", "of.nobody", {})), 200)
        waiting = responder.together([(hook.signed(body), body) for body in (copy("evt_1", OLD), copy("evt_1", NEW))])
        self.assertEqual([hook.fcgi_answer(connection).word for connection in waiting], ["processed", "duplicate"])
        self.assertSecondCopyWaits()

    def test_spool(self) -> None:
        spool = tempfile.mkdtemp(prefix="spool", dir="/var/tmp")
        self.addCleanup(shutil.rmtree, spool)
        keys = "spool = " + spool, hook.ENDPOINT, "mode = async"
        self.write_conf(*keys, database="host=%s dbname=none" % hook.NOWHERE)
        for version in OLD, NEW:
            self.deliver(copy("evt_1", version), "spooled")
        self.write_conf(*keys)
        self.assertSecondCopyWaits()

    def test_list_of_another_provider(self) -> None:
        self.write_conf("[endpoint acme]\npath = %s\nprovider = hmac\nsender = acme\nheader = X-Proof\nsecret = %s" % (hook.PATH, hook.SECRET),
                        "each = body:events\nid = body:id\ntype = body:type\nunique_id = on")
        body = b'{"events": [%s, %s]}' % (copy("evt_1", OLD), copy("evt_1", NEW))
        headers = dict(line.split(": ", 1) for line in self.hookonce("sign", "-", input=body.decode()).stdout.splitlines())
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, headers=headers), body), 200)
        self.assertSecondCopyWaits()

    def test_purged_receipt(self) -> None:
        self.deliver(copy("evt_1", OLD, pending_webhooks=2), "processed")
        self.db.sql("UPDATE webhook_inbox SET processed_at = now() - interval '40 days'")
        self.hookonce("purge")
        self.assertEqual(self.db.count("webhook_inbox", "payload = '{}'"), 1)
        for version in OLD, NEW:
            self.deliver(copy("evt_1", version, pending_webhooks=1), "duplicate")
        self.assertSecondCopyWaits()

    def test_retries_need_no_further_decision(self) -> None:
        self.deliver(copy("evt_1", OLD), "processed")
        self.deliver(copy("evt_1", OLD, link="renewed"), "duplicate")
        self.assertReported(False)
        for body in copy("evt_1", NEW), copy("evt_1", NEW), copy("evt_1", NEW, pending_webhooks=1), copy("evt_1", NEW, link="renewed"):
            self.deliver(body, "duplicate")
        self.assertEqual([state for _, _, state in self.variants()], ["kept", "pending", "kept", "kept"])

    def test_retry_changes_can_exempt_the_version(self) -> None:
        self.write_conf(hook.ENDPOINT, "retry_changes = pending_webhooks api_version")
        self.deliver(copy("evt_1", OLD), "processed")
        self.deliver(copy("evt_1", NEW, link="another shape"), "duplicate")
        self.assertEqual(self.variants(), [("evt_1", NEW, "kept")])


class Guide(Case):
    """Follows "Change Stripe's API version" in providers.md."""

    def setUp(self) -> None:
        super().setUp()
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def with_secret(self, block: str) -> str:
        return block.replace("file:/etc/hookonce.billing-basil.secret", NEW_SECRET)

    def run_lines(self, block: str, **replacements: str) -> str:
        for shown, real in replacements.items():
            block = block.replace(shown, real)
        commands = [shlex.split(line.partition(" | ")[0])[2:] for line in block.splitlines()]
        return "".join(self.hookonce(*args, *["--yes"] * bool({"retry", "skip", "apply"} & set(args))).stdout for args in commands)

    def send_both(self, event_ids: list[str], **to_new_webhook: str) -> None:
        """The new version arrives first for every other event."""
        for n, event_id in enumerate(event_ids):
            for version in (OLD, NEW) if n % 2 == 0 else (NEW, OLD):
                self.assertAnswer(self.cgi(copy(event_id, version), **({"secret": NEW_SECRET, **to_new_webhook} if version == NEW else {})), 200)

    def start_route(self) -> str:
        """Starts the route that verifies with Stripe's SDK, and returns its URL."""
        self.deploy("old")
        command = npm.command(os.path.join(hook.TESTS, "data/stripe_versions_route.js"), sdks.PACKAGES["stripe"])
        route = self.enterContext(subprocess.Popen([*command, self.dir, hook.SECRET, NEW_SECRET], stdout=subprocess.PIPE, text=True))
        self.addCleanup(route.kill)
        return "http://127.0.0.1:" + route.stdout.readline().strip()

    def deploy(self, code: str) -> None:
        (self.dir / "code").write_text(code)

    @hook.slow
    def test_forward(self) -> None:
        section, listing, cleanup = guides.blocks("providers", "For a forward: add an endpoint")
        url = self.start_route()
        new_endpoint = self.with_secret(section).replace("http://127.0.0.1:3000", url)
        self.write_conf(hook.ENDPOINT, "forward = %s/stripe\nconcurrency = 1" % url, new_endpoint)
        self.hold_retries()
        self.send_both(["evt_1", "evt_2"], path="/hookonce/billing-basil")
        self.assertAnswer(self.cgi(copy("evt_between", NEW), NEW_SECRET, path="/hookonce/billing-basil"), 200)
        self.drain_queue()

        self.deploy("new")
        self.assertAnswer(self.cgi(copy("evt_between", OLD)), 200)
        self.send_both(["evt_3", "evt_4"], path="/hookonce/billing-basil")
        self.drain_queue()
        self.assertEqual(re.findall(r"event:(evt_\w+)", self.run_lines(listing)), ["evt_between", "evt_3", "evt_4"])
        self.run_lines(cleanup, evt_123="evt_between")
        self.write_conf(new_endpoint)
        self.drain_queue()

        self.assertEqual(sorted((self.dir / "applied").read_text().splitlines()),
                         ["evt_1 " + OLD, "evt_2 " + OLD, "evt_3 " + NEW, "evt_4 " + NEW, "evt_between " + NEW])
        self.hookonce("status", "--check")

    @hook.long
    def test_handlers(self) -> None:
        secret, dismissal = guides.blocks("providers", "For handlers: keep one endpoint")
        self.bind_handler()
        self.write_conf(hook.ENDPOINT, self.with_secret(secret))
        self.send_both(["evt_1", "evt_2"], QUERY_STRING="version=2025-03-31")
        self.assertReported()
        self.write_conf(hook.ENDPOINT.replace(hook.SECRET, NEW_SECRET))
        self.run_lines(dismissal, **{"12": self.db.sql("SELECT id FROM webhook_reviews")[0][0]})
        self.assertEqual(self.db.sql("SELECT * FROM seen"), [("evt_1", OLD), ("evt_2", NEW)])
        self.hookonce("status", "--check")

    @hook.long
    def test_ignored_events(self) -> None:
        listing, applying = guides.blocks("providers", "If your route has ignored events")[0].splitlines()
        route = receiver.Route()
        self.addCleanup(route.close)
        self.write_conf(hook.ENDPOINT, "secret = " + NEW_SECRET, "forward = " + route.url)
        self.send_both(["evt_1", "evt_2", "evt_3", "evt_4"])
        for variant in json.loads(self.run_lines(listing)):
            if variant["other_api_version"] == OLD:
                self.run_lines(applying, **{"7": str(variant["id"])})
        self.drain_queue()
        events = [json.loads(request.body) for request in route.requests]
        self.assertEqual(sorted(event["id"] for event in events if event["api_version"] == OLD), ["evt_1", "evt_2", "evt_3", "evt_4"])
