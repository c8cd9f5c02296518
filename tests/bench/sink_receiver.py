"""An HTTP receiver for the dispatcher's benchmarks. It costs little CPU time and holds thousands of connections."""
import asyncio
import functools
import re
import socket
import struct
import threading
import time

OK, TIMEOUT, RESET = "204", "timeout", "reset"
FAILURES = ("500", "502", TIMEOUT, RESET)
LENGTH = re.compile(rb"(?i)\r\ncontent-length: *(\d+)")
EVENT_ID = re.compile(rb"(?i)\r\nhookonce-event-id: *(\S+)")


@functools.lru_cache(None)
def event_loop():
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


class Connection(asyncio.Protocol):
    def __init__(self, receiver):
        self.receiver, self.data = receiver, b""

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.data += data
        head, complete, body = self.data.partition(b"\r\n\r\n")
        if not complete or len(body) < int(LENGTH.search(head)[1]):
            return
        self.data = b""
        self.receiver.requests += 1
        event_id = (found := EVENT_ID.search(head)) and found[1].decode()
        if self.receiver.delay:
            event_loop().call_later(self.receiver.delay, self.respond, event_id)
        else:
            self.respond(event_id)

    def respond(self, event_id):
        outcome = self.receiver.outcome(event_id)
        if outcome == TIMEOUT or self.transport.is_closing():
            return
        if outcome == RESET:
            self.transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.transport.abort()
            return
        self.transport.write(b"HTTP/1.1 %s Status\r\nContent-Length: 0\r\n\r\n" % outcome.encode())
        if outcome == OK:
            self.receiver.deliveries.append((event_id, time.monotonic()))


class Receiver:
    """After delay seconds, handles a request as outcome(event id) says: OK or one of FAILURES. Only a forward has an event id.
    Counts all requests, and lists the successful ones in deliveries as (event id, time)."""

    def __init__(self, delay=0, outcome=lambda event_id: OK):
        self.delay, self.outcome, self.requests, self.deliveries = delay, outcome, 0, []
        listening = event_loop().create_server(lambda: Connection(self), "127.0.0.1", 0, backlog=4096)
        self.port = asyncio.run_coroutine_threadsafe(listening, event_loop()).result().sockets[0].getsockname()[1]
