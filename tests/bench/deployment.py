"""What the benchmarks of whole deployments share: a private PostgreSQL, a site that forwards, the load, and --baseline."""
import argparse
import contextlib
import functools
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

from bench import EVENT, PATH, cpu, sh  # also puts tests/lib on the path
import hook
import process_tree

ARCHIVE_CONF = pathlib.Path(hook.ROOT, "httpd-conf/packaging/tarball/home.conf")
STATEMENT = re.compile(r"^\[(\d+ \S+)\] LOG:  (?:statement|execute [^:]*): ", re.M)


def sample_event(**changes):
    """The fixture's invoice.paid, cut down to 2.6 kB."""
    with open(EVENT) as f:
        event = json.load(f)
    event["data"]["object"]["lines"]["data"] = []
    return json.dumps({**event, **changes}, separators=(",", ":")).encode()


def backend_usage(postmaster, sql):
    """The CPU seconds of a server's backends, and the buffers that they have read. Waits until only the session of sql is left."""
    def reaped():
        children = subprocess.check_output(["ps", "-o", "args=", "--ppid", str(postmaster)], text=True)
        return children.count("[local]") == 1 and "[postgres]" not in children

    hook.wait_for(reaped)
    with open("/proc/%d/stat" % postmaster) as stat:
        ticks = sum(map(int, stat.read().split()[15:17]))
    return ticks / os.sysconf("SC_CLK_TCK"), int(sql("SELECT sum(blks_hit + blks_read) FROM pg_stat_database")[0][0])


def tool(name):
    """The path of a benchmark's helper program. If the measured build lacks it, it is built in this checkout."""
    if os.path.exists(hook.BUILD + "/" + name):
        return hook.BUILD + "/" + name
    sh("make", "-s", "-C", hook.ROOT, "B=build", "build/" + name)
    return hook.ROOT + "/build/" + name


def send_load(port, count, connections, reconnects=False, mode="new"):
    """Delivers new events, all of which must be acknowledged. Returns what load.c prints.
    reconnects: each request opens a connection of its own. mode: see load.c."""
    load = json.loads(sh(tool("load"), "-n", str(count), "-c", str(connections), "-m", mode, *["-o"] * reconnects, "-e", "/dev/stdin",
                         "127.0.0.1:%d" % port, PATH, input=sample_event().decode()))
    assert load["good"] == count, load
    return load


@functools.cache
def archive(build):
    """The directory of the archive's programs for this machine. A baseline gets them from its own make dist.
    Those of the measured build are built here, and apart from make dist's, which other tests may be reading meanwhile."""
    machine = os.uname().machine
    if build != hook.BUILD:
        return "%s-dist/%s" % (build, machine)
    dist = build + "-bench-dist"
    subprocess.run(["make", "-s", "-j2", "-C", hook.ROOT, "dist", "B=" + os.path.relpath(build, hook.ROOT), "DIST=" + dist, "ARCHS=" + machine,
                    "DIST_ALSO=connect"], check=True, stdout=sys.stderr, env={**os.environ, "MAKEFLAGS": ""})
    return "%s/%s" % (dist, machine)


def with_descendants(pids):
    parents = {pid: status[0] for pid, status in process_tree.processes().items()}
    found = set(pids)
    while children := {pid for pid, parent in parents.items() if parent in found} - found:
        found |= children
    return found


def start(stack, command, **options):
    """Runs a program until the stack closes."""
    process = stack.enter_context(subprocess.Popen(command, **options))
    stack.callback(process.terminate)
    return process


class Server:
    """A private PostgreSQL that flushes its commits, until the stack closes. It listens on a Unix socket, or with tcp on loopback."""

    def __init__(self, stack, *settings, tcp=False):
        self.dir = stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
        os.chmod(self.dir, 0o755)
        host, self.port = ("127.0.0.1", hook.free_port()) if tcp else (self.dir + "/pg/sock", 5432)
        stack.callback(hook.cluster, "remove", self.dir + "/pg")
        hook.cluster("start", self.dir + "/pg", "listen_addresses = '%s'" % (host if tcp else ""), "port = %d" % self.port,
                     "max_connections = 100", "log_line_prefix = '[%p %v] '", *settings)
        self.url = "host=%s port=%d user=postgres dbname=postgres" % (host, self.port)
        self.log = stack.enter_context(open(self.dir + "/pg/server.log"))
        with open(self.dir + "/pg/data/postmaster.pid") as f:
            self.postmaster = int(f.readline())

    def database(self, build):
        """A new database with the build's own schema."""
        db = hook.Database(migrate=False, server=self.url)
        sh(build + "/hookonce", "migrate", "--database", db.url)
        return db

    def processes(self):
        """Includes a backend that has exited, until the postmaster has reaped it."""
        with open("/proc/{0}/task/{0}/children".format(self.postmaster)) as f:
            return {self.postmaster, *map(int, f.read().split())}

    def cpu_seconds(self):
        """Reads again if a backend was reaped meanwhile, which moves its time to the postmaster."""
        while True:
            pids = self.processes()
            seconds = cpu(pids)
            if pids == self.processes():
                return seconds

    def take_counts(self, echo=False):
        """The numbers of statements and of transactions since the last call. Needs log_statement = all."""
        text = self.log.read()
        if echo:
            print(text, file=sys.stderr)
        transactions = STATEMENT.findall(text)
        return len(transactions), len(set(transactions))

    def site(self, conf):
        """Writes the configuration of this server's only site, and returns the environment for its programs."""
        home = self.dir + "/home"
        os.mkdir(home, 0o700)
        with open(os.open(home + "/.hookonce.conf", os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(conf.replace("~/", home + "/"))
        return hook.environment(HOME=home, TMPDIR=home, HOOKONCE_CONF=home + "/.hookonce.conf")


def url_of(receiver):
    return "http://127.0.0.1:%d/" % receiver.port


def forward_to(receiver):
    """The keys of an endpoint that only forwards."""
    return "builtin_handlers = off\nforward = %s\n" % url_of(receiver)


def archive_conf(database, forward=None, drains=True):
    """The archive's configuration, filled in. forward: the URL to which it sends the events; without one, it books the payments."""
    text = ARCHIVE_CONF.read_text()

    def replace_line(start, line):
        changed, count = re.subn(r"(?m)^%s.*" % re.escape(start), lambda _: line, text)
        assert count == 1, "%s has %d lines that begin with %r" % (ARCHIVE_CONF, count, start)
        return changed

    text = replace_line("database =", "database = " + database)
    text = replace_line("secret =", "secret = " + hook.SECRET)
    if forward:
        text = replace_line("# forward =", "forward = " + forward)
    else:
        text = replace_line("builtin_handlers =", "builtin_handlers = on")
    if not drains:
        text = replace_line("drain =", "")
    return text


@functools.cache
def unrelated_together(build):
    """The line with which a route that confirms gets unrelated events together. Release 2.0.0 rejects it, and does so by default."""
    line = "concurrency = unrelated"
    if build == hook.BUILD:
        return line
    with tempfile.NamedTemporaryFile("w") as conf:
        print("database = dbname=unused", hook.ENDPOINT, "forward = http://127.0.0.1:1/", line, sep="\n", file=conf, flush=True)
        check = subprocess.run([build + "/hookonce", "config", "--config", conf.name], env=hook.environment(), capture_output=True)
    return line if check.returncode == 0 else ""


def check_forwards(db, receiver, event_ids):
    """Every event has reached the receiver exactly once, and none would be sent again."""
    hook.wait_for(lambda: db.count("outbox", "sink IS NOT NULL AND published_at IS NULL") == 0, what="the forwards' results")
    received = [event_id for event_id, _ in receiver.deliveries]
    assert sorted(received) == sorted(event_ids), "sent %s, but the application got %s" % (event_ids, received)


def at_least(minimum):
    def number(text):
        if int(text) < minimum:
            raise argparse.ArgumentTypeError("must be at least %d" % minimum)
        return int(text)
    return number


def build_directory(path):
    if not os.path.exists(path + "/hookonce.fcgi"):
        raise argparse.ArgumentTypeError("%s has no hookonce.fcgi" % path)
    return os.path.abspath(path)


def argument_parser(description):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", type=build_directory, help="another build directory of hookonce to compare with")
    return parser


def builds(args):
    return {"hookonce": hook.BUILD, **({"baseline": args.baseline} if args.baseline else {})}


def cleanup_stack():
    """An ExitStack that SIGTERM closes too."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    return contextlib.ExitStack()


def print_comparison(results):
    """results has a dictionary of figures for each of builds()."""
    print("%-44s%s%s" % ("", "".join("%12s" % name for name in results), "%12s" % "ratio" * (len(results) > 1)))
    for label in results["hookonce"]:
        values = [figures[label] for figures in results.values()]
        ratio = "%12.3f" % (values[0] / values[1]) if values[1:] and values[1] else ""
        print("%-44s%s%s" % (label, "".join("%12.2f" % value for value in values), ratio))
