"""CPU time of the commands and of the dashboard on a quiet site, and its ratio to a floor: the least SQL that could do the job.
    [B=BUILD] python3 tests/bench/commands.py [--events N] [--keep DIRECTORY] [--rounds N] [--only TEXT...] [--shell COMMAND]

The site has received Stripe's events (70 %) and GitHub's for 31 days, and forwards all of them. 4 % are duplicates, 1.3 % failed once,
and 0.4 % are dead letters. The first 1,000 events go through the responder and the dispatcher. SQL then copies their rows
with new ids and customers. PostgreSQL has its default settings, but no autovacuum; the tables are vacuumed and analyzed.

A time is the mean of the rounds, for the program and PostgreSQL together. The kernel reports PostgreSQL's in steps of 10 ms, so a cheap
command needs many rounds. A kept site belongs to the schema that made it: give each build a directory of its own.
"""
import argparse
import collections
import hashlib
import hmac
import json
import os
import resource
import shlex
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import deployment  # noqa: E402
import hook  # noqa: E402
import postgres  # noqa: E402
import receiver  # noqa: E402

# command: hookonce's arguments, a path of the dashboard, or a SELECT. floor: a script for psql. prepare: SQL that runs before each round, unmeasured.
# codes: the exit codes that mean success. A row that changes the site must undo that in prepare, because the site may be kept.
Row = collections.namedtuple("Row", "command floor prepare codes", defaults=(None, None, (0,)))
CONNECT = "SELECT count(*) FROM (SELECT FROM webhook_inbox ORDER BY received_at DESC LIMIT 50) AS newest"
SCAN = "SELECT count(*) FROM webhook_inbox WHERE strpos(lower(payload::text), 'cus_c0000x12') > 0"
SCAN_REQUESTS = "SELECT count(*) FROM webhook_inbox WHERE concat(payload, request, encode(raw_body, 'escape')) ~* 'c0000x12@example'"
SCAN_PATH = "SELECT count(*) FROM webhook_inbox WHERE payload #>> '{data,object,customer}' = 'cus_C0000x12'"
NO_INDEX = "TRUNCATE hookonce_index"
# Saves the events of one customer the first time, and puts them back later.
UNERASE = """SET session_replication_role = replica; SET client_min_messages = warning;
CREATE SCHEMA IF NOT EXISTS saved;
CREATE TABLE IF NOT EXISTS saved.receipts AS SELECT * FROM webhook_inbox WHERE payload #>> '{data,object,customer}' = 'cus_C0000x13';
CREATE TABLE IF NOT EXISTS saved.messages AS SELECT * FROM outbox WHERE source_event_id IN (SELECT event_id FROM saved.receipts);
DELETE FROM webhook_inbox WHERE (provider, endpoint, event_id) IN (SELECT provider, endpoint, event_id FROM saved.receipts);
DELETE FROM outbox WHERE id IN (SELECT id FROM saved.messages);
INSERT INTO webhook_inbox TABLE saved.receipts;
INSERT INTO outbox OVERRIDING SYSTEM VALUE TABLE saved.messages"""
INBOX_SCAN = "SELECT count(*) FROM webhook_inbox WHERE outcome = 'none'"
RECEIPT = "received_at, provider, endpoint, event_id, event_type, outcome, deliveries, attempts, processed_at, last_error"
COPY_RECEIPTS = "COPY webhook_inbox (%s) TO STDOUT" % RECEIPT
# The CSV has the customer and the amount, which are in the payload.
COPY_AMOUNTS = "COPY (SELECT %s, payload #>> '{data,object,amount}' FROM webhook_inbox) TO STDOUT" % RECEIPT
# An event's state, attempts and time of processing depend on its forwards, so this is the least that a correct export reads.
COPY_JOINED = """COPY (SELECT received_at, provider, endpoint, event_id, i.event_type, outcome, deliveries, o.attempts, published_at, o.last_error
                         FROM webhook_inbox AS i LEFT JOIN outbox AS o ON source_event_id = event_id) TO STDOUT"""
COPY_PAYLOADS = "COPY webhook_inbox (%s, payload) TO STDOUT" % RECEIPT
ROWS = [
    Row("alerts run", CONNECT),
    Row("status", CONNECT, codes=(0, 1, 2)),
    Row("status --check", CONNECT, codes=(0, 1, 2)),
    Row("status --prometheus", CONNECT),
    Row("/", CONNECT),
    Row("/metrics", CONNECT),
    Row("worker --drain", CONNECT),

    Row("list", CONNECT),
    Row("list --state ignored", INBOX_SCAN),
    Row("list --state paused", INBOX_SCAN),
    Row("SELECT * FROM hookonce_receipts ORDER BY received_at DESC LIMIT 50", CONNECT),

    Row("export", COPY_RECEIPTS),
    Row("export --format jsonl", COPY_JOINED),
    Row("export --format csv", COPY_AMOUNTS),
    Row("/export?format=csv", COPY_AMOUNTS),
    Row("export --payloads", COPY_PAYLOADS),
    Row("export --payloads --follow --since 1000d --until 1s", COPY_PAYLOADS),  # all stored events, after a pause of 0.5 s
    Row("export --state dead-lettered"),
    Row("export --failed"),

    Row("find cus_C0000x12", SCAN, NO_INDEX),
    Row("find C0000x12@example.com", SCAN_REQUESTS, NO_INDEX),  # an address is also sought in the raw body and the headers
    Row("find invoice", SCAN, NO_INDEX),
    Row("list --search cus_C0000x12", SCAN, NO_INDEX),
    Row("list --search C0000x12@example.com", SCAN, NO_INDEX),
    Row("list --when 'body:data.object.customer cus_C0000x12'", SCAN_PATH),
    Row("list --forward stripe --state dead-lettered"),
    Row("retry --dry-run --processed --search cus_C0000x12", SCAN, NO_INDEX),
    Row("retry --dry-run --processed --type invoice.* --when 'body:data.object.customer cus_C0000x12'", SCAN),
    Row("forward list --endpoint github"),
    Row("erase --dry-run cus_C0000x12", SCAN),
    Row("erase --dry-run C0000x12@example.com", SCAN),
    Row("erase --yes cus_C0000x13", SCAN, UNERASE),
    Row("erase --yes C0000x13@example.com", SCAN, UNERASE),
]

SEED = 1000
# Every id of the first events has this text. A copy has its own number there, as in evt_C0007x123, cus_C0007x12 and C0007x12@example.com.
MARK = "C0000x"
CONF = """database = {url}
dashboard_operators = anna
[alerts]
command = cat >/dev/null
state = {home}/alerts
"""
ENDPOINT = """[endpoint {0}]
path = /{0}
provider = {0}
secret = {1}
builtin_handlers = off
forward = http://127.0.0.1:{2}/{0}
max_attempts = 2
"""
STRIPE = "2025-03-31.basil"
# The tables that have rows for each event, and how a row s belongs to the event e.
BY_EVENT, BY_MESSAGE = "s.event_id = e.event_id", "s.message_id = e.message_id"
COPIED = {"webhook_inbox": BY_EVENT, "outbox": "s.id = e.message_id", "hookonce_history": BY_EVENT, "webhook_reviews": BY_EVENT,
          "hookonce_queue": BY_MESSAGE, "hookonce_attempts": BY_MESSAGE, "hookonce_arrivals": BY_MESSAGE}
UNFINISHED = "SELECT 1 FROM outbox WHERE published_at IS NULL AND id NOT IN (SELECT message_id FROM hookonce_queue WHERE state = 'dead')"
EVENTS = """CREATE TEMP TABLE events AS
SELECT i.event_id, o.id AS message_id, place, copy, 'C' || to_char(copy, 'FM0000') || 'x' AS mark,
       now() - interval '5 minutes' - ({events} - place) * (interval '31 days' / {events}) - i.received_at AS shift
  FROM webhook_inbox AS i JOIN outbox AS o ON o.source_event_id = i.event_id, generate_series(0, {events} / {seed} - 1) AS copy,
       LATERAL (SELECT copy * {seed} + split_part(i.event_id, 'x', 2)::int + 1 AS place) AS p"""
RESPONSES = """TRUNCATE webhook_answers, hookonce_durations, webhook_responders;
INSERT INTO webhook_answers (hour, endpoint, process, status, reason, answers, last_at)
SELECT date_trunc('hour', received_at), endpoint, 'web', 200, CASE WHEN nth = 1 THEN 'accepted' ELSE 'duplicate' END, count(*), max(received_at)
  FROM webhook_inbox, generate_series(1, deliveries) AS nth GROUP BY 1, 2, 5"""


def stripe_request(n, samples):
    event = json.loads(samples[n % len(samples)])
    customer, about = "%s%d" % (MARK, n // 20), event["data"]["object"]
    event.update(id="evt_%s%d" % (MARK, n), livemode=True)
    about.update(id="%s_%s%d" % (about["id"].split("_")[0], MARK, n // 5), customer="cus_" + customer, customer_email=customer + "@example.com")
    body = json.dumps(event, indent=2).encode()
    return hook.signed(body, path="/stripe"), body


def github_request(n, sample):
    body = json.dumps({**sample, "after": "%s%d" % (MARK, n)}, separators=(",", ":")).encode()
    headers = {"X-GitHub-Delivery": "push-%s%d" % (MARK, n), "X-GitHub-Event": "push",
               "X-Hub-Signature-256": "sha256=" + hmac.new(hook.SECRET.encode(), body, hashlib.sha256).hexdigest()}
    return hook.variables(body, path="/github", headers=headers), body


def requests():
    stripe = [hook.fixture(STRIPE + "/" + name) for name in sorted(os.listdir(os.path.join(hook.FIXTURES, STRIPE)))]
    with open(os.path.join(hook.ROOT, "src/command/send/samples/github.txt")) as f:
        push, _ = json.JSONDecoder().raw_decode(f.read().split("\n", 1)[1].replace("{now}", "2026-01-01T00:00:00Z"))
    for n in range(SEED):
        request = stripe_request(n, stripe) if n % 10 < 7 else github_request(n, push)
        yield from [request] * (2 if n % 25 == 3 else 1)


def copied_column(table, name, kind):
    """The value of a column in a copy of the row s."""
    if name == "message_id" or name == "id":
        return "e.place"
    if name == "idempotency_key":
        return "CASE WHEN strpos(s.{0}, '{1}') > 0 THEN replace(s.{0}, '{1}', e.mark) ELSE s.{0} || e.copy END".format(name, MARK)
    value = {"text": "replace(s.{0}, '{1}', e.mark)",
             "jsonb": "replace(s.{0}::text, '{1}', e.mark)::jsonb",
             "timestamp with time zone": "s.{0} + e.shift"}.get(kind, "s.{0}")
    if (table, name) == ("webhook_inbox", "raw_body"):
        value = "convert_to(replace(convert_from(s.{0}, 'UTF8'), '{1}', e.mark), 'UTF8')"
    return value.format(name, MARK)


class Site:
    def __init__(self, cluster, url):
        self.url, self.sql, self.home = url, postgres.Session(url).run, cluster + "/home"
        with open(cluster + "/data/postmaster.pid") as pid:
            self.postmaster = int(pid.readline())
        # The psql in PATH is a Perl wrapper, whose start would raise every floor.
        with open("/proc/%d/cmdline" % self.postmaster) as cmdline:
            self.psql_program = os.path.dirname(cmdline.read().split("\0")[0]) + "/psql"
        os.makedirs(self.home, 0o700, exist_ok=True)
        self.env = hook.environment(HOME=self.home, TMPDIR=self.home, STATE_DIRECTORY=self.home, HOOKONCE_CONF=self.home + "/conf")
        self.attempts = collections.Counter()
        # The port is part of the forwards' destination, so a kept site keeps its configuration. Nothing is due there.
        if not os.path.exists(self.home + "/conf"):
            self.write_conf(receiver.Route(self.route).server_port)

    def write_conf(self, port):
        with open(os.open(self.home + "/conf", os.O_WRONLY | os.O_CREAT, 0o600), "w") as conf:
            conf.write(CONF.format(url=self.url, home=self.home))
            conf.writelines(ENDPOINT.format(name, hook.SECRET, port) for name in ("stripe", "github"))

    def route(self, request):
        n = int(request.headers["Hookonce-Event-Id"].split("x")[1])
        self.attempts[n] += 1
        return 500 if n % 250 == 111 or (n % 77 == 40 and self.attempts[n] == 1) else 204

    def run(self, command, codes=(0,)):
        if command.startswith("/"):
            path, _, query = command.partition("?")
            request = hook.variables(method="GET", path=path, QUERY_STRING=query, REMOTE_USER="anna")
            response = hook.cgi(self.env, request, program=os.path.join(hook.BUILD, "hookonce-page.cgi"))
            assert response.status == 200, (command, response)
        elif command.startswith("SELECT "):
            self.psql(command)
        else:
            run = subprocess.run([hook.OPERATOR, *shlex.split(command)], env=self.env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
            assert run.returncode in codes, run

    def psql(self, script):
        subprocess.run([self.psql_program, "-X", "-q", "-v", "ON_ERROR_STOP=1", "-d", self.url],
                       input=script.encode(), stdout=subprocess.DEVNULL, check=True)

    def receive(self):
        responder = hook.Responder(self.env)
        try:
            for request in requests():
                response = responder.request(*request)
                assert response.status == 200, response
        finally:
            responder.stop()
        while self.sql(UNFINISHED):
            self.sql("UPDATE hookonce_queue SET available_at = now() WHERE state = 'retrying'")
            self.run("dispatch --drain", codes=(0, 1))

    def copy(self, events):
        script = ["BEGIN", "SET LOCAL session_replication_role = replica", EVENTS.format(events=events, seed=SEED)]
        for table, belongs in COPIED.items():
            columns = self.sql("SELECT attname, format_type(atttypid, NULL) FROM pg_attribute"
                               " WHERE attrelid = '%s'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum" % table)
            values = ", ".join(copied_column(table, *column) for column in columns)
            script += ["CREATE TEMP TABLE seed AS TABLE " + table, "TRUNCATE " + table,
                       "INSERT INTO %s OVERRIDING SYSTEM VALUE SELECT %s FROM events AS e JOIN seed AS s ON %s ORDER BY e.place" % (table, values, belongs),
                       "DROP TABLE seed"]
        script += ["SELECT setval(pg_get_serial_sequence('%s', 'id'), %d)" % (table, events) for table in ("outbox", "webhook_reviews")]
        self.psql(";\n".join([*script, RESPONSES, "COMMIT", "VACUUM ANALYZE", "CHECKPOINT"]))

    def fill(self, events):
        """Returns the number of events, which a kept site already has."""
        self.run("migrate")
        if not self.sql("SELECT 1 FROM webhook_inbox LIMIT 1"):
            self.receive()
            self.copy(events)
        return int(self.sql("SELECT count(*) FROM webhook_inbox")[0][0])

    def server_usage(self):
        """CPU milliseconds of the backends that have ended, and the buffers that they have read."""
        seconds, buffers = deployment.backend_usage(self.postmaster, self.sql)
        return 1000 * seconds, buffers

    def measure(self, work, rounds, prepare=None):
        """The means of the program's CPU milliseconds, PostgreSQL's, and the buffers."""
        totals = [0, 0, 0]
        for _ in range(rounds):
            if prepare:
                self.psql(prepare)
            server, program = self.server_usage(), children_ms()
            work()
            used = [children_ms() - program, *(after - before for before, after in zip(server, self.server_usage()))]
            totals = [total + more for total, more in zip(totals, used)]
        return [total / rounds for total in totals]


def children_ms():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (usage.ru_utime + usage.ru_stime)


def print_table(site, args, events):
    print("%-52s %9s %9s %10s %9s %9s %6s" % ("%d events; CPU ms" % events, "both", "program", "PostgreSQL", "buffers", "floor", "ratio"))
    floors = {}
    for row in ROWS:
        if args.only and not any(text in row.command for text in args.only):
            continue
        program, server, buffers = site.measure(lambda: site.run(row.command, row.codes), args.rounds, row.prepare)
        line = "%-52s %9.0f %9.0f %10.0f %9d" % (row.command, program + server, program, server, buffers)
        if row.floor:
            if row.floor not in floors:
                floors[row.floor] = sum(site.measure(lambda: site.psql(row.floor), args.rounds)[:2])
            line += " %9.0f %6.1f" % (floors[row.floor], (program + server) / floors[row.floor])
        print(line, flush=True)


def run(site, args):
    events = site.fill(args.events)
    if args.shell:
        return subprocess.run(args.shell, shell=True, env={**os.environ, **site.env, "SITE": site.url}).returncode
    return print_table(site, args, events)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--events", type=int, default=200000, help="size of a new site, in whole thousands; 200,000 take 1.3 GB")
    parser.add_argument("--keep", metavar="DIRECTORY", type=os.path.abspath, help="create or reuse a site there, and leave its PostgreSQL stopped")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", metavar="TEXT", nargs="+", help="only commands that contain one of these")
    parser.add_argument("--shell", metavar="COMMAND", help="run this instead of the table, with HOOKONCE_CONF set, and SITE for psql")
    args = parser.parse_args()
    if args.events < SEED or args.events % SEED or args.rounds < 1:
        parser.error("--events must be a multiple of %d, and --rounds at least 1" % SEED)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
        os.chmod(scratch, 0o755)
        cluster = args.keep or scratch + "/pg"
        url = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", cluster, "--no-sync", "autovacuum = off"], text=True).strip()
        try:
            return run(Site(cluster, url), args)
        finally:
            hook.cluster("stop" if args.keep else "remove", cluster)


if __name__ == "__main__":
    sys.exit(main())
