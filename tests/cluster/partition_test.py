"""tools/demo partition: its page, and the drill against other systems. RINGLOCK_PICTURES=FOLDER keeps pictures of the page."""

import copy
import json
import os
import re
import subprocess
import tempfile

import pytest

import browser as chromium
import harness as h
from harness import check

import lease_story
import report
import sick_story
import story
from faults import KINDS, Faults, Replay
from lock_records import Belief
from probe import Service, service
from story import HOLDER, NEXT, Moment
from systems import SYSTEMS

DRILL = os.path.join(h.ROOT, "tools", "drill")


def drill(*arguments, path=os.environ["PATH"]):
    return subprocess.run([*h.PYTHON, os.path.join(DRILL, "partition.py"), *arguments], capture_output=True, text=True,
                          timeout=h.DEADLINE, env={**os.environ, "RINGLOCK_BUILD": h.BUILD, "PATH": path})


# ---- Made up ----

SECOND = 10 ** 9
LIKELY_STEPS = 200  # In which every kind of fault comes.


def test_the_story_is_told_as_it_was():
    first = Moment(HOLDER, 10 * SECOND, 13 * SECOND, 7)
    for then, words, wrong in (
            (Moment(NEXT, 14 * SECOND, 15 * SECOND, 8), "only then, 1.00 s later, the program on node 4 got the lock, with", ""),
            (Moment(NEXT, 12 * SECOND, 15 * SECOND, 8), "got the lock 1.00 s before the one on node 1 stopped", "at once"),
            (Moment(NEXT, 14 * SECOND, 15 * SECOND, 6), "got the lock.", "should be higher"),
            (None, "no other program got the lock", "did not")):
        told = story.tell([first, *([then] if then else [])], 11 * SECOND, True)
        check([step["at"] for step in told["steps"][:2]] == [0, 1], f"measured: {told}")
        check(words in told["steps"][2]["text"], f"{words}: {told['steps'][2]}")
        check(wrong in told["wrong"] and bool(wrong) == bool(told["wrong"]), f"{wrong}: {told['wrong']}")
        holders = told["steps"][2]["network"]["locks"][0]["holders"]
        check(len(holders) == (0 if then is None else 2 if wrong == "at once" else 1), f"who holds it then: {holders}")
    check("before the network split" in story.tell([first], 14 * SECOND, True)["wrong"], "lost too early")
    check(story.tell([], None, True)["steps"] == [], "nobody got it")


def test_long_gaps_count_in_full():
    grants = [tick / 16 for tick in range(200) if not 32 < tick < 48]
    check(service(grants, 0, 10) == Service(0.9, 1), f"one gap of a second: {service(grants, 0, 10)}")
    check(service(grants, 2.5, 3.5) == Service(0.5, 0.5), "a gap counts from the beginning of the period")
    check(service([], 0, 10) == Service(0, 10), "nothing was granted")


def test_the_sick_story_is_told_as_it_was():
    calm = sick_story.Scene(sick_story.WELL, None, 100, 2, Service(1, 0.03), [], 0)
    good = sick_story.Scene(sick_story.ILLNESSES[0], 2, 104, 10, Service(0.93, 0.7), [], 0.4)
    told = sick_story.tell([calm, good])
    check([step["at"] for step in told["steps"]] == [0, 4] and told["wrong"] == "", f"all went well: {told}")
    check(all(words in told["steps"][1]["text"] for words in ("node 2 stops", "93 %", "0.70 s", "lost no lock", "0.4 s after")),
          f"the figures are told: {told}")
    told = sick_story.tell([calm, good._replace(lost=[3, 5], back=None)])
    check("lost on nodes 3 and 5" in told["steps"][1]["text"] and "in service" not in told["steps"][1]["text"], f"{told}")
    check("lost its lock" in told["wrong"] and "Not all nodes" in told["wrong"], f"what went wrong is said: {told}")
    holders = [holder["node"] for lock in told["steps"][1]["network"]["locks"] for holder in lock["holders"]]
    check(holders == [1, 4], f"who still holds a lock: {holders}")


def test_the_lease_story_is_told_as_it_was():
    def told(renewed=19, violations=(), **changes):
        spans = {"JOB": (10, 20), "SERVICE": (10, 13), "STANDBY": (14, 21), "NEXT_JOB": (20, 21), **changes}
        moments = [Moment(getattr(lease_story, name), span[0] * SECOND, span[1] * SECOND, span[0])
                   for name, span in spans.items() if span]
        return lease_story.tell(lease_story.Outage({moment.client: moment for moment in moments}, 11 * SECOND, 18 * SECOND,
                                                   renewed and renewed * SECOND, violations))

    good = told()
    assert good["wrong"] == "" and [step["at"] for step in good["steps"]] == [0, 4, 9]
    assert "stopped 2.00 s after the split" in good["steps"][1]["text"] and "healed after 7.00 s" in good["steps"][2]["text"]
    lost = told(renewed=None, JOB=(10, 13), NEXT_JOB=(14, 21))
    assert "should have kept its lock" in lost["wrong"] and "throughout" not in lost["steps"][2]["text"]
    assert "during the partition" in told(STANDBY=None)["wrong"] and "during the partition" in told(STANDBY=(19, 21))["wrong"]
    assert "before the network split" in told(SERVICE=(10, 11))["wrong"]
    assert "never granted again" in told(NEXT_JOB=None)["wrong"]
    assert "ME: lock backup" in told(violations=["ME: lock backup"])["wrong"]
    assert lease_story.tell(None)["steps"] == []


def check_lease_story(told):
    """The job stays on node 1, while the other lock moves from node 2 to node 5 during the partition."""
    assert told["wrong"] == "", told
    holders = [[[holder["node"] for holder in lock["holders"]] for lock in step["network"]["locks"]] for step in told["steps"]]
    assert holders == [[[1], [2]], [[1], [5]], [[1], [5]]]
    assert [len(step["network"]["sides"]) for step in told["steps"]] == [1, 2, 1]


@pytest.mark.timed
def test_a_long_job_outlasts_a_partition():
    check_lease_story(lease_story.tell(lease_story.play(SYSTEMS["ringlock"], h.BUILD, 1, 3)))
    for seconds in ("-1", "13", "nan"):
        refused = drill(f"--outage-seconds={seconds}")
        assert refused.returncode == 2 and "at most 12 seconds" in refused.stderr


def test_two_holders_are_found():
    def belief(start, end, mode):
        return Belief(start, end, "release", f"1.{start}.1", start, mode)

    apart = [belief(0, 5, "EX"), belief(5, 9, "EX"), belief(9, 20, "PR"), belief(10, 12, "PR")]
    check([*report.overlaps(apart)] == [], "one after another, or shared")
    long = belief(1, 30, "EX")
    check([*report.overlaps([apart[0], long, *apart[1:]])] ==
          [(apart[0], long), *((long, other) for other in apart[1:])], "each pair that excludes each other")


class Made:
    """Nodes, programs and recorder of a drill in one, which only note what is done to them."""
    ids = [1, 2, 3, 4, 5]
    members = None

    def __init__(self):
        self.done = []
        self.down = set()

    def __getattr__(self, name):
        return lambda *arguments, **_: self.done.append((name, *arguments))

    def runs(self, node):
        return node not in self.down

    def names(self):
        return [f"{node}.{place}.1" for node in self.ids for place in (1, 2)]

    def alive(self, _name):
        return True


def test_faults_come_again():
    first, again = Made(), Made()
    faults = Faults(first, first, first, 3, 1)
    for step in range(LIKELY_STEPS):
        faults.step(step * 0.7)
    faults.heal()
    check(all(faults.counts[kind] > 0 for kind in KINDS), f"each kind came: {faults.counts}")
    replay, others = Replay(faults.events, 0), Faults(again, again, again, 4, 1)
    for event in faults.events:
        replay.step(others, 0, event.at)
        others.end_due(LIKELY_STEPS)  # None ends before its time.
    again.heal()

    def told(made):
        return [" ".join(map(str, entry)) for entry in made.done if entry[0] != "write"]
    check(told(first) == told(again), "the same is done to the same, in the same order")


# ---- In a browser ----

WIDTHS = (1440, 768, 360)
HOSTILE = '</script><script>harmed = 1</script><img src="x" onerror="harmed = 1">'
TOKEN = str(2 ** 63 + 1)  # No number of JavaScript.

# The least contrast of any text with what is behind it.
CONTRAST = """
const light = (colour) => {
  const parts = colour.match(/[\\d.]+/g).map(Number).slice(0, 3).map((part) => part / 255)
    .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4));
  return 0.2126 * parts[0] + 0.7152 * parts[1] + 0.0722 * parts[2];
};
const behind = (one) => {
  const { backgroundColor } = getComputedStyle(one);
  return backgroundColor === "rgba(0, 0, 0, 0)" && one.parentElement ? behind(one.parentElement) : backgroundColor;
};
const texts = document.querySelectorAll("main :is(p, h1, h2, h3, small, li, dt, dd, span, button:enabled)");
return Math.min(...[...texts].map((one) => {
  const [text, ground] = [light(getComputedStyle(one).color), light(behind(one))];
  return (Math.max(text, ground) + 0.05) / (Math.min(text, ground) + 0.05);
}));
"""


def shortest(folder):
    """The stories, and a few seconds in which nothing goes wrong."""
    ended = drill("--seconds", "0", "--sick-seconds", "2", "--outage-seconds", "3", "--report", folder)
    check(ended.returncode == 0 and ended.stdout.splitlines()[-1].startswith("RESULT checks="), f"the drill: {ended}")
    return os.path.join(folder, "report.html")


def data_of(page):
    with open(page, encoding="utf-8") as file:
        return json.loads(re.search(r'id="data">(.*?)</script>', file.read(), re.S)[1])


def place_of(browser, node, seconds):
    """Where the first bar of a node is at this time of the story."""
    return browser.run("""
        const [node, seconds] = arguments;
        const name = [...document.querySelectorAll(".lane-names span")].find((one) => one.textContent === `node ${node}`);
        const [, second] = [...document.querySelectorAll(".ticks span")];
        const plot = document.querySelector(".plot").getBoundingClientRect();
        const perSecond = (second.getBoundingClientRect().left - plot.left) / parseFloat(second.textContent);
        return [plot.left + seconds * perSecond, name.getBoundingClientRect().top + 12];""", node, seconds)


def shows_story(browser, data):
    """What happened is what should happen, and the page says it."""
    steps = data["systems"][0]["story"]["steps"]
    check(data["systems"][0]["story"]["wrong"] == "", f"the story: {data['systems'][0]['story']}")
    check([step["at"] for step in steps] == sorted(step["at"] for step in steps) and len(steps) == 3, f"three steps: {steps}")
    (first,), (second,) = (step["network"]["locks"][0]["holders"] for step in (steps[1], steps[2]))
    check((first["node"], second["node"]) == (1, 4) and int(first["token"]) < int(second["token"]), f"{first} {second}")
    told = browser.text(".steps")
    check(all(step["text"] in told and f"{step['at']:.2f} s" in told for step in steps), f"the page tells it: {told}")
    check(browser.text(".alarm") == "" and f"token {second['token']}" in told, f"and nothing else: {told}")


def shows_sick_story(browser, data):
    """The healthy nodes kept their locks, the sick one came back, and the page says so."""
    story = data["systems"][0]["sick_story"]
    check(story["wrong"] == "" and [step["sick"] for step in story["steps"]] == [None, 1, 1], f"the sick node: {story}")
    check(all(step["granting"] < 1 for step in story["steps"][1:]), f"each fault had an effect: {story}")
    told = browser.text(".steps")
    check(all(step["title"] in told and step["text"] in told for step in story["steps"]), f"the page tells it: {told}")


def shows_lease_story(browser, data):
    told = data["systems"][0]["lease_story"]
    check_lease_story(told)
    shown = browser.text(".steps")
    check(all(step["title"] in shown and step["text"] in shown for step in told["steps"]), f"the page tells it: {shown}")


def is_explored(browser):
    """Zoom, and details by pointer, touch and keyboard."""
    whole = browser.text(".ticks")
    browser.run("[...document.querySelectorAll('button')].find((one) => one.textContent === 'Partition').click();"
                "document.querySelector('.plot').scrollIntoView({ block: 'center' })")
    browser.settle()
    check(browser.text(".ticks") != whole, "the story is looked at closely")
    browser.point(*place_of(browser, 1, 0.3))
    details = browser.text(".details")
    check("backup" in details and "on node 1" in details and "its deadline passed" in details, f"by pointer: {details}")
    browser.point(1, 1)
    check(browser.text(".details") == "", "only while it is pointed at")
    browser.tap(*place_of(browser, 1, 0.3))
    check("on node 1" in browser.text(".details"), "by touch")

    browser.run("document.activeElement.blur(); document.querySelector('.plot').focus()")
    browser.press("ArrowRight")
    check("on node 1" in browser.text(".details"), "by keyboard")
    browser.press("ArrowDown")
    check("on node 1" not in browser.text(".details") != "", "another node")
    closer = browser.text(".ticks")
    browser.press("+")
    check(browser.text(".ticks") != closer, "closer")
    browser.press("0", "Escape")
    check(browser.text(".ticks") == whole and browser.text(".details") == "", "all again")


def is_readable(browser, page, name):
    """At each width, light and dark: no text over other text, nothing beyond the edge, and enough contrast."""
    browser.open(page)
    for width in WIDTHS:
        for dark in (False, True):
            browser.resize(width, dark=dark)
            browser.picture(f"{name}-{width}{'-dark' if dark else ''}")
            check(browser.overlaps() == [], f"{name}, {width} pixels wide: {browser.overlaps()[:5]}")
            check(browser.run(CONTRAST) >= 4.5, f"{name}, {'dark' if dark else 'light'}: contrast {browser.run(CONTRAST)}")
    check(browser.errors() == [], f"{name}: the console is quiet")


def worst(data):
    """A page of two systems, with all that can go wrong: two holders, many faults, a bad end, and hostile names."""
    data = copy.deepcopy(data)
    ours = data["systems"][0]
    other = copy.deepcopy(ours)
    data["systems"].append(other)
    other["name"] = HOSTILE
    other["story"]["wrong"] = "Two programs relied on the same lock at once."
    lock = other["story"]["steps"][2]["network"]["locks"][0]
    lock.update(name=HOSTILE, conflict=True, holders=[{"node": node, "since": 1, "token": TOKEN} for node in (1, 4)])
    timeline = other["timeline"]
    length = timeline["to"]
    bars = [{**timeline["bars"][0], "node": node, "program": f"{node}.1", "lock": HOSTILE, "token": TOKEN, "from": 0,
             "to": length / 2} for node in (1, 4)]
    timeline["bars"] = bars + timeline["bars"]
    timeline["locks"].append(HOSTILE)
    timeline["overlaps"] = [{"lock": HOSTILE, "programs": ["1.1", "4.1"], "from": 0, "to": length / 2}]
    timeline["faults"] += [{"name": f"daemon {number % 5 + 1} killed", "about": HOSTILE, "from": length * number / 100,
                            "to": length * (number + 3) / 100} for number in range(100)]
    other["counters"]["belief_overlaps"] = 1
    other["violations"] = [f"ME: lock {HOSTILE}"]
    return data


def is_harmless(browser):
    """Names are text wherever they are, tokens are whole, and two holders are told of."""
    browser.resize(1440)
    check(browser.run("return typeof harmed") == "undefined" and browser.run("return document.images.length") == 0, "only text")
    check(HOSTILE in browser.text("h2") and HOSTILE in browser.text(".locks") and HOSTILE in browser.text(".violations"),
          "all of it")
    check(f"token {TOKEN}" in browser.text(".locks"), "a token is not rounded")
    check("Two programs relied on the same lock at once." in browser.text(".alarm"), "what went wrong is said")
    check("two holders" in browser.text(".fault-names") and "between holders" in browser.text(".score .bad"), "and counted")
    browser.run("document.querySelectorAll('.plot')[1].focus()")
    browser.press("ArrowRight")
    check(HOSTILE in browser.text(".details") and TOKEN in browser.text(".details"), "in details too")


@pytest.mark.browser
def test_the_page():
    """The story that was really played, the run by pointer, touch and keyboard, three widths, light and dark, and names that want
    to be more than text."""
    chromium.require()
    with tempfile.TemporaryDirectory() as folder:
        page = shortest(folder)
        data = data_of(page)
        bad = os.path.join(folder, "bad.html")
        with open(bad, "w", encoding="utf-8") as file:
            file.write(report.page(worst(data)))
        with chromium.Browser() as window:
            window.open(page)
            shows_story(window, data)
            shows_sick_story(window, data)
            shows_lease_story(window, data)
            is_explored(window)
            is_readable(window, page, "report")
            is_readable(window, bad, "two-systems")
            is_harmless(window)
            check(window.errors() == [], "the console is quiet")


# ---- Against other systems ----

PROGRAMS = {"etcd": "etcd", "redlock": "redis-server"}
SECONDS = 6
GRANTED_LEAST = 20  # A grant or so in a second of quiet; runs have hundreds.

# A partition whose smaller side is one node, a server that dies, one that is stopped, and programs likewise.
SCRIPT = """
0.5 partition 1 2,3,4,5
2   heal
2.2 cut 2 3
2.7 heal
3   kill_daemon 4 0.5
4   pause_daemon 5 0.5
4.6 pause_client 1.1.1 0.3
5   kill_client 3.1.1
"""


@pytest.mark.timed
@pytest.mark.parametrize("system", PROGRAMS)
def test_against(system):
    """That system grants locks to the programs, its nodes are harmed, the run is judged and told of. What becomes of its locks is
    that system's affair, and nothing is asserted of it."""
    h.require_programs(PROGRAMS[system], remedy=f"run tools/install-deps --against {system}")
    with tempfile.TemporaryDirectory() as folder:
        script = os.path.join(folder, "script")
        with open(script, "w", encoding="ascii") as file:
            file.write(SCRIPT)
        ended = drill("--against", system, "--seconds", str(SECONDS), "--script", script, "--report", folder)
        print(ended.stdout)
        check(ended.returncode == 0, f"the drill ended with {ended.returncode}: {ended.stderr}")
        result = re.search(r"^RESULT checks=(\d+) belief_overlaps=\d+ stale_accepted=(\d+|-) token_regressions=(\d+|-) "
                           r"unserved=\d+ late_writes=\d+$", ended.stdout, re.MULTILINE)
        check(result is not None, "the score has the form of Ringlock's")
        check((result[2] == "-") == (system == "redlock"), "who has no tokens has no score for them")
        with open(os.path.join(folder, "report.json"), encoding="utf-8") as file:
            verdict = json.load(file)
        counters = verdict["counters"]
        check(verdict["system"] == system and os.path.exists(os.path.join(folder, "report.html")), "there is a report")
        check(counters["granted"] >= GRANTED_LEAST and counters["applied"] > 0, f"locks were granted: {counters}")
        check(counters["clients"] == 11 and counters["killed"] == 1, "ten programs, and one in the place of the killed")
        for kind in ("partition", "cut", "kill_daemon", "pause_daemon", "pause_client", "kill_client"):
            check(counters[f"fault_{kind}"] == 1, f"there was a {kind}")
        check(all(belief["mode"] == "EX" for beliefs in verdict["beliefs"].values() for belief in beliefs),
              "nobody asks for what the system does not have")

    refused = drill("--against", system, "--profile", "fast")
    check(refused.returncode == 2 and "no profile fast" in refused.stderr, f"a lease that it does not have: {refused}")
    missing = drill("--against", system, path="/nowhere")
    check(missing.returncode == 1 and f"tools/install-deps --against {system}" in missing.stderr,
          f"what to do if it is not installed: {missing}")
