"""A booted server with lighttpd and an application, and the check that hookonce works on it."""
import shlex
import unittest

import first_hour
import hook

PACKAGES = "lighttpd php-cli"
# The application notes the id of each event that it gets.
APPLICATION = r"""
echo '<?php file_put_contents("/srv/events", json_decode(file_get_contents("php://input"))->id . "\n", FILE_APPEND);' >/srv/route.php
touch /srv/events
"""
UNDER_SYSTEMD = r"""
printf '[Service]\nExecStart=/usr/bin/php -S 127.0.0.1:3000 /srv/route.php\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/app.service
systemctl enable --now app
"""
UNDER_RUNIT = r"""
printf '#!/bin/sh\nexec php -S 127.0.0.1:3000 /srv/route.php\n' | install -D /dev/stdin /etc/sv/app/run
ln -s /etc/sv/app /etc/service
"""
# Less than the minute for which a forward could wait for cron.
FORWARD_SECONDS = 20


class Checks(unittest.TestCase):
    """A test sets host, a booted Container, and later login, the dashboard's credentials."""

    def create_site(self, packages="", service=UNDER_SYSTEMD):
        self.sent = []
        self.host.run("sudo DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends %s %s" % (PACKAGES, packages))
        self.host.run("sudo sh -ec " + shlex.quote(APPLICATION + service))

    def sql(self, statement):
        return self.host.run("cd /; sudo -u postgres psql -Atq billing -c " + shlex.quote(statement)).strip()

    def deliver(self):
        """Sends a new payment, and returns its event's id."""
        event = "evt_%d" % len(self.sent)
        body = hook.paid(event, "in_" + event)
        status, response = self.host.curl(first_hour.PATH, "-H", "Stripe-Signature: " + hook.sign(body), "-H", "Content-Type: application/json",
                                          "--data-binary", body)
        self.assertEqual(status, 200, response)
        self.sent.append(event)
        return event

    def check_works(self):
        """Every payment so far, and a new one, is stored and forwarded once. The dashboard shows it, and doctor finds nothing."""
        hook.wait_for(lambda: set(self.sent) <= set(self.host.run("cat /srv/events").split()), 120, "the earlier forwards")
        event = self.deliver()
        hook.wait_for(lambda: event in self.host.run("cat /srv/events").split(), FORWARD_SECONDS, "the forward")
        self.assertCountEqual(self.host.run("cat /srv/events").split(), self.sent)
        hook.wait_for(lambda: self.sql("SELECT count(*) FROM hookonce_receipts WHERE state = 'processed'") == str(len(self.sent)), 120, "the payments")
        self.assertEqual(self.host.curl("/hookonce/dashboard/events")[0], 401)
        self.assertIn(event, self.host.curl("/hookonce/dashboard/events", "-u", self.login)[1])
        hook.wait_for(lambda: "responder_down" not in self.host.run("sudo hookonce doctor", code=None), 60, "a heartbeat")
        self.assertNotRegex(self.host.run("sudo hookonce doctor"), "chgrp|chown|--start")
