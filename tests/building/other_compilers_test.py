"""A newer compiler must not stop a user's build, and an old one must get a clear message. CXX names the compiler to use."""

import json
import os

import pytest

import harness as h

CONFIGURE_SECONDS = 600


def configure(preset, folder, *options, **environment):
    inherited = {name: value for name, value in os.environ.items() if name != "RINGLOCK_STRICT"}
    return h.run("cmake", "--preset", preset, "-B", folder, "-DBUILD_TESTING=OFF", *options,
                 cwd=h.ROOT, env={**inherited, **environment}, timeout=CONFIGURE_SECONDS)


def compile_commands(preset, folder, **environment):
    ended = configure(preset, folder, **environment)
    assert ended.returncode == 0, ended.stderr
    return json.loads((folder / "compile_commands.json").read_text())


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One build folder for all presets, because a user may build in the folder of an earlier strict build."""
    return tmp_path_factory.mktemp("build")


def test_warnings_are_errors_only_for_developers(folder):
    def is_strict(preset, **environment):
        return any("-Werror" in entry["command"] for entry in compile_commands(preset, folder, **environment))
    assert is_strict("release", RINGLOCK_STRICT="ON")
    assert is_strict("dev")
    assert not is_strict("release")


def test_liblock_compiles_when_more_standard_headers_are_visible(folder):
    """From GCC 13 on, <chrono> declares std::quoted, which argument-dependent lookup prefers to a function of ours."""
    entry, = (entry for entry in compile_commands("release", folder) if "/liblock_objects.dir/" in entry["file"])
    more = " -fsyntax-only -include iomanip -include filesystem -include ranges"
    h.call("sh", "-c", entry["command"] + more, cwd=entry["directory"], timeout=CONFIGURE_SECONDS)


def test_an_old_compiler_gets_one_message(tmp_path):
    h.require_programs("g++-11", remedy="run tools/install-deps --ci on Debian 12")
    ended = configure("release", tmp_path, CXX="g++-11")
    assert ended.returncode != 0 and ended.stderr.count("CMake Error") == 1
    assert "needs GCC 12 or later, or clang 22 or later" in ended.stderr and "g++-11 has version 11." in ended.stderr
    assert f"remove the directory {tmp_path}" in ended.stderr
