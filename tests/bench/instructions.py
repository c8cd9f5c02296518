"""PostgreSQL's instructions per event, by kind of event and size of batch; counted by callgrind.
    python3 tests/bench/instructions.py [--baseline BUILD] [--only REGEX]

A server under callgrind is so slow that a responder would stop batching. So each build's session is first recorded with an
ordinary server, and then replayed without its timeouts. The counts include BEGIN and COMMIT, but not the kernel.
"""
import argparse
import contextlib
import glob
import itertools
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../lib"))

import hook  # noqa: E402

KINDS = {"payment": "invoice.paid", "ignored": "plan.updated", "duplicate": "invoice.paid", "bound function": "order.booked",
         "mode async": "invoice.paid"}
CELLS = [*itertools.product(KINDS, (1, 4, 16)), ("storm of duplicates", 16)]
WARM_UP = 8  # round trips, after which PostgreSQL has settled on a plan
EVENTS = 32  # counted in each cell
EVENT = json.loads(hook.fixture("2025-03-31.basil/05-invoice.paid.json"))
MARK = b"SELECT pg_sleep(0)\0"  # callgrind writes its counts when this function is called
SOCKET = "/.s.PGSQL.5432"


def message(stream):
    head = stream.read(5)
    return head + stream.read(struct.unpack("!I", head[1:])[0] - 4) if head else b""


class Recorder:
    """Relays one session, and keeps the client's messages."""

    def __init__(self, server, directory):
        self.messages = []
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(directory + SOCKET)
        self.listener.listen()
        threading.Thread(target=self.relay, args=(server + SOCKET,), daemon=True).start()

    def relay(self, path):
        client, server = self.listener.accept()[0], socket.socket(socket.AF_UNIX)
        server.connect(path)
        threading.Thread(target=lambda: [client.sendall(data) for data in iter(lambda: server.recv(65536), b"")], daemon=True).start()
        stream = client.makefile("rb")
        length = stream.read(4)
        self.startup = length + stream.read(struct.unpack("!I", length)[0] - 4)
        server.sendall(self.startup)
        for one in iter(lambda: message(stream), b""):
            self.messages.append(one)
            server.sendall(one)

    def take(self):
        taken, self.messages = self.messages, []
        return taken


def round_trips(messages):
    return sum(one[:1] in (b"S", b"Q") for one in messages)


class Sender:
    """Sends batches to a responder. steps has the messages of each, and the cell in which it counts or None."""

    def __init__(self, responder, recorder):
        self.responder, self.recorder, self.serial, self.steps = responder, recorder, itertools.count(10000), []

    def new(self, kind):
        n = next(self.serial)
        event = {**EVENT, "id": "evt_%d" % n, "type": KINDS.get(kind, "invoice.paid"), "data": {"object": {**EVENT["data"]["object"], "id": "in_%d" % n}}}
        body = json.dumps(event, indent=2).encode()
        return hook.signed(body, path="/async" if kind == "mode async" else "/sync"), body

    def send(self, requests, cell=None):
        """Returns whether the requests took one round trip."""
        assert {response.status for response in self.responder.answers(requests)} == {200}
        messages = self.recorder.take()
        self.steps.append((messages, cell if round_trips(messages) == 1 else None))
        return round_trips(messages) == 1

    def fill(self, kind, size):
        known = [self.new(kind) for _ in range(size)] if "duplicate" in kind else None
        full = 0
        while full < WARM_UP + EVENTS // size:
            if kind == "duplicate":
                self.send([self.new("ignored")])  # prevents a storm
            full += self.send(known or [self.new(kind) for _ in range(size)], (kind, size) if full >= WARM_UP else None)


def record(build, server):
    """Creates the databases "recorded" and "replayed", and runs a session in the first."""
    hook.psql(server, "DROP DATABASE IF EXISTS recorded WITH (FORCE); DROP DATABASE IF EXISTS replayed; CREATE DATABASE replayed")
    subprocess.run([build + "/hookonce", "migrate", "--database", server + " dbname=replayed"], check=True, stdout=subprocess.DEVNULL)
    hook.psql(server + " dbname=replayed", hook.include(HERE, "bound.sql"))
    hook.psql(server, "CREATE DATABASE recorded TEMPLATE replayed")
    with tempfile.TemporaryDirectory() as directory, tempfile.NamedTemporaryFile("w") as conf:
        recorder = Recorder(re.search(r"host=(\S+)", server)[1], directory)
        conf.write("database = host=%s user=postgres dbname=recorded\n" % directory)
        for mode in "sync", "async":
            conf.write("[endpoint %s]\npath = /%s\nmode = %s\nprovider = stripe\nsecret = %s\n" % (mode, mode, mode, hook.SECRET))
        conf.flush()
        sender = Sender(hook.Responder(hook.environment(HOOKONCE_CONF=conf.name), program=build + "/hookonce.fcgi"), recorder)
        try:
            for cell in CELLS:
                sender.fill(*cell)
        finally:
            sender.responder.stop()
    return recorder.startup.replace(b"recorded", b"replayed"), sender.steps


def without_timeouts(one):
    """A short Bind message has the transaction's limits, in milliseconds. Zero is no limit."""
    if one[:1] != b"B" or len(one) > 200:
        return one
    return re.sub(rb"(?<=\0\0\0[\1-\5])\d{1,5}(?=\0)", lambda number: b"0" * len(number[0]), one)


@contextlib.contextmanager
def under_callgrind(directory, server, dump="--dump-before=pg_sleep"):
    postgres = hook.psql(server, "SELECT setting FROM pg_config WHERE name = 'BINDIR'")[0][0] + "/postgres"
    hook.cluster("stop", directory)
    user = {"user": "postgres", "group": "postgres"} if os.getuid() == 0 else {}
    with subprocess.Popen(["valgrind", "-q", "--tool=callgrind", dump, "--callgrind-out-file=%s/counts.%%p" % directory,
                           postgres, "-D", directory + "/data", "-c", "log_min_messages=panic"], cwd="/", **user) as process:
        try:
            hook.wait_for(lambda: subprocess.run(["pg_isready", "-q", "-d", server]).returncode == 0, 120)
            yield
        finally:
            process.terminate()


class Replay:
    """A session with the server under callgrind."""

    def __init__(self, directory, startup):
        self.directory, self.socket = directory, socket.socket(socket.AF_UNIX)
        self.socket.connect(directory + "/sock" + SOCKET)
        self.stream = self.socket.makefile("rb")
        self.exchange(startup, 1)

    def exchange(self, data, trips):
        self.socket.sendall(data)
        while trips > 0:
            one = message(self.stream)
            assert one[:1] not in (b"", b"E"), one
            trips -= one[:1] == b"Z"

    def send(self, messages):
        """Returns the counts that callgrind has written meanwhile."""
        self.exchange(b"".join(map(without_timeouts, messages)), round_trips(messages))
        counts = []
        for path in sorted(glob.glob(self.directory + "/counts.*.*"), key=lambda path: int(path.rsplit(".", 1)[1])):
            with open(path) as f:
                counts.append(int(re.search(r"^summary: (\d+)", f.read(), re.M)[1]))
            os.remove(path)
        return counts

    def mark(self):
        """Returns the instructions since the previous mark."""
        return self.send([b"Q" + struct.pack("!I", 4 + len(MARK)) + MARK])[-1]

    def close(self):
        self.stream.close()
        self.socket.close()


def replay(directory, startup, steps):
    """Returns the instructions per event in each cell."""
    totals = dict.fromkeys(CELLS, 0)
    with contextlib.closing(Replay(directory, startup)) as session:
        for cell, group in itertools.groupby(steps, lambda step: step[1]):
            if cell is not None:
                session.mark()
            for messages, _ in group:
                session.send(messages)
            if cell is not None:
                with_mark = session.mark()
                totals[cell] += with_mark - session.mark()
    return {cell: total / EVENTS for cell, total in totals.items()}


def measure(build):
    directory = tempfile.mkdtemp(dir="/var/tmp")
    os.chmod(directory, 0o755)
    server = subprocess.check_output([hook.TESTS + "/tools/cluster.sh", "start", directory, "fsync = off", "autovacuum = off"], text=True).strip()
    try:
        session = record(os.path.abspath(build), server)
        with under_callgrind(directory, server):
            return replay(directory, *session)
    finally:
        hook.cluster("stop", directory)
        shutil.rmtree(directory)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", help="build directory to compare with")
    parser.add_argument("--only", default="", help='regular expression for names such as "payment 16"')
    options = parser.parse_args()
    CELLS[:] = [cell for cell in CELLS if re.search(options.only, "%s %d" % cell)]
    current, before = measure(hook.BUILD), options.baseline and measure(options.baseline)
    for cell in CELLS:
        compared = " | %5.0f thousand | %.3f x" % (before[cell] / 1000, current[cell] / before[cell]) if before else ""
        print("%-20s %2d: %5.0f thousand%s" % (*cell, current[cell] / 1000, compared))


if __name__ == "__main__":
    main()
