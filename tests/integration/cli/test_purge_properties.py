"""purge does what its dry run says, and what the manual says. Each seed fills a database with every kind of row at random ages,
and makes each retention short or forever. PURGE_SEEDS=0-63 tries every combination of those two; a higher range repeats them
with other rows. Every third seed uses partitioned tables, whose rows share their ctids."""
import collections
import functools
import itertools
import json
import os
import random
import re
import subprocess
import time
import urllib.parse

import hook
from forward_case import STRIPE, Forward, event
from receiver import Receiver

SEEDS = "0,2,13,36"
RETENTIONS = "payloads receipts dead_letters messages reviews responses".split()
FOREVER = float("inf")
AGES = 0.5, 5, 20, 35, 60  # days
REJECTED_AGE = 28  # of the only rejected delivery, in days: more than most retentions, but Stripe still lists its event
ADDRESS = "kim@example.com"
PAYLOAD = """'{"email": "%s"}'""" % ADDRESS
PARTITION_KEYS = {"webhook_inbox": "event_id", "hookonce_attempts": "lease_token", "hookonce_history": "event_id", "hookonce_index": "since",
                  "hookonce_rejections": "id", "hookonce_signatures": "digest", "webhook_failures": "event_id", "webhook_workers": "process"}
# For each kind of row, a query that returns its name, and whether it has its content.
ROWS = {
    "receipt": "SELECT event_id, payload <> '{}' FROM webhook_inbox",
    "forward": "SELECT source_event_id || ' ' || sink, NOT redacted FROM outbox WHERE sink IS NOT NULL",
    "message": "SELECT aggregate_id, payload <> '{}' FROM outbox WHERE sink IS NULL",
    "delivery": "SELECT coalesce(source_event_id, aggregate_id) || ' ' || q.sink, true FROM hookonce_queue AS q JOIN outbox ON id = message_id",
    "attempt": "SELECT error, true FROM hookonce_attempts",
    "review": "SELECT note, true FROM webhook_reviews WHERE note LIKE 'review%'",
    "open review": "SELECT detail ->> 'error', true FROM webhook_reviews WHERE resolved_at IS NULL",
    "variant": "SELECT event_type, payload IS NOT NULL FROM webhook_variants",
    "history": "SELECT event_id, true FROM hookonce_history WHERE what = 'a note'",
    "responses": "SELECT process, true FROM webhook_answers WHERE isfinite(hour)",
    "durations": "SELECT process, true FROM hookonce_durations WHERE isfinite(hour)",
    "rejection": "SELECT hint, true FROM hookonce_rejections",
    "failure": "SELECT event_id, true FROM webhook_failures",
    "worker": "SELECT process, true FROM webhook_workers",
    "signature": "SELECT encode(digest, 'escape'), true FROM hookonce_signatures",
}
REFUSE = "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE '% on %', TG_OP, TG_TABLE_NAME; END $$;"
WHOLE, REDACTED, DELETED = "whole", "redacted", "deleted"


def ago(days):
    return "now() - interval '%f days'" % days


@functools.cache
def partitioned():
    """Returns the options of a database whose tables of PARTITION_KEYS have two partitions each."""
    plain, copy = hook.Database(), hook.Database(migrate=False)
    dump = subprocess.check_output(["pg_dump", "-d", plain.url], text=True)
    plain.close()
    for table, key in PARTITION_KEYS.items():
        parts = "".join("CREATE TABLE public.%s_%d PARTITION OF public.%s FOR VALUES WITH (MODULUS 2, REMAINDER %d);" % (table, n, table, n)
                        for n in (0, 1))
        dump = re.sub(r"(?s)(CREATE TABLE public.%s \(.*?\n\));" % table, r"\1 PARTITION BY HASH (%s);%s" % (key, parts), dump, count=1)
        dump = re.sub(r"ONLY (public.%s\b)" % table, r"\1", dump)
    hook.psql(copy.url, dump)
    hook.psql(copy.url, "SET session_replication_role = replica; UPDATE hookonce_origin SET known_as = DEFAULT")  # it is no restore
    return "TEMPLATE " + copy.name


class Rows:
    """Writes rows, and says by the manual what one purge leaves of each: .fates[kind, name]. keep has the retentions in days."""

    def __init__(self, db, keep, dice):
        self.db, self.keep, self.dice, self.fates, self.serial = db, keep, dice, {}, itertools.count(1)

    def age(self):
        return self.dice.choice(AGES)

    def add(self, kind, name, fate, statement):
        self.fates[kind, name] = fate
        return self.db.sql(statement)

    def expires(self, age, *retentions):
        return DELETED if any(age > self.keep[name] for name in retentions) else WHOLE

    def stages(self, age, content):
        """Content is redacted after its own retention, and its row is deleted once keep_receipts has passed too."""
        if age <= self.keep[content]:
            return WHOLE
        return DELETED if age > self.keep["receipts"] else REDACTED

    def receipt(self, name, state, age, fate, endpoint="billing"):
        processed_at, outcome = (ago(age), "'processed'") if state == "processed" else ("NULL", "NULL")
        available_at, attempts, error = ("'infinity'", 3, "'22012 division by zero'") if state == "dead" else (ago(age), 0, "NULL")
        self.add("receipt", name, fate,
                 "INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, available_at, processed_at,"
                 " outcome, attempts, last_error) VALUES ('stripe', '%s', '%s', 'order.paid', %s, %s, %s, %s, %s, %d, %s)"
                 % (endpoint, name, PAYLOAD, ago(age), available_at, processed_at, outcome, attempts, error))

    def deliveries(self, name, message, states, age, discarded, redacted):
        """Puts the queued deliveries of a message into their states, each after a failed attempt."""
        for sink, state in states.items():
            key = name + " " + sink
            if state == "sent":
                self.db.sql("SELECT hookonce_queue_finish('{%s}', '%s', 'delivered')" % (message, sink))
            else:
                self.add("delivery", key, DELETED if discarded else WHOLE,
                         "UPDATE hookonce_queue SET state = '%s', attempts = 1, last_error = 'HTTP 500' WHERE (message_id, sink) = (%s, '%s')"
                         % (state, message, sink))
            if state == "dead":
                self.add("open review", key, DELETED if discarded else WHOLE,
                         "SELECT hookonce_queue_review(%s, '%s', 'attempts_exhausted', '%s', 1)" % (message, sink, key))
            retention = "payloads" if set(states.values()) == {"sent"} else "receipts"
            self.add("attempt", key, DELETED if discarded or redacted else self.expires(age, retention),
                     "INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, sink, error)"
                     " VALUES (%s, %d, %s, 1, 1, '%s', '%s')" % (message, next(self.serial), ago(age), sink, key))
        self.db.sql("UPDATE outbox SET created_at = {0}, published_at = CASE WHEN published_at IS NOT NULL THEN {0} END WHERE id = {1}"
                    .format(ago(age), message))

    def event(self, state, forwards):
        name, age = "evt_%d_%s" % (next(self.serial), "_".join((state, *forwards))), self.age()
        given_up = age > self.keep["dead_letters"]
        if state == "waiting" or "retrying" in forwards:
            fate = WHOLE
        elif state == "processed" and "dead" in forwards and given_up and age > self.keep["receipts"]:
            fate = DELETED
        elif "dead" in (state, *forwards):
            fate = REDACTED if given_up else WHOLE
        else:
            fate = self.stages(age, "payloads")
        self.receipt(name, state, age, fate)
        if state == "dead":
            self.add("open review", name, WHOLE if fate == WHOLE else DELETED,
                     "SELECT webhook_review('stripe', 'billing', '%s', 'attempts_exhausted', '{\"error\": \"%s\"}')" % (name, name))
        for sink, forward in zip("ab", forwards):
            discarded = given_up and forward == "dead"
            self.add("forward", name + " " + sink, REDACTED if discarded and fate == WHOLE else fate,
                     "SELECT hookonce_forward('stripe', 'billing', '{%s}', '[{\"sink\": \"%s\"}]')" % (name, sink))
            self.deliveries(name, self.db.one("SELECT max(id) FROM outbox"), {sink: forward}, age, discarded, fate != WHOLE)
        if self.dice.random() < 0.4:
            self.variant(name, age, fate)

    def variant(self, event_id, event_age, event_fate):
        name, age, pending = "variant_%d" % next(self.serial), min(event_age, self.age()), self.dice.random() < 0.3
        fate = max(self.stages(age, "payloads"), event_fate, key=[WHOLE, REDACTED, DELETED].index)
        review = "NULL"
        if pending:
            review = self.add("open review", name, WHOLE, "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail)"
                              " VALUES ('stripe', 'billing', '%s', 'variant', '{\"error\": \"%s\"}') RETURNING id" % (event_id, name))[0][0]
        elif age > self.keep["payloads"]:
            name += "_counted"  # the others go with their receipt
        self.add("variant", name, WHOLE if pending else fate,
                 "INSERT INTO webhook_variants (provider, endpoint, event_id, event_type, kind, digest, payload, received_at, review_id)"
                 " VALUES ('stripe', 'billing', '%s', '%s', 'conflict', 'x', %s, %s, %s)" % (event_id, name, PAYLOAD, ago(age), review))

    def write_message(self, name, event_type, age, fate, published_at="NULL", routing="NULL"):
        return self.add("message", name, fate,
                        "INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at, available_at, published_at, routing)"
                        " VALUES ('Order', '%s', '%s', %s, %s, %s, %s, %s) RETURNING id"
                        % (name, event_type, PAYLOAD, ago(age), ago(age), published_at, routing))[0][0]

    def message(self, states):
        age, unsent = self.age(), set(states) - {"sent"}
        discarded = unsent == {"dead"} and age > self.keep["dead_letters"]
        fate = (REDACTED if discarded else WHOLE) if unsent else self.stages(age, "messages")
        name = "%s_%d" % ("unsent" if unsent else "sent", next(self.serial))
        message, by_sink = self.write_message(name, "Taken", age, fate, routing="2"), dict(zip(("crm", "mail"), states))
        for sink in by_sink:
            self.db.sql("INSERT INTO hookonce_queue (message_id, sink, state, available_at) VALUES (%s, '%s', 'pending', now())" % (message, sink))
        self.deliveries(name, message, by_sink, age, discarded, fate != WHOLE)

    def unqueued_messages(self, age):
        untaken = self.expires(age, "receipts") if self.keep["messages"] == FOREVER else self.stages(age, "messages")
        self.write_message("untaken_%s" % age, "Other", age, untaken, published_at="'infinity'")
        self.write_message("untaken_unseen_%s" % age, "Other", age, DELETED if untaken == DELETED else WHOLE)
        self.write_message("unsent_unseen_%s" % age, "Taken", age, WHOLE)

    def bookkeeping(self, age):
        name, at = "row_%d" % next(self.serial), ago(age)
        counted = self.expires(age, "responses")
        for kind, fate, statement in (
            ("history", self.expires(age, "receipts"), "hookonce_history VALUES ('stripe', 'billing', '{name}', {at}, NULL, 'a note')"),
            ("responses", counted if age > REJECTED_AGE else WHOLE, "webhook_answers VALUES ({at}, 'billing', '{name}', 200, 'processed', 1, {at})"),
            ("durations", counted, "hookonce_durations VALUES ({at}, 'billing', '{name}', false, 5, 1, 0, 1, 1, {at}, {at})"),
            ("worker", counted, "webhook_workers VALUES ('events', '{name}', false, {at}, {at})"),
            ("signature", self.expires(age, "payloads"), "hookonce_signatures VALUES ('{name}', '', {at})"),
            ("rejection", self.expires(age, "responses", "payloads"),
             "hookonce_rejections VALUES (DEFAULT, {at}, 'billing', 'unsigned', 400, 'no_signature', '{name}', NULL, 0, 0, '{{}}', 0, 0)"),
        ):
            self.add(kind, name, fate, "INSERT INTO " + statement.format(name=name, at=at))
        self.add("review", "review_" + name, self.expires(age, "reviews"),
                 "INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, resolved_at, note)"
                 " VALUES ('stripe', 'billing', '{0}', 'parked', {1}, 'review_{0}')".format(name, at))
        self.receipt("stored_" + name, "processed", age, self.stages(age, "payloads"))
        resolved = counted if age > 30 else WHOLE
        for prefix, resolved_at, fate in ("resolved_", at, resolved), ("test_", "'-infinity'", counted), ("open_", "NULL", WHOLE), ("stored_", "NULL", WHOLE):
            self.add("failure", prefix + name, fate,
                     "INSERT INTO webhook_failures VALUES ('stripe', 'billing', '%s', 'order.paid', 'database_error', NULL, %s, %s, 1, %s)"
                     % (prefix + name, at, at, resolved_at))

    def write_all(self):
        states = [combination for n in range(3) for combination in itertools.combinations_with_replacement(("sent", "retrying", "dead"), n)]
        writers = [functools.partial(self.event, state, forwards) for state in ("processed", "waiting", "dead") for forwards in states] * 2
        writers += [functools.partial(self.message, sinks) for sinks in states if sinks] * 2
        writers += [functools.partial(write, age) for write in (self.unqueued_messages, self.bookkeeping) for age in AGES]
        self.dice.shuffle(writers)
        for write in writers:
            write()


def choose_retentions(seed, dice):
    """The seed's lowest bits say which retentions are forever."""
    keep = {name: FOREVER if seed >> bit & 1 else dice.choice((1, 10, 25, 45)) for bit, name in enumerate(RETENTIONS)}
    keep["receipts"] = max(keep["receipts"], keep["payloads"], 30)
    return keep


def counts_of(text):
    """Returns the counts that are not zero, by what they count."""
    found = re.findall(r"(\d+) ([a-z -]+?) (?:would be )?(?:redacted|deleted|discarded)", text)
    return {what: int(count) for count, what in found if count != "0"}


def counts_of_changes(fates):
    """Returns what purge must have counted, if the rows have met these fates."""
    changed = {key: fate for key, fate in fates.items() if fate != WHOLE}
    dead_events = {name.split()[0] for kind, name in changed if kind in ("receipt", "delivery") and name.startswith("evt") and "dead" in name}
    counts = collections.Counter({"dead-lettered receipts": len(dead_events)})
    for (kind, name), fate in changed.items():
        if kind == "receipt" and name not in dead_events:
            counts["payloads" if fate == REDACTED else "receipts"] += 1
        elif kind == "message":
            counts[{"sent": "messages", "unsent": "dead-lettered messages", "untaken": "messages without a destination"}[name.split("_")[0]]] += 1
        elif kind == "review" or name.endswith("_counted"):
            counts[kind + "s"] += 1
    return dict(+counts)


class Case(Forward):
    maxDiff = None

    def use_partitions(self):
        self.db = hook.Database(options=partitioned())
        self.addCleanup(self.db.close)
        self.env = hook.environment(self.db)


class Properties(Case):
    COUNT_PURGEABLE_ROWS = {"events_dead", "forward_missing", "messages_dead", "messages_overdue", "messages_unrouted", "purge_overdue"}

    def list_events(self, request):
        """Plays Stripe, which lists an event of 40 hours ago, and the rejected one. The key may not read the webhooks."""
        url = urllib.parse.urlsplit(request.path)
        direct = {"id": "evt_direct", "object": "event", "created": self.began - 40 * 3600, "livemode": True, "type": "order.paid", "data": {"object": {}}}
        events = direct, {**direct, "id": "evt_rejected", "created": self.began - REJECTED_AGE * 86400, "pending_webhooks": 1}
        for known in events:
            if url.path == "/v1/events/" + known["id"]:
                return 200, {}, json.dumps(known).encode()
        if url.path != "/v1/events":
            return 403, {}, b'{"error": {}}'
        query = dict(urllib.parse.parse_qsl(url.query))
        listed = [known for known in events if int(query["created[gte]"]) <= known["created"] <= int(query["created[lte]"])]
        return 200, {}, json.dumps({"object": "list", "has_more": False, "data": listed}).encode()

    def configure(self, keep):
        self.began, api = int(time.time()), Receiver(self.list_events)
        self.addCleanup(api.close)
        self.write_conf(*("keep_%s = %s" % (name, "forever" if days == FOREVER else "%dd" % days) for name, days in keep.items()),
                        STRIPE, "forward = a", "forward = b",
                        "[endpoint shop]", "path = /shop", "provider = stripe", "secret = whsec_shop", "api = " + api.url, "api_key = rk_live_1",
                        "forward = shop", self.sink("a"), self.sink("b"), self.sink("shop"),
                        *(self.sink(name, "secret = whsec_" + "A" * 32, "event_type = Taken") for name in ("crm", "mail")))

    def decide_against_an_event(self, rows):
        """reconcile holds back evt_direct, and an operator confirms that the route has had it."""
        rows.receipt("shop_before", "processed", 2, rows.stages(2, "payloads"), "shop")
        self.hookonce("reconcile", "shop", code=None)
        self.hookonce("review", "resolve", self.db.one("SELECT id FROM webhook_reviews WHERE endpoint = 'shop'"), "--note", "review_direct")
        rows.add("review", "review_direct", WHOLE, "UPDATE webhook_reviews SET resolved_at = %s WHERE endpoint = 'shop'" % ago(max(AGES)))
        rows.receipt("shop_after", "processed", 0.1, WHOLE, "shop")

    def reject_an_event(self, rows):
        """Only the count of responses shows that evt_rejected is missing: the events before and after it have arrived."""
        for age in REJECTED_AGE + 1, REJECTED_AGE - 1:
            rows.receipt("shop_%d" % age, "processed", age, rows.stages(age, "payloads"), "shop")
        rows.add("responses", "rejected", WHOLE,
                 "INSERT INTO webhook_answers VALUES ({0}, 'shop', 'rejected', 400, 'signature_mismatch', 1, {0})".format(ago(REJECTED_AGE)))

    def fates(self, names):
        left = {(kind, name): WHOLE if whole == "t" else REDACTED for kind, query in ROWS.items() for name, whole in self.db.sql(query)}
        return {**dict.fromkeys(names, DELETED), **left}

    def findings(self):
        counts = collections.Counter()
        for finding in json.loads(self.hookonce("causes", "--json", code=None).stdout):
            counts[finding["code"], finding["subject"], finding["severity"] == "ok"] += finding["count"]
        return counts

    def found(self):
        return {row["event_id"] for row in json.loads(self.hookonce("find", ADDRESS, "--json", "--limit", "1000").stdout)}

    def reconciled(self):
        run = self.hookonce("reconcile", "shop", "--dry-run", code=None)
        return run.returncode, re.sub(r"\d{4}-\d\d-\d\d[ T][\d:]+", "TIME", run.stdout)

    def check(self, seed):
        dice = random.Random(seed)
        keep = choose_retentions(seed, dice)
        if seed % 3 == 0:
            self.use_partitions()
        self.configure(keep)
        rows = Rows(self.db, keep, dice)
        self.decide_against_an_event(rows)
        self.reject_an_event(rows)
        rows.write_all()
        findings, found, reconciled = self.findings(), self.found(), self.reconciled()
        self.assertEqual(found, {name for kind, name in rows.fates if kind == "receipt"})
        self.assertIn("2 events found", reconciled[1])

        announced = self.cli("purge", "--dry-run")
        self.assertEqual(self.fates(rows.fates), dict.fromkeys(rows.fates, WHOLE))
        printed = self.cli("purge", "--blocks", str(dice.choice((2, 64))))
        fates = self.fates(rows.fates)
        self.assertEqual(announced.replace("would be ", ""), printed, keep)
        self.assertEqual({key: (fate, rows.fates.get(key)) for key, fate in fates.items() if fate != rows.fates.get(key)}, {}, keep)
        self.assertEqual(counts_of(printed), counts_of_changes(fates))
        (changed, note), = self.db.sql("SELECT changed, note FROM hookonce_actions WHERE command LIKE 'purge%'")
        self.assertEqual((int(changed), note), (sum(counts_of(printed).values()), ", ".join(printed.splitlines())))

        self.assertEqual(self.found(), {name for name in found if fates["receipt", name] == WHOLE})
        self.assertEqual(self.reconciled(), reconciled)
        self.compare_findings(findings, self.findings(), fates)

    def compare_findings(self, before, after, fates):
        """No finding appears or grows. One that counts events or messages may lose those that were purged."""
        purged = sum(kind in ("receipt", "forward", "message") and fate != WHOLE for (kind, _), fate in fates.items())
        self.assertEqual({key: count for key, count in after.items() if key[0] not in self.COUNT_PURGEABLE_ROWS},
                         {key: count for key, count in before.items() if key[0] not in self.COUNT_PURGEABLE_ROWS})
        for key in {*before, *after}:
            self.assertIn(before.get(key, -1) - after.get(key, 0), range(purged + 1), key)
        self.assertEqual(sum(count for key, count in after.items() if key[0] == "events_dead"),
                         sum(kind == "receipt" and fate == WHOLE and name.split("_")[2:3] == ["dead"] for (kind, name), fate in fates.items()))


for _seed in hook.seeds(os.environ.get("PURGE_SEEDS", SEEDS)):
    setattr(Properties, "test_seed_%d" % _seed, functools.partialmethod(Properties.check, _seed))


class Limits(Case):
    def test_an_event_counts_once_across_batches(self):
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
                    " SELECT 'stripe', 'billing', n, 'a.b', {0}, {1}, {1} FROM generate_series(1, 1100) AS n;"
                    "SELECT hookonce_forward('stripe', 'billing', ARRAY(SELECT event_id FROM webhook_inbox), jsonb_build_array(rule))"
                    "  FROM jsonb_array_elements('[{{\"sink\": \"a\"}}, {{\"sink\": \"b\"}}]') AS rule;"
                    "UPDATE hookonce_queue SET state = 'dead', attempts = 1".format(PAYLOAD, ago(500)))
        for expected in {"dead-lettered receipts": 1100}, {}:
            for dry_run in ["--dry-run"], []:
                self.assertEqual(counts_of(self.cli("purge", "--dead-lettered", "1d", "--reviews", "0s", *dry_run)), expected)
            self.assertEqual(self.db.counts("webhook_inbox", "outbox", "hookonce_queue"), [0, 0, 0])

    def test_an_event_that_outlasts_its_discarded_forward(self):
        """Its other forward still needs it, so it is left to keep_payloads."""
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
                    " VALUES ('stripe', 'billing', '1', 'a.b', {0}, {1}, {1});"
                    "SELECT hookonce_forward('stripe', 'billing', '{{1}}', '[{{\"sink\": \"a\"}}, {{\"sink\": \"b\"}}]');"
                    "UPDATE hookonce_queue SET state = 'dead', attempts = 1 WHERE sink = 'a'".format(PAYLOAD, ago(10)))
        for payloads, expected in ("1d", {"dead-lettered receipts": 1}), ("20d", {}), ("1d", {"payloads": 1}):
            self.assertEqual(self.db.count("webhook_inbox", "payload <> '{}'"), 1)
            for dry_run in ["--dry-run"], []:
                self.assertEqual(counts_of(self.cli("purge", "--dead-lettered", "7d", "--payload", payloads, *dry_run)), expected)
            self.db.sql("SELECT hookonce_queue_finish(ARRAY[message_id], sink, 'delivered') FROM hookonce_queue")

    def test_unsent_forwards_protect_their_receipts(self):
        """With fewer unsent messages than purge_due_receipts lists, and with more."""
        self.write_conf(STRIPE)
        for unsent in 5, 1100:
            self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at)"
                        " SELECT 'stripe', '{2}', n, 'a.b', {0}, {1}, {1} FROM generate_series(1, {2} + 10) AS n;"
                        "SELECT hookonce_forward('stripe', '{2}', ARRAY(SELECT generate_series(1, {2})::text), '[{{\"sink\": \"a\"}}]')"
                        .format(PAYLOAD, ago(40), unsent))
            for dry_run in ["--dry-run"], []:
                self.assertEqual(counts_of(self.cli("purge", *dry_run)), {"payloads": 10})

    def test_a_failed_purge_logs_what_it_has_changed(self):
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, resolved_at) VALUES ('p', 'e', '1', 'parked', %s);"
                    "ALTER TABLE hookonce_signatures RENAME expires_at TO renamed" % ago(2))
        self.assertIn("expires_at", self.hookonce("purge", "--reviews", "1d", code=None).stderr)
        self.assertEqual(self.db.sql("SELECT changed, note FROM hookonce_actions WHERE command LIKE 'purge%'"),
                         [("1", "1 reviews deleted, 0 payloads redacted, 0 receipts deleted")])

    def test_reviews_of_reconcile(self):
        """A review that a later run has cleared may still hold an operator's earlier decision."""
        self.write_conf(STRIPE)
        for name, detail in ("decided", {}), ("cleared", {"cleared": True}), ("both", {"cleared": True, "resolved_periods": [{}]}):
            self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason, detail, resolved_at)"
                        " VALUES ('stripe', 'billing', '%s', 'reconcile_incomplete', '%s', %s)" % (name, json.dumps(detail), ago(900)))
        self.cli("purge", "--reviews", "1d")
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_reviews ORDER BY 1"), [("both",), ("decided",)])

    def test_counts_that_may_show_lost_events(self):
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_reconciled VALUES ('billing', %s, now())" % ago(90))
        hour = self.db.one("SELECT date_trunc('hour', now())")
        for status, age in itertools.product((200, 400, 500), (1, 20, 35, 80, 100, 550)):
            self.db.sql("INSERT INTO webhook_answers VALUES ({0}, 'billing', '{1}', {2}, 'any', 1, {0})"
                        .format("'%s'::timestamptz - interval '%d days'" % (hour, age), age, status))
        left = "SELECT string_agg(process, ' ' ORDER BY hour DESC) FROM webhook_answers WHERE isfinite(hour) GROUP BY status ORDER BY status"
        self.cli("purge", "--responses", "2d")
        self.assertEqual(self.db.sql(left), [("1 20 35",), ("1 20 35 100",), ("1 20 35 100",)])
        self.db.sql("UPDATE webhook_reconciled SET covered_from = " + ago(110))
        self.cli("purge", "--responses", "2d")
        self.assertEqual(self.db.sql(left), [("1 20",)] * 3)
        self.assertEqual(self.db.one("SELECT sum(answers) FROM webhook_answers"), "18")

    def test_a_skipped_failure_stays_skipped(self):
        """No later request has succeeded, so only the resolved failure says that the 5xx response is dealt with."""
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_answers VALUES ({0}, 'billing', 'p', 500, 'handler_failed', 1, {0});"
                    "INSERT INTO webhook_failures VALUES ('stripe', 'billing', 'evt_1', 'a.b', 'handler_failed', NULL, {0}, {0}, 1, NULL)"
                    .format(ago(10)))
        self.assertIn("deliveries_failed", self.hookonce("causes", "--json", code=None).stdout)
        self.db.sql("UPDATE webhook_failures SET resolved_at = " + ago(9))
        self.cli("purge", "--responses", "7d")
        self.assertNotIn("deliveries_failed", self.hookonce("causes", "--json", code=None).stdout)

    def test_a_discarded_forward_does_not_repeat_the_effect(self):
        """The trigger is declared like that of db/examples/stripe_order_refunds.sql."""
        self.write_conf(STRIPE)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)"
                    " VALUES ('stripe', 'billing', '1', 'a.b', {0}, {1}, {1}, 'processed');"
                    "SELECT hookonce_forward('stripe', 'billing', '{{1}}', '[{{\"sink\": \"a\"}}]');"
                    "UPDATE hookonce_queue SET state = 'dead', attempts = 1;"
                    "{2} CREATE TRIGGER effect AFTER UPDATE OF outcome, processed_at ON webhook_inbox FOR EACH ROW"
                    " WHEN (NEW.outcome = 'processed') EXECUTE FUNCTION refuse()".format(PAYLOAD, ago(10), REFUSE))
        self.assertEqual(counts_of(self.cli("purge", "--dead-lettered", "7d")), {"dead-lettered receipts": 1})
        self.assertEqual(self.db.sql("SELECT payload, outcome FROM webhook_inbox"), [("{}", "processed")])

    def test_what_is_kept_forever_is_not_touched(self):
        """A statement-level trigger also fires if the statement finds no row."""
        all_tables = "webhook_inbox outbox webhook_reviews webhook_variants hookonce_history hookonce_attempts hookonce_signatures"
        self.db.sql(REFUSE)
        for keys, event_kinds, tables in (
                ([], "UPDATE OR DELETE", "webhook_reviews"),
                (["keep_receipts = forever", "keep_messages = 1d", "keep_dead_letters = 1d"], "DELETE",
                 "webhook_inbox outbox webhook_reviews webhook_variants hookonce_history"),
                (["keep_payloads = forever"], "UPDATE OR DELETE", all_tables),
                (["keep_responses = forever"], "DELETE", "webhook_answers hookonce_durations webhook_failures webhook_workers")):
            with self.subTest(keys):
                self.write_conf(*keys, STRIPE)
                for table in tables.split():
                    self.db.sql("CREATE TRIGGER protect BEFORE %s ON %s EXECUTE FUNCTION refuse()" % (event_kinds, table))
                self.cli("purge")
                self.db.sql(";".join("DROP TRIGGER protect ON " + table for table in tables.split()))

    def test_too_long_a_time(self):
        self.write_conf(STRIPE)
        for command in ("purge", "--keys"), ("list", "--since"), ("worker", "--max-time"):
            self.assertIn("1000 days", self.hookonce(*command, "1823d", code=2).stderr)
        self.write_conf(STRIPE, self.sink("crm", "idempotency_window = 1823d"))
        self.assertIn("1000 days", self.hookonce("config", code=None).stderr)


class Partitions(Case):
    """The other statements that find rows by ctid."""

    def setUp(self):
        super().setUp()
        self.use_partitions()

    def test_pause_and_resume_touch_only_their_receipts(self):
        self.write_conf(STRIPE, "mode = async")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " SELECT 'stripe', 'billing', n, 'a.b', '{}', CASE WHEN n % 2 = 0 THEN now() END FROM generate_series(1, 40) AS n")
        processed = "SELECT event_id, available_at, processed_at FROM webhook_inbox WHERE event_id::integer % 2 = 0 ORDER BY 1"
        before = self.db.sql(processed)
        self.cli("pause", "billing")
        self.assertEqual(self.db.sql(processed), before)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at)"
                    " SELECT 'stripe', 'other', n, 'a.b', '{}', now() FROM generate_series(42, 120, 2) AS n")
        before = self.db.sql(processed)
        self.cli("resume", "billing", "--max-time", "1ms")
        self.assertEqual(self.db.sql(processed), before)

    def test_a_failure_forgets_only_its_own_attempts(self):
        self.app.answer = lambda request: 500
        self.forward()
        self.deliver(event("evt_1"))
        self.db.sql("INSERT INTO hookonce_attempts (message_id, lease_token, at, attempt, duration_ms, sink, error)"
                    " SELECT id + n % 2, 1000 + n, now() - n * interval '1 hour', 1, 1, 'app', 'HTTP 500' FROM outbox, generate_series(1, 80) AS n")
        self.dispatch()
        self.assertEqual(self.db.sql("SELECT count(*) FROM hookonce_attempts GROUP BY message_id ORDER BY message_id"), [("10",), ("40",)])

    def test_a_worker_claims_and_sweeps_only_its_receipts(self):
        self.write_conf(STRIPE, "mode = async")
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, attempts)"
                    " SELECT 'stripe', 'billing', n, 'a.b', '{}', CASE WHEN n % 3 = 0 THEN now() END, CASE WHEN n % 3 = 1 THEN 1000 ELSE 0 END"
                    " FROM generate_series(1, 60) AS n")
        processed = "SELECT event_id, attempts, available_at, processed_at FROM webhook_inbox WHERE event_id::integer % 3 = 0 ORDER BY 1"
        before = self.db.sql(processed)
        self.drain_queue()
        self.assertEqual(self.db.sql(processed), before)
        self.assertEqual([self.db.count("webhook_inbox", "event_id::integer % 3 = " + rest)
                          for rest in ("1 AND available_at = 'infinity'", "2 AND processed_at IS NOT NULL AND attempts = 1")], [20, 20])
