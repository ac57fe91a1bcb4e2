"""Writes the report of a chaos test as a self-contained HTML file. The measurements are embedded as JSON, and the code in
tools/page/ draws them."""

import base64
import collections
import hashlib
import json
import math
import os
import re
import typing

import story
from lock_records import COMPATIBLE
from ringlock_nodes import OUTSIDE
from story import LOCK, SPLIT, Moment

PAGE = os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "page")
BARS_MAX = 30_000  # The longest ones are shown; an hour has some more.
FAULTS_MAX = 5_000
OVERLAPS_MAX = 1_000

Data = dict[str, typing.Any]
Verdict = typing.Any  # Of lock_judge.py.

ENDS = {"release": "released", "deadline": "its deadline passed", "lost": "reported as lost",
        "end": "its program exited", "death": "its program was killed"}

# Of each kind of fault (faults.py): a short name, and a sentence.
WORDS = {
    "kill_daemon": ("daemon {node} killed", "The daemon of node {node} is killed and restarted."),
    "stop_daemon": ("daemon {node} stopped", "The daemon of node {node} shuts down cleanly and is restarted."),
    "restart_agent": ("agent restarted", "The agent exits and is restarted."),
    "reset_link": ("link reset", "The connection between the agent and its node is reset."),
    "pause_daemon": ("daemon {node} paused", "The daemon of node {node} is paused while its programs keep running."),
    "kill_client": ("program {program} killed", "Program {program} is killed, and another one takes its place."),
    "pause_client": ("program {program} paused", "Program {program} is paused and may sleep past its deadline."),
    "partition": ("split {sides}", "Nodes can reach only the nodes on their own side: {sides}."),
    "cut": ("{source} → {to} cut", "Packets from node {source} do not reach node {to}. The other direction works."),
    "loss": ("{percent} % loss", "{percent} % of all datagrams are lost."),
    "flap": ("node {node} cut off", "Node {node} is briefly cut off from all other nodes."),
    "restart_all": ("all daemons killed", "All daemons are killed simultaneously and restarted."),
    "remove_member": ("node {node} removed", "Node {node} is removed from the cluster and later added again."),
    "set_votes": ("node {node}: {votes} votes", "Node {node} has {votes} votes instead of 1."),
    "fill_disk": ("disk {node} full", "The daemon of node {node} cannot write to any file."),
    "take_interface": ("interface {node} down", "The network interface of node {node} is gone."),
    "greedy_user": ("greedy user", "Another user takes as many locks and connections as the quotas allow."),
}
# What node a fault takes from the cluster, and how.
STATES = {"kill_daemon": "down", "stop_daemon": "down", "pause_daemon": "paused", "remove_member": "down",
          "take_interface": "cut"}


def described(fault: Data) -> tuple[str, str]:
    """A short name, and a sentence."""
    kind = fault["kind"]
    name, about = WORDS.get(kind, (kind.replace("_", " "), ""))
    if "moment" in fault:
        name, about = "killed during a request", "Program {program} kills itself in the middle of a request."
    facts = {**fault, "program": str(fault.get("client", "")).rpartition(".")[0],
             "sides": " | ".join(" ".join(map(str, side)) for side in fault.get("groups", []))}
    return name.format_map(facts), about.format_map(facts)


def sides_of(fault: Data, nodes: typing.Sequence[int]) -> list[list[int]]:
    """Those that hear only each other, the largest side first; nothing if all do."""
    groups = [list(group) for group in fault.get("groups", [])]
    if fault["kind"] == "flap":
        groups = [[fault["node"]]]
    if not groups:
        return []
    rest = [node for node in nodes if not any(node in group for group in groups)]
    return sorted(groups + ([rest] if rest else []), key=len, reverse=True)


def states_of(fault: Data, nodes: typing.Sequence[int]) -> dict[int, str]:
    """What becomes of nodes by themselves."""
    if fault["kind"] == "restart_all":
        return dict.fromkeys(nodes, "down")
    state = STATES.get(fault["kind"])
    return {} if state is None else {int(fault["node"]): state}


class Run(typing.NamedTuple):
    """One system's drill."""
    name: str      # Of the system.
    about: str     # How it was run.
    tokens: bool   # Whether it has fencing tokens.
    nodes: typing.Sequence[int]
    verdict: Verdict
    faults: list[Data]  # As the history has them, each with `until`, if something healed it.


def read_faults(history: str) -> list[Data]:
    """From the file of a judged history, so that all lines are whole but perhaps the last."""
    faults: dict[typing.Any, Data] = {}
    with open(os.path.join(history, "faults.jsonl"), encoding="utf-8") as file:
        for row in map(json.loads, filter(lambda line: line.endswith("\n"), file)):
            if row["event"] == "fault":
                faults[row["id"]] = row
            elif row["event"] == "heal":
                faults[row["id"]]["until"] = row["at"]
    return [*faults.values()]


def overlaps(beliefs: typing.Sequence[typing.Any]) -> typing.Iterator[tuple[typing.Any, typing.Any]]:
    """Pairs that exclude each other, of one lock and in the order of their beginnings."""
    current: list[typing.Any] = []
    for belief in beliefs:
        current = [other for other in current if other.end > belief.start]
        yield from ((other, belief) for other in current if other.mode not in COMPATIBLE[belief.mode])
        current.append(belief)


class Timeline:
    """What tools/page/timeline.js draws, in seconds since `zero`."""

    def __init__(self, run: Run, zero: int) -> None:
        self.run, self.zero = run, zero
        self.beliefs = {lock: run.verdict.beliefs(lock) for lock in sorted(run.verdict.grants)}
        known = [row["until"] for row in run.faults if "until" in row]
        self.last = max([belief.end for row in self.beliefs.values() for belief in row] + known, default=zero + 10 ** 9)

    def at(self, instant: float) -> float:
        return round((min(instant, self.last) - self.zero) / 1e9, 4)

    def span(self, begin: float, end: float) -> Data:
        return {"from": self.at(begin), "to": self.at(end)}

    def data(self) -> Data:
        bars = [self.bar(lock, belief) for lock, row in self.beliefs.items() for belief in row]
        kept = sorted(bars, key=lambda bar: float(bar["from"] - bar["to"]))[:BARS_MAX]
        pairs = [{"lock": lock, **self.span(second.start, min(first.end, second.end)),
                  "programs": [program(first.client), program(second.client)]}
                 for lock, row in self.beliefs.items() for first, second in overlaps(row)]
        faults = self.run.faults[:FAULTS_MAX]
        nodes = [{"id": node, "name": f"node {node}"} for node in self.run.nodes]
        if any(bar["node"] == OUTSIDE for bar in bars):
            nodes.append({"id": OUTSIDE, "name": "agent"})
        return {"nodes": nodes,
                "from": min([0.0, *(bar["from"] for bar in bars)]), "to": self.at(self.last),
                "locks": [*self.beliefs], "bars": sorted(kept, key=lambda bar: float(bar["from"])),
                "overlaps": pairs[:OVERLAPS_MAX], "left_out": len(bars) - len(kept),
                "faults": [self.fault(row) for row in faults],
                "splits": [{**self.lasting(row), "sides": sides} for row in faults
                           if (sides := sides_of(row, self.run.nodes))],
                "states": [{**self.lasting(row), "node": node, "state": state} for row in faults
                           for node, state in states_of(row, self.run.nodes).items()]}

    def bar(self, lock: str, belief: typing.Any) -> Data:
        return {"node": int(belief.client.split(".")[0]), "lock": lock, **self.span(belief.start, belief.end),
                "program": program(belief.client), "shared": belief.mode != "EX",
                "token": str(belief.token) if self.run.tokens else None, "end": ENDS.get(belief.cause, belief.cause)}

    def lasting(self, row: Data) -> Data:
        death = row["at"] if row["kind"] == "kill_client" else math.inf
        return self.span(row["at"], min(row.get("until", math.inf), death))

    def fault(self, row: Data) -> Data:
        name, about = described(row)
        return {**self.lasting(row), "name": name, "about": about}


def program(client: str) -> str:
    """Its name without the number of its life."""
    return client.rpartition(".")[0]


def system(run: Run, began: int) -> Data:
    """One of the systems on the page. `began`: when faults began to be drawn."""
    split = next((row["at"] for row in run.faults if row["id"] == SPLIT), None)
    told = None
    if split is not None or LOCK in run.verdict.grants:
        moments = [Moment(belief.client, belief.start, belief.end, belief.token) for belief in run.verdict.beliefs(LOCK)]
        told = story.tell(moments, split, run.tokens)
    zero = told and told["zero"] or began
    return {"name": run.name, "about": run.about, "tokens": run.tokens, "story": told,
            "timeline": Timeline(run, zero).data(), "counters": run.verdict.counters,
            "kinds": collections.Counter(row["kind"].replace("_", " ") for row in run.faults),
            "violations": [str(found) for found in run.verdict.violations]}


# ---- One file ----

def script() -> str:
    """The modules as one: each becomes a function that gives what the module exports, in the order of their imports."""
    modules: dict[str, str] = {}

    def add(importer: str, path: str) -> str:
        folder, name = os.path.split(os.path.join(importer, path))
        if name not in modules:
            with open(os.path.join(folder, name), encoding="utf-8") as file:
                text = file.read()
            text = re.sub(r'^import (.*) from "(.*)";$', lambda found: f"const {found[1]} = {add(folder, found[2])};", text,
                          flags=re.M)
            exports = re.findall(r"^export (?:function|class|const) (\w+)", text, re.M)
            text = re.sub(r"^export ", "", text, flags=re.M)
            modules[name] = f"const {module(name)} = (() => {{\n{text}\nreturn {{ {', '.join(exports)} }};\n}})();\n"
        return module(name)

    add(PAGE, "report.js")
    return "".join(modules.values())


def module(name: str) -> str:
    return f"module_{name.removesuffix('.js')}"


def style() -> str:
    with open(os.path.join(PAGE, "../../lockd/web/page/page.css"), encoding="utf-8") as file:
        return file.read()


def allowed(text: str) -> str:
    """What the browser is told, so that it runs this and nothing else."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def page(data: Data) -> str:
    code, looks = script(), style()
    # No name in the data can end the element that it is in.
    text = json.dumps(data, separators=(",", ":"), ensure_ascii=False).replace("<", "\\u003c")
    return f"""<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; script-src {allowed(code)}; \
style-src {allowed(looks)}">
<link rel="icon" href="data:,">
<title>Ringlock during a network partition</title>
<style>{looks}</style>
<body>
<noscript>This report needs JavaScript. report.json has the same numbers.</noscript>
<script type="application/json" id="data">{text}</script>
<script type="module">{code}</script>
</body>
</html>
"""
