"""Reads and checks fencer.toml. No error message quotes the value of an option [rule 8]."""

import os
import re
import tomllib
from dataclasses import dataclass
from typing import Any

from .entry import Device
from .fence_agent import AgentError, encode_options

FILE_BYTES_MAX = 1 << 20
NODE_ID_MAX = (1 << 32) - 1
TIME_MS_MIN = 100
TIME_MS_MAX = 24 * 60 * 60 * 1000
DEFAULT_TIMES = {"delay_ms": 30_000, "timeout_ms": 60_000, "retry_ms": 10_000}

# With one of these an agent could exit with 0 although it has fenced nothing. Some agents accept the second and third as
# other names of the first.
RESERVED_OPTIONS = ("action", "option", "operation", "help", "version")


class ConfigError(Exception):
    pass


@dataclass(frozen=True)
class Config:
    """The times are in seconds, and the key of a device is the id of its node."""

    delay: float
    timeout: float
    retry: float
    monitor: bool
    reboot_returned: bool
    devices: dict[int, Device]


def load_config(path: str) -> Config:
    table = DEFAULT_TIMES | _read(path)
    _check_keys(table, *DEFAULT_TIMES, "monitor", "reboot_returned", "node")
    delay, timeout, retry = (_integer(table, key, TIME_MS_MIN, TIME_MS_MAX) / 1000 for key in DEFAULT_TIMES)
    monitor, reboot_returned = _boolean(table, "monitor"), _boolean(table, "reboot_returned")
    entries = table.get("node")
    if not isinstance(entries, list) or not entries or not all(isinstance(entry, dict) for entry in entries):
        raise ConfigError("there is no [[node]] entry; add one for each node")
    devices: dict[int, Device] = {}
    for position, entry in enumerate(entries, 1):
        try:
            _check_keys(entry, "id", "machine", "fence_agent", "action", "options")
            node = _integer(entry, "id", 1, NODE_ID_MAX)
            if node in devices:
                raise ConfigError(f"node {node} already has an entry; remove one of them")
            devices[node] = _device(entry, reboot_returned)
        except (ConfigError, AgentError) as error:
            raise ConfigError(f"[[node]] entry {position}: {error}") from None
    return Config(delay, timeout, retry, monitor, reboot_returned, devices)


def _read(path: str) -> dict[str, Any]:
    try:
        with open(path, "rb") as file:
            status = os.fstat(file.fileno())
            if status.st_mode & 0o077 or status.st_uid not in (0, os.geteuid()):
                raise ConfigError('other users have access to the file; use "chown" and "chmod 600" to make it private')
            content = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise ConfigError(f"the file cannot be read: {error.strerror}; see lockd-fencer(8)") from None
    if len(content) > FILE_BYTES_MAX:
        raise ConfigError(f"the file is larger than {FILE_BYTES_MAX} bytes")
    try:
        return tomllib.loads(content.decode())
    except (ValueError, RecursionError) as error:
        place = re.search(r" \(at [\w ,]+\)$", str(error))  # The rest of the parser's message can quote the file.
        raise ConfigError(f"the file is not valid TOML{place[0] if place else ''}") from None


def _check_keys(table: dict[str, Any], *known: str) -> None:
    for key in table:
        if key not in known:
            raise ConfigError(f"the key {key!r} is unknown; the valid keys are {', '.join(known)}")


def _integer(table: dict[str, Any], key: str, low: int, high: int) -> int:
    value = table.get(key)
    if not isinstance(value, int) or isinstance(value, bool) or not low <= value <= high:
        raise ConfigError(f"{key} must be an integer from {low} to {high}")
    return value


def _boolean(table: dict[str, Any], key: str) -> bool:
    value = table.get(key, False)
    if not isinstance(value, bool):
        raise ConfigError(f"{key} must be true or false")
    return value


def _device(entry: dict[str, Any], may_reboot: bool) -> Device:
    program, action = entry.get("fence_agent"), entry.get("action", "off")
    if not isinstance(program, str) or not os.path.isabs(program):
        raise ConfigError('fence_agent must be an absolute path, such as "/usr/sbin/fence_ipmilan"')
    if not os.path.isfile(program) or not os.access(program, os.X_OK):
        raise ConfigError("fence_agent is not an executable file; install the agent, and give its path without arguments")
    if action not in ("off", "reboot"):
        raise ConfigError('action must be "off" or "reboot"')
    machine = entry.get("machine")
    if machine is not None and not (isinstance(machine, str) and re.fullmatch("[0-9a-f]{16}", machine)):
        raise ConfigError('machine must be a string of 16 digits and letters, as "lockctl failures --json" shows it')
    return Device(program, action, _options(entry.get("options", {})), machine=machine, may_reboot=may_reboot)


def _options(table: object) -> dict[str, str]:
    if not isinstance(table, dict):
        raise ConfigError('options must be a table, such as { ip = "bmc1" }')
    options = {}
    for name, value in table.items():
        if not re.fullmatch(r"[A-Za-z][A-Za-z0-9_-]*", name):
            raise ConfigError('the name of an option must start with a letter, and have only letters, digits, "_" and "-"')
        if name.lower() in RESERVED_OPTIONS:
            raise ConfigError(f"the option {name} could keep the agent from fencing; remove it")
        if not isinstance(value, (str, int)):
            raise ConfigError(f"the option {name} must be a string, an integer or a boolean")
        options[name] = value if isinstance(value, str) else str(int(value))
    encode_options(options)
    return options
