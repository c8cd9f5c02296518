"""make run-cluster: starts the deployment of httpd-conf/cluster on loopback, injects faults under load, compares
the acknowledged events with their effects, and removes everything. Exits with 1 if an event was lost or doubled."""
import argparse
import signal
import subprocess
import sys
import time

import stack_load
from stack import Stack, install_packages

BEGAN = time.monotonic()


def say(text):
    print("%4.0f s  %s" % (time.monotonic() - BEGAN, text), flush=True)


def await_failover(stack, load, old):
    began = time.monotonic()
    new = stack.leader("a", but=old)
    load.commit_on_every_host("site5")  # on cluster a, without a spool, and never moved
    say("%s leads; both web hosts commit again after %.0f s" % (new.name, time.monotonic() - began))
    return new


def kill(stack, load):
    """SIGKILL to the leader's Patroni and PostgreSQL; it rejoins afterwards"""
    leader = stack.leader("a")
    say("killing %s, the leader of cluster a" % leader.name)
    leader.crash()
    await_failover(stack, load, leader)
    leader.start("patroni")


def suspend(stack, load, patroni):
    """The new leader acknowledges events before the old one wakes, which must then follow it."""
    old = stack.leader("a")
    say("freezing %s%s, the leader of cluster a" % ("" if patroni else "PostgreSQL on ", old.name))
    with old.frozen(patroni):
        new = await_failover(stack, load, old)
    standby = stack.wait(lambda: next((host for host in (old, new) if host.responds("replica")), None), "one of the two leaders to step down")
    say("%s is a standby again" % standby.name)


def freeze(stack, load):
    """SIGSTOP to the leader's Patroni and PostgreSQL until it is replaced"""
    suspend(stack, load, patroni=True)


def stall(stack, load):
    """the same to its PostgreSQL alone, which blocks Patroni in mid-cycle"""
    suspend(stack, load, patroni=False)


def freeze_kill(stack: Stack, load: stack_load.Load) -> None:
    """freezes the leader, kills both other members after they have committed, and wakes it when the lease is vacant"""
    old = stack.leader("a")
    others = [host for host in stack.members["a"] if host is not old]
    # A stale cache loses commits only if Patroni's threads wake in a certain order, so the freeze alone may not reveal it.
    if stack.reads_a_cache():
        raise AssertionError("Patroni reads etcd through a cache: patronictl in patroni.yml has no effect")
    say("freezing %s, the leader of cluster a" % old.name)
    stack.wait(old.stop_between_cycles, "Patroni to be idle")  # a freeze within a cycle needs a watchdog
    with old.frozen(patroni=True):
        new = await_failover(stack, load, old)
        stack.wait(new.has_recorded_promotion, "the new timeline in etcd")
        say("killing " + " and ".join(host.name for host in others))
        for host in others:
            host.crash()
        stack.wait(lambda: stack.lease_holder("a") == "", "the lease to expire")
    say("%s wakes, and the lease is vacant" % old.name)
    stack.wait(lambda: (old.api("patroni") or {}).get("role") in ("demoted", "replica") or stack.lease_holder("a"), "%s to step down or to take the lease" % old.name)
    took_lease = stack.lease_holder("a")
    say("%s %s" % (old.name, "takes the lease" if took_lease else "refuses to lead"))
    for host in others:
        host.start("patroni")
    load.commit_on_every_host("site5")
    if took_lease:
        raise AssertionError("%s leads without the commits of %s" % (old.name, new.name))
    stack.wait_until_complete("a")
    say("%s leads, and both standbys follow" % stack.leader("a").name)


def switchover(stack, load):
    """patronictl switchover"""
    say("switching cluster a over")
    await_failover(stack, load, stack.switch_over("a"))


def restart(stack, load):
    """SIGKILL to a web host's PgBouncer, HAProxy and routes service"""
    say("restarting PgBouncer, HAProxy and the routes service on web1")
    for action in (stack.web[0].kill, stack.web[0].start):
        for service in ("pgbouncer", "routes", "haproxy"):
            action(service)
    load.commit_on_every_host(load.focus)


def move(stack, load):
    """moves the busiest site to the other cluster"""
    target = "b" if (load.focus, "a") in stack.locations() else "a"
    say("moving %s to cluster %s" % (load.focus, target))
    command = stack.command("move", load.focus, "--to", target)
    if (first := stack.tree.run(command)).returncode != 0:  # an overloaded machine can cause a failover
        say("repeating the move, which failed:\n" + first.stderr)
        stack.check(command)
    load.commit_on_every_host(load.focus)
    say("%s is on cluster %s, for both web hosts" % (load.focus, target))


def kill_in_move(stack, load):
    """starts that move, and kills the source's leader while the site is paused"""
    source = dict(stack.locations())[load.focus]
    leader = stack.leader(source)
    mover = stack.tree.start(stack.command("move", load.focus, "--to", "b" if source == "a" else "a"), stderr=subprocess.PIPE, text=True)
    for line in mover.stderr:
        if line == "step: copy the tables without a key\n":
            say("killing %s, the leader of cluster %s, during the move of %s" % (leader.name, source, load.focus))
            leader.crash()
    load.commit_on_every_host(load.focus)
    say("%s is open on cluster %s" % (load.focus, dict(stack.locations())[load.focus]))
    leader.start("patroni")


FAULTS = {fault.__name__.replace("_", "-"): fault for fault in (kill, freeze, stall, freeze_kill, switchover, restart, move, kill_in_move)}


def options():
    parser = argparse.ArgumentParser(prog="run-cluster.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="faults:\n" + "\n".join("  %-14s%s" % (name, fault.__doc__) for name, fault in FAULTS.items()))
    parser.add_argument("faults", nargs="*", default=["kill"], metavar="FAULT", help="injected in this order (default: kill); a move adds a second cluster")
    parser.add_argument("--sites", type=int, default=10, help="5 to 300 (default: 10)")
    parser.add_argument("--rate", type=int, default=50, help="new events a second (default: 50)")
    parser.add_argument("--events", type=int, default=300, help="acknowledged events before and after each fault (default: 300)")
    chosen = parser.parse_args()
    if set(chosen.faults) - set(FAULTS) or not 5 <= chosen.sites <= 300 or chosen.rate < 1 or chosen.events < 1:
        parser.error("unknown fault, or a number out of range")
    return chosen


def print_tally(load, tally):
    print("\nresponses     " + ", ".join("%s: %d" % (status or "none", count) for status, count in sorted(load.responses.items())))
    print("acknowledged  %d\nredelivered   %d\napplied       %d" % (tally.acknowledged, load.redelivered, tally.applied))
    for name in ("lost", "doubled", "unknown"):
        events = getattr(tally, name)
        print(("%-14s%d  %s" % (name, len(events), " ".join("/".join(event) for event in events[:10]))).rstrip())


def inject(stack, load, chosen):
    """Returns whether the stack recovered from every fault. If not, the tally matters all the more."""
    try:
        for fault in chosen.faults:
            load.wait_for_more(chosen.events)
            for cluster in stack.clusters:
                stack.wait_until_complete(cluster)
            FAULTS[fault](stack, load)
        load.wait_for_more(chosen.events)
    except AssertionError as error:
        say("FAILED: %s" % error)
        return False
    return True


def run(stack, chosen):
    say("starting in %s: 3 etcd members, %d Patroni members, 2 web hosts" % (stack.tree.dir, 3 * len(stack.clusters)))
    stack.start()
    stack.wait(lambda: stack.tree.run(stack.command("check")).returncode == 0, "hookonce-cluster check to pass")
    say("Patroni %s; hookonce-cluster check passes" % stack.wait(lambda: stack.members["a"][0].api("patroni"), "Patroni")["patroni"]["version"])
    say("creating %d sites" % chosen.sites)
    stack.add_sites(chosen.sites)
    say("sending %d events a second" % chosen.rate)
    load = stack_load.Load(stack, chosen.rate, stack.sites)
    completed = inject(stack, load, chosen)
    say("comparing by event id")
    tally = load.finish()
    if restarts := sum(web.pooler_restarts() for web in stack.web):
        say("PgBouncer crashed and was restarted %d times; see src/doc/scale/scaling.md" % restarts)
    print_tally(load, tally)
    return bool(not completed or tally.lost or tally.doubled or tally.unknown)


def main():
    chosen = options()
    install_packages()
    stops = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    for number in stops:
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    stack = Stack("ab" if {"move", "kill-in-move"} & set(chosen.faults) else "a")
    try:
        return int(run(stack, chosen))
    except AssertionError as error:
        print("make run-cluster: %s" % error, file=sys.stderr)
        return 1
    finally:
        for number in stops:
            signal.signal(number, signal.SIG_IGN)
        stack.close()
        print("Stopped, and removed %s." % stack.tree.dir)


if __name__ == "__main__":
    sys.exit(main())
