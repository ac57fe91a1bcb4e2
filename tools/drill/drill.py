"""A drill: daemons of one system (systems.py), clients and resources as real processes of this machine, faults among
them, and everything recorded for a judge. tests/cluster/chaos runs it unattended, tools/demo partition for people to
watch."""

import os
import select
import signal
import subprocess
import sys
import time

import leases
import lock_judge
from doomed import DoomedClients
from faults import Faults
from greedy import Greed, GreedyUser
from harmless import Harmless, Leftovers
from history import Recorder
from local_cluster.programs import PYTHON
from nodes import END_SECONDS, Failure, wait_until
from ringlock_nodes import OUTSIDE
from story import Player
from systems import SYSTEMS
from users import FIRST, becoming, can_be_several

HERE = os.path.dirname(os.path.realpath(__file__))
LOCKS = 6
CLIENTS_OF_NODE = 2
SETTLE_LEASES = 6  # How long after a fault locks may still be lost by it.
QUIET_LEASES = 8  # How long everybody is left alone before the end.
COMPARED_QUIET_LEASES = 1


class Resources:
    """The processes that the locks protect."""

    def __init__(self, folder, history, names):
        """`names` says of each whether it checks tokens or trusts."""
        self.paths = {name: os.path.join(folder, f"{name}.resource") for name in names}
        self.processes = [
            subprocess.Popen([sys.executable, os.path.join(HERE, "protected_resource.py"), self.paths[name], history, name, "1",
                              how])
            for name, how in names.items()]

    def await_start(self):
        wait_until(lambda: all(os.path.exists(path) for path in self.paths.values()), "the resources to start")

    def end(self):
        for process in self.processes:
            process.terminate()
            process.wait(END_SECONDS)


class Clients:
    """The workers; one that was killed is replaced by another one."""

    def __init__(self, build, system, history, seed, nodes, resources, of_node=CLIENTS_OF_NODE, outside=False):
        self.build = build
        self.system = system
        self.history = history
        self.seed = seed
        self.nodes = nodes
        self.resources = [f"{name}={path}" for name, path in resources.paths.items()]
        self.processes = {}  # By name: "node.place.life".
        self.started = 0
        self.special = {}  # By "node.place": the locks and the address of a worker that does not take the common locks.
        self.options = {}  # By "node.place": the options of worker.py.
        for node in nodes.ids:
            for place in range(1, of_node + 1):
                self.start(f"{node}.{place}.1")
        if outside:
            self.start(f"{OUTSIDE}.1.1")

    def add_caching(self):
        """Workers whose locks are cached, each with a rival at another node. The first one is behind the agent, and the
        second one can go on at another daemon."""
        first, second, last = self.nodes.ids[0], self.nodes.ids[1], self.nodes.ids[-1]
        for node, spares, rival in ((OUTSIDE, [], second), (first, [second], last), (last, [], first)):
            address = ":".join(map(self.nodes.address, [node, *spares]))
            self.special[f"{node}.own"] = f"own:own{node}", address
            self.special[f"{rival}.rival{node}"] = f"rival:own{node}", self.nodes.address(rival)
        for place in self.special:
            self.start(f"{place}.1")

    def add_jobs(self, lease, libraries):
        """Workers with long leases and with these old libraries, and their rivals."""
        for place in leases.places(self.nodes.ids, OUTSIDE, lease, str(LOCKS), libraries):
            name = f"{place.node}.{place.name}"
            self.special[name] = place.locks, ":".join(map(self.nodes.address, [place.node, *place.spares]))
            self.options[name] = place.options
            self.start(f"{name}.1")

    def start(self, name):
        self.started += 1
        common = str(LOCKS), self.nodes.address(int(name.split(".")[0]))
        place = name.rpartition(".")[0]
        locks, address = self.special.get(place, common)
        pipe = subprocess.PIPE if locks.startswith("own:") else None
        self.processes[name] = subprocess.Popen(
            [*becoming(FIRST), *PYTHON, os.path.join(HERE, "worker.py"), *self.options.get(place, ()), name, self.history,
             str(self.seed * 10000 + self.started), locks, self.system, self.build, address, *self.resources],
            stdin=pipe, stdout=pipe, bufsize=0)

    def await_start(self):
        wait_until(lambda: all(os.path.exists(os.path.join(self.history, f"{name}.jsonl")) for name in self.processes),
                   "the workers to start")

    def await_cached_grant(self, node, seconds):
        """Returns just after a cached grant to the caching worker of this node, if there is one within `seconds`."""
        name = next((name for name in self.processes if name.startswith(f"{node}.own.")), None)
        if not self.alive(name):
            return
        worker = self.processes[name]
        if select.select([worker.stdout], [], [], 0)[0]:
            worker.stdout.read(1024)  # An answer that came too late for an earlier fault.
        worker.stdin.write(b".")
        select.select([worker.stdout], [], [], seconds)

    def names(self):
        return list(self.processes)

    def alive(self, name):
        return name in self.processes and self.processes[name].poll() is None

    def signal(self, name, number):
        if self.alive(name):
            self.processes[name].send_signal(number)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def replace(self, name):
        del self.processes[name]
        node, place, life = name.split(".")
        self.start(f"{node}.{place}.{int(life) + 1}")

    def end(self):
        """Asks all to end what they are at, and waits. One that does not end is a finding of the judge: unserved."""
        for name in self.names():
            self.signal(name, signal.SIGTERM)
        for process in self.processes.values():
            try:
                process.wait(4 * END_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def check_alive(self):
        for name, process in self.processes.items():
            if process.poll() not in (None, 0, -signal.SIGKILL):
                raise Failure(f"client {name} exited with status {process.returncode}")


class Drill:
    """Runs one cluster for so many seconds in `folder`; the history is in folder/history."""

    def __init__(self, build, folder, count=5, profile="fast", seed=1, clients_of_node=CLIENTS_OF_NODE,
                 system="ringlock", greed=Greed(), compared=False, caching=False, mixed=False, libraries=()):
        """`compared`: with another system, so that there is only what both can have. `caching`: there are also workers
        whose locks are cached. `mixed`: there are also jobs with long leases, and with the old `libraries`."""
        self.history = os.path.join(folder, "history")
        self.system = SYSTEMS[system]
        self.lease = self.system.leases[profile]
        os.makedirs(self.history)
        self.recorder = Recorder(self.history, "faults")
        self.nodes = self.system.nodes(build, folder, count, profile, seed)
        self.nodes.forwarded = True
        self.build = build
        self.folder = folder
        self.seed = seed
        self.clients_of_node = clients_of_node
        self.greed = greed
        self.compared = compared
        self.caching = caching
        self.libraries = libraries
        self.jobs = [leases.JobFiles(self.history, job) for job in leases.JOBS] if mixed else []
        if mixed:
            self.nodes.lease_max = leases.LONG[-1] * self.lease
        self.clients = self.doomed = self.greedy = None

    def run(self, play, story_seconds=None):
        """`play` lets things go wrong meanwhile. Before that the story is played, if it is given how long it takes at least.
        The counts of the faults, by kind."""
        with self.nodes:
            # What only Ringlock's drills have is not there with other systems.
            leftovers = Leftovers(self.nodes) if self.system.name == "ringlock" else None
            resources = Resources(self.folder, self.history, self.system.resources)
            try:
                resources.await_start()
                if story_seconds is not None:
                    self.tell(resources, story_seconds)
                self.start_clients(resources)
                self.faults = Faults(self.nodes, self.clients, self.recorder, self.seed, self.lease, self.doomed, self.greedy,
                                     self.jobs)
                play()
                self.recover()
                self.end_clients()
                if leftovers is not None:
                    leftovers.await_none()
            finally:
                self.kill_clients()
                resources.end()
        return self.faults.counts

    def tell(self, resources, seconds):
        player = Player(self.build, self.system.name, self.nodes, self.recorder, self.history, resources.paths)
        player.play()
        self.await_service()
        time.sleep(max(0, player.began + seconds - time.monotonic()))

    def start_clients(self, resources):
        outside = self.nodes.outside is not None and not self.compared
        if outside:
            self.nodes.outside.start()
        self.clients = Clients(self.build, self.system.name, self.history, self.seed, self.nodes, resources,
                               self.clients_of_node, outside)
        if self.caching:
            self.clients.add_caching()
        if self.jobs:
            self.clients.add_jobs(self.lease, self.libraries)
        self.clients.await_start()
        if self.system.name == "ringlock" and not self.compared:
            self.doomed = DoomedClients(self.build, self.history, self.nodes, self.seed)
            if can_be_several():
                self.greedy = GreedyUser(self.build, self.history, self.nodes, self.seed, self.greed)

    def end_clients(self):
        if self.doomed is not None:
            self.doomed.end()
        self.clients.end()
        if self.nodes.outside is not None:
            self.nodes.outside.end()
        self.recorder.write(event="finish")

    def kill_clients(self):
        for others in (self.doomed, self.greedy):
            if others is not None:
                others.kill()
        if self.clients is not None:
            for name in self.clients.names():
                self.clients.signal(name, signal.SIGCONT)
                self.clients.signal(name, signal.SIGKILL)
        if self.nodes.outside is not None:
            self.nodes.outside.end()

    def live_with_others(self):
        """What the greedy user had; see harmless.py."""
        self.recover()
        return Harmless(self).run()

    def judge(self):
        """The verdict on what was recorded."""
        return lock_judge.judge(self.history, SETTLE_LEASES * self.lease, self.system.margin * self.lease)

    def inject(self, seconds):
        """Faults as the seed draws them, for so long."""
        end = time.monotonic() + seconds
        if {"set_limit", "restart_all"} <= self.faults.kinds.keys():
            self.start_cold_under_long_lease()
        while (now := time.monotonic()) < end:
            self.faults.step(now)
            self.check_alive()
            time.sleep(self.faults.next_pause())

    def start_cold_under_long_lease(self):
        """The limit falls while a long lease runs, and then the table is lost. The records must still cover that lease. Random
        faults seldom come in this order."""
        def hang_long_holder():
            for job in self.jobs:
                if (holder := job.last_holder()) and holder.has_place(leases.LONG_PLACE):
                    job.hang(holder.token)
                    return True
            return False

        wait_until(hang_long_holder, "a job with a long lease to hold its lock")
        self.lower_limit(2 * leases.LONG[-1] * self.lease)  # A higher limit would itself lengthen the cold start.
        self.faults.restart_all(time.monotonic())

    def lower_limit(self, seconds):
        """Lowers the limit to the node's lease for so many seconds, and returns when it has fallen."""
        def has_fallen(node):
            status = self.nodes.ask(node, "status")
            return status and status["leases"] and status["leases"]["limit_seconds"] < 1.5 * self.lease

        self.faults.set_limit(time.monotonic(), 1, seconds)
        wait_until(lambda: all(map(has_fallen, self.nodes.ids)), "the limit of leases to fall")

    def check_alive(self):
        self.nodes.check_alive()
        self.clients.check_alive()
        if self.doomed is not None:
            self.doomed.check_alive()

    def recover(self):
        self.faults.heal()
        self.await_service()
        time.sleep((COMPARED_QUIET_LEASES if self.compared else QUIET_LEASES) * self.lease)

    def await_service(self):
        wait_until(lambda: all(self.nodes.serves(node) for node in self.nodes.ids), "all nodes to return to service")
