"""Builds the programs of the HTTP rows. Each function gets an empty folder, and returns a command."""

import os
import shutil
from pathlib import Path

import client_packages
import harness as h

LOADS = Path(__file__).resolve().parent / "http_load"
ETCD_VERSION = "v3.7.4"
ETCD_GO_VERSION = (1, 26)
ETCD = Path(h.ROOT, "build-bench", "http", f"etcd-{ETCD_VERSION}", "etcd")
NODE_PEERS = ("redlock@4.2.0", "ioredis@6.1.0")
BUILD_SECONDS = 1800

Command = list[str | Path]


def go(folder: Path, *words: str | Path) -> None:
    """It uses the user's caches, so that etcd's client is downloaded and compiled only once."""
    h.call("go", *words, cwd=folder, timeout=BUILD_SECONDS,
           env=os.environ | {"CGO_ENABLED": "0", "GOFLAGS": "-buildvcs=false -mod=mod"})


def build_go(folder: Path, requirements: list[str], *names: str) -> Command:
    module = folder / names[0]
    module.mkdir()
    for name in (*names, "common"):
        shutil.copy(LOADS / f"{name}.go", module)
    go(module, "mod", "init", "load")
    go(module, "mod", "edit", *requirements)
    go(module, "build")
    return [module / "load"]


def ringlock_load(folder: Path, *names: str) -> Command:
    client_packages.require_go()
    return build_go(folder, ["-require=ringlock@v0.0.0", f"-replace=ringlock={client_packages.SOURCES / 'go'}"], *names)


def etcd_load(folder: Path) -> Command:
    """It also builds the server as ETCD, because Debian 12 has only version 3.4."""
    client_packages.require_version("go", "version", ETCD_GO_VERSION)
    server = "go.etcd.io/etcd/server/v3"
    command = build_go(folder, [f"-require={server}@{ETCD_VERSION}"], "etcd", "cycles")
    if not ETCD.exists():
        go(folder / "etcd", "build", "-o", ETCD, server)
    return command


def node_load(folder: Path) -> Command:
    # npm would install the client again, so the other packages go into the folder above it.
    (folder / "package.json").write_text("{}")
    h.call("npm", "install", "--no-audit", "--no-update-notifier", "--prefer-offline", *NODE_PEERS, cwd=folder,
           timeout=BUILD_SECONDS)
    driver(folder, "node")
    return ["node", shutil.copy(LOADS / "cycles.mjs", folder / "node")]


def driver(folder: Path, language: str) -> Command:
    """The driver of tests/http, without the options with which the tests restrict Java's compiler and collector."""
    os.makedirs(h.BUILD, exist_ok=True)
    (folder / language).mkdir()
    command, _ = client_packages.install(language, folder / language)
    return [word for word in command if not str(word).startswith("-XX:")]
