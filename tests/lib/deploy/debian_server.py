"""Apache, lighttpd or nginx in Debian's layout, with its own network, processes, /etc and /run, so that setup can configure it."""
import os
import pathlib
import shutil
import subprocess
import tempfile

import hook

ISOLATE = """
mount -t tmpfs tmpfs "$0/layers"; mkdir "$0/layers/upper" "$0/layers/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$0/layers/upper,workdir=$0/layers/work" /etc
for directory in /run /var/log /var/lib/apache2 /var/lib/nginx /var/cache/lighttpd; do mount -t tmpfs tmpfs $directory; done
install -d -o www-data /run/lock /run/hookonce /run/lighttpd /var/log/apache2 /var/log/nginx /var/log/lighttpd /var/cache/lighttpd/uploads
rm -rf /etc/hookonce* /etc/apache2/conf-*/hookonce* /etc/apache2/sites-enabled/* /etc/apache2/mods-enabled/fcgid.* \\
    /etc/nginx/s*/hookonce* /etc/nginx/sites-enabled/* /etc/lighttpd/conf-available/*hookonce* /etc/lighttpd/conf-enabled/*
ip link set lo up; echo ready; read -r end
"""
COMMANDS = {"apache": ". /etc/apache2/envvars; mkdir -p /run/apache2; echo $$ >pid; exec setsid apache2 -DFOREGROUND",
            "lighttpd": "echo $$ >pid; exec lighttpd -D -f /etc/lighttpd/lighttpd.conf",
            "nginx": "echo $$ >pid; exec nginx -g 'daemon off;'"}
PORT = 8080


class DebianServer:
    def __init__(self, name):
        self.name, self.server, self.background = name, None, []
        self.dir = pathlib.Path(tempfile.mkdtemp())
        self.dir.chmod(0o755)
        for directory in "layers", "bin", "share/doc/hookonce":
            (self.dir / directory).mkdir(parents=True)
        for program in "hookonce", "hookonce.fcgi", "hookonce-page.cgi":
            shutil.copy(os.path.join(hook.BUILD, program), self.dir / "bin")
        (self.dir / "share/doc/hookonce/httpd-conf").symlink_to(os.path.join(hook.ROOT, "httpd-conf"))
        self.env = {"PATH": "%s/bin:/usr/sbin:/usr/bin:/sbin:/bin" % self.dir, "SECRET": hook.SECRET, "STATE_DIRECTORY": str(self.dir / "state")}
        self.holder = subprocess.Popen(["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-ec", ISOLATE, self.dir],
                                       env=self.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.holder.stdout.readline() == "ready\n"
        self.init = subprocess.check_output(["pgrep", "-P", str(self.holder.pid)], text=True).strip()

    def close(self):
        self.holder.communicate("\n")  # the end of its first process ends all others
        for process in self.background:
            process.wait(hook.PATIENCE)
        shutil.rmtree(self.dir)

    def command(self, script):
        return ["nsenter", "--target", self.init, "--mount", "--net", "--pid", "env", "-C", self.dir, "sh", "-ec", script]

    def run(self, script, code=0, text=""):
        """Returns the output. code None accepts any exit status."""
        run = subprocess.run(self.command(script), env=self.env, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             timeout=hook.PATIENCE)
        assert code in (None, run.returncode), "%s\nexit status %d:\n%s" % (script, run.returncode, run.stdout)
        return run.stdout

    def spawn(self, script):
        self.background.append(subprocess.Popen(self.command(script), env=self.env, stdin=subprocess.DEVNULL))
        return self.background[-1]

    def write(self, path, text):
        self.run("install -D -m 644 /dev/stdin '%s'" % path, text=text)

    def restart(self):
        if self.server is not None:
            self.run("kill $(cat pid)")
            self.server.wait(hook.PATIENCE)
        self.server = self.spawn(COMMANDS[self.name])
        hook.wait_for(lambda: self.server.poll() is not None or self.request("/")[0], what=self.name)
        assert self.server.poll() is None, self.name + " did not start"

    def request(self, path, *args, host="shop.test"):
        """Returns the status and the body."""
        out = subprocess.run(["nsenter", "--target", self.init, "--net", "curl", "-sg", "-m", str(hook.PATIENCE), "-w", "%{http_code}",
                              "-H", "Host: " + host, *args, "http://127.0.0.1:%d%s" % (PORT, path)], env=self.env, capture_output=True, text=True).stdout
        return int(out[-3:]), out[:-3]
