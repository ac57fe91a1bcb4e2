"""The command line of lockd-fencer."""

import argparse
import asyncio
import contextlib
import os
import shutil
import signal
from typing import NoReturn

from .config import Config, ConfigError, load_config
from .fence_agent import AgentError, run_agent
from .service import Service, log

POWER_STATES = {0: "on", 2: "off"}  # These are the exit codes of an agent's action "status".


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(os.EX_USAGE, f"{self.prog}: {message}\n{self.prog} --help shows the usage.\n")


def _parse_arguments() -> argparse.Namespace:
    parser = Parser(prog="lockd-fencer", allow_abbrev=False,
                    description="Fence failed nodes so that their retained locks can be recovered.",
                    epilog="Exit codes: 64 usage, 69 a fence agent or lockctl is unavailable, 78 configuration")
    parser.add_argument("--config", metavar="FILE", default="/etc/lockd/fencer.toml", help="default: %(default)s")
    checks = parser.add_mutually_exclusive_group()
    checks.add_argument("--check-config", action="store_true", help="check the configuration and exit")
    checks.add_argument("--check-agents", action="store_true", help="also ask each fence agent for the power status")
    parser.add_argument("--verbose", action="store_true",
                        help="with --check-agents, show the output of the agents, which can contain passwords")
    arguments = parser.parse_args()
    if arguments.verbose and not arguments.check_agents:
        parser.error("--verbose needs --check-agents")
    return arguments


def _check_agents(config: Config, verbose: bool) -> int:
    result = os.EX_OK
    for node, device in config.devices.items():
        try:
            code = run_agent(device.program, device.options | {"action": "status"}, config.timeout, tuple(POWER_STATES), verbose)
            print(f"node {node}: the power is {POWER_STATES[code]}", flush=True)
        except AgentError as error:
            log(f"node {node}: {error}" + ("" if verbose else "; add --verbose to see its output"))
            result = os.EX_UNAVAILABLE
    return result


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
    if arguments.check_config:
        print(f"{arguments.config} is valid, and covers these nodes: {', '.join(map(str, config.devices))}")
        return os.EX_OK
    if arguments.check_agents:
        return _check_agents(config, arguments.verbose)
    if shutil.which("lockctl") is None:
        log("lockd-fencer: lockctl was not found; install it, or add its directory to PATH")
        return os.EX_UNAVAILABLE
    asyncio.run(_serve(config))
    return os.EX_OK
