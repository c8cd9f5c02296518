"""Who runs the services on a server without systemd: the init script, as a user that setup can change, or the administrator's own
supervisor. test_boot_supervisor.py and test_boot_user.py boot such servers with systemd."""
import re
import unittest

import first_hour
import hook
import private_server

SETUP = "S=%s hookonce setup --yes --server lighttpd --endpoint billing --path %s --secret env:S " % (hook.SECRET, first_hour.PATH)
USERS = "ps -e -o user:32=,comm= | awk '$2 ~ /^hookonce[.-](fcgi|page)/ { print $1 }' | sort -u"
JOB_USERS = r"(?m)^#?(?:[\d*/]+ +){5}(\S+)"


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class Server(unittest.TestCase):
    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.host.run("rm -rf /etc/sv/hookonce-*; make -s -C hookonce install")

    def deliver(self, name):
        body = hook.paid(name, "in_" + name)
        status, response = self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "--data-binary", body)
        self.assertEqual(status, 200, response)
        return response


class RootWithoutRole(Server):
    def test_rotate_reaches_the_database(self):
        self.host.run(SETUP)
        self.assertNotIn("audit log", self.host.run("S=whsec_the_new_secret SUDO_USER=kim hookonce rotate billing --secret env:S"))
        self.assertIn("No recent event shows", self.host.run("hookonce rotate billing --revoke </dev/null", code=1))
        self.assertRegex(self.host.run("hookonce log"), "kim +1 +rotate billing")


class OwnSupervisor(Server):
    def spawn(self, part, socket):
        self.host.run("setsid /usr/local/lib/hookonce/spawn-fcgi.sh %s >/dev/null 2>&1 & echo $! >mine" % part)
        hook.wait_for(lambda: socket in self.host.run("ss -lx"), what="the socket")

    def test_start_refuses_another_s_socket(self):
        self.host.run(SETUP)
        for part, socket in ("responder", "/run/hookonce/hookonce.sock"), ("dashboard", "/run/hookonce/page.sock"):
            self.spawn(part, socket)
            self.assertIn(socket + " is in use", self.host.run("hookonce setup --yes --start", code=2))
            self.assertNotIn("--start", self.host.run(SETUP))
            self.assertEqual(self.host.run("find /etc/rc?.d -name '*hookonce'"), "")
            self.host.run("kill $(cat mine)")
            hook.wait_for(lambda: socket not in self.host.run("ss -lx"), what="the end of the " + part)
        self.host.run("test -S /run/hookonce/hookonce.sock")  # nothing listens on it
        self.host.run("hookonce setup --yes --start; hookonce setup --yes --start")

    def test_yes_alone_connects_an_endpoint(self):
        """It is what remains of the guides' setup --yes --start."""
        self.host.run(SETUP)
        self.spawn("responder", "/run/hookonce/hookonce.sock")
        self.host.run("printf '[endpoint code]\\npath = /code\\nprovider = github\\nsecret = x\\n' >>/etc/hookonce.conf")
        self.assertIn("hookonce is running", self.host.run("hookonce setup --yes"))
        self.assertIn("/code", self.host.path("/etc/lighttpd/conf-available/50-hookonce.conf").read_text())
        self.assertNotIn("/webhooks/stripe", self.host.path("/etc/hookonce.conf").read_text())

    def test_run_scripts_replace_the_init_script(self):
        self.host.run("cp -r /usr/local/share/hookonce/sv /etc")
        self.assertIn("run sudo hookonce setup", self.host.run("/etc/sv/hookonce-worker/run", code=1))
        self.assertIn("omit --start", self.host.run(SETUP + "--start", code=2))
        said = self.host.run(SETUP + "--user webhooks --forward http://127.0.0.1:3000/")
        self.assertIn("\n   sudo update-rc.d cron enable", said)
        self.assertNotRegex(said, "--start|drain|dispatcher|init.d")
        self.assertEqual(re.findall(r"(?m)^[\d*/ ]+ webhooks  hookonce (\w+)", self.host.path("/etc/cron.d/hookonce").read_text()),
                         ["alerts", "status", "purge"])
        self.host.run("for part in /etc/sv/hookonce-*; do setsid $part/run >/dev/null & done")
        expected = {"webhooks hookonce " + word for word in ("worker", "dispatch")} | {"webhooks /usr/local/lib/hookonce/hookonce.fcgi "}
        hook.wait_for(lambda: expected <= set(self.host.run("ps -e -o user=,args= | awk '{ print $1, $2, $3 }'").splitlines()), what="the services")

    def test_own_script_with_a_shipped_name(self):
        """It does not come with a dispatcher."""
        self.host.run("mkdir -p /etc/sv/hookonce-responder; echo 'exec /usr/local/lib/hookonce/spawn-fcgi.sh' >/etc/sv/hookonce-responder/run")
        said = self.host.run(SETUP + "--forward http://127.0.0.1:3000/")
        self.assertRegex(said, "(?s)drain = 20s.*have your supervisor start hookonce.*needs a dispatcher")
        self.assertIn("omit --start", self.host.run(SETUP + "--start", code=2))

    def test_only_root_writes_beside_the_socket(self):
        """spawn-fcgi, as root, changes the owner of whatever has the socket's name."""
        self.host.run(SETUP + "; install -d -o hookonce -g www-data -m 750 /run/hookonce")
        self.spawn("responder", "/run/hookonce/hookonce.sock")
        self.assertEqual(self.host.run("stat -c %U:%G:%a /run/hookonce"), "root:root:755\n")

    def test_stopped_run_scripts_move_to_another_user(self):
        self.host.run("cp -r /usr/local/share/hookonce/sv /etc; " + SETUP)
        self.host.run("setsid /etc/sv/hookonce-responder/run >/dev/null & echo $! >mine")
        hook.wait_for(lambda: self.host.run(USERS).split() == ["hookonce"], what="the responder")
        self.assertIn("first stop them", self.host.run("hookonce setup --yes --user webhooks", code=2))
        self.host.run("kill $(cat mine)")
        hook.wait_for(lambda: "hookonce.sock" not in self.host.run("ss -lx"), what="the end of the responder")
        self.assertIn("from hookonce to webhooks", self.host.run("hookonce setup --yes --user webhooks"))
        self.assertEqual(set(re.findall(JOB_USERS, self.host.path("/etc/cron.d/hookonce").read_text())), {"webhooks"})
        self.host.run("setsid /etc/sv/hookonce-responder/run >/dev/null & lighty-enable-mod hookonce; service lighttpd start")
        hook.wait_for(lambda: self.host.run(USERS).split() == ["webhooks"] and self.host.curl(first_hour.PATH)[0] == 405, what="the responder")
        self.assertIn("processed", self.deliver("evt_1"))

    def test_copied_run_scripts_do_not_move_a_running_init_script(self):
        self.host.run(SETUP + "--start; cp -r /usr/local/share/hookonce/sv /etc")
        self.assertIn("first stop them", self.host.run("hookonce setup --yes --user webhooks", code=2))
        self.assertEqual(self.host.run("stat -c %U /var/lib/hookonce"), "hookonce\n")

    def test_timers_beside_the_run_scripts_follow_the_user(self):
        """As another user, the timer of reconcile could not read the configuration, and systemd would give it the logs."""
        self.host.run("cp -r /usr/local/share/hookonce/sv /etc; mkdir -p /run/systemd/system\n"
                      "printf '#!/bin/sh\\necho $1 >>/run/asked\\n' >/usr/local/bin/systemctl; chmod 755 /usr/local/bin/systemctl\n"
                      "pg_ctlcluster --skip-systemctl-redirect $(ls /etc/postgresql) main start")
        for user, command in ("webhooks", SETUP), ("hookonce", "hookonce setup --yes "):
            self.host.run("rm -f /run/asked; %s --user %s" % (command, user))
            self.assertEqual(self.host.run("cat /etc/systemd/system/hookonce-.service.d/user.conf"), "[Service]\nUser=%s\nGroup=\n" % user)
            self.assertIn("daemon-reload", self.host.run("cat /run/asked").split())


class Move(Server):
    def setUp(self):
        super().setUp()
        self.login = "%s:%s" % re.search(first_hour.LOGIN, self.host.run(SETUP + "--start")).groups()

    def move(self, user, code=0):
        return self.host.run("hookonce setup --yes --start --user " + user, code)

    def assertRunsAs(self, user):
        hook.wait_for(lambda: self.host.run(USERS).split() == [user], what="the processes")
        self.assertEqual(set(re.findall(JOB_USERS, self.host.path("/etc/cron.d/hookonce").read_text())), {user})
        self.assertIn("processed", self.deliver("evt_%s_%s" % (user, self.host.run("date +%N").strip())))
        self.assertEqual(self.host.curl("/hookonce/dashboard/", "-u", self.login)[0], 200)
        self.assertNotIn("chgrp", self.host.run("hookonce config; hookonce doctor"))

    def test_there_and_back(self):
        """A spooled event moves along. The cron file has an edit."""
        self.host.run("sed -i 's/^17 3 \\* \\* \\*  hookonce  /17 4 * * *\\thookonce /' /etc/cron.d/hookonce")
        self.host.run("echo 'mode = auto' >>/etc/hookonce.conf; service hookonce restart; service cron stop; service postgresql stop")
        self.deliver("evt_spooled")
        self.host.run("service hookonce stop; service postgresql start")
        self.assertRegex(self.host.run("hookonce setup --yes --start --dry-run --user webhooks"), "would change +the services' user")
        self.assertIn("hookonce:", self.host.run("find /var/lib/hookonce/spool -type f -printf '%u:\\n'"))
        self.assertIn("add --start", self.host.run(SETUP + "--user webhooks", code=2))
        self.move("webhooks", code=None)
        hook.wait_for(lambda: "evt_spooled" in self.host.run("hookonce worker --drain; hookonce list --state processed"), what="the replay")
        self.assertIn("\n17 4 * * *\twebhooks hookonce purge", self.host.path("/etc/cron.d/hookonce").read_text())
        self.host.run("sed -i 's/\\t/  /' /etc/cron.d/hookonce")
        self.assertRunsAs("webhooks")
        self.host.run("sudo -u hookonce test ! -r /etc/hookonce.billing.secret")
        self.move("hookonce")
        self.assertRunsAs("hookonce")

    def test_after_a_change_of_group_by_hand(self):
        self.host.run("useradd --system --user-group webhooks; chgrp webhooks /etc/hookonce.conf /etc/hookonce.billing.secret")
        self.move("webhooks")
        self.assertRunsAs("webhooks")

    def test_a_shared_group_gets_no_secret(self):
        self.host.run("useradd --system -g users webhooks; useradd --system -g users other")
        self.move("webhooks")
        self.assertRunsAs("webhooks")
        self.host.run("runuser -u other -- test ! -r /etc/hookonce.billing.secret")
        self.move("hookonce")
        self.assertRunsAs("hookonce")

    def test_a_user_that_could_not_work_is_refused(self):
        """First it lacks a secret that is not in hookonce's files, and then the database."""
        self.host.run("cp -p /etc/hookonce.billing.secret /etc/shop.secret; echo 'secret = file:/etc/shop.secret' >>/etc/hookonce.conf")
        self.assertRegex(self.move("webhooks", code=1), "(?s)webhooks cannot read /etc/shop.secret.*still run as hookonce")
        self.host.run("sed -i -e /shop.secret/d -e 's,postgresql:///,postgresql://hookonce@/,' /etc/hookonce.conf")
        self.assertRegex(self.move("webhooks", code=None), "(?s)Peer authentication failed.*still run as hookonce")
        self.assertRunsAs("hookonce")

    def test_a_file_that_would_not_change_hands_is_refused(self):
        self.host.run("groupadd shop; usermod -aG shop hookonce; chgrp shop /etc/hookonce.billing.secret")
        self.assertRegex(self.move("webhooks", code=1), "(?s)webhooks cannot read /etc/hookonce.billing.secret.*still run as hookonce")

    def test_root_is_refused_before_it_gets_a_role(self):
        self.assertIn("does not move them to root", self.move("root", code=2))
        self.assertNotIn("root", self.host.run("cd /; sudo -u postgres psql -Atc 'SELECT rolname FROM pg_roles'").split())

    def test_a_responder_that_the_server_starts_keeps_its_files(self):
        self.move("www-data")
        self.host.run("sed '1,/--- hookonce/d' hookonce/httpd-conf/lighttpd-cgi.conf >/etc/lighttpd/conf-available/50-hookonce.conf")
        self.assertIn("lighttpd starts the responder as www-data", self.move("hookonce", code=2))

    def test_a_failed_move_is_finished_or_taken_back(self):
        for user in "hookonce", "webhooks":
            self.host.run("mount --bind -o ro /var/lib/hookonce/home /var/lib/hookonce/home")
            self.assertRegex(self.move("webhooks", code=None), "(?s)Read-only.*run this command again")
            self.host.run("umount /var/lib/hookonce/home")
            self.move(user)
            self.assertEqual(set(self.host.run("find /var/lib/hookonce /var/log/hookonce -printf '%u\\n'").split()), {user})
            self.assertRunsAs(user)

    def test_links(self):
        """The state may be on another disk, but links in it lead to nothing else, even of the same user."""
        self.host.run("service hookonce stop; mv /var/lib/hookonce /var/disk; ln -s /var/disk /var/lib/hookonce\n"
                      "mkdir /var/other; install -o hookonce /dev/null /var/other/file; rm -rf /var/disk/alerts\n"
                      "sudo -u hookonce ln -s /var/other /var/disk/alerts; sudo -u hookonce ln -s /var/other/file /var/disk/home/file")
        self.move("webhooks", code=None)
        self.assertEqual(self.host.run("find /var/disk ! -user webhooks; stat -c %U /var/other /var/other/file"), "root\nhookonce\n")
