"""Provides a small project that has the real scripts of ./tests/run."""

import os
import shutil
from pathlib import Path

import pytest

import harness as h

COPIED = ("tests/run", "tests/pytest", "tests/pytest.ini", "tests/conftest.py", "tests/cluster/released/programs",
          "tools/build", "cmake/pytest.cmake", "cmake/test-sizes.cmake", "CMakePresets.json", ".gitignore",
          *(f"tests/runner/{name}.py" for name in ("__init__", "skips", "summary", "long_run")))


class Project:
    def __init__(self, root):
        self.root = root
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("RINGLOCK_", "GIT_"))}
        self.environment["PYTHONPATH"] = f"{h.ROOT}/tests:{h.ROOT}/tools"
        self.environment["XDG_CACHE_HOME"] = str(root.parent / "cache")
        for name in COPIED:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(Path(h.ROOT, name), root / name)
        self.write("tools/install-deps", "#!/bin/sh\n")
        self.write("tools/toolchain", '#!/bin/sh\necho "$PATH"\n')
        self.write("tests/allowed-skips.toml", "skip = []")
        self.git("init")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        (self.root / name).chmod(0o755)

    def git(self, *arguments):
        return h.call("git", "-c", "user.name=Test", "-c", "user.email=test@ringlock.invalid", *arguments, cwd=self.root,
                      env={**self.environment, "GIT_CONFIG_GLOBAL": os.devnull})

    def commit(self):
        self.git("add", "tests")
        self.git("commit", "--allow-empty", "--message=test")

    def run(self, *command, **variables):
        return h.run(*command, cwd=self.root, env={**self.environment, **variables}, timeout=300)


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path / "project")
