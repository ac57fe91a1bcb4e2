#!/usr/bin/env python3
""".ci/lint in a small project: it finds a fault of each kind in what is young, and none in older files."""

import json
import os
import shutil
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
LINTERS = ("clang-tidy-22", "flake8", "mypy")
SKIPPED = 77

NULL = "inline int* nothing() { return 0; }\n"
UNTYPED = "def answer():\n    return 42\n"

# What is said of each. No source includes the headers but for one.
FAULTS = {
    "base/young.cc": ("int* nothing() { return 0; }\n", "modernize-use-nullptr"),
    "base/young.c": ("int twice(int a) { return a == a; }\n", "misc-redundant-expression"),
    "base/known.h": (NULL.replace("nothing", "known"), "modernize-use-nullptr"),
    "base/young.h": (NULL.replace("nothing", "young"), "modernize-use-nullptr"),
    "base/young.hpp": (NULL.replace("nothing", "younger"), "modernize-use-nullptr"),
    "tools/young.py": (UNTYPED, "no-untyped-def"),
    "tools/script": ("#!/usr/bin/env python3\n" + UNTYPED, "no-untyped-def"),
    "tests/young_test.py": ("import os\n", "F401"),
    "tools/wide.py": (f"WIDE = {'1' * 130}\n", "E501"),
}

# Sources of two targets. Those of the second do not compile as one file.
TOGETHER = {
    "evs/one.cc": "int* one() { return nullptr; }\n",
    "evs/two.cc": "// Two.\nint* two() { return 0; }\n",
    "dlm/one.cc": "int* one() { return 0; }\n",
    "dlm/two.cc": "int one() { return 0; }\nint* two() { return 0; }\n",
}
WRONG_TOGETHER = {"evs/two.cc:2:", "dlm/one.cc:1:", "dlm/two.cc:2:"}


def check(condition, what):
    if not condition:
        sys.exit(f"FAILED: {what}")


class Project:
    def __init__(self, folder):
        self.folder = folder
        for name in (".clang-tidy", ".flake8", ".ci/lint"):
            os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, name), os.path.join(folder, name))
        subprocess.run(["git", "init", "-q", folder], check=True)
        self.write(".git/info/exclude", ".*\nbuild-dev\n")
        self.write("build-dev/compile_commands.json", json.dumps([
            {"directory": folder, "file": path, "command": f"c++ -std=c++23 -I{folder} -o {target}.dir/a.o -c {path}"}
            for path, target in ((f"{folder}/{name}", name.split("/")[0]) for name in ("base/known.cc", *TOGETHER))]))
        self.write("base/known.cc", '#include "base/older.h"\n#include "base/known.h"\nint* other() { return nothing(); }\n')
        self.write("base/known.h", "inline int known() { return 1; }\n")
        self.write("base/older.h", NULL)
        self.write("tools/older.py", "import os\n\n\n" + UNTYPED)
        self.write("tools/known.py", "import older\n\nANSWER: int = older.answer()\n")
        self.write("tests/known_test.py", UNTYPED)
        self.write(".ci/older-files", "base/older.h\ntools/older.py\n")

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)

    def remove(self, *folders):
        for name in folders:
            shutil.rmtree(os.path.join(self.folder, name))

    def lint(self):
        subprocess.run(["git", "-C", self.folder, "add", "."], check=True)
        ended = subprocess.run([os.path.join(self.folder, ".ci", "lint")], capture_output=True, text=True)
        return ended.returncode, ended.stdout + ended.stderr


def main():
    os.environ["PATH"] = f"{ROOT}/build-python/bin:{os.environ['PATH']}"
    missing = [name for name in LINTERS if not shutil.which(name)]
    if missing:
        print(f"PATH has no {', '.join(missing)}; run tools/install-deps --ci")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="ringlock-lint.") as folder:
        project = Project(os.path.realpath(folder))
        code, said = project.lint()
        check(code == 0 and said == "lint: nothing wrong in 4 files\n", f"all is well: {code} {said}")
        for name, (text, _) in FAULTS.items():
            project.write(name, text)
        code, said = project.lint()
        for name, (_, fault) in FAULTS.items():
            check(any(name in line and fault in line for line in said.splitlines()), f"{fault} in {name}: {said}")
        check("older" not in said and "known_test" not in said, f"only there: {said}")
        check(code == 1 and said.splitlines()[-1] == "lint: 6 of 6 checks complain", f"a plain line at the end: {code} {said}")
        project.write(".ci/older-files", "tools/older.py\nbase/gone.h\nbase/older.h\n")
        code, said = project.lint()
        check(code == 1 and "there is no base/gone.h" in said and "not sorted" in said, f"the list is right: {said}")
        project.remove("base", "tests", "tools")
        project.write(".ci/older-files", "")
        for name, text in TOGETHER.items():
            project.write(name, text)
        code, said = project.lint()
        found = {line.split(" ")[0] for line in said.splitlines() if "modernize-use-nullptr" in line}
        places = {place.removeprefix(f"{project.folder}/").rsplit(":", 2)[0] + ":" for place in found}
        check(places == WRONG_TOGETHER, f"each is found in its own file: {said}")
    print("lint_test: all passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
