#!/usr/bin/env python3
"""Shows how cluster locks behave during network partitions. It runs five daemons and real programs on this machine, injects
faults and reports the results. tools/demo partition builds Ringlock and starts this program.

  tools/demo partition [--seconds N] [--seed S] [--profile default|fast] [--script FILE] [--report FOLDER]
                       [--against etcd|redlock|redlock-fsync] [--story | --no-story] [--sick-seconds N] [--outage-seconds N]

The run begins with three scenarios. In one, the leading node becomes unhealthy: first it freezes repeatedly, and then it loses
90 % of its packets. The report shows whether the other nodes kept their locks and continued to grant new ones. Each of the
two faults lasts --sick-seconds (default: 10; 0 skips the scenario), and the default time-outs always apply. In another
scenario the network splits, the program that holds a lock on the minority side stops, and only then does the majority side
get the lock. In the third, a job with a lease of 15 s outlasts a partition of --outage-seconds (default: 8; at most 12; 0
skips the scenario), while a program with the default lease of 2 s fails over. --against omits that one.

Faults are then injected for --seconds, either at random or from a script. --seed and --script skip the scenarios unless
--story is also given.

A script has one line per fault, SECONDS KIND [ARGUMENT...]. See tools/drill/partition.script for a full example.

  2 partition 1,2 3,4,5      nodes can reach only the nodes in their own group
  2 partition holder         the same, with a lock holder on the two-node side
  6 heal
  7 pause_daemon 4 1.5       the daemon of node 4 is paused for 1.5 seconds
  7 stop_daemon 2 1          the daemon of node 2 shuts down cleanly and is restarted after a second
  7 restart_agent 1          the agent exits and is restarted after a second
  7 reset_link               the connection between the agent and its node is reset
  8 remove_member 3 2        node 3 is removed from the cluster and later added again
  8 set_votes 2 3 5          node 2 has 3 votes for 5 seconds
  8 fill_disk 2 5            the disk of node 2 is full for 5 seconds
  8 take_interface 2 1       the network interface of node 2 is gone for a second
  9 kill_asking unread       a program dies with unread data in both directions (other moments: waiting, answer)
  9 greedy_user 5            another user exhausts the per-user quotas for 5 seconds

In a terminal, you can inject a fault at any time by pressing a key: p partition, c one-way cut, d pause a daemon, k kill a
daemon, s pause a program, x kill a program, a kill a program during a request, r restart all, m remove a member temporarily,
v change votes, f fill a disk, i remove an interface, g start a greedy user, h heal, q quit. The report is written to
FOLDER/report.html and FOLDER/report.json.

Removing an interface requires permission to create network namespaces, and the greedy user requires root.

--against runs Ringlock and then either Debian's etcd or Redlock on five instances of Debian's redis-server. Each runs for
--seconds with the same faults, programs and checker, and the report shows both. RESULT and report.json describe the other
system, and the exit code is 0 if it granted any locks, regardless of violations. Leases last 2 s, as with --profile default,
and all locks of the other system are exclusive. Redlock has no fencing tokens, so no resource checks them. redlock uses
Debian's default persistence settings, whereas redlock-fsync syncs every write to disk.
"""

import argparse
import contextlib
import json
import os
import select
import shutil
import sys
import termios
import textwrap
import time
import tty

import report
from faults import CHANGES, KINDS
from history import now
from interfaces import enter
from lease_story import OUTAGE_SECONDS_MAX
from performance import Performance
from ringlock_nodes import OUTSIDE
from systems import SYSTEMS, has_tokens

KEYS = {"p": "partition", "c": "cut", "d": "pause_daemon", "k": "kill_daemon", "s": "pause_client", "x": "kill_client",
        "r": "restart_all", "m": "remove_member", "v": "set_votes", "f": "fill_disk", "i": "take_interface",
        "a": "kill_asking", "g": "greedy_user"}
PLAIN_SECONDS = 2  # Between two lines where no terminal is.
ZEROS = ("belief_overlaps", "stale_accepted", "token_regressions", "unserved")  # Of what is promised.
OURS = set(CHANGES) - {"fill_disk"}  # Faults that other systems can not have.
OF_TOKENS = ("stale_accepted", "token_regressions")
LINE = 100  # Of the story, in letters.
CLEAR = "\x1b[H\x1b[J"


@contextlib.contextmanager
def single_keys():
    """Keys come as they are pressed, if there is a terminal."""
    if not sys.stdin.isatty():
        yield lambda: ""
        return
    before = termios.tcgetattr(sys.stdin)
    try:
        tty.setcbreak(sys.stdin)
        yield lambda: sys.stdin.read(1) if select.select([sys.stdin], [], [], 0)[0] else ""
    finally:
        termios.tcsetattr(sys.stdin, termios.TCSADRAIN, before)


class Scoreboard:
    """What the history says so far, for people who watch: read as it is written, judged by nobody."""

    def __init__(self, history):
        self.history = history
        self.read = {}  # Of each file: how much, and the half line at its end.
        self.counts = {"granted": 0, "lost": 0, "refused": 0, "uses": 0}
        self.held = {}  # (client, token): (lock, mode, until)
        self.asked = {}  # (client, op): (lock, mode)

    def refresh(self):
        for name in os.listdir(self.history):
            if name.endswith(".jsonl"):
                self.read_on(os.path.join(self.history, name))

    def read_on(self, path):
        offset, rest = self.read.get(path, (0, b""))
        with open(path, "rb") as file:
            file.seek(offset)
            new = file.read()
        *lines, rest = (rest + new).split(b"\n")
        self.read[path] = offset + len(new), rest
        for line in lines:
            self.take(json.loads(line))

    def take(self, line):
        event, client = line["event"], line.get("client")
        if event == "refused":
            self.counts["refused"] += 1
        elif event == "applied":
            self.counts["uses"] += 1
        elif event == "invoke" and line["call"] == "acquire":
            self.asked[client, line["op"]] = line["lock"], line["mode"]
        elif event == "return" and line.get("token"):
            self.counts["granted"] += 1
            lock, mode = self.asked.pop((client, line["op"]))
            self.held[client, line["token"]] = lock, mode, line["until"]
        elif event == "return":
            self.asked.pop((client, line["op"]), None)
        elif event == "valid":
            if (client, line["token"]) in self.held:
                self.held[client, line["token"]] = *self.held[client, line["token"]][:2], line["until"]
        elif event == "lost":
            self.counts["lost"] += 1
            self.held.pop((client, line["token"]), None)
        elif event == "invoke" and line["call"] == "release":
            self.held.pop((client, line["token"]), None)
        elif event == "fault" and line["kind"] == "kill_client":
            self.held = {key: value for key, value in self.held.items() if key[0] != line["client"]}

    def holders(self, now):
        """{lock: [(client, mode, seconds left)]}, of those whose deadline has not passed."""
        holders = {}
        for (client, _), (lock, mode, until) in self.held.items():
            if until > now:
                holders.setdefault(lock, []).append((client, mode, (until - now) / 1e9))
        return holders

    def node_of_holder(self, now):
        """The node of a client that holds a lock alone, and for longest; None if nobody does."""
        alone = [(left, client) for held in self.holders(now).values() for client, mode, left in held
                 if mode == "EX" and not client.startswith(f"{OUTSIDE}.")]
        return int(max(alone)[1].split(".")[0]) if alone else None

    def waiting(self):
        """How many ask for each lock."""
        waiting = {}
        for lock, _ in self.asked.values():
            waiting[lock] = waiting.get(lock, 0) + 1
        return waiting


class View:
    """The state of things on the terminal, or as lines."""

    def __init__(self, drill, seconds):
        self.drill = drill
        self.begin = time.monotonic()
        self.seconds = seconds
        self.board = Scoreboard(drill.history)
        self.shown = 0.0

    def show(self):
        live = sys.stdout.isatty()
        if not live and time.monotonic() - self.shown < PLAIN_SECONDS:
            return
        self.shown = time.monotonic()
        self.board.refresh()
        lines = [self.head(), *([*self.nodes(), *self.locks()] if live else [])]
        print((CLEAR if live else "") + "\n".join(lines), flush=True)

    def groups(self):
        """A minority of two with a node in it whose program holds a lock, and the others; as words of a script."""
        self.board.refresh()
        ids = self.drill.nodes.ids
        holder = self.board.node_of_holder(now()) or ids[0]
        minority = [holder, next(node for node in ids if node != holder)]
        majority = [node for node in ids if node not in minority]
        return [",".join(map(str, group)) for group in (minority, majority)]

    def head(self):
        counts = "  ".join(f"{name} {count}" for name, count in self.board.counts.items())
        faults = ", ".join(kind for _, kind, *_ in self.drill.faults.active.values()) or "none"
        return f"{time.monotonic() - self.begin:5.1f} of {self.seconds:.0f} s  {counts}  faults: {faults}"

    def nodes(self):
        nodes = self.drill.nodes
        groups = nodes.groups or [nodes.ids]
        state = {node: "paused" if node in nodes.paused else "up" if nodes.runs(node) else "down" for node in nodes.ids}
        yield "\nconnected: " + "   |   ".join(
            "  ".join(f"{node}:{state[node]}" for node in group) for group in groups)

    def locks(self):
        yield "\nlock     held by                                    waiting"
        holders, waiting = self.board.holders(now()), self.board.waiting()
        for lock in sorted({*holders, *waiting}):
            held = ", ".join(f"{client} {mode} for {left:.2f} s" for client, mode, left in holders.get(lock, []))
            yield f"{lock:8} {held or '-':42} {waiting.get(lock, 0)}"


def read_script(path):
    """[(seconds, kind, arguments)], in order."""
    steps = []
    with open(path, encoding="utf-8") as file:
        for number, line in enumerate(file, start=1):
            words = line.split("#")[0].split()
            if not words:
                continue
            if len(words) < 2 or words[1] not in (*KINDS, *CHANGES, "heal"):
                raise SystemExit(f"{path}:{number}: expected SECONDS KIND, with KIND one of: heal {' '.join((*KINDS, *CHANGES))}")
            steps.append((float(words[0]), words[1], words[2:]))
    return sorted(steps, key=lambda step: step[0])


def play(drill, script, seconds, keys, replay=None):
    """What happens in between, until the time is over or somebody presses q."""
    view = View(drill, seconds)
    drawn = time.monotonic()
    while (passed := time.monotonic() - view.begin) < seconds:
        now_ = time.monotonic()
        drill.faults.end_due(now_)
        if replay is not None:
            replay.step(drill.faults, now_, passed)
        elif script is not None:
            while script and script[0][0] <= passed:
                _, kind, arguments = script.pop(0)
                drill.faults.do(now_, kind, view.groups() if arguments == ["holder"] else arguments)
        elif now_ >= drawn:
            drill.faults.step(now_)
            drawn = now_ + drill.faults.next_pause()
        key = keys()
        if key == "q":
            return
        if key == "h":
            drill.faults.heal()
        if key in KEYS:
            drill.faults.do(now_, KEYS[key], [])
        drill.check_alive()
        view.show()
        time.sleep(0.1)


def parse():
    parser = argparse.ArgumentParser(prog="tools/demo partition", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--profile", choices=("default", "fast"))
    parser.add_argument("--script")
    parser.add_argument("--report", default="partition-report")
    parser.add_argument("--against", choices=[name for name in SYSTEMS if name != "ringlock"])
    parser.add_argument("--story", action=argparse.BooleanOptionalAction)
    parser.add_argument("--sick-seconds", type=float, default=10)
    parser.add_argument("--outage-seconds", type=float, default=8)
    options = parser.parse_args()
    if not 0 <= options.outage_seconds <= OUTAGE_SECONDS_MAX:
        parser.error(f"--outage-seconds needs at most {OUTAGE_SECONDS_MAX} seconds, or 0 to skip the scenario of the long job")
    if not 0 <= options.sick_seconds < float("inf"):
        parser.error("--sick-seconds needs a number of seconds, or 0 to skip the unhealthy node scenario")
    system = SYSTEMS[options.against or "ringlock"]
    if options.profile and options.profile not in system.leases:
        parser.error(f"{system.title} has no profile {options.profile}: its leases last {system.leases['default']:.0f} s")
    if options.story is None:
        options.story = options.seed is None and options.script is None
    return options


def announcement(options):
    if not options.story:
        return ""
    sick = ", one of them becomes unhealthy" if options.sick_seconds > 0 else ""
    return f"{sick}, and the network splits while a program holds a lock"


def main():
    options = parse()
    system = SYSTEMS[options.against or "ringlock"]
    if system.program is not None and shutil.which(system.program) is None:
        raise SystemExit(f"{system.program} is not in PATH. Run as root: tools/install-deps --against {system.name}")
    if not options.against:
        enter()
    script = read_script(options.script) if options.script else None
    if script and options.against:
        script = [step for step in script if step[1] not in OURS]
    performances = []
    with single_keys() as keys:
        for one in [SYSTEMS["ringlock"], system] if options.against else [system]:
            print(f"\n{one.title}: five nodes start{announcement(options)}.", flush=True)
            performance = Performance(one, options, script)
            performance.run(lambda drill, steps, seconds, replay: play(drill, steps, seconds, keys, replay), *performances)
            performances.append(performance)
            tell(performance)
    os.makedirs(options.report, exist_ok=True)
    with open(os.path.join(options.report, "report.html"), "w", encoding="utf-8") as file:
        file.write(report.page({"systems": [performance.data for performance in performances]}))
    verdict = performance.verdict
    with open(os.path.join(options.report, "report.json"), "w", encoding="utf-8") as file:
        json.dump({"system": system.name, "story": performance.data["story"], "sick_story": performance.data["sick_story"],
                   "lease_story": performance.data["lease_story"], **verdict.as_json()}, file)
    return conclude(system, verdict, options.report)


def tell(performance):
    """The stories, as the page has them."""
    counters = performance.verdict.counters
    print(f"\n{performance.system.title}: {counters['granted']} locks granted, {counters['lost']} lost, "
          f"{counters['taken_over']} taken over, {counters['violations']} violations.")
    for title, story in (("The network splits", performance.data["story"]),
                         ("One node is unhealthy", performance.data["sick_story"]),
                         ("A long job outlasts a partition", performance.data["lease_story"])):
        if not story:
            continue
        print(f"\n{title}:")
        for step in story["steps"]:
            print(textwrap.fill(f"{step['at']:6.2f} s  {step['text']}", LINE, subsequent_indent=" " * 10))
        if story["wrong"]:
            print(f"Unexpected result. {story['wrong']}")


def conclude(system, verdict, folder):
    """Prints the score; the exit code."""
    counters = verdict.counters
    for violation in verdict.violations:
        print(violation)
    print(f"\nThe report: {folder}/report.html")
    tokens = has_tokens(system)
    if system.name == "ringlock":
        print(f"{counters['late_writes']} writes arrived late at the resource that ignores tokens, because their programs "
              "were\npaused after checking their deadlines. The resource that checks tokens rejected the "
              "stale writes.")
    else:
        print(f"{counters['late_writes']} writes arrived late at the resource that ignores tokens: after the "
              "writer's deadline, or\nafter an access by a later holder. " +
              (f"The resource that checks tokens rejected {counters['refused']} accesses." if tokens else
               "This system has no fencing tokens for a resource to check."))
    shown = {name: counters[name] if tokens or name not in OF_TOKENS else "-" for name in ZEROS}
    print(f"RESULT checks={counters['operations']} " + " ".join(f"{name}={count}" for name, count in shown.items()) +
          f" late_writes={counters['late_writes']}")
    if system.name != "ringlock":
        return 0 if counters["granted"] > 0 else 1
    return 0 if not any(shown.values()) and counters["violations"] == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
