"""A site that setup has configured for plain CGI, and the checks of it. The host is a PrivateServer or a booted Container."""
import concurrent.futures
import contextlib
import re
import shlex
import threading
import unittest

import first_hour
import guides
import hook

# The application notes the id of each event that it accepts, and fails while /var/app/down exists.
APPLICATION = """<?php
if (file_exists("/var/app/down")) { touch("/var/app/failed"); http_response_code(500); exit; }
file_put_contents("/var/app/events", json_decode(file_get_contents("php://input"))->id . "\\n", FILE_APPEND);
"""
SECTION = "Run as plain CGI"
CRON_FILE = "/etc/cron.d/hookonce"
JOB = r"(?m)^(?:[\d*/]+ +){5}(\S+) +(.*)"
# Its status is 0 if there is a responder, a dashboard or a daemon.
HAS_RESIDENTS = "ss -lx | grep /run/hookonce/ || ps -e -o args= | grep -E '^(/usr/local/bin/)?hookonce (worker|dispatch)$|^[^ ]*multiwatch'"


class Checks(unittest.TestCase):
    """A test sets host, and starts /var/app/route.php on port 3000."""

    def create_application(self):
        self.sent = []
        self.host.run("sudo sh -c %s" % shlex.quote("mkdir /var/app; : >/var/app/events; printf %%s %s >/var/app/route.php" % shlex.quote(APPLICATION)))

    def set_up(self, cgi=True):
        """Runs the manual's command, or the same without --cgi."""
        command = guides.blocks("servers", SECTION)[0].strip()
        said = self.host.run("echo %s >secret\n%s" % (hook.SECRET, command if cgi else command.replace(" --cgi", "")))
        self.login = "%s:%s" % re.search(first_hour.LOGIN, said).groups()
        self.dashboard = re.search(r"dashboard as admin: https://YOUR.SITE(.*)", said)[1]
        return said

    def change_to(self, option, code=0):
        command, = re.findall(r"(?m)^sudo hookonce setup --yes --start %s$" % option, guides.read("servers"))
        return self.host.run(command, code)

    def sql(self, statement, user="postgres", code=0):
        return self.host.run("cd /; sudo -u %s psql -Atq -v ON_ERROR_STOP=1 billing -c %s" % (user, shlex.quote(statement)), code).strip()

    def post(self, body):
        return self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "-H", "Content-Type: application/json", "--data-binary", body)

    def deliver(self, event, outcome="accepted"):
        status, response = self.post(hook.paid(event, "in_" + event))
        self.assertEqual((status, outcome in response), (200, True), response)
        self.sent.append(event)

    def forwarded(self):
        return self.host.run("cat /var/app/events").split()

    def await_forwards(self):
        hook.wait_for(lambda: set(self.sent) <= set(self.forwarded()), 180, "the forwards")
        self.assertCountEqual(self.forwarded(), self.sent)

    def jobs(self):
        """Returns the user and the command of each job that is on, by the name of hookonce's command."""
        return {command.split()[1]: (user, command) for user, command in re.findall(JOB, self.host.run("cat " + CRON_FILE))}

    def create_handler(self):
        """Creates the one of the guide, with the guide's GRANT."""
        self.sql(guides.blocks("handlers", "Write a handler")[0])

    def check_handler(self, customer):
        event = b'{"id": "evt_%s", "type": "customer.updated", "created": 1, "data": {"object": {"id": "%s", "email": "a@b.test"}}}' % ((customer.encode(),) * 2)
        self.assertEqual(self.post(event)[0], 200)
        self.sent.append("evt_" + customer)
        hook.wait_for(lambda: self.sql("SELECT email FROM contacts WHERE customer_id = '%s'" % customer) == "a@b.test", 120, "the handler")

    def check_dashboard(self):
        self.assertEqual([self.host.curl(self.dashboard, *args)[0] for args in ((), ("-u", self.login + "x"), ("-u", self.login))], [401, 401, 200])
        self.assertEqual(self.host.curl(self.dashboard.rstrip("/"), "-u", self.login)[0], 303)
        for prefix in self.dashboard, "/hooks/":
            self.assertIn(self.sent[-1], self.host.curl(prefix + "events", "-u", self.login)[1])

    def check_is_cgi(self):
        self.host.run(HAS_RESIDENTS, code=1)
        self.assertEqual({name: user for name, (user, _) in self.jobs().items()}, dict.fromkeys(("worker", "alerts", "status", "purge"), "www-data"))
        self.host.run("sudo -u daemon sh -ec 'test ! -r /etc/hookonce.conf; test ! -r /etc/hookonce.billing.secret'")
        self.host.run("sudo -u www-data test ! -w /etc/hookonce.conf")
        said = self.host.run("sudo hookonce doctor")
        self.assertRegex(said, r"(?s)ok +web server.*ok +dashboard.*ok +route.*ok +responders +.*plain CGI")
        self.assertNotRegex(said, "systemctl|systemd or cron|--start|chgrp|chown")

    def check_is_fastcgi(self):
        """The web server's user has lost the secrets and the database."""
        self.host.run(HAS_RESIDENTS)
        self.host.run("sudo -u www-data sh -ec 'test ! -r /etc/hookonce.conf; test ! -r /etc/hookonce.billing.secret'")
        self.assertIn("permission denied", self.sql("SELECT FROM webhook_inbox", "www-data", code=1))
        self.assertNotRegex(self.host.run("sudo hookonce doctor"), "--start|chgrp|chown")

    @contextlib.contextmanager
    def traffic(self, name):
        """Sends events meanwhile. Yields a list that gets the status of each one that was not acknowledged."""
        done, refused = threading.Event(), []

        def send():
            for n in range(1000):
                event = "evt_%s_%d" % (name, n)
                status, _ = self.post(hook.paid(event, "in_" + event))
                if status != 200:
                    refused.append(status)
                    hook.wait_for(lambda: self.post(hook.paid(event, "in_" + event))[0] == 200, 120, "the provider's retry")
                self.sent.append(event)
                if done.wait(0.2):
                    break
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            sender = pool.submit(send)
            try:
                yield refused
            finally:
                done.set()
            sender.result()
