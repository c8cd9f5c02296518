"""Guarantee 11: Rails's Action Mailbox accepts Mailgun's signature for two minutes, and a forward at any time."""
import pathlib
import shutil
import subprocess
import time
import urllib.parse

import hook
from scheme_case import FORM, Shape, mac

KEY = "made-up-signing-key"
ROUTE = "/rails/action_mailbox/mailgun/inbound_emails/mime"
MAIL = b"From: a@example.org\r\nTo: b@example.com\r\nMessage-ID: <%d@example.org>\r\nContent-Type: text/plain; charset=%s\r\n\r\n%s\r\n"


def urlencoded(fields):
    return urllib.parse.urlencode(fields).encode(), FORM


def multipart(fields):
    parts = (b'--cut\r\nContent-Disposition: form-data; name="%s"\r\n\r\n%s\r\n' % (name.encode(), value) for name, value in fields.items())
    return b"".join(parts) + b"--cut--\r\n", "multipart/form-data; boundary=cut"


@hook.slow
class ActionMailbox(Shape):
    def setUp(self):
        super().setUp()
        self.port = hook.free_port()
        guide = pathlib.Path(hook.ROOT, "src/doc/configure/custom-providers.md").read_text()
        section = "[endpoint inbound-mail]" + guide.partition("[endpoint inbound-mail]")[2].partition("secret = ")[0]
        self.write_conf(section + "secret = %s\nforward = http://127.0.0.1:%d%s\nconcurrency = 1" % (KEY, self.port, ROUTE))

    def start_rails(self):
        application = shutil.copy(pathlib.Path(hook.TESTS, "data/stacks/action_mailbox.ru"), self.dir)
        rails = subprocess.Popen(["puma", "--quiet", "--bind", "tcp://127.0.0.1:%d" % self.port, application], cwd=self.dir, stdout=subprocess.DEVNULL,
                                 env=hook.environment(RAILS_ENV="production", MAILGUN_INGRESS_SIGNING_KEY=KEY))
        self.addCleanup(rails.wait)
        self.addCleanup(rails.kill)
        hook.wait_for(lambda: rails.poll() is not None or not hook.port_is_free(self.port), 120, "Rails")

    def receive_mails(self, signed_at):
        """Returns each mail with its request's body and Content-Type."""
        received = []
        for form in urlencoded, multipart:
            for charset in "utf-8", "iso-8859-1":
                mail = MAIL % (len(received), charset.encode(), "Grüße".encode(charset))
                stamp, token = b"%d" % signed_at, b"token%d" % len(received)
                body, content_type = form({"body-mime": mail, "timestamp": stamp, "token": token, "signature": mac(KEY, stamp + token).hex().encode()})
                self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/hookonce/inbound-mail/mime", CONTENT_TYPE=content_type), body), 200, "accepted")
                received.append((mail, body, content_type))
        return received

    def assertRailsTakesOnlyForwards(self, received):
        for _, body, content_type in received:
            self.assertEqual(hook.http(self.port, body, path=ROUTE, headers={"Content-Type": content_type}).status, 401)
        self.drain_queue()
        stored = [path.read_bytes() for path in pathlib.Path(self.dir, "storage").rglob("*") if path.is_file()]
        self.assertCountEqual(stored, [mail for mail, _, _ in received])
        self.hookonce("status", "--check")

    def test_mails_that_were_signed_ten_minutes_ago(self):
        self.start_rails()
        self.assertRailsTakesOnlyForwards(self.receive_mails(time.time() - 600))
