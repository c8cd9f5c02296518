"""The steps of "Keep your route's URL", and the rules that setup prints, on Debian's web servers."""
import re
from concurrent.futures import ThreadPoolExecutor

import guides
import hook
import kept_url
from kept_url import ROUTE, SITE

PRETTY, SCRIPT = "/stripe/webhook", "/modules/pay/notify.php?a=b.c&d=e+f"
SHOP = 200, "shop"


def printed(heading):
    return [block.replace("https://example.org", SITE).replace("example\\.org", "shop\\.test").replace("example.org", "shop.test").replace("sudo ", "") for block in guides.blocks("shops", heading)]


class Rules:
    def assertTaken(self, name, route):
        """Two copies of an event run the shop once, by a forward."""
        for _ in range(2):
            self.assertRegex("%d %s" % self.notify(name, route), '^200 {"outcome":"\\w+"}\n$')
        self.send_forwards()
        self.assertEqual([(run["forward"], run["seen"][0]) for run in self.runs(name)], [(True, route)])

    def assertOthersReachTheShop(self):
        self.assertEqual(self.web.request(ROUTE), SHOP)
        for request in (ROUTE, "-H", "Origin: https://pay.test"), (ROUTE + "2",), ("/cart.php" + ROUTE[1:],), ("/",), (PRETTY + "2",):
            self.assertEqual(self.notify("evt_other", *request), SHOP, request)

    def assertEachHostBooksItsOwn(self):
        """A staging copy has the same rule and the same secret."""
        hosts = "SHOP.test:8080", "staging.shop.test", "shop.test.staging.shop.test"
        for n, host in enumerate(hosts):
            self.assertEqual(self.notify("evt_host_%d" % n, host=host)[0], 200)
        self.send_forwards()
        self.assertEqual([[(run["host"], run["forward"]) for run in self.runs("evt_host_%d" % n)] for n in range(3)],
                         [[("shop.test", True)], [(hosts[1], False)], [(hosts[2], False)]])

    def test_the_guide_has_the_archive_s_rule(self):
        self.add_endpoint("shop", ROUTE)
        self.web.run("sed -i '1i base_url = %s/cgi-bin/hookonce.fcgi' /etc/hookonce.conf" % SITE)
        rule = self.add_endpoint("shop", ROUTE)
        self.assertNotIn("http:", rule)
        if self.server == "apache":
            self.assertEqual(rule.strip(), printed("Add the front and the rule")[0].strip())

    def test_a_damaged_front(self):
        self.set_rule(self.add_endpoint("stripe", ROUTE))
        self.start_responder()
        self.web.run("sed -i '/^function respond_to_check/,$d' shop/hookonce-front.php")
        self.assertEqual(self.notify("evt_truncated")[0], 503)
        self.assertIn("CRITICAL", self.health())
        self.web.run(": >shop/hookonce-front.php")
        hook.wait_for(lambda: self.web.request("/hookonce-front.php")[0] == 200, what="OPcache to read the file")
        self.web.run("hookonce doctor '%s'" % (SITE + ROUTE), 1)
        self.assertRegex(self.health(), "CRITICAL.*hookonce-front.php is empty")
        if self.server == "apache":
            self.assertEqual((self.notify("evt_empty"), len(self.runs("evt_empty"))), (SHOP, 1))

    def test_front(self):
        doctor, output = printed("Check the rule")
        rules = self.run_setup(printed("Add the endpoint")[1].replace("--start", self.options))
        self.assertIn("success_codes = 200", self.web.run("hookonce config"))
        rules += self.add_endpoint("pretty", PRETTY) + self.add_endpoint("script", SCRIPT)
        routes = {"query": ROUTE + "&order=a%26b", "pretty": PRETTY, "script": SCRIPT}
        for name, route in routes.items():
            self.notify("direct_" + name, route, "-u", "gateway:word")
        self.start_responder()
        self.set_rule(rules)

        self.assertIn(output.strip(), self.web.run(doctor, None))
        self.assertNotIn("rule", self.health())
        before = self.runs("")
        self.web.run("hookonce selftest '%s'" % (SITE + PRETTY))
        self.assertEqual(self.runs(""), before)
        for name, route in routes.items():
            self.assertTaken("evt_" + name, route)
            self.assertEqual(self.notify("direct_" + name, route, "-u", "gateway:word", "-H", "Hookonce-Shop: /cart.php", secret="another"), SHOP)
            without_rule, with_rule = self.runs("direct_" + name)
            self.assertEqual(with_rule, without_rule)
        self.assertOthersReachTheShop()
        self.assertEachHostBooksItsOwn()
        self.assertEqual(self.notify("evt_own", "/hookonce-front.php?HOOKONCE_SHOP=/cart.php", "-H", "Hookonce-Shop: /cart.php")[0], 404)

        with ThreadPoolExecutor(20) as pool:
            self.assertEqual({status for status, _ in pool.map(self.notify, ["burst_%d" % n for n in range(20)])}, {200})
        self.send_forwards()
        self.assertEqual([run["forward"] for run in self.runs("burst_")], [True] * 20)

        self.set_rule(rules.replace(":8080/hookonce/", ":8080/mistyped/"))  # the front controller must not get the offer
        self.assertEqual((self.notify("evt_missed"), len(self.runs("evt_missed"))), (SHOP, 1))
        self.assertIn("the front cannot reach hookonce (status 403)", self.health())
        if self.server != "lighttpd":
            self.web.run("rm shop/hookonce-front.php")
            self.assertEqual(self.notify("evt_no_front"), SHOP)

    def test_the_front_passes_on_the_largest_body(self):
        """hookonce gets all of it within PHP's usual memory_limit, and so can say that it exceeds the endpoint's max_body."""
        rule = self.add_endpoint("pretty", PRETTY)
        self.start_responder()
        self.set_rule(rule)
        self.web.run("head -c 64M /dev/zero >large")
        status, text = self.web.request(PRETTY, "--data-binary", "@%s/large" % self.web.dir, "-H", "Content-Type: application/json", "-H", "Expect:",
                                        "-H", "Hookonce-Test-Signature: 1")
        self.assertEqual(status, 413)
        self.assertIn("body_too_large", text)

    def test_a_renewed_token_is_reported(self):
        route, token = "/cart.php?a=1&secret=%s&b=2", "Kq7Lm2Xw9Rt4Vb8Nc3Hs1Fp5Gj0YaZd6"
        self.web.write("secret", token)
        rule = self.run_setup("hookonce setup --yes %s --provider mailchimp --endpoint list --rule front --secret file:secret --forward '%s'"
                              % (self.options, SITE + route % token))
        self.assertNotIn(token, rule)
        self.start_responder()
        self.set_rule(rule)
        self.assertNotEqual(self.web.request(route % token, "-d", "type=subscribe&first"), SHOP)
        self.send_forwards()
        self.assertEqual(self.web.request(route % "renewed", "-d", "type=subscribe&second"), SHOP)
        self.assertEqual([run["forward"] for run in self.runs("subscribe")], [True, False])
        hook.wait_for(lambda: "[deliveries_rejected]" in self.health(), what="the finding")

    def test_plain(self):
        routes = {"query": ROUTE, "pretty": PRETTY, "script": SCRIPT}
        rules = "".join(self.add_endpoint(name, route, "plain") for name, route in routes.items())
        self.start_responder()
        self.set_rule(rules)
        doctor = printed("Check the rule")[0]
        self.assertRegex(self.web.run(doctor, None), "ok +rule +active: the provider reaches endpoint query; forwards and browsers bypass it")
        for name, route in routes.items():
            self.assertTaken("evt_" + name, route)
        self.assertEqual(self.notify("evt_forged", secret="another"), (400, '{"error":"signature_mismatch"}\n'))
        self.assertOthersReachTheShop()
        self.assertEachHostBooksItsOwn()

        self.set_rule("")
        self.assertEqual(self.notify("evt_back"), SHOP)
        self.assertRegex(self.web.run(doctor, 1), "FAILED +rule +not active")


@hook.slow
class VirtualHost(Rules, kept_url.VirtualHost, hook.Case):
    pass


@hook.slow
class Htaccess(Rules, kept_url.Htaccess, hook.Case):
    def test_cgi_bin_beside_the_document_root(self):
        self.set_rule(self.add_endpoint("stripe", ROUTE).replace(SITE, ""))
        self.web.run("mkdir cgi-bin; mv bin/hookonce.fcgi cgi-bin")
        self.assertTaken("evt_1", ROUTE)

    def test_the_check_tests_the_way_to_the_shop(self):
        """The site's own rule leads to another script than the nearest index.php."""
        rule = self.add_endpoint("pretty", PRETTY) + "RewriteRule ^stripe/ /route.php [L]\n"
        self.web.write("shop/route.php", "<?php http_response_code(400);")
        self.start_responder()
        doctor = "hookonce doctor " + SITE + PRETTY
        self.set_rule(rule)
        self.assertRegex(self.web.run(doctor, 1), "FAILED +rule +the route responds with 400, but with 200")
        self.set_rule(rule.replace("SHOP:" + PRETTY, "SHOP:/route.php"))
        self.assertRegex(self.web.run(doctor, None), "note +rule +the front skips the site's own rewrite.*use rule = plain\nok +rule +active")

    def test_a_rewrite_that_adds_a_parameter(self):
        """The shop gives an unsigned request the same response either way."""
        route, (own_rule,) = "/pay/stripe", guides.blocks("shops", "A URL that the site rewrites")
        self.web.write("shop/notify.php", kept_url.SHOP)
        self.set_rule(self.add_endpoint("pay", route) + self.add_endpoint("query", ROUTE) + self.add_endpoint("script", SCRIPT) + own_rule)
        self.start_responder()
        self.assertEqual(["skips the site's own rewrite" in self.web.run("hookonce doctor '%s'" % (SITE + url), None) for url in (route, ROUTE, SCRIPT)],
                         [True, False, False])
        self.set_rule(self.add_endpoint("pay", route, "plain") + own_rule)
        self.assertTaken("evt_1", route)
        self.assertEqual(self.runs("evt_1")[0]["seen"][5], {"gateway": "stripe"})

    def test_a_server_that_cannot_reach_its_own_name(self):
        """Nothing listens on port 443, and the site redirects to it."""
        lines, exemption = guides.blocks("shops", "A server that cannot reach its own name")
        lines = lines.replace("example.org", "shop.test").replace("127.0.0.1", "127.0.0.1:8080")
        rule = self.add_endpoint("shop", ROUTE).replace(SITE, "http://127.0.0.1:8080")
        self.web.run("cat >lines; sed -i -e '/^rule = /d' -e '/^forward = /{r lines' -e 'd}' /etc/hookonce.conf", text=lines)
        self.start_responder()
        redirect = "RewriteRule ^ https://shop.test%{REQUEST_URI} [R=301,L]\n"
        self.set_rule(rule + redirect)
        self.assertEqual(self.notify("evt_redirected", ROUTE, "-H", "Hookonce-Key: 1")[0], 301)
        self.set_rule(rule + exemption + redirect)
        self.assertRegex(self.web.run("hookonce doctor 'https://shop.test%s'" % ROUTE, None), "ok +rule +active.*the forward's address")
        self.assertTaken("evt_1", ROUTE)
        self.assertNotIn("rule", self.health())


@hook.slow
class Lighttpd(Rules, kept_url.Lighttpd, hook.Case):
    def test_the_front_s_own_path_runs_nothing(self):
        self.set_rule(self.add_endpoint("stripe", ROUTE).replace("url.rewrite-once", "# ") + "url.rewrite-if-not-file := ()")
        self.assertEqual((self.notify("evt_1", "/hookonce-front.php/stripe"), self.runs("evt_1")), ((404, ""), []))


@hook.slow
class Nginx(Rules, kept_url.Nginx, hook.Case):
    def test_paid_memberships_pro_on_one_s_own_server(self):
        section, = guides.blocks("shops", "Paid Memberships Pro")
        setup = re.search(r"`sudo (hookonce setup [^`]*--endpoint shop .*?)`", guides.read("shops"))[1]
        route = re.search(r"forward = https://example.org(.*)", section)[1]
        self.add_endpoint("other", ROUTE)
        self.web.run("cat >>/etc/hookonce.conf", text=section.replace("https://example.org", SITE).replace("whsec_...", hook.SECRET))
        self.set_rule(self.run_setup(setup.replace("--start", self.options)))
        self.start_responder()
        self.assertRegex(self.web.run("hookonce doctor '%s'" % (SITE + route), None), "ok +rule +active: the provider reaches endpoint shop;")
        self.assertEqual(self.notify("evt_1", route), (200, '{"outcome":"accepted"}\n'))

    def test_the_plain_rule_for_a_forward_to_loopback(self):
        url, setup = re.search(r"(?s)`(url = .*?)`.*?`sudo (.*?)`", guides.read("shops").replace("https://example.org", SITE)).groups()
        self.web.run("hookonce setup --yes %s --provider stripe --endpoint billing --secret file:secret --forward http://127.0.0.1:8080/stripe" % self.options)
        self.web.run("cat >>/etc/hookonce.conf", text=url + "\n")
        self.set_rule(self.run_setup(setup.replace("--start", self.options)))
        self.start_responder()
        self.assertRegex(self.web.run("hookonce doctor %s/stripe" % SITE, None), "ok +rule +active")
        self.assertTaken("evt_1", "/stripe")
