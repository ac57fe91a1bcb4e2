"""Programs that are built with the distribution's own compiler and CMake can use the installed headers and libraries.

On Debian 12 these are GCC 12 and CMake 3.25, which cannot build Ringlock itself."""

import re
from pathlib import Path
from typing import Any, Callable

import pytest

import harness as h

pytestmark = pytest.mark.no_sanitizer("the libraries would need the runtime of the sanitizer")

PROGRAM = """#include <liblock/lock.hpp>
#include <cstdio>

int main() {
  ringlock::client client;
  const ringlock::held job = client.acquire("job");
  std::printf("token %llu\\n", static_cast<unsigned long long>(job.token()));
}
"""
PROJECT = f"""cmake_minimum_required(VERSION 3.25)
project(user CXX)
set(CMAKE_CXX_STANDARD 20)
find_package(ringlock REQUIRED COMPONENTS lock evs)
add_executable(job job.cc)
target_link_libraries(job ringlock::lock)
add_executable(chat {h.ROOT}/examples/chat/chat.cc)
target_link_libraries(chat ringlock::evs)
"""


@pytest.fixture(scope="module")
def prefix(tmp_path_factory: pytest.TempPathFactory) -> Path:
    h.require_programs("/usr/bin/g++", "/usr/bin/cmake")
    folder = tmp_path_factory.mktemp("prefix")
    h.call("cmake", "--install", h.BUILD, "--prefix", folder)
    return folder


def as_user(prefix: Path, folder: Path, script: str, **variables: str) -> str:
    libraries = next(prefix.rglob("liblock.so")).parent
    environment = {"PATH": "/usr/bin", "CMAKE_PREFIX_PATH": str(prefix), "PKG_CONFIG_PATH": f"{libraries}/pkgconfig",
                   "LD_LIBRARY_PATH": str(libraries)}
    return str(h.call("sh", "-ec", script, cwd=folder, env=environment | variables))


def test_all_installed_headers_compile_as_c99_or_cxx20(prefix: Path, tmp_path: Path) -> None:
    include = prefix / "include"
    c_headers = sorted(include.glob("liblock/*.h"))
    cxx_headers = [*include.glob("liblock/*.hpp"), *include.glob("ringlock/**/*.h")]
    assert c_headers and include / "ringlock/evs/node.h" in cxx_headers
    for name, headers in ("all.c", c_headers), ("all.cc", c_headers + cxx_headers):
        (tmp_path / name).write_text("".join(f'#include "{header}"\n' for header in headers))
    options = f"-pedantic-errors -fsyntax-only -I{include} -I{include}/ringlock"
    as_user(prefix, tmp_path, f"gcc -std=c99 {options} all.c; g++ -std=c++20 {options} all.cc")


@pytest.mark.parametrize("name", ["liblock.a", "libringlock_evs.a"])
def test_a_static_library_needs_nothing_of_a_newer_runtime(prefix: Path, tmp_path: Path, name: str) -> None:
    h.require_programs("dpkg-query")
    archive = next(prefix.rglob(name))
    # The link libstdc++.so.6 may lead to the runtime of a newer compiler.
    [runtime] = re.findall(r"^.*/libstdc\+\+\.so\.6\.[\d.]+$", h.call("dpkg-query", "--listfiles", "libstdc++6"), re.M)
    as_user(prefix, tmp_path, f"gcc -shared -Wl,-z,defs,--whole-archive {archive} -Wl,--no-whole-archive "
                              f"{runtime} -luv -lmbedcrypto -lm")


@pytest.mark.timed
def test_programs_find_the_libraries_with_pkg_config_and_cmake(
        prefix: Path, tmp_path: Path, start_cluster: Callable[[int], Any]) -> None:
    (tmp_path / "job.cc").write_text(PROGRAM)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    as_user(prefix, tmp_path, """
        g++ -std=c++20 -c job.cc $(pkg-config --cflags liblock)
        g++ job.o -o shared $(pkg-config --libs liblock)
        g++ job.o -o static -Wl,-Bstatic $(pkg-config --static --libs liblock) -Wl,-Bdynamic
        cmake -G Ninja -B build
        cmake --build build""")
    assert "liblock" not in h.call("readelf", "--dynamic", tmp_path / "static")
    output = as_user(prefix, tmp_path, "./shared; ./static; build/job", LOCKD_SOCKET=start_cluster(1).socket(1))
    assert re.fullmatch(3 * r"token [1-9]\d*\n", output)

    h.call(h.LOCKCTL, "keygen", tmp_path / "key")
    member = f"1 1=127.0.0.1:{h.reserve_ports(1)[0]}"
    assert as_user(prefix, tmp_path, f"echo hello | build/chat key {member}") == "here: 1\n1: hello\n"
    assert "missing" in as_user(prefix, tmp_path, f"! build/chat missing {member} 2>&1")
