"""Records what a release's programs do in a test, and replays that without them. tests/data/release/README.md says how to record.

A recording is a list of steps. Each has what the programs returned, wrote to the database and the spool, and sent."""
import fcntl
import hashlib
import hmac
import http.client
import json
import lzma
import os
import pathlib
import re
import socket

import hook
import stored_data

DIRECTORY = pathlib.Path(hook.TESTS, "data/release/recordings")
AGAIN = "record this test again with RECORD=1: see tests/data/release/README.md"


def is_wanted() -> bool:
    return bool(os.environ.get("RECORD"))


def read(path: pathlib.Path) -> dict:
    return json.loads(lzma.decompress(path.read_bytes())) if path.exists() else {}


def write(path: pathlib.Path, name: str, value: object) -> None:
    """Replaces one member of a file."""
    DIRECTORY.mkdir(exist_ok=True)
    lock = os.open(DIRECTORY, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parallel tests share the file
        path.write_bytes(lzma.compress(json.dumps(dict(sorted({**read(path), name: value}.items())), indent=1).encode()))
    finally:
        os.close(lock)


def route_id(url: str) -> int:
    """What releases from 1.3.0 on store in hookonce_sinks.route. It depends on the receiver's port."""
    return int.from_bytes(hmac.digest(b"route", url.encode(), hashlib.sha256)[:4], "big") & 0x7fffffff | 1


class Recording:
    """What the recorder and the player share. The arguments are those of releases.Release."""

    def __init__(self, case, release: str, receivers: tuple, part: str):
        self.case, self.receivers = case, receivers
        module, class_name, test = case.id().split(".")[-3:]
        self.path = DIRECTORY / ("%s.%s.json.xz" % (module, release))
        self.name = ("%s::%s %s" % (class_name, test, part)).strip()

    def configured(self, pattern: str) -> list[str]:
        path = pathlib.Path(self.case.env.get("HOOKONCE_CONF", hook.NOWHERE))
        return re.findall(pattern, path.read_text(), re.M) if path.exists() else []

    def spool(self) -> str | None:
        return next(iter(self.configured(r"^spool = (/.*)")), None)

    def placeholders(self) -> dict[str, str]:
        """The texts that depend on the machine or the run, by what a recording has in their place."""
        texts = {"spool": self.spool(), "configuration": self.case.env.get("HOOKONCE_CONF"), "database": self.case.db.name, "host": socket.gethostname()}
        for n, url in enumerate(self.configured(r"^(?:url|forward) = (http://127\.0\.0\.1:.*)")):
            texts["route %d" % n] = str(route_id(url))
        for n, receiver in enumerate(self.receivers):
            texts["receiver %d" % n] = "127.0.0.1:%d" % receiver.server_port
        return {"<<%s>>" % name: text for name, text in texts.items() if text}


class Recorder(Recording):
    def __init__(self, *args):
        super().__init__(*args)
        self.steps = []
        self.case.addCleanup(self.save)

    def step(self, title: str, action):
        before, counts = stored_data.Snapshot(self.case.db, self.spool()), [len(receiver.requests) for receiver in self.receivers]
        step = {"title": title, "result": action(), **stored_data.Snapshot(self.case.db, self.spool()).since(before)}
        step["requests"] = [{"receiver": n, "method": request.command, "path": request.path, "headers": request.headers.items(),
                             "body": request.body.decode("latin-1")}
                            for n, receiver in enumerate(self.receivers) for request in receiver.requests[counts[n]:]]
        step["ended"] = stored_data.now()
        text = json.dumps(step)
        for placeholder, local in self.placeholders().items():
            text = re.sub(r"(?<![\w+-])%s(?![\w+-])" % re.escape(local), placeholder, text)
        self.steps.append(json.loads(text))
        return json.loads(json.dumps(step["result"]))

    def save(self) -> None:
        if self.steps:
            write(self.path, self.name, self.steps)


class Player(Recording):
    def __init__(self, *args):
        super().__init__(*args)
        self.steps, self.shift = read(self.path).get(self.name, []), None

    def step(self, title: str, action):
        self.case.assertEqual([title], [step["title"] for step in self.steps[:1]], AGAIN)
        # One shift for all steps keeps their times in order, and none of them lies in the future.
        self.shift = self.shift or stored_data.Shift(self.steps[-1]["ended"])
        text = json.dumps(self.steps.pop(0))
        for placeholder, local in self.placeholders().items():
            text = text.replace(placeholder, json.dumps(local)[1:-1])
        step = json.loads(text)
        stored_data.apply_to_database(step, self.case.db, self.shift)
        stored_data.apply_to_spool(step, self.spool(), self.shift)
        for request in step["requests"]:
            self.send(request)
        return step["result"]

    def send(self, request: dict) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", self.receivers[request["receiver"]].server_port, hook.PATIENCE)
        try:
            connection.request(request["method"], request["path"], request["body"].encode("latin-1"), dict(request["headers"]))
            connection.getresponse().read()
        finally:
            connection.close()
