"""Reads and writes lockd.toml. A configuration is a dictionary in the shape that tomllib gives it."""

import json
import uuid
from typing import Any

Table = dict[str, Any]

# The setting that `lockctl setup` gives to a new cluster.
LONG_LEASES: Table = {"cluster": {"lease_max_ms": 15000}}


def new_cluster(name: str) -> Table:
    """The settings that identify a new cluster."""
    return {"cluster": {"name": name, "uuid": str(uuid.uuid4())}}


def node_entry(node: int, *addresses: str, **settings: object) -> Table:
    """One element of the list "node"."""
    return {"id": node, "addresses": list(addresses), **settings}


def node_configuration(node: int, entries: list[Table], settings: Table) -> Table:
    """The configuration of a node whose files, N.state and N.sock, are in one folder with those of the other nodes."""
    own = {"node_id": node, "key_file": "key", "state_dir": f"{node}.state", "socket": f"{node}.sock"}
    return merged(own, {**settings, "node": entries})


def merged(configuration: Table, changes: Table) -> Table:
    """Returns a copy with the changes. Tables are merged, other values are replaced, and None removes a setting."""
    result = dict(configuration)
    for name, value in changes.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name, {}), value) if isinstance(value, dict) else value
    return result


def _lines(table: Table) -> str:
    # JSON and TOML write strings, numbers, booleans and their lists in the same way.
    return "".join(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in table.items())


def as_toml(configuration: Table) -> str:
    values, tables = {}, ""
    for name, value in configuration.items():
        if isinstance(value, dict):
            tables += f"\n[{name}]\n{_lines(value)}"
        elif value and isinstance(value, list) and isinstance(value[0], dict):
            tables += "".join(f"\n[[{name}]]\n{_lines(entry)}" for entry in value)
        else:
            values[name] = value
    return _lines(values) + tables


def write_configuration(path: str, configuration: Table) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(as_toml(configuration))


def read_configuration(path: str) -> Table:
    import tomllib  # It needs Python 3.11, which tools/cluster and the demos do not require.

    with open(path, "rb") as file:
        return tomllib.load(file)
