"""The files and steps of "The configuration file", and the places and lines of "Logs", taken from the guides and run."""
import glob
import http.client
import os
import pathlib
import re
import shlex
import tempfile
import unittest

import guides
import hook
import receiver
from servers import SPAWN_USER, Instance


class Configuration(hook.Case):
    def setUp(self):
        super().setUp()
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shop = receiver.Route()
        self.addCleanup(self.shop.close)
        self.conf = self.directory / "hookonce.conf"
        for name in "hookonce.conf", "hookonce.billing.secret", "hookonce.github.secret":
            (self.directory / name).touch(0o600)
            (self.directory / name).write_text(hook.SECRET)
        self.env = hook.environment(HOOKONCE_CONF=str(self.conf))
        (self.whole,) = guides.blocks("configuration", "A whole file")
        self.github = guides.blocks("configuration", "Add an endpoint")[0]

    def write(self, text):
        self.conf.write_text(text.replace("postgresql:///billing", self.db.url).replace("http://127.0.0.1:3000", self.shop.url)
                             .replace("/hookonce/billing", hook.PATH)
                             .replace("/etc/", "%s/" % self.directory).replace("/var/lib/hookonce/", "%s/" % self.directory))

    def test_the_whole_file_forwards_an_event(self):
        for text in self.whole + self.github, self.whole:
            self.write(text)
            checked = self.hookonce("config", code=None)
            self.assertEqual((checked.returncode, checked.stderr), (0, ""))
            self.assertIn("\nconcurrency = auto\n", checked.stdout)
        self.deliver(hook.paid("evt_1"), "accepted")
        self.assertEqual(self.hookonce("dispatch", "--drain", code=None).returncode, 0)
        self.assertEqual([request.path for request in self.shop.requests], ["/stripe"])

    def test_an_error_names_its_line(self):
        self.write(self.whole.replace("\nforward =", "\nfoward ="))
        shown = guides.blocks("configuration", "Change the file")[1]
        self.assertIn(shown.removeprefix("hookonce: /etc").removesuffix("...\n"), self.hookonce("config", code=None).stderr)

    def test_an_event_is_recognized_by_the_name_and_not_the_path(self):
        self.write(self.whole.replace("/hookonce/billing", "*"))
        self.deliver(hook.paid("evt_1"), "accepted")
        self.write(self.whole)
        self.deliver(hook.paid("evt_1"), "duplicate")
        self.write(self.whole.replace("[endpoint billing]", "[endpoint payments]"))
        self.deliver(hook.paid("evt_1"), "accepted")

    def test_the_forwards_of_a_removed_endpoint_wait_until_they_are_skipped(self):
        unfinished = re.search(r"sudo hookonce list .*", guides.read("configuration"))[0]
        shown, skip = guides.blocks("configuration", "Remove an endpoint")
        self.write(self.whole)
        self.deliver(hook.paid("evt_1"), "accepted")
        self.write(self.whole.partition("[endpoint")[0] + self.github)
        self.assertEqual(self.cgi(hook.paid("evt_2")).status, 404)
        self.assertIn("evt_1", self.hookonce(*shlex.split(unfinished.removeprefix("sudo hookonce ")), code=None).stdout)
        self.assertEqual(guides.missing_lines(shown, self.hookonce("causes", code=None).stdout), [])
        self.assertEqual(self.hookonce(*shlex.split(skip.removeprefix("sudo hookonce ")), "--yes", code=None).returncode, 0)
        self.assertNotIn("evt_1", self.hookonce(*shlex.split(unfinished.removeprefix("sudo hookonce ")), code=None).stdout)


@hook.slow
@unittest.skipIf(os.geteuid() != 0, "the web servers need root")
class Logs(hook.Case):
    """The file "start" has the standard error of a spawned responder, which systemd sends to the journal."""

    def check(self, kind, conf, expected, spawned=False, log=""):
        """expected: the files with the guide's lines for a stored request, a rejected one, and a delivered forward."""
        stored, rejected, _, delivered = guides.blocks("troubleshooting", "Read a line")[0].splitlines()
        shop = receiver.Route()
        self.addCleanup(shop.close)
        web = Instance(kind, conf, group=SPAWN_USER[1] if spawned else "www-data", spawned=spawned)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        os.mkdir(web.path("/var/log/hookonce"))
        os.chmod(web.path("/var/log/hookonce"), 0o777)
        web.configure(self.db, edit=lambda text: log + "drain = 2s\n" + text.replace("#max_body = 1M", "forward = " + shop.url))
        web.start()
        body = hook.paid("evt_1")
        for signed, status in (body, 200), (b"other", 400):
            client = http.client.HTTPConnection("127.0.0.1", web.port, hook.PATIENCE)
            self.addCleanup(client.close)
            client.request("POST", "/webhooks/stripe", body, {"Stripe-Signature": hook.sign(signed)})
            self.assertEqual(client.getresponse().status, status)
        hook.wait_for(lambda: shop.requests, what="the forward")

        def place(line):
            pattern = re.sub(r"\d+", r"\\d+", re.escape(line))
            return " ".join(os.path.relpath(file, web.path("/var/log")) for file in (web.errors.name, *glob.glob(web.path("/var/log/*/*")))
                            if re.search(pattern, pathlib.Path(file).read_text()))
        hook.wait_for(lambda: tuple(map(place, (stored, rejected, delivered))) == expected, what="log lines in %s" % (expected,))

    def test_requests_go_to_the_web_server_and_background_work_to_standard_error(self):
        self.check("lighttpd", "lighttpd-spawn.conf", ("lighttpd/hookonce.log", "lighttpd/hookonce.log", "start"), spawned=True)

    def test_nginx_gets_no_successes(self):
        self.check("nginx", "nginx.conf", ("", "nginx/hookonce.log", ""), spawned=True)

    def test_plain_cgi_under_lighttpd_uses_the_breakagelog(self):
        self.check("lighttpd", "lighttpd-cgi.conf", ("lighttpd/hookonce.stderr", "lighttpd/hookonce.stderr", ""))

    def test_a_file_gets_everything(self):
        self.check("apache", "apache-cgid.conf", ("hookonce/hookonce.log",) * 3, log=guides.blocks("troubleshooting", "Log everything to one file")[0])
