"""The short statement (receive_one.sql) and the general one (receive.sql) give the same responses, and write the same rows.

Two sites get the same random history. One chooses its statements as the product does. The other is made to use the general
statement for everything, by tests/tools/statements.c. STATEMENT_SEEDS=1-50 plays more histories.
"""
import contextlib
import hmac
import itertools
import os
import random
import re
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import hook
import servers

PROGRAM = os.path.join(hook.BUILD, "statements.fcgi")
STEPS = 150
ENDPOINTS = {"sync": "mode = sync", "auto": "mode = auto", "async": "mode = async", "live": "mode = sync\nlivemode = true",
             "forward": "mode = sync\nforward = all\nforward = invoices", "queued": "mode = async\nforward = later",
             "route": "forward = route\nbuiltin_handlers = off", "ordered": "mode = sync\nforward = ordered"}
SINKS = {"all": "", "later": "", "route": "", "invoices": "event_type = invoice.*", "ordered": "order = body:data.object.id"}
CONF = "\n".join([*("[endpoint %s]\npath = /%s\nprovider = stripe\nsecret = %s\naccount = any\n%s" % (name, name, hook.SECRET, keys)
                    for name, keys in ENDPOINTS.items()),
                  *("[forward %s]\nurl = http://127.0.0.1:1/\n%s" % sink for sink in SINKS.items())])
RENAMED = "subscription_preapproval:created"  # was "created" in an earlier release
TYPES = ("invoice.paid",) * 4 + ("invoice.created", "invoice.voided", "invoice.payment_failed", "customer.deleted", "customer.deleted",
                                 "order.paid", "order.item.added", "plan.updated", RENAMED, "hookonce.selftest")
PATTERNS = "invoice.paid", "invoice.*", "customer.deleted", "order.*", "order.item.*", "order.paid", "created", "*"
# The users' code notes all that it can see. No table of theirs has a key, so that a second call shows.
SCHEMA = """
ALTER TABLE webhook_inbox ADD by_general_statement boolean DEFAULT (current_query() LIKE '%hookonce_given%');
CREATE TABLE calls (n serial, function text, event jsonb, receipt jsonb, forwards bigint);
CREATE FUNCTION note(function text, event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO calls VALUES (DEFAULT, function, event, receipt, (SELECT count(*) FROM hookonce_queue));
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Call', event ->> 'id', function, '{}');
    IF event #> '{data,object,raises}' IS NOT NULL THEN
        RAISE 'the function objects' USING ERRCODE = event #>> '{data,object,raises}';
    END IF;
END $$;
CREATE FUNCTION unary(event jsonb) RETURNS void LANGUAGE sql AS $$ SELECT note('unary', event, NULL) $$;
CREATE FUNCTION binary_(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS $$ SELECT note('binary', event, receipt) $$;
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload) VALUES ('Trigger', TG_TABLE_NAME, TG_OP, '{}');
    RETURN NULL;
END $$;
CREATE FUNCTION amend() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.account := 'acct_amended';
    NEW.payload := NEW.payload || '{"pending_webhooks": 99}';
    RETURN NEW;
END $$;
CREATE TRIGGER on_receipt AFTER INSERT OR UPDATE ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER on_invoice AFTER INSERT OR UPDATE ON invoices FOR EACH ROW EXECUTE FUNCTION tell();
CREATE CONSTRAINT TRIGGER deferred AFTER INSERT ON ledger_entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER amend BEFORE INSERT ON webhook_inbox FOR EACH ROW EXECUTE FUNCTION amend()
"""
TRIGGERS = {"on_receipt": "webhook_inbox", "on_invoice": "invoices", "deferred": "ledger_entries", "amend": "webhook_inbox"}
# These have the responders' statistics, which they write when it suits them, and the database's own identity.
NOT_COMPARED = "webhook_answers", "hookonce_durations", "webhook_failures", "webhook_responders", "webhook_workers", "hookonce_origin"
# Times and the identities of functions differ between the sites. So a receipt's times are also compared with each other.
TIME = re.compile(r"(\d)\d{3}-\d\d-\d\dT[\d:.]+[+-]\d\d:\d\d")
RECEIPT_TIMES = """SELECT endpoint, event_id, processed_at - received_at, CASE WHEN attempts = 0 AND isfinite(available_at) THEN available_at - received_at END
                     FROM webhook_inbox"""
# What the histories must contain, as conditions on a receipt that the short statement has written.
MESSAGE = "EXISTS (SELECT FROM outbox AS o WHERE (source_endpoint, source_event_id) = (w.endpoint, w.event_id) AND %s)"
CASES = {"a payment": MESSAGE % "aggregate_type = 'Invoice'", "a user's handler in C": MESSAGE % "aggregate_type = 'Customer'",
         "a function": MESSAGE % "aggregate_type = 'Call'", "a trigger": MESSAGE % "aggregate_type = 'Trigger'",
         "a forward": MESSAGE % "sink IS NOT NULL", "a test event's message": MESSAGE % "o.test",
         "a pause": "available_at > '9000-01-01'", "mode async": "outcome IS NULL AND available_at = received_at",
         "an ignored event": "outcome = 'ignored'", "a duplicate": "deliveries > 1",
         "a duplicate with another body": "event_id IN (SELECT event_id FROM webhook_variants)"}
COVERED = "SELECT %s FROM webhook_inbox AS w WHERE NOT by_general_statement" % ", ".join("bool_or(%s)" % case for case in CASES.values())


def request(endpoint, body, is_test=False):
    now, key = int(time.time()), hmac.digest(b"Hookonce-Test-Signature", hook.SECRET.encode(), "sha256")
    mark = {"Hookonce-Test-Signature": "%d.%s" % (now, hmac.digest(key, b"%d.%s" % (now, body), "sha256").hex())}
    return {**hook.signed(body, path="/" + endpoint), **hook.variables(body, path="/" + endpoint, headers=mark if is_test else None)}, body


def random_event(rng, number):
    """Returns the arguments of hook.event. Few objects, so that events meet on them."""
    thing = {"id": 'in_{"\\,é%d' % rng.randrange(12), "customer": rng.choice((None, "NULL", "cus_1")), "currency": "eur",
             "amount_paid": rng.choice((0, 700, 2**63 - 1) * 4 + ("unreadable",)), "memo": rng.choice(("", "日本") * 8 + ("\0",)),
             **rng.choice(({},) * 12 + ({"raises": "P0001"}, {"raises": "HK001"}))}
    envelope = {"livemode": rng.random() < 0.9, "created": 1700000000 + rng.randrange(1000), **rng.choice(({}, {"account": "acct_1"}))}
    return ("evt_%d" % number, rng.choice(TYPES), thing), envelope


class Site:
    def __init__(self, stack, statement):
        self.db, directory = stack.enter_context(contextlib.closing(hook.Database())), stack.enter_context(tempfile.TemporaryDirectory())
        self.db.sql(SCHEMA)
        with open(os.open(directory + "/conf", os.O_WRONLY | os.O_CREAT, 0o600), "w") as conf:
            conf.write("database = %s\n%s\n" % (self.db.url, CONF))
        self.env = hook.environment(HOOKONCE_CONF=directory + "/conf", TMPDIR=directory, STATEMENT=statement)
        self.command("config")
        self.responder = hook.Responder(self.env, program=PROGRAM)
        stack.callback(self.responder.stop)

    def sql(self, text):
        self.db.sql(text)

    def command(self, *args):
        subprocess.run([hook.OPERATOR, *args], env=self.env, check=True, capture_output=True)

    def by_fastcgi(self, one):
        answer = self.responder.request(*one)
        return answer.status, answer.body

    def by_cgi(self, one):
        answer = hook.cgi(self.env, *one, program=PROGRAM)
        return answer.status, answer.body

    def three_at_once(self, one, endpoint, event_id):
        """All wait for another transaction that has inserted the key, and then rolls back."""
        insert = ("SET LOCAL session_replication_role = replica; INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload)"
                  " VALUES ('stripe', '%s', '%s', 'a', '{}')" % (endpoint, event_id))
        with ThreadPoolExecutor(3) as pool:
            with servers.Lock(self.db, insert):
                answers = [pool.submit(send, one) for send in (self.by_fastcgi, self.by_cgi, self.by_cgi)]
                hook.wait_for(lambda: self.db.count("pg_stat_activity", "datname = current_database() AND wait_event = 'transactionid'") == 3,
                              hook.PATIENCE, "three waiting deliveries")
            return sorted(answer.result() for answer in answers)

    def tables(self):
        names = [name for name, in self.db.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") if name not in NOT_COMPARED]
        rows = {name: self.db.sql("SELECT to_jsonb(t) - '{by_general_statement,known_as}'::text[] FROM %s AS t" % name) for name in names}
        return {"times": self.db.sql(RECEIPT_TIMES), **{name: [TIME.sub(r"\1...", row) for row, in rows[name]] for name in names}}


def history(rng):
    """Yields each step as the name of a method of Site, and its arguments."""
    sent, paused = [], set()
    for trigger, table in TRIGGERS.items():
        yield "sql", "ALTER TABLE %s DISABLE TRIGGER %s" % (table, trigger)
    for number in range(STEPS):
        step = rng.choices(("new", "again", "at once", "bind", "trigger", "pause"), (55, 20, 3, 10, 7, 5))[0]
        send, endpoint = rng.choices(("by_fastcgi", "by_cgi"), (5, 1))[0], rng.choice(list(ENDPOINTS))
        event, envelope = random_event(rng, number)
        if step == "bind":
            pattern, function = rng.choice(PATTERNS), rng.choice(("unary(jsonb)", "binary_(jsonb, jsonb)", None))
            yield "sql", "DELETE FROM webhook_handlers WHERE event_type = '%s'" % pattern
            if function:
                yield "sql", ("INSERT INTO webhook_handlers (provider, event_type, handler, shared_transaction) VALUES ('stripe', '%s', '%s', %s)"
                              % (pattern, function, rng.random() < 0.5))
        elif step == "trigger":
            trigger = rng.choice(list(TRIGGERS))
            yield "sql", "ALTER TABLE %s %s TRIGGER %s" % (TRIGGERS[trigger], rng.choice(("ENABLE", "ENABLE", "DISABLE")), trigger)
        elif step == "pause" and endpoint not in paused and len(paused) < 3:
            paused.add(endpoint)
            yield "command", "pause", endpoint
        elif step == "again" and sent:
            endpoint, event, envelope = rng.choice(sent)
            yield send, request(endpoint, hook.event(*event, **envelope, **rng.choice(({}, {}, {"pending_webhooks": 2}, {"other": 1}))))
        elif step == "at once":
            event[2].pop("raises", None)  # the order of several failures would be left to chance
            endpoint = rng.choice(("sync", "async", "forward", "ordered"))
            yield "three_at_once", request(endpoint, hook.event(*event, **envelope)), endpoint, event[0]
        else:
            sent.append((endpoint, event, envelope))
            yield send, request(endpoint, hook.event(*event, **envelope), is_test=rng.random() < 0.15)


class SameEffect(unittest.TestCase):
    maxDiff = None

    def play(self, seed):
        with contextlib.ExitStack() as stack:
            short, general = Site(stack, "short"), Site(stack, "general")
            for step, *arguments in history(random.Random(seed)):
                self.assertEqual(getattr(short, step)(*arguments), getattr(general, step)(*arguments), (seed, step, arguments))
            written, wanted = short.tables(), general.tables()
            for name in wanted:
                self.assertCountEqual(written[name], wanted[name], (seed, name))
            self.assertEqual(general.db.count("webhook_inbox", "NOT by_general_statement"), 0)
            self.assertGreater(short.db.count("webhook_inbox", "NOT by_general_statement"), short.db.count("webhook_inbox") / 2)
            return short.db.sql(COVERED)[0]

    def test_random_histories(self):
        covered = [self.play(seed) for seed in hook.seeds(os.environ.get("STATEMENT_SEEDS", "1-3"))]
        if "STATEMENT_SEEDS" not in os.environ:
            self.assertEqual([case for case, *seen in zip(CASES, *covered) if "t" not in seen], [], "the short statement has not met these")


class GeneralStatement(unittest.TestCase):
    """Both statements take the built-in effect, so comparing them cannot show its faults. The unit tests give it single events."""

    def setUp(self):
        self.site = Site(self.enterContext(contextlib.ExitStack()), "general")

    def send(self, event_id, kind, invoice):
        self.assertEqual(self.site.by_fastcgi(request("sync", hook.event(event_id, kind, {"id": invoice, "amount_paid": 700})))[0], 200)

    def test_one_payment_under_two_ids(self):
        for event_id in "evt_1", "evt_2":
            self.send(event_id, "invoice.paid", "in_1")
        self.assertEqual(self.site.db.sql("SELECT event_id, amount FROM ledger_entries"), [("evt_1", "700")])

    def test_any_order(self):
        for n, order in enumerate(itertools.permutations(("invoice.created", "invoice.finalized", "invoice.paid"))):
            for kind in order:
                self.send("evt_%d_%s" % (n, kind), kind, "in_%d" % n)
        self.assertEqual(self.site.db.sql("SELECT status, amount_paid, count(*) FROM invoices GROUP BY 1, 2"), [("paid", "700", "6")])
