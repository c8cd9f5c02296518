"""Commands change what they counted, and ignore no option silently."""
import contextlib
import json
import os
import pty
import subprocess
import tempfile

import hook
import simulated_time
from action_case import ActionCase
from cli_case import NO_WORKER


class Confirmation(ActionCase):
    @contextlib.contextmanager
    def prompt(self, count, *args):
        """Runs the body while the command waits at its question, then answers yes."""
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        with subprocess.Popen([hook.OPERATOR, *args], env=self.env, stdin=terminal, stdout=subprocess.PIPE) as p:
            try:
                self.assertRegex(p.stdout.read1(), rb"^%d .*\[y/N\] $" % count)
                yield
            finally:
                os.write(keyboard, b"y\n")
            self.assertEqual(p.wait(hook.PATIENCE), 0)

    def test_only_counted_events(self):
        for args, state in (["retry"], "waiting"), (["skip", "--endpoint", "shop", "--note", "x"], "ignored"):
            self.db.sql("DELETE FROM webhook_inbox")
            self.dead_events('a "{,\\ NULL', "finished")
            with self.prompt(2, *args):
                self.dead_events("late")
                self.db.sql("UPDATE webhook_inbox SET processed_at = now(), outcome = 'processed' WHERE event_id = 'finished'")
            self.assertEqual(self.db.sql("SELECT state FROM hookonce_receipts ORDER BY event_id"), [(state,), ("processed",), ("resting",)])

    def test_a_message_that_is_delivered_meanwhile(self):
        """replay resends delivered messages, but this one was shown as a dead letter."""
        self.dead_messages("late", "dead")
        with self.prompt(2, "outbox", "replay", "late", "dead"):
            self.cli("outbox", "retry", "late", "--yes")
            self.cli("dispatch", "--drain")
        self.assertEqual(self.db.sql("SELECT idempotency_key FROM outbox WHERE published_at IS NULL"), [("dead",)])

    @hook.long
    def test_a_slow_answer(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        clock = simulated_time.Clock(directory.name)
        self.env.update(clock.env)
        self.dead_events("a")
        with self.prompt(1, "retry"):
            clock.advance(simulated_time.HOUR)
        self.assertEqual(self.db.one("SELECT state FROM hookonce_receipts"), "waiting")

    def test_skip_failed_delivery(self):
        self.dead_events("stored")
        self.db.sql("INSERT INTO webhook_failures SELECT 'stripe', 'shop', id, 'a.b', 'x', 'x', now(), now(), 1 "
                    "FROM unnest('{stored,lost,other}'::text[]) AS id")
        self.assertEqual(self.cli("skip", "stored", "lost", "--note", "x", "--yes"), ("2 skipped\n", ""))
        self.assertEqual(self.db.sql("SELECT event_id FROM webhook_open_failures"), [("other",)])

    @hook.slow
    def test_many_rows(self):
        """With statistics of an empty table and minimal work_mem, a quadratic plan would time out."""
        self.db.sql("ALTER DATABASE %s SET work_mem = '64kB'; ALTER TABLE webhook_inbox SET (autovacuum_enabled = off); ANALYZE" % self.db.name)
        self.db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, attempts, available_at) "
                    "SELECT 'stripe', 'shop', 'evt_' || n, 'a.b', '{}', 10, 'infinity' FROM generate_series(0, 100000) AS n")
        ids = b"".join(b"evt_%d,a.b\n" % n for n in range(100000))
        self.assertEqual(self.cli("retry", "-", "--yes", stdin=ids)[0], "100000 requeued\n")
        self.db.sql("UPDATE webhook_inbox SET attempts = 10, available_at = 'infinity'")
        self.assertEqual(self.cli("retry", "-", "--yes", stdin=b"event_id,endpoint\n" + ids.replace(b"a.b", b"shop"))[0], "100000 requeued\n")


class Retry(ActionCase):
    @hook.slow
    def test_current_filters(self):
        self.configure("livemode = false")
        for name, envelope in (("live", {"livemode": True}), ("connected", {"livemode": True, "account": "acct_1"}),
                               ("context", {"livemode": True, "context": "acct_1"}), ("test_mode", {"livemode": False, "type": "no.handler"})):
            self.deliver(json.dumps({**json.loads(hook.paid(name, "in_" + name)), **envelope}).encode(), "ignored")
        self.assertIn("1 excluded", self.cli("retry", "--ignored", "live", "--yes", code=1)[1])
        self.configure("livemode = true\naccount = acct_1")
        self.assertIn("--config", self.cli("retry", "--ignored", "connected", "--yes", "--database", self.db.url, code=1)[1])
        self.assertEqual(self.cli("retry", "--ignored", "--yes", "--database", self.db.url, "--config", self.conf)[0], "2 requeued\n")
        self.configure("livemode = true")
        self.assertIn("1 requeued", self.do(deed="retry-all", ignored="1", yes="1").texts)
        self.drain_queue()
        self.assertEqual(self.db.sql("SELECT event_id FROM ledger_entries ORDER BY 1"), [("connected",), ("context",), ("live",)])

    @hook.slow
    def test_worker_notice(self):
        self.dead_events("a", "b", "c")
        self.assertEqual(self.cli("retry", "a", "--yes")[1], NO_WORKER)
        self.assertIn("no worker is running", " ".join(self.do(deed="retry", id="b").texts))
        worker = subprocess.Popen([hook.OPERATOR, "worker"], env=self.env)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.terminate)
        hook.wait_for(lambda: self.db.count("webhook_worker_status", "queue = 'receipts' AND running > 0"))
        self.assertEqual(self.cli("retry", "c", "--yes")[1], "")


class Options(ActionCase):
    @hook.slow
    def test_ineffective_options(self):
        self.db.sql("INSERT INTO webhook_reviews (provider, endpoint, event_id, reason) VALUES ('stripe', 'shop', 'a', 'odd')")
        for line, option in (("review --json --note x resolve 1", "json"), ("review --note x", "note"), ("handlers --request {}", "request"),
                             ("variants --force", "force"), ("outbox --dry-run", "dry-run"), ("outbox retry --json", "json"),
                             ("forward list --dry-run", "dry-run"), ("outbox retry --config x --database env:DB", "config"),
                             ("sign --provider github -", "provider"), ("sign --secret x --endpoint shop -", "endpoint"),
                             ("trigger stripe --id x", "id"), ("trigger stripe invoice.paid --print --secret x", "secret"),
                             ("config mode --config x", "config"), ("list --config x --database env:DB", "config")):
            self.assertRegex(self.cli(*line.split(), stdin=b"{}", DB=self.db.url)[1], r"\Ahookonce: --%s is ignored .*\n\Z" % option)
        self.assertIn("--type is given more than once", self.cli("list", "--type", "a", "--type", "b")[1])

    def test_a_limit_is_never_ignored(self):
        """test_action_options.py tries every option of every action."""
        self.cli("outbox", "pause", "crm")
        self.dead_events("a")
        for line, reason in (("outbox resume crm --limit 1", "has no --limit"), ("retry --yes --since 1s --since 1d", "more than once"),
                             ("retry --ignored --processed", "conflicts"), ("retry --yes --state processed,dead", "separate commands"),
                             ("replay --yes --state dead,ignored", "separate commands"), ("skip --yes --note x --state ignored,dead", "separate commands"),
                             ("worker --drain --lease 30d", "at most 24d"), ("send --event a --url=", "--url is empty")):
            self.assertIn(reason, self.cli(*line.split(), code=2)[1])
        self.assertEqual((self.db.count("hookonce_sinks", "paused_at IS NOT NULL"), self.db.one("SELECT state FROM hookonce_receipts")), (1, "resting"))

    def test_an_option_is_no_value(self):
        self.dead_events("a")
        for word in "--dry-run", "--dry", "--dry-rum", "-dry-run", "--type=x", "-y", "-h":
            self.assertIn("--note needs a value", self.cli("retry", "--yes", "--note", word, code=2)[1])
        self.cli("outbox", "skip", "--yes", "--note", "-n1", code=2)
        self.assertEqual(self.db.one("SELECT state FROM hookonce_receipts"), "resting")
        for words in ["--note=--yes"], ["--note", "-- after the fix"], ["--note", "-hello"], ["--since", "-2h"]:
            self.assertEqual(self.cli("retry", *words, "--dry-run")[0], "1 receipt would be requeued\n")
        self.cli("serve", "--purge", "--force", "--help")

    def test_a_sink_of_the_configuration_in_another_database(self):
        self.dead_messages("a")
        line = "outbox", "retry", "--sink", "crm", "--yes", "--database", self.db.url
        self.assertIn("give --config too", self.cli(*line, code=2)[1])
        self.assertEqual(self.cli(*line, "--config", self.conf), ("1 requeued\n", ""))

    def test_a_page_after_the_last(self):
        self.dead_events("a")
        for command in "list", "review", "outbox", "log", "variants", "rejected":
            self.assertEqual(self.cli(command, "--page", "2")[0], "no rows on page 2: try an earlier page\n")
        self.assertEqual(json.loads(self.cli("list", "--page", "2", "--json")[0]), [])

    def test_single_dash(self):
        for line, option in ("list -json", "json"), ("retry x -yes", "yes"), ("outbox skip -note=x", "note=x"):
            self.assertIn("did you mean --%s?" % option, self.cli(*line.split(), code=2)[1])

    def test_help_and_completion_of_a_verb(self):
        text = self.cli("review", "resolve", "--help")[0]
        self.assertEqual(text, self.cli("help", "review", "resolve")[0])
        self.assertNotIn("--json", text)
        script = self.cli("completion")[0] + 'COMP_WORDS=(hookonce review --config x resolve --); COMP_CWORD=5; _hookonce; echo "${COMPREPLY[@]}"'
        self.assertEqual(subprocess.check_output(["bash", "-c", script], text=True), "--help --note --event --config --database\n")
