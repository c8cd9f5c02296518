"""The Debian package: lintian accepts it, and from apt install to apt purge it does the main job (tests/tools/package.sh).
Without it, the web servers go on."""
import glob
import os
import shutil
import subprocess
import tempfile
import unittest

import guides
import hook


@hook.slow
@unittest.skipIf(hook.SANITIZED, "built otherwise")
@unittest.skipUnless(shutil.which("apt-get"), "no Debian")
@unittest.skipIf(subprocess.run(["unshare", "--net", "--mount-proc", "--pid", "--fork", "true"], capture_output=True).returncode, "this takes the right to mount")
class Package(unittest.TestCase):
    def test_main_job(self):
        folder = os.path.join(hook.BUILD, "deb")
        printed = subprocess.check_output(["make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), "deb"], text=True,
                                          env={**os.environ, "MAKEFLAGS": ""})
        self.assertNotRegex(printed, "(?m)^W: ", "lintian")
        package, = (p for p in glob.glob(folder + "/hookonce_*.deb"))
        with tempfile.TemporaryDirectory() as root:
            subprocess.run(["dpkg-deb", "-x", package, root], check=True)
            self.assertEqual(guides.shipping_errors(root + "/usr/share/doc/hookonce"), [])
        run = subprocess.run([os.path.join(hook.TESTS, "tools/package.sh"), package], capture_output=True, text=True, timeout=4 * hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run.stdout[-4000:] + run.stderr[-4000:])
        for line in ("lighttpd: processed", "lighttpd: duplicate", "Apache: duplicate", "nginx: duplicate", "nothing is left of the package"):
            self.assertIn(line + "\n", run.stdout)


@unittest.skipIf(os.geteuid() != 0 or subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode, "this takes the right to mount")
class Removed(unittest.TestCase):
    def run_(self, text):
        """In a system whose /etc is a folder of the test, and whose /run and /var are empty."""
        run = subprocess.run(["unshare", "-m", "sh", "-ec", 'mount --bind "$0" /etc; mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var; ' + text, self.etc],
                             cwd=os.path.join(hook.ROOT, "httpd-conf/packaging/debian"), capture_output=True, text=True, timeout=hook.PATIENCE)
        self.assertEqual(run.returncode, 0, run)

    def test_web_servers_start(self):
        """No lighttpd looks for a program that is gone, and no nginx for a file."""
        with tempfile.TemporaryDirectory() as self.etc:
            for name in ("lighttpd/conf-enabled/50-hookonce.conf", "lighttpd/conf-enabled/40-hookonce-page.conf", "lighttpd/conf-enabled/10-cgi.conf",
                         "nginx/snippets/other.conf", "hookonce.conf", "hookonce.shop.conf", "hookonce.shop.stripe.secret"):
                os.makedirs(os.path.dirname(os.path.join(self.etc, name)), exist_ok=True)
                open(os.path.join(self.etc, name), "w").close()
            for name in ("passwd", "group"):  # nginx looks for its user
                shutil.copy("/etc/" + name, self.etc)
            self.run_("sh hookonce.prerm upgrade")
            self.assertEqual(len(os.listdir(self.etc + "/lighttpd/conf-enabled")), 3)
            self.run_("sh hookonce.prerm remove; sh hookonce.postrm purge")
            self.assertEqual(os.listdir(self.etc + "/lighttpd/conf-enabled"), ["10-cgi.conf"])
            self.assertEqual(sorted(os.listdir(self.etc)), ["group", "lighttpd", "nginx", "passwd"])
            self.assertEqual(os.listdir(self.etc + "/nginx/snippets"), ["other.conf"])
            with open(self.etc + "/nginx/nginx.conf", "w") as f:
                f.write("pid /run/pid; error_log stderr; events { }\nhttp { access_log off; server { listen unix:/run/sock;\n  include snippets/hookonce.conf;\n} }\n")
            self.run_("sh hookonce.postrm purge; mkdir -p /var/lib/nginx /var/log/nginx; nginx -t")


@hook.slow
@unittest.skipUnless(os.path.exists("/usr/sbin/logrotate"), "no logrotate here")
class Log(unittest.TestCase):
    def test_nothing_is_lost(self):
        """Neither by logrotate nor by the programs, which move a log of 16 MB to hookonce.log.1 themselves."""
        with tempfile.TemporaryDirectory() as folder:
            with open(os.path.join(hook.ROOT, "httpd-conf/monitoring/hookonce.logrotate")) as f:
                text = f.read().replace("/var/log/hookonce", folder).replace("su hookonce hookonce", "")
            for name, text in (("conf", text), ("hookonce.log", "now\n"), ("hookonce.log.1", "moved by the program\n")):
                with open(os.path.join(folder, name), "w") as f:
                    f.write(text)
            os.chmod(f.name, 0o640)
            subprocess.run(["/usr/sbin/logrotate", "-f", "-s", folder + "/state", folder + "/conf"], check=True)
            logs = glob.glob(folder + "/hookonce.log*")
            self.assertNotIn(folder + "/hookonce.log", logs)
            self.assertEqual(sorted(subprocess.run(["zcat", "-f", *logs], check=True, capture_output=True, text=True).stdout.splitlines()), ["moved by the program", "now"])
