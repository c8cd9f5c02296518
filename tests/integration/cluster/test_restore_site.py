"""A host restores one customer's site by the commands of restore.md. The site gains no rights and loses none."""
import os
import pathlib
import subprocess
import tempfile
import unittest

import guides
import hook
import postgres
import stack

SERVER = hook.SERVER + "-host"
# The constraint raises an error if its function can get a superuser's rights.
SITE = """
CREATE FUNCTION who() RETURNS name LANGUAGE sql SECURITY DEFINER AS 'SELECT current_user';
REVOKE ALL ON FUNCTION who FROM PUBLIC;
CREATE FUNCTION is_unprivileged() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    RESET ROLE;
    RETURN NOT (SELECT rolsuper FROM pg_catalog.pg_roles WHERE rolname = current_user);
END $$;
ALTER TABLE orders ADD CHECK (is_unprivileged())"""


def url(database, user):
    return "host=%s/sock dbname=%s user=%s" % (SERVER, database, user)


def sql(database, user, text):
    return postgres.Connection(url(database, user)).run(text)


@hook.slow
class RestoreSite(unittest.TestCase):
    def setUp(self):
        subprocess.run([os.path.join(hook.TESTS, "packages.sh"), "python3-psycopg2"], check=True)
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(hook.cluster, "remove", SERVER)
        hook.cluster("start", SERVER, "--no-sync")
        (self.dir / "clusters.conf").write_text("[a]\nuser = postgres\nhost = %s/sock\n" % SERVER)
        cluster = "/usr/bin/python3 -B '%s' --config clusters.conf" % (stack.SHIPPED / "hookonce_cluster.py")
        self.succeed("echo router | {0} init && {0} add shop blog --to a && hookonce migrate --database 'dbname=shop user=shop'".format(cluster))
        sql("shop", "shop", stack.APPLICATION + ";" + SITE)
        self.assertEqual(self.deliver("evt_1"), "processed")

    def shell(self, commands):
        environment = stack.client_environment()
        environment.update(PGHOST=SERVER + "/sock", PGUSER="postgres", PATH=hook.BUILD + os.pathsep + environment["PATH"])
        return subprocess.run(["sh", "-c", commands.replace("sudo -u postgres ", "")], env=environment, cwd=self.dir, capture_output=True, text=True)

    def succeed(self, commands):
        run = self.shell(commands)
        self.assertEqual(run.returncode, 0, run.stderr)

    def deliver(self, event_id):
        body = hook.event(event_id, "checkout.session.completed", {"id": "cs_1"})
        return hook.cgi(hook.environment(DATABASE_URL=url("shop", "shop"), STRIPE_WEBHOOK_SECRET=hook.SECRET), hook.signed(body), body).word

    def back_up(self):
        """Returns the guide's commands."""
        self.succeed("pg_dump -Fc -d shop -f shop.dump")
        self.assertEqual(self.deliver("evt_2"), "processed")
        (self.dir / "new.conf").touch(0o600)
        (self.dir / "new.conf").write_text("database = %s\n[endpoint billing]\npath = /billing\nprovider = stripe\nsecret = %s\n"
                                           % (url("shop_new", "shop"), hook.SECRET))
        return " &&\n".join(block.strip() for block in guides.blocks("restore", "Restore by hand")[:3])

    def assert_restored(self):
        sql("postgres", "postgres", "DROP DATABASE shop_old")
        self.assertEqual([self.deliver("evt_1"), self.deliver("evt_2")], ["duplicate", "processed"])
        self.assertEqual(sql("shop", "shop", "SELECT who(); SELECT event_id FROM orders ORDER BY id; SELECT DISTINCT tableowner FROM pg_tables"
                                             " WHERE schemaname = 'public'"), [("shop",), ("evt_1",), ("evt_2",), ("shop",)])
        self.assertRaisesRegex(postgres.Refused, "permission denied for database", sql, "shop", "blog", "SELECT who()")
        self.assertEqual(sql("postgres", "postgres", "SELECT role FROM hookonce_cluster.logins ORDER BY 1"), [("blog",), ("shop",)])

    def test_as_written(self):
        self.succeed(self.back_up())
        self.assert_restored()

    def test_with_a_superusers_table_and_extension(self):
        """The commands first fail, and leave the site as it is."""
        sql("shop", "postgres", "CREATE TABLE plans (); CREATE EXTENSION pageinspect")
        commands = self.back_up()
        self.assertIn("permission denied to create extension", self.shell(commands).stderr)
        self.assertEqual(self.deliver("evt_2"), "duplicate")
        self.succeed("dropdb shop_new && " + commands.replace(
            "pg_restore", "psql -d shop_new -c 'CREATE EXTENSION pageinspect' && pg_restore --no-owner --no-comments"))
        self.assert_restored()
