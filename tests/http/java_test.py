"""What is particular to the Java client: interrupts, threads, closing, durations, and the reading of JSON."""

import contextlib
import signal
import socket
import socketserver
import threading
from pathlib import Path

import pytest

import harness as h
from client_drivers import Driver
from client_packages import BUILD_SECONDS, JAVA
from lock_api import TOKENS, await_queue, tls_options

LEASE_MS = 3000
TIMING = {"timing": {"lease_ms": LEASE_MS}}


@pytest.fixture(scope="module")
def class_path(installed, tmp_path_factory):
    driver, folder = installed("java")[0], tmp_path_factory.mktemp("cases")
    library = driver[driver.index("-cp") + 1]
    h.call("javac", "-cp", library, "-d", folder, Path(__file__).parent / "java_cases/Cases.java", timeout=BUILD_SECONDS)
    return f"{library}:{folder}"


@pytest.fixture
def start_case(class_path, stack, seed):
    """A function that runs a method of Cases.java."""
    def start(method: str, *urls: str, place: str = "cluster", lease_ms: int = 15_000, pool_threads: int = 1) -> Driver:
        options = [f"-Dlease={lease_ms}", f"-Dseed={seed}",
                   f"-Djava.util.concurrent.ForkJoinPool.common.parallelism={pool_threads}"]
        return stack.enter_context(Driver(method, [*JAVA, *options, "-cp", class_path, "Cases", method, place],
                                          RINGLOCK_URL=",".join(urls), RINGLOCK_TOKEN=TOKENS["alice"]))
    return start


def pause_beyond_the_deadline(web, *cases: Driver) -> None:
    for case in cases:
        case.signal(signal.SIGSTOP)
    held = web.hold("clock")
    assert web.take("clock", wait_ms=LEASE_MS).refusal == (409, "timeout")
    web.release(held)
    for case in cases:
        case.signal(signal.SIGCONT)


def thread_names(pid: int) -> list[str]:
    names = []
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):
            names.append((task / "comm").read_text().strip())
    return names


def await_no_threads_or_connections(pid: int) -> None:
    h.wait_until(lambda: not any(name.startswith("ringlock") for name in thread_names(pid)), "the threads end")
    assert f"pid={pid}," not in h.call("ss", "--tcp", "--numeric", "--processes")


@pytest.mark.timed
def test_only_the_librarys_interrupt_ends_with_the_outermost_lost_block(start_case, start_cluster, start_web):
    web = start_web(start_cluster(1, TIMING))
    nested, foreign = (start_case(method, web.url, lease_ms=LEASE_MS) for method in ("nestedLoss", "foreignInterrupt"))
    assert nested.read() == foreign.read() == "[ready]"
    pause_beyond_the_deadline(web, nested, foreign)
    assert nested.ask() == "[true, false, ok]"
    assert foreign.ask() == "[true]"


def test_a_failover_leaves_no_task_in_a_blocked_common_pool(start_case, web):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        case = start_case("blockedPool", f"http://127.0.0.1:{closed.getsockname()[1]}", web.url, pool_threads=2)
        assert case.read() == "[0]"


def test_requests_do_not_start_a_thread_each(start_case, web):
    assert int(start_case("threadsStarted", web.url, pool_threads=1).read()) < 50, "200 requests share their threads"


def test_a_callback_that_blocks_does_not_stop_the_client(start_case, web):
    assert start_case("blockedCallback", web.url).read() == "[ok]"


def test_closing_ends_calls_threads_and_connections_but_frees_no_open_lock(start_case, node, web):
    h.require_programs("ss")
    taken = web.hold("taken")
    case = start_case("close", web.url)
    assert case.read() == "[ready]"
    await_queue(node, "taken", 2)
    assert "ringlock" in thread_names(case.process.pid)
    assert [case.ask(), case.read()] == ["[closed, closed, closed, closed, closed, PT0S]", "[ready]"]
    await_queue(node, "taken", 0)
    assert web.take("open", wait_ms=0).refusal == (409, "busy")
    assert case.ask() == "[ready]"
    web.hold("open", wait_ms=0)
    await_no_threads_or_connections(case.process.pid)
    assert web.release(taken)


def test_closing_at_any_stage_of_a_request_leaves_nothing_and_spares_other_clients(start_case, web):
    h.require_programs("ss")
    taken = web.hold("taken")
    case = start_case("closeDuringRequests", web.url)
    assert [case.read(), case.read()] == ["[ok]", "[ready]"]
    await_no_threads_or_connections(case.process.pid)
    assert web.release(taken)


def test_any_wait_is_accepted_and_a_minimum_hold_has_a_range(start_case, web):
    case = start_case("ranges", web.url)
    assert [case.read() for _ in range(7)] == ["[true]", "[invalid]", "[invalid]", "[true]", "[true]", "[true]", "[false]"]


@pytest.mark.parametrize("place", ["cluster", "stand-in"])
def test_the_stand_in_behaves_like_a_cluster(place, start_case, web):
    case = start_case("watchAndBarrier", web.url, place=place)
    assert [case.read(), case.read()] == ["[none, me, none]", "[conflict, closed, closed]"]
    case = start_case("severalNames", web.url, place=place)
    caller = "alice" if place == "cluster" else "null"
    assert [case.read() for _ in range(3)] == ["[invalid, interrupted]", f"[true, false, {caller}, true]", "[lost, false]"]


def test_an_interrupt_breaks_the_barrier_for_the_others(start_case, node, web):
    case = start_case("interruptedParticipant", web.url)
    assert case.read() == "[ready]"
    h.wait_until(lambda: any(one["entering"] and one["entering"]["arrived"] == 2
                             for one in node.answer(1, "ls", "--barriers")["barriers"]), "both have arrived")
    assert case.ask() == "[interrupted, broken]"


def test_the_stand_in_revokes_one_session_and_breaks_a_barrier(start_case, web):
    case = start_case("standInFailures", web.url, place="stand-in")
    assert [case.read() for _ in range(3)] == ["[false, true, true]", "[REVOKED, true, lost, false]", "[broken]"]


@pytest.mark.timed
def test_a_call_for_several_names_sits_out_an_outage_while_it_waits_for_a_later_one(start_driver, web, start_proxy):
    client, proxy, held = start_driver("java"), start_proxy(web), web.hold("b")
    client.connect(proxy.url)
    proxy.stall_next = b'"name":"b"'
    assert client.ask("background", "take", "all", "a,b", "forever", "exclusive") == "ok"
    h.wait_until(lambda: proxy.stall_next is None, "the client asks for the second name")
    proxy.refuses = True
    proxy.break_connections()
    assert web.take("b", wait_ms=6000).refusal == (409, "timeout")
    proxy.refuses = False
    web.release(held)
    assert client.ask("result").replace(",", "").isdigit()


def test_long_and_invalid_arrivals_do_not_spoil_a_batch(start_case, web, start_proxy):
    proxy = start_proxy(web)
    proxy.delivers.clear()
    case = start_case("awkwardArrivals", proxy.url)
    assert case.read() == "[ready]"
    proxy.delivers.set()
    assert [case.read() for _ in range(52)] == ["[invalid]"] * 2 + ["[ok]"] * 50


def test_long_and_invalid_names_do_not_spoil_a_batch(start_case, web, start_proxy):
    proxy = start_proxy(web)
    proxy.delivers.clear()
    case = start_case("awkwardBatch", proxy.url)
    assert case.read() == "[ready]"
    proxy.delivers.set()
    assert [case.read() for _ in range(102)] == ["[invalid]"] * 2 + ["[ok]"] * 100


def test_a_session_goes_on_after_its_token_was_refused_for_a_while(start_clients, web):
    [client] = start_clients(["java"], web.url)
    assert client.take("a").isdigit()
    callers = Path(web.callers).read_text()

    def reload(text: str, status: int) -> None:
        Path(web.callers).write_text(text)
        web.process.send_signal(signal.SIGHUP)
        h.wait_until(lambda: web.send("GET", "/v1/leader?name=e").raw.status == status, "the server has read the file")

    reload(callers.replace(TOKENS["alice"], "another-token-0123456789"), 401)
    assert client.take("b") == "error unauthorized"
    reload(callers, 200)
    assert client.ask("many", "n", 1100) == "1100", "the refused number does not hold back the window"
    assert client.ask("release") == "ok"


def test_a_trusted_certificate_for_another_host_is_refused(start_driver, node, start_web, tmp_path, capfd):
    web = start_web(node, *tls_options(tmp_path), host="127.0.0.2")
    client = start_driver("java")
    client.connect(web.url, token="certificate", folder=tmp_path)
    assert client.take("a") == "error unavailable"
    assert "certificate failed verification" in capfd.readouterr().err


LEADER = '{"event": "leader", "new": [{"a": null}, 1.5], "value": "ü\\u00fc\\/", "token": "7"}'.encode()
OK = b"HTTP/1.1 200 OK\r\nConnection: close\r\n"
VALID = [
    OK + b"\r\n" + LEADER + b"\n",
    OK + b"Transfer-Encoding: chunked\r\n\r\n" + b"".join(b"1\r\n%c\r\n" % byte for byte in LEADER) + b"0\r\n\r\n",
]
INVALID = [
    b"SSH-2.0-x\r\n", b"HTTP/1.1 204 No Content\r\n\r\n", b"HTTP/1.1 302 Found\r\n\r\n" + LEADER,
    OK + b"Content-Length: 999\r\n\r\n" + LEADER + b"\n",
    *(OK + b"\r\n" + body for body in (b"{}", b"[" * 100_000, LEADER[:-1], LEADER + b"x", LEADER.replace(b'"7"', b'"x"'),
                                       b" " * (16 << 20) + LEADER)),
]


def test_any_valid_json_is_read_and_a_malformed_response_fails_over(start_driver, web, stack):
    paths = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            paths.append(self.request.recv(4096).split()[1])
            with contextlib.suppress(OSError):
                self.request.sendall(response)

    server = stack.enter_context(socketserver.TCPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever, args=[0.05]).start()
    stack.callback(server.shutdown)
    client = start_driver("java")
    for response in VALID + INVALID:
        client.connect(f"http://127.0.0.1:{server.server_address[1]}/prefix/", web.url)
        assert client.ask("leader", "e") == ("7 üü/" if response in VALID else "none"), response[:100]
    assert paths == [b"/prefix/v1/leader?lockspace=default&name=e"] * len(VALID + INVALID)
