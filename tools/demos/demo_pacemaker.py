#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../python" "$0" "$@"'
"""Measures how long a service is unavailable when Pacemaker loses a node, on Ringlock and on corosync. tools/demo pacemaker
builds Ringlock and starts this program.

  tools/demo pacemaker [--only ringlock|corosync] [--token MS] [--logs FOLDER]

Three nodes run on this machine, each with Debian's unmodified pacemakerd. A service runs on one of them. That node is cut off
from the network, and Pacemaker starts the service on another node. The demo runs on Ringlock and then on corosync, unless
--only selects one of them. The exit code is 0 only if the service moved on Ringlock, or on the selected system.

Each system uses its default time-outs, which differ tenfold; --token gives both the same token time-out. Pacemaker has the
same configuration on both, and often sleeps for a second before it makes a decision. Fencing is disabled: the isolated node
stops the service when it detects that it has lost quorum. --logs keeps the logs of all nodes.

The demo needs root because pacemakerd does. Since pacemakerd can reboot a machine, the nodes are namespaces in which
rebooting is impossible, and a guard verifies this before starting it (tools/demos/harmless_node.py).
"""

import argparse
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import typing

from cluster_systems import ClusterSystem, Corosync, Ringlock
from harmless_node import Failure, HarmlessNode
from interfaces import Interfaces, enter
from users import can_be_several

SYSTEMS: dict[str, type[ClusterSystem]] = {"ringlock": Ringlock, "corosync": Corosync}
NODES = (1, 2, 3)
PATIENCE_SECONDS = 120  # For each thing that is waited for.
POLL_SECONDS = 0.01
ASK_SECONDS = 0.1  # Between questions that take a process each.
LAST_LINES = 8

SERVICE = "/run/service"  # Is there while the service runs: all that ocf:pacemaker:Dummy does.
LOG = "/var/log/pacemaker/pacemaker.log"

# Before Pacemaker chooses a leader it waits for more nodes for dc-deadtime, which is 20 s if nothing else is said. The service
# is kept off the leader's node, so that no leader has to be chosen after the cut: that would be a matter of luck.
CONFIGURATION = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
  <nvpair id="fencing" name="stonith-enabled" value="false"/>
  <nvpair id="patience" name="dc-deadtime" value="2s"/>
</cluster_property_set></crm_config>
<nodes/>
<resources><primitive id="service" class="ocf" provider="pacemaker" type="Dummy">
  <instance_attributes id="parameters"><nvpair id="state" name="state" value="{SERVICE}"/></instance_attributes>
  <operations><op id="monitor" name="monitor" interval="10s"/></operations>
</primitive></resources>
<constraints><rsc_location id="place" rsc="service"><rule id="not-with-the-leader" score="-100">
  <expression id="leader" attribute="#is_dc" operation="eq" value="true"/>
</rule></rsc_location></constraints>
</configuration><status/></cib>
"""

PREPARE = """
for place in lib log; do
  mount -t tmpfs tmpfs /var/$place/pacemaker
  chown hacluster:haclient /var/$place/pacemaker
done
for name in blackbox cib cores pengine; do install -d -o hacluster -g haclient -m 750 /var/lib/pacemaker/$name; done
install -o hacluster -g haclient -m 600 /run/cib.xml /var/lib/pacemaker/cib
"""


class Step(typing.NamedTuple):
    """A line in Pacemaker's log, on the node that is cut off or on one of the others, and what it means."""
    cut_off: bool
    line: re.Pattern[str]
    meaning: str


STEPS = (
    Step(False, re.compile(r"pacemaker-controld.* Node (\S+) state is now lost"), "{node} learns that {0} is gone"),
    Step(True, re.compile(r"pacemaker-controld.* Quorum lost"), "{node} detects that it has lost quorum"),
    Step(False, re.compile(r"pacemaker-schedulerd.* Start +service +\( (\S+) \)"), "Pacemaker decides to start it on {0}"),
    Step(True, re.compile(r"pacemaker-schedulerd.* Stop +service "), "Pacemaker on {node} decides to stop it"),
)


class Outcome(typing.NamedTuple):
    """In seconds; the first two after the cut."""
    noticed: float
    moved: float
    on_both: float


ROWS = ("the other nodes know that the node is gone", "the service runs on another node", "it ran on both nodes for")


def tell(seconds: float, text: str) -> None:
    print(f"{seconds:7.2f} s  {text}", flush=True)


class NewLines:
    """What is written to a log from now on."""

    def __init__(self, path: str) -> None:
        self.file = open(path, encoding="utf-8", errors="replace")
        self.file.seek(0, os.SEEK_END)
        self.begun = ""

    def read(self) -> list[str]:
        *lines, self.begun = (self.begun + self.file.read()).split("\n")
        return lines


class Cluster:
    """Three nodes with this system and Pacemaker. All of it ends with the `with`."""

    def __init__(self, system: ClusterSystem) -> None:
        self.system = system
        self.nodes: list[HarmlessNode] = []
        self.stack = contextlib.ExitStack()

    def __enter__(self) -> "Cluster":
        with contextlib.ExitStack() as stack:
            self.interfaces = Interfaces(list(NODES))
            stack.callback(self.interfaces.end)
            for number in NODES:
                self.nodes.append(HarmlessNode(number, self.interfaces))
                stack.callback(self.nodes[-1].end)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def wait_until(self, condition: typing.Callable[[], object], what: str, pause: float = ASK_SECONDS) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not condition():
            for node in self.nodes:
                node.check_alive()
            if time.monotonic() > deadline:
                raise Failure(f"timed out after {PATIENCE_SECONDS} s waiting for {what}")
            time.sleep(pause)

    def start(self) -> None:
        """Until the service runs on one of the nodes, and Pacemaker has nothing left to do."""
        begin = time.monotonic()
        for node in self.nodes:
            self.system.start(node, self.nodes)
        self.wait_until(lambda: all(self.system.is_complete(node, len(NODES)) for node in self.nodes), "the cluster to form")
        tell(time.monotonic() - begin, f"three nodes have formed a {self.system.title} cluster; starting Pacemaker")
        for node in self.nodes:
            node.write("/run/cib.xml", CONFIGURATION)
            node.do("sh", "-ec", PREPARE)
            node.start_dangerous("/run/pacemakerd.out", "pacemakerd", PCMK_logfile=LOG, PCMK_logfacility="none")
        self.wait_until(lambda: self.places(self.nodes), "the service to start", POLL_SECONDS)
        self.nodes[0].do("crm_resource", "--wait", f"--timeout={PATIENCE_SECONDS}")
        tell(time.monotonic() - begin, f"the service runs on {self.places(self.nodes)[0].name}")

    @staticmethod
    def places(nodes: list[HarmlessNode]) -> list[HarmlessNode]:
        return [node for node in nodes if os.path.exists(node.path(SERVICE))]

    def cut(self) -> Outcome:
        """Cuts off the node where the service runs, and tells what happens until it runs on another one, and only there."""
        places = self.places(self.nodes)
        if len(places) != 1:
            raise Failure(f"the service runs on {len(places)} nodes")
        lost = places[0]
        others = [node for node in self.nodes if node is not lost]
        logs = [(node, NewLines(node.path(LOG))) for node in self.nodes]
        to_come = list(STEPS)
        seen: dict[str, float] = {}

        def see(what: str, text: str) -> None:
            passed = time.monotonic() - begin
            seen.setdefault(what, passed)
            tell(passed, text)

        def look() -> bool:
            for node, log in logs:
                for line in log.read():
                    for step in [step for step in to_come if step.cut_off == (node is lost)]:
                        if found := step.line.search(line):
                            to_come.remove(step)
                            see("alone" if step.cut_off else "noticed", step.meaning.format(*found.groups(), node=node.name))
            elsewhere, still = self.places(others), self.places([lost])
            if "moved" not in seen and elsewhere:
                see("moved", f"the service runs on {elsewhere[0].name}" + (f", and still on {lost.name}" if still else ""))
            if "stopped" not in seen and not still:
                see("stopped", f"the service has stopped on {lost.name}")
            return "moved" in seen and "stopped" in seen

        print(f"\n{lost.name} is cut off from the network.", flush=True)
        begin = time.monotonic()
        self.interfaces.cut(lost.number)
        self.wait_until(look, "the service to move", POLL_SECONDS)
        return Outcome(seen.get("noticed", seen["moved"]), seen["moved"], max(seen["stopped"] - seen["moved"], 0))

    def last_words(self) -> str:
        words = ""
        for node in self.nodes:
            for log in (self.system.log, "/run/pacemakerd.out", LOG):
                with contextlib.suppress(OSError), open(node.path(log), encoding="utf-8", errors="replace") as file:
                    words += f"--- the end of {log} on {node.name}\n" + "".join(file.readlines()[-LAST_LINES:])
        return words

    def keep_logs(self, folder: str) -> None:
        for node in self.nodes:
            to = os.path.join(folder, self.system.title.lower(), node.name)
            os.makedirs(to, exist_ok=True)
            for log in (self.system.log, "/run/pacemakerd.out", LOG):
                with contextlib.suppress(OSError):
                    shutil.copy(node.path(log), to)


def show(system: ClusterSystem, logs: str | None) -> Outcome | None:
    """What became of the service; None if it did not move as it must."""
    print(f"\n{system.title}", flush=True)
    with Cluster(system) as cluster:
        try:
            cluster.start()
            return cluster.cut()
        except (Failure, OSError, subprocess.CalledProcessError) as failure:
            print(f"{cluster.last_words()}demo: on {system.title}: {failure}", file=sys.stderr)
            return None
        finally:
            if logs is not None:
                cluster.keep_logs(logs)


def why_not(systems: list[ClusterSystem]) -> str:
    """What is missing here, in words; nothing if nothing is."""
    if os.geteuid() != 0:
        return "this demo needs root because pacemakerd does; run: sudo tools/demo pacemaker"
    if shutil.which("pacemakerd") is None:
        return "pacemakerd is not in PATH; run tools/install-deps --against pacemaker"
    for system in systems:
        if missing := system.why_not():
            return missing
    if not enter() or not can_be_several():
        return "cannot create namespaces: either root is not permitted to, or ip, unshare or nsenter is missing"
    return ""


def table(outcomes: dict[str, Outcome | None]) -> typing.Iterator[str]:
    yield " " * 44 + "".join(f"{SYSTEMS[name].title:>10}" for name in outcomes)
    for at, row in enumerate(ROWS):
        yield f"{row:44}" + "".join(f"{outcome[at]:8.2f} s" if outcome else f"{'-':>10}" for outcome in outcomes.values())


def end(number: int, _: object) -> None:
    sys.exit(128 + number)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/demo pacemaker", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=SYSTEMS)
    parser.add_argument("--token", type=int, metavar="MS")
    parser.add_argument("--logs", metavar="FOLDER")
    options = parser.parse_args()
    systems = {name: kind(options.token) for name, kind in SYSTEMS.items() if options.only in (None, name)}
    if missing := why_not([*systems.values()]):
        print(f"demo: {missing}", file=sys.stderr)
        return 1
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, end)  # So that nothing is left.
    try:
        outcomes = {name: show(system, options.logs) for name, system in systems.items()}
    except KeyboardInterrupt:
        print("demo: interrupted", file=sys.stderr)
        return 130
    print("\nAfter the node was cut off:")
    print("\n".join(table(outcomes)))
    print("RESULT " + " ".join(f"{name}_seconds={outcome.moved:.2f}" if outcome else f"{name}_seconds=-"
                               for name, outcome in outcomes.items()))
    return 0 if outcomes[options.only or "ringlock"] else 1


if __name__ == "__main__":
    sys.exit(main())
