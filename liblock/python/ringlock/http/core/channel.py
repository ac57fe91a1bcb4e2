"""What the three activities of a session share: its address, its secret and its lease."""

from __future__ import annotations

from .exchanges import Exchange
from .failures import Failure, Reply, unavailable, unknown_request
from .lease import Lease
from .servers import Server, Servers


class Channel:
    def __init__(self, servers: Servers, outbox: list[Exchange]) -> None:
        self.servers, self._outbox = servers, outbox
        self.lease = Lease()
        # These are set when the session opens.
        self.id, self.secret = "", ""
        self.length, self.margin = 0.0, 0.0

    def send(self, server: Server, method: str, route: str, now: float, timeout: float, body: Reply | None = None) -> Exchange:
        path = f"/v1/sessions/{self.id}{route}" if self.id else "/v1/sessions"
        self._outbox.append(Exchange(server, method, path, now, timeout, body, self.secret))
        return self._outbox[-1]

    def reply_to(self, exchange: Exchange, now: float) -> Reply:
        """Raises Failure if the exchange has failed, and ends the lease if the session is gone."""
        try:
            return exchange.reply()
        except Failure as failure:
            if failure.code == "gone":
                self.lease.end(now, failure)
            elif failure.code == "not_found":
                refusal = unknown_request(failure.message)
                raise unavailable(refusal.message) if self.id else refusal
            raise
