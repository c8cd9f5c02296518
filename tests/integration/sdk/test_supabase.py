"""Guarantees 1, 2 and 5 for src/doc/apps/supabase.md as printed. The conformance suite runs its route with other work."""
import json
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import hook
import route_check
import restarts
import sdk_supabase
import stack_signer
from app_databases import PostgreSQL
from example_apps import checkout, orders
from library_version import VERSION
from stack_case import server, tearDownModule  # noqa: F401
from stack_signer import KEY


class Project(sdk_supabase.AsPrinted):
    variables = {"HOOKONCE_SECRET": hook.SECRET, "STRIPE_WEBHOOK_SECRET": hook.SECRET}


@hook.slow
class AsPrinted(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = server(PostgreSQL)
        cls.store.reset()
        cls.shop = Project(cls.store)
        cls.addClassCleanup(cls.shop.close)

    def setUp(self):
        self.store.sql("DELETE FROM orders; DELETE FROM webhook_marks")
        self.shop.write("mode", "")

    def post(self, body=checkout("cs")):
        response = hook.http(self.shop.port, body, path="/stripe", headers=stack_signer.headers(body))
        return response.status, response.headers.get("hookonce-applied")

    def assertStored(self, expected, marks):
        self.assertEqual((orders(self.store), len(self.store.sql("TABLE webhook_marks"))), (expected, marks))

    def test_a_failure_and_then_concurrent_duplicates(self):
        self.assertEqual(self.post(hook.event("evt_cs", "checkout.session.completed", {})), (500, None))
        self.assertStored([], 0)
        with ThreadPoolExecutor(8) as threads:
            self.assertEqual(set(threads.map(self.post, [checkout("cs")] * 16)), {(200, KEY)})
        self.assertStored(["cs"], 1)

    def test_it_survives_a_restart_of_its_database(self):
        restarts.assert_survives(self, self.shop, self.store, self.store.restart)

    def test_an_ignored_type_is_confirmed(self):
        self.assertEqual(self.post(hook.event("evt_1", "invoice.paid", {"id": "in_1"})), (200, KEY))
        self.assertStored([], 1)

    def test_a_server_that_reports_success_without_a_commit(self):
        self.shop.write("mode", "db-tx-end=rollback")
        self.assertEqual(self.post(), (500, None))

    def test_the_route_passes_the_check(self):
        command = route_check.command(self.shop.url, route_check.count_with("PostgreSQL").replace("DATABASE_URL", "APP_DATABASE"))
        run = subprocess.run(["sh", "-ec", command], env={**self.shop.env, "PATH": hook.BUILD + ":" + os.environ["PATH"]},
                             timeout=hook.PATIENCE, capture_output=True, text=True)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)

    def test_visitors_have_no_access(self):
        statements = ("TABLE webhook_marks", "INSERT INTO webhook_marks VALUES ('%s')" % KEY, "UPDATE webhook_marks SET id = ''", "DELETE FROM webhook_marks",
                      "TRUNCATE webhook_marks", "SELECT webhook_work.create_order('{\"session_id\": \"cs\"}')")
        calls = {"apply_webhook": {"key": None, "trial": False, "work": None, "args": {}}, "webhook_applied": {"key": KEY}}
        for role in "anon", "authenticated":
            self.store.sql("SET ROLE owner; CREATE TABLE control (); SET ROLE %s; TABLE control; RESET ROLE; DROP TABLE control" % role)
            for statement in statements:
                self.assertRaisesRegex(Exception, "permission denied", self.store.sql, "SET ROLE %s; %s" % (role, statement))
            for name, args in calls.items():
                response = hook.http(self.shop.port, json.dumps(args).encode(), path="/rest/v1/rpc/" + name, headers={"Authorization": "Bearer " + role})
                self.assertEqual((response.status, response.json["message"]), (403, "permission denied for function " + name))

    def test_a_role_that_does_not_bypass_row_security(self):
        self.store.sql("ALTER ROLE service_role NOBYPASSRLS")
        self.addCleanup(self.store.sql, "ALTER ROLE service_role BYPASSRLS")
        self.assertEqual([self.post(), self.post()], [(200, KEY)] * 2)
        self.assertStored(["cs"], 1)

    def test_misuse_and_an_unread_body(self):
        script = """import { once } from "./once.mjs";
            const request = new Request("http://127.0.0.1/", { method: "POST", headers: %s, body: "other" }), client = { rpc() {} };
            for (const args of [[{ headers: {} }, client, "f"], [request, {}, "f"], [request, client, () => {}],
                                [request, client, "f", {}, { secret: "other" }], [request, client, "f"]]) await once(...args).catch((e) => console.log(`${e}`));
            """ % json.dumps(stack_signer.headers(b"body"))
        printed = subprocess.check_output(["node", "--input-type=module", "-e", script], cwd=self.shop.directory, env=self.shop.env, text=True)
        self.assertRegex(printed, "TypeError: .*Request\nTypeError: .*rpc.*\nTypeError: .*SQL function.*\nRejectedKey: .*HOOKONCE_SECRET\nRejectedKey: .*another body\n")


class Sources(unittest.TestCase):
    def test_the_version(self):
        with open(hook.ROOT + "/src/sdk/supabase/once.mjs") as source:
            self.assertIn('"supabase/%s;' % VERSION, source.read())
