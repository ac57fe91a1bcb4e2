"""Decides what an entry sends to its agent, and whether its success would prove anything [rule 9]. This module is pure."""

import os
from dataclasses import dataclass, field
from typing import Mapping

FALSE_VALUES = ("0", "no", "off", "false")
TRUE_VALUES = ("1", "yes", "on", "true")

# The standard agents only test whether these options are present, so a false value would turn them on.
PRESENCE_FLAGS = frozenset({
    "aptpl", "baremetalsolution", "disable_http_filter", "disable_ssl", "earlyexit", "force", "graceful", "inet4_only",
    "inet6_only", "insecure", "instance_filtering", "load_on_activate", "missing_as_off", "msi", "network_fencing",
    "no_shared_storage", "notls", "port_as_ip", "pve_node_auto", "quiet", "readonly", "secure", "ssh", "ssl", "ssl_insecure",
    "ssl_secure", "stackdriver_logging", "sudo", "suppress_errors", "use_cookies", "use_sudo", "verbose"})

DISK_AGENTS = ("fence_scsi", "fence_mpath")
NEEDS_UNFENCING = "its agent takes a disk away from the node, which needs unfencing; use an agent that cuts the power"


@dataclass(frozen=True)
class Metadata:
    """What an agent says about itself. `defaults` has a key for each option that it knows."""

    defaults: Mapping[str, str | None]
    needs_unfencing: bool


@dataclass(frozen=True)
class Machine:
    """What the member set records about a node. `machine` is None if it has recorded none."""

    machine: str | None
    replaced: bool


def normal_name(option: str) -> str:
    return option.replace("-", "_")


def _normal_value(value: str | None) -> str:
    return (value or "").strip().strip('"').lower()


@dataclass(frozen=True)
class Device:
    """How one node is fenced. `metadata` is None until the agent has been asked, and for an agent that is not asked."""

    program: str
    action: str
    options: dict[str, str] = field(repr=False)
    metadata: Metadata | None = None
    machine: str | None = None
    may_reboot: bool = False  # The service reboots returned nodes, whatever the action of the entry.

    def request(self, action: str, node_name: str | None) -> dict[str, str]:
        """Returns the agent's input. Checking, monitoring and fencing differ only in the action."""
        sent = {name: value for name, value in self.options.items() if not self._is_omitted(name, value)}
        return ({"nodename": node_name} if node_name else {}) | sent | {"action": action}

    def fault(self) -> str | None:
        """Returns why the entry must not be used."""
        names = (os.path.basename(self.program), os.path.basename(os.path.realpath(self.program)))
        if any(name in DISK_AGENTS for name in names) or (self.metadata and self.metadata.needs_unfencing):
            return NEEDS_UNFENCING
        if self._default("missing_as_off") in TRUE_VALUES:
            return "its agent turns missing_as_off on, and reports success for a machine that it cannot find; use another agent"
        if any(value not in FALSE_VALUES for value in self._values("missing_as_off")):
            return "with missing_as_off its agent reports success for a machine that it cannot find; remove that option"
        if (self.action == "reboot" or self.may_reboot) and "cycle" in (self._values("method") or [self._default("method")]):
            return 'the method "cycle" does not check that the power was off; set method = "onoff", or do not reboot'
        return None

    def mismatch(self, member: Machine | None) -> str | None:
        """Returns why the entry may point to another machine than the member's [rule 12]."""
        if member is None or (self.machine == member.machine if self.machine and member.machine else not member.replaced):
            return None
        if member.machine is None:
            return "its id has been reused, and the cluster has not recorded the new machine yet"
        return f'its id has changed machines; make sure that the entry reaches the new one, and set machine = "{member.machine}"'

    def unknown_options(self) -> list[str]:
        """Returns the options that the agent would ignore."""
        if self.metadata is None:
            return []
        return [name for name in self.options if normal_name(name) not in {*self.metadata.defaults, "nodename"}]

    def _is_omitted(self, name: str, value: str) -> bool:
        """A flag that is on by default can be turned off only by its value."""
        flag = normal_name(name)
        return flag in PRESENCE_FLAGS and _normal_value(value) in FALSE_VALUES and self._default(flag) not in TRUE_VALUES

    def _values(self, option: str) -> list[str]:
        return [_normal_value(value) for name, value in self.options.items() if normal_name(name) == option]

    def _default(self, option: str) -> str:
        return _normal_value(self.metadata.defaults.get(option)) if self.metadata else ""
