"""Starts and controls the fault relay."""

import os
import re
import socket
import subprocess

from .waiting import DEADLINE


class RelayFailure(Exception):
    """The relay ended, or refused a command."""


class Relay:
    """The fault relay as a child of this process, between all pairs of `nodes`, {id: "HOST:PORT"}, over UDP or TCP. Its commands
    are in tools/relay/README.md."""

    def __init__(self, build: str, control: str, nodes: dict[int, str], seed: int = 1, tcp: bool = False,
                 listen: str = "127.0.0.1", own_session: bool = False) -> None:
        self.control = control
        command = [os.path.join(build, "tools", "relay"), "run", "--control", control, "--seed", str(seed),
                   "--listen", listen]
        if tcp:
            command.append("--tcp")
        for node, address in nodes.items():
            command += ["--node", f"{node}={address}"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=own_session)
        self.links: dict[tuple[int, int], str] = {}  # (from, to): where the relay takes what goes that way.
        self.proxies: dict[int, str] = {}  # from: where it takes connections that say by SOCKS5 where they go.
        assert self.process.stdout is not None
        for line in self.process.stdout:
            if line == "ready\n":
                return
            if proxy := re.fullmatch(r"proxy (\d+) at=(\S+)\n", line):
                self.proxies[int(proxy[1])] = proxy[2]
                continue
            link = re.fullmatch(r"link (\d+) (\d+) at=(\S+) to=\S+\n", line)
            assert link, line
            self.links[int(link[1]), int(link[2])] = link[3]
        raise RelayFailure(f"the relay exited with status {self.process.wait()}")

    def ask(self, command: str) -> list[str]:
        """The lines of the answer."""
        with socket.socket(socket.AF_UNIX) as stream:
            stream.settimeout(DEADLINE)
            stream.connect(self.control)
            stream.sendall(command.encode() + b"\n")
            with stream.makefile(encoding="utf-8") as lines:
                answer: list[str] = []
                for line in lines:
                    if line.startswith("error "):
                        raise RelayFailure(f"{command}: {line}")
                    if line == "ok\n":
                        return answer
                    answer.append(line.rstrip("\n"))
        raise RelayFailure(f"{command}: the relay closed the connection")

    def counts(self) -> dict[tuple[int, int], dict[str, int]]:
        """{(from, to): {name: number}}."""
        counts = {}
        for line in self.ask("counts"):
            _, source, to, *pairs = line.split()
            counts[int(source), int(to)] = {name: int(n) for name, n in (pair.split("=") for pair in pairs)}
        return counts

    def end(self) -> None:
        self.process.terminate()
        self.process.wait(DEADLINE)
        assert self.process.stdout is not None
        self.process.stdout.close()
