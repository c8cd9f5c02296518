"""A server with the daily backup, whose site forwards Stripe's and Shopify's events, for the tests of hookonce backup restore."""
import base64
import concurrent.futures
import contextlib
import json
import re
import threading
import time
import unittest
from collections.abc import Iterator

import first_hour
import guides
import hook
import private_server
import senders

DUMPS = "/var/backups/hookonce"
KEPT = "/var/lib/hookonce/spool/kept"
# Stripe's API, whose list of events is a file, and the routes, which note each effect. Only the route "marked" has marks. It
# omits its confirmation for an event whose id has "plain", and reports the flags that follow "flag_" in an id. While the file
# "broken" exists, an event whose id has "bad" fails, except at the route "mail".
SERVER = """
import http.server, json, os, threading
marks, lock = set(), threading.Lock()
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        body, key = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), self.headers["Hookonce-Key"]
        name = body.get("id") or body["events"][0]["id"]
        if "bad" in name and self.path != "/mail" and os.path.exists("broken"):
            self.send_response(500)
        else:
            has_marks = self.path == "/marked" and "plain" not in name
            with lock, open(self.path.strip("/"), "a") as file:
                if not has_marks or key not in marks:
                    print(name, file=file)
                marks.add(key)
            self.send_response(200)
            if has_marks:
                self.send_header("Hookonce-Applied", key)
        if "flag_" in name:
            self.send_header("Hookonce-Library", "node/9.0.0; function; " + name.split("flag_")[1])
        self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", 3001), Handler).serve_forever()
"""
SETUP = "hookonce setup --yes --start --endpoint billing --path %s --secret file:secret" % first_hour.PATH
SECTIONS = """api = http://127.0.0.1:3001
api_key = file:/etc/hookonce.billing.key
[endpoint shop]
path = /hookonce/shop
provider = shopify
secret = file:/etc/hookonce.billing.secret
forward = http://127.0.0.1:3001/shop
"""
# Webflow's events have no ids, so a state that returns has the id that it had before.
STATES = """[endpoint stock]
path = /hookonce/stock
provider = webflow
secret = file:/etc/hookonce.billing.secret
forward = http://127.0.0.1:3001/stock
"""


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class Site(unittest.TestCase):
    """The dump has evt_dumped, and lacks evt_after."""
    options, spool, sections = "", True, SECTIONS

    def setUp(self) -> None:
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.events, self.acknowledged = {}, []
        self.host.run("make -s -C hookonce install; useradd shop; echo %s >secret; mkdir -p /var/api/v1; touch /var/api/route" % hook.SECRET)
        self.host.path("/var/api/server.py").write_text(SERVER)
        self.host.run("cd /var/api; setsid python3 server.py >/dev/null 2>&1 &")
        self.host.run(SETUP + " --forward http://127.0.0.1:3001/route" + self.options)
        self.host.run("echo rk_live_1 | install -m 640 -g $(stat -c %G /etc/hookonce.conf) /dev/stdin /etc/hookonce.billing.key")
        self.conf = self.host.path("/etc/hookonce.conf")
        self.conf.write_text(self.conf.read_text() + self.sections)
        if not self.spool:
            self.host.run("sed -i 's/^spool = .*/spool = off/' /etc/hookonce.conf; grep -q 'spool = off' /etc/hookonce.conf")
        self.host.run("hookonce setup --yes --start; service cron stop")
        hook.wait_for(lambda: "server.py" in self.host.run("curl -s http://127.0.0.1:3001/", code=None), 60, "the route")
        self.deliver_and_forward("evt_dumped")
        self.host.run(guides.blocks("production", "Back up the database")[0])
        self.deliver_and_forward("evt_after")

    def sql(self, statements: str, database: str = "billing") -> str:
        return self.host.run("cd /; sudo -u postgres psql -XAtq -v ON_ERROR_STOP=1 %s <<'SQL'\n%s\nSQL" % (database, statements)).strip()

    def databases(self) -> list[str]:
        return self.sql("SELECT datname FROM pg_database WHERE datname !~ '^(postgres|template)' ORDER BY 1", "postgres").split()

    def stripe_event(self, name: str) -> bytes:
        self.events[name] = {**json.loads(hook.event(name, "customer.created", {"id": "cus_" + name})), "object": "event", "created": int(time.time())}
        return json.dumps(self.events[name]).encode()

    def post(self, name: str, path: str, body: bytes, headers: dict[str, str]) -> bool:
        options = [word for header in headers.items() for word in ("-H", "%s: %s" % header)]
        status, _ = self.host.curl(path, *options, "--data-binary", body)
        if status == 200:
            self.acknowledged.append(name)
        return status == 200

    def deliver(self, name: str) -> bool:
        body = self.stripe_event(name)
        return self.post(name, first_hour.PATH, body, {"Stripe-Signature": hook.sign(body)})

    def order(self, name: str) -> bool:
        body = json.dumps({"id": name}).encode()
        signature = base64.b64encode(senders.mac(hook.SECRET.encode(), body, "sha256")).decode()
        return self.post(name, "/hookonce/shop", body, {"X-Shopify-Webhook-Id": name, "X-Shopify-Topic": "orders/paid", "X-Shopify-Hmac-Sha256": signature})

    def state(self, item: str, quantity: int) -> bool:
        """Needs STATES. The route notes ITEM:QUANTITY."""
        name, now = "%s:%d" % (item, quantity), str(int(time.time() * 1000))
        body = json.dumps({"id": name, "triggerType": "ecomm_inventory_changed", "payload": {"id": item, "quantity": quantity}}).encode()
        signature = senders.mac(hook.SECRET.encode(), now.encode() + b":" + body, "sha256").hex()
        return self.post(name, "/hookonce/stock", body, {"X-Webflow-Timestamp": now, "X-Webflow-Signature": signature})

    def forwarded(self, route: str = "route") -> list[str]:
        effects = self.host.path("/var/api", route)
        return effects.read_text().split() if effects.exists() else []

    def drain(self) -> None:
        self.host.run("hookonce worker --drain; hookonce dispatch --drain", code=None)

    def await_forwards(self) -> None:
        hook.wait_for(lambda: self.drain() or not json.loads(self.host.run("hookonce forward list --json 2>/dev/null")), 120, "the forwards")

    def await_messages(self) -> None:
        """Until every message is sent or dead-lettered."""
        unsent = """SELECT FROM outbox WHERE published_at IS NULL AND sink IS NULL
                       AND (SELECT bool_and(state = 'dead') FROM hookonce_queue WHERE message_id = id) IS NOT TRUE"""
        hook.wait_for(lambda: self.drain() or self.sql("SELECT EXISTS (%s)" % unsent) == "f", 120, "the messages")

    def write_message(self, key: str | None, is_sent: bool = True) -> None:
        self.sql("""INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
                    VALUES ('customer', '{0}', 'told', '{{"new": true}}', nullif('{0}', ''))""".format(key or ""))
        if is_sent:
            self.await_messages()

    def deliver_and_forward(self, name: str) -> None:
        hook.wait_for(lambda: self.deliver(name), 120, "a delivery")
        hook.wait_for(lambda: self.drain() or name in self.forwarded(), 120, "the forward")
        self.await_forwards()

    def stored(self) -> set[str]:
        """The worker replays the spool."""
        self.host.run("hookonce worker --drain", code=None)
        return {json.loads(line)["event_id"] for line in self.host.run("hookonce export 2>/dev/null").splitlines()}

    def restore(self, arguments: str = "", code: int | None = 0) -> str:
        return self.host.run("sudo hookonce backup restore --yes " + arguments, code)

    def dump(self) -> str:
        """Dumps are named by the second."""
        hook.wait_for(lambda: not list(self.host.path(DUMPS).glob(time.strftime("%Y-%m-%dT%H%M%SZ*", time.gmtime()))), 10, "the next second")
        return self.host.run("hookonce backup run")

    def drop(self) -> None:
        self.host.run("cd /; sudo -u postgres dropdb --force billing")

    def admit_only_to_billing(self) -> None:
        self.host.path(self.sql("SHOW hba_file")).write_text("local all postgres peer\nlocal billing all peer\n")
        self.sql("SELECT pg_reload_conf()")

    def resume(self) -> None:
        self.host.run("hookonce backup resume")
        self.await_forwards()

    def open_reviews(self, reason: str) -> list[str]:
        return self.sql("SET search_path = hooks, public; SELECT id FROM webhook_reviews WHERE reason = '%s' AND resolved_at IS NULL" % reason).split()

    def follow(self, report: str) -> None:
        """Takes the remaining steps of a restore that lacks nothing. Until its step, no forward is sent. None is ever sent twice."""
        before = self.forwarded()
        self.assertNotRegex(report, "could not be stored|are damaged|only the former database has")
        reviews = re.findall(r"Review (\d+) of the endpoint", report)
        self.assertEqual(sorted(reviews), sorted(self.open_reviews("restore_gap")))
        self.assertGreaterEqual(len(reviews), 2)
        for review in reviews:
            self.host.run("hookonce review resolve %s --note 'all events came back'" % review)
        for command in re.findall(r"(?m)^     (sudo .*)", report):
            if command.endswith("backup resume"):
                self.drain()
                self.assertEqual(self.forwarded(), before)
            self.host.run("cd /; " + command)
        self.deliver_and_forward("evt_later")
        self.assertEqual(sorted(self.forwarded() + self.forwarded("shop")), sorted(set(self.acknowledged)))
        self.assertLessEqual(set(self.acknowledged), self.stored())
        self.assertNotRegex(self.host.run("hookonce causes"), "backup_failing|schema_unusable|paused|restore_gap")
        self.assertEqual(self.databases(), ["billing"])
        self.host.run("hookonce purge")

    @contextlib.contextmanager
    def traffic(self) -> Iterator[None]:
        def send() -> None:
            for number in range(4000):
                if stop.wait(0.02):
                    break
                self.deliver("evt_%d" % number)
                self.order("order_%d" % number)
        stop, count = threading.Event(), len(self.acknowledged)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sender = pool.submit(send)
            try:
                hook.wait_for(lambda: len(self.acknowledged) > count + 3, 60, "the traffic")
                yield
                count = len(self.acknowledged)
                hook.wait_for(lambda: len(self.acknowledged) > count + 3, 120, "more traffic")
            finally:
                stop.set()
            sender.result()
