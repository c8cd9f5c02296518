"""The image of httpd-conf/container, built and run by Buildah with chroot isolation. No engine or registry is involved:
the base image comes from mmdebstrap. With IMAGE_CACHE, a directory, later runs reuse the base image and the layers."""
import contextlib
import ctypes
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

import hook
import process_tree

CLONE_NEWNET = 0x40000000
# Ends every process with the main one, as an engine does.
OWN_PROCESSES = ("unshare", "--pid", "--fork", "--mount-proc", "--kill-child")
# buildah run has no --read-only. Outside these directories and /tmp, the image has nothing that its user could write.
READ_ONLY = ("/usr", "/var", "/run/lock")


def require_namespaces() -> None:
    if os.geteuid() != 0:
        raise unittest.SkipTest("building and running the image needs root")
    if subprocess.run([*OWN_PROCESSES, "--net", "true"], capture_output=True).returncode != 0:
        raise unittest.SkipTest("building and running the image needs the right to create namespaces")


@contextlib.contextmanager
def private_network():
    """Moves this thread, and whatever it starts, to a network with only a loopback, where any user may bind port 80 as in Docker."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        assert libc.unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").write_text("0")
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


class Image:
    def __init__(self):
        self.cache = os.environ.get("IMAGE_CACHE")
        self.directory = self.cache or tempfile.mkdtemp(prefix="hookonce-image.", dir="/var/tmp")
        self.command = ["buildah", "--root", self.directory + "/root", "--runroot", self.directory + "/run", "--storage-driver", "vfs"]

    def buildah(self, *args):
        run = subprocess.run([*self.command, *args], stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert run.returncode == 0, run.stdout[-4000:] + run.stderr[-4000:]
        return run.stdout.strip()

    def import_base(self):
        mirror = subprocess.check_output([os.path.join(hook.TESTS, "tools/mirror.sh")], text=True).strip()
        empty = self.buildah("from", "scratch")
        subprocess.run(["mmdebstrap", "--quiet", "--variant=apt", "--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*",
                        "--dpkgopt=path-exclude=/usr/share/man/*", "--dpkgopt=path-exclude=/usr/share/locale/*",
                        "trixie", self.buildah("mount", empty), mirror], check=True)
        self.buildah("commit", "--quiet", "--rm", empty, "localhost/base")

    def build(self):
        if "localhost/base" not in self.buildah("images"):
            self.import_base()
        self.buildah("build", "--isolation=chroot", "--pull-never", "--format=docker", "--layers=%s" % bool(self.cache),
                     "--build-arg=BASE=localhost/base", "--build-arg=OPT=-O0", "--tag=localhost/hookonce",
                     "--file", hook.ROOT + "/httpd-conf/container/Containerfile", hook.ROOT)
        self.config = json.loads(self.buildah("inspect", "--type=image", "localhost/hookonce"))["Docker"]["config"]
        self.name = self.buildah("from", "--pull-never", "localhost/hookonce")
        # Each Instance mounts its own volume, with which Buildah's anonymous one would compete.
        self.buildah("config", *("--volume=%s-" % path for path in self.config["Volumes"]), self.name)
        self.root = pathlib.Path(self.buildah("mount", self.name))

    def remove(self):
        if self.cache:
            self.buildah("rm", "--all")
        else:
            shutil.rmtree(self.directory)


class Instance:
    """A container with read-only files, no capabilities, and its own /tmp and volume. It can be started again after it has stopped."""

    def __init__(self, image, variables, user=None):
        self.image, self.variables, self.user, self.process = image, variables, user, None
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="hookonce-instance.", dir="/var/tmp"))
        self.directory.chmod(0o755)
        self.mounts = {path: self.directory / os.path.basename(path) for path in ("/tmp", "/mnt", *image.config["Volumes"])}
        for path, source in self.mounts.items():  # a new volume is a copy of the image's directory
            subprocess.run(["cp", "-a", image.root / path[1:], source], check=True)
        self.mount_points = []

    def mount(self, path, content):
        """Mounts a world-readable file, as engines do with secrets."""
        self.mounts[path] = self.directory / os.path.basename(path)
        self.mounts[path].write_bytes(content)
        self.mount_points.append(self.image.root / path[1:])
        self.mount_points[-1].touch()

    def spawn(self, output, args):
        """The command appends to the file output itself, because Buildah can exit before it has relayed the last lines."""
        output.write_text("")
        output.chmod(0o666)
        with open(output, "a") as errors:
            return subprocess.Popen([*OWN_PROCESSES, *self.image.command, "run", "--isolation=chroot", "--cap-drop=all",
                                     *(["--user", self.user] if self.user else []), *("--env=%s=%s" % each for each in self.variables.items()),
                                     *("--volume=%s%s:%s:ro" % (self.image.root, path, path) for path in READ_ONLY),
                                     *("--volume=%s:%s" % (source, path) for path, source in self.mounts.items()), self.image.name, "--",
                                     "sh", "-c", 'exec "$@" >>"$0" 2>&1', "/mnt/" + output.name, *args],
                                    stdin=subprocess.DEVNULL, stdout=errors, stderr=errors)

    def exec(self, *args):
        output = self.mounts["/mnt"] / "exec"
        process = self.spawn(output, args)
        try:
            return subprocess.CompletedProcess(args, process.wait(hook.PATIENCE), output.read_text())
        finally:
            process.kill()

    def check_health(self):
        return self.exec(*self.image.config["Healthcheck"]["Test"][1:])

    def start(self):
        self.process = self.spawn(self.mounts["/mnt"] / "log", self.image.config["Cmd"])

    @property
    def log(self):
        return (self.mounts["/mnt"] / "log").read_text()

    def processes(self):
        """The container's processes, parents first, as (pid, uid, command line). Buildah's own are left out."""
        rows = subprocess.check_output(["ps", "-eww", "-o", "pid=,ppid=,uid=,args="], text=True).splitlines()
        rows = [row.split(None, 3) for row in rows]
        found = [row for row in rows if int(row[0]) == self.process.pid]
        for parent in found:
            found.extend(row for row in rows if row[1] == parent[0])
        return [(int(pid), int(uid), line) for pid, _, uid, line in found if "buildah" not in line]

    def signal(self, part, number):
        """Signals the first process whose command line begins with part."""
        os.kill(next(pid for pid, _, line in self.processes() if line.startswith(part)), number)

    def terminate(self):
        self.signal("/usr/local/libexec/hookonce serve", signal.SIGTERM)

    def wait(self):
        return self.process.wait(hook.PATIENCE)

    def remove(self):
        if self.process is not None and self.process.poll() is None:
            inside = self.processes()
            self.process.kill()
            self.process.wait()
            hook.wait_for(lambda: not any(process_tree.status(pid) for pid, _, _ in inside), what="the processes to end")
        for point in self.mount_points:
            point.unlink(missing_ok=True)
        shutil.rmtree(self.directory)
