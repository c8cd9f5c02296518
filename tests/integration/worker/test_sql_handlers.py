"""Handlers written in SQL: found in the receipt's own statement, in force at COMMIT."""
import json
import os
import re
import subprocess
import tempfile

import hook
from sql_handlers import bind, note

ORDER = """
CREATE TABLE orders (id text PRIMARY KEY, paid_by text NOT NULL, endpoint text);
CREATE FUNCTION order_paid(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS $$
    INSERT INTO orders VALUES (event #>> '{data,object,client_reference_id}',
                               receipt ->> 'event_id', receipt ->> 'endpoint') $$;
"""


def checkout(event_id, order="order_1"):
    return hook.event(event_id, "checkout.session.completed",
                      {"id": "cs_1", "object": "checkout.session", "client_reference_id": order})


class Bound(hook.Case):
    def test_once_with_its_receipt(self):
        """A bound function runs once for an event, beside its receipt; unbound before: ignored."""
        self.deliver(checkout("evt_0"), "ignored")
        self.db.sql(ORDER + bind("checkout.session.completed", "order_paid(jsonb,jsonb)"))
        self.deliver(checkout("evt_1"), "processed")
        self.deliver(checkout("evt_1"), "duplicate")
        self.assertEqual(self.db.one("SELECT id || ' ' || paid_by || ' ' || endpoint FROM orders"), "order_1 evt_1 billing")
        self.assertEqual(self.db.count("webhook_inbox", "outcome = 'processed' AND processed_at IS NOT NULL"), 1)

    def test_most_specific_wins(self):
        """Exact before the longer prefix before *; and what is as specific as the handler in C before it."""
        for name in ("every", "invoices", "exact"):
            self.db.sql(note(name))
        self.db.sql(bind("*", "every(jsonb)") + bind("invoice.*", "invoices(jsonb)"))
        self.deliver(hook.paid("evt_1"), "processed")
        self.assertEqual(self.db.count("notes"), 0)
        self.assertEqual(self.db.count("ledger_entries"), 1)
        self.deliver(hook.event("evt_2", "invoice.upcoming", {"id": "in_1"}), "processed")
        self.deliver(hook.event("evt_3", "charge.refunded", {"id": "ch_1"}), "processed")
        self.db.sql(bind("invoice.paid", "exact(jsonb)"))
        self.deliver(hook.paid("evt_4", invoice="in_4"), "processed")
        self.assertEqual(self.db.one("SELECT string_agg(who, ' ' ORDER BY event_id) FROM notes"), "invoices every exact")
        self.assertEqual(self.db.count("invoices", "id = 'in_4'"), 0)

    def test_a_function_raises(self):
        """An error fails the event with its SQLSTATE and message, and leaves only its receipt; the repeat succeeds."""
        self.db.sql(note("picky", "RAISE EXCEPTION 'no such order' USING ERRCODE = 'OR001';") + bind("*", "picky(jsonb)"))
        a = self.deliver(checkout("evt_1"), "handler_failed", 500)
        self.assertIn("OR001 no such order", a.log)
        self.assertEqual(self.db.sql("SELECT processed_at, last_error FROM webhook_inbox"), [("", "OR001 no such order")])
        self.db.sql(note("picky"))
        self.deliver(checkout("evt_1"), "processed")

    def test_a_function_parks(self):
        """SQLSTATE HK001: no repeat can help; parked with the function's words, and none of its writes."""
        self.db.sql(note("never", "INSERT INTO notes VALUES ('x'); RAISE EXCEPTION 'order is of an old shop'"
                                  " USING ERRCODE = 'HK001';") + bind("*", "never(jsonb)"))
        self.deliver(checkout("evt_1"), "parked")
        self.assertEqual(self.db.one("SELECT last_error FROM webhook_inbox WHERE available_at = 'infinity'"),
                         "parked: order is of an old shop")
        self.assertEqual(self.db.count("webhook_reviews", "reason = 'parked'"), 1)
        self.assertEqual(self.db.count("notes"), 0)
        self.deliver(checkout("evt_1"), "duplicate")

    def test_a_function_parks_what_nobody_can_read(self):
        """The same in the stead of a handler in C that cannot read the event either."""
        self.db.sql(note("never", "RAISE EXCEPTION 'no amount' USING ERRCODE = 'HK001';") + bind("invoice.paid", "never(jsonb)"))
        self.deliver(hook.event("evt_1", "invoice.paid", {"id": "in_1"}), "parked")
        self.assertEqual(self.db.one("SELECT last_error FROM webhook_inbox"), "parked: no amount")

    def test_nothing_is_parked_without_its_receipt(self):
        """Guarantee 1: HK001 from elsewhere, where no receipt can be written at all, is no 200."""
        self.db.sql("CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
                    " RAISE EXCEPTION 'never' USING ERRCODE = 'HK001'; END $$;"
                    "CREATE TRIGGER refuse BEFORE INSERT OR UPDATE ON webhook_inbox"
                    " FOR EACH ROW EXECUTE FUNCTION refuse();")
        for mode in ("sync", "async", "auto"):
            with self.subTest(mode), tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
                f.write("database = %s\n[endpoint billing]\npath = %s\nprovider = stripe\nsecret = %s\nmode = %s\n"
                        % (self.db.url, hook.PATH, hook.SECRET, mode))
                f.flush()
                body = checkout("evt_1")
                a = hook.cgi(hook.environment(HOOKONCE_CONF=f.name), hook.signed(body), body)
                self.assertAnswer(a, 500, "handler_failed")
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_reads_what_c_cannot(self):
        """An event that the handler in C would park is applied by the function bound to it."""
        bad = hook.paid("evt_1", amount_paid="20")
        self.db.sql(note("mine") + bind("invoice.paid", "mine(jsonb)"))
        self.deliver(bad, "processed")
        self.assertEqual(self.db.count("notes"), 1)
        self.assertEqual(self.db.count("webhook_reviews"), 0)

    def test_dropped_and_renamed(self):
        """A rename goes on working; a dropped function is named as such, and loses nothing."""
        self.db.sql(note("mine") + bind("*", "mine(jsonb)") + "ALTER FUNCTION mine RENAME TO \"Mine, too\";")
        self.deliver(checkout("evt_1"), "processed")
        self.db.sql("DROP FUNCTION \"Mine, too\"(jsonb);")
        a = self.deliver(checkout("evt_2"), "handler_failed", 500)
        self.assertIn("42883 the handler bound to stripe checkout.session.completed was dropped", a.log)
        self.db.sql(note("mine") + bind("*", "mine(jsonb)"))
        self.deliver(checkout("evt_2"), "processed")
        self.assertEqual(self.db.count("notes"), 2)

    def test_a_review_is_not_lost(self):
        """Rows copied to another server without their sequence: an id that comes again costs no review."""
        self.deliver(hook.event("evt_1", "invoice.voided", {"id": "in_1", "object": "invoice", "status": "void"}), "processed")
        self.db.sql("INSERT INTO webhook_reviews (id, provider, endpoint, event_id, reason) OVERRIDING SYSTEM VALUE VALUES (1, 'p', 'e', 'x', 'parked')")
        self.assertIn("23505", self.deliver(hook.paid("evt_2"), "handler_failed", 500).log)
        self.deliver(hook.paid("evt_2"), "processed")
        self.assertEqual(self.db.sql("SELECT event_id, reason FROM webhook_reviews WHERE id > 1"), [("evt_2", "payment_for_void_invoice")])

    def test_commit_inside(self):
        """A function cannot commit half of it."""
        self.db.sql(note("rash", "INSERT INTO notes VALUES ('x'); COMMIT;") + bind("*", "rash(jsonb)"))
        self.assertIn("2D000", self.deliver(checkout("evt_1"), "handler_failed", 500).log)
        self.assertEqual(self.db.count("notes") + self.db.count("webhook_inbox", "processed_at IS NOT NULL"), 0)

    def test_refused_where_it_is_bound(self):
        """What cannot be called, and a star that is not at the end, never get into the table."""
        self.db.sql("CREATE FUNCTION wrong(event json) RETURNS void LANGUAGE sql AS '';"
                    "CREATE FUNCTION counts(event jsonb) RETURNS int LANGUAGE sql AS 'SELECT 1';"
                    "CREATE PROCEDURE does(event jsonb) LANGUAGE sql AS '';" + note("fits"))
        for event_type, function in (("*", "wrong(json)"), ("*", "counts(jsonb)"), ("*", "does(jsonb)"),
                                     ("*.paid", "fits(jsonb)"), ("", "fits(jsonb)"), ("a.*.b", "fits(jsonb)")):
            with self.assertRaises(Exception, msg=function):
                self.db.sql(bind(event_type, function))
        self.assertEqual(self.db.count("webhook_handlers"), 0)


def run(*args, env=None, stdin=b""):
    """Exit code, stdout, stderr of the operator's program."""
    p = subprocess.run([hook.OPERATOR, *args], env=env, input=stdin, capture_output=True)
    return p.returncode, p.stdout.decode(), p.stderr.decode()


class Command(hook.Case):
    """hookonce handlers."""

    def setUp(self):
        super().setUp()
        self.write_conf(*("[endpoint of-{0}]\npath = /{0}\nprovider = {0}\nsecret = {1}".format(name, hook.SECRET) for name in ("stripe", "shopify")))

    def handlers(self, *args, code=0, stdin=b""):
        got, out, err = run("handlers", *args, env=hook.environment(HOOKONCE_CONF=self.conf), stdin=stdin)
        self.assertEqual(got, code, out + err)
        return err if code and not out else out

    def listed(self, *args):
        """The handlers, those in C for other types than invoice.paid aside."""
        return [tuple(row[k] for k in ("endpoint", "event_type", "kind", "function", "state"))
                for row in json.loads(self.handlers("--json", *args))
                if row["kind"] != "C" or row["event_type"] == "invoice.paid"]

    def trial(self, event_type, body, code=0):
        return self.handlers("test", "--endpoint", "of-stripe", event_type, "-", code=code, stdin=body)

    def written(self, event_type, body):
        out = json.loads(self.handlers("test", "--json", "--endpoint", "of-stripe", event_type, "-", stdin=body))
        return out["outcome"], out["written"]

    def everything(self):
        """All that the database holds, as text."""
        tables = self.db.sql("SELECT format('%I.%I', schemaname, tablename) FROM pg_tables"
                             " WHERE schemaname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1")
        return [(table, hook.psql(self.db.url, "COPY %s TO STDOUT" % table)) for (table,) in tables]

    def test_list(self):
        """C and SQL by endpoint: in force, replaced, dropped, renamed, unused, none bound."""
        self.assertEqual(self.listed(), [("of-shopify", None, None, None, "none bound"),
                                         ("of-stripe", "invoice.paid", "C", None, "in force")])
        self.db.sql(note("mine") + note("gone") + bind("invoice.paid", "mine(jsonb)") + bind("*", "gone(jsonb)")
                    + bind("orders/*", "mine(jsonb)", "shopify") + bind("push", "mine(jsonb)", "github"))
        table = self.handlers()
        self.assertNotIn("is missing", table)
        self.assertTrue(all(len(line) <= 80 for line in table.partition("\nstripe invoice.paid: ")[0].splitlines()), table)
        self.assertRegex(table, r"of-shopify +shopify +orders/\* +SQL +mine\(jsonb\) +in force")
        self.db.sql("DROP FUNCTION gone(jsonb)")
        shop = ("of-shopify", "orders/*", "SQL", "mine(jsonb)", "in force")
        self.assertEqual(self.listed(), [shop, ("of-stripe", "*", "SQL", "public.gone(jsonb)", "dropped"),
                                         ("of-stripe", "invoice.paid", "C", None, "replaced"),
                                         ("of-stripe", "invoice.paid", "SQL", "mine(jsonb)", "in force"),
                                         (None, "push", "SQL", "mine(jsonb)", "unused")])
        self.assertEqual(self.listed("--endpoint", "of-shopify"), [shop])
        self.assertIn("\nstripe *: the handler function is missing; events fail", self.handlers())
        self.db.sql("ALTER FUNCTION mine RENAME TO yours")
        self.assertEqual(self.listed("--endpoint", "of-shopify"), [shop[:3] + ("yours(jsonb)", "renamed")])
        self.assertIn("\nshopify orders/*: the handler function was renamed: bind the new name", self.handlers())

    def test_list_without_the_built_in_handlers(self):
        self.write_conf("[endpoint of-stripe]\npath = /stripe\nprovider = stripe\nbuiltin_handlers = off\nsecret = " + hook.SECRET)
        unused = (None, "invoice.paid", "C", None, "unused")
        self.assertEqual(self.listed(), [("of-stripe", None, None, None, "none bound"), unused])
        self.assertNotIn("have a handler", run("doctor", env=hook.environment(HOOKONCE_CONF=self.conf))[1])
        self.db.sql(note("mine") + bind("invoice.paid", "mine(jsonb)"))
        self.assertEqual(self.listed(), [("of-stripe", "invoice.paid", "SQL", "mine(jsonb)", "in force"), unused])
        self.assertNotIn("stripe invoice.paid: ", self.handlers())
        self.assertIn("1 event types have a handler", run("doctor", env=hook.environment(HOOKONCE_CONF=self.conf))[1])

    def test_list_of_older_tables(self):
        """Tables at version 6 hold a function's number. The list asks for hookonce migrate, which finds the name."""
        self.db.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        for name in sorted(os.listdir(hook.ROOT + "/db/migrations"))[:6]:
            with open(os.path.join(hook.ROOT, "db/migrations", name)) as f:
                self.db.sql(f.read())
        self.db.sql(note("mine") + note("gone") + bind("a", "mine(jsonb)") + bind("b", "gone(jsonb)"))
        oid = self.db.one("SELECT 'gone(jsonb)'::regprocedure::oid")
        self.db.sql("DROP FUNCTION gone(jsonb); ALTER FUNCTION mine RENAME TO yours")
        self.assertIn("hookonce migrate", run("handlers", "--database", self.db.url, env=hook.environment())[2])
        self.assertEqual(run("migrate", "--database", self.db.url, env=hook.environment())[0], 0)
        self.assertEqual([row for row in self.listed("--endpoint", "of-stripe") if row[2] == "SQL"],
                         [("of-stripe", "a", "SQL", "yours(jsonb)", "in force"), ("of-stripe", "b", "SQL", '"oid %s"()' % oid, "dropped")])

    def test_without_a_configuration(self):
        """With --database what is bound is listed, whether or not there is a file, and whoever may read it."""
        self.db.sql(note("mine") + bind("push", "mine(jsonb)", "github"))

        def listed(conf, *args):
            code, out, err = run("handlers", "--database", self.db.url, *args, env=hook.environment(**conf))
            rows = [tuple(r.values()) for r in json.loads(out)] if code == 0 else []
            return code, (None, "github", "push", "SQL", "mine(jsonb)", "in force", "own") in rows, err
        self.assertEqual(listed({}, "--json"), (0, True, ""))
        code, found, err = listed({"HOOKONCE_CONF": "/proc/nowhere"}, "--json")
        self.assertEqual((code, found), (0, True))
        self.assertIn("cannot list the endpoints: /proc/nowhere: cannot be read", err)
        for args in (("--config", "/proc/nowhere"), ("--endpoint", "billing"), ("test", "push", "-")):  # these need it
            with self.subTest(args):
                self.assertEqual(listed({}, *args)[0], 3)

    def test_trial_of_saved_files(self):
        """An event as Windows saves it is the same event; what is none is told why."""
        body = hook.paid("evt_1", note="\u017d", zero="\0")
        text = body.decode()
        clean = self.trial("invoice.paid", body)
        self.assertIn("ledger_entries", clean)
        for saved in (text.encode("utf-8-sig"), text.encode("utf-16"), "\ufeff{}".format(text).encode("utf-16-be"), text.replace(", ", ",\r\n").encode()):
            with self.subTest(saved[:8]):
                self.assertEqual(re.sub(r'"(id|[a-z]*_at)": [^,}]*', "", self.trial("invoice.paid", saved)), re.sub(r'"(id|[a-z]*_at)": [^,}]*', "", clean))
        for wrong, why in ((b'{"a": "\xe9"}', "is not in UTF-8"), (b'{"a": 1,}', "is not valid JSON"), (b"", "is empty"),
                           (b'{"a": NaN}', "is not valid JSON"), (b"1", "is not an event: expected a JSON object or array")):
            with self.subTest(wrong):
                self.assertIn(why, self.trial("invoice.paid", wrong, code=1))

    @hook.long
    def test_trial(self):
        """A trial shows the rows it would have written, and leaves nothing behind."""
        self.db.sql(ORDER + "INSERT INTO orders VALUES ('old', 'x'), ('older', 'x');"
                    "CREATE FUNCTION busy(event jsonb) RETURNS void LANGUAGE plpgsql AS $$ BEGIN"
                    " INSERT INTO orders VALUES ('new', event ->> 'id'); UPDATE orders SET paid_by = 'y' WHERE id = 'old';"
                    " DELETE FROM orders WHERE id = 'older';"
                    " BEGIN INSERT INTO orders VALUES ('inner', 'z'); EXCEPTION WHEN unique_violation THEN NULL; END;"
                    " END $$;" + bind("order.*", "busy(jsonb)"))
        before = self.everything()
        body = hook.event("evt_1", "order.done", {"id": "x"})
        outcome, rows = self.written("order.done", body)
        self.assertEqual(outcome, "processed")
        self.assertEqual({r["table"] for r in rows}, {"orders"})
        self.assertEqual({r["row"]["id"] for r in rows if r["what"] == "written"}, {"new", "old", "inner"})
        self.assertEqual([r["row"] for r in rows if r["what"] == "deleted"], [1])
        text = self.trial("order.done", body)
        self.assertIn("stripe order.done at endpoint of-stripe: processed\n", text)
        self.assertIn("rolled back", text)
        self.assertRegex(text, r"  orders +1 deleted")
        self.assertEqual(self.everything(), before)

    @hook.long
    def test_trial_in_c(self):
        """The handler in C is tried alike."""
        before = self.everything()
        outcome, rows = self.written("invoice.paid", hook.paid("evt_1"))
        self.assertEqual(outcome, "processed")
        self.assertEqual({r["table"] for r in rows if r["what"] == "written"},
                         {"ledger_entries", "invoices", "outbox"})
        self.assertEqual(self.everything(), before)

    def test_trial_of_nothing(self):
        """Nothing bound: ignored. The file as it is, whatever id it has, and again after it was received."""
        body = hook.event("evt_1", "customer.created", {"id": "cus_1"})
        self.cgi(body)
        self.assertEqual(self.written("customer.created", body), ("ignored", []))
        self.assertIn("no handler is bound", self.trial("customer.created", body))
        self.db.sql(note("mine") + bind("*", "mine(jsonb)"))
        self.assertEqual(self.written("customer.created", body)[1],
                         [{"table": "notes", "what": "written", "row": {"who": "mine", "event_id": "evt_1"}}])

    def test_trial_is_exact(self):
        """Rows are shown as the database has them, and what a function says cannot drive a terminal."""
        self.db.sql("CREATE TABLE kept (body jsonb); CREATE FUNCTION keep(event jsonb) RETURNS void LANGUAGE sql AS"
                    " 'INSERT INTO kept VALUES (event)';" + bind("a", "keep(jsonb)")
                    + note("rude", r"RAISE EXCEPTION E'\x1b[2Jgone' USING ERRCODE = 'HK001';") + bind("b", "rude(jsonb)"))
        deep = "[" * 60 + "123456789012345678901234567890" + "]" * 60
        out = self.handlers("test", "--json", "--endpoint", "of-stripe", "a", "-",
                            stdin=hook.event("evt_1", "a", {"id": "x"}).replace(b'"x"', deep.encode()))
        self.assertIn(deep, out)
        self.assertIn("parked: ?[2Jgone", self.trial("b", hook.event("evt_1", "b", {"id": "x"})))

    @hook.long
    def test_trial_fails(self):
        """What would fail says so, with 4; what would be parked is told with the function's words."""
        self.db.sql(note("picky", "RAISE EXCEPTION 'no such order' USING ERRCODE = 'OR001';") + bind("a", "picky(jsonb)")
                    + note("never", "RAISE EXCEPTION 'an old shop' USING ERRCODE = 'HK001';") + bind("b", "never(jsonb)"))
        before = self.everything()
        body = hook.event("evt_1", "a", {"id": "x"})
        self.assertIn("OR001 no such order", self.trial("a", body, code=4))
        self.assertIn("parked: an old shop", self.trial("b", body))
        self.assertEqual(self.everything(), before)

    def test_wrong_use(self):
        """Each mistake has its sentence and its code."""
        for args, code, words in ((("test",), 2, "test TYPE FILE"), (("nonsense",), 2, "test TYPE FILE"),
                                  (("--endpoint", "nobody"), 2, "no endpoint nobody"),
                                  (("test", "a", "-"), 2, "--endpoint"),
                                  (("test", "--endpoint", "of-stripe", "a", "/proc/nowhere"), 1, "/proc/nowhere"),
                                  (("test", "--endpoint", "of-stripe", "a", "-"), 1, "not an event"),
                                  (("--database", "host=/proc/nowhere dbname=x"), 4, "cannot be reached")):
            with self.subTest(args):
                self.assertIn(words, self.handlers(*args, code=code, stdin=b"1"))
