"""An owner follows Going to production, and one day Restore a backup. The site then works, and so does its daily backup."""
import json
import re
import shutil
import time
import unittest

import first_hour
import guides
import hook
import private_server

# Stripe's API, whose list of events is a file.
API = "mkdir -p api/v1; echo '%s' >api/v1/events; setsid python3 -m http.server -b 127.0.0.1 -d api 3001 >/dev/null 2>&1 &"
API_KEYS = "api = http://127.0.0.1:3001\napi_key = file:/etc/hookonce.billing.key\n"


def event(name):
    return json.dumps({**json.loads(hook.paid(name, "in_" + name)), "object": "event", "created": int(time.time())})


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class AfterARestore(unittest.TestCase):
    def setUp(self):
        self.host = self.install()
        said = self.host.run("echo %s >secret; hookonce setup --yes --start --endpoint billing --path %s --secret file:secret"
                             % (hook.SECRET, first_hour.PATH))
        self.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()
        self.host.run("echo rk_live_1 | install -m 640 -g hookonce /dev/stdin /etc/hookonce.billing.key; printf '%s' >>/etc/hookonce.conf" % API_KEYS)
        self.deliver("evt_before", "processed")
        self.host.run(guides.blocks("production", "Back up the database")[0])
        self.host.run(guides.blocks("production", "Copy the backup to another machine")[0] + "tar -xf hookonce-backup.tar")
        self.deliver("evt_lost", "processed")

    def install(self):
        host = private_server.PrivateServer()
        self.addCleanup(host.remove)
        host.run("make -s -C hookonce install")
        return host

    def deliver(self, name, outcome):
        body = event(name).encode()
        self.assertEqual(self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "--data-binary", body),
                         (200, '{"outcome":"%s"}\n' % outcome))

    def take_steps(self, report):
        """test_restore_command.py has the other situations."""
        self.host.run(API % ('{"has_more": false, "data": [%s]}' % event("evt_lost")))
        hook.wait_for(lambda: "has_more" in self.host.run("curl -s http://127.0.0.1:3001/v1/events", code=None), 60, "the API")
        commands = re.findall(r": run (hookonce reconcile [^,]*)", report) + re.findall(r"(?m)^     (sudo .*)", report)
        self.host.run("cd /\n" + "\n".join(commands))

    def check_goes_on(self):
        for name, outcome in ("evt_before", "duplicate"), ("evt_lost", "duplicate"), ("evt_later", "processed"):
            self.deliver(name, outcome)
        self.assertIn("evt_later", self.host.curl("/hookonce/dashboard/events", "-u", self.login)[1])
        self.assertIn("evt_later", self.host.run("hookonce backup run; pg_restore -f - /var/backups/hookonce/latest.dump"))

    def test_on_the_same_server(self):
        """Pasting the guides' blocks once more does no harm."""
        restore = guides.blocks("restore", "Restore a backup")[0].replace("restore", "restore --yes")
        report = self.host.run(restore)
        self.assertIn("has already replaced the database", self.host.run(restore))
        self.take_steps(report)
        self.check_goes_on()
        self.host.run(guides.blocks("production", "Back up the database")[0])
        self.deliver("evt_later", "duplicate")

    def test_on_a_new_server(self):
        self.restore_on_a_new_server("")

    def test_on_a_new_server_with_plain_cgi(self) -> None:
        self.restore_on_a_new_server(" --cgi")
        self.assertEqual(self.host.run("stat -c %G /etc/hookonce.conf /etc/hookonce.billing.secret"), "www-data\n" * 2)
        self.assertIn("plain CGI", self.host.run("hookonce doctor", code=None))

    def restore_on_a_new_server(self, option: str) -> None:
        old, self.host = self.host, self.install()
        for file in old.path(old.env["HOME"]).iterdir():
            if file.name.startswith(("hookonce.", "latest.")):
                shutil.copyfile(file, self.host.path(self.host.env["HOME"], file.name))
        prepare, start = guides.blocks("restore", "Restore on a new server")
        self.assertIn("/etc/hookonce.billing.key", self.host.run(prepare.replace(" setup", " setup" + option), code=3))
        self.host.run("install -m 640 hookonce.billing.key /etc; chown --reference /etc/hookonce.conf /etc/hookonce.billing.key; hookonce backup verify")
        self.assertIn("has lost 1 of the 1 events", self.host.run("hookonce backup run", code=1))
        self.take_steps(self.host.run("sudo hookonce backup restore --yes"))
        self.host.run(start + guides.blocks("production", "Back up the database")[0])
        self.check_goes_on()

    def test_the_nightly_copy(self):
        """A shell stands in for the other machine."""
        self.assertEqual(self.host.run("stat -c %a hookonce-backup.tar"), "600\n")
        command, = re.findall(r"root  (.*)", guides.blocks("production", "Copy the backup to another machine")[1])
        self.host.run('mkdir vault; ssh() { cd ~/vault; sh -c "$2"; }\n' + command.replace(r"\%", "%"))
        self.host.run("tar -xOf vault/hookonce-???.tar latest.dump | cmp - /var/backups/hookonce/latest.dump")

    def test_a_copied_configuration_is_named_with_its_fix(self):
        self.host.run("rm /etc/hookonce.conf; install -m 640 hookonce.conf /etc")
        for command in "config", "doctor", "status":
            fix, = re.findall(r"/etc/hookonce.conf lacks the services' group. Run (.*), and then", self.host.run("hookonce " + command, code=None))
        self.assertNotIn("warning", self.host.run(fix + "; hookonce config; hookonce list"))
        for readers in "nobody:hookonce 640", "nobody:mail 640", "root:root 644":
            self.host.run("usermod -aG mail hookonce; chown {} /etc/hookonce.conf; chmod {} /etc/hookonce.conf".format(*readers.split()))
            self.assertIn("read as hookonce", self.host.run("hookonce doctor", code=None), readers)
        self.assertIn("lacks the services' group", self.host.run("chown nobody: /etc/hookonce.conf; chmod 640 /etc/hookonce.conf; hookonce config 2>&1 || true"))

    def test_a_site_that_has_moved_to_cgi_keeps_its_group(self):
        """The services' directory is left over. Their group would lock out the responder, which now runs as the web server's user."""
        self.host.run("service hookonce stop; chgrp www-data /etc/hookonce.conf /etc/hookonce.billing.*; test -d /var/lib/hookonce")
        for command in "config", "doctor", "status":
            self.assertNotIn("chgrp hookonce", self.host.run("hookonce %s 2>&1" % command, code=None), command)
        self.assertIn("chgrp hookonce", self.host.run("chgrp root /etc/hookonce.conf; hookonce config 2>&1", code=None))
