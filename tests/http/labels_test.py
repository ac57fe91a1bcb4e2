"""The default label of an HTTP client names its program, and none of its arguments."""

import os
import sys
from pathlib import Path

import pytest

import harness as h
from client_packages import JAVA
from lock_api import TOKENS

NODE = """const client = new (require("ringlock").Client)();
client.withLock("a", async () => console.log((await client.holders("a"))[0].label));"""
PYTHON = 'import ringlock\nwith ringlock.lock("a"): print(ringlock.lock("a").holders()[0].label)'
SOURCE = """void main() throws Exception {
  try (var client = ringlock.Ringlock.builder().build(); var _ = client.lock("a")) {
    IO.println(client.holders("a").getFirst().label());
  }
}"""


@pytest.mark.parametrize("language, words, program", [
    ("node", ["node", "-e", NODE], "node"), ("node", ["node", "--eval", NODE], "node"), ("node", ["node", "job.cjs"], "job.cjs"),
    ("python", [sys.executable, "-c", PYTHON], Path(sys.executable).name), ("python", [sys.executable, "job.py"], "job.py"),
    ("java", [*JAVA, "-cp", "*", "Job.java"], "Job.java")], ids=lambda value: value if isinstance(value, str) else "")
def test_a_default_label_has_no_arguments(node, start_web, installed, language, words, program):
    driver = installed(language)[0]
    folder = Path(driver[-2].rpartition(":")[2]) if language == "java" else Path(driver[-1]).parent
    name, text = {"node": ("job.cjs", NODE), "python": ("job.py", PYTHON), "java": ("Job.java", SOURCE)}[language]
    (folder / name).write_text(text)
    environment = os.environ | {"RINGLOCK_URL": start_web(node).url, "RINGLOCK_TOKEN": TOKENS["alice"]}
    ended = h.run(*words, "hunter2", cwd=folder, env=environment)
    assert ended.returncode == 0 and ended.stdout.split()[1:-1] == [program], ended
