"""What goes wrong in a drill, drawn from a seed: each fault begins, lasts, and ends; several can overlap."""

import random
import signal
import subprocess
import time
import typing

import history
from doomed import MOMENTS
from leases import LONG, Revocation
from ringlock_nodes import OUT, OUTSIDE


# Of each kind so much weight.
KINDS = {"kill_daemon": 3, "pause_daemon": 3, "kill_client": 3, "pause_client": 3, "partition": 2, "cut": 1, "loss": 1,
         "flap": 1, "restart_all": 0.6}
# Of Ringlock alone. Where nodes have no interfaces of their own, or there can be no second user, nothing happens.
CHANGES = {"remove_member": 1, "set_votes": 1, "fill_disk": 1, "take_interface": 2, "kill_asking": 3, "greedy_user": 0.5,
           "stop_daemon": 3, "restart_agent": 2, "reset_link": 3}
# Only where the drill has jobs with different leases (leases.py).
OF_LEASES = {"revoke": 3, "set_limit": 2}
# By these nobody else may lose a lock.
HARMLESS = ("kill_asking", "greedy_user", *OF_LEASES)


def limit_files(process, length):
    if process.poll() is None:
        subprocess.run(["prlimit", f"--pid={process.pid}", f"--fsize={length}:unlimited"], check=True)


class Faults:
    """Draws what happens next, and does it. `lease` in seconds is what pauses and cuts are measured by."""

    def __init__(self, nodes, clients, recorder, seed, lease, doomed=None, greedy=None, jobs=()):
        self.nodes = nodes
        self.clients = clients  # With names, alive(name), kill(name), signal(name, number).
        self.doomed = doomed  # Clients that die in the middle of a request.
        self.greedy = greedy  # Another user.
        self.jobs = jobs  # The JobFiles of locks that can be revoked.
        self.recorder = recorder
        self.random = random.Random(seed)
        self.lease = lease
        self.number = 0
        self.active = {}  # Number -> (when it ends, kind, how it ends, whom it concerns).
        self.kinds = {**KINDS, **(CHANGES if nodes.members else {}), **(OF_LEASES if jobs else {})}
        self.counts = {kind: 0 for kind in (*KINDS, *CHANGES, *OF_LEASES)}
        self.events = []  # For whom the same is to happen (Replay).

    def step(self, now):
        """Ends what is over, and perhaps begins something. `now` in seconds, of any clock."""
        self.end_due(now)
        self.do(now, self.random.choices(list(self.kinds), list(self.kinds.values()))[0])

    def end_due(self, now):
        for number in [number for number, (end, *_) in self.active.items() if end <= now]:
            self.end(number)

    def do(self, now, kind, arguments=()):
        """One fault, whose particulars are drawn unless they are given; or `heal`."""
        if kind == "heal":
            self.heal()
        else:
            getattr(self, kind)(now, *arguments)

    def heal(self):
        for number in list(self.active):
            self.end(number)
        self.nodes.heal()

    def next_pause(self):
        """Seconds until the next step."""
        return self.random.uniform(0.2, 1.5) * self.lease

    # ---- The record ----

    def begin(self, now, kind, seconds, undo, concerned=None, **what):
        self.number += 1
        self.counts[kind] += 1
        # For the judge a client that was killed is one, wherever it was.
        told = {"kind": "kill_client" if kind == "kill_asking" else kind, **({"harmless": True} if kind in HARMLESS else {})}
        self.recorder.write(event="fault", id=self.number, **told, **what)
        self.active[self.number] = (now + seconds, kind, undo, concerned)
        arguments = [",".join(map(str, group)) for group in what["groups"]] if "groups" in what else \
            [str(value) for name, value in what.items() if name != "from"]
        self.events.append(Event(time.monotonic(), self.number, kind, tuple(arguments)))

    def end(self, number):
        _, _, undo, _ = self.active.pop(number)
        undo()
        self.recorder.write(event="heal", id=number)
        self.events.append(Event(time.monotonic(), number, "", ()))

    def keep(self, number):
        """It lasts until somebody ends it."""
        self.active[number] = (float("inf"), *self.active[number][1:])

    def is_concerned(self, whom):
        is_changing = self.nodes.members is not None and whom[0] == "node" and whom[1] in self.nodes.members.busy
        return is_changing or any(concerned == whom for *_, concerned in self.active.values())

    def links_are_free(self):
        return not any(kind in ("partition", "cut", "loss", "flap") for _, kind, *_ in self.active.values())

    # ---- Faults ----

    def duration(self):
        """From a tenth of a lease to ten, as often short as long."""
        return self.lease * 10 ** self.random.uniform(-1, 1)

    def some_node(self):
        free = [node for node in self.nodes.ids if self.nodes.runs(node) and not self.is_concerned(("node", node))]
        return self.random.choice(free) if free else None

    def some_client(self):
        free = [name for name in self.clients.names() if self.clients.alive(name) and
                not self.is_concerned(("client", name))]
        return self.random.choice(free) if free else None

    def aim(self, node):
        """Waits for the moment in which only one daemon knows of a lock of this node, if it has a worker with cached locks."""
        self.clients.await_cached_grant(node, self.lease)

    def kill_daemon(self, now, node=None, seconds=None):
        node = self.some_node() if node is None else int(node)
        if node is None or not self.nodes.runs(node) or self.is_concerned(("node", node)):
            return
        seconds = min(self.duration(), 4 * self.lease) if seconds is None else float(seconds)
        self.aim(node)
        self.begin(now, "kill_daemon", seconds, lambda: self.nodes.start(node),
                   ("node", node), node=node)
        self.nodes.kill(node)

    def stop_daemon(self, now, node=None, seconds=None):
        """An orderly stop and a start, as in an update. Half of the time it hits the node that serves the agent."""
        linked = self.nodes.outside and self.nodes.outside.linked_node()
        if node is None and self.random.random() < 0.5:
            node = linked
        node = self.some_node() if node is None else int(node)
        if node is None or self.is_concerned(("node", node)) or not self.nodes.has_started(node):
            return
        seconds = min(self.duration(), 4 * self.lease) if seconds is None else float(seconds)
        self.aim(OUTSIDE if node == linked else node)
        self.begin(now, "stop_daemon", seconds, lambda: self.nodes.start(node), ("node", node), node=node)
        self.nodes.ask_to_stop(node)

    def restart_agent(self, now, seconds=None):
        """The agent is killed or stopped in good order. Half of the time it is started again at once."""
        outside = self.nodes.outside
        if outside is None or outside.agent is None:
            return
        end = self.random.choice((outside.kill, outside.end))
        seconds = self.random.choice((0, min(self.duration(), 4 * self.lease))) if seconds is None else float(seconds)
        self.aim(OUTSIDE)
        self.begin(now, "restart_agent", seconds, outside.start)
        end()
        self.end_due(now)

    def reset_link(self, now):
        """The TCP connection between the agent and its node is reset."""
        if self.nodes.outside is None or self.nodes.outside.linked_node() is None:
            return
        self.aim(OUTSIDE)
        self.begin(now, "reset_link", 0, lambda: None)
        self.nodes.outside.reset_link()

    def pause_daemon(self, now, node=None, seconds=None):
        node = self.some_node() if node is None else int(node)
        if node is None or not self.nodes.runs(node):
            return
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "pause_daemon", seconds, lambda: self.nodes.resume(node), ("node", node), node=node)
        self.nodes.pause(node)

    def kill_client(self, now, name=None):
        name = name or self.some_client()
        if name is None or not self.clients.alive(name):
            return
        before = history.now()
        self.clients.kill(name)  # Dead when the record says so, and perhaps a little earlier.
        self.begin(now, "kill_client", 0, lambda: self.clients.replace(name), ("client", name), client=name,
                   **{"from": before})

    def pause_client(self, now, name=None, seconds=None):
        name = name or self.some_client()
        if name is None or not self.clients.alive(name):
            return
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "pause_client", seconds, lambda: self.clients.signal(name, signal.SIGCONT),
                   ("client", name), client=name)
        self.clients.signal(name, signal.SIGSTOP)

    def partition(self, now, *groups):
        """`groups` as the relay takes them, and until something heals them."""
        if not self.links_are_free():
            return
        seconds = float("inf") if groups else self.duration()
        groups = [[int(node) for node in group.split(",")] for group in groups]
        if not groups:
            nodes = self.random.sample(self.nodes.ids, len(self.nodes.ids))
            at = self.random.randint(1, len(nodes) - 1)
            groups = [sorted(nodes[:at]), sorted(nodes[at:])]
        self.begin(now, "partition", seconds, self.nodes.heal, groups=groups)
        self.nodes.partition(*groups)

    def cut(self, now, source=None, to=None):
        """One way only."""
        if not self.links_are_free():
            return
        seconds = self.duration() if source is None else float("inf")
        if source is None:
            source, to = self.random.sample(self.nodes.ids, 2)
        self.begin(now, "cut", seconds, self.nodes.heal, source=source, to=to)
        self.nodes.cut(source, to)

    def loss(self, now, percent=None):
        if not self.links_are_free():
            return
        seconds = self.duration() if percent is None else float("inf")
        percent = self.random.choice((5, 10, 30)) if percent is None else int(percent)
        self.begin(now, "loss", seconds, self.nodes.heal, percent=percent)
        self.nodes.set_links(f"loss={percent}")

    def flap(self, now, node=None):
        """A partition as short as a token's time-out, again and again."""
        if not self.links_are_free():
            return
        node = self.random.choice(self.nodes.ids) if node is None else int(node)
        others = [other for other in self.nodes.ids if other != node]
        self.begin(now, "flap", self.lease / 6, self.nodes.heal, node=node)
        self.nodes.partition([node], others)

    def remove_member(self, now, node=None, seconds=None):
        """It is taken out of the cluster, and let in again later."""
        node = self.some_node() if node is None else int(node)
        if node is None or self.nodes.members is None or self.nodes.members.busy:
            return
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "remove_member", seconds, lambda: self.nodes.members.want(node, 1), ("node", node), node=node)
        self.nodes.members.want(node, OUT)

    def set_votes(self, now, node=None, votes=None, seconds=None):
        node = self.random.choice(self.nodes.ids) if node is None else int(node)
        if self.nodes.members is None or self.is_concerned(("votes", node)) or self.is_concerned(("node", node)):
            return
        votes = self.random.choice((0, 2, 3)) if votes is None else int(votes)
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "set_votes", seconds, lambda: self.nodes.members.want(node, 1), ("votes", node), node=node,
                   votes=votes)
        self.nodes.members.want(node, votes)

    def fill_disk(self, now, node=None, seconds=None):
        """For this daemon: nothing that it writes to a file gets there."""
        node = self.some_node() if node is None else int(node)
        if node is None or not self.nodes.has_started(node):
            return
        daemon = self.nodes.processes[node]
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "fill_disk", seconds, lambda: limit_files(daemon, "unlimited"), ("node", node), node=node)
        limit_files(daemon, "0")

    def take_interface(self, now, node=None, seconds=None):
        """The network interface of its machine is gone, and half of the time its address too."""
        node = self.some_node() if node is None else int(node)
        if node is None or self.nodes.interfaces is None or self.is_concerned(("node", node)) or \
                not self.nodes.has_started(node):
            return
        address_too = self.random.random() < 0.5
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "take_interface", seconds, lambda: self.nodes.interfaces.give_back(node, address_too),
                   ("node", node), node=node, address_too=address_too)
        self.nodes.interfaces.take(node, address_too)

    def kill_asking(self, now, moment=None):
        """A client dies in the middle of a request, at one of MOMENTS. Its death, if there is one."""
        name = self.doomed and self.doomed.ready()
        if not name:
            return None
        moment = moment or self.random.choice(MOMENTS)
        death = self.doomed.kill_asking(name, moment)
        self.begin(now, "kill_asking", 0, lambda: None, client=name, moment=moment, **{"from": death.last_alive})
        return death

    def greedy_user(self, now, seconds=None):
        """Somebody else takes all that he is given, until his programs are killed."""
        if self.greedy is None or self.is_concerned(("user", "greedy")):
            return
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "greedy_user", seconds, self.end_greedy_user, ("user", "greedy"))
        self.greedy.start()

    def end_greedy_user(self):
        for name, before in self.greedy.kill().items():
            self.number += 1
            self.recorder.write(event="fault", kind="kill_client", id=self.number, client=name, harmless=True,
                                **{"from": before})

    def revoke(self, now, seconds=None):
        """A job hangs, and the administrator revokes its grant from any node. Returns the Revocation, if there is one."""
        job, node = self.random.choice(self.jobs), self.some_node()
        holder = job.last_holder()
        if node is None or holder is None:
            return None
        seconds = (LONG[-1] + 1) * self.lease if seconds is None else float(seconds)
        self.begin(now, "revoke", seconds, lambda: revocation.end(), node=node, lock=job.lock, token=holder.token)
        revocation = Revocation(self.nodes, node, job, holder.token)
        return revocation

    def set_limit(self, now, leases=None, seconds=None):
        """The limit of leases is lowered to so many of the node's, and later raised again."""
        if self.is_concerned(("cluster", "limit")):
            return
        leases = self.random.randrange(1, LONG[-1]) if leases is None else int(leases)
        seconds = self.duration() if seconds is None else float(seconds)
        self.begin(now, "set_limit", seconds, lambda: self.nodes.set_lease_max(LONG[-1] * self.lease), ("cluster", "limit"),
                   leases=leases)
        self.nodes.set_lease_max(leases * self.lease)

    def restart_all(self, now):
        running = [node for node in self.nodes.ids if self.nodes.runs(node) and not self.is_concerned(("node", node))]
        if len(running) < len(self.nodes.ids):
            return

        def start():
            for node in running:
                self.nodes.start(node)

        self.begin(now, "restart_all", self.lease / 4, start)
        for node in running:
            self.nodes.kill(node)


class Event(typing.NamedTuple):
    at: float     # In seconds, by the monotonic clock.
    number: int   # Of the fault.
    kind: str     # Empty: it ends.
    arguments: tuple[str, ...]


class Replay:
    def __init__(self, events: typing.Sequence[Event], begin: float) -> None:
        """`begin`: the instant that counted as 0 for them."""
        self.events = [event._replace(at=event.at - begin) for event in events]
        self.numbers: dict[int, int] = {}  # Of faults then, and again.

    def step(self, faults: typing.Any, now: float, passed: float) -> None:
        while self.events and self.events[0].at <= passed:
            event = self.events.pop(0)
            if not event.kind:
                if (number := self.numbers.get(event.number)) in faults.active:
                    faults.end(number)
                continue
            before = faults.number
            faults.do(now, event.kind, self.again(faults, event))
            if faults.number > before:
                self.numbers[event.number] = faults.number
                faults.keep(faults.number)  # Until its end comes, as it came then.

    def again(self, faults: typing.Any, event: Event) -> tuple[str, ...]:
        """A program is the one in the same place: it may have died more often, or less."""
        if event.kind not in ("kill_client", "pause_client"):
            return event.arguments
        place = event.arguments[0].rpartition(".")[0]
        return tuple(name for name in faults.clients.names() if name.rpartition(".")[0] == place)
