#!/usr/bin/env python3
"""Runs a program under the system call filters of a systemd unit, without a running systemd.

    confined.py UNIT PROGRAM [ARGUMENT...]

The sets (@system-service) are those of the systemd that is installed here. A call that
SystemCallFilter= does not list ends the program with SIGSYS, as systemd has it.
"""
import ctypes
import errno
import mmap
import os
import re
import subprocess
import sys

KILL, ALLOW, REFUSE = 0x80000000, 0x7fff0000, 0x00050000  # seccomp.h: SCMP_ACT_KILL_PROCESS, _ALLOW, _ERRNO
EQUAL, MASKED = 4, 7  # SCMP_CMP_EQ, SCMP_CMP_MASKED_EQ
FAMILIES = {"AF_UNIX": 1, "AF_INET": 2, "AF_INET6": 10, "AF_NETLINK": 16}


class Compare(ctypes.Structure):
    """struct scmp_arg_cmp."""
    _fields_ = [("arg", ctypes.c_uint), ("op", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64)]


def settings(unit, key):
    """The values of a key, in the unit's order."""
    with open(unit) as f:
        return re.findall(r"^%s=(.*)$" % key, f.read(), re.M)


def known_sets():
    """{"@name": [calls and sets]} as systemd-analyze prints them."""
    sets, calls = {}, None
    for line in subprocess.run(["systemd-analyze", "syscall-filter"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                               text=True, check=True).stdout.splitlines():
        if line.startswith("@"):
            calls = sets.setdefault(line.strip(), [])
        elif line.startswith("    ") and not line.strip().startswith("#"):
            calls.append(line.strip())
    return sets


def expand(name, sets):
    if not name.startswith("@"):
        return {name}
    return set().union(*(expand(n, sets) for n in sets[name]))


def allowed(unit):
    """The calls that SystemCallFilter= leaves; None without one."""
    lines = settings(unit, "SystemCallFilter")
    if not lines:
        return None
    sets = known_sets()
    calls = expand("@default", sets)
    for line in lines:
        named = set().union(*(expand(n, sets) for n in line.lstrip("~").split()))
        calls = calls - named if line.startswith("~") else calls | named
    return calls


class Filter:
    def __init__(self, otherwise):
        self.lib = ctypes.CDLL("libseccomp.so.2")
        self.lib.seccomp_init.restype = ctypes.c_void_p
        self.context = ctypes.c_void_p(self.lib.seccomp_init(ctypes.c_uint32(otherwise)))

    def add(self, action, call, *compare):
        number = self.lib.seccomp_syscall_resolve_name(call.encode())
        if number < 0:
            return  # a call of another architecture
        array = (Compare * max(len(compare), 1))(*compare)
        if self.lib.seccomp_rule_add_array(self.context, ctypes.c_uint32(action), number, len(compare), array) != 0:
            sys.exit("libseccomp refuses %s" % call)

    def load(self):
        if self.lib.seccomp_load(self.context) != 0:
            sys.exit("the filter cannot be laid on")


def confine(unit):
    calls = allowed(unit)  # asked for before anything is forbidden
    rest = Filter(ALLOW)
    for families in settings(unit, "RestrictAddressFamilies"):
        for family in set(range(46)) - {FAMILIES[f] for f in families.split()}:
            rest.add(REFUSE | errno.EAFNOSUPPORT, "socket", Compare(0, EQUAL, family))
    if settings(unit, "MemoryDenyWriteExecute") == ["yes"]:
        both = mmap.PROT_WRITE | mmap.PROT_EXEC
        rest.add(REFUSE | errno.EPERM, "mmap", Compare(2, MASKED, both, both))
        rest.add(REFUSE | errno.EPERM, "mprotect", Compare(2, MASKED, mmap.PROT_EXEC, mmap.PROT_EXEC))
    rest.load()
    if calls is not None:
        listed = Filter(KILL)
        for call in sorted(calls):
            listed.add(ALLOW, call)
        listed.load()


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    confine(sys.argv[1])
    os.execv(sys.argv[2], sys.argv[2:])
