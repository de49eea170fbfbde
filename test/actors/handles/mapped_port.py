"""A TCP proxy on loopback, which stands for a mapped port or a slow line."""
import socket
import threading
import time
from contextlib import suppress

CHUNK = 16_384


class MappedPort:
    """Forwards the connections of `self.port` to `target`. The rates are bytes a second, and None is no limit."""

    def __init__(self, target, rate_there=None, rate_back=None):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.sockets = [self.listener]
        self.forwarded = 0
        self.acceptor = threading.Thread(target=self.accept, args=(target, rate_there, rate_back), daemon=True)
        self.acceptor.start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.acceptor.join()
        for end in self.sockets:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    def accept(self, target, rate_there, rate_back):
        while True:
            try:
                client = self.listener.accept()[0]
            except OSError:
                return
            try:
                server = socket.create_connection(target)
            except OSError:
                client.close()
                continue
            self.sockets += [client, server]
            for source, sink, rate in (client, server, rate_there), (server, client, rate_back):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                # A buffer that grows by itself would take megabytes at once, and hide the slow line from the sender.
                source.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 * CHUNK)
                threading.Thread(target=self.forward, args=(source, sink, rate), daemon=True).start()

    def forward(self, source, sink, rate):
        with suppress(OSError):
            while chunk := source.recv(CHUNK):
                if rate:
                    time.sleep(len(chunk) / rate)
                sink.sendall(chunk)
                self.forwarded += len(chunk)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_WR)
