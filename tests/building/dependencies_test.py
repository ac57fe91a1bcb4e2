"""Configures Ringlock on a system that has only some of this machine's libraries."""

import os
import re
from pathlib import Path

import pytest

import harness as h


def found_here(variable):
    """Where the build under test has found a library."""
    return Path(re.search(rf"^{variable}:\w+=(.*)$", Path(h.BUILD, "CMakeCache.txt").read_text(), re.M)[1])


def configure(folder, *options, env=None):
    return h.run("cmake", "-G", "Ninja", "-S", h.ROOT, "-B", folder / "build", *options, env=env)


def test_one_message_names_every_missing_library(tmp_path):
    ended = configure(tmp_path, f"-DCMAKE_FIND_ROOT_PATH={tmp_path}", "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY",
                      env={"PATH": os.environ["PATH"], "PKG_CONFIG_LIBDIR": str(tmp_path)})
    assert ended.returncode != 0 and ended.stderr.count("CMake Error") == 1
    assert ("not found: libuv, mbedTLS, libmicrohttpd, GnuTLS, ncurses, CLI11, toml++, nlohmann-json, doctest."
            in ended.stderr)
    commands = dict(re.findall(r"(Debian|Fedora|Arch): +\S+ \S+ (.*)", ended.stderr))
    for distribution, package in (("Debian", "nlohmann-json3-dev"), ("Fedora", "json-devel"), ("Arch", "nlohmann-json")):
        assert package in commands[distribution].split() and len(commands[distribution].split()) == 9


@pytest.mark.parametrize("suffixes, is_static", [([".so"], False), ([".a"], True), ([".so", ".a"], True)],
                         ids=["shared", "static", "both"])
def test_lockctl_links_archives_if_there_are_any_and_shared_libraries_otherwise(tmp_path, suffixes, is_static):
    (tmp_path / "lib").mkdir()
    for variable in ("MBEDTLS_LIBRARY", "MBEDX509_LIBRARY", "MBEDCRYPTO_LIBRARY", "NCURSES_LIBRARY"):
        for library in (found_here(variable).with_suffix(suffix) for suffix in suffixes):
            if not library.exists():
                raise h.Unavailable(f"this machine has no {library}")
            (tmp_path / "lib" / library.name).symlink_to(library)
    ended = configure(tmp_path, f"-DCMAKE_LIBRARY_PATH={tmp_path}/lib", "-DBUILD_TESTING=OFF")
    assert ended.returncode == 0, ended.stderr
    link = h.call("ninja", "-C", tmp_path / "build", "-t", "commands", "-s", "tools/lockctl")
    libraries = re.findall(r"(?:/lib|-l)(?:mbedx509|mbedcrypto|tfpsacrypto|ncursesw)\S*", link)
    assert [library.endswith(".a") for library in libraries] == [is_static] * 3, link
