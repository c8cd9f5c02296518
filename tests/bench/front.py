"""The time that the front adds to a response, under Apache and PHP-FPM. Needs root.
    [ROUNDS=N] pytest-3 -s tests/bench/front.py
The plain rule and the front take turns on one server, with a new event in each request. Forwards are not sent."""
import os
import statistics

import hook
import kept_url

ROUNDS = int(os.environ.get("ROUNDS", 101))


class Front(kept_url.Htaccess, hook.Case):
    def test_response_times(self):
        cgi = "/cgi-bin/hookonce.fcgi/hookonce/"
        ways = {"fastcgi_plain": ("plain", "", ""), "fastcgi_front": ("front", "", ""),
                "cgi_plain": ("plain", "/hookonce/", cgi), "cgi_front": ("front", "/hookonce/", cgi),
                "started_by_front": ("front", kept_url.SITE, "")}
        rules = "".join(self.add_endpoint(name, "/" + name, rule).replace(old, new) for name, (rule, old, new) in ways.items())
        self.web.run("mkdir shop/cgi-bin; cp bin/hookonce.fcgi shop/cgi-bin; sed -i /^drain/d /etc/hookonce.conf")
        self.start_responder()
        self.set_rule(rules)
        times = {name: [] for name in ways}
        for n in range(ROUNDS):
            for name in ways:
                _, seconds = self.notify("evt_%d" % n, "/" + name, "-o", "/dev/null", "-w", "%{time_total}%{http_code}")
                times[name].append(float(seconds) * 1000)
        self.assertEqual(self.db.count("webhook_inbox"), ROUNDS * len(ways))
        for name in ways:
            print("%-17s median %.1f ms" % (name, statistics.median(times[name])))
