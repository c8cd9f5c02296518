"""An operator's and a reader's visit behind each real web server: with the shipped login, and with a login of the site's own,
set up as operate/dashboard.md describes. test_topologies.py adds a proxy in front, and test_plain_http.py requests from outside."""
import base64
import http.cookiejar
import re
import shutil
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import hook
import servers
from action_case import ActionCase
from dashboard_case import PROGRAM, Forms, Page
from receiver import Receiver

APACHE_MODULES = "".join("LoadModule {0}_module /usr/lib/apache2/modules/mod_{0}.so\n".format(name)
                         for name in ("request", "session", "session_cookie", "auth_form"))
# Like the modules for OpenID Connect and SAML, this login keeps a session in a cookie, and sets REMOTE_USER.
APACHE_SESSION = """<If "true">
        AuthType form
        AuthName staff
        AuthFormProvider file
        AuthUserFile /etc/hookonce.staff
        Session On
        SessionCookieName session path=/
    </If>"""
APACHE_SIGN_IN = """<Location /sign-in>
    SetHandler form-login-handler
    Require all granted
    AuthType form
    AuthName staff
    AuthFormProvider file
    AuthUserFile /etc/hookonce.staff
    AuthFormLoginSuccessLocation /hooks/log
    Session On
    SessionCookieName session path=/
</Location>
"""
# As for oauth2-proxy or Authelia, which nginx asks about each request.
NGINX_SESSION = "auth_request /session; auth_request_set $staff $upstream_http_x_user; fastcgi_param REMOTE_USER $staff;\n"
NGINX_ASKS = 'location = /session { internal; proxy_pass %s; proxy_pass_request_body off; proxy_set_header Content-Length ""; }\n'


def basic(name, password="pw"):
    return {"Authorization": "Basic " + base64.b64encode(("%s:%s" % (name, password)).encode()).decode()}


class Visitor:
    """A browser's requests to one server, with its cookies."""

    def __init__(self, web, headers=()):
        self.origin = "http://127.0.0.1:%d" % web.port
        self.headers = {"Origin": self.origin, "Sec-Fetch-Site": "same-origin", **dict(headers)}
        self.cookies = http.cookiejar.CookieJar()
        self.client = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(self.cookies))

    def request(self, path, **form):
        data = urllib.parse.urlencode(form, True).encode() if form else None
        try:
            response = self.client.open(urllib.request.Request(self.origin + path, data, self.headers), timeout=hook.PATIENCE)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.read().decode()

    def with_session(self, value):
        self.cookies.set_cookie(http.cookiejar.Cookie(0, "session", value, None, False, "127.0.0.1", False, False, "/", True,
                                                      False, None, True, None, None, {}))
        return self

    def post(self, **form):
        token, = (cookie.value for cookie in self.cookies if cookie.name == "hookonce_page")
        return self.request("/hooks/do", **form, token=token)


class Case(ActionCase):
    def start(self, kind, conf, edit=None):
        web = servers.Instance(kind, conf, edit=edit)
        self.addCleanup(web.stop)
        shutil.copy(PROGRAM, web.path("/usr/local/lib/hookonce/"))
        web.configure(self.db, edit=lambda text: "dashboard_operators = anna\n" + text)
        digest = subprocess.check_output(["openssl", "passwd", "-apr1", "pw"], text=True)
        web.write("/etc/hookonce.staff" if edit else "/etc/hookonce.users", "anna:%sben:%s" % (digest, digest))
        script = web.write("/etc/spawn-fcgi.sh", web.own(web.shipped("spawn-fcgi.sh")))
        web.spawner = web.run(["sh", script, "dashboard"], env={"HOOKONCE_USER": "nobody", "HOOKONCE_GROUP": "www-data"})
        hook.wait_for_socket(web.path("/run/hookonce/page.sock"), hook.PATIENCE)
        web.start()
        return web

    def without(self, pattern, text, replacement=""):
        """Replaces lines that the guide names, which the shipped file must have."""
        edited, count = re.subn(pattern, lambda match: replacement, text)
        self.assertGreater(count, 0, pattern)
        return edited

    def check(self, operator, reader, *strangers):
        self.dead_events("evt_1")
        page = "/hooks/event?id=evt_1"
        for stranger in strangers:
            status, text = stranger.request(page)
            self.assertEqual((status, "broken" in text), (401, False))

        form = dict(Forms(operator.request(page)[1]).buttons)["Retry now"]
        status, text = reader.request(page)
        self.assertEqual((status, "broken" in text, Forms(text).buttons), (200, True, []))
        self.assertEqual(reader.post(**form)[0], 403)
        self.assertEqual(self.db.count("hookonce_actions", "command <> 'migrate'"), 0)

        status, text = operator.post(**form)
        self.assertEqual((status, "Done. This page shows the event as it is now." in Page(text).notices), (200, True), text)
        self.assertEqual(self.db.sql("SELECT who, changed FROM hookonce_actions WHERE command <> 'migrate'"), [("anna", "1")])
        self.assertIn("evt_1", reader.request("/hooks/export?format=csv")[1])

    def check_passwords(self, web):
        self.check(Visitor(web, basic("anna")), Visitor(web, basic("ben")), Visitor(web), Visitor(web, basic("anna", "wrong")))


class ShippedLogin(Case):
    def check_removal(self, kind, conf):
        web = self.start(kind, conf)
        self.check_passwords(web)
        subprocess.run(["sed", "-i", "/^ben:/d", web.path("/etc/hookonce.users")], check=True)
        self.assertEqual([Visitor(web, basic(name)).request("/hooks/log")[0] for name in ("anna", "ben")], [200, 401])

    def test_apache(self):
        self.check_removal("apache", "page-apache-socket.conf")

    def test_lighttpd(self):
        self.check_removal("lighttpd", "page-lighttpd-socket.conf")

    def test_nginx(self):
        self.check_removal("nginx", "page-nginx.conf")


class OwnLogin(Case):
    def test_apache_with_a_session(self):
        def edit(text):
            text = self.without(r'(?s)<If "true">.*?</If>', text, APACHE_SESSION)
            return text.replace("# --- hookonce\n", APACHE_MODULES + APACHE_SIGN_IN)
        web = self.start("apache", "page-apache-socket.conf", edit)
        anna, ben = Visitor(web), Visitor(web)
        for visitor, name in (anna, "anna"), (ben, "ben"):
            self.assertIn("Audit log", visitor.request("/sign-in", httpd_username=name, httpd_password="pw")[1])
        self.check(anna, ben, Visitor(web), Visitor(web, basic("anna", "wrong")))

    def test_nginx_with_single_sign_on(self):
        def identify(request):
            name = {"session=1": "anna", "session=2": "ben"}.get("".join(re.findall(r"session=\d", request.headers.get("Cookie", ""))))
            return (200, {"X-User": name}, b"") if name else 401
        provider = Receiver(identify)
        self.addCleanup(provider.close)

        def edit(text):
            text = self.without(r"(?m)^ *(auth_basic|fastcgi_param HOOKONCE_USERS).*\n", text)
            text = self.without(r"fastcgi_param REMOTE_USER .*\n", text, NGINX_SESSION)
            return text.replace("# --- hookonce\n", NGINX_ASKS % provider.url)
        web = self.start("nginx", "page-nginx.conf", edit)
        reader = Visitor(web, basic("anna")).with_session("2")  # the name that a browser sends does not count
        self.check(Visitor(web).with_session("1"), reader, Visitor(web, basic("anna")), Visitor(web).with_session("3"))

    def test_lighttpd_with_another_backend(self):
        def edit(text):
            text = self.without(r'(?m)^ *"docroot" .*HOOKONCE_USERS.*\n', text)
            return self.without(r"auth\.backend = .*\n.*auth\.backend\.htpasswd.*", text,
                                'auth.backend = "plain"\nauth.backend.plain.userfile = "/etc/hookonce.plain"')
        web = self.start("lighttpd", "page-lighttpd-socket.conf", edit)
        web.write("/etc/hookonce.plain", "anna:pw\nben:pw\n")
        self.check_passwords(web)
