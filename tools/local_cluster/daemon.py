"""Runs one long-lived process, with its output in a log file."""

import contextlib
import os
import signal
import subprocess
import sys
from typing import Any, Callable, Sequence

from .waiting import DEADLINE, Failure, Result, wait_until

NICENESS = -10
SESSION_NICENESS = -5  # All tests and their clients share one session, which must not starve beside a few busy daemons.
STOP_SECONDS = 10
LOG_LINES = 25


def prefer(pid: int, session_niceness: int = SESSION_NICENESS) -> None:
    """Raises the priority of a process, and of its session if it leads one, provided that this user may do so.

    A cluster removes a daemon that gets no processor time, so on a busy machine daemons must run before other work.
    Where the kernel schedules by session (autogroup), only the priority of the session has that effect."""
    with contextlib.suppress(OSError):
        os.setpriority(os.PRIO_PROCESS, pid, NICENESS)
        if os.getsid(pid) == pid:
            with open(f"/proc/{pid}/autogroup", "w", encoding="ascii") as file:
                file.write(str(session_niceness))


def end_of_log(path: str, lines: int = LOG_LINES) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return "".join(file.readlines()[-lines:])


def print_log(path: str) -> None:
    sys.stderr.write(f"--- the end of {path}\n{end_of_log(path)}")


class Daemon(subprocess.Popen[Any]):
    """A process that appends its output to the file `log`. By default it has its own session and a raised priority.

    The end of a `with` ends the process, and prints the end of the log if there was an exception."""

    def __init__(self, command: Sequence[str], log: str, preferred: bool = True, **options: Any) -> None:
        self.program = command[0]
        self.log_path = log
        with open(log, "ab") as file:
            options = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file, "start_new_session": True, **options}
            super().__init__(command, **options)
        if preferred:
            prefer(self.pid)

    def __exit__(self, kind: Any, *error: Any) -> None:
        if kind is not None:
            print_log(self.log_path)
        self.end()
        super().__exit__(kind, *error)

    def is_running(self) -> bool:
        return self.poll() is None

    def send_signal(self, sig: int) -> None:
        """After SIGSTOP, this waits until the process has stopped, because its threads may keep running for a moment."""
        super().send_signal(sig)
        if sig == signal.SIGSTOP:
            wait_until(lambda: not self.is_running() or self._has_stopped(), f"{self.program} has stopped")

    def _has_stopped(self) -> bool:
        return bool(os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT))

    def log(self) -> str:
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def resident_kib(self) -> int:
        with open(f"/proc/{self.pid}/status", encoding="ascii") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("VmRSS:"))

    def wait_until(self, condition: Callable[[], Result], what: str) -> Result:
        """Waits for an event, but fails at once, with the end of the log, if the process exits before it."""
        def happened() -> Result:
            was_running = self.is_running()
            result = condition()
            if not result and not was_running:
                raise Failure(f"{self.program} exited with {self.returncode} before this happened: {what}\n"
                              + end_of_log(self.log_path))
            return result
        return wait_until(happened, what)

    def has_logged(self, *parts: str) -> bool:
        """Whether a line of the log contains all of these parts."""
        return any(all(part in line for part in parts) for line in self.log().splitlines())

    def await_log(self, *parts: str) -> None:
        self.wait_until(lambda: self.has_logged(*parts), f"{self.log_path} has a line with {parts}")

    def stop(self, how: int = signal.SIGTERM) -> int:
        """Sends the signal, waits for the exit, and returns the exit code."""
        self.send_signal(how)
        return self.wait(DEADLINE)

    def end(self) -> None:
        """Cleans up: asks the process to stop, even if it is paused, and kills it if it does not."""
        self.terminate()
        self.send_signal(signal.SIGCONT)
        try:
            self.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.stop(signal.SIGKILL)
