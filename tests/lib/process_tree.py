"""Servers in a private directory, all of which are removed however their owner ends, even by SIGKILL.

Run as a program, this is the janitor: it reads "PID START_TIME" lines until the end of its input, and then cleans up.
"""
import contextlib
import glob
import os
import pwd
import re
import signal
import subprocess
import sys
import tempfile
import time

DSM_CONTROL_MAGIC = 0x9a503d32


def status(pid):
    """(parent, session, start time) of a live process, otherwise None."""
    with contextlib.suppress(OSError), open("/proc/%s/stat" % pid) as f:
        fields = f.read().rpartition(")")[2].split()
        return None if fields[0] == "Z" else (int(fields[1]), int(fields[3]), int(fields[19]))


def processes():
    return {int(pid): found for pid in os.listdir("/proc") if pid.isdigit() and (found := status(pid))}


def sleeps(pid: int) -> int:
    """How often the process's main thread has gone to sleep."""
    with open("/proc/%d/status" % pid) as f:
        return int(re.findall(r"(?m)^voluntary_ctxt_switches:\s+(\d+)", f.read())[0])


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def link(pid, name):
    with contextlib.suppress(OSError):
        return os.readlink("/proc/%d/%s" % (pid, name)).removesuffix(" (deleted)")
    return ""


def working_in(directory):
    return [pid for pid in processes() if (link(pid, "cwd") + "/").startswith(directory + "/")]


def postgres_below(directory):
    """PostgreSQL's processes leave their parent's session, but work in the data directory."""
    return [pid for pid in working_in(directory) if link(pid, "exe").endswith("/postgres")]


def segments_listed_in(file):
    """A server's control segment lists its other segments, including those that no process maps at the moment."""
    with contextlib.suppress(OSError), open(file, "rb") as f:
        if f.read(4) == DSM_CONTROL_MAGIC.to_bytes(4, sys.byteorder):
            handles = set(memoryview(f.read()).cast("I"))
            return [name for name in glob.glob("/dev/shm/PostgreSQL.*") if int(name.split(".")[1]) in handles]
    return []


def shared_memory(pids):
    """The files in /dev/shm and the System V ids that these processes map."""
    files, ids = set(), set()
    for pid in pids:
        with contextlib.suppress(OSError), open("/proc/%d/maps" % pid) as f:
            text = f.read()
            files.update(re.findall(r"/dev/shm/PostgreSQL\.\d+", text))
            ids.update(re.findall(r"(\d+) +/SYSV", text))
    return files.union(*map(segments_listed_in, files)), ids


def kill_postgres(directory):
    """SIGKILL, and then what a reboot does to the shared memory and the lock files."""
    while pids := postgres_below(directory):
        send(pids, signal.SIGSTOP)
        files, ids = shared_memory(pids)
        send(pids, signal.SIGKILL)
        for file in files:
            with contextlib.suppress(OSError):
                os.unlink(file)
        for segment in ids:
            subprocess.run(["ipcrm", "-m", segment], stderr=subprocess.DEVNULL)
        time.sleep(0.05)
    for file in glob.glob(directory + "/var/lib/postgresql/*/postmaster.pid") + glob.glob(directory + "/run/postgresql/.s.*"):
        os.unlink(file)


def session_members(leaders):
    """leaders: the start time of each session's leader by pid, which shows whether the pid was reused."""
    live = processes()
    ours = {pid for pid, started in leaders.items() if pid not in live or live[pid][2] == started}
    return [pid for pid, (_, session, _) in live.items() if session in ours]


def kill_sessions(leaders):
    while pids := session_members(leaders):
        send(pids, signal.SIGKILL)
        time.sleep(0.02)


def has_home(pid, directory):
    with contextlib.suppress(OSError), open("/proc/%d/environ" % pid, "rb") as f:
        return b"HOME=" + directory.encode() in f.read().split(b"\0")


def leftovers(directory: str) -> list[int]:
    """The servers' processes outside their sessions: PostgreSQL, its commands, and those that are exiting, which have no program."""
    return [pid for pid in working_in(directory) if has_home(pid, directory) or os.path.basename(link(pid, "exe")) in ("postgres", "")]


def clean_up(directory, leaders):
    """A server that its owner had no time to announce is recognized by its HOME."""
    kill_sessions({**leaders, **{pid: started for pid, (_, session, started) in processes().items()
                                 if pid == session and has_home(pid, directory) and not link(pid, "exe").endswith("/postgres")}})
    while pids := leftovers(directory):
        kill_postgres(directory)
        send(pids, signal.SIGKILL)
        time.sleep(0.02)
    subprocess.run(["rm", "-rf", directory], check=True)


class ProcessTree:
    """Root's servers run as the user postgres."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="hookonce-cluster.", dir="/var/tmp")
        self.janitor = subprocess.Popen([sys.executable, "-B", __file__, self.dir], stdin=subprocess.PIPE, text=True, start_new_session=True)
        self.user = pwd.getpwnam("postgres") if os.getuid() == 0 else pwd.getpwuid(os.getuid())
        self.started = {}
        self.own(self.dir)

    def own(self, path):
        os.chown(path, self.user.pw_uid, self.user.pw_gid)
        return path

    def makedirs(self, path):
        if not os.path.isdir(path):
            self.makedirs(os.path.dirname(path))
            os.mkdir(path, 0o700)
            self.own(path)
        return path

    def write(self, path, text, mode=0o600):
        self.makedirs(os.path.dirname(path))
        with open(path, "wb") as f:
            f.write(text if isinstance(text, bytes) else text.encode())
        os.chmod(path, mode)
        return self.own(path)

    def start(self, command, env=None, **options):
        identity = dict(user=self.user.pw_uid, group=self.user.pw_gid, extra_groups=[]) if os.getuid() == 0 else {}
        sanitizers = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        environment = {"PATH": os.environ["PATH"] + ":/usr/sbin", "HOME": self.dir, "LANG": "C.UTF-8", **sanitizers, **(env or {})}
        process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, **options}, env=environment, cwd=self.dir, start_new_session=True, **identity)
        self.started[process] = (status(process.pid) or [0])[-1]
        print(process.pid, self.started[process], file=self.janitor.stdin, flush=True)
        return process

    def run(self, command, text=""):
        process = self.start(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        output = process.communicate(text)
        return subprocess.CompletedProcess(command, process.returncode, *output)

    def members(self, process):
        return session_members({process.pid: self.started[process]})

    def kill(self, process):
        kill_sessions({process.pid: self.started[process]})
        process.wait()

    def close(self):
        self.janitor.communicate()
        for process in self.started:
            process.wait()


if __name__ == "__main__":
    clean_up(sys.argv[1], dict(map(int, line.split()) for line in sys.stdin))
