"""Runs lockd-web, and sends requests to it."""

import json
import os
import subprocess
import urllib.error
import urllib.request

import harness as h
from harness import check

WEB = os.path.join(h.BUILD, "tools", "lockd-web")


class Web:
    """One lockd-web, at a free port."""

    def __init__(self, socket, *options):
        command = [WEB, "--listen", "127.0.0.1:0", "--socket", socket, *options]
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        self.address = self.process.stdout.readline().strip()
        check(self.address.startswith("http"), "it says where it listens")
        return self

    def __exit__(self, *_):
        self.process.terminate()
        check(self.process.wait(timeout=h.DEADLINE) == 0, "a clean end")
        self.process.stdout.close()

    def get(self, path, **headers):
        """(status, text)"""
        names = {name.replace("_", "-"): value for name, value in headers.items()}
        request = urllib.request.Request(self.address + path, headers=names)
        try:
            with urllib.request.urlopen(request, timeout=h.DEADLINE) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def api(self, path):
        status, text = self.get("api/v1/" + path)
        check(status == 200, f"{path}: {status} {text}")
        return json.loads(text)

    def metric(self, name):
        lines = [line for line in self.get("metrics")[1].splitlines() if line.startswith(f"ringlock_{name} ")]
        check(len(lines) == 1, f"one {name}: {lines}")
        return float(lines[0].split()[-1])
