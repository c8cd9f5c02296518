"""What setup prepares on a server without systemd, and every shipped cron line under the real cron, as its own user.
test_boot_sysvinit.py starts the services and reboots."""
import os
import pathlib
import re
import shlex
import subprocess

import guides
import hook
import servers
from debian_server import DebianServer

JOB = re.compile(r"(?m)^#?((?:[\d*/]+ +){5})(.*)")
FILES = "/etc/init.d/hookonce /etc/cron.d/hookonce"
APPLICATION = "<?php file_put_contents('forwards', file_get_contents('php://input') . \"\\n\", FILE_APPEND);"
# Cron runs only the test's jobs. PostgreSQL knows www-data, so the hosting account is that user with a home.
PREPARE = """
rm -f /etc/crontab /etc/cron.d/* /etc/init.d/hookonce /etc/rc?.d/*hookonce
mount -t tmpfs -o mode=755 tmpfs /var/spool/cron/crontabs; mount -t tmpfs tmpfs /home
mkdir -p lib/prometheus; mount --bind lib /var/lib
mount --bind bin /usr/local/bin; mkdir -m 777 /run/jobs
"""


def shipped(name):
    return pathlib.Path(servers.CONF, name).read_text()


@hook.slow
class Server(hook.Case):
    def setUp(self):
        if os.geteuid() != 0 or hook.SANITIZED or subprocess.run(["unshare", "-mnpf", "true"], capture_output=True).returncode:
            self.skipTest("needs the right to mount, and a build without sanitizers")
        super().setUp()
        self.addCleanup(self.db.sql, 'DO $$ BEGIN DROP OWNED BY "www-data"; DROP ROLE "www-data"; EXCEPTION WHEN undefined_object THEN END $$')
        self.host = DebianServer("lighttpd")
        self.addCleanup(self.host.close)
        del self.host.env["STATE_DIRECTORY"]
        self.host.run(PREPARE)

    def set_up(self, options="", code=0, user="www-data"):
        return self.host.run("hookonce setup --yes --server none --user %s --endpoint billing --secret env:SECRET --database '%s' %s"
                             % (user, self.db.url.replace("user=postgres", ""), options), code)

    def existing(self):
        return self.host.run("ls %s 2>/dev/null" % FILES, code=None).split()


class Setup(Server):
    def test_the_files_name_the_user_and_keep_edits(self):
        self.assertRegex(self.set_up("--dry-run"), "would create +/etc/cron.d/hookonce")
        self.assertEqual(self.existing(), [])
        self.assertIn("\n   sudo update-rc.d hookonce defaults\n", self.set_up())
        self.assertEqual(self.host.run("stat -c '%a %U' " + FILES), "755 root\n644 root\n")
        self.assertIn("\nexport HOOKONCE_USER=www-data\n", self.host.run("cat /etc/init.d/hookonce"))
        self.assertEqual({job.split()[0] for _, job in JOB.findall(self.host.run("cat /etc/cron.d/hookonce"))}, {"www-data"})
        self.host.run("sed -i /purge/d /etc/cron.d/hookonce")
        self.assertNotIn("/etc/cron.d/hookonce", self.set_up("--start --dry-run"))
        self.set_up()
        self.assertNotIn("purge", self.host.run("cat /etc/cron.d/hookonce"))

    def test_the_init_script_quotes_the_user(self):
        self.host.run("echo 'shop$1:x:4321:4321::/nonexistent:/bin/sh' >>/etc/passwd; echo 'shop:x:4321:' >>/etc/group")
        self.addCleanup(self.db.sql, 'DO $$ BEGIN DROP OWNED BY "shop$1"; DROP ROLE "shop$1"; EXCEPTION WHEN undefined_object THEN END $$')
        self.set_up(user="'shop$1'")
        self.assertEqual(self.host.run('eval "$(grep ^export /etc/init.d/hookonce)"; echo "$HOOKONCE_USER"'), "shop$1\n")

    def test_an_existing_installation_gets_no_purge_unasked(self):
        self.set_up()
        self.host.run("rm " + FILES)
        self.set_up("--forward http://127.0.0.1:3000/")
        self.assertEqual(self.existing(), [])
        self.assertRegex(self.set_up("--start --dry-run"), "(?s)deletes expired data every night.*would create +/etc/cron.d/hookonce")

    def test_running_services_need_no_start(self):
        self.assertIn("Start the services", self.set_up())
        self.host.run("install /dev/stdin /etc/init.d/hookonce", text="#!/bin/sh\nexit 0\n")
        self.assertNotIn("Next steps", self.set_up())

    def test_doctor_does_not_ask_for_a_cron_job_that_setup_has_written(self):
        self.set_up()
        self.host.run("printf '[alerts]\\ncommand = true\\n' >>/etc/hookonce.conf")
        self.assertRegex(self.host.run("hookonce doctor", code=None), "alerts +never run on this host: .* check that cron is running")

    def test_missing_packages_are_named(self):
        self.host.run("rm /etc/init.d/cron; touch empty; mount --bind empty /usr/bin/multiwatch")
        self.assertIn("sudo apt install multiwatch cron\n", self.set_up("--start", code=2))
        self.assertEqual(self.host.run("find /etc -name 'hookonce*'"), "")
        self.assertIn("\n   sudo apt install multiwatch cron\n", self.set_up())
        self.assertIn("install the package multiwatch", self.host.run("sh %s/spawn-fcgi.sh" % shlex.quote(servers.CONF), code=1))


class Cron(Server):
    """Each test has a forward that is due, and a payload that has expired."""

    def setUp(self):
        super().setUp()
        self.set_up("--forward http://127.0.0.1:3000/")
        self.jobs = self.host.run("cat /etc/cron.d/hookonce; rm /etc/cron.d/hookonce")
        self.host.run("sed -i /^drain/d /etc/hookonce.conf; printf '[alerts]\\nwebhook = http://127.0.0.1:3000/\\n' >>/etc/hookonce.conf")
        self.host.write("app.php", APPLICATION)
        self.host.spawn("exec php -q -S 127.0.0.1:3000 app.php")
        hook.wait_for(lambda: ":3000 " in self.host.run("ss -ltn"), what="the application")
        body = hook.paid("evt_1")
        request = " ".join("%s='%s'" % pair for pair in hook.signed(body, path="/webhooks/stripe").items())
        self.assertIn("accepted", self.host.run("runuser -u www-data -- env %s hookonce.fcgi" % request, text=body.decode()))
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                    " SELECT 'stripe', 'billing', 'evt_0', 'a', '{\"a\": 1}', t, t, 'ignored' FROM (SELECT now() - interval '40 days') AS old (t)")

    def run_cron(self, crontab, user=None):
        """Installs a user's crontab, or else a file in /etc/cron.d. A copy of each job, also of a commented one, runs when cron
        starts; the original stays, because cron ignores a file that has a bad schedule. Returns what each would mail."""
        jobs = [job for _, job in JOB.findall(crontab)]
        for n, job in enumerate(jobs):
            owner, command = ("", job) if user else job.split(maxsplit=1)
            crontab += "@reboot {0} ( {1} ) >/run/jobs/{2}.part 2>&1; mv /run/jobs/{2}.part /run/jobs/{2}\n".format(owner, command, n)
        crontab = JOB.sub(lambda job: job[0].lstrip("#"), crontab)
        self.host.run("crontab -u %s -" % user if user else "install -m 644 /dev/stdin /etc/cron.d/hookonce", text=crontab)
        self.host.spawn("exec cron -f")
        hook.wait_for(lambda: set(self.host.run("ls /run/jobs").split()) == set(map(str, range(len(jobs)))), 60, "the jobs")
        return {job: self.host.run("cat /run/jobs/%d" % n) for n, job in enumerate(jobs)}

    def assertWorked(self, purged=True):
        hook.wait_for(lambda: '"evt_1"' in self.host.run("cat forwards", code=None), what="the forward")
        self.assertEqual(self.db.count("webhook_inbox", "payload ? 'a'"), not purged)

    def create_account(self):
        self.host.run("sed -i '/^www-data:/s|:/var/www:|:/home/me:|' /etc/passwd\n"
                      "install -d -o www-data /home/me /home/me/public_html/hooks /var/lib/prometheus/node-exporter\n"
                      "install -m 600 -o www-data /etc/hookonce.conf /home/me/.hookonce.conf; rm /etc/hookonce.conf")

    def test_a_server(self):
        """The user cannot write to its home directory. logger is replaced, because /dev/log is the host's."""
        self.assertIn(guides.blocks("servers", "Run without a daemon")[0], shipped("hookonce.cron"))
        self.host.run("install /dev/stdin bin/logger", text='#!/bin/sh\n[ "$*" = "-t hookonce" ] && id -un && cat\n')
        logs = {job.split()[2]: log for job, log in self.run_cron(self.jobs).items()}
        self.assertWorked()
        self.assertEqual({log.split()[0] for log in logs.values()}, {"www-data"})
        self.assertIn("HOOKONCE ", logs["status"])
        self.assertIn("api_key", logs["reconcile"])
        self.assertRegex(self.host.run("hookonce doctor", code=None), "ok +alerts +last run")

    def test_a_hosting_account(self):
        self.create_account()
        mails = self.run_cron(shipped("crontab.example"), "www-data")
        self.assertWorked()
        self.assertIn("api_key", mails.pop(next(job for job in mails if "reconcile" in job)))
        self.assertNotRegex(mails.pop(next(job for job in mails if "--check" in job)), "not found|denied|config_unusable")
        self.assertEqual(set(mails.values()), {""})
        self.host.run("grep '</html>' /home/me/public_html/hooks/index.html; grep ^hookonce_ /var/lib/prometheus/node-exporter/hookonce.prom")

    def test_the_line_of_the_manual_page_and_of_setup(self):
        line, = re.findall(r"(?m)^\.Dl (\* .*)", pathlib.Path(hook.ROOT, "src/man/hookonce.1").read_text())
        self.create_account()
        self.host.run("sed -i /^forward/d /home/me/.hookonce.conf")
        said = self.host.run("runuser -u www-data -- hookonce setup --yes --server none --forward http://127.0.0.1:3000/")
        self.assertIn(" ".join(line.split()), said)
        self.assertEqual(list(self.run_cron("\n".join(re.findall(r"(?m)^   (PATH=.*|\* .*)", said)) + "\n", "www-data").values()), [""])
        self.assertWorked(purged=False)

    def test_the_archive(self):
        self.create_account()
        self.host.run("install -D bin/hookonce /home/me/bin/hookonce; install -D -m 644 %s/packaging/tarball/cron.sh /home/me/hookonce/cron\n"
                      "chown -R www-data /home/me" % servers.CONF)
        mail, = self.run_cron(re.search(r"\* \* \* \* \* .*\n", guides.read("shared-hosting"))[0], "www-data").values()
        self.assertRegex(mail, r"^(HOOKONCE .*\n)?$")
        self.assertWorked()

    def test_a_directory_of_sites(self):
        self.host.run("install -D -m 640 -g www-data /etc/hookonce.conf /etc/hookonce/sites/shop.conf; rm /etc/hookonce.conf")
        self.assertEqual(set(self.run_cron(guides.blocks("sites", "systemd and cron")[1], "root").values()), {""})
        self.assertWorked()
