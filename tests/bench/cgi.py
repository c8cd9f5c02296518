"""The CPU time of a payment on shared hosting: the archive as plain CGI, beside php-cgi with receiver.php.
    [B=BUILD] python3 tests/bench/cgi.py [--rounds N] [--baseline BUILD]

Each site has the archive's configuration and a PostgreSQL of its own. With TLS, that takes a password, and its
certificate is verified through an intermediate CA. The host's CAs are this machine's and that one root, in a bundle
without hashed links, which is the slower case. php-cgi loads only PDO's extensions. The sites take turns at random.
"""
import contextlib
import ctypes
import os
import pathlib
import random
import resource
import shutil
import statistics
import subprocess
import tempfile
from typing import NamedTuple

import deployment
import certificates
import hook
from bench import HERE, PATH
from certificates import Certificate
from deployment import archive
from receiver import Route

PHP = ["php-cgi", "-n", "-d", "extension=pdo", "-d", "extension=pdo_pgsql"]
PR_SET_CHILD_SUBREAPER = 36
WARM_UP = 2


class Setup(NamedTuple):
    name: str
    cas: str  # "all", "one", or "" for a Unix socket
    forwards: bool


SETUPS = (Setup("TLS and a forward, the host's CAs", "all", True), Setup("TLS and a forward, one CA", "one", True),
          Setup("TLS, the host's CAs", "all", False), Setup("TLS, one CA", "one", False), Setup("Unix socket", "", False))


class Tls:
    """The files of the servers and of the clients."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.dir = stack.enter_context(tempfile.TemporaryDirectory())
        root = Certificate(self.dir, "Root")
        middle = Certificate(self.dir, "Middle", root)
        server = Certificate(self.dir, "server", middle, "IP:127.0.0.1")
        self.context = certificates.server_context(server, middle)
        for name, text in {"one": certificates.pem(root), "all": certificates.PUBLIC_CAS.read_text() + certificates.pem(root),
                           "crt": certificates.pem(server, middle), "key": server.key.read_text(),
                           "hba": "host all postgres 127.0.0.1/32 trust\nlocal all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n"}.items():
            pathlib.Path(self.dir, name).write_text(text)
        os.chmod(self.dir, 0o755)
        os.chmod(self.dir + "/key", 0o600)
        if os.getuid() == 0:
            shutil.chown(self.dir + "/key", "postgres")
        self.settings = ["ssl = on", "ssl_cert_file = '%s/crt'" % self.dir, "ssl_key_file = '%s/key'" % self.dir, "hba_file = '%s/hba'" % self.dir]


class Site:
    """build is None for php-cgi."""

    def __init__(self, stack: contextlib.ExitStack, tls: Tls, setup: Setup, build: str | None) -> None:
        self.server = deployment.Server(stack, "autovacuum = off", *tls.settings * bool(setup.cas), tcp=bool(setup.cas))
        self.db, self.application = self.server.database(build or hook.BUILD), Route(tls=tls.context)
        stack.callback(self.application.close)
        self.db.sql("CREATE ROLE me LOGIN SUPERUSER PASSWORD 'secret'")
        self.db.session.close()
        url = self.db.url + " user=me password=secret sslmode=verify-full" * bool(setup.cas)
        self.env = self.server.site(deployment.archive_conf(url, self.application.url if setup.forwards else None))
        self.env["SSL_CERT_FILE"] = cas = "%s/%s" % (tls.dir, setup.cas or "one")
        self.command, self.forwards = [build + "/hookonce.fcgi"] if build else PHP, setup.forwards
        if build is None:
            self.env.update(SCRIPT_FILENAME=HERE + "/receiver.php", REDIRECT_STATUS="200", DATABASE=url + " sslrootcert=" + cas,
                            STRIPE_WEBHOOK_SECRET=hook.SECRET)
        self.times: list[tuple[float, float]] = []

    def deliver(self) -> None:
        """Notes the milliseconds of the program, with its work after the response, and of PostgreSQL."""
        body = hook.paid("evt_%d" % len(self.times), "in_%d" % len(self.times))
        resident, program, postgres = self.server.processes(), children_seconds(), self.server.cpu_seconds()
        run = subprocess.run(self.command, env={**self.env, **hook.signed(body, path=PATH)}, input=body, capture_output=True)
        assert run.stdout.endswith((b"ok", b'"processed"}\n', b'"accepted"}\n')), run
        with contextlib.suppress(ChildProcessError):
            while True:
                os.wait()
        hook.wait_for(lambda: self.server.processes() <= resident, 30, "the end of the backends")
        self.times.append((1000 * (children_seconds() - program), 1000 * (self.server.cpu_seconds() - postgres)))

    def figures(self) -> tuple[float, float]:
        """The program's median, and PostgreSQL's mean, because its time is counted in clock ticks."""
        assert (len(self.application.requests) if self.forwards else self.db.count("ledger_entries")) == len(self.times)
        program, postgres = zip(*self.times[WARM_UP:])
        return statistics.median(program), statistics.mean(postgres)


def children_seconds() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def main() -> None:
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--rounds", type=deployment.at_least(1), default=40)
    args = parser.parse_args()
    subprocess.run([hook.TESTS + "/packages.sh", "php-cgi", "php-pgsql"], check=True)
    builds = {name: archive(build) for name, build in deployment.builds(args).items()}
    with deployment.cleanup_stack() as stack:
        tls = Tls(stack)
        sites = {(setup.name, name): Site(stack, tls, setup, build) for setup in SETUPS
                 for name, build in {**builds, "php-cgi": None}.items() if build or not setup.forwards}
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)  # so that a detached process is counted; the servers have detached already
        for _ in range(WARM_UP + args.rounds):
            for site in random.sample([*sites.values()], len(sites)):
                site.deliver()
        print("%-46s%10s%12s%10s" % ("CPU time for each event, in ms", "Program", "PostgreSQL", "Both"))
        for (setup, name), site in sites.items():
            program, postgres = site.figures()
            print("%-36s%-10s%10.1f%12.1f%10.1f" % (setup, name, program, postgres, program + postgres))
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 0)


if __name__ == "__main__":
    main()
