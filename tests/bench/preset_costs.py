"""What receiving costs for one preset of each kind, beside Stripe.
    preset_costs.py [--rounds N] [--events N] [--stored N] [--only KIND...] [--forward on|off] [--copies] [--baseline DIR]

Sixteen connections send new events of about 2.6 kB through lighttpd to two responders. Each is about another object. No handler
runs. With a forward, each event is queued, and nothing sends it.
"""
import collections
import contextlib
import itertools
import json
import os
import selectors
import socket
import statistics
import sys
import tempfile
import time
import urllib.parse

import deployment
import hook
import presets
import senders
from bench import Responders, cpu

CONNECTIONS, WARM_UP, PATIENCE = 16, 160, 300
INVOICE = json.loads(deployment.sample_event())["data"]["object"]
serial = itertools.count(10 ** 9)

# sign is a signer as in presets.ROWS. event(n) returns an event, and wrap(events) the body of a list of that length.
Kind = collections.namedtuple("Kind", "preset sign event wrap length keys", defaults=(lambda events: events[0], 1, ""))


def listed(preset, event, wrap=lambda events: events[0], length=1):
    """A preset whose signer the tests have."""
    return Kind(preset, presets.ROWS[preset][0], event, wrap, length)


def stripe(secret, name, body, tag):
    return {"Stripe-Signature": hook.sign(body, secret)}


def twilio(secret, name, body, tag):
    fields = {key: str(value) for key, value in json.loads(body).items()}
    text = presets.URL + name + "".join(key + value for key, value in sorted(fields.items()))
    return {"X-Twilio-Signature": presets.b64(senders.mac(secret.encode(), text.encode(), "sha1")), "I-Twilio-Idempotency-Token": tag,
            "=body": urllib.parse.urlencode(fields).encode(), "=type": "application/x-www-form-urlencoded"}


def line_event(n):
    return {"webhookEventId": "e%d" % n, "type": "message", "source": {"userId": "u%d" % n}, "data": INVOICE}


shopify = presets.signs("X-Shopify-Hmac-Sha256", encode=presets.b64, X_Shopify_Topic="orders/create", X_Shopify_Webhook_Id="request-{tag}",
                        X_Shopify_Event_Id="event-{tag}", X_Shopify_Shop_Domain="a.example")
KINDS = {
    "plain": Kind("stripe", stripe, lambda n: {"id": "evt_%d" % n, "type": "invoice.paid", "livemode": True,
                                               "data": {"object": {**INVOICE, "id": "in_%d" % n, "customer": "cus_%d" % n}}}),
    "copies": Kind("shopify", shopify, lambda n: {**INVOICE, "id": n, "customer": {"id": -n}}),
    "states": listed("webflow", lambda n: {"triggerType": "ecomm_order_changed", "payload": {**INVOICE, "orderId": "order-%d" % n}}),
    "list-of-1": listed("line", line_event, lambda events: {"events": events}),
    "list-of-10": listed("line", line_event, lambda events: {"events": events}, 10),
    "form": Kind("twilio", twilio, lambda n: {**INVOICE, "MessageSid": "SM%d" % n, "From": "+%d" % n}, keys="url = %stwilio\n" % presets.URL),
    "order": listed("pagerduty", lambda n: {"event": {"id": "e%d" % n, "event_type": "incident.triggered", "data": {**INVOICE, "id": "i%d" % n}}}),
    "earlier-id": listed("linear", lambda n: {"type": "Issue", "webhookTimestamp": int(time.time() * 1000), "data": {**INVOICE, "id": "i%d" % n}}),
    "recipient": listed("trello", lambda n: {"action": {"id": "a%d" % n, "type": "createCard", "data": INVOICE}, "webhook": {"id": "w", "idModel": "m"},
                                             "model": {"id": "m"}}),
    "token": listed("netlify", lambda n: {**INVOICE, "id": "d%d" % n, "site_id": "s%d" % n, "state": "ready"}),
    "single-use": listed("mailgun", lambda n: {"event-data": {**INVOICE, "id": "e%d" % n, "event": "opened", "recipient": "%d@example.com" % n}}),
    "public-key": listed("sendgrid", lambda n: {**INVOICE, "sg_event_id": "e%d" % n, "event": "bounce", "email": "%d@example.com" % n}, list, 10),
}

# Copies of the first receipts, with other keys and short payloads, and their finished forwards and claimed digests.
FILL = """
INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome, request)
SELECT provider, endpoint, md5(n::text), event_type, jsonb_build_object('n', n), at, at, outcome,
       CASE WHEN request ? 'object' THEN jsonb_build_object('object', md5((n / 4)::text), 'object_us', n) END
  FROM (SELECT * FROM webhook_inbox LIMIT 1) AS first, generate_series(1, {0}) AS n, LATERAL (SELECT now() - ({0} - n) * interval '1 s') AS t (at);
INSERT INTO outbox (sink, aggregate_type, aggregate_id, event_type, payload, idempotency_key, source_provider, source_endpoint, source_event_id,
                    routing, published_at)
SELECT sink, aggregate_type, md5(n::text), event_type, '{{}}', md5(n::text), source_provider, source_endpoint, md5(n::text), routing, now()
  FROM (SELECT * FROM outbox LIMIT 1) AS first, generate_series(1, {0}) AS n;
INSERT INTO hookonce_signatures (digest, events, expires_at)
SELECT sha256(n::text::bytea), events, expires_at FROM (SELECT * FROM hookonce_signatures LIMIT 1) AS first, generate_series(1, {0}) AS n;
ANALYZE"""


def request(kind):
    numbers = [next(serial) for _ in range(kind.length)]
    body = json.dumps(kind.wrap([kind.event(n) for n in numbers]), separators=(",", ":")).encode()
    parts = kind.sign(presets.secret_of(kind.preset), kind.preset, body, str(numbers[0]))
    body = parts.pop("=body", body)
    headers = {"Content-Type": parts.pop("=type", "application/json"), "Content-Length": len(body), **parts}
    lines = "".join("%s: %s\r\n" % header for header in headers.items())
    return ("POST /measured/%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n" % (kind.preset, lines)).encode() + body


def send(port, requests):
    """Returns the seconds. Each response is small, and arrives in one piece."""
    with contextlib.ExitStack() as stack:
        waiting, left, began = stack.enter_context(selectors.DefaultSelector()), len(requests), time.monotonic()
        for _ in range(min(CONNECTIONS, left)):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            waiting.register(connection, selectors.EVENT_READ)
            connection.sendall(requests.pop())
        while left:
            assert time.monotonic() < began + PATIENCE, "too slow"
            for key, _ in waiting.select(1):
                response = key.fileobj.recv(65536)
                assert response.startswith(b"HTTP/1.1 200"), response
                left -= 1
                if requests:
                    key.fileobj.sendall(requests.pop())
        return time.monotonic() - began


class Site:
    def __init__(self, server, kind, forwards, build, stored, settings):
        self.settings = settings
        self.server, self.kind, self.forwards, self.build, self.db = server, kind, forwards, build, server.database(build)
        with self.responders() as web:
            self.sent = self.deliver(web, 1)[0]
        self.db.sql(FILL.format(stored))
        self.stored = stored

    @contextlib.contextmanager
    def responders(self):
        forward = "forward = http://127.0.0.1:%d/\n" % hook.free_port() if self.forwards else ""
        section = presets.section(self.kind.preset, more=self.kind.keys + "builtin_handlers = off\n" + forward)
        web = Responders(self.build + "/hookonce.fcgi", 2, self.db.url, section.replace("path = /webhooks/", "path = /measured/"), web=True,
                         settings=self.settings)
        try:
            yield web
        finally:
            web.stop()

    def counters(self, web):
        (commits,), = self.db.sql("SELECT pg_snapshot_xmax(pg_current_snapshot())")
        return cpu(deployment.with_descendants([web.all[0].pid])) * 1e6, self.server.cpu_seconds() * 1e6, int(commits)

    def deliver(self, web, at_least):
        """Returns the number of events, their rate, and the counters' growth for each."""
        requests = [request(self.kind) for _ in range(0, at_least, self.kind.length)]
        events, before = len(requests) * self.kind.length, self.counters(web)
        rate = events / send(int(web.to[0].split(":")[1]), requests)
        return events, rate, *((after - start) / events for after, start in zip(self.counters(web), before))

    def measure(self, at_least):
        with self.responders() as web:
            self.sent += self.deliver(web, min(at_least, WARM_UP * self.kind.length))[0]
            events, *figures = self.deliver(web, at_least)
        self.sent += events
        assert self.db.counts("webhook_inbox", "hookonce_queue") == [self.stored + self.sent, self.sent * self.forwards]
        self.db.session.close()
        return figures


def print_row(case, figures, file=sys.stdout):
    print("%-9s %-8s %-11s %9.0f %12.0f %14.0f %8.2f %12.2f" % (*case, *figures), file=file, flush=True)


def compare(sites, rounds, events):
    """A ratio compares two runs of the same round."""
    runs = {case: [] for case in sites}
    print("build     forward  kind         events/s  programs us  PostgreSQL us  commits  times plain", flush=True)
    for _ in range(rounds):
        for case, site in sites.items():
            figures = site.measure(events)
            plain = figures if case[2] == "plain" else runs[(*case[:2], "plain")][-1]
            runs[case].append([*figures, figures[0] / plain[0]])
            print_row(case, runs[case][-1], sys.stderr)
    for case, results in runs.items():
        print_row(case, map(statistics.median, zip(*results)))


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--rounds", type=deployment.at_least(1), default=3)
    parser.add_argument("--events", type=deployment.at_least(1), default=2000)
    parser.add_argument("--stored", type=deployment.at_least(0), default=1000, help="the receipts that each inbox has at first")
    parser.add_argument("--only", choices=KINDS, nargs="+", default=KINDS)
    parser.add_argument("--forward", choices=("on", "off"), nargs="+", default=("on", "off"))
    parser.add_argument("--copies", action="store_true", help="also measure with the daily backup's copies")
    args = parser.parse_args()
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, tcp=True)
        variants = {name: (build, "") for name, build in deployment.builds(args).items()}
        if args.copies:
            spools = [stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")) for _ in range(2)]
            os.mkdir(spools[1] + "/kept", 0o700)
            variants = {name: (hook.BUILD, "spool = " + spool) for name, spool in zip(("hookonce", "copies"), spools)}
        cases = itertools.product(args.forward, dict.fromkeys(("plain", *args.only)), variants.items())
        compare({(name, forward, kind): Site(server, KINDS[kind], forward == "on", build, args.stored, settings)
                 for forward, kind, (name, (build, settings)) in cases}, args.rounds, args.events)
        assert not args.copies or os.listdir(spools[1] + "/kept")


if __name__ == "__main__":
    main()
