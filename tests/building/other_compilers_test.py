"""A newer compiler must not stop a user's build. CXX names the compiler to use."""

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
