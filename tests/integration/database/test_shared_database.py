"""hookonce beside an application's tables: the schema that setup and the dashboard choose, and the guide's commands."""
import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile

import dashboard_case
import guides
import hook

INBOXES = "SELECT relnamespace::regnamespace FROM pg_class WHERE relname = 'webhook_inbox'"
ENDPOINT = "[endpoint stripe]\npath = /webhooks/stripe\nprovider = stripe\nsecret = %s\n" % hook.SECRET


class Shop(hook.Case):
    def setUp(self):
        super().setUp()
        self.db = hook.Database(migrate=False)
        self.addCleanup(self.db.close)
        self.db.sql("CREATE TABLE orders (id int)")
        self.env = hook.environment(self.db)

    def assertInbox(self, schema):
        """The configuration leads to the only inbox."""
        body = hook.paid("evt_1")
        answer = hook.cgi(hook.environment(HOOKONCE_CONF=str(self.conf)), hook.signed(body, path="/webhooks/stripe"), body)
        self.assertAnswer(answer, 200, "processed")
        self.assertEqual(self.db.sql(INBOXES), [(schema,)])


@hook.slow
class Setup(Shop):
    """As on shared hosting: without root, and with a role that does not own the database."""

    def setUp(self):
        super().setUp()
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        os.chmod(self.dir, 0o777)
        self.conf = pathlib.Path(self.dir, "hookonce.conf")
        self.program = [shutil.copy(hook.OPERATOR, self.dir)]
        if os.geteuid() == 0:
            self.program[:0] = [shutil.which("setpriv"), "--reuid", "nobody", "--regid", "nogroup", "--clear-groups"]
        env, self.user = self.role()
        self.url = env["DATABASE_URL"]
        self.db.sql("GRANT CREATE ON SCHEMA public TO {0}; GRANT CREATE ON DATABASE {1} TO {0}".format(self.user, self.db.name))

    def setup(self, *args, code=0):
        run = subprocess.run([*self.program, "setup", "--yes", "--config", self.conf, "--database", self.url, "--server", "none",
                              "--secret", "env:SECRET", *args], env=hook.environment(SECRET=hook.SECRET), capture_output=True, text=True)
        self.assertEqual(run.returncode, code, run)
        return run.stdout + run.stderr

    def test_separate_schema(self):
        self.assertIn("would create  schema = hooks", self.setup("--dry-run"))
        self.assertEqual(self.db.count("pg_namespace", "nspname = 'hooks'"), 0)
        self.assertIn("the database has other tables", self.setup())
        written = self.conf.read_text()
        self.assertNotIn("created  ", self.setup())
        self.assertEqual(self.conf.read_text(), written)
        self.assertInbox("hooks")

    def test_existing_configuration_without_tables(self):
        self.conf.write_text("database = %s\n%s" % (self.url, ENDPOINT))
        self.conf.chmod(0o600)
        if os.geteuid() == 0:
            shutil.chown(self.conf, "nobody")
        self.setup()
        self.assertInbox("hooks")

    def test_after_an_interrupted_setup(self):
        self.setup()
        self.conf.unlink()
        self.setup()
        self.assertInbox("hooks")

    def test_an_installation_stays(self):
        subprocess.run([hook.OPERATOR, "migrate", "--database", self.url], check=True, capture_output=True)
        self.assertNotIn("schema =", self.setup())
        self.db.sql("DROP TABLE webhook_inbox CASCADE")
        self.assertIn("repaired table webhook_inbox", self.setup())
        self.assertInbox("public")

    def test_the_name_is_taken(self):
        self.db.sql("CREATE SCHEMA hooks AUTHORIZATION %s CREATE TABLE theirs ()" % self.user)
        self.setup()
        self.assertInbox("hookonce")

    def test_role_may_not_create_a_schema(self):
        self.db.sql("REVOKE CREATE ON DATABASE %s FROM %s" % (self.db.name, self.user))
        self.db.sql(self.setup("--dry-run").split("An administrator can: ")[1].splitlines()[0])
        self.assertIn("schema = hookonce", self.setup("--dry-run"))
        self.db.sql("DROP SCHEMA hookonce")
        self.assertIn("beside the application's", self.setup())
        self.assertInbox("public")


@hook.slow
class Dashboard(Shop, dashboard_case.Program):
    def migrate(self, mode):
        self.conf = self.write("database = %s\npage_operators = anna\n%s" % (self.db.url, ENDPOINT))
        os.chmod(self.conf, mode)
        text = " ".join(self.do(deed="migrate").texts)
        self.assertNotRegex(text, dashboard_case.COMMAND_LINE)
        self.assertIn("up to date", self.page("setup").texts)
        return text

    def test_separate_schema(self):
        self.assertIn("the database has other tables", self.migrate(0o600))
        self.assertInbox("hooks")
        self.db.sql("DROP TABLE hooks.hookonce_queue CASCADE")
        self.assertIn("incomplete", self.page("setup").texts)
        text = " ".join(self.do(deed="migrate").texts)
        self.assertIn("these are missing: hookonce_queue.", text)
        self.assertNotRegex(text, dashboard_case.COMMAND_LINE)

    def test_read_only_configuration(self):
        self.assertIn("cannot add schema = hooks", self.migrate(0o400))
        self.assertInbox("public")


@hook.slow
class Guide(Shop):
    def run_block(self, guide, heading, user):
        commands = guides.blocks(guide, heading)[0].replace("app=shop", "app=" + self.app).replace("-d billing", '-d "$URL"')
        commands = commands.replace("sudo -u postgres ", "").replace("/usr/local/share/doc/hookonce", shlex.quote(hook.ROOT))
        with tempfile.TemporaryDirectory() as directory:
            subprocess.run(["sh", "-ec", commands], cwd=directory, check=True,
                           env={**os.environ, "URL": self.db.url.replace("user=postgres", "user=" + user)})

    def test_the_applications_role(self):
        """It can dump its own tables and call hookonce_once, which rejects an event that was never forwarded."""
        env, self.app = self.role()
        self.db.sql("ALTER TABLE orders OWNER TO " + self.app)
        subprocess.run([hook.OPERATOR, "migrate", "--database", self.db.url + " schema=hooks"], check=True, capture_output=True)
        self.assertIn(b"permission denied", subprocess.run(["pg_dump", "-d", env["DATABASE_URL"]], capture_output=True).stderr)
        self.run_block("database", "Your application's backup", self.app)
        self.run_block("exactly-once", "Use hookonce_once in a shared database", "postgres")
        with self.assertRaisesRegex(AssertionError, "HK003"):
            hook.psql(env["DATABASE_URL"], "\\set VERBOSITY verbose\nBEGIN; SELECT hooks.hookonce_once('billing', 'evt_1')")
