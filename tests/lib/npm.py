"""Installs pinned npm packages on demand, outside the source tree. Safe for parallel test processes."""
import fcntl
import hashlib
import os
import shutil
import subprocess

CACHE = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "hookonce", "npm")


def install(*packages):
    """Returns a directory whose node_modules has the packages, each given as NAME@VERSION."""
    assert all("@" in package[1:] for package in packages), "every package needs a version"
    directory = os.path.join(CACHE, hashlib.sha256(" ".join(sorted(packages)).encode()).hexdigest()[:16])
    complete = os.path.join(directory, "complete")
    os.makedirs(CACHE, exist_ok=True)
    with open(directory + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(complete):
            shutil.rmtree(directory, ignore_errors=True)
            os.mkdir(directory)
            subprocess.run(["npm", "install", "--prefix", directory, "--ignore-scripts", "--no-audit", "--no-fund",
                            "--loglevel=error", *packages], check=True, timeout=900)  # hundreds of downloads
            open(complete, "w").close()
    return directory


def derived(directory, name, create):
    """Returns directory/name, after create(path) has filled it in the first process that needs it."""
    path = os.path.join(directory, name)
    with open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(path):
            shutil.rmtree(path + ".new", ignore_errors=True)
            os.mkdir(path + ".new")
            create(path + ".new")
            os.rename(path + ".new", path)
    return path


def command(script, *packages):
    """Returns the command that runs a one-file script, CommonJS or ES module, with the packages.
    It runs a copy beside node_modules, because import ignores NODE_PATH."""
    with open(script, "rb") as f:
        digest = hashlib.sha256(f.read()).hexdigest()[:16]
    copy = os.path.join(install(*packages), "%s-%s" % (digest, os.path.basename(script)))
    os.replace(shutil.copy(script, "%s.%d" % (copy, os.getpid())), copy)
    return ["node", copy]
