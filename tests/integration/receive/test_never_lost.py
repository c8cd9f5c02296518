"""Property test of the receive path. Every preset, in every mode, gets a seeded mix of ordinary events, odd shapes,
colliding keys, retries and failing handlers, around a database outage. Every acknowledged event must be in the inbox,
among the variants or in the spool, and no effect may happen twice. SEEDS="1 2 3" chooses the slow test's histories."""
import collections
import itertools
import json
import os
import pathlib
import random
import re
import signal

import every_sender
import hook

MODES = ("sync", "auto", "async")
LISTS = {"fastspring": ["events"], "gocardless": ["events"], "hubspot": [], "okta": ["data", "events"], "quickbooks": [],
         "sendgrid": [], "xero": ["events"], "line": ["events"], "twilio-events": [], "cloudevents": [], "docker-registry": ["events"]}
EVERY_DELIVERY = ("mollie-classic", "plaid", "ghost", "microsoft-graph")  # can be an event
# By default, the same body is a new event after 15 seconds, which a busy machine may need for a history.
SETTINGS = {"supabase": "duplicate_window = 1h\n"}
ODD_VALUES = (None, "", "x" * 300, "a\nb", "a\0b", 10 ** 25, 1.5, True, {}, [], ['"\\'])
MARK = re.compile(r"mark\d+x")
HANDLER = """
    CREATE TABLE effects (mark text);
    CREATE TABLE faults (fault text); INSERT INTO faults VALUES ('raise'), ('park');
    CREATE FUNCTION effect(event jsonb, receipt jsonb) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
        CREATE TEMP TABLE IF NOT EXISTS scratch (mark text) ON COMMIT DELETE ROWS;
        INSERT INTO scratch VALUES (substring(event::text FROM 'mark\\d+x'));
        INSERT INTO effects SELECT * FROM scratch;
        IF event ->> 'fault' IN (SELECT fault FROM faults) THEN
            RAISE 'fault' USING ERRCODE = CASE event ->> 'fault' WHEN 'park' THEN 'HK001' ELSE 'P0001' END;
        END IF;
    END $$"""

Delivery = collections.namedtuple("Delivery", "sender tag body")


class History:
    """Makes deliveries. Each event carries a mark that no other event has."""

    def __init__(self, seed):
        self.random, self.serial = random.Random(seed), itertools.count()
        self.sent = collections.defaultdict(list)

    def damage(self, value):
        if not isinstance(value, dict):
            return value
        return {k: self.random.choice(ODD_VALUES) if self.random.random() < 0.4 else self.damage(v)
                for k, v in value.items() if self.random.random() < 0.7}

    def event(self, sender, sample, tag):
        event = json.loads(json.dumps(sample).replace("{tag}", tag).replace(": 1,", ": %s," % tag).replace(": 17", ": " + tag))
        if self.random.random() < 0.3 and sender.name != "adyen":  # Adyen signs the members themselves
            event = {**self.damage(event), **({"id": event["id"]} if sender.provider == "stripe" else {})}
        return {**event, "mark": "mark%dx" % next(self.serial), "fault": self.random.choice(("raise", "park") + (None,) * 6)}

    def tag(self):
        """Half of the events draw their key from a few, so that keys collide."""
        return str(self.random.choice((self.random.randrange(2, 5), 100 + next(self.serial))))

    def elements(self, sender):
        sample, path = sender.sample, LISTS[sender.name]
        for step in path:
            sample = sample[step]
        body = [self.event(sender, sample[0], self.tag()) for _ in range(self.random.randrange(1, 4))]
        mark = "mark%dx" % next(self.serial)
        body += self.random.sample((None, 7, mark, [mark + " "], body[0]), 1)
        self.random.shuffle(body)
        for step in reversed(path):
            body = {step.upper() if self.random.random() < 0.1 else step: body}
        return body

    def delivery(self, sender):
        earlier, tag = self.sent[sender.name], self.tag()
        if earlier and self.random.random() < 0.25:
            return self.random.choice(earlier)
        body = self.elements(sender) if sender.name in LISTS else self.event(sender, sender.sample, tag)
        earlier.append(Delivery(sender, tag, json.dumps(body)))
        return earlier[-1]


class NeverLost(every_sender.Case):
    HANDLER = HANDLER

    def deliver(self, responder, deliveries):
        """Returns the marks that were acknowledged."""
        acknowledged = set()
        for at in range(0, len(deliveries), 8):
            signed = [(d, *d.sender.sign(d.body.encode(), d.tag)) for d in deliveries[at:at + 8]]
            answers = responder.answers([({**hook.variables(body, path="/webhooks/" + d.sender.name), **v}, body) for d, v, body in signed])
            for (d, _, _), answer in zip(signed, answers):
                self.assertIn(answer.status, (200, 204, 409, 429, 500, 503), (d.sender.name, d.body, answer))
                self.outcomes[answer.word] += 1
                if answer.status < 300:
                    acknowledged.update(MARK.findall(d.body))
                else:
                    self.assertEqual(self.modes[d.sender.name], "sync", (d.sender.name, d.body, answer))
        return acknowledged

    def marks(self, query):
        return sorted(mark for (text,) in self.db.sql(query) for mark in MARK.findall(text))

    def stored(self):
        return set(self.marks("SELECT payload FROM webhook_inbox UNION ALL SELECT payload FROM webhook_variants"))

    def work(self):
        self.db.sql("UPDATE webhook_inbox SET available_at = now() WHERE processed_at IS NULL AND isfinite(available_at)")
        self.drain_queue()

    def play(self, history, senders, count):
        spool = pathlib.Path(hook.tempfile.mkdtemp(prefix="spool", dir="/var/tmp"))
        self.addCleanup(hook.shutil.rmtree, spool)
        # Without sends_once, mode sync does not wait for the outage to end.
        responder = self.start("spool = %s\n" % spool + "".join(
            "%smode = %s\nsends_once = off\n%s" % (s.section, self.modes[s.name], SETTINGS.get(s.name, "")) for s in senders))
        acknowledged = self.deliver(responder, [history.delivery(s) for s in senders for _ in range(count)])
        self.allow_connections(False)
        spooling = [s for s in senders if self.modes[s.name] != "sync"]
        acknowledged |= self.deliver(responder, [history.delivery(s) for s in spooling * 2 + history.random.sample(senders, 3)])
        responder.stop(signal.SIGKILL)
        spooled = {mark for file in spool.glob("new/*") for mark in MARK.findall(file.read_text("latin-1"))}
        self.assertEqual(acknowledged - self.stored() - spooled, set())

        self.allow_connections(True)
        self.db.sql("DELETE FROM faults WHERE fault = 'raise'")
        self.work()
        self.assertEqual(acknowledged - self.stored(), set())
        responder = self.responder()
        acknowledged |= self.deliver(responder, [d for s in senders for d in history.sent[s.name]])  # everything is retried
        responder.stop()
        self.work()
        self.assertEqual(acknowledged - self.stored(), set())
        self.assertEqual([*spool.glob("new/*"), *spool.glob("bad/*")], [])
        effects = self.marks("SELECT mark FROM effects")
        repeatable = {mark for name in EVERY_DELIVERY for d in history.sent[name] for mark in MARK.findall(d.body)}
        self.assertEqual([mark for mark in effects if mark not in repeatable], sorted(set(effects) - repeatable))
        self.assertEqual(effects, self.marks("SELECT payload FROM webhook_inbox WHERE outcome = 'processed'"))
        self.assertEqual(self.db.count("webhook_inbox", "processed_at IS NULL AND last_error NOT LIKE 'parked: %' IS NOT FALSE"), 0)
        self.db.sql("INSERT INTO faults VALUES ('raise')")

    def run_seed(self, seed, count):
        """Three consecutive seeds give each preset each of its modes."""
        self.db.empty("webhook_inbox", "webhook_variants", "webhook_reviews", "effects")
        self.modes = {s.name: MODES[1 + (seed + n) % 2 if s.name in (*LISTS, "microsoft-graph") else (seed + n) % 3]
                      for n, s in enumerate(self.senders)}
        history = History(seed)
        for at in range(0, len(self.senders), 60):
            self.play(history, self.senders[at:at + 60], count)
        self.assertLessEqual({"processed", "duplicate", "accepted", "parked", "spooled", "handler_failed"}, set(self.outcomes))
        self.assertTrue(self.db.count("webhook_variants") and self.db.count("webhook_reviews", "reason = 'unidentified'"))

    @hook.long
    def test_one_history(self):
        self.run_seed(0, 3)

    @hook.slow
    def test_every_mode(self):
        for seed in os.environ.get("SEEDS", "1 2 3").split():
            with self.subTest(seed=seed):
                self.run_seed(int(seed), 10)
