"""The accounting test of guarantee 9. An episode builds a site, injects one fault of accounting_faults.py, and plays an operator
who follows every printed remedy, before and after the cause is corrected. After each step, every wanted event has had its effect,
was skipped by the operator, is pending within its limit, or no role's check is OK.

ACCOUNTING_SEED chooses the sites and the course of the episodes. ACCOUNTING_ROUNDS repeats each fault with the following seeds,
and checks as every role at every step."""
import collections
import contextlib
import functools
import itertools
import json
import os
import random
import re
import shlex

import accounting_faults
import accounting_site
import simulated_site
from simulated_time import DAY, MINUTE

SEED = int(os.environ.get("ACCOUNTING_SEED", 0))
ROUNDS = int(os.environ.get("ACCOUNTING_ROUNDS", 1))
LIMIT = 6 * MINUTE  # for how long an event may be pending: the default of --warn-age, and a minute
STEP = LIMIT + MINUTE
MAX_REMEDY_ROUNDS = 4
CONFIRMED = re.compile("(outbox )?(retry|replay|skip) |forward (?!resume )")  # commands that ask before they act


@functools.cache
def choose_setups(seed, faults=accounting_faults.CATALOGUE):
    """A setup for each fault's name: one with the most pairs of settings that no other episode has."""
    def pairs(setup):
        return [*itertools.combinations(enumerate(setup), 2), setup[:3]]

    setups, used, chosen = list(accounting_site.SETUPS), collections.Counter(), {}
    shuffle = random.Random(seed).shuffle
    for fault in sorted(faults, key=lambda fault: sum(map(fault.applies_to, setups))):
        shuffle(setups)
        chosen[fault.name] = max(filter(fault.applies_to, setups), key=lambda setup: sum(not used[pair] for pair in pairs(setup)))
        used.update(pairs(chosen[fault.name]))
    return chosen


class Operator:
    """Knows only what hookonce prints, and what the provider and the application show."""

    def __init__(self, site):
        self.site, self.has_run_doctor = site, False

    def findings(self):
        findings = json.loads(self.site.run("causes", "--json").stdout)
        for f in findings:
            self.site.note("{severity} [{code}] {error}\n{advice}: {command}; {alternative}".format(**f))
        return findings

    def follow(self, findings, skipping=False):
        """Runs each finding's commands. Skipping is the last resort, and then takes the place of the others."""
        for f in findings:
            if "bind one to its type, or skip" in f["error"] and not self.site.needs_handler(f["event_type"]):
                self.run(f["alternative"])
        commands = [f[member] for f in findings for member in ("command", "alternative") if f[member]]
        for command in dict.fromkeys(c for c in commands if bool({"skip", "--skip"} & set(c.split())) == skipping):
            self.run(command)
        if any("resend" in f["advice"] for f in findings):
            self.site.sender.resend()

    def run(self, command):
        args = shlex.split(command) + ["--yes"] * bool(CONFIRMED.match(command))
        if command == "doctor" and self.has_run_doctor:  # it is slow, and changes nothing
            return
        self.has_run_doctor |= command == "doctor"
        if args == list(self.site.cron[:2]):
            args = self.site.cron  # with the site's limits
        run = self.site.run(*args, job="owner" if args[0] == "migrate" else "role")
        if args[0] == "skip" and run.returncode == 0:
            for event in self.site.sender.events:
                event.skipped |= "poison" in event.object
        elif command.startswith("review --reason applied_with_error"):
            self.decide(json.loads(self.site.run(*args, "--json").stdout))
        elif args[:2] == ["review", "--reason"]:
            for advised in re.findall(r"run hookonce ([^;\n]+)", run.stdout):
                self.run(advised)

    def decide(self, reviews):
        effects = self.site.effects()
        for review in reviews:
            event = next(e for e in self.site.sender.events if re.search(e.id + r"\b", json.dumps(review)))
            self.run("review %s %s --note checked" % ("resolve" if effects[event.object["id"]] else "replay", review["id"]))


class Episode:
    def __init__(self, site, fault):
        self.site, self.fault, self.operator = site, fault, Operator(site)

    def missing(self):
        """The wanted events that have no effect, and were not skipped."""
        effects, events = self.site.effects(), self.site.sender.events
        surplus = [e.id for e in events if effects[e.object["id"]] > int(e.wanted)]
        if surplus:
            raise AssertionError("applied twice, or although not wanted: %s" % surplus)
        return [e for e in events if e.wanted and not effects[e.object["id"]] and not e.skipped]

    def is_ok(self, job):
        return self.site.run("status", "--check", job=job).returncode == 0

    def jobs(self, *separate):
        return ("owner", *separate) if self.site.roles == "separate" else ("owner",)

    def step(self, title, seconds=STEP, every_role=ROUNDS > 1):
        """Lets the provider and cron do their work, lets time pass, and asserts the invariant.
        Checks take half of the test's time, so the short form asks every role at only two steps, and any one role at the others."""
        site = self.site
        site.sender.retry()
        if site.cron:
            site.run(*site.cron)
        site.wait(seconds)
        late = [e.id for e in self.missing() if site.clock.now() > e.created + LIMIT]
        site.note("=== %s: %s" % (title, "no effect of " + ", ".join(late) if late else "nothing is late"))
        one_role = site.random.choice(self.jobs("role", "monitor"))
        for job in self.jobs("role", "monitor", "responder", "purge") if every_role else [one_role]:
            if late and self.is_ok(job):
                raise AssertionError("%s, the check of %s is OK, but there is no effect of %s" % (title, site.users[job], late))

    def suffer(self):
        """The fault strikes, and nobody notices yet."""
        site, random = self.site, self.site.random
        if not self.fault.from_the_start:
            site.send(2)
            self.step("before the fault")
            site.send(1)  # still queued, if the setup has a queue
        site.note("=== fault: " + self.fault.name)
        self.fault.inject(site)
        site.send(3)
        self.step("with the fault", every_role=True)
        if random.random() < 0.3:
            self.step("after the provider has given up", 4 * DAY)
            self.step("after the next cron run")  # so that cron_missing hides no other finding's absence

    def recover(self):
        site, operator = self.site, self.operator
        operator.follow(operator.findings())
        self.step("after the remedies, with the fault")
        findings = operator.findings() if self.fault.recovered_at_once else ()
        site.note("=== correction")
        self.fault.correct(site)
        operator.follow(findings)
        site.send(1)
        self.step("after the correction", every_role=True)
        for _ in range(MAX_REMEDY_ROUNDS):
            if not self.missing() and all(self.is_ok(job) for job in self.jobs("role", "monitor")):
                return
            operator.follow(operator.findings(), skipping=self.fault.incurable)
            self.step("after the remedies", 61 * MINUTE)  # the longest backoff
        raise AssertionError("the remedies do not restore the site; there is no effect of %s" % [e.id for e in self.missing()])


class Case(simulated_site.Case):
    """A subclass names its part of the catalogue, and gets a test for each fault."""

    def __init_subclass__(cls, faults):
        for fault in faults:
            def test(self, fault=fault):
                self.play_rounds(fault)

            setattr(cls, "test_" + re.sub(r"\W+", "_", fault.name), test)

    def play(self, site, fault):
        episode = Episode(site, fault)
        episode.suffer()
        episode.recover()

    def play_rounds(self, fault):
        for seed in range(SEED, SEED + ROUNDS):
            setup = choose_setups(seed, accounting_faults.HAZARDS if fault in accounting_faults.HAZARDS else accounting_faults.CATALOGUE)[fault.name]
            title = "ACCOUNTING_SEED=%d: %s, %s" % (seed, fault.name, setup)
            print(title)
            with contextlib.closing(accounting_site.Site(self.clock, setup, random.Random(title))) as site:
                try:
                    self.play(site, fault)
                except AssertionError as error:
                    raise AssertionError("%s\n%s\n%s" % (error, title, "\n".join(site.log))) from None
