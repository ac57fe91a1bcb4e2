"""Carries out the exchanges and the name lookups of one client. Only the reactor's thread uses it."""

from __future__ import annotations

import _socket
import collections
import json
import math
import typing

from . import native
from .connection import Connection, Progress
from .core.exchanges import Exchange
from .core.failures import Failure, Reply, decode, silence, unavailable
from .core.machine import Machine
from .core.responses import Response
from .core.servers import Server, Site
from .reactor import Reactor, Transport
from .settings import Settings

_IDLE_SECONDS = 30.0
_NO_SOCKET = 0  # An exchange yields this instead of an event while it waits for the name server.


class _Transfer:
    """An exchange in progress."""

    def __init__(self, exchange: Exchange, run: typing.Callable[[_Transfer], Progress[Reply]]) -> None:
        self.exchange, self.deadline = exchange, exchange.sent + exchange.timeout
        self.connection: Connection | None = None
        self.progress, self.awaited = run(self), _NO_SOCKET

    def disconnect(self) -> None:
        if self.connection:
            self.connection.socket.close()
        self.connection = None


class Network(Transport):
    """It connects only if it has no idle connection, so it never has more connections than there were requests at one time."""

    def __init__(self, machine: Machine, settings: Settings, reactor: Reactor) -> None:
        super().__init__(machine)
        self._settings, self._reactor = settings, reactor
        self._transfers: list[_Transfer] = []
        self._idle: list[Connection] = []
        self._found: collections.deque[tuple[Site, list[str] | Failure]] = collections.deque()

    @property
    def due(self) -> float:
        return min([math.inf, *(transfer.deadline for transfer in self._transfers),
                    *(connection.idle_since + _IDLE_SECONDS for connection in self._idle)])

    def sockets(self) -> dict[int, int]:
        return {one.connection.socket.fileno(): one.awaited for one in self._transfers if one.connection}

    def close(self) -> None:
        while self._transfers:
            transfer = self._transfers.pop()
            transfer.exchange.outcome = unavailable("the client has closed the connection")
            transfer.disconnect()
        self._close_idle(lambda _: True)

    def pump(self, ready: typing.Container[int], now: float) -> bool:
        has_news = self._resolve()
        self._close_idle(lambda connection: now >= connection.idle_since + _IDLE_SECONDS)
        self._transfers += [_Transfer(exchange, self._run) for exchange in self.machine.outbox]
        self.machine.outbox.clear()
        for transfer in self._transfers:
            exchange, connection = transfer.exchange, transfer.connection
            if not exchange.is_cancelled and (connection is None or connection.socket.fileno() in ready):
                self._resume(transfer)
            if exchange.outcome is None and now >= transfer.deadline:
                has_address = bool(exchange.server.address)
                exchange.outcome = silence() if has_address else unavailable("the name server does not answer")
                if exchange.lines is None:  # The idle connections may be just as dead.
                    self._close_idle(lambda _: True)
            if exchange.outcome is not None or exchange.is_cancelled:
                transfer.disconnect()
            has_news |= exchange.outcome is not None or bool(exchange.lines)
        self._transfers = [one for one in self._transfers if one.exchange.outcome is None and not one.exchange.is_cancelled]
        return has_news

    def _resume(self, transfer: _Transfer) -> None:
        try:
            transfer.awaited = next(transfer.progress)
        except StopIteration as end:
            transfer.exchange.outcome = end.value
        except Failure as failure:
            transfer.exchange.outcome = failure.with_traceback(None)
        except (OSError, MemoryError) as error:
            transfer.exchange.outcome = unavailable(str(error) or type(error).__name__)

    def _run(self, transfer: _Transfer) -> Progress[Reply]:
        exchange, server = transfer.exchange, transfer.exchange.server
        while not server.address:
            if not server.site.is_resolving:
                raise server.site.failure or silence()
            yield _NO_SOCKET
        self._close_idle(lambda idle: idle.server is not server or exchange.needs_new_connection)
        response = Response()
        if self._idle:
            transfer.connection = self._idle.pop()
            try:
                return (yield from self._converse(transfer, transfer.connection, response))
            except (OSError, Failure):
                if response.size:
                    raise
            # A server may close an idle connection at any time, which is not a failure.
            transfer.disconnect()
            self._close_idle(lambda _: True)
        connection = transfer.connection = Connection(server)
        yield from connection.open(self._settings.tls)
        return (yield from self._converse(transfer, connection, Response()))

    def _converse(self, transfer: _Transfer, connection: Connection, response: Response) -> Progress[Reply]:
        exchange = transfer.exchange
        yield from connection.send(self._encode(exchange, connection.server))
        while not response.is_complete:
            response.feed((yield from connection.receive()))
            if exchange.lines is not None and response.status == 200:
                *lines, response.body = response.body.split(b"\n")
                exchange.lines += [decode(200, bytes(line)) for line in lines]
        if response.is_reusable:
            connection.idle_since, transfer.connection = native.clock(), None
            self._idle.append(connection)
        return {} if exchange.lines is not None and response.status == 200 else decode(response.status, bytes(response.body))

    def _encode(self, exchange: Exchange, server: Server) -> bytes:
        url, token = server.site.url, self._settings.token
        body = b"" if exchange.body is None else json.dumps(exchange.body, ensure_ascii=False, separators=(",", ":")).encode()
        headers = {"Host": url.authority, "Authorization": token and f"Bearer {token}", "Ringlock-Secret": exchange.secret,
                   "User-Agent": "ringlock-python", "Ringlock-Clock": "shortened", "Content-Type": "application/json",
                   "Content-Length": str(len(body))}
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value)
        return f"{exchange.method} {url.path}{exchange.path} HTTP/1.1\r\n{head}\r\n".encode() + body

    def _close_idle(self, condition: typing.Callable[[Connection], bool]) -> None:
        for connection in [*filter(condition, self._idle)]:
            self._idle.remove(connection)
            connection.socket.close()

    # ---- Names ----

    def _resolve(self) -> bool:
        servers = self.machine.servers
        while servers.lookups:
            site = servers.lookups.pop()
            try:
                native.start_thread(self._look_up, (site,))
            except RuntimeError as error:
                self._found.append((site, unavailable(f"cannot look up {site.url.host}: {error}")))
        has_news = bool(self._found)
        while self._found:
            servers.resolved(*self._found.popleft())
        return has_news

    def _look_up(self, site: Site) -> None:
        """Runs in a thread of its own, so that no renewal waits for the name server."""
        try:
            found = _socket.getaddrinfo(site.url.host.encode(), site.url.port, 0, _socket.SOCK_STREAM)
            self._found.append((site, [str(entry[4][0]) for entry in found]))
        except (OSError, MemoryError) as error:
            self._found.append((site, unavailable(f"cannot look up {site.url.host}: {error}")))
        self._reactor.wake()
