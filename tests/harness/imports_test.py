"""Python files find each other through tools/python and tests/pytest.ini, and in no other way."""

import os
import re
import sys
from pathlib import Path

import pytest

import harness as h

SEARCH_PATH = re.compile(r"\bsys\.path\b|\bfrom sys import .*\bpath\b|\b(addsitedir|syspath_prepend)\b")


def python_files():
    for folder in ("tools", "tests"):
        for path in sorted(Path(h.ROOT, folder).rglob("*")):
            if path.suffix == ".py" or path.is_file() and os.access(path, os.X_OK) and re.match(b"#!.*python", path.read_bytes()):
                yield str(path.relative_to(h.ROOT)), path.read_text()


FILES = dict(python_files())
COMMANDS = [name for name in FILES if os.access(Path(h.ROOT, name), os.X_OK)
            and name.startswith(("tests/bench/", "tests/cluster/", "tools/demos/", "tools/cluster", "tools/evsbench"))]

# This replaces the interpreter, and runs a script only up to its last import, since some scripts have no --help.
IMPORTER = """
import ast, sys
__file__ = sys.argv[1]
tree = ast.parse(open(__file__).read())
last = max(at for at, node in enumerate(tree.body) if isinstance(node, (ast.Import, ast.ImportFrom)))
del tree.body[last + 1:]
exec(compile(tree, __file__, "exec"))
print("imported")
"""


def test_no_file_changes_the_module_search_path():
    assert [name for name, text in FILES.items() if SEARCH_PATH.search(text)] == ["tests/harness/imports_test.py"]


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_finds_its_modules_from_any_directory(name, tmp_path):
    interpreter = tmp_path / "python3"
    interpreter.write_text('#!/bin/sh\ncd "${1%/*}" && exec "$REAL_PYTHON" -B -S -c "$IMPORTER" "$1"\n')
    interpreter.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "RINGLOCK_BUILD": h.BUILD, "REAL_PYTHON": sys.executable,
                   "IMPORTER": IMPORTER}
    assert h.call(Path(h.ROOT, name), cwd=tmp_path, env=environment) == "imported\n"
