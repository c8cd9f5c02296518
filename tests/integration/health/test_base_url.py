"""Guarantees 9 and 11: a base_url that has worked is tested periodically, and harms nothing."""
import select
import socket
import threading

import alert_case
import hook
import receiver


class BaseUrl(alert_case.Case):
    def setUp(self):
        super().setUp()
        self.response = None  # the web server's own, in place of the responder's
        self.web = receiver.Receiver(lambda request: self.response or self.pass_on(request))
        self.addCleanup(self.web.close)
        self.declare()

    def declare(self, endpoint="", **more):
        self.alerts(endpoint=endpoint, top="base_url = " + self.web.url, **more)

    def pass_on(self, request):
        response = hook.cgi(self.usual_env, hook.variables(request.body, request.command, request.path, dict(request.headers)), request.body)
        return response.status, {}, response.body

    def test_a_url_that_has_never_worked_gets_no_request(self):
        self.response = 404
        self.hookonce("doctor", code=None)
        self.web.requests.clear()
        self.assertEqual((self.tick(), self.tick(), self.web.requests), ([], [], []))

    def test_a_password_a_redirect_and_a_404(self):
        self.ok("doctor")
        for refusal in 401, (301, {"Location": self.server.url + "/sink"}, b""), 404:
            self.response = refusal
            self.assertEqual((self.tick(), self.findings(), self.tick()), ([], [], ["opened url_failing"]))
            self.response = None
            self.assertEqual(self.tick(), ["resolved url_failing"])
            self.elapse(7200)
        self.assertEqual(self.server.requests, [])

    def test_single_failures_and_a_restart_raise_nothing(self):
        self.ok("selftest", "--unsigned", "0")
        for self.response in 404, None, 404, None, 503:
            self.assertEqual(self.tick(), [])
        self.elapse(60)
        self.assertEqual(self.tick(), ["opened url_failing"])

    def test_the_test_leaves_no_trace_and_needs_no_database(self):
        self.ok("doctor")
        self.web.requests.clear()
        self.ok("status", "--check", "--warn-rejected", "1")
        self.assertEqual(([r.body for r in self.web.requests], self.db.count("webhook_answers")), ([b"hookonce-url-check=billing"], 0))
        with socket.create_server(("127.0.0.1", 0)) as database:
            self.declare(database="host=127.0.0.1 port=%d" % database.getsockname()[1])
            self.ok("selftest", "--unsigned", "0")
            self.assertEqual(select.select([database], [], [], 0)[0], [])

    def test_an_application_in_its_place_is_asked_once_an_hour(self):
        self.ok("doctor")
        self.response = 200
        self.web.requests.clear()
        self.assertEqual(([self.tick() for _ in range(4)], len(self.web.requests)), ([[], ["opened url_failing"], [], []], 2))
        self.response = None
        self.elapse(3600)
        self.assertEqual(self.tick(), ["resolved url_failing"])

    def test_an_edit_of_the_url_resolves_nothing_until_the_url_works(self):
        """The hourly pause for an application's response does not delay the test of another URL."""
        self.ok("doctor")
        self.response = 200
        self.assertEqual((self.tick(), self.tick()), ([], ["opened url_failing"]))
        self.alerts(top="base_url = %s/new" % self.web.url)
        self.assertEqual((self.tick(), self.web.requests[-1].path), ([], "/new" + hook.PATH))
        self.response = None
        self.declare()
        self.assertEqual(self.tick(), ["resolved url_failing"])

    def test_doctor_names_a_base_url_that_includes_a_path(self):
        """The responder or the web server may give the 404."""
        for self.response, slash in (None, ""), (404, "/"):
            self.alerts(top="base_url = " + self.web.url + hook.PATH + slash)
            self.assertRegex(self.hookonce("doctor", code=1).stdout, "FAILED +route .* write base_url = %s\n" % self.web.url)
        self.response = None
        self.alerts(top="base_url = %s/webhooks" % self.web.url)
        self.assertRegex(self.hookonce("doctor", code=1).stdout, "FAILED +route .* reaches hookonce, which has no endpoint there")

    def test_doctor_names_a_password_on_the_site(self):
        self.response = 401
        self.assertRegex(self.ok("doctor"), "note +route .*401 asks for a password.* exempt this path")

    def test_doctor_asks_for_the_key(self):
        self.assertNotIn("base_url =", self.ok("doctor", self.web.url + hook.PATH))
        self.alerts()
        self.assertRegex(" ".join(self.ok("doctor", self.web.url + hook.PATH).split()), "note base_url .* add base_url = %s at " % self.web.url)

    def test_the_suggested_key_has_no_login(self):
        self.alerts()
        output = self.ok("doctor", self.web.url.replace("//", "//ann:sesame@") + hook.PATH)
        self.assertNotIn("sesame", output)
        self.assertIn("add base_url = %s at " % self.web.url, output)

    def test_a_route_is_not_tested(self):
        self.ok("doctor")
        self.web.requests.clear()
        self.declare("forward = " + self.web.url + hook.PATH)
        self.tick()
        self.assertEqual(self.web.requests, [])

    @hook.slow
    def test_a_hanging_server_gets_one_request_for_all_endpoints(self):
        self.declare("".join("[endpoint e%d]\npath = /e%d\nprovider = stripe\nsecret = %s\n" % (n, n, hook.SECRET) for n in range(3)))
        self.ok("doctor")
        released = threading.Event()
        self.addCleanup(released.set)
        self.web.answer = lambda request: released.wait() and 200
        self.web.requests.clear()
        self.assertEqual(self.tick(), [])
        self.elapse(60)
        self.assertEqual((self.tick(), len(self.web.requests)), (["opened url_failing"], 2))
