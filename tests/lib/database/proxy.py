"""Stands between a PostgreSQL client and the server, and cuts, drops or delays at a message."""
import contextlib
import os
import re
import select
import shutil
import socket
import struct
import tempfile
import threading
import time

import certificates


class Proxy:
    """A Unix socket that forwards to the server of a connection string. The callbacks see each
    whole message before it is passed on and may return False to stop everything there:
        from_client(kind, number)    kind b"" is the start-up message
        from_server(kind, number)
    What follows is dropped; the connections stay open until close(). address: TCP instead.
    Once clients have sent read_limit bytes, the proxy reads no more, even within a message."""
    read_limit = float("inf")

    def __init__(self, url, from_client=None, from_server=None, address=None):
        self.target = os.path.join(re.search(r"host=(\S+)", url).group(1), ".s.PGSQL.5432")
        self.dir = tempfile.mkdtemp(prefix="hookproxy")
        self.url = re.sub(r"host=\S+", "host=" + self.dir, url)
        self.from_client = from_client or (lambda kind, n: True)
        self.from_server = from_server or (lambda kind, n: True)
        self.sockets, self.pump = [], threading.local()
        self.traffic, self.lock = [0, 0], threading.Lock()
        self.listener = socket.socket(socket.AF_INET if address else socket.AF_UNIX)
        self.listener.bind(address or os.path.join(self.dir, ".s.PGSQL.5432"))
        self.listener.listen(64)
        self.acceptor = threading.Thread(target=self._accept, daemon=True)
        self.acceptor.start()

    def _accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            server = socket.socket(socket.AF_UNIX)
            try:
                server.connect(self.target)
            except OSError:
                client.close()
                continue
            self.sockets += [client, server]
            threading.Thread(target=self._pump, args=(client, server, self.from_client, True), daemon=True).start()
            threading.Thread(target=self._pump, args=(server, client, self.from_server, False), daemon=True).start()

    def _pump(self, source, sink, see, starts):
        data, number, direction = b"", 0, 0 if starts else 1
        self.pump.source = source
        try:
            while True:
                head = 4 if starts else 5
                while len(data) < head or len(data) < head - 4 + struct.unpack("!I", data[head - 4:head])[0]:
                    if self.traffic[0] >= self.read_limit:
                        return
                    got = source.recv(65536)
                    if not got:
                        sink.shutdown(socket.SHUT_RDWR)
                        return
                    data += got
                    with self.lock:
                        self.traffic[direction] += len(got)
                size = head - 4 + struct.unpack("!I", data[head - 4:head])[0]
                kind = b"" if starts else data[:1]
                if not see(kind, number):
                    return
                sink.sendall(data[:size])
                data, number, starts = data[size:], number + 1, False
        except OSError:
            pass

    def reply(self, message):
        """For a callback: writes to the connection whose message it is looking at."""
        self.pump.source.sendall(message)

    def take_traffic(self):
        """The bytes from clients and from the server since the last call."""
        with self.lock:
            taken, self.traffic = self.traffic, [0, 0]
        return taken

    def cut(self):
        """Ends all connections, as a network or a host that goes away does."""
        for s in self.sockets:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)  # close() alone would leave the thread in accept()
        self.acceptor.join()
        self.listener.close()
        self.cut()
        for s in self.sockets:
            s.close()
        shutil.rmtree(self.dir)


def error_response(**fields):
    """An ErrorResponse message, such as error_response(S="FATAL", C="XX000", M="text")."""
    body = b"".join((code + text).encode() + b"\0" for code, text in fields.items()) + b"\0"
    return b"E" + struct.pack("!I", len(body) + 4) + body


class SlowTlsLink:
    """A TLS port on loopback that passes one client on to the server of a connection string, at up to rate bytes a
    second. passed counts the client's bytes."""

    def __init__(self, url, rate):
        self.dir, self.rate, self.passed = tempfile.mkdtemp(prefix="hookproxy"), rate, 0
        self.context = certificates.server_context(certificates.Certificate(self.dir, "server", host="IP:127.0.0.1"))
        self.server = socket.socket(socket.AF_UNIX)
        self.server.connect(os.path.join(re.search(r"host=(\S+)", url).group(1), ".s.PGSQL.5432"))
        self.listener = socket.socket()
        # With loopback's large segments, the kernel would buffer megabytes.
        self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        self.listener.bind(("127.0.0.1", 0))
        self.listener.listen()
        self.url = re.sub(r"host=\S+", "host=127.0.0.1 port=%d sslmode=require" % self.listener.getsockname()[1], url)
        self.relay = threading.Thread(target=self._relay, daemon=True)
        self.relay.start()

    def _relay(self):
        with contextlib.suppress(OSError), self.listener.accept()[0] as plain:
            plain.recv(8)  # SSLRequest
            plain.sendall(b"S")
            with self.context.wrap_socket(plain, server_side=True) as client:
                while True:
                    source = select.select([client, self.server], [], [])[0][0]
                    data = source.recv(65536)
                    if not data:
                        return
                    (self.server if source is client else client).sendall(data)
                    if source is client:
                        self.passed += len(data)
                        time.sleep(len(data) / self.rate)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(OSError):
            self.server.shutdown(socket.SHUT_RDWR)
        self.relay.join()
        self.listener.close()
        self.server.close()
        shutil.rmtree(self.dir)
