"""make bench: hookonce beside pgbench of the same transaction and beside an empty responder, on one private
cluster with durable settings, interleaved and repeated. Prints medians and ratios: rates of two machines do not
compare, nor do those of two runs on a busy one. Writes bench.json and bench.svg to var/, or to --output.
    bench.py [--reps N] [--seconds S] [--grow MILLIONS,...] [--only REGEX] [--output DIRECTORY]
"""
import argparse
import hashlib
import hmac
import json
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../lib"))
from hook import sockets  # noqa: E402
from pooler import Pooler  # noqa: E402

ROOT = os.path.dirname(os.path.dirname(HERE))
BUILD = os.path.join(ROOT, os.environ.get("B", "build"))
OUT = os.path.join(ROOT, "var/bench")
EVENT = os.path.join(ROOT, "tests/data/fixtures/2025-03-31.basil/05-invoice.paid.json")
TICK = os.sysconf("SC_CLK_TCK")
SECRET, PATH = "whsec_test_secret", "/webhooks/stripe"
PROCESSES = 4  # as httpd-conf/lighttpd-binpath.conf has them
EMPTY = "TRUNCATE webhook_inbox, webhook_reviews, invoices, ledger_entries, outbox"


def sh(*command, **more):
    run = subprocess.run(command, capture_output=True, text=True, **more)
    if run.returncode != 0:
        sys.exit("%s: %s" % (command[0], run.stderr[-2000:]))
    return run.stdout


class Cluster:
    def __init__(self, connections=100):
        self.dir = os.path.join(OUT, "pg-%d" % os.getpid())
        os.makedirs(OUT, 0o755, exist_ok=True)
        self.info = sh(ROOT + "/tests/tools/cluster.sh", "start", self.dir, "max_connections = %d" % connections).strip().rsplit("dbname=", 1)[0]

    def url(self, name):
        return self.info + "dbname=" + name

    def sql(self, name, *texts, files=()):
        return sh("psql", "-X", "-q", "-At", "-v", "ON_ERROR_STOP=1", "-d", self.url(name),
                  *(a for t in texts for a in ("-c", t)), *(a for f in files for a in ("-f", f))).strip()

    def create(self, name):
        self.sql("postgres", "DROP DATABASE IF EXISTS " + name, "CREATE DATABASE " + name)
        sh(BUILD + "/hookonce", "migrate", "--database", self.url(name))
        self.sql(name, files=[HERE + "/forms.sql"])

    def pids(self):
        with open(self.dir + "/data/postmaster.pid") as f:
            first = f.readline().strip()
        return [int(first), *map(int, sh("ps", "-o", "pid=", "--ppid", first).split())]

    def wal(self):
        return int(self.sql("postgres", "SELECT wal_bytes::bigint FROM pg_stat_wal"))

    def remove(self):
        sh(ROOT + "/tests/tools/cluster.sh", "remove", self.dir)


def cpu(pids):
    """Seconds of processor time, those of children that ended included. Only the children's sum is rounded to clock ticks."""
    total = 0
    for pid in pids:
        try:
            with open("/proc/%d/stat" % pid) as f:
                total += sum(map(int, f.read().rsplit(")", 1)[1].split()[13:15])) / TICK
            total += time.clock_gettime(~pid << 3 | 2)  # the clock of clock_getcpuclockid(3), which Python lacks
        except OSError:
            pass
    return total


def pss_mb(pid):
    with open("/proc/%d/smaps_rollup" % pid) as f:
        return int(re.search(r"^Pss:\s+(\d+)", f.read(), re.M).group(1)) / 1024


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


class Responders:
    """So many processes on one socket; or started by lighttpd, which gives each its own, as httpd-conf/lighttpd-binpath.conf has it."""

    def __init__(self, program, count, url, conf="", web=False, settings=""):
        self.dir = tempfile.mkdtemp(prefix="hookbench")
        os.chmod(self.dir, 0o755)
        self.socket = self.dir + "/s"
        with open(self.dir + "/conf", "w") as f:
            f.write("database = %s\n%s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\n%s\n" % (url, settings, PATH, SECRET, conf))
        os.chmod(f.name, 0o600)
        self.log = open(self.dir + "/log", "w")
        env = {"PATH": os.environ["PATH"], "HOOKONCE_CONF": f.name, "HOME": "/proc/nowhere"}
        self.web = web
        if web:
            self.serve(program, count, env)
            return
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(self.socket)
        listener.listen(512)
        self.all = [subprocess.Popen([program], stdin=listener, stderr=self.log, env=env) for _ in range(count)]
        listener.close()
        self.to = [self.socket]

    def serve(self, program, count, env):
        port = free_port()
        with open(self.dir + "/web", "w") as f:
            f.write('server.modules = ("mod_fastcgi")\nserver.bind = "127.0.0.1"\nserver.port = %d\n'
                    'server.document-root = "%s"\nserver.max-keep-alive-requests = 60000\n'
                    'fastcgi.server = ("/" => (("bin-path" => "%s", "socket" => "%s", "check-local" => "disable", "max-procs" => %d)))\n'
                    % (port, self.dir, program, self.socket, count))
        self.all = [subprocess.Popen(["lighttpd", "-D", "-f", f.name], stdout=self.log, stderr=self.log, env=env)]
        self.to = ["127.0.0.1:%d" % port]
        while socket.socket().connect_ex(("127.0.0.1", port)) != 0:
            time.sleep(0.02)

    def pids(self):
        if self.web:
            return list(map(int, sh("ps", "-o", "pid=", "--ppid", str(self.all[0].pid)).split()))
        return [p.pid for p in self.all]

    def stop(self):
        for p in self.all:
            p.terminate()
            p.wait()
        self.log.close()
        shutil.rmtree(self.dir)


class Bench:
    def __init__(self, options):
        self.seconds, self.cluster, self.rates = options.seconds, Cluster(), {}
        with open(EVENT) as f:
            self.payload = f.read()
        self.cluster.create("bench")

    def fresh(self, name="bench"):
        self.cluster.sql(name, EMPTY, "CHECKPOINT")

    def load(self, responders, connections, count, mode="new", seed=None):
        return json.loads(sh(BUILD + "/load", "-n", str(max(count, connections * 10)), "-c", str(connections), "-m", mode, "-e", EVENT,
                             *(["-r", str(seed)] if seed else []), *responders.to, PATH))

    def pooled(self, connections, more=""):
        """Deliveries through PgBouncer in transaction mode, with as many server connections."""
        pooler = Pooler(self.cluster.dir + "/sock", connections, more)
        try:
            return self.receive(connections, web=False, key=("pooled", connections, more), url=pooler.url("bench"))
        finally:
            pooler.close()

    def receive(self, connections, program="hookonce.fcgi", mode="new", conf="", web=True, name="bench", key=None, url=None, settings=""):
        """Deliveries for about so many seconds: the rate, and what one costs."""
        key = key or (program, connections, mode, conf, web)
        self.fresh(name) if name == "bench" else self.cluster.sql(name, "CHECKPOINT")
        r = Responders(os.path.join(BUILD, program), PROCESSES, url or self.cluster.url(name), conf, web, settings)
        try:
            seed = time.time_ns()
            wal = self.cluster.wal()
            warm = self.load(r, connections, 30 * connections, mode, seed)
            count = int(self.rates.get(key, warm["count"] / warm["seconds"]) * self.seconds)
            before = wal, cpu(r.pids()), cpu(self.cluster.pids())
            got = self.load(r, connections, count, mode, seed if mode == "repeat" else None)
            pg, app = cpu(self.cluster.pids()) - before[2], cpu(r.pids()) - before[1]
            n = got["count"]
            self.rates[key] = n / got["seconds"]
            assert got["good"] == (0 if mode == "forged" else n), got
            if program == "hookonce.fcgi" and mode == "new" and "async" not in conf and name == "bench":
                rows = int(self.cluster.sql(name, "SELECT count(*) FROM ledger_entries"))
                assert rows == n + warm["count"], (rows, n + warm["count"])
            result = {"rate": n / got["seconds"], "p50_ms": got["p50_ms"], "p99_ms": got["p99_ms"], "app_us": app / n * 1e6, "pg_us": pg / n * 1e6,
                      "pss_mb": statistics.mean(map(pss_mb, r.pids()))}
        finally:
            r.stop()
        result["wal"] = (self.cluster.wal() - before[0]) / (n + warm["count"])  # sessions tell when they end
        return result

    def pgbench(self, connections, script, name="bench"):
        self.fresh(name) if name == "bench" else self.cluster.sql(name, "CHECKPOINT")
        before = self.cluster.wal(), cpu(self.cluster.pids())
        out = sh("pgbench", "-n", "-M", "prepared", "-c", str(connections), "-j", str(min(connections, 2)), "-T", str(max(1, round(self.seconds))),
                 "-D", "payload=" + self.payload, "-D", "time=%d" % time.time(), "-f", "%s/%s.sql" % (HERE, script), self.cluster.url(name))
        n = int(re.search(r"actually processed: (\d+)", out).group(1))
        return {"rate": float(re.search(r"^tps = ([\d.]+)", out, re.M).group(1)), "p50_ms": float(re.search(r"latency average = ([\d.]+)", out).group(1)),
                "pg_us": (cpu(self.cluster.pids()) - before[1]) / n * 1e6, "wal": (self.cluster.wal() - before[0]) / n}

    def round_trips(self):
        """Writes to the database for each delivery, seen by strace."""
        r = Responders(BUILD + "/hookonce.fcgi", 1, self.cluster.url("bench"))
        try:
            self.load(r, 1, 50)
            pid = r.pids()[0]
            session, = sockets(pid)
            trace = subprocess.Popen(["strace", "-p", str(pid), "-e", "trace=sendto", "-s", "0"], stderr=subprocess.PIPE, text=True)
            trace.stderr.readline()
            self.load(r, 1, 100)
            trace.terminate()
            return {"rate": sum("sendto(%s," % session in line for line in trace.communicate()[1].splitlines()) / 100}
        finally:
            r.stop()

    def fill(self, name, count, done=None, total=None):
        """Receipts: fresh ones that wait for a worker, or, of a total of old ones, those behind the first done."""
        age = "0" if total is None else "(4320000 * (1 - (%d + i) / %d.0))" % (done, total)  # seconds: 50 days, oldest first
        state = "now(), now(), NULL::timestamptz, NULL" if total is None else \
            "t, t, t, 'processed' FROM (SELECT now() - make_interval(secs => %s) AS t OFFSET 0) AS old" % age
        self.cluster.sql(name, "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode, received_at, available_at,"
                         " processed_at, outcome) SELECT 'stripe', 'billing', e, 'invoice.paid', jsonb_set(p, '{data,object,id}', to_jsonb('in' || e)), true, s.*"
                         " FROM (SELECT $x$%s$x$::jsonb AS p OFFSET 0) AS event, generate_series(1, %d) AS i,"
                         " LATERAL (SELECT 'evt_' || (extract(epoch FROM now()) - %s)::bigint || substr(md5(i::text || clock_timestamp()), 1, 14) AS e OFFSET 0) AS id,"
                         " LATERAL (SELECT %s) AS s" % (self.payload, count, age, state))

    def drain(self, jobs, name="bench"):
        """Receipts a second that hookonce worker works."""
        count = 16 * jobs * max(1, int(self.rates.get(("drain", jobs), 3000) * self.seconds / 16 / jobs))
        if name == "bench":
            self.fresh()
        self.fill(name, count)
        self.cluster.sql(name, "ANALYZE webhook_inbox", "CHECKPOINT")
        before, began = cpu(self.cluster.pids()), time.monotonic()
        subprocess.run([BUILD + "/hookonce", "worker", "--database", self.cluster.url(name), "--drain", "--jobs", str(jobs)],
                       check=True, stderr=subprocess.DEVNULL)
        seconds = time.monotonic() - began
        assert self.cluster.sql(name, "SELECT count(*) FROM webhook_inbox WHERE processed_at IS NULL") == "0"
        self.rates["drain", jobs] = count / seconds
        return {"rate": count / seconds, "pg_us": (cpu(self.cluster.pids()) - before) / count * 1e6}

    def pgbench_drain(self, jobs):
        """The same claims and effects: a call for a claim of sixteen, and one for each receipt."""
        rounds = max(1, int(self.rates.get(("pgbench drain", jobs), 2000) * self.seconds / 16 / jobs))
        self.fresh()
        self.fill("bench", 16 * jobs * rounds)
        self.cluster.sql("bench", "ANALYZE webhook_inbox", "CHECKPOINT")
        before = cpu(self.cluster.pids())
        out = sh("pgbench", "-n", "-M", "prepared", "-c", str(jobs), "-j", str(min(jobs, 2)), "-t", str(rounds), "-f", HERE + "/drain.sql",
                 self.cluster.url("bench"))
        rate = self.rates["pgbench drain", jobs] = float(re.search(r"^tps = ([\d.]+)", out, re.M).group(1)) * 16
        return {"rate": rate, "pg_us": (cpu(self.cluster.pids()) - before) / (16 * jobs * rounds) * 1e6}

    def cgi(self, program, pooled=False):
        """Runs of a plain CGI, four at once: the rate, and the processor time of one."""
        self.fresh()
        url, pooler = self.cluster.url("bench"), None
        if pooled:
            pooler = Pooler(self.cluster.dir + "/sock", 20)
            url = pooler.url("bench")
        body = [self.payload.replace('"evt_', '"evt_%d_' % n).replace('"in_', '"in_%d_' % n).encode() for n in range(60)]
        usage, began = os.times(), time.monotonic()
        running = []
        for b in body:
            t = str(int(time.time()))
            mac = hmac.new(SECRET.encode(), t.encode() + b"." + b, hashlib.sha256).hexdigest()
            env = {"PATH": os.environ["PATH"], "DATABASE_URL": url, "STRIPE_WEBHOOK_SECRET": SECRET, "HOME": "/proc/nowhere", "GATEWAY_INTERFACE": "CGI/1.1",
                   "REQUEST_METHOD": "POST", "SCRIPT_NAME": PATH, "CONTENT_LENGTH": str(len(b)), "HTTP_STRIPE_SIGNATURE": "t=%s,v1=%s" % (t, mac)}
            running.append(subprocess.Popen([BUILD + "/" + program], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
            try:
                running[-1].stdin.write(b)
                running[-1].stdin.close()
            except BrokenPipeError:
                pass  # it reads none
            if len(running) == 4:
                assert b"200" in running.pop(0).stdout.read()
        for p in running:
            assert b"200" in p.stdout.read()
            p.wait()
        seconds, after = time.monotonic() - began, os.times()
        if pooler:
            pooler.close()
        return {"rate": len(body) / seconds, "cpu_ms": (after.children_user + after.children_system - usage.children_user - usage.children_system) / len(body) * 1000}

    def grow(self, name, millions):
        """A database with so many old receipts."""
        self.cluster.create(name)
        if millions:
            print("filling %s with %g million receipts ..." % (name, millions), file=sys.stderr, flush=True)
            self.cluster.sql("postgres", "ALTER SYSTEM SET fsync = off", "ALTER SYSTEM SET max_wal_size = '8GB'", "SELECT pg_reload_conf()")
            total = int(millions * 1e6)
            for done in range(0, total, 250000):
                self.fill(name, min(250000, total - done), done, total)
            self.cluster.sql("postgres", "ALTER SYSTEM RESET fsync", "ALTER SYSTEM RESET max_wal_size", "SELECT pg_reload_conf()")
        self.cluster.sql(name, "VACUUM ANALYZE")
        self.cluster.sql(name, "CHECKPOINT")

    def status(self, name):
        began = time.monotonic()
        for _ in range(5):
            sh(BUILD + "/hookonce", "status", "--json", "--database", self.cluster.url(name))
        return {"rate": 5 / (time.monotonic() - began)}


# What is to be shown: a title, the rates that are compared, and what their ratio should be.
def targets(m, sizes):
    def rate(name):
        return m.get(name, {}).get("rate", float("nan"))

    def best(name, most):
        """pgbench slows down beyond its best client count, which would flatter the comparison."""
        return max(rate("%s %d" % (name, c)) for c in (1, 4, 16, 64) if c <= most)
    for c in (1, 4, 16, 64):
        limit = 1 / (1 / best("lean", c) + 1 / rate("empty %d" % c))
        yield "deliveries through lighttpd, beside the composite limit, %d at once" % c, rate("web %d" % c) / limit, ">= 0.9"
        yield "repeats through lighttpd, beside new ones, %d at once" % c, rate("repeat %d" % c) / rate("web %d" % c), ">= 1"
    for c in (1, 4, 16):
        yield "deliveries to the socket, beside pgbench lean, %d at once" % c, rate("direct %d" % c) / best("lean", c), ">= 0.9"
        yield "the same, beside pgbench of separate statements, %d" % c, rate("direct %d" % c) / best("separate", c), ""
    yield "WAL of a delivery, beside lean's", m.get("direct 4", {}).get("wal", 0) / m.get("lean 4", {}).get("wal", 1), "<= 1.1"
    yield "time of a bad signature, beside an empty responder's", rate("empty 1") / rate("forged 1"), "<= 1.2"
    for j in (1, 4, 16):
        yield "worker, beside pgbench of the same claims and effects, %d jobs" % j, rate("drain %d" % j) / best("pgbench drain", j), ">= 0.9"
    yield "processor time of a plain CGI, beside one that only connects", m.get("cgi", {}).get("cpu_ms", 0) / m.get("cgi connects", {}).get("cpu_ms", 1), "<= 1.15"
    for size in sizes[1:]:
        for what in ("deliveries", "worker", "status"):
            yield "%s with %g million receipts, beside an empty table" % (what, size), rate("%s %g M" % (what, size)) / rate("%s %g M" % (what, sizes[0])), ">= 0.85"


def chart(m, output):
    """Deliveries a second, by gnuplot."""
    if not shutil.which("gnuplot"):
        return
    series = [("separate statements", "separate"), ("one function call", "lean"), ("hookonce, to its socket", "direct"), ("hookonce, through lighttpd", "web")]
    data = "".join("%d %s\n" % (c, " ".join("%.0f" % m["%s %d" % (n, c)]["rate"] for _, n in series)) for c in (1, 4, 16))
    plots = ", ".join("$d using %d:xtic(1) title \"%s\"" % (i + 2, title) for i, (title, _) in enumerate(series))
    subprocess.run(["gnuplot"], input="$d << E\n%sE\nset terminal svg size 720,400 font 'sans,13' background '#ffffff'\nset output '%s/bench.svg'\n"
                   "set style data histograms\nset style fill solid 0.8 noborder\nset boxwidth 0.9\nset key top left\nset yrange [0:*]\nset grid ytics lc '#dddddd'\n"
                   "set xlabel 'connections and processes'\nset ylabel 'new payments a second'\nplot %s\n" % (data, output, plots), text=True, check=True)


def main():
    a = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    a.add_argument("--reps", type=int, default=5)
    a.add_argument("--seconds", type=float, default=2)
    a.add_argument("--grow", default="0,1,5", help="millions of receipts")
    a.add_argument("--only", default="", help="variants whose name has this")
    a.add_argument("--output", metavar="DIRECTORY", default=os.path.dirname(OUT))
    options = a.parse_args()
    os.makedirs(options.output, exist_ok=True)
    b = Bench(options)
    variants = {}
    for c in (1, 4, 16, 64):
        variants["lean %d" % c] = lambda c=c: b.pgbench(c, "lean")
        variants["web %d" % c] = lambda c=c: b.receive(c)
        variants["repeat %d" % c] = lambda c=c: b.receive(c, mode="repeat")
        variants["empty %d" % c] = lambda c=c: b.receive(c, "empty.fcgi")
    for c in (1, 4, 16):
        variants["direct %d" % c] = lambda c=c: b.receive(c, web=False)
        variants["pooled %d" % c] = lambda c=c: b.pooled(c)
        variants["separate %d" % c] = lambda c=c: b.pgbench(c, "separate")
        variants["drain %d" % c] = lambda c=c: b.drain(c)
        variants["pgbench drain %d" % c] = lambda c=c: b.pgbench_drain(c)
    variants["forged 1"] = lambda: b.receive(1, mode="forged")
    variants["unprepared 4"] = lambda: b.receive(4, web=False, key="unprepared", settings="prepare = off")
    variants["async 4"] = lambda: b.receive(4, conf="mode = async")
    variants["cgi"] = lambda: b.cgi("hookonce.fcgi")
    variants["cgi pooled"] = lambda: b.cgi("hookonce.fcgi", True)
    variants["cgi connects"] = lambda: b.cgi("connect")
    variants["round trips"] = b.round_trips
    sizes = [float(x) for x in options.grow.split(",") if x]
    results = {}
    try:
        measure(b, options, variants, sizes, results)
    finally:
        print("\r\033[K", end="", file=sys.stderr)
        b.cluster.remove()
    report(results, sizes, options.output)


def measure(b, options, variants, sizes, results):
    if any(re.search(options.only, "%s %g M" % (w, s)) for w in ("deliveries", "worker", "status") for s in sizes):
        for size in sizes:
            name = "grow%d" % (size * 1e6)
            b.grow(name, size)
            variants["deliveries %g M" % size] = lambda n=name: b.receive(4, web=False, name=n)
            variants["worker %g M" % size] = lambda n=name: b.drain(4, n)
            variants["status %g M" % size] = lambda n=name: b.status(n)
    for rep in range(options.reps):
        for name, run in variants.items():
            if re.search(options.only, name):
                print("\r\033[K%d of %d: %s" % (rep + 1, options.reps, name), end="", file=sys.stderr, flush=True)
                results.setdefault(name, []).append(run())


def report(results, sizes, output):
    medians = {name: {k: statistics.median(r[k] for r in runs) for k in runs[0]} for name, runs in results.items()}
    for name, m in medians.items():
        print("%-18s %8.*f /s  %s" % (name, m["rate"] < 50, m["rate"], "  ".join("%s %.*f" % (k, 0 if v > 50 else 2, v) for k, v in m.items() if k != "rate")))
    print()
    ratios = [(title, ratio, want) for title, ratio, want in targets(medians, sizes) if ratio == ratio and ratio not in (0, float("inf"))]
    for title, ratio, want in ratios:
        print("%-75s %5.2f  %s" % (title, ratio, want))
    with open(output + "/bench.json", "w") as f:
        json.dump({"medians": medians, "runs": results, "ratios": ratios}, f, indent=1)
    if all("%s %d" % (n, c) in medians for n in ("separate", "lean", "direct", "web") for c in (1, 4, 16)):
        chart(medians, output)


if __name__ == "__main__":
    main()
