"""Guarantee 9: whatever the fault, doctor, the check, the metrics and the dashboard say the same."""
import json
import os
import re

import accounting_case
import accounting_faults
import dashboard_case
import hook
from simulated_time import MINUTE

FAILURES = {"events_retrying", "events_dead", "messages_retrying", "messages_dead"}


def overview(site, job):
    request = {**hook.variables(method="GET", path="/"), "SCRIPT_NAME": "/hooks", "PATH_INFO": "/", "REMOTE_USER": "admin"}
    return hook.cgi(site.environment(job), request, program=os.path.join(hook.BUILD, "hookonce-page.cgi")).body.decode()


@hook.slow
class Agreement(accounting_case.Case, faults=(*accounting_faults.CATALOGUE, *accounting_faults.HAZARDS)):
    def play(self, site, fault):
        if not fault.from_the_start:
            site.send(2)
            site.run(*site.cron)
        fault.inject(site)
        site.send(3)
        if site.cron:
            site.run(*site.cron)
        site.wait(MINUTE)  # the responder has written its counts, but nothing is overdue
        self.compare(site, "role")
        site.wait(accounting_case.STEP)
        for job in ("role", "monitor") if site.roles == "separate" else ("role",):
            is_ok = self.compare(site, job)
            self.assertFalse(is_ok and fault in accounting_faults.HAZARDS, "the check of %s is OK" % job)

    def compare(self, site, job):
        """Returns whether the check is OK."""
        check, doctor = site.run("status", "--check", job=job), site.run("doctor", "--json", job=job)
        page, metrics = overview(site, job), site.run("status", "--prometheus", job=job).stdout
        findings = sorted(re.findall(r'data-code="(\w+)" data-severity="(\w+)"', page))
        problems = [code for code, severity in findings if severity != "ok"]
        lines = json.loads(doctor.stdout)
        site.note("\n".join("{result} {check} {says}".format(**line) for line in lines if line["result"] != "ok"))

        self.assertEqual(sorted(re.findall(r" \[(\w+)\],", check.stdout)), problems, "the check")
        self.assertEqual(sorted((code, word.replace("notice", "ok")) for line in lines
                                for word, code in re.findall(r"; (\w+) \[(\w+)\]: ", line["says"])), findings, "doctor")
        self.assertEqual(set(re.findall(r'hookonce_findings{code="(\w+)",severity="(\w+)"', metrics)), set(findings), "the metrics")
        self.assertEqual([doctor.returncode == 0, check.returncode == 0, 'data-status="ok"' in page, "\nhookonce_status 0\n" in metrics],
                         [not problems] * 4)
        self.assertEqual("Healthy" in dashboard_case.Page(page).texts, not problems and not FAILURES & {code for code, _ in findings})
        return not problems
