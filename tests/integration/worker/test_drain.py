"""Work after the response: under plain CGI behind real web servers, and under FastCGI with continuous load."""
import os
import shutil
import subprocess
import tempfile

import hook
import receiver
import servers
import worker_case
from worker_case import add_receipts, processed

DRAIN = "healthz = on\ndrain = 60s\n"


class Cgi(worker_case.WorkerCase):
    def serve(self, web, at="/etc/hookonce.conf"):
        sink = receiver.Receiver()
        self.addCleanup(sink.close)
        self.addCleanup(lambda: self.assertEqual(web.stop(), []))
        section = "\n[sink app]\ntype = http\nurl = %s\nsecret = %s\n" % (sink.url, "whsec_" + "a2V5" * 8)
        web.configure(self.db, at)
        with open(web.path(at)) as f:
            web.write(at, DRAIN + f.read() + section, 0o640, web.group)
        web.start()
        return web

    def health(self, port, prefix=""):
        self.assertEqual(hook.http(port, method="GET", path=prefix + "/webhooks/healthz").status, 200)

    def drains(self, web, prefix=""):
        """The work cannot begin before the response is complete, and takes several batches."""
        add_receipts(self.db, 14)
        with servers.Lock(self.db, "LOCK invoices"):
            self.health(web.port, prefix)
        hook.wait_for(lambda: self.db.count("outbox", "published_at IS NOT NULL") == 14, what="all messages")

    def test_lighttpd(self):
        self.drains(self.serve(servers.Instance("lighttpd", "lighttpd-cgi.conf")))

    def test_apache(self):
        self.drains(self.serve(servers.Instance("apache", "apache-cgid.conf")))

    @hook.slow
    def test_htaccess(self):
        self.drains(self.serve(servers.shared_host("cgi"), "/home/me/private/hookonce.conf"), "/pay/hookonce.fcgi")

    def test_php(self):
        site = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, site)
        for source, folder in ((hook.FCGI, "/bin"), (servers.CONF + "/hookonce.php", "/public")):
            os.mkdir(site + folder)
            shutil.copy(source, site + folder)
        with open(site + "/first.php", "w") as f:
            f.write("<?php $_SERVER['HOOKONCE_CONF'] = '%s'; $_SERVER['TMPDIR'] = '%s';" % (self.conf, self.env["TMPDIR"]))
        self.configure("async", top=DRAIN)
        port = hook.free_port()
        php = subprocess.Popen(["php", "-d", "auto_prepend_file=%s/first.php" % site, "-S", "127.0.0.1:%d" % port, "-t", site + "/public"],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(php.wait)
        self.addCleanup(php.terminate)
        hook.wait_for(lambda: not hook.port_is_free(port), what="PHP to listen")
        add_receipts(self.db, 14)
        with servers.Lock(self.db, "LOCK invoices"):
            self.health(port, "/hookonce.php")
        hook.wait_for(lambda: processed(self.db) == 14)

    def test_flood(self):
        web = self.serve(servers.Instance("lighttpd", "lighttpd-cgi.conf"))
        add_receipts(self.db, 2000)
        with servers.Lock(self.db, "LOCK invoices"):
            for _ in range(12):
                self.health(web.port)
            hook.wait_for(lambda: len(web.responders()) == 4, 3, "three processes that work and one that waits")
            for pid in web.responders():
                with open("/proc/%d/status" % pid) as f:
                    self.assertTrue(hook.SANITIZED or "Seccomp:\t2" in f.read())
                os.kill(pid, 15)

    def test_no_fork_without_work(self):
        body = hook.paid("evt_1")
        # raw=execve keeps the program's path out of the trace: the checkout may be named clone or fork.
        run = subprocess.run(["strace", "-e", "trace=%process", "-e", "raw=execve", hook.FCGI], input=body, capture_output=True,
                             env={**self.env, **hook.signed(body), "ASAN_OPTIONS": "detect_leaks=0"})
        self.assertIn(b"accepted", run.stdout)
        self.assertNotRegex(run.stderr, b"clone|fork")


class FastCgi(worker_case.WorkerCase):
    def load(self, count):
        """Deliveries for two sites in turn: gathering always leaves one over."""
        other = shutil.copy(self.conf, self.conf + "2")
        self.addCleanup(os.unlink, other)
        r = self.responder()
        bodies = [hook.paid("new_%d" % n, "in_new_%d" % n) for n in range(count)]
        for s in r.together([(hook.signed(b, HOOKONCE_CONF=(self.conf, other)[n % 2]), b) for n, b in enumerate(bodies)]):
            self.addCleanup(s.close)
        return r

    def test_stop(self):
        self.configure("sync")
        with servers.Lock(self.db, "LOCK invoices"):
            r = self.load(20)
            hook.wait_for(lambda: self.db.one(worker_case.WAITING) == "1")
            r.processes[0].terminate()
        self.assertEqual(r.stop(), [0])
        self.assertEqual(processed(self.db), 2, "the two that were accepted")

    def test_drain_is_not_starved(self):
        self.configure("sync", top=DRAIN)
        worker_case.fail_with(self.db, "PERFORM pg_sleep(0.05)")
        add_receipts(self.db, 1)
        self.load(8)
        hook.wait_for(lambda: processed(self.db) == 9)
        self.assertEqual(self.db.one("SELECT event_id FROM webhook_inbox ORDER BY processed_at DESC"), "new_7")
