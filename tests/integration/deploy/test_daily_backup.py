"""hookonce backup on a server with cron, and with the PostgreSQL of PGBIN. test_boot_bundle.py covers systemd and the mailed alert."""
import json
import os
import re
import subprocess
import time
import unittest

import first_hour
import guides
import hook
import private_server

DUMPS, STATE, SOCKETS = "/var/backups/hookonce", "/var/lib/hookonce-backup/state", "/var/run/postgresql"
DATABASE = "postgresql:///billing?host=" + SOCKETS
RESTORES = r"^the newest dump restores, and its last event arrived at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d\n$"
# A server that was built from source, beside Debian's programs of another version.
OWN_SERVER = """
ln -s %s /usr/local/pgsql; cd /var/lib/postgresql
sudo -u postgres /usr/local/pgsql/bin/initdb --no-sync --auth-local=peer --auth-host=md5 own
sudo -u postgres /usr/local/pgsql/bin/pg_ctl -D own -l log -o '-k /var/run/postgresql' start
"""
# What an earlier release's guide had its readers install.
OLD_SCRIPT = """
install -d -m 700 -o postgres /var/backups/hookonce
cat >/etc/cron.daily/hookonce-backup <<'EOF'
#!/bin/sh -e
cd /var/backups/hookonce
runuser -u postgres -- pg_dump -Fc -d billing -f new.dump
mv new.dump "day-$(date +%u).dump"
EOF
chmod 755 /etc/cron.daily/hookonce-backup
"""
# A constraint's function runs for each row that is restored.
CONSTRAINT = """
CREATE TABLE extra (n int); INSERT INTO extra VALUES (1);
CREATE FUNCTION checked() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    IF current_database() <> 'billing' THEN %s; END IF; RETURN true; END $$;
ALTER TABLE extra ADD CHECK (public.checked())"""
PUBLIC_ADDRESS = """
ip address add 203.0.113.5/32 dev lo
openssl req -x509 -nodes -subj /CN=db -addext subjectAltName=IP:203.0.113.5 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout /etc/db.key -out /etc/db.crt
chown postgres /etc/db.key; chmod 644 /etc/db.crt
python3 - <<'EOF' >/dev/null 2>&1
import os, select, socket
listener = socket.create_server(("203.0.113.5", 6543))
if pid := os.fork():
    open("relay.pid", "w").write(str(pid))
    raise SystemExit
while True:
    client = listener.accept()[0]
    if os.fork() == 0:
        server = socket.create_connection(("127.0.0.1", 5432))
        while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
            (server if source is client else client).sendall(data)
        raise SystemExit
    client.close()
EOF
"""
POOLER = """[databases]
billing = host=127.0.0.1 user=keeper password='p@ss word'
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir =
auth_type = any
pool_mode = %s
logfile = /var/lib/postgresql/pooler.log
pidfile = /var/lib/postgresql/pooler.pid
"""


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class DailyBackup(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.host = private_server.PrivateServer()
        cls.addClassCleanup(cls.host.remove)
        programs = os.environ.get("PGBIN", "")
        has_own = programs != "" and os.path.exists(programs + "/pg_dump")  # npm's builds have only the server
        cls.host.run(OWN_SERVER % os.path.dirname(programs) if has_own else "update-rc.d postgresql enable; service postgresql start")
        cls.path = "PATH=/usr/local/pgsql/bin:$PATH PGHOST=%s; export PGHOST\n" % SOCKETS
        said = cls.host.run("make -s -C hookonce install; echo %s >secret\nhookonce setup --yes --start --endpoint billing --path %s"
                            " --secret file:secret --database '%s'" % (hook.SECRET, first_hour.PATH, DATABASE))
        cls.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()
        cls.host.run("service cron stop; hookonce trigger stripe invoice.paid")  # most tests run cron's command themselves
        cls.host.run("cd /; sudo -u postgres psql -c \"ALTER ROLE hookonce PASSWORD 'p@ss word'; CREATE ROLE keeper LOGIN SUPERUSER PASSWORD 'p@ss word'\"")
        cls.conf = cls.host.path("/etc/hookonce.conf").read_text()

    def setUp(self):
        self.addCleanup(self.host.run, "rm -rf %s /etc/cron.daily/hookonce-backup; hookonce backup disable" % DUMPS)
        self.addCleanup(self.use_database, DATABASE)

    def sql(self, statements, undo=None):
        if undo:
            self.addCleanup(self.sql, undo)
        return self.host.run("cd /; sudo -u postgres psql -XAtq -v ON_ERROR_STOP=1 billing <<'SQL'\n%s\nSQL" % statements).strip()

    def use_database(self, url):
        self.host.path("/etc/hookonce.conf").write_text(re.sub(r"(?m)^database = .*", "database = " + url, self.conf))

    def backup(self, command, code=0):
        return self.host.run("hookonce backup " + command, code)

    def start(self, command):
        """Returns the process that waits for the command, whose pid is in the server's file pid."""
        process = subprocess.Popen(self.host.command("echo $$ >pid; exec hookonce backup " + command),
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(lambda: process.poll() is None and self.host.run("kill $(cat pid)", code=None))
        return process

    def files(self):
        return self.host.run("cd %s; find . -mindepth 1 -printf '%%P %%i %%s %%l\\n' | sort" % DUMPS)

    def dumps(self):
        return sorted(file.name for file in self.host.path(DUMPS).glob("2*Z.dump"))

    def unconfirmed(self):
        return sorted(file.name for file in self.host.path(DUMPS).glob("2*Z.unconfirmed.dump"))

    def confirmed_files(self):
        return [line for line in self.files().splitlines() if ".unconfirmed.dump " not in line]

    def events_in(self, dump):
        return self.host.run(self.path + "pg_restore -a -t webhook_inbox -f - %s/%s" % (DUMPS, dump))

    def age(self, hours):
        """Moves the times of the state into the past."""
        times, error = self.host.path(STATE).read_text().split("\n", 1)
        self.host.path(STATE).write_text(" ".join(str(max(0, int(moment) - hours * 3600)) for moment in times.split()) + "\n" + error)

    def run_cron_job(self):
        command, = re.findall(r"(?m)^\d+ \* \* \* \*  root  (.*) \| logger", self.host.path("/etc/cron.d/hookonce-backup").read_text())
        return self.host.run("env -i PATH=/usr/bin:/bin sh -c '%s'" % command, code=None)

    def hookonce(self, user, command):
        return self.host.run("cd /; sudo -u %s hookonce %s" % (user, command), code=None)

    def findings(self, user="root"):
        return [f for f in json.loads(self.hookonce(user, "status --json"))["findings"] if f["subject"] == "backup"]

    def assertFinding(self, severity, detail=""):
        """Guarantee 9: all views agree. severity None: there is no finding."""
        expected = [("backup_failing", severity)] if severity else []
        page = self.host.curl("/hookonce/dashboard/", "-u", self.login)[1]
        self.assertIn("data-status", page)
        self.assertEqual(re.findall(r'data-code="(backup\w+)" data-severity="(\w+)"', page), expected)
        self.assertIn(detail, page)
        for user in "root", "hookonce":
            self.assertEqual([(f["code"], f["severity"]) for f in self.findings(user)], expected)
            self.assertEqual(re.findall(r'hookonce_findings{code="(backup\w+)",severity="(\w+)"', self.hookonce(user, "status --prometheus")), expected)
            self.assertEqual("[backup_failing]" in self.hookonce(user, "status --check"), severity == "warning")
            self.assertIn(detail, self.hookonce(user, "causes"))

    def create_held_table(self):
        self.sql("CREATE TABLE IF NOT EXISTS held ()", "SET client_min_messages = warning; DROP TABLE IF EXISTS held")

    def hold_dumps(self):
        """Makes pg_dump wait for a lock. Returns the function that releases it."""
        self.create_held_table()
        return self.lock_held_table("billing")

    def lock_held_table(self, database):
        holder = subprocess.Popen(self.host.command("cd /; exec sudo -u postgres psql -XAtq " + database), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        holder.stdin.write("BEGIN; LOCK held; SELECT 'locked';\n")
        holder.stdin.flush()
        self.assertEqual(holder.stdout.readline(), "locked\n")
        self.addCleanup(lambda: holder.returncode is not None or holder.communicate())
        return holder.communicate

    def await_pg_dump(self, user):
        hook.wait_for(lambda: self.host.run("pgrep -u %s -f '^[^ ]*/pg_dump --format'" % user, code=None), 60, "pg_dump")

    def has_scratch_server(self):
        return self.host.run("pgrep -f '^[^ ]*/postgres -D data|^postgres: verifier'", code=None) != ""

    def assertNoScratch(self):
        self.assertEqual(self.host.run("ls /var/lib/hookonce-backup"), "state\n")
        self.assertFalse(self.has_scratch_server())

    def hide_local_server(self):
        """The server is then like one on another host: postgres cannot log in to it by a socket."""
        data, rules = self.sql("SHOW data_directory"), self.host.path(self.sql("SHOW hba_file"))

        def write(text, is_rejected):
            rules.write_text(text)
            self.host.run("kill -HUP $(head -n 1 %s/postmaster.pid)" % data)
            hook.wait_for(lambda: ("rejects" in self.host.run("cd /; sudo -u postgres psql billing -c ''", code=None)) == is_rejected, 60, "the rules")
        self.addCleanup(write, rules.read_text(), False)
        write("local billing postgres reject\n" + rules.read_text(), True)

    def test_enable_verify_and_disable(self):
        self.assertIn("is disabled", self.backup(""))
        self.assertIn("no dump yet", self.backup("verify", code=1))
        self.assertIn("with sudo", self.hookonce("hookonce", "backup enable"))
        self.assertIn("cron is stopped", self.host.run("umask 077; hookonce backup enable"))
        self.assertRegex(self.backup("verify"), RESTORES)
        self.assertNoScratch()
        self.assertEqual(self.host.run("stat -Lc '%%U %%a' %s %s/latest.dump /etc/cron.d/hookonce-backup" % (DUMPS, DUMPS)), "root 700\nroot 600\nroot 644\n")
        self.assertIn("its newest dump is from", self.hookonce("hookonce", "backup"))
        self.assertFinding(None)
        major = str(int(self.sql("SHOW server_version_num")) // 10000)
        self.assertEqual(re.findall(r"(?:database|pg_dump) version: (\d+)", self.host.run(self.path + "pg_restore -l %s/latest.dump" % DUMPS)), [major] * 2)
        before = self.files()
        self.age(72)
        self.backup("disable")
        self.assertFinding(None)
        self.assertEqual((self.files(), self.host.run("find /etc/cron.d /var/lib -maxdepth 1 -name hookonce-backup")), (before, ""))

    def test_cron_dumps_once_a_day_and_catches_up(self):
        day = time.localtime().tm_yday
        self.backup("enable")
        self.assertTrue(self.run_cron_job() == "" or time.localtime().tm_yday != day)
        self.age(47)
        self.assertFinding(None)
        self.age(1)
        self.assertFinding("warning", "its timer or cron job has finished no dump since")
        self.host.run("sed -i 's/^43 /* /' /etc/cron.d/hookonce-backup; service cron start")
        self.addCleanup(self.host.run, "service cron stop")
        hook.wait_for(lambda: not self.findings(), 180, "cron")
        self.assertFinding(None)

    def test_a_failure_keeps_every_dump_and_is_reported(self):
        self.backup("enable")
        self.host.run("cd %s; for day in 1 2 3 4 5 6 7 8 9; do echo old >2020-01-0${day}T000000Z.dump; done" % DUMPS)
        before = self.files()
        self.sql("CREATE DATABASE empty", "DROP DATABASE empty WITH (FORCE)")
        self.use_database(DATABASE.replace("billing", "empty"))
        self.assertIn("has no inbox", self.backup("run", code=1))
        self.assertIn("has no inbox", self.run_cron_job())  # although today has a dump
        self.use_database(DATABASE)
        self.assertFinding("ok", "has no inbox")
        self.age(48)
        self.assertFinding("warning", "has no inbox")
        self.assertEqual(self.files(), before)
        self.host.run("hookonce " + self.findings()[0]["command"])
        self.assertFinding(None)
        self.assertEqual(len(self.dumps()), 7)
        self.assertIn("2020-01-09T000000Z.dump", self.dumps())

    def test_a_first_dump_that_fails_is_seen_at_once_and_later(self):
        self.use_database(DATABASE.replace("billing", "missing"))
        self.assertRegex(self.backup("enable", code=1), '(?s)"missing" does not exist.*is enabled, but this dump has failed')
        self.age(48)
        self.backup("enable", code=1)
        self.use_database(DATABASE)
        self.assertFinding("warning", "does not exist")
        self.host.path(STATE).write_text("damaged")
        self.assertFinding("warning", "cannot be read")

    def new_site(self):
        """Switches to a database of its own, without events."""
        self.sql("DROP DATABASE IF EXISTS site WITH (FORCE)", "DROP DATABASE IF EXISTS site WITH (FORCE)")
        self.use_database(DATABASE.replace("billing", "site"))
        return self.host.run("hookonce setup --yes --endpoint billing")

    def site_sql(self, statements):
        return self.sql("\\connect site\n" + statements)

    def store(self, prefix, count, days=0):
        self.site_sql("""INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)
                         SELECT 'stripe', 'billing', '%s' || n, 'a', '{"customer": "cus_1"}', at, at, 'processed'
                           FROM generate_series(1, %d) AS n, LATERAL (SELECT now() - interval '%d days' AS at) AS t""" % (prefix, count, days))

    def assertLost(self, counts):
        before = self.confirmed_files()
        said = self.backup("run", code=1)
        self.assertIn("has lost %s events" % counts, said)
        self.assertIn("the new dump is %s/%s" % (DUMPS, self.unconfirmed()[-1]), said)
        self.assertEqual(self.confirmed_files(), before)
        self.assertEqual([f["severity"] for f in self.findings()], ["warning"])
        self.assertNotIn("backup enable", self.hookonce("root", "causes"))
        self.assertNoScratch()

    def restore_site(self, dump):
        self.host.run("cd /; sudo -u postgres dropdb --force site; sudo -u postgres createdb site; cat %s | sudo -u postgres pg_restore -d site" % dump)

    def test_a_new_inbox_never_replaces_the_dumps(self):
        """It has more events than the lost one, some with the same ids, and some from before a jump of the clock."""
        self.assertNotIn("dumps of an earlier", self.new_site())
        self.store("evt_", 3)
        self.store("future_", 1, days=-3650)
        self.backup("enable")
        self.host.run("cd %s; for day in 1 2 3 4 5 6 7 8 9; do cp -L latest.dump 2020-01-0${day}T000000Z.dump; done" % DUMPS)
        self.host.path(STATE).write_text("{0} {0}\n\n".format(int(time.time())))  # as release 1.10.0 writes it
        self.assertIn("dumps of an earlier", self.new_site())
        self.store("evt_", 10)
        self.store("past_", 10, days=3650)
        self.assertLost("4 of the 4")
        self.site_sql("DELETE FROM webhook_inbox WHERE event_id ~ '^past_'")
        self.host.run("cd /; sudo -u postgres hookonce migrate --restored --database postgresql:///site")
        self.backup("disable")
        self.backup("enable", code=1)
        self.assertLost("4 of the 4")
        self.assertFinding("warning", "has lost 4 of the 4 events")
        kept = self.dumps()
        self.host.run(guides.blocks("backup", "If the database has lost events")[0])
        self.assertFinding(None)
        self.assertEqual(sorted(file.name for file in self.host.path(DUMPS).glob("kept-*/2*Z.dump")), kept)
        self.restore_site(DUMPS + "/kept-*/latest.dump")  # the owner has second thoughts
        self.assertLost("10 of the 10")
        self.host.run("cd /; sudo -u postgres hookonce migrate --restored --database postgresql:///site; hookonce backup run")

    def test_a_loss_stays_until_it_is_restored(self):
        """The site is quiet. Neither a redaction nor a later purge of other events explains its loss, and damage does not hide it."""
        self.new_site()
        self.store("old_", 5, days=100)
        self.backup("enable")
        self.host.run("cp -L %s/latest.dump /var/good.dump; hookonce purge" % DUMPS)
        self.site_sql("TRUNCATE webhook_inbox")
        self.assertLost("5 of the 5")
        self.age(24 * 40)
        self.store("later_", 9, days=500)
        self.assertIn("9 receipts deleted", self.host.run("hookonce purge"))
        self.assertLost("5 of the 5")
        self.host.run("cd %s; rm latest.dump; echo damaged >latest.dump" % DUMPS)
        self.assertLost("5 of the 5")
        self.restore_site("/var/good.dump")
        self.backup("run")
        self.assertEqual(self.findings(), [])

    def test_a_partial_loss_needs_a_restore(self):
        """Only the restore since the previous dump counts."""
        migrate = "cd /; sudo -u postgres hookonce migrate --restored --database postgresql:///site"
        self.new_site()
        self.store("first_", 3)
        self.host.run(migrate + "; hookonce backup enable; cp -L %s/latest.dump /var/older.dump" % DUMPS)
        self.store("second_", 2)
        self.backup("run")
        self.restore_site("/var/older.dump")
        self.assertLost("2 of the 5")
        self.host.run(migrate)
        self.backup("run")
        self.site_sql("DELETE FROM webhook_inbox WHERE event_id = 'first_1'")
        self.assertLost("1 of the 3")

    def test_a_suspected_loss_never_costs_the_new_dump(self):
        """The schedule goes on, once a day. A second loss does not replace the dump with the events in between."""
        day = time.localtime().tm_yday
        self.new_site()
        self.store("first_", 2)
        self.backup("enable")
        self.host.run("cd %s; for day in 1 2 3 4 5 6 7 8 9; do cp -L latest.dump 2020-01-0${day}T000000Z.dump;"
                      " cp -L latest.dump 2020-02-0${day}T000000Z.unconfirmed.dump; done" % DUMPS)
        self.host.path(STATE).write_text("{0} {0} 0\n\n".format(int(time.time()) - 86400 * 2))  # as release 1.11.0 writes it
        confirmed = self.confirmed_files()
        self.site_sql("TRUNCATE webhook_inbox")
        self.store("second_", 1)
        self.assertIn("has lost 2 of the 2", self.run_cron_job())
        *old, second = self.unconfirmed()
        self.assertEqual([name[:10] for name in old], ["2020-02-0%d" % n for n in range(5, 10)])  # two newer dumps make seven
        self.assertFinding("warning", "the newest dump is kept")
        self.assertIn("is unconfirmed", self.backup(""))
        before = self.files()
        self.assertTrue((self.run_cron_job(), self.files()) == ("", before) or time.localtime().tm_yday != day)

        self.site_sql("TRUNCATE webhook_inbox")
        self.store("third_", 1)
        self.age(48)
        hook.wait_for(lambda: time.strftime("%FT%H%M%SZ", time.gmtime()) > second, 5, "another name")
        self.assertIn("has lost 2 of the 2", self.run_cron_job())
        self.assertIn("second_1", self.events_in(second))
        self.assertIn("third_1", self.events_in(self.unconfirmed()[-1]))
        self.assertEqual(self.confirmed_files(), confirmed)

        self.restore_site(DUMPS + "/latest.dump")
        hook.wait_for(lambda: time.strftime("%FT%H%M%SZ", time.gmtime()) > self.unconfirmed()[-1], 5, "another name")
        self.backup("run")
        self.assertEqual((self.findings(), len(self.dumps())), ([], 7))
        self.assertIn(second, self.unconfirmed())

    def test_a_comparison_that_fails_keeps_both_dumps(self):
        self.new_site()
        self.backup("enable")
        before = self.confirmed_files()
        self.store("new_", 1)
        self.host.run("mount --bind /bin/false /usr/bin/join")
        try:
            self.backup("run", code=1)
        finally:
            self.host.run("umount /usr/bin/join")
        self.assertIn("new_1", self.events_in(self.unconfirmed()[-1]))
        self.assertEqual(self.confirmed_files(), before)
        self.assertFinding("ok", "the newest dump is kept")
        self.age(48)
        self.assertFinding("warning", "the newest dump is kept")
        self.run_cron_job()
        self.assertFinding(None)

    def test_the_comparison_takes_linear_time(self):
        """A large event and a column of the site's own do not hide a loss either."""
        def cpu_seconds(command):
            return sum(map(float, self.host.run(self.path + "cd /; bash -c 'TIMEFORMAT=\"%%U %%S\"; time %s >/dev/null'" % command).split()))
        self.new_site()
        self.store("evt_", 3)
        self.backup("enable")
        self.site_sql("""ALTER TABLE webhook_inbox ADD note text DEFAULT E'\\\\.';
                         UPDATE webhook_inbox SET payload = jsonb_build_array(repeat('x', 20000000)), raw_body = repeat('x', 20000000)::bytea
                          WHERE event_id = 'evt_2'""")
        self.assertLess(cpu_seconds("hookonce backup run"), 2 + 10 * cpu_seconds("runuser -u postgres -- pg_dump -Fc site"))
        self.site_sql("DELETE FROM webhook_inbox WHERE event_id = 'evt_2'")
        self.assertLost("1 of the 3")

    def test_a_healthy_site_loses_nothing(self):
        self.new_site()
        self.backup("enable")
        self.new_site()  # it had no events
        for prefix, days in ("expired_", 500), ("old_", 100), ("month_", 40), ("week_", 7), ("today_", 0):
            self.store(prefix, 2, days)
        for change in ("true", "hookonce purge", "psql site -c \"DELETE FROM webhook_inbox WHERE event_id ~ '^old'\"", "hookonce erase --yes cus_1",
                       "psql -c \"ALTER DATABASE site SET timezone = 'Asia/Kathmandu'\"", "hookonce purge --payload 1d --keys 1d --force",
                       "hookonce purge --payload 1s --keys 1s --force", "true"):
            self.host.run("cd /; " + change.replace("psql", "sudo -u postgres psql"))
            self.backup("run")
        self.assertEqual((self.site_sql("SELECT count(*) FROM webhook_inbox"), self.findings()), ("0", []))

    def test_a_disk_without_symbolic_links(self):
        self.assertIn("symbolic link", self.host.run("strace -o /dev/null -e inject=symlink,symlinkat:error=EOPNOTSUPP hookonce backup run", code=1))
        self.assertEqual((self.confirmed_files(), len(self.unconfirmed())), ([], 1))

    def test_a_hung_run_ends_by_itself(self):
        """Its pg_dump does not even react to SIGTERM."""
        self.backup("enable")
        before = self.files()
        self.hold_dumps()
        self.host.run("echo +0 >/var/clock; chmod 644 /var/clock")
        faked = "LD_PRELOAD=$(ls /usr/lib/*/faketime/libfaketime.so.1) FAKETIME_TIMESTAMP_FILE=/var/clock FAKETIME_NO_CACHE=1 hookonce backup run"
        with subprocess.Popen(self.host.command(faked), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as run:
            self.await_pg_dump("postgres")
            self.host.run("kill -STOP $(pgrep -u postgres -f '^[^ ]*/pg_dump --format'); echo +21h >/var/clock.new; chmod 644 /var/clock.new; mv /var/clock.new /var/clock")
            self.assertIn("has not finished in 20 hours", run.communicate(timeout=120)[0])
        self.assertEqual((self.files(), self.host.run("pgrep -x pg_dump", code=1)), (before, ""))

    def test_other_configurations(self):
        """One is a separate role's, whose user cannot read the main file. Another is a second site's."""
        def run(name, command):
            return self.host.run("HOOKONCE_CONF=/etc/hookonce.%s.conf hookonce %s" % (name, command), code=None)
        self.addCleanup(self.host.run, "rm /etc/hookonce.worker.conf /etc/hookonce.shop.conf")
        self.host.run("cd /etc; cp -p hookonce.conf hookonce.worker.conf; cp -p hookonce.conf hookonce.shop.conf\n"
                      "sed -i '/^database/s/billing/shop/' hookonce.shop.conf")
        self.assertRegex(run("worker", "doctor"), "note +backup +the daily backup is disabled")
        self.backup("enable")
        self.assertRegex(run("worker", "doctor"), "ok +backup +last dump")
        self.assertRegex(run("shop", "doctor"), "note +backup +the daily backup is only for")
        self.assertRegex(run("worker", "backup"), "^the daily backup is enabled")
        for command in "backup", "backup enable", "backup verify":
            self.assertIn("does not cover another database in /etc/hookonce.shop.conf", run("shop", command))
        self.assertNotIn("enabled", run("shop", "backup"))
        self.age(48)
        self.assertIn("backup_failing", run("worker", "causes"))
        self.assertNotIn("backup_failing", run("shop", "causes"))
        self.addCleanup(self.host.run, "chmod 640 /etc/hookonce.conf")
        self.assertIn("backup_failing", self.host.run("chmod 600 /etc/hookonce.conf; sudo -u hookonce hookonce causes --config /etc/hookonce.worker.conf", code=None))

    def test_a_private_directory_of_the_same_name(self):
        self.host.run("install -d -m 700 /var/lib/hookonce-backup")
        self.assertEqual([f["severity"] for f in self.findings("hookonce")], ["ok"])
        self.backup("enable")
        self.assertEqual([(f["severity"], "is unknown" in str(f)) for f in self.findings("hookonce")], [("warning", True)])

    def test_it_leads_to_the_restore(self):
        self.assertRegex(self.backup(""), "sudo hookonce backup restore, .*/guides/operate/restore.md")
        self.assertIn("the daily backup has none", self.backup("restore", code=1))
        self.backup("verify old.dump", code=2)

    def test_verify_passes_unusual_databases_and_names_their_needs(self):
        """The dump was also copied back from another machine, which has turned the link into a file."""
        self.host.run("install -d -o postgres /var/lib/postgresql/space")
        self.sql("CREATE ROLE reader; CREATE TABLESPACE fast LOCATION '/var/lib/postgresql/space'", "DROP ROLE reader; DROP TABLESPACE fast")
        self.new_site()
        self.store("evt_", 1)
        self.site_sql("""CREATE SCHEMA "My App"; CREATE EXTENSION pageinspect SCHEMA "My App";
                         CREATE TABLE names (name text CHECK (name ~ '^[[:alpha:]]+$')) TABLESPACE fast; INSERT INTO names VALUES ('Zoë');
                         ALTER TABLE webhook_inbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
                         CREATE POLICY own ON webhook_inbox TO hookonce, reader USING (true)""")
        self.backup("run")
        self.host.run("cd %s; cp -L latest.dump copy; mv copy latest.dump" % DUMPS)
        result, *needs = self.backup("verify").splitlines(keepends=True)
        self.assertRegex(result, RESTORES)
        self.assertEqual(needs, ["on another server, it needs these roles: reader\n", "on another server, it needs these tablespaces: fast\n"])

    def test_verify_names_a_later_version(self):
        """The dump's header is changed to that of an older server."""
        self.backup("run")
        dump, version = self.host.path(DUMPS, self.dumps()[-1]), self.sql("SHOW server_version").encode()
        dump.write_bytes(dump.read_bytes().replace(version, b"12" + version[2:], 1))
        self.assertIn("needs PostgreSQL %s or later, but your server has version 12" % version[:2].decode(), self.backup("verify"))

    def test_the_disk_of_the_database_keeps_room_for_its_growth(self):
        """40 MB are free, which is enough beside a small dump. The large one has about 4 MB."""
        self.host.run("mkdir /var/lib/small; mount -t tmpfs -o size=100m,mode=755 tmpfs /var/lib/small; fallocate -l 60m /var/lib/small/other\n"
                      "for place in {0} {1}; do mkdir -p $place /var/lib/small$place; mount --bind /var/lib/small$place $place; done"
                      .format(DUMPS, os.path.dirname(STATE)))
        self.addCleanup(self.host.run, "umount /var/lib/small %s %s" % (DUMPS, os.path.dirname(STATE)))
        users = self.host.path("/etc/passwd")
        on_another_disk = users.read_text()
        self.addCleanup(users.write_text, on_another_disk)
        users.write_text(on_another_disk.replace(":/var/lib/postgresql:", ":/var/lib/small:"))
        self.backup("run")
        self.sql("CREATE TABLE large AS SELECT md5(n::text) FROM generate_series(1, 200000) AS n", "DROP TABLE large")
        self.assertIn("is nearly full", self.backup("run", code=1))
        users.write_text(on_another_disk)
        self.backup("run")

    def test_many_dumps_of_one_week_stay(self):
        self.backup("run")
        self.host.run("cd %s; for hour in $(seq 10); do touch $(date -ud \"6 days ago $hour hours ago\" +%%FT%%H%%M%%SZ.dump); done" % DUMPS)
        before = self.dumps()
        self.backup("run")
        self.assertLessEqual(set(before), set(self.dumps()))
        self.assertIn("is disabled", self.backup(""))

    def test_a_full_disk(self):
        self.host.run("mkdir {0}; mount -t tmpfs -o size=40m,mode=700 tmpfs {0}".format(DUMPS))
        self.addCleanup(self.host.run, "umount " + DUMPS)
        self.backup("enable")
        self.host.run("fallocate -l 38m %s/other" % DUMPS)
        before = self.files()
        self.assertIn("is nearly full", self.backup("run", code=1))
        self.assertEqual(self.files(), before)

    def test_runs_take_turns_and_survive_a_kill(self):
        self.backup("enable")
        before, release = self.dumps(), self.hold_dumps()
        first = self.start("run")
        self.await_pg_dump("postgres")
        self.assertIn("another backup command is running", self.backup("run --if-due"))
        self.host.run("cp pid first.pid")
        second = self.start("run")
        self.assertIn("waiting for it", second.stdout.readline())
        self.host.run("kill -KILL $(cat first.pid)")
        first.wait()
        self.assertEqual(self.dumps(), before)
        release()
        self.assertEqual(second.wait(), 0)
        self.assertNotIn("partial", self.files())
        self.assertRegex(self.backup("verify"), RESTORES)

    def test_the_script_of_the_old_guide_goes_on(self):
        self.host.run(self.path + OLD_SCRIPT + "/etc/cron.daily/hookonce-backup; cd %s; cp -p day-?.dump day-0.dump; touch -d 2020-01-01 day-*" % DUMPS)
        before = set(self.files().splitlines())
        for command in "enable", "verify", "disable":
            self.backup(command)
        self.assertLess(before, set(self.files().splitlines()))
        self.host.run(self.path + "/etc/cron.daily/hookonce-backup")

    def test_a_directory_that_the_services_can_write_is_refused(self):
        for mistake in "install -d -o hookonce", "install -d -m 770 -g hookonce", "install -d -m 700 /var/lib/hookonce/dumps; ln -s /var/lib/hookonce/dumps":
            self.host.run("rm -rf {0}; {1} {0}".format(DUMPS, mistake))
            self.assertIn("other users can change", self.backup("run", code=1), mistake)
            self.assertEqual(self.files(), "")

    def test_a_server_on_another_host(self):
        release = self.hold_dumps()
        self.hide_local_server()
        self.use_database("postgres://keeper:p%40ss%20word@127.0.0.1/billing?pool=5")
        run = self.start("enable")
        self.await_pg_dump("hookonce")
        self.assertNotRegex(self.host.run("ps -eww -o args"), "p(@|%40)ss")
        release()
        self.assertEqual(run.wait(), 0)
        self.use_database("postgres://hookonce:p%40ss%20word@127.0.0.1/billing")
        self.assertRegex(self.backup("run", code=1), "(?s)permission denied.*must be able to read every table.*pg_read_all_data")
        self.assertRegex(self.backup("verify"), RESTORES)

    def test_pg_dump_trusts_no_more_than_hookonce(self):
        """The private server has only a loopback, and the address is reserved for documentation."""
        self.host.run(PUBLIC_ADDRESS)
        self.addCleanup(self.host.run, "kill $(cat relay.pid); ip address del 203.0.113.5/32 dev lo")
        self.sql("ALTER SYSTEM SET ssl = on; ALTER SYSTEM SET ssl_cert_file = '/etc/db.crt'; ALTER SYSTEM SET ssl_key_file = '/etc/db.key';"
                 "SELECT pg_reload_conf()")
        self.create_held_table()
        self.hide_local_server()
        self.use_database("postgres://keeper:p%40ss%20word@203.0.113.5:6543/billing")
        self.assertIn("certificate verify failed", self.backup("enable", code=None))
        for place, variable in (("203.0.113.5:6543/billing?sslrootcert=/etc/db.crt", "PGSSLMODE=verify-full"), ("localhost/billing", "PGHOSTADDR=127.0.0.1"),
                                ("203.0.113.5:6543/billing?sslrootcert=/etc/db.crt&ssl=true", "PGSSLMODE=verify-full"),
                                ("localhost/billing?ssl=true", "PGSSLMODE=require PGHOSTADDR=127.0.0.1")):
            self.use_database("postgres://keeper:p%40ss%20word@" + place)
            self.host.run("hookonce backup disable; rm -rf " + DUMPS)
            release = self.lock_held_table("postgres://keeper:p%40ss%20word@localhost/billing")
            run = self.start("enable")
            self.await_pg_dump("hookonce")
            environment = self.host.run("grep -az '^PG\\(SSLMODE\\|HOSTADDR\\)' /proc/$(pgrep -f '^[^ ]*/pg_dump --format')/environ")
            for setting in variable.split():
                self.assertIn(setting, environment)
            release()
            self.assertEqual(run.wait(), 0)

    def test_a_pooler(self):
        """pg_dump goes around it if it can, and otherwise through it only if its sessions are not shared."""
        def through(mode, code):
            self.host.path("/etc/pooler.ini").write_text(POOLER % mode)
            self.host.run("pgbouncer -d -q -u postgres /etc/pooler.ini")
            try:
                hook.wait_for(lambda: "accepting" in self.host.run("pg_isready -h 127.0.0.1 -p 6432 -d billing", code=None), 60, "the pooler")
                said = self.backup("run", code)
                self.assertIn("public", self.host.run("psql -h 127.0.0.1 -p 6432 billing -Atc 'SHOW search_path'"))
                return said
            finally:
                self.host.run("cd /var/lib/postgresql; pid=$(cat pooler.pid); kill -KILL $pid; rm pooler.pid; tail --pid $pid -s 0.05 -f /dev/null")
        self.use_database("postgresql://hookonce@127.0.0.1:6432/billing")
        if not self.host.path("/usr/local/pgsql").is_symlink():  # those programs look for the socket in another directory
            through("transaction", 0)
        self.hide_local_server()
        self.assertRegex(through("transaction", 1), "a pooler in transaction mode.*direct URL.*\n$")
        through("session", 0)

    def test_verify_runs_no_code_as_a_superuser(self):
        self.sql(CONSTRAINT % "RESET SESSION AUTHORIZATION; RESET ROLE; RAISE 'superuser: %', (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)",
                 "DROP TABLE extra; DROP FUNCTION checked")
        self.backup("enable")
        self.assertRegex(self.backup("verify", code=1), "(?s)superuser: f.*does not restore")
        self.assertNoScratch()

    def test_verify_restores_the_objects_of_an_application(self):
        self.sql("""CREATE SCHEMA app; CREATE EXTENSION pageinspect SCHEMA app; CREATE EXTENSION citext;
                    CREATE TABLE app.users (mail citext UNIQUE); INSERT INTO app.users VALUES ('a@example.org');
                    ALTER TABLE app.users ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON app.users TO hookonce USING (true);
                    CREATE FUNCTION app.noted() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
                    CREATE EVENT TRIGGER noted ON ddl_command_end EXECUTE FUNCTION app.noted(); CREATE PUBLICATION everything FOR ALL TABLES""",
                 "DROP PUBLICATION everything; DROP SCHEMA app CASCADE; DROP EXTENSION citext")
        self.backup("run")
        self.assertRegex(self.backup("verify"), RESTORES)

    def test_an_applications_table_is_not_taken_for_the_inbox(self):
        """Such a table is the reason for the key schema."""
        self.sql("CREATE DATABASE shop;\n\\connect shop\nCREATE TABLE webhook_inbox (id int)", "DROP DATABASE shop WITH (FORCE)")
        url = DATABASE.replace("billing", "shop") + "&schema=hooks"
        self.use_database(url)
        self.assertIn("has no inbox", self.backup("run", code=1))
        self.host.run("cd /; sudo -u postgres hookonce migrate --database '%s'" % url)
        self.sql("\\connect shop\nGRANT USAGE ON SCHEMA hooks TO hookonce")
        self.backup("run")
        self.assertEqual(self.backup("verify"), "the newest dump restores, and has no events\n")

    def test_verify_needs_no_server_and_notices_damage(self):
        self.backup("enable")
        self.use_database(DATABASE + "&port=1")
        self.assertRegex(self.backup("verify"), RESTORES)
        dump = self.host.path(DUMPS, self.dumps()[-1])
        whole = dump.read_bytes()
        dump.write_bytes(whole[:whole.index(b"\0\0\0x\x9c") + 8])  # within the first table's compressed rows
        self.assertIn("does not restore", self.backup("verify", code=1))
        self.assertNoScratch()

    def test_an_interrupted_verify_cleans_up(self):
        self.sql(CONSTRAINT % "PERFORM pg_sleep(600)", "DROP TABLE extra; DROP FUNCTION checked")
        self.backup("enable")
        for kill in "kill -INT $(cat pid)", "kill -KILL $(pgrep -P $(cat pid))", "kill -KILL $(cat pid)":
            verify = self.start("verify")
            hook.wait_for(lambda: self.host.run("pgrep -f '^postgres: verifier .* COPY'", code=None), 120, "the restore")
            self.assertIn("Permission denied", self.host.run("sudo -u hookonce ls /var/lib/hookonce-backup/scratch", code=2))
            self.host.run(kill)
            self.assertNotEqual(verify.wait(), 0)
            hook.wait_for(lambda: not self.has_scratch_server() and not any(self.host.path("/var/lib/hookonce-backup").glob("scratch/*")), 60, kill)
        self.run_cron_job()
        self.assertNoScratch()

    def test_the_guide_creates_a_database_in_an_old_cluster(self):
        commands = re.findall(r"createdb (?:-h db2 |-O shop )(-E .*(?:billing|shop_new))", guides.read("restore") + guides.read("database"))
        self.assertEqual(len(commands), 2)
        programs = self.sql("SELECT setting FROM pg_config WHERE name = 'BINDIR'")
        as_postgres = "cd /var/lib/postgresql; sudo -u postgres env LOCPATH=/var/locales PGHOST=%s PGPORT=5499 %s/" % (SOCKETS, programs)
        self.host.run("mkdir -p /var/locales; localedef -i de_DE -f ISO-8859-1 /var/locales/de_DE")
        for locale, encoding in ("C", "SQL_ASCII"), ("de_DE", "LATIN1"):
            self.host.run("{0}initdb --no-sync --locale {1} {1}\n{0}pg_ctl -D {1} -l {1}.log -o '-k {2}' start".format(as_postgres, locale, SOCKETS))
            self.host.run("".join("%screatedb %s\n" % (as_postgres, command) for command in commands))
            listed = self.host.run("{0}psql -Atl\n{0}pg_ctl -D {1} -m immediate stop".format(as_postgres, locale))
            self.assertEqual(re.findall(r"(?m)^(?:billing|shop_new|template0)\|postgres\|(\w+)", listed), ["UTF8", "UTF8", encoding])
