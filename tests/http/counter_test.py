"""Workers in six languages increment one file under one lock, while the holder's web server, agent or node fails.

Each client takes part with a session at one server and a session at all servers, and so do those of the last release, also
with their streams. Python uses a daemon too."""

import concurrent.futures
import itertools
import json
import os
import random
import sys
import threading

import pytest

import harness as h
from client_drivers import LIBRARIES, RELEASED, RELEASED_STREAMS, SESSIONS, Driver, now_ns
from client_packages import DRIVERS, SOURCES
from http_faults import FAULTS, MARGIN_MS, SESSION_MS, WebSite

pytestmark = pytest.mark.timed


class Worker:
    """Runs one driver, and writes its history as docs/internals/histories.md describes."""

    def __init__(self, driver, folder, web):
        self.driver, self.web = driver, web
        self.counter = folder / "counter"
        self.history = folder / f"{driver.name}.jsonl"
        self.operations = itertools.count(1)
        self.increments = []  # The token and the sum of each.
        self.record("begin")

    def record(self, event, at=None, **fields):
        with self.history.open("a") as file:
            print(json.dumps({"at": at or now_ns(), "client": self.driver.name, "event": event, **fields}), file=file)

    def take(self):
        operation = next(self.operations)
        self.record("invoke", op=operation, call="acquire", lock="counter", mode="EX")
        answer, at = self.driver.take("counter"), now_ns()
        if answer.isdigit() and (until := self.driver.deadline()):
            self.token = int(answer)
            self.record("return", at, op=operation, result="ok", token=self.token, until=until)
            return True
        if answer.isdigit():
            self.driver.ask("release")
        self.record("return", op=operation, result="error")
        return False

    def increment(self):
        """Returns whether the lock was still held."""
        at, until = now_ns(), self.driver.deadline()
        self.record("valid", at, lock="counter", token=self.token, until=until)
        if until and (answer := self.driver.ask("increment", self.counter)).isdigit():
            self.increments.append((self.token, int(answer)))
        return until > 0

    def release(self):
        operation = next(self.operations)
        self.record("invoke", op=operation, call="release", lock="counter", token=self.token)
        self.record("return", op=operation, result="ok" if self.driver.ask("release") == "ok" else "error")


def test_six_languages_increment_one_file(start_driver, start_cluster, start_web, stack, tmp_path, seed):
    choices = random.Random(seed)
    kinds = [SESSIONS, [*RELEASED_STREAMS, "curl"], RELEASED]
    drivers = [start_driver(name) for names in kinds for name in choices.sample(names, len(names))]
    roaming = [start_driver(language, DRIVER_LEASE_MS=SESSION_MS) for language in LIBRARIES]
    site = start_cluster(kind=WebSite).serve(start_web, stack)
    workers = [Worker(driver, tmp_path, web) for driver, web in zip(drivers, itertools.cycle((site.web, site.outside_web)))]
    for worker in workers:
        worker.driver.connect(worker.web.url)
    for driver in roaming:
        driver.connect(*choices.sample([site.web.url, site.outside_web.url], 2), site.safe_web.url)
        workers.append(Worker(driver, tmp_path, None))
    python = Driver("python-daemon", [sys.executable, DRIVERS / "driver.py"], LOCKD_SOCKET=site.socket(1),
                    PYTHONPATH=SOURCES / "python", RINGLOCK_LIBRARY=os.path.join(h.BUILD, "liblock", "liblock.so"))
    workers.append(Worker(stack.enter_context(python), tmp_path, None))
    c = Driver("c", [os.path.join(h.BUILD, "tests", "http", "http_c_driver")], LOCKD_SOCKET=site.socket(3))
    workers.append(Worker(stack.enter_context(c), tmp_path, None))
    (tmp_path / "counter").write_text("0")
    (tmp_path / "faults.jsonl").write_text(json.dumps({"at": now_ns(), "event": "fault", "kind": "many", "id": 1}) + "\n")
    victims = {}
    stop = threading.Event()

    def last_token(worker):
        return worker.increments[-1][0] if worker.increments else 0

    def work(worker):
        while not stop.is_set():
            if not worker.take():
                stop.wait(0.1)
                continue
            if worker.increment() and worker in victims:
                # The holder works until its deadline, and releases nothing before another has the lock.
                with site.fault(victims[worker]):
                    h.wait_until(lambda: not worker.increment(), "the holder loses the lock")
                    h.wait_until(lambda: max(map(last_token, workers)) > worker.token, "another worker takes over")
                del victims[worker]
            worker.release()

    with concurrent.futures.ThreadPoolExecutor(len(workers)) as pool:
        running = [pool.submit(work, worker) for worker in workers]
        try:
            for fault, kind in zip(choices.sample(FAULTS, len(FAULTS)), itertools.cycle(kinds)):
                exposed = [worker for worker in workers if worker.web is site.web_hit_by(fault)]
                victims[choices.choice([worker for worker in exposed if worker.driver.name in kind] or exposed)] = fault
                h.wait_until(lambda: not victims or any(one.result() for one in running if one.done()), f"{fault} is over")
                mark = max(map(last_token, workers))
                h.wait_until(lambda: min(map(last_token, workers)) > mark, f"all work again after {fault}")
        finally:
            stop.set()
        for one in running:
            one.result()

    sums = [total for _, total in sorted(pair for worker in workers for pair in worker.increments)]
    assert sums == list(range(1, int((tmp_path / "counter").read_text()) + 1))
    print({worker.driver.name: len(worker.increments) for worker in workers})
    print(h.call(sys.executable, os.path.join(h.ROOT, "tools/drill/lock_judge.py"), tmp_path, "--margin", str(MARGIN_MS / 1000)))
