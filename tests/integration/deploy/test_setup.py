"""hookonce setup: from nothing to a delivery that is booked, as often as one likes; and what people type stays text."""
import grp
import os
import pathlib
import pty
import pwd
import re
import shutil
import stat
import subprocess
import tempfile
import unittest

import guides
import hook
from receiver import Route

PROVIDER = "/webhooks/stripe"
PAYMENT = hook.paid("evt_1")


@unittest.skipIf(os.geteuid() != 0, "this takes root")
@hook.slow
class Setup(hook.Case):
    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        os.chmod(self.dir, 0o755)
        self.programs = tempfile.mkdtemp()  # others have no way into a closed home
        self.addCleanup(shutil.rmtree, self.programs)
        os.chmod(self.programs, 0o755)
        self.fcgi, self.operator = (shutil.copy(program, self.programs) for program in (hook.FCGI, hook.OPERATOR))
        self.conf = os.path.join(self.dir, "hookonce.conf")
        self.name = self.db.name + "_new"
        self.addCleanup(self.drop)
        self.server = hook.CONNINFO.split("host=")[1].split()[0]
        self.env = hook.environment(SECRET=hook.SECRET)
        # The responder runs as the programs' own user, who must be able to read all that setup wrote, and without setup's variable.
        self.installed = {"HOOKONCE_CONF": self.conf, "program": "env",
                          "argv": ("-u", "SECRET", "setpriv", "--reuid", "www-data", "--regid", "www-data", "--clear-groups", self.fcgi)}

    def drop(self):
        hook.psql(hook.CONNINFO, 'DROP DATABASE IF EXISTS "%s" WITH (FORCE)' % self.name.replace('"', '""'))
        hook.psql(hook.CONNINFO, 'DROP ROLE IF EXISTS "www-data"')

    def url(self, name=None):
        return "host=%s dbname='%s'" % (self.server, (name or self.name).replace("\\", "\\\\").replace("'", "\\'"))

    def args(self, *args):
        return [hook.OPERATOR, "setup", "--config", self.conf, "--user", "www-data", "--server", "none", "--database", self.url(), *args]

    def setup(self, *args, code=0):
        run = subprocess.run(self.args("--yes", *args), env=self.env, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, code, run)
        return run.stderr if code else run.stdout

    def test_providers_whose_secret_is_no_key(self):
        for name, secret in ("google-pubsub", "push@books.iam.gserviceaccount.com"), ("plaid", "a-client:a-secret"):
            self.env["SECRET"] = secret
            self.assertIn("the secret is", self.setup("--provider", name, "--secret", "env:SECRET"))
        printed = self.hookonce("config", "--config", self.conf).stdout
        self.assertIn("\nclaim = email {secret}\n", printed)
        self.assertIn("\npublic_keys = plaid\n", printed)

    def test_unconfirmed_signature_is_named(self):
        self.assertIn("The signature scheme of Ko-fi is unconfirmed", self.setup("--provider", "kofi", "--secret", "env:SECRET"))
        self.assertNotIn("unconfirmed", self.setup("--provider", "github", "--secret", "env:SECRET"))

    def test_spool(self):
        self.setup("--secret", "env:SECRET")
        with open(self.conf, "a") as f:
            f.write("mode = auto\n")
        self.drop()
        self.deliver(PAYMENT, "spooled", path=PROVIDER, **self.installed)

    def test_all(self):
        """A dry run changes nothing; then a payment is booked; again, and all is there already."""
        said = self.setup("--secret", "env:SECRET", "--dry-run")
        self.assertIn("would create", said)
        self.assertEqual(os.listdir(self.dir), [])
        self.assertEqual(hook.psql(hook.CONNINFO, "SELECT 1 FROM pg_roles WHERE rolname = 'www-data'"), [])
        said = self.setup("--secret", "env:SECRET")
        self.assertIn("hookonce doctor --config %s https://YOUR.SITE/webhooks/stripe" % self.conf, said)  # not the usual file
        self.assertIn("in the web server, set HOOKONCE_CONF to\n   %s " % self.conf, said)
        self.assertRegex(said, r"\b(HOOKONCE_USER|User)=www-data\b")  # nor the usual user
        self.assertNotIn(hook.SECRET, said)
        for name in os.listdir(self.dir):
            st = os.stat(os.path.join(self.dir, name))
            self.assertEqual((stat.S_IMODE(st.st_mode), st.st_uid, grp.getgrgid(st.st_gid).gr_name), (0o640, 0, "www-data"), name)
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)
        self.deliver(PAYMENT, "duplicate", path=PROVIDER, **self.installed)
        for command in ("status", "list", "handlers"):  # what root types, for whom the database has no role
            subprocess.run([hook.OPERATOR, command], env={**self.env, "HOOKONCE_CONF": self.conf}, check=True, stdout=subprocess.DEVNULL)
        with open(self.conf) as f:
            before = f.read()
        said = self.setup("--secret", "env:SECRET")
        self.assertEqual({line.split()[0] for line in said.splitlines()}, {"exists"})
        with open(self.conf) as f:
            self.assertEqual(f.read(), before)
        self.assertIn("choose a different name with --endpoint", self.setup("--secret", "env:SECRET", "--path", "/webhooks/other", code=2))
        again = [a for a in self.args("--yes", "--provider", "github", "--secret", "env:SECRET") if a not in ("--user", "www-data")]
        subprocess.run(again, env=self.env, check=True, stdout=subprocess.DEVNULL)  # beside the first one, for the same user
        self.deliver(PAYMENT, "duplicate", path=PROVIDER, **self.installed)
        with open(self.conf) as f:
            self.assertTrue(f.read().startswith(before))

    def files(self):
        """What there is, whose it is, and when it was written."""
        found = {n: os.stat(os.path.join(self.dir, n)) for n in os.listdir(self.dir)}
        return {n: (st.st_ino, st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns) for n, st in found.items()}

    def test_forward(self):
        """--forward extends an existing endpoint once, and the printed dispatcher command delivers to the latest URL."""
        app = Route()
        self.addCleanup(app.close)
        self.setup("--secret", "env:SECRET")
        before = self.files()
        for url in ("", "localhost:3000", app.url + " ; x", app.url + "\nmode = sync", app.url + "/" * 2000):
            self.setup("--forward", url, code=2)
        self.assertRegex(self.setup("--forward", app.url, "--dry-run"), "would create +the forward")
        self.assertEqual(self.files(), before)
        command = re.search("hookonce (dispatch .*), as www-data", self.setup("--forward", app.url))[1]
        self.assertRegex(self.setup("--forward", app.url), "exists +the forward")
        self.deliver(PAYMENT, path=PROVIDER, **self.installed)
        self.assertRegex(self.setup("--forward", app.url + "/other"), "changed +the URL")
        subprocess.run([self.operator, *command.split(), "--drain"], env=self.env, user="www-data", group="www-data", check=True)
        self.assertEqual([(request.path, request.body) for request in app.requests], [("/other", hook.paid("evt_1"))])

    def test_once_and_a_new_url(self):
        """Each is changed where it is written, and nothing else is."""
        self.assertIn("--once needs a forward", self.setup("--secret", "env:SECRET", "--once", code=2))
        self.setup("--secret", "env:SECRET", "--forward", "http://127.0.0.1:1/", "--once")
        conf = pathlib.Path(self.conf)
        self.assertRegex(conf.read_text(), r"\nforward = http://127.0.0.1:1/\nonce = on\n\Z")
        text = conf.read_text() + ("[endpoint code]\n%spath = /code\nprovider = github\nsecret = x\nforward = app\n"
                                   "[sink app]\ntype = http\n# url = old\nurl = http://127.0.0.1:1/%s\nonce = %s\n")
        conf.write_text(text % ("", "a", "off"))
        self.assertIn("choose one with --endpoint", self.setup("--forward", "http://127.0.0.1:1/b", code=2))
        for _ in range(2):
            self.setup("--endpoint", "code", "--forward", "http://127.0.0.1:1/b", "--once")
            self.assertEqual(conf.read_text(), text % ("once = on\n", "b", "on"))

    def booked(self):
        return hook.psql(hook.CONNINFO + " dbname=" + self.name, "SELECT count(*) FROM invoices")[0][0]

    def test_a_new_endpoint_that_forwards_has_no_ledger(self):
        for _ in range(2):
            self.setup("--secret", "env:SECRET", "--forward", "http://127.0.0.1:1/")
        self.deliver(PAYMENT, "accepted", path=PROVIDER, **self.installed)
        self.assertEqual(self.booked(), "0")
        self.setup("--provider", "github", "--secret", "env:SECRET", "--forward", "http://127.0.0.1:1/")
        self.assertEqual(pathlib.Path(self.conf).read_text().count("builtin_handlers"), 1)

    def test_a_new_file_continues_the_database_s_ledger(self):
        """The file was lost, or the database was restored on a new server. Nothing begins to expire either."""
        conf = pathlib.Path(self.conf)

        def has_ledger(name, *options):
            self.setup("--secret", "env:SECRET", "--forward", "http://127.0.0.1:1/", "--endpoint", name, "--path", "/" + name, *options)
            return "builtin_handlers" not in conf.read_text().partition("[endpoint %s]" % name)[2]

        self.setup("--secret", "env:SECRET")
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)
        conf.unlink()
        has_ledger("code", "--provider", "github")
        self.assertEqual([has_ledger(name) for name in ("renamed", "further", "stripe")], [True, False, True])
        conf.unlink()
        self.assertIn("the database's ledger; to stop it", self.setup("--secret", "env:SECRET", "--forward", "http://127.0.0.1:1/"))
        self.deliver(hook.paid("evt_2", "in_other"), "accepted", path=PROVIDER, **self.installed)
        self.assertEqual(self.booked(), "2")
        self.assertNotIn("keep_", conf.read_text())

    def test_a_forward_does_not_stop_an_existing_ledger(self):
        self.setup("--secret", "env:SECRET")
        for url in "http://127.0.0.1:1/", "http://127.0.0.1:1/other":
            self.setup("--forward", url)
        self.deliver(PAYMENT, "accepted", path=PROVIDER, **self.installed)
        self.assertEqual(self.booked(), "1")

    def test_start_is_checked_first(self):
        self.assertIn("--start needs the configuration /etc/hookonce.conf", self.setup("--secret", "env:SECRET", "--start", code=2))
        self.assertEqual(os.listdir(self.dir), [])

    def test_overlong_secret(self):
        """A variable that is too long is not called empty, and neither creates an endpoint nor replaces a secret."""
        self.env["LONG"] = "whsec_" + "a" * 5000
        self.assertIn("at most 4096 bytes", self.setup("--secret", "env:LONG", code=3))
        self.assertEqual(os.listdir(self.dir), [])
        self.setup("--secret", "env:SECRET")
        before = self.files()
        self.assertIn("the new one is longer than 4096 bytes", self.setup("--secret", "env:LONG", code=3))
        self.assertEqual(self.files(), before)

    def test_forward_question(self):
        keyboard, terminal = pty.openpty()
        for fd in (keyboard, terminal):
            self.addCleanup(os.close, fd)
        os.write(keyboard, b"stripe\nyes\nhttp://127.0.0.1:3000/stripe\n/pay\n")
        subprocess.run(self.args("--secret", "env:SECRET"), env=self.env, stdin=terminal, stdout=terminal, check=True, timeout=hook.PATIENCE)
        with open(self.conf) as f:
            self.assertRegex(f.read(), "(?s)path = /pay\n.*forward = http://127.0.0.1:3000/stripe\n")

    def test_another(self):
        """Another user or database than the configuration's is refused: the programs would lose their files, and the option its effect."""
        self.setup("--secret", "env:SECRET")
        before = self.files()
        for option, value, word in (("--user", "nobody", "belongs to the user www-data"), ("--database", self.url("another"), "uses a different database"),
                                    ("--schema", "hooks", "uses a different database or schema")):
            args = self.args("--yes", "--provider", "github", "--secret", "env:SECRET")
            if option in args:
                args[args.index(option) + 1] = value
            else:
                args += [option, value]
            run = subprocess.run(args, env=self.env, capture_output=True, text=True, timeout=hook.PATIENCE)
            self.assertEqual(run.returncode, 2, run)
            self.assertIn(word, run.stderr)
            self.assertEqual(self.files(), before)
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)

    def test_shared_group(self):
        """A user whose group has others in it owns the files, and goes on to: the others cannot read them."""
        def run(*args):
            args = [a for a in self.args("--yes", "--secret", "env:SECRET", *args) if a not in ("--user", "www-data")]
            subprocess.run(args, env=self.env, check=True, stdout=subprocess.DEVNULL, timeout=hook.PATIENCE)
            self.assertEqual({(stat.S_IMODE(st.st_mode), st.st_uid) for st in (os.stat(os.path.join(self.dir, n)) for n in os.listdir(self.dir))},
                             {(0o600, pwd.getpwnam("nobody").pw_uid)})
        self.addCleanup(hook.psql, hook.CONNINFO, "DROP ROLE nobody")
        self.addCleanup(self.drop)
        run("--user=nobody")
        run("--provider", "github")

    def readers(self, name):
        path = os.path.join(self.dir, name)
        st = os.stat(path)
        return st.st_uid, st.st_gid, stat.S_IMODE(st.st_mode), {key: os.getxattr(path, key) for key in os.listxattr(path)}

    def test_files_keep_their_readers(self):
        """A new secret gets the configuration's readers, and an old secret's copy those of the original."""
        self.setup("--secret", "env:SECRET")
        subprocess.run(["setfacl", "-m", "u:daemon:r", self.conf], check=True)
        os.chmod(self.conf, 0o660)
        shutil.chown(self.dir + "/hookonce.stripe.secret", "nobody")
        conf, secret = self.readers("hookonce.conf"), self.readers("hookonce.stripe.secret")
        self.env["SECRET"] = "whsec_another_one"
        self.setup("--secret", "env:SECRET", "--provider", "github")
        self.setup("--secret", "env:SECRET", "--endpoint", "stripe")
        self.assertEqual([self.readers("hookonce." + name) for name in ("conf", "github.secret", "stripe.secret", "stripe.old-1.secret")],
                         [conf, conf, secret, secret])

    def test_no_secret_is_written_world_writable(self):
        self.setup("--secret", "env:SECRET")
        for name in "conf", "stripe.secret":
            os.chmod(self.dir + "/hookonce." + name, 0o662)
        self.env["SECRET"] = "whsec_another_one"
        self.setup("--secret", "env:SECRET", "--provider", "github")
        self.setup("--secret", "env:SECRET", "--endpoint", "stripe")
        self.assertEqual([self.readers("hookonce.%s.secret" % name)[2] for name in ("github", "stripe", "stripe.old-1")], [0o660] * 3)

    def link_secret(self):
        """Moves the secret away, as if the application read it too, and chooses a new one. Returns the link and its target."""
        self.setup("--secret", "env:SECRET")
        link, target = pathlib.Path(self.dir, "hookonce.stripe.secret"), pathlib.Path(self.dir, "shared", "key")
        target.parent.mkdir(0o755)
        link.rename(target)
        link.symlink_to("shared/key")
        self.env["SECRET"] = "whsec_another_one"
        return link, target

    def test_a_linked_secret_stays_linked(self):
        link, target = self.link_secret()
        readers = self.readers(target)
        self.setup("--secret", "env:SECRET", "--endpoint", "stripe")
        self.assertEqual((link.is_symlink(), target.read_text().strip(), self.readers(target)), (True, "whsec_another_one", readers))
        self.assertEqual(pathlib.Path(self.dir, "hookonce.stripe.old-1.secret").read_text().strip(), hook.SECRET)
        self.deliver(PAYMENT, "processed", path=PROVIDER, secret="whsec_another_one", **self.installed)

    def test_another_user_s_link_is_not_followed(self):
        link, target = self.link_secret()
        files = sorted(os.listdir(self.dir))
        for path in link, target.parent, self.dir:
            os.chown(path, pwd.getpwnam("nobody").pw_uid, -1, follow_symlinks=False)
            for options in (), ("--dry-run",):
                self.assertIn("is a symbolic link", self.setup("--secret", "env:SECRET", "--endpoint", "stripe", *options, code=1))
            self.assertEqual((link.is_symlink(), target.read_text().strip(), sorted(os.listdir(self.dir))), (True, hook.SECRET, files))
            os.chown(path, 0, -1, follow_symlinks=False)
        target.unlink()
        self.assertIn("leads to no file", self.setup("--secret", "env:SECRET", "--endpoint", "stripe", code=1))
        self.assertEqual((link.is_symlink(), target.exists()), (True, False))

    def test_only_a_configuration_stays_world_readable(self):
        self.setup("--secret", "env:SECRET")
        os.chmod(self.conf, 0o644)
        self.setup("--secret", "env:SECRET", "--provider", "github")
        self.assertEqual([self.readers("hookonce." + name)[2] for name in ("conf", "github.secret")], [0o644, 0o640])

    def test_a_configuration_that_gains_a_password_becomes_private(self):
        self.setup("--secret", "env:SECRET")
        for options in ("--endpoint", "stripe"), ("--provider", "github", "--secret", "env:SECRET"):
            subprocess.run(["sed", "-i", "s/ann:sesame@//", self.conf], check=True)
            os.chown(self.conf, 0, 0)
            os.chmod(self.conf, 0o644)
            self.assertRegex(self.setup(*options, "--forward", "http://ann:sesame@127.0.0.1:1/"), "changed +the readers of " + self.conf)
            self.assertEqual(self.readers("hookonce.conf"), self.readers("hookonce.stripe.secret"))
        self.deliver(PAYMENT, "accepted", path=PROVIDER, **self.installed)

    def test_the_readers_of_a_password_are_not_guessed(self):
        """The secret's file has another owner, who must not get the configuration."""
        self.setup("--secret", "env:SECRET")
        os.chmod(self.conf, 0o644)
        shutil.chown(self.dir + "/hookonce.stripe.secret", "nobody")
        before = self.readers("hookonce.conf")
        self.assertIn(self.conf + " is world-readable", self.setup("--endpoint", "stripe", "--forward", "http://ann:sesame@127.0.0.1:1/", code=3))
        self.assertEqual(self.readers("hookonce.conf"), before)

    def test_an_error_names_the_configuration(self):
        self.env["SECRET"] = "not a key"
        self.assertRegex(self.setup("--secret", "env:SECRET", "--provider", "discord", code=3), self.conf + r":\d+: ")

    def test_a_file_that_only_root_can_read_gets_the_services_group(self):
        self.setup("--secret", "env:SECRET")
        os.chown(self.conf, 0, 0)
        self.setup("--secret", "env:SECRET", "--provider", "github")
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)

    def test_drafts_stay(self):
        drafts = [pathlib.Path(self.dir, "hookonce." + name) for name in ("conf.new", "conf.try", "stripe.secret.new")]
        for draft in drafts:
            draft.write_text("mine")
        self.setup("--secret", "env:SECRET")
        self.assertEqual([draft.read_text() for draft in drafts], ["mine"] * 3)
        self.assertEqual(len(os.listdir(self.dir)), 5)

    def test_a_restricted_role_gets_no_further_privileges(self):
        self.setup("--secret", "env:SECRET")
        url = self.url() + " user=postgres"
        granted = ("SELECT table_name, column_name, privilege_type FROM information_schema.column_privileges WHERE grantee = 'www-data' UNION"
                   " SELECT table_name, '', privilege_type FROM information_schema.table_privileges WHERE grantee = 'www-data' ORDER BY 1, 2, 3")
        for variable, provider in ("responder", "github"), ("role", "shopify"):
            hook.psql(url, 'DROP OWNED BY "www-data"')
            subprocess.run(["psql", "-qX", "-v", variable + "=www-data", "-d", url, "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
            before = hook.psql(url, granted)
            hook.psql(url, 'REVOKE INSERT ON ledger_entries FROM "www-data"')  # as after a repair
            self.setup("--secret", "env:SECRET", "--provider", provider)
            self.assertEqual(hook.psql(url, granted), before)

    def test_beside_any(self):
        """An endpoint that takes every path is not the one to be made."""
        with open(self.conf, "w") as f:
            os.chmod(self.conf, 0o640)
            shutil.chown(self.conf, group="www-data")
            f.write("database = %s\n[endpoint any]\npath = *\nprovider = github\nsecret = x\n" % self.url())
        self.setup("--secret", "env:SECRET")
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)

    def test_rights(self):
        """They are those that db/roles.sql gives by psql."""
        self.setup("--secret", "env:SECRET")
        rights = ("SELECT relname, relacl FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'S', 'v') UNION ALL "
                  "SELECT attrelid::regclass || '.' || attname, attacl FROM pg_attribute WHERE attacl IS NOT NULL AND attrelid > 16384 UNION ALL "
                  "SELECT oid::regprocedure::text, proacl FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1")
        self.grant("www-data")
        subprocess.run(["psql", "-q", "-X", "-v", "purge=www-data", "-d", self.db.url, "-f", os.path.join(hook.ROOT, "db/roles.sql")], check=True)
        theirs = hook.psql(self.url() + " user=postgres", rights)
        self.assertGreater(len(theirs), 20)
        self.assertEqual(theirs, self.db.sql(rights))
        self.db.sql('DROP OWNED BY "www-data"')

    def test_beside_an_application(self):
        """In the database of an application that has tables of the same names: its own stay as they are."""
        self.db.close()
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.name = self.db.name
        self.db.sql("CREATE TABLE invoices (id int); CREATE TABLE outbox (id int)")
        self.assertIn("tables of another application", self.setup("--secret", "env:SECRET", "--schema", "public", code=4))
        self.assertIn("schema = hooks in %s: the database has other tables" % self.conf, self.setup("--secret", "env:SECRET"))
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)
        self.assertEqual(self.db.counts("public.invoices", "public.outbox", "hooks.invoices", "hooks.outbox"), [0, 0, 1, 1])
        self.db.sql(re.search(r"`(DROP SCHEMA hooks [^`]*)`", guides.read("database"))[1].replace("hookonce", '"www-data"'))
        self.assertEqual(self.db.counts("invoices", "outbox"), [0, 0])

    def test_schema_beside_an_inbox(self):
        """A second site never shares the first one's tables unnoticed."""
        self.setup("--secret", "env:SECRET")
        self.conf = os.path.join(self.dir, "second.conf")
        self.assertIn("inbox in the schema public, not in second", self.setup("--secret", "env:SECRET", "--schema", "second", code=1))
        self.assertFalse(os.path.exists(self.conf))

    def test_text_stays_text(self):
        """Names with all that SQL, a shell and the file give a meaning to; what the file cannot hold is refused."""
        self.name = "a'b\"; DROP TABLE x; -- $(id) `id` %s" % self.name[-8:]
        self.setup("--secret", "env:SECRET", "--path", "/web/$(id)'\"<b>")
        self.assertEqual(len(hook.psql(hook.CONNINFO, "SELECT 1 FROM pg_database WHERE datname = '%s'" % self.name.replace("'", "''"))), 1)
        self.deliver(PAYMENT, "processed", path="/web/$(id)'\"<b>", **self.installed)
        os.unlink(self.conf)
        for path in ("/a ; b", "/a\nsecret = x", "a"):
            self.setup("--secret", "env:SECRET", "--path", path, code=3 if ";" in path else 2)
            self.assertFalse(os.path.exists(self.conf))

    def test_secrets(self):
        """None stands in a command line, and what cannot be one leaves nothing behind."""
        self.assertIn("other users can read command lines", self.setup("--secret", hook.SECRET, code=2))
        self.env["SECRET"] = "sk_live_1"
        self.assertIn("is an API key", self.setup("--secret", "env:SECRET", code=3))
        self.assertEqual(os.listdir(self.dir), [])
        self.assertIn("needs the signing secret", self.setup(code=2))

    def test_pasting_mistakes(self):
        for secret, cause in (("0123456789abcdef" * 2 + "\n", "twice"), ("export WEBHOOK_SECRET=0123456789", "NAME=value")):
            self.env["SECRET"] = secret
            self.assertIn(cause, self.setup("--secret", "env:SECRET", "--provider", "github", code=3))
        self.assertEqual(os.listdir(self.dir), [])
        self.env["SECRET"] = "MFRGG_ZDF=="
        self.setup("--secret", "env:SECRET", "--provider", "github")

    def test_database_is_down(self):
        """Reported before the secret is asked for."""
        self.server = self.dir
        self.assertRegex(self.setup(code=4), "systemctl enable --now postgresql|service postgresql start")

    def test_login_is_checked(self):
        self.assertIn("letters, digits", self.setup("--login", "anna:x\nben", code=2))
        self.assertIn("--login needs root, a web server", self.setup("--login", "anna", code=2))

    def test_secret_is_renewed(self):
        """Of the endpoint that the path has, whatever it is called; one that stands elsewhere is not said to be written."""
        self.setup("--secret", "env:SECRET", "--endpoint", "billing")
        self.env["SECRET"] = "whsec_another_one"
        self.assertIn("hookonce.billing.secret", self.setup("--secret", "env:SECRET"))
        self.deliver(PAYMENT, "signature_mismatch", 400, path=PROVIDER, **self.installed)
        self.env["SECRET"] = hook.SECRET
        self.setup("--secret", "env:SECRET")
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)
        with open(self.conf) as f:
            text = f.read()
        with open(self.conf, "w") as f:
            f.write(re.sub("secret = .*", "secret = whsec_by_hand", text))
        run = subprocess.run(self.args("--yes", "--secret", "env:SECRET"), env=self.env, capture_output=True, text=True)
        self.assertEqual(run.returncode, 0, run)
        self.assertIn("change the secret of the endpoint billing in " + self.conf, run.stderr)
        with open(self.conf, "a") as f:
            f.write("max_body = much\n")  # no other endpoint is made beside one with a mistake
        for name in ("billing", "another"):
            self.assertIn(self.conf + ":9: ", self.setup("--secret", "env:SECRET", "--endpoint", name, code=3))
        self.assertNotIn("billing.secret", run.stdout)

    def test_working_secret_survives(self):
        """A repeated run needs no secret, and an invalid one replaces nothing."""
        self.setup("--secret", "env:SECRET", "--endpoint", "billing")
        before = self.files()
        self.setup()
        for secret in (" ", "", '"whsec_abc"', "whsec_abc\u00a0", "sk_live_1", "whsec_Awhsec_B", "whsec_a\nwhsec_b", "stripe: whsec_abc"):
            self.env["SECRET"] = secret
            for more in ((), ("--dry-run",), ("--forward", "http://127.0.0.1:1/")):
                self.assertIn("secret", self.setup("--secret", "env:SECRET", *more, code=3))
        self.assertEqual(self.files(), before)

    def test_existing_endpoint_gives_the_defaults(self):
        self.setup("--secret", "env:SECRET", "--provider", "github", "--endpoint", "code", "--path", "/webhooks/own")
        before = self.files()
        self.assertIn("the endpoint code on /webhooks/own", self.setup("--endpoint", "code"))
        self.assertEqual(self.files(), before)
        self.assertRegex(self.setup("--forward", "http://127.0.0.1:1/"), "created +the forward of the endpoint code")

    def test_another_endpoint_is_never_changed(self):
        self.setup("--secret", "env:SECRET", "--provider", "github", "--endpoint", "stripe")
        with open(self.conf, "r+") as f:
            text = f.read().replace("[endpoint stripe]", "[endpoint coding]")  # it keeps its secret file
            f.seek(0)
            f.write(text)
        before, self.env["SECRET"] = self.files(), "whsec_another"
        self.assertIn("is named coding. To change it, write --endpoint coding",
                      self.setup("--secret", "env:SECRET", "--provider", "github", "--endpoint", "second", code=2))
        for args in (("--path", "/webhooks/github"), (), ("--forward", "http://127.0.0.1:1/")):
            self.assertIn("endpoint coding: choose", self.setup("--secret", "env:SECRET", *args, code=2))
        self.assertEqual(self.files(), before)

    def test_secret_file_in_any_spelling(self):
        self.setup("--secret", "env:SECRET")
        os.symlink(self.dir, self.programs + "/link")
        with open(self.conf) as f:
            text = f.read().replace("[endpoint stripe]", "[endpoint shop]")
        self.env["SECRET"] = "whsec_another"
        for directory in (self.dir + "/", self.dir + "/.", self.programs + "/link"):
            with open(self.conf, "w") as f:
                f.write(text.replace("file:" + self.dir, "file:" + directory))
            before = self.files()
            self.assertIn("secret of the endpoint shop", self.setup("--secret", "env:SECRET", "--path", "/webhooks/eu", code=2))
            self.assertEqual(self.files(), before)

    def test_forward_for_any_kind_of_endpoint(self):
        self.setup("--secret", "env:SECRET")
        with open(self.conf, "a") as f:
            f.write("[endpoint own]\npath = /own\nprovider = hmac\nheader = X-Sign\nid = body:id\ntype = is:t\nsecret = env:UNSET\n"
                    "[endpoint shops]\npath = /shops/{tenant}\nprovider = github\nsecret = file:%s/{tenant}\n"
                    "[endpoint rest]\npath = *\nprovider = github\nsecret = x\n" % self.programs)
        for name in ("own", "shops", "rest"):
            said = self.setup("--endpoint", name, "--forward", "http://127.0.0.1:1/" + name)
            self.assertIn("needs a dispatcher", said)
            with open(self.conf) as f:
                self.assertIn("[endpoint %s]\nforward = http://127.0.0.1:1/%s\n" % (name, name), f.read())

    def test_names_are_checked_first(self):
        self.assertIn("control characters", self.setup("--secret", "env:SECRET", "--schema", "s\nhealthz = on", code=2))
        self.assertIn("letters, digits", self.setup("--secret", "env:SECRET", "--endpoint", "../x", code=3))
        self.assertEqual(os.listdir(self.dir), [])

    def test_questions(self):
        """At a terminal: what no option says is asked for, and neither the secret nor the database's password is shown."""
        person, terminal = pty.openpty()
        args = [a for a in self.args() if a not in ("--database", self.url())]
        p = subprocess.Popen(args, env=self.env, stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)
        seen = ""
        for question, answer in (("Provider", ""), ("URL path", ""), ("Database", self.url() + " password=pass_typed"), ("secret", hook.SECRET)):
            while not re.search(question + r".*: $", seen):
                seen += os.read(person, 4096).decode()
            os.write(person, answer.encode() + b"\n")
        while True:
            try:
                seen += os.read(person, 4096).decode()
            except OSError:
                break
        self.assertEqual(p.wait(hook.PATIENCE), 0, seen)
        self.assertNotIn(hook.SECRET, seen)
        self.assertNotIn("pass_typed", seen)
        self.deliver(PAYMENT, "processed", path=PROVIDER, **self.installed)

    @unittest.skipIf(subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode, "this takes the right to mount")
    def test_web_servers(self):
        """Their part is put where Debian's look for it, and is a whole one: /etc is another folder here."""
        folders = ("lighttpd/conf-available", "apache2/conf-available", "nginx/snippets")
        for folder in folders:
            os.makedirs(os.path.join(self.dir, "etc", folder))
        subprocess.run(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "install", "PREFIX=%s/usr" % self.dir], check=True,
                       stdout=subprocess.DEVNULL, env={**os.environ, "MAKEFLAGS": ""})
        shutil.copytree("/etc", self.dir + "/etc", dirs_exist_ok=True, symlinks=True, ignore=lambda at, names:
                        {n for n in names if at == "/etc" and n not in ("passwd", "group", "nsswitch.conf", "ld.so.cache")})

        def setup(server):
            args = [self.dir + "/usr/bin/hookonce", *self.args("--yes", "--secret", "env:SECRET", "--server", server)[1:]]
            return subprocess.run(["unshare", "-m", "sh", "-ec", 'mount --bind "$0/etc" /etc; exec "$@"', self.dir, *args], env=self.env, capture_output=True, text=True)
        for server, path in (("lighttpd", "lighttpd/conf-available/50-hookonce.conf"), ("apache", "apache2/conf-available/hookonce.conf"),
                             ("nginx", "nginx/snippets/hookonce.conf")):
            self.assertEqual(setup(server).returncode, 0)
            with open(os.path.join(self.dir, "etc", path)) as f:
                text = f.read()
            self.assertIn("/run/hookonce/hookonce.sock", text)
            self.assertNotIn("8080", text)
            self.assertEqual([text.count(c) for c in "{("], [text.count(c) for c in "})"], text)
            self.assertEqual(stat.S_IMODE(os.stat(f.name).st_mode), 0o644)
        os.unlink(f.name)
        with open(self.dir + "/usr/share/doc/hookonce/httpd-conf/nginx.conf", "w") as shipped:
            shipped.write("# another text\n")
        run = setup("nginx")
        self.assertEqual((run.returncode, os.path.exists(f.name)), (3, False), run)
        self.assertIn("reinstall hookonce", run.stderr)
        shutil.rmtree(self.dir + "/etc/nginx")  # as with an nginx that was built from source
        run = setup("nginx")
        self.assertNotIn("include", run.stdout)
        self.assertIn("below \"--- hookonce\" of %s " % shipped.name, run.stdout)

    def test_own_home(self):
        """Who is not root has a database already, and files that nobody else can read."""
        os.chmod(self.dir, 0o777)
        run = subprocess.run([shutil.which("setpriv"), "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", self.operator, "setup", "--yes", "--config", self.conf,
                              "--database", self.db.url, "--secret", "env:SECRET"], env=self.env, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual((run.returncode, run.stderr), (0, ""), run.stdout)
        self.assertEqual({stat.S_IMODE(os.stat(os.path.join(self.dir, n)).st_mode) for n in os.listdir(self.dir) if n != "hookonce.spool"}, {0o600})
        self.assertEqual(stat.S_IMODE(os.stat(self.dir + "/hookonce.spool").st_mode), 0o700)
        body = hook.paid("evt_1")
        self.assertAnswer(hook.cgi(hook.environment(HOOKONCE_CONF=self.conf), hook.signed(body, path=PROVIDER), body), 200, "processed")
