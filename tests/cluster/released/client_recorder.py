"""Forwards a daemon's socket, and records the frames of the client protocol."""

import contextlib
import socket
import socketserver
import threading
from pathlib import Path
from typing import Iterator


def forward(source: socket.socket, target: socket.socket, frames: list[bytes]) -> None:
    with contextlib.suppress(ConnectionError), source.makefile("rb") as stream:
        while length := stream.read(4):
            frame = length + stream.read(int.from_bytes(length, "little"))
            frames.append(frame)
            target.sendall(frame)
    target.shutdown(socket.SHUT_WR)


@contextlib.contextmanager
def recorded_socket(path: str, folder: str) -> Iterator[str]:
    """Yields a socket to use instead of `path`. The files `requests` and `responses` get each distinct frame once."""
    requests: list[bytes] = []
    responses: list[bytes] = []

    class Connection(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.socket(socket.AF_UNIX) as daemon:
                daemon.connect(path)
                answers = threading.Thread(target=forward, args=(daemon, self.request, responses))
                answers.start()
                forward(self.request, daemon, requests)
                answers.join()

    with socketserver.ThreadingUnixStreamServer(f"{path}.recorded", Connection) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"{path}.recorded"
        finally:
            server.shutdown()
    for name, frames in (("requests", requests), ("responses", responses)):
        Path(folder, name).write_bytes(b"".join(dict.fromkeys(frames)))
