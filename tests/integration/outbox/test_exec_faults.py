"""A sink's command cannot be started, or loses its watchdog: the attempt fails with the reason, and the message is sent later."""
import os
import pathlib
import pwd

import hook
from dispatch_case import Dispatch, put
from replaced_calls import needs_plain_allocator, replace

SERVICE_HOME = "/var/lib/hookonce/home"
NO_VARIABLE = """int setenv(const char *name, const char *value, int overwrite)
{
    return strcmp(name, "HOOKONCE_ID") == 0 ? (errno = ENOMEM, -1) : REAL(setenv)(name, value, overwrite);
}"""
IN_WATCHDOG = """static int in_watchdog(void)
{
    char name[16] = "";
    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "sink-watchdog") == 0;
}"""
NO_SHELL = IN_WATCHDOG + "pid_t fork(void) { return in_watchdog() ? (errno = EAGAIN, -1) : REAL(fork)(); }"
NO_DESCRIPTOR = IN_WATCHDOG + """int fcntl(int fd, int command, long argument)
{
    return in_watchdog() ? (errno = EMFILE, -1) : REAL(fcntl)(fd, command, argument);
}
int fcntl64(int, int, long) __attribute__((alias("fcntl")));"""
NO_SHARED_MEMORY = """void *mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset)
{
    return flags == (MAP_SHARED | MAP_ANONYMOUS) && len > 65536 ? (errno = ENOMEM, MAP_FAILED) : REAL(mmap)(at, len, protection, flags, fd, offset);
}
void *mmap64(void *, size_t, int, int, int, off64_t) __attribute__((alias("mmap")));"""
NO_ATTEMPT = """void *__libc_calloc(size_t count, size_t size);
void *calloc(size_t count, size_t size) { return count == 1 && size / 100000 == 7 ? NULL : __libc_calloc(count, size); }"""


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
        self.assert_fails_with(error, wrap=("strace", "-f", "-o", os.devnull, "-e", "inject=" + fault))

    def assert_fails_with(self, error, **how):
        self.configure(mail=["type = exec", "command = echo early >> %s" % self.seen])
        put(self.db, "in_1", "Paid")
        self.hookonce("dispatch", "--drain", **how)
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

    @needs_plain_allocator
    def test_no_memory_to_share_with_the_watchdog(self):
        self.assert_fails_with("Cannot allocate memory", **replace(self, NO_SHARED_MEMORY))

    @needs_plain_allocator
    def test_no_descriptor_in_the_watchdog(self):
        self.assert_fails_with("^cannot start: Too many open files$", **replace(self, NO_DESCRIPTOR))

    @needs_plain_allocator
    def test_no_process_for_the_shell(self):
        self.assert_fails_with("^cannot start: Resource temporarily unavailable$", **replace(self, NO_SHELL))

    @needs_plain_allocator
    def test_a_command_never_runs_without_its_variables(self):
        self.assert_fails_with("^exit status 126: setenv: Cannot allocate memory$", **replace(self, NO_VARIABLE))

    @needs_plain_allocator
    def test_no_memory_for_a_claimed_message(self):
        """NO_ATTEMPT recognizes the allocation by the message's size."""
        self.configure(mail=["type = exec", "command = echo early >> %s" % self.seen])
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload)"
                    " VALUES ('Invoice', 'in_1', 'Paid', jsonb_build_object('a', repeat('x', 720000)))")
        self.assertIn("memory", self.hookonce("dispatch", "--drain", code=None, **replace(self, NO_ATTEMPT)).stderr)
        self.assert_sent_later()

    @hook.needs_strace
    def test_a_user_without_a_home(self):
        """The command gets the service's home. If that cannot be created, it still runs. strace only pretends to create it."""
        self.configure(mail=["type = exec", "command = echo $HOME >> %s" % self.seen])
        for n, mkdir in enumerate(("retval=0", "error=EACCES")):
            put(self.db, "in_%d" % n, "Paid")
            self.hookonce("dispatch", "--drain", wrap=("strace", "-f", "-o", os.devnull, "-P", pwd.getpwuid(0).pw_dir, "-P", SERVICE_HOME,
                                                       "-e", "inject=/access:error=ENOENT", "-e", "inject=/^mkdir:" + mkdir))
        self.assertEqual(self.seen.read_text().split(), [SERVICE_HOME, hook.NOWHERE])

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
