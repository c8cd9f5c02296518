"""Events a second through lighttpd for lists and for plain CGI, one request at a time, against another build.
    python3 tests/bench/lists_and_cgi.py --baseline BUILD [--requests N] [--elements N] [--only REGEX]

Each build has its own database. Requests alternate between the two, and the rates are those of the median request.
"""
import contextlib
import hmac
import itertools
import json
import os
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../lib"))

import deployment  # noqa: E402
import hook  # noqa: E402

CONF = """database = %s
[endpoint single]
path = /single
provider = stripe
secret = %s
[endpoint list]
path = /list
provider = gocardless
secret = k
[endpoint forward]
path = /forward
provider = gocardless
secret = k
forward = http://127.0.0.1:1/
"""
WEB = """server.modules = ("mod_setenv", "mod_alias", "mod_cgi", "mod_fastcgi")
server.bind = "127.0.0.1"
server.port = {port}
server.document-root = "{directory}"
$HTTP["url"] =^ "/cgi" {{
    alias.url = ("/cgi" => "{program}")
    cgi.assign = ("" => "")
    setenv.set-environment = ("HOOKONCE_CONF" => "{directory}/conf", "TMPDIR" => "{directory}")
}} else {{
    fastcgi.server = ("/" => (("bin-path" => "{program}", "socket" => "{directory}/s", "check-local" => "disable", "max-procs" => 1)))
}}
"""
EMPTY_HANDLER = "CREATE FUNCTION f(jsonb) RETURNS void LANGUAGE sql AS ''; INSERT INTO webhook_handlers VALUES ('gocardless', 'mandates*', 'f(jsonb)')"


def single(event_type):
    def request(n, _):
        body = hook.paid("evt_%d" % n, "in_%d" % n).replace(b'"invoice.paid"', json.dumps(event_type).encode())
        return "/cgi/single", {"Stripe-Signature": hook.sign(body)}, body, 1
    return request


def listed(path, resource):
    def request(n, elements):
        body = json.dumps({"events": [{"id": "EV%d_%d" % (n, i), "resource_type": resource, "action": "created"} for i in range(elements)]}).encode()
        return path, {"Webhook-Signature": hmac.new(b"k", body, "sha256").hexdigest()}, body, elements
    return request


# The request, and its outcome.
WORKLOADS = {"CGI, new payments": (single("invoice.paid"), "processed"), "CGI, ignored events": (single("plan.updated"), "ignored"),
             "CGI, SQL handler": (single("order.booked"), "processed"), "CGI, duplicates": (single("invoice.paid"), "duplicate"),
             "lists, ignored": (listed("/list", "payments"), "ignored"), "lists, duplicates": (listed("/list", "payments"), "duplicate"),
             "lists, forwarded": (listed("/forward", "payments"), "accepted"), "lists, empty SQL handler": (listed("/list", "mandates"), "processed")}


def serve(stack, server, build):
    """Returns the port of a lighttpd for the build."""
    db = hook.Database(migrate=False, server=server)
    subprocess.run([build + "/hookonce", "migrate", "--database", db.url], check=True, stdout=subprocess.DEVNULL)
    hook.psql(db.url, hook.include(HERE, "bound.sql") + EMPTY_HANDLER)
    directory, port = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)), hook.free_port()
    for name, text in ("conf", CONF % (db.url, hook.SECRET)), ("web", WEB.format(port=port, directory=directory, program=build + "/hookonce.fcgi")):
        with open(os.open(directory + "/" + name, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(text)
    web = stack.enter_context(subprocess.Popen(["lighttpd", "-D", "-f", directory + "/web"], stderr=subprocess.DEVNULL,
                                               env={"PATH": os.environ["PATH"], "HOOKONCE_CONF": directory + "/conf"}))
    stack.callback(web.terminate)
    hook.wait_for(lambda: socket.socket().connect_ex(("127.0.0.1", port)) == 0)
    return port


def rate(port, request, outcome):
    path, headers, body, events = request
    if outcome == "duplicate":
        hook.http(port, body, path=path, headers=headers)
    began = time.monotonic()
    response = hook.http(port, body, path=path, headers=headers)
    assert response.word == outcome, response
    return events / (time.monotonic() - began)


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--requests", type=deployment.at_least(1), default=100, help="of each workload, to each build")
    parser.add_argument("--elements", type=deployment.at_least(1), default=250, help="events in a list")
    parser.add_argument("--only", default="", help='regular expression for names such as "lists, ignored"')
    args = parser.parse_args()
    if not args.baseline:
        parser.error("--baseline is required")
    serial = itertools.count()
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        os.chmod(directory, 0o755)
        server = subprocess.check_output([hook.TESTS + "/tools/cluster.sh", "start", directory + "/pg"], text=True).strip()
        stack.callback(hook.cluster, "remove", directory + "/pg")
        ports = [serve(stack, server, os.path.abspath(build)) for build in (hook.BUILD, args.baseline)]
        for name, (make, outcome) in WORKLOADS.items():
            if re.search(args.only, name):
                rates = {port: [] for port in ports}
                for n in itertools.islice(serial, args.requests):
                    for port in ports[::1 if n % 2 else -1]:
                        rates[port].append(rate(port, make(n, args.elements), outcome))
                current, before = map(statistics.median, rates.values())
                print("%-26s %6.0f/s | %6.0f/s | %.2f x" % (name, current, before, current / before), flush=True)


if __name__ == "__main__":
    main()
