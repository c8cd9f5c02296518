"""This machine as a server without systemd, as make deps leaves it, in namespaces of its own. It takes seconds to create, because
it has this machine's packages; whatever it writes is lost at its end. Its only network is its loopback."""
import os
import pathlib
import subprocess
import tempfile

import hook
from container import Container

# $0 is an empty directory, and $1 the clone. bash is the first process, because it reaps orphans while it reads.
ISOLATE = """
mount -t tmpfs -o mode=755 tmpfs "$0"; cd "$0"; mkdir -p home/hookonce tools
layer() { mkdir -p "upper$1" "work$1"; mount -t overlay overlay -o "lowerdir=$1,upperdir=$0/upper$1,workdir=$0/work$1" "${2:-$1}"; }
layer "$1" home/hookonce; layer /etc; layer /usr/local; layer /var
for directory in /run /var/lib/postgresql /var/spool/cron/crontabs; do mount -t tmpfs -o mode=755 tmpfs $directory; done
mount -t tmpfs tmpfs /dev/shm; mkdir -m 1777 /run/lock; chown postgres /var/lib/postgresql
ip link set lo up; echo '127.0.0.1 localhost' >/etc/hosts
rm -rf /etc/hookonce* /etc/crontab /etc/cron.d/* /etc/init.d/hookonce /etc/rc?.d/*hookonce /var/lib/hookonce /etc/postgresql/* \\
    /etc/lighttpd/conf-*/*hookonce* /etc/lighttpd/conf-enabled/*
pg_createcluster -p 5432 "$(ls /usr/lib/postgresql | tail -n 1)" main -- --no-sync >/dev/null
for service in postgresql lighttpd apache2 nginx cron; do update-rc.d $service disable; done >/dev/null 2>&1
echo ready; read -r end
"""
# The user is root, so sudo only changes to other users. apt has no network, and checks that the packages are installed.
TOOLS = {
    "sudo": 'user=root; [ "$1" != -u ] || { user=$2; shift 2; }\nexec setpriv --reuid $user --regid $user --init-groups env SUDO_USER=me "$@"',
    "apt": 'shift; for word; do case $word in -*) ;; *) dpkg -s "$word" >/dev/null || exit ;; esac; done',
}
TLS_PROXY = """
defaults
    mode tcp
    timeout connect 60s
    timeout client 60s
    timeout server 60s
listen https
    bind 127.0.0.1:443 ssl crt /etc/localhost.pem
    server web 127.0.0.1:80
"""


def is_possible():
    return os.geteuid() == 0 and not hook.INSTRUMENTED and not subprocess.run(["unshare", "-mnipf", "true"], capture_output=True).returncode


class PrivateServer(Container):
    """Runs commands as a Container does. The user's home has the built clone, in hookonce."""

    def __init__(self):
        self.dir = tempfile.mkdtemp()
        self.env = {"HOME": self.dir + "/home", "LANG": "C.UTF-8", "MAKEFLAGS": "B=" + os.path.relpath(hook.BUILD, hook.ROOT),
                    "PATH": self.dir + "/tools:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
        self.machine = subprocess.Popen(["unshare", "--net", "--ipc", "--pid", "--fork", "--mount-proc", "--kill-child", "bash", "-ec", ISOLATE,
                                         self.dir, hook.ROOT], env=self.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.machine.stdout.readline() == "ready\n"
        self.init = subprocess.check_output(["pgrep", "-P", str(self.machine.pid)], text=True).strip()
        self.root = pathlib.Path("/proc", self.init, "root")
        for name, script in TOOLS.items():
            self.path(self.dir, "tools", name).write_text("#!/bin/sh\n%s\n" % script)
            self.path(self.dir, "tools", name).chmod(0o755)

    def remove(self):
        self.machine.communicate("\n")  # the end of its first process ends all others
        os.rmdir(self.dir)

    def path(self, absolute, *more):
        """Where the test finds a file of the server."""
        return self.root.joinpath(absolute.lstrip("/"), *more)

    def command(self, script):
        return ["nsenter", "--target", self.init, "--mount", "--net", "--ipc", "--pid", "env", "-i", "-C", self.env["HOME"],
                *("%s=%s" % pair for pair in self.env.items()), "sh", "-ec", script]

    def create_certificate(self):
        """For localhost, in /etc/localhost.pem. The server trusts it."""
        self.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost"
                 " -addext subjectAltName=DNS:localhost -keyout /etc/localhost.pem.key -out /etc/localhost.pem\n"
                 "cat /etc/localhost.pem >>/etc/ssl/certs/ca-certificates.crt")

    def serve_https(self):
        """Puts https://localhost in front of the web server."""
        self.create_certificate()
        self.path("/etc/https.cfg").write_text(TLS_PROXY)
        self.run("haproxy -D -n 100 -f /etc/https.cfg >/dev/null")
