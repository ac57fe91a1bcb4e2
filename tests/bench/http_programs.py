"""Builds the programs of the HTTP rows. Each function gets an empty folder, and returns a command."""

import os
import shutil
from pathlib import Path

from etcd_build import BUILD_SECONDS, ETCD_MODULE, ETCD_VERSION, GO_VERSION, go

import client_packages
import harness as h

LOADS = Path(__file__).resolve().parent / "http_load"
NODE_PEERS = ("redlock@4.2.0", "ioredis@6.2.0")

Command = list[str | Path]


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
    client_packages.require_version("go", "version", GO_VERSION[:2])
    return build_go(folder, [f"-require={ETCD_MODULE}@{ETCD_VERSION}"], "etcd", "cycles")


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
