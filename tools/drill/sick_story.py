"""The second scenario of a report: the leading node of five becomes unhealthy in two ways, while programs on the other four
keep requesting locks. It runs on a separate cluster with the default time-outs, and the text is generated from the probes'
measurements."""

import contextlib
import os
import tempfile
import time
import typing

from local_cluster.waiting import POLL_SECONDS
from nodes import wait_until
from probe import Service, probing, worst_service
from story import NODES, Told, listed

CALM_SECONDS = 2
STOPPED_SECONDS, RUNNING_SECONDS = 1.0, 2.5
LOSS_PERCENT = 90
RETURN_SECONDS = 30
NICENESS = -5  # The probes get the processor before other programs, and the daemons before the probes.

Nodes = typing.Any  # Of any system.


def stay_well(_nodes: Nodes, _sick: int, seconds: float) -> None:
    time.sleep(seconds)


def freeze(nodes: Nodes, sick: int, seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for change, lasts in ((nodes.pause, STOPPED_SECONDS), (nodes.resume, RUNNING_SECONDS)):
            change(sick)
            time.sleep(max(0, min(lasts, end - time.monotonic())))


def lose_packets(nodes: Nodes, sick: int, seconds: float) -> None:
    nodes.set_links_of(sick, f"loss={LOSS_PERCENT}")
    time.sleep(seconds)
    nodes.heal()


class Illness(typing.NamedTuple):
    play: typing.Callable[[Nodes, int, float], None]
    title: str
    text: str
    state: str  # Of the node in the picture.


WELL = Illness(stay_well, "All nodes are healthy", "On each node one program holds a lock and another keeps taking new locks.",
               "up")
ILLNESSES = (
    Illness(freeze, "Node {sick} keeps freezing",
            f"For {{seconds:.0f}} s, node {{sick}} stops for {STOPPED_SECONDS:g} s after every {RUNNING_SECONDS:g} s of running.",
            "paused"),
    Illness(lose_packets, "Node {sick} loses packets",
            f"For {{seconds:.0f}} s, node {{sick}} loses {LOSS_PERCENT} % of its packets in both directions.", "up"),
)


class Scene(typing.NamedTuple):
    """What was measured during one illness."""
    illness: Illness
    sick: int | None
    at: float  # In seconds, like `seconds` and `back`.
    seconds: float
    service: Service  # At the worst healthy node.
    lost: list[int]  # The healthy nodes on which a program lost its lock.
    back: float | None  # From the end of the illness until all nodes serve, if they ever do.


@contextlib.contextmanager
def preferred() -> typing.Iterator[None]:
    """Raises the priority of this thread and of those that it starts, if the user may do so."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, min(before, NICENESS))
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, before)


def leader_of(nodes: Nodes) -> int:
    """The leader of etcd, or the representative of a ring. Redlock has neither, so its first node is taken."""
    if not hasattr(nodes, "led_by"):
        return int(nodes.ids[0])
    wait_until(lambda: nodes.led_by(nodes.ids[0]) is not None, "a leader to be elected")
    return int(nodes.led_by(nodes.ids[0]) or nodes.ids[0])


def seconds_until_all_serve(nodes: Nodes) -> float | None:
    began = time.monotonic()
    while not nodes.all_serve():
        if time.monotonic() - began > RETURN_SECONDS:
            return None
        time.sleep(POLL_SECONDS)
    return time.monotonic() - began


def play_scene(system: typing.Any, nodes: Nodes, illness: Illness, seconds: float) -> Scene:
    sick = None if illness is WELL else leader_of(nodes)
    healthy = [node for node in nodes.ids if node != sick]
    with probing(healthy, lambda node: system.locks(nodes.build, nodes.address(node))) as probes:
        began = time.monotonic()
        illness.play(nodes, sick or 0, seconds)
        ended = time.monotonic()
        back = seconds_until_all_serve(nodes)
    return Scene(illness, sick, began, seconds, worst_service(probes.values(), began, ended),
                 [node for node, probe in probes.items() if probe.has_lost], back)


def play(system: typing.Any, build: str, seed: int, seconds: float) -> list[Scene]:
    """Each illness lasts `seconds`. The story ends early if a node does not come back."""
    with tempfile.TemporaryDirectory(prefix="ringlock-sick-") as folder, preferred():
        nodes = system.nodes(build, folder, len(NODES), "default", seed)
        nodes.preferred = True
        with nodes:
            scenes = [play_scene(system, nodes, WELL, CALM_SECONDS)]
            for illness in ILLNESSES:
                if scenes[-1].back is not None:
                    scenes.append(play_scene(system, nodes, illness, seconds))
    return scenes


def tell(scenes: typing.Sequence[Scene]) -> Told:
    """The story in the form of story.tell(). Each step also has its figures."""
    return {"steps": [step(scene, scenes[0].at) for scene in scenes],
            "wrong": " ".join(dict.fromkeys(sentence for scene in scenes for sentence in wrong(scene)))}


def step(scene: Scene, zero: float) -> Told:
    facts = {"sick": scene.sick, "seconds": scene.seconds}
    ids = [node["id"] for node in NODES]
    nodes = [{"id": node, "name": "sick", "state": scene.illness.state} if node == scene.sick else {"id": node, "name": "healthy"}
             for node in ids]
    locks = [{"name": f"job{node}", "holders": [] if node in scene.lost else [{"node": node}]}
             for node in ids if node != scene.sick]
    return {"at": round(scene.at - zero, 3), "title": scene.illness.title.format_map(facts),
            "text": f"{scene.illness.text.format_map(facts)} {outcome(scene)}",
            "network": {"nodes": nodes, "locks": locks},
            "sick": scene.sick, "granting": round(scene.service.share, 4), "longest_gap": round(scene.service.longest_gap, 3),
            "lost": scene.lost, "back": None if scene.back is None else round(scene.back, 3)}


def outcome(scene: Scene) -> str:
    who = "The nodes" if scene.sick is None else "The other nodes"
    granted = (f"{who} granted locks for {100 * scene.service.share:.0f} % of the time, and the longest gap was "
               f"{scene.service.longest_gap:.2f} s.")
    lost = f"A held lock was lost on node{'s' * (len(scene.lost) > 1)} {listed(scene.lost)}." if scene.lost else \
        "They lost no locks."
    if scene.sick is None or scene.back is None:
        return f"{granted} {lost}"
    return f"{granted} {lost} All nodes were back in service {scene.back:.1f} s after the fault ended."


def wrong(scene: Scene) -> typing.Iterator[str]:
    if scene.lost:
        yield "A program on a healthy node lost its lock."
    if scene.back is None:
        yield f"Not all nodes were back in service within {RETURN_SECONDS} s."
