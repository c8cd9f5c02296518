"""The make targets ask only for the packages that they use."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import hook

PACKAGES = os.path.join(hook.TESTS, "packages.sh")


def requested(target):
    plan = subprocess.run(["make", "-n", "-C", hook.ROOT, target, "SUBMAKE=true"], env={"PATH": os.environ["PATH"]},
                          check=True, capture_output=True, text=True).stdout
    return set(" ".join(re.findall(r"(?m)^tests/packages\.sh (.*)", plan)).split())


class Targets(unittest.TestCase):
    @hook.long
    def test_no_unused_tools(self):
        self.assertLessEqual({"postgresql", "lighttpd", "libfcgi-dev"}, requested("run"))
        self.assertEqual(requested("run") & {"apache2", "python3", "php-cli"}, set())
        self.assertEqual(requested("test") & {"clang-tidy", "clang-format", "cppcheck", "shellcheck", "chromium", "valgrind"}, set())
        self.assertLessEqual({"git", "python3-aiosmtpd"}, requested("test-slow") - requested("test"))
        self.assertLessEqual({"apache2", "nginx-light", "php-cli", "prometheus", "systemd"}, requested("test-long") - requested("test"))
        self.assertNotIn("lighttpd", requested("deps"))
        self.assertIn("ca-certificates", requested("deps"))  # libcurl only recommends it, and the README forwards over HTTPS
        self.assertIn("procps", requested("deps"))  # a minimal Debian cannot reload lighttpd without it

    def test_deb_installs_the_build_dependencies(self):
        with open(os.path.join(hook.ROOT, "httpd-conf/packaging/debian/control")) as f:
            needed = re.search("Build-Depends: debhelper-compat .*?, (.*)", f.read())[1].split(", ")
        self.assertLessEqual({"build-essential", "debhelper", *needed}, requested("deb"))


class WithoutApt(unittest.TestCase):
    def run_with(self, programs, *packages):
        """Runs packages.sh where only these programs exist."""
        with tempfile.TemporaryDirectory() as path:
            for program in ("sed", *programs):
                os.symlink(shutil.which(program, path="/usr/bin"), os.path.join(path, program))
            run = subprocess.run([PACKAGES, *packages], env={"PATH": path}, capture_output=True, text=True)
        return run.returncode, run.stderr.partition(":")[2].split()

    def test_names_only_what_is_missing(self):
        packages = "gcc", "libfcgi-dev", "pkg-config", "libpq-dev", "postgresql", "jq"
        self.assertEqual(self.run_with(("gcc", "pkg-config", "jq"), *packages), (0, []))
        self.assertEqual(self.run_with(("gcc", "pkg-config"), *packages), (0, ["jq"]))
        self.assertEqual(self.run_with(("pkg-config", "jq"), *packages), (1, ["gcc", "libfcgi-dev"]))
