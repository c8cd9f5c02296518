"""setup and the commands on a server that has grown over years: its cluster's encoding, its pg_hba.conf, and root's habits."""
import re
import unittest

import first_hour
import guides
import hook
import private_server

SETUP = "echo %s >secret; hookonce setup --yes --server none --endpoint billing --path %s --secret file:secret" % (hook.SECRET, first_hour.PATH)
NEW_CLUSTER = """
version=$(ls /etc/postgresql); pg_dropcluster --stop $version main
pg_createcluster --start -p 5432 --locale %s $version main -- --no-sync >/dev/null
"""
# The locale goes into a copy of the directory, because this server shares /usr with the machine.
ADD_GERMAN = """
cp -a /usr/lib/locale locales; mount --bind locales /usr/lib/locale
localedef --no-archive -i de_DE -f ISO-8859-1 /usr/lib/locale/de_DE
"""


@hook.slow
@unittest.skipUnless(private_server.is_possible(), "needs the right to mount, and a build without sanitizers")
class OldServer(unittest.TestCase):
    def setUp(self) -> None:
        self.host = private_server.PrivateServer()
        self.addCleanup(self.host.remove)
        self.host.run("make -s -C hookonce install")

    def sql(self, query: str) -> str:
        return self.host.run('cd /; sudo -u postgres psql -XAt -d billing -c "%s"' % query).strip()

    def check_encoding(self, locale: str, encoding: str) -> None:
        self.host.run(NEW_CLUSTER % locale)
        self.host.run(SETUP + "; hookonce list")
        self.assertEqual(self.sql("SELECT pg_encoding_to_char(encoding) FROM pg_database WHERE datname = 'template0'"), encoding)
        self.assertEqual(self.sql("SELECT lower('Ä日本')"), "ä日本")

        commands = [command for guide in ("handlers", "servers") for command in re.findall(r"(?m)^sudo -u postgres (createdb .*) billing$", guides.read(guide))]
        said = self.host.run("cd /; sudo -u postgres createuser shop; sudo -u postgres hookonce migrate --database postgresql:///postgres", code=4)
        commands += re.findall(r"encoding is %s, not UTF8.* (createdb .*) NAME" % encoding, said)
        self.assertEqual(len(commands), 3, said)
        for n, command in enumerate(commands):
            self.host.run("cd /; sudo -u postgres {0} new{1}; sudo -u postgres hookonce migrate --database new{1}".format(command, n))

    def test_a_cluster_in_sql_ascii(self) -> None:
        self.check_encoding("C", "SQL_ASCII")

    def test_a_cluster_in_latin1(self) -> None:
        self.host.run(ADD_GERMAN)
        self.check_encoding("de_DE", "LATIN1")

    def test_su_without_a_dash(self) -> None:
        self.host.run("userdel hookonce || true; service postgresql start")
        self.assertRegex(self.host.run("PATH=/usr/local/bin:/usr/bin:/bin; " + SETUP), "created +the user hookonce")

    def test_peer_has_become_md5(self) -> None:
        self.host.run(SETUP)
        hba = "/etc/postgresql/*/main/pg_hba.conf"
        self.host.run("sed -i '/^local/s/peer/md5/' %s; service postgresql restart" % hba)
        for command in "list", "causes", "doctor":
            line, = set(re.findall(r'put "(.*?)" first in pg_hba.conf', self.host.run("hookonce " + command, code=None)))
        self.host.run("sed -i '1i %s' %s; service postgresql restart; hookonce list" % (line, hba))

    def test_a_configuration_that_belongs_to_root(self) -> None:
        """After a manual installation, there is no directory of the services that would show their user."""
        self.host.run(SETUP + " --forward http://127.0.0.1:1/; sed -i /^spool/d /etc/hookonce.conf; rm -r /var/lib/hookonce; cp /etc/hookonce.conf /etc/shop.conf")
        for path in "/etc/hookonce.conf", "/etc/shop.conf":
            for mode in "644", "640", "600":
                self.host.run("chown root: {0}; chmod {1} {0}".format(path, mode))
                for command in "list", "status", "causes", "doctor", "migrate", "worker --drain", "dispatch --drain", "purge":
                    said = self.host.run("hookonce %s --config %s" % (command, path), code=None)
                    fixes = re.findall(r"%s (?:belongs to root|lacks the services' group).*?(sudo chgrp .*? && sudo chmod \S+ %s)" % (path, path), said)
                    self.assertEqual(len(fixes), 1, (command, mode, said))
                self.assertNotIn(path, self.host.run("%s; hookonce list --config %s" % (fixes[0].replace("USER", "hookonce"), path)))
        self.assertIn("belongs to root", self.host.run("chgrp root /etc/hookonce.conf; sudo -u hookonce hookonce list", code=3))
