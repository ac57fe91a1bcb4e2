"""The command line of lockd-fencer."""

import argparse
import asyncio
import contextlib
import dataclasses
import os
import shutil
import signal
from typing import NoReturn

from . import lockctl
from .config import Config, ConfigError, load_config
from .devices import LIES, Power, read_power
from .entry import Device
from .fence_agent import AgentError
from .metadata import with_metadata
from .service import Service, log


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(os.EX_USAGE, f"{self.prog}: {message}\n{self.prog} --help shows the usage.\n")


def _parse_arguments() -> argparse.Namespace:
    parser = Parser(prog="lockd-fencer", allow_abbrev=False,
                    description="Fence failed nodes so that their retained locks can be recovered.",
                    epilog="Exit codes: 64 usage, 69 a fence agent or lockctl is unavailable, 78 configuration")
    parser.add_argument("--config", metavar="FILE", default="/etc/lockd/fencer.toml", help="default: %(default)s")
    checks = parser.add_mutually_exclusive_group()
    checks.add_argument("--check-syntax", action="store_true", help="check that the service could start, and exit")
    checks.add_argument("--check-config", action="store_true", help="also check that each entry is safe")
    checks.add_argument("--check-agents", action="store_true",
                        help="also compare the entries with their agents, and the power status with the members")
    parser.add_argument("--verbose", action="store_true",
                        help="with --check-agents, show the output of the agents, which can contain passwords")
    arguments = parser.parse_args()
    if arguments.verbose and not arguments.check_agents:
        parser.error("--verbose needs --check-agents")
    return arguments


def _describe(config: Config) -> Config:
    """Adds the metadata of the agents, and logs what is wrong with it."""
    devices = {}
    for node, device in config.devices.items():
        try:
            device = with_metadata(device, config.timeout)
        except AgentError as error:
            log(f"node {node}: {error}")
        for name in device.unknown_options():
            log(f"node {node}: {device.program} ignores the option {name}; correct or remove it")
        devices[node] = device
    return dataclasses.replace(config, devices=devices)


def _is_safe(node: int, device: Device) -> bool:
    if fault := device.fault():
        log(f"node {node}: the entry is disabled, because {fault}")
    return fault is None


async def _check_agents(config: Config, verbose: bool) -> int:
    safe = {node: device for node, device in config.devices.items() if _is_safe(node, device) and not device.unknown_options()}
    result = os.EX_OK
    try:
        members = await lockctl.list_members()
    except lockctl.LockctlError as error:
        log(f"the power status is not compared with the members, and the agents get no nodename: {error}")
        members = {}
    with contextlib.suppress(lockctl.LockctlError):
        for node, machine in (await lockctl.list_failures()).machines.items():
            if node in safe and (mismatch := safe[node].mismatch(machine)):
                log(f"node {node}: the entry is disabled, because {mismatch}")
                del safe[node]
    for node, device in safe.items():
        try:
            power = await read_power(node, members.get(node), device, config.timeout, verbose)
            if power is Power.FALSELY_OFF:
                raise AgentError(LIES)
            print(f"node {node}: the power is {power.value}", flush=True)
        except AgentError as error:
            log(f"node {node}: {error}" + ("" if verbose else "; add --verbose to see its output"))
            result = os.EX_UNAVAILABLE
    return result if len(safe) == len(config.devices) else os.EX_CONFIG


async def _serve(config: Config) -> None:
    service = asyncio.create_task(Service(config).run())
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, service.cancel)
    with contextlib.suppress(asyncio.CancelledError):
        await service


def main() -> int:
    arguments = _parse_arguments()
    try:
        config = load_config(arguments.config)
    except ConfigError as error:
        log(f"lockd-fencer: {arguments.config}: {error}")
        return os.EX_CONFIG
    if arguments.check_config and not all([_is_safe(node, device) for node, device in config.devices.items()]):
        return os.EX_CONFIG
    if arguments.check_syntax or arguments.check_config:
        print(f"{arguments.config} is valid, and covers these nodes: {', '.join(map(str, config.devices))}")
        return os.EX_OK
    config = _describe(config)
    if arguments.check_agents:
        return asyncio.run(_check_agents(config, arguments.verbose))
    if shutil.which("lockctl") is None:
        log("lockd-fencer: lockctl was not found; install it, or add its directory to PATH")
        return os.EX_UNAVAILABLE
    asyncio.run(_serve(config))
    return os.EX_OK
