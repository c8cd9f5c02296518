"""Packets are dropped, and name servers are silent. Each such test has its own network namespace, with only a loopback."""
import os
import subprocess
import sys
import tempfile
import unittest

import hook
import pooler
import postgres
import tcp_server

needs_namespaces = unittest.skipIf(os.geteuid() != 0 or subprocess.run(["unshare", "-nm", "true"], capture_output=True).returncode,
                                   "needs root and the right to create namespaces")

# 127.0.0.1 reads nothing. 127.0.0.2 gives every name the address 127.0.0.1, and no IPv6 address.
NAME_SERVERS = r"""
import socket
silent, working = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
silent.bind(("127.0.0.1", 53))
working.bind(("127.0.0.2", 53))
print(flush=True)
while True:
    query, client = working.recvfrom(512)
    answers = int(query[-4:-2] == b"\0\1")
    working.sendto(query[:2] + b"\x81\x80\0\1\0" + bytes([answers]) + bytes(4) + query[12:]
                   + answers * b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4\x7f\0\0\1", client)
"""


class Keepalive(unittest.TestCase):
    def test_outlasts_the_transaction(self):
        """A pooler with one server session shows what hookonce leaves there. Shorter times of the administrator stay."""
        server = tcp_server.Server()
        self.addCleanup(server.close)
        for idle, left in (7200, ["3", "30", "10"]), (20, []):
            name = server.create()
            server.admin.run("ALTER DATABASE %s SET tcp_keepalives_idle = %d" % (name, idle))
            bouncer = pooler.Pooler("%s port=%d" % (server.tcp, server.port), user=tcp_server.ROLE)
            self.addCleanup(bouncer.close)
            body = hook.paid("evt_1")
            answer = hook.cgi(hook.environment(DATABASE_URL=bouncer.url(name), STRIPE_WEBHOOK_SECRET=hook.SECRET), hook.signed(body), body)
            self.assertEqual(answer.status, 200, answer)
            rows = postgres.Connection(bouncer.url(name)).run("SELECT setting FROM pg_settings WHERE source = 'session' AND name ~ '^tcp' ORDER BY name")
            self.assertEqual([value for value, in rows], left)


class Network(hook.Case):
    def setUp(self):
        holder = subprocess.Popen(["unshare", "-n", "sh", "-ec", "ip link set lo up; echo; read end"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(holder.communicate, b"\n")
        self.assertEqual(holder.stdout.readline(), b"\n")
        self.inside = ["nsenter", "-t", str(holder.pid), "-n"]
        self.server = tcp_server.Server(self.inside)
        self.addCleanup(self.server.close)
        self.name = self.server.create()
        self.url, self.events = self.server.url(self.name, self.server.tcp), 0

    def run_inside(self, *command):
        return subprocess.check_output([*self.inside, *command], text=True)

    def start(self, url, wrap=(), **env):
        r = hook.Responder(hook.environment(DATABASE_URL=url, STRIPE_WEBHOOK_SECRET=hook.SECRET, **env), wrap=[*self.inside, *wrap])
        self.addCleanup(r.stop)
        return r

    def pay(self, r):
        self.events += 1
        return r.deliver(hook.paid("evt_%d" % self.events, invoice="in_%d" % self.events))


@hook.slow
@needs_namespaces
class DroppedPackets(Network):
    def sessions(self):
        """The client's port of each session on TCP."""
        return {port for port, in self.server.admin.run("SELECT client_port FROM pg_stat_activity WHERE client_port > 0")}

    def cut(self):
        """First waits until all data is acknowledged: otherwise the server would retransmit, and not probe."""
        sockets = ("ss", "-Htn", "state", "established", "sport", str(self.server.port))
        hook.wait_for(lambda: all(line.split()[1] == "0" for line in self.run_inside(*sockets).splitlines()))
        self.run_inside("nft", "table ip cut { chain c { type filter hook input priority 0; tcp dport %d drop; tcp sport %d drop; }; }"
                        % (self.server.port, self.server.port))

    def test_interruption(self):
        """The responder gives up its session, and the server learns of that when the network is back."""
        r = self.start(self.url)
        self.assertAnswer(self.pay(r), 200, "processed")
        abandoned = self.sessions()
        self.assertEqual(len(abandoned), 1)
        self.cut()
        self.assertAnswer(self.pay(r), 503)
        self.run_inside("nft", "delete table ip cut")
        self.assertAnswer(self.pay(r), 200, "processed")
        current = self.sessions() - abandoned
        hook.wait_for(lambda: not self.sessions() & abandoned, 45, "the end of the abandoned session")
        self.assertAnswer(self.pay(r), 200, "processed")
        self.assertTrue(self.sessions() & current)

    def test_host_is_gone(self):
        """Nothing responds to the probes, neither a responder nor a pooler. A Unix socket needs none."""
        bouncer = pooler.Pooler("%s port=%d" % (self.server.tcp, self.server.port), user=tcp_server.ROLE, wrap=self.inside)
        self.addCleanup(bouncer.close)
        responders = [self.start(url) for url in (self.url, bouncer.url(self.name), self.server.url(self.name))]
        for r in responders:
            self.assertAnswer(self.pay(r), 200, "processed")
        self.assertEqual(len(self.sessions()), 2)
        self.cut()
        hook.wait_for(lambda: not self.sessions(), 75, "the end of both sessions")
        self.assertAnswer(self.pay(responders[2]), 200, "processed")


@hook.slow
@needs_namespaces
class SilentNameServer(Network):
    def responder_with(self, options, **env):
        conf = tempfile.NamedTemporaryFile("w")
        self.addCleanup(conf.close)
        conf.write("search .\nnameserver 127.0.0.1\nnameserver 127.0.0.2\n" + options)
        conf.flush()
        return self.start(self.server.url(self.name, "db.example.test"),
                          ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$1"', conf.name], **env)

    def test_next_server_is_asked_in_time(self):
        """A timeout of one second that the administrator has chosen stays."""
        servers = subprocess.Popen([*self.inside, sys.executable, "-c", NAME_SERVERS], stdout=subprocess.PIPE)
        self.addCleanup(servers.communicate)
        self.addCleanup(servers.kill)
        self.assertEqual(servers.stdout.readline(), b"\n")
        for options, env, seconds in (("", {}, 2), ("options timeout:9\n", {"RES_OPTIONS": "ndots:1"}, 2),
                                      ("options ndots:1 timeout:1\n", {}, 1), ("", {"RES_OPTIONS": "timeout:1"}, 1)):
            with self.subTest(options=options, env=env):
                r = self.responder_with(options, **env)
                began = hook.idle_time()
                self.assertAnswer(self.pay(r), 200, "processed")
                self.assertLess(hook.idle_time() - began, seconds + 0.7)
