"""make install and make uninstall, as packagers and administrators use them."""
import os
import pathlib
import re
import stat
import subprocess
import tempfile
import unittest
import zipfile

import guides
import hook

# Since 1.1.0, applications copy these from the installation.
COPIED = ("php/OncePDO.php", "php/webhook_marks.sql", "laravel/ApplyOnce.php", "laravel/2026_01_01_000000_create_webhook_marks_table.php",
          "wordpress/apply-once.php", "django/webhook_marks/decorators.py", "django/webhook_marks/migrations/0001_initial.py",
          "rails/apply_once.rb", "rails/20260101000000_create_webhook_marks.rb", "node/webhook_marks.sql")


def make(*args, limit=None):
    """limit: no file that is written may be longer."""
    subprocess.run([*(["prlimit", "--fsize=%d" % limit] if limit else []), "make", "-s", "-C", hook.ROOT, "B=" + os.path.relpath(hook.BUILD, hook.ROOT), *args],
                   check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL if limit else None, env={**os.environ, "MAKEFLAGS": ""})


def tree(folder):
    """What is below a folder: {path: (mode, text)}; the text of a folder is None."""
    found = {}
    for at, folders, files in os.walk(folder):
        for name in folders + files:
            path = os.path.join(at, name)
            text = None
            if name in files:
                with open(path, "rb") as f:
                    text = f.read()
            found[os.path.relpath(path, folder)] = (stat.S_IMODE(os.lstat(path).st_mode), text)
    return found


@unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
class Install(unittest.TestCase):
    @hook.slow
    def test_prefix(self):
        """Every shipped text names the folders that were chosen, and each of those files is there."""
        with tempfile.TemporaryDirectory() as root:
            make("install", "PREFIX=/opt/hooks", "FCGIDIR=/srv/fcgi", "DESTDIR=" + root)
            self.assertEqual(guides.shipping_errors(root + "/opt/hooks/share/doc/hookonce"), [])
            installed = tree(root)
            self.assertIn("opt/hooks/share/doc/hookonce/db/001_inbox.sql", installed)
            self.assertIn("opt/hooks/share/doc/hookonce/db/999_code.sql", installed)
            self.assertEqual(installed["srv/fcgi/hookonce.fcgi"][0], 0o755)
            self.assertEqual([path for path in COPIED if "opt/hooks/share/doc/hookonce/guides/examples/" + path not in installed], [])
            self.assertIn("opt/hooks/share/hookonce/hookonce-front.php", installed)
            self.assertEqual(sorted(path.rsplit(".")[-1] for path in installed if path.startswith("opt/hooks/share/hookonce/sdk/")),
                             ["gem", "tgz", "whl", "zip", "zip"])
            texts = {path: text for path, (_, text) in installed.items() if text is not None and not text.startswith(b"\x7fELF")}
            self.assertGreater(len(texts), 50)
            self.assertEqual([path for path, text in texts.items() if b"/usr/local" in text], [])
            named = set()
            for path, text in texts.items():
                if path.endswith((".service", ".conf", ".sh")):  # others also name what a user may put there
                    named |= {p.decode() for p in re.findall(rb"(?:/opt/hooks|/srv/fcgi)(?:/[\w.@-]+)+", text)}
            self.assertIn("/opt/hooks/bin/hookonce", named)
            self.assertEqual([path for path in named if path.rstrip(".")[1:] not in installed], [])

    @hook.slow
    def test_uninstall(self):
        """Takes away what install wrote and nothing else, not even what stands in the same folders."""
        with tempfile.TemporaryDirectory() as root:
            for path in ("usr/local/bin/other", "usr/local/share/man/man1/other.1", "usr/local/share/man/man5/a", "usr/local/share/man/man8/a",
                         "usr/local/lib/systemd/system/other.service", "usr/local/lib/sysusers.d/other.conf", "usr/local/share/doc/other/README.md",
                         "usr/local/share/bash-completion/completions/other"):
                os.makedirs(os.path.join(root, os.path.dirname(path)), exist_ok=True)
                with open(os.path.join(root, path), "w") as f:
                    f.write("not ours")
            before = tree(root)
            make("install", "DESTDIR=" + root)
            self.assertGreater(len(tree(root)), len(before) + 50)
            earlier = pathlib.Path(root, "usr/local/share/hookonce/sdk/hookonce-1.2.0.tgz")
            earlier.touch()
            make("install", "DESTDIR=" + root)
            self.assertTrue(earlier.exists(), "an application's build may name it")
            make("uninstall", "DESTDIR=" + root)
            after = tree(root)
            self.assertEqual(sorted(after), sorted(before))
            self.assertTrue(after == before)

    @hook.slow
    @unittest.skipIf(os.getuid() != 0, "it installs as root from another user's checkout")
    def test_root_without_zip(self):
        """Every package is installed, and the checkout still belongs to its owner."""
        with tempfile.TemporaryDirectory() as top:
            build, checkout = os.path.relpath(hook.BUILD, hook.ROOT), pathlib.Path(top, "checkout")
            hook.copy_tree(checkout, build, "Makefile", "README.md", "LICENSE", "src", "include", "db", "httpd-conf")
            subprocess.run(["chown", "-R", "nobody", checkout], check=True)
            os.symlink("/bin/false", top + "/zip")
            for target, packages in (("install", 5), ("uninstall", 0)):
                subprocess.run(["rm", "-rf", "sdk", "hookonce.bash"], cwd=checkout / build, check=True)
                subprocess.run(["make", "-s", "-C", checkout, "B=" + build, target, "PREFIX=%s/usr" % top], check=True,
                               env={**os.environ, "MAKEFLAGS": "", "PATH": top + ":" + os.environ["PATH"]})
                self.assertEqual(len(list(pathlib.Path(top).glob("usr/share/hookonce/sdk/*"))), packages)
                self.assertEqual([path for path in checkout.rglob("*") if path.lstat().st_uid == 0], [])

    def test_zip_writer(self):
        files = {"empty": b"", "over 64 KiB": os.urandom(70000), "%s\\n": b"text\n" * 100}
        with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile() as out:
            for name, content in files.items():
                pathlib.Path(directory, name).write_bytes(content)
            subprocess.run([hook.ROOT + "/src/sdk/zip.sh"], cwd=directory, input="\n".join(files) + "\n", text=True, stdout=out, check=True)
            archive = zipfile.ZipFile(out)
            self.assertEqual({name: archive.read(name) for name in archive.namelist()}, files)
            self.assertEqual({(f.date_time, f.external_attr >> 16) for f in archive.infolist()}, {((2026, 1, 1, 0, 0, 0), 0o100644)})

    @hook.long
    def test_disk_is_full(self):
        """An install that fails leaves the program that serves deliveries: each is replaced in one step."""
        with tempfile.TemporaryDirectory() as root:
            program = os.path.join(root, "usr/local/bin/hookonce")
            os.makedirs(os.path.dirname(program))
            with open(program, "w") as f:
                f.write("the earlier one")
            with self.assertRaises(subprocess.CalledProcessError):
                make("install", "DESTDIR=" + root, limit=65536)
            with open(program) as f:
                self.assertEqual(f.read(), "the earlier one")

    def test_compiler_from_the_environment(self):
        with tempfile.TemporaryDirectory() as folder:
            plan = subprocess.check_output(["make", "-n", "-C", hook.ROOT, "B=" + folder, folder + "/common/buf.o"], text=True,
                                           env={"PATH": os.environ["PATH"], "CC": "other-cc"})
        self.assertRegex(plan, "(?m)^other-cc .* -c ")

    @hook.slow
    def test_old_libraries_stop_the_build(self):
        headers = {"curl/curlver.h": "LIBCURL_VERSION_NUM 0x074c01", "json-c/json_c_version.h": "JSON_C_VERSION_NUM 0x0e00",
                   "libpq-fe.h": "LIBPQ_FE_H", "openssl/opensslv.h": "OPENSSL_VERSION_NUMBER 0x1010117fL"}
        with tempfile.TemporaryDirectory() as directory:
            for name, macro in headers.items():
                path = pathlib.Path(directory, name)
                path.parent.mkdir(exist_ok=True)
                path.write_text("#define %s\n" % macro)
            run = subprocess.run(["make", "-s", "-j2", "-C", hook.ROOT, "B=" + directory, "CPPFLAGS=-I" + directory],
                                 capture_output=True, text=True, env={"PATH": os.environ["PATH"]})
        self.assertEqual(run.returncode, 2)
        self.assertEqual(re.findall("error: (.*)", run.stderr),
                         ['#error "%s or later is required"' % library for library in ("libcurl 7.77", "json-c 0.15", "libpq 14", "OpenSSL 3.0")]
                         + ['#error "The server bundle includes the libraries: see src/doc/start/install.md"'])

    def compile_one(self, *args):
        """Builds one object, with a header that causes a warning and a deprecation. It needs none of the generated headers."""
        with tempfile.TemporaryDirectory() as directory:
            header = pathlib.Path(directory, "newer.h")
            header.write_text("__attribute__((deprecated)) int old(void);\nstatic int unused(void) { return old(); }\n")
            run = subprocess.run(["make", "--no-print-directory", "-C", hook.ROOT, "B=" + directory, "CPPFLAGS=-include %s" % header, "SQL_HEADERS=",
                                  directory + "/common/minimum_versions.o", *args], capture_output=True, text=True, env={"PATH": os.environ["PATH"]})
        return run.returncode, run.stdout.replace(directory, "build"), run.stderr

    def test_a_warning_stops_only_our_own_build(self):
        status, _, errors = self.compile_one()
        self.assertEqual(status, 0, errors)
        self.assertRegex(errors, "(?s)-Wdeprecated-declarations.*-Wunused-function")
        self.assertEqual(self.compile_one("WERROR=-Werror")[0], 2)

    def test_a_short_line_for_each_file(self):
        self.assertEqual(self.compile_one()[1], "compile build/common/minimum_versions.o\n")
        self.assertEqual(self.compile_one("-s")[1], "")
        self.assertRegex(self.compile_one("V=1")[1], "(?m)^gcc .* -c -o build/common/minimum_versions.o ")

    @hook.slow
    def test_a_staging_directory_with_a_space(self):
        with tempfile.TemporaryDirectory() as directory:
            other, root = pathlib.Path(directory, "My"), directory + "/My Downloads/it's"
            other.write_text("not ours")
            make("install", "DESTDIR=" + root)
            self.assertIn("usr/local/bin/hookonce", tree(root))
            make("uninstall", "DESTDIR=" + root)
            self.assertEqual([path for path, (_, text) in tree(root).items() if text is not None], [])
            for target in "install", "uninstall":
                with self.assertRaises(subprocess.CalledProcessError):
                    make(target, "PREFIX=" + root)
            self.assertEqual((sorted(os.listdir(directory)), other.read_text()), (["My", "My Downloads"], "not ours"))

    def test_flags(self):
        """CPPFLAGS, CFLAGS and LDFLAGS of the caller stand beside ours, by the environment as dpkg gives them and on the command line."""
        for env, args in (({"CPPFLAGS": "-DA1", "CFLAGS": "-g0", "LDFLAGS": "-Wl,-O1"}, ()), ({}, ("CPPFLAGS=-DA1", "CFLAGS=-g0", "LDFLAGS=-Wl,-O1"))):
            with tempfile.TemporaryDirectory() as folder:
                said = subprocess.run(["make", "-n", "-C", hook.ROOT, "B=" + folder, folder + "/common/buf.o", folder + "/hookonce", *args], check=True, capture_output=True,
                                      text=True, env={"PATH": os.environ["PATH"], **env}).stdout
            compiled = re.search(r"(?m)^gcc .* -c .*/buf\.o .*$", said)[0]
            linked = re.search(r"(?m)^gcc .*-o \S*/hookonce .*$", said)[0]
            for flag in ("-DA1", "-g0", "-Iinclude", "-std=c2x", "-fstack-protector-strong", "-D_FORTIFY_SOURCE=2"):
                self.assertIn(flag, compiled.split())
            for flag in ("-Wl,-O1", "-pie"):
                self.assertIn(flag, linked.split())


@hook.slow
@unittest.skipIf(hook.INSTRUMENTED, "needs a build without sanitizers or coverage")
@unittest.skipUnless(os.path.exists(os.path.join(hook.ROOT, ".git")), "this checkout lacks a repository to clone")
class Clone(hook.Case):
    def test_main_job(self):
        """What git has is enough: cloned by a URL, built and installed, it books a signed payment once."""
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["git", "clone", "-q", "file://" + hook.ROOT, folder + "/hookonce"], check=True)
            subprocess.run(["make", "-s", "-j2", "-C", folder + "/hookonce", "install", "OPT=-O0", "PREFIX=%s/usr" % folder], check=True,
                           stdout=subprocess.DEVNULL, env={**os.environ, "MAKEFLAGS": ""})
            subprocess.run([folder + "/usr/bin/hookonce", "config"], env=self.env, check=True, stdout=subprocess.DEVNULL)
            body = hook.paid("evt_1")
            for word in ("processed", "duplicate"):
                self.assertAnswer(hook.cgi(self.env, hook.signed(body), body, program=folder + "/usr/lib/hookonce/hookonce.fcgi"), 200, word)
        self.assertEqual(self.db.count("ledger_entries"), 1)
