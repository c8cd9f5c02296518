"""An ordinary user with a home directory, who runs commands such as hookonce serve in the foreground."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import hook
import process_tree

NOBODY = 65534


class User:
    def __init__(self, case, root=False):
        self.case = case
        self.home = tempfile.mkdtemp(prefix="home", dir="/tmp")
        case.addCleanup(shutil.rmtree, self.home)
        case.addCleanup(process_tree.kill_postgres, self.home)
        self.directory = self.home
        self.env = hook.environment(HOME=self.home, TMPDIR=self.home)
        self.switch = [] if root or os.geteuid() != 0 else ["setpriv", "--reuid=%d" % NOBODY, "--regid=%d" % NOBODY, "--clear-groups"]

    def take_ownership(self):
        if self.switch:
            subprocess.run(["chown", "-R", "%d:%d" % (NOBODY, NOBODY), self.home], check=True)

    def command(self, *args, **more):
        return [*self.switch, "env", "-i", "-C", self.directory, *("%s=%s" % pair for pair in {**self.env, **more}.items()), *args]

    def run(self, *args, **more):
        return subprocess.run(self.command(*args, **more), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=hook.PATIENCE)

    def start(self, *args, **more):
        job = Job(self.command(*args, **more), self.case.enterContext(tempfile.NamedTemporaryFile("a")))
        self.case.addCleanup(job.interrupt)
        return job


class Job:
    """Has a process group of its own, as in a terminal."""

    def __init__(self, command, screen):
        self.screen = pathlib.Path(screen.name)
        self.process = subprocess.Popen(["env", "--default-signal=INT", *command], stdin=subprocess.DEVNULL, stdout=screen, stderr=screen,
                                        start_new_session=True)

    @property
    def output(self):
        return self.screen.read_text(errors="replace")

    def expect(self, test):
        """Returns the first true value of test(output)."""
        try:
            hook.wait_for(lambda: test(self.output) or self.process.poll() is not None, 60)
        finally:
            assert test(self.output), self.output
        return test(self.output)

    def descendants(self):
        live, found = process_tree.processes(), [self.process.pid]
        for parent in found:
            found.extend(pid for pid, status in live.items() if status[0] == parent)
        return found[1:]

    def interrupt(self):
        """Presses Ctrl-C, and returns the exit status."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGINT)
        return self.process.wait(hook.PATIENCE)
