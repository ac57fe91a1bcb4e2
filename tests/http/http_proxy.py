"""A TCP proxy between clients and the lock API, which can lose and delay responses and break connections."""

import contextlib
import socket
import threading


class Proxy:
    def __init__(self, address):
        host, port = address.split(":")
        self._target = host, int(port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self._sockets = []
        self.lose_next = None  # The next response that contains these bytes is lost with its connection.
        self.delivers = threading.Event()  # Responses wait while this is clear.
        self.delivers.set()
        threading.Thread(target=self._accept, daemon=True).start()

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
                server = socket.create_connection(self._target)
                self._sockets += client, server
                for ends in ((client, server, False), (server, client, True)):
                    threading.Thread(target=self._forward, args=ends, daemon=True).start()

    def _forward(self, source, sink, is_response):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if is_response and self.lose_next and self.lose_next in data:
                    self.lose_next = None
                    break
                if is_response:
                    self.delivers.wait()
                sink.sendall(data)
        if is_response:
            self.delivers.wait()
        self._shut(source, sink)
