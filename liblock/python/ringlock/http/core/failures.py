"""The reasons why a request can fail, and the checks of all values that a server or the program supplies."""

from __future__ import annotations

import json
import re
import typing

Reply = dict[str, typing.Any]
Value = typing.TypeVar("Value")

NAME_BYTES_MAX, LOCKSPACE_BYTES_MAX, LABEL_BYTES_MAX = 255, 64, 64
PARTIES_MAX, BARRIER_VALUE_BYTES_MAX = 4096, 256

# An error with any other combination of code and status comes from a proxy or another program.
_STATUS_OF_CODE = {"invalid": 400, "unauthorized": 401, "denied": 403, "not_found": 404, "method_not_allowed": 405,
                   "conflict": 409, "broken": 409, "gone": 410, "too_large": 413, "unsupported": 422, "limit": 429,
                   "unavailable": 503}


class Failure(Exception):
    """`code` is an error code of the lock API, or one of "certificate", "retry", "deadlock" and "closed"."""

    def __init__(self, code: str, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.code, self.message, self.reason = code, message, reason

    @property
    def is_final(self) -> bool:
        """Whether all servers would refuse the request. They can differ in their version and their callers."""
        return self.code in ("invalid", "denied", "method_not_allowed", "conflict", "broken", "too_large")


def unavailable(message: str) -> Failure:
    return Failure("unavailable", message)


def silence() -> Failure:
    return Failure("unavailable", "the server does not answer", "silent")


def foreign() -> Failure:
    return unavailable("the response did not come from the lock API; check the URL")


def unknown_request(cause: str) -> Failure:
    """Explains a refusal that a server of version 0.11.0 or later gives only at a wrong URL."""
    return Failure("unsupported", f"the server does not know the request ({cause}); check the URL, or update lockd-web if it is "
                                  "older than version 0.11.0")


def field(reply: object, key: str, kind: type[Value], default: Value | None = None) -> Value:
    """Raises Failure unless the reply has a value of this type. A number must be a natural one of at most 64 bits."""
    value = reply.get(key, default) if isinstance(reply, dict) else None
    if type(value) is not kind or (isinstance(value, int) and not 0 <= value < 1 << 64):
        raise foreign()
    return value


def token_of(reply: object) -> int:
    if not re.fullmatch("[0-9]{1,20}", token := field(reply, "token", str)):
        raise foreign()
    return int(token)


def failure_in(reply: object) -> Failure:
    return Failure(field(reply, "error", str), field(reply, "message", str, ""), field(reply, "reason", str, ""))


def decode(status: int, body: bytes) -> Reply:
    """Returns the body of a successful response, and raises Failure for any other."""
    try:
        parsed = json.loads(body)
    except (ValueError, RecursionError):
        parsed = None
    reply: Reply | None = parsed if isinstance(parsed, dict) else None
    if status == 200:
        if reply is None:
            raise foreign()
        return reply
    if reply and _STATUS_OF_CODE.get(str(reply.get("error"))) == status and reply.get("message"):
        raise failure_in(reply)
    raise unavailable(f"the status {status} did not come from the lock API; check the URL and the proxy")


def checked_text(text: bytes, what: str, bytes_max: int) -> str:
    """A wrong name is refused here, because a server would refuse the whole batch that contains it."""
    decoded = text.decode(errors="surrogateescape")
    if not 0 < len(text) <= bytes_max or re.search(r"[\x00-\x1f\x7f-\x9f\udc80-\udcff]", decoded):
        raise Failure("invalid", f"over HTTP, {what} must have 1 to {bytes_max} bytes of UTF-8 without control characters")
    return decoded


def checked_barrier_value(value: bytes) -> str:
    decoded = value.decode(errors="replace")
    if len(value) > BARRIER_VALUE_BYTES_MAX or decoded.encode() != value:
        raise Failure("invalid", f"over HTTP, a barrier's value must have at most {BARRIER_VALUE_BYTES_MAX} bytes of UTF-8; "
                                 "encode binary data, for example with base64")
    return decoded
