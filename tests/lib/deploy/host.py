"""Shared hosts: another system in a directory, with a home, and a PostgreSQL that is reached by its name
over TLS with a password. Nothing is installed there but the system's own C library, and a web server if need be.
"""
import os
import re
import shutil
import socket
import struct
import subprocess
import tarfile
import tempfile
import threading

import hook
import transcript

ME = 1000  # the user id of me, whose home is /home/me
NAME = "db.example.com"
PASSWORD = "p@ss:w/o%r#d"
APACHE = ("dash", "coreutils", "apache2", "apache2-suexec-custom", "libapache2-mod-fcgid", "php-cgi", "php-fpm")
# As Red Hat has it: what is not there (sss) must not be in the way.
NSSWITCH = "passwd: sss files systemd\ngroup: sss files systemd\nhosts: files dns myhostname\n"
# One site, as a provider sets it up: programs run as the user, and the server's log is root's. In one folder
# .htaccess may do more than elsewhere.
SITE = """
ServerName example.com
Listen 127.0.0.1:%(port)d
PidFile /run/apache2.pid
DefaultRuntimeDir /run
ErrorLog /var/log/apache2/error.log
User www-data
Group www-data
%(modules)s
<IfModule mod_cgid.c>
    ScriptSock /run/cgisock
</IfModule>
FcgidIPCDir /run/fcgid
FcgidProcessTableFile /run/fcgid/table
TypesConfig /dev/null
<Directory />
    Require all denied
</Directory>
<VirtualHost *>
    SuexecUserGroup me me
    DocumentRoot /home/me/public_html
    ScriptAlias /cgi-bin/ /home/me/public_html/cgi-bin/
    ScriptAlias /php/ /home/me/public_html/php/
    <Directory /home/me/public_html>
        Require all granted
        AllowOverride AuthConfig FileInfo Indexes Limit
        AddHandler php .php
        Action php /php/run
    </Directory>
    <Directory /home/me/public_html/free>
        AllowOverride All
    </Directory>
</VirtualHost>
"""
MODULES = ("mpm_event authn_core authn_file authz_core authz_user auth_basic alias actions mime env setenvif rewrite suexec cgid fcgid").split()


def load_modules(names):
    return "\n".join("LoadModule %s_module /usr/lib/apache2/modules/mod_%s.so" % (name, name) for name in names)


class Names(threading.Thread):
    """A name server of its own on loopback, which knows one name."""

    def __init__(self):
        super().__init__(daemon=True)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.address = "127.%d.%d.53" % divmod(os.getpid() % 65000 + 300, 256)
        self.socket.bind((self.address, 53))
        self.asked = []
        self.start()

    def run(self):
        while True:
            question, who = self.socket.recvfrom(512)
            if not question:
                return
            name, at = [], 12
            while question[at]:
                name.append(question[at + 1:at + 1 + question[at]].decode("latin-1"))
                at += question[at] + 1
            kind = struct.unpack("!H", question[at + 1:at + 3])[0]
            self.asked.append(".".join(name))
            known = self.asked[-1].lower() == NAME
            found = struct.pack("!HHHIH4s", 0xc00c, 1, 1, 60, 4, b"\x7f\0\0\1") if known and kind == 1 else b""
            self.socket.sendto(question[:2] + struct.pack("!HHHHH", 0x8180 if known else 0x8183, 1, bool(found), 0, 0) +
                               question[12:at + 5] + found, who)

    def stop(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.sendto(b"", (self.address, 53))
        self.join()
        self.socket.close()


class Cluster:
    """PostgreSQL on loopback alone, for users with a password over TLS."""

    def __init__(self):
        self.dir, self.port = hook.SERVER + "-tls", hook.free_port()
        folder = subprocess.run([hook.TESTS + "/tools/cluster.sh", "folder", self.dir], check=True, capture_output=True, text=True).stdout.strip()
        self.certificate, self.key = folder + "/server.crt", folder + "/server.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + NAME, "-addext",
                        "subjectAltName=DNS:" + NAME, "-keyout", self.key, "-out", self.certificate],
                       check=True, capture_output=True)
        with open(folder + "/hba", "w") as f:
            f.write("local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n")
        for name in ("server.key", "hba"):
            if os.getuid() == 0:
                shutil.chown(folder + "/" + name, "postgres")
        hook.cluster("start", self.dir, "--no-sync", "listen_addresses = '127.0.0.1'", "port = %d" % self.port, "ssl = on",
                     "ssl_cert_file = '%s'" % self.certificate, "ssl_key_file = '%s/server.key'" % folder,
                     "hba_file = '%s/hba'" % folder)
        self.server = "host=%s/sock port=%d user=postgres dbname=postgres" % (folder, self.port)
        hook.psql(self.server, "CREATE ROLE me LOGIN PASSWORD '%s'" % PASSWORD)

    def database(self):
        """One that belongs to the user, as a panel makes it: empty."""
        db = hook.Database(migrate=False, server=self.server, options="OWNER me")
        db.public = "postgresql://me:%s@%s:%d/%s?sslmode=verify-full&sslrootcert=/home/me/ca.pem" % (
            re.sub(r"\W", lambda c: "%%%02X" % ord(c[0]), PASSWORD), NAME, self.port, db.name)
        return db

    def stop(self):
        hook.cluster("remove", self.dir)


class Host:
    """A release in a folder of its own. names: the Names that it asks; authority: the certificate that it trusts."""
    site, modules = SITE, MODULES

    def __init__(self, release, names, authority, packages=()):
        self.dir = tempfile.mkdtemp(prefix="hookonce-", dir="/var/tmp")
        self.server = None
        os.chmod(self.dir, 0o755)
        self.install(release, packages)
        for folder in ("home/me/public_html", "run/fcgid", "var/log/apache2"):
            os.makedirs(self.path(folder), exist_ok=True)
        shutil.copy("/usr/share/base-passwd/passwd.master", self.path("etc/passwd"))
        shutil.copy("/usr/share/base-passwd/group.master", self.path("etc/group"))
        self.write("etc/passwd", "me:x:%d:%d::/home/me:/bin/sh\n" % (ME, ME), "a")
        self.write("etc/group", "me:x:%d:\n" % ME, "a")
        self.write("etc/nsswitch.conf", NSSWITCH)
        self.write("etc/resolv.conf", "nameserver %s\n" % names.address)
        shutil.copy(authority, self.path("home/me/ca.pem"))
        subprocess.run(["chown", "-R", "%d:%d" % (ME, ME), self.path("home/me")], check=True)
        shutil.chown(self.path("run/fcgid"), "www-data")
        os.chmod(self.path("var/log/apache2"), 0o700)

    def install(self, release, packages):
        mirror = subprocess.run([hook.TESTS + "/tools/mirror.sh", "Debian", release], check=True, capture_output=True, text=True).stdout.strip()
        subprocess.run(["mmdebstrap", "--quiet", "--variant=extract", "--include=" + ",".join(
            ("base-files", "libc6", *packages)), release, self.dir, mirror], check=True)

    def install_busybox(self) -> None:
        """Adds a shell and the utilities that the host lacks, as one static program."""
        shutil.copy("/bin/busybox", self.path("bin"))
        self.run("/bin/busybox", "--install", "-s", "/bin", user=0).check_returncode()

    def path(self, path):
        return os.path.join(self.dir, path.lstrip("/"))

    def write(self, path, text, how="w", mode=None):
        """A file of root's; below /home/me it is the user's."""
        os.makedirs(os.path.dirname(self.path(path)), exist_ok=True)
        with open(self.path(path), how) as f:
            f.write(text)
        if mode is not None:
            os.chmod(f.name, mode)
        if path.startswith("home/me/"):
            os.chown(f.name, ME, ME)

    def read(self, path):
        with open(self.path(path)) as f:
            return f.read()

    def unpack(self, archive):
        """As the user does it, in the home."""
        subprocess.run(["setpriv", "--reuid", str(ME), "--regid", str(ME), "--clear-groups", "tar", "-C", self.path("home/me"), "-xzf", "-"],
                       check=True, stdin=open(archive, "rb"))

    def upload(self, archive: str | os.PathLike) -> None:
        """FTP gives every file mode 644."""
        self.unpack(archive)
        with tarfile.open(archive) as members:
            for member in members:
                os.chmod(self.path("home/me/" + member.name), 0o755 if member.isdir() else 0o644)

    def fill(self, database):
        """Types the two values into the configuration, and turns the ledger on, in which the tests count payments."""
        text = self.read("home/me/.hookonce.conf").replace("builtin_handlers = off\n", "")
        text = re.sub("(?m)^database =$", "database = " + database, text)
        self.write("home/me/.hookonce.conf", re.sub("(?m)^secret =$", "secret = " + hook.SECRET, text))

    def run(self, *command, user=ME):
        """A command as cron runs it."""
        return subprocess.run(self.mounted(["chroot", "--userspec=%d:%d" % (user, user), self.dir, *command]), capture_output=True, text=True,
                              env={"PATH": "/usr/sbin:/usr/bin:/bin", "HOME": "/home/me"}, timeout=hook.PATIENCE)

    def cgi(self, body, program="/home/me/public_html/cgi-bin/hookonce.fcgi"):
        return hook.cgi({"PATH": "/usr/sbin:/usr/bin:/bin"}, hook.signed(body, path="/webhooks/stripe"), body, program="chroot",
                        argv=["--userspec=%d:%d" % (ME, ME), self.dir, program])

    def mounted(self, command, *namespaces):
        """Wraps a command so that the host has /proc and /dev while it runs."""
        return ["unshare", "--mount", *namespaces, "sh", "-euc", 'mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; exec "$@"', self.dir, *command]

    def apache(self, port):
        """Configures the site, and returns the command that serves it."""
        os.symlink("suexec-custom", self.path("usr/lib/apache2/suexec"))
        self.write("etc/apache2/suexec/www-data", "/home\npublic_html\n")
        self.write("etc/apache2/site.conf", self.site % {"port": port, "modules": load_modules(self.modules)})
        return ["chroot", self.dir, "/usr/sbin/apache2", "-f", "/etc/apache2/site.conf"]

    def serve(self):
        """Starts Apache with the site; returns its port."""
        port = hook.free_port()
        # in namespaces of its own, so that no mount and no process outlives it
        self.server = subprocess.Popen(self.mounted([*self.apache(port), "-DFOREGROUND"], "--pid", "--fork", "--kill-child"),
                                       env={"PATH": os.environ["PATH"]}, stdin=subprocess.DEVNULL, start_new_session=True)

        def listens():
            if self.server.poll() is not None:
                raise AssertionError("apache2 ended: " + self.read("var/log/apache2/error.log"))
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", port)) == 0
        hook.wait_for(listens, 20, "apache2")
        return port

    def stop_serving(self):
        """Also ends all that the web server has started."""
        if self.server is not None:
            self.server.kill()
            self.server.wait()

    def stop(self):
        self.stop_serving()
        if os.path.exists(self.path("var/log/apache2/error.log")):
            with open(self.path("var/log/apache2/error.log"), "rb") as log:
                transcript.add_log("Apache's error log", log.read())
        subprocess.run(["rm", "-rf", "--one-file-system", self.dir], check=True)
