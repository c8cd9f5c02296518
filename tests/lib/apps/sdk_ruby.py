"""The adapters of src/sdk/ruby, for the conformance suite: the gem's function, and the concern as a copied file."""
import pathlib
import shutil
import subprocess

import hook
import stack_apps
from app_databases import MariaDB, PostgreSQL, SQLite
from library_version import VERSION

GEM = pathlib.Path(hook.BUILD, "sdk/packages/hookonce-%s.gem" % VERSION)


class WithGem(stack_apps.Application):
    """Has the built gem, and takes the migration from it."""
    variables, configures_level = {"RAILS_ENV": "production"}, True

    def install(self):
        self.env["GEM_HOME"] = str(self.directory / "gems")
        subprocess.run(["gem", "install", "--local", "--no-document", "--quiet", GEM], env=self.env, check=True, timeout=hook.PATIENCE)
        return ["puma", "--quiet", "--threads", "20", "--bind", "tcp://127.0.0.1:%d" % self.port, shutil.copy(stack_apps.SOURCES / "rails_app.ru", self.directory)]


class Function(WithGem):
    method, library, databases = "function", "active-record", (PostgreSQL, MariaDB, SQLite)
    variables = {**WithGem.variables, "FUNCTION": "1"}
    refuses = dict.fromkeys(("parallel branches", "parallel nested rollback"), "a connection belongs to one thread")


class Concern(stack_apps.Rails):
    method, library, databases = "middleware", "rails", (MariaDB, PostgreSQL, SQLite)
    lacks = {"parallel": "an action has no handle, and each thread takes its own connection"}

    def install(self):
        """A second call needs the function. The copy takes precedence over that library's concern."""
        self.env["RUBYLIB"] = str(pathlib.Path(hook.ROOT, "src/sdk/ruby/lib"))
        return super().install()


ADAPTERS = [Function, Concern]
