"""Finds the samples, and puts a stored cluster back into a folder. The script `make` records them."""

import contextlib
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import harness as h
from member_site import Site

NODES = (1, 2, 3)
FOLDER = Path(h.BUILD, "tests/cluster/released")  # CMake unpacks the archives here.

# For each sample: its cluster format, its last fencing token, and what describe() returned for a release that could run it.
RECORDED_FILE = Path(__file__).resolve().with_name("recorded.json")
RECORDED: dict[str, Any] = json.loads(RECORDED_FILE.read_text())


def having(name: str) -> list[str]:
    """The samples with this file."""
    samples = [sample for sample in RECORDED if (FOLDER / sample / name).exists()]
    h.check(samples, f"no sample in {FOLDER} has the file {name}; CMake unpacks them")
    return samples


def describe(cluster: Site) -> dict[str, Any]:
    """What must survive every update: the members and their votes, the names, rules, marks and settings, and the keys."""
    return {"votes": {str(member["node"]): member["votes"] for member in cluster.members(1)["members"]},
            "export": cluster.answer(1, "export"),
            "keys": [node["key"] for node in cluster.answer(1, "keys")["nodes"]]}


def files_in(folder: str) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path(folder).iterdir()}


@contextlib.contextmanager
def stored_files(sample: str) -> Iterator[Site]:
    """A cluster with the files of this sample, and no daemons. Its records are copies."""
    with Site(key=str(FOLDER / sample / "key")) as cluster:
        for node in NODES:
            state = Path(cluster.state(node))
            state.mkdir(0o700)
            for name in ("record", "record2", "format-hold"):
                if (stored := FOLDER / sample / f"{node}.{name}").exists():
                    shutil.copyfile(stored, state / name)
            # The stored text is part of the sample, so only its address changes.
            text = (FOLDER / sample / f"{node}.toml").read_text()
            Path(cluster.config(node)).write_text(re.sub(r"127\.[0-9.]+", cluster.endpoint(node)[0], text))
        yield cluster


@contextlib.contextmanager
def stored_cluster(sample: str) -> Iterator[Site]:
    """The same cluster once it has been migrated, and grants locks."""
    with stored_files(sample) as cluster:
        for node in NODES:
            cluster.init(node, "--migrate", "--moved")
            cluster.spawn(node)
        cluster.await_service(NODES)
        yield cluster
