"""A sink's command cannot be started, or loses its watchdog: the attempt fails with the reason, and the message is sent later."""
import os
import pathlib

import hook
from dispatch_case import Dispatch, put


class ExecFaults(Dispatch):
    def setUp(self):
        super().setUp()
        self.hold_retries()
        self.seen = pathlib.Path(self.dir, "seen")

    def assert_sent_later(self):
        self.configure(mail=["type = exec", "command = echo $HOOKONCE_EVENT_TYPE >> %s" % self.seen])
        self.again()
        self.drain()
        self.assertEqual((self.published(), self.seen.read_text()), (1, "Paid\n"))

    def assert_fails(self, fault, error):
        """The system call fails in the dispatcher and in all of its children."""
        self.configure(mail=["type = exec", "command = echo early >> %s" % self.seen])
        put(self.db, "in_1", "Paid")
        self.hookonce("dispatch", "--drain", wrap=("strace", "-f", "-o", os.devnull, "-e", "inject=" + fault))
        self.assertRegex(self.db.message("last_error"), error)
        self.assert_sent_later()

    @hook.needs_strace
    def test_no_input(self):
        self.assert_fails("memfd_create:error=ENOMEM", "^cannot start: Cannot allocate memory$")

    @hook.needs_strace
    def test_no_pipe_for_the_output(self):
        self.assert_fails("pipe2:error=ENFILE", "^cannot start: Too many open files in system$")

    @hook.needs_strace
    def test_no_process(self):
        self.assert_fails("clone,clone3:error=EAGAIN", "Resource temporarily unavailable")

    @hook.needs_strace
    def test_no_standard_streams(self):
        self.assert_fails("/^dup[23]$:error=EBUSY", "^exit status 12[67]")

    @hook.needs_strace
    def test_no_socket_for_the_watchdog(self):
        self.assert_fails("socketpair:error=EMFILE", "Too many open files")

    def test_the_watchdog_is_killed(self):
        """The command dies with it, or it could run beside the next attempt."""
        self.configure(mail=["type = exec", "command = echo $$ > %s/pid; kill -KILL $PPID; exec sleep 3600" % self.dir])
        put(self.db, "in_1", "Paid")
        self.drain()
        self.assertEqual(self.db.message("last_error"), "killed together with its watchdog process")
        status = pathlib.Path("/proc", pathlib.Path(self.dir, "pid").read_text().strip(), "status")

        def has_ended():
            try:
                return "State:\tZ" in status.read_text()
            except (FileNotFoundError, ProcessLookupError):
                return True

        hook.wait_for(has_ended)
        self.assert_sent_later()
