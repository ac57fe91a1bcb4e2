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
"""

import contextlib
import os
import select
import signal
import subprocess
import time
import urllib.parse

import harness as h
from lock_api import TOKENS


def now_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class Driver:
    def __init__(self, name, command, **variables):
        self.name = name
        environment = {key: value for key, value in os.environ.items() if key != "RINGLOCK_TOKEN"} | variables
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
        return asked + valid * 1_000_000 if valid else 0
