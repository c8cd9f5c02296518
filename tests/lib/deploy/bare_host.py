"""A host whose file system has only a C library, from conda-forge's copies of the packages of CentOS and AlmaLinux."""
import os
import shutil

import conda
from host import Host, ME, load_modules

# This machine's Apache enters the host after it has loaded its own libraries.
SITE = """
ServerName example.com
Listen 127.0.0.1:%(port)d
PidFile %(root)s/run/apache2.pid
DefaultRuntimeDir %(root)s/run
ErrorLog %(root)s/var/log/apache2/error.log
ChrootDir %(root)s
User #%(user)d
Group #%(user)d
%(modules)s
TypesConfig /dev/null
ScriptAlias /cgi-bin/ /home/me/public_html/cgi-bin/
<Directory /home/me/public_html>
    AllowOverride AuthConfig FileInfo Indexes Limit
</Directory>
"""
MODULES = "mpm_prefork authn_core authn_file authz_core authz_user auth_basic alias mime env setenvif cgi".split()


class BareHost(Host):
    """Its release is a package such as sysroot_linux-64=2.17."""

    def install(self, release, packages):
        libraries, = conda.install(conda.CACHE / release.replace("=", "-"), release).glob("*-conda-linux-gnu/sysroot/lib64")
        for directory in ("lib64", "bin", "etc", "proc", "dev", "tmp", "var/tmp"):
            os.makedirs(self.path(directory))
        for directory in ("tmp", "var/tmp"):
            os.chmod(self.path(directory), 0o1777)
        for library in libraries.glob("*.so.?"):
            shutil.copy(library, self.path("lib64"))
        os.symlink("lib64", self.path("lib"))

    def apache(self, port):
        self.write("etc/site.conf", SITE % {"port": port, "root": self.dir, "user": ME, "modules": load_modules(MODULES)})
        return ["/usr/sbin/apache2", "-f", self.path("etc/site.conf")]
