"""A name server with one name, and a TLS server that records what it receives. Both need the test's own namespaces."""

import contextlib
import socket
import ssl
import struct
import threading
from pathlib import Path

import harness as h

NAME = "locks.test"
ADDRESS_RECORD = 1


class NameServer:
    """It becomes the resolver of all programs in the mount namespace. Its answers may not be cached."""

    def __init__(self, folder: Path) -> None:
        self.addresses: list[str] = []
        self.silent = False
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.1", 53))
        for name, text in (("resolv.conf", "nameserver 127.0.0.1\n"), ("nsswitch.conf", "hosts: files dns\n")):
            (folder / name).write_text(text)
            h.call("mount", "--bind", folder / name, f"/etc/{name}")
        threading.Thread(target=self._serve, daemon=True).start()

    def close(self) -> None:
        self._socket.close()

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                query, client = self._socket.recvfrom(512)
                question = query[12:query.index(b"\0", 12) + 5]
                found = self.addresses if question[-4:-2] == struct.pack("!H", ADDRESS_RECORD) else []
                records = [b"\xc0\x0c" + struct.pack("!HHIH", ADDRESS_RECORD, 1, 0, 4) + socket.inet_aton(one) for one in found]
                header = query[:2] + struct.pack("!5H", 0x8580, 1, len(records), 0, 0)
                if not self.silent:
                    self._socket.sendto(header + question + b"".join(records), client)


class TlsRecorder:
    """It completes each handshake that the client accepts, reads once, and hangs up."""

    def __init__(self, address: tuple[str, int], certificate: Path, key: Path) -> None:
        self.names: list[str | None] = []
        self.requests: list[bytes] = []
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(certificate, key)
        self._context.sni_callback = lambda _socket, name, _context: self.names.append(name)
        self._listener = socket.create_server(address)
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._record, args=[self._listener.accept()[0]], daemon=True).start()

    def _record(self, connection: socket.socket) -> None:
        with contextlib.suppress(OSError), connection, self._context.wrap_socket(connection, server_side=True) as channel:
            if request := channel.recv(4096):
                self.requests.append(request)
