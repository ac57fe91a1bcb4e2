"""Gives instrumented programs the work that users bring, so that the compiler learns which code is hot.

tools/releasing/optimise runs this with the programs in RINGLOCK_BUILD. Every process must exit normally, because only then
does it write its profile."""

import asyncio
import contextlib
import os
import shlex
import shutil
from typing import Iterator

import ringlock
from evs_crew import Crew
from local_cluster.addresses import reserve_ports
from local_cluster.cluster import Cluster
from local_cluster.configuration import LONG_LEASES, merged, read_configuration, write_configuration
from local_cluster.daemon import Daemon
from local_cluster.programs import AGENT, BUILD, LOCKCTL, call
from local_cluster.waiting import check

NODES = (1, 2, 3)
SECONDS = 1.0
HELD_LOCKS = 20_000


def cycles(sockets: list[str], *loads: tuple[int, str]) -> None:
    """Each load is a number of clients and a kind of cycle, as tests/bench/lock_load/main.cc describes them."""
    for clients, kind in loads:
        call(os.path.join(BUILD, "training_load"), str(clients), kind, str(SECONDS), "0", "0", *sockets)


async def application(client: ringlock.Client, has_ranges: bool) -> None:
    """Many tasks use every kind of lock, and meet at a barrier."""
    tasks = 16

    async def task(number: int) -> None:
        for step in range(40):
            locks = [client.lock(f"order {number} {step}"), client.lock("settings", shared=step % 8 != 0),
                     client.semaphore("workers", 4), client.elect("leader", value=str(number))]
            if has_ranges:
                locks.append(client.lock("file", range=(512 * number, 512 * number + 1024)))
            for lock in locks:
                async with lock:
                    await asyncio.sleep(0)
            async with client.lock_all([f"account {number}", f"stock {step}"]):
                pass
            await client.barrier("step", tasks).wait_async()

    await asyncio.gather(*map(task, range(tasks)))


def messages(cluster: Cluster) -> None:
    program = os.path.join(BUILD, "tools", "evs_load")
    with Crew([[program, cluster.socket(node), str(len(NODES))] for node in NODES], cluster.path("messages.log")) as crew:
        for size, is_safe, senders in ((100, False, 1), (100, True, 3), (1300, False, 3), (1300, True, 1), (65536, False, 1)):
            crew.run(size, is_safe, senders, SECONDS / 4, 0, 0)


def restarts(cluster: Cluster) -> None:
    """Each node leaves the ring and loads the table again."""
    with ringlock.Client(cluster.socket(1), lease=15) as client, contextlib.ExitStack() as held:
        for number in range(HELD_LOCKS):
            held.enter_context(client.lock(f"held {number}"))
        for node in NODES:
            check(cluster.stop(node) == 0, f"node {node} did not stop normally")
            cluster.start(node)


@contextlib.contextmanager
def running(command: list[str], log: str) -> Iterator[Daemon]:
    daemon = Daemon(command, log)
    try:
        yield daemon
    finally:
        code = daemon.stop()
    check(code == 0, f"{command[0]} exited with {code}")


def through_agent(cluster: Cluster) -> None:
    folder, socket = cluster.path("agent"), cluster.path("agent.sock")
    config = os.path.join(folder, "agent.toml")
    address = f"127.0.0.1:{reserve_ports(1)[0]}"
    os.mkdir(folder)
    shutil.copy(cluster.config(1), os.path.join(folder, "lockd.toml"))
    shutil.copy(cluster.path("key"), folder)
    call(LOCKCTL, "setup", "agent", "training", "--folder", folder, "--file", config, "--node", address)
    write_configuration(config, merged(read_configuration(config), {"socket": socket}))
    cluster.stop(1)
    cluster.configure(1, {"agents": {"listen": address, "authority": "agent/agents.pem"}})
    cluster.start(1)
    with running([AGENT, "--config", config], cluster.path("agent.log")):
        call(LOCKCTL, "--socket", socket, "ready", "--wait", "1m")
        cycles([socket], (1, "fresh"), (64, "fresh"), (16, "known"), (8, "one"))


def through_http(cluster: Cluster) -> None:
    web = [os.path.join(BUILD, "tools", "lockd-web"), "--socket", cluster.socket(1), "--listen", "127.0.0.1:0",
           "--lock-listen", f"{cluster.endpoint(1)[0]}:{reserve_ports(1)[0]}"]
    with running(web, cluster.path("web.log")):
        printed = call(LOCKCTL, "--socket", cluster.socket(1), "callers", "add", "training")
        variables = {name: value for name, _, value in (word.partition("=") for word in shlex.split(printed)) if value}
        os.environ["RINGLOCK_CA"] = variables["RINGLOCK_CA"]
        with ringlock.Client(url=f"https://{web[-1]}", token=variables["RINGLOCK_TOKEN"]) as client:
            for number in range(1000):
                with client.lock(f"request {number}", timeout=60):
                    pass
            asyncio.run(application(client, has_ranges=False))


def main() -> None:
    with Cluster(len(NODES), LONG_LEASES) as cluster:
        sockets = [cluster.socket(node) for node in NODES]
        cycles(sockets, (1, "fresh"), (64, "fresh"), (16, "one"), (3, "one"), (8, "unawaited"), (64, "known"), (16, "threads"))
        with ringlock.Client(sockets[1], lease=15) as client:
            asyncio.run(application(client, has_ranges=True))
        messages(cluster)
        through_agent(cluster)
        through_http(cluster)
        restarts(cluster)
        for node in NODES:
            check(cluster.stop(node) == 0, f"node {node} did not stop normally")


if __name__ == "__main__":
    main()
