#!/usr/bin/env python3
"""Checks that a newer compiler than ours does not stop a user's build.

  other_compilers_test.py COMPILER
"""

import json
import os
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))


def compile_commands(preset, folder, compiler, **environment):
    inherited = {name: value for name, value in os.environ.items() if name != "RINGLOCK_STRICT"}
    subprocess.run(["cmake", "--preset", preset, "-B", folder, f"-DCMAKE_CXX_COMPILER={compiler}", "-DBUILD_TESTING=OFF"],
                   cwd=ROOT, env={**inherited, **environment}, check=True, stdout=subprocess.DEVNULL)
    with open(os.path.join(folder, "compile_commands.json"), encoding="utf-8") as file:
        return json.load(file)


def warnings_are_errors_only_for_developers(folder, compiler):
    """One build folder is used throughout, because a user may build in the folder of an earlier strict build."""
    for preset, environment, expected in (("release", {"RINGLOCK_STRICT": "ON"}, True), ("dev", {}, True),
                                          ("release", {}, False)):
        strict = any("-Werror" in entry["command"] for entry in compile_commands(preset, folder, compiler, **environment))
        if strict != expected:
            sys.exit(f"the preset {preset} with the environment {environment} {'has' if strict else 'lacks'} -Werror")


def liblock_compiles_when_more_standard_headers_are_visible(folder, compiler):
    """From GCC 13 on, <chrono> declares std::quoted, which argument-dependent lookup prefers to a function of ours."""
    entry, = (entry for entry in compile_commands("release", folder, compiler) if "/liblock_objects.dir/" in entry["file"])
    more = " -fsyntax-only -include iomanip -include filesystem -include ranges"
    subprocess.run(entry["command"] + more, shell=True, cwd=entry["directory"], check=True)


def main():
    with tempfile.TemporaryDirectory(prefix="ringlock-compilers.") as folder:
        for test in warnings_are_errors_only_for_developers, liblock_compiles_when_more_standard_headers_are_visible:
            test(folder, sys.argv[1])
            print(test.__name__, flush=True)


if __name__ == "__main__":
    main()
