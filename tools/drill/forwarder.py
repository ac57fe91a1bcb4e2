"""A TCP forwarder whose connections can be reset. It sits between an agent and a node."""

import contextlib
import socket
import threading

CONNECT_SECONDS = 1
PIECE_BYTES = 65536


class Forwarder:
    """Listens at `address` on the loopback interface, and forwards each connection to `target`, which is "HOST:PORT"."""

    def __init__(self, target: str) -> None:
        host, port = target.rsplit(":", 1)
        self.target = host, int(port)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.mutex = threading.Lock()
        self.ends: set[socket.socket] = set()  # Both ends of each open connection.
        threading.Thread(target=self.accept, daemon=True).start()

    def in_use(self) -> bool:
        return bool(self.ends)

    def reset(self) -> None:
        """Ends the open connections. New ones are still accepted."""
        with self.mutex:
            shut_down(*self.ends)

    def close(self) -> None:
        shut_down(self.listener)
        self.reset()

    def accept(self) -> None:
        with self.listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=(self.listener.accept()[0],), daemon=True).start()

    def forward(self, near: socket.socket) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(self.target, CONNECT_SECONDS) as far:
            far.settimeout(None)
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.mutex:
                self.ends |= {near, far}
            back = threading.Thread(target=copy, args=(far, near), daemon=True)
            back.start()
            copy(near, far)
            back.join()
            with self.mutex:
                self.ends -= {near, far}


def copy(source: socket.socket, sink: socket.socket) -> None:
    """Copies until either side ends, and then ends both."""
    with contextlib.suppress(OSError):
        while piece := source.recv(PIECE_BYTES):
            sink.sendall(piece)
    shut_down(source, sink)


def shut_down(*ends: socket.socket) -> None:
    for end in ends:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
