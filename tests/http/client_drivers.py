"""Talks to the programs in drivers/, which give all clients one interface.

A command is a line of percent-encoded words. Its answer is a line: the result, "ok", or "error CODE".

    connect URLS TOKEN LOCKSPACE FOLDER   makes a client; with the token "certificate" it uses the files in FOLDER
    take KIND NAME WAIT ARGUMENT          takes an exclusive, shared, semaphore or leader lock, and prints its token
    cancel NAME                           starts to wait and cancels that; prints "true" if the wait ended so
    valid                                 prints for how many milliseconds the lock is still held
    loss                                  waits until the client signals the loss
    release
    once NAME MILLISECONDS                prints whether the job ran
    generators NAME                       passes generators as work, and prints the error codes (Node.js only)
    leader NAME                           prints "TOKEN VALUE" or "none"
    watch NAME                            prints the same for each change, until the value is "last"
    increment FILE                        adds one to the number in the file if the lock is held, and prints the sum

The drivers for Go, Java and Node.js read DRIVER_LEASE_MS and DRIVER_LABEL, and have more commands:

    take notify NAME WAIT -               takes an exclusive lock with notification
    wanted                                waits for that notification
    take once NAME - MILLISECONDS         takes a job's lock, and prints its token or "skipped"
    barrier NAME PARTIES VALUE WAIT       prints "INDEX VALUE,VALUE,..."
    within MILLISECONDS NAME              takes a lock unless the call is cancelled after this time ("error cancelled")
    many PREFIX COUNT [WAIT]              requests PREFIX0, PREFIX1 and so on at once, and prints how many were granted
    many-valid                            prints how many of those are still valid
    many-release                          releases them, and prints how many were held throughout
    compute MILLISECONDS                  blocks the calling thread or the event loop
    why                                   prints the reason of the loss and its last error, or "none"
    events                                prints the kinds of events so far; the hook throws after each of them
    token TOKEN                           replaces the token
    begin KIND NAME                       starts an exclusive, leader, once, barrier or watch call in the background
    outcomes                              waits for those calls, and prints their error codes
    shutdown MILLISECONDS                 prints "ok", or "error timeout" if the shutdown is unfinished

Each slot of these drivers has its own client, lock, maximum hold and background command:

    use SLOT                              switches to this slot; the first one is "0"
    connect stand-in - LOCKSPACE -        makes a client of the process's stand-in
    connect - - LOCKSPACE -               makes a client from the environment alone
    background WORDS...                   starts this command, and prints "ok" at once
    result                                waits for that command, and prints its answer
    max-hold MILLISECONDS                 sets the maximum hold of later "take" commands; "-" unsets it
    take all NAMES WAIT MODE              takes the comma-separated names, and prints their tokens in the same form
    holders NAME                          prints "TOKEN MODE LABEL" for each holder, joined by ";", or "none"
    lose NAME                             makes the stand-in revoke the lock, and prints whether it had a holder
    message                               prints the message of the last error

The drivers for Java and Node.js have further commands that exhaust their runtimes. shortages_test.py uses them.

The client "go" has the default settings, and "go-sessions" has a short lease. "go-released" is the client of the last release
with that lease, and "go-released-streams" is the same with its option for streams. The other languages are named likewise.
To test only some languages, set RINGLOCK_LANGUAGES to a list such as "go,node".
"""

import concurrent.futures
import contextlib
import os
import select
import signal
import subprocess
import time
import urllib.parse

import harness as h
from lock_api import BOB, TOKENS

LIBRARIES = os.environ.get("RINGLOCK_LANGUAGES", "go,java,node,python").split(",")
# Python differs from these. It has no example, no notification, and no shutdown that waits for the holders.
HTTP_ONLY_LIBRARIES = [language for language in LIBRARIES if language != "python"]
SESSIONS = [f"{language}-sessions" for language in LIBRARIES]
HTTP_ONLY_SESSIONS = [f"{language}-sessions" for language in HTTP_ONLY_LIBRARIES]
RELEASED = [f"{language}-released" for language in LIBRARIES]
RELEASED_STREAMS = [f"{language}-released-streams" for language in HTTP_ONLY_LIBRARIES]
CLIENTS = [*SESSIONS, "curl"]
MILLISECOND = 1_000_000  # In the unit of now_ns().


def now_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class Driver:
    def __init__(self, name, command, **variables):
        self.name = name
        environment = {key: value for key, value in os.environ.items() if key != "RINGLOCK_TOKEN"}
        environment |= {key: str(value) for key, value in variables.items()}
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=environment,
                                        start_new_session=True)
        h.prefer(self.process.pid)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        with contextlib.suppress(ProcessLookupError):
            self.signal(signal.SIGKILL)
        self.process.__exit__(*error)

    def signal(self, number):
        os.killpg(self.process.pid, number)
        if number == signal.SIGSTOP:  # The other threads keep running until the one that receives the signal is scheduled.
            h.wait_until(lambda: os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT),
                         f"the {self.name} driver has stopped")

    def send(self, *words):
        self.process.stdin.write(" ".join(urllib.parse.quote(str(word)) for word in words).encode() + b"\n")

    def read(self):
        h.check(select.select([self.process.stdout], [], [], h.DEADLINE)[0], f"the {self.name} driver answers")
        line = self.process.stdout.readline()
        h.check(line, f"the {self.name} driver is running")
        return line.decode().rstrip("\n")

    def ask(self, *words):
        self.send(*words)
        return self.read()

    def connect(self, *urls, token=TOKENS["alice"], lockspace="default", folder="-"):
        assert self.ask("connect", ",".join(urls), token, lockspace, folder) == "ok"

    def take(self, name, kind="exclusive", wait="forever", argument="-"):
        return self.ask("take", kind, name, wait, argument)

    def deadline(self):
        """Until when the client trusts its lock, on the boot clock. It is 0 after a loss."""
        asked = now_ns()
        valid = int(self.ask("valid"))
        return asked + valid * MILLISECOND if valid else 0

    def await_renewal(self):
        """Waits until the deadline moves, and fails if the lock is lost."""
        first = int(self.ask("valid")) * MILLISECOND + now_ns()  # Unlike deadline(), this errs on the late side.
        h.wait_until(lambda: self._held_until() > first + 100 * MILLISECOND, f"{self.name} renews")

    def outlive_deadline(self):
        """Waits until the present deadline has passed, and fails if the lock is lost."""
        first = self._held_until()
        h.wait_until(lambda: now_ns() > first + 100 * MILLISECOND, f"{self.name} passes its deadline")
        self._held_until()

    def last_deadline(self):
        """Waits until the lock is lost, and returns the latest deadline that the client had."""
        deadlines = [0]
        h.wait_until(lambda: deadlines.append(self.deadline()) or deadlines[-1] == 0, f"{self.name} loses its lock")
        lost_by = now_ns() + MILLISECOND  # The drivers round down, so they already report 0 during the last millisecond.
        h.wait_until(lambda: now_ns() > lost_by, f"{self.name} passes its deadline")
        return max(deadlines)

    def _held_until(self):
        deadline = self.deadline()
        h.check(deadline, f"{self.name} keeps its lock")
        return deadline


def in_parallel(function, items):
    with concurrent.futures.ThreadPoolExecutor(len(items) or 1) as pool:
        return list(pool.map(function, items))


def expect_all(clients, answer, *words):
    """Sends the command, if there is one, to all clients, and checks that each gives this answer."""
    __tracebackhide__ = True
    if words:
        for client in clients:
            client.send(*words)
    wrong = [(client.name, given) for client in clients if (given := client.read()) != str(answer)]
    h.check(not wrong, f"{words} should give {answer!r}, but gave {wrong}")


def take_all(clients):
    """Each client takes the lock with its own name. Returns the tokens."""
    def take(client):
        answer = client.take(client.name)
        h.check(answer.isdigit(), f"{client.name} gets its lock, and not {answer!r}")
        return int(answer)
    return in_parallel(take, clients)


def take_over(web, name):
    """Another caller waits for the lock. Returns the time of the grant and its token."""
    while (response := web.take(name, headers=BOB)).raw.status == 503:
        pass
    grant = now_ns(), int(response.first["token"])
    web.release(response, headers=BOB)
    return grant
