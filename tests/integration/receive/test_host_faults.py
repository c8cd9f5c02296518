"""The responder goes on although its runtime directory or its log cannot be written, or a provider's API is slow."""
import glob
import os
import select
import signal
import tempfile
import time

import hook
import mollie

EVENT = hook.paid("evt_1")


class RuntimeDirectory(hook.Case):
    def setUp(self):
        super().setUp()
        directory = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.addCleanup(directory.cleanup)
        self.via = self.responder(TMPDIR=directory.name)
        self.deliver(EVENT, "processed")
        self.mapped = glob.glob(directory.name + "/hookonce-*/pool-*")

    def test_mapped_file_cannot_be_written(self):
        """A full btrfs raises the same SIGBUS as a truncated file."""
        self.assertTrue(self.mapped)
        for path in self.mapped:
            os.truncate(path, 0)
        self.deliver(EVENT, "duplicate")
        self.assertEqual(self.via.stop(), [0])

    def test_another_bus_error_ends_the_process(self):
        os.kill(self.via.pid, signal.SIGBUS)
        self.assertEqual(self.via.processes[0].wait(hook.PATIENCE), -signal.SIGBUS)


class BlockedLog(hook.Case):
    def check_delivery(self, **env):
        unread, log = os.pipe()
        self.addCleanup(os.close, log)
        while select.select([], [log], [], 0)[1]:
            os.write(log, bytes(select.PIPE_BUF))
        r = hook.Responder({**self.env, **env}, stderr=log)
        self.addCleanup(r.stop)
        self.addCleanup(os.close, unread)
        connection, = r.together([(hook.signed(EVENT), EVENT)])
        with connection:
            hook.wait_for(lambda: select.select([connection], [], [], 0)[0], 10, "the response")
            self.assertAnswer(hook.fcgi_answer(connection), 200, "processed")

    def test_warning_of_the_server_at_login(self):
        self.db.sql("ALTER DATABASE %s SET default_text_search_config = 'gone'" % self.db.name)
        self.check_delivery()

    def test_warning_of_libpq_about_the_password_file(self):
        with tempfile.NamedTemporaryFile() as passwords:
            os.chmod(passwords.name, 0o644)
            self.check_delivery(PGPASSFILE=passwords.name)


class SlowApi(hook.Case):
    def test_gathering_has_a_time_limit(self):
        """A verified payment does not wait for all the later requests, each of which first calls Mollie's API."""
        def fail_slowly(call):
            booked.append(self.db.count("ledger_entries"))
            time.sleep(0.6)
            return 502

        api, booked = mollie.Api(), []
        self.addCleanup(api.close)
        api.answer = fail_slowly
        self.write_conf(hook.ENDPOINT, api.section)
        later = [(hook.variables(body, path="/webhooks/mollie-classic", **more), body) for more, body in map(mollie.request, ("tr_1", "tr_2", "tr_3"))]
        answers = self.responder().answers([(hook.signed(EVENT), EVENT), *later])
        self.assertEqual([answer.status for answer in answers], [200, 503, 503, 503])
        self.assertEqual(booked[1:], [1, 1])
