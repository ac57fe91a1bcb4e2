"""A client needs only the environment that `lockctl callers add` prints, and its errors name the cause and the remedy."""

import base64
import ssl
from pathlib import Path
from typing import Any, Callable

import pytest

from client_drivers import SESSIONS
from http_faults import set_token
from lock_api import TOKENS, certify, tls_options

Start = Callable[..., Any]
FROM_ENVIRONMENT = "connect", "-", "-", "default", "-"

pytestmark = pytest.mark.parametrize("name", SESSIONS)


def encoded(file: Path) -> str:
    return base64.b64encode(ssl.PEM_cert_to_DER_cert(file.read_text())).decode()


def expect_error(client: Any, answer: str, code: str, *phrases: str) -> None:
    __tracebackhide__ = True
    assert answer == f"error {code}"
    message = client.ask("message")
    assert all(phrase.lower() in message.lower() for phrase in phrases), message
    assert TOKENS["alice"] not in message


@pytest.fixture
def secure(node: Any, start_web: Start, tmp_path: Path) -> Any:
    """A server whose certificate is signed by ca.pem. The authority in other.pem has signed nothing."""
    certify(tmp_path, "other", "other", is_authority=True)
    return start_web(node, *tls_options(tmp_path))


@pytest.fixture
def connect(name: str, secure: Any, start_driver: Start, tmp_path: Path) -> Start:
    def start(**changes: object) -> Any:
        variables = {"RINGLOCK_URL": secure.url, "RINGLOCK_TOKEN": TOKENS["alice"], "RINGLOCK_CA": encoded(tmp_path / "ca.pem")}
        client = start_driver(name, **variables | changes)
        assert client.ask(*FROM_ENVIRONMENT) == "ok"
        return client
    return start


def test_the_variables_are_read_as_meant(connect: Start, secure: Any, tmp_path: Path) -> None:
    def untidy(*items: str) -> str:
        return "\ufeff " + " ,\t".join(items) + " \r\n"
    client = connect(RINGLOCK_URL=untidy(secure.url, secure.url), RINGLOCK_TOKEN=untidy(TOKENS["alice"]),
                     RINGLOCK_CA=untidy(encoded(tmp_path / "other.pem"), encoded(tmp_path / "ca.pem")))
    assert client.take("a").isdigit() and client.ask("holders", "a") != "none"


def test_only_the_named_authorities_are_trusted(connect: Start, tmp_path: Path) -> None:
    system = {"SSL_CERT_FILE": tmp_path / "ca.pem", "NODE_EXTRA_CA_CERTS": tmp_path / "ca.pem"}
    for client in (connect(RINGLOCK_CA=encoded(tmp_path / "other.pem"), **system), connect(RINGLOCK_CA="")):
        for words in (("take", "exclusive", "a", "forever", "-"), ("holders", "a")):
            expect_error(client, client.ask(*words), "unavailable", "authority", "RINGLOCK_CA", "lockctl callers authority")


def test_the_host_name_is_still_checked(connect: Start, secure: Any) -> None:
    client = connect(RINGLOCK_URL=secure.url.replace("127.0.0.1", "localhost"))
    expect_error(client, client.take("a", wait=0), "unavailable", "host name", "RINGLOCK_URL")


def test_an_invalid_list_of_authorities_is_refused_unless_the_program_names_its_own(name: str, secure: Any, start_driver: Start,
                                                                                    tmp_path: Path) -> None:
    good = encoded(tmp_path / "ca.pem")
    for wrong in ("/etc/ca.pem", "AAAA", good[:-40], f"{good},,{good}"):
        client = start_driver(name, RINGLOCK_URL=secure.url, RINGLOCK_TOKEN=TOKENS["alice"], RINGLOCK_CA=wrong)
        expect_error(client, client.ask(*FROM_ENVIRONMENT), "invalid", "RINGLOCK_CA", "lockctl callers add")
    client.connect(secure.url, token="certificate", folder=tmp_path)
    assert client.take("a").isdigit()


def test_a_wrong_or_removed_token_is_explained(name: str, web: Any, start_driver: Start) -> None:
    client = start_driver(name)
    remedy = "RINGLOCK_TOKEN", "lockctl callers list", "lockctl callers add"
    client.connect(web.url, token="rlt1_" + "0" * 32)
    expect_error(client, client.take("a"), "unauthorized", *remedy)
    client.connect(web.url)
    assert client.take("a").isdigit()
    set_token(web, "another-token-0123456789")
    expect_error(client, client.take("b"), "unauthorized", *remedy)
    expect_error(client, client.ask("holders", "a"), "unauthorized", *remedy)
