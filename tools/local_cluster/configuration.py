"""Reads and writes lockd.toml. A configuration is a dictionary in the shape that tomllib gives it."""

import json
import tomllib


def node_entry(node, *addresses, **settings):
    """One element of the list "node"."""
    return {"id": node, "addresses": list(addresses), **settings}


def node_configuration(node, entries, settings):
    """The configuration of a node whose files, N.state and N.sock, are in one folder with those of the other nodes."""
    own = {"node_id": node, "key_file": "key", "state_dir": f"{node}.state", "socket": f"{node}.sock"}
    return merged(own, {**settings, "node": entries})


def merged(configuration, changes):
    """Returns a copy with the changes. Tables are merged, other values are replaced, and None removes a setting."""
    result = dict(configuration)
    for name, value in changes.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name, {}), value) if isinstance(value, dict) else value
    return result


def _lines(table):
    # JSON and TOML write strings, numbers, booleans and their lists in the same way.
    return "".join(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in table.items())


def write_configuration(path, configuration):
    values, tables = {}, ""
    for name, value in configuration.items():
        if isinstance(value, dict):
            tables += f"\n[{name}]\n{_lines(value)}"
        elif value and isinstance(value, list) and isinstance(value[0], dict):
            tables += "".join(f"\n[[{name}]]\n{_lines(entry)}" for entry in value)
        else:
            values[name] = value
    with open(path, "w", encoding="utf-8") as file:
        file.write(_lines(values) + tables)


def read_configuration(path):
    with open(path, "rb") as file:
        return tomllib.load(file)
