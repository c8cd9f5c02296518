"""What a worker and a dispatcher with default settings cost while no event arrives, and how long the next event takes.
    [B=BUILD] python3 tests/bench/idle.py [--settle SECONDS] [--seconds SECONDS] [--baseline BUILD]

The builds run at the same time, each on a server of its own. --seconds 3600 measures a whole hour.
"""
import contextlib
import subprocess
import time

import deployment
import hook
from proxy import Proxy
from sink_receiver import Receiver

HOUR, MONTH = 3600, 30 * 24 * 3600
ENDPOINT = "[endpoint {0}]\npath = /{0}\nprovider = stripe\nsecret = %s\n" % hook.SECRET


class Site:
    """A responder, a worker and a dispatcher, which reach their database through a proxy that counts bytes."""

    def __init__(self, stack, build):
        self.server = deployment.Server(stack, "log_statement = all")
        self.db, self.receiver, self.sent = self.server.database(build), Receiver(), []
        self.proxy = stack.enter_context(contextlib.closing(Proxy(self.db.url)))
        env = self.server.site("database = %s\n" % self.proxy.url + ENDPOINT.format("queued") + "mode = async\n"
                               + ENDPOINT.format("forwarded") + deployment.forward_to(self.receiver))
        for command in "worker", "dispatch":
            deployment.start(stack, [build + "/hookonce", command], env=env, stderr=subprocess.DEVNULL)
        self.responder = hook.Responder(env, program=build + "/hookonce.fcgi")
        stack.callback(self.responder.stop)

    def deliver(self, path):
        body = hook.paid(self.sent[-1], "in_%d" % len(self.sent))
        response = self.responder.request(hook.signed(body, path=path), body)
        assert response.status == 200, response
        time.sleep(0.1)  # polling at once would compete with the event for the CPU

    def forward_delay(self):
        began = time.monotonic()
        self.deliver("/forwarded")
        hook.wait_for(lambda: len(self.receiver.deliveries) >= len(self.sent), 120, "the forward")
        return self.receiver.deliveries[-1][1] - began

    def worker_delay(self):
        began = time.time()
        self.deliver("/queued")
        hook.wait_for(lambda: self.db.count("ledger_entries") >= len(self.sent), 120, "the payment")
        return float(self.db.one("SELECT extract(epoch FROM max(processed_at)) FROM webhook_inbox")) - began

    def delays(self):
        """Sends one event to each endpoint."""
        self.sent.append("evt_%d" % len(self.sent))
        delays = {"Delay of the next forward, ms": 1000 * self.forward_delay(), "Delay of the next queued event, ms": 1000 * self.worker_delay()}
        deployment.check_forwards(self.db, self.receiver, self.sent)
        assert self.db.sql("SELECT event_id FROM ledger_entries ORDER BY id") == [(event_id,) for event_id in self.sent]
        return delays

    def take_cost(self, seconds):
        """The cost since the last call, which was so many seconds ago."""
        statements, transactions = self.server.take_counts()
        sent, received = self.proxy.take_traffic()
        return {"Statements an hour": statements / seconds * HOUR, "Transactions an hour": transactions / seconds * HOUR,
                "To the database, GB a month": sent / seconds * MONTH / 1e9, "From the database, GB a month": received / seconds * MONTH / 1e9}


def idle(sites, seconds):
    time.sleep(seconds)
    return {name: site.take_cost(seconds) for name, site in sites.items()}


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--settle", type=deployment.at_least(1), default=65, help="seconds from the last event to the window, in which polling backs off")
    parser.add_argument("--seconds", type=deployment.at_least(1), default=60, help="length of the window; use whole minutes, because some work is done once a minute")
    args = parser.parse_args()
    with deployment.cleanup_stack() as stack:
        sites = {name: Site(stack, build) for name, build in deployment.builds(args).items()}
        for site in sites.values():
            site.delays()
        idle(sites, args.settle)
        results = {name: {**cost, **sites[name].delays()} for name, cost in idle(sites, args.seconds).items()}
    print("Extrapolated from %d s, starting %d s after the last event. Each event had exactly one effect." % (args.seconds, args.settle))
    deployment.print_comparison(results)


if __name__ == "__main__":
    main()
