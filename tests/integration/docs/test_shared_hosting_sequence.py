"""Follows the shared-hosting guide and the pages that it leads to, in sequence and on one host, with their commands and edits as
printed. The host has Apache, PHP and MariaDB. The database is hosted: it has a private CA, and Supabase's search path.
The test lays out the archive from this build, in place of make dist; deploy/test_tarball.py checks the real one."""
import glob
import hashlib
import html
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tarfile
import textwrap
import unittest

import app_databases
import guides
import hook
from certificates import Certificate, pem
from debian_server import DebianServer
from host import load_modules

TARBALL = pathlib.Path(hook.ROOT, "httpd-conf/packaging/tarball")
ARCHIVE = {"bin/hookonce": hook.OPERATOR, "public_html/cgi-bin/hookonce.fcgi": hook.FCGI,
           "public_html/cgi-bin/hookonce/hookonce-page.cgi": hook.BUILD + "/hookonce-page.cgi",
           "public_html/cgi-bin/hookonce/.htaccess": TARBALL / "dashboard.htaccess", ".hookonce.conf": TARBALL / "home.conf",
           "hookonce/cron": TARBALL / "cron.sh", "hookonce.log": os.devnull,
           **{"hookonce/guides/examples/php/" + name: hook.BUILD + "/sdk/examples/php/" + name for name in ("once.php", "webhook_marks.sql")}}
CONSOLE_URL = "postgresql://shop_owner:npg_Xy12@pooler.db.test:5432/shopdb?sslmode=require&channel_binding=require"
REHEARSAL, LIVE = "whsec_" + "5d1c" * 8, "whsec_" + "a7e9" * 8
MODULES = "mpm_prefork authn_core authn_file authz_core authz_user auth_basic alias mime setenvif cgi ssl proxy proxy_fcgi".split()
SITE = load_modules(MODULES) + """
ServerName example.org
Listen 127.0.0.1:443
User me
Group me
PidFile /run/site.pid
DefaultRuntimeDir /run
ErrorLog /var/log/site.log
TypesConfig /dev/null
SSLEngine on
SSLCertificateFile {certificate.path}
SSLCertificateKeyFile {certificate.key}
DocumentRoot {home}/public_html
ScriptAlias /cgi-bin/ {home}/public_html/cgi-bin/
<Directory {home}/public_html>
    AllowOverride All
</Directory>
<Files *.php>
    SetHandler proxy:unix:/run/fpm.sock|fcgi://localhost
</Files>
"""
FPM = """[global]\nerror_log = /var/log/fpm\n[www]\nuser = me\nlisten = /run/fpm.sock\nlisten.mode = 0666\npm = static\npm.max_children = 1
php_admin_flag[opcache.enable] = off\n"""
PROJECT = ("CREATE ROLE shop_owner LOGIN PASSWORD 'npg_Xy12'", "CREATE DATABASE shopdb", "GRANT ALL ON DATABASE shopdb TO shop_owner",
           'ALTER ROLE shop_owner SET search_path = "\\$user", public, extensions')


class Section:
    """A guide's text from a heading to the next one of its level."""

    def __init__(self, guide, anchor):
        text = guides.read(guide)
        heading, = [h for h in re.finditer(r"(?m)^(##+) (.*)\n", text) if h[2].lower().replace(" ", "-") == anchor]
        self.text = re.split(r"(?m)^#{2,%d} " % len(heading[1]), text[heading.end():])[0]

    def blocks(self, language):
        return [textwrap.dedent(code) for code in re.findall(r"(?ms)^ *```%s\n(.*?)^ *```$" % language, self.text)]

    def find(self, pattern):
        found = re.search(pattern, self.text)
        assert found, "the guide no longer says %r:\n%s" % (pattern, self.text)
        return found[1]

    def follow(self, label):
        return Section(*os.path.basename(self.find(r"\[%s\]\((.*?)\)" % label)).split(".md#"))


def fill_in(file, lines):
    """Changes the lines of these keys where they stand, and removes any # before them."""
    for line in lines.splitlines():
        text, count = re.subn(r"(?m)^(# )?%s =.*" % line.split()[0], lambda _: line, file.read_text())
        assert count == 1, line
        file.write_text(text)


def replace(file, old, new):
    assert old in file.read_text(), old
    file.write_text(file.read_text().replace(old, new))


@hook.slow
class SharedHosting(unittest.TestCase):
    def setUp(self):
        if os.geteuid() != 0 or hook.SANITIZED or subprocess.run(["unshare", "-mnpf", "true"], capture_output=True).returncode:
            self.skipTest("needs the right to mount, and a build without sanitizers")
        self.host = DebianServer("apache")
        self.addCleanup(self.host.close)
        self.home, self.clone = self.host.dir / "home", self.host.dir / "clone"
        self.upload, self.uploaded = self.clone / "upload", {}
        self.host.run("echo me:x:54321:54321::$PWD/home:/bin/sh >>/etc/passwd; echo me:x:54321: >>/etc/group; install -d -o me -g me home home/public_html;"
                      "echo 127.0.0.1 example.org pooler.db.test >>/etc/hosts")
        self.start_database()
        self.start_site()

    def start_database(self):
        self.ca = Certificate(self.host.dir, "Project CA")
        tls = Certificate(self.host.dir, "db", self.ca, "DNS:pooler.db.test").dir
        (tls / "hba").write_text("local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n")
        settings = ("listen_addresses = '127.0.0.1'", "ssl = on", "password_encryption = 'scram-sha-256'", "ssl_cert_file = '%s/crt'" % tls,
                    "ssl_key_file = '%s/key'" % tls, "hba_file = '%s/hba'" % tls)
        cluster = hook.TESTS + "/tools/cluster.sh"
        self.admin = self.host.run("chown -R postgres %s; %s start $PWD/pg --no-sync %s" % (tls, cluster, shlex.join(settings))).strip()
        self.addCleanup(self.host.run, cluster + " remove $PWD/pg")
        for statement in PROJECT:
            hook.psql(self.admin, statement)

    def start_site(self):
        self.mysql = app_databases.MariaDB()
        self.addCleanup(self.mysql.close)
        self.mysql.sql("CREATE USER shop@localhost IDENTIFIED BY 'pw'; GRANT ALL ON app.* TO shop@localhost")
        public_ca = Certificate(self.host.dir, "Public CA")
        self.host.write("/etc/ssl/certs/ca-certificates.crt", pem(public_ca))
        self.host.write("site.conf", SITE.format(home=self.home, certificate=Certificate(self.host.dir, "site", public_ca, "DNS:example.org")))
        self.host.write("fpm.conf", FPM)
        self.host.run("mkdir /run/mysqld; touch /run/mysqld/mysqld.sock; mount --bind %s/data/mysql.sock /run/mysqld/mysqld.sock;"
                      "%s -y $PWD/fpm.conf >/dev/null 2>&1; apache2 -f $PWD/site.conf" % (self.mysql.directory, glob.glob("/usr/sbin/php-fpm*")[0]))
        hook.wait_for(lambda: self.request("https://example.org/")[0], what="Apache")

    def request(self, url, *options):
        out = self.host.run(shlex.join(["curl", "-s", "-w", "%{http_code}", *options, url]), code=None)
        return int(out[-3:]), out[:-3]

    def browse(self, url, *options):
        status, page = self.request(url, "-L", "-u", self.login, "-b", "cookies", "-c", "cookies", *options)
        self.assertEqual(status, 200, page)
        return page

    def cron(self, command):
        return self.host.run("cd home; exec setpriv --reuid me --regid me --clear-groups env -i HOME=$PWD PATH=/usr/bin:/bin sh -c " + shlex.quote(command))

    def ftp(self):
        """Uploads the files that are new or have changed. Each gets the server's mode."""
        for file in self.upload.rglob("*"):
            place = self.home / file.relative_to(self.upload)
            if file.is_dir():
                place.mkdir(exist_ok=True)
            elif self.uploaded.get(file) != file.read_bytes():
                self.uploaded[file] = file.read_bytes()
                shutil.copyfile(file, place)
                place.chmod(0o644)
            os.chown(place, 54321, 54321)

    def orders(self):
        return [order for order, in self.mysql.sql("SELECT session_id FROM orders ORDER BY 1")]

    def inbox(self, query):
        return hook.psql(self.admin + " dbname=shopdb options=-csearch_path=hooks", query)

    def wait_until_sent(self, count, job=None):
        def is_sent():
            if job:
                self.cron(job)
            return self.inbox("SELECT count(published_at) FROM outbox") == [(str(count),)]
        hook.wait_for(is_sent, 90, "forward %d" % count)

    def stripe_sends(self, event_id, secret):
        body = hook.event(event_id, "checkout.session.completed", {"id": "cs_" + event_id}, livemode=secret == LIVE)
        status, response = self.request(self.endpoint, "-H", "Stripe-Signature: " + hook.sign(body, secret), "-H", "Content-Type: application/json",
                                        "--data-binary", body.decode())
        return status, json.loads(response).get("error")

    def make_dist(self):
        checksums = self.clone / "checksums"
        checksums.parent.mkdir(parents=True)
        checksums.write_text("".join(hashlib.sha1(pathlib.Path(file).read_bytes()).hexdigest() + "  -\n" for name, file in ARCHIVE.items() if name.endswith("cgi")))
        with tarfile.open(self.clone / "hookonce-VERSION-linux-x86_64.tar.gz", "w:gz", compresslevel=1) as archive:
            for name, file in {**ARCHIVE, "hookonce/checksums": checksums}.items():
                member = tarfile.TarInfo(name)
                member.size = os.path.getsize(file)
                with open(file, "rb") as content:
                    archive.addfile(member, content)

    def unpack_the_archive(self):
        self.make_dist()
        self.host.run("cd clone\n" + Section("shared-hosting", "unpack-the-archive").blocks("sh")[0])

    def forward_to_your_site(self):
        section = Section("shared-hosting", "forward-to-your-site")
        examples = self.clone / section.find("`webhook_marks.sql` from `(.*?)`")
        self.mysql.sql((examples / "webhook_marks.sql").read_text() + section.find("`(CREATE TABLE .*?)`"))
        shutil.copy(examples / "once.php", self.clone / section.find("`once.php` from the same directory to `(.*?)`"))
        self.script = self.upload / "public_html" / section.find("beside it as `(.*?)`")
        self.script.write_text(section.blocks("php")[0])
        replace(self.script, "whsec_...", REHEARSAL)
        replace(self.script, "DATABASE', 'USER', 'PASSWORD", "app', 'shop', 'pw")

    def use_a_hosted_database(self, section):
        """The printed lines, with the console's URL for their placeholders, and with its other parameters."""
        shutil.copy(self.ca.path, self.upload / section.find("put `(.*?)` into `upload`"))
        place, query = CONSOLE_URL.split("?")
        query = query.replace("sslmode=require", "sslmode=" + section.find("`sslmode` to `(.*?)`"))
        lines = section.blocks("ini")[0].replace("postgresql://USER:PASSWORD@SERVER/DATABASE?sslmode=verify-full", place + "?" + query)
        self.assertIn(query, lines)
        fill_in(self.conf, lines)

    def install(self):
        section = Section("shared-hosting", "install")
        self.conf = self.upload / section.find("Edit the hidden file `(.*?)`")
        fill_in(self.conf, section.blocks("ini")[0].replace("whsec_...", REHEARSAL))
        self.use_a_hosted_database(section.follow("Hosted databases"))
        self.ftp()
        self.job = section.blocks("crontab")[0].split(None, 5)[5]
        self.assertRegex(self.cron(self.job), r"\Ahookonce: the dashboard's password is in \S+\n\Z")
        self.login = "admin:" + re.search("Password: (.*)", (self.home / section.find("download `(.*?)`")).read_text())[1]
        self.check_the_dashboard(section.find("Open `(.*?)`"))

    def check_the_dashboard(self, url):
        self.dashboard, page = url.removesuffix("setup"), self.browse(url)
        self.assertNotIn("to do", page)
        form, = [form for form in re.findall("(?s)<form.*?</form>", page) if "Send test events" in form]
        fields = ["--data-urlencode=%s=%s" % (name, html.unescape(value)) for name, value in re.findall(r'name="(\w+)"[^>]* value="(.*?)"', form)]
        result = self.browse(self.dashboard + "do", "-H", "Origin: https://example.org", *(part for field in fields for part in field.split("=", 1)))
        self.assertIn("a forged signature", result)
        self.assertNotIn("failed", re.sub("(?s)<style.*?</style>|<.*?>", " ", result).lower())
        self.assertEqual(self.orders(), [])

    def send_an_event(self):
        section = Section("shared-hosting", "send-an-event")
        trigger, crash = section.blocks("sh")[0], section.find("put `(.*?)` before the script's `foreach`")
        self.cron(trigger + trigger)
        self.wait_until_sent(1)
        self.assertEqual(self.orders(), [section.find("has one row, `(.*?)`")])
        self.assertIn("evt_1", self.browse(self.dashboard + "events"))
        replace(self.script, "foreach", crash + "foreach")
        self.ftp()
        self.cron(trigger.replace("evt_1", "evt_2"))
        hook.wait_for(lambda: "attempt 1 failed" in self.cron("bin/hookonce show evt_2"), 90, "the failed attempt")
        replace(self.script, crash, "")
        self.ftp()
        self.wait_until_sent(2, self.job)
        self.assertEqual(self.stripe_sends("evt_3", REHEARSAL), (200, None))
        self.wait_until_sent(3)

    def switch_to_live_mode(self):
        section = Section("shared-hosting", "switch-to-live-mode")
        self.cron(section.blocks("sh")[0])
        replace(self.script, REHEARSAL, LIVE)
        fill_in(self.conf, section.blocks("ini")[0].replace("whsec_...", LIVE))
        self.ftp()
        (self.home / self.conf.name).chmod(int(section.find(r"set it to (\d+)"), 8))

    def test_from_the_archive_to_a_real_payment(self):
        self.unpack_the_archive()
        self.endpoint = Section("shared-hosting", "get-a-signing-secret").find("`(https://.*?)`")
        self.forward_to_your_site()
        self.install()
        self.send_an_event()
        self.switch_to_live_mode()
        self.assertEqual(self.stripe_sends("evt_4", LIVE), (200, None))
        self.wait_until_sent(4)
        self.assertEqual(self.cron(self.job), "")
        self.cron("bin/hookonce doctor")
        self.assertEqual(self.stripe_sends("evt_5", REHEARSAL), (400, "signature_mismatch"))
        self.assertEqual(self.orders(), ["cs_evt_1", "cs_evt_2", "cs_evt_3", "cs_evt_4"])
        self.assertEqual(self.inbox("SELECT endpoint, event_id FROM webhook_inbox WHERE event_id IN ('evt_4', 'evt_5')"), [("billing", "evt_4")])
