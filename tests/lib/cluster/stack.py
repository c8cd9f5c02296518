"""The deployment of httpd-conf/cluster on loopback: three etcd members, Patroni clusters and two web hosts.

Each host has its own address and root directory. In the shipped files only addresses, ports, paths, names and
passwords are replaced, and the sections of unused clusters are left out.
"""
import base64
import concurrent.futures
import contextlib
import glob
import http.client
import json
import os
import pathlib
import random
import re
import resource
import secrets
import shlex
import signal
import socket
import ssl
import subprocess
import time
import typing
import urllib.request

import hook
import postgres
import process_tree
import servers

SHIPPED = pathlib.Path(hook.ROOT, "httpd-conf/cluster")
PACKAGES = "postgresql patroni python3-etcd python3-psycopg2 etcd-server haproxy pgbouncer nginx-light openssl".split()
PORTS = ("2379", "2380", "5001", "5002", "5432", "8008", "8080")
OWN_PATHS = re.compile(r"(?<![\w./])(?=/(?:etc/hookonce|run/|var/|dev/watchdog))")
RESTART_ALWAYS = 'while :; do "$@"; echo "exited with $?"; sleep 1; done'  # as pgbouncer.override.conf has systemd do

# Without a unique key on event_id, so that an event applied twice shows.
APPLICATION = """
CREATE TABLE orders (id bigserial PRIMARY KEY, event_id text NOT NULL);
CREATE FUNCTION place_order(event jsonb) RETURNS void LANGUAGE sql AS $$ INSERT INTO orders (event_id) VALUES (event ->> 'id') $$;
INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'checkout.session.completed', 'place_order(jsonb)')"""
EFFECTS = "SELECT event_id FROM orders UNION ALL SELECT event_id FROM ledger_entries"


def client_environment():
    """pg_dump must not be older than the server."""
    return {**os.environ, "PATH": os.pathsep.join(filter(None, (os.environ.get("PGBIN"), os.environ["PATH"])))}


def install_packages():
    subprocess.run([os.path.join(hook.TESTS, "packages.sh"), *PACKAGES], check=True)


def newer_patroni() -> bytes | None:
    """A Debian package of Patroni, if the installed version is too old."""
    installed = subprocess.run(["patroni", "--version"], check=True, stdout=subprocess.PIPE, text=True).stdout
    if [int(number) for number in re.findall(r"\d+", installed)] >= [3, 1]:
        return None
    download = subprocess.run([os.path.join(hook.TESTS, "tools/patroni_deb.sh")], stdout=subprocess.PIPE, text=True)
    if download.returncode != 0:
        raise AssertionError("%s is too old" % installed.strip())
    return pathlib.Path(download.stdout.rstrip("\n")).read_bytes()


def in_parallel(function, items):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return list(pool.map(function, items))


class Host:
    def __init__(self, stack, name, number, cluster=""):
        self.stack, self.tree, self.name, self.cluster = stack, stack.tree, name, cluster
        self.address, self.root = stack.network + str(number), stack.tree.dir + "/" + name
        self.commands, self.running = {}, {}
        for directory in ("run/postgresql", "run/hookonce", "var/log/nginx", "var/lib/nginx", "var/lib/hookonce-routes", "var/lib/postgresql",
                          "var/lib/hookonce/spool", "etc/hookonce/sites", "tmp"):
            self.tree.makedirs(self.root + "/" + directory)
        stack.check([stack.programs + "/certificate.sh", self.tree.dir + "/ca", name, self.address, "127.0.0.1"])  # the source of connections
        os.rename(self.tree.dir + "/ca/" + name, self.root + "/etc/hookonce/tls")

    def localize(self, text):
        stack = self.stack
        text = text.replace("10.0.0.0/24", "LOOPBACK").replace("127.0.0.1", self.address).replace("10.0.0.", stack.network).replace("LOOPBACK", "127.0.0.0/8")
        text = re.sub(r"\b(%s)\b" % "|".join(PORTS), lambda found: str(stack.ports[found[0]]), text)
        text = OWN_PATHS.sub(self.root, text).replace("/usr/lib/postgresql/15/bin", stack.postgres_bin)
        text = text.replace("/usr/local/lib/hookonce/cluster", stack.programs).replace("/usr/local/bin", stack.programs)
        words = {"NAME": self.name, "ADDRESS": self.address, "CLUSTER": self.cluster, **stack.passwords}
        return re.sub("@([A-Z_]+)@", lambda found: words.get(found[1], ""), text)

    def shipped(self, name):
        text = (SHIPPED / name).read_text()
        if "b" not in self.stack.clusters:
            text = re.split(r"(?m)^(?:\[b\]|listen b)$", text)[0]
        return self.localize(text)

    def install(self, name, edit=lambda text: text):
        return self.tree.write(self.root + "/etc/hookonce/" + name, edit(self.shipped(name)))

    def unit(self, name, key):
        return re.findall(r"(?m)^%s=(.*)" % key, self.shipped(name))

    def start(self, service, *command, **options):
        """Without a command, starts it again."""
        command, options = self.commands.setdefault(service, (command, options))
        with open("%s/var/log/%s.log" % (self.root, service), "ab") as log:
            self.running[service] = self.tree.start(command, stdout=log, stderr=log, **options)

    def kill(self, service):
        self.tree.kill(self.running.pop(service))


class EtcdHost(Host):
    def boot(self):
        self.start("etcd", "etcd", env=dict(re.findall(r"(?m)^(ETCD_\w+)=(.*)", self.shipped("etcd.default"))))


class DatabaseHost(Host):
    def boot(self):
        self.start("patroni", *self.stack.patroni("patroni"), self.install("patroni.yml"))

    def crash(self):
        process_tree.send(self.tree.members(self.running["patroni"]), signal.SIGSTOP)
        process_tree.kill_postgres(self.root)
        self.kill("patroni")

    @contextlib.contextmanager
    def frozen(self, patroni):
        """Connections stay open, and nothing responds. With Patroni: a suspended virtual machine; without: a hung disk."""
        for _ in range(2):  # the second time for processes forked meanwhile
            pids = (self.tree.members(self.running["patroni"]) if patroni else []) + process_tree.postgres_below(self.root)
            process_tree.send(pids, signal.SIGSTOP)
        try:
            yield
        finally:
            process_tree.send(pids, signal.SIGCONT)

    def stop_between_cycles(self) -> bool:
        """Sends SIGSTOP to Patroni, and takes it back unless Patroni was waiting for its next cycle.
        Within a cycle, its main thread waits on sockets, or for Python's global lock with a wake-up every 5 ms."""
        pid = self.running["patroni"].pid
        before, asleep = process_tree.sleeps(pid), "futex" in pathlib.Path("/proc/%d/wchan" % pid).read_text()
        time.sleep(0.3)
        if not asleep or process_tree.sleeps(pid) != before:
            return False
        os.kill(pid, signal.SIGSTOP)
        os.waitpid(pid, os.WUNTRACED)
        if process_tree.sleeps(pid) <= before + 1:  # the stop counts as one
            return True
        os.kill(pid, signal.SIGCONT)
        return False

    def api(self, path: str) -> typing.Any:
        """The response of Patroni's REST API, or None unless its status is 200."""
        url = "https://%s:%d/%s" % (self.address, self.stack.ports["8008"], path)
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError), self.stack.opener.open(url, timeout=3) as response:
            return json.load(response)
        return None

    def responds(self, check):
        """Whether one of Patroni's health checks passes."""
        return self.api(check) is not None

    def has_recorded_promotion(self) -> bool:
        """Whether etcd's history has reached this leader's timeline."""
        history, status = self.api("history"), self.api("primary")
        return bool(history and status) and history[-1][0] + 1 == status.get("timeline")

    def sql(self, database, text):
        return postgres.Connection("host=%s/run/postgresql port=%d user=postgres password=%s dbname=%s" % (
            self.root, self.stack.ports["5432"], self.stack.passwords["SUPERUSER_PASSWORD"], database)).run(text)


class WebHost(Host):
    @property
    def sites(self):
        return self.root + "/etc/hookonce/sites"

    def boot(self):
        self.install("routes.conf")
        self.start("haproxy", "haproxy", "-db", "-f", self.install("haproxy.cfg", lambda text: re.sub(r"(?m)^ +(user|group) haproxy\n", "", text)))
        self.stack.check(shlex.split(self.unit("hookonce-routes.service", "ExecStartPre")[0]))
        self.start("routes", *shlex.split(self.unit("hookonce-routes.service", "ExecStart")[0]))
        self.start("pgbouncer", "sh", "-c", RESTART_ALWAYS, "sh", "pgbouncer", self.install("pgbouncer.ini"))
        self.start("nginx", "nginx", "-e", "stderr", "-g", "daemon off;", "-c",
                   self.install("nginx.conf", lambda text: text.replace("http {", "http {" + self.localize(servers.NGINX_TEMP))))

    def start_responders(self):
        """As hookonce-fcgi.socket and two instances of its service do."""
        environment = dict(line.split("=", 1) for line in self.unit("hookonce-fcgi.override.conf", "Environment"))
        environment.update(TMPDIR=self.root + "/tmp")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(self.root + "/run/hookonce/hookonce.sock")
            listener.listen(1024)
            self.tree.own(listener.getsockname())
            for instance in "12":
                self.start("responder" + instance, self.stack.programs + "/hookonce.fcgi", stdin=listener, env=environment)

    def start_worker(self):
        self.start("worker", self.stack.programs + "/hookonce", "worker", "--config", self.sites, env={"TMPDIR": self.root + "/tmp"})

    def add_site(self, site, database, queued):
        mode = ["spool = /var/lib/hookonce/spool/" + site, "[endpoint shop]", "mode = async"] if queued else ["idle_poll = 10m", "[endpoint shop]"]
        lines = [database, *mode, "path = /webhooks/stripe", "provider = stripe", "secret = whsec_" + site]
        self.tree.write("%s/%s.conf" % (self.sites, site), OWN_PATHS.sub(self.root, "\n".join(lines) + "\n"))

    def sql(self, site, text):
        """Through this host's PgBouncer, as the site's role."""
        return postgres.Connection(OWN_PATHS.sub(self.root, self.stack.databases[site].split("=", 1)[1])).run(text)

    def pooler_restarts(self):
        return pathlib.Path(self.root, "var/log/pgbouncer.log").read_text(errors="replace").count("exited with")

    def reaches(self, site):
        with contextlib.suppress(postgres.Refused):
            return self.sql(site, "SELECT 1")


class Stack:
    def __init__(self, clusters="ab"):
        self.clusters, self.databases = clusters, {}
        self.network = "127.%d.%d." % (random.randrange(1, 255), random.randrange(256))
        self.passwords = {name + "_PASSWORD": secrets.token_hex(12) for name in ("API", "SUPERUSER", "REPLICATION", "ROUTER")}
        self.ports = {}
        while len(set(self.ports.values())) < len(PORTS):
            self.ports = {port: hook.free_port() for port in PORTS}
        self.postgres_bin = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), key=lambda path: float(path.split("/")[4])).removesuffix("/initdb")
        self.tree = process_tree.ProcessTree()
        self.programs = self.tree.dir + "/bin"

    def close(self):
        self.tree.close()

    def start(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(16384, resource.getrlimit(resource.RLIMIT_NOFILE)[1]),) * 2)
        for file in (pathlib.Path(hook.FCGI), pathlib.Path(hook.OPERATOR), *SHIPPED.glob("*.py"), SHIPPED / "init.sql", SHIPPED / "certificate.sh"):
            self.tree.write(self.programs + "/" + file.name, file.read_bytes(), 0o700)  # the servers' user may have no way into the checkout
        if package := newer_patroni():
            self.check(["dpkg-deb", "--extract", self.tree.write(self.tree.dir + "/patroni.deb", package), self.tree.dir + "/patroni"])
        self.etcd = [EtcdHost(self, "etcd%d" % n, n) for n in (1, 2, 3)]
        self.members = {cluster: [DatabaseHost(self, "%s%d" % (cluster, n), 10 * i + n, cluster) for n in (1, 2, 3)]
                        for i, cluster in enumerate(self.clusters, 1)}
        self.web = [WebHost(self, "web%d" % n, 100 + n) for n in (1, 2)]
        self.hosts = [*self.etcd, *(host for hosts in self.members.values() for host in hosts), *self.web]
        tls = ssl.create_default_context(cafile=self.tree.dir + "/ca/ca.crt")
        tls.load_cert_chain(*(self.web[0].root + "/etc/hookonce/tls/host." + part for part in ("crt", "key")))  # for etcd
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
        self.tree.write(self.programs + "/hookonce-cluster", self.web[0].shipped("hookonce-cluster.sh"), 0o700)
        self.config = self.members["a"][0].install("clusters.conf")
        for host in self.hosts:
            host.boot()
        for cluster in self.clusters:
            self.wait_until_complete(cluster)
        self.check(self.command("init"), self.passwords["ROUTER_PASSWORD"])

    def check(self, command, text=""):
        result = self.tree.run(command, text)
        if result.returncode != 0:
            raise AssertionError("%s failed:\n%s%s" % (shlex.join(command[:6]), result.stdout, result.stderr))
        return result.stdout

    def command(self, *arguments):
        return [self.programs + "/hookonce-cluster", "--config", self.config, *arguments]

    def patroni(self, program: str) -> list[str]:
        """The command for patroni or patronictl: the unpacked package's if there is one, otherwise the system's."""
        usr = self.tree.dir + "/patroni/usr"
        return ["env", "PYTHONPATH=%s/lib/python3/dist-packages" % usr, "%s/bin/%s" % (usr, program)] if os.path.isdir(usr) else [program]

    def lease_holder(self, cluster: str) -> str | None:
        """The name in the cluster's leader key: "" if the lease has expired, None if etcd does not respond."""
        url = "https://%s:%d/v3/kv/range" % (self.etcd[0].address, self.ports["2379"])
        request = {"key": base64.b64encode(b"/hookonce/%s/leader" % cluster.encode()).decode()}
        with contextlib.suppress(OSError), self.opener.open(url, json.dumps(request).encode(), timeout=3) as response:
            return "".join(base64.b64decode(entry["value"]).decode() for entry in json.load(response).get("kvs", []))
        return None

    def etcd_metrics(self, host: EtcdHost) -> bytes | None:
        with contextlib.suppress(OSError), self.opener.open("https://%s:%d/metrics" % (host.address, self.ports["2379"]), timeout=3) as response:
            return response.read()
        return None

    def reads_a_cache(self) -> bool:
        """Whether a Patroni member watches etcd, as it does to fill its cache."""
        metrics = (self.wait(lambda: self.etcd_metrics(host), "etcd's metrics") for host in self.etcd)
        return any(int(re.findall(rb"(?m)^etcd_debugging_mvcc_watcher_total (\d+)", text)[0]) for text in metrics)

    def wait(self, test, what):
        deadline = time.monotonic() + hook.PATIENCE
        while not (value := test()):
            ended = ["%s on %s" % (service, host.name) for host in self.hosts for service, process in host.running.items() if process.poll() is not None]
            if ended or time.monotonic() > deadline:
                raise AssertionError("waiting for %s: %s\n%s" % (what, ", ".join(ended) + " exited" if ended else "timed out", self.logs()))
            time.sleep(0.3)
        return value

    def logs(self):
        return "".join("== %s\n%s\n" % (file.relative_to(self.tree.dir), "\n".join(file.read_text(errors="replace").splitlines()[-8:]))
                       for file in sorted(pathlib.Path(self.tree.dir).glob("*/var/log/**/*.log")) if file.stat().st_size)

    def member(self, cluster, check, but=None):
        return self.wait(lambda: next((host for host in self.members[cluster] if host is not but and host.responds(check)), None),
                         "the %s of cluster %s" % (check, cluster))

    def leader(self, cluster, but=None):
        return self.member(cluster, "primary", but)

    def wait_until_complete(self, cluster):
        """Until both standbys stream from the leader, and one of them may be promoted."""
        def streaming():
            with contextlib.suppress(postgres.Refused):
                return self.leader(cluster).sql("postgres", "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == [("2",)]
        self.wait(streaming, "the standbys of cluster " + cluster)
        self.member(cluster, "synchronous")

    def switch_over(self, cluster):
        leader, standby = self.leader(cluster), self.member(cluster, "synchronous")
        self.check([*self.patroni("patronictl"), "-c", leader.root + "/etc/hookonce/patroni.yml", "switchover", "--force",
                    "--leader", leader.name, "--candidate", standby.name])
        return leader

    def add_sites(self, count):
        """Distributes site1, site2, ... over the clusters. Every third one has mode async and a spool."""
        self.sites = ["site%d" % n for n in range(1, count + 1)]
        for i, cluster in enumerate(self.clusters):
            sites = self.sites[i::len(self.clusters)]
            self.databases.update(zip(sites, self.check(self.command("add", "--to", cluster, *sites)).splitlines()))
        self.queued = self.sites[2::3]
        for web in self.web:
            for site in self.sites:
                web.add_site(site, self.databases[site], site in self.queued)
            for site in self.sites[-len(self.clusters):]:
                self.wait(lambda: web.reaches(site), "the route to " + site)
        self.check([self.programs + "/hookonce", "migrate", "--config", self.web[0].sites])
        in_parallel(lambda site: self.web[0].sql(site, APPLICATION), self.sites)
        for web in self.web:
            web.start_responders()
            web.start_worker()

    def locations(self):
        return [tuple(line.split("\t")[:2]) for line in self.check(self.command("list")).splitlines()]

    def query(self, sites, text):
        """The rows by (site, cluster), from every live copy of these sites, read directly from the leaders."""
        leaders = {cluster: self.leader(cluster) for cluster in self.clusters}
        copies = [(site, cluster) for site, cluster in self.locations() if site in sites]
        return dict(zip(copies, in_parallel(lambda copy: leaders[copy[1]].sql(copy[0], text), copies)))

    def effects(self):
        return [(site, event_id) for (site, _), rows in self.query(self.sites, EFFECTS).items() for event_id, in rows]

    def backlog(self):
        """The number of accepted events that are still spooled or queued."""
        spooled = sum(len(glob.glob("%s/var/lib/hookonce/spool/*/%s/*" % (web.root, state))) for web in self.web for state in ("new", "retry"))
        return spooled or sum(map(len, self.query(self.queued, "SELECT 1 FROM webhook_inbox WHERE processed_at IS NULL").values()))
