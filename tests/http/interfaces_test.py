"""All interfaces agree on who leads an election, and on when a job may be skipped."""

import concurrent.futures
import contextlib
import functools
import importlib
import json
import os
import shutil
import subprocess

import pytest

import harness as h
from agent_site import AgentSite
from client_drivers import SESSIONS

pytestmark = pytest.mark.timed

LEASE_MS = 4000
NOBODY = 65534


@pytest.fixture
def ringlock(monkeypatch):
    monkeypatch.setenv("RINGLOCK_LIBRARY", os.path.join(h.BUILD, "liblock", "liblock.so"))
    return importlib.import_module("ringlock")


def call_all(functions):
    """Calls each function with its own name, all at the same time."""
    with concurrent.futures.ThreadPoolExecutor(len(functions)) as pool:
        return dict(zip(functions, pool.map(lambda name: functions[name](name), functions)))


class Scene:
    """Each method creates one situation for the locks with the given names. Node 1 or an agent observes it."""

    def __init__(self, site, client):
        self.site, self.client = site, client

    def free(self, names):
        pass

    def elected(self, names):
        for name in names:
            self.client.elect(name, value="me").acquire()
        # An agent may be connected to any node.
        for node in (1, 2, 3):
            h.wait_until(lambda: self.site.answer(node, "show", names[-1])["holders"], f"node {node} knows the holders")

    def shared(self, names):
        for name in names:
            self.client.lock(name, shared=True).acquire()

    def minimum_hold(self, names):
        for name in names:
            self.client.once(name, 3600).acquire().release()

    def other_node_restarted(self, names):
        self.elected(names)
        self.site.stop(3)
        self.site.start(3)

    def holder_on_dead_node(self, names):
        self.elected(names)
        self._kill_node(names)

    def cached_on_dead_node(self, names):
        def cycle_and_count_cached():
            for name in names:
                self.client.lock(name).acquire().release()
            return self.site.counter(2, "rights")

        # No fixed number of cycles is enough, because a lock leaves the cache if its holder is delayed.
        h.wait_until(lambda: cycle_and_count_cached() == len(names), "node 2 has cached the locks")
        self._kill_node(names)

    def cold_start(self, names):
        self.site.kill(1, 2, 3)
        for node in (1, 2, 3):
            self.site.spawn(node)
        h.wait_until(lambda: (self.site.ask(1, "status") or {}).get("holders") == 3, "the cluster has formed")

    def no_quorum(self, names):
        self.elected(names)
        self.site.kill(2, 3)
        h.wait_until(lambda: not self.site.status(1)["primary"], "node 1 has no quorum")

    def _kill_node(self, names):
        self.site.kill(2)
        h.wait_until(lambda: any(one["orphaned"] for one in self.site.answer(1, "show", names[0])["holders"]),
                     "the cluster waits for the node's lease")


class Interfaces:
    """The ways to ask at one socket, with their results in common words."""

    def __init__(self, ringlock, client, socket, web, drivers):
        self.ringlock, self.client, self.web, self.drivers = ringlock, client, web, drivers
        self.lockctl, self.user = [h.LOCKCTL, "--socket", socket], None
        for driver in self.drivers.values():
            driver.connect(web.url)

    def leader_queries(self):
        queries = {"lockctl": self._lockctl_leader, "lockctl watch": self._lockctl_watch, "python": self._python_leader,
                   "python watch": lambda _: getattr(next(self.client.leaders("e")), "value", "none")}
        if self.web:
            queries |= dict.fromkeys(["leader", "leader/watch"], self._http_leader)
        return queries | dict.fromkeys(self.drivers, self._driver_leader)

    def jobs(self):
        commands = {"run": "run -n {} -- true", "elect": "elect -n {} --value v -- true", "slot": "run -n --slots 2 {} -- true",
                    "wait": "run --wait 500ms {} -- true", "lock": f"lock -n {{}} --follow {os.getpid()}"}
        jobs = {name: functools.partial(self._lockctl_job, words) for name, words in commands.items()}
        if self.web:
            jobs |= {"python": self._python_job, "http": self._http_job}
        return jobs | dict.fromkeys(self.drivers, self._driver_job)

    def _lockctl_leader(self, _):
        ended = h.run(*self.lockctl, "leader", "e")
        return {0: ended.stdout.strip(), 1: "none", 69: "unavailable"}[ended.returncode]

    def _lockctl_watch(self, _):
        first = json.loads(h.call(*self.lockctl, "--json", "leader", "e", "--watch", "--count", "1"))
        return first["value"] or ("unavailable" if first["unknown"] else "none")

    def _python_leader(self, _):
        with contextlib.suppress(self.ringlock.UnavailableError):
            return getattr(self.client.leader("e"), "value", "none")
        return "unavailable"

    def _http_leader(self, path):
        first = self.web.send("GET", f"/v1/{path}?name=e").first
        return first.get("error") or first.get("value", "none")

    def _driver_leader(self, name):
        return self.drivers[name].ask("leader", "e").split(" ", 1)[-1]

    def _lockctl_job(self, words, name):
        ended = h.run(*self.lockctl, *words.format(name).split(), user=self.user, stdin=subprocess.DEVNULL,
                      env={"PATH": os.defpath})
        return {0: "ran", 75: "busy", 69: "unavailable"}.get(ended.returncode, ended.stderr)

    def _python_job(self, name):
        # The client may still be resuming a session that a cold start has ended.
        with self.client.as_candidate("job") as client:
            return client.once(name)(lambda: "ran")() or "busy"

    def _http_job(self, name):
        return self.web.take(name, "once").first.get("error", "ran")

    def _driver_job(self, name):
        answer = self.drivers[name].ask("once", name, 1000)
        return {"true": "ran", "false": "busy"}.get(answer, answer)


@pytest.fixture
def stage(ringlock, start_driver, start_cluster, stack, start_web):
    """A function that returns a Scene and the Interfaces. `place` is "node", "agent", "unreadable" or a release."""
    class Site(AgentSite):
        release = None

        def version(self, node):
            return self.release or self.programs

        def write(self, node, listed):
            super().write(node, listed)
            self.configure(node, {"socket_mode": "0666"})

    def start(place):
        drivers = {name: start_driver(name) for name in SESSIONS if place in ("node", "unreadable")}
        Site.release = None if place in ("node", "agent", "unreadable") else h.released(place)
        site = start_cluster(LEASE_MS, kind=Site)
        socket = site.outside if place == "agent" else site.socket(1)
        if place == "agent":
            stack.enter_context(site.agent())
        holder, observer = (stack.enter_context(ringlock.Client(path)) for path in (site.socket(2), socket))
        interfaces = Interfaces(ringlock, observer, socket, start_web(site) if drivers else None, drivers)
        if place == "unreadable":
            h.require_root("to run lockctl as a user to whom the rules apply")
            h.call(*interfaces.lockctl, "rules", "add", "deny", "everyone", "read", "*")
            site.open_to_users()
            interfaces.lockctl[0], interfaces.user = shutil.copy(h.LOCKCTL, site.parent), NOBODY
        return Scene(site, holder), interfaces
    return start


LEADERS = {"free": "none", "elected": "me", "shared": "none", "minimum_hold": "none", "other_node_restarted": "me",
           "cached_on_dead_node": "none", "no_quorum": "unavailable"}


@pytest.mark.parametrize("place, situation", [
    *(("node", situation) for situation in LEADERS),
    *((place, situation) for place in ("agent", h.LAST_RELEASE) for situation in ("elected", "no_quorum"))])
def test_all_interfaces_name_the_same_leader(stage, place, situation):
    scene, interfaces = stage(place)
    getattr(scene, situation)(["e"])
    queries = interfaces.leader_queries()
    expected = dict.fromkeys(queries, LEADERS[situation])
    expected["python watch"] = LEADERS[situation].replace("unavailable", "none")
    assert call_all(queries) == expected


JOBS = {"elected": "busy", "minimum_hold": "busy", "cold_start": "ran", "cached_on_dead_node": "ran",
        "holder_on_dead_node": "ran"}


@pytest.mark.parametrize("place, situation", [
    *(("node", situation) for situation in JOBS),
    *(("unreadable", situation) for situation in ("elected", "cold_start", "cached_on_dead_node")),
    ("agent", "elected"), (h.LAST_RELEASE, "elected"), (h.LAST_RELEASE, "cold_start")])
def test_a_job_is_skipped_only_if_somebody_has_it(stage, place, situation):
    scene, interfaces = stage(place)
    jobs = interfaces.jobs()
    getattr(scene, situation)([*jobs])
    results = call_all(jobs)
    if JOBS[situation] == "ran":
        assert results.pop("wait") in ("ran", "unavailable")
    assert results == dict.fromkeys(results, JOBS[situation])
