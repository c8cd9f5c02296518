"""The time of hookonce backup restore and resume, beside that of a plain pg_restore. Needs root.
    python3 tests/bench/commands.py [--events N] --shell 'python3 tests/bench/restore.py'

The site of commands.py is copied into a server in namespaces of its own, whose daily backup then dumps it. EVENTS further
events arrive after that dump (default: 100), and the restore stores them again.
"""
import os
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
import private_server  # noqa: E402
from bench import EVENT as EVENT_FILE  # noqa: E402

BUILD, EVENT = os.path.relpath(hook.BUILD, hook.ROOT), os.path.relpath(EVENT_FILE, hook.ROOT)

# The server's own directory for clusters is in memory, so the database goes to a disk.
PREPARE = """
make -s -C hookonce install; echo %s >secret
mkdir -p /var/lib/postgresql/disk; mount --bind %s /var/lib/postgresql/disk; chown postgres /var/lib/postgresql/disk
version=$(ls /usr/lib/postgresql | tail -n 1); pg_dropcluster $version main; pg_createcluster -d /var/lib/postgresql/disk/data $version main
hookonce setup --yes --start --login none --endpoint billing --path /webhooks/billing --secret file:secret --forward http://127.0.0.1:3001/
cd /; sudo -u postgres dropdb billing; sudo -u postgres createdb billing; sudo -u postgres createdb plain
sudo -u postgres pg_restore --no-acl -d billing <%s/site.dump
hookonce setup --yes --endpoint billing; hookonce backup enable
service cron stop; hookonce forward pause billing
"""
COMMANDS = ("sudo -u postgres pg_restore -1 -d plain </var/backups/hookonce/latest.dump",
            "hookonce backup restore --yes", "hookonce backup resume")


def main():
    tempfile.tempdir = "/tmp"  # the site's own TMPDIR is in /var, which the server covers
    with tempfile.TemporaryDirectory(dir=hook.ROOT + "/var") as disk:
        subprocess.run(["pg_dump", "-Fc", "--exclude-schema=saved", "-d", os.environ["SITE"], "-f", disk + "/site.dump"], check=True)
        host = private_server.PrivateServer()
        try:
            subprocess.run(host.command(PREPARE % (hook.SECRET, disk, "/var/lib/postgresql/disk")), check=True, stdout=subprocess.DEVNULL)
            host.run("hookonce/%s/load -n %s -c 16 -m new -e hookonce/%s 127.0.0.1:80 /webhooks/billing" % (BUILD, os.environ.get("EVENTS", 100), EVENT))
            for command in COMMANDS:
                began = time.monotonic()
                subprocess.run(host.command("cd /; " + command), check=True, stdout=sys.stderr)
                print("%6.1f s  %s" % (time.monotonic() - began, command), flush=True)
        finally:
            host.remove()


if __name__ == "__main__":
    main()
