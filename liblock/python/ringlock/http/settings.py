"""Reads and checks the URLs, the token and the authorities of a client."""

from __future__ import annotations

import base64
import dataclasses
import ipaddress
import os
import re
import socket
import ssl
import sys
import urllib.parse

from .core.failures import LABEL_BYTES_MAX, Failure
from .core.servers import Url

_PADDING = "\ufeff \t\r\n"


def variable(name: str) -> str:
    return os.environb.get(name.encode(), b"").decode(errors="replace").strip(_PADDING)


def _items_of(text: str) -> list[str]:
    return [item.strip(_PADDING) for item in text.split(",")]


def _is_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return True
    return False


def _url_of(text: str) -> Url:
    if "@" in text:  # This message leaves out the URL, which may contain a password.
        raise Failure("invalid", "a URL must not contain credentials; set RINGLOCK_TOKEN, or pass token=")
    try:
        parts = urllib.parse.urlsplit(text)
        host, is_secure = parts.hostname or "", parts.scheme == "https"
        if re.fullmatch("(?i:https?)://[!-~]+", text) and not (parts.query or parts.fragment) and host.encode("idna"):
            return Url(text, is_secure, host, _is_name(host), parts.port or (443 if is_secure else 80), parts.netloc, parts.path)
    except ValueError:
        pass
    raise Failure("invalid", f"{text!r} is not a URL like https://host:7081; set RINGLOCK_URL, or pass url=")


def _checked_token(token: str) -> str:
    if not isinstance(token, str):
        raise TypeError(f"a token must be str, not {type(token).__name__}")
    if not re.fullmatch("[!-~]*", token := token.strip(_PADDING)):
        raise Failure("invalid", "the token must be ASCII without spaces; check RINGLOCK_TOKEN")
    return token


def _tls_context(authorities: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False  # In the certificate of a caller, that is the caller's name.
    if not authorities:
        context.load_default_certs()
    try:
        for item in _items_of(authorities) if authorities else ():
            context.load_verify_locations(cadata=base64.b64decode(item, validate=True))
    except (ValueError, ssl.SSLError):
        raise Failure("invalid", "RINGLOCK_CA is not a list of certificates in base64; copy the whole line that "
                                 "`lockctl callers add NAME` prints on a node") from None
    return context


def default_label() -> str:
    script = sys.argv[0] if sys.argv else ""
    program = os.path.basename(sys.executable if script in ("", "-", "-c") else script)
    names = "".join(filter(str.isprintable, f"{socket.gethostname()} {program}"))
    suffix = f" {os.getpid()}"
    return names.encode()[:LABEL_BYTES_MAX - len(suffix)].decode(errors="ignore") + suffix


@dataclasses.dataclass(repr=False)
class Settings:
    urls: list[Url]
    token: str = ""
    tls: ssl.SSLContext | None = None
    # These are the values that the program has passed itself.
    own_token: str | None = None
    own_tls: ssl.SSLContext | None = None

    @staticmethod
    def read(url: str, token: str | None, tls: ssl.SSLContext | None) -> Settings:
        """Takes what the program leaves out from the environment. Raises Failure if a value is wrong."""
        if not (tls is None or hasattr(tls, "wrap_bio")):
            raise TypeError(f"tls must be an ssl.SSLContext, not {type(tls).__name__}")
        urls, authorities = [_url_of(item.rstrip("/")) for item in _items_of(url)], variable("RINGLOCK_CA")
        needs_context = tls is None and (authorities or any(one.is_secure for one in urls))
        return Settings(urls, _checked_token(variable("RINGLOCK_TOKEN") if token is None else token),
                        _tls_context(authorities) if needs_context else tls, token, tls)

    def __reduce__(self) -> tuple[object, ...]:
        """A token from the environment stays out of the pickle, which may be sent to a message queue."""
        return Settings.read, (",".join(url.text for url in self.urls), self.own_token, self.own_tls)

    def set_token(self, token: str) -> None:
        self.token = self.own_token = _checked_token(token)
