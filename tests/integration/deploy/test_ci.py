"""GitHub's workflows run the steps that .ci/run has, and there no test passes by not running.
A failed check explains itself. The user's shell does not affect the tests, and garbage collections stay short."""
import gc
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import unittest.mock

import file_times
import hook
import skips

ROOT = pathlib.Path(hook.ROOT)


def steps_of_script(variable: str) -> list[str]:
    return re.search(r'(?m)^%s="(.*)"$' % variable, (ROOT / ".ci/run").read_text())[1].split()


def steps_of_workflow(name: str) -> list[str]:
    return re.search(r"(?m)^ *step: \[(.*)\]$", (ROOT / ".github/workflows" / name).read_text())[1].split(", ")


class Mirror(unittest.TestCase):
    @hook.slow
    def test_a_release_that_has_left_the_mirror_comes_from_the_archive(self):
        with tempfile.TemporaryDirectory() as directory:
            def source():
                return subprocess.check_output([ROOT / "tests/tools/mirror.sh", "Debian", "bullseye"], text=True,
                                               env={**os.environ, "MIRROR": "copy:" + directory}).strip()
            self.assertRegex(source(), "^http://archive")
            pathlib.Path(directory, "dists/bullseye").mkdir(parents=True)
            pathlib.Path(directory, "dists/bullseye/InRelease").write_text("Codename: bullseye\n")
            self.assertEqual(source(), "copy:" + directory)
            pathlib.Path(directory, "dists/bullseye/InRelease").rename(directory + "/dists/bullseye/Release")
            self.assertEqual(source(), "copy:" + directory)


class Workflows(unittest.TestCase):
    def test_a_pull_request_gets_every_step_of_a_change(self) -> None:
        self.assertEqual(steps_of_workflow("change.yml"), steps_of_script("gate"))

    def test_the_nightly_run_omits_nothing(self) -> None:
        self.assertEqual(steps_of_workflow("nightly.yml"), steps_of_script("release") + steps_of_script("nightly"))
        steps = re.findall(r"(?m)^step_(\w+)", (ROOT / ".ci/run").read_text())
        self.assertCountEqual(steps, ["quick", *steps_of_workflow("nightly.yml")])


class NotRunning(unittest.TestCase):
    def test_only_a_listed_skip_is_no_failure(self) -> None:
        run = subprocess.run(["pytest-3", "-v", "--color=no", "tests/data/not_running.py"], cwd=ROOT, capture_output=True, text=True,
                             env={**os.environ, "CI": "true", "GITHUB_ACTIONS": "true", "PYTEST_ADDOPTS": ""}, timeout=hook.PATIENCE)
        self.assertEqual(dict(re.findall(r"(?m)^tests/\S+::test_(\w+) ([A-Z]+)", run.stdout)),
                         {"listed_skip": "SKIPPED", "skip_that_is_listed_for_other_machines": "FAILED", "skip": "FAILED",
                          "thread": "FAILED", "route": "FAILED", "skipped_class": "ERROR"}, run.stdout + run.stderr)
        self.assertIn("tests/lib/skips.py does not allow here: there is no chromium", run.stdout)

    def test_a_guard_may_not_use_a_skip_that_holds_on_every_machine(self) -> None:
        with unittest.mock.patch.dict(os.environ, CI="true"):
            self.assertIsNone(skips.error("run make test-boot"))
            self.assertIn("does not allow", skips.error("run make test-boot", is_guard=True))


class Failures(unittest.TestCase):
    @hook.slow
    def test_a_report_has_what_hookonce_printed(self):
        run = subprocess.run(["pytest-3", "-n", "1", "--color=no", "tests/data/failing.py"], cwd=ROOT, capture_output=True, text=True,
                             env={**os.environ, "PYTEST_ADDOPTS": ""}, timeout=hook.PATIENCE)
        self.assertIn("9 failed, 1 passed", run.stdout, run.stderr)
        _, *parts = re.split(r"(?m)^_+ Cases\.test_(\w+) _+$", run.stdout)
        reports = dict(zip(parts[::2], parts[1::2]))
        expected = {"command": "evt_of_a_command", "script": "evt_of_a_script", "responder": "evt_of_a_responder",
                    "discarded_log": "evt_discarded", "deleted_log": "evt_deleted", "unread_pipe": "evt_unread",
                    "output_that_is_not_utf8": "caf\\xe9", "daemon_before_many_commands": "evt_of_a_daemon"}
        for test, word in expected.items():
            with self.subTest(test):
                section = reports[test].split("hookonce's output and log")[1]
                printed = re.sub(r"(?ms)^\$ .*?  # exit status \d+$", "", section)
                self.assertEqual([other for other in expected.values() if other in printed], [word], section)
        self.assertIn("th\\udce9", reports["message_that_is_not_utf8"])
        self.assertNotIn("evt_of_a_success", run.stdout)

    def run_script(self, failing_targets, *steps):
        """Runs .ci/run with a make that only prints its arguments."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / ".ci", directory / ".ci")
        (directory / "make").write_text('#!/bin/sh\necho "make $*"\ncase $* in %s) exit 2; esac\n' % failing_targets)
        (directory / "make").chmod(0o755)
        run = subprocess.run([directory / ".ci/run", *steps], env={"PATH": "%s:/usr/bin:/bin" % directory}, capture_output=True, text=True)
        return run.returncode, run.stdout.splitlines()

    def test_the_script_goes_on_after_a_failed_step(self):
        code, lines = self.run_script("test | test-long")
        self.assertEqual([line.split()[-1] for line in lines if line.startswith("make")], ["test", "lint", "test-long", "test-guards"])
        self.assertEqual((code, lines[-1]), (1, "== To repeat the failed steps, run: .ci/run quick long"))

    def test_the_script_succeeds_if_every_step_does(self):
        for name in ("release", "nightly"):
            code, lines = self.run_script("none", name)
            self.assertEqual((code, re.findall(r"(?m)^== \d+ s: (.*)", "\n".join(lines))), (0, steps_of_script(name)))
            self.assertEqual(re.findall(r"[:,] (\w+) \d+ s", lines[-1]), steps_of_script(name))


class Times(unittest.TestCase):
    def test_a_run_replaces_only_the_figures_of_its_tests(self):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "times.txt")
        this = "tests/integration/deploy/test_ci.py"
        file_times.write(path, {(this, "long"): 9000, (this, "slow"): 7, ("tests/integration/test_deleted.py", "long"): 5})
        run = subprocess.run(["pytest-3", "-n", "1", this + "::Workflows"], cwd=ROOT, env={**os.environ, "TIMES": str(path), "PYTEST_ADDOPTS": ""},
                             capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)
        seconds = file_times.read(path)
        self.assertLess(seconds.pop((this, "long")), 9000)
        self.assertEqual(seconds, {(this, "slow"): 7})


class UsersShell(unittest.TestCase):
    def test_the_settings_for_another_server_are_ignored(self):
        others = {"PGPORT": "1", "PGSERVICE": "none", "PGCONNECT_TIMEOUT": "never", "HOOKONCE_CONF": hook.NOWHERE}
        run = subprocess.run(["pytest-3", "tests/integration/database/test_connections.py::Pooler::test_left_by_another_program"], cwd=ROOT,
                             env={**os.environ, **others, "PYTEST_ADDOPTS": ""}, capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


class Pauses(unittest.TestCase):
    def test_the_garbage_collector_skips_the_test_classes(self) -> None:
        new = []
        visited = set(map(id, gc.get_objects()))
        self.assertEqual((id(Pauses) in visited, id(new) in visited), (False, True))
