"""Guarantee 1: a cut or dropped body is never acknowledged, so the provider's retry is the event."""
import contextlib
import glob
import itertools
import os
import re
import shutil
import socket
import subprocess
import unittest

import hook
import servers
from scheme_case import FORM, Shape, mac

TOKEN = "Aq8sLk2mZx7Vb4Nc9Rt5"
SECTION = "[endpoint %s]\npath = /webhooks/%s\nprovider = hmac\nsecret = " + TOKEN + "\nheader = X-Token\nid = header:X-Id\ntype = is:t\n"
ENDPOINTS = SECTION % ("signed", "signed") + SECTION % ("token", "token") + "signed = none\n"
MULTIPART = "multipart/form-data; boundary=b"
DOCUMENTS = {"application/json": b'{"a": "%s"}', "text/xml": b"<a>%s</a>",
             MULTIPART: b'--b\r\nContent-Disposition: form-data; name="a"\r\n\r\n%s\r\n--b--\r\n'}
TEXTS = {"text/plain": b"%s", FORM: b"a=%s"}
CHUNKED = {"length": False, "HTTP_TRANSFER_ENCODING": "chunked"}


class Rule(Shape):
    def post(self, body, kind, **more):
        request = {"path": "/webhooks/token", "CONTENT_TYPE": kind, "HTTP_X_TOKEN": TOKEN, "HTTP_X_ID": kind, **more}
        return hook.cgi(self.env, hook.variables(body, **request), body)

    def test_a_document_needs_its_end(self):
        self.write_conf(ENDPOINTS)
        for kind, body in DOCUMENTS.items():
            for part in b"", body[:-4]:
                self.assertAnswer(self.post(part, kind), 400, "body_short")
            self.assertAnswer(self.post(body, kind, **CHUNKED), 200, "ignored")

    def test_text_needs_a_length_or_a_signature(self):
        self.write_conf(ENDPOINTS)
        for kind, body in TEXTS.items():
            self.assertAnswer(self.post(body, kind, **CHUNKED), 411, "body_undelimited")
            self.assertAnswer(self.post(body, kind), 200, "ignored")
            self.assertAnswer(self.post(body, kind, path="/webhooks/signed", HTTP_X_TOKEN=mac(TOKEN, body).hex(), **CHUNKED), 200, "ignored")

    def test_an_upload_that_the_server_has_abandoned(self):
        """Apache closes the program's output when an upload breaks. What has arrived by then may look whole."""
        self.write_conf(ENDPOINTS)
        body, (reader, output) = b"{}", os.pipe()
        request = hook.variables(body, path="/webhooks/token", CONTENT_TYPE="application/json", HTTP_X_TOKEN=TOKEN, HTTP_X_ID="1", **CHUNKED)
        os.close(reader)
        subprocess.run([hook.FCGI], env={**self.env, **request}, input=body, stdout=output, stderr=subprocess.DEVNULL, timeout=hook.PATIENCE)
        os.close(output)
        self.assertEqual(self.db.count("webhook_inbox"), 0)
        self.assertAnswer(hook.cgi(self.env, request, body), 200, "ignored")

    def test_the_status_is_one_that_the_sender_retries(self):
        self.write_conf(ENDPOINTS + "retry_on = 5xx\n")
        self.assertAnswer(self.post(b"{", "application/json"), 503, "body_short")

    def test_a_cloudevent_in_binary_mode(self):
        self.write_conf("[endpoint c]\npath = /webhooks/token\nprovider = cloudevents\nsecret = %s\n" % TOKEN)
        headers = {"Authorization": "Bearer " + TOKEN, "Ce-Specversion": "1.0", "Ce-Id": "1", "Ce-Source": "/s", "Ce-Type": "t"}
        self.assertAnswer(self.post(b'{"a"', "application/json", headers=headers), 400, "body_short")
        self.assertAnswer(self.post(b'{"a": 1}', "application/json", headers=headers), 200, "ignored")


@hook.slow
@unittest.skipIf(os.getuid() != 0, "the servers need root to change their user")
class Servers(hook.Case):
    def serve(self, kind, conf, prefix="", **more):
        self.web, self.prefix, self.ids = servers.Instance(kind, conf, **more), prefix, itertools.count()
        self.addCleanup(self.web.stop)
        self.web.write("/etc/hookonce.conf", "database = %s\n%s" % (self.db.url, ENDPOINTS), 0o640, self.web.group)
        self.web.start()

    def post(self, body, kind, chunked, broken=False, event=None, endpoint="token"):
        """Returns the outcome or the reason; nothing for a broken upload."""
        head = "POST %s/webhooks/%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: %s\r\nX-Token: %s\r\nX-Id: %s\r\n%s\r\n\r\n" % (
            self.prefix, endpoint, kind, TOKEN if endpoint == "token" else mac(TOKEN, body).hex(), event or next(self.ids),
            "Transfer-Encoding: chunked" if chunked else "Content-Length: %d" % len(body))
        wire = servers.chunks(body) if chunked else body
        with socket.create_connection(("127.0.0.1", self.web.port), hook.PATIENCE) as s, s.makefile("rb") as response:
            with contextlib.suppress(ConnectionError):  # the response may come first
                s.sendall(head.encode() + (wire[:len(wire) // 2] if broken else wire))
            if not broken:
                return servers.plain(hook.Answer(response.read())).word
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_WR)
                self.assertNotRegex(response.read(), b"^HTTP/1.1 2")

    def check(self, kinds={**DOCUMENTS, **TEXTS}, codings=(False, True)):
        """After a broken upload, the retry is stored whole, as the event's first delivery."""
        self.db.empty("webhook_inbox")
        for n, (kind, chunked) in enumerate(itertools.product(kinds, codings)):
            with self.subTest(kind=kind, chunked=chunked):
                body = kinds[kind] % (b"x" * 120000 + b"END")
                self.post(body, kind, chunked, broken=True, event="e%d" % n)
                self.assertEqual(self.post(body, kind, chunked, event="e%d" % n), "ignored")
        self.assertEqual(self.db.count("webhook_inbox", "deliveries = 1 AND payload::text LIKE '%xEND%'"), len(kinds) * len(codings))

    def check_all(self):
        self.check()
        self.assertEqual(self.post(b'{"the sender": "forgot a brace"', "application/json", False), "ignored")
        self.assertEqual([self.post(b"", kind, False) for kind in (FORM, "application/json")], ["ignored"] * 2)

    def test_mod_cgid(self):
        self.serve("apache", "apache-cgid.conf")
        self.check_all()

    def test_mod_cgi(self):
        self.serve("apache", "apache-cgid.conf", edit=lambda text: re.sub("ScriptSock.*", "", text).replace("cgid", "cgi").replace("mpm_event", "mpm_prefork"))
        self.check_all()

    def test_mod_proxy_fcgi_without_buffering(self):
        self.serve("apache", "apache-proxy-fcgi.conf", spawned=True, group="nogroup", edit=lambda text: re.sub("SetInputFilter.*|SetEnv proxy.*", "", text))
        self.check_all()

    def test_lighttpd(self):
        self.serve("lighttpd", "lighttpd-cgi.conf")
        self.check_all()

    def test_nginx(self):
        self.serve("nginx", "nginx.conf", spawned=True, group="nogroup")
        self.check_all()

    def test_mod_fcgid_is_exempt_from_a_site_s_limit(self):
        self.serve("apache", "apache-fcgid.conf", edit=lambda text: text + "<Location />\nLimitRequestBody 50000\n</Location>\n")
        self.check_all()

    def test_mod_fcgid_under_a_limit(self):
        self.serve("apache", "apache-fcgid.conf", edit=lambda text: re.sub("SetEnvIf.*", "", text).replace("LimitRequestBody 0", "LimitRequestBody 50000"))
        for kinds, chunked in (DOCUMENTS, True), (DOCUMENTS, False), (TEXTS, False):
            for kind, body in kinds.items():
                self.assertEqual(self.post(body % (b"x" * 70000), kind, chunked), "body_short", kind)
        self.assertEqual(self.db.count("webhook_inbox"), 0)

    def test_php_fpm(self):
        self.serve("apache", "apache-proxy-fcgi.conf", "/hookonce.php", edit=lambda text: text.partition("# --- hookonce")[0] + (
            "DocumentRoot /var/www/html\n<Directory /var/www/html>\nAllowOverride All\nSetEnv HOOKONCE_CONF /etc/hookonce.conf\n"
            "SetHandler proxy:unix:/run/fpm.sock|fcgi://localhost\n</Directory>\n"))
        web = self.web
        os.mkdir(web.path("/var/www/bin"))
        shutil.copy(hook.FCGI, web.path("/var/www/bin"))
        web.write("/var/www/html/hookonce.php", web.shipped("hookonce.php"))
        pool = "[global]\nerror_log = /var/log/fpm\n[www]\nuser = www-data\nlisten = /run/fpm.sock\nlisten.owner = www-data\npm = static\npm.max_children = 1\n"
        web.spawner = web.run([glob.glob("/usr/sbin/php-fpm*")[0], "-F", "-y", web.write("/etc/fpm.conf", web.own(pool))])
        hook.wait_for_socket(web.path("/run/fpm.sock"))
        readable = {kind: body for kind, body in {**DOCUMENTS, **TEXTS}.items() if kind != MULTIPART}
        self.check(readable, [False])
        self.assertEqual(self.post(b"", FORM, False), "ignored")
        for endpoint in "token", "signed":
            self.assertEqual(self.post(b"x" * 30000, "text/plain", True, endpoint=endpoint), "body_short")
            self.assertEqual(self.post(DOCUMENTS[MULTIPART], MULTIPART, False, endpoint=endpoint), "body_short")
        web.write("/var/www/html/.htaccess", "SetEnv proxy-sendcl 1\n")  # as the troubleshooting guide advises
        self.check(readable, [True])
