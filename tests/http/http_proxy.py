"""A TCP proxy between clients and the lock API, which can lose and delay responses and break connections."""

import contextlib
import socket
import threading
import time

from client_drivers import now_ns


class Proxy:
    def __init__(self, address):
        host, port = address.split(":")
        self._target = host, int(port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self._sockets = []
        self.lose_next = None  # The next response that contains these bytes is lost with its connection.
        self.stall_next = None  # From the next request with these bytes on, its connection silently drops all requests.
        self.refuses = False  # New connections are closed at once.
        self.delay_seconds = 0  # The latency of responses.
        self.requests, self.responses = [], []  # The time of arrival and the bytes of each piece.
        self.delivers = threading.Event()  # Responses wait while this is clear.
        self.delivers.set()
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def accepted(self):
        return len(self._sockets) // 2

    def break_connections(self, silently=False):
        """If they break silently, only the server notices, and the clients receive nothing more."""
        if silently:
            self.delivers.clear()
        self._shut(*(self._sockets[1::2] if silently else self._sockets))

    def close(self):
        self._shut(self._listener, *self._sockets)
        self.delivers.set()

    @staticmethod
    def _shut(*sockets):
        for one in sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                if self.refuses:
                    client.close()
                    continue
                server = socket.create_connection(self._target)
                self._sockets += client, server
                for ends in ((client, server, False), (server, client, True)):
                    threading.Thread(target=self._forward, args=ends, daemon=True).start()

    def _forward(self, source, sink, is_response):
        is_stalled = False
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                (self.responses if is_response else self.requests).append((now_ns(), data))
                if not is_response and self.stall_next and self.stall_next in data:
                    self.stall_next, is_stalled = None, True
                if is_response and self.lose_next and self.lose_next in data:
                    self.lose_next = None
                    break
                if is_response:
                    time.sleep(self.delay_seconds)
                    self.delivers.wait()
                if not is_stalled:
                    sink.sendall(data)
        if is_response:
            self.delivers.wait()
        self._shut(source, sink)
