"""The guides' commands that save a secret, typed on a server whose services run as the user hookonce."""
import json
import re
import secrets
import time
import unittest

import guides
import hook
import private_server
import walkthrough

INSTALL = """make install
sudo hookonce setup --yes --start --server lighttpd --endpoint billing --secret env:OLD --forward http://127.0.0.1:3000/stripe --once
cp -r /usr/local/share/doc/hookonce/guides/examples/php ~/shop; cd ~/shop
sqlite3 shop.sqlite 'CREATE TABLE orders (session_id TEXT, amount INTEGER)'
sqlite3 shop.sqlite <webhook_marks.sql
"""
# Like the real one, it keeps the file's owner and mode.
SUDOEDIT = 'sudoedit() { echo "$CLIPBOARD" >"$1"; }'
RELOAD_SECONDS = 2  # as the guide promises


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class SecretFiles(unittest.TestCase):
    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.terminal = walkthrough.Terminal(self.host.command("cd hookonce; exec bash"))
        self.addCleanup(self.terminal.close)
        self.old, self.new = ("whsec_" + secrets.token_hex(16) for _ in range(2))
        self.events = 0
        self.type("export OLD=%s\n%s%s" % (self.old, INSTALL, SUDOEDIT))

    def type(self, commands):
        return self.terminal.follow(walkthrough.Step("typed", "sh", commands.rstrip("\n") + "\n"))

    def restart_shop(self, secret):
        self.type('[ -z "$shop" ] || { kill $shop; wait $shop || true; }\n'
                  "STRIPE_WEBHOOK_SECRET=%s HOOKONCE_SECRET=$(sudo cat /etc/hookonce.application-secret) "
                  "php -S 127.0.0.1:3000 shop.php >shop.log 2>&1 & shop=$!" % secret)
        hook.wait_for(lambda: self.terminal.type("true 3<>/dev/tcp/127.0.0.1/3000\n")[0], 60, "the shop")

    def deliver(self, *active):
        """As Stripe does, with one signature for each secret that has not expired."""
        self.events += 1
        body = hook.event("evt_%d" % self.events, "checkout.session.completed", {"id": "cs_%d" % self.events, "amount_total": 4200})
        now = int(time.time())
        signatures = ",".join(hook.sign(body, secret, now).partition(",")[2] for secret in active)
        return self.host.curl("/webhooks/stripe", "-H", "Stripe-Signature: t=%d,%s" % (now, signatures),
                              "-H", "Content-Type: application/json", "--data-binary", body)

    def assertArrives(self, *active):
        """hookonce accepts an event, and the shop confirms its first attempt."""
        def result():
            events = json.loads(self.host.run("sudo hookonce list --json"))
            return {(event["state"], event["failures"]) for event in events}
        self.assertEqual(self.deliver(*active), (200, '{"outcome":"accepted"}\n'))
        hook.wait_for(lambda: all(state == "processed" or failures for state, failures in result()), 120, "the forward")
        self.assertEqual(result(), {("processed", 0)})

    def test_a_rotation_refuses_no_event(self):
        rotate, shown, revoke, revoked = guides.blocks("security", "Rotate a secret")
        both = self.old, self.new
        self.restart_shop(self.old)
        self.assertArrives(self.old)
        self.assertArrives(*both)
        self.assertEqual(self.type("echo %s | %s --secret file:-" % (self.new, rotate.strip())), shown.split("characters.\n")[1])
        self.assertArrives(*both)
        self.type("sudo -u hookonce hookonce config")
        time.sleep(RELOAD_SECONDS)
        self.assertArrives(*both)
        self.assertArrives(self.new)
        self.assertIn("still has an old secret", self.type("sudo hookonce worker --drain; sudo hookonce causes"))
        self.restart_shop(self.new)
        self.assertArrives(*both)
        for file in "billing.rotated-1.secret", "application-secret":
            self.assertPrivate("/etc/hookonce." + file, self.host.path("/etc/hookonce." + file).read_text().strip())
        self.assertRegex(self.type(revoke.strip() + " --yes"), re.sub(r"\d\.", r"\\d.", re.sub(r"End the.*\n", "", revoked)))
        self.assertFalse(self.host.path("/etc/hookonce.billing.rotated-1.secret").exists())
        time.sleep(RELOAD_SECONDS)
        self.assertEqual(self.type("sqlite3 shop.sqlite 'SELECT count(*) FROM orders'"), "%d\n" % self.events)
        self.assertEqual(self.deliver(self.old), (400, '{"error":"signature_mismatch"}\n'))
        self.type("sudo service hookonce restart")
        self.assertArrives(self.new)
        self.assertEqual(self.deliver(self.old), (400, '{"error":"signature_mismatch"}\n'))

    def test_only_the_services_can_read_the_saved_files(self):
        for guide, heading, section, value in (("missed-events", "Give hookonce an API key", "", "rk_test_1"),
                                               ("monitoring", "Alerts in a chat", "[alerts]\n", "http://127.0.0.1:3000/chat")):
            save, line = guides.blocks(guide, heading)
            self.type("CLIPBOARD=%s\n%s" % (value, save))
            self.assertPrivate(line.partition("file:")[2].strip(), value)
            self.type("echo '%s' >>/etc/hookonce.conf; sudo -u hookonce hookonce config" % (section + line))
        save, = guides.blocks("troubleshooting", "The provider's certificate is unavailable")
        self.type("umask 077; echo certificate >paypal.pem\n" + save)
        self.assertPrivate(save.split()[-1], "certificate")

    def assertPrivate(self, file, content):
        self.assertEqual(self.type("sudo -u hookonce cat " + file), content + "\n")
        self.assertIn("Permission denied", self.host.run("sudo -u www-data cat " + file, code=1))
