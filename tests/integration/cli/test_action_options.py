"""Every action with every option that its command's table has: the option has its effect, is refused, or is harmless.
A new verb or option fails here until it is entered below."""
import json
import math
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
import time
import urllib.parse

import hook
from receiver import Receiver

# Dead letters. Each but the first differs from the others in what one filter selects by. Their names are those of
# events with a forward, and with "m-" in front those of handlers' messages.
DEAD = ["old", "plain", "elsewhere", "typed", "retrying", "caused", "new"]
EVENTS = {*DEAD, "handler"}
MESSAGES = {"m-" + name for name in DEAD}


def but(names, *left_out):
    return {name for name in names if name.removeprefix("m-") not in left_out}


def filters(names):
    return {"type": ("a.b", but(names, "typed")), "state": ("dead", but(names, "retrying")), "cause": ("'HTTP 500'", but(names, "caused", "handler")),
            "since": ("5d", but(names, "old")), "until": ("1h", but(names, "new"))}


def event_filters():
    return {**filters(EVENTS), "endpoint": ("shop", but(EVENTS, "elsewhere")), "handler-only": ("", {"handler"}),
            "forward": ("app", but(DEAD, "elsewhere")), "search": ("kim@example.com", {"plain"}), "when": ("'body:email kim@*'", {"plain"})}


def message_filters(names, oldest):
    return {**filters(names), "endpoint": ("shop", but(DEAD, "elsewhere")),
            "older": ("5d", {oldest}), "limit": ("1", {oldest}), "page": ("2", {oldest.replace("old", "plain")}, "--limit 1")}


# For each action: its arguments, what it then changes, and the effect of each option of its own. An effect is the
# option's value, what the action changes with it, and any further arguments that it needs. "-" marks a deletion.
ACTIONS = {
    "retry": ("--yes", EVENTS, {**event_filters(), "ignored": ("", {*DEAD, "noise", "delivered", "unsent-old", "unsent-new"}),  # none had a handler
                                "failed": ("", set(), "--processed"),
                                "processed": ("", {"delivered", "review 9001", "twice", "done-10d", "done-40d"})}),
    "skip": ("--yes --note x --since 20d", EVENTS, {**event_filters(), "failed": ("", set(), "--state ignored")}),
    "pause": ("books", {"pause books"}, {}),
    "resume": ("halted", {"-pause halted", "held", "ledger"}, {"max-time": ("0s", {"-pause halted", "held"})}),
    "forward": ("late --since 20d --yes", {"unsent-old", "unsent-new"},
                {"since": ("5d", {"unsent-new"}), "until": ("5d", {"unsent-old"}), "skip": ("", {"unsent-old skipped", "unsent-new skipped"}, "--note x")}),
    "forward retry": ("--yes", set(DEAD), {**message_filters(DEAD, "old"), "forward": ("app", but(DEAD, "elsewhere"))}),
    "forward skip": ("--yes", set(DEAD), {**message_filters(DEAD, "old"), "forward": ("app", but(DEAD, "elsewhere"))}),
    "forward pause": ("app", {"sink app"}, {}),
    "forward resume": ("late", {"sink late"}, {}),
    "outbox retry": ("--yes", {*DEAD, *MESSAGES}, {**message_filters({*DEAD, *MESSAGES}, "old"), "older": ("5d", {"old", "m-old"}),
                                                   "sink": ("crm", but(MESSAGES, "elsewhere"))}),
    "outbox pause": ("crm", {"sink crm"}, {}),
    "outbox resume": ("late", {"sink late"}, {}),
    "review resolve": ("9001 --note x", {"review 9001"}, {"event": ("twice", set())}),
    "review replay": ("9001", {"review 9001", "delivered"}, {}),
    "variants apply": ("1 --yes --force", {"variant", "ledger"}, {"force": ("", {"variant", "ledger"})}),
    "reconcile": ("books", {"missed-old", "missed-new", "missed-failure", "ledger"},
                  {"type": ("invoice.paid", {"missed-old", "missed-new", "ledger"}), "since": ("1d", {"missed-new", "missed-failure", "ledger"}),
                   "from": ("1d", {"missed-new", "missed-failure", "ledger"}),
                   "until": ("1d", {"missed-old", "ledger"}), "all": ("", {"missed-old", "missed-new", "missed-failure", "missed-unhandled", "ledger"})}),
    "purge": ("", {"done-40d"},
              {"payload": ("5d", {"done-40d", "done-10d"}), "keys": ("35d", {"-done-40d"}), "force": ("", {"-done-40d", "done-10d"}, "--keys 20d --payload 5d"),
               "dead-lettered": ("5d", {"done-40d", "old", "m-old"}), "outbox": ("5d", {"done-40d", "m-sent"}),
               "reviews": ("5d", {"done-40d", "-review 9002"}), "responses": ("5d", {"done-40d", "-responses"})}),
    "erase": ("kim@example.com --yes", {"delivered", "noise"},
              {"endpoint": ("shop", {"delivered"}), "field": ("contact", {"noise"}), "unprocessed": ("", {"delivered", "noise", "plain"})}),
    "alerts run": ("", {"alerted"}, {}),
    "alerts test": ("", {"alerted"}, {}),
    "alerts snooze": ("all", {"snooze all 24h"}, {"for": ("2h", {"snooze all 2h"})}),
    "alerts unsnooze": ("sink_paused", {"-snooze sink_paused 24h"}, {}),
}
ACTIONS["outbox skip"] = ACTIONS["outbox retry"]

# These change nothing about which data an action takes. With a value, and with a second one for a repetition.
HARMLESS = {"json": (), "yes": (), "resolved": (), "all": (), "print": (), "note": ("why", "because"), "wait": ("50s", "55s"), "blocks": ("8", "9"),
            "warn-age": ("4m", "3m"), "crit-age": ("20m", "25m"), "warn-silent": ("9d", "8d")}
VALUES = {"TIME": ("1h", "2h"), "N": ("1", "2"), "STATE": ("dead", "retrying")}

READERS = """providers, config, doctor, status, causes, alerts, rejected, page, list, find, tail, export, show, preview, forward list, review,
    variants, outbox, outbox show, log, handlers, handlers test, sign, completion, help""".replace("\n   ", "").split(", ")
# These install, run or test a site. They select no stored data, and have no subcommands whose options they could ignore.
OTHERS = "serve", "setup", "rotate", "migrate", "worker", "dispatch", "send", "trigger", "check-route", "selftest"
# These need root and a host of their own, or a restore, so test_daily_backup.py and test_restore_command.py check their options.
BACKUP = "backup", "backup restore", "backup resume", "backup enable", "backup disable", "backup run", "backup verify"

STATE = """
    SELECT name, string_agg(value, ' ' ORDER BY value) FROM (
        SELECT CASE WHEN event_id LIKE 'twice_%' THEN 'variant' ELSE event_id END, w::text FROM webhook_inbox AS w
        UNION ALL
        SELECT coalesce(source_event_id, idempotency_key) || CASE WHEN sink = 'late' AND skipped_at IS NOT NULL THEN ' skipped' ELSE '' END,
               o::text || ARRAY(SELECT q FROM hookonce_queue AS q WHERE message_id = o.id ORDER BY q.sink)::text
          FROM outbox AS o WHERE aggregate_type <> 'Invoice'
        UNION ALL SELECT 'pause ' || endpoint, '' FROM hookonce_pauses
        UNION ALL SELECT 'sink ' || name, '' FROM hookonce_sinks WHERE paused_at IS NOT NULL
        UNION ALL SELECT 'sink late', 'exists'
        UNION ALL SELECT 'review ' || id, r::text FROM webhook_reviews AS r WHERE id IN (9001, 9002)
        UNION ALL SELECT 'responses', '' FROM webhook_answers WHERE process = 'earlier'
        UNION ALL SELECT 'ledger', count(*)::text FROM ledger_entries) AS things (name, value)
     GROUP BY name"""


def command_table():
    """Each verb's options, with the names of their values, as --help prints them from the table."""
    def run(*args):
        return subprocess.check_output([hook.OPERATOR, *args], text=True, env=hook.environment())
    table = {}
    for command in re.findall(r"^  ([a-z-]+) ", run("help", "--all"), re.M):
        for usage in run("help", command).split("usage: hookonce ")[1:]:
            table[re.match(r"[a-z-]+( [a-z]+)?", usage)[0]] = dict(re.findall(r"^  --([a-z-]+)(?: ([A-Z=]+) )?", usage, re.M))
    return table


class Table(hook.Case):
    def test_every_verb_is_classified(self):
        table = command_table()
        self.assertCountEqual(table, [*ACTIONS, *READERS, *OTHERS, *BACKUP])
        self.assertEqual([verb for verb in table if " " in verb and verb.split()[0] in OTHERS], [])

    def test_completion_offers_what_an_action_accepts(self):
        table, script = command_table(), self.hookonce("completion").stdout
        for verb in ACTIONS:
            line = "COMP_WORDS=(hookonce %s --); COMP_CWORD=%d; _hookonce; echo ${COMPREPLY[@]}" % (verb, len(verb.split()) + 1)
            offered = set(subprocess.check_output(["bash", "-c", script + line], text=True).split())
            shown = set(re.findall(r"^(?:  | +alias: )(--[a-z-]+)", self.hookonce("help", *verb.split()).stdout.split("usage:")[1], re.M))
            self.assertLessEqual({"--" + name for name in table[verb]}, offered, verb)
            self.assertLessEqual(offered - shown, {"--help", "--json"}, verb)


@hook.slow
class Options(hook.Case):
    def setUp(self):
        super().setUp()
        self.app = Receiver(self.respond)
        self.addCleanup(self.app.close)
        self.dir = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.dir)
        self.alerts = pathlib.Path(self.dir, "alerts")
        self.alerts.mkdir()
        self.configure(late="")
        self.populate()
        self.before, self.template = self.state(), self.db
        self.addCleanup(setattr, self, "db", self.template)
        self.addCleanup(lambda: self.db.close())
        shutil.copytree(self.alerts, self.dir + "/saved")
        self.template.session.close()
        self.restore()

    def respond(self, request):
        if request.path.startswith("/v"):
            return self.list_events(request.path)
        return 200 if b"delivered" in request.body else 502 if b"caused" in request.body else 500

    def list_events(self, path):
        """Stripe's API."""
        if path.startswith("/v2/core/event_destinations"):
            webhook = {"id": "we_1", "type": "webhook_endpoint", "status": "enabled", "enabled_events": ["*"], "event_payload": "snapshot",
                       "events_from": ["@self"], "updated": "2020-01-01T00:00:00Z", "webhook_endpoint": {"url": "https://hooks.example/books"}}
            return 200, {}, json.dumps({"data": [webhook], "next_page_url": None}).encode()
        if not path.startswith("/v1/events"):
            return 403, {}, b"{}"
        query = {name: value for name, (value,) in urllib.parse.parse_qs(path.partition("?")[2]).items()}
        events = [{**json.loads(hook.paid(name, "in_" + name)), "type": kind, "created": int(time.time()) - hours * 3600}
                  for name, kind, hours in (("missed-new", "invoice.paid", 1), ("missed-failure", "invoice.payment_failed", 2),
                                            ("missed-unhandled", "a.b", 3), ("missed-old", "invoice.paid", 40))]
        listed = [e for e in events if int(query["created[gte]"]) <= e["created"] <= int(query["created[lte]"])]
        return 200, {}, json.dumps({"data": listed, "has_more": False}).encode()

    def configure(self, late="forward = late", database=None):
        url = self.app.url
        endpoints = {"shop": "forward = app", "desk": "forward = " + url, "halted": "", "news": late, "books": "api = %s\napi_key = rk_live_x" % url}
        self.write_conf(*("[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = {1}\n{2}".format(name, hook.SECRET, lines) for name, lines in endpoints.items()),
                        "[forward app]\nurl = " + url, "[forward late]\nurl = " + url if late else "",
                        *("[sink %s]\ntype = http\nurl = %s\nsecret = whsec_c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0\naggregate_type = %s" % (name, url, name) for name in ("crm", "mail")),
                        "[alerts]\ncommand = cat >{0}/sent\nstate = {0}/state".format(self.alerts), database=database)

    def populate(self):
        def arrive(endpoint, name, kind="a.b", **members):
            self.assertAnswer(self.cgi(hook.event(name, kind, {"id": name}, **members), path="/" + endpoint), 200)
        for name in DEAD:
            arrive("desk" if name == "elsewhere" else "shop", name, "c.d" if name == "typed" else "a.b", **({"email": "kim@example.com"} if name == "plain" else {}))
        arrive("shop", "delivered", email="kim@example.com")
        arrive("news", "unsent-old")
        arrive("news", "unsent-new")
        arrive("books", "noise", contact="kim@example.com")
        for name in DEAD:
            self.db.sql("INSERT INTO outbox (idempotency_key, aggregate_type, aggregate_id, event_type, payload) VALUES ('m-{0}', '{1}', '{0}', '{2}', '[\"{0}\"]')"
                        .format(name, "mail" if name == "elsewhere" else "crm", "c.d" if name == "typed" else "a.b"))
        self.hookonce("dispatch", "--drain", "--max-attempts", "1")
        self.hookonce("pause", "halted")
        self.assertAnswer(self.cgi(hook.paid("held", "in_held"), path="/halted"), 200)
        for invoice in "in_1", "in_2":
            self.assertAnswer(self.cgi(hook.paid("twice", invoice), path="/books"), 200)
        self.db.sql("""
            INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at, last_error)
            VALUES ('stripe', 'shop', 'handler', 'a.b', '{"a": 1}', 10, 'infinity', 'P0001 broken');
            INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, received_at, processed_at, outcome)
            SELECT 'stripe', 'books', 'done-' || days || 'd', kind, '{"a": 1}', at, at, 'processed'
              FROM (VALUES (10, 'invoice.payment_failed'), (40, 'invoice.paid')) AS v (days, kind), LATERAL (SELECT now() - days * interval '1d') AS t (at);
            INSERT INTO outbox (idempotency_key, aggregate_type, aggregate_id, event_type, payload, created_at, published_at, delivered_to)
            VALUES ('m-sent', 'crm', 'sent', 'a.b', '{"a": 1}', now() - interval '10d', now() - interval '10d', '{crm}');
            INSERT INTO webhook_reviews (id, provider, endpoint, event_id, reason, created_at, resolved_at) OVERRIDING SYSTEM VALUE
            VALUES (9001, 'outbox', 'app', 'webhook:delivered:stripe:shop:to:app', 'applied_with_error', now(), NULL),
                   (9002, 'stripe', 'shop', 'x', 'odd', now() - interval '10d', now() - interval '10d');
            INSERT INTO webhook_answers (hour, endpoint, process, status, reason, answers, last_at)
            VALUES (date_trunc('hour', now() - interval '10d'), 'shop', 'earlier', 200, 'accepted', 1, now() - interval '10d');
            UPDATE webhook_inbox SET received_at = now() - interval '1d' * CASE WHEN event_id ~ 'old' THEN 10 ELSE 2 END WHERE event_id !~ '^new|^done|held';
            UPDATE outbox SET created_at = now() - interval '1d' * CASE WHEN idempotency_key ~ 'old' THEN 10 ELSE 2 END WHERE idempotency_key !~ 'new|sent';
            UPDATE hookonce_queue SET state = 'retrying', available_at = now() + interval '1d'
             WHERE message_id IN (SELECT id FROM outbox WHERE idempotency_key ~ 'retrying');
            UPDATE webhook_variants SET kind = 'retry'""")
        self.configure()
        self.hookonce("forward", "pause", "late")
        self.hookonce("alerts", "snooze", "sink_paused")

    def state(self):
        """Each thing that an action may change, by name."""
        things = dict(self.db.sql(STATE))
        if (self.alerts / "sent").exists():
            things["alerted"] = ""
        for file in self.alerts.glob("state/*.json"):
            for snooze in json.loads(file.read_text()).get("snoozes", []):
                if snooze["until"] > time.time():
                    things["snooze %s %dh" % (snooze["code"], math.ceil((snooze["until"] - time.time()) / 3600))] = ""
        return things

    def restore(self):
        if self.db is not self.template:
            self.db.close()
        self.db = hook.Database(options="TEMPLATE " + self.template.name)
        self.configure()
        shutil.rmtree(self.alerts)
        shutil.copytree(self.dir + "/saved", self.alerts)

    def act(self, verb, arguments, **env):
        """Returns the run, with the names of what it has changed and the notes of the audit log. Then undoes it."""
        run = self.hookonce(*verb.split(), *shlex.split(arguments.format(db=shlex.quote(self.db.url))), code=None, **env)
        after = self.state()
        run.changed = {name for name in after if after[name] != self.before.get(name)} | {"-" + name for name in self.before if name not in after}
        run.notes = [note for note, in self.db.sql("SELECT note FROM hookonce_actions")]
        if run.changed or run.returncode != 2:
            self.restore()
        return run

    def changes(self, expected, verb, arguments, **env):
        run = self.act(verb, arguments, **env)
        self.assertEqual(run.changed, expected, run)
        self.assertNotEqual(run.returncode, 2, run)
        return run

    def refuses(self, verb, arguments, reason):
        run = self.act(verb, arguments)
        self.assertEqual((run.returncode, run.changed), (2, set()), run)
        self.assertIn(reason, run.stderr)

    def check_effect(self, verb, base, usual, name, value, expected, needed=""):
        line = "%s %s" % (re.sub(r"--%s( [^- ]+)?" % name, "", base), needed)
        without = usual if line.strip() == base else self.act(verb, line).changed
        self.assertNotEqual(without, expected, "the option is not what has the effect")
        self.changes(expected, verb, "%s --%s %s" % (line, name, value))

    def check_common(self, verb, base, usual, name):
        """For an option whose effect is the same in all actions."""
        if name == "dry-run":
            self.assertRegex(self.changes(set(), verb, base + " --dry-run").stdout, "would|missing")
        elif name == "yes":
            self.assertIn("use --yes", self.changes(set(), verb, base.replace("--yes", "")).stderr)
        elif name == "note":
            self.assertIn("the reason", self.changes(usual, verb, base + " --note 'the reason'").notes)
        elif name == "config":
            self.changes(usual, verb, "%s --config %s" % (base, self.conf), HOOKONCE_CONF="/missing.conf")
        else:
            self.configure(database=self.db.url.replace(self.db.name, "missing"))
            self.changes(usual, verb, base + " --database {db}")

    def check_option(self, verb, name, kind, is_own):
        base, usual, effects = ACTIONS[verb]
        first, second = (HARMLESS.get(name) or VALUES.get(kind, ("a", "b"))) if kind else ("", "")
        if kind:
            self.refuses(verb, "%s --%s --dry-run" % (base, name), "needs a value")
        if is_own and name in effects:
            self.check_effect(verb, base, usual, name, *effects[name])
            if kind and name != "when":  # its conditions add up
                self.refuses(verb, "{0} --{1} {2} --{1} {3}".format(base, name, first, second), "--%s is given more than once" % name)
        elif is_own and name in ("dry-run", "yes", "note", "config", "database"):
            self.check_common(verb, base, usual, name)
        elif name in HARMLESS:
            run = self.changes(usual, verb, "%s --%s %s" % (base, name, first))
            self.assertEqual("--%s is ignored" % name in run.stderr, not is_own, run)
        else:
            self.assertFalse(is_own, "enter the option's effect in ACTIONS")
            self.refuses(verb, "%s --%s %s" % (base, name, first), "has no --%s: nothing was changed" % name)

    def test_every_action_with_every_option(self):
        table, failures = command_table(), []
        for verb, (_, _, effects) in ACTIONS.items():
            accepted = {name: kind for other in table if other.split()[0] == verb.split()[0] for name, kind in table[other].items()}
            self.assertLessEqual(set(effects), set(table[verb]), verb)
            for name, kind in accepted.items():
                try:
                    self.check_option(verb, name, kind, name in table[verb])
                except AssertionError as error:
                    failures.append("%s --%s: %s" % (verb, name, error))
        if failures:
            self.fail("\n\n".join(failures))
