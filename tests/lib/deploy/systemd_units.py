"""The shipped systemd services, and how to run a program under their system call filters."""
import os
import sys

import hook

CONF = os.path.join(hook.ROOT, "httpd-conf/systemd")
RESPONDER, WORKER, DISPATCH = (os.path.join(CONF, n) for n in (
    "hookonce-fcgi@.service", "hookonce-worker.service", "hookonce-dispatch.service"))
DASHBOARD = os.path.join(CONF, "hookonce-page@.service")  # has no filter
BACKUP = os.path.join(CONF, "hookonce-backup.service")  # runs as root, also without one
TIMED = [os.path.join(CONF, "hookonce-%s.service" % n) for n in ("drain", "check", "purge", "reconcile@", "alerts")]


def under(unit):
    return [sys.executable, os.path.join(hook.TESTS, "lib/deploy/confined.py"), unit]
