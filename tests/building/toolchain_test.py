"""Old tools are refused with the cause and the remedy, and tools/toolchain replaces them."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

import harness as h

INSTALL_SECONDS = 1200
CURRENT = {"c++": "c++ (Debian 16.1.0-3) 16.1.0", "cmake": "cmake version 4.4.0", "python3": "Python 3.15.0"}
OLD = {"c++": "c++ (Distribution 24.04) 15.2.0", "cmake": "cmake version 3.31.6", "python3": "Python 3.9.2"}
UTILITIES = ("readlink", "sed", "grep", "sort", "uname", "cat")


def path_with(folder: Path, versions: dict[str, str]) -> str:
    """A PATH without micromamba, on which these tools print these versions."""
    programs = folder / "programs"
    programs.mkdir()
    for name in UTILITIES:
        (programs / name).symlink_to(f"/usr/bin/{name}")
    for name, version in versions.items():
        (programs / name).write_text(f"#!/bin/sh\necho '{version}'\necho 'Copyright 2026.1'\n")
        (programs / name).chmod(0o755)
    return str(programs)


def toolchain(folder: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs a copy, so that the tools which the checkout has installed do not count."""
    (folder / "tools").mkdir(exist_ok=True)
    ended: subprocess.CompletedProcess[str] = h.run(
        shutil.copy(Path(h.ROOT, "tools/toolchain"), folder / "tools"), env=environment, timeout=INSTALL_SECONDS)
    return ended


@pytest.mark.parametrize("other", [{}, {"c++": "Debian clang version 22.1.8 (1~deb12u1)"}, {"cmake": "cmake version 4.10.1"},
                                   {"python3": "Python 3.16.0a1"}])
def test_current_tools_leave_the_path_as_it_is(tmp_path: Path, other: dict[str, str]) -> None:
    path = path_with(tmp_path, CURRENT | other)
    ended = toolchain(tmp_path, PATH=path)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, f"{path}\n", "")


@pytest.mark.parametrize("tool, version", [*OLD.items(), ("c++", "Debian clang version 19.1.7")])
def test_an_old_tool_is_named_with_the_remedy(tmp_path: Path, tool: str, version: str) -> None:
    ended = toolchain(tmp_path, PATH=path_with(tmp_path, CURRENT | {tool: version}))
    assert (ended.returncode, ended.stdout) == (69, "") and "Install micromamba" in ended.stderr
    assert ended.stderr.count("but found") == 1 and f"but found: {version}\n" in ended.stderr
    assert not (tmp_path / "build-toolchain").exists()


def test_missing_tools_are_named_except_for_a_compiler_that_the_user_has_chosen(tmp_path: Path) -> None:
    ended = toolchain(tmp_path, PATH=path_with(tmp_path, {}), CXX="g++-16")
    assert ended.returncode == 69 and "no cmake" in ended.stderr and "no python3" in ended.stderr
    assert "GCC" not in ended.stderr


def require_old(program: str, oldest: tuple[int, ...], *option: str) -> None:
    h.require_programs(program)
    version = h.call(program, *(option or ["--version"])).splitlines()[0].split()[-1]
    if tuple(map(int, version.split("."))) >= oldest:
        raise h.Unavailable(f"{program} is new enough to build Ringlock")


def check_refused(folder: Path, cmake: str, *options: str, cause: str) -> None:
    ended = h.run(cmake, "--preset", "release", "-B", folder, "-DBUILD_TESTING=OFF", *options, cwd=h.ROOT)
    assert ended.returncode != 0 and ended.stderr.count("CMake Error") == 1, ended.stderr
    assert cause in ended.stderr and f"PATH=$({h.ROOT}/tools/toolchain)" in ended.stderr, ended.stderr


def test_cmake_refuses_an_old_compiler(tmp_path: Path) -> None:
    require_old("/usr/bin/g++", (16,), "-dumpfullversion")
    check_refused(tmp_path, "cmake", "-DCMAKE_CXX_COMPILER=/usr/bin/g++",
                  cause="needs GCC 16 or later, or clang 22 or later, but /usr/bin/g++ has version 1")


def test_an_old_cmake_refuses(tmp_path: Path) -> None:
    require_old("/usr/bin/cmake", (4, 4))
    check_refused(tmp_path, "/usr/bin/cmake", cause="needs CMake 4.4 or later, but /usr/bin/cmake has version")


def test_cmake_refuses_an_old_python(tmp_path: Path) -> None:
    require_old("/usr/bin/python3", (3, 15))
    check_refused(tmp_path, "cmake", "-DPython3_EXECUTABLE=/usr/bin/python3",
                  cause="needs Python 3.15 or later to build, but /usr/bin/python3 has version 3.1")


@pytest.mark.long
def test_the_installed_tools_configure_ringlock_and_leave_no_trace_in_its_programs(tmp_path: Path) -> None:
    h.require_programs("micromamba")
    old = path_with(tmp_path, OLD)
    Path(old, "micromamba").symlink_to(str(shutil.which("micromamba")))
    environment = {name: value for name, value in os.environ.items() if name not in ("CC", "CXX")}
    installed, again = (toolchain(tmp_path, **environment | {"PATH": f"{old}:/usr/bin"}) for _ in range(2))
    assert installed.returncode == 0, installed.stderr
    assert (again.stdout, again.stderr) == (installed.stdout, "")

    environment["PATH"] = installed.stdout.strip()
    (tmp_path / "main.cc").write_text('#include <print>\n#include <uv.h>\nint main() { std::print("{}", uv_version() > 0); }\n')
    h.call("sh", "-ec", f"""cmake --preset release -S '{h.ROOT}' -B build -DBUILD_TESTING=OFF
        c++ -std=c++23 main.cc -luv -o plain
        c++ -std=c++23 main.cc -luv -o portable -static-libstdc++ -static-libgcc""", cwd=tmp_path, env=environment)
    assert "-static-libgcc" in (tmp_path / "build/build.ninja").read_text()
    assert h.call(tmp_path / "plain") == h.call(tmp_path / "portable") == "true"
    assert "PATH)" not in h.call("readelf", "--dynamic", tmp_path / "portable")
    shutil.rmtree(tmp_path / "build-toolchain")
