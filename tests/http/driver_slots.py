"""Gives a test several clients in one driver, as a stand-in needs, and finds the servers of releases."""

import re
from pathlib import Path

import harness as h
from client_drivers import Driver


class Slot:
    """One client of a driver. Its URL may be "stand-in"."""

    def __init__(self, driver: Driver, name: str, url: str, lockspace: str = "default") -> None:
        self.driver, self.name = driver, name
        self._select().connect(url, lockspace=lockspace)

    def _select(self) -> Driver:
        assert self.driver.ask("use", self.name) == "ok"
        return self.driver

    def ask(self, *words: object) -> str:
        return str(self._select().ask(*words))

    def do(self, *words: object) -> None:
        __tracebackhide__ = True
        assert self.ask(*words) == "ok", words

    def take(self, name: str, kind: str = "exclusive", wait: object = "forever", argument: object = "-") -> str:
        return self.ask("take", kind, name, wait, argument)

    def hold(self, name: str, kind: str = "exclusive", wait: object = "forever", argument: object = "-") -> int:
        """Takes a lock, and returns its token."""
        return int(self.take(name, kind, wait, argument))

    def take_all(self, names: str, wait: object = "forever", mode: str = "exclusive") -> str:
        return self.take(names, "all", wait, mode)

    def is_valid(self) -> bool:
        return int(self.ask("valid")) > 0

    def reason(self) -> str:
        return self.ask("why").split()[0]


def are_tokens(answer: str) -> bool:
    return re.fullmatch(r"[1-9]\d*(,[1-9]\d*)*", answer) is not None


def released_server(folder: Path, release: str = h.LAST_RELEASE) -> Path:
    """Returns a folder in which that release's lockd-web has the place that it has in a build."""
    (folder / release / "tools").mkdir(parents=True)
    (folder / release / "tools/lockd-web").symlink_to(h.released_file(release, "lockd-web"))
    return folder / release
