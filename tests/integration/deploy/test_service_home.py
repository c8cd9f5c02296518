"""A command of the service's user has a home that npm can write to, however that user was created."""
import json
import unittest

import hook
import private_server

HOME = "/var/lib/hookonce/home"
SETUP = "S=%s hookonce setup --yes --server none --provider stripe --secret env:S" % hook.SECRET
# The dependency is a local archive, which npm puts into its cache like a download.
PROJECT = """
mkdir -p /var/site/package; cd /var/site
echo '{"name": "part", "version": "1.0.0"}' >package/package.json; tar czf part.tgz package; rm -r package
echo '{"dependencies": {"part": "file:part.tgz"}}' >package.json; chown -R hookonce .
cat >>/etc/hookonce.conf <<'END'
forward = build
[forward build]
type = exec
command = cd /var/site && rm -rf node_modules && npm install --offline --no-audit --no-fund --no-update-notifier && echo $HOME >>homes
timeout = 4m
END
"""


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class ServiceHome(unittest.TestCase):
    def setUp(self):
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.host.run("userdel hookonce || true; make -C hookonce install; service postgresql start")

    def passwd_home(self):
        return self.host.run("getent passwd hookonce").split(":")[5]

    def assertNpmWorks(self, *inherited_homes):
        self.host.run(PROJECT)
        for n, home in enumerate(inherited_homes):
            body = hook.event("evt_%d" % n, "customer.updated", {})
            self.host.path("/var/site/body").write_bytes(body)
            variables = " ".join("%s=%s" % (name, json.dumps(value)) for name, value in hook.signed(body, path="/webhooks/stripe").items())
            self.host.run("cd /; sudo -u hookonce env %s /usr/local/lib/hookonce/hookonce.fcgi </var/site/body\n"
                          "sudo -u hookonce env HOME=%s hookonce worker --drain" % (variables, home))
        self.assertEqual(self.host.run("cat /var/site/homes").split(), [HOME] * len(inherited_homes))
        self.assertEqual(self.host.run("stat -c '%%U %%a' %s; ls -d /var/site/node_modules/part %s/.npm/_cacache" % (HOME, HOME)).split()[:2],
                         ["hookonce", "700"])

    def test_a_new_installation(self):
        self.assertRegex(self.host.run(SETUP), "created +" + HOME)
        self.assertNotIn(HOME, self.host.run(SETUP))
        self.assertEqual(self.passwd_home(), HOME)
        self.assertIn("\nHOME=%s\n" % HOME, self.host.path("/etc/cron.d/hookonce").read_text())
        self.host.run("rmdir %s; service hookonce start; service hookonce stop; test -d %s" % (HOME, HOME))
        self.assertNpmWorks(HOME)

    def test_the_user_of_the_package(self):
        self.host.run("systemd-sysusers - <hookonce/httpd-conf/systemd/hookonce.sysusers")
        self.assertEqual(self.passwd_home(), HOME)

    def test_an_installation_of_release_1_4_0(self):
        """Its user has no home. systemd passes on /nonexistent, and its cron file sets /."""
        self.host.run("useradd --system --user-group --home-dir /nonexistent hookonce; %s; rmdir %s" % (SETUP, HOME))
        self.assertNpmWorks("/nonexistent", "/")
